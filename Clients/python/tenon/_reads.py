"""The requests of one keyspace, and reads at a version."""

import time
import urllib.parse
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from ._attempts import Request
from ._errors import Invalid
from ._transport import Transport
from ._values import Data, Item, Json, Page, Range, bytes_in, covers, item_in, range_json, to_base64, to_keys

ALL = Range()
PAGE_ITEMS = 1000


@dataclass(frozen=True)
class Calls:
    """Sends the operations of a keyspace. Without a deadline, each has the whole timeout."""

    transport: Transport
    keyspace: str
    timeout: float
    deadline: float | None = None
    at: int | None = None
    """The version of all reads; None for the newest values."""

    def end(self) -> float:
        """Returns the deadline of a call that starts now."""
        return time.monotonic() + self.timeout if self.deadline is None else self.deadline

    def path(self, route: str, *key: bytes) -> str:
        """Returns the path of a route for this keyspace."""
        parts = (urllib.parse.quote(part, safe="") for part in (self.keyspace.encode(), *key))
        return f"/v1/{route}/{'/'.join(parts)}"

    def run(self, body: Json, *, is_write: bool = False) -> Json:
        """Returns the answer to an operation of `/v1/op`."""
        request = Request("POST", "/v1/op", body=body | {"keyspace": self.keyspace}, is_write=is_write)
        return self.transport.here().send(request, self.end()).json

    def get_many(self, keys: list[bytes]) -> list[Item | None]:
        """Reads keys at one instant."""
        if not keys:
            return []
        answer = self._read({"op": "getMany", "keys64": [to_base64(key) for key in keys]})
        return [item_in(item, key) for item, key in zip(answer["items"], keys, strict=True)]

    def page(self, keys: Range, limit: int, after: str | None, reverse: bool) -> Page:
        """Reads a page. It ends early if its values are large."""
        cursor = {} if after is None else {"after": after}
        options = {"op": "page", "limit": limit, "reverse": reverse}
        answer = self._read(options | range_json(keys) | cursor)
        return Page(_items_in(answer), answer.get("next"))

    def scan(self, keys: Range, limit: int | None, reverse: bool) -> Iterator[Item]:
        """Reads a range. The token of each page carries the instant of the first page."""
        if limit is not None and 0 < limit <= PAGE_ITEMS:
            # A page needs only the tablets that it reaches, but large values can end it early.
            first = self.page(keys, limit, None, reverse)
            if first.next is None or len(first.items) == limit:
                yield from first.items
                return
        token: Json = {}
        while limit != 0 and keys.start != keys.end:
            options = {"op": "scan", "limit": min(limit or PAGE_ITEMS, PAGE_ITEMS), "reverse": reverse}
            answer = self._read(options | range_json(keys) | token)
            yield from _items_in(answer)
            if "page" not in answer:
                return
            token = {"page": answer["page"]}
            limit = None if limit is None else limit - len(answer["items"])

    def _read(self, body: Json) -> Json:
        return self.run(body if self.at is None else body | {"at": str(self.at)})


def _items_in(answer: Json) -> list[Item]:
    return [Item(bytes_in(item, "key"), bytes_in(item, "value"), int(item["version"])) for item in answer["items"]]


class Reader:
    """The reads that a keyspace and a snapshot share."""

    def __init__(self, calls: Calls, ranges: list[Range]) -> None:
        self._calls, self._ranges = calls, ranges

    def get(self, key: Data) -> Item | None:
        """Reads a key. Returns None if the key has no value."""
        return self.get_many([key])[0]

    def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Reads several keys at one instant. Their values may have 8 MiB together."""
        wanted = to_keys(keys)
        for key in wanted:
            self._require(Range.only(key))
        return self._calls.get_many(wanted)

    def page(self, keys: Range, limit: int, *, after: str | None = None, reverse: bool = False) -> Page:
        """Reads up to `limit` items, at most 10,000. `after` is the `next` of the previous page."""
        self._require(keys)
        return self._calls.page(keys, limit, after, reverse)

    def scan(self, keys: Range = ALL, *, limit: int | None = None, reverse: bool = False) -> Iterator[Item]:
        """Yields the items of a range in order, as they were at one instant.

        It reads each page when the loop needs it. After a long pause of the loop, it raises `HistoryGone`.
        """
        self._require(keys)
        return self._calls.scan(keys, limit, reverse)

    def _require(self, keys: Range) -> None:
        if not covers(self._ranges, keys):
            raise Invalid("the snapshot does not include these keys: add their range to it")


class Snapshot(Reader):
    """Reads that all see one instant. They work for the retention of the keyspace."""

    @property
    def version(self) -> int:
        """The version of all reads."""
        assert self._calls.at is not None
        return self._calls.at
