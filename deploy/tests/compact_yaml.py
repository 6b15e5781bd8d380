"""Writes a CloudFormation template in few bytes: one line for each parameter, rule, condition, resource and output."""

import json
import re
from typing import Any

import yaml

# The functions that are written in their short form. Those of `Rules` have none, and that of Fn::Base64 can't precede another one.
TAGS = {"Ref": "!Ref", "Condition": "!Condition"}
TAGS |= {f"Fn::{name}": f"!{name}" for name in ("And", "Equals", "GetAtt", "If", "Join", "Not", "Or", "Select", "Split", "Sub")}

# No parser of YAML takes a character of such a text for syntax. Between brackets, older ones refuse each colon.
PLAIN = re.compile(r"[A-Za-z][A-Za-z0-9 ./-]*(?<=[A-Za-z0-9]{2})")


def scalar(text: str) -> str:
    if PLAIN.fullmatch(text) and yaml.safe_load(text) == text:
        return text
    if "\n" in text or "'" in text:
        return json.dumps(text)
    return f"'{text}'"


def mapping(entries: dict[str, Any]) -> str:
    if len(entries) == 1:
        [(key, argument)] = entries.items()
        if key in TAGS and not isinstance(argument, dict):
            return f"{TAGS[key]} {flow(argument)}"
    return "{" + ", ".join(f"{scalar(key)}: {flow(value)}" for key, value in entries.items()) + "}"


def flow(value: Any) -> str:
    if isinstance(value, dict):
        return mapping(value)
    if isinstance(value, list):
        return "[" + ", ".join(map(flow, value)) + "]"
    return scalar(value) if isinstance(value, str) else json.dumps(value)


def document(body: dict[str, Any]) -> str:
    lines = []
    for section, content in body.items():
        if isinstance(content, dict):
            lines += [f"{section}:", *(f"  {name}: {flow(entry)}" for name, entry in content.items())]
        else:
            lines.append(f"{section}: {flow(content)}")
    return "\n".join(lines) + "\n"
