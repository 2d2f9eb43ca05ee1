"""The built packages, and helpers for commands."""

import pathlib
import subprocess
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = ROOT / ".build-package"


def built(pattern, folder="new"):
    (path,) = (WORK / folder).glob(pattern)
    return path


def run(*command):
    """Runs a command that must succeed, and returns its output."""
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout.strip()


def eventually(attempt, seconds=60):
    """Repeats `attempt` until it neither fails nor returns a false value."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            result = attempt()
            assert result, f"the result is still {result!r}"
            return result
        except AssertionError:
            if time.monotonic() > deadline:
                raise
        time.sleep(0.2)
