"""Accounts and transfers, and their packed 128-byte records."""

from __future__ import annotations

import struct
from collections.abc import Container, Iterable
from dataclasses import dataclass
from enum import IntFlag
from typing import Any, NamedTuple

from .errors import Refused

RECORD_BYTES = 128
RESULT_BYTES = 16
BATCH_MAX = 8189
"""The maximum number of events in one request. Longer lists are split between linked chains."""

_RECORD = struct.Struct("<12QQIIIHHQ")
_pack_record = _RECORD.pack
_RESULT = struct.Struct("<QH6x")
_LOW = (1 << 64) - 1
_DONE = ("created", "exists")


class _Omitted(int):
    def __repr__(self) -> str:
        return "<omitted>"


_OMITTED = _Omitted()
"""The default amount. Its type tells it from an explicit 0."""


class AccountFlags(IntFlag):
    """The options of an account."""

    NONE = 0
    LINKED = 1 << 0
    DEBITS_MUST_NOT_EXCEED_CREDITS = 1 << 1
    CREDITS_MUST_NOT_EXCEED_DEBITS = 1 << 2
    HISTORY = 1 << 3
    IMPORTED = 1 << 4
    CLOSED = 1 << 5


class TransferFlags(IntFlag):
    """The options of a transfer."""

    NONE = 0
    LINKED = 1 << 0
    PENDING = 1 << 1
    POST_PENDING_TRANSFER = 1 << 2
    VOID_PENDING_TRANSFER = 1 << 3
    BALANCING_DEBIT = 1 << 4
    BALANCING_CREDIT = 1 << 5
    CLOSING_DEBIT = 1 << 6
    CLOSING_CREDIT = 1 << 7
    IMPORTED = 1 << 8


@dataclass(slots=True)
class Account:
    """An account. Balances are in minor units, and zero in a request."""

    id: int
    ledger: int = 0
    """Currency or asset, such as 156 for yuan."""
    code: int = 0
    """The account type in the bank's chart of accounts."""
    flags: AccountFlags = AccountFlags.NONE
    user_data_128: int = 0
    user_data_64: int = 0
    user_data_32: int = 0
    debits_pending: int = 0
    debits_posted: int = 0
    credits_pending: int = 0
    credits_posted: int = 0
    timestamp: int = 0
    """Creation time in nanoseconds since 1970."""

    def pack(self) -> bytes:
        """The packed record."""
        return _pack(
            (
                self.id,
                self.debits_pending,
                self.debits_posted,
                self.credits_pending,
                self.credits_posted,
                self.user_data_128,
            ),
            (self.user_data_64, self.user_data_32, 0, self.ledger, self.code, self.flags, self.timestamp),
        )

    @classmethod
    def of(cls, answer: dict[str, Any]) -> Account:
        """Reads an account from a JSON response."""
        return cls(**_fields(answer, cls.__dataclass_fields__, AccountFlags))


@dataclass(slots=True)
class Transfer:
    """A transfer: a debit and a credit of one amount, in minor units."""

    id: int
    debit_account_id: int = 0
    credit_account_id: int = 0
    amount: int = _OMITTED
    """Required, except that a post pays in full without it and a void needs none."""
    ledger: int = 0
    code: int = 0
    """The transfer type, defined by the bank."""
    flags: TransferFlags = TransferFlags.NONE
    pending_id: int = 0
    """The pending transfer to post or void."""
    timeout: int = 0
    """Seconds until a pending transfer expires; zero means never."""
    user_data_128: int = 0
    user_data_64: int = 0
    user_data_32: int = 0
    timestamp: int = 0
    """Posting time in nanoseconds since 1970."""

    def pack(self) -> bytes:
        """The packed record."""
        # Inlined: an extra function call per transfer makes packing a third slower.
        id_, debit, credit, amount = self.id, self.debit_account_id, self.credit_account_id, self.amount
        pending, reference = self.pending_id, self.user_data_128
        if bool in (type(id_), type(debit), type(credit), type(amount), type(self.flags)) or type(self.flags) is AccountFlags:
            raise _wrong_type(id_)
        if type(amount) is _Omitted:
            amount = _omitted_amount(self)
        try:
            return _pack_record(
                id_ & _LOW,
                id_ >> 64,
                debit & _LOW,
                debit >> 64,
                credit & _LOW,
                credit >> 64,
                amount & _LOW,
                amount >> 64,
                pending & _LOW,
                pending >> 64,
                reference & _LOW,
                reference >> 64,
                self.user_data_64,
                self.user_data_32,
                self.timeout,
                self.ledger,
                self.code,
                self.flags,
                self.timestamp,
            )
        except struct.error as error:
            raise _unpackable(id_) from error

    @classmethod
    def of(cls, answer: dict[str, Any]) -> Transfer:
        """Reads a transfer from a JSON response."""
        return cls(**_fields(answer, cls.__dataclass_fields__, TransferFlags))


class Result(NamedTuple):
    """The result of one event."""

    timestamp: int
    status: str

    @property
    def is_done(self) -> bool:
        """Whether the event is in the ledger, through this call or an earlier one with the same id."""
        return self.status in _DONE


class Results(list[Result]):
    """One result for each event, in order."""

    def check(self) -> Results:
        """Raises `Refused` unless every event is in the ledger."""
        refusals = [(index, result.status) for index, result in enumerate(self) if result.status not in _DONE]
        if refusals:
            raise Refused(refusals)
        return self


def _pack(wide: tuple[int, ...], rest: tuple[int, ...]) -> bytes:
    id_, second, third, fourth, fifth, sixth = wide
    if type(id_) is bool or type(rest[-2]) in (bool, TransferFlags):
        raise _wrong_type(id_)
    try:
        return _RECORD.pack(
            id_ & _LOW,
            id_ >> 64,
            second & _LOW,
            second >> 64,
            third & _LOW,
            third >> 64,
            fourth & _LOW,
            fourth >> 64,
            fifth & _LOW,
            fifth >> 64,
            sixth & _LOW,
            sixth >> 64,
            *rest,
        )
    except struct.error as error:
        raise _unpackable(id_) from error


def _omitted_amount(transfer: Transfer) -> int:
    if transfer.flags & TransferFlags.POST_PENDING_TRANSFER:
        return (1 << 128) - 1
    if transfer.flags & TransferFlags.VOID_PENDING_TRANSFER:
        return 0
    raise ValueError(f"transfer {transfer.id} has no amount")


def _unpackable(id_: int) -> ValueError:
    return ValueError(f"event {id_} has a field that is negative, too large or not an integer")


def _wrong_type(id_: int) -> TypeError:
    return TypeError(f"event {id_} has a bool as an id, an amount or flags, or the flags of the other kind of event")


def _fields(record: dict[str, Any], known: Container[str], flags: type[IntFlag]) -> dict[str, Any]:
    """Ignores the fields and flags that a later release has added."""
    fields = {name: int(value) for name, value in record.items() if name in known and name != "flags"}
    fields["flags"] = flags(sum(flags.__members__.get(name.upper(), 0) for name in record["flags"]))
    return fields


def pack_all(events: Iterable[Account | Transfer]) -> bytes:
    """Packs a batch."""
    return b"".join([event.pack() for event in events])


def pack_only(kind: type[Account] | type[Transfer], events: Iterable[Account | Transfer]) -> bytes:
    """Packs a batch of one kind. Both kinds have the same size, so the ledger would read one as the other."""
    listed = list(events)
    other = Transfer if kind is Account else Account
    if any(issubclass(found, other) for found in set(map(type, listed))):
        raise TypeError(f"expected {kind.__name__}, got {other.__name__}")
    return pack_all(listed)


def unpack_results(packed: bytes, names: dict[int, str]) -> list[Result]:
    """Unpacks results; `names` maps status numbers to names."""
    return [Result(timestamp, names.get(number) or f"status_{number}") for timestamp, number in _RESULT.iter_unpack(packed)]
