"""Tenon's libraries for Python and Java beside psycopg and JDBC.

A JVM needs seconds to warm up. So all turns of a workload share one cluster of each store, and one
load program of each system.

A load program takes STORE ADDRESS WORKLOAD VALUE-SIZE KEYS, where STORE is `tenon` or `postgres`.
For each line "CALLS SECONDS STYLE" of its input, it takes a turn and prints a line of figures, like
the generators of store.py. STYLE is `threads` or `asyncio`. A wrong answer ends the program.
"""

import json
import os
import subprocess
import time
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path
from typing import Protocol

import tenon
import usage
from loads import OPENING_CENTS, Load
from pipelined_stores import Books, Postgres, require
from store import PATIENCE_SECONDS, Failure, Figures
from tenon_stores import Tenon

ROOT = Path(__file__).resolve().parents[2]
TOOLS = ROOT / ".build-peers"
PROGRAMS: dict[str, list[str | Path]] = {
    "python": [TOOLS / "python/bin/python", ROOT / "Benchmarks/python-load/main.py"],
    "java": ["java", "-cp", f"{TOOLS}/java:/usr/share/java/postgresql.jar", "load.Main"],
}
# The language and the store of each system.
LIBRARIES = {
    "python-tenon": ("python", "tenon"), "python-psycopg": ("python", "postgres"),
    "java-tenon": ("java", "tenon"), "java-jdbc": ("java", "postgres"),
}
WARM_UP_SECONDS = {"java": 2, "python": 0.25}
# The disk is quiet if the servers write less than this in this time.
QUIET_BYTES, QUIET_SECONDS = 256 << 10, 0.1


class Cluster(Protocol):
    """A store that the load programs can reach."""

    servers: list[int]

    def start(self) -> None: ...
    def prepare(self, load: Load) -> None: ...
    def books(self, load: Load) -> Books: ...
    def values(self, keys: list[str]) -> list[str]: ...

    def access(self) -> tuple[str, dict[str, str]]:
        """Returns the address for a load program, and its further environment."""


class PostgresCluster(Postgres):
    """The cluster of the system `postgres`."""

    def access(self) -> tuple[str, dict[str, str]]:
        settings = dict(word.split("=") for word in self.address.split())
        # As in `command`, no plan may read a whole table.
        return ("postgresql://{host}:{port}/{dbname}?user={user}&sslmode={sslmode}"
                "&options=-c%20enable_seqscan%3Doff".format(**settings), {})


class TenonCluster(Tenon):
    """The cluster of the system `tenon`, with a token for its HTTP addresses."""

    ACCOUNTS_PER_COMMIT = 500

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        super().__init__(folder, cleanup, os.environ["TENON_BINARY"])

    def start(self) -> None:
        super().start()
        self._tenon("access", "grant", "load", "all-data")
        self._token = self._tenon("access", "token", "create", "load").strip()
        self._urls = [node["http"] for node in json.loads(self._tenon("status", "--json"))["nodes"]]

    def access(self) -> tuple[str, dict[str, str]]:
        return ",".join(self._urls), {"TENON_TOKEN": self._token}

    def prepare(self, load: Load) -> None:
        super().prepare(load)
        if load.workload in ("get", "scan"):
            self._bench(Load("get", value_bytes=load.value_bytes, keys=load.keys), seconds=0.1)
            # The command leaves a mark after its hexadecimal keys, which scans would find.
            with self._connect() as client:
                for mark in client.keyspace("default").scan(tenon.Range.between("g", None)):
                    client.keyspace("default").delete(mark.key)
        elif load.workload in ("closure", "payment"):
            with self._connect() as client:
                for low in range(0, load.keys, self.ACCOUNTS_PER_COMMIT):
                    high = min(low + self.ACCOUNTS_PER_COMMIT, load.keys)
                    _open_accounts(client.keyspace("default"), range(low, high))

    def books(self, load: Load) -> Books:
        with self._connect() as client:
            bank = client.keyspace("default")
            changes = [int(item.value) - OPENING_CENTS
                       for item in bank.scan(tenon.Range.prefix(("balance",)))]
            counts = [sum(1 for _ in bank.scan(tenon.Range.prefix((table,))))
                      for table in ("transfer", "entry")]
        return Books(sum(changes), sum(change != 0 for change in changes), *counts)

    def values(self, keys: list[str]) -> list[str]:
        with self._connect() as client:
            return [item.text for item in client.keyspace("default").get_many(keys) if item]

    def _connect(self) -> tenon.Client:
        return tenon.Client(self._urls, token=self._token, timeout=PATIENCE_SECONDS)


def _open_accounts(bank: tenon.Keyspace, accounts: range) -> None:
    def work(tx: tenon.Transaction) -> None:
        for account in accounts:
            tx.put(("balance", f"{account:016x}"), str(OPENING_CENTS))

    bank.transaction(work)


class Program:
    """The load program of one system. Closing `cleanup` ends it."""

    # With few threads, the JIT compiler gets its share of the cores.
    COMPILING_CALLS = 8
    COMPILING_SECONDS = 4
    # HotSpot's last tier compiles a method after up to 15,000 calls, and then needs time itself.
    COMPILING_OPERATIONS = 30_000
    TRIAL_SECONDS = 0.75

    def __init__(self, system: str, cluster: Cluster, load: Load, cleanup: ExitStack) -> None:
        self._system = system
        self._language, store = LIBRARIES[system]
        self.cluster = cluster
        self._style = "threads"
        # The calls of all turns and warm-ups.
        self.operations = 0
        self.errors = 0
        address, variables = cluster.access()
        arguments = [store, address, load.workload, str(load.value_bytes), str(load.keys)]
        self._process = cleanup.enter_context(subprocess.Popen(
            [*PROGRAMS[self._language], *arguments], env=os.environ | variables, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        cleanup.callback(self._process.kill)
        while self._language == "java" and self.operations < self.COMPILING_OPERATIONS:
            self._run(self.COMPILING_CALLS, self.COMPILING_SECONDS, "threads")

    def warm_up(self, load: Load) -> None:
        """Runs the load without measuring it. In Python, trials choose threads or asyncio."""
        rates = {"threads": 0.0}
        if self._language == "python" and load.calls > 1:
            rates["asyncio"] = 0.0
        for style in rates:
            self._run(load.calls, WARM_UP_SECONDS[self._language], style)
        if len(rates) > 1:
            for style in [*rates, *reversed(rates)]:
                rates[style] += self._run(load.calls, self.TRIAL_SECONDS, style)["opsPerSecond"] / 2
            print(f"trials of {self._system}:",
                  ", ".join(f"{style} {rate:.0f} operations/s" for style, rate in rates.items()))
        self._style = max(rates, key=rates.__getitem__)

    def measure(self, load: Load, seconds: int) -> Figures:
        """Takes a turn, and returns the figures of the program and the servers."""
        servers = self.cluster.servers
        before = usage.processor_seconds(servers)
        figures = self._run(load.calls, seconds, self._style)
        figures["serverCpuSeconds"] = usage.processor_seconds(servers) - before
        figures["serverPeakMiB"] = max(map(usage.memory_mib, servers))
        if load.workload == "put":
            keys = sorted(figures["written"])
            expected = [figures["written"][key] for key in keys]
            require(bool(keys) and self.cluster.values(keys) == expected,
                    "a key lacks its last value")
        return figures | {"style": self._style}

    def _run(self, calls: int, seconds: float, style: str) -> Figures:
        print(calls, seconds, style, file=self._process.stdin, flush=True)
        line = self._process.stdout.readline() if self._process.stdout else ""
        if not line:
            raise Failure(f"the load of {self._system} ended with status {self._process.wait()}")
        figures: Figures = json.loads(line)
        self.operations += figures["operations"]
        self.errors += figures["errors"]
        return figures


def await_quiet_disk(clusters: Iterable[Cluster]) -> None:
    """Waits until no cluster zeroes its log or compacts, which would slow the other's syncs."""
    servers = [server for cluster in set(clusters) for server in cluster.servers]
    deadline = time.monotonic() + PATIENCE_SECONDS
    while time.monotonic() < deadline:
        before = usage.written_bytes(servers)
        time.sleep(QUIET_SECONDS)
        if usage.written_bytes(servers) - before < QUIET_BYTES:
            return
    raise Failure(f"the servers still write after {PATIENCE_SECONDS} s without load")


def check_books(cluster: Cluster, load: Load, opening: Books, programs: list[Program]) -> None:
    """Checks the accounts after all turns. A payment that has failed may still be booked."""
    books = cluster.books(load)
    require(books.change == 0 and books.changed > opening.changed, f"the books are wrong: {books}")
    own = [each for each in programs if each.cluster is cluster and load.workload == "payment"]
    acknowledged = sum(program.operations for program in own)
    failed = sum(program.errors for program in own)
    booked = books.business_keys - opening.business_keys
    require(acknowledged <= booked <= acknowledged + failed
            and books.entries - opening.entries == 2 * booked,
            f"{acknowledged} payments have changed {opening} to {books}")
