# Installs the package of Route Arbiter on a new Debian 12 or 13, runs the boot script in it, and reports the result. An instance
# runs this once, at its first boot. The settings in capitals stand before it; SIGNAL_URL may be empty.
set -euo pipefail
log=/var/log/route-arbiter-boot.log
umask 077
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export DEBIAN_FRONTEND=noninteractive AWS_REGION=$REGION AWS_DEFAULT_REGION=$REGION AWS_PAGER=''

# Each step begins with a line `== …`. If the step fails, its output says why.
install_and_boot() {
    local file=$work/route-arbiter.deb sum architecture
    # Another installation may be under way.
    local apt=(apt-get -qy -o DPkg::Lock::Timeout=300 -o Acquire::Retries=5)
    echo "== checking the image"
    . /etc/os-release
    [[ $ID-${VERSION_ID:-} == debian-1[23] ]] || { echo "error: this is $PRETTY_NAME, but Debian 12 or 13 is needed"; exit 1; }
    echo "== installing tools from Debian"
    # That timeout is not for the lock of the lists.
    local until=$((SECONDS + ${PATIENCE_S:-300}))
    until LC_ALL=C "${apt[@]}" update >"$work/update" 2>&1; do
        if ! grep -q 'Could not get lock' "$work/update" || [[ $SECONDS -ge $until ]]; then
            cat "$work/update"
            exit 1
        fi
        sleep 5
    done
    cat "$work/update"
    "${apt[@]}" install awscli ca-certificates curl
    echo "== downloading $PACKAGE"
    case $PACKAGE in
        s3://*) aws s3 cp --no-progress "$PACKAGE" "$file" ;;
        *) curl -sS --fail --location --retry 5 --output "$file" "$PACKAGE" ;;
    esac
    echo "== checking $PACKAGE"
    sum=$(sha256sum "$file" | cut -d ' ' -f 1)
    [[ $sum == "$PACKAGE_SHA256" ]] || { echo "error: its SHA-256 is $sum, not $PACKAGE_SHA256"; exit 1; }
    architecture=$(dpkg-deb --field "$file" Architecture)
    [[ $architecture == "$(dpkg --print-architecture)" ]] ||
        { echo "error: it is for $architecture, but this instance is $(dpkg --print-architecture)"; exit 1; }
    echo "== installing $PACKAGE"
    # apt has a user of its own, which must be able to read the file.
    chmod 755 "$work"
    chmod 644 "$file"
    "${apt[@]}" install "$file"
    /usr/share/route-arbiter/boot.sh "$STACK" "$REGION" $TABLES
}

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
json.dump({"Status": status, "Reason": text, "UniqueId": node, "Data": text}, open(f"{work}/signal", "w"))
# One call accepts 1 MiB.
events = [{"timestamp": int(time.time() * 1000), "message": line} for line in lines[-900:]]
json.dump(events, open(f"{work}/events", "w"))
PYTHON
exec >>"$log" 2>&1
# The URL is signed for a request without a content type.
[[ -z $SIGNAL_URL ]] || curl -sS --fail --retry 5 -X PUT -H 'Content-Type:' --data-binary "@$work/signal" "$SIGNAL_URL" || true
stream=boot-$node-$(date +%s)
aws logs create-log-stream --log-group-name "$LOG_GROUP" --log-stream-name "$stream"
aws logs put-log-events --log-group-name "$LOG_GROUP" --log-stream-name "$stream" --log-events "file://$work/events"
