//! The access list together with the records of the members, and the copies that nodes keep of it.

use crate::access::{AccessChange, AccessList, Grantee, Invitation, Role, SecretText};
use crate::access_copy::{AccessCopy, Offer, first_list};
use crate::command::{Applied, Cause, Command, MemberStep, Operation};
use crate::evidence::{Evidence, Verdict};
use crate::fixture::{Cluster, LONG_MS, eni, gateway, route, set, tunnel};
use crate::health::Code;
use crate::ids::{Incarnation, NodeId};
use crate::rules::proves;
use crate::state::Membership::{self, In, Leaving, Removed, Vacant};
use crate::time::UnixMs;

const WITNESS: NodeId = NodeId(3);

fn access(change: AccessChange) -> Command {
    Command::Access { change: Box::new(change), by: "ops".to_owned() }
}

fn invite(token: &str) -> Command {
    invite_for(Grantee::Node(WITNESS), token)
}

fn invite_for(grantee: Grantee, token: &str) -> Command {
    access(AccessChange::Invite(Invitation {
        id: token.into(),
        grantee,
        proof_key: SecretText(String::new()),
        expires: UnixMs(u64::MAX),
        by: "ops".to_owned(),
        used_by: None,
    }))
}

fn redeem(token: &str) -> Command {
    access(AccessChange::Redeem { token: token.into(), certificate: token.into() })
}

fn revoke() -> Command {
    access(AccessChange::RevokeNode { node: WITNESS })
}

fn step(step: MemberStep) -> Command {
    Command::Member { node: WITNESS, step, by: "ops".to_owned() }
}

fn admit() -> Command {
    Command::Admit { node: WITNESS, incarnation: Incarnation(7) }
}

/// The witness has had the key `old`, and the token `new` waits for it.
fn with_witness(place: Membership) -> Cluster {
    let mut cluster = Cluster::reference();
    let to_place = match place {
        In => vec![],
        Vacant => vec![revoke()],
        Leaving => vec![step(MemberStep::Remove)],
        Removed => vec![step(MemberStep::Remove), step(MemberStep::Removed)],
    };
    for command in [invite("old"), redeem("old"), admit()].into_iter().chain(to_place).chain([invite("new")])
    {
        cluster.applies(command);
    }
    cluster
}

#[test]
fn each_command_leads_from_each_place_to_one_other_or_changes_nothing() {
    // From `In`, `Vacant`, `Leaving` and `Removed`. `None`: it is refused.
    let table = [
        (replace(), [Some(In), Some(In), Some(Leaving), None]),
        (redeem("new"), [Some(In), Some(In), Some(Leaving), None]),
        (revoke(), [Some(Vacant), Some(Vacant), Some(Leaving), Some(Removed)]),
        (admit(), [Some(In), None, Some(Leaving), None]),
        (step(MemberStep::Add), [Some(In), Some(In), None, None]),
        (step(MemberStep::Remove), [Some(Leaving), Some(Leaving), Some(Leaving), None]),
    ];

    for (command, row) in table {
        for (from, to) in [In, Vacant, Leaving, Removed].into_iter().zip(row) {
            let mut cluster = with_witness(from);
            let mut before = cluster.state.clone();
            let is_refused = matches!(cluster.apply(command.clone()), Applied::Refused(_));

            assert_eq!(
                (!is_refused).then(|| cluster.state.place_of(WITNESS)),
                to,
                "{command:?} from {from:?}"
            );
            before.skip(cluster.state.applied);
            assert!(!is_refused || cluster.state == before, "{command:?} from {from:?}");
        }
    }
}

#[test]
fn a_token_ends_the_disk_with_the_key_but_only_once_and_not_in_a_released_log() {
    proves("members.one-entry");
    let mut cluster = with_witness(In);
    cluster.applies(redeem("new"));
    assert!(cluster.state.awaits_disk(WITNESS));

    cluster.applies(admit());
    assert_eq!(cluster.apply(redeem("new")), Applied::Repeated);
    assert!(!cluster.state.awaits_disk(WITNESS));

    let mut released = with_witness(In);
    released.state.rules_version = 8;
    released.applies(redeem("new"));
    assert!(!released.state.awaits_disk(WITNESS));
}

/// A released version has recovered this cluster, so a file can have a higher serial than the log.
#[test]
fn a_file_with_a_higher_serial_replaces_no_list_and_yields_to_the_log() {
    proves("access.log-overrules-files");
    let mut cluster = with_witness(In);
    let file = AccessList { serial: cluster.state.access.serial + 5, ..AccessList::default() };
    assert_eq!(cluster.apply(access(AccessChange::Restore(file.clone()))), Applied::Repeated);
    let state = &cluster.state;
    assert_eq!(first_list(state, &file), None);

    let stale = AccessCopy { node: WITNESS, key: None, list: &file, state };
    assert!(stale.takes_log(true) && !stale.takes_log(false));

    let other = AccessCopy { list: &state.access, ..stale };
    assert!(!other.takes(Offer { cluster: None, list: &file }));
    assert!(!other.takes(Offer { cluster: Some(&"an earlier one".into()), list: &file }));
    assert!(other.takes(Offer { cluster: state.cluster_id.as_ref(), list: &file }));
}

#[test]
fn the_upgrade_of_a_recovered_cluster_skips_the_serials_that_copies_may_have() {
    let mut cluster = with_witness(In);
    cluster.recovered_on(1);
    cluster.state.rules_version = 8;
    let before = cluster.state.access.serial;

    cluster.applies(Command::RaiseRules {
        stamp: cluster.stamp(),
        version: 9,
        supported_by: vec![NodeId(1)],
    });
    assert_eq!(cluster.state.access.serial, before + crate::state::RECOVERY_GAP);
}

fn grant(cluster: &mut Cluster, name: &str, token: &str) {
    cluster.applies(invite_for(Grantee::Person { name: name.to_owned(), role: Role::Admin }, token));
    cluster.applies(redeem(token));
}

#[test]
fn the_upgrade_repeats_a_revocation_that_a_file_has_undone() {
    let mut cluster = Cluster::reference();
    cluster.recovered_on(1);
    cluster.state.rules_version = 8;
    let names = ["former", "rehired"];
    for name in names {
        grant(&mut cluster, name, name);
    }
    let file = AccessList { serial: 100, ..AccessList::clone(&cluster.state.access) };
    for name in names {
        cluster.applies(access(AccessChange::Revoke { name: name.to_owned() }));
    }
    cluster.applies(access(AccessChange::Restore(file)));
    grant(&mut cluster, "rehired", "second token");
    assert!(cluster.state.access.people.keys().eq(names));

    cluster.applies(Command::RaiseRules {
        stamp: cluster.stamp(),
        version: 9,
        supported_by: vec![NodeId(1)],
    });
    assert!(cluster.state.access.people.keys().eq(["rehired"]));
}

const ONE: NodeId = NodeId(1);

/// The first gateway is revoked. Its node is no longer heard, and the others' probes still reach it.
fn with_revoked_gateway() -> (Cluster, Evidence) {
    let mut cluster = Cluster::reference();
    cluster.led_by(3);
    cluster.applies(access(AccessChange::RevokeNode { node: ONE }));
    let evidence = Evidence::healthy(&cluster.state.policy).silent(1, LONG_MS);
    (cluster, evidence)
}

#[test]
fn routes_leave_a_revoked_gateway_at_once_for_any_path_that_is_not_dead() {
    proves("access.revoked-gateway");
    let healthy = Evidence::healthy(&Cluster::reference().state.policy);
    for evidence in [healthy.clone(), healthy.tunnel_down(2, LONG_MS)] {
        let (mut cluster, _) = with_revoked_gateway();
        assert_eq!(cluster.action_for(1, &evidence), Some((tunnel(2), Cause::Failover)));
        assert!(cluster.plan(&evidence).alarms.iter().any(|alarm| alarm.code == Code::NodeRevoked));
        cluster.does(&evidence);
        assert_eq!(cluster.path_of(1), tunnel(2));
    }
}

#[test]
fn nothing_moves_onto_a_revoked_gateway() {
    proves("access.revoked-gateway");
    let (mut cluster, evidence) = with_revoked_gateway();
    for evidence in [evidence.clone().tunnel_down(2, LONG_MS), evidence.dead(2, LONG_MS)] {
        assert_eq!(cluster.action_for(2, &evidence), None);
        for cause in [Cause::Failover, Cause::UnknownGrace, Cause::TakenBack, Cause::Failback] {
            assert!(cluster.intends(set(2, Some(eni(2)), 1), cause, &evidence).is_err(), "{cause}");
        }
    }

    let pin = Operation::Pin { route: route(2), path: tunnel(1), reason: String::new() };
    let switchover = Operation::Switchover { route: route(2), path: tunnel(1), reason: String::new() };
    for operation in [pin, switchover] {
        assert!(format!("{:?}", cluster.asked(operation)).contains("is revoked"));
    }
}

#[test]
fn a_revoked_gateway_that_is_dead_is_not_restarted() {
    proves("access.revoked-gateway");
    let (mut cluster, evidence) = with_revoked_gateway();
    cluster.does(&evidence);
    let dead = evidence.points_at(1, 2).dead(1, LONG_MS);
    assert_eq!(cluster.plan(&dead).actions, []);

    cluster.state.members.entry(ONE).or_default().is_revoked = false;
    assert_eq!(cluster.only_action(&dead).cause, Cause::Remediate);
}

#[test]
fn a_gateway_stays_revoked_until_the_disk_of_a_new_host_is_admitted() {
    let (mut cluster, _) = with_revoked_gateway();
    let healthy = Evidence::healthy(&cluster.state.policy);
    cluster.applies(invite_for(Grantee::Node(ONE), "new"));
    cluster.applies(redeem("new"));
    assert_eq!(cluster.plan(&healthy).paths[&tunnel(1)].verdict, Verdict::Down);

    cluster.applies(Command::Admit { node: ONE, incarnation: Incarnation(7) });
    assert_eq!(cluster.plan(&healthy).paths[&tunnel(1)].verdict, Verdict::Up);
}

#[test]
fn the_upgrade_finds_a_gateway_that_was_revoked_before() {
    let mut cluster = Cluster::reference();
    cluster.led_by(3);
    cluster.state.rules_version = 9;
    cluster.applies(access(AccessChange::RevokeNode { node: ONE }));
    assert!(!cluster.state.is_revoked(&gateway(1)));

    let supported_by = vec![NodeId(2), WITNESS];
    cluster.applies(Command::RaiseRules { stamp: cluster.stamp(), version: 10, supported_by });
    assert!(cluster.state.is_revoked(&gateway(1)) && !cluster.state.is_revoked(&gateway(2)));
}

#[test]
fn a_token_brings_a_new_host_and_so_ends_the_lock_of_the_old_one() {
    let mut cluster = with_witness(In);
    cluster.told(Operation::MayGo {
        node: WITNESS,
        reason: "a new instance".to_owned(),
        for_ms: 1_800_000,
        new_disk: false,
        owner: String::new(),
        is_down: false,
    });
    assert!(cluster.state.leave_of(WITNESS).is_some());

    cluster.applies(redeem("new"));
    assert_eq!(cluster.state.leave_of(WITNESS), None);
}

fn replace() -> Command {
    Command::Readmit { node: WITNESS, incarnation: None, address: None, by: "ops".to_owned() }
}

#[test]
fn a_new_disk_keeps_the_key_although_a_token_is_unused_except_in_a_released_log() {
    for (rules_version, keeps_key) in [(9, false), (10, true)] {
        let mut cluster = with_witness(In);
        cluster.state.rules_version = rules_version;
        cluster.applies(replace());
        assert_eq!(cluster.state.access.nodes.contains_key(&WITNESS), keeps_key);
    }
}

#[test]
fn after_a_recovery_people_tokens_and_nodes_count_only_when_they_are_confirmed() {
    proves("access.confirmed-after-recovery");
    let mut cluster = with_witness(In);
    grant(&mut cluster, "trusted", "trusted");
    grant(&mut cluster, "former", "former");
    cluster.recovered_on(1);

    assert!(cluster.state.access.people.is_empty());
    assert!(cluster.state.access.has_unconfirmed_certificate("holder", UnixMs(0)));
    for command in [redeem("new"), replace(), step(MemberStep::Add), admit()] {
        assert!(matches!(cluster.apply(command.clone()), Applied::Refused(_)), "{command:?}");
    }

    let people = vec!["trusted".to_owned(), "holder".to_owned()];
    let confirm = access(AccessChange::Confirm { people, nodes: vec![WITNESS] });
    cluster.applies(confirm.clone());
    assert_eq!(cluster.apply(confirm), Applied::Repeated);
    assert!(cluster.state.access.people.keys().eq(["trusted"]));
    assert!(!cluster.state.access.has_unconfirmed_certificate("holder", UnixMs(0)));
    cluster.applies(replace());

    cluster.recovered_on(1);
    assert!(cluster.state.access.people.is_empty(), "a second recovery");
    assert!(cluster.state.access.has_unconfirmed_certificate("holder", UnixMs(0)));
}

#[test]
fn a_revocation_leaves_nothing_to_confirm() {
    let mut cluster = with_witness(In);
    grant(&mut cluster, "former", "former");
    cluster.recovered_on(1);

    cluster.applies(access(AccessChange::Revoke { name: "former".to_owned() }));
    cluster.applies(access(AccessChange::Confirm { people: vec!["former".to_owned()], nodes: Vec::new() }));
    assert!(cluster.state.access.has_revoked("former"));
}
