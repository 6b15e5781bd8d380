//! The views of `access`.

use crate::fake::{Fake, Play, Say};
use crate::run::against;
use crate::{golden, scenes};
use arbiter_proto::v1::{AccessReply, NodeAccess, PersonAccess};

const NOW_MS: u64 = 1_769_850_000_000;

fn node() -> Fake {
    let (certificate, token_expires_wall_ms) = ("5a".repeat(32), Some(NOW_MS + 3_600_000));
    let person = |name: &str, role: &str| PersonAccess {
        name: name.into(),
        role: role.into(),
        ..PersonAccess::default()
    };
    let people = vec![
        PersonAccess { certificate: "c3".repeat(32), ..person("admin", "admin") },
        PersonAccess { revoked_wall_ms: Some(NOW_MS - 60_000), ..person("leaver", "") },
        PersonAccess { token_expires_wall_ms, ..person("on-call", "operator") },
    ];
    let nodes = vec![NodeAccess {
        id: 3,
        name: "witness".into(),
        address: "172.16.3.10:7400".into(),
        certificate,
        token_expires_wall_ms,
        unconfirmed: false,
    }];

    let list = vec![Say::This(AccessReply {
        cluster: "vpn".into(),
        serial: 7,
        nodes,
        people,
        has_authority: false,
        wall_ms: NOW_MS,
    })];
    let status = vec![Say::This(scenes::healthy())];
    Fake::start(Play { status, get_access: list.clone(), change_access: list, ..Play::default() })
}

#[test]
fn the_list_has_nodes_people_and_unused_tokens() {
    golden::check("access/list.txt", &against(&[&node()], &["access", "list"]).transcript());
    golden::check("access/list.json", &against(&[&node()], &["access", "list", "-o", "json"]).out);
}

#[test]
fn a_token_lasts_a_day_by_the_clock_of_the_nodes() {
    let out = against(&[&node()], &["access", "grant", "on-call", "-o", "json"]).out;
    let token = out.split('"').find(|text| text.starts_with("arbiter1_")).unwrap();
    golden::check("access/grant.json", &out.replace(token, "arbiter1_…"));
}

#[test]
fn a_mistyped_name_is_not_taken_for_revoked() {
    let fake = node();
    golden::check("access/unknown.txt", &against(&[&fake], &["access", "revoke", "oncall"]).transcript());
    assert!(fake.asked(|asked| asked.change_access.is_empty()));
}
