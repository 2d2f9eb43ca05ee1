"""Encodes attempts as frames, and decodes their answers."""

import io
import struct

from .._core.link import Answer, Attempt, Hint, Route
from .._errors import TooLarge
from .._http.attempts import compact_json
from .._http.link import json_in
from .._http.reader import BODY_BYTES_MAX, BadAnswer
from .._values import Item, Json

NAME_BYTES_MAX = 255
ID_MAX = (1 << 32) - 1

_REQUEST_BYTES_MAX = 12 << 20
_TIMEOUT_MS_MAX = 600_000
# The key of a JSON request only asks for a hint, and the start of a range can have any length.
_NEAR_BYTES_MAX = 1024
_NO_KEY = bytes(16)
_PING, _JSON, _GET, _PUT = range(4)
_JSON_FORM, _VALUE_FORM, _ROWS_FORM = range(3)
_KINDS = {Route.HEALTH: _PING, Route.OPERATION: _JSON, Route.LEASE: _JSON, Route.GET: _GET, Route.PUT: _PUT}
ROUTES = frozenset(_KINDS)
"""The requests that frames can carry."""

_REQUEST = struct.Struct(">IIBIQ16sBI")
_ANSWER = struct.Struct(">IIHBQQI")
_START = struct.Struct(">II")
_HINT = struct.Struct(">QI")
_VERSION = struct.Struct(">Q")
_COUNT = struct.Struct(">I")
_SUCCESS: Json = {"ok": True}


def encode(attempt: Attempt, id: int) -> bytes:
    """Returns the frame of an attempt, or raises `TooLarge`."""
    request, idempotency_key, epoch, _ = attempt
    kind = _KINDS[request.route]
    name = request.keyspace.encode()
    key = request.key
    body = request.value
    if kind == _JSON:
        key = key[:_NEAR_BYTES_MAX]
        body = compact_json(request.fields).encode()
    length = _REQUEST.size - 4 + len(name) + len(key) + len(body)
    if length > _REQUEST_BYTES_MAX:
        raise TooLarge(f"the request has {length} bytes, and may have {_REQUEST_BYTES_MAX}")
    timeout_ms = min(int(attempt.timeout() * 1000) + 1, _TIMEOUT_MS_MAX)
    uuid = idempotency_key.uuid if idempotency_key else _NO_KEY
    return b"".join((_REQUEST.pack(length, id, kind, timeout_ms, epoch, uuid, len(name), len(key)), name, key, body))


class Splitter:
    """Cuts the bytes of a connection into frames."""

    def __init__(self) -> None:
        self.incomplete_id = 0
        """The ID of the frame whose bytes are arriving, or 0."""
        self._pieces: list[bytes] = []
        self._missing = 0

    def feed(self, piece: bytes) -> list[tuple[int, bytes]]:
        """Returns the complete frames with their IDs. Raises `BadAnswer`."""
        if self._pieces:
            self._pieces.append(piece)
            self._missing -= len(piece)
            if self._missing > 0:
                return []
            piece = b"".join(self._pieces)
            self._pieces = []
            self.incomplete_id = 0
        frames = []
        start = 0
        size = len(piece)
        while start < size:
            end = start + _START.size
            if end <= size:
                length, id = _START.unpack_from(piece, start)
                if not _ANSWER.size - 4 <= length <= BODY_BYTES_MAX:
                    raise BadAnswer(f"a frame of the answers has the impossible length {length}")
                end = start + 4 + length
                if end <= size:
                    frames.append((id, piece[start:end]))
                    start = end
                    continue
                self.incomplete_id = id
            self._pieces = [piece[start:]]
            self._missing = end - size
            break
        return frames


def decode(frame: bytes) -> Answer:
    """Returns the answer in a whole frame, or raises `BadAnswer`."""
    try:
        _, _, status, form, epoch, time_ms, hint_bytes = _ANSWER.unpack_from(frame)
        body = _ANSWER.size + hint_bytes
        hint = _hint(frame[_ANSWER.size : body]) if hint_bytes else None
        if form == _VALUE_FORM:
            (version,) = _VERSION.unpack_from(frame, body)
            return Answer(status, epoch, time_ms / 1000, _SUCCESS, hint, version, frame[body + _VERSION.size :])
        if form == _JSON_FORM:
            return Answer(status, epoch, time_ms / 1000, json_in(frame[body:]), hint)
        if form == _ROWS_FORM:
            fields, rows = _rows(frame, body)
            return Answer(status, epoch, time_ms / 1000, fields, hint, rows=rows)
    except struct.error as cause:
        raise BadAnswer("the frame of the answer ends too early") from cause
    raise BadAnswer(f"the answer has the unknown form {form}")


def _hint(data: bytes) -> Hint | None:
    leader, start_bytes = _HINT.unpack_from(data)
    border = _HINT.size + start_bytes
    hint = Hint(leader, data[_HINT.size : border], data[border:])
    return hint if hint.start < hint.end or not hint.end else None


def _rows(frame: bytes, start: int) -> tuple[Json, list[Item]]:
    source = io.BytesIO(frame)
    source.seek(start)
    fields = json_in(source.read(_COUNT.unpack(source.read(4))[0]))
    (count,) = _COUNT.unpack(source.read(4))
    versions = struct.unpack(f">{count}Q", source.read(8 * count))
    lengths = struct.unpack(f">{2 * count}I", source.read(8 * count))
    if sum(lengths) != len(frame) - source.tell():
        raise BadAnswer("the rows of the answer do not have their stated lengths")
    # Keys and values alternate, so each item takes the next two parts.
    parts = map(source.read, lengths)
    return fields, list(map(Item, parts, parts, versions))
