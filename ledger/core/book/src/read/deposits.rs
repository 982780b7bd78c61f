//! Deposits as people ask for them, and the balances that they earn on.

use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::deposit::product::{DepositProduct, OverdrawnDays};
use crate::deposit::register::{Deposits, NEVER, balance, day};
use crate::deposit::view::DepositView;
use crate::quantity::{AccountId, BusinessDate, TransferId};
use fen_deposits::{Deposit, DepositTerms, RunningDeposit, Term, What};
use fen_terms::Day;
use std::collections::BTreeMap;

impl Book {
    /// Every deposit product as it is in force, with the number of that version.
    pub fn deposit_products(&self) -> Vec<(u32, &DepositProduct)> {
        let versions = (0_u32..).take(self.deposits.version_count());
        let newest: BTreeMap<u128, u32> =
            versions.map(|place| (self.deposits.version(place).id, place)).collect();
        let told = |place: u32| (self.deposits.version_number(place), self.deposits.version(place));
        newest.into_values().map(told).collect()
    }

    /// The deposit that an account is, or was last.
    pub fn deposit(&self, account_id: AccountId) -> Option<DepositView> {
        let slot = self.accounts.slot_of(account_id)?;
        let at = self.deposits.of_account(slot)?;
        let record = self.deposits.record(at);
        let agreed = self.deposits.version(record.version);
        // Savings follow their product, so what was earned is reckoned as it will be posted.
        let newest =
            self.deposits.product(agreed.id).filter(|_| agreed.terms.term.is_none() && record.is_open());
        let (version, product) = newest.unwrap_or((record.version, agreed));
        let (opened_on, from, today) = (day(record.opened_on), day(record.from), self.loans.today());
        let balances = self.deposit_balances(at);
        let earning = balances.last().map_or(0, |(_, balance)| *balance);
        let is_open = record.is_open();
        let matures_on = self.deposits.matures_on(at);
        let accrued = match matures_on {
            _ if !is_open => 0,
            Some(matures_on) => self.earned_by_term(at, matures_on.min(today), today),
            None => self.earned_since(at, from, today, &balances),
        };
        let wakes_on = Some(record.wakes_on).filter(|on| *on != NEVER);
        Some(DepositView {
            account_id,
            product_id: product.id,
            product_version: self.deposits.version_number(version),
            opened_on,
            matures_on,
            closed_on: (!is_open).then_some(from),
            renews: record.renews(),
            earning: if is_open { earning } else { 0 },
            interest: record.interest,
            tax: record.tax,
            accrued,
            dormant_since: self.deposits.dormant_since(at),
            sweep: self.deposits.sweeps.get(at).copied(),
            terms: product.terms.clone(),
            ledger: product.ledger,
            value_dates: self.deposits.value_dates(at),
            next_posting_on: wakes_on.and_then(|on| day(on).plus_days(-1)),
        })
    }

    /// What a term deposit would be paid beside what it was, if it matured on a day: parts that were taken out early earned less.
    fn earned_by_term(&self, at: u32, matures_on: Day, today: Day) -> i128 {
        let life = self.term_life(at, today);
        let terms = DepositTerms { term: Some(Term::MaturesOn(matures_on)), ..life.terms.clone() };
        let lines = self.term_interest(&Deposit { terms, ..life }).unwrap_or_default();
        let lines = lines.iter().filter(|line| matches!(line.what, What::Interest | What::TakenBack));
        let earned = lines.fold(0_i128, |sum, line| sum.saturating_add(line.signed()));
        earned.saturating_sub(self.deposits.record(at).interest)
    }

    /// What savings earned from a day to another, periods that are over and not posted among it.
    fn earned_since(&self, at: u32, from: Day, today: Day, balances: &[(Day, i128)]) -> i128 {
        let (mut from, mut earned) = (from, 0_i128);
        while from < today {
            let period = self.last_period(at, from, today);
            let charged = &mut OverdrawnDays::default();
            let due = self.borne(at, &period, balances, charged).unwrap_or_default().0;
            earned = earned.saturating_add(due.all_interest());
            from = period.to;
        }
        earned
    }

    /// From which days transfers count, where that was said: of one account, or of all.
    pub fn said_value_dates(&self, account_id: Option<AccountId>) -> BTreeMap<TransferId, BusinessDate> {
        let slot = account_id.and_then(|account_id| self.accounts.slot_of(account_id));
        if account_id.is_some() && slot.and_then(|slot| self.deposits.of_account(slot)).is_none() {
            return BTreeMap::new();
        }
        let is_its = |at: u32| slot.is_none_or(|slot| self.deposits.record(at).account == slot);
        let said = self.deposits.all_value_dates().filter(|(at, ..)| is_its(*at));
        said.map(|(_, transfer, on)| (transfer, BusinessDate::new(on.number()))).collect()
    }

    /// The deposits that accounts are.
    pub fn deposits(&self) -> &Deposits {
        &self.deposits
    }

    /// What earned before a deposit's balance last changed, and what earns now.
    pub(crate) fn last_balances(&self, at: u32) -> (i128, i128) {
        let record = self.deposits.record(at);
        let present =
            balance(self.accounts.get(record.account)).saturating_sub(self.deposits.not_earning(at));
        (self.deposits.last_closing(at), present)
    }

    /// Savings that go on, by the rules in force.
    pub(crate) fn running<'a>(&self, terms: &'a DepositTerms, opened_on: Day) -> RunningDeposit<'a> {
        RunningDeposit { terms, opened_on, has_lowest_half_months: self.behaviour() < Behaviour::FOURTH }
    }

    /// What earned from each day on.
    pub(crate) fn deposit_balances(&self, at: u32) -> Vec<(Day, i128)> {
        let present = balance(self.accounts.get(self.deposits.record(at).account));
        self.deposits.balances(at, present)
    }

    /// The balances before a day that bear what the terms agree on. What was taken out of a term deposit early is settled by itself: the
    /// rest is as if it had never been there.
    pub(crate) fn accruing_balances(&self, at: u32, before: Day) -> Vec<(Day, i128)> {
        let mut balances = self.deposit_balances(at);
        balances.truncate(balances.partition_point(|(on, _)| *on < before));
        let terms = &self.deposits.version(self.deposits.record(at).version).terms;
        if terms.term.is_some() && terms.early.is_some() {
            let (mut after, mut taken_out) = (balances.last().map_or(0, |(_, balance)| *balance), 0_i128);
            for (_, balance) in balances.iter_mut().rev() {
                let stood = *balance;
                taken_out = taken_out.saturating_add(stood.saturating_sub(after).max(0));
                *balance = stood.saturating_sub(taken_out).max(0);
                after = stood;
            }
        }
        balances
    }
}
