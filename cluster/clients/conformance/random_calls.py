"""Checks that compare random calls from concurrent callers with the same calls sent one by one."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Any

from drivers import Driver
from nodes import Cluster, id_home
from scenario import DONE, Caller, Event, is_equivalent

CALLERS = 8
CALLS_PER_CALLER = 12
RETRY_SECONDS_MIN = 1.0
"""Without a fault or an election nothing is retried sooner than this, so a faster call must have the exact statuses."""


@dataclass
class Expected:
    """What one caller's calls do when they are sent one by one."""

    statuses: list[list[str] | None]
    state: list[Any]


class Workload:
    """The calls of one seed, with their expected results. Each client runs them on accounts of its own."""

    def __init__(self, cluster: Cluster, seed: str, only_shard: int | None = None) -> None:
        self._cluster, self._seed, self._only_shard = cluster, seed, only_shard
        self._expected: list[Expected] = []
        while not self._expected:
            callers, retries = self.prepare(), cluster.retries
            statuses = [[cluster.submit("transfers", call) for call in calls] for _, calls in callers]
            # A retry changes statuses, so the reference must be a run without one.
            if cluster.retries == retries:
                self._expected = [Expected(own, self._state(*caller)) for own, caller in zip(statuses, callers, strict=True)]

    def _is_usable_id(self, id_: int) -> bool:
        """Whether the id's home is a shard that the calls may need."""
        return self._only_shard in (None, 1 + id_home(id_) // 2048)

    def prepare(self) -> list[tuple[Caller, list[list[Event]]]]:
        """Creates the accounts for one run."""
        customers, callers = self._cluster.customers, []
        for index in range(CALLERS):
            shard = self._only_shard or 1 + index % 2
            caller = Caller(customers[shard], customers[3 - shard], self._is_usable_id)
            callers.append((caller, caller.random_calls(f"{self._seed}/{index}", CALLS_PER_CALLER, self._only_shard is not None)))
        statuses = self._cluster.submit("accounts", [account for caller, _ in callers for account in caller.accounts])
        assert statuses is not None and set(statuses) <= set(DONE), statuses
        return callers

    async def run(
        self,
        driver: Driver,
        callers: list[tuple[Caller, list[list[Event]]]],
        *,
        cancel_probability: float = 0.0,
        halfway: Callable[[], Awaitable[None]] | None = None,
    ) -> list[str]:
        """Runs the callers concurrently and compares each result. The first caller awaits `halfway` partway through.

        Returns the calls that look as if they were retried, though they were too fast for a timeout.
        """
        retried = []

        async def run_caller(index: int) -> None:
            rng = random.Random(f"{self._seed}/{index}/cancel")
            for number, (call, expected) in enumerate(zip(callers[index][1], self._expected[index].statuses, strict=True)):
                if halfway is not None and (index, number) == (0, CALLS_PER_CALLER // 3):
                    await halfway()
                outcome = await driver.call("transfers", call, rng.randint(0, 30) if rng.random() < cancel_probability else None)
                if outcome.kind == "cancelled":
                    # The outcome is unknown, so the caller sends it again. `compare_state` shows that it is applied once.
                    outcome = await driver.call("transfers", call)
                    is_correct = outcome.kind == ("rejected" if expected is None else "ok")
                elif expected is None:
                    is_correct = outcome.kind == "rejected"
                else:
                    is_correct = outcome.kind == "ok" and is_equivalent(call, expected, outcome.values)
                    if is_correct and outcome.values != expected and outcome.seconds < RETRY_SECONDS_MIN:
                        retried.append(f"caller {index}, call {number}: expected {expected}, got {outcome.detail}")
                assert is_correct, f"caller {index}, call {number}: expected {expected}, got {outcome.kind} {outcome.detail}"

        await asyncio.gather(*map(run_caller, range(CALLERS)))
        return retried

    def compare_state(self, callers: list[tuple[Caller, list[list[Event]]]]) -> None:
        """Compares the balances and the stored transfers. Needs both shards."""
        for index, (caller, calls) in enumerate(callers):
            actual, expected = self._state(caller, calls), self._expected[index].state
            assert actual == expected, f"caller {index}: the ledger has {actual}, expected {expected}"

    def _state(self, caller: Caller, calls: Sequence[Sequence[Event]]) -> list[Any]:
        accounts = self._cluster.look_up("accounts", [account.id for account in caller.accounts])
        transfers = self._cluster.look_up("transfers", [event.id for call in calls for event in call])
        balances = ("debits_pending", "debits_posted", "credits_pending", "credits_posted")
        return [
            [account and [account[name] for name in balances] for account in accounts],
            [transfer and transfer["amount"] for transfer in transfers],
        ]
