#!/usr/bin/env python3
"""Measures `fen-interbank` on a cluster of three replicas, with the directory transport and the FedNow profile.

  latency      from the time at which a pacs.008 is due until its pacs.002 is read, at a fixed rate; and the change in the
               median when each payment is screened against a generated list
  throughput   payments a second in each direction, from the first order or pacs.008 until all are settled and posted
  rescreening  the time from the upload of a list until all customers have been screened against it

The clearing house here accepts everything and fills in templates, because pyiso20022 needs about 2 ms for a message. Each
measurement ends by checking the balances in the ledger.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import random
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timezone
from pathlib import Path

from bank import TIMEOUT_SECONDS, Cluster, Failure, Interbank, default_port, wait_until

# isort: split
from messages import TRANSFER, Transaction, Writer
from schemes import SCHEMES

SCHEME = SCHEMES["fednow"]
ACCOUNTS, FUNDS_CENTS, CENTS = 1000, 10**9, 100
ORDERS_PER_REQUEST, IN_FLIGHT_MAX = 500, 2000
GIVEN_NAMES, FAMILY_NAMES = 10_000, 100_000
# No payment may time out, however slow the machine is.
PROFILE = "clock.answer_within_ms = 600_000\nclock.status_request_after_ms = 600_000"
TRANSACTION_ID = re.compile(rb"(?:CdtTrf><GrpHdr><MsgId>|<OrgnlMsgId>)([^<]+)<")
SYLLABLES = [consonant + vowel for consonant in "bdfghklmnprstvz" for vowel in "aeiou"]


def generated_word(rng: random.Random) -> str:
    return "".join(rng.choices(SYLLABLES, k=rng.randint(3, 4))).title()


def generated_name(rng: random.Random) -> str:
    return " ".join(generated_word(rng) for _ in range(rng.randint(2, 3)))


class Benchmark:
    def __init__(self, cluster: Cluster, bank: Interbank) -> None:
        self.cluster, self.bank = cluster, bank
        self.accounts = [bank.port * 10_000 + index for index in range(ACCOUNTS)]
        cluster.open_accounts(SCHEME.currency, dict.fromkeys(self.accounts, FUNDS_CENTS))
        self.position_cents = 0
        self.rng = random.Random(1)
        writer = Writer(SCHEME)
        incoming = Transaction("%(id)s", "%(id)s", CENTS, False, "%(id)s", TRANSFER, "%(account)d")
        outgoing = Transaction("%(id)s", "", CENTS, True, "%(id)s", TRANSFER)
        transfer = writer.transfer(incoming, "4711", "%(name)s").replace("Åsa Öberg &amp; Söhne".encode(), b"%(payer)s")
        self.transfer = re.sub(rb"(<AccptncDtTm>|<CreDtTm>)[^<]+", rb"\1%(time)s", transfer)
        self.confirmation, self.settlement = (writer.status(item, SCHEME.settled) for item in (incoming, outgoing))

    def respond(self, template: bytes) -> list[bytes]:
        """Confirms each message from the bank, and returns the transaction ids."""
        ids = []
        for message in self.bank.transport.receive():
            found = TRANSACTION_ID.search(message)
            if not found or b"RJCT" in message:
                raise Failure(f"unexpected message: {message!r}")
            ids.append(found[1])
            self.bank.transport.send(template % {b"id": found[1]})
        if not ids:
            time.sleep(0.001)
        return ids

    def finish(self, cents: int) -> float:
        """Waits until everything is posted, checks the balances, and returns the time at which the bank was idle."""
        wait_until("everything is posted", lambda: self.bank.transport.is_idle() and self.bank.is_idle())
        end = time.monotonic()
        self.position_cents += cents
        balances = self.cluster.balances([*self.accounts, self.bank.suspense])
        total = sum(balance for balance, _ in balances.values()) - ACCOUNTS * FUNDS_CENTS
        if total != self.position_cents or any(reserved for _, reserved in balances.values()):
            raise Failure(f"the customers' balances changed by {total} cents, not {self.position_cents}")
        return end

    def outgoing(self, count: int) -> float:
        def submit(first: int) -> None:
            numbers = range(first, min(first + ORDERS_PER_REQUEST, count))
            orders = [self.bank.order(f"out-{n}", self.accounts[n % ACCOUNTS], CENTS, "4711") for n in numbers]
            status, payments = self.bank.call("POST", "/v1/payments", orders)
            failed = payments if status != 200 else [one for one in payments if one.get("status") in (None, "rejected", "held")]
            if failed:
                raise Failure(f"orders were not accepted: {status} {str(failed)[:500]}")

        start, settled = time.monotonic(), 0
        with ThreadPoolExecutor(IN_FLIGHT_MAX // ORDERS_PER_REQUEST) as pool:
            requests = [pool.submit(submit, first) for first in range(0, count, ORDERS_PER_REQUEST)]
            while settled < count:
                settled += len(self.respond(self.settlement))
                while requests and requests[0].done():
                    requests.pop(0).result()
                check_deadline(start)
        return count / (self.finish(-count * CENTS) - start)

    def incoming(self, label: str, count: int, rate: float | None = None) -> tuple[float, list[float]]:
        """Returns the throughput and the sorted latencies in ms. Without a rate, it keeps `IN_FLIGHT_MAX` payments open."""
        # New names for every payment, so that the screening's cache of words does not flatter the result.
        parties = [{role: generated_name(self.rng).encode() for role in (b"name", b"payer")} for _ in range(count)]
        start, sent = time.monotonic(), 0
        due: dict[bytes, float] = {}
        latencies: list[float] = []
        while len(latencies) < count:
            now, accepted = time.monotonic(), datetime.now(timezone.utc).isoformat().encode()
            limit = int((now - start) * rate) + 1 if rate else min(sent + 200, len(latencies) + IN_FLIGHT_MAX)
            for number in range(sent, min(limit, count)):
                transaction_id = f"{self.bank.port}-{label}-{number}".encode()
                due[transaction_id] = start + number / rate if rate else now
                fields = {b"id": transaction_id, b"account": self.accounts[number % ACCOUNTS], b"time": accepted}
                self.bank.transport.send(self.transfer % (fields | parties[number]))
                sent += 1
            answered = self.respond(self.confirmation)
            latencies += [1000 * (time.monotonic() - due.pop(transaction_id)) for transaction_id in answered]
            check_deadline(start)
        return count / (self.finish(count * CENTS) - start), sorted(latencies)

    def register_list(self, names: int) -> None:
        rows = "".join(f"{index},{generated_name(self.rng)}\n" for index in range(names))
        status, result = self.bank.call("POST", "/v1/screening/lists/generated", f"id,name\n{rows}".encode())
        if status != 200:
            raise Failure(f"the list was not registered: {result}")


def check_deadline(start: float) -> None:
    if time.monotonic() > start + 2 * TIMEOUT_SECONDS:
        raise Failure("the measurement timed out")


def percentile(latencies: list[float], share: float) -> float:
    return latencies[min(int(share * len(latencies)), len(latencies) - 1)]


Start = Callable[[str, bool], Benchmark]


def measure_latency(arguments: argparse.Namespace, start: Start) -> None:
    plain, screened = start("plain", False), start("screened", True)
    screened.register_list(arguments.list_names)
    # Alternating rounds, so that a change in the machine's load affects both alike.
    latencies: dict[Benchmark, list[float]] = {plain: [], screened: []}
    for round_number in range(5):
        for benchmark, collected in latencies.items():
            _, measured = benchmark.incoming(f"round{round_number}", arguments.rate * arguments.seconds // 4, arguments.rate)
            # The first round warms up.
            collected.extend(measured if round_number else [])
    without, with_list = sorted(latencies[plain]), sorted(latencies[screened])
    for title, values in (("latency", without), ("latency with screening", with_list)):
        p50, p99 = percentile(values, 0.5), percentile(values, 0.99)
        print(f"{title} at {arguments.rate}/s: p50 {p50:.1f} ms, p99 {p99:.1f} ms (goal: 50)")
    added = percentile(with_list, 0.5) - percentile(without, 0.5)
    print(f"screening against {arguments.list_names} names: {added:+.2f} ms at p50 (goal: under 1)", flush=True)


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def measure_throughput(arguments: argparse.Namespace, start: Start) -> None:
    benchmark, count = start("throughput", False), arguments.payments
    nodes = [int(pid) for pid in re.findall(r"process (\d+)", benchmark.cluster.log.read_text())]
    processes = {"fen-interbank": [benchmark.bank.processes[0].pid], "nodes": nodes, "this script": [os.getpid()]}
    for direction in ("outgoing", "incoming"):
        before = {name: sum(map(cpu_seconds, pids)) for name, pids in processes.items()}
        rate = benchmark.outgoing(count) if direction == "outgoing" else benchmark.incoming("in", count)[0]
        costs = [f"{name} {(sum(map(cpu_seconds, pids)) - before[name]) / count * 1e6:.0f}" for name, pids in processes.items()]
        print(f"{direction}: {rate:.0f} payments/s (goal: 5000); µs of CPU a payment: {', '.join(costs)}", flush=True)


def measure_rescreening(arguments: argparse.Namespace, start: Start) -> None:
    benchmark = start("rescreening", True)
    bank, rng, file = benchmark.bank, benchmark.rng, benchmark.bank.directory / "customers.csv"
    given, family = ([generated_word(rng) for _ in range(count)] for count in (GIVEN_NAMES, FAMILY_NAMES))
    names = (" ".join([*rng.choices(given, k=rng.randint(1, 2)), rng.choice(family)]) for _ in range(arguments.customers))
    file.write_text("customer,name\n" + "".join(f"{number},{name}\n" for number, name in enumerate(names, 10**9)))
    command = [arguments.fen, "customer", "import", file, "--endpoint", ",".join(benchmark.cluster.addresses)]
    print(f"importing {arguments.customers} customers", flush=True)
    started = time.monotonic()
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=3 * TIMEOUT_SECONDS)
    print(f"imported in {time.monotonic() - started:.0f} s", flush=True)
    started = time.monotonic()
    benchmark.register_list(arguments.list_names)
    customers = arguments.customers + len(benchmark.cluster.customers)
    while (result := bank.get("/v1/screening/lists")["rescreening"])["customers"] != customers:
        check_deadline(started)
        time.sleep(0.25)
    print(
        f"rescreening {arguments.customers} customers against {arguments.list_names} names: {time.monotonic() - started:.1f} s, "
        f"{result['alerts']} alerts (goal: a million in 60 s)"
    )


MEASUREMENTS = {"latency": measure_latency, "throughput": measure_throughput, "rescreening": measure_rescreening}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--fen", type=Path, required=True, help="a release build of fen")
    parser.add_argument("--program", type=Path, help="a release build of fen-interbank (default: next to fen)")
    parser.add_argument("--payments", type=int, default=20_000, help="payments in each direction (default: 20000)")
    parser.add_argument("--rate", type=int, default=200, help="payments a second while latency is measured (default: 200)")
    parser.add_argument("--seconds", type=int, default=12, help="duration of each latency measurement (default: 12)")
    parser.add_argument("--list-names", type=int, default=40_000, help="names on the sanctions list (default: 40000)")
    parser.add_argument("--customers", type=int, default=1_000_000, help="customers to rescreen (default: 1000000)")
    parser.add_argument("--only", choices=MEASUREMENTS, action="append", help="take only this measurement; can be repeated")
    parser.add_argument("--spool", default="/dev/shm", help="the place of the transport's directories (default: /dev/shm)")
    parser.add_argument("--port", type=int, default=default_port(), help="the first of 200 loopback ports")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with contextlib.ExitStack() as cleanup:
        work = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="fen-interbank-benchmark-")))
        spool = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="fen-interbank-", dir=arguments.spool)))
        ports = iter(range(arguments.port + 10, arguments.port + 100, 4))

        def start(name: str, screens: bool) -> Benchmark:
            bank = Interbank(arguments.program or arguments.fen.with_name("fen-interbank"), work / name, SCHEME, next(ports))
            bank.use_directories(spool / name)
            bank.start(cluster, PROFILE, 1, running, screens)
            return Benchmark(cluster, bank)

        try:
            cluster = Cluster(arguments.fen, work, arguments.port, 1, cleanup)
            for name in arguments.only or MEASUREMENTS:
                with contextlib.ExitStack() as running:
                    MEASUREMENTS[name](arguments, start)
        except Failure as failure:
            sys.exit(f"failed: {failure}")


if __name__ == "__main__":
    main()
