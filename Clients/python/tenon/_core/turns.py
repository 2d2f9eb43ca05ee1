"""Bounds the operations that a client has under way."""

import collections
import threading
import time

from .lifetime import Lifetime
from .runtime import Alarm

# A program can start thousands of tasks, but a node runs at most 1,024 requests. Over HTTP, each needs a connection.
TURNS_MAX = 128


class Turns:
    """A semaphore that serves its callers in the order of their arrival.

    An exception of a signal handler can come between any two statements. So each caller has a ticket instead of
    a count, and can call `give_back` in any state, also a second time.
    """

    def __init__(self, lifetime: Lifetime) -> None:
        self._lifetime = lifetime
        self._mutex = threading.RLock()
        self._holders: set[object] = set()
        self._waiting: collections.OrderedDict[object, Alarm] = collections.OrderedDict()

    def try_take(self, ticket: object) -> bool:
        """Returns whether a turn was free. Otherwise the caller has joined the line, and must `wait`."""
        with self._mutex:
            if len(self._holders) < TURNS_MAX and not self._waiting:
                self._holders.add(ticket)
                return True
            self._waiting[ticket] = self._lifetime.alarm()
            return False

    async def wait(self, ticket: object, deadline: float) -> bool:
        """Returns whether the caller has got a turn."""
        if alarm := self._waiting.get(ticket):
            await alarm.sleep(deadline - time.monotonic())
        return ticket in self._holders

    def give_back(self, ticket: object) -> None:
        """Leaves the line, or passes the turn to the caller that has waited longest."""
        with self._mutex:
            self._holders.discard(ticket)
            if self._waiting:
                self._waiting.pop(ticket, None)
                self._pass_on()

    def _pass_on(self) -> None:
        while self._waiting:
            first, alarm = next(iter(self._waiting.items()))
            if first not in self._holders and len(self._holders) >= TURNS_MAX:
                return
            self._holders.add(first)
            alarm.ring()
            del self._waiting[first]
