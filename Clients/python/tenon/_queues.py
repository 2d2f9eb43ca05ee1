"""Describes queues and their jobs."""

from dataclasses import dataclass, field
from typing import Any, Generic, TypeVar, overload

from ._values import Range

Message = TypeVar("Message")


class Queue(Generic[Message]):
    """A queue of messages, for example an outbox. It needs no set-up."""

    @overload
    def __init__(self, name: str, kind: type[Message], *, attempts_max: int = 10, retry_pause: float = 1) -> None: ...
    @overload
    def __init__(
        self: "Queue[Any]", name: str, kind: object = object, *, attempts_max: int = 10, retry_pause: float = 1
    ) -> None: ...
    def __init__(self, name: str, kind: object = object, *, attempts_max: int = 10, retry_pause: float = 1) -> None:
        """Describes a queue.

        Args:
            name: The first part of all keys of the queue.
            kind: The type of the messages, as in `from_json`.
            attempts_max: The number of attempts after which a message counts as failed.
            retry_pause: The pause before the second attempt. Each further pause is twice as long, up to an hour.
        """
        if attempts_max < 1 or retry_pause < 0:
            raise ValueError("a queue needs at least one attempt, and a pause that is not negative")
        self.name = name
        self.kind = kind
        self.attempts_max = attempts_max
        self.retry_pause = retry_pause
        self.waiting = Range.prefix((name, "waiting"))
        """The keys of the messages that wait for their first attempt."""
        self.leased = Range.prefix((name, "leased"))
        """The keys of the messages that a worker holds, or that wait for their time."""
        self.failed = Range.prefix((name, "failed"))
        """The keys of the failed messages."""


@dataclass(frozen=True)
class Job(Generic[Message]):
    """A message that a worker holds."""

    message: Message
    id: str
    """The same in each attempt, and unique in the queue. A receiver can drop a repeated message by it."""
    attempt: int
    """The number of this attempt, from 1."""
    key: bytes = field(repr=False)


@dataclass(frozen=True)
class FailedJob:
    """A message whose attempts are used up."""

    json: bytes
    """The message, which may not fit the type of its queue."""
    id: str
    reason: str
    """The beginning of the last error."""
    key: bytes = field(repr=False)
    """Delete this key to discard the message."""
