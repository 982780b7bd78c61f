"""A throwaway server for an application's tests."""

from __future__ import annotations

import json
import os
import subprocess
from datetime import timedelta
from http.client import HTTPConnection


class MemoryServer:
    """A process of `fen dev --memory`. The program is `$FEN`, or else `fen` on the path."""

    def __init__(self, shards: int = 1) -> None:
        command = [os.environ.get("FEN", "fen"), "dev", "--memory", "--port", "0", "--shards", str(shards), "--json"]
        self._process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        line = self._process.stdout.readline() if self._process.stdout else ""
        if not line.startswith('{"address"'):
            self.close()
            raise RuntimeError(f"fen dev --memory did not start: {line}")
        addresses = json.loads(line)
        self.address: str = addresses["address"]
        self._control: str = addresses["control"].removeprefix("http://")

    def advance(self, *, days: float = 0, hours: float = 0, seconds: float = 0) -> None:
        """Moves the clock forward. Reservations expire, and a business day is closed for every 24 hours."""
        self._post(f"/advance/{round(timedelta(days=days, hours=hours, seconds=seconds).total_seconds())}")

    def reset(self) -> None:
        """Empties the books and sets the clock back."""
        self._post("/reset")

    def close(self) -> None:
        """Stops the server."""
        self._process.terminate()
        self._process.communicate()

    def _post(self, path: str) -> None:
        connection = HTTPConnection(self._control)
        try:
            connection.request("POST", path)
            response = connection.getresponse()
            if response.status != 200:
                raise RuntimeError(f"POST {path}: {response.read().decode().strip()}")
        finally:
            connection.close()
