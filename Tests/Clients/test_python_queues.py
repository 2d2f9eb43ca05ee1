"""Queues: their order, attempts, leases and due times, and the orderly stop of a consumer."""

import asyncio
import concurrent.futures
import importlib
import os
import signal
import threading
import time
import unittest
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from unittest import mock

from commands import PATIENCE, eventually
from harness import refusal
from python_library import PythonTest, operations, tenon

schedule = importlib.import_module(f"{tenon.__name__}._core.schedule")


@dataclass(frozen=True)
class Mail:
    number: int


class Pace(unittest.TestCase):
    def test_only_quick_handlers_get_jobs_ahead(self) -> None:
        for seconds, wanted in (0.0001, 65), (0.02, 1):
            jobs = schedule.Schedule(workers=1, attempts_max=3)
            for _ in range(100):
                jobs.take_claim([schedule.Held("job", "id", 1, b"1", leased_at=0)])
                jobs.end(jobs.start(now=0), is_done=True, now=seconds)
                jobs.finished.clear()
            self.assertEqual(jobs.wanted(), wanted)


class QueueTest(PythonTest):
    def setUp(self) -> None:
        super().setUp()
        self.queue = tenon.Queue(self.name, Mail, attempts_max=3, retry_pause=0.01)
        self.stop = threading.Event()
        self.jobs: list[tenon.Job] = []

    def enqueue(self, count: int, **due: object) -> None:
        self.keys.transaction(lambda tx: [tx.enqueue(self.queue, Mail(number), **due) for number in range(count)])

    def consume(self, handler=None, keys=None, **options: object) -> concurrent.futures.Future:
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))
        self.addCleanup(self.stop.set)
        return pool.submit((keys or self.keys).consume, self.queue, handler or self.jobs.append, stop=self.stop, **options)

    def hold(self, job: tenon.Job) -> None:
        self.jobs.append(job)
        self.stop.wait()

    def left(self) -> int:
        return len(list(self.keys.scan(tenon.Range.prefix((self.name,)))))

    def seen(self) -> list[tuple[int, int]]:
        return [(job.message.number, job.attempt) for job in self.jobs]

    def assert_rest_keeps_its_attempts(self, first: int, count: int) -> None:
        """The leases of all tests outlast their patience, so only released jobs can come."""
        self.assertEqual(self.left(), count - first)
        self.jobs.clear()
        self.stop.clear()
        self.consume()
        eventually(lambda: len(self.jobs) == count - first, what="the next consumer gets the rest")
        self.assertEqual(self.seen(), [(number, 1) for number in range(first, count)])


class Queues(QueueTest):
    def test_a_single_worker_gets_all_in_order_and_in_batches(self) -> None:
        # On a busy machine, no handler is quick. `Pace` tests the real times.
        self.enterContext(mock.patch.multiple(schedule, _HORIZON_SECONDS=PATIENCE, _WAIT_SECONDS_MAX=PATIENCE))
        self.enqueue(300)
        proxy, keys = self.observed()
        running = self.consume(keys=keys)
        eventually(lambda: self.left() == 0 or running.done())
        self.assertEqual(self.seen(), [(number, 1) for number in range(300)])
        self.assertLess(len(operations(proxy)), 400)

    def test_idle_workers_get_the_messages_that_follow_a_slow_job(self) -> None:
        self.consume(self.hold, workers=4)
        for count in 1, 2, 3, 4:
            self.enqueue(1)
            eventually(lambda count=count: len(self.jobs) == count, what="an idle worker gets the message")

    def test_a_generator_is_no_finished_job(self) -> None:
        self.enqueue(1)
        self.consume(lambda job: (yield job))
        eventually(lambda: self.keys.failed_jobs(self.queue) or self.left() == 0)
        (failed,) = self.keys.failed_jobs(self.queue)
        self.assertIn("generator", failed.reason)

    def test_a_failing_job_uses_its_attempts_and_can_be_retried(self) -> None:
        def refuse(job) -> None:
            self.jobs.append(job)
            if len(self.jobs) <= 3:
                raise ValueError("no such address")

        self.enqueue(1)
        self.consume(refuse)
        (failed,) = eventually(lambda: self.keys.failed_jobs(self.queue))
        self.assertEqual((failed.json, failed.reason), (b'{"number":0}', "ValueError: no such address"))
        self.keys.retry(self.queue, failed)
        eventually(lambda: self.left() == 0)
        self.assertEqual(self.seen(), [(0, 1), (0, 2), (0, 3), (0, 1)])
        self.assertEqual({job.id for job in self.jobs}, {failed.id})

    def test_a_message_of_another_type_fails_and_holds_nothing_back(self) -> None:
        self.keys.transaction(lambda tx: tx.enqueue(tenon.Queue(self.name), "text"))
        self.enqueue(1)
        self.consume()
        (failed,) = eventually(lambda: self.keys.failed_jobs(self.queue))
        self.assertIn("MalformedValue", failed.reason)
        self.assertEqual(self.seen(), [(0, 1)])

    def test_a_message_waits_for_its_time_by_the_clock_of_the_cluster(self) -> None:
        start = time.monotonic()
        self.enqueue(1, due=datetime.now(UTC) + timedelta(seconds=1.5))
        with mock.patch("time.time", lambda real=time.time: real() - 3600):
            self.keys = self.connect().keyspace("default")
            self.enqueue(1, after=1.5)
            self.enqueue(1, after=timedelta(seconds=1.5))
        times = []
        self.consume(lambda _: times.append(time.monotonic() - start))
        eventually(lambda: len(times) == 3)
        self.assertGreater(min(times), 1)

    def test_a_slow_handler_keeps_its_lease(self) -> None:
        self.enqueue(1)
        self.consume(lambda job: (self.jobs.append(job), time.sleep(4)), workers=2, lease=1.5)
        eventually(lambda: self.left() == 0)
        self.assertEqual(self.seen(), [(0, 1)])

    def test_finish_makes_the_writes_of_a_job_happen_once(self) -> None:
        count = f"{self.name}/count"

        def book(job) -> None:
            for _ in range(2):
                self.keys.transaction(lambda tx: (tx.finish(job), tx.add(count, 1)))

        self.enqueue(5)
        self.consume(book, workers=3)
        eventually(lambda: self.left() == 0)
        self.assertEqual(self.keys.get(count).text, "5")

    def test_a_consumer_outlasts_an_outage_but_not_a_denial(self) -> None:
        proxy, keys = self.observed(timeout=0.3)
        proxy.fate = lambda _: refusal(503, "unavailable")
        running = self.consume(keys=keys, lease=1)
        # Each attempt of a claim waits for a second, so a shorter outage would fail no call.
        time.sleep(4)
        proxy.fate = lambda _: None
        self.enqueue(1)
        eventually(lambda: self.jobs or running.done())
        proxy.fate = lambda _: refusal(403, "denied")
        self.assertIsInstance(running.exception(PATIENCE), tenon.Denied)

    def test_a_stop_finishes_the_running_job_and_releases_the_others(self) -> None:
        def handle(job) -> None:
            if job.message.number == 100:
                self.stop.set()
                time.sleep(0.3)

        self.enqueue(200)
        self.assertIsNone(self.consume(handle, lease=600).result(PATIENCE))
        self.assert_rest_keeps_its_attempts(101, 200)

    def test_close_releases_the_job_of_a_hung_handler(self) -> None:
        may_end = threading.Event()
        self.addCleanup(may_end.set)
        client = self.connect()
        self.enqueue(2)
        keys = client.keyspace("default")
        running = self.consume(lambda job: (self.jobs.append(job), may_end.wait()), keys, lease=600, grace=0.1)
        eventually(lambda: self.jobs)
        client.close()
        self.assertIsNone(running.result(PATIENCE))
        self.assert_rest_keeps_its_attempts(0, 2)


class AsyncQueues(Queues):
    uses_asyncio = True


class Habits(QueueTest):
    def test_a_keyboard_interrupt_stops_a_consumer_in_order(self) -> None:
        def handle(job) -> None:
            if job.message.number == 100:
                os.kill(os.getpid(), signal.SIGINT)
                time.sleep(0.3)

        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        self.enqueue(200)
        self.assertRaises(KeyboardInterrupt, self.keys.consume, self.queue, handle, lease=600)
        self.assert_rest_keeps_its_attempts(101, 200)

    def test_a_cancelled_consumer_releases_its_running_job(self) -> None:
        async def main() -> None:
            async def handle(job) -> None:
                if job.message.number == 100:
                    consumer.cancel()
                    await asyncio.Event().wait()

            async with tenon.AsyncClient([self.cluster.origins["n1"]], token=self.cluster.admin) as client:
                consumer = asyncio.create_task(client.keyspace("default").consume(self.queue, handle, lease=600))
                with self.assertRaises(asyncio.CancelledError):
                    await consumer
                self.assertEqual(len(asyncio.all_tasks()), 1)

        self.enqueue(200)
        asyncio.run(main())
        self.assert_rest_keeps_its_attempts(100, 200)

    def test_the_blocking_client_refuses_an_async_handler(self) -> None:
        self.stop.set()
        self.assertRaisesRegex(TypeError, "AsyncClient", self.keys.consume, self.queue, asyncio.sleep, stop=self.stop)
