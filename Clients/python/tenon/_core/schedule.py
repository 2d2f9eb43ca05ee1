"""Decides which jobs a consumer claims, starts and gives back. It has no mutex, no clock and no request.

    claim ─▶ ready ─▶ running ─▶ finished
               │         │ abandoned at a stop
               └─────────┴─▶ returning

A job that is claimed *ahead* waits for a worker. No other consumer can take it, and it loses an attempt if the
process dies. So a consumer claims only the work of a few milliseconds ahead, after its handlers have shown their speed.
"""

import collections

from .queues import JOBS_MAX, Held

_AHEAD_MAX = 64
# The workers should start all jobs that are claimed ahead within the first time. After the second, the jobs go back.
_HORIZON_SECONDS = 0.01
_WAIT_SECONDS_MAX = 0.1
_AHEAD_MESSAGE_BYTES_MAX = 64 << 10


class Schedule:
    """The jobs of one consumer. The caller removes jobs from `finished` and `returning` after their requests."""

    def __init__(self, workers: int, attempts_max: int) -> None:
        self.ready: collections.deque[Held] = collections.deque()
        self.running: set[Held] = set()
        self.finished: list[Held] = []
        self.returning: list[Held] = []
        self.is_stopping = False
        self._workers = workers
        # The last attempt of a message must reach a handler.
        self._ahead_max = _AHEAD_MAX if attempts_max > 1 else 0
        self._ahead = 0
        self._job_seconds: float | None = None

    def wanted(self) -> int:
        """Returns the size of the next claim, or 0."""
        capacity = self._workers + self._ahead
        # Each finished job would run again if the process died, so stalled deletions stop the claims.
        if self.is_stopping or len(self.ready) > self._ahead // 2 or len(self.finished) >= 2 * capacity:
            return 0
        return min(max(capacity - len(self.running) - len(self.ready), 0), JOBS_MAX)

    def take_claim(self, jobs: list[Held]) -> None:
        """Takes claimed jobs. None passes an earlier job that goes back, so a single worker keeps the order."""
        for held in jobs:
            is_ahead = len(self.running) + len(self.ready) >= self._workers
            # A message that ends its process must cost other messages at most their first attempt.
            if is_ahead and (held.attempt > 1 or len(held.message) > _AHEAD_MESSAGE_BYTES_MAX):
                self._ahead = 0
                self.returning.append(held)
            elif self.returning or self.is_stopping:
                self.returning.append(held)
            else:
                self.ready.append(held)

    def start(self, now: float) -> Held | None:
        """Returns the next job for an idle worker."""
        if not self.ready:
            return None
        held = self.ready.popleft()
        held.started_at = now
        self.running.add(held)
        return held

    def end(self, held: Held, is_done: bool, now: float) -> None:
        """Takes the end of a job, and sets the pace by its time."""
        if held not in self.running:
            return
        self.running.remove(held)
        if is_done:
            self.finished.append(held)
        seconds = now - held.started_at
        self._job_seconds = seconds if self._job_seconds is None else (7 * self._job_seconds + seconds) / 8
        fitting = int(_HORIZON_SECONDS * self._workers / max(self._job_seconds, 1e-9))
        self._ahead = min(self._ahead + 1, fitting, self._ahead_max)

    def expire(self, now: float) -> None:
        """Gives the ready jobs back if all workers have been busy for too long."""
        if self.ready and len(self.running) >= self._workers and now - self.ready[0].leased_at >= _WAIT_SECONDS_MAX:
            self._return_ready()

    def stop(self) -> None:
        """Starts no further job."""
        self.is_stopping = True
        self._return_ready()

    def abandon(self) -> None:
        """Gives the running jobs back. Their later ends do not count."""
        self.returning += self.running
        self.running.clear()

    def _return_ready(self) -> None:
        self._ahead = 0
        self.returning += self.ready
        self.ready.clear()
