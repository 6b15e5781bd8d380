//! Before rules version 8, only its reason says why a call was not sent.

use super::feature::Feature;
use crate::command::{NotSent, NotSentCause, Outcome};
use serde::{Deserialize, Deserializer};

/// How the reason begins for a call that the client's own rate limit has held back. `apply` of those versions reads this.
const RATE_LIMIT: &str = "the EC2 rate limit allows";

/// A word in the reason for each call that was too late.
const LATE: &str = "proposal";

fn cause_in(reason: &str) -> NotSentCause {
    if reason.starts_with(RATE_LIMIT) {
        NotSentCause::RateLimited
    } else if reason.contains(LATE) {
        NotSentCause::Late
    } else {
        NotSentCause::Provider
    }
}

impl<'de> Deserialize<'de> for NotSent {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Stored {
            cause: Option<NotSentCause>,
            reason: String,
        }

        let Stored { cause, reason } = Stored::deserialize(deserializer)?;
        Ok(Self { cause: cause.unwrap_or_else(|| cause_in(&reason)), reason })
    }
}

impl Outcome {
    /// The outcome as a log with these rules must have it. Older nodes must find the same cause in its reason.
    #[must_use]
    pub fn for_rules(self, rules_version: u32) -> Self {
        let Self::NotSent(NotSent { cause, reason }) = &self else { return self };
        if Feature::TypedCauses.is_in(rules_version) || cause_in(reason) == *cause {
            return self;
        }

        let reason = match cause {
            NotSentCause::RateLimited => format!("{RATE_LIMIT} no call now: {reason}"),
            NotSentCause::Late => format!("too long after its {LATE}: {reason}"),
            NotSentCause::Provider => "the provider's client could not send it".to_owned(),
        };
        Self::not_sent(*cause, reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use NotSentCause::{Late, Provider, RateLimited};

    /// What a node of an earlier release keeps of an outcome.
    fn without_cause(outcome: &Outcome) -> Outcome {
        let mut json = serde_json::to_value(outcome).unwrap();
        json["not-sent"].as_object_mut().unwrap().remove("cause").unwrap();
        serde_json::from_value(json).unwrap()
    }

    #[test]
    fn the_reasons_of_earlier_releases_have_their_causes() {
        for (reason, cause) in [
            ("the EC2 rate limit allows the next ReplaceRoute in 200 ms", RateLimited),
            ("2600 ms since the proposal: the window of 2500 ms is over", Late),
            ("its proposal was not answered in time", Late),
            ("dns error", Provider),
        ] {
            let outcome = Outcome::not_sent(cause, reason);
            assert_eq!(without_cause(&outcome), outcome);
        }
    }

    #[test]
    fn no_wording_changes_a_cause_for_any_version() {
        let reasons = ["", "a proposal of the proxy has failed", "the EC2 rate limit allows nothing"];
        for (cause, reason) in
            [Late, RateLimited, Provider].into_iter().flat_map(|it| reasons.map(|why| (it, why)))
        {
            let outcome = Outcome::not_sent(cause, reason);
            let stored = serde_json::to_string(&outcome.clone().for_rules(8)).unwrap();
            assert_eq!(serde_json::from_str::<Outcome>(&stored).unwrap(), outcome);

            let of_older_log = outcome.for_rules(7);
            assert_eq!(without_cause(&of_older_log), of_older_log);
        }
    }
}
