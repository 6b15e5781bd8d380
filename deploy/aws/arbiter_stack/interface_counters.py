"""The counters of a network interface's driver, as `ethtool -S` shows them. Not every image has that program."""

from __future__ import annotations

import array
import fcntl
import socket
import struct
from pathlib import Path

from .programs import Stop

# From linux/sockios.h and linux/ethtool.h.
SIOCETHTOOL = 0x8946
ETHTOOL_GSTRINGS = 0x1B
ETHTOOL_GSTATS = 0x1D
ETHTOOL_GSSET_INFO = 0x37
ETH_SS_STATS = 1
ETH_GSTRING_LEN = 32


def uplink() -> str:
    """The interface of the default route."""
    for line in Path("/proc/net/route").read_text(encoding="utf-8").splitlines()[1:]:
        device, _destination, _gateway, _flags, _references, _uses, _metric, mask, *_ = line.split()
        if mask == "00000000":
            return device
    raise Stop("this host has no default route")


def ask(device: str, request: bytes, answer_bytes: int) -> bytes:
    """The kernel writes its answer behind the request."""
    buffer = array.array("B", request + bytes(answer_bytes))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as handle:
        fcntl.ioctl(handle, SIOCETHTOOL, struct.pack("16sP16x", device.encode(), buffer.buffer_info()[0]))
    return buffer.tobytes()[len(request) :]


def read(device: str) -> dict[str, int]:
    [count] = struct.unpack("I", ask(device, struct.pack("IIQ", ETHTOOL_GSSET_INFO, 0, 1 << ETH_SS_STATS), 4))
    if not count:
        return {}

    names = ask(device, struct.pack("III", ETHTOOL_GSTRINGS, ETH_SS_STATS, count), count * ETH_GSTRING_LEN)
    values = ask(device, struct.pack("II", ETHTOOL_GSTATS, count), count * 8)
    pairs = zip(struct.iter_unpack(f"{ETH_GSTRING_LEN}s", names), struct.iter_unpack("Q", values))
    return {name.partition(b"\0")[0].decode(): value for (name,), (value,) in pairs}
