//! Completes the work that a released cluster had in flight between its shards. `compat/make/in-flight` writes
//! the fixtures. The expected amounts follow from its requests; every customer starts with 1,000.00.

use super::totals::{FixtureClient, Totals, await_value};
use super::{DevClusterProcess, releases_with_fixture, unpack_fixture_to_temp_dir};
use serde_json::{Value, json};
use std::path::Path;

/// The first node's client port, which is stored in the fixtures.
const PORT: &str = "21691";

/// Checks the work that the cluster must complete without a client.
fn await_payments_holds_and_call(client: &FixtureClient<'_>) {
    // 10.00 were paid and 25.00 of 30.00 posted. 40.00 were voided, and 20.00 and 50.00 stay reserved.
    let payer = Totals { debits_pending: 7_000, ..Totals::settled(96_500) };
    let payee = Totals { credits_pending: 7_000, ..Totals::settled(103_500) };
    await_value(&[payer, payee], || [client.totals(1), client.totals(2)]);

    // Each guarantor had 500.00 held for a debt of 1,100.00. Account 4 was released, and half of the debt that
    // account 5 guarantees was repaid. Account 6 was called for the overdue tenth.
    let held = |account| client.lookup("lookup_rules", account)["holds"][0]["amount"].clone();
    await_value(&[Value::Null, json!("25000"), json!("39000")], || [4, 5, 6].map(held));
    await_value(&Totals::settled(89_000), || client.totals(6));
    await_value(&json!("0"), || client.lookup("lookup_loan_security", 401)["overdue"].clone());
}

/// Repeats every request, as its client would after the outage.
fn retry_requests(client: &FixtureClient<'_>) {
    for request in std::fs::read_to_string(client.directory.join("requests.ndjson")).unwrap().lines() {
        let response = client.exec(request);
        // A release has no id, and a day-end has no status.
        if !matches!(response["op"].as_str(), Some("release_guarantee" | "day_end")) {
            assert_eq!(response["results"][0]["status"], "exists", "{request}");
        }
    }
}

/// Returns the holders of a receivable, with their amounts.
fn holdings(client: &FixtureClient<'_>, receivable: u128) -> Vec<String> {
    let receivable = client.lookup("lookup_receivables", receivable);
    let describe = |part: &Value| {
        assert_eq!(part["under_way"], false, "{receivable}");
        format!("{}: {}", part["account_id"].as_str().unwrap(), part["amount"].as_str().unwrap())
    };
    let mut holdings: Vec<String> = receivable["holdings"].as_array().unwrap().iter().map(describe).collect();
    holdings.sort();
    holdings
}

fn complete_work(release: &Path, fixture: &str) {
    let directory = unpack_fixture_to_temp_dir(release, fixture);
    let _cluster = DevClusterProcess::start_with(directory.path(), PORT, &["--nodes", "6", "--plaintext"]);
    let endpoint = format!("127.0.0.1:{PORT}");
    let client = FixtureClient { directory: directory.path(), target: &["--endpoint", &endpoint] };
    await_payments_holds_and_call(&client);
    retry_requests(&client);
    retry_requests(&client);
    await_payments_holds_and_call(&client);

    client.run("post 102");
    client.run("void 105");
    let balances = [
        (1, 100_000 - 1_000 - 2_500 - 2_000),
        (2, 100_000 + 1_000 + 2_500 + 2_000),
        // Borrowers received 1,000.00. Account 3 repaid 550.00, and account 7 spent everything.
        (3, 200_000 - 55_000),
        (7, 0),
        (12, 200_000),
        (4, 100_000),
        (5, 100_000),
        (6, 100_000 - 11_000),
        // Account 10 paid receivable 801 to account 8.
        (10, 100_000 - 20_000),
        (8, 100_000 + 20_000),
        // Account 9 bought 100.00 of receivable 802 from account 11 for 95.00.
        (9, 100_000 - 9_500),
        (11, 100_000 + 9_500),
    ];
    for (account, balance) in balances {
        await_value(&(account, Totals::settled(balance)), || (account, client.totals(account)));
    }
    assert_eq!(client.lookup("lookup_receivables", 801)["outstanding"], "0");
    assert_eq!(holdings(&client, 802), ["11: 20000", "9: 10000"]);
    client.run("verify");
}

#[test]
fn released_cluster_completes_every_kind_of_work_in_flight() {
    for fixture in ["in-flight-sent", "in-flight-received"] {
        for release in releases_with_fixture(fixture) {
            complete_work(&release, fixture);
        }
    }
}
