# shellcheck shell=sh disable=SC2034,SC2154
# --- Calls to AWS ---

fail() {
    echo "aws.sh: $*" >&2
    exit 1
}

warn() { echo "warning: $*" >&2; }

# has WORD WORD...: whether the first word is among the others.
has() (
    wanted=$1
    shift
    for word; do
        [ "$word" != "$wanted" ] || return 0
    done
    return 1
)

# unless CODE COMMAND...: this error of AWS only says that there is no such thing. Then nothing is printed.
unless() (
    code=$1
    shift
    { said=$("$@" 2>&1 >&3) && return; } 3>&1
    case $said in
        *"($code)"*) ;;
        *) echo "$said" >&2 && return 1 ;;
    esac
)

# patiently COMMAND...: AWS needs some seconds until a new thing is known everywhere, or an old one is no longer in use.
patiently() (
    for _ in 1 2 3 4 5 6 7 8 9 10; do
        { said=$("$@" 2>&1 >&3) && return; } 3>&1
        case $said in
            *.NotFound\)* | *.InUse\)* | *\(DependencyViolation\)* | *\(NoSuchEntity\)*) sleep 3 ;;
            # EC2 learns of an instance profile first, and of its role later.
            *'Invalid IAM Instance Profile'* | *'has no associated IAM Roles'*) sleep 3 ;;
            *) break ;;
        esac
    done
    echo "$said" >&2
    return 1
)

ec2() { patiently aws ec2 "$@"; }

# find_in_vpc KIND QUERY FILTER...: KIND is the end of a command `describe-...`.
find_in_vpc() (
    kind=$1 query=$2
    shift 2
    aws ec2 "describe-$kind" --query "$query" --filters "Name=vpc-id,Values=$vpc" "$@"
)

# interface_at ADDRESS FIELD
interface_at() { find_in_vpc network-interfaces "NetworkInterfaces[].$2" "Name=addresses.private-ip-address,Values=$1"; }

# group_id [FILTER]
group_id() { find_in_vpc security-groups 'SecurityGroups[].GroupId' "Name=group-name,Values=$name" "$@"; }

# One line for each rule of the group: `egress,tcp,7400,nodes sgr-1`. The peer `nodes` is the group itself.
group_rules() (
    peer='not_null(CidrIpv4,CidrIpv6,PrefixListId,ReferencedGroupInfo.GroupId)'
    rules=$(aws ec2 describe-security-group-rules --filters "Name=group-id,Values=$group" \
        --query "SecurityGroupRules[].[IsEgress,IpProtocol,FromPort,$peer,SecurityGroupRuleId,ToPort]") || return
    echo "$rules" | awk -v group="$group" 'NF {
        ports = $3 == $6 ? $3 : $3 "-" $6
        print ($1 == "True" ? "egress" : "ingress") "," $2 "," ports "," ($4 == group ? "nodes" : $4), $5
    }'
)

# The ids of the rules with which a new group lets all packets out, among the lines of group_rules.
open_rules() { awk '$1 ~ /^egress,-1,.*\/0$/ { print $2 }'; }

# What this script makes has these tags from its first moment. Only they say that it is ours: people change the tag Name, and others may have
# the same name or address.
mark() { echo "Key=route-arbiter-made,Value=$vpc/$cluster"; }
marked() { echo "Name=tag:route-arbiter-made,Values=$vpc/$cluster"; }
made_for() { echo "Name=tag:route-arbiter-made-for,Values=$1"; }

# tags_of_new TYPE NODE [TAG]
tags_of_new() { echo "ResourceType=$1,Tags=[{Key=Name,Value=$cluster $2},{$(mark)},{Key=route-arbiter-made-for,Value=$2}${3:+,{$3\}}]"; }

# An inline policy has no tags, so its name is its mark. Clusters of the same name in two VPCs may share a role.
policy_name() { echo "$name-$vpc"; }
login_policy_name() { echo "$login_role-$vpc"; }

# mark_of role|instance-profile NAME: nothing if it does not exist, and `None` if it has no mark.
mark_of() (
    field=Role
    [ "$1" = role ] || field=InstanceProfile
    unless NoSuchEntity aws iam "get-$1" "--$1-name" "$2" --query "$field.Tags[?Key=='route-arbiter-made'].Value | [0]"
)

# role_in PROFILE
role_in() { unless NoSuchEntity aws iam get-instance-profile --instance-profile-name "$1" --query 'InstanceProfile.Roles[].RoleName'; }

# own_address NODE: the Elastic IP that this script has allocated for a witness.
own_address() { aws ec2 describe-addresses --filters "$(marked)" "$(made_for "$1")" --query 'Addresses[].AllocationId'; }

# ssm_status INSTANCE: nothing if Systems Manager does not know it.
ssm_status() {
    aws ssm describe-instance-information --filters "Key=InstanceIds,Values=$1" --query 'InstanceInformationList[].PingStatus'
}
