"""The measurements of Benchmarks/loop-share."""

import argparse
import contextlib
import json
import os
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

TENON = Path(os.environ["TENON_BINARY"]).resolve()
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


class Cluster:
    """Three local nodes."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.environment = {k: v for k, v in os.environ.items() if not k.startswith("TENON_")}

    def run(self, *words: object) -> str:
        command = [str(word) for word in (TENON, *words)]
        result = subprocess.run(
            command, env=self.environment, capture_output=True, text=True, check=False
        )
        if result.returncode:
            # The message goes out at once, because the stop of the cluster may fail as well.
            print(result.stdout, result.stderr, sep="", end="", file=sys.stderr)
            sys.exit(f"loop-share: {shlex.join(command)} failed")
        return result.stdout

    def start(self, settings: list[str]) -> None:
        options = [word for setting in settings for word in ("--serve-option", setting)]
        output = self.run("cluster", "start", "--dir", self.folder, "--base-port", 0, *options)
        for line in output.splitlines():
            if line.startswith("export "):
                self.environment.update(word.partition("=")[::2] for word in shlex.split(line)[1:])
        # The keys of `tenon bench` are hexadecimal, so most tablets of --tablets would stay empty.
        for digit in "84c26ae13579bdf":
            self.run("tablet", "split", "default", "--at", digit)
        time.sleep(3)  # The leaders spread over the nodes.

    def thread_times(self) -> Counter[tuple[str, str]]:
        """Returns the nanoseconds of processor time, by kind and number of the thread."""
        times: Counter[tuple[str, str]] = Counter()
        for file in self.folder.glob("n*/pid"):
            for task in Path("/proc", file.read_text().split()[0], "task").glob("*"):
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
        bench = pool.submit(cluster.run, "bench", "--json", "--workload", load, *sizes)
        while not bench.done():
            samples.append((time.monotonic(), cluster.thread_times()))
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
        with tempfile.TemporaryDirectory(prefix=".tenon-loop-", dir=options.dir) as folder:
            cluster = Cluster(Path(folder).resolve() / "cluster")
            try:
                cluster.start(PLANS[plan] + options.setting)
                for load in ("put", "get", "scan"):
                    print_row(plan, load, measure(cluster, load, options))
            finally:
                if any(cluster.folder.glob("n*/pid")):
                    cluster.run("cluster", "stop", "--dir", cluster.folder)


if __name__ == "__main__":
    main()
