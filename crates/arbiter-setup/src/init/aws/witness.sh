# shellcheck shell=sh disable=SC2034,SC2154
# --- Plans a new witness. It gets the security groups of the first gateway, and its ways to log in ---

# look_at_new_witness NODE ADDRESS
look_at_new_witness() {
    found=$(subnet_of "$2")
    read -r subnet zone <<FOUND
$found
FOUND
    if [ -z "$subnet" ]; then
        problem "no subnet of $vpc lets $1 have $2. Correct cluster.toml, and run \`arbiterd init --from\` with it"
        return
    fi
    # That the first gateway has no instance is a problem already.
    [ "$model" != None ] || return 0

    offered=$(aws ec2 describe-instance-type-offerings --location-type availability-zone \
        --filters "Name=location,Values=$zone" "Name=instance-type,Values=$witness_type" --query 'InstanceTypeOfferings[].InstanceType')
    if [ -z "$offered" ]; then
        problem "$zone has no instances of the type $witness_type. Set witness_type at the top of this file"
        return
    fi
    choose_login
    choose_image

    new_role=$name
    [ "$by_ssm" = no ] || new_role=$login_role
    look_at_own_role "$new_role"
    [ "$by_ssm" = no ] || plan_addition login "$new_role"

    [ "$interface" != None ] || plan_addition interface "$1" "$2" "$subnet"
    [ "$public" != None ] || look_at_way_out "$1" "$2"
    plan_addition instance "$1" "$2" "$witness_type" "$image" "$new_role"
    [ "$by_ssm" = no ] || plan_addition online "$1" "$2"
    new_witnesses="$new_witnesses $1=$2"
}

number() { echo "$1" | { IFS=./ read -r a b c d _ && echo $((a << 24 | b << 16 | c << 8 | d)); }; }

# subnet_of ADDRESS: its id and its zone. AWS keeps the first four addresses of each subnet, and the last one.
subnet_of() (
    subnets=$(find_in_vpc subnets 'Subnets[?CidrBlock].[SubnetId,AvailabilityZone,CidrBlock]') || return
    echo "$subnets" | while read -r id zone network; do
        offset=$(($(number "$1") - $(number "$network")))
        [ "$offset" -lt 4 ] || [ "$offset" -ge $(((1 << (32 - ${network#*/})) - 1)) ] || echo "$id $zone"
    done
)

# Sets `key` and `by_ssm`.
choose_login() {
    key=$witness_key
    [ -n "$key" ] || key=$(aws ec2 describe-instances --instance-ids "$model" --query 'Reservations[].Instances[].KeyName')
    # An instance goes on showing a key pair that was deleted.
    [ -z "$key" ] || key=$(unless InvalidKeyPair.NotFound aws ec2 describe-key-pairs --key-names "$key" --query 'KeyPairs[].KeyName')
    [ "$key" = "${witness_key:-$key}" ] || problem "this region has no key pair $witness_key. Correct witness_key at the top of this file"

    by_ssm=no
    case $witness_login in
        '')
            status=$(ssm_status "$model") || warn "it is not known whether you log in by Session Manager. witness_login=ssm says so"
            [ -z "$status" ] || by_ssm=yes
            ;;
        ssm) by_ssm=yes ;;
        key) ;;
        image) [ -z "$witness_image" ] || return 0 ;;
        *) problem "witness_login at the top of this file must be empty, key, ssm or image" ;;
    esac
    [ -n "$key" ] || [ "$by_ssm" = yes ] ||
        problem "nobody could log in to a new witness: the gateway $model has no key pair that exists, and no login by Session Manager." \
            "Set witness_key or witness_login at the top of this file, or name a running instance with \`arbiterd init --witness\`"
}

# Sets `image` and `system`. Debian's image has no SSM Agent, and no parameter in China.
choose_image() {
    architectures=$(aws ec2 describe-instance-types --instance-types "$witness_type" \
        --query 'InstanceTypes[].ProcessorInfo.SupportedArchitectures[]')
    architecture=x86_64 of_debian=amd64
    [ "$architectures" != arm64 ] || architecture=arm64 of_debian=arm64

    image=$witness_image system=own
    if [ -z "$image" ] && [ "$by_ssm" = no ]; then
        system=debian
        image=$(published "debian/release/12/latest/$of_debian")
    fi
    if [ -z "$image" ]; then
        system=amazon
        image=$(published "ami-amazon-linux-latest/al2023-ami-kernel-default-$architecture")
    fi
    if [ -z "$image" ]; then
        problem "no image for the witness was found in this region. Set witness_image at the top of this file"
        return
    fi

    found=$(aws ec2 describe-images --include-deprecated --filters "Name=image-id,Values=$image" \
        --query "Images[?State=='available'].Architecture")
    [ "$found" = "$architecture" ] ||
        problem "$image is no available image for $architecture in this region. Set witness_image at the top of this file"
}

# published PARAMETER: nothing if it can't be read. Regions differ in the error for a parameter that they lack.
published() {
    unless ParameterNotFound aws ssm get-parameter --name "/aws/service/$1" --query Parameter.Value || warn "can't read /aws/service/$1"
}

# look_at_way_out NODE ADDRESS: behind an internet gateway, only a public address reaches the EC2 API.
look_at_way_out() {
    table=$(find_in_vpc route-tables 'RouteTables[].RouteTableId' "Name=association.subnet-id,Values=$subnet")
    [ -n "$table" ] || table=$(find_in_vpc route-tables 'RouteTables[].RouteTableId' Name=association.main,Values=true)
    way_out=$(aws ec2 describe-route-tables --route-table-ids "$table" \
        --query "RouteTables[].Routes[?DestinationCidrBlock=='0.0.0.0/0'].GatewayId[]")
    [ "${way_out%%-*}" = igw ] || return 0

    allocation=$(own_address "$1")
    if [ -z "$allocation" ]; then
        # An older AWS CLI does not show which addresses count against the quota. So this is the first change: if it fails, none is made.
        additions="address $1$newline$additions"
        used=$(aws ec2 describe-addresses --query 'length(Addresses[?!ServiceManaged])')
        [ "$used" -lt "$(quota vpc-max-elastic-ips)" ] ||
            warn "the account has $used Elastic IPs, which may be its quota. If AWS refuses another one, nothing is changed"
    fi
    plan_addition public "$1" "$2"
}

# An earlier run may have launched a witness and then stopped. So the record says how to log in, in its last line for each.
say_what_is_next() {
    [ ! -e "$record" ] || each say_how_to_log_in "$(sed -n 's/^witness //p' "$record" | sed '1!G;h;$!d' | awk '!seen[$1]++')"
    echo "Next: install the package on each node, and run \`sudo arbiterd join\` there. \`sh aws.sh undo\` reverses this script"
}

# say_how_to_log_in NODE=ADDRESS SYSTEM BY_SSM [KEY...]
say_how_to_log_in() {
    node=${1%=*} address=${1#*=} system=$2 by_ssm=$3
    shift 3

    case $system in
        debian) echo "$node runs Debian 12, and needs the .deb package" && user='admin' ;;
        amazon) echo "$node runs Amazon Linux 2023, and needs the .rpm package" && user=ec2-user ;;
        own) user=USER ;;
    esac
    [ $# = 0 ] || echo "  log in with the key pair $*: ssh $user@$address"
    if [ "$by_ssm" = yes ]; then
        instance=$(interface_at "$address" Attachment.InstanceId)
        echo "  log in: aws ssm start-session --target $instance"
        echo "  paste its token only when \`arbiterd join\` asks for it: AWS keeps the commands of Run Command, and user data"
    fi
}
