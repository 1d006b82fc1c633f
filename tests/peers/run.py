#!/usr/bin/env python3
"""Runs the same commands through zkpnet and through snarkjs and rapidsnark, and compares the results.

    tests/peers/run.py [--zkpnet PROGRAM] [--peers FOLDER] [--curve CURVE] [--only REGEX]

It needs `snarkjs`, `circom` and rapidsnark's `prover` and `verifier`, in the folder of peers or on the
PATH. Otherwise it exits with 77. tests/peers/install.sh installs them.

zkpnet takes the place of `snarkjs`, and links to it that of `prover` and `verifier`.
Each side runs a case of cases.py in its own copy of one folder, as a new user without settings. Exit
codes and files must agree, except as differences.py lists.
"""

import argparse
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from cases import Case, cases
from differences import DIFFERENCES
from edits import CURVES, Curve

ROOT = Path(__file__).resolve().parents[2]
# The folders in tests/fixtures/cases. `silent` has no public signal, and `other` is for the other curve.
CIRCUITS = {
    "circuit": "number-forms",
    "other": "number-forms",
    "silent": "nothing-left",
    "bus": "flat-bus",
    "empty": "empty-array",
}
LISTED = {case: seen for shown in DIFFERENCES.values() for case, seen in shown.items()}


@dataclass(frozen=True)
class Result:
    exit: int
    said: str
    # The files that the command wrote, and None for those that it removed.
    files: dict[str, bytes | None]


def contents(folder: Path) -> dict[str, bytes]:
    return {str(file.relative_to(folder)): file.read_bytes() for file in folder.rglob("*") if file.is_file()}


@dataclass(frozen=True)
class Side:
    name: str
    programs: dict[str, str]

    def run(self, line: str, folder: Path, stdin: str = "") -> Result:
        program, *arguments = shlex.split(line)
        before = contents(folder)
        # zkpnet remembers the keys that it has checked, so each command gets a new home.
        with tempfile.TemporaryDirectory() as home:
            ended = subprocess.run(
                # snarkjs never ends on some damaged files. `timeout` then exits with 124.
                ["timeout", "60", self.programs[program], *arguments],
                cwd=folder,
                env={"PATH": os.environ["PATH"], "HOME": home},
                input=stdin.encode(),
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
            )
        after = contents(folder)
        files = {name: after.get(name) for name in before | after if before.get(name) != after.get(name)}
        return Result(ended.returncode, re.sub(r"\x1b\[[0-9;]*m", "", ended.stdout.decode(errors="replace")), files)


def comparable(name: str, data: bytes, is_random: bool) -> object:
    if not name.endswith(".json"):
        return len(data) if is_random else data
    try:
        text = json.dumps(json.loads(data), sort_keys=True)
    except ValueError:
        return data
    return re.sub(r'"\d{20,}"', '"random"', text) if is_random else text


def signatures(contract: bytes) -> set[tuple[str, ...]]:
    """The types of the arguments of each `verifyProof`, which make its selector."""
    functions = re.findall(r"function verifyProof\(([^)]*)\)", contract.decode())
    return {tuple(re.sub(r"uint\b", "uint256", it.split()[0]) for it in function.split(",")) for function in functions}


def compare(case: Case, ours: Result, theirs: Result) -> Iterator[str]:
    if ours.exit != theirs.exit:
        yield f"we exit with {ours.exit}"
        if ours.exit != 0 and ours.files:
            yield f"we fail but write {', '.join(sorted(ours.files))}"
        return
    for name in sorted(ours.files | theirs.files):
        our, their = ours.files.get(name), theirs.files.get(name)
        if our is None or their is None:
            yield f"only {'they' if our is None else 'we'} write {name}"
        elif comparable(name, our, name in case.random) != comparable(name, their, name in case.random):
            yield f"{name} differs"
            if name.endswith(".sol") and not signatures(our) >= signatures(their):
                yield "verifyProof has other arguments"
    if case.prints:
        our_matches, their_matches = iter(re.findall(case.prints, ours.said)), re.findall(case.prints, theirs.said)
        if theirs.exit == 0 and not their_matches:
            yield "the peer prints nothing to compare"
        elif not all(match in our_matches for match in dict.fromkeys(their_matches)):
            yield "we print something else"


@dataclass(frozen=True)
class Suite:
    ours: Side
    peer: Side
    scratch: Path

    def copy(self, folder: Path, name: str) -> Path:
        shutil.rmtree(self.scratch / name, ignore_errors=True)
        return Path(shutil.copytree(folder, self.scratch / name))

    def compile(self, curve: Curve) -> Path:
        """Makes the folder with which a curve's cases begin."""
        folder = self.scratch / curve.name
        folder.mkdir()
        for name, fixture in CIRCUITS.items():
            source = ROOT / "tests/fixtures/cases" / fixture
            shutil.copy(source / "circuit.circom", folder / f"{name}.circom")
            shutil.copy(source / "input.json", folder / ("input.json" if name == "circuit" else f"{name}_input.json"))
            prime = curve.other if name == "other" else curve.name
            compiled = self.peer.run(f"circom {name}.circom --r1cs --wasm --sym --O1 --prime {prime}", folder)
            if compiled.exit != 0:
                sys.exit(compiled.said)
            (folder / f"{name}_js/{name}.wasm").rename(folder / f"{name}.wasm")
            shutil.rmtree(folder / f"{name}_js")
        return folder

    def observe(self, case: Case, start: Path) -> tuple[str, str]:
        """Runs a case, and returns how the sides differ, and what they said."""
        folders = {side.name: self.copy(start, side.name) for side in (self.ours, self.peer)}
        if case.given:
            for folder in folders.values():
                case.given(folder)
        ours, theirs = (side.run(case.line, folders[side.name], case.stdin) for side in (self.ours, self.peer))
        said = f"$ {case.line}\nzkpnet ({ours.exit}): {ours.said[-1500:]}\nthe peer ({theirs.exit}): {theirs.said[-1500:]}"
        if theirs.exit != case.exit:
            return f"the peer exits with {theirs.exit}, not {case.exit}", said
        if case.keep:
            shutil.copytree(folders[self.peer.name], start, dirs_exist_ok=True)
        seen = list(compare(case, ours, theirs))
        if case.then and ours.exit == 0:
            for maker, checker in (self.ours, self.peer), (self.peer, self.ours), (self.ours, self.ours):
                folder = self.copy(folders[maker.name], "check")
                for line in case.then:
                    if (checked := checker.run(line, folder)).exit != 0:
                        seen.append(f"{checker.name} refuses the output of {maker.name}")
                        said += f"\n$ {line}\n{checker.name} ({checked.exit}): {checked.said[-1500:]}"
                        break
        return "; ".join(seen), said

    def commands_without_a_case(self) -> list[str]:
        """A new release of snarkjs may bring a command. Its help names each command's short alias."""
        known = {case.line.split()[1] for curve in CURVES for case in cases(curve) if case.line.split()[1:]}
        listed = re.findall(r"^(\S.*)\n +Usage: +snarkjs (\S+)", self.peer.run("snarkjs", self.scratch).said, re.M)
        if not listed:
            return ["the help of snarkjs has a new form"]
        left_to_snarkjs = ("plonk ", "fflonk ", "file info")
        return [line for line, alias in listed if alias not in known and not line.startswith(left_to_snarkjs)]


def run_all(suite: Suite, curves: list[Curve], only: str) -> int:
    """Returns the number of failures."""
    names = {name for curve in CURVES for case in cases(curve) for name in (case.name, f"{case.name} [{curve.name}]")}
    failures = [f"differences.py names no case: {name}" for name in LISTED if name not in names]
    failures += [f"no case has this command of snarkjs: {line}" for line in suite.commands_without_a_case()]
    for failure in failures:
        print(f"FAILED  {failure}")
    same = deliberate = 0
    for curve in curves:
        start = suite.compile(curve)
        for case in cases(curve):
            name = f"{case.name} [{curve.name}]"
            if not (case.keep or re.search(only, name)):
                continue
            seen, said = suite.observe(case, start)
            listed = LISTED.get(name, LISTED.get(case.name, ""))
            if seen != listed:
                failures.append(name)
                print(f"FAILED  {name}: {seen or 'no difference'}" + (f", but differences.py has: {listed}" if listed else ""))
                print("        " + said.strip().replace("\n", "\n        "), flush=True)
            elif seen:
                deliberate += 1
            else:
                same += 1
    print(f"{same} cases agree, {deliberate} differ deliberately, {len(failures)} failed")
    return len(failures)


def built_zkpnet() -> Path:
    subprocess.run(["cargo", "build", "--locked", "--quiet", "--bin", "zkpnet"], cwd=ROOT, check=True)
    return ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "debug/zkpnet"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--zkpnet", type=Path, help="the program to test; by default, cargo builds it")
    parser.add_argument("--peers", type=Path, default=ROOT / "target/peers/bin", help="default: target/peers/bin")
    parser.add_argument("--curve", choices=[curve.name for curve in CURVES], help="default: both")
    parser.add_argument("--only", default="", help="runs the cases with such a name, and those that supply files")
    options = parser.parse_args()

    path = f"{options.peers.resolve()}{os.pathsep}{os.environ['PATH']}"
    peers = {name: shutil.which(name, path=path) or "" for name in ("snarkjs", "prover", "verifier", "circom")}
    if missing := [name for name, program in peers.items() if not program]:
        print(f"skipped: the comparison with the peers, which needs {', '.join(missing)}; see tests/peers/install.sh")
        return 77
    zkpnet = (options.zkpnet or built_zkpnet()).resolve(strict=True)
    with tempfile.TemporaryDirectory() as folder:
        scratch, links = Path(folder, "cases"), Path(folder)
        scratch.mkdir()
        ours = {"snarkjs": str(zkpnet)}
        for name in "prover", "verifier":
            (links / name).symlink_to(zkpnet)
            ours[name] = str(links / name)
        suite = Suite(Side("zkpnet", ours), Side("the peer", peers), scratch)
        versions = [suite.peer.run(line, scratch).said.partition("\n")[0] for line in ("snarkjs", "circom --version")]
        print(f"comparing {zkpnet} with {', '.join(versions)} and {peers['prover']}", flush=True)
        return 1 if run_all(suite, [curve for curve in CURVES if options.curve in (None, curve.name)], options.only) else 0


if __name__ == "__main__":
    sys.exit(main())
