#!/usr/bin/env python3
"""A small bank for `tenon drill run … --load 'bank.py pay' --check 'bank.py check'`.

usage: bank.py pay     make payments until SIGTERM, and note each confirmed one in receipts.txt
       bank.py check   exit with 1 unless all receipts and all balances fit the stored payments
"""

import json
import os
import random
import subprocess
import sys
import time
import uuid
from collections import Counter
from pathlib import Path
from typing import Any

# The role for drills covers only keys that begin with tenon-drill/.
BANK = "tenon-drill/bank/"
ACCOUNTS, PAYMENTS = f"{BANK}account/", f"{BANK}payment/"
RECEIPTS = Path("receipts.txt")


class Store:
    """The drill's keyspace, through `tenon pipe`."""

    def __init__(self) -> None:
        self.keyspace = os.environ["TENON_KEYSPACE"]
        self.pipe = subprocess.Popen(
            ["tenon", "pipe"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )

    def ask(self, request: dict[str, object]) -> Any:
        """Repeats the request until it has an answer."""
        assert self.pipe.stdout
        line = json.dumps({"keyspace": self.keyspace, **request})
        while True:
            print(line, file=self.pipe.stdin, flush=True)
            answer = json.loads(self.pipe.stdout.readline())
            if answer["ok"]:
                return answer
            if answer["error"] not in ("unavailable", "overloaded", "conflict"):
                sys.exit(f"bank: {answer['message']}")
            time.sleep(answer.get("retryAfterMs", 100) / 1000)

    def scan(self, prefix: str) -> dict[str, str]:
        found: dict[str, str] = {}
        request: dict[str, object] = {"op": "scan", "prefix": prefix}
        while True:
            answer = self.ask(request)
            found |= {item["key"]: item["value"] for item in answer["items"]}
            if "page" not in answer:
                return found
            request["page"] = answer["page"]


def pay(store: Store) -> None:
    with RECEIPTS.open("w") as receipts:
        while True:
            key, amount = f"{PAYMENTS}{uuid.uuid4()}", random.randint(1, 100)
            payer, payee = (f"{ACCOUNTS}{number}" for number in random.sample(range(10), 2))
            steps = [
                {"op": "put", "key": key, "value": json.dumps([payer, payee, amount])},
                {"op": "add", "key": payer, "amount": -amount},
                {"op": "add", "key": payee, "amount": amount},
            ]
            # With this condition, a repetition after a lost answer does not pay twice.
            store.ask({"op": "txn", "if": [{"key": key, "absent": True}], "then": steps})
            print(key, file=receipts, flush=True)
            time.sleep(0.05)


def check(store: Store) -> None:
    receipts, stored = set(RECEIPTS.read_text().split()), store.scan(BANK)
    differences: Counter[str] = Counter()
    for key, value in stored.items():
        if key.startswith(ACCOUNTS):
            differences[key] += int(value)
        else:
            payer, payee, amount = json.loads(value)
            differences.update({payer: amount, payee: -amount})
    lost, wrong = len(receipts - stored.keys()), sum(map(bool, differences.values()))
    print(f"bank: {len(receipts)} payments confirmed, {lost} lost, {wrong} balances wrong")
    sys.exit(1 if lost or wrong or not receipts else 0)


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["pay"]:
            pay(Store())
        case ["check"]:
            check(Store())
        case _:
            sys.exit(__doc__)
