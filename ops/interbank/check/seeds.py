#!/usr/bin/env python3
"""Runs seeded payment scenarios against the test clearing house while the program and the nodes are killed.

Seeds run in waves on one cluster. A seed's number selects its scheme, its payments and the faults of its messages. In each
wave, every scheme's program is killed twice and one node once. The wave then runs until nothing is in flight, and the
ledger is compared with the clearing house. Timing changes which payments settle, but never the verdict.
"""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import functools
import itertools
import random
import shutil
import signal
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import scenario
import schemas
from bank import TIMEOUT_SECONDS, Cluster, Failure, Interbank, default_port
from scenario import SchemeRunner

# isort: split
from network import Timers
from schemes import SCHEMES

WINDOW_SECONDS = 6
"""The time over which a wave's payments and kills are spread."""
RARE_PATHS = {
    "were in doubt": "In doubt",
    "restored the payer": "the bank takes over",
    "settled after that": "after late settlement",
    "were owed by the payer": "after late settlement: failed",
}
"""The history lines that show which paths a run has exercised. They are reported, but decide nothing."""


class Run:
    def __init__(self, arguments: argparse.Namespace, work: Path, cleanup: contextlib.ExitStack) -> None:
        self.arguments, self.timers = arguments, Timers()
        self.cluster = Cluster(arguments.fen, work, arguments.port, arguments.shards, cleanup)
        if arguments.election_ms:
            self.cluster.set_election_timeout(arguments.election_ms)
        self.validated: Counter[str] = Counter()
        self.kills: Counter[str] = Counter()
        self.runners: list[SchemeRunner] = []
        for index, scheme in enumerate(SCHEMES.values()):
            if scheme.cycle_seconds:
                scheme = dataclasses.replace(scheme, cycle_seconds=scenario.CYCLE_SECONDS)
            else:
                scheme = dataclasses.replace(scheme, answer_seconds=scenario.ANSWER_SECONDS)
            pool = ThreadPoolExecutor(8)
            cleanup.callback(pool.shutdown, cancel_futures=True)
            bank = Interbank(arguments.program, work / scheme.name, scheme, arguments.port + 10 + 4 * index)
            if scheme.is_fednow:
                bank.use_https()
            bank.start(self.cluster, scenario.profile(scheme.name), 1 if scheme.cycle_seconds else 2, cleanup)
            if scheme.is_fednow:
                bank.check_other_bank_is_rejected()
            self.runners.append(SchemeRunner(self.cluster, bank, self.timers, pool))

    def pump(self, description: str, condition: Callable[[], object]) -> None:
        """Runs the clearing houses until the condition holds."""
        deadline = time.monotonic() + self.arguments.timeout
        while True:
            for runner in self.runners:
                runner.poll()
            self.timers.run_due()
            if condition():
                return
            if time.monotonic() > deadline:
                stuck = [
                    [(it["end_to_end_id"], it["kind"], it["phase"]) for it in itertools.islice(runner.bank.payments("open"), 10)]
                    for runner in self.runners
                ]
                raise Failure(f"timed out waiting until {description}; {len(self.timers.heap)} timers; open: {stuck}")
            time.sleep(0.02)

    def is_idle(self) -> bool:
        """Returns whether no message is in flight. Only a message or a timer can start work, so this state lasts."""
        if self.timers.heap or not all(runner.is_house_idle() for runner in self.runners):
            return False
        time.sleep(0.05)
        received = sum(len(runner.from_bank) for runner in self.runners)
        if not all(runner.bank.is_idle() and runner.close_recalls() for runner in self.runners):
            return False
        for runner in self.runners:
            runner.poll()
        return received == sum(len(runner.from_bank) for runner in self.runners)

    def settle_one_each_way(self) -> None:
        """Retries until each scheme has settled payments in both directions, so that a run cannot pass by rejecting all."""
        for runner in self.runners:
            self.cluster.open_accounts(runner.bank.scheme.currency, {runner.bank.port: 1_000_000})
        for attempt in range(50):
            missing = [runner for runner in self.runners if len({item.is_from_bank for item in runner.house.settled}) < 2]
            if not missing:
                return
            for runner in missing:
                order = runner.bank.order(f"first-{attempt}", runner.bank.port, 1234, runner.house.other_account)
                runner.later(0, functools.partial(runner.submit, order))
                runner.house.pay(f"first-in-{attempt}", runner.bank.number(runner.bank.port), 567)
            self.pump("the first payments have ended", self.is_idle)
        raise Failure("no payment settles, even without faults")

    def kill_program(self, runner: SchemeRunner) -> None:
        runner.bank.kill()
        self.kills["program"] += 1

    def kill_node(self, node: int) -> None:
        self.cluster.kill(node)
        self.kills["node"] += 1

    def wave(self, numbers: range) -> list[str]:
        rng = random.Random(f"kills {numbers.start}")
        for index, runner in enumerate(self.runners):
            runner.prepare([number for number in numbers if number % len(self.runners) == index])
        for runner in self.runners:
            runner.schedule(WINDOW_SECONDS)
            for start in (0, WINDOW_SECONDS / 2):
                self.timers.after(start + rng.uniform(0.5, WINDOW_SECONDS / 2 + 1), functools.partial(self.kill_program, runner))
        self.timers.after(rng.uniform(0.3, 1) * WINDOW_SECONDS, functools.partial(self.kill_node, rng.randint(1, 3)))
        end = time.monotonic() + WINDOW_SECONDS + 2 * scenario.ANSWER_SECONDS
        self.pump("all payments have started", lambda: time.monotonic() > end)
        for runner in self.runners:
            runner.cover_debts()
        self.pump("nothing is in flight or in doubt", self.is_idle)

        problems = []
        for runner in self.runners:
            runner.bank.check_files_are_private()
            problems += runner.verify() + runner.reconcile(self.pump)
            if self.arguments.iso20022:
                problems += schemas.validate(self.arguments.iso20022 / "xsd", runner.from_bank, self.validated)
            if self.arguments.fednow_schemas and runner.bank.scheme.is_fednow:
                problems += schemas.validate(self.arguments.fednow_schemas, runner.from_bank, self.validated)
            runner.from_bank.clear()
        return problems

    def report(self) -> None:
        paths: Counter[str] = Counter()
        for runner in self.runners:
            for payment in runner.bank.payments("all"):
                paths.update(
                    name for name, text in RARE_PATHS.items() if any(text in line["text"] for line in payment["history"])
                )
        for title, counts in (
            ("outcomes", sum((runner.outcomes for runner in self.runners), Counter[str]())),
            ("payments", paths),
            ("messages", sum((runner.network.faults for runner in self.runners), Counter[str]())),
            ("kills", self.kills),
            ("valid by xmllint", self.validated),
        ):
            print(f"{title}: " + (", ".join(f"{count} {name}" for name, count in sorted(counts.items())) or "none"))


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--fen", type=Path, required=True, help="the program fen")
    parser.add_argument("--program", type=Path, help="the program fen-interbank (default: next to fen)")
    parser.add_argument("--iso20022", type=Path, metavar="DIRECTORY", help="validate messages against DIRECTORY/xsd")
    parser.add_argument("--fednow-schemas", type=Path, metavar="DIRECTORY", help="validate FedNow messages against these too")
    parser.add_argument("--seeds", type=int, default=12, help="how many seeds to run (default: 12)")
    parser.add_argument("--from", dest="first", type=int, default=1, help="the first seed (default: 1)")
    parser.add_argument(
        "--wave", type=int, default=100, choices=range(1, 501), metavar="N", help="seeds at a time (default: 100)"
    )
    parser.add_argument("--shards", type=int, default=1)
    parser.add_argument("--election-ms", type=int, help="a longer Raft election timeout, for a busy machine")
    parser.add_argument("--port", type=int, default=default_port(), help="the first of 200 loopback ports")
    parser.add_argument("--timeout", type=float, default=TIMEOUT_SECONDS, help="seconds after which a wave counts as stuck")
    arguments = parser.parse_args()
    arguments.program = arguments.program or arguments.fen.with_name("fen-interbank")
    return arguments


def main() -> None:
    arguments, started = parse_arguments(), time.monotonic()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    work = Path(tempfile.mkdtemp(prefix="fen-interbank-seeds-"))
    end = arguments.first + arguments.seeds
    try:
        with contextlib.ExitStack() as cleanup:
            run = Run(arguments, work, cleanup)
            run.settle_one_each_way()
            for start in range(arguments.first, end, arguments.wave):
                numbers = range(start, min(start + arguments.wave, end))
                print(f"{time.monotonic() - started:4.0f} s: --from {numbers.start} --seeds {len(numbers)}", flush=True)
                if problems := run.wave(numbers):
                    raise Failure(f"{len(problems)} problems:\n" + "\n".join(problems[:20]))
            run.report()
    except Failure as failure:
        sys.exit(f"failed: {failure}\nThe logs and the state are in {work}.")
    shutil.rmtree(work)
    print(
        f"{arguments.seeds} seeds passed in {time.monotonic() - started:.0f} s: equal totals, no payment twice, nothing in doubt"
    )


if __name__ == "__main__":
    main()
