"""Whose turn it is in a renewal or an update."""

from __future__ import annotations

import contextlib
import json
import threading
import time
from collections.abc import Iterator
from typing import Any

from . import programs
from .programs import Stop, await_free_names, aws, parameter, say

# A run writes its note so often. After the silence of three writes it counts as dead.
ALIVE_EVERY_S = 10.0
SILENCE_S = 35.0

# The node whose turn it is, and the owner of its maintenance lock. A renewal adds its instance before, and the rollback. An update adds
# its interface before, and the parameters.
Turn = dict[str, str]


class Note:
    """An SSM parameter that notes whose turn it is, so that the next run can go on, from any machine. A run that lives keeps writing it."""

    def __init__(self, cluster: str):
        self.name = f"/route-arbiter/{cluster}/renewing"
        # Whether this run has written the note, or taken it over. It then stays until the run ends.
        self.is_ours = False

    def read(self) -> Any:
        return parameter(self.name)

    def left_over(self) -> Turn | None:
        """The turn of a run that has ended in the middle."""
        if not (found := self.read()):
            return None
        turn: Turn = json.loads(found["Value"])
        say(f"{turn['node']}: an earlier run has not finished. Looking for {SILENCE_S:.0f} s whether it still works")
        end = time.monotonic() + SILENCE_S
        while time.monotonic() < end:
            time.sleep(programs.POLL_S)
            if self.read() != found:
                raise Stop(f"another run works on {turn['node']}. Wait for its end")
        self.is_ours = True
        return turn

    def take(self, turn: Turn) -> None:
        if self.is_ours:
            return

        await_free_names()
        if self.read():
            raise Stop("another run has begun meanwhile. Wait for its end")
        # Without `Overwrite`, only one of two runs succeeds.
        aws("ssm put-parameter", Name=self.name, Value=json.dumps(turn), Type="String")
        self.is_ours = True

    def delete(self) -> None:
        if self.is_ours:
            aws("ssm delete-parameter", Name=self.name)
        self.is_ours = False

    def write(self, turn: Turn) -> None:
        aws("ssm put-parameter", Name=self.name, Value=json.dumps(turn), Type="String", Overwrite=True)

    def repeat(self, turn: Turn, ended: threading.Event) -> None:
        while not ended.wait(ALIVE_EVERY_S):
            try:
                self.write(turn)
            except Stop as error:
                say(f"another run could take this one for dead: {error}")

    @contextlib.contextmanager
    def kept_alive(self, turn: Turn) -> Iterator[None]:
        self.take(turn)
        self.write(turn)

        ended = threading.Event()
        writer = threading.Thread(target=self.repeat, args=(turn, ended), daemon=True)
        writer.start()
        try:
            yield
        finally:
            ended.set()
            writer.join()
