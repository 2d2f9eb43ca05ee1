"""Transactions that are functions.

A run reads the newest values, and its commit checks their versions. If a run without writes fails
this check, the next run reads at the version of the check. That run needs no check, as long as it
reads the same keys. So writers cannot starve a function that only reads.
"""

import base64
import contextlib
import dataclasses
import hashlib
import inspect
import itertools
import json
import re
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, TypeVar

from ._errors import (
    ConditionFailed,
    Conflict,
    HistoryGone,
    Invalid,
    KeyReused,
    LockLost,
    MalformedValue,
    TenonError,
    TooLarge,
)
from ._lock import Lock
from ._reads import ALL, PAGE_ITEMS, Calls
from ._transport import pause_after
from ._values import (
    INT_MAX,
    INT_MIN,
    Data,
    Item,
    Json,
    Range,
    addition_json,
    bytes_in,
    covers,
    item_in,
    merged,
    range_json,
    step_json,
    to_base64,
    to_bytes,
    to_keys,
)

Result = TypeVar("Result")
_READS_MAX = 4096
# The longest TTL. A receipt without a TTL would get the keyspace's default, and its work could run again.
_RECEIPT_SECONDS = 36_525 * 86_400
_NUMBER = re.compile(rb"[+-]?[0-9]{1,19}|[0-9]{20}")


class Transaction:
    """The reads and writes of one run of the function of `Keyspace.transaction`.

    Reads go to the cluster at once, and show the run's earlier writes. Writes are kept until the
    function returns. The first read of a key counts, also if a scan has passed the absent key.
    """

    def __init__(self, calls: Calls) -> None:
        self._calls = calls
        self._mutex = threading.Lock()
        self._is_over = False
        self._reads: dict[bytes, Item | None] = {}
        # In these ranges, `_reads` has every key with a value.
        self._scanned: list[Range] = []
        self._steps: list[Json] = []
        self._steps_of_key: dict[bytes, list[Json]] = {}
        self._holders: dict[bytes, bytes] = {}

    def get(self, key: Data) -> Item | None:
        """Reads a key. Returns None if the key has no value."""
        return self.get_many([key])[0]

    def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Reads several keys with one request."""
        wanted = to_keys(keys)
        with self._running():
            missing = [key for key in set(wanted) if not self._knows(key)]
            self._reads.update(zip(missing, self._calls.get_many(missing), strict=True))
            return [self._item(key) for key in wanted]

    def scan(self, keys: Range = ALL, *, limit: int | None = None, reverse: bool = False) -> list[Item]:
        """Reads a range in order. If another client changes it, the function runs again.

        If the scan stops at its limit, the keys after the last item do not count.
        """
        items: list[Item] = []
        cursor, size = None, min(limit or PAGE_ITEMS, PAGE_ITEMS)
        with self._running():
            while len(items) != limit and keys.start != keys.end:
                page = self._calls.page(keys, size, cursor, reverse)
                passed = _up_to(page.items[-1].key, keys, reverse) if page.next else keys
                items = self._take(page.items, passed, limit, reverse)
                if len(self._reads) > _READS_MAX:
                    raise TooLarge(f"a transaction can scan {_READS_MAX} keys: use a snapshot")
                if (cursor := page.next) is None:
                    break
                # The run's own deletions can hide many stored keys.
                size = min(4 * size, PAGE_ITEMS)
        return items

    def put(self, key: Data, value: Data, *, expires_in: float | None = None) -> None:
        """Sets the value of a key. The cluster deletes the value after `expires_in`."""
        self._write(step_json("put", key, expires_in, value64=to_base64(value)))

    def delete(self, key: Data) -> None:
        """Deletes a key."""
        self._write(step_json("delete", key))

    def add(
        self,
        key: Data,
        amount: int,
        *,
        minimum: int = INT_MIN,
        maximum: int = INT_MAX,
        expires_in: float | None = None,
        keep_expiry: bool = True,
    ) -> None:
        """Adds to a decimal number without reading it, so other additions cause no new run.

        If the sum would leave its bounds, the transaction raises `ConditionFailed`.
        The TTL of the sum is as in `Keyspace.add`.
        """
        self._write(addition_json(key, amount, (minimum, maximum), expires_in, keep_expiry))

    def adjust(self, key: Data, amount: int, *, minimum: int = INT_MIN, maximum: int = INT_MAX) -> None:
        """Adds like `add`, without waiting for other transactions that adjust the key."""
        self._write(step_json("adjust", key, amount=amount, min=minimum, max=maximum))

    def append(self, prefix: Data, value: Data) -> None:
        """Stores a value under a new key, in the order of commits. The run cannot read it."""
        self._write({"op": "append", "prefix64": to_base64(prefix), "value64": to_base64(value)})

    def require(self, lock: Lock) -> None:
        """Lets the transaction raise `LockLost` unless this lock of its keyspace is still held."""
        with self._running():
            self._holders[lock.key] = lock.holder.encode()

    @contextlib.contextmanager
    def _running(self) -> Iterator[None]:
        with self._mutex:
            if self._is_over:
                raise Invalid("the transaction is over: use it only until its function returns")
            yield

    def _write(self, step: Json) -> None:
        with self._running():
            self._steps.append(step)
            if "key64" in step:
                self._steps_of_key.setdefault(bytes_in(step, "key"), []).append(step)

    def _knows(self, key: bytes) -> bool:
        return key in self._reads or any(key in keys for keys in self._scanned)

    def _replay(self, key: bytes, item: Item | None) -> tuple[Item | None, bool]:
        """Returns a stored item after the writes so far, and whether an addition has failed."""
        has_failed = False
        for step in self._steps_of_key.get(key, ()):
            if "amount" not in step:
                item = Item(key, bytes_in(step, "value"), 0) if step["op"] == "put" else None
            elif (total := _sum(item.value if item else b"0", step)) is not None:
                item = Item(key, b"%d" % total, 0)
            else:
                has_failed = True
        return item, has_failed

    def _item(self, key: bytes) -> Item | None:
        return self._replay(key, self._reads.get(key))[0]

    def _take(self, stored: list[Item], passed: Range, limit: int | None, reverse: bool) -> list[Item]:
        """Takes the page that ends `passed`, and returns the first items of all of `passed`."""
        found = {item.key: item for item in stored if not self._knows(item.key)}
        keys = {key for key in (*found, *self._reads, *self._steps_of_key) if key in passed}
        items = []
        for key in sorted(keys, reverse=reverse):
            if key in found:
                self._reads[key] = found[key]
            if item := self._item(key):
                items.append(item)
            if len(items) == limit:
                passed = _up_to(key, passed, reverse)
                break
        self._scanned = merged([*self._scanned, passed])
        return items

    def _needs_check(self, earlier: "Transaction | None") -> bool:
        """Whether the reads can contradict each other."""
        if self._holders:
            return True
        if earlier is None:
            return len(self._reads) > 1 or bool(self._scanned)
        knows_ranges = all(covers(earlier._scanned, keys) for keys in self._scanned)
        return not (knows_ranges and all(map(earlier._knows, self._reads)))

    def _commit(self, steps: list[Json]) -> int | None:
        """Returns None after a success, or the version at which a read was outdated."""
        guards = [{"key64": to_base64(key), "value64": to_base64(holder)} for key, holder in self._holders.items()]
        answer = self._send(guards, steps)
        if answer["succeeded"]:
            return None
        self._raise_if_final({bytes_in(step, "key") for step in steps if "amount" in step})
        return int(answer["version"])

    def _raise_if_final(self, added: set[bytes]) -> None:
        """Raises the error of a lock or an addition that fails at an instant at which all reads hold.

        This takes a second transaction, because a read of an adjusted key would end the sharing of its lock.
        """
        keys = [*self._holders, *sorted(added - self._holders.keys())]
        if not keys or not (answer := self._send([], [step_json("get", key) for key in keys]))["succeeded"]:
            return
        for key, result in zip(keys, answer["results"], strict=True):
            current = item_in(result, key)
            if key in self._holders and (current is None or current.value != self._holders[key]):
                raise LockLost(f"the lock {key!r} has expired or was deleted", failed_key=key)
            if key in added and self._replay(key, current)[1]:
                message = f"{key!r} is no number, or its sum would leave the bounds"
                raise ConditionFailed(message, failed_key=key, current=current)

    def _send(self, guards: list[Json], steps: list[Json]) -> Json:
        """Runs steps on the condition that the guards and all reads hold."""
        reads = [
            {"key64": to_base64(key)} | ({"version": str(item.version)} if item else {"absent": True})
            for key, item in self._reads.items()
        ]
        body = {"op": "txn", "if": guards + reads, "scanned": list(map(range_json, self._scanned)), "then": steps}
        return self._calls.run(body, is_write=any(step["op"] != "get" for step in steps))


def _sum(value: bytes, step: Json) -> int | None:
    """Returns the result of an addition; None if the cluster refuses it."""
    if not (_NUMBER.fullmatch(value) and INT_MIN <= int(value) <= INT_MAX):
        return None
    total: int = int(value) + step["amount"]
    return total if step["min"] <= total <= step["max"] else None


def _up_to(last: bytes, keys: Range, reverse: bool) -> Range:
    return Range(last, keys.end) if reverse else Range(keys.start, last + b"\0")


def run(calls: Calls, work: Callable[[Transaction], Result]) -> Result:
    """Runs `work` until a run is committed, and returns its result."""
    deadline = calls.end()
    earlier: Transaction | None = None
    at: int | None = None
    for failures in itertools.count():
        tx = Transaction(dataclasses.replace(calls, deadline=deadline, at=at))
        failure: Exception | None = None
        try:
            result = work(tx)
            if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
                raise TypeError("a transaction's function cannot be async or return a generator")
        except Exception as error:
            if isinstance(error, HistoryGone) and earlier is not None:
                earlier = at = None
                continue
            if isinstance(error, TenonError) and not isinstance(error, KeyReused | MalformedValue):
                raise
            failure = error  # Reads that contradict each other can be its cause.
        finally:
            with tx._mutex:
                tx._is_over = True
        steps = tx._steps if failure is None else []
        outdated = tx._commit(steps) if steps or tx._needs_check(earlier) else None
        if outdated is None:
            if failure is not None:
                raise failure
            return result
        pause = pause_after(failures)
        # A run that ends at the deadline would have an unknown outcome.
        if time.monotonic() + 2 * pause >= deadline:
            break
        if steps or earlier is not None:
            time.sleep(pause)
        earlier, at = (None, None) if steps else (tx, outdated)
    raise Conflict("other clients changed the read keys until the deadline")


def once(
    key: Data, request: object, work: Callable[[Transaction], object], expires_in: float | None
) -> Callable[[Transaction], Any]:
    """Returns a function that runs `work` and stores a receipt, unless `key` has a receipt."""
    # The digest is that of Swift's JSONEncoder, which escapes slashes and spells floats otherwise.
    text = json.dumps(request, sort_keys=True, ensure_ascii=False, separators=(",", ":"))
    json.loads(text, parse_float=_refuse_float, parse_constant=_refuse_float)
    digest = base64.b64encode(hashlib.sha256(text.replace("/", "\\/").encode()).digest()).decode()

    def run_once(tx: Transaction) -> Any:
        if stored := tx.get(key):
            receipt = stored.value
        else:
            receipt = json.dumps({"request": digest, "result": work(tx)}, allow_nan=False, ensure_ascii=False).encode()
            tx.put(key, receipt, expires_in=_RECEIPT_SECONDS if expires_in is None else expires_in)
        try:
            fields = json.loads(receipt)
            first, result = fields["request"], fields["result"]
        except (ValueError, TypeError, KeyError):
            raise MalformedValue(f"the value of {key!r} is no receipt") from None
        if first != digest:
            raise KeyReused(f"another request has run under the key {key!r}", failed_key=to_bytes(key))
        return result

    return run_once


def _refuse_float(text: str) -> None:
    raise TypeError(f"the request contains the float {text}: give an integer or a string")
