//! The list of commands in `arbiterctl --help`, grouped by task. clap itself has only one list.

use super::Command;
use clap::Subcommand;
use clap::builder::StyledStr;
use clap::builder::styling::Styles;
use std::sync::LazyLock;

const GROUPS: &[(&str, &[&str])] = &[
    ("Check the cluster", &["status", "watch", "doctor", "routes", "probes", "members"]),
    ("Troubleshoot", &["explain", "history", "events", "report", "support-bundle"]),
    ("Move traffic", &["switchover", "pin", "unpin", "drill"]),
    ("Maintenance", &["drain", "undrain", "may-go", "pause", "resume", "gateway"]),
    ("Configure", &["policy", "mode", "notify", "tunnels", "backup", "restore"]),
    ("Nodes and access", &["member", "handover", "access", "pki"]),
    ("This program", &["version", "completions", "man"]),
];

/// The longest name, and two spaces.
const NAME_WIDTH: usize = 16;

static TEMPLATE: LazyLock<String> = LazyLock::new(|| {
    let header = *Styles::default().get_header();
    format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{}{header}Options:{header:#}\n{{options}}{{after-help}}",
        grouped_commands()
    )
});

pub(super) fn help_template() -> StyledStr {
    StyledStr::from(&*TEMPLATE)
}

fn all_commands() -> clap::Command {
    Command::augment_subcommands(clap::Command::new("arbiterctl"))
}

fn grouped_commands() -> String {
    let program = all_commands();
    let styles = Styles::default();
    let header = styles.get_header();
    let literal = styles.get_literal();

    let mut text = String::new();
    for (title, names) in GROUPS {
        text += &format!("{header}{title}:{header:#}\n");
        for name in *names {
            let about = program.find_subcommand(name).and_then(clap::Command::get_about);
            let about = about.map(StyledStr::to_string).unwrap_or_default();
            text += &format!("  {literal}{name:NAME_WIDTH$}{literal:#}{about}\n");
        }
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_is_in_one_group() {
        let program = all_commands();
        let visible = program.get_subcommands().filter(|command| !command.is_hide_set());
        let mut all: Vec<&str> = visible.map(clap::Command::get_name).collect();
        let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| names.iter().copied()).collect();

        all.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, all);
    }

    /// clap does not wrap the text of a template.
    #[test]
    fn each_line_fits_into_the_help() {
        let text = StyledStr::from(grouped_commands()).to_string();
        let too_long: Vec<&str> = text.lines().filter(|line| line.len() > 100).collect();
        assert_eq!(too_long, [""; 0]);
    }
}
