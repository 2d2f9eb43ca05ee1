"""A light load that measures pauses, and finds lost writes."""

import base64
import contextlib
import itertools
import json
import os
import subprocess
import threading
import time
from typing import Any, NamedTuple

from commands import PATIENCE, Failure, eventually
from hosts import Hosts


def noise(size: int) -> str:
    """Returns text that LZ4 cannot compress."""
    return base64.b64encode(os.urandom(size * 3 // 4 + 3)).decode()[:size]


class Client:
    """A client that keeps its connections, as an application does."""

    def __init__(self, hosts: Hosts, keyspace: str = "default") -> None:
        self._keyspace = keyspace
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        self._pipe = hosts.spawn("tenon", "pipe", log="clients", **streams)

    def ask(self, **request: object) -> Any:
        assert self._pipe.stdout
        request = {"id": 0, "keyspace": self._keyspace, **request}
        print(json.dumps(request), file=self._pipe.stdin, flush=True)
        if not (line := self._pipe.stdout.readline()):
            raise Failure(f"tenon pipe has exited with {self._pipe.wait()}")
        return json.loads(line)

    def require(self, **request: object) -> Any:
        answer = self.ask(timeoutMs=PATIENCE * 1000, **request)
        if not answer["ok"]:
            raise Failure(f"a {request['op']} has failed: {answer}")
        return answer


class Write(NamedTuple):
    """An acknowledged put."""

    key: str
    value: str
    begin: float
    end: float


class Writer:
    """Puts one new key after the other, at most 50 in a second, with the default timeout."""

    def __init__(self, hosts: Hosts, value_bytes: int = 100, keyspace: str = "default") -> None:
        self.writes: list[Write] = []
        self.errors: list[str] = []
        self._hosts, self._keyspace = hosts, keyspace
        self._client, self._stop = Client(hosts, keyspace), threading.Event()
        self._client.require(op="put", key="connected", value="yes")
        self._thread = threading.Thread(target=self._write, args=[value_bytes], daemon=True)
        self._thread.start()
        self.await_writes(20)

    def await_writes(self, count: int) -> None:
        wanted = len(self.writes) + count
        eventually(lambda: len(self.writes) >= wanted, 60, what="writes continue")

    def longest_pause(self, since: float) -> float:
        """Returns the longest time without an acknowledgement. Waits for the end of a pause."""
        self.await_writes(2)
        pairs = itertools.pairwise(write.end for write in self.writes)
        return max(later - earlier for earlier, later in pairs if later > since)

    def latencies(self, since: float = 0) -> list[float]:
        return [write.end - write.begin for write in self.writes if write.end > since]

    def finish(self) -> int:
        """Stops, and returns the number of acknowledged writes that a new client does not find."""
        self.await_writes(2)
        self._stop.set()
        self._thread.join()
        return self.count_lost()

    def count_lost(self) -> int:
        reader, lost = Client(self._hosts, self._keyspace), 0
        for first in range(0, len(self.writes), 200):
            page = self.writes[first : first + 200]
            items = reader.require(op="getMany", keys=[write.key for write in page])["items"]
            lost += sum(i.get("value") != w.value for i, w in zip(items, page, strict=True))
        return lost

    def _write(self, value_bytes: int) -> None:
        # If the client ends, `await_writes` fails.
        with contextlib.suppress(Failure, BrokenPipeError):
            while not self._stop.wait(0.02):
                key, value, begin = f"small/{noise(16)}", noise(value_bytes), time.monotonic()
                answer = self._client.ask(op="put", key=key, value=value)
                if answer["ok"]:
                    self.writes.append(Write(key, value, begin, time.monotonic()))
                else:
                    self.errors.append(answer["message"])
