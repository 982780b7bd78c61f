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

const SAVER: u128 = 2;
const PRODUCT: u128 = 301;
/// The number of days on which events happen. The deposit is closed after the last late credit has arrived.
const EVENT_DAYS: i64 = 130;
const LATE_DAYS_MAX: i64 = 50;

#[derive(Clone, Copy, Debug)]
enum Event {
    /// A credit that some runs book this many days late.
    Credit(i128, i64),
    Debit(i128),
    /// A payment in either direction that is reversed on the same day.
    Mistake(i128),
    /// A new product version with this annual percentage rate.
    Rate(i64),
}

#[derive(Debug)]
struct Sequence {
    product: Value,
    /// Whether interest is proportional to a positive balance, so that the ledger can backdate a credit.
    is_linear: bool,
    starts_on: Day,
    /// The events, each with its number of days after the opening.
    events: Vec<(i64, Event)>,
}

/// The ways to run a sequence.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Variant {
    /// Every event on time and no mistakes, closing one day at a time.
    Plain,
    DaysAtOnce,
    WithMistakes,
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
    (product["op"], product["id"]) = (json!("put_deposit_product"), json!(PRODUCT.to_string()));
    product
}

impl Sequence {
    fn random(seed: u64) -> Self {
        let (rng, is_linear) = (&mut Rng(seed), seed.is_multiple_of(2));
        let product = random_product(rng, is_linear);
        let starts_on = Day::parse("2026-01-01").unwrap().plus_days(rng.between(0, 364)).unwrap();
        let (may_overdraw, mut balance) = (is_linear || product.get("overdraft").is_some(), 1_000_000);
        let mut days: Vec<i64> = (0..10).map(|_| rng.between(1, EVENT_DAYS)).collect();
        days.sort_unstable();
        let mut events = vec![(0, Event::Credit(balance, 0))];
        for day in days {
            let amount = i128::from(rng.between(1, 2_000_000));
            let debit = if may_overdraw { amount } else { (amount % (balance / 2)).max(1) };
            let event = match rng.between(0, 7) {
                0..=2 => Event::Credit(amount, rng.between(0, LATE_DAYS_MAX)),
                3 | 4 => Event::Debit(debit),
                5 if product.get("annual_rate").is_some() => Event::Rate(rng.between(1, 12)),
                _ => Event::Mistake(if rng.one_in(2) { amount } else { -debit }),
            };
            balance += match event {
                Event::Credit(amount, _) => amount,
                Event::Debit(amount) => -amount,
                Event::Mistake(_) | Event::Rate(_) => 0,
            };
            events.push((day, event));
        }
        Self { product, is_linear, starts_on, events }
    }

    fn day(&self, number: i64) -> Day {
        self.starts_on.plus_days(number).unwrap()
    }

    fn open(&self, behaviour: Behaviour) -> Bank {
        let ledger = u32::try_from(self.product["ledger"].as_u64().unwrap()).unwrap();
        let mut bank = Bank::new(self.starts_on, ledger, behaviour);
        bank.open(SAVER, AccountFlags::NONE);
        bank.send(&self.product);
        bank.send(&json!({"op": "open_deposit", "account_id": SAVER, "product_id": PRODUCT,
            "effective_on": self.starts_on.to_string()}));
        bank
    }

    fn run(&self, variant: Variant, behaviour: Behaviour) -> RunResult {
        let (mut bank, mut run) = (self.open(behaviour), RunResult::default());
        bank.closes_at_once = variant == Variant::DaysAtOnce;
        let mut record_day = |bank: &Bank| run.closing_balances.push((bank.today, bank.balance(SAVER)));
        let booked_on = |(day, event): (i64, Event)| match event {
            Event::Credit(_, late_days) if variant == Variant::LateCredits => day + late_days,
            Event::Credit(..) | Event::Debit(_) | Event::Mistake(_) | Event::Rate(_) => day,
        };
        let mut events: Vec<(u128, (i64, Event))> = (1..).zip(self.events.iter().copied()).collect();
        events.sort_by_key(|(_, event)| booked_on(*event));
        for (id, (day, event)) in events {
            bank.advance_to(self.day(booked_on((day, event))), &mut record_day);
            self.book_event(&mut bank, (id, self.day(day)), event, variant);
            run.books.push(bank.balances());
        }
        bank.advance_to(self.day(EVENT_DAYS + LATE_DAYS_MAX + 1), &mut record_day);
        run.books.push(bank.balances());
        bank.send(&json!({"op": "close_deposit", "account_id": SAVER}));
        let at_closing = bank.balance(SAVER);
        bank.closes_at_once = true;
        bank.advance_to(bank.today.plus_days(100).unwrap(), |_| ());
        let view = bank.book.deposit(AccountId::new(SAVER)).unwrap();
        let accrued = [DepositRole::InterestPayable, DepositRole::InterestReceivable]
            .map(|role| bank.balance(deposit_control_account(PRODUCT, role).get()));
        assert_eq!((bank.balance(SAVER), view.accrued, accrued), (at_closing, 0, [0, 0]), "D5: {self:?}");
        run.books.push(bank.balances());
        run.interest = -bank.balance(deposit_control_account(PRODUCT, DepositRole::InterestExpense).get());
        run
    }

    fn book_event(&self, bank: &mut Bank, (id, value_on): (u128, Day), event: Event, variant: Variant) {
        match event {
            Event::Credit(amount, _) => {
                bank.credit(id, SAVER, amount);
                if value_on < bank.today {
                    bank.send(&json!({"op": "value_transfer", "account_id": SAVER, "transfer_id": id,
                        "value_on": value_on.to_string()}));
                }
            }
            Event::Debit(amount) => {
                bank.credit(id, SAVER, -amount);
            }
            Event::Mistake(amount) if variant == Variant::WithMistakes => {
                let payment = bank.credit(id, SAVER, amount);
                bank.reverse(&payment);
            }
            Event::Mistake(_) => {}
            Event::Rate(percent) => {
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
            let rate = |(day, event): &(i64, Event)| match event {
                Event::Rate(percent) => (self.day(*day) <= on).then_some(*percent),
                Event::Credit(..) | Event::Debit(_) | Event::Mistake(_) => None,
            };
            i128::from(self.events.iter().rev().find_map(rate).unwrap_or(6))
        };
        months.values().map(|(last_day, sum)| (sum * rate_on(*last_day) + 18_250) / 36_500).sum()
    }
}

#[derive(Default)]
struct RunResult {
    /// All balances after each event, before the closing, and 100 days after it.
    books: Vec<Balances>,
    /// The deposit's balance before each day-end.
    closing_balances: Vec<(Day, i128)>,
    /// The total interest expense.
    interest: i128,
}

/// Describes the violation if late credits changed the interest by more than the rounding of the postings and
/// corrections.
fn violates_d3(sequence: &Sequence, timely: &RunResult, behaviour: Behaviour) -> Option<String> {
    let late = sequence.run(Variant::LateCredits, behaviour).interest;
    // A documented limitation: the correction itself earns interest on overdrawn days, at up to 12 % a year.
    let overdrawn_days = timely.closing_balances.iter().filter(|(_, balance)| *balance < 0).count();
    let on_correction = timely.interest * i128::try_from(overdrawn_days).unwrap() * 12 / 36_500;
    let tolerance = i128::try_from(sequence.events.len()).unwrap() + on_correction;
    ((late - timely.interest).abs() > tolerance).then(|| format!("{late} instead of {}", timely.interest))
}

#[test]
fn deposits_follow_the_accounting_rules() {
    let mut failures = Vec::new();
    for seed in super::seeds() {
        let sequence = Sequence::random(seed);
        let plain = sequence.run(Variant::Plain, Behaviour::NEWEST);
        let mut fail = |message: String| failures.push(format!("seed {seed}: {message}\n{sequence:?}"));
        for (rule, variant) in [("D1", Variant::DaysAtOnce), ("D2", Variant::WithMistakes)] {
            let books = sequence.run(variant, Behaviour::NEWEST).books;
            if let Some((actual, expected)) = books.iter().zip(&plain.books).find(|(one, other)| one != other)
            {
                fail(format!("{rule}: {actual:?} instead of {expected:?}"));
            }
        }
        if sequence.is_linear {
            if let Some(message) = violates_d3(&sequence, &plain, Behaviour::NEWEST) {
                fail(format!("D3: {message}"));
            }
            let expected = sequence.expected_interest(&plain.closing_balances);
            if plain.interest != expected {
                fail(format!("D4: {} instead of {expected}", plain.interest));
            }
        }
    }
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
}

/// Behaviour version 5 pays interest on a backdated credit for days on which the account was overdrawn.
#[test]
fn d3_detects_the_defect_of_behaviour_version_5() {
    let detects = |seed: u64| {
        let sequence = Sequence::random(seed);
        violates_d3(&sequence, &sequence.run(Variant::Plain, Behaviour::FIFTH), Behaviour::FIFTH).is_some()
    };
    assert!((0..100).step_by(2).any(detects));
}
