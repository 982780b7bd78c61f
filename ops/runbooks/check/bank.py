"""A small bank on this machine, as its operators see it: machines with a node each, and a customer who pays all the time.

All of it runs in namespaces of its own (`enter`): addresses 127.0.0.N, disks in memory, and processes that end with the run,
however it ends.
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

from watching import Prometheus

if TYPE_CHECKING:
    from fen_client import Client, Transfer

CLIENT = Path(__file__).resolve().parents[3] / "cluster/clients/python/src"
INSIDE = "FEN_ALERTS_FOLDER"
UNSHARE = ["unshare", "--user", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
DISK = "size=4g"
OURS, ANNA = 1, 1001
SLOW_LINE_SECONDS = 8


class Astray(Exception):
    """A page sends its reader astray, or an alert does not come or does not go."""


def enter() -> Path:
    """Runs this program again in namespaces of its own; returns in that second run, with a folder that ends with it."""
    if INSIDE in os.environ:
        # Who began this run holds the other end of its standard input. With the first process all others end.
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


def until(what: str, is_so: Callable[[], bool], seconds: float = 90) -> float:
    """Waits for something; how long it took."""
    begun = time.monotonic()
    while not is_so():
        if time.monotonic() > begun + seconds:
            raise Astray(f"not within {seconds:.0f} s: {what}")
        time.sleep(0.2)
    return time.monotonic() - begun


def typed(command: str, folder: Path | None = None, seconds: float = 120) -> tuple[int, str]:
    """What somebody types into a shell: how it ends, and what it prints."""
    words = ["timeout", str(seconds), "sh", "-c", command]
    told = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, cwd=folder)
    return told.returncode, told.stdout


def must(command: str, folder: Path | None = None) -> str:
    """The same, where it has to succeed."""
    code, told = typed(command, folder)
    if code != 0:
        raise Astray(f"`{command}` ends with {code}: {told.strip()}")
    return told


class Machine:
    """A machine with a node: its service, its disk, its clock."""

    def __init__(self, folder: Path, name: str, host: str, config: Path) -> None:
        self.name, self.host, self.config = name, host, config
        self.disk, self.clock, self.journal = folder / name, folder / f"{name}.clock", folder / f"{name}.log"
        self.disk.mkdir()
        must(f"mount -t tmpfs -o {DISK} fen {self.disk}")
        # What is wrong with the machine, as its node's environment.
        self.fault: dict[str, str] = {}
        self.process: subprocess.Popen[bytes] | None = None

    def configure(self, archive: Path) -> None:
        """Makes a configuration of `fen cluster prepare` one of a machine that shares its system with others."""
        text = self.config.read_text().replace("/var/lib/fen", str(self.disk / "fen"))
        text = text.replace("127.0.0.1:7201", f"{self.host}:7201")
        text += f'\n[archive]\ndirectory = "{archive}"\nevery_seconds = 1\nlog_mb_max = 8\n'
        # A busy machine that runs all nodes lets each wait for longer than a machine of its own would.
        text += "\n[tempo]\nheartbeat_ms = 200\nelection_ms_min = 1000\nelection_ms_max = 2000\n"
        self.config.write_text(text + "\n[limits]\nsegment_mb = 4\nreplay_mb = 8\nkept_entries = 8\n")

    def order(self, command: str) -> str:
        """What an operator types there."""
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
        """So much of its disk is full from now on."""
        for _ in range(100):
            disk = os.statvfs(self.disk)
            used = (disk.f_blocks - disk.f_bfree) * disk.f_frsize
            # Somebody may write meanwhile: then once more.
            if typed(f"mount -o remount,size={int(used / share)} {self.disk}")[0] == 0:
                return
        raise Astray(f"the disk of {self.name} cannot be made smaller")

    def make_room(self) -> None:
        """It is large again."""
        must(f"mount -o remount,{DISK} {self.disk}")

    def set_clock(self, seconds: str) -> None:
        """It is so many seconds off; a node that did not begin with such a clock sees it from its next start on."""
        library = next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)
        if library is None:
            raise Astray("faketime is not installed")
        self.clock.write_text(seconds)
        wrong = {"FAKETIME_TIMESTAMP_FILE": str(self.clock), "FAKETIME_CACHE_DURATION": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}
        self.fault = {"LD_PRELOAD": str(library), "NO_FAKE_STAT": "1", **wrong}

    def start(self) -> None:
        """Its service begins."""
        with self.journal.open("ab") as log:
            command = ["fen", "start", "--config", str(self.config)]
            self.process = subprocess.Popen(command, stdout=log, stderr=log, env={**os.environ, **self.fault})

    def tell(self, what: signal.Signals) -> None:
        """Its node is stopped for a while, or goes on."""
        assert self.process is not None
        self.process.send_signal(what)

    def stop(self, how: signal.Signals = signal.SIGKILL) -> None:
        """Its node ends."""
        if self.process is not None:
            self.process.send_signal(how)
            self.process.wait(60)
            self.process = None


def cents_for_anna(ids: list[int]) -> list[Transfer]:
    """A payment of a cent for each id."""
    from fen_client import Transfer

    return [Transfer(id=id_, debit_account_id=OURS, credit_account_id=ANNA, amount=1, ledger=156, code=1) for id_ in ids]


class Customer(threading.Thread):
    """Is paid a cent at a time, each until it is answered. What was answered has to be there in the end."""

    def __init__(self, addresses: str, certificates: Path) -> None:
        super().__init__(daemon=True)
        self.addresses, self.certificates = addresses, certificates
        self.paid, self.counting = 0, threading.Lock()
        # It has paid enough; its bank is gone.
        self.is_done, self.is_over = threading.Event(), threading.Event()

    def run(self) -> None:
        """Until it is enough."""
        while not self.is_done.wait(0.25):
            self.pay(1)

    def pay(self, times: int, cents: int = 1, is_enough: threading.Event | None = None) -> None:
        """So many batches one after the other, with so many payments of a cent each."""
        from fen_client import Client, new_id

        with Client(self.addresses, certificates=self.certificates, timeout=10) as fen:
            for _ in range(times):
                self.send(fen, [new_id() for _ in range(cents)])
                if self.is_over.is_set() or (is_enough and is_enough.is_set()):
                    return

    def pay_over_a_slow_line(self, host: str, lines: int, cents: int, is_enough: threading.Event) -> None:
        """Sends one batch over so many connections at once, again and again; when it is enough, once as programs should.

        Its last payment comes seconds after the rest, so that a node holds more than it may, however fast it is.
        """
        from fen_client import Client, new_id
        from fen_client.records import pack_all

        ids = [new_id() for _ in range(cents)]
        batch = pack_all(cents_for_anna(ids))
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
                # A node that turns a call away may hang up before all of it has come.
                with closing(line), suppress(OSError, http.client.HTTPException):
                    line.request("POST", "/v1/records/transfers", slowly(), headers)
                    line.getresponse().read()

        with ThreadPoolExecutor(lines) as threads:
            for sender in [threads.submit(keep_sending) for _ in range(lines)]:
                sender.result()
        with Client(self.addresses, certificates=self.certificates, timeout=10) as fen:
            self.send(fen, ids)

    def send(self, fen: Client, ids: list[int]) -> None:
        """Payments of a cent each, until they are answered."""
        from fen_client import RequestError, Unreachable

        cents = cents_for_anna(ids)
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
        """One payment with this id; why it was refused, if it was."""
        from fen_client import Client, RequestError

        with Client(self.addresses, certificates=self.certificates, timeout=30) as fen:
            try:
                self.send(fen, [id_])
            except RequestError as error:
                return str(error)
        return ""

    def has(self) -> int:
        """What the books say that was paid."""
        from fen_client import Client

        with Client(self.addresses, certificates=self.certificates, timeout=30) as fen:
            return fen.lookup_accounts([ANNA])[0].credits_posted


class Bank:
    """Three machines with a cluster, as the guide founds one."""

    def __init__(self, folder: Path, has_backup: bool) -> None:
        self.folder, self.others = folder, list[subprocess.Popen[bytes]]()
        self.store, self.archive = folder / "store", folder / "archive"
        (self.store / "fen").mkdir(parents=True)
        self.archive.mkdir()
        self.mount_archive()
        must("fen cluster prepare bank 127.0.0.1 127.0.0.2 127.0.0.3", folder)
        self.machines = {node: self.machine(node, f"127.0.0.{node}") for node in (1, 2, 3)}
        for machine in self.machines.values():
            machine.start()
        until("the cluster is founded", lambda: typed("fen cluster init bank/node-*/node.toml", folder)[0] == 0)
        for words in (f"{OURS} --bank --code 1001", str(ANNA)):
            must(f"fen account open {words} --currency CNY {self.reach}", folder)
        if has_backup:
            must(f"fen cluster backup backup {self.reach}", folder)
        self.customer = Customer(self.addresses, folder / "bank/operator")
        self.customer.start()
        self.prometheus = Prometheus(folder)
        self.watch()

    def machine(self, node: int, host: str) -> Machine:
        """A machine with a configuration."""
        machine = Machine(self.folder, f"node-{node}", host, self.folder / f"bank/node-{node}/node.toml")
        machine.configure(self.archive / "fen")
        return machine

    def mount_archive(self) -> None:
        """The folder that all nodes share is there."""
        must(f"mount --bind {self.store} {self.archive}")

    @property
    def addresses(self) -> str:
        """Of all nodes, for clients."""
        return ",".join(f"{machine.host}:7001" for machine in self.machines.values())

    @property
    def reach(self) -> str:
        """The words with which commands reach the cluster."""
        return f"--endpoint {self.addresses} --certificates bank/operator"

    def watch(self, *others: str) -> None:
        """Prometheus asks the nodes that there are."""
        self.prometheus.watch([*(f"{machine.host}:7201" for machine in self.machines.values()), *others])

    def is_well(self) -> bool:
        """Whether an operator would say so."""
        return typed(f"fen cluster status {self.reach}", self.folder)[0] == 0

    def figures(self, name: str) -> dict[int, int]:
        """What each node that answers shows of the customers' shard."""
        found = {}
        for node, machine in self.machines.items():
            with suppress(OSError), urllib.request.urlopen(f"http://{machine.host}:7201/metrics", timeout=5) as told:
                line = re.search(rf'^{name}{{node="{node}",group="1"}} (\d+)$', told.read().decode(), re.MULTILINE)
                if line is not None:
                    found[node] = int(line[1])
        return found

    def leader(self) -> Machine:
        """The machine that leads the customers' shard."""
        until("somebody leads", lambda: 1 in self.figures("fen_group_leads").values())
        leads = self.figures("fen_group_leads")
        return self.machines[max(leads, key=lambda node: leads[node])]

    def follower(self) -> Machine:
        """Another one."""
        leader = self.leader()
        return next(machine for machine in self.machines.values() if machine is not leader)

    def beside(self, *command: object) -> subprocess.Popen[bytes]:
        """A program that runs beside the nodes."""
        words = [str(word) for word in command]
        with (self.folder / f"{words[0]}.log").open("ab") as log:
            process = subprocess.Popen(words, stdout=log, stderr=log, cwd=self.folder)
        self.others.append(process)
        return process

    def check(self) -> None:
        """Every payment that was answered is in the books, and these are right."""
        self.customer.is_done.set()
        self.customer.join(60)
        has = self.customer.has()
        if has != self.customer.paid:
            raise Astray(f"{self.customer.paid} payments were answered, and {has} are in the books")
        code, told = typed(f"fen verify {self.reach}", self.folder, 900)
        if code != 0:
            raise Astray(f"`fen verify` ends with {code}: {told}")

    def close(self) -> None:
        """Ends all that runs."""
        self.customer.is_done.set()
        self.customer.is_over.set()
        self.customer.join(60)
        for machine in self.machines.values():
            machine.stop()
        for process in [*self.others, self.prometheus.process]:
            process.kill()
            process.wait()
