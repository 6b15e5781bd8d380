"""What the release gate runs after the quick one. The steps that are most likely to fail come first."""

from dataclasses import replace

from . import judges, nextest, quick
from .step import Lane, Needs, Stage, Step

UPGRADES_FROM = ["fc8a32b", "d2778bf"]
SCENARIOS = "goals all following detours bfd bad-lines direct-connect one-tunnel nat-instances accounts branches".split()
PRODUCTION_FORMS = ["quick-start", "empty-vpc", "live-route", "china", "bgp", "one-tunnel"]
KERNEL_FORMS = ["stack", "policy-based", "vti"]

HOURS = 60


def needing(needs: Needs, lane: Lane) -> Lane:
    return [replace(step, needs=needs) for step in lane]


def checks_can_fail(machine: Needs) -> Lane:
    """A check that shows success whatever happens is worth nothing."""
    skip_faults = " ".join(f"--skip-fault {step}" for step in judges.DEMO_FAULTS)
    outage = "scripts/bench outage --quick --built"
    core = "scripts/bench core --quick --built"
    if machine < Needs.NAMESPACES:
        core += " --only routes,commit,probes,many,moving,size,default,fast,flood"

    in_lab = [
        Step("lab-looks", f"{quick.LAB_SLICE} --skip-faults", judge=judges.lab_without_faults),
        Step("outage", outage),
        Step("outage-looks", f"{outage} --skip-faults --peer ours", judge=judges.fails_with("there was no outage"), group="outage"),
    ]
    figures = '"$ARBITER_LOGS/figures.json"'
    impossible_bound = f"{core} --json >{figures}; {core} --from {figures} --bound probes.memory=0"
    return [
        Step("demo-looks", f"scripts/demo --built --json {skip_faults}", judge=judges.demo_without_faults),
        Step("bench", impossible_bound, judge=judges.fails_with("probes.memory exceeds its bound")),
        *needing(Needs.NAMESPACES, in_lab),
    ]


def clients_and_templates(machine: Needs) -> Lane:
    install = "scripts/lab packages --clients"
    return [
        Step("page", f"{install}; scripts/page-test"),
        Step("completion", f'{install}; scripts/internal/completion-test "$ARBITER_TARGET/debug/arbiterctl"'),
        Step("templates-all", quick.TEMPLATES + (" --without-root" if machine < Needs.ROOT else ""), 1 * HOURS, group="verify"),
    ]


def lab() -> Lane:
    run = "scripts/lab --built run"
    steps = [
        Step("lab-leaves-nothing", "scripts/internal/lab-cleanup-test", group="lab"),
        *(Step(f"lab-{name}", f"{run} {name}", group="scenarios") for name in SCENARIOS),
        Step("lab-one-tunnel-private", f"{run} one-tunnel --site one-tunnel-private", group="scenarios"),
        *(Step(f"partition-{count}-nodes", f"scripts/partition-test --built --pace patient --nodes {count}", 45) for count in (3, 5)),
    ]
    return needing(Needs.NAMESPACES, steps)


def booted_systems() -> Lane:
    install = "scripts/lab packages --installed"
    installed = f"{install}; scripts/installed-test --built"
    run = "scripts/lab --built run"
    steps = [
        *(Step(f"installed-{suite}", f"{installed} --suite {suite}", group="installed") for suite in ("bookworm", "trixie")),
        Step("installed-rpm", f"{installed} --rpm", group="installed"),
        Step("tunnels", f"{install}; scripts/tunnel-test"),
        *(Step(f"production-{form}", f"{run} production --form {form}", 1 * HOURS, group="production") for form in PRODUCTION_FORMS),
        *(Step(f"kernel-{form}", f"{run} kernel {form}", 1 * HOURS, group="kernel") for form in KERNEL_FORMS),
        Step("kernel-tunnels", f"{run} kernel --prepare; scripts/tunnel-test --machine", 1 * HOURS, group="kernel"),
    ]
    return needing(Needs.ROOT, steps)


def other_builds() -> Lane:
    # A release build in which guards can be switched off must fail. With this many jobs, it fails before the dependencies are compiled.
    switches = "RUSTFLAGS='--cfg planted' cargo check --locked --release --jobs 32 --package arbiter-core"
    refused = judges.fails_with("only for development builds")
    return [
        *(Step(f"upgrade-{commit}", f"scripts/upgrade-test {commit}", 2 * HOURS, group="upgrades") for commit in UPGRADES_FROM),
        Step("switches", f'{switches} --target-dir "$ARBITER_TARGET/switches"', judge=refused, group="verify"),
        # `cargo install` builds it without the features that other programs of the workspace turn on.
        Step("arbiterctl-alone", "cargo check --locked --package arbiterctl --color never", group="verify"),
        Step("git-install", "scripts/internal/git-install-test", 2 * HOURS),
    ]


def repetitions(machine: Needs) -> Lane:
    """More and other cases than the quick gate has. With `set -x`, the log begins with the seeds."""
    fresh = "set -x; export PROPTEST_RNG_SEED=$RANDOM LIFE_SEED=$RANDOM ARBITER_TEST_CUT_OFF_S=500"
    lives = "--routes 4 --trouble 60 --nemesis life --nemesis cut-leader --nemesis tunnel-down"
    return [
        quick.replay("stored-whole", [file for file in quick.STORED if not quick.is_minimised(file)]),
        Step("tests-fresh", f"{fresh}; {quick.workspace_tests(machine)}", 1 * HOURS),
        Step("full-table", f"ROUTES=1000000 {nextest.command('test(full_table::)')}", needs=Needs.NAMESPACES),
        Step("fuzz", "set -x; scripts/fuzz --seconds 300 --seed $RANDOM"),
        Step("disk-full", "scripts/disk --built --json", 2 * HOURS, judges.disk),
        Step("planted-all", "scripts/sim --planted all", 6 * HOURS),
        Step("seeds-lives", f"scripts/sim --seeds 500 {lives}", 2 * HOURS),
        # In parts, so that an interruption loses little.
        *(Step(f"seeds-fresh-{part}", "scripts/sim --seeds 500", 6 * HOURS, group="seeds-fresh") for part in (1, 2, 3, 4)),
        Step("seeds-calm", "scripts/sim --seeds 10 --trouble 0 --calm 10", 4 * HOURS),
        Step("model-full", f"{quick.SIM} --model --size full", 6 * HOURS, judges.model),
    ]


def benchmarks() -> Lane:
    # `outage` resumes from its file. Results of another commit must not count.
    outage = 'scripts/bench outage --results "$ARBITER_TARGET/outage-$(git rev-parse HEAD).jsonl"'
    steps = [
        Step("bench-core", "scripts/bench core", 3 * HOURS, needs=Needs.NAMESPACES),
        Step("bench-loss", "scripts/bench loss", 3 * HOURS),
        Step("bench-day", "scripts/bench day --built", 2 * HOURS, needs=Needs.ROOT),
        Step("bench-day-bgp", "scripts/bench day --built --bgp", 2 * HOURS, needs=Needs.ROOT),
        Step("bench-production", "scripts/lab --built run production --bench", 1 * HOURS, needs=Needs.ROOT),
        Step("bench-outage", outage, 24 * HOURS, needs=Needs.NAMESPACES),
    ]
    return [replace(step, group="benchmarks") for step in steps]


def stages(machine: Needs) -> list[Stage]:
    """One step at a time: each either fills both cores, or runs with the product's own times and needs an idle machine."""
    parts = [lab(), booted_systems(), clients_and_templates(machine), checks_can_fail(machine), other_builds(), repetitions(machine)]
    return [[lane] for lane in [*parts, benchmarks()]]
