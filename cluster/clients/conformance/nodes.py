"""Test clusters on loopback, and plain HTTP access to them that does not go through a client library."""

from __future__ import annotations

import atexit
import http.client
import json
import random
import secrets
import socket
import ssl
import struct
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any

from scenario import Event

STARTUP_SECONDS = 180


def free_ports(offsets: Sequence[int]) -> int:
    """Returns a base port, below the ephemeral range, at which all `offsets` are free.

    They stay reserved until this process exits, even while no node listens. As in `cluster/base/src/local.rs`, which searches the
    same range, the reservation is a UDP socket on each port.
    """
    for _ in range(100):
        base = random.SystemRandom().randrange(10_000, 19_000)
        with ExitStack() as reservations:
            try:
                for offset in offsets:
                    reservations.enter_context(socket.socket(type=socket.SOCK_DGRAM)).bind(("127.0.0.1", base + offset))
                    with socket.socket() as probe:
                        probe.bind(("127.0.0.1", base + offset))
            except OSError:
                continue
            atexit.register(reservations.pop_all().close)
        return base
    raise RuntimeError("no free ports")


def _run(*command: object) -> str:
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=STARTUP_SECONDS, check=False)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def slot(id_: int) -> int:
    """The slot of a customer's id, by the hash in `ledger/core/book/src/home.rs`."""
    mixed = id_ >> 64 or id_
    mixed = (mixed ^ mixed >> 30) * 0xBF58476D1CE4E5B9 % 2**64
    return (mixed ^ mixed >> 27) * 0x94D049BB133111EB % 2**64 >> 52


def id_home(id_: int) -> int:
    """The home slot of a transfer's id."""
    return slot(id_ >> 64 ^ id_ % 2**64 & ~0xFFF) ^ id_ & 0xFFF


def _pack(event: Event) -> bytes:
    wide = b"".join(number.to_bytes(16, "little") for number in (*event[:5], 0))
    return wide + struct.pack("<16xIHHQ", event.ledger, event.code, event.flags, event.timestamp)


class Cluster:
    """Five plaintext nodes with two shards, so that one shard can lose its quorum while the other keeps it."""

    def __init__(self, fen: Path, directory: Path) -> None:
        self._fen, self._directory = fen, directory
        self._port = free_ports(range(20))
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        self._status_names: dict[str, dict[str, str]] = {}
        self.addresses = [f"127.0.0.1:{self._port + node}" for node in range(1, 6)]
        self.customers = {1 + slot(customer) // 2048: customer for customer in range(1, 64)}
        """One customer on each shard."""
        self.retries = 0
        """How many requests may have been executed more than once."""

    @contextmanager
    def running(self) -> Iterator[Cluster]:
        """Creates the cluster, and kills its nodes afterwards."""
        self._directory.mkdir()
        cluster_id = secrets.token_hex(16)
        try:
            for node, address in enumerate(self.addresses, 1):
                self._config(node).write_text(
                    f'cluster = "{cluster_id}"\nnode = {node}\ndata = "node-{node}"\nclient_address = "{address}"\n'
                    f'peer_address = "127.0.0.1:{self._port + 10 + node}"\n[security]\nplaintext = true\n'
                    "[tempo]\nheartbeat_ms = 200\nelection_ms_min = 1200\nelection_ms_max = 2000\n"
                )
                self.start(node)
            _run(self._fen, "cluster", "init", "--shards", 2, *map(self._config, self._processes))
            self._status_names = json.loads(self._request("GET", "/v1/records/statuses")[1])
            yield self
        finally:
            for node in list(self._processes):
                self.kill(node)

    def start(self, node: int) -> None:
        """Starts a node."""
        with (self._directory / f"node-{node}.log").open("a") as log:
            self._processes[node] = subprocess.Popen([self._fen, "start", "--config", self._config(node)], stdout=log, stderr=log)

    def kill(self, node: int) -> None:
        """Sends SIGKILL to a node."""
        process = self._processes.pop(node)
        process.kill()
        process.wait()

    def shards(self) -> dict[int, dict[str, Any]]:
        """The status of each shard, with its `leader` and `voters`."""
        command = [str(self._fen), "cluster", "status", "--json", "--endpoint", self._address()]
        # The exit status reports the cluster's health, which is not needed here.
        status = subprocess.run(command, capture_output=True, timeout=STARTUP_SECONDS, check=False).stdout
        return {group["group"]: group for group in json.loads(status)["groups"] if group["group"] in (1, 2)}

    def leader(self, shard: int) -> int:
        """Waits until a shard has a leader."""
        deadline = time.monotonic() + STARTUP_SECONDS
        while not (leader := self.shards()[shard]["leader"]):
            assert time.monotonic() < deadline, f"shard {shard} has no leader"
            time.sleep(0.2)
        return int(leader)

    def terms(self) -> list[int]:
        """The Raft term of each shard, which changes with every election."""
        return [shard["term"] for shard in self.shards().values()]

    def submit(self, kind: str, events: Sequence[Event]) -> list[str] | None:
        """Sends one request. Returns the statuses, or `None` if the request is rejected."""
        status, body = self._request("POST", f"/v1/records/{kind}", b"".join(map(_pack, events)))
        if status == 400:
            return None
        assert status == 200, body
        return [self._status_names[kind][str(number)] for (number,) in struct.iter_unpack("<8xH6x", body)]

    def look_up(self, kind: str, ids: Sequence[int]) -> list[dict[str, Any] | None]:
        """The accounts or transfers with these ids."""
        return self.execute({"op": f"lookup_{kind}", "ids": ids})

    def execute(self, command: dict[str, Any]) -> list[Any]:
        """Sends a command of `fen exec` without a request id, and returns its results."""
        status, body = self._request("POST", "/v1/commands", json.dumps(command).encode())
        assert status == 200, body
        results: list[Any] = json.loads(body)["results"]
        return results

    def _request(self, method: str, path: str, body: bytes | None = None) -> tuple[int, bytes]:
        """Retries while a node starts or a leader is elected."""
        deadline = time.monotonic() + STARTUP_SECONDS
        while time.monotonic() < deadline:
            with closing(http.client.HTTPConnection(self._address(), timeout=STARTUP_SECONDS)) as connection:
                try:
                    connection.request(method, path, body, {"Fen-Timeout-Ms": "60000"})
                    response = connection.getresponse()
                    self.retries += "Fen-Retried" in response.headers
                    if response.status != 503:
                        return response.status, response.read()
                except ConnectionError:
                    pass
            self.retries += 1
            time.sleep(0.1)
        raise TimeoutError(f"no response to {path}")

    def _address(self) -> str:
        """The node that has been running longest."""
        return self.addresses[next(iter(self._processes)) - 1]

    def _config(self, node: int) -> Path:
        return self._directory / f"node-{node}.toml"


class SecureNode:
    """One node with TLS and access control. The teller needs approval above `LIMIT`; accounts 1 and 2 exist."""

    LIMIT = 100_000

    def __init__(self, fen: Path, directory: Path) -> None:
        self._fen, self._directory = fen, directory
        self._port = free_ports([0, 100, 300])
        self.address = f"127.0.0.1:{self._port}"
        self.teller = directory / "teller"
        self.daily_teller = directory / "daily"
        """The certificates of a teller who also has a daily limit."""

    @contextmanager
    def running(self) -> Iterator[SecureNode]:
        """Starts the node, and stops it afterwards."""
        self._directory.mkdir()
        root, log = self._directory / "root", self._directory / "log"
        with log.open("w") as output:
            command = [str(self._fen), "dev", "--nodes", "1", "--shards", "1", "--data", str(root), "--port", str(self._port)]
            process = subprocess.Popen(command, stdout=output, stderr=output)
        try:
            deadline = time.monotonic() + STARTUP_SECONDS
            while "nodes are up" not in log.read_text():
                assert process.poll() is None and time.monotonic() < deadline, log.read_text()
                time.sleep(0.1)
            limit = ["teller", "--ledger", "156", "--up-to", f"{self.LIMIT // 100}.00"]
            officer = ["security-officer"]
            roles = {"officer1": officer, "officer2": officer, "teller": limit, "daily": [*limit, "--per-day", "50000.00"]}
            roles["checker"] = ["teller", "--ledger", "156"]
            for name, role in roles.items():
                _run(self._fen, "access", "issue", name, "--authority", root, "--out", self._directory / name)
                self._as("root", "access", "grant", name, *role)
            for account in (1, 2):
                self._as("root", "account", "open", account, "--currency", "CNY", "--bank", "--code", 1001)
            self._as("officer1", "access", "close")
            yield self
        finally:
            process.terminate()
            process.wait(STARTUP_SECONDS)

    def proposals(self) -> set[int]:
        """The ids of the approval requests."""
        return {int(proposal["id"]) for proposal in json.loads(self._as("teller", "proposals", "--json"))}

    def get(self, path: str) -> Any:
        """Reads as a teller without a limit."""
        return self._request("GET", path)

    def approve(self, proposal_id: int, digest: str) -> None:
        """Approves as a teller without a limit."""
        self._request("POST", f"/v1/proposals/{proposal_id}/approve", json.dumps({"hash": digest}))

    def _request(self, method: str, path: str, body: str | None = None) -> Any:
        certificates = self._directory / "checker"
        tls = ssl.create_default_context(cafile=certificates / "authority.pem")
        tls.load_cert_chain(certificates / "client.pem", certificates / "client.key")
        with closing(http.client.HTTPSConnection(self.address, timeout=STARTUP_SECONDS, context=tls)) as connection:
            connection.request(method, path, body, {"Fen-Timeout-Ms": "60000"})
            response = connection.getresponse()
            assert response.status == 200, response.read()
            return json.load(response)

    def _as(self, name: str, *arguments: object) -> str:
        return _run(self._fen, *arguments, "--endpoint", self.address, "--certificates", self._directory / name)
