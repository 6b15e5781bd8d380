"""One TCP connection from the private host to the data centre, which sends all the time."""

import subprocess
import sys

from data_centre import HOST, SERVER
from installation import Installation
from systems import on, until

PORT = 7

ECHO = f"""
import socket
client, _ = socket.create_server(("{SERVER}", {PORT})).accept()
while data := client.recv(100):
    client.sendall(data)
"""

# It ends at the first error, or after one more exchange when its input is closed. Then it prints its longest wait.
SENDER = f"""
import select, socket, sys, time
server, longest, goes_on = socket.create_connection(("{SERVER}", {PORT}), timeout=60), 0, True
print("open", flush=True)
while goes_on:
    goes_on = not select.select([sys.stdin], [], [], 0.1)[0]
    began = time.monotonic()
    server.sendall(b"x")
    assert server.recv(1) == b"x"
    longest = max(longest, time.monotonic() - began)
print(longest)
"""


def start(host: str, program: str) -> subprocess.Popen:
    words = ["setpriv", "--pdeathsig", "KILL", "nsenter", f"--net=/run/netns/{host}", sys.executable, "-c", program]
    return subprocess.Popen(words, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


class Connection:
    def __init__(self):
        self.server = start(HOST, ECHO)
        until(30, lambda: on(HOST, "ss", "-Hltn", f"sport = :{PORT}"))
        self.sender = start("private-1", SENDER)
        if self.sender.stdout.readline() != "open\n":
            raise RuntimeError(f"the connection can't be opened: {self.sender.stdout.read()}")

    def close(self) -> float:
        """Returns the longest wait for a reply, in seconds."""
        said, _ = self.sender.communicate(timeout=90)
        if self.sender.returncode:
            raise RuntimeError(f"the connection has broken: {said}")
        self.server.communicate(timeout=30)
        return float(said)


def connection_is_opened(site: Installation):
    site.connection = Connection()


def connection_has_never_broken(site: Installation):
    site.notes.append(f"its longest wait for a reply was {site.connection.close():.1f} s")
