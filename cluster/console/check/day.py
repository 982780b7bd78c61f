#!/usr/bin/env python3
"""Runs a branch's day, a collector's day and a month-end in a real browser, in each language of the console, and then
each role's day on a cluster.

    cargo xtask browser

The script acts as a user without a manual or URLs: it finds every element by its visible text, which it reads from the
message catalogue. No task may take more than five clicks from its starting page, and no id is typed. --pictures saves a
screenshot after each task, also at phone width and in dark mode.
"""

import argparse
import json
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import date, timedelta
from pathlib import Path

import collector
import roles
from clerk import EXAMPLES, LANGUAGES, SCREENSHOTS, TIMEOUT_MS, Clerk
from playwright.sync_api import Browser, expect, sync_playwright

# Chromium flags that block all network access except loopback.
OFFLINE_FLAGS = [
    "--disable-background-networking",
    "--disable-component-update",
    "--no-first-run",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
]


def morning(clerk: Clerk, names: dict[str, str]) -> None:
    """Runs the tasks on customers and accounts."""
    wang, li = names["wang"], names["li"]
    for name, phone in [(wang, "138 0013 8000"), (li, "")]:
        with clerk.task(f"create a customer and open an account {len(phone)}"):
            clerk.choose("frame.home")
            clerk.fill("people.name", name)
            clerk.fill("people.phone", phone)
            clerk.press("staff.open_account")
            clerk.expect_confirmation("staff.opened")
    with clerk.task("take in cash"):
        clerk.find(wang)
        clerk.open_account()
        clerk.choose("people.cash_in")
        clerk.fill("staff.amount", "5,000.00")
        clerk.submit("people.cash_in")
        clerk.expect_confirmation("staff.paid")
    with clerk.task("pay by name with a remittance text"):
        clerk.find(wang)
        clerk.open_account()
        clerk.choose("staff.pay")
        clerk.fill("people.payee", li)
        clerk.fill("staff.amount", "1,200.00")
        clerk.fill("people.purpose", "Rent 三月")
        clerk.press("staff.pay")
        # The first payment to a payee has a warning.
        expect(clerk.page.get_by_role("alert")).to_contain_text(li)
        clerk.press("people.confirm_yes")
        clerk.expect_confirmation("staff.paid")
    with clerk.task("read the payer and remittance text"):
        clerk.find(li)
        clerk.open_account()
        expect(clerk.page.get_by_text("Rent 三月")).to_be_visible()
        expect(clerk.page.get_by_text(wang).first).to_be_visible()
    with clerk.task("print a statement"):
        clerk.find(li)
        clerk.open_account()
        clerk.download("people.statement_pdf")
    with clerk.task("correct a telephone number"):
        clerk.find(li)
        clerk.choose("people.change")
        clerk.fill("people.phone", "139 2222 1111")
        clerk.press("people.save")
        clerk.expect_confirmation("people.saved")
    with clerk.task("open an account in another currency"):
        clerk.find(li)
        clerk.fill("staff.currency", "USD")
        clerk.press("staff.open_account")
        clerk.expect_confirmation("staff.opened")
    with clerk.task("open a savings account from the product list"):
        clerk.find(wang)
        clerk.field("people.deposit_product").select_option(index=1)
        clerk.press("staff.open_account")
        clerk.expect_confirmation("staff.opened")
        expect(clerk.page.get_by_role("heading", name=clerk.message("staff.interest"), exact=True)).to_be_visible()
    with clerk.task("set an overdraft limit"):
        clerk.find(li)
        clerk.open_account()
        clerk.choose("staff.change_limit")
        clerk.fill("staff.limit", "300.00")
        clerk.submit("staff.change_limit")
        clerk.expect_confirmation("staff.agreement_done")
    with clerk.task("create a monthly standing order"):
        clerk.find(wang)
        clerk.open_account()
        clerk.choose("people.standing_new")
        clerk.fill("people.payee", li)
        clerk.fill("staff.amount", "1,200.00")
        clerk.fill("staff.your_name", "anna")
        clerk.submit("people.standing_create")
        clerk.expect_confirmation("people.standing_created")
    with clerk.task("block a customer"):
        clerk.find(li)
        clerk.open_account()
        clerk.choose("people.set_state")
        clerk.field("staff.state").select_option("blocked")
        clerk.submit("people.set_state")
        clerk.expect_confirmation("staff.agreement_done")
    with clerk.task("unblock the customer"):
        clerk.choose("people.set_state")
        clerk.field("staff.state").select_option("active")
        clerk.submit("people.set_state")
        clerk.expect_confirmation("staff.agreement_done")
    with clerk.task("reverse a payment"):
        clerk.find(wang)
        clerk.open_account()
        clerk.click(
            clerk.page.get_by_role("row").filter(has_text="1,200.00").get_by_role("link", name=clerk.message("staff.payment"))
        )
        clerk.submit("staff.reverse")
        clerk.expect_confirmation("staff.payment_reversed")


def afternoon(clerk: Clerk, names: dict[str, str]) -> None:
    """Runs the tasks on loans and day-end."""
    with clerk.task("disburse a loan"):
        clerk.find(names["wang"])
        product = clerk.field("staff.product")
        if product.evaluate("field => field.tagName") == "SELECT":
            # The only product is preselected.
            product.select_option(index=product.locator("option").count() - 1)
        else:
            product.fill("102")
        clerk.fill("staff.amount", "12,000.00")
        clerk.fill("staff.rate_percent", "12")
        clerk.fill("staff.periods", "12")
        clerk.submit("staff.disburse")
        clerk.expect_confirmation("staff.disbursed")
    loan = clerk.page.url
    with clerk.task("take a repayment"):
        clerk.fill("staff.amount", "500.00")
        clerk.submit("staff.repay")
        clerk.expect_confirmation("staff.repaid")
    with clerk.task("see the overpayment warning"):
        clerk.fill("staff.amount", "15,000.00")
        clerk.press("staff.repay")
        expect(clerk.page.get_by_role("alert")).to_contain_text("11,500.00")
        clerk.choose("people.confirm_no")
        assert clerk.page.url == loan
    with clerk.task("print the repayment schedule"):
        clerk.download("people.schedule_pdf")
    with clerk.task("charge a fee"):
        clerk.choose("staff.charge")
        clerk.fill("staff.amount", "20.00")
        clerk.submit("staff.charge")
        clerk.expect_confirmation("staff.loan_operation_done")
    with clerk.task("forgive it"):
        clerk.choose("staff.waive")
        clerk.field("staff.kind").select_option("fee")
        clerk.fill("staff.amount", "20.00")
        clerk.submit("staff.waive")
        clerk.expect_confirmation("staff.loan_operation_done")
    with clerk.task("extend the term of a loan"):
        clerk.choose("staff.reschedule")
        clerk.fill("staff.new_periods", "18")
        clerk.press("staff.reschedule")
        expect(clerk.page.get_by_role("row", name=clerk.message("servicing.open_instalments"))).to_contain_text("18")
        clerk.press("people.confirm_yes")
        clerk.expect_confirmation("staff.loan_operation_done")
    with clerk.task("close the month"):
        clerk.choose("frame.home")
        clerk.choose("people.job_accounts")
        clerk.submit("people.close_month")
        clerk.expect_confirmation("people.month_closed")
    with clerk.task("close the day"):
        clerk.submit("staff.close_day")
        clerk.expect_confirmation("staff.day_end_started")


def first_customer(clerk: Clerk, name: str) -> None:
    """Starts from an empty ledger."""
    with clerk.task("set up the bank"):
        clerk.submit("people.set_up")
        clerk.expect_confirmation("people.set_up_done")
    with clerk.task("serve the first customer"):
        clerk.fill("people.name", name)
        clerk.press("staff.open_account")
        clerk.choose("people.cash_in")
        clerk.fill("staff.amount", "100.00")
        clerk.submit("people.cash_in")
        clerk.expect_confirmation("staff.paid")


def empty_ledger(fen: str, folder: Path) -> None:
    subprocess.run([fen, "exec", "--data", folder], check=True, stdin=subprocess.DEVNULL)


def bank(fen: str, folder: Path) -> None:
    """Creates a ledger with a cash account and a product, on today's date."""
    yesterday = (date.today() - timedelta(days=1)).isoformat()
    for command in [
        ["account", "open", "1", "--currency", "CNY", "--bank", "--code", "1001"],
        ["product", str(EXAMPLES / "products/consumer-loan.toml")],
        ["deposit", "product", str(EXAMPLES / "deposits/demand.toml")],
        ["day-end", "run", "--through", yesterday],
    ]:
        subprocess.run([fen, *command, "--data", folder], check=True, stdout=subprocess.DEVNULL)


@contextmanager
def logged_in(
    browser: Browser, arguments: argparse.Namespace, language: str, create: Callable[[str, Path], None]
) -> Iterator[Clerk]:
    """Serves the console for a new ledger, and logs in."""
    with tempfile.TemporaryDirectory() as folder:
        books = Path(folder) / "books"
        create(arguments.fen, books)
        command = [arguments.fen, "console", "--data", str(books), "--port", "0", "--json"]
        console = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        try:
            assert console.stdout
            clerk = Clerk(browser, json.loads(console.stdout.readline())["url"], language, arguments.pictures)
            try:
                yield clerk
            except Exception:
                # A screenshot helps more than the traceback.
                clerk.page.screenshot(path=SCREENSHOTS / "stopped.png", full_page=True)
                print(f"stopped at {clerk.page.url}: {SCREENSHOTS / 'stopped.png'}", file=sys.stderr)
                raise
            clerk.page.close()
        finally:
            console.send_signal(signal.SIGINT)
            console.wait(timeout=60)


def work(browser: Browser, arguments: argparse.Namespace, language: str) -> None:
    """Runs all tasks in one language."""
    names = {"en-US": {"wang": "Wang Wei", "li": "Anna Müller"}, "zh-CN": {"wang": "王伟", "li": "李娜"}}[language]
    if not arguments.short or language != roles.LANGUAGE:
        with logged_in(browser, arguments, language, empty_ledger) as clerk:
            first_customer(clerk, names["wang"])
    with logged_in(browser, arguments, language, bank) as clerk:
        morning(clerk, names)
        afternoon(clerk, names)
    if arguments.short and language != "en-US":
        return
    with logged_in(browser, arguments, language, collector.bank) as clerk:
        collector.collectors_day(clerk)
        collector.month_end(clerk)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", help="the path of fen")
    parser.add_argument("--pictures", action="store_true", help="save screenshots of every task")
    parser.add_argument("--short", action="store_true", help="run the first customer and the collector's month only in English")
    arguments, _others = parser.parse_known_args()
    chromium = shutil.which("chromium") or sys.exit("chromium is not installed: apt-get install chromium")
    SCREENSHOTS.mkdir(parents=True, exist_ok=True)
    expect.set_options(timeout=TIMEOUT_MS)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium, args=OFFLINE_FLAGS)
        for language in LANGUAGES:
            work(browser, arguments, language)
        roles.day(browser, arguments)
        browser.close()
    print("all tasks passed in every language")


if __name__ == "__main__":
    main()
