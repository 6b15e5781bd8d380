//! What all commands share: the client, the deadline, and the terminal.

use crate::cli::{Cli, Command, Output};
use crate::client::{Admin, CallError, Client, Confirmation, Kind, Reply, STATUS_WITHIN, View, endpoints};
use crate::environment::Environment;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::known_nodes::KnownNodes;
use crate::render::{self, Readable};
use crate::trust;
use crate::view::who;
use arbiter_access::prompt;
use arbiter_core::time::HumanMs;
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{Answered, Event, NewEvent};
use arbiter_proto::words::printable;
use arbiter_tls::Role;
use std::io::{BufRead, ErrorKind, Read, Write};
use std::time::Duration;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

/// Time between two requests while a command waits. Neither people nor nodes notice it.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// `status` shows the operator's name to everyone, so a longer name is cut.
const NAME_CHARS_MAX: usize = 100;

/// The size of a screen, in characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Size {
    pub columns: usize,
    pub lines: usize,
}

/// A terminal that a command can use as a full screen.
pub trait Tty {
    fn size(&self) -> Size;

    /// Switches to an empty screen and reads keys one by one, without showing them. `give_back` restores the old screen.
    fn take(&self) -> std::io::Result<tokio::sync::mpsc::Receiver<u8>>;

    /// Restores the screen and the keys. Does nothing if `take` was not called.
    fn give_back(&self);
}

/// The output and input of a command.
pub struct Terminal<'a> {
    /// For results.
    pub out: &'a mut dyn Write,
    /// For errors and requests for confirmation.
    pub err: &'a mut dyn Write,
    /// Where the operator confirms a change; `None` without a terminal.
    pub answers: Option<Box<dyn BufRead + 'a>>,
    /// Whether `out` can be cleared and written again.
    pub redraws: bool,
    /// The terminal of `out` for a full screen; `None` if `out` is not a terminal.
    pub tty: Option<&'a dyn Tty>,
    pub colour: bool,
    pub colour_err: bool,
}

/// One run of a command.
pub(crate) struct Session<'a, 't> {
    client: Client,
    known_nodes: Option<KnownNodes>,
    timeout: Duration,
    deadline: Instant,
    output: Output,
    confirmation: Confirmation,
    /// Whether a change was sent. From then on, a failure must not say that nothing was changed.
    has_written: bool,
    by: String,
    environment: Environment,
    drawn: bool,
    terminal: &'a mut Terminal<'t>,
}

impl<'a, 't> Session<'a, 't> {
    pub(crate) fn open(
        cli: &Cli,
        environment: &Environment,
        terminal: &'a mut Terminal<'t>,
    ) -> Result<Self, Failure> {
        let global = &cli.global;
        let confirmation = confirmation(cli)?;
        let addresses =
            endpoints::choose(&global.endpoint, global.config.as_deref(), environment.endpoint.as_deref())?;
        let mut credentials = None;
        if cli.command.needs_credentials() {
            credentials = trust::credentials(global, environment)?;
            if credentials.is_none() && !global.insecure_without_tls {
                trust::require_loopback(&addresses)?;
            }
        }
        let known_nodes = credentials.as_ref().and_then(|own| trust::known_nodes(global, environment, own));
        let warning = credentials.as_ref().and_then(trust::expiry_warning);

        let timeout = global.timeout.unwrap_or_else(|| cli.command.patience());
        let mut session = Self {
            known_nodes,
            client: Client::new(addresses, credentials),
            timeout,
            deadline: Instant::now() + timeout,
            output: global.output,
            confirmation,
            has_written: false,
            by: operator_name(environment),
            environment: environment.clone(),
            drawn: false,
            terminal,
        };
        if let Some(warning) = warning.filter(|_| !matches!(cli.command, Command::Names(_))) {
            session.progress(&warning);
        }
        Ok(session)
    }

    pub(crate) async fn load_known_nodes(&mut self) -> Result<(), Failure> {
        if let Some(known) = &self.known_nodes {
            known.load(self.client.addresses()).await?;
            self.reset_deadline();
        }
        Ok(())
    }

    /// The command has ended by now, and its result does not depend on this.
    pub(crate) async fn update_known_nodes(&mut self) {
        let Some(known) = &self.known_nodes else { return };
        if let Some(Err(failure)) = self.client.access_list().await.map(|list| known.update(list)) {
            self.warn_of_unstored_nodes(&failure.what);
        }
    }

    /// For a command that has found no majority: the nodes that this host does not know may be one.
    pub(crate) fn name_unknown_nodes(&mut self) {
        let unknown = self.client.unknown_nodes().join(",");
        if !unknown.is_empty() {
            self.progress(&format!(
                "warning: the nodes at {unknown} were not asked, because this host does not know their keys. If their hosts were \
                 replaced, run `arbiterctl status --endpoint {unknown}`"
            ));
        }
    }

    fn warn_of_unstored_nodes(&mut self, why: &str) {
        self.progress(&format!("warning: new nodes stay unknown to this host: {why}"));
    }

    /// Lets unknown nodes prove themselves, after no known one has answered. Returns whether any are accepted now.
    async fn accept_new_nodes(&mut self) -> Result<bool, Failure> {
        let Some(known) = self.known_nodes.clone() else { return Ok(false) };
        let began = Instant::now();
        let Some(proved) = known.ask_for_proof(self.client.addresses()).await? else { return Ok(false) };
        self.deadline += began.elapsed();

        let addresses = proved.addresses.join(",");
        if proved.addresses.len() > self.client.count() / 2 {
            self.progress(&format!(
                "note: the nodes at {addresses} have new keys, and have proved themselves by your token"
            ));
            if let Err(failure) = known.store(proved.list.clone()) {
                self.warn_of_unstored_nodes(&failure.what);
            }
        } else {
            let doubt =
                format!("the key at {addresses} is new, and no majority of the endpoints confirms it");
            if self.confirmation == Confirmation::Required {
                let hint = format!(
                    "if you know that its host was replaced, trust it: `arbiterctl status --endpoint {addresses}`"
                );
                return Err(Failure::of(doubt).hint(hint));
            }
            self.warn_of_unstored_nodes(&doubt);
            self.known_nodes = None;
        }

        known.accept(proved.list);
        Ok(true)
    }

    /// Reads it from the standard input. The time limit does not run meanwhile.
    pub(crate) fn read_secret(&mut self, what: &str) -> Result<String, Failure> {
        let Terminal { answers, err, .. } = self.terminal;
        let read = match answers {
            Some(answers) => prompt::read_secret(what, answers, err),
            None => prompt::read_secret(what, &mut std::io::stdin().lock(), err),
        };
        self.reset_deadline();
        read.map_err(Failure::of)
    }

    /// Shows the result of a command that has succeeded.
    pub(crate) fn say(&mut self, command: &str, says: Vec<String>) -> Result<Exit, Failure> {
        self.show(&v1::Written { command: command.to_owned(), says, ..v1::Written::default() })
            .map(|()| Exit::Ok)
    }

    /// Writes a view whose lines people copy, so the width of the terminal breaks none.
    pub(crate) fn show_unbroken<T: Readable>(&mut self, view: &T) -> Result<(), Failure> {
        match self.output {
            Output::Json => self.show(view),
            Output::Table | Output::Wide => {
                write_out(self.terminal, view.page().text(false).as_bytes()).map(drop)
            }
        }
    }

    /// How the node is to answer: with the leader's view, or with its own.
    pub(crate) fn asking(&self) -> Option<v1::Asking> {
        Some(v1::Asking { stale: self.confirmation == Confirmation::Waived, forwarded: false })
    }

    pub(crate) const fn environment(&self) -> &Environment {
        &self.environment
    }

    /// The operator's name.
    pub(crate) fn by(&self) -> &str {
        &self.by
    }

    /// Sends one change. `name` is the command, for the message of a failure.
    pub(crate) async fn call<Q, A, F>(
        &mut self,
        name: &str,
        kind: Kind,
        request: Q,
        send: F,
    ) -> Result<A, Failure>
    where
        Q: Clone,
        F: AsyncFn(&mut Admin, Request<Q>) -> Result<Response<A>, Status>,
    {
        self.has_written = true;
        let mut answer = self.client.call(kind, self.deadline, request.clone(), &send).await;
        if matches!(answer, Err(CallError::UnknownNodes(_))) && self.accept_new_nodes().await? {
            answer = self.client.call(kind, self.deadline, request, &send).await;
        }
        answer.map_err(|error: CallError| error.failure(name, kind))
    }

    /// Reads a view that a majority has confirmed. If no endpoint has one, only a command that changes nothing gets a stale one.
    pub(crate) async fn read<Q, A, F>(&mut self, name: &str, request: Q, send: F) -> Result<A, Failure>
    where
        Q: Clone,
        A: Reply,
        F: AsyncFn(&mut Admin, Request<Q>) -> Result<Response<A>, Status>,
    {
        let mut view = self.client.read(self.confirmation, self.deadline, &request, &send).await;
        if matches!(view, Err(CallError::UnknownNodes(_))) && self.accept_new_nodes().await? {
            view = self.client.read(self.confirmation, self.deadline, &request, &send).await;
        }

        match view.map_err(|error| error.failure(name, Kind::Read))? {
            View::Stale(reply, error)
                if self.confirmation == Confirmation::Required && reply.needs_majority() =>
            {
                let prevents_write = !self.has_written && matches!(error, CallError::NoQuorum(_));
                Err(error.failure(name, if prevents_write { Kind::Write } else { Kind::Read }))
            }
            View::Accepted(reply) | View::Stale(reply, _) => Ok(reply),
        }
    }

    pub(crate) async fn status(&mut self, name: &str) -> Result<v1::StatusReply, Failure> {
        let request = v1::StatusRequest { asking: self.asking() };
        let send = async |admin: &mut Admin, request| admin.status(request).await;
        self.read(name, request, send).await.map(v1::StatusReply::completed)
    }

    /// What each endpoint says by itself, with its address.
    pub(crate) async fn own_views(&self, name: &str) -> Vec<(String, Result<v1::StatusReply, Failure>)> {
        let request = v1::StatusRequest { asking: Some(v1::Asking { stale: true, forwarded: false }) };
        let send = async |admin: &mut Admin, request| admin.status(request).await;

        let mut views = Vec::new();
        for address in self.client.addresses() {
            let view = self
                .client
                .only(address)
                .call(Kind::Read, Instant::now() + STATUS_WITHIN, request, send)
                .await;
            views.push((
                address.clone(),
                view.map(v1::StatusReply::completed).map_err(|error| error.failure(name, Kind::Read)),
            ));
        }
        views
    }

    /// Asks the leader to commit an operation. It may be sent again with the same `request_id`, and takes effect once.
    /// Changes of members are never sent again.
    ///
    /// A refused operation is a failure, and has changed nothing.
    pub(crate) async fn operate(
        &mut self,
        name: &str,
        request_id: &str,
        operation: Operation,
    ) -> Result<v1::OperateReply, Failure> {
        let reply = self.offer(name, request_id, operation).await?;
        if reply.accepted { Ok(reply) } else { Err(refused(name, &reply.refusal)) }
    }

    /// The same for a command that can wait: a refusal is in the reply.
    pub(crate) async fn offer(
        &mut self,
        name: &str,
        request_id: &str,
        operation: Operation,
    ) -> Result<v1::OperateReply, Failure> {
        // The leader does all other operations once for each id. If these were sent again, a readmission could admit a
        // second empty disk, and a change of members could be refused because it is made already.
        let kind = match operation {
            Operation::Readmit(_)
            | Operation::ReadmitAt(_)
            | Operation::AddMember(_)
            | Operation::PromoteMember(_)
            | Operation::RemoveMember(_) => Kind::Write,
            _ => Kind::WriteOnce,
        };
        let request = v1::OperateRequest {
            asking: self.asking(),
            request_id: request_id.to_owned(),
            by: self.by.clone(),
            operation: Some(operation),
        };
        let send = async |admin: &mut Admin, request| admin.operate(request).await;
        self.call(name, kind, request, send).await
    }

    /// Writes a view in the format of `--output`.
    pub(crate) fn show<T: Readable>(&mut self, view: &T) -> Result<(), Failure> {
        let text = self.text(view)?;
        write_out(self.terminal, text.as_bytes()).map(drop)
    }

    /// Writes a view in place of the previous one, or below it if `out` can't be cleared. `false` if the output is closed.
    pub(crate) fn redraw<T: Readable>(&mut self, view: &T) -> Result<bool, Failure> {
        let before = match (self.terminal.redraws, self.drawn) {
            // Moves the cursor to the upper left corner and clears the screen.
            (true, _) => "\x1b[H\x1b[2J",
            (false, true) => "\n",
            (false, false) => "",
        };
        let text = format!("{before}{}", self.text(view)?);
        self.drawn = true;
        write_out(self.terminal, text.as_bytes())
    }

    /// Writes one event on one line, as text or as JSON. `false` if the output is closed.
    pub(crate) fn line(&mut self, event: &Event) -> Result<bool, Failure> {
        let text = match self.output {
            Output::Table | Output::Wide => render::event_line(event).text(self.terminal.colour),
            Output::Json => {
                render::json_line(&NewEvent { event: Some(event.clone()) }).map_err(json_failure)?
            }
        };
        write_out(self.terminal, text.as_bytes())
    }

    fn text<T: Readable>(&self, view: &T) -> Result<String, Failure> {
        match self.output {
            Output::Table => {
                let columns = self.terminal.tty.map(|tty| tty.size().columns);
                Ok(view.page().text_within(self.terminal.colour, columns))
            }
            Output::Wide => Ok(view.wide().text(self.terminal.colour)),
            Output::Json => render::json(view).map_err(json_failure),
        }
    }

    /// Reports that one of several requests has failed. The command continues.
    pub(crate) fn print_failure(&mut self, failure: &Failure) {
        print_failure(self.output, self.terminal, failure);
    }

    /// Tells people how far a long command has come. With JSON, the standard error has only the document of a failure.
    pub(crate) fn progress(&mut self, line: &str) {
        if !matches!(self.output, Output::Json) {
            // The result does not depend on it.
            drop(writeln!(self.terminal.err, "{}", printable(line)));
        }
    }

    /// A node that stays out of the cluster may be the only one that knows why.
    pub(crate) fn tell_of_passed_over_nodes(&mut self) {
        for node in self.client.passed_over().to_vec() {
            self.progress(&format!("note: {} says: {}", node.by, node.stale_because));
        }
    }

    pub(crate) const fn output(&self) -> Output {
        self.output
    }

    pub(crate) fn terminal(&mut self) -> &mut Terminal<'t> {
        self.terminal
    }

    /// Gives the next request the full time limit.
    pub(crate) fn reset_deadline(&mut self) {
        self.deadline = Instant::now() + self.timeout;
    }

    /// Raises the time limit, for a further step that takes long.
    pub(crate) fn allow(&mut self, timeout: Duration) {
        self.timeout = self.timeout.max(timeout);
        self.reset_deadline();
    }

    /// The exit code for a view. A stale view without `--stale` means that there is no quorum.
    pub(crate) fn exit_of(&self, answered: &Option<Answered>) -> Exit {
        if who(answered).linearizable || self.confirmation == Confirmation::Waived {
            Exit::Ok
        } else {
            Exit::NoQuorum
        }
    }

    /// Whether an operator can be asked.
    pub(crate) const fn can_ask(&self) -> bool {
        self.terminal.answers.is_some()
    }

    /// For a command with several calls: the nodes would refuse only the one that needs the role, after the others are done.
    pub(crate) fn require_admin(&self, name: &str) -> Result<(), Failure> {
        match self.client.role() {
            Some(role) if role < Role::Admin => {
                let why = format!("you have the role `{}`, and this needs the role `admin`", role.name());
                Err(refused(name, &why))
            }
            _ => Ok(()),
        }
    }

    /// Asks the operator for confirmation. The time limit does not run while the operator thinks.
    pub(crate) fn confirm(&mut self, question: &str) -> Result<(), Failure> {
        let Some(answers) = &mut self.terminal.answers else {
            let what = format!("not confirmed, because there is no terminal to ask on: {question}");
            return Err(Failure::new(Exit::Usage, what)
                .hint("nothing was changed; add `--yes` to run the command without confirmation"));
        };
        let (mut answer, question) = (String::new(), printable(question));
        let asked = write!(self.terminal.err, "{question}? [y/N] ").and_then(|()| self.terminal.err.flush());
        // An answer is one word. The limit protects against a line without an end.
        asked
            .and_then(|()| answers.take(100).read_line(&mut answer))
            .map_err(|error| Failure::new(Exit::Failed, format!("can't ask for confirmation: {error}")))?;
        self.reset_deadline();
        if matches!(answer.trim().to_lowercase().as_str(), "y" | "yes") {
            return Ok(());
        }
        Err(Failure::new(Exit::Failed, "not confirmed; nothing was changed"))
    }

    /// The same for commands that scripts have always run without `--yes`: without a terminal, these do not ask.
    pub(crate) fn confirm_on_terminal(&mut self, question: &str) -> Result<(), Failure> {
        if self.can_ask() { self.confirm(question) } else { Ok(()) }
    }

    /// Waits until the next request is due. `false` if the time limit is over.
    pub(crate) async fn next_poll(&self) -> bool {
        let next = Instant::now() + POLL_INTERVAL;
        tokio::time::sleep_until(next.min(self.deadline)).await;
        next < self.deadline
    }

    /// The time until the time limit is over.
    pub(crate) fn left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    /// The time limit, for the message when it is over.
    pub(crate) fn timeout(&self) -> HumanMs {
        HumanMs(u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX))
    }
}

fn confirmation(cli: &Cli) -> Result<Confirmation, Failure> {
    match (cli.command.writes(), cli.global.stale) {
        (false, false) => Ok(Confirmation::Preferred),
        (false, true) => Ok(Confirmation::Waived),
        (true, false) => Ok(Confirmation::Required),
        (true, true) => {
            let what = "`--stale` works only with commands that change nothing: a change needs the leader";
            Err(Failure::new(Exit::Usage, what).hint("run the command without `--stale`"))
        }
    }
}

/// Writes all of it at once. `false` if the reader has closed the output, as in `arbiterctl history | head`.
pub(crate) fn write_out(terminal: &mut Terminal<'_>, text: &[u8]) -> Result<bool, Failure> {
    match terminal.out.write_all(text).and_then(|()| terminal.out.flush()) {
        Err(error) if error.kind() == ErrorKind::BrokenPipe => Ok(false),
        Err(error) => Err(Failure::new(Exit::Failed, format!("can't write to standard output: {error}"))),
        Ok(()) => Ok(true),
    }
}

pub(crate) fn print_failure(output: Output, terminal: &mut Terminal<'_>, failure: &Failure) {
    let text = match output {
        Output::Table | Output::Wide => render::failure_page(failure).text(terminal.colour_err),
        Output::Json => render::failure_json(failure).unwrap_or_else(|error| format!("error: {error}\n")),
    };
    // If this can't be written either, the exit code is all that is left.
    drop(terminal.err.write_all(text.as_bytes()));
}

/// The leader refuses a change.
pub(crate) fn refused(name: &str, refusal: &str) -> Failure {
    Failure::new(Exit::Failed, format!("`{name}` was refused: {refusal}"))
        .hint("nothing was changed; `arbiterctl status` shows the current state")
}

pub(crate) fn json_failure(error: serde_json::Error) -> Failure {
    Failure::new(Exit::Failed, format!("can't write JSON: {error}"))
}

/// `user@host`, or what is known of it.
fn operator_name(environment: &Environment) -> String {
    let user = environment.user.as_deref().unwrap_or("unknown");
    let host = environment.host.as_deref().map(str::trim).filter(|host| !host.is_empty());
    let name = host.map_or_else(|| user.to_owned(), |host| format!("{user}@{host}"));
    name.chars().filter(|c| !c.is_control()).take(NAME_CHARS_MAX).collect()
}

/// A random id for one request, so that the request takes effect once even if it is sent twice.
pub(crate) fn request_id() -> Result<String, Failure> {
    let mut bytes = [0_u8; 16];
    std::fs::File::open("/dev/urandom").and_then(|mut random| random.read_exact(&mut bytes)).map_err(
        |error| Failure::new(Exit::Failed, format!("can't read /dev/urandom: {error}; nothing was changed")),
    )?;
    Ok(format!("{:032x}", u128::from_be_bytes(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operator_name_has_user_and_host_if_they_are_known() {
        let name = |user: Option<&str>, host: Option<&str>| {
            operator_name(&Environment {
                user: user.map(Into::into),
                host: host.map(Into::into),
                ..Environment::default()
            })
        };
        assert_eq!(name(Some("anna"), Some("bastion\n")), "anna@bastion");
        assert_eq!(name(Some("an\x1bna"), None), "anna");
        assert_eq!(name(None, Some("")), "unknown");
    }

    #[test]
    fn request_ids_differ() {
        let (one, two) = (request_id().unwrap(), request_id().unwrap());
        assert_eq!(one.len(), 32);
        assert_ne!(one, two);
    }
}
