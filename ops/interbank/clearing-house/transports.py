"""The two ways to reach the bank: a pair of directories, or HTTPS with client certificates."""

from __future__ import annotations

import contextlib
import http.client
import itertools
import os
import queue
import ssl
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Protocol
from urllib.parse import urlsplit


class Transport(Protocol):
    def send(self, data: bytes) -> None: ...

    def receive(self) -> list[bytes]:
        """Returns the messages that have arrived, without waiting."""

    def is_idle(self) -> bool:
        """Returns whether the bank has taken every message."""


class Directories:
    """`inbox` and `outbox` are named from the bank's side."""

    def __init__(self, inbox: Path, outbox: Path) -> None:
        self.inbox, self.outbox = str(inbox), str(outbox)
        self.numbers = itertools.count(time.time_ns())
        for directory in (inbox, outbox):
            directory.mkdir(parents=True, exist_ok=True)

    def send(self, data: bytes) -> None:
        name = f"{self.inbox}/{next(self.numbers)}"
        with open(name + ".part", "wb", buffering=0) as file:
            file.write(data)
        os.rename(name + ".part", name + ".xml")

    def receive(self) -> list[bytes]:
        received = []
        for name in os.listdir(self.outbox):
            if name.endswith(".xml"):
                # The bank may write the same name again, so the file is claimed before it is read.
                claimed = f"{self.outbox}/.claimed"
                os.rename(f"{self.outbox}/{name}", claimed)
                with open(claimed, "rb", buffering=0) as file:
                    received.append(file.read())
                os.unlink(claimed)
        return received

    def is_idle(self) -> bool:
        return not any(name.endswith(".xml") for name in os.listdir(self.inbox))


class Https:
    """Posts messages to `bank_url`, and accepts the bank's on a loopback port. Both sides present a certificate."""

    def __init__(self, port: int, bank_url: str, ca: Path, certificate: Path, key: Path) -> None:
        self.url = urlsplit(bank_url)
        self.received: queue.SimpleQueue[bytes] = queue.SimpleQueue()
        self.unsent: queue.Queue[bytes] = queue.Queue()
        self.client_context = ssl.create_default_context(cafile=ca)
        server_context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=ca)
        server_context.verify_mode = ssl.CERT_REQUIRED
        for context in (self.client_context, server_context):
            context.load_cert_chain(certificate, key)
        received = self.received

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def do_POST(self) -> None:
                length = int(self.headers["content-length"])
                body = self.rfile.read(length)
                # A bank that is killed while sending leaves a short body.
                if len(body) == length:
                    received.put(body)
                    self.send_response(202)
                    self.send_header("content-length", "0")
                    self.end_headers()

            def handle(self) -> None:
                with contextlib.suppress(OSError):
                    super().handle()

            def log_message(self, format: str, *args: object) -> None:
                pass

        class Server(ThreadingHTTPServer):
            request_queue_size = 256

        server = Server(("127.0.0.1", port), Handler)
        server.socket = server_context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        for target in (server.serve_forever, *[self.post_forever] * 8):
            threading.Thread(target=target, daemon=True).start()

    def send(self, data: bytes) -> None:
        self.unsent.put(data)

    def receive(self) -> list[bytes]:
        return [self.received.get() for _ in range(self.received.qsize())]

    def is_idle(self) -> bool:
        return self.unsent.unfinished_tasks == 0

    def post_forever(self) -> None:
        connection = http.client.HTTPSConnection(self.url.netloc, context=self.client_context, timeout=60)
        while True:
            data = self.unsent.get()
            while not self.post(connection, data):
                connection.close()
                time.sleep(0.3)
            self.unsent.task_done()

    def post(self, connection: http.client.HTTPSConnection, data: bytes) -> bool:
        """Returns whether the bank has stored the message or rejected it for good."""
        try:
            connection.request("POST", self.url.path, data, {"content-type": "application/xml"})
            response = connection.getresponse()
            response.read()
        except (OSError, http.client.HTTPException):
            return False
        return response.status < 500
