//! `pki`, and connections with certificates.

use crate::fake::{Fake, Play, Say};
use crate::golden;
use crate::run::{Ran, bare, command, ran};
use arbiter_core::ids::NodeId;
use arbiter_pki::{Folder, Validity};
use arbiter_proto::v1::{Certificate, Certificates, StatusReply};
use arbiter_tls::{Credentials, Files, Holder, Identity, wall_seconds};
use arbiterctl::render::{Readable, json};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

fn pki(folder: &Path, arguments: &[&str]) -> Ran {
    let output = command(&[&["pki"], arguments].concat()).current_dir(folder).output().unwrap();
    ran(&output, &[])
}

#[test]
fn a_key_is_made_once_and_a_certificate_renewed() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join("pki").join(name);
    let before = pki(folder.path(), &["issue", "node/1"]);
    assert_eq!(before.code, 1);
    assert!(before.err.contains("arbiterctl pki init --cluster NAME"), "{before:?}");
    let made = pki(folder.path(), &["init", "--cluster", "my vpn"]);
    assert!(made.code == 0 && made.out.contains("pki/ca.crt"), "{made:?}");
    for (who, name, uri) in [
        ("node/1", "node-1", "arbiter://my%20vpn/node/1"),
        ("viewer/vera", "viewer-vera", "arbiter://my%20vpn/viewer/vera"),
        ("admin/a b", "admin-a%20b", "arbiter://my%20vpn/admin/a%20b"),
    ] {
        let issued = pki(folder.path(), &["issue", who, "--days", "10"]);
        assert!(issued.code == 0 && issued.out.contains(uri), "{issued:?}");
        let key = std::fs::metadata(at(&format!("{name}.key"))).unwrap();
        assert_eq!(key.permissions().mode() & 0o777, 0o600);
        let again = pki(folder.path(), &["issue", who]);
        assert!(again.code == 1 && again.err.contains("exists already"), "{again:?}");
    }
    let again = pki(folder.path(), &["init", "--cluster", "my vpn"]);
    assert!(again.code == 1 && again.err.contains("is not overwritten"), "{again:?}");
    let key = std::fs::read(at("node-1.key")).unwrap();
    assert_eq!(pki(folder.path(), &["renew", "node/1", "--days", "20"]).code, 0);
    assert_eq!(std::fs::read(at("node-1.key")).unwrap(), key);
    let shown = pki(folder.path(), &["show", "pki/node-1.crt", "pki/admin-a%20b.crt", "pki/ca.crt"]);
    // Only whole days count, so it can be one day less.
    let lines: Vec<&str> = shown.out.lines().collect();
    for (line, begins, days) in [
        (lines[0], "pki/node-1.crt: arbiter://my%20vpn/node/1, ", [19, 20]),
        (lines[1], "pki/admin-a%20b.crt: arbiter://my%20vpn/admin/a%20b, ", [9, 10]),
        (lines[2], "pki/ca.crt: the CA of `my vpn`, ", [3_649, 3_650]),
    ] {
        let fits = days.iter().any(|days| line == format!("{begins}{days} days left"));
        assert!(fits, "{shown:?}");
    }
}

#[test]
fn a_certificate_that_ends_early_with_its_authority_says_so() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(pki(folder.path(), &["init", "--cluster", "vpn", "--days", "30"]).code, 0);
    let short = pki(folder.path(), &["issue", "node/1", "--days", "20"]);
    assert!(short.code == 0 && !short.out.contains("authority"), "{short:?}");
    for arguments in [["renew", "node/1"], ["issue", "node/2"]] {
        let made = pki(folder.path(), &arguments);
        // Only whole days count, so it can be one day less.
        let says = [29, 30].map(|days| format!("It expires in {days} days, with its CA"));
        assert!(made.code == 0 && says.iter().any(|says| made.out.contains(says)), "{made:?}");
    }
    let ends = |name: &str| {
        let shown = pki(folder.path(), &["show", "-o", "json", &format!("pki/{name}.crt")]);
        let shown: serde_json::Value = serde_json::from_str(&shown.out).unwrap();
        shown["certificates"][0]["ends_wall_ms"].clone()
    };
    assert_eq!([ends("node-1"), ends("node-2")], [ends("ca"), ends("ca")]);
}

#[test]
fn certificates_are_shown_as_json() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(pki(folder.path(), &["init", "--cluster", "vpn"]).code, 0);
    assert_eq!(pki(folder.path(), &["issue", "viewer/vera", "--days", "10"]).code, 0);
    let shown = pki(folder.path(), &["show", "-o", "json", "pki/viewer-vera.crt", "pki/ca.crt"]);
    let shown: serde_json::Value = serde_json::from_str(&shown.out).unwrap();
    assert_eq!(shown["kind"], "certificates");
    let (vera, ca) = (&shown["certificates"][0], &shown["certificates"][1]);
    assert_eq!((&vera["identity"], &vera["ended"]), (&"arbiter://vpn/viewer/vera".into(), &false.into()));
    assert!(vera["authority_of"].is_null() && ca["identity"].is_null() && ca["authority_of"] == "vpn");
    assert!([9, 10].contains(&vera["days_left"].as_u64().unwrap()), "{vera}");
    let left_ms = vera["ends_wall_ms"].as_u64().unwrap() - shown["wall_ms"].as_u64().unwrap();
    assert_eq!(left_ms / 86_400_000, vera["days_left"].as_u64().unwrap());
    // A file with two certificates, as during the change to a new CA.
    let pki_folder = folder.path().join("pki");
    let [ca, other] =
        ["ca.crt", "viewer-vera.crt"].map(|name| std::fs::read_to_string(pki_folder.join(name)).unwrap());
    std::fs::write(pki_folder.join("both.crt"), ca + &other).unwrap();
    let both = pki(folder.path(), &["show", "-o", "json", "pki/both.crt"]);
    let both: serde_json::Value = serde_json::from_str(&both.out).unwrap();
    assert_eq!(both["certificates"].as_array().unwrap().len(), 2, "{both}");
    assert_eq!(
        (&both["certificates"][0]["authority_of"], &both["certificates"][1]["identity"]),
        (&"vpn".into(), &vera["identity"])
    );
    std::fs::write(pki_folder.join("key.pem"), "no certificate").unwrap();
    let none = pki(folder.path(), &["show", "pki/key.pem"]);
    assert!(none.code == 1 && none.err.contains("there is no certificate in PEM in it"), "{none:?}");
    // The same view as JSON and as text.
    let certificate = |file: &str| Certificate { file: file.to_owned(), ..Certificate::default() };
    let now = 1_700_000_000_000;
    let view = Certificates {
        wall_ms: now,
        certificates: vec![
            Certificate {
                identity: Some("arbiter://vpn/node/1".to_owned()),
                ends_wall_ms: now + 5 * 86_400_000,
                days_left: 5,
                ..certificate("node-1.crt")
            },
            Certificate {
                authority_of: Some("vpn".to_owned()),
                ends_wall_ms: now - 3 * 86_400_000,
                ended: true,
                ..certificate("ca.crt")
            },
        ],
    };
    golden::check("pki/show.json", &json(&view).unwrap());
    golden::check("pki/show.txt", &view.page().text(false));
}

#[test]
fn names_and_certificates_can_be_copied() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(pki(folder.path(), &["init", "--cluster", "vpn\u{a0}"]).code, 0);
    let issued = pki(folder.path(), &["issue", "node/1\u{200b}"]);
    assert!(issued.code == 0 && issued.out.contains("arbiter://vpn/node/1\n"), "{issued:?}");
    let file = folder.path().join("pki/node-1.crt");
    let text = std::fs::read_to_string(&file).unwrap().replace('\n', "\r\n");
    let utf16: Vec<u8> =
        std::iter::once(0xfeff).chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    std::fs::write(&file, utf16).unwrap();
    let shown = pki(folder.path(), &["show", "pki/node-1.crt"]);
    assert!(shown.code == 0 && shown.out.starts_with("pki/node-1.crt: arbiter://vpn/node/1, "), "{shown:?}");
    let key = pki(folder.path(), &["show", "pki/node-1.key"]);
    assert!(
        key.code == 1 && key.err.contains("there is no certificate in PEM in it, but `PRIVATE KEY`"),
        "{key:?}"
    );
    let wide = pki(folder.path(), &["issue", "node/２"]);
    assert!(wide.code == 2 && wide.err.contains("is not an ASCII character (U+FF12)"), "{wide:?}");
    assert_eq!(pki(folder.path(), &["init", "--cluster", "\u{a0}", "--folder", "other"]).code, 2);
}

#[test]
fn an_invalid_holder_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(pki(folder.path(), &["init", "--cluster", "vpn"]).code, 0);
    let long = format!("admin/{}", "a".repeat(201));
    for who in
        ["anna", "owner/anna", "node/0", "node/01", "node/+1", "node/x", "admin/", "viewer/a\nb", &long]
    {
        let refused = pki(folder.path(), &["issue", who]);
        assert!(refused.code == 2 && refused.err.contains("operator/otto"), "{who}: {refused:?}");
    }
    let nothing = pki(folder.path(), &["show", "nowhere.crt"]);
    assert!(nothing.code == 1 && nothing.err.contains("nowhere.crt"), "{nothing:?}");
}

#[test]
fn a_missing_key_or_one_that_others_can_read_is_refused() {
    let alone = bare(&["status", "--certificate", "a.crt"]);
    assert!(alone.code == 2 && alone.err.contains("ARBITER_KEY"), "{alone:?}");
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(pki(folder.path(), &["init", "--cluster", "vpn"]).code, 0);
    assert_eq!(pki(folder.path(), &["issue", "admin/anna"]).code, 0);
    let own = ["--ca", "pki/ca.crt", "--certificate", "pki/admin-anna.crt", "--key", "pki/admin-anna.key"];
    let status = || {
        let arguments = [&["status", "--endpoint", "127.0.0.1:1"], own.as_slice()].concat();
        ran(&command(&arguments).current_dir(folder.path()).output().unwrap(), &[])
    };
    // The files are valid, but no node listens there.
    let nobody = status();
    assert!(nobody.code == 1 && nobody.err.contains("nothing listens there"), "{nobody:?}");
    let key = folder.path().join("pki/admin-anna.key");
    std::fs::set_permissions(key, PermissionsExt::from_mode(0o644)).unwrap();
    let open = status();
    assert!(
        open.code == 2 && open.err.contains("its mode is 644") && open.err.contains("chmod 600"),
        "{open:?}"
    );
}

#[test]
fn without_tls_only_loopback_addresses_are_allowed() {
    let cases: [&[&str]; 4] = [
        &["status", "--endpoint", "192.0.2.7:7400"],
        &["pause", "--reason", "a look", "--endpoint", "127.0.0.1:1,node-1.invalid:7400"],
        &["watch", "--endpoint", "[2001:db8::1]:7400"],
        &["status", "--config", concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster.example.toml")],
    ];
    for arguments in cases {
        let ran = bare(arguments);
        assert_eq!(ran.code, 2, "{arguments:?}: {ran:?}");
        for words in ["connects only to loopback addresses", "--certificate", "--insecure-without-tls"] {
            assert!(ran.err.contains(words), "{words}: {ran:?}");
        }
    }
    let named = bare(cases[1]);
    assert!(
        named.err.contains("and not to node-1.invalid:7400"),
        "the one that stays here is not named: {named:?}"
    );
    // With the flag it tries to connect, but there is no node.
    let insecure =
        ["status", "--endpoint", "node-1.invalid:7400", "--insecure-without-tls", "--timeout", "2s"];
    let ran = bare(&insecure);
    assert!(ran.code == 1 && ran.err.contains("no node could be reached"), "{ran:?}");
    // Commands that connect to no node need no certificate.
    assert_eq!(bare(&["completions", "bash"]).code, 0);
}

/// A directory with a CA and a certificate for `viewer/vera`, and a node with TLS that answers `status`.
fn node_with_tls() -> (tempfile::TempDir, Fake) {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(pki(folder.path(), &["init", "--cluster", "vpn"]).code, 0);
    for who in ["node/1", "viewer/vera"] {
        assert_eq!(pki(folder.path(), &["issue", who]).code, 0);
    }
    let at = |name: &str| folder.path().join("pki").join(name);
    let files = Files { ca: at("ca.crt"), certificate: at("node-1.crt"), key: at("node-1.key") };
    let holder = Holder::Node { cluster: "vpn".to_owned(), id: NodeId(1) };
    let node = Fake::start_with(
        Play { status: vec![Say::This(StatusReply::default())], ..Play::default() },
        Some(Credentials::open(files, holder, Vec::new()).unwrap()),
    );
    (folder, node)
}

const VERA: [&str; 6] =
    ["--ca", "pki/ca.crt", "--certificate", "pki/viewer-vera.crt", "--key", "pki/viewer-vera.key"];

#[test]
fn an_expired_certificate_is_named_with_its_end_and_how_to_renew_it() {
    let (folder, node) = node_with_tls();
    let authority = Folder::at(folder.path().join("pki"));
    let vera: Identity = "arbiter://vpn/viewer/vera".parse().unwrap();
    let now = wall_seconds();
    authority.renew(&vera, Validity { not_before: now - 9 * 86_400, not_after: now - 3 * 86_400 }).unwrap();
    let arguments = [["status", "--endpoint", &node.address].as_slice(), &VERA].concat();
    let ran = ran(&command(&arguments).current_dir(folder.path()).output().unwrap(), &[&node.address]);
    assert_eq!(ran.code, 1, "{ran:?}");
    let expired = "`status`: your certificate `arbiter://vpn/viewer/vera` expired 3 days ago, at 20";
    assert!(ran.err.contains(expired) && ran.err.contains("`arbiterctl pki renew viewer/vera`"), "{ran:?}");
    assert!(!ran.err.contains("start the node"), "{ran:?}");
}

#[test]
fn many_short_commands_wait_until_the_node_accepts_more_connections() {
    let (folder, node) = node_with_tls();
    let arguments = [["status", "-o", "json", "--endpoint", &node.address].as_slice(), &VERA].concat();
    // As after many short commands: more connections than the node accepts at once, and in the next second.
    for _ in 0..3 {
        for _ in 0..100 {
            drop(std::net::TcpStream::connect(&node.address).unwrap());
        }
        let ran = ran(&command(&arguments).current_dir(folder.path()).output().unwrap(), &[]);
        assert!(ran.out.contains("\"kind\": \"status\""), "{ran:?}");
    }
}

#[test]
fn a_node_with_tls_needs_a_client_certificate() {
    let (folder, node) = node_with_tls();
    let own = VERA;
    let status = |more: &[&str]| {
        let endpoint = ["status", "-o", "json", "--timeout", "20s", "--endpoint", &node.address];
        let arguments = [endpoint.as_slice(), more].concat();
        ran(&command(&arguments).current_dir(folder.path()).output().unwrap(), &[&node.address])
    };
    let seen = status(&own);
    assert!(seen.out.contains("\"kind\": \"status\""), "{seen:?}");
    let clear = status(&[]);
    assert!(clear.code == 5 && clear.err.contains("if the node uses TLS, give `--ca`"), "{clear:?}");
    assert_eq!(node.asked(|asked| asked.status.len()), 1, "nothing was asked in the clear");
    // A node with a certificate of another CA is refused.
    let other = tempfile::tempdir().unwrap();
    assert_eq!(pki(other.path(), &["init", "--cluster", "vpn"]).code, 0);
    let ca = other.path().join("pki/ca.crt");
    let stranger = status(&["--ca", ca.to_str().unwrap(), own[2], own[3], own[4], own[5]]);
    assert!(stranger.code != 0 && stranger.err.contains("authority"), "{stranger:?}");
    assert_eq!(node.asked(|asked| asked.status.len()), 1);
}
