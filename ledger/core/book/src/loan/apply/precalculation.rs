//! Precalculates the schedule arithmetic of day-end on a second thread.
//!
//! About half of a compact loan's day-end is a pure function of its record: the amount due, the effect of collecting
//! it, and the roll to the next day. The second thread calculates these from copies, assuming that the borrower has
//! the funds, while the book posts earlier loans in order.
//!
//! **Invariant.** No result depends on this module. Each value is used only if the inputs that it was calculated
//! from still hold, and is otherwise calculated again. Builds with debug assertions compare the two.

use crate::behaviour::Behaviour;
use crate::cpu_cache::prefetch;
use crate::loan::loans::Loans;
use crate::loan::register::LoanSlot;
use fen_loans::compact::{
    CompactLoan, CompactLoanChange, CompactLoanState, CompactLoanTerms, CompactRepayment,
    PrecalculatedRepayment,
};
use fen_loans::money::Money;
use fen_terms::Day;
use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread;

/// The number of loans whose results are passed between the threads at a time.
pub(super) const LOANS_PER_BATCH: usize = 64;
/// The number of batches by which the second thread may be ahead. They should stay in the CPU cache.
const BATCHES_AHEAD_MAX: usize = 8;
/// The minimum number of loans for which a second thread is worth starting. With debug assertions, small
/// tests cover this module too.
const PRECALCULATION_LOANS_MIN: usize = if cfg!(debug_assertions) { 2 } else { 1_024 };

/// The precalculated day-end results for one loan.
pub(super) struct PrecalculatedLoan {
    /// The loan's state at the start of the chunk, and the business date that was assumed.
    assumed_state_and_date: (CompactLoanState, Day),
    /// The loan's amount due up to the previous day.
    amount_due: Money,
    pub(super) auto_debit_repayment: Option<PrecalculatedRepayment>,
    next_day_change: CompactLoanChange,
}

fn prefetch_change(change: &CompactLoanChange) {
    prefetch(&change.control_account_change);
    prefetch(&change.new_state);
}

impl PrecalculatedLoan {
    /// Starts moving the values that posting reads from the other CPU's cache to this one's.
    pub(super) fn prefetch(&self) {
        prefetch(&self.assumed_state_and_date);
        prefetch_change(&self.next_day_change);
        if let Some(collection) = &self.auto_debit_repayment {
            prefetch(&collection.state_before);
            prefetch(&collection.repayment);
            prefetch_change(&collection.resulting_change);
        }
    }

    /// Returns whether the loan is only billed or aged.
    pub(super) fn collects_nothing(&self) -> bool {
        self.amount_due.is_zero()
    }

    /// Returns the amount due, if the loan has this state on this business date.
    pub(super) fn amount_due_if_unchanged(
        &self,
        state: Option<CompactLoanState>,
        today: Day,
    ) -> Option<Money> {
        (Some(self.assumed_state_and_date) == state.map(|state| (state, today))).then_some(self.amount_due)
    }

    /// Returns the roll to the next day, if the loan has this state after its collection.
    pub(super) fn next_day_change_if_valid(
        &self,
        state: Option<CompactLoanState>,
    ) -> Option<&CompactLoanChange> {
        let expected = self
            .auto_debit_repayment
            .as_ref()
            .map_or(&self.assumed_state_and_date.0, |collection| &collection.resulting_change.new_state);
        (state.as_ref() == Some(expected)).then_some(&self.next_day_change)
    }
}

/// Copies of everything that the second thread reads.
pub(super) struct PrecalculationInputs {
    /// Each loan's agreement and compact state. Expanded loans have none.
    loans: Vec<Option<(u32, CompactLoanState)>>,
    /// The terms and the origination behaviour of each agreement.
    agreements: BTreeMap<u32, (CompactLoanTerms, Behaviour)>,
    target_day: Day,
    day_before_target: Day,
    today: Day,
    behaviour: Behaviour,
}

/// The precalculated day-end results in the order of the loans, in batches of [`LOANS_PER_BATCH`].
pub(super) struct PrecalculatedBatches(Option<Receiver<Vec<Option<PrecalculatedLoan>>>>);

impl PrecalculatedBatches {
    /// Waits for the next batch. It is empty if there is no second thread.
    pub(super) fn next_batch(&self) -> Vec<Option<PrecalculatedLoan>> {
        self.0.as_ref().and_then(|batches| batches.recv().ok()).unwrap_or_default()
    }
}

impl PrecalculationInputs {
    /// Copies the inputs for rolling these loans to `target_day`. Returns `None` if that is not worthwhile.
    pub(super) fn for_loans(loans: &Loans, slots: &[LoanSlot], target_day: Day) -> Option<Self> {
        let day_before_target =
            target_day.plus_days(-1).filter(|_| slots.len() >= PRECALCULATION_LOANS_MIN)?;
        let mut agreements = BTreeMap::new();
        let copy = |slot: &LoanSlot| {
            let record = loans.register.record(*slot);
            let agreement = loans.register.agreements.get(record.agreement_number);
            let (state, terms) = record.compact_state().zip(agreement.compact_terms.as_ref())?;
            agreements
                .entry(record.agreement_number)
                .or_insert_with(|| (terms.clone(), agreement.contract.behaviour));
            Some((record.agreement_number, state))
        };
        let states = slots.iter().map(copy).collect();
        let (today, behaviour) = (day_before_target.max(loans.today()), loans.behaviour);
        (!agreements.is_empty()).then_some(Self {
            loans: states,
            agreements,
            target_day,
            day_before_target,
            today,
            behaviour,
        })
    }

    /// Runs `post` while a second thread calculates the results, if there are inputs and a thread can be started.
    pub(super) fn run_with_background_calculation<T>(
        inputs: Option<&Self>,
        post: impl FnOnce(PrecalculatedBatches) -> T,
    ) -> T {
        let Some(inputs) = inputs else { return post(PrecalculatedBatches(None)) };
        thread::scope(|scope| {
            let (sender, batches) = sync_channel(BATCHES_AHEAD_MAX);
            let calculate = move || {
                inputs.loans.chunks(LOANS_PER_BATCH).try_for_each(|loans| {
                    let batch = loans.iter().map(|loan| inputs.calculate_loan(loan.as_ref()?));
                    sender.send(batch.collect()).ok()
                })
            };
            let worker = thread::Builder::new().name("fen-day-end".to_owned()).spawn_scoped(scope, calculate);
            let output = post(PrecalculatedBatches(Some(batches)));
            // If a loan made the thread panic, the book repeats the calculation and attributes the failure to
            // that loan.
            drop(worker.map(thread::ScopedJoinHandle::join));
            output
        })
    }

    fn calculate_loan(&self, (agreement, state): &(u32, CompactLoanState)) -> Option<PrecalculatedLoan> {
        let (terms, origination_behaviour) = self.agreements.get(agreement)?;
        let mut loan = CompactLoan::load(*state, terms);
        let is_due = terms.auto_debit && loan.overdue_since(self.target_day).is_some();
        let amount_due = match is_due {
            true if state.as_of >= self.today => loan.amount_due_through(self.day_before_target),
            true => loan.clone().amount_due_with_penalties_to(self.day_before_target, self.today),
            false => Money::ZERO,
        };
        let mut auto_debit_repayment = None;
        if amount_due.is_positive() {
            let repayment = CompactRepayment {
                amount: amount_due,
                advance_payment_rule: None,
                value_date: self.day_before_target,
                today: self.today,
                origination_behaviour: *origination_behaviour,
                current_behaviour: self.behaviour,
            };
            let resulting_change = loan.repay(&repayment).ok()??;
            auto_debit_repayment =
                Some(PrecalculatedRepayment { state_before: *state, repayment, resulting_change });
        }
        Some(PrecalculatedLoan {
            assumed_state_and_date: (*state, self.today),
            amount_due,
            auto_debit_repayment,
            next_day_change: loan.roll_forward(self.target_day),
        })
    }
}
