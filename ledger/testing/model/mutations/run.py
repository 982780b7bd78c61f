#!/usr/bin/env python3
"""Applies mutations to the money code and reports which tests detect each: run.py [--seconds N] [--first] [NAME ...]

All mutations of `mutations.toml` are written into one copy of the tree, `target/mutations`, which is built once with its tests.
FEN_MUTATION enables one of them. Then each detector runs: the independent accountant, for at most --seconds; the golden
scripts; and the table tests of the book and of deposits. Exits 1 if a mutation survives, or if a detector fails without a
mutation. `--first` stops at the first detector that fails. A mutation that names an `invariant` has one detector only:
random loan events, which must violate that invariant.

`--write FOLDER` only writes the mutations into an existing copy, and `--built FOLDER` uses a copy that is already built.
`--check` only verifies that each mutation's site still exists.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Any

import tomllib

ROOT = Path(__file__).parents[4]
COPY = ROOT / "target/mutations"
TESTS = {
    "golden scripts": ("fen-script", "scripts", "ledger/testing/script"),
    "tables": ("fen-book", "all", "ledger/core/book"),
}
INVARIANTS = ("fen-script", "loan_fuzz", "ledger/testing/script")
LOAN_SEEDS = "2000000..2000400"
SWITCH = """
/// Returns the wrong value if `FEN_MUTATION` names this mutation.
pub(crate) fn select_mutation<T>(name: &str, wrong: T, right: T) -> T {
    static NAMED: std::sync::LazyLock<Option<String>> = std::sync::LazyLock::new(|| std::env::var("FEN_MUTATION").ok());
    if NAMED.as_deref() == Some(name) { wrong } else { right }
}
"""


def mutations() -> list[dict[str, Any]]:
    """Reads the list of mutations."""
    listed: list[dict[str, Any]] = tomllib.loads(Path(__file__).with_name("mutations.toml").read_text())["mutation"]
    return listed


def copy_tree() -> None:
    """Copies all files that git does not ignore."""
    listed = subprocess.run(["git", "ls-files", "-co", "--exclude-standard", "-z"], cwd=ROOT, capture_output=True, check=True)
    for name in filter(None, listed.stdout.decode().split("\0")):
        if (ROOT / name).is_file():
            (COPY / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, COPY / name)


def site_of(mutation: dict[str, Any], text: str) -> str:
    """Returns the code that a mutation replaces, which must occur exactly once in its file."""
    place: str = mutation.get("before", "") + mutation["right"] + mutation.get("after", "")
    if text.count(place) != 1:
        sys.exit(f"{mutation['name']}: {mutation['file']} has `{place}` {text.count(place)} times, expected once")
    before, _, after = text.partition(place)
    if any(re.fullmatch(r"\w\w", edge) for edge in (before[-1:] + place[:1], place[-1:] + after[:1])):
        sys.exit(f"{mutation['name']}: in {mutation['file']}, `{place}` starts or ends inside an identifier")
    return place


def write_mutations(folder: Path) -> None:
    """Writes every mutation next to the original expression."""
    switched = set()
    for mutation in mutations():
        path = folder / mutation["file"]
        text, before, after = path.read_text(), mutation.get("before", ""), mutation.get("after", "")
        call = f'crate::select_mutation("{mutation["name"]}", {mutation["wrong"]}, {mutation["right"]})'
        path.write_text(text.replace(site_of(mutation, text), before + call + after))
        switched.add(folder / Path(*Path(mutation["file"]).parts[:3]) / "src/lib.rs")
    for path in switched:
        path.write_text(path.read_text() + SWITCH)


def build(folder: Path) -> None:
    """Builds the program and the tests."""
    subprocess.run(["cargo", "build", "--locked", "--package", "fen"], cwd=folder, check=True)
    for package, test, _ in [*TESTS.values(), INVARIANTS]:
        subprocess.run(["cargo", "test", "--locked", "--package", package, "--test", test, "--no-run"], cwd=folder, check=True)


@dataclass
class Detector:
    """A test suite that should detect mutations."""

    name: str
    command: list[str]
    folder: Path
    evidence: str = ""
    """Text that the error output must contain."""

    def detects(self, mutation: str) -> bool:
        """Returns whether the suite fails with a mutation enabled."""
        env = {**os.environ, "FEN_MUTATION": mutation, "FEN_LOAN_SEEDS": LOAN_SEEDS}
        done = subprocess.run(self.command, cwd=self.folder, capture_output=True, check=False, env=env)
        return done.returncode != 0 and self.evidence.encode() in done.stderr


def test_program(folder: Path, package: str, test: str) -> str:
    """Returns the path of a test binary."""
    options = ["cargo", "test", "--locked", "--package", package, "--test", test, "--no-run", "--message-format=json"]
    output = subprocess.run(options, cwd=folder, capture_output=True, text=True, check=True).stdout.splitlines()
    programs: list[str] = [message["executable"] for message in map(json.loads, output) if message.get("executable")]
    return programs[-1]


def invariant_detector(folder: Path, invariant: str) -> Detector:
    """Returns the detector that runs random loan events. With an empty name, any violation counts."""
    package, test, directory = INVARIANTS
    command = [test_program(folder, package, test), "--nocapture", "invariants_hold_after_random_events"]
    return Detector(f"invariant {invariant}".strip(), command, folder / directory, f": {invariant}")


def detectors(folder: Path, seconds: int) -> list[Detector]:
    """Returns all detectors for the build in a directory."""
    debug = folder / "target/debug"
    accountant = [
        sys.executable,
        str(folder / "ledger/testing/model/accountant/accountant.py"),
        str(debug / "fen"),
        "--seconds",
        str(seconds),
    ]
    found = [Detector("accountant", accountant, folder)]
    for name, (package, test, directory) in TESTS.items():
        found.append(Detector(name, [test_program(folder, package, test), "--quiet"], folder / directory))
    return [*found, invariant_detector(folder, "")]


def main() -> int:
    """Prints one line for each mutation."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--first", action="store_true")
    parser.add_argument("--check", action="store_true")
    parser.add_argument("--write", type=Path, metavar="FOLDER")
    parser.add_argument("--built", type=Path, metavar="FOLDER")
    arguments = parser.parse_args()
    if arguments.check:
        for mutation in mutations():
            site_of(mutation, (ROOT / mutation["file"]).read_text())
        return 0
    if arguments.write:
        write_mutations(arguments.write)
        return 0
    folder = arguments.built or COPY
    if not arguments.built:
        copy_tree()
        write_mutations(folder)
        build(folder)
    options, missed = detectors(folder, arguments.seconds), []
    invariants = {mutation["name"]: mutation["invariant"] for mutation in mutations() if "invariant" in mutation}
    for name in ["", *(arguments.names or [mutation["name"] for mutation in mutations()])]:
        suites = [invariant_detector(folder, invariants[name])] if name in invariants else options
        detecting = (detector.name for detector in suites if detector.detects(name))
        detected = list(islice(detecting, 1 if arguments.first else None))
        print(f"{name or 'no mutation':<40} {', '.join(detected) or 'not detected'}", flush=True)
        if bool(detected) != bool(name):
            missed.append(name)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
