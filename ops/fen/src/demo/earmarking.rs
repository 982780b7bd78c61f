//! Demonstrates earmarked funds, an assigned receivable and a model-based credit decision, using the same
//! commands as `fen exec` and `fen decide`.

use super::bank_day::{self, CASH_ACCOUNT, CNY_LEDGER, sample_transfer};
use super::format_heading;
use crate::decide;
use crate::exit::{Failure, file_failure};
use crate::order::{CommandOutcome, require_account, require_success, submit_account_action};
use crate::print;
use crate::receivable::build_receivable_action;
use fen_book::agreement::command::AgreementAction;
use fen_book::receivables::order::{LatePaymentTerms, ReceivableAction, ReceivableAssignment};
use fen_book::restriction::rule::SpendingRule;
use fen_book::{AccountFlags, AccountId, Amount, BusinessDate};
use fen_connection::{Connection, report_query};
use fen_ledger::Transfer;
use fen_terms::Day;
use fen_workflows::{input, order};
use std::path::Path;
use std::sync::Arc;

const CITY_ACCOUNT: AccountId = AccountId::new(80_001);
const FUND_ACCOUNT: AccountId = AccountId::new(80_002);
const STAFF_ACCOUNT: AccountId = AccountId::new(80_003);
const SHOP_ACCOUNT: AccountId = AccountId::new(80_004);
const BUYER_ACCOUNT: AccountId = AccountId::new(81_001);
const SEAT_SUPPLIER_ACCOUNT: AccountId = AccountId::new(81_002);
const STEELMAKER_ACCOUNT: AccountId = AccountId::new(81_003);
const RECEIVABLE_ID: u128 = 82_001;

/// The credit policy and its scorecard, from the project's examples.
const CREDIT_POLICY_FILES: [(&str, &str); 2] = [
    ("policy.toml", include_str!("../../../examples/decisions/policy.toml")),
    ("scorecard.toml", include_str!("../../../examples/decisions/scorecard.toml")),
];
const CREDIT_APPLICATION_JSON: &str = r#"{"id": "A-17", "amount": "5000000", "features":
    {"months_employed": 30, "home": "rent", "instalments_to_income": 0.15, "late_payments": 0}}"#;

/// Runs all three scenarios and returns their text. `dir` receives the policy files.
pub(super) fn run(books: &Arc<dyn Connection>, dir: &Path) -> Result<String, Failure> {
    // The story has fixed dates.
    fen_ledger::allow_future_days();
    let connection = books.as_ref();
    for id in [
        CITY_ACCOUNT,
        FUND_ACCOUNT,
        STAFF_ACCOUNT,
        SHOP_ACCOUNT,
        BUYER_ACCOUNT,
        SEAT_SUPPLIER_ACCOUNT,
        STEELMAKER_ACCOUNT,
    ] {
        let account = bank_day::sample_account(id, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        require_success(order::open_account(connection, account, None)?)?;
    }
    run_day_end_through(connection, input::parse_date("through", "2026-05-31")?)?;
    Ok(run_earmarked_funds_scenario(connection)?
        + &run_receivable_scenario(connection)?
        + &run_credit_decision_scenario(books, dir)?)
}

/// Posts a payment, and checks that the ledger returns the `expected` status.
fn pay(connection: &dyn Connection, payment: &Transfer, expected: &str) -> Result<(), Failure> {
    expect_status(&order::post_transfers(connection, std::slice::from_ref(payment))?.status, expected)
}

fn run_day_end_through(connection: &dyn Connection, through: Day) -> Result<(), Failure> {
    let reply = connection.run_day_end(BusinessDate::from(through))?;
    require_success(CommandOutcome::from(&reply.outcome)).map(drop)
}

fn expect_status(actual: &str, expected: &str) -> Result<(), Failure> {
    if actual == expected {
        return Ok(());
    }
    Err(Failure::rejected(format!("the tour expected {expected}, but the ledger returned {actual}")))
}

fn run_earmarked_funds_scenario(connection: &dyn Connection) -> Result<String, Failure> {
    pay(connection, &sample_transfer(80_101, CASH_ACCOUNT, CITY_ACCOUNT, 50_000_000), "created")?;
    let year_end = input::parse_date("until", "2026-12-31")?;
    let rule = SpendingRule {
        payees: vec![STAFF_ACCOUNT],
        day_max: Some(Amount::new(20_000_000)),
        until: Some(year_end),
        rest_to: Some(CITY_ACCOUNT),
        ..SpendingRule::default()
    };
    submit_account_action(connection, FUND_ACCOUNT.get(), AgreementAction::SetRule(Box::new(rule)))?;
    pay(connection, &sample_transfer(80_102, CITY_ACCOUNT, FUND_ACCOUNT, 50_000_000), "created")?;
    pay(connection, &sample_transfer(80_103, FUND_ACCOUNT, STAFF_ACCOUNT, 15_000_000), "created")?;
    pay(connection, &sample_transfer(80_104, FUND_ACCOUNT, SHOP_ACCOUNT, 100_000), "payee_not_allowed")?;
    pay(connection, &sample_transfer(80_105, FUND_ACCOUNT, STAFF_ACCOUNT, 15_000_000), "exceeds_day_max")?;
    run_day_end_through(connection, year_end)?;
    Ok(format!(
        "{}A city gives a firm 500,000.00, for wages only and at most 200,000.00 a day. Wages of \
         150,000.00 are paid. A payment\nto a shop is rejected (`payee_not_allowed`), and so are \
         more wages on the same day (`exceeds_day_max`). When the year is\nclosed, the remainder is \
         returned: the city has {} again.\n",
        format_heading("6. Earmarked funds"),
        fetch_formatted_balance(connection, CITY_ACCOUNT)?
    ))
}

fn fetch_formatted_balance(connection: &dyn Connection, id: AccountId) -> Result<String, Failure> {
    let account = require_account(connection, id.get())?;
    let net_balance = account.credits_posted.saturating_sub(account.debits_posted);
    Ok(print::unsigned_money(CNY_LEDGER, net_balance.get()))
}

fn run_receivable_scenario(connection: &dyn Connection) -> Result<String, Failure> {
    let due_on = input::parse_date("due_on", "2027-03-31")?;
    let confirm = ReceivableAction::Confirm {
        supplier: SEAT_SUPPLIER_ACCOUNT,
        amount: Amount::new(100_000_000),
        due_on,
        is_elsewhere: false,
        late: LatePaymentTerms::default(),
    };
    submit_account_action(connection, BUYER_ACCOUNT.get(), build_receivable_action(RECEIVABLE_ID, confirm))?;
    let amount = Amount::new(40_000_000);
    let part = |id, from, to| ReceivableAssignment {
        id,
        from,
        to,
        amount,
        with_recourse: false,
        is_elsewhere: false,
    };
    submit_account_action(
        connection,
        0,
        build_receivable_action(
            RECEIVABLE_ID,
            ReceivableAction::Pass(part(82_002, SEAT_SUPPLIER_ACCOUNT, STEELMAKER_ACCOUNT)),
        ),
    )?;
    let sell = ReceivableAction::Sell {
        passing: part(82_003, STEELMAKER_ACCOUNT, CASH_ACCOUNT),
        price: Amount::new(39_640_000),
    };
    submit_account_action(connection, 0, build_receivable_action(RECEIVABLE_ID, sell))?;
    let proceeds = fetch_formatted_balance(connection, STEELMAKER_ACCOUNT)?;
    pay(connection, &sample_transfer(82_004, CASH_ACCOUNT, BUYER_ACCOUNT, 100_000_000), "created")?;
    run_day_end_through(connection, due_on)?;
    let found = connection.run_report(report_query::Receivables(vec![RECEIVABLE_ID]))?.pop().flatten();
    expect_status(&found.map_or_default(|found| found.outstanding.to_string()), "0")?;
    Ok(format!(
        "{}A carmaker owes its seat supplier 1,000,000.00 by the end of March, and confirms it. The \
         supplier pays for its steel with\npart of that receivable, 400,000.00. The steelmaker sells \
         it to the bank at a discount, and has {proceeds} at once. On\nthe due date the carmaker \
         pays the current holders: the bank 400,000.00, the seat supplier {}.\n",
        format_heading("7. A receivable is assigned and sold"),
        fetch_formatted_balance(connection, SEAT_SUPPLIER_ACCOUNT)?
    ))
}

fn run_credit_decision_scenario(books: &Arc<dyn Connection>, dir: &Path) -> Result<String, Failure> {
    let write_error = file_failure(dir);
    for (name, text) in CREDIT_POLICY_FILES {
        std::fs::write(dir.join(name), text).map_err(write_error)?;
    }
    let output = decide::decide_one_application(
        &dir.join(CREDIT_POLICY_FILES[0].0),
        books.as_ref(),
        &CREDIT_APPLICATION_JSON.replace('\n', ""),
    )?;
    Ok(format!(
        "{}A customer applies for 50,000.00. A scorecard decides, and the ledger's signed history \
         stores the hashes of model, features\nand result, so that an auditor can reproduce it bit \
         for bit:\n\n  {}\n",
        format_heading("8. A credit decision by a model"),
        output.trim_end().replace('\n', "\n  ")
    ))
}
