//! The certificates of a CA expire.

use crate::cluster::{ALL, Cluster, ONE, Plan, TWO};
use arbiter_pki::{Authority, Validity};
use arbiter_tls::{Servers, wall_seconds};

/// Time for `pki keep`, also on a busy machine.
const LIFE_S: u64 = 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn after_pki_keep_expired_nodes_restart_replace_a_disk_and_fail_over() {
    let mut cluster = Cluster::prepare(&Plan { tls: true, ..Plan::default() }).await;
    for member in ALL {
        // A cluster that follows this one would still look at the dates.
        let file = cluster.folder().join(format!("{member}.toml"));
        std::fs::write(
            &file,
            std::fs::read_to_string(&file).unwrap().replace("followers =", "# followers ="),
        )
        .unwrap();
        cluster.start_node(member);
    }
    let credentials = cluster.pki.as_ref().unwrap().person("arbiter://test/admin/admin");
    cluster.ask_as(&credentials.accepting(Servers::AlsoExpired));
    cluster.until_well().await;
    let (admin, leaver) = (cluster.admin("admin"), cluster.admin("leaver"));
    admin.ctl("pki keep").await.says(0, "at any date");
    let last_days = Validity { not_before: wall_seconds() - 387 * 86_400, ..Validity::days(10) };
    cluster
        .pki
        .as_ref()
        .unwrap()
        .authority
        .renew(&"arbiter://test/admin/leaver".parse().unwrap(), last_days)
        .unwrap();
    leaver.ctl("members").await.says(0, "your certificate");
    admin.ctl("access revoke leaver").await.says(0, "no access any more");

    let not_after = wall_seconds() + LIFE_S;
    for member in ALL {
        let identity = format!("arbiter://test/node/{}", member.number()).parse().unwrap();
        cluster
            .pki
            .as_ref()
            .unwrap()
            .authority
            .renew(&identity, Validity { not_after, ..Validity::days(1) })
            .unwrap();
    }
    cluster
        .until("the certificates have expired", async |_| (wall_seconds() > not_after).then_some(()))
        .await;

    for member in ALL {
        cluster.kill(member).await;
    }
    std::fs::remove_dir_all(cluster.data_dir(TWO)).unwrap();
    ALL.into_iter().for_each(|member| cluster.start_node(member));
    cluster.until_status(ONE, "a leader", |status| !status.leader.is_empty()).await;
    cluster.replace_disk(&admin, TWO).await;

    cluster.until_well().await;
    cluster.fails_over().await;
    cluster
        .until_status(ONE, "no alarm of a date", |it| {
            it.alarms.iter().all(|it| !it.code.starts_with("certificate"))
        })
        .await;
    leaver.run("arbiterctl members").await.says(1, "revoked");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_rules_of_a_foreign_authority_hold_and_every_receiver_is_warned() {
    let mut cluster = Cluster::prepare(&Plan { tls: true, ..Plan::default() }).await;
    let (company, _) = Authority::found("company", Validity::days(3_650)).unwrap();
    let pki = cluster.pki.as_ref().unwrap();
    let admin = cluster.admin("admin");
    let credentials = pki.by(&company, &"arbiter://test/viewer/test".parse().unwrap(), Validity::days(60));
    let append = |file, text: &str| {
        std::fs::write(&file, std::fs::read_to_string::<&std::path::PathBuf>(&file).unwrap() + text).unwrap()
    };
    append(pki.authority.authority().certificate, company.certificate());

    let ten_days_left = Validity { not_before: wall_seconds() - 387 * 86_400, ..Validity::days(10) };
    let receiver = format!(
        "\n[[notify]]\nname = \"pager\"\nurl = \"{}/inbox/pager\"\nurgency = \"critical\"\nsubjects = [\"private-2\"]\n",
        cluster.ec2.url()
    );
    for member in ALL {
        let identity = format!("arbiter://test/node/{}", member.number()).parse().unwrap();
        let (issued, paths) = (company.issue(&identity, ten_days_left).unwrap(), pki.node(member));
        std::fs::write(paths.certificate, issued.certificate).unwrap();
        std::fs::write(paths.key, issued.key).unwrap();
        append(cluster.folder().join(format!("{member}.toml")), &receiver);
    }
    cluster.ask_as(&credentials);
    ALL.into_iter().for_each(|member| cluster.start_node(member));
    cluster.until_well().await;

    admin.ctl("pki keep").await.says(1, "its rules hold");
    admin.ctl("access grant on-call").await.says(1, "its rules hold");
    let inbox = cluster.ec2.inbox();
    cluster
        .until("a page", async |_| {
            inbox.to("pager").into_iter().find(|it| it.text("text").contains("certificate"))
        })
        .await;
}
