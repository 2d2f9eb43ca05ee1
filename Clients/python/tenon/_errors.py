"""The errors of all calls."""

import enum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ._values import Item


class Outcome(enum.StrEnum):
    """Whether a failed write may have taken effect."""

    NOT_APPLIED = "notApplied"
    """The write did not happen, and will not happen later. Failed reads have this outcome, too."""
    UNKNOWN = "unknown"
    """The write may have happened, or may happen later."""


class TenonError(Exception):
    """A failed call. The subclass names the cause, and `outcome` the effect on the data."""

    def __init__(
        self,
        message: str,
        outcome: Outcome = Outcome.NOT_APPLIED,
        failed_key: bytes | None = None,
        current: "Item | None" = None,
    ) -> None:
        super().__init__(message)
        self.outcome = outcome
        self.failed_key = failed_key
        """The key whose condition, bound, lock, receipt or index has stopped the write."""
        self.current = current
        """After `ConditionFailed`, the content of `failed_key`; None if the key had no value."""

    def __str__(self) -> str:
        is_unknown = self.outcome is Outcome.UNKNOWN
        return super().__str__() + (" (the write may have taken effect)" if is_unknown else "")


class ConditionFailed(TenonError):
    """A condition did not hold, or an addition would leave its bounds."""


class Unavailable(TenonError):
    """No answer came before the timeout, for example because a majority is missing."""


class Overloaded(TenonError):
    """A node or a quota has refused the request until the timeout: try again later."""


class Conflict(TenonError):
    """Other clients locked or changed the keys until the timeout: try again."""


class LockLost(TenonError):
    """The lock or the lease of a job has expired or was deleted. Another process may have it now."""


class Invalid(TenonError):
    """The request is wrong. A repetition fails as well."""


class TooLarge(TenonError):
    """A key, a value, a transaction or an answer is too large."""


class DiskFull(TenonError):
    """The disk of the node is full. Reads and deletes still work."""


class QuotaExceeded(TenonError):
    """The keyspace is full. Reads and deletes still work."""


class SessionExpired(TenonError):
    """The tablet no longer knows whether the write happened: read the key."""


class HistoryGone(TenonError):
    """The version or the position is older than the keyspace's retention."""


class MalformedValue(TenonError):
    """The bytes are not the tuple, the whole number, the JSON or the receipt that the call expects."""


class KeyReused(TenonError):
    """Another request has already run under the key of `Keyspace.once`."""


class NotUnique(TenonError):
    """Another record has the same ID, or the same value in a unique index."""


class Denied(TenonError):
    """The token or a certificate is not valid, or lacks the right for this request."""


KINDS = {kind.__name__[0].lower() + kind.__name__[1:]: kind for kind in TenonError.__subclasses__()}
"""The errors by their names in JSON. A name from a later release becomes a plain `TenonError`."""
