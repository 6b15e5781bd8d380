//! The prober with real sockets on loopback.

#[cfg(test)]
mod bfd;
#[cfg(test)]
mod charon;
mod icmp;
mod ipsec;
mod load;
#[cfg(test)]
mod negotiation;
#[cfg(test)]
mod own_network;
#[cfg(test)]
mod permission;
mod stall;
// The mark tells clippy that the helpers in this module are test code.
#[cfg(test)]
mod support;
mod tcp;
