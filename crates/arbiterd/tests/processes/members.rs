//! Nodes join and leave while the cluster keeps its routes.

use crate::cluster::{
    ALL, Cluster, Node, ONE, PATIENCE, Plan, Process, TWO, WITNESS, arbiterd, node_address,
};
use arbiter_lab::programs;
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::Instant;

/// Much more often than an operator reads, and several times within the lease that a leadership transfer waits for.
const READ_EVERY: Duration = Duration::from_millis(50);

/// A node that joins later. Its file lists all five nodes; the files of the first three list only those three.
pub struct Later {
    node: Node,
    address: SocketAddr,
}

impl Later {
    pub fn new(node: Node) -> Self {
        Self { node, address: node_address() }
    }

    pub fn policy(&self) -> String {
        let id = self.node.number();
        format!("\n[[node]]\nid = {id}\nname = \"{}\"\nzone = \"zone-{id}\"\n", self.node)
    }

    fn table(&self) -> String {
        format!("{}address = \"{}\"\ndata_dir = \"{}\"\n", self.policy(), self.address, self.node)
    }

    pub fn start(&self, cluster: &Cluster, file: &str) -> Process {
        let mut command = arbiterd(cluster.folder());
        programs::use_endpoint(&mut command, &cluster.ec2.url(), self.node.access_key());
        programs::run_as(&mut command, self.node.name(), &cluster.folder().join(file));
        Process::start(&mut command, &cluster.folder().join(format!("{}.log", self.node))).unwrap()
    }

    fn log(&self, cluster: &Cluster) -> String {
        std::fs::read_to_string(cluster.folder().join(format!("{}.log", self.node))).unwrap_or_default()
    }

    pub fn add(&self) -> Operation {
        let (node, address) = (self.node.name().to_owned(), self.address.to_string());
        Operation::AddMember(v1::AddMember { node, id: self.node.number(), address })
    }

    pub fn promote(&self) -> Operation {
        Operation::PromoteMember(v1::PromoteMember { node: self.node.name().to_owned() })
    }
}

pub fn remove(node: &str) -> Operation {
    Operation::RemoveMember(v1::RemoveMember { node: node.to_owned() })
}

/// Repeats an operation until it is accepted: a learner needs time to catch up, and the leader can change meanwhile.
pub async fn retry_until_accepted(cluster: &mut Cluster, what: &str, operation: Operation) {
    cluster
        .until(what, async |cluster| match cluster.operate(ONE, operation.clone()).await {
            Ok(reply) if reply.accepted => Some(()),
            Ok(reply) if reply.refusal.contains("is the leader") => {
                // Any other leader is fine.
                let _ = cluster.hand_over(ONE, TWO.name()).await;
                None
            }
            // The operation was done before, but its answer was lost.
            Ok(reply)
                if reply.refusal.contains("is already a voter") || reply.refusal.contains("was removed") =>
            {
                Some(())
            }
            _ => None,
        })
        .await;
}

/// Transfers the leadership among five voters during constant reads. The reads must succeed, and must not prevent the transfer. On a busy
/// machine a transfer can fail, and the old leader stays: then it tries again.
async fn transfer_during_reads(cluster: &mut Cluster, to: Node) {
    let done = Cell::new(false);
    let hand_over = async {
        let deadline = Instant::now() + PATIENCE;
        let mut answer = cluster.hand_over(ONE, to.name()).await;
        while answer.is_err() && Instant::now() < deadline {
            answer = cluster.hand_over(ONE, to.name()).await;
        }
        done.set(true);
        answer
    };
    let read = async {
        while !done.get() {
            cluster.status(TWO, false).await.unwrap();
            tokio::time::sleep(READ_EVERY).await;
        }
    };
    let (answer, ()) = tokio::join!(hand_over, read);
    answer.unwrap();
    cluster.until_status(ONE, "it leads", |status| status.leader == to.name()).await;
}

async fn refused(cluster: &Cluster, operation: Operation) -> String {
    let reply = cluster.decided(ONE, operation).await.unwrap();
    assert!(!reply.accepted && reply.index == 0, "{reply:?}");
    reply.refusal
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn from_three_nodes_to_five_and_back_with_failovers_in_the_middle() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let later = [Later::new(Node::Witness2), Later::new(Node::Witness3)];
    let said = refused(&cluster, later[0].add()).await;
    assert!(said.contains("has no node witness-2") && said.contains("policy apply"), "{said}");
    let said = refused(&cluster, remove(TWO.name())).await;
    assert!(said.contains("speaks for gateway strongswan-2"), "{said}");

    let (version, toml) = cluster.policy(ONE).await;
    // The policy is only valid if the later nodes observe the gateways, too.
    let watching = "observers = [\"witness\", ";
    assert_eq!(toml.matches(watching).count(), 2, "{toml}");
    let toml = toml.replace(watching, &format!("{watching}\"witness-2\", \"witness-3\", "));
    let toml = toml + &later[0].policy() + &later[1].policy();
    cluster
        .accepted(
            ONE,
            Operation::ApplyPolicy(v1::ApplyPolicy { version: version + 1, toml, ..Default::default() }),
        )
        .await;
    let file = std::fs::read_to_string(cluster.folder().join("cluster.toml")).unwrap();
    std::fs::write(cluster.folder().join("five.toml"), file + &later[0].table() + &later[1].table()).unwrap();

    // A wrong address does not use up the id.
    for wrong in ["a b:7400", "host\n:7400", "0.0.0.0:7400", "witness-2"] {
        let (node, address) = (later[0].node.name().to_owned(), wrong.to_owned());
        let add = Operation::AddMember(v1::AddMember { node, id: later[0].node.number(), address });
        let said = refused(&cluster, add).await;
        assert!(said.contains("is not a host and a port"), "{said}");
    }

    // With four nodes, the tunnel of strongswan-1 fails before the fifth node becomes a voter.
    cluster.accepted(TWO, later[0].add()).await;
    let said = refused(&cluster, later[0].promote()).await;
    assert!(said.contains("witness-2 has not joined yet"), "{said}");
    let mut fourth = later[0].start(&cluster, "five.toml");
    retry_until_accepted(&mut cluster, "the fourth votes", later[0].promote()).await;
    cluster.accepted(TWO, later[1].add()).await;
    let mut fifth = later[1].start(&cluster, "five.toml");
    cluster.tunnels[0].set_silent(true).await.unwrap();
    retry_until_accepted(&mut cluster, "the fifth votes", later[1].promote()).await;
    cluster.until_on(ONE, "private-1", "tunnel-2").await;
    let five = cluster
        .until_status(ONE, "five voters", |status| (status.voters, status.voters_heard) == (5, 5))
        .await;
    assert!(five.next_failure.contains("2 more nodes can be lost"), "{}", five.next_failure);
    let member = five.members.iter().find(|member| member.id == 5).unwrap();
    assert_eq!((member.disk.as_str(), member.address.clone()), ("recorded", later[1].address.to_string()));

    transfer_during_reads(&mut cluster, ONE).await;
    transfer_during_reads(&mut cluster, WITNESS).await;

    // Five nodes tolerate the loss of two, also of the leader: the route still returns home.
    cluster.kill(WITNESS).await;
    cluster.tunnels[0].set_silent(false).await.unwrap();
    cluster.until_on(ONE, "private-1", "tunnel-1").await;
    cluster.start_node(WITNESS);
    cluster.until_status(ONE, "five heard again", |status| status.voters_heard == 5).await;

    // Back to three nodes.
    for node in &later {
        retry_until_accepted(&mut cluster, "it is removed", remove(node.node.name())).await;
        let said = "was removed from the cluster";
        cluster.until("it says so", async |cluster| node.log(cluster).contains(said).then_some(())).await;
    }
    cluster.until_status(ONE, "three voters", |status| (status.voters, status.voters_heard) == (3, 3)).await;
    let said = refused(&cluster, later[0].add()).await;
    assert!(said.contains("its id is never used again"), "{said}");
    for process in [&mut fourth, &mut fifth] {
        assert!(process.status().unwrap().is_none(), "it stands still, and does not end by itself");
    }
    let history = cluster.history(ONE).await.unwrap();
    let by_anna = |event: &&v1::Event| event.kind == "member-changed" && event.actor == "anna";
    assert!(history.iter().filter(by_anna).count() >= 6, "who did it is in the history");

    // The three nodes still fail over.
    cluster.tunnels[0].set_silent(true).await.unwrap();
    cluster.until_on(ONE, "private-1", "tunnel-2").await;
    cluster.tunnels[0].set_silent(false).await.unwrap();
    cluster.until_on(ONE, "private-1", "tunnel-1").await;
    assert!(ALL.iter().all(|member| !cluster.log(*member).contains("panicked")));
    cluster.check_safety().await;
}
