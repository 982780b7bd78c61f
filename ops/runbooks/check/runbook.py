"""Reads a page of `ops/runbooks` and runs its commands verbatim."""

from __future__ import annotations

import re
from pathlib import Path

from bank import Bank, CheckFailed, Machine, run_shell

PAGES = Path(__file__).resolve().parents[1]


class Page:
    """A runbook. The check fails if it lacks a command that the operator needs."""

    def __init__(self, bank: Bank, alert: str, shows: bool) -> None:
        self.bank, self.name, self.shows = bank, alert, shows
        self.text = " ".join((PAGES / f"{alert}.md").read_text().split())
        self.commands = re.findall(r"`([^`]+)`", self.text)

    def do(self, begins: str, *, on: Machine | None = None, says: str = "", places: dict[str, object] | None = None) -> None:
        """Runs the command with this prefix, optionally on a machine. Uppercase placeholders are replaced with values."""
        # The page may also mention the command without its arguments.
        found = max((command for command in self.commands if command.startswith(begins)), key=len, default=None)
        if found is None:
            raise CheckFailed(f"{self.name}.md has no command that begins with `{begins}`")
        own: dict[str, object] = {
            "ADDRESS,ADDRESS": self.bank.addresses,
            "certificates DIR": "certificates bank/operator",
            "AUTHORITY": "bank/authority",
            "/backup/fen": "backup",
            "/mnt/archive/fen": self.bank.archive / "fen",
            "/etc/fen/relay.toml": "relay.toml",
        }
        for place, value in {**own, **(places or {})}.items():
            found = found.replace(place, str(value))
        if on is not None:
            output = on.order(found)
        else:
            code, output = run_shell(found, self.bank.folder, 600)
            # Runs `fen cluster status`, which exits 1 while there is a problem.
            if code != 0 and not (code == 1 and begins == "fen cluster status"):
                raise CheckFailed(f"`{found}` ends with {code}: {output.strip()}")
        if self.shows:
            print(f"    $ {found}\n" + "".join(f"      {line}\n" for line in output.splitlines()[-12:]), end="", flush=True)
        if says not in output:
            raise CheckFailed(f"`{found}` did not print '{says}': {output.strip()[-2000:]}")

    def follow(self, page: str, section: str) -> Page:
        """Returns a runbook to which this one links."""
        if f"({page}.md#{section})" not in self.text:
            raise CheckFailed(f"{self.name}.md does not link to {page}.md#{section}")
        return Page(self.bank, page, self.shows)
