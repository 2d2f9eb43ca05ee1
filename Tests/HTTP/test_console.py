"""The console in a real browser."""

import json
import re
import subprocess
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from browser import LOOKS, SCREENS, Browser
from cluster import ROOT, TENON, ClusterTest, HTTPCluster
from commands import PATIENCE, Failure, eventually


def standby_origin(cluster: HTTPCluster) -> str:
    """Returns the HTTP address of the partner's first node."""
    endpoints = json.loads(cluster.tenon("status", "--json"))["pair"]["partnerEndpoints"]
    return str(json.loads(cluster.tenon("status", "--json", "--endpoints", endpoints))["nodes"][0]["http"])


def read_metrics(origin: str, token: str) -> str:
    with urlopen(Request(f"{origin}/metrics", headers={"Authorization": f"Bearer {token}"}), timeout=PATIENCE) as answer:
        return str(answer.read().decode())


class ConsoleTest(ClusterTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.quit)

    def link(self, node="n1"):
        return f"{self.cluster.origins[node]}/console#token={self.cluster.monitor}"


class ThreeNodes(ConsoleTest):
    def test_a_killed_leader_is_visible_in_an_open_tab(self):
        leader = self.cluster.leader()
        self.browser.open(self.link(self.cluster.other_than(leader)), "3 of 3 nodes up")
        self.cluster.control("kill", leader)
        self.browser.expect(f"{leader} does not answer")
        self.browser.expect("All data is served")
        self.cluster.restart(leader)
        self.browser.expect("3 of 3 nodes up")

    def test_a_tab_whose_node_is_lost_shows_its_age_and_the_other_consoles(self):
        self.browser.open(self.link(), "3 of 3 nodes up")
        self.cluster.control("kill", "n1")
        self.addCleanup(self.cluster.restart, "n1")
        self.browser.expect("n1 does not answer. The figures are")
        self.assertEqual(self.browser.violations(), [])
        self.browser.find_element("link text", "n2").click()
        self.browser.expect("from n2")

    def test_a_node_that_is_cut_off_says_so(self):
        self.browser.open(self.link(), "3 of 3 nodes up")
        self.addCleanup(self.cluster.heal)
        self.cluster.cut_off("n1")
        self.browser.expect("n1 is not ready: the node has reached no majority")
        self.browser.expect("Next: start n1, or repair the network")
        self.browser.show("network")
        self.browser.expect("do not hear n1")
        self.assertEqual(self.browser.violations(), [])

    def test_the_token_leaves_the_address_and_a_wrong_token_gets_a_form(self):
        self.browser.open(self.link() + "wrong", "the token is unknown")
        self.assertNotIn("token", self.browser.current_url)
        self.assertEqual(self.browser.violations(), [])
        self.browser.find_element("id", "token").send_keys(self.cluster.tenon("console") + "\n")
        self.browser.expect("3 of 3 nodes up")

    def test_a_key_is_shown_as_text_and_only_to_its_readers(self):
        key = "<img src=x>"
        self.cluster.tenon("tablet", "split", "default", "--at", key)
        self.browser.open(self.link().replace(self.cluster.monitor, self.cluster.admin), "up")
        self.browser.show("tablets")
        self.browser.expect(key)
        self.browser.expect("Load of the nodes")
        self.browser.open(self.link(), "up")
        self.browser.show("tablets")
        self.assertNotIn(key, self.browser.text)

    def test_a_verification_counts_as_a_comparison(self) -> None:
        eventually(lambda: self.cluster.tenon("verify") or True, despite=(Failure,), pause=0.5)
        self.browser.open(self.link(), "replicas equal")

    def test_a_link_leads_to_its_runbook(self):
        self.browser.open(self.cluster.origins["n1"] + "/console/runbooks#a-disk-is-slow", "A disk is slow")
        top = self.browser.execute_script("return document.getElementById('a-disk-is-slow').getBoundingClientRect().top")
        self.assertTrue(0 <= top < 200, top)
        self.assertEqual(self.browser.violations(), [])


class OwnMachine(ConsoleTest):
    def serve(self, principal: str, role: str) -> str:
        """Runs `tenon console` for a new principal, and returns its link."""
        tenon, certs = self.cluster.tenon, self.cluster.folder / principal
        tenon("cert", "client", principal, "--out", certs)
        tenon("access", "grant", principal, "operator")
        tenon("access", "grant", principal, role)
        console = subprocess.Popen(
            [TENON, "console", "--certs", certs], env=self.cluster.environment, stdout=subprocess.PIPE, text=True)
        self.addCleanup(console.communicate)
        self.addCleanup(console.kill)
        assert console.stdout
        return console.stdout.readline().strip()

    def test_the_load_names_its_key_only_to_a_reader_and_outlasts_the_majority(self) -> None:
        key = "<img src=x>"
        blind, reader = self.serve("olga", "monitor"), self.serve("rita", "all-data")
        for _ in range(20):
            self.cluster.tenon("put", key, "1")
        for link, shown in (reader, key), (blind, "hidden"):
            self.browser.open(link, "3 of 3 nodes up")
            self.browser.show("load")
            self.browser.expect(shown)
        self.assertNotIn(key, self.browser.text)
        self.assertEqual(self.browser.violations(), [])

        self.cluster.control("kill", "n1", "n2")
        self.browser.expect("The load of n1 and n2 is missing")
        self.browser.show("overview")
        self.browser.expect("1 of 3 nodes up")
        self.browser.expect("Next: start n1, n2")
        self.assertEqual(self.browser.text.count("Next: start n1, n2"), 1)
        self.browser.press("24 hours")
        self.assertEqual(self.browser.violations(), [])

        origin = blind.split("/console")[0]
        with self.assertRaisesRegex(HTTPError, "401"):
            urlopen(f"{origin}/v1/overview", timeout=PATIENCE)


class RoutineChecks(ConsoleTest):
    options = ("--serve-option", "compare-every=1s")

    def test_the_comparison_and_the_missing_backup_are_visible(self) -> None:
        self.browser.open(self.link(), "no backup")
        self.browser.expect("replicas equal")
        # The command may ask a node whose directory is older than that of n1.
        eventually(lambda: re.search(r"comparison of replicas: \d of \d tablets equal", self.cluster.tenon("status")))
        self.assertIn(b"\ntenon_backups 0\n", self.ask("GET", "/metrics").body)
        self.cluster.control("kill", "n3")
        self.browser.expect("tablets not compared")
        self.assertRegex(self.ask("GET", "/metrics").body, b'comparison_tablets{result="incomplete"} [1-9]')
        self.assertEqual(self.browser.violations(), [])


class Pair(ConsoleTest):
    options = ("--standby", "--nodes", 1)

    def test_both_sides_show_the_pair_and_the_standby_has_the_series_of_the_dashboard(self) -> None:
        self.browser.open(self.link(), "Its own console shows its lag")
        standby = standby_origin(self.cluster)
        eventually(lambda: "\ntenon_standby_lag_seconds " in read_metrics(standby, self.cluster.monitor), despite=(HTTPError,))
        metrics = read_metrics(standby, self.cluster.monitor)
        for name in re.findall(r"tenon_standby_\w+", (ROOT / "deploy/monitoring/grafana.json").read_text()):
            self.assertIn(f"\n{name} ", metrics)
        self.browser.open(f"{standby}/console#token={self.cluster.monitor}", "This cluster is the standby.")
        self.browser.expect("s behind")
        for look in LOOKS:
            with self.subTest(look=look):
                self.browser.look(look)
                self.assertEqual(self.browser.violations(), [])


class ThreeCities(ConsoleTest):
    options = ["--topology", ROOT / "deploy/topologies/2-2-1.json"]

    def test_all_screens_are_accessible_and_fetch_nothing_from_elsewhere(self):
        self.cluster.tenon("keyspace", "create", "accounts", "--survive", "city")
        self.cluster.control("kill", "n5")
        self.browser.open(self.link(), "4 of 5 nodes up")
        self.browser.show("keyspaces")
        self.browser.press("n1")
        self.browser.expect("Would keep serving")
        self.browser.press("n3")
        self.browser.expect("would stop")
        for look in LOOKS:
            self.browser.look(look)
            for screen in SCREENS:
                with self.subTest(look=look, screen=screen):
                    self.browser.show(screen)
                    self.assertEqual(self.browser.violations(), [])
        urls = [url for url in self.browser.requests() if not url.startswith("data:")]
        self.assertGreater(len(urls), 5)
        self.assertEqual([url for url in urls if not url.startswith(self.cluster.origins["n1"] + "/")], [])
        self.assertEqual(self.browser.get_log("browser"), [])


class ManyTablets(ConsoleTest):
    # Only a quiet machine starts 10,000 tablets in time, as in Benchmarks/responsiveness.
    options = ["--tablets", "1000"]

    def test_the_page_counts_all_tablets(self):
        self.browser.open(self.link(), "All data is served")
        self.browser.expect("1,002 tablets")
