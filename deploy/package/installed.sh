# After an installation or an upgrade: restarts a node that runs, once. Starts no other node, but says what is next.
systemd-sysusers route-arbiter.conf
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
fi

if systemctl --quiet is-active arbiterd-bfd; then
    # Otherwise the routers on premises would leave this gateway for some seconds.
    echo "route-arbiter: the BFD sessions go on with the previous version until \`sudo systemctl restart arbiterd-bfd\`"
fi

own_unit=/etc/systemd/system/arbiterd.service
if [ -f "$own_unit" ]; then
    # The unit of an older version can kill the new program. Until somebody has looked at it, the old program goes on.
    echo "route-arbiter: $own_unit hides the unit of this package, so the node was not restarted."
    echo "route-arbiter: next step: sudo rm $own_unit && sudo systemctl reenable arbiterd && sudo systemctl restart arbiterd"
elif [ ! -e /etc/arbiter/cluster.toml ] || [ ! -e /etc/arbiter/node.env ]; then
    echo "route-arbiter: no node was started, because this host has no configuration."
    echo "route-arbiter: next step: sudo arbiterd join. See /usr/share/doc/route-arbiter/docs/quick-start.md"
else
    case $(systemctl is-active arbiterd) in
        active | activating)
            if systemctl restart arbiterd; then
                echo "route-arbiter: the node was restarted."
                echo "route-arbiter: next step: wait until \`arbiterctl status\` shows all voters, then upgrade the next node"
            else
                echo "route-arbiter: the node does not start. Next step: sudo journalctl -u arbiterd" >&2
            fi
            ;;
        *) echo "route-arbiter: no node runs on this host. Next step: sudo systemctl enable --now arbiterd" ;;
    esac
fi
