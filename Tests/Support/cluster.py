"""A cluster of real nodes on loopback, for all tests and benchmarks in Python.

    with Cluster("--nodes", 5, settings=["retention=2s"]) as cluster:
        cluster.control("kill", cluster.leader())
        cluster.tenon("put", "alice", 100)

TENON_BINARY names the program. `deploy/lib/common.bash` puts this folder on Python's path.
"""

import contextlib
import http.client
import json
import os
import secrets
import shutil
import subprocess
import tempfile
import time
import unittest
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

from commands import PATIENCE, Failure, eventually, run

ROOT = Path(__file__).resolve().parents[2]
TENON = os.path.abspath(os.environ["TENON_BINARY"])
Headers = Mapping[str, str] | Iterable[tuple[str, str]]


class Operator:
    """Runs `tenon` against one cluster, and never against a cluster of the caller's environment."""

    def __init__(self) -> None:
        self.environment = {k: v for k, v in os.environ.items() if not k.startswith("TENON_")}

    def command(self, *words: object) -> list[str]:
        return [TENON, *map(str, words)]

    def tenon(self, *words: object) -> str:
        """Runs a command that must succeed, and returns its output."""
        return run(*self.command(*words), env=self.environment, timeout=None).stdout.strip()

    def lines(self, *words: object, feed: Iterable[str] = ()) -> Iterator[str]:
        """Runs a command whose input or output is too large for memory, and yields its lines."""
        with tempfile.TemporaryFile("w+") as output, tempfile.TemporaryFile("w+") as errors:
            process = subprocess.Popen(
                self.command(*words),
                env=self.environment,
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=errors,
                text=True,
                bufsize=1,
            )
            assert process.stdin
            try:
                with contextlib.suppress(BrokenPipeError), process.stdin:
                    process.stdin.writelines(feed)
                process.wait()
            finally:
                process.kill()
            output.seek(0)
            errors.seek(0)
            if process.returncode != 0:
                raise Failure(f"tenon {words}: {errors.read()}{output.read(2000)}")
            yield from output

    def background(self, *words: object) -> subprocess.Popen[bytes]:
        command = self.command(*words)
        return subprocess.Popen(command, env=self.environment, stdout=subprocess.DEVNULL)

    def status(self) -> list[Any]:
        return list(json.loads(self.tenon("status", "--json"))["nodes"])

    def full_status(self) -> list[Any]:
        """Returns a status in which all nodes answer. A client gives up on a very busy node."""

        def attempt() -> list[Any]:
            nodes = self.status()
            return nodes if all(node["reachable"] for node in nodes) else []

        return eventually(attempt, what="all nodes answer")

    def tablets(self, keyspace: str) -> list[Any]:
        return list(json.loads(self.tenon("tablet", "list", "--keyspace", keyspace, "--json")))

    def leader(self, keyspace: str = "default") -> str:
        """Returns the name of the node that leads the first tablet of the keyspace."""
        first = self.tablets(keyspace)[0]["id"]

        def leaders() -> list[str]:
            return [
                node["name"]
                for node in self.status()
                for tablet in node.get("tablets", [])
                if (tablet["tablet"], tablet["role"]) == (first, "leader")
            ]

        return eventually(leaders, what=f"{keyspace} has a leader")[0]

    def token(self, principal: str, *roles: str) -> str:
        for role in roles:
            self.tenon("access", "grant", principal, role)
        return self.tenon("access", "token", "create", principal)


def last_of_each(settings: Iterable[str]) -> list[str]:
    """Returns the last KEY=VALUE of each key, because a command refuses two values."""
    return list({setting.partition("=")[0]: setting for setting in settings}.values())


class Cluster(Operator):
    """The nodes of `tenon cluster start`. A `folder` of the caller stays after `stop`."""

    def __init__(
        self, *options: object, settings: Iterable[str] = (), folder: Path | None = None
    ) -> None:
        super().__init__()
        self.owns_folder = folder is None
        self.folder = (folder or Path(tempfile.mkdtemp(prefix="tenon-test-"))).resolve()
        try:
            self.start(*(f"--serve-option={each}" for each in last_of_each(settings)), *options)
        except BaseException:
            with contextlib.suppress(Failure):
                self.stop()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self, *options: object) -> None:
        started = json.loads(self.control("start", "--base-port", 0, "--json", *options))
        self.environment["TENON_ENDPOINTS"] = ",".join(started["endpoints"])
        self.environment["TENON_CERTS"] = started["certs"]

    def stop(self) -> None:
        self.control("stop")
        if self.owns_folder:
            shutil.rmtree(self.folder)

    def control(self, *words: object) -> str:
        return self.tenon("cluster", *words, "--dir", self.folder)

    def processes(self) -> list[Path]:
        """Returns the nodes' folders in /proc, in the order of the nodes' names."""
        files = sorted(self.folder.glob("n*/pid"))
        return [Path("/proc", file.read_text().split()[0]) for file in files]


def uuid7(seconds_ahead: float = 0) -> str:
    milliseconds = int((time.time() + seconds_ahead) * 1000)
    return str(uuid.UUID(int=milliseconds << 80 | 7 << 76 | 2 << 62 | secrets.randbits(62)))


def request(
    connection: http.client.HTTPConnection,
    method: str,
    path: str,
    body: str | bytes | None = None,
    headers: Headers = (),
) -> Any:
    """Sends one request. The answer has the further attributes `body` and `json`."""
    with contextlib.closing(connection):
        connection.request(method, path, body, dict(headers))
        answer: Any = connection.getresponse()
        answer.body = answer.read()
    is_json = answer.headers["Content-Type"] == "application/json" and answer.body
    answer.json = json.loads(answer.body) if is_json else None
    return answer


class HTTPCluster(Cluster):
    """A cluster with tokens for its HTTP addresses. Its requests wait for a busy machine."""

    # The commands that accept --timeout, and end as soon as they have their answers.
    PATIENT = "access", "audit", "console", "drill", "export", "keyspace", "put", "status", "tablet"

    def start(self, *options: object) -> None:
        super().start("--serve-option", "allow-volatile", *options)
        self.environment["TENON_CA"] = f"{self.folder}/certs"
        self.origins: dict[str, str] = {node["name"]: node["http"] for node in self.full_status()}
        self.admin = self.token("admin")
        self.monitor = self.token("watcher", "monitor")
        eventually(lambda: all(map(self.is_ready, self.origins)))

    def tenon(self, *words: object) -> str:
        if words[0] in self.PATIENT and words[:2] != ("drill", "run") and "--timeout" not in words:
            words += ("--timeout", f"{PATIENCE}s")
        return super().tenon(*words)

    def other_than(self, name: str) -> str:
        return next(node for node in self.origins if node != name)

    def address(self, node: str) -> tuple[str, int]:
        host, port = self.origins[node].removeprefix("http://").split(":")
        return host, int(port)

    def ask(
        self,
        method: str,
        path: str,
        body: str | bytes | None = None,
        headers: Headers = (),
        node: str = "n1",
        token: str | None = None,
    ) -> Any:
        """Sends a request as `admin`, or with `token`. An empty token sends no token."""
        token = self.admin if token is None else token
        login = {"Authorization": f"Bearer {token}"} if token else {}
        if path.startswith("/v1/kv/") and "timeoutMs" not in path:
            path += f"{'&' if '?' in path else '?'}timeoutMs={PATIENCE * 1000}"
        connection = http.client.HTTPConnection(*self.address(node), timeout=PATIENCE)
        return request(connection, method, path, body, login | dict(headers))

    def is_ready(self, node: str) -> bool:
        try:
            return bool(self.ask("GET", "/health/ready", node=node, token="").status == 200)
        except ConnectionError:
            return False

    def restart(self, node: str) -> None:
        self.control("restart", node)
        eventually(lambda: self.is_ready(node))

    def cut_off(self, name: str) -> None:
        for other in set(self.origins) - {name}:
            for sender, receiver in (name, other), (other, name):
                self.tenon("drill", "inject", "link", "--node", sender, "--to", receiver, "--cut")

    def heal(self) -> None:
        self.tenon("drill", "clear", "--node", "all")
        eventually(lambda: all(map(self.is_ready, self.origins)))


class ClusterTest(unittest.TestCase):
    """Tests that share a cluster. Each test leaves all nodes running."""

    options: Sequence[object] = ["--enable-fault-injection"]
    cluster: HTTPCluster
    ask: Callable[..., Any]

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(HTTPCluster(*cls.options))
        cls.ask = cls.cluster.ask
