"""The connections over HTTP/1.1: each running attempt has a connection of its own."""

import json
import re
import ssl
import threading
import time
from http import HTTPStatus

from .._core.lifetime import Lifetime
from .._core.link import Address, Answer, Attempt, Endpoint, Events, Failure, Route
from .._errors import Denied, Outcome, Unavailable
from .._values import Json
from .attempts import Encoder
from .connection import Connection
from .events import EventStream
from .reader import Reader
from .tls import TlsFiles, is_refusal

_IDLE_CONNECTIONS_MAX = 256
# A node closes a connection after 120 idle seconds. A write on it would have an unknown outcome.
_IDLE_SECONDS_MAX = 100
_UPLOAD_BYTES_PER_SECOND_MIN = 1 << 20
_NUMBER = re.compile("[0-9]{1,20}")
_SECONDS = re.compile("[0-9]{1,11}")


class HttpLink:
    """The connections to one address. Only a connection whose answer was read whole is used again."""

    def __init__(
        self, token: str, tls: TlsFiles | None, endpoint: Endpoint, address: Address, lifetime: Lifetime
    ) -> None:
        self._encoder = Encoder(endpoint, token)
        self._tls = tls if endpoint.has_tls else None
        self._host = endpoint.host
        self._name = endpoint.described(address)
        self._address = address
        self._lifetime = lifetime
        self._mutex = threading.RLock()
        self._idle: list[Connection] = []
        self._is_retired = False

    def is_accepted(self) -> bool:
        """Whether the next exchange needs no handshake of TLS."""
        return self._tls is None or self._has_idle(self._tls.context())

    async def exchange(self, attempt: Attempt) -> Answer:
        """Returns any answer, or raises `Failure`."""
        message = self._encoder.encode(attempt)
        silence = attempt.patience + attempt.request.wait + len(message) / _UPLOAD_BYTES_PER_SECOND_MIN
        tls = self._tls.context() if self._tls else None
        connection = self._take_idle(tls) or await self.connect(tls, attempt.patience)
        reader = Reader()
        try:
            await connection.send(message, silence)
            while not reader.status:
                reader.feed(await connection.receive(silence))
            if attempt.request.route is Route.WATCH and _is_stream(reader):
                return _answer(reader, {}, EventStream(connection, reader))
            while not reader.is_complete:
                reader.feed(await connection.receive(silence))
        except BaseException as cause:
            connection.close()
            if not isinstance(cause, OSError):
                raise
            self._close_idle()
            raise self.failure(cause, Outcome.UNKNOWN) from cause
        self._give_back(connection, reader.leaves_connection_usable)
        return _answer(reader, json_in(reader.body))

    def retire(self) -> None:
        """Closes the idle connections, and keeps no further ones."""
        self._is_retired = True
        self._close_idle()

    def disown(self) -> None:
        """Closes a forked child's copies of the idle connections, without the mutex."""
        idle = self._idle
        self._idle = []
        for connection in idle:
            connection.close()

    async def upgrade(self, connection: Connection, patience: float) -> int | None:
        """Turns a new connection to frames, and returns the node's number. Otherwise it closes the connection.

        Returns None after a refusal, and raises `Failure` without an answer.
        """
        reader = Reader()
        try:
            await connection.send(self._encoder.upgrade, patience)
            while not reader.status:
                reader.feed(await connection.receive(patience))
        except BaseException as cause:
            connection.close()
            if not isinstance(cause, OSError):
                raise
            raise self.failure(cause, Outcome.NOT_APPLIED) from cause
        if reader.status == HTTPStatus.SWITCHING_PROTOCOLS:
            return _number(reader, "tenon-node", _NUMBER)
        connection.close()
        return None

    def failure(self, cause: OSError, outcome: Outcome) -> Failure:
        """Returns the failure of an attempt without an answer."""
        return _failure(f"{self._name} has not answered", cause, outcome)

    async def connect(self, tls: ssl.SSLContext | None, patience: float) -> Connection:
        """Returns a new connection, or raises `Failure`."""
        try:
            connection = Connection(self._lifetime.runtime, self._address, tls)
            try:
                self._lifetime.adopt(connection, Connection.abort)
                await connection.open(self._host, max(patience, 0))
            except BaseException:
                connection.close()
                raise
        except OSError as cause:
            raise _failure(f"cannot connect to {self._name}", cause, Outcome.NOT_APPLIED) from cause
        return connection

    def _has_idle(self, tls: ssl.SSLContext | None) -> bool:
        """Whether an idle connection is still young, and has the present certificates."""
        with self._mutex:
            while self._idle:
                if self._idle[-1].tls is tls and time.monotonic() - self._idle[-1].idle_since < _IDLE_SECONDS_MAX:
                    return True
                self._idle.pop().close()
        return False

    def _take_idle(self, tls: ssl.SSLContext | None) -> Connection | None:
        with self._mutex:
            return self._idle.pop() if self._has_idle(tls) else None

    def _give_back(self, connection: Connection, is_usable: bool) -> None:
        with self._mutex:
            if is_usable and len(self._idle) < _IDLE_CONNECTIONS_MAX and not self._is_retired:
                connection.idle_since = time.monotonic()
                self._idle.append(connection)
            else:
                connection.close()

    def _close_idle(self) -> None:
        with self._mutex:
            while self._idle:
                self._idle.pop().close()


def _failure(message: str, cause: OSError, outcome: Outcome) -> Failure:
    # A refused certificate ends the handshake, so the node has read no request.
    if is_refusal(cause):
        return Failure(Denied(f"{message}, because a certificate was refused: {cause}"))
    return Failure(Unavailable(f"{message}: {cause}", outcome), is_silence=isinstance(cause, TimeoutError))


def _is_stream(reader: Reader) -> bool:
    return reader.headers.get("content-type", "").startswith("text/event-stream")


def _answer(reader: Reader, content: Json, events: Events | None = None) -> Answer:
    # An epoch must fit into a frame.
    epoch = _number(reader, "tenon-epoch", _NUMBER)
    seconds = _number(reader, "tenon-time", _SECONDS)
    date = reader.headers.get("date", "")
    return Answer(reader.status, epoch if epoch < 1 << 64 else 0, seconds, content, date=date, events=events)


def _number(reader: Reader, header: str, form: re.Pattern[str]) -> int:
    """Returns 0 for a missing or unreadable header."""
    digits = reader.headers.get(header, "")
    return int(digits) if form.fullmatch(digits) else 0


def json_in(body: bytes | bytearray) -> Json:
    """Returns no fields unless the body is Tenon's."""
    try:
        answer = json.loads(body.decode())
    except (ValueError, RecursionError):
        return {}
    if not isinstance(answer, dict):
        return {}
    if answer.get("ok") is True:
        return answer
    return {"ok": False} | answer if "outcome" in answer else {}
