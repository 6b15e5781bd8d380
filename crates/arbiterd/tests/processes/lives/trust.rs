//! What is not trusted gets nothing: a revoked gateway, a person whose revocation a survivor has missed, and whoever lacks a role.

use super::Life;
use crate::cluster::{ALL, Cluster, ONE, TWO, WITNESS, has_alarm, route_of};
use crate::joining::{new_colleague, until_followers};
use arbiter_access::ListFile;
use arbiter_core::rules::proves;
use arbiter_proto::v1::change_access_request::Change;
use arbiter_proto::v1::{SetSecret, StatusReply};
use tonic::Code;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revoked_gateway_loses_its_routes_and_gets_none_until_a_new_host_is_admitted() {
    proves("access.revoked-gateway");
    let mut life = Life::begin().await;
    life.cluster.until_led_by(TWO, WITNESS).await;
    life.command("access revoke strongswan-1 --dry-run").await;
    life.admin.ctl("access revoke strongswan-1 --dry-run").await.says(0, "private-1: tunnel-1 → tunnel-2");

    life.admin.ctl("access revoke strongswan-1 --yes").await.says(0, "this moves private-1");
    let status = life.cluster.until_on(TWO, "private-1", "tunnel-2").await;
    assert!(has_alarm(&status, "node-revoked", "strongswan-1"), "{status:#?}");
    life.admin.ctl("explain private-1").await.says(0, "is revoked");
    life.admin.ctl("pin private-2 tunnel-1 --yes").await.says(1, "is revoked");

    let calls = life.cluster.mutations().len();
    life.cluster.tunnels[TWO.index()].set_silent(true).await.unwrap();
    let has_no_way = |status: &StatusReply| has_alarm(status, "no-better-path", "private-2");
    let status = life.cluster.until_status(TWO, "no path is left", has_no_way).await;
    assert_eq!(route_of(&status, "private-2").desired, "tunnel-2");
    assert_eq!(life.cluster.mutations().len(), calls);

    life.cluster.kill(ONE).await;
    life.new_host(ONE).await;
    life.cluster.until_on(TWO, "private-2", "tunnel-1").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn s8_after_a_recovery_only_those_count_whom_root_has_confirmed() {
    proves("access.confirmed-after-recovery");
    let mut life = Life::begin().await;
    let former = new_colleague(&life.cluster, &life.admin, "former").await;
    let spare = life.admin.ctl("access grant spare --role admin").await.says(0, "arbiter1_");
    life.until_whole().await;
    life.cluster.kill(TWO).await;
    life.command("access revoke former --yes").await;
    life.recover(TWO).await;

    life.confirm(TWO, "witness").await;
    for person in [&former, &life.admin] {
        person.ctl("pause --reason revenge").await.says(1, "sudo arbiterctl access confirm");
    }
    life.cluster
        .newcomer("spare")
        .paste("arbiterctl --timeout 3s access accept", &spare)
        .await
        .says(1, "token");
    life.sudo(TWO, "access list").await.says(0, "operator, unconfirmed");
    life.sudo(TWO, "access confirm admin formr").await.says(1, "`formr` has no key");
    life.admin.ctl("routes").await.says(1, "access confirm admin");

    life.sudo(TWO, "access confirm admin").await.says(0, "still refused: former, strongswan-1");
    life.admin.ctl("access confirm former").await.says(1, "only root");
    life.admin.ctl("member replace strongswan-1 --yes").await.says(1, "access confirm strongswan-1");

    life.call_back(WITNESS).await;
    until_followers(&mut life.cluster, &life.admin, 1).await;
    life.new_host(ONE).await;
    life.until_whole().await;
    life.check_refused(&former).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_that_is_formed_anew_takes_no_person_on_trust_from_the_files() {
    proves("access.confirmed-after-recovery");
    let mut life = Life::begin().await;
    let former = new_colleague(&life.cluster, &life.admin, "former").await;
    for member in ALL {
        let folder = life.home(member).join("identity");
        let has_grant = async |_: &mut Cluster| ListFile::read(&folder).ok()??.list.people.remove("former");
        life.cluster.until("the file has the grant", has_grant).await;
    }

    for member in ALL {
        life.cluster.kill(member).await;
    }
    for member in ALL {
        std::fs::remove_dir_all(life.home(member).join(member.name())).unwrap();
        life.start(member);
    }

    life.confirm(ONE, "admin").await;
    life.until_whole().await;
    life.check_refused(&former).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_that_is_refused_for_a_role_changes_nothing() {
    let life = Life::begin().await;
    let url = format!("{}/inbox/admin\n", life.cluster.ec2.url());
    let receiver =
        format!("[[notify]]\nname = 'earlier'\nurl = '{}/inbox/earlier'\n", life.cluster.ec2.url());
    std::fs::write(life.admin.home.join("more.toml"), life.cluster.policy(ONE).await.1 + &receiver).unwrap();
    life.admin.ctl("policy apply more.toml --version 2 --wait").await.says(0, "policy version 2");
    life.admin.ctl("pause --reason test").await.says(0, "");
    life.admin.ctl("backup paused.json").await.says(0, "");
    life.admin.ctl("resume").await.says(0, "");
    life.admin.ctl("notify remove earlier").await.says(0, "");
    life.admin.paste("arbiterctl --timeout 60s notify add slack", &url).await.says(0, "is added");
    let operator = new_colleague(&life.cluster, &life.admin, "on-call").await;
    let serial = life.admin.json("access list").await["serial"].clone();

    for line in
        ["notify add slack --urgency critical", "notify add slack", "member invite witness", "pki keep"]
    {
        life.sudo(ONE, line).await.says(1, "needs the role `admin`");
    }
    let secret = SetSecret { name: "slack".to_owned(), secret: Some("https://example.com".to_owned()) };
    let refused = life.change_as_root(ONE, Change::SetSecret(secret)).await.unwrap_err();
    assert_eq!(refused.code(), Code::PermissionDenied);
    operator.ctl("restore ../admin/paused.json --yes").await.says(1, "needs the role `admin`");
    life.admin.ctl("access grant root@node-1").await.says(1, "reserved");

    assert_eq!(life.admin.json("access list").await["serial"], serial);
    assert!(life.admin.json("status").await["pause"].is_null());
    life.admin.ctl("notify test slack").await.says(0, "");
    assert!(life.cluster.ec2.inbox().to("root").is_empty());

    life.admin
        .paste("arbiterctl --timeout 60s notify add slack --urgency critical", &url)
        .await
        .says(0, "is added");
    life.sudo(ONE, "access grant second --role admin").await.says(0, "arbiter1_");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_wiped_disk_is_replaced_while_a_token_is_unused() {
    let mut life = Life::begin().await;
    life.admin.ctl("member invite strongswan-2").await.says(0, "arbiter1_");
    life.cluster.until_led_by(ONE, WITNESS).await;
    life.cluster.kill(TWO).await;
    std::fs::remove_dir_all(life.home(TWO).join(TWO.name())).unwrap();

    let replaced = async |_: &mut Cluster| {
        Some(life.admin.ctl("member replace strongswan-2 --yes").await).filter(|ran| ran.code == Some(0))
    };
    let advice = life.cluster.until("the replacement", replaced).await.out;
    assert!(advice.contains("start arbiterd") && advice.contains("its unused token"), "{advice}");

    life.start(TWO);
    life.until_whole().await;
}
