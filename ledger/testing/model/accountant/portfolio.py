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
from books import Books, Wrong, same
from deposit_model import DAY, rounded
from lending import CLASSES, PARTS, Loan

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

    def theirs(self, total: int) -> int:
        """The funder's part."""
        return int(total * self.share)

    def own(self, total: int) -> int:
        """The bank's part."""
        return total - self.theirs(total)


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
        self.purses: dict[int, int] = {}
        """The balances of the borrowers' accounts."""
        self.event = 1000
        self.transfer = 0

    def number(self) -> int:
        """Returns a new event id."""
        self.event += 1
        return self.event

    def open(self, books: Books) -> None:
        """Creates the product, the bank's cash account, and funded borrowers with their loans."""
        books.must("put_product", **self.terms)
        books.must("create_accounts", events=[{"id": CASH, "ledger": YUAN, "code": 1001}])
        for number in range(self.rng.randrange(1, 4)):
            self.lend(books, number)

    def lend(self, books: Books, number: int) -> None:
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
        books.must("create_accounts", events=[{"id": account, "ledger": YUAN, "code": 2001, "flags": flags}])
        about = {"product_id": terms["id"], "account_id": account, "effective_on": str(self.first)}
        books.must("disburse", id=self.number(), loan_id=number + 5, amount=str(amount), **about, **stated)
        self.loans.append(Loan(terms, number + 5, account, amount, rate, periods, self.first))
        self.purses[account] = amount
        self.move(books, CASH, account, 1 if terms.get("auto_debit") else amount * 3)

    def move(self, books: Books, payer: int, payee: int, amount: int) -> None:
        """Posts a client's transfer."""
        self.transfer += 1
        for account, sum_ in ((payer, -amount), (payee, amount)):
            self.purses[account] = self.purses.get(account, 0) + sum_
        event = {"id": self.transfer, "debit_account_id": payer, "credit_account_id": payee, "amount": str(amount)}
        books.must("create_transfers", events=[{**event, "ledger": YUAN, "code": 1}])

    def next_action(self, books: Books, loan: Loan, day: date) -> None:
        """Performs the day's action of the borrower or the bank on a loan."""
        before, spent = copy.deepcopy(loan), 0
        event = {"id": self.number(), "loan_id": loan.number, "effective_on": str(day)}
        due, all_owed = loan.due_by(day), loan.due_by(date.max)
        way = self.rng.random()
        if loan.lost is not None:
            amount = self.rng.randrange(1, max(2, sum(loan.lost.values()) // 5))
            if loan.recovered + amount > sum(loan.lost.values()):
                return
            if amount > self.purses[loan.account]:
                self.move(books, CASH, loan.account, amount)
            books.must("recover", **event, amount=str(amount))
            spent = amount
            loan.recovered += amount
        elif loan.overpaid:
            books.must("refund", **event, amount=str(loan.overpaid))
            spent, loan.overpaid = -loan.overpaid, 0
        elif all_owed == 0:
            return
        elif way < 0.65:
            amounts = [due, due, due, self.rng.randrange(1, max(2, all_owed)), min(all_owed, due + self.rng.randrange(1000))]
            if (amount := self.rng.choice(amounts)) == 0:
                return
            if amount > self.purses[loan.account]:
                self.move(books, CASH, loan.account, amount)
            books.must("repay", **event, amount=str(amount))
            spent = amount
            loan.hold(day)
            loan.repays(amount, day)
        elif way < 0.72:
            kind = self.rng.choice(["fee", "penalty"])
            if day > loan.rows[-1].due_on:
                return
            amount = self.rng.randrange(1, 5000)
            books.must("charge", **event, kind=kind, amount=str(amount), due_on=str(day))
            loan.hold(day)
            loan.charge({"fee": "fees", "penalty": "penalties"}[kind], amount, day)
        elif way < 0.78 and loan.owed("penalties"):
            amount = self.rng.randrange(1, loan.owed("penalties") + 1)
            books.must("waive", **event, kind="penalty", amount=str(amount))
            loan.hold(day)
            loan.waive("penalties", amount, day)
        elif loan.sold is not None:
            return
        elif way > 0.97:
            books.must("write_off", **event)
            loan.hold(day)
            loan.give_up(day)
        elif way > 0.95 and "funders" not in self.terms:
            books.must("sell", **event, owner=77)
            self.sell(loan, day)
        elif way > 0.9 and self.is_clean(loan, day) and self.terms.get("prepayment") in ("smaller_instalments", "shorten_term"):
            spent = self.rng.randrange(loan.owed("principal") // 4, loan.owed("principal") // 2)
            if spent > self.purses[loan.account]:
                self.move(books, CASH, loan.account, spent)
            books.must("prepay", **event, amount=str(spent))
            (told,) = books.ask("lookup_loans", ids=[str(loan.number)])
            if wrong := loan.takes_up(told["instalments"], spent, day):
                raise Wrong(f"{day}, loan {loan.number}, {spent} prepaid: {wrong}; {self.terms}")
        elif way > 0.87 and self.is_clean(loan, day) and self.follows_days():
            self.defer(books, loan, day, event)
        elif way > 0.82 and not any(sum(row.paid.values()) for row in loan.rows if row.due_on > day):
            spent = loan.settles(day)
            if spent > self.purses[loan.account]:
                self.move(books, CASH, loan.account, spent)
            books.must("prepay", **event, amount=str(spent))
        else:
            return
        if self.rng.random() < 0.1:
            books.must("reverse", id=self.number(), loan_id=loan.number, effective_on=str(day), event_id=event["id"])
            self.loans[self.loans.index(loan)], spent = before, 0
        self.purses[loan.account] -= spent

    def follows_days(self) -> bool:
        """Returns whether interest depends on the due date. `by_day.py` covers bullet loans with varying days."""
        return bool(self.terms["interest_accrual"] == "daily" and self.terms["amortisation"] != "bullet")

    def defer(self, books: Books, loan: Loan, day: date, event: dict[str, Any]) -> None:
        """Moves the next due date. Interest follows the number of days."""
        due_on = next(row.due_on for row in loan.rows if row.due_on > day)
        books.must("reschedule", **event, **{"from": str(due_on), "to": str(due_on + self.rng.randrange(1, 10) * DAY)})
        (told,) = books.ask("lookup_loans", ids=[str(loan.number)])
        if wrong := loan.takes_up(told["instalments"], 0, day):
            raise Wrong(f"{day}, loan {loan.number}, due on {due_on} and later: {wrong}; {self.terms}")

    def is_clean(self, loan: Loan, day: date) -> bool:
        """Returns whether nothing is past due or prepaid, and no instalment is due on the day."""
        is_quiet = loan.due_by(day) == 0 and all(row.due_on != day for row in loan.rows)
        return is_quiet and day > self.first and not any(sum(row.paid.values()) for row in loan.rows if row.due_on > day)

    def sell(self, loan: Loan, day: date) -> None:
        """Sells a loan. The buyer owes what the borrower does, including interest accrued before the sale."""
        bears, factor, ahead = loan.accrued(day)
        is_fixed = bears and self.terms["amortisation"] == "bullet"
        earned = loan.earned(loan.rows[-1], day) if is_fixed else bears * factor
        charged = [sum(row.due[part] for row in loan.rows) for part in ("fees", "penalties")]
        loan.sold = (loan.recognised(day) + rounded(earned - ahead, "half_even"), charged[0], charged[1])

    def ends_day(self, day: date) -> None:
        """Models day-end: collects due amounts by automatic debit, and ages arrears."""
        for loan in self.loans:
            if self.terms.get("auto_debit") and loan.lost is None:
                amount = min(self.purses[loan.account], loan.due_by(day))
                self.purses[loan.account] -= amount
                if amount:
                    loan.hold(day)
                loan.pays(amount, day)
            loan.ages_to(day + DAY)

    def compare(self, books: Books, day: date) -> None:
        """Compares the ledger with the model at the start of the business date."""
        told = books.ask("lookup_loans", ids=[str(loan.number) for loan in self.loans])
        for loan, one in zip(self.loans, told, strict=True):
            if loan.lost is not None:
                continue
            right: dict[str, Any] = {part: loan.owed(part) for part in PARTS}
            right |= {"late": loan.days_past_due(day), "class": CLASSES[loan.class_of(day)], "overpaid": loan.overpaid}
            found = {part: int(one["balances"][part]) for part in PARTS}
            found |= {"late": one["days_past_due"], "class": one["class"], "overpaid": int(one["overpaid"])}
            same(f"{day}, loan {loan.number} of {loan.amount} at {loan.rate} in {loan.periods}, {self.terms}", found, right)
        sums = books.sums(YUAN)
        found, right = {name: sums.get(code, 0) for name, code in CODES.items()}, self.position(day)
        # Interest between two bills can be derived from the rate or from the bill, which differ by at most one minor unit per
        # loan.
        if 0 < abs(off := found["accrued"] - right["accrued"]) <= len(self.loans):
            right["accrued"] += off
            right["interest income"] -= off
        same(f"{day}, {self.terms}", found, right)

    def position(self, day: date) -> dict[str, int]:
        """Returns the expected balance of every account, with credits positive."""
        total, exact = dict.fromkeys(CODES, 0), Fraction(0)
        for loan in self.loans:
            for name, amount in (self.given_up(loan) if loan.lost is not None else self.alive(loan, day)).items():
                total[name] += amount
            bears, factor, ahead = loan.accrued(day)
            known = loan.recognised(day)
            exact += self.shares.own(bears) * factor - (self.shares.own(known) - self.shares.own(known - ahead))
        accrued = rounded(exact, "half_even")
        total["accrued"] -= accrued
        total["interest income"] += accrued
        return total

    def interest(self, loan: Loan, collected: int, unpaid: int) -> tuple[int, int, int]:
        """Returns the bank's share of paid, waived and unpaid interest, each derived from the cumulative total."""
        waived = sum(row.waived["interest"] for row in loan.rows)
        own = [self.shares.own(sum_) for sum_ in (collected, collected + waived, collected + waived + unpaid)]
        return own[0], own[1] - own[0], own[2] - own[1]

    def alive(self, loan: Loan, day: date) -> dict[str, int]:
        """Returns the expected balances for an outstanding loan."""
        unpaid, principal = loan.owed("interest", day), loan.owed("principal")
        waived = sum(row.waived["interest"] for row in loan.rows)
        collected = loan.recognised(day) - waived - unpaid
        came, forgiven, receivable = self.interest(loan, collected, unpaid)
        charged = {part: sum(row.due[part] for row in loan.rows) for part in ("fees", "penalties")}
        gone = sum(row.waived[part] for row in loan.rows for part in ("fees", "penalties"))
        own = self.shares.own(principal)
        rate = Fraction(self.terms.get("provisioning", {}).get(CLASSES[loan.class_of(day)], 0)) / 100
        provision = rounded(own * rate, "up")
        gone -= loan.waived_in_suspense
        billed, held_penalties = collected + waived + unpaid, loan.suspended("penalties", day)
        held = self.shares.own(billed) - self.shares.own(billed - loan.suspended("interest", day))
        if loan.sold is not None:
            interest, fees, penalties = loan.sold
            assets = principal + receivable + loan.owed("fees") + loan.owed("penalties")
            since = loan.recognised(day) - interest + charged["fees"] - fees + charged["penalties"] - penalties
            return {
                "interest income": interest,
                "fee income": fees,
                "penalty income": penalties - loan.waived_in_suspense,
                "waived": -forgiven - gone,
                "sold": since - assets,
                "overpaid": loan.overpaid,
                "subsidy": -sum(row.subsidised for row in loan.rows if row.due_on <= day),
            }
        return {
            "principal": -own,
            "interest receivable": -receivable,
            "fee receivable": -loan.owed("fees"),
            "penalty receivable": -loan.owed("penalties"),
            "interest income": came + forgiven + receivable - held,
            "fee income": charged["fees"],
            "penalty income": charged["penalties"] - held_penalties - loan.waived_in_suspense,
            "suspense": held + held_penalties,
            "waived": -forgiven - gone,
            "overpaid": loan.overpaid,
            "provision expense": -provision,
            "provision": provision,
            "funder": self.shares.theirs(collected) - self.shares.theirs(principal),
            "subsidy": -sum(row.subsidised for row in loan.rows if row.due_on <= day),
        }

    def given_up(self, loan: Loan) -> dict[str, int]:
        """Returns the expected balances for a written-off loan: the shares of the loss and of recoveries."""
        assert loan.lost is not None
        shares, lost = self.shares, {part: loan.lost[part] - loan.cancelled[part] for part in PARTS}
        waived = sum(row.waived["interest"] for row in loan.rows)
        collected = loan.interest_billed - waived - loan.lost["interest"]
        came, forgiven, unpaid = self.interest(loan, collected, lost["interest"])
        shared = lost["principal"] + lost["interest"]
        back = min(loan.recovered, loan.lost["principal"] + loan.lost["interest"])
        never_income = loan.cancelled["penalties"] + loan.waived_in_suspense
        good, good_shared = self.made_good(sum(lost.values()) - loan.recovered), self.made_good(shared - back)
        own_loss = shares.own(lost["principal"]) + unpaid + lost["fees"] + lost["penalties"]
        gone = sum(row.waived[part] for row in loan.rows for part in ("fees", "penalties"))
        funder = shares.theirs(collected) + shares.theirs(back) + shares.theirs(good_shared) - shares.theirs(lost["principal"])
        return {
            "interest income": came + forgiven + unpaid,
            "fee income": sum(row.due["fees"] for row in loan.rows),
            "penalty income": sum(row.due["penalties"] for row in loan.rows) - never_income,
            "waived": -forgiven - gone + loan.waived_in_suspense,
            "written off": -own_loss + good - shares.theirs(good_shared),
            "recovery": loan.recovered - shares.theirs(back),
            "overpaid": loan.overpaid,
            "funder": funder,
            "compensation": -good,
            "subsidy": -sum(row.subsidised for row in loan.rows if row.due_on <= (loan.given_up_on or date.min)),
        }

    def made_good(self, loss: int) -> int:
        """Returns the part of a loss that a guarantor pays."""
        compensation = self.terms.get("compensation")
        if compensation is None:
            return 0
        most = int(compensation.get("per_loan", 1 << 90))
        return min(most, int(max(0, loss) * Fraction(compensation["share"]) / 100))

    def run(self) -> None:
        """Runs until every loan is repaid or written off, and all parties have settled."""
        books = Books.of_a_life(self.fen, self.rng, YUAN)
        try:
            self.open(books)
            day, last = self.first, max(loan.rows[-1].due_on for loan in self.loans) + 60 * DAY
            while day < min(last, self.first + 600 * DAY):
                for loan in list(self.loans):
                    is_due = any(row.due_on == day for row in loan.rows)
                    if self.rng.random() < (0.6 if is_due else 0.03):
                        self.next_action(books, loan, day)
                books.ends_day(day)
                self.ends_day(day)
                day += DAY
                self.compare(books, day)
            self.settle(books, day)
            books.must_be_the_same_in_leaps(YUAN)
        finally:
            books.close()

    def settle(self, books: Books, day: date) -> None:
        """Settles the balances with all external parties."""
        for loan in self.loans:
            if loan.lost is None and (rest := loan.due_by(date.max)):
                event = {"id": self.number(), "loan_id": loan.number, "effective_on": str(day)}
                if loan.rows[-1].due_on > day:
                    return
                self.move(books, CASH, loan.account, rest)
                books.must("repay", **event, amount=str(rest))
            if loan.overpaid:
                books.must("refund", id=self.number(), loan_id=loan.number, effective_on=str(day), amount=str(loan.overpaid))
        books.must("day_end", through=str(day))
        for account in books.ask("query_accounts", filter={"ledger": YUAN, "limit": 500}):
            net = int(account["credits_posted"]) - int(account["debits_posted"])
            name = next((name for name, code in CODES.items() if code == account["code"]), None)
            if name in PARTIES and net:
                ends = (int(account["id"]), CASH) if net > 0 else (CASH, int(account["id"]))
                self.move(books, *ends, abs(net))
        standing = {code: sum_ for code, sum_ in books.sums(YUAN).items() if sum_ and code > 8999}
        left = {name: standing[code] for name, code in CODES.items() if code in standing and name not in RESULT}
        if left:
            raise Wrong(f"{day}: fully paid, but {left} remains; {self.terms}")
