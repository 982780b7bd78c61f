"""An application's test against `fen dev --memory`. `$FEN` is the program."""

import sys
from contextlib import closing
from datetime import date
from decimal import Decimal
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "src"))

from fen_client import Client, customer_of, event_of, new_id, new_loan_id
from fen_client.models import Period, PeriodUnit, TransferFlag
from fen_client.testing import MemoryServer

USD, BUYER, SELLER = 840, 101, 102


def check(actual: object, expected: object) -> None:
    assert actual == expected, f"{actual} is not {expected}"


def events(fen: Client) -> list[str]:
    return sorted(event.kind.value for event in map(event_of, fen.feed(follow=False)) if event)


def shop(fen: Client, server: MemoryServer) -> None:
    def pay(id: int, amount: int, **more: Any) -> None:
        more.update(ledger=USD, code=9102)
        fen.create_transfer(id=id, debit_account_id=BUYER, credit_account_id=SELLER, amount=amount, **more).check()

    for account in (BUYER, SELLER):
        fen.create_account(id=account, ledger=USD, code=10).check()
    fen.put_customer(customer_of(SELLER), name="Sam Mole").check()
    pay(1, 500, description="Lamp")
    pay(2, 300, flags=[TransferFlag.PENDING], timeout=3_600)
    pay(3, 200, flags=[TransferFlag.PENDING], description="Shade")
    pay(4, 40, flags=[TransferFlag.PENDING])
    server.advance(hours=2)
    fen.create_transfer(id=5, pending_id=3, amount=150, flags=[TransferFlag.POST_PENDING_TRANSFER]).check()

    lines = list(fen.statement(BUYER, details="true", limit=2))
    fields = ("state", "amount", "balance", "available", "reservation", "description")
    check(
        [tuple(line.get(field) for field in fields) for line in lines],
        [
            ("posted", "-500", "-500", "-500", None, "Lamp"),
            ("reserved", "-300", "-500", "-800", "expired", None),
            ("reserved", "-200", "-500", "-1000", "captured", "Shade"),
            ("reserved", "-40", "-500", "-1040", "open", None),
            ("posted", "-150", "-650", "-690", None, "Shade"),
        ],
    )
    check({(line["kind"], line["counterparty"]) for line in lines}, {("payment", "Sam Mole")})
    check(events(fen), ["payment_captured", "payment_expired"])
    # Half an hour after the last reservation, none had expired.
    past = fen.get_account_statement(BUYER, timestamp_max=int(lines[3]["transfer"]["timestamp"]) + 1_800 * 10**9, limit=1)
    check((past.balance, past.available), (-500, -1_040))


def lend(fen: Client, server: MemoryServer) -> None:
    check(list(fen.feed(follow=False)), [])
    fen.put_product(id=1, ledger=USD, annual_rate=Decimal("12"), periods=3, period=Period(unit=PeriodUnit.MONTH)).check()
    account = fen.create_customer(id=new_id(), ledger=USD).check().account_id
    loan, day = new_loan_id(account), date(2026, 3, 2)
    fen.disburse(id=new_id(), loan_id=loan, account_id=account, product_id=1, amount=900_00, effective_on=day).check()
    server.advance(days=31)
    check(events(fen), ["loan_disbursed"])
    server.advance(days=1)
    check(events(fen), ["loan_disbursed", "loan_overdue"])


with closing(MemoryServer()) as memory_server:
    for scenario in (shop, lend):
        with Client(memory_server.address) as client:
            scenario(client, memory_server)
        memory_server.reset()
