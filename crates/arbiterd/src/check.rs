//! `arbiterd check`: checks a configuration file, and the certificates that it names, without running a node.

mod certificates;

use crate::backend::ec2_of;
use crate::logging::read_filter;
use crate::options::CheckOptions;
use crate::selected_tables;
use anyhow::Context;
use arbiter_config::{ConfigProblem, Loaded, parse, parse_new_policy, read};
use arbiter_core::command::Mode;
use arbiter_core::policy::{Level, Policy, Route, Selection};
use arbiter_core::time::HumanMs;
use certificates::Checked;
use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;

/// Reads the file as every node in it does, or as the named one, and writes what the cluster would do.
///
/// # Errors
/// All errors of the file or of the certificates, or a failure to write the output.
pub fn check(options: &CheckOptions, out: &mut dyn Write) -> anyhow::Result<()> {
    let file = options.file.as_deref().context("no configuration file is named")?;
    let text = read(file)?;
    let names = match &options.node {
        Some(name) => vec![name.clone()],
        None => parse_new_policy(file, &text)?.0.nodes.into_iter().map(|node| node.name).collect(),
    };
    let nodes = names.iter().map(|name| parse(file, &text, name)).collect::<Result<Vec<_>, _>>()?;
    if options.node.is_some() {
        // A node starts with some mistakes that a new policy must not have.
        parse_new_policy(file, &text)?;
    }
    if let Some(node) = nodes.first() {
        // All nodes have the same `[log]`.
        read_filter(&node.config.local.log.filter).context("log.filter")?;
    }
    let tables = nodes.first().filter(|_| options.tables).map(selected).transpose()?.unwrap_or_default();
    let output = describe(file, &nodes, tables, certificates::check(&nodes)?);
    out.write_all(output.as_bytes()).context("can't write the output")
}

/// The route tables that the file selects by their tags, as EC2 shows them now.
fn selected(Loaded { config, .. }: &Loaded) -> anyhow::Result<Vec<String>> {
    if config.policy.selections.is_empty() {
        return Ok(vec!["no route has `table_tags`".to_owned()]);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let tables = runtime
        .block_on(async { selected_tables::preview(&ec2_of(&config.local).await?, &config.policy).await });
    // A look-up of a name may still be under way.
    runtime.shutdown_background();
    tables
}

fn describe(file: &Path, nodes: &[Loaded], tables: Vec<String>, certificates: Checked) -> String {
    let node = |loaded: &Loaded| {
        let local = &loaded.config.local;
        ("node", format!("{} at {}, listens on {}", local.name, local.address, local.listen))
    };
    let mut facts: Vec<(&str, String)> = nodes.iter().map(node).collect();
    if let Some(Loaded { config, .. }) = nodes.first() {
        facts.extend(describe_policy(&config.policy));
        facts.extend(tables.into_iter().map(|table| ("table", table)));
        let mode = match config.seed.mode {
            Mode::Observe => "observe: a new cluster records what it would do, and changes nothing",
            Mode::Act => "act: a new cluster moves routes and restarts gateways",
        };
        facts.push(("mode", mode.to_owned()));
    }
    facts.extend(certificates.says.map(|says| ("tls", says)));
    let of_tls = certificates.warning.map(|(message, help)| ConfigProblem {
        level: Level::Warning,
        file: file.display().to_string(),
        position: None,
        key: "tls".to_owned(),
        message,
        help: Some(help),
    });
    let facts = facts.iter().map(|(what, says)| format!("  {what:9} {says}\n"));
    let warnings = nodes.iter().flat_map(|node| &node.warnings).chain(&of_tls);
    let warnings: BTreeSet<String> = warnings.map(|warning| format!("\n{warning}\n")).collect();
    std::iter::once(format!("{} is valid\n", file.display())).chain(facts).chain(warnings).collect()
}

/// What the cluster does with each gateway and route.
fn describe_policy(policy: &Policy) -> Vec<(&'static str, String)> {
    let after = HumanMs(policy.remediation.remediate_after_ms);
    let gateways = policy.gateways.iter().map(|gateway| {
        let restart = match policy.remediation.enabled && gateway.remediate {
            true => format!("stopped and started after it was Down for {after}"),
            false => "never restarted".to_owned(),
        };
        ("gateway", format!("{}: {restart}", gateway.id))
    });
    let via = |route: &Route| match policy.moves_with(route) {
        Some(address) => format!("with the address {}", address.id),
        None => format!(
            "via {}",
            route.paths.iter().map(|path| path.as_str()).collect::<Vec<_>>().join(", then ")
        ),
    };
    let routes = policy.routes.iter().map(|route| {
        let (kind, resource) = route.resource.words();
        let connection = route.address().and_then(|address| address.connection.as_ref());
        let opens = connection.map(|it| format!("; its gateway opens the connection {}", it.name));
        (kind, format!("{}: {resource} {}{}", route.id, via(route), opens.unwrap_or_default()))
    });
    let selections = policy.selections.iter().map(|Selection { route, filter }| {
        (
            "route",
            format!(
                "{}: {} in the tagged tables of {} {}",
                route.id,
                route.destination(),
                filter.vpc,
                via(route)
            ),
        )
    });
    let roles = policy.roles().into_iter().map(|role| ("role", role.arn.clone()));
    let assumed = arbiter_probe::unprobed_sites::in_the_file(policy).map(|says| ("assumed", says));
    gateways.chain(routes).chain(selections).chain(roles).chain(assumed).collect()
}
