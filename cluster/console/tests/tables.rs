//! Tests of the table component, of the links behind amounts, and of the pages against the API.

use crate::browser::{Browser, Page};
use crate::lending::{bank_with_arrears, browser_with_files};
use crate::staff::{assert_shows, balance, bank, submit_and_follow};
use fen_connection::Connection;
use fen_ledger::{Body, Ledger, LoanNumber};
use fen_payments::suspense::suspense_account;
use serde_json::{Value, json};

fn execute(ledger: &Ledger, line: &Value) -> String {
    Connection::execute_line(ledger, &line.to_string()).unwrap()
}

fn pay(ledger: &Ledger, id: u64, [from, to]: [&str; 2], amount: u64) -> String {
    let event = json!({"id": id, "debit_account_id": from, "credit_account_id": to, "amount": amount, "ledger": 156, "code": 1});
    execute(ledger, &json!({"op": "create_transfers", "events": [event]}))
}

/// Opens the first link of a page that has this text.
async fn follow(user: &mut Browser, page: &Page, text: &str) -> Page {
    let (before, _) = page
        .text
        .split_once(&format!(">{text}</a>"))
        .unwrap_or_else(|| panic!("no link {text}: {}", page.text));
    let address = before.rsplit_once("href=\"").unwrap().1.split(['"', '#']).next().unwrap();
    user.open(&address.replace("&amp;", "&")).await
}

/// Returns the cells of each row in the body of the table that has this column.
fn rows(page: &Page, column: &str) -> Vec<Vec<String>> {
    let mut bodies = page.text.split("<tbody>").skip(1).map(|rest| rest.split("</tbody>").next().unwrap());
    let body = bodies.find(|body| body.contains(&format!("data-name=\"{column}\""))).unwrap_or_default();
    let text = |cell: &str| cell.split('<').filter_map(|part| Some(part.split_once('>')?.1)).collect();
    body.split_terminator("</tr>").map(|row| row.split_terminator("</td>").map(text).collect()).collect()
}

/// Formats minor units of CNY, without the console's code.
fn yuan(minor: i128) -> String {
    let (whole, cents) = (minor / 100, minor % 100);
    if whole < 1_000 {
        format!("{whole}.{cents:02}")
    } else {
        format!("{},{:03}.{cents:02}", whole / 1_000, whole % 1_000)
    }
}

#[tokio::test]
async fn long_table_is_paged_sorted_filtered_and_downloaded_whole() {
    let mut officer = Browser::for_ledger(bank());
    let query = "calculate=1&principal=12000&currency=CNY&rate=12&rate_per=year&periods=120&unit=month&every=1\
        &amortisation=equal_principal&interest=declining&interest_accrual=per_period&day_count=30/360&disbursed_on=2026-03-02";
    let first = officer.open(&format!("/console/schedule?{query}")).await;
    // The interest is 1 % of 12,000.00, 11,900.00 and so on: 120 + 119 + ... + 1.
    assert_shows(&first, &["Rows 1 to 100 of 120.", "Total 12,000.00 7,260.00 19,260.00"]);
    let second = follow(&mut officer, &first, "Next page").await;
    assert_eq!((rows(&second, "Due on").len(), rows(&second, "Due on")[0][0].as_str()), (20, "101"));
    let ascending = follow(&mut officer, &second, "Interest").await;
    assert_eq!(
        rows(&ascending, "Due on")[9][3],
        "10.00",
        "sorting is by number, and returns to the first page"
    );
    let descending = follow(&mut officer, &ascending, "Interest").await;
    assert_eq!(rows(&descending, "Due on")[0][3], "120.00");
    let workbook = follow(&mut officer, &descending, "Download for a spreadsheet").await;
    assert_eq!(workbook.text.matches("<Row>").count(), 121);
    let year = officer.open(&format!("/console/schedule?{query}&filter0=2026-&page0=7&sort0=x")).await;
    assert_shows(&year, &["Total 900.00 1,044.00 1,944.00"]);
    assert_shows(
        &officer.open(&format!("/console/schedule?{query}&filter0=%3Cb%3E")).await,
        &["No records."],
    );
}

#[tokio::test]
async fn statement_leads_forwards_and_back_through_its_parts() {
    let ledger = bank();
    for id in 1..=110 {
        pay(&ledger, 1_000 + id, ["1001", "1002"], id);
    }
    let mut teller = Browser::for_ledger(ledger);
    let mut page = teller.open("/console/accounts/1002").await;
    for (link, newest) in
        [("Next page", "0.60"), ("Next page", "0.10"), ("Previous page", "0.60"), ("Previous page", "1.10")]
    {
        page = follow(&mut teller, &page, link).await;
        assert_eq!(rows(&page, "Credit")[0][5], newest, "{link}");
        assert_shows(&page, &["one part of the results"]);
    }
    assert!(!page.text.contains("Previous page"));
}

#[tokio::test]
async fn work_list_selects_all_its_loans() {
    let mut collector = Browser::for_ledger(bank_with_arrears());
    let list = collector.open("/console/collections").await;
    assert!(!list.text.contains(" checked"));
    assert!(follow(&mut collector, &list, "Select all").await.text.contains(" checked"));
}

#[tokio::test]
async fn amount_of_the_balance_sheet_leads_to_its_payments() {
    let directory = tempfile::tempdir().unwrap();
    let chart = include_str!("../../../ops/examples/gl/small-bank.toml");
    std::fs::write(directory.path().join("chart.toml"), chart).unwrap();
    let mut accountant = browser_with_files(bank_with_arrears(), directory.path());
    let sheet = accountant.open("/console/balance-sheet").await;
    let loans = follow(&mut accountant, &sheet, "12,000.00").await;
    assert!(
        rows(&loans, "Debits").iter().all(|row| row[0].starts_with("Loans: ")),
        "{}",
        loans.visible_text()
    );
    assert_shows(&loans, &["12,000.00"]);
    let mut page = sheet;
    for _trial_balance_then_accounts_then_statement in 0..3 {
        page = follow(&mut accountant, &page, "1,000.00").await;
    }
    assert_shows(&follow(&mut accountant, &page, "7").await, &["Amount 1,000.00 CNY"]);
}

#[tokio::test]
async fn receipt_in_suspense_is_assigned_or_returned_once() {
    let (ledger, directory) = (bank_with_arrears(), tempfile::tempdir().unwrap());
    let suspense = suspense_account(156);
    Connection::execute(&*ledger, Body::Accounts(vec![suspense])).unwrap();
    for (id, amount) in [(21, 7_092), (22, 500)] {
        let reply = pay(&ledger, id, ["1001", &suspense.id.to_string()], amount);
        assert!(reply.contains("created"), "{reply}");
    }
    let mut teller = browser_with_files(ledger.clone(), directory.path());
    let (list, assign) = (teller.open("/console/suspense").await, "/console/suspense/21/assign");
    assert_shows(&list, &["70.92 CNY", "Total 75.92 CNY"]);
    assert_eq!(teller.submit(&list, assign, &[("loan", "6")]).await.status, 422);
    submit_and_follow(&mut teller, &list, assign, &[("loan", "5")]).await;
    assert_shows(&teller.open("/console/loans/5").await, &["Past due 1,000.00"]);
    assert_shows(&teller.submit(&list, "/console/suspense/21/return", &[]).await, &["already been assigned"]);
    let receipt = teller.open("/console/transfers/21").await;
    assert_shows(&teller.submit(&receipt, "/console/transfers/21/reverse", &[]).await, &["already assigned"]);
    assert_shows(
        &submit_and_follow(&mut teller, &list, "/console/suspense/22/return", &[]).await,
        &["No records."],
    );
    assert_eq!(balance(&ledger, 1001), 1_300_000 - 7_092);
}

#[tokio::test]
async fn pages_agree_with_the_api_after_random_operations() {
    for seed in 1..=8_u64 {
        let (ledger, mut state) = (bank_with_arrears(), seed);
        let mut below = move |limit: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % limit
        };
        let (books, mut user): (&dyn Connection, _) = (&*ledger, Browser::for_ledger(ledger.clone()));
        let mut reservations = Vec::new();
        for id in 100..115 {
            let amount = 1 + below(250_000);
            let event =
                |op: &str| execute(&ledger, &json!({"op": op, "id": id, "loan_id": 5, "amount": amount}));
            let loan_event = |fields: Value| {
                let mut line = json!({"id": id, "loan_id": 5});
                line.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
                execute(&ledger, &line)
            };
            let reply = match below(13) {
                _ if id == 112 && seed.is_multiple_of(2) => loan_event(json!({"op": "write_off"})),
                _ if id > 112 && seed.is_multiple_of(2) => event("recover"),
                0 => pay(&ledger, id, ["1001", "1002"], amount),
                1 => pay(&ledger, id, ["1002", "1001"], amount),
                2 | 3 => event("repay"),
                4 => event("prepay"),
                5 => loan_event(json!({"op": "waive_debt", "kind": "principal", "amount": amount})),
                6 => loan_event(json!({"op": "charge", "kind": "fee", "amount": amount / 100})),
                7 => loan_event(json!({"op": "reschedule", "periods": 6 + below(12)})),
                8 => execute(&ledger, &json!({"op": "reverse", "id": id, "event_id": id - 1 - below(3)})),
                9 | 10 => reserve(&ledger, &mut reservations, id, amount / 10, below(3)),
                _ => {
                    let today = books.day_end_status().unwrap().business_date.unwrap().day().unwrap();
                    let through = today.plus_days(i64::try_from(below(20)).unwrap()).unwrap();
                    execute(&ledger, &json!({"op": "day_end", "through": through.to_string()}))
                }
            };
            println!("seed {seed}, step {id}: {reply}");
            assert_pages_agree(&mut user, &ledger).await;
            for (id, state) in &reservations {
                assert_shows(
                    &user.open(&format!("/console/transfers/{id}")).await,
                    &[&format!("Status {state}")],
                );
            }
        }
    }
}

/// Reserves funds, and then leaves, posts or releases the reservation. Records the state that it must have.
fn reserve(ledger: &Ledger, reservations: &mut Vec<(u64, &str)>, id: u64, amount: u64, end: u64) -> String {
    let submit = |event: Value| execute(ledger, &json!({"op": "create_transfers", "events": [event]}));
    let reply =
        submit(json!({"id": id, "debit_account_id": 1001, "credit_account_id": 1002, "amount": amount,
        "ledger": 156, "code": 1, "flags": ["pending"]}));
    let (flag, state) =
        [("", "reserved"), ("post_pending_transfer", "paid"), ("void_pending_transfer", "released")]
            [usize::try_from(end).unwrap()];
    if reply.contains("created") {
        assert!(
            flag.is_empty()
                || submit(json!({"id": id + 1_000, "pending_id": id, "flags": [flag]})).contains("created")
        );
        reservations.push((id, state));
    }
    reply
}

async fn assert_pages_agree(user: &mut Browser, ledger: &Ledger) {
    for account in [1001, 1002] {
        let (page, expected) =
            (user.open(&format!("/console/accounts/{account}")).await, balance(ledger, account));
        assert_shows(&page, &[&format!("Balance {} CNY", yuan(expected))]);
        let lines = rows(&page, "Credit");
        let sum = |column: usize| -> i128 {
            lines.iter().filter_map(|line| line[column].replace([',', '.'], "").parse::<i128>().ok()).sum()
        };
        assert_eq!(sum(5) - sum(4), expected, "{lines:?}");
    }
    let books: &dyn Connection = ledger;
    let (loan, page) = (books.loan(LoanNumber(5)).unwrap().unwrap(), user.open("/console/loans/5").await);
    let (overdue, paid) = (yuan(loan.overdue.total().0), yuan(loan.paid.total().0));
    assert_shows(&page, &[&format!("Past due {overdue}"), &format!("Paid to date {paid}")]);
    let owed = yuan(loan.recoverable.unwrap_or(loan.payoff).0);
    let label = if loan.given_up.is_some() { "Still owed" } else { "Settlement amount today" };
    let state = match (loan.state.as_str(), loan.days_past_due) {
        ("active", 0) => "up to date".to_owned(),
        ("active", 1) => "1 day past due".to_owned(),
        ("active", days) => format!("{days} days past due"),
        (state, _) => state.replace('_', " "),
    };
    assert_shows(&page, &[&format!("{label} {owed} CNY"), &format!("Loan 5 {state}")]);
    let listed = &rows(&user.open("/console/customers/1001").await, "Principal owed")[0];
    assert_eq!([&listed[2], &listed[5], &listed[6]], [&state, &yuan(loan.balances.principal.0), &overdue]);
    assert_shows(&user.open("/console/collections/5").await, &[&state]);
    let is_listed = !rows(&user.open("/console/collections").await, "Past due").is_empty();
    assert_eq!(is_listed, loan.state == "active" && loan.days_past_due > 0);
    let shown = rows(&page, "Due on");
    assert_eq!(shown.len(), loan.instalments.len());
    for (row, instalment) in shown.iter().zip(&loan.instalments) {
        let open = instalment.outstanding.total().0;
        assert_eq!(row.last().unwrap(), &yuan(open), "{row:?}");
        assert_eq!(row[1].contains("past due"), open > 0 && instalment.due_on < loan.as_of, "{row:?}");
        assert_eq!(
            row[1].contains("written off"),
            open == 0 && instalment.written_off.total().0 > 0,
            "{row:?}"
        );
        assert!(!row[1].contains("paid") || (open == 0 && instalment.paid.total().0 > 0), "{row:?}");
    }
}

#[tokio::test]
async fn migration_report_counts_its_causes_and_rejects_another_file() {
    let directory = tempfile::tempdir().unwrap();
    let (mut officer, path) =
        (browser_with_files(bank_with_arrears(), directory.path()), "/console/migration");
    let page = officer.open(path).await;
    let report = "line,loan,figure,stated,calculated,cause\n2,5,overdue_interest,120.01,120.00,rounding\n\
        3,6,overdue_interest,7.00,6.99,rounding\n,,loan_count,3,2,\"<b>rows, in all\"\n";
    let address = officer.upload(&page, path, ("report.csv", report)).await.redirect_location.unwrap();
    let shown = officer.open(&address).await;
    assert_shows(
        &shown,
        &["differ: 3.", "rounding 2", "2 5 overdue interest 120.01 120.00", "&lt;b&gt;rows, in all"],
    );
    assert_shows(&follow(&mut officer, &shown, "5").await, &["Past due 1,070.92"]);
    let address = officer.upload(&page, path, ("report.csv", "")).await.redirect_location.unwrap();
    assert_shows(&officer.open(&address).await, &["no differences"]);
    assert_eq!(officer.upload(&page, path, ("loans.csv", "id,principal\n5,1.00\n")).await.status, 400);
    assert_eq!(officer.open("/console/migration?report=1").await.status, 404);
}
