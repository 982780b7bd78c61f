"""Checks of single situations that random calls rarely reach."""

from __future__ import annotations

import asyncio
import itertools
import json
import re
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AsyncExitStack
from functools import partial
from urllib.parse import parse_qs, urlsplit

from drivers import TIMEOUT_SECONDS, Driver
from nodes import Cluster, SecureNode
from proxy import Proxy, listen, read_request, respond
from scenario import BATCH_MAX, CLEARING_ACCOUNT, DONE, IMPORTED, LINKED, Caller, Event

_codes = itertools.count(100)
_ids = itertools.count(1)


async def new_caller(cluster: Cluster, shard: int = 1) -> Caller:
    """A caller whose accounts exist."""
    caller = Caller(cluster.customers[shard], cluster.customers[3 - shard])
    await asyncio.to_thread(cluster.submit, "accounts", caller.accounts)
    return caller


async def _stored(cluster: Cluster, kind: str, events: Sequence[Event]) -> list[bool]:
    return [found is not None for found in await asyncio.to_thread(cluster.look_up, kind, [event.id for event in events])]


async def until(condition: Callable[[], object], step: Callable[[], Awaitable[object]], failure: str) -> None:
    """Repeats `step` until the condition holds."""
    deadline = time.monotonic() + TIMEOUT_SECONDS / 2
    while not condition():
        assert time.monotonic() < deadline, failure
        await step()


async def merged_calls(cluster: Cluster, driver: Driver, proxy: Proxy) -> None:
    """Concurrent calls share a request. Whether the calls of one burst overlap is up to the scheduler."""
    caller = await new_caller(cluster)

    def burst() -> Awaitable[object]:
        return asyncio.gather(*[driver.call("transfers", [caller.pay()]) for _ in range(24)])

    await until(lambda: proxy.merged_requests, burst, "no request was marked as merged")


async def long_lists(cluster: Cluster, driver: Driver, splits: bool) -> None:
    """A list is split between chains. A client that does not split (`splits` is false) rejects the list and applies nothing."""
    caller = await new_caller(cluster)
    # Rejected without a write, which keeps the check fast.
    filler = [Event(0, caller.source, caller.payee)] * (BATCH_MAX - 1)
    account = Event(caller.source + 8)
    chains = {
        "transfers": [caller.pay(flags=LINKED), caller.pay()],
        "accounts": [account._replace(flags=LINKED), account._replace(id=account.id + 1)],
    }
    for kind, chain in chains.items():
        outcome = await driver.call(kind, filler + chain if kind == "transfers" else [Event(0)] * len(filler) + chain)
        assert await _stored(cluster, kind, chain) == [splits] * 2, f"a chain of {kind} at the batch limit was cut"
        assert set(outcome.values[-2:]) <= set(DONE) if splits else outcome.kind == "rejected", outcome.detail[-200:]

    first, chain = caller.pay(), [caller.pay(flags=LINKED)] * BATCH_MAX + [caller.pay()]
    outcome = await driver.call("transfers", [first, *chain])
    assert outcome.kind != "ok", "a chain longer than a batch was accepted"
    assert await _stored(cluster, "transfers", [first, chain[-1]]) == [False] * 2, "part of a rejected list was applied"

    # In one batch, an imported first event makes the ledger reject every event that is not imported.
    last = caller.pay()
    await driver.call("transfers", [caller.pay(flags=IMPORTED)._replace(timestamp=5), *filler, last])
    assert await _stored(cluster, "transfers", [last]) == [False], "splitting changed the result of a list of imports"

    first = caller.pay()
    outcome = await driver.call("transfers", [first, *filler, caller.pay()._replace(credit_account_id=CLEARING_ACCOUNT)])
    assert outcome.kind == ("error" if splits else "rejected"), f"a rejected second request was reported as {outcome.kind}"
    assert await _stored(cluster, "transfers", [first]) == [splits]


async def lost_response_to_a_chain(cluster: Cluster, driver: Driver, proxy: Proxy) -> None:
    """A chain that the client has retried is reported as applied."""
    caller = await new_caller(cluster)
    account = Event(caller.source + 8)
    chains = {
        "transfers": [caller.pay(flags=LINKED), caller.pay(flags=LINKED), caller.pay()],
        "accounts": [account._replace(flags=LINKED), account._replace(id=account.id + 1)],
    }
    for kind, chain in chains.items():
        await driver.call("transfers", [caller.pay()])
        proxy.cut_after_bytes = 0
        statuses = (await driver.call(kind, chain)).values
        assert set(statuses) <= set(DONE), f"a retried chain of {kind} returned {statuses}"


async def cancelled_calls(cluster: Cluster, driver: Driver, proxy: Proxy) -> None:
    """Calls that are cancelled while no request gets through are not sent once the network is back."""
    caller = await new_caller(cluster)
    transfers = [caller.pay() for _ in range(12)]
    await driver.call("transfers", [caller.pay()])
    proxy.drops_requests = True
    survivors = [asyncio.create_task(driver.call("transfers", [caller.pay()]))]
    outcomes = await asyncio.gather(*[driver.call("transfers", [transfer], 300) for transfer in transfers])
    assert {outcome.kind for outcome in outcomes} == {"cancelled"}, "a call ignored its cancellation"
    # A request that was already being written must reach the proxy. These later ones show how far the client has got.
    for _ in range(3):
        marker = Event(caller.new_id())
        survivors.append(asyncio.create_task(driver.call("accounts", [marker])))
        await _await_dropped(proxy, marker)
    proxy.restore()
    assert set((await survivors[0]).values) <= set(DONE)
    await asyncio.gather(*survivors)
    await driver.call("transfers", [caller.pay()])
    assert not any(await _stored(cluster, "transfers", transfers)), "a cancelled transfer was sent later"


async def _await_dropped(proxy: Proxy, event: Event) -> None:
    await asyncio.sleep(0.15)
    await until(lambda: event.id.to_bytes(16, "little") in proxy.dropped, lambda: asyncio.sleep(0.02), "a call was not sent")


async def interrupted_feed(cluster: Cluster, driver: Driver, proxy: Proxy) -> None:
    """A feed that does not follow ends after the last change, not where its connection is cut."""
    caller, code = await new_caller(cluster), next(_codes)
    transfers = [caller.pay(code=code) for _ in range(300)]
    await asyncio.to_thread(cluster.submit, "transfers", transfers)
    # A new client, because the limit counts all the bytes of a connection.
    await driver.connect(proxy.addresses)
    await driver.first_call("transfers", [caller.pay()])
    proxy.cut_after_bytes, cuts = 10_000, proxy.cuts
    ids = set((await driver.call("feed", code)).values)
    assert proxy.cuts > cuts, "the feed was not cut"
    assert ids == {str(transfer.id) for transfer in transfers}, f"the feed ended after {len(ids)} of {len(transfers)} transfers"


async def feed_shard_status(driver: Driver) -> None:
    """A feed reports each outage and recovery once, and resumes at its last position. A stub stands in for the node."""

    def change(kind: str, position: str) -> str:
        return json.dumps({"position": position, "change": kind}) + "\n"

    def missing(*shards: int) -> str:
        return json.dumps({"missing_shards": shards}) + "\n"

    error = json.dumps({"error": {"code": "unavailable", "field": "", "reason": "injected"}, "position": "1:9.0.9"}) + "\n"
    streams = [
        missing() + change("a", "1:1.0.1") + " " + missing(2, 12) + change("b", "1:2.0.2") + " " + error,
        " " + missing(2, 12) + missing(2, 3),
        # A stream without a report leaves the known outages unchanged.
        change("c", "1:10.0.10"),
        missing() + change("last", "1:11.0.11"),
    ]
    positions: list[str] = []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = (await reader.readuntil(b"\r\n\r\n")).decode()
        if "fen-feed-errors: true" not in head.lower():
            respond(writer, b"Fen-Feed-Errors is missing", status="400 Bad Request")
            return
        body = streams[len(positions)]
        positions.extend(parse_qs(urlsplit(head.split()[1]).query).get("from", [""]))
        writer.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n")
        writer.write(f"{len(body):x}\r\n{body}\r\n".encode())
        if body is streams[-1]:
            await reader.read()
        else:
            # An abort may discard unread lines, so each stream ends properly.
            writer.write(b"0\r\n\r\n")

    async with listen(serve) as node:
        await driver.connect([node])
        events = (await driver.call("follow", "last")).values
    assert events == ["a", "2 down", "12 down", "b", "12 up", "3 down", "c", "2 up", "3 up", "last"], events
    assert positions == ["", "1:9.0.9", "1:9.0.9", "1:10.0.10"], positions


async def inexact_input(driver: Driver) -> None:
    """Input that is not exactly representable is rejected."""
    accepted = (await driver.call("inexact", 0)).values
    assert not accepted, f"accepted: {', '.join(accepted)}"


async def forked_workers(cluster: Cluster, driver: Driver) -> None:
    """Workers that inherit a client get their own responses."""
    caller = await new_caller(cluster)
    transfers = [caller.pay()._replace(debit_account_id=caller.limited) if n % 2 else caller.pay() for n in range(120)]
    applied = [status in DONE for status in (await driver.call("fork", transfers)).values]
    assert applied == [n % 2 == 0 for n in range(120)], "a worker got the response to another worker's request"


async def approvals(node: SecureNode, driver: Driver, lock: asyncio.Lock) -> None:
    """Every approval request is returned to the one caller that caused it, and concurrent calls are not held with it."""
    await driver.connect([node.address], certificates=node.teller)
    await driver.first_call("transfers", [Event(next(_ids), 1, 2, 1)])
    async with lock:
        before = await asyncio.to_thread(node.proposals)
        amounts = [1] * 12 + [node.LIMIT + 1] + [1] * 4
        outcomes = await asyncio.gather(*[driver.call("transfers", [Event(next(_ids), 1, 2, amount)]) for amount in amounts])
        created = await asyncio.to_thread(node.proposals) - before
    held = outcomes.pop(amounts.index(node.LIMIT + 1))
    assert held.kind == "rejected", held
    assert all(outcome.values[0] in DONE for outcome in outcomes), outcomes
    reported = {int(number) for number in re.findall(r"fen approve (\d+)", held.detail)}
    assert len(created) == 1 and created == reported, f"approval requests {sorted(created)}; callers got {sorted(reported)}"


async def closed_handshake(node: SecureNode, driver: Driver) -> None:
    """An address that closes the connection during the TLS handshake is skipped."""

    async def close(reader: asyncio.StreamReader, _writer: asyncio.StreamWriter) -> None:
        await reader.read(1 << 16)

    async with listen(close) as closing:
        await driver.connect([closing, node.address], certificates=node.daily_teller)
        outcomes = await asyncio.gather(*[driver.first_call("transfers", [Event(next(_ids), 1, 2, 1)]) for _ in range(8)])
    assert all(outcome.values[0] in DONE for outcome in outcomes), outcomes


async def unreachable_leader(driver: Driver) -> None:
    """No call is sent to a `Fen-Leader` address that never responds. A stub stands in for the node, so this needs REST."""
    requests_to_leader = []

    async def hang(reader: asyncio.StreamReader, _writer: asyncio.StreamWriter) -> None:
        while chunk := await reader.read(1 << 16):
            requests_to_leader.append(chunk)

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            _, records = await read_request(reader)
            body = bytes(len(records) // 8) or b'{"accounts": {}, "transfers": {"0": "created"}}'
            respond(writer, body, f"Fen-Leader: {leader}\r\n")

    async with listen(hang) as leader, listen(serve) as follower:
        await driver.connect([follower])
        for _ in range(5):
            outcome = await driver.first_call("transfers", [Event(1)])
            assert not any(chunk.startswith(b"POST") for chunk in requests_to_leader), "a call waited for the unreachable leader"
            assert outcome.values == ["created"]


async def adjacent_frozen_nodes(driver: Driver) -> None:
    """After a failover to a frozen node, new calls go to a node that responds, and the waiting call skips a second frozen one."""
    received: dict[str, list[int]] = {name: [] for name in ("failing", "frozen", "also frozen", "healthy")}

    async def serve(name: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            _, records = await read_request(reader)
            received[name] += records[:1]
            # The first transfer makes the client leave the first node.
            if name == ("healthy" if received["failing"] else "failing"):
                respond(writer, bytes(len(records) // 8) or b'{"accounts": {}, "transfers": {"0": "created"}}')
            elif "frozen" not in name:
                return

    async with AsyncExitStack() as stack:
        await driver.connect([await stack.enter_async_context(listen(partial(serve, name))) for name in received])
        waiting = asyncio.create_task(driver.call("transfers", [Event(1)]))
        await until(lambda: received["frozen"], lambda: asyncio.sleep(0.02), "the call did not fail over")
        assert (await driver.call("transfers", [Event(2)])).values == (await waiting).values == ["created"]
    assert (received["frozen"], received["also frozen"]) == ([1], []), received
