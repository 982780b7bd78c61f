//! Requests that need approval because of their effect, and what their approver sees.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::bank::{Bank, CNY, USD, customer_account_id};

use fen_access::Role;
use fen_access::access::Scope;
use serde_json::{Value, json};

fn exec(bank: &Bank, name: &str, command: &Value) -> String {
    bank.exec(name, &format!("{command}\n"))
}

fn transfers(events: &[Value]) -> Value {
    json!({"op": "create_transfers", "events": events})
}

fn payment(id: u32, payee: u32, amount: u32) -> Value {
    json!({"id": id, "debit_account_id": 1001, "credit_account_id": payee, "amount": amount, "ledger": CNY, "code": 1})
}

fn assert_contains(output: &str, texts: &[&str]) {
    assert!(texts.iter().all(|text| output.contains(text)), "{texts:?}: {output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn need_for_approval_depends_on_the_effect_of_a_request() {
    let mut bank = Bank::open();
    let small = Scope { ledgers: [CNY].into(), amount_limit: Some(5_000), ..Scope::default() };
    for (name, role, scope) in [
        ("anna", Role::Teller, small.clone()),
        ("junior", Role::LoanOfficer, small),
        ("dollar", Role::Teller, Scope { ledgers: [USD].into(), ..Scope::default() }),
        ("bo", Role::Teller, Scope::default()),
        ("cy", Role::Teller, Scope::default()),
        ("li", Role::LoanOfficer, Scope::default()),
        ("sun", Role::SecurityOfficer, Scope::default()),
        ("wu", Role::SecurityOfficer, Scope::default()),
    ] {
        bank.add_user(name, &[(role, scope)]).await;
    }
    bank.enforce_grants("sun").await;
    rescheduling_counts_the_whole_debt_against_the_limit(&bank);
    reversal_of_held_funds_needs_approval(&bank);
    new_account_does_not_reveal_a_customer(&bank);
    approver_sees_every_payment(&bank);
}

fn rescheduling_counts_the_whole_debt_against_the_limit(bank: &Bank) {
    let reschedule = json!({"op": "reschedule", "id": 501, "loan_id": 17, "periods": 24});
    assert_contains(&exec(bank, "junior", &reschedule), &["proposal 1"]);
    assert_contains(
        &bank.fen("li", &["proposals"]),
        &["reschedule concerns 100,000.00 CNY", "24 instalments"],
    );
    assert_contains(&bank.fen("li", &["approve", "1"]), &["created"]);
}

fn reversal_of_held_funds_needs_approval(bank: &Bank) {
    assert_contains(
        &exec(bank, "bo", &transfers(&[payment(511, 1003, 700), payment(512, 1003, 300)])),
        &["created"],
    );
    let hold = json!({"op": "hold", "account_id": 1003, "reference": 1, "amount": 700});
    assert_contains(&exec(bank, "li", &hold), &["created"]);
    let reverse = |id: u128, amount: u32| {
        let reversal = fen_book::reversal::reversal_id(fen_book::TransferId::new(id)).to_string();
        let event = json!({"id": reversal, "debit_account_id": 1003, "credit_account_id": 1001, "amount": amount,
            "ledger": CNY, "code": 1, "user_data_128": id.to_string()});
        exec(bank, "bo", &transfers(&[event]))
    };
    assert_contains(&reverse(512, 300), &["created"]);
    assert_contains(&reverse(511, 700), &["held on account 1003", "proposal 2"]);
    assert_contains(&bank.fen("cy", &["approve", "2"]), &["created"]);
}

fn new_account_does_not_reveal_a_customer(bank: &Bank) {
    let open = |customer| {
        let account = json!({"id": customer_account_id(customer, 7).to_string(), "ledger": USD, "code": 1,
            "flags": ["debits_must_not_exceed_credits"]});
        exec(bank, "dollar", &json!({"op": "create_accounts", "events": [account]}))
    };
    assert_contains(&bank.fen("bo", &["customer", "1004", "--name", "Ottilie"]), &["Ottilie"]);
    assert_contains(&open(1004), &["proposal 3"]);
    assert!(!bank.fen("dollar", &["customer", "1004"]).contains("Ottilie"));
    assert_contains(&bank.fen("bo", &["approve", "3"]), &["created"]);
    assert_contains(&bank.fen("dollar", &["customer", "1004"]), &["Ottilie"]);
    // The teller's own new customer needs no approval.
    bank.fen("dollar", &["customer", "7001", "--name", "Quentin"]);
    assert_contains(&open(7001), &["created"]);
    assert_contains(&bank.fen("dollar", &["customer", "7001"]), &["Quentin"]);
}

fn approver_sees_every_payment(bank: &Bank) {
    let mut reservation = payment(520, 1005, 9_000);
    reservation["flags"] = json!(["pending"]);
    assert_contains(&exec(bank, "bo", &transfers(&[reservation])), &["created"]);
    let post = json!({"id": 521, "pending_id": 520, "amount": 9_000, "flags": ["post_pending_transfer"]});
    assert_contains(&exec(bank, "anna", &transfers(&[post])), &["proposal 4"]);
    let batch: Vec<Value> =
        (530..536).map(|id| payment(id, 1002, 1)).chain([payment(536, 1004, 8_000)]).collect();
    assert_contains(&exec(bank, "anna", &transfers(&batch)), &["proposal 5"]);
    assert_contains(
        &bank.fen("cy", &["proposals"]),
        &[
            "reservation 520 is 90.00 CNY from account 1001 to account 1005",
            "account 1005: 0.00 CNY -> 90.00 CNY",
            "payment from account 1001 to account 1004: none -> 80.00 CNY",
        ],
    );
}
