"""Runs the AWS CLI and arbiterctl, and waits for what they show."""

from __future__ import annotations

import json
import subprocess
import tempfile
import time
from collections.abc import Callable
from typing import Any

POLL_S = 3.0
AWS_PATIENCE_S = 1200

# SSM asks for this pause before the name of a deleted parameter is used again.
REUSE_AFTER_S = 30


class Stop(Exception):
    """Why the work can't go on."""


def say(text: str) -> None:
    print(text, flush=True)


def run(*words: str, good: tuple[int, ...] = (0,), given: str = "") -> str:
    try:
        done = subprocess.run(words, text=True, input=given, capture_output=True, check=False)
    except OSError as error:
        raise Stop(f"{words[0]} can't be started: {error.strerror}") from error
    if done.returncode not in good:
        raise Stop(f"`{' '.join(words[:3])}` ended with {done.returncode}: {done.stderr.strip() or done.stdout.strip()}")
    return done.stdout


def aws(command: str, **request: Any) -> Any:
    return json.loads(run("aws", *command.split(), "--output", "json", "--cli-input-json", json.dumps(request)).strip() or "{}")


def aws_with_secret(command: str, **request: Any) -> None:
    """Other users of this host can see a command line."""
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as file:
        json.dump(request, file)
        file.flush()
        run("aws", *command.split(), "--cli-input-json", f"file://{file.name}")


def arbiterctl(*words: str) -> str:
    return run("arbiterctl", *words)


def answer(command: str) -> Any:
    # With 3, the answer contains a problem.
    return json.loads(run("arbiterctl", command, "-o", "json", good=(0, 3)))


def status() -> Any:
    return answer("status")


def wait(limit_s: float, otherwise: str, reached: Callable[[], bool]) -> None:
    """A question that fails is repeated, too."""
    end = time.monotonic() + limit_s
    while True:
        why = ""
        try:
            if reached():
                return
        except Stop as error:
            why = f": {error}"
        if time.monotonic() >= end:
            raise Stop(f"{otherwise} after {limit_s} s{why}")
        time.sleep(POLL_S)


def pause(seconds: float) -> None:
    time.sleep(seconds)


def await_free_names() -> None:
    """Precedes the creation of SSM parameters whose names have been in use. SSM does not show when another run has deleted one."""
    pause(REUSE_AFTER_S)


def describe(what: str, field: str, filters: dict[str, str]) -> list[Any]:
    return list(aws(f"ec2 describe-{what}", Filters=[{"Name": name, "Values": [it]} for name, it in filters.items()])[field])


def parameter(name: str) -> Any:
    """An SSM parameter, or None."""
    return next(iter(aws("ssm get-parameters", Names=[name], WithDecryption=True)["Parameters"]), None)


def interface(name: str) -> Any:
    return aws("ec2 describe-network-interfaces", NetworkInterfaceIds=[name])["NetworkInterfaces"][0]
