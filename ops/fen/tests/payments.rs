//! Payments with legs: against a model on one book and on several shards, under races and faults, and through each interface.

mod conditions;
mod exchange;
mod labels;
mod model;

use crate::fen::{Session, stderr_text, stdout_text};
use crate::nodes::Nodes;
use crate::rest::request;
use model::{Run, open_accounts};
use serde_json::{Value, json};

fn start_cluster() -> (Nodes, String) {
    let mut nodes = Nodes::new();
    (1..=3).for_each(|node| nodes.add(node));
    nodes.run_ok(&["cluster", "init", "node-1.toml", "node-2.toml", "node-3.toml"]);
    let endpoints = nodes.endpoints(&[1, 2]).join(",");
    (nodes, endpoints)
}

fn add_shard(nodes: &Nodes, endpoints: &str) {
    nodes.run_ok(&["cluster", "add-shard", "--nodes", "1,2,3", "--endpoint", endpoints]);
}

fn status(session: &mut Session, command: &Value) -> String {
    let reply = session.send(&command.to_string());
    reply["results"][0]["status"].as_str().unwrap_or_else(|| panic!("{command}: {reply}")).to_owned()
}

fn leg(payer: u64, payee: u64, amount: u64) -> Value {
    json!({"debit_account_id": payer, "credit_account_id": payee, "amount": amount})
}

fn lookup(session: &mut Session, id: u64) -> Value {
    session.send(&json!({"op": "lookup_payments", "ids": [id]}).to_string())["results"][0].take()
}

#[test]
fn one_book_agrees_with_the_model() {
    let mut seen = std::collections::BTreeSet::new();
    for seed in 1..=6 {
        println!("seed {seed}");
        let mut run = Run::start(Session::start(&[]), seed);
        for step in 1..=400 {
            run.step();
            if step % 23 == 0 {
                run.expire();
            }
            if step % 10 == 0 {
                run.compare();
            }
        }
        seen.extend(run.statuses.into_keys());
    }
    assert_eq!(seen.len(), 8, "the commands must reach every status of the model: {seen:?}");
}

#[test]
fn shards_agree_with_the_model_through_splits_and_the_loss_of_a_node() {
    let (mut nodes, endpoints) = start_cluster();
    let mut run = Run::start(Session::start(&["--endpoint", &endpoints]), 7);
    for round in 0..8 {
        (0..25).for_each(|_| run.step());
        match round {
            1 | 3 => add_shard(&nodes, &endpoints),
            5 => nodes.kill(3),
            _ => {}
        }
        run.compare();
    }
    nodes.start(3);
    nodes.run_ok(&["verify", "--endpoint", &endpoints]);
}

#[test]
fn racing_steps_never_exceed_the_payment() {
    let (mut nodes, endpoints) = start_cluster();
    (0..2).for_each(|_| add_shard(&nodes, &endpoints));
    let mut session = Session::start(&["--endpoint", &endpoints]);
    open_accounts(&mut session, 10_000);
    let legs = [leg(1, 2, 60), leg(1, 3, 30), leg(1, 4, 10)];
    assert_eq!(
        status(&mut session, &json!({"op": "create_payment", "id": 100, "legs": legs, "capture": false})),
        "created"
    );
    for (op, first_id, count) in [("capture_payment", 200, 7), ("refund_payment", 300, 6)] {
        // Two clients send each of ten ids.
        let race = |client: u64| {
            let mut session = Session::start(&["--endpoint", &endpoints]);
            let ids = (0..5).map(|number| first_id + client / 2 * 5 + number);
            let amount = if op == "capture_payment" { 13 } else { 15 };
            let mut send =
                |id| status(&mut session, &json!({"op": op, "id": id, "payment_id": 100, "amount": amount}));
            ids.filter(|id| ["created", "exists"].contains(&send(*id).as_str())).collect::<Vec<u64>>()
        };
        let accepted: std::collections::BTreeSet<u64> = std::thread::scope(|scope| {
            let clients: Vec<_> = (0..4).map(|client| scope.spawn(move || race(client))).collect();
            if op == "refund_payment" {
                nodes.kill(3);
            }
            clients.into_iter().flat_map(|client| client.join().unwrap()).collect()
        });
        let payment = lookup(&mut session, 100);
        let steps = payment[if op == "capture_payment" { "captures" } else { "refunds" }].as_array().unwrap();
        let posted = steps.iter().map(|step| step["id"].as_str().unwrap().parse().unwrap()).collect();
        assert_eq!((steps.len(), &accepted), (count, &posted), "{payment}");
    }
    let buyer = session.send(r#"{"op":"lookup_accounts","ids":[1]}"#)["results"][0].take();
    assert_eq!(
        [&buyer["debits_posted"], &buyer["credits_posted"], &buyer["debits_pending"]],
        ["91", "10090", "9"]
    );
}

#[test]
fn low_level_calls_cannot_take_a_payment_apart() {
    let mut session = Session::start(&[]);
    open_accounts(&mut session, 1_000);
    let mut send = |command: Value| status(&mut session, &command);
    assert_eq!(send(json!({"op": "create_payment", "id": 100, "legs": [leg(1, 2, 30)]})), "created");
    assert_eq!(send(json!({"op": "refund_payment", "id": 101, "payment_id": 100, "amount": 10})), "created");
    let transfer = |event: Value| json!({"op": "create_transfers", "events": [event]});
    let mut reversal =
        json!({"debit_account_id": 2, "credit_account_id": 1, "amount": 30, "ledger": 840, "code": 1});
    reversal["id"] = json!(fen_book::reversal::reversal_id(100.into()).get().to_string());
    reversal["user_data_128"] = json!(100);
    assert_eq!(send(transfer(reversal)), "takes_back_a_part");

    assert_eq!(
        send(json!({"op": "create_payment", "id": 110, "legs": [leg(1, 2, 30)], "capture": false})),
        "created"
    );
    for flag in ["post_pending_transfer", "void_pending_transfer"] {
        let end = json!({"id": 111, "pending_id": 110, "flags": [flag]});
        assert_eq!(send(transfer(end)), "credit_account_is_a_control_account");
    }
    // A blocked payer cannot be captured, but gets reservations and refunds back.
    assert_eq!(send(json!({"op": "set_customer", "account_id": 1, "state": "blocked"})), "created");
    assert_eq!(send(json!({"op": "capture_payment", "id": 112, "payment_id": 110})), "customer_may_not_pay");
    assert_eq!(send(json!({"op": "void_payment", "id": 113, "payment_id": 110})), "created");
    assert_eq!(send(json!({"op": "refund_payment", "id": 114, "payment_id": 100})), "created");

    // A spending rule applies to the real payee.
    assert_eq!(send(json!({"op": "set_rule", "account_id": 3, "payees": [4]})), "created");
    for (id, payee, expected) in [(120, 4, "created"), (130, 5, "payee_not_allowed")] {
        assert_eq!(
            send(json!({"op": "create_payment", "id": id, "legs": [leg(3, payee, 5)], "capture": false})),
            "created"
        );
        assert_eq!(send(json!({"op": "capture_payment", "id": id + 1, "payment_id": id})), expected);
    }
}

#[test]
fn changed_retries_and_requests_beyond_the_limits_have_no_effect() {
    let mut session = Session::start(&[]);
    open_accounts(&mut session, 100_000);
    let create = |id: u64, legs: Vec<Value>| json!({"op": "create_payment", "id": id, "legs": legs});
    let refund =
        |id: u64, amount: u64| json!({"op": "refund_payment", "id": id, "payment_id": 100, "amount": amount});
    for (command, expected) in [
        (create(100, vec![leg(1, 2, 200), leg(1, 3, 100)]), "created"),
        (create(100, vec![leg(1, 2, 200), leg(1, 3, 101)]), "exists_with_different_request"),
        (create(100, vec![leg(1, 2, 200)]), "exists_with_different_request"),
        (create(1, vec![leg(1, 2, 200)]), "exists_with_different_request"),
        (create(101, Vec::new()), "leg_count_out_of_range"),
        (create(101, vec![leg(1, 2, 0)]), "amount_must_not_be_zero"),
        (create(101, vec![leg(77, 2, 1)]), "debit_account_not_found"),
        (create(101, vec![leg(1, 2, 1); 50]), "created"),
        (refund(102, 3), "created"),
        (refund(102, 4), "exists_with_different_request"),
        (refund(101, 3), "exists_with_different_request"),
        (
            json!({"op": "refund_payment", "id": 103, "payment_id": 100, "leg_amounts": [1]}),
            "amounts_do_not_match_legs",
        ),
        (json!({"op": "refund_payment", "id": 103, "payment_id": 102}), "payment_not_found"),
    ] {
        assert_eq!(status(&mut session, &command), expected, "{command}");
    }
    for id in 1_000..1_099 {
        assert_eq!(status(&mut session, &refund(id, 1)), "created");
    }
    assert_eq!(status(&mut session, &refund(2_000, 1)), "too_many_steps");
    assert_eq!(lookup(&mut session, 100)["refunded"], "102");

    let share = |share: &str| json!({"debit_account_id": 1, "credit_account_id": 2, "share": share});
    let with = |mut command: Value, field: &str, value: Value| {
        command[field] = value;
        command
    };
    for (command, field) in [
        (create(200, vec![leg(1, 2, 1); 51]), "legs"),
        (create(200, vec![share("100")]), "amount"),
        (with(create(200, vec![share("60"), share("39.9")]), "amount", json!(100)), "legs"),
        (with(create(200, vec![leg(1, 2, 1)]), "amount", json!(2)), "amount"),
        (with(create(200, vec![leg(1, 2, 1)]), "timeout", json!(5)), "timeout"),
        (with(create(200, vec![leg(1, 2, 1)]), "description", json!("x".repeat(2_001))), "description"),
        (with(create(200, vec![leg(1, 2, 1)]), "metadata", json!({"a": "x".repeat(2_000)})), "metadata"),
        (with(create(200, vec![leg(1, 2, 1)]), "metadata", json!({"a": 1})), "metadata.a"),
    ] {
        assert_eq!(session.send(&command.to_string())["error"]["field"], field, "{command}");
    }
    let shares = create(200, vec![leg(1, 3, 30), share("97.1"), share("2.9")]);
    assert_eq!(status(&mut session, &with(shares, "amount", json!(1_029))), "created");
    let legs = lookup(&mut session, 200)["legs"].take();
    // 97.1 % of 999 is 970.029, and 2.9 % is 28.971.
    assert_eq!([0, 1, 2].map(|leg| legs[leg]["amount"].clone()), ["30", "970", "29"]);
}

#[test]
fn texts_and_events_follow_a_payment_across_shards() {
    let (nodes, endpoints) = start_cluster();
    (0..2).for_each(|_| add_shard(&nodes, &endpoints));
    open_accounts(&mut Session::start(&["--endpoint", &endpoints]), 1_000);
    let address = &nodes.endpoints(&[1])[0];
    let send = |method: &str, path: &str, body: Value| {
        let (status, _, reply) = request(
            address,
            method,
            path,
            "",
            &if body.is_null() { String::new() } else { body.to_string() },
        );
        assert_eq!(status, 200, "{path}: {reply}");
        serde_json::from_str::<Value>(&reply).unwrap()
    };
    let (get, post) = (
        |path: &str| send("GET", path, Value::Null),
        |path: &str, body| send("POST", path, body)["results"][0].take(),
    );
    let metadata = json!({"cart": "7\n\u{301}\u{200b} \"x\"", "商品": "台灯"});
    let payment = json!({"id": "100", "legs": [leg(1, 2, 270), leg(1, 3, 30)], "capture": false,
        "reference": "order 17/ä", "description": "Lamp", "metadata": metadata});
    assert_eq!(post("/v1/payments", payment.clone())["status"], "created");
    assert_eq!(post("/v1/payments/100/captures", json!({"id": "101", "amount": "200"}))["status"], "created");
    assert_eq!(post("/v1/payments/100/void", json!({"id": "102"}))["status"], "created");
    assert_eq!(
        post("/v1/payments/100/refunds", json!({"id": "103", "leg_amounts": ["50", "0"]}))["status"],
        "created"
    );
    let excess = post("/v1/payments/100/refunds", json!({"id": "104", "leg_amounts": ["1", "21"]}));
    assert_eq!((&excess["status"], &excess["leg"]), (&json!("exceeds_refundable_amount"), &json!(1)));
    let mut retry = payment;
    retry["description"] = json!("Casino chips");
    assert_eq!(post("/v1/payments", retry)["status"], "exists");

    let found = get("/v1/payments/100");
    assert_eq!(
        [&found["state"], &found["captured"], &found["refunded"], &found["reserved"]],
        ["posted", "200", "50", "0"]
    );
    assert_eq!(
        [&found["reference"], &found["description"], &found["metadata"]],
        [&json!("order 17/ä"), &json!("Lamp"), &metadata]
    );
    assert_eq!(get("/v1/payments?reference=order%2017%2F%C3%A4")["payments"], json!([found]));
    assert_eq!(get("/v1/payments?reference=order%2017")["payments"], json!([]));
    assert_eq!(request(address, "GET", "/v1/payments/101", "", "").0, 404);

    let lines = get("/v1/accounts/2/statement?details=true")["lines"].take();
    let lines = lines.as_array().unwrap()[1..].iter();
    let lines: Vec<_> = lines
        .map(|line| json!([line["amount"], line["counterparty_account_id"], line["description"]]))
        .collect();
    assert_eq!(lines, [json!(["180", "1", "Lamp"]), json!(["-50", "1", "Lamp"])]);
    let buyer = get("/v1/accounts/1/statement")["lines"].take();
    assert!(buyer.as_array().unwrap().iter().all(|line| line["transfer"]["amount"] != "0"), "{buyer}");

    let feed = nodes.run_ok(&["feed", "--endpoint", &endpoints]);
    let events = feed.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["event"].take());
    let mut events: Vec<String> = (events.filter(|event| event["payment_id"] == "100"))
        .map(|event| {
            format!("{} {} {}", event["kind"], event["account_id"], event["amount"]).replace('"', "")
        })
        .collect();
    events.sort();
    assert_eq!(
        events,
        ["payment_captured 1 180", "payment_captured 1 20", "payment_refunded 1 50", "payment_voided 1 100"]
    );
}

#[test]
fn command_line_runs_the_life_cycle_and_the_books_close() {
    let nodes = Nodes::new();
    let run = |line: &str| nodes.run(&format!("{line} --data books").split(' ').collect::<Vec<_>>());
    let ok = |line: &str| {
        let output = run(line);
        assert!(output.status.success(), "{line}: {}", stderr_text(&output));
        stdout_text(&output)
    };
    std::fs::write(nodes.directory().join("chart.toml"), include_str!("../../examples/gl/small-bank.toml"))
        .unwrap();
    ok("account open 1 --currency CNY --bank --code 1001");
    for account in 1001..=1003 {
        ok(&format!("account open {account} --currency CNY"));
    }
    ok("day-end run --through 2026-03-01");
    ok("pay 1 1001 100.00");
    ok(
        "payment create --amount 30.00 --leg 1001:1002:90% --leg 1001:1003:10% --reserve --id 500 --reference A-17 --description Lamp --metadata cart=7",
    );
    ok("payment capture 500 20.00");
    assert!(ok("payment refund 500 --legs 9.00,0 --preview").contains("9.00"));
    ok("payment refund 500 10.00 --id 501");
    let shown: Value = serde_json::from_str(&ok("payment show --reference A-17 --json")).unwrap();
    let shown = &shown["payments"][0];
    assert_eq!(
        [&shown["state"], &shown["reserved"], &shown["refunded"], &shown["metadata"]["cart"]],
        ["partly_captured", "1000", "1000", "7"]
    );
    for rejected in ["payment refund 500 10.01", "reverse 501", "void 500", "payment void 7"] {
        assert!(!run(rejected).status.success(), "{rejected}");
    }
    assert!(ok("payment void 500").contains("posted"));
    assert_eq!(ok("statement 1002").matches("Lamp").count(), 2);
    ok("day-end run --through 2026-03-02");
    assert!(ok("gl day 2026-03-02 --chart chart.toml").contains("30.00"));
    ok("gl chart chart.toml");
    ok("verify");
}

#[test]
fn export_rebuilds_open_expired_and_refunded_payments() {
    let nodes = Nodes::new();
    let ok = |line: &str| nodes.run_ok(&line.split(' ').collect::<Vec<_>>());
    let open = |name: &str| Session::start(&["--data", nodes.directory().join(name).to_str().unwrap()]);
    let mut session = open("old");
    open_accounts(&mut session, 1_000);
    let legs = [leg(1, 2, 60), leg(1, 3, 40)];
    for command in [
        json!({"op": "create_payment", "id": 100, "legs": legs, "capture": false, "timeout": 1}),
        json!({"op": "create_payment", "id": 200, "legs": legs, "capture": false, "timeout": 3_600}),
        json!({"op": "capture_payment", "id": 201, "payment_id": 200, "amount": 50}),
        json!({"op": "refund_payment", "id": 202, "payment_id": 200, "amount": 10}),
    ] {
        assert_eq!(status(&mut session, &command), "created");
    }
    while session.send(r#"{"op":"lookup_accounts","ids":[1]}"#)["results"][0]["debits_pending"] != "50" {
        std::thread::sleep(std::time::Duration::from_millis(100));
    }
    assert_eq!(session.finish(), 0);
    ok("export --what accounts --data old --out accounts.csv");
    ok("export --data old --out all.csv");
    ok("import accounts.csv all.csv --data new");
    let mut session = open("new");
    assert_eq!(lookup(&mut session, 100)["state"], "expired");
    assert_eq!(
        status(&mut session, &json!({"op": "capture_payment", "id": 101, "payment_id": 100})),
        "payment_expired"
    );
    let open = lookup(&mut session, 200);
    assert!(
        open["state"] == "partly_captured" && open["refunded"] == "10" && open["expires_at"].is_u64(),
        "{open}"
    );
    let excess = json!({"op": "refund_payment", "id": 203, "payment_id": 200, "amount": 41});
    assert_eq!(status(&mut session, &excess), "exceeds_refundable_amount");
}

/// Concurrent requests create each other's keys.
#[test]
fn concurrent_first_descriptions_are_all_stored() {
    let (nodes, endpoints) = start_cluster();
    add_shard(&nodes, &endpoints);
    let open = || Session::start(&["--endpoint", &endpoints]);
    let events: Vec<_> = (1..=49).map(|id| json!({"id": id, "ledger": 156, "code": 1})).collect();
    let mut reader = open();
    assert_eq!(status(&mut reader, &json!({"op": "create_accounts", "events": events})), "created");
    // Two payments of each customer, from different sessions.
    let pay_from = |first: u64| {
        let mut session = open();
        for id in (first..=96).step_by(12) {
            let (legs, text) = ([leg(id.div_ceil(2), 49, 1)], format!("Invoice {id}"));
            let payment = json!({"op": "create_payment", "id": id, "legs": legs, "description": text});
            assert_eq!(status(&mut session, &payment), "created");
        }
    };
    std::thread::scope(|scope| {
        for first in 1..=12 {
            scope.spawn(move || pay_from(first));
        }
    });
    for id in 1..=96 {
        assert_eq!(lookup(&mut reader, id)["description"], format!("Invoice {id}"));
    }
}

/// Concurrent requests share a command, in which a description finds its transfer by id.
#[test]
fn payment_keeps_its_own_description_when_others_race_for_its_id() {
    let (_nodes, endpoints) = start_cluster();
    let open = || Session::start(&["--endpoint", &endpoints]);
    let events: Vec<_> = (1..=2).map(|id| json!({"id": id, "ledger": 156, "code": 1})).collect();
    let mut reader = open();
    assert_eq!(status(&mut reader, &json!({"op": "create_accounts", "events": events})), "created");
    // Three sessions with different amounts send each id.
    let pay = |number: u64, mut session: Session| {
        for id in (1 + number % 4..=120).step_by(4) {
            let (legs, text) = ([leg(1, 2, 1 + number)], format!("{id} for {}", 1 + number));
            let payment =
                json!({"op": "create_payment", "id": id, "ledger": 156, "legs": legs, "description": text});
            status(&mut session, &payment);
        }
    };
    std::thread::scope(|scope| {
        for (number, session) in (0..12).map(|number| (number, open())) {
            scope.spawn(move || pay(number, session));
        }
    });
    for id in 1..=120 {
        let payment = lookup(&mut reader, id);
        assert_eq!(
            payment["description"],
            format!("{id} for {}", payment["legs"][0]["amount"].as_str().unwrap())
        );
    }
}
