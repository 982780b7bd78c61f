//! Runs every `fen exec` command and every query against a cluster, and checks that the responses match those
//! of an embedded ledger.

#![allow(clippy::unwrap_used, reason = "a test reports failure by panicking")]

use crate::nodes;

use nodes::Nodes;

/// Returns the commands. Anna and the baker may be on different shards, so every transfer is between a
/// customer and the bank. A customer's id is the upper half of their account ids.
fn lines() -> String {
    let bank = u128::from(u64::MAX) << 64 | 1;
    let anna = 5_u128 << 64 | 1;
    let baker = 6_u128 << 64 | 1;
    let borrower = 7_u128 << 64 | 1;
    let lines = [
        format!(r#"{{"op":"create_accounts","events":[{{"id":"{bank}","ledger":156,"code":1}},{{"id":"{anna}","ledger":156,"code":1,"flags":["history","debits_must_not_exceed_credits"]}}]}}"#),
        format!(r#"{{"op":"create_accounts","events":[{{"id":"{baker}","ledger":156,"code":2,"flags":["debits_must_not_exceed_credits"],"limit":"70","opening_balance":{{"side":"credit","amount":"500","contra_account_id":"{bank}","transfer_id":"900"}}}},{{"id":"{borrower}","ledger":156,"code":3}}]}}"#),
        format!(r#"{{"op":"create_transfers","balances":true,"events":[{{"id":1,"debit_account_id":"{bank}","credit_account_id":"{anna}","amount":"100","ledger":156,"code":7}},{{"id":2,"debit_account_id":"{anna}","credit_account_id":"{bank}","amount":"101","ledger":156,"code":7}}]}}"#),
        format!(r#"{{"op":"create_transfers","events":[{{"id":3,"debit_account_id":"{anna}","credit_account_id":"{bank}","amount":"30","ledger":156,"code":7,"flags":["pending","linked"]}},{{"id":4,"debit_account_id":"{anna}","credit_account_id":"{bank}","amount":"20","ledger":156,"code":8,"flags":["pending"]}}]}}"#),
        format!(r#"{{"op":"lookup_positions","ids":["{anna}","{baker}","77"]}}"#),
        r#"{"op":"post_pending_chains","events":[{"id":20,"pending_id":3}]}"#.to_owned(),
        r#"{"op":"void_pending_chains","events":[{"id":30,"pending_id":3}]}"#.to_owned(),
        format!(r#"{{"op":"set_limits","events":[{{"account_id":"{baker}","limit":"10"}},{{"account_id":"{anna}","limit":"5"}}]}}"#),
        format!(r#"{{"op":"create_transfers","events":[{{"id":5,"debit_account_id":"{anna}","credit_account_id":"{bank}","amount":"1","ledger":156,"code":7,"flags":["pending"]}}]}}"#),
        r#"{"op":"create_transfers","events":[{"id":6,"pending_id":5,"flags":["void_pending_transfer"]}]}"#.to_owned(),
        format!(r#"{{"op":"lookup_accounts","ids":["{bank}","{anna}","{baker}","9"]}}"#),
        r#"{"op":"lookup_transfers","ids":[1,2,3,4,5,6,20,900]}"#.to_owned(),
        format!(r#"{{"op":"get_account_transfers","filter":{{"account_id":"{anna}","limit":10,"debits":true,"credits":true}}}}"#),
        format!(r#"{{"op":"get_account_balances","filter":{{"account_id":"{anna}","limit":10,"debits":true,"credits":true,"reversed":true}}}}"#),
        r#"{"op":"query_accounts","filter":{"ledger":156,"code":2,"limit":10}}"#.to_owned(),
        r#"{"op":"query_transfers","filter":{"code":7,"limit":3}}"#.to_owned(),
        r#"{"op":"query_transfers","filter":{"code":7,"limit":3,"reversed":true}}"#.to_owned(),
        r#"{"op":"put_product","id":1,"ledger":156,"annual_rate":"12","periods":3,"period":{"unit":"month","every":1}}"#.to_owned(),
        r#"{"op":"put_product","id":1,"ledger":156,"annual_rate":"12","periods":3,"period":{"unit":"month","every":1}}"#.to_owned(),
        r#"{"op":"put_product","id":1,"ledger":840,"annual_rate":"12","periods":3,"period":{"unit":"month","every":1}}"#.to_owned(),
        format!(r#"{{"op":"disburse","id":100,"loan_id":50,"product_id":1,"account_id":"{borrower}","amount":"90000","effective_on":"2026-03-02"}}"#),
        format!(r#"{{"op":"disburse","id":101,"loan_id":51,"product_id":1,"account_id":"{anna}","amount":"30000","effective_on":"2026-03-02"}}"#),
        r#"{"op":"day_end","through":"2026-04-02"}"#.to_owned(),
        r#"{"op":"day_end","through":"2026-04-02"}"#.to_owned(),
        format!(r#"{{"op":"repay","events":[{{"id":102,"loan_id":50,"account_id":"{borrower}","amount":"30000","effective_on":"2026-04-02"}},{{"id":103,"loan_id":51,"amount":"100"}},{{"id":104,"loan_id":52,"amount":"100"}}]}}"#),
        r#"{"op":"charge","id":105,"loan_id":51,"kind":"fee","amount":"70"}"#.to_owned(),
        r#"{"op":"waive","id":106,"event_id":105}"#.to_owned(),
        r#"{"op":"reverse","id":107,"event_id":103}"#.to_owned(),
        r#"{"op":"lookup_loans","ids":[50,51,52]}"#.to_owned(),
        r#"{"op":"tick","nanoseconds":1}"#.to_owned(),
        r#"{"op":"create_transfers","events":[{"idd":1}]}"#.to_owned(),
    ];
    lines.join("\n") + "\n"
}

/// Strips the clock-dependent parts from a response: timestamps and the ids derived from them.
fn without_timestamps(response: &str) -> serde_json::Value {
    fn strip(value: &mut serde_json::Value) {
        match value {
            serde_json::Value::Object(fields) => {
                for name in ["timestamp", "reason", "line", "record", "last_closed_at"] {
                    fields.remove(name);
                }
                // The id of a day-end posting is derived from its timestamp.
                let is_internal_id = |id: &mut serde_json::Value| {
                    let id = id.as_str().and_then(|id| id.parse::<u128>().ok());
                    id.is_some_and(|id| id >> 64 == u128::from(u64::MAX))
                };
                if fields.contains_key("debit_account_id") && fields.get_mut("id").is_some_and(is_internal_id)
                {
                    fields.remove("id");
                }
                // An unnamed caller is recorded as the local program by an embedded ledger, and as anonymous
                // by a cluster.
                for field in ["opened_by", "asked_by"] {
                    if fields.get(field).is_some_and(|name| name == "local") {
                        fields[field] = "".into();
                    }
                }
                fields.values_mut().for_each(strip);
            }
            serde_json::Value::Array(values) => values.iter_mut().for_each(strip),
            serde_json::Value::Null
            | serde_json::Value::Bool(_)
            | serde_json::Value::Number(_)
            | serde_json::Value::String(_) => {}
        }
    }
    let mut value = serde_json::from_str(response).unwrap();
    strip(&mut value);
    value
}

#[test]
fn cluster_responses_match_embedded_ledger() {
    for (node_count, shards) in [(1_u64, "1"), (3, "2")] {
        let mut nodes = Nodes::new();
        (1..=node_count).for_each(|node| nodes.add(node));
        let configs: Vec<String> = (1..=node_count).map(|node| format!("node-{node}.toml")).collect();
        let arguments: Vec<&str> = ["cluster", "init", "--shards", shards]
            .into_iter()
            .chain(configs.iter().map(String::as_str))
            .collect();
        nodes.run_ok(&arguments);
        let endpoints = nodes.endpoints(&[node_count]).join(",");
        let directory = nodes.directory().join("alone");
        let data = directory.to_str().unwrap();
        let embedded = Nodes::exec(&["--data", data], &lines());
        let clustered = Nodes::exec(&["--endpoint", &endpoints], &lines());
        assert_eq!(embedded.lines().count(), lines().lines().count());
        for ((line, embedded), clustered) in lines().lines().zip(embedded.lines()).zip(clustered.lines()) {
            if line.contains("\"tick\"") {
                assert!(clustered.contains("in-memory ledger only"), "{clustered}");
                continue;
            }
            assert_eq!(
                without_timestamps(embedded),
                without_timestamps(clustered),
                "{shards} shards: {line}"
            );
        }
        assert_eq!(embedded.lines().count(), clustered.lines().count());
        assert_queries_match(&nodes, data, &endpoints, shards != "1");
    }
}

/// The queries to compare. Two more days are closed halfway through the list.
const QUERIES: [&str; 34] = [
    "account 92233720368547758081",
    "account 92233720368547758081 --entries 2",
    "account 340282366920938463444927863358058659841",
    "loan 50",
    "loan 51",
    "statement 92233720368547758081",
    "statement 129127208515966861313 --newest",
    "statement 129127208515966861313 --from 2026-03-01 --to 2026-03-31 --by value",
    "statement 340282366920938463444927863358058659841",
    "statement 340282366920938463444927863358058659841 --newest",
    "statement 340282366920938463444927863358058659841 --by value --from 2020-01-01 --to 2026-03-01",
    "statement 340282366920938463444927863358058659841 --by value --to 2026-03-01 --newest",
    "statement --loan 50",
    "statement --loan 51 --newest --limit 2",
    "trial-balance",
    "day-end status",
    "day-end run --through 2026-04-04",
    "day-end status",
    "trial-balance --as-of 2026-04-02",
    "trial-balance",
    "portfolio",
    "portfolio --product 1",
    "turnover --code 7",
    "turnover --code 8 --by-day",
    "turnover --account 92233720368547758081",
    "turnover --account 340282366920938463444927863358058659841 --from 2020-01-01",
    "turnover --to 2020-01-01",
    "search transfers --account 92233720368547758081 --newest",
    "search transfers --code 7..8 --amount 20.. --without pending",
    "search transfers --reference 50",
    "search transfers --debit 340282366920938463444927863358058659841 --flag pending",
    "search accounts --customer 5",
    "search accounts --code 2.. --ledger 156 --debits-posted 1.. --newest --id ..340282366920938463444927863358058659841",
    "search accounts --id 340282366920938463444927863358058659841 --debits-posted 1..",
];

/// Removes the lines affected by rounding. Each shard rounds its unbilled accrued interest separately, so
/// with several shards the totals may differ by one fen.
fn without_rounding_dependent_lines(mut json: serde_json::Value) -> serde_json::Value {
    if let Some(lines) = json.get_mut("lines").and_then(|lines| lines.as_array_mut()) {
        lines.retain(|line| !matches!(line["role"].as_str(), Some("interest_accrued" | "interest_income")));
    }
    json
}

fn assert_queries_match(nodes: &Nodes, data: &str, endpoints: &str, is_sharded: bool) {
    for query in QUERIES {
        let arguments: Vec<&str> = query.split(' ').collect();
        let run_json = |target: [&str; 2]| {
            let json = nodes.run_ok(&[&arguments[..], &target, &["--json"]].concat());
            without_timestamps(&json)
        };
        let (embedded, clustered) = (run_json(["--data", data]), run_json(["--endpoint", endpoints]));
        if is_sharded && arguments[0] == "trial-balance" {
            assert_eq!(
                without_rounding_dependent_lines(embedded),
                without_rounding_dependent_lines(clustered),
                "{query}"
            );
        } else {
            assert_eq!(embedded, clustered, "{query}");
        }
        // The human-readable output is built from the same data.
        if arguments.get(1) != Some(&"run") {
            let text = nodes.run_ok(&[&arguments[..], &["--endpoint", endpoints]].concat());
            assert!(!text.is_empty(), "{query}");
        }
    }
    assert_pages_match(nodes, data, endpoints);
    check_exports_and_proofs(nodes, data, endpoints);
    for (query, expected) in [
        ("account 9", "account 9 does not exist"),
        ("loan 52", "loan 52 does not exist"),
        ("statement --loan 52", "loan 52 does not exist"),
        ("statement 92233720368547758081 --after 00", "cursor"),
        ("search transfers --after 00", "cursor"),
    ] {
        let arguments: Vec<&str> = query.split(' ').chain(["--endpoint", endpoints]).collect();
        let output = nodes.run(&arguments);
        let errors = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.code() == Some(1) && errors.contains(expected), "{query}: {errors}");
    }
}

/// Pages through the statement of an internal bank account one entry at a time, and checks that the pages add
/// up to the full statement.
fn assert_pages_match(nodes: &Nodes, data: &str, endpoints: &str) {
    let bank = (u128::from(u64::MAX) << 64 | 1).to_string();
    for query in [&[][..], &["--newest"], &["--newest", "--by", "value", "--to", "2026-03-01"]] {
        let full_statement = nodes.run_ok(&[&["statement", &bank, "--json", "--data", data], query].concat());
        let mut lines = Vec::new();
        let mut after: Option<String> = None;
        loop {
            let mut arguments = vec!["statement", &bank, "--json", "--limit", "1", "--endpoint", endpoints];
            arguments.extend(query);
            arguments.extend(after.iter().flat_map(|after| ["--after", after]));
            let page = nodes.run_ok(&arguments);
            after =
                serde_json::from_str::<serde_json::Value>(&page).unwrap()["next"].as_str().map(str::to_owned);
            lines.extend(without_timestamps(&page)["lines"].as_array().unwrap().iter().cloned());
            if after.is_none() {
                break;
            }
        }
        assert_eq!(without_timestamps(&full_statement)["lines"], serde_json::Value::Array(lines));
    }
}

/// Checks the data that leaves the bank: exported rows, and proofs that are verified without the cluster.
fn check_exports_and_proofs(nodes: &Nodes, data: &str, endpoints: &str) {
    // Compare payees and amounts, ignoring timestamps, record numbers and shards.
    let rows = |target: [&str; 2], arguments: &[&str]| {
        let table = nodes.run_ok(&[&["export"], &target[..], arguments].concat());
        let header: Vec<&str> = table.lines().next().unwrap().split(',').collect();
        let is_compared = |name: &&str| !["number", "timestamp", "shard", "id", "flags"].contains(name);
        let mut rows: Vec<Vec<String>> = table
            .lines()
            .skip(1)
            .map(|row| {
                let fields = header.iter().zip(row.split(','));
                fields.filter(|(name, _)| is_compared(name)).map(|(_, field)| field.to_owned()).collect()
            })
            .collect();
        rows.sort_unstable();
        rows
    };
    let (anna, account_filter) = ("92233720368547758081", ["--account", "92233720368547758081"]);
    let embedded = rows(["--data", data], &account_filter);
    assert!(
        embedded.len() > 3 && embedded == rows(["--endpoint", endpoints], &account_filter),
        "{embedded:?}"
    );
    let accounts = ["--what", "accounts", "--account", anna];
    assert_eq!(rows(["--data", data], &accounts), rows(["--endpoint", endpoints], &accounts));

    nodes.run_ok(&["proof", "key", "--name", "bank.example/retail", "--out", "retail.key"]);
    let cluster_args = ["--endpoint", endpoints, "--digests", "digests"];
    let sign = |arguments: &[&str]| {
        nodes.run_ok(&[&["proof", "digest", "--key", "retail.key"], &cluster_args[..], arguments].concat())
    };
    let first = sign(&[]);
    assert!(first.contains("bank.example/retail/shard/1: "), "{first}");
    nodes.run_ok(&[&["proof", "make", "--transfer", "1", "--out", "1.proof"], &cluster_args[..]].concat());
    let checked = nodes.run_ok(&["proof", "check", "1.proof", "--key", "retail.key.pub"]);
    assert!(checked.contains("amount 1.00 CNY") || checked.contains("transfer 1\n"), "{checked}");
    // The same command verifies every published digest.
    for path in first.lines().skip(1).step_by(2) {
        nodes.run_ok(&["proof", "check", path, "--key", "retail.key.pub"]);
    }
    let text = std::fs::read_to_string(nodes.directory().join("1.proof")).unwrap();
    std::fs::write(nodes.directory().join("2.proof"), text.replace("index ", "index 1")).unwrap();
    assert_eq!(nodes.run(&["proof", "check", "2.proof", "--key", "retail.key.pub"]).status.code(), Some(1));
    let missing = nodes.run(&[&["proof", "make", "--transfer", "4711"], &cluster_args[..]].concat());
    assert_eq!(missing.status.code(), Some(1), "{}", String::from_utf8_lossy(&missing.stderr));
    // Nothing has changed, so the digest and its name are the same.
    assert_eq!(sign(&["--books"]), first);
    // The history is verified against every signed digest.
    let verify = [&["verify"], &cluster_args[..]].concat();
    nodes.run_ok(&verify);
    let digest_path = first.lines().nth(1).unwrap();
    let note = std::fs::read_to_string(nodes.directory().join(digest_path)).unwrap();
    let root = note.lines().nth(2).unwrap();
    let other = nodes.directory().join("digests/shard-1/changed.digest");
    std::fs::write(&other, note.replace(root, "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=")).unwrap();
    let output = nodes.run(&verify);
    let stdout = String::from_utf8(output.stdout).unwrap();
    assert!(output.status.code() == Some(1) && stdout.contains("history was modified"), "{stdout}");
    std::fs::remove_file(other).unwrap();
    let consistency_args = [
        "proof",
        "make",
        "--from",
        digest_path,
        "--to",
        digest_path,
        "--out",
        "growth.proof",
        "--endpoint",
        endpoints,
    ];
    nodes.run_ok(&consistency_args);
    nodes.run_ok(&["proof", "check", "growth.proof", "--key", "retail.key.pub"]);
    let moved = nodes.run_ok(&["archive", "--before", "2020-01-01", "--endpoint", endpoints]);
    assert!(moved.contains("shard 1, node 1: 0 segments moved"), "{moved}");
}
