//! The accounting rules for deposits:
//!
//! - D1: closing several days at once gives the same books as closing them one by one.
//! - D2: a reversal restores everything that the payment changed, including its charge.
//! - D3: a backdated credit earns what a timely one would have, also if the account was overdrawn.
//! - D4: a period earns by the terms in force during it.
//! - D5: a closed deposit has no accrued interest and no later posting.

use super::bank::{Balances, Bank};
use crate::loan_invariants::steps::Rng;
use fen_book::deposit::product::{DepositRole, deposit_control_account};
use fen_book::{AccountFlags, AccountId, Behaviour};
use fen_terms::Day;
use serde_json::{Value, json};
use std::collections::BTreeMap;

const DEPOSITOR_ACCOUNT_ID: u128 = 2;
const PRODUCT_ID: u128 = 301;
/// The number of days on which events happen. The deposit is closed after the last late credit has arrived.
const EVENT_PERIOD_DAYS: i64 = 130;
const CREDIT_DELAY_DAYS_MAX: i64 = 50;

#[derive(Clone, Copy, Debug)]
enum DepositEvent {
    /// A credit that some runs book this many days late.
    Credit(i128, i64),
    Debit(i128),
    /// A payment in either direction that is reversed on the same day.
    ReversedPayment(i128),
    /// A new product version with this annual percentage rate.
    RateChange(i64),
}

#[derive(Debug)]
struct DepositScenario {
    product: Value,
    /// Whether interest is proportional to a positive balance, so that the ledger can backdate a credit.
    has_linear_interest: bool,
    starts_on: Day,
    /// The events, each with its number of days after the opening.
    events: Vec<(i64, DepositEvent)>,
}

/// The ways to run a sequence.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RunVariant {
    /// Every event on time and no mistakes, closing one day at a time.
    Plain,
    SeveralDaysPerDayEnd,
    WithReversedPayments,
    LateCredits,
}

fn random_product(rng: &mut Rng, is_linear: bool) -> Value {
    let mut product = if is_linear {
        json!({"ledger": 978, "annual_rate": "6", "day_count": "act/365", "posting": {"every": "month"}})
    } else {
        let name = rng.choose(&["current", "savings", "demand", "certificate", "childrens-plan"]);
        let path = format!("{}/../../../ops/examples/deposits/{name}.toml", env!("CARGO_MANIFEST_DIR"));
        serde_json::to_value(std::fs::read_to_string(path).unwrap().parse::<toml::Table>().unwrap()).unwrap()
    };
    if product.get("charges").is_some() {
        product["charges"]["free_payments"] = json!(rng.between(0, 2));
    }
    (product["op"], product["id"]) = (json!("put_deposit_product"), json!(PRODUCT_ID.to_string()));
    product
}

impl DepositScenario {
    fn random(seed: u64) -> Self {
        let (rng, has_linear_interest) = (&mut Rng(seed), seed.is_multiple_of(2));
        let product = random_product(rng, has_linear_interest);
        let starts_on = Day::parse("2026-01-01").unwrap().plus_days(rng.between(0, 364)).unwrap();
        let (may_overdraw, mut balance) =
            (has_linear_interest || product.get("overdraft").is_some(), 1_000_000);
        let mut days: Vec<i64> = (0..10).map(|_| rng.between(1, EVENT_PERIOD_DAYS)).collect();
        days.sort_unstable();
        let mut events = vec![(0, DepositEvent::Credit(balance, 0))];
        for day in days {
            let amount = i128::from(rng.between(1, 2_000_000));
            let debit = if may_overdraw { amount } else { (amount % (balance / 2)).max(1) };
            let event = match rng.between(0, 7) {
                0..=2 => DepositEvent::Credit(amount, rng.between(0, CREDIT_DELAY_DAYS_MAX)),
                3 | 4 => DepositEvent::Debit(debit),
                5 if product.get("annual_rate").is_some() => DepositEvent::RateChange(rng.between(1, 12)),
                _ => DepositEvent::ReversedPayment(if rng.one_in(2) { amount } else { -debit }),
            };
            balance += match event {
                DepositEvent::Credit(amount, _) => amount,
                DepositEvent::Debit(amount) => -amount,
                DepositEvent::ReversedPayment(_) | DepositEvent::RateChange(_) => 0,
            };
            events.push((day, event));
        }
        Self { product, has_linear_interest, starts_on, events }
    }

    fn day(&self, number: i64) -> Day {
        self.starts_on.plus_days(number).unwrap()
    }

    fn open(&self, behaviour: Behaviour) -> Bank {
        let ledger = u32::try_from(self.product["ledger"].as_u64().unwrap()).unwrap();
        let mut bank = Bank::new(self.starts_on, ledger, behaviour);
        bank.open(DEPOSITOR_ACCOUNT_ID, AccountFlags::NONE);
        bank.send(&self.product);
        bank.send(
            &json!({"op": "open_deposit", "account_id": DEPOSITOR_ACCOUNT_ID, "product_id": PRODUCT_ID,
            "effective_on": self.starts_on.to_string()}),
        );
        bank
    }

    fn run(&self, variant: RunVariant, behaviour: Behaviour) -> RunResult {
        let (mut bank, mut run) = (self.open(behaviour), RunResult::default());
        bank.closes_days_in_one_command = variant == RunVariant::SeveralDaysPerDayEnd;
        let mut record_day =
            |bank: &Bank| run.closing_balances.push((bank.today, bank.balance(DEPOSITOR_ACCOUNT_ID)));
        let booked_on = |(day, event): (i64, DepositEvent)| match event {
            DepositEvent::Credit(_, late_days) if variant == RunVariant::LateCredits => day + late_days,
            DepositEvent::Credit(..)
            | DepositEvent::Debit(_)
            | DepositEvent::ReversedPayment(_)
            | DepositEvent::RateChange(_) => day,
        };
        let mut events: Vec<(u128, (i64, DepositEvent))> = (1..).zip(self.events.iter().copied()).collect();
        events.sort_by_key(|(_, event)| booked_on(*event));
        for (id, (day, event)) in events {
            bank.advance_to(self.day(booked_on((day, event))), &mut record_day);
            self.post_deposit_event(&mut bank, (id, self.day(day)), event, variant);
            run.balance_snapshots.push(bank.balances());
        }
        bank.advance_to(self.day(EVENT_PERIOD_DAYS + CREDIT_DELAY_DAYS_MAX + 1), &mut record_day);
        run.balance_snapshots.push(bank.balances());
        bank.send(&json!({"op": "close_deposit", "account_id": DEPOSITOR_ACCOUNT_ID}));
        let at_closing = bank.balance(DEPOSITOR_ACCOUNT_ID);
        bank.closes_days_in_one_command = true;
        bank.advance_to(bank.today.plus_days(100).unwrap(), |_| ());
        let view = bank.book.deposit(AccountId::new(DEPOSITOR_ACCOUNT_ID)).unwrap();
        let accrued = [DepositRole::InterestPayable, DepositRole::InterestReceivable]
            .map(|role| bank.balance(deposit_control_account(PRODUCT_ID, role).get()));
        assert_eq!(
            (bank.balance(DEPOSITOR_ACCOUNT_ID), view.accrued, accrued),
            (at_closing, 0, [0, 0]),
            "D5: {self:?}"
        );
        run.balance_snapshots.push(bank.balances());
        run.interest_expense =
            -bank.balance(deposit_control_account(PRODUCT_ID, DepositRole::InterestExpense).get());
        run
    }

    fn post_deposit_event(
        &self,
        bank: &mut Bank,
        (id, value_on): (u128, Day),
        event: DepositEvent,
        variant: RunVariant,
    ) {
        match event {
            DepositEvent::Credit(amount, _) => {
                bank.transfer_from_cash(id, DEPOSITOR_ACCOUNT_ID, amount);
                if value_on < bank.today {
                    bank.send(
                        &json!({"op": "value_transfer", "account_id": DEPOSITOR_ACCOUNT_ID, "transfer_id": id,
                        "value_on": value_on.to_string()}),
                    );
                }
            }
            DepositEvent::Debit(amount) => {
                bank.transfer_from_cash(id, DEPOSITOR_ACCOUNT_ID, -amount);
            }
            DepositEvent::ReversedPayment(amount) if variant == RunVariant::WithReversedPayments => {
                let payment = bank.transfer_from_cash(id, DEPOSITOR_ACCOUNT_ID, amount);
                bank.reverse(&payment);
            }
            DepositEvent::ReversedPayment(_) => {}
            DepositEvent::RateChange(percent) => {
                let mut product = self.product.clone();
                product["annual_rate"] = json!(percent.to_string());
                bank.send(&product);
            }
        }
    }

    /// Returns the interest of a linear product: each month's positive closing balances earn the rate that
    /// was registered last by the end of that month, rounded half up.
    fn expected_interest(&self, closing_balances: &[(Day, i128)]) -> i128 {
        let mut months: BTreeMap<_, (Day, i128)> = BTreeMap::new();
        for (day, balance) in closing_balances {
            let (year, month, _) = day.ymd();
            let (last_day, sum) = months.entry((year, month)).or_insert((*day, 0));
            (*last_day, *sum) = (*day, *sum + balance.max(&0));
        }
        let rate_on = |on: Day| {
            let rate = |(day, event): &(i64, DepositEvent)| match event {
                DepositEvent::RateChange(percent) => (self.day(*day) <= on).then_some(*percent),
                DepositEvent::Credit(..) | DepositEvent::Debit(_) | DepositEvent::ReversedPayment(_) => None,
            };
            i128::from(self.events.iter().rev().find_map(rate).unwrap_or(6))
        };
        months.values().map(|(last_day, sum)| (sum * rate_on(*last_day) + 18_250) / 36_500).sum()
    }
}

#[derive(Default)]
struct RunResult {
    /// All balances after each event, before the closing, and 100 days after it.
    balance_snapshots: Vec<Balances>,
    /// The deposit's balance before each day-end.
    closing_balances: Vec<(Day, i128)>,
    /// The total interest expense.
    interest_expense: i128,
}

/// Describes the violation if late credits changed the interest by more than the rounding of the postings and
/// corrections.
fn backdated_interest_mismatch(
    sequence: &DepositScenario,
    timely: &RunResult,
    behaviour: Behaviour,
) -> Option<String> {
    let late = sequence.run(RunVariant::LateCredits, behaviour).interest_expense;
    // A documented limitation: the correction itself earns interest on overdrawn days, at up to 12 % a year.
    let overdrawn_days = timely.closing_balances.iter().filter(|(_, balance)| *balance < 0).count();
    let on_correction = timely.interest_expense * i128::try_from(overdrawn_days).unwrap() * 12 / 36_500;
    let tolerance = i128::try_from(sequence.events.len()).unwrap() + on_correction;
    ((late - timely.interest_expense).abs() > tolerance)
        .then(|| format!("{late} instead of {}", timely.interest_expense))
}

#[test]
fn deposits_follow_the_accounting_rules() {
    let mut failures = Vec::new();
    for seed in super::seeds() {
        let sequence = DepositScenario::random(seed);
        let plain = sequence.run(RunVariant::Plain, Behaviour::NEWEST);
        let mut fail = |message: String| failures.push(format!("seed {seed}: {message}\n{sequence:?}"));
        for (rule, variant) in
            [("D1", RunVariant::SeveralDaysPerDayEnd), ("D2", RunVariant::WithReversedPayments)]
        {
            let books = sequence.run(variant, Behaviour::NEWEST).balance_snapshots;
            if let Some((actual, expected)) =
                books.iter().zip(&plain.balance_snapshots).find(|(one, other)| one != other)
            {
                fail(format!("{rule}: {actual:?} instead of {expected:?}"));
            }
        }
        if sequence.has_linear_interest {
            if let Some(message) = backdated_interest_mismatch(&sequence, &plain, Behaviour::NEWEST) {
                fail(format!("D3: {message}"));
            }
            let expected = sequence.expected_interest(&plain.closing_balances);
            if plain.interest_expense != expected {
                fail(format!("D4: {} instead of {expected}", plain.interest_expense));
            }
        }
    }
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
}

/// Behaviour version 5 pays interest on a backdated credit for days on which the account was overdrawn.
#[test]
fn backdated_interest_check_detects_behaviour_version_5_defect() {
    let detects = |seed: u64| {
        let sequence = DepositScenario::random(seed);
        backdated_interest_mismatch(&sequence, &sequence.run(RunVariant::Plain, Behaviour::V5), Behaviour::V5)
            .is_some()
    };
    assert!((0..100).step_by(2).any(detects));
}
