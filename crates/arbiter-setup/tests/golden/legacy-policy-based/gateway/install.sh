# Made by `arbiterctl tunnels render`.
# Installs strongSwan and this end of the tunnel tunnel-1: `sudo sh install.sh`. Run it again after each change of these files.
set -eu
cd "$(dirname "$0")"

refuse() {
    echo "install.sh: $1. Nothing was changed." >&2
    exit 1
}

[ "$(id -u)" = 0 ] || refuse "this needs root"
# Only one program can have the UDP port 500. With two, each boot decides anew which tunnels work.
for other in strongswan-starter ipsec; do
    if systemctl --quiet is-active $other || [ "$(systemctl is-enabled $other 2>/dev/null)" = enabled ]; then
        refuse "$other.service is active or enabled, and can't run beside strongswan.service. Move its connections from /etc/ipsec.conf \
to /etc/swanctl/conf.d, and run \`systemctl disable --now $other\`"
    fi
done
if ! systemctl --quiet is-active strongswan && [ -n "$(ss -Hlun 'sport = :500')" ]; then
    refuse "another program has the UDP port 500: \`ss -lunp\` shows which"
fi
command -v apt-get >/dev/null || command -v swanctl >/dev/null || refuse "install the packages strongswan and nftables first"

# Amazon Linux and Fedora have strongSwan's files in a directory of its own.
strongswan=/etc
[ ! -d /etc/strongswan/swanctl ] || strongswan=/etc/strongswan
place() {
    case $1 in
        etc/swanctl/* | etc/strongswan.d/*) echo "$strongswan/${1#etc/}" ;;
        *) echo "/$1" ;;
    esac
}
files=$(find etc usr -type f)
for file in $files; do
    place=$(place "$file")
    [ ! -e "$place" ] || grep -qF 'Made by `arbiterctl tunnels render`' "$place" || refuse "$place belongs to something else. Rename it"
done

install_packages() {
    # An upgrade would restart strongSwan. Another installation may be under way, above all on a new host.
    DEBIAN_FRONTEND=noninteractive apt-get -qy -o DPkg::Lock::Timeout=300 -o Acquire::Retries=5 --no-upgrade install \
        charon-systemd libstrongswan-standard-plugins nftables strongswan-swanctl
}
if command -v apt-get >/dev/null; then
    # A suite that is gone, such as old backports, fails the update of all others.
    install_packages || { apt-get -q update || true; install_packages; }
fi

# What the files that are now replaced have made.
if systemctl --quiet is-active ipsec1; then
    systemctl stop ipsec1
fi
# Earlier versions had another unit for the rules of nftables.
if [ -e /etc/systemd/system/ipsec1-mss.service ]; then
    systemctl --quiet disable --now ipsec1-mss
    rm /etc/systemd/system/ipsec1-mss.service
fi

same=no
! cmp -s etc/strongswan.d/tunnels.conf $strongswan/strongswan.d/tunnels.conf || same=yes
for file in $files; do
    mode=644
    case $file in *-secret.conf) mode=600 ;; esac
    install -D -m $mode "$file" "$(place "$file")"
done
# Earlier versions made the interface with systemd-networkd, which would go on configuring it.
if [ -e /etc/systemd/network/50-ipsec1.netdev ]; then
    rm /etc/systemd/network/50-ipsec1.netdev
    ! systemctl --quiet is-active systemd-networkd || networkctl reload
fi
# No `networkctl reload` follows: with netplan, it would reconfigure the uplink, and delete the routing rules and routes of other programs.
systemctl daemon-reload
systemctl --quiet enable strongswan ipsec1 ipsec1-watch
systemctl restart ipsec1
# The `sysctl` of Ubuntu 22.04 does not accept the `*` in these names.
/lib/systemd/systemd-sysctl /etc/sysctl.d/90-tunnels.conf
# Only a restart reads the settings, and it closes all tunnels of this host for a moment.
if [ $same = yes ] && systemctl --quiet is-active strongswan; then
    swanctl --load-all --noprompt
    # The tunnel may still be open, with the old connection.
    swanctl --terminate --ike tunnel-1 --force >/dev/null 2>&1 || true
else
    systemctl restart strongswan
fi
systemctl restart ipsec1-watch
