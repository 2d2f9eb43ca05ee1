"""The built packages, and helpers for commands."""

import pathlib

import commands

ROOT = pathlib.Path(__file__).resolve().parents[2]
WORK = ROOT / ".build-package"


def built(pattern, folder="new"):
    (path,) = (WORK / folder).glob(pattern)
    return path


def run(*command):
    """Runs a command that must succeed, and returns its output."""
    return commands.run(*command, timeout=300).stdout.strip()


def eventually(attempt, seconds=60):
    """Repeats `attempt` until it neither fails nor returns a false value."""
    return commands.eventually(attempt, seconds, despite=(AssertionError,), pause=0.2)
