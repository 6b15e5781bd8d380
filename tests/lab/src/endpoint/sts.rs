//! `AssumeRole` of the Security Token Service.

use super::args::Args;
use super::request::Request;
use super::state::Shared;
use super::xml::Xml;
use crate::iam::Assume;
use crate::world::Refusal;
use arbiter_core::time::Utc;

pub(super) const ACTION: &str = "AssumeRole";
const VERSION: &str = "2011-06-15";

/// The shortest session that STS gives, in seconds.
const SHORTEST_S: u64 = 900;
/// The default, and the limit for a caller who has a role itself, as an instance has.
const LONGEST_S: u64 = 3_600;

/// `injected` is the error of a fault, with EC2's code.
pub(super) fn assume_role(
    shared: &Shared,
    request: &Request,
    injected: Option<&Refusal>,
) -> Result<Xml, Refusal> {
    if request.version.as_deref() != Some(VERSION) {
        return Err(Refusal::invalid_action(ACTION));
    }
    let (Some(caller), Some(principal)) = (request.caller.as_deref(), request.principal()) else {
        return Err(Refusal::new("MissingAuthenticationToken", 403, "The request has no credentials."));
    };
    if request.has_expired(shared.now_ms()) {
        return Err(Refusal::new("ExpiredToken", 403, "The security token has expired."));
    }
    if let Some(refusal) = injected {
        return Err(match refusal.code.as_str() {
            "RequestLimitExceeded" => Refusal::new("Throttling", 400, "Rate exceeded"),
            "UnauthorizedOperation" => Refusal::new("AccessDenied", 403, "An error injected by the lab."),
            _ => refusal.clone(),
        });
    }
    let invalid = |name| Refusal::new("ValidationError", 400, format!("The value of {name} is not valid."));
    let mut args = Args::new(&request.params);
    let role =
        args.take("RoleArn").filter(|arn| arn.starts_with("arn:")).ok_or_else(|| invalid("RoleArn"))?;
    let name = args.take("RoleSessionName").filter(|name| is_word(name, 64, "_+=,.@-"));
    let name = name.ok_or_else(|| invalid("RoleSessionName"))?;
    let external_id = args.take("ExternalId");
    if external_id.as_ref().is_some_and(|id| !is_word(id, 1_224, "_+=,.@:/-")) {
        return Err(invalid("ExternalId"));
    }
    let seconds = args.take("DurationSeconds").map_or(Some(LONGEST_S), |text| text.parse().ok());
    let seconds = seconds.filter(|it| (SHORTEST_S..=LONGEST_S).contains(it));
    let lifetime_ms = seconds.ok_or_else(|| invalid("DurationSeconds"))? * 1_000;
    args.done()?;
    let asked = Assume { caller, principal, role: &role, external_id, lifetime_ms };
    let session = shared.roles.assume(shared.now_ms(), &asked)?;
    let wall_ms = shared.started_wall_ms.saturating_add(session.expires_ms);
    let date = Utc(wall_ms).to_string().replace(' ', "T").replace('Z', &format!(".{:03}Z", wall_ms % 1_000));
    let mut xml = Xml::default();
    xml.nest("Credentials", |xml| {
        xml.leaf("AccessKeyId", &session.access_key)
            .leaf("SecretAccessKey", "lab")
            .leaf("SessionToken", "lab")
            .leaf("Expiration", date);
    });
    xml.nest("AssumedRoleUser", |xml| {
        let arn = role.replace(":iam:", ":sts:").replace(":role/", ":assumed-role/");
        xml.leaf("AssumedRoleId", format!("AROALAB:{name}")).leaf("Arn", format!("{arn}/{name}"));
    });
    Ok(xml)
}

/// STS documents the length and the signs of each name.
fn is_word(text: &str, longest: usize, signs: &str) -> bool {
    (2..=longest).contains(&text.len())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
}
