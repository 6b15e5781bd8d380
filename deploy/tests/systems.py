"""The network of `production.py` and `tunnels.py`, and the Debian systems in it.

This process must be in a network and mount namespace of its own, because its own network is the router between all hosts: the VPC's,
with its internet gateway, and the internet itself.
"""

import json
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parent.parent.parent

# Where AWS is. Each system forwards a port on loopback to its metadata service.
AWS = "192.0.2.254"
METADATA = "127.0.0.1:1338"

# A busy or simulated processor needs more than a minute.
BOOT_S = 180

# What makes systemd power off.
POWER_BUTTON = signal.SIGRTMIN + 4

# Nothing may ask this address. The first chain sees the packets of all other hosts, and the second one those of this process.
REAL_METADATA = "169.254.169.254"
GUARD = f"""
table ip guard {{
    counter metadata {{}}
    chain arriving {{
        type filter hook prerouting priority raw;
        ip daddr {REAL_METADATA} counter name metadata drop
    }}
    chain leaving {{
        type filter hook output priority raw;
        ip daddr {REAL_METADATA} counter name metadata drop
    }}
}}
"""

# strongSwan does IPsec itself. Of the plugins that can do it, charon uses the one with the highest priority.
USERLAND = "charon {\n plugins {\n  kernel-libipsec {\n   load = 10\n  }\n }\n}\n"

# Each address in the VPC with an Elastic IP has this one on the internet.
TRANSLATION = """
table ip elastic {{
    chain inward {{
        type nat hook prerouting priority dstnat;
{inward}
    }}
    chain outward {{
        type nat hook postrouting priority srcnat;
{outward}
    }}
}}
"""


def run(*words: str, good: tuple = (0,), **more) -> str:
    """Runs a command, and returns what it prints. If its exit code is not good, the exception has its last words."""
    done = subprocess.run(words, text=True, stdin=subprocess.DEVNULL, capture_output=True, **more)
    if done.returncode not in good:
        said = (done.stderr.strip() or done.stdout.strip() or "no output").splitlines()
        raise RuntimeError(f"`{' '.join(words)[:200]}` ended with {done.returncode}: {' / '.join(said[-3:])}")
    return done.stdout


def until(limit_s: float, ask):
    """Asks until the answer is true, and returns it. An error counts as no."""
    end = time.monotonic() + limit_s
    while True:
        answer = None
        try:
            if answer := ask():
                return answer
        except (RuntimeError, ValueError) as error:
            answer = error
        if time.monotonic() > end:
            raise RuntimeError(f"not within {limit_s} s; the last answer was: {answer}")
        time.sleep(0.2)


def on(host: str, *words: str, **more) -> str:
    """Runs a program of this machine in the network of a host."""
    return run("nsenter", f"--net=/run/netns/{host}", *words, **more)


def begin():
    """The router between all hosts, with AWS behind it."""
    Path("/run/netns").mkdir(exist_ok=True)
    run("mount", "-t", "tmpfs", "none", "/run/netns")
    settings("sysctl")
    run("ip", "link", "set", "lo", "up")
    run("ip", "address", "add", f"{AWS}/32", "dev", "lo")
    run("nft", GUARD)


def counted(counter: str, host: str = "") -> int:
    """The packets that a counter of nftables has seen, on a host or on the router between all hosts."""
    ask = ["nft", "-j", "list", "counters"]
    listed = json.loads(on(host, *ask) if host else run(*ask))["nftables"]
    return next(it["counter"]["packets"] for it in listed if it.get("counter", {}).get("name") == counter)


def settings(*sysctl: str):
    """Forwarding, and no filter that drops a packet because the return path is another one. Later interfaces get the default."""
    run(*sysctl, "-qw", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.default.rp_filter=0")


def add_host(host: str):
    run("ip", "netns", "add", host)
    on(host, "ip", "link", "set", "lo", "up")
    settings("nsenter", f"--net=/run/netns/{host}", "sysctl")


def plug_in(host: str, address: str) -> str:
    """Gives a host its link, which has the name of the host at the router. Returns the router's address for a host with this address."""
    gateway = f"{address.rpartition('.')[0]}.1"
    run("ip", "link", "add", host, "type", "veth", "peer", "name", "eth0", "netns", host)
    run("ip", "address", "add", f"{gateway}/24", "dev", host)
    run("ip", "link", "set", host, "up")
    return gateway


def connect(host: str, address: str):
    """Gives a host its address, and a route to all others."""
    gateway = plug_in(host, address)
    on(host, "ip", "address", "add", f"{address}/24", "dev", "eth0")
    on(host, "ip", "link", "set", "eth0", "up")
    on(host, "ip", "route", "add", "default", "via", gateway)


def translate(elastic: dict[str, str], vpc: str):
    """The internet gateway of the VPC. `elastic` has the Elastic IP of each private address."""
    inward = "\n".join(f"ip daddr {public} dnat to {private}" for private, public in elastic.items())
    outward = "\n".join(f"ip saddr {private} ip daddr != {vpc} snat to {public}" for private, public in elastic.items())
    run("nft", TRANSLATION.format(inward=inward, outward=outward))


def has_xfrm_interfaces() -> bool:
    """Whether the kernel has what a tunnel needs by default."""
    try:
        run("ip", "link", "add", "trial", "type", "xfrm", "if_id", "1")
    except RuntimeError:
        return False
    run("ip", "link", "delete", "trial")
    return True


class System:
    """A Debian of its own."""

    def __init__(self, name: str, image: Path, folder: Path, userland: bool):
        self.name, self.root = name, folder / name / "root"
        self.container = f"route-arbiter-{name}"
        self.parent, self.last_words = None, ""
        for part in ("upper", "work", "root"):
            (folder / name / part).mkdir(parents=True)
        layers = f"lowerdir={image}/root,upperdir={folder}/{name}/upper,workdir={folder}/{name}/work"
        run("mount", "-t", "overlay", "-o", layers, "none", str(self.root))
        self.write("etc/hostname", f"{name}\n")
        self.write("etc/hosts", "127.0.0.1 localhost\n")
        if userland:
            self.write("etc/strongswan.d/userland.conf", USERLAND)
        # Only the containers have this program. So no command can run on this machine itself, whatever a container is doing.
        environment = "PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive"
        self.write("srv/inside", f'#!/bin/sh\nexec env -i --chdir=/srv {environment} "$@"\n').chmod(0o755)

    def find_aws(self, names: list[str], certificate: Path):
        """Lets the system find AWS and its packages where a real one would."""
        trusted = certificate.read_text()
        self.write("usr/local/share/ca-certificates/aws.crt", trusted)
        with open(self.root / "etc/ssl/certs/ca-certificates.crt", "a") as file:
            file.write(trusted)
        self.write("etc/hosts", f"127.0.0.1 localhost\n{AWS} {' '.join(names)}\n")
        # The AWS CLI has its own list of authorities.
        trust = "AWS_CA_BUNDLE=/etc/ssl/certs/ca-certificates.crt"
        environment = f"DefaultEnvironment={trust} AWS_EC2_METADATA_SERVICE_ENDPOINT=http://{METADATA}/"
        self.write("etc/systemd/system.conf.d/aws.conf", f"[Manager]\n{environment}\n")
        self.write("etc/systemd/system/metadata.socket", f"[Socket]\nListenStream={METADATA}\n[Install]\nWantedBy=sockets.target\n")
        self.write("etc/systemd/system/metadata.service", f"[Service]\nExecStart=/lib/systemd/systemd-socket-proxyd {AWS}:80\n")
        run("systemctl", "--quiet", f"--root={self.root}", "enable", "metadata.socket")

    def write(self, path: str, text: str) -> Path:
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def switch_on(self):
        become = 'source scripts/internal/container.bash; remove_cgroups "$1"; become_container "$@"'
        words = ["bash", "-euc", become, "-", self.container, self.root]
        with open(self.root.parent / "console", "a") as console:
            self.parent = subprocess.Popen(words, cwd=REPOSITORY, stdin=subprocess.DEVNULL, stdout=console, stderr=console)

    def first_process(self) -> str:
        script = 'source scripts/internal/container.bash; first_process "$1"'
        return run("bash", "-c", script, "-", str(self.parent.pid), cwd=REPOSITORY).strip()

    def entrance(self) -> list[str]:
        """The words before a command that is to run in the system."""
        return ["nsenter", "--target", self.first_process(), "--all", "/srv/inside"]

    def inside(self, *words: str) -> str:
        return run(*self.entrance(), *words)

    def plug_in(self, address: str):
        """Gives the system its link while it boots. It configures the link itself."""

        def attach() -> bool:
            process = self.first_process()
            # At first this is a helper of systemd-nspawn, which can end at any moment.
            if run("readlink", f"/proc/{process}/ns/net").strip() == os.readlink("/proc/self/ns/net"):
                return False
            run("ip", "netns", "attach", self.name, process)
            return True

        until(30, attach)
        plug_in(self.name, address)

    def wait(self):
        """Waits until the system has booted."""
        until(BOOT_S, lambda: self.inside("systemctl", "is-system-running", "--wait").strip() == "running")

    def wait_and_connect(self, address: str):
        """Waits until the system has booted, and plugs it in."""
        self.wait()
        run("ip", "netns", "attach", self.name, self.first_process())
        connect(self.name, address)

    def reboot(self, address: str, connect=wait_and_connect):
        """As EC2 reboots an instance: its systemd shuts it down, and it keeps its disk and its address."""
        self.inside("systemctl", "reboot")
        self.parent.wait(timeout=90)
        self.unplug()
        self.switch_on()
        connect(self, address)

    def shut_down(self):
        """As EC2 ends an instance, unless it has lost its power before."""
        if self.parent.poll() is None:
            os.kill(int(self.first_process()), POWER_BUTTON)
            self.parent.wait(timeout=120)
        self.switch_off()

    def unplug(self):
        run("ip", "link", "delete", self.name)
        run("ip", "netns", "delete", self.name)

    def journal(self) -> str:
        units = [f"--unit={it}" for it in ("arbiterd", "arbiterd-bfd", "arbiterd-bgp", "strongswan", "bird", "apt-daily-upgrade")]
        return self.last_words or run("journalctl", f"--directory={self.root}/var/log/journal", "--output=short-precise", *units)

    def erase(self):
        """Its disk is in memory. The journal stays."""
        self.last_words = self.journal()
        run("umount", "--lazy", str(self.root))
        shutil.rmtree(self.root.parent / "upper")

    def switch_off(self):
        """The end of its first process ends the container, with all that is in it."""
        if self.parent and self.parent.poll() is None:
            try:
                os.kill(int(self.first_process()), signal.SIGKILL)
            except (RuntimeError, ValueError):
                self.parent.kill()
            self.parent.wait()
        if self.parent:
            run("bash", "-euc", 'source scripts/internal/container.bash; remove_cgroups "$1"', "-", self.container, cwd=REPOSITORY)
