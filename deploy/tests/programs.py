"""The real `arbiterd` and `arbiterctl`, from the folder that `scripts/templates` names."""

import json
import os
import subprocess

FOLDER = os.environ.get("ARBITER_TEST_PROGRAMS", "")


def run(command: str, **more) -> str:
    if not FOLDER:
        raise RuntimeError("this test needs the programs: run it with `scripts/templates`")
    program, *words = command.split()
    return subprocess.run([f"{FOLDER}/{program}", *words], check=True, text=True, stdout=subprocess.PIPE, timeout=60, **more).stdout


def iam_policy(options: str) -> dict:
    return json.loads(run(f"arbiterd iam-policy {options}"))
