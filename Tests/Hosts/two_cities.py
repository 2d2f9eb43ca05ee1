"""Two cities with three datacenters, by the commands of Docs/Guides/SurviveACity.md."""

import json
import time
from pathlib import Path

from commands import Failure, eventually
from figures import Figure, Figures, command, errors, losses, pause
from hosts import Hosts
from writer import Writer

TOPOLOGY = Path(__file__).parents[2] / "deploy/topologies/two-cities-three-dcs.json"
PLACES = [f"{node['city']}/{node['dc']}" for node in json.loads(TOPOLOGY.read_text())["nodes"]]
MAIN, REMOTE = "shanghai", "beijing"
ALTER = "keyspace", "alter", "default"
LIFT, RESTORE = (*ALTER, "--ack", "majority", "--force"), (*ALTER, "--ack", "city")


def prepare(hosts: Hosts) -> Writer:
    policy = *RESTORE, "--replicas", 5, "--home", f"={MAIN}/sh1"
    eventually(lambda: hosts.tenon(*policy), what="the rule holds", despite=(Failure,), pause=1)

    def is_placed() -> bool:
        hosts.tenon("topology", "check")
        (tablet,) = hosts.tablets("default")
        return tablet["state"] == "settled" and hosts.places.get(tablet["leader"]) == [MAIN, "sh1"]

    eventually(is_placed, what="the home leads", despite=(Failure,), pause=0.5)
    return Writer(hosts)


def warnings(hosts: Hosts, expected: int) -> Figure:
    text = hosts.run("tenon", "status", status=None).stdout
    return Figure("warnings about the rule", text.count("is LIFTED"), expected, expected)


def planned(hosts: Hosts, writer: Writer, *words: object) -> Figures:
    begin = time.monotonic()
    yield command(hosts, *words)
    yield Figure("seconds without writes", writer.longest_pause(begin), 0.3, is_target=True)


def writes_without_remote_site(hosts: Hosts, writer: Writer) -> Figure:
    hosts.network.cut(REMOTE)
    begin = time.monotonic()
    time.sleep(6)
    count = sum(write.begin > begin for write in writer.writes)
    return Figure("writes that one city has acknowledged", count, most=0)


def switch_over(scale: float) -> Figures:
    """The remote city takes over, the main city is switched off, and returns."""
    with Hosts(PLACES) as hosts:
        writer = prepare(hosts)
        yield command(hosts, *LIFT)
        yield from planned(hosts, writer, "site", "drain", MAIN, "--voters")
        hosts.kill(*hosts.nodes_in(MAIN))
        yield pause(writer, max(6, 20 * scale))
        yield command(hosts, "access", "grant", "clerk", "auditor")
        for node in hosts.nodes_in(MAIN):
            hosts.serve(node)
        yield from planned(hosts, writer, "site", "undrain", MAIN)
        yield from planned(hosts, writer, *RESTORE)
        yield command(hosts, "topology", "check")
        yield errors(writer)
        yield from losses(hosts, writer)


def remote_lost(scale: float) -> Figures:
    """The operator lifts the rule while the remote site is silent, and restores it afterwards."""
    with Hosts(PLACES) as hosts:
        writer = prepare(hosts)
        yield writes_without_remote_site(hosts, writer)
        yield command(hosts, *LIFT)
        writer.await_writes(round(600 * scale))
        yield warnings(hosts, 1)
        hosts.network.heal()
        hosts.await_ready()
        yield from planned(hosts, writer, *RESTORE)
        yield warnings(hosts, 0)
        records = hosts.tenon("audit", "list").count("--ack majority --force")
        yield Figure("audit records of the lift", records, least=1)
        yield writes_without_remote_site(hosts, writer)
        hosts.network.heal()
        yield from losses(hosts, writer)


def main_destroyed(scale: float) -> Figures:
    """The line fails first, so only the rule keeps the main city from writing alone."""
    with Hosts(PLACES) as hosts:
        writer = prepare(hosts)
        writer.await_writes(round(600 * scale))
        yield writes_without_remote_site(hosts, writer)
        hosts.kill(*hosts.places)
        hosts.network.heal()
        survivors, lost = hosts.nodes_in(REMOTE), ",".join(hosts.nodes_in(MAIN))
        for node in survivors:
            hosts.run("tenon", "recover", "inspect", "--data", node, "--out", f"{node}.json")
        reports = [f"{node}.json" for node in survivors]
        hosts.run("tenon", "recover", "plan", *reports, "--lost", lost, "--out", "plan.json")
        plan = json.loads((hosts.folder / "plan.json").read_text())
        complete = sum(tablet["completeUnlessLifted"] for tablet in plan["tablets"])
        yield Figure("tablets for which the plan states no loss", complete, 1, 1)
        confirmed = "plan.json", "--confirm", plan["confirmation"]
        for node in survivors:
            hosts.run("tenon", "recover", "apply", *confirmed, "--data", node)
        for node in survivors:
            hosts.serve(node)
        writer.await_writes(50)
        yield from losses(hosts, writer)
