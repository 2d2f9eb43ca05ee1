"""The workloads with psycopg, and the statements of Benchmarks/pipeline-load/postgres.c.

An address is a URL, and PGPASSWORD has the password. Each statement is prepared at its first use.
A raw cursor passes its statement on unchanged, and is kept, because it caches its adapters.
"""

from typing import Any

import psycopg  # type: ignore[import-not-found, unused-ignore]
from work import SCAN_LIMIT, Share, require

GET = "select value from items where key = $1"
PUT = "insert into items values ($1, $2) on conflict (key) do update set value = $2"
SCAN = f"select key, value from items where key >= $1 order by key limit {SCAN_LIMIT}"
# Two statements in one text give a closure two round trips. This is cheaper than psycopg's
# `transaction()` with four, and than its pipeline mode. Such a text needs SQL's own PREPARE.
PREPARE_CLOSURE = """
    prepare read_accounts (int8, int8) as
    select account, cents from balances where account in ($1, $2) order by account for update;
    prepare write_accounts (int8, int8, int8, int8) as
    update balances set cents = case account when $1 then $2 else $4 end where account in ($1, $3)
"""
PAY = "select pay($1, $2, $3, $4, $5)"
SETTINGS: dict[str, Any] = {"autocommit": True, "prepare_threshold": 0, "client_encoding": "utf8"}


def _begin_and_read(share: Share) -> bytes:
    return b"begin; execute read_accounts(%d, %d)" % share.accounts()


def _write_and_commit(rows: list[tuple[int, int]]) -> bytes:
    require(len(rows) == 2, "an account is missing")
    (payer, payer_cents), (payee, payee_cents) = rows
    return b"execute write_accounts(%d, %d, %d, %d); commit" % (
        payer, payer_cents - 1, payee, payee_cents + 1)


class PostgresCalls:
    """Blocking calls on a connection of their own."""

    def __init__(self, connection: psycopg.Connection[Any]) -> None:
        self._connection = connection
        self._cursor = psycopg.RawCursor(connection)

    def get(self, share: Share) -> None:
        row = self._cursor.execute(GET, (share.key(),)).fetchone()
        share.check_value(row[0] if row else None)

    def put(self, share: Share) -> None:
        self._cursor.execute(PUT, share.put())

    def scan(self, share: Share) -> None:
        first = share.key()
        share.check_rows(first, self._cursor.execute(SCAN, (first,)).fetchall())

    def closure(self, share: Share) -> None:
        try:
            self._cursor.execute(_begin_and_read(share), prepare=False)
            self._cursor.nextset()
            rows = self._cursor.fetchall()
            self._cursor.execute(_write_and_commit(rows), prepare=False)
        except psycopg.Error:
            self._connection.rollback()
            raise

    def payment(self, share: Share) -> None:
        row = self._cursor.execute(PAY, share.payment()).fetchone()
        require(row == (1,), "a payment is not booked")


class AsyncPostgresCalls:
    """The same calls for asyncio."""

    def __init__(self, connection: psycopg.AsyncConnection[Any]) -> None:
        self._connection = connection
        self._cursor = psycopg.AsyncRawCursor(connection)

    async def get(self, share: Share) -> None:
        await self._cursor.execute(GET, (share.key(),))
        row = await self._cursor.fetchone()
        share.check_value(row[0] if row else None)

    async def put(self, share: Share) -> None:
        await self._cursor.execute(PUT, share.put())

    async def scan(self, share: Share) -> None:
        first = share.key()
        await self._cursor.execute(SCAN, (first,))
        share.check_rows(first, await self._cursor.fetchall())

    async def closure(self, share: Share) -> None:
        try:
            await self._cursor.execute(_begin_and_read(share), prepare=False)
            self._cursor.nextset()
            rows = await self._cursor.fetchall()
            await self._cursor.execute(_write_and_commit(rows), prepare=False)
        except psycopg.Error:
            await self._connection.rollback()
            raise

    async def payment(self, share: Share) -> None:
        await self._cursor.execute(PAY, share.payment())
        require(await self._cursor.fetchone() == (1,), "a payment is not booked")


class PostgresDriver:
    """Each thread or task keeps its connection, which saves the work of a pool."""

    failure: type[Exception] = psycopg.Error

    def __init__(self, address: str) -> None:
        require(psycopg.pq.__impl__ != "python", "psycopg lacks its C module")
        self._address = address

    def connect(self) -> PostgresCalls:
        connection = psycopg.connect(self._address, **SETTINGS)
        connection.execute(PREPARE_CLOSURE, prepare=False)
        return PostgresCalls(connection)

    async def connect_async(self) -> AsyncPostgresCalls:
        connection = await psycopg.AsyncConnection.connect(self._address, **SETTINGS)
        await connection.execute(PREPARE_CLOSURE, prepare=False)
        return AsyncPostgresCalls(connection)
