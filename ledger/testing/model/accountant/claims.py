"""Receivables that a bank buys, by the rules of docs/receivables.md: their holders, the payments at and after maturity, and
the bank's daily income from discounts and penalty interest.
"""

from __future__ import annotations

import random
from dataclasses import dataclass, field
from datetime import date
from fractions import Fraction

from books import Books, Wrong
from deposit_model import DAY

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


class Trade:
    """The scenario of one debtor, several receivables, and a bank that buys some."""

    def __init__(self, fen: str, seed: int) -> None:
        self.rng = random.Random(seed)
        self.fen = fen
        self.day = date(2026, self.rng.randrange(1, 13), 5)
        self.claims: list[Claim] = []
        self.money = {account: Fraction(0) for account in (DEBTOR, *HOLDERS)}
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
        books = Books.of_a_life(self.fen, self.rng, YUAN)
        try:
            # Accounts with an unlimited overdraft are the bank's own.
            flags = {account: ["debits_must_not_exceed_credits"] for account in (DEBTOR, SUPPLIER, FIRM)}
            for account in (CASH, *self.money):
                code = {CASH: 1001, BANK: 1801}.get(account, 1)
                event = {"id": account, "ledger": YUAN, "code": code, "flags": flags.get(account, [])}
                books.must("create_accounts", events=[event])
            books.must("day_end", through=str(self.day - DAY))
            for step in range(self.rng.randrange(60, 200)):
                self.next_action(books, step)
                self.end_day(books)
            self.pay_in(books, sum(claim.owed for claim in self.claims) * 2)
            while any(claim.owed for claim in self.claims):
                self.end_day(books)
            self.end_day(books)
            books.must_be_the_same_in_leaps(YUAN)
        finally:
            books.close()

    def pay_in(self, books: Books, amount: int) -> None:
        """Credits the debtor with income."""
        event = {"id": self.number(), "debit_account_id": CASH, "credit_account_id": DEBTOR, "amount": str(amount)}
        if amount:
            books.must("create_transfers", events=[{**event, "ledger": YUAN, "code": 1}])
            self.money[DEBTOR] += amount

    def next_action(self, books: Books, step: int) -> None:
        """Confirms, assigns or sells a receivable, or credits the debtor."""
        way = self.rng.random()
        alive = [claim for claim in self.claims if claim.due_on >= self.day and claim.parts]
        if way < 0.08 or step == 0:
            amount, due_on = self.rng.randrange(1000, 10_000_000), self.day + self.rng.randrange(1, 90) * DAY
            claim = Claim(self.number(), due_on, self.rng.choice([0, 18]), {SUPPLIER: amount})
            about = {"debtor_account_id": DEBTOR, "supplier_account_id": SUPPLIER, "due_on": str(due_on)}
            penalty = {"penalty_rate": str(claim.penalty_rate)} if claim.penalty_rate else {}
            books.must("confirm_receivable", id=claim.number, amount=str(amount), **about, **penalty)
            self.claims.append(claim)
        elif way < 0.25 and alive:
            self.hand_over(books, self.rng.choice(alive))
        elif way < 0.35:
            self.pay_in(books, self.rng.randrange(1, 9_000_000))

    def hand_over(self, books: Books, claim: Claim) -> None:
        """Assigns part of a receivable to another holder, or sells it to the bank."""
        holder = self.rng.choice([one for one in (SUPPLIER, FIRM) if claim.parts.get(one)] or [0])
        if not holder:
            return
        amount = self.rng.randrange(1, claim.parts[holder] + 1)
        to = self.rng.choice([BANK, FIRM if holder == SUPPLIER else SUPPLIER])
        order = {"id": self.number(), "receivable_id": claim.number, "from_account_id": holder, "to_account_id": to}
        if to == BANK:
            price = amount - amount * self.rng.randrange(0, 40) // 1000
            books.must("sell_receivable", **order, amount=str(amount), price=str(price))
            claim.bought.append(Part(amount - price, self.day))
            self.money[holder] += price
            self.money[BANK] -= price
        else:
            books.must("pass_receivable", **order, amount=str(amount))
        claim.parts[holder] -= amount
        claim.parts[to] = claim.parts.get(to, 0) + amount

    def end_day(self, books: Books) -> None:
        """Pays what is due as far as funds allow, and compares each account."""
        books.ends_day(self.day)
        told = books.ask("lookup_receivables", ids=[str(claim.number) for claim in self.claims])
        for claim, one in zip(self.claims, told, strict=True):
            if claim.due_on <= self.day and claim.owed:
                self.collect(claim, {int(part["account_id"]): int(part["amount"]) for part in one["holdings"]})
        found = books.balances(YUAN)
        balances = {account: found[str(account)] for account in (DEBTOR, *HOLDERS)}
        income = books.sums(YUAN).get(INCOME, 0)
        earned = sum((claim.earned(self.day) for claim in self.claims), self.penalties)
        right = {**self.money, BANK: self.money[BANK] - earned}
        # Each part of each payment, and each day's discount, is rounded to the minor unit.
        slack = self.payments + sum(len(claim.bought) for claim in self.claims)
        about = f"{self.day}, {self.claims}"
        near(about, {**balances, INCOME: income}, {**right, INCOME: earned}, slack)
        if any(claim.owed and claim.due_on <= self.day for claim in self.claims) and balances[DEBTOR] > slack:
            raise Wrong(f"{about}: the debtor has {balances[DEBTOR]} and does not pay")
        if not any(claim.owed for claim in self.claims) and balances[BANK]:
            raise Wrong(f"{about}: fully paid, but {balances[BANK]} remains on the buyer's account")
        self.day += DAY

    def collect(self, claim: Claim, told: dict[int, int]) -> None:
        """Pays the holders pro rata. Penalty interest is paid with the principal on which it accrued."""
        owed, left = claim.owed, sum(told.values())
        late = Fraction(claim.penalty_rate * (self.day - claim.due_on).days, 100 * 360)
        for holder, part in claim.parts.items():
            paid = part - told.get(holder, 0)
            if abs(paid - Fraction(part * (owed - left), owed)) > len(claim.parts):
                raise Wrong(f"{self.day}, {claim}: {holder} is paid {paid} of {owed - left}")
            self.money[holder] += paid * (1 + late)
            self.money[DEBTOR] -= paid * (1 + late)
            self.penalties += paid * late if holder == BANK else 0
            self.payments += bool(paid)
        claim.parts = {holder: told.get(holder, 0) for holder in claim.parts}


def near(about: str, told: dict[int, int], right: dict[int, Fraction], slack: int) -> None:
    """Asserts that two amounts are equal within a tolerance, in minor units."""
    differ = {key: f"{told[key]}, expected {float(right[key])}" for key in right if abs(told[key] - right[key]) > slack}
    if differ:
        raise Wrong(f"{about}: {differ}")
