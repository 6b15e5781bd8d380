#!/bin/bash
# Simulates one of the programs that the first boot calls, by the name under which it is called. /simulated has what they know and did:
#
#   parameters/    the SSM parameters, and `NAME.next` with the value that NAME gets after it is read
#   patience       how many seconds the boot waits
#   package        what PACKAGE names; beside it `architecture` and, if apt refuses it, `apt-says`
#   lists-locked   the next `apt-get update` finds another one running
#   suite-gone     each `apt-get update` fails for one suite
#   doctor         the answer of `arbiterctl doctor`; beside it `status`, if there is a cluster
#   check-says     what `arbiterd check` prints, if it refuses the configuration
#   inject-says    what inject.sh prints, if it fails; beside it `arbiterd-inject.service`
#   stack          the name of the stack
#   address        the address of the host
#   real/          the real programs, if they are to check and to render. Then no install.sh runs, and installed/ gets what it would find
#   calls          all calls; signal and events: what the stack and the log group got
cd /simulated || exit
program=$(basename "$0")
echo "$program $*" >>calls

# after OPTION ARGUMENT...: the argument after an option.
after() {
    local option=$1
    shift
    while [[ $1 != "$option" ]]; do shift; done
    echo "$2"
}

refuse() { echo "$1" >&2; exit "$2"; }

if [[ -e real/arbiterd ]]; then
    case "$program $*" in
        runuser*) cd real && exec setpriv --reuid "$2" --regid "$2" --clear-groups "./$4" "${@:5}" ;;
        "arbiterctl tunnels"* | "arbiterctl pki"*) exec real/arbiterctl "$@" ;;
        "sh "*/install.sh) exec cp -r "$(dirname "$1")" /etc/strongswan.d/route-arbiter.conf installed ;;
    esac
fi

case "$program $*" in
    "sh "*) exec /bin/sh "$@" ;;
    "hostname -I") echo "$(<address) 169.254.100.2 " ;;
    hostname*) echo ip-10-0-1-5 ;;
    apt-get*.deb) [[ ! -e apt-says ]] || refuse "$(<apt-says)" 100 ;;
    apt-get*update)
        [[ ! -e lists-locked ]] || { rm lists-locked; refuse "E: Could not get lock /var/lib/apt/lists/lock. It is held by process 7" 100; }
        [[ ! -e suite-gone ]] || refuse "E: The repository bookworm-backports does not have a Release file." 100
        ;;
    dpkg-deb*) cat architecture ;;
    dpkg*) echo amd64 ;;
    "aws s3 cp"*) cp package "$5" ;;
    "aws ssm put-parameter"*)
        name=$(after --name "$@") value=$(after --value "$@")
        [[ ! -e parameters/${name##*/} ]] || refuse "An error occurred (ParameterAlreadyExists) when calling the PutParameter operation" 254
        cp "${value#file://}" "parameters/${name##*/}"
        ;;
    "aws ssm"*)
        name=$(after --name "$@")
        [[ -e parameters/${name#/route-arbiter/"$(<stack)"/} ]] ||
            refuse $'\nAn error occurred (ParameterNotFound) when calling the GetParameter operation: ' 254
        cat "parameters/${name#/route-arbiter/"$(<stack)"/}"
        [[ ! -e parameters/${name#/route-arbiter/"$(<stack)"/}.next ]] || mv "parameters/${name#/route-arbiter/"$(<stack)"/}"{.next,}
        ;;
    "aws logs put-log-events"*)
        events=$(after --log-events "$@")
        cp "${events#file://}" events
        ;;
    curl*signal*)
        data=$(after --data-binary "$@")
        cp "${data#@}" signal
        ;;
    curl*)
        [[ -e package ]] || refuse "curl: (22) The requested URL returned error: 404" 22
        cp package "$(after --output "$@")"
        ;;
    "runuser -u arbiter -- arbiterd check") [[ ! -e check-says ]] || refuse "$(<check-says)" 1 ;;
    "arbiterctl tunnels render"*)
        tunnel=$(after --tunnel "$@")
        for folder in "$tunnel/gateway" link/gateway-1; do
            mkdir -p "$(after --out "$@")/$folder"
            echo "echo 'install.sh of $folder' >>/simulated/calls" >"$(after --out "$@")/$folder/install.sh"
        done
        ;;
    "arbiterctl tunnels secret"*) echo "a new key" >"$3" ;;
    "arbiterctl doctor"*) cat doctor ;;
    "arbiterctl status"*) cat status ;;
    "systemctl enable --now arbiterd-inject")
        # Only with this type does systemd wait for the end of the script.
        [[ ! -e inject-says ]] || ! grep -qx Type=oneshot arbiterd-inject.service || refuse "Job for arbiterd-inject.service failed" 1
        ;;
    journalctl*arbiterd-inject*) cat inject-says ;;
esac
