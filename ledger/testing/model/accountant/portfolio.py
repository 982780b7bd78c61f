"""Scenarios of a few loans of one product, compared with `lending.py` after each day: amounts owed, arrears, and the bank's
own accounts for principal, accrued and billed interest, suspense, provisions, losses, and balances with funders, the
treasury, guarantors and buyers. At the end all parties settle in cash, and only income and expense may remain.
"""

from __future__ import annotations

import copy
import random
import re
from dataclasses import dataclass
from datetime import date
from fractions import Fraction
from pathlib import Path
from typing import Any

import tomllib
from deposit_model import DAY, rounded
from lending import CLASSES, PARTS, Loan
from session import Mismatch, Session, assert_equal

YUAN = 156
CASH = 2
EXAMPLES = Path(__file__).parents[4] / "ops/examples/products"
CODES = {
    "principal": 9000,
    "interest receivable": 9001,
    "fee receivable": 9002,
    "penalty receivable": 9003,
    "interest income": 9004,
    "fee income": 9005,
    "penalty income": 9006,
    "suspense": 9007,
    "waived": 9008,
    "written off": 9009,
    "recovery": 9010,
    "overpaid": 9011,
    "provision expense": 9012,
    "provision": 9013,
    "sold": 9014,
    "funder": 9016,
    "subsidy": 9024,
    "compensation": 9025,
    "accrued": 9026,
}
RESULT = {"interest income", "fee income", "penalty income", "waived", "written off", "recovery", "provision expense"}
PARTIES = {"sold", "funder", "subsidy", "compensation"}


def published_terms(name: str) -> dict[str, Any]:
    """Returns a product from `ops/examples`, with its amounts in fen."""
    amount = r'\b((?:amount|exposure|per_loan|per_borrower)\w* = "\d+)\.(\d\d")'
    return tomllib.loads(re.sub(amount, r"\1\2", (EXAMPLES / f"{name}.toml").read_text()))


def random_terms(rng: random.Random) -> dict[str, Any]:
    """Returns realistic random terms."""
    if rng.random() < 0.5:
        names = ["consumer-loan", "home-renovation", "microloan", "receivable", "start-up", "tuition"]
        return published_terms(rng.choice(names))
    is_annuity = rng.random() < 0.4
    terms: dict[str, Any] = {
        "id": "301",
        "ledger": YUAN,
        "rate_per": "year",
        "period": {"unit": "month", "every": rng.choice([1, 1, 1, 3]) if not is_annuity else 1},
        "amortisation": "equal_instalment" if is_annuity else rng.choice(["equal_principal", "interest_only", "bullet"]),
        "interest": "declining",
        "interest_accrual": "per_period" if is_annuity else "daily",
        "day_count": "30/360" if is_annuity else rng.choice(["act/360", "act/365"]),
        "rounding": {"mode": rng.choice(["half_up", "half_even"]), "to": "1"},
        "penalty_multiple": rng.choice(["0", "1", "1.5"]),
        "provisioning": {"normal": "1", "special_mention": "3", "substandard": "25", "doubtful": "50", "loss": "100"},
    }
    if terms["amortisation"] == "bullet":
        terms["period"]["every"] = 6
    if rng.random() < 0.5:
        terms["funders"] = [{"id": "900001", "share": rng.choice(["50", "70", "85"])}]
    if rng.random() < 0.4:
        terms["compensation"] = {"party": "900002", "share": rng.choice(["50", "80"])}
    return terms


@dataclass
class Shares:
    """Splits totals between a funder, whose share is rounded down, and the bank."""

    share: Fraction

    def funder_part(self, total: int) -> int:
        """Returns the funder's part."""
        return int(total * self.share)

    def own(self, total: int) -> int:
        """Returns the bank's part."""
        return total - self.funder_part(total)


class Portfolio:
    """The scenario of a lender with a few borrowers, some of whom pay late, overpay or default."""

    def __init__(self, fen: str, seed: int) -> None:
        rng = self.rng = random.Random(seed)
        self.fen = fen
        self.terms = random_terms(rng)
        self.first = date(2026, rng.randrange(1, 13), rng.randrange(1, 29))
        funders = self.terms.get("funders", [])
        self.shares = Shares(Fraction(funders[0]["share"]) / 100 if funders else Fraction(0))
        self.loans: list[Loan] = []
        self.account_balances: dict[int, int] = {}
        """The balances of the borrowers' accounts."""
        self.event = 1000
        self.transfer = 0

    def number(self) -> int:
        """Returns a new event id."""
        self.event += 1
        return self.event

    def open(self, session: Session) -> None:
        """Creates the product, the bank's cash account, and funded borrowers with their loans."""
        session.submit_ok("put_product", **self.terms)
        session.submit_ok("create_accounts", events=[{"id": CASH, "ledger": YUAN, "code": 1001}])
        for number in range(self.rng.randrange(1, 4)):
            self.lend(session, number)

    def lend(self, session: Session, number: int) -> None:
        """Disburses one loan within the product's limits."""
        terms, rng = self.terms, self.rng
        account, low = 7 + number << 64, int(terms.get("amount_min", 10_000))
        high = min(int(terms.get("amount_max", 30_000_000)), low * 40)
        amount = rng.randrange(low, high)
        rate = Fraction(terms["annual_rate"]) if "annual_rate" in terms else Fraction(rng.randrange(400, 600), 100)
        stated: dict[str, Any] = {}
        if "annual_rate" not in terms:
            rate = rate / 200 if terms["rate_per"] == "day" else rate
            stated["daily_rate" if terms["rate_per"] == "day" else "annual_rate"] = f"{float(rate):.6f}"
        least, most = int(terms.get("periods_min", 3)), min(14, int(terms.get("periods_max", 14)))
        periods = int(terms.get("periods") or rng.randrange(least, most))
        if terms["amortisation"] == "bullet":
            periods = 1
        if "periods" not in terms:
            stated["periods"] = periods
        flags = ["debits_must_not_exceed_credits"]
        session.submit_ok("create_accounts", events=[{"id": account, "ledger": YUAN, "code": 2001, "flags": flags}])
        fields = {"product_id": terms["id"], "account_id": account, "effective_on": str(self.first)}
        session.submit_ok("disburse", id=self.number(), loan_id=number + 5, amount=str(amount), **fields, **stated)
        self.loans.append(Loan(terms, number + 5, account, amount, rate, periods, self.first))
        self.account_balances[account] = amount
        self.move(session, CASH, account, 1 if terms.get("auto_debit") else amount * 3)

    def move(self, session: Session, payer: int, payee: int, amount: int) -> None:
        """Posts a client's transfer."""
        self.transfer += 1
        for account, sum_ in ((payer, -amount), (payee, amount)):
            self.account_balances[account] = self.account_balances.get(account, 0) + sum_
        event = {"id": self.transfer, "debit_account_id": payer, "credit_account_id": payee, "amount": str(amount)}
        session.submit_ok("create_transfers", events=[{**event, "ledger": YUAN, "code": 1}])

    def next_action(self, session: Session, loan: Loan, day: date) -> None:
        """Performs the day's action of the borrower or the bank on a loan."""
        before, spent = copy.deepcopy(loan), 0
        event = {"id": self.number(), "loan_id": loan.number, "effective_on": str(day)}
        due, all_owed = loan.due_by(day), loan.due_by(date.max)
        chance = self.rng.random()
        if loan.lost is not None:
            amount = self.rng.randrange(1, max(2, sum(loan.lost.values()) // 5))
            if loan.recovered + amount > sum(loan.lost.values()):
                return
            if amount > self.account_balances[loan.account]:
                self.move(session, CASH, loan.account, amount)
            session.submit_ok("recover", **event, amount=str(amount))
            spent = amount
            loan.recovered += amount
        elif loan.overpaid:
            session.submit_ok("refund", **event, amount=str(loan.overpaid))
            spent, loan.overpaid = -loan.overpaid, 0
        elif all_owed == 0:
            return
        elif chance < 0.65:
            amounts = [due, due, due, self.rng.randrange(1, max(2, all_owed)), min(all_owed, due + self.rng.randrange(1000))]
            if (amount := self.rng.choice(amounts)) == 0:
                return
            if amount > self.account_balances[loan.account]:
                self.move(session, CASH, loan.account, amount)
            session.submit_ok("repay", **event, amount=str(amount))
            spent = amount
            loan.hold(day)
            loan.repay(amount, day)
        elif chance < 0.72:
            kind = self.rng.choice(["fee", "penalty"])
            if day > loan.rows[-1].due_on:
                return
            amount = self.rng.randrange(1, 5000)
            session.submit_ok("charge", **event, kind=kind, amount=str(amount), due_on=str(day))
            loan.hold(day)
            loan.charge({"fee": "fees", "penalty": "penalties"}[kind], amount, day)
        elif chance < 0.78 and loan.owed("penalties"):
            amount = self.rng.randrange(1, loan.owed("penalties") + 1)
            session.submit_ok("waive", **event, kind="penalty", amount=str(amount))
            loan.hold(day)
            loan.waive("penalties", amount, day)
        elif loan.sold is not None:
            return
        elif chance > 0.97:
            session.submit_ok("write_off", **event)
            loan.hold(day)
            loan.write_off(day)
        elif chance > 0.95 and "funders" not in self.terms:
            session.submit_ok("sell", **event, owner=77)
            self.sell(loan, day)
        elif (
            chance > 0.9 and self.is_clean(loan, day) and self.terms.get("prepayment") in ("smaller_instalments", "shorten_term")
        ):
            spent = self.rng.randrange(loan.owed("principal") // 4, loan.owed("principal") // 2)
            if spent > self.account_balances[loan.account]:
                self.move(session, CASH, loan.account, spent)
            session.submit_ok("prepay", **event, amount=str(spent))
            (reported,) = session.execute("lookup_loans", ids=[str(loan.number)])
            if mismatch := loan.adopt_schedule(reported["instalments"], spent, day):
                raise Mismatch(f"{day}, loan {loan.number}, {spent} prepaid: {mismatch}; {self.terms}")
        elif chance > 0.87 and self.is_clean(loan, day) and self.follows_days():
            self.defer(session, loan, day, event)
        elif chance > 0.82 and not any(sum(row.paid.values()) for row in loan.rows if row.due_on > day):
            spent = loan.settle(day)
            if spent > self.account_balances[loan.account]:
                self.move(session, CASH, loan.account, spent)
            session.submit_ok("prepay", **event, amount=str(spent))
        else:
            return
        if self.rng.random() < 0.1:
            session.submit_ok("reverse", id=self.number(), loan_id=loan.number, effective_on=str(day), event_id=event["id"])
            self.loans[self.loans.index(loan)], spent = before, 0
        self.account_balances[loan.account] -= spent

    def follows_days(self) -> bool:
        """Returns whether interest depends on the due date. `by_day.py` covers bullet loans with varying days."""
        return bool(self.terms["interest_accrual"] == "daily" and self.terms["amortisation"] != "bullet")

    def defer(self, session: Session, loan: Loan, day: date, event: dict[str, Any]) -> None:
        """Moves the next due date. Interest follows the number of days."""
        due_on = next(row.due_on for row in loan.rows if row.due_on > day)
        session.submit_ok("reschedule", **event, **{"from": str(due_on), "to": str(due_on + self.rng.randrange(1, 10) * DAY)})
        (reported,) = session.execute("lookup_loans", ids=[str(loan.number)])
        if mismatch := loan.adopt_schedule(reported["instalments"], 0, day):
            raise Mismatch(f"{day}, loan {loan.number}, due on {due_on} and later: {mismatch}; {self.terms}")

    def is_clean(self, loan: Loan, day: date) -> bool:
        """Returns whether nothing is past due or prepaid, and no instalment is due on the day."""
        is_current = loan.due_by(day) == 0 and all(row.due_on != day for row in loan.rows)
        return is_current and day > self.first and not any(sum(row.paid.values()) for row in loan.rows if row.due_on > day)

    def sell(self, loan: Loan, day: date) -> None:
        """Sells a loan. The buyer owes what the borrower does, including interest accrued before the sale."""
        interest_base, factor, ahead = loan.accrued(day)
        is_fixed = interest_base and self.terms["amortisation"] == "bullet"
        earned = loan.earned(loan.rows[-1], day) if is_fixed else interest_base * factor
        charged = [sum(row.due[part] for row in loan.rows) for part in ("fees", "penalties")]
        loan.sold = (loan.recognised(day) + rounded(earned - ahead, "half_even"), charged[0], charged[1])

    def close_day(self, day: date) -> None:
        """Models day-end: collects due amounts by automatic debit, and ages arrears."""
        for loan in self.loans:
            if self.terms.get("auto_debit") and loan.lost is None:
                amount = min(self.account_balances[loan.account], loan.due_by(day))
                self.account_balances[loan.account] -= amount
                if amount:
                    loan.hold(day)
                loan.pay(amount, day)
            loan.age_to(day + DAY)

    def compare(self, session: Session, day: date) -> None:
        """Compares the ledger with the model at the start of the business date."""
        reported = session.execute("lookup_loans", ids=[str(loan.number) for loan in self.loans])
        for loan, one in zip(self.loans, reported, strict=True):
            if loan.lost is not None:
                continue
            expected: dict[str, Any] = {part: loan.owed(part) for part in PARTS}
            expected |= {"late": loan.days_past_due(day), "class": CLASSES[loan.class_of(day)], "overpaid": loan.overpaid}
            found = {part: int(one["balances"][part]) for part in PARTS}
            found |= {"late": one["days_past_due"], "class": one["class"], "overpaid": int(one["overpaid"])}
            assert_equal(
                f"{day}, loan {loan.number} of {loan.amount} at {loan.rate} in {loan.periods}, {self.terms}", found, expected
            )
        totals = session.totals(YUAN)
        found, expected = {name: totals.get(code, 0) for name, code in CODES.items()}, self.position(day)
        # Interest between two bills can be derived from the rate or from the bill, which differ by at most one minor unit per
        # loan.
        if 0 < abs(difference := found["accrued"] - expected["accrued"]) <= len(self.loans):
            expected["accrued"] += difference
            expected["interest income"] -= difference
        assert_equal(f"{day}, {self.terms}", found, expected)

    def position(self, day: date) -> dict[str, int]:
        """Returns the expected balance of every account, with credits positive."""
        total, exact = dict.fromkeys(CODES, 0), Fraction(0)
        for loan in self.loans:
            for name, amount in (
                self.written_off_balances(loan) if loan.lost is not None else self.outstanding_balances(loan, day)
            ).items():
                total[name] += amount
            interest_base, factor, ahead = loan.accrued(day)
            known = loan.recognised(day)
            exact += self.shares.own(interest_base) * factor - (self.shares.own(known) - self.shares.own(known - ahead))
        accrued = rounded(exact, "half_even")
        total["accrued"] -= accrued
        total["interest income"] += accrued
        return total

    def interest(self, loan: Loan, collected: int, unpaid: int) -> tuple[int, int, int]:
        """Returns the bank's share of paid, waived and unpaid interest, each derived from the cumulative total."""
        waived = sum(row.waived["interest"] for row in loan.rows)
        own = [self.shares.own(sum_) for sum_ in (collected, collected + waived, collected + waived + unpaid)]
        return own[0], own[1] - own[0], own[2] - own[1]

    def outstanding_balances(self, loan: Loan, day: date) -> dict[str, int]:
        """Returns the expected balances for an outstanding loan."""
        unpaid, principal = loan.owed("interest", day), loan.owed("principal")
        waived = sum(row.waived["interest"] for row in loan.rows)
        collected = loan.recognised(day) - waived - unpaid
        paid_share, waived_share, receivable = self.interest(loan, collected, unpaid)
        charged = {part: sum(row.due[part] for row in loan.rows) for part in ("fees", "penalties")}
        waived_charges = sum(row.waived[part] for row in loan.rows for part in ("fees", "penalties"))
        own = self.shares.own(principal)
        rate = Fraction(self.terms.get("provisioning", {}).get(CLASSES[loan.class_of(day)], 0)) / 100
        provision = rounded(own * rate, "up")
        cancelled = loan.waived_in_suspense
        waived_charges -= sum(cancelled.values())
        billed = collected + waived + unpaid
        held_fees, held_penalties = loan.suspended("fees", day), loan.suspended("penalties", day)
        held = self.shares.own(billed) - self.shares.own(billed - loan.suspended("interest", day))
        if loan.sold is not None:
            interest, fees, penalties = loan.sold
            assets = principal + receivable + loan.owed("fees") + loan.owed("penalties")
            since = loan.recognised(day) - interest + charged["fees"] - fees + charged["penalties"] - penalties
            return {
                "interest income": interest,
                "fee income": fees - cancelled["fees"],
                "penalty income": penalties - cancelled["penalties"],
                "waived": -waived_share - waived_charges,
                "sold": since - assets,
                "overpaid": loan.overpaid,
                "subsidy": -sum(row.subsidised for row in loan.rows if row.due_on <= day),
            }
        return {
            "principal": -own,
            "interest receivable": -receivable,
            "fee receivable": -loan.owed("fees"),
            "penalty receivable": -loan.owed("penalties"),
            "interest income": paid_share + waived_share + receivable - held,
            "fee income": charged["fees"] - held_fees - cancelled["fees"],
            "penalty income": charged["penalties"] - held_penalties - cancelled["penalties"],
            "suspense": held + held_fees + held_penalties,
            "waived": -waived_share - waived_charges,
            "overpaid": loan.overpaid,
            "provision expense": -provision,
            "provision": provision,
            "funder": self.shares.funder_part(collected) - self.shares.funder_part(principal),
            "subsidy": -sum(row.subsidised for row in loan.rows if row.due_on <= day),
        }

    def written_off_balances(self, loan: Loan) -> dict[str, int]:
        """Returns the expected balances for a written-off loan: the shares of the loss and of recoveries."""
        assert loan.lost is not None
        shares, lost = self.shares, {part: loan.lost[part] - loan.cancelled[part] for part in PARTS}
        waived = sum(row.waived["interest"] for row in loan.rows)
        collected = loan.interest_billed - waived - loan.lost["interest"]
        paid_share, waived_share, unpaid = self.interest(loan, collected, lost["interest"])
        shared = lost["principal"] + lost["interest"]
        recovered = min(loan.recovered, loan.lost["principal"] + loan.lost["interest"])
        never_income = {part: loan.cancelled[part] + loan.waived_in_suspense[part] for part in PARTS}
        compensation, shared_compensation = (
            self.compensated(sum(lost.values()) - loan.recovered),
            self.compensated(shared - recovered),
        )
        own_loss = shares.own(lost["principal"]) + unpaid + lost["fees"] + lost["penalties"]
        waived_charges = sum(row.waived[part] for row in loan.rows for part in ("fees", "penalties"))
        funder = (
            shares.funder_part(collected)
            + shares.funder_part(recovered)
            + shares.funder_part(shared_compensation)
            - shares.funder_part(lost["principal"])
        )
        return {
            "interest income": paid_share + waived_share + unpaid,
            "fee income": sum(row.due["fees"] for row in loan.rows) - never_income["fees"],
            "penalty income": sum(row.due["penalties"] for row in loan.rows) - never_income["penalties"],
            "waived": -waived_share - waived_charges + sum(loan.waived_in_suspense.values()),
            "written off": -own_loss + compensation - shares.funder_part(shared_compensation),
            "recovery": loan.recovered - shares.funder_part(recovered),
            "overpaid": loan.overpaid,
            "funder": funder,
            "compensation": -compensation,
            "subsidy": -sum(row.subsidised for row in loan.rows if row.due_on <= (loan.written_off_on or date.min)),
        }

    def compensated(self, loss: int) -> int:
        """Returns the part of a loss that a guarantor pays."""
        compensation = self.terms.get("compensation")
        if compensation is None:
            return 0
        most = int(compensation.get("per_loan", 1 << 90))
        return min(most, int(max(0, loss) * Fraction(compensation["share"]) / 100))

    def run(self) -> None:
        """Runs until every loan is repaid or written off, and all parties have settled."""
        session = Session.for_scenario(self.fen, self.rng, YUAN)
        try:
            self.open(session)
            day, last = self.first, max(loan.rows[-1].due_on for loan in self.loans) + 60 * DAY
            while day < min(last, self.first + 600 * DAY):
                for loan in list(self.loans):
                    is_due = any(row.due_on == day for row in loan.rows)
                    if self.rng.random() < (0.6 if is_due else 0.03):
                        self.next_action(session, loan, day)
                session.close_day(day)
                self.close_day(day)
                day += DAY
                self.compare(session, day)
            self.settle(session, day)
            session.check_batched_day_ends(YUAN)
        finally:
            session.close()

    def settle(self, session: Session, day: date) -> None:
        """Settles the balances with all external parties."""
        for loan in self.loans:
            if loan.lost is None and (rest := loan.due_by(date.max)):
                event = {"id": self.number(), "loan_id": loan.number, "effective_on": str(day)}
                if loan.rows[-1].due_on > day:
                    return
                self.move(session, CASH, loan.account, rest)
                session.submit_ok("repay", **event, amount=str(rest))
            if loan.overpaid:
                session.submit_ok(
                    "refund", id=self.number(), loan_id=loan.number, effective_on=str(day), amount=str(loan.overpaid)
                )
        session.submit_ok("day_end", through=str(day))
        for account in session.execute("query_accounts", filter={"ledger": YUAN, "limit": 500}):
            net = int(account["credits_posted"]) - int(account["debits_posted"])
            name = next((name for name, code in CODES.items() if code == account["code"]), None)
            if name in PARTIES and net:
                ends = (int(account["id"]), CASH) if net > 0 else (CASH, int(account["id"]))
                self.move(session, *ends, abs(net))
        nonzero = {code: sum_ for code, sum_ in session.totals(YUAN).items() if sum_ and code > 8999}
        left = {name: nonzero[code] for name, code in CODES.items() if code in nonzero and name not in RESULT}
        if left:
            raise Mismatch(f"{day}: fully paid, but {left} remains; {self.terms}")
