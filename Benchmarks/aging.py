"""The measurements of Benchmarks/aging."""

import argparse
import base64
import contextlib
import itertools
import json
import os
import random
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from cluster import Cluster
from commands import Failure

NODES = ["n1", "n2", "n3"]
WAYS = ["keys", "ranges", "expiry"]
LOADS = ["queue", "sessions", "daily-set", "window"]
MB = 10**6
# The seconds after the retention within which deleted data must give its space back.
PATIENCE = 60


class Figure(NamedTuple):
    """A measured value, which must not exceed its bound."""

    title: str
    value: float
    bound: float


def pipe(cluster: Cluster, requests: Iterable[dict[str, object]], may_repeat: bool = True) -> None:
    """A range deletion that meets a crash and a split can end unknown, and is repeated."""
    ranges = {}

    def feed() -> Iterator[str]:
        for number, request in enumerate(requests):
            if request["op"] == "deleteRange":
                ranges[number] = request
            yield json.dumps({"id": number, "timeoutMs": 120_000, **request}) + "\n"

    for answer in map(json.loads, cluster.lines("pipe", feed=feed())):
        if may_repeat and answer["id"] in ranges and answer.get("outcome") == "unknown":
            pipe(cluster, [ranges[answer["id"]]], may_repeat=False)
        elif not answer["ok"]:
            raise Failure(f"a request has failed: {answer}")


def crash(cluster: Cluster, *nodes: str) -> None:
    """Ends the nodes with SIGKILL, and starts them again."""
    cluster.control("kill", *nodes)
    print("  killed " + ", ".join(f"{n} at {file_bytes(cluster, n) / MB:.1f} MB" for n in nodes))
    cluster.control("restart", *nodes)


def file_bytes(cluster: Cluster, node: str) -> int:
    """The size of all files of a node's tablets. A file with several links counts once."""
    sizes = {}
    for parent, _, names in os.walk(cluster.folder / node / "data/cell-0/tablets"):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                status = Path(parent, name).stat()
                sizes[status.st_ino] = status.st_size
    if not sizes:
        raise Failure(f"{node} has no files of tablets")
    return sum(sizes.values())


@contextlib.contextmanager
def running_cluster(parent: Path, *settings: str) -> Iterator[Cluster]:
    folder = Path(tempfile.mkdtemp(prefix=".tenon-aging-", dir=parent)).resolve()
    try:
        with Cluster(settings=settings, folder=folder) as cluster:
            yield cluster
    except BaseException:
        print(f"  the data and logs of the nodes stay in {folder}")
        raise
    shutil.rmtree(folder)


class Records:
    """Numbered records in groups of equal size. The first tenth of each group survives."""

    VALUE_BYTES = 8000
    NOISE_BYTES = 16 * MB

    def __init__(self, megabytes: int, way: str) -> None:
        count = max(1, round(megabytes * MB / self.VALUE_BYTES / 500)) * 500
        self.group = count // 50 if way == "ranges" else 10
        self.numbers = range(count)
        self.survivors = [number for number in self.numbers if self.survives(number)]
        self.bytes = count * (len(self.key(0)) + self.VALUE_BYTES)
        # LZ4 only finds repetitions, so it cannot compress random text.
        # An export would encode a value that begins with a plus sign, like a formula.
        self.noise = base64.b64encode(random.Random(1).randbytes(self.NOISE_BYTES), b"_/").decode()

    def survives(self, number: int) -> bool:
        return number % self.group < self.group // 10

    def key(self, number: int) -> str:
        return f"k{number:09}"

    def value(self, number: int) -> str:
        start = number * (self.VALUE_BYTES + 1) % self.NOISE_BYTES
        return self.noise[start : start + self.VALUE_BYTES]

    def line(self, number: int) -> str:
        return f"{self.key(number)}\t{self.value(number)}\n"


def store_and_delete(cluster: Cluster, records: Records, way: str) -> float:
    """Returns the time of the last delete. Each node is killed once between the deletes."""
    lines = map(records.line, records.numbers)
    options = "--format=tsv", "--in-flight=4096", "--timeout=120s"
    list(cluster.lines("import", "-", *options, feed=lines))
    print(f"  stored {records.bytes / MB:.0f} MB")
    key, group = records.key, records.group
    deletes: list[dict[str, object]]
    if way == "keys":
        doomed = itertools.filterfalse(records.survives, records.numbers)
        deletes = [{"op": "delete", "key": key(number)} for number in doomed]
    else:
        deletes = [
            {"op": "deleteRange", "from": key(first + group // 10), "to": key(first + group)}
            for first in records.numbers[::group]
        ]
    victims = {len(deletes) * quarter // 4: node for quarter, node in enumerate(NODES, 1)}

    def deletes_with_crashes() -> Iterator[dict[str, object]]:
        for place, delete in enumerate(deletes):
            yield delete
            if place in victims:
                crash(cluster, victims[place])

    pipe(cluster, deletes_with_crashes())
    return time.monotonic()


def store_and_expire(cluster: Cluster, records: Records) -> float:
    """Returns the time at which the last value is due. Each node is killed once before."""
    spread = 6

    def put(number: int, first_due: float = 0) -> dict[str, object]:
        request: dict[str, object] = {"op": "put", "key": records.key(number)}
        if not records.survives(number):
            due = first_due + spread * number / len(records.numbers)
            request["expiresInMs"] = max(1, int((due - time.monotonic()) * 1000))
        return {**request, "value": records.value(number)}

    # The values should be due soon after the last write. A twentieth of them shows the speed.
    begin = time.monotonic()
    pipe(cluster, map(put, records.survivors[: len(records.numbers) // 20]))
    first_due = time.monotonic() + (time.monotonic() - begin) * 20 * 1.5
    pipe(cluster, (put(number, first_due) for number in records.numbers))
    stored = time.monotonic()
    print(f"  stored {records.bytes / MB:.0f} MB, which are due in {first_due - stored:.0f} s")
    for quarter, node in enumerate(NODES, 1):
        time.sleep(max(0, first_due + spread * quarter / 4 - time.monotonic()))
        crash(cluster, node)
    return max(stored, first_due + spread)


def await_purges(cluster: Cluster, total: int, bound: float, deadline: float) -> dict[str, int]:
    """Returns the last sizes of the nodes. Each node is killed once when its files shrink."""
    spared = list(NODES)
    while True:
        sizes = {node: file_bytes(cluster, node) for node in NODES}
        shrinking = [node for node in spared if sizes[node] < total * 0.8]
        if time.monotonic() > deadline or (not spared and max(sizes.values()) <= bound):
            return sizes
        if shrinking:
            spared.remove(shrinking[0])
            crash(cluster, shrinking[0])
        time.sleep(0.05)


def check_values(cluster: Cluster, records: Records) -> None:
    exported = cluster.lines("export", "--format=tsv", "--timeout=60s")
    for found, wanted in itertools.zip_longest(exported, map(records.line, records.survivors)):
        if found != wanted:
            raise Failure(f"the export has {found!r:.40} instead of {wanted!r:.40}")
    cluster.tenon("verify", "--timeout=60s")
    print(f"  exactly the {len(records.survivors)} survivors exist, and all replicas are equal")


def memtable_setting(size: int) -> str:
    """Scales the memtable down with the data. Otherwise, a small run would write no table."""
    return f"memtable-bytes={min(max(64, size >> 10), 32 << 10)}KiB"


def measure_deletes(way: str, options: argparse.Namespace) -> Iterator[Figure]:
    records, retention = Records(options.megabytes, way), options.retention or 10
    settings = f"retention={retention}s", memtable_setting(records.bytes // 50)
    with running_cluster(options.dir, *settings) as cluster:
        if way == "expiry":
            deleted = store_and_expire(cluster, records)
        else:
            deleted = store_and_delete(cluster, records, way)
        print("  waiting for the purges")
        bound = 1.5 * records.bytes / 10
        sizes = await_purges(cluster, records.bytes, bound, deleted + retention + PATIENCE)
        yield Figure("seconds after the deletes", time.monotonic() - deleted, retention + PATIENCE)
        for node, size in sizes.items():
            yield Figure(f"MB of files on {node}", size / MB, bound / MB)
        # A restart replays the log on the purged tables, which must not bring a value back.
        crash(cluster, *NODES)
        check_values(cluster, records)


class Costs(NamedTuple):
    """The costs after a load. Sizes are in MB, and belong to the worst node."""

    live: float
    stored: float
    files: float
    memory: float
    resident: float
    steps: float


def run_load(load: str, scale: int, history: int, options: argparse.Namespace) -> Costs:
    size, retention = int(options.live_megabytes * MB), options.retention or 2
    # Caches fill up with any history. They are small here, so that the first run fills them, too.
    caches = "cache-bytes=2MiB", "retained-log-bytes=1MiB"
    settings = f"retention={retention}s", memtable_setting(size // 2), *caches
    with running_cluster(options.dir, *settings) as cluster:
        command = (
            f"bench --json --workload {load} --clients 8 --value-size 1000 --timeout 120s "
            f"--keys {size * scale // 1000} --history {history} --keep-keys "
            f"--rest {retention + options.rest}s"
        )
        report = json.loads(cluster.tenon(*command.split()))
        files = max(file_bytes(cluster, node) for node in NODES)
        if len(report["nodes"]) != len(NODES):
            raise Failure(f"a node does not answer: {report}")

    def worst(*names: str) -> float:
        return max(sum(int(node[name]) for name in names) for node in report["nodes"]) / MB

    print(
        f"  {report['liveBytes'] / MB:.1f} MB, written {history} times: "
        f"{report['recordsPerSecond']:.0f} records/s, {worst('residentBytes'):.0f} MB resident, "
        f"median read {report['readMicrosAfterRest']['p50']} us"
    )
    return Costs(
        live=report["liveBytes"] / MB,
        stored=worst("liveBytes", "garbageBytes"),
        files=files / MB,
        memory=worst("memoryBytes"),
        resident=worst("residentBytes"),
        steps=report["scanStepsPerRead"],
    )


def measure_load(load: str, options: argparse.Namespace) -> Iterator[Figure]:
    """The bounds grow with the live data, and never with the history."""
    first = None
    for scale, history in (1, 3), (1, 30), (10, 3):
        costs = run_load(load, scale, history, options)
        yield Figure("MB of files", costs.files, 1.5 * costs.live)
        yield Figure("MB of tables and memtables", costs.stored, 1.5 * costs.live)
        # The retained log and the empty tablets take up to 2 MB with any data.
        yield Figure("MB of memtables, entries and indexes", costs.memory, 2 + 1.5 * costs.live)
        # A little garbage stays until scans have skipped a key for each 64 bytes of the tables.
        # The rest has 250 reads per second, and a key has up to three versions.
        skipped = costs.live * MB / 64 / (250 * max(1, options.rest))
        yield Figure("scan steps for a read of 10 keys", costs.steps, 3 * (10 + skipped))
        if first:
            yield Figure("MB of resident memory", costs.resident, 1.5 * scale * first.resident)
        first = first or costs


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="Benchmarks/aging")
    parser.add_argument("--megabytes", type=int, default=2000)
    parser.add_argument("--live-megabytes", type=float, default=6)
    parser.add_argument("--retention", type=int)
    parser.add_argument("--rest", type=int, default=10)
    parser.add_argument("--dir", type=Path, default=Path.cwd())
    parser.add_argument("parts", nargs="*", default=WAYS + LOADS)
    options = parser.parse_intermixed_args()
    groups = {"deletes": WAYS, "loads": LOADS}
    options.parts = [part for name in options.parts for part in groups.get(name, [name])]
    for part in options.parts:
        if part not in WAYS + LOADS:
            parser.error(f"unknown part {part}: see --help")
    return options


def main() -> int:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    options, failed = parse_options(), set()
    for part in options.parts:
        print(part)
        measure = measure_deletes if part in WAYS else measure_load
        try:
            for title, value, bound in measure(part, options):
                verdict = "ok" if value <= bound else "MISSED"
                print(f"  {verdict:6} {value:8.2f} of at most {bound:7.2f}  {title}")
                if value > bound:
                    failed.add(part)
        except Failure as error:
            print(f"  FAILED {error}")
            failed.add(part)
    print(f"failed: {', '.join(sorted(failed))}" if failed else "all bounds hold")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
