# shellcheck shell=sh disable=SC2034,SC2154
# --- Reads the account, and plans what it lacks ---

look() {
    additions='' changes='' problems='' to_tag=$tagged image='' new_witnesses=''
    vpc=$(aws ec2 describe-network-interfaces --network-interface-ids "$first_interface" --query 'NetworkInterfaces[].VpcId') ||
        fail "can't read the gateway's interface $first_interface, so nothing was changed. Check AWS_PROFILE and AWS_REGION"
    quotas=$(aws ec2 describe-account-attributes --query 'AccountAttributes[].[AttributeName,AttributeValues[0].AttributeValue]')

    look_at_group
    for node in $gateways $witnesses; do
        look_at_node "${node%=*}" "${node#*=}"
    done
    look_at_tags
}

# quota ATTRIBUTE: 5 is AWS's default for both that are asked for.
quota() { echo "$quotas" | awk -v name="$1" '$1 == name { value = $2 } END { print value ? value : 5 }'; }

# The nodes keep the groups that they have, and get a further one.
look_at_group() {
    group=$(group_id)
    rules=
    if [ -z "$group" ]; then
        plan_addition group
        plan_addition closed
    else
        require_ours "$group" "is called $name"
        [ -e "$record" ] || require_no_namesake
        rules=$(group_rules)
        own_group=$(group_id "$(marked)")
        # Such a rule would override what the gateways' own groups forbid.
        [ -z "$own_group" ] || [ -z "$(echo "$rules" | open_rules)" ] || plan_addition closed
    fi

    for operator in $operators; do
        [ "$operator" = vpc ] || is_network "$operator" ||
            problem "$operator is no IPv4 network such as 10.10.0.0/16. Correct operators at the top of this file"
    done

    networks=$(aws ec2 describe-vpcs --vpc-ids "$vpc" \
        --query "Vpcs[].CidrBlockAssociationSet[?CidrBlockState.State=='associated'].CidrBlock[]")
    missing=
    for rule in $(wanted_rules | sort -u); do
        # shellcheck disable=SC2086 # one word for each rule
        has "$rule" $rules || missing="$missing $rule"
    done
    [ -z "$missing" ] || plan_addition "rules$missing"
}

# is_network TEXT: in CIDR notation, and without host bits.
is_network() {
    octet='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])'
    echo "$1" | grep -qxE "($octet\.){3}$octet/(3[0-2]|[12]?[0-9])" && [ $(($(number "$1") % (1 << (32 - ${1#*/})))) = 0 ]
}

wanted_rules() {
    for port in $between_nodes; do
        printf '%s\n' "ingress,$port,nodes" "egress,$port,nodes"
    done
    for port in $between_gateways; do
        for gateway in $gateways; do
            printf '%s\n' "ingress,$port,${gateway#*=}/32" "egress,$port,${gateway#*=}/32"
        done
    done
    for operator in $operators; do
        [ "$operator" != vpc ] || operator=$networks
        for network in $operator; do
            for port in $for_operators; do
                echo "ingress,$port,$network"
            done
        done
    done
}

# The link for detours has no authentication. The rule with which a gateway forwards the VPC's packets often covers its port, too.
# This script takes nothing away, so it only names such rules.
warn_of_open_link() {
    for port in $between_gateways; do
        for gateway in $gateways; do
            groups=$(interface_at "${gateway#*=}" "[join(',',Groups[].GroupId)]")
            each warn_of_rule "$(rules_admitting "${port%,*}" "${port#*,}" "$groups" | sed "s/^/${gateway%=*} ${port#*,} /")"
        done
    done
}

# rules_admitting PROTOCOL PORT GROUPS: the group, the id and the source of each rule that admits it from a network or a prefix list.
rules_admitting() {
    covers="IpProtocol=='-1' || (IpProtocol=='$1' && FromPort<=\`$2\` && ToPort>=\`$2\`)"
    aws ec2 describe-security-group-rules --filters "Name=group-id,Values=$3" \
        --query "SecurityGroupRules[?!IsEgress && ($covers)].[GroupId,SecurityGroupRuleId,not_null(CidrIpv4,PrefixListId)]" |
        awk '$3 != "None"'
}

# warn_of_rule NODE PORT GROUP RULE SOURCE
warn_of_rule() {
    echo " $gateways " | grep -qF "=${5%/32} " ||
        warn "the rule $4 in $3 of $1 admits UDP $2 from $5, and only the gateways need it. Replace it by rules that leave out this port"
}

# look_at_node NODE ADDRESS
look_at_node() {
    found=$(interface_at "$2" "[NetworkInterfaceId,Status,Attachment.InstanceId,Association.PublicIp,join(' ',Groups[].GroupId)]")
    read -r interface status instance public groups <<FOUND
${found:-None available None None}
FOUND
    [ "$2" != "$first_gateway" ] || model=$instance model_groups=$groups
    [ "$interface" = None ] || look_at_membership "$1"

    # shellcheck disable=SC2086 # one word for each gateway
    if [ "$instance" != None ]; then
        look_at_instance "$1" "$2"
    elif has "$1=$2" $gateways; then
        problem "no instance has $2, the address of the gateway $1. Correct cluster.toml, and run \`arbiterd init --from\` with it"
    elif [ "$status" != available ]; then
        problem "$interface has $2, the address of $1. Give $1 a free one in cluster.toml, and run \`arbiterd init --from\` with it"
    else
        [ "$interface" = None ] || require_ours "$interface" "has $2, the address for the new node $1"
        look_at_new_witness "$1" "$2"
    fi
}

# require_ours ID WHY [MARK]: a name or an address proves nothing. Without the mark, only the user can say that it may be used.
require_ours() {
    maker=${3:-$(aws ec2 describe-tags --filters "Name=resource-id,Values=$1" Name=key,Values=route-arbiter-made --query 'Tags[].Value')}
    # shellcheck disable=SC2086 # one word for each id
    [ "$maker" = "$vpc/$cluster" ] || has "$1" $reuse ||
        problem "$1 $2, but this script has not made it. If it is meant for this cluster, add it to reuse at the top of this file." \
            "Otherwise choose another name or address in cluster.toml, and run \`arbiterd init --from\` with it"
}

# Two clusters of one name in one VPC would share all that is made here, and the undo of one would end the other.
require_no_namesake() {
    members=$(find_in_vpc network-interfaces 'NetworkInterfaces[].PrivateIpAddress' "Name=group-id,Values=$group")
    for address in $members; do
        echo " $gateways $witnesses " | grep -qF "=$address " ||
            problem "$address has the group $name, and is no node of this cluster. If another cluster is called $cluster," \
                "choose another name: \`arbiterd init --name\`"
    done
}

# look_at_membership NODE
look_at_membership() {
    # shellcheck disable=SC2086 # one word for each group
    ! has "$group" $groups || return 0

    plan_change member "$1" "$interface"
    most=$(quota vpc-max-security-groups-per-interface)
    [ "$(echo "$groups" | wc -w)" -lt "$most" ] ||
        problem "$interface of $1 has $most security groups, and may have no more. Remove one, or raise that quota"
}

# look_at_instance NODE ADDRESS
look_at_instance() {
    found=$(aws ec2 describe-instances --instance-ids "$instance" \
        --query "Reservations[].Instances[].[State.Name,IamInstanceProfile.Arn]")
    read -r state profile <<FOUND
$found
FOUND
    has "$state" running stopped || problem "$instance of $1 is $state. Wait until that is over"

    # shellcheck disable=SC2086 # one word for each node
    ! has "$1" $unlaunched_witnesses || require_ours "$instance" "has $2, the address for the new node $1"
    # shellcheck disable=SC2086 # one word for each node
    if has "$1=$2" $gateways || has "$1" $restartable_witnesses; then
        to_tag="$to_tag $instance"
    fi

    # An instance keeps its role, which gets one more policy.
    if [ "$profile" = None ]; then
        look_at_own_role "$name"
        plan_change instance_role "$1" "$instance"
        return
    fi
    role=$(role_in "${profile##*/}")
    if [ -z "$role" ]; then
        problem "the instance profile ${profile##*/} of $1 has no role. Add one, or take the profile off $instance"
        return
    fi
    look_at_policy "$role" plan_change

    [ "$role" = "$login_role" ] || return 0
    status=$(ssm_status "$instance")
    [ "$status" = Online ] || plan_addition online "$1" "$2"
}

# look_at_own_role ROLE: one for instances that have none, with its instance profile.
look_at_own_role() {
    maker=$(mark_of role "$1")
    if [ -z "$maker" ]; then
        plan_addition role "$1"
        plan_addition policy "$1"
    else
        require_ours "$1" "is an IAM role" "$maker"
        look_at_policy "$1" plan_addition
    fi

    maker=$(mark_of instance-profile "$1")
    if [ -z "$maker" ]; then
        plan_addition profile "$1"
    else
        require_ours "$1" "is an instance profile" "$maker"
    fi
    role=$(role_in "$1")
    case $role in
        '') plan_addition profile_role "$1" ;;
        "$1") ;;
        *) problem "the instance profile $1 has the role $role, and not $1. Delete that profile, or use \`arbiterd init --name\`" ;;
    esac
}

without_spaces() { tr -d ' \t\n'; }

# words_of POLICY: Terraform writes the same policy in another order.
words_of() { echo "$1" | grep -o '"[^"]*"' | sort; }

# written_line POLICY: the record has one for each policy that a run has written, so that edits by others show.
written_line() { echo "written $(words_of "$1" | cksum)"; }
is_as_written() { grep -qsxF "$(written_line "$1")" "$record"; }

# inline_policy ROLE NAME
inline_policy() { aws iam get-role-policy --role-name "$1" --policy-name "$2" --query PolicyDocument --output json; }

# look_at_policy ROLE PLANNER: IAM allows 10,240 characters in all inline policies of a role, and does not count spaces.
look_at_policy() {
    own_policy=$(policy_name)
    names=$(aws iam list-role-policies --role-name "$1" --query 'PolicyNames[]')
    # shellcheck disable=SC2086 # one word for each policy
    if has "$own_policy" $names; then
        document=$(inline_policy "$1" "$own_policy")
        [ "$(words_of "$document")" != "$(words_of "$policy")" ] || return 0
        is_as_written "$document" ||
            problem "the role $1 has another policy with the name $own_policy, or an edited one. If nothing needs it:" \
                "aws iam delete-role-policy --role-name $1 --policy-name $own_policy"
    fi

    documents=$policy
    for other in $names; do
        [ "$other" = "$own_policy" ] || documents=$documents$(inline_policy "$1" "$other")
    done
    [ "$(echo "$documents" | without_spaces | wc -c)" -le 10240 ] ||
        problem "the inline policies of the role $1 leave no room for another one. Turn one of them into a managed policy"
    "$2" policy "$1"
}

# require_room RESOURCE KEYS
require_room() {
    needed=1
    [ "${1%%-*}" != rtb ] || echo "$2" | grep -qxF route-arbiter-owner || needed=2
    used=$(echo "$2" | wc -l)
    [ $((used + needed)) -le 50 ] || problem "$1 has $used tags, needs $needed more, and may have only 50. Remove $((used + needed - 50))"
}

# The policy allows changes only to what has this tag. With another value, it belongs to another cluster.
# EC2 allows 50 tags on a resource, besides its own. On a route table, the nodes add one that names the owner of its routes.
look_at_tags() {
    # shellcheck disable=SC2086 # one word for each resource
    found=$(printf '%s\n' $to_tag | xargs -n 200 | tr ' ' , |
        xargs -I '{}' aws ec2 describe-tags --filters 'Name=resource-id,Values={}' --query 'Tags[].[ResourceId,Key,Value]')

    missing=
    for resource in $to_tag; do
        own_tags=$(echo "$found" | awk -F '\t' -v id="$resource" '$1 == id && $2 !~ /^aws:/')
        owner=$(echo "$own_tags" | awk -F '\t' '$2 == "route-arbiter" { print "route-arbiter=" $3 }')
        case $owner in
            '')
                missing="$missing $resource"
                require_room "$resource" "$(echo "$own_tags" | cut -f 2)"
                ;;
            "route-arbiter=$cluster") tagged_before=$resource ;;
            *) problem "$resource has the tag $owner of another cluster. If that cluster is gone, remove the tag" ;;
        esac
    done
    [ -z "$missing" ] || plan_change "tags$missing"

    [ -z "${tagged_before:-}" ] || [ -e "$record" ] ||
        warn "$tagged_before has the tag route-arbiter=$cluster already. If a cluster of that name runs, start no second one"
}
