"""Decides whether, when and where a call makes its next attempt."""

import random
from http import HTTPStatus
from typing import NamedTuple

from .._errors import Denied, MalformedValue, Outcome, SessionExpired, TenonError, Unavailable
from .clock import Key
from .link import Failure

PATIENCE_SECONDS = 1.5
"""The silence after which the first attempt gives up on a node. Each slow attempt raises it."""
PAUSE_SECONDS_MAX = 0.1
"""The longest pause between attempts, unless a node asks for more."""
_PATIENCE_GROWTH = 1.5
_PASSING_STATUSES = 429, 503, 504
# A promotion stops the writes for a longer time, so a quicker attempt has met only one term.
_PROMOTION_SECONDS_MIN = 1.0


def pause_after(failures: int) -> float:
    """Returns a random pause in seconds, which grows with the number of failures."""
    return random.uniform(0.5, 1) * min(0.001 * (1 << min(failures, 10)), PAUSE_SECONDS_MAX)


class Retry(NamedTuple):
    """The steps before the next attempt."""

    pause: float
    leaves_node: bool = False
    doubts_epoch: bool = False


class Retries:
    """The state of one call between its attempts."""

    def __init__(self, is_write: bool) -> None:
        self.key: Key | None = None
        """The idempotency key; None if the next attempt of a write needs a new key."""
        self.patience = PATIENCE_SECONDS
        self.error: TenonError | None = None
        """The error of the last attempt."""
        self._is_write = is_write
        self._is_in_doubt = False
        self._may_renew_key = True
        self._failures = 0
        self._refusals = 0
        self._term = 0

    def enter(self, term: int) -> None:
        """Takes the term for the next attempt of a write. Raises if the former primary may have run it (Rule B10)."""
        if term == self._term:
            return
        if self._is_in_doubt:
            raise Unavailable("the primary has changed before the write was answered: read its keys", Outcome.UNKNOWN)
        self._term = term
        self.key = None
        self._may_renew_key = True

    def after(self, failure: Failure, seconds: float, node_count: int) -> Retry | None:
        """Takes an attempt that has failed after `seconds`. Returns None if the call ends."""
        self.error = failure.error
        status = failure.status
        earlier = self._failures
        self._failures += 1
        # A tablet remembers an addition to no number like a failed condition.
        if status == HTTPStatus.PRECONDITION_FAILED or (self.key and isinstance(failure.error, MalformedValue)):
            # This is also the outcome of all earlier attempts.
            self._is_in_doubt = failure.error.outcome is Outcome.UNKNOWN
            return None
        is_first_contact = failure.term > self._term and seconds < _PROMOTION_SECONDS_MIN
        if self.key and is_first_contact and isinstance(failure.error, SessionExpired):
            return Retry(pause=0)  # A promoted cluster has refused the time of the key, so this attempt has not run.
        self._is_in_doubt |= self._is_write and failure.error.outcome is Outcome.UNKNOWN
        self._refusals += status is None and isinstance(failure.error, Denied)
        pause = failure.pause
        if failure.key_lead is not None and self._is_in_doubt:
            pause = failure.key_lead  # An earlier attempt can still run, so the key must stay.
        elif failure.key_lead is not None and self._may_renew_key:
            self.key = None
            self._may_renew_key = False
            return Retry(pause=0)
        elif status not in (None, *_PASSING_STATUSES) or self._refusals >= node_count:
            return None
        was_slow = seconds > self.patience / 2
        if was_slow:
            self.patience *= _PATIENCE_GROWTH
        return Retry(
            pause=max(pause, pause_after(earlier)),
            # A node that answers may wait for an election, and the next node may be the lost one.
            leaves_node=status is None or (earlier > 0 and status != HTTPStatus.TOO_MANY_REQUESTS),
            doubts_epoch=status is None and not was_slow,
        )

    def final_error(self) -> TenonError:
        """Returns the last error, with the outcome of all attempts."""
        error = self.error or Unavailable("the timeout has passed before the request was sent")
        error.outcome = Outcome.UNKNOWN if self._is_in_doubt else Outcome.NOT_APPLIED
        return error
