"""The measurements of Benchmarks/large."""

import argparse
import contextlib
import json
import os
import random
import resource
import shlex
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import Cluster
from commands import Failure, run

MEMORY_MIB, DESCRIPTORS, KEY_DIGITS, GETS = 128, 1_024, 12, 20_000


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
def sampling_memory(process: Path, mebibytes: list[int]) -> Iterator[None]:
    """Samples the allocated memory. The kernel can drop the pages of the program's files."""
    is_over = threading.Event()

    def sample() -> None:
        while not is_over.wait(0.02):
            lines = (process / "status").read_text().splitlines()
            mebibytes.extend(int(x.split()[1]) >> 10 for x in lines if x.startswith("RssAnon:"))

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
            with sampling_memory(node.processes()[0], peaks):
                load(node, range(done, end), 100)
            print(f"{end / 1e7:g} GB: {(end - done) / (time.monotonic() - begin):.0f} records/s")
            done = end
            node.control("kill", "n1")
            drop_from_page_cache(folder)
            begin = time.monotonic()
            node.control("restart", "n1")
            node.tenon("put", "first-write", 1, "--timeout", "1m")
            print(f"  the first write after a crash takes {time.monotonic() - begin:.1f} s")
            with sampling_memory(node.processes()[0], peaks):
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


def main() -> int:
    parts = {"absence": (absence, 4.0), "load": (large_node, 20.0)}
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
