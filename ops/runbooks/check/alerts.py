#!/usr/bin/env python3
"""Fires every alert of `ops/alerts/fen.yml` by a real trouble, and ends it by its runbook: alerts.py FEN [--only NAME] [--show]

A bank of three machines runs on loopback, with Prometheus, whose alerts wait shorter than at a bank (`watching.py`). For each
alert something goes wrong; once Prometheus says that it fires, its page is followed, with its commands as they stand there;
then no alert may be left. In the end every payment that was answered is in the books.

What no machine has at hand is stood in for by the nearest thing: a disk that is slow by `strace`, a clock that is wrong by
`faketime`, and a command that fails an assertion by a build with planted failures, as `cargo build --workspace` makes it.

Takes Debian's packages prometheus, strace, faketime and iproute2, and some 20 minutes. It ends by itself, and leaves nothing
behind.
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

from bank import ANNA, Astray, Bank, Machine, enter, must, typed, until
from runbook import Page
from watching import RULES

FIRES_SECONDS, ENDS_SECONDS = 300.0, 300.0
PLANTED = 0xFA11
# Payments of a batch: as many as there may be.
BATCH = 8_189

Trial = Callable[["Bank", "Page"], Iterator[None]]
TRIALS: dict[str, Trial] = {}


def trial(alert: str) -> Callable[[Trial], Trial]:
    """What goes wrong until an alert fires, and then what its page says."""

    def keep(function: Trial) -> Trial:
        TRIALS[alert] = function
        return function

    return keep


@trial("FenBackupOld")
def no_backup(bank: Bank, page: Page) -> Iterator[None]:
    """This bank has never taken one."""
    yield
    page.do("fen cluster backup")


@trial("FenNodeDown")
def a_node_is_killed(bank: Bank, page: Page) -> Iterator[None]:
    """And systemd has given up, or was never asked."""
    lost = bank.machines[2]
    lost.stop()
    yield
    page.do("fen cluster status", says="node 2")
    page.do("journalctl", on=lost)
    page.do("systemctl start fen", on=lost)


@trial("FenNoSpareVoter")
def one_of_three_is_away(bank: Bank, page: Page) -> Iterator[None]:
    """The next one would stop the bank."""
    lost = bank.machines[3]
    lost.stop()
    yield
    page.do("fen cluster status", says="node 3")
    page.do("systemctl start fen", on=lost)


@trial("FenNoLeader")
def two_of_three_are_away(bank: Bank, page: Page) -> Iterator[None]:
    """The one that leads, and another: the third alone leads nothing."""
    lost = [bank.follower(), bank.leader()]
    for machine in lost:
        machine.stop()
    yield
    page.do("fen cluster status", says="CUSTOMERS CANNOT PAY")
    for machine in lost:
        page.do("systemctl start fen", on=machine)


@trial("FenMemberStopped")
def a_member_fails_alone(bank: Bank, page: Page) -> Iterator[None]:
    """Its memory is at fault: one machine fails at a payment that the others take."""
    broken = bank.machines[3]
    broken.fault = {"FEN_PLANTED": str(PLANTED)}
    broken.order("systemctl restart fen")
    until("it is back", bank.is_well)
    bank.customer.pay_as(PLANTED)
    yield
    page.do("fen cluster status", says="failed an assertion")
    broken.fault = {}
    page.do("systemctl restart fen", on=broken)


@trial("FenCommandPassedOver")
def all_members_fail_alike(bank: Bank, page: Page) -> Iterator[None]:
    """A fault of Fen: a payment breaks one of its rules."""
    for machine in bank.machines.values():
        machine.fault = {"FEN_PLANTED": str(PLANTED + 1)}
        machine.order("systemctl restart fen")
        until("it is back", bank.is_well)
    reason = bank.customer.pay_as(PLANTED + 1)
    if "fails an assertion" not in reason:
        raise Astray(f"the sender of a payment that fails hears: {reason}")
    yield
    page.do("fen verify", says="skipped: ")


@trial("FenCannotCommit")
def two_disks_are_full(bank: Bank, page: Page) -> Iterator[None]:
    """A majority has no room."""
    full = [bank.machines[1], bank.machines[2]]
    for machine in full:
        machine.fill(1.0)
    # Nodes have some room put aside: it is used up first.
    paying = threading.Thread(target=bank.customer.pay, args=(16, BATCH))
    paying.start()
    yield
    page.do("fen cluster status", says="only 0 MiB of disk space is free")
    for machine in full:
        page.do("df -h", on=machine)
        machine.make_room()
    paying.join()


@trial("FenDiskFills")
def a_disk_is_nearly_full(bank: Bank, page: Page) -> Iterator[None]:
    """Something else lies on it, too."""
    machine = bank.machines[3]
    machine.fill(0.95)
    yield
    page.do("df -h", on=machine)
    machine.make_room()


@trial("FenMemberLags")
def a_member_lacks_much(bank: Bank, page: Page) -> Iterator[None]:
    """Others have taken ten thousand entries since it stood still."""
    # What one lacks that led before is not known until the next leader hears it.
    slow, is_mended = bank.follower(), threading.Event()
    slow.stop()
    payers = [threading.Thread(target=bank.customer.pay, args=(10_000, 1, is_mended)) for _ in range(3)]
    for payer in payers:
        payer.start()
    yield
    page.do("fen cluster status", says=f"{slow.name.replace('-', ' ')} lags by")
    page.do("systemctl start fen", on=slow)
    is_mended.set()
    for payer in payers:
        payer.join()


@trial("FenElectionsOften")
def machines_pause(bank: Bank, page: Page) -> Iterator[None]:
    """As virtual machines do while a copy of them is made: always the one that leads, for longer than an election takes."""
    is_mended = threading.Event()

    def pause() -> None:
        while not is_mended.is_set():
            leader = bank.leader()
            leader.tell(signal.SIGSTOP)
            time.sleep(2.5)
            leader.tell(signal.SIGCONT)

    pausing = threading.Thread(target=pause)
    pausing.start()
    yield
    page.do("journalctl", on=bank.machines[1], says="group has a new leader")
    is_mended.set()
    pausing.join()


@trial("FenLogWritesSlow")
def a_disk_is_slow(bank: Bank, page: Page) -> Iterator[None]:
    """Every write takes 80 ms longer."""
    slow = bank.machines[2]
    assert slow.process is not None
    slowly = ["-e", "trace=pwrite64,fdatasync", "-e", "inject=pwrite64,fdatasync:delay_exit=80000"]
    tracing = bank.beside("strace", "-f", "-qq", *slowly, "-p", slow.process.pid)
    yield
    page.do("fen cluster drain", places={"ID": 2})
    tracing.send_signal(signal.SIGINT)
    tracing.wait(60)


@trial("FenStrangers")
def a_program_has_a_foreign_certificate(bank: Bank, page: Page) -> Iterator[None]:
    """It was issued by another authority, and the program goes on asking."""
    must("fen cluster issue --authority elsewhere --client payroll", bank.folder)
    asks = f"fen account {ANNA} --endpoint {bank.machines[1].host}:7001 --certificates payroll"
    is_served = threading.Event()

    def knock() -> None:
        while typed(asks, bank.folder)[0] != 0 and not bank.customer.is_over.is_set():
            pass
        is_served.set()

    threading.Thread(target=knock).start()
    yield
    page.do("journalctl", on=bank.machines[1], says="from=127.0.0.1")
    page.do("fen access issue", places={"NAME": "payroll"})
    until("the program is served", is_served.is_set)


@trial("FenCertificateEnds")
def a_certificate_ends(bank: Bank, page: Page) -> Iterator[None]:
    """In ten days."""
    must("fen cluster issue --days 10 --authority bank/authority bank/node-2/node.toml", bank.folder)
    yield
    page.do("fen cluster issue", places={"node-ID.toml": "bank/node-2/node.toml"})


@trial("FenClockOff")
def a_clock_is_wrong(bank: Bank, page: Page) -> Iterator[None]:
    """By two seconds."""
    wrong = bank.machines[3]
    wrong.set_clock("+2")
    wrong.order("systemctl restart fen")
    yield
    page.do("fen cluster status", says="node 3")
    page.do("chronyc makestep", on=wrong)


@trial("FenTimeAhead")
def all_clocks_were_wrong(bank: Bank, page: Page) -> Iterator[None]:
    """The time service was half a minute ahead; now it is right, and the books are not."""
    for machine in bank.machines.values():
        machine.set_clock("+0")
        machine.order("systemctl restart fen")
        until("it is back", bank.is_well)
    for machine in bank.machines.values():
        machine.set_clock("+40")
    time.sleep(5)
    for machine in bank.machines.values():
        machine.order("chronyc makestep")
    yield
    page.do("fen cluster status", says="ahead")


@trial("FenArchiveBehind")
def the_archive_is_away(bank: Bank, page: Page) -> Iterator[None]:
    """Its file system is not mounted."""
    must(f"umount -l {bank.archive}")
    yield
    page.do("fen cluster status")
    page.do("journalctl", on=bank.leader(), says="cannot archive the log")
    bank.mount_archive()


@trial("FenArchiveGap")
def the_archive_was_away_for_long(bank: Bank, page: Page) -> Iterator[None]:
    """More was done meanwhile than nodes keep."""
    until("the archive has begun", lambda: any(bank.store.glob("fen/*/1/*/*.log")))
    must(f"umount -l {bank.archive}")
    # Twice what nodes keep for the archive; each of them has to cut that.
    bank.customer.pay(16, BATCH)
    last = max(bank.figures("fen_group_last_index").values())
    while min(bank.figures("fen_group_purged_index").values()) <= last:
        bank.customer.pay(10, BATCH)
    bank.mount_archive()
    yield
    page.do("fen cluster backup")
    page.do("fen cluster archive")


@trial("FenBusy")
def a_customer_sends_too_much(bank: Bank, page: Page) -> Iterator[None]:
    """A program sends more large batches at a time than one address may; then one."""
    is_mended = threading.Event()
    sender = threading.Thread(target=bank.customer.pay_over_a_slow_line, args=(bank.leader().host, 70, BATCH, is_mended))
    sender.start()
    yield
    try:
        page.do("fen audit", says="busy")
    finally:
        is_mended.set()
        sender.join()


class Endpoint(http.server.ThreadingHTTPServer):
    """Takes events, or refuses them."""

    def __init__(self, answer: int) -> None:
        super().__init__(("127.0.0.1", 8080), Receiver)
        self.answer = answer
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Receiver(http.server.BaseHTTPRequestHandler):
    """What it answers."""

    def do_POST(self) -> None:
        """An event."""
        self.rfile.read(int(self.headers["content-length"]))
        assert isinstance(self.server, Endpoint)
        self.send_response(self.server.answer)
        self.end_headers()

    def log_message(self, format: str, *words: object) -> None:
        """Nothing."""


def start_relay(bank: Bank, tries: int) -> subprocess.Popen[bytes]:
    """As docs/events.md says; it tries in a hurry."""
    must("fen access issue service/relay --authority bank/authority --out relay", bank.folder)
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
    """Nobody asks for it any more."""
    bank.prometheus.watch([], "fen-relay")
    relay.terminate()
    relay.wait(60)


@trial("FenRelayBehind")
def an_endpoint_is_dead(bank: Bank, page: Page) -> Iterator[None]:
    """Nobody listens there."""
    relay = start_relay(bank, 1_000)
    yield
    page.do("fen relay status", says="error: ")
    endpoint = Endpoint(204)
    ends(bank)
    endpoint.shutdown()
    stop_relay(bank, relay)


@trial("FenRelaySetAside")
def an_endpoint_refuses(bank: Bank, page: Page) -> Iterator[None]:
    """It answers with an error until the relay gives up."""
    endpoint, relay = Endpoint(500), start_relay(bank, 2)
    yield
    endpoint.answer = 204
    page.do("fen relay replay", places={"NAME": "shop"})
    ends(bank)
    endpoint.shutdown()
    stop_relay(bank, relay)


@trial("FenStandbyBehind")
def a_standby_has_no_archive(bank: Bank, page: Page) -> Iterator[None]:
    """What copies it has stopped."""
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
    # Troubles before this one have left gaps in the archive.
    must(f"fen cluster backup backup {bank.reach}", bank.folder)
    must("fen cluster follow north.toml", bank.folder)
    machine.start()
    bank.watch("127.0.1.1:7201")
    status = "fen cluster status --endpoint 127.0.1.1:7001 --certificates bank/operator"
    until("the standby follows", lambda: typed(status, bank.folder)[0] == 0)
    must(f"umount -l {copy}")
    yield
    page.do("fen cluster status", says="cannot replicate", places={"NORTH": "127.0.1.1:7001"})
    must(f"mount --bind {bank.store} {copy}")
    ends(bank)
    bank.watch()
    machine.stop()


@trial("FenPeerRefused")
def an_image_is_restored(bank: Bank, page: Page) -> Iterator[None]:
    """A machine comes back with the disk of a minute ago."""
    old = bank.machines[2]
    old.order("systemctl stop fen")
    must("cp -a fen image", old.disk)
    old.order("systemctl start fen")
    until("it is back", bank.is_well)
    time.sleep(3)
    old.stop()
    must("rm -r fen && mv image fen", old.disk)
    old.start()
    yield
    page.do("fen cluster status", says="older copy")
    page = page.follow("FenNodeDown", "a-new-node-in-its-place")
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


def ends(bank: Bank) -> None:
    """Waits until no alert is left."""
    left: set[str] = set()

    def is_over() -> bool:
        left.clear()
        left.update(bank.prometheus.fires())
        return not left

    try:
        until("no alert is left", is_over, ENDS_SECONDS)
    except Astray as astray:
        raise Astray(f"{astray}; {', '.join(sorted(left))}") from None


def run(bank: Bank, page: Page) -> str:
    """Fires an alert and ends it; in words, how that went."""
    ends(bank)
    trouble = TRIALS[page.name](bank, page)
    next(trouble)
    try:
        fired = until("it fires", lambda: page.name in bank.prometheus.fires(), FIRES_SECONDS)
    finally:
        # Some troubles go on until they are ended.
        begun = time.monotonic()
        next(trouble, None)
    ends(bank)
    return f"fired after {fired:.0f} s, over {time.monotonic() - begun:.0f} s later"


def main() -> None:
    """See the module."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", type=Path)
    parser.add_argument("--only", metavar="NAME", action="append", help="this alert; may be given several times")
    parser.add_argument("--show", action="store_true", help="show the commands of the pages, and what they print")
    asked = parser.parse_args()
    named = re.findall(r"- alert: (\w+)", RULES.read_text())
    if sorted(named) != sorted(TRIALS):
        raise SystemExit(f"alerts without a trial, or trials without an alert: {set(named) ^ set(TRIALS)}")
    if asked.only and not set(asked.only) <= set(named):
        raise SystemExit(f"there is no alert {set(asked.only) - set(named)}")
    os.environ["PATH"] = f"{asked.fen.resolve().parent}:{os.environ['PATH']}"
    folder, bank, failed = enter(), None, 0
    for alert in [alert for alert in TRIALS if not asked.only or alert in asked.only]:
        try:
            if bank is None:
                folder_of_bank = folder / alert
                folder_of_bank.mkdir()
                bank = Bank(folder_of_bank, has_backup=alert != "FenBackupOld")
            said = run(bank, Page(bank, alert, asked.show))
        except Astray as astray:
            failed += 1
            said = f"FAILED: {astray}"
            if bank is not None:
                bank.close()
                bank = None
        print(f"{alert:22}{said}", flush=True)
    if bank is not None:
        bank.check()
        bank.close()
    sys.exit(1 if failed else 0)


if __name__ == "__main__":
    main()
