//! Console tests from the perspective of a small bank's staff: each page shows the ledger's amounts, and each
//! form applies its change exactly once.

use crate::bank::{FIRST_LOAN, small_bank};
use crate::browser::{Browser, Page};
use fen_connection::{Connection, ConnectionError, ErrorCode, RejectedRequest};
use fen_console::{EmbeddedHost, LoginStore, routes};
use fen_customers::{
    CustomerDetails, CustomerFile, CustomerReply, CustomerRequest, CustomerStore, DetailField, ErasureGuard,
};
use fen_ledger::{AccountId, Ledger, Timestamp};
use fen_paper::SentStatementDirectory;
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

/// Creates a ledger with a cash account, two customers (1001 holds 1,000.00) and a loan product.
pub fn bank() -> Arc<Ledger> {
    // The clock is set to 2 March 2026.
    let ledger = Arc::new(Ledger::in_memory(Timestamp::new(1_772_409_600_000_000_000)));
    let connection: &dyn Connection = &*ledger;
    for line in [
        r#"{"op":"create_accounts","events":[{"id":1,"ledger":156,"code":1001},
            {"id":1001,"ledger":156,"code":1,"flags":["debits_must_not_exceed_credits"]},
            {"id":1002,"ledger":156,"code":1,"flags":["debits_must_not_exceed_credits"]}]}"#,
        r#"{"op":"create_transfers","events":[{"id":7,"debit_account_id":1,"credit_account_id":1001,"amount":"100000","ledger":156,"code":1}]}"#,
        r#"{"op":"put_product","events":[{"id":"102","ledger":156,"amount_max":"5000000","rate_max":"24","rate_per":"year",
            "period":{"unit":"month","every":1},"interest_accrual":"per_period","day_count":"30/360"}]}"#,
    ] {
        let reply = connection.execute_line(line).unwrap();
        assert!(!reply.contains("must") && !reply.contains("error"), "{reply}");
    }
    ledger
}

pub fn balance(ledger: &Ledger, account: u128) -> i128 {
    let record = ledger.lookup_accounts(&[AccountId::new(account)]).unwrap()[0].unwrap();
    let signed = |amount: fen_ledger::Amount| i128::try_from(amount.get()).unwrap();
    signed(record.credits_posted) - signed(record.debits_posted)
}

pub fn assert_shows(page: &Page, texts: &[&str]) {
    let page_text = page.visible_text();
    for text in texts {
        assert!(page_text.contains(text), "{text} in {page_text}");
    }
}

/// Submits a form and follows the redirect.
pub async fn submit_and_follow(
    teller: &mut Browser,
    page: &Page,
    action: &str,
    fields: &[(&str, &str)],
) -> Page {
    let response = teller.submit(page, action, fields).await;
    assert_eq!(response.status, 303, "{}", response.visible_text());
    teller.open(&response.redirect_location.unwrap()).await
}

#[tokio::test]
async fn payment_is_idempotent_and_reversible() {
    let ledger = bank();
    let mut teller = Browser::for_ledger(ledger.clone());
    let customer = teller.open("/console/search?q=1001").await;
    assert_shows(&customer, &["Customer 1001", "1,000.00", "CNY"]);
    let account = teller.open("/console/accounts/1001").await;
    assert_shows(&account, &["Balance 1,000.00 CNY", "Available 1,000.00"]);

    let fields = [("to", "1002"), ("amount", "250.00")];
    let response = teller.submit(&account, "/console/accounts/1001/pay", &fields).await;
    let payment = teller.open(&response.redirect_location.unwrap()).await;
    assert_shows(&payment, &["Paid 250.00 CNY from 1001 to 1002.", "Amount 250.00 CNY"]);
    let resubmitted = teller.submit(&account, "/console/accounts/1001/pay", &fields).await;
    assert_shows(
        &teller.open(&resubmitted.redirect_location.unwrap()).await,
        &["This was already processed and was not repeated."],
    );
    assert_eq!((balance(&ledger, 1001), balance(&ledger, 1002)), (75_000, 25_000));
    let account = teller.open("/console/accounts/1001").await;
    assert_shows(&account, &["Balance 750.00 CNY", "250.00 750.00", "1,000.00 1,000.00"]);

    let reverse_form = payment.text.split("action=\"").find(|form| form.contains("/reverse\"")).unwrap();
    let action = reverse_form.split('"').next().unwrap();
    assert_shows(
        &submit_and_follow(&mut teller, &payment, action, &[]).await,
        &["paid 250.00 CNY back from 1002 to 1001."],
    );
    assert_eq!(balance(&ledger, 1001), 100_000);
}

#[tokio::test]
async fn rejected_form_marks_the_field_and_preserves_input() {
    let ledger = bank();
    let mut teller = Browser::for_ledger(ledger.clone());
    let account = teller.open("/console/accounts/1001").await;
    for (to, amount, reason) in [
        ("1002", "1.000,00", "Invalid amount in CNY: use the format 1234.50."),
        ("1002", "0", "The amount must be above 0."),
        ("9", "5.00", "There is no account 9."),
        ("Anna", "5.00", "Invalid account, loan or payment number"),
        ("1001", "5.00", "Enter a different account."),
        ("1002", "1,000.01", "The paying account has insufficient funds."),
    ] {
        let fields = [("to", to), ("amount", amount)];
        let rejected = teller.submit(&account, "/console/accounts/1001/pay", &fields).await;
        assert_eq!(rejected.status, 422, "{to} {amount}");
        assert_shows(&rejected, &["Failed:", reason, "1001 : Balance 1,000.00 CNY"]);
        let preserved_input = format!("name=\"amount\" value=\"{amount}\"");
        assert!(
            rejected.text.contains(&preserved_input) && rejected.text.contains("aria-invalid"),
            "{}",
            rejected.text
        );
    }
    assert_eq!(balance(&ledger, 1001), 100_000);
    assert_eq!(teller.open("/console/accounts/77").await.status, 404);
    assert_eq!(teller.open("/console/loans/anna").await.status, 404);
}

#[tokio::test]
async fn reservation_is_partially_posted_or_released() {
    let ledger = bank();
    let mut teller = Browser::for_ledger(ledger.clone());
    for (amount, end, fields, expected_message, expected_balance) in [
        (
            "400.00",
            "post",
            &[("amount", "120.00")][..],
            "Paid 120.00 CNY from 1001 to 1002. Released 280.00 CNY.",
            88_000,
        ),
        ("100.00", "release", &[][..], "Released 100.00 CNY of 1001.", 88_000),
    ] {
        let account = teller.open("/console/accounts/1001").await;
        let inputs = [("to", "1002"), ("amount", amount), ("hours", "48")];
        let reserved =
            submit_and_follow(&mut teller, &account, "/console/accounts/1001/reserve", &inputs).await;
        assert_shows(&reserved, &[&format!("Reserved {amount} CNY of 1001 for 1002.")]);
        let action =
            reserved.text.split("action=\"").find(|form| form.contains(&format!("/{end}\""))).unwrap();
        let action = action.split('"').next().unwrap().to_owned();
        assert_shows(&submit_and_follow(&mut teller, &reserved, &action, fields).await, &[expected_message]);
        assert_eq!(balance(&ledger, 1001), expected_balance);
    }
}

#[tokio::test]
async fn loan_is_disbursed_repaid_and_written_off() {
    let ledger = bank();
    let mut officer = Browser::for_ledger(ledger.clone());
    let customer = officer.open("/console/customers/1001").await;
    let inputs = [
        ("account", "1001"),
        ("product", "102"),
        ("amount", "12,000.00"),
        ("rate", "12"),
        ("rate_per", "year"),
        ("periods", "12"),
        ("on", "2026-03-02"),
    ];
    let action = "/console/customers/1001/loans";
    let response = officer.submit(&customer, action, &inputs).await;
    let loan_url = response.redirect_location.unwrap();
    let loan = officer.open(&loan_url).await;
    assert_shows(
        &loan,
        &[
            "Disbursed 12,000.00 CNY to 1001: 12 % a year",
            "Settlement amount today 12,000.00",
            "946.19 120.00",
            "disbursed",
        ],
    );
    assert_eq!(
        officer.submit(&customer, action, &inputs).await.redirect_location.unwrap(),
        loan_url,
        "submitting the form twice creates one loan"
    );
    assert_eq!(balance(&ledger, 1001), 1_300_000);
    assert_shows(
        &officer.open("/console/portfolio").await,
        &["Principal outstanding 12,000.00", "current 1 12,000.00 100.00 %"],
    );

    let repaid = submit_and_follow(
        &mut officer,
        &loan,
        &format!("{loan_url}/repay"),
        &[("how", "amount"), ("amount", "1066.19")],
    )
    .await;
    assert_shows(&repaid, &["Repaid 1,066.19 CNY of loan", "Settlement amount now: 10,933.81."]);
    let event =
        repaid.text.split("name=\"event\" value=\"").nth(1).unwrap().split('"').next().unwrap().to_owned();
    // The latest event is listed first.
    let reversed =
        submit_and_follow(&mut officer, &repaid, &format!("{loan_url}/reverse"), &[("event", &event)]).await;
    assert_shows(&reversed, &["Settlement amount today 12,000.00", "reversed"]);
    // Paying today's full settlement amount closes the loan, and resubmitting the form has no effect.
    let full_repayment = [("how", "amount"), ("amount", "12,000.00"), ("from", "1001")];
    let response = officer.submit(&reversed, &format!("{loan_url}/repay"), &full_repayment).await;
    let settled = officer.open(&response.redirect_location.unwrap()).await;
    assert_shows(&settled, &["Repaid 12,000.00 CNY of loan", "Settlement amount now: 0.00.", "closed"]);
    assert_eq!(officer.submit(&reversed, &format!("{loan_url}/repay"), &full_repayment).await.status, 303);
    assert_eq!(balance(&ledger, 1001), 100_000);
    let event =
        settled.text.split("name=\"event\" value=\"").nth(1).unwrap().split('"').next().unwrap().to_owned();
    let reversed =
        submit_and_follow(&mut officer, &settled, &format!("{loan_url}/reverse"), &[("event", &event)]).await;

    let written_off = submit_and_follow(&mut officer, &reversed, &format!("{loan_url}/write_off"), &[]).await;
    assert_shows(&written_off, &["written off", "Written off 12,000.00", "Record a recovery"]);
    assert_shows(
        &officer.open("/console/trial-balance").await,
        &["Debits equal credits.", "Loans: written off"],
    );
}

#[tokio::test]
async fn invalid_loan_terms_are_reported() {
    let mut officer = Browser::for_ledger(bank());
    let customer = officer.open("/console/customers/1001").await;
    for (field, value, reason) in [
        (
            "rate",
            "25",
            "does not allow this rate. The product allows: up to 50,000.00, CNY, up to 24 % a year.",
        ),
        ("rate", "x", "percentage"),
        ("periods", "many", "Invalid whole number."),
        ("on", "2 March", "Invalid date"),
        ("product", "103", "There is no such product."),
        ("amount", "50,000.01", "The amount is above the product's maximum."),
    ] {
        let mut inputs = vec![
            ("account", "1001"),
            ("product", "102"),
            ("amount", "100.00"),
            ("rate", "12"),
            ("periods", "3"),
            ("on", "2026-03-02"),
        ];
        inputs.retain(|(name, _)| *name != field);
        inputs.push((field, value));
        let rejected = officer.submit(&customer, "/console/customers/1001/loans", &inputs).await;
        assert_eq!(rejected.status, 422, "{field} {value}");
        assert_shows(&rejected, &[reason]);
        assert!(
            rejected.text.contains(&format!("value=\"{value}\"")),
            "{field} {value} is preserved in the form"
        );
    }
}

#[tokio::test]
async fn trial_balance_amounts_link_to_their_entries() {
    let mut manager = Browser::for_ledger(bank());
    let balance = manager.open("/console/trial-balance").await;
    assert_shows(&balance, &["code 1 2 0.00 1,000.00", "code 1001 1 1,000.00 0.00"]);
    let accounts = manager.open("/console/trial-balance/156/1?as_of=").await;
    assert_shows(&accounts, &["1001 0.00 1,000.00 1,000.00 Cr"]);
    assert!(accounts.text.contains("/console/accounts/1001?to="));
    let schedule = manager.open("/console/schedule?product=102&calculate=1&principal=12000&currency=CNY&rate=12&rate_per=year&periods=12&unit=month&every=1&amortisation=equal_instalment&interest=declining&interest_accrual=per_period&day_count=30/360&disbursed_on=2026-03-02").await;
    assert_shows(&schedule, &["1,066.19", "Annualised cost 12.6"]);
    let invalid = manager.open("/console/schedule?calculate=1&principal=12000&currency=CNY&rate=12&periods=0&unit=month&interest=declining&amortisation=equal_instalment&interest_accrual=daily&day_count=act/365&disbursed_on=2026-03-02").await;
    assert!(
        invalid.text.contains("bad\" role=\"alert\">") && !invalid.text.contains("<table"),
        "{}",
        invalid.visible_text()
    );
    assert_shows(
        &manager.open("/console/products/102").await,
        &["up to 50,000.00", "up to 24 % a year", "amount max 50,000.00"],
    );
}

const SALARY_PAYMENT_FILE: &str = r#"{"message_id":"SALARIES-1","initiator":"Employer"}
{"id":"E1","act":"transfer","debit_account":"1001","credit_account":"1002","amount":"100.00","currency":"CNY","remittance":"<script>alert(1)</script>"}
{"id":"E2","act":"transfer","debit_account":"1001","credit_account":"9","amount":"5.00","currency":"CNY"}
"#;

#[tokio::test]
async fn payment_file_is_previewed_approved_and_reported() {
    let (ledger, dir) = (bank(), tempfile::tempdir().unwrap());
    std::fs::write(dir.path().join("rules.toml"), "[release]\nabove = \"50\"\n").unwrap();
    let host = EmbeddedHost::without_login(ledger.clone()).with_files_directory(dir.path());
    let host = host.with_customer_file(Arc::new(CustomerStore::new(dir.path().join("customers"), 0)));
    let mut teller = Browser::new(routes(Arc::new(host), Arc::new(LoginStore::default())));
    let page = teller.open("/console/files").await;
    let preview =
        teller.upload(&page, "/console/files/check", ("salaries.ndjson", SALARY_PAYMENT_FILE)).await;
    assert_shows(
        &preview,
        &[
            "SALARIES-1",
            "105.00 CNY",
            "Another user must approve it.",
            "1 would be rejected by the ledger",
            "account 9 does not exist",
        ],
    );
    assert_eq!(balance(&ledger, 1001), 100_000, "nothing is posted yet");

    let uploads = || std::fs::read_dir(dir.path().join("uploads")).unwrap().count();
    assert_eq!(uploads(), 1);
    let file = submit_and_follow(&mut teller, &preview, "/console/files/submit", &[("by", "anna")]).await;
    assert_shows(&file, &["Submitted SALARIES-1.", "awaiting approval"]);
    assert_eq!(uploads(), 0, "a submitted upload is moved to the payment files");
    let resubmitted =
        submit_and_follow(&mut teller, &preview, "/console/files/submit", &[("by", "anna")]).await;
    assert_shows(&resubmitted, &["Submitted SALARIES-1.", "awaiting approval"]);
    let rejected = teller.upload(&page, "/console/files/check", ("odd.ndjson", "[]")).await;
    assert_eq!((rejected.status, uploads()), (422, 0), "a rejected upload is not stored");
    let action = file.text.split("action=\"").find(|form| form.contains("/release\"")).unwrap();
    let action = action.split('"').next().unwrap().to_owned();
    let rejected = teller.submit(&file, &action, &[("by", "anna")]).await;
    assert_eq!(rejected.status, 422);
    let mut file = submit_and_follow(&mut teller, &file, &action, &[("by", "bo")]).await;
    let file_url = action.trim_end_matches("/release").to_owned();
    // The file is processed in the background.
    let deadline = Instant::now() + Duration::from_mins(1);
    while !file.visible_text().contains("Status Done") {
        assert!(Instant::now() < deadline, "{}", file.visible_text());
        tokio::task::yield_now().await;
        file = teller.open(&file_url).await;
        assert!(!file.visible_text().contains("Processing stopped"), "{}", file.visible_text());
    }
    assert_eq!((balance(&ledger, 1001), balance(&ledger, 1002)), (90_000, 10_000));
    let status_report = teller.open(&format!("{file_url}/answer.csv")).await;
    assert!(status_report.text.contains("E1") && status_report.text.contains("AC"), "{}", status_report.text);
    let statement = teller.open("/console/accounts/1002").await;
    assert!(statement.text.contains("&lt;script&gt;") && !statement.text.contains("<script>alert"));
    let payment = statement.text.split('"').find(|text| text.starts_with("/console/transfers/")).unwrap();
    assert!(teller.open(payment).await.text.contains("&lt;script&gt;alert(1)"));
    let search_results = teller.open("/console/search?q=ALERT+script").await;
    assert!(search_results.text.contains("&lt;script&gt;alert(1)"), "{}", search_results.visible_text());
    assert_shows(&teller.open("/console/search?q=landlord").await, &["No results."]);
}

#[tokio::test]
async fn unmodified_templates_are_accepted() {
    let dir = tempfile::tempdir().unwrap();
    let host = EmbeddedHost::without_login(bank()).with_files_directory(dir.path());
    let mut teller = Browser::new(routes(Arc::new(host), Arc::new(LoginStore::default())));
    let page = teller.open("/console/files").await;
    for (name, sum) in
        [("payments.csv", "100.00 CNY"), ("loans.csv", "12,000.00 CNY"), ("repayments.csv", "500.00 CNY")]
    {
        let template = teller.open(&format!("/console/files/template/{name}")).await;
        let preview = teller.upload(&page, "/console/files/check", (name, &template.text)).await;
        assert_shows(&preview, &[sum]);
    }
}

#[tokio::test]
async fn account_holds_rules_and_limits_are_enforced() {
    let ledger = bank();
    let connection: &dyn Connection = &*ledger;
    connection
        .execute_line(r#"{"op":"put_deposit_product","id":"201","ledger":156,"annual_rate":"0.35"}"#)
        .unwrap();
    let mut teller = Browser::for_ledger(ledger.clone());
    let action_url = |operation: &str| format!("/console/accounts/1001/{operation}");
    let account = teller.open("/console/accounts/1001").await;
    let held = submit_and_follow(&mut teller, &account, &action_url("hold"), &[("amount", "600.00")]).await;
    assert_shows(&held, &["Holds", "Available 400.00"]);
    let payment = [("to", "1002"), ("amount", "500.00")];
    let rejected = teller.submit(&held, &action_url("pay"), &payment).await;
    assert_shows(&rejected, &["Funds in the account are on hold"]);
    let unrestricted = submit_and_follow(&mut teller, &held, &action_url("release"), &[]).await;
    assert_shows(&unrestricted, &["Available 1,000.00"]);

    let rule = [("payee_codes", "1001"), ("payment_max", "300.00")];
    let with_rule = submit_and_follow(&mut teller, &unrestricted, &action_url("set_rule"), &rule).await;
    assert_shows(&with_rule, &["Spent 0.00 0 Payments", "Limit per payment 300.00"]);
    let rejected = teller.submit(&with_rule, &action_url("pay"), &payment).await;
    assert_shows(&rejected, &["does not allow this payee"]);
    let unrestricted = submit_and_follow(&mut teller, &with_rule, &action_url("end_rule"), &[]).await;

    let deposit_fields = [("product_id", "201"), ("on", "2026-03-02")];
    assert_shows(
        &submit_and_follow(&mut teller, &unrestricted, &action_url("open_deposit"), &deposit_fields).await,
        &["Interest-bearing balance 1,000.00"],
    );
    let with_overdraft =
        submit_and_follow(&mut teller, &unrestricted, &action_url("set_limits"), &[("limit", "50.00")]).await;
    assert_shows(&with_overdraft, &["Overdraft limit 50.00", "Available 1,050.00"]);
}

#[tokio::test]
async fn term_deposit_of_the_full_balance_requires_confirmation() {
    let ledger = bank();
    let connection: &dyn Connection = &*ledger;
    let product =
        r#"{"op":"put_deposit_product","id":"206","ledger":156,"annual_rate":"2.75","term":{"months":36}}"#;
    connection.execute_line(product).unwrap();
    let mut teller = Browser::for_ledger(ledger.clone());
    let account = teller.open("/console/accounts/1001").await;
    assert_shows(&account, &["206: CNY, 2.75 %, for 36 months"]);
    let (action_url, product) = ("/console/accounts/1001/open_deposit", [("product_id", "206")]);
    let confirmation = teller.send_form(&account, action_url, &product).await;
    assert_eq!(confirmation.status, 200);
    assert_shows(
        &confirmation,
        &["The entire balance, 1,000.00 CNY, is placed on deposit for 36 months.", "Yes, continue"],
    );
    assert!(
        !teller.open("/console/accounts/1001").await.visible_text().contains("Matures"),
        "nothing changes before confirmation"
    );

    let customer = teller.open("/console/customers/1001").await;
    let invalid = [("customer", "1001"), ("currency", "USD"), ("product_id", "206")];
    let rejected = teller.submit(&customer, "/console/accounts", &invalid).await;
    assert_shows(&rejected, &["This product is in CNY."]);
    let opening = [("customer", "1001"), ("currency", "CNY"), ("product_id", "206")];
    assert_shows(
        &submit_and_follow(&mut teller, &customer, "/console/accounts", &opening).await,
        &["Opened account", "Matures"],
    );
}

#[tokio::test]
async fn credit_start_page_lists_overdue_loans() {
    let mut officer = Browser::for_ledger(small_bank());
    let start = officer.open("/console/?as=credit").await;
    assert_shows(&start, &["Overdue loans", "Arrears and watch list"]);
    let links_to = |loan: u128| start.text.contains(&format!("/console/loans/{loan}\""));
    assert!(
        links_to(FIRST_LOAN) && links_to(FIRST_LOAN + 5) && !links_to(FIRST_LOAN + 1),
        "{}",
        start.visible_text()
    );
}

#[tokio::test]
async fn closing_a_day_is_idempotent() {
    let (ledger, dir) = (bank(), tempfile::tempdir().unwrap());
    let host = EmbeddedHost::without_login(ledger.clone()).with_files_directory(dir.path());
    let mut manager = Browser::new(routes(Arc::new(host), Arc::new(LoginStore::default())));
    let page = manager.open("/console/day-end").await;
    assert_shows(&page, &["Business date none yet"]);
    let mut page =
        submit_and_follow(&mut manager, &page, "/console/day-end", &[("through", "2026-03-02")]).await;
    while !page.visible_text().contains("Closed all days through 2026-03-02: 0 loan updates.") {
        tokio::task::yield_now().await;
        page = manager.open("/console/day-end").await;
    }
    assert_shows(&page, &["Business date 2026-03-03"]);
    let resubmitted =
        submit_and_follow(&mut manager, &page, "/console/day-end", &[("through", "2026-03-02")]).await;
    assert_shows(&resubmitted, &["2026-03-02 is already closed."]);
    let invalid = manager.submit(&page, "/console/day-end", &[("through", "soon")]).await;
    assert_eq!(invalid.status, 422);
    let mistyped = manager.submit(&page, "/console/day-end", &[("through", "2126-03-03")]).await;
    assert_eq!(mistyped.status, 422);
    assert!(mistyped.visible_text().contains("2126-03-03 is after today"), "{}", mistyped.visible_text());
}

#[tokio::test]
async fn customer_names_are_displayed_until_erased() {
    let (ledger, dir) = (bank(), tempfile::tempdir().unwrap());
    let customers = Arc::new(CustomerStore::new(dir.path().join("customers"), 0));
    let host = EmbeddedHost::without_login(ledger.clone()).with_customer_file(customers);
    let mut teller = Browser::new(routes(Arc::new(host), Arc::new(LoginStore::default())));
    let customer = teller.open("/console/customers/1001").await;
    let action = "/console/customers/1001/details";
    let without_name = teller.submit(&customer, action, &[("phone", "138")]).await;
    assert_eq!(without_name.status, 422);
    assert_shows(&without_name, &["Enter a name."]);
    let details = [("name", "王伟"), ("other_name", "Wang <Wei>"), ("phone", "138 0013 8000")];
    let page = submit_and_follow(&mut teller, &customer, action, &details).await;
    assert_shows(
        &page,
        &["王伟 · Customer 1001", "Saved the details of customer 1001.", "Telephone 138 0013 8000"],
    );
    assert!(!page.text.contains("<Wei>"), "the name is HTML-escaped");

    let account = teller.open("/console/accounts/1001").await;
    assert_shows(&account, &["Customer 1001 王伟"]);
    let fields = [("to", "1002"), ("amount", "250.00")];
    submit_and_follow(&mut teller, &account, "/console/accounts/1001/pay", &fields).await;
    assert_shows(&teller.open("/console/accounts/1002").await, &["1001 王伟 250.00 250.00"]);
    for text in ["WEI", "%E7%8E%8B", "13800138000"] {
        assert_shows(&teller.open(&format!("/console/search?q={text}")).await, &["王伟 · Customer 1001"]);
    }

    let start = teller.open("/console/customers").await;
    let new = [("name", "Li Na"), ("currency", "CNY")];
    let opened = submit_and_follow(&mut teller, &start, "/console/accounts", &new).await;
    assert_shows(&opened, &["Opened account", "Li Na"]);
    let search_results = teller.open("/console/search?q=na+li").await;
    assert_shows(&search_results, &["Li Na · Customer", "Balance"]);

    let erase = "/console/customers/1001/erase";
    let rejected = teller.submit(&page, erase, &[]).await;
    assert_shows(&rejected, &["Account 1001 is not settled"]);
    let account = teller.open("/console/accounts/1001").await;
    submit_and_follow(
        &mut teller,
        &account,
        "/console/accounts/1001/pay",
        &[("to", "1002"), ("amount", "750.00")],
    )
    .await;
    let erased = submit_and_follow(&mut teller, &page, erase, &[]).await;
    assert_shows(&erased, &["Erased the name and contact details of customer 1001."]);
    assert_eq!(teller.submit(&page, action, &details).await.status, 409, "this form precedes the erasure");
    let blank = teller.open("/console/customers/1001").await;
    submit_and_follow(&mut teller, &erased, action, &[("name", "Zhao Lin")]).await;
    assert_eq!(teller.submit(&blank, action, &details).await.status, 409, "this form shows no details");
    assert_eq!(teller.submit(&page, action, &details).await.status, 409, "the customer has a new record");
    assert_shows(&teller.open("/console/search?q=WEI").await, &["No results."]);
    assert!(!teller.open("/console/accounts/1002").await.visible_text().contains("王伟"));
}

#[tokio::test]
async fn resubmitted_opening_form_does_not_undo_an_erasure() {
    let directory = tempfile::tempdir().unwrap();
    let customers = Arc::new(CustomerStore::new(directory.path().join("customers"), 0));
    let host = EmbeddedHost::without_login(bank()).with_customer_file(customers);
    let mut teller = Browser::new(routes(Arc::new(host), Arc::new(LoginStore::default())));
    let (form, action) = (teller.open("/console/customers").await, "/console/accounts");
    let fields = |currency| [("name", "Li Na"), ("currency", currency)];
    submit_and_follow(&mut teller, &form, action, &fields("CNY")).await;
    let customer = teller.open("/console/search?q=na+li").await;
    let erase = customer.text.split('"').find(|text| text.ends_with("/erase")).unwrap();
    submit_and_follow(&mut teller, &customer, erase, &[]).await;

    let repeated = submit_and_follow(&mut teller, &form, action, &fields("CNY")).await;
    assert_shows(&repeated, &["already processed"]);
    let renamed = [("name", "Li Na Wang"), ("currency", "CNY")];
    let renamed = submit_and_follow(&mut teller, &form, action, &renamed).await;
    assert_shows(&renamed, &["already processed", "did not save the customer"]);
    assert_shows(&teller.submit(&form, action, &fields("EUR")).await, &["the new input was not applied"]);
    assert_shows(&teller.open("/console/search?q=na+li").await, &["No results."]);
}

#[tokio::test]
async fn opening_form_that_saved_no_details_does_not_undo_an_erasure() {
    let directory = tempfile::tempdir().unwrap();
    let store = CustomerStore::new(directory.path().join("customers"), 0);
    let customers = Arc::new(FailingOnce { store, failed_changes: OnceLock::new() });
    let host = EmbeddedHost::without_login(bank()).with_customer_file(customers.clone());
    let mut teller = Browser::new(routes(Arc::new(host), Arc::new(LoginStore::default())));
    let (form, action) = (teller.open("/console/customers").await, "/console/accounts");
    let fields = [("name", "Li Na"), ("currency", "CNY")];
    assert_ne!(teller.submit(&form, action, &fields).await.status, 303);
    let changes = customers.failed_changes.get().unwrap().clone();
    let customer = changes[0].0;
    customers.store.execute(CustomerRequest::Change(changes)).unwrap();
    customers.store.execute(CustomerRequest::Erase(customer)).unwrap();

    assert_shows(
        &submit_and_follow(&mut teller, &form, action, &fields).await,
        &["did not save the customer"],
    );
    assert_shows(&teller.open("/console/search?q=na+li").await, &["No results."]);
}

/// A customer file whose first guarded change fails.
struct FailingOnce {
    store: CustomerStore,
    failed_changes: OnceLock<Vec<(u64, CustomerDetails)>>,
}

impl CustomerFile for FailingOnce {
    fn execute(&self, request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
        self.store.execute(request)
    }

    fn change_unless_erased(
        &self,
        changes: Vec<(u64, CustomerDetails)>,
        guard: ErasureGuard,
    ) -> Result<CustomerReply, ConnectionError> {
        if self.failed_changes.set(changes.clone()).is_ok() {
            return Err(ConnectionError::Rejected(RejectedRequest {
                code: ErrorCode::InvalidRequest,
                cause: None,
                message: "injected fault".to_owned(),
                is_outcome_unknown: false,
            }));
        }
        self.store.change_unless_erased(changes, guard)
    }
}

#[tokio::test]
async fn resubmitted_opening_form_saves_the_details_that_the_first_submission_did_not() {
    let directory = tempfile::tempdir().unwrap();
    let store = CustomerStore::new(directory.path().join("customers"), 0);
    let customers = Arc::new(FailingOnce { store, failed_changes: OnceLock::new() });
    let host = EmbeddedHost::without_login(bank()).with_customer_file(customers);
    let mut teller = Browser::new(routes(Arc::new(host), Arc::new(LoginStore::default())));
    let (form, action) = (teller.open("/console/customers").await, "/console/accounts");
    let fields = [("name", "Li Na"), ("currency", "CNY")];
    assert_ne!(teller.submit(&form, action, &fields).await.status, 303);
    assert_shows(&submit_and_follow(&mut teller, &form, action, &fields).await, &["already processed"]);
    assert_shows(&teller.open("/console/search?q=na+li").await, &["Li Na"]);
}

#[tokio::test]
async fn duplicate_identity_number_needs_confirmation() {
    let directory = tempfile::tempdir().unwrap();
    let customers = Arc::new(CustomerStore::new(directory.path().join("customers"), 0));
    let host = EmbeddedHost::without_login(bank()).with_customer_file(customers);
    let mut teller = Browser::new(routes(Arc::new(host), Arc::new(LoginStore::default())));
    let fields = [("name", "Wang Wei"), ("identity", "X 1234567"), ("currency", "CNY")];
    let page = teller.open("/console/customers").await;
    submit_and_follow(&mut teller, &page, "/console/accounts", &fields).await;
    let page = teller.open("/console/customers").await;
    let again = teller.send_form(&page, "/console/accounts", &fields).await;
    assert_shows(&again, &["This identity number already belongs to a customer", "Wang Wei"]);
}

/// A customer file that has lost the keys of its records, and so reads none of them.
struct LostKeys(CustomerStore);

impl CustomerFile for LostKeys {
    fn execute(&self, request: CustomerRequest) -> Result<CustomerReply, ConnectionError> {
        if matches!(request, CustomerRequest::Read(_)) {
            return Ok(CustomerReply::Details(None));
        }
        self.0.execute(request)
    }
}

#[tokio::test]
async fn unreadable_customer_is_erased_despite_a_balance_and_leaves_no_mailed_statement() {
    let directory = tempfile::tempdir().unwrap();
    let customers = Arc::new(LostKeys(CustomerStore::new(directory.path().join("customers"), 0)));
    let store: &dyn CustomerFile = &customers.0;
    store
        .upsert_customers(vec![(1001, CustomerDetails::default().with(DetailField::Name, "Li Na"))])
        .unwrap();
    let outbox = SentStatementDirectory(directory.path().join("sent"));
    std::fs::create_dir(&outbox.0).unwrap();
    outbox.register(directory.path()).unwrap();
    outbox.record_customers_in_file("march.csv", &BTreeSet::from([1001])).unwrap();
    std::fs::write(outbox.0.join("march.csv"), "Li Na").unwrap();

    let host = EmbeddedHost::without_login(bank()).with_files_directory(directory.path());
    let host = host.with_customer_file(customers.clone());
    let mut teller = Browser::new(routes(Arc::new(host), Arc::new(LoginStore::default())));
    let page = teller.open("/console/customers/1001").await;
    assert_shows(&page, &["1,000.00"]);
    submit_and_follow(&mut teller, &page, "/console/customers/1001/erase", &[]).await;
    assert!(store.lookup_details(1001).unwrap().is_none());
    assert_eq!(std::fs::read_to_string(outbox.0.join("march.csv")).unwrap(), "");
}

#[tokio::test]
async fn unreadable_rules_are_not_replaced_by_the_defaults() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::create_dir(directory.path().join("rules.toml")).unwrap();
    let host = EmbeddedHost::without_login(bank()).with_files_directory(directory.path());
    let mut teller = Browser::new(routes(Arc::new(host), Arc::new(LoginStore::default())));
    let page = teller.open("/console/files").await;
    let rejected =
        teller.upload(&page, "/console/files/check", ("salaries.ndjson", SALARY_PAYMENT_FILE)).await;
    assert_eq!(rejected.status, 422);
    assert_shows(&rejected, &["rules.toml: "]);
}
