"""Types the procedures of the manual into the lab's installation, and judges what they achieve. `scripts/lab manual` starts this."""

import argparse
import sys
import time
import traceback
from functools import partial
from pathlib import Path

import contents
import quick_start
from installation import Installation
from page import ManualChanged, Section, section
from procedure import PROCEDURES, Failed, Group, Procedure, expect


def read_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help="procedures or groups (default: quick)")
    parser.add_argument("--lab", type=Path, help="the directory of the lab in which this runs")
    parser.add_argument("--install", action="store_true", help="follow the quick start")
    parser.add_argument("--no-site-host", action="store_true")
    parser.add_argument("--bfd", action="store_true", help="the routers have BFD")
    parser.add_argument("--list", action="store_true", help="show the procedures")
    parser.add_argument("--check", action="store_true", help="check that each shell block of the manual has a test")
    parser.add_argument("--names-only", action="store_true", help="check that the procedures exist")
    # The other options of `scripts/lab manual`.
    parser.add_argument("--here", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--site", "--bin-dir", help=argparse.SUPPRESS)
    return parser.parse_intermixed_args()


def chosen(names: list[str]) -> list[Procedure]:
    procedures = []
    for name in names or [Group.QUICK]:
        found = contents.in_order(name) or [procedure for procedure in PROCEDURES if procedure.name == name]
        if not found:
            sys.exit(f"there is no procedure or group `{name}`. `scripts/lab manual --list` shows them")
        procedures += found
    return procedures


def expect_all_typed(site: Installation, sections: list[Section]):
    left = [command for page in sections for command in page.commands() if command not in site.typed]
    expect("the commands that were not typed", left, [])


def passes(name: str, run) -> bool:
    print(name)
    began = time.monotonic()
    try:
        run()
    except (Failed, ManualChanged) as failure:
        place = [frame for frame in traceback.extract_tb(failure.__traceback__) if frame.name == name.replace("-", "_")]
        where = f" ({Path(place[-1].filename).name}:{place[-1].lineno})" if place else ""
        print(f"FAILED {name}{where}: {failure}")
        return False
    print(f"ok {name}, {time.monotonic() - began:.0f} s")
    return True


def install(site: Installation, arguments: argparse.Namespace):
    quick_start.install(site, has_site_host=not arguments.no_site_host, has_bfd=arguments.bfd)
    expect_all_typed(site, [section(name) for name in quick_start.SECTIONS])


def follow(site: Installation, procedure: Procedure):
    site.tidy_up()

    site.typed.clear()
    procedure.run(site, *procedure.sections())
    expect_all_typed(site, procedure.sections())


def main() -> int:
    arguments = read_arguments()
    procedures = chosen(arguments.names)
    if arguments.names_only:
        return 0
    if arguments.list:
        print(contents.table())
        return 0
    if arguments.check:
        findings = contents.untested()
        print(*findings or ["each shell block of the manual has a test, or a reason why not"], sep="\n")
        return bool(findings)

    site = Installation(arguments.lab)
    if arguments.install:
        return not passes("install", partial(install, site, arguments))

    failed = [procedure.name for procedure in procedures if not passes(procedure.name, partial(follow, site, procedure))]
    print(f"{len(procedures) - len(failed)} of {len(procedures)} procedures have passed")
    if failed:
        print(f"Failed: {' '.join(failed)}. A later failure can follow from an earlier one. screens.log has all that the commands printed")
    return bool(failed)


sys.exit(main())
