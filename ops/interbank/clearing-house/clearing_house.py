#!/usr/bin/env python3
"""A clearing house for trying out `fen interbank`. It keeps its state in memory and shares no code with Fen.

It settles the bank's payments and prints each outcome. Commands on standard input play the other bank:

  pay ACCOUNT AMOUNT [TEXT]   send a payment to one of the bank's accounts
  return ID                   return a payment that the bank sent
  recall ID                   recall a payment that the bank received
  statement                   report the settlements since the last statement
  position                    print the bank's position
"""

from __future__ import annotations

import argparse
import dataclasses
import queue
import re
import sys
import threading
import time
from decimal import Decimal
from pathlib import Path

from house import House
from messages import Transaction
from network import Network, Timers
from schemes import SCHEMES
from transports import Directories, Https, Transport


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--scheme", choices=SCHEMES, default="sepa-instant")
    parser.add_argument("--bank", help="the bank's BIC or routing number (default: FENBDEFFXXX, or 123456780 for FedNow)")
    parser.add_argument("--seed", type=int, default=1, help="selects the faults")
    parser.add_argument("--faults", type=float, default=0, metavar="SHARE", help="share of messages that meet a fault, 0 to 1")
    parser.add_argument("--rejections", type=float, default=0, metavar="SHARE", help="share of the bank's payments to reject")
    parser.add_argument("--seconds", type=float, default=float("inf"), help="stop after this time")
    parser.add_argument("--inbox", type=Path, default=Path("in"), help="the directory that the bank reads (default: in)")
    parser.add_argument("--outbox", type=Path, default=Path("out"), help="the directory that the bank writes (default: out)")
    https = parser.add_argument_group("HTTPS instead of directories")
    https.add_argument("--url", help="where the bank accepts messages")
    https.add_argument("--port", type=int, default=7491, help="the loopback port for the bank's messages (default: 7491)")
    for name in ("--ca", "--certificate", "--key"):
        https.add_argument(name, type=Path, metavar="FILE")
    arguments = parser.parse_args()
    if arguments.url and not (arguments.ca and arguments.certificate and arguments.key):
        parser.error("--url needs --ca, --certificate and --key")
    return arguments


def money(house: House, cents: int) -> str:
    return f"{Decimal(cents).scaleb(-2)} {house.scheme.currency}"


def report(house: House, item: Transaction) -> None:
    kind = "return" if item.original else "payment"
    direction = "from" if item.is_from_bank else "to"
    print(f"{item.id}: {kind} of {money(house, item.cents)} {direction} the bank {item.status} {item.reason or ''}".rstrip())


def execute(house: House, line: str) -> None:
    words = line.split()
    payment = house.transactions.get(words[1]) if len(words) == 2 else None
    is_settled = payment is not None and payment.status == "settled" and payment.original is None
    match words:
        case ["pay", account, amount, *text] if re.fullmatch(r"\d+(\.\d\d?)?", amount):
            house.pay(f"trial-{len(house.transactions) + 1}", account, int(Decimal(amount) * 100), " ".join(text) or None)
        case ["return", _] if payment and is_settled and payment.is_from_bank:
            house.return_payment(payment, "AC04")
        case ["recall", _] if payment and is_settled and not payment.is_from_bank:
            house.recall(payment, "DUPL")
        case ["return" | "recall", _]:
            print("error: no settled payment in that direction has this id")
        case ["statement"]:
            print(f"sent statement {house.send_statement()}")
        case ["position"]:
            print(money(house, house.position_cents))
        case [_, *_]:
            print("error: expected pay ACCOUNT AMOUNT [TEXT], return ID, recall ID, statement or position")


def main() -> None:
    arguments = parse_arguments()
    sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
    scheme = SCHEMES[arguments.scheme]
    scheme = dataclasses.replace(scheme, bank=arguments.bank or scheme.bank)
    transport: Transport
    if arguments.url:
        transport = Https(arguments.port, arguments.url, arguments.ca, arguments.certificate, arguments.key)
    else:
        transport = Directories(arguments.inbox, arguments.outbox)
    timers, network = Timers(), Network(arguments.seed, lambda _: arguments.faults, 2 * (scheme.answer_seconds or 10))
    house = House(scheme, network, timers, transport.send)
    house.rejection_rate, house.on_outcome = arguments.rejections, lambda item: report(house, item)

    commands: queue.SimpleQueue[str] = queue.SimpleQueue()

    def read_commands() -> None:
        # Unbuffered, because Python cannot exit cleanly while a thread holds the lock of a buffered reader.
        with open(0, "rb", buffering=0, closefd=False) as stdin:
            for line in stdin:
                commands.put(line.decode(errors="replace"))

    threading.Thread(target=read_commands, daemon=True).start()
    print(f"{scheme.house} serves {scheme.bank}; the other bank is {scheme.other_bank}, with the account {house.other_account}")
    end = time.monotonic() + arguments.seconds
    while time.monotonic() < end:
        while not commands.empty():
            execute(house, commands.get())
        for data in transport.receive():
            house.receive(data)
        timers.run_due()
        while house.violations:
            print(f"violation: {house.violations.pop(0)}")
        time.sleep(0.01)


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
