#!/usr/bin/env python3
"""Tests the client libraries. Each is installed once, with the commands of its README, and then goes through these stages:

    unit          the unit tests, against a mock node
    examples      the README's first example, that of release 0.4.0, and the lending app, on three nodes; and the marketplace, on
                  three shards, while a node is killed
    suites        the end-to-end test, on the same nodes, while one of them is killed; and one on `fen dev --memory`
    conformance   the library guarantees (conformance/run.py)
"""

from __future__ import annotations

import argparse
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE / "conformance"))

import benchmark  # noqa: E402
import libraries  # noqa: E402
from nodes import STARTUP_SECONDS, free_ports  # noqa: E402

STAGES = ("unit", "examples", "suites", "conformance")
PROGRAM_SECONDS_MAX = 600
# 900.00 at 1 % a month over three months: 900 * 0.01 / (1 - 1.01^-3) = 306.02.
EXPECTED = {
    "readme": "800.00\n",
    "released": "800.00\n",
    "lending": """\
Lent 900.00 to Chen Mei
Collection rejected: insufficient funds
Collected 306.02
Instalment 1: principal 297.02, interest 9.00, outstanding 0.00
Instalment 2: principal 299.99, interest 6.03, outstanding 306.02
Instalment 3: principal 302.99, interest 3.03, outstanding 306.02
Statement: +900.00 -900.00 +500.00 -297.02 -9.00
""",
}
# The fee is 10 % of 80.00, of 120.00 less a refund of 20.00, and of the loan's 200.00. After the down payment, Ada has only that
# refund for the second instalment. The seller's refund of 40.00 pays its other 30.00, and 10.00 of the third.
MARKETPLACE = """\
Instalments: 50.00 50.00 50.00 50.00
Second refund: exceeds_refundable_amount
Sellers and fees: 72.00 270.00 38.00
Order: posted 200.00 20.00 1 loan
Loan: loan_disbursed loan_collection_failed loan_overdue loan_settled
Ada: 250.00 -72.00 -8.00 -108.00 -12.00 2.00 18.00 -50.00 -20.00 90.00 -40.00 -50.00
"""


class Nodes:
    """Three nodes of `fen dev`, which restarts a node that is killed."""

    def __init__(self, fen: Path, work: Path, shards: int = 1) -> None:
        self._port = free_ports([base + node for base in (0, 100, 200, 300) for node in range(3)])
        data = work / f"cluster-{shards}"
        self._command = [str(fen), "dev", "--plaintext", "--data", str(data), "--port", str(self._port), "--shards", str(shards)]
        self._log = data.with_suffix(".log")
        self._killed: set[str] = set()
        self.addresses = ",".join(f"127.0.0.1:{self._port + node}" for node in range(3))

    @contextmanager
    def running(self) -> Iterator[Nodes]:
        with self._log.open("w") as log:
            dev = subprocess.Popen(self._command, stdout=log, stderr=log)
        try:
            self._await(lambda log: "nodes are up" in log or dev.poll() is not None)
            assert dev.poll() is None, self._log.read_text()
            yield self
        finally:
            dev.send_signal(signal.SIGINT)
            dev.wait(STARTUP_SECONDS)

    def kill(self, node: int) -> None:
        def process(log: str) -> str:
            return str(re.findall(rf"node[ -]{node}(?:\.toml is|:) process (\d+)", log)[-1])

        victim = process(self._await(lambda log: process(log) not in self._killed))
        self._killed.add(victim)
        os.kill(int(victim), signal.SIGKILL)

    def _await(self, condition: Callable[[str], bool]) -> str:
        deadline = time.monotonic() + STARTUP_SECONDS
        while not condition(log := self._log.read_text(errors="replace")):
            assert time.monotonic() < deadline, log
            time.sleep(0.1)
        return log


def run_unit_tests(command: list[str]) -> bool:
    output = subprocess.run(command, capture_output=True, text=True, timeout=PROGRAM_SECONDS_MAX, check=False)
    if output.returncode != 0:
        print(output.stdout + output.stderr)
    return output.returncode == 0


def run_example(command: list[str], nodes: Nodes, expected: str) -> bool:
    output = subprocess.run([*command, nodes.addresses], stdout=subprocess.PIPE, timeout=PROGRAM_SECONDS_MAX, check=False)
    if output.stdout.decode() != expected:
        print(f"expected:\n{expected}got:\n{output.stdout.decode()}")
    return output.returncode == 0 and output.stdout.decode() == expected


def run_suite(command: list[str], nodes: Nodes, number: int) -> bool:
    with subprocess.Popen([*command, nodes.addresses, str((number + 1) * 1_000_000)], stdout=subprocess.PIPE, text=True) as suite:
        try:
            assert suite.stdout is not None
            if suite.stdout.readline() != "ready\n":
                return False
            nodes.kill(number % 3 + 1)
            return suite.wait(PROGRAM_SECONDS_MAX) == 0 and suite.stdout.read() == "right\n"
        finally:
            suite.kill()


def run_marketplace(fen: Path, work: Path) -> bool:
    with Nodes(fen, work, shards=3).running() as nodes:
        command = [*libraries.command(work, "python", "marketplace"), nodes.addresses]
        with subprocess.Popen(command, stdout=subprocess.PIPE, bufsize=0) as example:
            try:
                assert example.stdout is not None
                first_line = example.stdout.readline()
                nodes.kill(1)
                output = (first_line + example.communicate(timeout=PROGRAM_SECONDS_MAX)[0]).decode()
            finally:
                example.kill()
    if output != MARKETPLACE:
        print(f"expected:\n{MARKETPLACE}got:\n{output}")
    return example.returncode == 0 and output == MARKETPLACE


def step(title: str, run: Callable[[], object]) -> bool:
    """Runs a step, which fails by returning `False`, and prints its time."""
    before = os.times()
    has_passed = run() is not False
    after = os.times()
    cpu = (after.children_user - before.children_user) + (after.children_system - before.children_system)
    seconds = after.elapsed - before.elapsed
    print(f"{title}: {'ok' if has_passed else 'FAILED'} in {seconds:.0f} s, {cpu:.0f} s of CPU", flush=True)
    return has_passed


def on_three_nodes(options: argparse.Namespace, work: Path) -> bool:
    """The stages `examples` and `suites`, or the benchmark of `--rates`."""
    languages, passed = options.languages, []
    programs = ["readme"] if options.from_git else list(EXPECTED) if "examples" in options.stages else []
    with Nodes(options.fen, work).running() as nodes:
        # One at a time: the lending apps close business days.
        for program, language in [(program, language) for program in programs for language in languages]:
            command = libraries.command(work, language, program)
            passed.append(step(f"    {language} {program}", partial(run_example, command, nodes, EXPECTED[program])))
        for number, language in enumerate(languages if "suites" in options.stages else []):
            command = libraries.command(work, language, "suite")
            if options.rates:
                passed.append(step(language, partial(benchmark.rates, optimised(command), nodes.addresses, number)))
            else:
                passed.append(step(f"    {language} suite", partial(run_suite, command, nodes, number)))
    return all(passed)


def optimised(command: list[str]) -> list[str]:
    return [argument for argument in command if argument not in libraries.SHORT_JVM]


def script(path: str, *arguments: object) -> bool:
    return subprocess.run([sys.executable, "-B", str(HERE / path), *map(str, arguments)], check=False).returncode == 0


def check(options: argparse.Namespace, work: Path) -> list[bool]:
    """Returns whether each stage passed."""
    languages, stages = options.languages, options.stages
    passed = [step("generated code", partial(script, "generator/generate.py", "--check"))]
    passed.append(step("installation", partial(libraries.install, work, languages, options.from_git)))
    if options.cost:
        return [step(one, partial(benchmark.cost, optimised(libraries.command(work, one, "suite")))) for one in languages]
    if "unit" in stages:
        passed += [step(f"{one} unit tests", partial(run_unit_tests, libraries.command(work, one, "unit"))) for one in languages]
    if "suites" in stages and "python" in languages:
        os.environ["FEN"] = str(options.fen)
        passed.append(step("test server", partial(script, "python/tests/memory.py")))
    if "examples" in stages and "python" in languages and not options.from_git:
        passed.append(step("marketplace", partial(run_marketplace, options.fen, work)))
    if {"examples", "suites"} & set(stages):
        passed.append(step("examples and suites", partial(on_three_nodes, options, work)))
    if "conformance" in stages:
        clients = languages + ["python-async"] * ("python" in languages)
        clients += ["rust", "--rust-driver", options.rust_driver] if options.rust_driver else []
        arguments = [options.fen, "--built", work, "--seed", options.seed, "--clients", *clients]
        passed.append(step("conformance", partial(script, "conformance/run.py", *arguments)))
    return passed


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", type=lambda path: Path(path).resolve(), help="the program that runs the nodes")
    parser.add_argument("languages", nargs="*", default=list(libraries.LANGUAGES), help="the default is all four")
    parser.add_argument("--stages", nargs="+", choices=STAGES, default=STAGES)
    parser.add_argument("--seed", type=int, default=1, help="of the conformance suite")
    parser.add_argument("--rust-driver", type=Path, help="adds the Rust client to the conformance suite")
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument("--from-git", action="store_true", help="only install from a git URL and run the READMEs' examples")
    instead.add_argument("--cost", action="store_true", help="only measure CPU time per payment, against a stub")
    instead.add_argument("--rates", action="store_true", help="only measure payments per second; use a release build")
    options = parser.parse_intermixed_args()
    options.stages = ["examples"] if options.from_git else ["suites"] if options.rates else options.stages
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory() as work:
        passed = check(options, Path(work))
    print(f"{sum(passed)} passed, {passed.count(False)} failed")
    return int(not all(passed))


if __name__ == "__main__":
    sys.exit(main())
