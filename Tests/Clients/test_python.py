"""The habits of Python that the shared scenarios cannot express: tasks, cancellation and exceptions."""

import asyncio
import concurrent.futures
import gc
import inspect
import socket
import threading
import unittest
from collections.abc import Callable
from unittest import mock

from commands import PATIENCE
from harness import NAME, OneNodeTest
from python_library import tenon


async def until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(PATIENCE):
        while not condition():
            await asyncio.sleep(0.005)


class Interfaces(unittest.TestCase):
    def test_each_call_has_the_same_parameters_in_both_clients(self) -> None:
        def calls(kind: type) -> dict[str, object]:
            members = {name: getattr(kind, name) for name in dir(kind) if not name.startswith("_")}
            if kind.__name__.endswith("Client"):
                members["__init__"] = kind.__init__
            return {name: callable(member) and parameters(member) for name, member in members.items()}

        def parameters(call: Callable[..., object]) -> list[object]:
            return [(each.name, each.kind, each.default) for each in inspect.signature(call).parameters.values()]

        for name in "Client", "Keyspace", "Lock", "Snapshot", "Transaction", "Watch":
            self.assertEqual(calls(getattr(tenon, name)), calls(getattr(tenon, f"Async{name}")))


class Blocking(OneNodeTest):
    def setUp(self) -> None:
        client = tenon.Client([self.cluster.origins["n1"]], token=self.cluster.admin, timeout=PATIENCE)
        self.keys = self.enterContext(client).keyspace("default")

    def test_a_stop_iteration_of_a_closure_reaches_the_caller(self) -> None:
        def work(tx):
            return next(iter(tx.scan(tenon.Range.prefix("nothing/"))))

        self.assertRaises(StopIteration, self.keys.transaction, work)
        self.assertRaises(StopIteration, self.keys.once, "stopped", 1, work)

    def test_a_position_cannot_break_its_header(self) -> None:
        self.assertRaises(ValueError, self.keys.watch, after="1\r\nAccept: text/html")


class StalledNames(unittest.TestCase):
    """Each lookup lasts until the end of its test, so only a timeout can end the calls."""

    def setUp(self) -> None:
        self.has_answered = threading.Event()
        self.addCleanup(self.has_answered.set)
        self.enterContext(mock.patch.object(socket, "getaddrinfo", self.stall))

    def stall(self, *_: object, **__: object) -> None:
        self.has_answered.wait(PATIENCE)
        self.has_answered.set()
        raise socket.gaierror("no such name")

    def test_the_first_lookup_of_the_blocking_client_obeys_the_timeout(self) -> None:
        for scheme in "http", "https":
            keys = tenon.Client([f"{scheme}://{NAME}"], token="secret", timeout=0.1).keyspace("default")
            with self.assertRaises(tenon.Unavailable) as caught:
                keys.put("a", "1")
            self.assertIs(caught.exception.outcome, tenon.Outcome.NOT_APPLIED)
        self.assertFalse(self.has_answered.is_set())

    def test_the_first_lookup_of_the_asyncio_client_obeys_the_timeout(self) -> None:
        async def put(scheme: str) -> None:
            async with tenon.AsyncClient([f"{scheme}://{NAME}"], token="secret", timeout=0.1) as client:
                await client.keyspace("default").put("a", "1")

        for scheme in "http", "https":
            self.assertRaises(tenon.Unavailable, asyncio.run, put(scheme))
        self.assertFalse(self.has_answered.is_set())

    def test_async_with_refuses_plain_http_to_a_name_that_is_not_loopback(self) -> None:
        async def enter() -> None:
            async with tenon.AsyncClient([f"http://{NAME}"], token="secret", timeout=PATIENCE):
                pass

        self.has_answered.set()
        self.assertRaisesRegex(ValueError, "in clear text", asyncio.run, enter())


class Asyncio(OneNodeTest, unittest.IsolatedAsyncioTestCase):
    """The client reaches the node through a proxy, which can hold back the second half of an answer."""

    async def asyncSetUp(self) -> None:
        self.reports = []
        asyncio.get_running_loop().set_exception_handler(lambda _, report: self.reports.append(report))
        asyncio.get_running_loop().set_debug(False)
        self.front = self.proxy()
        self.client = tenon.AsyncClient([self.front.url], token=self.cluster.admin, timeout=PATIENCE)
        self.keys = self.client.keyspace("default")
        self.key = self.id()

    async def asyncTearDown(self) -> None:
        await self.client.close()
        self.assertEqual([task for task in asyncio.all_tasks() if task.get_name().startswith("tenon-")], [])
        await until(lambda: self.front.connections == 0)
        gc.collect()
        self.assertEqual(self.reports, [])

    async def cancel_within(self, call, mark: bytes) -> None:
        """Cancels a call whose answer stalls in the middle of `mark`."""
        has_stalled = threading.Event()

        def stall(piece: bytes) -> bytes:
            if mark not in piece:
                return piece
            has_stalled.set()
            return piece[: piece.index(mark) + 1]

        self.front.rewrite = stall
        task = asyncio.ensure_future(call)
        await until(has_stalled.is_set)
        await self.cancel(task)
        self.front.rewrite = bytes

    async def cancel(self, task: asyncio.Task) -> None:
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task

    async def test_a_cancelled_call_closes_its_half_read_connection(self) -> None:
        await self.keys.put(self.key, "first")
        await self.cancel_within(self.keys.get(self.key), b"first")
        await until(lambda: self.front.connections == 0)
        self.assertIsNone(await self.keys.get("absent"))

    async def test_a_cancelled_once_can_be_repeated(self) -> None:
        async def pay(tx) -> str:
            tx.add(self.key, 30)
            return "paid"

        await self.cancel_within(self.keys.once(("receipt", self.key), 30, pay), b"succeeded")
        self.assertEqual(await self.keys.once(("receipt", self.key), 30, pay), "paid")
        self.assertEqual((await self.keys.get(self.key)).text, "30")

    async def test_a_cancelled_closure_writes_nothing_and_its_lock_is_released(self) -> None:
        runs = []

        async def work(tx) -> None:
            tx.put(self.key, "1")
            runs.append(tx)
            await asyncio.Event().wait()

        async def job() -> None:
            async with self.keys.lock(f"{self.key}/lock", lease=600):
                await self.keys.transaction(work)

        task = asyncio.create_task(job())
        await until(lambda: runs)
        await self.cancel(task)
        self.assertEqual(await self.keys.get_many([self.key, f"{self.key}/lock"]), [None, None])
        self.assertRaises(tenon.Invalid, runs[0].put, self.key, "2")

    async def test_a_watch_repeats_the_event_of_a_cancelled_wait(self) -> None:
        async with self.keys.watch(tenon.Range.only(self.key)) as watch:
            write = asyncio.create_task(self.keys.put(self.key, "first"))
            await self.cancel_within(anext(watch), b"first")
            await write
            await self.keys.put(self.key, "second")
            self.assertEqual([(await anext(watch)).changes[0].value for _ in range(2)], [b"first", b"second"])
        self.assertIsNone(await anext(watch, None))

    async def test_a_scan_continues_after_a_cancelled_wait(self) -> None:
        await self.keys.put(self.key, "first")
        items = self.keys.scan(tenon.Range.only(self.key))
        await self.cancel_within(anext(items), b"first")
        self.assertEqual([item.text async for item in items], ["first"])

    async def test_async_for_opens_a_watch_and_ends_with_the_client(self) -> None:
        before = await self.keys.put(self.key, "before")
        version = await self.keys.put(self.key, "after")
        versions = []
        async for event in self.keys.watch(tenon.Range.only(self.key), after=before):
            versions.append(event.version)
            await self.client.close()
        self.assertEqual(versions, [version])

    async def test_the_iterator_of_an_unopened_watch_continues_after_a_cancelled_wait(self) -> None:
        before = await self.keys.put(self.key, "before")
        await self.keys.put(self.key, "first")
        events = aiter(self.keys.watch(tenon.Range.only(self.key), after=before))
        await self.cancel_within(anext(events), b"first")
        self.assertEqual((await anext(events)).changes[0].value, b"first")

    async def test_a_break_ends_the_watch_that_async_for_has_opened(self) -> None:
        before = await self.keys.put(self.key, "before")
        await self.keys.put(self.key, "first")
        async for _ in self.keys.watch(tenon.Range.only(self.key), after=before):
            break
        await until(lambda: self.front.connections == 0)

    async def test_the_first_answer_of_overlapping_reads_counts(self) -> None:
        has_stalled = threading.Event()
        may_answer = threading.Event()
        self.addCleanup(may_answer.set)

        def stall_once(piece: bytes) -> bytes:
            if b"older" in piece and not has_stalled.is_set():
                has_stalled.set()
                may_answer.wait(PATIENCE)
            return piece

        async def work(tx) -> list[str]:
            slow = asyncio.create_task(tx.get(self.key))
            await until(has_stalled.is_set)
            await self.keys.put(self.key, "newer")
            fast = await tx.get(self.key)
            may_answer.set()
            return [fast.text, (await slow).text]

        await self.keys.put(self.key, "older")
        self.front.rewrite = stall_once
        self.assertEqual(await self.keys.transaction(work), ["newer", "newer"])

    async def test_a_closure_must_be_async_and_await_its_reads(self) -> None:
        async def forgetful(tx):
            tx.put(self.key, "1")
            return asyncio.get_running_loop().create_future()

        for work in forgetful, lambda tx: tx.put(self.key, "1"):
            with self.assertRaisesRegex(TypeError, "AsyncClient"):
                await self.keys.transaction(work)
        self.assertIsNone(await self.keys.get(self.key))

    async def test_many_tasks_share_few_connections_and_cancelled_ones_lose_no_turn(self) -> None:
        self.enterContext(mock.patch("tenon._core.turns.TURNS_MAX", 2))
        async with tenon.AsyncClient([self.front.url], token=self.cluster.admin, timeout=PATIENCE) as client:
            keys = client.keyspace("default")
            doomed = [asyncio.create_task(keys.get("absent")) for _ in range(20)]
            await asyncio.sleep(0)
            for task in doomed:
                task.cancel()
            sums = await asyncio.gather(*(keys.add(self.key, 1) for _ in range(50)))
            self.assertEqual(sorted(sums), list(range(1, 51)))
            await until(lambda: self.front.connections <= 2)

    def test_a_client_can_serve_one_loop_after_another(self) -> None:
        for count in 1, 2:
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                self.assertEqual(pool.submit(asyncio.run, self.keys.add(self.key, 1)).result(), count)
