"""Prints measurements, and their medians as Markdown tables."""

from statistics import median

from store import Figures


def describe(turn: Figures) -> str:
    """Returns a line about one measurement."""
    latency = turn["latencyMicros"]
    line = (f"{turn['opsPerSecond']:.0f} operations/s, p50 {latency['p50']} us, "
            f"p99 {latency['p99']} us, longest {latency['max']} us, errors {turn['errors']}, "
            f"processor time {_micros([turn], 'client', 'server'):.1f} us, "
            f"peak memory of a node {turn['serverPeakMiB']} MiB")
    missed = turn["missedLeaders"]
    return line if missed is None else f"{line}, missed leaders {missed}"


def summarize(turns: list[Figures], systems: list[str]) -> None:
    """Prints all medians, and then only the rates."""
    loads: dict[str, dict[str, list[Figures]]] = {}
    for turn in turns:
        loads.setdefault(turn["load"], {}).setdefault(turn["system"], []).append(turn)
    print("\nMedians. Client and servers: processor time per operation. MiB: the largest node.")
    print(f"Ratios: the operations of {systems[0]} per second, and per processor second, "
          "divided by those of the row.\n")
    _print_table([
        ["Load", "System", "Operations/s", "p50 ms", "p99 ms", "p99.9 ms", "Client µs",
         "Servers µs", "MiB", "Errors", "Rate ratio", "Processor ratio"],
        *([load, system, *_cells(own), *_ratios(results.get(systems[0]), own)]
          for load, results in loads.items() for system, own in results.items())])
    print()
    _print_table([
        ["Operations/s", *systems],
        *([load, *(f"{_rate(results[name]):,.0f}" if name in results else "" for name in systems)]
          for load, results in loads.items())])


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


def _ratios(first: list[Figures] | None, own: list[Figures]) -> list[str]:
    if first is None or first is own:
        return ["", ""]
    processor = _micros(own, "client", "server") / _micros(first, "client", "server")
    return [f"{_rate(first) / _rate(own):.2f}", f"{processor:.2f}"]


def _print_table(rows: list[list[str]]) -> None:
    widths = [max(map(len, column)) for column in zip(*rows)]
    for row in [rows[0], ["-" * width for width in widths], *rows[1:]]:
        cells = (cell.rjust(width) if cell[:1].isdigit() else cell.ljust(width)
                 for cell, width in zip(row, widths))
        print(f"| {' | '.join(cells)} |")
