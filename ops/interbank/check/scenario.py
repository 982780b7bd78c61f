"""What a seed does, and what must be true afterwards.

A seed has two accounts of its own and a few payments in each direction, some of which are later returned or recalled. The
expected balances come from the clearing house's records and the actual ones from the ledger, so neither depends on what
`fen-interbank` reports.
"""

from __future__ import annotations

import functools
import random
import re
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass, field

from bank import Cluster, Failure, Interbank, Json

# isort: split
from house import House
from messages import TRANSFER, Transaction
from network import Network, Timers

ANSWER_SECONDS, CYCLE_SECONDS = 1.5, 1.0
MESSAGE_BYTES_MAX = 1 << 20
RICH_CENTS, POOR_CENTS = 1_000_000, 10_000
STATUS_REQUEST = re.compile(rb"<FIToFIPmtStsReq>.*<OrgnlMsgId>([^<]+)")
UNKNOWN_ACCOUNT = 9_999_999_999


def profile(name: str) -> str:
    """Returns the keys that shorten a scheme's clock."""
    keys = {"limits.message_bytes_max": MESSAGE_BYTES_MAX, "clock.status_request_every_ms": 1000}
    keys["clock.recall_every_ms"] = 1000
    if name == "batch":
        keys |= {"clock.status_request_after_ms": 800, "cycles.every_ms": int(1000 * CYCLE_SECONDS)}
    else:
        keys |= {"clock.answer_within_ms": int(1000 * ANSWER_SECONDS), "clock.status_request_after_ms": 1800}
    if name == "sepa-instant":
        keys["clock.restore_payer_after_ms"] = 2000
    return "".join(f"{key} = {value}\n" for key, value in keys.items())


@dataclass
class Seed:
    number: int
    fault_rate: float
    funds: dict[int, int]
    """The cents deposited in each account."""
    orders: dict[str, tuple[int, int]] = field(default_factory=dict)
    """The account and cents of each order."""

    @property
    def rich(self) -> int:
        return 1_000_000 + 2 * self.number

    @property
    def poor(self) -> int:
        """An account that can pay only one of its orders, unless it gets money back in between."""
        return self.rich + 1


def seed_of(end_to_end_id: str) -> int | None:
    prefix = end_to_end_id.partition("-")[0]
    return int(prefix[1:]) if prefix[:1] == "s" and prefix[1:].isdigit() else None


class SchemeRunner:
    """One scheme: the program, its clearing house, and the seeds that run on them."""

    def __init__(self, cluster: Cluster, bank: Interbank, timers: Timers, pool: ThreadPoolExecutor) -> None:
        self.cluster, self.bank, self.timers, self.pool = cluster, bank, timers, pool
        self.seeds: dict[int, Seed] = {}
        self.calls: list[Future[None]] = []
        self.from_bank: list[bytes] = []
        self.network = Network(0, self.fault_rate, delay_seconds_max=2 * ANSWER_SECONDS)
        self.network.oversize_bytes = MESSAGE_BYTES_MAX
        self.house = House(bank.scheme, self.network, timers, bank.transport.send)
        self.house.rejection_rate, self.house.repeat_seconds, self.house.on_outcome = 0.15, 1.0, self.follow_up
        self.outcomes: Counter[str] = Counter()

    def fault_rate(self, end_to_end_id: str) -> float:
        seed = self.seeds.get(seed_of(end_to_end_id) or 0)
        return seed.fault_rate if seed else 0

    def poll(self) -> None:
        received = self.bank.transport.receive()
        self.from_bank += received
        # Of several waiting status requests about one payment, only one is answered, so that a slow machine catches up.
        requested = set()
        for data in received:
            request = STATUS_REQUEST.search(data)
            if not request or request[1] not in requested:
                self.house.receive(data)
            if request:
                requested.add(request[1])
        for call in [call for call in self.calls if call.done()]:
            self.calls.remove(call)
            call.result()

    def later(self, seconds: float, call: Callable[[], None]) -> None:
        """Runs an API call on another thread, because it blocks while the program is down."""
        self.timers.after(seconds, lambda: self.calls.append(self.pool.submit(call)))

    def prepare(self, numbers: list[int]) -> None:
        self.seeds = {}
        for number in numbers:
            seed = Seed(number, random.Random(f"faults {number}").choice([0.05, 0.2, 0.35, 0.5]), {})
            seed.funds = {seed.rich: RICH_CENTS, seed.poor: POOR_CENTS}
            self.seeds[number] = seed
        if numbers:
            funds = {account: cents for seed in self.seeds.values() for account, cents in seed.funds.items()}
            self.cluster.open_accounts(self.bank.scheme.currency, funds)

    def schedule(self, window_seconds: float) -> None:
        for seed in self.seeds.values():
            rng = random.Random(f"plan {seed.number}")
            payers = [seed.rich] * rng.randint(1, 3) + [seed.poor] * rng.choice([0, 2])
            for index, account in enumerate(payers):
                order_id = f"s{seed.number}-out{index}"
                seed.orders[order_id] = (account, rng.randint(POOR_CENTS // 2 + 1, POOR_CENTS))
                order = self.bank.order(order_id, *seed.orders[order_id], self.house.other_account)
                at = rng.uniform(0, window_seconds)
                # A client may send an order again, even while the first request is in flight.
                for delay in rng.choice([[0.0], [0.0], [0.0, 0.0], [0.0, rng.uniform(0, 2)]]):
                    self.later(at + delay, functools.partial(self.submit, order))
            for index in range(rng.randint(1, 3)):
                number = self.bank.number(rng.choice([seed.rich] * 5 + [seed.poor] * 3 + [UNKNOWN_ACCOUNT]))
                pay = functools.partial(self.house.pay, f"s{seed.number}-in{index}", number, rng.randint(1, POOR_CENTS))
                self.timers.after(rng.uniform(0, window_seconds), pay)

    def submit(self, order: Json) -> None:
        status, payment = self.bank.call("POST", "/v1/payments", order)
        if status != 200:
            raise Failure(f"order {order['id']}: {status} {payment}")

    def command(self, payment: Transaction, name: str, body: Json) -> None:
        """Acts as a clerk. The bank rejects the command if it has not learnt the outcome yet, or has returned the payment."""
        status, result = self.bank.call("POST", f"/v1/payments/{payment.id}/{name}", body)
        if status not in (200, 409):
            raise Failure(f"{name} of {payment.end_to_end_id}: {status} {result}")

    def follow_up(self, payment: Transaction) -> None:
        """Returns or recalls some settled payments. Sometimes both banks do so at about the same time."""
        if payment.status != "settled" or payment.message_name != TRANSFER or seed_of(payment.end_to_end_id) is None:
            return
        rng = random.Random(f"follow-up {payment.end_to_end_id}")
        by_house, by_bank = rng.choice([(False, False)] * 4 + [(True, False), (False, True), (True, True)])
        if by_house and payment.is_from_bank:
            self.timers.after(rng.choice([0, rng.random()]), lambda: self.house.return_payment(payment, "AC04"))
        elif by_house:
            self.timers.after(rng.random(), lambda: self.house.recall(payment, "DUPL"))
            decision = rng.choice(["accept-recall", "accept-recall", "reject-recall"])
            self.later(1 + rng.random(), lambda: self.command(payment, decision, {}))
        for _ in range(rng.randint(1, 2) * by_bank):
            name, reason = ("recall", "DUPL") if payment.is_from_bank else ("return", "MS03")
            self.later(0.2 + rng.random(), functools.partial(self.command, payment, name, {"reason": reason}))

    def cover_debts(self) -> None:
        """Gives the poor accounts enough to repay payments that settled after the payer had been restored."""
        if self.seeds:
            self.cluster.deposit(self.bank.scheme.currency, {seed.poor: 2 * POOR_CENTS for seed in self.seeds.values()})
        for seed in self.seeds.values():
            seed.funds[seed.poor] += 2 * POOR_CENTS

    def close_recalls(self) -> bool:
        """Rejects the recalls that no clerk has answered. Returns whether none was open, in either direction."""
        payments = list(self.bank.payments("recalls"))
        for payment in payments:
            if payment["kind"] == "incoming":
                key = payment["message_id" if self.bank.scheme.is_fednow else "transaction_id"]
                self.command(self.house.transactions[key], "reject-recall", {})
        return not payments

    def is_house_idle(self) -> bool:
        return not self.calls and self.bank.transport.is_idle()

    def verify(self) -> list[str]:
        """Returns the differences between the ledger, the clearing house and the program's reports."""
        bank, problems = self.bank, list(self.house.violations)
        problems += [f"message {id} was not acknowledged" for id in self.house.receipts_due - self.house.receipts]
        own = [item for item in self.house.transactions.values() if seed_of(item.end_to_end_id) in self.seeds]
        expected = {bank.number(account): cents for seed in self.seeds.values() for account, cents in seed.funds.items()}
        for item in own:
            self.outcomes[describe(item)] += 1
            if item.status == "pending":
                problems.append(f"{item.end_to_end_id}: still pending at the clearing house")
            elif item.status == "settled" and item.account not in expected:
                problems.append(f"{item.end_to_end_id}: settled for the unknown account {item.account}")
            elif item.status == "settled":
                expected[item.account] += item.signed_cents
        wanted = {account: expected[bank.number(account)] for seed in self.seeds.values() for account in seed.funds}
        wanted |= {bank.settlement: -self.house.position_cents, bank.in_doubt: 0, bank.suspense: 0}
        names = {bank.settlement: "settlement account", bank.in_doubt: "in-doubt account", bank.suspense: "suspense account"}
        names |= {account: f"s{seed.number} account {account}" for seed in self.seeds.values() for account in seed.funds}
        balances = self.cluster.balances(list(wanted))
        for account, cents in wanted.items():
            if balances.get(account) != (cents, 0):
                problems.append(
                    f"{names[account]}: balance and reserved cents are {balances.get(account)}, expected ({cents}, 0)"
                )
        for seed in self.seeds.values():
            problems += self.verify_orders(seed, [item for item in own if item.is_from_bank and item.message_name == TRANSFER])
        problems += self.verify_incoming([item for item in own if not item.is_from_bank])
        return [f"{bank.scheme.name}: {problem}" for problem in problems]

    def verify_orders(self, seed: Seed, transfers: list[Transaction]) -> list[str]:
        problems = []
        for order_id, (account, cents) in seed.orders.items():
            sent = [item for item in transfers if item.end_to_end_id == order_id]
            settled = [item for item in sent if item.status == "settled"]
            payment = self.bank.get(f"/v1/payments/{order_id}")
            self.outcomes["orders rejected by the bank"] += not sent
            if len(sent) > 1:
                problems.append(f"{order_id}: sent as {len(sent)} different transactions")
            if any((item.account, item.cents) != (self.bank.number(account), cents) for item in settled):
                problems.append(f"{order_id}: settled with another account or amount: {settled}")
            if not sent and account == seed.rich:
                problems.append(f"{order_id}: a valid order never reached the clearing house: {payment}")
            if payment["status"] != ("settled" if settled else "rejected"):
                problems.append(f"{order_id}: reported as {payment['status']}, but {len(settled)} settled: {payment}")
            if bool(payment.get("returned_by")) != any(item.returned_by for item in settled):
                problems.append(f"{order_id}: the banks disagree on whether it was returned: {payment}")
        return problems

    def verify_incoming(self, transfers: list[Transaction]) -> list[str]:
        problems = []
        for item in transfers:
            is_known = item.account != self.bank.number(UNKNOWN_ACCOUNT)
            if is_known and item.answer == "rejected" and item.reason != "AB05":
                problems.append(f"{item.end_to_end_id}: a valid payment was rejected with {item.reason}")
            status, payment = self.bank.call("GET", f"/v1/payments/{item.id}")
            reported = payment["status"] if status == 200 else "rejected"
            if reported != ("credited" if item.status == "settled" else "rejected"):
                problems.append(f"{item.end_to_end_id}: {item.status} at the clearing house, but the bank reports {payment}")
        return problems

    def reconcile(self, pump: Callable[[str, Callable[[], object]], None]) -> list[str]:
        """Sends a statement, and requires the bank to match every entry."""
        entries = len(self.house.settled) - self.house.reported
        statement_id = self.house.send_statement()

        def results() -> list[Json]:
            time.sleep(0.05)
            found = self.bank.get("/v1/reconciliations")["reconciliations"]
            return [it for it in found if it["statement"].startswith(statement_id)]

        pump("the statement is reconciled", results)
        result = results()[0]
        is_equal = result["balanced"] and result["matched"] == entries and not result["differences"]
        return [] if is_equal else [f"{self.bank.scheme.name}: a statement with {entries} entries gave {str(result)[:2000]}"]


def describe(item: Transaction) -> str:
    kind = "payments" if item.message_name == TRANSFER else "returns"
    return f"{'outgoing' if item.is_from_bank else 'incoming'} {kind} {item.status}"
