"""The transactions, locks and watches of the blocking client."""

import threading
from collections.abc import Awaitable, Callable, Iterable
from typing import Self, TypeVar

from .._bases import BaseLock, BaseTransaction, BaseWatch
from .._changes import Event
from .._core.run import Run
from .._core.watch import Follower
from .._values import ALL, Data, Item, Range
from .runtime import CarriedStop, finish

Result = TypeVar("Result")


class Transaction(BaseTransaction):
    """The reads and writes of one run of the function of `Keyspace.transaction`.

    Reads go to the cluster at once, and show the run's earlier writes. Writes are kept until the
    function returns. The first read of a key counts, also if a scan has passed the absent key.
    """

    def get(self, key: Data) -> Item | None:
        """Reads a key. Returns None if the key has no value."""
        return self.get_many([key])[0]

    def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Reads several keys with one request."""
        return finish(self._run.get_many(keys))

    def scan(self, keys: Range = ALL, *, limit: int | None = None, reverse: bool = False) -> list[Item]:
        """Reads a range in order. If another client changes it, the function runs again.

        If the scan stops at its limit, the keys after the last item do not count.
        """
        return finish(self._run.scan(keys, limit, reverse))


def for_core(work: Callable[[Transaction], Result]) -> Callable[[Run], Awaitable[Result]]:
    """Returns an application's function in the form that the core calls."""

    async def call(run: Run) -> Result:
        try:
            return work(Transaction(run))
        except StopIteration as stop:
            raise CarriedStop(stop) from None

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
