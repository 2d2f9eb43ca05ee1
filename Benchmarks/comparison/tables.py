"""Prints measurements, and their medians as Markdown tables."""

from statistics import median

from libraries import LIBRARIES
from store import Figures

# The systems with three replicas, of which the fastest is the best peer.
PEERS = ("valkey", "postgres", "etcd", "zookeeper")
# The loads that only Tenon can run, and the load in which the peers do the same work.
PEERS_LOAD = {"transfers-16-tablets": "transfers-256"}
# For each language, Tenon's library and PostgreSQL's driver.
DRIVERS = (("python-tenon", "python-psycopg"), ("java-tenon", "java-jdbc"))
# For each load, the turns of each system.
Results = dict[str, dict[str, list[Figures]]]


def describe(turn: Figures) -> str:
    """Returns a line about one measurement."""
    latency = turn["latencyMicros"]
    line = (f"{turn['opsPerSecond']:.0f} operations/s, p50 {latency['p50']} us, "
            f"p99 {latency['p99']} us, longest {latency['max']} us, errors {turn['errors']}, "
            f"processor time {_micros([turn], 'client', 'server'):.1f} us, "
            f"peak memory of a node {turn['serverPeakMiB']} MiB")
    if turn["missedLeaders"] is not None:
        line += f", missed leaders {turn['missedLeaders']}"
    if turn["tablets"] is not None:
        line += f", tablets {turn['tablets']}"
    if turn["style"] is not None:
        line += f", on {turn['style']}"
    return line + (", with the current client" if turn["hasCurrentClient"] else "")


def summarize(turns: list[Figures], systems: list[str]) -> None:
    """Prints all medians, and then the ratios of the first system."""
    loads: Results = {}
    for turn in turns:
        loads.setdefault(turn["load"], {}).setdefault(turn["system"], []).append(turn)
    print("\nMedians. Client and servers: processor time per operation. MiB: the largest node.\n")
    _print_table([
        ["Load", "System", "Operations/s", "p50 ms", "p99 ms", "p99.9 ms", "Client µs",
         "Servers µs", "MiB", "Errors"],
        *([load, system, *_cells(own)]
          for load, results in loads.items() for system, own in results.items())])
    if own_clients := [system for system in systems if system not in LIBRARIES]:
        _print_rates(loads, own_clients)
    if any(system in LIBRARIES for system in systems):
        _print_libraries(loads)
    for system in systems:
        if system.startswith("previous"):
            _print_change(loads, system.replace("previous", "tenon"), system)


def _print_rates(loads: Results, systems: list[str]) -> None:
    print(f"\nRatio: the rate of {systems[0]}, divided by that of the best peer "
          "with three replicas.\n")
    rows = [["Operations/s", *systems, "Best peer", "Ratio"]]
    for load, results in loads.items():
        rates = {system: _rate(own) for system, own in results.items()}
        alike = loads.get(PEERS_LOAD.get(load, load), {})
        rates |= {peer: _rate(alike[peer]) for peer in PEERS if peer in alike}
        peers = [peer for peer in PEERS if peer in rates and peer != systems[0]]
        best = max(peers, key=rates.__getitem__, default="")
        ratio = f"{rates[systems[0]] / rates[best]:.2f}" if best and systems[0] in rates else ""
        rows.append([load, *(f"{rates[name]:,.0f}" if name in rates else "" for name in systems),
                     best, ratio])
    _print_table(rows)


def _print_libraries(loads: Results) -> None:
    print("\nRatio: the rate of Tenon's library, divided by that of PostgreSQL's driver.\n")
    rows = [["Operations/s", "Python", "psycopg", "Ratio", "Java", "JDBC", "Ratio"]]
    for load, results in loads.items():
        # PostgreSQL confirms no read, so its gets also stand beside those with leases.
        both = loads.get(load.removesuffix("-lease"), {}) | results
        row = [load]
        for library, driver in DRIVERS:
            pair = results.get(library), both.get(driver)
            rates = [_rate(turns) if turns else 0 for turns in pair]
            row += [f"{rate:,.0f}" if rate else "" for rate in rates]
            row.append(f"{rates[0] / rates[1]:.2f}" if all(rates) else "")
        if any(row[1:]):
            rows.append(row)
    _print_table(rows)


def _print_change(loads: Results, current: str, previous: str) -> None:
    rows = []
    for load, results in loads.items():
        if current in results and previous in results:
            now, then = results[current], results[previous]
            costs = [_micros(turns, "client", "server") for turns in (now, then)]
            rows.append([
                load, *(f"{cost:.1f}" for cost in costs), f"{costs[0] / costs[1]:.2f}",
                f"{_micros(now, 'server') / _micros(then, 'server'):.2f}",
                f"{_rate(now) / _rate(then):.2f}",
                "current" if then[0]["hasCurrentClient"] else "its own"])
    if not rows:
        return
    print(f"\nProcessor time of the nodes and the client per operation. "
          f"Ratios: {current}, divided by {previous}.\n")
    _print_table([["Load", f"{current} µs", f"{previous} µs", "Processor ratio", "Nodes only",
                   "Rate ratio", f"Client of {previous}"], *rows])
    if any(row[-1] == "current" for row in rows):
        print("\nThe earlier program lacks some workloads, so the current client ran them against "
              "the earlier nodes.\nThese ratios omit the changes of the client.")


def _rate(turns: list[Figures]) -> float:
    return float(median(turn["opsPerSecond"] for turn in turns))


def _micros(turns: list[Figures], *sides: str) -> float:
    return float(median(
        1e6 * sum(turn[f"{side}CpuSeconds"] for side in sides)
        / (turn["opsPerSecond"] * turn["seconds"]) for turn in turns))


def _cells(turns: list[Figures]) -> list[str]:
    return [
        f"{_rate(turns):,.0f}",
        *(f"{median(turn['latencyMicros'][rank] for turn in turns) / 1000:.2f}"
          for rank in ("p50", "p99", "p999")),
        *(f"{_micros(turns, side):.1f}" for side in ("client", "server")),
        f"{median(turn['serverPeakMiB'] for turn in turns):.0f}",
        str(sum(turn["errors"] for turn in turns)),
    ]


def _print_table(rows: list[list[str]]) -> None:
    widths = [max(map(len, column)) for column in zip(*rows)]
    for row in [rows[0], ["-" * width for width in widths], *rows[1:]]:
        cells = (cell.rjust(width) if cell[:1].isdigit() else cell.ljust(width)
                 for cell, width in zip(row, widths))
        print(f"| {' | '.join(cells)} |")
