//! Tests what an approver sees, what the audit trail reports, and what ends when a certificate is revoked.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::bank::{Bank, CNY};

use fen_access::Role;
use fen_access::access::Scope;
use std::time::{Duration, Instant};

/// Sets up a teller who may move 50.00 alone, a second teller, two loan officers, an operator, an auditor and
/// two security officers.
async fn bank() -> Bank {
    with_staff(Bank::open()).await
}

pub(crate) async fn with_staff(mut bank: Bank) -> Bank {
    let small = Scope { ledgers: [CNY].into(), amount_limit: Some(5_000), ..Scope::default() };
    bank.add_user("anna", &[(Role::Teller, small)]).await;
    for (name, role) in [
        ("bo", Role::Teller),
        ("li", Role::LoanOfficer),
        ("he", Role::LoanOfficer),
        ("cy", Role::Accountant),
        ("di", Role::Accountant),
        ("op", Role::Operator),
        ("sub", Role::PaymentFileSubmitter),
        ("rel", Role::PaymentFileApprover),
        ("auditor", Role::Auditor),
        ("sun", Role::SecurityOfficer),
        ("wu", Role::SecurityOfficer),
    ] {
        bank.add_user(name, &[(role, Scope::default())]).await;
    }
    bank.enforce_grants("sun").await;
    bank
}

#[tokio::test(flavor = "multi_thread")]
async fn full_batch_that_needs_approval_is_rejected_with_the_size_limit() {
    let bank = bank().await;
    let payment = |id: u32| serde_json::json!({"id": id, "debit_account_id": 1001, "credit_account_id": 1002, "amount": 6_000, "ledger": CNY, "code": 1});
    let events: Vec<_> = (500_000..508_189).map(payment).collect();
    let response =
        bank.exec("anna", &format!("{}\n", serde_json::json!({"op": "create_transfers", "events": events})));
    assert!(response.contains("needs approval") && response.contains("send less at once"), "{response}");
}

#[tokio::test(flavor = "multi_thread")]
async fn approver_sees_effects_and_outcome() {
    let bank = bank().await;
    // The account holds 900,000.00, and 1,000,000.00 is requested.
    let pending = bank.fen("anna", &["pay", "1001", "1002", "1000000.00"]);
    assert!(pending.contains("it waits as proposal 1"), "{pending}");
    let listing = bank.fen("bo", &["proposals"]);
    // The loan of 100,000.00 was disbursed to the payee.
    let effects = [
        "payment of 1,000,000.00 CNY from account 1001 to account 1002",
        "account 1001: 900,000.00 CNY -> -100,000.00 CNY",
        "account 1002: 100,000.00 CNY -> 1,100,000.00 CNY",
    ];
    assert!(effects.iter().all(|effect| listing.contains(effect)), "{listing}");
    for user in ["op", "sun"] {
        let hidden = bank.fen(user, &["proposals", "--json"]);
        assert!(hidden.contains("concerns customers") && !hidden.contains("1001"), "{user}: {hidden}");
    }
    assert!(bank.fen("anna", &["approve", "1"]).contains("does not reach this amount"));
    let rejected = bank.fen("bo", &["approve", "1"]);
    assert!(rejected.contains("the ledger rejected it: exceeds_credits"), "{rejected}");
    for user in ["anna", "bo"] {
        let output = bank.fen(user, &["proposals", "--all"]);
        assert!(output.contains("rejected: exceeds_credits"), "{user}: {output}");
    }

    let proposed = bank.fen("li", &["loan", "write-off", "17", "--reason", "bankrupt, file 2026/118"]);
    assert!(proposed.contains("it waits as proposal 2"), "{proposed}");
    let limit = "{\"op\":\"set_limits\",\"events\":[{\"account_id\":\"1002\",\"limit\":\"7000000\"}]}";
    assert!(bank.exec("li", limit).contains("it waits as proposal 3"));
    let listing = bank.fen("he", &["proposals"]);
    // The write-off covers what is owed today, excluding future interest.
    let loan = bank.fen("he", &["loan", "17"]);
    let payoff =
        loan.lines().find_map(|line| line.trim().strip_prefix("settlement amount today")).unwrap().trim();
    let write_off_effect = format!("amount owed on loan 17: {payoff} CNY -> 0.00 CNY");
    let expected = [
        "reason for proposal 2: bankrupt, file 2026/118",
        &write_off_effect,
        "overdraft of account 1002 from 0.00 CNY to 70,000.00 CNY",
    ];
    assert!(expected.iter().all(|text| listing.contains(text)), "{listing}");
    let approved = bank.fen("he", &["approve", "3"]);
    assert!(approved.contains("set"), "{approved}");
    let changed = bank.fen("auditor", &["audit", "--about", "1002", "--changes"]);
    assert!(changed.contains("from 0.00 CNY to 70,000.00 CNY"), "{changed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_trail_records_subjects_and_redacts_customer_data() {
    let bank = bank().await;
    bank.fen("bo", &["statement", "1001"]);
    bank.fen("bo", &["pay", "1001", "1002", "12.34"]);
    bank.fen("li", &["search", "transfers", "--account", "1003"]);
    let audit = bank.fen("auditor", &["audit", "--about", "1001"]);
    assert!(
        audit.contains("person/bo") && audit.contains("payment of 12.34 CNY from account 1001"),
        "{audit}"
    );
    assert!(!audit.contains("person/li"), "{audit}");
    let (changes, reads) = audit.split_once("reads:").unwrap();
    assert!(changes.contains("create_transfers") && reads.contains("read_"), "{audit}");
    // Auxiliary queries, such as who opened the account, are also audited with the account as their subject.
    bank.fen("li", &["account", "1001"]);
    let by_li = bank.fen("auditor", &["audit", "--who", "li", "--json"]);
    let is_customer_read =
        |line: &&str| ["read_accounts", "read_transfers"].iter().any(|op| line.contains(op));
    let reads: Vec<&str> = by_li.lines().filter(is_customer_read).collect();
    assert!(reads.len() > 2 && reads.iter().all(|line| line.contains("account 1001")), "{by_li}");
    let by_officer = bank.fen("sun", &["audit", "--who", "bo"]);
    assert!(by_officer.contains("create_transfers") && !by_officer.contains("12.34"), "{by_officer}");
    let by_subject = bank.fen("sun", &["audit", "--about", "1001"]);
    assert!(
        by_subject.contains("person/bo") && !by_subject.contains("12.34") && !by_subject.contains("1002"),
        "{by_subject}"
    );
    let limited = bank.fen("auditor", &["audit", "--limit", "1"]);
    assert!(limited.contains("there are more lines"), "{limited}");
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_day_end_reports_skipped_file() {
    let mut bank = bank().await;
    bank.write(
        "due.csv",
        "id,act,debit_account,credit_account,creditor_name,amount,currency\nS-2,transfer,1001,1002,Payee,1.00,CNY\n",
    );
    let submitted = bank.fen("sub", &["batch", "submit", "due.csv"]);
    assert!(submitted.contains("a user with the releaser role can execute it"), "{submitted}");
    let closed = bank.fen("op", &["day-end", "run", "--through", "2026-03-02"]);
    assert!(closed.contains("Closed through 2026-03-02") && closed.contains("was skipped"), "{closed}");
    let done = bank.fen("rel", &["batch", "run"]);
    assert!(!done.contains("lacks the role"), "{done}");
    assert!(bank.fen("auditor", &["account", "1002"]).contains("100,001.00"));
    bank.log_in("op").await;
    let page = bank.page("op", "/console/day-end");
    assert!(page.contains("2026-03-03") && !page.contains("lacks the role"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_closes_month_without_access_to_totals() {
    let bank = bank().await;
    let chart = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/gl/small-bank.toml");
    bank.write("chart.toml", &std::fs::read_to_string(chart).unwrap());
    bank.fen("op", &["day-end", "run", "--through", "2026-04-02"]);
    let closed = bank.fen("op", &["gl", "close", "2026-03"]);
    assert!(closed.contains("Closed 2026-03-01 to 2026-03-31") && !closed.contains("lacks"), "{closed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn revoking_a_certificate_ends_its_sessions() {
    let mut bank = bank().await;
    bank.log_in("bo").await;
    assert!(bank.page("bo", "/console/accounts/1001").contains("900,000.00"));
    let unused = bank.link("bo").await;
    let revoked = bank.fen("sun", &["cluster", "revoke", "--authority", "authority", "bo/client.pem"]);
    assert!(revoked.contains("revoked: every node rejects them"), "{revoked}");
    assert!(!bank.page("bo", "/console/accounts/1001").contains("900,000.00"), "the session must have ended");
    assert!(bank.page("bo", &unused).contains("has been revoked"), "the login link must be invalid too");
    let started = Instant::now();
    assert!(
        bank.fen("bo", &["account", "1001"]).contains("revoked")
            || started.elapsed() >= Duration::from_secs(5)
    );
    // Users whose certificates are not revoked are unaffected.
    bank.log_in("anna").await;
    assert!(bank.page("anna", "/console/accounts/1001").contains("900,000.00"));
}

#[tokio::test(flavor = "multi_thread")]
async fn proposals_show_their_reason_and_effects() {
    let mut bank = bank().await;
    let assert_proposed = |bank: &Bank, user: &str, arguments: &[&str]| {
        let output = bank.fen(user, arguments);
        assert!(output.contains("it waits as proposal"), "{arguments:?}: {output}");
    };
    assert_proposed(&bank, "anna", &["pay", "1001", "1002", "60.00", "--reason", "rent, invoice 2026/7"]);
    for done in [
        ["rule", "set", "1001", "--payment-max", "10.00"].as_slice(),
        &["hold", "place", "1001", "5.00", "--reference", "7"],
    ] {
        bank.fen("li", done);
    }
    assert_proposed(&bank, "li", &["rule", "end", "1001"]);
    assert_proposed(&bank, "li", &["hold", "release", "1001", "--reference", "7"]);
    let listing = bank.fen("he", &["proposals"]);
    for expected in [
        "reason for proposal 1: rent, invoice 2026/7",
        "spending rule of account 1001: 10.00 CNY a payment -> none",
        "hold 7 on account 1001: 5.00 CNY -> 0.00 CNY",
    ] {
        assert!(listing.contains(expected), "{expected}: {listing}");
    }
    assert_proposed(
        &bank,
        "sun",
        &["access", "grant", "bo", "teller", "--ledger", "156", "--up-to", "10.00"],
    );
    let listing = bank.fen("wu", &["proposals"]);
    assert!(
        listing.contains("roles of person/bo: teller -> teller, in CNY, amount limit 10.00 CNY"),
        "{listing}"
    );
    // The console prompts for a reason once a proposal is pending.
    bank.log_in("li").await;
    let form = format!("form={}&id={:032x}", bank.users["li"].form_token, 77);
    let (_, _, page) =
        bank.browse("li", "POST", "/console/accounts/1002/set_limits", &(form.clone() + "&limit=7.00"));
    assert!(page.contains("action=\"/console/proposals/5/reason\""), "{page}");
    bank.browse("li", "POST", "/console/proposals/5/reason", &(form + "&reason=salary+account"));
    assert!(bank.fen("he", &["proposals"]).contains("reason for proposal 5: salary account"));
}

#[tokio::test(flavor = "multi_thread")]
async fn approved_console_payment_keeps_its_purpose() {
    let mut bank = bank().await;
    bank.log_in("anna").await;
    let token = &bank.users["anna"].form_token;
    let form = format!("form={token}&id={:032x}&to=1002&amount=60.00&ledger={CNY}&purpose=Tuition", 78);
    // With a digest in the form, the test's browser does not confirm.
    let (_, _, review) =
        bank.browse("anna", "POST", "/console/accounts/1001/pay", &format!("{form}&reviewed="));
    assert!(review.contains("Another user must approve this") && review.contains("60.00 CNY"), "{review}");
    let (_, _, page) = bank.browse("anna", "POST", "/console/accounts/1001/pay", &form);
    assert!(page.contains("/console/proposals#1"), "{page}");
    assert!(bank.fen("bo", &["approve", "1"]).contains("created"));
    bank.log_in("bo").await;
    for account in ["1001", "1002"] {
        let page = bank.page("bo", &format!("/console/accounts/{account}"));
        assert!(page.contains("Tuition"), "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn customer_keeps_their_name_while_the_overdraft_awaits_approval() {
    let mut bank = bank().await;
    bank.log_in("li").await;
    let form = format!(
        "form={}&id={:032x}&name=Zhao+Lin&currency=CNY&limit=7.00",
        bank.users["li"].form_token,
        9_u128 << 100
    );
    let (status, _, page) = bank.browse("li", "POST", "/console/accounts", &form);
    assert_eq!(status, 303, "{page}");
    let page = bank.page("li", "/console/proposals");
    assert!(page.contains("Zhao Lin") && page.contains("Overdraft limit</span> 7.00 CNY"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_trail_tells_changes_from_reads_and_rejections() {
    let mut bank = bank().await;
    bank.fen("bo", &["account", "open", "5001", "--currency", "CNY"]);
    bank.fen("anna", &["pay", "5001", "1002", "12.34"]);
    for user in ["op", "auditor"] {
        bank.log_in(user).await;
    }
    let page = bank.page("auditor", "/console/audit?who=Anna");
    assert!(page.contains("badge bad") && page.contains("insufficient funds"), "{page}");
    let changes = || bank.page("auditor", "/console/audit?who=op").matches("badge").count();
    let before = changes();
    bank.page("op", "/console/day-end");
    assert_eq!(changes(), before, "looking at the day-end page changes nothing");
}

#[tokio::test(flavor = "multi_thread")]
async fn account_shows_who_opened_it_and_who_paid() {
    let mut bank = bank().await;
    bank.fen("bo", &["account", "open", "5001", "--currency", "CNY"]);
    bank.fen("anna", &["pay", "1001", "5001", "12.34"]);
    let output = bank.fen("auditor", &["account", "5001"]);
    assert!(output.contains("opened by: person/bo") && output.contains("person/anna"), "{output}");
    let json = bank.fen("auditor", &["account", "5001", "--json"]);
    assert!(
        json.contains("\"opened_by\":\"person/bo\"") && json.contains("\"asked_by\":\"person/anna\""),
        "{json}"
    );
    bank.log_in("bo").await;
    let page = bank.page("bo", "/console/accounts/5001");
    assert!(page.contains("person/bo") && page.contains("person/anna"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
async fn console_settlements_and_vouchers_need_a_role_and_an_approval() {
    let mut bank = bank().await;
    bank.log_in("anna").await;
    bank.log_in("li").await;
    bank.log_in("cy").await;
    let post = |name: &str, path: &str, id: u32, fields: &str| {
        bank.browse(
            name,
            "POST",
            path,
            &format!("form={}&id={id:032x}&{fields}", bank.users[name].form_token),
        )
    };
    let (settle, agreed) = ("/console/loans/17/settle", "amount=900.00&reason=hardship");
    assert!(!bank.page("anna", "/console/loans/17").contains(settle));
    assert_eq!(post("anna", settle, 71, agreed).0, 403);
    let guarantee = "account_id=1002&loan_id=17&guarantor_account_id=1001&amount=5.00";
    assert_eq!(post("anna", "/console/microfinance/add_guarantee", 72, guarantee).0, 403);
    assert_eq!(bank.browse("anna", "GET", "/console/collections", "").0, 200);

    let (_, head, page) = post("li", settle, 73, agreed);
    assert!(head.contains("/console/proposals#1"), "{head}{page}");
    assert!(bank.page("li", "/console/loans/17").contains(settle), "the loan stays open until the approval");
    let proposals = bank.page("li", "/console/proposals");
    assert!(
        proposals.contains("Amount</span> 900.00 CNY") && proposals.contains("/console/products/102"),
        "{proposals}"
    );
    assert!(bank.fen("he", &["approve", "1"]).contains("created"));
    assert!(!bank.page("li", "/console/loans/17").contains(settle));

    let voucher = "narrative=Goodwill&account1=1000&debit1=12.34&account2=1003&credit2=12.34";
    assert_eq!(post("anna", "/console/vouchers", 74, voucher).0, 403);
    let (_, head, page) = post("cy", "/console/vouchers", 75, voucher);
    assert!(head.contains("/console/proposals#2"), "{head}{page}");
    assert!(!bank.page("anna", "/console/vouchers").contains("Goodwill"));
    assert!(bank.fen("di", &["approve", "2"]).contains("created"));
    assert!(bank.page("anna", "/console/vouchers").contains("Goodwill"));
}
