"""The network drills in which lines are narrow or long. `scale` shortens their loads."""

import statistics
import time

from commands import PATIENCE, eventually
from figures import (
    MIB,
    Elections,
    Figure,
    Figures,
    command,
    errors,
    losses,
    pause,
    peak_memory,
)
from hosts import ONE_CITY, THREE_CITIES, Hosts
from network import Network
from writer import Client, Writer, noise

MEMORY_MIB = 512
RECORD_BYTES = 1000


def applied(hosts: Hosts) -> dict[str, int]:
    """Returns how far each node that answers has applied the log of the keyspace `default`."""
    replicas = ((node["name"], t) for node in hosts.status() for t in node.get("tablets", []))
    return {name: replica["applied"] for name, replica in replicas if replica["tablet"] == 2}


def await_applied(hosts: Hosts, index: int) -> None:
    def is_level() -> bool:
        return sum(own >= index for own in applied(hosts).values()) == len(hosts.nodes)

    eventually(is_level, what="all replicas have caught up", pause=0.3)


def write_records(hosts: Hosts, count: int) -> None:
    with (hosts.folder / "records.tsv").open("w") as file:
        file.writelines(f"i{n:09}\t{noise(RECORD_BYTES - 10)}\n" for n in range(count))


def full_line(scale: float, megabits: int, plant: str = "") -> Figures:
    """An import fills the line of the leader's city for a minute, beside small puts."""
    settings = [f"memory-bytes={MEMORY_MIB}MiB"]
    with Hosts(THREE_CITIES, desk_site="shanghai", settings=settings, plant=plant) as hosts:
        hosts.survive_city("shanghai")
        rate, copies = megabits * 1e6 / 8, len(hosts.places) - len(hosts.nodes_in("shanghai"))
        count = int(rate * 60 * scale / copies / RECORD_BYTES)
        write_records(hosts, count)
        hosts.network.narrow(megabits)
        writer, elections = Writer(hosts), Elections(hosts)
        usual = statistics.median(writer.latencies())
        begin, before = time.monotonic(), hosts.network.bytes_from("shanghai")
        yield command(hosts, "import", "records.tsv", "--no-header")
        yield Figure(f"seconds for {count * RECORD_BYTES / 1e6:.0f} MB", time.monotonic() - begin)
        yield elections.figure()
        await_applied(hosts, max(applied(hosts).values()))
        useful, seconds = count * RECORD_BYTES * copies, time.monotonic() - begin
        share = 100 * useful / (rate * seconds)
        yield Figure("% of the line carry the records", share, least=80, is_target=True)
        yield Figure(
            "times the data sent", (hosts.network.bytes_from("shanghai") - before) / useful
        )
        writer.await_writes(1)
        waits = [1000 * (latency - usual) for latency in writer.latencies(begin)]
        yield Figure("ms more for the median small put", statistics.median(waits))
        yield Figure("ms more for the slowest small put", max(waits), 300, is_target=True)
        Client(hosts).require(op="put", key="large", value=noise(10**6))
        await_applied(hosts, max(applied(hosts).values()))
        yield elections.figure()._replace(title="elections, with a further put of 1 MB")
        yield errors(writer)
        yield Figure("MiB of memory at the peak", peak_memory(hosts), MEMORY_MIB)
        yield from losses(hosts, writer)
        found = sum(1 for _ in hosts.lines("export", "--format", "tsv", "--prefix", "i"))
        yield Figure("imported records missing", abs(count - found), most=0)


def deep_buffer(scale: float) -> Figures:
    """Routers queue a whole second. A client in another city imports, backs up and exports."""
    with Hosts(THREE_CITIES, desk_site="beijing") as hosts:
        hosts.survive_city("shanghai")
        write_records(hosts, int(50_000 * scale))
        hosts.network.narrow(20, buffer_ms=1000)
        writer = Writer(hosts)
        for line in "import records.tsv --no-header", "backup run --to backup --once", "export":
            elections = Elections(hosts)
            begin = time.monotonic()
            yield command(hosts, *line.split())
            yield Figure("seconds without writes", writer.longest_pause(begin), 3)
            yield elections.figure()
        yield errors(writer)
        yield from losses(hosts, writer)


def slow_upload(_: float) -> Figures:
    """One put needs the client's line for longer than a node may be silent."""
    with Hosts(ONE_CITY) as hosts:
        hosts.network.narrow(5, "office")
        size, before = int(3.8 * MIB), hosts.network.bytes_from("office")
        answer = Client(hosts).ask(op="put", key="large", value=noise(size), timeoutMs=30_000)
        yield Figure("failed puts of 3.8 MiB at 5 Mbit/s", not answer["ok"], 0, detail=str(answer))
        yield from repeats(hosts.network.bytes_from("office") - before, size)


def repeats(sent: int, size: int) -> Figures:
    yield Figure("times the data sent", sent / size, 1.4)
    yield Figure("times the data sent", sent / size, 1.15, is_target=True)


def catch_up(_: float, by_snapshot: bool) -> Figures:
    """A node returns behind a narrow line. A cut of 7 s interrupts a snapshot."""
    size, megabits = (32 * MIB, 20) if by_snapshot else (12 * MIB, 8)
    settings = ["memtable-bytes=4MiB", "retained-log-bytes=1MiB"] if by_snapshot else []
    with Hosts(THREE_CITIES, desk_site="shanghai", settings=settings) as hosts:
        hosts.survive_city("shanghai")
        network, client = hosts.network, Client(hosts)
        hosts.kill("n5")
        for number in range(size >> 17):
            client.require(op="put", key=f"k{number}", value=noise(1 << 17))
        index = max(applied(hosts).values())
        network.narrow(megabits, "shenzhen")
        writer, begin, before = Writer(hosts), time.monotonic(), network.bytes_to("shenzhen")
        hosts.serve("n5")
        if by_snapshot:
            most = before + 0.75 * size
            eventually(lambda: network.bytes_to("shenzhen") > most, what="data flows", pause=0.2)
            network.cut("shenzhen")
            time.sleep(7)
            network.heal()
        yield command(hosts, "node", "wait", "n5", "--wait", f"{PATIENCE}s")
        yield Figure("entries missing after it", max(0, index - applied(hosts).get("n5", 0)), 0)
        await_applied(hosts, index)
        yield from repeats(network.bytes_to("shenzhen") - before, size)
        yield Figure("seconds without writes", writer.longest_pause(begin), 3)
        returned = next(node for node in hosts.full_status() if node["name"] == "n5")
        snapshots = returned["counters"]["snapshotsInstalled"]
        if by_snapshot:
            yield Figure("snapshots", snapshots, least=1)
        else:
            yield Figure("snapshots", snapshots, most=0)
        yield from losses(hosts, writer)


def far_cities(scale: float, round_trip_ms: int, seconds: int, target: float | None) -> Figures:
    """Clients write for `seconds`, and then the leader's city is lost."""
    with Hosts(THREE_CITIES, Network(round_trip_ms), desk_site="beijing") as hosts:
        hosts.survive_city("shanghai")
        writer, elections = Writer(hosts), Elections(hosts)
        load = "--workload", "put", "--clients", 200, "--rate", 200
        yield command(hosts, "bench", *load, "--seconds", max(1, round(seconds * scale)))
        yield elections.figure()
        yield errors(writer)
        # A put travels to the leader's city, and from there to another city.
        median = 1000 * statistics.median(writer.latencies())
        yield Figure("ms for the median put", median, least=2 * round_trip_ms)
        hosts.network.cut("shanghai")
        gap = pause(writer, 5, most=3 + 8 * round_trip_ms / 1000)
        yield gap
        if target:
            yield gap._replace(most=target, is_target=True)
        yield from losses(hosts, writer)
