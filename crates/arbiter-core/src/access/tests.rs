use super::change::ENTRIES_MAX;
use super::{AccessChange, AccessEvent, AccessList, AccessRefusal, Grantee, Invitation, Role, SecretText};
use crate::ids::NodeId;
use crate::time::UnixMs;

const EXPIRES: UnixMs = UnixMs(1_000);
const LATER: UnixMs = UnixMs(1_001);

fn person(name: &str, role: Role) -> Grantee {
    Grantee::Person { name: name.to_owned(), role }
}

fn invite(list: &mut AccessList, token: &str, grantee: Grantee, by: &str) {
    let proof_key = SecretText("the proof key".to_owned());
    let invitation = Invitation {
        id: token.into(),
        grantee,
        proof_key,
        expires: EXPIRES,
        by: by.to_owned(),
        used_by: None,
    };
    list.change(&AccessChange::Invite(invitation), UnixMs(0)).unwrap();
}

fn redeem(
    list: &mut AccessList,
    token: &str,
    certificate: &str,
    now: UnixMs,
) -> Result<Option<AccessEvent>, AccessRefusal> {
    list.change(&AccessChange::Redeem { token: token.into(), certificate: certificate.into() }, now)
}

fn revoke(list: &mut AccessList, name: &str) -> Result<Option<AccessEvent>, AccessRefusal> {
    list.change(&AccessChange::Revoke { name: name.to_owned() }, UnixMs(5))
}

#[test]
fn a_token_lists_one_certificate_and_only_in_time() {
    let mut list = AccessList::default();
    invite(&mut list, "token", Grantee::Node(NodeId(1)), "admin");

    assert_eq!(redeem(&mut list, "other", "a", EXPIRES), Err(AccessRefusal::UnknownToken));
    assert_eq!(redeem(&mut list, "token", "a", LATER), Err(AccessRefusal::ExpiredToken(EXPIRES)));
    assert!(list.nodes.is_empty());

    assert_eq!(
        redeem(&mut list, "token", "a", EXPIRES),
        Ok(Some(AccessEvent::Joined(Grantee::Node(NodeId(1)))))
    );
    invite(&mut list, "token", Grantee::Node(NodeId(1)), "admin");
    assert_eq!(
        redeem(&mut list, "token", "b", EXPIRES),
        Err(AccessRefusal::UsedToken),
        "an invitation that is sent again"
    );
    assert_eq!(redeem(&mut list, "token", "a", LATER), Ok(None), "a lost answer");
    assert_eq!((list.serial, list.nodes[&NodeId(1)].as_str()), (2, "a"));
    assert!(!format!("{list:?}").contains("the proof key"));
}

#[test]
fn a_new_token_ends_the_old_one_and_later_the_old_certificate() {
    let mut list = AccessList::default();
    invite(&mut list, "first", person("on-call", Role::Admin), "admin");
    redeem(&mut list, "first", "a", EXPIRES).unwrap();
    invite(&mut list, "second", person("on-call", Role::Admin), "admin");
    invite(&mut list, "third", person("on-call", Role::Viewer), "admin");

    assert_eq!(redeem(&mut list, "second", "b", EXPIRES), Err(AccessRefusal::UnknownToken));
    assert!(list.has_person("on-call", Role::Admin, &"a".into()));

    redeem(&mut list, "third", "c", EXPIRES).unwrap();
    assert!(list.has_person("on-call", Role::Viewer, &"c".into()));
    assert!(
        !list.has_person("on-call", Role::Admin, &"c".into())
            && !list.has_person("on-call", Role::Admin, &"a".into())
    );
}

#[test]
fn a_removed_person_returns_by_no_token_and_by_no_older_list() {
    let mut list = AccessList::default();
    invite(&mut list, "own", person("leaver", Role::Admin), "admin");
    redeem(&mut list, "own", "a", EXPIRES).unwrap();
    invite(&mut list, "spare", person("alias", Role::Admin), "leaver");
    let older = list.clone();

    revoke(&mut list, "leaver").unwrap();

    assert_eq!(list.change(&AccessChange::Restore(older), EXPIRES), Ok(None));
    for token in ["own", "spare"] {
        assert_eq!(redeem(&mut list, token, "a", EXPIRES), Err(AccessRefusal::UnknownToken));
    }
    assert!(list.people.is_empty());
}

#[test]
fn a_full_list_forgets_no_removal_and_still_removes_a_listed_person() {
    let mut list = AccessList::default();
    invite(&mut list, "own", person("leaver", Role::Viewer), "admin");
    redeem(&mut list, "own", "a", EXPIRES).unwrap();
    (0..ENTRIES_MAX).for_each(|number| drop(revoke(&mut list, &number.to_string()).unwrap()));

    assert!(matches!(revoke(&mut list, "one-more"), Err(AccessRefusal::Full { .. })));
    revoke(&mut list, "leaver").unwrap();
    assert_eq!((list.people.len(), list.revoked.len()), (0, ENTRIES_MAX));
}
