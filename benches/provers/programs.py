"""Runs programs to their end, and measures what that costs."""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from results import Cost

INSTRUCTIONS = {name: value for name, value in os.environ.items() if name == "ZKPNET_PROVER__INSTRUCTIONS"}
# The keys of a benchmark may come without a ceremony. Other settings would name another service.
ENVIRONMENT = {"PATH": os.environ.get("PATH", ""), "ZKPNET_ALLOW_TEST_KEY": "1", **INSTRUCTIONS}
PLACEHOLDERS = ("{zkey}", "{witness}", "{proof}", "{public}")
GNU_TIME = shutil.which("time")

Command = Sequence[str | Path]


def run(command: Command, folder: Path) -> str:
    """Runs a program in this folder, and returns its output. A failure ends the benchmark."""
    environment = {**ENVIRONMENT, "HOME": str(folder)}
    ended = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)
    if ended.returncode != 0:
        raise SystemExit(f"{' '.join(map(str, command))} failed:\n{ended.stdout}{ended.stderr}")
    return ended.stdout


def cost_of(command: Command, folder: Path, **variables: str) -> Cost:
    """Like `run`, but returns the cost. The program has no home, so it has a cache only if the variables name one.

    A child's peak begins at its parent's, and this script needs more than a small prover. So GNU time
    is the parent, if it is installed. The script also never reads a large file at once.
    """
    with tempfile.TemporaryFile("w+", errors="replace") as log, tempfile.NamedTemporaryFile("r") as peak:
        parent = [GNU_TIME, "-f", "%M", "-o", peak.name] if GNU_TIME else []
        process = subprocess.Popen([*parent, *command], cwd=folder, env=ENVIRONMENT | variables, stdout=log, stderr=log)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode != 0:
            log.seek(0)
            raise SystemExit(f"{' '.join(map(str, command))} failed with {process.returncode}:\n{log.read()}")
        peak_kib = int(peak.read()) if GNU_TIME else usage.ru_maxrss
    return Cost(usage.ru_utime + usage.ru_stime, peak_kib / 1024)


def whole_process(prover: Sequence[str], key: Path, witness: Path, folder: Path) -> Cost:
    """Proves to `proof.json` and `public.json` in the folder.

    A command without placeholders gets rapidsnark's four arguments.
    """
    words = list(prover)
    if not any(placeholder in word for placeholder in PLACEHOLDERS for word in words):
        words += PLACEHOLDERS
    for placeholder, file in zip(PLACEHOLDERS, (key, witness, "proof.json", "public.json"), strict=True):
        words = [word.replace(placeholder, str(file)) for word in words]
    return cost_of(words, folder)
