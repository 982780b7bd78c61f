"""Seeded random calls, and the comparison of their results with those of the same calls sent one by one.

Each caller has its own accounts and makes its calls in order, so its results do not depend on how the callers interleave. The
same seed gives every client the same calls, with ids from its own namespace.
"""

from __future__ import annotations

import itertools
import random
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

LINKED, PENDING, POST, VOID, IMPORTED = 1, 2, 4, 8, 256
DEBITS_MUST_NOT_EXCEED_CREDITS = 2
BATCH_MAX = 8189
DONE = ("created", "exists")
CLEARING_ACCOUNT = 0xFFFFFFFFFFFFFFFF_0000009C_001002FF
"""A node rejects the whole request if an event names this account."""

_namespaces = itertools.count(1)


class Event(NamedTuple):
    """A transfer. An account uses only `id`, `ledger`, `code` and `flags`."""

    id: int
    debit_account_id: int = 0
    credit_account_id: int = 0
    amount: int = 0
    pending_id: int = 0
    ledger: int = 156
    code: int = 1
    flags: int = 0
    timestamp: int = 0


class Caller:
    """The accounts and ids of one caller. `remote` belongs to a customer on another shard."""

    def __init__(self, customer: int, remote_customer: int, is_usable_id: Callable[[int], bool] | None = None) -> None:
        self._namespace = next(_namespaces) << 20
        self._ids: Iterator[int] = filter(is_usable_id, itertools.count(self._namespace + 16))
        self.source, self.limited, self.payee, self.missing = (customer << 64 | self._namespace + n for n in range(4))
        self.remote = remote_customer << 64 | self._namespace + 4
        self.accounts = [
            Event(self.source),
            Event(self.limited, flags=DEBITS_MUST_NOT_EXCEED_CREDITS),
            Event(self.payee),
            Event(self.remote),
        ]

    def new_id(self) -> int:
        """An unused id."""
        return next(self._ids)

    def pay(self, amount: int = 1, flags: int = 0, code: int = 1) -> Event:
        """A transfer that succeeds."""
        return Event(self.new_id(), self.source, self.payee, amount, flags=flags, code=code)

    def random_calls(self, seed: str, count: int, one_shard: bool = False) -> list[list[Event]]:
        """With `one_shard`, no call needs another shard than the caller's own."""
        rng = random.Random(seed)
        calls: list[list[Event]] = []
        pending = [self.new_id()]
        kinds = {"single": 6, "list": 4, "chain": 5, "open chain": 2, "imported": 2, "invalid request": 0.15}
        if not one_shard:
            kinds |= {"pending": 2, "resolve": 2, "cross-shard": 2, "duplicate": 1}
        for kind in rng.choices(list(kinds), list(kinds.values()), k=count):
            singles = [call for call in calls if len(call) == 1]
            if kind == "list":
                call = [event for _ in range(rng.randint(2, 4)) for event in self._chain(rng, rng.choice([1, 1, 2]))]
            elif kind == "chain":
                call = self._chain(rng, rng.randint(2, 4))
            elif kind == "open chain":
                call = self._chain(rng, rng.randint(2, 3))[:-1]
            elif kind == "imported":
                # Without a timestamp, so that its status does not depend on what other callers have posted.
                call = [self.pay(flags=IMPORTED), self.pay()][: rng.randint(1, 2)]
            elif kind == "invalid request":
                call = [self.pay(), self.pay()._replace(credit_account_id=CLEARING_ACCOUNT)]
            elif kind == "pending":
                call = [self.pay(rng.randint(1, 100), PENDING)]
                pending.append(call[0].id)
            elif kind == "resolve":
                call = [Event(self.new_id(), pending_id=rng.choice(pending), flags=rng.choice([POST, VOID]))]
            elif kind == "cross-shard":
                call = [self.pay(rng.randint(1, 100))._replace(credit_account_id=self.remote)]
            elif kind == "duplicate" and singles:
                call = rng.choice(singles)
            else:
                call = self._chain(rng, 1)
            calls.append(call)
        return calls

    def _chain(self, rng: random.Random, length: int) -> list[Event]:
        routes = [(self.source, self.limited), (self.source, self.payee), (self.limited, self.payee), (self.source, self.missing)]
        return [
            Event(
                self.new_id(),
                *rng.choices(routes, [5, 5, 4, 1])[0],
                amount=rng.randint(1, 100),
                flags=LINKED if index < length - 1 else 0,
            )
            for index in range(length)
        ]


def is_equivalent(call: Sequence[Event], expected: Sequence[str], actual: Sequence[str]) -> bool:
    """Whether `actual` differs from `expected` only as a retry allows.

    The ledger cannot tell a retry from a duplicate, and does not store the reason for a rejection. So `created` may become
    `exists`, a rejection may become `id_already_failed`, and a rejected chain may fail at another event. What is applied must be
    the same.
    """
    if len(actual) != len(expected):
        return False
    for index, (wanted, got) in enumerate(zip(expected, actual, strict=True)):
        in_chain = any(event.flags & LINKED for event in call[max(index - 1, 0) : index + 1])
        if wanted in DONE:
            is_allowed = got in (wanted, "exists")
        else:
            is_allowed = got in (wanted, "id_already_failed") or (in_chain and got not in DONE)
        if not is_allowed:
            return False
    return True
