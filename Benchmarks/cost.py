"""The measurements of Benchmarks/cost."""

import argparse
import base64
import json
import os
import shutil
import struct
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from cluster import TENON, Cluster
from commands import Failure, eventually, run

RECORDED = Path(__file__).with_suffix(".tsv")
NODES = ["n1", "n2", "n3"]
ALLOCATORS = {"malloc", "calloc", "realloc", "posix_memalign", "aligned_alloc"}
# The tables have about ten times the size of the cache, which holds the warm keys.
STORED_KEYS, WARM_KEYS, CACHE = 180_000, 2_000, "2MiB"
# A block is compressed only if this saves an eighth. Values of 100 bytes lie at this threshold,
# where the versions of the keys would decide. With smaller values, every block is compressed.
STORED_VALUE_BYTES = 80


class Load(NamedTuple):
    """The arguments of `tenon bench`. Its clock advances by 10 µs for each read."""

    workload: str
    clients: int
    keys: int
    seconds: float
    executor: str = "client"


LOADS = {
    "cold-get": Load("get", 100, STORED_KEYS, 0.04),
    "get": Load("get", 100, WARM_KEYS, 0.15),
    "scan": Load("scan", 10, WARM_KEYS, 0.01),
    "lone-put": Load("put", 1, 1_000_000, 0.02),
    "put": Load("put", 100, 1_000_000, 0.1),
    "transfer": Load("transfer", 100, WARM_KEYS, 0.04),
    "payment": Load("payment", 100, WARM_KEYS, 0.08),
    "ordinary-put": Load("put", 100, 1_000_000, 0.1, "global"),
    "ordinary-lone-put": Load("put", 1, 1_000_000, 0.02, "global"),
    "ordinary-lone-get": Load("get", 1, WARM_KEYS, 0.02, "global"),
    "spread-get": Load("get", 256, WARM_KEYS, 0.04),
    "spread-put": Load("put", 256, 1_000_000, 0.03),
}
# These loads get a cluster of their own, with a tablet for each pair of hexadecimal digits.
SPREAD_LOADS, SPREAD_TABLETS = {"spread-get", "spread-put"}, 256


class Counts(NamedTuple):
    """The cost of an operation for one process."""

    instructions: float
    allocations: float
    system_calls: float
    context_switches: float


# A count near zero can differ by this much through a few events in a whole run.
RESOLUTION = Counts(50, 0.05, 0.02, 0.02)
HEADER = "\t".join(["load", "process", *Counts._fields]) + "\n"
# The width of a printed column.
TAB = 19
Table = dict[tuple[str, str], Counts]


def read_profile(path: Path, operations: int) -> Counts:
    totals: dict[str, str] = {}
    events: list[str] = []
    allocations, callee = 0, ""
    switches: int | None = None
    for line in path.read_text(errors="replace").splitlines():
        if line.startswith("cfn="):
            callee = line[4:]
        elif line.startswith("calls=") and callee in ALLOCATORS:
            allocations += int(line[6:].split()[0])
        elif line.startswith("desc:") and "context switches" in line:
            switches = int(line.split()[-1])
        elif line.startswith("events:"):
            events = line.split()[1:]
        elif line.startswith("totals:"):
            totals = dict(zip(events, line.split()[1:], strict=False))
    if switches is None:
        raise Failure(f"{path} lacks the number of context switches")
    counts = int(totals["Ir"]), allocations, int(totals.get("sysCount", 0)), switches
    return Counts(*(count / operations for count in counts))


class Callgrind:
    """Runs the nodes of a filled cluster again, and counts their work."""

    def __init__(self, work: Path, folder: Path, is_encrypted: bool, is_spread: bool) -> None:
        self.work, self.folder = work, folder
        self.is_encrypted, self.is_spread = is_encrypted, is_spread
        self.environment: dict[str, str] = {}
        self.nodes: list[subprocess.Popen[bytes]] = []

    def run(self, *words: object) -> str:
        return run(*words, env=self.environment, timeout=600).stdout

    def counted(self, name: str) -> list[str]:
        """The prefix of a counted command.

        All processes share one core, and a thread runs until it waits. So the sizes of the
        batches do not depend on the machine.
        """
        return [
            *("taskset", "--cpu-list", str(max(os.sched_getaffinity(0))), "chrt", "--fifo", "1"),
            *("env", f"LD_PRELOAD={self.work}/clock.so", f"COST_CONTROL={self.work}/control"),
            *("valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no", "--vgdb=no"),
            *("--collect-systime=yes", "--compress-strings=no", "--separate-recs=1"),
            f"--callgrind-out-file={self.work}/{name}.profile",
        ]

    def fill(self) -> list[list[str]]:
        """Writes the tables at full speed. Returns the commands that start the nodes."""
        settings = ["allow-volatile", "segment-bytes=16MiB", "memtable-bytes=64MiB"]
        if self.is_encrypted:
            master = self.work / "master.key"
            master.touch(mode=0o600)
            master.write_bytes(base64.b64encode(os.urandom(32)))
            settings.append(f"master-key=file:{master}")
        with Cluster(settings=settings, folder=self.folder) as cluster:
            self.environment = cluster.environment
            if self.is_encrypted:
                self.run(TENON, "key", "enable")
            if self.is_spread:
                self.split(cluster)
            for keys in [WARM_KEYS] if self.is_spread else [WARM_KEYS, STORED_KEYS]:
                self.run(*self.bench(Load("get", 1, keys, 2)), "--rate", 10)
            # One flush writes all keys, so the number of tables does not depend on timing.
            self.run(TENON, "keyspace", "compact", "default")
            return [(p / "cmdline").read_text().split("\0")[:-1] for p in cluster.processes()]

    def split(self, cluster: Cluster) -> None:
        """Halves all tablets in each pass, because a tablet takes one split at a time."""

        def split_at(number: int) -> None:
            cluster.tenon("tablet", "split", "default", "--at", f"{number:02x}")

        with ThreadPoolExecutor(16) as pool:
            step = SPREAD_TABLETS
            while step > 1:
                list(pool.map(split_at, range(step // 2, SPREAD_TABLETS, step)))
                step //= 2

    def are_leaders_spread(self) -> bool:
        """Once the clocks stand still, neither an election nor a hand-over would end."""
        status = run(
            TENON, "status", "--json", "--timeout", "300s", env=self.environment, status=None
        )
        led = Counter(
            node["name"]
            for node in json.loads(status.stdout or "{}").get("nodes", [])
            for tablet in node.get("tablets", [])
            if tablet["role"] == "leader"
        )
        # The directory and the audit log are tablets, too.
        is_even = all(abs(led[node] - led.total() / len(NODES)) <= 2 for node in NODES)
        return is_even and led.total() == SPREAD_TABLETS + 2

    def start(self) -> None:
        commands = self.fill()
        control = self.work / "control"
        control.write_bytes(struct.pack("4q", time.monotonic_ns(), time.time_ns(), 0, 0))
        for name, command in zip(NODES, commands, strict=True):
            words = [*command, "--cache-bytes", CACHE]
            words[words.index("--memtable-bytes") + 1] = "32MiB"
            # With stopped clocks, the pause of a spare follower would never end.
            words.append("--replicate-at-once")
            with (self.folder / name / "log").open("a") as log:
                self.nodes.append(subprocess.Popen(self.counted(name) + words, stderr=log))
        self.run(TENON, "put", "ready", "yes", "--timeout", "300s")
        if self.is_spread:
            # These loads take the whole keyspace, which must be empty.
            self.run(TENON, "delete", "ready", "--timeout", "300s")
            eventually(self.are_leaders_spread, 600, what="the leaders are spread", pause=2)
        else:
            # The pages of the table's index are read once, and then stay in the cache.
            self.run(*self.bench(Load("get", 8, STORED_KEYS, 8)), "--rate", 100)
        self.run(*self.bench(Load("get", 1, WARM_KEYS, 8)), "--rate", 10)
        with control.open("r+b", buffering=0) as file:
            file.seek(16)
            # The clocks stop a little ahead, so that none of them goes back.
            file.write(struct.pack("q", time.monotonic_ns() + 100_000_000))
        # The first login after a pause writes an audit record, which no load may count.
        self.run(TENON, "status", "--timeout", "300s")

    def bench(self, load: Load) -> list[object]:
        options = [word for name, value in load._asdict().items() for word in (f"--{name}", value)]
        # The warm keys lie together, so that they need few blocks.
        prefix = "" if self.is_spread else "w" if load.keys == WARM_KEYS else "c"
        if load.keys == STORED_KEYS:
            options += ["--value-size", STORED_VALUE_BYTES]
        return [TENON, "bench", "--json", "--keep-keys", "--key-prefix", prefix, *options]

    def measure(self, name: str, profiles: Path | None) -> Table:
        client = ["env", "COST_CLIENT=1", *self.counted("client")]
        report = json.loads(self.run(*client, *self.bench(LOADS[name])))
        if report["errors"]:
            sys.exit(f"cost: {report['errors']} operations of the load {name} have failed")
        operations = round(report["parts"][0]["opsPerSecond"] * LOADS[name].seconds)
        paths = {n: next(self.work.glob(f"{n}.profile.*")) for n in ["client", *NODES]}
        counts = {process: read_profile(path, operations) for process, path in paths.items()}
        _, follower, leader = sorted(NODES, key=lambda node: counts[node])
        roles = {"client": "client", "leader": leader, "follower": follower}
        if profiles:
            profiles.mkdir(parents=True, exist_ok=True)
            for role, process in roles.items():
                shutil.copy(paths[process], profiles / f"{name}.{role}.{operations}-operations")
        for path in paths.values():
            path.unlink()
        if self.is_spread:
            # Each node leads a third of the tablets, so only the sum has a meaning.
            total = Counts(*map(sum, zip(*(counts[node] for node in NODES), strict=True)))
            return {(name, "client"): counts["client"], (name, "nodes"): total}
        return {(name, role): counts[process] for role, process in roles.items()}

    def stop(self) -> None:
        for node in self.nodes:
            node.kill()
            node.wait()


def read_recorded() -> Table:
    """Returns no counts if the file has other columns."""
    header, *records = RECORDED.read_text().splitlines(keepends=True)
    rows = [line.split("\t") for line in records if header == HEADER]
    return {(row[0], row[1]): Counts(*map(float, row[2:])) for row in rows}


def lines(table: Table) -> str:
    return "".join(
        "\t".join([*key, f"{counts.instructions:.0f}", *(f"{n:.2f}" for n in counts[1:])]) + "\n"
        for key, counts in table.items()
    )


def growths(table: Table, recorded: Table) -> list[str]:
    if missing := sorted(table.keys() - recorded.keys()):
        return [f"{', '.join(key)}: {RECORDED.name} has no counts" for key in missing]
    return [
        f"{', '.join(key)}: {field} have grown from {old:.2f} to {new:.2f}"
        for key, counts in table.items()
        for field, new, old, resolution in zip(
            Counts._fields, counts, recorded[key], RESOLUTION, strict=True
        )
        if new - old >= max(0.05 * old, resolution)
    ]


def measure_all(names: list[str], is_spread: bool, arguments: argparse.Namespace) -> Table:
    table: Table = {}
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        work = Path(sys.argv[1])
        nodes = Callgrind(work, Path(folder) / "cluster", arguments.encrypted, is_spread)
        try:
            nodes.start()
            for name in names:
                measured = nodes.measure(name, arguments.profiles)
                print(lines(measured).expandtabs(TAB), end="")
                table |= measured
        finally:
            nodes.stop()
    return table


def main() -> None:
    parser = argparse.ArgumentParser(prog="Benchmarks/cost")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--record", action="store_true")
    mode.add_argument("--encrypted", action="store_true")
    parser.add_argument("--profiles", type=Path)
    parser.add_argument("loads", nargs="*")
    arguments = parser.parse_args(sys.argv[2:])
    if unknown := set(arguments.loads) - set(LOADS):
        parser.error(f"unknown load {min(unknown)}: use {', '.join(LOADS)}")
    print(HEADER.expandtabs(TAB), end="")
    table: Table = {}
    for is_spread in False, True:
        if names := [n for n in arguments.loads or LOADS if (n in SPREAD_LOADS) == is_spread]:
            table |= measure_all(names, is_spread, arguments)
    if arguments.record:
        RECORDED.write_text(HEADER + lines(read_recorded() | table))
    elif not arguments.encrypted and (grown := growths(table, read_recorded())):
        sys.exit("\n".join([*grown, "Find the cause with --profiles, or accept it with --record."]))


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"cost: {failure}")
