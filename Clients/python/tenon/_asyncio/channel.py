"""Lets the tasks of an event loop share a connection. The requests of one turn of the loop are written together."""

import asyncio
import contextlib
import math
import time

from .._core.link import Attempt
from .._frames.channel import Call, Channel
from .._http.connection import Connection


class _TaskCall(Call):
    __slots__ = ("future",)

    future: asyncio.Future[None]

    def wake(self) -> None:
        if not self.future.done():
            self.future.set_result(None)


class LoopChannel(Channel[_TaskCall]):
    """The `Channel` of the asyncio client. It belongs to the loop that has opened it."""

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self._loop = asyncio.get_running_loop()
        self._descriptor = connection.fileno()
        self._callers: set[_TaskCall] = set()
        self._will_flush = False
        self._is_congested = False
        self._is_closed = False
        # One timer serves all deadlines.
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = math.inf
        self._loop.add_reader(self._descriptor, self._read)

    def is_usable(self) -> bool:
        """Whether the channel takes further calls in the running loop."""
        return self._loop is asyncio.get_running_loop() and super().is_usable()

    async def carry(self, attempt: Attempt) -> bytes | None:
        """A cancelled call leaves the connection to the other calls."""
        call = _TaskCall()
        frame = self._frame(call, attempt)
        if not (self._callers or self._is_still_open(call)):
            return None
        call.future = self._loop.create_future()
        try:
            self._callers.add(call)
            self._unanswered[call.id] = call
            self._outbox.append(frame)
            self._plan_flush()
            if call.deadline < self._timer_at:
                self._set_timer(call.deadline)
            await call.future
            if call.answer is None:
                raise self._failure(call)
            return call.answer
        finally:
            self._callers.discard(call)
            self._unanswered.pop(call.id, None)
            if self._is_retired or self._unsent:
                self._close_if_unused()

    def _plan_flush(self) -> None:
        if self._will_flush or self._is_congested:
            return
        if len(self._callers) == 1:
            self._flush()
        else:
            self._will_flush = True
            self._loop.call_soon(self._flush)

    def _flush(self) -> None:
        self._will_flush = False
        is_congested = not self._send_all()
        if is_congested and not self._is_congested:
            self._loop.add_writer(self._descriptor, self._flush)
        elif self._is_congested and not is_congested and not self._is_closed:
            self._loop.remove_writer(self._descriptor)
        self._is_congested = is_congested

    def _read(self) -> None:
        self._receive()
        if self._error:
            self._close_if_unused()

    def _set_timer(self, deadline: float) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer_at = deadline
        self._timer = self._loop.call_later(deadline - time.monotonic(), self._wake_overdue)

    def _wake_overdue(self) -> None:
        now = time.monotonic()
        self._timer_at = math.inf
        deadlines = []
        for call in self._unanswered.values():
            if self._is_overdue(call, now):
                call.wake()
            else:
                deadlines.append(call.deadline)
        if deadlines:
            self._set_timer(min(deadlines))

    def _close_if_unused(self) -> None:
        if self._callers or self._is_closed:
            return
        self._is_retired = True
        self._is_closed = True
        if self._loop.is_running() and not self._is_own_loop():
            self._loop.call_soon_threadsafe(self._close)
        else:
            self._close()

    def _is_own_loop(self) -> bool:
        with contextlib.suppress(RuntimeError):
            return asyncio.get_running_loop() is self._loop
        return False

    def _close(self) -> None:
        self._error = self._error or ConnectionAbortedError("the connection is closed")
        if self._timer:
            self._timer.cancel()
        if not self._loop.is_closed():
            self._loop.remove_reader(self._descriptor)
            self._loop.remove_writer(self._descriptor)
        self._connection.close()
