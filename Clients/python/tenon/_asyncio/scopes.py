"""The transactions, locks and watches of the asyncio client."""

import asyncio
import contextlib
import functools
import inspect
import weakref
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Generator, Iterable
from types import TracebackType
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar

from .._bases import BaseLock, BaseTransaction, BaseWatch
from .._changes import Event
from .._core import queues, tables
from .._core.run import Run
from .._core.usage import left_behind
from .._core.watch import Follower
from .._queues import Job, Message
from .._tables import Found, Record, Table
from .._values import ALL, Data, Item, Range

Arguments = ParamSpec("Arguments")
Result = TypeVar("Result")
Scope = TypeVar("Scope", bound=contextlib.AbstractAsyncContextManager[Any, None])


def _must_complete(
    write: Callable[Concatenate["AsyncTransaction", Arguments], Coroutine[Any, Any, None]],
) -> Callable[Concatenate["AsyncTransaction", Arguments], Coroutine[Any, Any, None]]:
    """Notes a write at its call, because its body never runs without an await. A cancelled write stays open."""

    @functools.wraps(write)
    def call(
        tx: "AsyncTransaction", /, *arguments: Arguments.args, **options: Arguments.kwargs
    ) -> Coroutine[Any, Any, None]:
        @functools.wraps(write)
        async def complete() -> None:
            try:
                await write(tx, *arguments, **options)
            except Exception:
                open_call.close()
                raise
            open_call.close()

        open_call = tx._run.usage.open(write.__name__)
        return complete()

    return call


class AsyncTransaction(BaseTransaction):
    """Like `Transaction`. Calls that read are awaited, and can overlap. This includes the writes of tables.

    The other writes are kept for the commit, so they need no await.
    If the function returns before one of its calls has completed, or before a task that has `tx` as a variable,
    the transaction raises `TypeError`, and writes nothing. A later call raises `Invalid`.
    """

    async def get(self, key: Data) -> Item | None:
        """Reads a key. Returns None if the key has no value."""
        return (await self.get_many([key]))[0]

    async def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Reads several keys with one request."""
        with self._run.usage.open("get_many"):
            return await self._run.get_many(keys)

    async def scan(self, keys: Range = ALL, *, limit: int | None = None, reverse: bool = False) -> list[Item]:
        """Reads a range in order, like `Transaction.scan`."""
        with self._run.usage.open("scan"):
            return await self._run.scan(keys, limit, reverse)

    async def get_from(self, table: Table[Record], id: object) -> Record | None:
        """Reads a record. Returns None if the table has none with this ID."""
        return (await self.get_many_from(table, [id]))[0]

    async def get_many_from(self, table: Table[Record], ids: Iterable[object]) -> list[Record | None]:
        """Reads several records with one request."""
        with self._run.usage.open("get_many_from"):
            return await tables.get_many(self._run, table, ids)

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
        """Searches like `Keyspace.find`. If another client changes the result, the function runs again."""
        search = tables.Search(index, values, start, end, limit, after, reverse)
        with self._run.usage.open("find"):
            return await tables.find_within(self._run, table, search)

    @_must_complete
    async def insert_into(self, table: Table[Record], *records: Record) -> None:
        """Stores new records. Raises `NotUnique` if an ID or a unique value is in use."""
        await tables.insert(self._run, table, records)

    @_must_complete
    async def put_into(self, table: Table[Record], *records: Record) -> None:
        """Stores or replaces records. A dataclass keeps the stored fields that it lacks, but a dict does not."""
        await tables.put(self._run, table, records)

    @_must_complete
    async def delete_from(self, table: Table[Any], *ids: object) -> None:
        """Deletes the records with these IDs, if they exist."""
        await tables.delete(self._run, table, ids)

    @_must_complete
    async def finish(self, job: Job[Any]) -> None:
        """Deletes a job with the other writes, so they happen exactly once. Raises `LockLost` if it is gone."""
        await queues.finish(self._run, job)


def for_core(work: Callable[[AsyncTransaction], Awaitable[Result]]) -> Callable[[Run], Awaitable[Result]]:
    """Returns an application's function in the form that the core calls."""

    async def call(run: Run) -> Result:
        tx = AsyncTransaction(run)
        shared = weakref.ref(tx)
        running = work(tx)
        del tx
        # A plain function would take the coroutine of a read for its result.
        if not inspect.isawaitable(running):
            raise TypeError("the function of an AsyncClient's transaction must be async")
        result = await running
        run.end()
        if kept := shared():
            # In this turn of the loop, new tasks reach their first calls, and cancelled tasks end.
            await asyncio.sleep(0)
            run.usage.seal()
            _require_no_task_with(kept)
        return result

    return call


def _require_no_task_with(tx: AsyncTransaction) -> None:
    """Finds a task that waits for something else before its next call, which would come after the commit."""
    for task in asyncio.all_tasks() - {asyncio.current_task()}:
        awaited: object = task.get_coro()
        while frame := getattr(awaited, "cr_frame", None):
            if any(value is tx for value in frame.f_locals.values()):
                raise left_behind(f"the end of the task {frame.f_code.co_name}, which has tx")
            awaited = getattr(awaited, "cr_await", None)


def handler_for_core(
    handler: Callable[[Job[Message]], Awaitable[object]],
) -> Callable[[Job[Message]], Awaitable[object]]:
    """Returns a handler whose job fails, instead of its consumer, if it awaits something that was cancelled."""

    async def call(job: Job[Message]) -> object:
        try:
            running = handler(job)
            return await running if inspect.isawaitable(running) else running
        except asyncio.CancelledError as cause:
            if (task := asyncio.current_task()) and task.cancelling():
                raise
            raise RuntimeError("the handler has awaited a cancelled task") from cause

    return call


class AsyncLock(BaseLock):
    """Like `Lock`. A task renews it, so a program that blocks its event loop for a lease loses it."""

    async def release(self) -> None:
        """Releases the lock. Raises `LockLost` if it was not renewed in time, and `Denied` if it may stay."""
        await self._holding.release()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._holding.end_block(has_failed=kind is not None)


class AsyncWatch(BaseWatch):
    """Like `Watch`, for `async for`. After a cancelled `anext`, the next one continues without a gap."""

    def __init__(self, follower: Follower) -> None:
        super().__init__(follower)
        self._mutex = asyncio.Lock()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event:
        self._follower.require_own_process()
        async with self._mutex:
            event = await self._follower.next()
        if event is None:
            raise StopAsyncIteration
        return event

    async def close(self) -> None:
        """Ends the watch, also while another task waits for an event."""
        self._follower.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Opening(Generic[Scope]):
    """A lock or a watch that `await` opens. `async with` opens it, and ends it after the block."""

    def __init__(self, start: Callable[[], Awaitable[Scope]]) -> None:
        self._start = start
        self._is_entered = False
        self._scope: Scope | None = None

    def __await__(self) -> Generator[Any, None, Scope]:
        return self._start().__await__()

    async def __aenter__(self) -> Scope:
        if self._is_entered:
            raise RuntimeError("each `async with` needs its own call of `lock` or `watch`")
        self._is_entered = True
        self._scope = await self._start()
        return self._scope

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        assert self._scope is not None
        await self._scope.__aexit__(kind, error, traceback)


class OpeningWatch(Opening[AsyncWatch]):
    """A watch that `async for` opens, too."""

    def __aiter__(self) -> AsyncIterator[Event]:
        return _Events(self)


class _Events:
    """A generator would end with a cancelled `anext`, as if the watch were closed."""

    def __init__(self, opening: OpeningWatch) -> None:
        self._opening = opening
        self._watch: AsyncWatch | None = None
        self._mutex = asyncio.Lock()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event:
        async with self._mutex:
            if self._watch is None:
                self._watch = await self._opening
                # A loop that ends with `break` does not tell its iterator.
                weakref.finalize(self, self._watch._follower.close)
        return await anext(self._watch)
