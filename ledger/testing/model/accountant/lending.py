"""A loan model, calculated day by day in exact fractions from only docs/loans.md and textbook formulas.

An instalment is a `Row`. Payments go to the oldest row first, and within it to penalties, fees, interest and principal.
`portfolio.py` compares the ledger with this model.
"""

from __future__ import annotations

import copy
from dataclasses import dataclass, field
from datetime import date
from fractions import Fraction
from typing import Any

from deposit_model import DAY, months_later, rounded

INCOME = ("penalties", "fees", "interest")
PARTS = (*INCOME, "principal")
"""The components of an instalment, in payment allocation order."""
CLASSES = ("normal", "special_mention", "substandard", "doubtful", "loss")
YEAR = {"act/365": 365, "act/360": 360, "30/360": 360}


def zero_amounts() -> dict[str, int]:
    """Returns a zero amount for each component."""
    return dict.fromkeys(PARTS, 0)


@dataclass
class Row:
    """An instalment: the amounts due on a day, and how they were settled."""

    begins: date
    due_on: date
    due: dict[str, int] = field(default_factory=zero_amounts)
    paid: dict[str, int] = field(default_factory=zero_amounts)
    waived: dict[str, int] = field(default_factory=zero_amounts)
    interest_base: int = 0
    """The principal on which its interest is calculated."""
    period_begins: date | None = None
    """The start of the period, if a prepayment has already collected the interest of its first days."""
    subsidised: int = 0
    """The part of the interest that a third party pays."""
    late: Fraction = Fraction(0)
    """Penalty interest."""
    charged: int = 0
    """Other penalties."""
    is_instalment: bool = True
    """Charges are due with instalments, not with down payments or prepayments."""
    held: set[str] = field(default_factory=set)
    """The parts that were in suspense at some event, and stay there until they are paid."""

    def open(self, part: str) -> int:
        """Returns the amount that the borrower still owes."""
        borne = self.subsidised if part == "interest" else 0
        return self.due[part] - self.paid[part] - self.waived[part] - borne

    @property
    def is_settled(self) -> bool:
        """Returns whether nothing is owed."""
        return not any(self.open(part) for part in PARTS)


@dataclass
class Loan:
    """A loan under terms in the format of `put_product`, with an annual or daily rate in percent."""

    terms: dict[str, Any]
    number: int
    account: int
    amount: int
    rate: Fraction
    periods: int
    begins: date
    rows: list[Row] = field(default_factory=list)
    repaid: list[tuple[date, int]] = field(default_factory=list)
    """Principal repayments: the first day without interest on each, and its amount."""
    overpaid: int = 0
    lost: dict[str, int] | None = None
    """The amounts owed at the write-off, excluding unbilled interest."""
    written_off_on: date | None = None
    recovered: int = 0
    sold: tuple[int, int, int] | None = None
    """Interest, fees and penalties that the bank had earned by the sale. Later income belongs to the buyer."""
    interest_billed: int = 0
    """Interest that was recognised by the day of the write-off."""
    cancelled: dict[str, int] = field(default_factory=zero_amounts)
    """Amounts that were written off while in suspense, and so were never income."""
    waived_in_suspense: dict[str, int] = field(default_factory=zero_amounts)
    """Fees and penalties that were waived while in suspense."""
    observation: tuple[date, int] | None = None
    """After a waiver cleared arrears: the last day with anything past due, and the days past due before the waiver."""
    waived_days: int = 0
    """The same days past due, which count for non-accrual until the next repayment."""

    def __post_init__(self) -> None:
        self.rows = self.schedule()
        self.subsidise()

    @property
    def is_daily(self) -> bool:
        """Returns whether the rate is a daily rate."""
        return bool(self.terms.get("rate_per") == "day")

    def share(self, begins: date, end: date) -> Fraction:
        """Returns the fraction of the rate for an interval. With periodic interest, a full month is one twelfth."""
        if self.is_daily:
            return Fraction((end - begins).days)
        if self.terms["interest_accrual"] == "per_period" and self.terms["period"]["unit"] == "month":
            return Fraction(1, 12)
        return Fraction((end - begins).days, YEAR[self.terms["day_count"]])

    def exact(self, row: Row, day: date) -> Fraction:
        """Returns a row's exact interest before a day. It accrues evenly within a period."""
        begins = row.period_begins or row.begins
        days = Fraction((min(day, row.due_on) - row.begins).days, (row.due_on - begins).days)
        return row.interest_base * self.rate / 100 * self.share(begins, row.due_on) * days

    def earned(self, row: Row, until: date) -> Fraction:
        """Like `exact`, but principal that was repaid early stops accruing."""
        days = [row.begins + number * DAY for number in range((min(until, row.due_on) - row.begins).days)]
        if self.terms["amortisation"] == "bullet":
            # The interest is fixed at disbursement and earned evenly.
            return Fraction(row.due["interest"] * len(days), (row.due_on - row.begins).days)
        owed = [self.amount - sum(amount for since, amount in self.repaid if since <= day) for day in days]
        bearing = sum(min(row.interest_base, rest) for rest in owed)
        return self.exact(row, until) * Fraction(bearing, max(1, row.interest_base * len(days)))

    def rounded(self, amount: Fraction) -> int:
        """Rounds to the minor unit by the product's rule."""
        return rounded(amount, self.terms["rounding"]["mode"])

    def due_day(self, number: int) -> date:
        """Returns the due date of an instalment."""
        period = self.terms["period"]
        if period["unit"] == "day":
            return self.begins + number * int(period["every"]) * DAY
        return months_later(self.begins, number * period["every"])

    def schedule(self) -> list[Row]:
        """Builds all instalments and the down payment."""
        rate, rows, left = self.rate / 100, [], self.amount
        if down := Fraction(self.terms.get("down_payment_percent", 0)):
            to = int(self.terms["rounding"].get("instalment_to", 1))
            row = Row(self.begins, self.begins, is_instalment=False)
            row.due["principal"] = self.rounded(self.amount * down / 100 / to) * to
            rows.append(row)
            left -= row.due["principal"]
        method, grace = self.terms["amortisation"], self.terms.get("grace", {}).get("principal", 0)
        parts = self.periods - grace
        equal = self.rounded(Fraction(left, parts))
        if method == "equal_instalment":
            monthly = rate / 12
            equal = self.rounded(left * monthly / (1 - (1 + monthly) ** -parts))
        before = self.begins
        for number in range(1, self.periods + 1):
            due_on = self.due_day(number)
            row = Row(before, due_on, interest_base=left)
            interest = self.rounded(left * rate * self.share(before, due_on))
            principal = equal - interest if method == "equal_instalment" else equal
            if number <= grace or method in ("interest_only", "bullet"):
                principal = 0
            principal = left if number == self.periods else min(left, principal)
            row.due |= {"principal": principal, "interest": interest}
            rows.append(row)
            left, before = left - principal, due_on
        return rows

    def subsidise(self) -> None:
        """Applies a subsidy of some percentage points, capped by a share of the interest and by an amount per borrower."""
        subsidy = self.terms.get("subsidy")
        if subsidy is None:
            return
        share = min(Fraction(subsidy["points"]) / self.rate, Fraction(subsidy["share_max"]) / 100)
        remaining_cap = int(subsidy["per_borrower"])
        for row in self.rows:
            row.subsidised = min(remaining_cap, int(row.due["interest"] * share))
            remaining_cap -= row.subsidised

    def age_to(self, day: date) -> None:
        """Accrues penalty interest on the principal that was overdue on the previous day."""
        multiple = Fraction(self.terms.get("penalty_multiple", "1.5"))
        daily_rate = self.rate / 100 / (1 if self.is_daily else YEAR[self.terms["day_count"]])
        if self.observation and self.days_past_due(day):
            self.observation = (day, self.observation[1])
        for row in self.rows if self.lost is None else []:
            if row.due_on < day:
                row.late += row.open("principal") * multiple * daily_rate
                row.due["penalties"] = self.rounded(row.late) + row.charged

    def pay(self, amount: int, day: date) -> None:
        """Allocates a payment to past-due amounts, then due amounts, then the next or, for some products, the last rows."""
        self.waived_days = 0 if amount else self.waived_days
        later = [row for row in self.rows if row.due_on > day]
        if self.terms.get("in_advance") == "last_instalments":
            later.reverse()
        for row in [row for row in self.rows if row.due_on <= day] + later:
            for part in PARTS:
                paid = min(amount, row.open(part))
                row.paid[part] += paid
                amount -= paid
                if part == "principal" and paid:
                    self.repaid.append((day, paid))
        self.overpaid += amount

    def repay(self, amount: int, day: date) -> None:
        """A payment of at least the payoff amount settles the loan, without future interest."""
        ended = copy.deepcopy(self)
        refund = ended.cancel_future_interest(day)
        if amount + refund >= ended.due_by(date.max):
            self.rows, amount = ended.rows, amount + refund
        self.pay(amount, day)

    def settle(self, day: date) -> int:
        """Settles the loan early and returns the payoff amount."""
        refund = self.cancel_future_interest(day)
        amount = self.due_by(date.max)
        self.pay(amount, day)
        return amount - refund

    def cancel_future_interest(self, day: date) -> int:
        """Cancels all interest after today. Returns the amount of it that was already paid and is refunded."""
        until, refund = day + DAY if self.terms.get("settlement_day_bears_interest") else day, 0
        for row in self.rows:
            if row.begins <= day < row.due_on:
                row.due["interest"] = self.rounded(self.earned(row, until))
            elif row.begins > day:
                row.due["interest"] = 0
        self.subsidise()
        for row in self.rows:
            ahead = max(0, -row.open("interest"))
            row.paid["interest"] -= ahead
            refund += ahead
        return refund

    def adopt_schedule(self, reported: list[dict[str, Any]], amount: int, day: date) -> str:
        """Checks the ledger's instalments after a prepayment, and returns any discrepancy. The prepayment's row has the
        period's interest so far, and later rows have interest on the remaining principal.
        """
        rows, before, period_begins, left = [], self.begins, self.begins, self.amount
        for one in reported:
            row = Row(before, date.fromisoformat(one["due_on"]), interest_base=left, period_begins=period_begins)
            row.is_instalment = one["kind"] == "instalment"
            for part in PARTS:
                row.due[part], row.paid[part] = int(one["due"][part]), int(one["paid"][part])
                row.waived[part] = int(one["waived"][part])
            row.subsidised = int(one["subsidised"])
            rows.append(row)
            left, before = left - row.due["principal"], row.due_on
            period_begins = period_begins if one["kind"] == "prepayment" else before
        mismatch = "principal" if left or self.owed("principal") - sum(row.open("principal") for row in rows) > amount else ""
        by_day = {known.due_on: known for known in self.rows}
        previous_rows = self.rows if len(rows) == len(self.rows) else [by_day.get(row.due_on, row) for row in rows]
        for row, known in zip(rows, previous_rows, strict=True):
            row.late, row.charged, row.held = known.late, known.charged, known.held
            if row.due_on > day and abs(self.exact(row, row.due_on) - row.due["interest"]) > 1:
                mismatch = f"{row}: its interest is {float(self.exact(row, row.due_on))}"
        more = sum(row.paid["principal"] for row in rows) - sum(row.paid["principal"] for row in self.rows)
        self.repaid.append((day, more))
        self.rows = rows
        return mismatch

    def charge(self, part: str, amount: int, due_on: date) -> None:
        """Adds a fee or a penalty to the next instalment that is not yet past due."""
        row = next(row for row in self.rows if row.is_instalment and row.due_on >= due_on)
        row.due[part] += amount
        row.charged += amount if part == "penalties" else 0

    def waive(self, part: str, amount: int, day: date) -> None:
        """Waives owed amounts, oldest first. A waiver that clears arrears starts the observation period."""
        late = self.days_past_due(day)
        for row in self.rows:
            waived = min(amount, row.open(part))
            row.waived[part] += waived
            self.waived_in_suspense[part] += waived if part in row.held and self.sold is None else 0
            amount -= waived
        if self.days_past_due(day) < late:
            self.observation = (day, max(late, self.observation[1] if self.observation else 0))
            self.waived_days = max(late, self.waived_days)

    def observation_days(self, day: date) -> int:
        """Returns the days past due below which the class cannot fall, or zero outside the observation period."""
        if self.observation is None or not self.owed("principal"):
            return 0
        since, late = self.observation
        due = [row.due_on for row in self.rows if row.is_instalment and row.due_on > since]
        end = max([months_later(due[0] if due else since, 12), *(second + DAY for second in due[1:2])])
        return late if day < end else 0

    def owed(self, part: str, by: date = date.max) -> int:
        """Returns the amount owed on the rows that are due by a day."""
        return sum(row.open(part) for row in self.rows if row.due_on <= by)

    def due_by(self, day: date) -> int:
        """Returns the total that is payable by a day."""
        return sum(self.owed(part, day) for part in PARTS)

    def days_past_due(self, day: date) -> int:
        """Returns the days past due of the oldest unsettled row."""
        return next(((day - row.due_on).days for row in self.rows if row.due_on < day and not row.is_settled), 0)

    def class_of(self, day: date) -> int:
        """Returns the risk class, from 0 (normal) to 4 (loss)."""
        days = self.terms.get("classification", {})
        bounds = [days.get(name, usual) for name, usual in zip(CLASSES[1:], (0, 90, 270, 360), strict=True)]
        return sum(max(self.days_past_due(day), self.observation_days(day)) > bound for bound in bounds)

    def is_non_accrual(self, day: date) -> bool:
        """Returns whether interest is recognised as income only when it is paid."""
        late = max(self.days_past_due(day), self.waived_days if self.due_by(date.max) else 0)
        return late > int(self.terms.get("classification", {}).get("non_accrual", 89))

    def hold(self, day: date) -> None:
        """Before an event: amounts that are in suspense now stay there, even if the event ends the non-accrual."""
        for row in self.rows if self.lost is None and self.is_non_accrual(day) else []:
            if row.due_on <= day and not row.is_settled:
                row.held |= set(INCOME)
            else:
                row.held |= {part for part in ("fees", "penalties") if row.open(part)}

    def suspended(self, part: str, day: date) -> int:
        """Returns the billed interest, the fees or the penalties in suspense."""
        rows = [row for row in self.rows if part != "interest" or row.due_on <= day]
        return sum(row.open(part) for row in rows if part in row.held or self.is_non_accrual(day))

    def write_off(self, day: date) -> None:
        """Writes the loan off. Interest paid for future days repays principal, and suspended amounts are cancelled."""
        ahead = copy.deepcopy(self).cancel_future_interest(day)
        self.cancelled = zero_amounts() | {part: self.suspended(part, day) for part in INCOME}
        self.lost = {part: self.owed(part, day if part == "interest" else date.max) for part in PARTS}
        ahead = min(ahead, self.lost["principal"])
        self.lost["principal"] -= ahead
        self.interest_billed, self.written_off_on = self.recognised(day) - ahead, day

    def recognised(self, day: date) -> int:
        """Returns the interest billed by a day or paid in advance, including its subsidised part."""
        billed = sum(row.due["interest"] for row in self.rows if row.due_on <= day)
        return billed + sum(row.paid["interest"] + row.waived["interest"] for row in self.rows if row.due_on > day)

    def accrued(self, day: date) -> tuple[int, Fraction, int]:
        """Returns the current period's interest-bearing principal, its rate accrued before the day, and prepaid interest."""
        if self.lost is not None or self.sold is not None or self.is_non_accrual(day):
            return 0, Fraction(0), 0
        if not self.due_by(date.max):
            # The subsidy for the days before a settlement is earned, and is billed on the next due date.
            return 0, Fraction(0), -sum(row.subsidised for row in self.rows if row.due_on > day)
        row = next((row for row in self.rows if row.begins <= day < row.due_on), None)
        ahead = sum(row.paid["interest"] for row in self.rows if row.due_on > day)
        if row is None:
            return 0, Fraction(0), ahead
        return row.interest_base, self.exact(row, day) / max(row.interest_base, 1), ahead
