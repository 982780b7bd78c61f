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
        "reverse_refund",
        "present",
        "authorise",
    ];
    let mut timed = Vec::new();
    for transaction in 0..8 {
        let (card, category) = (
            cards[rng.random_below(cards.len())],
            ["5411", "5411", "5814", "5813", "7995"][rng.random_below(5)],
        );
        let is_purchase = rng.random_below(4) > 0;
        let later =
            if is_purchase { &later[..] } else { &["refund", "reverse", "reverse", "reverse_refund"] };
        for index in 0..2 + rng.random_below(5) {
            let first = if is_purchase { "authorise" } else { "refund" };
            let kind = if index == 0 { first } else { later[rng.random_below(later.len())] };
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
    is_purchase: bool,
    full_reversal_count: u32,
    refunded: i64,
    /// What `reverse_refund` messages, and what `reverse` messages, have taken back of the refunds.
    taken_back: [i64; 2],
    results: BTreeMap<String, &'static str>,
}

impl ModelPurchase {
    /// Returns whether a `reverse` could only be meant for the capture or the refund of a purchase.
    fn rejects_reversal(&self, amount: i64) -> bool {
        let unused = self.approved - self.captured - self.reversed;
        self.is_purchase
            && (self.refunded > self.taken_back[0]
                || (self.captured > 0 && (self.is_closed || self.approved > 0)))
            && (self.is_closed || unused <= 0)
            && (amount == 0 || unused < amount)
    }

    /// Returns how much of the refunds the `reverse` messages take back.
    fn refunds_reversed(&self) -> i64 {
        let reversed = if self.full_reversal_count > 0 { i64::MAX } else { self.reversed };
        if self.is_purchase { 0 } else { reversed.min(self.refunded - self.taken_back[0]).max(0) }
    }

    fn add_to_refund_totals(&mut self, kind: &str, amount: i64) {
        match kind {
            "refund" => self.refunded += amount,
            "reverse_refund" => self.taken_back[0] += amount,
            "reverse" => self.full_reversal_count += u32::from(amount == 0),
            _ => self.is_purchase |= kind != "expire",
        }
    }
}

fn result_of(response: &Value) -> &str {
    response["result"].as_str().unwrap_or("rejected")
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

    /// Books a refund, or with a negative amount its reversal.
    fn book_refund(&mut self, transaction: &str, amount: i64, may_debit: bool) {
        let available = self.balance - self.expected_balances()[1];
        let purchase = self.purchases.get_mut(transaction).unwrap();
        let to_suspense = if amount >= 0 {
            amount.min(purchase.unpaid_capture_amount)
        } else if may_debit && -amount <= available {
            0
        } else {
            amount
        };
        self.seen_situations.insert(match (amount >= 0, to_suspense == 0) {
            (true, true) => "refund",
            (true, false) => "refund to suspense",
            (false, true) => "refund reversal",
            (false, false) => "unpaid refund reversal",
        });
        (self.balance, self.owed_to_processor) =
            (self.balance + amount - to_suspense, self.owed_to_processor - amount);
        purchase.unpaid_capture_amount -= to_suspense;
    }

    fn is_forbidden(&self, message: &Value) -> bool {
        message["card"] == "tok_meals"
            && (self.is_blocked || ["5813", "7995"].contains(&string_field(message, "mcc")))
    }

    fn apply_message(&mut self, message: &Value) -> &'static str {
        let [transaction, id, kind] = ["transaction", "id", "type"].map(|field| string_field(message, field));
        let (amount, is_forbidden) = (parse_whole_euros(&message["amount"]), self.is_forbidden(message));
        let purchase = self.purchases.entry(transaction.to_owned()).or_default();
        if let Some(result) = purchase.results.get(id) {
            return result;
        }
        if kind == "reverse" && purchase.rejects_reversal(amount) {
            self.seen_situations.insert("rejected");
            return "rejected";
        }
        purchase.add_to_refund_totals(kind, amount);
        let may_debit = !is_forbidden || purchase.taken_back.iter().sum::<i64>() <= purchase.refunded;
        let mut result = "accepted";
        match kind {
            "refund" => self.book_refund(transaction, amount, true),
            "reverse_refund" => self.book_refund(transaction, -amount, may_debit),
            _ => result = self.apply_purchase_message(message),
        }
        let purchase = self.purchases.get_mut(transaction).unwrap();
        purchase.results.insert(id.to_owned(), result);
        let change = purchase.taken_back[1] - purchase.refunds_reversed();
        purchase.taken_back[1] -= change;
        if change != 0 {
            self.seen_situations.insert("reverse of a refund");
            self.book_refund(transaction, change, true);
        }
        self.seen_situations.insert(result);
        result
    }

    fn apply_purchase_message(&mut self, message: &Value) -> &'static str {
        let (available, is_forbidden) =
            (self.balance - self.expected_balances()[1], self.is_forbidden(message));
        let purchase = self.purchases.get_mut(string_field(message, "transaction")).unwrap();
        let (kind, amount, held_before) =
            (string_field(message, "type"), parse_whole_euros(&message["amount"]), purchase.reserved_amount);
        let has_rules = message["card"] == "tok_meals";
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
                assert_eq!(result_of(&response), model.apply_message(rival), "seed {seed}: {rival}");
                model.seen_situations.insert("overtaken");
            }
            let response = response.unwrap_or_else(|| {
                model.seen_situations.insert("killed");
                bank.send_request("POST", "/messages", message).1
            });
            assert_eq!(
                result_of(&response),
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
    assert_eq!(seen.len(), 15, "a situation never occurred: {seen:?}");
}

/// With enough funds, the balances depend only on the set of messages. Killed deliveries are repeated at any later
/// time, and rejected ones at the end.
#[test]
fn balances_do_not_depend_on_the_order_of_messages() {
    for seed in test_seeds() {
        let (mut rng, bank) = (MessageRng(seed), TestBank::with_balance(10_000));
        let mut queue = random_message_sequence(&mut rng, &["tok_any"]);
        queue.retain(|message| message["type"] != "authorise" || message["id"] == "M0");
        let distinct: BTreeMap<String, Value> =
            queue.iter().map(|message| (message.to_string(), message.clone())).collect();
        let (mut spent, mut open, mut closed) = (0, BTreeMap::<&str, i64>::new(), BTreeSet::new());
        let mut totals = BTreeMap::<&str, ModelPurchase>::new();
        for message in distinct.values() {
            let (transaction, amount) =
                (string_field(message, "transaction"), parse_whole_euros(&message["amount"]));
            let (paid, held) = match string_field(message, "type") {
                "authorise" | "increment" => (0, amount),
                "capture" | "present" => (amount, -amount),
                "refund" => (-amount, 0),
                "reverse_refund" => (amount, 0),
                _ => (0, -amount),
            };
            let total = totals.entry(transaction).or_default();
            total.add_to_refund_totals(string_field(message, "type"), amount);
            total.reversed += if message["type"] == "reverse" { amount } else { 0 };
            spent += paid;
            *open.entry(transaction).or_default() += held;
            if amount == 0 || message["final"] == true || message["type"] == "present" {
                closed.insert(transaction);
            }
        }
        spent += totals.values().map(ModelPurchase::refunds_reversed).sum::<i64>();
        let held = open
            .iter()
            .filter(|(transaction, _)| !closed.contains(*transaction))
            .map(|(_, held)| 0.max(*held))
            .sum();
        let mut rejected = Vec::new();
        while !queue.is_empty() {
            let message = queue.swap_remove(rng.random_below(queue.len()));
            match bank.send_with_faults(&message, rng.random_faults()).0 {
                None => queue.push(message),
                Some(response) if result_of(&response) == "rejected" => rejected.push(message),
                Some(_) => {}
            }
        }
        for message in rejected {
            bank.send_with_faults(&message, Vec::new());
        }
        assert_eq!(bank.balances_in_euros(), [10_000 - spent, held, spent, 0], "seed {seed}");
    }
}
