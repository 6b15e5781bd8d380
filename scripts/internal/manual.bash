# Takes steps of the manual as a reader would: the commands come from the page itself, so that no step there fails.
# `scripts/installed-test` and deploy/tests/production.py load this file.

# step PAGE HEADING NUMBER [CHANGE...]: prints a block of commands, counted under its heading; `1|2` prints both. A change is a command of
# `sed`, for what the page leaves to the reader.
step() {
    local commands changes=("${@:4}")
    commands=$(awk -v heading="$2" -v number="$3" '
        /^ *```/ { inside = !inside; count += inside && here; next }
        /^#/ && !inside { here = $0 ~ "^#+ " heading "$" }
        inside && here && count ~ "^(" number ")$"
    ' "$1")
    [[ -n $commands ]] || { echo "$1 has no block $3 under \"$2\"" >&2; return 1; }
    sed -E "${changes[@]/#/--expression=}" --expression= <<<"$commands"
}

# let_readers_in ROOT: gives the system in this folder what readers have. There, `on-host HOST COMMANDS` runs commands in a reader's home.
# All hosts are this system, but each has its own /etc/arbiter. That of strongswan-1 is the real one, and `operator` is the reader's own
# machine.
let_readers_in() {
    mkdir -p "$1"/srv/strongswan-1 "$1"/srv/{strongswan-2,witness}/etc
    ln -s . "$1/srv/operator"
    cat >"$1/usr/local/bin/on-host" <<'PROGRAM'
#!/bin/bash
set -eu
cd "/srv/$1"
if [[ -d etc ]]; then
    [[ -n ${APART:-} ]] || APART=yes exec unshare --mount "$0" "$@"
    mount --bind etc /etc/arbiter
fi
arbiterctl() {
    local code=0
    command arbiterctl "$@" || code=$?
    # `policy diff` has found differences, or an answer contains a problem.
    [[ $code == 0 || $code == 1 && "$1 $2" == "policy diff" || $code == 3 ]]
}
set -x
eval "$2"
PROGRAM
    # Everybody is root here.
    cat >"$1/usr/local/bin/sudo" <<'PROGRAM'
#!/bin/bash
[[ $1 != -u ]] || exec runuser -u "$2" -- "${@:3}"
exec "$@"
PROGRAM
    cat >"$1/usr/local/bin/scp" <<'PROGRAM'
#!/bin/bash
host=${!#}
exec cp "${@:1:$#-1}" "/srv/${host%:}/"
PROGRAM
    chmod 755 "$1"/usr/local/bin/{on-host,sudo,scp}
}

# --- For scripts/installed-test, which has `inside`, `until_true` and more ---

# take HOST HEADING NUMBER [CHANGE...]: takes a step of docs/installing.md or docs/operating.md.
take() {
    local commands page=operating
    [[ $2 != [0-9]* ]] || page=installing
    commands=$(step "docs/$page.md" "${@:2}") || return
    inside on-host "$1" "$commands"
}

# configure ID NAME: the node on this host.
configure() {
    inside on-host operator "scp cluster.toml $2:"
    take "$2" "5. Configuration" 2 "s/(ARBITER_NODE=)strongswan-1/\1$2/"
    take "$2" "6. Certificates" 2 "s/(node-)1/\1$1/g"
    inside on-host "$2" "cat >>/etc/arbiter/node.env" <<'ENVIRONMENT'
AWS_ENDPOINT_URL_EC2=http://127.0.0.1:8000
AWS_REGION=cn-north-1
AWS_ACCESS_KEY_ID=AKIDOFTHELAB
AWS_SECRET_ACCESS_KEY=of-the-lab
AWS_EC2_METADATA_DISABLED=true
ENVIRONMENT
}

does_what_the_manual_says() {
    # What EC2 does not know of the network, and the reader corrects.
    cat >"$root/srv/corrections" <<'SED'
s/"\?"/"cn-north-1c"/
s/the address of witness/172.16.5.10/
s/the far end of tunnel-(.)/169.254.\100.1/
SED
    take operator "5. Configuration" 1 '1i set -a; . /etc/arbiter/node.env; mkdir found; cd found' \
        's/^arbiterd check/sed -E -i -f ..\/corrections cluster.toml; &/'
    # Without a terminal, commands that change something need `--yes`.
    take operator "8. First checks" "1|2"
    take operator "9. First failover test" 1 's/$/ --yes/'
    take operator "Changing the policy" 1 's/--version 5/--version 2/' \
        's/^\$EDITOR/sed -i "s,^failback_after.*,failback_after = \\"3s\\","/'
    take operator "Maintenance: drain a gateway, or pause the cluster" 1 's/(drain strongswan-1)/\1 --yes/'
    until_true 30 route_is_on tunnel-1
}

# The node has lost its data, so the cluster must admit its new disk.
works_without_the_package() {
    install -t "$root/srv/strongswan-1" "$bin_dir/arbiterd" "$bin_dir/arbiterctl" deploy/arbiterd.service
    # The package leaves its user.
    take strongswan-1 "4. Program and user" 3 '/useradd/d'
    take operator "6. Certificates" 1 '/strongswan-1:/!d'
    configure 1 strongswan-1
    take strongswan-1 "7. Check and start" 1
    # With the real /etc/arbiter, the purge has removed what they had mounted there.
    inside systemctl restart node@strongswan-2 node@witness
    until_true 30 inside on-host operator "$(step docs/nodes.md "A wiped or lost disk" 1 's/strongswan-2/strongswan-1 --yes/')"
    until_true 60 all_is_well
}
