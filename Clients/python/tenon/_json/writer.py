"""Writes values as Swift's JSONEncoder does with sorted keys.

Stored receipts contain the digests of requests. So the text of a request must never change.
"""

import base64
import dataclasses
import enum
import functools
import json
from datetime import date, datetime
from decimal import Decimal
from typing import Any
from uuid import UUID

from .scalars import decimal_text, instant_text

# Each level takes three of Python's 1,000 frames.
_DEPTH_MAX = 200
_plain = json.JSONEncoder(ensure_ascii=False, allow_nan=False).encode


@dataclasses.dataclass(frozen=True)
class Writer:
    """Writes stored values, or the requests of `once`."""

    is_request: bool

    def text(self, value: object, depth: int) -> str:
        """Returns the JSON of a value that lies `depth` levels deep."""
        if type(value) is str:
            return quoted(value)
        if type(value) is int:
            return str(value)
        if depth > _DEPTH_MAX:
            raise ValueError(f"the value is more than {_DEPTH_MAX} levels deep: check whether it contains itself")
        match value:
            case enum.Enum():
                return self.text(value.value, depth + 1)
            case list() | tuple():
                return f"[{','.join([self.text(item, depth + 1) for item in value])}]"
            case dict():
                return self._object(named(value), depth)
        if dataclasses.is_dataclass(value) and not isinstance(value, type):
            return self._dataclass(value, depth)
        return self._scalar(value)

    def _dataclass(self, value: object, depth: int) -> str:
        # Swift omits nil, so a new optional field changes no earlier request.
        # A stored value keeps None, because a reader would replace a missing field with its default.
        kind: type = type(value)
        parts = [
            label + self.text(part, depth + 1)
            for name, label in labels(kind)
            if (part := getattr(value, name)) is not None or not self.is_request
        ]
        return f"{{{','.join(parts)}}}"

    def _object(self, members: dict[str, object], depth: int) -> str:
        parts = [f"{quoted(name)}:{self.text(members[name], depth + 1)}" for name in sorted(members)]
        return f"{{{','.join(parts)}}}"

    def _scalar(self, value: object) -> str:
        match value:
            case str():
                return quoted(value)
            case float() if self.is_request:
                raise TypeError(f"the request contains the float {value}: give a Decimal, an integer or a string")
            case None | int() | float():
                return _plain(value)
            case Decimal():
                # Swift's Decimal has no scale, so 30.50 and 30.5 must be the same request.
                return decimal_text(value, keeps_scale=not self.is_request)
            case UUID():
                return quoted(str(value).upper())
            case datetime():
                return quoted(instant_text(value))
            case date():
                raise TypeError(f"the date {value} is no instant: use a datetime with a time zone, or a string")
            case bytes():
                return quoted(base64.b64encode(value).decode())
        raise TypeError(f"a {type(value).__name__} has no JSON: use a dataclass, a dict, a list or a string")


@functools.lru_cache(maxsize=1024)
def labels(kind: type) -> list[tuple[str, str]]:
    """Returns the sorted fields of a dataclass, each with the JSON that precedes its value."""
    return sorted((field.name, f"{quoted(field.name)}:") for field in dataclasses.fields(kind))


def quoted(text: str) -> str:
    """Returns the JSON of a text."""
    return json.encoder.encode_basestring(text).replace("/", "\\/")


def named(members: dict[Any, object]) -> dict[str, object]:
    """Returns the members of a dict by their names in JSON."""
    result = {_name(key): value for key, value in members.items()}
    if len(result) != len(members):
        raise TypeError("two keys of a dict have the same text")
    return result


def _name(key: object) -> str:
    if isinstance(key, str):
        return key
    if key is None or isinstance(key, int | float):
        return _plain(key)
    raise TypeError(f"a {type(key).__name__} cannot be a key in JSON: use a string")
