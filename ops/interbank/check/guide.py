#!/usr/bin/env python3
"""Runs the guide in docs/interbank.md and the example in docs/cards.md as they are printed, and compares the output."""

from __future__ import annotations

import argparse
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from bank import TIMEOUT_SECONDS, default_port

ROOT = Path(__file__).resolve().parents[3]
MARK = "<!-- not run: ops/interbank/check/guide.py runs it -->"
STEP = re.compile(MARK + r"\n```sh\n(.*?)```\n(?:\s*```text\n(.*?)```)?", re.DOTALL)
STEPS_MAX = 10


def matches(expected: str, printed: str) -> bool:
    """`...` stands for any text, and white space is ignored."""
    parts = (re.escape("".join(part.split())) for part in expected.split("..."))
    return re.fullmatch(".*".join(parts), "".join(printed.split())) is not None


def run_step(directory: str, script: str, expected: str) -> None:
    """Repeats a step until it prints what the page shows. A step with output is idempotent, and may wait for a payment."""
    deadline = time.monotonic() + TIMEOUT_SECONDS / 5
    while True:
        result = subprocess.run(["bash", "-eu", "-c", script], cwd=directory, capture_output=True, text=True, check=False)
        if result.returncode == 0 and (not expected or matches(expected, result.stdout)):
            return
        if not expected or time.monotonic() > deadline:
            sys.exit(f"failed with {result.returncode}:\n{script}\n{result.stdout}{result.stderr}")
        time.sleep(0.3)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fen", type=Path, required=True, help="the program fen, next to fen-interbank")
    parser.add_argument("--port", type=int, default=default_port() + 1000, help="the first of 500 loopback ports")
    arguments = parser.parse_args()
    (start, _), (environment, _), *steps = STEP.findall((ROOT / "docs/interbank.md").read_text())
    if not 0 < len(steps) <= STEPS_MAX - 2:
        sys.exit(f"the guide has {len(steps) + 2} steps")
    steps += STEP.findall((ROOT / "docs/cards.md").read_text())
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    variables = os.environ | {"FEN": str(arguments.fen.resolve()), "PORT": str(arguments.port)}
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "ops").symlink_to(ROOT / "ops")
        with subprocess.Popen(start.split(), cwd=directory, env=variables, stdout=subprocess.PIPE, text=True) as bank:
            try:
                if not any("The bank is ready" in line for line in bank.stdout or []):
                    sys.exit("the bank did not start")
                for script, expected in steps:
                    run_step(directory, environment + script, expected)
            finally:
                bank.terminate()
                printed, _ = bank.communicate(timeout=TIMEOUT_SECONDS)
        if "violation" in printed or Path(directory, "trial").exists():
            sys.exit(f"the clearing house objected, or the bank left files behind:\n{printed}")
    print(f"{len(steps) + 2} steps passed")


if __name__ == "__main__":
    main()
