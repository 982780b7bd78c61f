"""A marketplace with escrow, split fees, partial refunds and pay-in-four, and no other database: marketplace.py [ADDRESSES].

It closes six weeks of business days, so run it on a test cluster: `FEN_ALLOW_FUTURE=1 fen dev --plaintext --shards 3`.
"""

import sys
from datetime import date, timedelta
from decimal import Decimal

from fen_client import Client, Refused, Transfer, TransferFlags, customer_of, event_of, from_minor, new_id
from fen_client.models import AccountFlag, Period, PeriodUnit

USD, PAY_IN_FOUR, FEE_PERCENT = 840, 4, 10
BANK, FEES = 9_001, 9_002  # The marketplace's own accounts.
OWN, ESCROW, PAYMENT = 1, 2, 10  # Codes, which the application chooses.


def pay(fen: Client, key: int, order: int, *legs: tuple[int, int, int]) -> None:
    """Posts all the legs (payer, payee, cents) or none. A repeat with the same key posts nothing."""
    transfers = [Transfer(key + n, *leg, USD, PAYMENT, TransferFlags.LINKED, user_data_128=order) for n, leg in enumerate(legs)]
    transfers[-1].flags = TransferFlags.NONE
    results = fen.create_transfers(transfers)
    if results[0].status != "exists":
        results.check()


def balance(fen: Client, account: int) -> int:
    found = fen.lookup_account(account).account
    return found.credits_posted - found.debits_posted


def sign_up(fen: Client, user: int, name: str) -> int:
    """Returns the user's account, which cannot be overdrawn."""
    opened = fen.create_customer(id=user, ledger=USD).check()
    fen.put_customer(opened.customer_id, name=name).check()
    return opened.account_id


def check_out(fen: Client, order: int, buyer: int, items: dict[int, tuple[int, int]]) -> None:
    """Pays each item (seller, price) into an escrow account that has the item's id and names its seller."""
    no_overdraft = [AccountFlag.DEBITS_MUST_NOT_EXCEED_CREDITS]
    for item, (seller, _) in items.items():
        fen.create_account(id=item, ledger=USD, code=ESCROW, flags=no_overdraft, user_data_128=seller).check()
    pay(fen, order, order, *[(buyer, item, price) for item, (_, price) in items.items()])


def refund(fen: Client, key: int, item: int, cents: int) -> None:
    """Returns a part of an item's price. The ledger rejects more than its escrow holds."""
    payment = fen.get_account_transfers(item, limit=1)[0]
    pay(fen, key, payment.user_data_128, (item, payment.debit_account_id, cents))


def release(fen: Client, item: int) -> None:
    """Divides what is left in escrow between the seller and the marketplace."""
    if held := balance(fen, item):
        seller, order = fen.lookup_account(item).account.user_data_128, fen.get_account_transfers(item, limit=1)[0].user_data_128
        fee = held * FEE_PERCENT // 100
        pay(fen, new_id(), order, (item, seller, held - fee), (item, FEES, fee))


def finance(fen: Client, key: int, order: int, buyer: int, cents: int, today: date) -> int:
    """Lends the buyer an order's total. The loan's id follows from the order's."""
    loan = customer_of(buyer) << 64 | order % 2**64
    fen.disburse(id=key, loan_id=loan, account_id=buyer, product_id=PAY_IN_FOUR, amount=cents, effective_on=today).check()
    return loan


def main(fen: Client) -> None:
    for own in (BANK, FEES):
        fen.create_account(id=own, ledger=USD, code=OWN).check()
    period, down = Period(unit=PeriodUnit.WEEK, every=2), Decimal(25)
    fen.put_product(
        id=PAY_IN_FOUR, ledger=USD, annual_rate=Decimal(0), down_payment_percent=down, periods=3, period=period, auto_debit=True
    ).check()
    ada, lamps, rugs = (sign_up(fen, new_id(), name) for name in ("Ada Byrne", "Lamp Works", "Rug Loft"))
    pay(fen, new_id(), 0, (BANK, ada, 50_00))

    order, lamp, rug, today = new_id(), new_id(), new_id(), fen.get_day_end().business_date or date(2026, 3, 2)
    loan = finance(fen, new_id(), order, ada, 200_00, today)
    check_out(fen, order, ada, {lamp: (lamps, 80_00), rug: (rugs, 120_00)})
    print("Instalments:", *[from_minor(one.due.principal) for one in fen.lookup_loan(loan).instalments], flush=True)

    refund(fen, new_id(), rug, 20_00)
    try:
        refund(fen, new_id(), rug, 100_01)
    except Refused as refused:
        print("Second refund:", refused.status)
    for item in (lamp, rug):
        release(fen, item)
    print("Sellers and fees:", *[from_minor(balance(fen, account)) for account in (lamps, rugs, FEES)])
    print("Order:", *map(from_minor, sorted(one.amount for one in fen.iter_transfers(reference=str(order)))))

    fen.close_days(through=today + timedelta(weeks=2)).check()
    pay(fen, new_id(), 0, (BANK, ada, 130_00))
    fen.close_days(through=today + timedelta(weeks=6)).check()
    print("Loan:", *[event.kind.value for event in map(event_of, fen.feed(follow=False)) if event and event.loan_id == loan])
    print("Ada:", *[from_minor(line.amount) for line in fen.iter_account_statement(ada)])


if __name__ == "__main__":
    with Client(sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:7001") as client:
        main(client)
