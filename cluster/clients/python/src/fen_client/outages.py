"""Tracks the shards that a following feed waits for.

A node reports an outage in the last line of a stream, but does not report its end. A shard is available again once its part of
the position advances, or once a stream has stayed open for longer than a node takes to repeat the report.
"""

from __future__ import annotations

import time
from typing import NamedTuple

REPORT_SECONDS_MAX = 30.0
"""A node reports an unavailable shard 10 to 20 s after a stream opens."""


class ShardStatus(NamedTuple):
    """A shard has become unavailable, or available again."""

    shard: int
    is_available: bool


class ShardOutages:
    """The unavailable shards of one feed."""

    def __init__(self) -> None:
        self._shards: set[int] = set()
        self._deadline = self._paused_at = 0.0

    def start_stream(self) -> None:
        """Starts to wait for a report."""
        self._deadline = time.monotonic() + REPORT_SECONDS_MAX

    def pause(self) -> None:
        """Excludes the time until `resume`, because a report may be unread while the caller is busy."""
        self._paused_at = time.monotonic()

    def resume(self) -> None:
        """Ends a `pause`."""
        self._deadline += time.monotonic() - self._paused_at

    def add(self, shard: int) -> list[ShardStatus]:
        """Records a report, and returns the status if it is new."""
        is_new = shard not in self._shards
        self._shards.add(shard)
        return [ShardStatus(shard, False)] if is_new else []

    def take_recovered(self, before: str, after: str) -> list[ShardStatus]:
        """Removes the shards that are available again, given the positions before and after a line."""
        is_over = time.monotonic() > self._deadline
        recovered = [shard for shard in sorted(self._shards) if is_over or _part(before, shard) != _part(after, shard)]
        self._shards.difference_update(recovered)
        return [ShardStatus(shard, True) for shard in recovered]


def _part(position: str, shard: int) -> str | None:
    return next((part for part in position.split(",") if part.startswith(f"{shard}:")), None)
