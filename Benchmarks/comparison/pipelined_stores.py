"""Valkey, Redis and PostgreSQL under the generators of Benchmarks/pipeline-load."""

import os
import secrets
import shutil
import signal
import socket
from abc import abstractmethod
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple

import usage
from commands import free_port
from loads import ACCOUNT_BYTES, OPENING_CENTS, Load
from store import PATIENCE_SECONDS, Failure, Figures, Store, ask, run

HERE = Path(__file__).parent


class Books(NamedTuple):
    """The totals of all accounts."""

    # The change of the sum since the opening, and the number of accounts that have changed.
    change: int
    changed: int
    business_keys: int = 0
    entries: int = 0


def require(holds: bool, fault: str) -> None:
    """Ends the comparison if a check has failed."""
    if not holds:
        raise Failure(fault)


def account_ranges(load: Load) -> Iterator[tuple[int, int]]:
    """Divides the accounts into ranges, so that no command takes long."""
    step = 10_000
    return ((low, min(low + step, load.keys)) for low in range(0, load.keys, step))


class PipelinedStore(Store):
    """A store that runs every workload, and whose results are checked after each turn."""

    workloads: tuple[str, ...] = (
        "put", "get", "scan", "conditional-put", "transfer", "closure", "payment", "job")
    workloads_on_filled_store = ("get", "scan", "conditional-put")

    @abstractmethod
    def open_accounts(self, load: Load, low: int, high: int) -> None:
        """Stores the accounts from `low` to below `high`, with their history."""

    @abstractmethod
    def books(self, load: Load) -> Books:
        """Adds up the accounts of the load."""

    @abstractmethod
    def pay(self, identifier: str, cents: int) -> int:
        """Pays from account 0 to account 1, and returns the result of the function `pay`."""

    @abstractmethod
    def values(self, keys: list[str]) -> list[str]:
        """Returns the values of keys, which are in ascending order."""

    @abstractmethod
    def job_counts(self) -> tuple[int, int]:
        """Returns the number of all jobs in the queue, and of the claimed ones."""

    def prepare(self, load: Load) -> None:
        super().prepare(load)
        if load.workload in ("closure", "payment"):
            for low, high in account_ranges(load):
                self.open_accounts(load, low, high)
        if load.workload == "payment":
            first, second = secrets.token_hex(16), secrets.token_hex(16)
            attempts = [(first, 1), (first, 1), (first, 2), (second, OPENING_CENTS), (second, 1)]
            require([self.pay(*attempt) for attempt in attempts] == [1, 0, -2, -1, 1],
                    "a payment does not check its business key and its bound")

    def measure(self, load: Load, seconds: int) -> Figures:
        if load.workload == "closure":
            # A connection has one open transaction.
            load = replace(load, connections=load.calls)
        before = self.books(load) if load.workload == "payment" else Books(0, 0)
        figures = super().measure(load, seconds)
        if load.workload in ("put", "conditional-put"):
            keys = sorted(figures["written"])
            require(bool(keys) and self.values(keys) == [figures["written"][key] for key in keys],
                    "a key lacks its last value")
        elif load.workload == "job":
            require(self.job_counts() == (load.calls, load.calls),
                    "the queue has other jobs than those of the last batch")
        elif load.workload in ("transfer", "closure", "payment"):
            after = self.books(load)
            booked = figures["operations"] if load.workload == "payment" else 0
            require(after.change == 0 and after.changed > 0, f"the books are wrong: {after}")
            require(after.business_keys == before.business_keys + booked
                    and after.entries == before.entries + 2 * booked,
                    f"{booked} payments have changed {before} to {after}")
        return figures | {"connections": load.connections}


class Redis(PipelinedStore):
    """One node: before version 7.2, Redis cannot wait for the sync of a replica."""

    program = "redis-server"
    generator = "valkey-load"
    # Before version 8.4, SET has no condition on the value.
    workloads = tuple(name for name in PipelinedStore.workloads if name != "conditional-put")
    node_count = 1
    # The bytes of memory that must be available on each node for a byte of a large load.
    MEMORY_FACTOR = 2
    # The size of an entry of a statement without its text.
    ENTRY_BYTES = 115

    def obstacle(self, load: Load) -> str | None:
        wanted = self.node_count * self.MEMORY_FACTOR * ACCOUNT_BYTES * load.keys
        if load.is_large and wanted > usage.available_bytes():
            return f"it keeps all data in memory, and {wanted / 1e9:.0f} GB are not available"
        return None

    def start(self) -> None:
        self._port = self._start_node("loading:0")
        self.address = str(self._port)

    def prepare(self, load: Load) -> None:
        self._call("FUNCTION", "LOAD", (HERE / "valkey.lua").read_text())
        if load.workload == "job":
            self._call("XGROUP", "CREATE", "jobs", "workers", "$", "MKSTREAM")
        super().prepare(load)

    def fill(self, load: Load, workload: str = "fill") -> None:
        super().fill(load, "fill-index" if load.workload == "scan" else workload)

    def open_accounts(self, load: Load, low: int, high: int) -> None:
        self._call("FCALL", "open_accounts", 0, low, high, load.history, OPENING_CENTS,
                   self.ENTRY_BYTES + load.value_bytes)

    def books(self, load: Load) -> Books:
        if load.workload == "transfer":
            return Books(*self._call("FCALL", "add_up_transfers", 0))
        parts = [self._call("FCALL", "add_up", 0, low, high, OPENING_CENTS)
                 for low, high in account_ranges(load)]
        change, changed, entries, keys = map(sum, zip(*parts))
        other_keys = self._call("DBSIZE") - keys
        return Books(change, changed, other_keys if load.workload == "payment" else 0, entries)

    def pay(self, identifier: str, cents: int) -> int:
        keys = [f"{table}:{number:016}" for table in ("balance", "entry") for number in (0, 1)]
        return int(self._call("FCALL", "pay", 5, f"transfer:{identifier}", *keys, cents, cents))

    def values(self, keys: list[str]) -> list[str]:
        return list(self._call("MGET", *keys))

    def job_counts(self) -> tuple[int, int]:
        return self._call("XLEN", "jobs"), self._call("XPENDING", "jobs", "workers")[0]

    def _start_node(self, ready: str, *options: object) -> int:
        port = free_port()
        data = self.folder / str(port)
        data.mkdir()
        self.spawn(self.program, "--bind", "127.0.0.1", "--port", port, "--dir", data,
                   "--appendonly", "yes", "--appendfsync", "always", "--save", "",
                   "--auto-aof-rewrite-percentage", 0, "--repl-diskless-sync-delay", 0,
                   "--client-output-buffer-limit", "replica", 0, 0, 0, *options)
        self.wait_until("ready", lambda: ready in ask(port, "INFO\r\nQUIT\r\n").split())
        return port

    def _call(self, *words: object) -> Any:
        """Sends a command to the primary, and returns its answer."""
        request = f"*{len(words)}\r\n" + "".join(
            f"${len(str(word))}\r\n{word}\r\n" for word in words)
        with socket.create_connection(("127.0.0.1", self._port), PATIENCE_SECONDS) as link:
            link.sendall(request.encode("ascii"))
            with link.makefile("rb") as answers:
                return _read_answer(answers)


def _read_answer(answers: BinaryIO) -> Any:
    line = answers.readline().decode().strip()
    kind, rest = line[:1], line[1:]
    if kind == "+":
        return rest
    if kind == ":":
        return int(rest)
    if kind == "*":
        return [_read_answer(answers) for _ in range(int(rest))]
    if kind == "$":
        return None if int(rest) < 0 else answers.read(int(rest) + 2)[:-2].decode()
    raise Failure(f"the server has answered '{line}'")


class Valkey(Redis):
    """A primary and two replicas. The client waits for two syncs with WAITAOF."""

    program = "valkey-server"
    workloads = PipelinedStore.workloads
    node_count = 3
    has_optional_quorum = True

    def start(self) -> None:
        super().start()
        for _ in range(2):
            self._start_node("master_link_status:up", "--replicaof", "127.0.0.1", self._port)
        self._await_replicas()
        self.address = f"{self._port}/replicated"

    def prepare(self, load: Load) -> None:
        super().prepare(load)
        self._await_replicas()

    def _await_replicas(self) -> None:
        write = "SET ready 1\r\nWAIT 2 100\r\nWAITAOF 1 2 100\r\nQUIT\r\n"
        self.wait_until("synced", lambda: "*2\n:1\n:2\n" in ask(self._port, write))


class Postgres(PipelinedStore):
    """A primary and two standbys. A commit waits until either standby has flushed it."""

    generator = "postgres-load"
    stop_signal = signal.SIGQUIT
    has_optional_quorum = True
    # PostgreSQL refuses to run as root.
    AS_OWNER = ("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"
                ) if os.getuid() == 0 else ()
    SETTINGS = ("--fsync=on", "--synchronous_commit=on", "--synchronous_standby_names=ANY 1 (*)",
                "--shared_buffers=1GB", "--max_wal_size=2GB", "--wal_keep_size=1GB",
                "--max_connections=300", "--random_page_cost=1.1", "--jit=off",
                "--listen_addresses=127.0.0.1", "--unix_socket_directories=")

    def start(self) -> None:
        ports = [free_port() for _ in range(3)]
        self.address = f"host=127.0.0.1 port={ports[0]} user=peer dbname=postgres sslmode=disable"
        self._create_folders()
        for number, port in enumerate(ports):
            self.spawn(*self.AS_OWNER, "postgres", "-D", self.folder / str(number), "-p", port,
                       f"--primary_conninfo={self.address}", *self.SETTINGS)
            # A standby that finds no primary tries again only after five seconds.
            self.wait_until("ready", lambda: self._query("select 1"))
        self.wait_until("a quorum", lambda: self._query(
            "select count(*) from pg_stat_replication where sync_state = 'quorum'") == "2")
        self._query((HERE / "postgres.sql").read_text())

    def prepare(self, load: Load) -> None:
        super().prepare(load)
        if load.workload == "job":
            # Each claim passes the index entries of finished jobs, until a vacuum removes them.
            self._query("alter system set autovacuum_naptime = '1s'")
            self._query("select pg_reload_conf()")
        elif load.workload in ("closure", "payment"):
            self._query("vacuum analyze balances" + ", transfers, entries" * load.is_large)
        elif load.workload in self.workloads_on_filled_store:
            # Scans read the pages in the order of their keys, as in the other stores.
            if load.workload == "scan":
                self._query("cluster items using items_pkey")
            self._query("vacuum analyze items")
        if load.is_large:
            self._query("checkpoint")
        self.wait_until("caught up", lambda: self._query(
            "select count(*) from pg_stat_replication where replay_lsn >= pg_current_wal_lsn()"
        ) == "2")

    def command(self, load: Load, seconds: int) -> list[str]:
        # A plan that is prepared while a table is small could later read the whole table.
        return ["env", "PGOPTIONS=-c enable_seqscan=off", *super().command(load, seconds)]

    def open_accounts(self, load: Load, low: int, high: int) -> None:
        self._query(f"call open_accounts({low}, {high}, {load.keys}, {load.history}, "
                    f"{OPENING_CENTS}, {load.value_bytes})")

    def books(self, load: Load) -> Books:
        if load.workload == "transfer":
            query = "select sum(balance), count(*) filter (where balance <> 0) from accounts"
        else:
            query = (f"select sum(cents - {OPENING_CENTS}),"
                     f" count(*) filter (where cents <> {OPENING_CENTS}),"
                     " (select count(*) from transfers), (select count(*) from entries)"
                     " from balances")
        return Books(*map(int, self._query(query).split("|")))

    def pay(self, identifier: str, cents: int) -> int:
        return int(self._query(f"select pay('{identifier}', 0, 1, {cents}, '')"))

    def values(self, keys: list[str]) -> list[str]:
        return self._query(
            f"select value from items where key = any ('{{{','.join(keys)}}}') order by key"
        ).split()

    def job_counts(self) -> tuple[int, int]:
        total, claimed = self._query("select count(*), sum(attempts) from jobs").split("|")
        return int(total), int(claimed or 0)

    def _create_folders(self) -> None:
        if self.AS_OWNER:
            shutil.chown(self.folder, "postgres")
        try:
            run(*self.AS_OWNER, "test", "-w", self.folder)
        except Failure:
            raise Failure(f"the user postgres cannot reach {self.folder}: set TMPDIR") from None
        password, primary = self.folder / "password", self.folder / "0"
        os.environ["PGPASSWORD"] = secrets.token_hex()
        password.write_text(os.environ["PGPASSWORD"])
        password.chmod(0o644)
        run(*self.AS_OWNER, "initdb", "--no-sync", "--no-locale", "--auth=md5", "--username=peer",
            f"--pwfile={password}", primary)
        for standby in (self.folder / "1", self.folder / "2"):
            run("cp", "--archive", primary, standby)
            run(*self.AS_OWNER, "touch", standby / "standby.signal")
        run("sync", "--file-system", self.folder)

    def _query(self, statement: str) -> str:
        return run("psql", "-XAtc", statement, self.address).strip()
