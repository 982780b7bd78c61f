"""A small test deployment as operators see it: machines with one node each, and a client that pays continuously.

Everything runs in private namespaces (`enter`), with addresses 127.0.0.N and in-memory disks. All processes end with the
run, even if it is killed.
"""

from __future__ import annotations

import http.client
import os
import re
import signal
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from monitoring import Prometheus

if TYPE_CHECKING:
    from fen_client import Client, Transfer

CLIENT = Path(__file__).resolve().parents[3] / "cluster/clients/python/src"
INSIDE = "FEN_ALERTS_FOLDER"
UNSHARE = ["unshare", "--user", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
DISK = "size=4g"
OURS, ANNA = 1, 1001
SLOW_LINE_SECONDS = 8


class CheckFailed(Exception):
    """A runbook is wrong, or an alert does not fire or does not clear."""


def enter() -> Path:
    """Re-executes this program in private namespaces. Returns a temporary directory in that second process."""
    if INSIDE in os.environ:
        # The parent holds the other end of standard input. When the namespace's first process exits, all others are killed.
        threading.Thread(target=lambda: (sys.stdin.read(), os._exit(1)), daemon=True).start()
        folder = Path(os.environ[INSIDE])
        must("ip link set lo up")
        must(f"mount -t tmpfs -o {DISK} fen {folder}")
        return folder
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory(prefix="fen-alerts-") as name:
        around = {**os.environ, INSIDE: name, "PYTHONPATH": str(CLIENT)}
        command = [*UNSHARE, sys.executable, *sys.argv]
        with subprocess.Popen(command, env=around, stdin=subprocess.PIPE, start_new_session=True) as inside:
            assert inside.stdin is not None
            try:
                code = inside.wait()
            finally:
                inside.stdin.close()
    sys.exit(code)


def until(what: str, condition: Callable[[], bool], seconds: float = 90) -> float:
    """Waits for a condition and returns how long that took."""
    started = time.monotonic()
    while not condition():
        if time.monotonic() > started + seconds:
            raise CheckFailed(f"not within {seconds:.0f} s: {what}")
        time.sleep(0.2)
    return time.monotonic() - started


def run_shell(command: str, folder: Path | None = None, seconds: float = 120) -> tuple[int, str]:
    """Runs a shell command and returns its exit code and output."""
    words = ["timeout", str(seconds), "sh", "-c", command]
    output = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, cwd=folder)
    return output.returncode, output.stdout


def must(command: str, folder: Path | None = None) -> str:
    """Runs a shell command that must succeed."""
    code, output = run_shell(command, folder)
    if code != 0:
        raise CheckFailed(f"`{command}` ends with {code}: {output.strip()}")
    return output


class Machine:
    """A machine with a node, and its service, disk and clock."""

    def __init__(self, folder: Path, name: str, host: str, config: Path) -> None:
        self.name, self.host, self.config = name, host, config
        self.disk, self.clock, self.journal = folder / name, folder / f"{name}.clock", folder / f"{name}.log"
        self.disk.mkdir()
        must(f"mount -t tmpfs -o {DISK} fen {self.disk}")
        # Environment variables that inject faults into the node.
        self.fault: dict[str, str] = {}
        self.process: subprocess.Popen[bytes] | None = None

    def configure(self, archive: Path) -> None:
        """Adapts a configuration from `fen cluster prepare` to a machine that runs several nodes."""
        text = self.config.read_text().replace("/var/lib/fen", str(self.disk / "fen"))
        text = text.replace("127.0.0.1:7201", f"{self.host}:7201")
        text += f'\n[archive]\ndirectory = "{archive}"\nevery_seconds = 1\nlog_mb_max = 8\n'
        # Timeouts must be longer when one busy machine runs all nodes.
        text += "\n[tempo]\nheartbeat_ms = 200\nelection_ms_min = 1000\nelection_ms_max = 2000\n"
        self.config.write_text(text + "\n[limits]\nsegment_mb = 4\nreplay_mb = 8\nkept_entries = 8\n")

    def order(self, command: str) -> str:
        """Runs an operator's command on this machine."""
        if command == "chronyc makestep":
            self.clock.write_text("+0")
        elif command.startswith("journalctl -u fen"):
            return self.journal.read_text()
        elif command.startswith("systemctl ") and command.endswith(" fen"):
            verb = command.split()[1]
            if verb in ("stop", "restart"):
                self.stop(signal.SIGTERM)
            if verb in ("start", "restart", "enable"):
                self.start()
        else:
            return must(command, self.disk)
        return ""

    def fill(self, share: float) -> None:
        """Shrinks the disk until this fraction of it is full."""
        for _ in range(100):
            disk = os.statvfs(self.disk)
            used = (disk.f_blocks - disk.f_bfree) * disk.f_frsize
            # Retry, because a concurrent write can make the remount fail.
            if run_shell(f"mount -o remount,size={int(used / share)} {self.disk}")[0] == 0:
                return
        raise CheckFailed(f"the disk of {self.name} cannot be made smaller")

    def restore_disk_size(self) -> None:
        """Restores the disk's size."""
        must(f"mount -o remount,{DISK} {self.disk}")

    def set_clock(self, seconds: str) -> None:
        """Offsets the clock by this many seconds. A node that started without an offset needs a restart to see it."""
        library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
        if library is None:
            raise CheckFailed("faketime is not installed")
        self.clock.write_text(seconds)
        wrong = {"FAKETIME_TIMESTAMP_FILE": str(self.clock), "FAKETIME_CACHE_DURATION": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        self.fault = {"LD_PRELOAD": str(library), "NO_FAKE_STAT": "1", **wrong}

    def start(self) -> None:
        """Starts the node."""
        with self.journal.open("ab") as log:
            command = ["fen", "start", "--config", str(self.config)]
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env={**os.environ, **self.fault})

    def tell(self, what: signal.Signals) -> None:
        """Pauses or resumes the node."""
        assert self.process is not None
        self.process.send_signal(what)

    def stop(self, how: signal.Signals = signal.SIGKILL) -> None:
        """Stops the node."""
        if self.process is not None:
            self.process.send_signal(how)
            self.process.wait(60)
            self.process = None


def cent_payments(ids: list[int]) -> list[Transfer]:
    """Builds a payment of one cent for each id."""
    from fen_client import Transfer

    return [Transfer(id=id_, debit_account_id=OURS, credit_account_id=ANNA, amount=1, ledger=156, code=1) for id_ in ids]


class Customer(threading.Thread):
    """A client that retries each one-cent payment until it is acknowledged. No acknowledged payment may be lost."""

    def __init__(self, addresses: str, certificates: Path) -> None:
        super().__init__(daemon=True)
        self.addresses, self.certificates = addresses, certificates
        self.paid, self.counting = 0, threading.Lock()
        # Stops the client, when the cluster is no longer needed.
        self.is_done, self.is_over = threading.Event(), threading.Event()

    def run(self) -> None:
        """Sends payments until stopped."""
        while not self.is_done.wait(0.25):
            self.pay(1)

    def pay(self, times: int, cents: int = 1, is_enough: threading.Event | None = None) -> None:
        """Sends batches of one-cent payments sequentially."""
        from fen_client import Client, new_id

        with Client(self.addresses, certificates=self.certificates, timeout=10) as fen:
            for _ in range(times):
                self.send(fen, [new_id() for _ in range(cents)])
                if self.is_over.is_set() or (is_enough and is_enough.is_set()):
                    return

    def pay_over_a_slow_line(self, host: str, lines: int, cents: int, is_enough: threading.Event) -> None:
        """Repeatedly sends one batch over many connections at once. When stopped, it sends the batch once, normally.

        The last payment is sent seconds after the rest, so that even a fast node exceeds its buffer limit.
        """
        from fen_client import Client, new_id
        from fen_client.records import pack_all

        ids = [new_id() for _ in range(cents)]
        batch = pack_all(cent_payments(ids))
        headers = {"Content-Type": "application/octet-stream", "Content-Length": str(len(batch))}
        security = ssl.create_default_context(cafile=self.certificates / "authority.pem")
        security.load_cert_chain(self.certificates / "client.pem", self.certificates / "client.key")

        def slowly() -> Iterator[bytes]:
            yield batch[: -len(batch) // cents]
            time.sleep(SLOW_LINE_SECONDS)
            yield batch[-len(batch) // cents :]

        def keep_sending() -> None:
            while not is_enough.wait(0.2):
                line = http.client.HTTPSConnection(host, 7001, context=security, timeout=30)
                # A node that rejects a request may close the connection before it has received all of it.
                with closing(line), suppress(OSError, http.client.HTTPException):
                    line.request("POST", "/v1/records/transfers", slowly(), headers)
                    line.getresponse().read()

        with ThreadPoolExecutor(lines) as threads:
            for sender in [threads.submit(keep_sending) for _ in range(lines)]:
                sender.result()
        with Client(self.addresses, certificates=self.certificates, timeout=10) as fen:
            self.send(fen, ids)

    def send(self, fen: Client, ids: list[int]) -> None:
        """Sends one-cent payments, retrying until they are acknowledged."""
        from fen_client import RequestError, Unreachable

        cents = cent_payments(ids)
        while not self.is_over.is_set():
            try:
                fen.create_transfers(cents).check()
            except RequestError as error:
                if error.status not in (429, 503, 507):
                    raise
            except Unreachable:
                pass
            else:
                with self.counting:
                    self.paid += len(ids)
                return
            time.sleep(0.1)

    def pay_as(self, id_: int) -> str:
        """Sends one payment with this id. Returns the error, if any."""
        from fen_client import Client, RequestError

        with Client(self.addresses, certificates=self.certificates, timeout=30) as fen:
            try:
                self.send(fen, [id_])
            except RequestError as error:
                return str(error)
        return ""

    def has(self) -> int:
        """Returns the total paid, according to the ledger."""
        from fen_client import Client

        with Client(self.addresses, certificates=self.certificates, timeout=30) as fen:
            return fen.lookup_accounts([ANNA])[0].credits_posted


class Bank:
    """A cluster on three machines, created as the guide describes."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.others = folder, list[subprocess.Popen[bytes]]()
        self.store, self.archive = folder / "store", folder / "archive"
        (self.store / "fen").mkdir(parents=True)
        self.archive.mkdir()
        self.mount_archive()
        must("fen cluster prepare bank 127.0.0.1 127.0.0.2 127.0.0.3", folder)
        self.machines = {node: self.machine(node, f"127.0.0.{node}") for node in (1, 2, 3)}
        for machine in self.machines.values():
            machine.start()
        until("the cluster is initialised", lambda: run_shell("fen cluster init bank/node-*/node.toml", folder)[0] == 0)
        for words in (f"{OURS} --bank --code 1001", str(ANNA)):
            must(f"fen account open {words} --currency CNY {self.reach}", folder)
        must(f"fen cluster backup backup {self.reach}", folder)
        self.customer = Customer(self.addresses, folder / "bank/operator")
        self.customer.start()
        self.prometheus = Prometheus(folder)
        self.watch()

    def machine(self, node: int, host: str) -> Machine:
        """Adds a machine with its configuration."""
        machine = Machine(self.folder, f"node-{node}", host, self.folder / f"bank/node-{node}/node.toml")
        machine.configure(self.archive / "fen")
        return machine

    def mount_archive(self) -> None:
        """Creates the directory that all nodes share."""
        must(f"mount --bind {self.store} {self.archive}")

    @property
    def addresses(self) -> str:
        """Returns the client addresses of all nodes."""
        return ",".join(f"{machine.host}:7001" for machine in self.machines.values())

    @property
    def reach(self) -> str:
        """Returns the command-line arguments that connect to the cluster."""
        return f"--endpoint {self.addresses} --certificates bank/operator"

    def watch(self, *others: str) -> None:
        """Makes Prometheus scrape the current nodes."""
        self.prometheus.watch([*(f"{machine.host}:7201" for machine in self.machines.values()), *others])

    def is_healthy(self) -> bool:
        """Returns whether `fen cluster status` reports a healthy cluster."""
        return run_shell(f"fen cluster status {self.reach}", self.folder)[0] == 0

    def shard_metrics(self, name: str) -> dict[int, int]:
        """Returns a metric of the customers' shard from each node that responds."""
        found = {}
        for node, machine in self.machines.items():
            with suppress(OSError), urllib.request.urlopen(f"http://{machine.host}:7201/metrics", timeout=5) as output:
                line = re.search(rf'^{name}{{node="{node}",group="1"}} (\d+)$', output.read().decode(), re.MULTILINE)
                if line is not None:
                    found[node] = int(line[1])
        return found

    def leader(self) -> Machine:
        """Returns the machine that leads the customers' shard."""
        until("somebody leads", lambda: 1 in self.shard_metrics("fen_group_is_leader").values())
        leads = self.shard_metrics("fen_group_is_leader")
        return self.machines[max(leads, key=lambda node: leads[node])]

    def follower(self) -> Machine:
        """Returns a machine that is not the leader."""
        leader = self.leader()
        return next(machine for machine in self.machines.values() if machine is not leader)

    def beside(self, *command: object) -> subprocess.Popen[bytes]:
        """Starts a program beside the nodes."""
        words = [str(word) for word in command]
        with (self.folder / f"{words[0]}.log").open("ab") as log:
            process = subprocess.Popen(words, stdout=log, stderr=log, cwd=self.folder)
        self.others.append(process)
        return process

    def check(self) -> None:
        """Checks that every acknowledged payment is in the ledger, and verifies the ledger."""
        self.customer.is_done.set()
        self.customer.join(60)
        has = self.customer.has()
        if has != self.customer.paid:
            raise CheckFailed(f"{self.customer.paid} payments were acknowledged, but the ledger has {has}")
        code, output = run_shell(f"fen verify {self.reach}", self.folder, 900)
        if code != 0:
            raise CheckFailed(f"`fen verify` exited with {code}: {output}")

    def close(self) -> None:
        """Stops all processes."""
        self.customer.is_done.set()
        self.customer.is_over.set()
        self.customer.join(60)
        for machine in self.machines.values():
            machine.stop()
        for process in [*self.others, self.prometheus.process]:
            process.kill()
            process.wait()
