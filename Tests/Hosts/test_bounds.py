"""A real node at the bounds of its disk and its memory. The disk is a tmpfs, which needs root."""

import concurrent.futures
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from cluster import HTTPCluster
from commands import PATIENCE, eventually, run

KEYS = "/v1/kv/default"
JSON = {"Content-Type": "application/json"}


class Bounds(unittest.TestCase):
    def test_deletes_free_a_disk_that_another_program_has_filled(self) -> None:
        disk = Path(self.enterContext(tempfile.TemporaryDirectory()))
        run("mount", "-t", "tmpfs", "-o", "size=160m", "none", disk)
        self.addCleanup(run, "umount", "--lazy", disk)
        settings = ["allow-volatile", "segment-bytes=9MiB", "memtable-bytes=4MiB", "retention=1s"]
        node = self.enterContext(HTTPCluster("--nodes", 1, settings=settings, folder=disk / "c"))
        for number in range(200):
            self.assertEqual(node.ask("PUT", f"{KEYS}/{number}", os.urandom(200_000)).status, 200)
        # The ballast follows the reserve once a second.
        time.sleep(3)
        other = disk / "other"
        subprocess.run(["cp", "--sparse=never", "/dev/zero", other], check=False, capture_output=True)
        self.addCleanup(other.unlink)
        self.assertEqual(shutil.disk_usage(disk).free, 0)
        eventually(lambda: node.ask("PUT", f"{KEYS}/a", "1").status == 507)
        deletes = [{"op": "delete", "key": f"{number}"} for number in range(200) if number % 4]
        answer = node.ask("POST", "/v1/op", json.dumps({"op": "txn", "then": deletes}), JSON)
        self.assertEqual(answer.status, 200, answer.body)
        eventually(lambda: shutil.disk_usage(disk).free > 15 << 20)
        eventually(lambda: node.ask("PUT", f"{KEYS}/a", "1").status == 200)
        self.assertEqual(len(node.ask("GET", f"{KEYS}/4").body), 200_000)

    def test_large_reads_over_http_stay_within_the_budget(self) -> None:
        node = self.enterContext(HTTPCluster("--nodes", 1, settings=["memory-bytes=320MiB"]))
        # Each request holds eight values, and is refused at the ninth. So no time goes into JSON.
        keys = [f"k{number}" for number in range(9)]
        for key in keys:
            node.tenon("tablet", "split", "default", "--at", key)
            self.assertEqual(node.ask("PUT", f"{KEYS}/{key}", b"v" * 1_000_000).status, 200)
        request = json.dumps({"op": "getMany", "keys": keys, "timeoutMs": PATIENCE * 1000})

        def read(_: int) -> None:
            eventually(lambda: node.ask("POST", "/v1/op", request, JSON).status == 413)

        with concurrent.futures.ThreadPoolExecutor(60) as pool:
            list(pool.map(read, range(60)))
        status = (node.processes()[0] / "status").read_text()
        self.assertLess(int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) >> 10, 320)
