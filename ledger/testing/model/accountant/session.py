"""A ledger driven line by line through `fen exec`, and the assertions that compare it with the model."""

from __future__ import annotations

import json
import os
import random
import shutil
import subprocess
import tempfile
from datetime import date
from typing import Any

from statements import StatementMismatch, Statements, ends_month


class Mismatch(Exception):
    """The ledger differs from the model."""


class Session:
    """One bank's ledger, in memory or in a directory."""

    def __init__(self, fen: str, directory: str | None = None) -> None:
        self.fen, self.directory = fen, directory
        self.process = self.start()
        self.commands: list[str] = []
        self.statements: Statements | None = None

    @classmethod
    def for_scenario(cls, fen: str, rng: random.Random, ledger: int) -> Session:
        """Opens a ledger, usually in memory. A few scenarios use a directory, so that monthly statements can be checked."""
        if rng.random() < 0.94:
            return cls(fen)
        session = cls(fen, tempfile.mkdtemp(prefix="accountant-"))
        session.statements = Statements(fen, ledger)
        return session

    def start(self) -> subprocess.Popen[str]:
        """Starts the `fen exec` process."""
        command = [self.fen, "exec", *(["--data", self.directory] if self.directory else [])]
        environment = os.environ | {"FEN_ALLOW_FUTURE": "1"}
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment)

    def execute(self, op: str, **fields: Any) -> list[Any]:
        """Executes a command and returns its results."""
        return self.send(json.dumps({"op": op, **fields}))

    def send(self, line: str) -> list[Any]:
        """Executes a raw line and returns its results."""
        assert self.process.stdin is not None and self.process.stdout is not None
        self.commands.append(line)
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()
        response = json.loads(self.process.stdout.readline() or '{"error": "the ledger has stopped"}')
        if "error" in response:
            raise Mismatch(f"{line} returned {response}")
        results: list[Any] = response["results"]
        return results

    def submit(self, op: str, **fields: Any) -> str:
        """Executes one event and returns its status."""
        status: str = self.execute(op, **fields)[0]["status"]
        return status

    def submit_ok(self, op: str, **fields: Any) -> None:
        """Executes one event that must succeed."""
        if (status := self.submit(op, **fields)) not in ("created", "exists"):
            raise Mismatch(f"{self.commands[-1]} was rejected: {status}")

    def close_day(self, day: date) -> None:
        """Closes a day, and checks the financial statements if a month ends with it."""
        self.submit_ok("day_end", through=str(day))
        if self.statements is not None and ends_month(day):
            accounts = self.execute("query_accounts", filter={"ledger": self.statements.ledger, "limit": 8000})
            self.check_offline(lambda directory, statements: statements.check(directory, day, accounts))

    def check_offline(self, check: Any) -> None:
        """Releases the directory while the statements are checked."""
        assert self.directory is not None and self.statements is not None
        self.stop()
        try:
            check(self.directory, self.statements)
        except StatementMismatch as mismatch:
            raise Mismatch(str(mismatch)) from None
        finally:
            self.process = self.start()

    def totals(self, ledger: int) -> dict[int, int]:
        """Returns the total balance of each account code, with credits positive. Debits must equal credits."""
        found: dict[int, int] = {}
        for account in self.execute("query_accounts", filter={"ledger": ledger, "limit": 8000}):
            net = int(account["credits_posted"]) - int(account["debits_posted"])
            found[account["code"]] = found.get(account["code"], 0) + net
        if sum(found.values()) != 0:
            raise Mismatch(f"debits do not equal credits: {found}")
        return found

    def balances(self, ledger: int) -> dict[str, int]:
        """Returns the balance of each account."""
        accounts = self.execute("query_accounts", filter={"ledger": ledger, "limit": 8000})
        return {one["id"]: int(one["credits_posted"]) - int(one["debits_posted"]) for one in accounts}

    def check_batched_day_ends(self, ledger: int) -> None:
        """Replays all commands, closing consecutive idle days at once. Balances and monthly statements must not change."""
        replay, day_end = Session(self.fen, tempfile.mkdtemp(prefix="accountant-") if self.statements else None), ""
        replay.statements = self.statements
        try:
            for line in self.commands:
                op = json.loads(line)["op"]
                if op == "day_end":
                    day_end = line
                elif not op.startswith(("lookup_", "query_")):
                    if day_end:
                        replay.send(day_end)
                    day_end = ""
                    replay.send(line)
            if day_end:
                replay.send(day_end)
            by_day, batched = self.balances(ledger), replay.balances(ledger)
            assert_equal("days closed together", {key: batched.get(key) for key in by_day}, by_day)
            if self.statements is not None:
                replay.check_offline(lambda directory, statements: statements.check_unchanged(directory, "days closed together"))
        finally:
            replay.close()

    def stop(self) -> None:
        """Stops the process."""
        assert self.process.stdin is not None
        self.process.stdin.close()
        self.process.wait(120)

    def close(self) -> None:
        """Closes the ledger."""
        self.stop()
        if self.statements is not None and self.directory is not None:
            shutil.rmtree(self.directory, ignore_errors=True)


def assert_equal(context: str, reported: dict[str, Any], expected: dict[str, Any]) -> None:
    """Raises an error that describes the difference, unless both values are equal."""
    differences = {
        key: f"{reported.get(key)}, expected {expected[key]}" for key in expected if reported.get(key) != expected[key]
    }
    if differences:
        raise Mismatch(f"{context}: {differences}")
