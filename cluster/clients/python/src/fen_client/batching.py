"""Merges concurrent small calls into one request, for threads and for asyncio.

A call that finds no request in flight is sent at once. Otherwise it is queued, and the next request takes the whole queue.
Merging does not change a call's result: a merged request is attempted once, and after any failure each call is sent alone. A slow
request delays the queue by at most `QUEUE_DELAY_SECONDS`. A call that is cancelled while it is queued is never sent.
"""

from __future__ import annotations

import asyncio
import threading
from collections import deque
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

from .records import BATCH_MAX, RECORD_BYTES, Results
from .steps import Steps, run
from .submit import Submission, Submitter

QUEUE_DELAY_SECONDS = 0.05

Waiter = TypeVar("Waiter")


def _take(queue: deque[tuple[Submission, Waiter]]) -> list[tuple[Submission, Waiter]]:
    """Removes as many calls as fit in one request, and discards cancelled ones."""
    batch, size = [], 0
    while queue and size + len(queue[0][0].records) <= BATCH_MAX * RECORD_BYTES:
        entry = queue.popleft()
        if not entry[0].call.is_cancelled:
            batch.append(entry)
            size += len(entry[0].records)
    return batch


class _Waiter:
    __slots__ = ("is_done", "is_taken", "wake")

    def __init__(self) -> None:
        self.wake = threading.Event()
        self.is_taken = False
        self.is_done = False


class ThreadBatcher:
    """Has no thread of its own: the caller at the head of the queue sends the request."""

    def __init__(self, submitter: Submitter) -> None:
        self._submitter = submitter
        self._lock = threading.Lock()
        self._queue: deque[tuple[Submission, _Waiter]] = deque()
        self._sender: _Waiter | None = None
        """The caller whose request the queue is waiting for."""

    def submit(self, submission: Submission) -> Results:
        """Returns the results of one call."""
        if not self._submitter.may_merge(submission):
            return run(self._submitter.finish(submission))
        own = _Waiter()
        batch: list[tuple[Submission, _Waiter]] = []
        try:
            self._wait(submission, own, batch)
            if len(batch) == 1:
                return run(self._submitter.finish(submission))
            run(self._submitter.send_merged([queued for queued, _ in batch]))
        except BaseException:
            submission.call.is_cancelled = True
            raise
        finally:
            # Also after KeyboardInterrupt: the other callers then send their events alone.
            self._release(submission, own, batch)
        return run(self._submitter.finish(submission))

    def _wait(self, submission: Submission, own: _Waiter, batch: list[tuple[Submission, _Waiter]]) -> None:
        """Returns when another thread has attempted this call, or with the calls that this thread must send in `batch`."""
        with self._lock:
            self._queue.append((submission, own))
        slow_sender = None
        while not own.is_done:
            with self._lock:
                sender = self._sender
                if not own.is_taken and self._queue[0][1] is own and sender in (None, slow_sender):
                    self._sender = own
                    batch.extend(_take(self._queue))
                    for _, waiter in batch:
                        waiter.is_taken = True
                    return
            if own.wake.wait(None if own.is_taken else QUEUE_DELAY_SECONDS):
                own.wake.clear()
            else:
                slow_sender = sender

    def _release(self, submission: Submission, own: _Waiter, batch: list[tuple[Submission, _Waiter]]) -> None:
        with self._lock:
            if not own.is_taken and (submission, own) in self._queue:
                self._queue.remove((submission, own))
            for _, waiter in batch:
                waiter.is_done = True
                waiter.wake.set()
            if self._sender is own:
                self._sender = None
            if self._sender is None and self._queue:
                self._queue[0][1].wake.set()


class AsyncBatcher:
    """For one event loop. `offload` runs a call's attempts in worker threads."""

    def __init__(self, submitter: Submitter, offload: Callable[[Steps[Any]], Awaitable[Any]]) -> None:
        self._submitter = submitter
        self._offload = offload
        self._queue: deque[tuple[Submission, asyncio.Future[Results]]] = deque()
        self._dispatcher: asyncio.Task[None] | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    async def submit(self, submission: Submission) -> Results:
        """Returns the results of one call."""
        results: Results
        try:
            if submission.kind == "transfers" and self._submitter.may_merge(submission):
                future: asyncio.Future[Results] = asyncio.get_running_loop().create_future()
                self._queue.append((submission, future))
                if self._dispatcher is None or self._dispatcher.done():
                    self._dispatcher = self._spawn(self._drain())
                results = await future
            else:
                results = await self._offload(self._submitter.finish(submission))
        except asyncio.CancelledError:
            submission.call.is_cancelled = True
            raise
        return results

    async def wait_until_idle(self) -> None:
        """Waits for the calls that were queued."""
        while pending := [task for task in self._tasks if not task.done()]:
            await asyncio.wait(pending)

    def _spawn(self, work: Any) -> asyncio.Task[None]:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def _drain(self) -> None:
        while self._queue:
            # A cancelled future is visible here before its caller has run.
            batch = [(submission, future) for submission, future in _take(self._queue) if not future.done()]
            if batch:
                await asyncio.wait([self._spawn(self._send(batch))], timeout=QUEUE_DELAY_SECONDS)

    async def _send(self, batch: list[tuple[Submission, asyncio.Future[Results]]]) -> None:
        if len(batch) == 1:
            await self._finish(*batch[0])
            return
        try:
            await self._offload(self._submitter.send_merged([submission for submission, _ in batch]))
        finally:
            for submission, future in batch:
                if submission.results is None or submission.call.was_retried:
                    self._spawn(self._finish(submission, future))
                elif not future.done():
                    future.set_result(submission.results)

    async def _finish(self, submission: Submission, future: asyncio.Future[Results]) -> None:
        try:
            results = await self._offload(self._submitter.finish(submission))
        except Exception as error:
            if not future.done():
                future.set_exception(error)
        else:
            if not future.done():
                future.set_result(results)
