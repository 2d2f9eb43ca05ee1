"""Sends one request to one node, and interprets its answer or its failure."""

import http.client
import json
import ssl
import time
import urllib.parse
from collections.abc import Callable
from dataclasses import dataclass, field

from ._clock import ClusterClock, Key, Times, refuses_key_as_ahead
from ._connection import Connection, Stream
from ._epochs import Epochs
from ._errors import Denied, Outcome, TenonError, TooLarge, Unavailable
from ._lifetime import Lifetime
from ._nodes import Node
from ._tls import TlsFiles, is_refusal
from ._values import Json, error_in, milliseconds

# A node gets this share of the patience, so that a live node answers before the client gives up.
_NODE_SHARE = 0.85
_UPLOAD_BYTES_PER_SECOND_MIN = 1 << 20
# A node may close the connection of a larger request, which would leave the outcome unknown.
_BODY_BYTES_MAX = 12 << 20


@dataclass
class Request:
    """A request with its query or its JSON body."""

    method: str
    path: str
    query: Json = field(default_factory=dict)
    body: Json | None = None
    headers: dict[str, str] = field(default_factory=dict)
    is_write: bool = False
    is_stream: bool = False
    wait: float = 0
    """The time for which the node may hold the request on purpose."""
    patience_max: float = 600
    """The longest silence of a node in one attempt."""
    is_wanted: Callable[[], bool] = lambda: True
    """Whether the caller still needs a further attempt."""


@dataclass
class Reply:
    """An answer: JSON, or the open stream of a watch. The JSON is empty unless it is Tenon's."""

    node: Node
    sent_at: float
    status: int
    epoch: int
    times: Times
    json: Json = field(default_factory=dict)
    stream: tuple[Stream, Connection] | None = None


@dataclass
class Failure(Exception):
    """A failed attempt. The status is None unless a node of the newest epoch has answered."""

    error: TenonError
    status: int | None = None
    pause: float = 0
    key_lead: float | None = None
    """The seconds by which the key was ahead, if the node has refused it for this reason."""
    is_silence: bool = False


_HEALTH = Request("GET", "/health/live")


@dataclass(frozen=True)
class Attempts:
    """Makes single attempts. Each method raises `Failure`, and waits for a silent node for `patience` seconds."""

    headers: dict[str, str]
    tls: TlsFiles | None
    clock: ClusterClock
    epochs: Epochs
    lifetime: Lifetime

    def run(self, node: Node, request: Request, key: Key | None, patience: float) -> Reply:
        """Returns a successful answer."""
        reply = self._exchange(node, request, key, patience)
        if not (reply.json or reply.stream):
            raise Failure(Unavailable(f"the status {reply.status} of {node} lacks Tenon's JSON", Outcome.UNKNOWN))
        if reply.json and self.epochs.has_ended(reply.epoch):
            message = f"a recovery has ended the epoch of {node}: remove it from the endpoints"
            raise Failure(Unavailable(message, error_in(reply.json).outcome))
        if reply.stream or reply.json["ok"]:
            return reply
        failure = Failure(error_in(reply.json, request.body), reply.status, reply.json.get("retryAfterMs", 0) / 1000)
        if key and refuses_key_as_ahead(reply.json):
            self.clock.set_back(reply.times)
            failure.key_lead = key.time - self.clock.now()
        raise failure

    def prepare_write(self, node: Node, patience: float) -> None:
        """Sends a request without an effect, if a write would otherwise risk a needless doubt.

        The first key needs the cluster's time. And in TLS 1.3, only an answer shows that the node has
        accepted the certificate: its alert can get lost when it closes the connection.
        """
        tls = self._context(node)
        if self.clock.is_set and (tls is None or node.has_idle(tls)):
            return
        try:
            reply = self._exchange(node, _HEALTH, None, patience)
            # A proxy need not pass this path on, so its own answer counts.
            if reply.json and reply.status == http.HTTPStatus.SERVICE_UNAVAILABLE:
                raise Failure(error_in(reply.json))
        except Failure as failure:
            failure.error.outcome = Outcome.NOT_APPLIED
            raise

    def ask_health(self, node: Node, patience: float) -> bool:
        """Returns whether the node lives, and notes its epoch and its time."""
        return bool(self._exchange(node, _HEALTH, None, patience).json.get("ok"))

    def _exchange(self, node: Node, request: Request, key: Key | None, patience: float) -> Reply:
        target, body = _encoded(request, patience)
        headers = self.headers | request.headers | ({"Idempotency-Key": key.text} if key else {})
        if self.epochs.newest:
            headers["Tenon-Epoch"] = str(self.epochs.newest)
        tls = self._context(node)
        connection = node.take_idle(tls) or self._connect(node, tls, patience)
        connection.response_class = Stream if request.is_stream else http.client.HTTPResponse
        sent_at, asked_at, response = time.monotonic(), self.clock.now(), None
        try:
            connection.allow_silence(patience + request.wait + len(body) / _UPLOAD_BYTES_PER_SECOND_MIN)
            connection.request(request.method, node.endpoint.url.path.rstrip("/") + target, body, headers)
            response = connection.getresponse()
            epoch = self.epochs.note(response.getheader("Tenon-Epoch", ""))
            times = Times(response.getheader("Tenon-Time", ""), response.getheader("Date", ""))
            if not self.epochs.has_ended(epoch):
                self.clock.note(response.status, times, asked_at)
            reply = Reply(node, sent_at, response.status, epoch, times)
            if isinstance(response, Stream) and response.getheader("Content-Type", "").startswith("text/event-stream"):
                reply.stream = response, connection
                return reply
            reply.json = _answer(response.read())
        except BaseException as cause:
            if response:
                response.close()
            connection.close()
            if not isinstance(cause, OSError | http.client.HTTPException):
                raise
            node.close_idle()
            raise _failure(f"{node} has not answered", cause, Outcome.UNKNOWN) from cause
        node.give_back(connection)
        return reply

    def _context(self, node: Node) -> ssl.SSLContext | None:
        return self.tls.context() if self.tls and node.endpoint.has_tls else None

    def _connect(self, node: Node, tls: ssl.SSLContext | None, patience: float) -> Connection:
        connection = self.lifetime.adopt(Connection(node.endpoint, tls), Connection.abort)
        try:
            connection.open(node.address or node.endpoint.look_up()[0], patience)
        except BaseException as cause:
            connection.close()
            if not isinstance(cause, OSError):
                raise
            raise _failure(f"cannot connect to {node}", cause, Outcome.NOT_APPLIED) from cause
        return connection


def _failure(message: str, cause: BaseException, outcome: Outcome) -> Failure:
    # A refused certificate ends the handshake, so the node has read no request.
    if is_refusal(cause):
        return Failure(Denied(f"{message}, because a certificate was refused: {cause}"))
    return Failure(Unavailable(f"{message}: {cause}", outcome), is_silence=isinstance(cause, TimeoutError))


def _encoded(request: Request, patience: float) -> tuple[str, bytes]:
    """Returns the target and the body of an attempt."""
    limit = {"timeoutMs": milliseconds(patience * _NODE_SHARE)}
    if request.body is None:
        return f"{request.path}?{urllib.parse.urlencode(request.query | limit)}", b""
    body = json.dumps(request.body | limit, separators=(",", ":")).encode()
    if len(body) > _BODY_BYTES_MAX:
        raise TooLarge(f"the request has {len(body)} bytes, and may have {_BODY_BYTES_MAX}")
    return request.path, body


def _answer(body: bytes) -> Json:
    try:
        answer = json.loads(body)
    except ValueError:
        return {}
    is_tenons = isinstance(answer, dict) and (answer.get("ok") is True or "outcome" in answer)
    return {"ok": False} | answer if is_tenons else {}
