//! Why reports do not reach a peer. A silent node can't say what is wrong, but the nodes that try to reach it see an error.

use crate::causes::{causes, innermost};
use arbiter_control::Snapshot;
use arbiter_core::health::{Alarm, Code};
use arbiter_core::ids::NodeId;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use tonic::Status;

/// Longer errors are cut to this many characters: a peer can send a long message.
const MESSAGE_CHARS: usize = 400;

/// Why reports to one peer fail.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Reason {
    message: String,
    /// What to do, if the usual remedy of the alarm would mislead.
    remedy: Option<&'static str>,
}

/// The last error for each peer that does not accept reports. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct SendErrors(Arc<Mutex<BTreeMap<NodeId, Reason>>>);

impl SendErrors {
    fn with<T>(&self, f: impl FnOnce(&mut BTreeMap<NodeId, Reason>) -> T) -> T {
        f(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The peer accepts reports.
    pub fn reached(&self, peer: NodeId) {
        self.with(|reasons| reasons.remove(&peer));
    }

    /// A stream to the peer has failed, or could not be opened.
    pub fn failed(&self, peer: NodeId, error: &Status) {
        let message = innermost(error).chars().take(MESSAGE_CHARS).collect();
        let reason = Reason { message, remedy: remedy(error) };
        self.with(|reasons| reasons.insert(peer, reason));
    }

    /// Adds the reason to the alarm `node-silent` of each peer.
    pub fn explain_in(&self, snapshot: &mut Snapshot) {
        let policy = &snapshot.state.policy;
        let reasons = self.with(|reasons| reasons.clone());
        for (peer, Reason { message, remedy }) in reasons {
            let name = policy.node_name(peer);
            let silent = |alarm: &&mut Alarm| alarm.code == Code::NodeSilent && alarm.subject == name;
            let Some(alarm) = snapshot.alarms.iter_mut().find(silent) else { continue };
            alarm.detail = format!("{}; reports to it fail: {message}", alarm.detail);
            if let Err(refusal) = snapshot.state.has_say(peer) {
                alarm.remedy = Some(refusal.to_string());
            } else if let Some(remedy) = remedy {
                alarm.remedy = Some(remedy.to_owned());
            }
        }
    }
}

fn remedy(error: &Status) -> Option<&'static str> {
    // An error of the kernel has a number; a refused certificate has none.
    let refuses_certificate =
        |cause: &io::Error| cause.kind() == io::ErrorKind::PermissionDenied && cause.raw_os_error().is_none();
    if causes(error).filter_map(|cause| cause.downcast_ref()).any(refuses_certificate) {
        return Some("replace the certificate that the error names; this needs no restart");
    }
    let peer_refuses = error.code() == tonic::Code::FailedPrecondition;
    peer_refuses.then_some("arbiterd runs on that node but can't join the cluster: its error says why")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn by_io(error: io::Error) -> Status {
        Status::from_error(Box::new(error))
    }

    #[test]
    fn the_remedy_fits_the_reason() {
        let refused = by_io(io::Error::new(io::ErrorKind::PermissionDenied, "it expired 3 days ago"));
        assert!(remedy(&refused).is_some_and(|remedy| remedy.contains("certificate")));
        let refuses = Status::failed_precondition("this disk is not the one recorded");
        assert!(remedy(&refuses).is_some_and(|remedy| remedy.contains("its error says why")));
        // Blocked by a firewall on this host: also a permission error, but not of a certificate.
        assert_eq!(remedy(&by_io(io::Error::from_raw_os_error(1))), None);
        assert_eq!(remedy(&by_io(io::ErrorKind::ConnectionRefused.into())), None);
    }
}
