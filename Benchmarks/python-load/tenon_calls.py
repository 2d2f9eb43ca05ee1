"""The workloads with Tenon's library. An address is a list of URLs, and TENON_TOKEN has a token."""

import os
from dataclasses import dataclass

import tenon
from work import SCAN_LIMIT, Share, WrongAnswer


@dataclass
class Payment:
    """The request of a business key, and the value of both entries, as in `tenon bench`."""

    id: str
    payer: str
    payee: str
    cents: int
    text: str


def _name(account: int) -> str:
    return f"{account:016x}"


def _draw_payment(share: Share) -> Payment:
    identifier, payer, payee, cents, text = share.payment()
    return Payment(identifier, _name(payer), _name(payee), cents, text)


def _draw_balances(share: Share) -> list[bytes]:
    return [tenon.pack(("balance", _name(account))) for account in share.accounts()]


def _move(tx: tenon.Transaction | tenon.AsyncTransaction, items: list[tenon.Item | None]) -> None:
    for item, amount in zip(items, (-1, 1)):
        if item is None:
            raise WrongAnswer("an account is missing")
        tx.put(item.key, str(int(item.value) + amount))


def _book(tx: tenon.Transaction | tenon.AsyncTransaction, payment: Payment) -> None:
    entry = tenon.to_json(payment)
    tx.adjust(("balance", payment.payer), -payment.cents, minimum=0)
    tx.adjust(("balance", payment.payee), payment.cents)
    tx.append(("entry", payment.payer), entry)
    tx.append(("entry", payment.payee), entry)


class TenonCalls:
    """Blocking calls."""

    def __init__(self, keys: tenon.Keyspace) -> None:
        self._keys = keys

    def get(self, share: Share) -> None:
        item = self._keys.get(share.key())
        share.check_value(item.text if item else None)

    def put(self, share: Share) -> None:
        self._keys.put(*share.put())

    def scan(self, share: Share) -> None:
        first = share.key()
        items = self._keys.scan(tenon.Range.between(first, None), limit=SCAN_LIMIT)
        share.check_rows(first, [(item.key.decode(), item.text) for item in items])

    def closure(self, share: Share) -> None:
        balances = _draw_balances(share)
        self._keys.transaction(lambda tx: _move(tx, tx.get_many(balances)))

    def payment(self, share: Share) -> None:
        payment = _draw_payment(share)
        self._keys.once(("transfer", payment.id), payment, lambda tx: _book(tx, payment))


class AsyncTenonCalls:
    """The same calls for asyncio."""

    def __init__(self, keys: tenon.AsyncKeyspace) -> None:
        self._keys = keys

    async def get(self, share: Share) -> None:
        item = await self._keys.get(share.key())
        share.check_value(item.text if item else None)

    async def put(self, share: Share) -> None:
        await self._keys.put(*share.put())

    async def scan(self, share: Share) -> None:
        first = share.key()
        items = self._keys.scan(tenon.Range.between(first, None), limit=SCAN_LIMIT)
        share.check_rows(first, [(item.key.decode(), item.text) async for item in items])

    async def closure(self, share: Share) -> None:
        balances = _draw_balances(share)

        async def work(tx: tenon.AsyncTransaction) -> None:
            _move(tx, await tx.get_many(balances))

        await self._keys.transaction(work)

    async def payment(self, share: Share) -> None:
        payment = _draw_payment(share)

        async def work(tx: tenon.AsyncTransaction) -> None:
            _book(tx, payment)

        await self._keys.once(("transfer", payment.id), payment, work)


class TenonDriver:
    """All threads share one client, and all tasks another."""

    failure: type[Exception] = tenon.TenonError

    def __init__(self, address: str) -> None:
        self._client = tenon.Client(address.split(","), token=os.environ["TENON_TOKEN"])
        self._async_client = tenon.AsyncClient(address.split(","), token=os.environ["TENON_TOKEN"])

    def connect(self) -> TenonCalls:
        return TenonCalls(self._client.keyspace("default"))

    async def connect_async(self) -> AsyncTenonCalls:
        return AsyncTenonCalls(self._async_client.keyspace("default"))
