"""Remembers which step has passed at which commit, so that the release gate can be resumed."""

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


@dataclass(frozen=True)
class Entry:
    """The newest run of a step."""

    commit: str
    passed: bool
    seconds: int
    # At this commit. A step that passes only when it is repeated shows a fault.
    failures: int


class Record:
    """A folder with one file for each step."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def entry(self, step: str) -> Entry | None:
        file = self.folder / f"{step}.json"
        try:
            return Entry(**json.loads(file.read_bytes()))
        except FileNotFoundError:
            return None
        except (ValueError, TypeError) as error:
            raise OSError(f"{file} is damaged ({error}). Delete it, and the step runs again") from error

    def has_passed(self, step: str, commit: str) -> bool:
        entry = self.entry(step)
        return entry is not None and entry.commit == commit and entry.passed

    def add(self, step: str, commit: str, passed: bool, seconds: int) -> None:
        earlier = self.entry(step)
        failures = earlier.failures if earlier and earlier.commit == commit else 0
        entry = Entry(commit, passed, seconds, failures + (0 if passed else 1))

        self.folder.mkdir(parents=True, exist_ok=True)
        draft = self.folder / f"{step}.new"
        draft.write_text(json.dumps(asdict(entry)) + "\n")
        draft.replace(self.folder / f"{step}.json")
