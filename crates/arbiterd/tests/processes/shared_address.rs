//! Two gateways that share an Elastic IP.

use crate::accounts::{edit, start_with};
use crate::backup::arbiterctl;
use crate::cluster::{Cluster, ONE, Plan, arbiterd};
use arbiter_proto::v1;
use arbiter_proto::v1::operate_request::Operation;
use arbiterctl::exit::Exit;

pub const ADDRESS: &str = "eipalloc-0000000f";

pub fn address_toml(name: &str, id: &str) -> String {
    let paths = r#"["tunnel-1", "tunnel-2"]"#;
    format!("[[address]]\nname = \"{name}\"\nelastic_ip = \"{id}\"\npaths = {paths}\nopens_within = \"4s\"\n")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn addresses_that_displace_each_other_are_refused_but_nodes_that_have_them_start() {
    let mut cluster = Cluster::prepare(&Plan::default()).await;
    let second = address_toml("second", "eipalloc-0000000e");
    edit(&cluster, |world| {
        world.allocate_address(ADDRESS, "203.0.113.7");
        world.allocate_address("eipalloc-0000000e", "203.0.113.8");
    });
    start_with(&mut cluster, |text| {
        let text = text.replace(r#"["tunnel-2", "tunnel-1"]"#, r#"["tunnel-1", "tunnel-2"]"#);
        text.replace("mode = \"act\"", "mode = \"observe\"") + &address_toml("public", ADDRESS) + &second
    });
    cluster.until_status(ONE, "all nodes", |it| it.voters_heard == 3 && it.rules_version >= 6).await;

    let (file, correction) = (cluster.folder().join("cluster.toml"), "`associate_with`");
    for node in [&[][..], &["--node", ONE.name()]] {
        let checked = arbiterd(cluster.folder()).arg("check").arg(&file).args(node).output().await.unwrap();
        let said = String::from_utf8_lossy(&checked.stderr);
        assert!(!checked.status.success() && said.contains(correction), "{checked:?}");
    }
    let toml = std::fs::read_to_string(&file).unwrap().replace("\"second\"", "\"other\"");
    let sent = Operation::ApplyPolicy(v1::ApplyPolicy { version: 2, toml: toml.clone() });
    assert!(cluster.decided(ONE, sent).await.unwrap_err().message().contains(correction));

    let new = cluster.folder().join("new.toml").display().to_string();
    let corrected = toml.clone() + "associate_with = [\"172.16.1.50\", \"172.16.2.50\"]\n";
    for (text, expected) in [(toml, Exit::Usage), (corrected, Exit::Ok)] {
        std::fs::write(&new, text).unwrap();
        let (exit, said) = arbiterctl(&cluster, &["policy", "apply", &new, "--version", "2"]).await;
        assert_eq!(exit, expected, "{said}");
    }
}
