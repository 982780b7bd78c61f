"""The blocking client."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from types import TracebackType
from typing import Any, TypeAlias, TypeVar
from urllib.parse import quote, urlencode

from . import codec, models, typed
from ._commands import REQUEST_ID_COMMANDS
from .batching import ThreadBatcher
from .errors import RequestError, Unreachable
from .operations import Operations
from .outages import ShardStatus, status_changes
from .process import PerProcess
from .records import Account, Results, Transfer, pack_only
from .steps import Steps, Wait, iterate, run
from .submit import Submission, Submitter
from .transport import NETWORK_ERRORS, NEW_REQUEST_ID, RETRYABLE_STATUSES, Call, NodePicker, Request, Token, Transport, parse_json

T = TypeVar("T")
_Query: TypeAlias = tuple[str, dict[str, Any]]
"""The name and the fields of a command that returns records."""
_FeedItem: TypeAlias = ShardStatus | dict[str, Any]

_FEED_RECONNECT_SECONDS = 60.0


def event_of(change: dict[str, Any]) -> models.BusinessEvent | None:
    """What a change of the feed means for a payment or a loan, if anything."""
    return codec.decode(change["event"], models.BusinessEvent) if "event" in change else None


class Client(Operations):
    """A client for a Fen cluster. It can be shared between threads, and used after `fork`.

    `addresses` are the client addresses of one or more nodes as `host:port`, in a list or separated by commas. `certificates` is
    the directory written by `fen cluster issue`, with `authority.pem`, `client.pem` and `client.key`; without it the connection
    is not encrypted. `token` is a bearer token, or a function that returns the current token of one principal. It needs
    `certificates`, except on loopback. A call that gets no response within `timeout` seconds raises `Unreachable`.
    """

    def __init__(
        self,
        addresses: str | list[str],
        *,
        certificates: str | Path | None = None,
        token: Token | None = None,
        timeout: float = 30.0,
    ) -> None:
        self._transport = Transport(addresses, certificates, token, timeout)
        self._submitter = submitter = Submitter(self._transport)
        self._batcher = PerProcess(lambda: ThreadBatcher(submitter))

    def __enter__(self) -> Client:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> None:
        self.close()

    def close(self) -> None:
        """Closes the connections."""
        self._transport.close()

    # Accounts and transfers. Names and semantics follow TigerBeetle.

    def create_accounts(self, accounts: Sequence[Account]) -> Results:
        """Creates accounts and returns one result for each."""
        return run(self._submitter.finish(Submission("accounts", pack_only(Account, accounts), Call())))

    def create_transfers(self, transfers: Sequence[Transfer]) -> Results:
        """Posts transfers and returns one result for each. `Results.check` raises if any was rejected."""
        if not transfers:
            return Results()
        return self._batcher.get().submit(Submission("transfers", pack_only(Transfer, transfers), Call()))

    def lookup_accounts(self, ids: Sequence[int]) -> list[Account]:
        """Returns the accounts that exist."""
        return self._find(_lookup("lookup_accounts", ids), Account.of)

    def lookup_transfers(self, ids: Sequence[int]) -> list[Transfer]:
        """Returns the transfers that exist."""
        return self._find(_lookup("lookup_transfers", ids), Transfer.of)

    def get_account_transfers(self, account_id: int, **filter: Any) -> list[Transfer]:
        """Returns an account's transfers, oldest first unless `reversed=True`.

        Other filters: `limit` (default 100), `debits`, `credits`, `code`, `timestamp_min`, `timestamp_max`, `user_data_128`,
        `user_data_64` and `user_data_32`.
        """
        return self._find(_history("get_account_transfers", account_id, filter), Transfer.of)

    def get_account_balances(self, account_id: int, **filter: Any) -> list[dict[str, int]]:
        """Returns the balances after each transfer of an account with `HISTORY`. Filters as in `get_account_transfers`."""
        return self._find(_history("get_account_balances", account_id, filter), _balances)

    def query_accounts(self, **filter: Any) -> list[Account]:
        """Finds `limit` accounts by `ledger`, `code`, `user_data_128`, `_64`, `_32`, `timestamp_min` and `timestamp_max`."""
        return self._find(_query("query_accounts", filter), Account.of)

    def query_transfers(self, **filter: Any) -> list[Transfer]:
        """Finds transfers. Filters as in `query_accounts`."""
        return self._find(_query("query_transfers", filter), Transfer.of)

    # Untyped access. `Operations` has a typed method for each operation.

    def execute(self, op: str, **fields: Any) -> Any:
        """Runs any command of `fen exec`, such as `execute("repay", id=new_id(), loan_id=50, amount="due")`.

        `fen exec --help` lists the commands. Amounts are in minor units. A rejected event is a status in `results`, not an
        exception. A command that is not idempotent, such as `hold`, first obtains a request id, so that its retries apply
        it once.
        """
        return run(self._json(_command(op, fields), Call()))

    def statement(self, account_id: int, **options: Any) -> Iterator[dict[str, Any]]:
        """Iterates over an account's statement. Options: `from_` and `to` (dates), `by="value"`, `newest=True`."""
        yield from iterate(self._statement(account_id, options))

    def feed(
        self,
        position: str = "",
        *,
        follow: bool = True,
        on_shard_status: Callable[[int, bool], object] | None = None,
        **filter: Any,
    ) -> Iterator[dict[str, Any]]:
        """Iterates over the changes after `position`, and reconnects if the connection is lost.

        Store the `position` of the last change that you processed: a feed that resumes there misses nothing, but may repeat a
        change. With `follow=False` the iterator ends after the latest change. Filters: `ledger`, `code`, `product`.

        A feed that follows waits for an unavailable shard, and delivers the changes of the others. It calls
        `on_shard_status(shard, is_available)` once when such an outage begins, and once when it ends.
        """
        items: Iterator[_FeedItem] = iterate(self._feed(position, follow, filter, on_shard_status is not None))
        for item in items:
            if isinstance(item, dict):
                yield item
            elif on_shard_status is not None:
                on_shard_status(item.shard, item.is_available)

    def _read(self, invocation: typed.Invocation, model: type[T]) -> T:
        return run(typed.read(self._transport, invocation, model, Call()))

    def _write(self, invocation: typed.Invocation, model: type[T]) -> typed.WriteResult[T]:
        return run(typed.write(self._transport, invocation, model, Call()))

    def _paged(self, invocation: typed.Invocation, model: type, items: str) -> Iterator[Any]:
        return iterate(typed.paged(self._transport, invocation, model, items))

    def _find(self, query: _Query, read: Callable[[dict[str, Any]], T]) -> list[T]:
        # A subclass may override `execute`.
        op, fields = query
        return _found(self.execute(op, **fields), read)

    # These methods yield their waits, so that `AsyncClient` can use them too.

    def _json(self, request: Request, call: Call) -> Steps[Any]:
        return parse_json((yield from self._transport.send(request, call)))

    def _statement(self, account_id: int, options: dict[str, Any]) -> Iterator[Wait | dict[str, Any]]:
        query = {name.rstrip("_"): _text(value) for name, value in options.items()}
        while True:
            path = f"/v1/accounts/{quote(str(account_id))}/statement?{urlencode(query)}"
            page = yield from self._json(Request("GET", path), Call())
            yield from page["lines"]
            if not page.get("next"):
                return
            query["after"] = page["next"]

    def _feed(self, position: str, follow: bool, filter: dict[str, Any], reports_outages: bool) -> Iterator[Wait | _FeedItem]:
        headers = {"Fen-Feed-Errors": "true"} if follow and reports_outages else {}
        missing: list[int] = []
        self._transport.verify_preferred(Call())
        backoff, failing_since, failures, picker = 0.05, None, 0, NodePicker(self._transport)
        while True:
            query = {"from": position, "follow": _text(follow), **{name: _text(value) for name, value in filter.items()}}
            if picker.outage is None:
                picker = NodePicker(self._transport)
            try:
                for line in self._transport.lines("/v1/feed?" + urlencode(query), picker, headers):
                    backoff, failing_since = 0.05, None
                    if not line:
                        # Releases `AsyncClient`'s worker thread, which would otherwise outlive the cancellation of an idle feed.
                        yield Wait(0)
                        continue
                    entry = json.loads(line)
                    position = entry.get("position", position)
                    if "missing_shards" in entry:
                        yield from status_changes(missing, entry["missing_shards"])
                        missing = entry["missing_shards"]
                    elif "error" not in entry:  # After an error, the node aborts the stream.
                        yield entry
                if not follow:
                    return
            except (RequestError, json.JSONDecodeError, *NETWORK_ERRORS) as error:
                if isinstance(error, RequestError) and error.status not in RETRYABLE_STATUSES:
                    raise
                failing_since = failing_since or time.monotonic()
                failures += 1
                is_overdue = time.monotonic() - failing_since > self._transport.retry_seconds(_FEED_RECONNECT_SECONDS)
                if is_overdue and self._transport.has_tried_all_nodes(failures):
                    raise Unreachable(f"the feed cannot connect: {picker.outage or error}") from error
            yield Wait(max(backoff, picker.delay_min))
            backoff = min(backoff * 2, 1.0)


def _lookup(op: str, ids: Sequence[int]) -> _Query:
    if isinstance(ids, str | bytes):
        raise TypeError("ids must be a sequence of integers")
    return op, {"ids": [str(id_) for id_ in ids]}


def _history(op: str, account_id: int, filter: dict[str, Any]) -> _Query:
    return _query(op, {"account_id": str(account_id), "debits": True, "credits": True, **filter})


def _query(op: str, filter: dict[str, Any]) -> _Query:
    return op, {"filter": {"limit": 100, **filter}}


def _found(response: Any, read: Callable[[dict[str, Any]], T]) -> list[T]:
    return [read(found) for found in response["results"] if found is not None]


def _balances(fields: dict[str, Any]) -> dict[str, int]:
    return {name: int(value) for name, value in fields.items()}


def _command(op: str, fields: dict[str, Any]) -> Request:
    # A float is written with a point or an exponent, which a node rejects in an id or an amount.
    body = json.dumps({"op": op, **fields}, allow_nan=False).encode()
    return Request("POST", "/v1/commands", body, request_id=NEW_REQUEST_ID if op in REQUEST_ID_COMMANDS else None)


def _text(value: Any) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)
