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
use crate::loan::compact::{
    CompactLoan, CompactLoanChange, CompactLoanState, CompactLoanTerms, CompactRepayment,
    PrecalculatedRepayment,
};
use crate::loan::loans::Loans;
use crate::loan::money::Money;
use crate::loan::register::LoanSlot;
use fen_terms::Day;
use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread;

/// The number of loans whose results are passed between the threads at a time.
pub(super) const LOANS_PER_BATCH: usize = 64;
/// The number of batches by which the second thread may be ahead. They should stay in the CPU cache.
const BATCHES_AHEAD_MAX: usize = 8;
/// Fewer loans are not worth starting a thread for. With debug assertions, small tests cover this module too.
const PRECALCULATION_LOANS_MIN: usize = if cfg!(debug_assertions) { 2 } else { 1_024 };

/// The results for one loan.
pub(super) struct PrecalculatedLoan {
    /// The loan's state at the start of the chunk, and the business date that was assumed.
    before: (CompactLoanState, Day),
    /// The amount due up to the previous day.
    due: Money,
    pub(super) collection: Option<PrecalculatedRepayment>,
    roll: CompactLoanChange,
}

impl PrecalculatedLoan {
    /// Starts moving the values that posting reads from the other CPU's cache to this one's.
    pub(super) fn prefetch(&self) {
        prefetch(&self.before);
        self.roll.prefetch();
        if let Some(collection) = &self.collection {
            prefetch(&collection.before);
            prefetch(&collection.repayment);
            collection.step.prefetch();
        }
    }

    /// Returns whether the loan is only billed or aged.
    pub(super) fn collects_nothing(&self) -> bool {
        self.due.is_zero()
    }

    /// Returns the amount due, if the loan has this state on this business date.
    pub(super) fn amount_due_if_unchanged(
        &self,
        state: Option<CompactLoanState>,
        today: Day,
    ) -> Option<Money> {
        (Some(self.before) == state.map(|state| (state, today))).then_some(self.due)
    }

    /// Returns the roll to the next day, if the loan has this state after its collection.
    pub(super) fn next_day_change_if_valid(
        &self,
        state: Option<CompactLoanState>,
    ) -> Option<&CompactLoanChange> {
        let expected = self.collection.as_ref().map_or(&self.before.0, |collection| &collection.step.compact);
        (state.as_ref() == Some(expected)).then_some(&self.roll)
    }
}

/// Copies of everything that the second thread reads.
pub(super) struct PrecalculationInputs {
    /// Each loan's agreement and compact state. Expanded loans have none.
    loans: Vec<Option<(u32, CompactLoanState)>>,
    /// The terms and the origination behaviour of each agreement.
    agreements: BTreeMap<u32, (CompactLoanTerms, Behaviour)>,
    day: Day,
    yesterday: Day,
    today: Day,
    behaviour: Behaviour,
}

/// The results in the order of the loans, in batches of [`LOANS_PER_BATCH`].
pub(super) struct PrecalculatedBatches(Option<Receiver<Vec<Option<PrecalculatedLoan>>>>);

impl PrecalculatedBatches {
    /// Waits for the next batch. It is empty if there is no second thread.
    pub(super) fn next_batch(&self) -> Vec<Option<PrecalculatedLoan>> {
        self.0.as_ref().and_then(|batches| batches.recv().ok()).unwrap_or_default()
    }
}

impl PrecalculationInputs {
    /// Copies the inputs for rolling these loans to `day`. Returns `None` if that is not worthwhile.
    pub(super) fn for_loans(loans: &Loans, slots: &[LoanSlot], day: Day) -> Option<Self> {
        let yesterday = day.plus_days(-1).filter(|_| slots.len() >= PRECALCULATION_LOANS_MIN)?;
        let mut agreements = BTreeMap::new();
        let copy = |slot: &LoanSlot| {
            let record = loans.register.record(*slot);
            let agreement = loans.register.agreements.get(record.agreement);
            let (state, terms) = record.compact_state().zip(agreement.compact_terms.as_ref())?;
            agreements
                .entry(record.agreement)
                .or_insert_with(|| (terms.clone(), agreement.contract.behaviour));
            Some((record.agreement, state))
        };
        let states = slots.iter().map(copy).collect();
        let (today, behaviour) = (yesterday.max(loans.today()), loans.behaviour);
        (!agreements.is_empty()).then_some(Self {
            loans: states,
            agreements,
            day,
            yesterday,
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
        let is_due = terms.auto_debit && loan.overdue_since(self.day).is_some();
        let due = match is_due {
            true if state.as_of >= self.today => loan.amount_due_through(self.yesterday),
            true => loan.clone().amount_due_with_penalties_to(self.yesterday, self.today),
            false => Money::ZERO,
        };
        let mut collection = None;
        if due.is_positive() {
            let repayment = CompactRepayment {
                amount: due,
                in_advance: None,
                on: self.yesterday,
                today: self.today,
                origination_behaviour: *origination_behaviour,
                current_behaviour: self.behaviour,
            };
            let step = loan.repay(&repayment).ok()??;
            collection = Some(PrecalculatedRepayment { before: *state, repayment, step });
        }
        Some(PrecalculatedLoan {
            before: (*state, self.today),
            due,
            collection,
            roll: loan.roll_forward(self.day),
        })
    }
}
