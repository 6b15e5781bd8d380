# shellcheck shell=sh disable=SC2154 # `arbiterd init` writes the settings before this text.
set -eu
export AWS_PAGER='' AWS_DEFAULT_OUTPUT=text
name=route-arbiter-$cluster

# ask ARGUMENT...: a read of EC2. It prints nothing where the AWS CLI would print `None`.
ask() {
    answer=$(aws ec2 "$@") || return
    [ "$answer" = None ] || echo "$answer"
}

# interface_at ADDRESS FIELD
interface_at() {
    ask describe-network-interfaces --filters "Name=vpc-id,Values=$vpc" "Name=addresses.private-ip-address,Values=$1" \
        --query "NetworkInterfaces[0].$2"
}

# of_instance INSTANCE FIELD
of_instance() { ask describe-instances --instance-ids "$1" --query "Reservations[0].Instances[0].$2"; }

# unless CODE COMMAND...: this error of AWS only says that an earlier run has done it.
unless() {
    code=$1
    shift
    said=$("$@" 2>&1) && return
    case $said in
        *"($code)"*) ;;
        *) echo "$said" >&2 && return 1 ;;
    esac
}

# patiently COMMAND...: AWS needs some seconds until a new role or group is known everywhere.
patiently() {
    for _ in 1 2 3 4 5 6 7 8 9; do
        said=$("$@" 2>&1) && return
        echo "  trying again: $said" >&2
        sleep 3
    done
    "$@" >/dev/null
}

# --- Ports: a further security group. The nodes keep the groups that they have. ---

allow() { patiently unless InvalidPermission.Duplicate aws ec2 "authorize-security-group-$1" --group-id "$group" --ip-permissions "$2"; }

make_group() {
    group=$(ask describe-security-groups --filters "Name=vpc-id,Values=$vpc" "Name=group-name,Values=$name" --query 'SecurityGroups[0].GroupId')
    [ -n "$group" ] || group=$(ask create-security-group --vpc-id "$vpc" --group-name "$name" --description "Route Arbiter" --query GroupId)

    for ports in $between_nodes; do
        allow ingress "$ports,UserIdGroupPairs=[{GroupId=$group}]"
        allow egress "$ports,UserIdGroupPairs=[{GroupId=$group}]"
    done
    for network in $operators; do
        [ "$network" != vpc ] || network=$(ask describe-vpcs --vpc-ids "$vpc" --query 'Vpcs[0].CidrBlock')
        for ports in $for_operators; do
            allow ingress "$ports,IpRanges=[{CidrIp=$network}]"
        done
    done

    # A new group lets all packets out. That would override what the gateways' own groups forbid.
    open=$(ask describe-security-groups --group-ids "$group" --output json --query "SecurityGroups[0].IpPermissionsEgress[?IpProtocol=='-1']")
    [ "$open" = '[]' ] || aws ec2 revoke-security-group-egress --group-id "$group" --ip-permissions "$open" >/dev/null
}

# add_group ADDRESS
add_group() {
    interface=$(interface_at "$1" NetworkInterfaceId)
    others=$(interface_at "$1" "Groups[?GroupId!='$group'].GroupId")
    # shellcheck disable=SC2086 # one word for each group
    aws ec2 modify-network-interface-attribute --network-interface-id "$interface" --groups $others "$group"
}

# --- Permissions: an instance keeps its role, which gets one more policy. One without a role gets a new one. ---

give_new_role() {
    trust='{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"ec2.amazonaws.com"},"Action":"sts:AssumeRole"}]}'
    unless EntityAlreadyExists aws iam create-role --role-name "$name" --assume-role-policy-document "$trust"
    unless EntityAlreadyExists aws iam create-instance-profile --instance-profile-name "$name"
    unless LimitExceeded aws iam add-role-to-instance-profile --instance-profile-name "$name" --role-name "$name"
    patiently aws ec2 associate-iam-instance-profile --instance-id "$1" --iam-instance-profile "Name=$name"
}

# permit INSTANCE
permit() {
    profile=$(of_instance "$1" IamInstanceProfile.Arn)
    if [ -z "$profile" ]; then
        give_new_role "$1"
        profile=$name
    fi
    role=$(aws iam get-instance-profile --instance-profile-name "${profile##*/}" --query 'InstanceProfile.Roles[0].RoleName')
    aws iam put-role-policy --role-name "$role" --policy-name "$name" --policy-document "$policy"
    echo "  the role $role has the policy $name"
}

# --- A new witness, with the key pair and the security groups of the first gateway. So you log in to it in the same way. ---

number() { echo "$1" | { IFS=./ read -r a b c d _ && echo $((a << 24 | b << 16 | c << 8 | d)); }; }

# subnet_of ADDRESS
subnet_of() {
    subnets=$(ask describe-subnets --filters "Name=vpc-id,Values=$vpc" --query 'Subnets[?CidrBlock].[SubnetId,CidrBlock]') || return
    echo "$subnets" | while read -r id network; do
        [ $((($(number "$1") ^ $(number "$network")) >> (32 - ${network#*/}))) -ne 0 ] || echo "$id"
    done
}

# reach_internet SUBNET ADDRESS INTERFACE: behind an internet gateway, only a public address reaches the EC2 API.
reach_internet() {
    table=$(ask describe-route-tables --filters "Name=association.subnet-id,Values=$1" --query 'RouteTables[0].RouteTableId')
    [ -n "$table" ] ||
        table=$(ask describe-route-tables --filters "Name=vpc-id,Values=$vpc" Name=association.main,Values=true --query 'RouteTables[0].RouteTableId')
    way_out=$(ask describe-route-tables --route-table-ids "$table" --query "RouteTables[0].Routes[?DestinationCidrBlock=='0.0.0.0/0'].GatewayId")
    public=$(interface_at "$2" Association.PublicIp)

    if [ "${way_out%%-*}" = igw ] && [ -z "$public" ]; then
        allocation=$(ask allocate-address --query AllocationId)
        patiently aws ec2 associate-address --allocation-id "$allocation" --network-interface-id "$3"
        echo "  it has the Elastic IP $allocation"
    fi
}

# launch NODE ADDRESS
launch() {
    subnet=$(subnet_of "$2")
    [ -n "$subnet" ] || { echo "aws.sh: no subnet of $vpc has $2" >&2 && exit 1; }
    image=${witness_image:-$(aws ssm get-parameter --name /aws/service/debian/release/12/latest/amd64 --query Parameter.Value)} ||
        { echo "aws.sh: Debian's image was not found in this region: set witness_image at the top of this file" >&2 && exit 1; }
    model=$(interface_at "$first_gateway" Attachment.InstanceId)
    key=$(of_instance "$model" KeyName)
    groups=$(interface_at "$first_gateway" 'Groups[].GroupId')

    interface=$(interface_at "$2" NetworkInterfaceId)
    # shellcheck disable=SC2086 # one word for each group
    [ -n "$interface" ] ||
        interface=$(ask create-network-interface --subnet-id "$subnet" --private-ip-address "$2" --groups $groups --query NetworkInterface.NetworkInterfaceId)
    reach_internet "$subnet" "$2" "$interface"

    instance=$(ask run-instances --image-id "$image" --instance-type "$witness_type" ${key:+--key-name "$key"} \
        --network-interfaces "DeviceIndex=0,NetworkInterfaceId=$interface" --metadata-options HttpTokens=required \
        --tag-specifications "ResourceType=instance,Tags=[{Key=Name,Value=$cluster $1}]" --query 'Instances[0].InstanceId')
    echo "  launched $instance; waiting until it runs"
    aws ec2 wait instance-running --instance-ids "$instance"
}

# --- Tags: the policy allows changes only to what has this tag. With another value, it belongs to another cluster. ---

check_tags() {
    has_own_tag=
    for resource in $tagged; do
        owner=$(ask describe-tags --filters "Name=resource-id,Values=$resource" Name=key,Values=route-arbiter --query 'Tags[0].Value')
        [ "${owner:-$cluster}" = "$cluster" ] || { echo "aws.sh: $resource has the tag route-arbiter=$owner of another cluster" >&2 && exit 1; }
        [ -z "$owner" ] || has_own_tag=$resource
    done
}

# --- The steps ---

check_tags
[ -z "$has_own_tag" ] ||
    echo "warning: $has_own_tag has the tag route-arbiter=$cluster already. Unless this script has set it, that cluster exists: start no second one" >&2

vpc=$(ask describe-network-interfaces --network-interface-ids "$first_interface" --query 'NetworkInterfaces[0].VpcId')
echo "security group $name in $vpc"
make_group

for node in $gateways $witnesses; do
    address=${node#*=}
    echo "${node%=*} at $address"
    instance=$(interface_at "$address" Attachment.InstanceId)
    case " $gateways " in
        *" $node "*) tagged="$tagged ${instance:?no instance has this address}" ;;
        *) [ -n "$instance" ] || launch "${node%=*}" "$address" ;;
    esac
    case " $restartable_witnesses " in
        *" ${node%=*} "*) tagged="$tagged $instance" ;;
    esac
    add_group "$address"
    permit "$instance"
done

check_tags
# shellcheck disable=SC2086 # one word for each resource
aws ec2 create-tags --tags "Key=route-arbiter,Value=$cluster" --resources $tagged
echo "tagged $tagged"
echo "done. Next: install the package on each node, and run \`sudo arbiterd join\` there"
