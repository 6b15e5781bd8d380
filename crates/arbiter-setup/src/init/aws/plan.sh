# shellcheck shell=sh disable=SC2034,SC2154
# --- The plan: one line for each change, with its kind and its arguments ---
#
# `additions` make new things, and come first. So if AWS refuses something that no read can foresee, nothing of yours has been touched.
# `changes` are to what was there before.

newline='
'

# is_planned WORD...
is_planned() { echo "$additions$changes" | grep -qxF "$*"; }

plan_addition() { is_planned "$@" || additions=$additions$*$newline; }
plan_change() { is_planned "$@" || changes=$changes$*$newline; }

# problem TEXT: a reason why the plan would fail. All are named at once.
problem() { echo "$problems" | grep -qxF "  - $*" || problems="$problems  - $*$newline"; }

require_no_problem() { [ -z "$problems" ] || fail "nothing was changed, because:$newline${problems%"$newline"}"; }

# each FUNCTION LINES: calls the function with the words of each line.
each() {
    while read -r line <&4; do
        # shellcheck disable=SC2086 # one argument for each word
        [ -z "$line" ] || "$1" $line
    done 4<<LINES
$2
LINES
}

describe() (
    kind=$1
    shift
    case $kind in
        address) echo "an Elastic IP for $1" ;;
        role) echo "the IAM role $1" ;;
        profile) echo "the instance profile $1" ;;
        profile_role) echo "the role $1 in its instance profile" ;;
        policy) echo "the policy $(policy_name) in the role $1" ;;
        login) echo "the policy $(login_policy_name) in the role $1, for Session Manager" ;;
        group) echo "the security group $name" ;;
        closed) echo "no rule in $name that lets all packets out" ;;
        rules) echo "these rules in $name:" && describe_rules "$@" ;;
        interface) echo "a network interface for $1, at $2 in $3" ;;
        public) echo "the Elastic IP of $1 on its interface" ;;
        instance) echo "an instance for $1, at $2: $3 with the image $4 and the role $5" ;;
        online) echo "a login to $1 by Session Manager" ;;
        member) echo "the security group $name on $2 of $1" ;;
        instance_role) echo "the instance profile $name on $2 of $1" ;;
        tags) echo "the tag route-arbiter=$cluster on $*" ;;
    esac
)

describe_rules() {
    printf '%s\n' "$@" |
        awk -F , '{ print "    " $2, ($3 < 0 ? "" : $3 " ") ($1 == "ingress" ? "from" : "to"), ($4 == "nodes" ? "the nodes" : $4) }'
}

# EC2 does not show which tool owns a resource, so this is said each time.
warn_of_owners() {
    cat <<WARNING
warning: if Terraform manages the nodes or the route tables, its next run removes the group and the tags. That ends failover. Add:
  to each aws_instance         lifecycle { ignore_changes = [vpc_security_group_ids, iam_instance_profile] }
  to each network interface    lifecycle { ignore_changes = [security_groups] }
  to the provider              ignore_tags { keys = ["route-arbiter", "route-arbiter-owner"] }
  Instead of ignoring the groups, you can add $name to their list. Do that in a CloudFormation template, too.
  A role with \`inline_policy\` or aws_iam_role_policies_exclusive must name the policy $(policy_name).
WARNING
}
