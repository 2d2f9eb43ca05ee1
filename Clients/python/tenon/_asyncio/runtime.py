"""The runtime whose waits suspend the calling task."""

import asyncio
import concurrent.futures
import contextlib
import math
import threading

from .. import _endpoints
from .._core.link import Address, Endpoint
from .._core.runtime import Started, Work


def _settle(waiter: asyncio.Future[bool], result: bool) -> None:
    if not waiter.done():
        waiter.set_result(result)


async def _is_woken(waiter: asyncio.Future[bool], seconds: float) -> bool:
    """Returns False after `seconds`. It cancels no task, so a cancellation always comes from the application."""
    if seconds == math.inf:
        return await waiter
    timer = waiter.get_loop().call_later(seconds, _settle, waiter, False)
    try:
        return await waiter
    finally:
        timer.cancel()


class _Alarm:
    def __init__(self) -> None:
        self._waiters: set[asyncio.Future[bool]] = set()
        self._has_rung = False

    def ring(self) -> None:
        self._has_rung = True
        for waiter in self._waiters:
            _settle(waiter, True)

    async def sleep(self, seconds: float) -> bool:
        if not self._has_rung:
            waiter: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
            self._waiters.add(waiter)
            try:
                await _is_woken(waiter, seconds)
            finally:
                self._waiters.remove(waiter)
        return not self._has_rung


class Tasks:
    """The `Runtime` of the asyncio client. It keeps no event loop, so a program can create it before its loop."""

    def __init__(self) -> None:
        # The event loop keeps only weak references to its tasks.
        self._tasks: set[asyncio.Task[None]] = set()

    def alarm(self) -> _Alarm:
        return _Alarm()

    def start(self, name: str, work: Work, *, is_brief: bool) -> Started:
        task = asyncio.get_running_loop().create_task(work(), name=name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        end = _Alarm()
        task.add_done_callback(lambda _: end.ring())
        return Started(end, task.cancel)

    async def join(self) -> None:
        if tasks := [task for task in self._tasks if task.get_loop() is asyncio.get_running_loop()]:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)

    async def look_up(self, name: Endpoint) -> tuple[Address, ...]:
        # In the loop's executor, a stalled lookup would delay the end of `asyncio.run`.
        found: concurrent.futures.Future[tuple[Address, ...]] = concurrent.futures.Future()

        def ask() -> None:
            with contextlib.suppress(concurrent.futures.InvalidStateError):  # The task was cancelled.
                try:
                    found.set_result(_endpoints.look_up(name))
                except OSError as error:
                    found.set_exception(error)

        threading.Thread(target=ask, name="tenon-lookup", daemon=True).start()
        return await asyncio.wrap_future(found)

    async def is_ready(self, descriptor: int, seconds: float, *, for_writing: bool) -> bool:
        loop = asyncio.get_running_loop()
        waiter: asyncio.Future[bool] = loop.create_future()
        add = loop.add_writer if for_writing else loop.add_reader
        remove = loop.remove_writer if for_writing else loop.remove_reader
        add(descriptor, _settle, waiter, True)
        try:
            return await _is_woken(waiter, seconds)
        finally:
            remove(descriptor)
