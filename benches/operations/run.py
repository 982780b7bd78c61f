#!/usr/bin/env python3
"""Times every operation through each interface, on a small book and on one that is a hundred times as large.

Prints a Markdown table of medians in milliseconds. A call that fails or is rejected ends the run.
"""

from __future__ import annotations

import argparse
import datetime
import http.client
import json
import re
import shlex
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any

import steps

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "cluster/clients"), str(ROOT / "cluster/clients/conformance")]

import libraries  # noqa: E402
from check import Nodes  # noqa: E402

FIRST_DAY = datetime.date(2026, 3, 2)
EVENTS_PER_LINE = 4_000
MIGRATION_ACCOUNT = 2**128 - 2**64 + 1_000_000
FIRST_PART, SECOND_PART, COMMANDS = steps.read_parts()
REJECTED_WRITE = r'^\{"op":"(?!lookup|get)\w+","results":\[\{[^{]*"status":"(?!created"|exists"|set")'
FAILURE = re.compile(r'"error"|"results":\[null\]|' + REJECTED_WRITE)

Call = Callable[[steps.Request], str | None]
Timings = dict[tuple[str, str], list[float]]
"""Seconds, by operation and interface."""


class Book:
    """A ledger, and the passes that have run on it."""

    def __init__(self, fen: Path, location: list[str], timings: Timings) -> None:
        self._fen, self._location, self._timings = str(fen), location, timings
        operations = subprocess.check_output([fen, "exec", "--help"], text=True).partition("Accounts and transfers:")[2]
        self._exec_names = set(re.findall(r"\w+", operations))
        self._base, self._day, self._values = 10**12, FIRST_DAY, {"file": "0", "bank": str(MIGRATION_ACCOUNT)}

    def fill(self, customers: int) -> None:
        """Gives each customer an account, a loan and a payment. A tenth of the loans are overdue."""
        terms = {"op": "put_product", "ledger": 156, "annual_rate": "12", "period": {"every": 1, "unit": "month"}, "periods": 12}
        lines: list[dict[str, Any]] = [{"op": "day_end", "through": "2026-01-14"}, terms | {"id": 4, "line": "revolving"}]
        lines += [terms | {"id": 5, "auto_debit": True}, terms | {"id": 6, "auto_debit": False}]
        lines.append(terms | {"id": 7, "auto_debit": False, "period": {"every": 1, "unit": "day"}})
        lines.append({"op": "create_accounts", "events": [{"id": str(MIGRATION_ACCOUNT), "ledger": 156, "code": 1}]})
        for first in range(1, customers + 1, EVENTS_PER_LINE):
            ids = range(first, min(first + EVENTS_PER_LINE, customers + 1))
            loan = [{"id": n, "loan_id": n, "account_id": n, "product_id": 5 + (n % 10 == 0), "amount": 90_000} for n in ids]
            payment = [{"id": 10**9 + n, "debit_account_id": n, "credit_account_id": n - 1 or 2, "amount": 5} for n in ids]
            lines.append({"op": "create_accounts", "events": [{"id": n, "ledger": 156, "code": 1} for n in ids]})
            lines.append({"op": "disburse", "events": loan})
            lines.append({"op": "create_transfers", "events": [event | {"ledger": 156, "code": 1} for event in payment]})
        lines.append({"op": "day_end", "through": str(FIRST_DAY - datetime.timedelta(1))})
        with self.exec_session() as send:
            for line in lines:
                response = send(json.dumps(line))
                assert not FAILURE.search(response), response[:500]

    def run(self, part: list[str], interface: str, passes: int, call: Call) -> None:
        """Runs the operations. `call` returns the response, or `None` if the interface lacks the operation."""
        for number in range(passes + 1):
            self._base += 1_000
            for step in part:
                request = steps.build(step, self._base, self._values | {"day": str(self._day)}, self._exec_names)
                started = time.perf_counter()
                if (response := call(request)) is None:
                    continue
                # The first pass warms up.
                self._timings[request.name, interface] += [time.perf_counter() - started][:number]
                assert not FAILURE.search(response), f"{interface}: {request}: {response[:500]}"
                if request.name == "submitPaymentFile":
                    self._values["file"] = json.loads(response)["id"]
                self._day += datetime.timedelta(request.name == "closeDays")

    def run_commands(self, interface: str, passes: int) -> None:
        """Runs the commands, on the last pass's ids."""
        for step in COMMANDS * passes:
            arguments = shlex.split(steps.substitute(step, self._base, {}))[1:]
            started = time.perf_counter()
            subprocess.run([self._fen, *arguments, *self._location], stdout=subprocess.DEVNULL, check=True)
            self._timings[re.split(r" [-$]", step)[0], interface].append(time.perf_counter() - started)

    @contextmanager
    def exec_session(self) -> Iterator[Callable[[str], str]]:
        """Keeps one `fen exec` open."""
        with line_session([self._fen, "exec", *self._location]) as send:
            yield send

    def exec_once(self, request: steps.Request) -> str | None:
        """Starts a `fen exec` for one line."""
        command = [self._fen, "exec", *self._location]
        return None if request.line is None else subprocess.check_output(command, input=json.dumps(request.line), text=True)


@contextmanager
def line_session(command: list[str], has_greeting: bool = False) -> Iterator[Callable[[str], str]]:
    """Starts a program that responds to each line with one."""
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        requests, responses = process.stdin, process.stdout
        assert requests is not None and responses is not None and (not has_greeting or responses.readline())

        def send(line: str) -> str:
            print(line, file=requests, flush=True)
            return responses.readline() or '"error": the program has ended'

        yield send


def through_exec(send: Callable[[str], str]) -> Call:
    return lambda request: None if request.line is None else send(json.dumps(request.line))


def through_driver(send: Callable[[str], str]) -> Call:
    def call(line: str) -> str:
        response = send("1 execute - " + line.replace(", ", ",").replace(": ", ":").replace(" ", "_"))
        return response if response.startswith("1 ok") else f'"error": {response}'

    return through_exec(call)


def through_rest(connection: http.client.HTTPConnection) -> Call:
    def call(request: steps.Request) -> str:
        connection.request(request.method, request.path, request.body and request.body.encode())
        return connection.getresponse().read().decode(errors="replace")

    return call


def measure(options: argparse.Namespace, work: Path, customers: int) -> Timings:
    """Times an embedded ledger and a cluster of three nodes."""
    timings: Timings = defaultdict(list)
    directory, passes = work / str(customers), options.passes
    directory.mkdir()
    embedded = Book(options.fen, ["--data", str(directory / "books")], timings)
    embedded.fill(customers)
    with embedded.exec_session() as send:
        embedded.run(FIRST_PART, "library", passes, through_exec(send))
    embedded.run_commands("library", passes)
    with embedded.exec_session() as send:
        embedded.run(SECOND_PART, "library", passes, through_exec(send))
    with Nodes(options.fen, directory, options.shards).running() as nodes, ExitStack() as sessions:
        files = directory / f"cluster-{options.shards}/node-1/batches"
        shutil.copytree(ROOT / "ops/examples/decisions", files / "policies")
        shutil.copy(ROOT / "ops/examples/gl/small-bank.toml", files / "chart.toml")
        cluster = Book(options.fen, ["--endpoint", nodes.addresses], timings)
        cluster.fill(customers)
        calls = {"gRPC": through_exec(sessions.enter_context(cluster.exec_session())), "CLI": cluster.exec_once}
        for language in options.languages:
            driver = [*libraries.command(work, language, "driver"), *["blocking"] * (language == "python")]
            session = line_session([*driver, nodes.addresses, "60000", "-"], has_greeting=True)
            calls[language] = through_driver(sessions.enter_context(session))
        for part in (FIRST_PART, SECOND_PART):
            with closing(http.client.HTTPConnection(nodes.addresses.split(",")[0])) as connection:
                cluster.run(part, "REST", passes, through_rest(connection))
            for interface, call in calls.items():
                cluster.run(part, interface, passes, call)
            cluster.run_commands("CLI", passes if part is FIRST_PART else 0)
    shutil.rmtree(directory)
    return timings


def print_table(small: Timings, large: Timings) -> None:
    """Each cell has the median on the small book and on the large one."""
    interfaces, names = (list(dict.fromkeys(key[part] for key in small)) for part in (1, 0))
    print("| Operation | " + " | ".join(interfaces) + " |\n" + "|---" * (len(interfaces) + 1) + "|")
    for name in sorted(names):
        medians = [[statistics.median(book[name, via]) * 1e3 for book in (small, large) if book[name, via]] for via in interfaces]
        cells = ["; ".join(f"{ms:.{0 if ms >= 10 else 1}f}" for ms in pair) for pair in medians]
        print(f"| `{name}` | " + " | ".join(cells) + " |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("fen", type=lambda path: Path(path).resolve(), help="a release build")
    parser.add_argument("--customers", type=int, default=3_000, help="of the small book, each with an account and a loan")
    parser.add_argument("--passes", type=int, default=3, help="the number of timed calls of each operation")
    parser.add_argument("--shards", type=int, default=1)
    parser.add_argument("--languages", nargs="*", choices=libraries.LANGUAGES, default=libraries.LANGUAGES)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory() as work:
        libraries.install(Path(work), options.languages)
        print_table(*(measure(options, Path(work), options.customers * factor) for factor in (1, 100)))


if __name__ == "__main__":
    main()
