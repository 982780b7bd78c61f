"""Deposit scenarios, compared with `deposit_model.py` after each day: balances, interest, tax, charges, accruals, and the bank's
own accounts for them. Closing several days at once must give the same ledger.
"""

from __future__ import annotations

import json
import random
import subprocess
import uuid
from dataclasses import dataclass
from datetime import date
from fractions import Fraction
from pathlib import Path
from typing import Any

import tomllib
from deposit_model import DAY, Deposit, minor, rounded
from session import Mismatch, Session, assert_equal

CASH = 1
EURO = 978
INTEREST_EXPENSE, INTEREST_INCOME, TAX_PAYABLE, PAYABLE, RECEIVABLE, CHARGES = 9050, 9051, 9052, 9053, 9054, 9055
EXAMPLES = Path(__file__).parents[4] / "ops/examples/deposits"


def published_terms(name: str) -> dict[str, Any]:
    """Returns a product from `ops/examples`, with the manual's defaults for omitted terms."""
    terms = tomllib.loads((EXAMPLES / f"{name}.toml").read_text())
    by_months = terms.get("balance") in ("lowest_from_10th", "half_months")
    terms = {"day_count": "30/360" if by_months else "act/365", **terms}
    return {key: value for key, value in terms.items() if key not in ("id", "ledger", "dormant_after_months")}


def random_rates(rng: random.Random) -> dict[str, Any]:
    """Returns one rate, or three balance tiers."""
    if rng.random() < 0.5:
        return {"annual_rate": f"{rng.randrange(5, 900) / 100}"}
    rates = sorted(rng.sample(range(1, 400), 3))
    bounds = [0, rng.randrange(1000, 6000, 500), rng.randrange(10000, 90000, 5000)]
    tiers = zip(bounds, rates, strict=True)
    return {"tiers": [{"above": f"{above}.00", "annual_rate": f"{rate / 100}"} for above, rate in tiers]}


def random_terms(rng: random.Random) -> dict[str, Any]:
    """Returns realistic random terms."""
    if rng.random() < 0.08:
        rates = random_rates(rng)
        rule = {"tier_rule": "by_parts"} if "tiers" in rates else {}
        posting = {"every": rng.choice(["month", "quarter", "year"])}
        return {"balance": "half_months", "day_count": "30/360", "posting": posting, **rates, **rule}
    if rng.random() < 0.25:
        return published_terms(rng.choice(["childrens-plan", "current", "demand", "savings"]))
    every = rng.choice(["week", "month", "month", "quarter", "half_year", "year"])
    terms: dict[str, Any] = {
        "day_count": rng.choice(["act/365", "act/360", "act/364", "30/360", "30/365", "act/act"]),
        "posting": {"every": every},
        **random_rates(rng),
    }
    if every not in ("week", "month") and rng.random() < 0.3:
        terms["posting"]["year_ends_in"] = rng.randrange(1, 13)
    if every != "week" and rng.random() < 0.3:
        terms["posting"] |= {"last_day": rng.choice([15, 20, 25]), "booked": rng.choice(["last_day", "next_day"])}
    if "tiers" in terms:
        terms["tier_rule"] = rng.choice(["by_parts", "whole_balance"])
    if rng.random() < 0.2:
        terms["whole_units"] = rng.choice([True, "10.00"])
    if rng.random() < 0.3:
        terms["minimum"] = {"amount": f"{rng.randrange(10, 500)}.00", "by": rng.choice(["day", "average"])}
    if rng.random() < 0.3:
        terms["balance"] = "average"
    if rng.random() < 0.4:
        taxes = [{"percent": rate, "rounding": rng.choice(["down", "half_up"])} for rate in ("10", "26.375")]
        terms["withholding"] = rng.choice([taxes, taxes[0], taxes[1]])
    if rng.random() < 0.4:
        within = {"week": [], "month": ["monthly"], "quarter": ["monthly", "quarterly"]}.get(every, ["monthly", "quarterly"])
        terms["compounding"] = rng.choice(["none", "none", "daily", *within])
    if rng.random() < 0.3:
        terms["rounding"] = rng.choice(["down", "half_up", "half_even", "up"])
    if rng.random() < 0.2:
        terms["introductory"] = {"months": rng.randrange(1, 7), "annual_rate": "4"}
    if rng.random() < 0.4:
        terms["overdraft"] = {"annual_rate": f"{rng.randrange(5, 18)}", "free": rng.choice(["0.00", "100.00"])}
        if rng.random() < 0.3:
            terms["overdraft"]["charged"] = "all_beyond_free"
    if rng.random() < 0.3:
        terms["charges"] = {"monthly": rng.choice(["2.50", "5.00"])}
        if rng.random() < 0.5:
            terms["charges"] |= {"payment": "0.20", "free_payments": rng.choice([0, 1, 2])}
        if rng.random() < 0.5:
            terms["charges"] |= {"overdraft_day": "1.00", "overdraft_month_max": "7.00"}
    return terms


@dataclass
class Action:
    """A payment between two accounts, with its booking date and an optional value date."""

    payer: int
    payee: int
    amount: int
    value_offset_days: int = 0
    """The offset of the value date in days; negative if it is earlier."""


@dataclass
class Reserve:
    """A reservation of funds for a payment."""

    payer: int
    payee: int
    amount: int
    transfer: int = 0
    """The id of the reservation, if it was accepted."""


@dataclass
class EndReservation:
    """Posts a reservation in full or in part, and releases the rest."""

    of: Reserve
    share: float


@dataclass
class Reversal:
    """The reversal of a payment from this month or the previous one."""

    chance: float
    """The position of the payment among the reversible ones, as a fraction."""


@dataclass
class Close:
    """Closes a deposit, which stops its interest."""

    account: int


@dataclass
class Reopen:
    """Reopens a deposit under the bank's other product."""

    account: int


@dataclass
class NewRate:
    """Changes a product's rate from this day on."""

    product: int
    rate: str


AnyAction = Action | Reserve | EndReservation | Reversal | Close | Reopen | NewRate


def account_id(number: int) -> int:
    """Returns the id of an account. Each customer has two."""
    return (number // 2 << 64) + number


class DepositScenario:
    """The scenario of a bank with several customers, over some months."""

    def __init__(self, fen: str, seed: int) -> None:
        rng = self.rng = random.Random(seed)
        self.first = date(rng.choice([2026, 2027, 2028]), rng.randrange(1, 13), rng.randrange(1, 29))
        self.days = rng.randrange(40, 430)
        self.products = {200 + index: random_terms(rng) for index in range(2)}
        self.limits = {1000 + index: rng.choice([0, 0, 50000, 300000]) for index in range(4)}
        self.deposits: dict[int, Deposit] = {}
        self.product_of: dict[int, int] = {}
        self.former: list[tuple[int, Deposit]] = []
        """The earlier deposits of reopened accounts, with their products."""
        is_next_day = any(terms["posting"].get("booked") == "next_day" for terms in self.products.values())
        ceiling = rng.choice([None, None, 100_000, 1_000_000]) if not is_next_day else None
        self.sweep = None if ceiling is None else (ceiling, rng.randrange(ceiling))
        """The ceiling and the floor of the first customer's sweep."""
        self.fen = fen
        self.transfer = 0
        self.paid: list[tuple[date, int, Action]] = []
        """The customers' payments, with their dates and ids."""

    def open(self, session: Session) -> None:
        """Creates the bank's accounts, its products and its customers."""
        session.submit_ok("create_accounts", events=[{"id": CASH, "ledger": EURO, "code": 1001}])
        for product, terms in self.products.items():
            session.submit_ok("put_deposit_product", id=product, ledger=EURO, **terms)
        for index, (account, limit) in enumerate(self.limits.items()):
            flags = ["debits_must_not_exceed_credits"]
            event = {"id": account_id(account), "ledger": EURO, "code": 2001, "flags": flags, "limit": str(limit)}
            session.submit_ok("create_accounts", events=[event])
            product = 200 + index % 2
            session.submit_ok("open_deposit", account_id=account_id(account), product_id=product, effective_on=str(self.first))
            self.product_of[account] = product
            self.deposits[account] = Deposit(self.products[product], self.first, limit=limit)
        if self.sweep is not None:
            bounds = {"ceiling": str(self.sweep[0]), "floor": str(self.sweep[1])}
            session.submit_ok("set_sweep", account_id=account_id(1000), to=account_id(1001), **bounds)

    def run_sweep(self, day: date) -> None:
        """Sweeps the excess over the ceiling to savings, and refills up to the floor as far as savings allow."""
        current, savings = self.deposits[1000], self.deposits[1001]
        if self.sweep is None or current.is_closed or savings.is_closed:
            return
        ceiling, floor = self.sweep
        above, missing = max(0, current.balance - ceiling), max(0, min(savings.balance, floor - current.balance))
        current.move(missing - above, day)
        savings.move(above - missing, day)
        current.movements.append((day, missing - above))
        savings.movements.append((day, above - missing))

    def plan(self) -> list[list[AnyAction]]:
        """Plans each day's actions. Most days have none."""
        days: list[list[AnyAction]] = []
        for day in range(self.days):
            busy = day == 0 or self.rng.random() < 0.15
            days.append([self.next_action() for _ in range(self.rng.randrange(1, 6) if busy else 0)])
        if self.rng.random() < 0.5:
            day, account = self.rng.randrange(2, self.days), self.rng.choice(sorted(self.limits))
            days[day].append(Close(account))
            reopened = day + self.rng.choice([0, 3, 40])
            if self.sweep is None and reopened < self.days:
                days[reopened].append(Reopen(account))
        for _ in range(self.rng.randrange(4)):
            days[self.rng.randrange(1, self.days)].append(Reversal(self.rng.random()))
        for _ in range(self.rng.randrange(4) if self.sweep is None else 0):
            payer, other = self.rng.sample(sorted(self.limits), 2)
            reserve = Reserve(payer, self.rng.choice([CASH, other]), self.rng.randrange(1, 300_000))
            day = self.rng.randrange(self.days)
            days[day].append(reserve)
            days[min(self.days - 1, day + self.rng.choice([0, 2, 35]))].append(
                EndReservation(reserve, self.rng.choice([0, 0.4, 1]))
            )
        for product, terms in self.products.items():
            if "annual_rate" in terms and self.rng.random() < 0.5:
                days[self.rng.randrange(1, self.days)].append(NewRate(product, f"{self.rng.randrange(5, 900) / 100}"))
        return days

    def next_action(self) -> Action:
        """Returns a random deposit, withdrawal or transfer."""
        one, other = self.rng.sample(sorted(self.limits), 2)
        payer, payee = self.rng.choice([(CASH, one), (CASH, one), (one, CASH), (one, other)])
        value_offset_days = self.rng.choice([0, 0, 0, 1, 3, -1, -4]) if payer == CASH else 0
        return Action(payer, payee, self.rng.choice([1, 4999, 250000, self.rng.randrange(1, 9_000_000)]), value_offset_days)

    def send(self, session: Session, action: Action | Close | Reopen | NewRate, day: date) -> str:
        """Sends an action to the ledger and returns its status."""
        if isinstance(action, Close):
            return session.submit("close_deposit", account_id=account_id(action.account))
        if isinstance(action, Reopen):
            product = 201 - action.account % 2
            return session.submit("open_deposit", account_id=account_id(action.account), product_id=product)
        if isinstance(action, NewRate):
            terms = self.products[action.product]
            changes = [{"on": str(day), "annual_rate": action.rate}]
            return session.submit("put_deposit_product", id=action.product, ledger=EURO, **{**terms, "changes": changes})
        status = self.create(session, action)
        if action.value_offset_days and status == "created":
            value = {"transfer_id": self.transfer, "value_on": str(day + action.value_offset_days * DAY)}
            return session.submit("value_transfer", account_id=account_id(action.payee), **value)
        return status

    def create(self, session: Session, action: Action | Reserve, *flags: str, **fields: Any) -> str:
        """Sends a transfer with the next id and returns its status."""
        self.transfer += 1
        event = {
            "id": self.transfer,
            "debit_account_id": action.payer if action.payer == CASH else account_id(action.payer),
            "credit_account_id": action.payee if action.payee == CASH else account_id(action.payee),
            "amount": str(action.amount),
            "ledger": EURO,
            "code": 10,
            "flags": list(flags),
            **fields,
        }
        return session.submit("create_transfers", events=[event])

    def reserve(self, session: Session, action: Reserve, day: date) -> None:
        """Reserves funds, which keep earning interest but are unavailable to other payments."""
        payer = self.deposits[action.payer]
        status = self.create(session, action, "pending")
        if (status == "created") != payer.can_pay(action.amount):
            raise Mismatch(f"{day}: {action} returned {status}, with {payer.balance} on the account")
        if status == "created":
            action.transfer = self.transfer
            payer.reserved += action.amount

    def end_reservation(self, session: Session, action: EndReservation, day: date) -> None:
        """Ends a reservation. It counts as a payment only when it is posted."""
        if not action.of.transfer:
            return
        paid = Action(action.of.payer, action.of.payee, int(action.of.amount * action.share))
        end = "post_pending_transfer" if paid.amount else "void_pending_transfer"
        if (status := self.create(session, paid, end, pending_id=str(action.of.transfer))) != "created":
            raise Mismatch(f"{day}: {action} returned {status}")
        self.deposits[action.of.payer].reserved -= action.of.amount
        if paid.amount:
            self.move(paid, day)

    def reverse(self, session: Session, action: Reversal, day: date) -> None:
        """Reverses a payment as if it had never been made, including its charges. Only available funds can be returned."""
        begins = (day.replace(day=1) - DAY).replace(day=1)
        # Skip accounts that were closed or reopened in the meantime.
        is_unchanged = {account: not one.is_closed and one.opened_on == self.first for account, one in self.deposits.items()}
        recent = [one for one in self.paid if one[0] >= begins and is_unchanged[one[2].payer]]
        if not recent:
            return
        paid = recent[int(action.chance * len(recent))]
        self.paid.remove(paid)
        on, transfer, payment = paid
        event = {
            "id": str(uuid.uuid5(uuid.UUID(int=transfer), "reversal").int),
            "debit_account_id": payment.payee if payment.payee == CASH else account_id(payment.payee),
            "credit_account_id": account_id(payment.payer),
            "amount": str(payment.amount),
            "user_data_128": str(transfer),
            "ledger": EURO,
            "code": 10,
        }
        status, payee = session.submit("create_transfers", events=[event]), self.deposits.get(payment.payee)
        is_allowed = payee is None or payee.can_pay(payment.amount)
        if (status == "created") != is_allowed:
            raise Mismatch(f"{day}: reversing {payment} of {on} returned {status}, with {payee and payee.balance} on the account")
        if not is_allowed:
            return
        payer = self.deposits[payment.payer]
        payer.move(payment.amount, day)
        payer.reversals.append((on, day, -payment.amount))
        payer.movements.append((day, payment.amount))
        if payment.payer // 2 != payment.payee // 2:
            payer.payments[(on.year, on.month)] -= 1
        if payee is not None:
            payee.move(-payment.amount, day)
            if payee.opened_on <= on:
                payee.reversals.append((on, day, payment.amount))
            payee.movements.append((day, -payment.amount))

    def perform(self, session: Session, action: AnyAction, day: date) -> None:
        """Executes an action, and checks that the ledger accepts it if and only if the model does."""
        if isinstance(action, Reversal):
            return self.reverse(session, action, day)
        if isinstance(action, Reserve):
            return self.reserve(session, action, day)
        if isinstance(action, EndReservation):
            return self.end_reservation(session, action, day)
        if (
            isinstance(action, Action)
            and action.value_offset_days < 0
            and len(self.deposits[action.payee].lines) < -action.value_offset_days
        ):
            # The interest of those days is already posted.
            action.value_offset_days = 0
        status = self.send(session, action, day)
        if isinstance(action, Close):
            self.deposits[action.account].close(day)
        elif isinstance(action, Reopen):
            self.reopen(action.account, day)
        elif isinstance(action, NewRate):
            self.products[action.product]["changes"] = [{"on": str(day), "annual_rate": action.rate}]
        else:
            payer = self.deposits.get(action.payer)
            is_allowed = payer is None or payer.can_pay(action.amount)
            if action.value_offset_days and status == "deposit_not_found" and self.deposits[action.payee].is_closed:
                status = "created"
            if (status == "created") != is_allowed:
                raise Mismatch(f"{day}: {action} returned {status}, with {payer and payer.balance} on the account")
            if is_allowed:
                self.move(action, day)
            return
        if status != "created":
            raise Mismatch(f"{day}: {action} returned {status}")

    def reopen(self, account: int, day: date) -> None:
        """Reopens a deposit. A month is charged only once, under whichever product. The balance counts as deposited that day,
        as in a transfer between French livrets, so it earns nothing for that half month.
        """
        before = self.deposits[account]
        self.former.append((self.product_of[account], before))
        product = self.product_of[account] = 201 - account % 2
        reopened = Deposit(self.products[product], day, balance=before.balance, limit=before.limit)
        reopened.reserved = before.reserved
        if Fraction(before.terms.get("charges", {}).get("monthly", "0")):
            reopened.charged = before.charged
        self.deposits[account] = reopened

    def move(self, action: Action, day: date) -> None:
        """Moves money between two accounts."""
        if (payer := self.deposits.get(action.payer)) is not None:
            payer.movements.append((day, -action.amount))
            self.paid.append((day, self.transfer, action))
            if action.payer // 2 == action.payee // 2:
                payer.move(-action.amount, day)
            else:
                payer.pay(action.amount, day)
        if (payee := self.deposits.get(action.payee)) is not None:
            payee.move(action.amount, day)
            payee.movements.append((day + action.value_offset_days * DAY, action.amount))
            if action.value_offset_days:
                payee.set_value_date(action.amount, day, day + action.value_offset_days * DAY)

    def compare(self, session: Session, day: date) -> None:
        """Compares each account and deposit, and the totals of the bank's own accounts."""
        ids = [str(account_id(account)) for account in self.deposits]
        accounts, deposits = session.execute("lookup_accounts", ids=ids), session.execute("lookup_deposits", ids=ids)
        for (number, model), account, deposit in zip(self.deposits.items(), accounts, deposits, strict=True):
            balance = int(account["credits_posted"]) - int(account["debits_posted"])
            reported = {"balance": balance, "interest": int(deposit["interest"]), "tax": int(deposit["tax"])}
            expected = {"balance": model.balance, "interest": model.interest - model.cost, "tax": model.tax}
            assert_equal(f"{day}, account {number}, terms {model.terms}", reported, expected)
        self.compare_own(session, day)

    def compare_own(self, session: Session, day: date) -> None:
        """Compares the bank's payables, income and expense. Interest accrues daily and is rounded once per product."""
        totals = session.totals(EURO)
        own = [(self.product_of[account], deposit) for account, deposit in self.deposits.items()] + self.former
        deposits, payable, receivable = [deposit for _, deposit in own], 0, 0
        for product in self.products:
            accrued = [deposit.unposted_accruals() for under, deposit in own if under == product]
            payable += rounded(sum((earned for earned, _ in accrued), Fraction(0)), "down")
            receivable += rounded(sum((cost for _, cost in accrued), Fraction(0)), "down")
        expected = {
            TAX_PAYABLE: sum(one.tax for one in deposits),
            CHARGES: sum(one.charges for one in deposits),
            PAYABLE: payable,
            RECEIVABLE: -receivable,
            INTEREST_EXPENSE: -payable - sum(one.interest for one in deposits),
            INTEREST_INCOME: receivable + sum(one.cost for one in deposits),
        }
        reported = {str(code): totals.get(code, 0) for code in expected}
        assert_equal(
            f"{day}, the bank's accounts, products {self.products}",
            reported,
            {str(code): sum_ for code, sum_ in expected.items()},
        )

    def run(self) -> None:
        """Closes each day separately and compares, then repeats with several days closed at once."""
        session = Session.for_scenario(self.fen, self.rng, EURO)
        try:
            self.open(session)
            for index, actions in enumerate(self.plan()):
                day = self.first + index * DAY
                for action in actions:
                    self.perform(session, action, day)
                session.close_day(day)
                self.run_sweep(day)
                for deposit in self.deposits.values():
                    deposit.close_day(day)
                self.compare(session, day)
            self.compare_calculation()
            session.check_batched_day_ends(EURO)
        finally:
            session.close()

    def compare_calculation(self) -> None:
        """Checks that `fen interest` over the whole scenario agrees with the ledger, which calculates period by period."""
        through = self.first + self.days * DAY
        for number, model in self.deposits.items():
            if model.is_closed or model.due or model.opened_on != self.first:
                continue
            if (model.reversals or model.was_deferred) and model.terms.get("compounding") == "none":
                # `fen interest` has no input for reversed payments or late-booked charges.
                continue
            moved = [(on, amount) for on, amount in model.movements if amount and on < through]
            movements = [{"on": str(on), "amount": f"{amount / 100:.2f}"} for on, amount in moved]
            terms = {key: value for key, value in model.terms.items() if key != "charges"}
            request = {"currency": "EUR", "opened_on": str(self.first), "through": str(through), "movements": movements, **terms}
            done = subprocess.run([self.fen, "interest"], input=json.dumps(request), capture_output=True, text=True, check=False)
            if done.returncode:
                raise Mismatch(f"{request}: {done.stdout} {done.stderr}")
            reported = {"interest": 0, "tax": 0}
            for one in json.loads(done.stdout)["postings"]:
                reported[one["what"]] += minor(one["amount"]) if one["on"] < str(through) else 0
            expected = {"interest": model.interest - model.cost, "tax": model.tax}
            assert_equal(f"`fen interest` of account {number}, {model.terms}", reported, expected)
