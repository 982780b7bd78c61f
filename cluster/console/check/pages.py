#!/usr/bin/env python3
"""Measures the latency of the console's pages on three nodes with a million customers.

    cluster/console/check/pages.py target/release/fen --customers 1000000 --folder bank

Starts three nodes on loopback, creates named customers with one account each and loans for some, and loads every page
twenty times over one connection. Prints each page's minimum, median and maximum latency in milliseconds, and the CPU time
of all nodes per load, above their idle usage. An existing directory is reused. Exits 1 if the median of any page exceeds
`--most` milliseconds.
"""

import argparse
import csv
import http.client
import json
import os
import re
import signal
import statistics
import subprocess
import sys
import time
from datetime import date, timedelta
from pathlib import Path
from urllib.parse import quote

PORT = 7451
FAMILIES = [
    ("王", "Wang"),
    ("李", "Li"),
    ("张", "Zhang"),
    ("刘", "Liu"),
    ("陈", "Chen"),
    ("杨", "Yang"),
    ("赵", "Zhao"),
    ("黄", "Huang"),
]
SYLLABLES = ["wei", "fang", "na", "min", "jing", "qiang", "lei", "jun", "yan", "jie"]
EXAMPLES = Path(__file__).parents[3] / "ops/examples"
CASH, FIRST, PAYER = 1, 1001, 1001
LOANS = 2_000
PRODUCT = 102
TICKS = os.sysconf("SC_CLK_TCK")
# The number of accounts or payments per command.
BATCH_SIZE = 8_000
# The duration of the idle measurement, in seconds.
IDLE_SECONDS = 4


def name_of(number: int) -> tuple[str, str]:
    """Returns a name derived from the number, in Chinese or Latin script."""
    mixed = number * 0x9E3779B97F4A7C15 % 2**64
    family, latin = FAMILIES[mixed % 8]
    given = "".join(chr(0x4E00 + (mixed >> shift) % 3_000) for shift in (20, 40))
    return family + given, f"{latin} {SYLLABLES[(mixed >> 16) % 10]}{SYLLABLES[(mixed >> 32) % 10]}"


class Bank:
    """A three-node cluster that runs until the program exits."""

    def __init__(self, fen: str, folder: Path):
        self.fen, self.folder = fen, folder
        command = [fen, "dev", "--shards", "1", "--data", str(folder), "--port", str(PORT)]
        self.nodes = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        assert self.nodes.stdout
        links = (re.search(r"http://(\S+?)(/console/login/\S+)", line) for line in self.nodes.stdout)
        link = next((link for link in links if link), None) or sys.exit("fen dev ended without a link")
        self.address, self.login = link.groups()
        self.reach = ["--endpoint", ",".join(f"127.0.0.1:{PORT + node}" for node in range(3)), "--certificates", str(folder)]

    def run(self, *command: str, lines: list[str] | None = None) -> str:
        text = "".join(line + "\n" for line in lines or [])
        done = subprocess.run([self.fen, *command, *self.reach], input=text, capture_output=True, text=True, check=False)
        if done.returncode:
            sys.exit(f"fen {' '.join(command)}: {done.stdout[-500:]}{done.stderr[-500:]}")
        return done.stdout

    def fill(self, customers: int) -> None:
        self.run("account", "open", str(CASH), "--currency", "CNY", "--bank", "--code", "1001")
        self.run("product", str(EXAMPLES / "products/consumer-loan.toml"))
        self.run("deposit", "product", str(EXAMPLES / "deposits/demand.toml"))
        numbers = range(FIRST, FIRST + customers)
        opened = []
        for first in range(0, customers, BATCH_SIZE):
            flags = ["debits_must_not_exceed_credits"]
            some = numbers[first : first + BATCH_SIZE]
            events = [{"id": number, "ledger": 156, "code": 1, "flags": flags} for number in some]
            paid = [
                {
                    "id": 10**9 + number,
                    "debit_account_id": CASH,
                    "credit_account_id": number,
                    "amount": "500000",
                    "ledger": 156,
                    "code": 1,
                }
                for number in some
            ]
            opened += [
                json.dumps({"op": "create_accounts", "events": events}),
                json.dumps({"op": "create_transfers", "events": paid}),
            ]
        self.run("exec", lines=opened)
        # A customer with many outgoing payments.
        often = [
            {
                "id": 2 * 10**9 + turn,
                "debit_account_id": PAYER,
                "credit_account_id": FIRST + 1 + turn % 500,
                "amount": "10",
                "ledger": 156,
                "code": 1,
            }
            for turn in range(5_000)
        ]
        self.run("exec", lines=[json.dumps({"op": "create_transfers", "events": often})])
        day = (date.today() - timedelta(days=45)).isoformat()
        loan = {
            "op": "disburse",
            "product_id": str(PRODUCT),
            "amount": "1200000",
            "annual_rate": "12",
            "periods": 12,
            "effective_on": day,
        }
        disbursed = [
            loan | {"id": str(3 * 10**9 + turn), "loan_id": str(4 * 10**9 + turn), "account_id": str(FIRST + 1 + turn)}
            for turn in range(LOANS)
        ]
        self.run("exec", lines=[json.dumps(event) for event in disbursed])
        self.run("day-end", "run", "--through", (date.today() - timedelta(days=1)).isoformat())
        table = self.folder / "customers.csv"
        with table.open("w", newline="") as file:
            rows = csv.writer(file)
            rows.writerow(["Customer number", "Name", "Other name", "Identity number", "Telephone", "Address"])
            for number in numbers:
                name, latin = name_of(number)
                rows.writerow([number, name, latin, f"4403{number:014}", f"138{number:08}", "1 Long Street, Shenzhen"])
        self.run("customer", "import", str(table))
        table.unlink()
        # From now on the history records callers, and pages read them.
        pia = str(self.folder / "pia")
        subprocess.run(
            [self.fen, "access", "issue", "pia", "--authority", str(self.folder), "--out", pia], check=True, capture_output=True
        )
        self.run("access", "grant", "pia", "payment-service")
        subprocess.run(
            [self.fen, "pay", str(CASH), str(PAYER), "1.00", *self.reach[:2], "--certificates", pia],
            check=True,
            capture_output=True,
        )

    def cpu_seconds(self) -> float:
        """Returns the CPU time of all nodes since they started."""
        seconds = 0.0
        for children in Path(f"/proc/{self.nodes.pid}/task").glob("*/children"):
            for process in children.read_text().split():
                fields = Path(f"/proc/{process}/stat").read_text().rsplit(")", 1)[1].split()
                seconds += (int(fields[11]) + int(fields[12])) / TICKS
        return seconds

    def stop(self) -> None:
        self.nodes.send_signal(signal.SIGINT)
        self.nodes.wait(timeout=120)


# The pages of each staff role. `pages` fills in the placeholders in brackets.
PAGES = {
    "counter": [
        "/console/?as=teller",
        "/console/customers",
        "/console/customers/{few}",
        "/console/accounts/{few}",
        "/console/accounts/{many}",
        "/console/search?q=1500",
        "/console/search?q={name}",
        "/console/search?q=wang",
        "/console/search?q=nobody+at+all",
        "/console/transfers/{payment}",
    ],
    "credit": [
        "/console/?as=credit",
        "/console/loans/{loan}",
        "/console/products",
        "/console/products/{product}",
        "/console/schedule",
    ],
    "accounting": [
        "/console/?as=accounts",
        "/console/trial-balance",
        "/console/trial-balance/156/1",
        "/console/day-end",
        "/console/accounts/{cash}",
    ],
    "files": ["/console/?as=files", "/console/files"],
    "supervision": ["/console/portfolio"],
    "audit": ["/console/audit", "/console/proposals"],
    "cluster": ["/console/?as=operator", "/console/nodes", "/console/events"],
}


class Browser:
    """A logged-in HTTP connection."""

    def __init__(self, bank: Bank):
        self.connection = http.client.HTTPConnection(bank.address, timeout=60)
        self.cookies: dict[str, str] = {}
        self.load(bank.login)

    def load(self, path: str) -> tuple[int, str]:
        cookies = "; ".join(f"{name}={value}" for name, value in self.cookies.items())
        self.connection.request("GET", path, headers={"Cookie": cookies})
        answer = self.connection.getresponse()
        text = answer.read().decode()
        for cookie in answer.headers.get_all("Set-Cookie") or []:
            name, value = cookie.split(";")[0].split("=", 1)
            self.cookies[name] = value
        return answer.status, text


def measure(bank: Bank, times: int) -> list[tuple[str, str, list[float], float]]:
    """Returns the role, the page, the latencies and the CPU time, in milliseconds."""
    browser, found = Browser(bank), []
    # Let the background work from startup and from loading the data finish.
    idle_usage, last = 0.0, float("inf")
    while idle_usage < 0.8 * last or last == float("inf"):
        before, last = bank.cpu_seconds(), idle_usage or float("inf")
        time.sleep(IDLE_SECONDS)
        idle_usage = (bank.cpu_seconds() - before) / IDLE_SECONDS
    parts = {
        "few": FIRST + 700,
        "many": PAYER,
        "cash": CASH,
        "name": quote(name_of(FIRST + 77)[0]),
        "payment": 10**9 + FIRST,
        "loan": 4 * 10**9,
        "product": PRODUCT,
    }
    for job, pages in PAGES.items():
        for page in pages:
            path = page.format(**parts)
            # Totals over all accounts are computed once, in the background.
            for _ in range(3):
                status, _text = browser.load(path)
            assert status in (200, 303), f"{path}: {status}"
            took, before, first = [], bank.cpu_seconds(), time.monotonic()
            for _ in range(times):
                started = time.monotonic()
                browser.load(path)
                took.append((time.monotonic() - started) * 1_000)
            cpu_time = bank.cpu_seconds() - before - idle_usage * (time.monotonic() - first)
            found.append((job, page, took, max(cpu_time, 0) * 1_000 / times))
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", help="the path of fen")
    parser.add_argument("--customers", type=int, default=1_000_000, help="the number of customers")
    parser.add_argument("--folder", type=Path, default=Path("target/pages"), help="the data directory")
    parser.add_argument("--times", type=int, default=20, help="how often each page is loaded")
    parser.add_argument("--most", type=float, default=100, help="the maximum median latency, in milliseconds")
    arguments = parser.parse_args()
    is_new = not arguments.folder.exists()
    bank = Bank(str(Path(arguments.fen).resolve()), arguments.folder)
    try:
        if is_new:
            started = time.monotonic()
            bank.fill(arguments.customers)
            print(f"{arguments.customers:,} customers entered in {time.monotonic() - started:.0f} s", flush=True)
        found = measure(bank, arguments.times)
    finally:
        bank.stop()
    print(f"{'job':12} {'min':>8} {'median':>7} {'max':>8} {'CPU':>10}  page (ms)")
    for job, page, took, cpu_time in found:
        print(f"{job:12} {min(took):8.1f} {statistics.median(took):7.1f} {max(took):8.1f} {cpu_time:10.1f}  {page}")
    if any(statistics.median(took) > arguments.most for _, _, took, _ in found):
        sys.exit(f"a page takes more than {arguments.most:.0f} ms")


if __name__ == "__main__":
    main()
