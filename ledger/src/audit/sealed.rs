//! The part of an audit that runs without blocking commands.

use super::{Audit, BalanceRecount, chunk_of_record};
use crate::shard::Shard;
use fen_book::slots::{SlotIndex, hash_of};
use fen_book::{AccountId, AccountSlot, CHUNK_RECORDS, RecordNumber};
use fen_store::background::lower_priority;
use fen_store::journal::Journal;
use std::sync::Arc;

/// The maximum number of new records left for the shard's thread, which takes a few tens of milliseconds.
const FOREGROUND_AUDIT_RECORDS_MAX: u64 = 2 * CHUNK_RECORDS as u64;

/// The totals of sealed history, for comparison with a shard.
///
/// The audit is incremental, so it can be [finished](Self::finish) more than once. This lets the replicas of
/// a cluster be compared at the same log entry.
pub struct SealedAudit {
    journal: Arc<Journal>,
    recount: BalanceRecount,
    /// The first record that has not been summed.
    next_record: RecordNumber,
    account_slots: AccountSlotLookup,
}

/// A shard's position, which bounds what an audit can sum off the shard's thread.
pub struct AuditPosition {
    /// The first record that the book still holds.
    first_in_memory_record: RecordNumber,
    /// The accounts that are new to the audit, in slot order.
    new_accounts: Vec<AccountId>,
}

/// A copy of the book's mapping from account id to slot.
struct AccountSlotLookup {
    ids: Vec<AccountId>,
    index: SlotIndex,
}

impl AccountSlotLookup {
    fn extend(&mut self, ids: &[AccountId]) {
        for id in ids {
            let slot = u32::try_from(self.ids.len()).unwrap_or(u32::MAX);
            self.index.insert(hash_of(id.get()), slot);
            self.ids.push(*id);
        }
    }

    fn slot_of(&self, id: AccountId) -> Option<AccountSlot> {
        let is_match = |slot| usize::try_from(slot).ok().and_then(|slot| self.ids.get(slot)) == Some(&id);
        self.index.find(hash_of(id.get()), is_match).map(AccountSlot::new)
    }
}

impl Shard {
    /// Returns the range that an audit can sum off this shard's thread, given the number of accounts that it
    /// already knows.
    pub fn audit_position(&self, known_accounts: usize) -> AuditPosition {
        let accounts = self.book().accounts();
        let slots = (known_accounts..accounts.len()).map(|slot| u32::try_from(slot).unwrap_or(u32::MAX));
        let new_accounts = slots.map(|slot| accounts.get_copy(AccountSlot::new(slot)).id).collect();
        AuditPosition { first_in_memory_record: self.tail_start(), new_accounts }
    }
}

impl SealedAudit {
    /// Creates an audit of this shard with nothing summed yet.
    pub fn new(shard: &Shard) -> Self {
        Self {
            journal: Arc::clone(shard.journal()),
            recount: BalanceRecount::default(),
            next_record: RecordNumber::ZERO,
            account_slots: AccountSlotLookup { ids: Vec::new(), index: SlotIndex::with_capacity(0) },
        }
    }

    /// Returns the number of accounts that the audit knows.
    pub fn known_accounts(&self) -> usize {
        self.account_slots.ids.len()
    }

    /// Sums the records sealed before a position and verifies their files. For a long history this takes
    /// minutes, on low-priority threads. Returns whether enough may have been added in the meantime to
    /// justify another round.
    pub fn sum_and_verify_until(&mut self, position: &AuditPosition) -> bool {
        self.account_slots.extend(&position.new_accounts);
        let (first, journal) = (self.next_record, Arc::clone(&self.journal));
        let is_large =
            position.first_in_memory_record.get().saturating_sub(first.get()) > FOREGROUND_AUDIT_RECORDS_MAX;
        let errors = if is_large {
            self.recount_and_verify_in_background(position, first)
        } else {
            self.recount_records_below(position.first_in_memory_record);
            verify_sealed_files(&journal, first)
        };
        for error in errors {
            self.recount.record_error(error);
        }
        is_large
    }

    fn recount_and_verify_in_background(
        &mut self,
        position: &AuditPosition,
        first: RecordNumber,
    ) -> Vec<String> {
        let journal = Arc::clone(&self.journal);
        std::thread::scope(|scope| {
            // Hashing the records takes as long as summing them, so run both in parallel.
            let files = scope.spawn(|| {
                lower_priority();
                verify_sealed_files(&journal, first)
            });
            let counting = scope.spawn(|| {
                lower_priority();
                self.recount_records_below(position.first_in_memory_record);
            });
            counting.join().expect("the audit thread that recomputes balances panicked");
            files.join().expect("the audit thread that verifies journal files panicked")
        })
    }

    fn recount_records_below(&mut self, below: RecordNumber) {
        let Self { journal, recount, next_record, account_slots } = self;
        for found in journal.records_from(*next_record).ending_before(below) {
            match found {
                Ok(found) => {
                    recount.advance_to(*next_record, found.number, journal);
                    recount.process_record(&found.record, |id| account_slots.slot_of(id));
                    *next_record = RecordNumber::new(found.number.get() + 1);
                }
                Err(error) => recount.record_error(error.to_string()),
            }
        }
        recount.mark_chunks_unreadable(*next_record, below);
        *next_record = below.max(*next_record);
    }

    /// Adds the newer records and compares the shard with the totals, without recomputing its loans from their events.
    /// Blocks the shard's commands.
    pub fn finish(&mut self, shard: &Shard) -> Audit {
        let position = shard.audit_position(self.known_accounts());
        self.account_slots.extend(&position.new_accounts);
        self.recount_records_below(position.first_in_memory_record);
        // The book's tail is added for this call only and undone afterwards.
        let balances = std::mem::take(&mut self.recount.balances);
        let tail = shard.book().journal_tail();
        let touched = tail.chunks().flat_map(|chunk| chunk.touches.iter().map(|touch| touch.slot));
        let balances_of =
            |slot: AccountSlot| usize::try_from(slot.get()).ok().and_then(|index| balances.get(index));
        let before: Vec<_> =
            touched.map(|slot| (slot, balances_of(slot).copied().unwrap_or_default())).collect();
        let mut with_tail = BalanceRecount { balances, ..self.recount.clone() };
        let audit = with_tail.add_tail_and_compare(shard.book());
        self.recount.balances = with_tail.balances;
        for (slot, balances) in before {
            *self.recount.balances_mut(slot) = balances;
        }
        audit
    }
}

/// Verifies the files of sealed history and returns the errors.
fn verify_sealed_files(journal: &Journal, from: RecordNumber) -> Vec<String> {
    let mut errors = Vec::new();
    if from.is_zero() {
        errors.extend(journal.corruption_errors());
        errors.extend(journal.verify_index());
        errors.extend(journal.verify_record_roots());
    }
    // This includes segments that the book still holds in memory.
    let is_new = |number: &u32| *number >= chunk_of_record(from);
    let segments = journal.segment_hashes().into_iter().map(|(number, _)| number).filter(is_new);
    errors.extend(segments.filter_map(|number| journal.verify_segment(number).err()));
    errors.iter().map(ToString::to_string).collect()
}
