# shellcheck shell=sh disable=SC2034,SC2154
# --- Reverses the recorded changes, the last one first. Each may have been made, or not, or reversed before ---
#
# Like a run, it looks first, and changes nothing if that would take something from others. What has lost its mark is no longer ours, and
# stays as it is.

undo() {
    [ -e "$record" ] || fail "there is no $record, so no change is known. Run this in the directory in which aws.sh was run"
    vpc=$(sed -n 's/^vpc //p' "$record")
    # In another account or region, everything would seem to be gone.
    aws ec2 describe-vpcs --vpc-ids "$vpc" >/dev/null || fail "can't read $vpc, so nothing was changed. Check AWS_PROFILE and AWS_REGION"
    group=$(group_id)
    problems='' kept='' kept_keys=''
    echo "Looking for others who use what this script has made. This changes nothing."
    find_kept
    require_no_other_user

    trap 'echo "aws.sh: stopped half-way. Remove the cause, and run \`sh aws.sh undo\` again" >&2; exit 1' EXIT
    trap 'exit 1' HUP INT TERM
    echo "Removing from $vpc:"
    each undo_change "$(grep -Ev '^(vpc|witness|allocated|written|closed|online|public)( |$)' "$record" | awk '!seen[$0]++' | sed '1!G;h;$!d')"
    [ -z "$(recorded policy)$(recorded tags)" ] || remove_claims
    trap - EXIT

    [ -z "$kept" ] || printf '%s\n%s' "These were not removed, for lack of the tag route-arbiter-made:" "$kept"
    [ -z "$problems" ] || fail "all ${kept:+else }is reversed, but for this:$newline${problems}Remove the cause, and run this again"
    rm "$record"
    echo "All ${kept:+other }changes are reversed."
}

undo_change() {
    case $1 in
        group | rules | member) ! is_kept group || return 0 ;;
        role | profile | profile_role | policy | login) ! is_kept "role/$2" || return 0 ;;
        instance_role) ! is_kept "role/$name" || return 0 ;;
    esac

    echo "  $(describe "$@")"
    kind=$1
    shift
    "undo_$kind" "$@" >/dev/null
}

# With a value, EC2 deletes only a tag that still has it. A resource that is gone would fail the call.
undo_tags() {
    still=$(aws ec2 describe-tags --filters Name=key,Values=route-arbiter "Name=value,Values=$cluster" --query 'Tags[].ResourceId')
    for resource in $still; do
        ! has "$resource" "$@" || aws ec2 delete-tags --tags "Key=route-arbiter,Value=$cluster" --resources "$resource"
    done
}

# The nodes have written this tag with the permissions that are gone now. On a table that another cluster has since got, it is that one's.
remove_claims() {
    claimed=$(aws ec2 describe-tags --filters Name=key,Values=route-arbiter-owner --query 'Tags[].ResourceId')
    taken=$(aws ec2 describe-tags --filters Name=key,Values=route-arbiter --query "Tags[?Value!='$cluster'].ResourceId")

    for table in $claimed; do
        # shellcheck disable=SC2046,SC2086 # one word for each id
        if has "$table" $tagged $(recorded tags) && ! has "$table" $taken; then
            echo "  the tag route-arbiter-owner on $table"
            aws ec2 delete-tags --tags Key=route-arbiter-owner --resources "$table"
        fi
    done
}

# undo_instance_role NODE INSTANCE
undo_instance_role() {
    is_ours="InstanceId=='$2' && ends_with(IamInstanceProfile.Arn,'/$name') && starts_with(State,'associat')"
    association=$(aws ec2 describe-iam-instance-profile-associations --query "IamInstanceProfileAssociations[?$is_ours].AssociationId")
    [ -z "$association" ] || aws ec2 disassociate-iam-instance-profile --association-id "$association"
}

# undo_member NODE INTERFACE
undo_member() {
    groups=$(find_in_vpc network-interfaces 'NetworkInterfaces[].Groups[].GroupId' "Name=network-interface-id,Values=$2")
    # shellcheck disable=SC2086 # one word for each group
    has "$group" $groups || return 0

    # shellcheck disable=SC2046,SC2086 # one word for each group
    if [ "$groups" = "$group" ]; then
        problem "$2 of $1 has no other security group than $name"
    else
        aws ec2 modify-network-interface-attribute --network-interface-id "$2" --groups $(other_groups $groups)
    fi
}

# undo_instance NODE ADDRESS ...
undo_instance() {
    instances=$(launched_at "$2")
    for instance in $instances; do
        aws ec2 terminate-instances --instance-ids "$instance"
        aws ec2 wait instance-terminated --instance-ids "$instance"
    done
}

# undo_interface NODE ADDRESS SUBNET: its Elastic IP is free afterwards.
undo_interface() {
    found=$(made_at "$2" '[NetworkInterfaceId,Attachment.InstanceId]')
    read -r interface instance <<FOUND
$found
FOUND
    case $instance in
        '')
            interface=$(interface_at "$2" NetworkInterfaceId)
            [ -z "$interface" ] || keep "$interface" "the network interface $interface"
            ;;
        None) ec2 delete-network-interface --network-interface-id "$interface" ;;
        *) problem "$instance has the interface $interface" ;;
    esac
}

# undo_address NODE
undo_address() {
    allocations=$(own_address "$1")
    for allocation in $allocations; do
        release "$1" "$allocation"
    done

    for allocation in $(recorded "allocated $1"); do
        address=$(aws ec2 describe-addresses --query "Addresses[?AllocationId=='$allocation'].PublicIp")
        # shellcheck disable=SC2086 # one word for each address
        [ -z "$address" ] || has "$allocation" $allocations || keep "$allocation" "the Elastic IP $address"
    done
}

# release NODE ALLOCATION: it may still be on an interface that was there before.
release() {
    found=$(aws ec2 describe-addresses --allocation-ids "$2" \
        --query "Addresses[].[AssociationId||'None',InstanceId||'None',PrivateIpAddress]")
    read -r association instance address <<FOUND
$found
FOUND
    if [ "$association" != None ]; then
        if [ "$instance" != None ] || ! grep -qxF "public $1 $address" "$record"; then
            problem "the Elastic IP $2 is in use at $address"
            return
        fi
        aws ec2 disassociate-address --association-id "$association"
    fi
    ec2 release-address --allocation-id "$2"
}

undo_rules() {
    [ -n "$group" ] || return 0
    rules=$(group_rules)

    for direction in ingress egress; do
        ids=$(echo "$rules" | grep "^$direction," | while read -r rule id; do ! has "$rule" "$@" || echo "$id"; done)
        # shellcheck disable=SC2086 # one word for each rule
        [ -z "$ids" ] || aws ec2 "revoke-security-group-$direction" --group-id "$group" --security-group-rule-ids $ids
    done
}

undo_group() { [ -z "$group" ] || ec2 delete-security-group --group-id "$group"; }

undo_policy() { unless NoSuchEntity aws iam delete-role-policy --role-name "$1" --policy-name "$(policy_name)"; }
undo_login() { unless NoSuchEntity aws iam delete-role-policy --role-name "$1" --policy-name "$(login_policy_name)"; }

undo_profile_role() {
    role=$(role_in "$1")
    [ "$role" != "$1" ] || aws iam remove-role-from-instance-profile --instance-profile-name "$1" --role-name "$1"
}

undo_profile() {
    role=$(role_in "$1")
    if [ -n "$role" ]; then
        problem "the instance profile $1 stays for the role $role"
    else
        unless NoSuchEntity aws iam delete-instance-profile --instance-profile-name "$1"
    fi
}

undo_role() { unless NoSuchEntity aws iam delete-role --role-name "$1"; }
