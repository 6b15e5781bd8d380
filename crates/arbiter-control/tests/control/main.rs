//! Tests of the control loop with a simulated log, EC2 and network. They cover the rules for calls, and whole incidents.

mod announced;
mod batches;
mod clocks;
mod detours;
mod dispatch;
mod drift_war;
mod endings;
mod examinations;
mod following;
mod gateways;
mod half_bad;
mod held;
mod leadership;
mod lines;
mod overload;
mod pause;
mod reconcile;
mod reports;
mod restarts;
mod routes;
mod stalls;
mod tenure;
mod traffic;
mod versions;
mod world;
