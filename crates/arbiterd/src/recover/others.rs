//! Finds out whether the nodes that the recovery would leave behind still run.

use crate::backend;
use arbiter_config::LocalConfig;
use arbiter_control::provider::{Observation, Provider, Scope};
use arbiter_core::evidence::InstanceState;
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Gateway, Policy};
use arbiter_raft::recovery::Survivor;
use futures::future::join_all;
use std::time::Duration;
use tokio::net::TcpStream;

/// How long to wait for a connection to a node's port: TCP tries three times in it.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);

/// What EC2 says about a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Ec2Answer {
    /// The id and the state of its instance.
    Instance(String, InstanceState),
    /// The policy has no instance for this node: a witness, or a host on premises.
    NoInstance,
    /// Why its state is unknown.
    Unknown(String),
}

/// One node that would be left behind.
#[derive(Debug, Clone)]
pub(super) struct Other {
    pub name: String,
    /// What EC2 says about it.
    pub ec2: Ec2Answer,
    /// Its address, and whether something accepted a connection there.
    pub port: Option<(String, bool)>,
}

impl Other {
    /// Whether EC2 shows that it does not run.
    fn is_stopped(&self) -> bool {
        matches!(self.ec2, Ec2Answer::Instance(_, InstanceState::Stopped | InstanceState::Terminated))
    }

    fn answers(&self) -> bool {
        self.port.as_ref().is_some_and(|(_, answers)| *answers)
    }

    /// Its part of the phrase to confirm; `None` if EC2 shows it stopped and nothing answers.
    pub fn unconfirmed(&self) -> Option<String> {
        let why = match &self.ec2 {
            _ if self.answers() => "answers".to_owned(),
            _ if self.is_stopped() => return None,
            Ec2Answer::Instance(_, state) => state.to_string(),
            Ec2Answer::NoInstance => "not in EC2".to_owned(),
            Ec2Answer::Unknown(_) => "EC2 not asked".to_owned(),
        };
        Some(format!("{} ({why})", self.name))
    }

    /// One line about this node.
    pub fn describe(&self) -> String {
        let ec2 = match &self.ec2 {
            Ec2Answer::Instance(id, InstanceState::Absent) => format!("EC2 does not have its instance {id}"),
            Ec2Answer::Instance(id, state) => format!("its instance {id} is {state}"),
            Ec2Answer::NoInstance => "the policy has no instance for it: EC2 can't say if it runs".to_owned(),
            Ec2Answer::Unknown(why) => format!("the state of its instance is unknown: {why}"),
        };
        let port = match &self.port {
            Some((address, true)) => format!("; SOMETHING ANSWERS at {address}"),
            Some((address, false)) => format!("; nothing answers at {address}"),
            None => String::new(),
        };
        format!("{}: {ec2}{port}", self.name)
    }
}

/// Checks all nodes but the survivor.
pub(super) async fn inspect(local: &LocalConfig, survivor: &Survivor) -> Vec<Other> {
    let policy = &survivor.state.policy;
    let ids = survivor.others();
    let machine_of = |id: NodeId| {
        policy.gateway_of_node(id).or(policy.restartable_witness(id).filter(|witness| witness.has_instance()))
    };
    let any_instance = ids.iter().any(|id| machine_of(*id).is_some());
    let (answer, ports) = tokio::join!(
        async {
            if any_instance && policy.linux.is_none() { Some(ask_ec2(local, policy).await) } else { None }
        },
        join_all(ids.iter().map(|id| check_port(local, survivor, *id))),
    );
    let of = |id: NodeId| match (machine_of(id), &answer) {
        (Some(gateway), Some(answer)) => answer_about(gateway, answer),
        _ => Ec2Answer::NoInstance,
    };
    let other = |(id, port): (&NodeId, _)| Other { name: policy.node_name(*id), ec2: of(*id), port };
    ids.iter().zip(ports).map(other).collect()
}

/// An instance that EC2 leaves out of its answer is absent: EC2 was asked, and does not have it.
fn answer_about(gateway: &Gateway, answer: &Result<Observation, String>) -> Ec2Answer {
    match answer {
        Ok(seen) => {
            let state = seen.instances.get(&gateway.id).map_or(InstanceState::Absent, |seen| seen.state);
            Ec2Answer::Instance(gateway.instance.0.clone(), state)
        }
        Err(why) => Ec2Answer::Unknown(why.clone()),
    }
}

async fn ask_ec2(local: &LocalConfig, policy: &Policy) -> Result<Observation, String> {
    let ec2 = backend::ec2_of(local).await.map_err(|error| format!("{error:#}"))?;
    ec2.observe(policy, Scope::All).await.map_err(|error| error.to_string())
}

/// Whether something accepts connections at the node's address.
async fn check_port(local: &LocalConfig, survivor: &Survivor, id: NodeId) -> Option<(String, bool)> {
    let address = survivor
        .state
        .recorded_address(id)
        .or(local.peers.get(&id))
        .or_else(|| survivor.addresses.get(&id))?
        .clone();
    let connected = tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(&address)).await;
    Some((address, matches!(connected, Ok(Ok(_)))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unconfirmed(ec2: Ec2Answer, answers: bool) -> Option<String> {
        let port = Some(("10.0.0.2:7400".to_owned(), answers));
        Other { name: "two".to_owned(), ec2, port }.unconfirmed()
    }

    #[test]
    fn only_stopped_instances_need_no_confirmation() {
        use InstanceState::{Absent, Pending, Running, ShuttingDown, Stopped, Stopping, Terminated};
        for state in [Stopped, Terminated] {
            assert_eq!(unconfirmed(Ec2Answer::Instance("i-2".to_owned(), state), false), None, "{state}");
            let phrase = unconfirmed(Ec2Answer::Instance("i-2".to_owned(), state), true);
            assert_eq!(phrase.as_deref(), Some("two (answers)"), "another host may have its address");
        }
        for state in [Pending, Running, Stopping, ShuttingDown, Absent] {
            let phrase = unconfirmed(Ec2Answer::Instance("i-2".to_owned(), state), false);
            assert_eq!(phrase, Some(format!("two ({state})")), "not stopped yet, or unknown");
        }
        assert_eq!(unconfirmed(Ec2Answer::NoInstance, false).as_deref(), Some("two (not in EC2)"));
        let phrase = unconfirmed(Ec2Answer::Unknown("denied".to_owned()), false);
        assert_eq!(phrase.as_deref(), Some("two (EC2 not asked)"));
    }

    #[test]
    fn an_instance_that_is_not_in_the_answer_is_absent() {
        let gateway = Gateway {
            role: None,
            id: "strongswan-2".into(),
            node: NodeId(2),
            zone: "zone-2".to_owned(),
            instance: "i-2".into(),
            interface: "eni-2".to_owned(),
            remediate: true,
        };
        let without = answer_about(&gateway, &Ok(Observation::default()));
        assert_eq!(unconfirmed(without, false).as_deref(), Some("two (absent)"));
        let failed = answer_about(&gateway, &Err("no credentials".to_owned()));
        assert_eq!(unconfirmed(failed, false).as_deref(), Some("two (EC2 not asked)"));
    }
}
