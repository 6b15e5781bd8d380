# The same inputs as the parameters of ../aws/route-arbiter.yaml.

variable "name" {
  type        = string
  description = "The name of the cluster. `arbiterctl pki` gets the same one"
  validation {
    condition     = can(regex("^[A-Za-z][A-Za-z0-9-]{0,127}$", var.name))
    error_message = "It must begin with a letter, and have only letters, digits and hyphens."
  }
}

variable "vpc" {
  type        = string
  description = "The id of the VPC with the route tables"
}

variable "vpc_network" {
  type        = string
  description = "The IPv4 network of the VPC. It must not overlap with data_centre_network"
  validation {
    condition     = can(cidrnetmask(var.vpc_network))
    error_message = "It must be an IPv4 network, such as 172.16.0.0/16."
  }
}

variable "gateway_1_subnet" {
  type        = string
  description = "A public subnet for the first gateway"
}

variable "gateway_2_subnet" {
  type        = string
  description = "A public subnet in another zone for the second gateway"
}

variable "witness_subnet" {
  type        = string
  description = "A public subnet for the witness. Best in a third zone"
}

variable "route_table_1" {
  type        = string
  description = "The route table of the private subnets that prefer the first gateway"
  validation {
    condition     = can(regex("^rtb-[0-9a-f]+$", var.route_table_1))
    error_message = "It must be the id of a route table, such as rtb-468f5222."
  }
}

variable "route_table_2" {
  type        = string
  default     = ""
  description = "The route table of the private subnets that prefer the second gateway. Empty if there is only one table"
  validation {
    condition     = can(regex("^(rtb-[0-9a-f]+)?$", var.route_table_2))
    error_message = "It must be the id of a route table, such as rtb-4b8f522f, or empty."
  }
}

variable "subnets_1" {
  type        = list(string)
  default     = []
  description = "The networks of the subnets that use route_table_1. Their answers then come back the same way"
  validation {
    condition     = alltrue([for network in var.subnets_1 : can(cidrnetmask(network))])
    error_message = "Each must be an IPv4 network, such as 172.16.3.0/24."
  }
}

variable "subnets_2" {
  type        = list(string)
  default     = []
  description = "The same for route_table_2. Without them, a stateful firewall of the data centre drops their answers"
  validation {
    condition     = alltrue([for network in var.subnets_2 : can(cidrnetmask(network))])
    error_message = "Each must be an IPv4 network, such as 172.16.4.0/24."
  }
}

variable "active_tunnel" {
  type        = string
  default     = "both"
  description = "The tunnel that all subnets prefer. With both, each route table prefers its own gateway. Only with two tunnels"
  validation {
    condition     = contains(["both", "tunnel-1", "tunnel-2"], var.active_tunnel)
    error_message = "It must be both, tunnel-1 or tunnel-2."
  }
}

variable "two_tables" {
  type        = bool
  default     = null
  description = "Set it to true if route_table_2 is a resource of the same configuration: the plan can't know then that it is not empty"
}

variable "create_routes" {
  type        = bool
  default     = null
  description = "Whether the module has the routes to data_centre_network. Write true when the tunnels are up. A new installation has none"
}

variable "owner_role" {
  type        = string
  default     = ""
  description = "If the route tables belong to another account, the ARN of the role there. Their owner creates it after this module"
  validation {
    condition     = can(regex("^(arn:[a-z-]+:iam::[0-9]{12}:role/[A-Za-z0-9_+=,.@/-]{1,256})?$", var.owner_role))
    error_message = "It must be the ARN of a role, or empty."
  }
}

variable "external_id" {
  type        = string
  default     = ""
  description = "The external id that owner_role asks for, if any"
  validation {
    condition     = can(regex("^([A-Za-z0-9_+=,.@:/-]{2,256})?$", var.external_id))
    error_message = "It must have 2 to 256 letters, digits and _+=,.@:/-, or be empty."
  }
}

variable "data_centre_network" {
  type        = string
  description = "The IPv4 network of the data centre"
  validation {
    condition     = can(cidrnetmask(var.data_centre_network))
    error_message = "It must be an IPv4 network, such as 10.10.0.0/16."
  }
}

variable "router_1" {
  type        = string
  description = "The public address of the router at the far end of the first tunnel"
  validation {
    condition     = can(cidrnetmask("${var.router_1}/32"))
    error_message = "It must be an IPv4 address, such as 52.50.130.77."
  }
}

variable "router_2" {
  type        = string
  default     = ""
  description = "The same for the second tunnel. It can be the same router. If empty, the gateways share one tunnel and one address"
  validation {
    condition     = var.router_2 == "" || can(cidrnetmask("${var.router_2}/32"))
    error_message = "It must be an IPv4 address, such as 52.50.130.77, or empty."
  }
}

variable "inside_1" {
  type        = string
  default     = "169.254.100"
  description = "The addresses in the first tunnel without their last number, which is 1 for the router and 2 for the gateway"
  validation {
    condition     = can(cidrnetmask("${var.inside_1}.0/30"))
    error_message = "It must be three numbers, such as 169.254.100."
  }
}

variable "inside_2" {
  type        = string
  default     = "169.254.200"
  description = "The same for the second tunnel"
  validation {
    condition     = can(cidrnetmask("${var.inside_2}.0/30"))
    error_message = "It must be three numbers, such as 169.254.200."
  }
}

variable "legacy_routers" {
  type        = bool
  default     = false
  description = "Whether the routers know only IKEv1 with weak algorithms"
}

variable "detours" {
  type        = bool
  default     = true
  description = "Whether a gateway sends its packets through the other one at once while its own tunnel fails. Only with two tunnels"
}

variable "bfd" {
  type        = bool
  default     = true
  description = "Whether the gateways offer BFD to the routers. A router without it loses nothing by that. Only with two tunnels"
}

variable "asn" {
  type        = string
  default     = ""
  description = "For BGP with the routers: the AS number of the gateways. Only with two tunnels"
  validation {
    condition     = can(regex("^([1-9][0-9]{0,9})?$", var.asn))
    error_message = "Must be a number, such as 64512, or empty."
  }
}

variable "peer_asn" {
  type        = string
  default     = ""
  description = "For BGP: the AS number of the routers"
  validation {
    condition     = can(regex("^([1-9][0-9]{0,9})?$", var.peer_asn))
    error_message = "Must be a number, such as 65000, or empty."
  }
}

variable "peer_neighbors" {
  type        = list(string)
  default     = []
  description = "For BGP with two routers: the neighbour of each within the site. It is the other router, or a core router"
  validation {
    condition     = can(regex("^([0-9.]{7,15},[0-9.]{7,15})?$", join(",", var.peer_neighbors)))
    error_message = "Must be two IPv4 addresses, or empty."
  }
}

variable "data_centre_host" {
  type        = string
  default     = ""
  description = "A host in data_centre_network that answers pings. The witness then checks the whole way there and back. Needs probe_network"
  validation {
    condition     = var.data_centre_host == "" || can(cidrnetmask("${var.data_centre_host}/32"))
    error_message = "It must be an IPv4 address, such as 10.10.3.10, or empty."
  }
}

variable "probe_network" {
  type        = string
  default     = ""
  description = "For data_centre_host: a free /28 in vpc_network. It becomes a subnet with route_table_1, from which the witness pings"
  validation {
    condition     = var.probe_network == "" || try(cidrnetmask(var.probe_network), "") == "255.255.255.240"
    error_message = "It must be a network such as 172.16.255.0/28, or empty."
  }
}

variable "spoke_network_1" {
  type        = string
  default     = ""
  description = "A further network that uses the tunnels, such as a VPC behind a transit gateway"
  validation {
    condition     = var.spoke_network_1 == "" || can(cidrnetmask(var.spoke_network_1))
    error_message = "It must be an IPv4 network, such as 172.17.0.0/16, or empty."
  }
}

variable "spoke_network_2" {
  type        = string
  default     = ""
  description = "A second one"
  validation {
    condition     = var.spoke_network_2 == "" || can(cidrnetmask(var.spoke_network_2))
    error_message = "It must be an IPv4 network, such as 172.17.0.0/16, or empty."
  }
}

variable "spoke_network_3" {
  type        = string
  default     = ""
  description = "A third one. For more, name a network that contains several"
  validation {
    condition     = var.spoke_network_3 == "" || can(cidrnetmask(var.spoke_network_3))
    error_message = "It must be an IPv4 network, such as 172.17.0.0/16, or empty."
  }
}

variable "package" {
  type        = string
  description = "The address of the .deb or .rpm of Route Arbiter"
  validation {
    condition     = can(regex("^(https|s3)://[A-Za-z0-9._~:/?=&%+@-]+$", var.package))
    error_message = "It must begin with https:// or s3://, and have no spaces."
  }
}

variable "package_sha256" {
  type        = string
  description = "The SHA-256 of the package, as sha256sum prints it"
  validation {
    condition     = can(regex("^[0-9a-f]{64}$", var.package_sha256))
    error_message = "It must have 64 digits from 0 to f, in lower case."
  }
}

variable "image" {
  type        = string
  default     = "/aws/service/debian/release/12/latest/amd64"
  description = "The SSM parameter with the id of the image. In China the default stands for Amazon Linux 2023"
}

variable "alarms" {
  type        = string
  default     = ""
  description = "The e-mail address or the ARN of the SNS topic that gets the alarms"
  validation {
    condition     = can(regex("^([^ @:]+@[^ @:]+|arn:[a-z-]+:sns:[a-z0-9-]+:[0-9]{12}:[A-Za-z0-9_-]+)?$", var.alarms))
    error_message = "It must be an e-mail address, the ARN of a topic, or empty."
  }
}

variable "mirror" {
  type        = string
  default     = ""
  description = "A mirror with the folders debian and debian-security, or ubuntu. Empty for that of the image"
  validation {
    condition     = can(regex("^(https?://[A-Za-z0-9._~:/%-]+)?$", var.mirror))
    error_message = "It must begin with http:// or https://, or be empty."
  }
}

variable "volume_key" {
  type        = string
  default     = null
  description = "The ARN of your own KMS key for the volumes. Necessary if it is the default key of the account"
  validation {
    condition     = var.volume_key == null || can(regex("^arn:[a-z-]+:kms:[a-z0-9-]+:[0-9]{12}:key/[A-Za-z0-9-]+$", var.volume_key))
    error_message = "It must be the ARN of a key, and not of an alias."
  }
}

variable "gateway_type" {
  type        = string
  default     = "t3.small"
  description = "The instance type of the gateways. It limits their bandwidth. After a change of any type, run arbiter-stack renew"
}

variable "gateway_1_type" {
  type        = string
  default     = null
  description = "The instance type of the first gateway, if it is not gateway_type"
}

variable "gateway_2_type" {
  type        = string
  default     = null
  description = "The instance type of the second gateway, if it is not gateway_type"
}

variable "witness_type" {
  type        = string
  default     = "t3.micro"
  description = "The instance type of the witness"
}

variable "operator_network" {
  type        = string
  description = "The IPv4 network from which people use arbiterctl and SSH"
  validation {
    condition     = can(cidrnetmask(var.operator_network))
    error_message = "It must be an IPv4 network, such as 198.51.100.7/32."
  }
}

variable "key_name" {
  type        = string
  default     = null
  description = "An EC2 key pair for SSH. Without one nobody can log in"
}
