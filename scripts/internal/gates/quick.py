"""The quick gate: each kind of proof once, within 15 minutes after the build on two cores."""

import json
import shlex
from pathlib import Path

from . import judges, nextest
from .step import Lane, Needs, Stage, Step, succeeds

# What only computes takes the processor time that tests with real clocks leave.
SIM = "nice -n 19 scripts/sim --quick-build --built --json"
TEMPLATES = 'nice scripts/templates --bin-dir "$ARBITER_TARGET/debug"'
TIDY = "RUST_BACKTRACE=0 nice cargo test --quiet --locked --workspace --test tidy -- --show-output"
CLIPPY = "nice -n 15 cargo clippy --locked --workspace --all-targets --color never -- --deny warnings"
AWS_CLI = "scripts/lab packages --peers"
LAB_SLICE = "scripts/lab --built run slice --json --pace patient"
MANUAL = "scripts/lab --built manual"

# In five minutes each kind of fault is injected once. With this seed, all or nearly all of them have an effect.
PARTITION = (
    "scripts/partition-test --built --json --pace patient --any-coverage --minutes 5 --seed 3"
    " --old-minutes 0.4 --old keepalived-best"
)

# The first seeds find these.
PLANTED = ["no-takeover-wait", "sends-before-commit", "held-down", "no-time-to-open", "dead-is-no-worse", "failed-try-forgotten"]

STORED = sorted(Path("tests/sim/failures").iterdir())
# `scripts/sim --minimise` leaves fewer faults than this. A whole run has sixty or more.
MINIMISED_FAULTS_MAX = 10


def is_minimised(file: Path) -> bool:
    try:
        return len(json.loads(file.read_bytes())["scenario"]["faults"]) <= MINIMISED_FAULTS_MAX
    except (ValueError, KeyError, TypeError) as error:
        raise OSError(f"{file} is no stored failure: {error!r}") from error


def stored_sample() -> list[Path]:
    """Each replay takes several seconds of the processors, which limit this gate. The release gate has all the others."""
    return list(filter(is_minimised, STORED))[::3]


def replay(name: str, files: list[Path], group: str | None = None) -> Step:
    return Step(name, f"{SIM} --replay {shlex.join(map(str, files))}", 60, judges.Lists("replayed", len(files)), group=group)


def workspace_tests(machine: Needs) -> str:
    """The name of a test says what it needs. tests/isolation checks that."""
    filterset = "all() - binary(tidy)"
    if machine < Needs.ROOT:
        filterset += " - test(::as_root_)"
    if machine < Needs.NAMESPACES:
        return nextest.command(f"{filterset} - test(namespaced::)")
    return f"scripts/lab packages --routers; {nextest.command(filterset)}"


def build() -> Stage:
    """It comes first, because it takes the processors that tests with real clocks need."""
    compiles = [Step("build", "cargo build --locked --workspace --bins --tests", 60, prepares=True)]
    installs = [
        Step("linters", "scripts/linters", prepares=True),
        Step("moto", "scripts/internal/python-venv moto", prepares=True),
        # Each step installs what it lacks. Here that happens while the compiler works.
        Step("packages", "scripts/lab packages --routers --clocks --peers --manual", needs=Needs.NAMESPACES),
    ]
    return [compiles, installs]


def repository() -> Lane:
    linters = ["dependencies", "links", "scripts", "python", "python-types", "workflows"]
    return [
        Step("format", "nice cargo fmt --all --check -- --color never", group="verify"),
        *(Step(name, f"nice scripts/internal/lint {name}", group="verify") for name in linters),
        Step("manual-blocks", "python3 -B tests/lab/manual --check", group="verify"),
        Step("site", "nice scripts/site", group="verify"),
        Step("gates", "python3 -m unittest gates.tests", group="verify"),
        Step("templates", f"{TEMPLATES} test_template test_installations test_check", group="verify"),
        Step("aws-script", f"{AWS_CLI}; {TEMPLATES} test_aws_script.Quick", needs=Needs.NAMESPACES),
    ]


def real_nodes() -> Lane:
    return [
        Step("partition", PARTITION, 15, judges.partition, Needs.NAMESPACES),
        Step("lab", LAB_SLICE, 6, judges.lab, Needs.NAMESPACES),
        Step("demo", "scripts/demo --built --json", 6, judges.demo),
        Step("disk", "scripts/disk --quick --built --json", 15, judges.disk),
    ]


def virtual_time() -> Lane:
    planted = " ".join(f"--planted {bug}" for bug in PLANTED)
    return [
        replay("stored", stored_sample(), group="sim"),
        # Seed 4 has five nodes, and the planted bugs begin with seed 1.
        Step("seeds", f"{SIM} --seeds 3 --from 2 --twice", 60, judges.seeds_repeat, group="sim"),
        Step("planted", f"{SIM} {planted}", 60, judges.Lists("planted", len(PLANTED)), group="sim"),
    ]


def stages(machine: Needs) -> list[Stage]:
    tests = Step("tests", workspace_tests(machine), 60, judges.no_test_is_skipped if machine == Needs.ROOT else succeeds)
    model = Step("model", f"{SIM} --model", 60, judges.model)
    # It has the users' timers, which a machine with other clusters can't keep.
    manual = Step("manual", f"{MANUAL} quick", 20, needs=Needs.ROOT, after="disk")
    tidy = Step("tidy", TIDY, group="verify")
    # It locks cargo's folder for minutes, which the tests need at their start.
    lints = Step("lints", CLIPPY, 60, group="verify", after="format")
    return [build(), [[tests, manual], real_nodes(), [lints], repository(), [tidy, model], virtual_time()]]
