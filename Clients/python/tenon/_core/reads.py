"""The reads of keyspaces and snapshots."""

from collections.abc import Coroutine, Iterable
from dataclasses import dataclass
from typing import Any

from .._errors import Invalid
from .._values import ALL, Data, Item, Json, Page, Range, covers, merged, range_json, require_range, to_bytes, to_keys
from .calls import PAGE_ITEMS, Calls


class Scan:
    """Reads a range in pages. The token of each page carries the instant of the first page."""

    def __init__(self, calls: Calls, keys: Range, limit: int | None, reverse: bool) -> None:
        self._calls = calls
        self._keys = keys
        self._limit = limit
        self._reverse = reverse
        self._token: Json = {}
        self._near = keys.start
        self.has_more = limit != 0 and keys.start != keys.end
        """Whether `next_page` may be called."""

    async def next_page(self) -> list[Item]:
        """Returns the next items, which can be none."""
        if not self._token and self._limit is not None and 0 < self._limit <= PAGE_ITEMS:
            # A page needs only the tablets that it reaches, but large values can end it early.
            first = await self._calls.page(self._keys, self._limit, None, self._reverse)
            if first.next is None or len(first.items) == self._limit:
                self.has_more = False
                return first.items
        options = {"op": "scan", "limit": min(self._limit or PAGE_ITEMS, PAGE_ITEMS), "reverse": self._reverse}
        items, answer = await self._calls.rows(options | range_json(self._keys) | self._token, self._near)
        if self._limit is not None:
            self._limit -= len(items)
        if items:
            self._near = items[-1].key
        self._token = {"page": answer.get("page")}
        self.has_more = "page" in answer and self._limit != 0
        return items


@dataclass(frozen=True)
class Reads:
    """Reads the newest values of a keyspace, or the `ranges` of a snapshot."""

    calls: Calls
    ranges: list[Range] | None = None

    @property
    def version(self) -> int:
        """The version of a snapshot."""
        assert self.calls.at is not None
        return self.calls.at

    def get(self, key: Data) -> Coroutine[Any, Any, Item | None]:
        """Reads a key."""
        if self.ranges is not None:
            self.require([Range.only(key)])
        return self.calls.get(to_bytes(key))

    async def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Reads keys at one instant."""
        wanted = to_keys(keys)
        self.require(map(Range.only, wanted))
        return await self.calls.get_many(wanted)

    async def page(self, keys: Range, limit: int, after: str | None, reverse: bool) -> Page:
        """Reads a page of a list."""
        require_range(keys)
        self.require([keys])
        return await self.calls.page(keys, limit, after, reverse)

    def scan(self, keys: Range, limit: int | None, reverse: bool) -> Scan:
        """Returns a scan that has read nothing."""
        require_range(keys)
        self.require([keys])
        return Scan(self.calls, keys, limit, reverse)

    async def snapshot(self, ranges: Iterable[Range], hold: bool) -> "Reads":
        """Returns reads at a version with all acknowledged writes to the ranges, or without ranges to all keys."""
        keys = merged(list(ranges) or [ALL])
        operation = {"op": "snapshot", "of": [range_json(each) for each in keys]}
        answer = await self.calls.run(operation | ({"hold": True} if hold else {}))
        return Reads(self.calls.reading(int(answer["version"]), self.calls.deadline), keys)

    def require(self, wanted: Iterable[Range]) -> None:
        """Raises `Invalid` if a snapshot lacks some of the keys."""
        if self.ranges is not None and not all(covers(self.ranges, keys) for keys in wanted):
            raise Invalid("the snapshot does not include these keys: add their range to it")
