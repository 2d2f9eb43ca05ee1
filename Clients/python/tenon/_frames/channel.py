"""One connection that carries the frames of many calls. Each driver adds its way to wait."""

import abc
import itertools
import threading
import time
from typing import Generic, TypeVar

from .._core.link import Attempt
from .._http.connection import Connection
from .._http.reader import BadAnswer
from . import codec

_UPLOAD_BYTES_PER_SECOND_MIN = 1 << 20
# A node closes a connection after 120 idle seconds. A write on it would have an unknown outcome.
_IDLE_SECONDS_MAX = 100
# Perhaps nobody reads an idle connection. After this time, a call first checks whether the node has ended it.
_UNWATCHED_SECONDS_MAX = 0.1


class Unanswered(Exception):
    """A call has got no answer. It is no `OSError`, because a signal handler can raise such an error, too."""

    def __init__(self, cause: OSError) -> None:
        super().__init__()
        self.cause = cause


class Call:
    """An attempt that waits for its answer. Its times are monotonic."""

    __slots__ = "answer", "deadline", "id", "silence", "started_at"

    id: int
    started_at: float
    silence: float
    deadline: float
    answer: bytes | None

    def wake(self) -> None:
        """Ends the present or the next wait of the caller."""
        raise NotImplementedError


OwnCall = TypeVar("OwnCall", bound=Call)


class Channel(abc.ABC, Generic[OwnCall]):
    """The rules of a shared connection. It closes when it is retired or broken, and its last caller has left."""

    def __init__(self, connection: Connection) -> None:
        self.tls = connection.tls
        self._connection = connection
        self._mutex = threading.RLock()
        self._ids = itertools.count()
        self._unanswered: dict[int, OwnCall] = {}
        self._outbox: list[bytes] = []
        # The bytes that the socket has refused so far.
        self._unsent: bytes | memoryview = b""
        self._splitter = codec.Splitter()
        self._heard_at = time.monotonic()
        self._error: OSError | None = None
        self._is_retired = False

    @abc.abstractmethod
    async def carry(self, attempt: Attempt) -> bytes | None:
        """Returns the frame of the answer, or None if the channel has sent nothing. Raises `Unanswered`."""

    @abc.abstractmethod
    def _close_if_unused(self) -> None:
        """Retires the channel and closes its connection, unless a caller uses it."""

    def is_usable(self) -> bool:
        """Whether the channel takes further calls."""
        return not self._is_retired and time.monotonic() - self._heard_at < _IDLE_SECONDS_MAX

    def retire(self) -> None:
        """Takes no further calls."""
        with self._mutex:
            self._is_retired = True
            self._close_if_unused()

    def disown(self) -> None:
        """Closes a forked child's copy of the socket, without the mutex."""
        self._connection.close()

    def _frame(self, call: OwnCall, attempt: Attempt) -> bytes:
        """Gives a new call its ID and its deadline, and returns its frame."""
        call.id = next(self._ids) % codec.ID_MAX + 1
        frame = codec.encode(attempt, call.id)
        upload = (len(frame) + len(self._unsent)) / _UPLOAD_BYTES_PER_SECOND_MIN
        call.answer = None
        call.started_at = time.monotonic()
        call.silence = attempt.patience + attempt.request.wait + upload
        call.deadline = call.started_at + call.silence
        return frame

    def _is_still_open(self, call: OwnCall) -> bool:
        """Checks a connection without callers. A write on an ended connection would have an unknown outcome."""
        if call.started_at - self._heard_at > _UNWATCHED_SECONDS_MAX:
            self._receive()
        if self._is_retired:
            self._close_if_unused()
        return not self._is_retired

    def _send_all(self) -> bool:
        """Writes the waiting frames together. Returns False if the socket has no room for all of them."""
        try:
            while (self._unsent or self._outbox) and self._error is None:
                if not self._unsent:
                    with self._mutex:
                        self._unsent = b"".join(self._outbox)
                        self._outbox.clear()
                count = self._connection.send_now(self._unsent)
                if count == 0:
                    return False
                self._unsent = b"" if count == len(self._unsent) else memoryview(self._unsent)[count:]
        except BaseException as cause:  # noqa: BLE001
            self._break_after(cause)
        return True

    def _receive(self) -> None:
        """Takes the bytes that have arrived. The answer to an abandoned call is dropped."""
        try:
            if (piece := self._connection.receive_now()) is None:
                return
            if not piece:
                raise BadAnswer("the connection has ended before the answer")
            self._heard_at = time.monotonic()
            with self._mutex:
                for id, frame in self._splitter.feed(piece):
                    if call := self._unanswered.pop(id, None):
                        self._deliver(call, frame)
                    elif id == 0:
                        raise BadAnswer(f"the node has ended the connection: {codec.decode(frame).json.get('message')}")
        except BaseException as cause:  # noqa: BLE001
            self._break_after(cause)

    def _deliver(self, call: OwnCall, answer: bytes) -> None:
        call.answer = answer
        call.wake()

    def _is_overdue(self, call: OwnCall, now: float) -> bool:
        """A large answer can take longer, as long as its bytes keep coming."""
        if now >= call.deadline and self._splitter.incomplete_id == call.id:
            call.deadline = self._heard_at + call.silence
        return now >= call.deadline

    def _failure(self, call: OwnCall) -> Unanswered:
        """Returns the error of a call whose wait has ended without an answer."""
        # The network may drop all bytes of this connection. Calls with more patience can still get their answers.
        if self._heard_at < call.started_at or self._splitter.incomplete_id == call.id:
            self._is_retired = True
        return Unanswered(self._error or TimeoutError("timed out"))

    def _break_after(self, cause: BaseException) -> None:
        """Ends the connection after any exception, because bytes may be lost. An interrupt goes on to the caller."""
        if isinstance(cause, BadAnswer) or (isinstance(cause, OSError) and cause.errno is not None):
            self._break(cause)
        else:
            self._break(ConnectionAbortedError("another call was interrupted"))
            raise cause

    def _break(self, error: OSError) -> None:
        """Fails all calls."""
        with self._mutex:
            self._error = self._error or error
            self._is_retired = True
            self._connection.abort()
            for call in self._unanswered.values():
                call.wake()
