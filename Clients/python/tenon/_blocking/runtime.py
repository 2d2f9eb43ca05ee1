"""The runtime whose waits block the calling thread."""

import select
import threading
import time
import weakref
from collections.abc import Coroutine
from typing import Any, TypeVar

from .. import _endpoints
from .._core.link import Address, Endpoint
from .._core.runtime import Started, Work

Result = TypeVar("Result")
# Nothing can interrupt a thread that looks up a name.
_JOIN_SECONDS_MAX = 2.0


class CarriedStop(Exception):
    """Carries an application's `StopIteration` through the core, where Python would replace it."""

    def __init__(self, stop: StopIteration) -> None:
        super().__init__()
        self.stop = stop


def finish(call: Coroutine[Any, Any, Result]) -> Result:
    """Runs a coroutine of the core. It needs one step, because `Threads` never suspends it."""
    try:
        call.send(None)
    except StopIteration as end:
        result: Result = end.value
        return result
    except CarriedStop as carried:
        raise carried.stop from None
    call.close()
    raise AssertionError("a blocking call has awaited an event loop")


class _Alarm:
    """Unlike an Event, it is safe in a signal handler."""

    def __init__(self) -> None:
        self._changed = threading.Condition(threading.RLock())
        self._has_rung = False

    def ring(self) -> None:
        with self._changed:
            self._has_rung = True
            self._changed.notify_all()

    async def sleep(self, seconds: float) -> bool:
        with self._changed:
            return not self._changed.wait_for(lambda: self._has_rung, min(seconds, threading.TIMEOUT_MAX))


class Poller:
    """Waits for a socket, in one thread at a time."""

    def __init__(self, descriptor: int, *, for_reading: bool, for_writing: bool) -> None:
        self._lists = [descriptor] * for_reading, [descriptor] * for_writing, [descriptor]
        # Windows has only `select`, which elsewhere fails for descriptors from 1,024 on.
        self._poll = select.poll() if hasattr(select, "poll") else None
        if self._poll:
            self._poll.register(descriptor, select.POLLIN * for_reading | select.POLLOUT * for_writing)

    def wait(self, seconds: float) -> bool:
        """Returns False after `seconds`."""
        return bool(self._poll.poll(seconds * 1000)) if self._poll else any(select.select(*self._lists, seconds))


class Threads:
    """The `Runtime` of the blocking client."""

    def __init__(self) -> None:
        self._mutex = threading.RLock()
        self._threads: weakref.WeakSet[threading.Thread] = weakref.WeakSet()

    def alarm(self) -> _Alarm:
        return _Alarm()

    def start(self, name: str, work: Work, *, is_brief: bool) -> Started:
        end = _Alarm()

        def run() -> None:
            try:
                finish(work())
            finally:
                end.ring()

        thread = threading.Thread(target=run, name=name, daemon=True)
        try:
            with self._mutex:
                thread.start()
                self._threads.add(thread)
        except RuntimeError:  # Python starts no thread for the calls of an exit handler.
            if not is_brief:
                raise
            run()
        return Started(end, cancel=lambda: False)

    async def join(self) -> None:
        with self._mutex:
            threads = set(self._threads) - {threading.current_thread()}
        deadline = time.monotonic() + _JOIN_SECONDS_MAX
        for thread in threads:
            thread.join(max(deadline - time.monotonic(), 0))

    async def look_up(self, name: Endpoint) -> tuple[Address, ...]:
        return _endpoints.look_up(name)

    async def is_ready(self, descriptor: int, seconds: float, *, for_writing: bool) -> bool:
        return Poller(descriptor, for_reading=not for_writing, for_writing=for_writing).wait(seconds)
