"""Transactions that are functions.

A run reads the newest values, and its commit checks their versions. If a run without writes fails
this check, the next run reads at the version of the check. That run needs no check, as long as it
reads the same keys. So writers cannot starve a function that only reads.
"""

import concurrent.futures
import inspect
import itertools
import time
from collections.abc import Awaitable, Callable
from typing import TypeVar

from .._errors import Conflict, HistoryGone, KeyReused, MalformedValue, NotUnique, TenonError
from .calls import Calls
from .retries import pause_after
from .run import Run

Result = TypeVar("Result")


async def transact(calls: Calls, work: Callable[[Run], Awaitable[Result]]) -> Result:
    """Runs `work` until a run is committed, and returns its result."""
    deadline = calls.end()
    earlier: Run | None = None
    newest = Calls(calls.sender, calls.keyspace, calls.timeout, deadline)
    source = newest
    for failures in itertools.count():
        run = Run(source)
        failure: Exception | None = None
        try:
            result = await work(run)
            _require_finished(result)
        except Exception as error:
            if isinstance(error, HistoryGone) and earlier is not None:
                earlier = None
                source = newest
                continue
            follows_from_reads = isinstance(error, KeyReused | MalformedValue | NotUnique) or error in run.refusals
            if isinstance(error, TenonError) and not follows_from_reads:
                raise
            failure = error  # Reads that contradict each other can be its cause.
        finally:
            run.end()
        if failure is None:
            run.usage.seal()
        steps = run.steps if failure is None else []
        outdated = await run.commit(steps) if steps or run.needs_check(earlier) else None
        if outdated is None:
            if failure is not None:
                raise failure
            return result
        source = newest if steps else calls.reading(outdated, deadline)
        pause = pause_after(failures)
        # A run that ends at the deadline would have an unknown outcome.
        if time.monotonic() + 2 * pause >= deadline:
            break
        if steps or earlier is not None:
            await calls.sender.here().lifetime.alarm().sleep(pause)
        earlier = None if steps else run
    raise Conflict("other clients changed the read keys until the deadline")


def _require_finished(result: object) -> None:
    if result is None:
        return
    if isinstance(result, concurrent.futures.Future):
        raise TypeError("the function has returned a future, so nothing is written: wait for it, and return its result")
    if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError(
            "a transaction's function cannot return an awaitable or a generator: an async function needs an "
            "AsyncClient, and must await its reads"
        )
