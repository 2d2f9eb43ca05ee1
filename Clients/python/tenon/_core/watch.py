"""Watches that continue at any node."""

import os
import time

from .._changes import Event, change_in
from .._errors import Conflict, Invalid, Overloaded, TenonError, Unavailable
from .._values import Json, Range, error_in, require_range
from .attempts import Reply
from .calls import Calls
from .link import Request, Route

# A node reports its progress several times within this time.
_SILENCE_SECONDS_MAX = 10
# After each such silence, the watch checks whether its node has stalled.
_CHECK_INTERVAL_SECONDS = 0.5
_PAUSE_SECONDS = 0.02


class Follower:
    """The position and the stream of a watch. The driver lets one caller at a time into `next`."""

    def __init__(self, calls: Calls, keys: Range, after: str | int | None, in_order: bool, with_progress: bool) -> None:
        require_range(keys)
        self.position = "" if after is None else str(after)
        self._calls = calls
        self._sender = calls.sender.here()
        self._with_progress = with_progress
        self._fields: Json = {"from": keys.start, "inOrder": in_order}
        if keys.end is not None:
            self._fields["to"] = keys.end
        self._reply: Reply | None = None
        self._process = os.getpid()
        self._is_reading = False
        self._is_closed = False

    async def start(self) -> "Follower":
        """Fixes the start, so that each later change is reported. Returns the follower."""
        await self._receive()
        return self._sender.lifetime.adopt(self, Follower.close)

    def require_own_process(self) -> None:
        """Raises `Invalid` in a forked child. The driver calls it before it takes its mutex."""
        if self._process != os.getpid():
            raise Invalid("a forked child would take events from its parent: start a watch after `position`")

    async def next(self) -> Event | None:
        """Returns None if the watch or its client is closed. An interrupted call loses no event."""
        try:
            self._is_reading = True
            while message := await self._receive():
                if message["event"] == "change":
                    changes = [change_in(change) for change in message["changes"]]
                    return Event(int(message["version"]), changes, self.position)
                if message["event"] == "progress" and self._with_progress:
                    return Event(0, [], self.position)
        except Invalid:
            if not self._sender.lifetime.is_over:
                raise
        finally:
            self._is_reading = False
            if self._is_closed:
                self._disconnect()
        return None

    def close(self) -> None:
        """Ends the watch, also from another thread, a task or a signal handler while `next` waits."""
        self._is_closed = True
        if (reply := self._reply) and reply.answer.events and self._process == os.getpid():
            reply.answer.events.abort()
        # A running `next` disconnects at its end.
        if not self._is_reading:
            self._disconnect()

    async def _receive(self) -> Json | None:
        """Returns the next message of any node; None if the watch is closed."""
        deadline = None
        while not self._is_closed:
            if (reply := self._reply) is None:
                deadline = deadline or self._calls.end()
                self._reply = await self._connect(deadline)
                continue
            try:
                message = await self._read(reply)
                if await self._sender.is_outdated(reply):
                    message = None
            except BaseException:
                self._disconnect()  # The next connection repeats the interrupted event.
                raise
            if message and message["ok"]:
                self.position = message["position"]
                return message
            if not self._is_closed:
                self._sender.leave(reply.node)
            self._disconnect()
            if message and not isinstance(error := error_in(message), Unavailable | Overloaded | Conflict):
                raise error
            await self._sender.lifetime.alarm().sleep(_PAUSE_SECONDS)
        return None

    async def _read(self, reply: Reply) -> Json | None:
        """Returns None if the stream breaks, or if its node stalls."""
        since = time.monotonic()
        while events := reply.answer.events:
            try:
                return await events.next(_CHECK_INTERVAL_SECONDS)
            except TimeoutError:
                since = max(since, events.heard_at)
            if time.monotonic() - since >= _SILENCE_SECONDS_MAX or await self._sender.finds_silent(reply.node, since):
                break
        return None

    async def _connect(self, deadline: float) -> Reply | None:
        """Returns None if the watch is closed meanwhile."""
        request = Request(Route.WATCH, self._calls.keyspace, self._fields, position=self.position)
        request.is_wanted = lambda: not self._is_closed
        try:
            return await self._sender.send(request, deadline)
        except TenonError:
            if self._is_closed:
                return None
            raise

    def _disconnect(self) -> None:
        reply = self._reply
        self._reply = None
        if reply and reply.answer.events:
            reply.answer.events.close()
