"""End-to-end test, run by check.py: suite.py ADDRESSES FIRST_ID [cost].

Prints "ready" when a node may be killed, and "right" on success. With `cost` it is a benchmark: it sends 5,000 single transfers
twice, then 10 batches twice, and prints a line after each run, at which check.py samples the CPU time.
"""

import asyncio
import http.client
import ssl
import sys
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import patch

from fen_client import Account, AsyncClient, Client, Refused, RequestError, Transfer, Unreachable, from_minor, to_minor
from fen_client.models import ErrorCause

SINGLE, AWAITED, BATCH = 1200, 400, 500
COST_SINGLES, COST_BATCHES, BATCH_MAX = 5_000, 10, 8189


def main(addresses, first):
    payer, payee = first + 1, first + 2
    code = first // 1_000_000

    def pay(number, to=payee):
        return Transfer(id=first + 100 + number, debit_account_id=payer, credit_account_id=to, amount=1, ledger=156, code=code)

    assert from_minor(to_minor("250.00")) == to_minor("250", 0)
    with Client(addresses) as fen:
        fen.create_accounts([Account(id=id_, ledger=156, code=code) for id_ in (payer, payee)]).check()
        print("ready", flush=True)
        if "cost" in sys.argv:
            cost(addresses, fen, pay)
            return
        with ThreadPoolExecutor(32) as threads:
            for results in threads.map(lambda number: fen.create_transfers([pay(number)]), range(SINGLE - AWAITED)):
                results.check()
        asyncio.run(pay_awaited(addresses, pay, range(SINGLE - AWAITED, SINGLE)))
        batch = [pay(SINGLE + number) for number in range(BATCH)]
        fen.create_transfers(batch).check()
        assert {result.status for result in fen.create_transfers(batch)} == {"exists"}
        try:
            fen.create_transfers([pay(SINGLE + BATCH, to=first + 9)]).check()
            raise AssertionError("a transfer to a missing account was accepted")
        except Refused as refused:
            assert refused.status == "credit_account_not_found", refused
        try:
            fen.execute("create_transfers", events=[{"id": -1}])
            raise AssertionError("a negative id was accepted")
        except RequestError as error:
            assert error.status == 400 and error.field == "events[0].id", error
            assert error.error_cause == ErrorCause(name="invalid_field", field="events[0].id"), error.error_cause
        (account,) = fen.lookup_accounts([payee, first + 9])
        assert account.credits_posted == SINGLE + BATCH, account
        assert len(fen.get_account_transfers(payee, limit=7)) == 7
        lines = sum(1 for _ in fen.statement(payer))
        assert lines == SINGLE + BATCH, lines
        changes = list(fen.feed(follow=False, code=code))
        assert [change["change"] for change in changes].count("transfer") == SINGLE + BATCH, len(changes)
        assert next(iter(fen.feed(changes[7]["position"], code=code))) == changes[8], "a feed resumes at a position"
        large = Transfer(id=2**127 + first, debit_account_id=payer, credit_account_id=payee, amount=2**100, ledger=156, code=9)
        large.user_data_64 = 2**64 - 1
        fen.create_transfers([large]).check()
        (found,) = fen.lookup_transfers([large.id])
        assert (found.amount, found.user_data_64) == (2**100, 2**64 - 1), found
    with Client(addresses) as fen, first_handshake_cut():
        assert len(fen.lookup_accounts([payee])) == 1, "a closed handshake is retried"
    try:
        Client("127.0.0.1:1", timeout=0.2).lookup_accounts([1])
        raise AssertionError("a closed port responded")
    except Unreachable:
        print("right", flush=True)


def first_handshake_cut():
    connect, errors = http.client.HTTPConnection.connect, [ssl.SSLEOFError()]

    def cut_once(connection):
        if errors:
            raise errors.pop()
        connect(connection)

    return patch.object(http.client.HTTPConnection, "connect", cut_once)


async def pay_awaited(addresses, pay, numbers):
    """Single transfers, 32 in flight."""
    async with AsyncClient(addresses) as fen:

        async def pay_some(some):
            for number in some:
                (await fen.create_transfers([pay(number)])).check()

        await asyncio.gather(*[pay_some(numbers[own::32]) for own in range(32)])


def cost(addresses, fen, pay):
    for first in (0, COST_SINGLES):
        asyncio.run(pay_awaited(addresses, pay, range(first, first + COST_SINGLES)))
        print("singles", flush=True)
    first = 2 * COST_SINGLES
    for _ in range(2):
        for _ in range(COST_BATCHES):
            fen.create_transfers([pay(number) for number in range(first, first + BATCH_MAX)]).check()
            first += BATCH_MAX
        print("batches", flush=True)


main(sys.argv[1], int(sys.argv[2]))
