"""The results as Markdown tables."""

from collections.abc import Callable
from functools import partial
from statistics import median

from results import OLDER, SIDE_BY_SIDE_MAX, Measured, Results, task_with


def spread(figures: list[float], unit: str = "") -> str:
    return f"{median(figures):.2f}{unit} ({min(figures):.2f}–{max(figures):.2f})"


def cost(prover: str, baseline: str, circuit: Measured) -> str:
    if prover not in circuit.rounds:
        return ""
    seconds, peak = [cost.seconds for cost in circuit.rounds[prover]], f"{circuit.peak_mib(prover):,.0f} MiB"
    if prover == baseline:
        return f"{spread(seconds, ' s')}, {peak}"
    return f"{spread(circuit.ratios(prover, baseline))}, {median(seconds):.2f} s, {peak}"


def over_older(prover: str, circuit: Measured) -> str:
    older = OLDER + prover
    if older not in circuit.rounds:
        return ""
    return f"{spread(circuit.ratios(prover, older))}, peak {circuit.peak_mib(prover) / circuit.peak_mib(older):.2f}"


def first_task(kind: str, circuit: Measured) -> str:
    if kind not in circuit.starts or (first := circuit.starts[kind].first_task_seconds) is None:
        return ""
    warm = median(cost.seconds for cost in circuit.rounds[task_with(kind)])
    return f"{first / warm:.2f}"


def latency(kind: str, circuit: Measured) -> str:
    tasks = circuit.rounds.get(task_with(kind), [])
    ratios = [task.wall_seconds / task.seconds for task in tasks if task.wall_seconds is not None]
    return f"{median(ratios):.2f}" if ratios else ""


def estimate(kind: str, circuit: Measured) -> str:
    if kind not in circuit.starts:
        return ""
    return f"{circuit.starts[kind].estimate_mib / circuit.peak_mib(task_with(kind)):.2f}"


def markdown(head: list[str], rows: list[list[str]]) -> str:
    filled = [row for row in rows if any(row[1:])]
    return "\n".join(f"| {' | '.join(row)} |" for row in [head, ["---"] * len(head), *filled])


def details(results: Results, names: list[str]) -> str:
    baseline, circuits = results.baseline, [results.circuits[name] for name in names]
    kinds = dict.fromkeys(kind for circuit in circuits for kind in circuit.starts)
    cells: dict[str, Callable[[Measured], str]] = {
        "constraints": lambda circuit: f"{circuit.constraints:,}" if circuit.constraints else "",
        "a task begins with": lambda circuit: circuit.task_input,
        "rounds": lambda circuit: str(len(circuit.rounds[baseline])),
        **{prover: partial(cost, prover, baseline) for prover in results.provers()},
        **{f"{prover}, over the older one": partial(over_older, prover) for prover in results.provers()},
        **{f"first task over a warm one, {kind}": partial(first_task, kind) for kind in kinds},
        **{f"a warm task's wall time over its CPU time, {kind}": partial(latency, kind) for kind in kinds},
        **{f"memory estimate over the worker's peak, {kind}": partial(estimate, kind) for kind in kinds},
    }
    rows = [[name, *map(cell, circuits)] for name, cell in cells.items()]
    return markdown([f"CPU time over {baseline}, and peak memory", *names], rows)


def summary(results: Results) -> str:
    baseline, provers = results.baseline, results.provers()
    ratios = {prover: results.medians(prover, baseline) for prover in provers if prover != baseline}
    ratios |= {f"{prover}, over the older one": results.medians(prover, OLDER + prover) for prover in provers}
    rows = []
    for name, medians in ratios.items():
        if medians:
            worst, circuit = max((ratio, circuit) for circuit, ratio in medians.items())
            rows.append([name, str(len(medians)), f"{median(medians.values()):.2f}", f"{worst:.2f} ({circuit})"])
    return markdown([f"CPU time over {baseline}", "circuits", "median", "worst case"], rows)


def tables(results: Results) -> str:
    names, step = list(results.circuits), SIDE_BY_SIDE_MAX
    parts = [details(results, names[first : first + step]) for first in range(0, len(names), step)]
    if len(names) > 1:
        parts.append(summary(results))
    return "\n\n".join(parts)
