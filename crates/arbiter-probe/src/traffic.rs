//! Counts what a tunnel carries: from the child SAs of strongSwan if a probe names them, else from the tunnel's own interface.

use crate::strongswan::{Charon, StrongswanError, within};
use crate::vici::{Element, ViciError, elements, value};
use arbiter_core::policy::{Probe, ProbeKind};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

/// charon answers within milliseconds. A late answer is not worth waiting for: the next one counts the same bytes.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

/// The most SAs of one tunnel that are remembered. charon has two while it rekeys, and leaves out a busy one.
const SAS_MAX: usize = 64;

/// Bytes and packets in one direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Count {
    pub bytes: u64,
    pub packets: u64,
}

impl Count {
    /// What was added since `before`. A smaller count has begun anew.
    fn since(self, before: Self) -> Self {
        if self.bytes < before.bytes || self.packets < before.packets {
            return self;
        }
        Self { bytes: self.bytes - before.bytes, packets: self.packets - before.packets }
    }

    fn add(&mut self, more: Self) {
        self.bytes = self.bytes.saturating_add(more.bytes);
        self.packets = self.packets.saturating_add(more.packets);
    }
}

/// What came from the far end of a tunnel, and what was sent there.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Carried {
    pub received: Count,
    pub sent: Count,
}

/// What has its own counters.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Counter {
    /// A child SA, by charon's number. Its counters begin at 0.
    Sa(u64),
    Interface(String),
}

/// Adds up what a tunnel has carried since the first reading. The counters of strongSwan begin anew each time an SA is rekeyed.
#[derive(Debug, Default)]
pub struct TrafficMeter {
    known: BTreeMap<Counter, Carried>,
    total: Option<Carried>,
}

impl TrafficMeter {
    /// Reads the counters of the tunnel that these probes of one path check. `None` if nothing counts it: strongSwan does not answer, or
    /// the tunnel has no interface of its own.
    pub async fn read(&mut self, probes: &[&Probe]) -> Option<Carried> {
        let child = probes.iter().find_map(|probe| match &probe.kind {
            ProbeKind::Ipsec { child, socket } => Some((probe.target, child, socket)),
            _ => None,
        });
        let counted = match child {
            Some((target, child, socket)) => {
                let asked =
                    within(ANSWER_WITHIN, Path::new(socket), child_sas(Path::new(socket), child, target));
                asked.await.ok()?
            }
            None => probes.iter().find_map(|probe| interface(probe))?,
        };
        Some(self.count(counted))
    }

    fn count(&mut self, counted: BTreeMap<Counter, Carried>) -> Carried {
        let begins = self.total.is_none();
        let total = self.total.get_or_insert_default();
        for (counter, now) in counted {
            // What was carried before the first reading does not count. An interface may be old when it is first seen.
            let first =
                if begins || matches!(counter, Counter::Interface(_)) { now } else { Carried::default() };
            let before = self.known.insert(counter, now).unwrap_or(first);
            total.received.add(now.received.since(before.received));
            total.sent.add(now.sent.since(before.sent));
        }
        while self.known.len() > SAS_MAX {
            self.known.pop_first();
        }
        *total
    }
}

async fn child_sas(
    socket: &Path,
    child: &str,
    target: IpAddr,
) -> Result<BTreeMap<Counter, Carried>, StrongswanError> {
    let mut charon = Charon::connect(socket).await?;
    let filter = [value("noblock", "yes"), value("child", child)].concat();
    let mut counted = BTreeMap::new();
    for message in charon.list("list-sas", &filter, "list-sa").await? {
        counted.extend(counts(&message, child, target).map_err(|error| charon.unusable(error))?);
    }
    Ok(counted)
}

/// The counters of the child SAs with this name and remote host in one message:
/// `{IKE SA: {remote-host, child-sas: {CHILD-ID: {name, uniqueid, bytes-in, packets-in, bytes-out, packets-out}}}}`.
fn counts(message: &[u8], child: &str, target: IpAddr) -> Result<BTreeMap<Counter, Carried>, ViciError> {
    let mut found = BTreeMap::new();
    let mut of_ike = Vec::new();
    let (mut depth, mut remote, mut id, mut named, mut carried) = (0, None, None, true, Carried::default());
    for element in elements(message)? {
        match element {
            Element::Section(_) => {
                depth += 1;
                if depth == 3 {
                    // Before strongSwan 5.2.1 an SA has no name here, and the filter has chosen it.
                    (id, named, carried) = (None, true, Carried::default());
                }
            }
            Element::Value(key, value) => {
                let text = std::str::from_utf8(value).unwrap_or_default();
                let number = || text.parse::<u64>().unwrap_or_default();
                match (depth, key) {
                    (1, b"remote-host") => remote = text.parse::<IpAddr>().ok(),
                    (3, b"name") => named = text == child,
                    (3, b"uniqueid") => id = text.parse().ok(),
                    (3, b"bytes-in") => carried.received.bytes = number(),
                    (3, b"packets-in") => carried.received.packets = number(),
                    (3, b"bytes-out") => carried.sent.bytes = number(),
                    (3, b"packets-out") => carried.sent.packets = number(),
                    _ => {}
                }
            }
            Element::SectionEnd => {
                if depth == 3 && named {
                    of_ike.extend(id.map(|id| (Counter::Sa(id), carried)));
                }
                if depth == 1 {
                    let ours = std::mem::take(&mut of_ike);
                    found.extend(ours.into_iter().filter(|_| remote == Some(target)));
                    remote = None;
                }
                depth -= 1;
            }
            Element::List | Element::Item(_) => {}
        }
    }
    Ok(found)
}

/// The counters of the interface through which the kernel sends this probe, if it is not the one of the default route: then other traffic
/// uses it too.
fn interface(probe: &Probe) -> Option<BTreeMap<Counter, Carried>> {
    let read = |file: &str| std::fs::read_to_string(file).unwrap_or_default();
    let name = match (&probe.interface, probe.target) {
        (Some(name), _) => name.clone(),
        (None, IpAddr::V4(target)) => tunnel_interface(&read("/proc/net/route"), u32::from(target))?,
        // The kernel shows the routes of IPv6 in another form. There, `interface` of the probe names the tunnel's.
        (None, IpAddr::V6(_)) => return None,
    };
    let carried = interface_counts(&read("/proc/net/dev"), &name)?;
    Some(BTreeMap::from([(Counter::Interface(name), carried)]))
}

/// The interface of the most specific route to the address, unless it is also that of a default route. The table has the columns `Iface`,
/// `Destination`, `Gateway`, `Flags`, `RefCnt`, `Use`, `Metric`, `Mask`; the addresses are in the byte order of the host.
fn tunnel_interface(table: &str, target: u32) -> Option<String> {
    let number =
        |text: &str| u32::from_str_radix(text, 16).ok().map(|raw| u32::from_be_bytes(raw.to_ne_bytes()));
    let routes = table.lines().skip(1).filter_map(|line| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        Some((number(columns.get(7)?)?, number(columns.get(1)?)?, *columns.first()?))
    });
    let routes: Vec<(u32, u32, &str)> = routes.collect();
    let fits = routes.iter().filter(|(mask, destination, _)| target & mask == *destination);
    let (_, _, name) = fits.max_by_key(|(mask, _, _)| *mask)?;
    let is_default = routes.iter().any(|(mask, _, of)| *mask == 0 && of == name);
    (!is_default && *name != "lo").then(|| (*name).to_owned())
}

/// After the name and a colon come eight numbers of what was received, and eight of what was sent: first the bytes, then the packets.
fn interface_counts(table: &str, name: &str) -> Option<Carried> {
    let of_name = |line: &str| {
        let (found, numbers) = line.split_once(':')?;
        (found.trim() == name).then(|| numbers.split_whitespace().map(|number| number.parse().ok()).collect())
    };
    let numbers: Vec<Option<u64>> = table.lines().find_map(of_name)?;
    let count = |at: usize| Some(Count { bytes: (*numbers.get(at)?)?, packets: (*numbers.get(at + 1)?)? });
    Some(Carried { received: count(0)?, sent: count(8)? })
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn both(bytes: u64) -> Carried {
        let (received, sent) =
            (Count { bytes, packets: bytes / 100 }, Count { bytes: 2 * bytes, packets: bytes / 50 });
        Carried { received, sent }
    }

    #[test]
    fn nothing_is_lost_or_counted_twice_when_an_sa_is_rekeyed() {
        let mut meter = TrafficMeter::default();
        let mut count = |sas: &[(u64, u64)]| {
            meter.count(sas.iter().map(|(id, bytes)| (Counter::Sa(*id), both(*bytes))).collect())
        };
        assert_eq!(count(&[(1, 5_000)]), both(0), "carried before this process began");
        assert_eq!(count(&[(1, 6_000)]), both(1_000));
        assert_eq!(count(&[(1, 6_500), (2, 300)]), both(1_800), "the old SA still receives");
        assert_eq!(count(&[(2, 700)]), both(2_200));
        assert_eq!(count(&[]), both(2_200), "charon leaves out a busy SA");
        assert_eq!(count(&[(2, 800)]), both(2_300));
        assert_eq!(count(&[(1, 100)]), both(2_400), "charon was restarted and counts its SAs from 1 again");
    }

    #[test]
    fn an_interface_counts_from_when_it_is_first_seen() {
        let mut meter = TrafficMeter::default();
        let mut count =
            |name: &str, bytes| meter.count([(Counter::Interface(name.to_owned()), both(bytes))].into());
        assert_eq!(count("ipsec1", 9_000), both(0));
        assert_eq!(count("ipsec1", 9_100), both(100));
        assert_eq!(count("ipsec2", 7_000), both(100));
        assert_eq!(count("ipsec2", 50), both(150), "it was made anew");
    }

    #[test]
    fn only_an_interface_of_the_tunnel_alone_counts() {
        let line = |name: &str, destination: [u8; 4], mask: [u8; 4]| {
            let raw = |address| u32::from_ne_bytes(address);
            format!("{name}\t{:08X}\t00000000\t0001\t0\t0\t0\t{:08X}\t0\t0\t0\n", raw(destination), raw(mask))
        };
        let table = ["Iface\tDestination\n".to_owned(), line("eth0", [0; 4], [0; 4])];
        let table = table.concat()
            + &line("eth0", [172, 16, 1, 0], [255, 255, 255, 0])
            + &line("ipsec1", [169, 254, 100, 0], [255, 255, 255, 252]);
        let of = |address: [u8; 4]| tunnel_interface(&table, u32::from_be_bytes(address));
        assert_eq!(of([169, 254, 100, 1]), Some("ipsec1".to_owned()));
        assert_eq!([of([172, 16, 1, 9]), of([10, 10, 0, 1])], [None, None], "other traffic uses it too");
        assert_eq!(tunnel_interface("", 0), None);
        let counts = "Inter-| Receive\n    lo: 1 2 0 0 0 0 0 0 1 2 0 0 0 0 0 0\nipsec1:100 1 0 0 0 0 0 0 200 2 0 0 0 0 0 0\n";
        assert_eq!(interface_counts(counts, "ipsec1"), Some(both(100)));
        assert_eq!(
            [interface_counts(counts, "ipsec"), interface_counts("ipsec1: 1", "ipsec1")],
            [None, None]
        );
    }
}
