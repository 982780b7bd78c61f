"""Time-ordered 128-bit ids, which keep the ledger's indexes compact, and ids in a customer's slot."""

from __future__ import annotations

import secrets
import threading
import time
from uuid import UUID

from .process import PerProcess

_BANK = 2**64 - 1
"""The upper 64 bits of the bank's own accounts, which belong to no customer."""


class _Sequence:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.last = 0


# A forked child that continued its parent's sequence would generate the same ids as its siblings.
_sequence = PerProcess(_Sequence)


def new_id(payer: int | None = None) -> int:
    """A unique id: 48 bits of milliseconds, then 80 random bits.

    Each id is greater than the last, also in its upper half, which is an account's customer number.

    For a transfer or a loan event, pass the account of the customer who pays or borrows, or the payee's if the bank pays.
    The id's home is then that customer's slot, which saves a sharded cluster a round trip to another shard.
    """
    fresh = (time.time_ns() // 1_000_000) << 80 | secrets.randbits(80)
    sequence = _sequence.get()
    with sequence.lock:
        sequence.last = fresh = fresh if fresh >> 80 > sequence.last >> 80 else sequence.last + (1 << 64) + 1
    if not payer or payer >> 64 == _BANK:
        return fresh
    rest = fresh >> 12 << 12
    return rest | _slot((rest >> 64 ^ rest) % 2**64) ^ _slot(payer >> 64 or payer)


def _slot(number: int) -> int:
    """The upper 12 bits of the SplitMix64 finalizer of 64 bits."""
    number = (number ^ number >> 30) * 0xBF58476D1CE4E5B9 % 2**64
    number = (number ^ number >> 27) * 0x94D049BB133111EB % 2**64
    return number >> 52


def new_loan_id(account_id: int) -> int:
    """A new id for a loan, receivable or credit decision in the slot of a customer's account, so that one shard serves both.

    The upper 64 bits are the customer's number and the lower 64 bits are random.
    """
    return customer_of(account_id) << 64 | secrets.randbits(64)


def customer_of(account_id: int) -> int:
    """The number of an account's customer: the upper 64 bits of the id, or the whole id if those are zero."""
    if not isinstance(account_id, int) or isinstance(account_id, bool):
        raise TypeError(f"an account id must be an int, not {type(account_id).__name__}")
    customer = account_id >> 64 or account_id
    if not 0 < customer < _BANK:
        raise ValueError(f"{account_id} is not the id of a customer's account")
    return customer


def from_uuid(uuid: UUID | str) -> int:
    """The id with the 128 bits of a UUID. The typed methods also accept a `UUID` in place of an id."""
    return UUID(str(uuid)).int


def to_uuid(id: int) -> UUID:
    """The UUID with the 128 bits of an id."""
    return UUID(int=id)
