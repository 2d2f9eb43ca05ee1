"""The blocking client and its keyspaces."""

import dataclasses
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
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
from .channel import ThreadChannel
from .runtime import Threads, finish
from .scopes import Lock, Transaction, Watch, for_core, handler_for_core

Result = TypeVar("Result")


class Reader:
    """The reads that a keyspace and a snapshot share."""

    def __init__(self, reads: Reads) -> None:
        self._reads = reads
        self._calls = reads.calls

    def get(self, key: Data) -> Item | None:
        """Reads a key. Returns None if the key has no value."""
        return finish(self._reads.get(key))

    def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Reads several keys at one instant. Their values may have 8 MiB together."""
        return finish(self._reads.get_many(keys))

    def page(self, keys: Range, limit: int, *, after: str | None = None, reverse: bool = False) -> Page:
        """Reads up to `limit` items, at most 10,000. `after` is the `next` of the previous page."""
        return finish(self._reads.page(keys, limit, after, reverse))

    def scan(self, keys: Range = ALL, *, limit: int | None = None, reverse: bool = False) -> Iterator[Item]:
        """Yields the items of a range in order, as they were at one instant.

        It reads each page when the loop needs it. After a long pause of the loop, it raises `HistoryGone`.
        """
        return _items(self._reads.scan(keys, limit, reverse))

    def get_from(self, table: Table[Record], id: object) -> Record | None:
        """Reads a record. Returns None if the table has none with this ID."""
        return self.get_many_from(table, [id])[0]

    def get_many_from(self, table: Table[Record], ids: Iterable[object]) -> list[Record | None]:
        """Reads several records with one request."""
        return finish(tables.get_many(self._reads, table, ids))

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
        """Returns the records that have `values` in an index, or whose values lie from `start` up to before `end`.

        The order is that of the values, and then of the IDs. For several fields, `start` and `end` are tuples,
        which can be shorter. `after` is the `next` of an earlier result.
        Outside a snapshot, a search for more than 1,000 records sees several instants.
        """
        search = tables.Search(index, values, start, end, limit, after, reverse)
        return finish(tables.find(self._reads, table, search))


def _items(scan: Scan) -> Iterator[Item]:
    while scan.has_more:
        yield from finish(scan.next_page())


class Snapshot(Reader):
    """Reads that all see one instant. Without a hold, they work for the retention of the keyspace."""

    @property
    def version(self) -> int:
        """The version of all reads."""
        return self._reads.version


class Keyspace(Reader):
    """The keys of one keyspace. Reads see the newest values, and each write runs at most once."""

    def with_timeout(self, seconds: float) -> "Keyspace":
        """Returns the same keyspace with another timeout for each call."""
        return Keyspace(Reads(dataclasses.replace(self._calls, timeout=seconds)))

    def put(self, key: Data, value: Data, *, when: Condition | None = None, expires_in: float | None = None) -> int:
        """Sets a value, and returns its version. Raises `ConditionFailed` unless `when` holds."""
        return finish(writes.put(self._calls, key, value, when, expires_in))

    def delete(self, key: Data, *, when: Condition | None = None) -> bool:
        """Deletes a key, and returns whether it had a value."""
        return finish(writes.delete(self._calls, key, when))

    def add(
        self,
        key: Data,
        amount: int,
        *,
        minimum: int = INT_MIN,
        maximum: int = INT_MAX,
        expires_in: float | None = None,
        keep_expiry: bool = True,
    ) -> int:
        """Adds to a decimal number, and returns the sum. A key without a value counts as 0.

        The sum keeps the TTL of the value. `expires_in` counts for a value without one, or without `keep_expiry`.
        Raises `ConditionFailed` if the sum would leave its bounds, and `MalformedValue` for no whole number.
        """
        return finish(writes.add(self._calls, key, amount, (minimum, maximum), expires_in, keep_expiry))

    def delete_range(self, keys: Range, *, open_ended: bool = False) -> bool:
        """Deletes all keys of a range, and returns whether the deletion was atomic.

        A range over more than 32 tablets is deleted tablet by tablet.
        A range without a start or an end, such as that of an empty prefix, needs `open_ended`.
        """
        return finish(writes.delete_range(self._calls, keys, open_ended))

    def transaction(self, work: Callable[[Transaction], Result]) -> Result:
        """Runs a function whose reads and writes take effect at one instant. Returns its result.

        If another client changes a value that `work` has read, `work` runs again. So it must have
        no other effects. If it raises an exception or outlasts the timeout, nothing is written.
        Its exception reaches the caller only if its reads were consistent.
        """
        return finish(closures.transact(self._calls, for_core(work)))

    def once(
        self,
        key: Data,
        request: object,
        work: Callable[[Transaction], object],
        *,
        expires_in: float | None = None,
        returns: object = None,
        keeps_decline: bool = False,
    ) -> Any:
        """Runs a transaction, unless one was committed under the business key `key`.

        The key stores a digest of `request` and the result of `work`. So any process can repeat the call
        after any error, and gets the first result. Another request raises `KeyReused`.

        The request is a value of `to_json` without floats. `returns` names the type of the result, as in
        `from_json`. Without it, the result consists of dicts, lists, str, int, float, bool and None.

        The key is deleted after `expires_in`, or else after a hundred years. No default TTL shortens this.

        If a bound of an addition fails, the key stays unused. With `keeps_decline`, it stores the decline instead,
        and each repetition raises the same `ConditionFailed`.
        """
        return finish(once.Once(self._calls, key, request, expires_in, returns).run(for_core(work), keeps_decline))

    def build_indexes(self, table: Table[Any]) -> None:
        """Adds the missing entries of all indexes, after a new declaration or an import. The table stays in use."""
        finish(tables.build_indexes(self._calls, table))

    def drop_index(self, table: Table[Any], index: str) -> None:
        """Removes an index with its entries."""
        finish(tables.drop_index(self._calls, table, index))

    def consume(
        self,
        queue: Queue[Message],
        handler: Callable[[Job[Message]], object],
        *,
        workers: int = 1,
        lease: float = 30,
        stop: threading.Event | None = None,
        grace: float = 5,
    ) -> None:
        """Passes each message of a queue to `handler` at least once, until `stop`, `close` or an interrupt.

        If the handler returns, the message is deleted. If it raises an exception, or its process dies, the
        message gets a further attempt. The call continues through outages.

        Args:
            queue: The queue. Any number of processes can consume it.
            handler: The work for one job.
            workers: The number of threads. A single worker gets the first attempts in the order of their commits.
            lease: The time after which another worker may take the job of a silent worker.
                While a handler runs, its lease is extended, for at most an hour.
            stop: An event that ends the call.
            grace: The time that running handlers get at the end. Then their jobs go back, and keep their attempts.
        """
        consumer = Consumer(self._calls, queue, handler_for_core(handler), workers, lease, grace)
        finish(consumer.run(stop.is_set if stop else lambda: False, cancels_at_once=False))

    def failed_jobs(self, queue: Queue[Any], *, limit: int | None = None) -> list[FailedJob]:
        """Returns the messages whose attempts are used up, the oldest first."""
        return finish(queues.failed_jobs(self._calls, queue, limit))

    def retry(self, queue: Queue[Any], job: FailedJob) -> None:
        """Gives a failed message all its attempts again, unless it is gone. It keeps its ID."""
        finish(queues.retry(self._calls, queue, job))

    def snapshot(self, *ranges: Range, hold: bool = False) -> Snapshot:
        """Returns a snapshot with all acknowledged writes to the ranges, by default to all keys.

        With `hold`, it stays readable for ten minutes, even if the retention is shorter. This needs the right `scan`.
        """
        return Snapshot(finish(self._reads.snapshot(ranges, hold)))

    def watch(
        self, keys: Range = ALL, *, after: str | int | None = None, in_order: bool = False, with_progress: bool = False
    ) -> Watch:
        """Follows the changes of a range: from now on, or `after` a position or a version.

        With `in_order`, the changes of all tablets come in the order of their versions.
        `with_progress` adds an event without changes every few seconds while the range is quiet.
        A program that stores positions needs them, because an old position leaves the retention.
        """
        follower = Follower(self._calls, keys, after, in_order, with_progress)
        return Watch(finish(follower.start()))

    def lock(self, key: Data, *, lease: float = 10, wait: float | None = None) -> Lock:
        """Acquires a lock, and renews it three times per `lease` until its release.

        Raises `Conflict` if another process holds the lock for the whole `wait`. None waits forever.
        """
        return Lock(finish(lock.acquire(self._calls, key, lease, wait)))


class Client:
    """The connections to a cluster. Create one client for a process, and share it."""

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
        """Creates a client, which connects at its first call.

        Args:
            endpoints: The URLs of the nodes' HTTP addresses. The client begins with the first.
                Each address of a name counts as a node.
            token: A service token, from `tenon access token create`.
            ca: The file `ca.pem` of the cluster; None trusts the authorities of the system.
            certificate: The files `client.pem` and `client.key`. The client follows changes of all three files.
            timeout: The longest time for a call with all its attempts, in seconds.
            allow_plain_http: Whether `http://` may carry the token beyond loopback, such as to a proxy.
        """
        self._sender = new_sender(Threads, ThreadChannel, endpoints, token, ca, certificate, allow_plain_http)
        self._timeout = timeout
        finish(self._sender.check_names(timeout))

    def keyspace(self, name: str) -> Keyspace:
        """Returns a keyspace, without a request."""
        return Keyspace(Reads(Calls(self._sender, name, self._timeout)))

    def close(self) -> None:
        """Ends the client's consumers, watches, running calls, threads and connections.

        A lock is no longer renewed, and stays taken until its lease ends. So release locks first.
        """
        finish(self._sender.here().lifetime.end())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
