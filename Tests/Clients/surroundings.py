"""The wall clock and the host names that the process of a driver sees."""

import glob
from pathlib import Path

from conductor import PYTHONS, Driver


class WallClock:
    """A clock that can jump. It must be in the `environment` of a driver from its start."""

    def __init__(self, folder: Path) -> None:
        self._file = folder / "offset"
        self._lead = 0
        self.jump(0)

    def environment(self, name: str) -> dict[str, str]:
        # With libfaketime, Python either cannot sleep or never ends a timed wait. So its driver moves the clock itself.
        if name in PYTHONS:
            return {}
        (library,) = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
        return {
            "LD_PRELOAD": library,
            "FAKETIME_TIMESTAMP_FILE": str(self._file),
            "FAKETIME_NO_CACHE": "1",
            "FAKETIME_DONT_FAKE_MONOTONIC": "1",
            "FAKETIME_FORCE_MONOTONIC_FIX": "0",
        }

    def jump(self, seconds: int, *drivers: Driver) -> None:
        """Moves the clock of connected drivers."""
        self._lead += seconds
        replace(self._file, f"{self._lead:+}s")
        for driver in drivers:
            if driver.name in PYTHONS:
                driver.ask("jump", ms=seconds * 1000)


def replace(file: Path, text: str) -> None:
    """Changes a file so that no reader sees a part of it."""
    draft = file.with_suffix(".new")
    draft.write_text(text)
    draft.replace(file)
