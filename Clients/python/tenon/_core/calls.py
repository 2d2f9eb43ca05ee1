"""The requests of one keyspace, and reads at a version."""

import time
from collections.abc import Callable
from dataclasses import dataclass

from .._errors import HistoryGone
from .._values import Item, Json, Page, Range, bytes_in, item_in, range_json, to_base64
from .link import Answer, Request, Route
from .sender import Sender

PAGE_ITEMS = 1000


@dataclass(slots=True)
class Calls:
    """Sends the operations of a keyspace. Without a deadline, each has the whole timeout.

    `near` is a key of an operation, whose leader should get it.
    """

    sender: Sender
    keyspace: str
    timeout: float
    deadline: float | None = None
    at: int | None = None
    """The version of all reads; None for the newest values."""
    history: tuple[int, int] | None = None
    """The history that has issued `at`. An abandoned primary can issue the same versions as its successor."""

    def reading(self, version: int, deadline: float | None) -> "Calls":
        """Returns calls that read at a version that has just arrived."""
        return Calls(self.sender, self.keyspace, self.timeout, deadline, version, self.sender.here().history)

    def end(self) -> float:
        """Returns the deadline of a call that starts now."""
        return time.monotonic() + self.timeout if self.deadline is None else self.deadline

    async def run(
        self,
        operation: Json,
        *,
        near: bytes = b"",
        is_write: bool = False,
        set_time: Callable[[float], None] | None = None,
    ) -> Json:
        """Returns the answer to an operation."""
        request = Request(Route.OPERATION, self.keyspace, operation, near, is_write=is_write, set_time=set_time)
        reply = await self.sender.here().send(request, self.end())
        return reply.answer.json

    async def read(self, operation: Json, *, near: bytes = b"") -> Json:
        """Returns the answer to an operation that can read at a version."""
        return (await self._read(operation, near)).json

    async def repeat(self, operation: Json) -> Json:
        """Returns the answer to a write that is safe to repeat without an idempotency key."""
        request = Request(Route.OPERATION, self.keyspace, operation, is_write=True, is_repeatable=True)
        reply = await self.sender.here().send(request, self.end())
        return reply.answer.json

    async def get(self, key: bytes) -> Item | None:
        """Reads a key."""
        if self.at is not None:
            return (await self.get_many([key]))[0]
        answer = (await self.sender.here().send(Request(Route.GET, self.keyspace, {}, key), self.end())).answer
        if answer.version is None:
            return item_in(answer.json["items"][0], key)
        return Item(key, answer.value, answer.version) if answer.version else None

    async def get_many(self, keys: list[bytes]) -> list[Item | None]:
        """Reads keys at one instant."""
        if not keys:
            return []
        if len(keys) == 1 and self.at is None:
            return [await self.get(keys[0])]
        answer = await self.read({"op": "getMany", "keys64": [to_base64(key) for key in keys]}, near=keys[0])
        return [item_in(item, key) for item, key in zip(answer["items"], keys, strict=True)]

    async def put(self, key: bytes, value: bytes) -> int:
        """Sets a value without a condition and a TTL, and returns its version."""
        request = Request(Route.PUT, self.keyspace, {}, key, value, is_write=True)
        answer = (await self.sender.here().send(request, self.end())).answer
        return int(answer.json["version"]) if answer.version is None else answer.version

    async def page(self, keys: Range, limit: int, after: str | None, reverse: bool) -> Page:
        """Reads a page. It ends early if its values are large."""
        cursor = {} if after is None else {"after": after}
        options = {"op": "page", "limit": limit, "reverse": reverse}
        items, answer = await self.rows(options | range_json(keys) | cursor, keys.start)
        return Page(items, answer.get("next"))

    async def rows(self, operation: Json, start: bytes) -> tuple[list[Item], Json]:
        """Returns the items of a page or a scan that begins near the key `start`, and its other fields."""
        answer = await self._read(operation, start or b"\0")
        return _items_in(answer.json) if answer.rows is None else answer.rows, answer.json

    async def _read(self, operation: Json, near: bytes) -> Answer:
        fields = operation if self.at is None else operation | {"at": str(self.at)}
        sender = self.sender.here()
        reply = await sender.send(Request(Route.OPERATION, self.keyspace, fields, near), self.end())
        if self.history is not None and self.history != sender.history:
            raise HistoryGone("a promotion or a recovery has ended the snapshot: read the keys again")
        return reply.answer


def _items_in(answer: Json) -> list[Item]:
    return [Item(bytes_in(item, "key"), bytes_in(item, "value"), int(item["version"])) for item in answer["items"]]
