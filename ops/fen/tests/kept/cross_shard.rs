//! Upgrades a released cluster that was killed during cross-shard payments, and that has open reservations and
//! loans on both shards. The expected balances are sums over the requests in the fixture.

use super::{DevClusterProcess, releases_with_fixture, unpack_fixture_to_temp_dir};
use crate::fen::{code, run, stderr_text, stdout_text};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

/// The cluster's nodes are configured with this port and the next two.
const PORT: &str = "21671";
const REPAYMENT: u64 = 700;

/// Runs a `fen` command on the cluster, and returns each line of its output.
fn fen_json(command: &str, input: &str) -> Vec<Value> {
    let line = format!("{command} --endpoint 127.0.0.1:{PORT}");
    let output = run(&line.split(' ').collect::<Vec<_>>(), input.as_bytes());
    assert_eq!(code(&output), 0, "{command}: {}{}", stdout_text(&output), stderr_text(&output));
    parse_lines(&stdout_text(&output))
}

fn parse_lines(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Returns the elements of the list `field` of every line in a file.
fn read_list(directory: &Path, file: &str, field: &str) -> Vec<Value> {
    let lines = parse_lines(&std::fs::read_to_string(directory.join(file)).unwrap());
    lines.iter().flat_map(|line| line[field].as_array().unwrap().clone()).collect()
}

fn results(command: &Value) -> Vec<Value> {
    fen_json("exec", &format!("{command}\n"))[0]["results"].as_array().unwrap().clone()
}

fn statuses(operation: &str, events: &[Value]) -> Vec<String> {
    let results = results(&json!({"op": operation, "events": events}));
    results.iter().map(|result| result["status"].as_str().unwrap().to_owned()).collect()
}

fn number(value: &Value) -> u64 {
    value.as_str().unwrap().parse().unwrap()
}

/// Waits until the accounts' totals equal the sums of these transfers, because a credit may follow its response.
fn await_totals(accounts: &[&Value], posted: &[Value], pending: &[Value]) {
    let columns = [
        ("debits_posted", "debit_account_id", posted),
        ("credits_posted", "credit_account_id", posted),
        ("debits_pending", "debit_account_id", pending),
        ("credits_pending", "credit_account_id", pending),
    ];
    let totals = |account: &&Value| {
        columns.map(|(_, side, transfers)| {
            let own = transfers.iter().filter(|transfer| transfer[side] == **account);
            own.map(|transfer| number(&transfer["amount"])).sum::<u64>()
        })
    };
    let expected: Vec<[u64; 4]> = accounts.iter().map(totals).collect();
    let deadline = Instant::now() + Duration::from_mins(1);
    loop {
        let found = results(&json!({"op": "lookup_accounts", "ids": accounts}));
        let found: Vec<[u64; 4]> =
            found.iter().map(|account| columns.map(|(total, ..)| number(&account[total]))).collect();
        if found == expected {
            return;
        }
        assert!(Instant::now() < deadline, "found {found:?}, expected {expected:?}");
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Sends every client's payments again, and returns them. An acknowledged payment must already exist.
fn retry_payments(directory: &Path) -> Vec<Value> {
    let mut all = Vec::new();
    for client in 1..=4 {
        let payments = read_list(directory, &format!("payments-{client}.ndjson"), "events");
        let acknowledged = read_list(directory, &format!("responses-{client}.ndjson"), "results").len();
        for (index, status) in statuses("create_transfers", &payments).iter().enumerate() {
            let is_expected = status == "exists" || (status == "created" && index >= acknowledged);
            assert!(is_expected, "{}: {status}", payments[index]);
        }
        all.extend(payments);
    }
    all
}

/// Posts or voids the reservations by their ids alone, twice.
fn resolve(reservations: &[Value], flag: &str) {
    let event = |reservation: &Value| {
        json!({"id": number(&reservation["id"]) + 500, "pending_id": reservation["id"],
            "amount": reservation["amount"], "flags": [flag]})
    };
    let events: Vec<Value> = reservations.iter().map(event).collect();
    for status in ["created", "exists"] {
        assert_eq!(statuses("create_transfers", &events), vec![status; events.len()], "{flag}");
    }
}

/// Checks that the loans are found by their ids, and that no customer on any shard can reuse one. Returns the
/// postings of one repayment on each loan.
fn repay_loans(loans: &[Value], first_event_id: u64) -> Vec<Value> {
    assert_eq!(statuses("disburse", loans), vec!["exists"; loans.len()]);
    let mut postings = Vec::new();
    for (event_id, loan) in (first_event_id..).step_by(10).zip(loans) {
        let others = loans.iter().filter(|other| other["account_id"] != loan["account_id"]);
        let reuse = |(id, other): (u64, &Value)| {
            json!({"id": id, "loan_id": loan["loan_id"], "account_id": other["account_id"], "product_id": "7",
                "amount": "1000", "effective_on": loan["effective_on"]})
        };
        let reused = statuses("disburse", &(event_id + 1..).zip(others).map(reuse).collect::<Vec<_>>());
        assert!(reused.iter().all(|status| status.starts_with("loan_")), "{loan}: {reused:?}");
        let repayment = json!({"id": event_id, "loan_id": loan["loan_id"], "amount": REPAYMENT});
        assert_eq!(statuses("repay", &[repayment]), ["created"], "{loan}");
        postings.push(json!({"debit_account_id": loan["account_id"], "amount": REPAYMENT.to_string()}));
    }
    postings
}

#[test]
fn released_cluster_upgrades_with_open_cross_shard_transfers_and_loans() {
    for release in releases_with_fixture("cross-shard") {
        let directory = unpack_fixture_to_temp_dir(&release, "cross-shard");
        let loans = read_list(directory.path(), "loans.ndjson", "events");
        let reservations = read_list(directory.path(), "reservations.ndjson", "events");
        let accounts: Vec<&Value> = loans.iter().map(|loan| &loan["account_id"]).collect();
        let _cluster = DevClusterProcess::start(directory.path(), PORT);
        let ids: Vec<&str> = accounts.iter().map(|id| id.as_str().unwrap()).collect();
        let located = fen_json(&format!("cluster locate --json {}", ids.join(" ")), "");
        let shards: BTreeSet<_> =
            located[0]["accounts"].as_array().unwrap().iter().map(|one| one["shard"].as_u64()).collect();
        assert_eq!(shards.len(), 2, "the customers must be on both shards");

        let mut posted = retry_payments(directory.path());
        let disbursement =
            |loan: &Value| json!({"credit_account_id": loan["account_id"], "amount": loan["amount"]});
        posted.extend(loans.iter().map(disbursement));
        await_totals(&accounts, &posted, &reservations);

        // Half of the reservations stay open across a split as well.
        let (before_split, after_split) = reservations.split_at(reservations.len() / 2);
        for (first_event_id, part, remaining) in
            [(5_000, before_split, after_split), (6_000, after_split, &[][..])]
        {
            let (to_post, to_void) = part.split_at(part.len() / 2);
            resolve(to_post, "post_pending_transfer");
            resolve(to_void, "void_pending_transfer");
            posted.extend_from_slice(to_post);
            posted.extend(repay_loans(&loans, first_event_id));
            await_totals(&accounts, &posted, remaining);
            if !remaining.is_empty() {
                fen_json("cluster add-shard --nodes 1,2,3 --json", "");
            }
        }
        fen_json("verify --json", "");
    }
}
