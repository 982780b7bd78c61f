//! Tests that each role does its part of a day in the console alone, on two shards with roles enforced.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::approvals::with_staff;
use crate::bank::{Bank, CNY};
use std::time::{Duration, Instant};
use uuid::Uuid;

async fn bank(users: &[&str]) -> Bank {
    let mut bank = with_staff(Bank::with_nodes(1, 2)).await;
    for user in users {
        bank.log_in(user).await;
    }
    bank
}

/// Submits and confirms a form. Returns the status and the page.
fn post(bank: &Bank, user: &str, path: &str, fields: &str) -> (u16, String) {
    let form = format!("form={}&id={}&{fields}", bank.users[user].form_token, Uuid::now_v7());
    let (status, _, page) = bank.browse(user, "POST", &format!("/console/{path}"), &form);
    (status, page)
}

/// Approves the newest open proposal.
fn approve(bank: &Bank, user: &str) -> (u16, String) {
    let page = bank.page(user, "/console/proposals");
    let after = |start: &str| page.split(start).nth(1).unwrap().split('"').next().unwrap();
    let id = after("<section id=\"");
    post(bank, user, &format!("proposals/{id}/release"), &format!("hash={}", after("name=\"hash\" value=\"")))
}

fn assert_has(page: &str, texts: &[&str]) {
    assert!(texts.iter().all(|text| page.contains(text)), "{texts:?} in {page}");
}

/// Closes days as the operator, and returns the page once that has ended.
fn close_days(bank: &Bank, through: &str) -> String {
    assert_eq!(post(bank, "op", "day-end", &format!("through={through}")).0, 303);
    let started = Instant::now();
    loop {
        let page = bank.page("op", "/console/day-end");
        if !page.contains("Closing all days") {
            return page;
        }
        assert!(started.elapsed() < Duration::from_mins(1), "{page}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn releaser_executes_standing_instructions_and_a_missed_one_is_on_its_account() {
    let bank = bank(&["sub", "op", "rel", "bo"]).await;
    let instruct = |from: u32, rest: &str| {
        post(
            &bank,
            "sub",
            &format!("accounts/{from}/standing"),
            &format!("ledger={CNY}&amount=7.00&every=week&{rest}"),
        )
        .0
    };
    for invalid in ["to=999", "to=2001", "to=1001", "to=1002&from=2026-03-09&until=2026-03-05"] {
        assert_eq!(instruct(1001, invalid), 422, "{invalid}");
    }
    // Only account 1001 has money.
    assert_eq!([1001, 1003].map(|from| instruct(from, "to=1004&from=2026-03-04")), [303; 2]);
    for due in ["2026-03-04", "2026-03-11"] {
        let stopped = close_days(&bank, "2026-03-12");
        assert_has(&stopped, &["A releaser must execute them", &format!("<dd>{due}</dd>")]);
        assert_has(&post(&bank, "rel", "day-end/due", "").1, &[&format!("STANDING-{due}")]);
        assert_has(
            &bank.page("bo", "/console/accounts/1003"),
            &[&format!("7.00 CNY to 1004 on {due} was not made")],
        );
    }
    assert_has(&close_days(&bank, "2026-03-12"), &["Closed all days through 2026-03-12"]);
    let payer = bank.page("bo", "/console/accounts/1001");
    assert!(payer.contains("899,986.00") && !payer.contains("was not made"), "{payer}");
}

#[tokio::test(flavor = "multi_thread")]
async fn approvers_find_what_waits_and_learn_its_outcome() {
    let bank = bank(&["anna", "bo", "rel", "li", "he", "sun", "wu"]).await;
    post(&bank, "anna", "accounts/1003/pay", &format!("ledger={CNY}&to=1004&amount=60.00"));
    assert_has(&bank.page("rel", "/console/"), &["Awaiting your approval", "60.00 CNY"]);
    assert_has(
        &approve(&bank, "bo").1,
        &["the ledger rejected it. The paying account has insufficient funds."],
    );

    post(&bank, "li", "accounts/1003/set_limits", "limit=8.00");
    assert_has(&bank.page("bo", "/console/accounts/1003"), &["Awaiting approval", "8.00 CNY"]);
    let (_, review) = post(&bank, "li", "loans/17/write_off", "reviewed=");
    assert_has(&review, &["Another user must approve this", "Still owed</dt><dd>100,000.00"]);

    assert_eq!(post(&bank, "sun", "roles", "user=bo&role=teller&up_to=5.00").0, 422);
    assert_eq!(post(&bank, "li", "roles", "user=li&role=teller").0, 403);
    post(&bank, "sun", "roles", "user=bo&role=teller&currency=CNY&up_to=5.00");
    assert_has(&bank.page("wu", "/console/"), &["Awaiting your approval", "person/bo"]);
    assert_eq!(approve(&bank, "wu").0, 303);
    assert_has(&bank.page("sun", "/console/roles?filter0=person/bo"), &[">5.00<"]);
    let listed = bank.fen("sun", &["access", "list"]);
    assert!(listed.lines().any(|line| line.contains("person/bo") && line.contains(" 5.00")), "{listed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn account_names_its_counterparties_and_the_audit_trail_its_rejections() {
    let bank = bank(&["bo", "li", "auditor"]).await;
    // The payees are on both shards.
    for payee in 1002..=1005 {
        assert_eq!(
            post(&bank, "bo", "accounts/1001/reserve", &format!("ledger={CNY}&to={payee}&amount=1.00")).0,
            303
        );
    }
    let statement = bank.page("bo", "/console/accounts/1001");
    assert!(!statement.contains(">bank/"), "{statement}");

    let guarantee = "account_id=1002&loan_id=17&guarantor_account_id=1001&amount=5.00";
    assert_eq!(post(&bank, "li", "microfinance/add_guarantee", guarantee).0, 303);
    let guarantor = bank.page("li", "/console/accounts/1001");
    assert!(
        guarantor.contains("Security for loan 17") && !guarantor.contains("/1001/release"),
        "{guarantor}"
    );

    bank.fen("bo", &["loan", "repay", "17", "1.00", "--on", "2026-01-01"]);
    assert_has(&bank.page("auditor", "/console/audit?op=repay"), &["badge bad", "before the loan"]);
}
