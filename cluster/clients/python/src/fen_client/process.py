"""State that a child process must not inherit."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Generic, TypeVar

T = TypeVar("T")


class PerProcess(Generic[T]):
    """A value that is created again after `fork`.

    A child that used its parent's connections would read responses meant for another process, and it may inherit locks that are
    held by threads it does not have. The process id is compared on each use, because servers that fork from C skip
    `os.register_at_fork`.
    """

    def __init__(self, create: Callable[[], T]) -> None:
        self._create = create
        self._current = (os.getpid(), create())

    def get(self) -> T:
        """The value of this process."""
        owner, value = self._current
        if owner != os.getpid():
            value = self._create()
            self._current = (os.getpid(), value)
        return value
