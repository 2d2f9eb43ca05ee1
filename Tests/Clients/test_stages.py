"""The scenarios that change the surroundings of a client: its certificate, its host names, its clock, and the retention."""

import contextlib
import os
import socket
import tempfile
import time
from pathlib import Path

from commands import eventually, free_port
from conductor import SMALL_LOG, SOURCES, Driver, DriverTest, Performance, scenarios
from harness import NAME
from proxy import Proxy, http_only
from surroundings import WallClock, replace

# The addresses of the name. Nothing listens at the first, and the second accepts connections without an answer.
ADDRESSES = {"dead": "127.0.0.2", "silent": "127.0.0.3", "node": "127.0.0.4"}


class StagedPerformance(Performance):
    """A run with one node."""

    def __init__(self, cluster, driver: Driver, other: Driver, folder: Path, clock: WallClock) -> None:
        super().__init__(cluster, driver, other)
        self._folder, self._clock = folder, clock
        self._settings: dict[str, object] = {}
        self._do_reconnect()

    def _do_reconnect(self) -> None:
        self._driver.connect(self._cluster, **self._settings)

    def _do_clock(self, jumpSeconds: int) -> None:
        self._clock.jump(jumpSeconds, self._driver)
        self._repair.callback(self._clock.jump, -jumpSeconds, self._driver)

    def _do_name(self, addresses: list[str]) -> None:
        """Sets the addresses of the name, which is the only endpoint of the next client."""
        hosts = self._folder / "hosts"
        # nss_wrapper reads the file again only if its time differs in whole seconds.
        changed = max(time.time(), hosts.stat().st_mtime + 1)
        replace(hosts, "".join(f"{ADDRESSES[each]} {NAME}\n" for each in addresses))
        os.utime(hosts, (changed, changed))
        if not self._settings:
            port = self._listen()
            self._settings = {"endpoints": [f"http://{NAME}:{port}"], "addresses": [f"{NAME}:{port}"]}

    def _listen(self) -> int:
        port, (host, node_port) = free_port(), self._cluster.address("n1")
        if self._driver.name == "Swift":
            node_port = int(self._cluster.environment["TENON_ENDPOINTS"].rpartition(":")[2])
        self._repair.enter_context(socket.create_server((ADDRESSES["silent"], port)))
        proxy = Proxy((host, node_port), lambda _: None, host=ADDRESSES["node"], port=port)
        self._repair.enter_context(contextlib.closing(proxy))
        return port

    def _do_certify(self) -> None:
        """Writes a new certificate into the folder that the next client uses."""
        name, folder = self._driver.name, self._folder / "certs"
        self._cluster.tenon("cert", "client", name, "--out", folder)
        self._settings = self._settings or {
            "endpoints": [self._cluster.origins["n1"].replace("http:", "https:")],
            "token": self._cluster.token(f"{name}-service", "all-data"),
            "ca": str(folder / "ca.pem"),
            "certificate": [str(folder / "client.pem"), str(folder / "client.key")],
            "certificates": str(folder),
        }
        self._cluster.tenon("access", "grant", name, "all-data")

    def _do_revoke(self) -> None:
        self._cluster.tenon("cert", "revoke", self._driver.name)

    def _do_retention(self, time: str) -> None:
        self._cluster.tenon("keyspace", "alter", "default", "--retention", time)
        self._repair.callback(self._cluster.tenon, "keyspace", "alter", "default", "--retention", "60s")


class Stages(DriverTest):
    options = "--nodes", 1, SMALL_LOG, "--serve-option", f"http-host={NAME}"

    def play(self, name: str, other: str = "Python", step: str = "") -> None:
        """Plays the staged scenarios that have a line which begins with `step`."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tenon-stage-")))
        (folder / "hosts").write_text(f"{ADDRESSES['dead']} {NAME}\n")
        clock = WallClock(folder)
        drivers = self.start(name, HOSTS_FILE=str(folder / "hosts"), **clock.environment(name)), self.start(other)
        drivers[1].connect(self.cluster)
        for scenario in scenarios():
            has_step = any(line.startswith(step) for line in scenario.lines)
            if scenario.networks == ["staged"] and has_step:
                StagedPerformance(self.cluster, *drivers, folder, clock).play(scenario)

    def test_swift(self) -> None:
        self.play("Swift")

    def test_python(self) -> None:
        self.play("Python")

    def test_asyncio(self) -> None:
        self.play("asyncio")

    def test_java(self) -> None:
        self.play("Java")

    def test_a_held_snapshot_outlasts_the_retention(self) -> None:
        def put(key: str, value: str) -> None:
            self.assertEqual(self.ask("PUT", f"/v1/kv/default/{key}", value).status, 200)

        def is_gone() -> bool:
            for key in *holders, "z":
                put(key, "new")
            return "historyGone" in str(plain.ask("get", key="z"))

        # Each key has a tablet of its own. The later snapshot without a hold shows when the retention has passed.
        holders = {key: self.start(name) for key, name in zip(("a", "bank/4", "card/1"), SOURCES, strict=True)}
        plain = self.start("Python")
        for key, driver in *holders.items(), ("z", plain):
            put(key, "old")
            driver.connect(self.cluster)
            self.assertEqual(driver.ask("snapshot", prefix=key, **({} if driver is plain else {"hold": True})), "open")
            put(key, "new")
        self.cluster.tenon("keyspace", "alter", "default", "--retention", "500ms")
        self.addCleanup(self.cluster.tenon, "keyspace", "alter", "default", "--retention", "60s")
        eventually(is_gone, what="the retention has passed", pause=0.1)
        for key, driver in holders.items():
            self.assertEqual(driver.ask("get", key=key), "old", driver.name)

    def test_names_behind_a_proxy_without_frames(self) -> None:
        with http_only():
            for name in SOURCES:
                self.play(name, step="name")
