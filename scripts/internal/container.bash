# Boots a Debian that is in a folder: in a container, or in a virtual machine. The scripts that test on whole systems load this file.

# lock_systems FOLDER: only one run at a time uses the systems in this folder. The lock is file descriptor 9, until the script ends.
lock_systems() {
    exec 9>"$1/lock"
    flock --nonblock 9 && return 0
    say "waiting for another run, which holds $1/lock"
    flock -w 600 9 || { say "another run has held $1/lock for ten minutes"; exit 1; }
}

# apt ARGUMENT...: the package manager of the Debian in `root`.
apt() { chroot root env DEBIAN_FRONTEND=noninteractive apt-get -qy "$@"; }

# fill_system FOLDER FUNCTION ARGUMENT...: runs the function in the folder, in a mount namespace of its own.
fill_system() {
    cd "$1"
    mount -t proc proc root/proc
    touch root/etc/resolv.conf
    mount --bind /etc/resolv.conf root/etc/resolv.conf
    "${@:2}"
}

# make_system FOLDER CLEAN FUNCTION ARGUMENT...: makes the folder if it is not there. Its `root` is a copy of a clean Debian, to which the
# function adds packages with `apt`.
make_system() {
    local folder=$1 clean=$2 making
    [[ ! -d $folder ]] || return 0
    making=$(dirname "$folder")/making
    say "making the system in $folder (some minutes)"
    rm -rf --one-file-system "$making"
    mkdir "$making"
    cp -a "$clean" "$making/root"
    if ! unshare --mount --pid --fork --kill-child bash -euc "$(declare -f apt fill_system make_disk "$3"); fill_system \"\$@\"" - \
        "$making" "${@:3}" >"$making.log" 2>&1; then
        tail -n 5 "$making.log" >&2
        say "the system can't be made; all that was said is in $making.log"
        exit 1
    fi
    mv "$making" "$folder"
}

# own_cgroups NAME: the container's cgroups. Where this machine has systemd, it makes and removes them.
own_cgroups() {
    local top
    [[ ! -d /run/systemd/system ]] || return 0
    for top in /sys/fs/cgroup /sys/fs/cgroup/systemd /sys/fs/cgroup/unified; do
        [[ ! -e $top/cgroup.procs ]] || echo "$top/$1"
    done
}

# remove_cgroups NAME: after the end of the container.
remove_cgroups() {
    local cgroup
    for cgroup in $(own_cgroups "$1"); do
        [[ ! -d $cgroup ]] || find "$cgroup" -depth -type d -exec rmdir {} +
    done
}

# become_container NAME FOLDER [OPTION...]: boots the Debian in the folder, with a network of its own unless the options of systemd-nspawn
# name one. This process becomes the container's parent.
become_container() {
    local cgroup scope=() options=("${@:3}")
    [[ $# -gt 2 ]] || options=(--private-network)
    # With systemd on this machine, the container's cgroup comes from there.
    [[ ! -d /run/systemd/system ]] || scope=(systemd-run --quiet --scope --property=Delegate=yes)
    for cgroup in $(own_cgroups "$1"); do
        mkdir -p "$cgroup"
        echo "$BASHPID" >"$cgroup/cgroup.procs"
    done
    # If the caller is killed, `unshare` is killed too, and then all processes of its namespace.
    exec setpriv --pdeathsig KILL "${scope[@]}" unshare --mount-proc --pid --fork --kill-child \
        systemd-nspawn --register=no --keep-unit --machine="$1" --directory="$2" "${options[@]}" --boot </dev/null
}

# first_process PARENT: the first process of a container. `unshare` has started systemd-nspawn, and that has started it.
first_process() { pgrep -P "$(pgrep -P "$1")"; }

# make_disk: the last step of a function of make_system. Turns `root`, which has a kernel, into the files of a virtual machine.
make_disk() {
    mkdir root/srv/test
    cat >root/etc/systemd/system/test.service <<'UNIT'
[Unit]
SuccessAction=poweroff-force
FailureAction=poweroff-force
[Service]
Type=oneshot
StandardOutput=tty
StandardError=tty
TTYPath=/dev/ttyS0
WorkingDirectory=/srv/test
ExecStart=tar -xf /dev/vdb
ExecStart=sh -c 'sh command; echo "ended with $?"'
[Install]
WantedBy=multi-user.target
UNIT
    systemctl --root=root enable test
    systemctl --root=root mask serial-getty@ttyS0

    cp root/boot/vmlinuz-* kernel
    cp root/boot/initrd.img-* initrd
    umount root/proc root/etc/resolv.conf
    mke2fs -q -t ext4 -d root disk 3G
    rm -r --one-file-system root
}

# run_in_machine FOLDER COMMAND TAR_ARGUMENT...: boots the virtual machine in the folder, without a network, and runs the command beside
# these files. Succeeds if the command does.
run_in_machine() {
    local made=$1
    echo "$2" >"$made/command"
    tar -cf "$made/test" "${@:3}" -C "$made" command

    # It is killed with this script. `snapshot` keeps the disk as it is. With `icount`, the system's clock counts instructions: a busy machine
    # makes no time limit of the test expire, and waiting costs no time. The limit is five times what the longest test takes on one core.
    setpriv --pdeathsig KILL timeout --foreground --kill-after=20 2h qemu-system-x86_64 -accel tcg -smp 1 -m 1536 -no-reboot -nic none \
        -icount shift=0,sleep=off -rtc clock=vm \
        -display none -monitor none -serial stdio -kernel "$made/kernel" -initrd "$made/initrd" \
        -append "root=/dev/vda rw console=ttyS0 quiet systemd.show_status=false mitigations=off" \
        -drive "file=$made/disk,format=raw,if=virtio,snapshot=on" -drive "file=$made/test,format=raw,if=virtio,readonly=on" \
        </dev/null | sed -u 's/\r//' | tee "$made/log"
    grep -qx 'ended with 0' "$made/log"
}
