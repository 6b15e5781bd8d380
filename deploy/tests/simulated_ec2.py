"""Corrects moto's EC2 in this process, where it is kinder than the real one or tells less. Importing this module does that."""

import contextlib
import functools
import ipaddress
import itertools
import os
import threading

from moto.core import DEFAULT_ACCOUNT_ID
from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models import ec2_backends, elastic_ip_addresses, elastic_network_interfaces
from moto.ec2.models.amis import Ami
from moto.ec2.models.availability_zones_and_regions import RegionsAndZonesBackend, Zone
from moto.ec2.models.elastic_ip_addresses import ElasticAddress
from moto.ec2.models.instance_types import INSTANCE_TYPE_OFFERINGS
from moto.ec2.models.instances import Instance, InstanceBackend, InstanceState
from moto.ec2.models.route_tables import Route
from moto.ec2.responses.elastic_ip_addresses import ElasticIPAddresses
from moto.ec2.responses.instances import InstanceResponse
from moto.ec2.responses.route_tables import RouteTables

REGION = os.environ.get("ARBITER_TEST_REGION", "eu-west-1")
PARTITION, DOMAIN = ("aws-cn", "amazonaws.com.cn") if REGION.startswith("cn-") else ("aws", "amazonaws.com")

# The only other region that the account has enabled.
OTHER_REGION = "cn-northwest-1" if REGION.startswith("cn-") else "eu-central-1"

# moto does not take the size of a volume from its image.
IMAGE_GIB = 8

# No node starts on it.
BAD_IMAGE = "ami-00000bad"

# Set while EC2 moves no route.
busy = threading.Event()

# The ids of the instances that have a machine. Such an instance is `shutting-down` until somebody calls `end`.
powered = set()

# The ids of all instances that were ever stopped.
stopped = []


def backend(region: str = REGION):
    return ec2_backends[DEFAULT_ACCOUNT_ID][region]


def register_image(image: str, name: str = "debian-12-amd64") -> str:
    backend().amis[image] = Ami(backend(), image, name=name, architecture="x86_64", root_device_name="/dev/xvda")
    return image


def corrects(owner: type):
    """Replaces the method that has the name of the function. The function gets the original first."""

    def replace(function):
        original = getattr(owner, function.__name__)
        setattr(owner, function.__name__, functools.wraps(original)(lambda *words, **more: function(original, *words, **more)))

    return replace


@corrects(RegionsAndZonesBackend)
def describe_regions(original, ec2, names: list[str] | None = None):
    """EC2 lists only the enabled regions of the account's partition."""
    return original(ec2, names or [REGION, OTHER_REGION])


# moto knows no instance types in China, and only two of Beijing's three zones.
backend().zones["cn-north-1"][2:] = [Zone("cn-north-1c", "cn-north-1", "cnn1-az4")]
for offerings in INSTANCE_TYPE_OFFERINGS.values():
    offerings.setdefault(REGION, [it | {"Location": it["Location"].replace("eu-west-1", REGION)} for it in offerings["eu-west-1"]])

# moto's own addresses are random, and its Elastic IPs are on loopback.
elastic = itertools.count(238)
elastic_ip_addresses.random_ip = lambda: str(ipaddress.ip_address("54.223.192.0") + next(elastic))
private = itertools.cycle(range(10, 250))
elastic_network_interfaces.random_private_ip = lambda it: str(ipaddress.ip_network(it)[4 if it.endswith("/28") else next(private)])

Route.origin = property(lambda it: getattr(it, "made_by", "CreateRouteTable" if it.local else "CreateRoute"))
Route.state = property(lambda it: "blackhole" if it.interface and not it.interface.instance else "active")
Instance.network_interfaces = property(lambda it: [one for one in it.nics.values() if one.instance is it])
ElasticAddress.private_ip_address = property(lambda it: it.arrives_at if it.eni else None)


@contextlib.contextmanager
def propagating(table: str, destination: str, gateway: str):
    """The table has a propagated route while the block runs. moto can't have a static one beside it."""
    found = backend().route_tables[table]
    route = Route(found, destination, None, gateway=backend().get_vpn_gateway(gateway))
    route.made_by = "EnableVgwRoutePropagation"
    found._routes[route.id] = route
    yield
    del found._routes[route.id]


@corrects(RouteTables)
def replace_route(original, call):
    call.error_on_dryrun()
    if busy.is_set():
        raise EC2ClientError("RequestLimitExceeded", "Request limit exceeded.")
    return original(call)


@corrects(ElasticIPAddresses)
def associate_address(original, call):
    """moto ignores the private address."""
    call.error_on_dryrun()
    interface = call.ec2_backend.get_network_interface(call._get_param("NetworkInterfaceId"))
    [address] = call.ec2_backend.address_by_allocation([call._get_param("AllocationId")])
    wanted, own = call._get_param("PrivateIpAddress") or interface.private_ip_address, interface.public_ip
    if wanted not in [it["PrivateIpAddress"] for it in interface.private_ip_addresses]:
        raise EC2ClientError("InvalidParameterValue", f"{interface.id} does not have {wanted}")
    address.arrives_at = wanted
    answer = original(call)
    if wanted != interface.private_ip_address:
        interface.public_ip = own
    public = {(it.eni, it.private_ip_address): it for it in call.ec2_backend.addresses}
    for one in list(call.ec2_backend.enis.values()):
        for entry in one.private_ip_addresses:
            it = public.get((one, entry["PrivateIpAddress"]))
            entry["Association"] = it and {"PublicIp": it.public_ip, "AllocationId": it.id, "IpOwnerId": DEFAULT_ACCOUNT_ID}
    return answer


def require_free(interface):
    if interface.instance:
        raise EC2ClientError("InvalidNetworkInterface.InUse", f"{interface.id} is in use")


@corrects(InstanceBackend)
def run_instances(original, ec2, *words, **more):
    for wanted in more["nics"]:
        if "NetworkInterfaceId" not in wanted:
            wanted["NetworkInterfaceId"] = ec2.create_network_interface(ec2.get_subnet(wanted["SubnetId"]), None).id
        interface = ec2.get_network_interface(wanted["NetworkInterfaceId"])
        require_free(interface)
        more["placement"] = interface.availability_zone
    return original(ec2, *words, **more)


@corrects(InstanceResponse)
def _validate_block_device_mapping(original, _, mapping):
    return original(mapping | {"Ebs": {"VolumeSize": IMAGE_GIB} | mapping["Ebs"]})


@corrects(Instance)
def add_block_device(original, instance, size, *words, **more):
    return original(instance, size or IMAGE_GIB, *words, **more)


@corrects(Instance)
def attach_eni(original, instance, interface, index):
    require_free(interface)
    if instance.nics and interface.availability_zone != instance.availability_zone:
        raise EC2ClientError("InvalidParameterCombination", f"{interface.id} is not in the zone of {instance.id}")
    return original(instance, interface, index)


@corrects(Instance)
def stop(original, instance):
    if instance.state in ("shutting-down", "terminated"):
        raise EC2ClientError("IncorrectInstanceState", f"{instance.id} is {instance.state}")
    stopped.append(instance.id)
    return original(instance)


terminate_at_once = Instance.terminate


@corrects(Instance)
def terminate(_, instance):
    before = instance.instance_state
    if instance.state not in ("shutting-down", "terminated"):
        instance._state = InstanceState("shutting-down", 32)
        if instance.id not in powered:
            threading.Timer(0.05, end, [instance]).start()
    return before


def end(instance: Instance):
    """The instance is `terminated`, and its interfaces are free."""
    terminate_at_once(instance)
    for interface in instance.network_interfaces:
        interface.attachment_id, interface.instance, interface.status = None, None, "available"
