"""The `Link` in frames: all attempts share one connection. Watches, locks and refused upgrades use HTTP."""

import ssl
import threading
import time
from collections.abc import Callable
from typing import Any, NamedTuple, TypeAlias

from .._core.lifetime import Lifetime
from .._core.link import Address, Answer, Attempt, Endpoint, Failure
from .._core.runtime import Alarm
from .._errors import Denied, Outcome
from .._http.connection import Connection
from .._http.link import HttpLink
from .._http.reader import BadAnswer
from .._http.tls import TlsFiles
from . import codec
from .channel import Channel, Unanswered

NewChannel: TypeAlias = Callable[[Connection], Channel[Any]]

# After a failed upgrade, the link uses HTTP for the first time. Each further failure doubles it, up to the second.
HTTP_SECONDS_MIN = 2.0
_HTTP_SECONDS_MAX = 60.0


class _Opening(NamedTuple):
    """The upgrade that one caller makes for all. It expires, because an interrupt can make that caller vanish."""

    end: Alarm
    expires_at: float


class FramesLink:
    """The connections to one address."""

    def __init__(
        self,
        new_channel: NewChannel,
        token: str,
        tls: TlsFiles | None,
        endpoint: Endpoint,
        address: Address,
        lifetime: Lifetime,
    ) -> None:
        self.number = 0
        self._http = HttpLink(token, tls, endpoint, address, lifetime)
        self._new_channel = new_channel
        self._tls = tls if endpoint.has_tls else None
        self._lifetime = lifetime
        self._mutex = threading.RLock()
        self._channel: Channel[Any] | None = None
        self._opening: _Opening | None = None
        self._http_until = 0.0
        self._http_seconds = 0.0
        self._is_retired = False

    def is_accepted(self) -> bool:
        """Whether the node has answered a connection that has the present certificates."""
        if self._tls is None:
            return True
        channel = self._channel
        return bool(channel and channel.tls is self._tls.context() and channel.is_usable()) or self._http.is_accepted()

    async def exchange(self, attempt: Attempt) -> Answer:
        """Returns any answer, or raises `Failure`."""
        request = attempt.request
        # A character has at most four bytes. The node answers a longer name with its own error.
        if request.route in codec.ROUTES and (len(name := request.keyspace) < 64 or _fits(name)):
            tls = self._tls.context() if self._tls else None
            # A channel can turn out to have ended since its last call.
            for _ in range(2):
                channel = self._channel
                if not (channel and channel.tls is tls and channel.is_usable()):
                    channel, attempt = await self._replace_channel(tls, attempt)
                if channel is None:
                    break
                try:
                    if frame := await channel.carry(attempt):
                        return codec.decode(frame)
                except Unanswered as unanswered:
                    raise self._http.failure(unanswered.cause, Outcome.UNKNOWN) from None
                except BadAnswer as cause:
                    channel.retire()
                    raise self._http.failure(cause, Outcome.UNKNOWN) from cause
        return await self._http.exchange(attempt)

    def retire(self) -> None:
        """Closes each connection as soon as no attempt uses it."""
        self._is_retired = True
        self._http.retire()
        if channel := self._channel:
            channel.retire()

    def disown(self) -> None:
        """Closes a forked child's copies of the connections, without a mutex."""
        self._http.disown()
        if channel := self._channel:
            channel.disown()

    async def _replace_channel(
        self, tls: ssl.SSLContext | None, attempt: Attempt
    ) -> tuple[Channel[Any] | None, Attempt]:
        """Returns a new channel, or None for HTTP, and the attempt with the rest of its time."""
        end = time.monotonic() + attempt.patience
        channel = await self._shared_channel(tls, end)
        if (rest := end - time.monotonic()) <= 0:
            raise self._http.failure(TimeoutError("timed out"), Outcome.NOT_APPLIED)
        return channel, attempt._replace(patience=rest)

    async def _shared_channel(self, tls: ssl.SSLContext | None, end: float) -> Channel[Any] | None:
        while self._http_until <= (now := time.monotonic()) < end and not self._is_retired:
            own = _Opening(self._lifetime.alarm(), end)
            with self._mutex:
                if channel := self._channel:
                    if channel.tls is tls and channel.is_usable():
                        return channel
                    channel.retire()
                if self._opening is None or self._opening.expires_at <= now:
                    self._opening = own
                opening = self._opening
            if opening is own:
                return await self._open(own, tls)
            await opening.end.sleep(min(opening.expires_at, end) - now)
        return None

    async def _open(self, opening: _Opening, tls: ssl.SSLContext | None) -> Channel[Any] | None:
        try:
            connection = await self._http.connect(tls, opening.expires_at - time.monotonic())
            return await self._upgrade(connection, opening.expires_at)
        finally:
            with self._mutex:
                if self._opening is opening:
                    self._opening = None
            opening.end.ring()

    async def _upgrade(self, connection: Connection, end: float) -> Channel[Any] | None:
        try:
            number = await self._http.upgrade(connection, max(end - time.monotonic(), 0))
        except Failure as failure:
            # A proxy can also refuse an upgrade by closing the connection, or by silence.
            if not isinstance(failure.error, Denied):
                self._turn_to_http()
            raise
        if number is None:
            self._turn_to_http()
            return None
        channel = self._new_channel(connection)
        with self._mutex:
            if self._channel:
                self._channel.retire()
            self._channel = channel
            self._http_seconds = 0
            self.number = number
        if self._is_retired:
            channel.retire()
        return channel

    def _turn_to_http(self) -> None:
        self.number = 0
        self._http_seconds = min(max(2 * self._http_seconds, HTTP_SECONDS_MIN), _HTTP_SECONDS_MAX)
        self._http_until = time.monotonic() + self._http_seconds


def _fits(name: str) -> bool:
    return len(name.encode()) <= codec.NAME_BYTES_MAX
