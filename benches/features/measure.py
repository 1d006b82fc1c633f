"""What a row is, and how the cost of a command or of running processes is measured."""

import hashlib
import os
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import TypeVar

INSTRUCTIONS = {name: value for name, value in os.environ.items() if name == "ZKPNET_PROVER__INSTRUCTIONS"}
# Only the rows of gpu.py get a card.
ENVIRONMENT = {"PATH": os.environ.get("PATH", ""), "CUDA_VISIBLE_DEVICES": "", **INSTRUCTIONS}
# The keys of a benchmark may come without a ceremony. A node would refuse this variable.
CALLER_ENVIRONMENT = ENVIRONMENT | {"ZKPNET_ALLOW_TEST_KEY": "1"}
GNU_TIME = shutil.which("time")
PATIENCE_SECONDS = 600
POLL_SECONDS = 0.02
IDLE_SHARE = 0.05
SERIAL_RUNS = 7

Words = Sequence[str | Path]
Check = Callable[[Path], object]
Result = TypeVar("Result")


class Missing(Exception):
    """A side cannot be measured, because this program or file is not there."""


class Failure(Exception):
    """A side has failed, or its result is wrong."""


@dataclass(frozen=True)
class Cost:
    seconds: float
    """CPU time of all processes and threads."""
    wall_seconds: float
    peak_mib: float = 0
    """Of the process that used the most CPU time, or 0 if it is unknown."""

    def __add__(self, other: "Cost") -> "Cost":
        """Both ran at the same time."""
        busier = self if self.seconds > other.seconds else other
        return Cost(self.seconds + other.seconds, max(self.wall_seconds, other.wall_seconds), busier.peak_mib)

    def __truediv__(self, count: int) -> "Cost":
        return Cost(self.seconds / count, self.wall_seconds / count, self.peak_mib)


@dataclass(frozen=True)
class Peer:
    """Another program, or a floor. Rows that share one object share its turns."""

    name: str
    turn: Callable[[], Cost]


@dataclass(frozen=True)
class Row:
    """A turn sets up what it needs, measures, and checks the result. So an unselected row costs nothing."""

    table: str
    feature: str
    input: str
    turn: Callable[[Path], Cost]
    """It gets the program: zkpnet, or the baseline."""
    peer: Peer
    other_peers: tuple[Peer, ...] = ()
    """Each is a side under its own name."""
    curve: str = ""
    """A table of proofs is for one curve."""


def require(is_right: bool, otherwise: str) -> None:
    if not is_right:
        raise Failure(otherwise)


def existing(path: Path) -> Path:
    if not path.exists():
        raise Missing(path.name)
    return path


def installed(program: str) -> Path:
    path = shutil.which(program)
    if path is None:
        raise Missing(program)
    return Path(path).absolute()


def cpu_seconds(pid: int) -> float:
    # This is the clock of `clock_getcpuclockid`, which Python lacks. /proc only has steps of 10 ms.
    return time.clock_gettime(~pid << 3 | 2)


def cost_of(words: Words, folder: Path, **variables: str) -> Cost:
    """Runs a program with this folder as its home. Its output goes to the files `stdout` and `stderr` there."""
    environment = CALLER_ENVIRONMENT | {"HOME": str(folder)} | variables
    # A child's peak begins at its parent's, and this script needs more than a small prover.
    parent = [GNU_TIME, "-f", "%M", "-o", "peak"] if GNU_TIME else []
    with (folder / "stdout").open("w+", errors="replace") as output, (folder / "stderr").open("w+", errors="replace") as log:
        begin = time.monotonic()
        process = subprocess.Popen([*parent, *words], cwd=folder, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=log)
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        wall_seconds = time.monotonic() - begin
        overhead = cpu_seconds(process.pid) if GNU_TIME else 0
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode != 0:
            output.seek(0)
            log.seek(0)
            raise Failure(f"{' '.join(map(str, words))} failed:\n{output.read(2000)}{log.read()[-2000:]}")
    peak_kib = int((folder / "peak").read_text()) if GNU_TIME else 0
    return Cost(usage.ru_utime + usage.ru_stime - overhead, wall_seconds, peak_kib / 1024)


def run(words: Words, folder: Path, **variables: str) -> str:
    cost_of(words, folder, **variables)
    return (folder / "stdout").read_text()


def command(words: Words, check: Check, **variables: str) -> Cost:
    """Runs a program in a new folder, and so with an empty cache. `check` gets that folder."""
    with tempfile.TemporaryDirectory() as folder:
        cost = cost_of(words, Path(folder), **variables)
        check(Path(folder))
    return cost


def used(pids: list[int]) -> dict[int, float]:
    seconds = {}
    for pid in pids:
        with suppress(OSError):
            seconds[pid] = cpu_seconds(pid)
    return seconds


def runnable_threads(pids: list[int]) -> set[Path]:
    found = set()
    for pid in pids:
        with suppress(OSError):
            found |= {file for file in Path(f"/proc/{pid}/task").glob("*/stat") if b") R " in file.read_bytes()}
    return found


def when_idle(pids: Callable[[], list[int]]) -> dict[int, float]:
    """Each process's CPU time, once all rest. Work after a response, such as compiling, must count too."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    seconds, threads = used(pids()), runnable_threads(pids())
    while time.monotonic() < deadline:
        time.sleep(POLL_SECONDS)
        before, seconds = seconds, seconds | used(pids())
        busiest = max(now - before.get(pid, 0) for pid, now in seconds.items())
        # On a busy machine, a thread with work may get no CPU time at all. It then stays runnable.
        earlier, threads = threads, runnable_threads(pids())
        if busiest < IDLE_SHARE * POLL_SECONDS and not earlier & threads:
            return seconds
    raise Failure("the processes do not become idle")


def watched(pids: Callable[[], list[int]], work: Callable[[], Result]) -> tuple[Cost, Result]:
    """What these running processes spend on the work."""
    before = used(pids())
    begin = time.monotonic()
    result = work()
    wall_seconds = time.monotonic() - begin
    spent = {pid: seconds - before.get(pid, 0) for pid, seconds in when_idle(pids).items()}
    status = Path(f"/proc/{max(spent, key=spent.__getitem__)}/status").read_text()
    return Cost(sum(spent.values()), wall_seconds, int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) / 1024), result


def floor(name: str, prepare: Callable[[], Result], work: Callable[[Result], object]) -> Peer:
    """Work that this script does itself."""

    def turn() -> Cost:
        prepared = prepare()
        begin = time.process_time()
        work(prepared)
        seconds = time.process_time() - begin
        return Cost(seconds, seconds)

    return Peer(name, turn)


def digest(file: Path) -> str:
    with file.open("rb") as content:
        return hashlib.file_digest(content, "sha256").hexdigest()


def hashing(files: Callable[[], Words]) -> Peer:
    return floor("SHA-256 of the files", files, lambda all_files: [digest(Path(file)) for file in all_files])


def serial_part(wall_seconds_on: Callable[[int], float]) -> Cost:
    """The wall time that more threads cannot shorten. By Amdahl's law, it is 2·T2 − T1."""
    runs = [[wall_seconds_on(threads) for threads in (1, 2)] for _ in range(SERIAL_RUNS)]
    one, two = map(median, zip(*runs, strict=True))
    return Cost(2 * two - one, 2 * two - one)
