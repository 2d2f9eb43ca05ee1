"""The measurements of Benchmarks/responsiveness."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from browser import Browser  # type: ignore[import-not-found]
from cluster import TENON, HTTPCluster
from commands import eventually


class Figure(NamedTuple):
    """A measured value, which must stay below its bound."""

    title: str
    value: float
    bound: float


def seconds_of(action: Callable[[], object]) -> float:
    begin = time.monotonic()
    action()
    return time.monotonic() - begin


def console_link(cluster: HTTPCluster, node: str) -> str:
    return f"{cluster.origins[node]}/console#token={cluster.monitor}"


def new_client(cluster: HTTPCluster) -> Iterator[Figure]:
    best = min(seconds_of(lambda: cluster.tenon("put", "a", "1")) for _ in range(3))
    yield Figure("seconds for a new client to connect and write", best, 0.3)


def readiness(cluster: HTTPCluster) -> Iterator[Figure]:
    scrape = f"GET /metrics HTTP/1.1\r\nAuthorization: Bearer {cluster.monitor}\r\n\r\n"
    with contextlib.ExitStack() as stack:
        for number in range(800):
            client = stack.enter_context(socket.create_connection(cluster.address("n1")))
            if number < 20:
                client.sendall(scrape.encode() * 300)
        eventually(lambda: cluster.ask("GET", "/metrics").status == 200)
        seconds = seconds_of(lambda: eventually(lambda: cluster.is_ready("n1")))
    yield Figure("seconds for a health check beside 800 stalled connections", seconds, 1)

    cluster.cut_off("n2")
    seconds = seconds_of(lambda: eventually(lambda: not cluster.is_ready("n2")))
    yield Figure("seconds until a node that is cut off is not ready", seconds, 4)
    cluster.heal()


def killed_leader(cluster: HTTPCluster, browser: Browser) -> Iterator[Figure]:
    def seconds_after_kill(await_effect: Callable[[str], object]) -> float:
        leader = cluster.leader()
        browser.open(console_link(cluster, cluster.other_than(leader)), "3 of 3 nodes up")
        seconds = seconds_of(lambda: (cluster.control("kill", leader), await_effect(leader)))
        cluster.restart(leader)
        return seconds

    seconds = seconds_after_kill(lambda _: cluster.tenon("put", "a", "2"))
    yield Figure("seconds without writes after a kill of the leader", seconds, 8)
    seconds = seconds_after_kill(lambda leader: browser.expect(f"{leader} does not answer"))
    yield Figure("seconds until an open console shows a killed leader", seconds, 3)


def frozen_leader(cluster: HTTPCluster) -> Iterator[Figure]:
    keys = [{k.replace("from", "key"): v for k, v in tablet.items() if k.startswith("from")}
            for tablet in cluster.tablets("default")[1:]]
    puts = "".join(json.dumps({"id": 0, "op": "put", "value": "1", **key}) + "\n" for key in keys)
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([TENON, "pipe"], env=cluster.environment, text=True, **pipes) as client:  # type: ignore[call-overload]

        def write_all() -> None:
            print(puts, end="", file=client.stdin, flush=True)
            if not all(json.loads(client.stdout.readline())["ok"] for _ in keys):
                sys.exit("a put has failed")

        for state, pause in ("busy", 0), ("resting", 3):
            time.sleep(10)  # The leaders even out.
            write_all()
            time.sleep(pause)
            process = int(cluster.processes()[1].name)
            os.kill(process, signal.SIGSTOP)
            seconds = seconds_of(write_all)
            os.kill(process, signal.SIGCONT)
            yield Figure(f"seconds until 500 {state} tablets write after a node's freeze", seconds, 1.5)


def no_quorum(cluster: HTTPCluster) -> Iterator[Figure]:
    def put() -> None:
        command = [TENON, "put", "a", "3", "--timeout", "2s"]
        done = subprocess.run(command, env=cluster.environment, capture_output=True, check=False)
        if b"unavailable" not in done.stderr:
            sys.exit(f"a put without a quorum was not unavailable: {done}")

    cluster.control("kill", "n1", "n2")
    yield Figure("seconds for a put with --timeout 2s and no quorum", seconds_of(put), 4)


def late_node(cluster: HTTPCluster) -> Iterator[Figure]:
    def elections() -> int:
        return sum(node["counters"]["elections"] for node in cluster.full_status())

    def is_calm() -> bool:
        start = elections()
        time.sleep(1)
        return elections() - start < 100

    eventually(is_calm)  # The elections of the start must not count.
    before, begin = elections(), time.monotonic()
    cluster.control("pause", "n2")
    time.sleep(0.8)  # More than an election timeout, and less than the patience of the nodes.
    cluster.control("resume", "n2")
    time.sleep(3)  # The elections of a third of the tablets would begin within this time.
    # The directory still evens out the leaders, with 16 elections per second.
    count = elections() - before - 16 * (time.monotonic() - begin)
    yield Figure("elections of 10,000 tablets after a node's pause of 0.8 s", max(0, count), 400)


def large_page(cluster: HTTPCluster, browser: Browser) -> Iterator[Figure]:
    link = console_link(cluster, "n1")
    browser.open(link, "All data is served")
    seconds = []
    for _ in range(3):
        browser.get("about:blank")
        time.sleep(1.1)  # The node must not have an answer in its cache.
        seconds.append(seconds_of(lambda: browser.open(link, "10,002 tablets")))
    yield Figure("seconds to open the console of 10,000 tablets", min(seconds), 1)


def figures() -> Iterator[Figure]:
    with Browser() as browser:
        with HTTPCluster("--enable-fault-injection") as cluster:
            yield from new_client(cluster)
            yield from readiness(cluster)
            yield from killed_leader(cluster, browser)
            yield from no_quorum(cluster)
        with HTTPCluster("--tablets", "500") as cluster:
            yield from frozen_leader(cluster)
        with HTTPCluster("--tablets", "10000") as cluster:
            yield from late_node(cluster)
            yield from large_page(cluster, browser)


def main() -> int:
    missed = 0
    print(f"{'':6} {'value':>8} {'bound':>6}")
    for title, value, bound in figures():
        missed += value >= bound
        print(f"{'ok' if value < bound else 'MISSED':6} {value:8.2f} {bound:6}  {title}", flush=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
