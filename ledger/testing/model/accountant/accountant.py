#!/usr/bin/env python3
"""An independent model of the bank's accounting: accountant.py FEN [--seconds N] [--seed S] [--scenario NAME] [--find]

Runs random scenarios of a small bank through `fen exec` and `fen gl`. After each day it compares the ledger with the rules
of the manual, calculated here in exact fractions. `--scenario` selects a scenario:

    deposits      savings and current accounts under any terms, and accrued interest (deposit_model.py)
    value-days    backdated value dates and reversed payments
    certificates  term deposits, withdrawn early or renewed
    loans         schedules, arrears, charges, funders, subsidies, losses, sales (lending.py)
    by-day        loans with daily interest, rate changes and further draws (by_day.py)
    rescheduled   late borrowers with moved due dates, advance payments and subsidies (rescheduled.py)
    workout       waivers, negotiated settlements, sale prices, repricing and amortised fees (workout.py)
    loan-rules    holidays, prorated periods, term limits, restructuring and write-off with suspense (loan_rules.py)
    late          backdated loan payments (late_payments.py)
    claims        receivables that the bank buys
    limits        customers' payment limits
    ledger        financial statements, adjustments, year-end closing, foreign currencies

The regression seeds in seeds.txt run first. A failing scenario is printed, and `--scenario NAME --seed S` reproduces it as
long as the generators are unchanged.
"""

from __future__ import annotations

import argparse
import os
import random
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from by_day import ByDay
from certificates import Certificate
from claims import ReceivableScenario
from deposits import DepositScenario
from general import GeneralLedger
from late_payments import LatePayments
from loan_rules import check_loan_rules
from portfolio import Portfolio
from rescheduled import Rescheduled
from session import Mismatch, Session
from spending import LimitMismatch, Spending
from value_days import ValueDays
from workout import Workout

SEEDS = Path(__file__).with_name("seeds.txt")


def check_limits(fen: str, seed: int) -> None:
    """Runs the scenario of customers' payment limits."""
    session = Session(fen)
    try:
        Spending(seed).run(session)
    except LimitMismatch as mismatch:
        raise Mismatch(str(mismatch)) from None
    finally:
        session.close()


SCENARIOS: dict[str, Callable[[str, int], None]] = {
    "deposits": lambda fen, seed: DepositScenario(fen, seed).run(),
    "value-days": lambda fen, seed: ValueDays(fen, seed).run(),
    "certificates": lambda fen, seed: Certificate(fen, seed).run(),
    "loans": lambda fen, seed: Portfolio(fen, seed).run(),
    "by-day": lambda fen, seed: ByDay(fen, seed).run(),
    "rescheduled": lambda fen, seed: Rescheduled(fen, seed).run(),
    "workout": lambda fen, seed: Workout(fen, seed).run(),
    "loan-rules": check_loan_rules,
    "late": lambda fen, seed: LatePayments(fen, seed).run(),
    "claims": lambda fen, seed: ReceivableScenario(fen, seed).run(),
    "limits": check_limits,
    "ledger": lambda fen, seed: GeneralLedger(fen, seed).run(),
}
ROUND = ["deposits", "loans", "certificates", "value-days", "deposits", "loans", "by-day", "late", "claims", "limits"]
"""The general ledger scenario takes as long as about ten of these, so it runs once in `ROUNDS_PER_CYCLE` rounds."""
ROUNDS_PER_CYCLE = 4
# The scenarios that follow only some rounds, by the number of the round.
OCCASIONAL = {0: ["ledger"], 3: ["rescheduled"] * 4 + ["workout"] * 4 + ["loan-rules"]}


def regression_seeds() -> Iterator[tuple[str, int]]:
    """Yields the regression seeds."""
    for line in SEEDS.read_text().splitlines():
        if fields := line.partition("#")[0].split():
            yield fields[0], int(fields[1])


def random_scenarios() -> Iterator[tuple[str, int]]:
    """Yields random scenarios indefinitely."""
    while True:
        for number in range(ROUNDS_PER_CYCLE):
            for name in [*ROUND, *OCCASIONAL.get(number, [])]:
                yield name, random.randrange(10**9)


def main() -> int:
    """Exits 1 if the ledger differs from the model."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", type=os.path.abspath)
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--seed", type=int)
    parser.add_argument("--draw", type=int, help="the seed from which new scenarios are drawn")
    parser.add_argument("--count", type=int, help="stop after this many scenarios")
    parser.add_argument("--scenario", choices=SCENARIOS, help="run only this scenario")
    parser.add_argument("--find", action="store_true", help="continue after a scenario fails")
    arguments = parser.parse_args()
    random.seed(arguments.draw)
    deadline, count, failed = time.monotonic() + arguments.seconds, 0, 0
    names = [arguments.scenario] if arguments.scenario else list(SCENARIOS)
    scenarios: Iterator[tuple[str, int]] = iter([(name, arguments.seed) for name in names])
    if arguments.seed is None:
        scenarios = (pair for source in (regression_seeds(), random_scenarios()) for pair in source if pair[0] in names)
    for name, seed in scenarios:
        try:
            SCENARIOS[name](arguments.fen, seed)
        except Mismatch as mismatch:
            print(f"--scenario {name} --seed {seed}: {mismatch}", flush=True)
            failed += 1
            if not arguments.find:
                return 1
        count += 1
        if time.monotonic() > deadline or count == arguments.count:
            break
    print(f"{count} scenarios, {'all passed' if not failed else f'{failed} failed'}")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
