# What `arbiterd iam-policy --cluster NAME --addresses KIND` prints.

variable "cluster" {
  type        = string
  description = "The name of the cluster"
}

variable "addresses" {
  type        = string
  description = "The kind of address that it moves: none, elastic or private"
}

locals {
  # The file is for a cluster with the name `vpn`, and with both kinds.
  all      = jsondecode(replace(file("${path.module}/../../iam-policy-addresses.json"), "\"vpn\"", jsonencode(var.cluster)))
  of_kinds = { elastic = ["ec2:DescribeAddresses", "ec2:AssociateAddress"], private = ["ec2:AssignPrivateIpAddresses"] }
  unneeded = flatten([for kind, actions in local.of_kinds : actions if kind != var.addresses])
}

output "json" {
  description = "The policy document"
  value = jsonencode(merge(local.all, {
    Statement = [
      for it in local.all.Statement : merge(it, { Action = [for action in it.Action : action if !contains(local.unneeded, action)] })
    ]
  }))
}
