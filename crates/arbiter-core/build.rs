//! Refuses a release build in which guards can be switched off (`src/planted.rs`).

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if env::var_os("CARGO_CFG_PLANTED").is_some() && env::var("PROFILE").as_deref() != Ok("debug") {
        println!("cargo::error=`--cfg planted` is only for development builds: remove it from RUSTFLAGS");
    }
}
