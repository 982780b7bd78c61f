"""Certificates of deposit, calculated by formula: the interest at maturity, on early closure and on a partial early
withdrawal. Each scenario runs day by day, and again with several days closed at once.
"""

from __future__ import annotations

import random
from dataclasses import dataclass
from datetime import date
from fractions import Fraction
from typing import Any

from deposit_model import DAY, months_later, rounded, whole_months
from deposits import CASH, INTEREST_EXPENSE, PAYABLE, TAX_PAYABLE, published_terms
from session import Session, assert_equal

YUAN = 156
PRODUCT, ACCOUNT = 203, 9 << 64


@dataclass
class Step:
    """A withdrawal on a day. Without an amount, it withdraws everything."""

    on: date
    amount: int | None


class Certificate:
    """The scenario of one term deposit."""

    def __init__(self, fen: str, seed: int) -> None:
        rng = random.Random(seed)
        self.fen = fen
        self.terms = published_terms("certificate") if rng.random() < 0.3 else self.random_terms(rng)
        self.months = int(self.terms["term"]["months"])
        self.begins = date(2026, rng.randrange(1, 13), rng.randrange(1, 29))
        self.matures_on = months_later(self.begins, self.months)
        self.amount = rng.randrange(1, 100_000) * 1000
        self.renews = rng.random() < 0.3
        days = (self.matures_on - self.begins).days
        self.steps: list[Step] = []
        left = self.amount
        for after in sorted(rng.sample(range(1, days), rng.randrange(3))):
            part = rng.randrange(1, left)
            left -= part
            self.steps.append(Step(self.begins + after * DAY, part))
        if rng.random() < 0.3:
            last = self.steps[-1].on if self.steps else self.begins
            self.steps.append(Step(last + rng.randrange(1, days) * DAY, None))
        self.tax = self.penalty = self.interest = 0

    def random_terms(self, rng: random.Random) -> dict[str, Any]:
        """Returns realistic random terms."""
        methods = [
            {"way": "other_rate", "annual_rate": "0.35"},
            {"way": "rate_cut", "less": "0.5"},
            {"way": "lost_days", "days": rng.choice([30, 90])},
        ]
        terms: dict[str, Any] = {
            "annual_rate": f"{rng.randrange(100, 500) / 100}",
            "day_count": rng.choice(["months", "act/365", "act/360"]),
            "compounding": "none",
            "posting": {"every": "end"},
            "term": {"months": rng.choice([3, 6, 12, 24])},
            "early": rng.choice(methods),
        }
        if rng.random() < 0.4:
            terms["after_maturity"] = {"annual_rate": "0.36", "on": rng.choice(["deposit", "deposit_and_interest"])}
        if rng.random() < 0.4:
            terms["withholding"] = {"percent": "20", "rounding": "down"}
        return terms

    def share(self, begins: date, ends: date) -> Fraction:
        """Returns the year fraction of an interval."""
        if self.terms["day_count"] == "months":
            return whole_months(begins, ends)
        return Fraction((ends - begins).days, int(self.terms["day_count"].split("/")[1]))

    def post_interest(self, interest: int) -> int:
        """Posts interest, less tax."""
        withheld = self.terms.get("withholding")
        tax = rounded(interest * Fraction(withheld["percent"]) / 100, "down") if withheld else 0
        self.interest, self.tax = self.interest + interest, self.tax + tax
        return interest - tax

    def withdraw_early(self, amount: int, on: date) -> int:
        """Posts the interest on an amount that is withdrawn early."""
        early, rate = self.terms["early"], Fraction(self.terms["annual_rate"])
        if early["way"] == "other_rate":
            rate = Fraction(early["annual_rate"])
        rate = max(Fraction(0), rate - Fraction(early.get("less", "0")))
        posted = self.post_interest(rounded(amount * rate / 100 * self.share(self.begins, on)))
        if early["way"] == "lost_days":
            days_per_year = 360 if self.terms["day_count"] == "months" else int(self.terms["day_count"].split("/")[1])
            penalty = rounded(amount * rate / 100 * Fraction(early["days"], days_per_year))
            self.penalty, posted = self.penalty + penalty, posted - penalty
        return posted

    def expected_balance(self, until: date) -> int:
        """Returns the balance at the end of a day, if nothing more is withdrawn."""
        balance, deposit, idle = self.amount, self.amount, 0
        self.tax = self.penalty = self.interest = 0
        for step in self.steps:
            if step.on > until or step.on >= self.matures_on:
                break
            if step.amount is None:
                return balance + self.withdraw_early(deposit, step.on)
            # Interest that was already paid earns nothing, and is withdrawn first.
            drawn = max(0, min(idle, step.amount))
            part = step.amount - drawn
            paid = self.withdraw_early(part, step.on)
            balance, idle, deposit = balance - step.amount + paid, idle - drawn + paid, deposit - part
        if until >= self.matures_on:
            rate = Fraction(self.terms["annual_rate"]) / 100
            balance += self.post_interest(rounded(deposit * rate * self.share(self.begins, self.matures_on)))
        return balance

    def run(self) -> None:
        """Runs until maturity, or until everything is withdrawn."""
        session = Session(self.fen)
        try:
            session.submit_ok("create_accounts", events=[{"id": CASH, "ledger": YUAN, "code": 1001}])
            flags = ["debits_must_not_exceed_credits"]
            session.submit_ok("create_accounts", events=[{"id": ACCOUNT, "ledger": YUAN, "code": 2001, "flags": flags}])
            session.submit_ok("put_deposit_product", id=PRODUCT, ledger=YUAN, **self.terms)
            fields = {"account_id": ACCOUNT, "product_id": PRODUCT, "effective_on": str(self.begins)}
            session.submit_ok("open_deposit", **fields, renews=self.renews)
            self.pay(session, CASH, ACCOUNT, self.amount, 1)
            steps, day = {step.on: step for step in self.steps if step.on < self.matures_on}, self.begins
            while day <= self.matures_on:
                step = steps.get(day)
                if step is not None and step.amount is None:
                    session.submit_ok("close_deposit", account_id=ACCOUNT)
                elif step is not None:
                    self.pay(session, ACCOUNT, CASH, step.amount or 0, day.toordinal())
                session.submit_ok("day_end", through=str(day))
                self.compare(session, day)
                if step is not None and step.amount is None:
                    break
                day += DAY
            session.check_batched_day_ends(YUAN)
        finally:
            session.close()

    def pay(self, session: Session, payer: int, payee: int, amount: int, number: int) -> None:
        """Posts a transfer."""
        event = {"id": number, "debit_account_id": payer, "credit_account_id": payee, "amount": str(amount)}
        session.submit_ok("create_transfers", events=[{**event, "ledger": YUAN, "code": 1}])

    def compare(self, session: Session, day: date) -> None:
        """Compares the balance, the tax, and the bank's interest payable and expense."""
        expected = self.expected_balance(day)
        totals = session.totals(YUAN)
        reported = {"balance": totals[2001], "tax": totals.get(TAX_PAYABLE, 0)}
        assert_equal(f"{day}, {self}", reported, {"balance": expected, "tax": self.tax})
        expense = -totals.get(INTEREST_EXPENSE, 0) - totals.get(PAYABLE, 0)
        assert_equal(f"{day}, {self}", {"interest": expense}, {"interest": self.interest})

    def __repr__(self) -> str:
        return f"{self.amount} from {self.begins}, {self.terms}, renews {self.renews}, {self.steps}"
