//! Nodes of earlier releases name the resource of a denied call only in the detail of their alarm.

use crate::health::{Alarm, Code};

/// Completes an alarm that another node has found.
pub fn completed(alarm: Alarm) -> Alarm {
    let named = alarm.detail.strip_prefix("on ").and_then(|rest| rest.split_once(": "));
    let resource =
        named.filter(|_| alarm.code == Code::NotPermitted).map(|(resource, _)| resource.to_owned());
    Alarm { denied_on: alarm.denied_on.or(resource), ..alarm }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_detail_counts_only_if_the_alarm_names_no_resource() {
        let older = Alarm::new(Code::NotPermitted, "ReplaceRoute", "on rtb-1: UnauthorizedOperation: no");
        assert_eq!(completed(older.clone()), older.clone().with_denial_on("rtb-1"));

        let newer = older.with_denial_on("rtb-2");
        assert_eq!(completed(newer.clone()), newer);
    }
}
