"""Certificates of deposit, calculated by formula: the interest at maturity, on early closure and on a partial early
withdrawal. Each scenario runs day by day, and again with several days closed at once.
"""

from __future__ import annotations

import random
from dataclasses import dataclass
from datetime import date
from fractions import Fraction
from typing import Any

from books import Books, same
from deposit_model import DAY, months_later, rounded, whole_months
from deposits import CASH, INTEREST_EXPENSE, PAYABLE, TAX_PAYABLE, published_terms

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
        ways = [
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
            "early": rng.choice(ways),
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

    def posts(self, interest: int) -> int:
        """Posts interest, less tax."""
        withheld = self.terms.get("withholding")
        tax = rounded(interest * Fraction(withheld["percent"]) / 100, "down") if withheld else 0
        self.interest, self.tax = self.interest + interest, self.tax + tax
        return interest - tax

    def takes_out(self, amount: int, on: date) -> int:
        """Posts the interest on an amount that is withdrawn early."""
        early, rate = self.terms["early"], Fraction(self.terms["annual_rate"])
        if early["way"] == "other_rate":
            rate = Fraction(early["annual_rate"])
        rate = max(Fraction(0), rate - Fraction(early.get("less", "0")))
        posted = self.posts(rounded(amount * rate / 100 * self.share(self.begins, on)))
        if early["way"] == "lost_days":
            over = 360 if self.terms["day_count"] == "months" else int(self.terms["day_count"].split("/")[1])
            penalty = rounded(amount * rate / 100 * Fraction(early["days"], over))
            self.penalty, posted = self.penalty + penalty, posted - penalty
        return posted

    def right(self, until: date) -> int:
        """Returns the balance at the end of a day, if nothing more is withdrawn."""
        balance, deposit, idle = self.amount, self.amount, 0
        self.tax = self.penalty = self.interest = 0
        for step in self.steps:
            if step.on > until or step.on >= self.matures_on:
                break
            if step.amount is None:
                return balance + self.takes_out(deposit, step.on)
            # Interest that was already paid earns nothing, and is withdrawn first.
            drawn = max(0, min(idle, step.amount))
            part = step.amount - drawn
            paid = self.takes_out(part, step.on)
            balance, idle, deposit = balance - step.amount + paid, idle - drawn + paid, deposit - part
        if until >= self.matures_on:
            rate = Fraction(self.terms["annual_rate"]) / 100
            balance += self.posts(rounded(deposit * rate * self.share(self.begins, self.matures_on)))
        return balance

    def run(self) -> None:
        """Runs until maturity, or until everything is withdrawn."""
        books = Books(self.fen)
        try:
            books.must("create_accounts", events=[{"id": CASH, "ledger": YUAN, "code": 1001}])
            flags = ["debits_must_not_exceed_credits"]
            books.must("create_accounts", events=[{"id": ACCOUNT, "ledger": YUAN, "code": 2001, "flags": flags}])
            books.must("put_deposit_product", id=PRODUCT, ledger=YUAN, **self.terms)
            about = {"account_id": ACCOUNT, "product_id": PRODUCT, "effective_on": str(self.begins)}
            books.must("open_deposit", **about, renews=self.renews)
            self.pay(books, CASH, ACCOUNT, self.amount, 1)
            steps, day = {step.on: step for step in self.steps if step.on < self.matures_on}, self.begins
            while day <= self.matures_on:
                step = steps.get(day)
                if step is not None and step.amount is None:
                    books.must("close_deposit", account_id=ACCOUNT)
                elif step is not None:
                    self.pay(books, ACCOUNT, CASH, step.amount or 0, day.toordinal())
                books.must("day_end", through=str(day))
                self.compare(books, day)
                if step is not None and step.amount is None:
                    break
                day += DAY
            books.must_be_the_same_in_leaps(YUAN)
        finally:
            books.close()

    def pay(self, books: Books, payer: int, payee: int, amount: int, number: int) -> None:
        """Posts a transfer."""
        event = {"id": number, "debit_account_id": payer, "credit_account_id": payee, "amount": str(amount)}
        books.must("create_transfers", events=[{**event, "ledger": YUAN, "code": 1}])

    def compare(self, books: Books, day: date) -> None:
        """Compares the balance, the tax, and the bank's interest payable and expense."""
        right = self.right(day)
        sums = books.sums(YUAN)
        told = {"balance": sums[2001], "tax": sums.get(TAX_PAYABLE, 0)}
        same(f"{day}, {self}", told, {"balance": right, "tax": self.tax})
        spent = -sums.get(INTEREST_EXPENSE, 0) - sums.get(PAYABLE, 0)
        same(f"{day}, {self}", {"interest": spent}, {"interest": self.interest})

    def __repr__(self) -> str:
        return f"{self.amount} from {self.begins}, {self.terms}, renews {self.renews}, {self.steps}"
