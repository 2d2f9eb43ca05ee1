"""Runs the JUnit tests in the folder java, for the parts that only the Java library has."""

import os
import tempfile

from commands import run
from conductor import HERE, SOURCES
from harness import OneNodeTest

# Debian's jar names all further jars of JUnit in its manifest.
JUNIT = "/usr/share/java/junit-platform-console-standalone.jar"


class Java(OneNodeTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.classes = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="tenon-classes-"))
        sources = *SOURCES["Java"].rglob("*.java"), *HERE.glob("java/tenon/*.java")
        run("javac", "-J-XX:TieredStopAtLevel=1", "-encoding", "UTF-8", "-cp", JUNIT, "-d", cls.classes, *sources)

    def junit(self, name: str) -> None:
        environment = os.environ | {"NODE_URL": self.cluster.origins["n1"], "NODE_TOKEN": self.cluster.admin}
        java = "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{self.classes}:{JUNIT}"
        options = "--fail-if-no-tests", "--disable-ansi-colors", "--select-class", f"tenon.{name}"
        run(*java, "org.junit.platform.console.ConsoleLauncher", *options, env=environment)

    def test_json(self) -> None:
        self.junit("JsonTest")

    def test_records(self) -> None:
        self.junit("RecordsTest")

    def test_futures(self) -> None:
        self.junit("FuturesTest")
