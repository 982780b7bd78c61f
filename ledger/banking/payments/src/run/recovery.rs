//! Adjusts a command that an earlier run may have sent, so that its items get their original outcomes and nothing is
//! executed twice.

use super::{ChunkItem, CommandBuilder, InFlightItem, ItemAction, RunContext, RunError};
use crate::ledger::{ItemEventBatch, PaymentLedger};
use crate::outcome::{ItemOutcome, ItemStatus};
use crate::plan::ItemCommandBuilder;
use crate::reason::Reason;
use fen_book::CreateTransferStatus;

/// The maximum number of ids under which a reservation is voided.
const VOID_ATTEMPTS_MAX: u32 = 16;

impl<B: PaymentLedger + ?Sized> RunContext<'_, B> {
    /// Returns whether a file sent as one linked command was already applied, by another run or by a request whose
    /// response was lost. If so, gives the items their original outcomes, because the ledger rejects a chain whose
    /// transfers exist.
    pub(super) fn recover_applied_chain(&self, entries: &mut [ChunkItem]) -> Result<bool, RunError> {
        let ids = item_ids_in_command(entries);
        let done: Option<Vec<_>> = self.ledger.execution_timestamps(&ids)?.into_iter().collect();
        // If only some of the transfers exist, another client used their ids. The chain is then rejected.
        let Some(timestamps) = done.filter(|timestamps| !timestamps.is_empty()) else { return Ok(false) };
        let mut timestamps = timestamps.into_iter();
        for chunk_item in entries {
            let ChunkItem::InCommand(sent_item) = chunk_item else { continue };
            let status = ItemStatus::Transfer(CreateTransferStatus::Created);
            let timestamp = timestamps.next().expect("every requested transfer has a timestamp");
            let outcome = ItemOutcome { status, timestamp, transferred_amount: sent_item.item.amount };
            *chunk_item = ChunkItem::DecidedLocally(sent_item.position, sent_item.item.ledger, outcome);
        }
        Ok(true)
    }

    /// Ensures that an existing reservation has ended, given the status of its first void. If that void's id is
    /// used up, voids it under another. Returns the status of the last void.
    pub(super) fn ensure_reservation_ended(
        &self,
        sent_item: &InFlightItem,
        mut status: ItemStatus,
    ) -> Result<ItemStatus, RunError> {
        use CreateTransferStatus as Status;
        for attempt in 1..VOID_ATTEMPTS_MAX {
            if status != ItemStatus::Transfer(Status::IdAlreadyFailed) {
                break;
            }
            let void = ItemCommandBuilder::build_void_transfer(sent_item.id, attempt);
            let outcomes = self.ledger.send(Vec::new(), ItemEventBatch::Transfers(vec![void]))?()?;
            status = outcomes.first().expect("a reply has one result per event").status;
        }
        let has_ended = matches!(
            status,
            ItemStatus::Transfer(
                Status::Created
                    | Status::Exists
                    | Status::PendingTransferAlreadyVoided
                    | Status::PendingTransferAlreadyPosted
                    | Status::PendingTransferExpired
            )
        );
        if has_ended {
            Ok(status)
        } else {
            Err(RunError::VoidRejected { position: sent_item.position, status })
        }
    }

    /// For a finished file, resends only the events that the ledger already has, which return their original
    /// result. The others were rejected, or the file was cancelled before reaching them. They must not be
    /// re-evaluated today: unlike a transfer id, a loan event id is reusable after most rejections.
    pub(super) fn retain_already_applied_events(&self, chunk: &mut CommandBuilder) -> Result<(), RunError> {
        if self.was_cancelled() && self.item_action == ItemAction::Execute {
            // A run that has not seen the cancellation may still be sending these items.
            let open = chunk.entries.iter().filter_map(|chunk_item| match chunk_item {
                ChunkItem::InCommand(sent_item) | ChunkItem::ShortfallRetry(sent_item) => Some(sent_item),
                ChunkItem::DecidedLocally(..) => None,
            });
            let open: Vec<&InFlightItem> = open.collect();
            chunk.cancelled_positions =
                self.consume_ids(&open)?.into_keys().map(|index| open[index].position).collect();
        }
        let done = self.ledger.execution_timestamps(&item_ids_in_command(&chunk.entries))?;
        chunk.accounts_to_create.clear();
        chunk.reservations_before_void.clear();
        let [mut operation_results, mut transfer_results] = [done.iter(), done.iter()];
        chunk.loan_operations.retain(|_| operation_results.next().is_some_and(Option::is_some));
        chunk.transfers.retain(|_| transfer_results.next().is_some_and(Option::is_some));
        let mut results = done.into_iter();
        let entries = std::mem::take(&mut chunk.entries).into_iter();
        let retained = entries.map(|chunk_item| match chunk_item {
            ChunkItem::InCommand(requested_ids) if results.next().flatten().is_some() => {
                ChunkItem::InCommand(requested_ids)
            }
            // The loan records the amounts collected by later attempts.
            ChunkItem::InCommand(requested_ids) if self.has_collection_attempts(&requested_ids.item) => {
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

fn item_ids_in_command(entries: &[ChunkItem]) -> Vec<u128> {
    let ids = entries.iter().filter_map(|chunk_item| match chunk_item {
        ChunkItem::InCommand(sent_item) => Some(sent_item.id),
        ChunkItem::ShortfallRetry(_) | ChunkItem::DecidedLocally(..) => None,
    });
    ids.collect()
}
