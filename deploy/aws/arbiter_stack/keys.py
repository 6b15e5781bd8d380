"""Uses the keys that the nodes keep in SSM, for the stack and the module alike. secrets.bash names them."""

from __future__ import annotations

import json
import re
import tempfile
from pathlib import Path

from . import programs
from .programs import Stop, arbiterctl, interface, parameter, say

HOLDERS = ("node-1", "node-2", "node-3")
END_OF_CERTIFICATE = "-----END CERTIFICATE-----\n"


def read(cluster: str, name: str) -> str:
    path = f"/route-arbiter/{cluster}/{name}"
    if not (found := parameter(path)):
        raise Stop(f"this region has no SSM parameter {path}. Check the name and AWS_REGION, or wait for the first boots")
    return str(found["Value"])


def save(file: Path, text: str) -> str:
    file.touch(mode=0o600)
    file.write_text(text, encoding="utf-8")
    return str(file)


def public_endpoint(cluster: str) -> str:
    """A stack that has failed has no outputs, so this asks EC2."""
    interfaces = dict.fromkeys(re.findall(r'interface = "(eni-\w+)"', read(cluster, "cluster.toml")))
    return ",".join(f"{interface(it)['Association']['PublicIp']}:7400" for it in interfaces)


def as_first_admin(cluster: str, folder: Path) -> list[str]:
    """The options of arbiterctl."""
    certificate, end, key = read(cluster, "admin.identity").partition(END_OF_CERTIFICATE)
    own = ["--certificate", save(folder / "own.crt", certificate + end), "--key", save(folder / "own.key", key)]
    nodes = [save(folder / it, read(cluster, f"{it}.public")) for it in HOLDERS]
    arbiterctl("pki", "trust", "--folder", str(folder), *nodes)
    return [*own, "--ca", str(folder / "ca.crt")]


def log_in(cluster: str, person: str, endpoint: str | None) -> None:
    """The key of the first admin only makes a token, and does not stay on this host."""
    endpoint = endpoint or public_endpoint(cluster)
    if parameter(f"/route-arbiter/{cluster}/ca.crt"):
        say(f"{cluster} has a CA. Use your certificate from it, and ARBITER_ENDPOINT={endpoint}")
        return

    nodes = ["--endpoint", endpoint, "--timeout", "60s"]
    with tempfile.TemporaryDirectory() as folder:
        admin = as_first_admin(cluster, Path(folder))
        try:
            token = arbiterctl("access", "grant", person, "--role", "admin", "--valid-for", "10m", *nodes, *admin)
        except Stop as error:
            raise Stop(f"{error}\n  Run `arbiter-stack login {cluster}` on a host in the stack's OperatorNetwork") from error
    say(programs.run("arbiterctl", "access", "accept", *nodes, given=token).strip())


def require_valid_viewer(cluster: str) -> None:
    """With a CA, a first boot asks the other nodes with this certificate. It can expire long after `arbiterctl pki publish`."""
    if not (found := parameter(f"/route-arbiter/{cluster}/viewer-boot.crt")):
        return

    with tempfile.TemporaryDirectory() as folder:
        file = save(Path(folder, "viewer-boot.crt"), found["Value"])
        shown = json.loads(programs.run("arbiterctl", "pki", "show", file, "-o", "json", good=(0, 3)))
    if any(certificate["ended"] for certificate in shown["certificates"]):
        steps = f"Issue it again, and run `arbiterctl pki publish {cluster}` and `arbiter-stack encrypt {cluster}`"
        raise Stop(f"the certificate of viewer/boot in SSM has expired, and a new instance needs it. {steps}")


def render_routers(cluster: str, out: str) -> None:
    configuration = read(cluster, "cluster.toml")
    with tempfile.TemporaryDirectory() as folder:
        for secret in set(re.findall(r'secret = "(tunnel-\d\.psk)"', configuration)):
            save(Path(folder, secret), read(cluster, secret))
        say(arbiterctl("tunnels", "render", "--out", out, save(Path(folder, "cluster.toml"), configuration)).strip())
