"""Requests for `tenon pipe` that spread evenly over the tablets of a keyspace."""

import base64
import json
import random
from collections.abc import Sequence
from typing import Any

from subject import Subject

# A load repeats requests with about this number of keys.
KEYS = 8_000
Request = dict[str, Any]


class Keys:
    """Draws keys of 18 bytes within the tablets that `tenon cluster start --tablets` creates."""

    def __init__(self, subject: Subject) -> None:
        self.tablets = len(subject.tablets("default"))

    def of(self, tablet: int) -> str:
        """Returns a key in base64. The tablets' borders lie evenly between 00 and zz."""
        first, last = int.from_bytes(b"00"), int.from_bytes(b"zz")
        middle = first + (last - first) * (2 * tablet + 1) // (2 * self.tablets)
        return base64.b64encode(middle.to_bytes(2) + random.randbytes(8).hex().encode()).decode()

    def spread(self) -> list[str]:
        """Returns equally many keys of each tablet, in random order."""
        keys = [self.of(number % self.tablets) for number in range(KEYS)]
        return random.sample(keys, len(keys))


def put(key: str) -> Request:
    return {"op": "put", "key64": key, "value": base64.b64encode(random.randbytes(75)).decode()}


def get(key: str) -> Request:
    return {"op": "get", "key64": key}


def transfers(accounts: Sequence[str]) -> list[Request]:
    """Returns transfers between random accounts, as `tenon bench` sends them."""

    def transfer() -> Request:
        pair = zip(random.sample(accounts, 2), (-1, 1), strict=True)
        return {"op": "txn", "then": [{"op": "adjust", "key64": k, "amount": n} for k, n in pair]}

    return [transfer() for _ in accounts]


def transactions(keys: Keys, width: int) -> list[Request]:
    """Returns transactions that each put one key into `width` tablets. They share no key."""

    def transaction() -> Request:
        tablets = random.sample(range(keys.tablets), width)
        return {"op": "txn", "then": [put(keys.of(tablet)) for tablet in tablets]}

    return [transaction() for _ in range(KEYS // width)]


def line(request: Request) -> bytes:
    return json.dumps(request, separators=(",", ":")).encode() + b"\n"
