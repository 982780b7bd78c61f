//! Examples of the card API, and the cases that the model leaves out.

use super::CardsConfig;
use super::test_bank::{CARDHOLDER_ACCOUNT, TestBank, sample_card_message};
use super::token::CardToken;
use crate::record_log::RecordLog;
use fen_book::home::{SlotRoute, slot_route};
use fen_book::{AccountId, Transfer};
use fen_connection::Connection;
use serde_json::{Value, json};

fn unrestricted_card_message(id: &str, kind: &str, euros: i64) -> Value {
    sample_card_message("tok_any", "T", id, kind, euros)
}

fn with_field(mut message: Value, field: &str, value: Value) -> Value {
    message[field] = value;
    message
}

fn execute(bank: &TestBank, command: &Value) {
    let response = Connection::execute_line(&*bank.ledger, &command.to_string()).unwrap();
    assert!(response.contains(r#""status":"created""#), "{response}");
}

#[test]
fn hotel_stay_is_captured_in_parts() {
    let bank = TestBank::with_balance(500);
    for (id, kind, euros, result, balances) in [
        ("1", "authorise", 200, "approved", [500, 200, 0, 0]),
        ("2", "increment", 100, "approved", [500, 300, 0, 0]),
        ("3", "increment", 201, "insufficient_funds", [500, 300, 0, 0]),
        ("4", "authorise", 10, "already_authorised", [500, 300, 0, 0]),
        ("5", "capture", 120, "accepted", [380, 180, 120, 0]),
        ("6", "reverse", 30, "accepted", [380, 150, 120, 0]),
        ("7", "final", 100, "accepted", [280, 0, 220, 0]),
        ("8", "increment", 1, "transaction_closed", [280, 0, 220, 0]),
        ("9", "refund", 20, "accepted", [300, 0, 200, 0]),
        ("3", "increment", 201, "insufficient_funds", [300, 0, 200, 0]),
        ("1", "authorise", 200, "approved", [300, 0, 200, 0]),
    ] {
        assert_eq!(
            (bank.send(&unrestricted_card_message(id, kind, euros)).as_str(), bank.balances_in_euros()),
            (result, balances),
            "message {id}"
        );
    }
    let (_, repeated) =
        bank.send_request("POST", "/messages", &unrestricted_card_message("5", "capture", 120));
    assert_eq!(
        (&repeated["duplicate"], &repeated["transaction"]["reserved"]),
        (&json!(true), &json!("180.00"))
    );
    assert_eq!(
        bank.send_request("POST", "/messages", &unrestricted_card_message("5", "capture", 121)).0,
        409
    );
}

#[test]
fn rules_decline_requests_and_divert_forced_presentments() {
    let bank = TestBank::with_balance(500);
    let send = |transaction, kind, euros, category| {
        bank.send(&with_field(
            sample_card_message("tok_meals", transaction, kind, kind, euros),
            "mcc",
            json!(category),
        ))
    };
    assert_eq!(send("A", "authorise", 60, "5812"), "approved");
    assert_eq!(send("A", "increment", 1, "5812"), "exceeds_limit");
    assert_eq!(send("B", "authorise", 5, "5813"), "category_not_allowed");
    assert_eq!(send("C", "authorise", 5, "7995"), "category_not_allowed");
    assert_eq!(send("C", "present", 5, "7995"), "accepted");
    assert_eq!(bank.send_request("POST", "/tok_meals/block", &json!({})).1["status"], "blocked");
    assert_eq!(send("D", "authorise", 5, "5411"), "card_blocked");
    assert_eq!(send("A", "final", 66, "5812"), "accepted");
    assert_eq!(bank.balances_in_euros(), [434, 0, 71, 5]);
}

#[test]
fn captures_are_booked_after_the_account_is_frozen() {
    let bank = TestBank::with_balance(100);
    assert_eq!(bank.send(&unrestricted_card_message("1", "authorise", 80)), "approved");
    execute(&bank, &json!({"op": "hold", "account_id": 1001, "reference": 7}));
    // No new reservation is possible: a reversal keeps the old one, and a capture loses the remainder.
    assert_eq!(
        (bank.send(&unrestricted_card_message("2", "reverse", 10)).as_str(), bank.balances_in_euros()),
        ("accepted", [100, 80, 0, 0])
    );
    assert_eq!(
        (bank.send(&unrestricted_card_message("3", "capture", 30)).as_str(), bank.balances_in_euros()),
        ("accepted", [70, 0, 30, 0])
    );
    assert_eq!(
        (bank.send(&unrestricted_card_message("4", "final", 40)).as_str(), bank.balances_in_euros()),
        ("accepted", [70, 0, 70, 40])
    );
    assert_eq!(
        (bank.send(&unrestricted_card_message("5", "refund", 50)).as_str(), bank.balances_in_euros()),
        ("accepted", [80, 0, 20, 0])
    );
}

#[test]
fn reversed_refund_is_debited_again_in_either_order() {
    for (reversal, euros, left) in
        [("reverse", 300, 0), ("reverse", 0, 0), ("reverse", 100, 200), ("reverse_refund", 300, 0)]
    {
        let messages =
            [unrestricted_card_message("1", "refund", 300), unrestricted_card_message("2", reversal, euros)];
        for order in [[0, 1, 0, 1], [1, 0, 1, 0]] {
            let bank = TestBank::with_balance(100);
            for index in order {
                assert_eq!(bank.send(&messages[index]), "accepted");
            }
            assert_eq!(bank.balances_in_euros(), [100 + left, 0, -left, 0], "{reversal} {euros}, {order:?}");
        }
    }
}

#[test]
fn refund_of_a_purchase_is_reversed_only_by_name() {
    let bank = TestBank::with_balance(100);
    for (id, kind) in [("1", "authorise"), ("2", "final"), ("3", "refund")] {
        bank.send(&unrestricted_card_message(id, kind, 80));
    }
    assert_eq!(bank.send_request("POST", "/messages", &unrestricted_card_message("4", "reverse", 80)).0, 409);
    assert_eq!(bank.send(&unrestricted_card_message("4", "reverse_refund", 80)), "accepted");
    assert_eq!(bank.balances_in_euros(), [20, 0, 80, 0]);
}

#[test]
fn capture_is_reversed_only_by_name() {
    for (approved, capture, euros) in
        [(80, "capture", 80), (80, "capture", 0), (80, "final", 80), (80, "present", 30), (100, "final", 0)]
    {
        let bank = TestBank::with_balance(100);
        bank.send(&unrestricted_card_message("1", "authorise", approved));
        bank.send(&unrestricted_card_message("2", capture, 80));
        let reversal = unrestricted_card_message("3", "reverse", euros);
        assert_eq!(bank.send_request("POST", "/messages", &reversal).0, 409, "{capture} {euros}");
        assert_eq!(bank.send(&unrestricted_card_message("3", "reverse_capture", 80)), "accepted");
        assert_eq!(bank.balances_in_euros(), [100, 0, 0, 0]);
    }
}

fn permutations(count: usize) -> Vec<Vec<usize>> {
    (0..count).fold(vec![Vec::new()], |orders, next| {
        let insertions =
            |order: Vec<usize>| (0..=next).map(move |at| [&order[..at], &[next], &order[at..]].concat());
        orders.into_iter().flat_map(insertions).collect()
    })
}

/// Each transaction has the amounts that it spends and leaves reserved, worked out by hand.
#[test]
fn every_order_and_repetition_ends_in_the_same_balances() {
    for (messages, spent, reserved) in [
        (vec![("purchase", 60), ("reverse", 0)], 0, 0),
        (vec![("purchase", 60), ("reverse", 20), ("refund", 15), ("reverse_refund", 5)], 30, 0),
        (vec![("purchase", 60), ("reverse_capture", 60), ("reverse", 60)], 0, 0),
        (vec![("purchase", 9_000), ("reverse", 0), ("reverse_capture", 70)], 0, 0),
        (vec![("authorise", 80), ("stand_in", 80), ("capture", 30), ("reverse", 20)], 30, 30),
        (vec![("authorise", 50), ("stand_in", 80), ("increment", 10)], 0, 80),
        (vec![("stand_in", 80), ("final", 90), ("reverse_capture", 40), ("expire", 0)], 50, 0),
        (vec![("authorise", 80), ("reverse", 80), ("present", 80)], 80, 0),
    ] {
        let bank = TestBank::with_balance(5_000);
        for (count, order) in (1..).zip(permutations(messages.len())) {
            let transaction = format!("T{count}");
            for index in order.iter().chain(order.iter().rev()) {
                let (kind, euros) = messages[*index];
                let message = sample_card_message("tok_any", &transaction, kind, kind, euros);
                let (status, response) = bank.send_request("POST", "/messages", &message);
                assert!(status == 200 || (status == 409 && kind == "reverse"), "{message}: {response}");
            }
            let expected = [5_000 - count * spent, count * reserved, count * spent, 0];
            assert_eq!(bank.balances_in_euros(), expected, "{messages:?} in the order {order:?}");
        }
    }
}

#[test]
fn purchase_can_be_declined_and_a_stand_in_bypasses_no_rule() {
    let bank = TestBank::with_balance(100);
    bank.send_request("POST", "/tok_meals/block", &json!({}));
    for (card, transaction, kind, euros, result, balances) in [
        ("tok_any", "A", "purchase", 101, "insufficient_funds", [100, 0, 0, 0]),
        ("tok_meals", "B", "purchase", 10, "card_blocked", [100, 0, 0, 0]),
        ("tok_any", "C", "purchase", 10, "approved", [90, 0, 10, 0]),
        ("tok_meals", "D", "stand_in", 20, "accepted", [90, 0, 10, 0]),
        ("tok_meals", "D", "final", 20, "accepted", [90, 0, 30, 20]),
        ("tok_meals", "D", "reverse_capture", 20, "accepted", [90, 0, 10, 0]),
        ("tok_any", "E", "stand_in", 200, "accepted", [90, 0, 10, 0]),
        ("tok_any", "E", "final", 200, "accepted", [90, 0, 210, 200]),
    ] {
        let sent = bank.send(&sample_card_message(card, transaction, kind, kind, euros));
        assert_eq!((sent.as_str(), bank.balances_in_euros()), (result, balances), "{transaction}: {kind}");
    }
}

fn close(bank: &TestBank, account: u128) {
    let closing = json!({"id": 50, "debit_account_id": account.to_string(), "credit_account_id": 1, "amount": 0,
        "ledger": 978, "code": 1, "flags": ["pending", "closing_debit"]});
    execute(bank, &json!({"op": "create_transfers", "events": [closing]}));
}

#[test]
fn closed_account_sends_captures_and_refunds_to_suspense() {
    let bank = TestBank::with_balance(100);
    assert_eq!(bank.send(&unrestricted_card_message("1", "authorise", 80)), "approved");
    close(&bank, CARDHOLDER_ACCOUNT);
    assert_eq!(bank.send(&sample_card_message("tok_any", "U", "1", "authorise", 1)), "account_restricted");
    assert_eq!(
        (bank.send(&unrestricted_card_message("2", "capture", 30)).as_str(), bank.balances_in_euros()),
        ("accepted", [100, 0, 30, 30])
    );
    assert_eq!(
        (bank.send(&unrestricted_card_message("3", "refund", 45)).as_str(), bank.balances_in_euros()),
        ("accepted", [100, 0, -15, -15])
    );
}

#[test]
fn transaction_continues_after_its_records_were_rejected() {
    let bank = TestBank::with_balance(100);
    assert_eq!(bank.send(&unrestricted_card_message("1", "authorise", 80)), "approved");
    let suspense = bank.send_request("GET", "/tok_any", &json!({})).1["suspense_account"]
        .as_str()
        .unwrap()
        .parse::<AccountId>();
    close(&bank, suspense.unwrap().get());
    for _ in 0..10 {
        assert_eq!(
            bank.send_request("POST", "/messages", &unrestricted_card_message("2", "capture", 30)).0,
            503
        );
    }
    let reopening = json!({"id": 51, "pending_id": 50, "flags": ["void_pending_transfer"]});
    execute(&bank, &json!({"op": "create_transfers", "events": [reopening]}));
    for (id, kind) in [("2", "capture"), ("2", "capture"), ("3", "final"), ("3", "final")] {
        assert_eq!(bank.send(&unrestricted_card_message(id, kind, 30)), "accepted");
    }
    assert_eq!(bank.balances_in_euros(), [40, 0, 60, 0]);
    assert_eq!(bank.send_request("GET", "/tok_any/transactions/T", &json!({})).1["captured"], "60.00");
}

#[test]
fn records_are_routed_to_the_cardholders_shard() {
    let bank = TestBank::with_balance(100);
    bank.send(&unrestricted_card_message("1", "authorise", 80));
    let (_, shown) = bank.send_request("GET", "/tok_any/transactions/T", &json!({}));
    let mut log = RecordLog::new(shown["reference"].as_str().unwrap().parse().unwrap(), 1_001);
    let record = log.read(&*bank.ledger).unwrap()[0];
    let purchase = Transfer { debit_account_id: AccountId::new(CARDHOLDER_ACCOUNT), ..record };
    assert!(matches!(slot_route(&purchase), SlotRoute::Within(_)));
    assert_eq!(slot_route(&record), slot_route(&purchase));
}

#[test]
fn card_numbers_are_rejected_and_never_repeated() {
    let bank = TestBank::with_balance(100);
    for number in [
        "4111111111111111",
        "4111111111111112",
        "4111 1111 1111 1111",
        "tok_378282246310005",
        "tok-5555-5555-5555-4444",
        "4111111111111111_12_29",
        "0123456789abcdef0123456789abcdef_4111111111111111",
    ] {
        for body in [
            with_field(unrestricted_card_message("1", "authorise", 1), "card", json!(number)),
            with_field(unrestricted_card_message("1", "authorise", 1), "type", json!(number)),
        ] {
            let (status, response) = bank.send_request("POST", "/messages", &body);
            assert_eq!(status, 422, "{number}");
            assert!(!response.to_string().contains(number), "{response}");
        }
        assert_eq!(
            bank.send_request("POST", "", &json!({"card": number, "account": "1001"})).0,
            422,
            "{number}"
        );
    }
    for token in [
        "tok_8Zq1",
        "123456789",
        "41111111-1111-1111-abcd-0123456789ab",
        "card_41111111-1111-1111-abcd-0123456789ab",
    ] {
        assert!(CardToken::parse(token).is_ok(), "{token}");
    }
}

#[test]
fn invalid_requests_change_nothing() {
    let bank = TestBank::with_balance(100);
    let amounts = ["", "0", "-1", "+1", "1.", ".5", "1.001", "1e3", "10000000000000.01", &"9".repeat(50)]
        .map(|text| ("amount", json!(text)));
    let others = [
        ("amount", json!(null)),
        ("currency", json!("USD")),
        ("currency", json!(null)),
        ("mcc", json!("+541")),
        ("mcc", json!(null)),
        ("final", json!(true)),
        ("pan", json!("x")),
        ("id", json!("")),
        ("transaction", json!("a/b")),
    ];
    for (field, value) in amounts.into_iter().chain(others) {
        let body = with_field(unrestricted_card_message("1", "present", 1), field, value);
        assert_eq!(bank.send_request("POST", "/messages", &body).0, 422, "{body}");
    }
    assert_eq!(
        bank.send_request("POST", "/messages", &sample_card_message("tok_unknown", "T", "1", "present", 1)).0,
        404
    );
    assert_eq!(bank.send_request("GET", "/tok_any/transactions/T", &json!({})).0, 404);
    for (card, account, programme, status) in [
        ("tok_any", "1001", None, 200),
        ("tok_any", "1001", Some("meals"), 409),
        ("tok_new", "1001", Some("fuel"), 422),
        ("tok_new", "1", None, 422),
        ("tok_new", "77", None, 422),
    ] {
        assert_eq!(
            bank.send_request("POST", "", &json!({"card": card, "account": account, "programme": programme}))
                .0,
            status
        );
    }
    assert_eq!(bank.balances_in_euros(), [100, 0, 0, 0]);
    assert!(toml::from_str::<CardsConfig>("[[programmes.a]]\ncategories = [\"5814-5812\"]").is_err());
}
