"""Sends requests to any node that answers, and repeats them so that a write runs once."""

import contextlib
import itertools
import os
import random
import time
from http import HTTPStatus

from ._attempts import Attempts, Failure, Reply, Request
from ._clock import ClusterClock, Key
from ._endpoints import Endpoint
from ._epochs import Epochs
from ._errors import Denied, Invalid, Outcome, TenonError, Unavailable
from ._lifetime import Lifetime
from ._nodes import Node, Nodes
from ._tls import TlsFiles

# The silence after which the first attempt gives up on a node. Each slow attempt raises it.
_PATIENCE_SECONDS, _PATIENCE_GROWTH = 1.5, 1.5
_PAUSE_SECONDS_MAX = 0.1
_PASSING_STATUSES = 429, 503, 504


def pause_after(failures: int) -> float:
    """Returns a random pause in seconds, which grows with the number of failures."""
    return random.uniform(0.5, 1) * min(0.001 * (1 << min(failures, 10)), _PAUSE_SECONDS_MAX)


class Transport:
    """The connections and threads of a client in one process."""

    def __init__(
        self, endpoints: list[Endpoint], token: str, tls: TlsFiles | None, parent: "Transport | None" = None
    ) -> None:
        if not (token.isascii() and token.isprintable()):
            raise ValueError("the token has a character that no token has")
        self._settings = endpoints, token, tls
        self._process = os.getpid()
        self._forks: dict[int, Transport] = {}
        self.lifetime: Lifetime = Lifetime(is_over=parent is not None and parent.lifetime.is_over)
        self._nodes = self.lifetime.adopt(Nodes(endpoints), Nodes.retire)
        self._epochs: Epochs = Epochs(self._nodes, self.lifetime, parent._epochs.newest if parent else 0)
        self._clock: ClusterClock = parent._clock if parent else ClusterClock()
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        self._attempts = Attempts(headers, tls, self._clock, self._epochs, self.lifetime)

    def here(self) -> "Transport":
        """Returns the transport of the calling process.

        A forked child must not read its parent's answers, nor wait for its parent's threads and mutexes.
        Servers such as uWSGI fork without the hooks of `os.register_at_fork`, so the process ID decides.
        """
        process, newest = os.getpid(), self
        while newest._forks:
            newest = next(iter(newest._forks.values()))
        if newest._process == process:
            return newest
        for node in newest._nodes.all:
            node.disown()
        # All threads of the child get the same transport, because `setdefault` is atomic.
        return newest._forks.setdefault(process, Transport(*self._settings, parent=newest))

    def leave(self, node: Node) -> None:
        """Turns to the next node, unless another thread has already left `node`."""
        self._nodes.leave(node)

    def is_outdated(self, stream: Reply) -> bool:
        """Whether a recovery has ended the epoch of an open stream."""
        self._epochs.refresh(self._ask_epoch, time.monotonic() + _PATIENCE_SECONDS)
        return self._epochs.has_ended(stream.epoch)

    def finds_silent(self, node: Node, since: float) -> bool:
        """Tells a stalled node from a stream that has been quiet `since` a time. All streams share one question."""
        if time.monotonic() - max(since, node.checked_at) >= _PATIENCE_SECONDS:
            node.checked_at = time.monotonic()
            try:
                self._attempts.ask_health(node, _PATIENCE_SECONDS)
            except Failure as failure:
                if failure.is_silence:
                    node.silent_at = time.monotonic()
        return node.silent_at > since

    def send(self, request: Request, deadline: float) -> Reply:
        """Repeats a request until it has a definite answer, or until the monotonic `deadline`."""
        key: Key | None = None
        patience, is_in_doubt, may_renew_key, refusals = _PATIENCE_SECONDS, False, True, 0
        error: TenonError = Unavailable("the timeout has passed before the request was sent")
        for failures in itertools.count():
            if self.lifetime.is_over or not request.is_wanted():
                break
            self._epochs.refresh(self._ask_epoch, deadline)
            node, start = self._nodes.current, time.monotonic()
            if self.lifetime.is_over or start >= deadline:
                break
            try:
                limit = min(patience, request.patience_max, deadline - start)
                if request.is_write:
                    self._attempts.prepare_write(node, limit)
                    key = key or self._clock.new_key()
                    if (limit := min(limit, deadline - time.monotonic())) <= 0:
                        break
                return self._attempts.run(node, request, key, limit)
            except Failure as failure:
                error, status, pause, key_lead = failure.error, failure.status, failure.pause, failure.key_lead
            if status == HTTPStatus.PRECONDITION_FAILED:
                raise error  # This is also the outcome of all earlier attempts.
            is_in_doubt |= request.is_write and error.outcome is Outcome.UNKNOWN
            refusals += status is None and isinstance(error, Denied)
            if key_lead is not None and is_in_doubt:
                pause = key_lead  # An earlier attempt can still run, so the key must stay.
            elif key_lead is not None and may_renew_key:
                key, may_renew_key = None, False
                continue
            elif status not in (None, *_PASSING_STATUSES) or refusals >= len(self._nodes.all):
                break
            # A node that answers may wait for an election, and the next node may be the lost one.
            if status is None or (failures > 0 and status != HTTPStatus.TOO_MANY_REQUESTS):
                self.leave(node)
            if time.monotonic() - start > patience / 2:
                patience *= _PATIENCE_GROWTH
            elif status is None:
                self._epochs.doubt()
            pause = max(pause, pause_after(failures))
            if time.monotonic() + pause >= deadline:
                break
            self.lifetime.alarm().sleep(pause)
        if self.lifetime.is_over:
            error = Invalid("the client is closed")
        error.outcome = Outcome.UNKNOWN if is_in_doubt else Outcome.NOT_APPLIED
        raise error

    def _ask_epoch(self, node: Node) -> bool:
        """Returns whether the node has answered. The first attempt can take a connection from before a restart."""
        for _ in range(2):
            with contextlib.suppress(Failure):
                if self._attempts.ask_health(node, _PATIENCE_SECONDS):
                    return True
        return False
