//! `arbiter-lab net …`: the commands of `scripts/lab`.

use super::cluster::{self, Pace, Pings};
use super::control::{self, Answer, Request};
use super::day::{Column, Day, Row};
use super::day_cli::{DayArgs, HarmArgs, OfficeArgs};
use super::faults::{FaultName, FaultOrder, Zone};
use super::installation::{self, Installation};
use super::lab::{ExtraFaults, Settings};
use super::partition_cli::{self, PartitionArgs};
use super::partition_test::{self, TestArgs};
use super::race_cli::{self, RaceArgs};
use super::rest::{self, RestArgs};
use super::routers;
use super::sandbox::{self, LOG, Rights};
use super::scenarios::{Case, Watch};
use super::serve::{self, Run};
use super::site::SiteSide;
use super::topology::Host;
use crate::output::print;
use crate::programs;
use crate::reference::Node;
use anyhow::Context;
use clap::{Args, Subcommand};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long a lab may take to start: normally some seconds, and longer on a busy machine.
const UP_LIMIT: Duration = Duration::from_secs(90);
/// The same with the quick start, which takes about two minutes.
const INSTALLED_LIMIT: Duration = Duration::from_secs(600);
/// How long the kernel may take to end all processes.
const DOWN_LIMIT: Duration = Duration::from_secs(30);
/// The time between two checks.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Runs the reference topology in network namespaces, with real strongSwan and real packets.
#[derive(Debug, Clone, Args)]
pub struct NetArgs {
    #[command(subcommand)]
    command: NetCommand,
}

#[derive(Debug, Clone, Subcommand)]
enum NetCommand {
    /// Start the lab and leave it running
    Up(BuildArgs),
    /// Stop the lab and remove it, also after a crash
    Down,
    /// Show hosts, tunnels, routes, return routes, faults and packets
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Inject a fault
    Fault {
        /// The fault
        name: FaultName,
        /// The zone: a (strongswan-1, router-1, private-1) or b (strongswan-2, router-2, private-2)
        #[arg(long, default_value = "a")]
        zone: Zone,
        /// The packet loss in percent, for `loss`, `tunnel-loss` and `private-line-loss`
        #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..=100))]
        percent: u8,
    },
    /// Repair all faults
    Heal,
    /// Open a shell on a host, or run a command there
    Shell {
        /// The host: vpc, private-1, private-2, strongswan-1, strongswan-2, witness, internet, router-1, router-2, core,
        /// on-premises, with Direct Connect vgw, or with `--installed` laptop
        #[arg(value_parser = host_named)]
        host: Host,
        /// The command (default: a shell)
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        program: Vec<String>,
    },
    /// Run a scenario in a lab of its own. The exit code is 0 only if every expected result was observed
    Run {
        /// `all`, `goals` (the cases that need no cluster in the data centre), `slice` (the five goals and `line-cut`), `following`
        /// (the cases about the cluster in the data centre), `detours`, `bfd`, `bad-lines`, `direct-connect`, `one-tunnel`, `accounts`,
        /// or one case
        #[arg(value_parser = scenario_named)]
        scenario: String,
        #[command(flatten)]
        how: RunArgs,
        #[command(flatten)]
        build: BuildArgs,
    },
    /// Follow the quick start in a lab of its own, and then run procedures of the manual there. The exit code is 0 only if each has
    /// achieved what its page says. Needs root
    Manual {
        /// Procedures or their groups. `scripts/lab manual --list` shows them
        procedures: Vec<String>,
        /// Use the lab of `up --installed`
        #[arg(long)]
        here: bool,
        #[command(flatten)]
        build: BuildArgs,
    },
    /// The process of `manual` inside its namespaces.
    #[command(hide = true)]
    InsideManual {
        #[arg(long)]
        folder: PathBuf,
        procedures: Vec<String>,
        #[command(flatten)]
        build: BuildArgs,
    },
    /// Measure the outage of one tool with one fault, in a lab of its own. Prints a line of JSON for each run. `scripts/bench
    /// outage` runs all combinations and evaluates them
    Race(RaceArgs),
    /// The process of `race` inside its namespaces.
    #[command(hide = true)]
    InsideRace {
        #[arg(long)]
        folder: PathBuf,
        #[command(flatten)]
        race: RaceArgs,
    },
    /// Measure one row of an ordinary day with one tool, in a lab of its own. Prints a line of JSON. `scripts/bench day` runs all of them
    /// and evaluates them
    Day(DayArgs),
    /// Measure one case of an office's traffic, in a lab of its own. Prints a line of JSON. `scripts/bench office` runs all of them and
    /// evaluates them
    Office(OfficeArgs),
    /// Play a cell of the scoreboard with static routes, and on the installation of the quick start. Prints a line of JSON. The exit code
    /// is 0 only if the lab agrees with the simulation's record. Needs root
    Harm(HarmArgs),
    /// Measure what a cluster at rest costs, beside keepalived, in a lab of its own. Prints a line of JSON, which `scripts/bench core`
    /// evaluates
    Rest(RestArgs),
    /// Test Route Arbiter and the tools that it replaces with the same faults, and check their histories. `scripts/partition-test`
    /// installs and builds everything and runs this command
    PartitionTest(TestArgs),
    /// One of these tests: inject faults into a cluster while simulated operators work, in a lab of its own, and write the history to a
    /// file
    Partition(PartitionArgs),
    /// The process of `partition` inside its namespaces.
    #[command(hide = true)]
    InsidePartition {
        #[arg(long)]
        folder: PathBuf,
        #[command(flatten)]
        partition: PartitionArgs,
    },
    /// The process of `up` and `run` inside its namespaces.
    #[command(hide = true)]
    Inside {
        #[arg(long)]
        folder: PathBuf,
        #[arg(long)]
        scenario: Option<String>,
        #[command(flatten)]
        how: RunArgs,
        #[command(flatten)]
        build: BuildArgs,
    },
}

/// The options of a scenario.
#[derive(Debug, Clone, Args)]
struct RunArgs {
    /// Print one line of JSON at the end to standard output, and everything else to standard error
    #[arg(long)]
    json: bool,
    /// Inject no faults. Each case with a fault must then fail, which shows that the scenarios detect failures
    #[arg(long)]
    skip_faults: bool,
    /// For `loss`: how many minutes to count route moves and probe changes, instead of some seconds
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=60))]
    minutes: Option<u8>,
    /// The packet loss in each direction in percent (default: the loss of the case)
    #[arg(long, requires = "minutes", value_parser = clap::value_parser!(u8).range(1..=100))]
    percent: Option<u8>,
}

impl RunArgs {
    /// The settings of `--minutes` and `--percent`. They are valid only for the case `loss`.
    fn watch(&self, cases: &[Case]) -> anyhow::Result<Option<Watch>> {
        let Some(minutes) = self.minutes else { return Ok(None) };
        anyhow::ensure!(cases == [Case::Loss], "`--minutes` works only with the case {}", Case::Loss.name());
        let percent = self.percent.or(Case::Loss.fault().map(|fault| fault.percent)).unwrap_or_default();
        Ok(Some(Watch { minutes, percent }))
    }
}

fn scenario_named(name: &str) -> Result<String, String> {
    Case::scenario(name).map(|_| name.to_owned())
}

/// The options of a lab.
#[derive(Debug, Clone, Args)]
struct BuildArgs {
    /// The directory with `arbiterd` and `arbiterctl` (default: the directory of this program)
    #[arg(long, value_name = "DIR")]
    bin_dir: Option<PathBuf>,
    /// Start no nodes: only hosts, tunnels and the EC2 endpoint
    #[arg(long)]
    no_cluster: bool,
    /// How fast the nodes detect failures
    #[arg(long, value_enum, default_value_t)]
    pace: Pace,
    /// What controls the return routes from the data centre (default: `ip-sla`, or what the scenario needs)
    #[arg(long, value_enum)]
    site: Option<SiteSide>,
    /// Use IKEv1 for the tunnel of the second zone, as routers need it that don't know IKEv2
    #[arg(long)]
    ikev1: bool,
    /// Give the gateways a link, over which one sends its packets through the other one while its tunnel fails
    #[arg(long)]
    detours: bool,
    /// Give the route table of private-2 to another account
    #[arg(long)]
    accounts: bool,
    /// Only for `up`: the lab of an ordinary day with this tool. It has the default waits, forwarded probes, lines of 5 Mbit/s and stateful
    /// firewalls, and needs root
    #[arg(long, value_enum, value_name = "COLUMN", conflicts_with_all = ["no_cluster", "site", "ikev1", "detours", "accounts"])]
    day: Option<Column>,
    /// Only for `up`: set the cluster up as the quick start does, with `init`, the package, systemd, tokens and the default timers.
    /// `shell laptop` then has the admin's `arbiterctl`. Needs root
    #[arg(long, conflicts_with_all = ["no_cluster", "ikev1", "detours", "accounts", "day"])]
    installed: bool,
    /// With `--installed` or `manual`: give `init` this option in place of `--site-host`
    #[arg(long)]
    no_site_host: bool,
}

fn host_named(name: &str) -> Result<Host, String> {
    Host::named(name).ok_or_else(|| {
        let names: Vec<_> = Host::ALL.into_iter().map(Host::name).collect();
        format!("there is no host `{name}`. The hosts are {}", names.join(", "))
    })
}

impl BuildArgs {
    fn bin_dir(&self) -> anyhow::Result<PathBuf> {
        let folder = programs::folder(self.bin_dir.as_deref())?;
        std::path::absolute(folder).context("the directory of the programs can't be determined")
    }

    /// The same options, for the process inside the namespaces.
    fn words(&self) -> anyhow::Result<Vec<String>> {
        let bin_dir = self.bin_dir()?.display().to_string();
        let name = |value: Option<clap::builder::PossibleValue>| {
            value.map_or_else(String::new, |it| it.get_name().to_owned())
        };
        use clap::ValueEnum;
        let mut words = vec!["--bin-dir".to_owned(), bin_dir];
        words.extend(["--pace".to_owned(), name(self.pace.to_possible_value())]);
        words.extend(self.site.into_iter().flat_map(|site| ["--site".to_owned(), site.name()]));
        if self.no_cluster {
            words.push("--no-cluster".to_owned());
        }
        if self.ikev1 {
            words.push("--ikev1".to_owned());
        }
        if self.detours {
            words.push("--detours".to_owned());
        }
        words.extend(self.accounts.then(|| "--accounts".to_owned()));
        words.extend(self.installed.then(|| "--installed".to_owned()));
        words.extend(self.no_site_host.then(|| "--no-site-host".to_owned()));
        words.extend(self.day.map(|column| format!("--day={}", name(column.to_possible_value()))));
        Ok(words)
    }

    fn settings_of_installation(&self, folder: &Path) -> anyhow::Result<Settings> {
        anyhow::ensure!(
            self.pace == Pace::Default,
            "an installation has the default times: leave out `--pace`"
        );
        let site = self.site.unwrap_or_default();
        if site.bfd_ms().is_some() {
            routers::check()?;
        }
        Installation { programs: self.bin_dir()?, has_site_host: !self.no_site_host }.settings(folder, site)
    }

    /// The settings for these cases. Without a case, the lab stays for manual use.
    fn settings(&self, folder: &Path, cases: &[Case]) -> anyhow::Result<Settings> {
        if self.installed {
            anyhow::ensure!(cases.is_empty(), "`--installed` works only with `up`");
            return self.settings_of_installation(folder);
        }
        anyhow::ensure!(!self.no_site_host, "`--no-site-host` needs `--installed`");

        if let Some(column) = self.day {
            anyhow::ensure!(cases.is_empty(), "`--day` works only with `up`");
            anyhow::ensure!(self.pace == Pace::Default, "`--day` has the default times: leave out `--pace`");
            return Day::new(Row::Firewalls, column, &self.bin_dir()?).settings(folder);
        }

        let needed = cases.iter().find_map(|case| Some((case, case.site()?)));
        let site = self.site.or(needed.map(|(_, site)| site)).unwrap_or_default();
        if let Some((case, needed)) = needed
            .filter(|(_, needed)| *needed != site && !(needed.has_one_tunnel() && site.has_one_tunnel()))
        {
            anyhow::bail!("{} needs `--site {}`", case.name(), needed.name());
        }
        anyhow::ensure!(
            site != SiteSide::DirectConnect
                || cases.iter().all(|case| case.site() == Some(site) && self.pace == Pace::Default),
            "with Direct Connect, only the cases of `direct-connect` can run, and only with `--pace default`"
        );
        anyhow::ensure!(
            !site.shares_address() || cases.iter().all(|case| case.site().is_some()),
            "these cases need two tunnels"
        );
        let accounts = self.accounts || cases.iter().any(|case| Case::ACCOUNTS.contains(case));
        anyhow::ensure!(
            !accounts || !site.shares_address() && site != SiteSide::DirectConnect,
            "a second account needs the reference topology"
        );
        if site.bfd_ms().is_some() {
            routers::check()?;
        }
        let arbiterd = if self.no_cluster { None } else { Some(self.bin_dir()?.join("arbiterd")) };
        if let Some(program) = &arbiterd {
            anyhow::ensure!(program.is_file(), "{} is not there; `scripts/lab` builds it", program.display());
        }
        Ok(Settings {
            folder: folder.to_owned(),
            arbiterd,
            nodes: &Node::ALL,
            peer: None,
            pace: self.pace,
            pings: if cases.iter().any(|case| Case::BAD_LINES.contains(case)) {
                Pings::One
            } else {
                Pings::Three
            },
            site,
            ikev1: self.ikev1,
            accounts,
            detours: self.detours || cases.iter().any(|case| case.makes_detours()),
            extra_faults: ExtraFaults::default(),
            day: None,
            has_tokens: false,
            installation: None,
        })
    }
}

impl NetArgs {
    /// Runs a command.
    ///
    /// # Errors
    /// The command failed. The error says why, and what to do.
    pub async fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            NetCommand::Up(build) => up(&build).await,
            NetCommand::Down => down().await,
            NetCommand::Status { json } => status(json).await,
            NetCommand::Fault { name, zone, percent } => {
                let percent =
                    if matches!(name, FaultName::Loss | FaultName::TunnelLoss | FaultName::PrivateLineLoss) {
                        percent
                    } else {
                        0
                    };
                order(&Request::Fault(FaultOrder { name, zone, percent })).await
            }
            NetCommand::Heal => order(&Request::Heal).await,
            NetCommand::Shell { host, program } => shell(host, &program).await,
            NetCommand::Run { scenario, how, build } => run_scenario(&scenario, &how, &build),
            NetCommand::Manual { procedures, here: true, .. } => {
                enter_lab(&installation::typist(&sandbox::folder_of_up()?, &procedures))
            }
            NetCommand::Manual { procedures, build, .. } => {
                run_manual(&procedures, &BuildArgs { installed: true, ..build })
            }
            NetCommand::InsideManual { folder, procedures, build } => {
                serve::manual(build.settings(&folder, &[])?, &procedures).await
            }
            NetCommand::Race(race) => race_cli::start(&race),
            NetCommand::InsideRace { folder, race } => race_cli::inside(folder, &race).await,
            NetCommand::Day(args) => args.run().await,
            NetCommand::Office(args) => args.run().await,
            NetCommand::Harm(args) => args.run().await,
            NetCommand::Rest(args) => rest::run(&args).await,
            NetCommand::PartitionTest(test) => partition_test::run(&test).await,
            NetCommand::Partition(partition) => partition_cli::start(&partition),
            NetCommand::InsidePartition { folder, partition } => {
                partition_cli::inside(folder, &partition).await
            }
            NetCommand::Inside { folder, scenario: None, build, .. } => {
                serve::stay(build.settings(&folder, &[])?).await.map(|()| ExitCode::SUCCESS)
            }
            NetCommand::Inside { folder, scenario: Some(scenario), how, build } => {
                let cases = Case::scenario(&scenario).map_err(anyhow::Error::msg)?;
                let settings = build.settings(&folder, &cases)?;
                let watch = how.watch(&cases)?;
                let run = Run { cases, faults: !how.skip_faults, watch, json: how.json };
                serve::run_scenario(settings, &run).await
            }
        }
    }
}

async fn up(build: &BuildArgs) -> anyhow::Result<ExitCode> {
    let up = sandbox::folder_of_up()?;
    anyhow::ensure!(sandbox::owner(&up).is_none(), "the lab is running already; `scripts/lab down` stops it");
    let site = build.settings(&up, &[])?.site;
    let tunnels =
        if site.shares_address() { usize::from(site.has_one_tunnel() && !build.no_cluster) } else { 2 };
    let rights = Rights::of_this_machine()?;
    let folder = sandbox::new_folder_of_up()?;
    let mut words = inside(&folder);
    words.extend(build.words()?);
    let mut child = rights.start_apart(&folder, &words)?;
    sandbox::own(&folder, child.id())?;
    let limit = if build.installed { INSTALLED_LIMIT } else { UP_LIMIT };
    let deadline = Instant::now() + limit;
    if build.installed {
        print(&format!("Following the quick start. {} shows how far it is", folder.join(LOG).display()))?;
    }
    loop {
        if let Some(status) = child.try_wait()? {
            let log = std::fs::read_to_string(folder.join(LOG)).unwrap_or_default();
            anyhow::bail!("the lab could not start ({status}):\n{log}");
        }
        if let Ok(Answer::Status(status)) = control::ask(&folder, &Request::Status).await
            && status.tunnels.values().filter(|up| **up).count() == tunnels
        {
            print(&format!("{status}\nThe lab is running. Its directory is {}", folder.display()))?;
            return Ok(ExitCode::SUCCESS);
        }
        if Instant::now() >= deadline {
            anyhow::bail!(
                "the tunnels are not up after {limit:?}. See the logs in {}, then run `scripts/lab down`",
                folder.display()
            );
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Replaces this process with the lab that runs the scenario, so that signals and the exit code reach the right process.
fn run_scenario(scenario: &str, how: &RunArgs, build: &BuildArgs) -> anyhow::Result<ExitCode> {
    let cases = Case::scenario(scenario).map_err(anyhow::Error::msg)?;
    build.settings(Path::new("/"), &cases)?;
    let watch = how.watch(&cases)?;
    anyhow::ensure!(!build.no_cluster, "a scenario needs the cluster: leave out --no-cluster");
    let rights = Rights::of_this_machine()?;
    // The process keeps its id when it becomes another program.
    let folder = sandbox::new_folder_of_own()?;
    let mut words = inside(&folder);
    words.extend(build.words()?);
    words.extend(["--scenario".to_owned(), scenario.to_owned()]);
    words.extend(how.json.then(|| "--json".to_owned()));
    words.extend(how.skip_faults.then(|| "--skip-faults".to_owned()));
    if let Some(Watch { minutes, percent }) = watch {
        words.extend([format!("--minutes={minutes}"), format!("--percent={percent}")]);
    }
    Err(rights.become_inside(&words))
}

/// Replaces this process with the lab that runs the procedures.
fn run_manual(procedures: &[String], build: &BuildArgs) -> anyhow::Result<ExitCode> {
    build.settings(Path::new("/"), &[])?;
    let rights = Rights::of_this_machine()?;
    let folder = sandbox::new_folder_of_own()?;

    let mut words = ["net", "inside-manual", "--folder"].map(str::to_owned).to_vec();
    words.push(folder.display().to_string());
    words.extend(build.words()?);
    words.extend_from_slice(procedures);
    Err(rights.become_inside(&words))
}

fn inside(folder: &Path) -> Vec<String> {
    ["net", "inside", "--folder"]
        .map(str::to_owned)
        .into_iter()
        .chain([folder.display().to_string()])
        .collect()
}

async fn down() -> anyhow::Result<ExitCode> {
    let folder = sandbox::folder_of_up()?;
    if let Some(owner) = sandbox::owner(&folder) {
        let first = owner.inside();
        // When the first process inside ends, the kernel kills all others. The process outside only waits for it.
        first.unwrap_or(owner).kill();
        let deadline = Instant::now() + DOWN_LIMIT;
        while owner.lives() || first.is_some_and(sandbox::Process::lives) {
            anyhow::ensure!(Instant::now() < deadline, "the lab (process {}) can't be stopped", owner.pid);
            sleep(LOOK_EVERY).await;
        }
    }
    sandbox::sweep()?;
    print("The lab is stopped and removed.")?;
    Ok(ExitCode::SUCCESS)
}

async fn ask(request: &Request) -> anyhow::Result<Answer> {
    let folder = sandbox::folder_of_up()?;
    anyhow::ensure!(sandbox::owner(&folder).is_some(), "the lab is not running; `scripts/lab up` starts it");
    match control::ask(&folder, request).await? {
        Answer::Failed(why) => anyhow::bail!(why),
        answer => Ok(answer),
    }
}

async fn status(json: bool) -> anyhow::Result<ExitCode> {
    let Answer::Status(status) = ask(&Request::Status).await? else {
        anyhow::bail!("the lab did not answer with its status")
    };
    print(&if json { serde_json::to_string(&status)? } else { status.to_string() })?;
    Ok(ExitCode::SUCCESS)
}

async fn order(request: &Request) -> anyhow::Result<ExitCode> {
    ask(request).await?;
    print("Done.")?;
    Ok(ExitCode::SUCCESS)
}

async fn shell(host: Host, program: &[String]) -> anyhow::Result<ExitCode> {
    let Answer::Status(status) = ask(&Request::Status).await? else {
        anyhow::bail!("the lab did not answer with its status")
    };
    let holder = status.hosts.get(host.name()).with_context(|| format!("{host} is switched off"))?;

    if status.installed && (host == Host::Laptop || cluster::node_of(host).is_some()) {
        let script = installation::script("enter").display().to_string();
        let words = [script, status.folder.display().to_string(), host.name().to_owned()];
        return enter_lab(&[&words, program].concat());
    }

    let holder = holder.to_string();
    let mut words =
        ["nsenter", "--target", &holder, "--net", "--mount", "--uts", "--"].map(str::to_owned).to_vec();
    if program.is_empty() {
        words.push(std::env::var("SHELL").unwrap_or_else(|_| "/bin/sh".to_owned()));
    } else {
        words.extend_from_slice(program);
    }
    enter_lab(&words)
}

/// Replaces this process with a program inside the lab that `up` has started.
fn enter_lab(program: &[String]) -> anyhow::Result<ExitCode> {
    let owner = sandbox::owner(&sandbox::folder_of_up()?);
    let first = owner.and_then(sandbox::Process::inside);
    let words = sandbox::enter(first.context("the lab is not running; `scripts/lab up` starts it")?)?;

    let (nsenter, rest) = words.split_first().context("nsenter comes first")?;
    let error = Command::new(nsenter).args(rest).args(program).exec();
    Err(anyhow::Error::from(error).context("`nsenter` can't be started"))
}
