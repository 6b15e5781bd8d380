# shellcheck shell=sh disable=SC2034,SC2154
# --- Tests whether you may make each change. A call for something that does not exist yet can't be tested ---

# try KIND ARGUMENT...
try() {
    case $1 in
        address) dry_run allocate-address --tag-specifications "$(tags_of_new elastic-ip "$2")" ;;
        group) create_group dry_run ;;
        interface) dry_run create-network-interface --subnet-id "$4" --tag-specifications "$(tags_of_new network-interface "$2")" ;;
        instance) try_launch "$2" "$3" ;;
        member)
            groups=$(groups_of "$3")
            # shellcheck disable=SC2086 # one word for each group
            dry_run modify-network-interface-attribute --network-interface-id "$3" --groups $groups
            ;;
        tags) shift && try_tags "$@" ;;
        role) simulate "role/$2" iam:CreateRole iam:TagRole iam:PassRole iam:PutRolePolicy ;;
        profile) simulate "instance-profile/$2" iam:CreateInstanceProfile iam:TagInstanceProfile iam:AddRoleToInstanceProfile ;;
        policy) is_planned role "$2" || try_policy "$2" ;;
    esac
}

# dry_run COMMAND ARGUMENT...
dry_run() {
    said=$(aws ec2 "$@" --dry-run 2>&1) && fail "the dry run of $1 was carried out. Check the endpoint of the AWS CLI"
    case $said in
        *'(DryRunOperation)'*) ;;
        *) problem "EC2 would refuse $1: $(echo "$said" | tr -s '\n' ' ' | sed 's/ Encoded authorization.*//')" ;;
    esac
}

# try_launch NODE ADDRESS
try_launch() {
    found=$(subnet_of "$2")
    # shellcheck disable=SC2086 # one word for each group
    launch dry_run "$1" --subnet-id "${found% *}" --security-group-ids $model_groups
}

# try_tags RESOURCE...: a dry run need not notice a wrong id.
try_tags() {
    dry_run create-tags --tags "Key=route-arbiter,Value=$cluster" --resources "$@"

    tables=$(aws ec2 describe-route-tables --query 'RouteTables[].RouteTableId')
    for resource; do
        # shellcheck disable=SC2086 # one word for each table
        [ "${resource%%-*}" != rtb ] || has "$resource" $tables || problem "there is no route table $resource. Correct cluster.toml"
    done
}

# try_policy ROLE: its name in IAM's policies includes its path.
try_policy() {
    path=$(aws iam get-role --role-name "$1" --query Role.Path)
    simulate "role$path$1" iam:PutRolePolicy
}

# The user or role that runs this script.
find_caller() (
    arn=$(aws sts get-caller-identity --query Arn) || return
    case $arn in
        *:assumed-role/*) aws iam get-role --role-name "$(echo "$arn" | cut -d / -f 2)" --query Role.Arn ;;
        *) echo "$arn" ;;
    esac
)

# simulate RESOURCE ACTION...: IAM has no dry run. Its simulator can't judge conditions, which the policies of an organization mostly have.
simulate() {
    resource=$1
    shift
    is_certain="!MissingContextValues && OrganizationsDecisionDetail.AllowedByOrganizations!=\`false\`"

    if caller=${caller:-$(find_caller)} &&
        denied=$(aws iam simulate-principal-policy --policy-source-arn "$caller" --resource-arns "${caller%:*}:$resource" \
            --action-names "$@" --query "EvaluationResults[?EvalDecision!='allowed' && $is_certain].EvalActionName"); then
        [ -z "$denied" ] || problem "$caller needs these permissions on $resource: $denied"
    else
        warn "it is not known whether you have $* on $resource"
    fi
}
