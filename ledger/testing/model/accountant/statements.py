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
PLACES = {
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
"""Where each code of an account has its place in the balance sheet."""
RESULT = {
    "4000": [9051, 9056, 9004, 9006],
    "4100": [9055, 9005],
    "4300": [9010],
    "4400": [9057],
    "5000": [9050],
    "5100": [9012, 9009, 9008],
}
"""And in the income statement."""
Figures = dict[str, int]


class WrongStatement(Exception):
    """A statement differs from the account balances."""


def told(figures: list[dict[str, str]]) -> Figures:
    """Returns a statement's non-zero amounts, with credits positive."""
    nets = {one["account"]: int(one["credits"]) - int(one["debits"]) for one in figures}
    return {place: net for place, net in nets.items() if net}


def by_places(nets: list[tuple[int, int]], places: dict[str, list[int]]) -> Figures:
    """Maps accounts, by code and balance, to chart accounts."""
    found = {place: sum(net for code, net in nets if code in codes) for place, codes in places.items()}
    return {place: net for place, net in found.items() if net}


def tool(fen: str, folder: str, *words: str) -> Any:
    """Runs `fen gl` and returns its output."""
    command = [fen, "gl", *words, "--json", "--data", folder, "--chart", str(CHART)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise WrongStatement(f"`fen gl {' '.join(words)}`: {done.stderr or done.stdout}")
    return json.loads(done.stdout)


def month_of(fen: str, folder: str, last: date, ledger: int) -> tuple[Figures, Figures, int]:
    """Returns a month's income statement and balance sheet, and the unclosed result."""
    income = tool(fen, folder, "income", str(last.replace(day=1)), str(last))["statements"]
    sheets = tool(fen, folder, "balance-sheet", str(last))
    if not sheets["balanced"]:
        raise WrongStatement(f"the balance sheet of {last} does not balance")
    earned = [one for statement in income if statement["ledger"] == ledger for one in statement["figures"]]
    nothing: dict[str, Any] = {"figures": [], "result_not_closed": "0"}
    sheet = next((sheet for sheet in sheets["sheets"] if sheet["ledger"] == ledger), nothing)
    return told(earned), told(sheet["figures"]), int(sheet["result_not_closed"])


class Statements:
    """The statements of all months so far."""

    def __init__(self, fen: str, ledger: int) -> None:
        self.fen, self.ledger = fen, ledger
        self.months: dict[date, tuple[Figures, Figures, int]] = {}
        self.result: Figures = {}
        """Cumulative income and expense at the last month-end."""

    def look(self, folder: str, last: date, accounts: list[dict[str, Any]]) -> None:
        """Checks the statements at the end of a month against the given accounts."""
        nets = [(one["code"], int(one["credits_posted"]) - int(one["debits_posted"])) for one in accounts]
        sheet, result = by_places(nets, PLACES), by_places(nets, RESULT)
        # An overdrawn account is a receivable, and is not netted against other customers' deposits.
        owed = sum(net for code, net in nets if code in PLACES[CUSTOMERS] and net < 0)
        sheet |= {CUSTOMERS: sheet.get(CUSTOMERS, 0) - owed, OVERDRAFTS: owed}
        earned = {place: result.get(place, 0) - self.result.get(place, 0) for place in RESULT}
        right = tuple({place: net for place, net in one.items() if net} for one in (earned, sheet))
        found = month_of(self.fen, folder, last, self.ledger)
        if found != (*right, sum(result.values())):
            raise WrongStatement(f"{last}: the statements are {found}, expected {right} and {sum(result.values())}")
        self.months[last], self.result = found, result

    def must_be_the_same(self, folder: str, about: str) -> None:
        """Compares the recorded statements with those that a later ledger reports for the same months."""
        for last, known in self.months.items():
            if (found := month_of(self.fen, folder, last, self.ledger)) != known:
                raise WrongStatement(f"{about}, the statements of {last} are {found}, and were {known}")


def ends_month(day: date) -> bool:
    """Returns whether a day is the last of its month."""
    return (day + timedelta(days=1)).day == 1
