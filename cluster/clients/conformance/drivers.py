"""Runs the drivers: one small program for each client, which executes calls from its standard input.

A driver takes the arguments `ADDRESSES TIMEOUT_MS CERTIFICATES` (`-` for plaintext), creates one client and prints `ready`. It
starts each input line as a concurrent call, and prints a line when the call ends:

    ID OPERATION CANCEL_AFTER_MS ARGUMENT    (`-` for a call that is not cancelled)
    ID OUTCOME DETAIL

| operation           | argument                                  | detail of `ok`                                   |
|---------------------|-------------------------------------------|--------------------------------------------------|
| transfers, accounts | the fields of `Event`: `1,2,...;1,2,...`  | the statuses                                     |
| execute             | a command as JSON, no spaces (not Rust)   | the statuses                                     |
| feed                | a transfer code                           | the ids of the transfers in the feed             |
| follow              | the kind of the last change (not Rust)    | each change's kind, `SHARD down` and `SHARD up`  |
| inexact             | ignored                                   | the driver's inexact inputs that were accepted   |
| fork                | as for transfers (Python only)            | the statuses, each from a forked worker          |
| connect             | `ADDRESSES;TIMEOUT_MS;CERTIFICATES`       | nothing; replaces the client (Java only)         |
| new_ids             | a count                                   | that many new ids                                |
| create_customer     | the request's id                          | the account's id and the customer's number       |
| add_account         | `ID,CUSTOMER`                             | the same                                         |
| without_amount      | one event, sent without its amount        | the status                                       |
| loan_ids            | an account                                | two new loan ids, and an event id at home        |
| uuid                | a UUID                                    | its id, and the UUID of that id                  |
| pay                 | one event, sent by `create_transfer`      | `applied`, `refused`, or `pending` and its id    |
| statement           | an account                                | `ID:AMOUNT` of each line, read 7 to a page       |
| proposal            | its id                                    | `made_at` in seconds since 1970                  |
| error_cause         | a proposal whose lookup fails             | code, reason; the cause: name, principal, shard  |
| close_days          | ignored; closes 2026-03-02                | the business date                                |
| end_rule            | an account                                | nothing                                          |

The other outcomes are `rejected` (the whole request), `unreachable`, `invalid` (by the library), `cancelled` and `error`.
"""

from __future__ import annotations

import asyncio
import itertools
import subprocess
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import libraries
from scenario import Event

NAMES = ("python", "python-async", "node", "java", "go", "rust")
TIMEOUT_SECONDS = 120
"""A client's timeout. No check waits for it to expire."""
CALL_SECONDS_MAX = 150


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


def command(name: str, built: Path, rust_driver: Path | None) -> list[str]:
    """Runs a driver."""
    if name == "rust":
        assert rust_driver is not None, "--rust-driver is required to test the Rust client"
        return [str(rust_driver.resolve())]
    language, _, mode = name.partition("-")
    return libraries.command(built, language, "driver") + ([mode or "blocking"] if language == "python" else [])


class Driver:
    """A driver, which has one client at a time."""

    def __init__(self, name: str, program: list[str]) -> None:
        self.name, self._program = name, program
        self._process: asyncio.subprocess.Process | None = None
        self._ids = itertools.count()
        self._pending: dict[str, asyncio.Future[tuple[str, str]]] = {}
        self._unsent = bytearray()

    @asynccontextmanager
    async def running(self, addresses: Sequence[str]) -> AsyncIterator[Driver]:
        """Starts the driver, and kills it afterwards."""
        try:
            await self.connect(addresses)
            yield self
        finally:
            await self._kill()

    async def connect(
        self, addresses: Sequence[str], timeout_seconds: int = TIMEOUT_SECONDS, certificates: Path | None = None
    ) -> None:
        """Replaces the client with a new one. Only a JVM is too expensive to restart for that."""
        arguments = [",".join(addresses), str(timeout_seconds * 1000), str(certificates or "-")]
        if self.name == "java" and self._process is not None:
            assert (await self.call("connect", ";".join(arguments))).values == []
            return
        await self._kill()
        pipe = subprocess.PIPE
        self._process = await asyncio.create_subprocess_exec(*self._program, *arguments, stdin=pipe, stdout=pipe, limit=1 << 24)
        output = self._process.stdout
        assert output is not None
        assert await asyncio.wait_for(output.readline(), CALL_SECONDS_MAX) == b"ready\n", "the driver did not start"
        self._reader = asyncio.create_task(self._read(output))

    async def call(self, operation: str, argument: Sequence[Event] | int | str, cancel_after_ms: int | None = None) -> Outcome:
        """Runs one call. Calls that start in the same iteration of the event loop reach the driver together."""
        text = argument if isinstance(argument, int | str) else ";".join(",".join(map(str, event)) for event in argument)
        call_id, started, loop = str(next(self._ids)), time.monotonic(), asyncio.get_running_loop()
        self._pending[call_id] = ended = loop.create_future()
        self._unsent += f"{call_id} {operation} {'-' if cancel_after_ms is None else cancel_after_ms} {text}\n".encode()
        loop.call_soon(self._flush)
        await asyncio.wait([ended, self._reader], timeout=CALL_SECONDS_MAX, return_when=asyncio.FIRST_COMPLETED)
        assert ended.done(), "the driver exited" if self._reader.done() else f"a call took more than {CALL_SECONDS_MAX} s"
        kind, detail = ended.result()
        return Outcome(kind, detail, time.monotonic() - started)

    async def first_call(self, operation: str, argument: Sequence[Event] | int | str) -> Outcome:
        """Repeats a call while it times out. Until its first response, a client can give up after five seconds."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while (outcome := await self.call(operation, argument)).kind == "unreachable" and time.monotonic() < deadline:
            pass
        return outcome

    async def _kill(self) -> None:
        if self._process is not None:
            with suppress(ProcessLookupError):
                self._process.kill()
            await self._process.wait()

    def _flush(self) -> None:
        assert self._process is not None and self._process.stdin is not None
        self._process.stdin.write(bytes(self._unsent))
        self._unsent.clear()

    async def _read(self, outcomes: asyncio.StreamReader) -> None:
        async for line in outcomes:
            call_id, kind, detail = (line.decode() + "  ").split(" ", 2)
            self._pending.pop(call_id).set_result((kind.strip(), detail.strip()))
