//! The access list, and a new token.

use super::Readable;
use super::page::{Page, Span, Style};
use super::table::Table;
use arbiter_core::time::Utc;
use arbiter_proto::v1::{AccessReply, NewToken};
use arbiter_proto::words::or_dash;

/// So many digits of a fingerprint tell two certificates apart. The JSON has all.
const DIGITS: usize = 12;

impl Readable for AccessReply {
    fn page(&self) -> Page {
        let listed = |fingerprint: &str| or_dash(fingerprint.chars().take(DIGITS).collect::<String>());
        let token = |expires: Option<u64>| match expires {
            Some(at) if at < self.wall_ms => Span::plain("expired"),
            Some(at) => Span::new(Style::Warn, format!("until {}", Utc(at))),
            None => or_dash(""),
        };

        let mut table = Table::new(["NAME", "ROLE", "CERTIFICATE", "UNUSED TOKEN"]);
        for node in &self.nodes {
            table.row([
                Span::plain(&node.name),
                role("node", node.unconfirmed),
                listed(&node.certificate),
                token(node.token_expires_wall_ms),
            ]);
        }
        for person in &self.people {
            let shown_role = if person.role.is_empty() {
                Span::new(Style::Faint, "revoked")
            } else {
                role(&person.role, person.unconfirmed)
            };
            table.row([
                Span::plain(&person.name),
                shown_role,
                listed(&person.certificate),
                token(person.token_expires_wall_ms),
            ]);
        }

        let mut page = Page::default();
        table.onto(&mut page, "no nodes are known");
        if self.people.iter().any(|person| person.unconfirmed)
            || self.nodes.iter().any(|node| node.unconfirmed)
        {
            page.blank();
            page.line([Span::plain(
                "After a recovery, root on a node lets people and nodes count again: `sudo arbiterctl access confirm NAME`.",
            )]);
        }
        if self.has_authority {
            page.blank();
            page.line([Span::plain(
                "All who have a valid certificate from the CA have access too, unless they are revoked.",
            )]);
        }
        page
    }
}

fn role(name: &str, is_unconfirmed: bool) -> Span {
    if is_unconfirmed { Span::new(Style::Warn, format!("{name}, unconfirmed")) } else { Span::plain(name) }
}

impl Readable for NewToken {
    fn page(&self) -> Page {
        let mut page = Page::default();
        page.line([Span::plain(&self.token)]);
        page
    }
}
