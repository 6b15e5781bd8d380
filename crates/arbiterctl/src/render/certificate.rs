//! Certificates, one per line.

use super::Readable;
use super::page::{Page, Span};
use arbiter_proto::v1::{Certificate, Certificates};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

impl Readable for Certificates {
    fn page(&self) -> Page {
        let mut page = Page::default();
        for certificate in &self.certificates {
            page.line([Span::plain(line(certificate, self.wall_ms))]);
        }
        page
    }
}

fn line(certificate: &Certificate, now: u64) -> String {
    let whose = match (&certificate.identity, &certificate.authority_of) {
        (Some(identity), _) => identity.clone(),
        (None, Some(cluster)) => format!("the CA of `{cluster}`"),
        (None, None) => "no holder in a Route Arbiter cluster".to_owned(),
    };
    let left = if certificate.ended {
        format!("expired {} days ago", now.saturating_sub(certificate.ends_wall_ms) / DAY_MS)
    } else {
        format!("{} days left", certificate.days_left)
    };
    format!("{}: {whose}, {left}", certificate.file)
}
