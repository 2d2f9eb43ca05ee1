"""The keys as one run of a transaction sees them: its reads, and on top of them its writes."""

from collections.abc import Mapping

from .._errors import Invalid, TenonError
from .._values import Item, Json, Range, bytes_in, covers, described, has_bytes, merged, range_in, range_json, to_base64
from .additions import added


class View:
    """It has no mutex and sends nothing. The first read of a key counts."""

    def __init__(self) -> None:
        self.reads: dict[bytes, Item | None] = {}
        self.scanned: list[Range] = []
        """In these ranges, `reads` has every key with a value."""
        self.steps: list[Json] = []
        self._sorted_steps: dict[bytes, list[Json]] = {}
        self._sorted_count = 0

    @property
    def _steps_of_key(self) -> dict[bytes, list[Json]]:
        """Most runs never read after a write, so the steps get their keys only on demand."""
        for step in filter(_writes_key, self.steps[self._sorted_count :]):
            self._sorted_steps.setdefault(bytes_in(step, "key"), []).append(step)
        self._sorted_count = len(self.steps)
        return self._sorted_steps

    def knows(self, key: bytes) -> bool:
        """Whether a key counts as read."""
        return key in self.reads or (bool(self.scanned) and any(key in keys for keys in self.scanned))

    def includes(self, other: "View") -> bool:
        """Whether all reads of another view count as read here."""
        return all(covers(self.scanned, keys) for keys in other.scanned) and all(map(self.knows, other.reads))

    def note(self, key: bytes, item: Item | None) -> None:
        """Takes a read, unless the key is known."""
        if not self.knows(key):
            self.reads[key] = item

    def item(self, key: bytes) -> Item | None:
        """Returns a known key after the writes so far."""
        item = self.reads.get(key)
        for step in self._steps_of_key.get(key, ()) if self.steps else ():
            if not isinstance(result := _after(step, key, item), TenonError):
                item = result
        return item

    def failed_addition(self, stored: Mapping[bytes, Item | None]) -> TenonError | None:
        """Returns the error of the first step that fails. `stored` has all keys to which the run adds."""
        items = dict(stored)
        for step in filter(_writes_key, self.steps):
            if (key := bytes_in(step, "key")) in items:
                if isinstance(result := _after(step, key, items[key]), TenonError):
                    result.current = stored[key] if result.failed_key else None
                    return result
                items[key] = result
        return None

    def take_page(self, stored: list[Item], passed: Range, limit: int | None, reverse: bool) -> list[Item]:
        """Takes the page that ends `passed`, and returns the first items of all of `passed`."""
        found = {item.key: item for item in stored if not self.knows(item.key)}
        keys = {key for key in (*found, *self.reads, *self._steps_of_key) if key in passed}
        items = []
        for key in sorted(keys, reverse=reverse):
            if key in found:
                self.reads[key] = found[key]
            if item := self.item(key):
                items.append(item)
            if len(items) == limit:
                passed = up_to(key, passed, reverse)
                break
        self.scanned = merged([*self.scanned, passed])
        return items

    def within(self, table: Range) -> Json:
        """Returns the field `within` for the keys of a table."""
        steps = [step for key, steps in self._steps_of_key.items() if key in table for step in steps]
        if addition := next((step for step in steps if "amount" in step), None):
            key = bytes_in(addition, "key")
            problem = f"the transaction adds to {described(key)}, which begins with the name of a table that it uses"
            raise Invalid(f"{problem}: give the number a key with another first part", failed_key=key)
        reads = [_read_json(key, item) for key, item in self.reads.items() if key in table]
        scanned = [range_json(part) for keys in self.scanned if (part := _shared(keys, table))]
        return {"reads": reads, "scanned": scanned, "then": steps}

    def take_reads(self, answer: Json) -> None:
        """Takes the reads with which the node has answered `within`."""
        for read in answer.get("reads", ()):
            key = bytes_in(read, "key")
            has_value = has_bytes(read, "value")
            self.note(key, Item(key, bytes_in(read, "value"), int(read["version"])) if has_value else None)
        self.scanned = merged([*self.scanned, *map(range_in, answer.get("scanned", ()))])

    def take_steps(self, answer: Json) -> None:
        """Takes the writes with which the node has answered `within`."""
        self.steps.extend(answer.get("then", ()))

    def conditions(self) -> list[Json]:
        """Returns the conditions that hold as long as no read key changes."""
        return [
            {"key64": to_base64(key), "version": str(item.version)}
            if item
            else {"key64": to_base64(key), "absent": True}
            for key, item in self.reads.items()
        ]

    def scanned_json(self) -> Json:
        """Returns the field `scanned` of a commit, or no field."""
        return {"scanned": [range_json(keys) for keys in self.scanned]} if self.scanned else {}

    def first_key(self) -> bytes:
        """Returns a key of the commit, or no bytes."""
        written = next(filter(_writes_key, self.steps), None)
        return bytes_in(written, "key") if written else next(iter(self.reads), b"")


def up_to(last: bytes, keys: Range, reverse: bool) -> Range:
    """Returns the part of a range that a scan has passed with the key `last`."""
    return Range(last, keys.end) if reverse else Range(keys.start, last + b"\0")


def _writes_key(step: Json) -> bool:
    """No read sees a receipt, an append or a message."""
    return step["op"] != "receipt" and has_bytes(step, "key")


def _after(step: Json, key: bytes, item: Item | None) -> Item | TenonError | None:
    """Returns a key after a step, or the error of an addition."""
    if "amount" in step:
        return added(key, item, step)
    return Item(key, bytes_in(step, "value"), 0) if step["op"] == "put" else None


def _read_json(key: bytes, item: Item | None) -> Json:
    content = {"value64": to_base64(item.value), "version": str(item.version)} if item else {}
    return {"key64": to_base64(key)} | content


def _shared(keys: Range, table: Range) -> Range | None:
    start = max(keys.start, table.start)
    end = min(end for end in (keys.end, table.end) if end is not None)
    return Range(start, end) if start < end else None
