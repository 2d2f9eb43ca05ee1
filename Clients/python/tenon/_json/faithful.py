"""Refuses values that a reader would get back as other values.

JSON names no class. So in a field of the type `Deposit | Withdrawal`, a withdrawal would come back as a deposit.
"""

import contextlib
import dataclasses
import enum
import functools
import inspect
import json
from collections.abc import Callable
from typing import Any, NoReturn, get_type_hints

from .._errors import MalformedValue
from .reader import from_json, parsed
from .writer import Writer, labels, named, quoted


def _refuse_float(text: str) -> NoReturn:
    raise TypeError(f"the request contains the float {text}")


_sorted_json = json.JSONEncoder(sort_keys=True, ensure_ascii=False, separators=(",", ":")).encode
_refusing_floats = json.JSONDecoder(parse_float=_refuse_float, parse_constant=_refuse_float).decode
_SIMPLE_WRITERS: dict[type, Callable[[Any], str]] = {str: quoted, int: str, bool: json.dumps}


def to_json(value: object) -> bytes:
    """Returns the JSON of a value, for any call that takes a value.

    A value consists of dataclasses, dicts, lists, tuples, str, int, float, bool, None, Decimal, enums, UUID,
    datetime and bytes. A decimal keeps its digits. A datetime is rounded to milliseconds.
    Raises `TypeError` if `from_json` would refuse or change a field of a dataclass.
    """
    if text := _simple_json(value):
        return text.encode()
    text = _stored(value)
    _require_readable(value, text)
    return text.encode()


def request_json(request: object) -> bytes:
    """Returns the text of a request. It must never change, because stored receipts have its digest."""
    if text := _simple_json(request):
        return text.encode()
    with contextlib.suppress(TypeError):
        return _plain_request(request)
    text = Writer(is_request=True).text(request, depth=0)
    # Otherwise two different requests could have one digest.
    _require_readable(request)
    return text.encode()


def require_same(written: object, read: object, place: str) -> None:
    """Raises `TypeError` unless `read`, which comes from the JSON of `written`, has the same classes and numbers."""
    if type(written) is type(read) and type(read) in (str, int):
        return
    if isinstance(written, list | tuple) and isinstance(read, list | tuple):
        for item, other in zip(written, read, strict=False):
            require_same(item, other, f"an item of {place}")
    elif isinstance(written, dict) and isinstance(read, dict):
        # The reader keeps the order of the JSON, whose names are sorted.
        for (_, member), other in zip(sorted(named(written).items()), read.values(), strict=False):
            require_same(member, other, f"a member of {place}")
    elif type(written) is not type(read):
        # The type `object` reads the plain JSON.
        if read != written and read != parsed(_stored(written)):
            kinds = f"the type {type(written).__name__}, but would be read back as {type(read).__name__}"
            raise TypeError(f"{place} has {kinds}: declare its exact type, or give each class a Literal field")
    elif dataclasses.is_dataclass(written):
        for field in dataclasses.fields(written):
            inner = f"{type(written).__name__}.{field.name}"
            require_same(getattr(written, field.name), getattr(read, field.name), inner)


def _plain_request(request: object) -> bytes:
    """Takes only the types of the module `json`. Unlike `Writer`, it sorts the integer keys of a dict by value."""
    text = _sorted_json(request)
    _refusing_floats(text)
    return text.replace("/", "\\/").encode()


def _stored(value: object) -> str:
    return Writer(is_request=False).text(value, depth=0)


def _require_readable(value: object, text: str | None = None) -> None:
    """Reads each outermost dataclass back. `text` is the JSON of the value, if the caller has it."""
    if isinstance(value, list | tuple | dict):
        for part in value.values() if isinstance(value, dict) else value:
            _require_readable(part)
    elif dataclasses.is_dataclass(value) and not _simple_json(value):
        name = type(value).__name__
        try:
            read = from_json(text or _stored(value), type(value))
        except (MalformedValue, NameError, TypeError) as cause:
            raise TypeError(f"a {name} could not be read back from its JSON: {cause}") from cause
        require_same(value, read, name)


def _simple_json(value: object) -> str | None:
    """Writes a dataclass that has only texts, integers and bools of their declared types, which JSON cannot change."""
    kind: type = type(value)
    parts = []
    for name, label, declared in _simple_fields(kind):
        if type(part := getattr(value, name)) is not declared:
            return None
        parts.append(label + _SIMPLE_WRITERS[declared](part))
    return f"{{{','.join(parts)}}}" if parts else None


@functools.lru_cache(maxsize=1024)
def _simple_fields(kind: type) -> list[tuple[str, str, type]]:
    """Returns names, labels and types. Returns no fields if any has another type, or if the class does more."""
    if not dataclasses.is_dataclass(kind) or issubclass(kind, enum.Enum | list | tuple | dict | str | int | float):
        return []
    try:
        declared = get_type_hints(kind)
        names = {field.name for field in dataclasses.fields(kind)}
        only_stores = inspect.signature(kind).parameters.keys() == names and not hasattr(kind, "__post_init__")
    except (NameError, TypeError, ValueError):
        return []
    fields = [(name, label, declared[name]) for name, label in labels(kind)]
    return fields if only_stores and all(each in (str, int, bool) for _, _, each in fields) else []
