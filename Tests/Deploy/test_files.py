"""The generated files and the role, judged by the programs that read them.

Each check also gets a spoilt file, which it must refuse.
"""

import json
import os
import shutil
import tempfile
import unittest
from pathlib import Path

from commands import Failure, run

ROOT = Path(__file__).resolve().parents[2]
TENON = os.environ["TENON_BINARY"]
ALL_FEATURES = {
    "hosts": [
        {"name": "h1", "address": "10.0.1.1", "city": "shanghai", "dc": "sh1", "nodes": 2},
        {"name": "h2", "address": "fd00::2", "city": "shanghai", "dc": "sh2", "data": ["/srv/a"]},
        {"name": "h3", "address": "h3.example", "city": "beijing", "dc": "bj1"},
        {"name": "h4", "address": "10.0.4.1", "city": "xian", "dc": "xa1", "witness": True},
        {"name": "h5", "address": "10.0.5.1", "city": "beijing", "dc": "bj1", "nodes": 0},
    ],
    "settings": {"cores": 4},
    "keyspaces": [{"name": "accounts", "survive": "dc"}],
    "backup": {"to": "s3://bank/main", "hosts": ["h5", "h1"], "endpoint": "https://s3.example"},
    "gateway": {"hosts": ["h2", "h3"]},
    "monitor": {"hosts": ["h5", "h2"], "alertmanagers": ["10.0.9.1:9093"]},
    "standby": {
        "hosts": [{"name": "s1", "address": "10.1.0.1", "city": "wuhan", "dc": "wh1", "nodes": 3}],
        "backup": {"to": "/mnt/shared/standby", "host": "s1", "shared": True},
        "delay": "1h",
    },
}


def replace(path, old, new):
    text = path.read_text()
    assert old in text, f"{path} lacks {old}"
    path.write_text(text.replace(old, new))


class Files(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def render(self, topology, name="out"):
        (self.folder / "cluster.json").write_text(json.dumps(topology))
        run(TENON, "deploy", "render", self.folder / "cluster.json", "--out", self.folder / name)
        return self.folder / name

    def test_systemd_accepts_the_units(self):
        units, packaged = self.folder / "units", ROOT / "deploy/packaging"
        example = json.loads((ROOT / "deploy/topologies/production.json").read_text())
        # The example has its backup in a folder.
        hosts = [self.render(example, "example") / "hosts/h5"]
        hosts += self.render(ALL_FEATURES).glob("**/hosts/*")
        for number, host in enumerate(hosts):
            shutil.copytree(host / "systemd", units / str(number))
            shutil.copy(packaged / "tenon.service", units / str(number) / "tenon@.service")
            for service in packaged.glob("tenon-*.service"):
                shutil.copy(service, units / str(number))
        shutil.copy(ROOT / "deploy/ansible/roles/tenon/files/tenon-prometheus.service", units / "0")
        # systemd looks for the programs, which this machine may lack.
        for file in [*units.glob("*/*.service"), *units.glob("*/*.d/*.conf")]:
            file.write_text(file.read_text().replace("=/usr/bin/tenon", "=/usr/bin/env tenon"))

        def verify(host, *more):
            names = [host / folder.stem for folder in host.glob("*.service.d")] + list(more)
            self.assertTrue(names)
            done = run("systemd-analyze", "verify", "--man=no", "--recursive-errors=no", *names)
            # A line that systemd ignores leaves the exit code at 0.
            if problems := [line for line in done.stderr.splitlines() if "tenon" in line]:
                raise Failure("\n".join(problems))

        for host in units.iterdir():
            verify(host, *host.glob("tenon-prometheus.service"))
        replace(units / "0/tenon@h5.service.d/topology.conf", "ReadWritePaths", "ReadWritePath")
        with self.assertRaisesRegex(Failure, "ReadWritePath"):
            verify(units / "0")

    def test_prometheus_accepts_its_settings_and_the_alerts(self):
        settings = self.render(ALL_FEATURES) / "prometheus/prometheus.yml"
        replace(settings, "/usr/share/tenon", str(ROOT / "deploy/monitoring"))
        self.assertIn("2 rule files found", run("promtool", "check", "config", settings).stdout)
        replace(settings, "certs/client.key", "certs/lost.key")
        with self.assertRaisesRegex(Failure, "lost.key"):
            run("promtool", "check", "config", settings)

    def test_ansible_accepts_the_inventory(self):
        inventory = self.render(ALL_FEATURES) / "inventory.json"
        listed = json.loads(self.ansible("ansible-inventory", "--list", "-i", inventory).stdout)
        self.assertEqual(listed["tenon"]["hosts"], ["h1", "h2", "h3", "h4", "h5"])
        self.assertEqual(listed["tenon_standby"]["hosts"], ["s1"])

    def test_only_a_lifted_rule_lets_the_role_continue_after_a_failed_apply(self) -> None:
        program, play = self.folder / "tenon", self.folder / "play.json"
        role = {"name": str(ROOT / "deploy/ansible/roles/tenon"), "tasks_from": "apply"}
        tasks = [{"ansible.builtin.include_role": role}]
        play.write_text(json.dumps([{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]))
        variables = {
            "tenon_program": str(program),
            "tenon_dir": str(self.folder),
            "tenon_successors": [],
            "tenon_may_fail": False,
        }
        lifted = {"joining": [], "unlisted": [], "lifted": ["accounts"]}
        for answer, status in (lifted, 0), (lifted | {"joining": ["h4"]}, 2), ({}, 2):
            program.write_text(f"#!/bin/sh\necho '{json.dumps(answer)}'\nexit 1\n")
            program.chmod(0o755)
            self.ansible("ansible-playbook", play, "-e", json.dumps(variables), status=status)

    def test_ansible_lint_accepts_the_role(self):
        copy = shutil.copytree(ROOT / "deploy/ansible", self.folder / "ansible")
        spoilt = copy / "roles/tenon/tasks/spoilt.yml"
        spoilt.write_text("---\n- name: Restart\n  ansible.builtin.command: reboot\n")
        # One run is slow enough, so it must find the planted fault and nothing else.
        books = sorted(book.name for book in copy.glob("*.yml"))
        lint = "ansible-lint", "--offline", "--strict", "--profile=production", "--format=pep8"
        done = self.ansible(*lint, "--nocolor", *books, "roles/tenon", cwd=copy, status=2)
        self.assertRegex(done.stdout, r"\Aroles/tenon/tasks/spoilt.yml:2: no-changed-when.*\n\Z")

    def ansible(self, *command, **options):
        variables = {"LC_ALL": "C.UTF-8", "HOME": str(self.folder), "PYTHONPATH": ""}
        return run(*command, env=os.environ | variables, input="", **options)
