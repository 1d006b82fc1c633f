"""The provers that take turns, and what one turn costs."""

import json
import os
import re
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

# The keys of a benchmark may come without a ceremony. Other settings would name another service.
ENVIRONMENT = {"PATH": os.environ.get("PATH", ""), "ZKPNET_ALLOW_TEST_KEY": "1"}
START_SECONDS = 120

Command = Sequence[str | Path]


@dataclass(frozen=True)
class Cost:
    seconds: float
    """CPU time of all threads."""
    peak_mib: float


def run(command: Command, folder: Path) -> str:
    """Runs a program in this folder, and returns its output. A failure ends the benchmark."""
    environment = {**ENVIRONMENT, "HOME": str(folder)}
    ended = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    if ended.returncode != 0:
        raise SystemExit(f"{' '.join(map(str, command))} failed:\n{ended.stdout}{ended.stderr}")
    return ended.stdout


def whole_process(prover: Command, key: Path, witness: Path, folder: Path) -> Cost:
    """Proves with rapidsnark's four arguments, to `proof.json` and `public.json` in the folder."""
    command = [*prover, key, witness, "proof.json", "public.json"]
    with (folder / "prover.log").open("w+") as log:
        process = subprocess.Popen(command, cwd=folder, env=ENVIRONMENT, stdout=log, stderr=log)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode != 0:
            log.seek(0)
            raise SystemExit(f"{' '.join(map(str, command))} failed:\n{log.read()}")
    return Cost(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)


@dataclass(frozen=True)
class Service:
    """A running `zkpnet dev`."""

    zkpnet: str
    pid: int
    server: str
    home: Path

    def ask(self, *words: str | Path) -> str:
        return run([self.zkpnet, *words, "--server", self.server], self.home)

    def seconds(self) -> float:
        fields = Path(f"/proc/{self.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def task(self, inputs: Path, folder: Path) -> Cost:
        """Like `whole_process`, for a task. The cost is the service's, from submission to verification."""
        before = self.seconds()
        task = json.loads(self.ask("task", "prove", "measured", inputs, "--wait", "1h", "--output", "json"))
        seconds = self.seconds() - before
        for name, content in (("proof", "proof"), ("public", "publicSignals")):
            (folder / f"{name}.json").write_text(json.dumps(task["snarkjs"][content]))
        peak = re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{self.pid}/status").read_text())
        return Cost(seconds, int(peak[0]) / 1024)


@contextmanager
def service(zkpnet: str, home: Path) -> Iterator[Service]:
    """Starts `zkpnet dev` on loopback, with its data in `home`."""
    home.mkdir(exist_ok=True)
    log = home / "log"
    command: Command = [zkpnet, "dev", "--http-host", "127.0.0.1", "--http-port", "0", "--data-dir", home / "data"]
    with log.open("w") as output:
        process = subprocess.Popen(command, env={"HOME": str(home)}, stdout=output, stderr=output)
    try:
        deadline = time.monotonic() + START_SECONDS
        while True:
            found = re.search(r"http://127\.0\.0\.1:[1-9]\d*", log.read_text())
            if found and is_ready(zkpnet, found[0]):
                break
            if process.poll() is not None or time.monotonic() > deadline:
                raise SystemExit(f"the service did not start:\n{log.read_text()}")
            time.sleep(0.2)
        yield Service(zkpnet, process.pid, found[0], home)
    finally:
        process.terminate()
        process.wait()


def is_ready(zkpnet: str, server: str) -> bool:
    check = [zkpnet, "healthcheck", "--ready", "--server", server]
    return subprocess.run(check, env=ENVIRONMENT, capture_output=True, check=False).returncode == 0
