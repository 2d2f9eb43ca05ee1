"""The part of Benchmarks/growth in which a keyspace without options follows its load.

Its load is `tenon bench`. With its JSON, `tenon pipe` would need a whole core beside nine nodes.
"""

import json
import subprocess
import time
from contextlib import ExitStack
from typing import Any

import quota
from commands import Failure
from parts import IN_FLIGHT_PER_NODE, check_quotas
from report import Report, Row
from subject import Options, Subject, progress, started
from workloads import KEYS

# The keyspace `default` has five voters on nine founders, so the part creates one with three.
KEYSPACE = "spread"
# Nine nodes and their client must fit on two cores.
NODE_CORES = 0.1
# The seconds without a split or a move after which the tablets count as placed, and the longest wait.
STEADY_SECONDS, SPREAD_SECONDS_MAX = 20, 300
# A node reads its quota only every ten seconds, and must then be full for ten before a first split.
SPREAD_SECONDS_MIN = 40


def bench(subject: Subject, seconds: float) -> list[object]:
    """Returns the words of a command that puts values for this time."""
    load = "--workload", "put", "--keys", KEYS, "--clients", IN_FLIGHT_PER_NODE * len(subject.origins)
    place = "--keyspace", KEYSPACE, "--key-prefix", "key/", "--keep-keys"
    return ["bench", *load, *place, "--seconds", seconds, "--timeout", "60s", "--json"]


def turn(subject: Subject, seconds: float) -> Any:
    """Returns the figures of a run, which has also read each value back."""
    run = json.loads(subject.tenon(*bench(subject, seconds)))
    if run["errors"]:
        raise Failure(f"{run['errors']} puts have failed")
    return run


def placement(subject: Subject) -> object:
    """Returns a value that changes with each split, and during each move of a leader or a follower."""
    tablets = subject.tablets(KEYSPACE)
    if any(tablet["learners"] for tablet in tablets):
        return object()
    return subject.new_leaders(), [tablet["voters"] for tablet in tablets]


def run_until_steady(subject: Subject) -> float:
    """Returns the seconds of load until the last split or move."""
    command = subject.command(*bench(subject, 2 * SPREAD_SECONDS_MAX))
    start = changed = time.monotonic()
    known = placement(subject)
    end_min, end_max = start + SPREAD_SECONDS_MIN, start + SPREAD_SECONDS_MAX
    with subprocess.Popen(command, env=subject.environment, stdout=subprocess.DEVNULL) as load:
        try:
            while time.monotonic() < min(max(end_min, changed + STEADY_SECONDS), end_max):
                time.sleep(3)
                if load.poll() is not None:
                    raise Failure(f"tenon bench has exited with {load.returncode}")
                if (latest := placement(subject)) != known:
                    known, changed = latest, time.monotonic()
        finally:
            load.kill()
    return changed - start


def row(subject: Subject, runs: list[Any], steady: float) -> Row:
    seconds = sum(run["seconds"] for run in runs)
    puts = sum(run["opsPerSecond"] * run["seconds"] for run in runs)
    used = sum(node["cpuSeconds"] for run in runs for node in run["nodes"])
    return {
        "load": "put",
        "size": len(subject.origins),
        "perSecond": round(puts / seconds),
        "micros": round(1e6 * used / puts, 1),
        "clientMicros": round(1e6 * sum(run["clientCpuSeconds"] for run in runs) / puts, 1),
        "nodeCores": round(used / seconds, 2),
        "tablets": len(subject.tablets(KEYSPACE)),
        "steadyAfter": round(steady),
    }


def spread(sizes: list[int], options: Options) -> Report:
    """The largest cluster spreads last, so that its tablets never rest long enough to merge."""
    cores = options.quota or NODE_CORES
    with ExitStack() as stack:
        subjects = [stack.enter_context(started(options, nodes=n, follows_load=True)) for n in sizes]
        for subject in subjects:
            subject.tenon("keyspace", "create", KEYSPACE)
            turn(subject, options.seconds / 10)
            subject.settle()
        steady: dict[Subject, float] = {}
        for subject in subjects:
            progress(f"{len(subject.origins)} nodes: waiting until the tablets stay")
            stack.enter_context(quota.limited(subject.process_ids(), cores))
            steady[subject] = run_until_steady(subject)
        runs: dict[Subject, list[Any]] = {subject: [] for subject in subjects}
        # Single turns vary by a quarter, so each round has two, in both orders.
        for number in range(options.rounds):
            for subject in [*reversed(subjects), *subjects]:
                runs[subject].append(turn(subject, 3 * options.seconds))
            rates = [[round(run["opsPerSecond"]) for run in runs[each][-2:]] for each in subjects]
            progress(f"round {number + 1} of {options.rounds}: {rates} puts/s")
        report = Report("nodes", [row(each, runs[each], steady[each]) for each in subjects])
    # With a single tablet, only the leader uses its whole quota.
    check_quotas(report, cores, used_min=0.6)
    ratio = report.ratio("put", "perSecond", 9, 3)
    report.check("the puts of nine nodes, relative to three", ratio, "at least", bound=2)
    most = max(row["tablets"] / row["size"] for row in report.rows)
    report.check("the tablets for each node", most, "at most", bound=2)
    return report
