"""Keeps calls of Tenon's library or of psycopg in flight, on threads or on asyncio.

Benchmarks/comparison/libraries.py describes the arguments, the input and the output.
"""

import asyncio
import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import uvloop  # type: ignore[import-not-found, unused-ignore]
from postgres_calls import PostgresDriver
from tenon_calls import TenonDriver
from work import AsyncCalls, Calls, Driver, Plan, Share, WrongAnswer

PAUSE_AFTER_ERROR_SECONDS = 0.01


class Worker:
    """A closed loop: each answer starts the next call."""

    def __init__(self, share: Share, driver: Driver) -> None:
        self.share = share
        self.latencies: list[float] = []
        self.errors = 0
        self._failure = driver.failure

    def run(self, calls: Calls, workload: str, end: float) -> None:
        """Makes blocking calls until the instant `end`."""
        call = getattr(calls, workload)
        while (began := time.perf_counter()) < end:
            try:
                call(self.share)
                self.latencies.append(time.perf_counter() - began)
            except self._failure as error:
                self._count(error)
                time.sleep(PAUSE_AFTER_ERROR_SECONDS)

    async def run_async(self, calls: AsyncCalls, workload: str, end: float) -> None:
        """Awaits calls until the instant `end`."""
        call = getattr(calls, workload)
        while (began := time.perf_counter()) < end:
            try:
                await call(self.share)
                self.latencies.append(time.perf_counter() - began)
            except self._failure as error:
                self._count(error)
                await asyncio.sleep(PAUSE_AFTER_ERROR_SECONDS)

    def _count(self, error: Exception) -> None:
        if not self.errors:
            print(f"a call has failed: {error}", file=sys.stderr)
        self.errors += 1
        self.share.last_put.clear()


class Turns:
    """Runs turns, and keeps the connections and their prepared statements between them."""

    def __init__(self, driver: Driver, plan: Plan, runner: asyncio.Runner) -> None:
        self._driver = driver
        self._plan = plan
        self._runner = runner
        self._blocking: list[Calls] = []
        self._awaited: list[AsyncCalls] = []

    def take(self, count: int, seconds: float, style: str) -> dict[str, Any]:
        """Keeps `count` calls in flight, and returns the figures."""
        workers = [Worker(Share(self._plan, n, count), self._driver) for n in range(count)]
        self._connect(count, style)
        began = time.perf_counter()
        used = time.process_time()
        if style == "asyncio":
            self._runner.run(self._run_tasks(workers, began + seconds))
        else:
            self._run_threads(workers, began + seconds)
        return figures(workers, time.perf_counter() - began, time.process_time() - used)

    def _connect(self, count: int, style: str) -> None:
        while style == "asyncio" and len(self._awaited) < count:
            self._awaited.append(self._runner.run(self._driver.connect_async()))
        while style == "threads" and len(self._blocking) < count:
            self._blocking.append(self._driver.connect())

    def _run_threads(self, workers: list[Worker], end: float) -> None:
        with ThreadPoolExecutor(len(workers)) as threads:
            runs = [threads.submit(worker.run, calls, self._plan.workload, end)
                    for worker, calls in zip(workers, self._blocking)]
            for run in runs:
                run.result()

    async def _run_tasks(self, workers: list[Worker], end: float) -> None:
        await asyncio.gather(*(worker.run_async(calls, self._plan.workload, end)
                               for worker, calls in zip(workers, self._awaited)))


def figures(workers: list[Worker], seconds: float, processor_seconds: float) -> dict[str, Any]:
    """Returns the results of a turn, with the members of `tenon bench --json`."""
    latencies = sorted(latency for worker in workers for latency in worker.latencies)
    if not latencies:
        raise WrongAnswer("no call has succeeded")
    ranks = {"p50": 0.5, "p99": 0.99, "p999": 0.999, "max": 1}
    return {
        "opsPerSecond": len(latencies) / seconds,
        "seconds": seconds,
        "errors": sum(worker.errors for worker in workers),
        "clientCpuSeconds": processor_seconds,
        "latencyMicros": {name: round(1e6 * latencies[int(rank * (len(latencies) - 1))])
                          for name, rank in ranks.items()},
        "operations": len(latencies),
        "written": dict(put for worker in workers for put in worker.share.last_put),
    }


def main() -> None:
    """Takes a turn for each line of the input."""
    store, address, workload, value_bytes, keys = sys.argv[1:]
    driver: Driver = TenonDriver(address) if store == "tenon" else PostgresDriver(address)
    plan = Plan(workload, int(value_bytes), int(keys))
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
        turns = Turns(driver, plan, runner)
        for line in sys.stdin:
            count, seconds, style = line.split()
            print(json.dumps(turns.take(int(count), float(seconds), style)), flush=True)


if __name__ == "__main__":
    main()
