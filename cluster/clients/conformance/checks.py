"""Checks of single situations that random calls rarely reach."""

from __future__ import annotations

import asyncio
import itertools
import re
from collections.abc import Sequence

import drivers
from drivers import Driver, Program
from nodes import Cluster, SecureNode
from proxy import Proxy, listen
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
    survivor = asyncio.create_task(driver.call("transfers", [caller.pay()]))
    calls = [asyncio.create_task(driver.call("transfers", [transfer], 300)) for transfer in transfers]
    await asyncio.wait(calls, timeout=10)
    # Lets a request that was already being written reach the proxy.
    await asyncio.sleep(0.5)
    proxy.restore()
    assert {outcome.kind for outcome in await asyncio.gather(*calls)} == {"cancelled"}, "a call ignored its cancellation"
    assert set((await survivor).values) <= set(DONE)
    await driver.call("transfers", [caller.pay()])
    assert not any(await _stored(cluster, "transfers", transfers)), "a cancelled transfer was sent later"


async def interrupted_feed(cluster: Cluster, program: Program, proxy: Proxy) -> None:
    """A feed that does not follow ends after the last change, not where its connection is cut."""
    caller, code = await new_caller(cluster), next(_codes)
    transfers = [caller.pay(code=code) for _ in range(300)]
    await asyncio.to_thread(cluster.submit, "transfers", transfers)
    async with drivers.start(program, proxy.addresses) as driver:
        proxy.cut_after_bytes, cuts = 10_000, proxy.cuts
        ids = set((await driver.call("feed", code)).values)
    assert proxy.cuts > cuts, "the feed was not cut"
    assert ids == {str(transfer.id) for transfer in transfers}, f"the feed ended after {len(ids)} of {len(transfers)} transfers"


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


async def approvals(node: SecureNode, program: Program, lock: asyncio.Lock) -> None:
    """Every approval request is returned to the one caller that caused it, and concurrent calls are not held with it."""
    async with drivers.start(program, [node.address], certificates=node.teller) as driver, lock:
        await driver.call("transfers", [Event(next(_ids), 1, 2, 1)])
        before = await asyncio.to_thread(node.proposals)
        amounts = [1] * 12 + [node.LIMIT + 1] + [1] * 4
        outcomes = await asyncio.gather(*[driver.call("transfers", [Event(next(_ids), 1, 2, amount)]) for amount in amounts])
        created = await asyncio.to_thread(node.proposals) - before
    held = outcomes.pop(amounts.index(node.LIMIT + 1))
    assert held.kind == "rejected", held
    assert all(outcome.values[0] in DONE for outcome in outcomes), outcomes
    reported = {int(number) for number in re.findall(r"fen approve (\d+)", held.detail)}
    assert len(created) == 1 and created == reported, f"approval requests {sorted(created)}; callers got {sorted(reported)}"


async def closed_handshake(node: SecureNode, program: Program) -> None:
    """An address that closes the connection during the TLS handshake is skipped."""

    async def close(reader: asyncio.StreamReader, _writer: asyncio.StreamWriter) -> None:
        await reader.read(1 << 16)

    async with (
        listen(close) as closing,
        drivers.start(program, [closing, node.address], certificates=node.daily_teller) as driver,
    ):
        outcomes = await asyncio.gather(*[driver.call("transfers", [Event(next(_ids), 1, 2, 1)]) for _ in range(8)])
    assert all(outcome.values[0] in DONE for outcome in outcomes), outcomes


async def unreachable_leader(program: Program) -> None:
    """No call is sent to a `Fen-Leader` address that never responds. A stub stands in for the node, so this needs REST."""
    requests_to_leader = []

    async def hang(reader: asyncio.StreamReader, _writer: asyncio.StreamWriter) -> None:
        while chunk := await reader.read(1 << 16):
            requests_to_leader.append(chunk)

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while head := await reader.readuntil(b"\r\n\r\n"):
            length = re.search(rb"content-length: (\d+)", head.lower())
            records = await reader.readexactly(int(length[1]) if length else 0)
            body = bytes(len(records) // 8) or b'{"accounts": {}, "transfers": {"0": "created"}}'
            writer.write(f"HTTP/1.1 200 OK\r\nFen-Leader: {leader}\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)

    async with listen(hang) as leader, listen(respond) as follower, drivers.start(program, [follower], 5) as driver:
        for _ in range(5):
            outcome = await driver.call("transfers", [Event(1)])
            assert not any(chunk.startswith(b"POST") for chunk in requests_to_leader), "a call waited for the unreachable leader"
            assert outcome.values == ["created"]
