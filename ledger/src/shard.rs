//! A shard: the book together with its stored history. Single-threaded; the caller owns any threads.
//!
//! **Invariants.** Commands are applied exactly once, in log index order. Before a command is applied,
//! [`Prefetch`] holds every sealed record that it can refer to. A chunk is evicted from the book only once it
//! is durable and indexed in the journal. A failure to read a retired record is an error, never a failed command.

use crate::causes::StorageError;
use crate::error::{LedgerError, LedgerResult};
use crate::retired::page_source;
use fen_book::home::Slots;
use fen_book::id_homes::{IdOwner, IdRegistration};
use fen_book::loan::command::LoanReply;
use fen_book::loan::day_end::DayEndReply;
use fen_book::pages::LoadedPage;
use fen_book::snapshot::{Header, Restore, StoredIndexSource, Table, TablePage};
use fen_book::{
    AccountId, Behaviour, Book, Chunk, Command, CrossShardFacts, DayEndTask, Prefetch, QueryFilter,
    ReferencedKeys, Reply, RestoreError, ShardSplitSide, Timestamp, Transfer, TransferFlags, TransferId,
};
use fen_store::checkpoint::{CheckpointError, CorruptionMarker, Generation, PageId, PageStore, PageVisitor};
use fen_store::journal::{Journal, JournalError};
use fen_store::wal::{LogIndex, SegmentNumber};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// A checkpoint's header: the log position and the book's own header.
#[derive(Clone, Copy, Default, Debug, FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
pub struct CheckpointHeader {
    /// The page layout version, for later releases to check.
    pub version: u64,
    /// The index of the last applied entry.
    pub applied: u64,
    /// The log segment that contains that entry. Replay starts here.
    pub replay_from: u64,
    /// The book's counts.
    pub book: Header,
}

/// The first checkpoint table number that is reserved for the shard's owner, such as a cluster node, rather than for
/// the book.
pub const FIRST_NON_BOOK_TABLE: u16 = 256;

/// The layout version that this release writes.
pub const CHECKPOINT_VERSION: u64 = 3;

/// A callback for a segment that is corrupt, missing or unreadable. It blocks until the segment is replaced or
/// available again, and returns whether the read should be retried.
pub type Repairer = Arc<dyn Fn(&JournalError) -> bool + Send + Sync>;

/// The maximum number of history repairs for one command before it fails.
const HISTORY_REPAIRS_MAX: usize = 8;

/// A book together with its stored history. See the module documentation.
pub struct Shard {
    book: Book,
    journal: Arc<Journal>,
    repairer: Option<Repairer>,
    last_applied_index: LogIndex,
    replay_from: SegmentNumber,
    next_chunk_to_seal: u32,
    day_end_replay_cost: DayEndReplayCost,
    /// The index of the last applied entry at the last `freeze`. Cleared when that checkpoint is attached.
    checkpoint_freeze_index: Option<LogIndex>,
    corruption_marker: CorruptionMarker,
}

/// The work done by day-ends, expressed as bytes of transfers that take about as long to apply. A day-end
/// command is only a few bytes, however much work it causes.
#[derive(Default)]
struct DayEndReplayCost {
    /// The work of the day-end in progress.
    in_progress_bytes: u64,
    /// The work of completed day-ends that has not been collected yet.
    completed_bytes: u64,
}

impl DayEndReplayCost {
    fn add_chunk(&mut self, chunk: &DayEndReply, records: u64) {
        self.in_progress_bytes += records.max(u64::from(chunk.loans)) * size_of::<Transfer>() as u64;
        if chunk.is_done {
            self.completed_bytes += std::mem::take(&mut self.in_progress_bytes);
        }
    }
}

impl Shard {
    /// Restores the shard from its last checkpoint. Replay resumes after [`Shard::applied`].
    ///
    /// # Errors
    /// Returns [`LedgerError::CannotOpen`] if a page or the header is corrupt or from another release.
    pub fn restore(store: &PageStore, journal: Arc<Journal>) -> LedgerResult<Self> {
        Self::restore_with_indexes(store, journal, None)
    }

    /// Like [`Shard::restore`], but starts from the stored id indexes, if there are any.
    pub(crate) fn restore_with_indexes(
        store: &PageStore,
        journal: Arc<Journal>,
        indexes: Option<&Arc<dyn StoredIndexSource>>,
    ) -> LedgerResult<Self> {
        let restored = Self::restore_all_tables(store, journal, indexes, &mut |page, _| {
            Err(RestoreError::UnknownTable { table: page.table }.into())
        });
        restored.map_err(|error| {
            if let LedgerError::CorruptHistory(cause) = error {
                LedgerError::CannotOpen(cause)
            } else {
                error
            }
        })
    }

    /// Like [`Shard::restore`], for a checkpoint with additional tables numbered from [`FIRST_NON_BOOK_TABLE`]. Their
    /// pages are passed to `others` in order.
    ///
    /// # Errors
    /// Returns [`LedgerError::CorruptHistory`] if the data is corrupt, which another replica's copy can repair.
    /// Otherwise same as [`Shard::restore`], plus any error from `others`.
    pub fn restore_with_other_tables(
        store: &PageStore,
        journal: Arc<Journal>,
        others: &mut PageVisitor<'_>,
    ) -> LedgerResult<Self> {
        Self::restore_all_tables(store, journal, None, others)
    }

    fn restore_all_tables(
        store: &PageStore,
        journal: Arc<Journal>,
        indexes: Option<&Arc<dyn StoredIndexSource>>,
        others: &mut PageVisitor<'_>,
    ) -> LedgerResult<Self> {
        if store.generation_number() == 0 {
            let next_chunk_to_seal = 0;
            let (last_applied_index, replay_from) = (LogIndex::new(0), SegmentNumber::FIRST);
            return Ok(Self {
                book: Book::new(),
                journal,
                repairer: None,
                last_applied_index,
                replay_from,
                next_chunk_to_seal,
                day_end_replay_cost: DayEndReplayCost::default(),
                checkpoint_freeze_index: None,
                corruption_marker: store.corruption_marker(),
            });
        }
        // The bytes after the header belong to the shard's owner, such as a cluster node.
        let (header, _log_owner_data) = CheckpointHeader::read_from_prefix(store.header())
            .ok()
            .filter(|(header, _)| header.version == CHECKPOINT_VERSION)
            .ok_or(LedgerError::CannotOpen(StorageError::UnknownCheckpointLayout))?;
        let mut restore = Restore::for_header(&header.book).map_err(LedgerError::cannot_open)?;
        let (generation, corruption_marker) = (store.pin_current_generation(), store.corruption_marker());
        verify_retired_records(&generation, &corruption_marker).map_err(checkpoint_load_error)?;
        let skipped =
            restore.leave_retired_records_on_disk(page_source(Arc::clone(&generation), &corruption_marker));
        let skipped = skipped.map_err(LedgerError::cannot_open)?;
        if let Some(indexes) = indexes {
            restore.use_stored_indexes(indexes);
        }
        let mut visit = |id: PageId, page: LoadedPage<'_>| match page {
            page if id.table < FIRST_NON_BOOK_TABLE => Ok(restore.add_loaded_page(id.table, id.page, page)?),
            LoadedPage::Plain(bytes) => others(id, bytes),
            LoadedPage::Columns(columns) => others(id, &columns.to_bytes()),
        };
        let loaded = generation.load_packed_where(&|id| !skipped.contains(id.table, id.page), &mut visit);
        loaded.map_err(checkpoint_load_error)?;
        let book = restore.finish().map_err(LedgerError::cannot_open)?;
        let sealed = journal.sealed_chunk_count();
        if sealed < header.book.chunk {
            let cause = StorageError::MissingSegments { found: sealed, needed: header.book.chunk };
            return Err(LedgerError::CannotOpen(cause));
        }
        Ok(Self {
            book,
            journal,
            repairer: None,
            last_applied_index: LogIndex::new(header.applied),
            replay_from: SegmentNumber::new(header.replay_from),
            next_chunk_to_seal: header.book.chunk,
            day_end_replay_cost: DayEndReplayCost::default(),
            checkpoint_freeze_index: None,
            corruption_marker,
        })
    }

    /// Sets the handler for an unreadable segment that a command needs. Without one, such a command returns an
    /// error.
    pub fn set_repairer(&mut self, repairer: Option<Repairer>) {
        self.repairer = repairer;
    }

    /// Runs `work` on a copy-on-write copy of this shard, which shares its history. A failed assertion is an error.
    ///
    /// # Errors
    /// Returns an error if `work` panics.
    pub fn with_copy<T>(&self, work: impl FnOnce(Self) -> T) -> LedgerResult<T> {
        let copy = Self {
            book: self.book.clone(),
            journal: Arc::clone(&self.journal),
            repairer: self.repairer.clone(),
            day_end_replay_cost: DayEndReplayCost::default(),
            corruption_marker: self.corruption_marker.clone(),
            ..*self
        };
        crate::stop::catch_panic(|| work(copy))
    }

    /// Returns the book for reading.
    pub fn book(&self) -> &Book {
        &self.book
    }

    /// Returns the sealed journal.
    pub fn journal(&self) -> &Arc<Journal> {
        &self.journal
    }

    /// Returns the index of the last applied entry.
    pub fn applied(&self) -> LogIndex {
        self.last_applied_index
    }

    /// Returns the first log segment that a restart from the last checkpoint may need.
    pub fn replay_from(&self) -> SegmentNumber {
        self.replay_from
    }

    /// Applies the next entry of the log.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`] if history or a retired record that the command refers to cannot be
    /// read, because the node must not guess. The shard must then be discarded.
    pub fn apply(
        &mut self,
        index: LogIndex,
        command: &Command<'_>,
        timestamp: Timestamp,
    ) -> LedgerResult<Reply> {
        self.apply_with_facts(index, command, timestamp, &CrossShardFacts::default())
    }

    /// Like [`Shard::apply`], for a shard of a cluster.
    ///
    /// # Errors
    /// See [`Shard::apply`].
    pub fn apply_with_facts(
        &mut self,
        index: LogIndex,
        command: &Command<'_>,
        timestamp: Timestamp,
        facts: &CrossShardFacts,
    ) -> LedgerResult<Reply> {
        self.assert_is_next_entry(index);
        let prefetch = self.prefetch(command, facts)?;
        let first = self.book.journal_tail().next_number();
        let reply = self.catch_storage_failure(|shard| {
            shard.book.apply_with_facts(command, timestamp, &prefetch, facts)
        })?;
        self.last_applied_index = index;
        if let Reply::Loans(LoanReply::DayEnd(chunk)) = &reply {
            self.day_end_replay_cost
                .add_chunk(chunk, self.book.journal_tail().next_number().get() - first.get());
        }
        Ok(reply)
    }

    /// Applies an entry that posts cross-shard payments. See [`Book::post_accepted_payments`].
    ///
    /// # Panics
    /// Panics if `index` is not that of the next entry.
    ///
    /// # Errors
    /// See [`Shard::catch_storage_failure`].
    pub fn post_accepted_payments(
        &mut self,
        index: LogIndex,
        ids: &[TransferId],
        last: Timestamp,
    ) -> LedgerResult<Timestamp> {
        self.assert_is_next_entry(index);
        let first = self.catch_storage_failure(|shard| shard.book.post_accepted_payments(ids, last))?;
        self.last_applied_index = index;
        Ok(first)
    }

    /// Applies an entry that registers ids, and returns the owner of each. See [`Book::register_id`].
    ///
    /// # Errors
    /// See [`Shard::apply`].
    pub fn register_ids(&mut self, registrations: &[IdRegistration]) -> LedgerResult<Vec<IdOwner>> {
        let ids = registrations.iter().flat_map(IdRegistration::record_ids).collect();
        let referenced = ReferencedKeys { ids, ..ReferencedKeys::default() };
        let prefetch = self.read_history(|| self.prefetch_referenced(&referenced))?;
        let owners = self.catch_storage_failure(|shard| {
            registrations.iter().map(|one| shard.book.register_id(one, &prefetch)).collect()
        })?;
        self.book.free_temporary_record_copies();
        self.last_applied_index = LogIndex::new(self.last_applied_index.get() + 1);
        Ok(owners)
    }

    /// Applies an entry with a side of a transaction, such as [`Book::apply_side`], which reads the records that `command` would.
    ///
    /// # Errors
    /// See [`Shard::apply`].
    pub fn apply_side<T>(
        &mut self,
        command: &Command<'_>,
        facts: &CrossShardFacts,
        apply: impl FnOnce(&mut Book, &Prefetch) -> T,
    ) -> LedgerResult<T> {
        let prefetch = self.prefetch(command, facts)?;
        let result = self.catch_storage_failure(|shard| apply(&mut shard.book, &prefetch))?;
        self.last_applied_index = LogIndex::new(self.last_applied_index.get() + 1);
        Ok(result)
    }

    /// Applies an entry that stores a marker. See [`Book::push_marker`].
    pub fn push_marker(&mut self, id: TransferId, value: u64) {
        self.book.push_marker(id, value);
        self.last_applied_index = LogIndex::new(self.last_applied_index.get() + 1);
    }

    fn assert_is_next_entry(&self, index: LogIndex) {
        assert!(
            index.get() == self.last_applied_index.get() + 1,
            "entries must be applied in order without gaps"
        );
    }

    /// Runs work that may read retired records.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`] if such a read fails. The shard must then be discarded.
    pub fn catch_storage_failure<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> LedgerResult<T> {
        catch_unwind(AssertUnwindSafe(|| work(self))).map_err(|panic| match self.book.storage_failure() {
            Some(reason) => LedgerError::Stopped(StorageError::UnreadableRecords(reason.into())),
            None => resume_unwind(panic),
        })
    }

    /// Declares that the checkpoint of the last [`Shard::freeze`] is durable, so that [`Shard::run_retirement_step`] can
    /// retire records to it. Any other checkpoint is ignored.
    pub fn attach_checkpoint(&mut self, generation: Arc<Generation>) {
        let header = CheckpointHeader::read_from_prefix(generation.header()).ok();
        let applied = header.map(|(header, _)| LogIndex::new(header.applied));
        if self.checkpoint_freeze_index.take_if(|frozen_at| Some(*frozen_at) == applied).is_some() {
            self.book.attach_checkpoint(page_source(generation, &self.corruption_marker));
        }
    }

    /// See [`Book::run_retirement_step`].
    ///
    /// # Errors
    /// See [`Shard::catch_storage_failure`].
    pub fn run_retirement_step(&mut self) -> LedgerResult<bool> {
        self.catch_storage_failure(|shard| shard.book.run_retirement_step())
    }

    /// Returns the work of day-ends since the last call, as bytes of transfers that take about as long to
    /// replay. A day-end counts only once it completes, so that it never triggers a checkpoint midway.
    pub fn take_day_end_replay_cost_bytes(&mut self) -> u64 {
        std::mem::take(&mut self.day_end_replay_cost.completed_bytes)
    }

    /// Loads the stored records that a command refers to.
    pub(crate) fn prefetch(&self, command: &Command<'_>, facts: &CrossShardFacts) -> LedgerResult<Prefetch> {
        if self.journal.sealed_chunk_count() == 0 {
            return Ok(Prefetch::empty());
        }
        let mut referenced = ReferencedKeys::by(command);
        let markers = self.book.referenced_id_markers(command, &referenced.ids);
        referenced.ids.extend(markers);
        facts.payments_to_reverse().for_each(|payment| referenced.add_reversed_payment(payment));
        self.book
            .build_sale_reversal_payments(command)
            .iter()
            .for_each(|payment| referenced.add_reversal(payment));
        self.read_history(|| self.prefetch_referenced(&referenced))
    }

    /// Runs a read of the journal, and retries it after each successful repair.
    fn read_history<T>(&self, read: impl Fn() -> Result<T, JournalError>) -> LedgerResult<T> {
        let mut repairs = 0;
        loop {
            match read() {
                Ok(value) => return Ok(value),
                Err(error) if repairs < HISTORY_REPAIRS_MAX && self.try_repair_history(&error) => {
                    repairs += 1;
                }
                Err(error) => return Err(LedgerError::stopped(error)),
            }
        }
    }

    fn try_repair_history(&self, error: &JournalError) -> bool {
        let is_unreadable = matches!(
            error,
            JournalError::Corrupt { .. } | JournalError::Missing { .. } | JournalError::Disk { .. }
        );
        is_unreadable && self.repairer.as_ref().is_some_and(|repairer| repairer(error))
    }

    /// Loads the referenced records from the journal. During replay the journal is ahead of the book, so records that
    /// the book has not applied yet must not be prefetched.
    fn prefetch_referenced(&self, referenced: &ReferencedKeys) -> Result<Prefetch, JournalError> {
        let mut prefetch = Prefetch::empty();
        let below = self.tail_start();
        let is_resolved = |id: &TransferId| self.book.pendings().get(*id).is_none();
        let resolved: Vec<TransferId> = referenced.pending_ids.iter().copied().filter(is_resolved).collect();
        let mut posted = Vec::new();
        for ids in [&referenced.ids, &resolved] {
            for (_, found) in self.journal.find_transfers_before(below, ids)? {
                // The time of a payment's reservation determines the day on which it was counted.
                if found.record.flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
                    posted.push(found.record.pending_id);
                }
                prefetch.add_record(found.record);
            }
        }
        for (_, found) in self.journal.find_transfers_before(below, &posted)? {
            prefetch.add_record(found.record);
        }
        for (_, found) in self.journal.find_resolutions_before(below, &resolved)? {
            prefetch.add_resolution(found.record);
        }
        for timestamp in &referenced.stamps {
            let (timestamp_min, timestamp_max) = (*timestamp, *timestamp);
            let filter = QueryFilter { timestamp_min, timestamp_max, limit: 1, ..QueryFilter::default() };
            if let Some(found) = self.journal.query_transfers(&filter, below).next() {
                found?;
                prefetch.add_timestamp(*timestamp);
            }
        }
        Ok(prefetch)
    }

    /// Finds a sealed or in-memory record by id. Burned-id markers are records too.
    ///
    /// # Errors
    /// Returns [`LedgerError::Stopped`] if history cannot be read.
    pub fn find_record(&self, id: TransferId) -> LedgerResult<Option<Transfer>> {
        if let Some(record) = self.book.journal_tail().find(id) {
            return Ok(Some(*record));
        }
        let found = self.read_history(|| self.journal.find_transfers_before(self.tail_start(), &[id]))?;
        Ok(found.into_iter().next().map(|(_, found)| found.record))
    }

    /// Returns the number of the first record that the book still holds.
    pub fn tail_start(&self) -> fen_book::RecordNumber {
        self.book.tail_start()
    }

    /// Returns the full chunks to be sealed that were not returned before.
    pub fn take_full_chunks(&mut self) -> Vec<Arc<Chunk>> {
        if self.book.behaviour().indexes_ascending_ids_as_ranges() {
            self.journal.enable_id_ranges();
        }
        let next = self.next_chunk_to_seal;
        let full: Vec<Arc<Chunk>> =
            self.book.journal_tail().full_chunks().filter(|chunk| chunk.number >= next).cloned().collect();
        if let Some(last) = full.last() {
            self.next_chunk_to_seal = last.number + 1;
        }
        full
    }

    /// Evicts a chunk that the journal has sealed.
    pub fn chunk_is_sealed(&mut self, number: u32) {
        assert!(self.journal.sealed_chunk_count() > number, "a chunk must be sealed before it is evicted");
        self.book.evict_sealed_chunk(number);
    }

    /// See [`Book::set_behaviour_version`].
    pub fn set_behaviour_version(&mut self, version: Behaviour) {
        self.book.set_behaviour_version(version);
    }

    /// See [`Book::discard_moved_payment`].
    pub fn discard_moved_payments(&mut self, payments: &[TransferId]) {
        for id in payments {
            self.book.discard_moved_payment(*id);
        }
    }

    /// See [`Book::set_caller`].
    pub fn set_caller(&mut self, name: &str) {
        self.book.set_caller(name);
    }

    /// See [`Book::record_grants`].
    pub fn record_grants(&mut self, grants: &str) {
        self.book.record_grants(grants);
    }

    /// See [`Book::prefault_journal_memory`].
    pub fn prefault_journal_memory(&mut self) {
        self.book.prefault_journal_memory();
    }

    /// See [`Book::free_temporary_record_copies`].
    pub fn free_unpacked_records(&mut self) {
        self.book.free_temporary_record_copies();
    }

    /// See [`Book::set_spill_storage`].
    pub fn set_spill_storage(&mut self, storage: Box<dyn fen_book::SpillStorage>) {
        self.book.set_spill_storage(storage);
    }

    /// Calls [`Book::set_visible_and_owned_slots`] and then [`Book::pack_customers_of_other_shards`].
    pub fn serve(&mut self, visible: &Slots, deciding: &Slots) {
        self.book.set_visible_and_owned_slots(visible, deciding);
        self.book.pack_customers_of_other_shards();
    }

    /// See [`Book::quarantine_day_end_task`].
    pub fn quarantine_day_end_task(&mut self, task: DayEndTask) {
        self.book.quarantine_day_end_task(task);
    }

    /// See [`Book::split_bank_account_restrictions`].
    pub fn split_bank_account_restrictions(&mut self) {
        self.book.split_bank_account_restrictions();
    }

    /// See [`Book::split_loans`].
    pub fn split_loans(&mut self, moving: &Slots, side: ShardSplitSide) {
        self.book.split_loans(moving, side);
    }

    /// See [`Book::link_separated_security`].
    pub fn link_separated_security(&mut self) {
        self.book.link_separated_security();
    }

    /// See [`Book::record_recovered_receivable_payment`].
    pub fn record_recovered_receivable_payment(&mut self, payment: &Transfer) {
        self.book.record_recovered_receivable_payment(payment);
    }

    /// Starts a checkpoint of the current state and returns its header and first pages. `segment` contains
    /// the last applied entry.
    pub fn freeze(&mut self, segment: SegmentNumber) -> (CheckpointHeader, Vec<TablePage>) {
        let frozen = self.book.freeze();
        self.checkpoint_freeze_index = Some(self.last_applied_index);
        let header = CheckpointHeader {
            version: CHECKPOINT_VERSION,
            applied: self.last_applied_index.get(),
            replay_from: segment.get(),
            book: frozen.header,
        };
        (header, frozen.pages)
    }

    /// Returns about `pages_max` more pages of the last freeze, or `None` once all have been returned.
    pub fn take_frozen(&mut self, pages_max: usize) -> Option<Vec<TablePage>> {
        self.book.has_frozen().then(|| self.book.take_frozen(pages_max))
    }
}

fn checkpoint_load_error(error: CheckpointError) -> LedgerError {
    if error.is_corruption() { LedgerError::corrupt_history(error) } else { LedgerError::cannot_open(error) }
}

/// Verifies the list of retired records and, if a page was found corrupt since the last start, every page.
fn verify_retired_records(generation: &Generation, marker: &CorruptionMarker) -> Result<(), CheckpointError> {
    let list = Table::Retirement.number();
    if generation.location(PageId { table: list, page: 0 }).is_none() {
        return Ok(());
    }
    let verifies_all = marker.is_set();
    generation.load_where(&|id| verifies_all || id.table == list, &mut |_, _| Ok(()))?;
    if verifies_all && let Err(error) = marker.clear() {
        tracing::warn!("the checkpoint is intact, but the next start will verify it again: {error}");
    }
    Ok(())
}

/// Returns the ids of the accounts that a chunk touches, in the order of its opening balances.
pub fn touched_ids(chunk: &Chunk) -> Vec<AccountId> {
    let mut ids = Vec::with_capacity(chunk.touches.len());
    // Only the first record of each account is read.
    for (position, slots) in chunk.slots.iter().enumerate() {
        for (side, slot) in slots.iter().enumerate() {
            if chunk.touches.get(ids.len()).is_some_and(|touch| touch.slot == *slot) {
                let record = &chunk.records[position];
                ids.push(if side == 0 { record.debit_account_id } else { record.credit_account_id });
            }
        }
    }
    assert!(ids.len() == chunk.touches.len(), "every opening balance belongs to a record, in order");
    ids
}
