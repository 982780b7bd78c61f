"""Unit tests against mock nodes, with a clock and waits that only the test advances."""

from __future__ import annotations

import asyncio
import json
import socket
import threading
import time
import unittest
from collections.abc import Callable, Coroutine
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from unittest import mock

from fen_client import AsyncClient, Client, RequestError, Transfer, Unreachable
from fen_client.aio import _REQUESTS_MAX
from fen_client.records import RECORD_BYTES, RESULT_BYTES, pack_only
from fen_client.steps import run
from fen_client.submit import Submission
from fen_client.transport import ATTEMPT_SECONDS, Call, Transport

TIMEOUT_SECONDS = 3600
HEALTHY = 2
"""The mock nodes always accept a transfer with this id."""
SHARD = "shard_unavailable"
OTHER_SHARD = "other_shard"
"""Like `SHARD`, but for another shard."""
DROP = "drop"
"""The node closes the connection without a response."""
LATE = "late"
"""Like `DROP`, but at the call's deadline."""
FULL = "disk_full"
"""The node responds with 507."""
MARKED = "marked"
"""Like `FULL`, but with `Fen-Outcome-Unknown`."""


class MockCluster:
    """Three nodes. They respond to requests with 503 and the next code in `errors`, and accept them once there is none."""

    def __init__(self, cleanup: ExitStack) -> None:
        self.errors: list[str] = []
        self.is_shard_lost = False
        """If set, the response is `shard_unavailable` instead of acceptance."""
        self.visited: list[int] = []
        self.healthy_visited: list[int] = []
        self.fail_fast: set[str | None] = set()
        self.timeout_ms = 0
        self.request_ids: list[str | None] = []
        self.feed_opened, self.feed_closed = threading.Event(), threading.Event()
        self.now = float(int(time.monotonic()))
        # The first node is chosen however slowly it responds.
        cleanup.enter_context(mock.patch("fen_client.transport.PROBE_STAGGER_SECONDS", TIMEOUT_SECONDS))
        nodes = [cleanup.enter_context(MockNode(self, number)) for number in range(3)]
        for node in nodes:
            threading.Thread(target=node.serve_forever, args=(0.01,), daemon=True).start()
            cleanup.callback(node.shutdown)
        self.addresses = [f"127.0.0.1:{node.server_port}" for node in nodes]


class MockNode(HTTPServer):
    request_queue_size = 2 * _REQUESTS_MAX

    def __init__(self, cluster: MockCluster, number: int) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.cluster, self.number = cluster, number


class Handler(BaseHTTPRequestHandler):
    server: MockNode

    def do_GET(self) -> None:
        if self.path == "/v1/records/statuses":
            self.respond(200, b'{"transfers": {"0": "created"}}')
        elif "follow=true" in self.path:
            self.send_heartbeats()
        else:
            self.respond_as_scripted(b"")

    def send_heartbeats(self) -> None:
        """Serves an idle feed until the client disconnects, for at most 20 s."""
        self.send_response_only(200)
        self.end_headers()
        self.server.cluster.feed_opened.set()
        for _ in range(2000):
            try:
                self.wfile.write(b"\n")
            except OSError:
                self.server.cluster.feed_closed.set()
                return
            if self.server.cluster.feed_closed.wait(0.01):
                return

    def do_POST(self) -> None:
        records = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.cluster.timeout_ms = int(self.headers["Fen-Timeout-Ms"])
        self.server.cluster.request_ids.append(self.headers["Fen-Request-Id"])
        results = bytes(len(records) // RECORD_BYTES * RESULT_BYTES)
        if self.headers["Fen-Request-Id"] == "new":
            self.send_response_only(428)
            self.send_header("Fen-Request-Id", str(len(self.server.cluster.request_ids)))
            self.send_header("Content-Length", "0")
            self.end_headers()
        elif self.path.startswith("/v1/customers/"):
            self.respond_as_scripted(b'{"missing": [], "customers": [], "missing_shards": []}')
        elif records[0] == HEALTHY:
            self.server.cluster.healthy_visited.append(self.server.number)
            self.respond(200, results)
        else:
            self.respond_as_scripted(results)

    def respond_as_scripted(self, success: bytes) -> None:
        cluster = self.server.cluster
        cluster.visited.append(self.server.number)
        code = cluster.errors.pop(0) if cluster.errors else SHARD if cluster.is_shard_lost else None
        if code is None:
            self.respond(200, success)
        elif code == LATE:
            cluster.now += TIMEOUT_SECONDS
        elif code in (FULL, MARKED):
            self.respond(
                507, json.dumps({"error": {"field": "", "reason": "mock", "code": FULL}}).encode(), is_unknown=code == MARKED
            )
        elif code == OTHER_SHARD:
            self.respond(503, json.dumps({"error": {"field": "", "reason": "shard 8 is unavailable", "code": SHARD}}).encode())
        elif code != DROP:
            reason = "shard 7 is unavailable" if code == SHARD else "mock"
            self.respond(503, json.dumps({"error": {"field": "", "reason": reason, "code": code}}).encode())

    def respond(self, status: int, body: bytes, *, is_unknown: bool = False) -> None:
        self.server.cluster.fail_fast.add(self.headers["Fen-Fail-Fast"])
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Fen-Retry-Ms", "50")
        if is_unknown:
            self.send_header("Fen-Outcome-Unknown", "true")
        self.end_headers()
        self.wfile.write(body)


def submission() -> Submission:
    return Submission("transfers", pack_only(Transfer, [Transfer(id=1, amount=1)]), Call())


class OutageTest(unittest.TestCase):
    def setUp(self) -> None:
        cleanup = ExitStack()
        self.addCleanup(cleanup.close)
        self.cluster = MockCluster(cleanup)
        cleanup.enter_context(mock.patch("time.monotonic", lambda: self.cluster.now))
        self.sleep = cleanup.enter_context(mock.patch("time.sleep"))
        self.client = cleanup.enter_context(Client(self.cluster.addresses, timeout=TIMEOUT_SECONDS))

    def pay(self, *errors: str) -> None:
        self.cluster.errors = list(errors)
        self.client.create_transfers([Transfer(id=1, amount=1)]).check()

    def pay_beside_healthy_calls(self, *errors: str, expires: bool = False) -> None:
        """Makes a healthy call during each wait and one at the end. With `expires`, the last wait reaches the deadline."""

        def wait(_seconds: float) -> None:
            self.client.create_transfers([Transfer(id=HEALTHY, amount=1)]).check()
            if expires and not self.cluster.errors:
                self.cluster.now += TIMEOUT_SECONDS

        self.sleep.side_effect = wait
        if expires:
            self.assertRaisesRegex(Unreachable, "shard 7", self.pay, *errors)
        else:
            self.pay(*errors)
        self.client.create_transfers([Transfer(id=HEALTHY, amount=1)]).check()

    def waits(self) -> list[float]:
        return [call.args[0] for call in self.sleep.call_args_list]

    def fail_merged_request(self) -> None:
        self.cluster.errors = ["unavailable"]
        run(self.client._submitter.send_merged([submission(), submission()]))

    def merges(self) -> bool:
        """The check that the batchers of `Client` and `AsyncClient` make for each call."""
        return bool(self.client._submitter.may_merge(submission()))

    def test_rejection_has_an_unknown_outcome_only_after_a_possible_execution(self) -> None:
        for errors in ([FULL], [MARKED], [DROP, FULL], ["overloaded", FULL]):
            with self.assertRaises(RequestError) as raised:
                self.pay(*errors)
            error = raised.exception
            self.assertEqual((error.status, error.code, error.outcome_unknown), (507, FULL, errors != [FULL]))
            self.assertEqual(str(error).endswith("with the same ids"), len(errors) > 1)

    def test_all_attempts_of_a_customer_change_have_one_request_id(self) -> None:
        self.cluster.errors = [DROP, "unavailable"]
        self.client.put_customer(1, name="Anna").check()
        self.client.erase_customer(1).check()
        self.client.search_customers(text="Anna")
        self.pay()
        self.assertEqual(self.cluster.request_ids, ["new", "1", "1", "1", "new", "5", None, None])

    def test_each_merged_call_inherits_an_unknown_outcome(self) -> None:
        for first in (FULL, MARKED, DROP):
            self.cluster.errors = [first, FULL, FULL]
            calls = [submission(), submission()]
            run(self.client._submitter.send_merged(calls))
            for call in calls:
                with self.assertRaises(RequestError) as raised:
                    run(self.client._submitter.finish(call))
                self.assertEqual(raised.exception.outcome_unknown, first != FULL)

    def test_calls_are_not_merged_while_a_shard_is_reported_as_unavailable(self) -> None:
        for _ in range(3):
            self.pay(SHARD)
            self.cluster.now += ATTEMPT_SECONDS
            self.assertFalse(self.merges())
        self.cluster.now += 3
        self.assertTrue(self.merges())

    def test_other_errors_do_not_pause_merging(self) -> None:
        self.pay("overloaded", "unavailable")
        self.assertTrue(self.merges())

    def test_failed_merged_request_pauses_merging_for_five_seconds(self) -> None:
        self.fail_merged_request()
        self.cluster.now += 4
        self.assertFalse(self.merges())
        self.cluster.now += 1
        self.assertTrue(self.merges())

    def test_failed_merged_request_does_not_shorten_the_pause(self) -> None:
        self.pay(SHARD)
        self.fail_merged_request()
        self.cluster.now += ATTEMPT_SECONDS
        self.assertFalse(self.merges())

    def test_node_times_out_before_the_attempt(self) -> None:
        self.pay()
        self.assertAlmostEqual(self.cluster.timeout_ms, 11_400, delta=1)

    def test_requests_have_the_fail_fast_header(self) -> None:
        self.pay(SHARD)
        self.assertEqual(self.cluster.fail_fast, {"true"})

    def test_backoff_for_a_lost_shard_doubles_up_to_two_seconds(self) -> None:
        self.pay(*[SHARD] * 5)
        self.assertEqual(self.waits(), [0.25, 0.5, 1, 2, 2])

    def test_only_the_failing_call_tries_other_nodes_until_one_succeeds(self) -> None:
        self.pay_beside_healthy_calls(SHARD, DROP, SHARD, "unavailable")
        self.assertEqual(self.cluster.visited, [0, 1, 2, 0, 1])
        self.assertEqual(self.cluster.healthy_visited, [0, 0, 0, 0, 1])

    def test_unreachable_preferred_node_is_replaced_during_an_outage(self) -> None:
        self.pay_beside_healthy_calls(SHARD, SHARD, SHARD, DROP)
        self.assertEqual(self.cluster.healthy_visited, [0, 0, 0, 1, 1])

    def test_timeout_names_the_shard_after_unreachable_nodes(self) -> None:
        self.pay_beside_healthy_calls(SHARD, DROP, DROP, expires=True)
        self.assertEqual(self.cluster.healthy_visited, [0, 0, 0, 0])

    def test_timeout_keeps_the_reason_of_a_node_after_an_attempt_without_a_response(self) -> None:
        self.assertRaisesRegex(Unreachable, r": mock \(a later attempt failed: ", self.pay, "overloaded", DROP, LATE)

    def test_only_an_attempt_with_enough_time_changes_the_shard_in_the_error(self) -> None:
        def pay_with_last_attempt_of(seconds: float) -> None:
            def wait(_seconds: float) -> None:
                self.cluster.now += TIMEOUT_SECONDS - seconds

            self.sleep.side_effect = wait
            self.pay(SHARD, OTHER_SHARD)

        self.assertRaisesRegex(Unreachable, "shard 7", pay_with_last_attempt_of, 0.75)
        self.assertRaisesRegex(Unreachable, "shard 8", pay_with_last_attempt_of, 2)

    def test_timeout_before_a_second_node_moves_the_preferred_node(self) -> None:
        self.pay_beside_healthy_calls(SHARD, expires=True)
        self.assertEqual(self.cluster.healthy_visited, [0, 1])

    def test_attempt_cut_short_by_the_deadline_keeps_the_preferred_node(self) -> None:
        self.pay_beside_healthy_calls(SHARD, SHARD, SHARD, LATE, expires=True)
        self.assertEqual(self.cluster.healthy_visited, [0, 0, 0, 0, 0])

    def test_feed_tries_other_nodes_like_a_call(self) -> None:
        self.cluster.errors = [SHARD, SHARD]
        self.sleep.side_effect = lambda _: self.client.create_transfers([Transfer(id=HEALTHY, amount=1)])
        self.assertEqual(list(self.client.feed(follow=False)), [])
        self.client.create_transfers([Transfer(id=HEALTHY, amount=1)])
        self.assertEqual(self.waits(), [0.25, 0.5])
        self.assertEqual(self.cluster.healthy_visited, [0, 0, 2])

    def test_feed_of_a_new_client_tries_every_listed_node(self) -> None:
        self.cluster.errors = [LATE, LATE]
        with Client(self.cluster.addresses) as client:
            self.assertEqual(list(client.feed(follow=False)), [])

    def test_lookups_use_an_overridden_execute(self) -> None:
        with mock.patch.object(Client, "execute", return_value={"results": []}) as execute:
            self.client.lookup_accounts([1])
            self.client.get_account_balances(1)
            self.client.query_transfers(code=7)
        self.assertEqual(execute.call_count, 3)
        execute.assert_called_with("query_transfers", filter={"limit": 100, "code": 7})


class TokenTest(unittest.TestCase):
    def test_token_without_tls_stays_on_loopback(self) -> None:
        transport = Transport("127.0.0.1:1", None, "a.b.c", TIMEOUT_SECONDS)
        with mock.patch.object(transport, "_probe") as probe:
            for address in ("node.invalid:1", "192.0.2.1:1", "127.0.0.1.invalid:1", "localhost:1@node.invalid:1"):
                with self.assertRaisesRegex(ValueError, "a token needs TLS"):
                    Client(["127.0.0.1:1", address], token="a.b.c")
                Client(address).close()
                transport._follow_hint(address)
            transport._follow_hint("localhost:2")
            transport._follow_hint("[::1]:3")
        self.assertEqual(probe.call_args_list, [mock.call("localhost:2"), mock.call("[::1]:3")])


class FrozenNodeTest(unittest.TestCase):
    def test_first_request_is_not_sent_to_a_frozen_node(self) -> None:
        with ExitStack() as cleanup:
            cluster = MockCluster(cleanup)
            cleanup.enter_context(mock.patch("fen_client.transport.PROBE_STAGGER_SECONDS", 0.01))
            frozen = [cleanup.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(2)]
            addresses = [f"127.0.0.1:{node.getsockname()[1]}" for node in frozen]
            client = cleanup.enter_context(Client(addresses + cluster.addresses))
            client.create_transfers([Transfer(id=HEALTHY, amount=1)])
            self.assertEqual(len(cluster.healthy_visited), 1)
            connection = cleanup.enter_context(frozen[0].accept()[0])
            self.assertEqual(connection.recv(3), b"GET")
            with Client(addresses + cluster.addresses) as reader, mock.patch("time.sleep", side_effect=AssertionError("a retry")):
                self.assertEqual(list(reader.feed(follow=False)), [])


class AsyncOutageTest(unittest.IsolatedAsyncioTestCase):
    """Each wait between attempts lasts until `resume` is set."""

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        cleanup = ExitStack()
        self.addCleanup(cleanup.close)
        self.cluster = MockCluster(cleanup)
        self.waiting, self.resume = asyncio.Semaphore(0), asyncio.Event()
        cleanup.enter_context(mock.patch("asyncio.sleep", self.sleep))
        cleanup.enter_context(mock.patch("time.sleep", side_effect=AssertionError("a worker thread sleeps")))
        self.client = AsyncClient(self.cluster.addresses, timeout=TIMEOUT_SECONDS)
        await self.pay(HEALTHY)
        self.cluster.is_shard_lost = True

    async def asyncTearDown(self) -> None:
        self.resume.set()
        await self.client.close()

    async def sleep(self, _seconds: float) -> None:
        self.waiting.release()
        await self.resume.wait()

    async def pay(self, id_: int = 1) -> None:
        (await self.client.create_transfers([Transfer(id=id_, amount=1)])).check()

    async def strand(self, *calls: Coroutine[Any, Any, Any]) -> list[asyncio.Task[Any]]:
        """Starts the calls, and returns when all wait to retry."""
        tasks = [asyncio.create_task(call) for call in calls]
        for _ in tasks:
            await asyncio.wait_for(self.waiting.acquire(), 60)
        return tasks

    async def test_waiting_calls_occupy_no_thread(self) -> None:
        async def read_statement() -> None:
            await anext(self.client.statement(1))

        async def read_pages() -> None:
            await anext(self.client.iter_account_statement(1))

        others: list[Callable[[], Coroutine[Any, Any, Any]]] = [
            lambda: self.client.lookup_accounts([1]),
            self.client.query_transfers,
            lambda: self.client.execute("lookup_loans"),
            lambda: self.client.lookup_loan(1),
            read_statement,
            read_pages,
        ]
        stranded = await self.strand(*[self.pay() for _ in range(_REQUESTS_MAX + 1)], *[start() for start in others])
        await self.pay(HEALTHY)
        self.assertFalse(any(task.done() for task in stranded))
        for task in stranded:
            task.cancel()
        await asyncio.wait(stranded)

    async def test_requests_that_many_nodes_hold_leave_threads_for_others(self) -> None:
        addresses, held_per_node, released = self.cluster.addresses * 6, 16, threading.Event()
        async with AsyncClient(addresses, timeout=TIMEOUT_SECONDS) as client:
            try:
                for _ in range(held_per_node * len(addresses)):
                    client._threads.get().submit(released.wait)
                (await asyncio.wait_for(client.create_transfers([Transfer(id=HEALTHY, amount=1)]), 60)).check()
            finally:
                released.set()

    async def test_call_that_is_cancelled_while_it_waits_is_not_retried(self) -> None:
        stranded = await self.strand(self.pay(), self.client.lookup_accounts([1]))
        for task in stranded:
            task.cancel()
        await asyncio.wait(stranded)
        self.resume.set()
        await self.client._batcher.get().wait_until_idle()
        self.assertEqual(self.cluster.visited, [0, 0])
        await self.pay(HEALTHY)
        self.assertEqual(self.cluster.healthy_visited, [0, 1])

    async def test_waiting_call_outlives_close(self) -> None:
        self.cluster.is_shard_lost = False
        # `close` waits only for calls that were queued for merging.
        self.client._client._transport.pause_merging(TIMEOUT_SECONDS)
        self.cluster.errors = [SHARD]
        (call,) = await self.strand(self.pay())
        await self.client.close()
        self.resume.set()
        await call

    async def test_call_after_close_fails(self) -> None:
        await self.client.close()
        with self.assertRaises(RuntimeError):
            await self.pay(HEALTHY)

    async def test_cancelled_idle_feed_disconnects(self) -> None:
        self.resume.set()
        reader = asyncio.ensure_future(anext(self.client.feed()))
        await asyncio.to_thread(self.cluster.feed_opened.wait, 10)
        reader.cancel()
        await asyncio.wait([reader])
        # The traceback of the cancellation refers to the feed.
        del reader
        self.assertTrue(await asyncio.to_thread(self.cluster.feed_closed.wait, 10))


if __name__ == "__main__":
    unittest.main()
