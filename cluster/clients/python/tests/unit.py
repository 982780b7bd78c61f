"""Unit tests against a mock node, with a clock that only the test advances."""

from __future__ import annotations

import json
import threading
import time
import unittest
from http.server import BaseHTTPRequestHandler, HTTPServer
from unittest import mock

from fen_client import Client, Transfer
from fen_client.records import RECORD_BYTES, RESULT_BYTES, pack_only
from fen_client.submit import Submission
from fen_client.transport import ATTEMPT_SECONDS, Call


class MockNode(HTTPServer):
    """Responds to transfers with 503 and the next code in `errors`, and accepts them once there is none."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.errors: list[str] = []
        self.timeout_ms = 0


class Handler(BaseHTTPRequestHandler):
    server: MockNode

    def do_GET(self) -> None:
        self.respond(200, b'{"transfers": {"0": "created"}}')

    def do_POST(self) -> None:
        records = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.timeout_ms = int(self.headers["Fen-Timeout-Ms"])
        if self.server.errors:
            self.respond(503, json.dumps({"error": {"field": "", "reason": "mock", "code": self.server.errors.pop(0)}}).encode())
        else:
            self.respond(200, bytes(len(records) // RECORD_BYTES * RESULT_BYTES))

    def respond(self, status: int, body: bytes) -> None:
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def submission() -> Submission:
    return Submission("transfers", pack_only(Transfer, [Transfer(id=1)]), Call())


class OutageTest(unittest.TestCase):
    def setUp(self) -> None:
        self.node = MockNode()
        threading.Thread(target=self.node.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(self.node.server_close)
        self.addCleanup(self.node.shutdown)
        self.now = float(int(time.monotonic()))
        clock = mock.patch("time.monotonic", lambda: self.now)
        clock.start()
        self.addCleanup(clock.stop)
        self.client = Client(f"127.0.0.1:{self.node.server_port}", timeout=3600)
        self.addCleanup(self.client.close)

    def pay(self, *errors: str) -> None:
        self.node.errors = list(errors)
        self.client.create_transfers([Transfer(id=1)]).check()

    def fail_merged_request(self) -> None:
        self.node.errors = ["unavailable"]
        self.client._submitter.send_merged([submission(), submission()])

    def merges(self) -> bool:
        """The check that the batchers of `Client` and `AsyncClient` make for each call."""
        return bool(self.client._submitter.may_merge(submission()))

    def test_calls_are_not_merged_while_a_shard_is_reported_as_unavailable(self) -> None:
        for _ in range(3):
            self.pay("shard_unavailable")
            self.now += ATTEMPT_SECONDS
            self.assertFalse(self.merges())
        self.now += 3
        self.assertTrue(self.merges())

    def test_other_errors_do_not_pause_merging(self) -> None:
        self.pay("overloaded", "unavailable")
        self.assertTrue(self.merges())

    def test_failed_merged_request_pauses_merging_for_five_seconds(self) -> None:
        self.fail_merged_request()
        self.now += 4
        self.assertFalse(self.merges())
        self.now += 1
        self.assertTrue(self.merges())

    def test_failed_merged_request_does_not_shorten_the_pause(self) -> None:
        self.pay("shard_unavailable")
        self.fail_merged_request()
        self.now += ATTEMPT_SECONDS
        self.assertFalse(self.merges())

    def test_node_times_out_before_the_attempt(self) -> None:
        self.pay()
        self.assertAlmostEqual(self.node.timeout_ms, 11_400, delta=1)


if __name__ == "__main__":
    unittest.main()
