# Runs checks quietly: one line for each, and their output in files. scripts/test and scripts/verify load this file after build.bash.

# The newest runs whose output is kept: enough to compare a failed one with those before it.
runs_kept=5

passed=0
failed=0
# The process groups of what runs beside the checks, by name; and the processes that note their times.
declare -A beside=() noted=()

end_all() {
    local name
    for name in "${!beside[@]}"; do
        # It may have ended by itself.
        kill -- "-${beside[$name]}" 2>/dev/null || true
    done
}

# begin_checks: makes `logs`, the folder for the output of this run. A script that another one calls uses a folder in that one's folder.
begin_checks() {
    local all name=${0##*/}
    if [ -n "${ARBITER_LOGS:-}" ]; then
        logs=$ARBITER_LOGS/$name
    else
        all=$(target_folder)/logs
        logs=$all/$name-$(date +%Y%m%d-%H%M%S)-$$
    fi
    mkdir -p "$logs"
    [ -z "${all:-}" ] || find "$all" -mindepth 1 -maxdepth 1 -printf '%T@ %p\0' | sort -zrn | tail -zn "+$((runs_kept + 1))" |
        cut -zd' ' -f2- | xargs -0r rm -rf
    export ARBITER_LOGS=$logs
    why=$logs/why
    : >"$why"
    trap end_all EXIT
}

# go_on NAME: shows once a minute that a check goes on, until it reads a line.
go_on() {
    local minutes=0 status
    while true; do
        status=0
        read -r -t 60 || status=$?
        # More than 128: the minute is over.
        [ "$status" -gt 128 ] || return 0
        minutes=$((minutes + 1))
        echo "$1: $minutes min"
    done
}

# run_quietly NAME COMMAND...: the command's output goes to the log of this name. The command runs in this shell, as it may set variables.
run_quietly() {
    local name=$1 status=0 ended
    shift
    exec {ended}> >(go_on "$name")
    "$@" >>"$logs/$name.log" 2>&1 || status=$?
    echo >&"$ended"
    exec {ended}>&-
    return "$status"
}

# result NAME RESULT SECONDS [NOTE]: the line of a check, and what it says that it did not check.
result() {
    printf '%-20s %-7s %5s s  %s\n' "$1" "$2" "$3" "${4:-}" | sed 's/ *$//'
    if [ -f "$logs/$1.log" ]; then
        grep -h 'NOT CHECKED' "$logs/$1.log" | sort -u | cut -c1-300 | sed 's/^ */    /' || true
    fi
}

# check NAME COMMAND...: runs a command, counts it, shows its line, and notes why it failed.
check() {
    local name=$1 start=$SECONDS
    if run_quietly "$@"; then
        passed=$((passed + 1))
        result "$name" ok "$(took "$name" "$start")"
    else
        failed=$((failed + 1))
        result "$name" FAILED "$(took "$name" "$start")"
        { echo "--- $name"; reasons "$logs/$name.log"; } >>"$why"
    fi
}

# begin_beside NAME COMMAND...: begins a command or a function that goes on beside the checks. What it writes to standard output is for
# judgement, in NAME.out.
begin_beside() {
    local name=$1 start=$SECONDS
    shift
    # Job control gives it a process group of its own, by which all of it can be ended.
    set -m
    "$@" </dev/null >"$logs/$name.out" 2>"$logs/$name.log" &
    beside[$name]=$!
    set +m
    # Notes its time when it ends, which can be long before its check.
    { tail --pid="${beside[$name]}" --follow /dev/null; echo $((SECONDS - start)) >"$logs/$name.took"; } &
    noted[$name]=$!
}

# ended_beside NAME: waits for it, and ends as it did.
ended_beside() {
    local name=$1 status=0
    [ -n "${beside[$name]:-}" ] || return 1
    wait "${beside[$name]}" || status=$?
    unset "beside[$name]"
    wait "${noted[$name]}"
    return "$status"
}

# fails_with TEXT COMMAND...: the command must fail, and for this reason. One that hangs or can't start shows nothing.
fails_with() {
    local said
    if ! said=$("${@:2}" 2>&1) && [[ $said == *"$1"* ]]; then
        return 0
    fi
    echo "$said"
    echo "this command should have failed with \"$1\": ${*:2}"
    return 1
}

# took NAME START: the seconds since START, or those that a process beside the checks has noted.
took() {
    if [ -f "$logs/$1.took" ]; then cat "$logs/$1.took"; else echo $((SECONDS - $2)); fi
}

# reasons LOG: the few lines that say why a command failed.
reasons() {
    if grep -q '^what failed:$' "$1"; then
        # A script that uses this file.
        sed '1,/^what failed:$/d' "$1"
    elif grep -qE '^ +Summary \[' "$1"; then
        # nextest: the line of each failed test, and the first lines from its panic on, without backtraces.
        awk '/^ +Summary \[/ { ended = 1 } !ended || /^[ |]+([0-9]+:|at) / || /^[ |]*$/ { next }
             /^ +[A-Z][A-Z +-]* \[ *[0-9.]+s\]/ { print; on = lines = 0; next }
             / panicked at / { on = 1 } on && ++lines <= 12' "$1"
    elif grep -q '^test .* FAILED$\|^---- .* stdout ----$' "$1"; then
        # The first lines of each failed test, without backtraces.
        awk '/^failures:$/ { inside = !inside; on = 0 } inside && /^---- .* stdout ----$/ { on = 1; lines = 0 }
             /^ +([0-9]+:|at) / || /^$/ { next } on && ++lines <= 12' "$1"
    elif grep -q '^error: could not compile\|^warning: .* generated ' "$1"; then
        grep -E -A 1 '^(error|warning)' "$1" | grep -v '^--$'
    else
        # Lines of JSON are for programs.
        grep -v '^{' "$1" | tail -n 12
    fi | cut -c1-300 | head -n 60
}

# end_checks: says what failed and why, and where the whole output is.
end_checks() {
    if [ "$failed" -gt 0 ]; then
        echo "what failed:"
        cat "$why"
    fi
    echo "full output: $logs"
}
