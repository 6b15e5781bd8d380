//! Logs and answers never contain secrets, at any log level: AWS keys and tokens, private keys, and a proxy's password.

use crate::cluster::{ALL, Cluster, ONE, Plan, TWO};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;
use std::ops::Range;

/// The credentials that a node gets from its instance role.
const ROLE: [(&str, &str); 2] = [
    ("AWS_SECRET_ACCESS_KEY", "wJalrXUtnFEMI-a-secret-key-of-a-role"),
    ("AWS_SESSION_TOKEN", "IQoJb3JpZ2luX2VjEJ-a-token-of-a-session"),
];

/// The password in the URL of a proxy. The URL can't be used, so the proxy is never called, and the log says so.
const PROXY_PASSWORD: &str = "a-password-of-a-proxy";

/// Everything at trace level, except Raft and the frames of connections between nodes: these log so much that a busy machine does
/// nothing else.
const EVERYTHING: &str = "trace,openraft=info,h2=info,tower=info,tonic=info";

/// The position of the secret number in the PKCS #8 form of a P-256 key. The 36 bytes before it are always the same.
const SECRET_NUMBER: Range<usize> = 36..68;

/// The forms in which a key could appear: as in its file, or as printed bytes.
fn words_of_key(pem: &str) -> Vec<String> {
    let text: String = pem.lines().filter(|line| !line.starts_with("-----")).collect();
    // In base64, three bytes are four letters.
    let in_file = &text[SECRET_NUMBER.start / 3 * 4..][..16];
    let key = PrivateKeyDer::from_pem_slice(pem.as_bytes()).unwrap();
    let number = &key.secret_der()[SECRET_NUMBER][..8];
    let hex: String = number.iter().map(|byte| format!("{byte:02x}")).collect();
    let decimal = number.iter().map(u8::to_string).collect::<Vec<_>>().join(", ");
    vec![in_file.to_owned(), hex.to_uppercase(), hex, decimal]
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_log_and_no_answer_contains_a_secret() {
    let mut cluster = Cluster::prepare(&Plan { tls: true, ..Plan::default() }).await;
    let keys =
        ALL.map(|member| std::fs::read_to_string(cluster.pki.as_ref().unwrap().node(member).key).unwrap());
    let mut secrets: Vec<String> = keys.iter().flat_map(|key| words_of_key(key)).collect();
    secrets.extend(ROLE.map(|(_, value)| value.to_owned()));
    secrets.push(PROXY_PASSWORD.to_owned());
    let proxy = format!("socks5://anna:{PROXY_PASSWORD}@127.0.0.1:1080");
    for member in ALL {
        let mut command = cluster.command(member);
        command.envs(ROLE).env("HTTPS_PROXY", &proxy).env("RUST_LOG", EVERYTHING);
        cluster.start_by(member, command);
    }
    cluster.until_well().await;

    // Signed calls, some refused and some successful.
    cluster.doctor(ONE, false).await.unwrap();
    cluster.tunnels[ONE.index()].set_silent(true).await.unwrap();
    cluster.until_on(TWO, "private-1", "tunnel-2").await;
    cluster.tunnels[ONE.index()].set_silent(false).await.unwrap();
    // An invalid key, which causes a log line, and then a valid one.
    let paths = cluster.pki.as_ref().unwrap().node(ONE);
    let half: String = keys[ONE.index()].lines().take(2).map(|line| format!("{line}\n")).collect();
    std::fs::write(&paths.key, half).unwrap();
    cluster.until_logged(ONE, "the new certificates can't be used").await;
    std::fs::write(&paths.key, &keys[ONE.index()]).unwrap();
    cluster.until_well().await;

    let answers = format!(
        "{:?}{:?}{:?}",
        cluster.confirmed_status(ONE).await,
        cluster.doctor(ONE, false).await.unwrap(),
        cluster.policy(ONE).await,
    );
    for member in ALL {
        let log = cluster.log(member);
        assert!(
            log.contains(" TRACE ") && log.contains("DescribeRouteTables"),
            "much is logged: {}",
            log.len()
        );
        assert!(log.contains("HTTPS_PROXY can't be used"), "the URL of the proxy was read");
        for secret in &secrets {
            let line = log.lines().find(|line| line.contains(secret.as_str()));
            assert_eq!(line, None, "{member} has logged `{secret}`");
            assert!(!answers.contains(secret.as_str()), "`{secret}` in {answers}");
        }
    }
    cluster.check_safety().await;
}
