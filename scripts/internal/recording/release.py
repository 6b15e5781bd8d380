"""A release: its programs, and the configuration files that it accepts."""

import re
import subprocess
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]
RECORDINGS = REPOSITORY / "tests/releases/recordings"
TEMPLATES = REPOSITORY / "tests/releases/templates"

# The rules of each released commit, oldest first.
RULES = {"8afcaae": 1, "4d28d03": 2, "639a11f": 6, "d2778bf": 7, "fc8a32b": 8, "7d354ba": 9}

# A section of cluster.toml, and one of its keys.
Key = tuple[str, str]


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, cwd=REPOSITORY, check=True, stdout=subprocess.PIPE, text=True).stdout


def tables(text: str) -> list[tuple[str, list[str]]]:
    """The tables of a file with their lines. The top level has no name."""
    found = []
    for table in re.split(r"(?m)^(?=\[)", text):
        header = re.match(r"\[+(\w+)", table)
        found.append((header[1] if header else "", table.splitlines(keepends=True)))
    return found


def key_of(line: str) -> str | None:
    assignment = re.match(r"(\w+) = ", line)
    return assignment[1] if assignment else None


@dataclass(frozen=True)
class Release:
    commit: str

    @property
    def rules(self) -> int:
        return RULES[self.commit]

    @cached_property
    def programs(self) -> Path:
        return Path(output_of(REPOSITORY / "scripts/internal/released", self.commit).strip())

    @cached_property
    def keys(self) -> set[Key]:
        """Those that its manual lists."""
        keys: set[Key] = set()
        for chapter in output_of("git", "show", f"{self.commit}:docs/configuration.md").split("\n#"):
            if section := re.match(r"#* `\[+(\w+)\]+`", chapter):
                keys.update((section[1], key) for key in re.findall(r"(?m)^\| `(\w+)` \|", chapter))
        return keys

    def configurations(self) -> dict[str, str]:
        """Files that together have all its keys. A template whose name begins with `with-` continues `cluster.toml`."""
        templates = {path.name: path.read_text() for path in sorted(TEMPLATES.iterdir())}
        if self.rules < 6:
            del templates["accounts.toml"]

        files = {}
        for name, text in templates.items():
            files[name] = self.fitted(f"{templates['cluster.toml']}\n{text}" if name.startswith("with-") else text)

        used = {(section, key_of(line)) for text in files.values() for section, lines in tables(text) for line in lines}
        if unused := sorted(key for key in self.keys if key not in used):
            raise SystemExit(f"no file in {TEMPLATES} has these keys of {self.commit}: {unused}")
        return files

    def fitted(self, text: str) -> str:
        """Without the keys that it lacks, and the tables that are marked for later rules."""
        sections = {section for section, _ in self.keys}
        kept = []
        for section, lines in tables(text):
            mark = re.search(r" # rules (\d+)", lines[0])
            if not section:
                kept += lines
            elif section in sections and (not mark or int(mark[1]) <= self.rules):
                kept.append(lines[0].replace(mark[0], "") if mark else lines[0])
                kept += [line for line in lines[1:] if (key := key_of(line)) is None or (section, key) in self.keys]
        return "".join(kept)
