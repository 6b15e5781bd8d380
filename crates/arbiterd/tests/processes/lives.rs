//! The life of a cluster from `arbiterd init`: hosts and people come and go, and the majority is lost.

mod root;
mod trust;

pub use root::as_root;

use crate::cluster::{ALL, Cluster, Node, ONE, Person, Ran, TWO, WITNESS, node_address};
use crate::joining::{join, joined, new_colleague, start, until_all_vote, until_followers};
use crate::members::{Later, remove, retry_until_accepted};
use crate::recover::recover_by;
use arbiter_access::{ListFile, Token, wall_clock};
use arbiter_config::TlsFiles;
use arbiter_core::access::{Grantee, Role};
use arbiter_core::rules::proves;
use arbiter_proto::v1::change_access_request::Change;
use arbiter_proto::v1::{ChangeAccessRequest, Invite};
use arbiter_tls::{Credentials, Files};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::path::PathBuf;
use tonic::Status;

struct Life {
    cluster: Cluster,
    admin: Person,
    /// The name of the present host of each node.
    hosts: BTreeMap<Node, String>,
}

impl Life {
    async fn begin() -> Self {
        let (mut cluster, admin) = joined().await;
        until_all_vote(&mut cluster, &admin).await;
        Self { cluster, admin, hosts: ALL.map(|member| (member, member.to_string())).into() }
    }

    fn home(&self, member: Node) -> PathBuf {
        self.cluster.newcomer(&self.hosts[&member]).home
    }

    fn start(&mut self, member: Node) {
        start(&mut self.cluster, member, &self.hosts[&member]);
    }

    /// Repeats a command that a new leader refuses until it has heard the other voters.
    async fn command(&mut self, line: &str) {
        let succeeds = async |_: &mut Cluster| (self.admin.ctl(line).await.code == Some(0)).then_some(());
        self.cluster.until(line, succeeds).await;
    }

    fn files(&self, member: Node) -> Files {
        let TlsFiles { ca, certificate, key } = TlsFiles::in_folder(&self.home(member).join("identity"));
        Files { ca, certificate, key }
    }

    /// `sudo arbiterctl` on the node's host.
    async fn sudo(&self, member: Node, line: &str) -> Ran {
        as_root(&self.cluster, member, self.files(member), line).await
    }

    async fn confirm(&mut self, member: Node, names: &str) {
        let files = self.files(member);
        let line = format!("access confirm {names}");
        let succeeds = async |cluster: &mut Cluster| {
            (as_root(cluster, member, files.clone(), &line).await.code == Some(0)).then_some(())
        };
        self.cluster.until(&line, succeeds).await;
    }

    /// Sends a change as root on the node's host, without the checks of the client.
    async fn change_as_root(&self, member: Node, change: Change) -> Result<(), Status> {
        let credentials = Credentials::open(self.files(member), root::holder(member), Vec::new()).unwrap();
        let request = ChangeAccessRequest { by: String::new(), change: Some(change) };
        self.cluster.client_as(member, &credentials).change_access(request).await.map(drop)
    }

    /// What `sudo arbiterctl access grant NAME --role admin` does on the node's host. Returns the token.
    async fn grant_as_root(&self, member: Node, name: &str) -> Result<String, Status> {
        let grantee = Grantee::Person { name: name.to_owned(), role: Role::Admin };
        let nodes = [TWO, WITNESS].map(|node| self.cluster.addresses.nodes[node.index()].to_string());
        let token = Token::new("test", grantee, name, nodes.into(), wall_clock().plus_ms(3_600_000)).unwrap();
        let invite = Invite {
            identity: token.identity().to_string(),
            token_id: token.id().0,
            proof_key: token.invitation(name).proof_key.0,
            expires_wall_ms: token.expires.0,
        };

        self.change_as_root(member, Change::Invite(invite)).await?;
        Ok(token.to_string())
    }

    /// The node must not run.
    async fn new_host(&mut self, member: Node) {
        let host = format!("after-{}", self.hosts[&member]);
        let token = self.admin.ctl(&format!("member invite {member}")).await.says(0, "arbiter1_");
        join(&self.cluster.newcomer(&host), &token).await.says(0, "has its key");
        self.hosts.insert(member, host);
        self.start(member);
    }

    /// The survivor misses a grant. Then the others are lost, and it goes on alone.
    async fn lose_majority(&mut self, survivor: Node, missed: &str) -> Vec<Node> {
        let lost: Vec<Node> = ALL.into_iter().filter(|member| *member != survivor).collect();
        self.cluster.kill(survivor).await;
        new_colleague(&self.cluster, &self.admin, missed).await;
        for member in &lost {
            let folder = self.home(*member).join("identity");
            let has_grant = async |_: &mut Cluster| ListFile::read(&folder).ok()??.list.people.remove(missed);
            self.cluster.until("the file has the grant", has_grant).await;
        }
        self.recover(survivor).await;

        self.confirm(survivor, &format!("admin {} {}", lost[0], lost[1])).await;
        self.command("routes").await;
        lost
    }

    /// The other nodes are lost, and the survivor, which does not run, goes on alone.
    async fn recover(&mut self, survivor: Node) {
        for member in ALL.into_iter().filter(|member| *member != survivor) {
            self.cluster.kill(member).await;
        }

        let file = self.home(survivor).join("cluster.toml");
        recover_by(|| self.cluster.command_with(survivor, &file)).await;
        self.start(survivor);
    }

    /// One command brings back a host that runs with its old disk. The test restarts it, as systemd does.
    async fn call_back(&mut self, member: Node) {
        self.start(member);
        self.command(&format!("member replace {member} --yes")).await;
        self.cluster.ended(member).await;
        self.start(member);
    }

    async fn add_and_remove_a_voter(&mut self) {
        let later = Later::new(Node::Witness2);
        let (version, policy) = self.cluster.policy(ONE).await;
        std::fs::write(self.admin.home.join("four.toml"), policy + &later.policy()).unwrap();
        self.admin.ctl(&format!("policy apply four.toml --version {} --yes", version + 1)).await.says(0, "");
        retry_until_accepted(&mut self.cluster, "it is added", later.add()).await;

        let token = self.admin.ctl("member invite witness-2").await.says(0, "arbiter1_");
        let host = self.cluster.newcomer("witness-2");
        join(&host, &token).await.says(0, "has its key");
        let file = host.home.join("cluster.toml");
        let text = std::fs::read_to_string(&file).unwrap();
        assert!(text.contains("\nid = 4\n"), "{text}");
        std::fs::write(&file, text.replace("\nid = 4\n", "\nid = 4\ndata_dir = \"data\"\n")).unwrap();

        let mut process = later.start(&self.cluster, file.to_str().unwrap());
        retry_until_accepted(&mut self.cluster, "it votes", later.promote()).await;
        retry_until_accepted(&mut self.cluster, "it is removed", remove("witness-2")).await;
        process.kill().await.unwrap();
        self.command("policy rollback --yes").await;
    }

    async fn until_whole(&mut self) {
        until_all_vote(&mut self.cluster, &self.admin).await;
    }

    /// No node lets the person in, once it has caught up.
    async fn check_refused(&mut self, person: &Person) {
        for address in self.cluster.addresses.nodes {
            let ran = person.run(&format!("arbiterctl --endpoint {address} pause --reason revenge")).await;
            assert_eq!(ran.code, Some(1), "{ran:#?}");
        }
        assert!(self.admin.json("status").await["pause"].is_null());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s8_a_revocation_outlives_the_files_of_nodes_that_return_after_a_recovery() {
    proves("access.log-overrules-files");
    let mut life = Life::begin().await;
    let former = new_colleague(&life.cluster, &life.admin, "former").await;
    life.until_whole().await;
    let lost = life.lose_majority(TWO, "missed").await;

    life.command("access revoke former --yes").await;

    // The old majority returns while it can't reach the survivor.
    life.cluster.kill(TWO).await;
    lost.iter().for_each(|member| life.start(*member));
    life.cluster.until_status(ONE, "the old cluster has a leader", |status| status.voters_heard == 2).await;
    life.admin.ctl_once("access revoke missed --yes").await.says(4, "before a recovery");
    for member in &lost {
        life.cluster.kill(*member).await;
    }
    life.start(TWO);

    for member in lost {
        life.call_back(member).await;
    }
    life.until_whole().await;

    for member in ALL {
        let folder = life.home(member).join("identity");
        let has_it =
            async |_: &mut Cluster| ListFile::read(&folder).ok()??.list.has_revoked("former").then_some(());
        life.cluster.until("the file has the revocation", has_it).await;
    }
    life.check_refused(&former).await;
    life.cluster.kill(TWO).await;
    life.command("resume").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn root_on_a_revoked_or_replaced_gateway_makes_no_admin() {
    proves("members.one-entry");
    let mut life = Life::begin().await;

    for leader in [ONE, WITNESS] {
        life.cluster.until_led_by(TWO, leader).await;
        let spare = life.grant_as_root(ONE, "spare").await.unwrap();
        if leader == ONE {
            life.command("access revoke strongswan-1 --yes").await;
        } else {
            let token = life.admin.ctl("member invite strongswan-1").await.says(0, "arbiter1_");
            life.admin.ctl("member replace strongswan-1 --yes").await.says(1, "would take the place again");
            join(&life.cluster.newcomer("successor"), &token).await.says(0, "has its key");
        }

        life.grant_as_root(ONE, "intruder").await.unwrap_err();
        let accepted = life.cluster.newcomer("spare").paste("arbiterctl access accept", &spare).await;
        assert_ne!(accepted.code, Some(0), "{accepted:#?}");
        life.cluster.until_status(TWO, "its reports don't count", |status| status.voters_heard == 2).await;
        let people = life.admin.json("access list").await["people"].to_string();
        assert!(
            people.contains("admin") && !people.contains("intruder") && !people.contains("spare"),
            "{people}"
        );

        if leader == ONE {
            life.admin.ctl("member replace strongswan-1 --yes").await.says(1, "needs a token");
        }

        life.cluster.kill(ONE).await;
        life.new_host(ONE).await;
        life.until_whole().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_address_of_a_replacement_overrules_the_files() {
    let mut life = Life::begin().await;
    life.cluster.kill(WITNESS).await;
    let taken = life.cluster.addresses.nodes[ONE.index()];
    let line = format!("member replace witness --yes --address {taken}");
    life.admin.ctl(&line).await.says(1, "is the address of strongswan-1");

    let address = node_address();
    life.command(&format!("member replace witness --yes --address {address}")).await;
    life.cluster.addresses.nodes[WITNESS.index()] = address;
    life.new_host(WITNESS).await;
    life.until_whole().await;

    life.cluster.kill(TWO).await;
    life.cluster.until_led_by(ONE, WITNESS).await;
    life.cluster.until_status(ONE, "reports reach the new address", |status| status.voters_heard == 2).await;

    // A new disk has only its file, which has the old address of its leader.
    std::fs::remove_dir_all(life.home(TWO).join(TWO.name())).unwrap();
    life.command("member replace strongswan-2 --yes").await;
    life.start(TWO);
    life.until_whole().await;
}

#[derive(Debug, Clone, Copy)]
enum Event {
    Revocation,
    NewDisk,
    NewHost,
    Recovery,
    FourthVoter,
}

/// `LIFE_SEED` draws another order, and other nodes.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_drawn_life_keeps_its_revocations_and_ends_with_three_voters() {
    let seed = std::env::var("LIFE_SEED").map_or(1, |seed| seed.parse().unwrap());
    let mut random = StdRng::seed_from_u64(seed);
    let mut events = [
        Event::Revocation,
        Event::Revocation,
        Event::NewDisk,
        Event::NewHost,
        Event::Recovery,
        Event::FourthVoter,
    ];
    events.shuffle(&mut random);

    let mut life = Life::begin().await;
    let mut revoked = Vec::new();
    for (number, event) in events.into_iter().enumerate() {
        let member = *ALL.choose(&mut random).unwrap();
        let name = format!("person-{number}");
        eprintln!("seed {seed}: {event:?}, {member}");
        match event {
            Event::Revocation => {
                revoked.push(new_colleague(&life.cluster, &life.admin, &name).await);
                life.cluster.kill(member).await;
                life.command(&format!("access revoke {name} --yes")).await;
                life.start(member);
            }
            Event::NewDisk => {
                life.cluster.kill(member).await;
                std::fs::remove_dir_all(life.home(member).join(member.name())).unwrap();
                life.command(&format!("member replace {member} --yes")).await;
                life.start(member);
            }
            Event::NewHost => {
                life.cluster.kill(member).await;
                life.new_host(member).await;
            }
            Event::FourthVoter => life.add_and_remove_a_voter().await,
            Event::Recovery => {
                for (returned, lost) in life.lose_majority(member, &name).await.into_iter().enumerate() {
                    if random.random() {
                        life.call_back(lost).await
                    } else {
                        life.new_host(lost).await
                    }
                    until_followers(&mut life.cluster, &life.admin, returned + 1).await;
                }
            }
        }

        life.until_whole().await;
        for person in &revoked {
            life.check_refused(person).await;
        }
    }
}
