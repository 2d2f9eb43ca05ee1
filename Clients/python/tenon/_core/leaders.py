"""Remembers the hints of the nodes. A missing or outdated hint costs only time."""

import bisect
import threading

from .link import Hint

# Each hint has two keys. A client that exceeds the bound begins again.
HINTS_MAX = 4096


class Leaders:
    """The number of the node that leads each known range of keys, in one epoch."""

    def __init__(self, epoch: int = 0) -> None:
        self.epoch = epoch
        self._mutex = threading.RLock()
        # The first keys and the hints of each keyspace, in order. A change replaces both, so a reader needs no mutex.
        self._keyspaces: dict[str, tuple[list[bytes], list[Hint]]] = {}

    def of(self, keyspace: str, key: bytes) -> Hint | None:
        """Returns the hint for a key."""
        if (known := self._keyspaces.get(keyspace)) is None:
            return None
        starts, hints = known
        if (place := bisect.bisect_right(starts, key)) == 0:
            return None
        hint = hints[place - 1]
        return hint if hint.leader and (key < hint.end or not hint.end) else None

    def forget(self, keyspace: str, hint: Hint) -> None:
        """Drops an outdated hint."""
        self.note(keyspace, hint._replace(leader=0))

    def note(self, keyspace: str, hint: Hint) -> None:
        """Takes a hint, and forgets all ranges that overlap it."""
        with self._mutex:
            starts, hints = self._keyspaces.get(keyspace, ([], []))
            first = bisect.bisect_left(starts, hint.start)
            if hints[first : first + 1] == [hint]:
                return
            if sum(len(known) for known, _ in self._keyspaces.values()) >= HINTS_MAX:
                self._keyspaces = {keyspace: ([hint.start], [hint])}
                return
            if first and (hints[first - 1].end > hint.start or not hints[first - 1].end):
                first -= 1
            end = bisect.bisect_left(starts, hint.end) if hint.end else len(starts)
            self._keyspaces[keyspace] = (
                [*starts[:first], hint.start, *starts[end:]],
                [*hints[:first], hint, *hints[end:]],
            )
