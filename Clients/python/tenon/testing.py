"""A small cluster for the tests of an application. `tenon.pytest_plugin` offers it as fixtures.

with LocalCluster() as cluster, cluster.client() as client:
    client.keyspace("default").put("alice", "100")
"""

import itertools
import json
import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Self

from . import AsyncClient, Client

__all__ = ["CommandFailed", "LocalCluster"]

_COMMAND_SECONDS_MAX = 120
# The machines of tests are often busy.
_CALL_SECONDS = 60
_PATIENT = "--timeout", f"{_CALL_SECONDS}s"
_PRINCIPAL = "tests"
# A temporary folder can be in memory, which a node refuses by default. Tests need only a small log.
_SETTINGS = "--serve-option=allow-volatile", "--serve-option=segment-bytes=9MiB"
# A signal such as SIGTERM ends Python without any cleanup. So a shell stops the cluster at the end of its input.
_GUARD = 'read -r _; if [ -e .tenon/cluster.json ]; then "$1" cluster stop || exit; fi; rm -rf -- "$2"'


class CommandFailed(Exception):
    """The program `tenon` is missing, has failed, or has not ended."""


class LocalCluster:
    """Real nodes on free ports of loopback, with their data in a temporary folder.

    The nodes end with `stop`, or else soon after the program, even if a signal kills the program.
    """

    def __init__(self, nodes: int = 1, *, binary: str | os.PathLike[str] | None = None) -> None:
        """Starts the nodes. A failed start leaves no process and no file.

        `binary` names the program. The default is the variable TENON_BINARY, or else `tenon` in the PATH.
        """
        self._binary = _found(os.fspath(binary or os.environ.get("TENON_BINARY") or "tenon"))
        self._numbers = itertools.count(1)
        self.folder = Path(tempfile.mkdtemp(prefix="tenon-tests-"))
        """The working directory of each command, which finds the cluster there."""
        # Such variables could lead a command to a real cluster.
        self._environment = {name: value for name, value in os.environ.items() if not name.startswith("TENON_")}
        self._guard: subprocess.Popen[bytes] | None = None
        self._lifeline: list[int] = []
        try:
            self._start_guard()
            self.run("cluster", "start", "--nodes", str(nodes), "--base-port", "0", *_SETTINGS)
            self.run("access", "grant", _PRINCIPAL, "all-data", *_PATIENT)
            self.token = self.run("access", "token", "create", _PRINCIPAL, *_PATIENT)
            """A token with the role `all-data`."""
            status = json.loads(self.run("status", "--json", *_PATIENT))
            self.endpoints: list[str] = [node["http"] for node in status["nodes"] if node.get("http")]
            """The URLs of the nodes."""
        except BaseException as failure:
            try:
                self.stop()
            except CommandFailed as further:
                failure.add_note(str(further))
            raise

    def client(self, timeout: float = _CALL_SECONDS) -> Client:
        """Returns a new client, which the caller closes."""
        return Client(self.endpoints, token=self.token, timeout=timeout)

    def async_client(self, timeout: float = _CALL_SECONDS) -> AsyncClient:
        """Returns a new client for asyncio, which the caller closes."""
        return AsyncClient(self.endpoints, token=self.token, timeout=timeout)

    def create_keyspace(self) -> str:
        """Creates an empty keyspace, and returns its name."""
        name = f"test-{next(self._numbers)}"
        self.run("keyspace", "create", name, *_PATIENT)
        return name

    def drop_keyspace(self, name: str) -> None:
        """Starts to delete a keyspace with its data."""
        self.run("keyspace", "drop", name, "--yes", "--no-wait", *_PATIENT)

    def run(self, *words: str) -> str:
        """Runs a command as the admin, such as `run("cluster", "kill", "leader")`, and returns its output."""
        try:
            done = subprocess.run(
                [self._binary, *words],
                cwd=self.folder,
                env=self._environment,
                pass_fds=self._lifeline,
                stdin=subprocess.DEVNULL,
                capture_output=True,
                encoding="utf-8",
                errors="replace",
                timeout=_COMMAND_SECONDS_MAX,
                check=False,
            )
        except (OSError, subprocess.TimeoutExpired) as cause:
            raise CommandFailed(f"cannot run `tenon {' '.join(words)}`: {cause}") from cause
        if done.returncode != 0:
            output = done.stderr + done.stdout
            raise CommandFailed(f"`tenon {' '.join(words)}` has exited with {done.returncode}: {output}")
        return done.stdout.strip()

    def stop(self) -> None:
        """Ends the nodes, and deletes their data. If they do not end, the folder stays for a further call."""
        if (self.folder / ".tenon/cluster.json").exists():
            self.run("cluster", "stop")
        shutil.rmtree(self.folder, ignore_errors=True)
        if self._guard:
            self._guard.kill()
            self._guard.wait()
        while self._lifeline:
            os.close(self._lifeline.pop())

    def _start_guard(self) -> None:
        """Each command inherits the lifeline, so the guard also waits for a command that still starts nodes."""
        reading, writing = os.pipe()
        self._lifeline.append(writing)
        with open(reading, "rb") as end:
            self._guard = subprocess.Popen(
                ["/bin/sh", "-c", _GUARD, "tenon-guard", self._binary, self.folder],
                cwd=self.folder,
                env=self._environment,
                stdin=end,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                start_new_session=True,
            )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()


def _found(binary: str) -> str:
    if not (path := shutil.which(binary)):
        raise CommandFailed(f"cannot find {binary}: install Tenon, or name its program in TENON_BINARY")
    return os.path.abspath(path)
