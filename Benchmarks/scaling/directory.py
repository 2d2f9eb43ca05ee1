"""The parts of Benchmarks/growth that measure changes of the directory."""

import contextlib
import json
import statistics
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import workloads
from commands import run
from load import BYTES, MESSAGES
from report import Report, Row
from subject import Options, Subject, progress, started

COMMANDS_IN_FLIGHT = 128
PUT_PAUSE = 0.01
# The seconds after a command in which the nodes finish its work.
AFTERMATH = 0.5


def watch_puts(subject: Subject, is_over: Callable[[], bool]) -> Row:
    """Sends one put after the other to the keyspace default, and returns their latencies."""
    latencies: list[float] = []
    failed = 0
    with subprocess.Popen(
        subject.command("pipe"),
        env=subject.environment,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        bufsize=0,
    ) as pipe:
        assert pipe.stdin and pipe.stdout
        while len(latencies) < 2 or not is_over():
            began = time.monotonic()
            pipe.stdin.write(workloads.line({"op": "put", "key": "neighbour", "value": "1"}))
            failed += not json.loads(pipe.stdout.readline())["ok"]
            latencies.append(1_000 * (time.monotonic() - began))
            time.sleep(PUT_PAUSE)
    # The first put includes the start of the client.
    ordered = sorted(latencies[1:])
    ranks = {"putP50Millis": len(ordered) // 2, "putP99Millis": len(ordered) * 99 // 100}
    return {name: round(ordered[rank], 1) for name, rank in ranks.items()} | {"putsFailed": failed}


def watch_quiet_puts(subject: Subject, seconds: float) -> Row:
    end = time.monotonic() + seconds
    return watch_puts(subject, lambda: time.monotonic() > end)


def create_many(subject: Subject, count: int) -> Row:
    def create(number: int) -> str:
        """Returns the error. The commands yield to the nodes, as if they ran on other hosts."""
        command = subject.command("keyspace", "create", f"k{number}")
        done = run("nice", "-19", *command, env=subject.environment, status=None)
        if number % 100 == 99:
            progress(f"keyspace {number + 1} of {count}")
        return (done.stderr.strip() or "no message") if done.returncode else ""

    old = [tablet["tablet"] for tablet in subject.full_status()[0]["tablets"]]
    leaders, spent, began = subject.new_leaders(old), subject.processor_seconds(), time.monotonic()
    with ThreadPoolExecutor(COMMANDS_IN_FLIGHT) as pool, ThreadPoolExecutor(1) as starter:
        errors = starter.submit(lambda: list(filter(None, pool.map(create, range(count)))))
        try:
            puts = watch_puts(subject, errors.done)
        finally:
            pool.shutdown(cancel_futures=True)
    if errors.result():
        progress(f"a command has failed: {errors.result()[0]}")
    return {
        "failed": len(errors.result()),
        "seconds": round(time.monotonic() - began, 1),
        "micros": round(1e6 * (subject.processor_seconds() - spent) / count),
        "newLeaders": subject.new_leaders(old) - leaders,
    } | puts


def keyspaces(sizes: list[int], options: Options) -> Report:
    """Creates keyspaces in parallel, beside the puts of a neighbour."""
    report = Report("keyspaces", [])
    for size in sizes:
        with started(options) as subject:
            subject.settle()
            quiet = watch_quiet_puts(subject, 3 * options.seconds)
            progress(f"creating {size} keyspaces")
            row = create_many(subject, size)
        report.rows += [{"load": "none", "size": 0} | quiet, {"load": "create", "size": size} | row]
        report.check(f"failed creations of {size}", row["failed"], "at most", bound=0)
        report.check("failed puts of the neighbour", row["putsFailed"], "at most", bound=0)
        report.check("new leaders of the older tablets", row["newLeaders"], "at most", bound=0)
    return report


def cost(subject: Subject, *command: object) -> list[float]:
    """Returns the nodes' microseconds, messages and bytes for a command and its aftermath."""
    before = subject.metrics()
    spent = subject.processor_seconds()
    subject.tenon(*command)
    time.sleep(AFTERMATH)
    micros = 1e6 * (subject.processor_seconds() - spent)
    sent = subject.metrics() - before
    return [micros, sent[MESSAGES], sent[BYTES]]


def changes(sizes: list[int], options: Options) -> Report:
    """Alters one keyspace beside many tablets.

    Each new client fetches the whole directory, and idle nodes work, too. So a command that only
    reads takes turns with the change. The rows have the medians of both commands.
    """
    samples: dict[tuple[str, int], list[list[float]]] = defaultdict(list)
    with contextlib.ExitStack() as stack:
        subjects = {size: stack.enter_context(started(options, tablets=size)) for size in sizes}
        for subject in subjects.values():
            subject.tenon("keyspace", "create", "small")
            subject.settle()
        for number in range(1, 3 * options.rounds + 1):
            progress(f"change {number} of {3 * options.rounds}")
            for size, subject in subjects.items():
                change = "keyspace", "alter", "small", "--retention", f"{number}h"
                samples["change", size].append(cost(subject, *change))
                samples["read", size].append(cost(subject, "keyspace", "describe", "small"))
    report = Report("tablets", [])
    for (load, size), costs in samples.items():
        medians = (round(statistics.median(column)) for column in zip(*costs, strict=True))
        row: Row = dict(zip(("micros", "messages", "bytes"), medians, strict=True))
        # Older programs do not count their messages.
        row["messages"] = row["messages"] or None
        report.rows.append({"load": load, "size": size} | row)
    if read := report.series("read", "bytes").get(2_000):
        name = "the bytes of a change beside 2000 tablets, relative to a read"
        report.check(name, report.series("change", "bytes")[2_000] / read, "at most", bound=1.5)
    return report
