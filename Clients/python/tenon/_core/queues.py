"""The requests of queues. The node runs their rules."""

import base64
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any

from .._errors import LockLost, MalformedValue
from .._json.faithful import require_same, to_json
from .._json.reader import from_json, type_name
from .._json.scalars import unix_milliseconds
from .._queues import FailedJob, Job, Message, Queue
from .._values import Json, bytes_in, milliseconds, step_json, to_base64
from .calls import PAGE_ITEMS, Calls
from .link import Request, Route
from .run import Run

JOBS_MAX = 512
"""The largest number of jobs in one request."""
_BLOCK_SECONDS = 1.0
_REASON_CHARACTERS_MAX = 200


def enqueue(
    run: Run, queue: Queue[Message], message: Message, due: datetime | None, after: float | timedelta | None
) -> None:
    """Adds a message to a run. It refuses a message that no consumer could read."""
    if due is not None and after is not None:
        raise ValueError("a message has either `due` or `after`")
    if not isinstance(due, datetime | None):
        raise TypeError(f"`due` is a datetime, not a {type(due).__name__}: for a delay, pass after=seconds")
    if not isinstance(after, int | float | timedelta | None):
        raise TypeError(f"`after` is seconds or a timedelta, not a {type(after).__name__}: for an instant, pass `due`")
    step = {"op": "enqueue", "queue": queue.name, "message64": to_base64(_encoded(queue, message))}
    if after is not None:
        run.write_delayed(step, after.total_seconds() if isinstance(after, timedelta) else after)
    else:
        run.write(step if due is None else step | {"dueAtMs": max(unix_milliseconds(due), 0)})


def _encoded(queue: Queue[Message], message: Message) -> bytes:
    text = to_json(message)
    if queue.kind is not object:
        try:
            require_same(message, from_json(text, queue.kind), "the message")
        except (MalformedValue, TypeError) as cause:
            rule = f"the queue {queue.name} takes messages of the type {type_name(queue.kind)}"
            raise TypeError(f"{rule}, which this {type(message).__name__} does not fit: {cause}") from cause
    return text


async def finish(run: Run, job: Job[Any]) -> None:
    """Deletes a job together with the other writes of a run."""
    if await run.get_many([job.key]) == [None]:
        raise LockLost("the job is finished, or its lease has ended", failed_key=job.key)
    run.write(step_json("delete", job.key))


async def failed_jobs(calls: Calls, queue: Queue[Any], limit: int | None) -> list[FailedJob]:
    """Returns the failed messages, the oldest first."""
    jobs: list[FailedJob] = []
    cursor: Json = {}
    while len(jobs) != limit:
        count = PAGE_ITEMS if limit is None else min(limit - len(jobs), PAGE_ITEMS)
        answer = await calls.run({"op": "failedJobs", "queue": queue.name, "limit": count} | cursor)
        for job in answer["jobs"]:
            jobs.append(FailedJob(bytes_in(job, "message"), job["id"], job["reason"], base64.b64decode(job["job"])))
        if answer.get("next") is None:
            break
        cursor = {"after": answer["next"]}
    return jobs


async def retry(calls: Calls, queue: Queue[Any], job: FailedJob) -> None:
    """Gives a failed message all its attempts again."""
    await calls.repeat({"op": "retry", "queue": queue.name, "job": to_base64(job.key)})


@dataclass(eq=False)
class Held:
    """A job that a consumer has claimed. Its times are monotonic."""

    job: str
    """The job's key in base64."""
    id: str
    attempt: int
    message: bytes
    leased_at: float
    """The time at which the claim has arrived, or at which the last extension was started."""
    started_at: float = 0

    def decoded(self, queue: Queue[Message]) -> Job[Message]:
        """Returns the job for a handler, or raises `MalformedValue`."""
        return Job(from_json(self.message, queue.kind), self.id, self.attempt, base64.b64decode(self.job))


class Leases:
    """The requests of one consumer. None waits for a turn, because a lease must not end behind other calls."""

    def __init__(self, calls: Calls, queue: Queue[Any], lease: float) -> None:
        self._calls = calls
        self._queue = queue
        self._lease = lease
        self._cursor: Json = {}
        self._cursor_epoch = 0

    async def claim(self, limit: int, may_block: bool, is_wanted: Callable[[], bool]) -> list[Json]:
        """Returns the fields of up to `limit` jobs."""
        # A promotion or a recovery can lose claims, whose messages then wait before the cursor.
        if (epoch := self._calls.sender.here().epoch) != self._cursor_epoch:
            self._cursor = {}
            self._cursor_epoch = epoch
        rules = {"leaseMs": milliseconds(self._lease), "attemptsMax": self._queue.attempts_max}
        request = self._request("claim", {"limit": limit, "block": may_block} | rules | self._cursor)
        request.wait = _BLOCK_SECONDS if may_block else 0
        request.is_wanted = is_wanted
        answer = await self._send(request)
        self._cursor = {} if answer.get("next") is None else {"after": answer["next"]}
        return list(answer["jobs"])

    async def extend(self, held: Held) -> bool:
        """Starts a new lease, and returns whether the consumer still holds the job."""
        request = self._request("extend", {"job": held.job, "leaseMs": milliseconds(self._lease)})
        # A silent node must leave time to ask the other nodes.
        request.patience_max = self._lease / 5
        return bool((await self._send(request, min(self._calls.timeout, self._lease)))["held"])

    async def finish(self, jobs: list[Held]) -> None:
        """Deletes jobs."""
        await self._send(self._request("finish", {"jobs": [held.job for held in jobs]}))

    async def release(self, jobs: list[Held]) -> None:
        """Gives jobs back, without the cost of an attempt."""
        # The cursor remembers that no message is due.
        self._cursor = {}
        await self._send(self._request("release", {"jobs": [held.job for held in jobs]}))

    async def fail(self, held: Held, error: Exception) -> None:
        """Ends an attempt."""
        reason = f"{type(error).__name__}: {error}"[:_REASON_CHARACTERS_MAX].encode(errors="replace").decode()
        rules = {"attemptsMax": self._queue.attempts_max, "retryPauseMs": milliseconds(self._queue.retry_pause)}
        await self._send(self._request("fail", {"job": held.job, "reason": reason} | rules))

    def _request(self, op: str, fields: Json) -> Request:
        operation = {"op": op, "queue": self._queue.name} | fields
        near = self._queue.leased.start
        return Request(Route.LEASE, self._calls.keyspace, operation, near, is_write=True, is_repeatable=True)

    async def _send(self, request: Request, timeout: float | None = None) -> Json:
        deadline = time.monotonic() + (timeout or self._calls.timeout) + request.wait
        return (await self._calls.sender.here().send(request, deadline)).answer.json
