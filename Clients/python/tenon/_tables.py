"""Describes tables. The node maintains their indexes, so programs in all languages share them."""

import copy
import dataclasses
import enum
import types
import typing
from collections.abc import Iterable
from datetime import datetime
from decimal import Decimal
from typing import Any, Generic, Self, TypeVar, overload
from uuid import UUID

from ._json.faithful import to_json
from ._json.reader import from_json, type_name
from ._json.scalars import instant_from_text, unix_milliseconds
from ._tuples import Part, pack
from ._values import Json, Range

Record = TypeVar("Record")

_TYPE_NAMES: dict[object, str] = {float: "double", UUID: "uuid", datetime: "date"}


class Field:
    """The place of an ID or an indexed value in a record, such as `Field("terms", "due", type=datetime)`.

    The `type` is float, UUID or datetime. Text, whole numbers and bools need none, and a dataclass states it itself.
    Without a type, the text "terms.due" means the same.
    """

    def __init__(self, *path: str, type: type | None = None) -> None:
        if not path or not (type is None or type in _TYPE_NAMES):
            raise ValueError("a field needs a name, and its type can be float, UUID or datetime")
        self.path = path
        self.type = type
        self._declared: Any = type

    def _json(self) -> object:
        if self.type is None:
            return self.path[0] if len(self.path) == 1 else {"path": self.path}
        return {"path": self.path, "type": _TYPE_NAMES[self.type]}

    def _plain(self, value: object) -> Any:
        """Returns a value as a record has it in JSON. Refuses a value that no record can have."""
        if value is not None and not _fits(value, self._declared):
            problem = f"the field {'.'.join(self.path)} has the type {type_name(self._declared)}"
            raise TypeError(f"{problem}, so no record matches this {type(value).__name__}: convert the value")
        if type(value) in (str, int):
            return value
        plain = from_json(to_json(value), object)
        if isinstance(plain, Decimal) and self.type is not float:
            raise TypeError(f"the field {'.'.join(self.path)} takes no fractions: give it the type float")
        return float(plain) if isinstance(plain, Decimal) else plain

    def _part(self, value: object) -> Part:
        """Returns a value as a part of a key."""
        plain = self._plain(value)
        if self.type is float and type(plain) in (int, float):
            return float(plain)
        if self.type is UUID and isinstance(plain, str):
            return UUID(plain)
        if self.type is datetime and isinstance(plain, str):
            return unix_milliseconds(instant_from_text(plain))
        if self.type is None and isinstance(plain, str | int):
            return plain
        raise TypeError(f"a {type(value).__name__} does not fit the field {'.'.join(self.path)}")

    def _value_in(self, record: Any) -> object:
        for name in self.path:
            record = record.get(name) if isinstance(record, dict) else getattr(record, name, None)
        return record


class Table(Generic[Record]):
    """Records with an ID and indexes. It needs no set-up, and never changes: `index` returns a new table.

    accounts = Table("account", Account, id="id").unique("iban").index("customer")
    """

    @overload
    def __init__(self: "Table[dict[str, Any]]", name: str, *, id: str | Field = "id") -> None: ...
    @overload
    def __init__(self, name: str, kind: type[Record], *, id: str | Field = "id") -> None: ...
    def __init__(self, name: str, kind: type = dict, *, id: str | Field = "id") -> None:
        """`kind` is the dataclass of the records. Without it, they are dicts."""
        if kind is not dict and not dataclasses.is_dataclass(kind):
            raise TypeError(f"the records of a table are dataclasses or dicts, not {kind}")
        self.name = name
        self.kind = typing.cast(type[Record], kind)
        self.records = Range.prefix((name, 0))
        """The keys of the records, in the order of their IDs. Pages, scans and watches can read them."""
        self.keys = Range.prefix((name,))
        """All keys of the table, with those of its indexes. A snapshot needs them for a search."""
        self._id = self._field(id)
        self._indexes: dict[str, tuple[Field, ...]] = {}
        self._json: Json = {"name": name, "id": self._id._json(), "indexes": []}

    def index(self, name: str, *fields: str | Field) -> Self:
        """Returns the table with a further index. Without `fields`, it has the field of its name."""
        return self._with_index(name, fields, is_unique=False)

    def unique(self, name: str, *fields: str | Field) -> Self:
        """Like `index`, but a second record with the same value raises `NotUnique`."""
        return self._with_index(name, fields, is_unique=True)

    def key(self, id: object) -> bytes:
        """Returns the key of the record with an ID."""
        return self.records.start + pack((self._id._part(id),))

    def _with_index(self, name: str, given: tuple[str | Field, ...], is_unique: bool) -> Self:
        if name in self._indexes:
            raise ValueError(f"the table {self.name} has two indexes with the name {name}")
        fields = tuple(map(self._field, given or (name,)))
        index = {"name": name, "fields": [field._json() for field in fields], "unique": is_unique}
        table = copy.copy(self)
        table._indexes = self._indexes | {name: fields}
        table._json = self._json | {"indexes": [*self._json["indexes"], index]}
        return table

    def _field(self, given: str | Field) -> Field:
        field = Field(*given.split(".")) if isinstance(given, str) else given
        annotation = _annotation(self.kind, field.path)
        if field.type is None and annotation is Decimal:
            remedy = "store whole minor units, or accept rounding with Field(…, type=float)"
            raise TypeError(f"a key cannot contain the Decimal {'.'.join(field.path)}: {remedy}")
        typed = Field(*field.path, type=field.type or (annotation if annotation in _TYPE_NAMES else None))
        typed._declared = field.type or annotation
        return typed


class Found(list[Record]):
    """The records of a search."""

    def __init__(self, records: Iterable[Record] = (), next: str | None = None) -> None:
        super().__init__(records)
        self.next = next
        """If the search has stopped at its limit, the `after` that continues it."""


def _annotation(kind: Any, path: tuple[str, ...]) -> Any:
    """Returns the type at a path, or None behind a dict."""
    for name in path:
        if not (isinstance(kind, type) and dataclasses.is_dataclass(kind)):
            return None
        if name not in (field.name for field in dataclasses.fields(kind)):
            raise ValueError(f"{kind.__name__} has no field {name}")
        kind = _bare(typing.get_type_hints(kind)[name])
    return kind


def _fits(value: object, kind: Any) -> bool:
    """Whether a value has a type, or is the stored form of a UUID, a datetime or a member of an enum."""
    if type(value) is kind or kind is Any:
        return True
    origin, arguments = typing.get_origin(kind), typing.get_args(kind)
    if origin in (types.UnionType, typing.Union):
        return any(_fits(value, _bare(each)) for each in arguments)
    if origin is typing.Literal:
        return any(_fits(value, type(each)) for each in arguments)
    if kind in (int, float):
        return isinstance(value, int if kind is int else int | float | Decimal) and not isinstance(value, bool)
    if kind in (UUID, datetime):
        return isinstance(value, kind | str)
    if isinstance(kind, enum.EnumType):
        members: Iterable[enum.Enum] = kind
        return any(type(value) is type(each.value) and value == each.value for each in members)
    return not isinstance(kind, type) or isinstance(value, kind)


def _bare(kind: Any) -> Any:
    """Returns a type without `| None` and `NewType`."""
    if typing.get_origin(kind) in (types.UnionType, typing.Union):
        kinds = set(typing.get_args(kind)) - {types.NoneType}
        kind = kinds.pop() if len(kinds) == 1 else kind
    while isinstance(kind, typing.NewType):
        kind = kind.__supertype__
    return kind
