#!/bin/bash
# Lets apt's automatic updates ask the cluster before they can interrupt this node or its tunnels.
#
#   guard-updates.sh install    set this up. The first boot of a stack's node does so
#   guard-updates.sh before     for apt, with the files of the packages on the standard input. If it fails, apt tries again the next day
#   guard-updates.sh after      for systemd, when the updates are over
set -euo pipefail

# These restart services, or other programs do so after them. For all others, no route moves.
interrupting='/(charon|libc6|libcharon|libssl|libstrongswan|netplan|nftables|route-arbiter|strongswan|systemd)[^/]*$'

# It exists from the question until the permission is given back.
asked=/run/route-arbiter-updating

set_up() {
    local settings=/etc/apt/route-arbiter-updates.conf script
    script=$(realpath "$0")
    # Only this unit reads the file. So nothing holds up somebody who runs apt by hand.
    install -m 644 /dev/stdin "$settings" <<<"DPkg::Pre-Install-Pkgs { \"test ! -e $script || $script before\"; };"
    install -D -m 644 /dev/stdin /etc/systemd/system/apt-daily-upgrade.service.d/route-arbiter.conf <<UNIT
[Service]
Environment=APT_CONFIG=$settings
ExecStopPost=-$script after
UNIT
    systemctl daemon-reload
}

# Without a context of root, arbiterctl asks this host's node with that node's key.
ask() { XDG_CONFIG_HOME=/nonexistent arbiterctl "$@" </dev/null; }

may_go() {
    local node
    node=$(sed -n 's/^ARBITER_NODE=//p' /etc/arbiter/node.env | tr -d "\"'\r")
    ask may-go "$node" --owner "updates of $node" --yes "$@"
}

before() {
    local packages
    packages=$(cat)
    grep -qE "$interrupting" <<<"$packages" || return 0
    # A cluster that observes moves no route, so it would never say yes.
    ! grep -qE '"mode": ?"observe"' <<<"$(ask status -o json)" || return 0

    touch "$asked"
    may_go --reason "automatic updates" --wait
}

after() {
    [[ -e $asked ]] || return 0
    rm "$asked"
    may_go --done
}

case ${1:-} in
    install) set_up ;;
    before | after) "$1" ;;
    *) sed -n '2,/^set /{/^set /d;s/^# \{0,1\}//;p}' "$0"; exit 2 ;;
esac
