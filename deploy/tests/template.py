"""The CloudFormation template as data, and the texts that it copies from other files.

    python deploy/tests/template.py --write     copies the texts anew; `scripts/templates --write` does the same
"""

import json
import re
import sys
import tarfile
from pathlib import Path
from typing import Any

import yaml

AWS = Path(__file__).resolve().parent.parent / "aws"
FILE = AWS / "route-arbiter.yaml"
OWNER = AWS / "owner.yaml"
EXTRACT = AWS / "arbiter_stack/template.json"

# The begin of a copied text: `- | # user-data.sh`.
COPY = re.compile(r"^( *)- \|-? # (\S+)$")


def with_copies(text: str) -> str:
    """The template with the present texts of the files that it names."""
    lines = []
    inside = None
    for line in text.splitlines():
        if inside is not None and (not line.strip() or line.startswith(inside)):
            continue
        inside = None
        lines.append(line)
        if begin := COPY.match(line):
            inside = begin[1] + "  "
            copied = (AWS / begin[2]).read_text().splitlines()
            if begin[2].endswith(".sh"):
                # Only a template of 50 KiB can be deployed without a bucket.
                copied = [it for it in copied if not it.lstrip().startswith("# ")]
            lines += [(inside + it).rstrip() for it in copied]
    return "\n".join(lines) + "\n"


class Loader(yaml.CSafeLoader):
    """Reads the short forms of functions, such as `!Ref`, as their long forms."""


def function(loader: Loader, suffix: str, node: yaml.ScalarNode | yaml.SequenceNode | yaml.MappingNode) -> dict[str, Any]:
    value: Any
    if isinstance(node, yaml.ScalarNode):
        value = loader.construct_scalar(node)
        if suffix == "GetAtt":
            value = value.split(".", 1)
    elif isinstance(node, yaml.SequenceNode):
        value = loader.construct_sequence(node, deep=True)
    else:
        value = loader.construct_mapping(node, deep=True)
    return {suffix if suffix in ("Ref", "Condition") else f"Fn::{suffix}": value}


Loader.add_multi_constructor("!", function)


def load(file: Path = FILE) -> dict[str, Any]:
    body: dict[str, Any] = yaml.load(file.read_text(), Loader)
    return body


def extract() -> str:
    """What `arbiter-stack` needs to know of the template, with a line for each parameter."""
    body = load()
    rules = {name: {key: it[key] for key in it if key not in ("Type", "Description")} for name, it in body["Parameters"].items()}
    lines = ",\n".join(f'  "{name}": {json.dumps(it)}' for name, it in rules.items())
    [_, image, _] = body["Resources"]["Launch"]["Properties"]["LaunchTemplateData"]["ImageId"]["Fn::Sub"][1]["Name"]["Fn::If"]
    return f'{{"ImageInChina": "{image}", "Parameters": {{\n{lines}\n}}}}\n'


def earlier(folder: str) -> Path:
    """Unpacks the template and the module as they were before `scripts/renew`. Their installations must take the present ones."""
    with tarfile.open(AWS.parent / "tests/templates-before-renew.tar.xz") as archive:
        archive.extractall(folder)
    return Path(folder)


if __name__ == "__main__":
    if sys.argv[1:] != ["--write"]:
        sys.exit(__doc__)
    FILE.write_text(with_copies(FILE.read_text()))
    EXTRACT.write_text(extract())
