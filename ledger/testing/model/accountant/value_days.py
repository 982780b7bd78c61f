"""Savings with simple interest, whose payments are given value dates afterwards or are reversed. After each day the balance
must follow from the value dates alone (docs/deposit-terms.md), and `fen deposit interest` must agree.

Interest is recalculated from the first day on every query, with no state in between, so the model cannot depend on the
order of events.
"""

from __future__ import annotations

import json
import random
import shutil
import subprocess
import tempfile
import uuid
from dataclasses import dataclass
from datetime import date
from fractions import Fraction

from deposit_model import DAY, day_share, ends_period, minor, rounded
from session import Mismatch, Session, assert_equal

CASH, ACCOUNT, PRODUCT, YUAN = 1, 5 << 64, 301, 156


@dataclass
class Entry:
    """A movement and its value date. A negative amount is a withdrawal."""

    number: int
    amount: int
    booked: date
    value_on: date
    is_reversed: bool = False
    reverses: Entry | None = None
    """The payment that this one reverses."""


def by_day(entries: list[Entry]) -> dict[date, int]:
    """Returns the net movement for each value date."""
    moved: dict[date, int] = {}
    for entry in entries:
        moved[entry.value_on] = moved.get(entry.value_on, 0) + entry.amount
    return moved


def reversed_since(entries: list[Entry]) -> dict[int, date]:
    """Returns, for each reversed payment and its reversal by number, the day from which both count."""
    since: dict[int, date] = {}
    for reversal in entries:
        if reversal.reverses is not None:
            since[reversal.number] = since[reversal.reverses.number] = max(reversal.value_on, reversal.reverses.value_on)
    return since


class ValueDays:
    """The scenario of one account over some months."""

    def __init__(self, fen: str, seed: int) -> None:
        self.rng = rng = random.Random(seed)
        self.fen = fen
        self.first = date(2026, rng.randrange(1, 13), rng.randrange(1, 29))
        self.days = rng.randrange(60, 400)
        self.rate = f"{rng.randrange(100, 2400) / 100}"
        self.count = rng.choice(["act/365", "act/360", "30/360"])
        self.posting = {"every": rng.choice(["month", "month", "quarter"]), "booked": rng.choice(["last_day", "next_day"])}
        self.specifies_correction = rng.random() < 0.7
        """Whether the client specifies the correction to posted interest, instead of letting the ledger calculate it."""
        self.entries: list[Entry] = []

    def postings(self, entries: list[Entry], until: date) -> dict[date, int]:
        """Returns the interest by posting date, up to a day."""
        moved = by_day(entries)
        # From the day on which both count, a reversed payment is treated as never made. Until then, its remaining interest is
        # unchanged.
        reversed_on = reversed_since(entries)
        left = moved
        deposited, idle, exact, day = 0, 0, Fraction(0), self.first
        posted: dict[date, int] = {}
        while day <= until:
            if day in reversed_on.values():
                left = by_day([entry for entry in entries if reversed_on.get(entry.number, date.max) > day])
                recalculated = self.idle_before(day, left, posted)
                deposited, idle = deposited + idle - recalculated, recalculated
            # A lower closing balance uses up the interest of earlier days first.
            drawn = min(idle, max(0, -left.get(day, 0)))
            deposited, idle = deposited + moved.get(day, 0) + drawn, idle - drawn
            idle += posted.get(day, 0)
            exact += deposited * Fraction(self.rate) / 100 * day_share(day, self.count)
            if ends_period(day, self.posting):
                booked = day + DAY if self.posting["booked"] == "next_day" else day
                posted[booked], exact = rounded(exact), Fraction(0)
                idle += posted[day] if booked == day else 0
            day += DAY
        return {on: amount for on, amount in posted.items() if on <= until}

    def idle_before(self, until: date, moved: dict[date, int], posted: dict[date, int]) -> int:
        """Returns the part of the interest posted by a day that has not been withdrawn."""
        idle, day = 0, self.first
        while day < until:
            idle += posted.get(day, 0) - min(idle, max(0, -moved.get(day, 0)))
            day += DAY
        return idle

    def total(self, until: date) -> int:
        """Returns the balance, including interest."""
        return sum(self.postings(self.entries, until).values())

    def pay(self, session: Session, day: date) -> None:
        """Makes a random deposit or withdrawal. The first deposit is never withdrawn."""
        amount = self.rng.choice([1, -1, -1]) * self.rng.randrange(1, 300_000)
        if not self.entries:
            amount = 30_000_000
        self.book(session, Entry(len(self.entries) + 1, amount, day, day))

    def book(self, session: Session, entry: Entry, **fields: str) -> None:
        """Posts a transfer."""
        payer, payee = (CASH, ACCOUNT) if entry.amount > 0 else (ACCOUNT, CASH)
        event = {"id": str(entry.number), "debit_account_id": payer, "credit_account_id": payee, "ledger": YUAN, "code": 1}
        session.submit_ok("create_transfers", events=[{**event, "amount": str(abs(entry.amount)), **fields}])
        self.entries.append(entry)

    def reverse(self, session: Session, day: date) -> None:
        """Reverses a payment, usually with the original's value date."""
        reversible = [one for one in self.entries[1:] if not one.is_reversed and one.number < 1 << 64]
        if not reversible:
            return
        paid = self.rng.choice([reversible[-1], self.rng.choice(reversible)])
        paid.is_reversed = True
        reversal = Entry(uuid.uuid5(uuid.UUID(int=paid.number), "reversal").int, -paid.amount, day, day, reverses=paid)
        self.book(session, reversal, user_data_128=str(paid.number))
        if paid.value_on != day and self.rng.random() < 0.8:
            self.value(session, reversal, paid.value_on, day)

    def value(self, session: Session, entry: Entry, value_on: date, today: date) -> None:
        """Changes a payment's value date, which requires an adjustment to posted interest."""
        if entry.value_on == value_on:
            return
        yesterday = today - DAY
        before = self.total(yesterday)
        entry.value_on = value_on
        correction = self.total(yesterday) - before
        stated = {"interest": str(correction), "tax": "0"} if self.specifies_correction else {}
        session.submit_ok("value_transfer", account_id=ACCOUNT, transfer_id=str(entry.number), value_on=str(value_on), **stated)

    def next_action(self, session: Session, day: date) -> None:
        """Performs the day's action on the account."""
        chance = self.rng.random()
        if chance < 0.6:
            self.pay(session, day)
        elif chance < 0.8:
            self.reverse(session, day)
        elif len(self.entries) > 1:
            entry = self.rng.choice(self.entries[1:])
            self.value(session, entry, self.first + self.rng.randrange((day - self.first).days + 1) * DAY, day)

    def run(self) -> None:
        """Closes each day separately and compares."""
        checks_breakdown = self.rng.random() < 0.15
        session = Session(self.fen, tempfile.mkdtemp(prefix="accountant-") if checks_breakdown else None)
        try:
            session.submit_ok("create_accounts", events=[{"id": id_, "ledger": YUAN, "code": 1} for id_ in (CASH, ACCOUNT)])
            terms = {"annual_rate": self.rate, "day_count": self.count, "compounding": "none", "posting": self.posting}
            session.submit_ok("put_deposit_product", id=PRODUCT, ledger=YUAN, **terms)
            session.submit_ok("open_deposit", account_id=ACCOUNT, product_id=PRODUCT, effective_on=str(self.first))
            self.pay(session, self.first)
            for day in (self.first + number * DAY for number in range(self.days)):
                for _ in range(self.rng.choice([0] * 9 + [1, 2, 3])):
                    self.next_action(session, day)
                session.submit_ok("day_end", through=str(day))
                self.compare(session, day)
            if self.rng.random() < 0.3:
                session.check_batched_day_ends(YUAN)
            if checks_breakdown:
                session.stop()
                self.compare_breakdown(str(session.directory))
        finally:
            session.stop()
            if session.directory is not None:
                shutil.rmtree(session.directory, ignore_errors=True)

    def compare(self, session: Session, day: date) -> None:
        """Compares the balance exactly."""
        balance, expected = session.balances(YUAN)[str(ACCOUNT)], sum(one.amount for one in self.entries) + self.total(day)
        if balance != expected:
            raise Mismatch(f"{day}, {self}: the balance is {balance}, expected {expected}: {self.entries}")

    def compare_breakdown(self, directory: str) -> None:
        """Compares the interest breakdown that customers are shown."""
        last = self.first + (self.days - 1) * DAY
        dates = ["--from", str(self.first), "--to", str(last)]
        command = [self.fen, "deposit", "interest", str(ACCOUNT), *dates, "--json", "--data", directory]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            raise Mismatch(f"{self}: {done.stdout} {done.stderr}")
        reported = {one["on"]: minor(one["interest"]) for one in json.loads(done.stdout)["postings"]}
        expected = {str(on): amount for on, amount in self.postings(self.entries, last).items()}
        assert_equal(f"`fen deposit interest`, {self}: {self.entries}", reported, expected)

    def __repr__(self) -> str:
        return f"{self.rate} % by {self.count}, posted {self.posting}, from {self.first}"
