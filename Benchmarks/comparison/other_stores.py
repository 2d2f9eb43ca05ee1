"""The settings of the other stores. Each client connects to the leader, as Tenon's client does."""

import os
import secrets
import shutil
import signal

from commands import free_port
from loads import Load
from store import Failure, Store, ask, run


class Redis(Store):
    """One node: before version 7.2, Redis cannot wait for the sync of a replica."""

    program = "redis-server"
    generator = "valkey-load"
    workloads = ("put", "get", "transfer")

    def start(self) -> None:
        self.address = str(self._start_node("loading:0"))

    def _start_node(self, ready: str, *options: object) -> int:
        port = free_port()
        data = self.folder / str(port)
        data.mkdir()
        self.spawn(self.program, "--bind", "127.0.0.1", "--port", port, "--dir", data,
                   "--appendonly", "yes", "--appendfsync", "always", "--save", "",
                   "--auto-aof-rewrite-percentage", 0, "--repl-diskless-sync-delay", 0, *options)
        self.wait_until("ready", lambda: ready in ask(port, "INFO\r\nQUIT\r\n").split())
        return port


class Valkey(Redis):
    """A primary and two replicas. The client waits for two syncs with WAITAOF."""

    program = "valkey-server"
    has_optional_quorum = True

    def start(self) -> None:
        port = self._start_node("loading:0")
        for _ in range(2):
            self._start_node("master_link_status:up", "--replicaof", "127.0.0.1", port)
        write = "SET ready 1\r\nWAIT 2 100\r\nWAITAOF 1 2 100\r\nQUIT\r\n"
        self.wait_until("synced", lambda: "*2\n:1\n:2\n" in ask(port, write))
        self.address = f"{port}/replicated"


class Postgres(Store):
    """A primary and two standbys. A commit waits until either standby has flushed it."""

    generator = "postgres-load"
    workloads = ("put", "get", "transfer")
    stop_signal = signal.SIGQUIT
    has_optional_quorum = True
    # PostgreSQL refuses to run as root.
    AS_OWNER = ("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"
                ) if os.getuid() == 0 else ()
    SETTINGS = ("--fsync=on", "--synchronous_commit=on", "--synchronous_standby_names=ANY 1 (*)",
                "--shared_buffers=256MB", "--max_connections=300",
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
        self._query(
            "create table items (key text primary key, value text) with (fillfactor = 70);"
            "create table accounts (key text primary key, balance int8) with (fillfactor = 70)")

    def fill(self, load: Load) -> None:
        super().fill(load)
        self._query("vacuum analyze items")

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


class Etcd(Store):
    """Three members."""

    generator = "etcd-load"

    def start(self) -> None:
        ports = [free_port() for _ in range(6)]
        peers = {port: f"http://127.0.0.1:{peer}" for port, peer in zip(ports[:3], ports[3:])}
        members = ",".join(f"n{port}={peer}" for port, peer in peers.items())
        for port, peer in peers.items():
            url = f"http://127.0.0.1:{port}"
            self.spawn("etcd", "--name", f"n{port}", "--data-dir", self.folder / str(port),
                       "--initial-cluster", members, "--quota-backend-bytes", 8 << 30,
                       "--listen-client-urls", url, "--advertise-client-urls", url,
                       "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                       "--log-level", "error")
        _address_leader(self, ports[:3], "GET /metrics HTTP/1.0\r\n\r\n",
                        ready="etcd_server_has_leader 1", leader="etcd_server_is_leader 1")

    def command(self, load: Load, seconds: int) -> list[str]:
        flags = ("endpoints", "workload", "clients", "value-size", "keys", "seconds", "connections")
        program, *values = super().command(load, seconds)
        return [program, *(f"-{flag}={value}" for flag, value in zip(flags, values))]


class ZooKeeper(Store):
    """An ensemble of three. It can only set nodes that exist."""

    generator = "zookeeper-load"
    workloads_on_filled_store = ("put", "get")

    def start(self) -> None:
        ports = [free_port() for _ in range(9)]
        members = [f"server.{n + 1}=127.0.0.1:{ports[3 + n]}:{ports[6 + n]}" for n in range(3)]
        for number, port in enumerate(ports[:3], start=1):
            data = self.folder / str(number)
            data.mkdir()
            (data / "myid").write_text(str(number))
            (data / "zoo.cfg").write_text("\n".join([
                "tickTime=2000", "initLimit=10", "syncLimit=5", f"dataDir={data}",
                "clientPortAddress=127.0.0.1", f"clientPort={port}", "admin.enableServer=false",
                "forceSync=yes", "maxClientCnxns=0", *members]))
            self.spawn("java", "-Xmx2g", "-cp", "/usr/share/java/*", f"-Dzookeeper.log.dir={data}",
                       "org.apache.zookeeper.server.quorum.QuorumPeerMain", data / "zoo.cfg")
        _address_leader(self, ports[:3], "srvr", ready="Mode: ", leader="Mode: leader")


def _address_leader(store: Store, ports: list[int], request: str, ready: str, leader: str) -> None:
    """Waits until all answers contain `ready`, and addresses the server that says `leader`."""

    def has_leader() -> bool:
        answers = {port: ask(port, request) for port in ports}
        store.address = next((f"127.0.0.1:{port}" for port in ports if leader in answers[port]), "")
        return bool(store.address) and all(ready in answer for answer in answers.values())

    store.wait_until("a cluster with a leader", has_leader)
