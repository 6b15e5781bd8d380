//! `pki publish`, with a simulated AWS CLI.

use crate::run::{Ran, command, ran};
use arbiter_pki::{Folder, Validity};
use arbiter_tls::{Identity, Role, SECONDS_PER_DAY, wall_seconds};
use std::path::Path;

fn run(folder: &Path, arguments: &[&str]) -> Ran {
    let output = command(arguments).current_dir(folder).env("PATH", folder.join("bin")).output().unwrap();
    ran(&output, &[])
}

/// A directory `pki` with everything that a stack needs.
fn prepared() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let made = run(folder.path(), &["pki", "init", "--cluster", "vpn"]);
    assert_eq!(made.code, 0, "{made:?}");
    for who in ["node/1", "node/2", "node/3", "viewer/boot", "admin/anna"] {
        assert_eq!(run(folder.path(), &["pki", "issue", who]).code, 0);
    }
    for tunnel in ["tunnel-1.psk", "tunnel-2.psk"] {
        std::fs::write(folder.path().join("pki").join(tunnel), format!("the secret of {tunnel}\n")).unwrap();
    }
    std::fs::create_dir(folder.path().join("bin")).unwrap();
    let aws = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/aws.sh");
    std::os::unix::fs::symlink(aws, folder.path().join("bin/aws")).unwrap();
    folder
}

#[test]
fn the_secrets_of_a_stack_are_published_and_no_others() {
    let folder = prepared();
    let published = run(folder.path(), &["pki", "publish", "vpn"]);
    assert_eq!((published.code, published.err.as_str()), (0, ""), "{published:?}");
    assert!(published.out.starts_with("/route-arbiter/vpn/ca.crt\n/route-arbiter/vpn/node-1.crt\n"));
    let calls = std::fs::read_to_string(folder.path().join("calls")).unwrap();
    let commands: Vec<_> = calls.lines().filter(|line| line.starts_with("ssm ")).collect();
    assert_eq!(commands.len(), 11, "{commands:?}");
    let expected = "ssm put-parameter --overwrite --type SecureString --name /route-arbiter/vpn/node-1.key \
                    --value file://node-1.key";
    assert!(commands.contains(&expected), "{commands:?}");
    assert!(!commands.iter().any(|line| line.contains("ca.key") || line.contains("admin")), "{commands:?}");
    assert!(calls.contains("the secret of tunnel-2.psk"), "the program can read the files");
}

#[test]
fn what_is_missing_is_named_before_anything_is_published() {
    let folder = prepared();
    for (file, hint) in [
        ("tunnel-2.psk", "`arbiterctl tunnels secret pki/tunnel-2.psk` creates it"),
        ("viewer-boot.key", "`arbiterctl pki issue viewer/boot --folder pki` creates it"),
        ("ca.crt", "`arbiterctl pki init --cluster vpn --folder pki` creates it"),
    ] {
        std::fs::remove_file(folder.path().join("pki").join(file)).unwrap();
        let refused = run(folder.path(), &["pki", "publish", "vpn"]);
        let what = format!("pki/{file} is missing; nothing was published");
        assert!(
            refused.code == 1 && refused.err.contains(&what) && refused.err.contains(hint),
            "{refused:?}"
        );
    }
    assert!(!folder.path().join("calls").exists());
}

#[test]
fn certificates_of_another_cluster_are_refused() {
    let folder = prepared();
    let refused = run(folder.path(), &["pki", "publish", "office"]);
    let what = "it is the CA of `vpn`, not of `office`; nothing was published";
    assert!(refused.code == 1 && refused.err.contains(what), "{refused:?}");
    assert!(!folder.path().join("calls").exists());
}

#[test]
fn without_the_aws_cli_or_its_permission_the_message_says_what_to_do() {
    let folder = prepared();
    std::fs::write(folder.path().join("refuse"), "").unwrap();
    let refused = run(folder.path(), &["pki", "publish", "vpn"]);
    let what =
        "can't write the SSM parameter /route-arbiter/vpn/node-2.key: An error occurred (AccessDenied)";
    assert!(refused.code == 1 && refused.err.contains(what), "{refused:?}");
    std::fs::remove_file(folder.path().join("bin/aws")).unwrap();
    let missing = run(folder.path(), &["pki", "publish", "vpn"]);
    assert!(missing.code == 1 && missing.err.contains("sudo apt install awscli"), "{missing:?}");
}

#[test]
fn an_expired_certificate_is_refused_and_one_that_expires_soon_is_named() {
    let folder = prepared();
    let boot = Identity::person("vpn", Role::Viewer, "boot");
    let expired = Validity { not_before: 0, not_after: wall_seconds() - 3 * SECONDS_PER_DAY };
    Folder::at(folder.path().join("pki")).renew(&boot, expired).unwrap();

    let refused = run(folder.path(), &["pki", "publish", "vpn"]);
    assert!(
        refused.code == 1 && refused.err.contains("pki/viewer-boot.crt expired 3 days ago"),
        "{refused:?}"
    );
    assert!(refused.err.contains("`arbiterctl pki renew viewer/boot --folder pki`"), "{refused:?}");
    assert!(!folder.path().join("calls").exists());

    assert_eq!(run(folder.path(), &["pki", "renew", "viewer/boot", "--days", "9"]).code, 0);
    for output in ["table", "json"] {
        let warned = run(folder.path(), &["pki", "publish", "vpn", "-o", output]);
        assert!(warned.code == 0 && warned.out.contains("pki/viewer-boot.crt expires in"), "{warned:?}");
    }
}
