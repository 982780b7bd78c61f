"""Client for Fen, a core-banking ledger.

    from fen_client import Account, Client, Transfer, new_id

    with Client("127.0.0.1:7001") as fen:
        fen.create_accounts([Account(id=1, ledger=156, code=1)]).check()  # The bank's cash, which has no limit.
        anna = fen.create_customer(id=new_id(), ledger=156).check().account_id
        salary = Transfer(id=new_id(), debit_account_id=1, credit_account_id=anna, amount=25000, ledger=156, code=10)
        fen.create_transfers([salary]).check()

Amounts are integers in minor units. `to_minor` and `from_minor` convert from and to decimals exactly. `models` has the
requests, results and enums of the typed methods.
"""

from . import models
from .aio import AsyncClient
from .client import Client, event_of
from .errors import FenError, Incomplete, Refused, RequestError, Unreachable
from .ids import customer_of, from_uuid, new_id, new_loan_id, to_uuid
from .money import from_minor, to_minor
from .records import Account, AccountFlags, Result, Results, Transfer, TransferFlags
from .typed import Applied, PendingApproval, WriteResult

__all__ = [
    "Account",
    "AccountFlags",
    "Applied",
    "AsyncClient",
    "Client",
    "FenError",
    "Incomplete",
    "PendingApproval",
    "Refused",
    "RequestError",
    "Result",
    "Results",
    "Transfer",
    "TransferFlags",
    "Unreachable",
    "WriteResult",
    "customer_of",
    "event_of",
    "from_minor",
    "from_uuid",
    "models",
    "new_id",
    "new_loan_id",
    "to_minor",
    "to_uuid",
]
