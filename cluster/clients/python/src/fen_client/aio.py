"""The client for asyncio."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import Any, TypeVar

from . import typed
from .async_operations import AsyncOperations
from .batching import AsyncBatcher
from .client import Client, _balances, _command, _FeedItem, _found, _history, _lookup, _Query, _query
from .process import PerProcess
from .records import Account, Results, Transfer, pack_only
from .steps import Steps, Wait, advance, next_item
from .submit import Submission
from .transport import Call, Token

T = TypeVar("T")

_REQUESTS_MAX = 256
"""The maximum number of requests in flight. Each occupies a worker thread; a call that waits to retry does not."""
_REQUESTS_PER_NODE = 32
"""Raises that limit for many nodes. Retries visit every node, and each holds up to 16 requests for a lost shard."""


class AsyncClient(AsyncOperations):
    """The asynchronous form of `Client`, for use by one event loop.

    A cancelled call is not sent or retried any more. Events that were already sent may still be applied.
    """

    def __init__(
        self,
        addresses: str | list[str],
        *,
        certificates: str | Path | None = None,
        token: Token | None = None,
        timeout: float = 30.0,
    ) -> None:
        self._client = Client(addresses, certificates=certificates, token=token, timeout=timeout)
        workers = max(_REQUESTS_MAX, _REQUESTS_PER_NODE * len(self._client._transport._addresses))
        self._threads = PerProcess(lambda: ThreadPoolExecutor(max_workers=workers, thread_name_prefix="fen-client"))
        self._batcher = PerProcess(lambda: AsyncBatcher(self._client._submitter, self._offload))
        self._is_closed = False

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        await self.close()

    async def close(self) -> None:
        """Waits for queued transfers, then closes the connections."""
        await self._batcher.get().wait_until_idle()
        self._client.close()
        self._is_closed = True
        self._threads.get().shutdown(wait=False)

    async def create_accounts(self, accounts: Sequence[Account]) -> Results:
        """See `Client.create_accounts`."""
        return await self._batcher.get().submit(Submission("accounts", pack_only(Account, accounts), Call()))

    async def create_transfers(self, transfers: Sequence[Transfer]) -> Results:
        """See `Client.create_transfers`."""
        if not transfers:
            return Results()
        return await self._batcher.get().submit(Submission("transfers", pack_only(Transfer, transfers), Call()))

    async def lookup_accounts(self, ids: Sequence[int]) -> list[Account]:
        """See `Client.lookup_accounts`."""
        return await self._find(_lookup("lookup_accounts", ids), Account.of)

    async def lookup_transfers(self, ids: Sequence[int]) -> list[Transfer]:
        """See `Client.lookup_transfers`."""
        return await self._find(_lookup("lookup_transfers", ids), Transfer.of)

    async def get_account_transfers(self, account_id: int, **filter: Any) -> list[Transfer]:
        """See `Client.get_account_transfers`."""
        return await self._find(_history("get_account_transfers", account_id, filter), Transfer.of)

    async def get_account_balances(self, account_id: int, **filter: Any) -> list[dict[str, int]]:
        """See `Client.get_account_balances`."""
        return await self._find(_history("get_account_balances", account_id, filter), _balances)

    async def query_accounts(self, **filter: Any) -> list[Account]:
        """See `Client.query_accounts`."""
        return await self._find(_query("query_accounts", filter), Account.of)

    async def query_transfers(self, **filter: Any) -> list[Transfer]:
        """See `Client.query_transfers`."""
        return await self._find(_query("query_transfers", filter), Transfer.of)

    async def execute(self, op: str, **fields: Any) -> Any:
        """See `Client.execute`."""
        return await self._cancellable(partial(self._client._json, _command(op, fields)))

    async def statement(self, account_id: int, **options: Any) -> AsyncIterator[dict[str, Any]]:
        """See `Client.statement`."""
        async for line in self._each(self._client._statement(account_id, options)):
            yield line

    async def feed(
        self,
        position: str = "",
        *,
        follow: bool = True,
        on_shard_status: Callable[[int, bool], object] | None = None,
        **filter: Any,
    ) -> AsyncIterator[dict[str, Any]]:
        """See `Client.feed`. `on_shard_status` runs in the event loop, and may be a coroutine function."""
        items: AsyncIterator[_FeedItem] = self._each(self._client._feed(position, follow, filter, on_shard_status is not None))
        async for item in items:
            if isinstance(item, dict):
                yield item
            elif on_shard_status is not None and inspect.isawaitable(result := on_shard_status(item.shard, item.is_available)):
                await result

    async def _read(self, invocation: typed.Invocation, model: type[T]) -> T:
        return await self._cancellable(lambda call: typed.read(self._client._transport, invocation, model, call))

    async def _write(self, invocation: typed.Invocation, model: type[T]) -> typed.WriteResult[T]:
        return await self._cancellable(lambda call: typed.write(self._client._transport, invocation, model, call))

    def _paged(self, invocation: typed.Invocation, model: type, items: str) -> AsyncIterator[Any]:
        return self._each(typed.paged(self._client._transport, invocation, model, items))

    async def _find(self, query: _Query, read: Callable[[dict[str, Any]], T]) -> list[T]:
        def find(call: Call) -> Steps[list[T]]:
            return _found((yield from self._client._json(_command(*query), call)), read)

        return await self._cancellable(find)

    async def _cancellable(self, start: Callable[[Call], Steps[T]]) -> T:
        call = Call()
        try:
            return await self._offload(start(call))
        except asyncio.CancelledError:
            call.is_cancelled = True
            raise

    async def _offload(self, steps: Steps[T]) -> T:
        """Runs each attempt in a worker thread, and waits between attempts in the event loop."""
        threads: ThreadPoolExecutor | None = self._threads.get()
        while True:
            step: Wait | T = await asyncio.get_running_loop().run_in_executor(threads, lambda: advance(steps))
            if not isinstance(step, Wait):
                return step
            try:
                await asyncio.sleep(step.seconds)
            except asyncio.CancelledError:
                steps.close()
                raise
            if self._is_closed:
                # A call that outlives `close` continues in the loop's default executor. A new call raises `RuntimeError`.
                threads = None

    async def _each(self, items: Iterator[Wait | T]) -> AsyncIterator[T]:
        while (item := await self._offload(next_item(items))) is not None:
            yield item
