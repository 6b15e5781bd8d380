"""Says what the security groups of an interface let in."""

import dataclasses


@dataclasses.dataclass(frozen=True)
class Rule:
    protocol: str
    ports: range
    # A network, or the id of a group.
    source: str


def rules_of(ec2, groups: list[str]) -> list[Rule]:
    """A prefix list gives one rule for each of its entries."""
    described = ec2.describe_security_groups(GroupIds=groups)["SecurityGroups"]
    permissions = [permission for group in described for permission in group["IpPermissions"]]
    return [Rule(it["IpProtocol"], ports_of(it), source) for it in permissions for source in sources_of(ec2, it)]


def ports_of(permission: dict) -> range:
    return range(permission["FromPort"], permission["ToPort"] + 1) if permission["IpProtocol"] in ("tcp", "udp") else range(65536)


def sources_of(ec2, permission: dict) -> list[str]:
    sources = [it["CidrIp"] for it in permission["IpRanges"]] + [it["GroupId"] for it in permission["UserIdGroupPairs"]]
    for prefix_list in permission["PrefixListIds"]:
        sources += [it["Cidr"] for it in ec2.get_managed_prefix_list_entries(PrefixListId=prefix_list["PrefixListId"])["Entries"]]
    return sources


def groups_of(ec2, interface: str) -> list[str]:
    [described] = ec2.describe_network_interfaces(NetworkInterfaceIds=[interface])["NetworkInterfaces"]
    return [group["GroupId"] for group in described["Groups"]]


def admitted(ec2, interface: str, protocol: str, port: int = 0) -> set[str]:
    """The sources of such packets that reach the interface."""
    rules = rules_of(ec2, groups_of(ec2, interface))
    return {rule.source for rule in rules if rule.protocol in (protocol, "-1") and port in rule.ports}
