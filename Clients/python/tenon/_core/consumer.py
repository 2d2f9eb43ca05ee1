"""Passes the messages of a queue to handlers.

All parts run in the background: the workers, one part that claims and releases, one that finishes, and a supervisor.
The caller only waits, so neither its interrupt nor a signal handler that closes the client can hinder an orderly stop.
One claim and one deletion are under way at a time, and each takes all jobs that have gathered meanwhile.
"""

import functools
import inspect
import math
import threading
import time
from collections.abc import Awaitable, Callable
from typing import Generic

from .._errors import Conflict, DiskFull, HistoryGone, Overloaded, SessionExpired, Unavailable
from .._queues import Job, Message, Queue
from .._values import bytes_in
from .bell import Bell
from .calls import Calls
from .queues import JOBS_MAX, Held, Leases
from .runtime import Started, Work
from .schedule import Schedule

_WORKERS_MAX = 1024
_PASSING = Unavailable, Overloaded, Conflict, DiskFull, SessionExpired, HistoryGone
_OUTAGE_PAUSE_SECONDS = 0.2
# The supervisor looks at the leases, the waiting jobs and the application's stop so often.
_TICK_SECONDS = 0.05
# After this time, a handler counts as hung, and its job can go to another worker.
_EXTENDING_SECONDS_MAX = 3600
# A cancelled handler gets this time for its cleanup.
_CLEANUP_SECONDS = 1.0
_EMPTY_PAUSE_SECONDS = 0.005


class Consumer(Generic[Message]):
    """One call of `consume`."""

    def __init__(
        self,
        calls: Calls,
        queue: Queue[Message],
        handler: Callable[[Job[Message]], Awaitable[object]],
        workers: int,
        lease: float,
        grace: float,
    ) -> None:
        if not 1 <= workers <= _WORKERS_MAX or lease < 0.001:
            raise ValueError(f"a consumer needs 1 to {_WORKERS_MAX} workers, and a lease of at least 1 ms")
        self._queue = queue
        self._handler = handler
        self._workers = workers
        self._lease = lease
        self._grace = grace
        self._leases = Leases(calls, queue, lease)
        self._lifetime = calls.sender.here().lifetime
        self._runtime = self._lifetime.runtime
        self._mutex = threading.RLock()
        self._schedule = Schedule(workers, queue.attempts_max)
        self._for_workers = Bell(self._runtime)
        self._for_claims = Bell(self._runtime)
        self._for_finishes = Bell(self._runtime)
        self._stopped = self._runtime.alarm()
        self._is_grace_over = False
        self._has_workers = True
        self._error: BaseException | None = None

    async def run(self, is_stopped: Callable[[], bool], *, cancels_at_once: bool) -> None:
        """Returns after a stop. Raises the caller's interrupt, or an error that a repetition cannot cure."""
        self._lifetime.require_running()
        supervisor = self._runtime.start("tenon-consumer", lambda: self._supervise(is_stopped), is_brief=False)
        try:
            with self._lifetime.ending_first(self._stop, supervisor.end):
                await supervisor.end.sleep(math.inf)
        except GeneratorExit:
            raise
        except BaseException:
            if cancels_at_once:
                self._grace = 0
            self._stop()
            await supervisor.end.sleep(math.inf)
            raise
        if self._error:
            raise self._error

    def _stop(self) -> None:
        """Takes no mutex, because a signal handler can call it."""
        self._stopped.ring()

    def _start(self, name: str, work: Work) -> Started:
        return self._runtime.start(name, lambda: self._guard(work), is_brief=False)

    async def _guard(self, work: Work) -> None:
        """Lets any error of a part stop the consumer."""
        try:
            await work()
        except GeneratorExit:
            raise
        except BaseException as error:  # noqa: BLE001
            if not self._schedule.is_stopping:
                self._error = self._error or error
            self._stop()

    async def _supervise(self, is_stopped: Callable[[], bool]) -> None:
        workers: list[Started] = []
        writers: list[Started] = []

        async def serve() -> None:
            writers.append(self._start("tenon-finish", self._finish_jobs))
            writers.append(self._start("tenon-claim", self._claim_jobs))
            for _ in range(self._workers):
                workers.append(self._start("tenon-worker", self._work))
            while not is_stopped() and await self._stopped.sleep(min(_TICK_SECONDS, self._lease / 6)):
                self._tick()

        if not is_stopped():
            await self._guard(serve)
        await self._end_workers(workers)
        for writer in writers:
            await writer.end.sleep(math.inf)
        # A failure leaves the jobs to the end of their leases.
        await self._guard(lambda: self._drain(self._schedule.finished, self._leases.finish))
        await self._guard(lambda: self._drain(self._schedule.returning, self._leases.release))

    def _tick(self) -> None:
        now = time.monotonic()
        with self._mutex:
            self._schedule.expire(now)
            if self._schedule.returning:
                self._for_claims.ring()
            due = [held for held in self._schedule.running if now - held.leased_at >= self._lease / 3]
        for held in due:
            held.leased_at = math.inf
            if now - held.started_at < _EXTENDING_SECONDS_MAX:
                self._start("tenon-extend", functools.partial(self._extend, held))

    async def _extend(self, held: Held) -> None:
        start = time.monotonic()
        try:
            if await self._leases.extend(held):
                held.leased_at = start
        except _PASSING:
            held.leased_at = start

    async def _end_workers(self, workers: list[Started]) -> None:
        """Waits for the running handlers until the end of the grace, and then gives their jobs back."""
        start = time.monotonic()
        with self._mutex:
            self._schedule.stop()
            self._for_workers.ring(len(workers))
            self._for_claims.ring()
        for worker in workers:
            while time.monotonic() < start + self._grace and await worker.end.sleep(_TICK_SECONDS):
                self._tick()
        self._is_grace_over = True
        cancelled = [worker for worker in workers if worker.cancel()]
        end = time.monotonic() + _CLEANUP_SECONDS
        for worker in cancelled:
            await worker.end.sleep(end - time.monotonic())
        with self._mutex:
            self._schedule.abandon()
            self._has_workers = False
            self._for_finishes.ring()

    async def _work(self) -> None:
        while not self._schedule.is_stopping:
            with self._mutex:
                held = self._schedule.start(time.monotonic())
                alarm = None if held or self._schedule.is_stopping else self._for_workers.listen()
                if held and self._schedule.wanted():
                    self._for_claims.ring()
            if held:
                await self._handle(held)
            elif alarm:
                await alarm.sleep(math.inf)

    async def _handle(self, held: Held) -> None:
        is_done = False
        try:
            result = await self._handler(held.decoded(self._queue))
            if inspect.isgenerator(result) or inspect.isasyncgen(result):
                raise TypeError("a handler cannot be a generator, because its body would never run")
            is_done = True
        except Exception as error:  # noqa: BLE001
            if self._is_grace_over:
                return  # The stop can be the cause, so the job keeps its attempt.
            await self._endure(self._leases.fail(held, error))
        with self._mutex:
            self._schedule.end(held, is_done, time.monotonic())
            self._for_finishes.ring()
            if self._schedule.wanted():
                self._for_claims.ring()

    async def _claim_jobs(self) -> None:
        """Claims and releases never overlap, so a single worker gets the first attempts in order."""
        schedule = self._schedule
        while not schedule.is_stopping:
            with self._mutex:
                wanted = schedule.wanted()
                has_work = wanted or schedule.returning or schedule.is_stopping
                alarm = None if has_work else self._for_claims.listen()
            if alarm:
                await alarm.sleep(math.inf)
            elif schedule.returning:
                await self._endure(self._drain(schedule.returning, self._leases.release))
            elif wanted:
                await self._endure(self._claim(wanted))
        await self._drain(schedule.returning, self._leases.release)

    async def _claim(self, limit: int) -> None:
        # A waiting claim would delay the return of ready jobs.
        may_block = not self._schedule.ready
        jobs = await self._leases.claim(limit, may_block, is_wanted=lambda: not self._schedule.is_stopping)
        now = time.monotonic()
        claimed = [Held(job["job"], job["id"], job["attempt"], bytes_in(job, "message"), now) for job in jobs]
        with self._mutex:
            self._schedule.take_claim(claimed)
            self._for_workers.ring(len(claimed))
        if not (jobs or may_block):
            await self._stopped.sleep(_EMPTY_PAUSE_SECONDS)

    async def _finish_jobs(self) -> None:
        while self._has_workers:
            with self._mutex:
                alarm = None if self._schedule.finished or not self._has_workers else self._for_finishes.listen()
            if alarm:
                await alarm.sleep(math.inf)
            else:
                await self._endure(self._drain(self._schedule.finished, self._leases.finish))

    async def _drain(self, jobs: list[Held], send: Callable[[list[Held]], Awaitable[None]]) -> None:
        while batch := jobs[:JOBS_MAX]:
            await send(batch)
            with self._mutex:
                del jobs[: len(batch)]
                self._for_claims.ring()

    async def _endure(self, request: Awaitable[None]) -> None:
        """Pauses if the cluster fails a request for a passing reason."""
        try:
            await request
        except _PASSING:
            await self._runtime.alarm().sleep(_OUTAGE_PAUSE_SECONDS)
