#!/usr/bin/env python3
"""A branch's day in a real browser: twenty-one tasks, in each language of the console.

    cargo xtask browser

The person who does them has no manual and knows no address: the script finds everything by the words that stand on the pages,
which it looks up in the console's own tables of words. No task takes more than four clicks from the page on which it begins,
and no id is typed. With --pictures it keeps a picture of the page at the end of each task, on a phone and in the dark, too.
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
PICTURES = Path("target/screenshots")
CLICKS_MAX = 4
PATIENCE_MS = 60_000
# Nothing is asked of the network beyond this machine.
QUIET = [
    "--disable-background-networking",
    "--disable-component-update",
    "--no-first-run",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
]
# The language that a browser requests, and its directory in the message catalogue.
LANGUAGES = {"en-US": "en", "zh-CN": "zh-Hans"}


def words_of(tag: str) -> dict[str, str]:
    """The console's one-line messages by area and name, such as `staff.pay`, with `{}` for each argument."""
    words = {}
    for file in (LOCALES / tag / "console").glob("*.ftl"):
        for name, text in re.findall(rf"^console-{file.stem}-([\w-]+) = (.*)$", file.read_text(), re.MULTILINE):
            words[f"{file.stem}.{name.replace('-', '_')}"] = re.sub(r"\{ \$\w+ \}", "{}", text)
    return words


class Clerk:
    """Somebody at the counter, who reads one language."""

    def __init__(self, browser: Browser, link: str, language: str, keeps_pictures: bool):
        self.words, self.language, self.keeps_pictures = words_of(LANGUAGES[language]), language, keeps_pictures
        self.page = browser.new_context(locale=language).new_page()
        self.page.set_default_timeout(PATIENCE_MS)
        self.page.goto(link)
        self.page.wait_for_url("**/console/")
        self.clicks = 0

    def says(self, name: str) -> str:
        return self.words[name]

    def click(self, what: Locator) -> None:
        self.clicks += 1
        what.locator("visible=true").first.click()

    @contextmanager
    def task(self, name: str) -> Iterator[None]:
        """One of the day's tasks."""
        self.clicks, begun = 0, time.monotonic()
        yield
        assert self.clicks <= CLICKS_MAX, f"{name}: {self.clicks} clicks"
        print(f"  {self.language} {name}: {self.clicks} clicks, {time.monotonic() - begun:.1f} s", flush=True)
        if self.keeps_pictures:
            self.picture(f"day-{self.language}-{name.replace(' ', '-')}")

    def picture(self, name: str) -> None:
        for width, kind in [(1360, "desk"), (360, "phone")]:
            self.page.set_viewport_size({"width": width, "height": 900})
            self.page.screenshot(path=PICTURES / f"{name}-{kind}.png", full_page=True)
        self.page.emulate_media(color_scheme="dark")
        self.page.set_viewport_size({"width": 1360, "height": 900})
        self.page.screenshot(path=PICTURES / f"{name}-dark.png", full_page=True)
        self.page.emulate_media(color_scheme="light")

    def find(self, text: str) -> None:
        """Types into the box on every page, and goes on with Enter."""
        self.page.get_by_role("searchbox").first.fill(text)
        self.page.keyboard.press("Enter")
        expect(self.page.get_by_role("heading", name=text).first).to_be_visible(timeout=PATIENCE_MS)

    def choose(self, name: str) -> None:
        """Opens a form by its name, or follows a link."""
        text = re.compile(f"^{re.escape(self.says(name))}$")
        self.click(self.page.locator("summary, a", has_text=text))

    def field(self, name: str) -> Locator:
        label = re.compile(f"^{re.escape(self.says(name))}")
        return self.page.get_by_role("main").get_by_label(label).locator("visible=true").first

    def fill(self, name: str, text: str) -> None:
        self.field(name).fill(text)

    def press(self, name: str) -> None:
        self.click(self.page.get_by_role("button", name=self.says(name), exact=True))

    def is_told(self, name: str) -> None:
        """The page says at its top that it was done, in the sentence of this name."""
        parts = [re.escape(part.strip()) for part in self.says(name).split("{}")]
        told = self.page.get_by_role("status").filter(has_text=re.compile(".*".join(parts), re.DOTALL))
        expect(told.first).to_be_visible(timeout=PATIENCE_MS)

    def prints(self, name: str) -> None:
        """Fetches the paper behind a link of this name."""
        link = self.page.get_by_role("link", name=self.says(name), exact=True).first
        paper = self.page.request.get(str(link.evaluate("link => link.href")))
        is_pdf = paper.ok and paper.body().startswith(b"%PDF-")
        # Where the machine has no font with Chinese letters, the page says which one to install.
        assert is_pdf or (self.language == "zh-CN" and "fonts-noto-cjk" in paper.text()), f"{name}: {paper.status}"

    def open_account(self) -> None:
        """The first account of the customer whose page is open."""
        self.click(self.page.get_by_role("table").first.get_by_role("link"))


def morning(clerk: Clerk, names: dict[str, str]) -> None:
    """Customers, and what is done with their accounts."""
    wang, li = names["wang"], names["li"]
    for name, phone in [(wang, "138 0013 8000"), (li, "")]:
        with clerk.task(f"enter a customer and open an account {len(phone)}"):
            clerk.choose("frame.home")
            clerk.fill("people.name", name)
            clerk.fill("people.phone", phone)
            clerk.press("staff.open_account")
            clerk.is_told("staff.opened")
    with clerk.task("take in cash"):
        clerk.find(wang)
        clerk.open_account()
        clerk.choose("people.cash_in")
        clerk.fill("staff.amount", "5,000.00")
        clerk.press("people.cash_in")
        clerk.is_told("staff.paid")
    with clerk.task("pay somebody by name with a text"):
        clerk.find(wang)
        clerk.open_account()
        clerk.choose("staff.pay")
        clerk.fill("people.payee", li)
        clerk.fill("staff.amount", "1,200.00")
        clerk.fill("people.purpose", "Rent 三月")
        clerk.press("staff.pay")
        # Who was never paid before is asked about.
        expect(clerk.page.get_by_role("alert")).to_contain_text(li)
        clerk.press("people.confirm_yes")
        clerk.is_told("staff.paid")
    with clerk.task("read who paid and what for"):
        clerk.find(li)
        clerk.open_account()
        expect(clerk.page.get_by_text("Rent 三月")).to_be_visible()
        expect(clerk.page.get_by_text(wang).first).to_be_visible()
    with clerk.task("print a statement"):
        clerk.find(li)
        clerk.open_account()
        clerk.prints("people.statement_pdf")
    with clerk.task("correct a telephone number"):
        clerk.find(li)
        clerk.choose("people.change")
        clerk.fill("people.phone", "139 2222 1111")
        clerk.press("people.save")
        clerk.is_told("people.saved")
    with clerk.task("open a further account in another currency"):
        clerk.find(li)
        clerk.fill("staff.currency", "USD")
        clerk.press("staff.open_account")
        clerk.is_told("staff.opened")
    with clerk.task("open savings from the list of products"):
        clerk.find(wang)
        clerk.field("people.deposit_product").select_option(index=1)
        clerk.press("staff.open_account")
        clerk.is_told("staff.opened")
        expect(clerk.page.get_by_role("heading", name=clerk.says("staff.interest"), exact=True)).to_be_visible()
    with clerk.task("let an account be overdrawn"):
        clerk.find(li)
        clerk.open_account()
        clerk.choose("staff.change_limit")
        clerk.fill("staff.limit", "300.00")
        clerk.press("staff.change_limit")
        clerk.is_told("staff.agreement_done")
    with clerk.task("pay the rent every month"):
        clerk.find(wang)
        clerk.open_account()
        clerk.choose("people.standing_new")
        clerk.fill("people.payee", li)
        clerk.fill("staff.amount", "1,200.00")
        clerk.fill("staff.your_name", "anna")
        clerk.press("people.standing_create")
        clerk.is_told("people.standing_created")
    with clerk.task("take a payment back"):
        clerk.find(wang)
        clerk.open_account()
        clerk.click(
            clerk.page.get_by_role("row").filter(has_text="1,200.00").get_by_role("link", name=clerk.says("staff.payment"))
        )
        clerk.choose("staff.reverse")
        clerk.press("staff.reverse_confirm")
        clerk.is_told("staff.payment_reversed")


def afternoon(clerk: Clerk, names: dict[str, str]) -> None:
    """Loans, and the end of the day."""
    with clerk.task("pay a loan out"):
        clerk.find(names["wang"])
        product = clerk.field("staff.product")
        if product.evaluate("field => field.tagName") == "SELECT":
            # The only product is chosen already.
            product.select_option(index=product.locator("option").count() - 1)
        else:
            product.fill("102")
        clerk.fill("staff.amount", "12,000.00")
        clerk.fill("staff.rate_percent", "12")
        clerk.fill("staff.periods", "12")
        clerk.press("staff.disburse")
        clerk.is_told("staff.disbursed")
    loan = clerk.page.url
    with clerk.task("take a repayment"):
        clerk.fill("staff.amount", "500.00")
        clerk.press("staff.repay")
        clerk.is_told("staff.repaid")
    with clerk.task("notice that more is paid than is owed"):
        clerk.fill("staff.amount", "15,000.00")
        clerk.press("staff.repay")
        expect(clerk.page.get_by_role("alert")).to_contain_text("11,500.00")
        clerk.choose("people.confirm_no")
        assert clerk.page.url == loan
    with clerk.task("print what is paid when"):
        clerk.prints("people.schedule_pdf")
    with clerk.task("charge a fee"):
        clerk.choose("staff.charge")
        clerk.fill("staff.amount", "20.00")
        clerk.press("staff.charge")
        clerk.is_told("staff.loan_operation_done")
    with clerk.task("forgive it"):
        clerk.choose("staff.waive")
        clerk.field("staff.kind").select_option("fee")
        clerk.fill("staff.amount", "20.00")
        clerk.press("staff.waive")
        clerk.is_told("staff.loan_operation_done")
    with clerk.task("spread the loan over more instalments"):
        clerk.choose("staff.reschedule")
        clerk.fill("staff.new_periods", "18")
        clerk.press("staff.reschedule")
        clerk.is_told("staff.loan_operation_done")
    with clerk.task("close the month"):
        clerk.choose("frame.home")
        clerk.choose("people.job_accounts")
        clerk.press("people.close_month")
        clerk.is_told("people.month_closed")
    with clerk.task("close the day"):
        clerk.choose("people.close_the_day")
        clerk.press("staff.close_day")
        clerk.is_told("staff.day_end_started")


def bank(fen: str, folder: Path) -> None:
    """Books with cash and a product, on today's date."""
    yesterday = (date.today() - timedelta(days=1)).isoformat()
    for command in [
        ["account", "open", "1", "--currency", "CNY", "--bank", "--code", "1001"],
        ["product", str(EXAMPLES / "products/consumer-loan.toml")],
        ["deposit", "product", str(EXAMPLES / "deposits/demand.toml")],
        ["day-end", "run", "--through", yesterday],
    ]:
        subprocess.run([fen, *command, "--data", folder], check=True, stdout=subprocess.DEVNULL)


def work(browser: Browser, fen: str, language: str, keeps_pictures: bool) -> None:
    """A day at a bank of its own."""
    names = {"en-US": {"wang": "Wang Wei", "li": "Anna Müller"}, "zh-CN": {"wang": "王伟", "li": "李娜"}}[language]
    with tempfile.TemporaryDirectory() as folder:
        books = Path(folder) / "books"
        bank(fen, books)
        command = [fen, "console", "--data", str(books), "--port", "0", "--json"]
        console = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        try:
            assert console.stdout
            clerk = Clerk(browser, json.loads(console.stdout.readline())["url"], language, keeps_pictures)
            try:
                morning(clerk, names)
                afternoon(clerk, names)
            except Exception:
                # What the browser shows tells more than where the script stood.
                clerk.page.screenshot(path=PICTURES / "stopped.png", full_page=True)
                print(f"stopped at {clerk.page.url}: {PICTURES / 'stopped.png'}", file=sys.stderr)
                raise
        finally:
            console.send_signal(signal.SIGINT)
            console.wait(timeout=60)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", help="the program")
    parser.add_argument("--pictures", action="store_true", help="keep pictures of every task")
    arguments, _others = parser.parse_known_args()
    chromium = shutil.which("chromium") or sys.exit("chromium is not installed: apt-get install chromium")
    PICTURES.mkdir(parents=True, exist_ok=True)
    expect.set_options(timeout=PATIENCE_MS)
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=chromium, args=QUIET)
        for language in LANGUAGES:
            work(browser, arguments.fen, language, arguments.pictures)
        browser.close()
    print("the day is done in every language")


if __name__ == "__main__":
    main()
