#!/usr/bin/env python3
"""An operator's and a clerk's day in a real browser, on the cluster that `fen demo --keep` leaves running.

    cargo xtask browser

Follows the link that the demo prints, pays a loan out and finds it in the portfolio; works through a clerk's day, also with the
keyboard alone and without JavaScript; kills a shard's leader meanwhile; opens every page at the widths of a phone, a tablet and a
desk, and has axe-core look for what keeps people out. With --short it opens the pages of the clerk's day only. With --pictures it
keeps a picture of each page at each width, and in the dark, in target/screenshots; with --docs it makes those of docs/console.md
anew. Needs Debian's package `chromium`. The browser reaches this machine's own loopback and nothing else.
"""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from axe_playwright_python.sync_playwright import Axe
from PIL import Image
from playwright.sync_api import Browser, Locator, Page, expect, sync_playwright

WIDTHS = {"phone": 360, "tablet": 820, "desk": 1360}
PICTURES = Path("target/screenshots")
DOCS = Path("docs/console")
# What is shown in the documents.
SHOWN = ("loan", "portfolio")
# Most clicks from the demo's link to the new loan in the portfolio.
CLICKS_MAX = 6
# Most steps by the key Tab to whatever a page offers.
TABS_MAX = 120
# How long anything may take: others may use the machine, too.
PATIENCE_MS = 60_000
# How often a page takes its live figures anew.
LIVE_MS = 3_000
# Nothing is asked of the network beyond this machine.
QUIET = [
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-quic",
    "--disable-sync",
    "--no-first-run",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
]


@contextmanager
def part(name: str) -> Iterator[None]:
    """A part of the day, and how long it took."""
    begun = time.monotonic()
    yield
    print(f"  {name} ({time.monotonic() - begun:.0f} s)", flush=True)


class Nodes:
    """The tour's cluster, which ends with this program."""

    def __init__(self, fen: str):
        self.tour = subprocess.Popen([fen, "demo", "--keep"], stdout=subprocess.PIPE, text=True)
        assert self.tour.stdout
        for line in self.tour.stdout:
            found = re.search(r"http://\S+/console/login/\S+", line)
            if found:
                self.link = found.group(0)
                return
        sys.exit("fen demo --keep ended without a link")

    def kill(self, node: str) -> None:
        """Kills the process of a node, unless it is away; the tour starts it again."""
        children = Path(f"/proc/{self.tour.pid}/task").glob("*/children")
        for process in " ".join(path.read_text() for path in children).split():
            words = Path(f"/proc/{process}/cmdline").read_text().split("\0")
            if any(word.endswith(f"node-{node}.toml") for word in words):
                os.kill(int(process), signal.SIGKILL)

    def stop(self) -> None:
        self.tour.send_signal(signal.SIGINT)
        self.tour.wait(timeout=60)


class Visit:
    """A page of the browser that notes what goes wrong in it, and counts clicks."""

    def __init__(self, browser: Browser, arguments: argparse.Namespace, home: str):
        self.browser, self.arguments, self.home = browser, arguments, home
        self.page: Page = browser.new_context().new_page()
        self.page.set_default_timeout(PATIENCE_MS)
        self.page.set_default_navigation_timeout(PATIENCE_MS)
        self.faults: list[str] = []
        self.clicks = 0
        self.page.on("console", lambda said: self.note(said.text) if said.type == "error" else None)
        self.page.on("pageerror", lambda error: self.note(str(error)))
        self.page.on("request", lambda request: self.leaves(request.url))

    def note(self, fault: str) -> None:
        # A node that is away on purpose says so in the browser's log, too.
        if "net::ERR" not in fault and "status of 5" not in fault:
            self.faults.append(f"{self.page.url}: {fault}")

    def leaves(self, url: str) -> None:
        if not url.startswith(self.home):
            self.note(f"loads {url}")

    def open(self, address: str) -> None:
        self.page.goto(self.home + address)
        self.ask_again()

    def ask_again(self) -> None:
        """Where others have all of the machine, a node may not answer in time: its page says to load it again."""
        for _attempt in range(5):
            if not self.page.get_by_text("Reload the page in a moment").count():
                return
            self.page.reload()

    def click(self, what: Locator) -> None:
        self.clicks += 1
        what.click()

    def look(self, name: str) -> None:
        """Holds the page against all widths, lets others judge it, and takes its pictures."""
        for width_name, width in WIDTHS.items():
            self.page.set_viewport_size({"width": width, "height": 900})
            if self.page.evaluate("document.documentElement.scrollWidth > document.documentElement.clientWidth"):
                self.note(f"is wider than a {width_name}")
            if self.arguments.pictures:
                self.page.screenshot(path=PICTURES / f"{name}-{width_name}.png", full_page=True)
        if self.arguments.pictures:
            self.page.emulate_media(color_scheme="dark")
            self.page.screenshot(path=PICTURES / f"{name}-dark.png", full_page=True)
            self.page.emulate_media(color_scheme="light")
        if self.arguments.docs and name in SHOWN:
            self.picture(DOCS / f"{name}.png")
        for violation in Axe().run(self.page).response["violations"]:
            where = ", ".join(str(node["target"]) for node in violation["nodes"][:3])
            self.note(f"{violation['id']}: {violation['help']} ({where})")

    def picture(self, path: Path) -> None:
        """A small one, for the documents."""
        self.page.set_viewport_size({"width": 1200, "height": 760})
        self.page.screenshot(path=path)
        Image.open(path).convert("RGB").quantize(64).save(path, optimize=True)
        self.page.set_viewport_size({"width": WIDTHS["desk"], "height": 900})

    def is_told(self) -> None:
        """The page says what was done."""
        expect(self.page.get_by_role("status").first).to_be_visible(timeout=PATIENCE_MS)
        self.ask_again()

    def tab_to(self, selector: str) -> None:
        """Goes by the keyboard alone to the next thing of this kind."""
        for _step in range(TABS_MAX):
            self.page.keyboard.press("Tab")
            if self.page.evaluate("kind => document.activeElement.matches(kind)", selector):
                return
        raise AssertionError(f"{self.page.url}: no key leads to {selector}")


def open_form(page: Page, name: str) -> None:
    """Opens one of the forms that a page offers by their names."""
    page.locator("summary", has_text=re.compile(f"^{name}$")).click()


def pay_out(visit: Visit, amount: str) -> None:
    """Pays a loan out, from the page of its borrower."""
    form = visit.page.locator("form[action$='/loans']")
    product = form.locator("[name=product]")
    if not product.input_value():
        # The list of products was not there in time: it is typed.
        product.fill("1")
    form.locator("[name=amount]").fill(amount)
    visit.click(form.get_by_role("button"))
    visit.is_told()


def loan_is_paid_out(visit: Visit, link: str) -> None:
    """From the demo's link to the new loan in the portfolio, as a clerk goes who has never been there."""
    page = visit.page
    visit.clicks = 1
    page.goto(link)
    page.wait_for_url("**/console/")
    page.get_by_role("searchbox").fill("1003")
    visit.click(page.get_by_role("button", name="Search"))
    pay_out(visit, "1,500.00")
    loan = page.url
    # Loaded again, it is not paid out again.
    page.reload()
    visit.click(page.get_by_role("link", name="Portfolio", exact=True))
    paid = page.locator(f"a[href='{loan.removeprefix(visit.home)}']")
    expect(paid).to_have_count(1, timeout=PATIENCE_MS)
    visit.click(paid)
    page.wait_for_url(loan)
    assert visit.clicks <= CLICKS_MAX, f"{visit.clicks} clicks"
    visit.look("loan")


def account_is_used(visit: Visit) -> None:
    """Holds money on an account, and pays from it; sent twice, it is paid once."""
    page = visit.page
    visit.open("/console/customers/1003")
    visit.look("customer")
    page.locator("main table a[href^='/console/accounts/']").first.click()
    open_form(page, "Place a hold")
    hold = page.locator("form[action$='/hold']")
    hold.locator("[name=amount]").fill("10.00")
    hold.get_by_role("button").click()
    visit.is_told()
    expect(page.get_by_role("heading", name="Holds", exact=True)).to_be_visible(timeout=PATIENCE_MS)
    open_form(page, "Pay")
    pay = page.locator("form[action$='/pay']")
    pay.locator("[name=to]").fill("1004/1")
    pay.locator("[name=amount]").fill("1.25")
    visit.look("account")
    pay.get_by_role("button").click()
    # Who was never paid before is asked about.
    page.get_by_role("button", name="Yes, continue").dblclick(no_wait_after=True)
    page.wait_for_url("**/console/transfers/*")
    visit.is_told()
    visit.look("payment")


def file_is_submitted(visit: Visit) -> None:
    """Drops a payment file, submits it, and finds its payment by what the payer wrote."""
    page = visit.page
    payer, payee = (customer << 64 | 1 for customer in (1003, 1004))
    accounts = f'"debit_account":"{payer}","credit_account":"{payee}"'
    item = f'{{"id":"E1","act":"transfer",{accounts},"amount":"2.00","currency":"CNY"'
    file = f'{{"message_id":"RENT-1","initiator":"Clerk"}}\n{item},"remittance":"Rent <script>alert(1)</script>"}}\n'
    visit.open("/console/files")
    page.locator("input[type=file]").set_input_files({"name": "rent.ndjson", "mimeType": "text/plain", "buffer": file.encode()})
    page.get_by_role("button", name="Check the file").click()
    expect(page.get_by_text("RENT-1").first).to_be_visible(timeout=PATIENCE_MS)
    visit.look("payment-file-check")
    name = page.locator("[name=by]")
    if name.count():
        name.fill("anna")
    page.get_by_role("button", name="Submit").click()
    visit.is_told()
    # Live figures tell it without a reload.
    expect(page.locator("#file dd").first).to_have_text("Done", timeout=PATIENCE_MS)
    visit.look("payment-file")
    visit.open("/console/search?q=rent+script")
    assert page.get_by_text("<script>").count(), "what a payer wrote is found, and stays text"
    visit.look("search")


def keys_are_enough(visit: Visit) -> None:
    """Pays with the keyboard alone."""
    page, keys = visit.page, visit.page.keyboard
    visit.open("/console/")
    visit.tab_to("input[type=search]")
    keys.type("1005")
    keys.press("Enter")
    page.wait_for_url("**/console/customers/1005")
    visit.tab_to("main a[href^='/console/accounts/']")
    keys.press("Enter")
    page.wait_for_url("**/console/accounts/*")
    visit.tab_to("summary")
    keys.press("Enter")
    visit.tab_to("[name=to]")
    keys.type("1004/1")
    visit.tab_to("[name=amount]")
    keys.type("3.00")
    keys.press("Enter")
    page.wait_for_url("**/pay")
    visit.tab_to("main button")
    keys.press("Enter")
    page.wait_for_url("**/console/transfers/*")
    visit.is_told()


def scripts_are_not_needed(visit: Visit) -> None:
    """Repays a loan on a phone whose browser runs no scripts."""
    state = visit.page.context.storage_state()
    phone = {"width": WIDTHS["phone"], "height": 700}
    context = visit.browser.new_context(storage_state=state, java_script_enabled=False, viewport=phone)  # type: ignore[arg-type]
    page = context.new_page()
    page.set_default_timeout(PATIENCE_MS)
    page.goto(visit.home + "/console/")
    page.get_by_role("link", name="Menu").click()
    page.get_by_role("link", name="Customers", exact=True).click()
    page.locator("main input[type=search]").fill("1006")
    page.locator("main").get_by_role("button", name="Search").click()
    page.locator("main a[href^='/console/loans/']").first.click()
    form = page.locator("form[action$='/repay']")
    form.locator("[name=amount]").fill("5.00")
    form.get_by_role("button", name="Repay", exact=True).click()
    expect(page.get_by_role("status")).to_contain_text("Repaid 5.00", timeout=PATIENCE_MS)
    context.close()


def every_page(visit: Visit) -> None:
    links = visit.page.locator("nav#menu li a")
    pages = [(str(links.nth(at).text_content()), links.nth(at).get_attribute("href")) for at in range(links.count())]
    pages.append(("Schedule", "/console/schedule"))
    pages.append(("Product", "/console/products/1"))
    pages.append(("Accounts of a kind", "/console/trial-balance/156/1"))
    pages.append(("Nothing found", "/console/search?q=nobody"))
    for name, address in pages:
        visit.open(str(address))
        expect(visit.page.locator("[data-live=soon]")).to_have_count(0, timeout=PATIENCE_MS)
        visit.look(re.sub(r"\W+", "-", name.lower()))


def leader_to_kill(visit: Visit) -> str:
    """The node that leads shard 1: another than the browser's own, which stays, so that it has somebody to ask."""
    page = visit.page
    for _attempt in range(100):
        visit.open("/console/nodes")
        leader = re.search(r"shard 1\s+Node (\d+)", page.locator("#nodes").inner_text())
        if leader and leader.group(1) != "1":
            return leader.group(1)
        if leader:
            open_form(page, "Transfer leadership")
            form = page.locator("form[action='/console/nodes/transfer']")
            form.locator("select[name=group]").select_option("1")
            form.locator("select[name=to]").select_option("2")
            form.get_by_role("button").click()
            visit.is_told()
        time.sleep(0.2)
    raise AssertionError("node 1 keeps leading")


def leader_is_lost(visit: Visit, nodes: Nodes) -> None:
    """All is well; a shard's leader is killed; the console says so first, and loans are paid out all the same."""
    page = visit.page
    leader = leader_to_kill(visit)
    visit.open("/console/cluster")
    told = page.get_by_text(f"node {leader} is not responding").first
    # Live figures tell it without a reload; the tour may start the node again before they do.
    while not told.is_visible():
        nodes.kill(leader)
        with suppress(AssertionError):
            expect(told).to_be_visible(timeout=2 * LIVE_MS)
    if visit.arguments.pictures:
        visit.look("a-node-is-lost")
    visit.open("/console/customers/1003")
    pay_out(visit, "200.00")
    visit.open("/console/cluster")
    expect(page.get_by_text("Healthy: every shard can commit")).to_be_visible(timeout=2 * PATIENCE_MS)


def live(visit: Visit, nodes: Nodes) -> None:
    """All of the day."""
    with part("a loan is paid out and found in the portfolio"):
        loan_is_paid_out(visit, nodes.link)
    with part("money is held, a payment made"):
        account_is_used(visit)
    with part("a payment file is submitted, and found by what its payer wrote"):
        file_is_submitted(visit)
    with part("a payment is made with the keyboard alone"):
        keys_are_enough(visit)
    with part("a loan is repaid without scripts"):
        scripts_are_not_needed(visit)
    if not visit.arguments.short:
        with part("every page"):
            every_page(visit)
    with part("a leader is killed, which is told, and a loan is paid out meanwhile"):
        leader_is_lost(visit, nodes)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", help="the program")
    parser.add_argument("--short", action="store_true", help="open the pages of the clerk's day only")
    parser.add_argument("--pictures", action="store_true", help="keep a picture of every page")
    parser.add_argument("--docs", action="store_true", help="make the pictures of the documents anew")
    arguments = parser.parse_args()
    chromium = shutil.which("chromium") or sys.exit("chromium is not installed: apt-get install chromium")
    PICTURES.mkdir(parents=True, exist_ok=True)
    DOCS.mkdir(parents=True, exist_ok=True)
    with part("fen demo --keep prints a link"):
        nodes = Nodes(arguments.fen)
    try:
        with sync_playwright() as playwright:
            browser = playwright.chromium.launch(executable_path=chromium, args=QUIET)
            visit = Visit(browser, arguments, nodes.link.split("/console/")[0])
            try:
                live(visit, nodes)
            except Exception:
                # What the browser shows tells more than where the script stood.
                visit.page.screenshot(path=PICTURES / "stopped.png", full_page=True)
                print(f"stopped at {visit.page.url}: {PICTURES / 'stopped.png'}", file=sys.stderr)
                raise
            browser.close()
    finally:
        nodes.stop()
    if visit.faults:
        sys.exit("\n".join(["the pages have faults:", *visit.faults]))
    print("all is well")


if __name__ == "__main__":
    main()
