"""Writes and reads golden records with the Python library, for Tests/Golden/records.

usage: records.py write | read | continued | digest < TOKEN

Releases have stored these values, so they never change.
"""

import contextlib
import hashlib
import sys
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from uuid import UUID

import tenon

# swift/GoldenClient.swift has the same parts, and writes them under "swift".
PARTS = (None, b"\0\xff", "zoë\0", ("in", None), -(2**63), 2**64 - 1, -1.5, True, UUID(int=0x1234))
REQUEST = {"to": "zoë/1", "amount": 30}
CLOSING = datetime(2023, 11, 14, 22, 13, 20, 125_000, UTC)


@dataclass
class Account:
    """The record of swift/GoldenTable.swift."""

    id: int
    customer: str
    iban: str | None
    opened: datetime
    balance: Decimal


ACCOUNTS = tenon.Table("account", Account, id="id").unique("iban").index("customer")


def require(found: object, expected: object) -> None:
    if found != expected:
        sys.exit(f"records.py: found {found!r}, but expected {expected!r}")


def require_refusal(kind: type[tenon.TenonError], call: Callable[[], object]) -> None:
    try:
        call()
    except kind:
        return
    sys.exit(f"records.py: a call has succeeded, but must raise {kind.__name__}")


def write(keys: tenon.Keyspace) -> None:
    def pay(tx: tenon.Transaction) -> str:
        tx.add("balance", 30)
        tx.append(("entry",), "python")
        return "paid by python"

    keys.put(("tuple", "python", *PARTS), "python")
    keys.once(("payment", "python"), REQUEST, pay)


def read(keys: tenon.Keyspace) -> None:
    found = [tenon.unpack(item.key) for item in keys.scan(tenon.Range.prefix(("tuple",)))]
    require(found, [("tuple", "python", *PARTS), ("tuple", "swift", *PARTS)])
    for writer in "python", "swift":
        require(keys.once(("payment", writer), REQUEST, lambda _: "paid again"), f"paid by {writer}")
        require_refusal(tenon.KeyReused, lambda writer=writer: keys.once(("payment", writer), REQUEST | {"amount": 31}, str))
    require(keys.once(("closing", int(CLOSING.timestamp() * 1000)), [CLOSING], lambda _: "closed again"), {})
    require([(job.json, job.reason) for job in keys.failed_jobs(tenon.Queue("outbox"))], [(b'"failed"', "refused")])
    read_table(keys)
    # Unlike a scan, these reads need the filters of the paged table.
    numbers = range(10_000, 18_000, 37)
    items = keys.get_many(f"paged/{number}" for number in numbers)
    require([item and item.text for item in items], [str(number % 7) for number in numbers])


def read_table(keys: tenon.Keyspace) -> None:
    """Only Swift can compute the index "opening", so the table refuses other writers."""
    opened = datetime(2023, 11, 14, 22, 13, 25, 500_000, UTC)
    fifth = Account(5, "c2", "DE5", opened, Decimal("9007199254740993.05"))
    require(keys.get_from(ACCOUNTS, 5), fifth)
    require_refusal(tenon.Invalid, lambda: keys.transaction(lambda tx: tx.delete_from(ACCOUNTS, 5)))
    # An index without stored fields refuses a search, and never gives a wrong answer.
    with contextlib.suppress(tenon.Invalid):
        require(keys.find(ACCOUNTS, "iban", "DE5"), [fifth])


def continued(keys: tenon.Keyspace) -> None:
    """A write of Swift has stored the fields of the indexes, so their old entries serve all languages."""
    read_table(keys)
    require([account.id for account in keys.find(ACCOUNTS, "customer", "c1")], [4, 7, 10])
    require([account.id for account in keys.find(ACCOUNTS, "iban", start="DE1", end="DE4")], [2, 10, 11, 3])


def digest(keys: tenon.Keyspace) -> None:
    lines = [f"{item.key.hex()} {item.value.hex()}\n" for item in keys.scan()]
    print(len(lines), hashlib.sha256("".join(lines).encode()).hexdigest())


if __name__ == "__main__":
    with tenon.Client(["http://127.0.0.1:7601"], token=sys.stdin.read(), timeout=60) as client:
        {"write": write, "read": read, "continued": continued, "digest": digest}[sys.argv[1]](client.keyspace("default"))
