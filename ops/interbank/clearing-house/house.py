"""The rules of the clearing house. It serves one bank and plays all the others.

- A transaction has one outcome, which never changes. A repeated message or a status request gets that outcome again,
  except that one copy of a settled message may be rejected as a duplicate.
- A status request for an unknown transaction rejects it, so a copy that arrives later cannot settle.
- A payment to the bank settles only after the bank has accepted it. So does a return in FedNow; elsewhere a return
  is settled when it is sent.
- In FedNow, the other bank sends a payment or return that has timed out again, under a new message id. The bank must
  acknowledge each recall and each response to a recall.
- A message that breaks a rule of `guidelines` is rejected as a whole.
- Whatever a correct bank never does is recorded in `violations`.
"""

from __future__ import annotations

import dataclasses
import functools
import time
import uuid
from collections.abc import Callable

import messages
from binding import Unreadable
from messages import Item, Transaction, new_id
from network import Network, Timers
from schemes import Scheme, iban

REJECTION_REASONS = ["AC01", "AC04", "AC06", "AG01", "AM05", "MS03"]
RECALL_TRIES_MAX = 4
RESENDS_MAX = 2


class House:
    def __init__(self, scheme: Scheme, network: Network, timers: Timers, deliver: Callable[[bytes], None]) -> None:
        self.scheme, self.network, self.timers, self.deliver = scheme, network, timers, deliver
        self.writer = messages.Writer(scheme)
        self.other_account = "4711" if scheme.is_fednow else iban("50010517", 4711)
        self.rejection_rate = 0.0
        """The share of the bank's payments that the other bank rejects."""
        self.repeat_seconds = 5.0
        self.on_outcome: Callable[[Transaction], None] = lambda _: None
        self.transactions: dict[str, Transaction] = {}
        self.settled: list[Transaction] = []
        self.reported = 0
        """How many settled transactions earlier statements have listed."""
        self.cycle: list[Transaction] = []
        self.recall_rejections: dict[str, str | None] = {}
        """For each of the bank's recalls, why it was rejected."""
        self.open_recalls: set[str] = set()
        self.receipts_due: set[str] = set()
        """The ids of the messages that reached the bank and need an admi.007."""
        self.receipts: set[str] = set()
        self.violations: list[str] = []

    @property
    def position_cents(self) -> int:
        return sum(item.signed_cents for item in self.settled)

    def pay(self, end_to_end_id: str, account: str, cents: int, remittance: str | None = None) -> Transaction:
        """Sends a payment from the other bank to one of the bank's accounts."""
        payment = Transaction(new_id(), end_to_end_id, cents, False, new_id(), messages.TRANSFER, account, remittance)
        payment.uetr = str(uuid.uuid4()) if self.scheme.is_fednow else None
        self.offer(payment)
        return payment

    def return_payment(self, payment: Transaction, reason: str) -> None:
        """Returns one of the bank's settled payments, unless it has been returned."""
        if payment.status != "settled" or payment.returned_by:
            return
        item = Transaction(
            new_id(), payment.end_to_end_id, payment.cents, False, new_id(), self.scheme.return_name, payment.account
        )
        item.reason, item.original, item.uetr = reason, payment, payment.uetr
        self.offer(item)

    def offer(self, item: Transaction, resends: int = 0) -> None:
        """Sends a new transaction from the other bank."""
        item.accepted, self.transactions[item.id] = time.time(), item
        if self.scheme.is_fednow:
            item.message_id = item.id
        if item.original:
            item.original.returned_by, data = item, self.writer.payment_return(item, item.original)
        else:
            data = self.writer.transfer(item, self.other_account)
        if item.original and not self.scheme.is_fednow:
            self.book([item])
        if item.status == "settled" or self.scheme.answer_seconds is None:
            self.send_until_answered(item, data)
            return
        self.send(item.end_to_end_id, "return" if item.original else "transfer", data)
        again = dataclasses.replace(item, id=new_id())

        def time_out() -> None:
            if item.status == "pending":
                self.reject(item, "AB05")
                if self.scheme.is_fednow and resends < RESENDS_MAX:
                    self.offer(again, resends + 1)

        self.timers.after(self.scheme.answer_seconds, time_out)

    def recall(self, payment: Transaction, reason: str) -> None:
        """Asks the bank to return a payment that it received."""
        self.open_recalls.add(payment.id)
        recall_id = new_id()
        data = self.writer.recall(recall_id, payment, reason)

        def attempt(tries: int) -> None:
            if payment.id in self.open_recalls and tries < RECALL_TRIES_MAX:
                self.send(payment.end_to_end_id, "recall", data, recall_id)
                self.timers.after(self.repeat_seconds, lambda: attempt(tries + 1))

        attempt(0)

    def send_statement(self) -> str:
        """Sends the transactions that settled since the last statement, without faults. Returns the statement's id."""
        statement_id, opening = new_id(), sum(item.signed_cents for item in self.settled[: self.reported])
        if self.scheme.is_fednow:
            self.deliver(self.writer.rollover())
            self.deliver(self.writer.activity_report(statement_id, self.settled[self.reported :]))
        else:
            self.deliver(self.writer.statement(statement_id, opening, self.settled[self.reported :]))
        self.reported = len(self.settled)
        return statement_id

    def receive(self, data: bytes) -> None:
        """Takes a message from the bank and passes it through the network."""
        try:
            items = messages.read(self.scheme, data)
        except Unreadable as error:
            self.violations.append(f"unreadable message: {error}: {data[:2000]!r}")
            self.deliver(self.writer.rejection("NOTPROVIDED", "NOTPROVIDED"))
            return
        for item in items:
            if item.name == messages.RECEIPT:
                self.receipts.add(item.original_id)
                continue
            for delivery in self.network.deliveries(item.end_to_end_id, f"from bank {item.name}"):
                handler = self.on_corrupt if delivery.is_corrupt else self.on_item
                self.timers.after(delivery.delay_seconds, functools.partial(handler, item))

    def send(self, subject: str, purpose: str, data: bytes, receipt_id: str | None = None) -> None:
        for delivery in self.network.deliveries(subject, f"to bank {purpose}"):
            if receipt_id and self.scheme.is_fednow and not delivery.is_corrupt:
                self.receipts_due.add(receipt_id)
            copy = self.network.corrupt(subject, data) if delivery.is_corrupt else data
            self.timers.after(delivery.delay_seconds, functools.partial(self.deliver, copy))

    def send_until_answered(self, item: Transaction, data: bytes, tries: int = 0) -> None:
        if item.answer is None:
            self.send(item.end_to_end_id, item.message_name, data)
            self.timers.after(
                self.repeat_seconds * min(1 + tries / 2, 3), lambda: self.send_until_answered(item, data, tries + 1)
            )

    def send_status(self, item: Transaction) -> None:
        code = {"settled": self.scheme.settled, "rejected": "RJCT", "pending": "ACSP" if item in self.cycle else "PDNG"}[
            item.status
        ]
        self.send(item.end_to_end_id, "status", self.writer.status(item, code))

    def reject(self, item: Transaction, reason: str) -> None:
        if item.status == "pending":
            item.status, item.reason = "rejected", reason
            if item.original:
                item.original.returned_by = None
            self.send_status(item)
            self.on_outcome(item)

    def settle(self, item: Transaction) -> None:
        """Settles a transaction now, or in the next cycle."""
        if self.scheme.cycle_seconds is None:
            self.book([item])
        else:
            if not self.cycle:
                self.timers.after(-time.time() % self.scheme.cycle_seconds, self.close_cycle)
            self.cycle.append(item)
        self.send_status(item)

    def close_cycle(self) -> None:
        cycle, self.cycle = self.cycle, []
        self.book(cycle)
        for item in cycle:
            self.send_status(item)

    def book(self, items: list[Transaction]) -> None:
        for item in items:
            item.status = "settled"
            self.settled.append(item)
            self.on_outcome(item)
        if self.scheme.is_fednow or self.scheme.cycle_seconds:
            self.send(items[0].end_to_end_id, "notification", self.writer.notification(items))

    def on_corrupt(self, item: Item) -> None:
        self.send(item.end_to_end_id, "rejection", self.writer.rejection(item.message_id, item.name))

    def on_item(self, item: Item) -> None:
        handlers: dict[str, Callable[[Item], None]] = {
            "pacs.008": self.on_transaction,
            "pacs.004": self.on_transaction,
            "pacs.002": self.on_answer,
            "pacs.028": self.on_status_request,
            "camt.056": self.on_recall,
            "camt.029": lambda item: self.open_recalls.discard(item.original_id),
        }
        handlers[item.name[:8]](item)

    def on_transaction(self, item: Item) -> None:
        if known := self.transactions.get(item.id):
            if known.reason != "AG09" and (known.cents, known.end_to_end_id) != (item.cents, item.end_to_end_id):
                self.violations.append(f"{item.end_to_end_id}: transaction id {item.id} is used for different payments")
            if known.status == "settled" and not known.is_copy_rejected:
                known.is_copy_rejected = True
                self.send(known.end_to_end_id, "duplicate", self.writer.status(known, "RJCT", "AM05"))
            else:
                self.send_status(known)
            return
        new = Transaction(item.id, item.end_to_end_id, item.cents, True, item.message_id, item.name, item.account)
        new.uetr = item.uetr or None
        self.transactions[new.id] = new
        if item.currency != self.scheme.currency or item.cents == 0 or not item.id:
            self.violations.append(f"{item.end_to_end_id}: invalid amount or id in {item}")
            self.reject(new, "FF01")
        elif item.name == messages.TRANSFER:
            self.on_transfer(new, item.accepted)
        else:
            self.on_return(new, self.transactions.get(item.original_id))

    def on_transfer(self, payment: Transaction, accepted: float) -> None:
        rng = self.network.rng(payment.end_to_end_id, "creditor's bank")
        if self.scheme.answer_seconds is not None and time.time() > accepted + self.scheme.answer_seconds:
            self.reject(payment, "AB05")
        elif rng.random() < self.rejection_rate:
            self.reject(payment, rng.choice(REJECTION_REASONS))
        else:
            self.settle(payment)

    def on_return(self, item: Transaction, original: Transaction | None) -> None:
        if original is None or original.is_from_bank or original.status != "settled":
            problem, reason = "a payment that it did not receive", "NOOR"
        elif original.returned_by:
            problem, reason = "a payment twice", "ARDT"
        elif item.cents > original.cents:
            problem, reason = "more than it received", "AM09"
        else:
            item.original, item.account, original.returned_by = original, original.account, item
            self.open_recalls.discard(original.id)
            self.settle(item)
            return
        self.violations.append(f"{item.end_to_end_id}: the bank returned {problem}")
        self.reject(item, reason)

    def on_answer(self, item: Item) -> None:
        subject = self.transactions.get(item.original_id)
        if subject is None or subject.is_from_bank:
            self.violations.append(f"{item.end_to_end_id}: the bank answered {item.original_id}, which it was never sent")
            return
        if abs(item.accepted - subject.accepted) > 0.002:
            self.violations.append(f"{item.end_to_end_id}: the status quotes another time than that of {subject.id}")
        if item.status not in ("RJCT", "ACWP", self.scheme.acceptance) or (subject.is_unposted and item.status == "RJCT"):
            if not subject.is_unposted:
                self.violations.append(f"{item.end_to_end_id}: {item.status} can only follow ACWP")
            return
        subject.is_unposted |= item.status == "ACWP"
        answer = "rejected" if item.status == "RJCT" else "accepted"
        if subject.answer not in (None, answer):
            self.violations.append(f"{item.end_to_end_id}: the bank both accepted and rejected {subject.id} ({item.reason})")
        is_first, subject.answer = subject.answer is None, subject.answer or answer
        if subject.original and not self.scheme.is_fednow:
            if answer == "rejected":
                self.violations.append(f"{item.end_to_end_id}: the bank rejected a settled return ({item.reason})")
        elif not is_first or subject.status != "pending":
            if answer == "accepted":
                self.send_status(subject)
        elif answer == "accepted":
            self.settle(subject)
        else:
            self.reject(subject, item.reason or "MS03")

    def on_status_request(self, item: Item) -> None:
        if known := self.transactions.get(item.original_id):
            self.send_status(known)
            return
        unknown = Transaction(
            item.original_id, item.end_to_end_id, 0, True, "NOTPROVIDED", item.original_name or messages.TRANSFER
        )
        self.transactions[unknown.id] = unknown
        self.reject(unknown, "AG09")

    def on_recall(self, item: Item) -> None:
        payment = self.transactions.get(item.original_id)
        if payment is None or not payment.is_from_bank or payment.status != "settled":
            self.violations.append(f"{item.end_to_end_id}: the bank recalled a payment that did not settle")
            return
        if self.scheme.is_fednow:
            self.send(payment.end_to_end_id, "receipt", self.writer.receipt(item))
        if item.id not in self.recall_rejections:
            decision = self.network.rng(payment.end_to_end_id, "recall").choice([None, None, "CUST", "AM04"])
            self.recall_rejections[item.id] = "ARDT" if payment.returned_by else decision
        if reason := self.recall_rejections[item.id]:
            message_id = new_id()
            data = self.writer.recall_rejection(message_id, item.id, payment, reason)
            self.send(payment.end_to_end_id, "resolution", data, message_id)
        else:
            self.return_payment(payment, "FOCR")
