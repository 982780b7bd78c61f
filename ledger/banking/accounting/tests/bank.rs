//! Test fixture: a small in-memory bank with a chart, cash, capital, customers, a loan and closed days.

use fen_accounting::Chart;
use fen_accounting::business_year::BusinessYear;
use fen_connection::Connection;
use fen_ledger::{Ledger, Timestamp};
use fen_terms::Day;
use serde_json::{Value, json};

pub(crate) const CASH: u32 = 10;
pub(crate) const CAPITAL: u32 = 30;
pub(crate) const FEES: u32 = 41;
pub(crate) const STAFF: u32 = 52;
pub(crate) const CUSTOMER: u32 = 1001;

pub(crate) fn day(text: &str) -> Day {
    Day::parse(text).unwrap()
}

/// Returns a calendar year.
pub(crate) fn year(year: i32) -> BusinessYear {
    BusinessYear::starting_in(year, 1).unwrap()
}

pub(crate) fn chart() -> Chart {
    Chart::parse(include_str!("../../../../ops/examples/gl/small-bank.toml")).unwrap()
}

/// Executes a request line and asserts that every event was created.
pub(crate) fn execute_ok(books: &dyn Connection, line: &Value) {
    let reply: Value = serde_json::from_str(&books.execute_line(&line.to_string()).unwrap()).unwrap();
    let results = reply["results"].as_array().unwrap_or_else(|| panic!("{reply}"));
    assert!(results.iter().all(|result| result["status"] == "created"), "{line}: {reply}");
}

pub(crate) fn open(books: &dyn Connection, id: u32, ledger: u32, code: u16) {
    execute_ok(
        books,
        &json!({"op": "create_accounts", "events": [{"id": id, "ledger": ledger, "code": code}]}),
    );
}

pub(crate) fn pay(books: &dyn Connection, id: u32, (from, to): (u32, u32), amount: u32, ledger: u32) {
    let event = json!({"id": id, "debit_account_id": from, "credit_account_id": to, "amount": amount, "ledger": ledger, "code": 1});
    execute_ok(books, &json!({"op": "create_transfers", "events": [event]}));
}

pub(crate) fn close_days(books: &dyn Connection, through: &str) {
    execute_ok(books, &json!({"op": "day_end", "through": through}));
}

/// Returns a ledger on 1 December 2026 whose accounts have no postings.
pub(crate) fn books() -> Ledger {
    let midnight = u64::try_from(day("2026-11-30").number()).unwrap() * 86_400_000_000_000;
    let ledger = Ledger::in_memory(Timestamp::new(midnight));
    let product: toml::Table =
        include_str!("../../../../ops/examples/products/consumer-loan.toml").parse().unwrap();
    execute_ok(&ledger, &json!({"op": "put_product", "events": [serde_json::to_value(product).unwrap()]}));
    for (id, code) in [(CASH, 1001), (CAPITAL, 3001), (FEES, 4101), (STAFF, 5201), (CUSTOMER, 1)] {
        open(&ledger, id, 156, code);
    }
    close_days(&ledger, "2026-11-30");
    ledger
}
