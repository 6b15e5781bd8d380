"""Runs on a gateway, and alerts when EC2 drops packets because it can track no more connections. Probes don't notice that."""

from __future__ import annotations

import json
import re
import socket
import time
from pathlib import Path

from . import interface_counters, programs
from .programs import Stop, say

COUNTER = "conntrack_allowance_exceeded"
CONFIGURATION = Path("/etc/arbiter/cluster.toml")

# The counter and the time of the last alert. A boot resets the counter, and removes this file.
LAST_ALERT = Path("/run/route-arbiter-connections.json")

# A table that stays full must not flood the receiver.
ALERT_EVERY_S = 3600

SUBJECT = "Route Arbiter: a gateway drops new connections"

UNIT = "route-arbiter-connections"
SERVICE = """[Unit]
Description=Check whether EC2 can track more connections of this gateway
ConditionPathExists=/usr/bin/arbiter-stack

[Service]
Type=oneshot
ExecStart=/usr/bin/arbiter-stack watch-connections
TimeoutStartSec=4min
"""
TIMER = """[Timer]
OnActiveSec=1min
OnUnitActiveSec=5min

[Install]
WantedBy=timers.target
"""


def install() -> None:
    for suffix, text in (("service", SERVICE), ("timer", TIMER)):
        file = Path(f"/etc/systemd/system/{UNIT}.{suffix}")
        file.write_text(text, encoding="utf-8")
        file.chmod(0o644)
    programs.run("systemctl", "enable", "--now", f"{UNIT}.timer")
    say(f"{UNIT}.timer is enabled")


def watch() -> None:
    device = interface_counters.uplink()
    total = interface_counters.read(device).get(COUNTER)
    if total is None:
        say(f"nothing was checked: the driver of {device} has no counter {COUNTER}")
        return

    last = json.loads(LAST_ALERT.read_text(encoding="utf-8")) if LAST_ALERT.exists() else {"total": 0, "time": 0}
    # A reset of the driver restarts the counter, too.
    dropped = total - last["total"] if total >= last["total"] else total
    if not dropped:
        return

    message = (
        f"EC2 has dropped {dropped} packets of the gateway {socket.gethostname()}, because it can track no more connections. "
        "New connections fail. Take a larger instance type, or a shorter idle timeout: see 'Many connections' in docs/deploying.md"
    )
    if time.time() - last["time"] >= ALERT_EVERY_S:
        alert(message)
        LAST_ALERT.write_text(json.dumps({"total": total, "time": time.time()}), encoding="utf-8")
    raise Stop(message)


def alert(message: str) -> None:
    """The alert needs a new connection itself. If it fails, the next run repeats it."""
    if not (found := re.search(r'(?m)^topic = "(arn:[^"]+)"', CONFIGURATION.read_text(encoding="utf-8"))):
        return

    topic = found[1]
    receiver = ["--region", topic.split(":")[3], "--topic-arn", topic]
    try:
        programs.run("aws", "sns", "publish", *receiver, "--subject", SUBJECT, "--message", message)
    except Stop as error:
        raise Stop(f"{message}\n  The alert was not sent: {error}") from error
