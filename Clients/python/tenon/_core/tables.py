"""Reads and changes the records of tables. The node runs the rules of their indexes."""

import contextlib
import functools
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from typing import Any

from .._errors import Invalid, MalformedValue
from .._json.faithful import to_json
from .._json.reader import from_json
from .._tables import Found, Record, Table
from .._tuples import unpack
from .._values import Item, Json, bytes_in, to_base64
from .calls import PAGE_ITEMS, Calls
from .reads import Reads
from .run import Run


@dataclass(frozen=True)
class Search:
    """The arguments of `find`."""

    index: str
    values: tuple[object, ...]
    start: object
    end: object
    limit: int | None
    after: str | None
    reverse: bool


async def get_many(source: Reads | Run, table: Table[Record], ids: Iterable[object]) -> list[Record | None]:
    """Reads records with one request."""
    if isinstance(ids, str):
        raise TypeError("expected several IDs, not one text: pass a list, or call get_from")
    items = await source.get_many([table.key(id) for id in ids])
    return [_decoded(table, item.key, item.value) if item else None for item in items]


async def find(reads: Reads, table: Table[Record], search: Search) -> Found[Record]:
    """Searches outside a transaction."""
    reads.require([table.keys])
    return await _find(functools.partial(reads.calls.read, near=table.records.start), table, search)


async def find_within(run: Run, table: Table[Record], search: Search) -> Found[Record]:
    """Searches after the writes of a run."""

    async def ask(operation: Json) -> Json:
        while True:
            if answer := await run.delegate(table.keys, operation):
                return answer

    return await _find(ask, table, search)


async def insert(run: Run, table: Table[Record], records: Iterable[Record]) -> None:
    """Adds new records to a run."""
    await _change(run, table, [{"op": "insert", "value64": to_base64(_encoded(table, each))} for each in records])


async def delete(run: Run, table: Table[Any], ids: Iterable[object]) -> None:
    """Adds the deletion of records to a run."""
    await _change(run, table, [{"op": "delete", "id": table._id._plain(id)} for id in ids])


async def put(run: Run, table: Table[Record], records: Iterable[Record]) -> None:
    """Adds records to a run, and keeps the stored fields that their class lacks.

    That needs the stored records. The node reads those that the run does not know, so a second request is
    only necessary if one of them differs from the form that this program would write.
    """
    encoded = [(_encoded(table, record), record) for record in records]
    values = {table.key(table._id._value_in(record)): to_base64(value) for value, record in encoded}

    def changes() -> list[Json]:
        return [{"op": "put", "value64": value} | _known(table, run.peek(key)) for key, value in values.items()]

    def is_current() -> bool:
        return changes() == sent

    while sent := changes():
        if await run.delegate(table.keys, _operation(table, sent), is_current):
            return


async def build_indexes(calls: Calls, table: Table[Any]) -> None:
    """Adds the missing entries. Each batch has the whole timeout."""
    operation = {"op": "buildIndexes", "table": table._json}
    answer = await calls.repeat(operation)
    while answer.get("next") is not None:
        answer = await calls.repeat(operation | {"after": answer["next"]})


async def drop_index(calls: Calls, table: Table[Any], index: str) -> None:
    """Removes an index with its entries."""
    await calls.repeat({"op": "dropIndex", "table": table._json, "index": index})


async def _change(run: Run, table: Table[Any], changes: list[Json]) -> None:
    while changes:
        if await run.delegate(table.keys, _operation(table, changes)):
            return


def _operation(table: Table[Any], changes: list[Json]) -> Json:
    return {"op": "changeRecords", "table": table._json, "changes": changes}


def _encoded(table: Table[Record], record: Record) -> bytes:
    if not isinstance(record, table.kind):
        raise TypeError(f"a record of the table {table.name} is a {table.kind.__name__}, not {type(record).__name__}")
    return to_json(record)


def _decoded(table: Table[Record], key: bytes, value: bytes) -> Record:
    try:
        return from_json(value, table.kind)
    except MalformedValue as cause:
        problem = f"the record {unpack(key)[-1]!r} of the table {table.name} is no {table.kind.__name__} ({cause})"
        remedy = "" if table.kind is dict else ": give a new field a default, and keep the types of stored fields"
        raise MalformedValue(problem + remedy, failed_key=key) from cause


def _known(table: Table[Any], stored: Item | None) -> Json:
    """Returns the field `known`, unless the program knows all of the stored record."""
    if stored is None or table.kind is dict:
        return {}
    known = _rewritten(stored.value, table.kind)
    return {} if known == stored.value else {"known": known and known.decode()}


def _rewritten(value: bytes, kind: type) -> bytes | None:
    with contextlib.suppress(MalformedValue):
        return to_json(from_json(value, kind))
    return None


async def _find(ask: Callable[[Json], Awaitable[Json]], table: Table[Record], search: Search) -> Found[Record]:
    operation = {"op": "find", "table": table._json, "index": search.index, "reverse": search.reverse}
    operation |= _bounds(table, search)
    found: Found[Record] = Found(next=search.after)
    while len(found) != search.limit:
        limit = PAGE_ITEMS if search.limit is None else min(search.limit - len(found), PAGE_ITEMS)
        answer = await ask(operation | {"limit": limit} | ({} if found.next is None else {"after": found.next}))
        found.extend(_decoded(table, bytes_in(item, "key"), bytes_in(item, "value")) for item in answer["items"])
        found.next = answer.get("next")
        if found.next is None:
            break
    return found


def _bounds(table: Table[Any], search: Search) -> Json:
    """Returns the fields `is`, or `from` and `to`."""
    if (fields := table._indexes.get(search.index)) is None:
        declared = ", ".join(table._indexes) or "none"
        raise Invalid(f"the table {table.name} declares no index {search.index}; its indexes: {declared}")

    def plain(given: object) -> object:
        values = given if isinstance(given, tuple) else (given,)
        if not 0 < len(values) <= len(fields):
            raise Invalid(f"the search has {len(values)} values, but the index {search.index} has {len(fields)}")
        parts = [field._plain(value) for field, value in zip(fields, values, strict=False)]
        return parts if len(fields) > 1 else parts[0]

    ends = {name: plain(end) for name, end in (("from", search.start), ("to", search.end)) if end is not None}
    if search.values and ends:
        raise Invalid("a search has either values, or a start and an end")
    return {"is": plain(search.values)} if search.values else ends
