//! Lets guards be switched off in development builds, and in no others (`src/planted.rs`).

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if env::var("PROFILE").as_deref() == Ok("debug") {
        println!("cargo::rustc-cfg=planted");
    } else if env::var_os("CARGO_CFG_PLANTED").is_some() {
        println!("cargo::error=`--cfg planted` is only for development builds: remove it from RUSTFLAGS");
    }
}
