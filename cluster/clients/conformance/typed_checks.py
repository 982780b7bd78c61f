"""Checks of the typed methods and of the loan ids. The Rust client has neither."""

from __future__ import annotations

import asyncio
import itertools
import json
from collections.abc import Callable
from typing import Any
from uuid import UUID

from checks import new_caller
from drivers import Driver
from nodes import Cluster, SecureNode, id_home, slot
from proxy import Handler, listen, read_request, respond
from scenario import PENDING, POST, VOID, Event

REASON, DESCRIPTION = "理由: 100% +\ndue", '房租 & "rent"'
"""The drivers send these with every typed payment."""
RUST_SLOTS = {
    1: 1385,
    3: 485,
    1001: 1811,
    6222020200012345001: 1592,
    0x8000000000000005: 1225,
    0x1_0000000000000000: 1385,
    0x3E9_0000000000000007: 1811,
    0x8000000000000001_0000000000000009: 556,
    0xFFFFFFFFFFFFFFFE_0000000000000001: 3490,
    0x019B5A3C7E107ABC_8DEF0123456789AB: 224,
}
"""Account ids and their slots, as `fen_book::home::home` returns them."""

_ids = itertools.count(1_000_000)


async def loan_ids(driver: Driver) -> None:
    """New loan ids differ, and have the borrower's slot. So has the home of an event id."""
    for account, expected in RUST_SLOTS.items():
        first, second, event = map(int, (await driver.call("loan_ids", account)).values)
        assert first != second and [slot(account), slot(first), slot(second)] == [expected] * 3, (account, first, second)
        assert id_home(event) == expected, (account, event)
    # The upper half of a loan id cannot hold the customer 2^64 - 1: that prefix belongs to the bank.
    for account in (0, 2**64 - 1, 2**128 - 2**64 + 5):
        assert (await driver.call("loan_ids", account)).kind != "ok", f"{account} has no slot that a loan id can share"


async def uuids(driver: Driver) -> None:
    """A UUID and an id convert into each other, with leading zeros and with the highest bit."""
    for id in (7, 2**127 + 2**63 + 0xAB):
        text = str(UUID(int=id))
        assert (await driver.call("uuid", text.upper())).values == [str(id), text]
    assert (await driver.call("uuid", "order-17")).kind != "ok"


async def payments(cluster: Cluster, driver: Driver) -> None:
    """A rejection is an error with its status, and a statement's iterator reads every page."""
    caller = await new_caller(cluster)
    transfers = [caller.pay(2**100 + number) for number in range(20)]
    assert (await driver.call("pay", transfers[:1])).values == ["applied"]
    assert (await driver.call("pay", [caller.pay()._replace(credit_account_id=caller.missing)])).values == ["refused"]
    await asyncio.to_thread(cluster.submit, "transfers", transfers[1:])
    lines = (await driver.call("statement", caller.source)).values
    assert lines == [f"{transfer.id}:{transfer.amount}" for transfer in transfers], lines


async def new_customers(cluster: Cluster, driver: Driver) -> None:
    """Neighbouring keys give different customers, a retry gives the same account, and no account can be overdrawn."""
    caller = await new_caller(cluster)
    key, other_key, further_key = (caller.new_id() for _ in range(3))
    first, again, other = [(await driver.call("create_customer", one)).values for one in (key, key, other_key)]
    further, further_again = [(await driver.call("add_account", f"{further_key},{first[1]}")).values for _ in range(2)]
    assert first == again and further == further_again and first[1] != other[1], (first, again, other, further, further_again)
    assert further[0] != first[0] and further[1] == first[1], (first, further)
    for account, customer in (map(int, one) for one in (first, other, further)):
        assert (account >> 64 or account) == customer, (account, customer)
        overdraft = caller.pay()._replace(debit_account_id=account)
        assert (await driver.call("transfers", [overdraft])).values == ["exceeds_credits"]
    assert (await driver.call("add_account", f"{caller.new_id()},{2**63 + 1}")).kind == "rejected", "no such customer"
    ids = list(map(int, (await driver.call("new_ids", 1000)).values))
    assert ids == sorted(ids) and len({one >> 64 for one in ids}) == 1000, "ids ascend, and no two share a customer number"


async def omitted_amounts(cluster: Cluster, driver: Driver) -> None:
    """An omitted amount never means zero. Go cannot tell it from an explicit zero, and so rejects the post."""
    rejects_post = driver.name == "go"
    caller = await new_caller(cluster)
    full, zero, voided = reservations = [caller.pay(120, PENDING) for _ in range(3)]
    await asyncio.to_thread(cluster.submit, "transfers", reservations)
    post, post_zero = (Event(caller.new_id(), pending_id=one.id, flags=POST) for one in (full, zero))
    assert (await driver.call("without_amount", [caller.pay()])).kind != "ok"
    assert ((await driver.call("without_amount", [post])).kind != "ok") == rejects_post
    void = Event(caller.new_id(), pending_id=voided.id, flags=VOID)
    assert (await driver.call("without_amount", [void])).values == ["created"]
    assert (await driver.call("transfers", [post_zero])).values == ["created"]
    (payee,) = await asyncio.to_thread(cluster.execute, {"op": "lookup_accounts", "ids": [str(caller.payee)]})
    assert (payee["credits_posted"], payee["credits_pending"]) == (("0", "120") if rejects_post else ("120", "0")), payee


async def pending_approval(node: SecureNode, driver: Driver) -> None:
    """The result has the proposal's id, and the reason and the description arrive unchanged."""
    payment = Event(next(_ids), 1, 2, node.LIMIT + 1)
    kind, proposal_id = (await driver.call("pay", [payment])).values
    assert kind == "pending", kind
    proposal = await asyncio.to_thread(node.get, f"/v1/proposals/{proposal_id}")
    assert (proposal["status"], proposal["reason"].split()) == ("waiting", REASON.split()), proposal
    await asyncio.to_thread(node.approve, int(proposal_id), proposal["hash"])
    description = await asyncio.to_thread(node.get, f"/v1/transfers/{payment.id}/description")
    assert description["text"] == DESCRIPTION, description


def _stub(responses: dict[str, Callable[[], Any]]) -> Handler:
    """Serves JSON by path, and closes the connection instead if that is `None`."""

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            path, _ = await read_request(reader)
            if (body := responses.get(path, dict)()) is None:
                return
            respond(writer, json.dumps(body).encode())

    return serve


async def unusual_responses(driver: Driver) -> None:
    """Responses that a real node gives only after an upgrade, a corruption or a lost connection."""
    proposal = {
        **dict.fromkeys(["operation", "text", "reason", "hash", "by"], ""),
        **dict.fromkeys(["may_approve", "may_withdraw", "hidden"], False),
        **dict.fromkeys(["decided_by", "rejection"]),
        **{"made_at": "2026-03-02T00:00:01Z", "expires_at": "2026-03-03T00:00:01.123456789Z"},
        **{"id": 7, "effects": [], "status": "added_later", "added_later": {"a": [1.5]}},
    }
    page = {"account_id": "1", "ledger": 156, "code": 1, "opening": None, "closing": None, "lines": [], "next": None}
    rejection = {"op": "end_rule", "results": [{"timestamp": 0, "status": "added_later"}]}
    lost_once = itertools.chain([None], itertools.repeat(rejection))
    closed = {"timestamp": 0, "status": "day_already_closed", "business_date": "2026-03-03", "loans": 0}
    day_ends = itertools.chain([None], itertools.repeat({"op": "day_end", "results": [closed]}))
    responses: dict[str, Callable[[], Any]] = {
        "/v1/day-ends": lambda: next(day_ends),
        "/v1/proposals/7": lambda: proposal,
        "/v1/accounts/1/statement": lambda: {**page, "faults": ["segment 3 is corrupt"]},
        "/v1/restrictions/end_rule": lambda: next(lost_once),
    }
    async with listen(_stub(responses)) as stub:
        await driver.connect([stub])
        made_at = (await driver.first_call("proposal", 7)).values
        assert made_at == ["1772409601"], made_at
        outcome = await driver.call("statement", 1)
        assert outcome.kind == "error" and "segment 3" in outcome.detail, f"a statement with a gap gave {outcome}"
        assert (await driver.call("close_days", 0)).values == ["2026-03-03"], "a retried day-end is a success"
        # The first attempt may have ended the rule, so the rejection of the retry proves nothing.
        assert (outcome := await driver.call("end_rule", 1)).kind == "unreachable", outcome
        assert (outcome := await driver.call("end_rule", 1)).kind == "error" and "added_later" in outcome.detail, outcome


async def error_causes(driver: Driver) -> None:
    """A cause of a later release is kept. A missing or malformed one is absent, and the rest of the error is intact."""
    valid: list[tuple[object, list[str]]] = [
        ({"name": "missing_role", "operation": "write_off", "principal": "person/li"}, ["missing_role", "person/li"]),
        ({"name": "unknown_shard", "shard": 0, "principal": None}, ["unknown_shard", "0"]),
        ({"name": "added_later", "added_later": {"a": [1.5]}}, ["added_later"]),
    ]
    malformed: list[object] = [None, "conflict", 7, ["conflict"], {}, {"name": None}, {"name": ""}, {"name": 7}]
    malformed += [{"name": "missing_role", "principal": 7}]
    malformed += [{"name": "unknown_shard", "shard": shard} for shard in ("four", 1.5, True)]
    denied: dict[str, object] = {"field": "", "reason": "denied", "code": "permission_denied"}
    cases: list[tuple[dict[str, object], list[str]]] = [
        # A proxy sends neither a code nor a cause.
        ({"field": "", "reason": "denied"}, ["", "denied"]),
        (denied, ["permission_denied", "denied"]),
        *[({**denied, "cause": cause}, ["permission_denied", "denied", *values]) for cause, values in valid],
        *[({**denied, "cause": cause}, ["permission_denied", "denied"]) for cause in malformed],
    ]
    errors = {f"/v1/proposals/{index}": error for index, (error, _) in enumerate(cases)}

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while True:
            path, _ = await read_request(reader)
            if path in errors:
                respond(writer, json.dumps({"error": errors[path]}).encode(), status="403 Forbidden")
            else:
                respond(writer, b"{}")

    async with listen(serve) as stub:
        await driver.connect([stub])
        for index, (error, expected) in enumerate(cases):
            values = (await driver.first_call("error_cause", index)).values
            assert values == expected, f"{error} gave {values}"
