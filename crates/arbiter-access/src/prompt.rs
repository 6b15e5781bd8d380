//! Reads a token or another secret. As an argument, it would be in the shell's history and in the list of processes.

use anyhow::{Context, ensure};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use std::io::{BufRead, Read, Write};

/// The token of the largest configuration has less.
const BYTES_MAX: u64 = 4 * 1024 * 1024;

/// On a terminal, asks for one line, and does not show it. Otherwise reads all of `input`, which is the standard input.
///
/// # Errors
/// It can't be read, or is empty.
pub fn read_secret(what: &str, input: &mut dyn BufRead, prompts: &mut dyn Write) -> anyhow::Result<String> {
    let (mut input, mut bytes) = (input.take(BYTES_MAX), Vec::new());
    let read = match tcgetattr(std::io::stdin()) {
        Err(_) => input.read_to_end(&mut bytes),
        Ok(usual) => {
            // A terminal that edits lines cuts them after 4,095 characters.
            let mut hidden = usual.clone();
            hidden.local_modes.remove(LocalModes::ECHO | LocalModes::ICANON);
            tcsetattr(std::io::stdin(), OptionalActions::Now, &hidden)?;

            let asked = write!(prompts, "Paste {what}, and press Enter (it is not shown): ")
                .and_then(|()| prompts.flush());
            let read = asked.and_then(|()| input.read_until(b'\n', &mut bytes));

            // Further lines of a paste must not reach the shell.
            tcsetattr(std::io::stdin(), OptionalActions::Flush, &usual)?;
            writeln!(prompts).and(read)
        }
    };
    read.with_context(|| format!("can't read {what}"))?;

    let text = arbiter_config::decode(&bytes).map_err(|why| anyhow::anyhow!("can't read {what}: {why}"))?;
    let text = arbiter_config::trimmed(&text);
    ensure!(!text.is_empty(), "{what} is missing: paste it, or give a file with `< FILE`");
    Ok(text.to_owned())
}
