#!/bin/sh
# Makes the interface `arbiter-inject`. What arbiterd sends through it arrives on the uplink, like a packet from the VPC. The uplink itself
# is not changed.
set -eu

# Only the default route leads to this reserved address.
uplink=$(ip -o route get 240.0.0.1 | sed -n 's/.* dev \([^ ]*\).*/\1/p')
if [ -z "$uplink" ]; then
    echo "this host has no default route yet, so its uplink is not known" >&2
    exit 1
fi

ip link add arbiter-inject type veth peer name arbiter-sink
tc qdisc add dev arbiter-inject clsact
tc filter add dev arbiter-inject egress protocol ip u32 match u32 0 0 action mirred ingress redirect dev "$uplink"
ip link set arbiter-sink up
ip link set arbiter-inject up
