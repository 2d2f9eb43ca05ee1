"""Sends requests to any node that answers, and repeats them so that a write runs once."""

import contextlib
import email.utils
import http.client
import itertools
import json
import os
import random
import socket
import ssl
import threading
import time
import urllib.parse
import uuid
from dataclasses import dataclass, field

from ._epochs import Epochs
from ._errors import Denied, Invalid, Outcome, TenonError, TooLarge, Unavailable
from ._values import Json, error_in, milliseconds

# The silence after which the first attempt gives up on a node. Each slow attempt raises it.
_PATIENCE_SECONDS, _PATIENCE_GROWTH = 1.5, 1.5
# A node gets this share of the patience, so that a live node answers before the client gives up.
_NODE_SHARE = 0.85
_UPLOAD_BYTES_PER_SECOND_MIN = 1 << 20
# A node may close the connection of a larger request, which would leave the outcome unknown.
_BODY_BYTES_MAX = 12 << 20
# A node closes a connection after 120 idle seconds. A write on it would have an unknown outcome.
_IDLE_CONNECTIONS_MAX, _IDLE_SECONDS_MAX = 256, 100
_PAUSE_SECONDS_MAX = 0.1
_CLOCK_LEAD_SECONDS_MAX = 0.9
_PASSING_STATUSES = 429, 503, 504


def pause_after(failures: int) -> float:
    """Returns a random pause in seconds, which grows with the number of failures."""
    return random.uniform(0.5, 1) * min(0.001 * (1 << min(failures, 10)), _PAUSE_SECONDS_MAX)


@dataclass
class Request:
    """A request with its query or its JSON body."""

    method: str
    path: str
    query: Json = field(default_factory=dict)
    body: Json | None = None
    headers: dict[str, str] = field(default_factory=dict)
    is_write: bool = False
    wait: float = 0
    """The time for which the node may hold the request on purpose."""
    patience_max: float = 600
    """The longest silence of a node in one attempt."""


@dataclass
class Reply:
    """A successful answer: JSON, or the open stream of a watch."""

    node: int
    sent_at: float
    epoch: int = 0
    json: Json = field(default_factory=dict)
    stream: tuple[http.client.HTTPResponse, socket.socket] | None = None


class _Failure(Exception):
    """A failed attempt. The status is None unless a node of the newest epoch has answered."""

    def __init__(self, error: TenonError, status: int | None = None, pause: float = 0) -> None:
        self.error, self.status, self.pause = error, status, pause


class Transport:
    """The connections of a client. It stays with a node until that node fails."""

    def __init__(self, nodes: list[urllib.parse.SplitResult], token: str, tls: ssl.SSLContext | None) -> None:
        self._nodes = nodes
        if not (token.isascii() and token.isprintable()):
            raise ValueError("the token has a character that no token has")
        if tls is None and any(node.scheme == "https" for node in self._nodes):
            tls = ssl.create_default_context()
        self._tls = tls
        self._headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        self._mutex = threading.Lock()
        self._idle: list[list[tuple[http.client.HTTPConnection, float]]] = [[] for _ in self._nodes]
        self._epochs = Epochs(len(nodes))
        self._process = os.getpid()
        self._current = 0
        self._is_closed = False
        self._clock_offset = 0.0

    def close(self) -> None:
        """Closes the idle connections, and refuses further attempts."""
        self._notice_fork()
        self._is_closed = True
        for node in range(len(self._nodes)):
            self._close_idle(node)

    def leave(self, node: int) -> None:
        """Turns to the next node, unless another thread has already left `node`."""
        with self._mutex:
            if self._current == node:
                self._current = (node + 1) % len(self._nodes)

    def is_outdated(self, stream: Reply) -> bool:
        """Whether a recovery has ended the epoch of an open stream."""
        self._epochs.refresh(self._ask_epoch, time.monotonic() + _PATIENCE_SECONDS)
        return self._epochs.has_ended(stream.epoch)

    def send(self, request: Request, deadline: float) -> Reply:
        """Repeats a request until it has a definite answer, or until the monotonic `deadline`."""
        self._notice_fork()
        key_offset = self._clock_offset
        key = _new_key(key_offset) if request.is_write else None
        patience, is_in_doubt, may_renew_key, refusals = _PATIENCE_SECONDS, False, request.is_write, 0
        error: TenonError = Unavailable("the timeout has passed before the request was sent")
        for failures in itertools.count():
            if not self._is_closed:
                self._epochs.refresh(self._ask_epoch, deadline)
            node, start = self._current, time.monotonic()
            if self._is_closed:
                error = Invalid("the client is closed")
            if self._is_closed or start >= deadline:
                break
            try:
                return self._attempt(node, request, key, min(patience, request.patience_max, deadline - start))
            except _Failure as failure:
                error, status, pause = failure.error, failure.status, failure.pause
            if status == http.HTTPStatus.PRECONDITION_FAILED:
                raise error  # This is also the outcome of all earlier attempts.
            is_in_doubt |= request.is_write and error.outcome is Outcome.UNKNOWN
            was_ahead = status == http.HTTPStatus.UNPROCESSABLE_ENTITY and key_offset > self._clock_offset
            if was_ahead and may_renew_key and not is_in_doubt:
                key, may_renew_key = _new_key(self._clock_offset), False
                continue
            refusals += isinstance(error, Denied)
            if status not in (None, *_PASSING_STATUSES) or refusals == len(self._nodes):
                break
            # A node that answers may wait for an election, and the next node may be the lost one.
            if status is None or (failures > 0 and status != http.HTTPStatus.TOO_MANY_REQUESTS):
                self.leave(node)
            if time.monotonic() - start > patience / 2:
                patience *= _PATIENCE_GROWTH
            elif status is None:
                self._epochs.doubt()
            pause = max(pause, pause_after(failures))
            if time.monotonic() + pause >= deadline:
                break
            time.sleep(pause)
        error.outcome = Outcome.UNKNOWN if is_in_doubt else Outcome.NOT_APPLIED
        raise error

    def _notice_fork(self) -> None:
        """A child must not read its parent's answers, nor wait for its parent's threads."""
        if self._process != os.getpid():
            self._mutex = threading.Lock()
            self._idle = [[] for _ in self._nodes]
            self._epochs = Epochs(len(self._nodes), self._epochs.newest)
            self._process = os.getpid()

    def _ask_epoch(self, node: int) -> bool:
        """Returns whether the node has answered. The first attempt can take a connection from before a restart."""
        for _ in range(2):
            with contextlib.suppress(_Failure):
                self._attempt(node, Request("GET", "/health/live"), None, _PATIENCE_SECONDS)
                return True
        return False

    def _attempt(self, node: int, request: Request, key: str | None, patience: float) -> Reply:
        target, body = _encoded(request, patience)
        target = self._nodes[node].path.rstrip("/") + target
        headers = self._headers | request.headers | ({"Idempotency-Key": key} if key else {})
        if self._epochs.newest:
            headers["Tenon-Epoch"] = str(self._epochs.newest)
        connection = self._connection(node, patience)
        reply, stream = Reply(node, time.monotonic()), connection.sock
        try:
            stream.settimeout(patience + request.wait + len(body) / _UPLOAD_BYTES_PER_SECOND_MIN)
            connection.request(request.method, target, body, headers)
            response = connection.getresponse()
            reply.epoch = self._epochs.note(response.getheader("Tenon-Epoch", ""))
            if response.getheader("Content-Type", "").startswith("text/event-stream"):
                reply.stream = response, stream
                return reply
            reply.json = _answer(response.status, response.read())
        except BaseException as cause:
            connection.close()
            if not isinstance(cause, OSError | http.client.HTTPException):
                raise
            self._close_idle(node)
            message = f"{self._nodes[node].netloc} has not answered: {cause}"
            raise _Failure(Unavailable(message, Outcome.UNKNOWN)) from cause
        self._give_back(node, connection)
        if self._epochs.has_ended(reply.epoch):
            message = f"a recovery has ended the epoch of {self._nodes[node].netloc}: remove it from the endpoints"
            raise _Failure(Unavailable(message, error_in(reply.json).outcome))
        # A starting node does not know the cluster's time.
        if response.status != http.HTTPStatus.SERVICE_UNAVAILABLE:
            self._set_clock(response.getheader("Date", ""))
        if reply.json["ok"]:
            return reply
        pause = reply.json.get("retryAfterMs", 0) / 1000
        raise _Failure(error_in(reply.json, request.body), response.status, pause)

    def _connection(self, node: int, patience: float) -> http.client.HTTPConnection:
        with self._mutex:
            while self._idle[node]:
                connection, idle_since = self._idle[node].pop()
                if time.monotonic() - idle_since < _IDLE_SECONDS_MAX:
                    return connection
                connection.close()
        url = self._nodes[node]
        connection = (
            http.client.HTTPSConnection(url.netloc, timeout=patience, context=self._tls)
            if url.scheme == "https"
            else http.client.HTTPConnection(url.netloc, timeout=patience)
        )
        try:
            connection.connect()
        except OSError as cause:
            connection.close()
            kind = Denied if isinstance(cause, ssl.SSLCertVerificationError) else Unavailable
            raise _Failure(kind(f"cannot connect to {url.netloc}: {cause}")) from cause
        return connection

    def _give_back(self, node: int, connection: http.client.HTTPConnection) -> None:
        with self._mutex:
            if connection.sock and len(self._idle[node]) < _IDLE_CONNECTIONS_MAX and not self._is_closed:
                self._idle[node].append((connection, time.monotonic()))
            else:
                connection.close()

    def _close_idle(self, node: int) -> None:
        with self._mutex:
            while self._idle[node]:
                self._idle[node].pop()[0].close()

    def _set_clock(self, date: str) -> None:
        """Keeps the time of new keys within the second that the header Date names."""
        if parts := email.utils.parsedate_tz(date):
            least = email.utils.mktime_tz(parts) - time.time()
            most = least + _CLOCK_LEAD_SECONDS_MAX
            self._clock_offset = min(max(self._clock_offset, least), most)


def _encoded(request: Request, patience: float) -> tuple[str, bytes]:
    """Returns the target and the body of an attempt."""
    limit = {"timeoutMs": milliseconds(patience * _NODE_SHARE)}
    if request.body is None:
        return f"{request.path}?{urllib.parse.urlencode(request.query | limit)}", b""
    body = json.dumps(request.body | limit, separators=(",", ":")).encode()
    if len(body) > _BODY_BYTES_MAX:
        raise TooLarge(f"the request has {len(body)} bytes, and may have {_BODY_BYTES_MAX}")
    return request.path, body


def _answer(status: int, body: bytes) -> Json:
    try:
        answer = json.loads(body)
    except ValueError:
        answer = None
    if isinstance(answer, dict) and (answer.get("ok") is True or "outcome" in answer):
        return {"ok": False} | answer
    raise http.client.HTTPException(f"the status {status} comes without Tenon's JSON")


def _new_key(clock_offset: float) -> str:
    """Returns an idempotency key with the cluster's time. Source: RFC 9562, section 5.7."""
    return f"{int((time.time() + clock_offset) * 1000):012x}7{uuid.uuid4().hex[13:]}"
