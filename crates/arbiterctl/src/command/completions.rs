//! `completions SHELL`: prints a completion script. Those for bash, zsh and fish also offer the names of routes, paths, gateways and
//! nodes, for which they call `names`.

use crate::Terminal;
use crate::cli::{Cli, CompletionsArgs, NamesArgs};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::session::{Session, write_out};
use arbiter_proto::v1::StatusReply;
use clap::{Arg, CommandFactory};
use clap_complete::Shell;
use std::collections::BTreeSet;

/// `$2` is the word that is completed.
const NAMES_IN_BASH: &str = r#"
_arbiterctl_names() {
    local names
    _arbiterctl "$@"
    [[ $2 != -* ]] || return 0
    names=$(arbiterctl names -- "${COMP_WORDS[@]:1:COMP_CWORD-1}" 2>/dev/null)
    [[ -z $names ]] || COMPREPLY=($(compgen -W "$names" -- "$2"))
}
complete -F _arbiterctl_names -o bashdefault -o default arbiterctl
"#;

/// It takes the place of the end of clap's script. The script is either loaded with `source`, or called as the function `_arbiterctl`.
const NAMES_IN_ZSH: &str = r#"_arbiterctl_names() {
    local -a names
    [[ $PREFIX == -* ]] || names=(${(f)"$(arbiterctl names -- "${(@Q)words[2,CURRENT-1]}" 2>/dev/null)"})
    if (( $#names )); then compadd -a names; else _arbiterctl "$@"; fi
}
compdef _arbiterctl_names arbiterctl
[[ $funcstack[1] != _arbiterctl ]] || _arbiterctl_names "$@"
"#;

/// Where that end begins.
const END_IN_ZSH: &str = r#"if [ "$funcstack[1]" = "_arbiterctl" ]"#;

/// The condition keeps the names, so that the cluster is asked once.
const NAMES_IN_FISH: &str = r#"
function __fish_arbiterctl_has_names
    string match -q -- '-*' (commandline -ct); and return 1
    set -g __fish_arbiterctl_names (arbiterctl names -- (commandline -opc)[2..] 2>/dev/null)
    set -q __fish_arbiterctl_names[1]
end
complete -c arbiterctl -n __fish_arbiterctl_has_names -f -a '$__fish_arbiterctl_names'
"#;

pub(crate) fn run(args: &CompletionsArgs, terminal: &mut Terminal<'_>) -> Result<Exit, Failure> {
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "arbiterctl", &mut script);
    let script = String::from_utf8_lossy(&script);
    let parts = match args.shell {
        Shell::Bash => [&script, NAMES_IN_BASH],
        Shell::Zsh => [script.rsplit_once(END_IN_ZSH).map_or(&*script, |(before, _)| before), NAMES_IN_ZSH],
        Shell::Fish => [&script, NAMES_IN_FISH],
        _ => [&script, ""],
    };
    write_out(terminal, parts.concat().as_bytes()).map(|_| Exit::Ok)
}

/// Prints what the next word of a command line can be, one name in each line.
pub(crate) async fn names(args: &NamesArgs, session: &mut Session<'_, '_>) -> Result<Exit, Failure> {
    let Some(next) = Next::after(&args.words) else { return Ok(Exit::Ok) };
    let status = session.status("names").await?;
    let text: String = next.names(&status).iter().map(|name| format!("{name}\n")).collect();
    write_out(session.terminal(), text.as_bytes()).map(|_| Exit::Ok)
}

/// What the next word names.
struct Next {
    command: String,
    /// The field of the command's arguments.
    field: String,
    /// The names before it.
    before: Vec<String>,
}

impl Next {
    /// `None` if the next word is no name in the cluster.
    fn after(words: &[String]) -> Option<Self> {
        let mut program = Cli::command();
        program.build();
        let (mut command, mut before, mut words) = (&program, Vec::new(), words.iter());
        while let Some(word) = words.next() {
            if word.starts_with('-') {
                let flag = word.trim_start_matches('-');
                let is_it = |it: &&Arg| {
                    it.get_long() == Some(flag)
                        || it.get_short().is_some_and(|short| flag == short.to_string())
                };
                if command.get_arguments().find(is_it).is_some_and(|it| it.get_action().takes_values()) {
                    words.next()?;
                }
            } else if let Some(inner) = command.find_subcommand(word) {
                command = inner;
            } else {
                before.push(word.clone());
            }
        }
        let field = command.get_positionals().nth(before.len())?.get_id().to_string();
        Some(Self { command: command.get_name().to_owned(), field, before })
    }

    fn names<'a>(&self, status: &'a StatusReply) -> BTreeSet<&'a str> {
        let routes = || status.routes.iter().map(|route| route.id.as_str());
        let gateways = || status.gateways.iter().map(|gateway| gateway.id.as_str());
        let paths = || status.routes.iter().flat_map(|route| &route.paths).map(|path| path.id.as_str());
        let nodes = || status.members.iter().map(|member| member.name.as_str());
        match self.field.as_str() {
            "route" if self.command == "explain" => routes().chain(gateways()).chain(paths()).collect(),
            "route" => routes().collect(),
            "path" => {
                let route = status.routes.iter().filter(|route| self.before.contains(&route.id));
                route.flat_map(|route| &route.paths).map(|path| path.id.as_str()).collect()
            }
            "gateway" => gateways().collect(),
            "node" => nodes().collect(),
            "name" => routes().chain(gateways()).chain(paths()).chain(nodes()).collect(),
            _ => BTreeSet::new(),
        }
    }
}
