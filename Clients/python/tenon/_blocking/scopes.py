"""The transactions, locks and watches of the blocking client."""

import inspect
import threading
from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Self, TypeVar

from .._bases import BaseLock, BaseTransaction, BaseWatch
from .._changes import Event
from .._core import queues, tables
from .._core.run import Run
from .._core.watch import Follower
from .._queues import Job, Message
from .._tables import Found, Record, Table
from .._values import ALL, Data, Item, Range
from .runtime import CarriedStop, finish

Result = TypeVar("Result")


class Transaction(BaseTransaction):
    """The reads and writes of one run of the function of `Keyspace.transaction`.

    Reads go to the cluster at once, and show the run's earlier writes. Writes are kept until the
    function returns. The first read of a key counts, also if a scan has passed the absent key.

    Other threads can use it until the function returns. If one of their calls is still running then,
    the transaction raises `TypeError`, and writes nothing. A later call raises `Invalid`.
    """

    def get(self, key: Data) -> Item | None:
        """Reads a key. Returns None if the key has no value."""
        return self.get_many([key])[0]

    def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Reads several keys with one request."""
        with self._run.usage.open("get_many"):
            return finish(self._run.get_many(keys))

    def scan(self, keys: Range = ALL, *, limit: int | None = None, reverse: bool = False) -> list[Item]:
        """Reads a range in order. If another client changes it, the function runs again.

        If the scan stops at its limit, the keys after the last item do not count.
        """
        with self._run.usage.open("scan"):
            return finish(self._run.scan(keys, limit, reverse))

    def get_from(self, table: Table[Record], id: object) -> Record | None:
        """Reads a record. Returns None if the table has none with this ID."""
        return self.get_many_from(table, [id])[0]

    def get_many_from(self, table: Table[Record], ids: Iterable[object]) -> list[Record | None]:
        """Reads several records with one request."""
        with self._run.usage.open("get_many_from"):
            return finish(tables.get_many(self._run, table, ids))

    def find(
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
            return finish(tables.find_within(self._run, table, search))

    def insert_into(self, table: Table[Record], *records: Record) -> None:
        """Stores new records. Raises `NotUnique` if an ID or a unique value is in use."""
        with self._run.usage.open("insert_into"):
            finish(tables.insert(self._run, table, records))

    def put_into(self, table: Table[Record], *records: Record) -> None:
        """Stores or replaces records. A dataclass keeps the stored fields that it lacks, but a dict does not."""
        with self._run.usage.open("put_into"):
            finish(tables.put(self._run, table, records))

    def delete_from(self, table: Table[Any], *ids: object) -> None:
        """Deletes the records with these IDs, if they exist."""
        with self._run.usage.open("delete_from"):
            finish(tables.delete(self._run, table, ids))

    def finish(self, job: Job[Any]) -> None:
        """Deletes a job with the other writes, so they happen exactly once. Raises `LockLost` if it is gone."""
        with self._run.usage.open("finish"):
            finish(queues.finish(self._run, job))


def for_core(work: Callable[[Transaction], Result]) -> Callable[[Run], Awaitable[Result]]:
    """Returns an application's function in the form that the core calls."""

    async def call(run: Run) -> Result:
        try:
            return work(Transaction(run))
        except StopIteration as stop:
            raise CarriedStop(stop) from None
        finally:
            run.end()

    return call


def handler_for_core(handler: Callable[[Job[Message]], object]) -> Callable[[Job[Message]], Awaitable[object]]:
    """Returns a handler in the form that the core calls. A job must not count as done if its handler has not run."""
    problem = "the handler of a blocking client cannot be async: use an AsyncClient"
    if inspect.iscoroutinefunction(handler):
        raise TypeError(problem)

    async def call(job: Job[Message]) -> object:
        if inspect.isawaitable(result := handler(job)):
            raise TypeError(problem)
        return result

    return call


class Lock(BaseLock):
    """A lock that this process holds until `release`, or until the end of its `with` block.

    A stalled holder cannot know that it has lost the lock. So only `Transaction.require` and
    `token` make its writes safe. A forked child neither holds nor releases its parent's lock.
    """

    def release(self) -> None:
        """Releases the lock. Raises `LockLost` if it was not renewed in time, and `Denied` if it may stay."""
        finish(self._holding.release())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        finish(self._holding.end_block(has_failed=kind is not None))


class Watch(BaseWatch):
    """An iterator over the changes of a range. It yields each change once, also if nodes fail.

    If no node answers within the timeout, `next` raises `Unavailable`, and can be called again.
    """

    def __init__(self, follower: Follower) -> None:
        super().__init__(follower)
        self._mutex = threading.Lock()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Event:
        self._follower.require_own_process()
        with self._mutex:
            event = finish(self._follower.next())
        if event is None:
            raise StopIteration
        return event

    def close(self) -> None:
        """Ends the watch, also from another thread or a signal handler while `next` waits."""
        self._follower.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
