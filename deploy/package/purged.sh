# After a purge: removes the data directories, the user, and from /etc/arbiter the configuration and all certificates, keys and secrets. Other
# files there stay.

# delete_data FOLDER: deletes what is in it, and the directory. A file system of its own can't be deleted, and a link leads elsewhere.
delete_data() {
    [ -d "$1" ] || return 0
    find "$1/" -mindepth 1 -not -path "$1/lost+found" -delete
    rmdir "$1" 2>/dev/null || rm -f "$1" 2>/dev/null ||
        echo "route-arbiter: $1 is empty, and stays because it is a file system of its own"
}

# The data directories that the configuration names, and that still exist.
other_data() {
    [ -e /etc/arbiter/cluster.toml ] || return 0
    sed -n 's/^ *data_dir *= *"\(.*\)".*/\1/p' /etc/arbiter/cluster.toml | sort -u | while read -r folder; do
        [ ! -d "$folder/store" ] || echo "$folder"
    done
}

# Only the user that the package has made. While it owns files, no later user may get its id.
delete_user() {
    [ "$(getent passwd arbiter | cut -d : -f 5)" = "Route Arbiter node" ] || return 0
    if [ -n "$staying" ] || [ -d /etc/arbiter ] || ! userdel arbiter; then
        echo "route-arbiter: the user arbiter stays. When nothing needs it any more: sudo userdel arbiter"
    fi
}

for folder in /var/lib/route-arbiter /var/lib/route-arbiter-identity /var/lib/route-arbiter-bfd; do
    delete_data $folder
done
# A drop-in can hold AWS keys, and has no unit any more.
rm -rf /etc/systemd/system/arbiterd.service.d /etc/systemd/system/arbiterd-bfd.service.d /etc/systemd/system/arbiterd-policy.*
rm -rf /etc/systemd/system/arbiterd-bgp.service.d /run/route-arbiter-bgp /run/route-arbiter-helper
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
fi
for secrets in /etc/swanctl/conf.d/*-secret.conf; do
    [ ! -e "$secrets" ] || echo "route-arbiter: strongSwan goes on with its tunnels, and so $secrets stays"
done

staying=$(other_data | paste -sd ' ')
[ -z "$staying" ] || echo "route-arbiter: the data directory $staying stays. Delete it if no other node uses it"
if [ -d /etc/arbiter ]; then
    (cd /etc/arbiter && rm -f cluster.toml cluster.toml.previous cluster.toml.applied cluster.toml.kept-* node.env ./*.crt* ./*.key* ./*.psk*)
    rmdir /etc/arbiter 2>/dev/null || echo "route-arbiter: these files stay: $(find /etc/arbiter -type f | paste -sd ' ')"
fi
delete_user
