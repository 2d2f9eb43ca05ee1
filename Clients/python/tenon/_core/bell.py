"""Wakes the threads or tasks that wait for a change of some state."""

from .runtime import Alarm, Runtime


class Bell:
    """Its callers hold the mutex of that state, and sleep only after they have released it."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._listeners: list[Alarm] = []

    def listen(self) -> Alarm:
        """Returns an alarm for one sleep."""
        self._listeners.append(self._runtime.alarm())
        return self._listeners[-1]

    def ring(self, count: int = 1) -> None:
        """Wakes up to `count` listeners."""
        for _ in range(min(count, len(self._listeners))):
            self._listeners.pop().ring()
