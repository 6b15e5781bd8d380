# Made by `arbiterctl tunnels render`. ipsec1-watch.service runs this.
while true; do
    # `nft flush ruleset` removes the rules of all programs.
    nft list table inet ipsec1 >/dev/null 2>&1 || nft -f /etc/nftables.d/ipsec1.nft
    # The site's packets for this gateway may also come through the tunnel of another one.
    ip xfrm policy add dir in src 10.10.0.0/16 dst 172.16.1.157/32 priority 1 tmpl proto esp mode tunnel level use 2>/dev/null
    ip xfrm policy add dir in src 10.20.0.0/16 dst 172.16.1.157/32 priority 1 tmpl proto esp mode tunnel level use 2>/dev/null
    # strongSwan does not repeat a negotiation that the peer has refused, for example because it had just booted.
    if sas=$(swanctl --list-sas --ike tunnel-1 2>/dev/null); then
        for child in tunnel-1 tunnel-1-2 tunnel-1-3 tunnel-1-4 tunnel-1-5 tunnel-1-6; do
            case $sas in
                # It exists, or a negotiation is on its way.
                *"  $child: #"* | *CONNECTING* | *"  queued: "* | *"  active: "*) ;;
                *) swanctl --initiate --ike tunnel-1 --child "$child" --timeout 5 >/dev/null 2>&1 ;;
            esac
        done
    fi
    sleep 5
done
