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
from deposit_model import DAY
from portfolio import CASH, CODES, YUAN, random_terms

ACCOUNT, LOAN = 7 << 64, 5


@dataclass
class Told:
    """A loan event, its effective date, and the number of days by which it is reported late."""

    counts_on: date
    after: int
    op: str
    fields: dict[str, Any]


class LatePayments:
    """The scenario of one loan, run on time and backdated."""

    def __init__(self, fen: str, seed: int) -> None:
        rng = self.rng = random.Random(seed)
        self.fen = fen
        self.terms = random_terms(rng)
        # Automatic debit is off, so that only the reported events happen.
        self.terms = {key: value for key, value in self.terms.items() if key not in ("auto_debit", "limits")}
        self.first = date(2026, rng.randrange(1, 13), rng.randrange(1, 29))
        self.days = rng.randrange(60, 300)
        low = int(self.terms.get("amount_min", 10_000))
        self.amount = rng.randrange(low, min(int(self.terms.get("amount_max", 30_000_000)), low * 40))
        self.stated = self.state_terms()
        actions = [self.next_action(number) for number in range(rng.randrange(1, 9))]
        self.actions = sorted(actions, key=lambda action: action.counts_on)
        # Events with the same effective date apply in the order in which they were reported.
        for before, action in pairwise(self.actions):
            action.after = max(action.after, before.after) if action.counts_on == before.counts_on else action.after
        if self.terms.get("prepayment") == "full_settlement_only":
            self.settle_all_that_is_known()

    def settle_all_that_is_known(self) -> None:
        """Such a loan accepts an advance payment only if it settles the loan, and that amount depends on whether an earlier
        payment has been reported.
        """
        latest = self.first
        for action in self.actions:
            told = action.counts_on + action.after * DAY
            if action.op == "prepay":
                told = max(told, latest)
                action.after = (told - action.counts_on).days
            latest = max(latest, told)

    def state_terms(self) -> dict[str, Any]:
        """Returns the terms that the product leaves to each loan."""
        terms, stated = self.terms, dict[str, Any]()
        if "annual_rate" not in terms:
            rate = Fraction(self.rng.randrange(400, 600), 20_000 if terms["rate_per"] == "day" else 100)
            stated["daily_rate" if terms["rate_per"] == "day" else "annual_rate"] = f"{float(rate):.6f}"
        if "periods" not in terms:
            most = min(14, int(terms.get("periods_max", 14)))
            many = self.rng.randrange(int(terms.get("periods_min", 3)), most)
            stated["periods"] = 1 if terms["amortisation"] == "bullet" else many
        return stated

    def next_action(self, number: int) -> Told:
        """Returns a random event, usually a repayment."""
        rng, day = self.rng, self.first + self.rng.randrange(1, self.days) * DAY
        fields: dict[str, Any] = {"id": 2000 + number, "loan_id": LOAN, "effective_on": str(day)}
        op = rng.choice(["repay", "repay", "repay", "repay", "charge", "prepay"])
        if op == "charge":
            fields |= {"kind": rng.choice(["fee", "penalty"]), "due_on": str(day)}
        fields["amount"] = str(rng.randrange(1, 5000 if op == "charge" else max(2, self.amount // 3)))
        return Told(day, rng.choice([0, 0, 1, 5, 20, 60]), op, fields)

    def lead(self, actions: list[Told], is_late: bool) -> tuple[list[Told], dict[str, Any], dict[int, int]]:
        """Runs a ledger until all events are reported. Returns the accepted events, the loan and the bank's balances."""
        books, taken = Books(self.fen), []
        try:
            books.must("put_product", **self.terms)
            accounts = [{"id": CASH, "ledger": YUAN, "code": 1001}, {"id": ACCOUNT, "ledger": YUAN, "code": 2001}]
            books.must("create_accounts", events=accounts)
            about = {"product_id": self.terms["id"], "account_id": ACCOUNT, "effective_on": str(self.first)}
            books.must("disburse", id=1000, loan_id=LOAN, amount=str(self.amount), **about, **self.stated)
            for day in (self.first + number * DAY for number in range(self.days + 61)):
                for action in actions:
                    if action.counts_on + (action.after if is_late else 0) * DAY != day:
                        continue
                    if books.does(action.op, **action.fields) == "created":
                        taken.append(action)
                books.must("day_end", through=str(day))
            (loan,) = books.ask("lookup_loans", ids=[str(LOAN)])
            return taken, loan, books.sums(YUAN)
        finally:
            books.close()

    def run(self) -> None:
        """Checks that events accepted on time are also accepted late, with the same result."""
        taken, loan, sums = self.lead(self.actions, is_late=False)
        also, late_loan, late_sums = self.lead(taken, is_late=True)
        about = f"a loan of {self.amount} on {self.first}, {self.stated}, {taken}, {self.terms}"
        same(f"taken late, {about}", {"actions": len(also)}, {"actions": len(taken)})
        same(f"backdated, {about}", late_loan, loan)
        names = {name: sums.get(code, 0) for name, code in CODES.items()}
        same(f"backdated, {about}", {name: late_sums.get(code, 0) for name, code in CODES.items()}, names)
