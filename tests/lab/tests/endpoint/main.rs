//! Tests of the endpoint over HTTP.

mod accounts;
mod addresses;
mod client;
mod control;
mod describe;
mod faulty;
mod mutate;
mod permissions;
mod recovery;
mod tags;
