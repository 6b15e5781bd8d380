# Made by `arbiterctl tunnels render`. ipsec1-watch.service runs this.
while true; do
    # `nft flush ruleset` removes the rules of all programs.
    nft list table inet ipsec1 >/dev/null 2>&1 || nft -f /etc/nftables.d/ipsec1.nft
    sleep 5
done
