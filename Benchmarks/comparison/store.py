"""The parts that all stores share: starting servers, running a load, and checking the quorum.

A load generator takes ADDRESS WORKLOAD CALLS VALUE-SIZE KEYS SECONDS CONNECTIONS.
It prints the line "connected", and later a line with the members of `tenon bench --json`.
The workload `fill` puts every key. The generators of Benchmarks/pipeline-load also print the number
of `operations`, and the last values of some keys as `written`.
"""

import json
import os
import signal
import socket
import subprocess
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import usage
from loads import Load

Figures = dict[str, Any]
PATIENCE_SECONDS = 120
# Servers are quiet if they use less than this share of a core for this time.
QUIET_SHARE, QUIET_SECONDS = 0.15, 2
QUIET_PATIENCE_SECONDS = 1_800


class Failure(Exception):
    """A store does not work, so its figures would mean nothing."""


def run(*command: object) -> str:
    """Runs a program, and returns its output."""
    result = subprocess.run(list(map(str, command)), stdin=subprocess.DEVNULL,
                            capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise Failure(f"{command[0]} failed: {result.stderr or result.stdout}")
    return result.stdout


def ask(port: int, request: str) -> str:
    """Sends a request to a local server, and reads until the server closes the connection."""
    with socket.create_connection(("127.0.0.1", port), timeout=10) as link:
        link.sendall(request.encode())
        return link.makefile().read()


class Store(ABC):
    """A cluster for one turn, or for all turns of a large load. Closing `cleanup` stops it."""

    generator: str
    workloads: tuple[str, ...] = ("put", "get")
    workloads_on_filled_store: tuple[str, ...] = ("get",)
    stop_signal = signal.SIGKILL
    # Whether only settings make the first server wait for the others, instead of consensus.
    has_optional_quorum = False

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        self.folder = folder
        self.cleanup = cleanup
        self.address = ""
        self.servers: list[int] = []
        self._logs: dict[subprocess.Popen[bytes], Path] = {}

    @abstractmethod
    def start(self) -> None:
        """Starts the servers, waits until they serve, and sets `address`."""

    def supports(self, load: Load) -> bool:
        """Whether the store can run this load."""
        return load.workload in self.workloads and load.tablets == load.threads == 1

    def obstacle(self, load: Load) -> str | None:
        """Returns the reason why this machine cannot run a supported load, or None."""
        return None

    def spawn(self, *command: object) -> None:
        """Starts a server."""
        log = self.folder / f"{len(self.servers)}.log"
        with log.open("w") as output:
            server = subprocess.Popen(list(map(str, command)), stdout=output, stderr=output)
        self.cleanup.callback(server.wait)
        self.cleanup.callback(server.send_signal, self.stop_signal)
        self.servers.append(server.pid)
        self._logs[server] = log

    def wait_until(self, state: str, is_reached: Callable[[], object]) -> None:
        """Waits for a state of the servers. An error of `is_reached` means "not yet"."""
        deadline = time.monotonic() + PATIENCE_SECONDS
        while time.monotonic() < deadline and all(each.poll() is None for each in self._logs):
            with suppress(OSError, Failure):
                if is_reached():
                    return
            time.sleep(0.1)
        logs = "\n".join(log.read_text()[-1000:] for log in self._logs.values())
        raise Failure(f"the servers did not become {state}. Their logs end with:\n{logs}")

    def command(self, load: Load, seconds: int) -> list[str]:
        """Returns the command line of the load generator."""
        numbers = (load.calls, load.value_bytes, load.keys, seconds, load.connections)
        return [self.generator, self.address, load.workload, *map(str, numbers)]

    def fill(self, load: Load, workload: str = "fill") -> None:
        """Puts every key of the load."""
        run(*self.command(replace(load, workload=workload, calls=256, connections=1), 0))

    def prepare(self, load: Load) -> None:
        """Stores the data that the load needs, once for all turns on this store."""
        if load.workload in self.workloads_on_filled_store:
            self.fill(load)

    def settle(self) -> None:
        """Waits for the end of compactions and similar work, which would disturb the next turn."""
        deadline = time.monotonic() + QUIET_PATIENCE_SECONDS
        while time.monotonic() < deadline:
            before = usage.processor_seconds(self.servers)
            time.sleep(QUIET_SECONDS)
            if usage.processor_seconds(self.servers) - before < QUIET_SHARE * QUIET_SECONDS:
                return
        raise Failure(f"the servers are still busy after {QUIET_PATIENCE_SECONDS} s without load")

    def measure(self, load: Load, seconds: int) -> Figures:
        """Runs the load, and returns the figures of the client and the servers."""
        with self._generating(load, seconds) as client:
            before = usage.processor_seconds(self.servers)
            figures: Figures = json.loads(self._next_line(client))
            figures["serverCpuSeconds"] = usage.processor_seconds(self.servers) - before
            figures["serverPeakMiB"] = max(map(usage.memory_mib, self.servers))
        return figures

    def check_quorum(self) -> None:
        """Checks that a put waits while both replicas are paused, and succeeds with one."""
        with _paused(self.servers[1]), ExitStack() as second_pause:
            second_pause.enter_context(_paused(self.servers[2]))
            with self._generating(Load("put", calls=1), seconds=0) as client:
                time.sleep(1)
                second_pause.close()
                if json.loads(self._next_line(client))["seconds"] < 0.9:
                    raise Failure("the primary acknowledged a write without a replica")

    @contextmanager
    def _generating(self, load: Load, seconds: int) -> Iterator[subprocess.Popen[bytes]]:
        with subprocess.Popen(self.command(load, seconds),
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
            try:
                self._next_line(client)
                yield client
            finally:
                client.kill()

    def _next_line(self, client: subprocess.Popen[bytes]) -> bytes:
        line = client.stdout.readline() if client.stdout else b""
        if not line:
            raise Failure(f"{self.generator} ended with the status {client.wait()}")
        return line


@contextmanager
def _paused(server: int) -> Iterator[None]:
    with ExitStack() as stack:
        for process in usage.family(server):
            stack.callback(os.kill, process, signal.SIGCONT)
            os.kill(process, signal.SIGSTOP)
        yield
