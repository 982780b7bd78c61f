//! The `create_transfers` command, with and without resulting balances, and the bank's own postings.

use super::envelope::{ImportCheckStatuses, ImportFlagsAndTimestamp};
use super::{BatchProcessor, EventPosition, run};
use crate::Book;
use crate::bank_ids::Originator;
use crate::context::CommandContext;
use crate::outcome::{TimestampedStatus, TransferOutcomeWithBalances};
use crate::payment::clearing::debits_clearing_account;
use crate::payment::plan::{PlannedChainChanges, PlanningView, TransferPlan, TransferRequest, reject};
use crate::quantity::Timestamp;
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{Transfer, TransferFlags};

const IMPORT_CHECK_REJECTIONS: ImportCheckStatuses<Status> = ImportCheckStatuses {
    imported_expected: Status::ImportedEventExpected,
    imported_not_expected: Status::ImportedEventNotExpected,
    timestamp_must_be_zero: Status::TimestampMustBeZero,
    timestamp_out_of_range: Status::ImportedEventTimestampOutOfRange,
    timestamp_must_not_advance: Status::ImportedEventTimestampMustNotAdvance,
};

#[inline]
fn plan_batch_transfer(
    view: PlanningView<'_>,
    events: &[Transfer],
    position: EventPosition,
    originator: Originator,
) -> Result<TransferPlan, TimestampedStatus<Status>> {
    let transfer = &events[position.index];
    let origin = ImportFlagsAndTimestamp {
        batch_imported: events[0].flags.contains(TransferFlags::IMPORTED),
        event_imported: transfer.flags.contains(TransferFlags::IMPORTED),
        timestamp: transfer.timestamp,
    };
    let timestamp = position.timestamp();
    if let Some(status) = origin.first_violation(position.timestamps, &IMPORT_CHECK_REJECTIONS) {
        return Err(reject(status, timestamp));
    }
    view.plan_transfer_in_command(
        TransferRequest {
            transfer,
            timestamp,
            chain_start_timestamp: position.chain_start_timestamp,
            initiator: originator,
        },
        events,
        position.index,
    )
}

/// The [`BatchProcessor`] for `create_transfers`.
pub(crate) struct TransferBatch;

impl BatchProcessor for TransferBatch {
    type Event = Transfer;
    type Plan = TransferPlan;
    type Status = Status;
    type Output = TimestampedStatus<Status>;

    const LINKED_EVENT_FAILED: Status = Status::LinkedEventFailed;
    const LINKED_EVENT_CHAIN_OPEN: Status = Status::LinkedEventChainOpen;

    #[inline]
    fn is_linked(event: &Transfer) -> bool {
        event.flags.contains(TransferFlags::LINKED)
    }

    #[inline]
    fn plan(
        view: PlanningView<'_>,
        events: &[Transfer],
        position: EventPosition,
    ) -> Result<TransferPlan, TimestampedStatus<Status>> {
        plan_batch_transfer(view, events, position, Originator::Client)
    }

    fn preview(overlay: &mut PlannedChainChanges, book: &Book, plan: &TransferPlan) {
        overlay.add_planned_transfer(book, plan);
    }

    fn timestamp(plan: &TransferPlan) -> Timestamp {
        plan.record.timestamp
    }

    #[inline]
    fn post(book: &mut Book, plan: &TransferPlan) -> TimestampedStatus<Status> {
        book.post_client_transfer(plan);
        TimestampedStatus { timestamp: plan.record.timestamp, status: Status::Created }
    }

    fn record_rejection(book: &mut Book, event: &Transfer, status: Status) {
        // If this transfer pays the remaining balance of an expired spending rule, it is attempted only once,
        // whatever the outcome.
        book.account_restrictions.cross_shard_remainders.remove(&event.id);
        if debits_clearing_account(event) && status.is_checked_after_id() {
            book.mark_leg_id_rejected(event.id, status);
        } else if status.burns_id() {
            book.mark_id_permanently_rejected(event.id);
        }
    }

    fn rejected(outcome: TimestampedStatus<Status>) -> TimestampedStatus<Status> {
        outcome
    }

    #[inline]
    fn look_ahead(book: &Book, events: &[Transfer], next: usize, allows_steps: bool) -> usize {
        book.prefetch_transfers(events, next, allows_steps)
    }
}

/// Like [`TransferBatch`], but returns a receipt for each transfer.
pub(crate) struct TransferWithReceiptBatch;

impl BatchProcessor for TransferWithReceiptBatch {
    type Event = Transfer;
    type Plan = TransferPlan;
    type Status = Status;
    type Output = TransferOutcomeWithBalances;

    const LINKED_EVENT_FAILED: Status = Status::LinkedEventFailed;
    const LINKED_EVENT_CHAIN_OPEN: Status = Status::LinkedEventChainOpen;

    fn is_linked(event: &Transfer) -> bool {
        TransferBatch::is_linked(event)
    }

    fn plan(
        view: PlanningView<'_>,
        events: &[Transfer],
        position: EventPosition,
    ) -> Result<TransferPlan, TimestampedStatus<Status>> {
        TransferBatch::plan(view, events, position)
    }

    fn preview(overlay: &mut PlannedChainChanges, book: &Book, plan: &TransferPlan) {
        TransferBatch::preview(overlay, book, plan);
    }

    fn timestamp(plan: &TransferPlan) -> Timestamp {
        TransferBatch::timestamp(plan)
    }

    fn post(book: &mut Book, plan: &TransferPlan) -> TransferOutcomeWithBalances {
        let outcome = TransferBatch::post(book, plan);
        TransferOutcomeWithBalances {
            outcome,
            debit: Some(book.accounts.get(plan.debit).balances()),
            credit: Some(book.accounts.get(plan.credit).balances()),
        }
    }

    fn record_rejection(book: &mut Book, event: &Transfer, status: Status) {
        TransferBatch::record_rejection(book, event, status);
    }

    fn rejected(outcome: TimestampedStatus<Status>) -> TransferOutcomeWithBalances {
        TransferOutcomeWithBalances { outcome, debit: None, credit: None }
    }

    fn look_ahead(book: &Book, events: &[Transfer], next: usize, allows_steps: bool) -> usize {
        TransferBatch::look_ahead(book, events, next, allows_steps)
    }
}

impl Book {
    /// Posts transfers that the bank itself creates. Their timestamps end at `last`.
    pub(crate) fn post_bank_transfers(
        &mut self,
        transfers: &[Transfer],
        last: Timestamp,
        context: &CommandContext<'_>,
    ) -> Vec<TimestampedStatus<Status>> {
        run::<InternalTransferBatch>(self, transfers, last, context)
    }
}

/// Like [`TransferBatch`], for the transfers of a loan event or day-end. These use the bank's reserved ids
/// and post to control accounts.
pub(crate) struct InternalTransferBatch;

impl BatchProcessor for InternalTransferBatch {
    type Event = Transfer;
    type Plan = TransferPlan;
    type Status = Status;
    type Output = TimestampedStatus<Status>;

    const LINKED_EVENT_FAILED: Status = Status::LinkedEventFailed;
    const LINKED_EVENT_CHAIN_OPEN: Status = Status::LinkedEventChainOpen;

    fn is_linked(event: &Transfer) -> bool {
        TransferBatch::is_linked(event)
    }

    fn plan(
        view: PlanningView<'_>,
        events: &[Transfer],
        position: EventPosition,
    ) -> Result<TransferPlan, TimestampedStatus<Status>> {
        plan_batch_transfer(view, events, position, Originator::Bank)
    }

    fn preview(overlay: &mut PlannedChainChanges, book: &Book, plan: &TransferPlan) {
        TransferBatch::preview(overlay, book, plan);
    }

    fn timestamp(plan: &TransferPlan) -> Timestamp {
        TransferBatch::timestamp(plan)
    }

    fn post(book: &mut Book, plan: &TransferPlan) -> TimestampedStatus<Status> {
        book.post_transfer(plan);
        TimestampedStatus { timestamp: plan.record.timestamp, status: Status::Created }
    }

    fn record_rejection(book: &mut Book, event: &Transfer, status: Status) {
        TransferBatch::record_rejection(book, event, status);
    }

    fn rejected(outcome: TimestampedStatus<Status>) -> TimestampedStatus<Status> {
        outcome
    }
}
