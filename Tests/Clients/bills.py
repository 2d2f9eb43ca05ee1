"""The table, the queue and the payment of the scenarios, for driver.py."""

import json
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from uuid import UUID

import tenon


@dataclass
class Bill:
    id: int
    state: str
    due: datetime
    iban: str | None = None
    note: str | None = None


@dataclass
class OlderBill:
    """The record of an older program, which knows fewer fields and no index."""

    id: int
    state: str


@dataclass
class Payment:
    """A request whose types each language encodes in its own way."""

    id: UUID
    amount: Decimal
    at: datetime
    note: str | None


BILLS = tenon.Table("bill", Bill, id="id").unique("iban").index("due").index("agenda", "state", "due")
OLDER_BILLS = tenon.Table("bill", OlderBill, id="id")
OUTBOX = tenon.Queue("outbox", str, attempts_max=2, retry_pause=0.001)


def instant(command, name):
    return datetime.fromisoformat(command[name]) if name in command else None


def request(command):
    """Returns the request of `once`."""
    if "amount" not in command:
        return command["request"]
    return Payment(UUID(command["id"]), Decimal(command["amount"]), instant(command, "at"), command.get("note"))


def store(tx, command):
    """Runs `insert` or `store`."""
    table, kind = (OLDER_BILLS, OlderBill) if "older" in command else (BILLS, Bill)
    record = tenon.from_json(json.dumps(command["record"]).encode(), kind)
    write = tx.insert_into if command["op"] == "insert" else tx.put_into
    write(table, record)


def find(scope, command):
    """Returns the bills that a search finds."""
    start, end = instant(command, "from"), instant(command, "to")
    match command["index"]:
        case "iban":
            return scope.find(BILLS, "iban", command["is"])
        case "due":
            return scope.find(BILLS, "due", start=start, end=end, reverse="reverse" in command, limit=command.get("limit"))
    return scope.find(BILLS, "agenda", start=(command["state"],), end=(command["state"], end))


def enqueue(tx, command):
    delay = command["afterMs"] / 1000 if "afterMs" in command else None
    tx.enqueue(OUTBOX, command["message"], due=instant(command, "due"), after=delay)
