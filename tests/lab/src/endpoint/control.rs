//! The control API for tests, in JSON. Its requests are not logged as calls, and faults don't affect them.

use super::state::Shared;
use crate::faults::Fault;
use crate::world::{
    Act, BootBehaviour, Cause, Destination, ElasticIp, EventCode, InstanceState, Interface, Refusal,
    SpotType, StopBehaviour, Target, World,
};
use axum::body::Body;
use axum::http::{Method, Response, StatusCode, header};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

#[derive(Debug)]
struct ControlError {
    status: StatusCode,
    message: String,
}

impl ControlError {
    fn bad(message: impl ToString) -> Self {
        Self { status: StatusCode::BAD_REQUEST, message: message.to_string() }
    }

    fn not_found(message: impl ToString) -> Self {
        Self { status: StatusCode::NOT_FOUND, message: message.to_string() }
    }
}

impl From<Refusal> for ControlError {
    fn from(refusal: Refusal) -> Self {
        Self::bad(refusal)
    }
}

/// All routes, for the error about an unknown one.
const ROUTES: &str = "GET info | world | calls?since=N&mutating=true | inbox/NAME | faults; POST faults | throttling | \
                      routes | timings | instances | instances/ID | interfaces | interfaces/ID | trust | accounts/ID; \
                      DELETE faults | faults/ID";

pub(super) fn serve(
    shared: &Shared,
    method: &Method,
    path: &str,
    query: &str,
    body: &[u8],
) -> Response<Body> {
    let (status, value) = match answer(shared, method, path, query, body) {
        Ok(value) => (StatusCode::OK, value),
        Err(wrong) => (wrong.status, json!({ "error": wrong.message })),
    };
    let mut response = Response::new(Body::from(format!("{value}\n")));
    *response.status_mut() = status;
    let content_type = header::HeaderValue::from_static("application/json");
    response.headers_mut().insert(header::CONTENT_TYPE, content_type);
    response
}

fn answer(
    shared: &Shared,
    method: &Method,
    path: &str,
    query: &str,
    body: &[u8],
) -> Result<Value, ControlError> {
    let (head, tail) = path.split_once('/').unwrap_or((path, ""));
    match (method.as_str(), head, tail) {
        ("GET", "info", "") => Ok(json!({
            "now_ms": shared.now_ms(),
            "started_wall_ms": shared.started_wall_ms,
            "last_seq": shared.calls.last_seq(),
        })),
        ("GET", "world", "") => shared.look(0, |world, _| to_json(world)),
        ("GET", "calls", "") => calls(shared, query),
        ("GET", "inbox", name) => {
            Ok(shared.inbox.to(name).into_iter().map(|received| received.message).collect())
        }
        ("GET", "faults", "") => to_json(&shared.faults.list()),
        ("POST", "faults", "") => {
            let fault: Fault = from_json(body)?;
            Ok(json!({ "id": shared.faults.set(fault).map_err(ControlError::bad)? }))
        }
        ("DELETE", "faults", "") => {
            shared.faults.clear();
            Ok(json!({}))
        }
        ("DELETE", "faults", id) => match id.parse() {
            Ok(id) if shared.faults.remove(id) => Ok(json!({})),
            _ => Err(ControlError::not_found(format!("there is no fault {id}. GET /_lab/faults lists all"))),
        },
        ("POST", "throttling", "") => {
            let Throttling { enabled } = from_json(body)?;
            shared.faults.set_throttling(enabled);
            Ok(json!({}))
        }
        ("POST", "trust", "") => {
            let TrustEdit { role, trusted } = from_json(body)?;
            let known = shared.roles.set_trusted(&role, trusted);
            known.then(|| json!({})).ok_or_else(|| ControlError::bad(format!("there is no role {role}")))
        }
        ("POST", "accounts", id) if !id.is_empty() => {
            let AccountEdit { refuses } = from_json(body)?;
            shared.roles.set_refusing(id, refuses);
            Ok(json!({}))
        }
        ("POST", "routes", "") => set_route(shared, from_json(body)?),
        ("POST", "timings", "") => edit_timings(shared, &from_json(body)?),
        ("POST", "instances", "") => launch(shared, &from_json(body)?),
        ("POST", "interfaces", "") => create_interface(shared, &from_json(body)?),
        ("POST", "instances", id) => edit_instance(shared, id, &from_json(body)?),
        ("POST", "interfaces", id) => edit_interface(shared, id, from_json(body)?),
        _ => {
            Err(ControlError::not_found(format!("unknown route: {method} /_lab/{path}. Known are: {ROUTES}")))
        }
    }
}

fn to_json(value: &impl Serialize) -> Result<Value, ControlError> {
    serde_json::to_value(value).map_err(|error| ControlError {
        status: StatusCode::INTERNAL_SERVER_ERROR,
        message: error.to_string(),
    })
}

fn from_json<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T, ControlError> {
    serde_json::from_slice(body).map_err(ControlError::bad)
}

fn calls(shared: &Shared, query: &str) -> Result<Value, ControlError> {
    let mut since = 0;
    let mut mutating = false;
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        let wrong = || {
            ControlError::bad(format!(
                "{name}={value} is not valid. Use for example since=0 or mutating=true"
            ))
        };
        match name.as_ref() {
            "since" => since = value.parse().map_err(|_| wrong())?,
            "mutating" => mutating = value.parse().map_err(|_| wrong())?,
            _ => return Err(wrong()),
        }
    }
    to_json(&if mutating { shared.calls.mutations_since(since) } else { shared.calls.since(since) })
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Throttling {
    enabled: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TrustEdit {
    role: String,
    trusted: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AccountEdit {
    refuses: bool,
}

/// Sets a route, or deletes it if there is no target.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RouteEdit {
    table: String,
    destination: String,
    target: Option<String>,
    /// A virtual private gateway propagates it.
    #[serde(default)]
    propagated: bool,
    /// A VPC Route Server propagates it.
    #[serde(default)]
    advertised: bool,
}

fn set_route(shared: &Shared, edit: RouteEdit) -> Result<Value, ControlError> {
    let destination = Destination::parse(&edit.destination)?;
    let target = match edit.target.as_deref() {
        None => None,
        Some("local") => Some(Target::Local),
        Some(id) => Some(Target::of_id(id).ok_or_else(|| {
            ControlError::bad(format!(
                "`{id}` is not a valid target. Use eni-…, igw-…, vgw-…, tgw-…, nat-…, pcx-…, vpce-… or local"
            ))
        })?),
    };
    let set = match (edit.propagated, edit.advertised) {
        (false, false) => World::set_route,
        (true, false) => World::propagate_route,
        (false, true) => World::advertise_route,
        (true, true) => {
            return Err(ControlError::bad("a route can be either `propagated` or `advertised`, not both"));
        }
    };
    shared.edit(Cause::Hand, |world, act| set(world, act, &edit.table, &destination, target)).0?;
    Ok(json!({}))
}

/// New durations. Missing ones stay unchanged.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TimingsEdit {
    stop_ms: Option<u64>,
    force_stop_ms: Option<u64>,
    boot_ms: Option<u64>,
    checks_ms: Option<u64>,
    terminate_ms: Option<u64>,
    os_timeout_ms: Option<u64>,
    recovery_ms: Option<u64>,
    event_ms: Option<u64>,
    address_ms: Option<u64>,
}

fn edit_timings(shared: &Shared, edit: &TimingsEdit) -> Result<Value, ControlError> {
    let (edited, _, _) = shared.edit(Cause::Hand, |world, _| {
        let timings = &mut world.timings;
        for (field, given) in [
            (&mut timings.stop_ms, edit.stop_ms),
            (&mut timings.force_stop_ms, edit.force_stop_ms),
            (&mut timings.boot_ms, edit.boot_ms),
            (&mut timings.checks_ms, edit.checks_ms),
            (&mut timings.terminate_ms, edit.terminate_ms),
            (&mut timings.os_timeout_ms, edit.os_timeout_ms),
            (&mut timings.recovery_ms, edit.recovery_ms),
            (&mut timings.event_ms, edit.event_ms),
            (&mut timings.address_ms, edit.address_ms),
        ] {
            *field = given.unwrap_or(*field);
        }
        world.timings
    });
    to_json(&edited)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Launch {
    interface: String,
}

fn launch(shared: &Shared, launch: &Launch) -> Result<Value, ControlError> {
    let (launched, _, _) = shared.edit(Cause::Hand, |world, act| {
        let id = world.launch(act, &launch.interface)?;
        world.instance(&id).cloned()
    });
    to_json(&launched?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewInterface {
    id: String,
    zone: String,
    subnet: String,
    private_ip: std::net::Ipv4Addr,
}

fn create_interface(shared: &Shared, new: &NewInterface) -> Result<Value, ControlError> {
    let interface = Interface::available(&new.id, &new.zone, &new.subnet, &new.private_ip.to_string());
    shared.edit(Cause::Hand, |world, _| world.create_interface(interface.clone())).0?;
    to_json(&interface)
}

/// Changes an instance. Missing fields stay unchanged.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct InstanceEdit {
    state: Option<InstanceState>,
    stop: Option<StopBehaviour>,
    boot: Option<BootBehaviour>,
    system_impaired: Option<bool>,
    instance_impaired: Option<bool>,
    auto_recovery: Option<bool>,
    /// Null removes it from its group.
    #[serde(default, deserialize_with = "given")]
    auto_scaling_group: Option<Option<String>>,
    stop_protected: Option<bool>,
    instance_store: Option<bool>,
    /// Null removes the encryption.
    #[serde(default, deserialize_with = "given")]
    volume_key: Option<Option<String>>,
    /// Null makes it an On-Demand Instance.
    #[serde(default, deserialize_with = "given")]
    spot: Option<Option<SpotType>>,
    /// Null cancels the event.
    #[serde(default, deserialize_with = "given")]
    event: Option<Option<EventEdit>>,
    /// Removes the instance from all answers.
    #[serde(default)]
    forget: bool,
}

/// A scheduled event.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EventEdit {
    code: EventCode,
    /// The time until it begins.
    after_ms: u64,
}

/// Distinguishes `null`, which removes a value, from a missing field, which keeps it.
fn given<'de, D, T>(deserializer: D) -> Result<Option<Option<T>>, D::Error>
where
    D: serde::Deserializer<'de>,
    T: Deserialize<'de>,
{
    Option::deserialize(deserializer).map(Some)
}

impl InstanceEdit {
    /// Sets everything except the instance's state.
    fn set_attributes(&self, world: &mut World, act: Act, id: &str) -> Result<(), Refusal> {
        world.set_impaired(id, self.system_impaired, self.instance_impaired)?;
        if let Some(on) = self.auto_recovery {
            world.set_auto_recovery(id, on)?;
        }
        if let Some(group) = &self.auto_scaling_group {
            world.set_auto_scaling_group(id, group.as_deref())?;
        }
        if let Some(on) = self.stop_protected {
            world.set_stop_protection(id, on)?;
        }
        if let Some(is_it) = self.instance_store {
            world.set_instance_store(id, is_it)?;
        }
        if let Some(key) = &self.volume_key {
            world.set_volume_key(id, key.as_deref())?;
        }
        if let Some(kind) = self.spot {
            world.set_spot(id, kind)?;
        }
        if let Some(event) = &self.event {
            world.schedule(act, id, event.as_ref().map(|event| (event.code, event.after_ms)))?;
        }
        Ok(())
    }
}

fn edit_instance(shared: &Shared, id: &str, edit: &InstanceEdit) -> Result<Value, ControlError> {
    let (edited, _, _) = shared.edit(Cause::Hand, |world, act| {
        if let Some(stop) = edit.stop {
            world.set_stop_behaviour(act, id, stop)?;
        }
        if let Some(boot) = edit.boot {
            world.set_boot_behaviour(id, boot)?;
        }
        edit.set_attributes(world, act, id)?;
        if let Some(state) = edit.state {
            world.set_instance_state(act, id, state)?;
        }
        if edit.forget {
            world.forget_instance(act, id)?;
        }
        Ok::<_, Refusal>(world.instances.get(id).cloned())
    });
    to_json(&edited?)
}

/// Changes an interface. Missing fields stay unchanged.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct InterfaceEdit {
    source_dest_check: Option<bool>,
    delete_on_termination: Option<bool>,
    /// Null detaches it.
    #[serde(default, deserialize_with = "given")]
    attached_to: Option<Option<String>>,
    /// Null disassociates it.
    #[serde(default, deserialize_with = "given")]
    elastic_ip: Option<Option<String>>,
}

fn edit_interface(shared: &Shared, id: &str, edit: InterfaceEdit) -> Result<Value, ControlError> {
    let (edited, _, _) = shared.edit(Cause::Hand, |world, act| {
        if let Some(on) = edit.source_dest_check {
            world.set_source_dest_check(act, id, on)?;
        }
        if let Some(on) = edit.delete_on_termination {
            world.set_delete_on_termination(id, on)?;
        }
        if let Some(instance) = &edit.attached_to {
            world.attach(act, id, instance.as_deref())?;
        }
        if let Some(public_ip) = edit.elastic_ip {
            let suffix = id.trim_start_matches("eni-");
            let elastic_ip = public_ip.map(|public_ip| ElasticIp {
                public_ip,
                allocation: format!("eipalloc-{suffix}"),
                association: format!("eipassoc-{suffix}"),
            });
            world.set_elastic_ip(act, id, elastic_ip)?;
        }
        world.interface(id).cloned()
    });
    to_json(&edited?)
}
