"""An account that others use too: what else it has, and what moto does not answer or refuse."""

import io
import ipaddress
import json
from xml.sax.saxutils import escape

import simulated_ec2
from simulated_ec2 import REGION
from stack_resources import client
from werkzeug.wrappers import Request, Response

# The subnets that use each route table.
PRIVATE_SUBNETS = {"RouteTable1": "172.16.10.0/24", "RouteTable2": "172.16.4.0/24"}

# Its one subnet has the main route table, which does not lead to the data centre.
SECOND_BLOCK, SECOND_SUBNET = "100.64.0.0/16", "100.64.1.0/24"

# The first words of the calls that change nothing.
READS = ("Describe", "Get", "List", "Simulate")

# Amazon Linux has the SSM Agent, and Debian does not.
AMAZON_LINUX = "ami-0000a12023"

# EC2's two answers while it learns of an instance profile, and then of its role.
LAG_OF_IAM = ("Value (a) for parameter iamInstanceProfile.name is invalid. Invalid IAM Instance Profile name",
              'IAM Instance Profile "a" has no associated IAM Roles')

DECISION = "<member><EvalActionName>{}</EvalActionName><EvalDecision>{}</EvalDecision></member>"


def refusal(code: str, message: str) -> Response:
    """The clients of EC2 and IAM each find their own element in it."""
    error = f"<Error><Code>{code}</Code><Message>{escape(message)}</Message></Error>"
    return Response(f"<Response><Errors>{error}</Errors>{error}</Response>", status=400)


class Front:
    """Stands before moto."""

    def __init__(self, moto):
        self.moto = moto
        # The actions that the caller may not use, and those that fail although a dry run succeeds.
        self.denied, self.failing = set(), set()
        # The regions in which the organization denies all calls.
        self.denied_regions = set()
        # The actions that report success and do nothing.
        self.ignored = set()
        # The ids of the instances that Systems Manager knows from the start.
        self.managed = set()
        self.changes = []
        # What EC2 still says about each new instance profile, in this order, until IAM's changes have reached it.
        self.lag = []

    def __call__(self, environ, start_response):
        body = Request(environ).get_data()
        answer = self.answer(Request(environ | {"wsgi.input": io.BytesIO(body)})) or self.moto
        return answer(environ | {"wsgi.input": io.BytesIO(body)}, start_response)

    def answer(self, request: Request) -> Response | None:
        if request.headers.get("X-Amz-Target") == "AmazonSSM.DescribeInstanceInformation":
            [wanted] = json.loads(request.get_data())["Filters"]
            known = [{"InstanceId": it, "PingStatus": "Online"} for it in wanted["Values"] if self.is_managed(it)]
            return Response(json.dumps({"InstanceInformationList": known}))

        form = request.form
        action = form.get("Action")
        is_in_denied_region = any(f"/{it}/" in request.headers.get("Authorization", "") for it in self.denied_regions)
        if action in self.denied or is_in_denied_region:
            return refusal("UnauthorizedOperation", f"You are not authorized to perform {action}")
        if action == "SimulatePrincipalPolicy":
            return self.simulation([value for name, value in form.items() if name.startswith("ActionNames.")])
        if not action or action.startswith(READS):
            return None
        if form.get("DryRun") == "true":
            return refusal("DryRunOperation", "Request would have succeeded, but DryRun flag is set")

        if action in ("RunInstances", "AssociateIamInstanceProfile") and self.lag:
            return refusal("InvalidParameterValue", self.lag.pop(0))

        self.changes.append(action)
        if action in self.failing:
            return refusal("Blocked", f"{action} fails in this test")
        if action in self.ignored:
            return Response(f"<{action}Response><return>true</return></{action}Response>")
        if action == "DeleteSecurityGroup" and self.is_in_use(form["GroupId"]):
            return refusal("DependencyViolation", f"resource {form['GroupId']} has a dependent object")
        return None

    def simulation(self, actions: list[str]) -> Response:
        results = "".join(DECISION.format(it, "implicitDeny" if it.partition(":")[2] in self.denied else "allowed") for it in actions)
        result = f"<SimulatePrincipalPolicyResult><EvaluationResults>{results}</EvaluationResults></SimulatePrincipalPolicyResult>"
        return Response(f"<SimulatePrincipalPolicyResponse>{result}</SimulatePrincipalPolicyResponse>")

    def is_in_use(self, group: str) -> bool:
        return any(group == it.id for interface in list(simulated_ec2.backend().enis.values()) for it in interface.group_set)

    def is_managed(self, instance: str) -> bool:
        """A new instance needs the agent, and a role that lets it report and open sessions."""
        ec2 = simulated_ec2.backend()
        association = ec2.iam_instance_profile_associations.get(instance)
        if instance in self.managed or not association:
            return instance in self.managed
        [role] = association.iam_instance_profile.roles
        allowed = "".join(role.policies.values())
        may_report = "ssm:UpdateInstanceInformation" in allowed and "ssmmessages:OpenDataChannel" in allowed
        return may_report and ec2.get_instance(instance).image_id == AMAZON_LINUX


def furnish(url: str, parameters: dict) -> dict:
    """Adds private subnets, a second CIDR block and a public load balancer to the surroundings that have these parameters.

    Returns the id of each new subnet by its network.
    """
    ec2, vpc = client("ec2", url), parameters["Vpc"]
    ec2.associate_vpc_cidr_block(VpcId=vpc, CidrBlock=SECOND_BLOCK)
    subnets = {}
    for network, zone in zip((*PRIVATE_SUBNETS.values(), SECOND_SUBNET), "aba", strict=True):
        subnets[network] = ec2.create_subnet(VpcId=vpc, CidrBlock=network, AvailabilityZone=REGION + zone)["Subnet"]["SubnetId"]
    for table, network in PRIVATE_SUBNETS.items():
        ec2.associate_route_table(RouteTableId=parameters[table], SubnetId=subnets[network])

    for name in ("Gateway1Subnet", "Gateway2Subnet", "WitnessSubnet"):
        add_zone_of_load_balancer(ec2, parameters[name])
    return subnets


def address_of_load_balancer(ec2, subnet: str) -> str:
    """The first one that AWS does not keep."""
    [found] = ec2.describe_subnets(SubnetIds=[subnet])["Subnets"]
    return str(ipaddress.ip_network(found["CidrBlock"])[4])


def add_zone_of_load_balancer(ec2, subnet: str):
    """moto's load balancers have neither interfaces nor public addresses."""
    wanted = {"PrivateIpAddress": address_of_load_balancer(ec2, subnet), "Description": "ELB app/shop/50dc6c495c0c9188"}
    interface = ec2.create_network_interface(SubnetId=subnet, **wanted)["NetworkInterface"]["NetworkInterfaceId"]
    allocation = ec2.allocate_address()["AllocationId"]
    ec2.associate_address(AllocationId=allocation, NetworkInterfaceId=interface)

    backend = simulated_ec2.backend()
    backend.enis[interface].status = "in-use"
    [address] = backend.address_by_allocation([allocation])
    address.service_managed = "alb"


def contents(url: str) -> set[str]:
    """One line for each thing in the account that `aws.sh` could change."""
    ec2, iam = client("ec2", url), client("iam", url)
    lines = set()

    instances = [it for reservation in ec2.describe_instances()["Reservations"] for it in reservation["Instances"]]
    for instance in [it for it in instances if it["State"]["Name"] != "terminated"]:
        lines.add(f"{instance['InstanceId']} with {instance.get('IamInstanceProfile', {}).get('Arn')}, {instance.get('Tags')}")
    for interface in ec2.describe_network_interfaces()["NetworkInterfaces"]:
        lines.add(f"{interface['NetworkInterfaceId']} in {sorted(it['GroupName'] for it in interface['Groups'])}")
    for group in ec2.describe_security_groups()["SecurityGroups"]:
        lines.add(f"{group['GroupName']}: {group['IpPermissions']}, {group['IpPermissionsEgress']}")
    for table in ec2.describe_route_tables()["RouteTables"]:
        routes = sorted((it["DestinationCidrBlock"], it.get("NetworkInterfaceId") or it["GatewayId"]) for it in table["Routes"])
        lines.add(f"{table['RouteTableId']}: {routes}, {table['Tags']}")
    lines |= {f"{it['AllocationId']} on {it.get('NetworkInterfaceId')}" for it in ec2.describe_addresses()["Addresses"]}

    for role in [it["RoleName"] for it in iam.list_roles()["Roles"]]:
        lines.add(f"role {role}: {iam.list_role_policies(RoleName=role)['PolicyNames']}")
    for profile in iam.list_instance_profiles()["InstanceProfiles"]:
        lines.add(f"profile {profile['InstanceProfileName']}: {[it['RoleName'] for it in profile['Roles']]}")
    return lines
