"""Simulates AWS and a Debian mirror for `production.py`, with the names and the TLS of the real ones.

moto answers for AWS. This module adds what only matters with packets and real programs: addresses that can be routed, dry runs of
`ReplaceRoute` and a time when EC2 refuses it, the lifetime of a token of the metadata service, and the URL to which the first boots report.
"""

import ipaddress
import itertools
import json
import logging
import ssl
import subprocess
import threading
from pathlib import Path

from moto.core import DEFAULT_ACCOUNT_ID
from moto.ec2.exceptions import EC2ClientError
from moto.ec2.models import ec2_backends, elastic_ip_addresses, elastic_network_interfaces
from moto.ec2.responses.route_tables import RouteTables
from moto.server import DomainDispatcherApplication, MotoRequestHandler, create_backend_app
from werkzeug.serving import make_server
from werkzeug.utils import send_file
from werkzeug.wrappers import Response

# Set while EC2 moves no route.
busy = threading.Event()

REGION = "eu-west-1"
BUCKET = "my-releases"
WAIT_CONDITION = f"cloudformation-waitcondition-{REGION}.s3.{REGION}.amazonaws.com"
HOSTS = [f"{service}.{REGION}.amazonaws.com" for service in ("cloudformation", "ec2", "logs", "s3", "ssm", f"{BUCKET}.s3")]
HOSTS.append(WAIT_CONDITION)
SIGNAL_URL = f"https://{WAIT_CONDITION}/ready?a=1&b=2"

# Without `basicConstraints`: the certificate is no authority, so clients accept it as that of a server.
CERTIFICATE = f"""
[req]
distinguished_name = name
x509_extensions = extensions
prompt = no
[name]
CN = AWS of the test
[extensions]
subjectAltName = DNS:*.{REGION}.amazonaws.com, DNS:*.s3.{REGION}.amazonaws.com
"""


class Aws:
    """Answers on ports 80 and 443 of an address, as long as this process runs."""

    def __init__(self, address: str, folder: Path, mirror: Path):
        self.mirror = mirror
        self.signals = []
        self.certificate = folder / "aws.crt"
        self.moto = DomainDispatcherApplication(create_backend_app)
        correct_moto()
        (folder / "aws.cnf").write_text(CERTIFICATE)
        make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 -config aws.cnf"
        subprocess.run([*make.split(), "-keyout", "aws.key", "-out", "aws.crt"], cwd=folder, check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.certificate, folder / "aws.key")
        logging.getLogger("werkzeug").setLevel(logging.ERROR)
        for port, context in ((80, None), (443, tls)):
            server = make_server(address, port, self, threaded=True, ssl_context=context, request_handler=MotoRequestHandler)
            threading.Thread(target=server.serve_forever, daemon=True).start()

    def names(self) -> list[str]:
        """All hosts that this simulates."""
        return HOSTS + [host.name for host in self.mirror.iterdir()]

    def __call__(self, environ, start_response):
        host, path = environ["HTTP_HOST"], environ["PATH_INFO"]
        if host == WAIT_CONDITION:
            self.signals.append(json.loads(environ["wsgi.input"].read(int(environ["CONTENT_LENGTH"]))))
            return Response()(environ, start_response)
        if (self.mirror / host).is_dir():
            file = self.mirror / host / path.lstrip("/")
            answer = send_file(file, environ, "application/octet-stream") if file.is_file() else Response(status=404)
            return answer(environ, start_response)

        def start(status, headers, *more):
            lifetime = [("x-aws-ec2-metadata-token-ttl-seconds", "21600")] if path == "/latest/api/token" else []
            return start_response(status, headers + lifetime, *more)

        return self.moto(environ, start)


def correct_moto():
    """moto's own addresses are random, and its Elastic IPs are on loopback."""
    elastic = itertools.count(238)
    elastic_ip_addresses.random_ip = lambda: f"54.223.192.{next(elastic)}"
    private = itertools.count(10)

    def private_address(network: str) -> str:
        return str(ipaddress.ip_network(network)[4 if network.endswith("/28") else next(private)])

    elastic_network_interfaces.random_private_ip = private_address
    replace = RouteTables.replace_route

    def replace_route(self):
        self.error_on_dryrun()
        if busy.is_set():
            raise EC2ClientError("RequestLimitExceeded", "Request limit exceeded.")
        return replace(self)

    RouteTables.replace_route = replace_route


def routes(destination: str) -> dict[str, str]:
    """The private address to which each route table sends packets for the destination."""
    tables = ec2_backends[DEFAULT_ACCOUNT_ID][REGION].route_tables.values()
    found = {table.id: route for table in tables for route in table.routes if route.destination_cidr_block == destination}
    return {table: route.interface.private_ip_address for table, route in found.items() if route.interface}
