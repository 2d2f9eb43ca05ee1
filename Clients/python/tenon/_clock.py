"""The cluster's time, which each idempotency key contains (Rule S3).

A node refuses a key that is ahead before the write runs, and names the cluster's time. A key that is
behind gets `SessionExpired`, which leaves the outcome unknown. So the estimate follows the latest of
all clocks, and only a node's refusal sets it back.
"""

import email.utils
import re
import time
import uuid
from datetime import datetime
from typing import NamedTuple

from ._values import Json

_REFUSAL = re.compile(r"Idempotency-Key is ahead of the cluster's time, (\d{4}-\d\d-\d\dT[\d:.]+Z)")


class Key(NamedTuple):
    """An idempotency key, and its time in seconds since 1970."""

    text: str
    time: float


def time_in_refusal(answer: Json) -> float | None:
    """Returns the cluster's time if a node has refused a key as ahead. Unlike Date, no proxy replaces it."""
    found = answer.get("outcome") == "notApplied" and _REFUSAL.search(answer.get("message", ""))
    return datetime.fromisoformat(found[1]).timestamp() if found else None


class ClusterClock:
    """An estimate of the cluster's time. It has no mutex: a race costs at most a refused attempt."""

    def __init__(self) -> None:
        self.is_set = False
        """Whether an answer has had the chance to correct a slow clock of this machine."""
        self._last_date = ""
        # The header Date can come from a proxy, whose clock is ahead by at most these seconds.
        self._date_lead = 0.0
        self._set(time.time())

    def new_key(self) -> Key:
        """Returns a UUID of version 7. Source: RFC 9562, section 5.7."""
        now = self._now()
        return Key(f"{int(now * 1000):012x}7{uuid.uuid4().hex[13:]}", now)

    def note(self, date: str) -> None:
        """Takes the header Date of an answer."""
        if date != self._last_date:
            if (least := _seconds(date) - self._date_lead) > self._now():
                self._set(least)
            self._last_date = date
        self.is_set = True

    def correct(self, cluster_time: float, date: str) -> None:
        """Takes the time and the header Date of a node's refusal."""
        if (lead := _seconds(date) - cluster_time) > 0:
            self._date_lead = max(self._date_lead, lead + 1)  # The header omits the fraction of its second.
        self._set(cluster_time)

    def trust_dates(self) -> None:
        """Forgets the lead of a proxy after a key was too old, because the proxy may have been corrected."""
        self._date_lead, self._last_date = 0.0, ""

    def _now(self) -> float:
        # The wall clock can jump back, and the monotonic clock stops while the machine sleeps.
        wall, monotonic = self._offsets
        return max(time.time() + wall, time.monotonic() + monotonic)

    def _set(self, now: float) -> None:
        self._offsets = now - time.time(), now - time.monotonic()


def _seconds(date: str) -> float:
    """Returns 0 for a missing or unreadable header."""
    try:
        parts = email.utils.parsedate_tz(date)
        return email.utils.mktime_tz(parts) if parts else 0
    except (ValueError, OverflowError):
        return 0
