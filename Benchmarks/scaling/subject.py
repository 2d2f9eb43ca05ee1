"""A cluster under measurement, and the figures of its nodes."""

import contextlib
import re
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Container, Iterator
from dataclasses import dataclass
from pathlib import Path

from cluster import HTTPCluster
from commands import Failure, eventually

# A new log of this size is soon filled with zeros.
SETTINGS = ["segment-bytes=16MiB"]
# A node counts as idle below this share of a core.
IDLE_CORES = 0.04
WON = re.compile(rb"tablet (\d+): this node is the leader in term")


@dataclass(frozen=True)
class Options:
    """The options of Benchmarks/growth that all parts share."""

    rounds: int
    seconds: float
    quota: float | None
    settings: list[str]
    folder: str


def progress(text: str) -> None:
    print(text, file=sys.stderr)


def processor_seconds(process: int) -> float:
    """Reads the clock that clock_getcpuclockid(3) names."""
    return time.clock_gettime(~process << 3 | 2)


class Subject(HTTPCluster):
    """A cluster whose figures can be read without a request of a client."""

    def process_ids(self) -> list[int]:
        return [int(process.name) for process in self.processes()]

    def processor_seconds(self) -> float:
        return sum(map(processor_seconds, self.process_ids()))

    def metrics(self) -> Counter[str]:
        """Returns the sums of the nodes' counters that have no labels."""
        sums: Counter[str] = Counter()
        for node in self.origins:
            answer = self.ask("GET", "/metrics", node=node, token=self.monitor)
            if answer.status != 200:
                raise Failure(f"{node} has answered /metrics with the status {answer.status}")
            for line in answer.body.decode().splitlines():
                name, _, value = line.partition(" ")
                if name.endswith("_total"):
                    sums[name] += round(float(value))
        return sums

    def new_leaders(self, tablets: Container[int] | None = None) -> int:
        """Returns the number of won elections, from the logs: a starved node answers late."""
        won = [n for log in self.folder.glob("n*/log") for n in WON.findall(log.read_bytes())]
        return sum(tablets is None or int(tablet) in tablets for tablet in won)

    def settle(self) -> None:
        """Waits until the nodes have spread their leaders, and are idle."""

        def is_idle() -> bool:
            leaders, before = self.new_leaders(), self.processor_seconds()
            time.sleep(1)
            cores = (self.processor_seconds() - before) / len(self.origins)
            return cores < IDLE_CORES and self.new_leaders() == leaders

        eventually(is_idle, what="the nodes are idle")


@contextlib.contextmanager
def started(
    options: Options, *, nodes: int = 3, tablets: int = 1, follows_load: bool = False
) -> Iterator[Subject]:
    """Starts a cluster. Load splits and moves its tablets only with `follows_load`."""
    settings = SETTINGS + ([] if follows_load else ["balance-above=0"]) + options.settings
    progress(f"starting {nodes} nodes with {tablets} tablets")
    layout = "--nodes", nodes, "--tablets", tablets
    with (
        tempfile.TemporaryDirectory(prefix=".tenon-growth-", dir=options.folder) as folder,
        Subject(*layout, settings=settings, folder=Path(folder, "c")) as subject,
    ):
        yield subject
