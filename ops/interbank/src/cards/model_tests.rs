//! Random message sequences, with duplicates, reordering, kills and a second instance, against a naive model.
//!
//! The model follows the manual. It shares no code with the product, and keeps plain balances instead of reservations,
//! plans and records. `FEN_CARD_SEEDS` sets the number of seeds.

use super::test_bank::{Fault, TestBank, message};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

struct MessageRng(u64);

impl MessageRng {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }

    fn euros(&mut self, max: usize) -> i64 {
        i64::try_from(1 + self.below(max)).unwrap()
    }

    fn kills(&mut self) -> Vec<Fault> {
        let fault = |choice| match choice {
            0 => Fault::KillBefore,
            1 => Fault::KillAfter,
            2 => Fault::Repeat,
            _ => Fault::None,
        };
        (0..3).map(|_| fault(self.below(8))).collect()
    }
}

fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("FEN_CARD_SEEDS").map_or(20, |count| count.parse().unwrap())
}

fn text<'a>(message: &'a Value, field: &str) -> &'a str {
    message[field].as_str().unwrap()
}

fn euros(value: &Value) -> i64 {
    value.as_str().map_or(0, |text| text.strip_suffix(".00").unwrap().parse().unwrap())
}

/// Returns the messages of several purchases in a nearly correct order, some of them twice.
fn deliveries(rng: &mut MessageRng, cards: &[&str]) -> Vec<Value> {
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
        let (card, category) =
            (cards[rng.below(cards.len())], ["5411", "5411", "5814", "5813", "7995"][rng.below(5)]);
        for index in 0..2 + rng.below(5) {
            let kind = if index == 0 { "authorise" } else { later[rng.below(later.len())] };
            let has_no_amount = kind == "expire" || (kind == "reverse" && rng.below(3) == 0);
            let amount = if has_no_amount { 0 } else { rng.euros(if index == 0 { 70 } else { 30 }) };
            let mut message = message(card, &format!("T{transaction}"), &format!("M{index}"), kind, amount);
            message["mcc"] = category.into();
            for _ in 0..=rng.below(2) {
                timed.push((8 * transaction + 5 * index + rng.below(12), message.clone()));
            }
        }
    }
    timed.sort_by_key(|(time, _)| *time);
    timed.into_iter().map(|(_, message)| message).collect()
}

#[derive(Default)]
struct Purchase {
    approved: i64,
    reversed: i64,
    captured: i64,
    held: i64,
    unpaid: i64,
    expires_at: u64,
    has_authorisation: bool,
    is_closed: bool,
    results: BTreeMap<String, &'static str>,
}

#[derive(Default)]
struct CardModel {
    balance: i64,
    owed: i64,
    now: u64,
    is_blocked: bool,
    purchases: BTreeMap<String, Purchase>,
    /// The situations that have occurred.
    seen: BTreeSet<&'static str>,
}

impl CardModel {
    fn balances(&self) -> [i64; 4] {
        let sum = |field: fn(&Purchase) -> i64| self.purchases.values().map(field).sum();
        [self.balance, sum(|purchase| purchase.held), self.owed, sum(|purchase| purchase.unpaid)]
    }

    fn wait(&mut self, seconds: u64) {
        self.now += seconds;
        for purchase in self
            .purchases
            .values_mut()
            .filter(|purchase| purchase.held > 0 && purchase.expires_at <= self.now)
        {
            (purchase.held, purchase.is_closed) = (0, true);
            self.seen.insert("timeout");
        }
    }

    fn deliver(&mut self, message: &Value) -> &'static str {
        let available = self.balance - self.balances()[1];
        let purchase = self.purchases.entry(text(message, "transaction").to_owned()).or_default();
        if let Some(result) = purchase.results.get(text(message, "id")) {
            return result;
        }
        let (kind, amount, held_before) = (text(message, "type"), euros(&message["amount"]), purchase.held);
        let has_rules = message["card"] == "tok_meals";
        let is_forbidden = has_rules && (self.is_blocked || ["5813", "7995"].contains(&text(message, "mcc")));
        let mut result = "accepted";
        match kind {
            "authorise" | "increment" => {
                let total = purchase.approved + amount - purchase.reversed;
                let is_declined = purchase.is_closed
                    || is_forbidden
                    || (kind == "authorise" && purchase.has_authorisation)
                    || (has_rules && total > 60)
                    || total - purchase.captured - purchase.held > available;
                result = if is_declined { "declined" } else { "approved" };
                if !is_declined {
                    purchase.approved += amount;
                    purchase.has_authorisation |= kind == "authorise";
                    purchase.held = 0.max(total - purchase.captured);
                }
            }
            "capture" | "present" => {
                let excess = 0.max(amount - purchase.held);
                let unpaid =
                    if excess > available || (is_forbidden && purchase.approved == 0) { excess } else { 0 };
                self.seen.insert(if unpaid > 0 {
                    "unpaid"
                } else if excess > 0 {
                    "unreserved"
                } else {
                    "reserved"
                });
                (self.balance, self.owed) = (self.balance - amount + unpaid, self.owed + amount);
                purchase.unpaid += unpaid;
                purchase.captured += amount;
                purchase.held -= amount - excess;
                purchase.is_closed |= kind == "present" || message["final"] == true;
            }
            "refund" => {
                let offset = amount.min(purchase.unpaid);
                self.seen.insert(if offset > 0 { "refund to suspense" } else { "refund" });
                (self.balance, self.owed) = (self.balance + amount - offset, self.owed - amount);
                purchase.unpaid -= offset;
            }
            _ => {
                purchase.reversed += amount;
                purchase.held = 0.max(purchase.held - amount);
                purchase.is_closed |= amount == 0;
            }
        }
        if purchase.is_closed {
            purchase.held = 0;
        }
        if purchase.held != held_before {
            purchase.expires_at = self.now + 100;
        }
        purchase.results.insert(text(message, "id").to_owned(), result);
        self.seen.insert(result);
        result
    }
}

#[test]
fn results_and_balances_follow_the_model() {
    let mut seen = BTreeSet::new();
    for seed in seeds() {
        let (mut rng, bank) = (MessageRng(seed), TestBank::with_balance(150));
        let mut model = CardModel { balance: 150, ..CardModel::default() };
        let messages = deliveries(&mut rng, &["tok_any", "tok_meals"]);
        for (index, message) in messages.iter().enumerate() {
            match rng.below(24) {
                0 | 1 => {
                    // No multiple of this is the timeout, so the ledger's nanoseconds do not matter.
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
                    assert_eq!(bank.call("POST", path, &json!({})).0, 200);
                }
                _ => {}
            }
            let rival = &messages[(index + rng.below(3)).min(messages.len() - 1)];
            let faults = if rng.below(4) == 0 { vec![Fault::Overtake(rival.clone())] } else { rng.kills() };
            let (response, overtaking) = bank.send_with_faults(message, faults);
            for response in overtaking {
                assert_eq!(response["result"], model.deliver(rival), "seed {seed}: {rival}");
                model.seen.insert("overtaken");
            }
            let response = response.unwrap_or_else(|| {
                model.seen.insert("killed");
                bank.call("POST", "/messages", message).1
            });
            assert_eq!(response["result"], model.deliver(message), "seed {seed}: {message}: {response}");
            assert_eq!(bank.balances(), model.balances(), "seed {seed}: {message}: {response}");
        }
        for message in &messages {
            let path = format!("/{}/transactions/{}", text(message, "card"), text(message, "transaction"));
            let (shown, expected) =
                (bank.call("GET", &path, &json!({})).1, &model.purchases[text(message, "transaction")]);
            let totals = ["approved", "captured", "reserved"].map(|field| euros(&shown[field]));
            assert_eq!(totals, [expected.approved, expected.captured, expected.held], "seed {seed}: {shown}");
            assert_eq!(shown["closed"], expected.is_closed, "seed {seed}: {shown}");
        }
        seen.extend(model.seen);
    }
    assert_eq!(seen.len(), 11, "a situation never occurred: {seen:?}");
}

/// With enough funds, the balances depend only on the set of messages. Killed deliveries are repeated at any later time.
#[test]
fn balances_do_not_depend_on_the_order_of_messages() {
    for seed in seeds() {
        let (mut rng, bank) = (MessageRng(seed), TestBank::with_balance(10_000));
        let mut queue = deliveries(&mut rng, &["tok_any"]);
        queue.retain(|message| message["type"] != "authorise" || message["id"] == "M0");
        let distinct: BTreeMap<String, Value> =
            queue.iter().map(|message| (message.to_string(), message.clone())).collect();
        let (mut spent, mut open, mut closed) = (0, BTreeMap::<&str, i64>::new(), BTreeSet::new());
        for message in distinct.values() {
            let (transaction, amount) = (text(message, "transaction"), euros(&message["amount"]));
            let (paid, held) = match text(message, "type") {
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
            let message = queue.swap_remove(rng.below(queue.len()));
            if bank.send_with_faults(&message, rng.kills()).0.is_none() {
                queue.push(message);
            }
        }
        assert_eq!(bank.balances(), [10_000 - spent, held, spent, 0], "seed {seed}");
    }
}
