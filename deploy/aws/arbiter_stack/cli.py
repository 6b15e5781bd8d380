"""The command line."""

from __future__ import annotations

import argparse
import getpass
import shutil
import socket
import sys
import tempfile
from pathlib import Path

from . import deploy, keys
from .cluster import status_of_own
from .encryption import ROOT, encrypt_secrets, require_no_exposure, warn_of_exposures
from .module import Module
from .nodes import NODES
from .programs import Stop
from .renew import Renewal, name_interface_of_witness
from .stack import SETTINGS, Stack
from .update import update

ABOUT = "Works on a stack of Route Arbiter, with your AWS credentials. Needs the AWS CLI and arbiterctl. docs/deploying.md says more."

RENEW = """Gives the nodes of a stack or of the Terraform module new instances, one after the other.

  --stack vpn                     replace each instance that is terminated, or has an old image or package
  --stack vpn --set Image=ami-1   the same, with another Image, RootDevice, KeyName, Package or PackageSha256
  --module module.vpn             the same for Terraform, in the directory of the configuration, after `terraform apply`
  --stack vpn gateway-1           replace only this instance, even if it is up to date

First a spare instance tries the image and the package. It stops at the first node that does not come back.
Run it again after any interruption: it goes on where it was.
"""


def seconds(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("it must be at least 1")
    return int(text)


def add_patience(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--patience", type=seconds, default=900, help="seconds for a node to go, and to come back (default: 900)")


def add_options_of_renew(parser: argparse.ArgumentParser) -> None:
    owner = parser.add_mutually_exclusive_group(required=True)
    owner.add_argument("--stack", metavar="NAME", help="the name of the stack")
    owner.add_argument("--module", metavar="ADDRESS", help="the address of the module")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="a parameter of the stack")
    parser.add_argument("--var-file", action="append", default=[], metavar="FILE", help="variables for the plans of the module")
    parser.add_argument("--terraform", metavar="PROGRAM", help="default: terraform, or tofu if only that is installed")
    add_patience(parser)
    parser.add_argument("--no-trial", action="store_true", help="boot no spare instance first")
    parser.add_argument("nodes", nargs="*", metavar="NODE", help=", ".join(NODES))


def check_options_of_renew(parser: argparse.ArgumentParser, given: argparse.Namespace) -> None:
    if set(given.nodes) - set(NODES):
        parser.error(f"the nodes are {', '.join(NODES)}")
    if any("=" not in it or it.partition("=")[0] not in SETTINGS for it in given.set):
        parser.error(f"--set takes NAME=VALUE for {', '.join(SETTINGS)}")
    if given.module and given.set or given.stack and (given.var_file or given.terraform):
        parser.error("--set is for a stack. --var-file and --terraform are for a module")


def renew(given: argparse.Namespace) -> None:
    with tempfile.TemporaryDirectory() as folder:
        owner: Stack | Module
        if given.stack:
            owner = Stack(given.stack, dict(it.split("=", 1) for it in given.set))
        else:
            program = given.terraform or next(filter(shutil.which, ("terraform", "tofu")), "terraform")
            owner = Module(given.module, program, [f"-var-file={it}" for it in given.var_file], Path(folder))
        warn_of_exposures(f"{ROOT}/{owner.name}")
        status_of_own(owner.interfaces["gateway-1"])
        name_interface_of_witness(owner.interfaces["witness"], Path(folder))
        Renewal(owner, given.patience, not given.no_trial).all(given.nodes)


def setting(text: str) -> tuple[str, str]:
    name, sign, value = text.partition("=")
    if not sign:
        raise argparse.ArgumentTypeError(f"`{text}` is not NAME=VALUE")
    return name.strip(), value.strip()


def check(given: argparse.Namespace) -> None:
    if given.parameters:
        warn_of_exposures()
        deploy.require_fit(dict(given.parameters))
    else:
        require_no_exposure()


def render_routers(given: argparse.Namespace) -> None:
    warn_of_exposures(f"{ROOT}/{given.stack}")
    keys.render_routers(given.stack, given.out)


def log_in(given: argparse.Namespace) -> None:
    warn_of_exposures(f"{ROOT}/{given.stack}")
    keys.log_in(given.stack, given.person or f"{getpass.getuser()}@{socket.gethostname()}", given.endpoint)


def create(given: argparse.Namespace) -> None:
    deploy.create(given.stack, dict(given.parameters), not given.no_check)
    log_in(given)


def add_first_steps(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    stack, parameters, person = (argparse.ArgumentParser(add_help=False) for _ in range(3))
    stack.add_argument("stack", help="the name of the stack, and of its cluster")
    parameters.add_argument("parameters", nargs="*", type=setting, metavar="NAME=VALUE", help="parameters of the template")
    person.add_argument("--as", dest="person", metavar="NAME", help="your name in the history (default: user@host)")
    person.add_argument("--endpoint", metavar="ADDRESSES", help="the nodes, with commas between them (default: their Elastic IPs)")

    command = commands.add_parser("check", parents=[parameters], help="name exposed secrets, and all that would let a new stack fail")
    command.set_defaults(run=check)

    command = commands.add_parser("create", parents=[stack, parameters, person], help="check, create a stack, and log in")
    command.add_argument("--no-check", action="store_true", help="leave out the check")
    command.set_defaults(run=create)

    command = commands.add_parser("login", parents=[stack, person], help="become an admin of the cluster, with a context for arbiterctl")
    command.set_defaults(run=log_in)

    command = commands.add_parser("routers", parents=[stack], help="write the configuration of the routers, with their keys")
    command.add_argument("--out", default="routers", metavar="FOLDER", help="default: routers")
    command.set_defaults(run=render_routers)

    command = commands.add_parser("update", parents=[stack, parameters], help="change parameters and the template, one node at a time")
    command.add_argument("--no-check", action="store_true", help="leave out the check of tags, paths, networks and BGP")
    add_patience(command)
    command.set_defaults(run=lambda given: update(given.stack, dict(given.parameters), not given.no_check, given.patience))

    command = commands.add_parser("encrypt", parents=[stack], help="move the secrets in SSM under the cluster's own KMS key")
    command.set_defaults(run=lambda given: encrypt_secrets(given.stack))


def watch_connections(given: argparse.Namespace) -> None:
    # Only Linux has what this module needs, and the other commands run on any system.
    from . import connections

    if given.install:
        connections.install()
    else:
        connections.watch()


def run(words: list[str]) -> None:
    parser = argparse.ArgumentParser(prog="arbiter-stack", description=ABOUT)
    commands = parser.add_subparsers(dest="command", required=True)
    add_first_steps(commands)
    as_written = argparse.RawDescriptionHelpFormatter
    of_renew = commands.add_parser("renew", help="give the nodes new instances", description=RENEW, formatter_class=as_written)
    add_options_of_renew(of_renew)
    of_renew.set_defaults(run=renew)

    of_watch = commands.add_parser("watch-connections", help="on a gateway: alert if EC2 can track no more of its connections")
    of_watch.add_argument("--install", action="store_true", help="let a timer do that every five minutes, as the first boot does")
    of_watch.set_defaults(run=watch_connections)

    given = parser.parse_args(words)
    if given.command == "renew":
        check_options_of_renew(of_renew, given)
    given.run(given)


def main() -> None:
    try:
        run(sys.argv[1:])
    except (Stop, OSError) as stop:
        sys.exit(f"{sys.argv[1]}: {stop}")
    except KeyboardInterrupt:
        sys.exit(f"{sys.argv[1]}: interrupted. Run the same command again to go on")
