"""A user of the console who finds every element by its visible text, which comes from the message catalogue."""

import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from playwright.sync_api import Browser, Locator, expect

LOCALES = Path(__file__).parents[3] / "ledger/api/messages/locales"
EXAMPLES = Path(__file__).parents[3] / "ops/examples"
SCREENSHOTS = Path("target/screenshots")
CLICKS_MAX = 5
TIMEOUT_MS = 60_000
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
    """A member of staff who uses the console in one language."""

    def __init__(self, browser: Browser, link: str, language: str, saves_screenshots: bool):
        self.messages, self.language, self.saves_screenshots = load_messages(LANGUAGES[language]), language, saves_screenshots
        self.page = browser.new_context(locale=language).new_page()
        self.page.set_default_timeout(TIMEOUT_MS)
        self.page.goto(link)
        self.page.wait_for_url(lambda url: "/console/login" not in url)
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

    def submit(self, name: str) -> None:
        """Presses a form's button and confirms its review."""
        self.press(name)
        self.press("people.confirm_yes")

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
