"""The client and its keyspaces."""

import dataclasses
from collections.abc import Callable, Sequence
from typing import Any, Self, TypeVar

from . import _endpoints, _transaction
from ._errors import Invalid
from ._lock import Lock
from ._reads import ALL, Calls, Reader, Snapshot
from ._tls import File, TlsFiles
from ._transaction import Transaction
from ._transport import Transport
from ._values import (
    INT_MAX,
    INT_MIN,
    Condition,
    Data,
    Json,
    Range,
    addition_json,
    condition_json,
    merged,
    range_json,
    step_json,
    to_base64,
    to_bytes,
)
from ._watch import Watch

Result = TypeVar("Result")


class Keyspace(Reader):
    """The keys of one keyspace. Reads see the newest values, and each write runs at most once."""

    def with_timeout(self, seconds: float) -> "Keyspace":
        """Returns the same keyspace with another timeout for each call."""
        return Keyspace(dataclasses.replace(self._calls, timeout=seconds), self._ranges)

    def put(self, key: Data, value: Data, *, when: Condition | None = None, expires_in: float | None = None) -> int:
        """Sets a value, and returns its version. Raises `ConditionFailed` unless `when` holds."""
        return int(self._write(step_json("put", key, expires_in, value64=to_base64(value)), when)["version"])

    def delete(self, key: Data, *, when: Condition | None = None) -> bool:
        """Deletes a key, and returns whether it had a value."""
        return bool(self._write(step_json("delete", key), when)["found"])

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
        Raises `ConditionFailed` if the value is no number, or if the sum would leave its bounds.
        """
        request = addition_json(key, amount, (minimum, maximum), expires_in, keep_expiry)
        return int(self._write(request)["value"])

    def delete_range(self, keys: Range, *, open_ended: bool = False) -> bool:
        """Deletes all keys of a range, and returns whether the deletion was atomic.

        A range over more than 32 tablets is deleted tablet by tablet.
        A range without a start or an end, such as that of an empty prefix, needs `open_ended`.
        """
        is_open = not keys.start or keys.end is None
        if is_open and not open_ended:
            raise Invalid("the range has no start or no end: to delete all these keys, pass open_ended=True")
        request = {"op": "deleteRange"} | range_json(keys) | ({"all": True} if is_open else {})
        return "points" not in self._calls.run(request, is_write=True)

    def transaction(self, work: Callable[[Transaction], Result]) -> Result:
        """Runs a function whose reads and writes take effect at one instant. Returns its result.

        If another client changes a value that `work` has read, `work` runs again. So it must have
        no other effects. If it raises an exception or outlasts the timeout, nothing is written.
        Its exception reaches the caller only if its reads were consistent.
        """
        return _transaction.run(self._calls, work)

    def once(
        self, key: Data, request: object, work: Callable[[Transaction], object], *, expires_in: float | None = None
    ) -> Any:
        """Runs a transaction, unless one was committed under the business key `key`.

        The key stores a digest of `request` and the result of `work`. Both must be JSON values,
        and `request` without floats. So any process can repeat the call after any error, and gets
        the first result. Another request raises `KeyReused`.

        The key is deleted after `expires_in`, or else after a hundred years. No default TTL shortens this.
        """
        return self.transaction(_transaction.once(key, request, work, expires_in))

    def snapshot(self, *ranges: Range) -> Snapshot:
        """Returns a snapshot with all acknowledged writes to the ranges, by default to all keys."""
        keys = merged(list(ranges or [ALL]))
        answer = self._calls.run({"op": "snapshot", "of": [range_json(each) for each in keys]})
        return Snapshot(dataclasses.replace(self._calls, at=int(answer["version"])), keys)

    def watch(
        self, keys: Range = ALL, *, after: str | int | None = None, in_order: bool = False, with_progress: bool = False
    ) -> Watch:
        """Follows the changes of a range: from now on, or `after` a position or a version.

        With `in_order`, the changes of all tablets come in the order of their versions.
        `with_progress` adds an event without changes every few seconds while the range is quiet.
        A program that stores positions needs them, because an old position leaves the retention.
        """
        return Watch(self._calls, keys, after, in_order, with_progress)

    def lock(self, key: Data, *, lease: float = 10, wait: float | None = None) -> Lock:
        """Acquires a lock, and renews it three times per `lease` until its release.

        Raises `Conflict` if another process holds the lock for the whole `wait`. None waits forever.
        """
        return Lock(self._calls, to_bytes(key), lease, wait)

    def _write(self, request: Json, when: Condition | None = None) -> Json:
        condition = {} if when is None else {"if": condition_json(when)}
        return self._calls.run(request | condition, is_write=True)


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
        checked = _endpoints.parsed(endpoints, bool(ca or certificate), allow_plain_http)
        tls = TlsFiles(ca, certificate) if any(endpoint.has_tls for endpoint in checked) else None
        self._transport = Transport(checked, token.strip(), tls)
        self._timeout = timeout

    def keyspace(self, name: str) -> Keyspace:
        """Returns a keyspace, without a request."""
        return Keyspace(Calls(self._transport, name, self._timeout), [ALL])

    def close(self) -> None:
        """Ends the client's watches, running calls, threads and connections.

        A lock is no longer renewed, and stays taken until its lease ends. So release locks first.
        """
        self._transport.here().lifetime.end()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
