# The roles of the nodes, and the log of their first boots.

data "aws_partition" "current" {}

locals {
  # An ARN names the partition, the region and the account. This works with all versions of the provider.
  arn    = split(":", aws_cloudwatch_log_group.boot.arn)
  region = local.arn[3]
  # The SSM parameters of this cluster.
  secrets = "${join(":", [local.arn[0], local.arn[1], "ssm", local.region, local.arn[4]])}:parameter/route-arbiter/${var.name}"
  own_secrets = {
    for name, node in local.nodes : name => formatlist("${local.secrets}/%s", concat(
      ["node-${node.id}.*"],
      name == "witness" ? ["admin.*"] : ["tunnel-${local.one_tunnel ? 1 : node.id}.psk*", "bgp.psk*"],
    ))
  }
  # What `arbiterd iam-policy --role` adds.
  other_accounts = {
    Version   = "2012-10-17"
    Statement = [{ Sid = "UseOtherAccounts", Effect = "Allow", Action = ["sts:AssumeRole"], Resource = [var.owner_role] }]
  }
}

resource "aws_cloudwatch_log_group" "boot" {
  name              = "/route-arbiter/${var.name}"
  retention_in_days = 30
  lifecycle {
    # Here, because everything else needs this resource.
    precondition {
      condition     = data.aws_subnet.of["gateway-1"].availability_zone != data.aws_subnet.of["gateway-2"].availability_zone
      error_message = "Both gateways are in the same availability zone."
    }
    precondition {
      condition     = var.asn == "" ? var.peer_asn == "" : var.peer_asn != "" && var.peer_asn != var.asn && !local.one_tunnel
      error_message = "BGP needs asn, a different peer_asn, and router_2."
    }
    precondition {
      condition     = var.asn == "" || !strcontains(local.image, "al2023")
      error_message = "BGP needs BIRD, which Amazon Linux 2023 is not known to have. Take Debian or Ubuntu as image."
    }
    precondition {
      condition     = anytrue([for block in local.vpc_blocks : local.overlaps_vpc_network[block]])
      error_message = "The VPC has ${join(" and ", local.vpc_blocks)}, and not the vpc_network ${var.vpc_network}."
    }
    precondition {
      condition     = !local.overlaps_vpc_network[var.data_centre_network]
      error_message = "vpc_network and data_centre_network overlap."
    }
    precondition {
      condition     = var.owner_role == "" || var.create_routes != true
      error_message = "owner_role does not work with create_routes = true. Only the owner of the tables can create routes."
    }
    precondition {
      condition     = var.external_id == "" || var.owner_role != ""
      error_message = "external_id needs owner_role."
    }
  }
}

resource "aws_iam_role" "of" {
  for_each    = local.nodes
  name_prefix = "${substr(var.name, 0, 20)}-${each.key}-"
  assume_role_policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Action    = "sts:AssumeRole"
      Principal = { Service = "ec2.${data.aws_partition.current.dns_suffix}" }
    }]
  })
}

resource "aws_iam_instance_profile" "of" {
  for_each    = local.nodes
  name_prefix = "${substr(var.name, 0, 20)}-${each.key}-"
  role        = aws_iam_role.of[each.key].name
}

module "policy" {
  source    = "./policy"
  cluster   = var.name
  addresses = local.one_tunnel ? "elastic" : "none"
}

resource "aws_iam_role_policy" "node" {
  for_each = local.nodes
  name     = "route-arbiter"
  role     = aws_iam_role.of[each.key].id
  policy   = module.policy.json
}

resource "aws_iam_role_policy" "other_accounts" {
  for_each = { for name, node in local.nodes : name => node if var.owner_role != "" }
  name     = "other-accounts"
  role     = aws_iam_role.of[each.key].id
  policy   = jsonencode(local.other_accounts)
}

# What a boot needs: the node's own secrets, those that all nodes have, and the key of the volumes.
resource "aws_iam_role_policy" "boot" {
  for_each = local.nodes
  name     = "first-boot"
  role     = aws_iam_role.of[each.key].id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = concat(
      [
        {
          Effect   = "Allow"
          Action   = ["ssm:GetParameter"]
          Resource = [for name in ["cluster.toml", "ca.crt", "viewer-boot.*", "*.public"] : "${local.secrets}/${name}"]
        },
        {
          Effect   = "Allow"
          Action   = ["ssm:GetParameter", "ssm:PutParameter"]
          Resource = local.own_secrets[each.key]
        },
        # These name parameters, and no key: a secret can still be under the key of an earlier installation with this name.
        {
          Effect    = "Allow"
          Action    = ["kms:Decrypt", "kms:Encrypt", "kms:GenerateDataKey"]
          Resource  = ["*"]
          Condition = { StringLike = { "kms:EncryptionContext:PARAMETER_ARN" = local.own_secrets[each.key] } }
        },
        {
          Effect    = "Allow"
          Action    = ["kms:Decrypt"]
          Resource  = ["*"]
          Condition = { StringLike = { "kms:EncryptionContext:PARAMETER_ARN" = ["${local.secrets}/viewer-boot.*"] } }
        },
        {
          Effect   = "Allow"
          Action   = ["logs:CreateLogStream", "logs:PutLogEvents"]
          Resource = ["${aws_cloudwatch_log_group.boot.arn}:*"]
        },
      ],
      [
        for object in compact([trimprefix(var.package, "s3://")]) : {
          Effect   = "Allow"
          Action   = ["s3:GetObject"]
          Resource = ["arn:${data.aws_partition.current.partition}:s3:::${object}"]
        } if startswith(var.package, "s3://")
      ],
      # EC2 refuses to start an instance for a node that may not use that key. It has no policy of its own, because the plan may not
      # know yet whether there is a key.
      [
        for key in compact([var.volume_key]) : {
          Sid       = "UseKeysOfVolumes"
          Effect    = "Allow"
          Action    = ["kms:CreateGrant"]
          Resource  = [key]
          Condition = { Bool = { "kms:GrantIsForAWSResource" = "true" } }
        }
      ],
    )
  })
}
