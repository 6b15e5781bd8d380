# shellcheck shell=sh disable=SC2034,SC2154
# --- The same plan as Terraform ---

print_terraform() {
    [ ! -e "$record" ] || fail "this script has applied the plan already. Run \`sh aws.sh undo\` first"
    look
    require_no_problem

    echo "# What the cluster $cluster of Route Arbiter needs in $vpc. After the apply, \`sh aws.sh plan\` shows what is still missing."
    echo "#"
    warn_of_owners | sed 's/^warning: i/I/; s/^/# /'
    each print_change "$additions$changes"
}

print_change() {
    kind=$1
    shift
    "print_$kind" "$@"
}

# label WORD...: the name of a resource.
label() { echo "route_arbiter $cluster $*" | sed 's/ $//; s/[^A-Za-z0-9-]/_/g'; }

# resource TYPE LABEL LINE...
resource() {
    printf '\nresource "%s" "%s" {\n' "$1" "$2"
    shift 2
    printf '  %s\n' "$@"
    echo "}"
}

# reference TYPE KIND NAME: to the role or the profile of this name, which may exist already.
reference() { if is_planned "$2" "$3"; then echo "$1.$(label "$3").name"; else echo "\"$3\""; fi; }

group_reference() { if is_planned group; then echo "aws_security_group.$(label).id"; else echo "\"$group\""; fi; }

# interface_reference NODE ADDRESS
interface_reference() (
    id=$(interface_at "$2" NetworkInterfaceId) || return
    if [ -z "$id" ]; then echo "aws_network_interface.$(label "$1").id"; else echo "\"$id\""; fi
)

json() { echo "jsonencode($(echo "$1" | without_spaces))"; }

# marking [NODE]: the tags by which `plan` knows a resource afterwards.
marking() { echo "{ ${1:+Name = \"$cluster $1\", }route-arbiter-made = \"$vpc/$cluster\" }"; }

print_address() { resource aws_eip "$(label "$1")" 'domain = "vpc"' "tags   = $(marking "$1")"; }

print_role() {
    resource aws_iam_role "$(label "$1")" "name               = \"$1\"" "assume_role_policy = $(json "$trust")" \
        "tags               = $(marking)"
}

print_profile() {
    resource aws_iam_instance_profile "$(label "$1")" "name = \"$1\"" "role = $(reference aws_iam_role role "$1")" "tags = $(marking)"
}

print_profile_role() { is_planned profile "$1" || printf '\n# Add the role %s to its instance profile.\n' "$1"; }

# print_inline_policy ROLE NAME DOCUMENT
print_inline_policy() {
    resource aws_iam_role_policy "$(label "$1" "$2")" "name   = \"$2\"" "role   = $(reference aws_iam_role role "$1")" \
        "policy = $(json "$3")"
}

print_policy() { print_inline_policy "$1" "$(policy_name)" "$policy"; }
print_login() { print_inline_policy "$1" "$(login_policy_name)" "$login_policy"; }

print_group() {
    resource aws_security_group "$(label)" "name        = \"$name\"" 'description = "Route Arbiter"' "vpc_id      = \"$vpc\"" \
        "tags        = $(marking)"
}

# Terraform removes that rule from each new group, and the instance's role and image bring the login.
print_closed() { :; }
print_online() { :; }

print_rules() {
    printf '%s\n' "$@" | while IFS=, read -r direction protocol port peer; do
        to="cidr_ipv4 = \"$peer\""
        [ "$peer" != nodes ] || to="referenced_security_group_id = $(group_reference)"
        resource "aws_vpc_security_group_${direction}_rule" "$(label "$protocol" "$port" "$peer")" \
            "security_group_id = $(group_reference)" "ip_protocol       = \"$protocol\"" \
            "from_port         = $port" "to_port           = $port" "$to"
    done
}

print_interface() {
    # shellcheck disable=SC2086 # one word for each group
    others=$(other_groups $model_groups | sed 's/.*/"&", /' | tr -d '\n')
    resource aws_network_interface "$(label "$1")" "subnet_id       = \"$3\"" "private_ips     = [\"$2\"]" \
        "security_groups = [$others$(group_reference)]" "tags            = $(marking "$1")"
}

print_public() {
    interface=$(interface_reference "$1" "$2")
    resource aws_eip_association "$(label "$1")" "allocation_id        = aws_eip.$(label "$1").id" "network_interface_id = $interface"
}

# print_instance NODE ADDRESS TYPE IMAGE ROLE
print_instance() {
    interface=$(interface_reference "$1" "$2")
    key_name=null
    [ -z "$key" ] || key_name=\"$key\"
    # EC2 gives no address to the interface of an instance that is still starting.
    before=
    ! is_planned public "$1" "$2" || before=aws_eip_association.$(label "$1")

    resource aws_instance "$(label "$1")" "ami                  = \"$4\"" "instance_type        = \"$3\"" \
        "key_name             = $key_name" "iam_instance_profile = $(reference aws_iam_instance_profile profile "$5")" \
        "tags                 = $(marking "$1")" "depends_on           = [$before]" \
        'metadata_options { http_tokens = "required" }' \
        'network_interface {' '  device_index         = 0' "  network_interface_id = $interface" '}'
    # shellcheck disable=SC2086 # one word for each node
    ! has "$1" $restartable_witnesses || print_tag "$1" "aws_instance.$(label "$1").id"
}

print_member() {
    resource aws_network_interface_sg_attachment "$(label "$1")" "security_group_id    = $(group_reference)" "network_interface_id = \"$2\""
}

# Terraform has no resource for this.
print_instance_role() {
    warn "$2 of $1 has no role. After the apply, run:" \
        "aws ec2 associate-iam-instance-profile --instance-id $2 --iam-instance-profile Name=$name"
    printf '\n# Give %s of %s the instance profile %s.\n' "$2" "$1" "$name"
}

# print_tag LABEL REFERENCE: a resource of its own, which `ignore_tags` does not hide.
print_tag() { resource aws_ec2_tag "$(label "$1")" "resource_id = $2" 'key         = "route-arbiter"' "value       = \"$cluster\""; }

print_tags() {
    for id; do
        print_tag "$id" "\"$id\""
    done
}
