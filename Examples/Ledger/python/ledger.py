#!/usr/bin/env python3
"""The books of a small bank. Any number of processes, in Python, Swift or Java, can keep the same books.

TENON_URLS has the nodes' HTTP addresses, separated by commas, and TENON_TOKEN a service token.
"""

import os
import re
import signal
import sys
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import tenon

USAGE = """\
usage: ledger.py open ACCOUNT CUSTOMER IBAN [OVERDRAFT]
       ledger.py transfer ID PAYER PAYEE CENTS
       ledger.py hold ID PAYER PAYEE CENTS SECONDS
       ledger.py capture ID
       ledger.py holds SECONDS
       ledger.py expire
       ledger.py statement ACCOUNT [CURSOR]
       ledger.py balances CUSTOMER
       ledger.py audit
       ledger.py publish"""


@dataclass(frozen=True)
class Account:
    id: str
    customer: str
    iban: str
    overdraft: int = 0
    """The amount in cents by which the balance may fall below zero."""


@dataclass(frozen=True)
class Transfer:
    id: str
    """The caller's name for the transfer. A repetition has the same name."""
    payer: str
    payee: str
    cents: int


@dataclass(frozen=True)
class Hold:
    """Money that has left the payer's balance, and waits for its capture."""

    transfer: Transfer
    expiresAt: datetime


@dataclass(frozen=True)
class Entry:
    """A line of a statement."""

    transfer: str
    counterparty: str
    cents: int
    """Negative for the payer."""


class Refusal(Exception):
    """An order that the bank does not carry out."""


ACCOUNTS = tenon.Table("account", Account, id="id").unique("iban").index("customer")
OUTBOX = tenon.Queue("outbox", Transfer)
"""The transfers of which other systems must hear."""
HOLDS = tenon.Table("hold", Hold, id="transfer.id").index("expiresAt")
"""The transfers whose money is set aside."""
EXPIRIES = tenon.Queue("expiry", str)
"""The IDs of holds. Each is due when its hold expires."""


def balance_key(account: str) -> tuple[str, ...]:
    """Balances have keys of their own, so that transfers adjust them without reading them."""
    return "balance", account


def held_key(account: str) -> tuple[str, ...]:
    return "balance", account, "held"


def statement_key(account: str) -> tuple[str, ...]:
    return "entry", account


class Ledger:
    """The books in one keyspace."""

    def __init__(self, keys: tenon.Keyspace) -> None:
        self._keys = keys

    def open(self, account: Account) -> None:
        """Opens an account. Raises `NotUnique` if its IBAN is in use."""
        self._keys.once(("opening", account.id), account, lambda tx: tx.insert_into(ACCOUNTS, account))

    def transfer(self, transfer: Transfer) -> None:
        """Moves money exactly once. After an error that is no `Refusal`, call again."""
        self._debit(transfer, ("transfer", transfer.id), lambda tx: _credit(tx, transfer))

    def hold(self, transfer: Transfer, seconds: int) -> None:
        """Sets the money of a transfer aside, for `seconds` or until its capture."""
        hold = Hold(transfer, datetime.now(UTC) + timedelta(seconds=seconds))

        def set_aside(tx: tenon.Transaction) -> None:
            tx.adjust(held_key(transfer.payer), transfer.cents)
            tx.insert_into(HOLDS, hold)
            tx.enqueue(EXPIRIES, transfer.id, due=hold.expiresAt)

        self._debit(transfer, ("holding", transfer.id), set_aside)

    def capture(self, id: str) -> None:
        """Pays the money of a hold to its payee."""

        def pay(tx: tenon.Transaction) -> None:
            if (transfer := _end_hold(tx, id)) is None:
                raise Refusal(f'unknownHold("{id}")')
            _credit(tx, transfer)

        self._keys.once(("capture", id), id, pay)

    def expire_holds(self) -> None:
        """Returns the money of expired holds exactly once, until the client is closed."""

        def give_back(tx: tenon.Transaction, job: tenon.Job[str]) -> None:
            tx.finish(job)
            if transfer := _end_hold(tx, job.message):
                tx.adjust(balance_key(transfer.payer), transfer.cents)

        self._keys.consume(EXPIRIES, lambda job: self._keys.transaction(lambda tx: give_back(tx, job)), workers=4)

    def holds(self, seconds: int) -> list[Hold]:
        """Returns the holds that expire within `seconds`, the earliest first."""
        end = datetime.now(UTC) + timedelta(seconds=seconds)
        return self._keys.snapshot(HOLDS.keys).find(HOLDS, "expiresAt", end=end)

    def statement(self, account: str, after: str | None = None, limit: int = 20) -> tuple[list[Entry], str | None]:
        """Returns a page of an account's statement, the newest entry first, and the cursor of the next page."""
        page = self._keys.page(tenon.Range.prefix(statement_key(account)), limit, after=after, reverse=True)
        return [item.decoded(Entry) for item in page.items], page.next

    def balances(self, customer: str) -> dict[str, int]:
        """Returns the balance of each account of a customer, all at one instant."""

        def read(tx: tenon.Transaction) -> dict[str, int]:
            ids = [account.id for account in tx.find(ACCOUNTS, "customer", customer)]
            items = tx.get_many(map(balance_key, ids))
            return {id: item.decoded(int) if item else 0 for id, item in zip(ids, items, strict=True)}

        return self._keys.transaction(read)

    def audit(self) -> int:
        """Returns the sum of all balances, which must be zero."""
        balances = tenon.Range.prefix(("balance",))
        return sum(item.decoded(int) for item in self._keys.snapshot(balances).scan(balances))

    def publish(self, send: Callable[[Transfer], object]) -> None:
        """Reports each transfer at least once, until the client is closed."""
        self._keys.consume(OUTBOX, lambda job: send(job.message))

    def _debit(self, transfer: Transfer, key: tenon.Data, rest: Callable[[tenon.Transaction], None]) -> None:
        """Takes the money from the payer, and runs `rest` in the same transaction.

        A transfer that was declined stays declined, even if the payer gets money later.
        """
        if transfer.cents <= 0 or transfer.payer == transfer.payee:
            raise Refusal("invalidTransfer")
        balance = balance_key(transfer.payer)

        def take(tx: tenon.Transaction) -> None:
            payer, payee = tx.get_many_from(ACCOUNTS, [transfer.payer, transfer.payee])
            if payer is None or payee is None:
                raise Refusal(f'unknownAccount("{transfer.payee if payer else transfer.payer}")')
            tx.adjust(balance, -transfer.cents, minimum=-payer.overdraft)
            rest(tx)

        try:
            self._keys.once(key, transfer, take, keeps_decline=True)
        except tenon.ConditionFailed as error:
            if error.failed_key == tenon.pack(balance):
                raise Refusal("notEnoughMoney") from None
            raise


def _credit(tx: tenon.Transaction, transfer: Transfer) -> None:
    """Gives the money to the payee, and records the transfer."""
    tx.adjust(balance_key(transfer.payee), transfer.cents)
    tx.append(statement_key(transfer.payer), tenon.to_json(Entry(transfer.id, transfer.payee, -transfer.cents)))
    tx.append(statement_key(transfer.payee), tenon.to_json(Entry(transfer.id, transfer.payer, transfer.cents)))
    tx.enqueue(OUTBOX, transfer)


def _end_hold(tx: tenon.Transaction, id: str) -> Transfer | None:
    """Removes a hold, and returns its transfer; None if there is none."""
    if (hold := tx.get_from(HOLDS, id)) is None:
        return None
    tx.delete_from(HOLDS, id)
    tx.adjust(held_key(hold.transfer.payer), -hold.transfer.cents)
    return hold.transfer


class WrongArguments(Exception):
    """The command line does not fit the usage."""


def number(word: str) -> int:
    if not re.fullmatch(r"\+?[0-9]{1,19}", word) or int(word) >= 1 << 63:
        raise WrongArguments
    return int(word)


def report(transfer: Transfer) -> None:
    print(f"{transfer.id}: {transfer.cents} from {transfer.payer} to {transfer.payee}", flush=True)


def run(words: list[str], ledger: Ledger) -> None:
    match words:
        case ["open", id, customer, iban, *overdraft] if len(overdraft) <= 1:
            ledger.open(Account(id, customer, iban, *map(number, overdraft)))
        case ["transfer", id, payer, payee, cents]:
            ledger.transfer(Transfer(id, payer, payee, number(cents)))
        case ["hold", id, payer, payee, cents, seconds]:
            ledger.hold(Transfer(id, payer, payee, number(cents)), number(seconds))
        case ["capture", id]:
            ledger.capture(id)
        case ["holds", seconds]:
            for hold in ledger.holds(number(seconds)):
                print(hold.transfer.id, hold.transfer.payer, hold.transfer.cents)
        case ["expire"]:
            ledger.expire_holds()
        case ["statement", account, *cursor] if len(cursor) <= 1:
            entries, following = ledger.statement(account, after=cursor[0] if cursor else None)
            for entry in entries:
                print(entry.transfer, entry.counterparty, entry.cents)
            if following:
                print("more:", following)
        case ["balances", customer]:
            for id, balance in sorted(ledger.balances(customer).items()):
                print(id, balance)
        case ["audit"]:
            print(ledger.audit())
        case ["publish"]:
            ledger.publish(report)
        case _:
            raise WrongArguments


def main() -> int:
    urls = os.environ.get("TENON_URLS", "http://127.0.0.1:7601").split(",")
    try:
        with tenon.Client(urls, token=os.environ.get("TENON_TOKEN", "")) as client:
            if sys.argv[1:] in (["expire"], ["publish"]):
                # A consumer then finishes its jobs, and gives the others back.
                signal.signal(signal.SIGTERM, lambda *_: client.close())
            run(sys.argv[1:], Ledger(client.keyspace("default")))
    except WrongArguments:
        print(USAGE, file=sys.stderr)
        return 2
    except (Refusal, tenon.TenonError) as error:
        print(error if isinstance(error, Refusal) else f"{type(error).__name__}: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
