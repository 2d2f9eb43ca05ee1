"""The example of the guide on its bad days. The commands come from the runbook, and a client writes."""

import json
import os
import re
import signal
import subprocess
import threading
import time
from pathlib import Path

from commands import Failure, eventually
from machines import DESK, ROOT
from pager import Pager
from test_systemd import PACKAGE, SiteTest
from writer import Client, Writer

GUIDE = (ROOT / "Docs/Guides/Deploy.md").read_text()
EXAMPLE = json.loads(re.search(r"(?s)```json\n(.*?)```", GUIDE)[1])
RUNBOOKS = (ROOT / "Docs/Guides/Runbooks.md").read_text()
LOST_CITY = RUNBOOKS.split("\n## A city is lost\n")[1].split("\n## ")[0]
SECURITY = "--certs tenon-deploy/ca/keys"


def step(number):
    """Returns the commands of one step of the runbook for a lost city."""
    text = LOST_CITY.split(f"**{number}. ")[1].split("\n**")[0]
    return "\n".join(re.findall(r"(?m)^\$ (.*)", text))


class ExampleTest(SiteTest):
    def setUp(self):
        super().setUp()
        site = self.site
        for host in EXAMPLE["hosts"]:
            site.add(host["name"], f"{host['city']}/{host['dc']}")
        self.pager = Pager(site.network)
        site.file = EXAMPLE | site.file
        site.file["backup"] = EXAMPLE["backup"] | {"every": "5s"}
        site.file["monitor"] = EXAMPLE["monitor"] | {"alertmanagers": self.pager.alertmanagers}
        site.install_at_desk()
        site.play(PACKAGE)
        site.tenon("cert client bank --out bank")
        site.tenon(f"access grant bank all-data {SECURITY}")
        site.client = "--certs bank"
        self.writer = Writer(site, keyspace="accounts")


class LostCities(ExampleTest):
    def test_each_lost_city_pages_and_its_runbook_brings_the_writes_back(self):
        eventually(lambda: self.pager.living_monitors() == {"h2", "h4"}, pause=1)
        self.lose_beijing_for_a_while()
        self.lose_shanghai_for_good()
        self.assert_no_loss(self.writer)
        self.assertIn("all replicas have the same data", self.site.tenon("verify"))

    def lose_beijing_for_a_while(self):
        site = self.site
        self.lose("h4", "h5")
        self.assertIn("writes need a second city", self.follow(step(1)))
        self.follow(step(2))
        self.writer.await_writes(20)
        self.await_backup("h3")
        # An Alertmanager keeps an alert for four minutes.
        eventually(lambda: self.pager.living_monitors() == {"h2"}, 400, pause=1)
        for name in "h4", "h5":
            site[name].boot()
        self.follow(step(3))
        self.assert_the_runbook_restarts("h4")
        self.await_backup("h5")

    def lose_shanghai_for_good(self):
        site, lost = self.site, ["h1", "h2", "h3"]
        self.lose(*lost)
        self.assertIn("verdict: stopped", self.follow(step(1)))
        self.assert_the_console_names_a_hot_spot()

        unconfirmed = self.follow(step(4), status=2)
        self.assertIn("survivors: h4, h5", unconfirmed)
        self.assertIn("Nothing was changed", unconfirmed)
        self.assertEqual(site.status()["verdict"], "stopped")
        self.confirm_and_kill(step(4), word="recover", task="Start the survivors")
        self.follow(step(4))
        self.writer.await_writes(20)
        self.await_backup("h5")
        before = site["h4"].processes()
        self.follow(step(4))
        self.assertEqual(site["h4"].processes(), before)

        for name, place in zip(lost, ("sh1", "sh1", "sh2"), strict=True):
            site.drop(name)
            site.add(f"new-{name}", f"shanghai/{place}")
        site.file["backup"]["hosts"] = ["h5", "new-h3"]
        site.file["monitor"]["hosts"] = ["h4", "new-h2"]
        site.save_file()
        self.follow(step(5))
        self.await_backup("new-h3")
        eventually(lambda: "new-h2" in self.pager.living_monitors(), pause=1)

    def lose(self, *names):
        """Cuts the power. A page must arrive, with a link that still opens."""
        site, begin = self.site, time.time()
        for name in names:
            site[name].cut_power()
        page = self.pager.await_alert("TenonKeyspaceStopped", begin + 30, keyspace="accounts")
        print(f"\nthe page for {names} has arrived after {page['arrival'] - begin:.0f} s")
        self.assertEqual(page["labels"]["severity"], "page")
        link, _, section = page["annotations"]["runbook_url"].partition("#")
        self.assertEqual(section, "a-keyspace-is-stopped")
        # A browser has no client certificate.
        authority = site[DESK].path("/home/ops/tenon-deploy/ca/ca.pem")
        curl = "curl", "--fail", "--noproxy", "*", "--cacert", authority, link, f"{link}.md"
        self.assertIn("## A keyspace is stopped", site.network.run(DESK, *curl).stdout)

    def follow(self, commands, **options):
        return self.site.shell(f"exec 2>&1; . tenon-deploy/env\n{commands}", **options)

    def confirm_and_kill(self, command, *, word, task):
        """Runs a playbook in a terminal, answers its question, and kills it at `task`."""
        words = self.site[DESK].command(f"script --quiet --command '{command}' /dev/null", "ops")
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        terminal, output = self.site.network.spawn(DESK, *words, log="terminal", **pipes), ""
        for line in terminal.stdout:
            output += line
            if f"type {word}" in line:
                # Ansible discards what is typed before it reads.
                time.sleep(3)
                print(word, end="\r", file=terminal.stdin, flush=True)
            if f"TASK [tenon : {task}" in line:
                self.site[DESK].run("pkill --signal KILL --full '[a]nsible-playbook'")
                terminal.wait()
                return
        raise Failure(f"the playbook has ended before the task {task}:\n{output[-8000:]}")

    def assert_the_runbook_restarts(self, name):
        """Takes the names of the services and the path from the runbooks."""
        host = self.site[name]
        row = re.search(r"\[`tenon deploy`\]\S+ \| `(\S+)` \| `(\S+)` \|", RUNBOOKS)
        service, data = (cell.replace("n2", name) for cell in row.groups())
        host.run(f"test -e {data}/node; systemctl stop {service}")
        self.assertNotIn(service, host.processes())
        for command in re.findall(r"`([^`]*ctl [^`]*(?:SERVICE|tenon-prometheus)[^`]*)`", RUNBOOKS):
            self.assertNotIn("No entries", host.run(command.replace("SERVICE", service)))
        self.site.tenon(f"node wait {name} --wait 2m")

    def assert_the_console_names_a_hot_spot(self):
        site, stop = self.site, threading.Event()
        reader = Client(site, "accounts")

        def read():
            while not stop.is_set():
                reader.ask(op="get", key="celebrity", stale=True)

        threading.Thread(target=read, daemon=True).start()
        self.addCleanup(stop.set)
        command = site[DESK].command(". tenon-deploy/env; exec tenon console", "ops")
        console = site.network.spawn(DESK, *command, log="console", stdout=subprocess.PIPE)
        browser = ROOT / ".build-python/bin/python", Path(__file__).with_name("read_console.py")
        paths = {"PYTHONPATH": f"{os.environ['PYTHONPATH']}:{ROOT}/Tests/HTTP"}
        link = console.stdout.readline().strip()
        done = site.network.run(DESK, *browser, link, "bank", env=os.environ | paths)
        stop.set()
        os.killpg(console.pid, signal.SIGKILL)

        screens = json.loads(done.stdout)
        self.assertIn("2 of 5 nodes up", screens["overview"])
        steps = re.findall(r"(?m)^Next: .*", screens["overview"])
        self.assertCountEqual(steps, set(steps))
        self.assertRegex(screens["load"], r"Most from\s+bank\s")
        self.assertRegex(screens["load"], r"Most by\s+accounts, tablet \d+\s+hidden\s[^,]*bank")
        self.assertNotIn("celebrity", screens["load"])


class Mishaps(ExampleTest):
    def test_a_lost_folder_and_a_release_that_hangs_stop_no_write(self):
        self.replace_the_lost_authority()
        self.roll_back_past_a_frozen_node()
        self.assert_healthy("h1", "h2", "h3", "h4", "h5")
        self.assert_no_loss(self.writer)
        self.assertEqual(self.writer.errors, [])

    def replace_the_lost_authority(self):
        site = self.site
        before = {name: site[name].processes()[f"tenon@{name}"] for name in ("h1", "h5")}
        site.shell("mv tenon-deploy lost")
        self.assert_refused(PACKAGE, "run adopt.yml")
        self.assertIn("create a new CA", site.play(book="adopt", fails=True))
        site.kill_play("-e tenon_confirm=adopt", book="adopt", task="Run the step trust")
        site.play("-e tenon_confirm=adopt", book="adopt")
        key = "hosts/h3/nodes/h3/master.key"
        site.shell(f"cmp lost/{key} tenon-deploy/{key}")
        self.writer.await_writes(20)

        site.tenon("cert client bank --out bank")
        site.play(PACKAGE)
        site.tenon(f"cert ca rotate {SECURITY}")
        site.tenon(f"put --keyspace accounts alice 100 {site.client}")
        eventually(lambda: site.tenon(f"cert ca finish {SECURITY}"), despite=(Failure,), pause=2)
        site.shell(". lost/env; export TENON_CERTS=lost/ca/ops; ! tenon status")
        self.assertEqual({n: site[n].processes()[f"tenon@{n}"] for n in before}, before)

        site.add("h6", "beijing/bj1")
        site.play(PACKAGE)
        self.await_scrapes(6)
        self.await_backup("h3")
        site.drop("h6")
        site.play("-e tenon_remove=h6")

    def roll_back_past_a_frozen_node(self):
        site = self.site
        site.kill_play("-e tenon_package=next.deb", task="Drain h2")
        frozen = site["h1"].processes()["tenon@h1"]
        site["h1"].run(f"kill -STOP {frozen}")
        plan = site.play(PACKAGE, fails=True)
        self.assertIn("restart h1 first, because it does not serve", plan)
        self.assertEqual(site["h1"].processes()["tenon@h1"], frozen)
        site.play(f"{PACKAGE} -e tenon_downgrade=true")
        self.assertNotEqual(site["h1"].processes()["tenon@h1"], frozen)
        for host in site.hosts():
            self.assertNotIn("99.0", host.run("dpkg-query --show tenon"))
        self.assert_idle(PACKAGE)
