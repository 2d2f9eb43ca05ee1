"""Locks that are renewed in the background."""

import math
import os
import time

from .._errors import Conflict, Denied, LockLost, Outcome, TenonError, Unavailable
from .._values import Data, described, milliseconds, to_bytes
from .attempts import Reply
from .calls import Calls
from .epochs import term_of
from .link import Request, Route

# A silent node is noticed only after the wait of its request.
_WAIT_SECONDS_MAX = 1.0
# The holder stops early, because clocks differ.
_LEASE_SHARE = 0.9


class Holding:
    """A lock that this process has acquired with `reply`."""

    def __init__(self, calls: Calls, key: bytes, lease: float, reply: Reply) -> None:
        self.key = key
        self.holder: str = reply.answer.json["holder"]
        self.token = int(reply.answer.json["token"])
        self._calls = calls
        self._lease = lease
        self._sender = calls.sender.here()
        self._renewed_at: float = reply.sent_at + reply.answer.json["waitedMs"] / 1000
        self._process = os.getpid()
        self._loss: TenonError | None = None
        self._is_released = False
        self._alarm = self._sender.lifetime.alarm()
        self._sender.lifetime.runtime.start("tenon-lock", self._renew, is_brief=False)

    @property
    def is_held(self) -> bool:
        """Whether the lease still runs and is renewed, as far as this process knows."""
        return self._is_renewed() and self._process == os.getpid() and self._has_lease()

    async def release(self) -> None:
        """Raises `LockLost` if the lock was not renewed in time, and `Denied` if it may stay."""
        if self._is_released or self._process != os.getpid():
            return
        was_held = self._has_lease()
        self._is_released = True
        self._alarm.ring()
        request = Request(Route.RELEASE, self._calls.keyspace, {"holder": self.holder}, self.key, is_write=True)
        try:
            await self._sender.send(request, self._calls.end())
        except TenonError as error:
            # The lock expires by itself, except under a legal hold.
            if isinstance(error, Denied):
                raise
        if not was_held:
            message = f"the lock {described(self.key)} was not renewed in time"
            raise LockLost(message, Outcome.UNKNOWN) from self._loss

    async def end_block(self, has_failed: bool) -> None:
        """Releases the lock. An exception of the block goes before that of the release."""
        try:
            await self.release()
        except (LockLost, Denied):
            if not has_failed:
                raise

    def _is_renewed(self) -> bool:
        return not (self._is_released or self._sender.lifetime.is_over)

    def _has_lease(self) -> bool:
        return self._loss is None and time.monotonic() < self._lease_end()

    def _lease_end(self) -> float:
        return self._renewed_at + self._lease * _LEASE_SHARE

    async def _renew(self) -> None:
        fields = {"holder": self.holder, "leaseMs": milliseconds(self._lease)}
        request = Request(Route.RENEW, self._calls.keyspace, fields, self.key, is_wanted=self._is_renewed)
        # A silent node must leave time to ask the other nodes.
        request.patience_max = self._lease / 5
        try:
            while await self._alarm.sleep(self._renewed_at + self._lease / 3 - time.monotonic()):
                reply = await self._sender.send(request, self._lease_end())
                self._renewed_at = reply.sent_at
        except TenonError as error:
            if self._is_renewed():
                self._loss = error


async def acquire(calls: Calls, key: Data, lease: float, wait: float | None) -> Holding:
    """Raises `Conflict` if another process holds the lock for the whole `wait`. None waits forever."""
    lock = to_bytes(key)
    end = time.monotonic() + (math.inf if wait is None else wait)
    while True:
        step = min(max(end - time.monotonic(), 0), _WAIT_SECONDS_MAX)
        fields = {"leaseMs": milliseconds(lease), "waitMs": milliseconds(step)}
        request = Request(Route.ACQUIRE, calls.keyspace, fields, lock, is_write=True, wait=step)
        sender = calls.sender.here()
        term = term_of(sender.epoch)
        try:
            reply = await sender.send(request, calls.end() + step)
            return Holding(calls, lock, lease, reply)
        except (Conflict, LockLost):
            # A lock that a lost request takes has no holder who works, and expires.
            if time.monotonic() >= end:
                raise Conflict("another process holds the lock") from None
        except Unavailable:
            # A promotion ends a request that is in doubt, and the wait continues at the new primary.
            if term_of(sender.epoch) == term or time.monotonic() >= end:
                raise
