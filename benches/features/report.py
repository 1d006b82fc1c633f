"""The results of rows, and their Markdown tables."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from statistics import median

from measure import Cost

PROOFS = "Proofs"
"""This table has a line for each circuit, and a column for each feature."""
OURS, BASELINE, PEER = "zkpnet", "baseline", "peer"
SNARKRS, WARM_SNARKRS = "snarkrs", "warm snarkrs"
FASTER = "the faster peer"
"""In a ratio, it stands for the row's peer with the lowest median."""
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
    curve: str = ""
    processor: str = ""

    @staticmethod
    def read(line: str) -> "Result":
        fields = json.loads(line)
        rounds = {side: [Cost(**cost) for cost in costs] for side, costs in fields.pop("rounds").items()}
        return Result(rounds=rounds, **fields)

    def peers(self) -> list[str]:
        return [side for side in (*self.rounds, *self.gaps) if side not in (OURS, BASELINE)]

    def ratios(self, side: str, of: str = OURS) -> list[float]:
        peers = self.peers()
        # A peer that was not measured might have been the faster one.
        if side == FASTER and len(peers) > 1 and not self.gaps.keys() & peers:
            side = min(peers, key=lambda peer: median(cost.seconds for cost in self.rounds[peer]))
        pairs = zip(self.rounds.get(of, []), self.rounds.get(side, []), strict=False)
        return [own.seconds / other.seconds for own, other in pairs]

    def time(self, side: str) -> str:
        return self.gaps.get(side) or duration(median(cost.seconds for cost in self.rounds[side]))

    def peak(self, side: str) -> str:
        mib = max((cost.peak_mib for cost in self.rounds.get(side, [])), default=0)
        return f"{mib:,.0f} MiB" if mib else ""

    def ratio(self, side: str, of: str = OURS) -> str:
        return figure(median(self.ratios(side, of))) if self.ratios(side, of) else ""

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


@dataclass(frozen=True)
class Column:
    """One side of the proofs: a peer, or zkpnet in one feature."""

    side: str
    results: dict[str, Result]
    """By circuit."""

    def ratios(self, over: str) -> list[float]:
        """One for each circuit that has both sides."""
        return [median(ratios) for result in self.results.values() if (ratios := result.ratios(over, self.side))]


def columns_of(proofs: list[Result]) -> dict[str, Column]:
    """By heading, with the peers first."""
    columns: dict[str, Column] = {}
    # A circuit's rows repeat their peers. The one with the most rounds comes last, and stays.
    for result in sorted(proofs, key=lambda result: len(result.ratios(PEER))):
        for side in result.peers():
            columns.setdefault(result.peer if side == PEER else side, Column(side, {})).results[result.input] = result
    columns = dict(sorted(columns.items(), key=lambda item: (item[1].side != PEER, item[0])))
    for result in proofs:
        columns.setdefault(result.feature, Column(OURS, {})).results[result.input] = result
    return columns


def by_circuit(name: str, results: list[Result]) -> list[str]:
    columns = columns_of(results)
    ours = {heading: column for heading, column in columns.items() if column.side == OURS}

    def table(title: str, shown: dict[str, Column], cell: Callable[[Result, str], str], over: str = "") -> str:
        rows = []
        for circuit in dict.fromkeys(result.input for result in results):
            cells = (cell(column.results[circuit], column.side) if circuit in column.results else "" for column in shown.values())
            rows.append([circuit, *cells])
        if over:
            ratios = [column.ratios(over) for column in shown.values()]
            rows.append(["**median**", *(figure(median(values)) if values else "" for values in ratios)])
            rows.append(["**worst case**", *(figure(max(values)) if values else "" for values in ratios)])
        return markdown(f"{name}: {title}", ["circuit, constraints", *shown], rows)

    def measured(cell: Callable[[Result, str], str]) -> Callable[[Result, str], str]:
        return lambda result, side: "" if side == OURS and result.gaps.get(OURS) == NOT_MEASURED else cell(result, side)

    def is_compared(side: str) -> bool:
        return any(result.ratios(side) for result in results)

    tables = [table("CPU time", columns, measured(Result.time)), table("peak memory", columns, Result.peak)]
    if is_compared(PEER):
        others = {heading: column for heading, column in columns.items() if column.side != PEER}
        tables.append(table(f"CPU time over {results[0].peer}", others, lambda result, side: result.ratio(PEER, side), PEER))
    if is_compared(FASTER):
        tables.append(table(f"CPU time over {FASTER}", ours, lambda result, _: result.ratio(FASTER), FASTER))
    if is_compared(BASELINE):
        tables.append(table("CPU time over the baseline", ours, measured(lambda result, _: result.over_baseline()), BASELINE))
    return tables


def tables(results: list[Result]) -> str:
    parts = []
    for name, curve in dict.fromkeys((result.table, result.curve) for result in results):
        found = [result for result in results if (result.table, result.curve) == (name, curve)]
        features = [result.feature for result in found]
        rows = [result.cells() for result in sorted(found, key=lambda result: features.index(result.feature))]
        parts += by_circuit(f"{name} on {curve}" if curve else name, found) if name == PROOFS else [markdown(name, COLUMNS, rows)]
    return "\n\n".join(parts)
