"""Draws the reports of Benchmarks/growth as panels of one SVG image."""

import math
from collections.abc import Iterator, Mapping

from report import Report

WIDTH, HEIGHT = 300, 250
LEFT, RIGHT, TOP, BOTTOM = 55, 275, 40, 200
COLOURS = ["#0969da", "#bc4c00"]
Curves = dict[str, dict[int, float]]


def text(x: float, y: float, content: object, anchor: str = "middle", colour: str = "#222") -> str:
    place = f'x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}"'
    return f'<text {place} fill="{colour}">{content}</text>'


def grid_step(highest: float) -> float:
    """Returns the smallest round step of which four reach `highest`."""
    power = 10.0 ** math.floor(math.log10(highest / 4))
    return next(step * power for step in (1, 2, 2.5, 5, 10) if 4 * step * power >= highest)


def panel(title: str, unit: str, curves: Curves, is_logarithmic: bool) -> Iterator[str]:
    """The vertical axis begins at zero."""
    sizes = sorted({size for curve in curves.values() for size in curve})
    places = {size: math.log(size) if is_logarithmic else size for size in sizes}
    first, span = places[sizes[0]], places[sizes[-1]] - places[sizes[0]] or 1
    x = {size: LEFT + (RIGHT - LEFT) * (place - first) / span for size, place in places.items()}
    step = grid_step(max(value for curve in curves.values() for value in curve.values()))

    def y(value: float) -> float:
        return BOTTOM - (BOTTOM - TOP) * value / (4 * step)

    yield text(WIDTH / 2, 20, title)
    yield text((LEFT + RIGHT) / 2, BOTTOM + 38, unit)
    for value in (number * step for number in range(5)):
        yield f'<path d="M{LEFT} {y(value):.0f}H{RIGHT}" stroke="#ddd"/>'
        yield text(LEFT - 8, y(value) + 4, f"{value:,g}", "end")
    for size in sizes:
        yield text(x[size], BOTTOM + 18, f"{size:,}")
    for (name, curve), colour in zip(curves.items(), COLOURS, strict=False):
        points = [(x[size], y(value)) for size, value in sorted(curve.items())]
        path = " ".join(f"{across:.0f},{down:.0f}" for across, down in points)
        yield f'<polyline points="{path}" fill="none" stroke="{colour}" stroke-width="2"/>'
        for across, down in points:
            yield f'<circle cx="{across:.0f}" cy="{down:.0f}" r="3" fill="{colour}"/>'
        if len(curves) > 1:
            yield text(points[-1][0], points[-1][1] - 8, name, "end", colour)


def panels(reports: Mapping[str, Report]) -> Iterator[Iterator[str]]:
    if report := reports.get("tablets"):
        curves = {load: report.series(load, "micros") for load in ("put", "get")}
        yield panel("Processor time of a request, in µs", "tablets of the cluster", curves, True)
    if report := reports.get("transactions"):
        shares = {n: micros / n for n, micros in report.series("transaction", "micros").items()}
        title = "Processor time for each tablet, in µs"
        yield panel(title, "tablets of a transaction", {"transaction": shares}, True)
    if report := reports.get("nodes"):
        curves = {"put": report.series("put", "perSecond")}
        yield panel("Puts per second", "nodes with equal quotas", curves, False)


def svg(reports: Mapping[str, Report]) -> str:
    drawn = list(panels(reports))
    size = f'viewBox="0 0 {WIDTH * len(drawn)} {HEIGHT}"'
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">',
        '<rect width="100%" height="100%" fill="#fff"/>',
    ]
    for number, elements in enumerate(drawn):
        lines += [f'<g transform="translate({number * WIDTH})">', *elements, "</g>"]
    return "\n".join([*lines, "</svg>", ""])
