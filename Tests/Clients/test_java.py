"""The parts that only the Java library has. Most tests are JUnit's, in the folder java."""

import contextlib
import os
import re
import signal
import tempfile
from pathlib import Path

from cluster import ROOT, TENON
from commands import eventually, free_port, run
from conductor import HERE, JAVA, JAVAC, SOURCES, compiled, started
from harness import NAME, OneNodeTest

# Debian's jar names all further jars of JUnit in its manifest.
JUNIT = "/usr/share/java/junit-platform-console-standalone.jar"


def processes_that_name(folder: Path) -> list[int]:
    found = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if f"{folder}/".encode() in file.read_bytes():
                found.append(int(file.parent.name))
    return found


class Java(OneNodeTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        folder = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="tenon-classes-"))
        cls.classes = f"{folder}:{compiled(SOURCES['Java'])}:{JUNIT}"
        sources = *SOURCES["Java"].glob("junit/**/*.java"), *HERE.glob("java/tenon/*.java")
        run(*JAVAC, "-cp", cls.classes, "-d", folder, *sources)

    def junit(self, names: str, *settings: str, status: int = 0, program: str = "java") -> str:
        """Runs the tests of some classes, which must leave no process and no file. Returns their report."""
        folder = self.folder()
        environment = os.environ | {"NODE_URL": self.cluster.origins["n1"], "NODE_TOKEN": self.cluster.admin}
        environment["NODE_OWN_URL"] = "http://" + self.cluster.environment["TENON_ENDPOINTS"].split(",")[0]
        # The extension must not pass such variables on to its commands.
        environment["TENON_ENDPOINTS"] = f"127.0.0.1:{free_port()}"
        java = program, *JAVA[1:], f"-Djava.io.tmpdir={folder}", *settings
        launcher = "-cp", self.classes, "org.junit.platform.console.ConsoleLauncher"
        options = "--fail-if-no-tests", "--disable-ansi-colors", *(f"--select-class=tenon.{name}" for name in names.split())
        try:
            report = run(*java, *launcher, *options, env=environment, status=status).stdout
            self.assertEqual(list(folder.iterdir()), [])
            self.assertEqual(processes_that_name(folder), [])
            return report
        finally:
            for process in processes_that_name(folder):
                os.kill(process, signal.SIGKILL)

    def test_the_library(self) -> None:
        names = sorted(file.stem for file in HERE.glob("java/tenon/*Test.java"))
        report = self.junit(" ".join(names))
        for name in names:
            self.assertIn(f" {name} ", report)

    def test_frames_on_virtual_threads(self) -> None:
        newer = [java for java in Path("/usr/lib/jvm").glob("*/bin/java") if re.search(r"-(2[1-9]|[3-9]\d)-", str(java))]
        if not newer:
            self.skipTest("no JDK has virtual threads")
        self.assertIn(" 0 tests aborted", self.junit("FramesTest", program=str(newer[0])))

    def test_the_extension_gives_each_test_a_keyspace(self) -> None:
        self.junit("ExtensionUses$OneNode")

    def test_the_extension_starts_three_nodes(self) -> None:
        self.junit("ExtensionUses$ThreeNodes")

    def test_the_extension_stops_its_nodes_at_an_exit(self) -> None:
        self.junit("ExtensionUses$Exit", status=7)

    def test_the_extension_stops_its_nodes_at_a_signal_during_their_start(self) -> None:
        program = self.folder() / "tenon"
        signal_at_first_file = "while [ ! -d .tenon ]; do kill -0 $PPID || exit; sleep 0.001; done; kill $PPID"
        program.write_text(f'#!/bin/sh\n[ "$2" != start ] || ({signal_at_first_file}) &\nexec "{TENON}" "$@"\n')
        program.chmod(0o755)
        self.junit("ExtensionUses$ThreeNodes", f"-Dtenon.binary={program}", status=128 + signal.SIGTERM)

    def test_the_extension_names_the_remedy_for_a_missing_program(self) -> None:
        report = self.junit("ExtensionUses$Exit", f"-Dtenon.binary={self.folder() / 'absent'}", status=1)
        self.assertIn("absent: install Tenon, or name its program in TENON_BINARY", report)

    def test_the_jars_run_the_test_of_the_guide_with_the_program_in_the_path(self) -> None:
        folder = self.folder()
        jars = [run(ROOT / "Clients/java/build", *option, folder).stdout.strip() for option in ([], ["--junit"])]
        self.assertEqual(Path(jars[1]).name, Path(jars[0]).name.replace("client", "junit"))
        guide = (ROOT / "Docs/Guides/Java.md").read_text()
        for program, name in re.findall(r"(?s)```java\n(import .*?class (\w+) .*?)```", guide):
            (folder / f"{name}.java").write_text(program)
        classes = ":".join([*jars, JUNIT, str(folder)])
        run(*JAVAC, "-cp", classes, *folder.glob("*.java"))
        (folder / "tenon").symlink_to(TENON)
        launcher = "org.junit.platform.console.ConsoleLauncher", "--fail-if-no-tests", "--select-class", "TransferTest"
        run(*JAVA, "-cp", classes, *launcher, env={"PATH": f"{folder}:{os.environ['PATH']}"})


class FirstLookup(OneNodeTest):
    """The driver looks names up in a file. A pipe without a writer lets each lookup hang."""

    def setUp(self) -> None:
        self.hosts = self.folder() / "hosts"
        self.driver = self.enterContext(started("Java", HOSTS_FILE=str(self.hosts)))
        self.driver.connect(self.cluster, endpoints=[f"https://{NAME}:{free_port()}"], timeoutMs=300)

    def failure(self) -> str:
        answer = self.driver.ask("put", key="a", value="1")
        self.assert_fails(answer, "unavailable")
        return answer["message"]

    def test_a_lookup_that_hangs_holds_one_thread_and_no_call(self) -> None:
        os.mkfifo(self.hosts)
        eventually(lambda: "has not ended" in self.failure(), what="the error names the lookup")
        eventually(lambda: len(self.driver.ask("threads")) == 1, what="only one thread waits for the name")

    def test_a_lookup_that_fails_is_reported_and_repeated(self) -> None:
        self.hosts.write_text("")
        eventually(lambda: "UnknownHostException" in self.failure(), what="the error has the cause")
        self.hosts.write_text(f"127.0.0.1 {NAME}\n")
        eventually(lambda: "at 127.0.0.1" in self.failure(), what="the client tries the address")
