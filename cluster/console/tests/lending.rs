//! Tests of the pages for servicing loans, collections and accounting. `check/collector.py` follows a whole
//! collector's day and a month-end in a real browser.

use crate::browser::Browser;
use crate::staff::{assert_shows, balance, bank, submit_and_follow};
use fen_accounting::exchange::ExchangeOrder;
use fen_accounting::rates::ExchangeRates;
use fen_connection::Connection;
use fen_console::{EmbeddedHost, LoginStore, routes};
use fen_customers::CustomerStore;
use fen_ledger::{AccountId, BusinessDate, Ledger, LoanNumber, TransferId};
use fen_terms::{Currency, Day};
use std::path::Path;
use std::sync::Arc;

/// Creates a ledger in which loan 5, of 12,000.00 at 12 %, has missed its instalment of 1,066.19 on 2 April.
/// Ten days of penalty interest on its principal, 946.19 at 18 %, bring the arrears to 1,070.92.
pub fn bank_with_arrears() -> Arc<Ledger> {
    let ledger = bank();
    let connection: &dyn Connection = &*ledger;
    let reply = connection.execute_line(
        r#"{"op":"disburse","id":"50","loan_id":"5","account_id":"1001","product_id":"102","amount":"1200000",
            "annual_rate":"12","periods":12,"effective_on":"2026-03-02"}"#,
    );
    assert!(reply.unwrap().contains("created"));
    let through = Day::parse("2026-04-11").unwrap();
    connection.run_day_end(BusinessDate::from(through)).unwrap();
    ledger
}

pub fn browser_with_files(ledger: Arc<Ledger>, directory: &Path) -> Browser {
    let customers = Arc::new(CustomerStore::new(directory.join("customers"), 0));
    let host =
        EmbeddedHost::without_login(ledger).with_files_directory(directory).with_customer_file(customers);
    Browser::new(routes(Arc::new(host), Arc::new(LoginStore::default())))
}

#[tokio::test]
async fn preview_changes_nothing_until_it_is_confirmed() {
    let ledger = bank_with_arrears();
    let connection: &dyn Connection = &*ledger;
    let schedule = || connection.loan(LoanNumber(5)).unwrap().unwrap().instalments;
    let (mut officer, before) = (Browser::for_ledger(ledger.clone()), schedule());
    let (loan, action) = (officer.open("/console/loans/5").await, "/console/loans/5/reschedule");
    assert!(loan.text.contains("badge careful") && loan.text.contains("type=\"date\""), "{}", loan.text);
    let invalid = officer.submit(&loan, action, &[("periods", "many")]).await;
    assert_eq!(invalid.status, 422);
    let preview = officer.send_form(&loan, action, &[("periods", "24")]).await;
    assert_eq!(schedule(), before);
    submit_and_follow(&mut officer, &preview, action, &[]).await;
    let last = schedule().pop().unwrap();
    assert_ne!(last.due_on, before.last().unwrap().due_on);
    assert_shows(&preview, &[&format!("Last instalment due on 2027-03-02 {}", last.due_on)]);
}

#[tokio::test]
async fn loan_is_quoted_partly_waived_and_settled() {
    let ledger = bank_with_arrears();
    let mut officer = Browser::for_ledger(ledger.clone());
    let quote = officer.open("/console/loans/5/quote?on=2026-05-02").await;
    assert_shows(&quote, &["Settlement amount on 2026-05-02", "Principal 12,000.00"]);
    assert_eq!(officer.open("/console/loans/5/quote?on=soon").await.status, 400);
    assert_eq!(officer.open("/console/loans/6/quote").await.status, 404);
    let loan = officer.open("/console/loans/5").await;
    let waiver = [("kind", "interest"), ("amount", "120.00")];
    let waived = submit_and_follow(&mut officer, &loan, "/console/loans/5/waive_debt", &waiver).await;
    assert_shows(&waived, &["Past due 950.92"]);
    let settled =
        submit_and_follow(&mut officer, &waived, "/console/loans/5/settle", &[("amount", "9,000.00")]).await;
    assert_shows(&settled, &["Settlement amount now: 0.00.", "closed"]);
    assert_eq!(balance(&ledger, 1001), 400_000);
}

#[tokio::test]
async fn work_list_filters_and_rejects_invalid_input() {
    let mut collector = Browser::for_ledger(bank_with_arrears());
    let list = collector.open("/console/collections?range=1-30&product=102").await;
    assert_shows(&list, &["Matching loans: 1", "1,070.92"]);
    for query in ["range=31-60", "product=103", "officer=nobody"] {
        let page = collector.open(&format!("/console/collections?{query}")).await;
        assert_shows(&page, &["No loans match this selection."]);
    }
    assert_eq!(collector.open("/console/collections?after=x").await.status, 400);
    assert_eq!(collector.submit(&list, "/console/collections", &[]).await.status, 422);
    let case = collector.open("/console/collections/5").await;
    for (amount, due_on) in [("0", "2026-04-20"), ("5.00", ""), ("5.00", "2026-01-01")] {
        let fields = [("amount", amount), ("due_on", due_on)];
        assert_eq!(collector.submit(&case, "/console/collections/5/promise", &fields).await.status, 422);
    }
}

#[tokio::test]
async fn voucher_must_balance_and_is_posted_once() {
    let (ledger, directory) = (bank_with_arrears(), tempfile::tempdir().unwrap());
    let mut accountant = browser_with_files(ledger.clone(), directory.path());
    let (page, action) = (accountant.open("/console/vouchers").await, "/console/vouchers");
    let fields = |account, credit| {
        [
            ("narrative", "Goodwill"),
            ("account1", "Cash [1]"),
            ("debit1", "5.00"),
            ("account3", account),
            ("credit3", credit),
        ]
    };
    for (account, credit, reason) in [
        ("1002", "4.00", "Debits of 5.00 do not equal credits of 4.00."),
        ("1002", "", "Enter either a debit or a credit"),
        ("9", "5.00", "There is no account 9."),
    ] {
        assert_shows(&accountant.submit(&page, action, &fields(account, credit)).await, &[reason]);
    }
    submit_and_follow(&mut accountant, &page, action, &fields("1002", "5.00")).await;
    let posted = submit_and_follow(&mut accountant, &page, action, &fields("1002", "5.00")).await;
    assert_shows(&posted, &["already processed", "Goodwill"]);
    assert_eq!(balance(&ledger, 1002), 500);
    let reverse = posted.text.split('"').find(|text| text.ends_with("/reverse")).unwrap();
    submit_and_follow(&mut accountant, &posted, reverse, &[]).await;
    assert_eq!(balance(&ledger, 1002), 0);
}

#[tokio::test]
async fn settings_files_name_products_and_report_their_errors() {
    let (ledger, directory) = (bank_with_arrears(), tempfile::tempdir().unwrap());
    let names = "interbank = \"https://pay.example/\"\n[loan_products]\n102 = { en = \"Stall <loan>\", zh-Hans = \"摊位贷\" }\n";
    std::fs::write(directory.path().join("console.toml"), names).unwrap();
    std::fs::write(directory.path().join("chart.toml"), "name = 5").unwrap();
    let mut manager = browser_with_files(ledger, directory.path());
    for path in ["/console/loans/5", "/console/products", "/console/dashboard"] {
        assert_shows(&manager.open(path).await, &["Stall &lt;loan&gt;", "Other banks"]);
    }
    assert_shows(
        &manager.open("/console/balance-sheet").await,
        &["needs the bank's chart of accounts", "chart.toml: "],
    );
    manager.get("/console/login/in/zh-Hans").await;
    assert_shows(&manager.open("/console/loans/5").await, &["摊位贷"]);
}

#[tokio::test]
async fn takings_loan_is_repaid_from_a_sale_and_collateral_can_be_pledged() {
    let ledger = bank_with_arrears();
    let mut officer = Browser::for_ledger(ledger.clone());
    let (customer, action) =
        (officer.open("/console/customers/1002").await, "/console/microfinance/disburse_takings_loan");
    let terms = |share| {
        [
            ("product_id", "102"),
            ("amount", "10,000.00"),
            ("fee", "1,400.00"),
            ("share", share),
            ("final_on", "2027-10-01"),
            ("period_days", "60"),
        ]
    };
    let invalid = officer.submit(&customer, action, &terms("101")).await;
    assert_shows(&invalid, &["Share of each sale (%): must be above 0 and at most 100"]);
    let address = officer.submit(&invalid, action, &terms("13")).await.redirect_location.unwrap();
    let payer = officer.open("/console/accounts/1001").await;
    let sale = [("to", "1002"), ("amount", "100.00")];
    submit_and_follow(&mut officer, &payer, "/console/accounts/1001/pay", &sale).await;
    assert_shows(&officer.open(&address).await, &["Still owed 11,387.00", "Paid to date 13.00"]);

    let register = officer.open("/console/accounts/1002/security").await;
    let item = [("collateral_id", "1"), ("kind", "vehicle"), ("value", "3,000.00")];
    let register =
        submit_and_follow(&mut officer, &register, "/console/microfinance/put_collateral", &item).await;
    assert_shows(&register, &["1 vehicle 3,000.00 0.00"]);
    let (security, pledge) =
        (officer.open(&format!("{address}/security")).await, "/console/microfinance/pledge_collateral");
    let excessive =
        officer.submit(&security, pledge, &[("collateral_id", "1"), ("amount", "3,000.01")]).await;
    assert_shows(&excessive, &["Amount: exceeds the item's value"]);
    let pledged =
        submit_and_follow(&mut officer, &security, pledge, &[("collateral_id", "1"), ("amount", "3,000.00")])
            .await;
    assert_shows(&pledged, &["Secured 3,000.00"]);
    let released =
        submit_and_follow(&mut officer, &pledged, "/console/microfinance/release_collateral", &[]).await;
    assert_shows(&released, &["Secured 0.00"]);
}

#[tokio::test]
async fn guarantor_pays_the_arrears_when_called() {
    let ledger = bank_with_arrears();
    let mut officer = Browser::for_ledger(ledger.clone());
    let payer = officer.open("/console/accounts/1001").await;
    let savings = [("to", "1002"), ("amount", "5,000.00")];
    submit_and_follow(&mut officer, &payer, "/console/accounts/1001/pay", &savings).await;
    let (security, add) =
        (officer.open("/console/loans/5/security").await, "/console/microfinance/add_guarantee");
    let guarantee = |account| [("guarantor_account_id", account), ("amount", "2,000.00")];
    assert_shows(&officer.submit(&security, add, &guarantee("9")).await, &["There is no account 9."]);
    let guaranteed = submit_and_follow(&mut officer, &security, add, &guarantee("1002")).await;
    for _resubmission in 0..2 {
        submit_and_follow(&mut officer, &guaranteed, "/console/microfinance/call_guarantee", &[]).await;
        assert_eq!(balance(&ledger, 1002), 500_000 - 107_092);
    }
}

#[tokio::test]
async fn product_is_repriced_from_its_page() {
    let ledger = bank_with_arrears();
    let connection: &dyn Connection = &*ledger;
    let mut owner = Browser::for_ledger(ledger.clone());
    let (product, action) = (owner.open("/console/products/102").await, "/console/products/102/reprice");
    let fields = |rate, basis, from| [("rate", rate), ("rate_per", basis), ("from", from)];
    for invalid in [
        fields("low", "year", "2026-04-12"),
        fields("9.5", "year", ""),
        fields("9.5", "reference", "2026-04-12"),
    ] {
        assert_eq!(owner.submit(&product, action, &invalid).await.status, 422, "{invalid:?}");
    }
    let repriced =
        submit_and_follow(&mut owner, &product, action, &fields("9.5", "year", "2026-04-12")).await;
    assert_shows(&repriced, &["The open loans get the new rate from 2026-04-12", "9.5 %"]);
    let repeated =
        submit_and_follow(&mut owner, &product, action, &fields("9.5", "year", "2026-04-12")).await;
    assert_shows(&repeated, &["already processed"]);
    let edited = owner.submit(&product, action, &fields("20", "year", "2026-04-12")).await;
    assert_eq!(edited.status, 409);
    assert_shows(&edited, &["the new input was not applied"]);
    assert!(
        connection.execute_line(r#"{"op":"day_end","through":"2026-04-12"}"#).unwrap().contains("created")
    );
    assert_eq!(connection.loan(LoanNumber(5)).unwrap().unwrap().rate.as_deref(), Some("9.5"));
}

#[tokio::test]
async fn reminder_letters_for_instalment_and_takings_loans_share_one_pdf() {
    let ledger = bank_with_arrears();
    let connection: &dyn Connection = &*ledger;
    for line in [
        r#"{"op":"disburse_takings_loan","account_id":1002,"loan_id":6,"product_id":102,"amount":50000,"fee":7000,
            "share":"10","final_on":"2026-04-13"}"#,
        r#"{"op":"day_end","through":"2026-04-15"}"#,
    ] {
        assert!(connection.execute_line(line).unwrap().contains("created"));
    }
    let mut collector = Browser::for_ledger(ledger.clone());
    // Day-end has collected the 500.00 that was disbursed, so only the fee is overdue.
    let letter = collector.open("/console/loans/6/reminder.csv").await;
    assert!(letter.text.contains("70.00"), "{}", letter.text);
    let list = collector.open("/console/collections").await;
    let reminded =
        submit_and_follow(&mut collector, &list, "/console/collections", &[("loan", "5"), ("loan", "6")])
            .await;
    let address = reminded.text.split('"').find(|text| text.contains("letters.pdf")).unwrap();
    assert!(collector.open(address).await.text.contains("/Count 2"), "each letter has a page");
    assert!(
        !collector.open("/console/collections").await.text.contains("letters.pdf"),
        "nothing is selected"
    );
    assert_eq!(collector.open("/console/collections/letters.pdf?loans=5,7").await.status, 404);
}

#[tokio::test]
async fn file_check_warns_if_a_payee_is_not_the_account_holder() {
    let directory = tempfile::tempdir().unwrap();
    let mut clerk = browser_with_files(bank(), directory.path());
    let customer = clerk.open("/console/customers/1002").await;
    let details = [("name", "李娜"), ("other_name", "Li Na")];
    submit_and_follow(&mut clerk, &customer, "/console/customers/1002/details", &details).await;
    let page = clerk.open("/console/files").await;
    for (name, differs) in [("NA LI", false), ("李娜", false), ("Wang Wei", true)] {
        let file = format!(
            "id,act,debit_account,credit_account,amount,currency,creditor_name\n1,transfer,1001,1002,5.00,CNY,{name}\n"
        );
        let text = clerk.upload(&page, "/console/files/check", ("salaries.csv", &file)).await.visible_text();
        assert_eq!(
            (text.contains("are not the holders"), text.contains("found no errors")),
            (differs, !differs),
            "{text}"
        );
    }
}

#[tokio::test]
async fn month_with_currency_positions_is_closed_only_after_its_revaluation() {
    const RATES: &str = "currency,rate,date\nUSD,7.00,2026-03-01\nUSD,7.20,2026-03-31\n";
    let (ledger, directory) = (bank(), tempfile::tempdir().unwrap());
    let books: &dyn Connection = &*ledger;
    let day = |text| Day::parse(text).unwrap();
    let close_days = |through| books.run_day_end(BusinessDate::from(day(through))).unwrap();
    close_days("2026-03-01");
    books.execute_line(r#"{"op":"create_accounts","events":[{"id":1003,"ledger":840,"code":1}]}"#).unwrap();
    let [payer, payee] = [1001, 1003].map(|id| books.account(AccountId::new(id)).unwrap().unwrap());
    let rates = ExchangeRates::parse(Currency::from_code("CNY").unwrap(), RATES.as_bytes()).unwrap();
    let order = ExchangeOrder { id: TransferId::new(70), payer, payee, amount: 70_000, margin_ppm: None };
    order.plan(&rates, day("2026-03-02")).unwrap().execute(books).unwrap();
    close_days("2026-03-31");
    let chart = include_str!("../../../ops/examples/gl/small-bank.toml");
    std::fs::write(directory.path().join("chart.toml"), chart).unwrap();

    let mut accountant = browser_with_files(ledger.clone(), directory.path());
    let page = accountant.open("/console/?as=accounts").await;
    let (action, through) = ("/console/periods", [("through", "2026-03-31")]);
    for (file, reason) in [
        (("", ""), "currency positions on 2026-03-31, which must be valued"),
        (("rates.csv", "USD;7.20"), "rates.csv: "),
    ] {
        let rejected = accountant.submit_with_file(&page, action, &through, "rates", file).await;
        assert_eq!(rejected.status, 422);
        assert_shows(&rejected, &[reason]);
    }
    // The revaluation has a value date in March, so it also shows that March was still open.
    let closed = accountant.submit_with_file(&page, action, &through, "rates", ("rates.csv", RATES)).await;
    assert_shows(
        &accountant.open(&closed.redirect_location.unwrap()).await,
        &["value date of 2026-03-31 or earlier", "Posted the missing revaluation of 2026-03-31."],
    );
    assert_shows(
        &accountant.open("/console/income-statement?from=2026-03-02&to=2026-03-31").await,
        &["-20.00"],
    );
}

#[tokio::test]
async fn calculator_shows_the_instalments_and_cost_of_a_loan_under_the_product() {
    let ledger = bank();
    let books: &dyn Connection = &*ledger;
    for line in [
        r#"{"op":"put_product","id":"103","ledger":156,"annual_rate":"12","periods":12,"amount_max":"1200000",
            "period":{"unit":"month","every":1},"interest_accrual":"per_period","day_count":"30/360",
            "fees":{"disbursement":{"percent":"2"},"instalment":{"percent":"1"}}}"#,
        r#"{"op":"disburse","id":"50","loan_id":"5","account_id":"1001","product_id":"103","amount":"1200000",
            "effective_on":"2026-03-02"}"#,
    ] {
        let reply = books.execute_line(line).unwrap();
        assert!(reply.contains("created"), "{reply}");
    }
    let loan = books.loan(LoanNumber(5)).unwrap().unwrap();
    assert_eq!(loan.instalments[1].due.total().0, 107_685);
    let calculator = Browser::for_ledger(ledger.clone()).open("/console/schedule?product=103").await;
    assert_shows(
        &calculator,
        &["10.66 1,076.85", &format!("Annualised cost {} %", loan.annual_cost.unwrap())],
    );
}

#[tokio::test]
async fn contact_note_has_the_length_limit_of_the_command_line() {
    let directory = tempfile::tempdir().unwrap();
    let mut collector = browser_with_files(bank_with_arrears(), directory.path());
    let customer = collector.open("/console/customers/1001").await;
    submit_and_follow(&mut collector, &customer, "/console/customers/1001/details", &[("name", "Li Na")])
        .await;
    let (case, action) = (collector.open("/console/collections/5").await, "/console/collections/5/note");
    let rejected = collector.submit(&case, action, &[("text", &"x".repeat(1_801))]).await;
    assert_eq!(rejected.status, 422);
    assert_shows(&rejected, &["up to 1,800 bytes"]);
    assert_shows(
        &submit_and_follow(&mut collector, &case, action, &[("text", "Pays on Friday")]).await,
        &["Pays on Friday"],
    );
}
