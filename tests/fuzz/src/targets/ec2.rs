//! EC2's answers, as the SDK and `arbiter-ec2` read them.

use crate::{Decoded, says_why};
use arbiter_control::provider::{Call, Mutation, Provider, Scope};
use arbiter_core::command::Outcome;
use arbiter_core::ids::{Epoch, IntentId, LogIndex};
use arbiter_core::policy::Policy;
use arbiter_ec2::{Answers, Ec2};
use std::path::Path;
use std::sync::OnceLock;

pub(super) const WORDS: &[&str] = &[
    "\n%%\nDescribeRouteTables 200\n",
    "\n%%\nReplaceRoute 200\n",
    "\n%%\nStopInstances 400\n",
    "<![CDATA[",
    "]]>",
    "<!--",
    "-->",
    "&amp;",
    "&#0;",
    "&#x110000;",
    "<!DOCTYPE x [<!ENTITY a \"aa\">]>",
    "<?xml version=\"1.0\"?>",
    " xmlns=\"",
    "</",
    "/>",
    "<item>",
    "</item>",
    "<nextToken>t</nextToken>",
    "<Code>RequestLimitExceeded</Code>",
    "<Code>InternalError</Code>",
    "<Code></Code>",
    " 500\n",
    " 200\n",
    " 302\n",
    " 99\n",
    "<gatewayId>local</gatewayId>",
];

/// Answers, separated by lines of `%%`. The first line of each has the action and the HTTP status.
pub fn ec2(bytes: &[u8]) -> Decoded {
    let answers = answers(bytes);
    if answers.is_empty() {
        return Decoded::Refused;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
    runtime.unwrap_or_else(|error| panic!("can't create a runtime: {error}")).block_on(ask(policy(), answers))
}

fn answers(bytes: &[u8]) -> Answers {
    let mut answers = Answers::new();
    let mut rest = bytes;
    while !rest.is_empty() {
        let end = rest.windows(4).position(|window| window == b"\n%%\n");
        let (answer, after) = end.map_or((rest, &[][..]), |end| (&rest[..end], &rest[end + 4..]));
        rest = after;
        let line = answer.iter().position(|byte| *byte == b'\n').unwrap_or(answer.len());
        let head = String::from_utf8_lossy(&answer[..line]).into_owned();
        let Some((action, status)) = head.split_once(' ') else { continue };
        let Ok(status) = status.parse::<u16>() else { continue };
        let body = answer.get(line + 1..).unwrap_or_default().to_vec();
        answers.insert(action.to_owned(), (status, body));
    }
    answers
}

fn policy() -> &'static Policy {
    static POLICY: OnceLock<Policy> = OnceLock::new();
    POLICY.get_or_init(|| {
        let text = include_str!("../../../../cluster.example.toml");
        match arbiter_config::parse_policy(Path::new("cluster.example.toml"), text) {
            Ok((policy, _)) => policy,
            Err(refused) => panic!("cluster.example.toml is refused: {refused}"),
        }
    })
}

async fn ask(policy: &Policy, answers: Answers) -> Decoded {
    let mut seen = Decoded::Refused;
    let ec2 = Ec2::answering(answers.clone());
    match ec2.observe(policy, Scope::All).await {
        Ok(observed) => {
            seen = Decoded::Accepted;
            assert!(
                observed.routes.keys().all(|id| policy.route(id).is_some()),
                "the result has a route that is not in the policy"
            );
            assert!(
                observed.instances.keys().all(|id| policy.gateway(id).is_some()),
                "the result has a gateway that is not in the policy"
            );
            for problem in &observed.problems {
                says_why(problem);
            }
        }
        Err(failure) => {
            says_why(failure);
        }
    }
    for (name, call) in calls(policy) {
        let outcome = ec2.mutate(&call, 2_000).await;
        says_why(&outcome);
        // The request was sent, whatever the answer is.
        assert!(!matches!(outcome, Outcome::NotSent { .. }), "{name} was sent, but its outcome is NotSent");
        let Some((status, body)) = answers.get(name) else {
            assert_eq!(outcome, Outcome::Done, "EC2 has acknowledged {name}");
            continue;
        };
        let mark = format!("<{name}Response");
        let says_so = body.windows(mark.len()).any(|window| window == mark.as_bytes());
        if outcome == Outcome::Done {
            let success = (200..300).contains(status) && says_so;
            assert!(success, "{name}: the outcome is Done, but the status is {status}");
        }
        if matches!(outcome, Outcome::Failed { .. }) {
            assert!(*status >= 300, "{name}: the outcome is Failed, but the status is {status}");
        }
    }
    seen
}

fn calls(policy: &Policy) -> Vec<(&'static str, Call)> {
    let (Some(route), Some(path), Some(gateway)) =
        (policy.routes.first(), policy.paths.last(), policy.gateways.first())
    else {
        return Vec::new();
    };
    let intent = IntentId { epoch: Epoch(7), number: 1 };
    let call = |mutation| Call { role: None, cluster: "5f3c".into(), intent, entry: LogIndex(9), mutation };
    let set = Mutation::SetRoute {
        route: route.id.clone(),
        table: route.table().to_owned(),
        destination: route.destination().to_owned(),
        target: path.target.clone(),
    };
    let instance = gateway.instance.clone();
    let stop = Mutation::Stop { instance: instance.clone(), force: false, skip_os_shutdown: false };
    let start = Mutation::Start { instance };
    vec![("ReplaceRoute", call(set)), ("StopInstances", call(stop)), ("StartInstances", call(start))]
}
