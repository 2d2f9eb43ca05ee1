"""The parts of Benchmarks/growth that measure requests."""

import random
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import quota
import workloads
from load import Series, alternate, connected
from report import Report, Row
from subject import Options, Subject, progress, started
from workloads import Keys, Request

IN_FLIGHT = 256
# A cluster with more nodes gets more tablets and more calls, as a larger deployment would.
TABLETS_PER_NODE, IN_FLIGHT_PER_NODE = 4, 128
NODE_CORES = 0.07
STARVED_CORES, STARVED_IN_FLIGHT, STARVED_INTERVALS = 0.2, 4_096, 6


class Comparison(ExitStack):
    """Clusters that run side by side, and the loads that take turns on them."""

    def __init__(self, options: Options) -> None:
        super().__init__()
        self.options = options
        self.series: list[Series] = []

    def start(self, *, nodes: int = 3, tablets: int = 1) -> Subject:
        return self.enter_context(started(self.options, nodes=nodes, tablets=tablets))

    def add(
        self, name: str, size: int, subject: Subject, requests: list[Request], in_flight: int
    ) -> None:
        load = self.enter_context(connected(subject, requests, in_flight))
        load.run_once()
        self.series.append(Series(name, size, subject, load))

    def settle(self) -> None:
        progress("waiting until the nodes are idle")
        for subject in dict.fromkeys(series.subject for series in self.series):
            subject.settle()

    def measure(self, unit: str, stretch: int = 1) -> Report:
        self.series.sort(key=lambda series: series.name, reverse=True)
        alternate(self.series, self.options.rounds, stretch * self.options.seconds)
        return Report(unit, [series.row() for series in self.series])


def tablets(sizes: list[int], options: Options) -> Report:
    with Comparison(options) as comparison:
        for size in sizes:
            subject = comparison.start(tablets=size)
            keys = Keys(subject).spread()
            comparison.add("put", size, subject, list(map(workloads.put, keys)), IN_FLIGHT)
            comparison.add("get", size, subject, list(map(workloads.get, keys)), IN_FLIGHT)
        comparison.settle()
        report = comparison.measure("tablets")
    for load in "put", "get":
        for size, bound, aim in (256, 3, 1.5), (2_000, None, 3):
            name = f"the time of a {load} on {size} tablets, relative to one"
            ratio = report.ratio(load, "micros", size, 1)
            report.check(name, ratio, "at most", bound=bound, aim=aim)
    return report


def transfers(sizes: list[int], options: Options) -> Report:
    with Comparison(options) as comparison:
        for size in sizes:
            subject = comparison.start(tablets=size)
            requests = workloads.transfers(Keys(subject).spread())
            comparison.add("transfer", size, subject, requests, IN_FLIGHT)
        comparison.settle()
        report = comparison.measure("tablets")
    name = "the time of a transfer on 16 tablets, relative to one"
    report.check(name, report.ratio("transfer", "micros", 16, 1), "at most", aim=2)
    return report


def transactions(sizes: list[int], options: Options) -> Report:
    """All sizes run on the same 32 tablets, with the same number of keys in flight."""
    with Comparison(options) as comparison:
        subject = comparison.start(tablets=32)
        keys = Keys(subject)
        for size in sizes:
            requests = workloads.transactions(keys, size)
            comparison.add("transaction", size, subject, requests, 2 * IN_FLIGHT // size)
        comparison.settle()
        report = comparison.measure("tablets")
    if ratio := report.ratio("transaction", "micros", 32, 4):
        name = "the time for each tablet in a transaction of 32, relative to one of 4"
        report.check(name, ratio * 4 / 32, "at most", bound=2)
    return report


def spread_keyspaces(subject: Subject, count: int) -> list[Request]:
    """Creates keyspaces of one tablet, which start on their final nodes. Returns puts for them."""
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda n: subject.tenon("keyspace", "create", f"k{n}"), range(count)))
    puts = map(workloads.put, Keys(subject).spread())
    requests = [put | {"keyspace": f"k{number % count}"} for number, put in enumerate(puts)]
    return random.sample(requests, len(requests))


def check_quotas(report: Report, cores: float, *, used_min: float) -> None:
    """Checks that its quota bounds the smallest cluster, which would otherwise flatter the rest."""
    for row in report.rows:
        row["quotaUsed"] = round(row["nodeCores"] / (row["size"] * cores), 2)
    name = f"the share of their quota that {report.rows[0]['size']} nodes use"
    report.check(name, report.rows[0]["quotaUsed"], "at least", bound=used_min)


def nodes(sizes: list[int], options: Options) -> Report:
    cores = options.quota or NODE_CORES
    with Comparison(options) as comparison:
        for size in sizes:
            subject = comparison.start(nodes=size)
            requests = spread_keyspaces(subject, TABLETS_PER_NODE * size)
            comparison.add("put", size, subject, requests, IN_FLIGHT_PER_NODE * size)
        comparison.settle()
        for series in comparison.series:
            comparison.enter_context(quota.limited(series.subject.process_ids(), cores))
        report = comparison.measure("nodes", stretch=3)
    check_quotas(report, cores, used_min=0.8)
    ratio = report.ratio("put", "perSecond", 9, 3)
    report.check("the puts of nine nodes, relative to three", ratio, "at least", bound=2, aim=2.7)
    return report


def starve(size: int, options: Options) -> list[Row]:
    """Returns a row for each interval of a load that the nodes cannot keep up with."""
    seconds, rows = 5 * options.seconds, []
    with started(options, tablets=size) as subject:
        requests = list(map(workloads.put, Keys(subject).spread()))
        subject.settle()
        with (
            quota.limited(subject.process_ids(), STARVED_CORES),
            connected(subject, requests, STARVED_IN_FLIGHT) as load,
        ):
            for number in range(1, STARVED_INTERVALS + 1):
                progress(f"interval {number} of {STARVED_INTERVALS}")
                puts, failed, leaders = load.succeeded(), load.failed, subject.new_leaders()
                load.feed(seconds)
                row: Row = {"load": "put", "size": size, "second": round(number * seconds)}
                row["perSecond"] = round((load.succeeded() - puts) / seconds)
                row["failed"] = load.failed - failed
                row["newLeaders"] = subject.new_leaders() - leaders
                rows.append(row)
    return rows


def starved(sizes: list[int], options: Options) -> Report:
    report = Report("tablets", [])
    for size in sizes:
        rows = starve(size, options)
        report.rows += rows
        late = sum(row["newLeaders"] for row in rows[STARVED_INTERVALS // 2 :])
        report.check(f"new leaders of {size} tablets in the second half", late, "at most", bound=0)
        slowest = min(row["perSecond"] for row in rows)
        report.check("puts per second in the slowest interval", slowest, "at least", bound=1)
    return report
