"""Gives the asyncio client the calls of the blocking client, so that driver.py serves both.

The client runs on an event loop in another thread. A closure of the driver runs on a further thread.
"""

import asyncio
import inspect
import threading
from collections.abc import Awaitable, Callable, Iterator
from typing import Any, Self

import tenon

SCOPES = tenon.AsyncKeyspace, tenon.AsyncLock, tenon.AsyncSnapshot, tenon.AsyncTransaction, tenon.AsyncWatch
loop = asyncio.new_event_loop()


def connect(endpoints: list[str], **settings: Any) -> "Bridge":
    return Bridge(tenon.AsyncClient(endpoints, **settings))


def start() -> None:
    threading.Thread(target=loop.run_forever, daemon=True).start()


def tasks() -> list[str]:
    """Returns the names of the tasks on the loop."""
    return wait(lambda: [task.get_name() for task in asyncio.all_tasks()])


def wait(call: Callable[[], Any]) -> Any:
    """Makes a call on the loop, and returns its complete result. A cancellation stands for an interrupt."""

    async def complete() -> Any:
        result = call()
        if inspect.isawaitable(result):
            result = await result
        if isinstance(result, SCOPES):
            return Bridge(result)
        return [item async for item in result] if hasattr(result, "__anext__") else result

    running = asyncio.run_coroutine_threadsafe(complete(), loop)
    try:
        return running.result()
    except BaseException:
        if running.cancelled():
            raise KeyboardInterrupt from None
        raise


def scan_lazily(scope: "Bridge", keys: tenon.Range) -> Iterator[tenon.Item]:
    """Yields the items of a scan, which reads a page only when the caller needs it."""
    items = scope.target.scan(keys)
    while item := wait(lambda: anext(items, None)):
        yield item


def for_loop(argument: Any) -> Any:
    """Returns an argument of the driver in the form that the asyncio client takes."""
    if isinstance(argument, Bridge):
        return argument.target
    return as_async(argument) if callable(argument) else argument


def as_async(work: Callable[[Any], Any]) -> Callable[[Any], Awaitable[Any]]:
    async def run(tx: tenon.AsyncTransaction) -> Any:
        try:
            return await asyncio.to_thread(work, Bridge(tx))
        except KeyboardInterrupt:
            raise asyncio.CancelledError from None

    return run


class Bridge:
    """An object of the asyncio client whose calls block."""

    def __init__(self, target: Any) -> None:
        self.target = target

    def __getattr__(self, name: str) -> Any:
        member = getattr(self.target, name)
        if not callable(member):
            return member
        return lambda *arguments, **options: wait(lambda: member(*map(for_loop, arguments), **options))

    def __enter__(self) -> Self:
        wait(self.target.__aenter__)
        return self

    def __exit__(self, *failure: object) -> None:
        wait(lambda: self.target.__aexit__(*failure))

    def __next__(self) -> tenon.Event:
        if event := wait(lambda: anext(self.target, None)):
            return event
        raise StopIteration
