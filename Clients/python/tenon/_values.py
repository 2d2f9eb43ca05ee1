"""Keys, values, ranges and conditions, and their forms in JSON."""

import binascii
import contextlib
import math
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Self, TypeAlias, TypeVar, overload

from ._errors import KINDS, ConditionFailed, KeyReused, MalformedValue, Outcome, TenonError
from ._json.reader import from_json
from ._tuples import Part, pack, unpack

Data: TypeAlias = str | bytes | tuple[Part, ...]
"""A key or a value. Text is stored as UTF-8, and a tuple as the bytes of `pack`."""
Json: TypeAlias = dict[str, Any]
Value = TypeVar("Value")

INT_MIN, INT_MAX = -(1 << 63), (1 << 63) - 1


def to_bytes(data: Data) -> bytes:
    """Returns the bytes that Tenon stores."""
    if isinstance(data, bytes):
        return data
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, tuple):
        return pack(data)
    raise TypeError(f"a key or a value is str, bytes or tuple, not {type(data).__name__}")


def to_keys(keys: Iterable[Data]) -> list[bytes]:
    """Returns the bytes of several keys. A single text would be read as one key for each character."""
    if isinstance(keys, str):
        raise TypeError("expected several keys, not one text: pass a list, or call get")
    return [to_bytes(key) for key in keys]


def to_base64(data: Data) -> str:
    """Returns the form of bytes in a request."""
    return binascii.b2a_base64(data if type(data) is bytes else to_bytes(data), newline=False).decode()


def bytes_in(answer: Json, name: str) -> bytes:
    """Returns a field that is text, or base64 under the name with the suffix 64."""
    text: str | None = answer.get(name)
    return binascii.a2b_base64(answer[name + "64"]) if text is None else text.encode()


def has_bytes(answer: Json, name: str) -> bool:
    """Whether `bytes_in` finds a field."""
    return answer.get(name + "64") is not None or answer.get(name) is not None


def described(key: bytes) -> str:
    """Returns a key for a message: as a tuple if it begins like one, and otherwise as bytes."""
    if key < b" ":
        with contextlib.suppress(MalformedValue):
            return repr(unpack(key))
    return repr(key)


def milliseconds(seconds: float) -> int:
    """Rounds up, so that a short time stays positive."""
    if isinstance(seconds, timedelta):
        raise TypeError("this time is a number of seconds, not a timedelta: pass its total_seconds()")
    return math.ceil(seconds * 1000)


@dataclass(frozen=True, init=False)
class Item:
    """A key with its value. A value that the running transaction has written has the version 0."""

    key: bytes
    value: bytes
    version: int

    def __init__(self, key: bytes, value: bytes, version: int) -> None:
        # The usual constructor of a frozen dataclass would take most of the time of a scan.
        fields = self.__dict__
        fields["key"] = key
        fields["value"] = value
        fields["version"] = version

    @property
    def text(self) -> str:
        """The value, decoded from UTF-8."""
        return self.value.decode()

    @overload
    def decoded(self, kind: type[Value]) -> Value: ...
    @overload
    def decoded(self, kind: object) -> Any: ...
    def decoded(self, kind: object) -> Any:
        """Returns the value, read from JSON as by `from_json`."""
        return from_json(self.value, kind)


@dataclass(frozen=True)
class Page:
    """A page of a list. The cursor `next` never expires, and is None on the last page."""

    items: list[Item]
    next: str | None


@dataclass(frozen=True)
class Range:
    """The keys from `start` up to `end`, which is not included. By default, all keys."""

    start: bytes = b""
    end: bytes | None = None

    @classmethod
    def between(cls, start: Data, end: Data | None) -> Self:
        """Returns the range between two keys of any type."""
        return cls(to_bytes(start), None if end is None else to_bytes(end))

    @classmethod
    def prefix(cls, prefix: Data) -> Self:
        """Returns the keys that begin with these bytes, or for a tuple with these whole parts."""
        start = to_bytes(prefix)
        if isinstance(prefix, tuple):
            return cls(start, start + b"\xff")
        stem = start.rstrip(b"\xff")
        return cls(start, stem[:-1] + bytes([stem[-1] + 1]) if stem else None)

    @classmethod
    def only(cls, key: Data) -> Self:
        """Returns the range of a single key."""
        return cls(to_bytes(key), to_bytes(key) + b"\0")

    def __contains__(self, key: bytes) -> bool:
        return self.start <= key and (self.end is None or key < self.end)


ALL = Range()


def require_range(keys: object) -> None:
    """A key alone could mean itself or a prefix, so no call guesses."""
    if not isinstance(keys, Range):
        remedy = "use Range.prefix, Range.only, Range.between, or the records of a table"
        raise TypeError(f"a {type(keys).__name__} is no Range: {remedy}")


@dataclass(frozen=True)
class Condition:
    """The state that a key must have for a write. Set exactly one field."""

    absent: bool = False
    version: int | None = None
    value: Data | None = None

    def __post_init__(self) -> None:
        if self.absent + (self.version is not None) + (self.value is not None) != 1:
            raise ValueError("a condition has exactly one of absent, version and value")


def condition_json(condition: Condition) -> Json:
    """Returns the fields of a condition."""
    if condition.value is not None:
        return {"value64": to_base64(condition.value)}
    return {"absent": True} if condition.absent else {"version": str(condition.version)}


def range_json(keys: Range) -> Json:
    """Returns the fields of a range."""
    end = {} if keys.end is None else {"to64": to_base64(keys.end)}
    return {"from64": to_base64(keys.start)} | end


def range_in(fields: Json) -> Range:
    """Returns the range with the fields `from` and `to`."""
    start = bytes_in(fields, "from") if has_bytes(fields, "from") else b""
    return Range(start, bytes_in(fields, "to") if has_bytes(fields, "to") else None)


def lifetime_json(expires_in: float | None) -> Json:
    """Returns the field of a TTL, or no field."""
    return {} if expires_in is None else {"expiresInMs": milliseconds(expires_in)}


def step_json(op: str, key: Data, expires_in: float | None = None, **fields: object) -> Json:
    """Returns an operation on one key, as a request or as a step."""
    step = {"op": op, "key64": to_base64(key), **fields}
    return step if expires_in is None else step | lifetime_json(expires_in)


def amount_json(amount: int, bounds: tuple[int, int]) -> Json:
    """Returns the fields of an addition or an adjustment. It omits the default bounds."""
    minimum, maximum = bounds
    fields = {"amount": _whole(amount, "amount")}
    if minimum is not INT_MIN:
        fields["min"] = _whole(minimum, "minimum")
    if maximum is not INT_MAX:
        fields["max"] = _whole(maximum, "maximum")
    return fields


def _whole(number: int, name: str) -> int:
    if not isinstance(number, int) or isinstance(number, bool):
        remedy = "count money in whole minor units, such as 10050 cents for 100.50"
        raise TypeError(f"the {name} must be an int, not a {type(number).__name__}: {remedy}")
    return number


def addition_json(key: Data, amount: int, bounds: tuple[int, int], expires_in: float | None, keep_expiry: bool) -> Json:
    """Returns an addition, as a request or as a step."""
    keeping = {} if expires_in is None and keep_expiry else {"keepLifetime": keep_expiry}
    return step_json("add", key, expires_in) | amount_json(amount, bounds) | keeping


def item_in(answer: Json, key: bytes) -> Item | None:
    """Returns the value of an answer with the field `found`."""
    if not answer.get("found"):
        return None
    return Item(key, bytes_in(answer, "value"), int(answer["version"]))


def error_in(answer: Json, request: Json | None = None) -> TenonError:
    """Returns the error of a failed request."""
    outcome = Outcome.NOT_APPLIED if answer.get("outcome") == "notApplied" else Outcome.UNKNOWN
    kind, message = KINDS.get(answer.get("error", ""), TenonError), answer.get("message", "")
    message = message.replace("call buildIndexes", "call build_indexes")
    if kind in (ConditionFailed, KeyReused, MalformedValue) and request and "key64" in request:
        key = bytes_in(request, "key")
        return kind(message, outcome, key, item_in(answer, key))
    return kind(message, outcome, bytes_in(answer, "key") if has_bytes(answer, "key") else None)


def merged(ranges: list[Range]) -> list[Range]:
    """Returns the same keys as sorted ranges that neither touch nor overlap."""
    for keys in ranges:
        require_range(keys)
    result: list[Range] = []
    for keys in sorted(ranges, key=lambda each: each.start):
        if not result or (result[-1].end is not None and result[-1].end < keys.start):
            result.append(keys)
        elif not covers(result[-1:], keys):
            result[-1] = Range(result[-1].start, keys.end)
    return result


def covers(ranges: list[Range], keys: Range) -> bool:
    """Whether merged ranges contain all of `keys`."""
    return any(
        each.start <= keys.start and (each.end is None or (keys.end is not None and keys.end <= each.end))
        for each in ranges
    )
