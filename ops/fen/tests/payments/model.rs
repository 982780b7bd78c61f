//! A naive model of payments with legs, which shares no code with the ledger, and random commands for it.

use crate::fen::Session;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The accounts are 1 to this number. None can be overdrawn.
pub(super) const ACCOUNTS: u64 = 8;
const OPENING_BALANCE: u64 = 1_500;

#[derive(Clone)]
struct Leg {
    payer: u64,
    payee: u64,
    amount: u64,
    captured: u64,
    refunded: u64,
}

#[derive(Clone)]
struct Payment {
    legs: Vec<Leg>,
    is_open: bool,
    has_expired: bool,
    has_timeout: bool,
}

impl Payment {
    fn sum(&self, part: impl Fn(&Leg) -> u64) -> u64 {
        self.legs.iter().map(part).sum()
    }

    fn reserved(&self) -> u64 {
        if self.is_open { self.sum(|leg| leg.amount - leg.captured) } else { 0 }
    }

    fn state(&self) -> &'static str {
        match (self.is_open, self.sum(|leg| leg.captured)) {
            (true, 0) => "pending",
            (true, _) => "partly_captured",
            (false, 0) if self.has_expired => "expired",
            (false, 0) => "voided",
            (false, captured) if captured == self.sum(|leg| leg.refunded) => "refunded",
            (false, _) => "posted",
        }
    }
}

#[derive(Clone, Default)]
struct Bank {
    balances: BTreeMap<u64, u64>,
    payments: BTreeMap<u64, Payment>,
}

/// Gives out a total one unit at a time, to the leg that is furthest below its exact share.
fn divide(total: u64, left: &[u64]) -> Vec<u64> {
    let (sum, mut parts) = (left.iter().sum::<u64>(), vec![0; left.len()]);
    for _ in 0..total {
        let shortfall = |leg: &usize| i128::from(total * left[*leg]) - i128::from(parts[*leg] * sum);
        let leg = (0..left.len()).rev().max_by_key(shortfall).unwrap();
        parts[leg] += 1;
    }
    parts
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap()
}

impl Bank {
    fn reserved(&self, account: u64) -> u64 {
        self.payments.values().filter(|one| one.legs[0].payer == account).map(Payment::reserved).sum()
    }

    fn pay(&mut self, payer: u64, payee: u64, amount: u64) -> Result<(), &'static str> {
        if amount + self.reserved(payer) > self.balances[&payer] {
            return Err("exceeds_credits");
        }
        *self.balances.get_mut(&payer).unwrap() -= amount;
        *self.balances.get_mut(&payee).unwrap() += amount;
        Ok(())
    }

    fn create(&mut self, command: &Value) -> Result<(), &'static str> {
        let is_open = command["capture"] == false;
        let to_leg = |leg: &Value| {
            let [payer, payee, amount] =
                ["debit_account_id", "credit_account_id", "amount"].map(|name| number(&leg[name]));
            Leg { payer, payee, amount, captured: if is_open { 0 } else { amount }, refunded: 0 }
        };
        let legs: Vec<Leg> = command["legs"].as_array().unwrap().iter().map(to_leg).collect();
        let (payer, has_timeout) = (legs[0].payer, command["timeout"] != 0);
        let payment = Payment { legs, is_open, has_expired: false, has_timeout };
        if !is_open {
            payment.legs.iter().try_for_each(|leg| self.pay(leg.payer, leg.payee, leg.amount))?;
        } else if payment.legs.iter().any(|leg| leg.payer != payer) {
            return Err("reservation_needs_one_payer");
        } else if payment.reserved() + self.reserved(payer) > self.balances[&payer] {
            return Err("exceeds_credits");
        }
        self.payments.insert(number(&command["id"]), payment);
        Ok(())
    }

    fn take_step(&mut self, command: &Value) -> Result<(), &'static str> {
        let payment = self.payments.get_mut(&number(&command["payment_id"])).ok_or("payment_not_found")?;
        let is_refund = command["op"] == "refund_payment";
        if !is_refund && !payment.is_open {
            return Err(if payment.has_expired { "payment_expired" } else { "payment_not_pending" });
        }
        if command["op"] == "void_payment" {
            payment.is_open = false;
            return Ok(());
        }
        let left =
            |leg: &Leg| if is_refund { leg.captured - leg.refunded } else { leg.amount - leg.captured };
        let left: Vec<u64> = payment.legs.iter().map(left).collect();
        let excess = if is_refund { "exceeds_refundable_amount" } else { "exceeds_reserved_amount" };
        let amounts = match (command["amount"].as_u64(), command["leg_amounts"].as_array()) {
            (Some(total), _) if total <= left.iter().sum() => divide(total, &left),
            (None, Some(amounts)) => amounts.iter().map(number).collect(),
            (None, None) if left.iter().any(|left| *left > 0) => left.clone(),
            _ => return Err(excess),
        };
        let mut moves = Vec::new();
        for ((leg, amount), left) in payment.legs.iter_mut().zip(amounts).zip(left) {
            if amount > left {
                return Err(excess);
            } else if is_refund {
                leg.refunded += amount;
                moves.insert(0, (leg.payee, leg.payer, amount));
            } else {
                leg.captured += amount;
                moves.push((leg.payer, leg.payee, amount));
            }
        }
        payment.is_open &= payment.reserved() > 0;
        moves.into_iter().try_for_each(|(payer, payee, amount)| self.pay(payer, payee, amount))
    }
}

/// Sends random commands to a ledger, and compares each result with the model's.
pub(super) struct Run {
    pub(super) session: Session,
    bank: Bank,
    random: u64,
    posted: Vec<Value>,
    next_id: u64,
    /// How often each status has occurred.
    pub(super) statuses: BTreeMap<&'static str, usize>,
}

impl Run {
    pub(super) fn start(mut session: Session, seed: u64) -> Self {
        open_accounts(&mut session, OPENING_BALANCE);
        let balances = (1..=ACCOUNTS).map(|account| (account, OPENING_BALANCE)).collect();
        let bank = Bank { balances, ..Bank::default() };
        Self { session, bank, random: seed, posted: Vec::new(), next_id: 1_000, statuses: BTreeMap::new() }
    }

    fn below(&mut self, limit: u64) -> u64 {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % limit
    }

    fn draw_payment(&mut self) -> Value {
        let (mut legs, mut payer) = (Vec::new(), 1 + self.below(ACCOUNTS));
        for _ in 0..=self.below(3) {
            let payee = 1 + (payer + self.below(ACCOUNTS - 1)) % ACCOUNTS;
            legs.push(
                json!({"debit_account_id": payer, "credit_account_id": payee, "amount": 1 + self.below(500)}),
            );
            payer = if self.below(6) == 0 { payee } else { payer };
        }
        let capture = self.below(2) == 0;
        let timeout = if capture || self.below(2) == 0 { 0 } else { 3_600 };
        json!({"op": "create_payment", "legs": legs, "capture": capture, "timeout": timeout})
    }

    fn draw_step(&mut self) -> Value {
        let age = usize::try_from(self.below(4)).unwrap();
        let Some((&id, payment)) = self.bank.payments.iter().rev().nth(age) else {
            return json!({"op": "void_payment", "payment_id": 999});
        };
        let (amounts, has_expired): (Vec<u64>, _) =
            (payment.legs.iter().map(|leg| leg.amount).collect(), payment.has_expired);
        let op = ["capture_payment", "refund_payment", "capture_payment", "refund_payment", "void_payment"]
            [usize::try_from(self.below(5)).unwrap()];
        let mut command = json!({"op": op, "payment_id": id});
        // The order of the rejections for an expiry and for an excess is unspecified.
        match if op == "void_payment" || has_expired { 0 } else { self.below(5) } {
            0 => {}
            1 | 2 => command["amount"] = json!(1 + self.below(300)),
            _ => {
                let mut parts: Vec<u64> =
                    amounts.iter().map(|amount| self.below(*amount) * self.below(2)).collect();
                parts[0] += u64::from(parts.iter().all(|part| *part == 0));
                command["leg_amounts"] = json!(parts);
            }
        }
        command
    }

    /// Sends a new command, or repeats one that was posted.
    pub(super) fn step(&mut self) {
        if !self.posted.is_empty() && self.below(8) == 0 {
            let index = self.below(self.posted.len() as u64);
            let command = &self.posted[usize::try_from(index).unwrap()];
            assert_eq!(
                self.session.send(&command.to_string())["results"][0]["status"],
                "exists",
                "{command}"
            );
            return;
        }
        let mut command = if self.below(4) == 0 { self.draw_payment() } else { self.draw_step() };
        self.next_id += 1;
        command["id"] = json!(self.next_id);
        let mut after = self.bank.clone();
        let result = if command["op"] == "create_payment" {
            after.create(&command)
        } else {
            after.take_step(&command)
        };
        let expected = result.err().unwrap_or("created");
        let reply = self.session.send(&command.to_string());
        assert_eq!(reply["results"][0]["status"], expected, "{command}: {reply}");
        *self.statuses.entry(expected).or_default() += 1;
        if result.is_ok() {
            self.bank = after;
            self.posted.push(command);
        }
    }

    /// Moves the clock of an in-memory ledger past all timeouts.
    pub(super) fn expire(&mut self) {
        self.session.send(r#"{"op":"tick","nanoseconds":3602000000000}"#);
        for payment in self.bank.payments.values_mut().filter(|one| one.is_open && one.has_timeout) {
            (payment.is_open, payment.has_expired) = (false, true);
        }
    }

    /// Compares every account and the latest payments with the model.
    pub(super) fn compare(&mut self) {
        let amount = |value: &Value| value.as_str().unwrap().parse::<u64>().unwrap();
        let ids: Vec<u64> = (1..=ACCOUNTS).collect();
        let accounts = self.session.send(&json!({"op": "lookup_accounts", "ids": ids}).to_string());
        for (id, found) in ids.into_iter().zip(accounts["results"].as_array().unwrap()) {
            let balance = amount(&found["credits_posted"]) - amount(&found["debits_posted"]);
            let expected = (self.bank.balances[&id], self.bank.reserved(id));
            assert_eq!((balance, amount(&found["debits_pending"])), expected, "account {id}");
        }
        let ids: Vec<u64> = self.bank.payments.keys().rev().take(30).copied().collect();
        let payments = self.session.send(&json!({"op": "lookup_payments", "ids": ids}).to_string());
        for (id, found) in ids.iter().zip(payments["results"].as_array().unwrap()) {
            let payment = &self.bank.payments[id];
            assert_eq!(
                (found["state"].as_str(), amount(&found["reserved"])),
                (Some(payment.state()), payment.reserved()),
                "{found}"
            );
            let legs = found["legs"].as_array().unwrap().iter();
            let fields = ["debit_account_id", "credit_account_id", "amount", "captured", "refunded"];
            let legs: Vec<_> = legs.map(|leg| fields.map(|field| amount(&leg[field]))).collect();
            let expected =
                payment.legs.iter().map(|leg| [leg.payer, leg.payee, leg.amount, leg.captured, leg.refunded]);
            assert_eq!(legs, expected.collect::<Vec<_>>(), "{found}");
            let refunds = found["refunds"].as_array().unwrap().iter().map(|refund| amount(&refund["amount"]));
            assert_eq!(refunds.sum::<u64>(), payment.sum(|leg| leg.refunded), "{found}");
        }
    }
}

/// Opens the accounts, and pays each an amount from account 99.
pub(super) fn open_accounts(session: &mut Session, balance: u64) {
    let limited =
        |id| json!({"id": id, "ledger": 840, "code": 2011, "flags": ["debits_must_not_exceed_credits"]});
    let accounts = (1..=ACCOUNTS).map(limited).chain([json!({"id": 99, "ledger": 840, "code": 1001})]);
    let deposit = |id| json!({"id": id, "debit_account_id": 99, "credit_account_id": id, "amount": balance, "ledger": 840, "code": 1});
    for line in [
        json!({"op": "create_accounts", "events": accounts.collect::<Vec<_>>()}),
        json!({"op": "create_transfers", "events": (1..=ACCOUNTS).map(deposit).collect::<Vec<_>>()}),
    ] {
        let reply = session.send(&line.to_string());
        assert!(reply["results"].as_array().unwrap().iter().all(|one| one["status"] == "created"), "{reply}");
    }
}
