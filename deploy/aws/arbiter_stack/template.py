"""The template and its parameters. Python has no reader for YAML, so `scripts/templates --write` copies them into JSON."""

from __future__ import annotations

import difflib
import functools
import ipaddress
import json
import re
from pathlib import Path
from typing import Any

FILE = Path(__file__).resolve().parent.parent / "route-arbiter.yaml"


@functools.cache
def extract() -> Any:
    return json.loads(Path(__file__).with_suffix(".json").read_text(encoding="utf-8"))


def defaults() -> dict[str, str]:
    return {name: it["Default"] for name, it in extract()["Parameters"].items() if "Default" in it}


def image_in_china() -> str:
    return str(extract()["ImageInChina"])


def mistake(name: str, value: str) -> str | None:
    """The AWS CLI ignores a name that the template does not have."""
    parameters = extract()["Parameters"]
    if name not in parameters:
        return "the template has no such parameter" + "".join(f". Is it {it}?" for it in difflib.get_close_matches(name, parameters, 1))

    rules = parameters[name]
    if value not in rules.get("AllowedValues", [value]):
        return f"must be one of {', '.join(filter(None, rules['AllowedValues']))}"
    if not re.search(rules.get("AllowedPattern", ""), value):
        return str(rules["ConstraintDescription"])
    return wrong_address(value)


def wrong_address(value: str) -> str | None:
    """The patterns of the template only count digits."""
    try:
        for part in value.split(","):
            if re.fullmatch(r"(\d+\.){3}\d+(/\d+)?", part):
                ipaddress.IPv4Network(part)
    except ValueError as error:
        return str(error)
    return None


def wrong_values(given: dict[str, str]) -> dict[str, str]:
    return {name: why for name, value in given.items() if (why := mistake(name, value))}


def mistakes(given: dict[str, str]) -> dict[str, str]:
    """For a new stack."""
    return wrong_values(given) | {name: "is missing" for name in extract()["Parameters"] if name not in defaults() | given}
