"""Watches that continue at any node."""

import contextlib
import http.client
import json
import os
import threading
import time
from dataclasses import dataclass
from typing import Self, TypeAlias

from ._attempts import Reply, Request
from ._errors import Conflict, Invalid, Overloaded, TenonError, Unavailable
from ._reads import Calls
from ._transport import Transport
from ._values import Json, Range, bytes_in, error_in

# A node reports its progress several times within this time.
_SILENCE_SECONDS_MAX = 10
# After each such silence, the watch checks whether its node has stalled.
_CHECK_INTERVAL_SECONDS = 0.5
_PAUSE_SECONDS = 0.02


@dataclass(frozen=True)
class Put:
    """The key has got this value."""

    key: bytes
    value: bytes


@dataclass(frozen=True)
class Delete:
    """The key was deleted, or its value has expired."""

    key: bytes


@dataclass(frozen=True)
class DeleteRange:
    """All keys of the range were deleted."""

    keys: Range


Change: TypeAlias = Put | Delete | DeleteRange


@dataclass(frozen=True)
class Event:
    """The changes of one version. A new watch `after` the position continues behind them.

    A report of progress has no changes, and the version 0.
    """

    version: int
    changes: list[Change]
    position: str


class Watch:
    """An iterator over the changes of a range. It yields each change once, also if nodes fail.

    If no node answers within the timeout, `next` raises `Unavailable`, and can be called again.
    """

    def __init__(self, calls: Calls, keys: Range, after: str | int | None, in_order: bool, with_progress: bool) -> None:
        self._calls, self._transport, self._with_progress = calls, calls.transport.here(), with_progress
        self._query: Json = {"from": keys.start, "inOrder": json.dumps(in_order)}
        if keys.end is not None:
            self._query["to"] = keys.end
        self._mutex = threading.Lock()
        self._reply: Reply | None = None
        self._process = os.getpid()
        self._is_closed = False
        self.position = "" if after is None else str(after)
        """The position behind all events so far. It also advances while no key changes."""
        # A change after the constructor must be reported, so the watch needs its start now.
        self._receive()
        self._transport.lifetime.adopt(self, Watch.close)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Event:
        if self._process != os.getpid():
            raise Invalid("a forked child would take events from its parent: start a watch after `position`")
        try:
            with self._mutex:
                while message := self._receive():
                    if message["event"] == "change":
                        changes = [_change(change) for change in message["changes"]]
                        return Event(int(message["version"]), changes, self.position)
                    if message["event"] == "progress" and self._with_progress:
                        return Event(0, [], self.position)
            raise StopIteration
        except Invalid:
            if self._transport.lifetime.is_over:
                raise StopIteration from None
            raise
        finally:
            if self._is_closed:
                self.close()

    def close(self) -> None:
        """Ends the watch, also from another thread or a signal handler while `next` waits."""
        self._is_closed = True
        if (reply := self._reply) and reply.stream and self._process == os.getpid():
            reply.stream[1].abort()
        # A running `next` may be on this thread, and disconnects at its end.
        if self._mutex.acquire(blocking=False):
            self._disconnect()
            self._mutex.release()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _receive(self) -> Json | None:
        """Returns the next message of any node; None if the watch is closed."""
        deadline = None
        while not self._is_closed:
            if self._reply is None:
                deadline = deadline or self._calls.end()
                self._reply = self._connect(deadline)
                continue
            try:
                message = _read_event(self._reply, self._transport)
                if self._transport.is_outdated(self._reply):
                    message = None
            except BaseException:
                self._disconnect()  # The next connection repeats the interrupted event.
                raise
            if message and message["ok"]:
                self.position = message["position"]
                return message
            if not self._is_closed:
                self._transport.leave(self._reply.node)
            self._disconnect()
            if message and not isinstance(error := error_in(message), Unavailable | Overloaded | Conflict):
                raise error
            time.sleep(_PAUSE_SECONDS)
        return None

    def _connect(self, deadline: float) -> Reply | None:
        """Returns None if the watch is closed meanwhile."""
        headers = {"Last-Event-ID": self.position} if self.position else {}
        request = Request("GET", self._calls.path("watch"), self._query, headers=headers, is_stream=True)
        request.is_wanted = lambda: not self._is_closed
        try:
            return self._transport.send(request, deadline)
        except TenonError:
            if self._is_closed:
                return None
            raise

    def _disconnect(self) -> None:
        reply, self._reply = self._reply, None
        if reply and reply.stream:
            for part in reply.stream:
                part.close()


def _read_event(reply: Reply, transport: Transport) -> Json | None:
    """Returns None if the stream breaks, or if its node stalls. Only an empty line completes an event."""
    if reply.stream is None:
        return None
    stream, connection = reply.stream
    data = None

    def keeps_waiting(since: float) -> bool:
        return time.monotonic() - since < _SILENCE_SECONDS_MAX and not transport.finds_silent(reply.node, since)

    with contextlib.suppress(OSError, http.client.HTTPException):
        connection.allow_silence(_CHECK_INTERVAL_SECONDS)
        while line := stream.line(keeps_waiting):
            if line.startswith(b"data:"):
                data = line.removeprefix(b"data:")
            elif line == b"\n" and data:
                return dict(json.loads(data))
    return None


def _change(change: Json) -> Change:
    if change["op"] == "put":
        return Put(bytes_in(change, "key"), bytes_in(change, "value"))
    if change["op"] == "delete":
        return Delete(bytes_in(change, "key"))
    has_end = change.get("to", change.get("to64")) is not None
    return DeleteRange(Range(bytes_in(change, "from"), bytes_in(change, "to") if has_end else None))
