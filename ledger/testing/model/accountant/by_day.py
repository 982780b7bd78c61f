"""Loans whose daily interest varies: it follows the balance, the rate changes, or more is drawn.

By docs/loans.md, each day accrues the daily rate on its closing principal. Overdue principal accrues the penalty rate
instead, but no less than the regular rate while instalments still bill interest on the balance. However payments are
allocated, the total paid plus the payoff amount must equal the draws plus the accrued cost, which is the bank's income.
Each bill and each payment may round once.
"""

from __future__ import annotations

import random
from datetime import date
from fractions import Fraction
from typing import Any

from deposit_model import DAY
from lending import YEAR
from portfolio import CASH, CODES, YUAN, published_terms
from session import Mismatch, Session

ACCOUNT, LOAN = 7 << 64, 5


def random_terms(rng: random.Random) -> dict[str, Any]:
    """Returns the published product with interest on the balance, or a random one."""
    if rng.random() < 0.2:
        return published_terms("technology")
    return {
        "id": "301",
        "ledger": YUAN,
        "rate_per": "year",
        "periods": rng.randrange(1, 7),
        "period": {"unit": "month", "every": 1},
        "amortisation": rng.choice(["bullet", "bullet", "interest_only", "equal_principal", "equal_instalment"]),
        "interest": "declining",
        "interest_accrual": "daily",
        "day_count": rng.choice(["act/360", "act/365"]),
        "rounding": {"mode": rng.choice(["half_up", "half_even"]), "to": "1"},
        "interest_on": rng.choice(["balance", "balance", "schedule"]),
        "settlement_day_bears_interest": rng.random() < 0.3,
        "prepayment": rng.choice(["keep_instalments", "shorten_term", "smaller_instalments"]),
        "penalty_multiple": rng.choice(["0", "1", "1.5"]),
        "draws_max": 4,
    }


def due_days(loan: dict[str, Any]) -> list[str]:
    """Returns the due days of the instalments, or of the prepayment if it left none."""
    rows = loan["instalments"]
    return [row["due_on"] for row in rows if row["kind"] == "instalment"] or [rows[-1]["due_on"]]


class ByDay:
    """The scenario of one loan."""

    def __init__(self, fen: str, seed: int) -> None:
        rng = self.rng = random.Random(seed)
        self.fen, self.terms = fen, random_terms(rng)
        self.day = date(2026, rng.randrange(1, 13), rng.randrange(1, 29))
        self.rate = Fraction(rng.randrange(300, 800), 100)
        self.drawn, self.paid, self.cost = 0, 0, Fraction(0)
        self.subsidy = Fraction(0)
        self.trace: list[str] = []

    def post(self, session: Session, op: str, **fields: Any) -> None:
        """Sends a loan event dated today."""
        self.trace.append(f"{self.day} {op} {fields}")
        session.submit_ok(op, id=1000 + len(self.trace), loan_id=LOAN, effective_on=str(self.day), **fields)

    def draw(self, session: Session, **stated: str) -> None:
        """Disburses a draw."""
        amount = int(self.terms.get("amount_min", 100_000)) * self.rng.randrange(100, 900) // 100
        self.post(session, "disburse", product_id=self.terms["id"], account_id=ACCOUNT, amount=str(amount), **stated)
        self.drawn += amount

    def pay(self, session: Session, op: str, amount: int) -> None:
        """Repays an amount."""
        if amount > 0:
            self.post(session, op, amount=str(amount))
            self.paid += amount

    def next_action(self, session: Session, loan: dict[str, Any]) -> None:
        """Usually pays what is due, on time or late, and occasionally makes another change."""
        rng, rows = self.rng, loan["instalments"]
        due = sum(sum(map(int, row["outstanding"].values())) for row in rows if row["due_on"] <= str(self.day))
        is_running = str(self.day) < due_days(loan)[-1]
        if due and rng.random() < (0.6 if any(row["due_on"] == str(self.day) for row in rows) else 0.05):
            self.pay(session, "repay", rng.choice([due, due, due // 2]))
        elif rng.random() < 0.003:
            self.pay(session, "prepay", int(loan["payoff"]))
        elif is_running and self.terms["prepayment"] != "full_settlement_only" and rng.random() < 0.04:
            self.change(session, loan)

    def change(self, session: Session, loan: dict[str, Any]) -> None:
        """Makes an unscheduled change. Loans with scheduled interest get no advance payments, which would not affect it."""
        rng, is_on_balance = self.rng, self.terms["interest_on"] == "balance"
        kind = rng.choice(["repay", "prepay", "rate", "draw", "move", "spread"])
        if kind == "rate":
            self.rate = Fraction(rng.randrange(300, 800), 100)
            self.post(session, "reschedule", rate=f"{float(self.rate):.2f}")
        elif kind == "draw" and sum(" disburse " in line for line in self.trace) < self.terms["draws_max"]:
            self.draw(session)
        elif kind == "move":
            due_on = next(due_on for due_on in due_days(loan) if due_on > str(self.day))
            later = date.fromisoformat(due_on) + rng.randrange(1, 10) * DAY
            self.post(session, "reschedule", **{"from": due_on, "to": str(later)})
        elif kind == "spread":
            self.post(session, "reschedule", first_due_on=str(self.day + rng.randrange(5, 40) * DAY), periods=rng.randrange(1, 5))
        elif (kind == "repay" and is_on_balance) or (
            kind == "prepay" and (is_on_balance or self.terms["prepayment"] != "keep_instalments")
        ):
            self.pay(session, kind, rng.randrange(int(loan["payoff"]) // rng.choice([2, 2, 2, 500]) + 1))

    def daily_interest(self, loan: dict[str, Any]) -> tuple[Fraction, Fraction]:
        """Accrues today's interest on principal that is not yet due, and on principal that is overdue at day-end."""
        rows, today = loan["instalments"], str(self.day)
        overdue = sum(int(row["outstanding"]["principal"]) for row in rows if row["due_on"] <= today)
        multiple = Fraction(self.terms["penalty_multiple"])
        if self.terms["interest_on"] == "balance" and today < due_days(loan)[-1]:
            multiple = max(multiple, Fraction(1))
        daily_rate = self.rate / 100 / YEAR[self.terms["day_count"]]
        return (int(loan["balances"]["principal"]) - overdue) * daily_rate, overdue * multiple * daily_rate

    def accrue(self, regular: Fraction, late: Fraction) -> None:
        """Adds one day's interest on principal that is not due yet and on overdue principal."""
        self.cost += regular + late

    def compare(self, session: Session, loan: dict[str, Any]) -> None:
        """Compares the loan with the model at the start of the business date."""
        totals = session.totals(YUAN)
        earned = sum(totals.get(CODES[name], 0) for name in ("interest income", "penalty income", "suspense"))
        today = self.daily_interest(loan)[0] if self.terms.get("settlement_day_bears_interest") else 0
        found = {"owed": self.paid + self.subsidy + int(loan["payoff"]) - self.drawn - today}
        # A long-overdue loan does not accrue interest.
        if loan["days_past_due"] < 89:
            found["earned"] = Fraction(earned)
        for name, amount in found.items():
            if abs(amount - self.cost) > len(self.trace) + len(loan["instalments"]):
                mismatch = f"{self.day}: {float(amount):.2f} {name}, the accrued cost is {float(self.cost):.2f}"
                raise Mismatch(f"{mismatch}; {self.trace}, {self.terms}")

    def is_open(self, loan: dict[str, Any]) -> bool:
        """Returns whether the borrower still owes the bank anything."""
        return int(loan["payoff"]) > 0

    def run(self) -> None:
        """Runs until the loan is settled or long overdue."""
        session = Session(self.fen)

        def lookup_loan() -> dict[str, Any]:
            loan: dict[str, Any] = session.execute("lookup_loans", ids=[str(LOAN)])[0]
            return loan

        try:
            session.submit_ok("put_product", **self.terms)
            accounts = [{"id": CASH, "ledger": YUAN, "code": 1001}, {"id": ACCOUNT, "ledger": YUAN, "code": 2001}]
            session.submit_ok("create_accounts", events=accounts)
            self.draw(session, annual_rate=f"{float(self.rate):.2f}")
            loan = lookup_loan()
            end = min(date.fromisoformat(due_days(loan)[-1]) + 50 * DAY, self.day + 300 * DAY)
            while self.day < end and self.is_open(loan):
                before = loan
                self.next_action(session, loan)
                loan = lookup_loan()
                regular, late = self.daily_interest(loan)
                if self.terms.get("settlement_day_bears_interest"):
                    regular = max(regular, self.daily_interest(before)[0])
                self.accrue(regular, late)
                session.close_day(self.day)
                self.day += DAY
                loan = lookup_loan()
                self.compare(session, loan)
            session.check_batched_day_ends(YUAN)
        finally:
            session.close()
