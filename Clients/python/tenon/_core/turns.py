"""Bounds the operations that a client has under way."""

import collections
import threading
import time

from .lifetime import Lifetime
from .runtime import Alarm

# Each needs a connection. A program can start thousands of tasks, but a node has at most 1,024 connections.
TURNS_MAX = 128


class Turns:
    """A semaphore that serves its callers in the order of their arrival."""

    def __init__(self, lifetime: Lifetime) -> None:
        self._lifetime = lifetime
        self._mutex = threading.RLock()
        self._free = TURNS_MAX
        self._waiting: collections.OrderedDict[Alarm, None] = collections.OrderedDict()

    async def take(self, deadline: float) -> bool:
        """Returns whether the caller has got a turn, which it must give back."""
        with self._mutex:
            if self._free:
                self._free -= 1
                return True
            alarm = self._lifetime.alarm()
            self._waiting[alarm] = None
        try:
            await alarm.sleep(deadline - time.monotonic())
        except BaseException:
            if self._stop_waiting(alarm):
                self.give_back()
            raise
        return self._stop_waiting(alarm)

    def give_back(self) -> None:
        """Passes a turn to the caller that has waited longest."""
        with self._mutex:
            if self._waiting:
                alarm, _ = self._waiting.popitem(last=False)
                alarm.ring()
            else:
                self._free += 1

    def _stop_waiting(self, alarm: Alarm) -> bool:
        """Returns whether a turn has been passed to the alarm."""
        with self._mutex:
            has_turn = alarm not in self._waiting
            self._waiting.pop(alarm, None)
        return has_turn
