"""Converts a feed's lists of missing shards into changes of status."""

from __future__ import annotations

from typing import NamedTuple


class ShardStatus(NamedTuple):
    """A shard has become unavailable, or available again."""

    shard: int
    is_available: bool


def status_changes(before: list[int], after: list[int]) -> list[ShardStatus]:
    """Returns the recoveries, and then the new outages, between two lists of missing shards."""
    recoveries = [ShardStatus(shard, True) for shard in before if shard not in after]
    return recoveries + [ShardStatus(shard, False) for shard in after if shard not in before]
