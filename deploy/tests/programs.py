"""The real `arbiterd` and `arbiterctl`, if `scripts/templates` has found them."""

import os
import subprocess
import unittest

FOLDER = os.environ.get("ARBITER_TEST_PROGRAMS", "")

needed = unittest.skipUnless(FOLDER, "the programs are not built")


def run(command: str, **more) -> str:
    program, *words = command.split()
    return subprocess.run([f"{FOLDER}/{program}", *words], check=True, text=True, stdout=subprocess.PIPE, timeout=60, **more).stdout
