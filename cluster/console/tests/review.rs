//! Tests of the review before a write, the account picker, the states on pages, downloads and the first run.

use crate::browser::Browser;
use crate::lending::{bank_with_arrears, browser_with_files};
use crate::staff::{assert_shows, balance, bank, submit_and_follow};
use fen_connection::Connection;
use fen_ledger::{Ledger, Timestamp};
use std::sync::Arc;

const PAY: &str = "/console/accounts/1001/pay";

fn execute(ledger: &Ledger, line: &str) {
    let response = Connection::execute_line(ledger, line).unwrap();
    assert!(response.contains("created"), "{response}");
}

async fn name_customer(teller: &mut Browser, customer: u64, name: &str) {
    let page = teller.open(&format!("/console/customers/{customer}")).await;
    submit_and_follow(teller, &page, &format!("/console/customers/{customer}/details"), &[("name", name)])
        .await;
}

#[tokio::test]
async fn payment_is_posted_once_and_only_as_reviewed() {
    let (ledger, directory) = (bank(), tempfile::tempdir().unwrap());
    let mut teller = browser_with_files(ledger.clone(), directory.path());
    name_customer(&mut teller, 1002, "Li Na").await;
    let account = teller.open("/console/accounts/1001").await;
    let review = teller.send_form(&account, PAY, &[("to", "1002"), ("amount", "250.00")]).await;
    assert_shows(
        &review,
        &["Amount 250.00 CNY", "To 1002 Li Na", "1001 1,000.00 CNY 750.00 CNY", "never paid"],
    );
    assert!(!review.text.contains("/console/login/in/"), "a form's response has no address to return to");
    assert_eq!(balance(&ledger, 1001), 100_000);

    execute(
        &ledger,
        r#"{"op":"create_transfers","events":[{"id":8,"debit_account_id":1001,"credit_account_id":1,"amount":"10000","ledger":156,"code":1}]}"#,
    );
    let second = teller.send_form(&review, PAY, &[]).await;
    assert_shows(&second, &["The facts have changed", "1001 900.00 CNY 650.00 CNY"]);
    assert_eq!(balance(&ledger, 1002), 0);
    for _double_click in 0..2 {
        assert_eq!(teller.send_form(&second, PAY, &[]).await.status, 303);
        assert_eq!(balance(&ledger, 1002), 25_000);
    }
}

#[tokio::test]
async fn text_that_cannot_be_stored_is_rejected_before_the_write() {
    let (ledger, directory) = (bank(), tempfile::tempdir().unwrap());
    let mut teller = browser_with_files(ledger.clone(), directory.path());
    let (account, long) = (teller.open("/console/accounts/1001").await, "租".repeat(667));
    let payment =
        teller.submit(&account, PAY, &[("to", "1002"), ("amount", "1.00"), ("purpose", &long)]).await;
    assert_eq!((payment.status, balance(&ledger, 1002)), (422, 0));
    let page = teller.open("/console/customers").await;
    let fields = [("name", "Li Na"), ("notes", long.as_str()), ("currency", "CNY")];
    assert_shows(&teller.submit(&page, "/console/accounts", &fields).await, &["This text is too long"]);
    assert_shows(&teller.open("/console/trial-balance").await, &["code 1 2 0.00"]);
}

#[tokio::test]
async fn picker_asks_about_a_name_fragment_and_a_chart_number() {
    let (ledger, directory) = (bank_with_arrears(), tempfile::tempdir().unwrap());
    let mut clerk = browser_with_files(ledger.clone(), directory.path());
    name_customer(&mut clerk, 1002, "Li Na").await;
    let account = clerk.open("/console/accounts/1001").await;
    let fragment = clerk.submit(&account, PAY, &[("to", "na"), ("amount", "1.00")]).await;
    assert_eq!((fragment.status, balance(&ledger, 1002)), (422, 0));
    assert_shows(&fragment, &["Choose the account", "Li Na [1002] CNY"]);
    for to in ["Li Na [1002]", "li na"] {
        let page = clerk.open("/console/accounts/1001").await;
        submit_and_follow(&mut clerk, &page, PAY, &[("to", to), ("amount", "1.00")]).await;
    }
    assert_eq!(balance(&ledger, 1002), 200);

    // 1001 is the code of the cash account, and the number of a customer's account.
    let (page, action) = (clerk.open("/console/vouchers").await, "/console/vouchers");
    let lines = [
        ("narrative", "Fee"),
        ("account1", "1002"),
        ("debit1", "1.00"),
        ("account2", "1001"),
        ("credit2", "1.00"),
    ];
    let ambiguous = clerk.submit(&page, action, &lines).await;
    assert_shows(&ambiguous, &["Choose the account", "Account code 1001 [1] CNY", "[1001] CNY"]);
    assert_eq!(balance(&ledger, 1002), 200);
}

#[tokio::test]
async fn reversing_one_line_shows_the_whole_voucher() {
    let (ledger, directory) = (bank_with_arrears(), tempfile::tempdir().unwrap());
    let mut clerk = browser_with_files(ledger.clone(), directory.path());
    let page = clerk.open("/console/vouchers").await;
    let lines = [
        ("narrative", "Goodwill"),
        ("account1", "[1]"),
        ("debit1", "20.00"),
        ("account2", "[1001]"),
        ("credit2", "16.80"),
        ("account3", "[1002]"),
        ("credit3", "3.20"),
    ];
    submit_and_follow(&mut clerk, &page, "/console/vouchers", &lines).await;
    let account = clerk.open("/console/accounts/1002").await;
    let address = account.text.split('"').find(|text| text.starts_with("/console/transfers/")).unwrap();
    let (line, action) = (clerk.open(address).await, format!("{address}/reverse"));
    let review = clerk.send_form(&line, &action, &[]).await;
    assert_shows(&review, &["Amount 3.20 CNY", "Amount 16.80 CNY"]);
    assert_shows(&submit_and_follow(&mut clerk, &review, &action, &[]).await, &["All lines of the voucher"]);
}

#[tokio::test]
async fn backdated_settlement_takes_what_was_owed_on_that_day() {
    let ledger = bank_with_arrears();
    let mut teller = Browser::for_ledger(ledger.clone());
    let (loan, action) = (teller.open("/console/loans/5").await, "/console/loans/5/repay");
    assert_eq!(teller.submit(&loan, action, &[("how", "all"), ("amount", "5.00")]).await.status, 422);
    let excess = teller.send_form(&loan, "/console/loans/5/prepay", &[("amount", "12,900.00")]).await;
    assert_shows(&excess, &["is owed. Any excess"]);
    // On the first due date, the principal of 12,000.00 and one month's interest of 1 % were owed.
    let settled =
        submit_and_follow(&mut teller, &loan, action, &[("how", "all"), ("on", "2026-04-02")]).await;
    assert_shows(&settled, &["closed"]);
    assert_eq!(balance(&ledger, 1001), 1_300_000 - 1_212_000);
}

#[tokio::test]
async fn forgiven_instalments_are_not_called_paid() {
    for (form, fields, state) in
        [("write_off", &[][..], "written off"), ("settle", &[("amount", "0")][..], "waived")]
    {
        let mut officer = Browser::for_ledger(bank_with_arrears());
        let loan = officer.open("/console/loans/5").await;
        let page = submit_and_follow(&mut officer, &loan, &format!("/console/loans/5/{form}"), fields).await;
        assert_shows(&page, &[&format!("2026-04-02 {state}")]);
        assert!(!page.text.contains(">paid"), "{}", page.visible_text());
        let case = officer.open("/console/collections/5").await.visible_text();
        assert!(!case.contains("up to date"), "{case}");
    }
}

#[tokio::test]
async fn reservation_shows_how_it_ended() {
    let mut teller = Browser::for_ledger(bank());
    for (end, state) in [("post", "Status paid"), ("release", "Status released")] {
        let (account, fields) =
            (teller.open("/console/accounts/1001").await, [("to", "1002"), ("amount", "1.00")]);
        let address = teller
            .submit(&account, "/console/accounts/1001/reserve", &fields)
            .await
            .redirect_location
            .unwrap();
        let open = teller.open(&address).await;
        assert_shows(&open, &["Status reserved"]);
        submit_and_follow(&mut teller, &open, &format!("{address}/{end}"), &[]).await;
        assert_shows(&teller.open(&address).await, &[state]);
    }
}

#[tokio::test]
async fn review_of_a_day_end_counts_its_days() {
    let directory = tempfile::tempdir().unwrap();
    let mut operator = browser_with_files(bank_with_arrears(), directory.path());
    let page = operator.open("/console/day-end").await;
    let review = operator.send_form(&page, "/console/day-end", &[("through", "2026-05-11")]).await;
    assert_shows(&review, &["Days to close: 30, from 2026-04-12 through 2026-05-11."]);
    assert_shows(&operator.open("/console/day-end").await, &["Business date 2026-04-12"]);
}

#[tokio::test]
async fn calculator_applies_a_subsidy_like_the_ledger() {
    let ledger = bank();
    let product = include_str!("../../../ops/examples/products/consumer-loan.toml");
    let mut product: serde_json::Value = fen_tabular::from_toml(product).unwrap();
    (product["op"], product["id"]) = ("put_product".into(), "104".into());
    execute(&ledger, &product.to_string());
    execute(
        &ledger,
        r#"{"op":"disburse","id":"50","loan_id":"5","account_id":"1001","product_id":"104","amount":"300000",
            "annual_rate":"12","periods":3,"effective_on":"2026-03-02"}"#,
    );
    let mut officer = Browser::for_ledger(ledger);
    let table =
        |text: String| text.split("<tbody").nth(1).unwrap().split("</table>").next().unwrap().to_owned();
    let query =
        "product=104&calculate=1&principal=3000&rate=12&rate_per=year&periods=3&disbursed_on=2026-03-02";
    let calculated = officer.open(&format!("/console/schedule?{query}")).await;
    assert_shows(&calculated, &["Subsidised"]);
    assert!(officer.open("/console/loans/5").await.text.contains(&table(calculated.text)));
}

#[tokio::test]
async fn download_keeps_text_as_text_and_amounts_as_numbers() {
    let directory = tempfile::tempdir().unwrap();
    let mut teller = browser_with_files(bank(), directory.path());
    name_customer(&mut teller, 1001, "=1+1 & <Li>").await;
    let account = teller.open("/console/accounts/1001").await;
    submit_and_follow(&mut teller, &account, PAY, &[("to", "1002"), ("amount", "1,000.00")]).await;
    let page = teller.open("/console/accounts/1002?from=").await;
    assert!(page.text.contains("href=\"/console/accounts/1002?table=0\""), "{}", page.text);
    let workbook = teller.open("/console/accounts/1002?from=&table=0").await.text;
    for cell in ["\"String\">1001 =1+1 &amp; &lt;Li&gt;<", "\"Number\">1000.00<", "\"String\">Balance<"] {
        assert!(workbook.contains(cell), "{cell} in {workbook}");
    }
    assert!(teller.open("/console/customers/1002?table=0").await.text.contains("\"String\">1002<"));
}

#[tokio::test]
async fn empty_ledger_is_set_up_and_serves_a_customer() {
    let (ledger, directory) =
        (Arc::new(Ledger::in_memory(Timestamp::new(1 << 60))), tempfile::tempdir().unwrap());
    let mut owner = browser_with_files(ledger, directory.path());
    let home = owner.open("/console/").await;
    let counter = submit_and_follow(&mut owner, &home, "/console/setup", &[("currency", "eur")]).await;
    assert!(!counter.text.contains("/console/setup"), "{}", counter.visible_text());
    let chart = std::fs::read_to_string(directory.path().join("chart.toml")).unwrap();
    assert_eq!(fen_accounting::Chart::parse(&chart).unwrap().currency.to_string(), "EUR");
    assert_eq!(owner.submit(&home, "/console/setup", &[("currency", "EUR")]).await.status, 303);
    assert_eq!(owner.submit(&home, "/console/setup", &[("currency", "USD")]).await.status, 422);
    let fields = [("name", "Li Na"), ("currency", "EUR"), ("limit", "50.00"), ("product_id", "")];
    let account = submit_and_follow(&mut owner, &counter, "/console/accounts", &fields).await;
    assert_shows(&account, &["Li Na", "Overdraft limit 50.00"]);

    let other = tempfile::tempdir().unwrap();
    let mut stranger = browser_with_files(bank(), other.path());
    assert!(!stranger.open("/console/").await.text.contains("/console/setup"));
}
