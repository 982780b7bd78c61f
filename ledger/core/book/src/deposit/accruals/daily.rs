//! This module assigns deposit accounts to accrual groups and finds the terms under which they accrue interest.

use super::{AccrualKey, STANDARD_RATES_KEY};
use crate::deposit::product::DepositProduct;
use crate::deposit::register::{Deposits, day_from_number};
use fen_deposits::{AccrualCalculator, DepositTerms};
use fen_terms::Day;
use std::borrow::Cow;

/// A single-entry cache of accrual terms. Terms with introductory rates are built per opening day, and
/// deposits opened on the same day are usually processed consecutively.
pub(crate) struct TermsCache<'a> {
    deposits: &'a Deposits,
    cached_terms: Option<(AccrualKey, Cow<'a, DepositTerms>)>,
}

impl TermsCache<'_> {
    /// A cached [`Deposits::terms_for_accrual_key`]. For a group and an opening day, these are the terms of a single
    /// deposit.
    pub(crate) fn get(&mut self, key: AccrualKey) -> &DepositTerms {
        let last = self.cached_terms.take().filter(|(cached_key, _)| *cached_key == key);
        &self.cached_terms.insert(last.unwrap_or_else(|| (key, self.deposits.terms_for_accrual_key(key)))).1
    }
}

impl Deposits {
    /// Returns the deposit's accrual group, identified by a product version index. All savings accounts of a
    /// product share one group, while term deposits are grouped by their own version.
    pub(crate) fn accrual_group_of(&self, index: u32) -> u32 {
        let version = self.record(index).product_version_index;
        let product = self.product_version_by_index(version);
        if product.terms.term.is_some() { version } else { self.first_savings_version(product.id) }
    }

    /// Returns the product version under which a group accrues.
    pub(crate) fn accrual_product(&self, group: u32) -> &DepositProduct {
        let product = self.product_version_by_index(group);
        if product.terms.term.is_some() {
            return product;
        }
        self.current_product_version(product.id).map_or(product, |(_, newest)| newest)
    }

    /// Returns the key of the totals that include a deposit at the end of a day.
    pub(crate) fn accrual_key(&self, index: u32, today: Day) -> AccrualKey {
        let (group, opened_on) = (self.accrual_group_of(index), self.record(index).opened_on);
        let has_introductory_rates =
            self.accrual_product(group).terms.is_in_introductory_period(day_from_number(opened_on), today);
        (group, if has_introductory_rates { opened_on } else { STANDARD_RATES_KEY })
    }

    /// Returns the terms under which the deposits with this key accrue.
    pub(crate) fn terms_for_accrual_key(&self, (group, opened_on): AccrualKey) -> Cow<'_, DepositTerms> {
        let terms = &self.accrual_product(group).terms;
        if opened_on == STANDARD_RATES_KEY {
            Cow::Borrowed(terms)
        } else {
            terms.with_dated_introductory_rates(day_from_number(opened_on))
        }
    }

    /// Returns a cache for looking up the terms of many deposits in sequence.
    pub(crate) fn terms_cache(&self) -> TermsCache<'_> {
        TermsCache { deposits: self, cached_terms: None }
    }

    /// Returns the terms under which one deposit has accrued since it was opened.
    pub(crate) fn terms_since_opening(&self, index: u32) -> Cow<'_, DepositTerms> {
        self.accrual_product(self.accrual_group_of(index))
            .terms
            .with_dated_introductory_rates(day_from_number(self.record(index).opened_on))
    }

    /// Requeues the deposits whose introductory period has ended by `today`.
    pub(crate) fn end_introductory_rates(&mut self, today: Day) {
        let is_expired = |(group, opened_on): &AccrualKey| {
            *opened_on != STANDARD_RATES_KEY
                && !self
                    .accrual_product(*group)
                    .terms
                    .is_in_introductory_period(day_from_number(*opened_on), today)
        };
        let expired: Vec<AccrualKey> =
            self.accruals.groups.keys().filter(|key| is_expired(key)).copied().collect();
        for key in expired {
            for index in self.accruals.groups.remove(&key).map_or_default(|totals| totals.deposit_indices) {
                let is_member =
                    self.accruals.is_in_accrual_totals(index) && self.record(index).opened_on == key.1;
                if is_member && self.accrual_group_of(index) == key.0 {
                    self.accruals.set_in_accrual_totals(index, false);
                    self.accruals.enqueue(index);
                }
            }
        }
    }

    /// Returns the first day whose interest has not been posted yet.
    pub(crate) fn accrues_from(&self, index: u32) -> Day {
        let record = self.record(index);
        let terms = &self.product_version_by_index(record.product_version_index).terms;
        let from = day_from_number(record.period_start);
        if terms.term.is_none() || record.period_start <= record.opened_on {
            return from;
        }
        AccrualCalculator { terms }.first_unposted_day(from.plus_days(-1).unwrap_or(from))
    }

    /// Returns whether a deposit earns interest on a day.
    pub(crate) fn earns_interest_on(&self, index: u32, today: Day) -> bool {
        self.record(index).is_open() && self.maturity_date(index).is_none_or(|matures_on| today < matures_on)
    }

    /// Requeues all deposits of a group.
    pub(crate) fn requeue_accrual_group(&mut self, group: u32) {
        let indices = (0..u32::try_from(self.records.len()).unwrap_or(u32::MAX))
            .filter(|index| self.accruals.is_in_accrual_totals(*index));
        let indices: Vec<u32> = indices.filter(|index| self.accrual_group_of(*index) == group).collect();
        for index in indices {
            self.accruals.set_in_accrual_totals(index, false);
            self.accruals.enqueue(index);
        }
        self.accruals.groups.retain(|(other, _), _| *other != group);
    }

    /// Requeues a product's savings accounts if a new version requires it. Called before that version takes
    /// effect.
    pub(crate) fn prepare_product_change(&mut self, product: &DepositProduct, today: Day) {
        let Some((_, current)) = self.current_product_version(product.id) else { return };
        if !(AccrualCalculator { terms: &current.terms }).is_unaffected_by(&product.terms, today) {
            let group = self.first_savings_version(product.id);
            self.requeue_accrual_group(group);
        }
    }
}
