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
from dataclasses import replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import libraries
import tables
from libraries import LIBRARIES, Cluster, PostgresCluster, Program, TenonCluster
from loads import DEFAULT_LOADS, LARGE_MEGABYTES, LIBRARY_LOADS, LOADS, Load
from other_stores import Etcd, ZooKeeper
from pipelined_stores import Postgres, Redis, Valkey
from store import Failure, Figures, Store
from tenon import TenonError
from tenon_stores import Gateway, Tenon

# The suffix of a name of Tenon, whether it uses TLS, and its executor.
SETUPS = {"-ordinary": (True, "global"), "": (False, "client"), "-tls": (True, "client")}
OTHERS: dict[str, Callable[[Path, ExitStack], Store]] = {
    "gateway": Gateway, "valkey": Valkey, "postgres": Postgres, "etcd": Etcd,
    "zookeeper": ZooKeeper, "redis": Redis,
}
SYSTEMS = [*(program + setup for setup in SETUPS for program in ("tenon", "previous")), *OTHERS,
           *LIBRARIES]
REPORTED = ("opsPerSecond", "seconds", "errors", "latencyMicros", "parts", "clientCpuSeconds",
            "serverCpuSeconds", "serverPeakMiB", "missedLeaders", "connections",
            "hasCurrentClient", "tablets", "style")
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
    parser.add_argument("--loads", type=partial(names_of, LOADS))
    parser.add_argument("--libraries", action="store_true")
    parser.add_argument("--connections", type=int, choices=[1 << n for n in range(9)], default=1)
    parser.add_argument("--large-mb", type=positive, default=LARGE_MEGABYTES)
    parser.add_argument("--previous", default="")
    parser.add_argument("--report", default=os.devnull)
    parser.add_argument("--list-systems", action="store_true")
    options = parser.parse_args()
    if options.libraries:
        options.only = options.only or list(LIBRARIES)
    has_libraries = any(name in LIBRARIES for name in options.only or [])
    options.loads = options.loads or (list(LIBRARY_LOADS) if has_libraries else DEFAULT_LOADS)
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


def make_folder(cleanup: ExitStack) -> Path:
    """Returns an empty folder. /tmp is no default, because it may be in memory."""
    parent = os.environ.get("TMPDIR") or Path(__file__).resolve().parents[2]
    temporary = TemporaryDirectory(prefix=".tenon-peers-", dir=parent)
    return Path(cleanup.enter_context(temporary)).resolve()


def make_store(system: str, previous: str, cleanup: ExitStack) -> Store:
    """Returns a store with an empty folder."""
    folder = make_folder(cleanup)
    if system in OTHERS:
        return OTHERS[system](folder, cleanup)
    name, dash, setup = system.partition("-")
    program = previous if name == "previous" else os.environ["TENON_BINARY"]
    return Tenon(folder, cleanup, program, *SETUPS[dash + setup])


def schedule(systems: list[str], rounds: int) -> Iterator[tuple[int, str]]:
    """Yields the round and the system of each turn under a load."""
    for number in range(1, rounds + 1):
        # The order alternates, so that a drift of the machine's speed favours no system.
        for system in systems if number % 2 else reversed(systems):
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


def finish_turn(name: str, system: str, figures: Figures) -> Figures:
    """Prints the figures of a turn, and returns those for the report."""
    if not figures["opsPerSecond"]:
        raise Failure("no operation succeeded")
    turn = {"load": name, "system": system, **{member: figures.get(member) for member in REPORTED}}
    print(tables.describe(turn))
    return turn


def take_turns(name: str, options: Namespace, checked: set[str]) -> Generator[Figures, None, None]:
    """Yields the figures of each turn of a load. `checked` has the systems with a proven quorum."""
    load = LOADS[name].adjusted(options.connections, options.large_mb)
    stores: dict[str, Store | None] = {}
    systems = [system for system in options.only if system not in LIBRARIES]
    with ExitStack() as after_load:
        for number, system in schedule(systems, options.rounds):
            with ExitStack() as after_turn:
                if not (load.is_large and system in stores):
                    cleanup = after_load if load.is_large else after_turn
                    stores[system] = start_store(system, load, options, cleanup)
                if not (store := stores[system]):
                    continue
                print(f"round {number}, {name}, {system}: ", end="")
                figures = {"connections": load.connections} | store.measure(load, options.seconds)
                turn = finish_turn(name, system, figures)
                if store.has_optional_quorum and system not in checked:
                    store.check_quorum()
                    checked.add(system)
                    print(f"checked: a write to {system} waits for one of two replicas")
                if load.is_large:
                    store.settle()
            yield turn


def start_clusters(systems: list[str], load: Load, cleanup: ExitStack) -> dict[str, Cluster]:
    """Returns the cluster of each library. Both languages share the cluster of a store."""
    stores = {LIBRARIES[system][1] for system in systems}
    clusters: dict[str, Cluster] = {}
    if "tenon" in stores:
        clusters["tenon"] = TenonCluster(make_folder(cleanup), cleanup)
    if "postgres" in stores:
        clusters["postgres"] = PostgresCluster(make_folder(cleanup), cleanup)
    for cluster in clusters.values():
        cluster.start()
        cluster.prepare(load)
    return {system: clusters[LIBRARIES[system][1]] for system in systems}


def take_library_turns(names: list[str], options: Namespace) -> Generator[Figures, None, None]:
    """Yields the figures of each turn of the libraries, under loads that need the same data."""
    first = LOADS[names[0]]
    systems = [system for system in options.only if system in LIBRARIES
               and (LIBRARIES[system][1] == "tenon" or not first.has_leases)]
    with ExitStack() as cleanup:
        clusters = start_clusters(systems, first, cleanup)
        has_books = first.workload in ("closure", "payment")
        openings = {each: each.books(first) for each in set(clusters.values()) if has_books}
        programs = {system: Program(system, clusters[system], first, cleanup) for system in systems}
        time.sleep(options.rest if systems else 0)
        for name in names:
            for program in programs.values():
                program.warm_up(LOADS[name])
            for number, system in schedule(systems, options.rounds):
                libraries.await_quiet_disk(clusters.values())
                print(f"round {number}, {name}, {system}: ", end="")
                figures = programs[system].measure(LOADS[name], options.seconds)
                yield finish_turn(name, system, figures)
        for cluster, opening in openings.items():
            libraries.check_books(cluster, first, opening, list(programs.values()))


def all_turns(options: Namespace) -> Generator[Figures, None, None]:
    """Yields the figures of each turn: first of the stores' own clients, then of the libraries."""
    checked: set[str] = set()
    for name in options.loads:
        yield from take_turns(name, options, checked)
    alike: dict[Load, list[str]] = {}
    for name in LIBRARY_LOADS:
        if name in options.loads:
            alike.setdefault(replace(LOADS[name], calls=1), []).append(name)
    for names in alike.values():
        yield from take_library_turns(names, options)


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
        with open(options.report, "w") as report, closing(all_turns(options)) as measurements:
            for turn in measurements:
                turns.append(turn)
                print(json.dumps(turn), file=report, flush=True)
    except (Failure, OSError, TenonError) as error:
        sys.exit(f"peers: {error}")
    finally:
        if turns:
            tables.summarize(turns, options.only)
    if not turns:
        sys.exit("peers: none of these systems can run these loads")


if __name__ == "__main__":
    main()
