//! The prober with real sockets on loopback.

#[cfg(test)]
mod charon;
mod ipsec;
#[cfg(test)]
mod namespaced;
#[cfg(test)]
mod negotiation;
mod stall;
// The mark tells clippy that the helpers in this module are test code.
#[cfg(test)]
mod support;
mod tcp;
