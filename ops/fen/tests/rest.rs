//! Tests a node's REST API: accounts, transfers, a loan, validation errors that name their field, and the
//! monitoring endpoints.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::nodes;

use nodes::{Nodes, wait_until};
use serde_json::{Value, json};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

/// Sends one request on a new connection, and returns the status, headers and body.
pub(crate) fn request(
    address: &str,
    method: &str,
    path: &str,
    headers: &str,
    body: &str,
) -> (u16, String, String) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    let length = body.len();
    write!(
        stream,
        "{method} {path} HTTP/1.1\r\nHost: fen\r\nConnection: close\r\nContent-Length: {length}\r\n{headers}\r\n{body}"
    )
    .unwrap();
    let mut reply = String::new();
    stream.read_to_string(&mut reply).unwrap();
    let (response_headers, body) = reply.split_once("\r\n\r\n").unwrap();
    let status = response_headers.split(' ').nth(1).unwrap().parse().unwrap();
    // A chunked body contains length lines. All responses here fit in a single chunk.
    let body = match body.split_once("\r\n") {
        Some((_, rest)) if response_headers.to_ascii_lowercase().contains("chunked") => {
            rest.split("\r\n0").next().unwrap()
        }
        _unchunked => body,
    };
    (status, response_headers.to_ascii_lowercase(), body.to_owned())
}

fn post(address: &str, path: &str, body: &Value) -> (u16, Value) {
    let (status, _, reply) = request(address, "POST", path, "", &body.to_string());
    (status, serde_json::from_str(&reply).unwrap_or_else(|_| panic!("{reply}")))
}

fn get(address: &str, path: &str) -> (u16, Value) {
    let (status, _, reply) = request(address, "GET", path, "", "");
    (status, serde_json::from_str(&reply).unwrap_or_else(|_| panic!("{reply}")))
}

/// Checks that a client following the feed receives keep-alives: spaces, which JSON parsers ignore.
fn assert_keep_alives(address: &str, path: &str) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: fen\r\n\r\n").unwrap();
    let (mut received, mut buffer) = (String::new(), [0; 4_096]);
    // Each keep-alive is a one-byte chunk.
    while received.matches("1\r\n \r\n").count() < 2 {
        let length = stream.read(&mut buffer).unwrap();
        assert!(length > 0, "the stream ended: {received}");
        received.push_str(std::str::from_utf8(&buffer[..length]).unwrap());
    }
}

/// Checks the history endpoints, with pagination and as-of dates.
fn assert_history_endpoints(address: &str) {
    let page = get(address, "/v1/accounts/2/statement?newest=true&limit=1").1;
    let older = get(
        address,
        &format!("/v1/accounts/2/statement?newest=true&after={}", page["next"].as_str().unwrap()),
    );
    assert_eq!(older.1["lines"][0]["transfer"]["id"], "9", "{older:?}");
    assert_eq!(page["closing"]["credits_posted"], "93000");
    assert_eq!(get(address, "/v1/loans/50/statement").1["lines"][0]["event"], "disbursed");
    assert_eq!(get(address, "/v1/loans/51/statement").0, 404);
    assert_eq!(get(address, "/v1/general-ledger").1["balanced"], true);
    assert_eq!(get(address, "/v1/general-ledger?as_of=2026-03-31").1["balanced"], true);
    assert_eq!(get(address, "/v1/portfolio").1["products"][0]["open"]["loans"], 1);
    assert_eq!(get(address, "/v1/day-ends").1["last_closed"], "2026-04-02");
    assert_eq!(get(address, "/v1/accounts/2/statement?form=2026-03-01").1["error"]["field"], "form");
    assert_eq!(get(address, "/v1/accounts/77/statement").0, 404);
    let (status, response_headers, lines) = request(address, "GET", "/v1/feed?ledger=156&code=1", "", "");
    assert!(status == 200 && response_headers.contains("application/x-ndjson"), "{response_headers}");
    assert!(lines.contains("\"change\":\"transfer\",\"transfer\":{\"id\":\"9\""), "{lines}");
    assert_eq!(get(address, "/v1/feed?form=1").1["error"]["field"], "form");
    let (status, rejection) = get(address, "/v1/feed?follow=true&from=1:999999.0.7");
    let reason = rejection["error"]["reason"].as_str().unwrap();
    assert!(status == 400 && reason.contains("beyond the end of this ledger's history"), "{rejection}");
    let position = lines.lines().last().and_then(|line| line.split('"').nth(3)).unwrap();
    assert_keep_alives(address, &format!("/v1/feed?follow=true&code=65535&from={position}"));
    let found = get(address, "/v1/search/transfers?account=2&amount=90000..&newest=true").1;
    assert_eq!((&found["transfers"][0]["id"], &found["next"]), (&json!("9"), &Value::Null), "{found}");
    let page = get(address, "/v1/search/accounts?code=1&limit=1").1;
    let after = page["next"].as_str().unwrap();
    assert_eq!(
        get(address, &format!("/v1/search/accounts?code=1&after={after}")).1["accounts"][0]["id"],
        "2"
    );
    assert_eq!(get(address, "/v1/search/transfers?after=5").0, 400);
    assert_eq!(get(address, "/v1/search/transfers?flags=pendig").1["error"]["field"], "flags");
    let sums = get(address, "/v1/turnover?code=1&account=2").1;
    assert_eq!(
        (&sums["lines"][0]["posted"], &sums["lines"][0]["posted_count"]),
        (&json!("90000"), &json!(1))
    );
    let (status, response_headers, rows) = request(address, "GET", "/v1/export/transfers?account=1", "", "");
    assert!(
        status == 200 && response_headers.contains("text/csv") && rows.contains("number,id,kind"),
        "{response_headers}"
    );
    assert!(request(address, "GET", "/v1/export/accounts", "", "").2.contains("id,ledger,code"));
    let heads = get(address, "/v1/proof/heads").1;
    let records = heads["heads"][0]["records"].as_u64().unwrap();
    let proof = get(address, &format!("/v1/proof/inclusion?shard=1&transfer=9&records={records}")).1;
    assert_eq!((&proof["root"], &proof["covered"]), (&heads["heads"][0]["root"], &json!(true)), "{proof}");
    let growth = get(address, &format!("/v1/proof/consistency?shard=1&older=1&newer={records}")).1;
    assert_eq!(growth["newer_root"], heads["heads"][0]["root"]);
    assert_eq!(get(address, "/v1/proof/inclusion?shard=7&transfer=9&records=1").0, 400);
    assert!(
        request(address, "GET", "/metrics", "", "")
            .2
            .contains("fen_cross_shard_transfers_open{node=\"1\",group=\"1\"} 0")
    );
}

/// Checks that invalid requests name the offending field, and that missing resources return 404.
fn assert_validation_errors(address: &str) {
    for (page, field) in [
        ("trial-balance?as_of=2020-01-01", "as_of"),
        ("portfolio?as_of=2020-01-01", "as_of"),
        ("models?as_of=2020-01-01", "as_of"),
        ("accounts/1?as_of=2020-01-01", "as_of"),
        ("accounts/1/statement?by=vale", "by"),
        ("accounts/1/transfers?limit=0", "limit"),
        ("accounts/1/balances?limit=8190", "limit"),
    ] {
        let (status, response) = get(address, &format!("/v1/{page}"));
        assert_eq!((status, &response["error"]["field"]), (400, &json!(field)), "{page}: {response}");
    }
    let (status, reply) =
        post(address, "/v1/transfers", &json!({"events": [{"flags": ["pending", "pendig"]}]}));
    assert_eq!((status, &reply["error"]["field"]), (400, &json!("events[0].flags[1]")), "{reply}");
    assert_eq!(post(address, "/v1/loans/lend", &json!({})).0, 404);
    assert_eq!(get(address, "/v1/accounts/77").0, 404);
    let (status, not_found) = get(address, "/v1/acounts/77");
    assert!(status == 404 && not_found.to_string().contains("unknown path"), "{status} {not_found}");
    assert_eq!(get(address, "/v1/accounts/2/transfers?limt=5").1["error"]["field"], "limt");
    assert_eq!(request(address, "POST", "/v1/accounts", "", "{\"events\": ").0, 400);
    let long = format!("{{\"events\": \"{}\"}}", "x".repeat(17 << 20));
    let rejected = std::panic::catch_unwind(|| request(address, "POST", "/v1/accounts", "", &long).0);
    assert!(
        rejected.is_err() || rejected.is_ok_and(|status| status == 413),
        "the oversized request is rejected or its connection is closed"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn rest_api_serves_json() {
    let mut nodes = Nodes::new();
    nodes.add(1);
    let address = nodes.endpoints(&[1]).remove(0);
    assert_eq!(request(&address, "GET", "/healthz", "", "").0, 200, "the node is live before bootstrap");
    let (status, _, reason) = request(&address, "GET", "/readyz", "", "");
    assert_eq!(status, 503);
    assert!(reason.contains("fen cluster init"), "{reason}");
    nodes.run_ok(&["cluster", "init", "node-1.toml"]);
    wait_until("timed out waiting for the node to become ready", async || {
        request(&address, "GET", "/readyz", "", "").0 == 200
    })
    .await;

    let account = |id: u32| json!({"id": id, "ledger": 156, "code": 1, "flags": ["history"]});
    let (status, reply) = post(&address, "/v1/accounts", &json!({"events": [account(1), account(2)]}));
    assert_eq!((status, &reply["results"][1]["status"]), (200, &json!("created")), "{reply}");
    let pay = json!({"id": 9, "debit_account_id": 1, "credit_account_id": 2, "amount": "90000", "ledger": 156, "code": 1});
    let (_, reply) = post(&address, "/v1/transfers", &json!({"events": [pay], "balances": true}));
    assert_eq!(reply["results"][0]["credit_balances"]["credits_posted"], "90000", "{reply}");
    assert_eq!(get(&address, "/v1/accounts/2").1["account"]["credits_posted"], "90000");
    assert_eq!(get(&address, "/v1/transfers/0x9").1["amount"], "90000");
    assert_eq!(get(&address, "/v1/accounts/2/transfers?limit=5").1["results"][0]["id"], "9");
    assert_eq!(get(&address, "/v1/accounts/2/balances").1["results"][0]["credits_posted"], "90000");

    let product = json!({"id": 1, "ledger": 156, "annual_rate": "12", "periods": 3, "period": {"unit": "month", "every": 1}});
    assert_eq!(post(&address, "/v1/products", &product).1["results"][0]["status"], "created");
    let loan = json!({"id": 100, "loan_id": 50, "product_id": 1, "account_id": 2, "amount": "3000", "effective_on": "2026-03-02"});
    assert_eq!(post(&address, "/v1/loans/disburse", &loan).1["results"][0]["status"], "created");
    assert_eq!(
        post(&address, "/v1/day-ends", &json!({"through": "2026-04-02"})).1["results"][0]["business_date"],
        "2026-04-03"
    );
    assert_eq!(get(&address, "/v1/loans/50").1["days_past_due"], 1);
    let listed = get(&address, "/v1/accounts/2/loans").1["results"].clone();
    assert_eq!(
        (&listed[0]["id"], &listed[0]["next_due_on"]),
        (&json!("50"), &json!("2026-05-02")),
        "{listed}"
    );
    for (path, status) in
        [("deposits/2", 404), ("accounts/2/rules", 404), ("receivables/7", 404), ("models", 200)]
    {
        assert_eq!(get(&address, &format!("/v1/{path}")).0, status, "{path}");
    }
    assert_eq!(get(&address, "/v1/accounts/x/loans").1["error"]["field"], "id");
    let balance = get(&address, "/v1/trial-balance").1;
    assert_eq!(balance["ledgers"][0]["debits_posted"], balance["ledgers"][0]["credits_posted"]);
    assert!(get(&address, "/v1/openapi.json").1["paths"]["/v1/transfers"].is_object());

    assert_history_endpoints(&address);
    assert_validation_errors(&address);

    // A replica read reports its staleness, and the metrics are exported.
    let (status, response_headers, _) =
        request(&address, "GET", "/v1/accounts/2", "Fen-Read: member\r\n", "");
    assert!(status == 200 && response_headers.contains("fen-age-ms"), "{response_headers}");
    let metrics = request(&address, "GET", "/metrics", "", "").2;
    for name in [
        "fen_calls_total",
        "fen_call_seconds_bucket",
        "fen_log_write_seconds_bucket",
        "fen_apply_seconds_bucket",
        "fen_group_term",
        "\nfen_group_is_leader{",
        "\nfen_connections_rejected_total{",
    ] {
        assert!(metrics.contains(name), "{name} is not in {metrics}");
    }

    let verified = nodes.run_ok(&["--json", "verify", "--endpoint", &address]);
    assert_eq!(serde_json::from_str::<Value>(&verified).unwrap()["verified"], true, "{verified}");
}
