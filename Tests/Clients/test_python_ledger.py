"""The Ledger example in Python, on the command line."""

import os
import signal
import subprocess
import sys

from cluster import ROOT, ClusterTest
from commands import PATIENCE, eventually, run
from conductor import SMALL_LOG, SOURCES

LEDGER = sys.executable, ROOT / "Examples/Ledger/python/ledger.py"


class Ledger(ClusterTest):
    """The ledger owns the keyspace `default`, so it needs a node of its own."""

    options = "--nodes", 1, SMALL_LOG

    def setUp(self) -> None:
        cluster = {"TENON_URLS": self.cluster.origins["n1"], "TENON_TOKEN": self.cluster.admin}
        self.environment = os.environ | cluster | {"PYTHONPATH": str(SOURCES["Python"])}

    def ledger(self, command: str, status: int = 0) -> str:
        done = run(*LEDGER, *command.split(), status=status, env=self.environment)
        return done.stdout + done.stderr

    def background(self, command: str) -> subprocess.Popen[str]:
        process = subprocess.Popen([*LEDGER, command], env=self.environment, stdout=subprocess.PIPE, text=True)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def test_transfers_declines_and_holds_keep_the_books(self) -> None:
        for command in "open a alice DE01 100", "open b bob DE02", *["transfer t1 a b 30"] * 2:
            self.assertEqual(self.ledger(command), "")
        self.assertIn("NotUnique", self.ledger("open c carol DE01", status=1))
        self.assertEqual(self.ledger("transfer t2 a z 1", status=1), 'unknownAccount("z")\n')
        self.assertIn("usage:", self.ledger("transfer t2 a b -1", status=2))
        self.assertEqual(self.ledger("transfer t3 b a 40", status=1), "notEnoughMoney\n")
        for command in "hold h1 a b 20 600", "hold h2 a b 5 0":
            self.ledger(command)
        self.assertEqual(self.ledger("holds 900"), "h2 a 5\nh1 a 20\n")
        self.ledger("capture h1")
        self.assertEqual(self.ledger("transfer t3 b a 40", status=1), "notEnoughMoney\n")
        expiring, publishing = self.background("expire"), self.background("publish")
        eventually(lambda: self.ledger("balances alice") == "a -50\n", what="the second hold expires", pause=0.2)
        self.assertEqual(self.ledger("capture h2", status=1), 'unknownHold("h2")\n')
        self.assertEqual(self.ledger("statement b"), "h1 a 20\nt1 a 30\n")
        self.assertEqual(self.ledger("audit"), "0\n")
        self.assertEqual([publishing.stdout.readline() for _ in range(2)], ["t1: 30 from a to b\n", "h1: 20 from a to b\n"])
        for process in expiring, publishing:
            process.send_signal(signal.SIGTERM)
            self.assertEqual(process.wait(PATIENCE), 0)
