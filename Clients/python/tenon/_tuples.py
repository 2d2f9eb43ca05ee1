"""Keys of several parts, whose bytes have the order of the parts.

Source: design/tuple.md of FoundationDB.
"""

import re
import struct
from dataclasses import dataclass
from typing import TypeAlias
from uuid import UUID

from ._errors import MalformedValue


@dataclass(frozen=True, order=True)
class Stamp:
    """The end of an appended key: the version of its commit, and a tie-breaker."""

    version: int
    tie_breaker: int


Part: TypeAlias = "bytes | str | tuple[Part, ...] | int | float | bool | UUID | Stamp | None"

_BYTES, _TEXT, _TUPLE, _ZERO, _DOUBLE = 0x01, 0x02, 0x05, 0x14, 0x21
_FALSE, _TRUE, _UUID, _STAMP = 0x26, 0x27, 0x30, 0x33
# An integer with this number of bytes or more states its length in a further byte.
_LONG = 9
_DEPTH_MAX = 8
_TEXT_START = bytes([_TEXT])
_ESCAPED_ZERO = b"\0\xff"
_END = re.compile(b"\0(?!\xff)")


def pack(parts: tuple[Part, ...]) -> bytes:
    """Returns the bytes of a tuple. Integers have at most 128 bits, with their sign."""
    return b"".join(map(_encode, parts))


def unpack(key: bytes) -> tuple[Part, ...]:
    """Returns the parts of a key. Raises `MalformedValue` if the key is no tuple."""
    try:
        parts = _Reader(key).parts(depth=0)
        # Each tuple has one encoding, so this also finds keys that end too early.
        if pack(parts) == key:
            return parts
    except (ValueError, IndexError, struct.error):
        pass
    raise MalformedValue(f"the key {key!r} is not a tuple")


def _encode(part: Part) -> bytes:
    if isinstance(part, str):
        return _TEXT_START + part.encode().replace(b"\0", _ESCAPED_ZERO) + b"\0"
    match part:
        case None:
            return b"\0"
        case bytes():
            return b"%c%b\0" % (_BYTES, part.replace(b"\0", _ESCAPED_ZERO))
        case tuple():
            inner = b"".join(_ESCAPED_ZERO if each is None else _encode(each) for each in part)
            return b"%c%b\0" % (_TUPLE, inner)
        case bool():
            return bytes([_TRUE if part else _FALSE])
        case int():
            return _encode_integer(part)
        case float():
            bits = struct.pack(">d", part)
            return bytes([_DOUBLE]) + (_inverted(bits) if bits[0] & 0x80 else _other_sign(bits))
        case UUID():
            return bytes([_UUID]) + part.bytes
        case Stamp():
            return struct.pack(">BQI", _STAMP, part.version, part.tie_breaker)
    raise TypeError(f"a {type(part).__name__} cannot be a part of a key")


def _encode_integer(number: int) -> bytes:
    count = (number.bit_length() + 7) // 8
    if number >= 0 and count < _LONG:
        return b"%c%b" % (_ZERO + count, number.to_bytes(count))
    if not -(1 << 127) <= number < 1 << 127:
        raise ValueError(f"the integer {number} of a key has more than 128 bits")
    body = (bytes([count]) if count >= _LONG else b"") + abs(number).to_bytes(count)
    step = min(count, _LONG)
    return bytes([_ZERO - step]) + _inverted(body) if number < 0 else bytes([_ZERO + step]) + body


def _inverted(data: bytes) -> bytes:
    return bytes(byte ^ 0xFF for byte in data)


def _other_sign(data: bytes) -> bytes:
    return bytes([data[0] ^ 0x80]) + data[1:]


class _Reader:
    def __init__(self, key: bytes) -> None:
        self._rest = key

    def parts(self, depth: int) -> tuple[Part, ...]:
        parts = []
        while self._rest:
            code = self._take(1)[0]
            if code == 0 and depth > 0:
                if not self._rest.startswith(b"\xff"):
                    break
                self._take(1)
            parts.append(self._part(code, depth))
        return tuple(parts)

    def _part(self, code: int, depth: int) -> Part:
        if code == 0:
            return None
        if code in (_BYTES, _TEXT):
            body, self._rest = _END.split(self._rest, maxsplit=1)
            body = body.replace(_ESCAPED_ZERO, b"\0")
            return body if code == _BYTES else body.decode()
        if code == _TUPLE and depth < _DEPTH_MAX:
            return self.parts(depth + 1)
        if abs(code - _ZERO) <= _LONG:
            return self._integer(abs(code - _ZERO), is_negative=code < _ZERO)
        if code == _DOUBLE:
            bits = self._take(8)
            bits = _other_sign(bits) if bits[0] & 0x80 else _inverted(bits)
            return float(struct.unpack(">d", bits)[0])
        if code in (_FALSE, _TRUE):
            return code == _TRUE
        if code == _UUID:
            return UUID(bytes=self._take(16))
        if code == _STAMP:
            return Stamp(*struct.unpack(">QI", self._take(12)))
        raise ValueError(code)

    def _integer(self, count: int, is_negative: bool) -> int:
        if count == _LONG:
            count = self._take(1)[0] ^ (0xFF if is_negative else 0)
        body = self._take(count)
        return -int.from_bytes(_inverted(body)) if is_negative else int.from_bytes(body)

    def _take(self, count: int) -> bytes:
        taken, self._rest = self._rest[:count], self._rest[count:]
        return taken
