//! Attempts to bypass amount limits: through account agreements instead of payments, under another name, or
//! in small increments.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::bank::{Bank, CNY, USD, customer_account_id};

use fen_access::Role;
use fen_access::access::Scope;
use fen_api::ClientError;
use fen_book::BusinessDate;
use fen_book::payment_files::{BatchNextStep, BatchOperation, BatchProgress};

const PRODUCTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/deposits");

/// Creates a bank with a teller and a loan officer limited to 50.00 without approval, and an unlimited one of
/// each.
async fn bank() -> Bank {
    let mut bank = Bank::open();
    for name in ["current.toml", "savings.toml"] {
        let text = std::fs::read_to_string(format!("{PRODUCTS}/{name}")).unwrap();
        bank.write(name, &text.replace("978", &CNY.to_string()));
    }
    bank.fen("root", &["deposit", "product", "current.toml", "savings.toml"]);
    let [own, saved] = [1, 2].map(|number| customer_account_id(1_000, number).to_string());
    for (account, product) in [("1001", "204"), ("1002", "202"), (&own, "204"), (&saved, "202")] {
        let opened = bank.fen("root", &["deposit", "open", account, "--product", product]);
        assert!(opened.contains("earns interest from today"), "{opened}");
    }
    let small = Scope { ledgers: [CNY].into(), amount_limit: Some(5_000), ..Scope::default() };
    for (name, role, scope) in [
        ("anna", Role::Teller, small.clone()),
        ("bo", Role::Teller, Scope::default()),
        ("cy", Role::Teller, Scope { ledgers: [CNY].into(), daily_limit: Some(10_000), ..Scope::default() }),
        ("li", Role::LoanOfficer, small.clone()),
        ("sub", Role::PaymentFileSubmitter, small),
        (
            "tom",
            Role::PaymentFileSubmitter,
            Scope { ledgers: [CNY].into(), daily_limit: Some(10_000), ..Scope::default() },
        ),
        ("rel", Role::PaymentFileApprover, Scope::default()),
        ("eva", Role::Teller, Scope { ledgers: [USD].into(), ..Scope::default() }),
        ("he", Role::LoanOfficer, Scope::default()),
        ("op", Role::Operator, Scope::default()),
        ("sun", Role::SecurityOfficer, Scope::default()),
        ("wu", Role::SecurityOfficer, Scope::default()),
    ] {
        bank.add_user(name, &[(role, scope)]).await;
    }
    bank.enforce_grants("sun").await;
    bank
}

#[tokio::test(flavor = "multi_thread")]
async fn sweep_to_another_customer_counts_as_unlimited_payment() {
    let bank = bank().await;
    let [own, saved] = [1, 2].map(|number| customer_account_id(1_000, number).to_string());
    let agreed = bank.fen("anna", &["deposit", "sweep", &own, "--to", &saved, "--ceiling", "0.00"]);
    assert!(
        agreed.contains("At the end of each day"),
        "a sweep between a customer's own accounts needs no approval: {agreed}"
    );
    let sweep = ["deposit", "sweep", "1001", "--to", "1002", "--ceiling", "0.00"];
    // A user who may not make payments cannot make them through a sweep.
    assert!(bank.fen("li", &sweep).contains("create_transfers: person/li lacks the role"));
    let proposed = bank.fen("anna", &sweep);
    assert!(
        proposed.contains("limit of 50.00 CNY that person/anna may move without approval")
            && proposed.contains("it waits as proposal 1"),
        "{proposed}"
    );
    let proposals = bank.fen("bo", &["proposals"]);
    assert!(proposals.contains("any balance above 0.00 CNY is moved to account 1002"), "{proposals}");
    let closed = bank.fen("op", &["day-end", "run", "--through", "2026-03-02"]);
    assert!(closed.contains("Closed through"), "{closed}");
    assert!(bank.fen("bo", &["account", "1001"]).contains("900,000.00"), "no money has moved");
    let approved = bank.fen("bo", &["approve", "1"]);
    assert!(approved.contains("created"), "{approved}");
}

#[tokio::test(flavor = "multi_thread")]
async fn spending_rule_remainder_to_another_customer_needs_approval() {
    let bank = bank().await;
    let proposed = bank.fen("he", &["rule", "set", "1001", "--until", "2026-03-31", "--rest-to", "1002"]);
    assert!(proposed.contains("it waits as proposal 1"), "{proposed}");
    let proposals = bank.fen("he", &["proposals"]);
    assert!(proposals.contains("until 2026-03-31, then the remainder goes to account 1002"), "{proposals}");
    // Approving the rule authorises a payment of any amount.
    assert!(bank.fen("li", &["approve", "1"]).contains("does not reach this amount; the limit is 50.00 CNY"));
    let set = bank.fen("he", &["rule", "set", "1001", "--payment-max", "10.00"]);
    assert!(!set.contains("waits"), "a rule that only restricts needs no approval: {set}");
}

#[tokio::test(flavor = "multi_thread")]
async fn manual_interest_counts_against_the_officers_limit() {
    let bank = bank().await;
    let command = |interest: u64| {
        format!(
            "{{\"op\":\"value_transfer\",\"account_id\":\"1001\",\"transfer_id\":\"5\",\"value_on\":\"2026-03-02\",\"interest\":\"{interest}\",\"tax\":\"0\"}}"
        )
    };
    assert!(bank.exec("li", &command(5_001)).contains("it waits as proposal 1"));
    let reply = bank.exec("li", &command(5_000));
    assert!(!reply.contains("waits") && !reply.contains("lacks"), "{reply}");
}

#[tokio::test(flavor = "multi_thread")]
async fn posting_another_users_reservation_is_subject_to_the_limit() {
    let bank = bank().await;
    assert!(bank.fen("bo", &["reserve", "1001", "1002", "60.00", "--id", "501"]).contains("501"));
    let proposed = bank.fen("anna", &["post", "501"]);
    assert!(proposed.contains("it waits as proposal 1"), "{proposed}");
    assert!(bank.fen("bo", &["approve", "1"]).contains("created"));
    assert!(bank.fen("bo", &["account", "1001"]).contains("899,940.00"));
    // Voiding a reservation moves no money.
    bank.fen("bo", &["reserve", "1001", "1002", "60.00", "--id", "502"]);
    assert!(!bank.fen("anna", &["void", "502"]).contains("waits"));
}

#[tokio::test(flavor = "multi_thread")]
async fn blocking_a_customer_applies_to_every_currency() {
    let bank = bank().await;
    let [yuan, dollars] = [1, 9].map(|number| customer_account_id(1_000, number).to_string());
    bank.fen("bo", &["account", "open", &dollars, "--currency", "USD"]);
    assert!(bank.fen("bo", &["pay", "2001", &dollars, "90.00"]).contains("Paid 90.00"));
    let blocked = bank.fen("anna", &["customer", &yuan, "--state", "blocked"]);
    assert!(blocked.contains("blocked"), "{blocked}");
    let rejected = bank.fen("bo", &["pay", &dollars, "2001", "40.00"]);
    assert!(rejected.contains("customer may not pay"), "{rejected}");
}

#[tokio::test(flavor = "multi_thread")]
async fn proposal_stays_open_after_approver_exceeds_limit() {
    let bank = bank().await;
    assert!(bank.fen("anna", &["pay", "1001", "1002", "60.00"]).contains("it waits as proposal 1"));
    assert!(bank.fen("cy", &["pay", "1001", "1002", "50.00"]).contains("Paid 50.00"));
    // Approving this would bring the teller's total for today to 110.00.
    let over_limit = bank.fen("cy", &["approve", "1"]);
    assert!(over_limit.contains("does not reach this amount; the limit is 100.00 CNY a day"), "{over_limit}");
    assert!(bank.fen("bo", &["approve", "1"]).contains("created"));
    // Only the ledger knows the amount due, which is in the thousands.
    bank.fen("op", &["day-end", "run", "--through", "2026-06-02"]);
    let due = bank.fen("anna", &["loan", "repay", "17", "due"]);
    assert!(due.contains("it waits as proposal 2"), "{due}");
    let over_limit = bank.fen("cy", &["approve", "2"]);
    assert!(over_limit.contains("does not reach this amount"), "{over_limit}");
    let approved = bank.fen("bo", &["approve", "2"]);
    assert!(approved.contains("created"), "{approved}");
}

#[tokio::test(flavor = "multi_thread")]
async fn file_above_submitter_limit_needs_approval() {
    let mut bank = bank().await;
    bank.log_in("op").await;
    let paid = || bank.fen("bo", &["account", "1002"]).contains("100,060.00");
    let file = |amount: &str| {
        format!(
            "id,act,debit_account,credit_account,creditor_name,amount,currency\nS-1,transfer,1001,1002,Payee,{amount},CNY\n"
        )
    };
    // No submission rules require approval here.
    bank.write("large.csv", &file("60.00"));
    let submitted = bank.fen("sub", &["batch", "submit", "large.csv"]);
    assert!(submitted.contains("awaiting approval"), "{submitted}");
    bank.fen("rel", &["batch", "run"]);
    assert!(!paid(), "the file is not approved yet");
    let is_id = |word: &&str| word.len() == 32 && word.bytes().all(|byte| byte.is_ascii_hexdigit());
    let id = submitted.split_whitespace().find(is_id).unwrap();
    // A user who closes days sees which files are due, but not their content.
    let page = bank.page("op", &format!("/console/files/{id}/answer.csv"));
    assert!(page.contains("person/op lacks the role"), "{page}");
    let released = bank.fen("rel", &["batch", "release", id]);
    bank.fen("rel", &["batch", "run"]);
    assert!(paid(), "{released}");
    bank.write("standing.csv", &file("60.00"));
    let standing = bank.fen("sub", &["batch", "standing", "create", "standing.csv", "--every", "month"]);
    assert!(standing.contains("exceeds the limit of person/sub"), "{standing}");
    // Several small files cannot exceed the daily limit together.
    let submitted = [("P-1", "60.01"), ("P-2", "40.02"), ("P-3", "39.99")].map(|(name, amount)| {
        bank.write("part.csv", &file(amount).replace("S-1", name));
        bank.fen("tom", &["batch", "submit", "part.csv", "--message-id", name])
    });
    let awaits_release = |reply: &String| reply.contains("awaiting approval");
    assert_eq!(submitted.each_ref().map(awaits_release), [false, true, false], "{submitted:?}");
    let created = [("S-2", "60.01"), ("S-3", "40.00"), ("S-4", "39.99")].map(|(name, amount)| {
        bank.write("standing.csv", &file(amount).replace("S-1", name));
        let every_day = ["--every", "day", "--from", "2099-01-01"];
        bank.fen("tom", &[&["batch", "standing", "create", "standing.csv"][..], &every_day].concat())
    });
    let is_rejected = |reply: &String| reply.contains("does not reach the total of all payments");
    assert_eq!(created.each_ref().map(is_rejected), [false, true, false], "{created:?}");
}

/// A teller for another currency cannot block payments that other users submitted.
#[tokio::test(flavor = "multi_thread")]
async fn scoped_teller_cannot_block_files_in_other_currencies() {
    let bank = bank().await;
    let file = "id,act,debit_account,credit_account,creditor_name,amount,currency\nS-1,transfer,1001,1002,Payee,10.00,CNY\n";
    bank.write("rent.csv", file);
    let submitted = bank.fen("sub", &["batch", "submit", "rent.csv"]);
    let (entries, _) = bank.client_for_user("rel").list_payment_files(0, "").await.unwrap();
    let key = entries[0].file.key;
    let teller = bank.client_for_user("eva");
    let report =
        BatchOperation::Report { key, progress: BatchProgress::default(), next: BatchNextStep::Done };
    for command in [report, BatchOperation::Begin { day: BusinessDate::new(40_000) }] {
        let reply = teller.submit_payment_file_command(&command).await;
        assert!(matches!(reply, Err(ClientError::Refused(_))), "{command:?}: {reply:?}");
    }
    let texts =
        fen_customers::TextRequest::Store(vec![((fen_customers::TextFile::new(key), 1), "x".to_owned())]);
    let command = serde_json::json!({"customers": fen_customers::CustomerRequest::Texts(texts)});
    let reply = teller.send_access_command(&command.to_string()).await;
    assert!(matches!(reply, Err(ClientError::Refused(_))), "{reply:?}");
    bank.fen("rel", &["batch", "run"]);
    assert!(bank.fen("bo", &["account", "1002"]).contains("100,010.00"), "{submitted}");
}

#[tokio::test(flavor = "multi_thread")]
async fn resubmitted_form_does_not_restore_old_values() {
    let mut bank = bank().await;
    bank.log_in("anna").await;
    let form = format!("form={}&id={:032x}&name=Li+Na", bank.users["anna"].form_token, 77);
    let send = || bank.browse("anna", "POST", "/console/customers/1003/details", &form);
    assert_eq!(send().0, 303);
    assert!(bank.fen("bo", &["customer", "1003"]).contains("Li Na"));
    bank.fen("bo", &["customer", "1003", "--name", "Wang Wei"]);
    assert_eq!(send().0, 303);
    let name = bank.fen("bo", &["customer", "1003"]);
    assert!(name.contains("Wang Wei"), "{name}");
}

#[tokio::test(flavor = "multi_thread")]
async fn account_turnover_requires_customer_access() {
    let mut bank = Bank::open();
    for (name, role) in [
        ("po", Role::ProductOwner),
        ("re", Role::Reader),
        ("sun", Role::SecurityOfficer),
        ("wu", Role::SecurityOfficer),
    ] {
        bank.add_user(name, &[(role, Scope::default())]).await;
    }
    bank.enforce_grants("sun").await;
    let single_account = ["turnover", "--account", "1001"];
    let rejected = bank.fen("po", &single_account);
    assert!(rejected.contains("person/po lacks the role"), "{rejected}");
    for (user, arguments) in [("re", &single_account[..]), ("po", &["turnover"])] {
        let reply = bank.fen(user, arguments);
        assert!(reply.contains("900,000.00"), "bank-wide totals are visible to them: {reply}");
    }
}
