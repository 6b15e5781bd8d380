# shellcheck shell=sh disable=SC2034,SC2154
# --- Makes the changes, and checks that they took effect ---

trust='{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com"},"Action":"sts:AssumeRole"}]}'

# Only what a session needs. AWS's managed policy for instances would also let the witness read all SSM parameters.
login_policy='{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Resource":"*","Action":["ssm:UpdateInstanceInformation",
"ssmmessages:CreateControlChannel","ssmmessages:CreateDataChannel","ssmmessages:OpenControlChannel","ssmmessages:OpenDataChannel"]}]}'

apply() {
    [ -e "$record" ] || echo "vpc $vpc" >"$record"
    grep -qxF "vpc $vpc" "$record" || fail "$record is that of another VPC, so nothing was changed. Move it away"

    trap 'echo "aws.sh: stopped half-way. Remove the cause and run it again, or reverse it with \`sh aws.sh undo\`" >&2; exit 1' EXIT
    trap 'exit 1' HUP INT TERM
    echo "Applying it:"
    for witness in $new_witnesses; do
        echo "witness $witness $system $by_ssm $key" >>"$record"
    done
    each make_change "$additions$changes"

    check_result
    trap - EXIT
}

# make_change KIND ARGUMENT...: the record comes first, because a call may take effect although its answer is lost.
make_change() {
    echo "  $(describe "$@")"
    echo "$*" >>"$record"
    kind=$1
    shift
    "make_$kind" "$@" >/dev/null
}

# A new look must find nothing left to do. Reads can lag behind changes for some seconds.
check_result() {
    echo "Checking the result."
    for _ in 1 2 3 4; do
        look
        [ -n "$additions$changes$problems" ] || return 0
        sleep 3
    done
    fail "this has not taken effect, or something has reversed it:$newline$problems$(each describe "$additions$changes")"
}

# It has no name by which `undo` could report it if it loses its tags.
make_address() {
    allocation=$(aws ec2 allocate-address --tag-specifications "$(tags_of_new elastic-ip "$1")" --query AllocationId)
    echo "allocated $1 $allocation" >>"$record"
}

make_role() { aws iam create-role --role-name "$1" --assume-role-policy-document "$trust" --tags "$(mark)"; }
make_profile() { aws iam create-instance-profile --instance-profile-name "$1" --tags "$(mark)"; }
make_profile_role() { patiently aws iam add-role-to-instance-profile --instance-profile-name "$1" --role-name "$1"; }
make_policy() { put_policy "$1" "$(policy_name)" "$policy"; }
make_login() { put_policy "$1" "$(login_policy_name)" "$login_policy"; }

# put_policy ROLE NAME POLICY
put_policy() {
    written_line "$3" >>"$record"
    patiently aws iam put-role-policy --role-name "$1" --policy-name "$2" --policy-document "$3"
}

# create_group ec2|dry_run
create_group() {
    "$1" create-security-group --vpc-id "$vpc" --group-name "$name" --description "Route Arbiter" --query GroupId \
        --tag-specifications "$(tags_of_new security-group nodes)"
}

make_group() {
    group=$(create_group ec2)
    aws ec2 wait security-group-exists --group-ids "$group"
}

make_closed() {
    rules=$(group_rules)
    for id in $(echo "$rules" | open_rules); do
        aws ec2 revoke-security-group-egress --group-id "$group" --security-group-rule-ids "$id"
    done
}

# permissions DIRECTION RULE...: those of the rules that have this direction, as the AWS CLI takes them.
permissions() (
    wanted=$1
    shift
    printf '%s\n' "$@" | while IFS=, read -r direction protocol port peer; do
        to="IpRanges=[{CidrIp=$peer}]"
        [ "$peer" != nodes ] || to="UserIdGroupPairs=[{GroupId=$group}]"
        [ "$direction" != "$wanted" ] || echo "IpProtocol=$protocol,FromPort=$port,ToPort=$port,$to"
    done
)

make_rules() {
    for direction in ingress egress; do
        list=$(permissions "$direction" "$@")
        # shellcheck disable=SC2086 # one word for each rule
        [ -z "$list" ] || ec2 "authorize-security-group-$direction" --group-id "$group" --ip-permissions $list
    done
}

# other_groups GROUP...: all but the cluster's.
other_groups() {
    for id; do
        [ "$id" = "$group" ] || echo "$id"
    done
}

# groups_of INTERFACE
groups_of() { aws ec2 describe-network-interfaces --network-interface-ids "$1" --query 'NetworkInterfaces[].Groups[].GroupId'; }

# make_interface NODE ADDRESS SUBNET
make_interface() {
    # shellcheck disable=SC2046,SC2086 # one word for each group
    interface=$(aws ec2 create-network-interface --subnet-id "$3" --private-ip-address "$2" \
        --groups $(other_groups $model_groups) "$group" --tag-specifications "$(tags_of_new network-interface "$1")" \
        --query NetworkInterface.NetworkInterfaceId)
    ec2 describe-network-interfaces --network-interface-ids "$interface"
}

# make_public NODE ADDRESS
make_public() {
    allocation=$(own_address "$1")
    interface=$(interface_at "$2" NetworkInterfaceId)
    ec2 associate-address --allocation-id "$allocation" --network-interface-id "$interface"
}

# launch ec2|dry_run NODE ARGUMENT...
launch() {
    call=$1 own_tag=
    # shellcheck disable=SC2086 # one word for each node
    ! has "$2" $restartable_witnesses || own_tag=Key=route-arbiter,Value=$cluster
    tags=$(tags_of_new instance "$2" "$own_tag")
    shift 2

    [ -z "$key" ] || set -- "$@" --key-name "$key"
    "$call" run-instances --image-id "$image" --instance-type "$witness_type" --metadata-options HttpTokens=required \
        --tag-specifications "$tags" "$@"
}

# make_instance NODE ADDRESS TYPE IMAGE ROLE
make_instance() {
    interface=$(interface_at "$2" NetworkInterfaceId)
    instance=$(launch ec2 "$1" --network-interfaces "DeviceIndex=0,NetworkInterfaceId=$interface" \
        --iam-instance-profile "Name=$5" --query 'Instances[].InstanceId')
    aws ec2 wait instance-running --instance-ids "$instance"
}

# make_online NODE ADDRESS: the agent usually reports within a minute of the boot.
make_online() {
    instance=$(interface_at "$2" Attachment.InstanceId)
    for _ in $(seq 60); do
        status=$(ssm_status "$instance")
        [ "$status" != Online ] || return 0
        sleep 5
    done
    fail "Systems Manager has not heard from $instance of $1 for five minutes. Its image needs the SSM Agent, and its subnet a way to SSM"
}

# make_member NODE INTERFACE: the call replaces the whole list, so that is read just before it.
make_member() {
    groups=$(groups_of "$2")
    # shellcheck disable=SC2046,SC2086 # one word for each group
    aws ec2 modify-network-interface-attribute --network-interface-id "$2" --groups $(other_groups $groups) "$group"
}

# make_instance_role NODE INSTANCE
make_instance_role() { ec2 associate-iam-instance-profile --instance-id "$2" --iam-instance-profile "Name=$name"; }

make_tags() { echo "$@" | xargs -n 200 aws ec2 create-tags --tags "Key=route-arbiter,Value=$cluster" --resources; }
