"""A ledger with one loan, for scenarios that calculate its schedule in advance and skip the days between events."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import date
from fractions import Fraction
from typing import Any

from by_day import ACCOUNT, LOAN
from deposit_model import DAY, rounded
from portfolio import CODES, YUAN
from session import Mismatch, Session, assert_equal


@dataclass
class Instalment:
    """An expected instalment. `interest` includes the `subsidy`."""

    due_on: date
    principal: int
    interest: int
    subsidy: int = 0

    @property
    def payable(self) -> int:
        """Returns the borrower's part."""
        return self.principal + self.interest - self.subsidy


def random_start(rng: random.Random) -> date:
    """Returns a disbursement date whose day exists in every month."""
    return date(2026, rng.randrange(1, 13), rng.randrange(1, 29))


def random_terms(rng: random.Random, **overrides: Any) -> dict[str, Any]:
    """Returns a monthly product with interest on the scheduled principal."""
    return {
        "id": "301",
        "ledger": YUAN,
        "rate_per": "year",
        "period": {"unit": "month", "every": 1},
        "amortisation": rng.choice(["equal_principal", "interest_only"]),
        "interest": "declining",
        "interest_accrual": "daily",
        "interest_on": "schedule",
        "day_count": rng.choice(["act/360", "act/365"]),
        "rounding": {"mode": rng.choice(["half_up", "half_even"]), "to": "1"},
        "penalty_multiple": "1.5",
    } | overrides


class SingleLoan:
    """A loan with a random amount and rate. Events are dated on the business date, `day`."""

    def __init__(self, session: Session, rng: random.Random, terms: dict[str, Any], start: date) -> None:
        self.session, self.terms = session, terms
        self.start = self.day = start
        self.amount = rng.randrange(1_000_000, 30_000_000)
        self.rate = Fraction(rng.randrange(400, 1200), 10_000)
        """The annual rate at disbursement, as a fraction of one."""
        self.past_principals: list[int] = []
        self.trace: list[str] = []

    @classmethod
    @contextmanager
    def open(cls, fen: str, rng: random.Random, terms: dict[str, Any], start: date) -> Iterator[SingleLoan]:
        """Registers the product in a new ledger. A failure is reported with the events that led to it."""
        loan = cls(Session(fen), rng, terms, start)
        try:
            loan.session.submit_ok("put_product", **terms)
            loan.session.submit_ok("create_accounts", events=[{"id": ACCOUNT, "ledger": YUAN, "code": 2001}])
            yield loan
        except Mismatch as mismatch:
            raise Mismatch(f"{loan.day}: {mismatch}; {loan.trace}, {terms}") from None
        finally:
            loan.session.close()

    def post(self, op: str, status: str = "created", **fields: Any) -> None:
        """Sends an event and checks its status. A rejected event must change neither the loan nor any balance."""
        before = None if status == "created" else self.snapshot()
        self.trace.append(f"{self.day} {op} {fields}")
        found = self.session.submit(op, id=1000 + len(self.trace), loan_id=LOAN, effective_on=str(self.day), **fields)
        assert_equal(op, {"status": found}, {"status": status})
        if before is not None:
            assert_equal(f"after the rejected {op}", self.snapshot(), before)

    def draw(self, status: str = "created", **fields: Any) -> None:
        """Disburses `amount`."""
        self.post("disburse", status, product_id=self.terms["id"], account_id=ACCOUNT, amount=str(self.amount), **fields)

    def disburse(self, periods: int, status: str = "created") -> None:
        """Makes the first draw, which sets the rate and the term."""
        self.draw(status, annual_rate=percent(self.rate), periods=periods)

    def advance_to(self, day: date) -> None:
        """Closes all days before `day`."""
        if day > self.day:
            self.session.close_day(day - DAY)
            self.day = day

    def view(self) -> dict[str, Any]:
        """Returns the loan as the ledger reports it."""
        view: dict[str, Any] = self.session.execute("lookup_loans", ids=[str(LOAN)])[0]
        return view

    def balances(self) -> dict[str, int]:
        """Returns the balances of the control accounts by name, with credits positive."""
        totals = self.session.totals(YUAN)
        return {name: totals.get(code, 0) for name, code in CODES.items()}

    def snapshot(self) -> dict[str, Any]:
        """Returns the loan, if it exists, and all non-zero balances."""
        balances = {account: balance for account, balance in self.session.balances(YUAN).items() if balance}
        return {"loans": self.session.execute("lookup_loans", ids=[str(LOAN)]), "balances": balances}

    def round(self, amount: Fraction) -> int:
        """Rounds to the minor unit by the product's rule."""
        return rounded(amount, self.terms["rounding"]["mode"])

    def principals(self, periods: int) -> list[int]:
        """Returns the principal of each instalment. A rescheduling divides what is left after `past_principals` again.

        The manual has no formula for an equal instalment with uneven periods or rates, so its principal is read from the
        ledger. The last instalment is always the remainder.
        """
        if self.terms["amortisation"] == "equal_instalment":
            parts = [int(row["due"]["principal"]) for row in self.view()["instalments"][: periods - 1]]
        elif self.terms["amortisation"] == "equal_principal":
            past, left = self.past_principals, periods - len(self.past_principals)
            parts = past + [self.round(Fraction(self.amount - sum(past), left))] * (left - 1)
        else:
            parts = [0] * (periods - 1)
        return [*parts, self.amount - sum(parts)]

    def schedule(self, due_dates: Sequence[date], period_rates: Sequence[Fraction]) -> list[Instalment]:
        """Calculates the instalments from the interest that one unit of principal bears in each period."""
        rows, outstanding = [], self.amount
        for due_on, rate, principal in zip(due_dates, period_rates, self.principals(len(due_dates)), strict=True):
            rows.append(Instalment(due_on, principal, self.round(outstanding * rate)))
            outstanding -= principal
        return rows

    def check_schedule(self, expected: Sequence[Instalment]) -> None:
        """Compares the date and the amounts of each instalment."""
        rows = self.view()["instalments"]
        assert_equal("schedule", {"dates": [row["due_on"] for row in rows]}, {"dates": [str(row.due_on) for row in expected]})
        for row, instalment in zip(rows, expected, strict=True):
            found = {part: int(row["due"][part]) for part in ("principal", "interest")} | {"subsidy": int(row["subsidised"])}
            amounts = {"principal": instalment.principal, "interest": instalment.interest, "subsidy": instalment.subsidy}
            assert_equal(f"instalment of {instalment.due_on}", found, amounts)

    def repay_on_time(self, rows: Sequence[Instalment], credit: int = 0) -> None:
        """Pays each instalment on its due date. The first `credit` of them has been paid in advance."""
        for row in rows:
            covered = min(credit, row.payable)
            credit -= covered
            self.advance_to(row.due_on)
            if row.payable > covered:
                self.post("repay", amount=str(row.payable - covered))

    def check_closed(self, interest: int, penalties: int = 0, subsidy: int = 0) -> None:
        """Closes the day. The loan must be repaid, and only its income and the subsidy receivable may remain."""
        self.advance_to(self.day + DAY)
        expected = dict.fromkeys(CODES, 0) | {"interest income": interest, "penalty income": penalties, "subsidy": -subsidy}
        assert_equal("after the last payment", self.balances() | {"state": self.view()["state"]}, expected | {"state": "closed"})


def percent(rate: Fraction) -> str:
    """Formats a rate as a percentage."""
    return f"{float(rate * 100):.2f}"
