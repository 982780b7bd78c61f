"""A marketplace with escrow, split fees, partial refunds and pay-in-four, and no other database: marketplace.py [ADDRESSES].

It closes six weeks of business days, so run it on a test cluster: `FEN_ALLOW_FUTURE=1 fen dev --plaintext --shards 3`.
"""

import sys
from datetime import date, timedelta
from decimal import Decimal
from uuid import UUID, uuid4

from fen_client import Client, Refused, event_of, from_minor, from_uuid, new_id
from fen_client.models import EntryState, LoanMerchant, NewLeg, Period, PeriodUnit

USD, PAY_IN_FOUR, FEE_PERCENT = 840, 4, 10
# The marketplace's own accounts. With this prefix, every shard has them.
BANK, FEES = (from_uuid(f"ffffffff-ffff-ffff-0000-0000000f224{n}") for n in (1, 2))


def top_up(fen: Client, key: int, account: int, cents: int) -> None:
    """A repeat with the same key posts nothing, here and in every other write."""
    fen.create_payment(id=key, legs=[NewLeg(debit_account_id=BANK, credit_account_id=account, amount=cents)]).check()


def balance(fen: Client, account: int) -> int:
    found = fen.lookup_account(account).account
    return found.credits_posted - found.debits_posted


def sign_up(fen: Client, user: UUID, name: str) -> int:
    """Returns the user's account, which cannot be overdrawn."""
    opened = fen.create_customer(id=from_uuid(user), ledger=USD).check()
    fen.put_customer(opened.customer_id, name=name).check()
    return opened.account_id


def split(cents: int) -> list[int]:
    """Returns the seller's part of a price, and the fee."""
    fee = cents * FEE_PERCENT // 100
    return [cents - fee, fee]


def check_out(fen: Client, order: int, number: str, buyer: int, items: list[tuple[int, int]]) -> None:
    """Reserves the price of each item (seller, cents) for a week. An item has two legs: the seller's and the fee."""
    parts = [part for seller, cents in items for part in zip((seller, FEES), split(cents), strict=True)]
    legs = [NewLeg(debit_account_id=buyer, credit_account_id=payee, amount=cents) for payee, cents in parts]
    fen.create_payment(
        id=order, legs=legs, capture=False, timeout=7 * 86_400, reference=number, description=f"Order {number}"
    ).check()


def ship(fen: Client, key: int, order: int, item: int) -> None:
    """Pays an item's seller and its fee. The other items stay reserved."""
    legs = fen.lookup_payment(order).legs
    fen.capture_payment(order, id=key, leg_amounts=[leg.amount if n // 2 == item else 0 for n, leg in enumerate(legs)]).check()


def refund(fen: Client, key: int, order: int, item: int, cents: int) -> None:
    """Returns a part of an item's price, with its fee. The ledger rejects more than was paid."""
    amounts = [0] * len(fen.lookup_payment(order).legs)
    amounts[2 * item : 2 * item + 2] = split(cents)
    fen.refund_payment(order, id=key, leg_amounts=amounts).check()


def finance(fen: Client, loan: int, number: str, buyer: int, seller: int, cents: int, today: date) -> None:
    """Lends the buyer an item's price. In the same step, the loan pays the seller and the fee."""
    shop = LoanMerchant(account_id=seller, fee=split(cents)[1], fee_account_id=FEES)
    fen.disburse(
        id=loan, loan_id=loan, account_id=buyer, product_id=PAY_IN_FOUR, amount=cents, merchant=shop, effective_on=today
    ).check()
    fen.put_label(id=loan + 1, loan_id=loan, reference=number).check()


def main(fen: Client) -> None:
    for own in (BANK, FEES):
        fen.create_account(id=own, ledger=USD, code=1).check()
    period, down = Period(unit=PeriodUnit.WEEK, every=2), Decimal(25)
    fen.put_product(
        id=PAY_IN_FOUR, ledger=USD, annual_rate=Decimal(0), down_payment_percent=down, periods=3, period=period, auto_debit=True
    ).check()
    ada, lamps, rugs = (sign_up(fen, uuid4(), name) for name in ("Ada Byrne", "Lamp Works", "Rug Loft"))
    top_up(fen, new_id(), ada, 250_00)

    order, lamp, rug, today = new_id(), 0, 1, fen.get_day_end().business_date or date(2026, 3, 2)
    check_out(fen, order, "A-17", ada, [(lamps, 80_00), (rugs, 120_00)])
    loan = new_id()
    finance(fen, loan, "A-17", ada, rugs, 200_00, today)
    print("Instalments:", *[from_minor(one.due.principal) for one in fen.lookup_loan(loan).instalments], flush=True)

    for item in (lamp, rug):
        ship(fen, new_id(), order, item)
    refund(fen, new_id(), order, rug, 20_00)
    try:
        refund(fen, new_id(), order, rug, 100_01)
    except Refused as refused:
        print("Second refund:", refused.status)
    print("Sellers and fees:", *[from_minor(balance(fen, account)) for account in (lamps, rugs, FEES)])
    found = fen.find_payments(reference="A-17")
    for payment in found.payments:
        amounts = from_minor(payment.captured), from_minor(payment.refunded)
        print("Order:", payment.state.value, *amounts, len(found.labels), "loan")

    fen.close_days(through=today + timedelta(weeks=2, days=1)).check()
    fen.repay(id=new_id(), loan_id=loan, account_id=rugs, amount=40_00).check()  # A refund goes back into the loan.
    top_up(fen, new_id(), ada, 90_00)
    fen.close_days(through=today + timedelta(weeks=6)).check()
    print("Loan:", *[event.kind.value for event in map(event_of, fen.feed(follow=False)) if event and event.loan_id == loan])
    print("Ada:", *[from_minor(line.amount) for line in fen.iter_account_statement(ada) if line.state == EntryState.POSTED])


if __name__ == "__main__":
    with Client(sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:7001") as client:
        main(client)
