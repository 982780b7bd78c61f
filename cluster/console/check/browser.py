#!/usr/bin/env python3
"""Tests the console in a real browser, on the cluster that `fen demo --keep` leaves running.

    cargo xtask browser

Logs in with the demo's link and runs a teller's tasks, also with only the keyboard and without JavaScript, and kills a
shard's leader. It opens every page in both languages at three widths, and checks accessibility with axe-core.

--short opens only the teller's pages. --pictures saves a screenshot of each page at each width and in dark mode in
target/screenshots. --docs regenerates the screenshots of docs/console.md. Requires Debian's `chromium` package. The
browser can reach only loopback.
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
SCREENSHOTS = Path("target/screenshots")
DOCS = Path("docs/console")
# The pages whose screenshots appear in the manual.
MANUAL_PAGES = ("loan", "dashboard", "collections")
# A loan of the sample bank whose borrower has stopped paying.
OVERDUE_LOAN = 7_000_087
# A vendor of the sample bank, and their secured loan that is repaid from takings.
VENDOR, TAKINGS_LOAN = 1311, 7_000_311
# The maximum number of clicks from the demo's link to the new loan in the portfolio.
CLICKS_MAX = 7
# The maximum number of Tab presses to reach an element.
TABS_MAX = 120
# The timeout of every step. It is generous, because the machine may be busy.
TIMEOUT_MS = 60_000
# The interval at which a page refreshes its live data.
REFRESH_MS = 3_000
# Chromium flags that block all network access except loopback.
OFFLINE_FLAGS = [
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-quic",
    "--disable-sync",
    "--no-first-run",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
]


@contextmanager
def step(name: str) -> Iterator[None]:
    """Runs one step of the test and prints its duration."""
    started = time.monotonic()
    yield
    print(f"  {name} ({time.monotonic() - started:.0f} s)", flush=True)


class Nodes:
    """The demo's cluster, which stops when this program exits."""

    def __init__(self, fen: str):
        self.demo = subprocess.Popen([fen, "demo", "--keep"], stdout=subprocess.PIPE, text=True)
        assert self.demo.stdout
        for line in self.demo.stdout:
            found = re.search(r"http://\S+/console/login/\S+", line)
            if found:
                self.link = found.group(0)
                return
        sys.exit("fen demo --keep ended without a link")

    def kill(self, node: str) -> None:
        """Kills a node's process, if it is running. The demo restarts it."""
        children = Path(f"/proc/{self.demo.pid}/task").glob("*/children")
        for process in " ".join(path.read_text() for path in children).split():
            command_line = Path(f"/proc/{process}/cmdline").read_text().split("\0")
            if any(word.endswith(f"node-{node}.toml") for word in command_line):
                os.kill(int(process), signal.SIGKILL)

    def stop(self) -> None:
        self.demo.send_signal(signal.SIGINT)
        self.demo.wait(timeout=60)


class Session:
    """A browser page that records errors and counts clicks."""

    def __init__(self, browser: Browser, arguments: argparse.Namespace, home: str):
        self.browser, self.arguments, self.home = browser, arguments, home
        self.page: Page = browser.new_context().new_page()
        self.page.set_default_timeout(TIMEOUT_MS)
        self.page.set_default_navigation_timeout(TIMEOUT_MS)
        self.errors: list[str] = []
        self.clicks = 0
        self.page.on("console", lambda entry: self.record_error(entry.text) if entry.type == "error" else None)
        self.page.on("pageerror", lambda error: self.record_error(str(error)))
        self.page.on("request", lambda request: self.check_origin(request.url))

    def record_error(self, message: str) -> None:
        # A deliberately killed node causes network errors in the browser's log.
        if "net::ERR" not in message and "status of 5" not in message:
            self.errors.append(f"{self.page.url}: {message}")

    def check_origin(self, url: str) -> None:
        if not url.startswith(self.home):
            self.record_error(f"loads {url}")

    def open(self, address: str) -> None:
        self.page.goto(self.home + address)
        self.reload_on_timeout()

    def reload_on_timeout(self) -> None:
        """Reloads the page if a node timed out, which can happen on a busy machine."""
        for _attempt in range(5):
            if not self.page.get_by_text("Reload the page in a moment").count():
                return
            self.page.reload()

    def click(self, element: Locator) -> None:
        self.clicks += 1
        element.click()

    def check_layout(self, name: str) -> None:
        """Checks the page's layout at all widths, and takes screenshots."""
        for width_name, width in WIDTHS.items():
            self.page.set_viewport_size({"width": width, "height": 900})
            if self.page.evaluate("document.documentElement.scrollWidth > document.documentElement.clientWidth"):
                self.record_error(f"overflows at {width_name} width")
            if self.arguments.pictures:
                self.page.screenshot(path=SCREENSHOTS / f"{name}-{width_name}.png", full_page=True)

    def check_page(self, name: str) -> None:
        """Checks the page's layout and its accessibility, and takes screenshots."""
        self.check_layout(name)
        if self.arguments.pictures:
            self.page.emulate_media(color_scheme="dark")
            self.page.screenshot(path=SCREENSHOTS / f"{name}-dark.png", full_page=True)
            self.page.emulate_media(color_scheme="light")
        if self.arguments.docs and name in MANUAL_PAGES:
            self.save_for_manual(DOCS / f"{name}.png")
        for violation in Axe().run(self.page).response["violations"]:
            where = ", ".join(str(node["target"]) for node in violation["nodes"][:3])
            self.record_error(f"{violation['id']}: {violation['help']} ({where})")

    def save_for_manual(self, path: Path) -> None:
        """Saves a small screenshot for the manual."""
        self.page.set_viewport_size({"width": 1280, "height": 860})
        self.page.screenshot(path=path)
        Image.open(path).convert("RGB").save(path, optimize=True)
        self.page.set_viewport_size({"width": WIDTHS["desk"], "height": 900})

    def confirm_review(self) -> None:
        self.click(self.page.get_by_role("button", name="Yes, continue"))

    def expect_confirmation(self) -> None:
        """Waits for the page's confirmation message."""
        expect(self.page.get_by_role("status").first).to_be_visible(timeout=TIMEOUT_MS)
        self.reload_on_timeout()

    def tab_to(self, selector: str) -> None:
        """Presses Tab until an element that matches the selector has the focus."""
        for _step in range(TABS_MAX):
            self.page.keyboard.press("Tab")
            if self.page.evaluate("kind => document.activeElement.matches(kind)", selector):
                return
        raise AssertionError(f"{self.page.url}: cannot reach {selector} with the Tab key")


def open_form(page: Page, name: str) -> None:
    """Expands the form with this name."""
    page.locator("summary", has_text=re.compile(f"^{name}$")).click()


def disburse(session: Session, amount: str) -> None:
    """Disburses a loan from the borrower's page."""
    form = session.page.locator("form[action$='/loans']")
    product = form.locator("[name=product]")
    if product.evaluate("field => field.tagName") == "SELECT":
        product.select_option("1")
    else:
        # The product list did not load in time, so type the id.
        product.fill("1")
    form.locator("[name=amount]").fill(amount)
    session.click(form.get_by_role("button"))
    session.confirm_review()
    session.expect_confirmation()


def check_disbursement(session: Session, link: str) -> None:
    """Disburses a loan and finds it in the portfolio, navigating as a new user would."""
    page = session.page
    session.clicks = 1
    page.goto(link)
    page.wait_for_url("**/console/")
    page.get_by_role("searchbox").fill("1003")
    session.click(page.get_by_role("button", name="Search"))
    disburse(session, "1,500.00")
    loan = page.url
    # Reloading must not disburse the loan again.
    page.reload()
    session.click(page.get_by_role("link", name="Portfolio", exact=True))
    paid = page.locator(f"a[href='{loan.removeprefix(session.home)}']")
    expect(paid).to_have_count(1, timeout=TIMEOUT_MS)
    session.click(paid)
    page.wait_for_url(loan)
    assert session.clicks <= CLICKS_MAX, f"{session.clicks} clicks"
    session.check_page("new-loan")


def check_hold_and_payment(session: Session) -> None:
    """Places a hold on an account and pays from it. A double click must pay only once."""
    page = session.page
    session.open("/console/customers/1003")
    session.check_page("customer")
    page.locator("main table a[href^='/console/accounts/']").first.click()
    open_form(page, "Place a hold")
    hold = page.locator("form[action$='/hold']")
    hold.locator("[name=amount]").fill("10.00")
    hold.get_by_role("button").click()
    session.expect_confirmation()
    expect(page.get_by_role("heading", name="Holds", exact=True)).to_be_visible(timeout=TIMEOUT_MS)
    open_form(page, "Pay")
    pay = page.locator("form[action$='/pay']")
    pay.locator("[name=to]").fill("1004/1")
    pay.locator("[name=amount]").fill("1.25")
    session.check_page("account")
    pay.get_by_role("button").click()
    page.wait_for_url("**/pay")
    session.check_page("review")
    page.get_by_role("button", name="Yes, continue").dblclick(no_wait_after=True)
    page.wait_for_url("**/console/transfers/*")
    session.expect_confirmation()
    session.check_page("payment")


def check_payment_file(session: Session) -> None:
    """Uploads and submits a payment file, then finds its payment by the remittance text."""
    page = session.page
    payer, payee = (customer << 64 | 1 for customer in (1003, 1004))
    accounts = f'"debit_account":"{payer}","credit_account":"{payee}"'
    item = f'{{"id":"E1","act":"transfer",{accounts},"amount":"2.00","currency":"CNY"'
    file = f'{{"message_id":"RENT-1","initiator":"Clerk"}}\n{item},"remittance":"Rent <script>alert(1)</script>"}}\n'
    session.open("/console/files")
    page.locator("input[type=file]").set_input_files({"name": "rent.ndjson", "mimeType": "text/plain", "buffer": file.encode()})
    page.get_by_role("button", name="Check the file").click()
    expect(page.get_by_text("RENT-1").first).to_be_visible(timeout=TIMEOUT_MS)
    session.check_page("payment-file-check")
    name = page.locator("[name=by]")
    if name.count():
        name.fill("anna")
    page.get_by_role("button", name="Submit").click()
    session.expect_confirmation()
    # The page updates without a reload.
    expect(page.locator("#file dd").first).to_have_text("Done", timeout=TIMEOUT_MS)
    session.check_page("payment-file")
    session.open("/console/search?q=rent+script")
    assert page.get_by_text("<script>").count(), "the remittance text must be found and escaped"
    session.check_page("search")


def check_keyboard_only(session: Session) -> None:
    """Pays with the keyboard alone."""
    page, keys = session.page, session.page.keyboard
    session.open("/console/")
    session.tab_to("input[type=search]")
    keys.type("1005")
    keys.press("Enter")
    page.wait_for_url("**/console/customers/1005")
    session.tab_to("main a[href^='/console/accounts/']")
    keys.press("Enter")
    page.wait_for_url("**/console/accounts/*")
    session.tab_to("summary")
    keys.press("Enter")
    session.tab_to("[name=to]")
    keys.type("1004/1")
    session.tab_to("[name=amount]")
    keys.type("3.00")
    keys.press("Enter")
    page.wait_for_url("**/pay")
    session.tab_to("main button")
    keys.press("Enter")
    page.wait_for_url("**/console/transfers/*")
    session.expect_confirmation()


def check_without_javascript(session: Session) -> None:
    """Repays a loan on a phone with JavaScript disabled."""
    state = session.page.context.storage_state()
    phone = {"width": WIDTHS["phone"], "height": 700}
    context = session.browser.new_context(storage_state=state, java_script_enabled=False, viewport=phone)  # type: ignore[arg-type]
    page = context.new_page()
    page.set_default_timeout(TIMEOUT_MS)
    page.goto(session.home + "/console/")
    page.get_by_role("link", name="Menu").click()
    page.get_by_role("link", name="Customers", exact=True).click()
    page.locator("main input[type=search]").fill("1008")
    page.locator("main").get_by_role("button", name="Search").click()
    page.locator("main a[href^='/console/loans/']").first.click()
    form = page.locator("form[action$='/repay']")
    form.locator("[name=amount]").fill("5.00")
    form.get_by_role("button", name="Repay", exact=True).click()
    page.get_by_role("button", name="Yes, continue").click()
    expect(page.get_by_role("status")).to_contain_text("Repaid 5.00", timeout=TIMEOUT_MS)
    context.close()


def upload_migration_report(session: Session) -> str:
    """Uploads a report of differences, and returns the address of its page."""
    row = f"2,{OVERDUE_LOAN},overdue_interest,120.00,118.36,another rate or day count"
    report = f"line,loan,figure,stated,calculated,cause\n{row}\n".encode()
    session.open("/console/migration")
    session.page.locator("input[type=file]").set_input_files({"name": "report.csv", "mimeType": "text/csv", "buffer": report})
    session.page.get_by_role("button", name="Show").click()
    session.page.wait_for_url("**/migration?report=*")
    return session.page.url.removeprefix(session.home)


def check_every_page(session: Session) -> None:
    links = session.page.locator("nav#menu li a")
    pages = [(str(links.nth(at).text_content()), links.nth(at).get_attribute("href")) for at in range(links.count())]
    pages.append(("Schedule", "/console/schedule"))
    pages.append(("Product", "/console/products/1"))
    pages.append(("Accounts of a kind", "/console/trial-balance/156/1"))
    pages.append(("Loan", f"/console/loans/{OVERDUE_LOAN}"))
    pages.append(("Collection case", f"/console/collections/{OVERDUE_LOAN}"))
    pages.append(("Payoff quote", f"/console/loans/{OVERDUE_LOAN}/quote"))
    pages.append(("Takings loan", f"/console/loans/{TAKINGS_LOAN}"))
    pages.append(("Security", f"/console/loans/{TAKINGS_LOAN}/security"))
    pages.append(("Collateral", f"/console/accounts/{VENDOR << 64 | 1}/security"))
    pages.append(("Vendor", f"/console/customers/{VENDOR}"))
    pages.append(("Falling due", "/console/collections?view=due"))
    pages.append(("Roll rates", "/console/reports?report=roll-rates"))
    pages.append(("Vintages", "/console/reports?report=vintages"))
    pages.append(("Nothing found", "/console/search?q=nobody"))
    pages.append(("Account", f"/console/accounts/{1003 << 64 | 1}"))
    pages.append(("Differences", upload_migration_report(session)))
    # English comes last, because the later steps expect it.
    for language in ("zh-Hans", "en"):
        session.open(f"/console/login/in/{language}")
        for name, address in pages:
            session.open(str(address))
            expect(session.page.locator("[data-live=soon]")).to_have_count(0, timeout=TIMEOUT_MS)
            check = session.check_page if language == "en" else session.check_layout
            check(re.sub(r"\W+", "-", name.lower()) + ("" if language == "en" else "-zh"))


def check_stale_page(session: Session) -> None:
    """Cuts the browser off from the node. The overview must stop saying that all is well, until it is reachable again."""
    page = session.page
    session.open("/console/cluster")
    healthy = page.get_by_text("payments are being processed")
    expect(healthy).to_be_visible(timeout=TIMEOUT_MS)
    page.context.set_offline(True)
    expect(page.locator("#stale")).to_be_visible(timeout=TIMEOUT_MS)
    expect(healthy).to_be_hidden()
    if session.arguments.pictures:
        page.screenshot(path=SCREENSHOTS / "stale.png")
    page.context.set_offline(False)
    expect(page.locator("#stale")).to_be_hidden(timeout=TIMEOUT_MS)


def leader_to_kill(session: Session) -> str:
    """Returns the leader of shard 1, after moving leadership away from the node that serves the browser."""
    page = session.page
    for _attempt in range(100):
        session.open("/console/nodes")
        leader = re.search(r"shard 1\s+Node (\d+)", page.locator("#nodes").inner_text())
        if leader and leader.group(1) != "1":
            return leader.group(1)
        if leader:
            open_form(page, "Transfer leadership")
            form = page.locator("form[action='/console/nodes/transfer']")
            form.locator("select[name=group]").select_option("1")
            form.locator("select[name=to]").select_option("2")
            form.get_by_role("button").click()
            session.expect_confirmation()
        time.sleep(0.2)
    raise AssertionError("cannot move leadership away from node 1")


def check_leader_failure(session: Session, nodes: Nodes) -> None:
    """Kills a shard's leader. The console must report it, and disbursements must still succeed."""
    page = session.page
    leader = leader_to_kill(session)
    session.open("/console/cluster")
    warning = page.get_by_text(f"node {leader} is not responding").first
    # The page updates without a reload, but the demo may restart the node before it does.
    while not warning.is_visible():
        nodes.kill(leader)
        with suppress(AssertionError):
            expect(warning).to_be_visible(timeout=2 * REFRESH_MS)
    if session.arguments.pictures:
        session.check_page("a-node-is-lost")
    session.open("/console/customers/1003")
    disburse(session, "200.00")
    session.open("/console/cluster")
    # The page says this only if the cluster has no problem. It omits "Healthy" if other programs are filling the disk.
    expect(page.get_by_text("payments are being processed")).to_be_visible(timeout=2 * TIMEOUT_MS)


def run_steps(session: Session, nodes: Nodes) -> None:
    """Runs all steps."""
    with step("disburse a loan and find it in the portfolio"):
        check_disbursement(session, nodes.link)
    with step("place a hold and make a payment"):
        check_hold_and_payment(session)
    with step("submit a payment file and search for its remittance text"):
        check_payment_file(session)
    with step("pay with only the keyboard"):
        check_keyboard_only(session)
    with step("repay a loan without JavaScript"):
        check_without_javascript(session)
    if not session.arguments.short:
        with step("check every page"):
            check_every_page(session)
    with step("see that a page is stale"):
        check_stale_page(session)
    with step("kill a leader, see it reported, and disburse a loan"):
        check_leader_failure(session, nodes)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("fen", help="the path of fen")
    parser.add_argument("--short", action="store_true", help="open only the teller's pages")
    parser.add_argument("--pictures", action="store_true", help="save a screenshot of every page")
    parser.add_argument("--docs", action="store_true", help="regenerate the screenshots of the manual")
    arguments = parser.parse_args()
    chromium = shutil.which("chromium") or sys.exit("chromium is not installed: apt-get install chromium")
    SCREENSHOTS.mkdir(parents=True, exist_ok=True)
    DOCS.mkdir(parents=True, exist_ok=True)
    with step("start fen demo --keep"):
        nodes = Nodes(arguments.fen)
    try:
        with sync_playwright() as playwright:
            browser = playwright.chromium.launch(executable_path=chromium, args=OFFLINE_FLAGS)
            session = Session(browser, arguments, nodes.link.split("/console/")[0])
            try:
                run_steps(session, nodes)
            except Exception:
                # A screenshot helps more than the traceback.
                session.page.screenshot(path=SCREENSHOTS / "stopped.png", full_page=True)
                print(f"stopped at {session.page.url}: {SCREENSHOTS / 'stopped.png'}", file=sys.stderr)
                print(*session.errors, sep="\n", file=sys.stderr)
                raise
            browser.close()
    finally:
        nodes.stop()
    if session.errors:
        sys.exit("\n".join(["page errors:", *session.errors]))
    print("all browser checks passed")


if __name__ == "__main__":
    main()
