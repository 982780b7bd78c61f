//! A small bank's December: the journal matches the trial balance, the year-end close is idempotent, and the
//! closed year's income statement does not change.

use crate::bank::{
    CAPITAL, CASH, CUSTOMER, FEES, STAFF, books, chart, close_days, day, execute_ok, pay, year,
};
use fen_accounting::statements::{build_balance_sheets, chart_totals, drill_down, income_statement_totals};
use fen_accounting::{Chart, DebitsAndCredits, PostingSide, close, journal};
use fen_book::Amount;
use fen_connection::Connection;
use fen_ledger::{Ledger, Total};
use serde_json::json;

/// Builds a ledger with capital of 1,000,000.00, a customer deposit of 50,000.00, a loan of 30,000.00, a fee
/// of 15.00 and salaries of 800.00.
fn december() -> Ledger {
    let ledger = books();
    pay(&ledger, 1, (CASH, CAPITAL), 100_000_000, 156);
    pay(&ledger, 2, (CASH, CUSTOMER), 5_000_000, 156);
    execute_ok(
        &ledger,
        &json!({"op": "disburse", "id": 3, "loan_id": 5, "product_id": 102, "account_id": CUSTOMER, "amount": "3000000",
        "effective_on": "2026-12-01", "annual_rate": "12", "periods": 12}),
    );
    close_days(&ledger, "2026-12-30");
    pay(&ledger, 4, (CUSTOMER, FEES), 1_500, 156);
    pay(&ledger, 5, (STAFF, CUSTOMER), 80_000, 156);
    close_days(&ledger, "2026-12-31");
    ledger
}

/// Returns the end-of-day balance of an account in the chart of accounts.
fn balance(ledger: &dyn Connection, chart: &Chart, date: &str, number: &str) -> (PostingSide, Option<u128>) {
    let mut sum = DebitsAndCredits::default();
    for ((_, account_index), totals) in chart_totals(ledger, chart, day(date)).unwrap() {
        if chart.accounts[account_index].number == number {
            sum.add_totals(&totals);
        }
    }
    let (side, amount) = sum.net_balance();
    (side, amount.get())
}

#[test]
fn daily_journal_matches_trial_balance_movement() {
    let (ledger, chart) = (december(), chart());
    let last_journal = journal::build_day_journal(&ledger, &chart, day("2026-12-31")).unwrap();
    let lines = last_journal.lines(&chart);
    let postings: Vec<(&str, u128, u128)> = lines
        .iter()
        .map(|line| (line.account_number, line.debit.get().unwrap(), line.credit.get().unwrap()))
        .collect();
    assert!(
        postings.contains(&("4100", 0, 1_500)) && postings.contains(&("5200", 80_000, 0)),
        "{postings:?}"
    );
    // The daily journals add up to the balances: no minor unit is lost or counted twice.
    let mut journal_totals = std::collections::BTreeMap::<(u32, usize), DebitsAndCredits>::new();
    let mut date = day("2026-11-29");
    while date <= day("2026-12-31") {
        for entry in journal::build_day_journal(&ledger, &chart, date).unwrap().entries {
            journal_totals
                .entry((entry.ledger, entry.debit_chart_index))
                .or_default()
                .debits
                .include(entry.amount);
            journal_totals
                .entry((entry.ledger, entry.credit_chart_index))
                .or_default()
                .credits
                .include(entry.amount);
        }
        date = date.plus_days(1).unwrap();
    }
    assert_eq!(journal_totals, chart_totals(&ledger, &chart, day("2026-12-31")).unwrap());
    pay(&ledger, 6, (CASH, CUSTOMER), 1, 156);
    assert_eq!(
        journal::build_day_journal(&ledger, &chart, day("2026-12-31")).unwrap(),
        last_journal,
        "the journal of a closed day never changes"
    );
    let error = journal::build_day_journal(&ledger, &chart, day("2027-01-01")).unwrap_err();
    assert!(error.to_string().contains("2027-01-01 is not closed"), "{error}");
}

#[test]
fn each_branch_balances_separately() {
    let text = include_str!("../../../../ops/examples/gl/small-bank.toml")
        .replace("codes = [1001, 1002]", "codes = [1001, 1002]\nbranch = \"north\"")
        .replace("currency = \"CNY\"", "currency = \"CNY\"\nbetween_branches = \"1800\"");
    let (ledger, chart) = (december(), Chart::parse(&text).unwrap());
    let journal = journal::build_day_journal(&ledger, &chart, day("2026-12-01")).unwrap();
    let mut branches = std::collections::BTreeMap::<&str, DebitsAndCredits>::new();
    for line in journal.lines(&chart) {
        let sum = branches.entry(line.branch).or_default();
        sum.add_totals(&DebitsAndCredits { debits: line.debit, credits: line.credit });
    }
    assert_eq!(branches.len(), 2);
    assert!(branches.values().all(DebitsAndCredits::is_balanced), "{branches:?}");
}

#[test]
fn year_end_close_is_idempotent_and_preserves_income_statement() {
    let (ledger, chart) = (december(), chart());
    let (first, last) = (day("2026-01-01"), day("2026-12-31"));
    let before = income_statement_totals(&ledger, &chart, first, last).unwrap();
    let mut result = DebitsAndCredits::default();
    for sum in before.values() {
        result.add_totals(sum);
    }
    let (side, amount) = result.net_balance();
    assert!(amount > Total::default() && before.len() >= 4, "{before:?}");
    let sheet = &build_balance_sheets(&chart_totals(&ledger, &chart, last).unwrap(), &chart)[0];
    assert!(sheet.total().is_balanced() && sheet.unclosed_profit_or_loss.net_balance() == (side, amount));

    let closing = close::plan_year_end_close(&ledger, &chart, year(2026), None).unwrap();
    let count = closing.transfers.len();
    assert_eq!(closing.execute(&ledger).unwrap(), (count, 0));
    assert_eq!(
        close::plan_year_end_close(&ledger, &chart, year(2026), None).unwrap().execute(&ledger).unwrap(),
        (0, count)
    );
    // The loan keeps accruing interest, and the second year is closed separately.
    close_days(&ledger, "2027-12-31");
    assert_eq!(balance(&ledger, &chart, "2027-01-01", "3200"), (side, amount.get()));
    assert_eq!(
        income_statement_totals(&ledger, &chart, first, last).unwrap(),
        before,
        "the closed year's income statement is unchanged"
    );
    assert_eq!(
        balance(&ledger, &chart, "2027-01-01", "5200"),
        (PostingSide::Debit, Some(0)),
        "salary expense restarts at zero"
    );
    let second_year_income =
        income_statement_totals(&ledger, &chart, day("2027-01-01"), day("2027-12-31")).unwrap();
    close::plan_year_end_close(&ledger, &chart, year(2027), None).unwrap().execute(&ledger).unwrap();
    close_days(&ledger, "2028-01-01");
    let sheet = &build_balance_sheets(&chart_totals(&ledger, &chart, day("2028-01-01")).unwrap(), &chart)[0];
    assert!(sheet.total().is_balanced());
    assert_eq!(
        income_statement_totals(&ledger, &chart, day("2027-01-01"), day("2027-12-31")).unwrap(),
        second_year_income
    );
    let both_years = second_year_income.values().chain(before.values()).fold(
        DebitsAndCredits::default(),
        |mut sum, totals| {
            sum.add_totals(totals);
            sum
        },
    );
    assert_eq!(
        balance(&ledger, &chart, "2028-01-01", "3200"),
        (both_years.net_balance().0, both_years.net_balance().1.get())
    );
}

#[test]
fn amount_drills_down_to_its_accounts() {
    let (ledger, chart) = (december(), chart());
    let (accounts, has_more) = drill_down(&ledger, &chart, "2000", (None, day("2026-12-31")), 50).unwrap();
    assert!(!has_more && accounts.len() == 1, "{accounts:?}");
    assert_eq!(accounts[0].account.id.get(), u128::from(CUSTOMER));
    assert_eq!(
        accounts[0].sum.net_balance(),
        (PostingSide::Credit, DebitsAndCredits::from_amounts(Amount::new(8_078_500), Amount::ZERO).debits)
    );
    let (accounts, _) =
        drill_down(&ledger, &chart, "4000", (Some(day("2026-12-01")), day("2026-12-31")), 50).unwrap();
    assert_eq!(accounts.len(), 1, "interest income of one product: {accounts:?}");
    assert!(drill_down(&ledger, &chart, "9", (None, day("2026-12-31")), 50).is_err());
    // Each amount in both years equals the sum of its underlying accounts, including on the day of the
    // year-end close.
    close::plan_year_end_close(&ledger, &chart, year(2026), None).unwrap().execute(&ledger).unwrap();
    close_days(&ledger, "2027-01-01");
    for days in [("2026-01-01", "2026-12-31"), ("2027-01-01", "2027-01-01")].map(|(a, b)| (day(a), day(b))) {
        for ((_, account_index), totals) in income_statement_totals(&ledger, &chart, days.0, days.1).unwrap()
        {
            let number = &chart.accounts[account_index].number;
            let (accounts, _) = drill_down(&ledger, &chart, number, (Some(days.0), days.1), 50).unwrap();
            let mut sum = DebitsAndCredits::default();
            for underlying in &accounts {
                sum.add_totals(&underlying.sum);
            }
            assert_eq!(sum.net_balance(), totals.net_balance(), "{number} from {} to {}", days.0, days.1);
        }
    }
}

/// Replays the December example of `docs/general-ledger.md` and checks the amounts printed there.
#[test]
fn documented_december_example_matches() {
    let (ledger, chart) = (books(), chart());
    let product: toml::Table = include_str!("../../../../ops/examples/deposits/demand.toml").parse().unwrap();
    execute_ok(
        &ledger,
        &json!({"op": "put_deposit_product", "events": [serde_json::to_value(product).unwrap()]}),
    );
    execute_ok(&ledger, &json!({"op": "open_deposit", "account_id": CUSTOMER, "product_id": "201"}));
    pay(&ledger, 1, (CASH, CAPITAL), 100_000_000, 156);
    pay(&ledger, 2, (CASH, CUSTOMER), 5_000_000, 156);
    execute_ok(
        &ledger,
        &json!({"op": "disburse", "id": 3, "loan_id": 5, "product_id": 102, "account_id": CUSTOMER, "amount": "3000000",
            "effective_on": "2026-12-01", "annual_rate": "12", "periods": 12}),
    );
    close_days(&ledger, "2026-12-30");
    pay(&ledger, 5, (CUSTOMER, FEES), 150_000, 156);
    pay(&ledger, 6, (STAFF, CUSTOMER), 80_000, 156);
    close_days(&ledger, "2026-12-31");
    let signed_balance = |number: &str| {
        let (side, amount) = balance(&ledger, &chart, "2026-12-31", number);
        let amount = i128::try_from(amount.unwrap()).unwrap();
        if side == PostingSide::Debit { amount } else { -amount }
    };
    let assets = ["1000", "1300", "1310", "1320", "1390"].map(signed_balance);
    assert_eq!(assets, [105_000_000, 3_000_000, 27_500, 2_500, -45_000]);
    assert_eq!(assets.iter().sum::<i128>(), 107_985_000);
    assert_eq!(["2000", "2020", "3000"].map(signed_balance), [-7_930_222, -122, -100_000_000]);
    assert_eq!(
        ["4000", "4100", "5000", "5100", "5200"].map(signed_balance),
        [-30_000, -150_000, 344, 45_000, 80_000]
    );
    let closing = close::plan_year_end_close(&ledger, &chart, year(2026), None).unwrap();
    assert_eq!(
        (closing.transfers.len(), closing.profit_or_loss_by_ledger[&156].net_balance().1.get()),
        (5, Some(54_656))
    );
}
