"""Runs commands, waits for conditions, and finds free ports."""

import errno
import secrets
import shlex
import socket
import subprocess
import time
from collections.abc import Callable
from typing import Any, Literal, TypeVar

# The longest wait in seconds. It guards only against hangs: Benchmarks/responsiveness judges speed.
PATIENCE = 120
Result = TypeVar("Result")


class Failure(AssertionError):
    """A command has failed, a wait has ended in vain, or a value is wrong."""


def run(
    *words: object, status: int | None = 0, timeout: float | None = 900, **options: Any
) -> subprocess.CompletedProcess[str]:
    """Runs a command that must exit with `status`. None accepts every exit code."""
    command = list(map(str, words))
    done = subprocess.run(
        command, capture_output=True, text=True, timeout=timeout, check=False, **options
    )
    if status not in (None, done.returncode):
        output = done.stdout + done.stderr
        raise Failure(f"{shlex.join(command)} has exited with {done.returncode}:\n{output}")
    return done


def eventually(
    condition: Callable[[], Result | Literal[False] | None],
    seconds: float = PATIENCE,
    *,
    what: str = "the condition holds",
    despite: tuple[type[Exception], ...] = (),
    pause: float = 0.02,
) -> Result:
    """Returns the first true result of `condition`. The errors in `despite` count as false."""
    end, cause = time.monotonic() + seconds, ""
    while True:
        try:
            if result := condition():
                return result
        except despite as error:
            cause = f": {error}"
        if time.monotonic() > end:
            raise Failure(f"waited {seconds} s in vain until {what}{cause}")
        time.sleep(pause)


def reserve(port: int) -> bool:
    """Whether `port` was free. As in `LoopbackPorts`, a closed connection holds it for a minute."""
    with socket.socket() as listener:
        try:
            listener.bind(("127.0.0.1", port))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return False
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.listen()
        with socket.create_connection(("127.0.0.1", port)):
            listener.accept()[0].close()
    return True


def free_port() -> int:
    """Returns a port that neither another test nor an outgoing connection takes."""
    return eventually(lambda: reserve(port := 10_000 + secrets.randbelow(22_000)) and port)
