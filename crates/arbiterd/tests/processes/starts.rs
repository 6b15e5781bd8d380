//! Starts that fail with an error, subcommands, and a node that starts alone.

use crate::cluster::{Cluster, ONE, PATIENCE, Plan, Process, arbiterd, last_error, output};
use arbiter_core::bad_days::bad_day;
use arbiter_lab::iam::IamPolicy;
use arbiter_pki::{Folder, Validity};
use rustix::process::Signal;
use std::path::Path;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_errors_of_a_file_are_shown_with_their_positions() {
    let cluster = Cluster::prepare(&Plan::default()).await;
    let command = cluster.changed(ONE, |text| {
        text.replacen("drift_grace = \"2s\"", "drift_grace = 2", 1)
            .replacen("paths = [\"tunnel-1\", \"tunnel-2\"]", "paths = [\"tunnel-1\", \"tunel-2\"]", 1)
            .replacen("reconcile_interval", "reconcile_intervall", 1)
    });
    let (code, text) = output(command).await;
    assert_eq!(code, Some(1), "{text}");
    for word in ["drift_grace", "`tunel-2`", "tunnel-2", "reconcile_intervall", "3 errors"] {
        assert!(text.contains(word), "`{word}` in {text}");
    }
    let places = text.lines().filter(|line| line.contains("changed.toml:") && line.contains(": error: "));
    for line in places.clone() {
        let mut place = line[line.find("changed.toml:").unwrap()..].split(':').skip(1);
        assert!(
            place.next().unwrap().parse::<u32>().is_ok() && place.next().unwrap().parse::<u32>().is_ok(),
            "{line}"
        );
    }
    assert_eq!(places.count(), 3, "{text}");
    assert!(!cluster.data_dir(ONE).exists(), "nothing was touched");

    let (code, text) = output(cluster.changed(ONE, |_| "version = = 1".to_owned())).await;
    assert_eq!((code, text.contains("changed.toml:1:")), (Some(1), true), "{text}");
    let mut usage = arbiterd(cluster.folder());
    usage.arg("--nod");
    assert_eq!(output(usage).await.0, Some(2), "usage");
    let mut missing = arbiterd(cluster.folder());
    missing.args(["--config", "/nowhere/cluster.toml", "--node", "witness"]);
    let (code, text) = output(missing).await;
    assert!(code == Some(1) && text.contains("/nowhere/cluster.toml") && text.contains("--config"), "{text}");
    let mut nobody = arbiterd(cluster.folder());
    nobody.arg("--config").arg(cluster.folder().join("cluster.toml")).args(["--node", "witnes"]);
    let (code, text) = output(nobody).await;
    assert!(code == Some(1) && text.contains("`witnes`") && text.contains("`witness`"), "{text}");
}

/// Runs `arbiterd check`. Results go to standard output, errors to standard error.
async fn checked(folder: &Path, words: &[&str]) -> (Option<i32>, String) {
    let output = arbiterd(folder).arg("check").args(words).output().await.unwrap();
    assert!(output.stdout.is_empty() || output.stderr.is_empty(), "{output:?}");
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[tokio::test]
async fn a_file_is_checked_without_a_node() {
    let folder = tempfile::tempdir().unwrap();
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster.example.toml");
    let check = async |words: &[&str]| checked(folder.path(), words).await;
    let (code, text) = check(&[example]).await;
    assert_eq!(code, Some(0), "{text}");
    for part in [
        "cluster.example.toml is valid",
        "node      witness at 172.16.5.10:7400",
        "via tunnel-1, then tunnel-2",
    ] {
        assert!(text.contains(part), "`{part}` in {text}");
    }
    let (code, text) = check(&[example, "--node", "witness"]).await;
    assert!(code == Some(0) && !text.contains("node      strongswan-1"), "{text}");
    let (code, text) = check(&[example, "--node", "witnes"]).await;
    assert!(code == Some(1) && text.contains("`witness`"), "{text}");
    let broken = folder.path().join("broken.toml");
    let wrong = std::fs::read_to_string(example).unwrap().replace("tunnel-2\"]", "tunel-2\"]");
    std::fs::write(&broken, wrong).unwrap();
    let (code, text) = check(&[broken.to_str().unwrap()]).await;
    assert!(code == Some(1) && text.contains("broken.toml:") && text.contains("`tunel-2`"), "{text}");
    let (code, text) = check(&["/nowhere.toml"]).await;
    assert!(code == Some(1) && text.contains("can't read /nowhere.toml"), "{text}");
}

#[tokio::test]
async fn options_before_check_count_too() {
    let folder = tempfile::tempdir().unwrap();
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster.example.toml");
    let run = async |words: &[&str]| {
        let output = arbiterd(folder.path()).args(words).output().await.unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    for words in [
        &["--config", example, "--node", "witness", "check"][..],
        &["--config", "/nowhere", "--node", "witness", "check", example],
        &["check", "--config", example, "--node", "witness"],
    ] {
        let (code, text) = run(words).await;
        assert_eq!(code, Some(0), "{words:?}: {text}");
        assert!(text.contains("node      witness") && !text.contains("node      strongswan-1"), "{text}");
    }
    let (code, text) = run(&["--config", "/nowhere.toml", "check"]).await;
    assert!(code == Some(1) && text.contains("can't read /nowhere.toml"), "{text}");
    // It would check, and withdraw nothing.
    let (code, text) = run(&["--withdraw-routes", "--node", "witness", "check", example]).await;
    assert!(code == Some(2) && text.contains("--withdraw-routes"), "{text}");
}

#[tokio::test]
async fn the_certificates_of_a_file_are_checked_if_they_are_on_this_host() {
    let folder = tempfile::tempdir().unwrap();
    let example = include_str!("../../../../cluster.example.toml");
    let text = example.replace("/etc/arbiter/ca.", "pki/ca.").replace("/etc/arbiter/node.", "pki/node-1.");
    let file = folder.path().join("cluster.toml");
    std::fs::write(&file, text).unwrap();
    let check =
        async |words: &[&str]| checked(folder.path(), &[&[file.to_str().unwrap()], words].concat()).await;
    // The file may be checked on another machine.
    let (code, text) = check(&[]).await;
    assert_eq!(code, Some(0), "{text}");
    for part in ["cluster.toml is valid", "warning: tls: ", "pki/ca.crt does not exist on this host"] {
        assert!(text.contains(part), "`{part}` in {text}");
    }
    let pki = Folder::at(folder.path().join("pki"));
    pki.init("vpn", Validity::days(60)).unwrap();
    let made = pki.issue(&"arbiter://vpn/node/1".parse().unwrap(), Validity::days(40)).unwrap();
    for words in [&[][..], &["--node", "strongswan-1"]] {
        let (code, text) = check(words).await;
        let says = "tls       arbiter://vpn/node/1, expires in ";
        assert!(code == Some(0) && text.contains(says) && !text.contains("warning"), "{text}");
    }
    let (code, text) = check(&["--node", "witness"]).await;
    assert!(code == Some(1) && text.contains("a certificate of `arbiter://vpn/node/3` is needed"), "{text}");
    std::fs::write(&made.certificate, "half of i").unwrap();
    let (code, text) = check(&[]).await;
    assert!(
        code == Some(1) && text.contains("pki/node-1.crt: there is no certificate in PEM in it"),
        "{text}"
    );
}

#[tokio::test]
async fn the_iam_policy_is_printed_without_a_configuration_and_without_a_node() {
    let folder = tempfile::tempdir().unwrap();
    let printed = async |words: &[&str]| {
        let out = arbiterd(folder.path()).arg("iam-policy").args(words).output().await.unwrap();
        assert!(out.status.success(), "{out:?}");
        String::from_utf8(out.stdout).unwrap()
    };
    let example = include_str!("../../../../deploy/iam-policy.json");
    assert_eq!(printed(&["--cluster", "vpn"]).await, example);
    // An installation whose clusters all use this tag keeps its permissions.
    assert_eq!(printed(&[]).await, example.replace("\"vpn\"", "\"managed\""));

    let both = include_str!("../../../../deploy/iam-policy-addresses.json");
    assert_eq!(printed(&["--addresses", "--cluster", "vpn"]).await, both);
    for (kind, moves) in [("elastic", [true, false]), ("private", [false, true])] {
        let policy = printed(&["--addresses", kind]).await;
        assert_eq!(["AssociateAddress", "AssignPrivateIp"].map(|it| policy.contains(it)), moves, "{kind}");
    }

    let key = "arn:aws:kms:eu-west-1:111122223333:key/4f5e6d7c";
    let with_key = printed(&["--cluster", "vpn", "--volume-key", key]).await;
    let statement = [
        "\"kms:CreateGrant\"",
        &format!("\"Resource\": [\n        \"{key}\"\n      ]"),
        "\"kms:GrantIsForAWSResource\": \"true\"",
    ];
    assert!(statement.iter().all(|part| with_key.contains(part)), "{with_key}");
    for (words, says) in [
        (["--volume-key", "arn:aws:kms:eu-west-1:111122223333:alias/ebs"], "not the ARN of a key"),
        (["--cluster", ""], "it has 0 characters"),
    ] {
        let mut command = arbiterd(folder.path());
        command.arg("iam-policy").args(words);
        let (code, text) = output(command).await;
        assert!(code == Some(2) && text.contains(says), "{text}");
    }
    let observe = IamPolicy::parse(&printed(&["--observe"]).await).unwrap();
    assert_eq!(observe.actions().len(), 6);
    assert!(observe.actions().iter().all(|action| action.starts_with("ec2:Describe")), "{observe:?}");
    // All other commands need `--node`.
    let (code, text) = output(arbiterd(folder.path())).await;
    assert!(code == Some(2) && text.contains("--node <NAME>"), "{text}");
    let mut recover = arbiterd(folder.path());
    recover.arg("recover");
    let (code, text) = output(recover).await;
    assert!(code == Some(1) && text.contains("--node"), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn start_errors_say_what_to_do() {
    bad_day("port-in-use");
    let cluster = Cluster::prepare(&Plan::default()).await;
    let taken = tokio::net::TcpListener::bind(cluster.addresses.nodes[ONE.index()]).await.unwrap();
    let (code, text) = output(cluster.command(ONE)).await;
    let says = format!(
        "node strongswan-1 can't start: can't listen on {} (`listen` of this node): is arbiterd running \
         already? (`ss -ltnp`): Address already in use (os error 98)",
        taken.local_addr().unwrap()
    );
    assert_eq!((code, last_error(&text)), (Some(1), &*says));
    assert!(!cluster.data_dir(ONE).exists(), "nothing was touched");
    drop(taken);

    let mut command = cluster.command(ONE);
    command.env_remove("AWS_REGION");
    let (code, text) = output(command).await;
    assert!(code == Some(1) && text.contains("AWS_REGION"), "{text}");

    // Without the second refusal, nothing would be logged.
    for wrong in ["arbiterd=loud", "inof"] {
        let mut command = cluster.command(ONE);
        command.env("RUST_LOG", wrong);
        let (code, text) = output(command).await;
        assert!(code == Some(1) && text.contains(wrong), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_starts_alone_notifies_systemd_and_is_not_ready() {
    let cluster = Cluster::prepare(&Plan::default()).await;
    let path = cluster.folder().join("notify");
    let socket = tokio::net::UnixDatagram::bind(&path).unwrap();
    let mut command = cluster.command(ONE);
    // Without credentials it can't call EC2. It logs what is missing, and still votes and probes.
    command.env("NOTIFY_SOCKET", &path).env_remove("AWS_ACCESS_KEY_ID").args(["--log-format", "json"]);
    let log = cluster.folder().join("alone.log");
    let mut process = Process::start(&mut command, &log).unwrap();
    let mut said = [0; 64];
    let length =
        tokio::time::timeout(PATIENCE, socket.recv(&mut said)).await.expect("it tells systemd").unwrap();
    assert_eq!(&said[..length], b"READY=1\n");
    process.signal(Signal::TERM).unwrap();
    assert!(process.end(PATIENCE).await.unwrap().success());
    let text = std::fs::read_to_string(log).unwrap();
    let lines: Vec<serde_json::Value> = text
        .lines()
        .map(|line| serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}")))
        .collect();
    let messages: Vec<_> = lines.iter().filter_map(|line| line["message"].as_str()).collect();
    assert!(
        messages.contains(&"started") && messages.contains(&"ending") && !messages.contains(&"ready"),
        "{text}"
    );
    let complaint = lines.iter().find(|line| line["level"] == "ERROR").unwrap();
    assert!(complaint["error"].as_str().unwrap().contains("AWS_ACCESS_KEY_ID"), "{complaint}");

    // The error that ends the process is a JSON object, too.
    let taken = tokio::net::TcpListener::bind(cluster.addresses.nodes[ONE.index()]).await.unwrap();
    let mut command = cluster.command(ONE);
    command.args(["--log-format", "json"]);
    let (code, text) = output(command).await;
    assert_eq!(code, Some(1));
    for line in text.lines() {
        let value: serde_json::Value =
            serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"));
        assert!(
            value["message"].as_str().is_some_and(|message| message.contains("running already"))
                || value["level"] != "ERROR",
            "{line}"
        );
    }
    assert!(text.contains("running already"));
    drop(taken);
}
