//! Checks which crate may depend on which. If you change the table, give the reason in `ARCHITECTURE.md`.

use crate::repository::{self, field};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The crates that a crate may use, and further ones for its tests.
struct Allowed {
    name: &'static str,
    uses: &'static [&'static str],
    tests_use: &'static [&'static str],
}

const fn allowed(name: &'static str, uses: &'static [&'static str]) -> Allowed {
    Allowed { name, uses, tests_use: &[] }
}

const TABLE: &[Allowed] = &[
    Allowed { name: "arbiter-core", uses: &[], tests_use: &["arbiter-guarantees", "arbiter-reference"] },
    Allowed {
        name: "arbiter-config",
        uses: &["arbiter-core"],
        tests_use: &["arbiter-reference", "arbiter-releases"],
    },
    allowed("arbiter-proto", &["arbiter-core"]),
    Allowed {
        name: "arbiter-raft",
        uses: &["arbiter-core", "arbiter-proto"],
        tests_use: &["arbiter-isolation", "arbiter-reference", "arbiter-releases"],
    },
    // Its tests and the simulation run on the same EC2, and are checked alike.
    Allowed {
        name: "arbiter-control",
        uses: &["arbiter-core", "arbiter-proto", "arbiter-raft"],
        tests_use: &["arbiter-guarantees", "arbiter-reference", "arbiter-simulated-ec2"],
    },
    Allowed {
        name: "arbiter-bfd",
        uses: &["arbiter-core", "arbiter-control"],
        tests_use: &["arbiter-reference"],
    },
    Allowed {
        name: "arbiter-bgp",
        uses: &["arbiter-core", "arbiter-control"],
        tests_use: &["arbiter-isolation", "arbiter-reference"],
    },
    // A BFD session is a kind of probe. `linux` asks the kernel where packets go.
    Allowed {
        name: "arbiter-probe",
        uses: &["arbiter-core", "arbiter-control", "arbiter-bfd", "arbiter-linux"],
        tests_use: &["arbiter-isolation", "arbiter-reference"],
    },
    allowed("arbiter-https", &[]),
    // It has no AWS code, so that the simulation can run it.
    Allowed {
        name: "arbiter-notify",
        uses: &["arbiter-core", "arbiter-control", "arbiter-https"],
        tests_use: &["arbiter-reference"],
    },
    // The same holds for this one. It asks Raft about the disks of other nodes.
    Allowed {
        name: "arbiter-maintenance",
        uses: &["arbiter-core", "arbiter-control", "arbiter-raft"],
        tests_use: &["arbiter-reference"],
    },
    // Its tests run against the lab's endpoint and against moto.
    Allowed {
        name: "arbiter-ec2",
        uses: &["arbiter-core", "arbiter-control", "arbiter-https"],
        tests_use: &["arbiter-isolation", "arbiter-lab"],
    },
    Allowed {
        name: "arbiter-linux",
        uses: &["arbiter-core", "arbiter-control"],
        tests_use: &["arbiter-isolation"],
    },
    // Its tests create certificates with the project's own CA.
    Allowed { name: "arbiter-tls", uses: &["arbiter-core"], tests_use: &["arbiter-pki"] },
    // It creates the files that `tls` reads.
    allowed("arbiter-pki", &["arbiter-tls"]),
    // Both programs use tokens. It has no Raft, so that `arbiterctl` stays small.
    allowed(
        "arbiter-access",
        &["arbiter-core", "arbiter-config", "arbiter-proto", "arbiter-tls", "arbiter-pki"],
    ),
    // It writes files from the `[[tunnel]]` sections that `config` reads, and from what EC2 shows.
    Allowed {
        name: "arbiter-setup",
        uses: &["arbiter-access", "arbiter-core", "arbiter-config", "arbiter-control", "arbiter-ec2"],
        tests_use: &["arbiter-isolation"],
    },
    // It shows snapshots of the control loop, and the answers that `arbiterctl` gets.
    allowed("arbiter-web", &["arbiter-core", "arbiter-control", "arbiter-proto"]),
    // Only this crate uses all parts. Its tests start real processes against the lab's endpoint, and send commands with `arbiterctl`.
    Allowed {
        name: "arbiterd",
        uses: &[
            "arbiter-access",
            "arbiter-core",
            "arbiter-config",
            "arbiter-proto",
            "arbiter-raft",
            "arbiter-control",
            "arbiter-probe",
            "arbiter-bfd",
            "arbiter-bgp",
            "arbiter-ec2",
            "arbiter-linux",
            "arbiter-maintenance",
            "arbiter-notify",
            "arbiter-setup",
            "arbiter-tls",
            "arbiter-web",
        ],
        tests_use: &[
            "arbiter-isolation",
            "arbiter-lab",
            "arbiter-pki",
            "arbiter-reference",
            "arbiter-releases",
            "arbiterctl",
        ],
    },
    Allowed {
        name: "arbiterctl",
        uses: &[
            "arbiter-access",
            "arbiter-core",
            "arbiter-proto",
            "arbiter-config",
            "arbiter-tls",
            "arbiter-pki",
            "arbiter-setup",
        ],
        tests_use: &["arbiter-isolation"],
    },
    // It knows only calls, so that simulated and real clusters are checked alike.
    allowed("arbiter-guarantees", &[]),
    allowed("arbiter-isolation", &[]),
    // It knows only the core, so that the tests of every crate can use it.
    allowed("arbiter-reference", &["arbiter-core"]),
    allowed("arbiter-releases", &[]),
    allowed("arbiter-simulated-ec2", &["arbiter-core", "arbiter-control", "arbiter-guarantees"]),
    // `proto`, `tls` and `access`, because it sends requests to the nodes like any client. `setup`, because its strongSwans run on the same
    // files as those of users.
    allowed(
        "arbiter-lab",
        &[
            "arbiter-access",
            "arbiter-core",
            "arbiter-config",
            "arbiter-probe",
            "arbiter-proto",
            "arbiter-setup",
            "arbiter-tls",
            "arbiter-guarantees",
        ],
    ),
    // It measures decisions, the log, and the finished programs.
    allowed(
        "arbiter-bench",
        &[
            "arbiter-core",
            "arbiter-config",
            "arbiter-proto",
            "arbiter-raft",
            "arbiter-reference",
            "arbiter-lab",
        ],
    ),
    // It runs real nodes, reads their messages, and opens their disks after a power cut.
    allowed(
        "arbiter-disk",
        &["arbiter-core", "arbiter-proto", "arbiter-raft", "arbiter-isolation", "arbiter-lab"],
    ),
    allowed("arbiter-model", &["arbiter-core", "arbiter-reference"]),
    allowed(
        "arbiter-sim",
        &[
            "arbiter-core",
            "arbiter-config",
            "arbiter-raft",
            "arbiter-control",
            "arbiter-bfd",
            "arbiter-bgp",
            "arbiter-linux",
            "arbiter-maintenance",
            "arbiter-notify",
            "arbiter-probe",
            "arbiter-guarantees",
            "arbiter-reference",
            "arbiter-simulated-ec2",
        ],
    ),
    // It tests every decoder of external data.
    allowed(
        "arbiter-fuzz",
        &[
            "arbiter-core",
            "arbiter-config",
            "arbiter-proto",
            "arbiter-raft",
            "arbiter-control",
            "arbiter-bfd",
            "arbiter-ec2",
            "arbiterctl",
            "arbiterd",
        ],
    ),
    // It compares the documents with the reader of the configuration, and with the messages.
    Allowed {
        name: "arbiter-tidy",
        uses: &[],
        tests_use: &["arbiter-core", "arbiter-config", "arbiter-proto"],
    },
];

/// External dependencies that only one crate may use, with the reason. A name that ends with `-` stands for all names that begin with it.
const USED_BY_ONE: &[(&str, &str, &str)] = &[
    ("aws-", "arbiter-ec2", "it takes minutes to compile, which must not delay work on other crates"),
    ("tokio-rustls", "arbiter-tls", "one crate decides which certificates are valid"),
    ("rcgen", "arbiter-pki", "nodes do not need the code that creates certificates"),
    ("openraft", "arbiter-raft", "an upgrade to its next version must change only one crate"),
    ("sled", "arbiter-raft", "other crates use the trait `Store`"),
    ("rtnetlink", "arbiter-linux", "other crates use the trait `Kernel`"),
    ("surge-ping", "arbiter-probe", "other crates use the trait `Prober`"),
    ("zbus", "arbiterd", "only a node delays the shutdown of its host"),
];

/// The core has no I/O, clock or randomness, and no dependency that would give it access to them. Of `time`, it uses only the calendar.
const CORE_USES: &[&str] = &["base64", "fnv", "ipnet", "serde", "strsim", "thiserror", "time"];

struct Edge {
    from: String,
    to: String,
    for_tests: bool,
}

fn edges_of(packages: &[&Value]) -> Vec<Edge> {
    let mut edges = Vec::new();
    for package in packages {
        for dependency in package["dependencies"].as_array().expect("a package lists its dependencies") {
            let (from, to) = (field(package, "name").to_string(), field(dependency, "name").to_string());
            edges.push(Edge { from, to, for_tests: dependency["kind"] == "dev" });
        }
    }
    edges
}

fn findings(crates: &BTreeSet<String>, edges: &[Edge]) -> Vec<String> {
    let table: BTreeMap<&str, &Allowed> = TABLE.iter().map(|row| (row.name, row)).collect();
    let mut findings: Vec<String> = crates
        .iter()
        .filter(|name| !table.contains_key(name.as_str()))
        .map(|name| format!("{name} is missing in the table of tests/tidy/dependencies.rs"))
        .collect();
    for Edge { from, to, for_tests } in edges {
        if crates.contains(to) {
            let row = table.get(from.as_str());
            let may = row.is_some_and(|row| {
                row.uses.contains(&to.as_str()) || (*for_tests && row.tests_use.contains(&to.as_str()))
            });
            if !may {
                let whose = if *for_tests { "the tests of " } else { "" };
                findings.push(format!("{whose}{from} may not use {to}"));
            }
        } else if from == "arbiter-core" && !for_tests && !CORE_USES.contains(&to.as_str()) {
            findings.push(format!("arbiter-core may use {} only, not {to}", CORE_USES.join(", ")));
        }
        for (name, owner, why) in USED_BY_ONE {
            let meant = to == name || (name.ends_with('-') && to.starts_with(name));
            if meant && from != owner {
                findings.push(format!("{from} may not use {to}, only {owner} may: {why}"));
            }
        }
    }
    findings
}

#[test]
fn crates_have_only_allowed_dependencies() {
    let metadata = repository::metadata();
    let packages = repository::packages(&metadata, true);
    let crates = packages.iter().map(|package| field(package, "name").to_string()).collect();
    crate::expect_none("dependencies", &findings(&crates, &edges_of(&packages)));
}

#[test]
fn every_kind_of_forbidden_dependency_is_found() {
    let crates: BTreeSet<String> = TABLE.iter().map(|row| row.name.to_string()).collect();
    let found = |from: &str, to: &str, for_tests| {
        findings(&crates, &[Edge { from: from.into(), to: to.into(), for_tests }])
    };
    assert!(found("arbiter-raft", "arbiter-core", false).is_empty());
    assert!(found("arbiter-ec2", "arbiter-lab", true).is_empty());
    assert_eq!(found("arbiter-core", "arbiter-raft", false), ["arbiter-core may not use arbiter-raft"]);
    assert_eq!(found("arbiter-ec2", "arbiter-lab", false), ["arbiter-ec2 may not use arbiter-lab"]);
    assert_eq!(
        found("arbiter-sim", "arbiter-ec2", true),
        ["the tests of arbiter-sim may not use arbiter-ec2"]
    );
    assert_eq!(found("arbiter-core", "tokio", false).len(), 1);
    assert!(found("arbiter-core", "proptest", true).is_empty());
    assert_eq!(found("arbiterd", "aws-config", false).len(), 1);
    assert_eq!(found("arbiter-control", "openraft", true).len(), 1);
    let unknown: BTreeSet<String> = ["arbiter-new".to_string()].into();
    assert_eq!(findings(&unknown, &[]).len(), 1);
}
