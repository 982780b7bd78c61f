"""What a loan comes to, day by day in exact fractions, by the rules of docs/loans.md and textbook formulas, and by nothing else.

An instalment is a `Row`. Money pays the oldest row first, in it penalties, fees, interest, principal. `portfolio.py` holds the
books against all this.
"""

from __future__ import annotations

import copy
from dataclasses import dataclass, field
from datetime import date
from fractions import Fraction
from typing import Any

from reckoning import DAY, months_later, rounded

PARTS = ("penalties", "fees", "interest", "principal")
"""In the order in which money pays them."""
CLASSES = ("normal", "special_mention", "substandard", "doubtful", "loss")
YEAR = {"act/365": 365, "act/360": 360, "30/360": 360}


def nothing() -> dict[str, int]:
    """Of each part."""
    return dict.fromkeys(PARTS, 0)


@dataclass
class Row:
    """What falls due on a day, and what became of it."""

    begins: date
    due_on: date
    due: dict[str, int] = field(default_factory=nothing)
    paid: dict[str, int] = field(default_factory=nothing)
    waived: dict[str, int] = field(default_factory=nothing)
    bears: int = 0
    """The principal that its interest is reckoned on."""
    period_begins: date | None = None
    """Where that is another day: a prepayment has taken the interest of the days between."""
    subsidised: int = 0
    """What of the interest somebody else pays."""
    late: Fraction = Fraction(0)
    """Interest for lateness."""
    charged: int = 0
    """Other penalties."""
    is_instalment: bool = True
    """Charges are due with instalments, not with what is paid down or repaid early."""
    held: set[str] = field(default_factory=set)
    """The parts that were in suspense at some event, and stay there until they are paid."""

    def open(self, part: str) -> int:
        """What the borrower still owes of it."""
        borne = self.subsidised if part == "interest" else 0
        return self.due[part] - self.paid[part] - self.waived[part] - borne

    @property
    def is_settled(self) -> bool:
        """Nothing is owed of it."""
        return not any(self.open(part) for part in PARTS)


@dataclass
class Loan:
    """One of a product with some terms, as `put_product` takes them, at a rate in per cent a year, or a day."""

    terms: dict[str, Any]
    number: int
    account: int
    amount: int
    rate: Fraction
    periods: int
    begins: date
    rows: list[Row] = field(default_factory=list)
    paid_back: list[tuple[date, int]] = field(default_factory=list)
    """Principal, and the first day that does not bear interest on it."""
    overpaid: int = 0
    lost: dict[str, int] | None = None
    """What was owed when it was written off, but for interest that no bill had asked for."""
    given_up_on: date | None = None
    recovered: int = 0
    sold: tuple[int, int, int] | None = None
    """Interest, fees and penalties that were ours when it was sold; what is earned later is the buyer's."""
    interest_billed: int = 0
    """Interest that was recognised by the day of the write-off."""
    cancelled: dict[str, int] = field(default_factory=nothing)
    """Amounts that were written off while in suspense, and so were never income."""
    waived_in_suspense: int = 0
    """Penalties that were waived while in suspense."""

    def __post_init__(self) -> None:
        self.rows = self.schedule()
        self.subsidise()

    @property
    def is_daily(self) -> bool:
        """Whether its rate is that of a day."""
        return bool(self.terms.get("rate_per") == "day")

    def share(self, begins: date, ends: date) -> Fraction:
        """What of its rate some days bear; a whole month has a twelfth where interest is reckoned by the period."""
        if self.is_daily:
            return Fraction((ends - begins).days)
        if self.terms["interest_accrual"] == "per_period" and self.terms["period"]["unit"] == "month":
            return Fraction(1, 12)
        return Fraction((ends - begins).days, YEAR[self.terms["day_count"]])

    def exact(self, row: Row, day: date) -> Fraction:
        """Interest of a row's days before a day: within a period each has the same."""
        begins = row.period_begins or row.begins
        days = Fraction((min(day, row.due_on) - row.begins).days, (row.due_on - begins).days)
        return row.bears * self.rate / 100 * self.share(begins, row.due_on) * days

    def earned(self, row: Row, until: date) -> Fraction:
        """The same, but what was paid back before it was due bears nothing from then on."""
        days = [row.begins + number * DAY for number in range((min(until, row.due_on) - row.begins).days)]
        if self.terms["amortisation"] == "bullet":
            # What it bears is fixed when it is paid out, and earned evenly.
            return Fraction(row.due["interest"] * len(days), (row.due_on - row.begins).days)
        owed = [self.amount - sum(amount for since, amount in self.paid_back if since <= day) for day in days]
        bearing = sum(min(row.bears, rest) for rest in owed)
        return self.exact(row, until) * Fraction(bearing, max(1, row.bears * len(days)))

    def rounded(self, amount: Fraction) -> int:
        """To the minor unit by its product's rule."""
        return rounded(amount, self.terms["rounding"]["mode"])

    def due_day(self, number: int) -> date:
        """Of an instalment."""
        period = self.terms["period"]
        if period["unit"] == "day":
            return self.begins + number * int(period["every"]) * DAY
        return months_later(self.begins, number * period["every"])

    def schedule(self) -> list[Row]:
        """All instalments, and what is paid down on the first day."""
        rate, rows, left = self.rate / 100, [], self.amount
        if down := Fraction(self.terms.get("down_payment_percent", 0)):
            to = int(self.terms["rounding"].get("instalment_to", 1))
            row = Row(self.begins, self.begins, is_instalment=False)
            row.due["principal"] = self.rounded(self.amount * down / 100 / to) * to
            rows.append(row)
            left -= row.due["principal"]
        way, grace = self.terms["amortisation"], self.terms.get("grace", {}).get("principal", 0)
        parts = self.periods - grace
        equal = self.rounded(Fraction(left, parts))
        if way == "equal_instalment":
            monthly = rate / 12
            equal = self.rounded(left * monthly / (1 - (1 + monthly) ** -parts))
        before = self.begins
        for number in range(1, self.periods + 1):
            due_on = self.due_day(number)
            row = Row(before, due_on, bears=left)
            interest = self.rounded(left * rate * self.share(before, due_on))
            principal = equal - interest if way == "equal_instalment" else equal
            if number <= grace or way in ("interest_only", "bullet"):
                principal = 0
            principal = left if number == self.periods else min(left, principal)
            row.due |= {"principal": principal, "interest": interest}
            rows.append(row)
            left, before = left - principal, due_on
        return rows

    def subsidise(self) -> None:
        """Some percentage points are borne by somebody else, within a share of the interest and a sum for each borrower."""
        subsidy = self.terms.get("subsidy")
        if subsidy is None:
            return
        share = min(Fraction(subsidy["points"]) / self.rate, Fraction(subsidy["share_max"]) / 100)
        room = int(subsidy["per_borrower"])
        for row in self.rows:
            row.subsidised = min(room, int(row.due["interest"] * share))
            room -= row.subsidised

    def ages_to(self, day: date) -> None:
        """The day before is over: principal that was overdue on it bears penalty interest."""
        multiple = Fraction(self.terms.get("penalty_multiple", "1.5"))
        a_day = self.rate / 100 / (1 if self.is_daily else YEAR[self.terms["day_count"]])
        for row in self.rows if self.lost is None else []:
            if row.due_on < day:
                row.late += row.open("principal") * multiple * a_day
                row.due["penalties"] = self.rounded(row.late) + row.charged

    def pays(self, amount: int, day: date) -> None:
        """What is past due first, then what is due, then what comes next or, by some products, last."""
        later = [row for row in self.rows if row.due_on > day]
        if self.terms.get("in_advance") == "last_instalments":
            later.reverse()
        for row in [row for row in self.rows if row.due_on <= day] + later:
            for part in PARTS:
                paid = min(amount, row.open(part))
                row.paid[part] += paid
                amount -= paid
                if part == "principal" and paid:
                    self.paid_back.append((day, paid))
        self.overpaid += amount

    def repays(self, amount: int, day: date) -> None:
        """Who pays at least what ends the loan ends it, and pays no interest of days to come."""
        ended = copy.deepcopy(self)
        back = ended.ends(day)
        if amount + back >= ended.due_by(date.max):
            self.rows, amount = ended.rows, amount + back
        self.pays(amount, day)

    def settles(self, day: date) -> int:
        """Pays what ends the loan early, and says how much that is."""
        back = self.ends(day)
        amount = self.due_by(date.max)
        self.pays(amount, day)
        return amount - back

    def ends(self, day: date) -> int:
        """Interest of the period that runs is owed for its days so far, later interest never. What
        was paid of that comes back: says how much."""
        until, back = day + DAY if self.terms.get("settlement_day_bears_interest") else day, 0
        for row in self.rows:
            if row.begins <= day < row.due_on:
                row.due["interest"] = self.rounded(self.earned(row, until))
            elif row.begins > day:
                row.due["interest"] = 0
        self.subsidise()
        for row in self.rows:
            ahead = max(0, -row.open("interest"))
            row.paid["interest"] -= ahead
            back += ahead
        return back

    def takes_up(self, told: list[dict[str, Any]], amount: int, day: date) -> str:
        """After a prepayment: its row has all interest of the period so far, and every later one that of what is left. Says what
        is wrong with the instalments that the books tell."""
        rows, before, period_begins, left = [], self.begins, self.begins, self.amount
        for one in told:
            row = Row(before, date.fromisoformat(one["due_on"]), bears=left, period_begins=period_begins)
            row.is_instalment = one["kind"] == "instalment"
            for part in PARTS:
                row.due[part], row.paid[part] = int(one["due"][part]), int(one["paid"][part])
                row.waived[part] = int(one["waived"][part])
            row.subsidised = int(one["subsidised"])
            rows.append(row)
            left, before = left - row.due["principal"], row.due_on
            period_begins = period_begins if one["kind"] == "prepayment" else before
        wrong = "principal" if left or self.owed("principal") - sum(row.open("principal") for row in rows) > amount else ""
        by_day = {known.due_on: known for known in self.rows}
        before_it = self.rows if len(rows) == len(self.rows) else [by_day.get(row.due_on, row) for row in rows]
        for row, known in zip(rows, before_it, strict=True):
            row.late, row.charged, row.held = known.late, known.charged, known.held
            if row.due_on > day and abs(self.exact(row, row.due_on) - row.due["interest"]) > 1:
                wrong = f"{row}: its interest is {float(self.exact(row, row.due_on))}"
        more = sum(row.paid["principal"] for row in rows) - sum(row.paid["principal"] for row in self.rows)
        self.paid_back.append((day, more))
        self.rows = rows
        return wrong

    def charge(self, part: str, amount: int, due_on: date) -> None:
        """A fee or a penalty, with the next instalment that is not due before."""
        row = next(row for row in self.rows if row.is_instalment and row.due_on >= due_on)
        row.due[part] += amount
        row.charged += amount if part == "penalties" else 0

    def waive(self, part: str, amount: int) -> None:
        """Forgives what is owed, the oldest first."""
        for row in self.rows:
            forgiven = min(amount, row.open(part))
            row.waived[part] += forgiven
            self.waived_in_suspense += forgiven if part in row.held and self.sold is None else 0
            amount -= forgiven

    def owed(self, part: str, by: date = date.max) -> int:
        """Of rows that are due by a day."""
        return sum(row.open(part) for row in self.rows if row.due_on <= by)

    def due_by(self, day: date) -> int:
        """All that is to be paid by a day."""
        return sum(self.owed(part, day) for part in PARTS)

    def days_past_due(self, day: date) -> int:
        """Of the oldest row that is not settled."""
        return next(((day - row.due_on).days for row in self.rows if row.due_on < day and not row.is_settled), 0)

    def class_of(self, day: date) -> int:
        """0 is normal, 4 is a loss."""
        days = self.terms.get("classification", {})
        bounds = [days.get(name, usual) for name, usual in zip(CLASSES[1:], (0, 90, 270, 360), strict=True)]
        return sum(self.days_past_due(day) > bound for bound in bounds)

    def is_non_accrual(self, day: date) -> bool:
        """Whether interest is no income before it is paid."""
        return self.days_past_due(day) > int(self.terms.get("classification", {}).get("non_accrual", 89))

    def hold(self, day: date) -> None:
        """Before an event: amounts that are in suspense now stay there, even if the event ends the non-accrual."""
        for row in self.rows if self.lost is None and self.is_non_accrual(day) else []:
            if row.due_on <= day and not row.is_settled:
                row.held |= {"interest", "penalties"}
            elif row.open("penalties"):
                row.held.add("penalties")

    def suspended(self, part: str, day: date) -> int:
        """The billed interest, or the penalties, in suspense."""
        rows = [row for row in self.rows if part == "penalties" or row.due_on <= day]
        return sum(row.open(part) for row in rows if part in row.held or self.is_non_accrual(day))

    def give_up(self, day: date) -> None:
        """Writes the loan off. Interest paid for future days repays principal, and suspended amounts are cancelled."""
        ahead = copy.deepcopy(self).ends(day)
        self.cancelled = nothing() | {part: self.suspended(part, day) for part in ("interest", "penalties")}
        self.lost = {part: self.owed(part, day if part == "interest" else date.max) for part in PARTS}
        ahead = min(ahead, self.lost["principal"])
        self.lost["principal"] -= ahead
        self.interest_billed, self.given_up_on = self.recognised(day) - ahead, day

    def recognised(self, day: date) -> int:
        """Interest that was billed by a day or paid before, with what others bear of it."""
        billed = sum(row.due["interest"] for row in self.rows if row.due_on <= day)
        return billed + sum(row.paid["interest"] + row.waived["interest"] for row in self.rows if row.due_on > day)

    def accrued(self, day: date) -> tuple[int, Fraction, int]:
        """What bears interest in the period of a day, what its days before that had of the rate, and interest paid ahead."""
        if self.lost is not None or self.sold is not None or self.is_non_accrual(day) or not self.due_by(date.max):
            return 0, Fraction(0), 0
        row = next((row for row in self.rows if row.begins <= day < row.due_on), None)
        ahead = sum(row.paid["interest"] for row in self.rows if row.due_on > day)
        if row is None:
            return 0, Fraction(0), ahead
        return row.bears, self.exact(row, day) / max(row.bears, 1), ahead
