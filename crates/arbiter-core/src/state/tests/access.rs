//! The access list together with the records of the members, and the copies that nodes keep of it.

use crate::access::{AccessChange, AccessList, Grantee, Invitation, Role, SecretText};
use crate::access_copy::{AccessCopy, Offer, first_list};
use crate::command::{Applied, Command, MemberStep};
use crate::fixture::Cluster;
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
    let replace = Command::Readmit { node: WITNESS, incarnation: None, address: None, by: "ops".to_owned() };
    // From `In`, `Vacant`, `Leaving` and `Removed`. `None`: it is refused.
    let table = [
        (replace, [Some(In), Some(In), Some(Leaving), None]),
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
