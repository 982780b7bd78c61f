#!/usr/bin/env python3
"""Generates the test data in `tests/models`: trains small LightGBM models and records their score for each row.

    python3 -m venv env && env/bin/pip install lightgbm pandas
    env/bin/python models.py ../tests/models

Each release of LightGBM writes its own format. The checked-in files come from 2.1.0, 2.3.1, 3.3.5 and 4.7.0. The cases are
synthetic, from a fixed seed.
"""

from __future__ import annotations

import csv
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

import lightgbm
import numpy as np

ROWS = 600
KEPT = 80
FEATURES = ["income", "months_employed", "debt", "region", "age"]
REGION = FEATURES.index("region")


def rows(random: np.random.Generator) -> np.ndarray:
    """Generates cases with missing values, zeros, and numbers without an exact decimal form."""
    table = np.column_stack(
        [
            random.lognormal(9, 1, ROWS),
            random.integers(0, 120, ROWS) * (random.random(ROWS) > 0.3),
            random.normal(0, 1, ROWS) / 3,
            random.integers(0, 40, ROWS),
            random.integers(18, 80, ROWS),
        ]
    ).astype(float)
    for column in (0, 1, 2):
        table[random.random(ROWS) < 0.1, column] = np.nan
    return table


def labels(table: np.ndarray, random: np.random.Generator) -> np.ndarray:
    """Generates the default labels from a rule with noise."""
    income, months, debt, region = table[:, 0], np.nan_to_num(table[:, 1]), np.nan_to_num(table[:, 2]), table[:, REGION]
    risk = debt * 2 - months / 40 + (region % 7 < 3) + np.isnan(income)
    return np.asarray(risk + random.normal(0, 0.5, ROWS) > 0.3, dtype=int)


def lists(model: Path, name: str) -> list[str]:
    """Returns all entries of a per-tree list."""
    lines = model.read_text().splitlines()
    return [entry for line in lines if line.startswith(f"{name}=") for entry in line.split("=")[1].split()]


def at_thresholds(model: Path, table: np.ndarray) -> np.ndarray:
    """Generates rows that lie exactly on thresholds, and rows with extreme values."""
    edges = table[:KEPT].copy()
    splits = zip(lists(model, "split_feature"), lists(model, "threshold"), strict=True)
    pairs = [(int(feature), float(threshold)) for feature, threshold in splits if int(feature) != REGION]
    for at, (feature, threshold) in enumerate(pairs[: KEPT // 2]):
        edges[at, feature] = threshold if at % 2 else np.nextafter(threshold, np.inf)
    odd = [0.0, -0.0, 1e-36, -1e-36, 1e-34, 1e300, -1e300, np.nan]
    for at, number in enumerate(odd):
        edges[KEPT // 2 + at, :3] = number
    for at, region in enumerate([-1.0, 39.0, 40.0, 1000.0, 2147483647.0, np.nan]):
        edges[KEPT // 2 + 10 + at, REGION] = region
    return edges


def cell(value: Any) -> Any:
    """Formats a value for CSV: empty if missing, otherwise the shortest text that round-trips."""
    if isinstance(value, float):
        return "" if value != value else repr(value)
    return value


def write(path: Path, names: Sequence[str], rows: Iterable[Sequence[Any]], scores: Any) -> None:
    """Writes rows with their LightGBM scores."""
    with path.open("w", newline="") as file:
        out = csv.writer(file, lineterminator="\n")
        out.writerow([*names, "score"])
        for row, score in zip(rows, scores, strict=True):
            out.writerow([*map(cell, row), repr(float(score))])


def main() -> None:
    folder = Path(sys.argv[1])
    version = lightgbm.__version__
    is_newest = int(version.split(".")[0]) >= 4
    base: dict[str, Any] = {
        "objective": "binary",
        "num_leaves": 8,
        "min_data_in_leaf": 5,
        "learning_rate": 0.2,
        "verbose": -1,
        "num_threads": 1,
        "seed": 7,
    }
    cases: dict[str, dict[str, Any]] = {"plain": {}}
    if is_newest:
        cases |= {
            "zero_as_missing": {"zero_as_missing": True},
            "without_missing": {"use_missing": False},
            "steep": {"sigmoid": 0.7, "is_unbalance": True},
            "forest": {"boosting": "rf", "bagging_freq": 1, "bagging_fraction": 0.6},
            "cross_entropy": {"objective": "cross_entropy"},
            "regression": {"objective": "regression"},
            "constant": {"min_data_in_leaf": ROWS},
        }
    for name, parameters in cases.items():
        random = np.random.default_rng(20)
        table = rows(random)
        wanted = labels(table, random)
        data = lightgbm.Dataset(table, wanted, feature_name=FEATURES, categorical_feature=[REGION])
        booster = lightgbm.train({**base, **parameters}, data, num_boost_round=12)
        model = folder / f"{name}-{version}.txt"
        booster.save_model(str(model))
        edges = at_thresholds(model, table)
        write(model.with_suffix(".csv"), FEATURES, edges.tolist(), booster.predict(edges))
    if is_newest:
        from_pandas(folder, version, base)


def from_pandas(folder: Path, version: str, base: dict[str, Any]) -> None:
    """Trains a model with string, numeric and boolean categories."""
    import pandas

    random = np.random.default_rng(21)
    table = rows(random)
    sides = ["north", "south", "east, far", "west"]
    frame = pandas.DataFrame(table, columns=FEATURES)
    frame["region"] = pandas.Categorical([sides[int(region) % 4] for region in frame["region"]])
    frame["branch"] = pandas.Categorical(random.choice([10, 25, 300], ROWS))
    frame["is_known"] = pandas.Categorical(random.random(ROWS) < 0.5)
    wanted = labels(table, random) ^ ((frame["branch"] == 25) & frame["is_known"].astype(bool)).to_numpy()
    booster = lightgbm.train(base, lightgbm.Dataset(frame, wanted), num_boost_round=12)
    model = folder / f"named-{version}.txt"
    booster.save_model(str(model))
    frame = frame[:KEPT]
    write(model.with_suffix(".csv"), list(frame.columns), frame.itertuples(index=False), booster.predict(frame))


if __name__ == "__main__":
    main()
