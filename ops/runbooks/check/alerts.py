#!/usr/bin/env python3
"""Triggers every alert of `ops/alerts/rules.yml` and resolves it by its runbook: alerts.py FEN [--only NAME] [--show]

A three-node cluster runs on loopback, with Prometheus and shortened alert durations (`monitoring.py`). For each alert, the
script injects a real fault, waits until the alert fires, and runs the runbook's commands verbatim. All alerts must then
clear. At the end, every acknowledged payment must be in the ledger.

A slow disk is simulated with `strace`, a wrong clock with `faketime`, and a command that fails an assertion with a build
that has failure injection, as `cargo build --workspace` produces.

Requires Debian's packages prometheus, strace, faketime and iproute2. It takes about 20 minutes, and cleans up after
itself.
"""

from __future__ import annotations

import argparse
import http.server
import json
import os
import re
import signal
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path

from bank import ANNA, Bank, CheckFailed, Machine, enter, must, run_shell, until
from monitoring import RULES
from runbook import Page

FIRES_SECONDS, ENDS_SECONDS = 300.0, 300.0
FAILING_ID = 0xFA11
# The maximum number of payments in a batch.
BATCH = 8_189

Trial = Callable[["Bank", "Page"], Iterator[None]]
SCENARIOS: dict[str, Trial] = {}


def trial(alert: str) -> Callable[[Trial], Trial]:
    """Registers a scenario: it injects a fault, yields until the alert fires, and then follows the runbook."""

    def keep(function: Trial) -> Trial:
        SCENARIOS[alert] = function
        return function

    return keep


def await_problem(bank: Bank, text: str) -> None:
    """Waits until the status reports a problem."""
    until(f"the status says '{text}'", lambda: text in run_shell(f"fen cluster status {bank.reach}", bank.folder)[1])


def block_key_archive(bank: Bank, page: Page) -> None:
    """For a while, the nodes can write logs to the archive, but not customer keys."""
    # A shard archives no keys until it has a customer record.
    must(f"fen customer {ANNA} --name Anna {bank.reach}", bank.folder)
    until("the keys are archived", lambda: any(bank.archive.glob("fen/*/customer-keys")))
    keys = next(bank.archive.glob("fen/*/customer-keys"))
    must(f"mount -t tmpfs -o ro fen {keys}")
    must(f"fen customer {ANNA} --name Anne {bank.reach}", bank.folder)
    await_problem(bank, "cannot archive its customer keys")
    page.do("journalctl", on=bank.leader(), says="customer key maintenance failed")
    must(f"umount -l {keys}")


@trial("FenNotRestorable")
def archive_has_a_gap(bank: Bank, page: Page) -> Iterator[None]:
    """The archive is not mounted, and more entries are written meanwhile than the nodes retain."""
    block_key_archive(bank, page)
    ends(bank)
    until("archiving has started", lambda: any(bank.store.glob("fen/*/1/*/*.log")))
    must(f"umount -l {bank.archive}")
    # Write twice as much as the nodes retain for the archive, so that each of them purges its log.
    bank.customer.pay(16, BATCH)
    last = max(bank.shard_metrics("fen_group_last_index").values())
    while min(bank.shard_metrics("fen_group_purged_index").values()) <= last:
        bank.customer.pay(10, BATCH)
    bank.mount_archive()
    yield
    page.do("fen cluster status", says="has a gap")
    page.do("journalctl", on=bank.leader(), says="cannot archive the log")
    page.do("fen cluster backup")
    page.do("fen cluster archive")


@trial("FenNodeDown")
def node_is_killed(bank: Bank, page: Page) -> Iterator[None]:
    """A node stops, and systemd does not restart it."""
    lost = bank.machines[2]
    lost.stop()
    yield
    page.do("fen cluster status", says="node 2")
    page.do("journalctl", on=lost)
    page.do("systemctl start fen", on=lost)


@trial("FenQuorumAtRisk")
def one_of_three_is_down(bank: Bank, page: Page) -> Iterator[None]:
    """One more node failure would stop the cluster."""
    lost = bank.machines[3]
    lost.stop()
    yield
    page.do("fen cluster status", says="node 3")
    page.do("systemctl start fen", on=lost)


@trial("FenNoLeader")
def two_of_three_are_down(bank: Bank, page: Page) -> Iterator[None]:
    """The leader and another node stop, which leaves no quorum."""
    lost = [bank.follower(), bank.leader()]
    for machine in lost:
        machine.stop()
    yield
    page.do("fen cluster status", says="CUSTOMERS CANNOT PAY")
    for machine in lost:
        page.do("systemctl start fen", on=machine)


@trial("FenReplicaStopped")
def one_replica_fails(bank: Bank, page: Page) -> Iterator[None]:
    """Faulty memory: one node fails on a payment that the others apply."""
    broken = bank.machines[3]
    broken.fault = {"FEN_FAILING_IDS": str(FAILING_ID)}
    broken.order("systemctl restart fen")
    until("it is back", bank.is_healthy)
    bank.customer.pay_as(FAILING_ID)
    yield
    page.do("fen cluster status", says="failed an assertion")
    broken.fault = {}
    page.do("systemctl restart fen", on=broken)


@trial("FenCommandSkipped")
def all_replicas_fail(bank: Bank, page: Page) -> Iterator[None]:
    """A bug in Fen: a payment violates an invariant."""
    for machine in bank.machines.values():
        machine.fault = {"FEN_FAILING_IDS": str(FAILING_ID + 1)}
        machine.order("systemctl restart fen")
        until("it is back", bank.is_healthy)
    reason = bank.customer.pay_as(FAILING_ID + 1)
    if "fails an assertion" not in reason:
        raise CheckFailed(f"the sender of the failing payment received: {reason}")
    yield
    page.do("fen verify", says="skipped: ")


@trial("FenCannotCommit")
def two_disks_are_full(bank: Bank, page: Page) -> Iterator[None]:
    """The disks of a quorum are full."""
    full = [bank.machines[1], bank.machines[2]]
    for machine in full:
        machine.fill(1.0)
    # Nodes have a reserve of disk space, which must be used up first.
    paying = threading.Thread(target=bank.customer.pay, args=(16, BATCH))
    paying.start()
    yield
    page.do("fen cluster status", says="only 0 MiB of disk space is free")
    for machine in full:
        page.do("df -h", on=machine)
        machine.restore_disk_size()
    paying.join()


@trial("FenDiskFilling")
def disk_is_nearly_full(bank: Bank, page: Page) -> Iterator[None]:
    """Other files fill most of a node's disk."""
    machine = bank.machines[3]
    machine.fill(0.95)
    yield
    page.do("df -h", on=machine)
    machine.restore_disk_size()


@trial("FenReplicaLagging")
def replica_lags(bank: Bank, page: Page) -> Iterator[None]:
    """A paused replica falls ten thousand entries behind."""
    # A former leader's lag is unknown until it has responded to the new leader.
    slow, is_repaired = bank.follower(), threading.Event()
    slow.stop()
    payers = [threading.Thread(target=bank.customer.pay, args=(10_000, 1, is_repaired)) for _ in range(3)]
    for payer in payers:
        payer.start()
    yield
    page.do("fen cluster status", says=f"{slow.name.replace('-', ' ')} lags by")
    page.do("systemctl start fen", on=slow)
    is_repaired.set()
    for payer in payers:
        payer.join()


@trial("FenFrequentElections")
def machines_pause(bank: Bank, page: Page) -> Iterator[None]:
    """Repeatedly pauses the leader for longer than an election takes, as a VM snapshot does."""
    is_repaired = threading.Event()

    def pause() -> None:
        while not is_repaired.is_set():
            leader = bank.leader()
            leader.tell(signal.SIGSTOP)
            time.sleep(2.5)
            leader.tell(signal.SIGCONT)

    pausing = threading.Thread(target=pause)
    pausing.start()
    yield
    page.do("journalctl", on=bank.machines[1], says="group has a new leader")
    is_repaired.set()
    pausing.join()


@trial("FenLogWritesSlow")
def disk_is_slow(bank: Bank, page: Page) -> Iterator[None]:
    """Every write takes 80 ms longer."""
    slow = bank.machines[2]
    assert slow.process is not None
    slowly = ["-e", "trace=pwrite64,fdatasync", "-e", "inject=pwrite64,fdatasync:delay_exit=80000"]
    tracing = bank.beside("strace", "-f", "-qq", *slowly, "-p", slow.process.pid)
    yield
    page.do("fen cluster drain", places={"ID": 2})
    tracing.send_signal(signal.SIGINT)
    tracing.wait(60)


def grant(bank: Bank, name: str, role: str) -> None:
    """Grants a role as the administrator."""
    must(f"fen access grant {name} {role} --endpoint {bank.addresses} --certificates bank/operator", bank.folder)


@trial("FenConnectionsRejected")
def client_has_foreign_certificate(bank: Bank, page: Page) -> Iterator[None]:
    """A client keeps connecting with a certificate from another CA."""
    must("fen cluster issue --authority elsewhere --client payroll", bank.folder)
    requests = f"fen account {ANNA} --endpoint {bank.machines[1].host}:7001 --certificates payroll"
    is_served = threading.Event()

    def connect_repeatedly() -> None:
        while run_shell(requests, bank.folder)[0] != 0 and not bank.customer.is_over.is_set():
            pass
        is_served.set()

    threading.Thread(target=connect_repeatedly).start()
    yield
    page.do("journalctl", on=bank.machines[1], says="from=127.0.0.1")
    page.do("fen access issue", places={"NAME": "payroll"})
    grant(bank, "payroll", "reader")
    until("the client is served", is_served.is_set)


@trial("FenCertificateExpiring")
def certificate_expires(bank: Bank, page: Page) -> Iterator[None]:
    """A certificate expires in ten days."""
    must("fen cluster issue --days 10 --authority bank/authority bank/node-2/node.toml", bank.folder)
    yield
    page.do("fen cluster issue", places={"node-ID.toml": "bank/node-2/node.toml"})


@trial("FenClockSkew")
def clock_is_skewed(bank: Bank, page: Page) -> Iterator[None]:
    """A node's clock is off by two seconds."""
    wrong = bank.machines[3]
    wrong.set_clock("+2")
    wrong.order("systemctl restart fen")
    yield
    page.do("fen cluster status", says="node 3")
    page.do("chronyc makestep", on=wrong)


@trial("FenTimeAhead")
def all_clocks_were_wrong(bank: Bank, page: Page) -> Iterator[None]:
    """The time service was 30 s ahead and has been corrected, so the ledger's timestamps are ahead."""
    for machine in bank.machines.values():
        machine.set_clock("+0")
        machine.order("systemctl restart fen")
        until("it is back", bank.is_healthy)
    for machine in bank.machines.values():
        machine.set_clock("+40")
    time.sleep(5)
    for machine in bank.machines.values():
        machine.order("chronyc makestep")
    yield
    page.do("fen cluster status", says="ahead")


@trial("FenDataCorrupt")
def checkpoint_is_corrupt(bank: Bank, page: Page) -> Iterator[None]:
    """A node finds its shard's checkpoint overwritten when it starts."""
    damaged = bank.machines[3]
    bank.customer.pay(16, BATCH)
    until("there is a checkpoint", lambda: min(bank.shard_metrics("fen_group_purged_index").values()) > 0)
    damaged.stop()
    for file in damaged.disk.glob("fen/shards/1/*/checkpoint/*"):
        file.write_bytes(b"x" * file.stat().st_size)
    damaged.start()
    yield
    until("the ledger is repaired", lambda: "repaired" in damaged.journal.read_text())
    page.do("journalctl", on=damaged, says="corrupt")
    page.do("fen verify")


@trial("FenOverloaded")
def client_exceeds_limit(bank: Bank, page: Page) -> Iterator[None]:
    """A client sends more concurrent large batches than one address is allowed, and then only one."""
    is_repaired = threading.Event()
    sender = threading.Thread(target=bank.customer.pay_over_a_slow_line, args=(bank.leader().host, 70, BATCH, is_repaired))
    sender.start()
    yield
    try:
        page.do("fen audit", says="busy")
    finally:
        is_repaired.set()
        sender.join()


class Endpoint(http.server.ThreadingHTTPServer):
    """A webhook endpoint that accepts or rejects events."""

    def __init__(self, answer: int) -> None:
        super().__init__(("127.0.0.1", 8080), Receiver)
        self.answer = answer
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Receiver(http.server.BaseHTTPRequestHandler):
    """Returns the status with which the endpoint responds."""

    def do_POST(self) -> None:
        """Handles an event."""
        self.rfile.read(int(self.headers["content-length"]))
        assert isinstance(self.server, Endpoint)
        self.send_response(self.server.answer)
        self.end_headers()

    def log_message(self, format: str, *words: object) -> None:
        """Suppresses the request log."""


def start_relay(bank: Bank, tries: int) -> subprocess.Popen[bytes]:
    """Starts a relay as docs/events.md describes, with short retry intervals."""
    must("fen access issue service/relay --authority bank/authority --out relay", bank.folder)
    grant(bank, "service/relay", "relay")
    must('echo "whsec_$(openssl rand -base64 32)" > shop.secret', bank.folder)
    nodes = json.dumps(bank.addresses.split(","))
    (bank.folder / "relay.toml").write_text(
        f'cluster = {nodes}\ncertificates = "relay"\nstate = "relay-state"\n'
        '[[webhook]]\nname = "shop"\nurl = "http://127.0.0.1:8080/"\nsecret = "shop.secret"\n'
        f"tries = {tries}\npause_seconds_max = 1\n"
    )
    bank.prometheus.watch(["127.0.0.1:7480"], "fen-relay")
    return bank.beside("fen", "relay", "--config", "relay.toml")


def stop_relay(bank: Bank, relay: subprocess.Popen[bytes]) -> None:
    """Stops the relay and stops monitoring it."""
    bank.prometheus.watch([], "fen-relay")
    relay.terminate()
    relay.wait(60)


@trial("FenRelayBehind")
def endpoint_is_down(bank: Bank, page: Page) -> Iterator[None]:
    """The webhook endpoint is not listening."""
    relay = start_relay(bank, 1_000)
    yield
    page.do("fen relay status", says="error: ")
    endpoint = Endpoint(204)
    ends(bank)
    endpoint.shutdown()
    stop_relay(bank, relay)


@trial("FenRelayDeadLetters")
def endpoint_rejects_events(bank: Bank, page: Page) -> Iterator[None]:
    """The endpoint returns errors until the relay dead-letters the event."""
    endpoint, relay = Endpoint(500), start_relay(bank, 2)
    yield
    endpoint.answer = 204
    page.do("fen relay replay", places={"NAME": "shop"})
    ends(bank)
    endpoint.shutdown()
    stop_relay(bank, relay)


def start_interbank(bank: Bank, order_id: str) -> subprocess.Popen[bytes]:
    """Starts the service without a clearing house, and orders a payment."""
    if not (bank.folder / "interbank.toml").exists():
        must("fen access issue service/interbank --authority bank/authority --out interbank", bank.folder)
        grant(bank, "service/interbank", "payment-service")
        (bank.folder / "interbank.toml").write_text(
            f'cluster = {json.dumps(bank.addresses.split(","))}\ncertificates = "interbank"\nstate = "interbank-state"\n'
            'scheme = "sepa-instant"\nbank = "COBADEFF"\nclearing_house = "CLRHDEFF"\niban_bank_code = "37040044"\n'
            'position_limit = "off"\napprove_above = "off"\nscreening = "off"\n'
            "accounts = { settlement = 97301, in_doubt = 97302, suspense = 97303 }\n"
            'transport = { inbox = "in", outbox = "out" }\n'
        )
        for user in ("ann", "bob"):
            must(f"fen interbank user {user} --role payments --out {user}.token >> interbank.toml", bank.folder)
        must(f"fen account open 532013000 --currency EUR --overdraft 100.00 {bank.reach}", bank.folder)
        must(f"fen customer 532013000 --name Ann {bank.reach}", bank.folder)
    bank.prometheus.watch(["127.0.0.1:7490"], "fen-interbank")
    service = bank.beside("fen", "interbank", "--config", "interbank.toml")
    order = (
        f"fen interbank pay DE89370400440532013000 FR1420041010050500013M02606 5.00 --id {order_id}"
        " --to-name Luc --to-bank PSSTFRPP --config interbank.toml --token ann.token"
    )
    until("the order is accepted", lambda: run_shell(order, bank.folder)[0] == 0)
    return service


def resolve_and_stop(bank: Bank, page: Page, service: subprocess.Popen[bytes], order_id: str) -> None:
    """Two users record the outcome of a payment in doubt."""
    places = {"/etc/fen/interbank.toml": "interbank.toml", "PAYMENT": order_id, "OUTCOME": "rejected"}
    for user in ("ann", "bob"):
        page.do("fen interbank resolve", places={**places, "TOKEN": f"{user}.token"})
    ends(bank)
    bank.prometheus.watch([], "fen-interbank")
    service.terminate()
    service.wait(60)


INTERBANK_PLACES: dict[str, object] = {"/etc/fen/interbank.toml": "interbank.toml", "TOKEN": "ann.token"}


@trial("FenPaymentInDoubt")
def clearing_house_is_silent(bank: Bank, page: Page) -> Iterator[None]:
    """Nothing reads the outbox."""
    service = start_interbank(bank, "rent")
    yield
    page.do("fen interbank status", says="in doubt: 1", places=INTERBANK_PLACES)
    resolve_and_stop(bank, page, service, "rent")


@trial("FenPaymentStalled")
def own_account_is_closed(bank: Bank, page: Page) -> Iterator[None]:
    """The account for payments in doubt is closed before it has to take over a reservation."""
    service = start_interbank(bank, "fees")
    accounts = {"debit_account_id": 97302, "credit_account_id": 97303, "ledger": 978, "code": 1}
    event = {"id": str(2**70), **accounts, "amount": 0, "flags": ["pending", "closing_debit"]}
    must(f"echo '{json.dumps({'op': 'create_transfers', 'events': [event]})}' | fen exec {bank.reach}", bank.folder)
    yield
    page.do("fen interbank status", says="debit_account_already_closed", places=INTERBANK_PLACES)
    page.do("fen account ACCOUNT", says=str(uuid.UUID(int=2**70)), places={"ACCOUNT": 97302})
    page.do("fen void", places={"RESERVATION": 2**70})
    resolve_and_stop(bank, Page(bank, "FenPaymentInDoubt", page.shows), service, "fees")


@trial("FenStandbyBehind")
def standby_has_no_archive(bank: Bank, page: Page) -> Iterator[None]:
    """The process that copies the archive has stopped."""
    copy, north = bank.folder / "copy", bank.folder / "bank/node-9/node.toml"
    copy.mkdir(exist_ok=True)
    must(f"mount --bind {bank.store} {copy}")
    north.parent.mkdir()
    text = (bank.folder / "bank/node-1/node.toml").read_text().replace("127.0.0.1", "127.0.1.1").replace("node-1", "node-9")
    text = re.sub(r'cluster = "\w+"', f'cluster = "{uuid.uuid4().hex}"', text).replace("node = 1", "node = 9")
    north.write_text(text)
    must("fen cluster issue --authority bank/authority bank/node-9/node.toml", bank.folder)
    about = f'site = "north"\nbackup = "backup"\narchive = "{copy}/fen"\nnodes = ["bank/node-9/node.toml"]\n'
    (bank.folder / "north.toml").write_text(about)
    machine = Machine(bank.folder, "node-9", "127.0.1.1", north)
    # Earlier scenarios have left gaps in the archive.
    must(f"fen cluster backup backup {bank.reach}", bank.folder)
    must("fen cluster follow north.toml", bank.folder)
    machine.start()
    bank.watch("127.0.1.1:7201")
    status = "fen cluster status --endpoint 127.0.1.1:7001 --certificates bank/operator"
    until("the standby follows", lambda: run_shell(status, bank.folder)[0] == 0)
    must(f"umount -l {copy}")
    yield
    page.do("fen cluster status", says="cannot replicate", places={"NORTH": "127.0.1.1:7001"})
    must(f"mount --bind {bank.store} {copy}")
    ends(bank)
    bank.watch()
    machine.stop()


@trial("FenPeerRejected")
def stale_disk_is_restored(bank: Bank, page: Page) -> Iterator[None]:
    """A node restarts from a disk image that is a minute old."""
    old = bank.machines[2]
    old.order("systemctl stop fen")
    must("cp -a fen image", old.disk)
    old.order("systemctl start fen")
    until("it is back", bank.is_healthy)
    time.sleep(3)
    old.stop()
    must("rm -r fen && mv image fen", old.disk)
    old.start()
    yield
    page.do("fen cluster status", says="older copy")
    page = page.follow("FenNodeDown", "replace-the-node")
    config = bank.folder / "node-4.toml"
    text = old.config.read_text().replace("node-2", "node-4").replace("127.0.0.2", "127.0.0.4")
    config.write_text(text.replace("node = 2", "node = 4"))
    page.do("fen cluster issue", places={"node-NEW": "node-4"})
    new = Machine(bank.folder, "node-4", "127.0.0.4", config)
    page.do("systemctl enable --now fen", on=new)
    page.do("fen cluster replace-node", places={"node-NEW": "node-4", "ID": 2})
    old.stop()
    del bank.machines[2]
    bank.machines[4] = new
    bank.watch()


@trial("FenUnderReplicated")
def node_is_removed(bank: Bank, page: Page) -> Iterator[None]:
    """One of three nodes is removed, so no other node can take its replicas."""
    old = bank.machines[3]
    must(f"fen cluster remove-node --node 3 {bank.reach}", bank.folder)
    old.stop()
    del bank.machines[3]
    bank.watch()
    yield
    page.do("fen cluster status", says="2 of 3 replicas")
    preparation = page.follow("FenNodeDown", "replace-the-node")
    config = bank.folder / "node-5.toml"
    text = old.config.read_text().replace("node-3", "node-5").replace("127.0.0.3", "127.0.0.5")
    config.write_text(text.replace("node = 3", "node = 5"))
    preparation.do("fen cluster issue", places={"node-NEW": "node-5"})
    bank.machines[5] = Machine(bank.folder, "node-5", "127.0.0.5", config)
    preparation.do("systemctl enable --now fen", on=bank.machines[5])
    page.do("fen cluster add-node", places={"node-NEW": "node-5"})
    bank.watch()


def ends(bank: Bank) -> None:
    """Waits until all alerts have cleared."""
    left: set[str] = set()

    def is_over() -> bool:
        left.clear()
        left.update(bank.prometheus.fires())
        return not left

    try:
        until("all alerts have cleared", is_over, ENDS_SECONDS)
    except CheckFailed as astray:
        raise CheckFailed(f"{astray}; {', '.join(sorted(left))}") from None


def run(bank: Bank, page: Page) -> str:
    """Triggers an alert and resolves it. Returns a summary."""
    ends(bank)
    injection = SCENARIOS[page.name](bank, page)
    next(injection)
    try:
        fired = until("it fires", lambda: page.name in bank.prometheus.fires(), FIRES_SECONDS)
    finally:
        # Some faults continue until the scenario ends them.
        started = time.monotonic()
        next(injection, None)
    ends(bank)
    return f"fired after {fired:.0f} s, over {time.monotonic() - started:.0f} s later"


def main() -> None:
    """Runs the selected scenarios."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", type=Path)
    parser.add_argument("--only", metavar="NAME", action="append", help="test only this alert; can be repeated")
    parser.add_argument("--show", action="store_true", help="print the runbooks' commands and their output")
    options = parser.parse_args()
    named = re.findall(r"- alert: (\w+)", RULES.read_text())
    if sorted(named) != sorted(SCENARIOS):
        raise SystemExit(f"alerts without a scenario, or scenarios without an alert: {set(named) ^ set(SCENARIOS)}")
    if options.only and not set(options.only) <= set(named):
        raise SystemExit(f"there is no alert {set(options.only) - set(named)}")
    os.environ["PATH"] = f"{options.fen.resolve().parent}:{os.environ['PATH']}"
    folder, bank, failed = enter(), None, 0
    for alert in [alert for alert in SCENARIOS if not options.only or alert in options.only]:
        try:
            if bank is None:
                bank_directory = folder / alert
                bank_directory.mkdir()
                bank = Bank(bank_directory)
            reported = run(bank, Page(bank, alert, options.show))
        except CheckFailed as astray:
            failed += 1
            reported = f"FAILED: {astray}"
            if bank is not None:
                bank.close()
                bank = None
        print(f"{alert:24}{reported}", flush=True)
    if bank is not None:
        bank.check()
        bank.close()
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
