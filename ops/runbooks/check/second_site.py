#!/usr/bin/env python3
"""Tests failover and failback under load, following `ops/runbooks/SecondSite.md`: second_site.py FEN [--times N]

Two sites run in network namespaces, joined by a link (line.py) that fails once. Clients send cross-shard payments. The
first site is killed, and two operators promote the second. The first site restarts, is fenced, and lists its lost
payments. It then becomes the standby, and takes over again in a planned switchover.

Clients must be served again within 60 s. No payment acknowledged more than 5 s before the failure may be lost, every lost
payment must be listed, no payment may be partly applied, and the planned switchover must lose nothing.

Requires root and Debian's packages iproute2 and rsync. It takes two to three minutes.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import random
import select
import statistics
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

LINE = Path(__file__).with_name("line.py")
CLIENT = Path(__file__).parents[3] / "cluster/clients/python/src"
SHARDS = 2
CUSTOMERS = 40
FUNDS = 1_000_000
BANK = (2**64 - 1) << 64 | 1
PAYERS = 3
BATCH = 10
LOAD_SECONDS = 60.0

SERVED_WITHIN_SECONDS = 60.0
LOST_SECONDS_MAX = 5.0
BOUND_SECONDS = 600.0


def customer(number: int) -> int:
    """Returns an account id. Consecutive accounts are on different shards about half of the time."""
    return number << 64 | 1


def run(*command: str | Path) -> str:
    """Runs a command that must succeed, and returns its output."""
    output = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False, timeout=120)
    if output.returncode != 0:
        raise SystemExit(f"{' '.join(str(word) for word in command)}: {output.stdout}{output.stderr}")
    return output.stdout


def until(what: str, condition: Callable[[], bool], seconds: float = 60) -> None:
    """Waits for a condition."""
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            raise SystemExit(f"not within {seconds:.0f} s: {what}")
        time.sleep(0.2)


def configured(fen: Path, authority: Path, folder: Path, hosts: list[str], more: str = "") -> list[Path]:
    """Writes the configurations and certificates of a new cluster, with a node at each address."""
    cluster, files = uuid.uuid4().hex, []
    for node, host in enumerate(hosts, 1):
        own = folder / f"node-{node}"
        own.mkdir(parents=True)
        file = own / "node.toml"
        file.write_text(
            f'cluster = "{cluster}"\nnode = {node}\ndata = "{own}/data"\n'
            f'peer_address = "{host}:7101"\nclient_address = "{host}:7001"\n{more}'
            f'[security]\nauthority = "authority.pem"\ncertificate = "node-{node}.pem"\nkey = "node-{node}.key"\n'
        )
        files.append(file)
    run(fen, "cluster", "issue", "--authority", authority, *files)
    return files


def inside(net: str, *command: str | Path) -> list[str]:
    """Returns a command that runs in a network namespace."""
    return ["nsenter", f"--net=/run/netns/{net}", *(str(word) for word in command)]


# The clients, which run as separate processes next to the second site.


def pay(addresses: list[str], certificates: str, name: str, file: Path) -> None:
    """Sends payments to whichever site responds until standard input ends, and logs each with its response time."""
    from fen_client import Client, RequestError, Transfer, Unreachable, new_id

    rng = random.Random(name)
    sites = itertools.cycle(
        [(number, Client(site, certificates=certificates, timeout=2)) for number, site in enumerate(addresses, 1)]
    )
    number, site = next(sites)
    with file.open("a", buffering=1) as log:
        while not select.select([sys.stdin], [], [], 0.02)[0]:
            pairs = [rng.sample(range(1, CUSTOMERS + 1), 2) for _ in range(BATCH)]
            payments = [
                Transfer(
                    id=new_id(),
                    debit_account_id=customer(one),
                    credit_account_id=customer(other),
                    amount=rng.randint(1, 9),
                    ledger=156,
                    code=1,
                )
                for one, other in pairs
            ]
            while True:
                try:
                    site.create_transfers(payments).check()
                    break
                except (RequestError, Unreachable):
                    number, site = next(sites)
            now = time.time()
            for one in payments:
                log.write(f"{one.id} {one.debit_account_id} {one.credit_account_id} {one.amount} {now} {number}\n")


class Site:
    """Three nodes in a namespace."""

    def __init__(self, trial: Trial, name: str, number: int) -> None:
        self.trial, self.name, self.number = trial, name, number
        self.net, self.lives = f"fen-{os.getpid()}-{name}", 0
        self.folder = trial.folder / name
        self.hosts = [f"10.88.{number}.{node}" for node in (1, 2, 3)]
        self.address = ",".join(f"{host}:7001" for host in self.hosts)
        self.archive, self.copy = self.folder / "archive", self.folder / "copy"
        self.processes: list[subprocess.Popen[bytes]] = []
        for folder in (self.archive, self.copy):
            folder.mkdir(parents=True)
        run("ip", "netns", "add", self.net)

    def join(self, other: Site) -> None:
        """Configures the site's addresses and its route to the other site."""
        for host in self.hosts:
            run("ip", "-n", self.net, "addr", "add", f"{host}/32", "dev", "line")
        for words in ("link set lo up", "link set line up", f"route add 10.88.{other.number}.0/24 dev line src {self.hosts[0]}"):
            run("ip", "-n", self.net, *words.split())

    def inside(self, *command: str | Path) -> list[str]:
        """Returns a command that runs at this site."""
        return inside(self.net, *command)

    def configure(self) -> list[Path]:
        """Writes the configurations and certificates of a new cluster."""
        self.lives += 1
        archive = f'[archive]\ndirectory = "{self.archive}"\nevery_seconds = 1\n'
        folder = self.folder / f"life-{self.lives}"
        return configured(self.trial.fen, self.trial.folder / "authority", folder, self.hosts, archive)

    def start(self, files: list[Path]) -> None:
        """Starts the nodes, and the process that copies their archive to the other site every second."""
        for file in files:
            log = file.with_suffix(".log").open("ab")
            command = self.inside(self.trial.fen, "start", "--config", file)
            self.processes.append(subprocess.Popen(command, stdout=log, stderr=log))
        other = self.trial.other(self)
        copying = f"while :; do rsync -a --timeout=5 {self.archive}/ rsync://{other.hosts[0]}:8730/copy/; sleep 1; done"
        log = (self.folder / "copying.log").open("ab")
        self.processes.append(subprocess.Popen(self.inside("sh", "-c", copying), stdout=log, stderr=log))

    def receive(self) -> None:
        """Starts the server that receives copies of the other site's archive."""
        file = self.folder / "rsyncd.conf"
        file.write_text(f"use chroot = no\nuid = root\ngid = root\n[copy]\npath = {self.copy}\nread only = no\n")
        words = ["rsync", "--daemon", "--no-detach", f"--address={self.hosts[0]}", "--port=8730", f"--config={file}"]
        self.trial.others.append(subprocess.Popen(self.inside(*words)))

    def kill(self) -> None:
        """Kills all processes at once, as a power failure would."""
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()
        self.processes.clear()

    def order(self, *words: str | Path, by: str = "li") -> subprocess.CompletedProcess[str]:
        """Runs a `fen` command against this site, as an operator at the second site."""
        folder = self.trial.folder
        command = self.trial.north.inside(self.trial.fen, *words, "--endpoint", self.address, "--certificates", folder / by)
        return subprocess.run(command, capture_output=True, text=True, check=False, timeout=150, cwd=folder)

    def must(self, *words: str | Path, by: str = "li") -> str:
        """Runs a `fen` command that must succeed."""
        output = self.order(*words, by=by)
        if output.returncode != 0:
            raise SystemExit(f"{self.name}: {' '.join(str(word) for word in words)}: {output.stdout}{output.stderr}")
        return output.stdout

    def status(self) -> dict[str, Any]:
        """Returns the cluster's status."""
        output = self.order("cluster", "status", "--json")
        found: dict[str, Any] = json.loads(output.stdout) if output.stdout else {}
        return found

    def behind(self) -> float:
        """Returns the replication lag that the standby reports, in seconds."""
        standby = self.status().get("standby")
        return float(standby["seconds_behind"]) if standby else float("inf")


class Trial:
    """Both sites, the link and the clients."""

    def __init__(self, fen: Path, folder: Path) -> None:
        self.fen, self.folder, self.others = fen, folder, list[subprocess.Popen[bytes]]()
        self.south, self.north = Site(self, "south", 1), Site(self, "north", 2)
        self.cut = folder / "cut"
        line = subprocess.Popen([sys.executable, LINE, self.south.net, self.north.net, str(self.cut)], stdout=subprocess.PIPE)
        self.others.append(line)
        assert line.stdout is not None
        line.stdout.readline()
        self.south.join(self.north)
        self.north.join(self.south)
        for site in (self.south, self.north):
            site.receive()

    def other(self, site: Site) -> Site:
        """Returns the other site."""
        return self.north if site is self.south else self.south

    def found(self) -> None:
        """Sets up the first site with funded accounts, users with roles, and enforced grants."""
        files = self.south.configure()
        for name in ("li", "wang", "sun", "wu", "desk", "night"):
            run(self.fen, "access", "issue", name, "--authority", self.folder / "authority", "--out", self.folder / name)
        self.south.start(files)
        until("the first site is initialised", lambda: self.init(files))
        self.ask(self.south, "open")
        for name, role in (
            ("sun", "security-officer"),
            ("wu", "security-officer"),
            ("li", "operator"),
            ("wang", "operator"),
            ("desk", "payment-service"),
            ("night", "auditor"),
        ):
            self.south.must("access", "grant", name, role, by="desk")
        self.south.must("access", "close", by="sun")

    def init(self, files: list[Path]) -> bool:
        """Returns whether the cluster is initialised."""
        command = self.south.inside(self.fen, "cluster", "init", "--administrator", "desk", "--shards", str(SHARDS), *files)
        return subprocess.run(command, capture_output=True, check=False, timeout=60).returncode == 0

    def ask(self, site: Site, what: str, *words: str) -> str:
        """Runs this program as a client of a site."""
        command = [sys.executable, __file__, "--ask", what, site.address, str(self.folder / "desk"), *words]
        output = subprocess.run(
            self.north.inside("env", f"PYTHONPATH={CLIENT}", *command), capture_output=True, text=True, check=False, timeout=120
        )
        if output.returncode != 0:
            raise SystemExit(f"{site.name}: {what}: {output.stdout}{output.stderr}")
        return output.stdout

    def follow(self, site: Site) -> None:
        """Makes a site the standby of the other one, starting from a backup."""
        first, backup = self.other(site), self.folder / f"backup-{site.name}"
        first.must("cluster", "backup", backup, "--key", self.folder / "authority/backup.key", by="night")
        files = site.configure()
        about = self.folder / f"{site.name}.toml"
        nodes = json.dumps([str(file) for file in files])
        about.write_text(f'site = "{site.name}"\nbackup = "{backup}"\narchive = "{site.copy}"\nnodes = {nodes}\n')
        run(self.fen, "cluster", "follow", about)
        site.start(files)
        until(f"{site.name} follows", lambda: site.behind() < LOST_SECONDS_MAX, 120)

    def pay(self) -> list[subprocess.Popen[bytes]]:
        """Starts clients that pay until they are stopped."""
        words = [self.south.address, self.north.address, str(self.folder / "desk")]
        payers = []
        for number in range(PAYERS):
            command = [sys.executable, __file__, "--pay", *words, f"payer-{number}", str(self.folder / f"payments-{number}")]
            inside = self.north.inside("env", f"PYTHONPATH={CLIENT}", *command)
            payers.append(subprocess.Popen(inside, stdin=subprocess.PIPE))
        self.others.extend(payers)
        return payers

    def payments(self) -> dict[int, tuple[int, int, int, float, int]]:
        """Returns all acknowledged payments: payer, payee, amount, time and site."""
        lines = [
            line.split() for number in range(PAYERS) for line in (self.folder / f"payments-{number}").read_text().splitlines()
        ]
        whole = (line for line in lines if len(line) == 6)
        return {int(line[0]): (int(line[1]), int(line[2]), int(line[3]), float(line[4]), int(line[5])) for line in whole}

    def served_at(self, site: Site, since: float) -> float:
        """Returns when a site first acknowledged a payment after the given time."""
        times = (payment[3] for payment in self.payments().values() if payment[4] == site.number and payment[3] > since)
        return min(times, default=float("inf"))

    def missing(self, site: Site) -> set[int]:
        """Returns the acknowledged payments that a site lacks, and checks that the others sum exactly to its balances."""
        file = self.folder / "expected"
        file.write_text(json.dumps({str(id_): payment[:3] for id_, payment in self.payments().items()}))
        return set(json.loads(self.ask(site, "compare", str(file))))

    def promote(self, site: Site) -> None:
        """Promotes a site, with the approval of two operators."""
        words = ["cluster", "promote", "--confirm", site.name]
        first = site.order(*words, by="li")
        if not self.other(site).processes and "--accept-data-loss" in first.stderr:
            # The link failed in the middle of a copy, and the missing file is lost with the other site.
            words.append("--accept-data-loss")
            first = site.order(*words, by="li")
        if first.returncode == 0 or "second person" not in first.stderr:
            raise SystemExit(f"promotion by one operator: {first.stdout}{first.stderr}")
        site.must(*words, by="wang")

    def lost(self, site: Site) -> set[int]:
        """Returns the payments that a fenced site lists as lost."""
        output = site.order(
            "cluster", "fence", "--lost", "--successor", self.other(site).hosts[0] + ":7001", "--json", by="night"
        )
        if not output.stdout:
            raise SystemExit(f"{site.name}: {output.stderr}")
        return {int(payment["id"]) for payment in json.loads(output.stdout)["payments"]}

    def close(self) -> None:
        """Stops all processes and removes the namespaces."""
        for site in (self.south, self.north):
            site.kill()
        for process in self.others:
            if process.poll() is None:
                process.kill()
                process.wait()
        for site in (self.south, self.north):
            subprocess.run(["ip", "netns", "del", site.net], check=False)


def ask(what: str, address: str, certificates: str, words: list[str]) -> None:
    """Executes the client side of `Trial.ask`."""
    from fen_client import Account, AccountFlags, Client, Transfer, new_id

    customers = [customer(number) for number in range(1, CUSTOMERS + 1)]
    with Client(address, certificates=certificates) as fen:
        if what == "open":
            covered = AccountFlags.DEBITS_MUST_NOT_EXCEED_CREDITS
            accounts = [
                Account(id=BANK, ledger=156, code=1),
                *(Account(id=id_, ledger=156, code=1, flags=covered) for id_ in customers),
            ]
            fen.create_accounts(accounts).check()
            funds = [
                Transfer(id=new_id(), debit_account_id=BANK, credit_account_id=id_, amount=FUNDS, ledger=156, code=1)
                for id_ in customers
            ]
            fen.create_transfers(funds).check()
            return
        expected, missing = dict.fromkeys(customers, FUNDS), []
        payments = {int(id_): payment for id_, payment in json.loads(Path(words[0]).read_text()).items()}
        ids = list(payments)
        for begin in range(0, len(ids), 1_000):
            some = ids[begin : begin + 1_000]
            there = {found.id for found in fen.lookup_transfers(some)}
            missing += [id_ for id_ in some if id_ not in there]
            for debit, credit, amount in (payments[id_] for id_ in some if id_ in there):
                expected[debit] -= amount
                expected[credit] += amount
        for account in fen.lookup_accounts(customers):
            has = account.credits_posted - account.debits_posted
            if has != expected[account.id] or account.credits_pending or account.debits_pending:
                raise SystemExit(
                    f"customer {account.id >> 64} has {has}, and {expected[account.id]} according to the acknowledgements"
                )
        print(json.dumps(missing))


def lose_a_site(trial: Trial) -> None:
    """Kills the first site under load."""
    trial.found()
    payers = trial.pay()
    trial.follow(trial.north)
    behind: list[float] = []
    end = time.monotonic() + LOAD_SECONDS
    while time.monotonic() < end:
        # The link fails once, for three seconds.
        if trial.cut.exists() or len(behind) != 5:
            trial.cut.unlink(missing_ok=True)
        else:
            trial.cut.touch()
            time.sleep(3)
        behind.append(trial.north.behind())
    until("the standby has caught up", lambda: trial.north.behind() < LOST_SECONDS_MAX)
    trial.cut.touch()
    gone_at = time.time()
    trial.south.kill()
    trial.promote(trial.north)
    until("customers are served", lambda: trial.served_at(trial.north, gone_at) < float("inf"))
    served = trial.served_at(trial.north, gone_at) - gone_at
    time.sleep(3)
    stop(payers)
    payments, missing = trial.payments(), trial.missing(trial.north)
    oldest = max((gone_at - payments[id_][3] for id_ in missing), default=0.0)
    trial.north.must("verify", by="night")
    median = statistics.median(behind)
    print(f"{len(payments)} payments; the standby was {median:.1f} s behind, {max(behind):.1f} s after the link failure")
    print(f"the first site was killed: customers were served again after {served:.1f} s")
    print(f"{len(missing)} acknowledged payments of the last {oldest:.1f} s were lost")
    if served > SERVED_WITHIN_SECONDS or oldest > LOST_SECONDS_MAX:
        raise SystemExit("the recovery objectives were missed")
    restart_lost_site(trial, missing)


def stop(payers: list[subprocess.Popen[bytes]]) -> None:
    """By then, every payment in flight has a response."""
    for payer in payers:
        assert payer.stdin is not None
        payer.stdin.close()
    for payer in payers:
        if payer.wait(60) != 0:
            raise SystemExit("a payment was rejected")


def restart_lost_site(trial: Trial, missing: set[int]) -> None:
    """Restarts the first site, which must find the fence and list its lost payments."""
    south, north = trial.south, trial.north
    trial.cut.unlink()
    fence = next(north.copy.glob("*/fence"))
    (south.archive / fence.parent.name / "fence").write_bytes(fence.read_bytes())
    south.start(sorted(south.folder.glob("life-1/*/node.toml")))
    until("the first site is fenced", lambda: bool(south.status().get("fence")))
    output = south.order("account", str(customer(1)), by="desk")
    if output.returncode == 0 or "site north takes its place" not in output.stderr:
        raise SystemExit(f"the first site serves customers: {output.stdout}{output.stderr}")
    listed = trial.lost(south)
    print(f"the first site restarted and was fenced; it lists {len(listed)} lost payments")
    if not missing <= listed:
        raise SystemExit(f"{len(missing - listed)} lost payments are not on the list")
    south.kill()


def fail_back(trial: Trial) -> None:
    """Makes the first site a standby of the second, and switches back to it under load."""
    south, north = trial.south, trial.north
    lost_before = trial.missing(north)
    payers = trial.pay()
    trial.follow(south)
    fenced_at = time.time()
    north.must("cluster", "fence", "--confirm", north.status()["cluster"], "--successor", south.address)
    trial.promote(south)
    until("customers are served", lambda: trial.served_at(south, fenced_at) < float("inf"))
    time.sleep(3)
    stop(payers)
    times = sorted(payment[3] for payment in trial.payments().values() if payment[3] > fenced_at - 5)
    gap = max(later - earlier for earlier, later in itertools.pairwise(times))
    lost, listed = trial.missing(south) - lost_before, trial.lost(north)
    south.must("verify", by="night")
    print(f"failback: customers waited for {gap:.1f} s; {len(lost)} payments were lost, {len(listed)} are on the list")
    if lost or listed:
        raise SystemExit("a planned switchover must lose nothing")


def main() -> None:
    """Runs the test."""
    if sys.argv[1] == "--pay":
        south, north, certificates, name, file = sys.argv[2:]
        return pay([south, north], certificates, name, Path(file))
    if sys.argv[1] == "--ask":
        return ask(sys.argv[2], sys.argv[3], sys.argv[4], sys.argv[5:])
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", type=Path)
    parser.add_argument("--times", type=int, default=1)
    options = parser.parse_args()
    for _ in range(options.times):
        with tempfile.TemporaryDirectory(prefix="fen-sites-") as folder:
            trial = Trial(options.fen.resolve(), Path(folder))
            # Bound the run time in case a step hangs.
            watchdog = threading.Timer(BOUND_SECONDS, trial.close)
            watchdog.daemon = True
            watchdog.start()
            try:
                lose_a_site(trial)
                fail_back(trial)
            finally:
                watchdog.cancel()
                trial.close()


if __name__ == "__main__":
    main()
