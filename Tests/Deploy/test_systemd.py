"""From the package and the topology file to a cluster, and through the changes of its life."""

import base64
import ctypes
import json
import re
import shutil
import unittest

from commands import eventually, run
from machines import DESK, ROOT, Site
from writer import Writer

TWO_CITIES = "shanghai/sh1", "shanghai/sh1", "shanghai/sh2", "beijing/bj1", "beijing/bj2"
PACKAGE = "-e tenon_package=tenon.deb"
# All commands of a new operator, besides writing the file.
INSTALL = (ROOT / "Docs/Guides/Deploy.md").read_text().split("## Install\n")[1].split("\n## ")[0]
COMMANDS = re.findall(r"(?m)^\$ (.*)", INSTALL)
# `admin` has all roles, unless the file names persons.
DUTIES = "duties: not separated (admin)"


class SiteTest(unittest.TestCase):
    def setUp(self):
        self.site = Site()
        self.addCleanup(self.site.close)

    def add_five_hosts(self):
        for number, place in enumerate(TWO_CITIES, 1):
            self.site.add(f"h{number}", place)
        policy = {"survive": "dc", "replicas": 5, "ack": "city", "home": "=shanghai"}
        self.site.file |= {
            "keyspaces": [{"name": "accounts", **policy}],
            "backup": {"to": "/srv/backup/main", "hosts": ["h5", "h3"], "every": "2s"},
            "monitor": {"hosts": ["h4", "h2"]},
        }

    def assert_healthy(self, *names):
        status = self.site.status()
        self.assertEqual(status["verdict"], "serving")
        allowed = [] if "persons" in self.site.file else [DUTIES]
        self.assertEqual([finding["text"] for finding in status["findings"]], allowed)
        states = {node["name"]: node["state"] for node in status["nodes"]}
        self.assertEqual(states, dict.fromkeys(names, "serving"))

    def assert_idle(self, options=""):
        """Runs the playbook, which must change nothing."""
        before = self.site.processes()
        changed = re.findall(r" changed=(\d+)", self.site.play(options))
        self.assertEqual(changed, ["0"] * len(before))
        self.assertEqual(self.site.processes(), before)

    def assert_refused(self, options, reason):
        self.assertIn(reason, self.site.play(options, fails=True))

    def assert_no_loss(self, writer):
        self.assertEqual(writer.finish(), 0)
        print(f"\n{len(writer.writes)} writes are acknowledged, {len(writer.errors)} have failed")

    def ask_prometheus(self, path, host):
        fetch = "import sys, urllib.request as u; print(u.urlopen(sys.argv[1]).read().decode())"
        answer = self.site[host].run(f"python3 -c '{fetch}' http://127.0.0.1:9099/api/v1/{path}")
        return json.loads(answer)["data"]

    def await_scrapes(self, nodes, gateways=0, host="h4"):
        def is_complete():
            targets = self.ask_prometheus("targets", host)["activeTargets"]
            ready = self.ask_prometheus("query?query=tenon_ready==1", host)["result"]
            is_up = [target["health"] for target in targets] == ["up"] * (nodes + gateways)
            wanted = {target["labels"]["instance"] for target in targets}
            return is_up and len({row["metric"]["instance"] for row in ready} & wanted) == nodes

        eventually(is_complete, what="Prometheus scrapes every node", pause=1)

    def await_backup(self, host="h5"):
        """Waits for a round that begins after this call."""

        def rounds():
            return self.site[host].run("journalctl --unit tenon-backup").count("can be restored")

        wanted = rounds() + 2
        eventually(lambda: rounds() >= wanted, what="the backup continues", pause=1)


class NewCluster(SiteTest):
    def test_the_guide_gives_a_cluster_that_a_backup_and_its_key_restore(self):
        site, names = self.site, ["h1", "h2", "h3", "h4", "h5"]
        self.add_five_hosts()
        site.file["persons"] = {"operator": "ops", "security": "keys", "auditor": "audit"}
        site.open_desk()
        site.save_file()
        self.assertLessEqual(len(COMMANDS), 8)
        talkative = "export ANSIBLE_VERBOSITY=4 ANSIBLE_DIFF_ALWAYS=1; exec 2>&1"
        site.output = site.shell("\n".join([talkative, *COMMANDS]))
        self.assertIn("verdict: all keyspaces serve\n", site.output)
        self.assert_healthy(*names)
        self.assertIn("100 % encrypted", site.tenon("key status --certs tenon-deploy/ca/keys"))
        self.await_scrapes(5)
        self.assertIn("TenonBackupOld", json.dumps(self.ask_prometheus("rules", "h4")))
        self.assert_only_ports(site["h4"], {22, 7501, 7601})
        self.assert_idle(PACKAGE)
        self.assert_secrets_are_safe()

        site.tenon("cert client bank")
        site.tenon("access grant bank all-data --certs tenon-deploy/ca/keys")
        site.client = "--certs tenon-deploy/ca/bank"
        writer = Writer(site)
        site.tenon(f"put --keyspace accounts alice 100 {site.client}")
        site["h2"].cut_power()
        site["h2"].boot()
        site.tenon("node wait h2")
        self.assert_no_loss(writer)
        self.await_backup()
        self.lose_all_but("/srv/backup/main", "/home/ops/tenon-deploy/recovery.key")
        restore = f"{PACKAGE} -e tenon_restore=main -e tenon_restore_keys=recovery.key"
        self.assert_refused(restore, "-e tenon_confirm=restore")
        self.assertEqual(site["h5"].processes().keys(), {"tenon@h5"})
        self.assertIn("equal digests", site.play(f"{restore} -e tenon_confirm=restore"))
        site.tenon("cert client bank")
        self.assertEqual(writer.count_lost(), 0)
        self.assertEqual(site.tenon(f"get --keyspace accounts alice {site.client}"), "100")
        self.assert_idle(restore)
        self.await_backup()
        self.await_scrapes(5)
        self.assert_healthy(*names)

    def lose_all_but(self, backup, key):
        site, safe = self.site, self.site.network.folder / "safe"
        site["h5"].run("systemctl stop tenon-backup")
        shutil.copytree(site["h5"].path(backup), safe / "main")
        shutil.copy(site[DESK].path(key), safe)
        for machine in site.machines.values():
            machine.erase()
        for host in site.hosts():
            site.provide(host.name)
        site.install_at_desk()
        for name in "main", "recovery.key":
            run("cp", "--recursive", safe / name, site[DESK].path("/home/ops"))
        site[DESK].run("chown -R ops: /home/ops")

    def assert_only_ports(self, host, ports):
        """Compares the ports on which the host listens to the network."""
        rows = [line.split() for line in host.run("cat /proc/net/tcp*").splitlines()]
        sockets = [row[1].split(":") for row in rows if row[3] == "0A"]
        self.assertEqual({int(port, 16) for ip, port in sockets if ip != "0100007F"}, ports)

    def assert_secrets_are_safe(self):
        site, folder = self.site, self.site[DESK].path("/home/ops/tenon-deploy")
        self.assertEqual(site.shell("find tenon-deploy -type f -perm /077"), "")
        keys = list(folder.rglob("*.key"))
        self.assertGreaterEqual(len(keys), 15)
        # The end of a key's first line is random.
        secrets = {re.search(r"(?m)^[\w+/=]{44,}$", key.read_text())[0][-20:] for key in keys}
        # The plan of a host travels in base64, at any of three alignments.
        for secret in list(secrets):
            secrets |= {base64.b64encode(secret[n : n + 18].encode()).decode() for n in range(3)}
        logs = site.output + "".join(host.run("journalctl --all") for host in site.hosts())
        self.assertEqual([secret for secret in secrets if secret in logs], [])
        patterns = " ".join(f"-e {secret}" for secret in secrets)
        monitor = ["tenon-prometheus 600 /etc/tenon-prometheus/certs/client.key"]
        agent = ["tenon-backup 600 /etc/tenon-backup/client.key"]
        services = {"h2": monitor, "h4": monitor, "h3": agent, "h5": agent}
        for host in site.hosts():
            found = host.run(
                f"grep -rlF -D skip {patterns} /etc /home /root /run /srv /tmp /usr/local /var"
                " | xargs stat --format '%U %a %n'"
            )
            node = f"tenon 600 /etc/tenon/{host.name}"
            own = [f"{node}/master.key", f"{node}/certs/node.key"]
            self.assertCountEqual(found.splitlines(), own + services.get(host.name, []))
            self.assertFalse(host.path("/run/tenon-founding").exists())


class Members(SiteTest):
    def test_hosts_come_and_go_under_load(self):
        site = self.site
        self.add_five_hosts()
        site.install_at_desk()
        site.kill_play(PACKAGE, task="Run tenon deploy apply")
        site.play(PACKAGE)
        self.assertFalse(site["h1"].path("/run/tenon-founding").exists())
        writer, before = Writer(site), site["h1"].processes()

        site.add("h6", "beijing/bj1", nodes=2)
        site.file["gateway"] = {"hosts": ["h6", "h2"]}
        site.kill_play(PACKAGE, task="Wait until the invited nodes answer")
        site.play(PACKAGE)
        self.assert_healthy("h1", "h2", "h3", "h4", "h5", "h6", "h6-2")
        self.await_scrapes(7, gateways=2)

        site["h3"].cut_power()
        self.assert_refused("-e tenon_restart=true", "UNREACHABLE")
        options = "-e tenon_restart=true -e tenon_wait=2 --limit '!h3'"
        self.assert_refused(options, "h3 does not answer")
        site.drop("h3")
        site.add("h7", "shanghai/sh2")
        site.file["backup"]["hosts"] = ["h5", "h7"]
        self.assert_refused(PACKAGE, "-e tenon_remove=h3")
        site.play(f"{PACKAGE} -e tenon_remove=h3")
        site.tenon("backup end h3")
        self.assert_healthy("h1", "h2", "h4", "h5", "h6", "h6-2", "h7")

        # A founder loses its whole disk, and a later member only its data.
        former = site.members()
        site["h2"].erase()
        site.provide("h2")
        site["h6"].run(
            "systemctl stop tenon@h6-2; find /var/lib/tenon/h6-2 -mindepth 1 -delete;"
            "systemctl start tenon@h6-2"
        )
        eventually(lambda: "tenon@h6-2" not in site["h6"].processes(), pause=0.5)
        self.assert_refused(PACKAGE, "-e tenon_replace=h2,h6-2")
        site.play(f"{PACKAGE} -e tenon_replace=h2,h6-2")
        self.assert_healthy("h1", "h2", "h4", "h5", "h6", "h6-2", "h7")
        new = [name for name, node in site.members().items() if node["id"] != former[name]["id"]]
        self.assertCountEqual(new, ["h2", "h6-2"])
        self.assert_idle(f"{PACKAGE} -e tenon_replace=h2,h6-2")
        site["h2"].run("systemctl restart tenon@h2")
        site.tenon("node wait h2 --wait 2m")

        site.drop("h6")
        del site.file["gateway"]
        site.play("-e tenon_remove=h6")
        self.assert_healthy("h1", "h2", "h4", "h5", "h7")
        self.assertEqual(site["h6"].processes(), {})
        self.assertEqual(site["h6"].run("find /etc/systemd -type l -name 'tenon*'"), "")
        site["h6"].run("ls /var/lib/tenon/h6/node /etc/tenon/h6/master.key")

        self.assertEqual(site["h1"].processes(), before)
        self.await_scrapes(5)
        self.await_backup()
        self.assert_no_loss(writer)
        self.assertIn("all replicas have the same data", site.tenon("verify"))


class Upgrade(SiteTest):
    def test_the_previous_release_is_upgraded_although_the_playbook_is_killed(self):
        site, names = self.site, ["h1", "h2", "h3", "h4", "h5"]
        self.add_five_hosts()
        site.file["gateway"] = {"hosts": ["h1", "h5"]}
        site.install_at_desk()
        site.play("-e tenon_package=old.deb")
        old, writer = self.upgrade_status(), Writer(site)
        new_release = site.shell("tenon --version").split()[1]
        self.assertNotIn(new_release, self.releases())

        site.kill_play(PACKAGE, task="Undrain h1")
        self.assertEqual(self.releases(), [new_release] + [old["release"]] * 4)
        site.play("-e tenon_package=old.deb -e tenon_downgrade=true")
        self.assertEqual(self.releases(), [old["release"]] * 5)

        before = site.processes()
        site.kill_play(PACKAGE, task="Restart h1")
        self.assertEqual(site.members()["h1"]["state"], "draining")
        for name in names[1:]:
            self.assertEqual(site[name].processes(), before[name])
        site.kill_play(PACKAGE, task="Undrain h3")
        self.assertEqual(self.releases(), [new_release] * 3 + [old["release"]] * 2)
        restarted = site["h3"].processes()
        self.assertIn("run `tenon upgrade finish`", site.play(PACKAGE))
        self.assertEqual(site["h3"].processes(), restarted)
        self.assertEqual(self.releases(), [new_release] * 5)
        self.assertEqual(self.upgrade_status()["logicVersion"], old["logicVersion"])
        for host, processes in site.processes().items():
            for unit in processes.keys() - {"tenon-prometheus"}:
                self.assertNotEqual(processes[unit], before[host][unit], unit)

        self.assert_refused("-e tenon_package=old.deb", "tenon_downgrade")
        site.play(f"{PACKAGE} -e tenon_finish_upgrade=true")
        self.assertGreater(self.upgrade_status()["logicVersion"], old["logicVersion"])
        self.assert_idle(f"{PACKAGE} -e tenon_finish_upgrade=true")
        self.assert_healthy(*names)
        self.await_backup()
        self.assert_no_loss(writer)
        self.assertEqual(writer.errors, [])

    def upgrade_status(self):
        status = json.loads(self.site.tenon("upgrade status --json"))
        return status | {"release": status["nodes"][0].get("release")}

    def releases(self):
        def all_answer():
            nodes = sorted(self.upgrade_status()["nodes"], key=lambda node: node["name"])
            return all(node["reachable"] for node in nodes) and [node["release"] for node in nodes]

        return eventually(all_answer, what="all nodes answer", pause=0.5)


class SmallCluster(SiteTest):
    def test_a_single_node_grows_and_the_role_keeps_the_operators_changes(self):
        site = self.site
        site.add("h1", "shanghai/sh1", data=["/srv/disk/tenon"])
        site.file |= {"backup": False, "monitor": False, "encryption": False}
        site.install_at_desk()
        self.assert_refused("", "-e tenon_package=FILE")
        # The hosts share the clock of this machine. adjtimex(2) returns 5 if it runs freely.
        runs_freely = ctypes.CDLL(None).adjtimex(ctypes.create_string_buffer(512)) == 5
        self.assertEqual("the clock is not synchronised" in site.play(PACKAGE), runs_freely)
        site.tenon("put alice 100")
        site["h1"].run("systemctl stop tenon@h1; mv /srv/disk /srv/unmounted")
        self.assert_refused("", "No node has data")
        site["h1"].run("test ! -e /srv/disk; mv /srv/unmounted /srv/disk")

        # `tenon key enable` works only after the restart with a master key.
        del site.file["encryption"]
        site.add("h2", "shanghai/sh2")
        site.play(PACKAGE)
        self.assertIn("aes-256-gcm", site.tenon("key status"))
        site.add("h3", "shanghai/sh3")
        site.add("h4", "shanghai/sh4", witness=True)
        site.play(PACKAGE)

        secrets = "cat /etc/tenon/h1/master.key /etc/tenon/h1/certs/*"
        site["h1"].run('sed -i "1i $(head -c 32 /dev/urandom | base64)" /etc/tenon/h1/master.key')
        site.tenon("cert renew h1; tenon node drain h2")
        changed, before = site["h1"].run(secrets), site.processes()
        output = site.play("-e tenon_restart=true -e tenon_wait=4", fails=True)
        self.assertIn("restart no node now", output)
        self.assertIn("master.key has another key", output)
        self.assertEqual(site.members()["h2"]["state"], "draining")
        site.tenon("node undrain h2")

        site.shell("mv tenon-deploy kept")
        self.assert_refused(PACKAGE, "is the CA of another cluster")
        site.shell("rm -r tenon-deploy; cp -a kept tenon-deploy; rm tenon-deploy/cluster-id")
        self.assert_refused(PACKAGE, "a cluster with other founders")
        site.shell("rm -r tenon-deploy; mv kept tenon-deploy")
        self.assertEqual(site.processes(), before)

        # A node that fails to start ends the restarts, and the next run continues with it.
        site.file["settings"] = site.file["settings"] | {"log-format": "json"}
        site["h1"].run("chmod 0 /srv/disk/tenon/node")
        self.assert_refused("", "node: permission denied")
        self.assertEqual(site.processes() | {"h1": before["h1"]}, before)
        site["h1"].run("chmod 600 /srv/disk/tenon/node")
        site.play()
        for host, processes in site.processes().items():
            self.assertNotEqual(processes, before[host])
        self.assertEqual(site["h1"].run(secrets), changed)
        self.assertEqual(site.tenon("get alice"), "100")

        # The agent gets its key for S3, but no store listens.
        profile = "[default]\naws_access_key_id = name\naws_secret_access_key = secret"
        site.shell(f"umask 077; echo '{profile}' > tenon-deploy/s3-credentials")
        site.file["backup"] = {"to": "s3://bank/main", "endpoint": "http://127.0.0.1:9000"}
        self.assertRegex(site.play(fails=True), r"tenon-backup.service has ended.*127.0.0.1:9000")
        owner = site["h1"].run("stat --format '%U %a' /etc/tenon-backup/s3-credentials")
        self.assertEqual(owner, "tenon-backup 600")
        site.file["backup"] = False
        site.play()
        state = site["h1"].run("systemctl show -P ActiveState -P UnitFileState tenon-backup")
        self.assertEqual(state.split(), ["inactive", "disabled"])

        site["h1"].run("dpkg --purge tenon; ls /srv/disk/tenon/node /etc/tenon/h1/master.key")
        self.assertEqual(site["h1"].processes(), {})
        self.assertEqual(site["h1"].run("find /etc/systemd -name 'tenon*' ! -type d"), "")
