"""HTTP requests to a cluster: failover between nodes, leader hints, and retries until the timeout.

Retries are safe because each event's id is an idempotency key: an event that was already applied returns `exists`.
A change to customer records obtains a `Fen-Request-Id` from a node instead, and sends it with every further attempt.
"""

from __future__ import annotations

import http.client
import json
import math
import os
import queue
import re
import selectors
import ssl
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from dataclasses import dataclass, field, fields
from pathlib import Path
from typing import Any, NamedTuple

from .codec import encode
from .errors import UNKNOWN_OUTCOME_SUFFIX, FenError, RequestError, Unreachable
from .models import ErrorCause, ErrorCode
from .process import PerProcess
from .steps import Steps, Wait

ATTEMPT_SECONDS = 12.0
"""The timeout of one attempt. It exceeds a node's own default timeout."""
MERGED_SECONDS = 2.0
"""The timeout of a merged request if one of several shards could be down. At most a third of the client's timeout."""
NODE_TIMEOUT_SHARE = 0.95
"""The node's share of an attempt's timeout. It may report an unavailable shard only then, which must arrive in time."""
OUTAGE_MERGE_PAUSE_SECONDS = 15.0
"""How long calls are not merged after a shard was reported as unavailable. A merged request would wait for that shard with all
its calls. The next attempt repeats the report sooner than this, so merging resumes only after the outage."""
CONNECT_SECONDS = 2.0
PROBE_SECONDS = 2.0
"""A node that has not responded for this long is probed, to tell a busy node from a hung one."""
PROBE_STAGGER_SECONDS = 0.1
"""The delay between the probes of successive nodes, in the search for one that responds."""
HINT_SECONDS = 5.0
"""The interval between two probes of a node that `Fen-Leader` names."""
SILENCE_SECONDS = 8.0
"""The read timeout of a feed, which sends a heartbeat every two seconds."""
FIRST_CONTACT_SECONDS = 5.0
"""The timeout until a node has responded once. Before that, a wrong address or certificate is the likely cause."""
FIRST_CONTACT_ATTEMPTS = 3
"""That timeout applies only after this many attempts, because a process that starts on a busy machine can use it up alone."""
BACKOFF_FIRST_SECONDS = 0.005
BACKOFF_MAX_SECONDS = 0.2
OUTAGE_BACKOFF_FIRST_SECONDS = 0.25
OUTAGE_BACKOFF_MAX_SECONDS = 2.0
SHORT_ATTEMPT_SECONDS = 1.0
"""An attempt with less time can time out on a healthy shard, which the node then reports as unavailable."""
TIMER_SLACK_SECONDS = 0.002
"""An event loop's timer can fire this early, so a call with less time left has reached its deadline."""
RETRYABLE_STATUSES = (429, 500, 502, 503, 504)
"""A node sends only 429 and 503. The others come from a proxy, and leave the outcome unknown."""
CUSTOMER_CHANGE_PATH = re.compile(r"/v1/customers/(?!search$).+|/v1/transfers/[^/]+/description")
NEW_REQUEST_ID = "new"
REQUEST_ID_STATUS = 428
"""The response to `NEW_REQUEST_ID`, which has an id."""
NETWORK_ERRORS = (OSError, http.client.HTTPException)
TLS_CLOSED = (ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError)
"""The peer closed the connection. It may have rejected the certificate, or it may be stopping or overloaded."""
LOOPBACK_ADDRESS = re.compile(r"(localhost|\[::1\]|127(\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}):[0-9]+")

Token = str | Callable[[], str]


class Request(NamedTuple):
    """An HTTP request."""

    method: str
    path: str
    body: bytes | None = None
    content_type: str = "application/json"
    is_merged: bool = False
    reason: str | None = None
    """The value of `Fen-Reason`."""
    request_id: str | None = None
    """The value of `Fen-Request-Id`."""


@dataclass(slots=True)
class Call:
    """The state of one call across its attempts."""

    started: float = field(default_factory=lambda: time.monotonic())
    timeout: float = math.inf
    """Applies if it is shorter than the client's timeout."""
    is_cancelled: bool = False
    """No attempt starts once this is set."""
    was_retried: bool = False
    """Whether an earlier attempt, by the client or by the node, may have applied the request."""


class NodePicker:
    """Chooses the node for each attempt of one request.

    A failure normally moves the client's preferred node. `shard_unavailable` does not: the node is alive, and the next one may
    not be. The node could be partitioned, though, so this request alone tries the others in turn.
    """

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._address = transport.preferred
        self._outage_backoff = OUTAGE_BACKOFF_FIRST_SECONDS
        self._only_node_tried: str | None = None
        """The first node that reported the outage, until another one is tried."""
        self.outage: str | None = None
        """The message of the last `shard_unavailable`, which names the shard."""
        self.last_error: str | None = None
        """The error of the last attempt, with the last reason that a node gave."""
        self._last_rejection: str | None = None
        self.is_attempt_short = False
        """Whether the attempt has too little time to replace `outage`."""
        self.delay_min = 0.0
        """The minimum wait before the next attempt, in seconds."""

    def start_attempt(self) -> str:
        """Returns the node's address."""
        self.delay_min = 0.0
        if self._address != self._only_node_tried:
            self._only_node_tried = None
        return self._address

    def rejected(self, rejection: RequestError) -> None:
        """Records a response with a retryable status."""
        self.last_error = self._last_rejection = f"{self._address}: {rejection.reason}"
        if rejection.code == ErrorCode.SHARD_UNAVAILABLE:
            if self.outage is None:
                self._only_node_tried = self._address
            if self.outage is None or not self.is_attempt_short:
                self.outage = f"{self._address}: {rejection.reason}"
            self.delay_min = self._outage_backoff
            self._outage_backoff = min(self._outage_backoff * 2, OUTAGE_BACKOFF_MAX_SECONDS)
        if rejection.status != 429:
            self.failed(is_unreachable=False)

    def record_network_error(self, message: str) -> None:
        """Keeps a node's earlier reason, because an attempt without a response does not explain the failure."""
        self.last_error = f"{self._last_rejection} (a later attempt failed: {message})" if self._last_rejection else message

    def failed(self, *, is_unreachable: bool) -> None:
        """Moves on to the next node."""
        if self.outage is None or is_unreachable:
            self._transport.fail_over(self._address)
        if self.outage is None and is_unreachable:
            # A probe may have found a node beyond the next one.
            self._address = self._transport.preferred
        else:
            self._address = self._transport.node_after(self._address)

    def succeeded(self) -> None:
        """Prefers a node that reaches the shard which an earlier one did not."""
        if self.outage is not None:
            self._transport.preferred = self._address
        self.outage = self._only_node_tried = None

    def end(self) -> None:
        """Fails over if there was no time to try another node. Short calls would otherwise never leave a partitioned node."""
        if self._only_node_tried is not None:
            self._transport.fail_over(self._only_node_tried)


class Transport:
    """Thread-safe and fork-safe. Each request in flight has its own connection."""

    def __init__(
        self,
        addresses: str | list[str],
        certificates: str | Path | None,
        token: Token | None,
        timeout: float,
    ) -> None:
        listed = addresses.split(",") if isinstance(addresses, str) else addresses
        self._addresses = [address.strip() for address in listed if address.strip()]
        if not self._addresses:
            raise ValueError("at least one node address is required, as host:port")
        self._tls = None if certificates is None else _tls_context(Path(certificates))
        self._token = token
        if address := next(filter(self._would_expose_token, self._addresses), None):
            raise ValueError(f"{address}: a token needs TLS, except on loopback: specify the certificates")
        self._timeout = timeout
        self.preferred = self._addresses[0]
        self._idle: PerProcess[dict[str, deque[http.client.HTTPConnection]]] = PerProcess(dict)
        self._accepts_merged: dict[str, str | None] = {}
        """Each node's last `Fen-Accepts-Merged`, which is the number of shards."""
        self._next_probe: dict[str, float] = {}
        self._responded_at: dict[str, float] = {}
        """The time of each node's last response. A preferred node without an entry is probed before a call is sent to it."""
        self._probes: PerProcess[dict[str, Future[bool]]] = PerProcess(dict)
        """The last probe of each node."""
        self._merging_paused_until = 0.0
        self._pause_lock = PerProcess(threading.Lock)
        self._has_responded = False
        self._last_error = "no request was sent"

    def close(self) -> None:
        """Closes idle connections."""
        for address in list(self._idle.get()):
            while connection := self._take_idle(address):
                connection.close()

    def send(self, request: Request, call: Call) -> Steps[bytes]:
        """Returns the response body, retrying until the timeout."""
        self.verify_preferred(call)
        if request.method == "POST" and CUSTOMER_CHANGE_PATH.fullmatch(request.path):
            request = request._replace(request_id=NEW_REQUEST_ID)
        picker = NodePicker(self)
        try:
            return (yield from self._retry(request, call, picker))
        finally:
            picker.end()

    def _retry(self, request: Request, call: Call, picker: NodePicker) -> Steps[bytes]:
        backoff, attempts = BACKOFF_FIRST_SECONDS, 0
        while not call.is_cancelled:
            attempts += 1
            timeout = min(call.timeout, self.retry_seconds(self._timeout) if attempts > FIRST_CONTACT_ATTEMPTS else self._timeout)
            deadline = call.started + timeout
            if _has_passed(deadline):
                raise Unreachable(f"no response within {timeout:g} s; {picker.outage or picker.last_error or self._last_error}")
            picker.is_attempt_short = deadline - time.monotonic() < SHORT_ATTEMPT_SECONDS
            address = picker.start_attempt()
            try:
                attempt_deadline = min(deadline, time.monotonic() + self.retry_seconds(ATTEMPT_SECONDS))
                response, body = self._exchange(address, request, call, attempt_deadline)
            except NETWORK_ERRORS as error:
                _raise_if_permanent(address, error)
                message = f"{address}: {str(error) or type(error).__name__}"
                if isinstance(error, TLS_CLOSED) and not self._has_responded:
                    message = f"{address} closed the connection: does it accept the certificate in client.pem?"
                self._last_error = message
                picker.record_network_error(message)
                # An attempt that the call's deadline cuts short says nothing about the node.
                picker.failed(is_unreachable=not _has_passed(deadline))
            else:
                if response.status == 200:
                    picker.succeeded()
                    return body
                if request.request_id == NEW_REQUEST_ID and (issued := response.headers.get("Fen-Request-Id")):
                    request = request._replace(request_id=issued)
                    continue
                rejection = _request_error(response, body)
                if response.status not in RETRYABLE_STATUSES:
                    raise _with_unknown_outcome(rejection) if call.was_retried and request.method != "GET" else rejection
                call.was_retried = True
                self._last_error = f"{address}: {rejection.reason}"
                if rejection.code == ErrorCode.SHARD_UNAVAILABLE:
                    self.pause_merging(OUTAGE_MERGE_PAUSE_SECONDS)
                backoff = max(backoff, int(response.headers.get("Fen-Retry-Ms") or 0) / 1000)
                picker.rejected(rejection)
            yield Wait(max(0.0, min(max(backoff, picker.delay_min), deadline - time.monotonic())))
            backoff = min(backoff * 2, BACKOFF_MAX_SECONDS)
        raise FenError("the call was cancelled")

    def make_contact(self, call: Call) -> Steps[None]:
        """Waits for a first response from any node, so that `FIRST_CONTACT_SECONDS` does not end a slow first operation."""
        if not self._has_responded:
            yield from self.send(Request("GET", "/v1/records/statuses"), call)
            call.was_retried = False

    def verify_preferred(self, call: Call) -> None:
        """Keeps calls away from a frozen node when the client is new or has just failed over."""
        address = self.preferred
        if address not in self._responded_at and len(self._addresses) > 1:
            deadline = call.started + min(call.timeout, self._timeout) / 2
            self._prefer_first_to_respond(address, [address, *self._nodes_after(address)], deadline)

    def pause_merging(self, seconds: float) -> None:
        """Makes calls be sent separately for at least this long."""
        with self._pause_lock.get():
            self._merging_paused_until = max(self._merging_paused_until, time.monotonic() + seconds)

    def is_merging_paused(self) -> bool:
        """Whether new calls must be sent separately."""
        return time.monotonic() < self._merging_paused_until

    def may_merge(self) -> bool:
        """Whether the preferred node is certain not to turn a merged batch into an approval request."""
        return self._may_merge_at(self.preferred)

    def send_merged(self, request: Request, call: Call) -> bytes:
        """Makes one short attempt."""
        address = self.preferred
        if not self._may_merge_at(address):
            raise FenError(f"{address} does not accept merged batches")
        seconds = ATTEMPT_SECONDS if self._accepts_merged.get(address) == "1" else MERGED_SECONDS
        deadline = time.monotonic() + min(seconds, self._timeout / 3)
        return _checked(*self._exchange(address, request._replace(is_merged=True), call, deadline))

    def lines(self, path: str, picker: NodePicker, headers: dict[str, str]) -> Iterator[bytes]:
        """Streams the lines of a response; a heartbeat is an empty line. A truncated stream raises a network error."""
        address, process = picker.start_attempt(), os.getpid()
        connection = self._connection(address, CONNECT_SECONDS)
        try:
            connection.connect()
            connection.sock.settimeout(SILENCE_SECONDS)
            connection.request("GET", path, headers=self._headers() | headers)
            response = connection.getresponse()
            self._has_responded = True
            if response.status != 200:
                _checked(response, response.read())
            picker.succeeded()
            rest = b""
            # Iterating over the response would report a truncated body as its end; `read1` raises.
            while chunk := response.read1(1 << 16):
                *complete, rest = (rest + chunk).split(b"\n")
                rest = rest.lstrip()
                for line in complete or [b""]:
                    yield line.strip()
                if os.getpid() != process:
                    raise ConnectionError("the connection belongs to the parent process")
            if rest or response.length:
                raise http.client.IncompleteRead(rest)
        except NETWORK_ERRORS as error:
            _raise_if_permanent(address, error)
            picker.failed(is_unreachable=True)
            raise
        except RequestError as error:
            if error.status in RETRYABLE_STATUSES:
                picker.rejected(error)
            raise
        finally:
            connection.close()

    def has_tried_all_nodes(self, attempts: int) -> bool:
        """Whether this many failed attempts cover every address. One frozen node alone uses up `FIRST_CONTACT_SECONDS`."""
        return attempts >= len(self._addresses)

    def retry_seconds(self, usual: float) -> float:
        """How long to retry: `usual`, or less if no node has ever responded."""
        return usual if self._has_responded else min(self._timeout, FIRST_CONTACT_SECONDS)

    def node_after(self, address: str) -> str:
        """The next node in the list of addresses."""
        index = self._addresses.index(address) if address in self._addresses else -1
        return self._addresses[(index + 1) % len(self._addresses)]

    def fail_over(self, address: str) -> None:
        """Prefers the next node if this one was preferred."""
        self._accepts_merged.pop(address, None)
        if self.preferred == address:
            following = self.node_after(address)
            if time.monotonic() - self._responded_at.get(following, 0.0) > PROBE_SECONDS:
                self._responded_at.pop(following, None)
            self.preferred = following

    def _nodes_after(self, address: str) -> list[str]:
        """The other listed nodes, starting with the next one."""
        if address not in self._addresses:
            return self._addresses
        index = self._addresses.index(address)
        return self._addresses[index + 1 :] + self._addresses[:index]

    def _may_merge_at(self, address: str) -> bool:
        # Without an identity there are no approval requests, so a node of any release will do.
        return (self._tls is None and self._token is None) or bool(self._accepts_merged.get(address))

    def _would_expose_token(self, address: str) -> bool:
        return self._token is not None and self._tls is None and not LOOPBACK_ADDRESS.fullmatch(address)

    def _follow_hint(self, leader: str) -> None:
        """Prefers the leader once it has responded to a probe. No call waits for that: the address may be unreachable."""
        if leader == self.preferred or self._would_expose_token(leader) or time.monotonic() < self._next_probe.get(leader, 0.0):
            return
        self._next_probe[leader] = time.monotonic() + HINT_SECONDS

        def prefer(probe: Future[bool]) -> None:
            if probe.result():
                self.preferred = leader

        self._probe(leader).add_done_callback(prefer)

    def _prefer_first_to_respond(self, replaced: str, candidates: list[str], deadline: float) -> bool:
        """Returns whether a candidate responds, and prefers it unless the client has already left the replaced node.

        Probes the candidates in order without waiting for each, because a frozen node accepts connections and never responds.
        """
        results: queue.SimpleQueue[str | None] = queue.SimpleQueue()

        def start(address: str) -> None:
            self._probe(address).add_done_callback(lambda probe: results.put(address if probe.result() else None))

        untried, pending = deque(candidates), len(candidates)
        while pending and (seconds := deadline - time.monotonic()) > 0:
            is_last_wait = not untried
            if untried:
                start(untried.popleft())
            try:
                if address := results.get(timeout=min(seconds, PROBE_SECONDS if is_last_wait else PROBE_STAGGER_SECONDS)):
                    if self.preferred == replaced:
                        self.preferred = address
                    return True
                pending -= 1
            except queue.Empty:
                if is_last_wait:
                    break
        return False

    def _headers(self) -> dict[str, str]:
        headers = {"Fen-Fail-Fast": "true"}
        if self._token is not None:
            headers["Authorization"] = f"Bearer {self._token() if callable(self._token) else self._token}"
        return headers

    def _connection(self, address: str, seconds: float) -> http.client.HTTPConnection:
        host, _, port = address.rpartition(":")
        if self._tls is None:
            return http.client.HTTPConnection(host.strip("[]"), int(port), timeout=seconds)
        return http.client.HTTPSConnection(host.strip("[]"), int(port), timeout=seconds, context=self._tls)

    def _take_idle(self, address: str) -> http.client.HTTPConnection | None:
        try:
            return self._idle.get()[address].pop()
        except LookupError:
            return None

    def _exchange(self, address: str, request: Request, call: Call, deadline: float) -> tuple[http.client.HTTPResponse, bytes]:
        while True:
            idle = self._take_idle(address)
            if idle is not None and request.is_merged and _is_readable(idle, 0):
                # The node has closed it.
                idle.close()
                continue
            connection = idle or self._connection(address, min(_remaining(deadline), CONNECT_SECONDS))
            try:
                if idle is None:
                    connection.connect()
                response, body = self._round_trip(connection, address, request, call, deadline)
                break
            except NETWORK_ERRORS as error:
                connection.close()
                # A node closes idle connections, so a failure on a reused one is no reason to fail over. A merged request is
                # never sent again: some of its calls may have been cancelled.
                if idle is None or request.is_merged or isinstance(error, TimeoutError):
                    raise
            except BaseException:
                connection.close()
                raise
        if response.will_close:
            connection.close()
        else:
            self._idle.get().setdefault(address, deque()).append(connection)
        self._has_responded, self._responded_at[address] = True, time.monotonic()
        if response.status != REQUEST_ID_STATUS:
            self._accepts_merged[address] = response.headers.get("Fen-Accepts-Merged")
        call.was_retried |= "Fen-Retried" in response.headers
        if leader := response.headers.get("Fen-Leader"):
            self._follow_hint(leader)
        return response, body

    def _round_trip(
        self, connection: http.client.HTTPConnection, address: str, request: Request, call: Call, deadline: float
    ) -> tuple[http.client.HTTPResponse, bytes]:
        seconds = _remaining(deadline)
        node_timeout_ms = int(seconds * NODE_TIMEOUT_SHARE * 1000)
        headers = {**self._headers(), "Content-Type": request.content_type, "Fen-Timeout-Ms": str(node_timeout_ms)}
        if request.is_merged:
            headers["Fen-Merged"] = "true"
        if request.reason:
            headers["Fen-Reason"] = request.reason
        if request.request_id:
            headers["Fen-Request-Id"] = request.request_id
        if call.is_cancelled:
            raise FenError("the call was cancelled")
        connection.sock.settimeout(seconds)
        try:
            connection.request(request.method, request.path, request.body, headers)
            self._await_response(connection, address, deadline)
            response = connection.getresponse()
            return response, response.read()
        except NETWORK_ERRORS:
            call.was_retried = True
            raise

    def _await_response(self, connection: http.client.HTTPConnection, address: str, deadline: float) -> None:
        """Waits for the first byte of a response. Gives up early if the node hangs while another one responds."""
        if len(self._addresses) < 2:
            return
        while not _is_readable(connection, min(PROBE_SECONDS, _remaining(deadline))):
            # If all nodes are slow, a retry would only add load.
            probe = self._probe(address)
            wait([probe], min(PROBE_SECONDS, _remaining(deadline)))
            is_silent = not (probe.done() and probe.result())
            if is_silent and self._prefer_first_to_respond(address, self._nodes_after(address), deadline):
                raise TimeoutError("the node hangs")

    def _probe(self, address: str) -> Future[bool]:
        """Concurrent calls share a probe, so that their number does not multiply the load on a slow cluster."""
        probes = self._probes.get()
        if (last := probes.get(address)) and not last.done():
            return last
        probe: Future[bool] = Future()

        def run() -> None:
            responds = False
            try:
                responds = self._responds(address)
            finally:
                probe.set_result(responds)

        threading.Thread(target=run, name="fen-client-probe", daemon=True).start()
        probes[address] = probe
        return probe

    def _responds(self, address: str) -> bool:
        try:
            connection = self._connection(address, PROBE_SECONDS)
            try:
                connection.request("GET", "/v1/records/statuses", headers=self._headers())
                self._accepts_merged[address] = connection.getresponse().headers.get("Fen-Accepts-Merged")
                self._responded_at[address] = time.monotonic()
            finally:
                connection.close()
        except (OSError, ValueError, http.client.HTTPException):
            return False
        return True


def parse_json(body: bytes) -> Any:
    """Parses a response body."""
    try:
        return json.loads(body)
    except ValueError as error:
        raise FenError(f"the response is not JSON, so it is not from a Fen node: {body[:60]!r}") from error


def _is_readable(connection: http.client.HTTPConnection, seconds: float) -> bool:
    with selectors.DefaultSelector() as selector:
        selector.register(connection.sock, selectors.EVENT_READ)
        return bool(selector.select(seconds))


def _has_passed(deadline: float) -> bool:
    return deadline - time.monotonic() < TIMER_SLACK_SECONDS


def _remaining(deadline: float) -> float:
    seconds = deadline - time.monotonic()
    if seconds <= 0:
        raise TimeoutError("timed out")
    return seconds


def _raise_if_permanent(address: str, error: Exception) -> None:
    """Raises `FenError` for a TLS configuration error, which no retry can fix."""
    is_closed = isinstance(error, TLS_CLOSED) or getattr(error, "reason", None) == "UNEXPECTED_EOF_WHILE_READING"
    if isinstance(error, ssl.SSLError) and not is_closed:
        raise FenError(f"{address}: TLS failed, check the certificates: {error}") from error
    # 0x15 is the first byte of a TLS alert record.
    if isinstance(error, http.client.BadStatusLine) and error.args[0].startswith("\x15"):
        raise FenError(f"{address}: the node requires certificates") from error


def _tls_context(folder: Path) -> ssl.SSLContext:
    try:
        context = ssl.create_default_context(cafile=str(folder / "authority.pem"))
        if (folder / "client.pem").exists():
            context.load_cert_chain(folder / "client.pem", folder / "client.key")
    except OSError as error:
        raise FenError(f"{folder}: cannot read the certificates: {error}") from error
    return context


def is_definite_rejection(error: Exception) -> bool:
    """Whether a failed attempt applied nothing. An error without a code is a proxy's, which cannot tell."""
    return (
        isinstance(error, RequestError)
        and bool(error.code)
        and error.status not in RETRYABLE_STATUSES
        and not error.outcome_unknown
    )


def _with_unknown_outcome(error: RequestError) -> RequestError:
    """Marks a rejection as a node does if the request may have been executed."""
    if error.outcome_unknown or error.proposal_id is not None:
        return error
    reason = error.reason + UNKNOWN_OUTCOME_SUFFIX
    return RequestError(error.status, error.field, reason, code=error.code, error_cause=error.error_cause, outcome_unknown=True)


def _request_error(response: http.client.HTTPResponse, body: bytes) -> RequestError:
    status, is_unknown = response.status, "Fen-Outcome-Unknown" in response.headers
    try:
        error = json.loads(body)["error"]
        field, reason = str(error["field"]), str(error["reason"])
        code, cause = error.get("code", ""), _error_cause(error.get("cause"))
        proposal_id = error.get("proposal")
        return RequestError(
            status, field, reason, code=code, proposal_id=proposal_id, error_cause=cause, outcome_unknown=is_unknown
        )
    except (ValueError, KeyError, TypeError):
        return RequestError(status, "", body.decode(errors="replace")[:200] or "empty response", outcome_unknown=is_unknown)


def _error_cause(value: Any) -> ErrorCause | None:
    """Returns `None` for a missing or malformed cause, so that the rest of the error is still reported."""
    if not isinstance(value, dict) or not value.get("name"):
        return None
    cause = ErrorCause(**{known.name: value[known.name] for known in fields(ErrorCause) if known.name in value})
    try:
        # Unlike `decode`, this checks the type of each field.
        encode(cause, ErrorCause, "cause")
    except TypeError:
        return None
    return cause


def _checked(response: http.client.HTTPResponse, body: bytes) -> bytes:
    if response.status == 200:
        return body
    raise _request_error(response, body)
