//! Random message sequences, with duplicates, reordering, kills and a second instance, against a naive model.
//!
//! The model follows the manual. It shares no code with the product, and keeps plain balances instead of reservations,
//! plans and records. `FEN_CARD_SEEDS` sets the number of seeds.

use super::test_bank::{TestBank, WriteFault, sample_card_message};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

struct MessageRng(u64);

impl MessageRng {
    fn random_below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }

    fn random_euros(&mut self, max: usize) -> i64 {
        i64::try_from(1 + self.random_below(max)).unwrap()
    }

    fn random_faults(&mut self) -> Vec<WriteFault> {
        let fault = |choice| match choice {
            0 => WriteFault::KillBeforeWrite,
            1 => WriteFault::KillAfterWrite,
            2 => WriteFault::ResendAfterLostResponse,
            _ => WriteFault::None,
        };
        (0..3).map(|_| fault(self.random_below(8))).collect()
    }
}

fn test_seeds() -> std::ops::Range<u64> {
    0..std::env::var("FEN_CARD_SEEDS").map_or(20, |count| count.parse().unwrap())
}

fn string_field<'a>(message: &'a Value, field: &str) -> &'a str {
    message[field].as_str().unwrap()
}

fn parse_whole_euros(value: &Value) -> i64 {
    value.as_str().map_or(0, |text| text.strip_suffix(".00").unwrap().parse().unwrap())
}

/// Returns the messages of several purchases in a nearly correct order, some of them twice.
fn random_message_sequence(rng: &mut MessageRng, cards: &[&str]) -> Vec<Value> {
    let later = [
        "increment",
        "increment",
        "capture",
        "capture",
        "final",
        "reverse",
        "expire",
        "refund",
        "present",
        "authorise",
    ];
    let mut timed = Vec::new();
    for transaction in 0..8 {
        let (card, category) = (
            cards[rng.random_below(cards.len())],
            ["5411", "5411", "5814", "5813", "7995"][rng.random_below(5)],
        );
        for index in 0..2 + rng.random_below(5) {
            let kind = if index == 0 { "authorise" } else { later[rng.random_below(later.len())] };
            let has_no_amount = kind == "expire" || (kind == "reverse" && rng.random_below(3) == 0);
            let amount = if has_no_amount { 0 } else { rng.random_euros(if index == 0 { 70 } else { 30 }) };
            let mut message =
                sample_card_message(card, &format!("T{transaction}"), &format!("M{index}"), kind, amount);
            message["mcc"] = category.into();
            for _ in 0..=rng.random_below(2) {
                timed.push((8 * transaction + 5 * index + rng.random_below(12), message.clone()));
            }
        }
    }
    timed.sort_by_key(|(time, _)| *time);
    timed.into_iter().map(|(_, message)| message).collect()
}

#[derive(Default)]
struct ModelPurchase {
    approved: i64,
    reversed: i64,
    captured: i64,
    reserved_amount: i64,
    unpaid_capture_amount: i64,
    expires_at: u64,
    has_authorisation: bool,
    is_closed: bool,
    results: BTreeMap<String, &'static str>,
}

#[derive(Default)]
struct CardModel {
    balance: i64,
    owed_to_processor: i64,
    now: u64,
    is_blocked: bool,
    purchases: BTreeMap<String, ModelPurchase>,
    /// The situations that have occurred.
    seen_situations: BTreeSet<&'static str>,
}

impl CardModel {
    fn expected_balances(&self) -> [i64; 4] {
        let sum = |field: fn(&ModelPurchase) -> i64| self.purchases.values().map(field).sum();
        [
            self.balance,
            sum(|purchase| purchase.reserved_amount),
            self.owed_to_processor,
            sum(|purchase| purchase.unpaid_capture_amount),
        ]
    }

    fn wait(&mut self, seconds: u64) {
        self.now += seconds;
        for purchase in self
            .purchases
            .values_mut()
            .filter(|purchase| purchase.reserved_amount > 0 && purchase.expires_at <= self.now)
        {
            (purchase.reserved_amount, purchase.is_closed) = (0, true);
            self.seen_situations.insert("timeout");
        }
    }

    fn apply_message(&mut self, message: &Value) -> &'static str {
        let available = self.balance - self.expected_balances()[1];
        let purchase = self.purchases.entry(string_field(message, "transaction").to_owned()).or_default();
        if let Some(result) = purchase.results.get(string_field(message, "id")) {
            return result;
        }
        let (kind, amount, held_before) =
            (string_field(message, "type"), parse_whole_euros(&message["amount"]), purchase.reserved_amount);
        let has_rules = message["card"] == "tok_meals";
        let is_forbidden =
            has_rules && (self.is_blocked || ["5813", "7995"].contains(&string_field(message, "mcc")));
        let mut result = "accepted";
        match kind {
            "authorise" | "increment" => {
                let total = purchase.approved + amount - purchase.reversed;
                let is_declined = purchase.is_closed
                    || is_forbidden
                    || (kind == "authorise" && purchase.has_authorisation)
                    || (has_rules && total > 60)
                    || total - purchase.captured - purchase.reserved_amount > available;
                result = if is_declined { "declined" } else { "approved" };
                if !is_declined {
                    purchase.approved += amount;
                    purchase.has_authorisation |= kind == "authorise";
                    purchase.reserved_amount = 0.max(total - purchase.captured);
                }
            }
            "capture" | "present" => {
                let excess = 0.max(amount - purchase.reserved_amount);
                let unpaid =
                    if excess > available || (is_forbidden && purchase.approved == 0) { excess } else { 0 };
                self.seen_situations.insert(if unpaid > 0 {
                    "unpaid"
                } else if excess > 0 {
                    "unreserved"
                } else {
                    "reserved"
                });
                (self.balance, self.owed_to_processor) =
                    (self.balance - amount + unpaid, self.owed_to_processor + amount);
                purchase.unpaid_capture_amount += unpaid;
                purchase.captured += amount;
                purchase.reserved_amount -= amount - excess;
                purchase.is_closed |= kind == "present" || message["final"] == true;
            }
            "refund" => {
                let offset = amount.min(purchase.unpaid_capture_amount);
                self.seen_situations.insert(if offset > 0 { "refund to suspense" } else { "refund" });
                (self.balance, self.owed_to_processor) =
                    (self.balance + amount - offset, self.owed_to_processor - amount);
                purchase.unpaid_capture_amount -= offset;
            }
            _ => {
                purchase.reversed += amount;
                purchase.reserved_amount = 0.max(purchase.reserved_amount - amount);
                purchase.is_closed |= amount == 0;
            }
        }
        if purchase.is_closed {
            purchase.reserved_amount = 0;
        }
        if purchase.reserved_amount != held_before {
            purchase.expires_at = self.now + 100;
        }
        purchase.results.insert(string_field(message, "id").to_owned(), result);
        self.seen_situations.insert(result);
        result
    }
}

#[test]
fn results_and_balances_follow_the_model() {
    let mut seen = BTreeSet::new();
    for seed in test_seeds() {
        let (mut rng, bank) = (MessageRng(seed), TestBank::with_balance(150));
        let mut model = CardModel { balance: 150, ..CardModel::default() };
        let messages = random_message_sequence(&mut rng, &["tok_any", "tok_meals"]);
        for (index, message) in messages.iter().enumerate() {
            match rng.random_below(24) {
                0 | 1 => {
                    // The timeout is not a multiple of this wait, so the ledger clock's extra nanoseconds cannot affect
                    // an expiry.
                    bank.wait(60);
                    model.wait(60);
                }
                2 => {
                    bank.deposit(10 + index as u128, 40);
                    model.balance += 40;
                }
                3 => {
                    model.is_blocked = !model.is_blocked;
                    let path = if model.is_blocked { "/tok_meals/block" } else { "/tok_meals/unblock" };
                    assert_eq!(bank.send_request("POST", path, &json!({})).0, 200);
                }
                _ => {}
            }
            let rival = &messages[(index + rng.random_below(3)).min(messages.len() - 1)];
            let faults = if rng.random_below(4) == 0 {
                vec![WriteFault::ServedByOtherInstance(rival.clone())]
            } else {
                rng.random_faults()
            };
            let (response, overtaking) = bank.send_with_faults(message, faults);
            for response in overtaking {
                assert_eq!(response["result"], model.apply_message(rival), "seed {seed}: {rival}");
                model.seen_situations.insert("overtaken");
            }
            let response = response.unwrap_or_else(|| {
                model.seen_situations.insert("killed");
                bank.send_request("POST", "/messages", message).1
            });
            assert_eq!(
                response["result"],
                model.apply_message(message),
                "seed {seed}: {message}: {response}"
            );
            assert_eq!(
                bank.balances_in_euros(),
                model.expected_balances(),
                "seed {seed}: {message}: {response}"
            );
        }
        for message in &messages {
            let path = format!(
                "/{}/transactions/{}",
                string_field(message, "card"),
                string_field(message, "transaction")
            );
            let (shown, expected) = (
                bank.send_request("GET", &path, &json!({})).1,
                &model.purchases[string_field(message, "transaction")],
            );
            let totals = ["approved", "captured", "reserved"].map(|field| parse_whole_euros(&shown[field]));
            assert_eq!(
                totals,
                [expected.approved, expected.captured, expected.reserved_amount],
                "seed {seed}: {shown}"
            );
            assert_eq!(shown["closed"], expected.is_closed, "seed {seed}: {shown}");
        }
        seen.extend(model.seen_situations);
    }
    assert_eq!(seen.len(), 11, "a situation never occurred: {seen:?}");
}

/// With enough funds, the balances depend only on the set of messages. Killed deliveries are repeated at any later time.
#[test]
fn balances_do_not_depend_on_the_order_of_messages() {
    for seed in test_seeds() {
        let (mut rng, bank) = (MessageRng(seed), TestBank::with_balance(10_000));
        let mut queue = random_message_sequence(&mut rng, &["tok_any"]);
        queue.retain(|message| message["type"] != "authorise" || message["id"] == "M0");
        let distinct: BTreeMap<String, Value> =
            queue.iter().map(|message| (message.to_string(), message.clone())).collect();
        let (mut spent, mut open, mut closed) = (0, BTreeMap::<&str, i64>::new(), BTreeSet::new());
        for message in distinct.values() {
            let (transaction, amount) =
                (string_field(message, "transaction"), parse_whole_euros(&message["amount"]));
            let (paid, held) = match string_field(message, "type") {
                "authorise" | "increment" => (0, amount),
                "capture" | "present" => (amount, -amount),
                "refund" => (-amount, 0),
                _ => (0, -amount),
            };
            spent += paid;
            *open.entry(transaction).or_default() += held;
            if amount == 0 || message["final"] == true || message["type"] == "present" {
                closed.insert(transaction);
            }
        }
        let held = open
            .iter()
            .filter(|(transaction, _)| !closed.contains(*transaction))
            .map(|(_, held)| 0.max(*held))
            .sum();
        while !queue.is_empty() {
            let message = queue.swap_remove(rng.random_below(queue.len()));
            if bank.send_with_faults(&message, rng.random_faults()).0.is_none() {
                queue.push(message);
            }
        }
        assert_eq!(bank.balances_in_euros(), [10_000 - spent, held, spent, 0], "seed {seed}");
    }
}
