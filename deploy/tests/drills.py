"""The steps of `production.py` with `arbiterctl drill`."""

import json
import re

from installation import Installation, expect
from systems import until


def places(site: Installation) -> tuple:
    """All that a drill must put back."""
    routes = [(it["id"], it["committed"], it["pinned"]) for it in site.answer("routes")["routes"]]
    return sorted(routes), site.target(), site.vpc.addresses


def drill(site: Installation, subject: str, code: int):
    before = places(site)
    change = f"s/private-1/{subject} --yes -o json >drill.json \\&\\& echo 0 || echo $?/"
    ended, said = int(site.follow("5. The drill", change)), (site.folder / "drill.json").read_text()
    expect(f"the exit code after {said}", ended, code)
    answer = json.loads(said)
    expect("passed, and a reason", (answer["passed"], bool(answer["failure"])), (code == 0, code != 0))
    if code == 0:
        expect("the moves", [it["to"] for it in answer["moves"]], ["tunnel-2", "tunnel-1"])
    site.notes.append(answer["failure"] or ", ".join(f"{it['to']} carried after {it['flows_ms']} ms" for it in answer["moves"]))
    until(30, lambda: expect("after the drill", places(site), before) and site.way() == "router-1")


def spoil_key(site: Installation, gateway: str):
    [file] = (site.systems[gateway].root / "etc/swanctl/conf.d").glob("*-secret.conf")
    file.write_text(re.sub(r"secret = .*", 'secret = "not the key of the router"', file.read_text()))
    site.systems[gateway].inside("systemctl", "restart", "strongswan")


def drill_passes_and_loses_no_packet(site: Installation):
    with site.no_loss_in_the_tunnels():
        drill(site, "private-1", 0)


def drill_fails_if_the_second_tunnel_has_a_wrong_key(site: Installation):
    with site.no_loss_in_the_tunnels():
        spoil_key(site, "gateway-2")
        until(30, lambda: site.answer("explain tunnel-2")["path"]["verdict"] == "down")
        drill(site, "private-1", 1)


def drill_of_the_address(site: Installation, code: int):
    with site.packets() as seen:
        drill(site, "public", code)
    site.notes.append(f"the private host had no answer for {seen.gap:.1f} s")


def drill_of_the_address_passes(site: Installation):
    drill_of_the_address(site, 0)


def drill_fails_with_a_standby_whose_key_is_wrong_and_puts_the_address_back(site: Installation):
    [standby] = [it["node"] for it in site.answer("status")["gateways"] if it["standby"]]
    spoil_key(site, standby)
    drill_of_the_address(site, 1)
    journal = site.systems[standby].inside("journalctl", "--no-pager", "-u", "strongswan")
    expect("the router has refused the key", "AUTHENTICATION_FAILED" in journal, True)
