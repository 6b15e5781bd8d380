# Made by `arbiterctl tunnels render`. ipsec1-watch.service runs this.
while true; do
    # `nft flush ruleset` removes the rules of all programs.
    nft list table inet ipsec1 >/dev/null 2>&1 || nft -f /etc/nftables.d/ipsec1.nft
    # With the host's address, the kernel removes the routes that use it. `add` changes no existing route.
    ip route add 10.10.0.0/16 dev ipsec1 scope link metric 11 src 172.16.1.157 2>/dev/null
    ip route add 10.20.0.0/16 dev ipsec1 scope link metric 11 src 172.16.1.157 2>/dev/null
    # strongSwan does not repeat a negotiation that the peer has refused, for example because it had just booted.
    if sas=$(swanctl --list-sas --ike tunnel-1 2>/dev/null); then
        for child in tunnel-1; do
            case $sas in
                # It exists, or a negotiation is on its way.
                *"  $child: #"* | *CONNECTING* | *"  queued: "* | *"  active: "*) ;;
                *) swanctl --initiate --ike tunnel-1 --child "$child" --timeout 5 >/dev/null 2>&1 ;;
            esac
        done
    fi
    sleep 5
done
