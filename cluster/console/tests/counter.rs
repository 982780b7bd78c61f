//! Tests of the daily jobs at the counter and in accounting: blocks, closures, references and the bank's accounts.

use crate::browser::Browser;
use crate::lending::{bank_with_arrears, browser_with_files};
use crate::staff::{assert_shows, balance, bank, submit_and_follow};
use fen_connection::Connection;
use fen_ledger::LoanNumber;

const PAY: &str = "/console/accounts/1001/pay";

#[tokio::test]
async fn blocked_customer_cannot_pay_until_unblocked() {
    let ledger = bank();
    let (mut teller, action) = (Browser::for_ledger(ledger.clone()), "/console/accounts/1001/set_customer");
    let (account, payment) =
        (teller.open("/console/accounts/1001").await, [("to", "1002"), ("amount", "1.00")]);
    let review = teller.send_form(&account, action, &[("state", "blocked")]).await;
    assert_shows(&review, &["Status blocked"]);
    let blocked = submit_and_follow(&mut teller, &review, action, &[]).await;
    assert_shows(&teller.open("/console/customers/1001").await, &["blocked"]);
    assert_eq!(teller.submit(&blocked, PAY, &payment).await.status, 422);
    assert_shows(
        &teller.submit(&blocked, action, &[("state", "closed")]).await,
        &["Account 1001 is not settled"],
    );
    let active = submit_and_follow(&mut teller, &blocked, action, &[("state", "active")]).await;
    submit_and_follow(&mut teller, &active, PAY, &payment).await;
    assert_eq!(balance(&ledger, 1002), 100);
}

#[tokio::test]
async fn only_a_settled_account_is_closed_and_it_can_be_reopened() {
    let ledger = bank();
    let mut teller = Browser::for_ledger(ledger.clone());
    let (payer, payment) =
        (teller.open("/console/accounts/1001").await, [("to", "1002"), ("amount", "1.00")]);
    assert_shows(&teller.submit(&payer, "/console/accounts/1001/close", &[]).await, &["is not settled"]);
    let empty = teller.open("/console/accounts/1002").await;
    let closed = submit_and_follow(&mut teller, &empty, "/console/accounts/1002/close", &[]).await;
    assert!(!closed.text.contains("/1002/pay"), "{}", closed.visible_text());
    assert_shows(&teller.submit(&payer, PAY, &payment).await, &["The receiving account is closed."]);
    assert!(!teller.open("/console/accounts/1").await.text.contains("/release\""));
    submit_and_follow(&mut teller, &closed, "/console/accounts/1002/reopen", &[]).await;
    submit_and_follow(&mut teller, &payer, PAY, &payment).await;
    assert_eq!(balance(&ledger, 1002), 100);
}

#[tokio::test]
async fn hold_and_payment_have_a_text_as_their_reference() {
    let mut teller = Browser::for_ledger(bank());
    let (account, reference) = (teller.open("/console/accounts/1001").await, ("reference", "2027-CV-0017"));
    let hold = [("amount", "600.00"), reference];
    let held = submit_and_follow(&mut teller, &account, "/console/accounts/1001/hold", &hold).await;
    assert_shows(&held, &["2027-CV-0017 600.00"]);
    let pay = |amount, reference| [("to", "1002"), ("amount", amount), reference];
    assert_shows(&teller.submit(&held, PAY, &pay("500.00", reference)).await, &["Available 400.00 CNY"]);
    let long = ("reference", "2027-CV-00170017");
    assert_shows(&teller.submit(&held, PAY, &pay("12.34", long)).await, &["up to 15 letters"]);
    let paid = submit_and_follow(&mut teller, &held, PAY, &pay("12.34", reference)).await;
    assert_shows(&paid, &["Reference 2027-CV-0017"]);
    assert_shows(&teller.open("/console/search?q=2027-CV-0017").await, &["12.34 CNY"]);
    let released = submit_and_follow(&mut teller, &held, "/console/accounts/1001/release", &[]).await;
    assert_shows(&released, &["Available 987.66"]);
}

#[tokio::test]
async fn new_account_of_the_bank_takes_cash_that_is_in_todays_journal() {
    let directory = tempfile::tempdir().unwrap();
    let chart = include_str!("../../../ops/examples/gl/small-bank.toml");
    std::fs::write(directory.path().join("chart.toml"), chart).unwrap();
    let mut clerk = browser_with_files(bank_with_arrears(), directory.path());
    let (path, fields) =
        ("/console/bank-accounts", [("account", "bank/1"), ("code", "1001"), ("currency", "CNY")]);
    let list = clerk.open(path).await;
    assert_shows(&submit_and_follow(&mut clerk, &list, path, &fields).await, &["bank/1 1000 Cash"]);
    let (account, action) = (clerk.open("/console/accounts/1002").await, "/console/accounts/1002/cash");
    submit_and_follow(&mut clerk, &account, action, &[("cash", "bank/1"), ("amount", "43.21")]).await;
    assert_shows(&clerk.open("/console/accounts/1002").await, &["cash deposit"]);
    let document = clerk.open("/console/accounts/1002/statement.csv").await.text;
    assert!(document.contains(",cash deposit,"), "{document}");
    assert_shows(&clerk.open("/console/journal").await, &["This day is still open", "43.21"]);
}

#[tokio::test]
async fn day_end_page_shows_the_closed_month() {
    let mut operator = Browser::for_ledger(bank_with_arrears());
    let page = operator.open("/console/day-end").await;
    assert_shows(&page, &["Months closed through none yet"]);
    submit_and_follow(&mut operator, &page, "/console/periods", &[("through", "2026-03-31")]).await;
    assert_shows(&operator.open("/console/day-end").await, &["Months closed through 2026-03-31"]);
}

#[tokio::test]
async fn rate_and_term_change_together_and_a_written_off_loan_has_its_list() {
    let ledger = bank_with_arrears();
    let (mut officer, books): (_, &dyn Connection) = (Browser::for_ledger(ledger.clone()), &*ledger);
    let (loan, terms) = (officer.open("/console/loans/5").await, [("rate", "9"), ("periods", "18")]);
    submit_and_follow(&mut officer, &loan, "/console/loans/5/reschedule", &terms).await;
    let changed = books.loan(LoanNumber(5)).unwrap().unwrap();
    // The 18 monthly instalments start with the next one, on 2 May 2026.
    assert_eq!(changed.rate.as_deref(), Some("9"));
    assert_eq!(changed.instalments.last().unwrap().due_on, "2027-10-02");
    let list = "/console/collections?view=written-off";
    assert_shows(&officer.open(list).await, &["No loans match"]);
    submit_and_follow(&mut officer, &loan, "/console/loans/5/write_off", &[]).await;
    assert_shows(&officer.open(list).await, &["Matching loans: 1"]);
}

#[tokio::test]
async fn correction_is_previewed_and_then_posted() {
    let ledger = bank_with_arrears();
    let (mut officer, books): (_, &dyn Connection) = (Browser::for_ledger(ledger.clone()), &*ledger);
    let first_interest = || books.loan(LoanNumber(5)).unwrap().unwrap().instalments[0].due.interest.0;
    let (page, action) = (officer.open("/console/corrections").await, "/console/corrections/rate");
    let fields = |product| [("rate", "6"), ("on", "2026-03-02"), ("product", product)];
    assert_shows(&officer.send_form(&page, action, &fields("103")).await, &["No loans match"]);
    let review = officer.send_form(&page, action, &fields("102")).await;
    assert_shows(&review, &["Will be corrected"]);
    // The first month's interest is 1 % of 12,000.00, and then half of that.
    assert_eq!(first_interest(), 12_000);
    assert_shows(&officer.send_form(&review, action, &[]).await, &["This is correction", "Done"]);
    assert_eq!(first_interest(), 6_000);
    assert_shows(&submit_and_follow(&mut officer, &review, action, &[]).await, &["already processed"]);
}

#[tokio::test]
async fn input_errors_and_file_problems_are_chinese_on_a_chinese_page() {
    let directory = tempfile::tempdir().unwrap();
    let mut officer = browser_with_files(bank_with_arrears(), directory.path());
    officer.open("/console/login/in/zh-Hans").await;
    let (loan, action) = (officer.open("/console/loans/5").await, "/console/loans/5/reschedule");
    let files = officer.open("/console/files").await;
    let file = "id,act,debit_account,credit_account,amount,currency\n1,transfer,1001,77,1.00,CNY\n2,transfer,1001,1002,1.234,CNY\n";
    for page in [
        officer.submit(&loan, action, &[("rate", "x")]).await,
        officer.submit(&loan, action, &[("from_day", "2026-05-02")]).await,
        officer.submit(&loan, action, &[]).await,
        officer
            .submit_with_file(&files, "/console/files/check", &[("message_id", "1")], "file", ("1.csv", file))
            .await,
    ] {
        let text = page.visible_text();
        let is_english = |word: &&str| word.len() > 1 && word.bytes().all(|byte| byte.is_ascii_lowercase());
        let words: Vec<&str> = text.split(' ').collect();
        assert!(!words.windows(2).any(|pair| pair.iter().all(is_english)), "{text}");
    }
}

#[tokio::test]
async fn product_file_is_reviewed_and_registered() {
    let (mut owner, path) = (Browser::for_ledger(bank()), "/console/products");
    let page = owner.open(path).await;
    let terms = "id = 9\nledger = 156\nannual_rate = \"7.5\"\nperiods = 6\n";
    assert_eq!(owner.upload(&page, path, ("9.toml", "id = ")).await.status, 422);
    let page = owner.open(path).await;
    let address = owner.upload(&page, path, ("9.toml", terms)).await.redirect_location.unwrap();
    assert_shows(&owner.open(&address).await, &["The product is registered.", "7.5 % a year, 6 instalments"]);
}
