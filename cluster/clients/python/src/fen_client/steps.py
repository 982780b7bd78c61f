"""Separates a call's blocking attempts from the waits between them.

A call is a generator that yields a `Wait` instead of sleeping. `Client` sleeps on the caller's thread. `AsyncClient` advances the
generator in a worker thread and sleeps in the event loop, so a waiting call occupies no thread.
"""

from __future__ import annotations

import time
from collections.abc import Generator, Iterator
from contextlib import closing
from dataclasses import dataclass
from typing import TypeAlias, TypeVar

T = TypeVar("T")


@dataclass(frozen=True)
class Wait:
    """The delay before the next attempt."""

    seconds: float


Steps: TypeAlias = Generator[Wait, None, T]
"""A call with a result of type `T`. Nothing is sent until it is advanced."""


def advance(steps: Steps[T]) -> Wait | T:
    """Runs a call until its next wait or its result."""
    try:
        return next(steps)
    except StopIteration as end:
        result: T = end.value
        return result


def run(steps: Steps[T]) -> T:
    """Runs a call on this thread."""
    with closing(steps):
        while isinstance(step := advance(steps), Wait):
            time.sleep(step.seconds)
        return step


def next_item(items: Iterator[Wait | T]) -> Steps[T | None]:
    """The next item of an iterator that also yields its waits, or `None` at its end."""
    for item in items:
        if not isinstance(item, Wait):
            return item
        yield item
    return None


def iterate(items: Iterator[Wait | T]) -> Iterator[T]:
    """Yields the items, and waits on this thread."""
    for item in items:
        if isinstance(item, Wait):
            time.sleep(item.seconds)
        else:
            yield item
