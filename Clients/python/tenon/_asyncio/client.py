"""The asyncio client and its keyspaces. The blocking classes describe each call."""

import asyncio
import collections
import dataclasses
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Sequence
from typing import Any, Self, TypeVar

from .._core import closures, lock, once, queues, tables, writes
from .._core.calls import Calls
from .._core.consumer import Consumer
from .._core.reads import Reads, Scan
from .._core.watch import Follower
from .._http.tls import File
from .._queues import FailedJob, Job, Message, Queue
from .._setup import new_sender
from .._tables import Found, Record, Table
from .._values import ALL, INT_MAX, INT_MIN, Condition, Data, Item, Page, Range
from .channel import LoopChannel
from .runtime import Tasks
from .scopes import AsyncLock, AsyncTransaction, AsyncWatch, Opening, OpeningWatch, for_core, handler_for_core

Result = TypeVar("Result")


class AsyncReader:
    """The reads that a keyspace and a snapshot share."""

    def __init__(self, reads: Reads) -> None:
        self._reads = reads
        self._calls = reads.calls

    async def get(self, key: Data) -> Item | None:
        """Reads a key. Returns None if the key has no value."""
        return await self._reads.get(key)

    async def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Reads several keys at one instant, like `Keyspace.get_many`."""
        return await self._reads.get_many(keys)

    async def page(self, keys: Range, limit: int, *, after: str | None = None, reverse: bool = False) -> Page:
        """Reads a page of a list, like `Keyspace.page`."""
        return await self._reads.page(keys, limit, after, reverse)

    def scan(self, keys: Range = ALL, *, limit: int | None = None, reverse: bool = False) -> AsyncIterator[Item]:
        """Yields the items of a range to `async for`, like `Keyspace.scan`."""
        return _Items(self._reads.scan(keys, limit, reverse))

    async def get_from(self, table: Table[Record], id: object) -> Record | None:
        """Reads a record. Returns None if the table has none with this ID."""
        return (await self.get_many_from(table, [id]))[0]

    async def get_many_from(self, table: Table[Record], ids: Iterable[object]) -> list[Record | None]:
        """Reads several records with one request."""
        return await tables.get_many(self._reads, table, ids)

    async def find(
        self,
        table: Table[Record],
        index: str,
        *values: object,
        start: object = None,
        end: object = None,
        limit: int | None = None,
        after: str | None = None,
        reverse: bool = False,
    ) -> Found[Record]:
        """Searches by an index, like `Keyspace.find`."""
        search = tables.Search(index, values, start, end, limit, after, reverse)
        return await tables.find(self._reads, table, search)


class _Items:
    """A generator would end with a cancelled `anext`, as if the range had no further items."""

    def __init__(self, scan: Scan) -> None:
        self._scan = scan
        self._page: collections.deque[Item] = collections.deque()
        self._mutex = asyncio.Lock()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Item:
        if not self._page:
            async with self._mutex:
                while not self._page and self._scan.has_more:
                    self._page.extend(await self._scan.next_page())
        if not self._page:
            raise StopAsyncIteration
        return self._page.popleft()


class AsyncSnapshot(AsyncReader):
    """Reads that all see one instant, like `Snapshot`."""

    @property
    def version(self) -> int:
        """The version of all reads."""
        return self._reads.version


class AsyncKeyspace(AsyncReader):
    """Like `Keyspace`. A cancelled write has an unknown outcome, and still runs at most once."""

    def with_timeout(self, seconds: float) -> "AsyncKeyspace":
        """Returns the same keyspace with another timeout for each call."""
        return AsyncKeyspace(Reads(dataclasses.replace(self._calls, timeout=seconds)))

    async def put(
        self, key: Data, value: Data, *, when: Condition | None = None, expires_in: float | None = None
    ) -> int:
        """Sets a value, and returns its version. Raises `ConditionFailed` unless `when` holds."""
        return await writes.put(self._calls, key, value, when, expires_in)

    async def delete(self, key: Data, *, when: Condition | None = None) -> bool:
        """Deletes a key, and returns whether it had a value."""
        return await writes.delete(self._calls, key, when)

    async def add(
        self,
        key: Data,
        amount: int,
        *,
        minimum: int = INT_MIN,
        maximum: int = INT_MAX,
        expires_in: float | None = None,
        keep_expiry: bool = True,
    ) -> int:
        """Adds to a decimal number, and returns the sum, like `Keyspace.add`."""
        return await writes.add(self._calls, key, amount, (minimum, maximum), expires_in, keep_expiry)

    async def delete_range(self, keys: Range, *, open_ended: bool = False) -> bool:
        """Deletes all keys of a range, like `Keyspace.delete_range`."""
        return await writes.delete_range(self._calls, keys, open_ended)

    async def transaction(self, work: Callable[[AsyncTransaction], Awaitable[Result]]) -> Result:
        """Runs an async function as a transaction, like `Keyspace.transaction`.

        If the task is cancelled before the function returns, nothing is written.
        """
        return await closures.transact(self._calls, for_core(work))

    async def once(
        self,
        key: Data,
        request: object,
        work: Callable[[AsyncTransaction], Awaitable[object]],
        *,
        expires_in: float | None = None,
        returns: object = None,
        keeps_decline: bool = False,
    ) -> Any:
        """Runs a transaction once for a business key, like `Keyspace.once`. A cancelled call can be repeated."""
        return await once.Once(self._calls, key, request, expires_in, returns).run(for_core(work), keeps_decline)

    async def build_indexes(self, table: Table[Any]) -> None:
        """Adds the missing entries of all indexes, after a new declaration or an import. The table stays in use."""
        await tables.build_indexes(self._calls, table)

    async def drop_index(self, table: Table[Any], index: str) -> None:
        """Removes an index with its entries."""
        await tables.drop_index(self._calls, table, index)

    async def consume(
        self,
        queue: Queue[Message],
        handler: Callable[[Job[Message]], Awaitable[object]],
        *,
        workers: int = 1,
        lease: float = 30,
        stop: asyncio.Event | None = None,
        grace: float = 5,
    ) -> None:
        """Passes messages to an async handler, like `Keyspace.consume`.

        After the grace, running handlers are cancelled. If the calling task is cancelled, they get no grace.
        """
        consumer = Consumer(self._calls, queue, handler_for_core(handler), workers, lease, grace)
        await consumer.run(stop.is_set if stop else lambda: False, cancels_at_once=True)

    async def failed_jobs(self, queue: Queue[Any], *, limit: int | None = None) -> list[FailedJob]:
        """Returns the messages whose attempts are used up, the oldest first."""
        return await queues.failed_jobs(self._calls, queue, limit)

    async def retry(self, queue: Queue[Any], job: FailedJob) -> None:
        """Gives a failed message all its attempts again, unless it is gone. It keeps its ID."""
        await queues.retry(self._calls, queue, job)

    async def snapshot(self, *ranges: Range, hold: bool = False) -> AsyncSnapshot:
        """Returns a snapshot with all acknowledged writes to the ranges, like `Keyspace.snapshot`."""
        return AsyncSnapshot(await self._reads.snapshot(ranges, hold))

    def watch(
        self, keys: Range = ALL, *, after: str | int | None = None, in_order: bool = False, with_progress: bool = False
    ) -> OpeningWatch:
        """Follows a range like `Keyspace.watch`. The watch starts with `async with`, `await` or `async for`."""

        async def start() -> AsyncWatch:
            follower = Follower(self._calls, keys, after, in_order, with_progress)
            return AsyncWatch(await follower.start())

        return OpeningWatch(start)

    def lock(self, key: Data, *, lease: float = 10, wait: float | None = None) -> Opening[AsyncLock]:
        """Acquires a lock like `Keyspace.lock`, with `async with` or `await`.

        After a cancelled acquisition or release, the lock can stay taken until its lease ends.
        """

        async def start() -> AsyncLock:
            return AsyncLock(await lock.acquire(self._calls, key, lease, wait))

        return Opening(start)


class AsyncClient:
    """The connections to a cluster, for the tasks of one event loop at a time."""

    def __init__(
        self,
        endpoints: Sequence[str],
        *,
        token: str,
        ca: File | None = None,
        certificate: tuple[File, File] | None = None,
        timeout: float = 10,
        allow_plain_http: bool = False,
    ) -> None:
        """Creates a client with the arguments of `Client`. It needs no running loop, and looks up no name.

        So for a name with `http://` beyond loopback, `async with` raises the `ValueError`, and a call `Unavailable`.
        """
        self._sender = new_sender(Tasks, LoopChannel, endpoints, token, ca, certificate, allow_plain_http)
        self._timeout = timeout

    def keyspace(self, name: str) -> AsyncKeyspace:
        """Returns a keyspace, without a request."""
        return AsyncKeyspace(Reads(Calls(self._sender, name, self._timeout)))

    async def close(self) -> None:
        """Ends the client's consumers, watches, running calls, tasks and connections, like `Client.close`."""
        await self._sender.here().lifetime.end()

    async def __aenter__(self) -> Self:
        await self._sender.here().check_names(self._timeout)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
