"""Exact schedules across holidays, after a rate change and after a moved due date, by docs/loans.md."""

from __future__ import annotations

import random
from dataclasses import dataclass
from datetime import date
from fractions import Fraction
from itertools import pairwise, product

from deposit_model import DAY, months_later
from lending import YEAR
from session import assert_equal
from single_loan import Instalment, SingleLoan, percent, random_start, random_terms

AMORTISATIONS = ("equal_principal", "interest_only", "equal_instalment")
HOLIDAY_DAYS = 9
WEEK = 7 * DAY


@dataclass
class Calendar:
    """Business days are the weekdays outside `holidays`."""

    roll: str
    holidays: list[date]

    def business_day(self, day: date, direction: int) -> date:
        """Returns the nearest business day on or after (1), or on or before (-1), a day."""
        while day.weekday() >= 5 or day in self.holidays:
            day += direction * DAY
        return day

    def rolled(self, day: date) -> date:
        """Applies the roll convention. `modified_following` rolls back if it would otherwise leave the month."""
        following = self.business_day(day, 1)
        if self.roll == "preceding" or (self.roll == "modified_following" and following.month != day.month):
            return self.business_day(day, -1)
        return following

    def due_dates(self, start: date, nominal: list[date]) -> list[date]:
        """Rolls each date. One that is not after the previous due date becomes the first business day after that."""
        dates = [start]
        for day in map(self.rolled, nominal):
            dates.append(day if day > dates[-1] else self.business_day(dates[-1] + DAY, 1))
        return dates[1:]


def holidays(fen: str, rng: random.Random) -> None:
    """Runs weekly loans with two due dates in one holiday, which is in the middle or at the end of a month."""
    for roll, at_month_end in product(("following", "modified_following", "preceding"), (False, True)):
        month = random_start(rng).replace(day=1)
        first = month - HOLIDAY_DAYS * DAY if at_month_end else month + rng.randrange(5, 12) * DAY
        calendar = Calendar(roll, [first + number * DAY for number in range(HOLIDAY_DAYS)])
        start = first + rng.randrange(2) * DAY - rng.randrange(1, 4) * WEEK
        nominal = [start + number * WEEK for number in range(1, 7)]
        assert len(set(map(calendar.rolled, nominal))) < len(nominal), "two due dates must roll onto one day"
        terms = random_terms(
            rng,
            amortisation=rng.choice(AMORTISATIONS),
            period={"unit": "week", "every": 1},
            holidays={"roll": roll, "weekend": ["saturday", "sunday"], "days": [str(day) for day in calendar.holidays]},
        )
        with SingleLoan.open(fen, rng, terms, start) as loan:
            loan.disburse(len(nominal))
            dates = calendar.due_dates(start, nominal)
            daily_rate = loan.rate / YEAR[terms["day_count"]]
            rows = loan.schedule(dates, [daily_rate * (end - begin).days for begin, end in pairwise([start, *dates])])
            loan.check_schedule(rows)
            loan.repay_on_time(rows)
            loan.check_closed(sum(row.interest for row in rows))


@dataclass
class RateChange:
    """A new annual rate from a day."""

    day: date
    rate: Fraction


def schedule_with_rate_change(loan: SingleLoan, dates: list[date], change: RateChange) -> list[Instalment]:
    """Calculates interest and subsidy day by day, on the scheduled principal and at the rate of each day."""
    terms, subsidy = loan.terms, loan.terms.get("subsidy", {"points": 0, "share_max": 0})
    points, share_max = Fraction(subsidy["points"]) / 100, Fraction(subsidy["share_max"]) / 100
    period_rates, subsidised_rates = [], []
    for begin, end in pairwise([loan.start, *dates]):
        days = (end - begin).days
        days_per_year = 12 * days if terms["interest_accrual"] == "per_period" else YEAR[terms["day_count"]]
        rates = [loan.rate if begin + number * DAY < change.day else change.rate for number in range(days)]
        period_rates.append(sum(rates, Fraction(0)) / days_per_year)
        subsidised_rates.append(sum((min(points, rate * share_max) for rate in rates), Fraction(0)) / days_per_year)
    rows = loan.schedule(dates, period_rates)
    for row, rate, subsidised in zip(rows, period_rates, subsidised_rates, strict=True):
        row.subsidy = int(row.interest * subsidised / rate)
    return rows


def check_advance(loan: SingleLoan, rows: list[Instalment], credit: int) -> None:
    """Checks that an advance payment covers the next instalments, each with its interest before its principal."""
    for row, instalment in zip(loan.view()["instalments"][-len(rows) :], rows, strict=True):
        interest = min(credit, instalment.interest - instalment.subsidy)
        principal = min(credit - interest, instalment.principal)
        credit -= interest + principal
        found = {part: int(amount) for part, amount in row["paid"].items()}
        assert_equal(f"paid in advance for {instalment.due_on}", found, {"interest": interest, "principal": principal})


def rate_change_after_advance(fen: str, rng: random.Random) -> None:
    """Raises and cuts the rate of loans whose current and next instalments are paid, with and without a subsidy."""
    for subsidised, factor in product((False, True), (Fraction(1, 2), Fraction(3, 2))):
        terms = random_terms(rng, amortisation=rng.choice(AMORTISATIONS), in_advance="next_instalments")
        if rng.random() < 0.5:
            terms |= {"interest_accrual": "per_period", "day_count": "30/360"}
        if subsidised:
            terms["subsidy"] = {"party": "900003", "points": rng.choice(["1", "2.5"]), "share_max": "50"}
        with SingleLoan.open(fen, rng, terms, random_start(rng)) as loan:
            dates = [months_later(loan.start, number) for number in range(1, 7)]
            loan.disburse(len(dates))
            rows = schedule_with_rate_change(loan, dates, RateChange(loan.start, loan.rate))
            loan.check_schedule(rows)
            loan.repay_on_time(rows[:1])
            loan.advance_to(loan.day + rng.randrange(1, 14) * DAY)
            credit = rows[1].payable + rows[2].payable + rng.randrange(rows[3].payable)
            loan.post("repay", amount=str(credit))
            loan.advance_to(loan.day + rng.randrange(14) * DAY)
            change = RateChange(loan.day, round(loan.rate * factor, 4))
            loan.post("reschedule", rate=percent(change.rate))
            loan.past_principals = [rows[0].principal]
            rows = rows[:1] + schedule_with_rate_change(loan, dates, change)[1:]
            loan.check_schedule(rows)
            check_advance(loan, rows[1:], credit)
            loan.repay_on_time(rows[1:], credit)
            loan.check_closed(sum(row.interest for row in rows), subsidy=sum(row.subsidy for row in rows))


def broken_period(begin: date, end: date, day_count: str) -> Fraction:
    """Returns the year fraction of a period that is not one month long, by the table of day counts."""
    if day_count.startswith("act/"):
        return Fraction((end - begin).days, YEAR[day_count])
    months = 0
    while months_later(begin, months + 1) <= end:
        months += 1
    last, following = months_later(begin, months), months_later(begin, months + 1)
    return (months + Fraction((end - last).days, (following - last).days)) * 30 / YEAR[day_count]


def moved_period(fen: str, rng: random.Random) -> None:
    """Moves a future due date under `per_period` accrual. Only the period that ends on it stops being a twelfth of a year."""
    for day_count, days in product(("30/360", rng.choice(["act/360", "act/365"])), (range(-14, 0), range(1, 28), range(32, 70))):
        terms = random_terms(rng, amortisation=rng.choice(AMORTISATIONS), interest_accrual="per_period", day_count=day_count)
        with SingleLoan.open(fen, rng, terms, random_start(rng)) as loan:
            dates = [months_later(loan.start, number) for number in range(1, 6)]
            period_rates = [loan.rate / 12] * len(dates)
            loan.disburse(len(dates))
            loan.repay_on_time(loan.schedule(dates, period_rates)[:1])
            loan.advance_to(loan.day + rng.randrange(10) * DAY)
            moved = rng.randrange(1, 4)
            # The manual does not say where later dates fall if the new day is missing from some months.
            to = rng.choice([day for day in (dates[moved] + number * DAY for number in days) if day.day <= 28])
            loan.post("reschedule", **{"from": str(dates[moved]), "to": str(to)})
            dates[moved:] = [months_later(to, number) for number in range(len(dates) - moved)]
            period_rates[moved] = loan.rate * broken_period(dates[moved - 1], to, day_count)
            rows = loan.schedule(dates, period_rates)
            loan.check_schedule(rows)
            loan.repay_on_time(rows[1:])
            loan.check_closed(sum(row.interest for row in rows))
