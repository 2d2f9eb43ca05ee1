"""Finds the newest epoch among the nodes (Rule C14).

Nodes that a recovery has given up can still serve together, and their writes are lost.
"""

import math
import threading
import time
from collections.abc import Callable
from typing import TypeVar

from ._endpoints import Endpoint
from ._lifetime import Lifetime
from ._nodes import Node, Nodes

Subject = TypeVar("Subject")
# A call starts a new roll call after this time. It waits for the answers after twice this time.
_INTERVAL_SECONDS = 2.5
_INTERVAL_SECONDS_MIN = 0.5
# The wait for the first answer, and from then on for the other answers.
_FIRST_WAIT_SECONDS, _FURTHER_WAIT_SECONDS = 3.0, 0.6


class _RollCall:
    """Asks all nodes at once, and also those that a new lookup of the names finds.

    `ask` returns whether a node has answered.
    """

    def __init__(self, nodes: Nodes, lifetime: Lifetime, ask: Callable[[Node], bool]) -> None:
        self._nodes, self._lifetime, self._ask = nodes, lifetime, ask
        self._changed = threading.Condition()
        self._missing = 0
        self._end = time.monotonic() + _FIRST_WAIT_SECONDS
        for node in nodes.all:
            if node.address:
                self._start(self._call, node)
        for name in nodes.names:
            self._start(self._look_up, name)

    def wait(self, latest_end: float) -> None:
        with self._changed:
            while self._missing and (rest := min(self._end, latest_end) - time.monotonic()) > 0:
                self._changed.wait(rest)

    def _call(self, node: Node) -> None:
        # No other node can contradict the only node.
        if len(self._nodes.all) == 1 or self._ask(node):
            with self._changed:
                self._end = min(self._end, time.monotonic() + _FURTHER_WAIT_SECONDS)

    def _look_up(self, name: Endpoint) -> None:
        for node in self._nodes.look_up(name):
            self._start(self._call, node)

    def _start(self, work: Callable[[Subject], None], subject: Subject) -> None:
        def run() -> None:
            try:
                work(subject)
            finally:
                with self._changed:
                    self._missing -= 1
                    self._changed.notify_all()

        with self._changed:
            self._missing += 1
        try:
            self._lifetime.start("tenon-epoch", run)
        except RuntimeError:  # Python starts no thread for the calls of an exit handler.
            run()


class Epochs:
    """The newest epoch that any answer has named, and the times at which to ask for it."""

    def __init__(self, nodes: Nodes, lifetime: Lifetime, newest: int) -> None:
        self.newest = newest
        """0 until an answer names an epoch."""
        self._nodes, self._lifetime = nodes, lifetime
        self._mutex = threading.RLock()
        self._asked_at = -math.inf
        self._awaited: _RollCall | None = None

    def note(self, header: str) -> int:
        """Takes the header Tenon-Epoch of an answer. Returns the epoch, or 0 for none."""
        epoch = int(header) if header.isdecimal() else 0
        with self._mutex:
            self.newest = max(self.newest, epoch)
        return epoch

    def has_ended(self, epoch: int) -> bool:
        """Whether a recovery has ended the epoch of an answer."""
        return 0 < epoch < self.newest

    def doubt(self) -> None:
        """Lets the next attempt wait for a new roll call, because nodes may have restarted."""
        with self._mutex:
            if time.monotonic() - self._asked_at > _INTERVAL_SECONDS_MIN:
                self._asked_at = -math.inf

    def refresh(self, ask: Callable[[Node], bool], deadline: float) -> None:
        """Asks the nodes if that is due. A silent node costs a call at most half of its time."""
        if len(self._nodes.all) == 1 and not self._nodes.names:
            return
        now = time.monotonic()
        with self._mutex:
            if (age := now - self._asked_at) > _INTERVAL_SECONDS:
                self._asked_at = now
                roll_call = _RollCall(self._nodes, self._lifetime, ask)
                if age > 2 * _INTERVAL_SECONDS:
                    self._awaited = roll_call
        if self._awaited:
            self._awaited.wait((now + deadline) / 2)
