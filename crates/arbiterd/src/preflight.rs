//! Examines nodes for `arbiterctl doctor` and for the leader: this node directly, other nodes by gRPC.

use crate::admin::forward::{self, Peers};
use crate::backend::Backend;
use crate::disk_space;
use crate::helper::Helper;
use crate::old_script;
use crate::policy_file::PolicyFile;
use crate::tasks::Tasks;
use crate::trust::Trust;
use arbiter_config::LocalConfig;
use arbiter_control::examiner::PreflightCheck;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::NodeId;
use arbiter_core::policy::{Gateway, Policy, Probe, ProbeKind, Receiver};
use arbiter_ec2::Ec2;
use arbiter_notify::channel::Channels;
use arbiter_probe::{forwarding_preflight, icmp_preflight, vici_preflight};
use arbiter_probe::{shared_tunnels, unprobed_sites};
use arbiter_proto::v1;
use async_trait::async_trait;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// How long a result is reused for all clients. Each preflight check takes one of the five tokens of `StartInstances`, and EC2
/// returns two tokens per second.
const REUSE_FOR: Duration = Duration::from_secs(5);

/// Examines this node, and asks the other nodes to examine themselves.
pub(crate) struct Preflight {
    me: NodeId,
    /// Whether other hosts can send packets to this one. False in a trial with all nodes on loopback.
    is_reachable: bool,
    /// Where the others reach this node. `None` if they know it by a name.
    address: Option<SocketAddr>,
    backend: Arc<Backend>,
    peers: Peers,
    file: Arc<PolicyFile>,
    trust: Trust,
    channels: Channels,
    tasks: Tasks,
    data_dir: PathBuf,
    /// The directory with the key of a node that has joined by a token.
    identity_dir: Option<PathBuf>,
    /// The last result. Locked during a preflight check, so that only one runs at a time.
    last: Mutex<Option<Found>>,
}

/// The result for this node.
struct Found {
    at: Instant,
    policy: Policy,
    alarms: Vec<Alarm>,
}

impl Preflight {
    pub fn new(
        local: &LocalConfig,
        backend: Arc<Backend>,
        peers: Peers,
        file: Arc<PolicyFile>,
        trust: Trust,
        channels: Channels,
        tasks: Tasks,
    ) -> Self {
        let is_reachable = !local.listen.ip().is_loopback();
        let data_dir = local.data_dir.clone();
        Self {
            me: local.id,
            is_reachable,
            address: local.address.parse().ok(),
            backend,
            peers,
            file,
            trust,
            channels,
            tasks,
            data_dir,
            identity_dir: local.tls.folder.clone(),
            last: Mutex::new(None),
        }
    }

    /// Examines this node against the policy in force, or against its own file if no policy is in force yet.
    pub async fn of_this_node(&self, in_force: &Policy) -> Vec<Alarm> {
        let of_file = self.file.policy();
        let policy = if in_force.nodes.is_empty() { &*of_file } else { in_force };
        let mut last = self.last.lock().await;
        if let Some(found) = last.as_ref().filter(|it| it.at.elapsed() < REUSE_FOR && it.policy == *policy) {
            return found.alarms.clone();
        }
        // In a box, because the compiler limits how deeply futures can be nested in each other.
        let preflight = Box::pin(self.backend.preflight(self.me, policy));
        let (mut alarms, unready, script) =
            tokio::join!(preflight, Box::pin(self.of_receivers(policy)), self.of_old_script(policy));
        alarms.extend(unready);
        alarms.extend(script);
        alarms.extend(Box::pin(self.of_security_group(policy)).await);
        alarms.extend(no_icmp(self.me, policy));
        alarms.extend(no_bfd(self.me, policy));
        alarms.extend(unprobed_sites::on_this_host(self.me, policy));
        alarms.extend(of_strongswan(self.me, policy).await);
        alarms.extend(shared_tunnels::examine(self.me, policy).await);
        alarms.extend(arbiter_setup::tunnels::preflight(self.me, policy));
        if self.is_reachable {
            alarms.extend(not_forwarding(self.me, policy, forwarding_preflight));
            alarms.extend(Box::pin(Helper::of_this_host().examine(self.me, policy)).await);
        }
        let differs = |detail| Alarm::new(Code::PolicyDiffers, policy.node_name(self.me), detail);
        alarms.extend(self.file.difference(policy).map(differs));
        alarms.extend(self.trust.alarms(&policy.node_name(self.me)));
        alarms.extend(self.tasks.alarm(&policy.node_name(self.me)));
        alarms.extend(disk_space::alarm(&self.data_dir, &policy.node_name(self.me)));
        *last = Some(Found { at: Instant::now(), policy: policy.clone(), alarms: alarms.clone() });
        alarms
    }

    /// Only for a node that has joined by a token. One that is set up by hand may share its host with anything.
    async fn of_old_script(&self, policy: &Policy) -> Option<Alarm> {
        old_script::alarm(policy, &policy.node_name(self.me), self.identity_dir.clone()?).await
    }

    /// Only a cluster from `arbiterd init` has the group. Other findings of the preflight check say why reads fail.
    async fn of_security_group(&self, policy: &Policy) -> Vec<Alarm> {
        let (Some(ec2), Some(address)) = (self.ec2(), self.address) else { return Vec::new() };
        if !self.trust.has_joined() {
            return Vec::new();
        }

        ec2.nodes_without_group(policy, self.me, address.ip()).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "can't read the security groups of the nodes");
            Vec::new()
        })
    }

    /// Alarms for the receivers to which this node could send nothing.
    async fn of_receivers(&self, policy: &Policy) -> Vec<Alarm> {
        let check = async |receiver: &Receiver| {
            let (why, name) = (self.channels.check(receiver).await.err()?, &receiver.name);
            let alarm = Alarm::new(Code::NotifyUnready, policy.node_name(self.me), format!("{name}: {why}"));
            Some(alarm.with_remedy(Code::NotifyUnready.remedy().replace("NAME", name)))
        };
        let mut checks = Vec::new();
        for receiver in &policy.receivers {
            checks.push(check(receiver));
        }
        futures::future::join_all(checks).await.into_iter().flatten().collect()
    }

    pub fn ec2(&self) -> Option<Arc<Ec2>> {
        self.backend.ec2()
    }

    /// Which part of a gateway the provider does not have.
    pub async fn lacks(&self, gateway: &Gateway) -> Option<String> {
        self.backend.lacks(gateway).await
    }

    async fn of_another(&self, node: NodeId) -> Result<Vec<Alarm>, String> {
        let asking = Some(v1::Asking { stale: true, forwarded: true });
        let request = v1::DoctorRequest { asking, own: true };
        let mut client = self.peers.patient_client(node).map_err(|status| status.message().to_owned())?;
        let reply = match client.doctor(request).await {
            // An idle connection learns only by this request that its peer has rebooted.
            Err(status) if matches!(status.code(), tonic::Code::Unknown | tonic::Code::Internal) => {
                client.doctor(request).await
            }
            reply => reply,
        };
        let reply = reply.map_err(|status| forward::peer_error(&status))?;
        let alarms = reply.into_inner().findings.into_iter().filter_map(|finding| finding.alarm);
        Ok(alarms.map(from_wire).collect())
    }
}

#[async_trait]
impl PreflightCheck for Preflight {
    async fn examine(&self, node: NodeId, policy: &Policy) -> Result<Vec<Alarm>, String> {
        if node == self.me { Ok(self.of_this_node(policy).await) } else { self.of_another(node).await }
    }
}

/// An alarm if this node has ICMP probes, but no permission to send them.
fn no_icmp(me: NodeId, policy: &Policy) -> Option<Alarm> {
    let pings = |probe: &Probe| probe.observers.contains(&me) && matches!(probe.kind, ProbeKind::Icmp { .. });
    let refused = policy.probes.iter().any(pings).then(icmp_preflight)?.err()?;
    Some(Alarm::new(Code::ProbeBroken, policy.node_name(me), refused.to_string()))
}

/// An alarm if this node has BFD probes, but no process that speaks BFD.
fn no_bfd(me: NodeId, policy: &Policy) -> Option<Alarm> {
    let speaks = |probe: &Probe| probe.observers.contains(&me) && probe.kind == ProbeKind::Bfd;
    let missing = policy.probes.iter().any(speaks).then(arbiter_bfd::preflight)??;
    Some(Alarm::new(Code::ProbeBroken, policy.node_name(me), missing))
}

/// Alarms if this node is a gateway and its host does not forward packets. `preflight` gives the reason, by address family.
fn not_forwarding(me: NodeId, policy: &Policy, preflight: impl Fn(IpAddr) -> Option<String>) -> Vec<Alarm> {
    let Some(gateway) = policy.gateways.iter().find(|gateway| gateway.node == me) else { return vec![] };
    let families = [IpAddr::V4(Ipv4Addr::UNSPECIFIED), IpAddr::V6(Ipv6Addr::UNSPECIFIED)];
    let is_used = |family: &IpAddr| {
        policy.routes.iter().any(|route| route.destination().contains(':') == family.is_ipv6())
    };
    let alarm = |why| Alarm::new(Code::NotForwarding, &gateway.id, why);
    families.into_iter().filter(is_used).filter_map(preflight).map(alarm).collect()
}

/// Alarms for the strongSwan sockets that this node's probes use: those that don't respond, and those whose tunnels are
/// interrupted at each reauthentication.
async fn of_strongswan(me: NodeId, policy: &Policy) -> Vec<Alarm> {
    let mut children: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for probe in policy.probes.iter().filter(|probe| probe.observers.contains(&me)) {
        if let ProbeKind::Ipsec { child, socket } = &probe.kind {
            children.entry(socket).or_default().insert(child);
        }
    }
    let mut alarms = Vec::new();
    for (socket, children) in &children {
        let found = match vici_preflight(Path::new(socket), children).await {
            Ok(interrupted) => interrupted.map(|which| (Code::Reauthentication, which)),
            Err(error) => Some((Code::ProbeBroken, error.to_string())),
        };
        alarms.extend(found.map(|(code, detail)| Alarm::new(code, policy.node_name(me), detail)));
    }
    alarms
}

/// Converts an alarm that another node found.
fn from_wire(wire: v1::Alarm) -> Alarm {
    let Some(code) = Code::named(&wire.code) else {
        // The node runs a newer version, and this one does not know the alarm: show its text.
        let detail = format!("{}: {} ({})", wire.code, wire.title, wire.detail);
        return Alarm::new(Code::NotExamined, wire.subject, detail).with_remedy(wire.remedy);
    };
    let alarm = Alarm { denied_on: wire.denied_on, ..Alarm::new(code, wire.subject, wire.detail) };
    if wire.remedy == alarm.remedy() { alarm } else { alarm.with_remedy(wire.remedy) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;
    use tokio::net::UnixListener;

    fn wire(code: &str, remedy: &str) -> v1::Alarm {
        v1::Alarm {
            code: code.to_owned(),
            urgency: "warning".to_owned(),
            title: "its title".to_owned(),
            subject: "StopInstances".to_owned(),
            detail: "on i-1".to_owned(),
            denied_on: None,
            remedy: remedy.to_owned(),
        }
    }

    #[test]
    fn a_gateway_must_forward_and_a_witness_need_not() {
        let example = include_str!("../../../cluster.example.toml");
        let (mut policy, _) = arbiter_config::parse_policy(Path::new("f"), example).unwrap();
        let refuses = |family: IpAddr| family.is_ipv4().then(|| "ip_forward is 0".to_owned());
        let found = |policy: &Policy, node| not_forwarding(NodeId(node), policy, refuses);
        let expected = Alarm::new(Code::NotForwarding, "strongswan-1", "ip_forward is 0");
        assert_eq!(found(&policy, 1), [expected]);
        assert_eq!(found(&policy, 3), [], "the witness");
        for route in policy.routes.iter_mut() {
            route.set_destination("2001:db8::/32");
        }
        assert_eq!(found(&policy, 1), [], "its routes are of another family");
    }

    /// The answers of strongSwan 5.9.8 to its version, to the registration for events, and to `list-conns`.
    const REAUTHENTICATES: &[u8] = b"\0\0\0\x11\x01\x03\x07version\0\x055.9.8\0\0\0\x01\x05\
        \0\0\0\x4a\x07\x09list-conn\x01\x04home\x03\x07version\0\x05IKEv2\x03\x0breauth_time\0\x0510260\
        \x01\x08children\x01\x06tunnel\x02\x02\x02\0\0\0\x01\x01";

    #[tokio::test]
    async fn a_tunnel_that_a_reauthentication_interrupts_raises_an_alarm() {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("charon.vici");
        let example = include_str!("../../../cluster.example.toml");
        let (mut policy, _) = arbiter_config::parse_policy(Path::new("f"), example).unwrap();
        let socket_name = socket.to_str().unwrap().to_owned();
        policy.probes[0].observers = vec![NodeId(1)];
        policy.probes[0].kind = ProbeKind::Ipsec { child: "tunnel".to_owned(), socket: socket_name };

        let found = of_strongswan(NodeId(1), &policy).await;
        assert_eq!(found.iter().map(|alarm| alarm.code).collect::<Vec<_>>(), [Code::ProbeBroken]);

        let listener = UnixListener::bind(&socket).unwrap();
        let strongswan = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_all(REAUTHENTICATES).await.unwrap();
            stream
        };
        let (_stream, found) = tokio::join!(strongswan, of_strongswan(NodeId(1), &policy));
        let expected = Alarm::new(Code::Reauthentication, "strongswan-1", "connection home every 10260 s");
        assert_eq!(found, [expected]);
        assert_eq!(of_strongswan(NodeId(2), &policy).await, [], "it does not send this probe");
    }

    #[test]
    fn an_alarm_of_another_node_equals_the_local_one() {
        let own = Alarm::new(Code::NotPermitted, "StopInstances", "on i-1");
        assert_eq!(from_wire(wire("not-permitted", Code::NotPermitted.remedy())), own);
        assert_eq!(from_wire(wire("not-permitted", "allow it")), own.with_remedy("allow it"));
    }

    #[test]
    fn an_unknown_alarm_of_a_newer_version_keeps_its_text() {
        let newer = from_wire(wire("of-tomorrow", "do this"));
        assert_eq!((newer.code, &*newer.remedy()), (Code::NotExamined, "do this"));
        assert_eq!(newer.detail, "of-tomorrow: its title (on i-1)");
    }
}
