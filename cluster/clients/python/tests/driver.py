"""Runs the calls of the conformance suite through `Client` or `AsyncClient`. `conformance/drivers.py` describes the protocol."""

from __future__ import annotations

import asyncio
import decimal
import multiprocessing
import sys
import threading
from collections.abc import Callable
from typing import Any

from fen_client import (
    Account,
    AccountFlags,
    AsyncClient,
    Client,
    RequestError,
    Transfer,
    TransferFlags,
    Unreachable,
    new_id,
    to_minor,
)

MODE, ADDRESSES, TIMEOUT_MS, CERTIFICATES = sys.argv[1:]
OPTIONS: dict[str, Any] = {"timeout": int(TIMEOUT_MS) / 1000, "certificates": None if CERTIFICATES == "-" else CERTIFICATES}
client = Client(ADDRESSES, **OPTIONS)
output_lock = threading.Lock()


def transfers(argument: str) -> list[Transfer]:
    events = (map(int, event.split(",")) for event in argument.split(";"))
    return [
        Transfer(id_, debit, credit, amount, ledger, code, TransferFlags(flags), pending_id, timestamp=timestamp)
        for id_, debit, credit, amount, pending_id, ledger, code, flags, timestamp in events
    ]


def accounts(argument: str) -> list[Account]:
    return [Account(event.id, event.ledger, event.code, AccountFlags(int(event.flags))) for event in transfers(argument)]


def accepted_inexact_inputs() -> list[str]:
    def pay(**fields: Any) -> None:
        client.create_transfers([Transfer(id=new_id(), **fields)])

    anything: Any = client
    inputs: dict[str, Callable[[], object]] = {
        "float amount": lambda: pay(amount=19.99 * 100),
        "bool amount": lambda: pay(amount=True),
        "negative amount": lambda: pay(amount=-1),
        "129-bit amount": lambda: pay(amount=1 << 128),
        "17-bit code": lambda: pay(code=70_000),
        "account flags": lambda: pay(flags=AccountFlags.DEBITS_MUST_NOT_EXCEED_CREDITS),
        "account as transfer": lambda: anything.create_transfers([Account(id=new_id())]),
        "string of ids": lambda: anything.lookup_accounts("12"),
        "float id": lambda: client.execute("lookup_accounts", ids=[6222020200012345001.0]),
        "third decimal": lambda: to_minor("1.001"),
        "distant decimal": lambda: to_minor("1.00000000000000000000000000001"),
        "NaN": lambda: to_minor("NaN"),
        "large exponent": lambda: to_minor("1e60"),
    }
    accepted = []
    for name, attempt in inputs.items():
        try:
            attempt()
            accepted.append(name)
        except (ValueError, TypeError, RequestError):
            pass
    with decimal.localcontext(decimal.Context(prec=6)):
        if to_minor("1234567890123456789012345678.91") != 123456789012345678901234567891:
            accepted.append("rounding by the decimal context")
    return accepted


def in_child(event: str) -> tuple[str, int]:
    return client.create_transfers(transfers(event))[0].status, new_id()


def in_forked_workers(argument: str) -> list[str]:
    """Sends each event from one of four processes that have inherited an open connection."""
    client.lookup_accounts([1])
    new_id()
    with multiprocessing.get_context("fork").Pool(4) as pool:
        outcomes = pool.map_async(in_child, argument.split(";"), 1).get(20)
    if len({id_ for _, id_ in outcomes}) < len(outcomes):
        raise AssertionError("two workers generated the same id")
    return [status for status, _ in outcomes]


def execute(operation: str, argument: str) -> list[str]:
    if operation == "transfers":
        return [result.status for result in client.create_transfers(transfers(argument))]
    if operation == "accounts":
        return [result.status for result in client.create_accounts(accounts(argument))]
    if operation == "feed":
        return [change["transfer"]["id"] for change in client.feed(follow=False, code=argument) if change["change"] == "transfer"]
    return in_forked_workers(argument) if operation == "fork" else accepted_inexact_inputs()


def report(call_id: str, outcome: list[str] | BaseException) -> None:
    kinds = {RequestError: "rejected", Unreachable: "unreachable", ValueError: "invalid", asyncio.TimeoutError: "cancelled"}
    text = "ok " + ",".join(outcome) if isinstance(outcome, list) else f"{kinds.get(type(outcome), 'error')} {outcome!r}"
    with output_lock:
        print(call_id, text, flush=True)


def serve_blocking(call_id: str, operation: str, _cancel_ms: str, argument: str) -> None:
    try:
        report(call_id, execute(operation, argument))
    except Exception as error:
        report(call_id, error)


async def serve_async(async_client: AsyncClient, call_id: str, operation: str, cancel_ms: str, argument: str) -> None:
    async def run() -> list[str]:
        if operation == "transfers":
            return [result.status for result in await async_client.create_transfers(transfers(argument))]
        if operation == "accounts":
            return [result.status for result in await async_client.create_accounts(accounts(argument))]
        if operation == "feed":
            changes = async_client.feed(follow=False, code=argument)
            return [change["transfer"]["id"] async for change in changes if change["change"] == "transfer"]
        return await asyncio.to_thread(execute, operation, argument)

    try:
        report(call_id, await asyncio.wait_for(run(), None if cancel_ms == "-" else int(cancel_ms) / 1000))
    except Exception as error:
        report(call_id, error)


def main() -> None:
    loop, async_client = asyncio.new_event_loop(), AsyncClient(ADDRESSES, **OPTIONS)
    threading.Thread(target=loop.run_forever, daemon=True).start()
    print("ready", flush=True)
    # Not sys.stdin: a forked worker closes it, and would block on the lock that this thread holds.
    with open(0, closefd=False) as lines:
        for line in lines:
            if MODE == "async":
                asyncio.run_coroutine_threadsafe(serve_async(async_client, *line.split()), loop)
            else:
                threading.Thread(target=serve_blocking, args=line.split(), daemon=True).start()


main()
