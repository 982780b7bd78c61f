"""A deposit model, calculated day by day in exact fractions from only docs/deposit-terms.md.

It is deliberately slow and simple: each period keeps one line per day and is recalculated from those lines on demand,
without merging days or rearranging formulas. `deposits.py` compares the ledger with this model.
"""

from __future__ import annotations

import calendar
from collections import defaultdict
from dataclasses import dataclass, field
from datetime import date, timedelta
from fractions import Fraction
from itertools import zip_longest
from typing import Any

DAY = timedelta(days=1)
MONTHS = {"month": 1, "quarter": 3, "half_year": 6, "year": 12}
COMPOUNDS = {"monthly": 1, "quarterly": 3, "half_yearly": 6, "yearly": 12}


def rounded(amount: Fraction, mode: str = "half_up") -> int:
    """Rounds to minor units. `mode` applies to the absolute value."""
    size, sign = abs(amount), (-1 if amount < 0 else 1)
    below = size.numerator // size.denominator
    rest, half = size - below, Fraction(1, 2)
    up = {
        "half_up": rest >= half,
        "half_down": rest > half,
        "half_even": rest > half or (rest == half and below % 2 == 1),
        "down": False,
        "up": rest > 0,
    }[mode]
    return sign * (below + up)


def minor(amount: Any) -> int:
    """Converts an amount such as "5.00" to minor units."""
    return int(Fraction(str(amount)) * 100)


def month_end(day: date) -> int:
    """Returns the last day of a date's month."""
    return calendar.monthrange(day.year, day.month)[1]


def months_later(day: date, months: int) -> date:
    """Returns the same day of a later month, clamped to its last day."""
    month = day.month - 1 + months
    year, month = day.year + month // 12, month % 12 + 1
    return date(year, month, min(day.day, calendar.monthrange(year, month)[1]))


def day_share(day: date, rule: str) -> Fraction:
    """Returns the year fraction of one day. With 30-day months, a 31st counts as the 30th."""
    if rule.startswith("30"):

        def ordinal(on: date) -> int:
            return 360 * on.year + 30 * on.month + min(on.day, 30)

        return Fraction(ordinal(day + DAY) - ordinal(day), int(rule.rsplit("/", 1)[1]))
    days_per_year = {"act/365": 365, "act/360": 360, "act/364": 364, "act/act": 366 if calendar.isleap(day.year) else 365}[rule]
    return Fraction(1, days_per_year)


def whole_months(first: date, end: date) -> Fraction:
    """Returns the year fraction by the Chinese rule: full months are twelfths, and remaining days are 360ths."""
    months = (end.year - first.year) * 12 + end.month - first.month
    if months_later(first, months) > end:
        months -= 1
    return Fraction(months, 12) + Fraction((end - months_later(first, months)).days, 360)


def ends_period(day: date, posting: dict[str, Any]) -> bool:
    """Returns whether a calendar period ends on this day."""
    every = posting["every"]
    if every in ("day", "week"):
        return every == "day" or day.weekday() == 6
    shift = posting.get("year_ends_in", 12)
    return (day.month - shift) % MONTHS[every] == 0 and day.day == min(posting.get("last_day", 31), month_end(day))


def parts(amount: Fraction, rates: dict[str, Any], rule: str | None) -> list[Fraction]:
    """Splits an amount into tiers: either all in the highest tier reached, or each band in its own."""
    tiers = rates.get("tiers")
    if tiers is None:
        return [amount]
    bounds = [Fraction(minor(tier.get("above", "0"))) for tier in tiers]
    if rule == "whole_balance":
        reached = max((index for index, above in enumerate(bounds) if amount > above), default=None)
        return [amount if index == reached else Fraction(0) for index in range(len(bounds))]
    uppers = [*bounds[1:], amount]
    return [max(Fraction(0), min(amount, upper) - above) for above, upper in zip(bounds, uppers, strict=True)]


def rate_of(rates: dict[str, Any], tier: int) -> Fraction:
    """Returns a tier's rate, or the last tier's if there are fewer."""
    tiers = rates.get("tiers", [rates])
    return Fraction(tiers[min(tier, len(tiers) - 1)].get("annual_rate", "0")) / 100


def annual_interest(amount: Fraction, rates: dict[str, Any], rule: str | None) -> Fraction:
    """Returns the annual interest on an amount, at one rate or by tiers."""
    return sum((part * rate_of(rates, tier) for tier, part in enumerate(parts(amount, rates, rule))), Fraction(0))


@dataclass
class Line:
    """A day's closing balance, of which `idle` is posted interest that earns nothing."""

    day: date
    balance: int
    idle: int


@dataclass
class ValueDay:
    """The net movement with one value date, and the non-earning interest booked on that date."""

    moved: int = 0
    paid: int = 0


@dataclass
class Period:
    """An interest period: its days and its opening balance."""

    lines: list[Line]
    before: int
    months: int
    """The number of months that are charged with this period."""
    accrued: Fraction
    accrued_cost: Fraction


@dataclass
class Deposit:
    """An interest-bearing account, under terms in the format of `put_deposit_product`. Amounts are in minor units."""

    terms: dict[str, Any]
    opened_on: date
    balance: int = 0
    """The balance, including posted interest."""
    limit: int = 0
    reserved: int = 0
    """The reserved amount, which other payments cannot use."""
    value_days: defaultdict[date, ValueDay] = field(default_factory=lambda: defaultdict(ValueDay))
    """The movements from which the non-earning posted interest is derived."""
    reversals: list[tuple[date, date, int]] = field(default_factory=list)
    """Reversed payments, with the days of the payment and its reversal. From the later day on, neither uses up interest."""
    lines: list[Line] = field(default_factory=list)
    """The days of the current period."""
    before: int = 0
    """The closing balance of the day before the period."""
    interest: int = 0
    """The interest posted since opening, excluding overdraft interest."""
    cost: int = 0
    tax: int = 0
    charges: int = 0
    accrued: Fraction = Fraction(0)
    """Simple interest on each closing balance since the last posting: payable by the bank, and receivable."""
    accrued_cost: Fraction = Fraction(0)
    due: list[Period] = field(default_factory=list)
    """Ended periods that are booked on the next day, or wait for sufficient funds."""
    months: set[tuple[int, int]] = field(default_factory=set)
    """Months that have begun and were not charged yet."""
    charged: set[tuple[int, int]] = field(default_factory=set)
    payments: dict[tuple[int, int], int] = field(default_factory=dict)
    """Payments to others in each month."""
    charged_payments: int = 0
    overdrawn_days: dict[tuple[int, int], int] = field(default_factory=dict)
    charged_overdrawn: int = 0
    movements: list[tuple[date, int]] = field(default_factory=list)
    """All movements except interest, by value date."""
    forward_valued: list[tuple[date, date, int]] = field(default_factory=list)
    """Credits with a value date after their booking date."""
    is_closed: bool = False
    was_deferred: bool = False
    """Whether a period's charges could not be paid when they were due."""

    def can_pay(self, amount: int) -> bool:
        """Returns whether the account can pay this amount."""
        return self.balance + self.limit - self.reserved >= amount

    def pay(self, amount: int, day: date) -> None:
        """Makes a payment to a third party."""
        self.move(-amount, day)
        month = (day.year, day.month)
        self.payments[month] = self.payments.get(month, 0) + 1

    def move(self, amount: int, day: date) -> None:
        """Records a movement with its value date. A negative amount is a withdrawal."""
        self.balance += amount
        self.value_days[day].moved += amount

    def idle(self, until: date = date.max) -> int:
        """Returns the part of the balance that is non-earning posted interest. A day's net withdrawal uses up such interest
        from earlier days first.
        """
        moved = {day: value_day.moved for day, value_day in self.value_days.items() if day <= until}
        for paid, reversed_on, amount in self.reversals:
            if max(paid, reversed_on) <= until:
                moved[paid] = moved.get(paid, 0) - amount
                moved[reversed_on] = moved.get(reversed_on, 0) + amount
        remaining = 0
        for day in sorted(moved):
            remaining -= min(max(0, remaining), max(0, -moved[day]))
            remaining += self.value_days[day].paid if day in self.value_days else 0
        return remaining

    def set_value_date(self, amount: int, booked: date, day: date) -> None:
        """Changes the value date of today's movement to another day of this period, or to a future day."""
        idle = [self.idle(line.day) for line in self.lines]
        self.value_days[booked].moved -= amount
        self.value_days[day].moved += amount
        if day > booked:
            self.forward_valued.append((booked, day, amount))
            return
        earned, cost = self.accruals_for(self.lines)
        for line, before in zip(self.lines, idle, strict=True):
            line.balance += amount if line.day >= day else 0
            line.idle += self.idle(line.day) - before
        more = self.accruals_for(self.lines)
        self.accrued, self.accrued_cost = self.accrued + more[0] - earned, self.accrued_cost + more[1] - cost

    def add_to_balances(self, lines: list[Line], amount: int) -> tuple[Fraction, Fraction]:
        """Adds an amount to the closing balances of past days, and returns the change in their accrued interest."""
        earned, cost = self.accruals_for(lines)
        for line in lines:
            line.balance += amount
        more = self.accruals_for(lines)
        return more[0] - earned, more[1] - cost

    def compound_from_period_end(self, amount: int) -> None:
        """Compounding interest earns from the end of its period, even if it could only be posted later."""
        for period in self.due:
            period.before += amount
            more = self.add_to_balances(period.lines, amount)
            period.accrued, period.accrued_cost = period.accrued + more[0], period.accrued_cost + more[1]
        self.before += amount
        more = self.add_to_balances(self.lines, amount)
        self.accrued, self.accrued_cost = self.accrued + more[0], self.accrued_cost + more[1]

    def rates_on(self, day: date) -> dict[str, Any]:
        """Returns the rate or the tiers in effect on a day."""
        first = self.terms.get("introductory")
        if first is not None and day < months_later(self.opened_on, first["months"]):
            rates: dict[str, Any] = first
            return rates
        held = self.terms
        for change in self.terms.get("changes", []):
            held = change if change["on"] <= str(day) else held
        return held

    def earning(self, line: Line) -> int:
        """Returns the part of a day's balance that can earn interest."""
        return max(0, line.balance - line.idle - self.uncleared(line))

    def uncleared(self, line: Line) -> int:
        """Returns the amount that is booked by a day but has a later value date."""
        return sum(amount for booked, cleared, amount in self.forward_valued if booked <= line.day < cleared)

    def in_whole_units(self, amount: Fraction) -> Fraction:
        """Rounds a balance down, for products on which only whole units or their multiples earn."""
        whole = self.terms.get("whole_units")
        if not whole:
            return amount
        unit = 100 if whole is True else minor(whole)
        return Fraction(amount // unit * unit)

    def meets_minimum(self, amount: Fraction, by: str) -> bool:
        """Returns whether a balance meets the minimum of this kind."""
        minimum = self.terms.get("minimum")
        return minimum is None or minimum["by"] != by or amount >= minor(minimum["amount"])

    def earned(self, period: Period) -> Fraction:
        """Returns the interest of a period under the product's balance method."""
        method, lines = self.terms.get("balance", "end_of_day"), period.lines
        if not lines:
            return Fraction(0)
        if method == "lowest_from_10th":
            return self.by_months(lines)
        if method == "half_months":
            return self.by_half_months(lines, period.before)
        average = Fraction(sum(self.earning(line) for line in lines), len(lines))
        if not self.meets_minimum(average, "average"):
            return Fraction(0)
        return self.by_days(lines, average if method == "average" else None)

    def by_days(self, lines: list[Line], average: Fraction | None) -> Fraction:
        """Returns the interest on each day's closing balance or, if specified, on the average. Interest that compounds before
        posting earns its tier's rate, but does not count towards tiers or minimums.
        """
        earned = [Fraction(0)] * 4
        compounded = earned
        last, each = lines[-1].day, self.terms.get("rounding", {})
        for line in lines:
            base = Fraction(self.earning(line)) if average is None else average
            is_enough, base = base > 0 and self.meets_minimum(base, "day"), self.in_whole_units(base)
            if is_enough:
                rates = self.rates_on(last if self.terms.get("change_rule") == "rate_of_posting_day" else line.day)
                share = day_share(line.day, self.terms["day_count"])
                split = parts(base, rates, self.terms.get("tier_rule"))
                if self.terms.get("tier_rule") == "whole_balance" and any(split):
                    split = [part + sum(compounded) if part else part for part in split]
                elif any(split):
                    split = [part + old for part, old in zip_longest(split, compounded, fillvalue=Fraction(0))]
                day = [part * rate_of(rates, tier) * share for tier, part in enumerate(split)]
                if isinstance(each, dict) and each.get("each") == "day":
                    unit = Fraction(each.get("to", "0.01")) * 100
                    day = [rounded(sum(day, Fraction(0)) / unit, each["mode"]) * unit]
                earned = [old + new for old, new in zip_longest(earned, day, fillvalue=Fraction(0))]
            if self.compounds_after(line.day):
                compounded = earned
        return sum(earned, Fraction(0))

    def compounds_after(self, day: date) -> bool:
        """Returns whether unposted interest compounds from the next day on."""
        rule = self.terms.get("compounding", "when_posted")
        if rule == "daily":
            return True
        shift = self.terms["posting"].get("year_ends_in", 12)
        last = min(self.terms["posting"].get("last_day", 31), month_end(day))
        return rule in COMPOUNDS and day.day == last and (day.month - shift) % COMPOUNDS[rule] == 0

    def by_months(self, lines: list[Line]) -> Fraction:
        """Returns the interest on each completed month's lowest balance from its 10th day on. Days before opening count as
        zero.
        """
        total = Fraction(0)
        for last in [line for line in lines if line.day.day == month_end(line.day)]:
            month = [line for line in lines if line.day.replace(day=1) == last.day.replace(day=1)]
            lowest = min(self.earning(line) for line in month if line.day.day >= 10) if month[0].day.day <= 10 else 0
            total += self.interest_for_days(lowest, last.day.replace(day=1), last.day)
        return total

    def by_half_months(self, lines: list[Line], before: int) -> Fraction:
        """Returns the interest on each half month's opening balance less its withdrawals, ignoring deposits on other days."""
        total, opening, withdrawn = Fraction(0), before, 0
        for line in lines:
            closing = line.balance - line.idle - self.uncleared(line)
            withdrawn += max(0, before - closing)
            before = closing
            if line.day.day in (15, month_end(line.day)):
                begins = line.day.replace(day=1 if line.day.day == 15 else 16)
                if lines[0].day <= begins:
                    total += self.interest_for_days(max(0, opening - withdrawn), begins, line.day)
                opening, withdrawn = closing, 0
        return total

    def interest_for_days(self, amount: int, first: date, last: date) -> Fraction:
        """Returns the interest on a fixed amount over some days, regardless of their closing balances."""
        base, total = Fraction(amount), Fraction(0)
        if base <= 0 or not self.meets_minimum(base, "day"):
            return total
        while first <= last:
            rates, share = self.rates_on(first), day_share(first, self.terms["day_count"])
            total += annual_interest(self.in_whole_units(base), rates, self.terms.get("tier_rule")) * share
            first += DAY
        return total

    def owed(self, lines: list[Line]) -> Fraction:
        """Returns the overdraft interest of a period."""
        overdraft, total, compounded = self.terms.get("overdraft"), Fraction(0), Fraction(0)
        if overdraft is None:
            return total
        free = minor(overdraft.get("free", "0"))
        for line in lines:
            missing = compounded - line.balance + self.uncleared(line)
            if missing > free:
                costs = missing if overdraft.get("charged") == "all_beyond_free" else missing - free
                total += costs * Fraction(overdraft["annual_rate"]) / 100 * day_share(line.day, self.terms["day_count"])
            if self.compounds_after(line.day):
                compounded = total
        return total

    def accruals_for(self, lines: list[Line]) -> tuple[Fraction, Fraction]:
        """Returns the simple interest that some days add to the bank's interest payable and receivable."""
        earned = sum((self.interest_for_days(self.earning(line), line.day, line.day) for line in lines), Fraction(0))
        return earned, sum((self.owed([line]) for line in lines), Fraction(0))

    def accrue(self) -> None:
        """Accrues the interest payable and receivable for the day that ends."""
        earned, cost = self.accruals_for(self.lines[-1:])
        self.accrued, self.accrued_cost = self.accrued + earned, self.accrued_cost + cost

    def close_day(self, day: date) -> None:
        """Closes a day: posts what is due, accrues the day's interest, and ends its period if necessary."""
        if self.is_closed:
            return
        self.book(day)
        month = (day.year, day.month)
        self.months |= {month} - self.charged
        self.lines.append(Line(day, self.balance, self.idle()))
        self.accrue()
        if ends_period(day, self.terms["posting"]):
            self.end_period()
            if self.terms["posting"].get("booked") != "next_day":
                self.book(day)

    def end_period(self) -> None:
        """Makes the period's interest due, and starts the next period."""
        months = self.months if "charges" in self.terms else set()
        self.due.append(Period(self.lines, self.before, len(months), self.accrued, self.accrued_cost))
        self.charged, self.months = self.charged | months, self.months - months
        self.accrued, self.accrued_cost = Fraction(0), Fraction(0)
        if self.lines:
            self.before = self.lines[-1].balance - self.lines[-1].idle - self.uncleared(self.lines[-1])
        self.lines = []

    def charge(self, period: Period) -> int:
        """Returns a period's monthly charges and its charges for overdrawn days."""
        charges = self.terms.get("charges")
        if charges is None:
            return 0
        free = minor(self.terms.get("overdraft", {}).get("free", "0"))
        for line in period.lines:
            if self.uncleared(line) - line.balance > free:
                month = (line.day.year, line.day.month)
                self.overdrawn_days[month] = self.overdrawn_days.get(month, 0) + 1
        each, most = minor(charges.get("overdraft_day", "0")), charges.get("overdraft_month_max")
        overdrawn = sum(min(each * days, minor(most)) if most else each * days for days in self.overdrawn_days.values())
        newly, self.charged_overdrawn = overdrawn - self.charged_overdrawn, overdrawn
        return minor(charges.get("monthly", "0")) * period.months + newly

    def charge_payments(self) -> int:
        """Charges for the payments to third parties up to the posting date."""
        charges = self.terms.get("charges", {})
        beyond = sum(max(0, count - charges.get("free_payments", 0)) for count in self.payments.values())
        paid, self.charged_payments = beyond - self.charged_payments, beyond
        return minor(charges.get("payment", "0")) * paid

    def close(self, day: date) -> None:
        """Closes the deposit: posts the interest earned through yesterday, and charges for that day's month."""
        self.end_period()
        self.book(day)
        self.is_closed = True

    def unposted_accruals(self) -> tuple[Fraction, Fraction]:
        """Returns the unposted interest payable and receivable."""
        earned = sum((period.accrued for period in self.due), self.accrued)
        return earned, sum((period.accrued_cost for period in self.due), self.accrued_cost)

    def book(self, day: date) -> None:
        """Posts interest, tax and overdraft interest atomically, and then charges as far as funds allow."""
        while self.due:
            period = self.due[0]
            mode = self.terms.get("rounding", "half_up")
            mode = mode if isinstance(mode, str) else mode["mode"]
            interest, cost = rounded(self.earned(period), mode), rounded(self.owed(period.lines), mode)
            taxes = self.terms.get("withholding", [])
            taxes = taxes if isinstance(taxes, list) else [taxes]
            tax = sum(rounded(interest * Fraction(one["percent"]) / 100, one.get("rounding", mode)) for one in taxes)
            if cost and not self.can_pay(cost + tax - interest):
                self.was_deferred = True
                return
            self.due.pop(0)
            self.balance += interest - tax - cost
            is_next_day = self.terms["posting"].get("booked") == "next_day"
            net = interest - tax - cost if self.terms.get("compounding") == "none" else 0
            self.value_days[day].paid += net
            self.compound_from_period_end(interest - tax - cost - net)
            self.interest, self.cost, self.tax = self.interest + interest, self.cost + cost, self.tax + tax
            may_overdraw = self.terms.get("charges", {}).get("may_overdraw", "overdraft" in self.terms)
            available = self.balance + self.limit if may_overdraw else self.balance
            taken = min(self.charge(period) + self.charge_payments(), max(0, available - self.reserved))
            # Charges that are taken on the last day of a period count from the next one.
            charged = day if is_next_day else day + DAY
            self.movements.append((charged, -taken))
            self.charges += taken
            self.move(-taken, charged)
            # Interest that covers an overdraft by value date is used up.
            cleared = self.balance + (0 if is_next_day else taken) - self.uncleared(Line(day, self.balance, 0))
            remaining = self.idle(day)
            self.value_days[day].paid += min(max(0, remaining), max(0, cleared)) - remaining
