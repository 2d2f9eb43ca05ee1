"""Lets threads share a connection, without a thread of its own.

One waiting caller at a time is the *reader*: it takes the answers of all, and hands the reading on when it leaves.
So a lone call needs no switch of threads.
While answered callers have yet to run, new requests wait for the last of them, which writes them together.
"""

import threading
import time

from .._core.link import Attempt
from .._frames.channel import Call, Channel
from .._http.connection import Connection
from .runtime import Poller

# A caller that waits for the socket looks so often for bytes that another caller could not send.
_POLL_SECONDS_MAX = 0.05


class _ThreadCall(Call):
    __slots__ = ("signal",)

    signal: "threading.Lock | None"
    """The caller waits until it can acquire this lock. A caller that has never waited has none."""

    def wake(self) -> None:
        """Needs the mutex of the channel."""
        if self.signal and self.signal.locked():
            self.signal.release()


class ThreadChannel(Channel[_ThreadCall]):
    """The `Channel` of the blocking client."""

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self._poller = Poller(connection.fileno(), for_reading=True, for_writing=False)
        self._callers: dict[int, _ThreadCall] = {}
        self._reader: _ThreadCall | None = None
        self._woken: set[_ThreadCall] = set()
        self._sending = threading.Lock()
        self._is_congested = False

    async def carry(self, attempt: Attempt) -> bytes | None:
        """An interrupt ends the connection, because it can come between a system call and the note of its bytes."""
        thread = threading.get_ident()
        if thread in self._callers:
            return None  # A signal handler has interrupted a call of this thread, which may be the reader.
        call = _ThreadCall()
        call.signal = None
        frame = self._frame(call, attempt)
        try:
            if not self._enter(thread, call, frame):
                return None
            if not self._woken:
                self._flush()
            self._wait(call)
            answer = call.answer
            failure = None if answer else self._failure(call)
            self._leave(thread, call)
        except BaseException:
            self._break(ConnectionAbortedError("another call was interrupted"))
            self._leave(thread, call)
            raise
        if failure:
            raise failure
        return answer

    def _enter(self, thread: int, call: _ThreadCall, frame: bytes) -> bool:
        with self._mutex:
            if self._is_retired or not (self._callers or self._is_still_open(call)):
                return False
            self._callers[thread] = call
            self._unanswered[call.id] = call
            self._outbox.append(frame)
            if self._reader is None:
                self._reader = call
        return True

    def _flush(self) -> None:
        """If another thread is sending, that thread also takes the new frames."""
        while self._sending.acquire(False):
            self._is_congested = not self._send_all()
            self._sending.release()
            if self._is_congested or self._error or not self._outbox:
                return

    def _wait(self, call: _ThreadCall) -> None:
        while call.answer is None and self._error is None:
            now = time.monotonic()
            if now >= call.deadline and self._is_overdue(call, now):
                return
            seconds = call.deadline - now
            is_reader = self._reader is call or self._may_read(call)
            if self._is_congested:
                self._push(is_reader, min(seconds, _POLL_SECONDS_MAX))
            elif is_reader:
                if self._poller.wait(min(seconds, _POLL_SECONDS_MAX)):
                    self._receive()
                elif self._outbox:
                    self._flush()
            elif call.signal:
                call.signal.acquire(True, seconds)

    def _may_read(self, call: _ThreadCall) -> bool:
        """Makes the caller the reader if there is none. Otherwise it prepares the caller's wait."""
        with self._mutex:
            if call.answer is None and self._error is None:
                if self._reader is None:
                    self._reader = call
                    return True
                call.signal = call.signal or threading.Lock()
                call.signal.acquire(False)
            else:
                call.signal = None
        return False

    def _push(self, is_reader: bool, seconds: float) -> None:
        """Waits for room in the socket. The reader goes on reading, because otherwise the node stops reading, too."""
        if Poller(self._connection.fileno(), for_reading=is_reader, for_writing=True).wait(seconds):
            self._flush()
            if is_reader:
                self._receive()

    def _deliver(self, call: _ThreadCall, answer: bytes) -> None:
        if call is not self._reader:
            self._woken.add(call)
        call.answer = answer
        call.wake()

    def _leave(self, thread: int, call: _ThreadCall) -> None:
        """Can be repeated."""
        if self._woken:
            with self._mutex:
                self._unanswered.pop(call.id, None)
                self._woken.discard(call)
            if self._outbox and not self._woken:
                self._flush()
        with self._mutex:
            self._callers.pop(thread, None)
            self._unanswered.pop(call.id, None)
            self._woken.discard(call)
            if self._reader is call:
                self._reader = None
            if self._unanswered and self._reader is None and not self._woken:
                # The newest call is likely to stay longest.
                next(reversed(self._unanswered.values())).wake()
            if self._is_retired or self._unsent or self._outbox:
                self._close_if_unused()

    def _close_if_unused(self) -> None:
        if not self._callers:
            self._is_retired = True
            self._connection.close()
