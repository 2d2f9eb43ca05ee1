"""The reads and writes of one run of a transaction's function."""

import threading
from collections.abc import Callable, Collection, Iterable

from .._errors import LockLost, TenonError, TooLarge
from .._values import (
    Data,
    Item,
    Json,
    Range,
    bytes_in,
    described,
    error_in,
    item_in,
    require_range,
    step_json,
    to_base64,
    to_keys,
)
from .calls import PAGE_ITEMS, Calls
from .usage import Usage
from .view import View, up_to

_READS_MAX = 4096


class Run:
    """Reads can overlap. The first answer about a key counts, also if a scan has passed the absent key."""

    def __init__(self, calls: Calls) -> None:
        self.refusals: list[TenonError] = []
        """The errors that a rule in the node has concluded from the reads, which can contradict each other."""
        self.usage = Usage()
        self._calls = calls
        self._mutex = threading.RLock()
        self._view = View()
        self._holders: dict[bytes, bytes] = {}
        self._delays: list[tuple[Json, float]] = []
        self._has_read_newest = calls.at is None

    @property
    def steps(self) -> list[Json]:
        """The writes so far, in their order."""
        return self._view.steps

    async def get_many(self, keys: Iterable[Data]) -> list[Item | None]:
        """Reads the unknown keys with one request, and returns all keys after the writes so far."""
        wanted = to_keys(keys)
        with self._mutex:
            view = self._running()
            missing = [key for key in dict.fromkeys(wanted) if not view.knows(key)]
        stored = await self._calls.get_many(missing)
        with self._mutex:
            view = self._running()
            for key, item in zip(missing, stored, strict=True):
                view.note(key, item)
            return [view.item(key) for key in wanted]

    def peek(self, key: bytes) -> Item | None:
        """Returns a key after the writes so far, without a request. None also stands for an unknown key."""
        with self._mutex:
            return self._running().item(key)

    def note_absent(self, key: bytes) -> None:
        """Counts a key as read, after another request has found no value."""
        with self._mutex:
            self._running().note(key, None)

    async def scan(self, keys: Range, limit: int | None, reverse: bool) -> list[Item]:
        """Reads a range after the writes so far. The keys beyond the limit do not count as read."""
        require_range(keys)
        items: list[Item] = []
        cursor = None
        size = min(limit or PAGE_ITEMS, PAGE_ITEMS)
        self._running()
        while len(items) != limit and keys.start != keys.end:
            page = await self._calls.page(keys, size, cursor, reverse)
            passed = up_to(page.items[-1].key, keys, reverse) if page.next else keys
            with self._mutex:
                items = self._running().take_page(page.items, passed, limit, reverse)
            if len(self._view.reads) > _READS_MAX:
                raise TooLarge(f"a transaction can scan {_READS_MAX} keys: use a snapshot")
            if (cursor := page.next) is None:
                break
            # The run's own deletions can hide many stored keys.
            size = min(4 * size, PAGE_ITEMS)
        return items

    async def delegate(
        self, keys: Range, operation: Json, is_current: Callable[[], bool] = lambda: True
    ) -> Json | None:
        """Lets the node continue the run with an operation on the keys of a table, and returns its answer.

        Returns None if the caller must ask again: because another thread or task has used these keys meanwhile,
        or because the operation is no longer current after the node's reads.
        """
        with self._mutex:
            within = self._running().within(keys)
        reads_at_version = operation["op"] == "find"
        send = self._calls.read if reads_at_version else self._calls.run
        answer = await send(operation | {"within": within}, near=keys.start)
        with self._mutex:
            view = self._running()
            if view.within(keys) != within:
                return None
            view.take_reads(answer)
            self._has_read_newest |= not reads_at_version
            if not is_current():
                return None
            if refusal := answer.get("refusal"):
                self.refusals.append(error_in(refusal | {"outcome": "notApplied"}))
                raise self.refusals[-1]
            view.take_steps(answer)
        return answer

    def write(self, step: Json) -> None:
        """Keeps any step for the commit."""
        with self._mutex:
            self._running().steps.append(step)

    def write_delayed(self, step: Json, seconds: float) -> None:
        """Keeps a step that is due some time after the commit, by the cluster's clock."""
        with self._mutex:
            self._running().steps.append(step)
            self._delays.append((step, seconds))

    def require(self, lock: bytes, holder: str) -> None:
        """Makes the holder of a lock a condition of the commit."""
        with self._mutex:
            self._running()
            self._holders[lock] = holder.encode()

    def end(self) -> None:
        """Refuses all further reads and writes, and the answers of running reads."""
        with self._mutex:
            self.usage.end()

    def write_receipt(self, step: Json) -> None:
        """Keeps the last step, after the function has ended."""
        self._view.steps.append(step)

    def needs_check(self, earlier: "Run | None") -> bool:
        """Whether the reads can contradict each other."""
        if self._holders:
            return True
        if earlier is None or self._has_read_newest:
            return len(self._view.reads) > 1 or bool(self._view.scanned)
        return not earlier._view.includes(self._view)

    async def commit(self, steps: list[Json]) -> int | None:
        """Returns None after a success, or the version at which a read was outdated."""
        guards = [{"key64": to_base64(key), "value64": to_base64(holder)} for key, holder in self._holders.items()]
        answer = await self._send(guards, steps, is_write=bool(steps))
        if answer["succeeded"]:
            return None
        await self._raise_if_final(dict.fromkeys(bytes_in(step, "key") for step in steps if "amount" in step))
        return int(answer["version"])

    def _running(self) -> View:
        self.usage.require_running()
        return self._view

    async def _raise_if_final(self, added: Collection[bytes]) -> None:
        """Raises the error of a lock or an addition that fails at an instant at which all reads hold.

        This takes a second transaction, because a read of an adjusted key would end the sharing of its lock.
        """
        keys = list(dict.fromkeys([*self._holders, *added]))
        if not keys:
            return
        answer = await self._send([], [step_json("get", key) for key in keys], is_write=False)
        if not answer["succeeded"]:
            return
        stored = {key: item_in(result, key) for key, result in zip(keys, answer["results"], strict=True)}
        for key, holder in self._holders.items():
            if (current := stored[key]) is None or current.value != holder:
                raise LockLost(f"the lock {described(key)} has expired or was deleted", failed_key=key)
        if error := self._view.failed_addition(stored):
            raise error

    async def _send(self, guards: list[Json], steps: list[Json], is_write: bool) -> Json:
        """Runs steps on the condition that the guards and all reads hold."""
        view = self._view
        body = {"op": "txn", "if": guards + view.conditions(), "then": steps, **view.scanned_json()}
        set_time = self._set_due_times if self._delays else None
        return await self._calls.run(body, near=view.first_key(), is_write=is_write, set_time=set_time)

    def _set_due_times(self, now: float) -> None:
        for step, seconds in self._delays:
            step["dueAtMs"] = round((now + seconds) * 1000)
