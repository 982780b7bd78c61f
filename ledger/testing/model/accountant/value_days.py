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

from books import Books, Wrong, same
from deposit_model import DAY, day_share, ends_period, minor, rounded

CASH, ACCOUNT, PRODUCT, YUAN = 1, 5 << 64, 301, 156


@dataclass
class Entry:
    """A movement and its value date. A negative amount is a withdrawal."""

    number: int
    amount: int
    booked: date
    counts: date
    is_taken_back: bool = False
    takes_back: Entry | None = None
    """The payment that this one undoes."""


def by_day(entries: list[Entry]) -> dict[date, int]:
    """Returns the net movement for each value date."""
    moved: dict[date, int] = {}
    for entry in entries:
        moved[entry.counts] = moved.get(entry.counts, 0) + entry.amount
    return moved


def undone_since(entries: list[Entry]) -> dict[int, date]:
    """Returns, for each reversed payment and its reversal by number, the day from which both count."""
    since: dict[int, date] = {}
    for back in entries:
        if back.takes_back is not None:
            since[back.number] = since[back.takes_back.number] = max(back.counts, back.takes_back.counts)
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
        self.states = rng.random() < 0.7
        """Whether the client specifies the correction to posted interest, instead of letting the ledger calculate it."""
        self.entries: list[Entry] = []

    def postings(self, entries: list[Entry], until: date) -> dict[date, int]:
        """Returns the interest by posting date, up to a day."""
        moved = by_day(entries)
        # From the day on which both count, a reversed payment is treated as never made. Until then, its remaining interest is
        # unchanged.
        undone = undone_since(entries)
        left = moved
        deposited, idle, exact, day = 0, 0, Fraction(0), self.first
        posted: dict[date, int] = {}
        while day <= until:
            if day in undone.values():
                left = by_day([entry for entry in entries if undone.get(entry.number, date.max) > day])
                anew = self.idle_before(day, left, posted)
                deposited, idle = deposited + idle - anew, anew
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

    def pay(self, books: Books, day: date) -> None:
        """Makes a random deposit or withdrawal. The first deposit is never withdrawn."""
        amount = self.rng.choice([1, -1, -1]) * self.rng.randrange(1, 300_000)
        if not self.entries:
            amount = 30_000_000
        self.book(books, Entry(len(self.entries) + 1, amount, day, day))

    def book(self, books: Books, entry: Entry, **fields: str) -> None:
        """Posts a transfer."""
        payer, payee = (CASH, ACCOUNT) if entry.amount > 0 else (ACCOUNT, CASH)
        event = {"id": str(entry.number), "debit_account_id": payer, "credit_account_id": payee, "ledger": YUAN, "code": 1}
        books.must("create_transfers", events=[{**event, "amount": str(abs(entry.amount)), **fields}])
        self.entries.append(entry)

    def take_back(self, books: Books, day: date) -> None:
        """Reverses a payment, usually with the original's value date."""
        open_ones = [one for one in self.entries[1:] if not one.is_taken_back and one.number < 1 << 64]
        if not open_ones:
            return
        paid = self.rng.choice([open_ones[-1], self.rng.choice(open_ones)])
        paid.is_taken_back = True
        back = Entry(uuid.uuid5(uuid.UUID(int=paid.number), "reversal").int, -paid.amount, day, day, takes_back=paid)
        self.book(books, back, user_data_128=str(paid.number))
        if paid.counts != day and self.rng.random() < 0.8:
            self.value(books, back, paid.counts, day)

    def value(self, books: Books, entry: Entry, counts: date, today: date) -> None:
        """Changes a payment's value date, which requires an adjustment to posted interest."""
        if entry.counts == counts:
            return
        yesterday = today - DAY
        before = self.total(yesterday)
        entry.counts = counts
        lacks = self.total(yesterday) - before
        stated = {"interest": str(lacks), "tax": "0"} if self.states else {}
        books.must("value_transfer", account_id=ACCOUNT, transfer_id=str(entry.number), value_on=str(counts), **stated)

    def next_action(self, books: Books, day: date) -> None:
        """Performs the day's action on the account."""
        what = self.rng.random()
        if what < 0.6:
            self.pay(books, day)
        elif what < 0.8:
            self.take_back(books, day)
        elif len(self.entries) > 1:
            entry = self.rng.choice(self.entries[1:])
            self.value(books, entry, self.first + self.rng.randrange((day - self.first).days + 1) * DAY, day)

    def run(self) -> None:
        """Closes each day separately and compares."""
        is_told = self.rng.random() < 0.15
        books = Books(self.fen, tempfile.mkdtemp(prefix="accountant-") if is_told else None)
        try:
            books.must("create_accounts", events=[{"id": id_, "ledger": YUAN, "code": 1} for id_ in (CASH, ACCOUNT)])
            terms = {"annual_rate": self.rate, "day_count": self.count, "compounding": "none", "posting": self.posting}
            books.must("put_deposit_product", id=PRODUCT, ledger=YUAN, **terms)
            books.must("open_deposit", account_id=ACCOUNT, product_id=PRODUCT, effective_on=str(self.first))
            self.pay(books, self.first)
            for day in (self.first + number * DAY for number in range(self.days)):
                for _ in range(self.rng.choice([0] * 9 + [1, 2, 3])):
                    self.next_action(books, day)
                books.must("day_end", through=str(day))
                self.compare(books, day)
            if self.rng.random() < 0.3:
                books.must_be_the_same_in_leaps(YUAN)
            if is_told:
                books.stop()
                self.compare_told(str(books.folder))
        finally:
            books.stop()
            if books.folder is not None:
                shutil.rmtree(books.folder, ignore_errors=True)

    def compare(self, books: Books, day: date) -> None:
        """Compares the balance exactly."""
        holds, right = books.balances(YUAN)[str(ACCOUNT)], sum(one.amount for one in self.entries) + self.total(day)
        if holds != right:
            raise Wrong(f"{day}, {self}: holds {holds}, expected {right}: {self.entries}")

    def compare_told(self, folder: str) -> None:
        """Compares the interest breakdown that customers are shown."""
        last = self.first + (self.days - 1) * DAY
        dates = ["--from", str(self.first), "--to", str(last)]
        command = [self.fen, "deposit", "interest", str(ACCOUNT), *dates, "--json", "--data", folder]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode:
            raise Wrong(f"{self}: {done.stdout} {done.stderr}")
        told = {one["on"]: minor(one["interest"]) for one in json.loads(done.stdout)["postings"]}
        right = {str(on): amount for on, amount in self.postings(self.entries, last).items()}
        same(f"`fen deposit interest`, {self}: {self.entries}", told, right)

    def __repr__(self) -> str:
        return f"{self.rate} % by {self.count}, posted {self.posting}, from {self.first}"
