"""Installs the wheel and the jar outside the checkout, and runs the programs of their pages, their ledgers, and those of the previous release."""

import json
import os
import re
import shutil
import sys
import tempfile
import zipfile
from pathlib import Path

from cluster import ROOT, TENON, ClusterTest
from commands import run
from conductor import HERE, JAVA

PYTEST = "pytest==9.0.3"
EMPTYING = {"op": "deleteRange", "keyspace": "default", "from64": "AA==", "to64": "/w=="}


class Packages(ClusterTest):
    options = ()

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tenon-packages-")))
        self.version = run(TENON, "--version").stdout.split()[1]
        self.environment = {
            "PATH": os.environ["PATH"],
            "TENON_URLS": ",".join(self.cluster.origins.values()),
            "TENON_TOKEN": self.cluster.token("shop", "all-data"),
        }
        # The tests use the same keys, and a ledger would only repeat the business keys of another one.
        self.assertEqual(self.ask("POST", "/v1/op", json.dumps(EMPTYING), {"Content-Type": "application/json"}).status, 200)

    def follow(self, page: str, file: str, *command: object) -> None:
        """Runs the program of a page with the addresses of this cluster, and compares its output."""
        text = (ROOT / f"Docs/Guides/{page}.md").read_text()
        session = re.search(rf"(?s)\$ [^\n]* {re.escape(file)}\n(.*?)```", text)
        output = session[1]
        program = re.findall(rf"(?s)```{page.lower()}\n(.*?)```", text[: session.start()])[-1]
        self.assertEqual(self.run_program(program, file, *command), output)

    def run_program(self, program: str, file: str, *command: object) -> str:
        for number, origin in enumerate(self.cluster.origins.values(), 1):
            program = program.replace(f"http://127.0.0.1:760{number}", origin)
        (self.folder / file).write_text(program)
        return self.output(*command, file)

    def output(self, *command: object) -> str:
        return run(*command, cwd=self.folder, env=self.environment).stdout

    def run_previous_release(self, file: str, *command: object) -> None:
        (program,) = ROOT.glob(f"Tests/Releases/*/{file}")
        self.assertEqual(self.run_program(program.read_text(), file, *command), "transferred\nalice 70\nbob 50\n")

    def keep_books(self, source: str, *command: object) -> None:
        """Runs a copy of a ledger on an empty keyspace."""
        file = shutil.copy(ROOT / "Examples/Ledger" / source, self.folder)
        for line in "open a alice DE01 100", "open b bob DE02", "transfer t1 a b 30", "hold h1 a b 20 600", "capture h1":
            self.assertEqual(self.output(*command, file, *line.split()), "")
        self.assertEqual(self.output(*command, file, "statement", "b"), "h1 a 20\nt1 a 30\n")
        self.assertEqual(self.output(*command, file, "balances", "alice"), "a -50\n")

    def pip(self, *words: object) -> None:
        if not (self.folder / "venv").exists():
            run(sys.executable, "-m", "venv", self.folder / "venv")
        run(self.folder / "venv/bin/pip", *words, cwd=self.folder)

    def test_the_wheel(self) -> None:
        self.pip("wheel", ROOT / "Clients/python")
        wheel = self.folder / f"tenon_client-{self.version.replace('-dev', '.dev0')}-py3-none-any.whl"
        with zipfile.ZipFile(wheel) as archive:
            self.assertIn("tenon/py.typed", archive.namelist())
            (licence,) = (name for name in archive.namelist() if name.endswith("/LICENSE"))
            self.assertEqual(archive.read(licence), (ROOT / "LICENSE").read_bytes())
        self.pip("install", "--no-index", wheel)
        for file in "transfer.py", "top_up.py":
            self.follow("Python", file, self.folder / "venv/bin/python")
        self.run_previous_release("transfer.py", self.folder / "venv/bin/python")
        self.keep_books("python/ledger.py", self.folder / "venv/bin/python")

    def test_pytest_finds_the_fixtures_and_ends_their_cluster(self) -> None:
        self.pip("install", ROOT / "Clients/python", PYTEST)
        guide = (ROOT / "Docs/Guides/Python.md").read_text()
        (self.folder / "test_guide.py").write_text(re.search(r"(?s)```python\n(import pytest.*?)```", guide)[1])
        (self.folder / "test_uses.py").write_text((HERE / "application/fixture_uses.py").read_text())
        (temporary := self.folder / "tmp").mkdir()
        (self.folder / "venv/bin/tenon").symlink_to(TENON)
        environment = {"PATH": f"{self.folder}/venv/bin:{os.environ['PATH']}", "TMPDIR": str(temporary)}
        options = "-W", "error", "-o", "tenon_nodes=3", "test_guide.py", "test_uses.py"
        self.assertIn("4 passed", run("pytest", *options, cwd=self.folder, env=environment).stdout)
        self.assertEqual(list(temporary.iterdir()), [])

    def test_pip_installs_from_a_git_url(self) -> None:
        self.pip("install", f"git+{ROOT.as_uri()}#subdirectory=Clients/python")
        self.follow("Python", "transfer.py", self.folder / "venv/bin/python")
        self.keep_books("python/ledger.py", self.folder / "venv/bin/python")

    def test_the_jar(self) -> None:
        run(ROOT / "Clients/java/build", cwd=self.folder)
        jar = self.folder / f"dist/tenon-client-{self.version}.jar"
        with zipfile.ZipFile(jar) as archive:
            self.assertEqual(archive.read("META-INF/maven/tenon/tenon-client/pom.xml"), (ROOT / "Clients/java/pom.xml").read_bytes())
            self.assertEqual(archive.read("META-INF/LICENSE"), (ROOT / "LICENSE").read_bytes())
        self.follow("Java", "Transfer.java", "java", "-cp", jar)
        self.run_previous_release("Transfer.java", "java", "-cp", jar)
        self.keep_books("java/Ledger.java", *JAVA, "-cp", jar)
