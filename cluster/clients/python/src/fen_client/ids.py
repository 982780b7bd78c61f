"""Time-ordered 128-bit ids, which keep the ledger's indexes compact."""

from __future__ import annotations

import secrets
import threading
import time

from .process import PerProcess


class _Sequence:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.last = 0


# A forked child that continued its parent's sequence would generate the same ids as its siblings.
_sequence = PerProcess(_Sequence)


def new_id() -> int:
    """A unique id: 48 bits of milliseconds, then 80 random bits. Ids generated within one millisecond are consecutive."""
    fresh = (time.time_ns() // 1_000_000) << 80 | secrets.randbits(80)
    sequence = _sequence.get()
    with sequence.lock:
        sequence.last = fresh if fresh >> 80 > sequence.last >> 80 else sequence.last + 1
        return sequence.last
