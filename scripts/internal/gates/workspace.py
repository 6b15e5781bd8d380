"""Which packages of the Cargo workspace a program is built from."""

import json
import subprocess
from dataclasses import dataclass
from functools import cache
from pathlib import Path


@dataclass(frozen=True)
class Package:
    folder: str
    # The names of other packages, without what only its tests need.
    needs: frozenset[str]


@cache
def members() -> dict[str, Package]:
    """By their names."""
    output = subprocess.check_output(["cargo", "metadata", "--locked", "--no-deps", "--format-version", "1"])
    workspace = json.loads(output)

    packages = {}
    for package in workspace["packages"]:
        folder = Path(package["manifest_path"]).parent.relative_to(workspace["workspace_root"])
        needs = frozenset(other["name"] for other in package["dependencies"] if other["kind"] != "dev")
        packages[package["name"]] = Package(str(folder), needs)
    return packages


def folders() -> list[str]:
    return sorted(package.folder for package in members().values())


@cache
def built_from(name: str) -> frozenset[str]:
    """The folders of a package and of all those that it depends on."""
    package = members()[name]
    return frozenset({package.folder}).union(*map(built_from, package.needs & members().keys()))


def besides(*packages: str) -> tuple[str, ...]:
    """Patterns for the files of all packages that these are not built from."""
    others = set(folders()).difference(*map(built_from, packages))
    return tuple(f"{folder}/*" for folder in sorted(others))


def manifests() -> tuple[str, ...]:
    """Each of them can turn on a feature of a library that all packages share."""
    return tuple(f"{folder}/Cargo.toml" for folder in folders())
