//! Discards the stored outcomes that the ledger does not confirm. They are stored outside the ledger, so after a
//! restore they can record payments that it lacks. A run then executes those items again, under the same ids.
//!
//! An outcome that changed no balance stays: a rejected item is still unpaid, and its sender may have replaced it.

use super::{FileRun, RunContext, RunError};
use crate::item::{FileElement, ItemSource, PaymentItem};
use crate::item_outcomes::OutcomeFile;
use crate::ledger::PaymentLedger;
use crate::outcome::{ItemOutcome, ItemStatus};
use crate::plan::{ItemCommandBuilder, reservation_id};
use crate::reason::Reason;
use fen_book::EVENTS_MAX;
use fen_book::loan::command::TIMESTAMPS_PER_EVENT;

/// What the ledger must have for a stored outcome to stand: a transfer with one of `ids`, from `timestamp_min` on.
struct Evidence {
    position: u64,
    ids: Vec<u128>,
    timestamp_min: u64,
}

/// Resets every outcome whose payment, reservation or void is not in the ledger.
pub(crate) fn discard_lost_outcomes<B: PaymentLedger + ?Sized>(
    ledger: &B,
    file_run: &FileRun<'_>,
    source: &mut dyn ItemSource,
    outcome_file: &mut OutcomeFile,
) -> Result<(), RunError> {
    let mut run = RunContext::new(ledger, file_run, outcome_file)?;
    let (mut batch, mut position) = (Vec::new(), 0);
    while let Some(element) = source.next_element()? {
        let FileElement::Item(item) = element else { continue };
        let outcome = run.outcome_file.get(position)?;
        batch.extend(run.required_evidence(&item, position, &outcome));
        position += 1;
        if batch.len() == EVENTS_MAX {
            run.discard_unconfirmed(&std::mem::take(&mut batch))?;
        }
    }
    run.discard_unconfirmed(&batch)?;
    Ok(run.outcome_file.sync()?)
}

impl<B: PaymentLedger + ?Sized> RunContext<'_, B> {
    /// Returns the evidence for an outcome, or `None` if it needs none.
    fn required_evidence(
        &self,
        item: &PaymentItem,
        position: u64,
        outcome: &ItemOutcome,
    ) -> Option<Evidence> {
        let id = || self.planner.ids.item_id(item, position);
        let is_voided =
            matches!(outcome.status, ItemStatus::Rejected(Reason::SettlementFailed | Reason::Cancelled));
        let (ids, timestamp_min) = if outcome.status == ItemStatus::FundsReserved {
            (vec![reservation_id(id())], 0)
        } else if is_voided && !self.has_ended() {
            (vec![ItemCommandBuilder::build_void_transfer(id(), 0).id.get()], 0)
        } else if outcome.transferred_amount == 0 {
            return None;
        } else if self.has_collection_attempts(item) {
            // The outcome has the timestamp of the latest collection's last transfer, and the lookup finds its first.
            (self.past_event_ids(item, id()), outcome.timestamp.get().saturating_sub(TIMESTAMPS_PER_EVENT))
        } else {
            (vec![id()], 0)
        };
        Some(Evidence { position, ids, timestamp_min })
    }

    fn discard_unconfirmed(&mut self, batch: &[Evidence]) -> Result<(), RunError> {
        let ids: Vec<u128> = batch.iter().flat_map(|evidence| &evidence.ids).copied().collect();
        let mut timestamps = Vec::with_capacity(ids.len());
        for ids in ids.chunks(EVENTS_MAX) {
            timestamps.extend(self.ledger.execution_timestamps(ids)?);
        }
        let (mut timestamps, mut lost) = (timestamps.into_iter(), Vec::new());
        for evidence in batch {
            let latest = timestamps.by_ref().take(evidence.ids.len()).flatten().max();
            if latest.is_none_or(|latest| latest.get() < evidence.timestamp_min) {
                lost.push((evidence.position, ItemOutcome::default()));
            }
        }
        Ok(self.outcome_file.write_outcomes(&lost)?)
    }
}
