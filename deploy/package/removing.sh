# Before a removal: ends the node and its BGP and BFD sessions. It transfers the leadership first.
systemctl --quiet disable arbiterd arbiterd-bgp arbiterd-bfd arbiterd-inject
if [ -d /run/systemd/system ]; then
    systemctl stop arbiterd arbiterd-bgp arbiterd-bfd arbiterd-inject
fi
