"""Locks that a thread renews."""

import math
import os
import time
from typing import Self

from ._attempts import Reply, Request
from ._errors import Conflict, Denied, LockLost, Outcome, TenonError
from ._reads import Calls
from ._values import milliseconds

# A silent node is noticed only after the wait of its request.
_WAIT_SECONDS_MAX = 1.0
# The holder stops early, because clocks differ.
_LEASE_SHARE = 0.9


class Lock:
    """A lock that this process holds until `release`, or until the end of its `with` block.

    A stalled holder cannot know that it has lost the lock. So only `Transaction.require` and
    `token` make its writes safe. A forked child neither holds nor releases its parent's lock.
    """

    def __init__(self, calls: Calls, key: bytes, lease: float, wait: float | None) -> None:
        self._calls, self._path, self._lease = calls, calls.path("lock", key), lease
        self._transport = calls.transport.here()
        reply = self._acquire(time.monotonic() + (math.inf if wait is None else wait))
        self.key = key
        """The key of the lock."""
        self.holder: str = reply.json["holder"]
        """The value of the key, which is new for each holder."""
        self.token = int(reply.json["token"])
        """The fencing token, which rises from holder to holder."""
        self._renewed_at: float = reply.sent_at + reply.json["waitedMs"] / 1000
        self._process = os.getpid()
        self._loss: TenonError | None = None
        self._is_released = False
        self._alarm = self._transport.lifetime.alarm()
        self._transport.lifetime.start("tenon-lock", self._renew)

    @property
    def is_held(self) -> bool:
        """Whether the lease still runs and is renewed, as far as this process knows."""
        return self._is_renewed() and self._process == os.getpid() and self._has_lease()

    def release(self) -> None:
        """Releases the lock. Raises `LockLost` if it was not renewed in time, and `Denied` if it may stay."""
        if self._is_released or self._process != os.getpid():
            return
        was_held, self._is_released = self._has_lease(), True
        self._alarm.ring()
        request = Request("DELETE", self._path, {"holder": self.holder}, is_write=True)
        try:
            self._transport.send(request, self._calls.end())
        except TenonError as error:
            # The lock expires by itself, except under a legal hold.
            if isinstance(error, Denied):
                raise
        if not was_held:
            message = f"the lock {self.key!r} was not renewed in time"
            raise LockLost(message, Outcome.UNKNOWN) from self._loss

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            self.release()
        except (LockLost, Denied):
            if kind is None:
                raise

    def _is_renewed(self) -> bool:
        return not (self._is_released or self._transport.lifetime.is_over)

    def _has_lease(self) -> bool:
        return self._loss is None and time.monotonic() < self._lease_end()

    def _lease_end(self) -> float:
        return self._renewed_at + self._lease * _LEASE_SHARE

    def _acquire(self, end: float) -> Reply:
        while True:
            wait = min(max(end - time.monotonic(), 0), _WAIT_SECONDS_MAX)
            query = {"leaseMs": milliseconds(self._lease), "waitMs": milliseconds(wait)}
            request = Request("POST", self._path, query, is_write=True, wait=wait)
            try:
                return self._transport.send(request, self._calls.end() + wait)
            except (Conflict, LockLost):
                # A lock that a lost request takes has no holder who works, and expires.
                if time.monotonic() >= end:
                    raise Conflict("another process holds the lock") from None

    def _renew(self) -> None:
        query = {"holder": self.holder, "leaseMs": milliseconds(self._lease)}
        # A silent node must leave time to ask the other nodes.
        request = Request("PUT", self._path, query, patience_max=self._lease / 5, is_wanted=self._is_renewed)
        try:
            while self._alarm.sleep(self._renewed_at + self._lease / 3 - time.monotonic()):
                self._renewed_at = self._transport.send(request, self._lease_end()).sent_at
        except TenonError as error:
            if self._is_renewed():
                self._loss = error
