"""The results of a part: its rows, and the bounds and aims that they meet."""

from dataclasses import dataclass, field
from typing import Any, Literal

Row = dict[str, Any]
HEADINGS = {
    "perSecond": "ops/s",
    "micros": "us/op",
    "messages": "messages/op",
    "bytes": "bytes/op",
    "clientMicros": "client us/op",
    "nodeCores": "node cores",
    "quotaUsed": "quota used",
    "steadyAfter": "steady after s",
    "putP50Millis": "put p50 ms",
    "putP99Millis": "put p99 ms",
    "putsFailed": "puts failed",
    "newLeaders": "new leaders",
}


@dataclass(frozen=True)
class Check:
    """A figure with its limit. Only a missed bound fails the run."""

    kind: Literal["bound", "aim"]
    name: str
    value: float
    relation: Literal["at most", "at least"]
    limit: float

    @property
    def holds(self) -> bool:
        return self.value <= self.limit if self.relation == "at most" else self.value >= self.limit

    def __str__(self) -> str:
        verdict = "ok" if self.holds else "MISSED" if self.kind == "bound" else "missed"
        limit = f"{self.kind}: {self.relation} {self.limit:g}"
        return f"{verdict:7}{self.name}: {round(self.value, 2):g} ({limit})"


@dataclass
class Report:
    """`unit` names the size of the rows."""

    unit: str
    rows: list[Row]
    checks: list[Check] = field(default_factory=list)

    def series(self, load: str, figure: str) -> dict[int, float]:
        """Returns a figure of a load for each size."""
        return {row["size"]: row[figure] for row in self.rows if row["load"] == load}

    def ratio(self, load: str, figure: str, size: int, base: int) -> float | None:
        """Returns None unless the run has both sizes."""
        figures = self.series(load, figure)
        return figures[size] / figures[base] if {size, base} <= set(figures) else None

    def check(
        self,
        name: str,
        value: float | None,
        relation: Literal["at most", "at least"],
        *,
        bound: float | None = None,
        aim: float | None = None,
    ) -> None:
        if value is not None and bound is not None:
            self.checks.append(Check("bound", name, value, relation, bound))
        if value is not None and aim is not None:
            self.checks.append(Check("aim", name, value, relation, aim))

    def json(self) -> dict[str, Any]:
        checks = [vars(check) | {"holds": check.holds} for check in self.checks]
        return {"unit": self.unit, "rows": self.rows, "checks": checks}

    def __str__(self) -> str:
        names = list(dict.fromkeys(name for row in self.rows for name in row))
        table = [[(HEADINGS | {"size": self.unit}).get(name, name) for name in names]]
        table += [["-" if row.get(n) is None else str(row[n]) for n in names] for row in self.rows]
        widths = [max(map(len, column)) for column in zip(*table, strict=True)]
        lines = ["  ".join(map(str.rjust, cells, widths)) for cells in table]
        return "\n".join([*lines, *map(str, self.checks)])
