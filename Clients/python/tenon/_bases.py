"""The calls that never wait, which are the same in both clients."""

from datetime import datetime, timedelta

from ._core import queues
from ._core.lock import Holding
from ._core.run import Run
from ._core.watch import Follower
from ._queues import Message, Queue
from ._values import INT_MAX, INT_MIN, Data, addition_json, amount_json, step_json, to_base64


class BaseLock:
    """The state of a lock."""

    def __init__(self, holding: Holding) -> None:
        self._holding = holding
        self.key = holding.key
        """The key of the lock."""
        self.holder = holding.holder
        """The value of the key, which is new for each holder."""
        self.token = holding.token
        """The fencing token, which rises from holder to holder."""

    @property
    def is_held(self) -> bool:
        """Whether the lease still runs and is renewed, as far as this process knows."""
        return self._holding.is_held


class BaseWatch:
    """The state of a watch."""

    def __init__(self, follower: Follower) -> None:
        self._follower = follower

    @property
    def position(self) -> str:
        """The position behind all events so far. It also advances while no key changes."""
        return self._follower.position


class BaseTransaction:
    """The writes of a transaction, which are kept until its function returns."""

    def __init__(self, run: Run) -> None:
        self._run = run

    def put(self, key: Data, value: Data, *, expires_in: float | None = None) -> None:
        """Sets the value of a key. The cluster deletes the value after `expires_in`."""
        self._run.write(step_json("put", key, expires_in, value64=to_base64(value)))

    def delete(self, key: Data) -> None:
        """Deletes a key."""
        self._run.write(step_json("delete", key))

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
        If the value is no whole number, it raises `MalformedValue`.
        The TTL of the sum is as in `Keyspace.add`.
        """
        self._run.write(addition_json(key, amount, (minimum, maximum), expires_in, keep_expiry))

    def adjust(self, key: Data, amount: int, *, minimum: int = INT_MIN, maximum: int = INT_MAX) -> None:
        """Adds like `add`, without waiting for other transactions that adjust the key."""
        self._run.write(step_json("adjust", key) | amount_json(amount, (minimum, maximum)))

    def append(self, prefix: Data, value: Data) -> None:
        """Stores a value under a new key, in the order of commits. The run cannot read it."""
        self._run.write({"op": "append", "prefix64": to_base64(prefix), "value64": to_base64(value)})

    def enqueue(
        self,
        queue: Queue[Message],
        message: Message,
        *,
        due: datetime | None = None,
        after: float | timedelta | None = None,
    ) -> None:
        """Adds a message to a queue. No worker gets it before `due`, or before `after` has passed since the commit."""
        queues.enqueue(self._run, queue, message, due, after)

    def require(self, lock: BaseLock) -> None:
        """Lets the transaction raise `LockLost` unless this lock of its keyspace is still held."""
        self._run.require(lock.key, lock.holder)
