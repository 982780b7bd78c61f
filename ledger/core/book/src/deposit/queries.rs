//! Deposit queries, and the balances on which deposits earn interest.

use crate::Book;
use crate::deposit::product::{ChargedOverdraftDays, DepositProduct};
use crate::deposit::register::{Deposits, NO_PROCESSING_DAY, day_from_number, holder_balance};
use crate::deposit::view::DepositView;
use crate::quantity::{AccountId, BusinessDate, TransferId};
use fen_deposits::{Deposit, DepositTerms, PostingKind, RunningDeposit, Term};
use fen_terms::Day;
use std::collections::BTreeMap;

impl Book {
    /// Returns the current version of every deposit product, with its version number.
    pub fn deposit_products(&self) -> Vec<(u32, &DepositProduct)> {
        let versions = (0_u32..).take(self.deposits.version_count());
        let newest: BTreeMap<u128, u32> =
            versions.map(|index| (self.deposits.product_version_by_index(index).id, index)).collect();
        let numbered =
            |index: u32| (self.deposits.version_number(index), self.deposits.product_version_by_index(index));
        newest.into_values().map(numbered).collect()
    }

    /// Returns an account's current or most recent deposit.
    pub fn deposit(&self, account_id: AccountId) -> Option<DepositView> {
        let slot = self.accounts.slot_of(account_id)?;
        let index = self.deposits.index_of_account(slot)?;
        let record = self.deposits.record(index);
        let agreed_product = self.deposits.product_version_by_index(record.product_version_index);
        // Savings follow their product's newest version, so accrued interest is calculated as it will be
        // posted.
        let newest = self
            .deposits
            .current_product_version(agreed_product.id)
            .filter(|_| agreed_product.terms.term.is_none() && record.is_open());
        let (version, product) = newest.unwrap_or((record.product_version_index, agreed_product));
        let (opened_on, from, today) =
            (day_from_number(record.opened_on), day_from_number(record.period_start), self.loans.today());
        let balances = self.earning_balance_history(index);
        let earning = balances.last().map_or(0, |(_, balance)| *balance);
        let is_open = record.is_open();
        let matures_on = self.deposits.maturity_date(index);
        let accrued = match matures_on {
            _ if !is_open => 0,
            Some(matures_on) => self.unposted_term_interest(index, matures_on.min(today), today),
            None => self.interest_earned_between(index, from, today, &balances),
        };
        let next_processing_day = Some(record.next_processing_day).filter(|on| *on != NO_PROCESSING_DAY);
        let has_versions = matures_on.is_none() && self.deposits.version_number(version) > 1;
        let end = if is_open { today.max(from).plus_days(1) } else { Some(from) };
        Some(DepositView {
            account_id,
            product_id: product.id,
            product_version: self.deposits.version_number(version),
            opened_on,
            matures_on,
            closed_on: (!is_open).then_some(from),
            renews: record.renews_at_maturity(),
            earning: if is_open { earning } else { 0 },
            interest: record.interest_posted,
            tax: record.tax_withheld,
            accrued,
            dormant_since: self.deposits.dormant_since(index),
            sweep: self.deposits.sweeps.get(index).copied(),
            terms: product.terms.clone(),
            terms_since_opening: end
                .filter(|_| has_versions)
                .and_then(|end| self.terms_of_periods(index, opened_on, end)),
            ledger: product.ledger,
            value_dates: self.deposits.value_dates(index),
            next_posting_on: next_processing_day.and_then(|on| day_from_number(on).plus_days(-1)),
        })
    }

    /// Returns the interest that a term deposit would receive, beyond what is already posted, if it matured
    /// on a given day. Parts withdrawn early earn less.
    fn unposted_term_interest(&self, index: u32, matures_on: Day, today: Day) -> i128 {
        let history = self.term_deposit_history(index, today);
        let terms = DepositTerms { term: Some(Term::MaturesOn(matures_on)), ..history.terms.clone() };
        let lines = self.calculate_term_deposit_postings(&Deposit { terms, ..history }).unwrap_or_default();
        let lines =
            lines.iter().filter(|line| matches!(line.what, PostingKind::Interest | PostingKind::TakenBack));
        let earned = lines.fold(0_i128, |sum, line| sum.saturating_add(line.signed()));
        earned.saturating_sub(self.deposits.record(index).interest_posted)
    }

    /// Returns the interest that savings earned between two days, including completed periods that are not
    /// posted yet.
    fn interest_earned_between(&self, index: u32, from: Day, today: Day, balances: &[(Day, i128)]) -> i128 {
        let (mut from, mut earned) = (from, 0_i128);
        while from < today {
            let period = self.next_period_to_settle_at_close(index, from, today);
            let charged = &mut ChargedOverdraftDays::default();
            let due = self.interest_and_charges(index, &period, balances, charged).unwrap_or_default().0;
            earned = earned.saturating_add(due.total_interest());
            from = period.to;
        }
        earned
    }

    /// Returns the explicitly set value dates of transfers, for one account or for all.
    pub fn explicit_value_dates(&self, account_id: Option<AccountId>) -> BTreeMap<TransferId, BusinessDate> {
        let slot = account_id.and_then(|account_id| self.accounts.slot_of(account_id));
        if account_id.is_some() && slot.and_then(|slot| self.deposits.index_of_account(slot)).is_none() {
            return BTreeMap::new();
        }
        let is_selected = |index: u32| slot.is_none_or(|slot| self.deposits.record(index).account == slot);
        let explicit = self.deposits.all_value_dates().filter(|(index, ..)| is_selected(*index));
        explicit.map(|(_, transfer, on)| (transfer, BusinessDate::from(on))).collect()
    }

    /// Returns the deposit register.
    pub fn deposits(&self) -> &Deposits {
        &self.deposits
    }

    /// Returns a deposit's interest-earning balance before its last change, and now.
    pub(crate) fn previous_and_current_balance(&self, index: u32) -> (i128, i128) {
        let record = self.deposits.record(index);
        let current = holder_balance(self.accounts.get(record.account))
            .saturating_sub(self.deposits.non_earning_balance(index));
        (self.deposits.previous_earning_balance(index), current)
    }

    /// Returns the calculator for open savings under the current behaviour version.
    pub(crate) fn savings_calculator<'a>(
        &self,
        terms: &'a DepositTerms,
        opened_on: Day,
    ) -> RunningDeposit<'a> {
        let has_lowest_half_months = !self.behaviour().deducts_withdrawals_from_half_months();
        RunningDeposit { terms, opened_on, has_lowest_half_months }
    }

    /// Returns the interest-earning balance from each day on.
    pub(crate) fn earning_balance_history(&self, index: u32) -> Vec<(Day, i128)> {
        let current = holder_balance(self.accounts.get(self.deposits.record(index).account));
        self.deposits.earning_balances_by_day(index, current)
    }

    /// Returns the balances before a day that earn interest at the agreed terms. An early withdrawal from a
    /// term deposit is settled separately, so the rest is calculated as if that amount had never been
    /// deposited.
    pub(crate) fn balances_earning_agreed_interest(&self, index: u32, before: Day) -> Vec<(Day, i128)> {
        let mut balances = self.earning_balance_history(index);
        balances.truncate(balances.partition_point(|(on, _)| *on < before));
        let terms =
            &self.deposits.product_version_by_index(self.deposits.record(index).product_version_index).terms;
        if terms.term.is_some() && terms.early.is_some() {
            let (mut after, mut withdrawn) = (balances.last().map_or(0, |(_, balance)| *balance), 0_i128);
            for (_, balance) in balances.iter_mut().rev() {
                let original = *balance;
                withdrawn = withdrawn.saturating_add(original.saturating_sub(after).max(0));
                *balance = original.saturating_sub(withdrawn).max(0);
                after = original;
            }
        }
        balances
    }
}
