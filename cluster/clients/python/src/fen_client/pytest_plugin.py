"""The pytest fixtures `fen` and `fen_server`."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing

import pytest

from .client import Client
from .testing import MemoryServer


@pytest.fixture(scope="session")
def fen_server() -> Iterator[MemoryServer]:
    """The session's server."""
    with closing(MemoryServer()) as server:
        yield server


@pytest.fixture
def fen(fen_server: MemoryServer) -> Iterator[Client]:
    """A client of empty books."""
    with Client(fen_server.address) as client:
        yield client
    fen_server.reset()
