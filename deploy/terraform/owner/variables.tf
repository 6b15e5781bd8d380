# The same inputs as the parameters of ../../aws/owner.yaml.

variable "cluster" {
  type        = string
  description = "The name of the cluster. The role may change only what has the tag route-arbiter with this value"
  validation {
    condition     = can(regex("^[A-Za-z][A-Za-z0-9-]{0,127}$", var.cluster))
    error_message = "It must begin with a letter, and have only letters, digits and hyphens."
  }
}

variable "node_roles" {
  type        = list(string)
  description = "The ARNs of the roles of the nodes. They must exist"
  validation {
    condition     = alltrue([for arn in var.node_roles : can(regex("^arn:[a-z-]+:iam::[0-9]{12}:role/[A-Za-z0-9_+=,.@/-]{1,256}$", arn))])
    error_message = "It must have only the ARNs of roles."
  }
}

variable "external_id" {
  type        = string
  default     = ""
  description = "The external id that the nodes must send, if any"
  validation {
    condition     = can(regex("^([A-Za-z0-9_+=,.@:/-]{2,256})?$", var.external_id))
    error_message = "It must have 2 to 256 letters, digits and _+=,.@:/-, or be empty."
  }
}

variable "addresses" {
  type        = string
  default     = "none"
  description = "The kind of address that the nodes move in this account, if any. It needs the tag, and so do the interfaces"
  validation {
    condition     = contains(["none", "elastic", "private"], var.addresses)
    error_message = "It must be none, elastic or private."
  }
}

variable "role_name" {
  type        = string
  default     = "route-arbiter"
  description = "The name of the role. Each cluster needs its own"
}
