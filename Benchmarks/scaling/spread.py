"""The part of Benchmarks/growth in which a keyspace without options follows its load."""

import time

import quota
import workloads
from load import Series
from parts import IN_FLIGHT_PER_NODE, Comparison, check_quotas
from report import Report
from subject import Options, Subject, progress, started
from workloads import Keys

# The keyspace `default` has five voters on nine founders, so the part creates one with three.
KEYSPACE = "spread"
# Nine nodes and their client must fit on two cores.
NODE_CORES = 0.1
# The seconds without a new leader after which the tablets count as placed, and the longest wait.
STEADY_SECONDS, SPREAD_SECONDS_MAX = 20, 90
# A node reads its quota only every ten seconds, and must then be full for ten before a first split.
SPREAD_SECONDS_MIN = 40


def tablet_count(subject: Subject) -> int:
    return len(subject.tablets(KEYSPACE))


def run_until_steady(series: Series) -> float:
    """Returns the seconds of load until the last split or move of a leader."""
    start = changed = time.monotonic()
    leaders = series.subject.new_leaders()
    end_min, end_max = start + SPREAD_SECONDS_MIN, start + SPREAD_SECONDS_MAX
    while time.monotonic() < min(max(end_min, changed + STEADY_SECONDS), end_max):
        series.load.feed(1)
        if (latest := series.subject.new_leaders()) != leaders:
            leaders, changed = latest, time.monotonic()
    series.load.drain()
    return changed - start


def spread(sizes: list[int], options: Options) -> Report:
    """The largest cluster spreads last, so that its tablets never rest long enough to merge."""
    cores = options.quota or NODE_CORES
    with Comparison(options) as comparison:
        for size in sizes:
            subject = comparison.enter_context(started(options, nodes=size, follows_load=True))
            subject.tenon("keyspace", "create", KEYSPACE)
            keys = Keys(subject).spread()
            puts = [workloads.put(key) | {"keyspace": KEYSPACE} for key in keys]
            comparison.add("put", size, subject, puts, IN_FLIGHT_PER_NODE * size)
        comparison.settle()
        seconds = []
        for series in comparison.series:
            progress(f"{series.size} nodes: waiting until the tablets stay")
            comparison.enter_context(quota.limited(series.subject.process_ids(), cores))
            seconds.append(run_until_steady(series))
        report = comparison.measure("nodes", stretch=3)
        for row, series, steady in zip(report.rows, comparison.series, seconds, strict=True):
            row |= {"tablets": tablet_count(series.subject), "steadyAfter": round(steady)}
    # With a single tablet, only the leader uses its whole quota.
    check_quotas(report, cores, used_min=0.6)
    ratio = report.ratio("put", "perSecond", 9, 3)
    report.check("the puts of nine nodes, relative to three", ratio, "at least", bound=2)
    most = max(row["tablets"] / row["size"] for row in report.rows)
    report.check("the tablets for each node", most, "at most", bound=2)
    return report
