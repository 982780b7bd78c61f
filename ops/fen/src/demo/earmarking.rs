//! Demonstrates earmarked funds, an assigned receivable and a model-based credit decision, using the same
//! commands as `fen exec` and `fen decide`.

use super::bank_day::{CASH, CNY};
use super::heading;
use crate::decide;
use crate::exit::Failure;
use crate::order::{account, send};
use crate::print;
use fen_connection::{Connection, question};
use serde_json::json;
use std::path::Path;
use std::sync::Arc;

const CITY: &str = "80001";
const FUND: &str = "80002";
const STAFF: &str = "80003";
const SHOP: &str = "80004";
const BUYER: &str = "81001";
const SEATS: &str = "81002";
const STEEL: &str = "81003";
const RECEIVABLE: &str = "82001";

/// The credit policy and its scorecard, from the project's examples.
const POLICY: [(&str, &str); 2] = [
    ("policy.toml", include_str!("../../../examples/decisions/policy.toml")),
    ("scorecard.toml", include_str!("../../../examples/decisions/scorecard.toml")),
];
const CASE: &str = r#"{"id": "A-17", "amount": "5000000", "features":
    {"months_employed": 30, "home": "rent", "instalments_to_income": 0.15, "late_payments": 0}}"#;

/// Runs all three scenarios and returns their text. `dir` receives the policy files.
pub(super) fn run(books: &Arc<dyn Connection>, dir: &Path) -> Result<String, Failure> {
    let connection = books.as_ref();
    let accounts = [CITY, FUND, STAFF, SHOP, BUYER, SEATS, STEEL]
        .map(|id| json!({"id": id, "ledger": CNY, "code": 1, "flags": ["debits_must_not_exceed_credits"]}));
    for account in accounts {
        send(connection, &json!({"op": "create_accounts", "events": [account]}))?;
    }
    send(connection, &json!({"op": "day_end", "through": "2026-05-31"}))?;
    Ok(earmarked_funds(connection)? + &found(connection)? + &decision(books, dir)?)
}

/// Posts a payment and returns its status.
fn pay(connection: &dyn Connection, id: &str, from: &str, to: &str, fen: u64) -> Result<String, Failure> {
    let payment = json!({"op": "create_transfers", "events": [{
        "id": id, "debit_account_id": from, "credit_account_id": to, "amount": fen.to_string(), "ledger": CNY, "code": 1,
    }]});
    Ok(crate::order::execute(connection, &payment)?.status)
}

fn expect_status(actual: &str, expected: &str) -> Result<(), Failure> {
    if actual == expected {
        return Ok(());
    }
    Err(Failure::rejected(format!("the tour expected {expected}, but the ledger returned {actual}")))
}

fn earmarked_funds(connection: &dyn Connection) -> Result<String, Failure> {
    let cash = CASH.get().to_string();
    expect_status(&pay(connection, "80101", &cash, CITY, 50_000_000)?, "created")?;
    send(
        connection,
        &json!({
            "op": "set_rule", "account_id": FUND, "payees": [STAFF], "day_max": "20000000", "until": "2026-12-31", "rest_to": CITY,
        }),
    )?;
    expect_status(&pay(connection, "80102", CITY, FUND, 50_000_000)?, "created")?;
    expect_status(&pay(connection, "80103", FUND, STAFF, 15_000_000)?, "created")?;
    expect_status(&pay(connection, "80104", FUND, SHOP, 100_000)?, "payee_not_allowed")?;
    expect_status(&pay(connection, "80105", FUND, STAFF, 15_000_000)?, "exceeds_day_max")?;
    send(connection, &json!({"op": "day_end", "through": "2026-12-31"}))?;
    Ok(format!(
        "{}A city gives a firm 500,000.00, for wages only and at most 200,000.00 a day. Wages of \
         150,000.00 are paid. A payment\nto a shop is rejected (`payee_not_allowed`), and so are \
         more wages on the same day (`exceeds_day_max`). When the year is\nclosed, the remainder is \
         returned: the city has {} again.\n",
        heading("6. Earmarked funds"),
        balance(connection, CITY)?
    ))
}

fn balance(connection: &dyn Connection, id: &str) -> Result<String, Failure> {
    let account = account(connection, id.parse().unwrap_or_default())?;
    let net_balance = account.credits_posted.saturating_sub(account.debits_posted);
    Ok(print::unsigned_money(CNY, net_balance.get()))
}

fn found(connection: &dyn Connection) -> Result<String, Failure> {
    let cash = CASH.get().to_string();
    send(
        connection,
        &json!({"op": "confirm_receivable", "events": [{
            "id": RECEIVABLE, "debtor_account_id": BUYER, "supplier_account_id": SEATS, "amount": "100000000", "due_on": "2027-03-31",
        }]}),
    )?;
    send(
        connection,
        &json!({"op": "pass_receivable", "events": [{
            "id": "82002", "receivable_id": RECEIVABLE, "from_account_id": SEATS, "to_account_id": STEEL, "amount": "40000000",
        }]}),
    )?;
    send(
        connection,
        &json!({"op": "sell_receivable", "events": [{
            "id": "82003", "receivable_id": RECEIVABLE, "from_account_id": STEEL, "to_account_id": cash, "amount": "40000000",
            "price": "39640000",
        }]}),
    )?;
    let proceeds = balance(connection, STEEL)?;
    expect_status(&pay(connection, "82004", &cash, BUYER, 100_000_000)?, "created")?;
    send(connection, &json!({"op": "day_end", "through": "2027-03-31"}))?;
    let found = connection
        .run_report(question::Receivables(vec![RECEIVABLE.parse().unwrap_or_default()]))?
        .pop()
        .flatten();
    expect_status(&found.map(|found| found.outstanding.to_string()).unwrap_or_default(), "0")?;
    Ok(format!(
        "{}A carmaker owes its seat supplier 1,000,000.00 by the end of March, and confirms it. The \
         supplier pays for its steel with\npart of that receivable, 400,000.00. The steelmaker sells \
         it to the bank at a discount, and has {proceeds} at once. On\nthe due date the carmaker \
         pays the current holders: the bank 400,000.00, the seat supplier {}.\n",
        heading("7. A receivable is assigned and sold"),
        balance(connection, SEATS)?
    ))
}

fn decision(books: &Arc<dyn Connection>, dir: &Path) -> Result<String, Failure> {
    let write_error = |error| Failure::unreachable(format!("{}: {error}", dir.display()));
    for (name, text) in POLICY {
        std::fs::write(dir.join(name), text).map_err(write_error)?;
    }
    let output = decide::decide_one(&dir.join(POLICY[0].0), books.as_ref(), &CASE.replace('\n', ""))?;
    Ok(format!(
        "{}A customer applies for 50,000.00. A scorecard decides, and the ledger's signed history \
         stores the hashes of model, features\nand result, so that an auditor can reproduce it bit \
         for bit:\n\n  {}\n",
        heading("8. A credit decision by a model"),
        output.trim_end().replace('\n', "\n  ")
    ))
}
