"""Receivables that a bank buys, by the rules of docs/receivables.md: their holders, the payments at and after maturity, and
the bank's daily income from discounts and penalty interest.
"""

from __future__ import annotations

import random
from dataclasses import dataclass, field
from datetime import date
from fractions import Fraction

from deposit_model import DAY
from session import Mismatch, Session

YUAN = 156
CASH = (((1 << 64) - 1) << 64) + 0xF1801
BANK = CASH + 1
DEBTOR, SUPPLIER, FIRM = 7 << 64, 8 << 64, 9 << 64
HOLDERS = (SUPPLIER, FIRM, BANK)
INCOME = 9056


@dataclass
class Part:
    """A purchase by the bank, with its discount and date."""

    discount: int
    bought_on: date


@dataclass
class Claim:
    """A receivable: its amount, due date and holders."""

    number: int
    due_on: date
    penalty_rate: int
    parts: dict[int, int]
    bought: list[Part] = field(default_factory=list)

    @property
    def owed(self) -> int:
        """Returns the total owed to all holders."""
        return sum(self.parts.values())

    def earned(self, day: date) -> Fraction:
        """Returns the discount earned by the end of a day. It accrues evenly from the purchase to the due date."""
        total = Fraction(0)
        for part in self.bought:
            days, all_days = (min(day + DAY, self.due_on) - part.bought_on).days, (self.due_on - part.bought_on).days
            total += Fraction(part.discount * days, all_days) if all_days else part.discount
        return total


class ReceivableScenario:
    """The scenario of one debtor, several receivables, and a bank that buys some."""

    def __init__(self, fen: str, seed: int) -> None:
        self.rng = random.Random(seed)
        self.fen = fen
        self.day = date(2026, self.rng.randrange(1, 13), 5)
        self.claims: list[Claim] = []
        self.balances = {account: Fraction(0) for account in (DEBTOR, *HOLDERS)}
        self.penalties = Fraction(0)
        """The penalty interest that the bank has received."""
        self.payments = 0
        self.id = 100

    def number(self) -> int:
        """Returns a new id."""
        self.id += 1
        return self.id

    def run(self) -> None:
        """Runs for some months. At the end the debtor has enough funds to pay everything."""
        session = Session.for_scenario(self.fen, self.rng, YUAN)
        try:
            # Accounts with an unlimited overdraft are the bank's own.
            flags = {account: ["debits_must_not_exceed_credits"] for account in (DEBTOR, SUPPLIER, FIRM)}
            for account in (CASH, *self.balances):
                code = {CASH: 1001, BANK: 1801}.get(account, 1)
                event = {"id": account, "ledger": YUAN, "code": code, "flags": flags.get(account, [])}
                session.submit_ok("create_accounts", events=[event])
            session.submit_ok("day_end", through=str(self.day - DAY))
            for step in range(self.rng.randrange(60, 200)):
                self.next_action(session, step)
                self.end_day(session)
            self.credit_debtor(session, sum(claim.owed for claim in self.claims) * 2)
            while any(claim.owed for claim in self.claims):
                self.end_day(session)
            self.end_day(session)
            session.check_batched_day_ends(YUAN)
        finally:
            session.close()

    def credit_debtor(self, session: Session, amount: int) -> None:
        """Credits the debtor with income."""
        event = {"id": self.number(), "debit_account_id": CASH, "credit_account_id": DEBTOR, "amount": str(amount)}
        if amount:
            session.submit_ok("create_transfers", events=[{**event, "ledger": YUAN, "code": 1}])
            self.balances[DEBTOR] += amount

    def next_action(self, session: Session, step: int) -> None:
        """Confirms, assigns or sells a receivable, or credits the debtor."""
        chance = self.rng.random()
        outstanding = [claim for claim in self.claims if claim.due_on >= self.day and claim.parts]
        if chance < 0.08 or step == 0:
            amount, due_on = self.rng.randrange(1000, 10_000_000), self.day + self.rng.randrange(1, 90) * DAY
            claim = Claim(self.number(), due_on, self.rng.choice([0, 18]), {SUPPLIER: amount})
            fields = {"debtor_account_id": DEBTOR, "supplier_account_id": SUPPLIER, "due_on": str(due_on)}
            penalty = {"penalty_rate": str(claim.penalty_rate)} if claim.penalty_rate else {}
            session.submit_ok("confirm_receivable", id=claim.number, amount=str(amount), **fields, **penalty)
            self.claims.append(claim)
        elif chance < 0.25 and outstanding:
            self.assign(session, self.rng.choice(outstanding))
        elif chance < 0.35:
            self.credit_debtor(session, self.rng.randrange(1, 9_000_000))

    def assign(self, session: Session, claim: Claim) -> None:
        """Assigns part of a receivable to another holder, or sells it to the bank."""
        holder = self.rng.choice([one for one in (SUPPLIER, FIRM) if claim.parts.get(one)] or [0])
        if not holder:
            return
        amount = self.rng.randrange(1, claim.parts[holder] + 1)
        to = self.rng.choice([BANK, FIRM if holder == SUPPLIER else SUPPLIER])
        fields = {"id": self.number(), "receivable_id": claim.number, "from_account_id": holder, "to_account_id": to}
        if to == BANK:
            price = amount - amount * self.rng.randrange(0, 40) // 1000
            session.submit_ok("sell_receivable", **fields, amount=str(amount), price=str(price))
            claim.bought.append(Part(amount - price, self.day))
            self.balances[holder] += price
            self.balances[BANK] -= price
        else:
            session.submit_ok("pass_receivable", **fields, amount=str(amount))
        claim.parts[holder] -= amount
        claim.parts[to] = claim.parts.get(to, 0) + amount

    def end_day(self, session: Session) -> None:
        """Pays what is due as far as funds allow, and compares each account."""
        session.close_day(self.day)
        reported = session.execute("lookup_receivables", ids=[str(claim.number) for claim in self.claims])
        for claim, one in zip(self.claims, reported, strict=True):
            if claim.due_on <= self.day and claim.owed:
                self.collect(claim, {int(part["account_id"]): int(part["amount"]) for part in one["holdings"]})
        found = session.balances(YUAN)
        balances = {account: found[str(account)] for account in (DEBTOR, *HOLDERS)}
        income = session.totals(YUAN).get(INCOME, 0)
        earned = sum((claim.earned(self.day) for claim in self.claims), self.penalties)
        expected = {**self.balances, BANK: self.balances[BANK] - earned}
        # Each part of each payment, and each day's discount, is rounded to the minor unit.
        tolerance = self.payments + sum(len(claim.bought) for claim in self.claims)
        context = f"{self.day}, {self.claims}"
        assert_close(context, {**balances, INCOME: income}, {**expected, INCOME: earned}, tolerance)
        if any(claim.owed and claim.due_on <= self.day for claim in self.claims) and balances[DEBTOR] > tolerance:
            raise Mismatch(f"{context}: the debtor has {balances[DEBTOR]} and does not pay")
        if not any(claim.owed for claim in self.claims) and balances[BANK]:
            raise Mismatch(f"{context}: fully paid, but {balances[BANK]} remains on the buyer's account")
        self.day += DAY

    def collect(self, claim: Claim, reported: dict[int, int]) -> None:
        """Pays the holders pro rata. Penalty interest is paid with the principal on which it accrued."""
        owed, left = claim.owed, sum(reported.values())
        late = Fraction(claim.penalty_rate * (self.day - claim.due_on).days, 100 * 360)
        for holder, part in claim.parts.items():
            paid = part - reported.get(holder, 0)
            if abs(paid - Fraction(part * (owed - left), owed)) > len(claim.parts):
                raise Mismatch(f"{self.day}, {claim}: {holder} is paid {paid} of {owed - left}")
            self.balances[holder] += paid * (1 + late)
            self.balances[DEBTOR] -= paid * (1 + late)
            self.penalties += paid * late if holder == BANK else 0
            self.payments += bool(paid)
        claim.parts = {holder: reported.get(holder, 0) for holder in claim.parts}


def assert_close(context: str, reported: dict[int, int], expected: dict[int, Fraction], tolerance: int) -> None:
    """Asserts that two amounts are equal within a tolerance, in minor units."""
    differences = {
        key: f"{reported[key]}, expected {float(expected[key])}"
        for key in expected
        if abs(reported[key] - expected[key]) > tolerance
    }
    if differences:
        raise Mismatch(f"{context}: {differences}")
