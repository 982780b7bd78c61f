"""Client for Fen, a core-banking ledger.

    from fen_client import Account, Client, Transfer, new_id

    with Client("127.0.0.1:7001") as fen:
        fen.create_accounts([Account(id=1, ledger=156, code=1), Account(id=1001, ledger=156, code=2)]).check()
        salary = Transfer(id=new_id(), debit_account_id=1, credit_account_id=1001, amount=25000, ledger=156, code=10)
        fen.create_transfers([salary]).check()

Amounts are integers in minor units. `to_minor` and `from_minor` convert from and to decimals exactly.
"""

from .aio import AsyncClient
from .client import Client
from .errors import FenError, Incomplete, Refused, RequestError, Unreachable
from .ids import new_id
from .money import from_minor, to_minor
from .records import Account, AccountFlags, Result, Results, Transfer, TransferFlags

__all__ = [
    "Account",
    "AccountFlags",
    "AsyncClient",
    "Client",
    "FenError",
    "Incomplete",
    "Refused",
    "RequestError",
    "Result",
    "Results",
    "Transfer",
    "TransferFlags",
    "Unreachable",
    "from_minor",
    "new_id",
    "to_minor",
]
