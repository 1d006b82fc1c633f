"""Long-running programs that call a library or a client.

A caller starts in a circuit's folder, and prints one line when it is ready. It then reads the name of a
call from each line, and responds with one line of JSON: a verdict, or a proof and its public signals.
"""

import json
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from circuits import HERE, Circuit
from measure import CALLER_ENVIRONMENT, Cost, Words, installed, require, watched, when_idle


def in_python(*words: str | Path) -> Words:
    return [sys.executable, "-B", HERE / "caller.py", *words]


def in_node(*words: str | Path) -> Words:
    return [installed("node"), HERE / "caller.cjs", *words]


def family(pid: int) -> list[int]:
    """A process and all of its descendants."""
    found = [pid]
    for children in Path(f"/proc/{pid}/task").glob("*/children"):
        with suppress(OSError):
            found += [member for child in children.read_text().split() for member in family(int(child))]
    return found


class Caller:
    """It runs until its group of rows ends. The CPU time of `nodes` counts too."""

    def __init__(self, circuit: Circuit, words: Words, nodes: Callable[[], list[int]] = list) -> None:
        self.circuit, self.nodes = circuit, nodes
        self.warm: set[str] = set()
        pipe = subprocess.PIPE
        self.process = subprocess.Popen(words, cwd=circuit.folder, env=CALLER_ENVIRONMENT, stdin=pipe, stdout=pipe, text=True)
        circuit.bench.stack.callback(self.stop)
        self.response()
        when_idle(self.pids)

    def stop(self) -> None:
        # A caller ends with its input. Killing it at once would leave its browser running.
        with suppress(subprocess.TimeoutExpired, ValueError):
            self.process.communicate(timeout=60)
        self.process.kill()

    def pids(self) -> list[int]:
        return family(self.process.pid) + self.nodes()

    def response(self) -> str:
        line: str = self.process.stdout.readline() if self.process.stdout else ""
        require(bool(line), f"{self.process.args!r} has failed")
        return line

    def call(self, name: str) -> Any:
        print(name, file=self.process.stdin, flush=True)
        return json.loads(self.response())

    def turn(self, name: str, warm_up_calls: int = 1, calls: int = 1) -> Cost:
        if name not in self.warm:
            # The calls of one caller share the key and its tables.
            watched(self.pids, lambda: [self.call(name) for _ in range(1 if self.warm else warm_up_calls)])
            self.warm.add(name)
        cost, results = watched(self.pids, lambda: [self.call(name) for _ in range(calls)])
        for result in results:
            if isinstance(result, bool):
                require(result, "a valid proof was refused")
            else:
                self.circuit.check(*result)
        return cost / calls
