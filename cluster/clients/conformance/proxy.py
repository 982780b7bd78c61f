"""Loopback servers that inject network faults between a client and the nodes."""

from __future__ import annotations

import asyncio
import random
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial

Handler = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


@asynccontextmanager
async def listen(handler: Handler) -> AsyncIterator[str]:
    """Serves a free port, and yields its address. A connection is closed when its handler returns."""

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError, asyncio.IncompleteReadError, asyncio.CancelledError):
            await handler(reader, writer)
        writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    try:
        yield f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
    finally:
        server.close()


async def read_message(reader: asyncio.StreamReader) -> tuple[str, bytes]:
    """The head and the body of the next HTTP request or response. The body must not be chunked."""
    head = (await reader.readuntil(b"\r\n\r\n")).decode()
    length = re.search(r"content-length: (\d+)", head.lower())
    return head, await reader.readexactly(int(length[1]) if length else 0)


async def read_request(reader: asyncio.StreamReader) -> tuple[str, bytes]:
    """For a stub of a node: the path and the body of the next HTTP request."""
    head, body = await read_message(reader)
    return head.split()[1].partition("?")[0], body


def respond(writer: asyncio.StreamWriter, body: bytes, headers: str = "", status: str = "200 OK") -> None:
    """For a stub of a node: sends a response."""
    writer.write(f"HTTP/1.1 {status}\r\n{headers}Content-Length: {len(body)}\r\n\r\n".encode() + body)


class Proxy:
    """Forwards TCP connections to the nodes."""

    def __init__(self, seed: str) -> None:
        self.addresses: list[str] = []
        self.cut_probability = 0.0
        """The chance that a chunk of a response is truncated and its connection closed."""
        self.cut_after_bytes: int | None = None
        """Closes the first connection whose responses exceed this size."""
        self.drops_requests = False
        """Discards what clients send. `restore` then closes every connection."""
        self.dropped = bytearray()
        self.cuts = 0
        self.merged_requests = 0
        self._rng = random.Random(seed)
        self._clients: set[asyncio.StreamWriter] = set()

    @asynccontextmanager
    async def serving(self, nodes: Sequence[str]) -> AsyncIterator[Proxy]:
        """Listens on one port for each node."""
        async with AsyncExitStack() as stack:
            self.addresses = [await stack.enter_async_context(listen(partial(self._forward, node))) for node in nodes]
            yield self

    def restore(self) -> None:
        """Ends all faults."""
        while self.drops_requests and self._clients:
            self._clients.pop().close()
        self.cut_probability, self.cut_after_bytes, self.drops_requests = 0.0, None, False

    async def _forward(self, node: str, requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        self._clients.add(client)
        host, port = node.split(":")
        responses, upstream = await asyncio.open_connection(host, int(port))
        pumps = [
            asyncio.create_task(self._pump_requests(requests, upstream, client)),
            asyncio.create_task(self._pump_responses(responses, client)),
        ]
        try:
            await asyncio.wait(pumps, return_when=asyncio.FIRST_COMPLETED)
        finally:
            self._clients.discard(client)
            upstream.close()
            for pump in pumps:
                pump.cancel()

    async def _pump_requests(
        self, source: asyncio.StreamReader, node: asyncio.StreamWriter, client: asyncio.StreamWriter
    ) -> None:
        with suppress(OSError):
            while chunk := await source.read(1 << 16):
                if self.drops_requests or client.is_closing():
                    self.dropped += chunk
                    continue
                self.merged_requests += chunk.lower().count(b"\r\nfen-merged:")
                node.write(chunk)
                await node.drain()

    async def _pump_responses(self, source: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        size = 0
        with suppress(OSError):
            while chunk := await source.read(1 << 16):
                size += len(chunk)
                is_over = self.cut_after_bytes is not None and size > self.cut_after_bytes
                if is_over or self._rng.random() < self.cut_probability:
                    self.cuts, self.cut_after_bytes = self.cuts + 1, None
                    # Between the headers and the body, where a truncated feed looks complete.
                    head, separator, _ = chunk.partition(b"\r\n\r\n")
                    client.write(head + separator if chunk.startswith(b"HTTP/1.1") else b"")
                    return
                client.write(chunk)
                await client.drain()
