"""The real `arbiterd` and `arbiterctl`, from the folder that `scripts/templates` names."""

import json
import os
import subprocess

FOLDER = os.environ.get("ARBITER_TEST_PROGRAMS", "")


def run(command: str, good: tuple = (0,), **more) -> str:
    if not FOLDER:
        raise RuntimeError("this test needs the programs: run it with `scripts/templates`")
    program, *words = command.split()
    ran = subprocess.run([f"{FOLDER}/{program}", *words], text=True, stdout=subprocess.PIPE, timeout=60, **more)
    if ran.returncode not in good:
        raise subprocess.CalledProcessError(ran.returncode, ran.args, ran.stdout)
    return ran.stdout


def iam_policy(options: str) -> dict:
    return json.loads(run(f"arbiterd iam-policy {options}"))
