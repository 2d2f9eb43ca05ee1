"""Ends all that a client has started."""

import contextlib
import math
import threading
import weakref
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from .._errors import Invalid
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
        self._first_to_end: dict[Alarm, Callable[[], None]] = {}

    def require_running(self) -> None:
        """Raises `Invalid` after the end."""
        if self.is_over:
            raise Invalid("the client is closed")

    @contextlib.contextmanager
    def ending_first(self, stop: Callable[[], None], stopped: Alarm) -> Iterator[None]:
        """During the block, `end` begins with `stop`, and keeps the client usable until `stopped` rings."""
        try:
            self._first_to_end[stopped] = stop
            yield
        finally:
            self._first_to_end.pop(stopped, None)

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
        first = self._first_to_end.copy()
        try:
            for stop in first.values():
                stop()
            for stopped in first:
                await stopped.sleep(math.inf)
        finally:
            self._end_parts()
        await self.runtime.join()

    def _end_parts(self) -> None:
        with self._mutex:
            self.is_over = True
            parts = list(self._parts.items())
        for part, end in parts:
            end(part)
