#!/usr/bin/env python3
"""Times the repayment of a loan from sales: on a takings loan, and as events of an instalment loan with similar terms.

Each line is the time per sale in one command of 1,000 sales. Both loans must end with the same amount repaid.
"""

from __future__ import annotations

import argparse
import json
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

SALES = 1_000
BANK, VENDOR, BORROWER = 1, 2, 3
SET_UP: list[dict[str, Any]] = [
    {"op": "create_accounts", "events": [{"id": account, "ledger": 156, "code": 1} for account in (BANK, VENDOR, BORROWER)]},
    {"op": "put_product", "id": 7, "ledger": 156, "period": {"unit": "day", "every": 60}, "interest": "flat"},
    {"op": "day_end", "through": "2026-03-01"},
    {
        "op": "disburse_takings_loan",
        **{"account_id": VENDOR, "loan_id": 1, "product_id": 7, "amount": 1_000_000, "fee": 140_000, "share": "13"},
        **{"final_on": "2027-08-24", "minimum_divisor": 18, "period_days": 60},
    },
    {
        "op": "disburse",
        **{"id": 2, "account_id": BORROWER, "loan_id": 2, "product_id": 7, "amount": 1_000_000},
        **{"annual_rate": "9.5", "periods": 9},
    },
]


def sales(first_id: int) -> dict[str, Any]:
    sale = {"debit_account_id": BANK, "credit_account_id": VENDOR, "amount": 100, "ledger": 156, "code": 1}
    return {"op": "create_transfers", "events": [{"id": first_id + number, **sale} for number in range(SALES)]}


def repayments(first_id: int) -> dict[str, Any]:
    """Returns the shares of the same sales. Like a takings loan's surplus, they do not count towards the next instalment."""
    share = {"loan_id": 2, "amount": 13, "in_advance": "last_instalments"}
    return {"op": "repay", "events": [{"id": first_id + number, **share} for number in range(SALES)]}


def execute(process: subprocess.Popen[str], command: dict[str, Any]) -> tuple[float, list[dict[str, Any]]]:
    """Returns a command's seconds and results."""
    assert process.stdin
    assert process.stdout
    line, started = json.dumps(command), time.monotonic()
    print(line, file=process.stdin, flush=True)
    response = process.stdout.readline()
    seconds, results = time.monotonic() - started, json.loads(response).get("results")
    assert results, response
    assert all(result.get("status", "created") == "created" for result in results), response[:500]
    return seconds, results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("fen", type=Path, help="the program, from a release build")
    parser.add_argument("--commands", type=int, default=5)
    options = parser.parse_args()
    pipe = subprocess.PIPE
    with (
        tempfile.TemporaryDirectory() as directory,
        subprocess.Popen([options.fen, "exec", "--data", directory], stdin=pipe, stdout=pipe, text=True) as process,
    ):
        for command in SET_UP:
            execute(process, command)
        for number in range(options.commands):
            first_id = (2 * number + 1) * SALES
            takings, instalments = (execute(process, make(first_id + n * SALES))[0] for n, make in enumerate((sales, repayments)))
            print(f"after {number * SALES:,} sales: {takings * 1e6 / SALES:.1f} us, as events {instalments * 1e6 / SALES:.1f} us")
        for loan in execute(process, {"op": "lookup_loans", "ids": [1, 2]})[1]:
            assert sum(map(int, loan["paid"].values())) == 13 * SALES * options.commands, loan


if __name__ == "__main__":
    main()
