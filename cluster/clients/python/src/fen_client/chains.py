"""The rules for merging, splitting and retrying packed records without breaking linked chains."""

from __future__ import annotations

from collections.abc import Sequence

from .records import BATCH_MAX, RECORD_BYTES, AccountFlags, Result, TransferFlags

MERGED_CALL_MAX = 1024
"""Calls with more transfers are never merged."""

_FLAGS_OFFSET = 118
_LINKED = int(TransferFlags.LINKED)
_IMPORTED = {"accounts": int(AccountFlags.IMPORTED), "transfers": int(TransferFlags.IMPORTED)}
_RESOLVES = int(TransferFlags.POST_PENDING_TRANSFER | TransferFlags.VOID_PENDING_TRANSFER)
_BALANCES = int(TransferFlags.BALANCING_DEBIT | TransferFlags.BALANCING_CREDIT)


def _flags(records: bytes, index: int) -> int:
    offset = index * RECORD_BYTES + _FLAGS_OFFSET
    return records[offset] | records[offset + 1] << 8


def is_mergeable(transfers: bytes) -> bool:
    """Whether a call's results are independent of its neighbours in a batch.

    An open chain would continue into the next call, and the first event of a batch decides whether all must be imported.
    """
    count = len(transfers) // RECORD_BYTES
    if not 0 < count <= MERGED_CALL_MAX or _flags(transfers, count - 1) & _LINKED:
        return False
    return not any(_flags(transfers, index) & _IMPORTED["transfers"] for index in range(count))


def split(kind: str, records: bytes) -> list[bytes]:
    """Splits a list into requests. Each starts between two chains, with an event that is imported if the list's first one is."""
    count, imported = len(records) // RECORD_BYTES, _IMPORTED[kind]
    parts, start = [], 0
    while start < count:
        end = min(start + BATCH_MAX, count)
        while start < end < count and (
            _flags(records, end - 1) & _LINKED or (_flags(records, end) ^ _flags(records, 0)) & imported
        ):
            end -= 1
        if end == start:
            raise ValueError(
                f"the events from index {start} cannot be split into requests of {BATCH_MAX}: "
                "a linked chain is too long, or imported events are mixed with others"
            )
        parts.append(records[start * RECORD_BYTES : end * RECORD_BYTES])
        start = end
    return parts


def repeated_tails(records: bytes, results: Sequence[Result]) -> list[range]:
    """For each chain that has the results of a repeated one (`exists`, then `linked_event_failed`), all indexes but the first."""
    tails, first = [], 0
    for last in range(len(results)):
        if _flags(records, last) & _LINKED:
            continue
        tail = range(first + 1, last + 1)
        if tail and results[first].status == "exists" and all(results[index].status == "linked_event_failed" for index in tail):
            tails.append(tail)
        first = last + 1
    return tails


def is_stored_as(kind: str, sent: bytes, stored: bytes) -> bool:
    """Whether `stored` is the record that `sent` creates. Fields that the ledger fills in are not compared."""
    if kind == "accounts":
        spans = [(80, 120)]  # not the balances
    elif _flags(sent, 0) & _RESOLVES:
        spans = [(64, 80), (118, 120)]  # pending_id and flags; the rest may be inherited
    elif _flags(sent, 0) & _BALANCES:
        spans = [(16, 48), (64, 120)]  # not the amount
    else:
        spans = [(16, 120)]
    return all(sent[start:end] == stored[start:end] for start, end in spans)
