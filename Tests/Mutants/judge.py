"""Runs the checks that reach each mutant, the quickest first, until one fails.

usage: judge.py WORK PROGRAMS SECONDS
"""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

WORK, PROGRAMS, SECONDS = Path(sys.argv[1]), Path(sys.argv[2]), int(sys.argv[3])
TESTS = [str(PROGRAMS / "tenonPackageTests.xctest"), "--testing-library", "swift-testing"]
MUTANTS = json.loads((WORK / "mutants.json").read_text())
# These tests wait for real time, so a busy machine can fail them.
WAITING = "TenonClientTests."
# The seconds after which a process that uses no processor counts as hung.
HANG_SECONDS = 600
# The address space of a process. Simulated disks reserve far more than they use.
MEMORY_BYTES = 16 << 30


def all_checks() -> dict[str, list[str]]:
    """Returns the command of each suite, and of one seed for each scenario of the simulator."""
    names = subprocess.check_output([*TESTS, "--list-tests"], text=True).splitlines()
    checks = {
        suite: [*TESTS, "--filter", f"^{re.escape(suite)}/"]
        for suite in sorted({name.split("/")[0] for name in names if "/" in name})
    }
    plain = int(re.search(r"plain_seeds=(\d+)", (WORK / "tree/deploy/test").read_text())[1])
    for scenario, count in ("plain", plain), ("combined", 20):
        for seed in range(1, count + 1):
            checks[f"tenon-sim {scenario} {seed}"] = [
                str(PROGRAMS / "tenon-sim"), "sweep", "--scenario", scenario, "--seeds", f"{seed}..{seed}", "--jobs", "1",
            ]
    return checks


def run(command: list[str], seconds: int, **variables: str) -> tuple[bool, float]:
    """Returns whether the check passes within its processor time, and the time that it took."""
    limits = ["prlimit", f"--cpu={seconds}", f"--data={MEMORY_BYTES}", "--core=0", "--"]

    def end() -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)

    with tempfile.TemporaryDirectory(dir=WORK) as folder:
        process = subprocess.Popen(
            limits + command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, process_group=0,
            env=os.environ | variables | {"TMPDIR": folder, "SWIFT_BACKTRACE": "enable=no"},
        )
        timer = threading.Timer(HANG_SECONDS + 10 * seconds, end)
        timer.start()
        try:
            if any(b"recorded an issue" in line for line in process.stdout):
                end()
            _, status, usage = os.wait4(process.pid, 0)
        finally:
            timer.cancel()
            end()
            process.stdout.close()
    return status == 0, usage.ru_utime + usage.ru_stime


def survey(name: str, command: list[str]) -> dict:
    """Runs a check without a mutant. Returns its time, and the mutants that it reaches."""
    record = WORK / "reached"
    record.write_bytes(b"")
    passes, seconds = run(command, 3600, TENON_REACHED=str(record))
    if not passes:
        sys.exit(f"{name} fails without a mutant: {' '.join(command)}")
    return {"seconds": seconds, "reached": [number for number, mark in enumerate(record.read_bytes()) if mark]}


def search(number: int, checks: dict[str, list[str]], surveys: dict, passed: list[str]) -> tuple[str, str]:
    """Returns the verdict on a mutant, and its evidence. Adds the checks that miss it to `passed`."""
    module = MUTANTS[number]["path"].split("/")[2]
    reaching = [name for name in checks if number in surveys[name]["reached"]]
    # A module's own tests, and those that reach few other mutants, are the likeliest to notice.
    reaching.sort(key=lambda name: (
        (surveys[name]["seconds"] + 0.2) * (5 + len(surveys[name]["reached"])) / (8 if name.startswith(module + "Tests") else 1)
    ))
    for name in reaching:
        usual = surveys[name]["seconds"]
        if name in passed or sum(surveys[each]["seconds"] for each in passed) + usual > SECONDS:
            continue
        attempts = range(2 if name.startswith(WAITING) else 1)
        if not any(run(checks[name], int(10 + 5 * usual), TENON_MUTANT=str(number))[0] for _ in attempts):
            return "noticed", name
        passed.append(name)
    return "survived", f"{len(passed)} of the {len(reaching)} checks that reach it"


def main() -> None:
    file = WORK / "progress.json"
    progress = json.loads(file.read_text()) if file.exists() else {"surveys": {}, "verdicts": {}, "passed": {}}
    checks, surveys, verdicts = all_checks(), progress["surveys"], progress["verdicts"]
    print(f"running {len(checks)} checks without a mutant")
    for name in sorted(checks.keys() - surveys.keys()):
        surveys[name] = survey(name, checks[name])
        file.write_text(json.dumps(progress))

    rows = (Path(__file__).parent / "harmless.tsv").read_text().splitlines()[1:]
    harmless, open_count = {name: why for name, _, why in (row.split("\t") for row in rows)}, 0
    for number, mutant in enumerate(MUTANTS):
        name = mutant["name"]
        if name in harmless:
            verdicts[name] = "harmless", harmless[name]
        elif verdicts.get(name, [""])[0] != "noticed":
            verdicts[name] = search(number, checks, surveys, progress["passed"].setdefault(name, []))
            file.write_text(json.dumps(progress))
        verdict, evidence = verdicts[name]
        open_count += verdict == "survived"
        change = " ".join(f"{mutant['original']} -> {mutant['changed']}".split())
        print(f"{verdict:8} {name} {mutant['path']}:{mutant['line']}: {change} ({evidence})")
    noticed = sum(verdict == "noticed" for verdict, _ in verdicts.values())
    print(f"{noticed} of {len(MUTANTS)} mutants are noticed, and {open_count} survivors are unexplained")
    sys.exit(open_count > 0)


main()
