//! The part of an audit that no command waits for.

use super::{Audit, Recount, chunk_of};
use crate::shard::Shard;
use fen_book::slots::{SlotIndex, hash_of};
use fen_book::{AccountId, AccountSlot, CHUNK_RECORDS, RecordNumber};
use fen_store::background::lower_priority;
use fen_store::journal::Journal;
use std::sync::Arc;

/// So many new records may be left for the shard's thread: some tens of milliseconds.
const REMAINING_RECORDS_MAX: u64 = 2 * CHUNK_RECORDS as u64;

/// Sealed history added up, to hold a shard against.
///
/// It goes on where it stands: so it may be [finished](Self::finish) more than once, for members of a cluster that are to be compared at
/// the same entry of their log.
pub struct SealedAudit {
    journal: Arc<Journal>,
    recount: Recount,
    /// The first record that is not added up.
    next: RecordNumber,
    accounts: Accounts,
}

/// Where a shard stands: what an audit may add up by itself.
pub struct AuditPosition {
    /// The first record that the book still has.
    below: RecordNumber,
    /// Accounts that the audit did not know, by slot.
    new_accounts: Vec<AccountId>,
}

/// The slots of accounts by their ids, as the book has them.
struct Accounts {
    ids: Vec<AccountId>,
    index: SlotIndex,
}

impl Accounts {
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
    /// What an audit that knows so many accounts may add up beside this shard's thread.
    pub fn audit_place(&self, known_accounts: usize) -> AuditPosition {
        let accounts = self.book().accounts();
        let slots = (known_accounts..accounts.len()).map(|slot| u32::try_from(slot).unwrap_or(u32::MAX));
        let new_accounts = slots.map(|slot| accounts.get(AccountSlot::new(slot)).id).collect();
        AuditPosition { below: self.tail_start(), new_accounts }
    }
}

impl SealedAudit {
    /// Of this shard; nothing is added up yet.
    pub fn new(shard: &Shard) -> Self {
        Self {
            journal: Arc::clone(shard.journal()),
            recount: Recount::default(),
            next: RecordNumber::ZERO,
            accounts: Accounts { ids: Vec::new(), index: SlotIndex::with_capacity(0) },
        }
    }

    /// How many accounts it knows.
    pub fn known_accounts(&self) -> usize {
        self.accounts.ids.len()
    }

    /// Adds up what was sealed before a place, and reads every file of it: minutes for a long history, on threads that let others go first.
    /// Says whether so much may have come since that it is worth another round.
    pub fn add_up(&mut self, position: &AuditPosition) -> bool {
        self.accounts.extend(&position.new_accounts);
        let (first, journal) = (self.next, Arc::clone(&self.journal));
        let is_large = position.below.get().saturating_sub(first.get()) > REMAINING_RECORDS_MAX;
        let errors = if is_large {
            self.sum_in_background(position, first)
        } else {
            self.count(position.below);
            verify(&journal, first)
        };
        for error in errors {
            self.recount.record_error(error);
        }
        is_large
    }

    fn sum_in_background(&mut self, position: &AuditPosition, first: RecordNumber) -> Vec<String> {
        let journal = Arc::clone(&self.journal);
        std::thread::scope(|scope| {
            // Hashing every record takes as long as adding it up: the two run beside each other.
            let files = scope.spawn(|| {
                lower_priority();
                verify(&journal, first)
            });
            let counting = scope.spawn(|| {
                lower_priority();
                self.count(position.below);
            });
            counting.join().expect("adding up does not panic");
            files.join().expect("hashing does not panic")
        })
    }

    fn count(&mut self, below: RecordNumber) {
        let Self { journal, recount, next, accounts } = self;
        for found in journal.records(*next).below(below) {
            match found {
                Ok(found) => {
                    recount.advance_to(*next, found.number, journal);
                    recount.record(&found.record, |id| accounts.slot_of(id));
                    *next = RecordNumber::new(found.number.get() + 1);
                }
                Err(error) => recount.record_error(error.to_string()),
            }
        }
        recount.mark_lost(*next, below);
        *next = below.max(*next);
    }

    /// Adds what came since, and holds the shard against it all; not yet the lives of its loans. The shard's commands wait.
    pub fn finish(&mut self, shard: &Shard) -> Audit {
        let position = shard.audit_place(self.known_accounts());
        self.accounts.extend(&position.new_accounts);
        self.count(position.below);
        // What the book still has is added for this time only.
        let balances = std::mem::take(&mut self.recount.balances);
        let tail = shard.book().tail();
        let touched = tail.chunks().flat_map(|chunk| chunk.touches.iter().map(|touch| touch.slot));
        let balances_of = |slot: AccountSlot| usize::try_from(slot.get()).ok().and_then(|index| balances.get(index));
        let before: Vec<_> = touched.map(|slot| (slot, balances_of(slot).copied().unwrap_or_default())).collect();
        let mut with_tail = Recount { balances, ..self.recount.clone() };
        let audit = with_tail.tail(shard.book());
        self.recount.balances = with_tail.balances;
        for (slot, balances) in before {
            *self.recount.balances_mut(slot) = balances;
        }
        audit
    }
}

/// What is wrong with files of sealed history.
fn verify(journal: &Journal, from: RecordNumber) -> Vec<String> {
    let mut errors = Vec::new();
    if from.is_zero() {
        errors.extend(journal.corruption());
        errors.extend(journal.verify_index());
        errors.extend(journal.verify_record_roots());
    }
    // Those that the book still has in memory, too.
    let is_new = |number: &u32| *number >= chunk_of(from);
    let segments = journal.segment_hashes().into_iter().map(|(number, _)| number).filter(is_new);
    errors.extend(segments.filter_map(|number| journal.verify_segment(number).err()));
    errors.iter().map(ToString::to_string).collect()
}
