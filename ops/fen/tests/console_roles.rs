//! Tests that each role does its part of a day in the console alone, on two shards with roles enforced.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::approvals::with_staff;
use crate::bank::{Bank, CNY, customer_account_id};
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

/// Closes days, and returns the page once that has ended.
fn close_days(bank: &Bank, user: &str, through: &str) -> String {
    assert_eq!(post(bank, user, "day-end", &format!("through={through}")).0, 303);
    let started = Instant::now();
    loop {
        let page = bank.page(user, "/console/day-end");
        if !page.contains("Closing all days") {
            return page;
        }
        assert!(started.elapsed() < Duration::from_mins(1), "{page}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn releaser_executes_standing_instructions_and_a_missed_one_is_on_its_account() {
    let bank = bank(&["sub", "op", "rel", "bo", "li"]).await;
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
        let stopped = close_days(&bank, "op", "2026-03-12");
        assert_has(&stopped, &["A releaser must execute them", &format!("<dd>{due}</dd>")]);
        assert_has(&post(&bank, "rel", "day-end/due", "").1, &[&format!("STANDING-{due}")]);
        assert_has(
            &bank.page("bo", "/console/accounts/1003"),
            &[&format!("7.00 CNY to 1004 on {due} was not made")],
        );
    }
    assert_has(&close_days(&bank, "op", "2026-03-12"), &["Closed all days through 2026-03-12"]);
    let payer = bank.page("bo", "/console/accounts/1001");
    assert!(payer.contains("899,986.00") && !payer.contains("was not made"), "{payer}");

    // A releaser does both parts alone.
    assert_has(&close_days(&bank, "rel", "2026-03-26"), &["Closed all days through 2026-03-26"]);
    assert_has(&bank.page("bo", "/console/accounts/1001"), &["899,972.00"]);

    // Only the instructions of an erased payer stop.
    assert_eq!(post(&bank, "bo", "customers/1003/details", "name=Ida+Lind").0, 303);
    assert_eq!(post(&bank, "li", "customers/1003/erase", "").0, 303);
    let has_instruction =
        |account| bank.page("sub", &format!("/console/accounts/{account}")).contains("standing/cancel");
    assert_eq!([1001, 1003].map(has_instruction), [true, false]);
}

#[tokio::test(flavor = "multi_thread")]
async fn approvers_find_what_waits_and_learn_its_outcome() {
    let bank = bank(&["anna", "bo", "rel", "li", "he", "sun", "wu"]).await;
    // The review rejects a payment without funds, so the funds go after it.
    bank.fen("bo", &["pay", "1001", "1003", "60.00"]);
    post(&bank, "anna", "accounts/1003/pay", &format!("ledger={CNY}&to=1004&amount=60.00"));
    bank.fen("bo", &["pay", "1003", "1001", "60.00"]);
    assert_has(&bank.page("bo", "/console/proposals"), &["The paying account has insufficient funds."]);
    assert_has(&bank.page("rel", "/console/"), &["Awaiting your approval", "60.00 CNY"]);
    assert_has(
        &approve(&bank, "bo").1,
        &["the ledger rejected it. The paying account has insufficient funds."],
    );

    post(&bank, "li", "accounts/1003/set_limits", "limit=8.00");
    assert_has(&bank.page("bo", "/console/accounts/1003"), &["Awaiting approval", "8.00 CNY"]);
    let (_, review) = post(&bank, "li", "loans/17/write_off", "reviewed=");
    assert_has(&review, &["Another user must approve this", "Postings", "100,000.00 CNY"]);
    post(&bank, "li", "loans/17/write_off", "");
    assert_has(&bank.page("bo", "/console/loans/17"), &["Awaiting approval"]);
    assert_has(&bank.page("he", "/console/proposals"), &["Postings", "100,000.00 CNY"]);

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

/// Returns the texts of a column, without markup, in the first table after a heading. The last is the total.
fn column(page: &str, heading: &str, name: &str) -> Vec<String> {
    let table = page.split(&format!("<h2>{heading}</h2>")).nth(1).unwrap().split("</table>").next().unwrap();
    let cells = table
        .split("<td")
        .filter(|cell| cell.split('>').next().unwrap().contains(&format!("data-name=\"{name}\"")));
    cells.map(|cell| cell.split('<').filter_map(|part| Some(part.split_once('>')?.1)).collect()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn loan_history_has_every_event_and_adds_up_to_the_principal() {
    let bank = bank(&["li", "bo", "op"]).await;
    assert_eq!(post(&bank, "bo", "customers/1001/details", "name=Ida+Lind").0, 303);
    close_days(&bank, "op", "2026-04-02");
    // A part of a name picks nobody.
    let (status, choices) = post(&bank, "li", "loans/17/repay", "amount=9,000.00&from=Lind");
    assert!(status == 422 && choices.contains("value=\"Ida Lind [1001]\""), "{choices}");
    assert_eq!(post(&bank, "li", "loans/17/prepay", "amount=9,000.00&from=ida+lind").0, 303);
    for fields in ["rate=7", "from_day=2026-05-02&to_day=2026-05-05"] {
        let (status, page) = post(&bank, "li", "loans/17/reschedule", fields);
        assert_eq!(status, 303, "{page}");
    }
    let page = bank.page("li", "/console/loans/17");
    let postings = column(&page, "Transactions", "Postings").join("|");
    assert_has(&postings, &["New interest rate (%) 7", "2026-05-02", "2026-05-05", "Ida Lind"]);
    let loan: serde_json::Value =
        serde_json::from_str(&bank.exec("li", "{\"op\":\"lookup_loans\",\"ids\":[17]}\n")).unwrap();
    let total = column(&page, "Transactions", "Principal").pop().unwrap().replace([',', '.'], "");
    assert_eq!(loan["results"][0]["balances"]["principal"], total);
    assert_ne!(total, "10000000");

    // One choice completes one item of a list.
    let (_, choices) = post(&bank, "li", "accounts/1003/set_rule", "payees=1004+1005,+Lind");
    assert_has(&choices, &["value=\"1004, 1005, Ida Lind [1001]\""]);
    let guarantee = "account_id=1002&loan_id=17&guarantor_account_id=Ida+Lind&amount=5.00";
    assert_eq!(post(&bank, "li", "microfinance/add_guarantee", guarantee).0, 303);
    assert_has(&bank.page("li", "/console/accounts/1001"), &["Security for loan 17"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn search_finds_last_digits_and_a_statement_its_purposes_and_references() {
    let bank = bank(&["bo"]).await;
    let details = "name=Ida+Lind&identity=AB1&phone=139+2222+4711";
    assert_eq!(post(&bank, "bo", "customers/1001/details", details).0, 303);
    let (_, twin) = post(&bank, "bo", "customers/1003/details", "name=Bo&identity=ab-1&reviewed=");
    assert_has(&twin, &["role=\"alert\"", "/console/customers/1001"]);
    for (query, status) in [("4711", 303), ("lind+4711", 303), ("berg+4711", 200)] {
        assert_eq!(bank.browse("bo", "GET", &format!("/console/search?q={query}"), "").0, status, "{query}");
    }
    for fields in ["amount=11.00&purpose=March+rent", "amount=12.00&reference=2027-CV-0017"] {
        assert_eq!(post(&bank, "bo", "accounts/1001/pay", &format!("ledger={CNY}&to=1004&{fields}")).0, 303);
    }
    for (text, amount) in [("RENT", "11.00"), ("2027-cv", "12.00")] {
        let mut found =
            column(&bank.page("bo", &format!("/console/accounts/1001?text={text}")), "Statement", "Debit");
        found.dedup();
        assert_eq!(found, [amount]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn accountants_alone_close_a_month_with_currency_positions() {
    let bank = Bank::with_nodes(1, 2);
    let chart = format!("{}/../examples/gl/small-bank.toml", env!("CARGO_MANIFEST_DIR"));
    bank.write("rates.csv", "currency,rate,per,date\nUSD,7.00,1,2026-03-02\nUSD,7.20,1,2026-03-31\n");
    let rates = bank.path("rates.csv").display().to_string();
    let gl = |bank: &Bank, user, command: &[&str]| {
        bank.fen(user, &[&["gl"], command, &["--chart", &chart, "--rates", &rates]].concat())
    };
    let [yuan, dollars] = [1, 3].map(|number| customer_account_id(1_000, number).to_string());
    bank.fen("root", &["account", "open", &dollars, "--currency", "USD"]);
    bank.fen("root", &["pay", "1001", &yuan, "700.00"]);
    assert_has(&gl(&bank, "root", &["exchange", &yuan, &dollars, "700.00"]), &["100.00 USD"]);
    bank.fen("root", &["day-end", "run", "--through", "2026-03-31"]);
    let bank = with_staff(bank).await;
    // The revaluation and its accounts each need the second accountant.
    let mut approvals = 0;
    loop {
        let output = gl(&bank, "cy", &["close", "2026-03"]);
        if output.contains("no longer accepted") {
            break;
        }
        approvals += 1;
        assert!(approvals < 4 && output.contains(&format!("proposal {approvals}")), "{output}");
        bank.fen("di", &["approve", &approvals.to_string()]);
    }
    assert!(approvals > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn capture_of_a_payment_between_shards_is_previewed() {
    let bank = bank(&["bo"]).await;
    let leg = |payee: u32| serde_json::json!({"debit_account_id": 1001, "credit_account_id": payee, "amount": 1_000});
    let legs = [1003, 1004, 1005].map(leg);
    let create = serde_json::json!({"op": "create_payment", "id": 500, "capture": false, "timeout": 3_600, "legs": legs});
    assert_has(&bank.exec("bo", &format!("{create}\n")), &["created"]);
    let (_, review) = post(&bank, "bo", "payments/500/capture", "amount=21.00&reviewed=");
    assert_eq!(column(&review, "Accounts", "After"), ["899,979.00 CNY", "7.00 CNY", "7.00 CNY", "7.00 CNY"]);
    assert_eq!(post(&bank, "bo", "payments/500/capture", "amount=21.00").0, 303);
    assert_has(&bank.page("bo", "/console/accounts/1001"), &["899,979.00"]);
}
