# shellcheck shell=sh source-path=SCRIPTDIR disable=SC2154 # `arbiterd init` writes the settings before this text, and puts in each part.
set -euf
export AWS_PAGER='' AWS_DEFAULT_OUTPUT=text

# Of the security group, and the role for instances that have none.
name=route-arbiter-$cluster
# The role of a new witness with a login by Session Manager. No gateway may get that permission with a shared role.
login_role=arbiter-login-$cluster
# Each line is a change that a run has begun. Only these are undone.
record=$(dirname "$0")/aws.changes

. aws/calls.sh
. aws/plan.sh
. aws/look.sh
. aws/witness.sh
. aws/permissions.sh
. aws/apply.sh
. aws/users.sh
. aws/undo.sh
. aws/terraform.sh

# --- The commands ---

show_plan() {
    echo "Reading the account. This changes nothing, and can take minutes."
    look
    require_no_problem
    each try "$additions$changes"
    require_no_problem
    warn_of_open_link

    if [ -z "$additions$changes" ]; then
        echo "AWS has all that the cluster $cluster needs."
        return
    fi
    echo "The plan for $vpc:"
    each describe "$additions$changes" | sed 's/^/  /'
    [ -z "$changes" ] || warn_of_owners >&2
}

case $* in
    '')
        show_plan
        [ -z "$additions$changes" ] || apply
        say_what_is_next
        ;;
    plan) show_plan ;;
    terraform) print_terraform ;;
    undo) undo ;;
    *) echo "usage: sh aws.sh [plan | terraform | undo]" >&2 && exit 2 ;;
esac
