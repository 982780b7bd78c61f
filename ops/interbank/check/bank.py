"""The system under test: a cluster of three nodes, and `fen-interbank` with a short clock. Everything runs on loopback."""

from __future__ import annotations

import contextlib
import hashlib
import http.client
import itertools
import json
import os
import re
import signal
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
sys.path[1:1] = [str(HERE.parent / "clearing-house"), str(HERE.parents[2] / "cluster/clients/python/src")]

from fen_client import Account, AccountFlags, Client, Transfer  # noqa: E402
from schemes import Scheme, iban  # noqa: E402
from transports import Directories, Https, Transport  # noqa: E402

TIMEOUT_SECONDS = 300
"""Only a defect exceeds this, however busy the machine is."""
BANK_CODE = "37040044"
LEDGERS = {"EUR": 978, "USD": 840}
TOKEN = "token-of-the-test-clerk"
CUSTOMER_NAME = "Zoë Müller"

Json = dict[str, Any]


class Failure(Exception):
    """A check failed."""


def wait_until(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not holds():
        if time.monotonic() > deadline:
            raise Failure(f"timed out waiting until {what}")
        time.sleep(0.05)


def default_port() -> int:
    """Returns the first of 200 ports below the ephemeral range, apart from those of the other checks."""
    return 27000 + os.getpid() % 700


class Cluster:
    """`fen dev`, which restarts a killed node after two seconds."""

    def __init__(self, fen: Path, work: Path, port: int, shards: int, cleanup: contextlib.ExitStack) -> None:
        self.log = work / "cluster.log"
        command = [str(fen), "dev", "--data", str(work / "cluster"), "--port", str(port), "--shards", str(shards), "--plaintext"]
        self.fen, self.directory, self.command = fen, work / "cluster", command
        self.start()
        cleanup.callback(self.stop)
        self.wait_until_up()
        self.addresses = [f"127.0.0.1:{port + node}" for node in range(3)]
        self.client = cleanup.enter_context(Client(self.addresses, timeout=TIMEOUT_SECONDS))
        self.transfer_ids = itertools.count(1)
        self.killed: set[int] = set()
        self.customers: set[int] = set()
        self.client.create_accounts([Account(id=ledger, ledger=ledger, code=1) for ledger in LEDGERS.values()]).check()

    def start(self) -> None:
        with self.log.open("w") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log)

    def wait_until_up(self) -> None:
        wait_until("the nodes are up", lambda: "nodes are up" in self.log.read_text() or self.process.poll() is not None)
        if self.process.poll() is not None:
            raise Failure(f"the cluster did not start:\n{self.log.read_text()}")

    def set_election_timeout(self, ms: int) -> None:
        """Restarts the nodes with another Raft timing. With the default, a saturated machine hardly keeps a leader."""
        self.stop()
        for path in self.directory.glob("node-*.toml"):
            text = path.read_text()
            for key, value in (("heartbeat_ms", ms // 5), ("election_ms_min", ms), ("election_ms_max", 2 * ms)):
                text = re.sub(rf"{key} = \d+", f"{key} = {value}", text)
            path.write_text(text)
        self.start()
        self.wait_until_up()

    def open_accounts(self, currency: str, funds: dict[int, int]) -> None:
        """Opens customers' accounts with the given cents."""
        flags = AccountFlags.DEBITS_MUST_NOT_EXCEED_CREDITS
        self.client.create_accounts([Account(id=id, ledger=LEDGERS[currency], code=1, flags=flags) for id in funds]).check()
        names = self.directory.with_name("customers.csv")
        names.write_text("customer,name\n" + "".join(f"{id},{CUSTOMER_NAME}\n" for id in funds), encoding="utf-8")
        command = [str(self.fen), "customer", "import", str(names), "--endpoint", ",".join(self.addresses)]
        # Exit code 3 means that a shard was unavailable.
        wait_until(
            "the names are stored", lambda: subprocess.run(command, stdout=subprocess.DEVNULL, check=False).returncode != 3
        )
        self.customers.update(funds)
        self.deposit(currency, funds)

    def deposit(self, currency: str, funds: dict[int, int]) -> None:
        ledger = LEDGERS[currency]
        deposits = [
            Transfer(
                id=next(self.transfer_ids), debit_account_id=ledger, credit_account_id=id, amount=cents, ledger=ledger, code=1
            )
            for id, cents in funds.items()
        ]
        self.client.create_transfers(deposits).check()

    def balances(self, ids: list[int]) -> dict[int, tuple[int, int]]:
        """Returns each account's credit balance, and the sum of its open reservations."""
        return {
            account.id: (account.credits_posted - account.debits_posted, account.credits_pending + account.debits_pending)
            for account in self.client.lookup_accounts(ids)
        }

    def kill(self, node: int) -> None:
        pid = int(re.findall(rf"(?:node {node}: process|node-{node}\.toml is process) (\d+)", self.log.read_text())[-1])
        if pid not in self.killed:
            self.killed.add(pid)
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def stop(self) -> None:
        self.process.send_signal(signal.SIGINT)
        self.process.wait(TIMEOUT_SECONDS)


def create_certificates(directory: Path) -> None:
    """Creates a CA, and certificates for the bank, the clearing house and another bank, for both ends of a connection."""
    request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"]
    leaf = ["-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE", "-addext"]
    local, other = [*leaf, "subjectAltName=IP:127.0.0.1"], [*leaf, "subjectAltName=DNS:other-bank.example"]
    for name, options in (("ca", ["-addext", "keyUsage=keyCertSign"]), ("bank", local), ("house", local), ("other", other)):
        files = ["-subj", f"/CN={name}", "-keyout", f"{name}.key", "-out", f"{name}.pem"]
        subprocess.run([*request, *files, *options], cwd=directory, check=True, capture_output=True)


class Interbank:
    """One or two instances of `fen-interbank` that share their state. The second one is a standby."""

    def __init__(self, program: Path, directory: Path, scheme: Scheme, port: int) -> None:
        """Uses four ports from `port`, and the three account ids from `port * 10`."""
        self.program, self.directory, self.scheme, self.port = program, directory, scheme, port
        self.settlement, self.in_doubt, self.suspense = range(port * 10, port * 10 + 3)
        self.processes: list[subprocess.Popen[bytes]] = []
        self.active = 0
        self.is_stopped = False
        self.connections = threading.local()
        self.transport_settings = 'inbox = "in"\noutbox = "out"'
        directory.mkdir()
        self.transport: Transport = Directories(directory / "in", directory / "out")

    def use_directories(self, parent: Path) -> None:
        self.transport_settings = f'inbox = "{parent}/in"\noutbox = "{parent}/out"'
        self.transport = Directories(parent / "in", parent / "out")

    def use_https(self) -> None:
        create_certificates(self.directory)
        house, bank = self.port + 2, self.port + 3
        self.transport_settings = (
            f'url = "https://127.0.0.1:{house}/messages"\nlisten = "127.0.0.1:{bank}"\n'
            'ca = "ca.pem"\ncertificate = "bank.pem"\nkey = "bank.key"'
        )
        files = [self.directory / name for name in ("ca.pem", "house.pem", "house.key")]
        self.transport = Https(house, f"https://127.0.0.1:{bank}/messages", *files)

    def start(self, cluster: Cluster, profile: str, instances: int, cleanup: contextlib.ExitStack, screens: bool = False) -> None:
        """`profile` overrides keys of the scheme's profile."""
        screening = "{}" if screens else '"off"'
        (self.directory / "profile.toml").write_text(f'extends = "{self.scheme.name}"\n{profile}')
        (self.directory / "bank-key").write_text(os.urandom(32).hex())
        cleanup.callback(self.stop)
        for instance in range(instances):
            (self.directory / f"{instance}.toml").write_text(f"""
cluster = {json.dumps(cluster.addresses)}
state = "state"
key = "bank-key"
listen = "127.0.0.1:{self.port + instance}"
scheme = "profile.toml"
bank = "{self.scheme.bank}"
clearing_house = "{self.scheme.house}"
iban_bank_code = "{BANK_CODE}"
recalls = "{"manual" if self.scheme.is_fednow else "accept"}"
position_limit = "off"
approve_above = "off"
screening = {screening}
[accounts]
settlement = {self.settlement}
in_doubt = {self.in_doubt}
suspense = {self.suspense}
[transport]
{self.transport_settings}
[[user]]
name = "clerk"
token_sha256 = "{hashlib.sha256(TOKEN.encode()).hexdigest()}"
roles = ["payments", "compliance"]
""")
            self.processes.append(self.spawn(instance))
            self.get("/v1/status")

    def spawn(self, instance: int) -> subprocess.Popen[bytes]:
        with (self.directory / "log").open("a") as log:
            command = [str(self.program), "--config", str(self.directory / f"{instance}.toml")]
            return subprocess.Popen(command, stdout=log, stderr=log, umask=0)

    def check_files_are_private(self) -> None:
        """The program runs with a umask of 0, and finds the transport's directories with the default mode."""
        state, transport = self.directory / "state", [self.directory / "in", self.directory / "out"]
        for path in [state, *state.rglob("*"), *(transport if isinstance(self.transport, Directories) else [])]:
            with contextlib.suppress(FileNotFoundError):
                if path.stat().st_mode & 0o077:
                    raise Failure(f"other users have access to {path}")

    def check_other_bank_is_rejected(self) -> None:
        """Another certificate from the scheme's CA must not pass for the clearing house's."""
        context = ssl.create_default_context(cafile=self.directory / "ca.pem")
        context.load_cert_chain(self.directory / "other.pem", self.directory / "other.key")
        connection = http.client.HTTPSConnection("127.0.0.1", self.port + 3, timeout=TIMEOUT_SECONDS, context=context)
        with contextlib.closing(connection), contextlib.suppress(OSError):
            connection.request("POST", "/messages", b"<Document/>")
            raise Failure(f"another bank's message got the status {connection.getresponse().status}")
        wait_until("the rejection is logged", lambda: "not valid for name" in (self.directory / "log").read_text())

    def kill(self) -> None:
        """Kills the instance that responded last, and starts it again."""
        instance = self.active
        old = self.processes[instance]
        self.check_running()
        old.kill()
        old.wait()
        self.processes[instance] = self.spawn(instance)

    def check_running(self) -> None:
        for process in self.processes:
            if process.poll() not in (None, -signal.SIGKILL):
                raise Failure(f"fen-interbank exited with {process.returncode}:\n{(self.directory / 'log').read_text()[-2000:]}")

    def stop(self) -> None:
        self.is_stopped = True
        for process in self.processes:
            process.kill()
            process.wait()

    def number(self, account: int) -> str:
        return str(account) if self.scheme.is_fednow else iban(BANK_CODE, account)

    def order(self, order_id: str, account: int, cents: int, creditor_account: str) -> Json:
        return {
            "id": order_id,
            "end_to_end_id": order_id,
            "amount": f"{cents // 100}.{cents % 100:02}",
            "debtor": {"account": self.number(account)},
            "creditor": {
                "name": "Åsa Öberg & Söhne",
                "account": creditor_account,
                "bank": self.scheme.other_bank,
                "country": "SE",
                "address_parts": {"postcode": "211 19", "town": "Malmö", "region": "Skåne"},
            },
            "remittance": f"invoice <{order_id}>",
        }

    def call(self, method: str, path: str, body: object = None) -> tuple[int, Any]:
        """Retries until an active instance responds. Every request is idempotent."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        headers = {"authorization": f"Bearer {TOKEN}", "content-type": "application/json"}
        payload = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        instance, problem = self.active, ""
        while time.monotonic() < deadline and not self.is_stopped:
            new = http.client.HTTPConnection("127.0.0.1", self.port + instance, timeout=TIMEOUT_SECONDS)
            connection = vars(self.connections).setdefault(str(instance), new)
            try:
                connection.request(method, path, payload, headers)
                response = connection.getresponse()
                data = response.read()
                if response.status == 500:
                    raise Failure(f"{method} {path}: internal error: {data!r}")
                result = json.loads(data) if response.status < 500 else None
                if result is not None and not (path == "/v1/status" and result.get("active") is False):
                    self.active = instance
                    return response.status, result
                problem = f"{response.status} {data!r}"
            except (OSError, http.client.HTTPException) as error:
                problem = str(error)
                connection.close()
            self.check_running()
            instance = (instance + 1) % len(self.processes)
            time.sleep(0.2)
        raise Failure(f"{method} {path}: no response: {problem}")

    def get(self, path: str) -> Any:
        status, result = self.call("GET", path)
        if status != 200:
            raise Failure(f"GET {path}: {status} {result}")
        return result

    def payments(self, name: str) -> Iterator[Json]:
        after = ""
        while page := self.get(f"/v1/payments?list={name}&limit=2000{after}")["payments"]:
            yield from page
            after = f"&after={page[-1]['id']}"

    def is_idle(self) -> bool:
        status = self.get("/v1/status")
        return not any(status[key] for key in ("open", "in_doubt", "owed", "inbox", "outbox"))
