"""Runs the turns of Benchmarks/peers, whose first lines describe the options."""

import json
import os
import shutil
import signal
import sys
import time
from argparse import ArgumentParser, ArgumentTypeError, Namespace
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import tables
from loads import DEFAULT_LOADS, LOADS, Load
from other_stores import Etcd, Postgres, Redis, Valkey, ZooKeeper
from store import Failure, Figures, Store
from tenon_stores import Gateway, Tenon

# The suffix of a name of Tenon, whether it uses TLS, and its executor.
SETUPS = {"": (False, "client"), "-tls": (True, "client"), "-ordinary": (True, "global")}
OTHERS: dict[str, Callable[[Path, ExitStack], Store]] = {
    "gateway": Gateway, "valkey": Valkey, "postgres": Postgres, "etcd": Etcd,
    "zookeeper": ZooKeeper, "redis": Redis,
}
SYSTEMS = [*(program + setup for setup in SETUPS for program in ("tenon", "previous")), *OTHERS]
REPORTED = ("opsPerSecond", "seconds", "errors", "latencyMicros", "parts", "clientCpuSeconds",
            "serverCpuSeconds", "serverPeakMiB", "missedLeaders")


def names_of(known: Iterable[str], text: str) -> list[str]:
    """Parses a list of names, and returns them in the order of `known`."""
    names = text.removesuffix(",").split(",")
    for name in names:
        if name not in known:
            raise ArgumentTypeError(f"'{name}' is none of {', '.join(known)}")
    return [name for name in known if name in names]


def positive(text: str) -> int:
    """Parses a count."""
    if not text.isdecimal() or int(text) == 0:
        raise ArgumentTypeError(f"'{text}' is no whole number above 0")
    return int(text)


def parse_options() -> Namespace:
    """Returns the checked options, or exits."""
    parser = ArgumentParser("peers", usage="see Benchmarks/peers --help", add_help=False)
    parser.add_argument("--rounds", type=positive, default=2)
    parser.add_argument("--seconds", type=positive, default=15)
    parser.add_argument("--rest", type=positive, default=0)
    parser.add_argument("--only", type=partial(names_of, SYSTEMS))
    parser.add_argument("--loads", type=partial(names_of, LOADS), default=DEFAULT_LOADS)
    parser.add_argument("--connections", type=int, choices=[1 << n for n in range(9)], default=1)
    parser.add_argument("--previous", default="")
    parser.add_argument("--report", default=os.devnull)
    parser.add_argument("--list-systems", action="store_true")
    options = parser.parse_args()
    options.only = options.only or [
        "tenon", *(["previous"] if options.previous else []), "tenon-ordinary",
        *(name for name in OTHERS if name != "gateway")]
    wants_previous = any(name.startswith("previous") for name in options.only)
    if wants_previous and not shutil.which(options.previous):
        parser.error("--previous must name an earlier program of Tenon")
    if options.previous and not wants_previous:
        parser.error("--previous has no effect: add previous to --only")
    return options


def make_store(system: str, previous: str, cleanup: ExitStack) -> Store:
    """Returns a store with an empty folder. /tmp is no default, because it may be in memory."""
    parent = os.environ.get("TMPDIR") or Path(__file__).resolve().parents[2]
    temporary = TemporaryDirectory(prefix=".tenon-peers-", dir=parent)
    folder = Path(cleanup.enter_context(temporary)).resolve()
    if system in OTHERS:
        return OTHERS[system](folder, cleanup)
    name, dash, setup = system.partition("-")
    program = previous if name == "previous" else os.environ["TENON_BINARY"]
    return Tenon(folder, cleanup, program, *SETUPS[dash + setup])


def schedule(options: Namespace) -> Iterator[tuple[int, str, Load, str]]:
    """Yields the round, the load's name, the load and the system of each turn."""
    for number in range(1, options.rounds + 1):
        for name in options.loads:
            load = LOADS[name]
            if load.calls > load.connections:
                load = replace(load, connections=options.connections)
            # The order alternates, so that a drift of the machine's speed favours no system.
            for system in options.only if number % 2 else reversed(options.only):
                yield number, name, load, system


def take_turns(options: Namespace) -> Iterator[Figures]:
    """Yields the figures of each turn."""
    checked = set()
    for number, name, load, system in schedule(options):
        with ExitStack() as cleanup:
            store = make_store(system, options.previous, cleanup)
            if not store.supports(load):
                continue
            print(f"round {number}, {name}, {system}: ", end="")
            store.start()
            time.sleep(options.rest)
            figures = store.measure(load, options.seconds)
            if not figures["opsPerSecond"]:
                raise Failure("no operation succeeded")
            turn = {"load": name, "system": system, "connections": load.connections,
                    **{member: figures.get(member) for member in REPORTED}}
            print(tables.describe(turn))
            if store.has_optional_quorum and system not in checked:
                store.check_quorum()
                checked.add(system)
                print(f"checked: a write to {system} waits for one of two replicas")
        yield turn


def main() -> None:
    """Measures, and prints the finished turns even after a failure."""
    options = parse_options()
    if options.list_systems:
        print(*options.only)
        return
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    print(f"{os.cpu_count()} cores, load average {os.getloadavg()[0]:.1f}")
    turns = []
    try:
        with open(options.report, "w") as report:
            for turn in take_turns(options):
                turns.append(turn)
                print(json.dumps(turn), file=report, flush=True)
    except (Failure, OSError) as error:
        sys.exit(f"peers: {error}")
    finally:
        if turns:
            tables.summarize(turns, options.only)
    if not turns:
        sys.exit("peers: none of these systems can run these loads")


if __name__ == "__main__":
    main()
