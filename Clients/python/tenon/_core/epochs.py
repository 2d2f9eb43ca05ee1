"""Finds the newest epoch among the nodes (Rule C14).

Nodes that a recovery has given up can still serve together, and their writes are lost.
The upper half of an epoch is the term of a pair, so a standby has an older epoch than its primary (Rule B8).
"""

import math
import threading
import time
from collections.abc import Awaitable, Callable
from typing import TypeAlias

from .lifetime import Lifetime
from .nodes import Node, Nodes

Ask: TypeAlias = Callable[[Node], Awaitable[bool]]
"""Asks a node for its epoch, and returns whether it has answered."""

# A call starts a new roll call after this time. It waits for the answers after twice this time.
_INTERVAL_SECONDS = 2.5
_INTERVAL_SECONDS_MIN = 0.5
# The wait for the first answer, and from then on for the other answers.
_FIRST_WAIT_SECONDS = 3.0
_FURTHER_WAIT_SECONDS = 0.6


def term_of(epoch: int) -> int:
    """Returns a number that rises with each promotion. The start of a pair turns term 0 into 1, and is no promotion."""
    return max(epoch >> 32, 1)


class _RollCall:
    """Asks all nodes at once, and also those that a new lookup of the names finds."""

    def __init__(self, nodes: Nodes, lifetime: Lifetime, ask: Ask) -> None:
        self._nodes = nodes
        self._runtime = lifetime.runtime
        self._ask = ask
        self._mutex = threading.RLock()
        self._first_answer = lifetime.alarm()
        self._last_answer = lifetime.alarm()
        self._end = time.monotonic() + _FIRST_WAIT_SECONDS
        # The known nodes are one part of the work, and each name is a further part.
        self._missing = 1 + len(nodes.names)
        self._call_all(nodes.all)
        for name in nodes.names:
            nodes.look_up(name, then=self._call_all)

    @property
    def is_running(self) -> bool:
        return self._missing > 0

    async def wait(self, latest_end: float) -> None:
        for alarm in self._first_answer, self._last_answer:
            if self._missing and (rest := min(self._end, latest_end) - time.monotonic()) > 0:
                await alarm.sleep(rest)

    def _call_all(self, nodes: list[Node]) -> None:
        for node in nodes:
            if node.address:
                self._start(node)
        self._finish_part()

    def _start(self, node: Node) -> None:
        with self._mutex:
            self._missing += 1
        self._runtime.start("tenon-epoch", lambda: self._call(node), is_brief=True)

    async def _call(self, node: Node) -> None:
        try:
            # No other node can contradict the only node.
            if len(self._nodes.all) == 1 or await self._ask(node):
                with self._mutex:
                    self._end = min(self._end, time.monotonic() + _FURTHER_WAIT_SECONDS)
                self._first_answer.ring()
        finally:
            self._finish_part()

    def _finish_part(self) -> None:
        with self._mutex:
            self._missing -= 1
            if self._missing == 0:
                self._first_answer.ring()
                self._last_answer.ring()


class Epochs:
    """The newest epoch that any answer has named, and the times at which to ask for it."""

    def __init__(self, nodes: Nodes, lifetime: Lifetime, newest: int) -> None:
        self.newest = newest
        """0 until an answer names an epoch."""
        self._nodes = nodes
        self._lifetime = lifetime
        self._mutex = threading.RLock()
        self._asked_at = -math.inf
        self._awaited: _RollCall | None = None

    @property
    def term(self) -> int:
        """The term of the newest epoch."""
        return term_of(self.newest)

    def note(self, epoch: int) -> None:
        """Takes the epoch of an answer."""
        with self._mutex:
            self.newest = max(self.newest, epoch)

    def has_ended(self, epoch: int) -> bool:
        """Whether a recovery or a promotion has ended the epoch of an answer."""
        return 0 < epoch < self.newest

    def doubt(self) -> None:
        """Lets the next attempt wait for a new roll call, because nodes may have restarted."""
        with self._mutex:
            if time.monotonic() - self._asked_at > _INTERVAL_SECONDS_MIN:
                self._asked_at = -math.inf

    def hurry(self) -> None:
        """Lets the next attempt start a roll call without a wait, because no call would find a promoted standby."""
        if any(node.is_behind(self.newest) for node in self._nodes.all):
            with self._mutex:
                if (now := time.monotonic()) - self._asked_at > _INTERVAL_SECONDS_MIN:
                    self._asked_at = min(self._asked_at, now - _INTERVAL_SECONDS)

    def needs_refresh(self, now: float) -> bool:
        """Whether `refresh` can have anything to do."""
        if now - self._asked_at > _INTERVAL_SECONDS:
            return len(self._nodes.all) > 1 or bool(self._nodes.names)
        return self._awaited is not None and self._awaited.is_running

    async def refresh(self, ask: Ask, deadline: float) -> None:
        """Asks the nodes if that is due. A silent node costs a call at most half of its time."""
        now = time.monotonic()
        if not self.needs_refresh(now):
            return
        with self._mutex:
            if (age := now - self._asked_at) > _INTERVAL_SECONDS:
                roll_call = _RollCall(self._nodes, self._lifetime, ask)
                if age > 2 * _INTERVAL_SECONDS:
                    self._awaited = roll_call
                # This comes last, because `needs_refresh` takes no mutex.
                self._asked_at = now
        if self._awaited:
            await self._awaited.wait((now + deadline) / 2)
