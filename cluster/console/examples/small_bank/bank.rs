//! A small in-memory bank with half a year of history: customers who receive and make payments, and loans of
//! which some are repaid and some are in arrears.

use fen_connection::Connection;
use fen_ledger::{Ledger, Timestamp};
use serde_json::{Value, json};
use std::sync::Arc;

/// The ledger for yuan.
const LEDGER: u32 = 156;
/// Number of customers. They are numbered from 1,001, and each has one account, `customer << 64 | 1`.
pub const CUSTOMERS: u128 = 40;
/// The loan id of customer 1,001. The other customers' loans follow consecutively.
pub const FIRST_LOAN: u128 = 7_000_000;

/// Returns the account of the customer with this zero-based index.
pub fn account(number: u128) -> u128 {
    (1_001 + number) << 64 | 1
}

/// The bank's cash account.
pub const CASH: u128 = u128::MAX << 64 | 1;

fn execute(books: &dyn Connection, command: &Value) {
    let reply = books.execute_line(&command.to_string()).expect("the ledger is in memory");
    let reply: Value = serde_json::from_str(&reply).expect("responses are JSON");
    let results = reply["results"].as_array().cloned().unwrap_or_default();
    let rejected =
        results.iter().find(|result| result["status"] != "created" && result["status"] != "day_closed");
    assert!(rejected.is_none(), "{command}: {rejected:?}");
}

/// Builds the bank. See the module documentation.
pub fn small_bank() -> Arc<Ledger> {
    // Starts on 2 March 2026.
    let ledger = Arc::new(Ledger::in_memory(Timestamp::new(1_772_409_600_000_000_000)));
    let books: &dyn Connection = &*ledger;
    let all = |event: &dyn Fn(u128) -> Value| (0..CUSTOMERS).map(event).collect::<Vec<_>>();
    execute(
        books,
        &json!({"op": "put_product", "id": "1", "ledger": LEDGER, "annual_rate": "12", "periods": 12,
        "period": {"unit": "month", "every": 1}, "amortisation": "equal_instalment", "auto_debit": true}),
    );
    execute(
        books,
        &json!({"op": "create_accounts", "events": [{"id": CASH.to_string(), "ledger": LEDGER, "code": 2}]}),
    );
    let open = |number| {
        json!({"id": account(number).to_string(), "ledger": LEDGER, "code": 1,
        "flags": ["debits_must_not_exceed_credits"]})
    };
    execute(books, &json!({"op": "create_accounts", "events": all(&open)}));
    let disburse = |number: u128| {
        json!({"id": (1_u128 << 100 | number).to_string(),
        "loan_id": (FIRST_LOAN + number).to_string(), "product_id": "1", "account_id": account(number).to_string(),
        "amount": (100_000 + 5_000 * number).to_string(), "effective_on": "2026-03-02"})
    };
    execute(books, &json!({"op": "disburse", "events": all(&disburse)}));
    // Every fifth customer spends the whole loan and falls into arrears.
    let spend = |number: u128| {
        json!({"id": (2_u128 << 100 | number).to_string(),
        "debit_account_id": account(number).to_string(), "credit_account_id": CASH.to_string(),
        "amount": if number.is_multiple_of(5) { (100_000 + 5_000 * number).to_string() } else { "2500".to_owned() },
        "ledger": LEDGER, "code": 1, "user_data_64": number.to_string()})
    };
    execute(books, &json!({"op": "create_transfers", "events": all(&spend)}));
    for (month, day) in ["2026-04-02", "2026-05-02", "2026-06-02", "2026-07-02"].into_iter().enumerate() {
        execute(books, &json!({"op": "day_end", "through": day}));
        let salary = |number: u128| {
            json!({"id": ((3 + month as u128) << 100 | number).to_string(),
            "debit_account_id": CASH.to_string(), "credit_account_id": account(number).to_string(),
            "amount": if number.is_multiple_of(5) { "10" } else { "80000" }, "ledger": LEDGER, "code": 3})
        };
        execute(books, &json!({"op": "create_transfers", "events": all(&salary)}));
    }
    ledger
}
