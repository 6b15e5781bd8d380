# Who is told of problems.

locals {
  sends_mail = var.alarms != "" && !startswith(var.alarms, "arn:")
  topic      = local.sends_mail ? aws_sns_topic.alarms[0].arn : var.alarms
}

resource "aws_sns_topic" "alarms" {
  count       = local.sends_mail ? 1 : 0
  name_prefix = "route-arbiter-"
}

resource "aws_sns_topic_subscription" "mail" {
  count     = local.sends_mail ? 1 : 0
  topic_arn = local.topic
  protocol  = "email"
  endpoint  = var.alarms
}

resource "aws_iam_role_policy" "alarms" {
  for_each = { for name, node in local.nodes : name => node if var.alarms != "" }
  name     = "alarms"
  role     = aws_iam_role.of[each.key].id
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Sid = "SendNotifications", Effect = "Allow", Action = ["sns:Publish"], Resource = [local.topic] }]
  })
}
