"""The command line of Benchmarks/growth."""

import argparse
import json
import random
import signal
import sys
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

import directory
import parts
import plot
import quota
import spread
from commands import Failure
from report import Report
from subject import Options, progress


class Part(NamedTuple):
    """A measurement with its default sizes, and the sizes that it accepts."""

    measure: Callable[[list[int], Options], Report]
    sizes: list[int]
    accepted: range


PARTS = {
    "tablets": Part(parts.tablets, [1, 16, 256, 2_000], range(1, 8_001)),
    "transfers": Part(parts.transfers, [1, 16], range(1, 8_001)),
    "transactions": Part(parts.transactions, [1, 2, 4, 8, 16, 32], range(1, 33)),
    "nodes": Part(parts.nodes, [3, 6, 9, 12], range(3, 13)),
    "spread": Part(spread.spread, [3, 9], range(3, 13)),
    "starved": Part(parts.starved, [2_000], range(1, 8_001)),
    "keyspaces": Part(directory.keyspaces, [1_000], range(1, 9_001)),
    "changes": Part(directory.changes, [10, 2_000], range(1, 8_001)),
}


def choice(word: str) -> tuple[str, list[int]]:
    """Parses PART or PART=SIZE,…"""
    name, has_sizes, sizes = word.partition("=")
    if name not in PARTS:
        raise argparse.ArgumentTypeError(f"unknown part {name}: use {', '.join(PARTS)}")
    if not has_sizes:
        return name, PARTS[name].sizes
    accepted = PARTS[name].accepted
    if not all(size.isdecimal() and int(size) in accepted for size in sizes.split(",")):
        raise argparse.ArgumentTypeError(f"{word}: give sizes from {accepted[0]} to {accepted[-1]}")
    return name, sorted(set(map(int, sizes.split(","))))


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="Benchmarks/growth")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=1)
    parser.add_argument("--quota", type=float)
    parser.add_argument("--setting", action="append", default=[])
    parser.add_argument("--dir", default=".")
    parser.add_argument("--plot", type=Path)
    parser.add_argument("--json", action="store_true")
    parser.add_argument("parts", nargs="*", type=choice)
    given = parser.parse_intermixed_args()
    given.parts = dict(given.parts or map(choice, PARTS))
    if given.rounds < 1 or not 0 < given.seconds <= 600:
        parser.error("give at least one round, and --seconds above 0 and at most 600")
    if given.quota is not None and not quota.CORES_MIN <= given.quota <= 64:
        parser.error(f"give a --quota from {quota.CORES_MIN} to 64 cores")
    if given.plot and not {"tablets", "transactions", "nodes"} & set(given.parts):
        parser.error("--plot needs one of the parts tablets, transactions and nodes")
    for folder in Path(given.dir), (given.plot or Path()).parent:
        if not folder.is_dir():
            parser.error(f"{folder} is no folder: create it first")
    return given


def main() -> int:
    given = parse()
    options = Options(given.rounds, given.seconds, given.quota, given.setting, given.dir)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    random.seed(1)
    reports: dict[str, Report] = {}
    for number, (name, sizes) in enumerate(given.parts.items(), 1):
        progress(f"part {number} of {len(given.parts)}: {name}")
        reports[name] = PARTS[name].measure(sizes, options)
        if not given.json:
            print(f"\n{name}\n{reports[name]}\n")
    if given.json:
        print(json.dumps({name: report.json() for name, report in reports.items()}))
    if given.plot:
        given.plot.write_text(plot.svg(reports), encoding="utf-8")
    checks = [check for report in reports.values() for check in report.checks]
    return int(any(check.kind == "bound" and not check.holds for check in checks))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failure as failure:
        sys.exit(f"growth: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
