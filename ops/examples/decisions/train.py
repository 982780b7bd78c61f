#!/usr/bin/env python3
"""Trains a small credit model on a real bank's data, for `fen model` and `fen decide`.

    python3 -m venv env && env/bin/pip install lightgbm
    env/bin/python train.py FOLDER --out berka

FOLDER contains `loan.asc`, `trans.asc` and `account.asc` of the PKDD'99 "Berka" data set: the loans of a Czech bank from
1993 to 1998, with their outcomes. `--out` receives the model, `risk.txt`, and `features.csv` with each loan's features and
LightGBM score.

Features use only the account's transactions before the loan. The model is trained on the earlier loans and evaluated on
the later ones. If `trans.asc` is truncated, later loans have stale features, and the report says so. A few dozen defaults
are too few for real lending: this model only demonstrates the workflow.
"""

from __future__ import annotations

import argparse
import csv
import random
from collections import defaultdict
from dataclasses import dataclass
from datetime import date, timedelta
from pathlib import Path

import lightgbm
import numpy as np

# The length of the observation window before the last transaction, in days.
WINDOW = timedelta(days=180)
# The fraction of the loans, earliest first, that is used for training.
LEARNED = 0.6
ROUNDS = 25
PARAMETERS = {
    "objective": "binary",
    "num_leaves": 4,
    "min_data_in_leaf": 8,
    "learning_rate": 0.1,
    "num_threads": 1,
    "deterministic": True,
    "seed": 1,
    "verbose": -1,
}
STATEMENTS = ["POPLATEK MESICNE", "POPLATEK TYDNE", "POPLATEK PO OBRATU"]


@dataclass(frozen=True)
class Movement:
    """An account transaction, in crowns."""

    on: date
    amount: float
    balance: float
    kind: str


@dataclass(frozen=True)
class Case:
    """A loan's features at origination, and whether it defaulted."""

    on: date
    features: dict[str, float]
    is_bad: bool
    days_without_news: int


def day(text: str) -> date:
    """Parses a date such as 930705."""
    return date(1900 + int(text[:2]), int(text[2:4]), int(text[4:]))


def rows(path: Path) -> list[dict[str, str]]:
    """Reads the rows of a file."""
    with path.open(encoding="ascii", newline="") as file:
        return list(csv.DictReader(file, delimiter=";"))


def movements(folder: Path) -> dict[str, list[Movement]]:
    """Returns each account's transactions, ordered by date."""
    accounts: dict[str, list[Movement]] = defaultdict(list)
    for row in rows(folder / "trans.asc"):
        sign = 1 if row["type"] == "PRIJEM" else -1
        line = Movement(day(row["date"]), sign * float(row["amount"]), float(row["balance"]), row["k_symbol"])
        accounts[row["account_id"]].append(line)
    return accounts


def features(loan: dict[str, str], statement: str, known: list[Movement]) -> dict[str, float]:
    """Computes the features known at origination. Months without transactions are missing, not zero."""
    first, last = known[0].on, known[-1].on
    recent = [line for line in known if line.on > last - WINDOW]
    months = max((last - max(first, last - WINDOW)).days, 30) / 30
    received = sum(line.amount for line in recent if line.amount > 0 and line.kind != "UROK")
    balances = [line.balance for line in recent]
    payment = float(loan["payments"])
    pension_or_bills = sum(-line.amount for line in recent if line.kind in ("SIPO", "POJISTNE"))
    return {
        "loan_amount": float(loan["amount"]),
        "loan_months": float(loan["duration"]),
        "monthly_payment": payment,
        "monthly_income": round(received / months, 2),
        "payment_to_income": payment / (received / months) if received else float("nan"),
        "monthly_bills": round(pension_or_bills / months, 2) if pension_or_bills else float("nan"),
        "balance_mean": round(sum(balances) / len(balances), 2),
        "balance_least": min(balances),
        "penalty_interest": float(sum(line.kind == "SANKC. UROK" for line in known)),
        "days_known": float((last - first).days),
        "statement": float(STATEMENTS.index(statement)),
    }


def cases(folder: Path) -> list[Case]:
    """Returns the loans whose account had an earlier transaction, ordered by date."""
    statements = {row["account_id"]: row["frequency"] for row in rows(folder / "account.asc")}
    lines = movements(folder)
    found = []
    for loan in rows(folder / "loan.asc"):
        on = day(loan["date"])
        known = sorted((line for line in lines[loan["account_id"]] if line.on < on), key=lambda line: line.on)
        if known:
            told = features(loan, statements[loan["account_id"]], known)
            found.append(Case(on, told, loan["status"] in "BD", (on - known[-1].on).days))
    return sorted(found, key=lambda case: case.on)


def table(some: list[Case]) -> np.ndarray:
    """Converts features to LightGBM's input."""
    return np.array([list(case.features.values()) for case in some])


def ranked(scores: list[float], bad: list[bool]) -> float:
    """Returns the area under the ROC curve: how often a defaulted loan scores above a good one. 0.5 is chance."""
    pairs = [
        (a > b) + (a == b) / 2
        for a, is_a in zip(scores, bad, strict=True)
        if is_a
        for b, is_b in zip(scores, bad, strict=True)
        if not is_b
    ]
    return sum(pairs) / len(pairs) if pairs else float("nan")


def spread(scores: list[float], bad: list[bool]) -> tuple[float, float]:
    """Returns the 95 % bootstrap confidence interval of `ranked`."""
    draws = random.Random(1)
    found: list[float] = []
    while len(found) < 1000:
        picks = draws.choices(range(len(scores)), k=len(scores))
        value = ranked([scores[at] for at in picks], [bad[at] for at in picks])
        if value == value:
            found.append(value)
    found.sort()
    return found[25], found[974]


def report(learned: list[Case], later: list[Case], scores: list[float]) -> None:
    """Reports the model's performance on the later loans, and the limits of that evaluation."""
    bad = [case.is_bad for case in later]
    payments = [case.features["monthly_payment"] for case in later]
    print(f"trained on {len(learned)} loans until {learned[-1].on}, {sum(case.is_bad for case in learned)} of them bad")
    print(f"evaluated on {len(later)} later loans, {sum(bad)} of them bad")
    for name, values in (("the model", scores), ("the monthly payment alone", payments)):
        low, high = spread(values, bad)
        print(
            f"  {name}: a bad loan ranks above a good one {ranked(values, bad):.0%} of the time (95 %: {low:.0%} to {high:.0%})"
        )
    old = sorted(case.days_without_news for case in later)[len(later) // 2]
    if old > 31:
        print(
            f"  the transactions end early: half of these loans were granted {old} days or more after the last one that is known"
        )
    print(
        "50 % is chance. An interval that contains it, or a dozen bad loans, proves nothing: do not use this model for lending."
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("folder", type=Path, help="the directory with loan.asc, trans.asc and account.asc")
    parser.add_argument("--out", type=Path, default=Path("berka"), help="the output directory")
    arguments = parser.parse_args()

    found = cases(arguments.folder)
    if len(found) < 50:
        parser.error(f"only {len(found)} loans have movements before them; at least 50 are needed")
    end = int(len(found) * LEARNED)
    learned, later = found[:end], found[end:]
    names = list(found[0].features)
    labels = np.array([case.is_bad for case in learned], dtype=int)
    data = lightgbm.Dataset(table(learned), labels, feature_name=names, categorical_feature=["statement"])
    model = lightgbm.train(PARAMETERS, data, num_boost_round=ROUNDS)
    scores = [float(score) for score in np.asarray(model.predict(table(found)))]
    report(learned, later, scores[end:])

    arguments.out.mkdir(parents=True, exist_ok=True)
    model.save_model(str(arguments.out / "risk.txt"))
    with (arguments.out / "features.csv").open("w", encoding="utf-8", newline="") as file:
        out = csv.writer(file, lineterminator="\n")
        out.writerow([*names, "score"])
        for case, score in zip(found, scores, strict=True):
            out.writerow(["" if value != value else repr(value) for value in [*case.features.values(), score]])


if __name__ == "__main__":
    main()
