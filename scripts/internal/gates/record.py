"""Remembers which step has passed at which commit, so that the release gate can be resumed."""

import enum
import json
import subprocess
from dataclasses import asdict, dataclass
from pathlib import Path

# How Git lists the file that a failed seed leaves. It is a result of the gate, and must not void the results that follow.
NEW_STORED_FAILURE = b"?? tests/sim/failures/"


def clean_commit() -> str | None:
    """The commit that the files here are. None if one is changed, or if this is no Git repository."""
    try:
        changes = subprocess.check_output(["git", "status", "--porcelain", "--untracked-files=all"], stderr=subprocess.DEVNULL)
        commit = subprocess.check_output(["git", "rev-parse", "HEAD"], text=True)
    except (FileNotFoundError, subprocess.CalledProcessError):
        return None
    return commit.strip() if all(line.startswith(NEW_STORED_FAILURE) for line in changes.splitlines()) else None


def commits_since(first: str) -> set[str]:
    """The commits from this one to HEAD. Empty if HEAD does not descend from it."""
    try:
        oldest = subprocess.check_output(
            ["git", "rev-parse", "--quiet", "--verify", "--end-of-options", f"{first}^{{commit}}"], text=True
        ).strip()
        subprocess.check_call(["git", "merge-base", "--is-ancestor", oldest, "HEAD"])
    except subprocess.CalledProcessError:
        return set()
    return {oldest, *subprocess.check_output(["git", "rev-list", "--ancestry-path", f"{oldest}..HEAD"], text=True).split()}


class Standing(enum.Enum):
    """What the record says of a step, with its word in the table."""

    OPEN = "open"
    PASSED = "ok"
    FAILED = "FAILED"
    # It has passed only when it was repeated.
    UNSTEADY = "UNSTEADY"


@dataclass(frozen=True)
class Entry:
    """The newest run of a step."""

    commit: str
    passed: bool
    seconds: int
    # At this commit.
    failures: int


class Record:
    """A folder with one file for each step."""

    def __init__(self, target: Path) -> None:
        self.folder = target / "gates"

    def entry(self, step: str) -> Entry | None:
        file = self.folder / f"{step}.json"
        try:
            return Entry(**json.loads(file.read_bytes()))
        except FileNotFoundError:
            return None
        except (ValueError, TypeError) as error:
            raise OSError(f"{file} is damaged ({error}). Delete it, and the step runs again") from error

    def standing(self, step: str, commits: set[str]) -> Standing:
        """Only a run at one of these commits counts."""
        entry = self.entry(step)
        if entry is None or entry.commit not in commits:
            return Standing.OPEN
        if not entry.passed:
            return Standing.FAILED
        return Standing.UNSTEADY if entry.failures else Standing.PASSED

    def add(self, step: str, commit: str, passed: bool, seconds: int) -> None:
        earlier = self.entry(step)
        failures = earlier.failures if earlier and earlier.commit == commit else 0
        entry = Entry(commit, passed, seconds, failures + (0 if passed else 1))

        self.folder.mkdir(parents=True, exist_ok=True)
        draft = self.folder / f"{step}.new"
        draft.write_text(json.dumps(asdict(entry)) + "\n")
        draft.replace(self.folder / f"{step}.json")
