"""What else is in an account that people have been using: private subnets, a second CIDR block, and a public load balancer."""

import simulated_ec2
from stack_resources import client

# The subnets that use each route table.
PRIVATE_SUBNETS = {"RouteTable1": "172.16.10.0/24", "RouteTable2": "172.16.4.0/24"}

# Its one subnet has the main route table, which does not lead to the data centre.
SECOND_BLOCK, SECOND_SUBNET = "100.64.0.0/16", "100.64.1.0/24"


def furnish(url: str, parameters: dict) -> dict:
    """Adds to the surroundings that have these parameters. Returns the id of each new subnet by its network."""
    ec2, vpc = client("ec2", url), parameters["Vpc"]
    ec2.associate_vpc_cidr_block(VpcId=vpc, CidrBlock=SECOND_BLOCK)
    networks = (*PRIVATE_SUBNETS.values(), SECOND_SUBNET)
    subnets = {network: ec2.create_subnet(VpcId=vpc, CidrBlock=network)["Subnet"]["SubnetId"] for network in networks}
    for table, network in PRIVATE_SUBNETS.items():
        ec2.associate_route_table(RouteTableId=parameters[table], SubnetId=subnets[network])

    for name in ("Gateway1Subnet", "Gateway2Subnet", "WitnessSubnet"):
        add_zone_of_load_balancer(ec2, parameters[name])
    return subnets


def add_zone_of_load_balancer(ec2, subnet: str):
    """moto's load balancers have no public addresses."""
    interface = ec2.create_network_interface(SubnetId=subnet, Description="ELB app/shop/50dc6c495c0c9188")["NetworkInterface"]
    allocation = ec2.allocate_address()["AllocationId"]
    ec2.associate_address(AllocationId=allocation, NetworkInterfaceId=interface["NetworkInterfaceId"])
    [address] = simulated_ec2.backend().address_by_allocation([allocation])
    address.service_managed = "alb"
