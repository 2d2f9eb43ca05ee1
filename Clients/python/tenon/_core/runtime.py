"""The means to wait and to work in the background, which each driver provides."""

from collections.abc import Callable, Coroutine
from typing import Any, NamedTuple, Protocol, TypeAlias

from .link import Address, Endpoint

Work: TypeAlias = Callable[[], Coroutine[Any, Any, None]]


class Alarm(Protocol):
    """A sleep that another thread or task can end."""

    def ring(self) -> None:
        """Ends the present sleeps and all later ones."""

    async def sleep(self, seconds: float) -> bool:
        """Returns whether the sleep has lasted its whole time."""


class Started(NamedTuple):
    """Work in the background."""

    end: Alarm
    """Rings after the work."""
    cancel: Callable[[], bool]
    """Returns whether it has interrupted the work, which is impossible for a thread."""


class Runtime(Protocol):
    """The threads or the tasks of a client in one process."""

    def alarm(self) -> Alarm:
        """Returns an alarm that has not rung."""

    def start(self, name: str, work: Work, *, is_brief: bool) -> Started:
        """Runs `work` in the background. If that is impossible, brief work may delay the caller instead."""

    async def join(self) -> None:
        """Waits briefly for the end of the background work."""

    async def look_up(self, name: Endpoint) -> tuple[Address, ...]:
        """Returns the addresses of a name, or raises `OSError`. It has no timeout, so only background work calls it."""

    async def is_ready(self, descriptor: int, seconds: float, *, for_writing: bool) -> bool:
        """Waits for a socket of a link. Returns False after `seconds`."""
