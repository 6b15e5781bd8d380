# Made by `arbiterctl tunnels render`. ipsec1-watch.service runs this.
while true; do
    # `nft flush ruleset` removes the rules of all programs.
    nft list table inet ipsec1 >/dev/null 2>&1 || nft -f /etc/nftables.d/ipsec1.nft
    # With the host's address, the kernel removes the routes that use it. `add` changes no existing route.
    ip route add 172.16.0.0/16 dev ipsec1 scope link metric 11 src 10.10.1.100 2>/dev/null
    sleep 5
done
