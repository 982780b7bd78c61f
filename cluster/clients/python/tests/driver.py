"""Runs the calls of the conformance suite through `Client` or `AsyncClient`. `conformance/drivers.py` describes the protocol."""

from __future__ import annotations

import asyncio
import datetime
import decimal
import json
import multiprocessing
import sys
import threading
from collections.abc import Awaitable, Callable
from typing import Any

from fen_client import (
    Account,
    AccountFlags,
    AsyncClient,
    Client,
    PendingApproval,
    Refused,
    RequestError,
    Transfer,
    TransferFlags,
    Unreachable,
    from_uuid,
    new_id,
    new_loan_id,
    to_minor,
    to_uuid,
)
from fen_client.models import TransferStatus

MODE, ADDRESSES, TIMEOUT_MS, CERTIFICATES = sys.argv[1:]
OPTIONS: dict[str, Any] = {"timeout": int(TIMEOUT_MS) / 1000, "certificates": None if CERTIFICATES == "-" else CERTIFICATES}
TYPED = ("pay", "statement", "proposal", "error_cause", "close_days", "end_rule", "create_customer", "add_account")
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
        client.create_transfers([Transfer(id=new_id(), **{"amount": 1, **fields})])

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
        "typed float amount": lambda: anything.repay(id=new_id(), loan_id=1, amount=100.0),
        "typed bool id": lambda: anything.repay(id=new_id(), loan_id=True, amount=1),
        "typed unknown keyword": lambda: anything.repay(id=new_id(), loan_id=1, amount="all"),
        "typed negative amount": lambda: anything.repay(id=new_id(), loan_id=1, amount=-1),
        "typed float rate": lambda: anything.reschedule(id=new_id(), loan_id=1, rate=7.2),
        "typed time as date": lambda: client.repay(id=new_id(), loan_id=1, amount=1, effective_on=datetime.datetime.now()),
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
        except Refused:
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
        outcomes = pool.map_async(in_child, argument.split(";"), 1).get(120)
    if len({id_ for _, id_ in outcomes}) < len(outcomes):
        raise AssertionError("two workers generated the same id")
    return [status for status, _ in outcomes]


async def typed(fen: Any, wait: Callable[[Any], Awaitable[Any]], operation: str, argument: str) -> list[str]:
    """The typed methods of either client. `wait` awaits a method's result, if necessary."""
    if operation == "proposal":
        return [str(int((await wait(fen.lookup_proposal(int(argument)))).made_at.timestamp()))]
    if operation == "error_cause":
        try:
            await wait(fen.lookup_proposal(int(argument)))
        except RequestError as error:
            cause = error.error_cause
            known = [cause.name, cause.principal, cause.shard] if cause else []
            return [error.code, error.reason, *[str(value) for value in known if value is not None]]
        return []
    if operation == "close_days":
        return [str((await wait(fen.close_days(through=datetime.date(2026, 3, 2)))).check().business_date)]
    if operation in ("create_customer", "add_account"):
        request = dict(zip(("id", "customer_id"), map(int, argument.split(",")), strict=False))
        opened = (await wait(getattr(fen, operation)(**request, ledger=156))).check()
        return [str(opened.account_id), str(opened.customer_id)]
    if operation == "end_rule":
        (await wait(fen.end_rule(account_id=int(argument)))).check()
        return []
    if operation == "statement":
        pages = fen.iter_account_statement(int(argument), limit=7, from_=datetime.date(1970, 1, 1))
        return [f"{line.transfer.id}:{line.transfer.amount}" for line in (pages if fen is client else [x async for x in pages])]
    (event,) = transfers(argument)
    fields = {name: getattr(event, name) for name in ("id", "debit_account_id", "credit_account_id", "amount", "ledger", "code")}
    try:
        result = await wait(fen.create_transfer(**fields, description='房租 & "rent"', reason="理由: 100% +\ndue"))
    except Refused as refused:
        return ["refused" if refused.status == TransferStatus.CREDIT_ACCOUNT_NOT_FOUND else refused.status]
    return ["pending", str(result.proposal_id)] if isinstance(result, PendingApproval) else ["applied"]


def execute(operation: str, argument: str) -> list[str]:
    if operation == "transfers":
        return [result.status for result in client.create_transfers(transfers(argument))]
    if operation == "without_amount":
        (one,) = transfers(argument)
        kept = {name: getattr(one, name) for name in ("id", "debit_account_id", "credit_account_id", "pending_id", "flags")}
        return [client.create_transfers([Transfer(**kept, ledger=one.ledger, code=one.code)])[0].status]
    if operation == "new_ids":
        return [str(new_id()) for _ in range(int(argument))]
    if operation == "accounts":
        return [result.status for result in client.create_accounts(accounts(argument))]
    if operation == "feed":
        return [change["transfer"]["id"] for change in client.feed(follow=False, code=argument) if change["change"] == "transfer"]
    if operation == "follow":
        events: list[str] = []
        for change in client.feed(on_shard_status=lambda shard, is_up: events.append(f"{shard} {'up' if is_up else 'down'}")):
            events.append(change["change"])
            if change["change"] == argument:
                return events
    if operation == "execute":
        return [str(result.get("status")) for result in client.execute(**json.loads(argument))["results"]]
    if operation == "uuid":
        return [str(from_uuid(argument)), str(to_uuid(from_uuid(argument)))]
    if operation == "loan_ids":
        return [str(generate(int(argument))) for generate in (new_loan_id, new_loan_id, new_id)]
    if operation in TYPED:
        return asyncio.run(typed(client, lambda result: asyncio.sleep(0, result), operation, argument))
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
        if operation == "follow":
            events: list[str] = []

            async def record(shard: int, is_up: bool) -> None:
                events.append(f"{shard} {'up' if is_up else 'down'}")

            async for change in async_client.feed(on_shard_status=record):
                events.append(change["change"])
                if change["change"] == argument:
                    return events
        if operation == "execute":
            return [result["status"] for result in (await async_client.execute(**json.loads(argument)))["results"]]
        if operation in TYPED:
            return await typed(async_client, lambda result: result, operation, argument)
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
