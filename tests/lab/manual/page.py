"""Reads the commands of the manual from its pages."""

import re
import textwrap
from dataclasses import dataclass
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[3]

BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```$", re.MULTILINE | re.DOTALL)

# A line that ends like this goes on in the next one.
CONTINUED = ("\\", "&&", "||", "|")


class ManualChanged(Exception):
    """A page lacks what a procedure reads from it."""


@dataclass(frozen=True)
class Section:
    """The text from one heading to the next one of any level."""

    page: str
    heading: str
    text: str

    def __str__(self) -> str:
        return f"{self.page}: {self.heading}"

    def blocks(self, language: str) -> list[str]:
        return [textwrap.dedent(body) for kind, body in BLOCK.findall(self.text) if kind == language]

    def commands(self) -> list[str]:
        """The commands of all shell blocks, without their comments."""
        commands, lines = [], []
        for line in "".join(self.blocks("sh")).splitlines():
            line = re.sub(r"(^|\s+)# .*", "", line)
            if line:
                lines.append(line)
            if lines and not line.endswith(CONTINUED):
                commands.append("\n".join(lines))
                lines = []
        return commands

    def command(self, words: str) -> str:
        """The first command with these words: in a shell block, after a prompt in an example, or in the running text."""
        prompted = re.findall(r"^\$ (.*)", "".join(self.blocks("text")), re.MULTILINE)
        inline = [" ".join(span.split()) for span in re.findall(r"`([^`]+)`", BLOCK.sub("", self.text))]
        for command in self.commands() + prompted + inline:
            if words in command:
                return command
        raise ManualChanged(f"{self} has no command with `{words}`")

    def toml(self) -> str:
        if not self.blocks("toml"):
            raise ManualChanged(f"{self} has no block of TOML")
        return self.blocks("toml")[0]


def sections(page: str) -> list[Section]:
    parts: list[list[str]] = []
    is_in_block = False
    for line in (REPOSITORY / page).read_text().splitlines(keepends=True):
        is_in_block ^= line.lstrip().startswith("```")
        if not parts or (line.startswith("#") and not is_in_block):
            parts.append([])
        parts[-1].append(line)
    return [Section(page, heading.strip("# \n"), "".join(lines)) for heading, *lines in parts]


def section(name: str) -> Section:
    """`operating#Drills` is the section of docs/operating.md whose heading begins with `Drills`."""
    page, _, heading = name.partition("#")
    path = page if page.endswith(".md") else f"docs/{page}.md"
    for found in sections(path):
        if found.heading.startswith(heading):
            return found
    raise ManualChanged(f"{path} has no heading that begins with `{heading}`")


def sections_with_commands() -> list[Section]:
    """Of the whole manual. The Chinese pages have the commands of their originals, which tests/tidy checks."""
    pages = ["README.md", "deploy/README.md", *(f"docs/{page.name}" for page in sorted(REPOSITORY.glob("docs/*.md")))]
    return [found for page in pages for found in sections(page) if found.blocks("sh")]
