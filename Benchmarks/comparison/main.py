"""Runs the turns of Benchmarks/peers, whose first lines describe the options."""

import json
import os
import shutil
import signal
import sys
import time
from argparse import ArgumentParser, ArgumentTypeError, Namespace
from collections.abc import Callable, Generator, Iterable, Iterator
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import tables
from loads import DEFAULT_LOADS, LARGE_MEGABYTES, LOADS, Load
from other_stores import Etcd, ZooKeeper
from pipelined_stores import Postgres, Redis, Valkey
from store import Failure, Figures, Store
from tenon_stores import Gateway, Tenon

# The suffix of a name of Tenon, whether it uses TLS, and its executor.
SETUPS = {"-ordinary": (True, "global"), "": (False, "client"), "-tls": (True, "client")}
OTHERS: dict[str, Callable[[Path, ExitStack], Store]] = {
    "gateway": Gateway, "valkey": Valkey, "postgres": Postgres, "etcd": Etcd,
    "zookeeper": ZooKeeper, "redis": Redis,
}
SYSTEMS = [*(program + setup for setup in SETUPS for program in ("tenon", "previous")), *OTHERS]
REPORTED = ("opsPerSecond", "seconds", "errors", "latencyMicros", "parts", "clientCpuSeconds",
            "serverCpuSeconds", "serverPeakMiB", "missedLeaders", "connections",
            "hasCurrentClient", "tablets")
# The range of --large-mb. `tenon bench` adds up at most ten million accounts.
LARGE_MEGABYTES_RANGE = range(10, 50_001)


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
    parser.add_argument("--large-mb", type=positive, default=LARGE_MEGABYTES)
    parser.add_argument("--previous", default="")
    parser.add_argument("--report", default=os.devnull)
    parser.add_argument("--list-systems", action="store_true")
    options = parser.parse_args()
    options.only = options.only or [
        "tenon-ordinary", *(["previous-ordinary"] if options.previous else []), "tenon",
        *(name for name in OTHERS if name != "gateway")]
    wants_previous = any(name.startswith("previous") for name in options.only)
    if wants_previous and not shutil.which(options.previous):
        parser.error("--previous must name an earlier program of Tenon")
    if options.previous and not wants_previous:
        parser.error("--previous has no effect: add previous-ordinary to --only")
    if options.large_mb not in LARGE_MEGABYTES_RANGE:
        parser.error(f"--large-mb must be from {LARGE_MEGABYTES_RANGE[0]} "
                     f"to {LARGE_MEGABYTES_RANGE[-1]}")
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


def schedule(options: Namespace) -> Iterator[tuple[int, str]]:
    """Yields the round and the system of each turn under a load."""
    for number in range(1, options.rounds + 1):
        # The order alternates, so that a drift of the machine's speed favours no system.
        for system in options.only if number % 2 else reversed(options.only):
            yield number, system


def start_store(system: str, load: Load, options: Namespace, cleanup: ExitStack) -> Store | None:
    """Returns a store that is ready for the load, or None if the system cannot run the load."""
    store = make_store(system, options.previous, cleanup)
    if not store.supports(load):
        return None
    if obstacle := store.obstacle(load):
        print(f"skipping {system}: {obstacle}")
        return None
    began = time.monotonic()
    store.start()
    store.prepare(load)
    if load.is_large:
        store.settle()
        print(f"{system} has stored {options.large_mb} MB in {time.monotonic() - began:.0f} s")
    time.sleep(options.rest)
    return store


def take_turns(name: str, options: Namespace, checked: set[str]) -> Generator[Figures, None, None]:
    """Yields the figures of each turn of a load. `checked` has the systems with a proven quorum."""
    load = LOADS[name].adjusted(options.connections, options.large_mb)
    stores: dict[str, Store | None] = {}
    with ExitStack() as after_load:
        for number, system in schedule(options):
            with ExitStack() as after_turn:
                if not (load.is_large and system in stores):
                    cleanup = after_load if load.is_large else after_turn
                    stores[system] = start_store(system, load, options, cleanup)
                if not (store := stores[system]):
                    continue
                print(f"round {number}, {name}, {system}: ", end="")
                figures = {"connections": load.connections} | store.measure(load, options.seconds)
                if not figures["opsPerSecond"]:
                    raise Failure("no operation succeeded")
                turn = {"load": name, "system": system,
                        **{member: figures.get(member) for member in REPORTED}}
                print(tables.describe(turn))
                if store.has_optional_quorum and system not in checked:
                    store.check_quorum()
                    checked.add(system)
                    print(f"checked: a write to {system} waits for one of two replicas")
                if load.is_large:
                    store.settle()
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
    checked: set[str] = set()
    try:
        with open(options.report, "w") as report:
            for name in options.loads:
                with closing(take_turns(name, options, checked)) as measurements:
                    for turn in measurements:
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
