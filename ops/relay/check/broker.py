"""A Kafka broker for tests: one in-memory node that implements the transactions of the protocol.

It gives the guarantees of `isolation.level=read_committed`: consumers see a transaction atomically, and a fenced producer
cannot write. librdkafka's own mock cluster exposes aborted records and does not fence producers. Clients must use TLS
and SCRAM.

Protocol: https://kafka.apache.org/protocol. Record batches are stored unchanged, apart from their offsets.
"""

from __future__ import annotations

import asyncio
import ssl
import struct
import subprocess
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

import scram

UNKNOWN_TOPIC, OUT_OF_ORDER, FENCED, BAD_STATE, UNSUPPORTED, AUTHENTICATION_FAILED = 3, 45, 47, 48, 35, 58
USER, PASSWORD = "relay", "test password"
# By API key: the supported versions. None has a flexible header.
VERSIONS = {0: (0, 3), 1: (0, 4), 2: (0, 2), 3: (0, 4), 8: (0, 2), 9: (0, 1), 10: (0, 1), 11: (0, 2), 12: (0, 1), 13: (0, 1)}
VERSIONS |= {14: (0, 1), 18: (0, 0), 22: (0, 1), 24: (0, 0), 25: (0, 0), 26: (0, 0), 28: (0, 0)}
VERSIONS |= {17: (0, 1), 36: (0, 0)}


class Reader:
    """Decodes a request."""

    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 0

    def take(self, form: str) -> int:
        (value,) = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return int(value)

    def bytes(self, length: int) -> bytes:
        self.at += max(length, 0)
        return self.data[self.at - max(length, 0) : self.at]

    def text(self) -> str:
        return self.bytes(self.take("h")).decode()

    def many(self, read: Callable[[], object]) -> list:
        return [read() for _ in range(self.take("i"))]


def text(value: str | None) -> bytes:
    """Encodes a string."""
    return struct.pack(">h", -1) if value is None else struct.pack(">h", len(value.encode())) + value.encode()


def many(parts: list[bytes]) -> bytes:
    """Encodes an array."""
    return struct.pack(">i", len(parts)) + b"".join(parts)


@dataclass
class Producer:
    """One transactional id: its producer, and the partitions of its open transaction."""

    pid: int
    epoch: int = -1
    open: dict[tuple[str, int], int | None] = field(default_factory=dict)


@dataclass
class Partition:
    """Record batches by their offsets."""

    batches: list[tuple[int, int, bytes]] = field(default_factory=list)
    end: int = 0
    # Producer, first and last offset of each aborted transaction.
    aborted: list[tuple[int, int, int]] = field(default_factory=list)
    # By producer and epoch: the last sequence number, and the offsets of recent batches, to deduplicate retries.
    sequences: dict[tuple[int, int], tuple[int, dict[int, int]]] = field(default_factory=dict)

    def append(self, batch: bytes) -> int:
        """Appends a batch and assigns its offsets."""
        first = self.end
        (last_delta,) = struct.unpack_from(">i", batch, 23)
        self.end = first + last_delta + 1
        self.batches.append((first, self.end - 1, struct.pack(">q", first) + batch[8:]))
        return first

    def mark(self, producer: Producer, is_commit: bool) -> None:
        """Ends a transaction in this partition."""
        record = struct.pack(">bbbbbhhbhib", 32, 0, 0, 0, 8, 0, int(is_commit), 12, 0, 0, 0)
        head = struct.pack(">qiibIhiqqqhii", 0, 49 + len(record), 0, 2, 0, 0x30, 0, 0, 0, producer.pid, producer.epoch, 0, 1)
        self.append(head + record)


class Broker:
    """Serves in a thread of its own until it is stopped."""

    def __init__(self, topics: dict[str, int], folder: Path) -> None:
        self.certificate, key = folder / "broker.pem", folder / "broker.key"
        request = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=broker"]
        names = ["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", str(key), "-out", str(self.certificate)]
        subprocess.run(request + names, check=True, capture_output=True)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.certificate, key)
        self.partitions = {(topic, number): Partition() for topic, count in topics.items() for number in range(count)}
        self.producers: dict[str, Producer] = {}
        self.is_down = False
        self.commits = self.aborts = self.fenced = self.writes = 0
        self.connections: set[asyncio.StreamWriter] = set()
        self.loop = asyncio.new_event_loop()
        self.port = 0
        is_ready = threading.Event()
        self.thread = threading.Thread(target=self.run, args=(is_ready,), daemon=True)
        self.thread.start()
        is_ready.wait(10)

    def client_settings(self) -> dict[str, str]:
        """Returns the settings with which librdkafka is admitted."""
        return {
            "security.protocol": "sasl_ssl",
            "ssl.ca.location": str(self.certificate),
            "sasl.mechanism": scram.MECHANISM,
            "sasl.username": USER,
            "sasl.password": PASSWORD,
        }

    def run(self, is_ready: threading.Event) -> None:
        asyncio.set_event_loop(self.loop)
        server = self.loop.run_until_complete(asyncio.start_server(self.serve, "127.0.0.1", 0, ssl=self.tls))
        self.port = server.sockets[0].getsockname()[1]
        is_ready.set()
        self.loop.run_forever()
        left = asyncio.all_tasks(self.loop)
        for task in left:
            task.cancel()
        self.loop.run_until_complete(asyncio.gather(*left, return_exceptions=True))

    def set_down(self, is_down: bool) -> None:
        """Simulates an outage: closes all connections and rejects new ones. Stored records are kept."""

        def change() -> None:
            self.is_down = is_down
            for writer in list(self.connections) if is_down else []:
                writer.transport.abort()

        self.loop.call_soon_threadsafe(change)

    def stop(self) -> None:
        self.set_down(True)
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join(5)

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections.add(writer)
        login = scram.Exchange(USER, PASSWORD)
        try:
            while not self.is_down:
                (length,) = struct.unpack(">i", await reader.readexactly(4))
                request = Reader(await reader.readexactly(length))
                key, version, correlation = request.take("h"), request.take("h"), request.take("i")
                request.text()
                answer = await self.answer(key, version, request, login)
                writer.write(struct.pack(">ii", len(answer) + 4, correlation) + answer)
                await writer.drain()
        except (asyncio.IncompleteReadError, asyncio.CancelledError, ConnectionError, ssl.SSLError):
            pass
        finally:
            self.connections.discard(writer)
            writer.close()

    async def answer(self, key: int, version: int, request: Reader, login: scram.Exchange) -> bytes:
        if key == 18:
            versions = [struct.pack(">hhh", api, *known) for api, known in sorted(VERSIONS.items())]
            return struct.pack(">h", 0 if version == 0 else UNSUPPORTED) + many(versions)
        if key == 17:
            return struct.pack(">h", 0) + many([text(scram.MECHANISM)])
        if key == 36:
            response = login.respond(request.bytes(request.take("i")).decode())
            if response is None:
                return struct.pack(">h", AUTHENTICATION_FAILED) + text("invalid credentials") + struct.pack(">i", 0)
            return struct.pack(">h", 0) + text(None) + struct.pack(">i", len(response)) + response.encode()
        if not login.is_authenticated:
            raise ConnectionError("the client is not authenticated")
        if key == 1:
            return await self.fetch(request)
        answers = {0: self.produce, 2: self.list_offsets, 3: self.metadata, 10: self.coordinator}
        answers |= {22: self.init_producer, 24: self.add_partitions, 26: self.end_transaction}
        if key not in answers:
            raise ConnectionError(f"API {key} is not supported")
        return answers[key](version, request)

    def metadata(self, version: int, request: Reader) -> bytes:
        count = request.take("i")
        requested = [request.text() for _ in range(max(count, 0))]
        names = sorted({topic for topic, _ in self.partitions}) if count < 0 or (count == 0 and version == 0) else requested
        topics = []
        for name in names:
            parts = [number for topic, number in self.partitions if topic == name]
            ones = [struct.pack(">hiiiiii", 0, number, 1, 1, 1, 1, 1) for number in parts]
            internal = struct.pack(">b", 0) if version >= 1 else b""
            topics.append(struct.pack(">h", 0 if parts else UNKNOWN_TOPIC) + text(name) + internal + many(ones))
        rack = text(None) if version >= 1 else b""
        head = struct.pack(">i", 0) if version >= 3 else b""
        cluster = (text("test") if version >= 2 else b"") + (struct.pack(">i", 1) if version >= 1 else b"")
        node = struct.pack(">i", 1) + text("127.0.0.1") + struct.pack(">i", self.port) + rack
        return head + many([node]) + cluster + many(topics)

    def coordinator(self, version: int, request: Reader) -> bytes:
        head = struct.pack(">ih", 0, 0) + text(None) if version >= 1 else struct.pack(">h", 0)
        return head + struct.pack(">i", 1) + text("127.0.0.1") + struct.pack(">i", self.port)

    def list_offsets(self, version: int, request: Reader) -> bytes:
        request.take("i")
        is_committed = version >= 2 and request.take("b") == 1

        def one(topic: str) -> bytes:
            number, time = request.take("i"), request.take("q")
            if version == 0:
                request.take("i")
            partition = self.partitions.get((topic, number))
            if partition is None:
                return struct.pack(">ihqq", number, UNKNOWN_TOPIC, -1, -1)
            end = self.stable_end(topic, number) if is_committed else partition.end
            offset = 0 if time == -2 else end
            if version == 0:
                return struct.pack(">ihiq", number, 0, 1, offset)
            return struct.pack(">ihqq", number, 0, -1, offset)

        def topic() -> bytes:
            name = request.text()
            return text(name) + many(request.many(lambda: one(name)))

        return (struct.pack(">i", 0) if version >= 2 else b"") + many(request.many(topic))

    def init_producer(self, _version: int, request: Reader) -> bytes:
        name = request.text()
        producer = self.producers.setdefault(name, Producer(1000 + len(self.producers)))
        self.finish(producer, is_commit=False)
        producer.epoch += 1
        return struct.pack(">ihqh", 0, 0, producer.pid, producer.epoch)

    def fencing_error(self, name: str, epoch: int) -> int:
        """Returns an error code if a newer producer has fenced this one, or zero."""
        producer = self.producers.get(name)
        is_fenced = producer is None or producer.epoch != epoch
        self.fenced += int(is_fenced)
        return FENCED if is_fenced else 0

    def add_partitions(self, _version: int, request: Reader) -> bytes:
        name, _pid, epoch = request.text(), request.take("q"), request.take("h")
        error = self.fencing_error(name, epoch)

        def topic() -> bytes:
            topic_name = request.text()
            numbers = request.many(lambda: request.take("i"))
            for number in numbers if not error else []:
                self.producers[name].open.setdefault((topic_name, number), None)
            return text(topic_name) + many([struct.pack(">ih", number, error) for number in numbers])

        return struct.pack(">i", 0) + many(request.many(topic))

    def end_transaction(self, _version: int, request: Reader) -> bytes:
        name, _pid, epoch, is_commit = request.text(), request.take("q"), request.take("h"), request.take("b")
        error = self.fencing_error(name, epoch)
        if not error:
            self.finish(self.producers[name], bool(is_commit))
        return struct.pack(">ih", 0, error)

    def finish(self, producer: Producer, is_commit: bool) -> None:
        """Ends a producer's transaction in all partitions that it has touched."""
        touched = {place: first for place, first in producer.open.items() if first is not None}
        producer.open = {}
        for place, first in touched.items():
            partition = self.partitions[place]
            if not is_commit:
                partition.aborted.append((producer.pid, first, partition.end - 1))
            partition.mark(producer, is_commit)
        self.commits += int(bool(touched) and is_commit)
        self.aborts += int(bool(touched) and not is_commit)

    def produce(self, _version: int, request: Reader) -> bytes:
        name = request.text()
        request.take("h"), request.take("i")

        def one(topic: str) -> bytes:
            number = request.take("i")
            error, offset = self.write(name, (topic, number), request.bytes(request.take("i")))
            return struct.pack(">ihqq", number, error, offset, -1)

        def topic() -> bytes:
            topic_name = request.text()
            return text(topic_name) + many(request.many(lambda: one(topic_name)))

        return many(request.many(topic)) + struct.pack(">i", 0)

    def write(self, name: str, place: tuple[str, int], batch: bytes) -> tuple[int, int]:
        partition = self.partitions.get(place)
        if partition is None:
            return UNKNOWN_TOPIC, -1
        pid, epoch, sequence, count = struct.unpack_from(">qhii", batch, 43)
        if name:
            if self.fencing_error(name, epoch):
                return FENCED, -1
            if place not in self.producers[name].open:
                return BAD_STATE, -1
        last, recent = partition.sequences.get((pid, epoch), (-1, {}))
        if sequence in recent:
            return 0, recent[sequence]
        if pid >= 0 and sequence != last + 1:
            return OUT_OF_ORDER, -1
        offset = partition.append(batch)
        self.writes += 1
        recent = dict([*recent.items(), (sequence, offset)][-5:])
        partition.sequences[pid, epoch] = (sequence + count - 1, recent)
        if name and self.producers[name].open[place] is None:
            self.producers[name].open[place] = offset
        return 0, offset

    def stable_end(self, topic: str, number: int) -> int:
        """Returns the last stable offset: the start of the first open transaction."""
        firsts = [producer.open.get((topic, number)) for producer in self.producers.values()]
        return min([first for first in firsts if first is not None], default=self.partitions[topic, number].end)

    async def fetch(self, request: Reader) -> bytes:
        request.take("i")
        wait, _least, _most, is_committed = request.take("i"), request.take("i"), request.take("i"), request.take("b")

        def topic() -> tuple[str, list]:
            return request.text(), request.many(lambda: (request.take("i"), request.take("q"), request.take("i")))

        requested = request.many(topic)
        until = self.loop.time() + wait / 1000
        while True:
            found = 0
            topics = []
            for name, parts in requested:
                ones = []
                for number, offset, most in parts:
                    records, one = self.read(name, number, offset, most, is_committed == 1)
                    found += records
                    ones.append(one)
                topics.append(text(name) + many(ones))
            if found or self.loop.time() >= until:
                return struct.pack(">i", 0) + many(topics)
            await asyncio.sleep(0.02)

    def read(self, topic: str, number: int, offset: int, most: int, is_committed: bool) -> tuple[int, bytes]:
        partition = self.partitions.get((topic, number))
        if partition is None:
            return 1, struct.pack(">ihqqii", number, UNKNOWN_TOPIC, -1, -1, 0, 0)
        stable = self.stable_end(topic, number)
        end = stable if is_committed else partition.end
        # The batches are in order: find the first relevant one by binary search.
        low, high = 0, len(partition.batches)
        while low < high:
            middle = (low + high) // 2
            low, high = (middle + 1, high) if partition.batches[middle][1] < offset else (low, middle)
        records = bytearray()
        begin = partition.batches[low][0] if low < len(partition.batches) else partition.end
        for first, _last, batch in partition.batches[low:]:
            if first >= end or (records and len(records) + len(batch) > most):
                break
            records += batch
        aborted = [struct.pack(">qq", pid, first) for pid, first, last in partition.aborted if last >= begin]
        head = struct.pack(">ihqq", number, 0, partition.end, stable)
        return len(records), head + many(aborted) + struct.pack(">i", len(records)) + bytes(records)
