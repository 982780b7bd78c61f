//! Posts the accrued but unpaid interest of deposits; see `deposit/accruals.rs`.

use crate::Book;
use crate::bank_ids::bank_generated_transfer_id;
use crate::context::CommandContext;
use crate::deposit::ACCRUED_CODE;
use crate::deposit::product::{DepositRole, deposit_control_account};
use crate::quantity::{Amount, Code, Timestamp};
use crate::status::CreateTransferStatus;
use crate::transfer::Transfer;
use fen_deposits::AccrualCalculator;
use fen_terms::Day;
use std::collections::BTreeSet;

impl Book {
    /// Removes a deposit from the accrual totals before its record changes. The next day-end adds it again.
    pub(super) fn remove_deposit_from_accruals(&mut self, index: u32) {
        let Some(through) = self
            .deposits
            .accruals
            .accrued_until
            .filter(|_| self.deposits.accruals.is_in_accrual_totals(index))
        else {
            return;
        };
        let before = through.plus_days(-1).unwrap_or(through);
        let key = self.deposits.accrual_key(index, before);
        let (own_terms, terms) =
            (self.deposits.terms_since_opening(index), self.deposits.terms_for_accrual_key(key));
        let balances = self.balances_earning_agreed_interest(index, through);
        let earned = AccrualCalculator { terms: &own_terms }.earned_by_account(
            &balances,
            self.deposits.accrues_from(index),
            through,
        );
        let closing = balances.last().map_or(0, |(_, balance)| *balance);
        let shares = AccrualCalculator { terms: &terms }.split_by_tier(closing, before);
        drop((own_terms, terms));
        let accruals = &mut self.deposits.accruals;
        if let Some(sums) = accruals.groups.get_mut(&key) {
            sums.accrued_interest.add(&earned, false);
            sums.balances_by_tier.add(&shares, false);
        }
        accruals.set_in_accrual_totals(index, false);
        accruals.enqueue(index);
    }

    /// Removes the deposits that another shard serves from the accrual totals. The next day-end reverses the
    /// interest that this shard has accrued for them.
    pub(crate) fn remove_unserved_deposits_from_accruals(&mut self) {
        for index in (0_u32..).take(self.deposits.records.len()) {
            if self.deposits.accruals.is_in_accrual_totals(index)
                && !self.serves_deposit_of(self.accounts.get_copy(self.deposits.record(index).account).id)
            {
                self.remove_deposit_from_accruals(index);
            }
        }
    }

    /// Advances the accrual totals to the start of a day.
    fn advance_deposit_accruals(&mut self, next_day: Day) {
        let today = next_day.plus_days(-1).unwrap_or(next_day);
        let through = self.deposits.accruals.accrued_until.unwrap_or(next_day);
        let before = through.plus_days(-1).unwrap_or(through);
        self.deposits.end_introductory_rates(today);
        let keys: Vec<_> = self.deposits.accruals.groups.keys().copied().collect();
        for key in keys {
            let has_same_tiers = AccrualCalculator { terms: &self.deposits.terms_for_accrual_key(key) }
                .has_same_tiers(before, today);
            if !has_same_tiers {
                self.deposits.requeue_accrual_group(key.0);
            }
        }
        let mut accruals = core::mem::take(&mut self.deposits.accruals);
        let (mut deposit_terms_cache, mut group_terms_cache) =
            (self.deposits.terms_cache(), self.deposits.terms_cache());
        for (key, sums) in &mut accruals.groups {
            let terms = self.deposits.terms_for_accrual_key(*key);
            sums.accrued_interest.add(
                &AccrualCalculator { terms: &terms }.earned(&sums.balances_by_tier, through, today),
                true,
            );
        }
        for index in core::mem::take(&mut accruals.changed_deposits) {
            if accruals.is_in_accrual_totals(index) {
                let key = self.deposits.accrual_key(index, today);
                let accruing = AccrualCalculator { terms: group_terms_cache.get(key) };
                let (closing, current) = self.previous_and_current_balance(index);
                let sums = accruals.groups.entry(key).or_default();
                sums.balances_by_tier.add(&accruing.split_by_tier(closing, before), false);
                sums.balances_by_tier.add(&accruing.split_by_tier(current, today), true);
            }
        }
        for (key, sums) in &mut accruals.groups {
            let terms = self.deposits.terms_for_accrual_key(*key);
            sums.accrued_interest.add(
                &AccrualCalculator { terms: &terms }.earned(
                    &sums.balances_by_tier,
                    through.max(today),
                    next_day,
                ),
                true,
            );
        }
        for index in core::mem::take(&mut accruals.deposits_to_add) {
            let owner = self.accounts.get(self.deposits.record(index).account).id;
            if accruals.is_in_accrual_totals(index)
                || !self.deposits.earns_interest_on(index, today)
                || !self.serves_deposit_of(owner)
            {
                continue;
            }
            let (key, balances) = (
                self.deposits.accrual_key(index, today),
                self.balances_earning_agreed_interest(index, next_day),
            );
            let own_terms = deposit_terms_cache.get((key.0, self.deposits.record(index).opened_on));
            let earned = AccrualCalculator { terms: own_terms }.earned_by_account(
                &balances,
                self.deposits.accrues_from(index),
                next_day,
            );
            let current = balances.last().map_or(0, |(_, balance)| *balance);
            accruals.add_deposit(
                index,
                key,
                &earned,
                &AccrualCalculator { terms: group_terms_cache.get(key) }.split_by_tier(current, today),
            );
            // These balances exclude amounts whose value date is the day that is starting. If the deposit has
            // changed for that day, mark it so that the next day-end updates its totals.
            if self.behaviour().accepts_future_value_dates()
                && self.deposits.record(index).balance_since >= next_day.number()
            {
                accruals.changed_deposits.push(index);
            }
        }
        drop((deposit_terms_cache, group_terms_cache));
        accruals.accrued_until = Some(next_day);
        self.deposits.accruals = accruals;
    }

    /// Posts the change, since the previous day, in the interest accrued but unpaid at the start of a day.
    /// Returns the number of transfers needed.
    pub(crate) fn accrue_deposits(
        &mut self,
        next_day: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> usize {
        if !self.deposits.has_deposits() {
            return 0;
        }
        if !self.deposits.value_date_movements.is_empty() {
            self.deposits
                .accruals
                .changed_deposits
                .clone()
                .into_iter()
                .for_each(|index| self.refresh_uncompounded_interest(index));
        }
        self.advance_deposit_accruals(next_day);
        let accruals = &self.deposits.accruals;
        let groups =
            accruals.groups.keys().map(|(group, _)| *group).chain(accruals.posted_by_group.keys().copied());
        let groups: BTreeSet<u32> = groups.collect();
        groups.into_iter().map(|group| self.post_group_accrual_change(group, timestamp, context)).sum()
    }

    /// Posts the change in one group's accrued interest.
    fn post_group_accrual_change(
        &mut self,
        group: u32,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> usize {
        let accruals = &self.deposits.accruals;
        let product = self.deposits.accrual_product(group);
        let earned: [i128; 2] = AccrualCalculator { terms: &product.terms }
            .in_minor_units(&accruals.unpaid_interest_of_group(group))
            .into();
        let mut posted: [i128; 2] = accruals.posted_by_group.get(&group).copied().unwrap_or_default().into();
        let sides = [
            (DepositRole::InterestExpense, DepositRole::InterestPayable),
            (DepositRole::InterestIncome, DepositRole::InterestReceivable),
        ];
        let (id, ledger) = (product.id, product.ledger);
        let (mut transfers, mut posted_sides) = (Vec::new(), Vec::new());
        for (side, (income_statement_role, balance_sheet_role)) in sides.into_iter().enumerate() {
            let delta = earned[side].saturating_sub(posted[side]);
            if delta == 0 {
                continue;
            }
            *timestamp = timestamp.plus(1);
            let (debit, credit) = if delta > 0 {
                (income_statement_role, balance_sheet_role)
            } else {
                (balance_sheet_role, income_statement_role)
            };
            posted_sides.push(side);
            transfers.push(Transfer {
                id: bank_generated_transfer_id(*timestamp),
                debit_account_id: deposit_control_account(id, debit),
                credit_account_id: deposit_control_account(id, credit),
                amount: Amount::new(delta.unsigned_abs()),
                user_data_128: id,
                ledger,
                code: Code::new(ACCRUED_CODE),
                ..Transfer::default()
            });
        }
        if transfers.is_empty() {
            return 0;
        }
        // If an account rejects the posting because it is closed or would overflow, the next day-end posts
        // the amount.
        for (side, outcome) in
            posted_sides.into_iter().zip(self.post_bank_transfers(&transfers, *timestamp, context))
        {
            if outcome.status == CreateTransferStatus::Created {
                posted[side] = earned[side];
            }
        }
        if posted == [0, 0] {
            self.deposits.accruals.posted_by_group.remove(&group);
        } else {
            self.deposits.accruals.posted_by_group.insert(group, posted.into());
        }
        transfers.len()
    }
}
