# For the account that owns the route tables, if the nodes run in another one: the role with which they move routes.

locals {
  # The same as `arbiterd iam-policy --trust`.
  trust     = { Sid = "TrustNodes", Effect = "Allow", Principal = { AWS = var.node_roles }, Action = ["sts:AssumeRole"] }
  condition = { Condition = { StringEquals = { "sts:ExternalId" = var.external_id } } }
}

resource "aws_iam_role" "owner" {
  name = var.role_name
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [merge(local.trust, var.external_id == "" ? {} : local.condition)]
  })
}

module "policy" {
  source    = "../policy"
  cluster   = var.cluster
  addresses = var.addresses
}

resource "aws_iam_role_policy" "owner" {
  name   = "route-arbiter"
  role   = aws_iam_role.owner.id
  policy = module.policy.json
}

output "owner_role" {
  description = "The ARN of the role. The module of the nodes must have the same in its input owner_role"
  value       = aws_iam_role.owner.arn
}
