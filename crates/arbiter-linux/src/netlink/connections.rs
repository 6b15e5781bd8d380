//! The connections whose source address the kernel translates, as `conntrack -L --src-nat` shows them.

use super::request::exchange;
use super::run;
use crate::kernel::KernelError;
use nix::libc::NETLINK_NETFILTER;
use rtnetlink::packet_core::{NLM_F_DUMP, NLM_F_REQUEST, NlasIterator};
use rtnetlink::sys::Socket;
use rustix::io::Errno;
use std::io;
use std::net::Ipv4Addr;

/// From `nfnetlink_conntrack.h`: the request `IPCTNL_MSG_CT_GET`, and the attributes `CTA_STATUS` and `CTA_STATUS_MASK`.
const GET: u16 = 0x0101;
const STATUS: u16 = 3;
const STATUS_MASK: u16 = 26;

/// The attributes in which the destination is nested: `CTA_TUPLE_ORIG`, `CTA_TUPLE_IP`, `CTA_IP_V4_DST`.
const DESTINATION: [u16; 3] = [1, 1, 2];

/// The bit `IPS_SRC_NAT` of the status.
const SOURCE_TRANSLATED: u32 = 16;

/// `struct nfgenmsg`, for IPv4.
const FAMILY: [u8; 4] = [2, 0, 0, 0];

/// So many connections are read, in some milliseconds. A detour waits for this.
const CONNECTIONS_MAX: usize = 10_000;

/// The destination of a connection whose source is translated, if it is a wanted one.
pub(crate) async fn translated(
    is_wanted: impl Fn(Ipv4Addr) -> bool + Send + 'static,
) -> Result<Option<Ipv4Addr>, KernelError> {
    run("reading the kernel's connections", move || {
        let (mut found, mut count) = (None, 0);
        let each = |message: &[u8]| {
            found = destination(message).filter(|to| is_wanted(*to));
            count += 1;
            if found.is_some() || count >= CONNECTIONS_MAX {
                Err(io::ErrorKind::Interrupted.into())
            } else {
                Ok(())
            }
        };
        match Socket::new(NETLINK_NETFILTER).and_then(|socket| exchange(&socket, &request(), each)) {
            Err(error) if error.kind() != io::ErrorKind::Interrupted && !tracks_nothing(&error) => Err(error),
            _ => Ok(found),
        }
    })
    .await
}

/// Whether the kernel has no connection tracking. Without it, there is no masquerading either.
fn tracks_nothing(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::PROTONOSUPPORT | Errno::OPNOTSUPP | Errno::INVAL))
}

/// Since Linux 5.15 the kernel leaves out the other connections itself.
fn request() -> Vec<u8> {
    let attribute = |kind: u16| {
        [&8_u16.to_ne_bytes()[..], &kind.to_ne_bytes(), &SOURCE_TRANSLATED.to_be_bytes()].concat()
    };
    let flags = NLM_F_REQUEST | NLM_F_DUMP;
    // The header has the length of all this, and a sequence number and a port that may be zero.
    let header = [&36_u32.to_ne_bytes()[..], &GET.to_ne_bytes(), &flags.to_ne_bytes(), &[0; 8]].concat();
    [header, FAMILY.to_vec(), attribute(STATUS), attribute(STATUS_MASK)].concat()
}

/// `None` if the source of this connection stays as it is.
fn destination(message: &[u8]) -> Option<Ipv4Addr> {
    let value = |attributes: &[u8], kind: &u16| {
        let found = NlasIterator::new(attributes).ok()?.find(|attribute| attribute.kind_bare() == *kind)?;
        Some(found.value().to_vec())
    };
    let attributes = message.get(FAMILY.len()..)?;
    let status = u32::from_be_bytes(value(attributes, &STATUS)?.try_into().ok()?);
    let address = DESTINATION.iter().try_fold(attributes.to_vec(), |outer, kind| value(&outer, kind))?;
    let address = <[u8; 4]>::try_from(address).ok()?;
    (status & SOURCE_TRANSLATED != 0).then(|| address.into())
}
