"""The events of a watch."""

from dataclasses import dataclass
from typing import TypeAlias

from ._values import Json, Range, bytes_in, range_in


@dataclass(frozen=True)
class Put:
    """The key has got this value."""

    key: bytes
    value: bytes


@dataclass(frozen=True)
class Delete:
    """The key was deleted, or its value has expired."""

    key: bytes


@dataclass(frozen=True)
class DeleteRange:
    """All keys of the range were deleted."""

    keys: Range


Change: TypeAlias = Put | Delete | DeleteRange


@dataclass(frozen=True)
class Event:
    """The changes of one version. A new watch `after` the position continues behind them.

    A report of progress has no changes, and the version 0.
    """

    version: int
    changes: list[Change]
    position: str


def change_in(change: Json) -> Change:
    """Returns a change of an event."""
    if change["op"] == "put":
        return Put(bytes_in(change, "key"), bytes_in(change, "value"))
    if change["op"] == "delete":
        return Delete(bytes_in(change, "key"))
    return DeleteRange(range_in(change))
