"""Writes and reads golden records with the Python library, for Tests/Golden/records.

usage: records.py write | read | digest < TOKEN

Releases have stored these values, so they never change.
"""

import hashlib
import sys
from uuid import UUID

import tenon

# swift/GoldenClient.swift has the same parts, and writes them under "swift".
PARTS = (None, b"\0\xff", "zoë\0", ("in", None), -(2**63), 2**64 - 1, -1.5, True, UUID(int=0x1234))
REQUEST = {"to": "zoë/1", "amount": 30}


def require(found: object, expected: object) -> None:
    if found != expected:
        sys.exit(f"records.py: found {found!r}, but expected {expected!r}")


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
    # Unlike a scan, these reads need the filters of the paged table.
    numbers = range(10_000, 18_000, 37)
    items = keys.get_many(f"paged/{number}" for number in numbers)
    require([item and item.text for item in items], [str(number % 7) for number in numbers])


def digest(keys: tenon.Keyspace) -> None:
    lines = [f"{item.key.hex()} {item.value.hex()}\n" for item in keys.scan()]
    print(len(lines), hashlib.sha256("".join(lines).encode()).hexdigest())


if __name__ == "__main__":
    with tenon.Client(["http://127.0.0.1:7601"], token=sys.stdin.read(), timeout=60) as client:
        {"write": write, "read": read, "digest": digest}[sys.argv[1]](client.keyspace("default"))
