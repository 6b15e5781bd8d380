# shellcheck shell=bash
# Installs the package of Route Arbiter on a new instance, runs the boot script in it, and reports the result. An instance runs this
# once, at its first boot. The settings in capitals stand before it; MIRROR and SIGNAL_URL may be empty.
# TRIAL is empty, except on the spare instance of `arbiter-stack renew`.
set -euo pipefail
log=/var/log/route-arbiter-boot.log
umask 077
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export DEBIAN_FRONTEND=noninteractive AWS_REGION=$REGION AWS_DEFAULT_REGION=$REGION AWS_PAGER='' PATH=$PATH:/snap/bin

# Another installation may be under way.
apt=(apt-get -qy -o DPkg::Lock::Timeout=300 -o Acquire::Retries=5)

refuse() { echo "error: $1"; exit 1; }

# A name server on premises is behind the tunnel. systemd-resolved asks both, and takes the first that knows the name.
use_resolver_of_vpc() {
    if systemctl --quiet is-active systemd-resolved; then
        printf '[Resolve]\nDNS=169.254.169.253\n' | install -D -m 644 /dev/stdin /etc/systemd/resolved.conf.d/vpc.conf
        systemctl restart systemd-resolved
    fi
}

use_mirror() {
    local from="deb ${MIRROR%/}/$ID" suite=$VERSION_CODENAME
    case $ID in
        debian) printf '%s main\n' "$from $suite" "$from-security $suite-security" ;;
        ubuntu) printf '%s main universe\n' "$from $suite"{,-updates,-security} ;;
    esac | install -m 644 /dev/stdin /etc/apt/sources.list
    rm -f "/etc/apt/sources.list.d/$ID.sources"
}

# A suite that is gone fails the update. The next step shows whether anything needs it. apt's own timeout is not for this lock.
update_lists() {
    local until=$((SECONDS + ${PATIENCE_S:-300}))
    until LC_ALL=C "${apt[@]}" update >"$work/update" 2>&1 || ! grep -q 'Could not get lock' "$work/update"; do
        [[ $SECONDS -lt $until ]] || refuse "$(<"$work/update")"
        sleep 5
    done
    cat "$work/update"
}

tools_deb() {
    echo "== reading the lists of packages"
    [[ -z $MIRROR ]] || use_mirror
    update_lists
    echo "== installing tools from ${MIRROR:-the mirror of the image}"
    case $VERSION_ID in
        22.04) "${apt[@]}" install awscli ca-certificates curl python3-tomli ;;
        24.04) command -v aws || snap install aws-cli --classic ;;
        *) "${apt[@]}" install awscli ca-certificates curl ;;
    esac
}

# strongSwan is in SPAL.
tools_rpm() {
    echo "== installing tools from Amazon Linux"
    dnf -y install python3.11 spal-release
}

install_deb() {
    local architecture
    architecture=$(dpkg-deb --field "$1" Architecture) || refuse "$PRETTY_NAME needs the .deb"
    [[ $architecture == "$(dpkg --print-architecture)" ]] ||
        refuse "it is for $architecture, but this instance is $(dpkg --print-architecture)"
    echo "== installing $PACKAGE"
    # apt has a user of its own, which must be able to read the file.
    chmod a+rX "$work" "$1"
    "${apt[@]}" install "$1"
}

install_rpm() {
    rpm -qp "$1" 2>/dev/null || refuse "$PRETTY_NAME needs the .rpm"
    echo "== installing $PACKAGE"
    dnf -y install "$1"
}

# Each step begins with a line `== …`. If the step fails, its output says why.
install_and_boot() {
    local kind file sum
    echo "== checking the image"
    use_resolver_of_vpc
    # shellcheck source=/dev/null
    . /etc/os-release
    case $ID-${VERSION_ID:-} in
        debian-1[2-9] | ubuntu-2[2468].04) kind=deb ;;
        amzn-2023) kind=rpm ;;
        *) refuse "this is $PRETTY_NAME. Take Debian from 12, Ubuntu LTS from 22.04, or Amazon Linux 2023" ;;
    esac
    "tools_$kind"

    echo "== downloading $PACKAGE"
    file=$work/route-arbiter.$kind
    case $PACKAGE in
        s3://*) aws s3 cp --no-progress "$PACKAGE" "$file" ;;
        *) curl -sS --fail --location --retry 5 --output "$file" "$PACKAGE" ;;
    esac
    echo "== checking $PACKAGE"
    sum=$(sha256sum "$file" | cut -d ' ' -f 1)
    [[ $sum == "$PACKAGE_SHA256" ]] || refuse "its SHA-256 is $sum, not $PACKAGE_SHA256"
    "install_$kind" "$file"

    cd /usr/share/route-arbiter
    if [[ -z $TRIAL ]]; then
        ./boot.sh "$STACK" "$REGION" $TABLES
    elif [[ -e secrets.bash ]]; then
        ./boot.sh "$STACK" "$REGION" --trial
    else
        # The boot script of an older package knows no trial.
        arbiterd --version
    fi
}

[[ -z $TRIAL ]] || { SIGNAL_URL=; systemd-run --quiet --on-active=1h systemctl poweroff; }
# In the background, because `set -e` does not work in a condition.
status=SUCCESS
install_and_boot >>"$log" 2>&1 </dev/null &
wait $! || status=FAILURE
node=$(sed -n 's/^ARBITER_NODE=//p' /etc/arbiter/node.env 2>/dev/null || hostname)
python3 - "$log" "$status" "$node" "$work" <<'PYTHON'
import json, re, sys, time
log, status, node, work = sys.argv[1:]
lines = [line.strip()[:1000] for line in open(log, errors="replace") if line.strip()]
begin = max(number for number, line in enumerate(lines) if line.startswith("== "))
said = lines[begin + 1:] or ["no output"]
text = said[-1]
if status == "FAILURE":
    why = next((line for line in said if re.search(r"Depends:|^E: |\b[Ee]rror\b", line)), text)
    text = f"{node} failed while {lines[begin][3:]}: {why}"
lines.append(json.dumps({"Status": status, "Reason": text, "UniqueId": node, "Data": text}))
open(f"{work}/signal", "w").write(lines[-1])
# One call accepts 1 MiB.
events = [{"timestamp": int(time.time() * 1000), "message": line} for line in lines[-900:]]
json.dump(events, open(f"{work}/events", "w"))
PYTHON
exec >>"$log" 2>&1
# The URL is signed for a request without a content type.
[[ -z $SIGNAL_URL ]] || curl -sS --fail --retry 5 -X PUT -H 'Content-Type:' --data-binary "@$work/signal" "$SIGNAL_URL" || true
stream=${TRIAL:-boot-$node-$(date +%s)}
aws logs create-log-stream --log-group-name "$LOG_GROUP" --log-stream-name "$stream"
aws logs put-log-events --log-group-name "$LOG_GROUP" --log-stream-name "$stream" --log-events "file://$work/events"
