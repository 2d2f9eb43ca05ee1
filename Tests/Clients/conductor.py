"""Sends the commands of scenarios to a driver of each library, and causes the faults."""

import base64
import concurrent.futures
import contextlib
import fcntl
import hashlib
import json
import os
import re
import select
import signal
import subprocess
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path

from cluster import ROOT, ClusterTest
from commands import PATIENCE, Failure, eventually, run
from proxy import Losses, Proxy

HERE = Path(__file__).resolve().parent
SHARED = Path(os.environ["TENON_TEST_FOLDER"])
# A node fills its log with zeros before it writes there.
SMALL_LOG = "--serve-option=segment-bytes=9MiB"
# The blocking client of Python, and its client for asyncio.
PYTHONS = "Python", "asyncio"
SOURCES = dict.fromkeys(PYTHONS, ROOT / "Clients/python") | {"Java": ROOT / "Clients/java"}
# The first tier of the compiler starts faster, and needs less of two busy cores.
JAVA = "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"
JAVAC = "javac", *(f"-J{option}" for option in JAVA[1:]), "-encoding", "UTF-8", "-proc:none"
# Keys such as a, m and z, and the accounts of the bank, lie in different tablets.
BORDERS = "bank/3", "bank/6", "card/5", "list/c", "n"


class Mismatch(Failure):
    """An answer differs from the scenario."""


@dataclass
class Scenario:
    name: str
    networks: list[str]
    lines: list[str]


def scenarios() -> list[Scenario]:
    found = []
    for line in map(str.strip, (HERE / "scenarios.txt").read_text("utf-8").splitlines()):
        if title := re.fullmatch(r"== (.*?)(?: \[(reliable|lossy|silent|recovered|paired|staged)\])?", line):
            found.append(Scenario(title[1], [title[2]] if title[2] else ["reliable", "lossy"], []))
        elif line and not line.startswith("#"):
            found[-1].lines.append(line)
    return found


class Driver:
    """The process of one library. It answers each line of JSON with a line of JSON."""

    def __init__(self, name: str, command: list[object], **environment: str) -> None:
        self.name, self.losses = name, None
        self._proxies = contextlib.ExitStack()
        self._process = subprocess.Popen(
            list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=os.environ | environment
        )

    def close(self) -> None:
        with contextlib.suppress(BrokenPipeError), self._process:
            self._process.kill()
        self._proxies.close()

    def signal(self, number: int) -> None:
        self._process.send_signal(number)

    def send(self, op: str, **fields: object) -> None:
        self._process.stdin.write(json.dumps({"op": op} | fields).encode() + b"\n")
        self._process.stdin.flush()

    def receive(self):
        has_answer = select.select([self._process.stdout], [], [], 2 * PATIENCE)[0]
        if not (line := has_answer and self._process.stdout.readline()):
            raise Failure(f"the driver of {self.name} has ended or hangs")
        return json.loads(line)

    def ask(self, op: str, **fields: object):
        self.send(op, **fields)
        return self.receive()

    def connect(self, cluster, lose_one_in: int | None = None, first: str = "n1", **settings: object) -> None:
        """Gives the driver a new client. A library over HTTP begins with the node `first`."""
        self._proxies.close()
        nodes = sorted(cluster.origins, key=lambda node: node != first)
        endpoints = [cluster.origins[node] for node in nodes]
        if lose_one_in and self.name == "Swift":
            # Its proxies draw the lost answers, and one call can need several answers in a row.
            settings["loseOneIn"] = 1 if lose_one_in == 1 else 2 * lose_one_in
        elif lose_one_in:
            self.losses = Losses(lose_one_in)
            proxies = [Proxy(cluster.address(node), self.losses) for node in nodes]
            endpoints = [self._proxies.enter_context(contextlib.closing(proxy)).url for proxy in proxies]
        defaults = {"folder": str(cluster.folder), "endpoints": endpoints, "token": cluster.admin, "timeoutMs": PATIENCE * 1000}
        if (answer := self.ask("connect", **defaults | settings)) != "open":
            raise Failure(f"{self.name} has not connected: {answer}")

    def lost_answers(self) -> int:
        return self.ask("lost") if self.name == "Swift" else self.losses.count


class Performance:
    """One run of a scenario. The driver `other` runs the lines that begin with this word."""

    def __init__(self, cluster, driver: Driver, other: Driver, leader: str | None = None) -> None:
        self._cluster, self._driver, self._other, self._leader = cluster, driver, other, leader
        self._values: dict[str, str | list[str]] = {}
        self._repair = contextlib.ExitStack()

    def play(self, scenario: Scenario) -> None:
        if self._other.ask("deleteAll") is not True:
            raise Failure("the keyspace was not emptied")
        with self._repair:
            try:
                for line in scenario.lines:
                    self._play_line(line)
            except AssertionError as error:
                error.add_note(f"in the scenario '{scenario.name}', with {self._driver.name} and {self._other.name}")
                raise

    def _play_line(self, line: str) -> None:
        if (rest := line.removeprefix("eventually ")) == line:
            self._follow(line)
        else:
            eventually(lambda: self._follow(rest) or True, what=line, despite=(Mismatch,), pause=0.1)

    def _follow(self, line: str) -> None:
        other, op, fields, expected = re.fullmatch(r"(other )?(\w+)(?: +(\{.*?\}))?(?: +-> (.*))?", line).groups()
        driver = self._other if other else self._driver
        fields = json.loads(fields or "{}", object_hook=lambda part: {
            name: self._values[value] if str(value).startswith("$") else value for name, value in part.items()
        })
        own = getattr(self, f"_do_{op}", None)
        answer = own(**fields) if own else driver.ask(op, **fields)
        is_error = isinstance(answer, dict) and "error" in answer
        if not (self._fits(answer, json.loads(expected)) if expected else not is_error):
            raise Mismatch(f"{driver.name}: `{line}` has the answer {json.dumps(answer)}")

    def _fits(self, answer, expected) -> bool:
        if isinstance(expected, dict):
            return isinstance(answer, dict) and all(self._fits(answer.get(name), part) for name, part in expected.items())
        if str(expected).startswith("$"):
            return isinstance(answer, str) and self._values.setdefault(expected, answer) == answer
        if str(expected).startswith(">$"):
            return isinstance(answer, str) and int(answer) > int(self._values[expected[1:]])
        return json.dumps(answer) == json.dumps(expected)

    def _do_fill(self, prefix: str, count: int) -> None:
        keys = self._values["$filled"] = [f"{prefix}{number}" for number in range(count)]
        self._follow("other transaction")
        for key in keys:
            self._other.ask("put", key=key, value="")
        self._follow('other commit -> "done"')

    def _do_sums(self, read: str, **fields: object) -> list[object]:
        """Returns the different sums that a read finds while the other library moves money."""
        sums, batches, is_over = [], [], threading.Event()

        def move() -> None:
            while not is_over.is_set():
                batches.append(self._other.ask("transfers", workers=2, readers=0, each=5, accounts=9, min=-(10**9)))

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            load = pool.submit(move)
            try:
                while not load.done() and min(len(sums), len(batches)) < 10:
                    values = self._driver.ask(read, **fields)
                    sums.append(sum(int(value or 0) for value in values) if isinstance(values, list) else str(values))
            finally:
                is_over.set()
        load.result()
        if any(moved != 10 for moved in batches):
            raise Failure(f"{self._other.name} has not made all transfers: {batches}")
        return list(dict.fromkeys(sums))

    def _do_ttl(self, default: str) -> None:
        self._cluster.tenon("keyspace", "ttl", "default", default)
        self._repair.callback(self._cluster.tenon, "keyspace", "ttl", "default", "none")

    def _do_kill(self) -> None:
        self._cluster.control("kill", self._leader)
        self._repair.callback(self._cluster.restart, self._leader)

    def _do_pause(self) -> None:
        self._cluster.control("pause", self._leader)
        self._repair.callback(eventually, lambda: self._cluster.is_ready(self._leader))
        self._repair.callback(self._cluster.control, "resume", self._leader)

    def _do_freeze(self) -> None:
        self._driver.signal(signal.SIGSTOP)
        self._repair.callback(self._driver.signal, signal.SIGCONT)

    def _do_repair(self) -> None:
        self._repair.close()

    def _do_sleep(self, ms: int) -> None:
        time.sleep(ms / 1000)

    def _do_vectors(self) -> list[object]:
        def holds(key, hex: str) -> bool:
            encoded = base64.b64encode(bytes.fromhex(hex)).decode()
            return self._driver.ask("pack", key=key) == hex and self._driver.ask("unpack", key=key, base64=encoded) is True

        return [vector for vector in json.loads((ROOT / "Tests/Vectors/tuples.json").read_text()) if not holds(**vector)]


class DriverTest(ClusterTest):
    """Tests that share three nodes with several tablets."""

    options = (SMALL_LOG,)

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        for border in BORDERS:
            cls.cluster.tenon("tablet", "split", "default", "--at", border)

    def start(self, name: str, source: Path | None = None, **environment: str) -> Driver:
        return self.enterContext(started(name, source, **environment))


def started(name: str, source: Path | None = None, **environment: str) -> contextlib.closing[Driver]:
    """Starts the driver of a library, or of its changed copy in `source`."""
    if name == "Java":
        command = [*JAVA, "-cp", compiled(source or SOURCES[name]), "tenon.Driver"]
        if hosts := environment.get("HOSTS_FILE"):
            command[1:1] = f"-Djdk.net.hosts.file={hosts}", "-Dsun.net.inetaddr.ttl=0"
    elif name in PYTHONS:
        command = [sys.executable, HERE / "driver.py", name]
        environment["PYTHONPATH"] = str(source or SOURCES[name])
    else:
        command = [os.environ["TENON_DRIVER_BINARY"]]
        if hosts := environment.get("HOSTS_FILE"):
            environment["NSS_WRAPPER_HOSTS"] = hosts
            environment["LD_PRELOAD"] = f"libnss_wrapper.so {environment.get('LD_PRELOAD', '')}"
    return contextlib.closing(Driver(name, command, **environment))


def compiled(source: Path) -> str:
    """Returns the class path of the Java library in `source`, with the driver. Only the first lane compiles it."""
    classes = SHARED / hashlib.sha256(bytes(source)).hexdigest()
    with classes.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not classes.exists():
            draft, driver = classes.with_suffix(".new"), (HERE / "Driver.java", HERE / "java/tenon/Bills.java")
            run(*JAVAC, "-d", draft, *driver, *source.glob("src/main/java/tenon/*.java"))
            draft.rename(classes)
    return str(classes)
