#!/usr/bin/env python3
"""Measures the memory and the disk space that a description takes on one replica.

A node gets the same transfers with and without descriptions. It is then backed up, which writes a checkpoint, and restarted.
"""

from __future__ import annotations

import argparse
import json
import re
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from run import FAILURE, line_session

CUSTOMERS = 10_000
EVENTS_PER_LINE = 1_000


@contextmanager
def node(fen: str, data: Path) -> Iterator[tuple[str, str]]:
    """Runs one node, and returns its process id and its address."""
    command = [fen, "dev", "--plaintext", "--nodes", "1", "--shards", "1", "--port", "0", "--data", str(data)]
    log = data.with_suffix(".log")
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as dev:
        try:
            while " up" not in (text := log.read_text()):
                assert dev.poll() is None, text
                time.sleep(0.1)
            yield re.findall(r"process (\d+), clients (\S+)", text)[0]
        finally:
            dev.send_signal(signal.SIGINT)


def measure(fen: str, directory: Path, transfers: int, is_described: bool) -> tuple[int, int]:
    """Returns the bytes of memory after the restart, and those of the backup."""
    with node(fen, directory / "data") as (_, address), line_session([fen, "exec", "--endpoint", address]) as send:
        for first in range(1, CUSTOMERS + transfers, EVENTS_PER_LINE):
            events = []
            for n in range(first, first + EVENTS_PER_LINE):
                payer, payee = n % CUSTOMERS + 1, (n + 7) % CUSTOMERS + 1
                payment = {"debit_account_id": payer, "credit_account_id": payee, "amount": 5}
                text = {"description": f"Invoice {n * 7_919 % 10**9:09}, with thanks"} if is_described else {}
                events.append({"id": n, "ledger": 156, "code": 1} | (payment | text if n > CUSTOMERS else {}))
            response = send(json.dumps({"op": "create_transfers" if first > CUSTOMERS else "create_accounts", "events": events}))
            assert not FAILURE.search(response), response[:500]
        subprocess.run([fen, "cluster", "backup", directory / "backup", "--endpoint", address], check=True, capture_output=True)
    with node(fen, directory / "data") as (process, address):
        subprocess.run([fen, "account", "1", "--endpoint", address], check=True, capture_output=True)
        memory = int(re.findall(r"RssAnon:\s*(\d+)", Path(f"/proc/{process}/status").read_text())[0]) * 1_024
    return memory, sum(file.stat().st_size for file in (directory / "backup").rglob("*") if file.is_file())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("fen", help="the program, from a release build")
    parser.add_argument("--transfers", type=int, default=3_000_000)
    options = parser.parse_args()
    results = []
    for is_described in (False, True):
        with tempfile.TemporaryDirectory() as directory:
            results.append(measure(options.fen, Path(directory), options.transfers, is_described))
    memory, disk = ((described - plain) / options.transfers for plain, described in zip(*results, strict=True))
    print(f"A description of 30 characters takes {memory:.1f} bytes of memory and {disk:.1f} bytes of disk.")


if __name__ == "__main__":
    main()
