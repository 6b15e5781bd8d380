//! Certificates and keys as people save, copy and convert them.

use super::*;
use arbiter_pki::{Authority, Validity};

/// A CA, and a certificate with its key that it has issued.
struct Made {
    ca: String,
    certificate: String,
    key: String,
}

fn made() -> Made {
    let (authority, own) = Authority::found("vpn", Validity::days(9)).unwrap();
    let issued = authority.issue(&"arbiter://vpn/node/1".parse().unwrap(), Validity::days(3)).unwrap();
    Made { ca: own.certificate, certificate: issued.certificate, key: issued.key }
}

fn opened(ca: &[u8], certificate: &[u8], key: &[u8]) -> Result<Material, LoadError> {
    let files = Files { ca: "ca.crt".into(), certificate: "own.crt".into(), key: "own.key".into() };
    let bytes = FileContents { ca: ca.to_vec(), certificate: certificate.to_vec(), key: key.to_vec() };
    Material::of(&files, &bytes, UnixTime::now())
}

/// What is said if these bytes are the certificate, the key, or the file with the CAs.
fn refused(ca: &[u8], certificate: &[u8], key: &[u8]) -> String {
    opened(ca, certificate, key).err().expect("the files can't be used").to_string()
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    std::iter::once(0xfeff).chain(text.encode_utf16()).flat_map(unit).collect()
}

type Change = fn(&str) -> Vec<u8>;

#[test]
fn a_file_means_the_same_however_it_was_saved_or_copied() {
    let Made { ca, certificate, key } = made();
    let meant = opened(ca.as_bytes(), certificate.as_bytes(), key.as_bytes()).unwrap();
    let changes: [(&str, Change); 9] = [
        ("line ends of Windows", |pem| pem.replace('\n', "\r\n").into()),
        ("old line ends", |pem| pem.replace('\n', "\r").into()),
        ("a byte order mark", |pem| format!("\u{feff}{pem}").into()),
        ("UTF-16", |pem| utf16(&pem.replace('\n', "\r\n"), u16::to_le_bytes)),
        ("UTF-16 in the other order", |pem| utf16(pem, u16::to_be_bytes)),
        ("text before it", |pem| {
            format!("Bag Attributes\n    localKeyID: B8-0B\nsubject=CN = a\n{pem}").into()
        }),
        ("spaces before each line", |pem| format!("  {}", pem.replace('\n', "\n\t ")).into()),
        ("spaces after each line", |pem| pem.replace('\n', " \n").into()),
        ("one line with spaces", |pem| pem.replace('\n', " ").into()),
    ];
    for (how, change) in changes {
        let read = opened(&change(&ca), &change(&certificate), &change(&key));
        let read = read.unwrap_or_else(|error| panic!("{how}: {error}"));
        assert_eq!((read.identity, &read.own.cert), (meant.identity.clone(), &meant.own.cert), "{how}");
        assert_eq!((read.roots.len(), read.warning), (1, None), "{how}");
        // All of several certificates are read, also one that does not begin a line.
        let both = opened(&change(&(ca.clone() + &certificate)), certificate.as_bytes(), key.as_bytes());
        assert_eq!(both.unwrap().roots.len(), 2, "{how}");
    }
}

#[test]
fn the_certificates_of_a_chain_can_have_any_order() {
    let Made { ca, certificate, key } = made();
    let meant = opened(ca.as_bytes(), (certificate.clone() + &ca).as_bytes(), key.as_bytes()).unwrap();
    let other = opened(ca.as_bytes(), (ca.clone() + &certificate).as_bytes(), key.as_bytes()).unwrap();
    assert_eq!((other.identity, &other.own.cert), (meant.identity, &meant.own.cert));
}

#[test]
fn a_file_without_what_is_wanted_is_refused_with_what_it_has() {
    let Made { ca, certificate, key } = made();
    let (ca, certificate, key) = (ca.as_bytes(), certificate.as_bytes(), key.as_bytes());
    let part = |label: &str, headers: &str| {
        format!("-----BEGIN {label}-----\n{headers}AAAA\n-----END {label}-----\n").into_bytes()
    };

    let old = part("EC PRIVATE KEY", "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,6E5B\n\n");
    let der_key = PrivateKeyDer::from_pem_slice(key).unwrap();
    for unusable in [&part("ENCRYPTED PRIVATE KEY", ""), &old, der_key.secret_der()] {
        let said = refused(ca, certificate, unusable);
        assert!(said.starts_with("own.key: there is no key in PEM without a password"), "{said}");
    }

    let der = CertificateDer::from_pem_slice(certificate).unwrap();
    let broken = String::from_utf8_lossy(certificate).replace("MII", "MI…");
    for (unusable, words) in [
        (&*der, "convert the file with `openssl x509`"),
        (&part("CERTIFICATE REQUEST", ""), "but `CERTIFICATE REQUEST`"),
        (&[certificate, &certificate[..certificate.len() / 2]].concat(), "it is cut off"),
        (broken.as_bytes(), "its PEM can't be read"),
    ] {
        let said = refused(ca, unusable, key);
        assert!(said.starts_with("own.crt: ") && said.contains(words), "{said}");
    }
}

#[test]
fn an_exchanged_certificate_is_not_called_a_key_that_others_can_read() {
    let Made { ca, certificate, key } = made();
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str, mode: u32| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(mode)).unwrap();
        path
    };
    let files = Files {
        ca: file("ca.crt", &ca, 0o644),
        certificate: file("own.key", &key, 0o600),
        key: file("own.crt", &certificate, 0o644),
    };
    let bytes = FileContents::read(&files).unwrap();
    let words = Material::of(&files, &bytes, UnixTime::now()).err().unwrap().to_string();
    assert!(words.contains("there is no certificate in PEM in it, but `PRIVATE KEY`"), "{words}");
    assert!(words.contains("in it, but `CERTIFICATE`"), "{words}");
    // A file with both is still a key that others can read.
    let both = Files { key: file("both.pem", &(certificate + &key), 0o644), ..files };
    assert!(FileContents::read(&both).err().unwrap().to_string().contains("its mode is 644"));
}
