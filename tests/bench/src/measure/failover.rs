//! Measures the stages from the first lost packet to the moved route, with three processes and an EC2 endpoint that takes 150 ms.
//!
//! The tunnel is a listener that stops answering. The probe itself shows when its first packet was lost: it is the one after the last
//! answer. The leader reports the durations of its own stages, and the call log has the time of the call. All clocks are those of one host,
//! with a resolution of one millisecond.

use super::run::Run;
use crate::measurements::{Measurements, median};
use crate::nodes::Cluster;
use crate::reference::{Case, GATEWAY_NODE, ProbeTarget};
use anyhow::Context;
use arbiter_lab::calllog::CallRecord;
use arbiter_lab::fast;
use arbiter_lab::loopback::Target;
use arbiter_proto::v1;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A set of settings, and the group of its figures.
pub(crate) struct Profile {
    /// The group of the figures.
    pub name: &'static str,
    /// The value of the key `profile` in the configuration.
    key: &'static str,
    interval_ms: u64,
    fall: u32,
}

/// The default settings.
pub(crate) const DEFAULTS: Profile = Profile { name: "default", key: "normal", interval_ms: 100, fall: 2 };

/// For lines without packet loss.
pub(crate) const FAST: Profile =
    Profile { name: "fast", key: "fast", interval_ms: fast::INTERVAL_MS, fall: fast::FALL };

impl Profile {
    /// The time from sending the first lost probe to `Down`, on a line with a short round trip.
    pub const fn window_ms(&self) -> u64 {
        self.interval_ms * self.fall as u64
    }
}

/// These settings bring the route home sooner, so that the tunnel can be cut again. They don't affect the measured stages.
const SOON_HOME: &str = "failback_after = \"500ms\"\nfailback_max = \"500ms\"\nfreeze_moves = 1000";

/// The timeout of a failover.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The durations of a failover's stages in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stages {
    down: f64,
    planned: f64,
    committed: f64,
    dispatched: f64,
    acknowledged: f64,
}

/// One of the stages, or their sum.
type Pick = fn(&Stages) -> f64;

impl Stages {
    pub fn total(&self) -> f64 {
        self.down + self.planned + self.committed + self.dispatched + self.acknowledged
    }
}

pub(crate) async fn measure(
    run: &Run,
    profile: Profile,
    measurements: &mut Measurements,
) -> anyhow::Result<()> {
    let runs = if run.quick { 1 } else { 11 };
    let mut setup = FailoverCluster::open(run, &profile).await?;
    let all = setup.repeat(runs, &profile).await?;
    setup.cluster.end().await;
    fill(measurements, &profile, &all)
}

/// A cluster whose tunnels can be cut.
pub(super) struct FailoverCluster {
    pub cluster: Cluster,
    tunnels: [Target; 2],
    _host: Target,
}

impl FailoverCluster {
    pub async fn open(run: &Run, profile: &Profile) -> anyhow::Result<Self> {
        let tunnels = [Target::start()?, Target::start()?];
        let host = Target::start()?;
        let tcp = |target: &Target| ProbeTarget::Tcp(target.addr());
        let case = Case {
            tunnels: [tcp(&tunnels[0]), tcp(&tunnels[1])],
            hosts: [tcp(&host), tcp(&host)],
            profile: profile.key,
            timing: SOON_HOME,
            ..Case::at_rest(tcp(&host))
        };
        let cluster = Cluster::start(case, &run.bin_dir, &run.scratch).await?;
        Ok(Self { cluster, tunnels, _host: host })
    }

    /// Measures so many failovers, one after the other.
    pub async fn repeat(&mut self, runs: usize, profile: &Profile) -> anyhow::Result<Vec<Stages>> {
        let mut all = Vec::new();
        for _ in 0..runs {
            self.cluster.until_healthy().await?;
            all.push(one(&mut self.cluster, &self.tunnels[0], profile).await?);
            self.tunnels[0].set_silent(false).await?;
        }
        Ok(all)
    }
}

fn fill(measurements: &mut Measurements, profile: &Profile, all: &[Stages]) -> anyhow::Result<()> {
    let of = |stage: Pick| median(all.iter().map(stage).collect());
    let stages: [(&str, Pick); 6] = [
        ("down", |it| it.down),
        ("planned", |it| it.planned),
        ("committed", |it| it.committed),
        ("dispatched", |it| it.dispatched),
        ("acknowledged", |it| it.acknowledged),
        ("total", Stages::total),
    ];
    let how = format!("median of {}", all.len());
    for (stage, value) in stages {
        let id = format!("{}.{stage}", profile.name);
        let figure = crate::figures::find(&id).with_context(|| format!("there is no figure {id}"))?;
        measurements.put(figure.id, of(value), &how);
    }
    let id = format!("{}.ours", profile.name);
    let figure = crate::figures::find(&id).with_context(|| format!("there is no figure {id}"))?;
    let window_ms = to_f64(profile.window_ms());
    let ratios = all.iter().map(|stages| stages.total() / (window_ms + stages.acknowledged));
    measurements.put(figure.id, median(ratios.collect()), &how);
    Ok(())
}

/// Cuts the tunnel and measures the failover.
async fn one(cluster: &mut Cluster, tunnel: &Target, profile: &Profile) -> anyhow::Result<Stages> {
    let before = cluster.mutations_since(0)?.last().map_or(0, |call| call.seq);
    tunnel.set_silent(true).await?;
    let deadline = Instant::now() + TIMEOUT;
    loop {
        // The call log is in this process, so reading it does not affect the nodes.
        if let Some(call) = cluster.mutations_since(before)?.into_iter().find(CallRecord::is_settled) {
            return stages(cluster, &call, profile).await;
        }
        anyhow::ensure!(Instant::now() < deadline, "no route moved within {TIMEOUT:?}");
        sleep(Duration::from_millis(5)).await;
    }
}

async fn stages(cluster: &mut Cluster, call: &CallRecord, profile: &Profile) -> anyhow::Result<Stages> {
    let tag = call.tag.as_ref().context("the call has no tag")?;
    let intent = format!("{}.{}", tag.epoch, tag.intent);
    let is_ended = |stages: &v1::MoveStages| stages.intent == intent && !stages.outcome.is_empty();
    // The leader may not have the reply yet.
    let leader = cluster
        .until("the leader knows the outcome of its call", |status| status.stages.iter().any(is_ended))
        .await?;
    let own = leader.stages.iter().find(|stages| stages.intent == intent);
    let own = own.with_context(|| format!("the leader does not report its intent {intent}"))?;
    anyhow::ensure!(
        own.cause == "failover" && own.outcome == "done",
        "this is not a successful failover: {own:?}"
    );
    let (Some(committed), Some(called), Some(done)) = (own.committed_ms, own.called_ms, own.done_ms) else {
        anyhow::bail!("the failover has no stages: {own:?}");
    };
    let (lost, down) = lost_and_down(&cluster.status(GATEWAY_NODE).await?, profile)?;
    let planned = to_f64(call.arrived_wall_ms) - to_f64(called);
    Ok(Stages {
        down: down - lost,
        // Because of the clocks' resolution, this difference can be negative.
        planned: (planned - down).max(0.0),
        committed: to_f64(committed),
        dispatched: to_f64(called.saturating_sub(committed)),
        acknowledged: to_f64(done.saturating_sub(called)),
    })
}

/// The times by the wall clock, in milliseconds, when the first lost probe was sent and when the verdict became Down.
fn lost_and_down(status: &v1::StatusReply, profile: &Profile) -> anyhow::Result<(f64, f64)> {
    let probe = status.probes.iter().find(|probe| probe.id == "tunnel-1" && probe.observer == GATEWAY_NODE);
    let probe = probe.context("the status has no probe of the tunnel")?;
    anyhow::ensure!(probe.state() == v1::Verdict::Down, "the tunnel's probe is not Down: {probe:?}");
    let now = status
        .answered
        .as_ref()
        .map(|answered| to_f64(answered.wall_ms))
        .context("the status has no clock")?;
    let answered = probe.answered_age_ms.context("the probe never got an answer")?;
    let down = now - to_f64(probe.report_age_ms.unwrap_or(0)) - to_f64(probe.for_ms);
    Ok((now - to_f64(answered) + to_f64(profile.interval_ms), down))
}

/// Exact for durations below 285,000 years.
fn to_f64(ms: u64) -> f64 {
    let (high, low) = (u32::try_from(ms >> 32).unwrap_or(u32::MAX), ms & u64::from(u32::MAX));
    f64::from(high) * 4_294_967_296.0 + f64::from(u32::try_from(low).unwrap_or(u32::MAX))
}
