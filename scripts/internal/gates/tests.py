"""Tests of the gates themselves, with real processes in a small repository."""

import contextlib
import io
import json
import os
import re
import signal
import subprocess
import tempfile
import unittest
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from . import judges, quick, record, release, workspace
from .command import PARSER, Options, main
from .inputs import judge_name
from .record import RECORD
from .step import Failed, Needs, Output, Stage, Step, Tolerance, steps_of


def traced(name: str, then: str = "true", prepares: bool = False) -> Step:
    return Step(name, f"echo {name} >>../trace; {then}", prepares=prepares)


def without_manual(step: Step) -> Step:
    return replace(step, unread=release.MANUAL)


def printed_lines(output: Output) -> list[str]:
    return output.stdout.splitlines()


class InRepository(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        subprocess.check_call(["git", "init", "--quiet", self.folder / "repository"])
        self.enterContext(contextlib.chdir(self.folder / "repository"))

        RECORD.parent.mkdir()
        record.write({})
        self.commit("code", "docs/page.md")

    def commit(self, *changed: str) -> None:
        """Adds a line to each of these files, and commits everything."""
        for path in map(Path, changed):
            path.parent.mkdir(parents=True, exist_ok=True)
            with path.open("a") as file:
                file.write("a line\n")

        settings = ["-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
        subprocess.check_call(["git", "add", "--all"])
        subprocess.check_call(["git", *settings, "commit", "--quiet", "--allow-empty", "--message", "test"])

    def gate(self, words: str, *stages: Stage) -> tuple[int, str]:
        """Returns the exit code and the steps that ran. The first stage is the quick gate."""
        trace = self.folder / "trace"
        trace.write_text("")
        self.printed = io.StringIO()
        with contextlib.redirect_stdout(self.printed), contextlib.redirect_stderr(self.printed):
            code = main(PARSER.parse_args(words.split(), Options()), [stages[0]], list(stages[1:]), self.folder)
        return code, " ".join(trace.read_text().split())


class Runs(InRepository):
    def test_a_step_waits_for_one_of_another_lane_only_if_that_runs(self) -> None:
        stage = [[replace(traced("late"), after="b")], [traced("a"), traced("b", "false")]]
        self.assertEqual(self.gate("", stage), (1, "a b late"))
        self.assertEqual(self.gate("--only late", stage), (0, "late"))

    def test_a_failed_step_fails_the_run_and_stops_no_other(self) -> None:
        self.assertEqual(self.gate("", [[traced("a", "echo the cause; false; true"), traced("b")]], [[traced("long")]]), (1, "a b"))
        self.assertRegex(self.printed.getvalue(), r"the cause\n1 passed, 1 failed\n$")

    def test_nothing_runs_after_a_failed_build(self) -> None:
        self.assertEqual(self.gate("--only b", [[traced("build", "false", prepares=True)]], [[traced("b")]]), (1, "build"))

    def test_lanes_run_side_by_side(self) -> None:
        subprocess.check_call(["mkfifo", "../pipe"])
        self.assertEqual(self.gate("", [[Step("reads", "cat ../pipe", 1)], [Step("writes", "echo >../pipe", 1)]])[0], 0)

    def test_a_step_that_hangs_fails_although_it_was_to_fail(self) -> None:
        hangs = Step("hangs", "echo refused; sleep infinity", 0.01, judges.FailsWith("refused"))
        self.assertEqual(self.gate("", [[hangs]])[0], 1)

    def test_the_option_quick_takes_no_step_of_the_release_gate(self) -> None:
        stage = [[traced("tests"), replace(traced("lints"), group="verify"), traced("demo")]]
        release = [[replace(traced("long"), group="verify")]]
        self.assertEqual(self.gate("--quick", stage, release), (0, "tests lints"))
        self.assertEqual(self.gate("--quick --only demo", stage, release), (0, "tests lints demo"))

    def test_a_run_without_a_test_is_refused(self) -> None:
        stage = [[traced("build", prepares=True), Step("a", "true", needs=Needs.ROOT)]]
        for words in "--only mistyped", "--without-root", "--release --only build":
            self.assertRaises(SystemExit, self.gate, words, stage)

    def test_a_build_runs_only_for_the_steps_that_name_it(self) -> None:
        stages = [[traced("a")]], [[traced("optimise", prepares=True)]], [[replace(traced("long"), builds=("optimise",))]]
        self.assertEqual(self.gate("--only a", *stages), (0, "a"))
        self.assertEqual(self.gate("--only long --built", *stages), (0, "long"))
        self.assertEqual(self.gate("--release --only long", *stages), (0, "optimise long"))
        self.assertEqual(self.gate("--release", *stages), (0, "a"))


class Recording(InRepository):
    def test_the_quick_gate_neither_reads_nor_writes_the_record(self) -> None:
        stages = [[traced("a")]], [[traced("long")]]
        for words in "", "--quick --only a", "--only long":
            self.gate(words, *stages)
        self.assertEqual(subprocess.check_output(["git", "status", "--porcelain"]), b"")

        self.assertEqual(self.gate("--release", *stages), (0, "a long"))
        self.commit()
        self.assertEqual(self.gate("", *stages), (0, "a"))

    def test_a_fresh_clone_builds_again_and_continues(self) -> None:
        stages = [[traced("build", prepares=True), traced("a")]], [[traced("long")]]
        self.assertEqual(self.gate("--release --only a", *stages), (0, "build a"))
        self.commit()

        subprocess.check_call(["git", "clone", "--quiet", "--depth", "1", Path.cwd().as_uri(), "../clone"])
        with contextlib.chdir("../clone"):
            self.assertEqual(self.gate("--release --status", *stages), (1, ""))
            self.assertIn("\nopen: long.", self.printed.getvalue())
            self.assertEqual(self.gate("--release", *stages), (0, "build long"))

            self.commit()
            self.assertEqual(self.gate("--release", *stages), (0, ""))
            self.assertEqual(self.gate("--release --status", *stages), (0, ""))

    def test_a_change_repeats_the_steps_that_may_read_it(self) -> None:
        types_page = replace(without_manual(traced("types")), still_read=("docs/typed.md",))
        stage = [[traced("a"), without_manual(traced("bench")), types_page]]
        self.gate("--release", stage)

        for path, repeated in {"docs/page.md": "a", "docs/typed.md": "a types", "code": "a bench types", "new": "a bench types"}.items():
            self.commit(path)
            self.assertEqual(self.gate("--release", stage), (0, repeated), path)

    def test_a_mode_a_name_and_a_removal_are_changes(self) -> None:
        stage = [[traced("a")]]
        self.gate("--release", stage)

        for change in "chmod +x code", "mv code coder", "rm coder":
            subprocess.check_call(change.split())
            self.commit()
            self.assertEqual(self.gate("--release", stage), (0, "a"), change)

    def test_another_command_limit_or_judge_repeats_a_step(self) -> None:
        first = replace(traced("a", "echo one two; false"), judge=judges.FailsWith("one"))
        others = [
            replace(first, command=f"true; {first.command}"),
            replace(first, limit_min=1),
            replace(first, judge=judges.FailsWith("two")),
        ]
        for other in others:
            self.gate("--release", [[first]])
            self.assertEqual(self.gate("--release", [[other]]), (0, "a"), other)

    def test_an_interrupted_release_ends_its_processes_and_is_resumed(self) -> None:
        signal.signal(signal.SIGINT, signal.default_int_handler)
        first = [[traced("build", prepares=True), traced("a")]]
        # The failure of `beside` is recorded only after the other lane has been started.
        interrupts = f"exec 9>../lock; flock 9; until grep -q beside {RECORD}; do sleep 0.1; done; kill -INT $PPID; sleep infinity"
        self.assertEqual(self.gate("--release", first, [[traced("b", interrupts)], [Step("beside", "false")]]), (130, "build a b"))
        self.assertRegex(self.printed.getvalue(), r"\nb +open\n")
        subprocess.check_call(["flock", "--nonblock", "../lock", "true"])

        self.assertEqual(self.gate("--release", first, [[traced("b")]]), (0, "build b"))

    def test_a_step_that_passes_only_when_repeated_fails_the_release_until_its_inputs_change(self) -> None:
        stage = [[without_manual(traced("long", "[ -e ../tried ] || { touch ../tried; false; }"))]]
        self.assertEqual(self.gate("--release", stage), (1, "long"))
        self.commit("docs/page.md")
        self.assertEqual(self.gate("--release", stage), (1, "long"))
        self.assertEqual(self.gate("--release --only long", stage), (1, ""))
        self.assertRegex(self.printed.getvalue(), r"\nlong +UNSTEADY")

        self.commit("code")
        self.assertEqual(self.gate("--release", stage), (0, "long"))

    def test_steps_share_their_tolerance_across_runs(self) -> None:
        tolerance = Tolerance(most=2, find=printed_lines)
        stage = [[replace(traced(name, f"echo seed {name}"), tolerance=tolerance) for name in "abc"]]
        self.assertEqual(self.gate("--release --only a --only b", stage), (0, "a b"))
        self.assertEqual(self.gate("--release", stage), (1, "c"))
        self.assertEqual(self.gate("--release", stage), (1, ""))
        self.assertRegex(self.printed.getvalue(), r"\na +EXCESS .* but found seed a\n")

    def test_only_whole_steps_on_a_fresh_build_are_recorded(self) -> None:
        for option in "--built", "--without-root", "--without-lab":
            self.assertRaises(SystemExit, self.gate, f"--release {option}", [[traced("a")]])

    def test_changed_files_prove_nothing_about_the_commit(self) -> None:
        for path in "new-file", "code":
            stage = [[traced("a", f"echo >>{path}")]]
            self.assertEqual(self.gate("--release", stage), (1, "a"))
            self.assertEqual(record.read(), {})
            self.assertRaises(SystemExit, self.gate, "--release", stage)
            self.commit()

    def test_a_change_during_the_run_voids_its_readers_even_if_it_is_undone(self) -> None:
        edits = traced("edits", "echo >>docs/page.md")
        undoes = traced("undoes", "git checkout docs/page.md")
        self.gate("--release", [[edits, undoes, without_manual(traced("bench"))]])
        self.assertEqual(list(record.read()), ["bench"])

    def test_a_commit_during_the_run_voids_only_the_readers_of_its_files(self) -> None:
        commit = "git -c user.name=test -c user.email= -c commit.gpgsign=false commit --all --message test"
        self.gate("--release", [[traced("a"), traced("keeps", commit), traced("edits", f"echo >>code; {commit}")]])
        self.assertEqual(list(record.read()), ["a", "keeps"])

    def test_a_seed_that_is_stored_voids_no_later_result(self) -> None:
        stage = [[traced("seeds", "mkdir -p tests/sim/failures; touch tests/sim/failures/1.json"), traced("later")]]
        self.assertEqual(self.gate("--release", stage), (0, "seeds later"))
        self.assertRaises(SystemExit, self.gate, "--release", stage)

    def test_a_damaged_record_is_refused(self) -> None:
        self.gate("--release", [[traced("a")]])
        heading, line = RECORD.read_text().splitlines()
        for lines in [line], [heading, "======="], [heading, line, line], [heading, line.replace("passed", "skipped")]:
            RECORD.write_text("\n".join(lines))
            self.assertRaises(OSError, self.gate, "--release --status", [[traced("a")]])


def included_files(package: Path) -> Iterator[str]:
    """What the code of a package includes, apart from its tests."""
    for source in package.glob("src/**/*.rs"):
        if source.name != "tests.rs" and "tests" not in source.parts[1:]:
            code = source.read_text().partition("#[cfg(test)]\nmod tests {")[0]
            for path in re.findall(r'include_(?:str|bytes)!\(\s*"([^"]*)"', code):
                yield os.path.normpath(source.parent / path)


class Catalogue(unittest.TestCase):
    steps = steps_of(quick.stages(Needs.ROOT) + release.stages(Needs.ROOT))
    commands = " ".join(step.command for step in steps)

    def step(self, name: str) -> Step:
        return next(step for step in self.steps if step.name == name)

    def test_names_are_unique(self) -> None:
        self.assertEqual(len({step.name for step in self.steps}), len(self.steps))

    def test_no_step_may_take_over_an_hour(self) -> None:
        self.assertEqual([step.name for step in self.steps if step.limit_min > 60], [])

    def test_optimised_programs_come_from_a_build_of_the_same_run(self) -> None:
        builds = {step.name for step in self.steps if step.prepares}
        for step in self.steps:
            self.assertLessEqual(set(step.builds), builds)
            if re.search(r"TARGET/release|scripts/bench (core|loss|outage) --built", step.command):
                self.assertEqual(step.builds, release.RELEASE_BUILDS, step.name)
            if re.search(r"scripts/sim --built (?!--scoreboard)", step.command):
                self.assertEqual(step.builds, release.CAMPAIGN_BUILDS, step.name)

    def test_the_parts_leave_nothing_out(self) -> None:
        for row in Path("tests/sim/scoreboard/losses.tsv").read_text().splitlines()[1:]:
            self.assertEqual(sum(f"{name}/" in row for name in release.INSTALLATIONS), 1, row)

        published = Path("tests/bench/results/outage.jsonl").read_text().splitlines()
        self.assertCountEqual({json.loads(line)["fault"] for line in published}, re.findall(r"--fault (\S+)", self.commands))

    def test_the_office_leaves_out_only_cases_that_it_has(self) -> None:
        self.assertLess(set(release.OFFICE_CASES_ON_SCOREBOARD), set(release.office_cases()))

    def test_the_manual_repeats_its_readers_and_no_benchmark(self) -> None:
        readers = {step.name for step in self.steps if step.reads("docs/quick-start.md") and step.reads("README.md")}
        self.assertLessEqual({"tests", "links", "tests-fresh", "manual-daily", "harm-blip", "production-quick-start"}, readers)

        for page in [*Path("docs").rglob("*.md"), *Path().glob("*.md")]:
            repeated = [step.name for step in self.steps if step.group == "benchmarks" and step.reads(str(page))]
            self.assertEqual(repeated, ["bench-production"] if page == Path("docs/deploying.md") else [], page)

    def test_a_change_of_a_harness_repeats_only_its_users(self) -> None:
        samples = ["lab-goals", "harm-blip", "bench-day", "disk-full", "scoreboard-init", "model-full-1"]
        real, simulated = samples[:4], samples[4:]
        for path, readers in {
            "crates/arbiter-core/src/lib.rs": samples,
            "Cargo.lock": samples,
            "tests/sim/Cargo.toml": samples,
            "crates/arbiter-raft/src/lib.rs": [*real, "scoreboard-init"],
            "crates/arbiterctl/src/main.rs": real,
            "tests/lab/src/main.rs": real,
            "tests/bench/src/main.rs": ["bench-day"],
            "tests/bench/explanations.toml": ["bench-day"],
            "tests/sim/src/main.rs": ["scoreboard-init"],
            "tests/sim/scoreboard/failing.tsv": ["harm-blip", "scoreboard-init"],
            "scripts/sim": real + simulated,
            "crates/arbiterd/tests/processes/main.rs": [],
        }.items():
            self.assertTrue(Path(path).exists(), path)
            self.assertCountEqual([name for name in samples if self.step(name).reads(path)], readers, path)

    def test_a_step_reads_what_its_programs_include(self) -> None:
        programs = {"lab-goals": release.REAL_PROGRAMS, "bench-day": ["arbiter-bench"], "scoreboard-init": ["arbiter-sim"]}
        for name, packages in programs.items():
            folders = {folder for package in packages for folder in workspace.built_from(package)}
            included = {path for folder in folders for path in included_files(Path(folder))}
            self.assertEqual({path for path in included if not self.step(name).reads(path)}, set(), name)

    def test_a_fingerprint_tells_the_judges_apart(self) -> None:
        """A lambda has no name, and the text of most objects has their address."""
        self.assertEqual([step.name for step in self.steps if "<" in judge_name(step)], [])

    def test_fresh_seeds_may_rarely_lose_traffic_but_never_safety(self) -> None:
        def output(*invariants: str, seeds: int = 100, never_landed: tuple[str, ...] = ()) -> Output:
            violations = [{"seed": seed, "invariant": invariant} for seed, invariant in enumerate(invariants)]
            is_ok = not violations and not never_landed
            campaign = {"ok": is_ok, "seeds": seeds, "never_landed": never_landed, "violations": violations}
            return Output(0 if is_ok else 1, json.dumps(campaign), "")

        judge = judges.FreshSeeds(100)
        judge(output())
        judge(output("T2", "L1"))
        self.assertEqual(judges.RARE_FAILURES.find(output("T2", "L1")), ["seed 0", "seed 1"])
        for bad in output("S4"), output("panic"), output("T1", "T2", "T3"), output(seeds=99), output("T2", never_landed=("ring",)):
            self.assertRaises(Failed, judge, bad)

    def test_each_test_script_is_in_a_gate(self) -> None:
        # `scripts/lab run NAME` installs packages, and calls `scripts/NAME-test`.
        commands = re.sub(r"scripts/lab --built run (\w+)", r"scripts/\1-test", self.commands)
        self.assertEqual([script for script in Path("scripts").rglob("*-test") if str(script) not in commands], [])

    def test_each_form_and_scenario_is_in_a_gate(self) -> None:
        for script, form in {"production-test": r"run production --form (\S+)", "kernel-test": r"run kernel (\w\S*)"}.items():
            defaults = re.findall(r"forms=\((\S+ [a-z -]+)\)", Path("scripts", script).read_text())
            self.assertCountEqual(defaults[0].split(), re.findall(form, self.commands))

        table = Path("docs/internals/lab.md").read_text().partition("| name | cases |")[2].partition("\n\n")[0]
        self.assertCountEqual(re.findall(r"^\| `(.+?)`", table, re.MULTILINE), [*release.SCENARIOS, "slice"])

    def test_no_judge_accepts_a_command_that_did_not_start(self) -> None:
        for step in self.steps:
            self.assertRaises(Failed, step.judge, Output(127, "", "command not found"))

    def test_a_demo_that_overlooks_a_missing_fault_fails(self) -> None:
        def output(*passed: str) -> Output:
            steps = [{"name": name, "ok": name in passed} for name in ["start", *judges.DEMO_FAULTS]]
            return Output(1, json.dumps({"ok": False, "steps": steps}), "")

        judges.demo_without_faults(output("start"))
        self.assertRaises(Failed, judges.demo_without_faults, output("start", "line-cut"))
        self.assertRaises(Failed, judges.demo_without_faults, output())
