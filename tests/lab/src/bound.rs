//! Processes that end with this one, even if it is killed by SIGKILL.
//!
//! The kernel can send a process a signal when its parent ends. The process itself must request this. So the lab starts its own program,
//! which makes the request and then executes the other program ([`become_bound`]). For the kernel, the parent is the *thread* that started
//! the process. So a single long-lived thread starts all processes ([`Starter`]).

use anyhow::Context;
use rustix::process::{Pid, Signal, getppid, set_parent_process_death_signal};
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::unix::process::CommandExt;
use std::sync::mpsc;
use tokio::process::{Child, Command};
use tokio::runtime::Handle;

/// This program, even if its file was replaced or removed.
const MYSELF: &str = "/proc/self/exe";

/// The subcommand of this program that executes another one.
const SUBCOMMAND: &str = "bound";

/// The capacity of the queue of starts. Each caller waits for its own start, so there are only a few at once.
const WAITING: usize = 16;

/// The program to execute, and its parent.
#[derive(Debug, Clone, clap::Args)]
pub struct BoundArgs {
    /// The process that started this one.
    #[arg(long)]
    to: i32,
    /// A program and its arguments.
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

/// Executes another program, which is killed when its parent ends.
///
/// # Errors
/// The parent has ended already, or the program can't be started.
pub fn become_bound(args: &BoundArgs) -> anyhow::Result<!> {
    set_parent_process_death_signal(Some(Signal::KILL))
        .context("can't request a signal for the end of the parent process")?;
    // The parent may have ended before the request.
    anyhow::ensure!(
        getppid().map(Pid::as_raw_pid) == Some(args.to),
        "the parent process {} has ended",
        args.to
    );
    let (program, rest) = args.command.split_first().context("no program given")?;
    let error = std::process::Command::new(program).args(rest).exec();
    Err(error).with_context(|| format!("{} can't be started", program.display()))
}

/// The command for a program that ends with this one. Add its arguments and environment.
pub fn bound(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(MYSELF);
    command.arg(SUBCOMMAND).arg("--to").arg(std::process::id().to_string()).arg("--").arg(program);
    command
}

struct Order {
    command: Command,
    reply: mpsc::SyncSender<io::Result<Child>>,
}

/// Starts all processes from one thread.
#[derive(Debug)]
pub(crate) struct Starter {
    orders: mpsc::SyncSender<Order>,
}

impl Starter {
    /// Starts the thread. Dropping this value ends the thread, and with it the processes that it started.
    pub fn new() -> anyhow::Result<Self> {
        let (orders, queue) = mpsc::sync_channel::<Order>(WAITING);
        let runtime = Handle::current();
        let work = move || {
            let _entered = runtime.enter();
            for mut order in queue {
                // The send fails only if the whole program ends.
                drop(order.reply.send(order.command.spawn()));
            }
        };
        std::thread::Builder::new().name("starter".to_owned()).spawn(work).context("can't start a thread")?;
        Ok(Self { orders })
    }

    /// Starts a process, like `Command::spawn`. Takes about a millisecond.
    pub fn spawn(&self, command: &mut Command) -> io::Result<Child> {
        // The thread needs the whole command, and nobody uses it afterwards.
        let command = std::mem::replace(command, Command::new(MYSELF));
        let ended = || io::Error::other("the thread that starts processes has ended");
        let (reply, started) = mpsc::sync_channel(1);
        self.orders.send(Order { command, reply }).map_err(|_| ended())?;
        started.recv().map_err(|_| ended())?
    }
}
