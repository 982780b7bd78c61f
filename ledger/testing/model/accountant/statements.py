"""Checks the monthly statements of `fen gl` against the month-end balances, which the scenario has compared with its model.
Also compares them with the statements of a ledger that closed several days at once.
"""

from __future__ import annotations

import json
import subprocess
from datetime import date, timedelta
from pathlib import Path
from typing import Any

CHART = Path(__file__).parents[4] / "ops/examples/gl/small-bank.toml"
CUSTOMERS, OVERDRAFTS = "2000", "1330"
BALANCE_SHEET = {
    "1000": [1001],
    "1300": [9000],
    "1310": [9054, 9026, 9001, 9002, 9003],
    "1320": [9024, 9025],
    "1390": [9013],
    "1800": [1801, 9014, 9015],
    CUSTOMERS: [1, 2001],
    "2020": [9053],
    "2200": [9016],
    "2800": [9052, 9011, 9007],
}
"""The account codes that map to each chart account of the balance sheet."""
INCOME_STATEMENT = {
    "4000": [9051, 9056, 9004, 9006],
    "4100": [9055, 9005],
    "4300": [9010],
    "4400": [9057],
    "5000": [9050],
    "5100": [9012, 9009, 9008],
}
"""The account codes that map to each chart account of the income statement."""
Amounts = dict[str, int]


class StatementMismatch(Exception):
    """A statement differs from the account balances."""


def net_amounts(figures: list[dict[str, str]]) -> Amounts:
    """Returns a statement's non-zero amounts, with credits positive. An account can have a line on each side."""
    nets: Amounts = {}
    for one in figures:
        nets[one["account"]] = nets.get(one["account"], 0) + int(one["credits"]) - int(one["debits"])
    return {account: net for account, net in nets.items() if net}


def by_chart_account(nets: list[tuple[int, int]], mapping: dict[str, list[int]]) -> Amounts:
    """Maps accounts, by code and balance, to chart accounts."""
    found = {account: sum(net for code, net in nets if code in codes) for account, codes in mapping.items()}
    return {account: net for account, net in found.items() if net}


def run_gl(fen: str, directory: str, *args: str) -> Any:
    """Runs `fen gl` and returns its output."""
    command = [fen, "gl", *args, "--json", "--data", directory, "--chart", str(CHART)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise StatementMismatch(f"`fen gl {' '.join(args)}`: {done.stderr or done.stdout}")
    return json.loads(done.stdout)


def month_of(fen: str, directory: str, last: date, ledger: int) -> tuple[Amounts, Amounts, int]:
    """Returns a month's income statement and balance sheet, and the unclosed result."""
    income = run_gl(fen, directory, "income", str(last.replace(day=1)), str(last))["statements"]
    sheets = run_gl(fen, directory, "balance-sheet", str(last))
    if not sheets["balanced"]:
        raise StatementMismatch(f"the balance sheet of {last} does not balance")
    earned = [one for statement in income if statement["ledger"] == ledger for one in statement["figures"]]
    empty: dict[str, Any] = {"figures": [], "result_not_closed": "0"}
    sheet = next((sheet for sheet in sheets["sheets"] if sheet["ledger"] == ledger), empty)
    return net_amounts(earned), net_amounts(sheet["figures"]), int(sheet["result_not_closed"])


class Statements:
    """The statements of all months so far."""

    def __init__(self, fen: str, ledger: int) -> None:
        self.fen, self.ledger = fen, ledger
        self.months: dict[date, tuple[Amounts, Amounts, int]] = {}
        self.result: Amounts = {}
        """Cumulative income and expense at the last month-end."""

    def check(self, directory: str, last: date, accounts: list[dict[str, Any]]) -> None:
        """Checks the statements at the end of a month against the given accounts."""
        nets = [(one["code"], int(one["credits_posted"]) - int(one["debits_posted"])) for one in accounts]
        sheet, result = by_chart_account(nets, BALANCE_SHEET), by_chart_account(nets, INCOME_STATEMENT)
        # An overdrawn account is a receivable, and is not netted against other customers' deposits.
        owed = sum(net for code, net in nets if code in BALANCE_SHEET[CUSTOMERS] and net < 0)
        sheet |= {CUSTOMERS: sheet.get(CUSTOMERS, 0) - owed, OVERDRAFTS: owed}
        earned = {account: result.get(account, 0) - self.result.get(account, 0) for account in INCOME_STATEMENT}
        expected = tuple({account: net for account, net in one.items() if net} for one in (earned, sheet))
        found = month_of(self.fen, directory, last, self.ledger)
        if found != (*expected, sum(result.values())):
            raise StatementMismatch(f"{last}: the statements are {found}, expected {expected} and {sum(result.values())}")
        self.months[last], self.result = found, result

    def check_unchanged(self, directory: str, context: str) -> None:
        """Compares the recorded statements with those that a later ledger reports for the same months."""
        for last, recorded in self.months.items():
            if (found := month_of(self.fen, directory, last, self.ledger)) != recorded:
                raise StatementMismatch(f"{context}, the statements of {last} are {found}, and were {recorded}")


def ends_month(day: date) -> bool:
    """Returns whether a day is the last of its month."""
    return (day + timedelta(days=1)).day == 1
