"""Which packages of the Cargo workspace a program is built from."""

import tomllib
from functools import cache
from pathlib import Path
from typing import Any


def manifest(folder: str) -> dict[str, Any]:
    return tomllib.loads(Path(folder, "Cargo.toml").read_text())


@cache
def members() -> dict[str, str]:
    """The folder of each package, by its name."""
    patterns = manifest(".")["workspace"]["members"]
    folders = [str(file.parent) for pattern in patterns for file in Path().glob(f"{pattern}/Cargo.toml")]
    return {manifest(folder)["package"]["name"]: folder for folder in folders}


@cache
def built_from(package: str) -> frozenset[str]:
    """The folders of a package and of all those that it depends on, without what only their tests need."""
    folder = members()[package]
    own = manifest(folder)

    sections = [own, *own.get("target", {}).values()]
    needed = {name for section in sections for kind in ("dependencies", "build-dependencies") for name in section.get(kind, {})}
    return frozenset({folder}).union(*map(built_from, needed & members().keys()))


def besides(*packages: str) -> tuple[str, ...]:
    """Patterns for the files of all packages that these are not built from."""
    others = set(members().values()).difference(*map(built_from, packages))
    return tuple(f"{folder}/*" for folder in sorted(others))


def manifests() -> tuple[str, ...]:
    """Each of them can turn on a feature of a library that all packages share."""
    return tuple(f"{folder}/Cargo.toml" for folder in members().values())
