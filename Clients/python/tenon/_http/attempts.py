"""Encodes attempts as requests of HTTP/1.1."""

import json
import urllib.parse

from .._core.link import Attempt, Endpoint, Request, Route
from .._errors import TooLarge
from .._values import Json, milliseconds, step_json, to_base64

# A node may close the connection of a larger request, which would leave the outcome unknown.
_BODY_BYTES_MAX = 12 << 20
# Proxies usually refuse headers from 8 KiB on.
_HEADER_BYTES_MAX = 4 << 10
_OPERATIONS = Route.OPERATION, Route.GET, Route.PUT, Route.LEASE
_LOCK_METHODS = {Route.ACQUIRE: "POST", Route.RENEW: "PUT", Route.RELEASE: "DELETE"}
compact_json = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode


class Encoder:
    """The requests for one endpoint."""

    def __init__(self, endpoint: Endpoint, token: str) -> None:
        self._prefix = urllib.parse.quote(endpoint.url.path.rstrip("/"), safe="/%:@!$&'()*+,;=")
        login = f"Host: {_host(endpoint)}\r\nAuthorization: Bearer {token}\r\n"
        self._headers = f"{login}Accept-Encoding: identity\r\nContent-Type: application/json\r\n"
        upgrade = "Connection: Upgrade\r\nUpgrade: tenon-frames\r\n"
        self.upgrade = f"GET {self._prefix}/v1/frames HTTP/1.1\r\n{login}{upgrade}\r\n".encode()
        """The request that turns a connection to frames."""

    def encode(self, attempt: Attempt) -> bytes:
        """Returns the head and the body."""
        request = attempt.request
        fields = _fields(request) | {"timeoutMs": milliseconds(attempt.timeout())}
        body = ""
        if request.route in _OPERATIONS:
            start = f"POST {self._prefix}/v1/op"
            fields["keyspace"] = request.keyspace
            body = compact_json(fields)
        elif request.route is Route.HEALTH:
            start = f"GET {self._prefix}/health/live?{_query(fields)}"
        elif request.route is Route.WATCH:
            if _has_long_position(attempt):
                body = compact_json({"after": request.position})
            start = f"{'POST' if body else 'GET'} {self._prefix}/v1/watch/{_quoted(request.keyspace)}?{_query(fields)}"
        else:
            path = f"/v1/lock/{_quoted(request.keyspace)}/{_quoted(request.key)}"
            start = f"{_LOCK_METHODS[request.route]} {self._prefix}{path}?{_query(fields)}"
        # The body is ASCII, so each character is a byte.
        if len(body) > _BODY_BYTES_MAX:
            raise TooLarge(f"the request has {len(body)} bytes, and may have {_BODY_BYTES_MAX}")
        headers = self._headers + _own_headers(attempt)
        return f"{start} HTTP/1.1\r\n{headers}Content-Length: {len(body)}\r\n\r\n{body}".encode()


def _fields(request: Request) -> Json:
    if request.route is Route.GET:
        return {"op": "getMany", "keys64": [to_base64(request.key)]}
    if request.route is Route.PUT:
        return step_json("put", request.key, value64=to_base64(request.value))
    return request.fields


def _has_long_position(attempt: Attempt) -> bool:
    return len(attempt.request.position or "") > _HEADER_BYTES_MAX


def _own_headers(attempt: Attempt) -> str:
    headers = ""
    if attempt.key:
        headers += f"Idempotency-Key: {attempt.key.uuid.hex()}\r\n"
    if attempt.epoch:
        headers += f"Tenon-Epoch: {attempt.epoch}\r\n"
    if (position := attempt.request.position) and not _has_long_position(attempt):
        if not position.isprintable():
            raise ValueError("the position has a character that no position has")
        headers += f"Last-Event-ID: {position}\r\n"
    return headers


def _host(endpoint: Endpoint) -> str:
    host = endpoint.host if endpoint.host.isascii() else endpoint.host.encode("idna").decode()
    if ":" in host:
        host = f"[{host.partition('%')[0]}]"
    return host if endpoint.port == (443 if endpoint.has_tls else 80) else f"{host}:{endpoint.port}"


def _quoted(part: str | bytes) -> str:
    return urllib.parse.quote(part, safe="")


def _query(fields: Json) -> str:
    spelled = {name: compact_json(value) if isinstance(value, bool) else value for name, value in fields.items()}
    return urllib.parse.urlencode(spelled)
