//! Makes types of `show protocols all`. BIRD has no other output.

use super::file::{self, PORT};
use crate::speaker::{BAD_PEER_AS, Failure, PREFIX_LIMIT, Received, SessionState, SiteNetworks};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The lines `key: value` of one protocol.
#[derive(Default)]
struct Protocol<'a>(BTreeMap<&'a str, &'a str>);

/// The protocols that the file has for one router.
struct OfRouter<'a> {
    session: &'a Protocol<'a>,
    /// The gateway's own routes.
    announced: &'a Protocol<'a>,
    /// The routes to the site. Its counters outlast a session.
    site: &'a Protocol<'a>,
    /// Those of them without the community GRACEFUL_SHUTDOWN.
    lasting: &'a Protocol<'a>,
}

/// By the address of the router. `has_other_speaker`: whether another program of this host speaks BGP.
pub(super) fn sessions(shown: &str, has_other_speaker: fn() -> bool) -> BTreeMap<IpAddr, SessionState> {
    let protocols = by_name(shown);
    let mut sessions = BTreeMap::new();
    for session in protocols.values() {
        let Ok(router) = session.text("Neighbor address").parse() else { continue };
        let named = |kind: &str| protocols.get(format!("{kind}_{}", file::name(router)).as_str());

        // The file of an earlier release has no pipes. Its session has accepted only routes to the site.
        let of_router = OfRouter {
            session,
            announced: named("vpc").unwrap_or(session),
            site: named("site").unwrap_or(session),
            lasting: named("lasting").unwrap_or(session),
        };
        sessions.insert(router, of_router.state(has_other_speaker));
    }
    sessions
}

fn by_name(shown: &str) -> BTreeMap<&str, Protocol<'_>> {
    let mut protocols: BTreeMap<&str, Protocol<'_>> = BTreeMap::new();
    let mut name = "";
    for line in shown.lines() {
        if !line.starts_with(' ') {
            name = line.split_whitespace().next().unwrap_or_default();
        } else if let Some((key, value)) = line.split_once(':') {
            protocols.entry(name).or_default().0.insert(key.trim(), value.trim());
        }
    }
    protocols
}

impl Protocol<'_> {
    fn text(&self, key: &str) -> &str {
        self.0.get(key).copied().unwrap_or_default()
    }

    fn numbers(&self, key: &str) -> impl DoubleEndedIterator<Item = u32> {
        self.text(key).split_whitespace().filter_map(|word| word.parse().ok())
    }

    fn number(&self, key: &str) -> u32 {
        self.numbers(key).next().unwrap_or(0)
    }

    /// Those that it has imported, and still has.
    fn routes(&self) -> u32 {
        self.number("Routes")
    }

    fn accepted_updates(&self) -> u32 {
        self.numbers("Import updates").next_back().unwrap_or(0)
    }
}

impl OfRouter<'_> {
    fn state(&self, has_other_speaker: fn() -> bool) -> SessionState {
        if self.session.text("BGP state") != "Established" {
            return Err(self.failure(has_other_speaker));
        }
        Ok(Received { networks: self.networks(), prefixes: self.site.routes() })
    }

    fn networks(&self) -> SiteNetworks {
        let has_lost_routes = self.session.accepted_updates() > self.session.routes();
        let has_had_site = self.site.accepted_updates() > 0;

        if self.lasting.routes() > 0 {
            SiteNetworks::Announced
        } else if self.site.routes() == 0 && has_had_site && has_lost_routes {
            SiteNetworks::Withdrawn
        } else if self.session.routes() > 0 {
            SiteNetworks::ShuttingDown
        } else {
            SiteNetworks::NotYetAnnounced
        }
    }

    fn failure(&self, has_other_speaker: fn() -> bool) -> Failure {
        let error = self.session.text("Last error");
        if let Some(reason) = error.strip_prefix("Received: ") {
            return self.notification(reason);
        }

        match error {
            "BGP Error: Bad peer AS" => Failure::WrongPeerAsn(self.session.number("Neighbor AS")),
            "Error: No listening socket" => Failure::PortTaken(PORT),
            "" => Failure::NotEstablished("no answer".to_owned()),
            other if has_other_speaker() => Failure::OtherSpeaker(other.to_owned()),
            other => Failure::NotEstablished(other.to_owned()),
        }
    }

    /// An operator of the router can add a message (RFC 9003).
    fn notification(&self, reason: &str) -> Failure {
        match (reason, self.session.text("Message")) {
            (BAD_PEER_AS, _) => Failure::WrongOwnAsn(self.session.number("Local AS")),
            (PREFIX_LIMIT, _) => Failure::PrefixLimit(self.announced.routes()),
            (_, "") => Failure::Notified(reason.to_owned()),
            (_, message) => Failure::Notified(format!("{reason}: {message}")),
        }
    }
}
