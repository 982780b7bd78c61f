//! Adjusts a command that an earlier run may have sent, so that its items get their original outcomes and nothing is
//! executed twice.

use super::{ChunkItem, CommandBuilder, RunContext, RunError};
use crate::item::ItemOperation;
use crate::ledger::PaymentLedger;
use crate::outcome::{ItemOutcome, ItemStatus};
use crate::reason::Reason;
use fen_book::CreateTransferStatus;

impl<B: PaymentLedger + ?Sized> RunContext<'_, B> {
    /// Returns whether a file sent as one linked command was already applied by a run that died before
    /// storing the outcomes. Resending a chain whose transfers exist would be rejected.
    pub(super) fn recover_applied_chain(&self, chunk: &mut CommandBuilder) -> Result<bool, RunError> {
        let ids: Vec<u128> = chunk.transfers.iter().map(|transfer| transfer.id.get()).collect();
        let done: Option<Vec<_>> = self.ledger.execution_timestamps(&ids)?.into_iter().collect();
        // If only some of the transfers exist, another client used their ids. The chain is then sent and
        // rejected.
        let Some(timestamps) = done.filter(|timestamps| !timestamps.is_empty()) else { return Ok(false) };
        let mut timestamps = timestamps.into_iter();
        for chunk_item in &mut chunk.entries {
            let ChunkItem::InCommand(sent_item) = chunk_item else { continue };
            let status = ItemStatus::Transfer(CreateTransferStatus::Created);
            let timestamp = timestamps.next().expect("every requested transfer has a timestamp");
            let outcome = ItemOutcome { status, timestamp, transferred_amount: sent_item.item.amount };
            *chunk_item = ChunkItem::DecidedLocally(sent_item.position, sent_item.item.ledger, outcome);
        }
        chunk.transfers.clear();
        Ok(true)
    }

    /// For a finished file, resends only the events that the ledger already has, which return their original
    /// result. The others were rejected, or the file was cancelled before reaching them. They must not be
    /// re-evaluated today: unlike a transfer id, a loan event id is reusable after most rejections.
    pub(super) fn retain_already_applied_events(&self, chunk: &mut CommandBuilder) -> Result<(), RunError> {
        let requested_ids = chunk.entries.iter().filter_map(|chunk_item| match chunk_item {
            ChunkItem::InCommand(requested_ids) => Some(requested_ids.id),
            ChunkItem::ShortfallRetry(_) | ChunkItem::DecidedLocally(..) => None,
        });
        let done = self.ledger.execution_timestamps(&requested_ids.collect::<Vec<u128>>())?;
        chunk.accounts_to_create.clear();
        let [mut operation_results, mut transfer_results] = [done.iter(), done.iter()];
        chunk.loan_operations.retain(|_| operation_results.next().is_some_and(Option::is_some));
        chunk.transfers.retain(|_| transfer_results.next().is_some_and(Option::is_some));
        let mut results = done.into_iter();
        let is_collected = self.file_run.rules.collect.allows_partial_or_retry();
        let entries = std::mem::take(&mut chunk.entries).into_iter();
        let retained = entries.map(|chunk_item| match chunk_item {
            ChunkItem::InCommand(requested_ids) if results.next().flatten().is_some() => {
                ChunkItem::InCommand(requested_ids)
            }
            // The loan records the amounts collected by later attempts.
            ChunkItem::InCommand(requested_ids)
                if requested_ids.item.operation == ItemOperation::Repay && is_collected =>
            {
                ChunkItem::ShortfallRetry(requested_ids)
            }
            ChunkItem::InCommand(requested_ids) => {
                let is_open = self.was_cancelled();
                let outcome = if is_open {
                    ItemOutcome::default()
                } else {
                    ItemOutcome::rejected(Reason::NotSpecified)
                };
                ChunkItem::DecidedLocally(requested_ids.position, requested_ids.item.ledger, outcome)
            }
            ChunkItem::ShortfallRetry(_) | ChunkItem::DecidedLocally(..) => chunk_item,
        });
        chunk.entries = retained.collect();
        Ok(())
    }
}
