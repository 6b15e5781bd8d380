//! No command loses a key of the policy that it did not touch, neither in the cluster nor in the file of a host.

use crate::accounts::edit;
use crate::cluster::{Cluster, ONE, Person, TWO};
use crate::joining::joined;
use arbiter_config::RenderedTable;
use arbiter_lab::world::{Act, Interface};
use arbiter_proto::v1::operate_request::Operation;
use arbiter_proto::v1::{ApplyPolicy, StatusReply};
use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

const UNAPPLIED: &str = "\n[[route]]\nname = 'unapplied'\ntable = 'rtb-0000000a'\ndestination = '10.10.0.0/16'\npaths = ['tunnel-1']\n";

/// The values of a policy, by table and key.
type Keys = BTreeMap<String, String>;

fn keys_of(text: &str) -> Keys {
    let (policy, _) = arbiter_config::parse_policy(Path::new("policy"), text).unwrap();
    let mut keys = Keys::new();
    for table in RenderedTable::all_of(&policy) {
        keys.extend(table.keys.into_iter().map(|(key, value)| (format!("{} {key}", table.title), value)));
    }
    keys
}

fn differing(one: &Keys, other: &Keys) -> BTreeSet<String> {
    one.keys().chain(other.keys()).filter(|key| one.get(*key) != other.get(*key)).cloned().collect()
}

#[derive(Debug, Clone, Copy)]
enum Step {
    AddReceiver,
    Edit,
    Replace,
    /// An edit, a replacement, and the rollback of the edit.
    RollBack,
}

struct Installation {
    cluster: Cluster,
    admin: Person,
    /// Makes each new value another one.
    count: u8,
}

impl Installation {
    async fn new() -> Self {
        let (cluster, admin) = joined().await;
        Self { cluster, admin, count: 10 }
    }

    async fn policy(&self) -> Keys {
        keys_of(&self.cluster.policy(ONE).await.1)
    }

    /// Returns how the keys begin that the step may change.
    async fn take(&mut self, step: Step) -> String {
        match step {
            Step::AddReceiver => self.add_receiver().await,
            Step::Edit => self.edit().await,
            Step::Replace => self.replace().await,
            Step::RollBack => {
                self.edit().await;
                let touched = self.replace().await;
                let replaced = self.policy().await;
                self.admin.ctl("policy rollback").await.says(0, "came later, and stays");
                assert_eq!(
                    differing(&replaced, &self.policy().await),
                    ["[timing] freeze_moves".to_owned()].into()
                );
                touched
            }
        }
    }

    async fn add_receiver(&mut self) -> String {
        self.count += 1;
        let url = format!("{}/inbox/chat", self.cluster.ec2.url());
        let line = format!("arbiterctl --timeout 60s notify add slack --name chat-{}", self.count);
        self.admin.paste(&line, &url).await.says(0, "is added");
        format!("[[notify]] chat-{} ", self.count)
    }

    async fn edit(&mut self) -> String {
        self.count += 1;
        let editor = format!("sed -i 's/^freeze_moves = .*/freeze_moves = {}/'", self.count);
        self.cluster
            .newcomer("admin")
            .with("EDITOR", &editor)
            .ctl("policy edit")
            .await
            .says(0, "policy version");
        "[timing] freeze_moves".to_owned()
    }

    async fn replace(&mut self) -> String {
        self.count += 1;
        let interface = format!("eni-{:08x}", self.count);
        let mut instance = String::new();
        edit(&self.cluster, |world| {
            let address = format!("172.16.2.{}", self.count);
            world
                .create_interface(Interface::available(&interface, TWO.zone(), "subnet-0b", &address))
                .unwrap();
            world.interfaces.get_mut(&interface).unwrap().source_dest_check = false;
            instance = world.launch(Act::by_hand(0), &interface).unwrap();
        });

        let line = format!("gateway replace {TWO} --instance {instance} --eni {interface} --yes");
        self.admin.ctl(&line).await.says(0, "committed");
        format!("[[gateway]] {TWO} in")
    }

    /// Does what the unit `arbiterd-policy` does on a host, and returns the keys of its file.
    async fn write_host_file(&mut self) -> Keys {
        let host = self.cluster.newcomer(ONE.name());
        let file = host.home.join("cluster.toml");
        let newest =
            arbiter_config::load(&file, ONE.name()).unwrap().config.local.data_dir.join("policy.toml");
        let active = self.cluster.policy(ONE).await.1;
        let is_passed_on =
            async |_: &mut Cluster| std::fs::read_to_string(&newest).ok().filter(|text| *text == active);
        self.cluster.until("the node passes the policy on", is_passed_on).await;

        host.run(&format!("arbiterctl policy write {} --into cluster.toml", newest.display()))
            .await
            .says(0, "unapplied");
        keys_of(&std::fs::read_to_string(file).unwrap())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_in_any_order_change_only_their_own_keys() {
    let mut site = Installation::new().await;
    let file = site.cluster.newcomer(ONE.name()).home.join("cluster.toml");
    let own =
        std::fs::read_to_string(&file).unwrap().replace("drift_repairs = 3", "drift_repairs = 7") + UNAPPLIED;
    std::fs::write(&file, &own).unwrap();
    let unapplied = differing(&site.policy().await, &keys_of(&own));
    assert!(unapplied.contains("[timing] drift_repairs"), "{unapplied:?}");

    let seed =
        std::env::var("PROPTEST_RNG_SEED").map_or_else(|_| rand::random(), |seed| seed.parse().unwrap());
    let mut steps = [Step::AddReceiver, Step::Edit, Step::Replace, Step::RollBack].repeat(2);
    steps.shuffle(&mut StdRng::seed_from_u64(seed));
    for step in steps {
        let before = site.policy().await;
        let touched = site.take(step).await;
        let after = site.policy().await;

        let changed = differing(&before, &after);
        let is_right = !changed.is_empty() && changed.iter().all(|key| key.starts_with(&touched));
        assert!(is_right, "PROPTEST_RNG_SEED={seed}, {step:?}: {changed:?}");
        assert_eq!(
            differing(&after, &site.write_host_file().await),
            unapplied,
            "PROPTEST_RNG_SEED={seed}, {step:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_earlier_file_undoes_nothing_silently() {
    let mut site = Installation::new().await;
    let apply = "policy apply ../../cluster.toml --version";

    site.add_receiver().await;
    for flag in ["--dry-run", "--yes"] {
        site.admin.ctl(&format!("{apply} 3 {flag}")).await.says(1, "nobody would get alerts");
    }

    site.replace().await;
    site.edit().await;
    let said = site.admin.ctl(&format!("{apply} 5 --force --dry-run")).await.says(0, "DRY RUN");
    let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
    for caution in ["removes the receiver `chat-11`", "may have replaced it", "`freeze_moves` of [timing]"] {
        assert!(said.contains(caution), "{caution}: {said}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_keeps_later_receivers_and_instances_and_names_what_it_undoes() {
    let mut site = Installation::new().await;
    site.admin.ctl("backup backup.json").await.says(0, "backup.json");
    site.add_receiver().await;
    site.replace().await;
    let expected = site.policy().await;
    site.edit().await;

    let restored = site.admin.ctl("restore backup.json --yes").await;
    assert!(restored.err.contains("overwrites `freeze_moves` of [timing]"), "{restored:?}");
    restored.says(0, "still in force: the receiver `chat-11`");
    assert_eq!(site.policy().await, expected);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failed_trial_keeps_the_replacement_that_came_during_it() {
    let mut site = Installation::new().await;
    let (version, right) = site.cluster.policy(ONE).await;
    let port = site.cluster.addresses.tunnels[0].port();
    let toml = right.replace(&format!("port = {port}\n"), "port = 9\n");
    // The trial of so slow a probe lasts long enough for the replacement.
    let toml = toml.replace("rise = 3", "rise = 50");
    site.cluster
        .accepted(
            ONE,
            Operation::ApplyPolicy(ApplyPolicy { version: version + 1, toml, ..Default::default() }),
        )
        .await;

    site.replace().await;
    let has_ended =
        |status: &StatusReply| status.policy_edit.as_ref().is_some_and(|edit| edit.rolled_back.is_some());
    site.cluster.until_status(ONE, "the rollback", has_ended).await;

    let changed = differing(&keys_of(&right), &site.policy().await);
    assert_eq!(changed, ["instance", "interface"].map(|key| format!("[[gateway]] {TWO} {key}")).into());
}
