#!/usr/bin/env python3
"""Checks delivery while the relay, broker, endpoint and nodes are killed in turn: check.py --fen FILE [--events N] ...

Everything runs locally and terminates by itself. `broker.py` stands in for Kafka and is read with librdkafka. Signatures are
checked with the Standard Webhooks library, and events against the published schema. Each payment that the cluster accepted must
be in Kafka exactly once and in order, and must reach the endpoint at least once, with the same id on every repeat.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import random
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from broker import Broker
from confluent_kafka import Consumer, KafkaError, TopicPartition
from jsonschema import Draft202012Validator
from standardwebhooks import Webhook

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE / "../../../cluster/clients/python/src"))

from fen_client import Account, Client, Transfer  # noqa: E402

SECRET = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLjSw"
BATCH, TIMEOUT_SECONDS = 8_000, 240
# Every tenth payment is from the account whose events the endpoint wants. The others are between accounts of one customer.
BANK, WANTED, OTHER = (5 << 64) + 1, 1001, (5 << 64) + 2
TOPIC, POSITIONS, SHARDS = "fen.events", "fen.positions", 2
VALIDATOR = Draft202012Validator(json.loads((HERE / "../events.schema.json").read_text()))


class Receiver:
    """A webhook endpoint that accepts events, with occasional outages."""

    def __init__(self) -> None:
        self.is_down = False
        self.repeats = 0
        self.events: dict[str, dict] = {}
        self.lock = threading.Lock()
        receiver, checker = self, Webhook(SECRET)

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["content-length"]))
                if receiver.is_down:
                    self.send_response(503)
                else:
                    checker.verify(body.decode(), dict(self.headers.items()))
                    receiver.take(self.headers["webhook-id"], json.loads(body))
                    self.send_response(204)
                self.send_header("content-length", "0")
                self.end_headers()

            def log_message(self, *_: object) -> None:
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        # A relay that was killed leaves broken connections.
        self.server.handle_error = lambda *_: None  # type: ignore[method-assign]
        self.port = self.server.server_address[1]
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def take(self, sent_id: str, event: dict) -> None:
        with self.lock:
            assert sent_id == event["id"], "the header and the event must have the same id"
            before = self.events.setdefault(sent_id, event)
            assert before["data"] == event["data"], "a redelivery must be the same event"
            self.repeats += before is not event


class Nodes:
    """`fen dev`, with certificates. It restarts killed nodes."""

    def __init__(self, fen: Path, work: Path) -> None:
        self.fen, self.folder, self.log = fen, work / "cluster", work / "cluster.log"
        # Below the ephemeral range, and apart from the ports of the checks that run at the same time.
        port = 24000 + os.getpid() % 1000
        self.watch_port = port + 200
        command = [str(fen), "dev", "--data", str(self.folder), "--port", str(port), "--shards", str(SHARDS)]
        with self.log.open("w") as log:
            self.dev = subprocess.Popen(command, stdout=log, stderr=log)
        wait_until("the nodes are up", lambda: "nodes are up" in self.log.read_text())
        self.addresses = [f"127.0.0.1:{port + node}" for node in range(3)]

    def kill(self, node: int) -> None:
        """Kills a node's current process, if it is running."""
        output = self.log.read_text()
        found = re.findall(rf"(?:node {node}: process|node-{node}\.toml is process) (\d+)", output)
        with contextlib.suppress(ProcessLookupError):
            os.kill(int(found[-1]), signal.SIGKILL)

    def stop(self) -> None:
        self.dev.send_signal(signal.SIGINT)
        self.dev.wait(30)


class Relay:
    """`fen relay`, which can be killed."""

    def __init__(self, fen: Path, work: Path) -> None:
        self.command = [str(fen), "relay", "--config", str(work / "relay.toml")]
        self.log = (work / "relay.log").open("a")
        self.process = self.start()

    def start(self) -> subprocess.Popen[bytes]:
        return subprocess.Popen(self.command, stdout=self.log, stderr=self.log)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self.process = self.start()

    def status(self) -> dict:
        output = subprocess.run([*self.command, "status", "--json"], capture_output=True, text=True, check=False)
        return json.loads(output.stdout) if output.returncode == 0 else {"targets": []}

    def has_everything(self) -> bool:
        if self.process.poll() is not None:
            self.process = self.start()
        targets = self.status()["targets"]
        return len(targets) == 2 and all(target["up_to_date"] and not target["set_aside"] for target in targets)


def wait_until(what: str, condition) -> None:
    until = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > until:
            sys.exit(f"timed out after {TIMEOUT_SECONDS} s waiting until {what}")
        time.sleep(0.2)


def configure(nodes: Nodes, broker: Broker, receiver: Receiver, work: Path) -> None:
    (work / "secret").write_text(SECRET + "\n")
    settings = "\n".join(f'"{name}" = "{value}"' for name, value in broker.client_settings().items())
    (work / "relay.toml").write_text(f"""
cluster = {json.dumps(nodes.addresses)}
certificates = "cluster"
state = "state"
watch_address = "127.0.0.1:{nodes.watch_port}"
[[webhook]]
name = "endpoint"
url = "http://127.0.0.1:{receiver.port}/events"
secret = "secret"
from = "beginning"
parallel = 16
pause_seconds_max = 1
tries = 1000
events = {{ types = ["fen.transfer.posted", "fen.balance.crossed"], accounts = ["{WANTED}"] }}
[[mark]]
name = "empty"
account = "{WANTED}"
currency = "CNY"
below = "0.00"
[kafka]
brokers = ["127.0.0.1:{broker.port}"]
topic = "{TOPIC}"
positions = "{POSITIONS}"
[kafka.client]
"compression.type" = "zstd"
{settings}
""")


def payment(number: int) -> Transfer:
    payer = WANTED if number % 10 == 0 else OTHER
    return Transfer(id=number, debit_account_id=payer, credit_account_id=BANK, amount=1, ledger=156, code=1)


def pay(nodes: Nodes, events: int, done: threading.Event) -> None:
    """Sends payments with consecutive ids from 1. A batch without a response is retried unchanged."""
    with Client(nodes.addresses, certificates=nodes.folder, timeout=120) as fen:
        for first in range(1, events + 1, BATCH):
            numbers = range(first, min(first + BATCH, events + 1))
            fen.create_transfers([payment(number) for number in numbers]).check()
    done.set()


def disturb(kind: str, nodes: Nodes, relay: Relay, broker: Broker, receiver: Receiver, rng: random.Random) -> None:
    if kind == "relay":
        # In the middle of a transaction, if one starts soon.
        writes, until = broker.writes, time.monotonic() + 20
        while broker.writes == writes and time.monotonic() < until:
            time.sleep(0.001)
        time.sleep(rng.uniform(0, 0.02))
        relay.kill()
    elif kind == "node":
        nodes.kill(rng.randint(1, 3))
    else:
        one = broker if kind == "broker" else receiver
        switch = broker.set_down if kind == "broker" else lambda is_down: setattr(one, "is_down", is_down)
        switch(True)
        time.sleep(rng.uniform(0.1, 1.0))
        switch(False)


def read_kafka(broker: Broker) -> Iterator[tuple[int, dict]]:
    """Yields the committed events, partition by partition."""
    consumer = Consumer(
        {
            "bootstrap.servers": f"127.0.0.1:{broker.port}",
            "group.id": "check",
            "isolation.level": "read_committed",
            "enable.partition.eof": True,
            "enable.auto.commit": False,
            **broker.client_settings(),
        }
    )
    for partition in range(SHARDS):
        consumer.assign([TopicPartition(TOPIC, partition, 0)])
        while True:
            message = consumer.poll(TIMEOUT_SECONDS)
            assert message is not None, "Kafka is silent"
            error = message.error()
            if error is not None:
                assert error.code() == KafkaError._PARTITION_EOF, error
                break
            yield partition, json.loads(message.value() or b"")
    consumer.close()


def verify_delivery(payments: int, kafka: Iterator[tuple[int, dict]], receiver: Receiver) -> int:
    """Compares the delivered events with the payments. Returns the number of events in Kafka."""
    ids: set[str] = set()
    wanted: set[str] = set()
    paid: set[int] = set()
    last: dict[int, str] = {}
    events = marks = 0
    for partition, event in kafka:
        kind, data = event["type"], event["data"]
        assert last.get(partition, "") <= event["sequence"], "a partition must be in order"
        last[partition] = event["sequence"]
        if events % 100 == 0 or kind != "fen.transfer.posted":
            VALIDATOR.validate(event)
        events += 1
        ids.add(event["id"])
        marks += kind == "fen.balance.crossed"
        if kind.startswith("fen.transfer."):
            paid.add(int(data["id"]))
        if kind == "fen.transfer.posted" and data["debit_account_id"] == str(WANTED):
            wanted.add(event["id"])
    assert len(ids) == events, f"{events - len(ids)} events are duplicated in Kafka"
    missing = set(range(1, payments + 1)) - paid
    assert not missing, f"{len(missing)} payments are not in Kafka"
    got = {sent for sent, event in receiver.events.items() if event["type"] == "fen.transfer.posted"}
    assert got == wanted, f"{len(wanted - got)} events did not reach the endpoint, {len(got - wanted)} were unexpected"
    output = [event["data"]["balance"] for event in receiver.events.values() if event["type"] == "fen.balance.crossed"]
    assert (marks, output) == (1, ["-1"]), f"a marker must be delivered once; counts: {marks} and {output}"
    return events


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument(
        "--fen", type=Path, required=True, help="the path of fen; fen-relay with the kafka feature must be next to it"
    )
    parser.add_argument("--events", type=int, default=40_000, help="payments")
    parser.add_argument("--kills", type=int, default=8)
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32))
    arguments = parser.parse_args()
    print(f"seed {arguments.seed}", flush=True)
    rng = random.Random(arguments.seed)
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        nodes, broker, receiver = Nodes(arguments.fen.resolve(), work), Broker({TOPIC: SHARDS, POSITIONS: 1}, work), Receiver()
        relay = None
        try:
            with Client(nodes.addresses, certificates=nodes.folder, timeout=120) as fen:
                fen.create_accounts([Account(id=number, ledger=156, code=1) for number in (BANK, WANTED, OTHER)]).check()
            configure(nodes, broker, receiver, work)
            relay = Relay(arguments.fen.resolve(), work)
            wait_until("the relay delivers", relay.has_everything)
            done = threading.Event()
            threading.Thread(target=pay, args=(nodes, arguments.events, done), daemon=True).start()
            for turn in range(arguments.kills):
                time.sleep(rng.uniform(0.2, 1.0))
                disturb(["relay", "broker", "receiver", "relay", "node"][turn % 5], nodes, relay, broker, receiver, rng)
            wait_until("all is paid", done.is_set)
            wait_until("all is delivered", relay.has_everything)
            events = verify_delivery(arguments.events, read_kafka(broker), receiver)
            print(f"{events} events are in Kafka once, {len(receiver.events)} at the endpoint; {receiver.repeats} redelivered")
            print(f"{broker.commits} transactions, {broker.aborts} aborted; {arguments.kills} processes killed")
        except BaseException:
            print((work / "relay.log").read_text()[-6000:], file=sys.stderr)
            raise
        finally:
            if relay is not None:
                relay.process.terminate()
                relay.process.wait(30)
            broker.stop()
            nodes.stop()


main()
