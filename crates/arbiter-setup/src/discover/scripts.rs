//! Reads the settings of the scripts that Route Arbiter replaces: `vpn_monitor.sh`, and `nat_monitor.sh`, which it comes from.
//!
//! The script of one gateway names the other gateway. The settings are variables of the shell. People save these files with editors
//! that change quotes and spaces, so an id is found by its form, wherever it is in the value.

use anyhow::{Context, ensure};
use arbiter_core::destination::Destination;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::Path;

/// Such a script has 5 KiB. A much larger file is another one.
const BYTES_MAX: u64 = 1024 * 1024;

/// The variables, in lower case: people write `Remote_IP` and `REMOTE_IP`.
const OTHER_INSTANCE: [&str; 2] = ["vpn_id", "nat_id"];
const OTHER_TABLE: [&str; 2] = ["vpn_rt_id", "nat_rt_id"];
const OWN_TABLE: [&str; 1] = ["my_rt_id"];
const OF_NAT: [&str; 2] = ["nat_id", "nat_rt_id"];
const OTHER_ADDRESS: [&str; 2] = ["vpn_ip", "nat_ip"];
const REMOTE: [&str; 1] = ["remote_ip"];

/// The options before a destination: those of the AWS CLI, and that of the EC2 API tools.
const BEFORE_DESTINATION: [&str; 4] =
    ["--destination-cidr-block", "--destination-ipv6-cidr-block", "--destination-prefix-list-id", "-r"];

/// The settings of the script on one gateway.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Script {
    /// The file, for messages.
    pub file: String,
    /// The instance of the other gateway.
    pub other: Option<String>,
    /// The tables whose route belongs to the other gateway.
    pub other_tables: BTreeSet<String>,
    /// The tables whose route belongs to the gateway that runs the script.
    pub own_tables: BTreeSet<String>,
    /// The private address of the other gateway.
    pub other_address: Option<IpAddr>,
    /// Another address that the script pings: usually the far end of its own tunnel.
    pub remote: Option<IpAddr>,
    /// The destinations of the routes that it moves. Empty if they can't be read.
    pub destinations: BTreeSet<Destination>,
}

impl Script {
    /// # Errors
    /// The file can't be read, or has no settings.
    pub(super) fn open(path: &Path) -> anyhow::Result<Self> {
        let file = path.display().to_string();
        let size = std::fs::metadata(path).with_context(|| format!("can't read {file}"))?.len();
        ensure!(size <= BYTES_MAX, "{file} has {size} bytes: is it a monitor script?");
        let bytes = std::fs::read(path).with_context(|| format!("can't read {file}"))?;
        // Comments may have any encoding. The settings are ASCII.
        let text = arbiter_config::decode(&bytes);
        Self::read(&file, &text.unwrap_or_else(|_| String::from_utf8_lossy(&bytes).into_owned()))
    }

    /// # Errors
    /// The text has none of the settings.
    pub(super) fn read(file: &str, text: &str) -> anyhow::Result<Self> {
        let text = plain(text);
        let words: Vec<Vec<String>> = text.lines().map(words).collect();
        let settings = settings(&words);
        let values = |names: &[&str]| -> Vec<&str> {
            let named = settings.iter().filter(|(name, _)| names.contains(&&*name.to_lowercase()));
            named.map(|(_, value)| value.as_str()).collect()
        };
        let ids = |names: &[&str], prefix: &str| -> BTreeSet<String> {
            values(names).into_iter().flat_map(|value| ids(value, prefix)).collect()
        };
        let other = ids(&OTHER_INSTANCE, "i-").into_iter().next();
        let (other_tables, own_tables) = (ids(&OTHER_TABLE, "rtb-"), ids(&OWN_TABLE, "rtb-"));
        ensure!(
            other.is_some() || !other_tables.is_empty() || !own_tables.is_empty(),
            "{file}: no id of an instance or route table in VPN_ID, VPN_RT_ID, My_RT_ID, NAT_ID or NAT_RT_ID: give \
             the script as it runs on a gateway, or leave out `--script`"
        );
        let mut destinations = destinations(&words, &settings);
        let address = |names: &[&str]| values(names).into_iter().find_map(|value| value.trim().parse().ok());
        // Some write the network of the data centre there.
        destinations
            .extend(values(&REMOTE).into_iter().filter_map(|value| Destination::parse(value.trim()).ok()));
        if destinations.is_empty() && !values(&OF_NAT).is_empty() {
            destinations.extend(Destination::parse("0.0.0.0/0"));
        }
        Ok(Self {
            file: file.to_owned(),
            other,
            other_tables,
            own_tables,
            other_address: address(&OTHER_ADDRESS),
            remote: address(&REMOTE),
            destinations,
        })
    }

    pub(super) fn tables(&self) -> impl Iterator<Item = &str> {
        self.other_tables.union(&self.own_tables).map(String::as_str)
    }
}

/// The text with straight quotes, usual spaces and joined lines.
fn plain(text: &str) -> String {
    let straight = |c: char| match c {
        '“' | '”' | '„' | '‟' | '″' => Some('"'),
        '‘' | '’' | '‚' | '‛' | '′' => Some('\''),
        '\u{feff}' | '\u{200b}' => None,
        '\n' => Some('\n'),
        c if c.is_whitespace() => Some(' '),
        c => Some(c),
    };
    text.replace("\r\n", "\n")
        .replace('\r', "\n")
        .chars()
        .filter_map(straight)
        .collect::<String>()
        .replace("\\\n", " ")
}

/// The words of a line as the shell reads them, without quotes and comments.
fn words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    for c in line.chars() {
        match (c, quote) {
            ('#', None) if word.is_empty() => break,
            (' ' | ';', None) => words.extend((!word.is_empty()).then(|| std::mem::take(&mut word))),
            ('"' | '\'', None) => quote = Some(c),
            _ if quote == Some(c) => quote = None,
            _ => word.push(c),
        }
    }
    words.extend((!word.is_empty()).then_some(word));
    words
}

/// The variables and their values. The last value counts, except if it is computed. Spaces around `=` are accepted, although the shell
/// does not accept them.
fn settings(lines: &[Vec<String>]) -> BTreeMap<String, String> {
    let is_name =
        |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let mut settings = BTreeMap::new();
    for words in lines {
        for (i, word) in words.iter().enumerate() {
            let next = |n: usize| words.get(i + n).map_or("", String::as_str);
            let (name, value) = match word.split_once('=') {
                Some((name, "")) if !next(1).contains('=') => (name, next(1)),
                Some(pair) => pair,
                None if next(1) == "=" => (word.as_str(), next(2)),
                None => match next(1).strip_prefix('=') {
                    Some(value) => (word.as_str(), value),
                    None => continue,
                },
            };
            if is_name(name) && !value.is_empty() && !value.contains(['`', '$']) {
                settings.insert(name.to_owned(), value.to_owned());
            }
        }
    }
    settings
}

/// The ids in a value: `rtb-` and hexadecimal digits.
fn ids(value: &str, prefix: &str) -> Vec<String> {
    let value = value.to_lowercase();
    let words = value.split(|c: char| !c.is_ascii_alphanumeric() && c != '-');
    let is_id = |word: &&str| {
        word.strip_prefix(prefix)
            .is_some_and(|it| !it.is_empty() && it.chars().all(|c| c.is_ascii_hexdigit()))
    };
    words.filter(is_id).map(str::to_owned).collect()
}

fn destinations(lines: &[Vec<String>], settings: &BTreeMap<String, String>) -> BTreeSet<Destination> {
    let read = |word: &str| {
        let variable = word.strip_prefix('$').map(|name| name.trim_matches(['{', '}']));
        let value = variable.map_or(Some(word), |name| settings.get(name).map(String::as_str));
        value.and_then(|value| Destination::parse(value.trim()).ok())
    };
    let mut found = BTreeSet::new();
    for words in lines {
        for (i, word) in words.iter().enumerate() {
            let next = || words.get(i + 1).map_or("", String::as_str);
            let (option, value) = word.split_once('=').unwrap_or_else(|| (word, next()));
            if BEFORE_DESTINATION.contains(&option) {
                found.extend(read(value));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(items: &[&str]) -> BTreeSet<String> {
        items.iter().map(|item| (*item).to_owned()).collect()
    }

    fn to(items: &[&str]) -> BTreeSet<Destination> {
        items.iter().map(|item| Destination::parse(item).unwrap()).collect()
    }

    #[test]
    fn settings_are_read_as_people_save_them() {
        let expected = Script {
            file: "x".to_owned(),
            other: Some("i-08f7e6d5c4b3a2910".to_owned()),
            other_tables: set(&["rtb-4b8f522f"]),
            own_tables: set(&["rtb-468f5222"]),
            other_address: None,
            remote: Some("169.254.100.1".parse().unwrap()),
            destinations: BTreeSet::new(),
        };
        let lines = "VPN_ID=i-08f7e6d5c4b3a2910\nVPN_RT_ID=rtb-4b8f522f\nRemote_IP=169.254.100.1\nMy_RT_ID=rtb-468f5222\n";
        let quoted = |open: &str, close: &str| {
            lines
                .lines()
                .map(|line| line.replace('=', &format!("={open}")) + close + " # a comment\n")
                .collect()
        };
        let forms: [String; 10] = [
            lines.to_owned(),
            lines.replace('\n', "\r\n"),
            lines.replace('\n', "\r"),
            quoted("\"", "\""),
            quoted("'", "'"),
            quoted("“", "”"),
            quoted("‘", "’"),
            lines.replace('=', " = "),
            lines.replace("VPN_ID", "\u{feff}export VPN_ID").replace("My_RT", "\u{a0} readonly My_RT"),
            lines.replace('\n', "; "),
        ];
        for text in forms {
            assert_eq!(Script::read("x", &text).unwrap(), expected, "{text}");
        }
        let later = format!(
            "#VPN_ID=i-1\nVPN_ID=\n{lines}VPN_ID=`ec2-describe i-2`\nif [ \"$VPN_ID\" == \"i-3\" ]; then\n"
        );
        assert_eq!(
            Script::read("x", &later).unwrap(),
            expected,
            "comments, comparisons and computed values don't count"
        );
    }

    #[test]
    fn the_destinations_are_those_of_the_routes_that_the_script_replaces() {
        let lines = "VPN_RT_ID=rtb-1\nNet=10.30.0.0/16\niptables -s 172.16.0.0/16\n";
        for (line, expected) in [
            ("ec2-replace-route $My_RT_ID -r 10.10.0.0/16 -i $Instance_ID", &["10.10.0.0/16"][..]),
            ("aws ec2 replace-route --destination-cidr-block \\\n \"10.20.0.0/16\" --x", &["10.20.0.0/16"]),
            ("x --destination-cidr-block=10.20.0.0/16", &["10.20.0.0/16"]),
            ("x --destination-cidr-block ${Net} -r $Net -r $Other", &["10.30.0.0/16"]),
            ("x --destination-ipv6-cidr-block 2001:DB8::/32", &["2001:db8::/32"]),
            ("Remote_IP=10.10.0.0/16", &["10.10.0.0/16"]),
            ("sort -r file", &[]),
        ] {
            assert_eq!(
                Script::read("x", &format!("{lines}{line}")).unwrap().destinations,
                to(expected),
                "{line}"
            );
        }
    }

    #[test]
    fn a_nat_monitor_moves_default_routes() {
        let text = "NAT_ID=i-1\nNAT_RT_ID=rtb-1\nMy_RT_ID=rtb-2\nNAT_IP=`x`\n";
        let script = Script::read("x", text).unwrap();
        assert_eq!((script.other.as_deref(), script.destinations), (Some("i-1"), to(&["0.0.0.0/0"])));
        let exact =
            Script::read("x", &format!("{text}ec2-replace-route $My_RT_ID -r 10.0.0.0/8 -i x")).unwrap();
        assert_eq!(exact.destinations, to(&["10.0.0.0/8"]));
    }

    #[test]
    fn a_file_without_settings_is_refused() {
        for text in ["", "echo hello", "VPN_ID=\nVPN_RT_ID=\n", "VPN_ID=<enter the id>", "\"'`$=;#\\"] {
            let error = Script::read("old.sh", text).unwrap_err().to_string();
            assert!(error.starts_with("old.sh: no id of an instance or route table"), "{error}");
        }
    }

    #[test]
    fn a_file_may_have_any_encoding() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("old.sh");
        let utf16: Vec<u8> = "\u{feff}VPN_ID=i-1".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [b"# \xb6\xd4\xb6\xcb\nVPN_ID=i-1\n".to_vec(), b"VPN_ID=\x93i-1\x94".to_vec(), utf16] {
            std::fs::write(&path, bytes).unwrap();
            assert_eq!(Script::open(&path).unwrap().other.as_deref(), Some("i-1"));
        }
        std::fs::write(&path, vec![b' '; usize::try_from(BYTES_MAX).unwrap() + 1]).unwrap();
        assert!(Script::open(&path).unwrap_err().to_string().contains("is it a monitor script?"));
        assert!(Script::open(folder.path()).is_err());
    }
}
