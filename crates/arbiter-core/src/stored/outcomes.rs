//! Before rules version 8, only its reason says why a call was not sent.

use crate::command::{NotSent, NotSentCause};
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::Outcome;
    use NotSentCause::{Late, Provider, RateLimited};

    /// The outcome as an earlier release has stored it.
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
}
