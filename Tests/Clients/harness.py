"""The means for tests of the two libraries over HTTP: drivers, proxies and made-up answers."""

import atexit
import concurrent.futures
import contextlib
import functools
import json
import ssl
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from cluster import ClusterTest, HTTPCluster
from commands import eventually
from conductor import SMALL_LOG, SOURCES, Driver, started
from proxy import Proxy

# The shared node accepts these names in the header Host.
NAME, NAME_WITH_UNDERSCORE = "tenon.test", "tenon_db.test"


def reply(status: int, body: str, headers: str = "") -> bytes:
    return f"HTTP/1.1 {status} Error\r\nConnection: close\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}".encode()


def refusal(status: int, error: str, headers: str = "", message: str = "made up", outcome: str = "notApplied") -> bytes:
    return reply(status, json.dumps({"ok": False, "error": error, "outcome": outcome, "message": message}), headers)


@functools.cache
def shared_node() -> HTTPCluster:
    cluster = HTTPCluster("--nodes", 1, SMALL_LOG, settings=[f"http-host={NAME},{NAME_WITH_UNDERSCORE}"])
    atexit.register(cluster.stop)
    return cluster


class LibraryTest(ClusterTest):
    """Tests that run the same checks with both clients of Python, and with Java."""

    passes_frames = False
    """Whether the proxies of `proxy` let a library use frames. A subclass can repeat its tests with them."""

    def drivers(self, **environment: str) -> list[Driver]:
        return [self.enterContext(started(name, **environment)) for name in SOURCES]

    def at_once(self, check: Callable[[Driver], object], drivers: Iterable[Driver] = ()) -> None:
        """Runs `check` with each driver on a thread of its own, so that their waits overlap."""
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            runs = [(driver, pool.submit(check, driver)) for driver in drivers or self.drivers()]
        for driver, run in runs:
            with self.subTest(driver.name):
                run.result()

    def folder(self) -> Path:
        return Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tenon-clients-")))

    def proxy(
        self, fate: Callable[[bytes], bytes | None] = lambda _: None, tls: ssl.SSLContext | None = None, **place: Any
    ) -> Proxy:
        proxy = self.enterContext(contextlib.closing(Proxy(self.cluster.address("n1"), fate, tls, **place)))
        proxy.passes_frames = self.passes_frames
        return proxy

    def assert_fails(self, answer: Any, error: str, outcome: str = "notApplied") -> None:
        self.assertIsInstance(answer, dict)
        self.assertEqual((answer["error"], answer["outcome"]), (error, outcome), answer)

    def assert_put_ends(self, driver: Driver, fates: list[Any], error: str, outcome: str) -> list[bytes]:
        """Answers the attempts of a put with `fates`, which are bytes or return bytes. Returns the idempotency keys."""

        def attempt() -> list[bytes]:
            left = list(fates)

            def next_fate(_: bytes) -> bytes | None:
                fate = left.pop(0) if left else None
                return fate() if callable(fate) else fate

            proxy = self.proxy(next_fate)
            driver.connect(self.cluster, endpoints=[proxy.url])
            self.assert_fails(driver.ask("put", key="doubt", value="1"), error, outcome)
            return [] if left else proxy.idempotency_keys

        # A further timeout on a busy machine changes the outcome.
        return eventually(attempt, what=f"{driver.name} reports {error}, {outcome}", despite=(AssertionError,), pause=1)


class OneNodeTest(LibraryTest):
    """Tests that never harm their node. All such classes share it, because a start takes seconds."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = shared_node()
        cls.ask = cls.cluster.ask
