"""Lets a test use the Python library of this checkout in its own process."""

import functools
import importlib
import json
import sys
from typing import Any

from commands import PATIENCE
from conductor import SOURCES
from harness import OneNodeTest
from proxy import JSON, Proxy

sys.path.insert(0, str(SOURCES["Python"]))
tenon = importlib.import_module("tenon")


@functools.cache
def _bridge() -> Any:
    bridge = importlib.import_module("bridge")
    bridge.start()
    return bridge


class PythonTest(OneNodeTest):
    """Tests of the blocking client. A subclass with `uses_asyncio` repeats them with the other client."""

    passes_frames = True
    uses_asyncio = False

    def setUp(self) -> None:
        self.name = self.id()
        """A first part for the keys of this test."""
        self.keys = self.connect().keyspace("default")

    def connect(self, *urls: str, **settings: Any) -> Any:
        new_client = _bridge().connect if self.uses_asyncio else tenon.Client
        defaults = {"token": self.cluster.admin, "timeout": PATIENCE}
        return self.enterContext(new_client(list(urls) or [self.cluster.origins["n1"]], **defaults | settings))

    def observed(self, **settings: Any) -> tuple[Proxy, Any]:
        """Returns a proxy, and the keyspace of a new client behind it."""
        proxy = self.proxy()
        return proxy, self.connect(proxy.url, **settings).keyspace("default")


def operations(proxy: Proxy) -> list[dict[str, Any]]:
    """Returns the requests in JSON that have passed a proxy as frames."""
    return [json.loads(frame.body) for frame in proxy.frames if frame.kind == JSON]
