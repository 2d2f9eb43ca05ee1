"""Tenon under `tenon bench`, and its gateway under etcd's load."""

import json
import os
import re
import shlex
from contextlib import ExitStack
from functools import cache
from pathlib import Path

import usage
from commands import free_port
from loads import Load
from other_stores import Etcd
from store import Failure, Figures, Store, ask, run

COMMON = Path(__file__).resolve().parents[2] / "deploy/lib/common.bash"


@cache
def _bench_help(program: str) -> str:
    return " ".join(run(program, "bench", "--help").split())


class Tenon(Store):
    """Three nodes and the client of one program.

    If an earlier program lacks a workload, the current client runs it against the earlier nodes.
    """

    def __init__(self, folder: Path, cleanup: ExitStack, program: str,
                 has_tls: bool = False, executor: str = "client") -> None:
        super().__init__(folder / "cluster", cleanup)
        self._program = program
        self._has_tls = has_tls
        self._executor = executor
        self.client_flags: list[str] = []

    def supports(self, load: Load) -> bool:
        # Each set-up would need a copy of the large data.
        if load.is_large and self._executor != "global":
            return False
        # An earlier program may need a thread for each connection.
        return (load.connections == load.threads
                or "--connections" in _bench_help(self._client(load)))

    def start(self) -> None:
        self.cleanup.callback(self._stop)
        options = [] if self._has_tls else ["--serve-option", "insecure"]
        lines = self._cluster("start", "--base-port", "0", *options).splitlines()
        exports = dict(word.split("=", 1) for line in lines if line.startswith("export ")
                       for word in shlex.split(line)[1:])
        self.address = exports["TENON_ENDPOINTS"]
        security = ["--certs", exports["TENON_CERTS"]] if self._has_tls else ["--insecure"]
        self.client_flags = ["--endpoints", self.address, *security]
        status = json.loads(self._cluster("status", "--json"))
        self.servers = [node["pid"] for node in status["nodes"]]

    def prepare(self, load: Load) -> None:
        # The keys begin with a hexadecimal digit.
        for tablet in range(1, load.tablets):
            self._tenon("tablet", "split", "default", "--at", f"{16 * tablet // load.tablets:x}")
        if load.has_leases:
            self._tenon("keyspace", "alter", "default", "--reads", "lease")
        if load.is_large:
            self._bench(load, seconds=0.1)

    def measure(self, load: Load, seconds: int) -> Figures:
        # The command checks its results, and fails if they are wrong.
        figures = self._bench(load, seconds)
        if len(figures["nodes"]) != len(self.servers):
            raise Failure("a node did not report its processor time")
        missed = run("bash", "-c", 'source "$1" && missed_leaders "$2"', "-", COMMON, self.folder)
        return figures | {
            "serverCpuSeconds": sum(node["cpuSeconds"] for node in figures["nodes"]),
            "serverPeakMiB": max(map(usage.memory_mib, self.servers)),
            "missedLeaders": int(missed),
            "hasCurrentClient": self._client(load) != self._program,
            "tablets": self._tablet_count() if load.is_large or load.tablets > 1 else None,
        }

    def _client(self, load: Load) -> str:
        """Returns the program that generates the load."""
        workloads = re.search(r"--workload <workload>[^(]*\(values:([^)]*)\)",
                              _bench_help(self._program))
        is_known = workloads is None or load.workload in re.findall(r"[\w-]+", workloads[1])
        return self._program if is_known else os.environ["TENON_BINARY"]

    def _bench(self, load: Load, seconds: float) -> Figures:
        client = self._client(load)
        options: list[object] = ["--history", load.history] if load.history else []
        if load.connections > load.threads:
            options += ["--connections", load.connections]
        # An earlier program always spreads its keys over the whole keyspace.
        if load.workload != "job" and "--keep-keys" in _bench_help(client):
            options.append("--keep-keys")
        figures: Figures = json.loads(run(
            client, "bench", *self.client_flags, "--workload", load.workload,
            "--clients", load.calls, "--client-threads", load.threads,
            "--executor", self._executor, "--value-size", load.value_bytes, "--keys", load.keys,
            "--seconds", seconds, *options, "--json"))
        return figures

    def _tablet_count(self) -> int:
        return len(json.loads(self._tenon("tablet", "list", "--keyspace", "default", "--json")))

    def _tenon(self, *arguments: str) -> str:
        return run(self._program, *arguments, *self.client_flags)

    def _cluster(self, *arguments: str) -> str:
        return run(self._program, "cluster", *arguments, "--dir", self.folder)

    def _stop(self) -> None:
        if self.folder.exists():
            self._cluster("stop")


class Gateway(Etcd):
    """Three nodes and one gateway."""

    def start(self) -> None:
        nodes = Tenon(self.folder, self.cleanup, os.environ["TENON_BINARY"])
        nodes.start()
        self.servers += nodes.servers
        port = free_port()
        self.address = f"127.0.0.1:{port}"
        self.spawn(os.environ["TENON_GATEWAY_BINARY"], "serve", *nodes.client_flags,
                   "--plaintext", "--listen", self.address)
        health = f"GET /health HTTP/1.1\r\nHost: {self.address}\r\nConnection: close\r\n\r\n"
        self.wait_until("healthy", lambda: " 200 " in ask(port, health))
