"""Calls to a cluster over HTTP: finds a node that answers, stays with the leader, asks again until there is an answer.

Asking again is safe, for each event bears an id: what was done the first time answers `exists`.
"""

from __future__ import annotations

import http.client
import json
import queue
import selectors
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from .errors import FenError, RequestError, Unreachable

ATTEMPT_SECONDS = 12.0
"""A node that has not answered by then is given up: longer than a node takes to give up by itself."""
CONNECT_SECONDS = 2.0
DOUBT_SECONDS = 2.0
"""A node that is silent for so long is asked something else: one with much to do says so, one that hangs is given up."""
SILENCE_SECONDS = 8.0
"""A feed shows a sign of life every two seconds; without one for so long its node is given up."""
FIRST_CONTACT_SECONDS = 5.0
"""Where no node has ever answered, a wrong address or certificate is likelier than a cluster without a leader."""
PAUSE_FIRST = 0.005
PAUSE_LONGEST = 0.2
BROKEN_OFF = (ssl.SSLEOFError, ssl.SSLZeroReturnError)
"""How a refused certificate may look, but also a node that ends or has too much to do."""

Token = str | Callable[[], str]


class Transport:
    """See the module. Threads may share it; each call under way has a connection of its own."""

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
            raise ValueError("name a node's client address, as host:port")
        self._security = None if certificates is None else _security(Path(certificates))
        self._token = token
        self._timeout = timeout
        self._preferred = self._addresses[0]
        self._idle: dict[str, queue.LifoQueue[http.client.HTTPConnection]] = {}
        self._has_answered = False
        self._lock = threading.Lock()

    def close(self) -> None:
        """Closes connections that nobody uses."""
        with self._lock:
            idle, self._idle = self._idle, {}
        for connections in idle.values():
            while not connections.empty():
                connections.get_nowait().close()

    def call(self, method: str, path: str, body: bytes | None = None, kind: str = "application/json") -> bytes:
        """One call, asked again until a node answers it."""
        began, pause, last = time.monotonic(), PAUSE_FIRST, "no node was asked"
        address = self._preferred
        while True:
            patience = self._timeout if self._has_answered else min(self._timeout, FIRST_CONTACT_SECONDS)
            left = began + patience - time.monotonic()
            if left <= 0:
                raise Unreachable(f"no answer within {patience:g} s; {last}")
            try:
                response, answer = self._exchange(address, method, path, body, kind, min(left, ATTEMPT_SECONDS))
            except (OSError, http.client.HTTPException) as error:
                if reason := self._refusal(error):
                    raise FenError(f"{address}: {reason}") from error
                last = f"{address}: {error or type(error).__name__}"
                if isinstance(error, BROKEN_OFF) and not self._has_answered:
                    last = f"{address}: it ended the connection: does it take the certificate in client.pem?"
                address = self._next(address)
            else:
                self._has_answered = True
                if response.status not in (429, 503):
                    self._preferred = response.headers.get("Fen-Leader") or address
                    return _checked(response, answer)
                last = f"{address}: {_reason(answer)[1]}"
                pause = max(pause, int(response.headers.get("Fen-Retry-Ms") or 0) / 1000)
                if response.status == 503:
                    address = self._next(address)
            time.sleep(min(pause, max(left, 0)))
            pause = min(pause * 2, PAUSE_LONGEST)

    def lines(self, path: str) -> Iterator[dict[str, Any] | None]:
        """An answer without end, line by line, until it breaks off; `None` when it begins."""
        connection = self._connect(self._preferred, ATTEMPT_SECONDS)
        try:
            if connection.sock is not None:
                connection.sock.settimeout(SILENCE_SECONDS)
            connection.request("GET", path, headers=self._headers())
            response = connection.getresponse()
            if response.status != 200:
                _checked(response, response.read())
            yield None
            for line in response:
                if line.strip():
                    yield json.loads(line)
        finally:
            connection.close()

    def step_to_next(self) -> None:
        """Prefers another node from now on."""
        self._preferred = self._next(self._preferred)

    def _refusal(self, error: Exception) -> str | None:
        """Why asking again would not help, where that is so."""
        if isinstance(error, BROKEN_OFF):
            return None
        if isinstance(error, ssl.SSLError):
            return f"the certificates do not fit: {error}"
        if isinstance(error, http.client.BadStatusLine) and str(error).startswith("\x15"):
            return "the node wants certificates"
        return None

    def _next(self, address: str) -> str:
        place = self._addresses.index(address) if address in self._addresses else -1
        return self._addresses[(place + 1) % len(self._addresses)]

    def _headers(self) -> dict[str, str]:
        if self._token is None:
            return {}
        token = self._token() if callable(self._token) else self._token
        return {"Authorization": f"Bearer {token}"}

    def _connect(self, address: str, seconds: float) -> http.client.HTTPConnection:
        host, _, port = address.rpartition(":")
        host = host.strip("[]")
        connection: http.client.HTTPConnection
        if self._security is None:
            connection = http.client.HTTPConnection(host, int(port), timeout=min(seconds, CONNECT_SECONDS))
        else:
            connection = http.client.HTTPSConnection(
                host, int(port), timeout=min(seconds, CONNECT_SECONDS), context=self._security
            )
        connection.connect()
        return connection

    def _exchange(
        self, address: str, method: str, path: str, body: bytes | None, kind: str, seconds: float
    ) -> tuple[http.client.HTTPResponse, bytes]:
        with self._lock:
            idle = self._idle.setdefault(address, queue.LifoQueue())
        try:
            connection, is_fresh = idle.get_nowait(), False
        except queue.Empty:
            connection, is_fresh = self._connect(address, seconds), True
        headers = {**self._headers(), "Content-Type": kind, "Fen-Timeout-Ms": str(int(seconds * 1000))}
        try:
            if connection.sock is not None:
                connection.sock.settimeout(seconds)
            connection.request(method, path, body, headers)
            self._wait_for_word(connection, address, seconds)
            response = connection.getresponse()
            answer = response.read()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            if is_fresh or isinstance(error, TimeoutError):
                raise
            # The node has closed a connection that nobody used for long; that says nothing of the node.
            return self._exchange(address, method, path, body, kind, seconds)
        except BaseException:
            connection.close()
            raise
        if response.will_close:
            connection.close()
        else:
            idle.put(connection)
        return response, answer

    def _wait_for_word(self, connection: http.client.HTTPConnection, address: str, seconds: float) -> None:
        """Waits for the beginning of an answer, for as long as the node is there."""
        if connection.sock is None or len(self._addresses) < 2:
            return
        until = time.monotonic() + seconds
        with selectors.DefaultSelector() as selector:
            selector.register(connection.sock, selectors.EVENT_READ)
            while not selector.select(max(0.0, min(DOUBT_SECONDS, until - time.monotonic()))):
                if time.monotonic() >= until:
                    raise TimeoutError("no answer")
                # Where all are slow they have much to do, and asking again would only add to it.
                if not self._is_there(address) and self._is_there(self._next(address)):
                    raise TimeoutError("it hangs")

    def _is_there(self, address: str) -> bool:
        """Whether a node says anything at all."""
        try:
            connection = self._connect(address, DOUBT_SECONDS)
            try:
                connection.request("GET", "/v1/records/statuses", headers=self._headers())
                connection.getresponse()
            finally:
                connection.close()
        except (OSError, http.client.HTTPException):
            return False
        return True


def _security(folder: Path) -> ssl.SSLContext:
    try:
        context = ssl.create_default_context(cafile=str(folder / "authority.pem"))
        if (folder / "client.pem").exists():
            context.load_cert_chain(folder / "client.pem", folder / "client.key")
    except OSError as error:
        raise FenError(f"{folder}: the certificates cannot be read: {error}") from error
    return context


def _reason(answer: bytes) -> tuple[str, str]:
    try:
        error = json.loads(answer)["error"]
        return str(error["field"]), str(error["reason"])
    except (ValueError, KeyError, TypeError):
        return "", answer.decode(errors="replace")[:200] or "it says nothing"


def _checked(response: http.client.HTTPResponse, answer: bytes) -> bytes:
    if response.status == 200:
        return answer
    raise RequestError(response.status, *_reason(answer))
