//! The code makes exactly the EC2 calls that the IAM policy allows. `arbiter-ec2` generates the policy from its list of actions. A call
//! that is not in the list would have no permission and no rate limit.
//!
//! The calls are found in the source text. For each action, the SDK has a method without arguments, such as `replace_route` for
//! `ReplaceRoute`. A method counts as such a call if it is called on a client, or if its name begins like those of EC2's actions.

use crate::repository::{self, TextFile};
use crate::tokens;
use proc_macro2::TokenTree::{self, Group, Ident};
use std::collections::BTreeSet;

/// The only code that may call EC2, and its IAM policy.
const CRATE: &str = "crates/arbiter-ec2/src/";
const POLICY: &str = "deploy/iam-policy-addresses.json";

/// The read that only `arbiterd init` makes, with the credentials of a person, and its file.
const FOR_INIT: (&str, &str) = ("DescribeSubnets", "crates/arbiter-ec2/src/subnets.rs");

/// The first words of EC2's action names.
const VERBS: &str = "accept allocate apply assign associate attach authorize bundle cancel confirm copy create \
    deallocate delete deprovision deregister describe detach disable disassociate enable export get import list lock \
    modify monitor move provision purchase reboot register reject release replace report request reset restore revoke run \
    search send start stop terminate unassign unlock unmonitor update withdraw";

/// Methods that begin like EC2's actions, but belong to timeouts and requests.
const OTHERS: [&str; 2] = ["disable_read_timeout", "request_mut"];

/// `replace_route` → `ReplaceRoute`.
fn action(method: &str) -> String {
    let word = |word: &str| word[..1].to_uppercase() + &word[1..];
    method.split('_').filter(|part| !part.is_empty()).map(word).collect()
}

/// The calls in a file, with their lines. Tests count too.
fn calls(text: &str) -> Vec<(String, usize)> {
    let mut found = Vec::new();
    tokens::walk(tokens::of(text), &mut |before, here| {
        let name = called_method(before, here).or_else(|| named_operation(here));
        found.extend(name.map(|name| (action(&name), tokens::line(&here[0]))));
    });
    found
}

fn called_method(before: &[TokenTree], here: &[TokenTree]) -> Option<String> {
    let [dot, Ident(method), arguments, ..] = here else { return None };
    if !tokens::is_sign(dot, '.') || !tokens::arguments(arguments)?.is_empty() {
        return None;
    }
    let is_client = |name: &syn::Ident| name.to_string().to_lowercase().ends_with("client");
    let of_client = match before {
        [.., Ident(name)] => is_client(name),
        [.., Ident(name), Group(arguments)] => is_client(name) && arguments.stream().is_empty(),
        _ => false,
    };
    let method = method.to_string();
    let like_an_action =
        method.split_once('_').is_some_and(|(verb, _)| VERBS.split_whitespace().any(|it| it == verb));
    (of_client || (like_an_action && !OTHERS.contains(&method.as_str()))).then_some(method)
}

/// A request that is created separately and sent later.
fn named_operation(here: &[TokenTree]) -> Option<String> {
    match &tokens::path(here).0[..] {
        [module, name, ..] if module == "operation" && name.contains('_') => Some(name.clone()),
        _ => None,
    }
}

fn uses_sdk(text: &str) -> bool {
    let mut found = false;
    tokens::walk(tokens::of(text), &mut |_, here| {
        found |= matches!(&here[0], Ident(name) if name == "aws_sdk_ec2")
    });
    found
}

/// The actions in the policy, without `ec2:`.
fn allowed(policy: &str) -> BTreeSet<String> {
    let policy: serde_json::Value = serde_json::from_str(policy).expect("the policy is JSON");
    let statements = policy["Statement"].as_array().expect("the policy has statements");
    let actions =
        statements.iter().flat_map(|statement| statement["Action"].as_array().into_iter().flatten());
    let name = |action: &serde_json::Value| action.as_str()?.strip_prefix("ec2:").map(str::to_owned);
    actions.map(|action| name(action).expect("an action of EC2")).collect()
}

fn findings(files: &[TextFile], policy: &str) -> Vec<String> {
    let allowed = allowed(policy);
    let mut called = BTreeSet::new();
    let mut findings = Vec::new();
    for file in files.iter().filter(|file| file.path.ends_with(".rs")) {
        if file.path.starts_with(CRATE) {
            for (action, line) in calls(&file.text) {
                if !allowed.contains(&action) && (action.as_str(), file.path.as_str()) != FOR_INIT {
                    findings.push(format!(
                        "{}:{line}: {action} is called, but is missing in `Api::ALL` and so in {POLICY}",
                        file.path
                    ));
                }
                called.insert(action);
            }
        } else if file.path.contains("/src/") && uses_sdk(&file.text) {
            findings.push(format!("{} uses the EC2 SDK, which only `arbiter-ec2` may do", file.path));
        }
    }
    let unused = allowed.difference(&called);
    findings.extend(unused.map(|action| format!("{POLICY} allows {action}, which nothing calls")));
    findings
}

#[test]
fn the_code_calls_what_the_policy_allows_and_nothing_else() {
    let files = repository::text_files();
    let policy = files.iter().find(|file| file.path == POLICY).expect("the policy is there");
    crate::expect_none("calls of EC2", &findings(&files, &policy.text));
}

#[test]
fn a_call_around_the_list_and_an_action_that_nobody_calls_are_found() {
    let policy = r#"{"Statement": [{"Action": ["ec2:ReplaceRoute"]}, {"Action": ["ec2:StopInstances"]}]}"#;
    let file = |path: &str, text: &str| TextFile { path: path.into(), text: text.into(), executable: false };
    let found = |text: &str| findings(&[file("crates/arbiter-ec2/src/x.rs", text)], policy);
    let sound = "fn f(&self) { self.client.replace_route().x(1); self.client\n    .stop_instances().send() }";
    assert_eq!(found(sound), Vec::<String>::new());
    for (planted, action) in [
        ("self.client.create_route().send()", "CreateRoute"),
        ("self\n.client\n.create_route()\n.send()", "CreateRoute"),
        ("let it = &self.client; it.terminate_instances().send()", "TerminateInstances"),
        ("self.client().delete_route ( )", "DeleteRoute"),
        ("other_client.nonsense()", "Nonsense"),
        ("use aws_sdk_ec2::operation::run_instances::RunInstancesInput;", "RunInstances"),
    ] {
        let said = found(&format!("{sound}\n{planted}"));
        assert_eq!(said.len(), 1, "{planted}: {said:?}");
        assert!(said[0].starts_with("crates/arbiter-ec2/src/x.rs:"), "{said:?}");
        assert!(said[0].contains(&format!(": {action} is called")), "{said:?}");
    }
    // Comments, strings and other methods don't count.
    assert_eq!(
        found(&format!("{sound} // client.create_route()\n\"client.create_route()\"; x.start(); y.send()")),
        [""; 0]
    );
    let unused = found("self.client.replace_route()");
    assert_eq!(unused, ["deploy/iam-policy-addresses.json allows StopInstances, which nothing calls"]);
    let elsewhere = [
        file("crates/arbiter-ec2/src/x.rs", sound),
        file("crates/arbiterd/src/y.rs", "use aws_sdk_ec2::Client;"),
    ];
    let expected = ["crates/arbiterd/src/y.rs uses the EC2 SDK, which only `arbiter-ec2` may do"];
    assert_eq!(findings(&elsewhere, policy), expected);
}
