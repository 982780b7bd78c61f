#!/usr/bin/env python3
"""Times the work on a whole loan book: its migration, its export, and a correction of every loan's rate.

The loans have different dates, amounts and terms, and one in ten is in arrears. The embedded ledger is verified at the end.
"""

from __future__ import annotations

import argparse
import os
import random
import subprocess
import tempfile
import time
from pathlib import Path

PRODUCT = """id = "7"
ledger = 156
period = { unit = "month", every = 1 }
amortisation = "equal_principal"
interest_accrual = "per_period"
day_count = "30/360"
"""
COLUMNS = (
    "id,account,paid_out_on,principal,periods,annual_rate,outstanding_principal,overdue_principal,overdue_interest,overdue_since"
)
MAPPING = """records = "loans"
namespace = "old"
ledger = 156
product = 7
as_of = "2026-08-31"
date_format = "%Y-%m-%d"
account_code = 1
contra = { name = "loans taken over", number = 9, code = 3001 }
[columns]
""" + "".join(f'{name} = "{name}"\n' for name in COLUMNS.split(","))


def row(number: int, rng: random.Random) -> str:
    """Returns a loan at 18 %, as it stands at the end of August."""
    billed, day, periods = rng.randrange(6), rng.randint(1, 28), rng.choice([6, 12, 18, 24])
    instalment = 200 * rng.randint(1, 10)
    is_late = billed > 0 and rng.random() < 0.1
    owed = instalment * (periods - billed + is_late)
    arrears = f"{instalment},{owed * 3 // 200},2026-08-{day:02}" if is_late else ",,"
    return f"{number},{1_000 + number},2026-{8 - billed:02}-{day:02},{instalment * periods},{periods},18,{owed},{arrears}\n"


def run(fen: str, directory: Path, arguments: str) -> tuple[float, int]:
    """Returns a command's seconds, and its peak memory in MiB."""
    started = time.monotonic()
    with (directory / "output").open("w") as output:
        process = subprocess.Popen([fen, *arguments.split(), "--data", "books"], cwd=directory, stdout=output)
        _, status, usage = os.wait4(process.pid, 0)
    assert status == 0, (arguments, (directory / "output").read_text()[-2_000:])
    return time.monotonic() - started, usage.ru_maxrss >> 10


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("fen", type=Path, help="the program, from a release build")
    parser.add_argument("--loans", type=int, default=1_000_000)
    options = parser.parse_args()
    fen, rng = str(options.fen.resolve()), random.Random(1)
    correct = "loan correct --product 7 --annual-rate 12 --from 2026-09-01"
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        (directory / "product.toml").write_text(PRODUCT)
        (directory / "loans.toml").write_text(MAPPING)
        with (directory / "loans.csv").open("w") as file:
            file.write(COLUMNS + "\n")
            file.writelines(row(number, rng) for number in range(1, options.loans + 1))
        run(fen, directory, "product product.toml")
        for step, arguments in [
            ("migrate, with the report of differences", "import loans.csv --map loans.toml --report differences.csv"),
            ("export", "export --what loans --as-of 2026-09-01 --out export.csv"),
            ("close 15 days", "day-end run --through 2026-09-15"),
            ("preview a correction", correct),
            ("post it", f"{correct} --approve 1"),
            ("verify", "verify"),
        ]:
            seconds, memory = run(fen, directory, arguments)
            print(f"{step}: {seconds:.1f} s, {memory} MiB", flush=True)


if __name__ == "__main__":
    main()
