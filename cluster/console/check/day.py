#!/usr/bin/env python3
"""Runs 21 tasks of a bank branch in a real browser, in each language of the console.

    cargo xtask browser

The script acts as a user without a manual or URLs: it finds every element by its visible text, which it reads from the
message catalogue. No task may take more than four clicks from its starting page, and no id is typed. --pictures saves a
screenshot after each task, also at phone width and in dark mode.
"""

import argparse
import json
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import date, timedelta
from pathlib import Path

from playwright.sync_api import Browser, Locator, expect, sync_playwright

LOCALES = Path(__file__).parents[3] / "ledger/api/messages/locales"
EXAMPLES = Path(__file__).parents[3] / "ops/examples"
SCREENSHOTS = Path("target/screenshots")
CLICKS_MAX = 4
TIMEOUT_MS = 60_000
# Chromium flags that block all network access except loopback.
OFFLINE_FLAGS = [
    "--disable-background-networking",
    "--disable-component-update",
    "--no-first-run",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
]
# The language that a browser requests, and its directory in the message catalogue.
LANGUAGES = {"en-US": "en", "zh-CN": "zh-Hans"}


def load_messages(tag: str) -> dict[str, str]:
    """The console's one-line messages by area and name, such as `staff.pay`, with `{}` for each argument."""
    messages = {}
    for file in (LOCALES / tag / "console").glob("*.ftl"):
        for name, text in re.findall(rf"^console-{file.stem}-([\w-]+) = (.*)$", file.read_text(), re.MULTILINE):
            messages[f"{file.stem}.{name.replace('-', '_')}"] = re.sub(r"\{ \$\w+ \}", "{}", text)
    return messages


class Clerk:
    """A teller who uses the console in one language."""

    def __init__(self, browser: Browser, link: str, language: str, saves_screenshots: bool):
        self.messages, self.language, self.saves_screenshots = load_messages(LANGUAGES[language]), language, saves_screenshots
        self.page = browser.new_context(locale=language).new_page()
        self.page.set_default_timeout(TIMEOUT_MS)
        self.page.goto(link)
        self.page.wait_for_url("**/console/")
        self.clicks = 0

    def message(self, name: str) -> str:
        return self.messages[name]

    def click(self, element: Locator) -> None:
        self.clicks += 1
        element.locator("visible=true").first.click()

    @contextmanager
    def task(self, name: str) -> Iterator[None]:
        """Runs one task, checks its number of clicks, and prints its duration."""
        self.clicks, started = 0, time.monotonic()
        yield
        assert self.clicks <= CLICKS_MAX, f"{name}: {self.clicks} clicks"
        print(f"  {self.language} {name}: {self.clicks} clicks, {time.monotonic() - started:.1f} s", flush=True)
        if self.saves_screenshots:
            self.save_screenshots(f"day-{self.language}-{name.replace(' ', '-')}")

    def save_screenshots(self, name: str) -> None:
        for width, kind in [(1360, "desk"), (360, "phone")]:
            self.page.set_viewport_size({"width": width, "height": 900})
            self.page.screenshot(path=SCREENSHOTS / f"{name}-{kind}.png", full_page=True)
        self.page.emulate_media(color_scheme="dark")
        self.page.set_viewport_size({"width": 1360, "height": 900})
        self.page.screenshot(path=SCREENSHOTS / f"{name}-dark.png", full_page=True)
        self.page.emulate_media(color_scheme="light")

    def find(self, text: str) -> None:
        """Types into the search box and presses Enter."""
        self.page.get_by_role("searchbox").first.fill(text)
        self.page.keyboard.press("Enter")
        expect(self.page.get_by_role("heading", name=text).first).to_be_visible(timeout=TIMEOUT_MS)

    def choose(self, name: str) -> None:
        """Opens a form by its name, or follows a link."""
        text = re.compile(f"^{re.escape(self.message(name))}$")
        self.click(self.page.locator("summary, a", has_text=text))

    def field(self, name: str) -> Locator:
        label = re.compile(f"^{re.escape(self.message(name))}")
        return self.page.get_by_role("main").get_by_label(label).locator("visible=true").first

    def fill(self, name: str, text: str) -> None:
        self.field(name).fill(text)

    def press(self, name: str) -> None:
        self.click(self.page.get_by_role("button", name=self.message(name), exact=True))

    def expect_confirmation(self, name: str) -> None:
        """Waits for the confirmation message with this name."""
        parts = [re.escape(part.strip()) for part in self.message(name).split("{}")]
        confirmation = self.page.get_by_role("status").filter(has_text=re.compile(".*".join(parts), re.DOTALL))
        expect(confirmation.first).to_be_visible(timeout=TIMEOUT_MS)

    def download(self, name: str) -> None:
        """Downloads the document behind the link with this name."""
        link = self.page.get_by_role("link", name=self.message(name), exact=True).first
        document = self.page.request.get(str(link.evaluate("link => link.href")))
        is_pdf = document.ok and document.body().startswith(b"%PDF-")
        # Without a Chinese font, the response names the one to install.
        assert is_pdf or (self.language == "zh-CN" and "fonts-noto-cjk" in document.text()), f"{name}: {document.status}"

    def open_account(self) -> None:
        """Opens the first account of the current customer."""
        self.click(self.page.get_by_role("table").first.get_by_role("link"))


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
        clerk.press("people.cash_in")
        clerk.expect_confirmation("staff.paid")
    with clerk.task("pay by name with a remittance text"):
        clerk.find(wang)
        clerk.open_account()
        clerk.choose("staff.pay")
        clerk.fill("people.payee", li)
        clerk.fill("staff.amount", "1,200.00")
        clerk.fill("people.purpose", "Rent 三月")
        clerk.press("staff.pay")
        # The first payment to a payee needs a confirmation.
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
        clerk.press("staff.change_limit")
        clerk.expect_confirmation("staff.agreement_done")
    with clerk.task("create a monthly standing order"):
        clerk.find(wang)
        clerk.open_account()
        clerk.choose("people.standing_new")
        clerk.fill("people.payee", li)
        clerk.fill("staff.amount", "1,200.00")
        clerk.fill("staff.your_name", "anna")
        clerk.press("people.standing_create")
        clerk.expect_confirmation("people.standing_created")
    with clerk.task("reverse a payment"):
        clerk.find(wang)
        clerk.open_account()
        clerk.click(
            clerk.page.get_by_role("row").filter(has_text="1,200.00").get_by_role("link", name=clerk.message("staff.payment"))
        )
        clerk.choose("staff.reverse")
        clerk.press("staff.reverse_confirm")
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
        clerk.press("staff.disburse")
        clerk.expect_confirmation("staff.disbursed")
    loan = clerk.page.url
    with clerk.task("take a repayment"):
        clerk.fill("staff.amount", "500.00")
        clerk.press("staff.repay")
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
        clerk.press("staff.charge")
        clerk.expect_confirmation("staff.loan_operation_done")
    with clerk.task("forgive it"):
        clerk.choose("staff.waive")
        clerk.field("staff.kind").select_option("fee")
        clerk.fill("staff.amount", "20.00")
        clerk.press("staff.waive")
        clerk.expect_confirmation("staff.loan_operation_done")
    with clerk.task("extend the term of a loan"):
        clerk.choose("staff.reschedule")
        clerk.fill("staff.new_periods", "18")
        clerk.press("staff.reschedule")
        clerk.expect_confirmation("staff.loan_operation_done")
    with clerk.task("close the month"):
        clerk.choose("frame.home")
        clerk.choose("people.job_accounts")
        clerk.press("people.close_month")
        clerk.expect_confirmation("people.month_closed")
    with clerk.task("close the day"):
        clerk.choose("people.close_the_day")
        clerk.press("staff.close_day")
        clerk.expect_confirmation("staff.day_end_started")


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


def work(browser: Browser, fen: str, language: str, saves_screenshots: bool) -> None:
    """Runs all tasks on a new ledger."""
    names = {"en-US": {"wang": "Wang Wei", "li": "Anna Müller"}, "zh-CN": {"wang": "王伟", "li": "李娜"}}[language]
    with tempfile.TemporaryDirectory() as folder:
        books = Path(folder) / "books"
        bank(fen, books)
        command = [fen, "console", "--data", str(books), "--port", "0", "--json"]
        console = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        try:
            assert console.stdout
            clerk = Clerk(browser, json.loads(console.stdout.readline())["url"], language, saves_screenshots)
            try:
                morning(clerk, names)
                afternoon(clerk, names)
            except Exception:
                # A screenshot helps more than the traceback.
                clerk.page.screenshot(path=SCREENSHOTS / "stopped.png", full_page=True)
                print(f"stopped at {clerk.page.url}: {SCREENSHOTS / 'stopped.png'}", file=sys.stderr)
                raise
        finally:
            console.send_signal(signal.SIGINT)
            console.wait(timeout=60)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", help="the path of fen")
    parser.add_argument("--pictures", action="store_true", help="save screenshots of every task")
    arguments, _others = parser.parse_known_args()
    chromium = shutil.which("chromium") or sys.exit("chromium is not installed: apt-get install chromium")
    SCREENSHOTS.mkdir(parents=True, exist_ok=True)
    expect.set_options(timeout=TIMEOUT_MS)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium, args=OFFLINE_FLAGS)
        for language in LANGUAGES:
            work(browser, arguments.fen, language, arguments.pictures)
        browser.close()
    print("all tasks passed in every language")


if __name__ == "__main__":
    main()
