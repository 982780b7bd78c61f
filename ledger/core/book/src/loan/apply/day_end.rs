//! Day-end processing: collects and bills amounts that fall due, ages arrears, and advances the business
//! date.
//!
//! Only loans with a change on that day are touched, and the calendar finds them. Interest on the others is
//! posted from per-product totals (`unbilled`). Loans are processed in chunks, with customer events running
//! in between. The result does not depend on the chunk size.
//!
//! **Invariant.** The business date reaches a day only after all work that starts that day is done, because callers take
//! the date as proof that the previous day is closed. A step may therefore advance it only to the day being closed.

use super::accrued_interest_change;
use super::posting::{LoanChangeToPost, SharedTransferFields, TimestampPlacement};
use super::precalculation::{LOANS_PER_BATCH, PrecalculatedLoan, PrecalculationInputs};
use crate::bank_ids::{Originator, bank_generated_transfer_id};
use crate::context::CommandContext;
use crate::day_end_task::DayEndTask;
use crate::loan::day_end::{
    CHUNK_LOANS, DAYS_PER_DAY_END_MAX, DayEndReply, PRODUCT_ACCRUALS_PER_WORK_UNIT, TIMESTAMPS_PER_CHUNK,
};
use crate::loan::loans::{EVENTS_ARE_VALID, ProductVersions};
use crate::loan::order::{LoanAction, LoanOperation};
use crate::loan::register::LoanSlot;
use crate::loan::timestamps::TIMESTAMPS_PER_EVENT;
use crate::outcome::TimestampedStatus;
use crate::quantity::{AccountId, BusinessDate, Timestamp};
use crate::{Book, LoanNumber, ProductNumber};
use fen_loans::codes::DAY_END_CODE;
use fen_loans::compact::CompactLoanChange;
use fen_loans::control::Position;
use fen_loans::money::Money;
use fen_loans::status::LoanStatus;
use fen_terms::Day;
use std::collections::BTreeMap;

impl Book {
    /// Runs one chunk of day-end up to and including `through`. When it completes, the business date is the
    /// following day.
    pub(crate) fn apply_day_end_chunk(
        &mut self,
        through: BusinessDate,
        loans_max: u32,
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> DayEndReply {
        let reply = |book: &Self, status, is_done, loans| DayEndReply {
            outcome: TimestampedStatus { timestamp: last, status },
            is_done,
            business_date: book.loans.business_date().unwrap_or_default(),
            loans,
        };
        let Some(target) = through.day().and_then(|day| day.plus_days(1)) else {
            return reply(self, LoanStatus::DateOutOfRange, true, 0);
        };
        // Recording a month-end has a separate budget, so that `loans_max` does not affect where the recording pauses.
        let (was_recording, mut month_end_budget) =
            (self.collections.day_after_pending_month_end().is_some(), CHUNK_LOANS);
        if !self.resume_month_end(&mut month_end_budget) {
            return reply(self, LoanStatus::Created, false, 0);
        }
        if self.loans.business_date.is_some_and(|today| target <= today) {
            let status = if was_recording { LoanStatus::Created } else { LoanStatus::DayAlreadyClosed };
            return reply(self, status, true, 0);
        }
        let skips_too_far = |today: Day| i64::from(today.days_until(target)) > DAYS_PER_DAY_END_MAX;
        if self.loans.business_date.is_some_and(skips_too_far) {
            return reply(self, LoanStatus::DayMustFollowBusinessDate, true, 0);
        }
        if self.has_standing_instructions_due(through) {
            return reply(self, LoanStatus::StandingInstructionsDue, true, 0);
        }
        let budget = u64::try_from(TIMESTAMPS_PER_CHUNK).unwrap_or(u64::MAX);
        let mut timestamp = last.minus(budget);
        let mut loans = 0_u32;
        let requested = usize::try_from(loans_max).unwrap_or(usize::MAX);
        let mut budget = if requested == 0 { CHUNK_LOANS } else { requested.min(CHUNK_LOANS) };
        while let Some(day) = self.next_business_date_to_process().filter(|day| *day <= target) {
            let previous_day = day.plus_days(-1).unwrap_or(day);
            if !self.run_collections_day_end(previous_day, timestamp, &mut month_end_budget) || budget == 0 {
                assert!(timestamp <= last, "a chunk stays within its timestamp range");
                return reply(self, LoanStatus::Created, false, loans);
            }
            self.skip_idle_days_before(day, timestamp);
            let touched = self.run_day_end_for_loans(day, budget, &mut timestamp, context);
            loans = loans.saturating_add(u32::try_from(touched).unwrap_or(u32::MAX));
            budget = budget.saturating_sub(touched);
            if self.loans.earliest_processing_day().is_some_and(|next| next <= day) {
                continue;
            }
            budget = budget.saturating_sub(self.run_deposit_day_end(day, budget, &mut timestamp, context));
            budget = budget.saturating_sub(self.transfer_expired_rule_balances(
                day,
                budget,
                &mut timestamp,
                context,
            ));
            budget =
                budget.saturating_sub(self.collect_receivables(day, budget, &mut timestamp, last, context));
            budget = budget.saturating_sub(self.run_microfinance_day_end(day, budget, &mut timestamp));
            // The unpaid part of a receivable may have become a new loan.
            let next_wakes = [
                self.loans.earliest_processing_day(),
                self.deposits.earliest_processing_day(),
                self.account_restrictions.earliest_rule_remainder_date(),
                self.receivables.earliest_claim_payment_date(),
                self.microfinance.first_day_end_work_date(),
            ];
            self.current_day_end_task = None;
            if next_wakes.into_iter().flatten().all(|next| next > day) {
                budget = budget.saturating_sub(self.post_accrued_loan_interest(day, &mut timestamp, context));
                self.activate_future_dated_transfers(day);
                let accrued = self.accrue_deposits(day, &mut timestamp, context);
                budget = budget.saturating_sub(accrued / PRODUCT_ACCRUALS_PER_WORK_UNIT);
                budget = budget.saturating_sub(self.accrue_purchased_receivable_discounts(
                    day,
                    &mut timestamp,
                    last,
                    context,
                ));
                self.loans.business_date = Some(day.max(self.loans.today()));
                self.begin_business_date(day, timestamp);
            }
        }
        assert!(timestamp <= last, "a chunk stays within its timestamp range");
        if !self.run_collections_day_end(target, timestamp, &mut month_end_budget) {
            return reply(self, LoanStatus::Created, false, loans);
        }
        self.loans.business_date = Some(target);
        // If this day-end opens the bank's first business day, that day starts at midnight, as it does for a first loan.
        let starts_at_midnight = self.behaviour().starts_first_day_at_midnight();
        let before = if starts_at_midnight {
            self.loans.business_days.last_timestamp_before_day(target, last)
        } else {
            last
        };
        self.begin_business_date(target, before);
        reply(self, LoanStatus::Created, true, loans)
    }

    /// Skips idle days by advancing the business date to the day before `day`. The postings that start `day`
    /// are then booked on that earlier date, as if each day were closed separately.
    fn skip_idle_days_before(&mut self, day: Day, timestamp: Timestamp) {
        let is_skipped =
            |previous_day: &Day| self.loans.business_date.is_some_and(|today| today < *previous_day);
        if let Some(previous_day) = day.plus_days(-1).filter(is_skipped)
            && self.behaviour().books_changes_on_skipped_days()
        {
            self.loans.business_date = Some(previous_day);
            self.begin_business_date(previous_day, timestamp);
        }
    }

    /// Returns the next day to start: tomorrow if interest is accruing, otherwise the first day on which a
    /// loan changes.
    fn next_business_date_to_process(&mut self) -> Option<Day> {
        let scheduled_days = self
            .loans
            .earliest_processing_day()
            .into_iter()
            .chain(self.deposits.earliest_processing_day())
            .chain(self.account_restrictions.earliest_rule_remainder_date())
            .chain(self.receivables.earliest_claim_payment_date())
            .chain(self.microfinance.first_day_end_work_date())
            .min();
        let is_accruing = self.deposits.has_deposits()
            || self.receivables.has_discounts()
            || self.loans.products.values().any(|versions| !versions.unbilled_interest.is_idle());
        let tomorrow = self.loans.business_date.filter(|_| is_accruing).and_then(|today| today.plus_days(1));
        scheduled_days.into_iter().chain(tomorrow).min()
    }

    /// Posts the unbilled loan interest accrued since the last posting, up to the start of a day, in one
    /// transfer per product. Returns the chunk budget consumed.
    fn post_accrued_loan_interest(
        &mut self,
        day: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> usize {
        let earned = |versions: &ProductVersions| {
            versions.unbilled_interest.accrued_as_of(day) - versions.unbilled_interest.posted
        };
        let changes: Vec<(ProductNumber, Money)> = (self.loans.products.iter())
            .map(|(id, versions)| (*id, earned(versions)))
            .filter(|(_, change)| !change.is_zero())
            .collect();
        let closed = day.plus_days(-1).unwrap_or(day);
        for (product, accrual) in &changes {
            let change = accrued_interest_change(*accrual);
            self.post_aggregate_product_change(*product, &change, closed, timestamp, context);
            let versions =
                self.loans.products.get_mut(product).expect("an accruing product is in the catalog");
            versions.posted_position.add(&change);
            versions.unbilled_interest.posted += *accrual;
        }
        1_usize.saturating_add(changes.len() / PRODUCT_ACCRUALS_PER_WORK_UNIT)
    }

    /// Posts the aggregate change for all loans of a product.
    fn post_aggregate_product_change(
        &mut self,
        product_id: ProductNumber,
        control_account_change: &Position,
        day: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) {
        let marks = SharedTransferFields {
            first_id: None,
            counted_spending: 0,
            loan_id: LoanNumber::ZERO,
            code: DAY_END_CODE,
            day: day.number(),
        };
        let posting = LoanChangeToPost {
            product_id,
            control_account_change,
            external_account_change: None,
            extra_final_leg: None,
            shared_fields: &marks,
        };
        let posted = self.post_loan_change(&posting, TimestampPlacement::StartingAfter(*timestamp), context);
        *timestamp =
            posted.expect("this posting cannot fail: clients cannot use control accounts or reserved ids");
    }

    /// Rolls at most `budget` loans forward to `day`. Collects what was due the day before, then bills and
    /// ages.
    fn run_day_end_for_loans(
        &mut self,
        day: Day,
        budget: usize,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) -> usize {
        let slots = self.loans.take_loans_due_for_day_end(day, budget);
        let mut changes: BTreeMap<ProductNumber, Position> = BTreeMap::new();
        let inputs = PrecalculationInputs::for_loans(&self.loans, &slots, day);
        PrecalculationInputs::run_with_background_calculation(inputs.as_ref(), |batches| {
            for batch_slots in slots.chunks(LOANS_PER_BATCH) {
                let batch = batches.next_batch();
                for (index, slot) in batch_slots.iter().enumerate() {
                    self.prefetch_for_day_end(batch_slots, &batch, index);
                    let precalculated = batch.get(index).and_then(Option::as_ref);
                    self.run_day_end_for_loan(*slot, precalculated, day, (timestamp, context), &mut changes);
                }
            }
        });
        (self.current_day_end_task, self.loans.register.current_day_end_slot) = (None, None);
        for (product, change) in changes {
            self.post_aggregate_product_change(product, &change, day, timestamp, context);
        }
        slots.len()
    }

    /// Runs one loan's day-end steps: repricing, collection, write-off, and rolling forward to `day`. Adds the
    /// change in position from the last step to its product's entry in `changes`.
    fn run_day_end_for_loan(
        &mut self,
        slot: LoanSlot,
        precalculated: Option<&PrecalculatedLoan>,
        day: Day,
        (timestamp, context): (&mut Timestamp, &CommandContext<'_>),
        changes: &mut BTreeMap<ProductNumber, Position>,
    ) {
        self.current_day_end_task = Some(DayEndTask::Loan(slot));
        self.loans.register.current_day_end_slot = Some(slot);
        #[cfg(feature = "fault-injection")]
        crate::fault_injection::fail_loan_if_injected(self.loans.register.record(slot).id.get());
        if self.reprice_or_requeue(slot, day, timestamp, context) {
            return;
        }
        self.collect_due_from_borrower(slot, precalculated, day, timestamp, context);
        self.record_missed_instalment(slot, day, *timestamp);
        self.write_off_by_rule(slot, day, timestamp, context);
        let total = changes.entry(self.loans.register.agreement(slot).product_id).or_default();
        self.advance_loan_to_day(slot, precalculated, day, total);
        self.schedule_provision_relief(self.loans.register.record(slot).id, day);
    }

    /// Rolls one loan forward to a day and adds the change in its position to `total`.
    fn advance_loan_to_day(
        &mut self,
        slot: LoanSlot,
        precalculated: Option<&PrecalculatedLoan>,
        day: Day,
        total: &mut Position,
    ) {
        let Self { loans, accounts, .. } = self;
        // The compact state cannot change its provision rates, so such a loan is folded once.
        let new_rates = loans.new_provision_rates(slot);
        let compact_loan = || loans.register.compact_loan(slot).filter(|_| new_rates.is_none());
        let calculate = || compact_loan().map(|mut loan| loan.roll_forward(day));
        let known = (precalculated.filter(|_| new_rates.is_none()))
            .and_then(|known| known.next_day_change_if_valid(loans.register.record(slot).compact_state()));
        debug_assert!(known.is_none() || known == calculate().as_ref(), "a precalculated roll is exact");
        let calculated = if known.is_none() { calculate() } else { None };
        if let Some(CompactLoanChange {
            control_account_change,
            new_state,
            next_processing_day,
            unbilled_before_and_after,
        }) = known.or(calculated.as_ref())
        {
            let control_account_change = &control_account_change.to_position();
            loans.store_compact_state(
                slot,
                (new_state, *next_processing_day),
                control_account_change,
                (&unbilled_before_and_after.0, &unbilled_before_and_after.1),
                accounts,
            );
            return total.add(control_account_change);
        }
        let mut loan = loans.loan_at(slot, accounts);
        if let Some(rates) = new_rates {
            loan.provision_rates = rates;
            loans.register.set_provision_rates(slot, rates);
        }
        let projection = loans.evaluate_loan(&loan, &loan.events, day).expect(EVENTS_ARE_VALID);
        total.add(&projection.position.since(&loan.posted_position));
        loans.store_evaluation(slot, loan, &projection, day, accounts);
    }

    /// Collects the amount due up to the previous day from the borrower's account. If funds are insufficient,
    /// collects what is available, provided that the product allows partial collection.
    fn collect_due_from_borrower(
        &mut self,
        slot: LoanSlot,
        precalculated: Option<&PrecalculatedLoan>,
        day: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) {
        let agreement = self.loans.register.agreement(slot);
        let product = self.loans.product_at_version(agreement.product_id, agreement.product_version);
        if !product.collects {
            return;
        }
        let in_full = product.collects_in_full;
        let Some(yesterday) = day.plus_days(-1) else { return };
        let state = self.loans.register.record(slot).compact_state();
        let known = precalculated.and_then(|known| known.amount_due_if_unchanged(state, self.loans.today()));
        debug_assert!(
            known.is_none_or(|due| due == self.unpaid_amount_due_through(slot, yesterday)),
            "the amount is exact"
        );
        if known.is_some_and(Money::is_zero) {
            return;
        }
        let available = self.spendable_amount(self.loans.register.account_slot(slot));
        if !available.is_positive() {
            return;
        }
        let due = known.unwrap_or_else(|| self.unpaid_amount_due_through(slot, yesterday));
        let amount = due.min(available);
        if !amount.is_positive() || (in_full && amount < due) {
            return;
        }
        // The event's id is derived from the first of its reserved timestamps. Its transfers use the last ones.
        let id = bank_generated_transfer_id(timestamp.plus(1)).get();
        *timestamp = timestamp.plus(TIMESTAMPS_PER_EVENT);
        let mut operation = LoanOperation {
            id,
            loan_id: self.loans.register.record(slot).id,
            effective_on: BusinessDate::from(yesterday),
            act: LoanAction::Repay {
                account_id: AccountId::ZERO,
                amount: amount.to_amount(),
                in_advance: None,
            },
        };
        // The business date is the last day rolled, so advance it before collecting for a later day.
        self.loans.business_date = Some(yesterday.max(self.loans.today()));
        self.prefetch_next_auto_debit_ids(*timestamp);
        let collection = precalculated.and_then(|known| Some((slot, known.auto_debit_repayment.as_ref()?)));
        self.apply_precalculated_operation(&mut operation, Originator::Bank, *timestamp, context, collection);
    }

    /// Writes off a loan that has been past due for the maximum number of days that its product allows.
    fn write_off_by_rule(
        &mut self,
        slot: LoanSlot,
        day: Day,
        timestamp: &mut Timestamp,
        context: &CommandContext<'_>,
    ) {
        let agreement = self.loans.register.agreement(slot);
        let Some(days_max) =
            self.loans.product_at_version(agreement.product_id, agreement.product_version).write_off_days
        else {
            return;
        };
        let since = if let Some(run) = self.loans.register.compact_loan(slot) {
            run.overdue_since(day)
        } else {
            let loan = self.loans.loan_at(slot, &self.accounts);
            let state = self.loans.lifecycle(&loan);
            state.overdue_since(day).filter(|_| state.sold.is_none() && state.charged_off.is_none())
        };
        let days = since.map_or(0, |since| since.days_until(day));
        if days < i32::from(days_max) {
            return;
        }
        let id = bank_generated_transfer_id(timestamp.plus(1)).get();
        *timestamp = timestamp.plus(TIMESTAMPS_PER_EVENT);
        let yesterday = day.plus_days(-1).filter(|_| self.behaviour().writes_off_on_the_closed_day());
        let today = yesterday.unwrap_or(day).max(self.loans.today());
        self.loans.business_date = Some(today);
        let loan_id = self.loans.register.record(slot).id;
        let effective_on = BusinessDate::from(day.min(today));
        let mut operation = LoanOperation { id, loan_id, effective_on, act: LoanAction::WriteOff };
        self.apply_loan_operation(&mut operation, Originator::Bank, *timestamp, context);
    }

    /// Returns the unpaid amount of a loan that was due on or before a day.
    pub(crate) fn unpaid_amount_due_through(&self, slot: LoanSlot, day: Day) -> Money {
        if let Some(loan) = self.loans.register.compact_loan(slot) {
            return loan.amount_due_with_penalties_to(day, self.loans.today());
        }
        let loan = self.loans.loan_at(slot, &self.accounts);
        let state = self.loans.lifecycle(&loan);
        let due = state.rows.iter().filter(|row| row.due_on <= day);
        due.map(|row| row.outstanding().total().clamp_to_non_negative()).sum()
    }
}
