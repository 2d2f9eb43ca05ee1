"""Watches that continue at any node."""

import contextlib
import http.client
import json
import os
import socket
import threading
import time
from dataclasses import dataclass
from typing import Self, TypeAlias

from ._errors import Conflict, Invalid, Overloaded, Unavailable
from ._reads import Calls
from ._transport import Reply, Request
from ._values import Json, Range, bytes_in, error_in

# A node reports its progress several times within this time.
_SILENCE_SECONDS_MAX = 10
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
    """The changes of one version. A new watch `after` the position continues behind them."""

    version: int
    changes: list[Change]
    position: str


class Watch:
    """An iterator over the changes of a range. It yields each change once, also if nodes fail.

    If no node answers within the timeout, `next` raises `Unavailable`, and can be called again.
    """

    def __init__(self, calls: Calls, keys: Range, after: str | int | None, in_order: bool) -> None:
        self._calls = calls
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
            raise StopIteration
        finally:
            if self._is_closed:
                self.close()

    def close(self) -> None:
        """Ends the watch, also from another thread or a signal handler while `next` waits."""
        self._is_closed = True
        if (reply := self._reply) and reply.stream and self._process == os.getpid():
            with contextlib.suppress(OSError):
                # The method of an SSLSocket would change its state under the waiting thread.
                socket.socket.shutdown(reply.stream[1], socket.SHUT_RDWR)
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
                headers = {"Last-Event-ID": self.position} if self.position else {}
                request = Request("GET", self._calls.path("watch"), self._query, headers=headers)
                self._reply = self._calls.transport.send(request, deadline)
                continue
            try:
                message = _read_event(self._reply)
                if self._calls.transport.is_outdated(self._reply):
                    message = None
            except BaseException:
                self._disconnect()  # The next connection repeats the interrupted event.
                raise
            if message and message["ok"]:
                self.position = message["position"]
                return message
            if not self._is_closed:
                self._calls.transport.leave(self._reply.node)
            self._disconnect()
            if message and not isinstance(error := error_in(message), Unavailable | Overloaded | Conflict):
                raise error
            time.sleep(_PAUSE_SECONDS)
        return None

    def _disconnect(self) -> None:
        reply, self._reply = self._reply, None
        if reply and reply.stream:
            for part in reply.stream:
                part.close()


def _read_event(reply: Reply) -> Json | None:
    """Returns None if the stream breaks. Only an empty line completes an event."""
    if reply.stream is None:
        return None
    response, stream = reply.stream
    data = None
    with contextlib.suppress(OSError, http.client.HTTPException):
        stream.settimeout(_SILENCE_SECONDS_MAX)
        while line := response.readline():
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
