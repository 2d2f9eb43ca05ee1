"""The reads and writes of one run of a transaction's function."""

import contextlib
import re
import threading
from collections.abc import Iterable, Iterator

from .._errors import ConditionFailed, Invalid, LockLost, TooLarge
from .._values import (
    INT_MAX,
    INT_MIN,
    Data,
    Item,
    Json,
    Range,
    bytes_in,
    covers,
    item_in,
    merged,
    range_json,
    step_json,
    to_base64,
    to_keys,
)
from .calls import PAGE_ITEMS, Calls

_READS_MAX = 4096
_NUMBER = re.compile(rb"[+-]?[0-9]{1,19}|[0-9]{20}")


class Run:
    """Reads can overlap. The first answer about a key counts, also if a scan has passed the absent key."""

    def __init__(self, calls: Calls) -> None:
        self.steps: list[Json] = []
        """The writes so far, in their order."""
        self._calls = calls
        self._mutex = threading.Lock()
        self._is_over = False
        self._reads: dict[bytes, Item | None] = {}
        # In these ranges, `_reads` has every key with a value.
        self._scanned: list[Range] = []
        self._steps_of_key: dict[bytes, list[Json]] = {}
        self._holders: dict[bytes, bytes] = {}

    async def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Reads the unknown keys with one request, and returns all keys after the writes so far."""
        wanted = to_keys(keys)
        with self._running():
            missing = [key for key in set(wanted) if not self._knows(key)]
        stored = await self._calls.get_many(missing)
        with self._running():
            for key, item in zip(missing, stored, strict=True):
                if not self._knows(key):
                    self._reads[key] = item
            return [self._item(key) for key in wanted]

    async def scan(self, keys: Range, limit: int | None, reverse: bool) -> list[Item]:
        """Reads a range after the writes so far. The keys beyond the limit do not count as read."""
        items: list[Item] = []
        cursor = None
        size = min(limit or PAGE_ITEMS, PAGE_ITEMS)
        self._require_running()
        while len(items) != limit and keys.start != keys.end:
            page = await self._calls.page(keys, size, cursor, reverse)
            passed = _up_to(page.items[-1].key, keys, reverse) if page.next else keys
            with self._running():
                items = self._take(page.items, passed, limit, reverse)
            if len(self._reads) > _READS_MAX:
                raise TooLarge(f"a transaction can scan {_READS_MAX} keys: use a snapshot")
            if (cursor := page.next) is None:
                break
            # The run's own deletions can hide many stored keys.
            size = min(4 * size, PAGE_ITEMS)
        return items

    def put(self, key: Data, value: Data, expires_in: float | None) -> None:
        """Keeps a new value for the commit."""
        self.write(step_json("put", key, expires_in, value64=to_base64(value)))

    def write(self, step: Json) -> None:
        """Keeps any step for the commit."""
        with self._running():
            self.steps.append(step)
            if "key64" in step:
                self._steps_of_key.setdefault(bytes_in(step, "key"), []).append(step)

    def require(self, lock: bytes, holder: str) -> None:
        """Makes the holder of a lock a condition of the commit."""
        with self._running():
            self._holders[lock] = holder.encode()

    def end(self) -> None:
        """Refuses all further reads and writes, and the answers of running reads."""
        with self._mutex:
            self._is_over = True

    def needs_check(self, earlier: "Run | None") -> bool:
        """Whether the reads can contradict each other."""
        if self._holders:
            return True
        if earlier is None:
            return len(self._reads) > 1 or bool(self._scanned)
        knows_ranges = all(covers(earlier._scanned, keys) for keys in self._scanned)
        return not (knows_ranges and all(map(earlier._knows, self._reads)))

    async def commit(self, steps: list[Json]) -> int | None:
        """Returns None after a success, or the version at which a read was outdated."""
        guards = [{"key64": to_base64(key), "value64": to_base64(holder)} for key, holder in self._holders.items()]
        answer = await self._send(guards, steps)
        if answer["succeeded"]:
            return None
        await self._raise_if_final({bytes_in(step, "key") for step in steps if "amount" in step})
        return int(answer["version"])

    @contextlib.contextmanager
    def _running(self) -> Iterator[None]:
        with self._mutex:
            self._require_running()
            yield

    def _require_running(self) -> None:
        if self._is_over:
            raise Invalid("the transaction is over: use it only until its function returns")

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

    async def _raise_if_final(self, added: set[bytes]) -> None:
        """Raises the error of a lock or an addition that fails at an instant at which all reads hold.

        This takes a second transaction, because a read of an adjusted key would end the sharing of its lock.
        """
        keys = [*self._holders, *sorted(added - self._holders.keys())]
        if not keys:
            return
        answer = await self._send([], [step_json("get", key) for key in keys])
        if not answer["succeeded"]:
            return
        for key, result in zip(keys, answer["results"], strict=True):
            current = item_in(result, key)
            if key in self._holders and (current is None or current.value != self._holders[key]):
                raise LockLost(f"the lock {key!r} has expired or was deleted", failed_key=key)
            if key in added and self._replay(key, current)[1]:
                message = f"{key!r} is no number, or its sum would leave the bounds"
                raise ConditionFailed(message, failed_key=key, current=current)

    async def _send(self, guards: list[Json], steps: list[Json]) -> Json:
        """Runs steps on the condition that the guards and all reads hold."""
        reads = [
            {"key64": to_base64(key)} | ({"version": str(item.version)} if item else {"absent": True})
            for key, item in self._reads.items()
        ]
        body = {"op": "txn", "if": guards + reads, "scanned": list(map(range_json, self._scanned)), "then": steps}
        return await self._calls.run(body, is_write=any(step["op"] != "get" for step in steps))


def _sum(value: bytes, step: Json) -> int | None:
    """Returns the result of an addition; None if the cluster refuses it."""
    if not (_NUMBER.fullmatch(value) and INT_MIN <= int(value) <= INT_MAX):
        return None
    total: int = int(value) + step["amount"]
    return total if step["min"] <= total <= step["max"] else None


def _up_to(last: bytes, keys: Range, reverse: bool) -> Range:
    return Range(last, keys.end) if reverse else Range(keys.start, last + b"\0")
