output "endpoint" {
  description = "The nodes, as ARBITER_ENDPOINT for arbiterctl"
  value       = join(",", [for name in ["gateway-1", "gateway-2", "witness"] : "${aws_eip.of[name].public_ip}:7400"])
}

output "tunnel_address" {
  description = "With one tunnel: the public address that the gateways share, for the router"
  value       = one(aws_eip.shared[*].public_ip)
}

output "node_roles" {
  description = "The roles of the nodes, which owner_role must trust"
  value       = [for role in aws_iam_role.of : role.arn]
}

output "route_target" {
  description = "The interface of the first gateway, for the routes that the owner of the tables creates"
  value       = aws_network_interface.of["gateway-1"].id
}

output "configuration" {
  description = "The configuration of all nodes, cluster.toml"
  value       = nonsensitive(aws_ssm_parameter.configuration.value)
}

output "log_group" {
  description = "The log of each node's first boot"
  value       = aws_cloudwatch_log_group.boot.name
}

output "alarm_topic" {
  description = "The topic that sends the e-mails"
  value       = one(aws_sns_topic.alarms[*].arn)
}
