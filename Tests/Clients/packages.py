"""Installs the wheel and the jar outside the checkout, and runs the programs of their pages."""

import os
import re
import sys
import tempfile
import zipfile
from pathlib import Path

from cluster import ROOT, TENON, ClusterTest
from commands import run
from conductor import HERE

PYTEST = "pytest==9.0.3"


class Packages(ClusterTest):
    options = ()

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tenon-packages-")))
        self.version = run(TENON, "--version").stdout.split()[1]

    def follow(self, page: str, file: str, *command: object) -> None:
        """Runs the program of a page with the addresses of this cluster, and compares its output."""
        text = (ROOT / f"Docs/Guides/{page}.md").read_text()
        session = re.search(rf"(?s)\$ [^\n]* {re.escape(file)}\n(.*?)```", text)
        output = session[1]
        program = re.findall(rf"(?s)```{page.lower()}\n(.*?)```", text[: session.start()])[-1]
        for number, origin in enumerate(self.cluster.origins.values(), 1):
            program = program.replace(f"http://127.0.0.1:760{number}", origin)
        (self.folder / file).write_text(program)
        environment = {"PATH": os.environ["PATH"], "TENON_TOKEN": self.cluster.token("shop", "all-data")}
        self.assertEqual(run(*command, file, cwd=self.folder, env=environment).stdout, output)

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

    def test_the_jar(self) -> None:
        run(ROOT / "Clients/java/build", cwd=self.folder)
        jar = self.folder / f"dist/tenon-client-{self.version}.jar"
        with zipfile.ZipFile(jar) as archive:
            self.assertEqual(archive.read("META-INF/maven/tenon/tenon-client/pom.xml"), (ROOT / "Clients/java/pom.xml").read_bytes())
            self.assertEqual(archive.read("META-INF/LICENSE"), (ROOT / "LICENSE").read_bytes())
        self.follow("Java", "Transfer.java", "java", "-cp", jar)
