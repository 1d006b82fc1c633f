"""The raw results of a comparison, and their JSON files."""

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import median

FIRST_FULLPROVE = "zkpnet groth16 fullprove, first run ever"
SECOND_FULLPROVE = "zkpnet groth16 fullprove, second run"
OLDER = "older "
"""What the names of an older zkpnet's rows begin with."""
SIDE_BY_SIDE_MAX = 4
"""More circuits than this do not fit the width of a page."""


@dataclass(frozen=True)
class Cost:
    seconds: float
    """CPU time of all threads."""
    peak_mib: float
    wall_seconds: float | None = None
    """Only tasks and browsers have it, and older files of results lack it."""


@dataclass(frozen=True)
class Start:
    """What a cluster shows before the rounds."""

    first_task_seconds: float | None
    """None without restarts."""
    estimate_mib: int


@dataclass(frozen=True)
class Measured:
    """The results for one circuit."""

    constraints: int | None
    """The service counts them. None if it does not take the circuit."""
    task_input: str
    rounds: dict[str, list[Cost]]
    """By prover."""
    starts: dict[str, Start]
    """By the kind of key."""

    def ratios(self, prover: str, baseline: str) -> list[float]:
        pairs = zip(self.rounds[prover], self.rounds[baseline], strict=True)
        return [own.seconds / other.seconds for own, other in pairs]

    def peak_mib(self, prover: str) -> float:
        return max(cost.peak_mib for cost in self.rounds[prover])


@dataclass(frozen=True)
class Results:
    baseline: str
    setup: list[str]
    """The processor, and each program's version."""
    circuits: dict[str, Measured]

    def provers(self) -> list[str]:
        return list(dict.fromkeys(name for circuit in self.circuits.values() for name in circuit.rounds))

    def medians(self, prover: str, baseline: str) -> dict[str, float]:
        """The median of the rounds' ratios, for each circuit that both provers ran on."""
        return {
            name: median(circuit.ratios(prover, baseline))
            for name, circuit in self.circuits.items()
            if prover in circuit.rounds and baseline in circuit.rounds
        }


def task_with(kind_of_key: str) -> str:
    """The name of a cluster among the provers."""
    return f"zkpnet, warm task, {kind_of_key}"


def command_with(kind_of_key: str) -> str:
    """The name of the offline command among the provers."""
    return f"zkpnet groth16 prove, {kind_of_key}"


def save(results: Results, file: Path) -> None:
    file.write_text(json.dumps(asdict(results), indent=1) + "\n")


def load(file: Path) -> Results:
    try:
        content = json.loads(file.read_text())
        circuits = {
            name: Measured(
                circuit["constraints"],
                circuit["task_input"],
                {prover: [Cost(**cost) for cost in costs] for prover, costs in circuit["rounds"].items()},
                {kind: Start(**start) for kind, start in circuit["starts"].items()},
            )
            for name, circuit in content["circuits"].items()
        }
        return Results(content["baseline"], content["setup"], circuits)
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        raise SystemExit(f"{file} has no results of this benchmark: {error!r}") from error


def joined(runs: Sequence[Results]) -> Results:
    """The circuits of several runs, side by side."""
    circuits: dict[str, Measured] = {}
    for run in runs:
        if run.baseline != runs[0].baseline:
            raise SystemExit(f"the baselines differ: {runs[0].baseline} and {run.baseline}")
        if repeated := circuits.keys() & run.circuits.keys():
            raise SystemExit(f"several files have results for {', '.join(sorted(repeated))}")
        circuits |= run.circuits
    return Results(runs[0].baseline, list(dict.fromkeys(line for run in runs for line in run.setup)), circuits)
