"""Keeps a transaction from committing only a part of its function's work."""

import logging
from typing import Self

from .._errors import Invalid

_OVER = "the transaction is over, so this call has no effect: wait for each task or thread within its function"


class Usage:
    """The calls that an application makes on one run, from any thread or task.

    It needs no mutex: a call is open before it looks at the end, and the end is set before the look at the calls.
    """

    def __init__(self) -> None:
        self._open: list[str] = []
        self._is_over = False
        self._has_refused = False
        self._is_sealed = False

    def require_running(self) -> None:
        """Raises `Invalid` after the function has ended."""
        if self._is_over:
            self._has_refused = True
            if self._is_sealed:
                # Perhaps nobody takes the exception of this task or thread.
                logging.getLogger("tenon").error(_OVER, stack_info=True)
            raise Invalid(_OVER)

    def open(self, name: str) -> "OpenCall":
        """Notes the start of a call that waits."""
        self._open.append(name)
        self.require_running()
        return OpenCall(self._open, name)

    def end(self) -> None:
        """Refuses all further calls, and the answers to the open ones."""
        self._is_over = True

    def seal(self) -> None:
        """Precedes the commit. Raises `TypeError` if the function has left a call behind."""
        self._is_sealed = True
        if names := self._open[:1]:
            raise left_behind(f"tx.{names[0]}(…) completed")
        if self._has_refused:
            raise left_behind("another task or thread used tx")


class OpenCall:
    """A call that counts as complete after `close`, or after its `with` block."""

    def __init__(self, open_calls: list[str], name: str) -> None:
        self._open_calls = open_calls
        self._name = name

    def close(self) -> None:
        """Notes that the caller has got a result or an error."""
        self._open_calls.remove(self._name)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def left_behind(event: str) -> TypeError:
    """Returns the error of a function that has returned before an event."""
    remedy = "await each call and task, and join each thread, within the function"
    return TypeError(f"the function has returned before {event}, so nothing is written: {remedy}")
