"""What happens to a cluster while it is recorded."""

from .cluster import Cluster, ask_ec2, until

# The nodes take a snapshot after 500 entries. Theirs are not all at the same index.
SNAPSHOT_BY_INDEX = 530


def use_all_features(cluster: Cluster) -> None:
    """Ends with all routes at home, under the first policy."""
    fail_over(cluster)
    move_by_hand(cluster)
    restart_gateway(cluster)
    change_policy(cluster)

    if cluster.release.rules >= 7:
        until("a drill", lambda: cluster.attempt("drill private-2 --yes").returncode in (0, 3))
        owner = " --owner patches" if cluster.release.rules >= 8 else ""
        cluster.command(f"may-go strongswan-1 --reason patches --wait --yes{owner}")
        cluster.command(f"may-go strongswan-1 --done --yes{owner}")
    if cluster.release.rules >= 8:
        leaver = f"leaver-{cluster.status()['policy_version']}"
        cluster.command(f"access revoke {leaver} --yes")
    until("all routes at home", cluster.is_home)


def fail_over(cluster: Cluster) -> None:
    cluster.site.set_reachable("tunnel-1", False)
    cluster.until_on("private-1", "tunnel-2")
    if cluster.release.rules >= 6:
        until("a recorded problem", lambda: '"problem' in cluster.command("history --limit 5 -o json"))
    cluster.site.set_reachable("tunnel-1", True)
    until("the failback", cluster.is_home)

    ask_ec2("routes", {"table": "rtb-4b8f522f", "destination": "10.10.0.0/16", "target": "igw-0a1b2c3d"})
    until("the repair of the drift", lambda: "drift-repair" in cluster.command("history --limit 15 -o json"))
    until("the repaired route", cluster.is_home)


def move_by_hand(cluster: Cluster) -> None:
    limit = " --for 1h" if cluster.release.rules >= 2 else ""
    for command, route, path, undo in [
        (f"drain strongswan-1 --reason kernel{limit}", "private-1", "tunnel-2", "undrain strongswan-1"),
        ("pin private-2 tunnel-1", "private-2", "tunnel-1", "unpin private-2"),
        ("switchover private-1 tunnel-2", "private-1", "tunnel-2", "switchover private-1 tunnel-1"),
    ]:
        cluster.command(f"{command} --yes")
        cluster.until_on(route, path)
        cluster.command(f"{undo} --yes")
        until(f"the end of `{command}`", cluster.is_home)


def restart_gateway(cluster: Cluster) -> None:
    until("a restart", lambda: cluster.attempt("gateway restart strongswan-2 --reason leak --yes").returncode == 0)
    until("its end", lambda: "remediation-ended" in cluster.command("history --limit 8 -o json"))
    until("the routes after the restart", cluster.is_home)


def change_policy(cluster: Cluster) -> None:
    cluster.command("pause --reason routers --for 1h --yes")
    for name in ["with-other-targets.toml", "with-tunnels.toml", "cluster.toml"]:
        cluster.apply(name)
    cluster.command("resume --yes")
    # 0.1.0 often gives no answer to this.
    cluster.attempt("handover strongswan-2" + (" --yes" if cluster.release.rules >= 2 else ""))
    until("a leader after the handover", cluster.is_home)


def fill_log(cluster: Cluster) -> None:
    while cluster.status()["answered"]["applied"] < SNAPSHOT_BY_INDEX:
        for _ in range(20):
            cluster.command("unpin private-1 --yes")


def leave_orders(cluster: Cluster) -> None:
    cluster.apply("with-tunnels.toml")
    cluster.command("pin private-2 tunnel-2 --yes")
    if cluster.release.rules >= 7:
        cluster.command("may-go witness --reason patches --wait --yes")


def crash_during_call(cluster: Cluster) -> None:
    ask_ec2("faults", {"scope": {"action": "ReplaceRoute"}, "effect": {"kind": "lose-reply", "silence": "hang"}})
    cluster.site.set_reachable("tunnel-1", False)
    until("an unsettled call", lambda: bool(cluster.status().get("unsettled")))
    cluster.kill()
