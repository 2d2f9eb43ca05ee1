"""Reads JSON into the types that annotations name."""

import base64
import dataclasses
import enum
import functools
import json
import math
import types
import typing
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from decimal import Decimal
from typing import Any, TypeVar, overload
from uuid import UUID

from .._errors import MalformedValue
from .scalars import checked, instant_from_seconds, instant_from_text

Value = TypeVar("Value")


@overload
def from_json(data: bytes | str, kind: type[Value]) -> Value: ...
@overload
def from_json(data: bytes | str, kind: object) -> Any: ...
def from_json(data: bytes | str, kind: object) -> Any:
    """Returns JSON as a type of `to_json`, such as `Account`, `list[Decimal]` or `Account | None`.

    A missing field gets its default, or else None. An unknown field is ignored. With the type `object`,
    a fraction becomes a Decimal. Raises `MalformedValue` if the JSON does not fit the type.
    """
    return converted(parsed(data), kind)


def parsed(data: bytes | str) -> Any:
    """Returns the dicts, lists and scalars of JSON, with exact fractions."""
    try:
        return _decode(data if isinstance(data, str) else data.decode(json.detect_encoding(data), "surrogatepass"))
    except (ValueError, ArithmeticError, RecursionError) as cause:
        raise MalformedValue("the value is not JSON, or exceeds its limits") from cause


def converted(part: object, kind: object) -> Any:
    """Returns a result of `parsed` as a type."""
    try:
        return _read(part, kind, "the value")
    except RecursionError:
        raise MalformedValue("the value is nested too deeply") from None


def type_name(kind: object) -> str:
    """Returns a type for a message."""
    return kind.__name__ if isinstance(kind, type) else str(kind)


def _refuse(text: str) -> None:
    raise ValueError(f"JSON has no {text}")


_decode = json.JSONDecoder(parse_float=lambda text: checked(Decimal(text)), parse_constant=_refuse).decode


def _integer(number: Decimal) -> int:
    if number != int(number):
        raise ValueError("the number has a fraction")
    return int(number)


def _float(number: Decimal) -> float:
    if math.isinf(float(number)):
        raise ValueError("the number is too large")
    return float(number)


_FROM_NUMBER: dict[object, Callable[[Decimal], object]] = {
    Decimal: Decimal,
    int: _integer,
    float: _float,
    datetime: instant_from_seconds,
}
_FROM_TEXT: dict[object, Callable[[str], object]] = {
    str: str,
    UUID: UUID,
    datetime: instant_from_text,
    bytes: lambda text: base64.b64decode(text, validate=True),
}
_SCALARS = *_FROM_NUMBER, *_FROM_TEXT, bool, types.NoneType


def _read(part: Any, kind: Any, place: str) -> Any:
    """`place` names the part in errors. They omit its content, which can be confidential."""
    if type(part) is kind and kind in (str, int, bool):
        return part
    origin = typing.get_origin(kind) or kind
    arguments = typing.get_args(kind)
    if kind in (object, Any):
        return part
    if kind in _SCALARS:
        return _scalar(part, kind, place)
    if isinstance(kind, typing.NewType):
        return _read(part, kind.__supertype__, place)
    if origin in (types.UnionType, typing.Union):
        return _first_fit(part, arguments, place)
    if origin in (list, tuple, Sequence):
        return _sequence(_required(part, list, place), origin, arguments, place)
    if origin in (dict, Mapping):
        return _mapping(_required(part, dict, place), arguments or (str, object), place)
    if origin is typing.Literal:
        return _choice(part, arguments, place)
    if isinstance(kind, enum.EnumType):
        return _built(kind, part, kind, place)
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        return _dataclass(_required(part, dict, place), kind, place)
    raise TypeError(f"{place} has the type {kind}, which cannot be read from JSON")


def _scalar(part: object, kind: type, place: str) -> object:
    if type(part) in (int, Decimal) and kind in _FROM_NUMBER:
        return _built(lambda number: _FROM_NUMBER[kind](Decimal(number)), part, kind, place)
    if isinstance(part, str) and kind in _FROM_TEXT:
        return _built(_FROM_TEXT[kind], part, kind, place)
    return _required(part, kind, place)


def _required(part: Any, kind: type, place: str) -> Any:
    if type(part) is not kind:
        raise MalformedValue(f"{place} is {'missing, or ' if part is None else ''}no {kind.__name__}")
    return part


def _built(convert: Callable[[Any], object], part: object, kind: type, place: str) -> object:
    try:
        return convert(part)
    except (ValueError, ArithmeticError) as cause:
        raise MalformedValue(f"{place} is no valid {kind.__name__}") from cause


def _first_fit(part: object, kinds: tuple[Any, ...], place: str) -> object:
    errors = []
    for kind in kinds:
        try:
            return _read(part, kind, place)
        except MalformedValue as error:
            errors.append(error)
    raise errors[0]


def _choice(part: object, choices: tuple[object, ...], place: str) -> object:
    for choice in choices:
        plain = choice.value if isinstance(choice, enum.Enum) else choice
        if plain == part and isinstance(plain, bool) == isinstance(part, bool):
            return choice
    raise MalformedValue(f"{place} is none of {choices}")


def _sequence(items: list[object], origin: type, kinds: tuple[Any, ...], place: str) -> Sequence[object]:
    if origin is not tuple or not kinds or kinds[-1] is ...:
        kinds = (kinds[:1] or (object,)) * len(items)
    if len(kinds) != len(items):
        raise MalformedValue(f"{place} has {len(items)} items, not {len(kinds)}")
    values = [_read(item, kinds[index], f"{place}[{index}]") for index, item in enumerate(items)]
    return tuple(values) if origin is tuple else values


def _mapping(members: dict[str, object], kinds: tuple[Any, ...], place: str) -> dict[object, object]:
    key_kind, value_kind = kinds
    is_number = isinstance(key_kind, type) and issubclass(key_kind, int)
    values = {}
    for name, member in members.items():
        key = _built(int, name, int, f"a key of {place}") if is_number else name
        values[_read(key, key_kind, f"a key of {place}")] = _read(member, value_kind, f"a member of {place}")
    if len(values) != len(members):
        raise MalformedValue(f"two keys of {place} have the same value")
    return values


def _dataclass(members: dict[str, object], kind: type, place: str) -> object:
    arguments: dict[str, object] = {}
    others: dict[str, object] = {}
    for field in dataclasses.fields(kind):
        has_default = field.default is not dataclasses.MISSING or field.default_factory is not dataclasses.MISSING
        if field.name in members or (field.init and not has_default):
            values = arguments if field.init else others
            inner = f"{kind.__name__}.{field.name}"
            values[field.name] = _read(members.get(field.name), _annotations(kind)[field.name], inner)
    instance = _built(lambda fields: kind(**fields), arguments, kind, place)
    for name, value in others.items():
        object.__setattr__(instance, name, value)  # The class can be frozen.
    return instance


@functools.lru_cache(maxsize=1024)
def _annotations(kind: type) -> dict[str, Any]:
    return typing.get_type_hints(kind)
