"""The measurements of Benchmarks/loop-share."""

import argparse
import contextlib
import json
import signal
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from cluster import Cluster
from commands import Failure

PLANS = {
    "none": ["cores=1"],
    "lanes": ["cores=8", "io-threads=0", "worker-threads=0"],
    "io": ["cores=1", "io-threads=2"],
    "workers": ["cores=1", "worker-threads=4"],
    "all": ["cores=8"],
}
# The column of each name in Sources/Server/TenonServer/Loop/ThreadName.swift.
KINDS = {
    "tenon-loop": "loop",
    "tenon-io": "I/O",
    "tenon-worker": "workers",
    "tenon-log": "log",
    "tenon-read": "jobs",
    "tenon-flush": "jobs",
    "tenon-compact": "jobs",
}
COLUMNS = [*dict.fromkeys(KINDS.values()), "other"]
# The seconds at both ends of a load that do not count.
MARGIN = 0.5


def split_tablets(cluster: Cluster) -> None:
    """The keys of `tenon bench` are hexadecimal, so most tablets of --tablets would stay empty."""
    for digit in "84c26ae13579bdf":
        cluster.tenon("tablet", "split", "default", "--at", digit)
    time.sleep(3)  # The leaders spread over the nodes.


def thread_times(cluster: Cluster) -> Counter[tuple[str, str]]:
    """Returns the nanoseconds of processor time, by kind and number of the thread."""
    times: Counter[tuple[str, str]] = Counter()
    for process in cluster.processes():
        for task in process.glob("task/*"):
            # A thread may end meanwhile.
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                kind = KINDS.get((task / "comm").read_text().strip(), "other")
                times[kind, task.name] = int((task / "schedstat").read_text().split()[0])
    return times


def measure(cluster: Cluster, load: str, options: argparse.Namespace) -> list[str]:
    """Runs a load, and returns the figures of its row."""
    sizes = [f"--{name}={getattr(options, name)}" for name in ("seconds", "clients", "keys")]
    samples = []
    with ThreadPoolExecutor() as pool:
        command = "bench", "--json", "--keep-keys", "--workload", load
        bench = pool.submit(cluster.tenon, *command, *sizes)
        while not bench.done():
            samples.append((time.monotonic(), thread_times(cluster)))
            time.sleep(MARGIN / 2)
    report = json.loads(bench.result())
    if report["errors"]:
        sys.exit(f"loop-share: {report['errors']} requests of the load {load} failed")
    # The bench reads its puts back at its end, and writes the keys for its reads at its start.
    start = samples[0][0] if load == "put" else samples[-1][0] - options.seconds
    inside = [s for s in samples if MARGIN <= s[0] - start <= options.seconds - MARGIN]
    if len(inside) < 2:
        sys.exit("loop-share: the machine is too busy for so few --seconds")
    (begin, before), (end, after) = inside[0], inside[-1]
    spent: Counter[str] = Counter()
    for (kind, _), nanoseconds in (after - before).items():
        spent[kind] += nanoseconds
    if not spent["loop"]:
        sys.exit("loop-share: /proc shows no processor time of a thread named tenon-loop")
    operations = report["opsPerSecond"] * (end - begin)
    return [
        f"{report['opsPerSecond']:.0f}",
        *(f"{part / 1000 / operations:.1f}" for part in (spent.total(), spent["loop"])),
        *(f"{100 * spent[kind] / spent.total():.0f} %" for kind in COLUMNS),
    ]


def print_row(plan: str, load: str, figures: list[str]) -> None:
    print(f"{plan:8}{load:5}" + "".join(f"{figure:>9}" for figure in figures))


def main() -> None:
    parser = argparse.ArgumentParser(prog="Benchmarks/loop-share")
    parser.add_argument("--seconds", type=int, default=4)
    parser.add_argument("--clients", type=int, default=512)
    parser.add_argument("--keys", type=int, default=50_000)
    parser.add_argument("--setting", action="append", default=[])
    parser.add_argument("--dir", default=".")
    parser.add_argument("plans", nargs="*", default=list(PLANS))
    options = parser.parse_args()
    if options.seconds < 2 or not set(options.plans) <= set(PLANS):
        parser.error(f"give at least 2 seconds, and plans out of {', '.join(PLANS)}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    print_row("plan", "load", ["ops/s", "us/op", "on loop", *COLUMNS])
    for plan in options.plans:
        settings = PLANS[plan] + options.setting
        with (
            tempfile.TemporaryDirectory(prefix=".tenon-loop-", dir=options.dir) as folder,
            Cluster(settings=settings, folder=Path(folder, "cluster")) as cluster,
        ):
            split_tablets(cluster)
            for load in ("put", "get", "scan"):
                print_row(plan, load, measure(cluster, load, options))


if __name__ == "__main__":
    try:
        main()
    except Failure as failure:
        sys.exit(f"loop-share: {failure}")
