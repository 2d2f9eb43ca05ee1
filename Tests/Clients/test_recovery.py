"""The scenarios in which a recovery ends an epoch, and the lost nodes return (Rule C14)."""

import json
import re
import unittest

from cluster import HTTPCluster
from commands import PATIENCE, eventually, free_port
from conductor import SMALL_LOG, Driver, Performance, scenarios, started


class RecoveredPerformance(Performance):
    """A run in which n3 survives. Its new address stands for a broken link between the sites."""

    def __init__(self, cluster: HTTPCluster, driver: Driver, other: Driver) -> None:
        super().__init__(cluster, driver, other)
        self._survivor = f"127.0.0.1:{free_port()}"
        self._do_reconnect()
        other.connect(cluster)

    def _do_reconnect(self) -> None:
        addresses = self._cluster.environment["TENON_ENDPOINTS"].split(",")
        self._driver.connect(self._cluster, addresses=[*addresses, self._survivor])

    def _do_recover(self) -> None:
        cluster, folder = self._cluster, self._cluster.folder
        # A follower may lack the newest writes, and n3 must know the tokens.
        eventually(lambda: self._read_at_n3() == b"before", what="n3 has the last write")
        cluster.control("stop")
        cluster.tenon("recover", "inspect", "--data", folder / "n3/data", "--out", folder / "n3.json")
        plan = cluster.tenon("recover", "plan", folder / "n3.json", "--lost", "n1,n2", "--out", folder / "plan.json")
        confirmation = re.search(r"'(recover [^']+)'", plan)[1]
        cluster.tenon("recover", "apply", folder / "plan.json", "--data", folder / "n3/data", "--confirm", confirmation)
        self._restart_n3_elsewhere()
        cluster.control("restart", "n1", "n2")
        for node in "n1", "n3":
            eventually(lambda node=node: self._put(node).status == 200, what=f"{node} serves", despite=(OSError,))
        self._other.connect(cluster, endpoints=[cluster.origins["n3"]], addresses=[self._survivor])

    def _do_statuses(self) -> list[int]:
        """Returns the statuses of writes at n1 and n3 by a plain client that repeats the epoch of n3."""
        known = {"Tenon-Epoch": self._put("n3").headers["Tenon-Epoch"]}
        return [self._put(node, known).status for node in ("n1", "n3")]

    def _read_at_n3(self) -> bytes:
        return self._cluster.ask("GET", f"/v1/kv/default/a?staleMs={PATIENCE * 1000}", node="n3").body

    def _put(self, node: str, headers: dict[str, str] | None = None):
        return self._cluster.ask("PUT", "/v1/kv/default/probe", "1", headers or {}, node)

    def _restart_n3_elsewhere(self) -> None:
        file = self._cluster.folder / "cluster.json"
        layout = json.loads(original := file.read_text())
        layout["nodes"][2]["address"] = self._survivor
        file.write_text(json.dumps(layout))
        self._cluster.control("restart", "n3")
        file.write_text(original)


class Recovery(unittest.TestCase):
    def play(self, name: str, other: str) -> None:
        drivers = [self.enterContext(started(each)) for each in (name, other)]
        (scenario,) = (each for each in scenarios() if each.networks == ["recovered"])
        with HTTPCluster(SMALL_LOG) as cluster:
            RecoveredPerformance(cluster, *drivers).play(scenario)

    def test_swift(self) -> None:
        self.play("Swift", other="Python")

    def test_python(self) -> None:
        self.play("Python", other="Java")

    def test_asyncio(self) -> None:
        self.play("asyncio", other="Python")

    def test_java(self) -> None:
        self.play("Java", other="Swift")
