//! Tests `fen exec` through its standard input and output.

#![allow(clippy::unwrap_used, reason = "tests report failures by panicking")]

use crate::fen;

use fen::{Session, code, run, stderr_text, stdout_text, text};
use serde_json::{Value, json};

/// Returns the statuses in a reply.
fn statuses(reply: &Value) -> Vec<&str> {
    let results = reply["results"].as_array().expect("results");
    results.iter().map(|result| result["status"].as_str().expect("a status")).collect()
}

fn open_two_accounts(session: &mut Session) {
    let reply = session.send(
        r#"{"op":"create_accounts","events":[{"id":"1","ledger":156,"code":1},
            {"id":"0x2","ledger":"156","code":"1","flags":["debits_must_not_exceed_credits","history"]}]}"#
            .replace('\n', " ")
            .as_str(),
    );
    assert_eq!(statuses(&reply), ["created", "created"]);
}

fn transfer(id: u32, debit: u32, credit: u32, amount: &str, rest: &str) -> String {
    format!(
        "{{\"op\":\"create_transfers\",\"events\":[{{\"id\":\"{id}\",\"debit_account_id\":\"{debit}\",\
         \"credit_account_id\":\"{credit}\",\"amount\":{amount},\"ledger\":156,\"code\":1{rest}}}]}}"
    )
}

#[test]
fn each_reply_precedes_the_next_command() {
    let mut session = Session::start(&[]);
    open_two_accounts(&mut session);
    assert_eq!(statuses(&session.send(&transfer(10, 1, 2, "\"100\"", ""))), ["created"]);
    assert_eq!(statuses(&session.send(&transfer(10, 1, 2, "100", ""))), ["exists"]);
    assert_eq!(statuses(&session.send(&transfer(11, 2, 1, "101", ""))), ["exceeds_credits"]);
    let found =
        session.send(r#"{"op":"lookup_accounts","ids":["1",2,"00000000-0000-0000-0000-000000000003"]}"#);
    assert_eq!(found["results"][0]["debits_posted"], json!("100"));
    assert_eq!(found["results"][1]["flags"], json!(["debits_must_not_exceed_credits", "history"]));
    assert_eq!(found["results"][2], Value::Null);
    assert_eq!(session.finish(), 0);
}

#[test]
fn invalid_line_has_no_effect_and_session_continues() {
    let mut session = Session::start(&[]);
    open_two_accounts(&mut session);
    for (number, (line, field)) in [
        ("", ""),
        ("nonsense", ""),
        ("[]", ""),
        ("{}", "op"),
        (r#"{"op":"create_acounts","events":[]}"#, "op"),
        (
            r#"{"op":"create_accounts","events":[{"id":"7","ledger":1,"code":1},{"id":"8","ledgr":1}]}"#,
            "events[1].ledgr",
        ),
        (r#"{"op":"create_transfers","events":[{"amount":1},{"flags":["pendig"]}]}"#, "events[1].flags[0]"),
        (r#"{"op":"create_transfers","events":[{"amount":1.5}]}"#, "events[0].amount"),
        (r#"{"op":"create_transfers","events":[{"amount":-1}]}"#, "events[0].amount"),
        (r#"{"op":"create_transfers","events":[{"timeout":4294967296}]}"#, "events[0].timeout"),
        (r#"{"op":"create_accounts","events":[{"id":1,"id":2}]}"#, "events[0].id"),
        (r#"{"op":"query_accounts","filter":{"limit":null}}"#, "filter.limit"),
    ]
    .into_iter()
    .enumerate()
    {
        let error = &session.send(line)["error"];
        assert_eq!(error["line"], json!(number + 2), "{line}");
        assert_eq!(error["field"], json!(field), "{line}");
        assert_eq!(error["code"], "invalid_request", "{line}");
        assert!(error["reason"].as_str().is_some_and(|reason| !reason.is_empty()), "{line}");
    }
    let found = session.send(r#"{"op":"lookup_accounts","ids":["7"]}"#);
    assert_eq!(found["results"], json!([null]));
    assert_eq!(session.finish(), 1);
}

#[test]
fn invalid_utf8_and_overlong_lines_return_errors() {
    let mut input = b"{\"op\":\"lookup_accounts\",\"ids\":[\"\xff\"]}\n".to_vec();
    input.extend(std::iter::repeat_n(b' ', (16 << 20) + 1));
    input.extend(b"\n{\"op\":\"lookup_accounts\",\"ids\":[1]}");
    let output = run(&["exec"], &input);
    let text = stdout_text(&output);
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines.len(), 3, "{text}");
    assert!(lines[0].contains("invalid UTF-8"), "{text}");
    assert!(lines[1].contains("longer than 16777216 bytes"), "{text}");
    assert_eq!(lines[2], r#"{"op":"lookup_accounts","results":[null]}"#);
    assert_eq!(code(&output), 1);
}

#[test]
fn command_files_are_accepted_in_common_encodings() {
    let lines = "{\"op\":\"lookup_accounts\",\"ids\":[1]}\n{\"op\":\"lookup_accounts\",\"ids\":[2]}";
    let utf16: Vec<u8> = format!("\u{feff}{lines}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let plain = lines.as_bytes().to_vec();
    let directory = tempfile::tempdir().unwrap();
    for (name, input) in [
        ("a mark", format!("\u{feff}{lines}").into_bytes()),
        ("Windows' line ends", lines.replace('\n', "\r\n").into_bytes()),
        ("UTF-16", utf16),
        ("empty lines at the end", [&plain[..], b"\n\n \n"].concat()),
    ] {
        let path = directory.path().join("commands.ndjson");
        std::fs::write(&path, input).unwrap();
        let output = fen::fen(&["exec"]).stdin(std::fs::File::open(&path).unwrap()).output().unwrap();
        let null = "{\"op\":\"lookup_accounts\",\"results\":[null]}\n";
        assert_eq!((code(&output), stdout_text(&output)), (0, null.repeat(2)), "{name}");
    }
    let output = run(&["exec"], b"[\n  {\"op\": \"tick\"}\n]\n");
    assert!(stdout_text(&output).contains("a command must be on a single line"), "{}", stdout_text(&output));
}

#[test]
fn batch_size_limit_is_enforced() {
    let batch = |count: usize| {
        let event = |id: usize| format!("{{\"id\":{},\"ledger\":1,\"code\":1}}", id + 1);
        let events: Vec<String> = (0..count).map(event).collect();
        format!("{{\"op\":\"create_accounts\",\"events\":[{}]}}", events.join(","))
    };
    let mut session = Session::start(&[]);
    let error = session.send(&batch(8_190));
    assert_eq!(error["error"]["field"], json!("events"));
    let reply = session.send(&batch(8_189));
    assert!(statuses(&reply).iter().all(|status| *status == "created"));
    assert_eq!(session.finish(), 1);
}

#[test]
fn ticks_advance_time_and_expire_pending_transfers() {
    let mut session = Session::start(&[]);
    open_two_accounts(&mut session);
    let pending = transfer(20, 1, 2, "5", r#","flags":["pending"],"timeout":1"#);
    let timestamp = session.send(&pending)["results"][0]["timestamp"].as_u64().expect("a number");
    let clock =
        session.send(r#"{"op":"tick","nanoseconds":999999999}"#)["results"][0].as_u64().expect("a number");
    assert_eq!(clock, timestamp + 999_999_999);
    session.send(r#"{"op":"tick","nanoseconds":"1"}"#);
    let post = transfer(21, 0, 0, "\"max\"", r#","flags":["post_pending_transfer"],"pending_id":"20""#);
    let post = post.replace("\"ledger\":156,\"code\":1", "\"ledger\":0,\"code\":0");
    assert_eq!(statuses(&session.send(&post)), ["pending_transfer_expired"]);
    assert_eq!(session.finish(), 0);
}

#[test]
fn account_with_history_reports_past_balances() {
    let mut session = Session::start(&[]);
    open_two_accounts(&mut session);
    session.send(&transfer(30, 1, 2, "7", ""));
    session.send(&transfer(31, 2, 1, "3", ""));
    let filter = r#""filter":{"account_id":"2","limit":10,"debits":true,"credits":true,"reversed":true}}"#;
    let lines = session.send(&format!("{{\"op\":\"get_account_balances\",{filter}"));
    assert_eq!(lines["results"][0]["debits_posted"], json!("3"));
    assert_eq!(lines["results"][1]["debits_posted"], json!("0"));
    let entries = session.send(&format!("{{\"op\":\"get_account_transfers\",{filter}"));
    assert_eq!(entries["results"][0]["id"], json!("31"));
    assert_eq!(session.finish(), 0);
}

#[test]
fn ledger_with_a_directory_survives_restart() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("books");
    let mut session = Session::start(&["--data", text(&data)]);
    open_two_accounts(&mut session);
    session.send(&transfer(40, 1, 2, "9", ""));
    let error = session.send(r#"{"op":"tick","nanoseconds":1}"#);
    assert_eq!(error["error"]["field"], json!("op"));
    assert_eq!(session.finish(), 1);

    let mut session = Session::start(&["--data", text(&data)]);
    assert_eq!(statuses(&session.send(&transfer(40, 1, 2, "9", ""))), ["exists"]);
    let found = session.send(r#"{"op":"lookup_accounts","ids":["2"]}"#);
    assert_eq!(found["results"][0]["credits_posted"], json!("9"));
    assert_eq!(session.finish(), 0);
}

#[test]
fn acknowledged_transfers_survive_a_kill() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("books");
    let mut session = Session::start(&["--data", text(&data)]);
    open_two_accounts(&mut session);
    let mut last = 100;
    while last < 140 {
        last += 1;
        assert_eq!(statuses(&session.send(&transfer(last, 1, 2, "1", ""))), ["created"]);
    }
    session.child.kill().unwrap();
    session.child.wait().unwrap();

    let mut session = Session::start(&["--data", text(&data)]);
    let found = session.send(r#"{"op":"lookup_accounts","ids":["2"]}"#);
    assert_eq!(found["results"][0]["credits_posted"], json!("40"));
    for id in 101..=last {
        assert_eq!(statuses(&session.send(&transfer(id, 1, 2, "1", ""))), ["exists"]);
    }
    assert_eq!(session.finish(), 0);
}

#[test]
fn unusable_directory_is_named_in_the_error() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("a-file");
    std::fs::write(&file, "no directory").unwrap();
    let output = run(&["exec", "--data", text(&file)], b"");
    assert_eq!(code(&output), 3);
    assert!(stderr_text(&output).contains("a-file"), "{}", stderr_text(&output));
    assert_eq!(stdout_text(&output), "");
}

#[test]
fn usage_errors_exit_with_code_2() {
    assert_eq!(code(&run(&["exec", "--colour"], b"")), 2);
    assert_eq!(code(&run(&[], b"")), 2);
    assert_eq!(code(&run(&["exec", "--help"], b"")), 0);
}

#[test]
fn limits_and_opening_balances_are_enforced() {
    let mut session = Session::start(&[]);
    open_two_accounts(&mut session);
    let open = r#"{"op":"create_accounts","events":[{"id":3,"ledger":156,"code":1,"limit":"50",
        "flags":["debits_must_not_exceed_credits"],
        "opening_balance":{"side":"credit","amount":"100","contra_account_id":1,"transfer_id":900}}]}"#;
    let reply = session.send(&open.replace('\n', " "));
    assert_eq!(statuses(&reply), ["created"]);
    assert_eq!(statuses(&session.send(&transfer(50, 3, 1, "151", ""))), ["exceeds_credits"]);
    assert_eq!(statuses(&session.send(&transfer(51, 3, 1, "150", ""))), ["created"]);
    let limits = session
        .send(r#"{"op":"set_limits","events":[{"account_id":3,"limit":49},{"account_id":4,"limit":0}]}"#);
    assert_eq!(statuses(&limits), ["balance_exceeds_limit", "account_not_found"]);
    let rejected = open.replace('\n', " ").replace("\"id\":3", "\"id\":4").replace("_id\":1,", "_id\":77,");
    let rejected = session.send(&rejected);
    assert_eq!(rejected["results"][0]["status"], json!("opening_balance_refused"));
    assert_eq!(session.finish(), 0);
}

#[test]
fn pending_chain_posts_atomically_and_balances_are_returned() {
    let mut session = Session::start(&[]);
    open_two_accounts(&mut session);
    let first = transfer(60, 1, 2, "5", r#","flags":["pending","linked"]"#);
    let second = transfer(61, 1, 2, "7", r#","flags":["pending"]"#);
    let (_, second) = second.split_once('[').expect("events");
    let chain = format!("{},{second}", first.strip_suffix("]}").expect("the command has a closing bracket"));
    assert_eq!(statuses(&session.send(&chain)), ["created", "created"]);
    let position = session.send(r#"{"op":"lookup_positions","ids":[1,99]}"#);
    assert_eq!(position["results"][0]["account"]["debits_pending"], json!("12"));
    assert_eq!(position["results"][0]["pendings"][1]["id"], json!("61"));
    assert_eq!(position["results"][1], Value::Null);
    let posted = session.send(r#"{"op":"post_pending_chains","events":[{"id":70,"pending_id":61}]}"#);
    assert_eq!(
        (&posted["results"][0]["status"], &posted["results"][0]["members"]),
        (&json!("created"), &json!(2))
    );

    let with_balances = transfer(62, 1, 2, "1", "").replace("]}", r#"],"balances":true}"#);
    let with_balances = session.send(&with_balances);
    assert_eq!(with_balances["results"][0]["debit_balances"]["debits_posted"], json!("13"));
    assert_eq!(with_balances["results"][0]["credit_balances"]["credits_posted"], json!("13"));
    let rejected = transfer(63, 2, 1, "14", "").replace("]}", r#"],"balances":true}"#);
    assert_eq!(session.send(&rejected)["results"][0]["debit_balances"], Value::Null);
    assert_eq!(session.finish(), 0);
}

#[test]
fn loan_lifecycle_from_product_to_repayment() {
    let mut session = Session::start(&[]);
    open_two_accounts(&mut session);
    session.send(&transfer(80, 1, 2, "1000000", ""));
    let product = session.send(
        r#"{"op":"put_product","id":"900","ledger":156,"daily_rate":"0.05","periods":5,"period":{"unit":"month","every":1},"amortisation":"equal_principal","day_count":"act/365","rounding":{"mode":"half_even","to":"1"}}"#,
    );
    assert_eq!(statuses(&product), ["created"]);
    let disburse = r#"{"op":"disburse","id":"901","loan_id":"77","product_id":"900","account_id":"2","amount":"1000000","effective_on":"2018-09-11"}"#;
    assert_eq!(statuses(&session.send(disburse)), ["created"]);
    assert_eq!(statuses(&session.send(disburse)), ["exists"]);
    let found = session.send(r#"{"op":"lookup_loans","ids":["77","78"]}"#);
    let loan = &found["results"][0];
    let interest: Vec<_> = loan["instalments"]
        .as_array()
        .unwrap()
        .iter()
        .map(|row| row["due"]["interest"].as_str().unwrap())
        .collect();
    assert_eq!(interest, ["15000", "12400", "9000", "6200", "3100"]);
    assert_eq!(found["results"][1], Value::Null);

    let day_end = session.send(r#"{"op":"day_end","through":"2018-10-11"}"#);
    assert_eq!(day_end["results"][0]["business_date"], json!("2018-10-12"));
    let overdue = session.send(r#"{"op":"lookup_loans","ids":["77"]}"#);
    assert_eq!(
        (&overdue["results"][0]["days_past_due"], &overdue["results"][0]["class"]),
        (&json!(1), &json!("special_mention"))
    );
    let repay = r#"{"op":"repay","id":"902","loan_id":"77","account_id":"2","amount":"215000","effective_on":"2018-10-11"}"#;
    assert_eq!(statuses(&session.send(repay)), ["created"]);
    assert_eq!(statuses(&session.send(r#"{"op":"reverse","id":"903","event_id":"902"}"#)), ["created"]);
    assert_eq!(
        statuses(&session.send(r#"{"op":"reverse","id":"904","event_id":"902"}"#)),
        ["event_already_reversed"]
    );
    assert_eq!(session.finish(), 0);
}

/// A customer with nothing outstanding can be closed. After that, no deposit or receivable can be opened for
/// them, and no repaid loan can be reopened.
#[test]
fn closed_customer_cannot_start_new_business() {
    let mut session = Session::start(&[]);
    let mut last_status = |lines: &[&str]| {
        let replies: Vec<Value> = lines.iter().map(|line| session.send(line)).collect();
        assert!(replies.iter().all(|reply| reply["error"].is_null()), "{replies:?}");
        replies.last().unwrap()["results"][0]["status"].as_str().unwrap_or_default().to_owned()
    };
    let opened = last_status(&[
        r#"{"op":"create_accounts","events":[{"id":1,"ledger":156,"code":1},{"id":3,"ledger":156,"code":1}]}"#,
        r#"{"op":"put_product","id":7,"ledger":156,"daily_rate":"0.05","periods":1,"period":{"unit":"month","every":1},"amortisation":"equal_principal","day_count":"act/365","rounding":{"mode":"half_even","to":"1"}}"#,
        r#"{"op":"disburse","id":82,"loan_id":83,"product_id":7,"account_id":3,"amount":"500","effective_on":"2026-01-01"}"#,
        r#"{"op":"prepay","id":84,"loan_id":83,"account_id":3,"amount":"500"}"#,
        r#"{"op":"put_deposit_product","id":300,"ledger":156,"annual_rate":"0","posting":{"every":"month"},"charges":{"monthly":"5.00","may_overdraw":true}}"#,
        r#"{"op":"set_customer","account_id":3,"state":"closed","ledger":156}"#,
    ]);
    assert_eq!(opened, "created");
    let cases = [
        (r#"{"op":"reverse","event_id":84}"#, "customer_may_not_borrow"),
        (r#"{"op":"open_deposit","account_id":3,"product_id":300}"#, "customer_is_closed"),
        (
            r#"{"op":"confirm_receivable","id":70,"debtor_account_id":1,"supplier_account_id":3,"amount":"50","due_on":"2026-01-05"}"#,
            "customer_is_closed",
        ),
        (
            r#"{"op":"confirm_receivable","id":71,"debtor_account_id":3,"supplier_account_id":1,"amount":"50","due_on":"2026-01-05"}"#,
            "customer_is_closed",
        ),
    ];
    for (line, status) in cases {
        assert_eq!(last_status(&[line]), status, "{line}");
    }
}
