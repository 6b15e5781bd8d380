"""What a run prints. Nothing here decides whether a step has passed."""

import re

from .nextest import SUMMARY, counts
from .record import Entry, Record, Standing
from .step import Result

# Enough to see the cause of most failures. The logs have the rest.
LINES_EACH = 12
LINES_MAX = 60
COLUMNS_MAX = 300

FAILED_TEST = re.compile(r"^(?= +[A-Z][A-Z +-]* \[ *[0-9.]+s\])", re.MULTILINE)
# Backtraces, empty lines, and JSON for programs.
NOISE = re.compile(r"[ |]+([0-9]+:|at) |[ |]*$|\{")


def row(name: str, outcome: str, seconds: int | None, note: str = "") -> str:
    time = "" if seconds is None else f"{seconds} s"
    return f"{name:<24} {outcome:<8} {time:>7}  {note}".rstrip()


def result_text(result: Result) -> str:
    """The line of a step, and what the step says that it did not check."""
    line = row(result.step.name, "FAILED" if result.failure else "ok", result.seconds, str(counts(result.output) or ""))
    said = (result.output.stdout + result.output.stderr).splitlines()
    unchecked = {f"    {text.strip()[:COLUMNS_MAX]}" for text in said if "NOT CHECKED" in text}
    return "\n".join([line, *sorted(unchecked)])


def failure_text(result: Result) -> str:
    lines = excerpt(result.output.stdout) + excerpt(result.output.stderr)
    heading = f"--- {result.step.name}: {result.failure}. See {result.log} and .out"
    return "\n".join([heading, *(line[:COLUMNS_MAX] for line in lines[:LINES_MAX])])


def excerpt(text: str) -> list[str]:
    """The lines that most likely say why a command has failed."""
    if summary := SUMMARY.search(text):
        tests = FAILED_TEST.split(text[summary.end() :])[1:]
        return [line for test in tests for line in [test.splitlines()[0], *first_panic(test)]]
    if "error: could not compile" in text:
        return re.findall(r"^(?:error|warning| +-->).*", text, re.MULTILINE)
    return first_panic(text) or readable(text)[-LINES_EACH:]


def first_panic(text: str) -> list[str]:
    _, mark, rest = text.partition(" panicked at ")
    return readable(mark + rest)[:LINES_EACH]


def readable(text: str) -> list[str]:
    return [line for line in text.splitlines() if not NOISE.match(line)]


def table(standings: dict[str, Standing], record: Record, commit: str) -> str:
    rows = [table_row(name, standing, record.entry(name)) for name, standing in standings.items()]
    return "\n".join([f"\nThe release gate at {commit[:8]}:", *rows, *verdict(standings, record, commit)])


def table_row(name: str, standing: Standing, entry: Entry | None) -> str:
    if entry is None:
        return row(name, standing.value, None)
    return row(name, standing.value, entry.seconds, f"{'passed' if entry.passed else 'failed'} at {entry.commit[:8]}")


def verdict(standings: dict[str, Standing], record: Record, commit: str) -> list[str]:
    passed = [name for name, standing in standings.items() if standing == Standing.PASSED]
    earlier = [name for name in passed if record.standing(name, {commit}) == Standing.OPEN]

    lines = [f"{len(passed)} of {len(standings)} steps have passed" + (f", {len(earlier)} of them at earlier commits" if earlier else "")]
    if {Standing.OPEN, Standing.FAILED} & set(standings.values()):
        lines.append("The same command runs the others")
    if Standing.UNSTEADY in standings.values():
        lines.append(
            f"An UNSTEADY step failed before it passed. Commit a fix. If the machine was at fault, delete its file in {record.folder}"
        )
    return lines
