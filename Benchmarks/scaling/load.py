"""Runs requests through `tenon pipe`, and measures their cost in alternating turns."""

import contextlib
import itertools
import os
import re
import select
import subprocess
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import BinaryIO

from commands import PATIENCE, Failure, eventually
from subject import Subject, processor_seconds, progress
from workloads import Request, line

# The seconds at the start of a turn in which the calls reach their steady state.
RAMP = 0.3
FAILED = re.compile(rb'.*"(?:ok|succeeded|found)":false.*')
MESSAGES, BYTES = "tenon_peer_messages_sent_total", "tenon_network_sent_bytes_total"


class Load:
    """A client that keeps a number of calls in flight while it is fed."""

    def __init__(
        self, process: subprocess.Popen[bytes], answers: BinaryIO, requests: Sequence[Request]
    ) -> None:
        assert process.stdin
        self.process, self.input, self.answers = process, process.stdin.fileno(), answers
        os.set_blocking(self.input, False)
        lines = list(map(line, requests))
        step = max(1, 16_384 // len(lines[0]))
        self.chunks = [b"".join(lines[at : at + step]) for at in range(0, len(lines), step)]
        self.next_chunks = itertools.cycle(self.chunks)
        self.unwritten = self.unread = b""
        self.sent = self.answered = self.failed = 0
        self.last_failure = ""

    def write(self, seconds: float) -> None:
        if select.select([], [self.input], [], max(0, seconds))[1]:
            try:
                self.unwritten = self.unwritten[os.write(self.input, self.unwritten) :]
            except BrokenPipeError:
                raise Failure(f"tenon pipe has exited with {self.process.wait()}") from None

    def take_chunk(self) -> None:
        self.unwritten = next(self.next_chunks)
        self.sent += self.unwritten.count(b"\n")

    def feed(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            if not self.unwritten:
                self.take_chunk()
            self.write(left)

    def succeeded(self) -> int:
        """Reads the new answers, and returns the number of all successful requests."""
        whole, end, self.unread = (self.unread + self.answers.read()).rpartition(b"\n")
        self.answered += whole.count(b"\n") + len(end)
        if b":false" in whole and (failures := FAILED.findall(whole)):
            self.failed += len(failures)
            self.last_failure = failures[-1].decode()
        return self.answered - self.failed

    def drain(self) -> None:
        """Waits for all answers. No request may have failed."""
        while self.unwritten:
            self.write(PATIENCE)

        def is_done() -> bool:
            return self.succeeded() + self.failed == self.sent

        eventually(is_done, what="all requests have an answer")
        if self.failed:
            raise Failure(f"{self.failed} requests have failed, the last with {self.last_failure}")

    def run_once(self) -> None:
        """Sends each request once, so that its keys exist and the client knows their leaders."""
        for _ in self.chunks:
            self.take_chunk()
            while self.unwritten:
                self.write(PATIENCE)
        self.drain()


@contextlib.contextmanager
def connected(subject: Subject, requests: Sequence[Request], in_flight: int) -> Iterator[Load]:
    """The answers go to a file, so that no answer wakes this process."""
    path = subject.folder.parent / f"answers-{time.monotonic_ns()}"
    command = subject.command("pipe", "--in-flight", in_flight, "--timeout", "60s")
    with (
        path.open("wb") as output,
        path.open("rb", buffering=0) as answers,
        subprocess.Popen(
            command, env=subject.environment, stdin=subprocess.PIPE, stdout=output
        ) as process,
    ):
        try:
            yield Load(process, answers, requests)
        finally:
            process.kill()


@dataclass
class Series:
    """The turns of one load on one cluster, and the sums of their figures."""

    name: str
    size: int
    subject: Subject
    load: Load
    sums: dict[str, float] = field(default_factory=dict)

    def reading(self) -> dict[str, float]:
        return {
            "seconds": time.monotonic(),
            "nodes": self.subject.processor_seconds(),
            "client": processor_seconds(self.load.process.pid),
            "operations": self.load.succeeded(),
        }

    def traffic(self) -> dict[str, float]:
        metrics = self.subject.metrics()
        return {"sent": self.load.sent, "messages": metrics[MESSAGES], "bytes": metrics[BYTES]}

    def turn(self, seconds: float) -> None:
        """Times count only in the steady state. Messages and bytes count for the whole turn."""
        before = self.traffic()
        self.load.feed(RAMP)
        before |= self.reading()
        self.load.feed(seconds)
        after = self.reading()
        self.load.drain()
        for name, value in (after | self.traffic()).items():
            self.sums[name] = self.sums.get(name, 0) + value - before[name]

    def row(self) -> dict[str, str | float | None]:
        sums = self.sums
        if not sums["operations"]:
            raise Failure(f"no {self.name} has ended within a turn: raise --seconds")
        return {
            "load": self.name,
            "size": self.size,
            "perSecond": round(sums["operations"] / sums["seconds"]),
            "micros": round(1e6 * sums["nodes"] / sums["operations"], 1),
            # Older programs do not count their messages.
            "messages": round(sums["messages"] / sums["sent"], 2) if sums["messages"] else None,
            "bytes": round(sums["bytes"] / sums["sent"]),
            "clientMicros": round(1e6 * sums["client"] / sums["operations"], 1),
            "nodeCores": round(sums["nodes"] / sums["seconds"], 2),
        }


def alternate(all_series: Sequence[Series], rounds: int, seconds: float) -> None:
    """Reverses the order in each round, so that a drift of the machine affects all sizes alike."""
    for number in range(rounds):
        progress(f"round {number + 1} of {rounds}")
        for series in reversed(all_series) if number % 2 else all_series:
            series.turn(seconds)
