"""The results of rows, and their Markdown tables."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from statistics import median

from measure import Cost

PROOFS = "Proofs"
"""This table has a line for each circuit, and a column for each feature."""
OURS, BASELINE, PEER = "zkpnet", "baseline", "peer"
NOT_MEASURED, FAILED = "not measured", "failed"
COLUMNS = ["feature", "input", "time", "wall time", "peak memory", "over baseline", "beside", "its time", "ratio", "rounds"]


def duration(seconds: float) -> str:
    unit, factor = ("s", 1.0) if seconds >= 0.1 else ("ms", 1e3) if abs(seconds) >= 1e-4 else ("µs", 1e6)
    return f"{figure(seconds * factor)} {unit}"


def figure(number: float) -> str:
    return f"{number:.2f}" if number < 2 else f"{number:.1f}" if number < 20 else f"{number:,.0f}"


@dataclass(frozen=True)
class Result:
    table: str
    feature: str
    input: str
    peer: str
    rounds: dict[str, list[Cost]]
    """By side."""
    gaps: dict[str, str]
    """Why a side has no rounds."""

    @staticmethod
    def read(line: str) -> "Result":
        fields = json.loads(line)
        rounds = {side: [Cost(**cost) for cost in costs] for side, costs in fields.pop("rounds").items()}
        return Result(rounds=rounds, **fields)

    def ratios(self, side: str) -> list[float]:
        pairs = zip(self.rounds.get(OURS, []), self.rounds.get(side, []), strict=False)
        return [ours.seconds / other.seconds for ours, other in pairs]

    def time(self, side: str) -> str:
        return self.gaps.get(side) or duration(median(cost.seconds for cost in self.rounds[side]))

    def peak(self, side: str) -> str:
        mib = max((cost.peak_mib for cost in self.rounds.get(side, [])), default=0)
        return f"{mib:,.0f} MiB" if mib else ""

    def ratio(self, side: str) -> str:
        return figure(median(self.ratios(side))) if self.ratios(side) else ""

    def over_baseline(self) -> str:
        """The range of the rounds shows the noise."""
        ratios = self.ratios(BASELINE)
        spread = f" ({figure(min(ratios))}–{figure(max(ratios))})" if len(ratios) > 1 else ""
        return self.gaps.get(BASELINE) or self.ratio(BASELINE) + spread

    def cells(self) -> list[str]:
        ours = self.rounds.get(OURS, [])
        wall = duration(median(cost.wall_seconds for cost in ours)) if ours else ""
        own = [self.feature, self.input, self.time(OURS), wall, self.peak(OURS), self.over_baseline()]
        return [*own, self.peer, self.time(PEER) if ours else "", self.ratio(PEER), str(len(ours) or "")]


def line(cells: list[str]) -> str:
    return f"| {' | '.join(cells)} |"


def markdown(title: str, head: list[str], rows: list[list[str]]) -> str:
    """Empty columns are left out."""
    columns = [column for column in zip(head, *rows, strict=True) if any(column[1:])]
    first, *others = (line(list(cells)) for cells in zip(*columns, strict=True))
    return "\n".join([f"### {title}", "", first, "|---" * len(columns) + "|", *others])


def summary(results: list[Result], side: str, statistic: Callable[[list[float]], float]) -> dict[str, float]:
    """For each feature, a statistic over the circuits' ratios."""
    ratios: dict[str, list[float]] = {}
    for result in results:
        if result.table == PROOFS and result.ratios(side):
            ratios.setdefault(result.feature, []).append(median(result.ratios(side)))
    return {feature: statistic(values) for feature, values in ratios.items()}


def by_circuit(results: list[Result]) -> list[str]:
    features = list(dict.fromkeys(result.feature for result in results))
    circuits: dict[str, dict[str, Result]] = {}
    for result in results:
        circuits.setdefault(result.input, {})[result.feature] = result

    def table(title: str, cell: Callable[[Result], str], of_peer: Callable[[Result], str], side: str = "") -> str:
        rows = []
        for name, found in circuits.items():
            peer = of_peer(max(found.values(), key=lambda result: len(result.ratios(PEER))))
            rows.append([name, peer, *(cell(found[feature]) if feature in found else "" for feature in features)])
        for name, figures in (("median", summary(results, side, median)), ("worst case", summary(results, side, max))):
            if figures:
                cells = (figure(figures[feature]) if feature in figures else "" for feature in features)
                rows.append([f"**{name}**", "", *cells])
        return markdown(f"{PROOFS}: {title}", ["circuit, constraints", results[0].peer, *features], rows)

    def measured(cell: Callable[[Result], str]) -> Callable[[Result], str]:
        return lambda result: "" if result.gaps.get(OURS) == NOT_MEASURED else cell(result)

    tables = [
        table("CPU time", measured(lambda result: result.time(OURS)), lambda result: result.time(PEER)),
        table("peak memory", lambda result: result.peak(OURS), lambda result: result.peak(PEER)),
    ]
    if summary(results, PEER, max):
        tables.append(table(f"CPU time over {results[0].peer}", lambda result: result.ratio(PEER), lambda _: "", PEER))
    if summary(results, BASELINE, max):
        tables.append(table("CPU time over the baseline", measured(Result.over_baseline), lambda _: "", BASELINE))
    return tables


def tables(results: list[Result]) -> str:
    parts = []
    for name in dict.fromkeys(result.table for result in results):
        found = [result for result in results if result.table == name]
        features = [result.feature for result in found]
        rows = [result.cells() for result in sorted(found, key=lambda result: features.index(result.feature))]
        parts += by_circuit(found) if name == PROOFS else [markdown(name, COLUMNS, rows)]
    return "\n\n".join(parts)
