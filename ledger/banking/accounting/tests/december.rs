//! A small bank's December: the journal agrees with the trial balance, the year is closed once, and its statement stays.

use crate::bank::{CAPITAL, CASH, CUSTOMER, FEES, STAFF, books, chart, close_days, day, does, pay, year};
use fen_accounting::statements::{behind, figures, income, sheets};
use fen_accounting::{Chart, DebitsAndCredits, PostingSide, close, journal};
use fen_book::Amount;
use fen_connection::Connection;
use fen_ledger::{Ledger, Total};
use serde_json::json;

/// 1,000,000.00 of capital, a customer with 50,000.00, a loan of 30,000.00, a fee of 15.00, salaries of 800.00.
fn december() -> Ledger {
    let books = books();
    pay(&books, 1, (CASH, CAPITAL), 100_000_000, 156);
    pay(&books, 2, (CASH, CUSTOMER), 5_000_000, 156);
    does(
        &books,
        &json!({"op": "disburse", "id": 3, "loan_id": 5, "product_id": 102, "account_id": CUSTOMER, "amount": "3000000",
        "effective_on": "2026-12-01", "annual_rate": "12", "periods": 12}),
    );
    close_days(&books, "2026-12-30");
    pay(&books, 4, (CUSTOMER, FEES), 1_500, 156);
    pay(&books, 5, (STAFF, CUSTOMER), 80_000, 156);
    close_days(&books, "2026-12-31");
    books
}

/// What an account of the chart has at the end of a day.
fn balance(books: &dyn Connection, chart: &Chart, date: &str, number: &str) -> (PostingSide, Option<u128>) {
    let mut sum = DebitsAndCredits::default();
    for ((_, place), figure) in figures(books, chart, day(date)).unwrap() {
        if chart.accounts[place].number == number {
            sum.include(&figure);
        }
    }
    let (side, amount) = sum.net();
    (side, amount.get())
}

#[test]
fn the_journal_of_a_day_is_what_the_trial_balance_moved() {
    let (books, chart) = (december(), chart());
    let last = journal::day(&books, &chart, day("2026-12-31")).unwrap();
    let lines = last.lines(&chart);
    let told: Vec<(&str, u128, u128)> = lines
        .iter()
        .map(|line| (line.number, line.debit.get().unwrap(), line.credit.get().unwrap()))
        .collect();
    assert!(told.contains(&("4100", 0, 1_500)) && told.contains(&("5200", 80_000, 0)), "{told:?}");
    // Day by day, the journals come to the balances: no minor unit is lost or told twice.
    let mut all = std::collections::BTreeMap::<(u32, usize), DebitsAndCredits>::new();
    let mut date = day("2026-11-29");
    while date <= day("2026-12-31") {
        for entry in journal::day(&books, &chart, date).unwrap().entries {
            all.entry((entry.ledger, entry.debit)).or_default().debits.include(entry.amount);
            all.entry((entry.ledger, entry.credit)).or_default().credits.include(entry.amount);
        }
        date = date.plus_days(1).unwrap();
    }
    assert_eq!(all, figures(&books, &chart, day("2026-12-31")).unwrap());
    pay(&books, 6, (CASH, CUSTOMER), 1, 156);
    assert_eq!(
        journal::day(&books, &chart, day("2026-12-31")).unwrap(),
        last,
        "a closed day is told alike for ever"
    );
    let open = journal::day(&books, &chart, day("2027-01-01")).unwrap_err();
    assert!(open.to_string().contains("2027-01-01 is not closed"), "{open}");
}

#[test]
fn branches_balance_by_themselves() {
    let text = include_str!("../../../../ops/examples/gl/small-bank.toml")
        .replace("codes = [1001, 1002]", "codes = [1001, 1002]\nbranch = \"north\"")
        .replace("currency = \"CNY\"", "currency = \"CNY\"\nbetween_branches = \"1800\"");
    let (books, chart) = (december(), Chart::parse(&text).unwrap());
    let journal = journal::day(&books, &chart, day("2026-12-01")).unwrap();
    let mut branches = std::collections::BTreeMap::<&str, DebitsAndCredits>::new();
    for line in journal.lines(&chart) {
        let sum = branches.entry(line.branch).or_default();
        sum.include(&DebitsAndCredits { debits: line.debit, credits: line.credit });
    }
    assert_eq!(branches.len(), 2);
    assert!(branches.values().all(DebitsAndCredits::is_even), "{branches:?}");
}

#[test]
fn a_year_is_closed_once_and_its_statement_stays() {
    let (books, chart) = (december(), chart());
    let (first, last) = (day("2026-01-01"), day("2026-12-31"));
    let before = income(&books, &chart, first, last).unwrap();
    let mut result = DebitsAndCredits::default();
    for sum in before.values() {
        result.include(sum);
    }
    let (side, amount) = result.net();
    assert!(amount > Total::default() && before.len() >= 4, "{before:?}");
    let sheet = &sheets(&figures(&books, &chart, last).unwrap(), &chart)[0];
    assert!(sheet.whole().is_even() && sheet.result.net() == (side, amount));

    let closing = close::plan(&books, &chart, year(2026), None).unwrap();
    let count = closing.transfers.len();
    assert_eq!(closing.carry_out(&books).unwrap(), (count, 0));
    assert_eq!(close::plan(&books, &chart, year(2026), None).unwrap().carry_out(&books).unwrap(), (0, count));
    // The loan earns on, and a second year is closed by itself.
    close_days(&books, "2027-12-31");
    assert_eq!(balance(&books, &chart, "2027-01-01", "3200"), (side, amount.get()));
    assert_eq!(income(&books, &chart, first, last).unwrap(), before, "the closed year is told as it was");
    assert_eq!(
        balance(&books, &chart, "2027-01-01", "5200"),
        (PostingSide::Debit, Some(0)),
        "salaries begin anew"
    );
    let second = income(&books, &chart, day("2027-01-01"), day("2027-12-31")).unwrap();
    close::plan(&books, &chart, year(2027), None).unwrap().carry_out(&books).unwrap();
    close_days(&books, "2028-01-01");
    let sheet = &sheets(&figures(&books, &chart, day("2028-01-01")).unwrap(), &chart)[0];
    assert!(sheet.whole().is_even());
    assert_eq!(income(&books, &chart, day("2027-01-01"), day("2027-12-31")).unwrap(), second);
    let both = second.values().chain(before.values()).fold(DebitsAndCredits::default(), |mut sum, figure| {
        sum.include(figure);
        sum
    });
    assert_eq!(balance(&books, &chart, "2028-01-01", "3200"), (both.net().0, both.net().1.get()));
}

#[test]
fn a_figure_is_traced_to_its_accounts() {
    let (books, chart) = (december(), chart());
    let (found, has_more) = behind(&books, &chart, "2000", (None, day("2026-12-31")), 50).unwrap();
    assert!(!has_more && found.len() == 1, "{found:?}");
    assert_eq!(found[0].account.id.get(), u128::from(CUSTOMER));
    assert_eq!(
        found[0].sum.net(),
        (PostingSide::Credit, DebitsAndCredits::of(Amount::new(8_078_500), Amount::ZERO).debits)
    );
    let (found, _) =
        behind(&books, &chart, "4000", (Some(day("2026-12-01")), day("2026-12-31")), 50).unwrap();
    assert_eq!(found.len(), 1, "interest income of one product: {found:?}");
    assert!(behind(&books, &chart, "9", (None, day("2026-12-31")), 50).is_err());
    // Behind each figure of both years stand accounts that add up to it, on the day of the year's close as well.
    close::plan(&books, &chart, year(2026), None).unwrap().carry_out(&books).unwrap();
    close_days(&books, "2027-01-01");
    for days in [("2026-01-01", "2026-12-31"), ("2027-01-01", "2027-01-01")].map(|(a, b)| (day(a), day(b))) {
        for ((_, place), figure) in income(&books, &chart, days.0, days.1).unwrap() {
            let number = &chart.accounts[place].number;
            let (found, _) = behind(&books, &chart, number, (Some(days.0), days.1), 50).unwrap();
            let mut sum = DebitsAndCredits::default();
            for behind in &found {
                sum.include(&behind.sum);
            }
            assert_eq!(sum.net(), figure.net(), "{number} from {} to {}", days.0, days.1);
        }
    }
}

/// The December of `docs/general-ledger.md`: what the page prints is what these books come to.
#[test]
fn the_december_of_the_documentation_comes_to_what_it_shows() {
    let (books, chart) = (books(), chart());
    let product: toml::Table = include_str!("../../../../ops/examples/deposits/demand.toml").parse().unwrap();
    does(&books, &json!({"op": "put_deposit_product", "events": [serde_json::to_value(product).unwrap()]}));
    does(&books, &json!({"op": "open_deposit", "account_id": CUSTOMER, "product_id": "201"}));
    pay(&books, 1, (CASH, CAPITAL), 100_000_000, 156);
    pay(&books, 2, (CASH, CUSTOMER), 5_000_000, 156);
    does(
        &books,
        &json!({"op": "disburse", "id": 3, "loan_id": 5, "product_id": 102, "account_id": CUSTOMER, "amount": "3000000",
            "effective_on": "2026-12-01", "annual_rate": "12", "periods": 12}),
    );
    close_days(&books, "2026-12-30");
    pay(&books, 5, (CUSTOMER, FEES), 150_000, 156);
    pay(&books, 6, (STAFF, CUSTOMER), 80_000, 156);
    close_days(&books, "2026-12-31");
    let shown = |number: &str| {
        let (side, amount) = balance(&books, &chart, "2026-12-31", number);
        let amount = i128::try_from(amount.unwrap()).unwrap();
        if side == PostingSide::Debit { amount } else { -amount }
    };
    let assets = ["1000", "1300", "1310", "1320", "1390"].map(shown);
    assert_eq!(assets, [105_000_000, 3_000_000, 27_500, 2_500, -45_000]);
    assert_eq!(assets.iter().sum::<i128>(), 107_985_000);
    assert_eq!(["2000", "2020", "3000"].map(shown), [-7_930_222, -122, -100_000_000]);
    assert_eq!(["4000", "4100", "5000", "5100", "5200"].map(shown), [-30_000, -150_000, 344, 45_000, 80_000]);
    let closing = close::plan(&books, &chart, year(2026), None).unwrap();
    assert_eq!((closing.transfers.len(), closing.results[&156].net().1.get()), (5, Some(54_656)));
}
