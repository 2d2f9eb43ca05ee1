"""Stores one key, rotates three times with pruning, destroys the cluster, and restores it."""

import argparse
import sys
import tempfile
import time
from pathlib import Path

from bank import Bank
from commands import eventually

ROTATIONS = 3
ROWS = 500


def rounds(backup: Path) -> set[int]:
    return {int(file.name.split("-")[0]) for file in backup.glob("manifests/*.json")}


def write(bank: Bank, number: int) -> int:
    """Adds a keyspace and changes all keyspaces. Returns the last version."""
    bank.tenon("keyspace", "create", f"branch-{number}")
    for name in bank.keyspaces():
        rows = (f"{number}/{row:04}\t{name} {time.time_ns()}\n" for row in range(ROWS))
        list(bank.lines("import", "-", "--format", "tsv", "--keyspace", name, feed=rows))
    return int(bank.tenon("put", "rotation", number).split()[-1])


def await_round(backup: Path, version: int, *, pruned: bool) -> None:
    """Waits for a round after `version`, and optionally for the removal of all earlier rounds."""
    choose = min if pruned else max
    eventually(lambda: choose(rounds(backup) or {0}) > version, what="the backup follows")


def drill(folder: Path, *, is_control: bool) -> bool:
    key, backup = folder / "stored.key", folder / "backup"
    with Bank(folder / "old") as bank:
        bank.encrypt()
        bank.tenon("key", *(["export"] if is_control else ["recovery", "create"]), "--out", key)
        pace = "--every", "1s", "--full-every", "1s", "--keep", "1s"
        agent = bank.background("backup", "run", "--to", backup, *pace)
        try:
            await_round(backup, 0, pruned=False)
            for number in range(1, ROTATIONS + 1):
                bank.tenon("key", "rotate")
                # With an outdated export, the agent removes no round.
                await_round(backup, write(bank, number), pruned=not is_control)
                print(f"rotation {number}: the backup has {len(rounds(backup))} rounds")
            expected = bank.content()
        finally:
            agent.kill()
            agent.wait()
    with Bank(folder / "new") as bank:
        bank.encrypt()
        restore = bank.attempt("restore", "--from", backup, "--keys", key)
        print(restore.stdout + restore.stderr, end="")
        found = bank.content()
    equal = sum(found.get(name) == rows for name, rows in expected.items())
    print(f"{equal} of {len(expected)} keyspaces are back")
    if is_control:
        return equal == 0 and "keys do not open" in restore.stderr
    return restore.returncode == 0 and found == expected


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--negative-control", action="store_true")
    control = parser.parse_args().negative_control
    with tempfile.TemporaryDirectory(prefix="tenon-recovery-key-") as scratch:
        if not drill(Path(scratch), is_control=control):
            sys.exit("FAILED")
    print("the control fails, as it must" if control else "PASSED")
