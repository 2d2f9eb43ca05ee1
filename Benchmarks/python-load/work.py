"""The arguments of calls and the checks of their answers, which are the same for both stores."""

import random
from base64 import b64encode
from typing import Protocol

SCAN_LIMIT = 100
CENTS_MAX = 100


class WrongAnswer(Exception):
    """A store has answered wrongly, so its figures would mean nothing."""


def require(holds: bool, fault: str) -> None:
    """Ends the load if a check has failed."""
    if not holds:
        raise WrongAnswer(fault)


def _permuted(word: int) -> int:
    """The finaliser of SplitMix64, from which `tenon bench` makes its keys."""
    word = (word ^ word >> 30) * 0xBF58476D1CE4E5B9 % 2**64
    word = (word ^ word >> 27) * 0x94D049BB133111EB % 2**64
    return word ^ word >> 31


class Plan:
    """The workload, the size of its values, and all its keys."""

    def __init__(self, workload: str, value_bytes: int, keys: int) -> None:
        self.workload = workload
        self.value_bytes = value_bytes
        self.keys = [f"{_permuted(place):016x}" for place in range(keys)]
        self.last_key = max(self.keys)


class Share:
    """The keys and accounts of one worker. No other worker uses them, so calls never conflict."""

    def __init__(self, plan: Plan, number: int, workers: int) -> None:
        self._plan = plan
        self._count = len(plan.keys) // workers
        self._first = number * self._count
        self._random = random.Random()
        # The key and the value of the last put, unless it has failed.
        self.last_put: list[tuple[str, str]] = []

    def key(self) -> str:
        """Draws a key."""
        return self._plan.keys[self._first + self._random.randrange(self._count)]

    def text(self) -> str:
        """Draws a value."""
        size = self._plan.value_bytes
        return b64encode(self._random.randbytes(size))[:size].decode()

    def put(self) -> tuple[str, str]:
        """Draws the key and the value of a put."""
        self.last_put = [(self.key(), self.text())]
        return self.last_put[0]

    def accounts(self) -> tuple[int, int]:
        """Draws two different accounts."""
        one = self._random.randrange(self._count)
        other = (one + self._random.randrange(1, self._count)) % self._count
        return self._first + one, self._first + other

    def payment(self) -> tuple[str, int, int, int, str]:
        """Draws an ID, a payer, a payee, the cents and a text."""
        cents = 1 + self._random.randrange(CENTS_MAX)
        return self._random.randbytes(16).hex(), *self.accounts(), cents, self.text()

    def check_value(self, value: str | None) -> None:
        """Checks the answer of a get."""
        require(value is not None and len(value) == self._plan.value_bytes, "a value is wrong")

    def check_rows(self, first: str, rows: list[tuple[str, str]]) -> None:
        """Checks the keys and values of a scan. Only the end of all keys may shorten it."""
        require(bool(rows) and rows[0][0] == first, "a scan lacks its first key")
        require(len(rows) == SCAN_LIMIT or rows[-1][0] == self._plan.last_key, "a scan is short")
        self.check_value(rows[-1][1])


class Calls(Protocol):
    """One blocking call of each workload."""

    def get(self, share: Share) -> None: ...
    def put(self, share: Share) -> None: ...
    def scan(self, share: Share) -> None: ...
    def closure(self, share: Share) -> None: ...
    def payment(self, share: Share) -> None: ...


class AsyncCalls(Protocol):
    """One call of each workload, for asyncio."""

    async def get(self, share: Share) -> None: ...
    async def put(self, share: Share) -> None: ...
    async def scan(self, share: Share) -> None: ...
    async def closure(self, share: Share) -> None: ...
    async def payment(self, share: Share) -> None: ...


class Driver(Protocol):
    """The library of a store."""

    # The errors that a turn counts. Any other exception ends the load.
    failure: type[Exception]

    def connect(self) -> Calls:
        """Returns the calls for a further thread."""

    async def connect_async(self) -> AsyncCalls:
        """Returns the calls for a further task."""
