# Routes and security groups.

locals {
  # An installation keeps the default with which it was made. The module once created the routes by default, and then gave its group
  # this description. EC2 can't change a description, and every plan knows it.
  had_routes_by_default = aws_security_group.nodes.description == "Nodes of Route Arbiter, and the people who operate them"
  create_routes         = var.create_routes == null ? local.had_routes_by_default && var.owner_role == "" : var.create_routes
}

resource "aws_route" "to_data_centre" {
  for_each               = local.create_routes ? local.tables : {}
  route_table_id         = each.value
  destination_cidr_block = var.data_centre_network
  network_interface_id   = aws_network_interface.of[local.one_tunnel ? "gateway-1" : each.key].id
  lifecycle {
    # Route Arbiter decides where the route points. Without this, the next `terraform apply` after a failover would reverse it.
    ignore_changes = [
      gateway_id, nat_gateway_id, network_interface_id, transit_gateway_id, vpc_endpoint_id, vpc_peering_connection_id,
    ]
  }
}

# A second interface of the witness. Its pings take the route table of the private subnets, and its own traffic does not.
resource "aws_subnet" "probe" {
  count             = var.data_centre_host == "" ? 0 : 1
  vpc_id            = var.vpc
  cidr_block        = var.probe_network
  availability_zone = data.aws_subnet.of["witness"].availability_zone
  lifecycle {
    precondition {
      condition     = var.probe_network != "" && var.owner_role == ""
      error_message = "data_centre_host needs probe_network, and does not work with owner_role: only the owner of the VPC can create a subnet."
    }
  }
}

resource "aws_route_table_association" "probe" {
  count          = length(aws_subnet.probe)
  subnet_id      = aws_subnet.probe[0].id
  route_table_id = var.route_table_1
}

resource "aws_network_interface" "probe" {
  count           = length(aws_subnet.probe)
  subnet_id       = aws_subnet.probe[0].id
  security_groups = [aws_security_group.nodes.id]
}

resource "aws_network_interface_attachment" "probe" {
  count                = length(aws_subnet.probe)
  instance_id          = aws_instance.of["witness"].id
  network_interface_id = aws_network_interface.probe[0].id
  device_index         = 1
}

# Nodes may change only what has this tag. In another account, the owner sets it.
resource "aws_ec2_tag" "managed" {
  for_each    = var.owner_role == "" ? local.tables : {}
  resource_id = each.value
  key         = "route-arbiter"
  value       = var.name
}

resource "aws_security_group" "nodes" {
  name_prefix = "${var.name}-nodes-"
  description = "Nodes of Route Arbiter, and their operators"
  vpc_id      = var.vpc
  ingress {
    description = "arbiterctl"
    protocol    = "tcp"
    from_port   = 7400
    to_port     = 7400
    cidr_blocks = [var.operator_network]
  }
  ingress {
    description = "from node to node"
    protocol    = "tcp"
    from_port   = 7400
    to_port     = 7400
    self        = true
  }
  ingress {
    description = "nodes ping each other"
    protocol    = "icmp"
    from_port   = 8
    to_port     = -1
    self        = true
  }
  ingress {
    description = "path MTU discovery"
    protocol    = "icmp"
    from_port   = 3
    to_port     = 4
    cidr_blocks = ["0.0.0.0/0"]
  }
  dynamic "ingress" {
    for_each = var.key_name == null ? [] : [22]
    content {
      description = "SSH"
      protocol    = "tcp"
      from_port   = ingress.value
      to_port     = ingress.value
      cidr_blocks = [var.operator_network]
    }
  }
  egress {
    protocol    = "-1"
    from_port   = 0
    to_port     = 0
    cidr_blocks = ["0.0.0.0/0"]
  }
  lifecycle {
    # See had_routes_by_default.
    ignore_changes = [description]
  }
}

locals {
  has_link = var.detours && !local.one_tunnel

  # The link for detours, VXLAN on UDP 4789, has no authentication. No rule can deny a port, so this lists all else that is forwarded.
  # The numbers are IP in IP, GRE, ESP, AH and SCTP.
  all_but_link = concat(
    [
      { protocol = "tcp", from = 0, to = 65535 },
      { protocol = "udp", from = 0, to = 4788 },
      { protocol = "udp", from = 4790, to = 65535 },
      { protocol = "icmp", from = -1, to = -1 },
    ],
    [for number in ["4", "47", "50", "51", "132"] : { protocol = number, from = 0, to = 0 }],
  )
}

resource "aws_security_group" "link" {
  name_prefix = "${var.name}-link-"
  description = "The link between the gateways"
  vpc_id      = var.vpc
  ingress {
    description = "VXLAN"
    protocol    = "udp"
    from_port   = 4789
    to_port     = 4789
    self        = true
  }
}

resource "aws_security_group" "gateway" {
  for_each    = local.gateways
  name_prefix = "${var.name}-${each.key}-"
  description = "The tunnel, and the traffic that the gateway forwards"
  vpc_id      = var.vpc
  dynamic "ingress" {
    for_each = local.has_link ? local.all_but_link : [{ protocol = "-1", from = 0, to = 0 }]
    content {
      description = "from the VPC to the data centre"
      protocol    = ingress.value.protocol
      from_port   = ingress.value.from
      to_port     = ingress.value.to
      cidr_blocks = concat([var.vpc_network], local.spokes)
    }
  }
  dynamic "ingress" {
    for_each = { IKE = 500, "IKE and ESP in UDP" = 4500 }
    content {
      description = ingress.key
      protocol    = "udp"
      from_port   = ingress.value
      to_port     = ingress.value
      cidr_blocks = ["${each.value.router}/32"]
    }
  }
  ingress {
    description = "ESP"
    protocol    = "50"
    from_port   = 0
    to_port     = 0
    cidr_blocks = ["${each.value.router}/32"]
  }
}
