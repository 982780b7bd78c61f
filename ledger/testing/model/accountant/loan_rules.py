"""The loan rules of behaviour version 6 that random events rarely reach, by docs/loans.md.

Each check runs a fixed sequence of events with random amounts, rates and dates, so every seed reaches every rule. This module
has the checks of suspense and of rejections; `loan_schedules.py` has those of schedules.
"""

from __future__ import annotations

import random
from datetime import date
from fractions import Fraction
from itertools import pairwise

from deposit_model import DAY, months_later
from lending import YEAR
from loan_schedules import holidays, moved_period, rate_change_after_advance
from session import Mismatch, assert_equal
from single_loan import Instalment, SingleLoan, random_start, random_terms

OUTSIDE = "periods_outside_product"


def term_limits(fen: str, rng: random.Random) -> None:
    """Checks both sides of each limit on the term, at disbursement and in each kind of rescheduling."""
    least, most = rng.randrange(4, 7), rng.randrange(8, 13)
    terms = random_terms(rng, periods_min=least, periods_max=most)
    with SingleLoan.open(fen, rng, terms, random_start(rng)) as loan:
        loan.disburse(least - 1, OUTSIDE)
        loan.disburse(most + 1, OUTSIDE)
        loan.disburse(rng.choice([least, most]))
        loan.advance_to(months_later(loan.start, 1))
        loan.post("repay", amount="due")
        loan.advance_to(loan.day + DAY)
        for rejected, accepted in ((least - 1, least), (most + 1, most)):
            loan.post("reschedule", OUTSIDE, periods=rejected)
            loan.post("reschedule", periods=accepted)
        # The loan must end less than `most` + 1 months after the event.
        limit, last = months_later(loan.day, most + 1), str(months_later(loan.start, most))
        loan.post("reschedule", OUTSIDE, **{"from": last, "to": str(limit)})
        loan.post("reschedule", **{"from": last, "to": str(limit - DAY)})
        # The minimum of a new schedule includes the past instalment, and the maximum does not.
        first_due_on = str(loan.day + rng.randrange(5, 25) * DAY)
        for rejected, accepted in ((least - 2, least - 1), (most + 1, most)):
            loan.post("reschedule", OUTSIDE, first_due_on=first_due_on, periods=rejected)
            loan.post("reschedule", first_due_on=first_due_on, periods=accepted)
        loan.post("reschedule", OUTSIDE, first_due_on=str(months_later(loan.day, 3)), periods=most)
        loan.session.submit_ok("put_product", **terms | {"periods_max": most + 1})
        loan.post("reschedule", OUTSIDE, first_due_on=first_due_on, periods=most + 2)
        loan.post("reschedule", first_due_on=first_due_on, periods=most + 1)


def draw_in_non_accrual(fen: str, rng: random.Random) -> None:
    """An overdue loan can be drawn up to the non-accrual threshold, and beyond it only once the arrears are paid."""
    threshold = rng.choice([30, 60, 89])
    terms = random_terms(rng, draws_max=4, classification={"non_accrual": threshold})
    with SingleLoan.open(fen, rng, terms, random_start(rng)) as loan:
        loan.disburse(8)
        loan.advance_to(months_later(loan.start, 1) + threshold * DAY)
        loan.draw()
        loan.advance_to(loan.day + DAY)
        loan.draw("loan_in_non_accrual")
        loan.post("repay", amount="due")
        loan.draw()


def daily_schedule(loan: SingleLoan, due_dates: list[date]) -> list[Instalment]:
    """Calculates a schedule that starts on the business date."""
    daily_rate = loan.rate / YEAR[loan.terms["day_count"]]
    return loan.schedule(due_dates, [daily_rate * (end - begin).days for begin, end in pairwise([loan.day, *due_dates])])


def default_on(loan: SingleLoan, rng: random.Random) -> tuple[int, int]:
    """Disburses a loan and pays nothing until it is in non-accrual. Returns the interest and the penalties owed."""
    loan.disburse(8)
    rows = daily_schedule(loan, [months_later(loan.start, number) for number in range(1, 9)])
    loan.advance_to(months_later(loan.start, rng.randrange(4, 7)) + rng.randrange(3, 27) * DAY)
    daily_rate = loan.rate / YEAR[loan.terms["day_count"]]
    overdue = [row for row in rows if row.due_on < loan.day]
    penalty_rate = daily_rate * Fraction(loan.terms["penalty_multiple"])
    penalties = sum(loan.round(row.principal * penalty_rate * (loan.day - row.due_on).days) for row in overdue)
    billed = sum(row.interest for row in overdue)
    expected = {"suspense": billed + penalties, "interest income": 0, "penalty income": 0}
    assert_equal("in non-accrual", loan.balances(), expected)
    not_due = loan.amount - sum(row.principal for row in overdue)
    return billed + loan.round(not_due * daily_rate * (loan.day - overdue[-1].due_on).days), penalties


def restructuring_with_suspense(fen: str, rng: random.Random) -> None:
    """Restructuring creates no income and starts the observation period. Suspense becomes income when it is paid."""
    terms = random_terms(rng, classification={"non_accrual": rng.choice([30, 60, 89])})
    with SingleLoan.open(fen, rng, terms, random_start(rng)) as loan:
        interest, penalties = default_on(loan, rng)
        first_due_on = months_later(loan.day.replace(day=rng.randrange(1, 29)), 1)
        periods = rng.randrange(2, 7)
        loan.post("reschedule", first_due_on=str(first_due_on), periods=periods)
        expected = {"suspense": interest + penalties, "interest income": 0, "penalty income": 0, "principal": -loan.amount}
        assert_equal("after the restructuring", loan.balances(), expected)
        assert_equal("observation period", {"started": loan.view().get("watched_until") is not None}, {"started": True})
        rows = daily_schedule(loan, [months_later(first_due_on, number) for number in range(periods)])
        loan.advance_to(first_due_on)
        assert_equal("before the first payment", loan.balances(), {"suspense": interest + penalties})
        loan.post("repay", amount=str(rows[0].payable + interest + penalties))
        assert_equal("after the first payment", loan.balances(), {"suspense": 0, "penalty income": penalties})
        loan.repay_on_time(rows[1:])
        loan.check_closed(interest + sum(row.interest for row in rows), penalties)


def write_off_with_suspense(fen: str, rng: random.Random) -> None:
    """A write-off creates no income and loses only the principal. Exactly the amount owed can be recovered."""
    terms = random_terms(rng, classification={"non_accrual": rng.choice([30, 60, 89])})
    with SingleLoan.open(fen, rng, terms, random_start(rng)) as loan:
        owed = loan.amount + sum(default_on(loan, rng))
        loan.post("write_off")
        expected = dict.fromkeys(loan.balances(), 0) | {"written off": -loan.amount}
        assert_equal("after the write-off", loan.balances(), expected)
        loan.advance_to(loan.day + rng.randrange(40) * DAY)
        loan.post("recover", "exceeds_written_off", amount=str(owed + 1))
        loan.post("recover", amount=str(owed))
        assert_equal("after the recovery", loan.balances(), expected | {"recovery": owed})


CHECKS = (
    holidays,
    rate_change_after_advance,
    moved_period,
    term_limits,
    draw_in_non_accrual,
    restructuring_with_suspense,
    write_off_with_suspense,
)


def check_loan_rules(fen: str, seed: int) -> None:
    """Runs all checks. Each has its own generator, so a change to one does not affect the others."""
    for check in CHECKS:
        try:
            check(fen, random.Random(seed))
        except Mismatch as mismatch:
            raise Mismatch(f"{check.__name__}: {mismatch}") from None
