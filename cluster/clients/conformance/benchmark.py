"""Measures the libraries with the `cost` mode of their `suite` programs."""

from __future__ import annotations

import os
import subprocess
import threading
import time
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


class Created(BaseHTTPRequestHandler):
    """Responds that every event was created."""

    protocol_version = "HTTP/1.1"

    def respond(self, body: bytes) -> None:
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        self.respond(b'{"accounts": {"0": "created"}, "transfers": {"0": "created"}}')

    def do_POST(self) -> None:
        # 16 bytes for each record of 128: no timestamp, and status 0.
        self.respond(bytes(len(self.rfile.read(int(self.headers["content-length"]))) // 8))

    def log_message(self, *_: object) -> None:
        pass


@dataclass
class Spent:
    """CPU time and elapsed time."""

    cpu: float
    clock: float


def spend(suite: list[str], addresses: str, first: int) -> dict[str, Spent] | None:
    """The microseconds per payment of a client that has warmed up; `None` if the client failed."""
    process = subprocess.Popen([*suite, addresses, str(first), "cost"], stdout=subprocess.PIPE, text=True)
    assert process.stdout is not None
    samples: dict[str, list[Spent]] = {}
    for line in process.stdout:
        # User and system time, in ticks.
        ticks = Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        samples.setdefault(line.strip(), []).append(Spent(sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"), time.monotonic()))
    if process.wait() != 0 or len(samples.get("batches", [])) != 2:
        return None
    spent = {}
    for kind, count in (("singles", 5_000), ("batches", 10 * 8189)):
        before, after = samples[kind]
        spent[kind] = Spent((after.cpu - before.cpu) * 1e6 / count, (after.clock - before.clock) * 1e6 / count)
    return spent


def cost(suite: list[str]) -> bool:
    """Prints a client's CPU time per payment."""
    server = ThreadingHTTPServer(("127.0.0.1", 0), Created)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    spent = spend(suite, f"127.0.0.1:{server.server_address[1]}", 1_000_000)
    server.shutdown()
    if spent is None:
        return False
    singles, batches = spent["singles"].cpu, spent["batches"].cpu
    print(f"    a payment takes {singles:.0f} us alone, 32 in flight, and {batches:.1f} us in batches", flush=True)
    return True


def rates(suite: list[str], addresses: str, number: int) -> bool:
    """Prints one client's payments per second."""
    spent = spend(suite, addresses, (number + 1) * 1_000_000)
    if spent is None:
        return False
    singles, batches = 1e6 / spent["singles"].clock, 1e6 / spent["batches"].clock
    print(f"    {singles:,.0f} payments/s alone, 32 in flight; {batches:,.0f}/s in batches, one in flight", flush=True)
    return True
