"""A small lending app: lending.py [ADDRESSES].

It closes a month of business days, so run it on a test cluster: `FEN_ALLOW_FUTURE=1 fen dev --plaintext`.
"""

import sys
from datetime import date, timedelta
from decimal import Decimal

from fen_client import Client, PendingApproval, Refused, from_minor, new_id, new_loan_id, to_minor
from fen_client.models import InterestAccrual, LoanStatus, Period, PeriodUnit

CNY, PRODUCT = 156, 2
MERCHANT, CURRENT_ACCOUNT, PAYMENT = 1, 2, 10


def pay(fen: Client, payer: int, payee: int, amount: str, description: str) -> None:
    fen.create_transfer(
        id=new_id(payer),
        debit_account_id=payer,
        credit_account_id=payee,
        amount=to_minor(amount),
        ledger=CNY,
        code=PAYMENT,
        description=description,
    ).check()


def collect(fen: Client, loan_id: int, amount: int) -> None:
    try:
        result = fen.repay(id=new_id(loan_id), loan_id=loan_id, amount=amount, reason="Monthly collection")
    except Refused as refused:
        if refused.status != LoanStatus.EXCEEDS_CREDITS:
            raise
        print("Collection rejected: insufficient funds")
        return
    if isinstance(result, PendingApproval):
        print(f"Waiting for the approval of proposal {result.proposal_id}")
    else:
        print(f"Collected {from_minor(amount)}")


def main(fen: Client) -> None:
    fen.put_product(
        id=PRODUCT,
        ledger=CNY,
        annual_rate=Decimal("12"),
        periods=3,
        period=Period(unit=PeriodUnit.MONTH),
        interest_accrual=InterestAccrual.PER_PERIOD,
    ).check()

    borrower = fen.create_customer(id=new_id(), ledger=CNY, code=CURRENT_ACCOUNT).check()
    fen.put_customer(borrower.customer_id, name="Chen Mei").check()
    account, shop = borrower.account_id, fen.create_customer(id=new_id(), ledger=CNY, code=MERCHANT).check().account_id

    loan_id, today = new_loan_id(account), fen.get_day_end().business_date or date(2026, 3, 2)
    fen.disburse(
        id=new_id(account), loan_id=loan_id, account_id=account, product_id=PRODUCT, amount=to_minor("900.00"), effective_on=today
    ).check()
    loan = fen.lookup_loan(loan_id)
    print(f"Lent {from_minor(loan.drawn)} to {fen.lookup_customer(borrower.customer_id).name}")
    pay(fen, account, shop, "900.00", "Bicycle")

    first = loan.instalments[0]
    fen.close_days(through=first.due_on - timedelta(days=1)).check()
    collect(fen, loan_id, first.due.principal + first.due.interest)
    pay(fen, shop, account, "500.00", "Wages")
    collect(fen, loan_id, first.due.principal + first.due.interest)

    for instalment in fen.lookup_loan(loan_id).instalments:
        due, left = instalment.due, instalment.outstanding
        print(
            f"Instalment {instalment.n}: principal {from_minor(due.principal)}, interest {from_minor(due.interest)}, "
            f"outstanding {from_minor(left.principal + left.interest)}"
        )
    transfers = (line.transfer for line in fen.iter_account_statement(account, limit=2))
    print("Statement:", *[f"{'+' if one.credit_account_id == account else '-'}{from_minor(one.amount)}" for one in transfers])


if __name__ == "__main__":
    with Client(sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:7001") as client:
        main(client)
