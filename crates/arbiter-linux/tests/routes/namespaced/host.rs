//! The host that a test has in its namespaces.

use arbiter_isolation::execute;

pub fn ip(line: &str) -> String {
    execute("ip", &line.split(' ').collect::<Vec<_>>())
}

/// Creates the interfaces to both routers.
pub fn cables() {
    for n in [1, 2] {
        ip(&format!("link add lan{n} type veth peer name far{n}"));
        ip(&format!("addr add 10.10.{n}.1/24 dev lan{n}"));
        ip(&format!("link set lan{n} up"));
        ip(&format!("link set far{n} up"));
    }
}

/// Runs on one thread, as the slowest machine does.
pub fn run(test: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(test);
}
