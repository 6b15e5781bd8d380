//! Three nodes form a cluster.

use crate::cluster::{ALL, Cluster, Node, Plan, WITNESS, is_linearizable};
use crate::found_alone::found_alone;
use arbiter_core::ids::NodeId;
use std::path::PathBuf;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_form_a_cluster_and_any_of_them_answers_for_the_leader() {
    let mut cluster = Cluster::start(&Plan::default()).await;
    let leader = cluster.leader().await;
    assert_eq!(leader, WITNESS, "the witness forms the cluster, and leads it at first");
    for member in ALL {
        let status = cluster.confirmed_status(member).await;
        let answered = status.answered.clone().unwrap();
        assert!(is_linearizable(&status) && answered.stale_because.is_empty(), "{member}: {answered:?}");
        assert_eq!(answered.by, leader.name(), "{member} asks the leader");
        assert_eq!((status.voters, status.voters_heard, status.quorum), (3, 3, 2));

        let stale = cluster.status(member, true).await.unwrap();
        let answered = stale.answered.clone().unwrap();
        assert_eq!(answered.by, member.name());
        assert!(!answered.linearizable && answered.stale_because.contains("own view"), "{answered:?}");
        assert_eq!(stale.leader, leader.name());
        assert_eq!((stale.cluster_id, stale.policy_version), (status.cluster_id, 1));
    }
    for member in ALL {
        cluster.until_logged(member, " ready ").await;
        assert_eq!(cluster.log(member).matches(" ready ").count(), 1, "{member}");
        assert!(!cluster.log(member).contains("ERROR"), "{member}: nothing needs a human");
    }
    assert_eq!(cluster.mutations(), [], "what was found was adopted");
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_in_observe_mode_records_what_it_would_do_and_changes_nothing() {
    let mut cluster = Cluster::start(&Plan { mode: "observe", ..Plan::default() }).await;
    cluster.tunnels[0].set_silent(true).await.unwrap();
    let advice = cluster.until_advised().await;
    assert_eq!((advice.subject.as_str(), advice.cause.as_str()), ("private-1", "failover"));
    assert_eq!(cluster.mutations(), []);
    cluster.check_safety().await;
}

/// Writes a file of its own for each node, with this node first.
fn own_files(cluster: &Cluster) {
    let text = std::fs::read_to_string(cluster.folder().join("cluster.toml")).unwrap();
    let first = text.find("[[node]]").unwrap();
    let end = first + text[first..].find("[[gateway]]").unwrap();
    for member in ALL {
        let mut nodes: Vec<&str> = text[first..end].split("[[node]]").skip(1).collect();
        nodes.sort_by_key(|node| !node.contains(&format!("name = \"{member}\"")));
        let nodes: String = nodes.iter().map(|node| format!("[[node]]{node}")).collect();
        let file = cluster.folder().join(format!("{member}.toml"));
        std::fs::write(file, [&text[..first], &nodes, &text[end..]].concat()).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_host_may_have_a_file_that_begins_with_its_own_node() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    own_files(&cluster);
    ALL.into_iter().for_each(|member| cluster.start_node(member));
    cluster.until_well().await;
    cluster.check_safety().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_that_founded_clusters_of_their_own_say_so_once() {
    const MEASURED: Duration = Duration::from_secs(4);
    // Each refused message would be a line, and there are dozens in this time. A busy host causes a few lines of its own.
    const FEW_LINES: usize = 20;
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    for member in ALL {
        found_alone(&cluster.data_dir(member), NodeId(member.number())).await;
    }
    ALL.into_iter().for_each(|member| cluster.start_node(member));
    let says = "this node has founded a cluster that can't be formed";
    for member in ALL {
        cluster.until_logged(member, says).await;
        let answered = cluster.status(member, true).await.unwrap().answered.unwrap();
        assert!(answered.stale_because.contains("move their data directories away"), "{answered:?}");
    }
    let of_raft = |cluster: &Cluster| {
        let lines =
            |member| cluster.log(member).lines().filter(|line| line.contains(" arbiter_raft::")).count();
        ALL.into_iter().map(lines).sum::<usize>()
    };
    let before = of_raft(&cluster);
    tokio::time::sleep(MEASURED).await;
    assert!(of_raft(&cluster) <= before + FEW_LINES, "{}", cluster.log(WITNESS));
    assert_eq!(cluster.log(WITNESS).matches(says).count(), 1);
}

/// The largest policy with names of this length, for the tunnels of the reference case and connections without a gateway.
fn add_routes(file: &PathBuf, name_length: usize) {
    let mut text = std::fs::read_to_string(file).unwrap();
    let named = |what: &str, i: usize| format!("{what}-{i:0width$}", width = name_length - what.len() - 1);
    let nodes = ALL.map(Node::name).join("\", \"");
    let mut paths = vec!["tunnel-1".to_owned(), "tunnel-2".to_owned()];
    for i in 3..=16 {
        let path = named("line", i);
        text +=
            &format!("\n[[path]]\nname = \"{path}\"\ntarget = \"tgw-{i:017x}\"\nobservers = [\"{nodes}\"]\n");
        text += &format!(
            "\n[[probe]]\nname = \"{path}\"\npath = \"{path}\"\ntarget = \"127.0.0.1\"\nkind = \"tcp\"\nport = 9\n"
        );
        paths.push(path);
    }
    let paths = paths.join("\", \"");
    for i in 3..=2_000 {
        text += &format!(
            "\n[[route]]\nname = \"{}\"\ntable = \"rtb-{i:017x}\"\ndestination = \"10.10.0.0/16\"\npaths = [\"{paths}\"]\n",
            named("route", i)
        );
    }
    std::fs::write(file, text).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_thousand_routes_with_sixteen_long_names_each_form_a_cluster() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    add_routes(&cluster.folder().join("cluster.toml"), 64);
    ALL.into_iter().for_each(|member| cluster.start_node(member));
    // A debug build reads such a policy slowly.
    let formed = |cluster: &Cluster| ALL.into_iter().all(|member| cluster.log(member).contains(" ready "));
    cluster
        .until_within(Duration::from_secs(60), "a cluster", async |cluster| formed(cluster).then_some(()))
        .await;
    let tried: usize =
        ALL.into_iter().map(|member| cluster.log(member).matches("is not formed yet").count()).sum();
    assert_eq!(tried, 0, "the first attempt succeeds");
}
