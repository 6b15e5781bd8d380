"""Whose turn it is in a renewal."""

from __future__ import annotations

import contextlib
import json
import threading
import time
from collections.abc import Iterator
from typing import Any

from . import programs
from .programs import Stop, aws, parameter, say

# A run writes its note so often. After the silence of three writes it counts as dead.
ALIVE_EVERY_S = 10.0
SILENCE_S = 35.0

# The node whose turn it is, its instance before, the rollback, and the owner of its permission to go.
Turn = dict[str, str]


class Note:
    """An SSM parameter that notes whose turn it is, so that the next run can go on, from any machine. A run that lives keeps writing it."""

    def __init__(self, cluster: str):
        self.name = f"/route-arbiter/{cluster}/renewing"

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
        return turn

    def create(self, turn: Turn) -> None:
        if self.read():
            raise Stop("another run has begun meanwhile. Wait for its end")
        # Without `Overwrite`, only one of two runs succeeds.
        aws("ssm put-parameter", Name=self.name, Value=json.dumps(turn), Type="String")

    def delete(self) -> None:
        aws("ssm delete-parameter", Name=self.name)

    @contextlib.contextmanager
    def kept_alive(self, turn: Turn) -> Iterator[None]:
        ended = threading.Event()

        def write() -> None:
            try:
                aws("ssm put-parameter", Name=self.name, Value=json.dumps(turn), Type="String", Overwrite=True)
            except Stop as error:
                say(f"another run could take this one for dead: {error}")

        def repeat() -> None:
            while not ended.wait(ALIVE_EVERY_S):
                write()

        write()
        writer = threading.Thread(target=repeat, daemon=True)
        writer.start()
        try:
            yield
        finally:
            ended.set()
            writer.join()
