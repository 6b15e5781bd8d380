# What the steps of scripts/test run, and how their results are judged. scripts/test loads this file. Its `logs` is a folder for their
# output, with the part that is judged in `*.out`. `beside` has the processes that run beside the steps. All programs are built before
# the first step that needs them.

# Ends a command after the seconds that follow, and says so in its log.
limited=(timeout --verbose --kill-after=20)

# A run of the demo takes less than two minutes. One that hangs is ended, and has failed.
demo_limit_s=300
# What the demo does to the cluster, step by step. Left out, each of these steps must fail.
faults=(tunnel-cut tunnel-heal gateway-dead leader-killed line-cut line-cut-old)
# The slice of the lab takes a minute and a half; on a busy machine some more.
lab_limit_s=300
# In five minutes each kind of fault is injected once. With this seed, all or nearly all of them have an effect.
# After each of the two runs, a busy machine may need two more until all is well.
partition_test=("${limited[@]}" 780 scripts/partition-test --built --json --pace patient --any-coverage --minutes 5 --seed 3
    --old-minutes 0.4 --old keepalived-best --old-nemesis bridge)

# judge WHAT LOG CHECKS [ARGUMENT]...: runs CHECKS, which is Python, on `said`: the JSON in the last line of the log.
judge() {
    local what=$1 log=$2 checks=$3
    shift 3
    tail -n 1 "$log" | python3 -c "
import json, sys
try:
    said = json.loads(sys.stdin.read())
except ValueError as err:
    sys.exit(f'test: the last line of the $what is not JSON: {err}')
$checks" "$@"
}

# demo_says OK STEP...: runs the demo without the faults of these steps, and judges its last line. OK is what it must say of
# the whole, and each of these steps must have failed. The exit code must say the same.
demo_says() {
    local ok=$1 log status=0 step skip=()
    shift
    # Each of the two steps keeps its own.
    log=$logs/demo-$ok.out
    for step in "$@"; do
        skip+=(--skip-fault "$step")
    done
    "${limited[@]}" "$demo_limit_s" scripts/demo --built --json "${skip[@]}" >"$log" || status=$?
    judge demo "$log" '
ok, status, skipped = sys.argv[1] == "true", int(sys.argv[2]), sys.argv[3:]
wanted = ["start", "tunnel-cut", "tunnel-heal", "gateway-dead", "gateway-restart", "gateway-home", "leader-killed",
          "line-cut", "line-cut-old"]
steps = {step["name"]: step["ok"] for step in said["steps"]}
if said["ok"] is not ok:
    sys.exit(f"test: the demo does not say ok = {ok}: {steps}")
if (status == 0) is not ok:
    sys.exit(f"test: the demo says ok = {ok}, and ended with {status}")
if ok and (list(steps) != wanted or not all(steps.values())):
    sys.exit(f"test: not every step was shown: {steps}")
unnoticed = [step for step in skipped if steps.get(step) is not False]
if unnoticed:
    sys.exit(f"test: nobody noticed that the fault was left out of {unnoticed}: {steps}")
' "$ok" "$status" "$@"
}

# lab_says OK [--skip-faults]: runs the cases of `slice` in the lab, and checks the last line of the output. Its `ok` must be OK. Without
# faults, each case that makes one must have failed. The exit code must say the same.
lab_says() {
    local ok=$1 log status=0
    shift
    log=$logs/lab-$ok.out
    scripts/lab packages || return 1
    "${limited[@]}" "$lab_limit_s" scripts/lab --built run slice --json --pace patient "$@" >"$log" ||
        status=$?
    if [ "$status" -ne 0 ] && [ ! -s "$log" ]; then
        echo "test: the lab could not be built (above is why). A machine that can't: scripts/test --without-lab"
        return 1
    fi
    judge lab "$log" '
ok, status = sys.argv[1] == "true", int(sys.argv[2])
goals = ["private-hosts-reach-the-site", "cloud-tunnel-failure", "cloud-gateway-failure", "site-tunnel-failure",
         "site-router-failure"]
cases = {case["name"]: case["ok"] for case in said["goals"] + said["extra"]}
if said["ok"] is not ok or (status == 0) is not ok:
    sys.exit(f"test: the lab should say ok = {ok}, and ended with {status}: {cases}")
if list(cases) != goals + ["line-cut"]:
    sys.exit(f"test: not every case was run: {cases}")
if ok and not all(cases.values()):
    sys.exit(f"test: not every case is well: {cases}")
if not ok and any(cases[name] for name in cases if name != "private-hosts-reach-the-site"):
    sys.exit(f"test: nobody noticed that the faults were left out: {cases}")
' "$ok" "$status"
}

# All scenarios of the lab but its slice.
scenarios=(goals following detours bfd bad-lines direct-connect one-tunnel nat-instances accounts branches)

scenario_passes() {
    scripts/lab packages --routers && scripts/lab --built run "$@"
}

page_fits() {
    scripts/lab packages --clients && scripts/page-test
}

completion_works() {
    scripts/lab packages --clients && scripts/internal/completion-test "$(target_folder)/debug/arbiterctl"
}

# What is killed without a word leaves nothing behind but its folder, and `down` takes that away.
lab_leaves_nothing() {
    local folder pid left
    scripts/lab --built up --no-cluster || return 1
    folder=$(scripts/lab status --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["folder"])') || return 1
    pid=$(python3 -c 'import json, sys; print(json.load(open(sys.argv[1]))["pid"])' "$folder/owner.json") || return 1
    kill -KILL "$pid" || return 1
    # What held its hosts has its folder on the command line. The brackets: not this grep itself.
    for _ in $(seq 100); do
        left=$(grep -las -- "[/]${folder#/}" /proc/[0-9]*/cmdline || true)
        [ -n "$left" ] || break
        sleep 0.1
    done
    if [ -n "$left" ]; then
        echo "test: the lab was killed, and processes are left: $left"
        return 1
    fi
    scripts/lab down || return 1
    if [ -e "$folder" ]; then
        echo "test: the lab is down, and $folder is still there"
        return 1
    fi
}

# Real nodes keep their promises under partitions, and the judge finds keepalived guilty in their place.
promises_are_kept() {
    local status=0
    ended_beside partition || status=$?
    judge "partition tests" "$logs/partition.out" '
status = int(sys.argv[1])
ours, convicted = said["ours"], said["convicted"]
landed = [kind for kind, times in ours["landed"].items() if times]
if status != 0 or not said["ok"] or not convicted:
    sys.exit("test: violations by us: {}, by the older tools: {}; the end was {}".format(ours["broken"], convicted, status))
if len(landed) < 18 or ours["accepted"] < 50 or ours["readings"] < 100:
    sys.exit("test: too little was tried: {} kinds of faults had an effect, {} commands were accepted, {} reads answered".format(
        len(landed), ours["accepted"], ours["readings"]))
' "$status"
}

# The checks take about a minute on an idle machine. The clean Debian is made once, and its download can take longer.
installed_limit_s=180
installed_package_works() {
    local suite
    for suite in bookworm trixie; do
        scripts/installed-test --suite "$suite" --prepare >&2 || return 1
        "${limited[@]}" --foreground "$installed_limit_s" scripts/installed-test --suite "$suite" --built >&2 || return 1
    done
}

# A quick run of the benchmarks takes half a minute. One that hangs is ended, and has failed.
bench_limit_s=240

# The benchmarks can still measure every figure. None is judged: a timed test would fail by the machine's mood. But a
# bound that no program can keep must be seen as missed. The argument says whether the lab may be used.
bench_measures() {
    local results=$logs/bench.out core=(scripts/bench core --quick --built)
    [ "$1" != no ] || core+=(--only "routes,commit,probes,many,moving,size,default,fast,flood")
    "${limited[@]}" "$bench_limit_s" "${core[@]}" --json >"$results" || return 1
    fails_with "probes.memory exceeds its bound" "${core[@]}" --from "$results" --bound probes.memory=0 || return 1
    # Virtual time: this one is judged here too.
    "${limited[@]}" "$bench_limit_s" scripts/bench loss --quick --built
}

# The same for the comparison of outages in the lab. Without its fault, it must say that there was no outage.
outage_measures() {
    "${limited[@]}" "$bench_limit_s" scripts/bench outage --quick --built || return 1
    fails_with "there was no outage" \
        "${limited[@]}" "$bench_limit_s" scripts/bench outage --quick --built --skip-faults --peer ours
}

# The slices of the model and of the simulation take a minute or two each, if they have a processor. One that does not end has failed.
proof_limit_s=3600
prove=(nice -n 19 scripts/sim --quick-build --built)
# Fewer worlds than this, and the bounds have been cut: the slice has more than five million.
model_states_least=5000000

# The model's worlds keep every promise, and each clause of its catalogue is missed when it is left out. The catalogue is
# read here from its source: a clause that the program forgets must not go unnoticed.
model_holds() {
    local log=$logs/model.judged status=0
    "${limited[@]}" --foreground "$proof_limit_s" "${prove[@]}" --model --json >"$log" || status=$?
    judge model "$log" '
import re
status, least = int(sys.argv[1]), int(sys.argv[2])
source = open("tests/model/src/catalogue.rs").read()
wanted = re.findall(r"\b(?:guard|habit)\(\s*\"([a-z.-]+)\"", source)
steps = {clause["name"]: clause["counterexample_steps"] for clause in said["clauses"]}
unmissed = [name for name in wanted if not (steps.get(name) or 0) > 0]
broken = [worlds for worlds in said["sound"] if not worlds["ok"]]
if broken:
    sys.exit(f"test: a promise is broken, or not all worlds were seen: {broken}")
if len(wanted) < 40 or list(steps) != wanted or unmissed:
    sys.exit(f"test: not every clause is missed when it is left out: {unmissed} of {steps}")
if said["ok"] is not True or status != 0:
    sys.exit(f"test: the model should say ok, and ended with {status}")
if said["states"] < least:
    sys.exit("test: the model has seen {} worlds only".format(said["states"]))
' "$status" "$model_states_least"
}

# Whole clusters under virtual time keep every promise, twice in the same way; bugs that are planted are found, and no stored
# failure is back. Seed 4 has five nodes, and the planted bugs begin with seed 1.
sim_holds() {
    local log=$logs/sim.judged status=0
    "${limited[@]}" --foreground "$proof_limit_s" "${prove[@]}" --seeds 3 --from 2 --twice --json >"$log" || status=$?
    "${limited[@]}" --foreground "$proof_limit_s" "${prove[@]}" --planted no-takeover-wait --planted sends-before-commit \
        --planted held-down --planted no-time-to-open --planted dead-is-no-worse --planted failed-try-forgotten --json \
        >"$log.planted" || status=$?
    "${limited[@]}" --foreground "$proof_limit_s" "${prove[@]}" --replay --json >"$log.stored" || status=$?
    judge simulation "$log.stored" '
import os
files = len(os.listdir("tests/sim/failures"))
if said["ok"] is not True or len(said["replayed"]) != files:
    sys.exit("test: of {} stored failures, one is back or no longer finds its bug: {}".format(files, said["replayed"]))
' || return 1
    judge simulation "$log" '
if said["ok"] is not True or said["repeated_alike"] != 3 or said["decisions"] < 100:
    sys.exit(f"test: a promise is broken, two runs differ, or too little happened: " +
             ", ".join("{}: {}".format(name, said[name]) for name in ["ok", "repeated_alike", "decisions"]))
' || return 1
    judge simulation "$log.planted" '
status = int(sys.argv[1])
found = [bug["name"] for bug in said["planted"] if bug["broke"]]
if said["ok"] is not True or len(found) != 6 or status != 0:
    sys.exit(f"test: only these bugs were found, and the end was {status}: {found}")
' "$status"
}

# Two recordings and their judgements take half a minute, and five on a busy machine. One that hangs is ended, and has failed.
disk_limit_s=900

# Nothing that arbiterd or its parts acknowledged can be lost, and each planted bug is found.
disk_holds() {
    local log=$logs/disk.out status=0
    scripts/lab packages || return 1
    "${limited[@]}" "$disk_limit_s" scripts/disk --quick --built --json >"$log" || status=$?
    judge disk "$log" '
status = int(sys.argv[1])
ours = said["arbiterd"]
if said["ok"] is not True or status != 0 or said["violations"] or ours["violations"]:
    sys.exit("test: the disk does not hold, and ended with {}: {}".format(status, said["failures"]))
if not all(ours["kinds"].values()):
    sys.exit("test: a kind of acknowledgement is missing: {}".format(ours["kinds"]))
for judged in [said, ours]:
    if judged["acknowledgements"] < 100 or judged["images"] < 500 or len(judged["planted"]) < 3:
        sys.exit("test: too little was judged: {} acknowledgements, {} images, {} planted bugs".format(
            judged["acknowledgements"], judged["images"], len(judged["planted"])))
' "$status"
}

