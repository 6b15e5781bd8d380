//! Whether traffic flows and a majority is heard, with the same words in all outputs.

use crate::v1::{self, FlowState, TrafficState};
use crate::words::{Span, Style, counted};
use arbiter_core::flow::{self, Flow, Seen};
use arbiter_core::policy::Address;
use arbiter_core::words::name_list;
use std::borrow::Cow;

/// Traffic may be unknown for this long without a fault, for example while `arbiterd` restarts on its gateway.
const RESTART_TAKES_MS: u64 = 60_000;

/// So many routes that are not right are named. The table of routes has all.
const NAMED: usize = 5;

impl From<&flow::Traffic> for v1::RouteFlow {
    fn from(traffic: &flow::Traffic) -> Self {
        let state = match traffic.flow {
            Flow::Stopped => FlowState::Stopped,
            Flow::Unknown => FlowState::Unknown,
            Flow::Impaired => FlowState::Impaired,
            Flow::Flows => FlowState::Flows,
        };
        Self {
            state: state.into(),
            for_ms: traffic.for_ms,
            evidence: traffic.evidence.clone(),
            path: traffic.path.as_ref().map(|path| path.0.clone()).unwrap_or_default(),
            detour: traffic.is_detour,
            way_back_checked: traffic.way_back != flow::WayBack::Unchecked,
            partial: traffic.is_partial,
        }
    }
}

impl v1::RouteFlow {
    pub fn flow(&self) -> Flow {
        match self.state() {
            FlowState::Stopped => Flow::Stopped,
            FlowState::Unknown => Flow::Unknown,
            FlowState::Impaired => Flow::Impaired,
            FlowState::Flows => Flow::Flows,
        }
    }
}

impl TrafficState {
    pub fn of(route: &v1::RouteStatus) -> Self {
        let traffic = route.packets();
        match traffic.flow() {
            Flow::Stopped => Self::Wrong,
            Flow::Unknown if traffic.for_ms < RESTART_TAKES_MS => Self::Unseen,
            Flow::Unknown => Self::Wrong,
            Flow::Impaired | Flow::Flows if route.right => Self::Right,
            Flow::Impaired | Flow::Flows => Self::Elsewhere,
        }
    }
}

/// Whether a route seems to carry traffic, and nothing shows that the site replies.
pub fn any_unmeasured(routes: &[v1::RouteStatus]) -> bool {
    routes.iter().any(|route| route.packets().flow().passes() && !route.is_measured())
}

/// The names of the routes that [are unverified](v1::RouteStatus::is_unverified), if there are any.
pub fn unverified(routes: &[v1::RouteStatus]) -> Option<String> {
    let lacks_proof =
        |route: &&v1::RouteStatus| route.is_unverified() && !is_proved_by_its_routes(route, routes);
    let names: Vec<&str> = routes.iter().filter(lacks_proof).map(|route| route.id.as_str()).collect();
    (!names.is_empty()).then(|| name_list(names.into_iter(), NAMED))
}

/// An address has no traffic of its own.
fn is_proved_by_its_routes(address: &v1::RouteStatus, routes: &[v1::RouteStatus]) -> bool {
    let mut carried =
        routes.iter().filter(|route| route.committed == address.committed && !route.is_address());
    address.is_address() && carried.any(|route| route.packets().way_back_checked)
}

/// What the traffic of these routes does, in one word. `confirmed`: a majority has confirmed the view.
pub fn headline(routes: &[v1::RouteStatus], confirmed: bool) -> Span {
    let worst = routes.iter().map(|route| route.packets().flow()).min();
    match v1::Traffic::of(routes).state() {
        _ if worst == Some(Flow::Stopped) => Span::new(Style::Bad, "STOPPED"),
        TrafficState::Right if !confirmed => Span::new(Style::Warn, "UNCONFIRMED"),
        TrafficState::Right if worst == Some(Flow::Impaired) => Span::new(Style::Warn, "IMPAIRED"),
        TrafficState::Right if unverified(routes).is_some() => Span::new(Style::Warn, "UNVERIFIED"),
        TrafficState::Right if any_unmeasured(routes) => Span::plain("UNMEASURED"),
        TrafficState::Right => Span::new(Style::Good, "OK"),
        TrafficState::Elsewhere => Span::new(Style::Warn, "ELSEWHERE"),
        TrafficState::Unseen => Span::new(Style::Warn, "UNSEEN"),
        TrafficState::Wrong => Span::new(Style::Bad, "DEGRADED"),
    }
}

/// That word, and which routes are right.
pub fn summary(routes: &[v1::RouteStatus], confirmed: bool) -> Vec<Span> {
    let v1::Traffic { routes_right, wrong, .. } = v1::Traffic::of(routes);
    let count = format!("  {routes_right} of {} right", counted(routes.len(), "route"));
    let mut line = vec![headline(routes, confirmed), Span::plain(count)];
    if !wrong.is_empty() {
        let names = name_list(wrong.iter().map(String::as_str), NAMED);
        line.push(Span::new(Style::Bad, format!("; not right: {names}")));
    }
    line
}

impl v1::Traffic {
    pub fn of(routes: &[v1::RouteStatus]) -> Self {
        let wrong: Vec<_> =
            routes.iter().filter(|route| !route.right).map(|route| route.id.clone()).collect();
        let count = |number| u32::try_from(number).unwrap_or(u32::MAX);
        Self {
            right: wrong.is_empty() && !routes.is_empty(),
            state: routes.iter().map(TrafficState::of).min().unwrap_or_default().into(),
            routes_right: count(routes.len() - wrong.len()),
            routes: count(routes.len()),
            wrong,
        }
    }
}

impl v1::Quorum {
    pub const fn of(status: &v1::StatusReply) -> Self {
        let (heard, voters, needed) = (status.voters_heard, status.voters, status.quorum);
        // Without voters there is no majority: the cluster is not formed.
        Self { reached: voters > 0 && heard >= needed, heard, voters, needed }
    }

    pub fn summary(&self) -> Span {
        let text = format!("{} of {} voters reachable, {} needed", self.heard, self.voters, self.needed);
        match self.reached {
            false => Span::new(Style::Bad, format!("NO QUORUM: {text}")),
            true if self.heard < self.voters => Span::new(Style::Warn, text),
            true => Span::plain(text),
        }
    }
}

impl v1::RouteStatus {
    pub fn is_address(&self) -> bool {
        self.table == Address::TABLE
    }

    /// What happens to its packets.
    pub fn packets(&self) -> Cow<'_, v1::RouteFlow> {
        self.flow.as_ref().map_or_else(Cow::default, Cow::Borrowed)
    }

    /// See [`flow::Traffic::is_measured`].
    pub fn is_measured(&self) -> bool {
        self.packets().way_back_checked || self.is_address()
    }

    /// Whether a planned move has taken it off its first path, and nothing has shown that the site replies.
    pub fn is_unverified(&self) -> bool {
        let Some(trial) = &self.trial else { return false };
        let lacks_proof = matches!(trial.result(), v1::TrialResult::Open | v1::TrialResult::Unverified);
        let is_away = self.paths.first().is_some_and(|first| first.id != trial.to);

        lacks_proof && is_away && !self.packets().way_back_checked
    }

    /// The same for sentences.
    pub fn seen(&self) -> Seen<'_> {
        let (traffic, path) = (self.packets(), self.flow.as_ref().map_or(&self.observed, |flow| &flow.path));
        let away_on = Some(path.as_str()).filter(|path| !path.is_empty() && *path != self.home);
        Seen {
            route: &self.id,
            flow: traffic.flow(),
            is_detour: traffic.detour,
            is_partial: traffic.partial,
            is_measured: self.is_measured(),
            away_on,
        }
    }

    /// Adds the fields that no node sends.
    #[must_use]
    pub fn completed(mut self) -> Self {
        self.traffic = TrafficState::of(&self).into();
        self.at_home = self.committed == self.home;
        self
    }
}

impl v1::StatusReply {
    /// Adds the fields that no node sends.
    #[must_use]
    pub fn completed(mut self) -> Self {
        self.traffic = Some(v1::Traffic::of(&self.routes));
        self.voting = Some(v1::Quorum::of(&self));
        self.routes = self.routes.into_iter().map(v1::RouteStatus::completed).collect();
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route(observed: &str, verdict: v1::Verdict, for_ms: u64) -> v1::RouteStatus {
        let path =
            v1::PathStatus { id: "tunnel-2".into(), verdict: verdict.into(), for_ms, ..Default::default() };
        let (committed, observed) = ("tunnel-1".to_owned(), observed.to_owned());
        let state = match verdict {
            v1::Verdict::Up => FlowState::Flows,
            v1::Verdict::Unknown => FlowState::Unknown,
            v1::Verdict::Down => FlowState::Stopped,
        };
        let flow = Some(v1::RouteFlow { state: state.into(), for_ms, ..Default::default() });
        v1::RouteStatus { committed, observed, flow, paths: vec![path], ..Default::default() }
    }

    #[test]
    fn an_upgrade_and_a_working_detour_are_no_outage() {
        use v1::Verdict::{Down, Unknown, Up};
        assert_eq!(
            TrafficState::of(&v1::RouteStatus { right: true, ..route("tunnel-2", Up, 0) }),
            TrafficState::Right
        );
        for (observed, verdict, for_ms, traffic) in [
            ("tunnel-2", Up, 0, TrafficState::Elsewhere),
            ("tunnel-2", Unknown, 59_999, TrafficState::Unseen),
            ("tunnel-2", Unknown, 60_000, TrafficState::Wrong),
            ("tunnel-2", Down, 0, TrafficState::Wrong),
        ] {
            assert_eq!(
                TrafficState::of(&route(observed, verdict, for_ms)),
                traffic,
                "{observed} {verdict:?} {for_ms}"
            );
        }
        let all = [route("tunnel-2", Up, 0), route("tunnel-2", Unknown, 0)];
        assert_eq!(v1::Traffic::of(&all).state(), TrafficState::Unseen);
        assert_eq!(v1::Traffic::of(&[]).state(), TrafficState::Wrong);
    }

    #[test]
    fn what_the_node_says_about_the_traffic_counts_and_not_the_verdict() {
        let flow = Some(v1::RouteFlow { state: FlowState::Stopped.into(), ..v1::RouteFlow::default() });
        let routes =
            vec![v1::RouteStatus { id: "a".into(), flow, ..route("tunnel-2", v1::Verdict::Up, 0) }; 200];
        assert_eq!(v1::Traffic::of(&routes).state(), TrafficState::Wrong);
        let line: String = summary(&routes, true).into_iter().map(|span| span.text).collect();
        assert_eq!(line, "STOPPED  0 of 200 routes right; not right: a, a, a, a, a and 195 more");
    }

    /// A route that a drain has moved to its second path.
    fn drained(result: v1::TrialResult, way_back_checked: bool) -> v1::StatusReply {
        let paths = ["tunnel-1", "tunnel-2"].map(|id| v1::PathStatus { id: id.into(), ..Default::default() });
        let flow = v1::RouteFlow { state: FlowState::Flows.into(), way_back_checked, ..Default::default() };
        let trial = v1::RouteTrial { to: "tunnel-2".into(), result: result.into(), ..Default::default() };
        let route = v1::RouteStatus {
            id: "private-1".into(),
            right: true,
            paths: paths.into(),
            flow: Some(flow),
            trial: Some(trial),
            ..Default::default()
        };
        v1::StatusReply { routes: vec![route], ..Default::default() }
    }

    #[test]
    fn replies_to_its_routes_prove_an_address() {
        for (has_replies, doubted) in [(false, Some("shared")), (true, None)] {
            let mut routes = drained(v1::TrialResult::Unverified, false).routes;
            let route = v1::RouteStatus {
                trial: None,
                ..drained(v1::TrialResult::Open, has_replies).routes.remove(0)
            };
            routes[0].id = "shared".into();
            routes[0].table = Address::TABLE.into();
            routes.push(route);

            assert_eq!(unverified(&routes).as_deref(), doubted);
        }
    }

    #[test]
    fn an_unverified_move_is_not_called_ok_until_the_site_replies() {
        let doubted = "It is unverified whether the traffic of private-1 flows";
        for (result, has_replies, word, sentence) in [
            (v1::TrialResult::Open, false, "UNVERIFIED", doubted),
            (v1::TrialResult::Unverified, false, "UNVERIFIED", doubted),
            (v1::TrialResult::Unverified, true, "OK", "Traffic flows"),
            (v1::TrialResult::Verified, true, "OK", "Traffic flows"),
            (
                v1::TrialResult::Verified,
                false,
                "UNMEASURED",
                "The paths in use are up (traffic is unmeasured)",
            ),
        ] {
            let status = drained(result, has_replies);

            assert_eq!(headline(&status.routes, true).text, word);
            assert_eq!(crate::story::Story::of(&status).headline.text, sentence);
        }
    }

    #[test]
    fn a_cluster_without_voters_has_no_quorum() {
        let heard = |voters_heard, voters, quorum| {
            let status = v1::StatusReply { voters_heard, voters, quorum, ..Default::default() };
            v1::Quorum::of(&status).summary()
        };
        assert_eq!(heard(0, 0, 0), Span::new(Style::Bad, "NO QUORUM: 0 of 0 voters reachable, 0 needed"));
        assert_eq!(heard(2, 3, 2).style, Style::Warn);
        assert_eq!(heard(3, 3, 2).style, Style::Plain);
    }
}
