"""docs/quick-start.md. Its result is the installation on which all other procedures run."""

import re
import tomllib

from installation import PACKAGE, Installation, webhook
from lab import ENDPOINT, GATEWAYS, HOME, NODES, SITE
from page import Section, section
from procedure import Failed, Group, expect, expect_words, procedure, until

SECTIONS = [f"quick-start#{number}." for number in (1, 2, 3, 4)]

# It has the settings and the name of the real one. If the other gateway is silent, it takes that one's route.
OLD_SCRIPT = """#!/bin/sh
VPN_ID={other}
VPN_RT_ID={other_table}
My_RT_ID={table}
Remote_IP=169.254.{number}00.1
while sleep 2; do
    ping -c 5 -W 2 {other_address} >/dev/null ||
        curl -sS --aws-sigv4 aws:amz:cn-north-1:ec2 --user AKIDBYHAND:script {endpoint} -d Version=2016-11-15 \\
            -d Action=ReplaceRoute -d RouteTableId=$VPN_RT_ID -d DestinationCidrBlock={site} -d NetworkInterfaceId={interface}
done
"""
RC_LOCAL = "#!/bin/sh -e\n/opt/vpn_monitor.sh >>/var/log/vpn_monitor.log 2>&1 &\n"


def hosts_of(command: str) -> list[dict[str, str]]:
    """The page says for which hosts a line is typed."""
    if "NODE" in command:
        return [{"NODE": node} for node in NODES]
    if "GATEWAY" in command:
        return [{"GATEWAY": gateway} for gateway in GATEWAYS]
    return [{}]


def start_old_scripts(site: Installation):
    tables = {table["tags"]["Name"]: table["id"] for table in site.lab.ec2("world")["tables"].values()}
    for number, other_number in (1, 2), (2, 1):
        gateway, other = f"strongswan-{number}", site.lab.instance(f"strongswan-{other_number}")
        own = {"number": number, "table": tables[f"private-{number}"], "interface": site.lab.interface(gateway)["id"]}
        others = {"other": other["id"], "other_address": other["private_ip"], "other_table": tables[f"private-{other_number}"]}

        site.until_booted(gateway)
        site.write(gateway, "/opt/vpn_monitor.sh", OLD_SCRIPT.format(endpoint=ENDPOINT, site=SITE, **own, **others))
        site.write(gateway, "/etc/rc.local", RC_LOCAL)
        site.run(gateway, "chmod 755 /opt/vpn_monitor.sh /etc/rc.local && systemctl start rc-local")


def prepare_aws(site: Installation, page: Section, has_site_host: bool):
    site.leave_out(page.command("apt install"), "the laptop has the programs of the build")
    copy = page.command("cat /opt")
    for gateway in hosts_of(copy):
        site.type(copy, replace=gateway)

    init = page.command("arbiterd init")
    without = {} if has_site_host else {re.search(r" --site-host \S+", init)[0]: " --no-site-host"}
    with site.lab.no_change():
        site.type(init, replace={"gateway-": "strongswan-"} | without)

    site.leave_out(page.command("sh aws.sh"), "it needs IAM, so the lab sets the tags and launches the witness. test_aws_script.py runs it")
    site.lab.ask("prepare-aws")
    witness = tomllib.loads((site.home / "cluster.toml").read_text())["node"][-1]
    expect("the witness's address", witness["address"], f"{site.lab.instance('witness')['private_ip']}:7400")
    site.until_booted("witness")


def join(site: Installation, page: Section):
    for command in page.commands():
        for node in hosts_of(command):
            screen = site.type(command, replace=node)
            expect("the warnings of `join`", re.findall(r"^warning.*", screen, re.MULTILINE), [])

    until("the voters", site.voters, sorted(NODES))
    expect("the mode", site.status()["mode"], "observe")


def add_bfd(site: Installation):
    page = section("bfd#Set it up")
    for gateway in GATEWAYS:
        site.type(page.command("systemctl enable"), gateway)
    second = page.toml().replace("-1", "-2").replace(".100.", ".200.")
    site.edit_policy(appended=f"{page.toml()}\n{second}")
    site.lab.until_packets_flow()


def process_of_script(doctor: str, gateway: str) -> str:
    """As a reader finds it."""
    found = re.search(rf"{gateway}\b(?:(?!strongswan-).)*?vpn_monitor.sh is process (\d+)", " ".join(doctor.split()))
    if not found:
        raise Failed(f"the process of the script on {gateway} is not in:\n{doctor}")
    return found[1]


def findings(site: Installation) -> set[str]:
    return {finding["code"] for finding in site.answer("doctor")["findings"]}


def result_of_drill(has_site_host: bool, has_bfd: bool) -> str:
    if has_bfd:
        return "passed"
    return "the route has moved, but" if has_site_host else "passed, but unverified"


def switch_over(site: Installation, page: Section, drill: str):
    doctor = site.type(page.command("doctor"))
    for gateway in GATEWAYS:
        site.type(page.command("kill PID"), replace={"GATEWAY": gateway, "PID": process_of_script(doctor, gateway)})

    # The result of a preflight check is reused for some seconds, and a new cluster waits as long. No person types that fast.
    until("doctor finds a script", lambda: "script-runs" in findings(site), False)
    until("the cluster is new", lambda: "new-cluster" in site.alarms(), False)
    expect("the changes in observe mode", site.lab.changes(), [])

    expect_words(site.type(page.command("mode act")), drill)
    expect("the mode", site.status()["mode"], "act")
    expect("the calls of the drill", [call["action"] for call in site.lab.changes()], ["ReplaceRoute"] * 2)


def install(site: Installation, has_site_host: bool, has_bfd: bool):
    preparing, joining, alerting, switching = map(section, SECTIONS)
    site.home.mkdir(parents=True, exist_ok=True)
    site.make_package(PACKAGE)
    start_old_scripts(site)

    prepare_aws(site, preparing, has_site_host)
    if has_bfd:
        join(site, joining)
        add_bfd(site)
    else:
        site.lab.until_packets_flow()
        with site.lab.no_loss():
            join(site, joining)

    with site.lab.no_loss():
        site.type(alerting.command("notify add"), answers=webhook("slack"))
        expect("test messages have arrived", bool(site.lab.alerts()), True)
        switch_over(site, switching, result_of_drill(has_site_host, has_bfd))

    expect("the routes in EC2", site.lab.routes(), HOME)
    site.until_whole()


@procedure(Group.QUICK)
def init_without_scripts(site: Installation):
    """It must find what the scripts said. The files are those of another person, and no host uses them."""
    page = section(SECTIONS[0])
    init = page.command("arbiterd init")
    scripts = re.search(r"--script( \S+\.sh)+", init)[0]
    with site.lab.no_change():
        site.type(init, "second@laptop", replace={scripts: page.command("--far-end"), "gateway-": "strongswan-"})

    with_scripts, without = (tomllib.loads((site.home.parent / person / "cluster.toml").read_text()) for person in ("admin", "second"))
    for key in "gateway", "path", "route", "probe":
        expect(f"[[{key}]]", without[key], with_scripts[key])
    expect("restarts are off", "remediation" in without, False)


def is_active(site: Installation, host: str, unit: str) -> bool:
    return site.attempt(host, f"systemctl is-active {unit}").returncode == 0


@procedure(Group.QUICK, "quick-start#Next steps")
def next_steps(site: Installation, page: Section):
    site.type_doctor(page.command("arbiterctl doctor"))
    expect("what is missing", {"restarts", "bfd"} - {missing["name"] for missing in site.answer("doctor")["missing"]}, set())

    for gateway in GATEWAYS:
        expect(f"the old script on {gateway}", site.attempt(gateway, "pgrep -x vpn_monitor.sh").stdout, "")
        site.run(gateway, "timeout 10 /opt/vpn_monitor.sh")
        for unit in "arbiterd", "arbiterd-inject", "arbiterd-policy.path", "detour":
            expect(f"{unit} runs on {gateway}", is_active(site, gateway, unit), True)

    # The routers know nothing of the link.
    for gateway, other_router in zip(GATEWAYS, ["169.254.200.1", "169.254.100.1"], strict=True):
        site.run(gateway, f"ping -c 1 -w 20 -I detour {other_router}")


@procedure(Group.QUICK, "quick-start#Uninstall", is_last=True)
def uninstall(site: Installation, page: Section):
    with site.lab.no_loss(), site.lab.no_change():
        for command in page.commands():
            if "aws.sh" in command:
                site.leave_out(command, "it needs IAM. test_aws_script.py runs it")
                continue
            for host in hosts_of(command):
                site.type(command, replace=host)

    for node in NODES:
        left = "ls -d /etc/arbiter /var/lib/route-arbiter*; pgrep -a arbiterd; getent passwd arbiter; ip -o link | grep -E 'arbiter|detour'"
        expect(f"what is left on {node}", site.attempt(node, left).stdout, "")
    for gateway in GATEWAYS:
        expect(f"the exit code of the old script on {gateway}", site.attempt(gateway, "timeout 1 /opt/vpn_monitor.sh").returncode, 124)
