"""The scenarios in which the primary of a pair changes (Rules B8 and B10). All libraries share one pair."""

import concurrent.futures
import contextlib
import http.client
import json
import threading
import unittest
from collections.abc import Callable
from typing import Any

from cluster import HTTPCluster, request
from commands import PATIENCE
from conductor import SMALL_LOG, SOURCES, Driver, Performance, scenarios, started
from harness import refusal
from pair import Pair, Side
from proxy import Fate, Proxy

FATES: dict[str, Fate] = {
    "pass": lambda _: None,
    "lose": lambda _: b"",
    "refuse": lambda _: refusal(503, "unavailable"),
}


def address_of(side: Side) -> tuple[str, int]:
    host, port = side.http.split(":")
    return host, int(port)


def operation(side: Side, token: str, **fields: object) -> Any:
    """Returns the answer to a plain client that knows only one cluster."""
    connection = http.client.HTTPConnection(*address_of(side), timeout=PATIENCE)
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    return request(connection, "POST", "/v1/op", json.dumps(fields), headers).json


class PairedPerformance(Performance):
    """A run in a keyspace of its own, behind a proxy for each cluster. The standby comes first in the endpoints."""

    def __init__(
        self, cluster: HTTPCluster, pair: Pair, driver: Driver, proxies: dict[Side, Proxy], all_runs: threading.Barrier
    ) -> None:
        super().__init__(cluster, driver, driver)
        self._pair = pair
        self._proxies = proxies
        self._all_runs = all_runs
        self._keyspace = driver.name.lower()
        endpoints = [proxies[side].url for side in (pair.standby, pair.primary)]
        driver.connect(cluster, endpoints=endpoints, keyspace=self._keyspace)

    def _together(self, step: Callable[[], None]) -> None:
        """Takes a step once, when all runs have come to it."""
        if self._all_runs.wait() == 0:
            step()
        self._all_runs.wait()

    def _do_switch(self) -> None:
        self._together(self._pair.switch_over)

    def _do_cut(self) -> None:
        self._together(self._pair.cut)

    def _do_promote(self) -> None:
        self._together(self._pair.promote)

    def _do_proxy(self, side: str, answers: str = "pass", epochs: str = "pass") -> None:
        proxy = self._proxies[getattr(self._pair, side)]
        proxy.fate = FATES[answers]
        proxy.epoch_fate = FATES[epochs]

    def _do_begin(self, **command: Any) -> None:
        self._driver.send(**command)

    def _do_answer(self) -> Any:
        return self._driver.receive()

    def _do_plain(self, side: str, **fields: object) -> Any:
        return operation(getattr(self._pair, side), self._cluster.admin, keyspace=self._keyspace, **fields)

    def _do_requests(self, side: str) -> int:
        return len(self._proxies[getattr(self._pair, side)].requests)


class Paired(unittest.TestCase):
    def test_python_asyncio_and_java_follow_the_primary(self) -> None:
        self.play("A client follows")

    def test_their_snapshots_end_at_a_promotion(self) -> None:
        self.play("A snapshot of")

    def play(self, title: str) -> None:
        (scenario,) = (each for each in scenarios() if each.networks == ["paired"] and each.name.startswith(title))
        drivers = [self.enterContext(started(name)) for name in SOURCES]
        cluster = self.enterContext(HTTPCluster("--nodes", 1, "--standby", SMALL_LOG))
        for driver in drivers:
            cluster.tenon("keyspace", "create", driver.name.lower())
        pair = Pair(cluster)
        pair.await_standby()
        refused = operation(pair.standby, cluster.admin, op="put", key="a", value="1")
        self.assertIn(f"use the primary at {pair.primary.address}", refused["message"])
        all_runs = threading.Barrier(len(drivers))

        def play(driver: Driver) -> None:
            proxies = {side: self.proxy(side) for side in (pair.primary, pair.standby)}
            try:
                PairedPerformance(cluster, pair, driver, proxies, all_runs).play(scenario)
            except threading.BrokenBarrierError:
                self.skipTest("another library has failed")
            except BaseException:
                all_runs.abort()
                raise

        with concurrent.futures.ThreadPoolExecutor(len(drivers)) as pool:
            runs = [pool.submit(play, driver) for driver in drivers]
        for driver, run in zip(drivers, runs, strict=True):
            with self.subTest(driver.name):
                run.result()

    def proxy(self, side: Side) -> Proxy:
        return self.enterContext(contextlib.closing(Proxy(address_of(side), FATES["pass"])))
