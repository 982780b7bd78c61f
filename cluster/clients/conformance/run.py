#!/usr/bin/env python3
"""The conformance suite of the five clients.

The rule: batching, splitting and retrying are invisible. Each call gets the result that it would have got alone, and input that
is not exactly representable is rejected. All clients run each check at the same time, against the same cluster.
"""

from __future__ import annotations

import argparse
import asyncio
import secrets
import signal
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable, Collection
from contextlib import AsyncExitStack, ExitStack
from dataclasses import dataclass
from pathlib import Path

import checks
import drivers
import libraries
import typed_checks
import untyped_checks
from drivers import Driver
from nodes import Cluster, SecureNode
from proxy import Proxy
from random_calls import Workload
from scenario import Event

SHORT_TIMEOUT_SECONDS = 1
NODE_TIMEOUT_SECONDS = 10
"""A node's default timeout. A client that ignores its own timeout cannot return sooner."""


@dataclass
class Subject:
    """A client under test, and its connection to the cluster."""

    proxy: Proxy
    driver: Driver


class Suite:
    """Runs the checks and counts failures."""

    def __init__(self, cluster: Cluster, subjects: list[Subject], seed: int) -> None:
        self.cluster, self.subjects, self.seed = cluster, subjects, seed
        self.passed = self.failed = 0

    async def check(self, title: str, run: Callable[[Subject], Awaitable[object]], excluding: Collection[str] = ()) -> None:
        """Runs one check for all clients that it applies to."""
        subjects, started = [subject for subject in self.subjects if subject.driver.name not in excluding], time.monotonic()
        ends = await asyncio.gather(*map(run, subjects), return_exceptions=True)
        failures = [(one.driver.name, end) for one, end in zip(subjects, ends, strict=True) if isinstance(end, BaseException)]
        print(
            f"    {title}: {len(subjects) - len(failures)} of {len(subjects)} in {time.monotonic() - started:.1f} s", flush=True
        )
        for name, error in failures:
            print(f"        FAILED {name}: {type(error).__name__}: {str(error)[:400]}", flush=True)
        self.passed, self.failed = self.passed + len(subjects) - len(failures), self.failed + len(failures)
        for subject in subjects:
            subject.proxy.restore()

    async def without_faults(self) -> None:
        """Random calls have exactly the expected statuses, and are in fact merged."""
        terms = await asyncio.to_thread(self.cluster.terms)
        workload = await asyncio.to_thread(Workload, self.cluster, f"{self.seed}/quiet")

        async def run(subject: Subject) -> None:
            callers = await asyncio.to_thread(workload.prepare)
            if retried := await workload.run(subject.driver, callers):
                assert await asyncio.to_thread(self.cluster.terms) != terms, f"without an election, {retried[0]}"
            await asyncio.to_thread(workload.compare_state, callers)

        # The proxy cannot read HTTP/2 headers.
        await self.check("concurrent calls are merged", lambda s: checks.merged_calls(self.cluster, s.driver, s.proxy), ["rust"])
        await self.check("random calls", run)

    async def with_cuts_and_cancellation(self) -> None:
        """Random calls while responses are lost and some calls are cancelled."""
        workload = await asyncio.to_thread(Workload, self.cluster, f"{self.seed}/cuts")

        async def run(subject: Subject) -> None:
            callers = await asyncio.to_thread(workload.prepare)
            # A new client, because a failed merged request turns merging off for some seconds.
            await subject.driver.connect(subject.proxy.addresses)
            await subject.driver.first_call("accounts", callers[0][0].accounts)
            subject.proxy.cut_probability = 0.1
            await workload.run(subject.driver, callers, cancel_probability=0.15)
            await asyncio.to_thread(workload.compare_state, callers)

        await self.check("random calls, cut connections and cancellation", run)

    async def with_a_killed_leader(self) -> None:
        """Random calls while the leader of a shard, which is also the clients' first address, is killed."""
        workload = await asyncio.to_thread(Workload, self.cluster, f"{self.seed}/kill")
        victim = await asyncio.to_thread(self.cluster.leader, 1 + self.seed % 2)
        ready = {subject.driver.name: asyncio.Event() for subject in self.subjects}
        halfway = asyncio.Event()

        async def reach_halfway() -> None:
            halfway.set()

        async def run(subject: Subject) -> None:
            try:
                callers, addresses = await asyncio.to_thread(workload.prepare), self.cluster.addresses
                # Every other client starts at a surviving node, which then retries on its behalf.
                first = victim - self.subjects.index(subject) % 2
                await subject.driver.connect(addresses[first:] + addresses[:first])
                await subject.driver.first_call("accounts", callers[0][0].accounts)
                ready[subject.driver.name].set()
                await asyncio.gather(*[event.wait() for event in ready.values()])
                await workload.run(subject.driver, callers, halfway=reach_halfway)
            finally:
                ready[subject.driver.name].set()
                halfway.set()
            await asyncio.to_thread(workload.compare_state, callers)

        checking = asyncio.create_task(self.check("random calls, killed leader", run))
        await halfway.wait()
        self.cluster.kill(victim)
        self.cluster.start(victim)
        await checking

    async def with_a_lost_shard(self) -> None:
        """Calls to shard 1, which has no quorum, time out. Random calls to shard 2 succeed while such calls wait."""
        workload = await asyncio.to_thread(Workload, self.cluster, f"{self.seed}/lost", 2)
        callers = {subject.driver.name: await asyncio.to_thread(workload.prepare) for subject in self.subjects}
        stranded = await checks.new_caller(self.cluster, 1)
        shards = await asyncio.to_thread(self.cluster.shards)
        victims = sorted(shards[1]["voters"], key=lambda node: node in shards[2]["voters"])[:2]
        for node in victims:
            self.cluster.kill(node)
        survivors = [address for node, address in enumerate(self.cluster.addresses, 1) if node not in victims]
        # Waits until shard 2 has a leader again.
        await asyncio.to_thread(self.cluster.submit, "accounts", [stranded.accounts[-1]])

        async def run(subject: Subject) -> None:
            driver, own = subject.driver, callers[subject.driver.name]

            def strand() -> list[asyncio.Task[drivers.Outcome]]:
                return [asyncio.create_task(driver.call("transfers", [stranded.pay()])) for _ in range(4)]

            await driver.connect(survivors, SHORT_TIMEOUT_SECONDS)
            await driver.first_call("accounts", own[0][0].accounts[:1])
            outcomes = await asyncio.gather(*strand())
            assert {outcome.kind for outcome in outcomes} == {"unreachable"}, outcomes
            assert all(one.seconds < NODE_TIMEOUT_SECONDS for one in outcomes), f"a call outlasted its timeout: {outcomes}"

            # With this timeout, a call that waits for a stranded one never returns.
            await driver.connect(self.cluster.addresses, 3600)
            await driver.first_call("accounts", own[0][0].accounts[:1])
            waiting = strand()
            try:
                await workload.run(driver, own)
                assert all(call.result().kind == "unreachable" for call in waiting if call.done()), waiting
            finally:
                for call in waiting:
                    call.cancel()

        await self.check("random calls, lost shard", run)

    async def run(self, node: SecureNode) -> None:
        """Runs all checks. The last one leaves the cluster without a shard."""
        cluster, lock = self.cluster, asyncio.Lock()
        await self.check("first response", lambda s: s.driver.first_call("transfers", [Event(0)]))
        await self.without_faults()
        await self.check("long lists", lambda s: checks.long_lists(cluster, s.driver, splits=s.driver.name != "rust"))
        # Rust's types admit no inexact input.
        await self.check("inexact input", lambda s: checks.inexact_input(s.driver), ["rust"])
        await self.check("fork", lambda s: checks.forked_workers(cluster, s.driver), set(drivers.NAMES) - {"python"})
        await self.check("lost response to a chain", lambda s: checks.lost_response_to_a_chain(cluster, s.driver, s.proxy))
        # A blocking Python call has no cancellation.
        await self.check("cancelled calls", lambda s: checks.cancelled_calls(cluster, s.driver, s.proxy), ["python"])
        await self.check("loan ids", lambda s: typed_checks.loan_ids(s.driver), ["rust"])
        await self.check("UUIDs", lambda s: typed_checks.uuids(s.driver), ["rust"])
        await self.check("typed payments", lambda s: typed_checks.payments(cluster, s.driver), ["rust"])
        await self.check("new customers", lambda s: typed_checks.new_customers(cluster, s.driver), ["rust"])
        await self.check("omitted amounts", lambda s: typed_checks.omitted_amounts(cluster, s.driver), ["rust"])
        await self.check("interrupted feed", lambda s: checks.interrupted_feed(cluster, s.driver, s.proxy))
        await self.check("shard status in the feed", lambda s: checks.feed_shard_status(s.driver), ["rust"])
        await self.check("approval requests", lambda s: checks.approvals(node, s.driver, lock))
        await self.check("pending approval", lambda s: typed_checks.pending_approval(node, s.driver), ["rust"])
        await self.check("unusual responses", lambda s: typed_checks.unusual_responses(s.driver), ["rust"])
        await self.check("error causes", lambda s: typed_checks.error_causes(s.driver), ["rust"])
        await self.check("retried untyped settings", lambda s: untyped_checks.retried_settings(cluster, s.driver), ["rust"])
        await self.check("request ids of untyped commands", lambda s: untyped_checks.request_ids(s.driver), ["rust"])
        await self.check("closed TLS handshake", lambda s: checks.closed_handshake(node, s.driver))
        await self.check("unreachable leader", lambda s: checks.unreachable_leader(s.driver), ["rust"])
        await self.check("adjacent frozen nodes", lambda s: checks.adjacent_frozen_nodes(s.driver), ["rust"])
        await self.with_cuts_and_cancellation()
        await self.with_a_killed_leader()
        await self.with_a_lost_shard()


async def run_suite(options: argparse.Namespace, work: Path, servers: ExitStack) -> int:
    """Returns the number of failures."""
    fen, built = options.fen.resolve(), options.built or work
    if options.built is None:
        libraries.install(work, [language for language in libraries.LANGUAGES if language in " ".join(options.clients)])
    node = await asyncio.to_thread(servers.enter_context, SecureNode(fen, work / "secure").running())
    cluster = await asyncio.to_thread(servers.enter_context, Cluster(fen, work / "cluster").running())
    async with AsyncExitStack() as stack:
        subjects = []
        for name in options.clients:
            proxy = await stack.enter_async_context(Proxy(f"{options.seed}/{name}").serving(cluster.addresses))
            driver = Driver(name, drivers.command(name, built, options.rust_driver))
            subjects.append(Subject(proxy, await stack.enter_async_context(driver.running(proxy.addresses))))
        suite = Suite(cluster, subjects, options.seed)
        await suite.run(node)
    print(f"{suite.passed} passed, {suite.failed} failed; repeat with --seed {options.seed}")
    return suite.failed


def main() -> int:
    """Exits with 1 if a check fails."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("fen", type=Path, help="the program that runs the nodes")
    parser.add_argument("--seed", type=int, default=secrets.randbelow(1 << 32))
    parser.add_argument("--clients", nargs="+", choices=drivers.NAMES, default=drivers.NAMES)
    parser.add_argument("--built", type=Path, help="a directory in which `libraries.install` has already run")
    parser.add_argument("--rust-driver", type=Path, help="the built example conformance_driver of fen-api")
    options = parser.parse_args()
    print(f"conformance suite, seed {options.seed}", flush=True)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory() as work, ExitStack() as servers:
        return 1 if asyncio.run(run_suite(options, Path(work), servers)) else 0


if __name__ == "__main__":
    sys.exit(main())
