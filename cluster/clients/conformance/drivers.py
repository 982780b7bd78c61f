"""Builds and runs the drivers: one small program for each client, which executes calls from its standard input.

A driver takes the arguments `ADDRESSES TIMEOUT_MS CERTIFICATES` (`-` for plaintext), creates one client and prints `ready`. It
starts each input line as a concurrent call, and prints a line when the call ends:

    ID OPERATION CANCEL_AFTER_MS ARGUMENT    (`-` for a call that is not cancelled)
    ID OUTCOME DETAIL

| operation           | argument                                  | detail of `ok`                                   |
|---------------------|-------------------------------------------|--------------------------------------------------|
| transfers, accounts | the fields of `Event`: `1,2,...;1,2,...`  | the statuses                                     |
| feed                | a transfer code                           | the ids of the transfers in the feed             |
| inexact             | ignored                                   | the driver's inexact inputs that were accepted   |
| fork                | as for transfers (Python only)            | the statuses, each from a forked worker          |

The other outcomes are `rejected` (the whole request), `unreachable`, `invalid` (by the library), `cancelled` and `error`.
"""

from __future__ import annotations

import asyncio
import itertools
import os
import shutil
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from scenario import Event

CLIENTS = Path(__file__).resolve().parent.parent
NAMES = ("python", "python-async", "node", "java", "go", "rust")
CALL_SECONDS_MAX = 60


@dataclass
class Program:
    """A built driver."""

    name: str
    command: list[str]
    environment: dict[str, str] = field(default_factory=dict)


class Outcome(NamedTuple):
    """How a call ended."""

    kind: str
    detail: str
    seconds: float

    @property
    def values(self) -> list[str]:
        """The list that a successful call returned."""
        assert self.kind == "ok", f"the call failed: {self.kind} {self.detail[:300]}"
        return self.detail.split(",") if self.detail else []


def build(name: str, libraries: Path, rust_driver: Path | None, work: Path) -> Program:
    """Builds this tree's driver against the library in `libraries`."""
    directory = work / name
    if name.startswith("python"):
        command = [
            sys.executable,
            "-B",
            str(CLIENTS / "python/tests/driver.py"),
            "async" if name.endswith("async") else "blocking",
        ]
        return Program(name, command, {"PYTHONPATH": str(libraries / "python/src")})
    if name == "node":
        shutil.copytree(libraries / "node", directory, ignore=shutil.ignore_patterns("node_modules", "dist"))
        shutil.copy(CLIENTS / "node/test/driver.mjs", directory / "test")
        subprocess.run(["npm", "install", "--silent", "--prefer-offline", "--no-audit", "--no-fund"], cwd=directory, check=True)
        return Program(name, ["node", str(directory / "test/driver.mjs")])
    if name == "java":
        sources = [*(libraries / "java/src/main").rglob("*.java"), CLIENTS / "java/src/test/java/fen/client/Driver.java"]
        subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", "-d", str(directory), *map(str, sources)], check=True)
        return Program(name, ["java", "-XX:TieredStopAtLevel=1", "-cp", str(directory), "fen.client.Driver"])
    if name == "go":
        shutil.copytree(libraries / "go", directory)
        shutil.copytree(CLIENTS / "go/driver", directory / "driver", dirs_exist_ok=True)
        subprocess.run(["go", "build", "-o", "run", "./driver"], cwd=directory, check=True)
        return Program(name, [str(directory / "run")])
    if rust_driver is None:
        sys.exit("--rust-driver is required to test the Rust client")
    return Program(name, [str(rust_driver.resolve())])


class Driver:
    """A running driver."""

    def __init__(self, calls: asyncio.StreamWriter, outcomes: asyncio.StreamReader) -> None:
        self._calls = calls
        self._ids = itertools.count()
        self._pending: dict[str, asyncio.Future[tuple[str, str]]] = {}
        self._unsent = bytearray()
        self.reader = asyncio.create_task(self._read(outcomes))

    async def call(self, operation: str, argument: Sequence[Event] | int, cancel_after_ms: int | None = None) -> Outcome:
        """Runs one call. Calls that start in the same iteration of the event loop reach the driver together."""
        text = str(argument) if isinstance(argument, int) else ";".join(",".join(map(str, event)) for event in argument)
        call_id, started, loop = str(next(self._ids)), time.monotonic(), asyncio.get_running_loop()
        self._pending[call_id] = ended = loop.create_future()
        self._unsent += f"{call_id} {operation} {'-' if cancel_after_ms is None else cancel_after_ms} {text}\n".encode()
        loop.call_soon(self._flush)
        await asyncio.wait([ended, self.reader], timeout=CALL_SECONDS_MAX, return_when=asyncio.FIRST_COMPLETED)
        assert ended.done(), "the driver exited" if self.reader.done() else f"a call took more than {CALL_SECONDS_MAX} s"
        kind, detail = ended.result()
        return Outcome(kind, detail, time.monotonic() - started)

    def _flush(self) -> None:
        self._calls.write(bytes(self._unsent))
        self._unsent.clear()

    async def _read(self, outcomes: asyncio.StreamReader) -> None:
        async for line in outcomes:
            call_id, kind, detail = (line.decode() + "  ").split(" ", 2)
            self._pending.pop(call_id).set_result((kind.strip(), detail.strip()))


@asynccontextmanager
async def start(
    program: Program, addresses: Sequence[str], timeout_seconds: int = 40, certificates: Path | None = None
) -> AsyncIterator[Driver]:
    """Runs a driver with a new client."""
    process = await asyncio.create_subprocess_exec(
        *program.command,
        ",".join(addresses),
        str(timeout_seconds * 1000),
        str(certificates or "-"),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        env={**os.environ, **program.environment},
        limit=1 << 24,
    )
    try:
        assert process.stdin is not None and process.stdout is not None
        assert await asyncio.wait_for(process.stdout.readline(), CALL_SECONDS_MAX) == b"ready\n", "the driver did not start"
        yield Driver(process.stdin, process.stdout)
    finally:
        with suppress(ProcessLookupError):
            process.kill()
        await process.wait()
