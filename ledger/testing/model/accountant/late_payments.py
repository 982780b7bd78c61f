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

from deposit_model import DAY
from portfolio import CASH, CODES, YUAN, random_terms
from session import Session, assert_equal

ACCOUNT, LOAN = 7 << 64, 5


@dataclass
class Event:
    """A loan event, its effective date, and the number of days by which it is reported late."""

    effective_on: date
    delay_days: int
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
        self.actions = sorted(actions, key=lambda action: action.effective_on)
        # Events with the same effective date apply in the order in which they were reported.
        for before, action in pairwise(self.actions):
            action.delay_days = (
                max(action.delay_days, before.delay_days) if action.effective_on == before.effective_on else action.delay_days
            )
        if self.terms.get("prepayment") == "full_settlement_only":
            self.delay_settlements()

    def delay_settlements(self) -> None:
        """Reports each prepayment after all earlier events. A `full_settlement_only` loan accepts only the payoff amount,
        which depends on the payments reported so far.
        """
        latest = self.first
        for action in self.actions:
            reported_on = action.effective_on + action.delay_days * DAY
            if action.op == "prepay":
                reported_on = max(reported_on, latest)
                action.delay_days = (reported_on - action.effective_on).days
            latest = max(latest, reported_on)

    def state_terms(self) -> dict[str, Any]:
        """Returns the terms that the product leaves to each loan."""
        terms, stated = self.terms, dict[str, Any]()
        if "annual_rate" not in terms:
            rate = Fraction(self.rng.randrange(400, 600), 20_000 if terms["rate_per"] == "day" else 100)
            stated["daily_rate" if terms["rate_per"] == "day" else "annual_rate"] = f"{float(rate):.6f}"
        if "periods" not in terms:
            most = min(14, int(terms.get("periods_max", 14)))
            periods = self.rng.randrange(int(terms.get("periods_min", 3)), most)
            stated["periods"] = 1 if terms["amortisation"] == "bullet" else periods
        return stated

    def next_action(self, number: int) -> Event:
        """Returns a random event, usually a repayment."""
        rng, day = self.rng, self.first + self.rng.randrange(1, self.days) * DAY
        fields: dict[str, Any] = {"id": 2000 + number, "loan_id": LOAN, "effective_on": str(day)}
        op = rng.choice(["repay", "repay", "repay", "repay", "charge", "prepay"])
        if op == "charge":
            fields |= {"kind": rng.choice(["fee", "penalty"]), "due_on": str(day)}
        fields["amount"] = str(rng.randrange(1, 5000 if op == "charge" else max(2, self.amount // 3)))
        return Event(day, rng.choice([0, 0, 1, 5, 20, 60]), op, fields)

    def run_events(self, actions: list[Event], is_late: bool) -> tuple[list[Event], dict[str, Any], dict[int, int]]:
        """Runs a ledger until all events are reported. Returns the accepted events, the loan and the bank's balances."""
        session, accepted = Session(self.fen), []
        try:
            session.submit_ok("put_product", **self.terms)
            accounts = [{"id": CASH, "ledger": YUAN, "code": 1001}, {"id": ACCOUNT, "ledger": YUAN, "code": 2001}]
            session.submit_ok("create_accounts", events=accounts)
            fields = {"product_id": self.terms["id"], "account_id": ACCOUNT, "effective_on": str(self.first)}
            session.submit_ok("disburse", id=1000, loan_id=LOAN, amount=str(self.amount), **fields, **self.stated)
            for day in (self.first + number * DAY for number in range(self.days + 61)):
                for action in actions:
                    if action.effective_on + (action.delay_days if is_late else 0) * DAY != day:
                        continue
                    if session.submit(action.op, **action.fields) == "created":
                        accepted.append(action)
                session.submit_ok("day_end", through=str(day))
            (loan,) = session.execute("lookup_loans", ids=[str(LOAN)])
            return accepted, loan, session.totals(YUAN)
        finally:
            session.close()

    def run(self) -> None:
        """Checks that events accepted on time are also accepted late, with the same result."""
        accepted, loan, totals = self.run_events(self.actions, is_late=False)
        accepted_late, late_loan, late_totals = self.run_events(accepted, is_late=True)
        context = f"a loan of {self.amount} on {self.first}, {self.stated}, {accepted}, {self.terms}"
        assert_equal(f"accepted late, {context}", {"actions": len(accepted_late)}, {"actions": len(accepted)})
        assert_equal(f"backdated, {context}", late_loan, loan)
        names = {name: totals.get(code, 0) for name, code in CODES.items()}
        assert_equal(f"backdated, {context}", {name: late_totals.get(code, 0) for name, code in CODES.items()}, names)
