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
    let changes: [(&str, Change); 14] = [
        ("line ends of Windows", |pem| pem.replace('\n', "\r\n").into()),
        ("old line ends", |pem| pem.replace('\n', "\r").into()),
        ("a byte order mark", |pem| format!("\u{feff}{pem}").into()),
        ("UTF-16", |pem| utf16(&pem.replace('\n', "\r\n"), u16::to_le_bytes)),
        ("UTF-16 in the other order", |pem| utf16(pem, u16::to_be_bytes)),
        ("text before it", |pem| {
            format!("Bag Attributes\n    localKeyID: B8-0B\nsubject=CN = a\n{pem}").into()
        }),
        ("spaces before each line", |pem| format!("  {}", pem.replace('\n', "\n\t ")).into()),
        ("spaces after each line", |pem| pem.replace('\n', " \u{a0}\n").into()),
        ("one line with spaces", |pem| pem.replace('\n', " ").into()),
        ("one line of a JSON document", |pem| {
            format!("{{\"pem\": \"{}\"}}", pem.replace('\n', "\\n")).into()
        }),
        ("a quoted mail", |pem| format!("> {}", pem.replace('\n', "\n> ")).into()),
        ("the dashes of a word processor", |pem| pem.replace("-----", "—–").into()),
        ("the first dash was not copied", |pem| pem[1..].into()),
        ("zeros at the end", |pem| format!("{pem}\0\0\0").into()),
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

/// An element of DER with less than 128 bytes.
fn element(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    [&[tag, u8::try_from(content.len()).unwrap()], content.as_slice()].concat()
}

#[test]
fn binary_files_are_named_with_the_command_that_converts_them() {
    let Made { ca, certificate, key } = made();
    let (ca, certificate, key) = (ca.as_bytes(), certificate.as_bytes(), key.as_bytes());
    let der = CertificateDer::from_pem_slice(certificate).unwrap();
    let words = refused(ca, &der, key);
    assert_eq!(
        words,
        "own.crt: the certificate is in DER, not in PEM (run `openssl x509 -inform DER -in own.crt -out NEW`)"
    );
    assert!(refused(&der, certificate, key).starts_with("ca.crt: the certificate is in DER"));
    let der_key = PrivateKeyDer::from_pem_slice(key).unwrap();
    let words = refused(ca, certificate, der_key.secret_der());
    assert!(words.contains("`openssl pkey -inform DER -in own.key -out NEW`"), "{words}");
    let words = refused(ca, der_key.secret_der(), &der);
    assert_eq!(words.matches("probably exchanged").count(), 2, "{words}");

    let (version, id) = (element(0x02, &[&[3]]), |id: &[u8]| element(0x06, &[id]));
    let pkcs12 = element(0x30, &[&version, &element(0x30, &[])]);
    for (certificate, key, command) in [
        (&*pkcs12, key, "`openssl pkcs12 -in own.crt -nokeys -out NEW`"),
        (certificate, &*pkcs12, "`openssl pkcs12 -in own.key -nocerts -nodes -out NEW`"),
        (
            &element(0x30, &[&id(b"\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02"), &[0xa0, 0]]),
            key,
            "`openssl pkcs7 -inform DER -in own.crt -print_certs -out NEW`",
        ),
        (
            certificate,
            &element(0x30, &[&element(0x30, &[&id(b"\x2a\x86\x48\x86\xf7\x0d\x01\x05\x0d")]), &[4, 0]]),
            "`openssl pkey -in own.key -inform DER -out NEW`",
        ),
        (
            &element(0x30, &[&element(0x30, &[&element(0x02, &[&[0]]), &element(0x30, &[])])]),
            key,
            "send the request to the CA",
        ),
    ] {
        let words = refused(ca, certificate, key);
        assert!(words.contains(command), "{command}: {words}");
    }
}

#[test]
fn what_a_file_has_instead_is_named_with_the_remedy() {
    let Made { ca, certificate, key } = made();
    let (ca, certificate, key) = (ca.as_bytes(), certificate.as_bytes(), key.as_bytes());
    let part = |label: &str, headers: &str| {
        format!("-----BEGIN {label}-----\n{headers}AAAA\n-----END {label}-----\n").into_bytes()
    };
    let old = part("EC PRIVATE KEY", "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,6E5B\n\n");
    for locked in [&part("ENCRYPTED PRIVATE KEY", ""), &old] {
        let words = refused(ca, certificate, locked);
        assert!(words.contains("has a password") && words.contains("`openssl pkey -in own.key"), "{words}");
    }
    for (label, words) in [
        ("CERTIFICATE REQUEST", "but a request for one"),
        ("PKCS7", "`openssl pkcs7 -in own.crt -print_certs -out NEW`"),
        ("TRUSTED CERTIFICATE", "`openssl x509 -in own.crt -out NEW`"),
        ("PUBLIC KEY", "but `PUBLIC KEY`"),
    ] {
        let said = refused(ca, &part(label, ""), key);
        assert!(said.starts_with("own.crt: there is no certificate in it") && said.contains(words), "{said}");
    }
    let cut = refused(ca, &[certificate, &certificate[..certificate.len() / 2]].concat(), key);
    assert!(cut.contains("its part that begins on line 1") && cut.contains("is cut off"), "{cut}");
    assert!(refused(&[ca, b"-----BEGIN CERTI"].concat(), certificate, key).contains("is cut off"));
    let broken = String::from_utf8_lossy(certificate).replace("MII", "MI…");
    assert!(refused(ca, broken.as_bytes(), key).contains("a certificate in it can't be read: base64"));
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
    assert!(words.contains("there is no certificate in it, but a private key"), "{words}");
    assert!(words.contains("there is no key in it, but a certificate"), "{words}");
    // A file with both is still a key that others can read.
    let both = Files { key: file("both.pem", &(certificate + &key), 0o644), ..files };
    assert!(FileContents::read(&both).err().unwrap().to_string().contains("its mode is 644"));
}
