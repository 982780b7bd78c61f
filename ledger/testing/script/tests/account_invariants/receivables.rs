//! The accounting rules for receivables:
//!
//! - R1: closing several days at once gives the same books as closing them one by one.
//! - R2: a reversed sale restores the holdings, the balances and the bank's income.
//! - R3: the parts add up to the unpaid amount, and the debtor pays nothing early and nothing twice.
//! - R4: the bank earns a discount evenly from the sale to the due date.
//! - R5: once the debtor has paid, each holder has received its part, and the bank's account is at zero.

use super::bank::{Balances, Bank, amount_as_i128};
use crate::loan_invariants::steps::Rng;
use fen_book::reversal::reversal_id;
use fen_book::{AccountFlags, Behaviour, TransferId};
use fen_terms::Day;
use serde_json::json;
use std::collections::BTreeMap;

/// The account through which the bank buys.
const DISCOUNTING_ACCOUNT_ID: u128 = 2;
const DEBTOR_ACCOUNT_ID: u128 = 3;
const SUPPLIER_ACCOUNT_IDS: [u128; 3] = [4, 5, 6];
const RECEIVABLE_IDS: [u128; 2] = [101, 102];
/// The amount of each receivable.
const RECEIVABLE_AMOUNT: i128 = 10_000_000;

/// The ways to run a sequence.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RunVariant {
    Plain,
    SeveralDaysPerDayEnd,
    WithReversedSales,
}

/// A bank with two receivables of one debtor, and what the manual expects of it.
struct ReceivablesFixture {
    bank: Bank,
    seed: u64,
    due_dates: [Day; 2],
    has_penalties: bool,
    /// The parts as they were assigned, by receivable and holder.
    expected_holdings: BTreeMap<(u128, u128), i128>,
    /// The prices that each firm received.
    proceeds_by_firm: BTreeMap<u128, i128>,
    /// The discount of each sale, with its date and the due date.
    discounts: Vec<(i128, Day, Day)>,
    /// The total paid into the debtor's account.
    debtor_funding_total: i128,
}

impl ReceivablesFixture {
    fn new(seed: u64, rng: &mut Rng) -> Self {
        let today = Day::parse("2026-01-01").unwrap().plus_days(rng.between(0, 364)).unwrap();
        let mut bank = Bank::new(today, 156, Behaviour::NEWEST);
        bank.open(DISCOUNTING_ACCOUNT_ID, AccountFlags::NONE);
        for id in [DEBTOR_ACCOUNT_ID].into_iter().chain(SUPPLIER_ACCOUNT_IDS) {
            bank.open(id, AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS);
        }
        let due_dates = [(); 2].map(|()| today.plus_days(rng.between(10, 70)).unwrap());
        let has_penalties = rng.one_in(2);
        for (id, due_on) in RECEIVABLE_IDS.into_iter().zip(due_dates) {
            bank.send(&json!({"op": "confirm_receivable", "id": id, "debtor_account_id": DEBTOR_ACCOUNT_ID,
                "supplier_account_id": SUPPLIER_ACCOUNT_IDS[0], "amount": RECEIVABLE_AMOUNT.to_string(), "due_on": due_on.to_string(),
                "penalty_rate": has_penalties.then_some("18")}));
        }
        let expected_holdings =
            RECEIVABLE_IDS.into_iter().map(|id| ((id, SUPPLIER_ACCOUNT_IDS[0]), RECEIVABLE_AMOUNT)).collect();
        let (proceeds_by_firm, discounts) = (BTreeMap::new(), Vec::new());
        Self {
            bank,
            seed,
            due_dates,
            has_penalties,
            expected_holdings,
            proceeds_by_firm,
            discounts,
            debtor_funding_total: 0,
        }
    }

    fn fund_debtor_account(&mut self, id: u128, amount: i128) {
        self.bank.transfer_from_cash(id, DEBTOR_ACCOUNT_ID, amount);
        self.debtor_funding_total += amount;
    }

    fn step(&mut self, id: u128, rng: &mut Rng, variant: RunVariant) {
        let (action, index) = (rng.between(0, 6), usize::from(rng.one_in(2)));
        let (receivable, due_on, today) = (RECEIVABLE_IDS[index], self.due_dates[index], self.bank.today);
        let holders: Vec<u128> =
            SUPPLIER_ACCOUNT_IDS.into_iter().filter(|firm| self.part(receivable, *firm) > 1_000).collect();
        if action == 0 || due_on <= today || holders.is_empty() {
            return self.fund_debtor_account(id, i128::from(rng.between(1, 6_000_000)));
        }
        let (from, firm) = (rng.choose(&holders), rng.choose(&SUPPLIER_ACCOUNT_IDS));
        let amount = self.part(receivable, from) * i128::from(rng.between(10, 100)) / 100;
        let price = amount - amount * i128::from(rng.between(1, 300)) / 10_000;
        let line = |id: u128, (from, to): (u128, u128), price: Option<i128>| {
            let mut line = json!({"op": "pass_receivable", "id": id.to_string(), "receivable_id": receivable,
                "from_account_id": from, "to_account_id": to, "amount": amount.to_string()});
            if let Some(price) = price {
                (line["op"], line["price"]) = (json!("sell_receivable"), json!(price.to_string()));
            }
            line
        };
        let to = match action {
            1 | 2 if firm != from => {
                self.bank.send(&line(id, (from, firm), None));
                firm
            }
            3 | 4 => {
                self.bank.send(&line(id, (from, DISCOUNTING_ACCOUNT_ID), Some(price)));
                *self.proceeds_by_firm.entry(from).or_default() += price;
                self.discounts.push((amount - price, today, due_on));
                DISCOUNTING_ACCOUNT_ID
            }
            _ => {
                if variant == RunVariant::WithReversedSales {
                    self.bank.send(&line(id, (from, DISCOUNTING_ACCOUNT_ID), Some(price)));
                    self.bank.send(&line(
                        reversal_id(TransferId::new(id)).get(),
                        (DISCOUNTING_ACCOUNT_ID, from),
                        Some(price),
                    ));
                }
                from
            }
        };
        *self.expected_holdings.entry((receivable, from)).or_default() -= amount;
        *self.expected_holdings.entry((receivable, to)).or_default() += amount;
    }

    fn part(&self, receivable: u128, holder: u128) -> i128 {
        self.expected_holdings.get(&(receivable, holder)).copied().unwrap_or(0)
    }

    /// Returns the balance of the accounts that the ledger opened itself, which is the bank's income.
    fn income(&self) -> i128 {
        self.bank.balances().range(SUPPLIER_ACCOUNT_IDS[2] + 1..).map(|(_, balance)| balance).sum()
    }

    fn check(&self) {
        let (seed, today) = (self.seed, self.bank.today);
        assert_eq!(self.bank.book.receivables().violated_invariants(), Vec::<String>::new(), "seed {seed}");
        let mut repaid = 0;
        for id in RECEIVABLE_IDS {
            let view = self.bank.book.receivable(id).unwrap();
            let mut held: BTreeMap<u128, i128> = BTreeMap::new();
            for holding in &view.holdings {
                *held.entry(holding.account_id.get()).or_default() += amount_as_i128(holding.amount);
            }
            assert_eq!(held.values().sum::<i128>(), amount_as_i128(view.outstanding), "R3, seed {seed}");
            let is_as_assigned = held.iter().all(|(holder, part)| *part == self.part(id, *holder));
            let is_unpaid = is_as_assigned && amount_as_i128(view.outstanding) == RECEIVABLE_AMOUNT;
            assert!(today > view.due_on || is_unpaid, "R3, seed {seed}: {view:?}");
            repaid += RECEIVABLE_AMOUNT - amount_as_i128(view.outstanding);
        }
        // Penalty interest is 18 % a year of 360 days, rounded for each payment.
        let late_days = self.due_dates.iter().map(|due_on| due_on.days_until(today).max(0)).max().unwrap();
        let penalties_max = if self.has_penalties { repaid * i128::from(late_days) / 2_000 + 50 } else { 0 };
        let penalties = self.debtor_funding_total - self.bank.balance(DEBTOR_ACCOUNT_ID) - repaid;
        assert!((0..=penalties_max).contains(&penalties), "R3, seed {seed}: {penalties} paid in excess");
        let earned = |(discount, sold_on, due_on): &(i128, Day, Day)| {
            discount * i128::from(sold_on.days_until(today.min(*due_on)))
                / i128::from(sold_on.days_until(*due_on))
        };
        let excess = self.income() - self.discounts.iter().map(earned).sum::<i128>();
        let rounding = i128::try_from(self.discounts.len()).unwrap();
        assert!((-rounding..=penalties + rounding).contains(&excess), "R4, seed {seed}: {excess} on {today}");
    }

    fn assert_holders_are_paid(&self) {
        let seed = self.seed;
        assert_eq!(self.bank.balance(DISCOUNTING_ACCOUNT_ID), 0, "R5, seed {seed}");
        for firm in SUPPLIER_ACCOUNT_IDS {
            let parts: i128 = RECEIVABLE_IDS.into_iter().map(|id| self.part(id, firm)).sum();
            let excess = self.bank.balance(firm) - parts - self.proceeds_by_firm.get(&firm).unwrap_or(&0);
            assert!(excess == 0 || (excess > 0 && self.has_penalties), "R5, seed {seed}: {excess}");
        }
    }
}

/// Runs a seed's steps and returns all balances after each one. Checks the holdings, the discount income and the
/// payouts (invariants R3 to R5).
fn run(seed: u64, variant: RunVariant) -> Vec<Balances> {
    let rng = &mut Rng(seed);
    let (mut trade, mut books) = (ReceivablesFixture::new(seed, rng), Vec::new());
    trade.bank.closes_days_in_one_command = variant == RunVariant::SeveralDaysPerDayEnd;
    for id in 1..=14 {
        trade.step(id, rng, variant);
        let until = trade.bank.today.plus_days(rng.choose(&[0, 1, 3, 8, 20])).unwrap();
        trade.bank.advance_to(until, |_| ());
        trade.check();
        books.push(trade.bank.balances());
    }
    trade.fund_debtor_account(15, 3 * RECEIVABLE_AMOUNT);
    let last_day = trade.due_dates.into_iter().fold(trade.bank.today, Day::max);
    trade.bank.advance_to(last_day.plus_days(1).unwrap(), |_| ());
    trade.check();
    trade.assert_holders_are_paid();
    books.push(trade.bank.balances());
    books
}

#[test]
fn receivables_follow_the_accounting_rules() {
    for seed in super::seeds() {
        let plain = run(seed, RunVariant::Plain);
        assert_eq!(run(seed, RunVariant::SeveralDaysPerDayEnd), plain, "R1, seed {seed}");
        for (step, (actual, expected)) in
            run(seed, RunVariant::WithReversedSales).iter().zip(&plain).enumerate()
        {
            // A returned part is a new part, so the odd minor units of a short payment may go to other holders.
            let difference =
                |id: &u128| (actual.get(id).unwrap_or(&0) - expected.get(id).unwrap_or(&0)).abs();
            let is_equal = actual.keys().chain(expected.keys()).all(|id| difference(id) <= 10);
            assert!(is_equal, "R2, seed {seed}, step {step}: {actual:?} instead of {expected:?}");
        }
    }
}
