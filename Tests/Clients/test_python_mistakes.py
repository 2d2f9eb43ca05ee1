"""The usual mistakes of a new user write nothing, and their errors name the remedy."""

import asyncio
import concurrent.futures
import enum
import logging
import threading
import time
import unittest
import warnings
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Literal
from unittest import mock
from uuid import UUID

from commands import PATIENCE, eventually
from harness import OneNodeTest
from python_library import PythonTest, tenon


class Tier(enum.Enum):
    GOLD = "gold"


@dataclass(frozen=True)
class Wallet:
    id: int
    level: int = 1
    owner: str | None = None
    tier: Tier = Tier.GOLD
    side: Literal["buy", "sell"] = "buy"


@dataclass(frozen=True)
class NewerWallet:
    id: int
    level: int
    currency: str


class Mistakes(PythonTest):
    def setUp(self) -> None:
        super().setUp()
        self.wallets = tenon.Table(self.name, Wallet).index("level").index("all", "owner", "tier", "side")

    def assert_refused(self, pattern: str, work) -> None:
        self.assertRaisesRegex(TypeError, pattern, self.keys.transaction, work)

    def test_a_key_is_no_range(self) -> None:
        for call in self.keys.scan, self.keys.watch, self.keys.snapshot, self.keys.delete_range:
            with self.assertRaisesRegex(TypeError, "a str is no Range"):
                call("a")
        self.assert_refused("a str is no Range", lambda tx: tx.scan("a"))

    def test_the_last_instant_has_json_and_a_date_has_none(self) -> None:
        self.assertIn(b"9999-12-31T23:59:59.999Z", tenon.to_json([datetime.max.replace(tzinfo=UTC)]))
        self.assertRaisesRegex(TypeError, "use a datetime", tenon.to_json, datetime.now(UTC).date())

    def test_an_id_or_a_search_value_of_another_type(self) -> None:
        wallet = Wallet(1, owner="alice")
        self.keys.transaction(lambda tx: tx.insert_into(self.wallets, wallet))
        for wrong in "1", True, 1.0:
            self.assertRaisesRegex(TypeError, "id has the type int", self.keys.get_from, self.wallets, wrong)
            self.assertRaisesRegex(TypeError, "level has the type int", self.keys.find, self.wallets, "level", wrong)
        self.assertRaisesRegex(TypeError, "has the type int", self.keys.find, self.wallets, "level", start="1")
        self.assert_refused("id has the type int", lambda tx: tx.delete_from(self.wallets, "1"))
        for values in (7, "gold", "buy"), (UUID(int=7), "gold", "buy"), ("alice", "GOLD", "buy"), ("alice", "gold", 0):
            self.assertRaisesRegex(TypeError, "no record matches", self.keys.find, self.wallets, "all", *values)
        for tier in Tier.GOLD, "gold":
            self.assertEqual(self.keys.find(self.wallets, "all", "alice", tier, "buy"), [wallet])
        self.assertEqual(self.keys.find(self.wallets, "all", None, Tier.GOLD, "buy"), [])
        self.assertIsNone(self.keys.get_from(tenon.Table(self.name), "1"))

    def test_an_amount_that_is_no_int(self) -> None:
        for wrong in Decimal("100.50"), Decimal(100), 0.5, 100.0, "100", True:
            self.assert_refused("amount .* whole minor units", lambda tx, amount=wrong: tx.adjust(self.name, amount))
            self.assert_refused("minimum .* minor units", lambda tx, low=wrong: tx.add(self.name, 1, minimum=low))
            self.assertRaisesRegex(TypeError, "whole minor units", self.keys.add, self.name, wrong)

    def test_a_time_of_another_type(self) -> None:
        queue = tenon.Queue(self.name)
        self.assert_refused("pass after=seconds", lambda tx: tx.enqueue(queue, 1, due=time.time() + 5))
        self.assert_refused("pass `due`", lambda tx: tx.enqueue(queue, 1, after=datetime.now(UTC)))
        self.assert_refused("total_seconds", lambda tx: tx.put(self.name, "1", expires_in=timedelta(hours=1)))

    def test_a_message_of_another_type(self) -> None:
        queue = tenon.Queue("outbox", Wallet)
        for wrong in "text", NewerWallet(1, 1, "EUR"):
            self.assert_refused("queue outbox .* type Wallet", lambda tx, message=wrong: tx.enqueue(queue, message))

    def test_an_index_that_is_misspelt_or_not_built(self) -> None:
        self.assertRaisesRegex(tenon.Invalid, "levle; its indexes: level, all", self.keys.find, self.wallets, "levle")
        self.keys.transaction(lambda tx: tx.insert_into(self.wallets, Wallet(1)))
        later = self.wallets.unique("owner")
        self.assertRaisesRegex(tenon.Invalid, "call build_indexes", self.keys.find, later, "owner", "alice")
        with self.assertRaisesRegex(tenon.Invalid, "call build_indexes"):
            self.keys.transaction(lambda tx: tx.insert_into(later, Wallet(2, owner="bob")))

    def test_a_new_field_without_a_default(self) -> None:
        self.keys.transaction(lambda tx: tx.insert_into(self.wallets, Wallet(7)))
        newer = tenon.Table(self.name, NewerWallet).index("level")
        pattern = f"record 7 of the table {self.name} .*NewerWallet.currency.* a default"
        self.assertRaisesRegex(tenon.MalformedValue, pattern, self.keys.get_from, newer, 7)
        self.assertRaisesRegex(tenon.MalformedValue, pattern, self.keys.find, newer, "level", 1)

    def test_no_token(self) -> None:
        self.assertRaisesRegex(TypeError, "tenon access token create", self.connect, token=None)


class LateCalls(PythonTest):
    def test_each_call_fails_after_each_end_of_the_function(self) -> None:
        wallets, queue, kept = tenon.Table(self.name, Wallet).index("level"), tenon.Queue(self.name), []
        calls = {
            "add": ("a", 1), "adjust": ("a", 1), "append": ("a", "1"), "delete": ("a",), "put": ("a", "1"),
            "get": ("a",), "get_many": ([],), "scan": (), "enqueue": (queue, 1), "finish": (tenon.Job(1, "id", 1, b"job"),),
            "get_from": (wallets, 1), "get_many_from": (wallets, []), "find": (wallets, "level"),
            "insert_into": (wallets,), "put_into": (wallets,), "delete_from": (wallets,),
            "require": (self.enterContext(self.keys.lock((self.name, "lock"))),),
        }
        self.assertCountEqual(calls, [name for name in dir(tenon.Transaction) if not name.startswith("_")])
        self.keys.transaction(kept.append)
        self.keys.once((self.name, "order"), 1, kept.append)
        self.assertRaises(ZeroDivisionError, self.keys.transaction, lambda tx: kept.append(tx) or 1 / 0)
        with self.assertLogs("tenon") as logs:
            for tx in kept:
                for name, arguments in calls.items():
                    self.assertRaisesRegex(tenon.Invalid, "transaction is over", getattr(tx, name), *arguments)
        # A failed function has committed nothing, so its late calls lose nothing.
        self.assertEqual(len(logs.records), 2 * len(calls))


class AsyncLateCalls(LateCalls):
    uses_asyncio = True


class ForgottenThreads(PythonTest):
    def test_a_call_that_still_runs(self) -> None:
        (proxy, keys), wallets = self.observed(), tenon.Table(self.name, Wallet)
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))
        for call in lambda tx: tx.insert_into(wallets, Wallet(1)), lambda tx: tx.put("b", tx.get("a") or ""):
            held, released, running = [], threading.Event(), []
            self.addCleanup(released.set)

            def hold(answer: bytes, held=held, released=released) -> None:
                held.append(answer)
                if len(held) == 1:
                    released.wait()

            def work(tx, call=call, held=held, running=running) -> None:
                tx.put(self.name, "1")
                running.append(pool.submit(call, tx))
                eventually(lambda: held, what="the thread waits for its answer")

            proxy.fate = hold
            self.assertRaisesRegex(TypeError, "nothing is written.* join each thread", keys.transaction, work)
            with self.assertLogs("tenon"):
                released.set()
                self.assertRaisesRegex(tenon.Invalid, "transaction is over", running[0].result)
            self.assertIsNone(self.keys.get(self.name))

    def test_a_returned_future(self) -> None:
        def work(tx) -> concurrent.futures.Future[None]:
            tx.put(self.name, "1")
            return concurrent.futures.Future()

        self.assertRaisesRegex(TypeError, "returned a future", self.keys.transaction, work)
        self.assertIsNone(self.keys.get(self.name))

    def test_joined_threads_are_complete(self) -> None:
        keys = [(self.name, number) for number in range(8)]

        def work(tx) -> None:
            with concurrent.futures.ThreadPoolExecutor(4) as pool:
                list(pool.map(lambda key: tx.put(key, tx.get(key) or "new"), keys))

        self.keys.transaction(work)
        self.assertEqual([item.text for item in self.keys.get_many(keys)], ["new"] * 8)


class ForgottenAwaits(OneNodeTest, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        self.enterContext(warnings.catch_warnings())
        warnings.filterwarnings("ignore", "coroutine .* was never awaited")
        self.enterContext(mock.patch.object(logging.getLogger("tenon"), "disabled", True))
        client = tenon.AsyncClient([self.cluster.origins["n1"]], token=self.cluster.admin, timeout=PATIENCE)
        self.keys = (await self.enterAsyncContext(client)).keyspace("default")
        self.wallets = tenon.Table(self.id(), Wallet)

    async def assert_refused(self, name: str, work) -> None:
        async def whole(tx) -> None:
            tx.put(self.id(), "1")
            await work(tx)

        with self.assertRaisesRegex(TypeError, f"{name}.* await"):
            await self.keys.transaction(whole)
        with self.assertRaisesRegex(TypeError, f"{name}.* await"):
            await self.keys.once(self.id() + "/order", 1, whole)
        self.assertEqual(await self.keys.get_many([self.id(), self.wallets.key(1)]), [None, None])

    async def test_a_write_without_await(self) -> None:
        record, job = (self.wallets, Wallet(1)), (tenon.Job(1, "id", 1, b"job"),)
        calls = {"insert_into": record, "put_into": record, "delete_from": (self.wallets, 1), "finish": job}
        for name, arguments in calls.items():

            async def work(tx, name=name, arguments=arguments) -> None:
                getattr(tx, name)(*arguments)

            await self.assert_refused(f"tx.{name}", work)

    async def test_a_write_that_still_runs_or_was_cancelled(self) -> None:
        tasks = []

        async def start(tx) -> None:
            tasks.append(asyncio.create_task(tx.insert_into(self.wallets, Wallet(1))))
            await asyncio.sleep(0)

        async def cancel(tx) -> None:
            await start(tx)
            tasks[-1].cancel()
            await asyncio.wait(tasks[-1:])

        await self.assert_refused("tx.insert_into", start)
        await self.assert_refused("tx.insert_into", cancel)
        await asyncio.gather(*tasks, return_exceptions=True)

    async def assert_task_is_missed(self, name: str, helper, turns: int = 0) -> None:
        """Lets a function start `helper` as a task, and return after some turns of the loop."""
        tasks, self.later = [], asyncio.Event()

        async def work(tx) -> None:
            tasks.append(asyncio.create_task(helper(tx)))
            for _ in range(turns):
                await asyncio.sleep(0)

        await self.assert_refused(name, work)
        self.later.set()
        for task in tasks:
            with self.assertRaisesRegex(tenon.Invalid, "transaction is over"):
                await task

    async def test_a_task_that_has_not_started(self) -> None:
        async def credit(tx) -> None:
            tx.adjust("payee", 1)

        await self.assert_task_is_missed("another task", credit)
        await self.assert_task_is_missed("tx.get_many", lambda tx: tx.get("payee"))

    async def test_a_task_whose_inner_coroutine_has_the_transaction(self) -> None:
        async def credit(tx) -> None:
            await self.later.wait()
            tx.adjust("payee", 1)

        async def wrap(inner) -> None:
            await inner

        await self.assert_task_is_missed("the task credit", lambda tx: wrap(credit(tx)), turns=1)

    async def test_a_task_that_waits_for_its_read(self) -> None:
        async def credit(tx) -> None:
            tx.put("payee", await tx.get("payee") or "1")

        await self.assert_task_is_missed("(tx.get_many|another task)", credit, turns=1)

    async def test_a_task_that_waits_for_something_else(self) -> None:
        async def credit(tx) -> None:
            await self.later.wait()
            tx.adjust("payee", 1)

        await self.assert_task_is_missed("the task credit", credit)

    async def test_a_cancelled_read_and_a_task_without_the_transaction_stop_no_commit(self) -> None:
        tasks = []

        async def work(tx) -> None:
            tasks.extend(map(asyncio.create_task, (tx.get("absent"), asyncio.Event().wait())))
            await asyncio.sleep(0)
            tasks[0].cancel()
            tx.put(self.id(), "1")

        await self.keys.transaction(work)
        self.assertEqual((await self.keys.get(self.id())).text, "1")

    async def test_gathered_and_refused_writes_are_complete(self) -> None:
        async def work(tx) -> None:
            await asyncio.gather(*(tx.insert_into(self.wallets, Wallet(id)) for id in (1, 2)))
            with self.assertRaises(tenon.NotUnique):
                await tx.insert_into(self.wallets, Wallet(1))

        await self.keys.transaction(work)
        self.assertEqual(await self.keys.get_from(self.wallets, 2), Wallet(2))
