//! Value dates: a transfer is booked on one date but earns or is charged interest from another.
//!
//! By default a transfer's value date is its booking date. It can be changed afterwards, for example for
//! funds that the bank credited late, a cheque that clears two days later, or an erroneous entry that was
//! reversed. This changes the deposit's balance on the days in between, and therefore its interest.
//!
//! A value date may also be in the future. Until then, credited funds are on the account but earn nothing,
//! and debited funds continue to earn.
//!
//! This module never changes the value date of a transfer posted by the ledger itself: the deposit's terms set that date.
//!
//! Day-end pays receivables and remainders after it posts interest, and the posted interest is final. Such a payment
//! on the last day of a period therefore counts from the next day. Across shards, its value date gives the same result.
//!
//! **Invariants.** Setting a value date is idempotent, and setting a different date replaces the earlier one. If
//! interest has already been posted for some of the affected days, the difference is posted immediately. The
//! difference depends on past balances that the book no longer holds, so the caller calculates it from the
//! account's history. If the caller supplies none, the book can calculate the difference only if one rate applies
//! to every balance. The interest on the moved amount is then independent of the rest of the balance, except on
//! overdrawn days, whose balances are retained. Term deposits retain all of their daily balances, so their
//! correction is exact under any terms and is included in the next posting.

use super::interest::DepositAmountsToPost;
use super::periods::day_before;
use crate::Book;
use crate::bank_ids::is_bank_generated_id;
use crate::context::CommandContext;
use crate::deposit::paid_interest::{NonEarningInterestState, ValueDateChange};
use crate::deposit::register::{day_from_number, holder_balance};
use crate::deposit::value_date::{Correction, ValueDateRequest};
use crate::loan::bank_days::explicit_value_date;
use crate::payment::clearing::{POSTING_STEPS, posting_step_ids};
use crate::payment::reversal::returned_payment;
use crate::quantity::{AccountId, Timestamp, TransferId};
use crate::status::agreement::AgreementStatus as Status;
use crate::transfer::{Transfer, TransferFlags, is_cross_shard_day_end_payment};
use fen_deposits::{
    BalanceRule, Compounding, Deposit, DepositStatus, DepositTerms, InterestPosting, Movement, PostingKind,
    RateChange, postings_withdrawing_interest_first,
};
use fen_terms::Day;

/// Returns whether the interest on an amount is independent of the rest of the balance.
fn has_linear_interest(terms: &DepositTerms) -> bool {
    let has_one_rate = terms.tiers.len() == 1 && terms.changes.iter().all(|change| change.tiers.len() == 1);
    has_one_rate
        && terms.balance == BalanceRule::EndOfDay
        && terms.introductory.is_none()
        && terms.minimum.is_none()
        && terms.whole_units.is_none()
        && terms.overdraft.is_none()
}

/// A change of value date: the transfer's effect on a deposit, its current value date and its new one.
struct ValueDateMove {
    deposit_index: u32,
    /// The key of the redated transfer: its id and `false`, or, for a reversal, the id of the reversed payment and `true`.
    payment_key: (u128, bool),
    amount: i128,
    old_value_date: Day,
    new_value_date: Day,
}

impl ValueDateMove {
    /// Returns the change in the end-of-day balance, and the date range to which it applies.
    fn balance_delta(&self) -> (i128, (Day, Day)) {
        let balance_delta = if self.new_value_date < self.old_value_date {
            self.amount
        } else {
            self.amount.saturating_neg()
        };
        (
            balance_delta,
            (self.new_value_date.min(self.old_value_date), self.new_value_date.max(self.old_value_date)),
        )
    }

    /// Returns the resulting change to the deposit's recorded daily balances.
    fn to_value_date_change(&self, paid: &NonEarningInterestState, today: Day) -> ValueDateChange {
        paid.value_date_change(
            self.payment_key,
            self.amount,
            (self.old_value_date, self.new_value_date),
            today,
        )
    }
}

impl Book {
    /// Returns the amount by which a posted transfer credited an account (negative for a debit), and its
    /// record on that account.
    fn posted_net_credit(
        &self,
        account_id: AccountId,
        transfer_id: TransferId,
        context: &CommandContext<'_>,
    ) -> Option<(i128, Transfer)> {
        // If payer and payee are on different shards, the record that changed this account's balance may be one of
        // the payment's steps, which have their own ids.
        let finds_steps = self.behaviour().value_dates_cross_shard_payments();
        let steps_max = if self.behaviour().value_dates_reservations_across_splits() {
            usize::MAX
        } else if finds_steps {
            POSTING_STEPS.len()
        } else {
            0
        };
        let voids = if finds_steps { TransferFlags::VOID_PENDING_TRANSFER } else { TransferFlags::NONE };
        let ids = core::iter::once(transfer_id).chain(posting_step_ids(transfer_id).take(steps_max));
        let mut transfer_record =
            ids.filter_map(|id| self.journal_tail.find(id).or_else(|| context.prefetch.find_record(id)));
        let transfer_record = transfer_record.find(|transfer_record| {
            let involves_account =
                [transfer_record.credit_account_id, transfer_record.debit_account_id].contains(&account_id);
            involves_account && !transfer_record.flags.intersects(TransferFlags::PENDING.with(voids))
        })?;
        let amount = i128::try_from(transfer_record.amount.get()).unwrap_or(i128::MAX);
        let amount =
            if transfer_record.credit_account_id == account_id { amount } else { amount.saturating_neg() };
        Some((amount, *transfer_record))
    }

    /// Sets the value date of a transfer on a deposit.
    pub(crate) fn set_transfer_value_date(
        &mut self,
        account_id: AccountId,
        ValueDateRequest { transfer_id, value_on, correction }: ValueDateRequest,
        before: Timestamp,
        context: &CommandContext<'_>,
    ) -> Status {
        let Some(slot) = self.accounts.slot_of(account_id) else { return Status::AccountNotFound };
        let open = self
            .deposits
            .index_of_account(slot)
            .filter(|deposit_index| self.deposits.record(*deposit_index).is_open());
        let Some(deposit_index) = open else { return Status::DepositNotFound };
        let movement_change = self.posted_net_credit(account_id, transfer_id, context);
        let Some((amount, transfer_record)) = movement_change else {
            return Status::TransferNotFound;
        };
        let transfer_id = transfer_record.id;
        let record = *self.deposits.record(deposit_index);
        let (opened_on, from) = (day_from_number(record.opened_on), day_from_number(record.period_start));
        let (today, accepts_future) = (self.loans.today(), self.behaviour().accepts_future_value_dates());
        if self.behaviour().validates_client_transfers() && is_bank_generated_id(transfer_id.get()) {
            return Status::TransferIsTheBanksOwn;
        }
        if value_on < opened_on || value_on > today && !accepts_future {
            return Status::DateOutOfRange;
        }
        if self.account_restrictions.periods_closed_through >= Some(value_on) {
            return Status::PeriodIsClosed;
        }
        let booked_on = self.loans.business_days.day_of(transfer_record.timestamp).day().unwrap_or(value_on);
        let current_value_on = self
            .deposits
            .specified_value_date(deposit_index, transfer_id)
            .unwrap_or(booked_on)
            .max(opened_on);
        let keeps_interest = correction.is_none()
            && is_cross_shard_day_end_payment(&transfer_record)
            && explicit_value_date(&transfer_record) == Some(value_on)
            && self.behaviour().values_day_end_payments_after_interest();
        let value_on = if keeps_interest {
            self.value_date_of_day_end_payment(deposit_index, value_on, current_value_on)
        } else {
            value_on
        };
        if current_value_on == value_on {
            return Status::Exists;
        }
        let returned = returned_payment(&transfer_record);
        let payment_key = (returned.unwrap_or(transfer_id).get(), returned.is_some());
        let movement_change = ValueDateMove {
            deposit_index,
            payment_key,
            amount,
            old_value_date: current_value_on,
            new_value_date: value_on,
        };
        let (due, posted) = match self.interest_correction(&movement_change, correction) {
            Ok(calculated) => calculated,
            Err(status) => return status,
        };
        self.remove_deposit_from_accruals(deposit_index);
        let mut timestamp = before;
        if !self.post_interest_due(deposit_index, due, &mut timestamp, context) {
            return Status::InterestRefused;
        }
        if self.deposits.product_version_by_index(record.product_version_index).terms.compounding
            != Compounding::None
        {
            // Interest that was overpaid or underpaid has itself earned interest since then.
            self.deposits.adjust_past_balances(deposit_index, (from, today), due.net_amount());
        } else if let Some(paid) = self.deposits.non_earning_interest_state(deposit_index) {
            // Recalculate the interest part of the balance from the amounts valued on each day.
            let delta = self.correct_paid_interest(
                deposit_index,
                &movement_change.to_value_date_change(&paid, today),
                &posted,
            );
            let end_dates = delta.iter().skip(1).map(|(on, _)| *on).chain([today]);
            for ((start, delta), end_dates) in delta.iter().zip(end_dates) {
                self.deposits.adjust_past_balances(deposit_index, (*start, end_dates), *delta);
            }
        } else {
            let record = self.deposits.record_mut(deposit_index);
            record.non_earning_interest = record.non_earning_interest.saturating_add(due.net_amount());
        }
        let (delta, days) = movement_change.balance_delta();
        self.deposits.adjust_past_balances(deposit_index, days, delta);
        self.deposits.sparse_details.past_overdrafts.adjust_past_balances(deposit_index, days, delta);
        self.deposits.set_value_date(deposit_index, transfer_id, value_on);
        if accepts_future {
            let future_value = (value_on > today).then_some((value_on, amount));
            self.deposits.sparse_details.set_future_value_date(
                deposit_index,
                transfer_id.get(),
                future_value,
            );
            self.refresh_uncompounded_interest(deposit_index);
        }
        Status::Created
    }

    /// Returns the value date of a cross-shard payment that day-end requested on `due_on`. This is the next day if
    /// day-end posts a savings period that ends on `due_on`, and `due_on` otherwise.
    fn value_date_of_day_end_payment(&self, deposit_index: u32, due_on: Day, current_value_on: Day) -> Day {
        let record = self.deposits.record(deposit_index);
        let terms = &self.deposits.product_version_by_index(record.product_version_index).terms;
        // A payment that arrives between two day-end chunks is booked on the last day of the posted period. The posted
        // interest does not include it, so moving it would post a correction for interest that was never paid.
        let follows_interest = if due_on.number() < record.period_start {
            current_value_on != due_on
        } else {
            self.loans.today() <= due_on
        };
        if terms.term.is_some() || !follows_interest {
            return due_on;
        }
        let end = self.savings_calculator(terms, day_from_number(record.opened_on)).end_after(due_on);
        end.filter(|end| end.booked_on == due_on).map_or(due_on, |end| end.to)
    }

    /// Calculates the correction to posted interest when a transfer's value date changes. Also returns the
    /// amounts net of tax, each with the date from which it counts.
    fn interest_correction(
        &self,
        movement_change: &ValueDateMove,
        specified: Option<Correction>,
    ) -> Result<(DepositAmountsToPost, Vec<(Day, i128)>), Status> {
        let record = self.deposits.record(movement_change.deposit_index);
        let (current, from) = (
            &self.deposits.product_version_by_index(record.product_version_index).terms,
            day_from_number(record.period_start),
        );
        let (_, (first, _)) = movement_change.balance_delta();
        if current.term.is_some() || first >= from {
            return Ok((DepositAmountsToPost::default(), Vec::new()));
        }
        let historical = self.terms_of_periods(movement_change.deposit_index, first, from);
        let terms = historical.as_ref().or(specified.and(Some(current))).ok_or(Status::InterestIsPosted)?;
        // A caller with the account's history can calculate the difference exactly.
        let specified = specified.filter(|_| {
            self.behaviour().applies_explicit_interest_corrections() || !has_linear_interest(terms)
        });
        let tracked = self
            .deposits
            .non_earning_interest_state(movement_change.deposit_index)
            .filter(|_| terms.overdraft.is_none());
        let overdrafts = &self.deposits.sparse_details.past_overdrafts;
        let lines = match (&tracked, specified) {
            (Some(paid), None) => self
                .correction_from_daily_history(terms, from, movement_change, paid)
                .map_err(Status::Terms)?,
            (Some(paid), Some(_)) => {
                self.correction_from_daily_history(terms, from, movement_change, paid).unwrap_or_default()
            }
            (None, None)
                if has_linear_interest(terms)
                    && !overdrafts.may_lack_overdraft_history(movement_change.deposit_index, first) =>
            {
                self.interest_on_redated_amount(terms, from, movement_change).map_err(Status::Terms)?
            }
            (None, None) => return Err(Status::InterestIsPosted),
            (None, Some(_)) => Vec::new(),
        };
        let mut posted: Vec<(Day, i128)> = lines.iter().map(|line| (line.on, line.signed())).collect();
        let Some(Correction { interest, tax }) = specified else {
            let sum = |kind| {
                let lines = lines.iter().filter(|line| line.what == kind);
                lines.fold(0_i128, |sum, line| sum.saturating_add(line.amount))
            };
            let (interest, tax) = (sum(PostingKind::Interest), sum(PostingKind::Tax).saturating_neg());
            return Ok((
                DepositAmountsToPost {
                    interest,
                    tax,
                    is_correction: true,
                    ..DepositAmountsToPost::default()
                },
                posted,
            ));
        };
        let due = DepositAmountsToPost {
            interest,
            tax: tax.saturating_neg(),
            is_correction: true,
            ..DepositAmountsToPost::default()
        };
        let calculated_net = posted.iter().fold(0_i128, |sum, (_, net)| sum.saturating_add(*net));
        // Attribute the rest of the specified correction to the last posting.
        let last =
            self.savings_calculator(terms, day_from_number(record.opened_on)).end_after(day_before(from));
        posted
            .push((last.map_or(from, |end| end.booked_on), due.net_amount().saturating_sub(calculated_net)));
        Ok((due, posted))
    }

    /// Returns terms that give each period from `first` until `end` the rates of its product version. Returns
    /// `None` if those versions differ in more than their rates.
    pub(crate) fn terms_of_periods(&self, index: u32, first: Day, end: Day) -> Option<DepositTerms> {
        let record = self.deposits.record(index);
        let current = &self.deposits.product_version_by_index(record.product_version_index).terms;
        let mut terms = current.clone();
        let (mut from, mut previous) = (first, None);
        while from < end && self.behaviour().backdates_at_rates_of_each_period() {
            let period =
                self.interest_period_from(index, from, Some(end)).filter(|period| period.to > from)?;
            let newest =
                if from.number() < record.period_start { record.product_version_index } else { u32::MAX };
            let version = period.product_version_index.min(newest);
            if previous == Some(version) {
                from = period.to;
                continue;
            }
            let DepositTerms { tiers, changes, .. } = &self.deposits.product_version_by_index(version).terms;
            let with_rates =
                DepositTerms { tiers: tiers.clone(), changes: changes.clone(), ..current.clone() };
            if with_rates != self.deposits.product_version_by_index(version).terms {
                return None;
            }
            if previous.is_none() {
                terms = with_rates;
            } else {
                let tiers =
                    changes.iter().rfind(|change| change.on <= from).map_or(tiers, |last| &last.tiers);
                terms.changes.retain(|change| change.on < from);
                terms.changes.push(RateChange { on: from, tiers: tiers.clone() });
                terms.changes.extend(changes.iter().filter(|change| change.on > from).cloned());
            }
            (from, previous) = (period.to, Some(version));
        }
        Some(terms)
    }

    /// Calculates the correction per posting for a deposit whose value dates are recorded: the interest with
    /// the transfer on its new date, minus the interest before.
    fn correction_from_daily_history(
        &self,
        terms: &DepositTerms,
        from: Day,
        movement_change: &ValueDateMove,
        paid: &NonEarningInterestState,
    ) -> Result<Vec<InterestPosting>, DepositStatus> {
        let balance = self.value_dated_balance(movement_change.deposit_index);
        let opened_on = day_from_number(self.deposits.record(movement_change.deposit_index).opened_on);
        let lines = |paid: &NonEarningInterestState| {
            let movements = paid.net_movements(balance).filter(|movement| movement.on < from).collect();
            // The ledger does not record which withdrawals from savings were made with notice.
            let terms = DepositTerms { early: None, ..terms.clone() };
            let deposit = Deposit { opened_on, through: from, closed_on: None, movements, terms };
            postings_withdrawing_interest_first(&deposit, &paid.reversals())
        };
        let (corrected, _) = paid.with_value_date_change(
            balance,
            &movement_change.to_value_date_change(paid, self.loans.today()),
            &[],
        );
        let (before, mut lines) = (lines(paid)?, lines(&corrected)?);
        lines.extend(before.into_iter().map(|line| {
            let amount = line.amount.saturating_neg();
            InterestPosting { amount, ..line }
        }));
        Ok(lines)
    }

    /// Activates future-dated transfers when their value date starts, after everything for the previous day
    /// has been posted.
    pub(crate) fn activate_future_dated_transfers(&mut self, start: Day) {
        while let Some((deposit_index, transfer)) =
            self.deposits.sparse_details.next_due_future_dated_transfer(start)
        {
            self.remove_deposit_from_accruals(deposit_index);
            let balance = holder_balance(self.accounts.get(self.deposits.record(deposit_index).account));
            self.deposits.record_closing_balance(deposit_index, balance, start);
            self.deposits.sparse_details.set_future_value_date(deposit_index, transfer, None);
        }
    }

    /// Calculates the interest on the moved amount for the affected days, up to the first day whose interest
    /// is not yet posted.
    fn interest_on_redated_amount(
        &self,
        terms: &DepositTerms,
        from: Day,
        movement_change: &ValueDateMove,
    ) -> Result<Vec<InterestPosting>, DepositStatus> {
        // Calculate it as a separate deposit and apply the sign at the end, since a single rate is symmetric.
        let (amount, (first, end)) = movement_change.balance_delta();
        let magnitude = amount.saturating_abs();
        let movement = |on, amount| Movement { on, amount, booked_on: None };
        let mut movements = vec![movement(first, magnitude)];
        if end < from {
            movements.push(movement(end, magnitude.saturating_neg()));
        }
        // The part of the amount that only changes an overdraft earns nothing.
        for range in self.deposits.sparse_details.past_overdrafts.ranges_of(movement_change.deposit_index) {
            let (range_from, range_to) = (range.from.max(first), range.to.min(end));
            let earning = range.balance.saturating_add(amount).max(0);
            let excluded = magnitude.saturating_sub(earning);
            if range_from < range_to {
                movements.push(movement(range_from, excluded.saturating_neg()));
                movements.extend((range_to < from).then(|| movement(range_to, excluded)));
            }
        }
        movements.sort_by_key(|movement| (movement.on, core::cmp::Reverse(movement.amount)));
        let deposit =
            Deposit { opened_on: first, through: from, closed_on: None, movements, terms: terms.clone() };
        let lines = self.calculate_term_deposit_postings(&deposit)?.into_iter().map(|line| {
            let amount = line.amount.saturating_mul(amount.signum());
            InterestPosting { amount, ..line }
        });
        Ok(lines.collect())
    }
}
