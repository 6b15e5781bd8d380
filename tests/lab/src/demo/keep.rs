//! Commands to try with a cluster that is left running.

use super::environment::Environment;
use crate::reference::{GATEWAY_1, GATEWAY_2, Node};
use crate::world::ON_PREMISES;
use std::path::Path;

/// The commands, ready to be copied.
pub(super) fn commands(env: &Environment, bin_dir: &Path) -> String {
    let ctl = bin_dir.join("arbiterctl");
    let ctl = ctl.display();
    let lab = format!("{}/_lab", env.endpoint.url());
    let (table, elsewhere) = (GATEWAY_1.table, GATEWAY_2.interface);
    let witness_log = env.launcher.log(Node::Witness);
    format!(
        "\nThe cluster keeps running until Ctrl-C. Its page shows what happens: http://{page}/\n\
         Try these commands in another terminal:\n\n\
         export XDG_CONFIG_HOME={contexts}\n\
         {ctl} status\n\
         {ctl} explain private-1\n\
         {ctl} history\n\n\
         # Move a route as a person would in the AWS console. Route Arbiter restores it after 5 s (2 min by default).\n\
         curl -s {lab}/routes -d '{{\"table\":\"{table}\",\"destination\":\"{ON_PREMISES}\",\"target\":\"{elsewhere}\"}}'\n\
         # Move it with the operators' command. Now it stays there.\n\
         {ctl} switchover private-1 tunnel-2 --yes\n\
         # Show every EC2 call that changes something:\n\
         curl -s '{lab}/calls?mutating=true'\n\
         # Follow the log of a node:\n\
         tail -f {log}",
        page = env.addresses.status_port(Node::Witness),
        contexts = env.admin.home.join(".config").display(),
        log = witness_log.display(),
    )
}
