"""Runs the generated methods: builds the request, reports rejections and pending approvals, and follows pages."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any, Generic, Literal, NoReturn, TypeAlias, TypeVar
from urllib.parse import quote, urlencode

from .codec import decode, encode
from .errors import UNKNOWN_OUTCOME_SUFFIX, FenError, Refused, RequestError, Unreachable
from .steps import Steps
from .transport import NEW_REQUEST_ID, Call, Request, Transport, parse_json

T = TypeVar("T")


@dataclass(frozen=True)
class Applied(Generic[T]):
    """The write is in the ledger, through this call or an earlier one with the same id."""

    value: T

    def check(self) -> T:
        """Returns `value`."""
        return self.value


@dataclass(frozen=True)
class PendingApproval:
    """Nothing was applied yet: a second person must call `approve_proposal` with `proposal_id`."""

    proposal_id: int
    message: str

    def check(self) -> NoReturn:
        """Raises `RequestError`, for callers that do not expect to need approval."""
        raise RequestError(403, "", self.message, code="awaiting_approval", proposal_id=self.proposal_id)


WriteResult: TypeAlias = Applied[T] | PendingApproval
"""The result of a write. A rejection is not a result: it raises `Refused`."""


@dataclass(frozen=True)
class Route:
    """How an operation is sent, and how its response is read."""

    method: str
    path: str
    """Has `{}` for each path argument."""
    result: Literal["body", "first", "list", "bytes"] = "body"
    """`first` and `list` refer to the response's `results`."""
    statuses: tuple[str, ...] = ()
    """The fields of each result that hold a status."""
    success: tuple[str, ...] = ()
    """Every other status is a rejection."""
    is_idempotent: bool = True
    is_event: bool = False
    """Whether the request is sent as the only element of `events`."""


@dataclass(frozen=True)
class Invocation:
    """The arguments of one call. The fields of `request` go in the query if the method is GET or there is `content`."""

    route: Route
    arguments: tuple[int | str, ...] = ()
    request: Any = None
    reason: str | None = None
    content: bytes | None = None


def read(transport: Transport, invocation: Invocation, model: type[T], call: Call) -> Steps[T]:
    """Returns the result, or raises."""
    route, fields = invocation.route, _fields(invocation)
    request = _request(invocation, {"events": [fields]} if route.is_event else fields)
    if not route.is_idempotent:
        request = request._replace(request_id=NEW_REQUEST_ID)
    yield from transport.make_contact(call)
    call.was_retried = False
    try:
        result: T = _result(route, (yield from transport.send(request, call)), model)
    except (Refused, RequestError) as error:
        is_pending = isinstance(error, RequestError) and error.proposal_id is not None
        if call.was_retried and not route.is_idempotent and not is_pending:
            # The suffix recommends a retry, which is not safe here.
            reason = str(error).removesuffix(UNKNOWN_OUTCOME_SUFFIX)
            raise Unreachable(f"the outcome is unknown: a response was lost, and the retry was rejected: {reason}") from error
        raise
    return result


def write(transport: Transport, invocation: Invocation, model: type[T], call: Call) -> Steps[WriteResult[T]]:
    """Like `read`, but a request that waits for approval is a result."""
    try:
        return Applied((yield from read(transport, invocation, model, call)))
    except RequestError as error:
        if error.proposal_id is None:
            raise
        return PendingApproval(error.proposal_id, error.reason)


def paged(transport: Transport, invocation: Invocation, model: type, items: str) -> Iterator[Any]:
    """Iterates over the field `items` of every page. Also yields each `Wait`."""
    while True:
        page: Any = yield from read(transport, invocation, model, Call())
        if faults := getattr(page, "faults", None):
            raise FenError(f"part of the history cannot be read: {'; '.join(faults)}")
        yield from getattr(page, items)
        if not page.next:
            return
        invocation = replace(invocation, request=replace(invocation.request, after=page.next))


def _fields(invocation: Invocation) -> dict[str, Any]:
    return {} if invocation.request is None else encode(invocation.request, type(invocation.request), "")


def _request(invocation: Invocation, fields: dict[str, Any]) -> Request:
    method, reason = invocation.route.method, encode(invocation.reason, str | None, "reason")
    segments = [encode(one, str if isinstance(one, str) else int, "id") for one in invocation.arguments]
    path = invocation.route.path.format(*[quote(str(segment), safe="") for segment in segments])
    if reason and not (reason.isascii() and reason.isprintable()):
        reason = "UTF-8''" + quote(reason, safe="")
    if method == "POST" and invocation.content is None:
        return Request(method, path, json.dumps(fields).encode(), reason=reason)
    query = urlencode({name: _query_value(value) for name, value in fields.items()}, quote_via=quote)
    return Request(method, f"{path}?{query}" if query else path, invocation.content, "application/octet-stream", reason=reason)


def _query_value(value: Any) -> str:
    if isinstance(value, list):
        return ",".join(map(_query_value, value))
    return str(value).lower() if isinstance(value, bool) else str(value)


def _result(route: Route, body: bytes, model: type) -> Any:
    if route.result == "bytes":
        return body
    response = parse_json(body)
    try:
        if route.result == "body":
            return decode(response, model)
        results = response["results"]
        statuses = [(index, result.get(field)) for index, result in enumerate(results) for field in route.statuses]
        if refusals := [(index, status) for index, status in statuses if status is not None and status not in route.success]:
            raise Refused(refusals)
        return decode(results[0] if route.result == "first" else results, model)
    except (LookupError, TypeError, ValueError, AttributeError, ArithmeticError) as error:
        raise FenError(f"{route.path}: cannot read the response: {error!r}") from error
