//! Runs a command that reserves or credits cross-shard payments.
//!
//! Every payment passes through the book three times, so its steps get a loop of their own. One account of a step is among a few clearing
//! accounts, whose slots are cached. The other is looked up once, while it is prefetched. The step's flags are constant, so the
//! compiler omits the rules for reservations, balancing and imports.
//!
//! **Invariant.** The result is that of [`run`](super::run) with [`TransferBatch`]. This module has no rule of its own: it calls the same planning and
//! posting functions, and passes every other event and every rejected step to the general code.

use super::{BatchProgress, BatchTimestamps, TransferBatch, run_next};
use crate::Book;
use crate::bank_ids::Originator;
use crate::context::CommandContext;
use crate::outcome::TimestampedStatus;
use crate::payment::look_ahead::{INDEX_PREFETCH_DISTANCE, RECORD_PREFETCH_DISTANCE};
use crate::payment::order::OptionalOrder;
use crate::payment::plan::{PlanningView, TransferRequest};
use crate::quantity::{AccountId, AccountSlot, Timestamp};
use crate::slots::hash_of;
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{Transfer, TransferFlags};

/// The number of cached clearing accounts, and of events for which the look-ahead has room.
const CACHE_ENTRIES: usize = 32;
const _: () = assert!(INDEX_PREFETCH_DISTANCE < CACHE_ENTRIES);

/// Returns whether [`run_payment_steps`] applies to a command that may have steps.
pub(crate) fn has_payment_steps(book: &Book, events: &[Transfer]) -> bool {
    !book.microfinance.has_takings_loans()
        && events.first().is_some_and(|first| !first.flags.contains(TransferFlags::IMPORTED))
        && events.iter().any(|event| customer_account_of(event).is_some())
}

/// Processes a batch's events in order and returns one result per event.
pub(crate) fn run_payment_steps(
    book: &mut Book,
    events: &[Transfer],
    last: Timestamp,
    context: &CommandContext<'_>,
    order: OptionalOrder<'_, Status>,
) -> Vec<TimestampedStatus<Status>> {
    let timestamps = BatchTimestamps::ending_at(events.len(), 1, last);
    let mut steps = PaymentSteps { events, timestamps, context, slots: SlotCache::default() };
    let mut progress = BatchProgress { results: Vec::with_capacity(events.len()), order };
    while let Some(event) = events.get(progress.results.len()) {
        let index = progress.results.len();
        steps.slots.look_ahead(book, events, index);
        let outcome = if event.flags == TransferFlags::TO_OTHER_SHARD {
            steps.try_apply(book, &mut progress, TransferFlags::TO_OTHER_SHARD)
        } else if event.flags == TransferFlags::FROM_OTHER_SHARD {
            steps.try_apply(book, &mut progress, TransferFlags::FROM_OTHER_SHARD)
        } else {
            None
        };
        match outcome {
            Some(outcome) => progress.results.push(outcome),
            None => run_next::<TransferBatch>(book, events, timestamps, context, &mut progress),
        }
    }
    progress.results
}

/// Returns the account on this shard, if an event is a step without any other flag.
#[inline]
fn customer_account_of(event: &Transfer) -> Option<AccountId> {
    if event.flags == TransferFlags::TO_OTHER_SHARD {
        Some(event.debit_account_id)
    } else {
        (event.flags == TransferFlags::FROM_OTHER_SHARD).then_some(event.credit_account_id)
    }
}

/// A command that is being applied.
struct PaymentSteps<'a> {
    events: &'a [Transfer],
    timestamps: BatchTimestamps,
    context: &'a CommandContext<'a>,
    slots: SlotCache,
}

impl PaymentSteps<'_> {
    /// Applies the next step, which has these flags. Changes nothing if the step needs the general code.
    #[inline(always)]
    fn try_apply(
        &mut self,
        book: &mut Book,
        progress: &mut BatchProgress<'_, TransferBatch>,
        flags: TransferFlags,
    ) -> Option<TimestampedStatus<Status>> {
        let index = progress.results.len();
        let transfer = &Transfer { flags, ..self.events[index] };
        if !transfer.timestamp.is_zero() {
            return None;
        }
        let (debit, credit) = (transfer.debit_account_id, transfer.credit_account_id);
        let slots = if flags == TransferFlags::TO_OTHER_SHARD {
            [self.slots.customer_slot(book, index, debit)?, self.slots.clearing_slot(book, credit)?]
        } else {
            [self.slots.clearing_slot(book, debit)?, self.slots.customer_slot(book, index, credit)?]
        };
        let timestamp = self.timestamps.for_event(index);
        let (chain_start_timestamp, initiator) = (Timestamp::ZERO, Originator::Client);
        let request = TransferRequest { transfer, timestamp, chain_start_timestamp, initiator };
        let view = PlanningView { book, context: self.context, planned_chain_changes: None };
        let plan = view.plan_payment_step(request, slots, (self.events, index)).ok()?;
        if !progress.takes_effect(book, index..index.saturating_add(1), None) {
            return Some(TimestampedStatus { timestamp, status: Status::LinkedEventFailed });
        }
        book.post_payment_step(&plan);
        Some(TimestampedStatus { timestamp, status: Status::Created })
    }
}

/// The slots of a command's accounts. No transfer changes an account's slot.
#[derive(Default)]
struct SlotCache {
    /// The number of events whose index entries have been prefetched.
    hashed_count: usize,
    /// The number of events whose accounts have been prefetched.
    prefetched_count: usize,
    /// The hash of the customer's account id for the upcoming events, by their index modulo [`CACHE_ENTRIES`].
    hashes: [u32; CACHE_ENTRIES],
    /// The slots that those hashes suggest.
    likely_slots: [Option<AccountSlot>; CACHE_ENTRIES],
    clearing_slots: [Option<AccountSlot>; CACHE_ENTRIES],
}

impl SlotCache {
    /// Prefetches for the events after the one at `next`, in the two stages of [`crate::payment::look_ahead`].
    #[inline(always)]
    fn look_ahead(&mut self, book: &Book, events: &[Transfer], next: usize) {
        let end = |distance| next.saturating_add(distance).min(events.len());
        while self.hashed_count < end(INDEX_PREFETCH_DISTANCE) {
            let event = &events[self.hashed_count];
            if let Some(account) = customer_account_of(event) {
                let hash = hash_of(account.get());
                self.hashes[self.hashed_count % CACHE_ENTRIES] = hash;
                book.accounts.prefetch_index_entry(hash);
                book.pendings.prefetch_index_entry(hash_of(event.id.get()));
                book.journal_tail.prefetch_index_entries(event.id);
            } else {
                book.prefetch_index_entries(event, true);
            }
            self.hashed_count = self.hashed_count.saturating_add(1);
        }
        while self.prefetched_count < end(RECORD_PREFETCH_DISTANCE) {
            let (event, entry) = (&events[self.prefetched_count], self.prefetched_count % CACHE_ENTRIES);
            if customer_account_of(event).is_none() {
                book.prefetch_transfer_state(event);
            } else if let Some(slot) = book.accounts.likely_slot_for_hash(self.hashes[entry]) {
                self.likely_slots[entry] = Some(slot);
                book.accounts.prefetch(slot);
                book.deposits.prefetch_up_to_date(slot);
            }
            self.prefetched_count = self.prefetched_count.saturating_add(1);
        }
    }

    /// Returns the slot of the customer's account in the event at `index`.
    #[inline(always)]
    fn customer_slot(&self, book: &Book, index: usize, account: AccountId) -> Option<AccountSlot> {
        book.accounts.slot_of_with_guess(account, self.likely_slots[index % CACHE_ENTRIES])
    }

    #[inline(always)]
    fn clearing_slot(&mut self, book: &Book, account: AccountId) -> Option<AccountSlot> {
        // These bits are the lowest of the two shard numbers, of which one is this shard's.
        let shard_bits = ((account.get() >> 8) ^ (account.get() >> 20)).to_le_bytes()[0];
        let cached = &mut self.clearing_slots[usize::from(shard_bits) % CACHE_ENTRIES];
        *cached = book.accounts.slot_of_with_guess(account, *cached);
        *cached
    }
}
