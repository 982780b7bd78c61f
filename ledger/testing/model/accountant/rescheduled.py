"""Late borrowers whose loans are rescheduled, by the rules in the section "Rescheduling" of docs/loans.md.

The daily calculation of `by_day.py` already checks that each day is charged once. This scenario adds the events that it leaves
out: overdue due dates that move, payments in advance in any order, and rate changes on a subsidised loan. It also checks that
a rate outside the product's limits is rejected, and that no rescheduling improves the class.
"""

from __future__ import annotations

from datetime import date
from fractions import Fraction
from typing import Any

from by_day import LOAN, ByDay, due_days
from deposit_model import DAY
from lending import CLASSES
from session import Mismatch, Session

SUBSIDY_POINTS = 1


class Rescheduled(ByDay):
    """The scenario of one loan."""

    def __init__(self, fen: str, seed: int) -> None:
        super().__init__(fen, seed)
        self.terms |= {
            "periods": self.rng.randrange(3, 8),
            "amortisation": self.rng.choice(["equal_instalment", "equal_instalment", "equal_principal", "interest_only"]),
            "prepayment": "keep_instalments",
            "in_advance": self.rng.choice(["next_instalments", "last_instalments", "spread"]),
            "settlement_day_bears_interest": False,
            "rate_min": "3",
            "rate_max": "8",
        }
        if self.terms["interest_on"] == "schedule":
            self.terms["subsidy"] = {"party": "900003", "points": str(SUBSIDY_POINTS), "share_max": "100"}

    def accrue(self, regular: Fraction, late: Fraction) -> None:
        """The provider pays its percentage points of each day's ordinary interest, whatever the rate becomes later."""
        super().accrue(regular, late)
        if "subsidy" in self.terms:
            self.subsidy += regular * SUBSIDY_POINTS / self.rate

    def next_action(self, session: Session, loan: dict[str, Any]) -> None:
        """Pays what is due after about a month, and occasionally pays more or has the loan rescheduled."""
        unpaid = [row for row in loan["instalments"] if any(map(int, row["outstanding"].values()))]
        due = sum(sum(map(int, row["outstanding"].values())) for row in unpaid if row["due_on"] <= str(self.day))
        chance = self.rng.random()
        if chance < 0.03:
            self.pay(session, "repay", due)
        elif chance < 0.05 and self.terms["interest_on"] == "balance":
            self.pay(session, "repay", due + (int(loan["payoff"]) - due) * self.rng.randrange(10, 80) // 100)
        elif chance > 0.96:
            self.reschedule(session, loan, [row["due_on"] for row in unpaid if row["kind"] == "instalment"])

    def reschedule(self, session: Session, loan: dict[str, Any], unpaid: list[str]) -> None:
        """Moves the oldest unpaid instalment or changes the rate."""
        if unpaid and unpaid[0] < str(self.day) and self.rng.random() < 0.5:
            to = max(date.fromisoformat(unpaid[0]), self.day) + self.rng.randrange(1, 40) * DAY
            self.post(session, "reschedule", **{"from": unpaid[0], "to": str(to)})
        elif str(self.day) < due_days(loan)[-1]:
            outside = self.rng.choice(["2.99", "8.01"])
            status = session.submit(
                "reschedule", id=5000 + len(self.trace), loan_id=LOAN, effective_on=str(self.day), rate=outside
            )
            if status != "rate_outside_product":
                raise Mismatch(f"{self.day}: a rate of {outside} % has the status {status}; {self.trace}, {self.terms}")
            self.rate = Fraction(self.rng.randrange(300, 800), 100)
            self.post(session, "reschedule", rate=f"{float(self.rate):.2f}")
        after = session.execute("lookup_loans", ids=[str(LOAN)])[0]
        if CLASSES.index(after["class"]) < CLASSES.index(loan["class"]):
            raise Mismatch(f"{self.day}: the class improved from {loan['class']} to {after['class']}; {self.trace}, {self.terms}")
