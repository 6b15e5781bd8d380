#!/bin/sh
# Makes the interface `arbiter-inject`. What arbiterd sends through it arrives on the interface with that MAC address, like a packet from
# the VPC. No other interface is changed.
set -eu

interfaces=$(ip -o link show | sed -n 's|^[0-9]*: \([^:@]*\).* link/ether \([0-9a-f:]*\) .*|\1 \2|p')
if [ -z "$interfaces" ]; then
    echo "this host has no Ethernet interface yet" >&2
    exit 1
fi

ip link add arbiter-inject type veth peer name arbiter-sink
tc qdisc add dev arbiter-inject clsact
while read -r name mac; do
    tc filter add dev arbiter-inject egress pref 1 protocol ip u32 match ether dst "$mac" action mirred ingress redirect dev "$name"
done <<EOF
$interfaces
EOF
ip link set arbiter-sink up
ip link set arbiter-inject up
