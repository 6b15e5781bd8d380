"""The CloudFormation template as data, and the files that are made from its source.

    python deploy/tests/template.py --write     makes them anew; `scripts/templates --write` does the same
"""

import json
import sys
import tarfile
from pathlib import Path
from typing import Any

import compact_yaml
import yaml

AWS = Path(__file__).resolve().parent.parent / "aws"
SOURCE = AWS / "route-arbiter.yaml.in"
FILE = AWS / "route-arbiter.yaml"
OWNER = AWS / "owner.yaml"
EXTRACT = AWS / "arbiter_stack/template.json"

# CloudFormation takes a larger template only from a bucket.
BYTES_MAX = 51_200

# The released commits that have a template, oldest first.
RELEASED = ("4d28d03", "639a11f", "d2778bf", "fc8a32b")

HEADER = f"# Made by `scripts/templates --write`, and compact so that it needs no bucket. Read and change {SOURCE.name}.\n"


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


def text_of_file(loader: Loader, node: yaml.ScalarNode) -> str:
    """A script loses its comments, which would take room in the template and in the user data."""
    file = AWS / node.value
    lines = file.read_text().splitlines()
    if file.suffix == ".sh":
        lines = [line for line in lines if not line.lstrip().startswith("# ")]
    return "\n".join(lines) + ("" if node.tag == "!ChompedFile" else "\n")


Loader.add_multi_constructor("!", function)
Loader.add_constructor("!File", text_of_file)
Loader.add_constructor("!ChompedFile", text_of_file)


def unquoted_colons(text: str) -> list[str]:
    """The scalars between brackets that have a colon and no quotes. CloudFormation has refused these as not well-formed."""
    found, depth = [], 0
    for token in yaml.scan(text, yaml.CSafeLoader):
        if isinstance(token, yaml.FlowMappingStartToken | yaml.FlowSequenceStartToken):
            depth += 1
        elif isinstance(token, yaml.FlowMappingEndToken | yaml.FlowSequenceEndToken):
            depth -= 1
        elif depth and isinstance(token, yaml.ScalarToken) and token.plain and ":" in token.value:
            found.append(token.value)
    return found


def load(file: Path = FILE) -> dict[str, Any]:
    body: dict[str, Any] = yaml.load(file.read_text(), Loader)
    return body


def compact() -> str:
    return HEADER + compact_yaml.document(load(SOURCE))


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


def released(commit: str, folder: str) -> Path:
    """Unpacks the template as it was at one of the commits in RELEASED."""
    with tarfile.open(AWS.parent / "tests/released-templates.tar.xz") as archive:
        archive.extract(f"{commit}.yaml", folder)
    return Path(folder, f"{commit}.yaml")


if __name__ == "__main__":
    if sys.argv[1:] != ["--write"]:
        sys.exit(__doc__)
    FILE.write_text(compact())
    EXTRACT.write_text(extract())
