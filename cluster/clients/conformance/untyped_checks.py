"""Checks that `execute` uses request ids as the typed methods do."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Awaitable, Callable
from contextlib import closing
from functools import partial
from typing import Any

from checks import new_caller
from drivers import Driver
from libraries import CLIENTS
from nodes import Cluster
from proxy import Handler, listen, read_message, respond
from scenario import Event

Command = dict[str, Any]


def _compact(command: Command) -> str:
    return json.dumps(command, separators=(",", ":"))


def _lose_first_result(node: str, before_retry: Callable[[], Awaitable[None]]) -> Handler:
    """Forwards requests to a node. After the first executed command, it runs `before_retry` and drops the response."""
    host, port = node.split(":")
    is_lost, may_retry = False, asyncio.Event()

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        nonlocal is_lost
        responses, upstream = await asyncio.open_connection(host, int(port))
        with closing(upstream):
            while True:
                head, body = await read_message(reader)
                is_command = head.startswith("POST /v1/commands")
                if is_command and is_lost:
                    await may_retry.wait()
                upstream.write(head.encode() + body)
                head, body = await read_message(responses)
                if is_command and head.startswith("HTTP/1.1 200") and not is_lost:
                    is_lost = True
                    await before_retry()
                    may_retry.set()
                    return
                writer.write(head.encode() + body)

    return serve


async def retried_settings(cluster: Cluster, driver: Driver) -> None:
    """A retry after a lost response does not undo the opposite change that another client made in between."""
    account = str((await new_caller(cluster)).limited)
    hold = {"op": "hold", "account_id": account, "reference": "7", "amount": "100"}
    release = {"op": "release", "account_id": account, "reference": "7"}
    raise_limit, lower_limit = ({"op": "set_limits", "events": [{"account_id": account, "limit": n}]} for n in ("900", "500"))
    states: list[object] = []

    async def state() -> object:
        lookups = [{"op": op, "ids": [account]} for op in ("lookup_rules", "lookup_positions")]
        return [await asyncio.to_thread(cluster.execute, lookup) for lookup in lookups]

    async def undo(opposite: Command) -> None:
        states.append(await state())
        await asyncio.to_thread(cluster.execute, opposite)
        states.append(await state())

    undone = []
    for command, opposite in ((raise_limit, lower_limit), (hold, release)):
        states.clear()
        async with listen(_lose_first_result(cluster.addresses[0], partial(undo, opposite))) as address:
            await driver.connect([address])
            await driver.first_call("transfers", [Event(0)])
            statuses = (await driver.call("execute", _compact(command))).values
        applied, reverted = states
        assert applied != reverted, f"{command['op']} returned {statuses}, and {opposite['op']} changed nothing"
        if await state() != reverted:
            undone.append(command["op"])
    assert not undone, f"the retries of {undone} undid a later change"


def _commands() -> dict[str, bool]:
    """Whether each command needs a request id. The API description has no `x-fen-op` for those that are listed here."""
    paths = json.loads((CLIENTS.parent / "api/openapi.json").read_text(encoding="utf-8"))["paths"]
    operations = [one for methods in paths.values() for one in methods.values() if "x-fen-op" in one]
    header = {"$ref": "#/components/parameters/RequestId"}
    others = ["create_accounts", "create_transfers", "post_pending_chains", "lookup_accounts", "day_end", "added_later"]
    described = {one["x-fen-op"]: header in one["parameters"] for one in operations}
    return described | dict.fromkeys(others, False) | {"set_limits": True}


async def request_ids(driver: Driver) -> None:
    """Only commands without an id of their own obtain one. A node that ignores the header receives each command once."""
    received: list[str | None] = []

    async def serve(issues_ids: bool, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            head, body = await read_message(reader)
            request_id = found[1] if (found := re.search(r"fen-request-id: (\S+)", head.lower())) else None
            if head.startswith("POST"):
                received.append(request_id)
            if issues_ids and request_id == "new":
                respond(writer, b"{}", f"Fen-Request-Id: {json.loads(body)['op']}\r\n", "428 Precondition Required")
            else:
                respond(writer, b'{"results":[{"status":"created"}]}')

    for issues_ids in (True, False):
        async with listen(partial(serve, issues_ids)) as stub:
            await driver.connect([stub])
            await driver.first_call("execute", _compact({"op": "lookup_accounts"}))
            for op, needs_id in _commands().items():
                received.clear()
                assert (await driver.call("execute", _compact({"op": op}))).values == ["created"]
                with_id = ["new", op] if issues_ids else ["new"]
                assert received == (with_id if needs_id else [None]), f"{op} was sent with the request ids {received}"
