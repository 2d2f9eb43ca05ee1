"""The pages of `tenon drill run` and `tenon report` in Chromium, and their evidence."""

import base64
import hashlib
import json
import re
import shlex
import shutil
import subprocess
import tempfile
import unittest
from itertools import combinations
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from browser import LOOKS, Browser
from cluster import TENON, HTTPCluster
from commands import eventually

CITY = "<i>a&amp;\"'"
RECORD = "custom-city-_i_a_amp___-" + hashlib.sha256(f"city {CITY}".encode()).hexdigest()[:8]
MARKUP = '</code></svg><img src=x onerror="alert(1)"><script>alert(2)</script>'
ENDINGS = "json", "html", "svg"


class Reports(unittest.TestCase):
    """The tests are the steps of one story, and run in the order of their numbers."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        names = CITY, "beijing", "shenzhen"
        trips = [{"between": pair, "milliseconds": 1} for pair in combinations(names, 2)]
        cities = enumerate(names, 1)
        nodes = [{"name": f"n{number}", "city": city, "dc": "<u>"} for number, city in cities]
        topology = cls.folder / "topology.json"
        topology.write_text(json.dumps({"nodes": nodes, "roundTrips": trips}))
        cls.cluster = cls.enterClassContext(HTTPCluster("--topology", topology))
        cls.browser = cls.enterClassContext(Browser())
        cls.cluster.tenon("keyspace", "create", "accounts", "--survive", "city", "--replicas", 3)
        for name, role in ("ada", "auditor"), ("watcher", "monitor"):
            cls.cluster.tenon("cert", "client", name, "--out", cls.folder / name)
            cls.cluster.tenon("access", "grant", name, role)

    def tenon(self, *words: object, code: int = 0) -> str:
        done = subprocess.run(
            self.cluster.command(*words),
            env=self.cluster.environment,
            cwd=self.folder,
            capture_output=True,
            text=True,
            check=False,
        )
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout

    def drill(self, report: str, check: str, code: int) -> None:
        control = f'{shlex.quote(TENON)} cluster %s n1 --dir "{self.cluster.folder}"'
        self.tenon(
            *("drill", "run", "custom", "--lose", f"city={CITY}", "--like", "accounts"),
            *("--fault", control % "kill", "--heal", control % "restart"),
            *("--check", f"{check} {shlex.quote(MARKUP)}", "--seconds", 3, "--rate", 60),
            *("--report", report),
            code=code,
        )

    def claims(self, reader: str = "ada") -> dict[str, Any]:
        self.tenon("report", "--certs", reader, "--output", "state.html", "--timeout", "60s")
        claims = json.loads((self.folder / "state.json").read_text())["claims"]
        for claim in claims:
            self.assertEqual(claim["state"] == "no-evidence", not claim["evidence"], claim)
        return {claim["claim"]: claim for claim in claims}

    def without_evidence(self, reader: str = "ada") -> set[str]:
        return {name for name, claim in self.claims(reader).items() if not claim["evidence"]}

    def city_drills(self) -> dict[str, str]:
        """Returns the series that the alert `TenonCityDrillOverdue` reads."""
        metrics = self.cluster.ask("GET", "/metrics", node="n2").body.decode()
        return dict(re.findall(r'passed_timestamp_seconds{drill="(.*)",level="city"} (.*)', metrics))

    def inspect(self, name: str, *texts: str) -> None:
        """Checks that a page has the texts in this order, is inert, accessible, and prints."""
        browser, url = self.browser, (self.folder / name).as_uri()
        browser.get("about:blank")
        browser.requests()
        browser.get_log("browser")
        browser.get(url)
        self.assertRegex(browser.text, "(?s)" + ".*".join(map(re.escape, texts)))
        self.assertEqual(browser.find_elements("css selector", "img, script, i, u"), [])
        self.assertEqual(browser.requests(), [url])
        self.assertEqual(browser.get_log("browser"), [])
        for look in LOOKS:
            browser.look(look)
            self.assertEqual(browser.violations(), [], look)
        # A sheet of A4 has 672 pixels between its margins, and cannot scroll.
        browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"media": "print"})
        sheet = {"width": 672, "height": 1000, "deviceScaleFactor": 1, "mobile": False}
        browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", sheet)
        self.assertEqual(browser.violations(), [])
        sheets = re.findall(rb"/Type /Page\b", base64.b64decode(browser.print_page()))
        self.assertIn(len(sheets), (1, 2, 3))
        browser.look("light")

    def test_1_a_new_cluster_is_overdue_and_lacks_evidence(self) -> None:
        self.assertEqual(self.city_drills(), {"(none)": "0"})
        missing = {"drills", "backups", "verify"}
        self.assertEqual(self.without_evidence(), missing)
        self.assertEqual(self.without_evidence("watcher"), missing | {"duties", "audit"})
        # The auditor has no right to the data of this keyspace.
        self.assertIn("accounts", [row["keyspace"] for row in self.claims()["survival"]["rows"]])

    def test_2_a_failed_drill_says_so_and_stays_overdue(self) -> None:
        self.drill("failed.json", "false", code=1)
        self.inspect("failed.html", "Failed", "RTO", "Commands", MARKUP)
        eventually(lambda: self.city_drills() == {RECORD: "0"})
        self.assertEqual(self.claims()["drills"]["state"], "attention")
        self.assertIn(f"{RECORD} has failed", self.tenon("drill", "check", "failed.html"))

    def test_3_a_passed_drill_has_a_page_and_counts(self) -> None:
        self.drill("passed.json", "true", code=0)
        content = (self.folder / "passed.json").read_bytes()
        summary = json.loads(content)["summary"]
        self.assertLess(summary["startedAt"][:19], summary["endedAt"][:19])
        self.inspect(
            *("passed.html", CITY, "Passed", "RTO", "RPO", "0 s", "Lost writes", CITY, "beijing"),
            *(summary["cluster"]["id"], summary["release"], "admin", "--survive city", MARKUP),
            hashlib.sha256(content).hexdigest(),
        )
        self.assertIn("paused", self.browser.text)
        self.assertIn(CITY, ElementTree.parse(self.folder / "passed.svg").getroot().itertext())
        eventually(lambda: self.city_drills()[RECORD] != "0")

    def test_4_a_changed_report_fails_its_check(self) -> None:
        (self.folder / "audit.log").write_text(self.tenon("audit", "export"))
        offline = "--audit", "audit.log", "--authorities", "ada/ca.pem", "--endpoints", ""
        for source in ("--certs", "ada"), offline:
            check = "drill", "check", "passed.json", *source
            self.assertIn(f"{RECORD} has passed, by admin", self.tenon(*check))
            for ending in ENDINGS:
                path = self.folder / f"passed.{ending}"
                original = path.read_bytes()
                # The file of another run is in the audit log too.
                for other in original + b" ", (self.folder / f"failed.{ending}").read_bytes():
                    path.write_bytes(other)
                    self.assertIn(f"{path.name}: CHANGED", self.tenon(*check, code=1))
                path.write_bytes(original)
        shutil.copy(self.folder / "passed.html", self.folder / "alone.html")
        self.tenon("drill", "check", "alone.html")
        self.tenon("drill", "check", "alone.html", "--certs", "watcher", code=2)
        self.tenon("drill", "check", "missing.json", code=2)

    def test_5_an_export_with_another_hash_has_no_valid_signature(self) -> None:
        original = (self.folder / "failed.html").read_bytes()
        changed = original.replace(b"Failed", b"Passed")
        (self.folder / "changed.html").write_bytes(changed)
        self.assertIn("NOT IN THE AUDIT LOG", self.tenon("drill", "check", "changed.html", code=1))
        old, new = (hashlib.sha256(page).hexdigest().encode() for page in (original, changed))
        records = [base64.b64decode(line) for line in self.tenon("audit", "export").split()[:-1]]
        self.assertTrue(any(old in record for record in records))
        lines = [base64.b64encode(record.replace(old, new)) for record in records]
        (self.folder / "changed.log").write_bytes(b"\n".join(lines))
        self.tenon("drill", "check", "changed.html", "--audit", "changed.log", code=1)

    def test_6_the_state_names_its_evidence(self) -> None:
        self.tenon("verify")
        target = self.folder / "<img src=x>"
        agent = self.cluster.background("backup", "run", "--to", target, "--every", "10m")
        self.addCleanup(agent.wait)
        self.addCleanup(agent.kill)
        self.cluster.tenon("keyspace", "hold", "accounts", "case-17")
        eventually(lambda: self.claims()["backups"]["state"] == "ok")
        claims = self.claims()
        for name in "drills", "verify":
            self.assertEqual(claims[name]["state"], "ok")
            self.assertRegex(claims[name]["evidence"][-1], r"signed audit record \d+ .* by admin")
        head = json.loads((self.folder / "state.json").read_text())["auditHead"]
        self.tenon("audit", "verify", "--head", head)
        self.inspect("state.html", "ada", "not a certification", CITY, target.name, head)

    def test_7_the_console_shows_backup_log_hold_and_drill(self) -> None:
        browser = self.browser
        browser.open(self.cluster.tenon("console", "--node", "n2"), "3 of 3 nodes up")
        eventually(lambda: re.search(r"backup \w+: .* old", browser.text))
        self.assertRegex(browser.find_element("css selector", "[title*='of log']").text, "^[1-9]")
        for screen, text in ("keyspaces", "Legal hold: case-17"), ("drills", RECORD):
            browser.show(screen)
            browser.expect(text)
            self.assertEqual(browser.violations(), [])
        browser.show("events")
        browser.expect("warning")
        heights = browser.execute_script("""
            document.body.style.letterSpacing = '3px';
            return [...document.querySelectorAll('.events .badge')].map(b => b.offsetHeight)""")
        self.assertLess(max(heights), 30, "a badge breaks in a wide font")
