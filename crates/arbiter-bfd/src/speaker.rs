//! The process that has the sessions.

use crate::bound_session::BoundSession;
use crate::listener::{Heard, Listener};
use crate::wire::{self, Wanted, Wire};
use crate::{MAX_SESSIONS, TELL_EVERY_MS, kept};
use arbiter_control::clock::Clock;
use arbiter_core::evidence::Verdict;
use arbiter_core::ids::ProbeId;
use arbiter_core::probe::ProbeStatus;
use arbiter_core::time::MonoMs;
use futures::future::select_all;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UnixListener;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// How long the process stays after it has withdrawn all sessions. A shutdown of the host ends the tunnels after it, and until then the routers must use
/// another path. If a last packet is lost, the router notices the silence within half of this time.
const FAREWELL: Duration = Duration::from_millis(500);

/// A withdrawal is sent at once. It is sent again this often during the farewell, in case that packet is lost.
const FAREWELL_PACKETS: u32 = 10;

/// What the node was told last, without the times.
type Told = BTreeMap<ProbeId, (Verdict, bool, Option<String>)>;

struct Speaker {
    clock: Arc<dyn Clock>,
    listeners: Vec<Listener>,
    /// By the address of the peer, which knows its session by this host's address alone. So a probe can get another name.
    lines: BTreeMap<IpAddr, BoundSession>,
    /// The connection to the node, and what it was told when.
    node: Option<Wire>,
    told: Told,
    tell_at: MonoMs,
    /// All lines, for the disk.
    kept: watch::Sender<kept::Sessions>,
}

/// Speaks BFD until `stop` is ready. Then it tells the peers that this host stops forwarding. With a `folder`, it remembers its sessions there.
///
/// # Errors
/// Another program on this host speaks BFD.
pub async fn speak(
    clock: Arc<dyn Clock>,
    folder: Option<PathBuf>,
    stop: impl Future<Output = ()>,
) -> io::Result<()> {
    let explain = |error: io::Error| {
        let text = format!("another program on this host speaks BFD, for example FRR's `bfdd`: {error}");
        if error.kind() == io::ErrorKind::AddrInUse { io::Error::new(error.kind(), text) } else { error }
    };
    let listeners = Listener::open_all().map_err(explain)?;
    let for_node = wire::listen().map_err(explain)?;
    let (lines, told) = (BTreeMap::new(), Told::new());
    let (kept, to_keep) = watch::channel(folder.as_deref().map(kept::read).unwrap_or_default());
    let kept::Sessions { probes, withdrawn } = kept.borrow().clone();
    let mut speaker = Speaker { clock, listeners, lines, node: None, told, tell_at: MonoMs(0), kept };
    speaker.want(probes.into_iter().map(Wanted::kept).collect());
    let now = speaker.clock.now();
    for (_, line) in speaker.lines.iter_mut().filter(|(peer, _)| withdrawn.contains(peer)) {
        line.resume_withdrawal(now);
    }
    // Until the node names them, nobody is told of them.
    speaker.want(Vec::new());
    let mut keeping: JoinSet<()> = folder.map(|folder| kept::follow(folder, to_keep)).into_iter().collect();
    let mut stop = std::pin::pin!(stop);
    loop {
        let wait = speaker.run();
        tokio::select! {
            biased;
            () = &mut stop => break,
            Some(Err(died)) = keeping.join_next() => return Err(died.into()),
            () = speaker.next(&for_node) => {}
            () = tokio::time::sleep(wait) => {}
        }
    }
    let packets = if speaker.lines.is_empty() { 0 } else { FAREWELL_PACKETS };
    for _ in 0..packets {
        let now = speaker.clock.now();
        speaker.lines.values_mut().for_each(|line| line.say_farewell(now));
        tokio::time::sleep(FAREWELL / FAREWELL_PACKETS).await;
    }
    Ok(())
}

impl Speaker {
    /// Reads what has arrived, sends what is due, and tells the node. Returns how long nothing else is due.
    fn run(&mut self) -> Duration {
        let now = self.clock.now();
        self.hear(now);
        self.lines.values_mut().for_each(|line| line.run(now));
        let over: Vec<_> = self.lines.extract_if(.., |_, line| line.is_over(now)).collect();
        for (peer, _) in over {
            tracing::info!(%peer, "neither the node nor the peer wants the BFD session any more");
            self.keep();
        }
        if self.withdrawn().count() != self.kept.borrow().withdrawn.len() {
            self.keep();
        }
        self.tell(now);
        let deadlines = self.lines.values().map(|line| line.session.next_deadline());
        let next = deadlines.fold(now.plus_ms(TELL_EVERY_MS), MonoMs::min);
        Duration::from_millis(next.since_ms(self.clock.now()))
    }

    /// Packets first: one that has arrived before the end of the detection time counts, even if this process is late.
    fn hear(&mut self, now: MonoMs) {
        for Heard { from, interface, packet } in self.listeners.iter().flat_map(Listener::packets) {
            let mut lines = self.lines.values_mut();
            match packet {
                Ok(packet) => {
                    let own = lines.find(|line| line.session.owns(&packet, line.is_from_peer(from)));
                    if let Some(line) = own {
                        line.receive(now, &packet, interface);
                    }
                }
                Err(why) => lines.filter(|line| line.is_from_peer(from)).for_each(|line| line.refuse(why)),
            }
        }
    }

    /// Waits for a packet, or for the node.
    async fn next(&mut self, for_node: &UnixListener) {
        let Self { listeners, node, .. } = self;
        let heard = select_all(listeners.iter().map(|listener| Box::pin(listener.readable())));
        let asking = async {
            if let Some(wire) = node {
                return wire.next::<Vec<Wanted>>().await.map(Some);
            }
            *node = Some(Wire::accept(for_node).await?);
            Ok(None)
        };
        let asked: io::Result<_> = tokio::select! {
            biased;
            _ = heard => return,
            asked = asking => asked,
        };
        match asked {
            Ok(Some(probes)) => self.want(probes),
            Ok(None) => {}
            Err(error) => {
                // The sessions go on: the node restarts.
                tracing::info!(%error, "no connection to the node");
                self.lose_node();
            }
        }
    }

    /// Nobody measures the lines now, so the sessions return to their own times.
    fn lose_node(&mut self) {
        self.node = None;
        self.lines.values_mut().for_each(|line| line.session.set_least_multiplier(0));
    }

    fn want(&mut self, probes: Vec<Wanted>) {
        let now = self.clock.now();
        let mut before = std::mem::take(&mut self.lines);
        for wanted in probes.into_iter().take(MAX_SESSIONS) {
            let Wanted { probe, withdrawn, undecided, line_is_back, least_multiplier } = wanted;
            let peer = probe.target;
            let mut line = match before.remove(&peer).filter(|line| line.serves(&probe)) {
                Some(mut line) => {
                    line.goes_on_as(probe);
                    line
                }
                None => {
                    tracing::info!(%peer, "a new BFD session");
                    BoundSession::new(probe, self.new_discriminator(), now)
                }
            };
            line.session.set_least_multiplier(least_multiplier);
            if !undecided {
                line.set_withdrawn(withdrawn, now);
            }
            if line_is_back {
                line.session.hurry();
            }
            self.lines.insert(peer, line);
        }
        let room = MAX_SESSIONS.saturating_sub(self.lines.len());
        for (peer, mut line) in before.into_iter().take(room) {
            line.unwanted.get_or_insert(now);
            line.session.set_least_multiplier(0);
            self.lines.insert(peer, line);
        }
        self.tell_at = now;
        self.keep();
    }

    fn keep(&self) {
        let probes = self.lines.values().map(|line| line.probe.clone()).collect();
        let sessions = kept::Sessions { probes, withdrawn: self.withdrawn().collect() };
        if *self.kept.borrow() != sessions {
            self.kept.send_replace(sessions);
        }
    }

    fn withdrawn(&self) -> impl Iterator<Item = IpAddr> {
        self.lines.iter().filter(|(_, line)| line.is_withdrawn()).map(|(peer, _)| *peer)
    }

    /// A random number, and not zero. Two of a few sessions never have the same.
    fn new_discriminator(&self) -> u32 {
        let random = || RandomState::new().hash_one(self.clock.now()) as u32;
        std::iter::repeat_with(random).find(|number| *number != 0).unwrap_or(1)
    }

    /// Tells the node the states if one has changed, and now and then.
    fn tell(&mut self, now: MonoMs) {
        let wanted = self.lines.values().filter(|line| line.unwanted.is_none());
        let states: BTreeMap<&ProbeId, ProbeStatus> =
            wanted.map(|line| (&line.probe.id, line.status())).collect();
        let brief = |(id, status): (&&ProbeId, &ProbeStatus)| {
            ((*id).clone(), (status.state, status.withdrawn, status.last_error.clone()))
        };
        let told: Told = states.iter().map(brief).collect();
        if told == self.told && now < self.tell_at {
            return;
        }
        for (id, (state, withdrawn, error)) in &told {
            if self.told.get(id).is_none_or(|before| (before.0, before.1) != (*state, *withdrawn)) {
                tracing::info!(probe = %id, %state, withdrawn, error, "BFD session");
            }
        }
        (self.told, self.tell_at) = (told, now.plus_ms(TELL_EVERY_MS));
        if let Some(Err(error)) = self.node.as_ref().map(|node| node.send(&states)) {
            tracing::warn!(%error, "the node does not read the states of the BFD sessions");
            self.lose_node();
        }
    }
}
