//! `tunnels`: the files that it writes, and those that it must not touch.

use crate::run::{Ran, command, ran};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

/// The tunnels of the reference case, whose secrets are beside the file. The second one has an old router.
const TUNNELS: &str = concat!(
    include_str!("../../../../tests/reference/tunnel-1.toml"),
    include_str!("../../../../tests/reference/tunnel-2.toml"),
    "legacy = true\n"
);

fn tunnels(folder: &Path, arguments: &[&str]) -> Ran {
    let output = command(&[&["tunnels"], arguments].concat()).current_dir(folder).output().unwrap();
    ran(&output, &[])
}

fn folder_with_a_file() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let example = include_str!("../../../../cluster.example.toml");
    std::fs::write(folder.path().join("cluster.toml"), format!("{example}{TUNNELS}")).unwrap();
    folder
}

fn mode(path: &Path) -> u32 {
    std::fs::metadata(path).unwrap().permissions().mode() & 0o777
}

#[test]
fn a_secret_is_made_once_and_never_printed() {
    let folder = tempfile::tempdir().unwrap();
    let made = tunnels(folder.path(), &["secret", "a.psk"]);
    let path = folder.path().join("a.psk");
    let secret = std::fs::read_to_string(&path).unwrap();
    assert!(made.code == 0 && !made.out.contains(secret.trim()), "{made:?}");
    assert_eq!((secret.trim().len(), mode(&path)), (64, 0o600));
    let again = tunnels(folder.path(), &["secret", "a.psk"]);
    assert!(again.code == 1 && again.err.contains("never overwritten"), "{again:?}");
    assert_eq!(std::fs::read_to_string(&path).unwrap(), secret);
}

#[test]
fn the_files_of_each_end_are_in_their_own_folder() {
    let folder = folder_with_a_file();
    let at = |name: &str| folder.path().join(name);
    let early = tunnels(folder.path(), &["render", "cluster.toml"]);
    assert!(early.code == 1 && early.err.contains("arbiterctl tunnels secret tunnel-1.psk"), "{early:?}");
    assert!(!at("tunnels").exists(), "nothing is written before all secrets are there");
    assert_eq!(tunnels(folder.path(), &["secret", "tunnel-1.psk"]).code, 0);
    let one = tunnels(folder.path(), &["render", "--tunnel", "tunnel-1", "cluster.toml"]);
    assert!(one.code == 0 && !one.out.contains("warning") && !at("tunnels/tunnel-2").exists(), "{one:?}");
    assert_eq!(tunnels(folder.path(), &["secret", "tunnel-2.psk"]).code, 0);
    let all = tunnels(folder.path(), &["render", "--out", "b", "cluster.toml"]);
    assert!(all.code == 0 && all.out.contains("warning: IKEv1"), "{all:?}");
    let secret = std::fs::read_to_string(at("tunnel-2.psk")).unwrap();
    for (file, expected) in [
        ("gateway/etc/swanctl/conf.d/tunnel-2.conf", 0o644),
        ("gateway/etc/swanctl/conf.d/tunnel-2-secret.conf", 0o600),
        ("peer-strongswan/etc/swanctl/conf.d/tunnel-2-secret.conf", 0o600),
        ("peer-cisco/tunnel-2.ios", 0o600),
    ] {
        let path = at("b/tunnel-2").join(file);
        let has_secret = std::fs::read_to_string(&path).unwrap().contains(secret.trim());
        assert_eq!((mode(&path), has_secret), (expected, expected == 0o600), "{file}");
    }
    assert_eq!(mode(&at("b/tunnel-2/gateway/etc")), 0o755);
}

#[test]
fn a_password_of_bgp_that_ios_may_refuse_is_named() {
    let folder = folder_with_a_file();
    let file = folder.path().join("cluster.toml");
    let bgp = "\n[bgp]\nasn = 64512\npeer_asn = 65000\nsecret = \"bgp.psk\"\n";
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap() + bgp).unwrap();
    for secret in ["tunnel-1.psk", "tunnel-2.psk", "bgp.psk"] {
        assert_eq!(tunnels(folder.path(), &["secret", secret]).code, 0);
    }

    for (password, objection) in [
        ("k".repeat(26), Some("more than 25 characters")),
        ("7".repeat(25), Some("begins with a digit")),
        ("k".repeat(25), None),
    ] {
        std::fs::write(folder.path().join("bgp.psk"), &password).unwrap();
        let rendered = tunnels(folder.path(), &["render", "cluster.toml"]);

        assert!(rendered.code == 0 && !rendered.out.contains(&password), "{rendered:?}");
        assert_eq!(rendered.out.contains("Cisco IOS"), objection.is_some(), "{rendered:?}");
        assert!(rendered.out.contains(objection.unwrap_or_default()), "{rendered:?}");
    }
}

#[test]
fn with_detours_each_gateway_gets_a_link() {
    let folder = folder_with_a_file();
    let file = folder.path().join("cluster.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, text + "\n[detour]\n").unwrap();
    assert_eq!(tunnels(folder.path(), &["secret", "tunnel-1.psk"]).code, 0);
    let one = tunnels(folder.path(), &["render", "--tunnel", "tunnel-1", "--out", "one", "cluster.toml"]);
    assert!(one.code == 0 && folder.path().join("one/link/strongswan-1/install.sh").exists(), "{one:?}");
    assert!(!folder.path().join("one/link/strongswan-2").exists(), "a gateway has no secrets of others");
    assert_eq!(tunnels(folder.path(), &["secret", "tunnel-2.psk"]).code, 0);
    let all = tunnels(folder.path(), &["render", "cluster.toml"]);
    assert!(all.code == 0 && all.out.contains("tunnels/link/strongswan-2"), "{all:?}");
    for gateway in ["strongswan-1", "strongswan-2"] {
        let script = folder.path().join("tunnels/link").join(gateway).join("usr/local/lib/detour.sh");
        assert!(std::fs::read_to_string(script).unwrap().contains("type vxlan"));
    }
}

#[test]
fn files_of_others_are_not_replaced() {
    let folder = folder_with_a_file();
    let render = || tunnels(folder.path(), &["render", "--tunnel", "tunnel-1", "cluster.toml"]);
    assert_eq!(tunnels(folder.path(), &["secret", "tunnel-1.psk"]).code, 0);
    assert_eq!((render().code, render().code), (0, 0), "its own files are replaced");
    let path = folder.path().join("tunnels/tunnel-1/gateway/etc/sysctl.d/90-tunnels.conf");
    std::fs::write(&path, "mine\n").unwrap();
    let refused = render();
    assert!(refused.code == 1 && refused.err.contains("was not made by this command"), "{refused:?}");
    assert_eq!(std::fs::read_to_string(&path).unwrap(), "mine\n");
}

#[test]
fn wrong_files_and_names_are_refused() {
    let folder = folder_with_a_file();
    let secret = folder.path().join("tunnel-1.psk");
    let one = ["render", "--tunnel", "tunnel-1", "cluster.toml"];
    for (text, mode, word) in [
        ("short\n", 0o600, "it has 5 characters"),
        ("a-key-for-tests-only\n", 0o644, "other users can read or change it"),
    ] {
        std::fs::write(&secret, text).unwrap();
        std::fs::set_permissions(&secret, std::fs::Permissions::from_mode(mode)).unwrap();
        let refused = tunnels(folder.path(), &one);
        assert!(refused.code == 1 && refused.err.contains(word), "{refused:?}");
    }
    let unknown = tunnels(folder.path(), &["render", "--tunnel", "tunnel-3", "cluster.toml"]);
    assert!(
        unknown.code == 2 && unknown.err.contains("no `[[tunnel]]` has the path `tunnel-3`"),
        "{unknown:?}"
    );
    let example = include_str!("../../../../cluster.example.toml");
    std::fs::write(folder.path().join("none.toml"), example).unwrap();
    let none = tunnels(folder.path(), &["render", "none.toml"]);
    assert!(none.code == 2 && none.err.contains("has no `[[tunnel]]`"), "{none:?}");
}
