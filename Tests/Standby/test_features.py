"""A standby keeps following through splits, new keys, destructions, recoveries and a full disk (Rule B9)."""

import base64
import json
import os
import re
import secrets
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from cluster import Cluster
from commands import Failure, eventually, run


class Pair(Cluster):
    """Two clusters. Commands go to the primary, unless they are given to `standby`."""

    def __init__(self, folder, *options, settings=()):
        small_log = ["segment-bytes=9MiB", "segments=5", "allow-volatile"]
        super().__init__("--standby", *options, settings=[*small_log, *settings], folder=folder)
        self.second = self.folder / "standby"

    def endpoints(self, folder):
        return ",".join(node["address"] for node in json.loads((folder / "cluster.json").read_text())["nodes"])

    def standby(self, *words):
        return self.tenon(*words, "--endpoints", self.endpoints(self.second))

    def control_standby(self, *words):
        return self.tenon("cluster", *words, "--dir", self.second)

    def await_standby(self):
        mark = secrets.token_hex(8)
        self.tenon("put", "mark", mark)
        eventually(lambda: self.standby("get", "mark", "--stale") == mark, despite=(Failure,), pause=0.1)

    def problems(self):
        command = self.command("standby", "status", "--json", "--endpoints", self.endpoints(self.second))
        return " ".join(json.loads(run(*command, env=self.environment, status=None).stdout)["problems"])

    def kill_follower(self):
        os.kill(int((self.second / "follower.pid").read_text().split()[0]), signal.SIGKILL)

    def recover_from_n3(self, folder):
        self.tenon("cluster", "kill", "n1", "n2", "--dir", folder)
        recover = "recover", "--dir", folder, "--lost", "n1,n2"
        plan = run(*self.command(*recover), env=self.environment, status=None)
        self.tenon(*recover, "--confirm", re.search("--confirm '(.*)'", plan.stdout + plan.stderr)[1])

    def fill(self, prefix, count, size=100, keyspace="default"):
        lines = (json.dumps({"key": f"{prefix}{n:05}", "value": secrets.token_hex(size // 2)}) + "\n" for n in range(count))
        list(self.lines("import", "-", "--format", "ndjson", "--replace", "--keyspace", keyspace, feed=lines))


class Features(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tenon-pair-")))

    def pair(self, *options, settings=()):
        return self.enterContext(Pair(self.home / "cluster", *options, settings=settings))

    def encrypted_pair(self):
        master = self.home / "master.key"
        master.touch(mode=0o600)
        master.write_bytes(base64.b64encode(secrets.token_bytes(32)))
        return self.pair("--nodes", 1, settings=[f"master-key=file:{master}"])

    def assert_equal_sides(self, pair, keyspace="default"):
        """Also compares with the primary itself, which `standby compare` never reads."""
        pair.await_standby()
        scan = "scan", "--keyspace", keyspace
        self.assertEqual(pair.standby(*scan, "--stale").splitlines(), pair.tenon(*scan).splitlines())
        self.assertIn("were equal", pair.tenon("standby", "compare"))

    def test_both_sides_split_and_merge_under_load(self):
        pair = self.pair("--nodes", 3)
        load = pair.background("bench", "--workload", "put", "--rate", 500, "--keys", 2000, "--seconds", 12,
                               "--keep-keys", "--key-prefix", "k/")
        self.addCleanup(load.wait)
        self.addCleanup(load.kill)
        turn = 0
        while load.poll() is None:
            turn += 1
            pair.fill("r/", 300)
            pair.tenon("tablet", "split", "default", "--at", "r/00100")
            pair.standby("tablet", "split", "default", "--at", "r/00200")
            pair.tenon("delete", "--prefix", f"r/00{turn % 3}")
            pair.tenon("tablet", "merge", "default", "--at", "r/00100")
            pair.standby("tablet", "merge", "default", "--at", "r/00200")
        self.assertEqual(load.returncode, 0)
        self.assert_equal_sides(pair)

    def test_rounds_pass_idle_tablets_and_miss_no_write(self):
        pair = self.pair("--nodes", 3, "--tablets", 32)
        for turn in range(4):
            pair.await_standby()
            for first in "!", "A", "z":
                pair.tenon("put", f"{first}{turn}", turn)
        self.assert_equal_sides(pair)

        def applied():
            return sorted((tablet["tablet"], tablet["applied"]) for tablet in pair.full_status()[0]["tablets"])

        before = applied()
        for _ in range(3):
            pair.await_standby()
        self.assertGreater(len(set(before) & set(applied())), 28)

    def test_both_sides_rotate_their_keys(self):
        pair = self.encrypted_pair()
        for prefix in "ab":
            pair.fill(prefix, 200)
            pair.tenon("key", "rotate")
            pair.standby("key", "rotate")
        pair.fill("c", 200)
        self.assert_equal_sides(pair)
        before = pair.tenon("scan")
        pair.tenon("standby", "switch-over", "--to", pair.endpoints(pair.second))
        self.assertEqual(pair.standby("scan"), before)
        pair.standby("key", "rotate")
        pair.standby("put", "back", 1)
        pair.tenon("standby", "switch-over", "--to", pair.endpoints(pair.folder))
        self.assertEqual(pair.tenon("get", "back"), "1")

    def test_a_destruction_reaches_the_standby_and_its_backup(self):
        pair = self.encrypted_pair()
        pair.tenon("keyspace", "create", "cards")
        pair.fill("card", 50, keyspace="cards")
        self.assert_equal_sides(pair, "cards")
        restore = "restore", "--from", pair.second / "backup", "--keyspace", "cards", "--into", "copy", "--dry-run"
        restore += "--keys", pair.folder / "standby.key"
        eventually(lambda: pair.tenon(*restore), despite=(Failure,), pause=0.5)
        pair.tenon("keyspace", "destroy", "cards", "--yes", "--out", self.home / "certificate.json")
        self.assert_equal_sides(pair)
        self.assertNotIn("cards", pair.standby("keyspace", "list"))

        def refusal():
            return run(*pair.command(*restore), env=pair.environment, status=None).stderr

        eventually(lambda: "destroyed" in refusal(), what="the standby's backup has lost the keys", pause=0.5)

    def test_a_delayed_standby_stops_before_a_mistake(self):
        pair = self.pair("--nodes", 1)
        pair.await_standby()
        pair.kill_follower()
        follower = pair.background("standby", "run", "--from", pair.folder / "backup", "--delay", "1h",
                                   "--endpoints", pair.endpoints(pair.second), "--certs", pair.second / "certs/standby")
        self.addCleanup(follower.wait)
        self.addCleanup(follower.kill)
        good = pair.tenon("put", "alice", 100).split()[1]
        pair.tenon("delete", "--prefix", "a")
        # Without its delay, the follower would apply several rounds in this time.
        time.sleep(3)
        self.assertNotIn("alice", pair.standby("scan", "--stale"))
        pair.tenon("standby", "promote", "--to", pair.endpoints(pair.second), "--at", good, "--yes")
        self.assertEqual(pair.standby("get", "alice"), "100")

    def test_a_recovered_standby_copies_what_it_has_lost(self):
        pair = self.pair("--nodes", 3)
        pair.fill("a", 200)
        pair.await_standby()
        pair.control_standby("kill", "n3")
        pair.fill("b", 200)
        pair.tenon("delete", "--prefix", "a0000")
        pair.await_standby()
        pair.recover_from_n3(pair.second)
        self.assert_equal_sides(pair)

    def test_a_recovery_of_the_primary_asks_for_a_resync(self):
        pair = self.pair("--nodes", 3)
        pair.await_standby()
        pair.control("kill", "n3")
        pair.tenon("put", "lost", 1)
        pair.await_standby()
        pair.recover_from_n3(pair.folder)
        eventually(lambda: "tenon standby resync" in pair.problems(), pause=0.5)
        self.assertEqual(pair.standby("get", "lost", "--stale"), "1")
        pair.standby("standby", "resync")
        self.assert_equal_sides(pair)

    def test_the_standby_restarts(self):
        pair = self.pair("--nodes", 3)
        pair.fill("a", 200)
        pair.control_standby("restart", "n1", "n2", "n3")
        pair.fill("b", 200)
        self.assert_equal_sides(pair)

    @unittest.skipUnless(os.geteuid() == 0, "a tmpfs needs root")
    def test_a_full_standby_keeps_its_last_state(self):
        disk = self.home / "cluster/standby"
        disk.mkdir(parents=True)
        run("mount", "-t", "tmpfs", "-o", "size=200m", "none", disk)
        self.addCleanup(run, "umount", "--lazy", disk)
        pair = self.pair("--nodes", 1, settings=["memtable-bytes=4MiB"])
        pair.fill("a", 200)
        pair.await_standby()
        before = pair.standby("scan", "--stale")
        subprocess.run(["cp", "--sparse=never", "/dev/zero", disk / "other"], check=False, capture_output=True)
        self.assertEqual(shutil.disk_usage(disk).free, 0)
        # The node adapts its ballast once a second.
        time.sleep(3)
        pair.fill("b", 200, size=20_000)
        eventually(lambda: "disk" in pair.problems(), pause=0.5)
        self.assertEqual(pair.standby("scan", "--stale"), before)
        (disk / "other").unlink()
        self.assert_equal_sides(pair)
