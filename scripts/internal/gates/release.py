"""What the release gate runs after the quick one."""

import re
from dataclasses import replace
from pathlib import Path

from . import judges, nextest, quick, workspace
from .step import Lane, Needs, Stage, Step

UPGRADES_FROM = ["7d354ba", "fc8a32b"]
SCENARIOS = "goals all following detours bfd bad-lines direct-connect one-tunnel nat-instances accounts branches".split()
PROCEDURES = ["daily", "incidents", "hosts", "disasters", "pings", "repairs"]
HARMFUL_EVENTS = ["link-loses", "blip", "node-cut-off", "node-stopped", "drain-after-port-closes"]
# `bench-production` takes all steps of the form `empty-vpc`.
PRODUCTION_FORMS = ["quick-start", "live-route", "china", "bgp", "one-tunnel"]
KERNEL_FORMS = ["stack", "narrow-hop", "policy-based", "vti"]
INSTALLATIONS = ["init", "init-host", "stack", "stack-host", "example"]
# Each part has about 20 combinations. Tools are compared only within one fault.
OUTAGE_FAULTS = {
    "cut": ["tunnel-cut"],
    "crash": ["gateway-crash"],
    "planned": ["reboot", "planned-changes", "switchover", "boot-together"],
    "others": ["silent-ec2", "loss-20", "loss-10", "leader-crash", "line-cut", "gateway-cut-off", "split-heal-crash"],
}
# The scoreboard plays these drains at each kind of site. Other cases of the office show that real probes detect their faults.
OFFICE_CASES_ON_SCOREBOARD = ["drains-subnet", "drains-syns", "drains-large", "drains-return-route"]
PLANTED_PARTS = 8
FRESH_SEED_PARTS = 10
MODEL_PARTS = 3
# With fewer, a campaign does not check that the faults of an everyday network have had an effect.
SEEDS_IN_PART = 100

LIMIT_MAX_MIN = 60

MANUAL = ("docs/*", "*.md")
# No step here reads these. A fingerprint has what this file says of its step: the command, the limit and the judge.
READ_BY_QUICK_GATE_ONLY = ("scripts/internal/gates/release.py", "scripts/internal/gates/tests.py", "tests/sim/known-failures/*")

# Only `cargo test` compiles these.
RUST_TESTS = ("crates/*/tests/*.rs", "crates/*/tests.rs", "tests/*/tests/*.rs")
REAL_PROGRAMS = ("arbiterd", "arbiterctl", "arbiter-lab", "arbiter-releases")
# Of the scripts and of what users deploy, the simulation and the model checker read only this.
READ_BY_SIMULATION = (
    "scripts/sim",
    "scripts/internal/build.bash",
    "scripts/internal/gates/judges.py",
    "deploy/direct-connect.example.toml",
)
KNOWN_FINDINGS = "tests/sim/scoreboard/failing.tsv"

RELEASE_BUILDS = ("build-release", "build-release-tools")
CAMPAIGN_BUILDS = ("build-campaign",)
RELEASE_PROGRAMS = '--bin-dir "$ARBITER_TARGET/release"'
RELEASE_TOOLS = "scripts/lab packages --release"


def needing(needs: Needs, lane: Lane) -> Lane:
    return [replace(step, needs=needs) for step in lane]


def ignoring(patterns: tuple[str, ...], lane: Lane) -> Lane:
    return [replace(step, unread=step.unread + patterns) for step in lane]


def also_reading(paths: tuple[str, ...], lane: Lane) -> Lane:
    return [replace(step, still_read=step.still_read + paths) for step in lane]


def built_from(packages: tuple[str, ...], lane: Lane) -> Lane:
    """These steps run no other Rust code."""
    return also_reading(workspace.manifests(), ignoring(RUST_TESTS + workspace.besides(*packages), lane))


def with_real_programs(lane: Lane, *others: str) -> Lane:
    return built_from(REAL_PROGRAMS + others, lane)


def simulating(package: str, lane: Lane) -> Lane:
    return built_from((package,), also_reading(READ_BY_SIMULATION, ignoring((*MANUAL, "scripts/*", "deploy/*"), lane)))


def optimised(name: str, command: str, group: str | None = None) -> Step:
    """It runs the programs as users get them."""
    return Step(name, f"{command} {RELEASE_PROGRAMS}", LIMIT_MAX_MIN, group=group, builds=RELEASE_BUILDS)


def builds() -> Lane:
    """They are steps of their own, so that a step takes no longer in a fresh clone."""
    product = "cargo build --locked --release --workspace --bin arbiterd --bin arbiterctl"
    return [
        Step("build-release", product, LIMIT_MAX_MIN, prepares=True),
        Step("build-release-tools", "source scripts/internal/build.bash; build_release", LIMIT_MAX_MIN, prepares=True),
        Step("build-campaign", "scripts/sim --build", LIMIT_MAX_MIN, prepares=True),
    ]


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
        Step("outage-looks", f"{outage} --skip-faults --peer ours", judge=judges.FailsWith("there was no outage"), group="outage"),
    ]
    figures = '"$ARBITER_LOGS/figures.json"'
    impossible_bound = f"{core} --json >{figures}; {core} --from {figures} --bound probes.memory=0"
    steps = [
        Step("demo-looks", f"scripts/demo --built --json {skip_faults}", judge=judges.demo_without_faults),
        Step("bench", impossible_bound, judge=judges.FailsWith("probes.memory exceeds its bound")),
        *needing(Needs.NAMESPACES, in_lab),
    ]
    return with_real_programs(ignoring(MANUAL, steps), "arbiter-bench")


def clients_and_templates(machine: Needs) -> Lane:
    install = "scripts/lab packages --clients"
    templates = f"{quick.AWS_CLI}; {quick.TEMPLATES}" + (" --without-root" if machine < Needs.ROOT else "")
    clients = [
        Step("page", f"{install}; scripts/page-test"),
        Step("completion", f'{install}; scripts/internal/completion-test "$ARBITER_TARGET/debug/arbiterctl"'),
    ]
    return [*with_real_programs(ignoring(MANUAL, clients)), Step("templates-all", templates, LIMIT_MAX_MIN, group="verify")]


def lab() -> Lane:
    run = "scripts/lab --built run"
    steps = [
        Step("lab-leaves-nothing", "scripts/internal/lab-cleanup-test", group="lab"),
        *(Step(f"lab-{name}", f"{run} {name}", group="scenarios") for name in SCENARIOS),
        Step("lab-one-tunnel-private", f"{run} one-tunnel --site one-tunnel-private", group="scenarios"),
        *(Step(f"partition-{count}-nodes", f"scripts/partition-test --built --pace patient --nodes {count}", 45) for count in (3, 5)),
    ]
    return with_real_programs(ignoring(MANUAL, needing(Needs.NAMESPACES, steps)))


def manual() -> Lane:
    procedures = [
        *(Step(f"manual-{group}", f"{quick.MANUAL} {group}", 40, group="procedures") for group in PROCEDURES),
        Step("manual-no-site-host", f"{quick.MANUAL} quick --no-site-host", group="procedures"),
    ]
    harm = [Step(f"harm-{event}", f"scripts/lab --built harm {event}", 30, group="harm") for event in HARMFUL_EVENTS]
    return with_real_programs(needing(Needs.ROOT, procedures + also_reading((KNOWN_FINDINGS,), harm)))


def booted_systems() -> Lane:
    install = "scripts/lab packages --installed"
    installed = f"{install}; scripts/installed-test --built"
    production = "scripts/lab --built run production"
    steps = [
        *(optimised(f"installed-{suite}", f"{installed} --suite {suite}", "installed") for suite in ("bookworm", "trixie")),
        optimised("installed-rpm", f"{installed} --rpm", "installed"),
        Step("tunnels", f"{install}; scripts/tunnel-test", unread=MANUAL),
        *(optimised(f"production-{form}", f"{production} --form {form}", "production") for form in PRODUCTION_FORMS),
    ]
    return with_real_programs(needing(Needs.ROOT, steps))


def fresh_seeds(name: str, count: int, options: str = "") -> Step:
    command = f"scripts/sim --built --json --seeds {count} {options}".rstrip()
    judge = judges.FreshSeeds(count)
    return Step(name, command, judge=judge, group="seeds-fresh", builds=CAMPAIGN_BUILDS, tolerance=judges.RARE_FAILURES)


def planted_bugs(part: int) -> Step:
    """The program lists the bugs, so that a new one is in some part."""
    choose = f"awk 'NR % {PLANTED_PARTS} == {part - 1} {{ print \"--planted\", $1 }}'"
    command = f"bugs=$(scripts/sim --built --planted list | {choose}); scripts/sim --built $bugs"
    return Step(f"planted-{part}", command, group="planted-all", builds=CAMPAIGN_BUILDS)


def virtual_time() -> Lane:
    """None needs more than 30 minutes, so each keeps its limit with half of the processors."""
    lives = "--routes 4 --trouble 60 --nemesis life --nemesis cut-leader --nemesis tunnel-down"
    planted = [planted_bugs(part + 1) for part in range(PLANTED_PARTS)]
    stored = quick.replay("stored-whole", sorted(set(quick.STORED) - set(quick.stored_sample())))
    scoreboard = [Step(f"scoreboard-{name}", f"scripts/sim --built --scoreboard {name}/", group="scoreboard") for name in INSTALLATIONS]
    seeds = [
        fresh_seeds("seeds-lives", 200, lives),
        *(fresh_seeds(f"seeds-fresh-{part + 1}", SEEDS_IN_PART) for part in range(FRESH_SEED_PARTS)),
    ]
    return simulating("arbiter-sim", [*planted, stored, *scoreboard, *seeds])


def in_spare_time(lane: Lane) -> Lane:
    """These steps get only the processor time that the other lane leaves. So that lane must have no step that mostly computes."""
    return [replace(step, command=f"chrt --idle --pid 0 $$; {step.command}", limit_min=LIMIT_MAX_MIN) for step in lane]


def processes(machine: Needs) -> Lane:
    """More and other cases than the quick gate has. With `set -x`, the log begins with the seeds."""
    fresh = "set -x; export PROPTEST_RNG_SEED=$RANDOM LIFE_SEED=$RANDOM ARBITER_TEST_CUT_OFF_S=500"
    steps = [
        *(Step(f"upgrade-{commit}", f"scripts/upgrade-test {commit}", LIMIT_MAX_MIN, group="upgrades") for commit in UPGRADES_FROM),
        Step("full-table", f"ROUTES=1000000 {nextest.command('test(full_table::)')}", needs=Needs.NAMESPACES),
        Step("fuzz", "set -x; scripts/fuzz --seconds 300 --seed $RANDOM"),
        *with_real_programs([Step("disk-full", "scripts/disk --built --json", LIMIT_MAX_MIN, judges.disk)], "arbiter-disk"),
    ]
    # Some tests compare the manual with the code.
    return [Step("tests-fresh", f"{fresh}; {quick.workspace_tests(machine)}", LIMIT_MAX_MIN), *ignoring(MANUAL, steps)]


def other_builds() -> Lane:
    # A release build in which guards can be switched off must fail. With this many jobs, it fails before the dependencies are compiled.
    switches = "env RUSTFLAGS='--cfg planted' cargo check --locked --release --jobs 32 --package arbiter-core"
    refused = judges.FailsWith("only for development builds")
    steps = [
        # `cargo install` builds it without the features that other programs of the workspace turn on.
        Step("arbiterctl-alone", "cargo check --locked --package arbiterctl --color never", group="verify"),
        Step("switches", f'{switches} --target-dir "$ARBITER_TARGET/switches"', judge=refused, group="verify"),
        Step("git-install", "scripts/internal/git-install-test", LIMIT_MAX_MIN),
    ]
    return with_real_programs(ignoring(MANUAL, steps))


def release_files() -> Lane:
    limitation = 'echo "NOT CHECKED by this gate: packages for any processor but $(uname -m)"'
    upgrade = f"{RELEASE_TOOLS}; scripts/lab packages --installed; scripts/installed-test --built --repository {UPGRADES_FROM[0]}"
    steps = [
        optimised("release-files", f"{limitation}; {RELEASE_TOOLS}; scripts/release-test --built"),
        replace(optimised("installed-repository", upgrade, "installed"), needs=Needs.ROOT),
    ]
    return with_real_programs(steps)


def virtual_machines() -> Lane:
    run = "scripts/lab --built run kernel"
    forms = [optimised(f"kernel-{form}", f"{run} {form}", "kernel") for form in KERNEL_FORMS]
    steps = [
        *(replace(step, still_read=("docs/detour.md",)) for step in forms),
        Step("kernel-tunnels", f"{run} --prepare; scripts/tunnel-test --machine", LIMIT_MAX_MIN, group="kernel"),
    ]
    return with_real_programs(ignoring(MANUAL, needing(Needs.ROOT, steps)))


def long_searches() -> Lane:
    """They would not keep their limits in spare time."""
    calm = Step("seeds-calm", "scripts/sim --built --seeds 2 --trouble 0 --calm 10", LIMIT_MAX_MIN, builds=CAMPAIGN_BUILDS)
    models = [
        Step(f"model-full-{part}", f"{quick.SIM} --model --size full --part {part}", LIMIT_MAX_MIN, judges.model, group="model-full")
        for part in range(1, MODEL_PARTS + 1)
    ]
    return simulating("arbiter-sim", [calm]) + simulating("arbiter-model", models)


def outages(part: str) -> Step:
    tools = "--peer ours --peer ours-fast --peer keepalived-best"
    faults = " ".join(f"--fault {fault}" for fault in OUTAGE_FAULTS[part])
    # The program takes over the results that its file has, so each run has a new one.
    results = f'--results "$ARBITER_LOGS/outage-{part}.jsonl"'
    command = f"scripts/bench outage --built --labs 2 {tools} {faults} {results}"
    return Step(f"bench-outage-{part}", command, LIMIT_MAX_MIN, builds=RELEASE_BUILDS)


def office_cases() -> list[str]:
    """From the source, so that a new case is measured."""
    source = Path("tests/lab/src/net/office/case.rs").read_text()
    variants = source.partition("pub enum Case {")[2].partition("\n}")[0]
    names = re.findall(r"^    (\w+),$", variants, re.MULTILINE)
    return [re.sub(r"\B(?=[A-Z])", "-", name).lower() for name in names]


def benchmarks() -> Lane:
    """Only what has a bound: Route Arbiter, and the fastest of the other tools."""
    in_lab = [
        Step("bench-core", "scripts/bench core --built", builds=RELEASE_BUILDS),
        optimised("bench-growth", "scripts/bench growth --built"),
        *map(outages, OUTAGE_FAULTS),
    ]

    cases = " ".join(f"--case {case}" for case in office_cases() if case not in OFFICE_CASES_ON_SCOREBOARD)
    production = optimised("bench-production", "scripts/lab --built run production --form empty-vpc --bench")
    as_root = [
        optimised("bench-day", "scripts/bench day --built --column ours"),
        optimised("bench-day-bgp", "scripts/bench day --built --bgp"),
        optimised("bench-office", f"scripts/bench office --built {cases}"),
        # It types the commands of this page.
        replace(production, still_read=("docs/deploying.md",)),
    ]

    loss = Step("bench-loss", "scripts/bench loss --built", builds=RELEASE_BUILDS)
    steps = [loss, *needing(Needs.NAMESPACES, in_lab), *needing(Needs.ROOT, as_root)]
    return [replace(step, group="benchmarks") for step in with_real_programs(ignoring(MANUAL, steps), "arbiter-bench")]


def stages(machine: Needs) -> list[Stage]:
    """Only the steps that mostly wait share the machine, and only with the simulation."""
    waiting = lab() + manual() + checks_can_fail(machine) + clients_and_templates(machine) + booted_systems()
    computing = processes(machine) + other_builds() + release_files() + virtual_machines() + long_searches()

    listed = [[builds()], [waiting, in_spare_time(virtual_time())], [computing], [benchmarks()]]
    return [[ignoring(READ_BY_QUICK_GATE_ONLY, lane) for lane in stage] for stage in listed]
