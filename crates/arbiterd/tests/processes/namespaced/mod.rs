//! Tests that change the network, the disks or the system calls of nodes. Each runs in namespaces of its own.

mod faulty_disk;
mod forwarding;
mod full_disk;
mod join;
mod listen;
mod mtu;
mod name_servers;
mod sandbox;
