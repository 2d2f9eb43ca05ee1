"""The scenarios for all three libraries, their negative control, and a bank that they share."""

import concurrent.futures
import shutil
import tempfile
import threading
from pathlib import Path

from commands import eventually
from conductor import SOURCES, DriverTest, Mismatch, Performance, scenarios
from proxy import http_only

LIBRARIES = "Swift", "Python", "asyncio", "Java"
LOSE_ONE_IN = {"reliable": None, "lossy": 3, "silent": 1}


class ScenarioTest(DriverTest):
    def play(self, driver, other, network: str) -> None:
        """Plays the scenarios of a network, up to the first that fails."""
        other.connect(self.cluster)
        driver.connect(self.cluster, LOSE_ONE_IN[network])
        for scenario in scenarios():
            if network not in scenario.networks:
                continue
            leader = self.cluster.leader() if {"kill", "pause"} & set(scenario.lines) else None
            if leader:
                driver.connect(self.cluster, LOSE_ONE_IN[network], first=leader)
            try:
                Performance(self.cluster, driver, other, leader).play(scenario)
            except AssertionError as error:
                error.add_note(f"on the {network} network")
                raise
        if LOSE_ONE_IN[network]:
            self.assertGreater(driver.lost_answers(), 0)


class Scenarios(ScenarioTest):
    def play_all(self, name: str, other: str) -> None:
        drivers = self.start(name), self.start(other)
        for network in LOSE_ONE_IN:
            self.play(*drivers, network)

    def test_swift(self) -> None:
        self.play_all("Swift", other="Python")

    def test_python(self) -> None:
        self.play_all("Python", other="Java")

    def test_asyncio(self) -> None:
        self.play_all("asyncio", other="Python")

    def test_java(self) -> None:
        self.play_all("Java", other="Swift")


class ScenariosWithoutFrames(ScenarioTest):
    def test_python_behind_a_proxy_without_frames(self) -> None:
        with http_only():
            self.play(self.start("Python"), self.start("asyncio"), "lossy")

    def test_java_behind_a_proxy_without_frames(self) -> None:
        with http_only():
            self.play(self.start("Java"), self.start("Python"), "lossy")

    def test_a_library_without_its_idempotency_key_fails(self) -> None:
        self.enterContext(http_only())
        other = self.start("Swift")
        for name, source in SOURCES.items():
            copy = Path(shutil.copytree(source, Path(self.enterContext(tempfile.TemporaryDirectory()), name)))
            files = *copy.glob("tenon/**/*.py"), *copy.glob("src/**/*.java")
            (sender,) = (file for file in files if '"Idempotency-Key:' in file.read_text())
            sender.write_text(sender.read_text().replace('"Idempotency-Key:', '"Ignored:'))
            driver = self.start(name, copy)
            with self.assertRaisesRegex(Mismatch, f"^{name}: `(put|delete|add) "):
                self.play(driver, other, "lossy")


class Bank(DriverTest):
    def test_three_libraries_move_money_exactly_through_three_leader_kills(self) -> None:
        accounts = [f"bank/{number}" for number in range(9)]
        drivers = [self.start(name) for name in LIBRARIES]
        for driver in drivers:
            driver.connect(self.cluster, lose_one_in=20)
        self.assertIs(drivers[0].ask("deleteAll"), True)
        for account in accounts:
            self.cluster.tenon("put", account, 100)
        moved, is_over = dict.fromkeys(LIBRARIES, 0), threading.Event()

        def load(driver) -> None:
            while not is_over.is_set():
                order = {"workers": 2, "readers": 1, "each": 3, "accounts": len(accounts), "min": 0}
                answer = driver.ask("transfers", counter=f"count/{driver.name}", **order)
                self.assertIsInstance(answer, int)
                moved[driver.name] += answer

        def await_transfers() -> None:
            before = dict(moved)
            eventually(
                lambda: any(each.done() for each in loads) or all(moved[name] >= before[name] + 10 for name in moved),
                what="each library moves money",
            )

        with concurrent.futures.ThreadPoolExecutor(len(drivers)) as pool:
            loads = [pool.submit(load, driver) for driver in drivers]
            try:
                for _ in range(3):
                    await_transfers()
                    self.cluster.control("kill", leader := self.cluster.leader())
                    await_transfers()
                    self.cluster.restart(leader)
            finally:
                is_over.set()
        for each in loads:
            each.result()
        for driver in drivers:
            balances = list(map(int, driver.ask("getMany", keys=accounts)))
            self.assertEqual((sum(balances), min(balances) >= 0), (900, True), balances)
            self.assertEqual(driver.ask("get", key=f"count/{driver.name}"), str(moved[driver.name]))
            self.assertGreater(driver.lost_answers(), 0)
