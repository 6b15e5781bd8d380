//! Routes with their past, and instances.

use arbiter_control::provider::{InstanceSeen, Mutation, Observation, RouteSeen};
use arbiter_core::evidence::InstanceState;
use arbiter_core::ids::InstanceId;
use arbiter_core::ownership::{TagWrite, WriteResult};
use arbiter_core::policy::{Address, Gateway, Policy, Route, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// How long an instance takes to stop and to boot.
pub const STOPPING: Duration = Duration::from_millis(3_000);
const BOOTING: Duration = Duration::from_millis(2_000);

/// How many former states of the route tables are kept for old describe results.
const PAST_KEPT: usize = 64;

/// EC2's limit for the value of a tag.
const TAG_VALUE_MAX: usize = 256;

/// A route table and a destination.
type RouteKey = (String, String);

/// The next state of an instance, and how long it takes to get there.
#[derive(Debug)]
pub struct Transition {
    pub instance: InstanceId,
    pub from: InstanceState,
    pub to: InstanceState,
    pub after: Duration,
}

#[derive(Debug)]
pub struct Ec2 {
    routes: BTreeMap<RouteKey, Target>,
    /// Earlier states of the routes, and until when they were valid.
    past: Vec<(Instant, BTreeMap<RouteKey, Target>)>,
    /// Each value that the owner tag of a table has had, and since when. The newest is last.
    owner_tags: BTreeMap<String, Vec<(Instant, String)>>,
    pub instances: BTreeMap<InstanceId, InstanceSeen>,
    /// Stops of these instances hang until one comes by force.
    pub hanging: BTreeSet<InstanceId>,
}

fn key(route: &Route) -> RouteKey {
    (route.table().to_owned(), route.destination().to_owned())
}

impl Ec2 {
    /// All routes are on their home path, and all instances run.
    pub fn new(policy: &Policy) -> Self {
        let home = |route: &Route| Some((key(route), policy.path(route.paths.first()?)?.target.clone()));
        let runs =
            |gateway: &Gateway| (gateway.instance.clone(), InstanceSeen::sound(InstanceState::Running));
        Self {
            routes: policy.routes.iter().filter_map(home).collect(),
            past: Vec::new(),
            owner_tags: BTreeMap::new(),
            instances: policy.machines().map(runs).collect(),
            hanging: BTreeSet::new(),
        }
    }

    pub fn target(&self, route: &Route) -> Option<&Target> {
        self.routes.get(&key(route))
    }

    /// All routes and addresses, each with its table and destination.
    pub fn routes(&self) -> impl Iterator<Item = (&str, &str, &Target)> {
        self.routes
            .iter()
            .map(|((table, destination), target)| (table.as_str(), destination.as_str(), target))
    }

    pub fn set_target(&mut self, table: &str, destination: &str, target: Target) {
        if self.past.len() >= PAST_KEPT {
            self.past.remove(0);
        }
        self.past.push((Instant::now(), self.routes.clone()));
        self.routes.insert((table.to_owned(), destination.to_owned()), target);
    }

    pub fn write_owner_tag(&mut self, write: &TagWrite) -> WriteResult {
        if write.value.len() > TAG_VALUE_MAX {
            return WriteResult::Refused("InvalidParameterValue: the value is too long".to_owned());
        }
        self.owner_tags.entry(write.table.clone()).or_default().push((Instant::now(), write.value.clone()));
        WriteResult::Written
    }

    pub fn tag_writes(&self) -> usize {
        self.owner_tags.values().map(Vec::len).sum()
    }

    fn owner_tag(&self, table: &str, ago: Duration) -> String {
        let values = self.owner_tags.get(table).into_iter().flatten();
        let shown = values.rev().find(|(since, _)| since.elapsed() >= ago);
        shown.map(|(_, value)| value.clone()).unwrap_or_default()
    }

    pub fn state(&self, instance: &InstanceId) -> InstanceState {
        self.instances.get(instance).map_or(InstanceState::Absent, |seen| seen.state)
    }

    /// Whether the instance was in the first state, and now is in the second.
    pub fn moves(&mut self, instance: &InstanceId, from: InstanceState, to: InstanceState) -> bool {
        let seen = self.instances.get_mut(instance).filter(|seen| seen.state == from);
        seen.map(|seen| seen.state = to).is_some()
    }

    /// Carries out a call. Returns what becomes of an instance after that.
    pub fn carry_out(&mut self, mutation: &Mutation) -> Option<Transition> {
        match mutation {
            Mutation::SetRoute { table, destination, target, .. } => {
                self.set_target(table, destination, target.clone());
                None
            }
            Mutation::SetAddress { address, target, .. } => {
                self.set_target(Address::TABLE, &address.to_string(), target.clone());
                None
            }
            Mutation::Stop { instance, force, .. } => self.stops(instance, *force).then(|| Transition {
                instance: instance.clone(),
                from: InstanceState::Stopping,
                to: InstanceState::Stopped,
                after: STOPPING,
            }),
            Mutation::Start { instance } => self.starts(instance),
        }
    }

    /// Starts an instance, if it is stopped.
    pub fn starts(&mut self, instance: &InstanceId) -> Option<Transition> {
        self.moves(instance, InstanceState::Stopped, InstanceState::Pending).then(|| Transition {
            instance: instance.clone(),
            from: InstanceState::Pending,
            to: InstanceState::Running,
            after: BOOTING,
        })
    }

    /// Whether this stop lets the instance stop. If stops hang, it stays in `Stopping` until one comes by force.
    fn stops(&mut self, instance: &InstanceId, force: bool) -> bool {
        let begins = self.moves(instance, InstanceState::Running, InstanceState::Stopping);
        let hung = if force { self.hanging.remove(instance) } else { self.hanging.contains(instance) };
        if force { begins || hung } else { begins && !hung }
    }

    /// The results of describe calls for a policy, with the routes from this many milliseconds ago. Also returns whether these are outdated.
    pub fn observe(&self, policy: &Policy, stale_ms: u64) -> (Observation, bool) {
        let ago = Duration::from_millis(stale_ms);
        let past = self.past.iter().find(|(until, _)| until.elapsed() < ago);
        let shown = past.map_or(&self.routes, |(_, routes)| routes);
        let route = |route: &Route| {
            let target = shown.get(&key(route)).cloned();
            (route.id.clone(), RouteSeen { target, ..RouteSeen::default() })
        };
        let instance = |gateway: &Gateway| {
            let seen = self.instances.get(&gateway.instance).cloned();
            (gateway.id.clone(), seen.unwrap_or(InstanceSeen::sound(InstanceState::Absent)))
        };
        let seen = Observation {
            routes: policy.routes.iter().map(route).collect(),
            owner_tags: policy
                .vpc_routes()
                .map(|route| (route.table().to_owned(), self.owner_tag(route.table(), ago)))
                .collect(),
            instances: policy.machines().map(instance).collect(),
            problems: Vec::new(),
            failed: Vec::new(),
        };
        (seen, *shown != self.routes)
    }
}
