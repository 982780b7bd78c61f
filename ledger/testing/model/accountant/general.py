"""A general ledger over two business years, compared with the model's own journal: statements for any period, adjustments,
year-end closing to retained earnings, prior-year comparatives, and foreign currencies.
"""

from __future__ import annotations

import json
import random
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from datetime import date
from fractions import Fraction
from pathlib import Path
from typing import Any

from books import Books, Wrong, same
from deposit_model import DAY, months_later, rounded

YUAN, DOLLAR = 156, 840
NAMES = {YUAN: "CNY", DOLLAR: "USD"}
CHART = Path(__file__).parents[4] / "ops/examples/gl/small-bank.toml"
CASH, CAPITAL, EARNED, SALARIES, DUE, CUSTOMER = 10, 30, 41, 52, 28, 1001
ACCOUNTS = {CASH: 1001, CAPITAL: 3001, EARNED: 4101, SALARIES: 5201, DUE: 2801, CUSTOMER: 1}
PLACES = {CASH: "1000", CAPITAL: "3000", EARNED: "4100", SALARIES: "5200", DUE: "2800", CUSTOMER: "2000"}
RESULT = {"4100", "5200", "4200"}


@dataclass
class Entry:
    """One journal posting. Its effective date may precede its booking date."""

    counts_on: date
    ledger: int
    debit: str
    credit: str
    amount: int


class GeneralLedger:
    """The scenario of two years of a small bank, whose business year starts in any month."""

    def __init__(self, fen: str, seed: int) -> None:
        rng = self.rng = random.Random(seed)
        self.fen = fen
        self.folder = Path(tempfile.mkdtemp(prefix="accountant-"))
        self.first = date(2026, rng.randrange(1, 13), 1)
        self.day = self.first
        self.entries: list[Entry] = []
        self.closed: list[tuple[date, date]] = []
        self.rates: dict[date, Fraction] = {}
        self.transfer = 0

    def tool(self, *words: str, refused: str = "") -> Any:
        """Runs `fen gl` and returns its output, or its rejection if one is expected."""
        command = [self.fen, "gl", *words, "--json", "--data", "books"]
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)
        if refused:
            if refused not in done.stderr:
                raise Wrong(f"{self.day}: {' '.join(words)} was not rejected: {done.stdout} {done.stderr}")
            return None
        if done.returncode:
            raise Wrong(f"{self.day}: {' '.join(words)}: {done.stderr or done.stdout}")
        return json.loads(done.stdout)

    def run(self) -> None:
        """Runs the scenario, then checks every statement."""
        try:
            chart = CHART.read_text().replace("year_begins = 1", f"year_begins = {self.first.month}")
            (self.folder / "chart.toml").write_text(chart)
            self.open()
            for number in range(2):
                self.live_a_year()
                self.late_entries()
                self.look(number)
                self.close_year(number)
                self.look(number)
        finally:
            shutil.rmtree(self.folder, ignore_errors=True)

    def open(self) -> None:
        """Creates accounts in both currencies, and the first exchange rate."""
        books = Books(self.fen, str(self.folder / "books"))
        events = [
            {"id": account + (5000 if ledger == DOLLAR else 0), "ledger": ledger, "code": code}
            for ledger in NAMES
            for account, code in ACCOUNTS.items()
        ]
        books.must("create_accounts", events=events)
        books.must("day_end", through=str(self.first - DAY))
        self.pay(books, YUAN, CASH, CAPITAL, 100_000_000)
        books.close()
        self.set_rate()

    def set_rate(self) -> None:
        """Sets the dollar's exchange rate from today on."""
        self.rates[self.day] = Fraction(self.rng.randrange(65_000, 75_000), 10_000)
        lines = [f"USD,{float(rate):.4f},{day}" for day, rate in self.rates.items()]
        (self.folder / "rates.csv").write_text("\n".join(["currency,rate,date", *lines, ""]))

    def pay(self, books: Books, ledger: int, debit: int, credit: int, amount: int) -> None:
        """Posts a transfer dated today."""
        self.transfer += 1
        shift = 5000 if ledger == DOLLAR else 0
        sides = {"debit_account_id": debit + shift, "credit_account_id": credit + shift}
        event = {"id": self.transfer, **sides, "amount": str(amount), "ledger": ledger, "code": 1}
        books.must("create_transfers", events=[event])
        self.entries.append(Entry(self.day, ledger, PLACES[debit], PLACES[credit], amount))

    def live_a_year(self) -> None:
        """Runs a year with a few active days each month and occasional rate changes."""
        for month in range(12):
            books = Books(self.fen, str(self.folder / "books"))
            begins = months_later(self.day, 1)
            for _ in range(self.rng.randrange(1, 4)):
                for _ in range(self.rng.randrange(1, 4)):
                    pairs = [(CASH, CUSTOMER), (CUSTOMER, EARNED), (SALARIES, CUSTOMER), (SALARIES, DUE), (CUSTOMER, CASH)]
                    debit, credit = self.rng.choice(pairs)
                    self.pay(books, self.rng.choice([YUAN, YUAN, DOLLAR]), debit, credit, self.rng.randrange(1, 1_000_000))
                self.day = min(begins - DAY, self.day + self.rng.randrange(1, 9) * DAY)
                books.must("day_end", through=str(self.day - DAY)) if self.day > self.first else None
            books.close()
            if self.rng.random() < 0.4:
                self.set_rate()
            if month == 11 or self.rng.random() < 0.3:
                self.revalue()
            books = Books(self.fen, str(self.folder / "books"))
            books.must("day_end", through=str(begins - DAY))
            books.close()
            self.day = begins

    def rate_on(self, day: date) -> Fraction:
        """Returns the latest exchange rate on or before a day."""
        return self.rates[max(known for known in self.rates if known <= day)]

    def revalue(self) -> None:
        """Revalues the bank's net dollar position against its cost."""
        self.tool("revalue", "--rates", "rates.csv")

    def late_entries(self) -> None:
        """Books audit adjustments that count in the past year."""
        for _ in range(self.rng.randrange(3)):
            day = self.day - self.rng.randrange(1, 300) * DAY
            if day < self.first or any(day <= last for _, last in self.closed):
                continue
            amount = self.rng.randrange(1, 100_000)
            self.tool("adjust", str(day), str(SALARIES), str(DUE), f"{amount / 100:.2f}")
            self.entries.append(Entry(day, YUAN, PLACES[SALARIES], PLACES[DUE], amount))

    def moved(self, ledger: int, begins: date, ends: date) -> dict[str, int]:
        """Returns the total of each chart account over a period, with credits positive."""
        sums: dict[str, int] = {}
        for entry in self.entries:
            if entry.ledger == ledger and begins <= entry.counts_on <= ends:
                sums[entry.debit] = sums.get(entry.debit, 0) - entry.amount
                sums[entry.credit] = sums.get(entry.credit, 0) + entry.amount
        return sums

    def income(self, begins: date, ends: date) -> dict[str, int]:
        """Returns the income statement that Fen reports for a period, by currency and chart account."""
        told = {}
        for statement in self.tool("income", str(begins), str(ends))["statements"]:
            for figure in statement["figures"]:
                told[f"{statement['currency']} {figure['account']}"] = int(figure["credits"]) - int(figure["debits"])
        return told

    def look(self, number: int) -> None:
        """Compares income statements for the year and for random periods, and balance sheets for random days."""
        begins, ends = months_later(self.first, 12 * number), self.day - DAY
        periods = [(begins, ends)]
        one = begins + self.rng.randrange(1, 300) * DAY
        periods.append((one, min(ends, one + self.rng.randrange(1, 90) * DAY)))
        for period in periods:
            told, right = self.income(*period), dict[str, int]()
            for ledger, name in NAMES.items():
                sums = self.moved(ledger, *period)
                right |= {f"{name} {place}": sums.get(place, 0) for place in ("4100", "5200")}
            about = f"income from {period[0]} to {period[1]}, business years from {self.first}"
            same(about, {**dict.fromkeys(right, 0), **told}, right)
        self.look_at_balance(self.rng.choice([ends, one]))

    def look_at_balance(self, day: date) -> None:
        """Compares assets, liabilities and equity in both currencies at the end of a day."""
        told = self.tool("balance-sheet", str(day))
        if not told["balanced"]:
            raise Wrong(f"{day}: the balance sheet does not balance")
        for sheet in told["sheets"]:
            found = {one["account"]: int(one["credits"]) - int(one["debits"]) for one in sheet["figures"]}
            sums = self.moved(sheet["ledger"], self.first, day)
            right = {place: sums.get(place, 0) for place in ("1000", "2000", "2800", "3000")}
            # An overdrawn customer account is an asset of the bank.
            right |= {"1330": min(0, right["2000"]), "2000": max(0, right["2000"])}
            same(f"balance sheet of {day} in {sheet['currency']}", {**dict.fromkeys(right, 0), **found}, right)

    def close_year(self, number: int) -> None:
        """Closes the year to retained earnings. Dollar income is converted at the rate of its day."""
        begins, ends = months_later(self.first, 12 * number), self.day - DAY
        before = self.retained()
        result = sum(self.income(begins, ends).get(f"CNY {place}", 0) for place in RESULT)
        for entry in self.entries:
            if entry.ledger == DOLLAR and begins <= entry.counts_on <= ends:
                sign = (entry.credit in RESULT) - (entry.debit in RESULT)
                result += sign * rounded(entry.amount * self.rate_on(entry.counts_on), "half_even")
        self.tool("close", str(begins.year), "--rates", "rates.csv")
        self.closed.append((begins, ends))
        if abs(self.retained() - before - result) > len(self.entries):
            raise Wrong(f"the year from {begins} leaves {self.retained() - before} to retained earnings, expected {result}")
        again = self.retained()
        self.tool("close", str(begins.year), "--rates", "rates.csv")
        same("the year is closed twice", {"retained": self.retained()}, {"retained": again})
        day = f"{ends}"
        self.tool("adjust", day, str(SALARIES), str(DUE), "1.00", refused="period is closed")
        self.compare_previous(number)

    def retained(self) -> int:
        """Returns retained earnings as of today."""
        sheets = self.tool("balance-sheet", str(self.day))["sheets"]
        figures = [one for sheet in sheets if sheet["ledger"] == YUAN for one in sheet["figures"] if one["account"] == "3200"]
        return sum(int(one["credits"]) - int(one["debits"]) for one in figures)

    def compare_previous(self, number: int) -> None:
        """Checks that the prior-year comparatives equal that year's own statement."""
        if number == 0:
            return
        begins, ends = months_later(self.first, 12), self.day - DAY
        told = self.tool("income", str(begins), str(ends), "--previous")
        own = self.income(self.first, begins - DAY)
        found = {}
        for statement in told["previous"]["statements"]:
            for one in statement["figures"]:
                found[f"{statement['currency']} {one['account']}"] = int(one["credits"]) - int(one["debits"])
        same("the year before", {**dict.fromkeys(own, 0), **found}, own)
