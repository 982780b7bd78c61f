//! Payments with a condition on a balance or a version.

use super::{add_shard, leg, open_accounts, start_cluster, status};
use crate::fen::Session;
use serde_json::{Value, json};

fn pay(id: u64, legs: &[Value], condition: Value) -> Value {
    let mut command = json!({"op": "create_payment", "id": id, "legs": legs});
    command["condition"] = condition;
    command
}

fn position(session: &mut Session, account: u64) -> Value {
    session.send(&json!({"op": "lookup_positions", "ids": [account]}).to_string())["results"][0].take()
}

fn check_bounds(session: &mut Session) {
    open_accounts(session, 1_000);
    let reserve = json!({"op": "create_payment", "id": 100, "legs": [leg(1, 2, 300)], "capture": false});
    assert_eq!(status(session, &reserve), "created");
    // Account 1 has a balance of 1,000, of which 700 are available.
    let legs = [leg(1, 2, 10), leg(1, 3, 10), leg(1, 4, 10)];
    let violated = [
        json!({"balance_min": "1001"}),
        json!({"balance_max": "999"}),
        json!({"available_min": "701"}),
        json!({"available_max": "699"}),
        json!({"balance_min": "-5", "available_max": "-1"}),
        json!({"account_id": 3, "balance_max": "999"}),
        json!({"account_id": 4, "version": 0}),
    ];
    for (id, condition) in (200..).zip(violated) {
        let mut command = pay(id, &legs, condition);
        assert_eq!(status(session, &command), "condition_not_met", "{command}");
        command["preview"] = json!(true);
        command["id"] = json!(id + 50);
        assert_eq!(status(session, &command), "condition_not_met", "{command}");
    }
    assert_eq!(status(session, &pay(200, &legs, json!({"balance_min": "0"}))), "id_already_failed");
    // The first account is no party, and the second has a part on every shard.
    let bank = fen_book::exchange::margin_account(840.into()).id.get().to_string();
    let from_bank = [json!({"debit_account_id": bank, "credit_account_id": 1, "amount": 1})];
    for account in ["5", &bank] {
        let condition = json!({"account_id": account, "balance_min": "0"});
        assert_eq!(status(session, &pay(300, &from_bank, condition)), "condition_on_other_account");
    }
    assert_eq!(session.send(&pay(300, &legs, json!({})).to_string())["error"]["field"], "condition");

    let version = position(session, 1)["version"].take();
    let exact = json!({"balance_min": "1000", "balance_max": "1000", "available_min": "700", "available_max": "700", "version": version});
    assert_eq!(status(session, &pay(300, &legs, exact.clone())), "created");
    // The payment has itself ended the condition.
    assert_eq!(status(session, &pay(300, &legs, exact.clone())), "exists");
    assert_eq!(status(session, &pay(301, &legs, exact)), "condition_not_met");
    assert_eq!(status(session, &pay(302, &legs, json!({"account_id": 3, "balance_max": "1010"}))), "created");
    assert_eq!(position(session, 1)["account"]["debits_posted"], "60");
    assert_eq!(status(session, &json!({"op": "refund_payment", "id": 303, "payment_id": 300})), "created");
}

#[test]
fn each_bound_is_exact_on_one_book() {
    check_bounds(&mut Session::start(&[]));
}

#[test]
fn one_of_several_racing_payments_sees_a_version() {
    let (nodes, endpoints) = start_cluster();
    (0..2).for_each(|_| add_shard(&nodes, &endpoints));
    let mut session = Session::start(&["--endpoint", &endpoints]);
    check_bounds(&mut session);
    for round in 0..10 {
        let condition = json!({"account_id": 5, "version": position(&mut session, 5)["version"]});
        // Two clients pay from the account, and two pay into it from other shards.
        let race = |(id, leg): (u64, Value)| {
            status(&mut Session::start(&["--endpoint", &endpoints]), &pay(id, &[leg], condition.clone()))
        };
        let mut statuses: Vec<String> = std::thread::scope(|scope| {
            let payments =
                (1_000 + 10 * round..).zip([leg(5, 2, 1), leg(5, 3, 1), leg(2, 5, 1), leg(4, 5, 1)]);
            let clients: Vec<_> = payments.map(|payment| scope.spawn(move || race(payment))).collect();
            clients.into_iter().map(|client| client.join().unwrap()).collect()
        });
        statuses.sort();
        assert_eq!(statuses, ["condition_not_met", "condition_not_met", "condition_not_met", "created"]);
    }
    nodes.run_ok(&["verify", "--endpoint", &endpoints]);
}
