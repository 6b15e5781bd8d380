use crate::command::{Applied, Command, Incident, IncidentRecord, Refusal};
use crate::fixture::{Cluster, receiver};
use crate::health::Severity;
use crate::ids::LogIndex;
use crate::policy::ReceiverKind;
use crate::state::{Event, OPEN_INCIDENTS_MAX};
use std::sync::Arc;

fn incident(key: impl ToString, urgency: Severity) -> Incident {
    let texts = ["path-down", "tunnel-1", "w", "d", "e", "a"].map(str::to_owned);
    let [code, subject, what, detail, effect, advice] = texts;
    let (key, affects, since_wall_ms, routes) = (key.to_string(), vec![], None, [].into());
    Incident {
        key,
        urgency,
        code,
        subject,
        affects,
        what,
        detail,
        effect,
        advice,
        since_wall_ms,
        routes,
        heard_by: [].into(),
    }
}

fn records(cluster: &mut Cluster, began: Vec<Incident>, ended: &[&str]) -> Applied {
    let ended = ended.iter().map(|key| ((*key).to_owned(), "traffic flows".to_owned())).collect();
    let record = Box::new(IncidentRecord { began, ended, ..IncidentRecord::default() });
    cluster.apply(Command::Incidents { stamp: cluster.stamp(), record })
}

#[test]
fn a_problem_is_recorded_once_and_again_when_it_gets_worse() {
    let mut cluster = Cluster::reference();
    let events = |cluster: &Cluster| {
        let of_problems =
            |event: &Event| matches!(event, Event::ProblemBegan { .. } | Event::ProblemEnded { .. });
        cluster.state.history.iter().filter(|entry| of_problems(&entry.event)).count()
    };
    for (urgency, count) in
        [(Severity::Warning, 1), (Severity::Warning, 1), (Severity::Critical, 2), (Severity::Warning, 2)]
    {
        assert_eq!(records(&mut cluster, vec![incident("x", urgency)], &[]), Applied::Accepted);
        assert_eq!(events(&cluster), count, "{urgency}");
    }
    cluster.after(60_000);
    // The next leader finds the problem, and ends it.
    cluster.led_by(2);
    records(&mut cluster, vec![], &["x", "unknown"]);
    let Event::ProblemEnded { incident, lasted_ms, effect, .. } = cluster.last_event() else { panic!() };
    assert_eq!((incident.urgency, lasted_ms, effect.as_str()), (Severity::Critical, 60_000, "traffic flows"));
    assert!(cluster.state.incidents.is_empty());
    assert_eq!(events(&cluster), 3);
}

#[test]
fn open_problems_are_bounded() {
    let mut cluster = Cluster::reference();
    records(&mut cluster, (0..1_000).map(|n| incident(n, Severity::Warning)).collect(), &[]);
    assert_eq!(cluster.state.incidents.len(), OPEN_INCIDENTS_MAX);
    records(&mut cluster, vec![incident(crate::problems::TRAFFIC, Severity::Critical)], &[]);
    assert_eq!(cluster.state.incidents.len(), OPEN_INCIDENTS_MAX + 1, "stopped traffic always has room");
}

#[test]
fn a_receiver_is_told_of_what_is_recorded_after_it_was_added() {
    let mut cluster = Cluster::reference();
    records(&mut cluster, vec![incident("old", Severity::Warning)], &[]);
    assert!(cluster.state.told.is_empty());
    Arc::make_mut(&mut cluster.state.policy).receivers.push(receiver("chat", ReceiverKind::Slack));
    records(&mut cluster, vec![incident("new", Severity::Warning)], &[]);
    let new = cluster.state.applied.index;
    assert_eq!(cluster.state.told["chat"], LogIndex(new.0 - 1));
    let mut told = |index| {
        let told = [("chat".to_owned(), index), ("unknown".to_owned(), index)].into();
        let record = Box::new(IncidentRecord { told, ..IncidentRecord::default() });
        cluster.applies(Command::Incidents { stamp: cluster.stamp(), record });
        cluster.state.told.clone()
    };
    assert_eq!(told(new), [("chat".to_owned(), new)].into());
    assert_eq!(told(LogIndex(1))["chat"], new, "it never goes back");
}

#[test]
fn older_rules_record_no_problems() {
    let mut cluster = Cluster::reference();
    cluster.state.rules_version = 4;
    let refused = records(&mut cluster, vec![incident("x", Severity::Warning)], &[]);
    assert!(matches!(refused, Applied::Refused(Refusal::Other(_))), "{refused:?}");
}
