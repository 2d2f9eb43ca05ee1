"""The network drills in which packets get lost. `scale` shortens their faults."""

import json
import time

from commands import eventually
from figures import Figure, Figures, command, errors, losses, pause
from hosts import DESK, ONE_CITY, PORT, THREE_CITIES, Hosts
from network import Network
from writer import Writer

FIREWALL = """table ip wall {
    chain arriving { type filter hook input priority 0; ct state invalid counter drop; }
}"""
BALANCER = f"""listen tenon
    bind :{PORT}
    mode tcp
    balance roundrobin
    option redispatch 1
    timeout connect 1s
    timeout client 1m
    timeout server 1m
"""


def fault_seconds(scale: float) -> float:
    return max(6, 20 * scale)


def mode(hosts: Hosts, expected: str) -> Figure:
    done = hosts.run("tenon", "status", "--json", status=None)
    found = json.loads(done.stdout or "{}").get("mode")
    return Figure(f"modes other than {expected}", found != expected, 0, detail=found or done.stderr)


def new_clients(hosts: Hosts) -> Figure:
    puts = [command(hosts, "put", "new", number) for number in range(6)]
    failures = [put.detail for put in puts if put.value]
    return Figure("of 6 new clients cannot write", len(failures), 0, detail="".join(failures[:1]))


def silent_city(scale: float) -> Figures:
    """The leader's city has the first endpoints. The commands of the guide Recover must work."""
    with Hosts(THREE_CITIES) as hosts:
        hosts.survive_city("shanghai")
        writer = Writer(hosts)
        hosts.network.cut("shanghai")
        yield pause(writer, fault_seconds(scale))
        for line in "status", "topology check", "explain default", "node list", "get connected":
            begin = time.monotonic()
            # The exit code 1 reports the loss.
            yield command(hosts, *line.split(), most=int(line.split()[0] not in ("node", "get")))
            yield Figure("seconds for it", time.monotonic() - begin, 3)
        yield mode(hosts, "city-lost")
        yield from losses(hosts, writer)


def firewall(scale: float) -> Figures:
    """The firewalls of all hosts forget their connections, and drop the further packets."""
    with Hosts(ONE_CITY) as hosts:
        network = hosts.network
        for node in hosts.nodes:
            network.run(node, "nft", "-f", "-", input=FIREWALL)
        writer = Writer(hosts)
        for node in hosts.nodes:
            network.run(node, "tee", "/proc/sys/net/netfilter/nf_conntrack_tcp_loose", input="0")
        for _ in range(2):
            for node in hosts.nodes:
                network.spawn(node, "conntrack", "--flush", log="conntrack")
            yield pause(writer, fault_seconds(scale))
        rules = [network.run(node, "nft", "list", "ruleset").stdout for node in hosts.nodes]
        yield Figure("firewalls have dropped nothing", sum("packets 0 " in r for r in rules), 0)
        yield errors(writer)
        yield from losses(hosts, writer)


def black_hole(scale: float) -> Figures:
    """Large packets of the leader vanish without ICMP. Heartbeats alone would pass."""
    with Hosts(ONE_CITY) as hosts:
        writer, leader = Writer(hosts, value_bytes=4000), hosts.leader()
        # The client still reaches the leader, so the leader has large entries to send.
        large = f"meta length > 1200 iifname {leader} oifname {{ {', '.join(hosts.nodes)} }}"
        hosts.network.drop(large)
        yield pause(writer, fault_seconds(scale))
        hosts.network.heal()
        hosts.await_ready()
        leader = hosts.leader()
        hosts.network.drop(*(f"meta length > 1200 {end}ifname {leader}" for end in "io"))
        yield pause(writer, fault_seconds(scale))._replace(
            title="the same with its clients' packets"
        )
        yield from losses(hosts, writer)


def haproxy(scale: float) -> Figures:
    """The clients reach only a load balancer, and the leader dies."""
    with Hosts(ONE_CITY) as hosts:
        network = hosts.network
        network.plug("balancer", "shanghai")
        servers = "".join(f"    server {n} {hosts.endpoints(n)[0]}\n" for n in hosts.nodes)
        (hosts.folder / "haproxy.cfg").write_text(BALANCER + servers)
        network.spawn("balancer", "haproxy", "-db", "-n", 500, "-f", "haproxy.cfg", log="haproxy")
        eventually(lambda: network.run("balancer", "ss", "-Hlt").stdout, what="haproxy listens")
        hosts.environment["TENON_ENDPOINTS"] = hosts.endpoints("balancer")[0]
        network.drop(f"iifname {DESK} ip daddr != {network.addresses['balancer'][0]}")
        yield new_clients(hosts)
        yield mode(hosts, "normal")
        yield command(hosts, "verify")
        writer, leader = Writer(hosts), hosts.leader()
        hosts.kill(leader)
        yield pause(writer, fault_seconds(scale))
        hosts.serve(leader)
        yield errors(writer)
        yield from losses(hosts, writer)


def hidden_leader(scale: float) -> Figures:
    """The clients are cut off from the leader alone."""
    with Hosts(ONE_CITY) as hosts:
        writer = Writer(hosts)
        hosts.network.drop(f"iifname {DESK} ip daddr {hosts.network.addresses[hosts.leader()][0]}")
        yield pause(writer, fault_seconds(scale))
        yield new_clients(hosts)
        yield mode(hosts, "normal")
        yield from losses(hosts, writer)


def first_address(scale: float) -> Figures:
    """All hosts lose the first of two networks. The writer was given only first addresses."""
    with Hosts(ONE_CITY, Network(subnets=("10.0.0.", "10.0.1."))) as hosts:
        writer = Writer(hosts)
        hosts.network.drop("ip daddr 10.0.0.0/24")
        yield pause(writer, fault_seconds(scale), most=2)
        hosts.environment["TENON_ENDPOINTS"] += f",{hosts.endpoints('n1')[1]}"
        yield new_clients(hosts)
        yield mode(hosts, "normal")
        yield from losses(hosts, writer)


def ipv6(scale: float) -> Figures:
    """The network has no IPv4, and the leader falls silent."""
    with Hosts(ONE_CITY, Network(subnets=("fd00::",))) as hosts:
        writer, leader = Writer(hosts), hosts.leader()
        hosts.network.drop(f"iifname {leader}", f"oifname {leader}")
        yield pause(writer, fault_seconds(scale))
        yield mode(hosts, "dc-lost")
        yield new_clients(hosts)
        yield from losses(hosts, writer)
