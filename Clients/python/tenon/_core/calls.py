"""The requests of one keyspace, and reads at a version."""

import time
from dataclasses import dataclass

from .._values import Item, Json, Page, Range, bytes_in, item_in, range_json, to_base64
from .link import Request, Route
from .sender import Sender

PAGE_ITEMS = 1000


@dataclass(frozen=True)
class Calls:
    """Sends the operations of a keyspace. Without a deadline, each has the whole timeout."""

    sender: Sender
    keyspace: str
    timeout: float
    deadline: float | None = None
    at: int | None = None
    """The version of all reads; None for the newest values."""

    def end(self) -> float:
        """Returns the deadline of a call that starts now."""
        return time.monotonic() + self.timeout if self.deadline is None else self.deadline

    async def run(self, operation: Json, *, is_write: bool = False) -> Json:
        """Returns the answer to an operation."""
        request = Request(Route.OPERATION, self.keyspace, operation, is_write=is_write)
        reply = await self.sender.here().send(request, self.end())
        return reply.answer.json

    async def read(self, operation: Json) -> Json:
        """Returns the answer to an operation that can read at a version."""
        return await self.run(operation if self.at is None else operation | {"at": str(self.at)})

    async def get_many(self, keys: list[bytes]) -> list[Item | None]:
        """Reads keys at one instant."""
        if not keys:
            return []
        answer = await self.read({"op": "getMany", "keys64": [to_base64(key) for key in keys]})
        return [item_in(item, key) for item, key in zip(answer["items"], keys, strict=True)]

    async def page(self, keys: Range, limit: int, after: str | None, reverse: bool) -> Page:
        """Reads a page. It ends early if its values are large."""
        cursor = {} if after is None else {"after": after}
        options = {"op": "page", "limit": limit, "reverse": reverse}
        answer = await self.read(options | range_json(keys) | cursor)
        return Page(items_in(answer), answer.get("next"))


def items_in(answer: Json) -> list[Item]:
    """Returns the items of a page or a scan."""
    return [Item(bytes_in(item, "key"), bytes_in(item, "value"), int(item["version"])) for item in answer["items"]]
