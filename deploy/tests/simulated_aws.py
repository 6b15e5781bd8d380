"""Simulates AWS and a Debian mirror for `production.py`, with the names and the TLS of the real ones.

This module adds what only real programs need: the metadata service, the URL to which the first boots report, and a webhook of Slack.
"""

import copy
import json
import ssl
import subprocess
from pathlib import Path

import simulated_ec2
from moto.core import DEFAULT_ACCOUNT_ID
from moto.ssm.models import ssm_backends
from simulated_cloudformation import CloudFormation, serve
from simulated_ec2 import DOMAIN, OTHER_REGION, REGION
from stack_resources import WAIT_CONDITION
from werkzeug.utils import send_file
from werkzeug.wrappers import Request, Response

BUCKET = "my-releases"
HOSTS = [f"{service}.{REGION}.{DOMAIN}" for service in ("cloudformation", "ec2", "logs", "s3", "sns", "ssm", "sts", f"{BUCKET}.s3")]
IAM, SLACK = "iam.amazonaws.com", "hooks.slack.com"
HOSTS += [f"ec2.{OTHER_REGION}.{DOMAIN}", WAIT_CONDITION, IAM, SLACK]
WEBHOOK = f"https://{SLACK}/services/of/the/test"
DEBIAN_IMAGE = "/aws/service/debian/release/12/latest/amd64"
# The same files as Debian's own mirror, within the region.
MIRROR = f"my-mirror.s3.{REGION}.{DOMAIN}"
TOKEN_LIFETIME = "x-aws-ec2-metadata-token-ttl-seconds"

# Without `basicConstraints`: the certificate is no authority, so clients accept it as that of a server.
CERTIFICATE = f"""
[req]
distinguished_name = name
x509_extensions = extensions
prompt = no
[name]
CN = AWS of the test
[extensions]
subjectAltName = DNS:*.{REGION}.{DOMAIN}, DNS:*.s3.{REGION}.{DOMAIN}, DNS:*.{OTHER_REGION}.{DOMAIN}, DNS:{IAM}, DNS:{SLACK}
"""


def publish_image(name: str, image: str):
    """moto lacks Debian's public parameter, and no call may write below /aws."""
    ssm = ssm_backends[DEFAULT_ACCOUNT_ID][REGION]
    parameter = copy.copy(ssm._parameters["/aws/service/ami-amazon-linux-latest/amzn2-ami-hvm-x86_64-gp2"][-1])
    parameter.name, parameter.value = name, image
    ssm._parameters[name] = [parameter]


class Aws:
    """Answers on ports 80 and 443 of an address, as long as this process runs."""

    def __init__(self, address: str, folder: Path, mirror: Path):
        self.mirror = mirror
        self.certificate = folder / "aws.crt"
        self.services = CloudFormation()
        self.signals = self.services.resources.signals = []
        # The Spot notice of each instance that has one.
        self.notices = {}
        self.messages = []
        (folder / "aws.cnf").write_text(CERTIFICATE)
        make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 5000 -config aws.cnf"
        subprocess.run([*make.split(), "-keyout", "aws.key", "-out", "aws.crt"], cwd=folder, check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.certificate, folder / "aws.key")
        serve(self, address, 80)
        serve(self, address, 443, tls)

    def names(self) -> list[str]:
        """All hosts that this simulates."""
        return HOSTS + [host.name for host in self.mirror.iterdir()]

    def __call__(self, environ, start_response):
        host, path = environ["HTTP_HOST"], environ["PATH_INFO"]
        if host == WAIT_CONDITION:
            self.signals.append(json.loads(environ["wsgi.input"].read(int(environ["CONTENT_LENGTH"]))))
            return Response()(environ, start_response)
        if f"https://{host}{path}" == WEBHOOK:
            self.messages.append(Request(environ).get_json()["text"])
            return Response("ok")(environ, start_response)
        if host == MIRROR:
            [host] = [it.name for it in self.mirror.iterdir()]
        if (self.mirror / host).is_dir():
            file = self.mirror / host / path.lstrip("/")
            answer = send_file(file, environ, "application/octet-stream") if file.is_file() else Response(status=404)
            return answer(environ, start_response)
        answer = self.metadata(Request(environ)) if path.startswith("/latest/") else self.services
        return answer(environ, start_response)

    def metadata(self, request: Request):
        """Only version 2, as the template demands. A token is good for one instance."""
        [instance] = [it.instance for it in list(simulated_ec2.backend().enis.values()) if it.private_ip_address == request.remote_addr]
        if request.path == "/latest/api/token":
            if request.method != "PUT" or TOKEN_LIFETIME not in request.headers:
                return Response(status=400)
            return Response(f"of-{instance.id}", headers={TOKEN_LIFETIME: request.headers[TOKEN_LIFETIME]})
        if request.headers.get("x-aws-ec2-metadata-token") != f"of-{instance.id}":
            return Response(status=401)
        item = request.path.removeprefix("/latest/meta-data/")
        if item.startswith("iam/"):
            return self.services.moto
        known = {"instance-id": instance.id, "placement/region": REGION, "spot/instance-action": self.notices.get(instance.id)}
        return Response(known[item]) if known.get(item) else Response(status=404)
