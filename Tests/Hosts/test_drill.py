"""Drills five hosts with the example in Examples/drill. A later option replaces the example's."""

import json
import os
import signal
import subprocess
import unittest
from typing import Any

from cluster import ROOT, TENON
from commands import PATIENCE, Failure, eventually
from hosts import THREE_CITIES, Hosts

EXAMPLE = ROOT / "Examples/drill"
SHANGHAI = ["n1", "n2"]


class DrillTest(unittest.TestCase):
    """Each test has its own hosts."""

    def deploy(self, program: str = TENON, plant: str = "") -> None:
        self.hosts = self.enterContext(Hosts(THREE_CITIES, program=program, plant=plant))
        self.hosts.survive_city("shanghai")
        self.folder = self.hosts.folder

    def start(self, *options: object) -> subprocess.Popen[str]:
        (self.folder / "drill.log").unlink(missing_ok=True)
        light = ["--rate", 50] + ([] if "--seconds" in options else ["--seconds", 1])
        return self.hosts.spawn(EXAMPLE / "lose-city", "shanghai", *light, *options, log="drill")

    def output(self) -> str:
        return self.hosts.network.log("drill")

    def await_output(self, drill: subprocess.Popen[str], text: str) -> None:
        eventually(lambda: text in self.output() or drill.poll() is not None, pause=0.1)
        self.assertIn(text, self.output())

    def expect(self, code: int, drill: subprocess.Popen[str]) -> None:
        self.assertEqual(drill.wait(5 * PATIENCE), code, self.output())

    def report(self) -> Any:
        return json.loads((self.folder / "drill.json").read_text())

    def silenced(self) -> list[str]:
        run = self.hosts.network.run
        return [node for node in self.hosts.nodes if run(node, "nft", "list", "ruleset").stdout]

    def keyspaces(self) -> list[str]:
        listed = self.hosts.tenon("keyspace", "list", "--json", "--timeout", f"{PATIENCE}s")
        return [keyspace["name"] for keyspace in json.loads(listed)]

    def expect_no_trace(self) -> None:
        self.assertEqual(self.silenced(), [], self.output())
        self.assertEqual(self.keyspaces(), ["default"], self.output())
        self.hosts.await_ready()

    def monitor(self) -> None:
        """Starts Prometheus with the shipped rules on n5, and waits for the alert."""
        files = ROOT / "deploy/monitoring"
        settings = (files / "prometheus.yml").read_text().replace("interval: 5s", "interval: 2s")
        (self.folder / "prometheus.yml").write_text(settings)
        (self.folder / "alerts.yml").symlink_to(files / "alerts.yml")
        (self.folder / "prometheus.token").write_text(self.hosts.token("watcher", "monitor"))
        flags = "--config.file=prometheus.yml", "--storage.tsdb.path=series"
        self.hosts.network.spawn("n5", "prometheus", *flags, log="prometheus")
        self.await_alert(is_firing=True)

    def await_alert(self, is_firing: bool) -> None:
        """An alert that ends because its metric has vanished does not count."""
        alert = 'ALERTS{alertname="TenonCityDrillOverdue",alertstate="firing"}'
        passed = 'tenon_drill_passed_timestamp_seconds{level="city"} > 0'
        query = f"{alert} unless on() {passed}" if is_firing else f"{passed} unless on() {alert}"
        curl = "curl", "--silent", "--fail", "--noproxy", "*", "--data-urlencode", f"query={query}"

        def series() -> Any:
            answer = self.hosts.network.run("n5", *curl, "http://127.0.0.1:9090/api/v1/query")
            return json.loads(answer.stdout)["data"]["result"]

        eventually(series, what=f"Prometheus finds {query}", despite=(Failure,), pause=0.5)


class CityLoss(DrillTest):
    def test_the_drill_passes_and_ends_the_alert_and_a_changed_report_fails(self) -> None:
        self.deploy()
        self.hosts.tenon("put", "alice", 100, "--timeout", f"{PATIENCE}s")
        self.monitor()
        self.expect(0, self.start("--seconds", os.environ.get("FAULT_SECONDS", "30")))
        report = self.report()
        self.assertEqual((report["verdict"], report["lost"]), ("passed", 0))
        self.assertEqual(report["lostNodes"], SHANGHAI)
        self.assertIn("city-lost", report["modes"])
        self.assertRegex(self.output(), r"bank: [1-9]\d* payments confirmed, 0 lost, 0 balances")
        self.expect_no_trace()
        self.assertEqual(self.hosts.tenon("export", "--format", "tsv"), "alice\t100")
        self.await_alert(is_firing=False)

        check = "tenon", "drill", "check", "drill.json", "--timeout", f"{PATIENCE}s"
        for file in self.folder / "drill.json", self.folder / "drill.html":
            self.hosts.run(*check)
            original = file.read_bytes()
            file.write_bytes(original.replace(b"shanghai", b"shenzhen", 1))
            self.hosts.run(*check, status=1)
            file.write_bytes(original)


class Scenarios(DrillTest):
    def test_all_scenarios_survive_the_loss(self) -> None:
        self.deploy()
        self.expect(0, self.start("--scenario", "all", "--seconds", 5))
        self.assertEqual([s["done"] > 0 for s in self.report()["scenarios"]], [True] * 6)
        self.expect_no_trace()


class Controls(DrillTest):
    def expect_failure(self, reason: str, *options: object) -> None:
        self.expect(1, self.start(*options))
        self.assertEqual(self.report()["verdict"], "failed")
        self.assertIn(reason, "\n".join(self.report()["failures"]))
        self.expect_no_trace()

    def test_a_fault_that_does_nothing_fails_and_the_alert_stays(self) -> None:
        self.deploy()
        self.expect_failure("n1, n2 not lost", "--fault", "true", "--detect-timeout", "5s")
        self.assertEqual(self.report()["lostNodes"], [])
        self.monitor()

    def test_a_fault_that_hits_other_nodes_fails(self) -> None:
        self.deploy()
        wrong = "TENON_DRILL_NODES='n1 n3' firewall"
        self.expect_failure("other nodes: n3", "--fault", f"{wrong} cut", "--heal", f"{wrong} mend")

    def test_a_failing_check_fails(self) -> None:
        self.deploy()
        forge = 'tenon put --keyspace "$TENON_KEYSPACE" tenon-drill/bank/account/eve 1'
        forge += "; echo tenon-drill/bank/payment/none >> receipts.txt"
        self.expect_failure("check", "--check", f"{forge}; bank.py check")
        self.assertIn("1 lost, 1 balances wrong", self.output())
        self.assertEqual(len(self.report()["failures"]), 1, self.output())

    def lost_in_power_cut(self, code: int) -> int:
        """The remaining nodes crash before the repair. Only the drill itself checks the data."""
        heal = "echo power off; until [ -e powered ]; do sleep 0.1; done; firewall mend"
        drill = self.start("--heal", heal, "--check", "true", "--recovery-timeout", "1m")
        self.await_output(drill, "power off\n")
        remaining = [node for node in self.hosts.places if node not in SHANGHAI]
        self.hosts.kill(*remaining)
        for node in remaining:
            self.hosts.serve(node)
        (self.folder / "powered").touch()
        self.expect(code, drill)
        self.assertIn("lost", self.report(), self.output())
        return int(self.report()["lost"])

    def test_nodes_with_a_planted_loss_fail(self) -> None:
        self.deploy(os.environ["TENON_PLANTED_BINARY"], "acknowledgedInMemory")
        self.assertGreater(self.lost_in_power_cut(code=1), 0, self.output())

    def test_sound_nodes_pass_the_same_drill(self) -> None:
        self.deploy()
        self.assertEqual(self.lost_in_power_cut(code=0), 0)


class Interruptions(DrillTest):
    def start_fault(self) -> subprocess.Popen[str]:
        drill = self.start("--seconds", 600)
        self.await_output(drill, "the fault stays")
        self.assertEqual(self.silenced(), SHANGHAI)
        self.assertEqual(len(self.keyspaces()), 2)
        return drill

    def test_a_signal_leaves_a_healed_network_and_no_keyspace(self) -> None:
        self.deploy()
        for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
            drill = self.start_fault()
            os.killpg(drill.pid, number)
            self.expect(128 + number, drill)
            self.expect_no_trace()

    def test_after_a_kill_the_next_run_names_the_repair(self) -> None:
        self.deploy()
        drill = self.start_fault()
        drill.kill()
        drill.wait()
        self.expect(2, self.start("--fault", "touch struck", "--heal", "true"))
        self.assertIn("firewall mend", self.output())
        self.assertFalse((self.folder / "struck").exists())
        self.assertEqual(self.silenced(), SHANGHAI)
        (self.folder / "firewall").symlink_to(EXAMPLE / "firewall")
        self.hosts.run("tenon", "drill", "finish", "--heal", "./firewall mend")
        self.expect_no_trace()
        self.expect(0, self.start("--dry-run"))
