//! The same file in the encodings of different programs.

use arbiter_config::{NotText, decode, load};
use std::path::PathBuf;

const EXAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../cluster.example.toml");

fn utf16(text: &str, mark: bool, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    let mark = mark.then_some(0xfeff);
    mark.into_iter().chain(text.encode_utf16()).flat_map(unit).collect()
}

#[test]
fn a_file_means_the_same_however_it_was_saved() {
    let text = std::fs::read_to_string(EXAMPLE).unwrap();
    let meant = load(&PathBuf::from(EXAMPLE), "witness").unwrap();
    let windows = text.replace('\n', "\r\n");
    for (how, bytes) in [
        ("a mark", [b"\xef\xbb\xbf", text.as_bytes()].concat()),
        ("other line ends", windows.clone().into_bytes()),
        ("PowerShell", utf16(&windows, true, u16::to_le_bytes)),
        ("the other order", utf16(&text, true, u16::to_be_bytes)),
    ] {
        let folder = std::env::temp_dir().join(format!("arbiter-encodings-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let file = folder.join("cluster.toml");
        std::fs::write(&file, bytes).unwrap();
        let read = load(&file, "witness").map(|loaded| loaded.config.policy);
        std::fs::remove_dir_all(&folder).unwrap();
        assert_eq!(read.unwrap_or_else(|error| panic!("{how}: {error}")), meant.config.policy, "{how}");
    }
}

#[test]
fn what_is_no_text_is_refused_with_its_line() {
    let unmarked = utf16("a = 1\n", false, u16::to_le_bytes);
    for (what, bytes, line, encoding) in [
        ("another encoding", &b"version = 1\n# M\xfcnchen\n"[..], 2, "UTF-8"),
        ("UTF-16 without its mark", &unmarked, 1, "UTF-8"),
        ("half a character", b"\xff\xfea\0\n\0b", 2, "UTF-16LE"),
        ("zeros after a power failure", &[0; 4_096], 1, "UTF-8"),
        ("a compressed file", b"\x1f\x8b\x08\0\0", 1, "UTF-8"),
    ] {
        assert_eq!(decode(bytes), Err(NotText { line, encoding }), "{what}");
    }
}

#[test]
fn the_reason_is_printed_once() {
    let file = std::env::temp_dir().join(format!("arbiter-latin-1-{}.toml", std::process::id()));
    std::fs::write(&file, b"# M\xfcnchen\n").unwrap();
    let error = load(&file, "witness").unwrap_err();
    std::fs::remove_file(&file).unwrap();
    // Programs print an error with its sources.
    assert!(error.to_string().contains("line 1 is not UTF-8"), "{error}");
    assert!(std::error::Error::source(&error).is_none());
}
