"""Waivers, negotiated settlements, sales for a price, repricing and amortised fees, by docs/loans.md and docs/loan-pricing.md.

The daily calculation of `by_day.py` gives the debt on any day. A waiver lowers it like a payment and is an expense. A
negotiated settlement waives all of it but the payment. A sale gains the price less the debt.
"""

from __future__ import annotations

from datetime import date
from fractions import Fraction
from typing import Any

from by_day import ByDay, due_days
from deposit_model import DAY
from portfolio import CODES, YUAN
from session import Mismatch, Session

SALE_RESULT = 9057
FEE_PERCENT = 2
RATE_MIN, RATE_MAX = 3, 8


def percent(rate: Fraction) -> str:
    """Formats a rate."""
    return f"{float(rate):.2f}"


class Workout(ByDay):
    """The scenario of one loan."""

    def __init__(self, fen: str, seed: int) -> None:
        super().__init__(fen, seed)
        self.terms = {
            "id": "301",
            "ledger": YUAN,
            "rate_per": "year",
            "rate_min": str(RATE_MIN),
            "rate_max": str(RATE_MAX),
            "periods": self.rng.randrange(2, 7),
            "period": {"unit": "month", "every": 1},
            "amortisation": self.rng.choice(["equal_instalment", "equal_principal", "interest_only"]),
            "interest_accrual": "daily",
            "day_count": self.rng.choice(["act/360", "act/365"]),
            "interest_on": "balance",
            "penalty_multiple": self.rng.choice(["1", "1.5"]),
            "classification": {"non_accrual": 1000},
            "fees": {"disbursement": {"percent": str(FEE_PERCENT)}},
            "amortise_disbursement_fee": True,
        }
        self.margin = self.rate - 3
        if self.rng.random() < 0.5:
            self.terms["floating"] = {"reference": "3", "from": str(self.day)}
        self.disbursed_on = self.day
        self.first_schedule: list[tuple[date, int]] = []
        self.announced: tuple[date, Fraction] | None = None
        self.waived = Fraction(0)
        self.price: int | None = None

    def debt(self) -> Fraction:
        """Returns the amount that settles the loan today."""
        return self.drawn + self.cost - self.paid - self.waived

    def next_action(self, session: Session, loan: dict[str, Any]) -> None:
        """Pays what is due after some weeks, and occasionally grants a concession, reprices the product or ends the loan."""
        rows = [row for row in loan["instalments"] if row["kind"] == "instalment"]
        if not self.first_schedule:
            self.first_schedule = [(date.fromisoformat(row["due_on"]), int(row["due"]["principal"])) for row in rows]
        billed = [row["outstanding"] for row in loan["instalments"] if row["due_on"] <= str(self.day)]
        chance = self.rng.random()
        if chance < 0.04:
            self.pay(session, "repay", sum(int(amount) for parts in billed for amount in parts.values()))
        elif chance < 0.06:
            self.waive(session, "interest", sum(int(parts["interest"]) for parts in billed))
        elif chance < 0.08:
            self.waive(session, "principal", int(loan["balances"]["principal"]) // 2)
        elif chance < 0.1 and self.announced is None and str(self.day) < due_days(loan)[-1]:
            self.reprice(session)
        elif chance > 0.995:
            payment = int(loan["payoff"]) * self.rng.randrange(100) // 100
            self.post(session, "settle", amount=str(payment))
            self.paid += payment
            self.waived += self.debt()
        elif chance > 0.99:
            self.price = int(loan["payoff"]) * self.rng.randrange(50, 130) // 100 + 1
            self.post(session, "sell", owner=77, price=str(self.price))
            self.compare_sale(session, self.price)
        if self.announced is not None and self.announced[0] == self.day:
            self.rate, self.announced = self.announced[1], None

    def waive(self, session: Session, kind: str, amount_max: int) -> None:
        """Waives a part of an amount."""
        if amount := amount_max * self.rng.choice([30, 100]) // 100:
            self.post(session, "waive_debt", kind=kind, amount=str(amount))
            self.waived += amount

    def reprice(self, session: Session) -> None:
        """Announces a reference rate or a fixed rate. The product's limits are the floor and the cap."""
        start, rate = self.day + self.rng.randrange(15) * DAY, Fraction(self.rng.randrange(300, 800), 100)
        if "floating" in self.terms:
            self.terms["floating"] = {"reference": percent(rate - 2), "from": str(start)}
            rate = min(max(rate - 2 + self.margin, Fraction(RATE_MIN)), Fraction(RATE_MAX))
        else:
            self.terms["repricing"] = {"annual_rate": percent(rate), "from": str(start)}
        session.submit_ok("put_product", **self.terms)
        self.trace.append(f"{self.day} {percent(rate)} % from {start}")
        self.announced = start, rate

    def unearned_fee(self) -> Fraction:
        """Returns the fee's share of the first schedule's principal-days that follow the last month-end."""

        def principal_days(start: date) -> int:
            return sum(principal * max(0, (due_on - start).days) for due_on, principal in self.first_schedule)

        since = max(self.day.replace(day=1), self.disbursed_on)
        return Fraction(self.drawn * FEE_PERCENT, 100) * principal_days(since) / principal_days(self.disbursed_on)

    def balances(self, session: Session) -> dict[str, int]:
        """Returns the balances of the bank's accounts by name, with credits positive."""
        totals = session.totals(YUAN)
        found = {name: totals.get(code, 0) for name, code in (CODES | {"sale result": SALE_RESULT}).items()}
        return found | {"income": found["interest income"] + found["penalty income"]}

    def assert_close(self, found: dict[str, int], expected: dict[str, Fraction | int]) -> None:
        """Compares amounts. Each bill and each event may round once."""
        for name, amount in expected.items():
            if abs(found[name] - Fraction(amount)) > len(self.trace) + len(self.first_schedule):
                raise Mismatch(f"{self.day}: {name} is {found[name]}, expected {float(amount):.2f}; {self.trace}, {self.terms}")

    def compare_sale(self, session: Session, price: int) -> None:
        """The buyer owes the price, the fee is earned, and the result is neither a credit loss nor a recovery."""
        expected: dict[str, Fraction | int] = {"sold": -price, "sale result": price - self.debt(), "income": self.cost}
        expected |= {"fee income": Fraction(self.drawn * FEE_PERCENT, 100), "waived": -self.waived}
        expected |= dict.fromkeys(["principal", "interest receivable", "suspense", "written off", "recovery"], 0)
        self.assert_close(self.balances(session), expected)

    def is_open(self, loan: dict[str, Any]) -> bool:
        """The scenario ends with a sale, too."""
        return self.price is None and super().is_open(loan)

    def compare(self, session: Session, loan: dict[str, Any]) -> None:
        """Compares the loan with the model at the start of the business date."""
        if self.price is not None:
            return
        unearned = self.unearned_fee() if int(loan["balances"]["principal"]) else Fraction(0)
        expected: dict[str, Fraction | int] = {"payoff": self.debt(), "income": self.cost, "waived": -self.waived}
        expected |= {"suspense": unearned, "fee income": Fraction(self.drawn * FEE_PERCENT, 100) - unearned}
        self.assert_close(self.balances(session) | {"payoff": int(loan["payoff"])}, expected)
