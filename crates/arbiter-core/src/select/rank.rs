//! The order of a route's paths.

use super::group::Damage;
use crate::verdict::{Grade, Viability};
use std::cmp::{Ordering, Reverse};

/// How much a route wants a path. The greater rank is better, and an earlier field outweighs all later ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    pub life: Life,
    /// What the route's group loses here.
    pub damage: Reverse<Option<Damage>>,
    /// No route's own probe speaks against it.
    pub is_unsuspected: bool,
    /// It is `Up`, or it is the standby of an address.
    pub is_ready: bool,
    /// Its gateway is not being restarted.
    pub is_available: bool,
    /// It is not held down.
    pub is_trusted: bool,
    /// Its gateway is not drained.
    pub is_in_service: bool,
    pub request: Request,
    /// The followed cluster uses it.
    pub is_followed: bool,
    /// Through how many other paths the site would rather reply.
    pub rivals: Reverse<usize>,
    pub link: Link,
    /// Its place in the route's `paths`.
    pub place: Reverse<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Life {
    /// No packet can or may pass.
    Dead,
    /// Its probes are lost. Packets may pass all the same, if only the probed host is dead.
    Failing,
    /// It is not known to be `Down`.
    Alive,
}

impl Life {
    pub const fn of(viability: Viability) -> Self {
        match viability {
            Viability::Dead => Self::Dead,
            Viability::Failing => Self::Failing,
            Viability::Unsure | Viability::Opening | Viability::Standby | Viability::Works => Self::Alive,
        }
    }
}

/// What operators want of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Request {
    None,
    /// A switchover asks for it, but a pin asks for another one.
    Outranked,
    Asked,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Link {
    pub grade: Grade,
    /// It is neither congested nor slow, and its router answers all pings.
    pub has_no_caveat: bool,
}

/// Names a field of [`Rank`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Criterion {
    Life,
    Damage,
    Suspicion,
    Readiness,
    Restart,
    HoldDown,
    Drain,
    Request,
    Following,
    ReturnPath,
    Link,
    Preference,
}

impl Rank {
    /// The criteria in which this rank differs from the other one, the weightiest first.
    pub fn differences(&self, other: &Self) -> impl Iterator<Item = (Criterion, Ordering)> + use<> {
        let all = [
            (Criterion::Life, self.life.cmp(&other.life)),
            (Criterion::Damage, self.damage.cmp(&other.damage)),
            (Criterion::Suspicion, self.is_unsuspected.cmp(&other.is_unsuspected)),
            (Criterion::Readiness, self.is_ready.cmp(&other.is_ready)),
            (Criterion::Restart, self.is_available.cmp(&other.is_available)),
            (Criterion::HoldDown, self.is_trusted.cmp(&other.is_trusted)),
            (Criterion::Drain, self.is_in_service.cmp(&other.is_in_service)),
            (Criterion::Request, self.request.cmp(&other.request)),
            (Criterion::Following, self.is_followed.cmp(&other.is_followed)),
            (Criterion::ReturnPath, self.rivals.cmp(&other.rivals)),
            (Criterion::Link, self.link.cmp(&other.link)),
            (Criterion::Preference, self.place.cmp(&other.place)),
        ];
        all.into_iter().filter(|(_, order)| order.is_ne())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::forwarded::Loss;
    use proptest::prelude::*;

    fn rank(is_good: [bool; 12]) -> Rank {
        Rank {
            life: if is_good[0] { Life::Alive } else { Life::Failing },
            damage: Reverse((!is_good[1]).then_some(Damage { loss: Loss::LargePackets, routes: 1 })),
            is_unsuspected: is_good[2],
            is_ready: is_good[3],
            is_available: is_good[4],
            is_trusted: is_good[5],
            is_in_service: is_good[6],
            request: if is_good[7] { Request::Asked } else { Request::None },
            is_followed: is_good[8],
            rivals: Reverse(usize::from(!is_good[9])),
            link: Link { grade: Grade::Good, has_no_caveat: is_good[10] },
            place: Reverse(usize::from(!is_good[11])),
        }
    }

    proptest! {
        #[test]
        fn the_first_difference_is_the_order(one: [bool; 12], changed in 0..12_usize, rest: [bool; 12]) {
            let other = std::array::from_fn(|field| if field < changed { one[field] } else { rest[field] });
            let first = rank(one).differences(&rank(other)).next();

            prop_assert_eq!(rank(one).cmp(&rank(other)), one.cmp(&other));
            prop_assert_eq!(first.map_or(Ordering::Equal, |(_, order)| order), one.cmp(&other));
        }
    }
}
