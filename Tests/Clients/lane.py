"""Runs each class of tests that no other lane has taken. `run` starts several lanes."""

import collections
import io
import sys
import unittest
from collections.abc import Iterator

from conductor import HERE, SHARED
from harness import OneNodeTest


def cases_in(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for each in suite:
        yield from cases_in(each) if isinstance(each, unittest.TestSuite) else [each]


def take(name: str) -> bool:
    try:
        (SHARED / name).touch(exist_ok=False)
    except FileExistsError:
        return False
    return True


def passes(name: str, suite: unittest.TestSuite) -> bool:
    """Prints the report in one piece, so that the lanes do not mix their lines."""
    print(f"-- {name} starts", flush=True)
    report = io.StringIO()
    result = unittest.TextTestRunner(report, verbosity=2).run(suite)
    print(f"-- {name}\n{report.getvalue()}", flush=True)
    return result.wasSuccessful()


def main() -> int:
    classes: dict[type, unittest.TestSuite] = collections.defaultdict(unittest.TestSuite)
    for test in cases_in(unittest.defaultTestLoader.discover(str(HERE))):
        classes[type(test)].addTest(test)
    status = 0
    # The classes with a cluster of their own take longest, so they start first.
    for kind in sorted(classes, key=lambda kind: issubclass(kind, OneNodeTest)):
        name = f"{kind.__module__}.{kind.__name__}"
        if take(name) and not passes(name, classes[kind]):
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
