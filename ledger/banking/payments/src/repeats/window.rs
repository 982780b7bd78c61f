//! Compares a window of the new file's items with the payment index of a file that is stored locally.

use super::{DuplicateMatch, ItemReader, MatchConfidence, PaymentDate, match_confidence};
use crate::file_store::FileStore;
use crate::item_outcomes::OutcomeFile;
use crate::outcome::{IsoStatus, ItemOutcome};
use crate::payment_index::{HashFilter, ITEMS_PER_SORTED_RUN as WINDOW, IndexedPayment};
use crate::run::RunError;
use fen_book::payment_files::{BatchEntry, BatchFile};

/// An id shared by more than this many payments to one payee identifies none of them. A different amount then
/// means a different payment.
const PAYMENTS_SHARING_AN_ID_MAX: usize = 16;

/// Maximum number of payments, identical except for their dates, that are examined for a matching date.
const DATE_MATCH_CANDIDATES_MAX: usize = 1_024;

/// A set of slots, some of them taken. Each slot points to the next one that may be free.
#[derive(Clone, Debug)]
struct UnmatchedItems(Vec<usize>);

impl UnmatchedItems {
    fn all_unmatched(count: usize) -> Self {
        Self((0..=count).collect())
    }

    /// Returns the first free slot at or after `from`, or the number of slots if there is none.
    fn first_unmatched_from(&mut self, from: usize) -> usize {
        let mut slot = from.min(self.0.len() - 1);
        while self.0[slot] != slot {
            let next = self.0[slot];
            // Path halving: the next search along this chain takes half as many steps.
            self.0[slot] = self.0[next];
            slot = next;
        }
        slot
    }

    fn mark_matched(&mut self, slot: usize) {
        self.0[slot] = slot + 1;
    }
}

/// The search of one earlier file.
struct EarlierFileSearch<'a> {
    file_dir: &'a FileStore,
    entry: &'a BatchEntry,
    /// The items that no payment of this file has matched yet.
    free: UnmatchedItems,
    /// The file's outcomes, which are opened at the first match.
    outcomes: Option<OutcomeFile>,
}

/// The item of a window that matches an earlier payment.
#[derive(Clone, Copy)]
struct MatchedSlot {
    slot: usize,
    confidence: MatchConfidence,
}

/// A window of the new file's items, sorted by their matching key.
pub(super) struct DuplicateMatchWindow {
    pub(super) payments: Vec<IndexedPayment>,
    pub(super) item_count: u64,
    /// The items not matched yet, so that none is counted twice.
    unmatched_items: UnmatchedItems,
    /// The date of items that specify none.
    default_execution_date: i32,
    filter: HashFilter,
}

impl DuplicateMatchWindow {
    pub(super) fn read(items: &mut ItemReader<'_>, file: &BatchFile) -> Result<Self, RunError> {
        let (mut payments, mut item_count) = (Vec::new(), 0);
        while payments.len() < WINDOW
            && let Some((position, item)) = items.next()?
        {
            payments.extend(IndexedPayment::entries(&item, position, items.source.format()));
            item_count += 1;
        }
        payments.sort_unstable();
        let unmatched_items = UnmatchedItems::all_unmatched(payments.len());
        let filter = HashFilter::from_hashes(payments.iter().map(|payment| payment.hash));
        Ok(Self {
            payments,
            item_count,
            unmatched_items,
            default_execution_date: file.first_on.get(),
            filter,
        })
    }

    /// Searches an earlier file for the items. Returns `false` if that file or its outcomes are not stored
    /// locally.
    pub(super) fn match_earlier_file(
        &mut self,
        file_dir: &FileStore,
        entry: &BatchEntry,
        found: &mut dyn FnMut(MatchConfidence, DuplicateMatch),
    ) -> Result<bool, RunError> {
        let Ok(mut runs) = file_dir.open_or_build_index(entry) else { return Ok(false) };
        let mut search =
            EarlierFileSearch { file_dir, entry, free: self.unmatched_items.clone(), outcomes: None };
        // Each payment of the earlier file matches at most one in the new file. Match equal amounts first.
        let mut others = Vec::new();
        while let Some(run) = runs.next(&self.filter)? {
            for previous in run {
                let Some(matched) = self.best_match(&previous, &mut search, true) else {
                    others.extend(self.best_match(&previous, &mut search, false).map(|_| previous));
                    continue;
                };
                if !self.record_match(&mut search, &previous, matched, found)? {
                    return Ok(false);
                }
            }
        }
        for previous in others {
            if let Some(matched) = self.best_match(&previous, &mut search, false)
                && !self.record_match(&mut search, &previous, matched, found)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the best match for an earlier payment, among items with the same amount or, if
    /// `has_same_amount` is false, with any amount.
    fn best_match(
        &self,
        previous: &IndexedPayment,
        search: &mut EarlierFileSearch<'_>,
        has_same_amount: bool,
    ) -> Option<MatchedSlot> {
        let EarlierFileSearch { entry, free, .. } = search;
        let min_amount = if has_same_amount { previous.amount } else { 0 };
        let from =
            self.payments.partition_point(|other| (other.hash, other.amount) < (previous.hash, min_amount));
        let is_candidate = |other: &IndexedPayment| {
            other.hash == previous.hash && (!has_same_amount || other.amount == previous.amount)
        };
        let count = self.payments[from..]
            .iter()
            .take(PAYMENTS_SHARING_AN_ID_MAX + 1)
            .take_while(|other| is_candidate(other))
            .count();
        if !has_same_amount && count > PAYMENTS_SHARING_AN_ID_MAX {
            return None;
        }
        let (mut slot, mut likely) = (free.first_unmatched_from(from), None);
        for _ in 0..DATE_MATCH_CANDIDATES_MAX {
            let Some(payment) = self.payments.get(slot).filter(|other| is_candidate(other)) else { break };
            let date = PaymentDate::new(payment.execution_date, self.default_execution_date);
            let earlier = PaymentDate::new(previous.execution_date, entry.file.first_on.get());
            if payment.is_one_off && !(date.is_specified && earlier.is_specified) {
                return Some(MatchedSlot { slot, confidence: MatchConfidence::Certain });
            }
            match match_confidence(date, earlier, payment.amount == previous.amount) {
                Some(confidence @ MatchConfidence::Certain) => return Some(MatchedSlot { slot, confidence }),
                Some(confidence) => likely = likely.or(Some(MatchedSlot { slot, confidence })),
                None => {}
            }
            slot = free.first_unmatched_from(slot + 1);
        }
        likely
    }

    /// Records an item as a duplicate if the earlier file paid or will pay it. Returns `false` if the earlier
    /// payment's outcome is not available locally.
    fn record_match(
        &mut self,
        search: &mut EarlierFileSearch<'_>,
        previous: &IndexedPayment,
        MatchedSlot { slot, confidence }: MatchedSlot,
        found: &mut dyn FnMut(MatchConfidence, DuplicateMatch),
    ) -> Result<bool, RunError> {
        let EarlierFileSearch { file_dir, entry, free, outcomes } = search;
        if outcomes.is_none() {
            *outcomes = file_dir.open_local_outcomes(entry)?;
        }
        let Some(outcomes) = outcomes else { return Ok(false) };
        let (payment, outcome) = (&self.payments[slot], outcomes.get(previous.position.into())?);
        let Some(is_paid) = earlier_payment_state(entry, &outcome) else { return Ok(true) };
        let duplicate = DuplicateMatch {
            position: payment.position.into(),
            is_amount_changed: payment.amount != previous.amount,
            earlier_file_index: 0,
            is_paid,
            earlier_amount: if outcome.transferred_amount > 0 {
                outcome.transferred_amount
            } else {
                previous.amount.into()
            },
            has_explicit_id: payment.has_explicit_id,
        };
        free.mark_matched(slot);
        if confidence == MatchConfidence::Certain {
            self.unmatched_items.mark_matched(slot);
        }
        found(confidence, duplicate);
        Ok(true)
    }
}

/// Returns `Some(true)` if an earlier file has paid an item, `Some(false)` if it will, and `None` if it never
/// will.
fn earlier_payment_state(entry: &BatchEntry, outcome: &ItemOutcome) -> Option<bool> {
    match outcome.status.iso_status() {
        IsoStatus::Settled | IsoStatus::AcceptedWithChange => Some(true),
        IsoStatus::Rejected => None,
        IsoStatus::Pending if entry.state.has_ended() => (outcome.transferred_amount > 0).then_some(true),
        IsoStatus::Pending => Some(outcome.transferred_amount > 0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn item_is_matched_only_once() {
        let mut free = UnmatchedItems::all_unmatched(4);
        for slot in [1, 2, 0] {
            free.mark_matched(slot);
        }
        assert_eq!([0, 1, 3, 4].map(|from| free.first_unmatched_from(from)), [3, 3, 3, 4]);
        free.mark_matched(3);
        assert_eq!(free.first_unmatched_from(0), 4);
    }
}
