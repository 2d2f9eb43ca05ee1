"""The cluster's time, which each idempotency key contains (Rule S3).

A node refuses a key that is ahead before the write runs. A key that is behind gets `SessionExpired`,
which leaves the outcome unknown. So the estimate goes back only if it is ahead for certain.
"""

import email.utils
import math
import os
import time
from typing import NamedTuple

from .._values import Json

# The header Tenon-Time omits the fraction of its second, and can be 0.2 s old.
_HEADER_LAG_SECONDS_MAX = 1.2
_UNAVAILABLE = 503
_SERVER_ERRORS = 500
# The version and the variant of a UUID, and the places of its random bits.
_UUID_MARKS = 7 << 76 | 2 << 62
_UUID_RANDOM = 0xFFF << 64 | (1 << 62) - 1


class Key(NamedTuple):
    """An idempotency key, and its time in seconds since 1970."""

    uuid: bytes
    time: float


def refuses_key_as_ahead(answer: Json) -> bool:
    """Whether a node has refused a write because of the time in its key. Other refusals have the same status."""
    return answer.get("outcome") == "notApplied" and "Idempotency-Key is ahead" in answer.get("message", "")


class ClusterClock:
    """An estimate of the cluster's time. It has no mutex: a race costs at most a refused attempt."""

    def __init__(self) -> None:
        self.is_set = False
        """Whether an answer has had the chance to correct the clock of this machine."""
        self.has_made_key = False
        """Whether the client has begun a write."""
        self._first_key_time = 0.0
        # Older nodes send only Date, which a proxy can replace.
        self._needs_date = True
        self._set(time.time())

    def now(self) -> float:
        """Returns the estimate in seconds since 1970."""
        # The wall clock can jump back, and the monotonic clock stops while the machine sleeps.
        wall, monotonic = self._offsets
        return max(time.time() + wall, time.monotonic() + monotonic)

    def new_key(self) -> Key:
        """Returns a UUID of version 7. Source: RFC 9562, section 5.7."""
        self.has_made_key = True
        now = self.now()
        bits = int(now * 1000) << 80 | _UUID_MARKS | int.from_bytes(os.urandom(10)) & _UUID_RANDOM
        return Key(bits.to_bytes(16), now)

    def begin_term(self, agreed: float) -> None:
        """Takes the first time that a promoted cluster shows. It refuses keys from before its promotion (Rule B10)."""
        if agreed > self.now():
            self._set(agreed)
        # The promotion can lie in the omitted fraction of the second.
        self._first_key_time = math.floor(agreed) + 1

    def seconds_until_keys(self) -> float:
        """Returns the wait after which a new key is younger than the last promotion; not positive for none."""
        return self._first_key_time - self.now()

    def note(self, status: int, agreed: float, date: str, asked_at: float) -> None:
        """Takes the times of an answer. `asked_at` is the estimate before its request, because answers can be late."""
        # A starting node does not know the cluster's time.
        if status != _UNAVAILABLE and (shown := self._read(agreed, date)):
            was_ahead = not self._needs_date and asked_at > shown + _HEADER_LAG_SECONDS_MAX
            if was_ahead or (shown > asked_at and shown > self.now()):
                self._set(shown)
        # A higher status can come from a proxy that reaches no node.
        if status < _SERVER_ERRORS:
            self.is_set = True

    def set_back(self, agreed: float, date: str) -> None:
        """Takes the times of an answer that refuses a key as ahead. Without a time, it undoes a wall clock's jump."""
        self._set(self._read(agreed, date) or time.monotonic() + self._offsets[1])

    def _read(self, agreed: float, date: str) -> float:
        """Returns the time that counts, or 0 for none. The first agreed time ends the use of Date."""
        if agreed:
            self._needs_date = False
            return agreed
        return _seconds(date) if self._needs_date else 0

    def _set(self, now: float) -> None:
        self._offsets = now - time.time(), now - time.monotonic()


def _seconds(date: str) -> float:
    """Returns 0 for a missing or unreadable header."""
    try:
        parts = email.utils.parsedate_tz(date)
        return email.utils.mktime_tz(parts) if parts else 0
    except (ValueError, OverflowError):
        return 0
