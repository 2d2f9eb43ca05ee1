"""A primary and its standby from one file, through both kinds of promotion and the loss of a site.

The first cluster has its backup in a shared folder, and the standby has its own in S3.
"""

import json
import os

from commands import Failure, eventually
from test_systemd import PACKAGE, SiteTest
from writer import Writer

FIRST, STANDBY = "tenon-deploy", "tenon-deploy/standby"
ACCESS_KEY, SECRET_KEY = "agent", "made-up-secret"


class Pair(SiteTest):
    def test_a_pair_follows_its_file_in_both_roles(self):
        site = self.site
        self.deploy_a_cluster_and_add_its_standby()
        site.tenon("cert client bank")
        site.tenon("access grant bank all-data --certs tenon-deploy/ca/keys")
        site.client = f"--certs tenon-deploy/ca/bank --endpoints {self.endpoints(FIRST, STANDBY)}"
        writer = Writer(site)

        self.at(FIRST, f"standby switch-over --to {self.endpoints(STANDBY)}")
        writer.await_writes(20)
        self.assert_idle(PACKAGE)
        self.change_the_file_after_the_switch_over()
        self.assert_no_loss(writer)

        self.lose_the_primary_and_fail_back()
        self.assertEqual(writer.count_lost(), 0)
        self.found_the_first_cluster_again()
        self.assertEqual(writer.count_lost(), 0)

    def deploy_a_cluster_and_add_its_standby(self):
        site = self.site
        for number in 1, 2, 3:
            site.add(f"h{number}", f"shanghai/sh{number}")
        standby = {"hosts": [], "keyspaces": [{"name": "accounts", "replicas": 1}], "delay": "2s"}
        site.add("s1", "beijing/bj1", standby)
        standby["backup"] = {"to": "s3://bank/b", "endpoint": self.start_store(), "allowHTTP": True}
        site.file |= {
            "keyspaces": [{"name": "accounts", "survive": "dc", "retention": "1h"}],
            "persons": {"operator": "ops", "security": "keys", "auditor": "audit"},
            "backup": {"to": "/mnt/shared/a", "hosts": ["h1", "h3"], "shared": True, "keep": "1h"},
        }
        site.install_at_desk()
        site.play(PACKAGE)

        profile = f"[default]\naws_access_key_id = {ACCESS_KEY}\naws_secret_access_key = {SECRET_KEY}"
        site.shell(f"umask 077; echo '{profile}' | tee tenon-deploy/s3-{{,reader-}}credentials")
        site.file |= {"standby": standby, "gateway": {"hosts": ["h2", "s1"]}}
        self.assert_refused(f"{PACKAGE} --limit tenon_standby", "not paired yet")
        self.assertIn("with a delay of 2.0 s", site.play(PACKAGE))
        self.assertEqual(self.roles(), ["primary", "standby"])
        self.assert_idle(PACKAGE)
        for host, user in ("h1", "tenon-standby"), ("s1", "tenon-backup"):
            owner = site[host].run("stat --format '%U %a' /etc/tenon-standby/standby.key")
            self.assertEqual(owner, f"{user} 600")
        site["h2"].run("test ! -e /etc/tenon-standby")
        for host in "h1", "s1":
            self.await_scrapes(4, gateways=2, host=host)

        site["s1"].run("mount -t tmpfs tmpfs /mnt/shared/a")
        self.assert_refused("-e tenon_wait=4", "the follower cannot read /mnt/shared/a")
        site["s1"].run("umount /mnt/shared/a")

    def change_the_file_after_the_switch_over(self):
        site = self.site
        site.add("s2", "beijing/bj2", site.file["standby"])
        site.file["keyspaces"] = [
            {"name": "accounts", "survive": "dc", "retention": "2h"},
            {"name": "cards", "survive": "dc"},
        ]
        site.file["persons"]["operator"] = "ops2"
        site.play(PACKAGE)
        self.assertEqual(self.roles(), ["standby", "primary"])
        self.assertIn(site["s2"].address, self.at(FIRST, "standby status"))
        self.assertRegex(self.at(FIRST, "topology check"), r"cards +dc")
        self.assertRegex(self.at(STANDBY, "topology check", status=1), r"cards +node")
        eventually(lambda: "7200000 ms" in self.at(FIRST, "keyspace list"), pause=1)
        self.assert_idle(PACKAGE)

    def lose_the_primary_and_fail_back(self):
        site, lost = self.site, ["s1", "s2"]
        site["s1"].run("systemctl stop tenon-backup")
        site.tenon(f"put late yes {site.client}")
        for name in lost:
            site[name].cut_power()
        self.at(FIRST, f"standby promote --to {self.endpoints(FIRST)} --yes")
        site.tenon(f"put after yes {site.client}")
        site.play("--limit tenon")
        for name in lost:
            site[name].boot()
        eventually(lambda: self.roles() == ["primary", "deposed"], despite=(Failure,), pause=1)
        self.assert_refused("", "tenon standby fail-back")

        options = f"--from /mnt/shared/a --keys {FIRST}/standby.key --certs {FIRST}/ca/standby"
        command = f"standby fail-back --endpoints {self.endpoints(STANDBY)} {options} --save lost"
        site.shell(f"sudo tenon {command}")
        saved = map(json.loads, site.shell("sudo cat lost").splitlines())
        self.assertEqual([row["key"] for row in saved if row["keyspace"] == "default"], ["late"])
        self.assert_idle(PACKAGE)
        self.assertIn("were equal", self.at(FIRST, "standby compare"))

    def found_the_first_cluster_again(self):
        site = self.site
        self.at(FIRST, f"standby switch-over --to {self.endpoints(STANDBY)}")
        for name in "h1", "h2", "h3":
            site[name].erase()
            site.provide(name)
        self.at(STANDBY, "standby remove --yes --certs tenon-deploy/ca/keys")
        site.shell("rm tenon-deploy/cluster-id")
        site.file["backup"]["to"] = "/mnt/shared/again"
        site.play(PACKAGE)
        self.assertEqual(self.roles(), ["standby", "primary"])
        self.at(FIRST, f"standby switch-over --to {self.endpoints(FIRST)}")

    def start_store(self):
        """Runs SeaweedFS with the bucket `bank` on a host of its own, and returns its endpoint."""
        network, folder = self.site.network, self.site.network.folder / "store"
        network.plug("store", "office")
        (address,) = network.addresses["store"]
        folder.mkdir()
        keys = [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}]
        identity = {"name": "agent", "credentials": keys, "actions": ["Read", "Write", "List"]}
        (folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
        network.spawn(
            "store", os.environ["WEED"], f"-logdir={folder}", "server", f"-dir={folder}",
            f"-ip={address}", "-master.telemetry=false", "-master.peers=none",
            "-master.volumeSizeLimitMB=64", "-volume.max=32", "-s3", f"-s3.config={folder}/s3.json",
            f"-s3.localSocket={folder}/s3.sock", f"-filer.localSocket={folder}/filer.sock",
            log="store", env={"HOME": str(folder), "PATH": os.environ["PATH"]},
        )
        create = "curl", "--fail", "--noproxy", "*", "-XPOST", f"http://{address}:8888/buckets/bank/"
        eventually(lambda: network.run("store", *create), despite=(Failure,), pause=1)
        return f"http://{address}:8333"

    def at(self, folder, arguments, **options):
        """Runs a command as the operator of one cluster."""
        return self.site.shell(f". {folder}/env; tenon {arguments}", **options)

    def endpoints(self, *folders):
        return ",".join(self.site.shell(f". {each}/env; echo $TENON_ENDPOINTS") for each in folders)

    def roles(self):
        answer = self.at(FIRST, "standby status --json", status=None)
        return [cluster["role"] for cluster in json.loads(answer or "{}").get("clusters", [])]
