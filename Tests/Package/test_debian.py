"""The Debian package, on a fresh Debian in a container with systemd."""

import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator

from support import ROOT, WORK, built, eventually, run


class Files(unittest.TestCase):
    def test_lintian_finds_nothing(self):
        self.assertEqual(run("lintian", "--allow-root", "--fail-on", "warning", built("*.deb")), "")

    def test_the_list_of_materials_is_valid(self):
        text = built("*.cdx.json").read_text()
        self.assertIsNone(JsonStrictValidator(SchemaVersion.V1_5).validate_str(text))
        self.assertIn("pkg:swift/github.com/apple/swift-nio@", text)
        self.assertIn("/libcurl4", text)

    def test_the_same_program_gives_the_same_files(self):
        with tempfile.TemporaryDirectory() as folder:
            run(ROOT / "deploy/package", "--output", folder)
            again = pathlib.Path(folder, "SHA256SUMS").read_text()
        self.assertEqual(again, built("SHA256SUMS").read_text())


class Service(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=WORK, prefix="host-"))
        self.addCleanup(shutil.rmtree, self.folder)
        run("cp", "--archive", f"{WORK}/debian/.", self.folder)
        for name in "old", "new":
            shutil.copy(built("*.deb", name), self.folder / f"{name}.deb")
        container = subprocess.Popen(
            ["systemd-nspawn", "--quiet", "--boot", "--register=no", "--keep-unit",
             "--private-network", "--console=passive", "--directory", self.folder],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(container.wait)
        self.addCleanup(container.terminate)
        self.init = eventually(lambda: run("pgrep", "--parent", container.pid, "^systemd$"))
        eventually(lambda: self.host("systemctl is-active multi-user.target"))

    def host(self, script):
        """Runs a shell script in the container."""
        return run(
            "nsenter", "--target", self.init, "--all", "env", "-i", "PATH=/usr/sbin:/usr/bin",
            "TENON_ENDPOINTS=127.0.0.1:7501", "TENON_CERTS=/tenon-ca/admin", "bash", "-ec", script)

    def process(self):
        return int(self.host("systemctl show --value --property MainPID tenon"))

    def follow_guide(self):
        """Runs the commands of the guide that start a node, for a cluster of one node."""
        guide = (ROOT / "Docs/Guides/Install.md").read_text()
        section = guide.split("## Start a node as a service")[1].split("\n## ")[0]
        self.host("tenon cert ca; tenon cert node --cluster n1=127.0.0.1:7501; mv tenon-ca/n1 .")
        settings = re.search(r"```sh\n(.*?)```", section, re.DOTALL)[1]
        settings = re.sub(r",n2=.*", "", settings).replace("10.0.0.1", "127.0.0.1")
        with open(self.folder / "etc/default/tenon", "a") as file:
            file.write(settings)
        for command in re.findall(r"^host1\$ sudo (.*)", section, re.MULTILINE):
            self.host(command)

    def test_a_node_survives_a_crash_an_upgrade_and_a_purge(self):
        self.host("dpkg --install old.deb")
        self.assertEqual(self.process(), 0)
        self.assertIn("--memory-bytes", self.host("man tenon-serve"))
        self.host("source /usr/share/bash-completion/completions/tenon; complete -p tenon")
        self.host("cd /usr/share/tenon && ls alerts.yml gateway-alerts.yml grafana.json")
        self.host("cd /usr/share/tenon && ls cluster.json ansible/site.yml")
        self.follow_guide()
        eventually(lambda: self.host("tenon put alice 100"))

        self.assertIn("LimitNICE=24", self.host("systemctl show --property LimitNICE tenon"))
        # A sandbox can forbid even root to raise this limit.
        if subprocess.run(["prlimit", "--nice=24", "true"], capture_output=True).returncode == 0:
            self.assertNotIn("thread priority", self.host("journalctl --unit tenon"))

        self.host(
            "cp -r /tenon-ca/admin /etc/tenon-backup; chown -R tenon-backup: /etc/tenon-backup;"
            "sed -i -E 's/^#(TENON_|BACKUP_)/\\1/; s/10.0.0.1:.*/127.0.0.1:7501/'"
            " /etc/default/tenon-backup; systemctl start tenon-backup")
        eventually(lambda: "can be restored" in self.host("journalctl --unit tenon-backup"))
        self.host("systemctl stop tenon-backup; tenon backup end main")

        # Flushes and compactions need system calls that the unit could forbid.
        crashed = self.process()
        load = "--workload put --clients 32 --value-size 10000 --seconds 10"
        self.host(f"tenon bench {load} --keep-keys --key-prefix bench/")
        self.assertEqual(self.process(), crashed)
        self.assertTrue(list((self.folder / "var/lib/tenon").rglob("*.table")))
        self.host(f"kill -KILL {crashed}")
        eventually(lambda: self.process() not in (0, crashed))
        self.assertEqual(eventually(lambda: self.host("tenon get alice")), "100")

        before = self.process()
        self.assertIn("Restart one node at a time", self.host("dpkg --install new.deb"))
        self.assertEqual(self.process(), before)
        self.host("tenon put alice 200; systemctl restart tenon")
        self.assertEqual(eventually(lambda: self.host("tenon get alice")), "200")

        self.host("dpkg --purge tenon")
        self.assertEqual(self.process(), 0)
        self.assertTrue((self.folder / "var/lib/tenon/certs/node.key").exists())

    def test_a_node_without_settings_says_so_and_does_not_restart(self):
        self.host("dpkg --install new.deb; systemctl start tenon || true")
        eventually(lambda: self.host("systemctl is-failed tenon"))
        eventually(lambda: "TENON_NAME" in self.host("journalctl --unit tenon"), 10)
