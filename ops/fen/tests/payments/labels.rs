//! References and metadata on customers, accounts and loans.

use super::{add_shard, leg, start_cluster, status};
use crate::fen::{Session, run, stderr_text, stdout_text};
use serde_json::{Value, json};

fn put(session: &mut Session, id: u64, subject: &str, number: u64, reference: &str) -> String {
    let metadata = json!({"plan": "plus", "note": format!("版本 {id}")});
    status(
        session,
        &json!({"op": "put_label", "id": id, subject: number, "reference": reference, "metadata": metadata}),
    )
}

fn label(session: &mut Session, subject: &str, number: u64) -> Value {
    session.send(&json!({"op": "lookup_label", subject: number}).to_string())["results"][0].take()
}

/// Labels three objects with the same number, and changes one label.
fn label_everything(session: &mut Session) {
    for command in [
        json!({"op": "create_accounts", "events": [{"id": 1, "ledger": 156, "code": 1}]}),
        json!({"op": "create_accounts", "events": [{"id": 2, "ledger": 156, "code": 1}]}),
        json!({"op": "put_product", "id": 7, "ledger": 156, "annual_rate": "0", "periods": 4, "period": {"every": 1, "unit": "month"}}),
        json!({"op": "disburse", "id": 50, "loan_id": 1, "product_id": 7, "account_id": 2, "amount": 400, "effective_on": "2026-03-02"}),
        json!({"op": "create_payment", "id": 1, "legs": [leg(2, 1, 400)], "reference": "order-17"}),
    ] {
        assert_eq!(status(session, &command), "created", "{command}");
    }
    for (id, subject) in [(101, "customer_id"), (102, "account_id"), (103, "loan_id")] {
        assert_eq!(label(session, subject, 1), Value::Null);
        assert_eq!(put(session, id, subject, 9, "order-17"), "subject_not_found");
        assert_eq!(put(session, id, subject, 1, "order-17"), "created");
        let found = label(session, subject, 1);
        assert_eq!([&found[subject], &found["metadata"]["note"]], ["1", &format!("版本 {id}")], "{found}");
    }
    // More versions than the first lookup reads. A late retry does not undo them, and its id labels nothing else.
    for id in 110..120 {
        assert_eq!(put(session, id, "account_id", 1, "wallet-3"), "created");
    }
    assert_eq!(put(session, 102, "account_id", 1, "order-17"), "exists");
    assert_eq!(put(session, 102, "customer_id", 1, "other"), "exists_with_different_request");
    assert_eq!(label(session, "account_id", 1)["metadata"]["note"], "版本 119");
    let both = session.send(r#"{"op":"put_label","id":130,"account_id":1,"loan_id":1}"#);
    assert_eq!(both["error"]["field"], "account_id", "{both}");
}

/// Asserts that one search finds the payment and the current labels, and that erasure removes a customer's texts.
fn search_and_erase(location: [&str; 2]) {
    let fen = |arguments: &[&str]| {
        let output = run(&[arguments, &location].concat(), b"");
        assert!(output.status.success(), "{arguments:?}: {}", stderr_text(&output));
        stdout_text(&output)
    };
    let search = || {
        serde_json::from_str::<Value>(&fen(&["payment", "show", "--reference", "order-17", "--json"]))
            .unwrap()
    };
    let found = search();
    assert_eq!(found["payments"][0]["id"], "1", "{found}");
    let subjects: Vec<_> = found["labels"]
        .as_array()
        .unwrap()
        .iter()
        .map(|one| [&one["customer_id"], &one["loan_id"]])
        .collect();
    assert_eq!(json!(subjects), json!([["1", null], [null, "1"]]), "{found}");
    assert!(fen(&["payment", "show", "--reference", "wallet-3"]).contains("版本 119"));
    fen(&["customer", "1", "--name", "Ada Byrne"]);
    fen(&["pay", "1", "2", "4.00"]);
    fen(&["customer", "erase", "1"]);
    let found = search();
    assert_eq!(
        [&found["labels"][0]["reference"], &found["labels"][1]["reference"]],
        ["", "order-17"],
        "{found}"
    );
    assert_eq!(found["labels"][0]["metadata"], json!({}));
    fen(&["verify"]);
}

#[test]
fn embedded_ledger_stores_finds_and_erases_labels() {
    let directory = tempfile::tempdir().unwrap();
    let location = ["--data", directory.path().to_str().unwrap()];
    let mut session = Session::start(&location);
    label_everything(&mut session);
    session.finish();
    search_and_erase(location);
}

#[test]
fn shards_store_find_and_erase_labels_through_a_split() {
    let (nodes, endpoints) = start_cluster();
    add_shard(&nodes, &endpoints);
    label_everything(&mut Session::start(&["--endpoint", &endpoints]));
    add_shard(&nodes, &endpoints);
    search_and_erase(["--endpoint", &endpoints]);
}
