"""The figures by which the network drills judge a cluster."""

import math
import re
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from commands import PATIENCE, eventually
from hosts import Hosts
from writer import Writer

MIB = 1 << 20


class Figure(NamedTuple):
    """A measured value with its bounds. A missed target is printed, but fails no drill."""

    title: str
    value: float
    most: float = math.inf
    least: float = -math.inf
    is_target: bool = False
    detail: str = ""

    @property
    def verdict(self) -> str:
        if self.least <= self.value <= self.most:
            return "ok"
        return "missed" if self.is_target else "FAILED"

    def __str__(self) -> str:
        limits = ("at least", self.least), ("at most", self.most)
        bounds = ", ".join(f"{word} {bound:g}" for word, bound in limits if math.isfinite(bound))
        line = f"{self.verdict if bounds else '':6} {round(self.value, 2):7g}  {self.title}"
        if bounds:
            line += f" ({'target: ' * self.is_target}{bounds})"
        return line + (f": {self.detail.strip()}" if self.detail and self.verdict != "ok" else "")


Figures = Iterator[Figure]


class Elections:
    """Counts the elections of all tablets, including hand-overs, once the leaders have settled."""

    TITLE = "elections"

    def __init__(self, hosts: Hosts) -> None:
        self._hosts = hosts
        eventually(self._is_calm, what="the leaders have settled")

    def figure(self) -> Figure:
        new = sorted(self._campaigns() - self._before)
        return Figure(self.TITLE, len(new), most=0, detail="; ".join(new[:3]))

    def _is_calm(self) -> bool:
        self._before = self._campaigns()
        time.sleep(5)
        return self._campaigns() == self._before

    def _campaigns(self) -> set[str]:
        logs = "".join(map(self._hosts.network.log, self._hosts.places))
        campaigns = set(re.findall(r"tablet \d+: candidate in term \d+", logs))
        assert campaigns, "the logs do not show the first election: has the wording changed?"
        return campaigns


def peak_memory(hosts: Hosts) -> float:
    """Returns the MiB of resident memory that the largest node has had."""
    states = "".join(Path(f"/proc/{node.pid}/status").read_text() for node in hosts.nodes.values())
    return max(map(int, re.findall(r"VmHWM:\s*(\d+)", states))) / 1024


def pause(writer: Writer, seconds: float, most: float = 3) -> Figure:
    """Watches the writes for `seconds` after a fault."""
    begin = time.monotonic()
    time.sleep(seconds)
    return Figure("seconds without writes", writer.longest_pause(begin), most)


def errors(writer: Writer) -> Figure:
    return Figure("failed small puts", len(writer.errors), 0, detail="".join(writer.errors[:1]))


def losses(hosts: Hosts, writer: Writer) -> Figures:
    """Ends a drill: reads back while the fault lasts, heals, and compares the replicas."""
    lost = writer.finish()
    yield Figure(f"of {len(writer.writes)} acknowledged writes lost", lost, most=0)
    hosts.network.heal()
    hosts.await_ready()
    yield command(hosts, "verify", "--timeout", f"{PATIENCE}s")


def command(hosts: Hosts, *words: object, most: int = 0) -> Figure:
    done = hosts.run("tenon", *words, status=None)
    title = "exit code of tenon " + " ".join(map(str, words))
    code = done.returncode if done.returncode >= 0 else 128 - done.returncode
    return Figure(title, code, most, detail=(done.stderr or done.stdout)[-400:])
