"""The measurements of Benchmarks/large."""

import argparse
import contextlib
import hashlib
import json
import os
import random
import resource
import shlex
import shutil
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Self

from cluster import Cluster
from commands import Failure, eventually, run

MEMORY_MIB, DESCRIPTORS, KEY_DIGITS, GETS = 128, 1_024, 12, 20_000
TABLET_MEMORY_MIB, WRITES_PER_SECOND = 256, 2_000


def load(cluster: Cluster, numbers: range, value_bytes: int) -> None:
    """Imports a random value for each number. No request may wait longer than ten seconds."""
    values = f"head -c {len(numbers) * value_bytes * 3 // 4} /dev/urandom | base64 -w {value_bytes}"
    keys = f"nl -n rz -w {KEY_DIGITS} -v {numbers.start} -i {numbers.step}"
    options = "--format", "tsv", "--replace", "--timeout", "10s"
    tenon = shlex.join(cluster.command("import", "-", *options))
    line = f"{values} | {keys} | {tenon}"
    run("bash", "-o", "pipefail", "-c", line, env=cluster.environment, timeout=None)


def counter(cluster: Cluster, name: str) -> int:
    return sum(node["counters"][name] for node in cluster.status() if node.get("counters"))


@contextlib.contextmanager
def sampling_memory(cluster: Cluster, mebibytes: list[int]) -> Iterator[None]:
    """Samples the allocated memory. The kernel can drop the pages of the program's files."""
    is_over = threading.Event()

    def sample() -> None:
        while not is_over.wait(0.02):
            # A node can be stopped, or about to write its number.
            with contextlib.suppress(OSError, IndexError):
                for process in filter(Path.exists, cluster.processes()):
                    lines = (process / "status").read_text().splitlines()
                    sizes = (line.split()[1] for line in lines if line.startswith("RssAnon:"))
                    mebibytes.extend(int(size) >> 10 for size in sizes)

    with ThreadPoolExecutor(1) as pool:
        sampler = pool.submit(sample)
        try:
            yield
        finally:
            is_over.set()
        sampler.result()


def drop_from_page_cache(folder: Path) -> None:
    for table in folder.rglob("*.table"):
        with table.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def measure_gets(cluster: Cluster, records: int) -> str:
    """Reads random keys, and returns the node's processor time and the duration of a get."""
    keys = (f"{random.randrange(records):0{KEY_DIGITS}}" for _ in range(GETS))
    requests = [json.dumps({"op": "get", "key": key}) + "\n" for key in keys]
    clock = ~int(cluster.processes()[0].name) << 3 | 2
    used, begin = time.clock_gettime(clock), time.monotonic()
    answers = list(cluster.lines("pipe", "--in-flight", 32, feed=requests))
    used, seconds = time.clock_gettime(clock) - used, time.monotonic() - begin
    if sum(len(json.loads(line).get("value") or "") == 100 for line in answers) != GETS:
        raise Failure("a get has not found its value")
    return f"a cold get takes {used / GETS * 1e6:.0f} µs of the node, at {GETS / seconds:.0f}/s"


def large_node(gigabytes: float, folder: Path) -> bool:
    resource.setrlimit(resource.RLIMIT_NOFILE, (DESCRIPTORS, DESCRIPTORS))
    records, done = int(gigabytes * 1e9 / 100), 0
    peaks: list[int] = []
    with Cluster("--nodes", 1, settings=[f"memory-bytes={MEMORY_MIB}MiB"], folder=folder) as node:
        for end in records // 10, records:
            begin = time.monotonic()
            with sampling_memory(node, peaks):
                load(node, range(done, end), 100)
            print(f"{end / 1e7:g} GB: {(end - done) / (time.monotonic() - begin):.0f} records/s")
            done = end
            node.control("kill", "n1")
            drop_from_page_cache(folder)
            begin = time.monotonic()
            node.control("restart", "n1")
            node.tenon("put", "first-write", 1, "--timeout", "1m")
            print(f"  the first write after a crash takes {time.monotonic() - begin:.1f} s")
            with sampling_memory(node, peaks):
                print(f"  {measure_gets(node, end)}")
            tables, pinned = len(list(folder.rglob("*.table"))), counter(node, "replicaMemoryBytes")
            print(f"  {tables} tables, {pinned / 2**20:.1f} MiB for replicas, peak {max(peaks)} MiB")
    return max(peaks) <= MEMORY_MIB


def absence(gigabytes: float, folder: Path) -> bool:
    records = int(gigabytes * 1e9 / 1_000)
    with Cluster(folder=folder) as cluster:
        cluster.tenon("repair", "off")
        load(cluster, range(records), 1_000)
        cluster.tenon("node", "wait", "n3", "--wait", "10m")
        cluster.control("kill", "n3")
        load(cluster, range(0, records, 4), 1_000)
        before, begin = counter(cluster, "networkBytesSent"), time.monotonic()
        cluster.control("restart", "n3")
        cluster.tenon("node", "wait", "n3", "--wait", "30m")
        seconds = time.monotonic() - begin
        sent = (counter(cluster, "networkBytesSent") - before) / 1e9
        snapshots = counter(cluster, "snapshotsInstalled")
        print(f"a node with {gigabytes:g} GB has missed {gigabytes / 4:g} GB")
        print(f"  it is sent {sent:.2f} GB in {seconds:.0f} s, with {snapshots} snapshots")
        print(f"  {cluster.tenon('verify', '--timeout', '10m').splitlines()[-1]}")
    return sent <= 1.5 * gigabytes / 4


class Overwrites:
    """Overwrites random keys with even numbers, until the end of a `with` block."""

    def __init__(self, cluster: Cluster, records: int) -> None:
        self.cluster, self.records = cluster, records
        self.acknowledged: list[int] = []
        self.slowest = 0.0
        self.is_over, self.pool = threading.Event(), ThreadPoolExecutor(1)

    def __enter__(self) -> Self:
        self.writer = self.pool.submit(self.write)
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()
        self.pool.shutdown()
        self.writer.result()

    def write(self) -> None:
        seconds = 0.0
        while not self.is_over.wait(max(0, 1 - seconds)):
            numbers = [random.randrange(0, self.records, 2) for _ in range(WRITES_PER_SECOND)]
            puts = (
                {"op": "put", "key": f"{n:0{KEY_DIGITS}}", "value": "-" + os.urandom(500).hex()}
                for n in numbers
            )
            feed, begin = [json.dumps(put) + "\n" for put in puts], time.monotonic()
            answers = list(self.cluster.lines("pipe", "--timeout", "30s", feed=feed))
            seconds = time.monotonic() - begin
            if sum(json.loads(answer)["ok"] for answer in answers) != len(numbers):
                raise Failure("a put has failed")
            self.acknowledged += numbers
            self.slowest = max(self.slowest, seconds)


@contextlib.contextmanager
def timed(step: str) -> Iterator[None]:
    begin = time.monotonic()
    yield
    print(f"  {step}: {time.monotonic() - begin:.0f} s")


def received_tables(folder: Path) -> dict[str, tuple[int, int]]:
    """Returns the size and the time of each whole table of a node's incoming snapshot."""
    found = {}
    for file in folder.glob("data/cell-0/tablets/2-*/incoming/*-*.table"):
        with contextlib.suppress(FileNotFoundError):
            status = file.stat()
            found[file.name] = status.st_size, status.st_mtime_ns
    return found


def replace_node(cluster: Cluster, size: int) -> bool:
    """Replaces n3, and interrupts the snapshot twice. Returns whether it has continued."""
    folder = cluster.folder / "n4"

    def wait_for(least: int) -> dict[str, tuple[int, int]]:
        end = time.monotonic() + 60 + size / 5e6
        while time.monotonic() < end:
            tables = received_tables(folder)
            if sum(length for length, _ in tables.values()) >= least:
                return tables
            time.sleep(0.02)
        raise Failure(f"n4 has not received {least} bytes of a snapshot")

    def cut() -> None:
        link = "--node", cluster.leader(), "--to", "n4"
        cluster.tenon("drill", "inject", "link", *link, "--cut", "--for", "5s")

    def crash() -> None:
        cluster.control("kill", "n4")
        cluster.control("restart", "n4")

    cluster.control("kill", "n3")
    cluster.control("add")
    cluster.tenon("node", "replace", "n3", "n4", "--no-wait")
    has_continued, before = True, wait_for(size // 8)
    for name, fault, share in ("a crash", crash, 0.4), ("a cut link", cut, 0.8):
        fault()
        after = wait_for(int(size * share))
        kept = sum(after.get(file) == state for file, state in before.items())
        print(f"  after {name}, the snapshot keeps {kept} of {len(before)} tables")
        has_continued, before = has_continued and 2 * kept > len(before), after
    eventually(lambda: len(cluster.status()) == 3, 60 + size / 5e6, what="n3 is gone", pause=1)
    return has_continued


def content(cluster: Cluster) -> tuple[int, str, set[int]]:
    """Returns the number of records, a digest of the odd ones, and the overwritten keys."""
    count, digest, overwritten = 0, hashlib.sha256(), set()
    for record in map(json.loads, cluster.lines("export")):
        count += 1
        if int(record["key"]) % 2:
            digest.update(f"{record['key']}={record['value']};".encode())
        elif record["value"].startswith("-"):
            overwritten.add(int(record["key"]))
    return count, digest.hexdigest(), overwritten


def tablet(gigabytes: float, folder: Path) -> bool:
    records, backup = int(gigabytes * 1e9 / 1_000), folder.with_name("backup")
    settings = [f"memory-bytes={TABLET_MEMORY_MIB}MiB"]
    peaks: list[int] = []
    print(f"one tablet with {gigabytes:g} GB, beside {WRITES_PER_SECOND} puts/s")
    with (
        Cluster("--enable-fault-injection", settings=settings, folder=folder) as cluster,
        sampling_memory(cluster, peaks),
    ):
        with timed("import"):
            load(cluster, range(records), 1_000)
        with Overwrites(cluster, records) as writes:
            with timed("replace a node"):
                has_continued = replace_node(cluster, records * 1_000)
            with timed("verify"):
                cluster.tenon("verify")
            required = set(writes.acknowledged)
            with timed("back up"):
                cluster.tenon("backup", "run", "--to", backup, "--once")
            if (count := len(cluster.tablets("default"))) != 1:
                raise Failure(f"the keyspace has {count} tablets: is the disk too small?")
            with timed("split"):
                cluster.tenon("tablet", "split", "default", "--at", f"{records // 2:0{KEY_DIGITS}}")
        print(f"  the slowest {WRITES_PER_SECOND} puts took {writes.slowest:.1f} s")
        with timed("export"):
            original = content(cluster)
    shutil.rmtree(folder)
    with Cluster(settings=settings, folder=folder) as cluster, sampling_memory(cluster, peaks):
        with timed("restore"):
            cluster.tenon("restore", "--from", backup)
        restored = content(cluster)
    if original[0] != records or original[2] != set(writes.acknowledged):
        raise Failure("the cluster has lost a write")
    if restored[:2] != original[:2] or not required <= restored[2] <= original[2]:
        raise Failure("the restore is incomplete")
    print(f"  all {records} records are restored, and a node allocates {max(peaks)} MiB at most")
    return has_continued and max(peaks) <= TABLET_MEMORY_MIB


def main() -> int:
    parts = {"absence": (absence, 4.0), "load": (large_node, 20.0), "tablet": (tablet, 5.0)}
    parser = argparse.ArgumentParser(prog="Benchmarks/large")
    parser.add_argument("--dir", default=".")
    parser.add_argument("parts", nargs="*", default=list(parts))
    options, missed = parser.parse_args(), []
    for name, _, size in (part.partition("=") for part in options.parts):
        if name not in parts or not (size or "1").replace(".", "", 1).isdigit():
            parser.error(f"{name}={size} is no part: see --help")
        measure, usual = parts[name]
        with tempfile.TemporaryDirectory(prefix=".tenon-large-", dir=options.dir) as folder:
            if not measure(float(size or usual), Path(folder, "c")):
                missed.append(name)
    print(f"missed the bound: {', '.join(missed)}" if missed else "all bounds hold")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
