"""Each standard role's day in the browser alone: from an empty bank, on several shards, with roles enforced.

Only what no page offers is done with the command line: issuing certificates, and ending the administrator's role.
"""

import argparse
import json
import re
import signal
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from clerk import SCREENSHOTS, Clerk
from playwright.sync_api import Browser, expect

LANGUAGE = "zh-CN"
# Customers are spread over the shards by their random numbers, so nearly every run pays between two.
SHARDS = 6
WANG, LI, ZHAO = "王伟", "李娜", "赵敏"
# Each user's role. A number is the second user, who approves.
STAFF = [
    *["teller", "submitter", "releaser", "operator", "auditor"],
    *["loan_officer", "loan_officer2", "accountant", "accountant2"],
    *["product_owner", "product_owner2", "security_officer", "security_officer2"],
]


class Bank:
    """A cluster whose users share one browser."""

    def __init__(self, browser: Browser, arguments: argparse.Namespace, folder: Path, endpoint: str):
        self.browser, self.arguments, self.folder, self.endpoint = browser, arguments, folder, endpoint
        self.clerks: dict[str, Clerk] = {}
        self.current: Clerk | None = None

    def fen(self, user: str, *command: str) -> str:
        connection = ["--endpoint", self.endpoint, "--certificates", str(self.folder / user)]
        return subprocess.run([self.arguments.fen, *command, *connection], check=True, stdout=subprocess.PIPE, text=True).stdout

    @contextmanager
    def task(self, user: str, name: str) -> Iterator[Clerk]:
        """Runs a user's task, and checks the page on which it ends."""
        if user not in self.clerks:
            link = json.loads(self.fen(user, "console", "--json"))["url"]
            self.clerks[user] = Clerk(self.browser, link, LANGUAGE, self.arguments.pictures)
        self.current = clerk = self.clerks[user]
        with clerk.task(f"{user} {name}"):
            yield clerk
            expect_no_english(clerk)


@contextmanager
def empty_bank(browser: Browser, arguments: argparse.Namespace) -> Iterator[Bank]:
    with tempfile.TemporaryDirectory() as folder:
        fen = str(Path(arguments.fen).resolve())
        command = [fen, "dev", "--data", "admin", "--nodes", "1", "--shards", str(SHARDS), "--port", "0"]
        cluster = subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True)
        try:
            assert cluster.stdout
            endpoint = re.findall(r"127\.0\.0\.1:\d+", cluster.stdout.readline())[0]
            bank = Bank(browser, arguments, Path(folder), endpoint)
            for user in STAFF:
                issue = [fen, "access", "issue", user, "--authority", "admin"]
                subprocess.run(issue, cwd=folder, check=True, capture_output=True)
                bank.fen("admin", "access", "grant", user, user.removesuffix("2"))
            try:
                yield bank
            except Exception:
                if bank.current:
                    bank.current.page.screenshot(path=SCREENSHOTS / "stopped.png", full_page=True)
                raise
            for clerk in bank.clerks.values():
                clerk.page.close()
        finally:
            cluster.send_signal(signal.SIGINT)
            cluster.wait(timeout=60)


def expect_no_english(clerk: Clerk) -> None:
    """Fails on two English words in a row, or an unknown phrase. The starter chart's account names are the bank's data."""
    text = re.sub(r"\d{4} [A-Za-z' ]+|(person|service)/\S+|fen [a-z -]+", "", clerk.page.get_by_role("main").inner_text())
    found = re.findall(r".*(?:[a-z]{2,} [a-z]{2,}|[a-z]_[a-z]| … ).*", text)
    assert not found, f"{clerk.page.url}: {found}"


def confirm_preview(clerk: Clerk, balance: str) -> None:
    """Confirms a review that has a balance afterwards."""
    expect(clerk.page.locator(f"td[data-name='{clerk.message('staff.after')}']", has_text=balance).first).to_be_visible()
    expect_no_english(clerk)
    if clerk.saves_screenshots:
        clerk.save_screenshots(f"review-{balance}")
    clerk.press("people.confirm_yes")
    expect(clerk.page.get_by_role("status").first).to_be_visible()


def approve(bank: Bank, user: str, name: str, check: Callable[[Clerk], None] = lambda _clerk: None) -> None:
    with bank.task(user, f"reviews {name}") as clerk:
        clerk.choose("staff.proposals")
        check(clerk)
    with bank.task(user, f"approves {name}") as clerk:
        clerk.press("staff.approve")
        clerk.expect_confirmation("staff.proposal_approved")


def counter(bank: Bank) -> None:
    for name in [WANG, LI, ZHAO]:
        with bank.task("teller", "creates a customer") as clerk:
            clerk.choose("frame.home")
            clerk.fill("people.name", name)
            clerk.press("staff.open_account")
            clerk.expect_confirmation("staff.opened")
    with bank.task("teller", "takes in cash") as clerk:
        clerk.find(WANG)
        clerk.open_account()
        clerk.choose("people.cash_in")
        clerk.fill("staff.amount", "5,000.00")
        clerk.submit("people.cash_in")
        clerk.expect_confirmation("staff.paid")
    with bank.task("teller", "pays another customer") as clerk:
        clerk.find(WANG)
        clerk.open_account()
        clerk.choose("staff.pay")
        clerk.fill("people.payee", LI)
        clerk.fill("staff.amount", "1,200.00")
        clerk.fill("people.purpose", "三月房租")
        clerk.press("staff.pay")
        confirm_preview(clerk, "3,800.00")
    with bank.task("teller", "finds the payment by its purpose") as clerk:
        clerk.find(LI)
        clerk.open_account()
        clerk.fill("staff.entry_search", "房租")
        clerk.press("staff.show")
        expect(clerk.page.locator("#entries tbody tr")).to_have_count(1)


def lending(bank: Bank) -> None:
    with bank.task("loan_officer", "lends") as clerk:
        clerk.find(LI)
        # The field is a text field until the list of products is calculated.
        clerk.field("staff.product").evaluate("field => field.value = '1'")
        clerk.fill("staff.amount", "12,000.00")
        clerk.submit("staff.disburse")
    with bank.task("loan_officer", "takes a repayment from another customer") as clerk:
        clerk.fill("staff.amount", "500.00")
        clerk.fill("staff.from_account", WANG)
        clerk.press("staff.repay")
        confirm_preview(clerk, "3,300.00")
        expect(clerk.page.locator("#events tbody tr")).to_have_count(2)
    with bank.task("loan_officer", "lowers the rate") as clerk:
        clerk.choose("staff.reschedule")
        clerk.fill("staff.new_rate", "9")
        clerk.submit("staff.reschedule")
        expect(clerk.page.locator("#events")).to_contain_text(f"{clerk.message('staff.new_rate')} 9")
    with bank.task("loan_officer", "proposes a write-off") as clerk:
        clerk.choose("staff.write_off")
        clerk.fill("staff.reason", "破产")
        clerk.submit("staff.write_off")
    approve(
        bank, "loan_officer2", "the write-off", lambda clerk: expect(clerk.page.get_by_role("main")).to_contain_text("11,500.00")
    )


def back_office(bank: Bank) -> None:
    with bank.task("accountant", "proposes a voucher") as clerk:
        clerk.choose("reports.vouchers")
        clerk.fill("reports.narrative", "更正")
        for line, (account, side) in enumerate([(WANG, "staff.debit"), (LI, "staff.credit")], 1):
            clerk.page.get_by_label(f"{clerk.message('staff.account')} {line}").fill(account)
            clerk.page.get_by_label(f"{clerk.message(side)} {line}").fill("300.00")
        clerk.press("reports.post_voucher")
        confirm_preview(clerk, "3,000.00")
    approve(bank, "accountant2", "the voucher")
    with bank.task("accountant", "closes the month") as clerk:
        clerk.choose("staff.day_end")
        clerk.submit("people.close_month")
        clerk.expect_confirmation("people.month_closed")
    for payer in [WANG, ZHAO]:
        with bank.task("submitter", "sets up a standing instruction") as clerk:
            clerk.find(payer)
            clerk.open_account()
            clerk.choose("people.standing_new")
            clerk.fill("people.payee", LI)
            clerk.fill("staff.amount", "100.00")
            clerk.submit("people.standing_create")
            clerk.expect_confirmation("people.standing_created")
    with bank.task("loan_officer", "erases a customer") as clerk:
        clerk.find(ZHAO)
        clerk.choose("people.erase")
        clerk.submit("people.erase")
        clerk.expect_confirmation("people.erased")
        clerk.open_account()
        expect(clerk.page.get_by_role("heading", name=clerk.message("people.standing_instructions"))).to_have_count(0)
    with bank.task("releaser", "closes the day") as clerk:
        clerk.choose("staff.day_end")
        clerk.submit("staff.close_day")
        expect(clerk.page.locator("#day")).to_contain_text(clerk.message("staff.closed_days").split("{}")[0])


def control(bank: Bank) -> None:
    with bank.task("product_owner", "proposes a cover policy") as clerk:
        clerk.choose("staff.products")
        clerk.click(clerk.page.get_by_role("main").locator("a[href^='/console/products/']"))
        product = clerk.page.url
        clerk.choose("servicing.set_cover_policy")
        for field, text in [("guarantee", "100"), ("collateral", "65"), ("group", "0")]:
            clerk.fill(f"servicing.{field}_weight", text)
        clerk.submit("servicing.set_cover_policy")
    approve(bank, "product_owner2", "the cover policy")
    with bank.task("product_owner", "reads the cover policy") as clerk:
        clerk.page.goto(product)
        expect(clerk.page.get_by_role("definition").filter(has_text="65")).to_be_visible()
    with bank.task("security_officer", "proposes a role") as clerk:
        clerk.choose("staff.roles")
        clerk.fill("staff.user", "chen")
        clerk.field("staff.role").select_option("teller")
        clerk.submit("staff.grant")
    approve(bank, "security_officer2", "the role")
    with bank.task("auditor", "reads the changes") as clerk:
        clerk.choose("staff.audit")
    with bank.task("auditor", "reads all calls") as clerk:
        clerk.choose("staff.audit_all")
    for page in ["overview", "readiness", "nodes", "events"]:
        with bank.task("operator", f"reads the {page}") as clerk:
            clerk.choose(f"operators.{page}")


def day(browser: Browser, arguments: argparse.Namespace) -> None:
    with empty_bank(browser, arguments) as bank:
        with bank.task("admin", "sets up the bank") as clerk:
            clerk.submit("people.set_up")
            clerk.expect_confirmation("people.set_up_done")
        bank.fen("security_officer", "access", "close")
        counter(bank)
        lending(bank)
        back_office(bank)
        control(bank)
