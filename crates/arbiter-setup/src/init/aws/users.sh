# shellcheck shell=sh disable=SC2034,SC2154
# --- Finds what others have come to rely on, among the things that `undo` would delete ---

# recorded KIND: the arguments of each recorded change of this kind, one line for each.
recorded() { sed -n "s/^$1 //p" "$record" | sort -u; }

# keep KEY WORDS
keep() { is_kept "$1" || kept_keys="$kept_keys $1" kept="$kept  - $2$newline"; }
# shellcheck disable=SC2086 # one word for each key
is_kept() { has "$1" $kept_keys; }

# Finds what has the name of something that this script has made, but not its mark. It may since belong to another cluster, too.
find_kept() {
    own_group=$(group_id "$(marked)")
    [ "$group" = "$own_group" ] || ! grep -qx group "$record" || keep group "the security group $name"

    for made in $(recorded role); do
        keep_unless_marked role "$made"
    done
    for made in $(recorded profile); do
        keep_unless_marked instance-profile "$made"
    done
}

# keep_unless_marked role|instance-profile NAME: neither is of use without the other.
keep_unless_marked() {
    maker=$(mark_of "$1" "$2")
    [ -z "$maker" ] || [ "$maker" = "$vpc/$cluster" ] || keep "role/$2" "the role and instance profile $2"
}

# made_at ADDRESS FIELD: of the interface that this script has made there.
made_at() { find_in_vpc network-interfaces "NetworkInterfaces[].$2" "$(marked)" "Name=addresses.private-ip-address,Values=$1"; }

# launched_at ADDRESS: the instance that this script has launched there. A copy of it has the same tags, but not the address.
launched_at() {
    aws ec2 describe-instances --filters "$(marked)" "Name=vpc-id,Values=$vpc" "Name=private-ip-address,Values=$1" \
        --query "Reservations[].Instances[?State.Name!='terminated'].InstanceId[]"
}

require_no_other_user() {
    own_users=$({ recorded member && recorded instance_role; } | cut -d ' ' -f 2)
    each note_own_interface "$(recorded interface)"
    each note_own_instance "$(recorded instance)"
    references=$(references_in_region)
    [ -z "$(recorded profile)" ] || add_references_of_other_regions

    [ -z "$own_group" ] || ! grep -qx group "$record" || look_at_users_of_group
    each look_at_users_of_profile "$(recorded profile)"
    each look_at_users_of_role "$(recorded role)"
    for holder in $(recorded policy); do
        look_at_edits "$holder" "$(policy_name)"
    done
    for holder in $(recorded login); do
        look_at_edits "$holder" "$(login_policy_name)"
    done

    [ -z "$problems" ] || fail "nothing was changed, because others rely on what the undo would delete:$newline${problems}\
Move these elsewhere, and reverse the edits. Or keep a group or role that this script has made: remove its tag route-arbiter-made"
}

# note_own_interface NODE ADDRESS SUBNET
note_own_interface() {
    found=$(made_at "$2" NetworkInterfaceId)
    own_users="$own_users $found"
}

# note_own_instance NODE ADDRESS ...
note_own_instance() {
    found=$(launched_at "$2")
    own_users="$own_users $found"
}

# references_in_region [--region REGION]: lines such as `i-1 PROFILE` and `lt-1 sg-1`, of all instances and launch templates.
references_in_region() (
    aws ec2 describe-iam-instance-profile-associations "$@" \
        --query "IamInstanceProfileAssociations[?starts_with(State,'associat')].[InstanceId,IamInstanceProfile.Arn]" || return
    templates=$(aws ec2 describe-launch-templates "$@" --query 'LaunchTemplates[].LaunchTemplateId') || return

    named='[IamInstanceProfile.Name,IamInstanceProfile.Arn,SecurityGroupIds,NetworkInterfaces[].Groups]'
    for template in $templates; do
        names=$(aws ec2 describe-launch-template-versions "$@" --launch-template-id "$template" \
            --query "LaunchTemplateVersions[].LaunchTemplateData.${named}[][]") || return
        for reference in $names; do
            echo "$template $reference"
        done
    done
)

# IAM is global, and deletes a profile that is still in use. An organization often denies all calls in the regions that it does not use,
# so a denial is only a warning.
add_references_of_other_regions() {
    home=$(aws ec2 describe-availability-zones --query 'AvailabilityZones[0].RegionName')
    regions=$(aws ec2 describe-regions --query "Regions[?RegionName!='$home'].RegionName") ||
        fail "can't list the regions in which others may use the roles, so nothing was changed. Allow ec2:DescribeRegions"

    for region in $regions; do
        echo "  $region"
        if found=$(references_in_region --region "$region" 2>&1); then
            references=$references$newline$(echo "$found" | awk -v region="$region" 'NF { print region "/" $1, $2 }')
            continue
        fi
        case $found in
            *'(UnauthorizedOperation)'*) warn "you may not read $region, so an instance there would lose its role" ;;
            *) fail "can't read $region, so nothing was changed: $found" ;;
        esac
    done
}

# referring_to NAME: those that name this group or profile. The name of a profile is the end of its ARN.
referring_to() { echo "$references" | awk -v name="$1" '{ sub(".*/", "", $2) } $2 == name { print $1 }'; }

# name_other_users WHAT USER...
name_other_users() {
    used=$1
    shift
    for user; do
        # shellcheck disable=SC2086 # one word for each id
        has "$user" $own_users || problem "$user uses $used"
    done
}

look_at_users_of_group() {
    interfaces=$(find_in_vpc network-interfaces 'NetworkInterfaces[].NetworkInterfaceId' "Name=group-id,Values=$group")
    peers='[IpPermissions,IpPermissionsEgress][][].UserIdGroupPairs[].GroupId'
    groups=$(find_in_vpc security-groups "SecurityGroups[?GroupId!='$group' && contains($peers,'$group')].GroupId")
    # shellcheck disable=SC2046,SC2086 # one word for each id
    name_other_users "the security group $group" $interfaces $groups $(referring_to "$group")

    rules=$(group_rules)
    each look_at_rule "$rules"
}

# look_at_rule RULE ID: a run may have stopped before it removed the rules with which the group began.
look_at_rule() {
    # shellcheck disable=SC2046 # one word for each rule
    has "$1" $(recorded rules) || [ -n "$(echo "$*" | open_rules)" ] ||
        problem "the security group $group has the rule $2 ($1), which is not in $record"
}

# look_at_users_of_profile PROFILE
look_at_users_of_profile() {
    ! is_kept "role/$1" || return 0
    # shellcheck disable=SC2046 # one word for each id
    name_other_users "the instance profile $1" $(referring_to "$1")
}

# look_at_users_of_role ROLE
look_at_users_of_role() {
    maker=$(mark_of role "$1")
    [ -n "$maker" ] && ! is_kept "role/$1" || return 0

    trusted=$(aws iam get-role --role-name "$1" --query 'Role.AssumeRolePolicyDocument.Statement[].Principal.*[][]')
    for principal in $trusted; do
        [ "$principal" = ec2.amazonaws.com ] || problem "$principal may assume the role $1"
    done

    profiles=$(aws iam list-instance-profiles-for-role --role-name "$1" --query 'InstanceProfiles[].InstanceProfileName')
    for profile in $profiles; do
        [ "$profile" = "$1" ] && grep -qxF "profile_role $1" "$record" || problem "the instance profile $profile uses the role $1"
    done

    inline=$(aws iam list-role-policies --role-name "$1" --query 'PolicyNames[]')
    managed=$(aws iam list-attached-role-policies --role-name "$1" --query 'AttachedPolicies[].PolicyName')
    for other in $inline $managed; do
        has "$other" "$(policy_name)" "$(login_policy_name)" || problem "the role $1 has the policy $other"
    done
}

# look_at_edits ROLE POLICY
look_at_edits() {
    ! is_kept "role/$1" || return 0
    document=$(unless NoSuchEntity inline_policy "$1" "$2")
    [ -z "$document" ] || is_as_written "$document" || problem "the policy $2 of the role $1 was edited"
}
