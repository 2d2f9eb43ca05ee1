"""The harness leaves nothing behind."""

import subprocess
import sys
import unittest
from pathlib import Path

from commands import eventually, run

OWNER = """from network import Network
network = Network()
network.plug("n1", "shanghai")
network.spawn("n1", "sh", "-c", f"echo {network.prefix}; sleep 600", log="n1", stdout=None).wait()
"""


class Harness(unittest.TestCase):
    def test_a_killed_owner_leaves_no_process_and_no_namespace(self) -> None:
        links = run("ip", "-brief", "link").stdout
        owner = subprocess.Popen([sys.executable, "-c", OWNER], stdout=subprocess.PIPE, text=True)
        self.addCleanup(owner.kill)
        assert owner.stdout
        pattern = owner.stdout.readline().strip() + "*"
        self.assertEqual(len(list(Path("/run/netns").glob(pattern))), 2)
        self.assertEqual(run("ip", "-brief", "link").stdout, links)
        owner.kill()
        owner.communicate(timeout=60)  # The host's process holds this pipe open.
        eventually(lambda: not any(Path("/run/netns").glob(pattern)))
