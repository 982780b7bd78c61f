"""Timers, and a network that drops, repeats, delays, reorders and corrupts messages.

A message's fate depends only on the seed, the payment's end-to-end id, the message type and how many such messages came
before. Other payments do not affect it, so many scenarios can share one clearing house.
"""

from __future__ import annotations

import heapq
import itertools
import random
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass


class Timers:
    """Runs callbacks at their due time, on the thread that calls `run_due`."""

    def __init__(self) -> None:
        self.heap: list[tuple[float, int, Callable[[], object]]] = []
        self.sequence = itertools.count()

    def after(self, seconds: float, callback: Callable[[], object]) -> None:
        heapq.heappush(self.heap, (time.monotonic() + seconds, next(self.sequence), callback))

    def run_due(self) -> None:
        now = time.monotonic()
        while self.heap and self.heap[0][0] <= now:
            heapq.heappop(self.heap)[2]()


@dataclass(frozen=True)
class Delivery:
    """One copy of a message."""

    delay_seconds: float
    is_corrupt: bool


class Network:
    def __init__(self, seed: int, fault_rate: Callable[[str], float], delay_seconds_max: float) -> None:
        """`fault_rate` returns the share of a payment's messages that meet a fault, given its end-to-end id."""
        self.seed, self.fault_rate, self.delay_seconds_max = seed, fault_rate, delay_seconds_max
        self.draws: Counter[tuple[str, str]] = Counter()
        self.faults: Counter[str] = Counter()
        self.oversize_bytes = (32 << 20) + 1

    def rng(self, subject: str, purpose: str) -> random.Random:
        self.draws[subject, purpose] += 1
        return random.Random(f"{self.seed}/{subject}/{purpose}/{self.draws[subject, purpose]}")

    def deliveries(self, subject: str, purpose: str) -> list[Delivery]:
        """Decides which copies of a message arrive, and when."""
        rng = self.rng(subject, purpose)
        if rng.random() >= self.fault_rate(subject):
            return [Delivery(0, False)]
        late = Delivery(rng.uniform(0, self.delay_seconds_max), False)
        fates = {
            "dropped": [],
            "repeated": [Delivery(0, False), rng.choice([late, Delivery(0, False)])],
            "delayed": [late],
            # Late enough for the next messages to overtake it, but within the scheme's time.
            "reordered": [Delivery(late.delay_seconds / 8, False)],
            "corrupted": [Delivery(0, True), *rng.choice([[], [late]])],
        }
        fault = rng.choice(list(fates))
        self.faults[fault] += 1
        return fates[fault]

    def corrupt(self, subject: str, data: bytes) -> bytes:
        """Makes a message unreadable. It never becomes a valid message with other values: TLS or a signature prevents that."""
        rng = self.rng(subject, "corruption")
        at = rng.randrange(1, len(data) - 1)
        if rng.random() < 0.03:
            return data + b" " * self.oversize_bytes
        return rng.choice(
            [
                data[:at],
                data[:at] + b"\x00\xff" + data[at:],
                data.replace(b"</", b"</X", 1),
                data.replace(b".001.", b".999."),
                data.replace(b"?>", b'?><!DOCTYPE Document [<!ENTITY name "value">]>', 1),
                rng.randbytes(200),
            ]
        )
