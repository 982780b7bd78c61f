//! Tests that the obvious call is safe through each interface: new customers, omitted amounts, day-end after today, and
//! the size of errors.

use crate::bank::PRODUCT;
use crate::fen::{code, fen, run, stderr_text, stdout_text, text};
use crate::nodes::Nodes;
use crate::rest::request;
use fen_api::{Client, ClientOptions, NewAccount, records, wire};
use fen_book::{AccountId, Amount, Code, LedgerCode, Transfer, TransferFlags, TransferId};
use fen_ledger::future_days::ALLOW_FUTURE_VARIABLE;
use serde_json::{Value, json};
use std::process::{Output, Stdio};

const CNY: LedgerCode = LedgerCode::new(156);
const ERROR_BYTES_MAX: usize = 16_384;

/// Starts a node with two shards that does not allow future days, and returns its address.
fn start_cluster() -> (Nodes, String) {
    start_cluster_with_shards("2")
}

fn start_cluster_with_shards(shards: &str) -> (Nodes, String) {
    let mut nodes = Nodes::new();
    nodes.write_config(1, "c0ffee");
    nodes.start_with(1, &[], &[(ALLOW_FUTURE_VARIABLE, "0"), ("TZ", "UTC0")]);
    nodes.run_ok(&["cluster", "init", "--shards", shards, "node-1.toml"]);
    let address = nodes.endpoints(&[1]).remove(0);
    (nodes, address)
}

/// Runs `fen` in a time zone, without the permission that the other tests have.
fn run_in_zone(zone: &str, arguments: &[&str], line: &str) -> Output {
    let input = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&input, line).unwrap();
    let stdin = Stdio::from(input.reopen().unwrap());
    fen(arguments).env_remove(ALLOW_FUTURE_VARIABLE).env("TZ", zone).stdin(stdin).output().unwrap()
}

fn date_in_hours(hours: i64) -> String {
    let time = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(hours);
    time.to_zoned_datetime(jiff::tz::TimeZone::UTC).date().to_string()
}

#[test]
fn day_end_rejects_days_after_today() {
    let (nodes, address) = start_cluster();
    let data = nodes.directory().join("books");
    let future = date_in_hours(48);
    let (line, body) = (json!({"op": "day_end", "through": future}), json!({"through": future}));
    let assert_rejected = |output: Output| {
        let printed = stdout_text(&output) + &stderr_text(&output);
        assert!(code(&output) == 1 && printed.contains("is after today"), "{printed}");
    };
    assert_rejected(run_in_zone("UTC0", &["exec"], &line.to_string()));
    let (status, _, reply) = request(&address, "POST", "/v1/day-ends", "", &body.to_string());
    assert!(status == 400 && reply.contains("\"field\":\"through\""), "{reply}");
    for books in [["--data", text(&data)], ["--endpoint", &address]] {
        let run = |words: &[&str], line: &str| run_in_zone("UTC0", &[words, &books].concat(), line);
        assert_rejected(run(&["exec"], &line.to_string()));
        assert_rejected(run(&["day-end", "run", "--through", &future], ""));
        assert!(stdout_text(&run(&["day-end", "status"], "")).contains("no business date yet"));
        assert_eq!(code(&run(&["day-end", "run", "--through", &date_in_hours(0)], "")), 0);
        assert_eq!(code(&run(&["day-end", "run", "--through", &future, "--allow-future"], "")), 0);
        // The business date is now in the future, and the ledger replays its day-end without the permission.
        assert_rejected(run(&["day-end", "run"], ""));
        assert!(stdout_text(&run(&["day-end", "status"], "")).contains(&format!("Closed through {future}")));
    }
}

#[test]
fn first_loan_or_deposit_cannot_start_a_ledger_after_today() {
    let ((nodes, single), (_nodes, sharded)) = (start_cluster_with_shards("1"), start_cluster());
    let data = nodes.directory().join("books");
    let loan = |id: u64, on: &str| {
        json!({"op": "disburse", "id": id, "loan_id": id, "product_id": 102, "account_id": 1001, "amount": 900,
               "annual_rate": "12", "periods": 3, "effective_on": on}).to_string()
    };
    let (today, future) = (date_in_hours(0), date_in_hours(48));
    let deposit = json!({"op": "open_deposit", "account_id": 1001, "product_id": 7, "effective_on": future});
    let account = json!({"op": "create_accounts", "events": [{"id": 1001, "ledger": 156, "code": 1}]});
    let set_up = format!("{account}\n{}", PRODUCT.replace("ID", "102").replace("LEDGER", "156"));
    for books in [["--data", text(&data)], ["--endpoint", &single], ["--endpoint", &sharded]] {
        let run =
            |words: &[&str], line: &str| stdout_text(&run_in_zone("UTC0", &[words, &books].concat(), line));
        assert_eq!(run(&["exec"], &set_up).matches("created").count(), 2);
        for line in [loan(1, &future), deposit.to_string()] {
            let reply = run(&["exec"], &line);
            assert!(reply.contains("would become the first business date"), "{reply}");
            if let ["--endpoint", address] = books {
                let (status, _, reply) = request(address, "POST", "/v1/commands", "", &line);
                assert!(status == 400 && reply.contains("\"field\":\"effective_on\""), "{reply}");
            }
        }
        assert!(run(&["day-end", "status"], "").contains("no business date yet"));
        assert!(run(&["exec"], &loan(1, &today)).contains("created"));
        // Once day-end has run, the business date itself is after today.
        run(&["day-end", "run", "--through", &date_in_hours(24), "--allow-future"], "");
        assert!(run(&["exec"], &loan(2, &future)).contains("created"));
    }
}

#[test]
fn bank_in_the_east_closes_its_own_today() {
    let data = tempfile::tempdir().unwrap();
    // At every hour, the date at UTC+14 is after the date at UTC-12.
    let arguments = ["day-end", "run", "--through", &date_in_hours(14), "--data", text(data.path())];
    assert_eq!(code(&run_in_zone("WEST12", &arguments, "")), 1);
    assert_eq!(code(&run_in_zone("EAST-14", &arguments, "")), 0);
}

#[test]
fn errors_quote_a_bounded_part_of_the_input() {
    let (_nodes, address) = start_cluster();
    let long = "7".repeat(100_000);
    for (line, reason) in [
        (json!({"op": "lookup_accounts", &long: 1}), "is an unknown field"),
        (json!({"op": "disburse", "id": 1, "amount": 1, "annual_rate": format!("0.{long}")}), "annual_rate"),
        (json!({"op": "day_end", "through": long}), "through"),
    ] {
        let embedded = stdout_text(&run(&["exec"], line.to_string().as_bytes()));
        let (_, headers, body) = request(&address, "POST", "/v1/commands", "", &line.to_string());
        for reply in [embedded, headers + &body] {
            assert!(
                reply.len() < ERROR_BYTES_MAX && reply.contains(reason),
                "{reason}: {} bytes",
                reply.len()
            );
        }
    }
    for arguments in [&["account", &long][..], &[&long], &["account", "1", "--data", &long]] {
        let error = stderr_text(&run(arguments, b""));
        assert!((1..ERROR_BYTES_MAX).contains(&error.len()), "{} bytes", error.len());
    }
}

#[test]
fn embedded_ledger_and_cluster_open_the_same_customers() {
    let (_nodes, address) = start_cluster();
    let open = |lines: &[Value], books: &[&str]| -> Vec<Value> {
        let input: Vec<String> = lines.iter().map(Value::to_string).collect();
        let replies = Nodes::exec(books, &input.join("\n"));
        let summary = |reply: Value| {
            let result = &reply["results"][0];
            json!([result["status"], result["account_id"], result["customer_id"], reply["error"]["code"]])
        };
        replies.lines().map(|reply| summary(serde_json::from_str(reply).unwrap())).collect()
    };
    let create = |id, ledger| json!({"op": "create_customer", "id": id, "ledger": ledger});
    let add =
        |customer: &Value| json!({"op": "add_account", "id": 3, "customer_id": customer, "ledger": 840});
    let customer = open(&[create(1, 156)], &[])[0][2].clone();
    let lines = [
        create(1, 156),
        create(1, 156),
        create(1, 840),
        create(2, 156),
        add(&customer),
        add(&customer),
        add(&json!(9)),
    ];
    let replies = open(&lines, &[]);
    assert_eq!(replies, open(&lines, &["--endpoint", &address]));
    let statuses: Vec<&str> =
        replies.iter().filter_map(|reply| reply[0].as_str().or(reply[3].as_str())).collect();
    assert_eq!(
        statuses,
        [
            "created",
            "exists",
            "exists_with_different_ledger",
            "created",
            "created",
            "exists",
            "invalid_request"
        ]
    );
    assert!(replies[3][2] != customer && replies[4][2] == customer, "{replies:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rust_client_and_grpc_never_read_an_omitted_amount_as_zero() {
    let (_nodes, address) = start_cluster();
    let client = Client::new(std::slice::from_ref(&address), ClientOptions::default()).unwrap();
    let anna = client.create_customer(NewAccount::new(1, CNY)).await.unwrap();
    let payee = client.add_account(anna.customer_id, NewAccount::new(2, CNY)).await.unwrap().account_id;
    let payer = AccountId::new(u128::from(anna.customer_id) << 64 | 1);
    let unlimited = fen_book::Account { id: payer, ledger: CNY, code: Code::new(1), ..Default::default() };
    client.create_accounts(&[unlimited]).await.unwrap();
    let reserve = |id, debit_account_id| Transfer {
        id: TransferId::new(id),
        debit_account_id,
        credit_account_id: payee,
        amount: Amount::new(120),
        ledger: CNY,
        code: Code::new(1),
        flags: TransferFlags::PENDING,
        ..Transfer::default()
    };
    let post = |pending: u128| Transfer {
        id: TransferId::new(pending + 10),
        pending_id: TransferId::new(pending),
        flags: TransferFlags::POST_PENDING_TRANSFER,
        ..Transfer::default()
    };
    let reserved = [reserve(1, payer), reserve(2, payer), reserve(3, anna.account_id)];
    let outcomes = client.create_transfers(&reserved).await.unwrap();
    let statuses: Vec<&str> = outcomes.iter().map(|outcome| outcome.status.name()).collect();
    assert_eq!(statuses, ["created", "created", "exceeds_credits"]);
    assert!(client.create_transfers(&[post(1)]).await.is_err());

    let channel = tonic::transport::Channel::from_shared(format!("http://{address}")).unwrap().connect_lazy();
    let mut grpc = wire::ledger_client::LedgerClient::new(channel);
    let without_amount = |transfer| wire::CreateTransfersRequest {
        transfers: vec![wire::Transfer { amount: None, ..records::encode_transfer(&transfer) }],
    };
    let rejected = grpc.create_transfers(without_amount(reserve(4, payer))).await.unwrap_err();
    assert_eq!(rejected.message(), "transfers[0].amount is missing");
    grpc.create_transfers(without_amount(post(1))).await.unwrap();
    client.submit_transfers_with_balances(&[post(2)]).await.unwrap();
    let account = client.lookup_accounts(&[payee]).await.unwrap()[0].unwrap();
    assert_eq!((account.credits_posted.get(), account.credits_pending.get()), (120, 0));
}
