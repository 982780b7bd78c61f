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

from deposit_model import DAY, months_later, rounded
from session import Mismatch, Session, assert_equal

YUAN, DOLLAR = 156, 840
NAMES = {YUAN: "CNY", DOLLAR: "USD"}
CHART = Path(__file__).parents[4] / "ops/examples/gl/small-bank.toml"
CASH, CAPITAL, EARNED, SALARIES, DUE, CUSTOMER = 10, 30, 41, 52, 28, 1001
ACCOUNTS = {CASH: 1001, CAPITAL: 3001, EARNED: 4101, SALARIES: 5201, DUE: 2801, CUSTOMER: 1}
CHART_ACCOUNTS = {CASH: "1000", CAPITAL: "3000", EARNED: "4100", SALARIES: "5200", DUE: "2800", CUSTOMER: "2000"}
RESULT = {"4100", "5200", "4200"}


@dataclass
class Entry:
    """One journal posting. Its effective date may precede its booking date."""

    effective_on: date
    ledger: int
    debit: str
    credit: str
    amount: int


class GeneralLedger:
    """The scenario of two years of a small bank, whose business year starts in any month."""

    def __init__(self, fen: str, seed: int) -> None:
        rng = self.rng = random.Random(seed)
        self.fen = fen
        self.directory = Path(tempfile.mkdtemp(prefix="accountant-"))
        self.first = date(2026, rng.randrange(1, 13), 1)
        self.day = self.first
        self.entries: list[Entry] = []
        self.closed: list[tuple[date, date]] = []
        self.rates: dict[date, Fraction] = {}
        self.transfer = 0

    def run_gl(self, *args: str, expected_error: str = "") -> Any:
        """Runs `fen gl` and returns its output, or its rejection if one is expected."""
        command = [self.fen, "gl", *args, "--json", "--data", "data"]
        done = subprocess.run(command, cwd=self.directory, capture_output=True, text=True, check=False)
        if expected_error:
            if expected_error not in done.stderr:
                raise Mismatch(f"{self.day}: {' '.join(args)} was not rejected: {done.stdout} {done.stderr}")
            return None
        if done.returncode:
            raise Mismatch(f"{self.day}: {' '.join(args)}: {done.stderr or done.stdout}")
        return json.loads(done.stdout)

    def run(self) -> None:
        """Runs the scenario, then checks every statement."""
        try:
            chart = CHART.read_text().replace("year_begins = 1", f"year_begins = {self.first.month}")
            (self.directory / "chart.toml").write_text(chart)
            self.open()
            for number in range(2):
                self.run_year()
                self.late_entries()
                self.check_statements(number)
                self.close_year(number)
                self.check_statements(number)
        finally:
            shutil.rmtree(self.directory, ignore_errors=True)

    def open(self) -> None:
        """Creates accounts in both currencies, and the first exchange rate."""
        session = Session(self.fen, str(self.directory / "data"))
        events = [
            {"id": account + (5000 if ledger == DOLLAR else 0), "ledger": ledger, "code": code}
            for ledger in NAMES
            for account, code in ACCOUNTS.items()
        ]
        session.submit_ok("create_accounts", events=events)
        session.submit_ok("day_end", through=str(self.first - DAY))
        self.pay(session, YUAN, CASH, CAPITAL, 100_000_000)
        session.close()
        self.set_rate()

    def set_rate(self) -> None:
        """Sets the dollar's exchange rate from today on."""
        self.rates[self.day] = Fraction(self.rng.randrange(65_000, 75_000), 10_000)
        lines = [f"USD,{float(rate):.4f},{day}" for day, rate in self.rates.items()]
        (self.directory / "rates.csv").write_text("\n".join(["currency,rate,date", *lines, ""]))

    def pay(self, session: Session, ledger: int, debit: int, credit: int, amount: int) -> None:
        """Posts a transfer dated today."""
        self.transfer += 1
        shift = 5000 if ledger == DOLLAR else 0
        sides = {"debit_account_id": debit + shift, "credit_account_id": credit + shift}
        event = {"id": self.transfer, **sides, "amount": str(amount), "ledger": ledger, "code": 1}
        session.submit_ok("create_transfers", events=[event])
        self.entries.append(Entry(self.day, ledger, CHART_ACCOUNTS[debit], CHART_ACCOUNTS[credit], amount))

    def run_year(self) -> None:
        """Runs a year with a few active days each month and occasional rate changes."""
        for month in range(12):
            session = Session(self.fen, str(self.directory / "data"))
            begins = months_later(self.day, 1)
            for _ in range(self.rng.randrange(1, 4)):
                for _ in range(self.rng.randrange(1, 4)):
                    pairs = [(CASH, CUSTOMER), (CUSTOMER, EARNED), (SALARIES, CUSTOMER), (SALARIES, DUE), (CUSTOMER, CASH)]
                    debit, credit = self.rng.choice(pairs)
                    self.pay(session, self.rng.choice([YUAN, YUAN, DOLLAR]), debit, credit, self.rng.randrange(1, 1_000_000))
                self.day = min(begins - DAY, self.day + self.rng.randrange(1, 9) * DAY)
                session.submit_ok("day_end", through=str(self.day - DAY)) if self.day > self.first else None
            session.close()
            self.set_rate()
            if month == 11 or self.rng.random() < 0.3:
                self.revalue()
            session = Session(self.fen, str(self.directory / "data"))
            session.submit_ok("day_end", through=str(begins - DAY))
            session.close()
            self.day = begins

    def rate_on(self, day: date) -> Fraction:
        """Returns the latest exchange rate on or before a day."""
        return self.rates[max(known for known in self.rates if known <= day)]

    def revalue(self) -> None:
        """Revalues the bank's net dollar position against its cost."""
        self.run_gl("revalue", "--rates", "rates.csv")

    def late_entries(self) -> None:
        """Books audit adjustments with an effective date in the past year."""
        for _ in range(self.rng.randrange(3)):
            day = self.day - self.rng.randrange(1, 300) * DAY
            if day < self.first or any(day <= last for _, last in self.closed):
                continue
            amount = self.rng.randrange(1, 100_000)
            self.run_gl("adjust", str(day), str(SALARIES), str(DUE), f"{amount / 100:.2f}")
            self.entries.append(Entry(day, YUAN, CHART_ACCOUNTS[SALARIES], CHART_ACCOUNTS[DUE], amount))

    def moved(self, ledger: int, begins: date, ends: date) -> dict[str, int]:
        """Returns the total of each chart account over a period, with credits positive."""
        totals: dict[str, int] = {}
        for entry in self.entries:
            if entry.ledger == ledger and begins <= entry.effective_on <= ends:
                totals[entry.debit] = totals.get(entry.debit, 0) - entry.amount
                totals[entry.credit] = totals.get(entry.credit, 0) + entry.amount
        return totals

    def income(self, begins: date, ends: date) -> dict[str, int]:
        """Returns the income statement that Fen reports for a period, by currency and chart account."""
        reported = {}
        for statement in self.run_gl("income", str(begins), str(ends))["statements"]:
            for figure in statement["figures"]:
                reported[f"{statement['currency']} {figure['account']}"] = int(figure["credits"]) - int(figure["debits"])
        return reported

    def check_statements(self, number: int) -> None:
        """Compares income statements for the year and for random periods, and balance sheets for random days."""
        begins, ends = months_later(self.first, 12 * number), self.day - DAY
        periods = [(begins, ends)]
        one = begins + self.rng.randrange(1, 300) * DAY
        periods.append((one, min(ends, one + self.rng.randrange(1, 90) * DAY)))
        for period in periods:
            reported, expected = self.income(*period), dict[str, int]()
            for ledger, name in NAMES.items():
                totals = self.moved(ledger, *period)
                expected |= {f"{name} {account}": totals.get(account, 0) for account in ("4100", "5200")}
            context = f"income from {period[0]} to {period[1]}, business years from {self.first}"
            assert_equal(context, {**dict.fromkeys(expected, 0), **reported}, expected)
        self.check_balance_sheet(self.rng.choice([ends, one]))

    def check_balance_sheet(self, day: date) -> None:
        """Compares assets, liabilities and equity in both currencies at the end of a day."""
        reported = self.run_gl("balance-sheet", str(day))
        if not reported["balanced"]:
            raise Mismatch(f"{day}: the balance sheet does not balance")
        for sheet in reported["sheets"]:
            found = {one["account"]: int(one["credits"]) - int(one["debits"]) for one in sheet["figures"]}
            totals = self.moved(sheet["ledger"], self.first, day)
            expected = {account: totals.get(account, 0) for account in ("1000", "2000", "2800", "3000")}
            # An overdrawn customer account is an asset of the bank.
            expected |= {"1330": min(0, expected["2000"]), "2000": max(0, expected["2000"])}
            assert_equal(f"balance sheet of {day} in {sheet['currency']}", {**dict.fromkeys(expected, 0), **found}, expected)

    def close_year(self, number: int) -> None:
        """Closes the year to retained earnings. Dollar income is converted at the rate of its day."""
        begins, ends = months_later(self.first, 12 * number), self.day - DAY
        before = self.retained()
        result = sum(self.income(begins, ends).get(f"CNY {account}", 0) for account in RESULT)
        for entry in self.entries:
            if entry.ledger == DOLLAR and begins <= entry.effective_on <= ends:
                sign = (entry.credit in RESULT) - (entry.debit in RESULT)
                result += sign * rounded(entry.amount * self.rate_on(entry.effective_on), "half_even")
        self.run_gl("close", str(begins.year), "--rates", "rates.csv")
        self.closed.append((begins, ends))
        if abs(self.retained() - before - result) > len(self.entries):
            raise Mismatch(f"the year from {begins} adds {self.retained() - before} to retained earnings, expected {result}")
        retained_before = self.retained()
        self.run_gl("close", str(begins.year), "--rates", "rates.csv")
        assert_equal("the year is closed twice", {"retained": self.retained()}, {"retained": retained_before})
        day = f"{ends}"
        self.run_gl("adjust", day, str(SALARIES), str(DUE), "1.00", expected_error="period is closed")
        self.compare_previous(number)

    def retained(self) -> int:
        """Returns retained earnings as of today."""
        sheets = self.run_gl("balance-sheet", str(self.day))["sheets"]
        figures = [one for sheet in sheets if sheet["ledger"] == YUAN for one in sheet["figures"] if one["account"] == "3200"]
        return sum(int(one["credits"]) - int(one["debits"]) for one in figures)

    def compare_previous(self, number: int) -> None:
        """Checks that the prior-year comparatives equal that year's own statement."""
        if number == 0:
            return
        begins, ends = months_later(self.first, 12), self.day - DAY
        reported = self.run_gl("income", str(begins), str(ends), "--previous")
        own = self.income(self.first, begins - DAY)
        found = {}
        for statement in reported["previous"]["statements"]:
            for one in statement["figures"]:
                found[f"{statement['currency']} {one['account']}"] = int(one["credits"]) - int(one["debits"])
        assert_equal("the year before", {**dict.fromkeys(own, 0), **found}, own)
