"""The ledger in Java, with the jar on its class path."""

import os
import subprocess
import tempfile

from cluster import ROOT, ClusterTest
from commands import PATIENCE, eventually, run
from conductor import JAVA, JAVAC, SMALL_LOG


class JavaLedger(ClusterTest):
    """The ledger owns the keyspace `default`, so it needs a node of its own."""

    options = "--nodes", 1, SMALL_LOG

    def setUp(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="tenon-ledger-"))
        jar = run(ROOT / "Clients/java/build", folder).stdout.strip()
        source = ROOT / "Examples/Ledger/java/Ledger.java"
        run(*JAVAC, "-Xlint:all", "-Werror", "-cp", jar, "-d", folder, source)
        self.command = *JAVA, "-cp", f"{jar}:{folder}", "Ledger"
        self.environment = os.environ | {"TENON_URLS": self.cluster.origins["n1"], "TENON_TOKEN": self.cluster.admin}

    def ledger(self, line: str, status: int = 0) -> str:
        done = run(*self.command, *line.split(), env=self.environment, status=status)
        return done.stderr if status else done.stdout

    def start(self, command: str) -> subprocess.Popen[str]:
        process = self.enterContext(subprocess.Popen([*self.command, command], env=self.environment, stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.wait, PATIENCE)
        self.addCleanup(process.terminate)
        return process

    def test_the_ledger_keeps_its_books(self) -> None:
        for line in "open a alice DE01 100", "open b bob DE02", "transfer t1 a b 30", "transfer t1 a b 30":
            self.assertEqual(self.ledger(line), "")
        self.assertIn("NOT_UNIQUE", self.ledger("open c carol DE01", status=1))
        self.assertEqual(self.ledger("transfer t2 a x 1", status=1), 'unknownAccount("x")\n')
        self.assertEqual(self.ledger("transfer t3 b a 40", status=1), "notEnoughMoney\n")
        self.ledger("hold h1 a b 20 3600")
        self.ledger("hold h2 a b 5 0")
        self.assertEqual(self.ledger("holds 7200"), "h2 a 5\nh1 a 20\n")
        self.ledger("capture h1")
        self.assertEqual(self.ledger("transfer t3 b a 40", status=1), "notEnoughMoney\n")
        self.start("expire")
        eventually(lambda: self.ledger("balances alice") == "a -50\n", what="the expired hold has returned its money", pause=0.2)
        self.assertEqual(self.ledger("capture h2", status=1), 'unknownHold("h2")\n')
        self.assertEqual(self.ledger("statement b"), "h1 a 20\nt1 a 30\n")
        self.assertEqual(self.ledger("audit"), "0\n")
        self.assertIn("usage: Ledger open", self.ledger("transfer t4 a b -1", status=2))
        published = self.start("publish").stdout
        assert published
        self.assertEqual([published.readline(), published.readline()], ["t1: 30 from a to b\n", "h1: 20 from a to b\n"])
