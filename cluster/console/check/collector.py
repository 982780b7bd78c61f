"""A collector's day and a month-end, which `day.py` runs in each language.

The expected amounts follow from the terms: 12 equal repayments of principal, and 1 % interest a month on the balance.

| borrower | disbursed | amount    | instalments due by 30 March     |
|----------|-----------|-----------|---------------------------------|
| Wang     | 15 Jan    | 12,000.00 | 1,120.00 and 1,110.00: 2,230.00 |
| Li       | 20 Feb    |  6,000.00 | 560.00                          |
| Zhao     | 2 Mar     |  6,000.00 | none; 560.00 on 2 April         |
"""

import re
import shutil
import subprocess
from pathlib import Path

from clerk import EXAMPLES, Clerk
from playwright.sync_api import Locator, expect

WANG, LI, ZHAO = "Wang Wei", "Li Na", "Zhao Lei"
PHONE = "555 0100 1234"
PRODUCT = """
id = "1"
ledger = 156
annual_rate = "12"
periods = 12
period = { unit = "month", every = 1 }
amortisation = "equal_principal"
interest_accrual = "per_period"
day_count = "30/360"
penalty_multiple = "0"
"""
# Each borrower's account, name and amount, and the day before the disbursement.
LOANS = [("1001", WANG, "12000.00", "2026-01-14"), ("1002", LI, "6000.00", "2026-02-19"), ("1003", ZHAO, "6000.00", "2026-03-01")]


def bank(fen: str, folder: Path) -> None:
    """Creates a ledger with three loans, whose business date is 30 March 2026."""
    product = folder.parent / "product.toml"
    product.write_text(PRODUCT)
    commands = [
        ["account", "open", "10", "--currency", "CNY", "--bank", "--code", "1001"],
        ["account", "open", "11", "--currency", "CNY", "--bank", "--code", "5301"],
        ["product", str(product)],
    ]
    for account, name, amount, day in LOANS:
        commands += [
            ["day-end", "run", "--through", day],
            ["account", "open", account, "--currency", "CNY"],
            ["customer", account, "--name", name, "--phone", PHONE],
            ["loan", "disburse", account, amount, "--product", "1", "--loan", f"7{account}"],
        ]
    for command in [*commands, ["day-end", "run", "--through", "2026-03-29"]]:
        subprocess.run([fen, *command, "--data", folder], check=True, stdout=subprocess.DEVNULL)
    (folder / "batches").mkdir(exist_ok=True)
    shutil.copy(EXAMPLES / "gl/small-bank.toml", folder / "batches/chart.toml")
    (folder / "batches/console.toml").write_text('[loan_products]\n1 = "Stall loan"\n')


def row(clerk: Clerk, text: str) -> Locator:
    return clerk.page.get_by_role("row").filter(has_text=text).first


def figure(clerk: Clerk, name: str) -> Locator:
    """Returns the value next to a label."""
    label = clerk.page.get_by_role("term").filter(has_text=re.compile(f"^{re.escape(clerk.message(name))}$"))
    return label.first.locator("+ dd")


def open_case(clerk: Clerk, borrower: str) -> None:
    clerk.choose("collections.title")
    clerk.click(clerk.page.get_by_role("link", name=borrower))


def promise(clerk: Clerk, day: str, amount: str) -> None:
    """Records a promise to pay the arrears, which the form suggests."""
    clerk.choose("collections.record_promise")
    clerk.fill("collections.pay_by", day)
    clerk.press("collections.record_promise")
    expect(clerk.page.get_by_role("status")).to_contain_text(amount)


def collectors_day(clerk: Clerk) -> None:
    page = clerk.page
    with clerk.task("read the work list"):
        clerk.choose("collections.title")
        borrowers = page.get_by_role("row").filter(has_text=PHONE)
        expect(borrowers).to_contain_text([WANG, LI])
        expect(borrowers).to_contain_text(["2,230.00", "560.00"])
        expect(borrowers.first).to_contain_text("Stall loan")
    with clerk.task("note a call"):
        open_case(clerk, WANG)
        clerk.fill("collections.note", "Called: the stall reopens on Monday")
        clerk.press("collections.add_note")
        expect(row(clerk, "the stall reopens")).to_contain_text("2026-03-30")
    with clerk.task("record a promise"):
        promise(clerk, "2026-03-30", "2,230.00")
    with clerk.task("take over a case"):
        clerk.choose("collections.assign")
        clerk.fill("collections.officer", "anna")
        clerk.press("collections.assign")
        expect(figure(clerk, "collections.officer")).to_have_text("anna")
    with clerk.task("remind a borrower on my list"):
        clerk.choose("collections.title")
        clerk.fill("collections.officer", "anna")
        clerk.press("staff.show")
        expect(page.get_by_role("checkbox")).to_have_count(1)
        clerk.click(page.get_by_role("checkbox", name=WANG))
        clerk.press("collections.remind_selected")
        expect(row(clerk, WANG)).to_contain_text(clerk.message("collections.reminded_on").format("2026-03-30"))
    with clerk.task("record another promise"):
        open_case(clerk, LI)
        promise(clerk, "2026-03-31", "560.00")
    with clerk.task("collect the arrears"):
        clerk.choose("collections.open_loan")
        clerk.submit("staff.repay_due")
        expect(page.get_by_role("status")).to_contain_text("560.00")
    with clerk.task("see what falls due"):
        clerk.choose("collections.title")
        expect(page.get_by_role("link", name=LI)).to_have_count(0)
        clerk.choose("collections.falling_due")
        expect(row(clerk, ZHAO)).to_contain_text(re.compile("2026-04-02.*560.00"))


def month_end(clerk: Clerk) -> None:
    page = clerk.page
    with clerk.task("post a voucher"):
        clerk.choose("reports.vouchers")
        clerk.fill("reports.narrative", "Rent for March")
        for line, (account, side) in enumerate([("Other operating expenses", "staff.debit"), ("Cash", "staff.credit")], 1):
            suggestion = page.locator(f"datalist option[value*='{account}']").get_attribute("value")
            page.get_by_label(f"{clerk.message('staff.account')} {line}").fill(str(suggestion))
            page.get_by_label(f"{clerk.message(side)} {line}").fill("300.00")
        clerk.submit("reports.post_voucher")
        expect(row(clerk, "Rent for March")).to_contain_text("Other operating expenses")
    with clerk.task("close the last days"):
        clerk.choose("staff.day_end")
        clerk.fill("staff.close_through", "2026-03-31")
        clerk.submit("staff.close_day")
        expect(figure(clerk, "staff.business_date")).to_have_text("2026-04-01")
    with clerk.task("see the broken promise"):
        clerk.choose("collections.title")
        expect(row(clerk, WANG)).to_contain_text(clerk.message("collections.promise_broken"))
    with clerk.task("see the kept promise"):
        clerk.find(LI)
        clerk.click(page.get_by_role("link", name="71002"))
        clerk.choose("collections.open_case")
        expect(row(clerk, "2026-03-31")).to_contain_text(clerk.message("collections.promise_kept"))
    with clerk.task("read the portfolio at risk"):
        clerk.choose("reports.portfolio_reports")
        clerk.field("staff.as_of").select_option("2026-03-31")
        clerk.field("reports.group_by").select_option(label=clerk.message("staff.product"))
        clerk.press("staff.show")
        # Wang's 12,000.00 of 23,500.00 is more than 30 days past due.
        expect(row(clerk, "Stall loan")).to_contain_text(re.compile("23,500.00.*51.06 %"))
    with clerk.task("read the dashboard"):
        clerk.choose("reports.dashboard")
        expect(figure(clerk, "reports.par_30")).to_contain_text("51.06 %")
    with clerk.task("read the financial statements"):
        clerk.choose("reports.income_statement")
        expect(row(clerk, "Other operating expenses")).to_contain_text("300.00")
        profit = figure(clerk, "reports.profit").inner_text()
        clerk.choose("reports.balance_sheet")
        expect(row(clerk, "Loans and advances to customers")).to_contain_text("23,500.00")
        expect(row(clerk, clerk.message("reports.unclosed_result"))).to_contain_text(profit)
    with clerk.task("find the voucher in the journal"):
        clerk.choose("reports.journal")
        clerk.fill("staff.day", "2026-03-30")
        clerk.press("staff.show")
        expect(row(clerk, "Other operating expenses")).to_contain_text("300.00")
    with clerk.task("close March"):
        clerk.choose("frame.home")
        clerk.choose("people.job_accounts")
        clerk.submit("people.close_month")
        expect(page.get_by_role("status").first).to_contain_text("2026-03-31")
