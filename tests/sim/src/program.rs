//! The program `arbiter-sim`. It is part of the library, so that its code is compiled only once.

use crate::cluster::scoreboard::{self, Cell, Record, score_all};
use crate::cluster::{
    Campaign, ExcusedOutage, Found, Hunt, NEMESES, NOTICEABLE_S, Nodes, PLANTED, Plan, Planted, Run, Shape,
    Stored, Summary, hunt, minimised, processors, replay_all,
};
use anyhow::Context;
use clap::Parser;
use seeded_rand::rngs::StdRng;
use seeded_rand::{Rng, SeedableRng};
use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// So many failed runs of a campaign are stored. Further ones mostly have the same causes, and minimising one takes minutes.
const STORED_MAX: usize = 10;

/// Without `--from`, the first seed is one of so many. So two campaigns practically never share a seed.
const SEEDS: u64 = 1 << 44;

/// Simulates whole clusters in virtual time, one for each seed (docs/safety.md).
#[derive(Debug, Parser)]
#[command(name = "arbiter-sim", version)]
struct Cli {
    /// How many seeds to run
    #[arg(long, default_value_t = 20)]
    seeds: u64,
    /// The first seed. Default: one that no run has taken
    #[arg(long)]
    from: Option<u64>,
    /// Start no new run after this many minutes
    #[arg(long)]
    minutes: Option<u64>,
    /// Inject only this kind of fault; can be repeated. `list` shows all kinds
    #[arg(long, value_name = "NAME")]
    nemesis: Vec<String>,
    /// Store each failed run with the fewest faults that still violate its guarantee. With `--planted`, store those that find the bugs
    #[arg(long)]
    minimise: bool,
    /// Run these stored failures. Default: all
    #[arg(long, value_name = "FILE", num_args = 0.., conflicts_with_all = ["seeds", "planted", "from"])]
    replay: Option<Vec<PathBuf>>,
    /// Play these cells of the scoreboard, or those whose names contain these words. Default: all
    #[arg(long, value_name = "CELL", num_args = 0.., conflicts_with_all = ["seeds", "planted", "from", "replay", "json"])]
    scoreboard: Option<Vec<String>>,
    /// Record new cells of the scoreboard, and remove the findings that are gone
    #[arg(long, requires = "scoreboard")]
    write: bool,
    /// The number of nodes: 3, 5 or 7. Default: every fourth seed has five, every sixteenth seven, others three
    #[arg(long, value_name = "N")]
    nodes: Option<u64>,
    /// The gateways share one address, and one tunnel
    #[arg(long)]
    address: bool,
    /// Draw the installation, whatever the seed is. Default: for two of three seeds from 1000 on
    #[arg(long)]
    drawn: bool,
    /// Draw an everyday network: lines with a capacity and load, firewalls, a third gateway. Default: for half of the seeds from 1000000 on
    #[arg(long)]
    everyday: bool,
    /// The same, and each site that can speaks BGP. Default: in a third of the everyday networks
    #[arg(long)]
    bgp: bool,
    /// An everyday network with forwarded probes. Default: in half of the everyday networks
    #[arg(long)]
    forwarded: bool,
    /// An everyday network as the manual recommends it: each site has its own tunnels, BFD, and a host for forwarded probes
    #[arg(long, conflicts_with = "address")]
    recommended: bool,
    /// Draw an installation with this many routes
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(2..=2_000))]
    routes: Option<u64>,
    /// How long to inject faults, in virtual seconds
    #[arg(long, default_value_t = Shape::default().trouble_s)]
    trouble: u64,
    /// The longest time between the beginnings of two faults, in virtual seconds
    #[arg(long, value_name = "SECONDS", default_value_t = Shape::default().pause_s, value_parser = clap::value_parser!(u64).range(1..))]
    pause: u64,
    /// Begin with this many virtual hours of packet loss and short stalls, in which no election may happen
    #[arg(long, value_name = "HOURS", default_value_t = 0)]
    calm: u64,
    /// Plant this bug, and look for a seed that finds it; can be repeated. `all` tries all bugs, `list` shows them
    #[arg(long, value_name = "NAME", conflicts_with_all = ["seeds", "twice", "minutes"])]
    planted: Vec<String>,
    /// How many runs take place at the same time. Default: one for each processor
    #[arg(long)]
    jobs: Option<usize>,
    /// Run each seed twice: both traces must be equal
    #[arg(long)]
    twice: bool,
    /// Show all events of each run. The events of a failed run are always shown
    #[arg(long)]
    timeline: bool,
    /// Print one line of JSON at the end to standard output
    #[arg(long)]
    json: bool,
}

impl Cli {
    /// The settings that need no check.
    fn plain_shape(&self) -> Shape {
        Shape {
            trouble_s: self.trouble,
            pause_s: self.pause,
            calm_h: self.calm,
            address: self.address,
            drawn: self.drawn,
            everyday: self.everyday || self.bgp || self.forwarded || self.recommended,
            bgp: self.bgp,
            forwarded: self.forwarded || self.recommended,
            recommended: self.recommended,
            routes: self.routes,
            ..Shape::default()
        }
    }
}

pub fn run() -> anyhow::Result<ExitCode> {
    let args = &Cli::parse();
    anyhow::ensure!(arbiter_core::planted::POSSIBLE, "a release build can't plant bugs: use `scripts/sim`");
    let is_repeatable = cfg!(tokio_unstable);
    anyhow::ensure!(
        is_repeatable,
        "RUSTFLAGS has replaced the flags of .cargo/config.toml: add `--cfg tokio_unstable`"
    );
    let kinds = NEMESES;
    if args.nemesis.iter().any(|name| name == "list") {
        print(&kinds.iter().map(|nemesis| nemesis.name).collect::<Vec<_>>().join("\n"))?;
        return Ok(ExitCode::SUCCESS);
    }
    let known = |name: &String| kinds.iter().map(|nemesis| nemesis.name).find(|known| known == name);
    let mut nemeses = Vec::new();
    for name in &args.nemesis {
        nemeses.push(known(name).with_context(|| {
            format!("unknown nemesis `{name}`: the same command with `--nemesis list` shows all of them")
        })?);
    }
    let jobs = args.jobs.unwrap_or_else(processors);
    if let Some(words) = &args.scoreboard {
        return play_scoreboard(args, words, jobs);
    }
    if let Some(files) = &args.replay {
        return replay(args, files, jobs);
    }
    let known =
        |count| Nodes::from_count(count).with_context(|| format!("--nodes must be 3, 5 or 7, not {count}"));
    let nodes = args.nodes.map(known).transpose()?;
    let shape = Shape { nodes, nemeses, ..args.plain_shape() };
    if !args.planted.is_empty() {
        return look_for(args, &shape, jobs);
    }
    campaign(args, shape, jobs)
}

fn campaign(args: &Cli, shape: Shape, jobs: usize) -> anyhow::Result<ExitCode> {
    let first = args.from.unwrap_or_else(|| StdRng::from_entropy().gen_range(0..SEEDS));
    let plan = Plan {
        seeds: (first..first.saturating_add(args.seeds)).collect(),
        limit: args.minutes.map(|minutes| Duration::from_secs(60 * minutes)),
        twice: args.twice,
        jobs,
        shape,
    };

    let began = tokio::time::Instant::now();
    let mut failures = Vec::new();
    let summary = Campaign::new(plan).go(
        || began.elapsed(),
        |run| {
            print_run(run, args.timeline);
            if let Some(failure) = Stored::of(run, None).filter(|_| failures.len() < STORED_MAX) {
                // A campaign that is interrupted keeps what it has found.
                if let Err(error) = failure.write(&Stored::folder()) {
                    eprintln!(
                        "seed {} can't be stored now, and is tried again at the end: {error}",
                        run.seed
                    );
                }
                failures.push(failure);
            }
        },
    )?;
    store(args, failures)?;

    if args.json {
        print(&serde_json::to_string(&summary)?)?;
    } else {
        print(&summary_text(&summary))?;
    }
    Ok(ExitCode::from(u8::from(!summary.ok)))
}

fn store(args: &Cli, failures: Vec<Stored>) -> anyhow::Result<()> {
    for mut failure in failures {
        if args.minimise {
            eprintln!(
                "seed {}: looking for fewer than {} faults",
                failure.scenario.seed,
                failure.scenario.faults.len()
            );
            failure = minimised(failure)?;
        }
        let file = failure.write(&Stored::folder())?;
        eprintln!(
            "{} has the failure, with {} faults: `scripts/sim --replay` runs it",
            file.display(),
            failure.scenario.faults.len()
        );
    }
    Ok(())
}

/// Runs stored failures. None may violate a guarantee, and each must still find its planted bug.
fn replay(args: &Cli, files: &[PathBuf], jobs: usize) -> anyhow::Result<ExitCode> {
    let files = if files.is_empty() { Stored::files(&Stored::folder())? } else { files.to_vec() };
    let replayed = replay_all(&files, jobs, |replayed, run| {
        print_run(run, args.timeline);
        if replayed.finds_its_bug == Some(false) {
            eprintln!("{} NO LONGER FINDS its planted bug: store a run that does", replayed.file.display());
        }
    })?;

    let passed = replayed.iter().filter(|replayed| replayed.is_ok()).count();
    let ok = passed > 0 && passed == replayed.len();
    if args.json {
        print(&serde_json::json!({ "ok": ok, "replayed": replayed }).to_string())?;
    } else {
        print(&format!("{passed} of {} stored failures pass", replayed.len()))?;
    }
    Ok(ExitCode::from(u8::from(!ok)))
}

/// No cell may be worse than its record.
fn play_scoreboard(args: &Cli, words: &[String], jobs: usize) -> anyhow::Result<ExitCode> {
    let (cells, folder) = (Cell::selected(words)?, Record::folder());
    let mut record = Record::read(&folder)?;
    let mut numbers = 1..;
    let scores = score_all(&cells, jobs, |score| {
        if args.timeline {
            print_timeline(&score.timeline);
        }
        eprintln!("{} of {}: {score}", numbers.next().unwrap_or_default(), cells.len());
    })?;

    let all: BTreeSet<String> = Cell::all()?.iter().map(Cell::to_string).collect();
    let of_board: Vec<_> = scores.iter().filter(|score| all.contains(&score.cell.to_string())).collect();
    if args.write {
        of_board.iter().for_each(|score| record.update(score));
        record.write(&folder)?;
    }

    print(&scoreboard::summary(&scores))?;
    let objections: Vec<String> = of_board.iter().flat_map(|score| record.objections(score)).collect();
    objections.iter().try_for_each(|objection| print(objection))?;
    Ok(ExitCode::from(u8::from(!objections.is_empty())))
}

/// Plants bugs, and looks for seeds that find them.
fn look_for(args: &Cli, shape: &Shape, jobs: usize) -> anyhow::Result<ExitCode> {
    if args.planted.iter().any(|name| name == "list") {
        let lines = PLANTED.iter().map(|bug| format!("{:24} {}", bug.name, bug.says));
        print(&lines.collect::<Vec<_>>().join("\n"))?;
        return Ok(ExitCode::SUCCESS);
    }
    let mut bugs: Vec<&'static Planted> = Vec::new();
    for name in &args.planted {
        let named: Vec<_> = PLANTED.iter().filter(|bug| name == "all" || bug.name == name).collect();
        if named.is_empty() {
            anyhow::bail!("unknown bug `{name}`: `scripts/sim --planted list` shows all bugs");
        }
        bugs.extend(named);
    }
    let mut failures = Vec::new();
    let say = |found: &Found, last: &Run| {
        if args.timeline {
            print_timeline(&last.timeline);
        }
        eprintln!("{}", bug_text(found));
        let bug = bugs.iter().copied().find(|bug| bug.name == found.name);
        failures.extend(Stored::of(last, bug).filter(|_| args.minimise));
    };
    let progress = |ended, all| eprintln!("without a bug: run {ended} of {all}");
    let result = hunt(&bugs, args.from.unwrap_or(1), shape, jobs, say, progress)?;
    store(args, failures)?;

    if args.json {
        print(&serde_json::to_string(&result)?)?;
    } else {
        print(&bugs_text(&result))?;
    }
    Ok(ExitCode::from(u8::from(!result.ok)))
}

fn bug_text(found: &Found) -> String {
    match (found.seed, found.broke, &found.says) {
        (Some(seed), Some(broke), Some(says)) => {
            let (name, tried) = (found.name, found.seeds_tried);
            format!("{name}: found by seed {seed} ({tried} tried): {broke} is violated: {says}")
        }
        _ => format!("{}: NOT FOUND in {} seeds", found.name, found.seeds_tried),
    }
}

fn bugs_text(result: &Hunt) -> String {
    let found = result.planted.iter().filter(|found| found.seed.is_some()).count();
    let mut lines = result.clean_violations.clone();
    lines.push(format!(
        "{found} of {} bugs found. Without a bug, the same {} seeds violate {} guarantees (docs/safety.md)",
        result.planted.len(),
        result.clean_seeds,
        result.clean_violations.len()
    ));
    lines.join("\n")
}

/// Prints the result of a run, and the whole timeline if a guarantee was violated.
fn print_run(run: &Run, timeline: bool) {
    if timeline || !run.violations.is_empty() {
        print_timeline(&run.timeline);
    }
    eprintln!(
        "seed {}: {} nodes, {} virtual s, {} epochs, {} intents, {} calls, {} ms without traffic, {} violations, trace \
         {:016x}; lost {}",
        run.seed,
        run.nodes,
        run.virtual_ms / 1_000,
        run.epochs,
        run.decisions,
        run.calls,
        run.longest_stopped_ms,
        run.violations.len(),
        run.digest,
        run.lost
    );
}

fn print_timeline(timeline: &[(u64, String)]) {
    for (ms, line) in timeline {
        eprintln!("{:>4}.{:03} {line}", ms / 1_000, ms % 1_000);
    }
}

fn summary_text(summary: &Summary) -> String {
    let mut lines = vec!["How often each kind of fault had an effect:".to_owned()];
    lines.extend(summary.landed.iter().map(|(kind, count)| format!("  {kind:24} {count}")));
    lines.extend(summary.never_landed.iter().map(|kind| format!("  {kind:24} NEVER, although it should")));
    lines.push("Stopped traffic that each exemption has excused:".to_owned());
    lines.extend(summary.excused.iter().map(|ExcusedOutage { guarantee, name, seeds, seconds }| {
        format!("  {guarantee} {name:21} {seconds:9.1} s in {seeds} seeds")
    }));
    lines.extend(lost_traffic_text(summary));
    lines.extend(summary.violations.iter().map(|failure| {
        format!(
            "seed {}: {} IS VIOLATED: {}\n  to repeat it: {}",
            failure.seed, failure.invariant, failure.says, failure.repeat
        )
    }));
    lines.push(format!(
        "{} seeds ({} with five nodes, {} with seven), {} virtual hours, {} intents, {} seeds per second, {} \
         violated guarantees (docs/safety.md)",
        summary.seeds,
        summary.of_five_nodes,
        summary.of_seven_nodes,
        summary.virtual_hours,
        summary.decisions,
        summary.seeds_per_second,
        summary.violations.len()
    ));
    lines.join("\n")
}

fn lost_traffic_text(summary: &Summary) -> Vec<String> {
    let mut lines = vec![
        format!("Lost traffic: {}", summary.lost),
        format!(
            "  of it in {} seeds with an everyday network: {}",
            summary.everyday_seeds, summary.everyday_lost
        ),
    ];
    if let Some(percent) = summary.lost.avoided_percent() {
        lines.push(format!("The cluster avoids {percent:.1} % of the loss that the best choice avoids"));
    }

    lines.push(format!(
        "Seeds that lose more than with static routes: {}, {} of them by more than {NOTICEABLE_S} s",
        summary.worse_than_static, summary.noticeably_worse
    ));
    for worse in &summary.worst {
        lines.push(format!("  seed {}: {}\n    to repeat it: {}", worse.seed, worse.lost, worse.repeat));
    }
    lines
}

/// A closed or full standard output is an error, not a panic.
fn print(text: &str) -> anyhow::Result<()> {
    writeln!(std::io::stdout(), "{text}").context("can't write to standard output")
}
