"""Runs the tests of the workspace, as .config/nextest.toml schedules them, and counts them."""

import re
import shlex
from dataclasses import dataclass

from .step import Output

SUMMARY = re.compile(r"^ +Summary \[.*[ /](\d+) tests? run: (\d+) passed.* (\d+) skipped$", re.MULTILINE)


@dataclass(frozen=True)
class Counts:
    passed: int = 0
    failed: int = 0
    skipped: int = 0

    def __add__(self, other: "Counts") -> "Counts":
        return Counts(self.passed + other.passed, self.failed + other.failed, self.skipped + other.skipped)

    def __str__(self) -> str:
        return f"{self.passed} passed, {self.failed} failed" + (f", {self.skipped} skipped" if self.skipped else "")


def command(filterset: str) -> str:
    """It fails if the filter selects no test."""
    return f'"$(scripts/linters)"/cargo-nextest nextest run --locked --workspace --color never --filterset {shlex.quote(filterset)}'


def counts(output: Output) -> Counts | None:
    """None if the command was not nextest, or has run no test."""
    summary = SUMMARY.search(output.stderr)
    if summary is None:
        return None
    run, passed, skipped = map(int, summary.groups())
    return Counts(passed, run - passed, skipped)
