# Made by `arbiterctl tunnels render`. ipsec1-watch.service runs this.
while true; do
    # `nft flush ruleset` removes the rules of all programs.
    nft list table inet ipsec1 >/dev/null 2>&1 || nft -f /etc/nftables.d/ipsec1.nft
    # BIRD finds the gateway by this address.
    if [ -e /run/bird/bird.ctl ] && way=$(ip route get 169.254.100.2 from 169.254.100.1 2>/dev/null); then
        way=${way#* dev }
        ip address add 169.254.100.1/30 dev "${way%% *}" scope link noprefixroute 2>/dev/null
    fi
    sleep 5
done
