"""A ledger driven line by line through `fen exec`, and the assertions that compare it with the model."""

from __future__ import annotations

import json
import random
import shutil
import subprocess
import tempfile
from datetime import date
from typing import Any

from statements import Statements, WrongStatement, ends_month


class Wrong(Exception):
    """The ledger differs from the model."""


class Books:
    """One bank's ledger, in memory or in a directory."""

    def __init__(self, fen: str, folder: str | None = None) -> None:
        self.fen, self.folder = fen, folder
        self.process = self.start()
        self.said: list[str] = []
        self.statements: Statements | None = None

    @classmethod
    def of_a_life(cls, fen: str, rng: random.Random, ledger: int) -> Books:
        """Opens a ledger, usually in memory. A few scenarios use a directory, so that monthly statements can be checked."""
        if rng.random() < 0.94:
            return cls(fen)
        books = cls(fen, tempfile.mkdtemp(prefix="accountant-"))
        books.statements = Statements(fen, ledger)
        return books

    def start(self) -> subprocess.Popen[str]:
        """Starts the `fen exec` process."""
        command = [self.fen, "exec", *(["--data", self.folder] if self.folder else [])]
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def ask(self, op: str, **fields: Any) -> list[Any]:
        """Executes a command and returns its results."""
        return self.send(json.dumps({"op": op, **fields}))

    def send(self, line: str) -> list[Any]:
        """Executes a raw line and returns its results."""
        assert self.process.stdin is not None and self.process.stdout is not None
        self.said.append(line)
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()
        answer = json.loads(self.process.stdout.readline() or '{"error": "the ledger has stopped"}')
        if "error" in answer:
            raise Wrong(f"{line} returned {answer}")
        results: list[Any] = answer["results"]
        return results

    def does(self, op: str, **fields: Any) -> str:
        """Executes one event and returns its status."""
        status: str = self.ask(op, **fields)[0]["status"]
        return status

    def must(self, op: str, **fields: Any) -> None:
        """Executes one event that must succeed."""
        if (status := self.does(op, **fields)) not in ("created", "exists"):
            raise Wrong(f"{self.said[-1]} was rejected: {status}")

    def ends_day(self, day: date) -> None:
        """Closes a day, and checks the financial statements if a month ends with it."""
        self.must("day_end", through=str(day))
        if self.statements is not None and ends_month(day):
            accounts = self.ask("query_accounts", filter={"ledger": self.statements.ledger, "limit": 8000})
            self.beside(lambda folder, statements: statements.look(folder, day, accounts))

    def beside(self, look: Any) -> None:
        """Releases the directory while the statements are checked."""
        assert self.folder is not None and self.statements is not None
        self.stop()
        try:
            look(self.folder, self.statements)
        except WrongStatement as wrong:
            raise Wrong(str(wrong)) from None
        finally:
            self.process = self.start()

    def sums(self, ledger: int) -> dict[int, int]:
        """Returns the total balance of each account code, with credits positive. Debits must equal credits."""
        found: dict[int, int] = {}
        for account in self.ask("query_accounts", filter={"ledger": ledger, "limit": 8000}):
            net = int(account["credits_posted"]) - int(account["debits_posted"])
            found[account["code"]] = found.get(account["code"], 0) + net
        if sum(found.values()) != 0:
            raise Wrong(f"debits do not equal credits: {found}")
        return found

    def balances(self, ledger: int) -> dict[str, int]:
        """Returns the balance of each account."""
        accounts = self.ask("query_accounts", filter={"ledger": ledger, "limit": 8000})
        return {one["id"]: int(one["credits_posted"]) - int(one["debits_posted"]) for one in accounts}

    def must_be_the_same_in_leaps(self, ledger: int) -> None:
        """Replays all commands, closing consecutive idle days at once. Balances and monthly statements must not change."""
        others, day_end = Books(self.fen, tempfile.mkdtemp(prefix="accountant-") if self.statements else None), ""
        others.statements = self.statements
        try:
            for line in self.said:
                op = json.loads(line)["op"]
                if op == "day_end":
                    day_end = line
                elif not op.startswith(("lookup_", "query_")):
                    if day_end:
                        others.send(day_end)
                    day_end = ""
                    others.send(line)
            if day_end:
                others.send(day_end)
            by_day, in_leaps = self.balances(ledger), others.balances(ledger)
            same("days closed together", {key: in_leaps.get(key) for key in by_day}, by_day)
            if self.statements is not None:
                others.beside(lambda folder, statements: statements.must_be_the_same(folder, "days closed together"))
        finally:
            others.close()

    def stop(self) -> None:
        """Stops the process."""
        assert self.process.stdin is not None
        self.process.stdin.close()
        self.process.wait(120)

    def close(self) -> None:
        """Closes the ledger."""
        self.stop()
        if self.statements is not None and self.folder is not None:
            shutil.rmtree(self.folder, ignore_errors=True)


def same(about: str, told: dict[str, Any], right: dict[str, Any]) -> None:
    """Raises an error that describes the difference, unless both values are equal."""
    differ = {key: f"{told.get(key)}, expected {right[key]}" for key in right if told.get(key) != right[key]}
    if differ:
        raise Wrong(f"{about}: {differ}")
