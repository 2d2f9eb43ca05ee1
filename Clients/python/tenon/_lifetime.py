"""Ends all that a client has started."""

import threading
import time
import weakref
from collections.abc import Callable
from typing import Any, TypeVar

Part = TypeVar("Part")
# Nothing can interrupt a thread that looks up a name.
_JOIN_SECONDS_MAX = 2.0


class Alarm:
    """A sleep that another thread can end. Unlike an Event, it is safe in a signal handler."""

    def __init__(self) -> None:
        self._changed = threading.Condition(threading.RLock())
        self._has_rung = False

    def ring(self) -> None:
        """Ends the present sleep and all later ones."""
        with self._changed:
            self._has_rung = True
            self._changed.notify_all()

    def sleep(self, seconds: float) -> bool:
        """Returns whether the sleep has lasted its whole time."""
        with self._changed:
            return not self._changed.wait_for(lambda: self._has_rung, seconds)


class Lifetime:
    """The threads, connections, watches and sleeps of a client in one process."""

    def __init__(self, is_over: bool) -> None:
        self.is_over = is_over
        self._mutex = threading.RLock()
        # The garbage collector still closes a watch that the program has dropped.
        self._parts: weakref.WeakKeyDictionary[Any, Callable[[Any], None]] = weakref.WeakKeyDictionary()
        self._threads: weakref.WeakSet[threading.Thread] = weakref.WeakSet()

    def adopt(self, part: Part, end: Callable[[Part], None]) -> Part:
        """Returns `part`, and calls `end` with it when the lifetime is over, which may be at once."""
        with self._mutex:
            self._parts[part] = end
        if self.is_over:
            end(part)
        return part

    def alarm(self) -> Alarm:
        """Returns an alarm that rings at the end of the lifetime."""
        return self.adopt(Alarm(), Alarm.ring)

    def start(self, name: str, work: Callable[[], None]) -> None:
        """Runs `work` on a new thread. It may wait only for adopted parts."""
        thread = threading.Thread(target=work, name=name, daemon=True)
        with self._mutex:
            thread.start()
            self._threads.add(thread)

    def end(self) -> None:
        """Ends all parts, and waits for the threads."""
        with self._mutex:
            self.is_over = True
            parts, threads = list(self._parts.items()), set(self._threads)
        for part, end in parts:
            end(part)
        deadline = time.monotonic() + _JOIN_SECONDS_MAX
        for thread in threads - {threading.current_thread()}:
            thread.join(max(deadline - time.monotonic(), 0))
