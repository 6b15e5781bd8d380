# The KMS key of the secrets that the nodes keep in SSM. Every role of an account may decrypt with the default key of SSM.

# Its default policy leaves the access to IAM policies.
resource "aws_kms_key" "secrets" {
  description = "The secrets of Route Arbiter below /route-arbiter/${var.name} in SSM"
  # The secrets outlive the module. This is the longest time in which their key can be recovered.
  deletion_window_in_days = 30
}

# The first boots and arbiter-stack find the key here.
resource "aws_ssm_parameter" "secrets_key" {
  name           = "/route-arbiter/${var.name}/kms-key.public"
  type           = "String"
  insecure_value = aws_kms_key.secrets.arn
}
