"""Ends all that a client has started."""

import threading
import weakref
from collections.abc import Callable
from typing import Any, TypeVar

from .runtime import Alarm, Runtime

Part = TypeVar("Part")


class Lifetime:
    """The background work, connections, watches and sleeps of a client in one process."""

    def __init__(self, runtime: Runtime, is_over: bool) -> None:
        self.runtime = runtime
        """Its background work may wait only for adopted parts."""
        self.is_over = is_over
        self._mutex = threading.RLock()
        # The garbage collector still closes a watch that the program has dropped.
        self._parts: weakref.WeakKeyDictionary[Any, Callable[[Any], None]] = weakref.WeakKeyDictionary()

    def adopt(self, part: Part, end: Callable[[Part], None]) -> Part:
        """Returns `part`, and calls `end` with it when the lifetime is over, which may be at once."""
        with self._mutex:
            self._parts[part] = end
        if self.is_over:
            end(part)
        return part

    def alarm(self) -> Alarm:
        """Returns an alarm that rings at the end of the lifetime."""
        return self.adopt(self.runtime.alarm(), lambda alarm: alarm.ring())

    async def end(self) -> None:
        """Ends all parts, and waits for the background work."""
        with self._mutex:
            self.is_over = True
            parts = list(self._parts.items())
        for part, end in parts:
            end(part)
        await self.runtime.join()
