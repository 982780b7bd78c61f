#!/usr/bin/env python3
"""Plants faults in the money code, one by one, and says which judge notices: planted.py [--seconds N] [--first] [NAME ...]

All of `faults.toml` are written into one copy of the tree, `target/planted`, which is built once, with the tests. The
variable FEN_PLANTED turns one of them on. Each judge then runs: the second accountant, for so many seconds at most; the
golden scripts; the tables of the book's and the deposits' own tests. Exits 1 where a fault is noticed by nobody, or a judge
complains of the tree as it is. With `--first` no further judge is asked once one has noticed.

`--plant FOLDER` only writes them into a copy that is there already, and `--built FOLDER` takes one that is built.
`--check` only looks whether each fault's place is still in the code.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Any

import tomllib

ROOT = Path(__file__).parents[4]
COPY = ROOT / "target/planted"
TESTS = {
    "golden scripts": ("fen-script", "scripts", "ledger/testing/script"),
    "tables": ("fen-book", "all", "ledger/core/book"),
}
SWITCH = """
/// One of two values: the wrong one while the variable `FEN_PLANTED` names its fault.
pub(crate) fn planted_fault<T>(name: &str, wrong: T, right: T) -> T {
    static NAMED: std::sync::LazyLock<Option<String>> = std::sync::LazyLock::new(|| std::env::var("FEN_PLANTED").ok());
    if NAMED.as_deref() == Some(name) { wrong } else { right }
}
"""


def faults() -> list[dict[str, Any]]:
    """The list."""
    listed: list[dict[str, Any]] = tomllib.loads(Path(__file__).with_name("faults.toml").read_text())["fault"]
    return listed


def copy_tree() -> None:
    """All files that git knows or would take."""
    listed = subprocess.run(["git", "ls-files", "-co", "--exclude-standard", "-z"], cwd=ROOT, capture_output=True, check=True)
    for name in filter(None, listed.stdout.decode().split("\0")):
        if (ROOT / name).is_file():
            (COPY / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, COPY / name)


def place_of(fault: dict[str, Any], text: str) -> str:
    """The code that a fault stands for; it must be in its file once."""
    place: str = fault.get("before", "") + fault["right"] + fault.get("after", "")
    if text.count(place) != 1:
        sys.exit(f"{fault['name']}: {fault['file']} has `{place}` {text.count(place)} times, and should once")
    return place


def plant(folder: Path) -> None:
    """Writes every fault beside what is right."""
    switched = set()
    for fault in faults():
        path = folder / fault["file"]
        text, before, after = path.read_text(), fault.get("before", ""), fault.get("after", "")
        call = f'crate::planted_fault("{fault["name"]}", {fault["wrong"]}, {fault["right"]})'
        path.write_text(text.replace(place_of(fault, text), before + call + after))
        switched.add(folder / Path(*Path(fault["file"]).parts[:3]) / "src/lib.rs")
    for path in switched:
        path.write_text(path.read_text() + SWITCH)


def build(folder: Path) -> None:
    """The program, and the tests."""
    subprocess.run(["cargo", "build", "--locked", "--package", "fen"], cwd=folder, check=True)
    for package, test, _ in TESTS.values():
        subprocess.run(["cargo", "test", "--locked", "--package", package, "--test", test, "--no-run"], cwd=folder, check=True)


@dataclass
class Judge:
    """Something that should notice."""

    name: str
    command: list[str]
    folder: Path

    def notices(self, fault: str) -> bool:
        """Whether it fails while a fault is on."""
        done = subprocess.run(
            self.command, cwd=self.folder, capture_output=True, check=False, env={**os.environ, "FEN_PLANTED": fault}
        )
        return done.returncode != 0


def judges(folder: Path, seconds: int) -> list[Judge]:
    """All of them, on what is built in a folder."""
    debug = folder / "target/debug"
    accountant = [
        sys.executable,
        str(folder / "ledger/testing/model/accountant/accountant.py"),
        str(debug / "fen"),
        "--seconds",
        str(seconds),
    ]
    found = [Judge("accountant", accountant, folder)]
    for name, (package, test, directory) in TESTS.items():
        asked = ["cargo", "test", "--locked", "--package", package, "--test", test, "--no-run", "--message-format=json"]
        told = subprocess.run(asked, cwd=folder, capture_output=True, text=True, check=True).stdout.splitlines()
        programs = [message["executable"] for message in map(json.loads, told) if message.get("executable")]
        found.append(Judge(name, [programs[-1], "--quiet"], folder / directory))
    return found


def main() -> int:
    """Prints a line for each fault."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--first", action="store_true")
    parser.add_argument("--check", action="store_true")
    parser.add_argument("--plant", type=Path, metavar="FOLDER")
    parser.add_argument("--built", type=Path, metavar="FOLDER")
    arguments = parser.parse_args()
    if arguments.check:
        for fault in faults():
            place_of(fault, (ROOT / fault["file"]).read_text())
        return 0
    if arguments.plant:
        plant(arguments.plant)
        return 0
    folder = arguments.built or COPY
    if not arguments.built:
        copy_tree()
        plant(folder)
        build(folder)
    asked, missed = judges(folder, arguments.seconds), []
    for name in ["", *(arguments.names or [fault["name"] for fault in faults()])]:
        noticing = (judge.name for judge in asked if judge.notices(name))
        noticed = list(islice(noticing, 1 if arguments.first else None))
        print(f"{name or 'nothing planted':<36} {', '.join(noticed) or 'noticed by nobody'}", flush=True)
        if bool(noticed) != bool(name):
            missed.append(name)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
