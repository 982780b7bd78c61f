"""A model of customers' daily and annual payment limits, from only docs/accounts.md ("Customers").

A limit covers payments to third parties in the limit's currency. A reservation counts on the day on which it is made,
until it is released; its posted part stays counted. Rejected chains do not count.
"""

from __future__ import annotations

import random
from dataclasses import dataclass, field
from datetime import date, timedelta
from typing import Any, Protocol

YUAN, DOLLAR = 156, 840
FIRST = date(2026, 12, 20)


class Executor(Protocol):
    """A ledger that executes commands."""

    def execute(self, op: str, **fields: Any) -> list[Any]:
        """Executes a command and returns its results."""

    def submit_ok(self, op: str, **fields: Any) -> None:
        """Executes one event, and raises an exception unless it succeeds."""


class LimitMismatch(Exception):
    """The ledger accepted a payment over a limit, or rejected one within it."""


@dataclass
class Customer:
    """A customer with two yuan accounts and one dollar account, and their yuan payments to third parties."""

    number: int
    day_max: int
    year_max: int
    today: int = 0
    this_year: int = 0

    def account(self, index: int) -> int:
        """Returns an account id. Accounts 0 and 1 are in yuan, and 2 is in dollars."""
        return (self.number << 64) + index + 1

    def expected_status(self, amount: int) -> str:
        """Returns the expected status of a payment to a third party."""
        if self.today + amount > self.day_max:
            return "exceeds_customer_day_max"
        return "exceeds_customer_year_max" if self.this_year + amount > self.year_max else "created"

    def pay(self, amount: int) -> None:
        """Counts an amount towards the limits. A release is negative."""
        self.today += amount
        self.this_year += amount


@dataclass
class Reservation:
    """A reservation in favour of a third party."""

    payer: Customer
    amount: int
    day: date
    id: int


@dataclass
class Spending:
    """The scenario of a few weeks around a year-end."""

    seed: int
    customers: list[Customer] = field(default_factory=list)
    open: list[Reservation] = field(default_factory=list)
    day: date = FIRST
    transfer: int = 100

    def run(self, session: Executor) -> None:
        """Runs the days' payments and checks every status."""
        rng = random.Random(self.seed)
        session.submit_ok("create_accounts", events=[{"id": 1, "ledger": YUAN, "code": 1}])
        for number in (5, 6, 7):
            customer = Customer(number, rng.randrange(1, 50) * 100, rng.randrange(50, 400) * 100)
            self.customers.append(customer)
            for index, ledger in enumerate((YUAN, YUAN, DOLLAR)):
                session.submit_ok("create_accounts", events=[{"id": customer.account(index), "ledger": ledger, "code": 1}])
                limits = {"ledger": YUAN, "day_max": str(customer.day_max), "year_max": str(customer.year_max)}
                session.submit_ok("set_customer", account_id=customer.account(index), state="active", **limits)
        session.submit_ok("day_end", through=str(FIRST - timedelta(days=1)))
        for _ in range(rng.randrange(5, 20)):
            for _ in range(rng.randrange(12)):
                action = rng.choice(
                    [self.pay, self.pay, self.pay_in_dollars, self.pay_through_own_account, self.reserve, self.end_reservation]
                )
                action(session, rng)
            session.submit_ok("day_end", through=str(self.day))
            before, self.day = self.day, self.day + timedelta(days=1)
            for customer in self.customers:
                customer.today = 0
                customer.this_year = customer.this_year if before.year == self.day.year else 0

    def event(self, payer: int, payee: int, amount: int, ledger: int = YUAN, **more: Any) -> dict[str, Any]:
        """Builds a transfer with a new id."""
        self.transfer += 1
        sides = {"debit_account_id": payer, "credit_account_id": payee, "amount": str(amount)}
        return {"id": self.transfer, **sides, "ledger": ledger, "code": 1, **more}

    def expect(self, session: Executor, events: list[dict[str, Any]], statuses: list[str]) -> None:
        """Sends the events in one command and checks their statuses."""
        reported = [result["status"] for result in session.execute("create_transfers", events=events)]
        if reported != statuses:
            spent = [(one.number, one.today, one.day_max, one.this_year, one.year_max) for one in self.customers]
            raise LimitMismatch(f"{self.day}: {events} returned {reported}, expected {statuses}; spent {spent}")

    def choose_payment(self, rng: random.Random) -> tuple[Customer, int, int]:
        """Chooses a payer, a payee among other customers and the bank, and an amount."""
        payer, payee = rng.sample(self.customers, 2)
        amount = rng.choice([1, payer.day_max - payer.today, payer.day_max, rng.randrange(1, 3000)])
        return payer, rng.choice([1, payee.account(rng.randrange(2))]), max(1, amount)

    def pay(self, session: Executor, rng: random.Random) -> None:
        """Pays a third party, or moves money between the customer's own accounts."""
        payer, payee, amount = self.choose_payment(rng)
        if rng.random() < 0.3:
            self.expect(session, [self.event(payer.account(0), payer.account(1), amount)], ["created"])
            return
        status = payer.expected_status(amount)
        self.expect(session, [self.event(payer.account(rng.randrange(2)), payee, amount)], [status])
        payer.pay(amount if status == "created" else 0)

    def pay_in_dollars(self, session: Executor, rng: random.Random) -> None:
        """Pays in dollars, which a yuan limit ignores."""
        payer, payee = rng.sample(self.customers, 2)
        event = self.event(payer.account(2), payee.account(2), rng.randrange(1, 10**7), DOLLAR)
        self.expect(session, [event], ["created"])

    def pay_through_own_account(self, session: Executor, rng: random.Random) -> None:
        """Sends a chain: to the customer's other account, and from there to a third party."""
        payer, payee, amount = self.choose_payment(rng)
        first = self.event(payer.account(0), payer.account(1), amount, flags=["linked"])
        status = payer.expected_status(amount)
        statuses = ["created" if status == "created" else "linked_event_failed", status]
        self.expect(session, [first, self.event(payer.account(1), payee, amount)], statuses)
        payer.pay(amount if status == "created" else 0)

    def reserve(self, session: Executor, rng: random.Random) -> None:
        """Reserves an amount, which counts like a payment."""
        payer, payee, amount = self.choose_payment(rng)
        event, status = self.event(payer.account(0), payee, amount, flags=["pending"]), payer.expected_status(amount)
        self.expect(session, [event], [status])
        if status == "created":
            payer.pay(amount)
            self.open.append(Reservation(payer, amount, self.day, event["id"]))

    def end_reservation(self, session: Executor, rng: random.Random) -> None:
        """Posts or releases a reservation, on the same day or later."""
        if not self.open:
            return
        one = self.open.pop(rng.randrange(len(self.open)))
        posted = rng.choice([0, one.amount, rng.randrange(one.amount + 1)])
        flag = "post_pending_transfer" if posted else "void_pending_transfer"
        self.transfer += 1
        event = {"id": self.transfer, "pending_id": one.id, "amount": str(posted), "flags": [flag]}
        self.expect(session, [event], ["created"])
        rest = one.amount - posted
        one.payer.today -= rest if one.day == self.day else 0
        one.payer.this_year -= rest if one.day.year == self.day.year else 0
