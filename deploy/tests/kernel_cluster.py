"""The nodes of `kernel.py`. They have the stack's configuration, and run in the units of the package, with all their restrictions."""

import json
import os
import shutil
from pathlib import Path
from string import Template
from typing import Any

from kernel_hosts import EC2, SIDES, SITE, VPC, WITNESS, Host, Side
from systems import REPOSITORY, run

PROGRAMS = REPOSITORY / "bin"
UNITS = Path("/run/systemd/system")
NODES = {"gateway-1": "AKIDSTRONGSWAN1", "gateway-2": "AKIDSTRONGSWAN2", "witness": "AKIDWITNESS"}

# The only difference to the stack's configuration: one failover may follow the other within seconds.
FAILBACK_AFTER_S = 3
TIMING = f"""
[timing]
failback_after = "{FAILBACK_AFTER_S}s"
failback_max = "{FAILBACK_AFTER_S}s"
freeze_moves = 20
"""

ENVIRONMENT = f"""\
ARBITER_NODE={{node}}
AWS_ACCESS_KEY_ID={{key}}
AWS_SECRET_ACCESS_KEY=of-the-test
AWS_REGION=cn-north-1
AWS_EC2_METADATA_DISABLED=true
AWS_ENDPOINT_URL={EC2}
"""

# Puts a unit on its host.
ON_HOST = """
[Service]
NetworkNamespacePath=/proc/{pid}/ns/net
EnvironmentFile=
EnvironmentFile={folder}/etc/arbiter/node.env
BindReadOnlyPaths={folder}/etc/arbiter:/etc/arbiter
BindPaths={folder}/{state}:/var/lib/{state}
"""


def fill(template: str, **more: str) -> str:
    """A part of the stack's cluster.toml, with the defaults of its parameters."""
    values = {"Stack": "vpn", "DataCentreNetwork": SITE, "VpcNetwork": VPC, "LegacyRouters": "false", "Probed2": SIDES[1].inside}
    values |= {"Zone3": "cn-north-1c", "Address3": WITNESS, "Interface3": ""}
    values |= dict.fromkeys(("Role", "Spokes", "WholeWay", "Active", "Neighbor", "Receiver", "Bgp", "Forwarded"), "")
    for side in SIDES:
        own = {"Zone": side.zone, "Address": side.gateway, "Interface": side.interface, "Inside": side.inside}
        own |= {"RouteTable": side.table, "Public": side.elastic_ip, "Router": side.router}
        values |= {f"{name}{side.number}": value for name, value in own.items()}
    return Template((REPOSITORY / f"deploy/aws/{template}.toml.in").read_text()).substitute(values | more)


def subnet_of(side: Side) -> str:
    return f'\nsubnets = ["{side.private.rpartition(".")[0]}.0/24"]'


def stack_configuration(bfd: bool) -> str:
    text = fill(
        "cluster",
        Subnets=subnet_of(SIDES[0]),
        Route2=fill("route-2", Paths='["tunnel-2", "tunnel-1"]', Subnets=subnet_of(SIDES[1])),
        AddressOrTunnel2=fill("tunnel-2"),
        Sessions=fill("bfd") if bfd else "",
        Detour="\n[detour]",
    )
    return text.replace('mode = "observe"', 'mode = "act"') + TIMING


class Cluster:
    def __init__(self, folder: Path, configuration: str) -> None:
        self.folder = folder
        self.units: list[str] = []
        (folder / "cluster.toml").write_text(configuration)

        self.locally("pki", "init", "--cluster", "vpn")
        for who in ("node/1", "node/2", "node/3", "admin/test"):
            self.locally("pki", "issue", who)

        run("systemd-sysusers", str(REPOSITORY / "deploy/package/sysusers.conf"))
        Path("/etc/arbiter").mkdir(exist_ok=True)
        if not Path("/usr/bin/arbiterd").exists():
            os.link(PROGRAMS / "arbiterd", "/usr/bin/arbiterd")

    def locally(self, *words: str) -> str:
        """Runs a command of `arbiterctl` that needs no node."""
        return run(str(PROGRAMS / "arbiterctl"), *words, cwd=self.folder)

    def ask(self, *words: str) -> Any:
        """The answer of the cluster, whatever its exit code."""
        access = {"ARBITER_CA": "pki/ca.crt", "ARBITER_CERTIFICATE": "pki/admin-test.crt", "ARBITER_KEY": "pki/admin-test.key"}
        access |= {"ARBITER_ENDPOINT": f"{WITNESS}:7400"}
        command = f'{PROGRAMS}/arbiterctl -o json "$@" 2>&1 || true'
        answer = json.loads(run("sh", "-c", command, "-", *words, cwd=self.folder, env=os.environ | access))
        if answer["kind"] == "error":
            raise RuntimeError(answer["error"])
        return answer

    def start(self, hosts: dict[str, Host], bfd: bool) -> None:
        for number, (node, key) in enumerate(NODES.items(), 1):
            host = hosts[node]
            self.configure(host, number, key)
            if bfd and node != "witness":
                self.add_unit(host, "arbiterd-bfd", "route-arbiter-bfd")
            self.add_unit(host, "arbiterd", "route-arbiter")

        run("systemctl", "daemon-reload")
        run("systemctl", "start", *self.units)

    def configure(self, host: Host, number: int, key: str) -> None:
        host.write("etc/arbiter/node.env", ENVIRONMENT.format(node=host.name, key=key))
        etc = host.folder / "etc/arbiter"
        shutil.copy(self.folder / "cluster.toml", etc)
        shutil.copy(self.folder / "pki/ca.crt", etc)
        for kind in ("crt", "key"):
            shutil.copy(self.folder / f"pki/node-{number}.{kind}", etc / f"node.{kind}")
        shutil.chown(etc / "node.key", "arbiter")

    def add_unit(self, host: Host, service: str, state: str) -> None:
        (host.folder / state).mkdir(mode=0o700)
        shutil.chown(host.folder / state, "arbiter", "arbiter")

        parts = [REPOSITORY / f"deploy/{service}.service", *host.folder.glob(f"etc/systemd/system/{service}.service.d/*.conf")]
        text = "\n".join(part.read_text() for part in parts) + ON_HOST.format(pid=host.pid(), folder=host.folder, state=state)
        unit = f"{self.folder.name}-{host.name}-{service}.service"
        (UNITS / unit).write_text(text)
        self.units.append(unit)

    def restart(self, node: str) -> None:
        run("systemctl", "restart", f"{self.folder.name}-{node}-arbiterd.service")

    def logs(self) -> str:
        return "\n".join(f"== {unit}\n{run('journalctl', '-n', '25', '-o', 'short-monotonic', '-u', unit)}" for unit in self.units)

    def end(self) -> None:
        if self.units:
            run("systemctl", "stop", *self.units)
