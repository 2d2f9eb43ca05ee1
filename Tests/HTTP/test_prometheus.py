"""The metrics, alerts and dashboard in deploy/monitoring, with a real Prometheus."""

import json
import re
import subprocess
import urllib.parse
import urllib.request

from cluster import ROOT, ClusterTest
from commands import eventually, free_port

FILES = ROOT / "deploy/monitoring"
ALERTS = (FILES / "alerts.yml").read_text()


class Prometheus(ClusterTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        folder, origins = cls.cluster.folder, cls.cluster.origins
        settings = (FILES / "prometheus.yml").read_text().replace("interval: 5s", "interval: 1s")
        for number in 1, 2, 3:
            settings = settings.replace(f"127.0.0.1:760{number}", origins[f"n{number}"][len("http://"):])
        (folder / "prometheus.yml").write_text(settings)
        (folder / "prometheus.token").write_text(cls.cluster.monitor)
        # promtool checks the real delays of the alerts under virtual time.
        (folder / "alerts.yml").write_text(ALERTS.replace("for: 1m", "for: 10s"))
        cls.address = f"127.0.0.1:{free_port()}"
        server = subprocess.Popen(
            ["prometheus", f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/series",
             f"--web.listen-address={cls.address}", "--log.level=error"])
        cls.addClassCleanup(server.wait)
        cls.addClassCleanup(server.kill)

    def api(self, path):
        try:
            with urllib.request.urlopen(f"http://{self.address}/api/v1/{path}") as answer:
                return json.load(answer)["data"]
        except OSError as error:
            if getattr(error, "code", 503) != 503:
                raise
            return {}  # Prometheus is starting.

    def query(self, expression):
        return self.api("query?query=" + urllib.parse.quote(expression)).get("result")

    def test_1_promtool_accepts_the_metrics_and_the_rules(self):
        subprocess.run(["promtool", "check", "metrics"], input=self.ask("GET", "/metrics").body, check=True)
        subprocess.run(["promtool", "test", "rules", "alerts.test.yml", "gateway-alerts.test.yml"],
                       cwd=FILES, check=True, capture_output=True)

    def test_2_each_rule_has_a_firing_case_a_quiet_case_and_a_runbook(self):
        cases = re.findall(r"alertname: (\w+),?\s+eval_time: \w+,?\s+exp_alerts:( \[\])?", (FILES / "alerts.test.yml").read_text())
        names = re.findall(r"alert: (\w+)", ALERTS)
        self.assertEqual(set(cases), {(name, quiet) for name in names for quiet in ("", " []")})
        sections = re.split(r"\n## ", (ROOT / "Docs/Guides/Runbooks.md").read_text())
        runbooks = {text.split("\n")[0].lower().replace(" ", "-"): text for text in sections}
        for name, anchor in zip(names, re.findall(r"tenon_runbooks }}#([\w-]+)", ALERTS), strict=True):
            self.assertIn(f"`{name}`", runbooks[anchor])

    def test_3_each_expression_of_rules_and_dashboard_finds_data(self):
        eventually(lambda: len(self.query("up == 1") or []) == 3)
        self.cluster.tenon("keyspace", "alter", "default", "--max-bytes", "1GiB")
        load = self.cluster.background("bench", "--workload", "mixed", "--rate", 100, "--seconds", 5)
        panels = json.loads((FILES / "grafana.json").read_text())["panels"]
        expressions = [target["expr"] for panel in panels for target in panel.get("targets", [])]
        # Only a standby has these series: see test_console.py.
        expressions = [expression for expression in expressions if "tenon_standby_" not in expression]
        selectors = re.findall(r"\btenon_\w+(?:{.*?})?", ALERTS.replace("tenon_runbooks", ""))
        # Only a cluster in several places has these series: see test_reports.py.
        selectors = [s for s in selectors if not s.startswith("tenon_drill_passed_timestamp_seconds{level=")]
        agent = self.cluster.background("backup", "run", "--to", self.cluster.folder / "backup", "--every", "10m")
        self.addCleanup(agent.wait)
        self.addCleanup(agent.kill)
        self.assertEqual(load.wait(), 0)
        eventually(lambda: self.query("tenon_backup_interval_seconds"))
        for expression in expressions + selectors:
            query = expression.replace("$job", "tenon").replace("$__rate_interval", "10m")
            with self.subTest(expression):
                eventually(lambda: self.query(query))

    def test_4_a_killed_leader_fires_the_right_alert_until_its_runbook_is_done(self):
        def pages():
            alerts = self.api("alerts")["alerts"]
            return {alert["labels"]["alertname"]: alert for alert in alerts
                    if (alert["state"], alert["labels"]["severity"]) == ("firing", "page")}

        eventually(lambda: not pages())
        self.cluster.tenon("tablet", "transfer", 2, "--to", "n2")
        self.cluster.control("kill", "n2")
        expected = {"TenonNodeDown", "TenonNoSpareFailure"}
        alert = eventually(lambda: set(firing := pages()) == expected and firing["TenonNodeDown"])
        self.assertIn(alert["labels"]["instance"], self.cluster.origins["n2"])
        self.assertEqual(alert["annotations"]["runbook_url"],
                         self.cluster.origins["n1"] + "/console/runbooks#a-node-is-down")
        # `DocumentedSessionTests` runs the commands of this runbook, and compares their outputs.
        self.cluster.control("restart", "n2")
        eventually(lambda: not pages())

    def test_5_a_cluster_that_was_never_drilled_is_overdue(self):
        eventually(lambda: self.query('ALERTS{alertname="TenonDrillOverdue",alertstate="firing"}'))
