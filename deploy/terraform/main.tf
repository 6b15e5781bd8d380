# The nodes: their instances, interfaces and addresses, and the configuration that they share.

locals {
  one_tunnel = var.router_2 == ""
  router_2   = local.one_tunnel ? var.router_1 : var.router_2
  two_tables = var.two_tables == null ? var.route_table_2 != "" : var.two_tables

  nodes = {
    gateway-1 = {
      id = 1, subnet = var.gateway_1_subnet, type = coalesce(var.gateway_1_type, var.gateway_type), router = var.router_1
    }
    gateway-2 = {
      id = 2, subnet = var.gateway_2_subnet, type = coalesce(var.gateway_2_type, var.gateway_type), router = local.router_2
    }
    witness = { id = 3, subnet = var.witness_subnet, type = var.witness_type, router = null }
  }
  # The keys of these must be known in the plan. The ids of resources in the same configuration are not.
  gateways = { for name, node in local.nodes : name => node if name != "witness" }
  tables   = merge({ gateway-1 = var.route_table_1 }, local.two_tables ? { gateway-2 = var.route_table_2 } : {})
  # The gateways that share an address.
  sharing = local.one_tunnel ? keys(local.gateways) : []

  # What each route in cluster.toml gets if its table belongs to another account.
  role = join("", [
    var.owner_role == "" ? "" : "\nrole = \"${var.owner_role}\"",
    var.external_id == "" ? "" : "\nexternal_id = \"${var.external_id}\"",
  ])

  # The witness probes from a subnet of the first table.
  subnets_1 = concat(var.subnets_1, var.data_centre_host == "" ? [] : [var.probe_network])

  spokes      = compact([var.spoke_network_1, var.spoke_network_2, var.spoke_network_3])
  spokes_text = join("", [for network in local.spokes : ", \"${network}\""])
}

data "aws_vpc" "it" {
  id = var.vpc
}

locals {
  vpc_blocks = [for it in data.aws_vpc.it.cidr_block_associations : it.cidr_block if it.state == "associated"]

  # Two networks overlap if they are the same with the shorter of both prefixes.
  overlaps_vpc_network = {
    for other in distinct(concat([var.data_centre_network], local.vpc_blocks)) : other => 1 == length(distinct([
      for it in [other, var.vpc_network] :
      cidrhost("${split("/", it)[0]}/${min(split("/", other)[1], split("/", var.vpc_network)[1])}", 0)
    ]))
  }
}

locals {
  # Debian publishes no parameter in China.
  lacks_debian = data.aws_partition.current.partition == "aws-cn" && var.image == "/aws/service/debian/release/12/latest/amd64"
  image        = local.lacks_debian ? "/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64" : var.image
}

data "aws_ssm_parameter" "image" {
  name = local.image
}

data "aws_subnet" "of" {
  for_each = local.nodes
  id       = each.value.subnet
  lifecycle {
    postcondition {
      condition     = self.vpc_id == var.vpc
      error_message = "The subnet of ${each.key} is not in the VPC."
    }
  }
}

resource "aws_network_interface" "of" {
  for_each          = local.nodes
  subnet_id         = each.value.subnet
  source_dest_check = !contains(keys(local.gateways), each.key)
  security_groups = concat(
    [aws_security_group.nodes.id],
    each.key == "witness" ? [] : [aws_security_group.gateway[each.key].id, aws_security_group.link.id],
  )
  private_ips_count = contains(local.sharing, each.key) ? 1 : null
  tags              = merge({ Name = "${var.name} ${each.key}" }, contains(local.sharing, each.key) ? { route-arbiter = var.name } : {})
  # So Terraform destroys the nodes first. Otherwise the cluster could associate the address again while Terraform tries to release it.
  depends_on = [aws_eip.shared]
  lifecycle {
    # Otherwise one apply could replace several nodes. With `-replace`, the new interface gets the new subnet.
    ignore_changes = [subnet_id]
    postcondition {
      condition     = self.subnet_id == each.value.subnet
      error_message = <<-TEXT
        Another subnet gives ${each.key} a new instance and a new address. Change one subnet at a time, run `arbiterctl may-go ${each.key}`,
        and apply with -replace for this resource. docs/replacing.md says how the cluster learns the address.
      TEXT
    }
  }
}

# Only the cluster associates it.
resource "aws_eip" "shared" {
  count  = local.one_tunnel ? 1 : 0
  domain = "vpc"
  tags   = { Name = "${var.name} shared", route-arbiter = var.name }
}

resource "aws_eip" "of" {
  for_each = local.nodes
  domain   = "vpc"
  tags     = { Name = "${var.name} ${each.key}" }
}

resource "aws_eip_association" "of" {
  for_each             = local.nodes
  allocation_id        = aws_eip.of[each.key].id
  network_interface_id = aws_network_interface.of[each.key].id
}

locals {
  user_data = join("\n", [
    "#!/bin/bash",
    "STACK='${var.name}' REGION='${local.region}' LOG_GROUP='${aws_cloudwatch_log_group.boot.name}'",
    "PACKAGE='${var.package}'",
    "PACKAGE_SHA256='${var.package_sha256}'",
    "MIRROR='${var.mirror}'",
    "TABLES=''", # they have their tag already
    "TRIAL=''",
    "SIGNAL_URL=''",
    file("${path.module}/../aws/user-data.sh"),
  ])
}

# `arbiter-stack renew` tries this on a spare instance. Version 5 of the provider shows only a hash of an instance's user data.
resource "terraform_data" "launch" {
  input = {
    user_data = local.user_data
    request   = { ImageId = nonsensitive(data.aws_ssm_parameter.image.value), MetadataOptions = { HttpTokens = "required" } }
  }
}

resource "aws_instance" "of" {
  for_each             = local.nodes
  ami                  = data.aws_ssm_parameter.image.value
  instance_type        = each.value.type
  key_name             = var.key_name
  iam_instance_profile = aws_iam_instance_profile.of[each.key].name
  user_data            = local.user_data
  network_interface {
    device_index         = 0
    network_interface_id = aws_network_interface.of[each.key].id
  }
  metadata_options {
    http_tokens                 = "required"
    http_put_response_hop_limit = 1
  }
  root_block_device {
    encrypted   = true
    kms_key_id  = var.volume_key
    volume_type = "gp3"
  }
  # Route Arbiter may stop and start all three.
  tags = { Name = "${var.name} ${each.key}", route-arbiter = var.name }
  # The first boot needs the internet.
  depends_on = [aws_eip_association.of]
  lifecycle {
    # These are for new instances only: a change would take several nodes down at once. arbiter-stack renew takes one after the other.
    ignore_changes = [ami, instance_type, key_name, root_block_device, user_data]
  }
}

locals {
  neighbors = [for address in var.peer_neighbors : "\npeer_neighbors = [\"${address}\"]"]
  secondary = { for name, it in aws_network_interface.of : name => setsubtract(it.private_ips, [it.private_ip]) }
  address = !local.one_tunnel ? "" : templatefile("${path.module}/../aws/address.toml.in", {
    Allocation = aws_eip.shared[0].id
    Secondary1 = one(local.secondary["gateway-1"])
    Secondary2 = one(local.secondary["gateway-2"])
  })
  tunnel_2 = templatefile("${path.module}/../aws/tunnel-2.toml.in", {
    Public2           = aws_eip.of["gateway-2"].public_ip
    Inside2           = var.inside_2
    Neighbor          = try(local.neighbors[1], "")
    Router2           = var.router_2
    LegacyRouters     = var.legacy_routers
    VpcNetwork        = var.vpc_network
    Spokes            = local.spokes_text
    DataCentreNetwork = var.data_centre_network
  })
  route_2 = templatefile("${path.module}/../aws/route-2.toml.in", {
    RouteTable2       = var.route_table_2
    DataCentreNetwork = var.data_centre_network
    Paths             = local.one_tunnel ? "[\"tunnel-1\", \"tunnel-2\"]" : "[\"tunnel-2\", \"tunnel-1\"]"
    Subnets           = length(var.subnets_2) == 0 ? "" : "\nsubnets = [\"${join("\", \"", var.subnets_2)}\"]"
    Role              = local.role
  })
  sessions = templatefile("${path.module}/../aws/bfd.toml.in", {
    Inside1 = var.inside_1
    Inside2 = var.inside_2
  })
  receiver = templatefile("${path.module}/../aws/alarms.toml.in", {
    Arn = local.topic
  })
  probed_hosts = var.data_centre_host == "" ? "" : "\n#if-known hosts = [\"${var.data_centre_host}\"]"

  whole_way = var.data_centre_host == "" ? "" : templatefile("${path.module}/../aws/whole-way.toml.in", {
    DataCentreHost = var.data_centre_host
    Source         = aws_network_interface.probe[0].private_ip
  })
}

# The instances read it at their first boot.
resource "aws_ssm_parameter" "configuration" {
  name = "/route-arbiter/${var.name}/cluster.toml"
  type = "String"
  # The standard tier is free, and takes 4 KiB. Only the longest names of roles need more.
  tier = "Intelligent-Tiering"
  value = templatefile("${path.module}/../aws/cluster.toml.in", {
    Stack             = var.name
    Active            = var.active_tunnel == "both" || local.one_tunnel ? "" : "\nactive_tunnel = \"${var.active_tunnel}\""
    Subnets           = length(var.subnets_1) == 0 ? "" : "\nsubnets = [\"${join("\", \"", local.subnets_1)}\"]"
    Neighbor          = try(local.neighbors[0], "")
    Bgp               = var.asn == "" ? "" : "\n[bgp]\nasn = ${var.asn}\npeer_asn = ${var.peer_asn}\n"
    Forwarded         = "\n#if-known [forwarded_probes]${local.probed_hosts}\n"
    Detour            = local.has_link ? "\n[detour]" : ""
    Zone1             = data.aws_subnet.of["gateway-1"].availability_zone
    Zone2             = data.aws_subnet.of["gateway-2"].availability_zone
    Zone3             = data.aws_subnet.of["witness"].availability_zone
    Address1          = aws_network_interface.of["gateway-1"].private_ip
    Address2          = aws_network_interface.of["gateway-2"].private_ip
    Address3          = aws_network_interface.of["witness"].private_ip
    Interface1        = aws_network_interface.of["gateway-1"].id
    Interface2        = aws_network_interface.of["gateway-2"].id
    Interface3        = aws_network_interface.of["witness"].id
    Public1           = local.one_tunnel ? aws_eip.shared[0].public_ip : aws_eip.of["gateway-1"].public_ip
    Inside1           = var.inside_1
    Probed2           = local.one_tunnel ? var.inside_1 : var.inside_2
    Router1           = var.router_1
    LegacyRouters     = var.legacy_routers
    RouteTable1       = var.route_table_1
    VpcNetwork        = var.vpc_network
    DataCentreNetwork = var.data_centre_network
    Role              = local.role
    AddressOrTunnel2  = chomp(local.one_tunnel ? local.address : local.tunnel_2)
    Spokes            = local.spokes_text
    Route2            = local.two_tables ? local.route_2 : ""
    Sessions          = var.bfd && !local.one_tunnel ? local.sessions : ""
    WholeWay          = local.whole_way
    Receiver          = var.alarms == "" ? "" : local.receiver
  })
  # Otherwise a node could store a secret under the default key.
  depends_on = [aws_ssm_parameter.secrets_key]
}
