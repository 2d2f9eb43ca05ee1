"""Finds the newest epoch among the endpoints (Rule C14).

Nodes that a recovery has given up can still serve together, and their writes are lost.
"""

import math
import threading
import time
from collections.abc import Callable

# A call starts a new roll call after this time. It waits for the answers after twice this time.
_INTERVAL_SECONDS = 2.5
_INTERVAL_SECONDS_MIN = 0.5
# The wait for the first answer, and from then on for the other answers.
_FIRST_WAIT_SECONDS, _FURTHER_WAIT_SECONDS = 3.0, 0.6


class _RollCall:
    """Asks all endpoints at once. `ask` returns whether an endpoint has answered."""

    def __init__(self, endpoints: int, ask: Callable[[int], bool]) -> None:
        self._changed = threading.Condition()
        self._missing = endpoints
        self._end = time.monotonic() + _FIRST_WAIT_SECONDS
        for endpoint in range(endpoints):
            try:
                threading.Thread(target=self._run, args=(ask, endpoint), name="tenon-epoch", daemon=True).start()
            except RuntimeError:  # Python starts no thread for the calls of an exit handler.
                self._run(ask, endpoint)

    def wait(self, latest_end: float) -> None:
        with self._changed:
            while self._missing and (rest := min(self._end, latest_end) - time.monotonic()) > 0:
                self._changed.wait(rest)

    def _run(self, ask: Callable[[int], bool], endpoint: int) -> None:
        has_answered = ask(endpoint)
        with self._changed:
            self._missing -= 1
            if has_answered:
                self._end = min(self._end, time.monotonic() + _FURTHER_WAIT_SECONDS)
            self._changed.notify_all()


class Epochs:
    """The newest epoch that any answer has named, and the times at which to ask for it."""

    def __init__(self, endpoints: int, newest: int = 0) -> None:
        self.newest = newest
        """0 until an answer names an epoch."""
        self._endpoints = endpoints
        self._mutex = threading.RLock()
        self._asked_at = -math.inf
        self._awaited: _RollCall | None = None

    def note(self, header: str) -> int:
        """Takes the header Tenon-Epoch of an answer. Returns the epoch, or 0 for none."""
        epoch = int(header) if header.isdecimal() else 0
        with self._mutex:
            self.newest = max(self.newest, epoch)
        return epoch

    def has_ended(self, epoch: int) -> bool:
        """Whether a recovery has ended the epoch of an answer."""
        return 0 < epoch < self.newest

    def doubt(self) -> None:
        """Lets the next attempt wait for a new roll call, because nodes may have restarted."""
        with self._mutex:
            if time.monotonic() - self._asked_at > _INTERVAL_SECONDS_MIN:
                self._asked_at = -math.inf

    def refresh(self, ask: Callable[[int], bool], deadline: float) -> None:
        """Asks the endpoints if that is due. A silent endpoint costs a call at most half of its time."""
        now = time.monotonic()
        with self._mutex:
            if self._endpoints > 1 and (age := now - self._asked_at) > _INTERVAL_SECONDS:
                self._asked_at = now
                roll_call = _RollCall(self._endpoints, ask)
                if age > 2 * _INTERVAL_SECONDS:
                    self._awaited = roll_call
        if self._awaited:
            self._awaited.wait((now + deadline) / 2)
