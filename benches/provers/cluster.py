"""A coordinator and a worker on loopback, with default settings, and what their tasks cost."""

import json
import re
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, TypeVar

from programs import ENVIRONMENT, INSTRUCTIONS, run
from results import Cost

CIRCUIT = "measured"
HOST = "127.0.0.1"
PATIENCE_SECONDS = 300
POLL_SECONDS = 0.2
IDLE_SHARE = 0.05
PUBLIC_SIGNALS_DEFAULT = 2048
PUBLIC_SIGNALS_MAX = 8192

Found = TypeVar("Found")


class Cluster:
    """The processes keep their data in `home`, also across a restart."""

    def __init__(self, zkpnet: str, home: Path, ports: dict[str, int], public_signals: int) -> None:
        self.zkpnet, self.home, self.ports = zkpnet, home, ports
        self.public_signals = public_signals
        self.server = f"http://{HOST}:{ports['http']}"
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def ask(self, *words: str | Path) -> Any:
        return json.loads(run([self.zkpnet, *words, "--server", self.server, "--output", "json"], self.home))

    def start_coordinator(self) -> None:
        http, grpc, raft = (self.ports[name] for name in ("http", "grpc", "raft"))
        settings = {
            "COORDINATOR__ID": "coordinator",
            "RAFT__BOOTSTRAP": "true",
            "RAFT__HOST": HOST,
            "RAFT__RAFT_PORT": str(raft),
            "RAFT__ADVERTISE_ADDRESS": f"{HOST}:{raft}",
            "GRPC__HOST": HOST,
            "GRPC__PORT": str(grpc),
        }
        if self.public_signals > PUBLIC_SIGNALS_DEFAULT:
            settings["TASKS__PUBLIC_SIGNALS_MAX"] = str(self.public_signals)
        self.start("coordinator", http, settings)

    def start_worker(self, **settings: str) -> None:
        own = {"WORKER__ID": "worker", "WORKER__COORDINATOR_ADDRESS": f"{HOST}:{self.ports['grpc']}"}
        self.start("worker", self.ports["worker"], own | settings)

    def start(self, role: str, port: int, settings: dict[str, str]) -> None:
        common = {"HTTP__HOST": HOST, "HTTP__PORT": str(port), "STORAGE__DATA_DIR": str(self.home / role)}
        environment = {f"ZKPNET_{name}": value for name, value in (common | settings).items()}
        environment |= {"HOME": str(self.home), **INSTRUCTIONS}
        with (self.home / f"{role}.log").open("w") as log:
            self.processes[role] = subprocess.Popen([self.zkpnet, role], env=environment, stdout=log, stderr=log)
        check = [self.zkpnet, "healthcheck", "--ready", "--server", f"http://{HOST}:{port}"]
        self.wait_for(
            f"the {role} to start",
            lambda: subprocess.run(check, env=ENVIRONMENT, capture_output=True, check=False).returncode == 0,
        )

    def stop(self, *roles: str) -> None:
        for role in roles:
            if process := self.processes.pop(role, None):
                process.terminate()
                process.wait()

    def wait_for(self, what: str, look: Callable[[], Found | None]) -> Found:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not (found := look()):
            if time.monotonic() > deadline or any(it.poll() is not None for it in self.processes.values()):
                logs = "".join((self.home / f"{role}.log").read_text() for role in self.processes)
                raise SystemExit(f"gave up waiting for {what}:\n{logs}")
            time.sleep(POLL_SECONDS)
        return found

    def seconds(self) -> float:
        """The CPU time of both processes."""
        # This is the clock of `clock_getcpuclockid`, which Python lacks. /proc only has steps of 10 ms.
        return sum(time.clock_gettime(~process.pid << 3 | 2) for process in self.processes.values())

    def is_idle(self) -> bool:
        before = self.seconds()
        time.sleep(POLL_SECONDS)
        return self.seconds() - before < IDLE_SHARE * POLL_SECONDS

    def add(self, files: list[Path], check_inputs: str | None) -> int:
        """Adds the circuit, and returns the number of its constraints."""
        options = ["--allow-test-key", *(["--check-inputs", check_inputs] if check_inputs else [])]
        return int(self.ask("circuit", "add", "--name", CIRCUIT, *options, *files)["constraints"])

    def estimate_and_prove(self, inputs: Path) -> int:
        """Starts the worker with its first task, and returns the scheduler's memory estimate in MiB."""
        # The API names the estimate only while a task waits for a larger worker.
        self.start_worker(PROVER__CIRCUIT_MEMORY_BYTES_MAX="1MiB")
        task = self.ask("task", "prove", CIRCUIT, inputs)["task_id"]
        estimate = self.wait_for(
            "the scheduler's memory estimate",
            lambda: re.search(r"a worker with (\d+) MiB", json.dumps(self.ask("task", "explain", task))),
        )
        self.stop("worker")
        self.start_worker()
        self.ask("task", "get", task, "--wait", "1h")
        return int(estimate[1])

    def restart(self) -> None:
        self.stop("worker", "coordinator")
        self.start_coordinator()
        self.start_worker()
        # What is left of the start must not count towards the next task.
        self.wait_for("the cluster to become idle", self.is_idle)

    def warm_up(self, inputs: Path, tasks: int) -> None:
        """Runs so many tasks, and waits until the worker has made the tables that they earn."""
        for _ in range(tasks):
            self.ask("task", "prove", CIRCUIT, inputs, "--wait", "1h")
        self.wait_for("the cluster to become idle", self.is_idle)

    def task(self, inputs: Path, folder: Path) -> Cost:
        """Proves to `proof.json` and `public.json` in the folder. The peak is the worker's since its start."""
        before, begin = self.seconds(), time.monotonic()
        task = self.ask("task", "prove", CIRCUIT, inputs, "--wait", "1h")
        seconds, wall_seconds = self.seconds() - before, time.monotonic() - begin
        for name, content in (("proof", "proof"), ("public", "publicSignals")):
            (folder / f"{name}.json").write_text(json.dumps(task["snarkjs"][content]))
        status = Path(f"/proc/{self.processes['worker'].pid}/status").read_text()
        return Cost(seconds, int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) / 1024, wall_seconds)


@contextmanager
def cluster(zkpnet: str, home: Path, public_signals: int) -> Iterator[Cluster]:
    """Starts a coordinator, and stops all processes at the end."""
    home.mkdir()
    with ExitStack() as stack:
        ports = {}
        for name in ("http", "grpc", "raft", "worker"):
            # A bound socket keeps the port from others during a restart, but lets our node listen on it.
            holder = stack.enter_context(socket.socket())
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            holder.bind((HOST, 0))
            ports[name] = holder.getsockname()[1]
        started = Cluster(zkpnet, home, ports, public_signals)
        stack.callback(started.stop, "worker", "coordinator")
        started.start_coordinator()
        yield started
