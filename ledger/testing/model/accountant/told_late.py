"""Backdated loan payments: a payment that is reported late must leave the loan and the bank's own accounts as if it had been
reported on its effective date.

Both ledgers are Fen's, so this checks no rule. It finds events that are handled correctly on time but not when backdated.
"""

from __future__ import annotations

import random
from dataclasses import dataclass
from datetime import date
from fractions import Fraction
from itertools import pairwise
from typing import Any

from books import Books, same
from portfolio import CASH, CODES, YUAN, random_terms
from reckoning import DAY

ACCOUNT, LOAN = 7 << 64, 5


@dataclass
class Told:
    """A loan event, its effective date, and the number of days by which it is reported late."""

    counts_on: date
    after: int
    op: str
    fields: dict[str, Any]


class ToldLate:
    """The scenario of one loan, run on time and backdated."""

    def __init__(self, fen: str, seed: int) -> None:
        dice = self.dice = random.Random(seed)
        self.fen = fen
        self.terms = random_terms(dice)
        # Automatic debit is off, so that only the reported events happen.
        self.terms = {key: value for key, value in self.terms.items() if key not in ("auto_debit", "limits")}
        self.first = date(2026, dice.randrange(1, 13), dice.randrange(1, 29))
        self.days = dice.randrange(60, 300)
        low = int(self.terms.get("amount_min", 10_000))
        self.amount = dice.randrange(low, min(int(self.terms.get("amount_max", 30_000_000)), low * 40))
        self.stated = self.state_terms()
        self.acts = sorted((self.act(number) for number in range(dice.randrange(1, 9))), key=lambda act: act.counts_on)
        # Events with the same effective date apply in the order in which they were reported.
        for before, act in pairwise(self.acts):
            act.after = max(act.after, before.after) if act.counts_on == before.counts_on else act.after
        if self.terms.get("prepayment") == "full_settlement_only":
            self.settle_all_that_is_known()

    def settle_all_that_is_known(self) -> None:
        """Such a loan accepts an advance payment only if it settles the loan, and that amount depends on whether an earlier
        payment has been reported.
        """
        latest = self.first
        for act in self.acts:
            told = act.counts_on + act.after * DAY
            if act.op == "prepay":
                told = max(told, latest)
                act.after = (told - act.counts_on).days
            latest = max(latest, told)

    def state_terms(self) -> dict[str, Any]:
        """Returns the terms that the product leaves to each loan."""
        terms, stated = self.terms, dict[str, Any]()
        if "annual_rate" not in terms:
            rate = Fraction(self.dice.randrange(400, 600), 20_000 if terms["rate_per"] == "day" else 100)
            stated["daily_rate" if terms["rate_per"] == "day" else "annual_rate"] = f"{float(rate):.6f}"
        if "periods" not in terms:
            most = min(14, int(terms.get("periods_max", 14)))
            many = self.dice.randrange(int(terms.get("periods_min", 3)), most)
            stated["periods"] = 1 if terms["amortisation"] == "bullet" else many
        return stated

    def act(self, number: int) -> Told:
        """Returns a random event, usually a repayment."""
        dice, day = self.dice, self.first + self.dice.randrange(1, self.days) * DAY
        fields: dict[str, Any] = {"id": 2000 + number, "loan_id": LOAN, "effective_on": str(day)}
        op = dice.choice(["repay", "repay", "repay", "repay", "charge", "prepay"])
        if op == "charge":
            fields |= {"kind": dice.choice(["fee", "penalty"]), "due_on": str(day)}
        fields["amount"] = str(dice.randrange(1, 5000 if op == "charge" else max(2, self.amount // 3)))
        return Told(day, dice.choice([0, 0, 1, 5, 20, 60]), op, fields)

    def lead(self, acts: list[Told], is_late: bool) -> tuple[list[Told], dict[str, Any], dict[int, int]]:
        """Runs a ledger until all events are reported. Returns the accepted events, the loan and the bank's balances."""
        books, taken = Books(self.fen), []
        try:
            books.must("put_product", **self.terms)
            accounts = [{"id": CASH, "ledger": YUAN, "code": 1001}, {"id": ACCOUNT, "ledger": YUAN, "code": 2001}]
            books.must("create_accounts", events=accounts)
            about = {"product_id": self.terms["id"], "account_id": ACCOUNT, "effective_on": str(self.first)}
            books.must("disburse", id=1000, loan_id=LOAN, amount=str(self.amount), **about, **self.stated)
            for day in (self.first + number * DAY for number in range(self.days + 61)):
                for act in acts:
                    if act.counts_on + (act.after if is_late else 0) * DAY != day:
                        continue
                    if books.does(act.op, **act.fields) == "created":
                        taken.append(act)
                books.must("day_end", through=str(day))
            (loan,) = books.ask("lookup_loans", ids=[str(LOAN)])
            return taken, loan, books.sums(YUAN)
        finally:
            books.close()

    def run(self) -> None:
        """Checks that events accepted on time are also accepted late, with the same result."""
        taken, loan, sums = self.lead(self.acts, is_late=False)
        also, late_loan, late_sums = self.lead(taken, is_late=True)
        about = f"a loan of {self.amount} on {self.first}, {self.stated}, {taken}, {self.terms}"
        same(f"taken late, {about}", {"acts": len(also)}, {"acts": len(taken)})
        same(f"told late, {about}", late_loan, loan)
        names = {name: sums.get(code, 0) for name, code in CODES.items()}
        same(f"told late, {about}", {name: late_sums.get(code, 0) for name, code in CODES.items()}, names)
