//! The sealed journal: segments and their id index in one directory, written once and queried for years.
//!
//! Sealing a chunk takes four steps: encode it, write and sync the segment under a temporary name, rename it,
//! and do the same for its index run. Only then is it visible to readers. A crash between any two steps
//! leaves at most a file to remove or a run to rebuild, which [`Journal::open`] handles. Queries take `&self`
//! and may run on any thread. They use an immutable snapshot of the segments and runs, which sealing and
//! merging replace atomically.
//!
//! **Invariants.** Sealed data is never rewritten. An error is never disguised as a result: if a lookup
//! cannot read a section that may contain its key, it returns an error. A corrupt section is identified and
//! does not affect other sections.
//!
//! Limits: up to [`OPEN_SEGMENTS_MAX`] segments are kept open, each using a file handle and about 10 KB. A
//! segment that is missing from the directory is looked up in the subdirectory `archive`, which may be a
//! separate mount. A segment that was missing or unreadable at the start is looked up again on each access.
//!
//! Deliberately not included: the tail records, which the book holds, and background threads. The caller
//! drives sealing and merging.

mod archive;
mod balance;
mod entries;
mod files;
mod find;
mod query;
mod reopen;
mod roots;
mod sums;
#[cfg(test)]
mod tests;

pub use crate::segment::{FileSection, JournalError};
pub use archive::ArchiveOutcome;
pub use entries::{AccountBalances, AccountTransfers, EntriesQuery};
pub use query::{QueryTransfers, SealedRecords};
pub use sums::PastBalances;

use crate::disk::Disk;
use crate::index::{
    IdRangeFilterCache, JournalIndexRun, SegmentEntries, build_shared_filter, merge, next_merge_group,
};
use crate::segment::{
    RECORDS_PER_BLOCK, Segment, SegmentChecksum, SegmentHash, SegmentReader, ZoneMap, encode_and_visit,
    first_record, u32_to_usize, usize_to_u32,
};
use fen_book::{
    AccountFilter, AccountId, AccountSlot, CHUNK_RECORDS, Chunk, QueryFilter, RecordNumber, Timestamp,
    Transfer,
};
use files::{JournalFiles, OpenSegments};
use parking_lot::{Mutex, RwLock};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, OnceLock};

pub use files::OPEN_SEGMENTS_MAX;

/// The number of records whose encoding takes about as long as one write of a segment's file.
const RECORDS_PER_SEAL_PAUSE: u32 = 2_048;

/// A record and its position.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FoundRecord {
    /// The record's number in the journal.
    pub number: RecordNumber,
    /// The record: a transfer, a burned id marker, or an expiry.
    pub record: Transfer,
}

/// Segment metadata that is available without opening the segment.
#[derive(Clone, Debug)]
struct SegmentMeta {
    hash: SegmentHash,
    zone_map: ZoneMap,
    /// The checksum of bytes with that hash. It is known once this process has sealed or scrubbed the segment.
    checksum: OnceLock<SegmentChecksum>,
}

/// An immutable snapshot of the sealed segments and runs.
#[derive(Clone, Default)]
struct SealedSnapshot {
    /// The segments by number. An error explains why a segment is unusable.
    segments: Vec<Result<Arc<SegmentMeta>, JournalError>>,
    /// The index runs in segment order. No two cover the same segment.
    index_runs: Vec<Arc<JournalIndexRun>>,
    /// The reason why some segment has no run. While it is set, lookups cannot report "not found".
    missing_index_error: Option<JournalError>,
}

/// The sealed journal. See the module documentation.
pub struct Journal {
    files: JournalFiles,
    open_segments: OpenSegments,
    sealed_snapshot: RwLock<Arc<SealedSnapshot>>,
    /// Held while a chunk is sealed, so that chunks are sealed sequentially.
    seal_lock: Mutex<()>,
    /// Held while runs are merged.
    merge_lock: Mutex<()>,
    /// Held while a segment is moved to the archive. Sealing does not wait for it, because the archive may hang.
    archive_lock: Mutex<()>,
    /// The number of segments that have been moved to the archive. They are the oldest ones.
    archived_segment_count: AtomicU32,
    merkle_root_cache: Mutex<roots::SegmentRootCache>,
    /// Index corruption that was repaired and has not been reported yet.
    unreported_repairs: Mutex<Vec<JournalError>>,
    uses_id_ranges: AtomicBool,
    range_filters: Mutex<IdRangeFilterCache>,
}

/// Returns a record's segment and its position within that segment.
fn locate_record(number: RecordNumber) -> (u64, u32) {
    let records = CHUNK_RECORDS as u64;
    (number.get() / records, u32::try_from(number.get() % records).unwrap_or(0))
}

impl Journal {
    /// Opens the journal, creating its directory if necessary. Removes files left over from a crash and
    /// rebuilds missing index runs. A corrupt or missing segment does not prevent opening; see
    /// [`Journal::corruption_errors`].
    pub fn open(disk: Arc<dyn Disk>, directory: &Path) -> Result<Self, JournalError> {
        let files = JournalFiles::open(disk, directory)?;
        let listing = files.clean_up_and_list()?;
        let journal = Self {
            files,
            open_segments: OpenSegments::default(),
            sealed_snapshot: RwLock::default(),
            seal_lock: Mutex::default(),
            merge_lock: Mutex::default(),
            archive_lock: Mutex::default(),
            archived_segment_count: AtomicU32::new(0),
            merkle_root_cache: Mutex::default(),
            unreported_repairs: Mutex::default(),
            uses_id_ranges: AtomicBool::new(false),
            range_filters: Mutex::default(),
        };
        let mut sealed = SealedSnapshot {
            segments: listing.load_segment_metas(&journal.files),
            ..SealedSnapshot::default()
        };
        let mut errors = sealed.segments.iter().filter_map(|segment_meta| segment_meta.as_ref().err());
        if let Some(error) = errors.find(|error| error.is_unsupported_format()) {
            return Err(error.clone());
        }
        for segments in &listing.index_runs {
            match journal.files.open_run(segments) {
                Ok(run) => sealed.index_runs.push(run),
                // The corrupt run would shadow the runs that replace it.
                Err(JournalError::Corrupt { file, .. }) => journal.files.remove(&file)?,
                Err(error) => return Err(error),
            }
        }
        // An archive that is not mounted lists nothing.
        if sealed.segments.iter().any(Result::is_err)
            && let Ok(Some(number)) = journal.files.last_archived()
        {
            journal.count_as_archived(number);
        }
        journal.publish_snapshot(|current| *current = sealed);
        journal.index_missing_segments()?;
        // An earlier release or a crash may have left the count behind. A full disk must not prevent opening.
        if let Some(number) = listing.last_archived_segment {
            journal.count_as_archived(number);
            let _best_effort = journal.files.record_archived(number);
        }
        Ok(journal)
    }

    fn sealed_snapshot(&self) -> Arc<SealedSnapshot> {
        Arc::clone(&self.sealed_snapshot.read())
    }

    /// Publishes a new snapshot to readers.
    fn publish_snapshot(&self, change: impl FnOnce(&mut SealedSnapshot)) {
        let mut current = self.sealed_snapshot.write();
        let mut next = SealedSnapshot::clone(&current);
        change(&mut next);
        *current = Arc::new(next);
    }

    /// Returns the hash in a segment's file name, regardless of the file's content.
    pub fn hash_in_file_name(&self, number: u32) -> Option<SegmentHash> {
        self.files.hash_in_file_name(number)
    }

    /// Returns the number of sealed chunks, which is also the number of the next chunk.
    pub fn sealed_chunk_count(&self) -> u32 {
        usize_to_u32(self.sealed_snapshot().segments.len())
    }

    /// Returns the number of the first unsealed record.
    pub fn first_unsealed_record(&self) -> RecordNumber {
        first_record(self.sealed_chunk_count())
    }

    /// Returns the hash of every usable segment with its number. These are the leaves of a proof. Unusable
    /// segments are omitted, so the list may have gaps.
    pub fn segment_hashes(&self) -> Vec<(u32, SegmentHash)> {
        let view = self.sealed_snapshot();
        let segment_meta = (0u32..).zip(&view.segments);
        segment_meta
            .filter_map(|(number, segment_meta)| {
                segment_meta.as_ref().ok().map(|segment_meta| (number, segment_meta.hash))
            })
            .collect()
    }

    /// Returns a segment's hash, or `None` if it is not sealed or is unusable.
    pub fn segment_hash(&self, number: u32) -> Option<SegmentHash> {
        let view = self.sealed_snapshot();
        view.segments.get(u32_to_usize(number))?.as_ref().ok().map(|segment_meta| segment_meta.hash)
    }

    /// Returns the errors that make segments or their index unusable.
    pub fn corruption_errors(&self) -> Vec<JournalError> {
        let view = self.sealed_snapshot();
        view.segments
            .iter()
            .filter_map(|segment_meta| segment_meta.as_ref().err().cloned())
            .chain(view.missing_index_error.clone())
            .collect()
    }

    /// Reads a whole segment and verifies it against the hash in its name.
    pub fn verify_segment(&self, number: u32) -> Result<(), JournalError> {
        let view = self.sealed_snapshot();
        let segment_meta = self.segment_meta(&view, number)?;
        self.segment_in_snapshot(&view, number)?.verify(&segment_meta.hash)
    }

    /// Reads a whole segment and checks it for accidental corruption, with a fraction of the CPU time of
    /// [`Self::verify_segment`]. The SHA-256 is computed only for a file that this process has neither sealed nor
    /// scrubbed, or whose checksum has changed.
    pub fn scrub_segment(&self, number: u32) -> Result<(), JournalError> {
        let view = self.sealed_snapshot();
        let (meta, segment) = (self.segment_meta(&view, number)?, self.segment_in_snapshot(&view, number)?);
        if let Some(expected) = meta.checksum.get()
            && segment.read_checksum()? == *expected
        {
            return Ok(());
        }
        let checksum = segment.verify_and_checksum(&meta.hash)?;
        meta.checksum.get_or_init(|| checksum);
        Ok(())
    }

    fn segment_meta(&self, view: &SealedSnapshot, number: u32) -> Result<Arc<SegmentMeta>, JournalError> {
        match view.segments.get(u32_to_usize(number)) {
            Some(Err(error)) if reopen::may_be_transient(error) => self.reload_segment_meta(number, error),
            Some(segment_meta) => segment_meta.clone(),
            None => Err(JournalError::NotSealed {
                record_number: first_record(number),
                first_unsealed: self.first_unsealed_record(),
            }),
        }
    }

    fn segment_in_snapshot(&self, view: &SealedSnapshot, number: u32) -> Result<Arc<Segment>, JournalError> {
        let segment_meta = self.segment_meta(view, number)?;
        self.open_segments.get_or_open(number, || self.files.open_segment(number, &segment_meta.hash))
    }

    /// Returns the reader in `cached` if it reads this segment. Otherwise, replaces it with one that does.
    fn cached_reader<'r>(
        &self,
        cached: &'r mut Option<SegmentReader>,
        view: &SealedSnapshot,
        number: u32,
    ) -> Result<&'r mut SegmentReader, JournalError> {
        cached.take_if(|reader| reader.segment().number() != number);
        match cached {
            Some(reader) => Ok(reader),
            None => Ok(cached.insert(SegmentReader::new(self.segment_in_snapshot(view, number)?))),
        }
    }

    /// Returns a sealed segment, opening it if necessary.
    pub fn segment(&self, number: u32) -> Result<Arc<Segment>, JournalError> {
        self.segment_in_snapshot(&self.sealed_snapshot(), number)
    }

    /// Lets the index of later segments list ascending ids as ranges, which is much cheaper. Releases up to 0.3.0
    /// cannot open such a journal.
    pub fn enable_id_ranges(&self) {
        self.uses_id_ranges.store(true, Ordering::Relaxed);
    }

    /// Seals the next chunk, and returns once it is durable, indexed and visible. `account_ids` lists the
    /// accounts in `chunk.touches`. Sealing a chunk again is idempotent, except that it restores a lost
    /// segment.
    pub fn seal(&self, chunk: &Chunk, account_ids: &[AccountId]) -> Result<SegmentHash, JournalError> {
        self.seal_with_pauses(chunk, account_ids, &mut || {})
    }

    /// Like [`Journal::seal`], and calls `pause` about 70 times, after similar amounts of work, so that the caller
    /// can pace it.
    pub fn seal_with_pauses(
        &self,
        chunk: &Chunk,
        account_ids: &[AccountId],
        pause: &mut dyn FnMut(),
    ) -> Result<SegmentHash, JournalError> {
        // The lock also keeps the ranges of all runs disjoint, because only sealing adds ranges.
        let sealing = self.seal_lock.lock();
        let view = self.sealed_snapshot();
        let other_runs = self.uses_id_ranges.load(Ordering::Relaxed).then_some(&view.index_runs[..]);
        let mut entries = SegmentEntries::for_segment(chunk.number);
        let bytes = encode_and_visit(chunk, account_ids, &mut |first, records| {
            entries.add_block(first, records, other_runs);
            if first.is_multiple_of(RECORDS_PER_SEAL_PAUSE) {
                pause();
            }
        });
        pause();
        // The checksum comes first, so that it cannot vouch for bytes that changed in memory after they were hashed.
        let checksum = SegmentChecksum::compute(&bytes);
        let hash = SegmentHash::compute_with_pauses(&bytes, pause);
        match view.segments.get(u32_to_usize(chunk.number)) {
            Some(Ok(segment_meta)) if segment_meta.hash == hash => return Ok(hash),
            Some(Ok(_)) => {
                let reason = "a different segment is already sealed with this number";
                return Err(JournalError::OutOfOrder { chunk_number: chunk.number, reason });
            }
            Some(Err(error)) if !error.is_repairable() => return Err(error.clone()),
            Some(Err(_)) => {
                drop(sealing);
                self.install_segment(chunk.number, &hash, &bytes)?;
                return Ok(hash);
            }
            None => {}
        }
        let segment_meta = self.write_segment(&view, chunk.number, &hash, &bytes, pause)?;
        let segment_meta = SegmentMeta { checksum: OnceLock::from(checksum), ..segment_meta };
        pause();
        let run = self.files.write_segment_run(chunk.number, entries)?;
        self.publish_snapshot(|sealed| {
            sealed.segments.push(Ok(Arc::new(segment_meta)));
            sealed.index_runs.push(run);
        });
        Ok(hash)
    }

    fn write_segment(
        &self,
        view: &SealedSnapshot,
        number: u32,
        hash: &SegmentHash,
        bytes: &[u8],
        pause: &mut dyn FnMut(),
    ) -> Result<SegmentMeta, JournalError> {
        if u32_to_usize(number) > view.segments.len() {
            return Err(JournalError::OutOfOrder {
                chunk_number: number,
                reason: "the previous segment is not sealed",
            });
        }
        self.files.write_segment(number, hash, bytes, pause)?;
        self.open_segments.evict(number);
        let segment = self.files.open_segment(number, hash)?;
        Ok(SegmentMeta { hash: *hash, zone_map: segment.zone_map().clone(), checksum: OnceLock::new() })
    }

    /// Returns a segment's hash and its verified bytes, which another replica needs to install it.
    pub fn read_segment(&self, number: u32) -> Result<(SegmentHash, Vec<u8>), JournalError> {
        let view = self.sealed_snapshot();
        let segment_meta = self.segment_meta(&view, number)?;
        Ok((
            segment_meta.hash,
            self.segment_in_snapshot(&view, number)?.read_verified_bytes(&segment_meta.hash)?,
        ))
    }

    /// Durably installs and indexes a segment from another replica: either the next segment, or one that is
    /// corrupt or lost locally. `hash` is the value that the replicas agreed on, and the bytes must match it.
    /// An intact segment with a different hash is not replaced.
    pub fn install_segment(&self, number: u32, hash: &SegmentHash, bytes: &[u8]) -> Result<(), JournalError> {
        let reject = |reason| JournalError::OutOfOrder { chunk_number: number, reason };
        if SegmentHash::compute(bytes) != *hash {
            return Err(reject("its content does not match its hash"));
        }
        if crate::segment::parse_segment_number(bytes) != Some(number) {
            return Err(reject("its content belongs to a different segment number"));
        }
        {
            let _guard = self.seal_lock.lock();
            let view = self.sealed_snapshot();
            match view.segments.get(u32_to_usize(number)) {
                Some(Ok(segment_meta)) if segment_meta.hash != *hash => {
                    return Err(reject("a different segment is already sealed with this number"));
                }
                Some(Err(error)) if !error.is_repairable() => return Err(error.clone()),
                Some(Ok(_) | Err(_)) | None => {}
            }
            let segment_meta = self.write_segment(&view, number, hash, bytes, &mut || {}).map(Arc::new)?;
            self.publish_snapshot(|sealed| match sealed.segments.get_mut(u32_to_usize(number)) {
                Some(entry) => *entry = Ok(segment_meta),
                None => sealed.segments.push(Ok(segment_meta)),
            });
        }
        self.index_missing_segments()
    }

    /// Like [`Journal::install_segment`], for one of many consecutive segments. Each index run holds a file
    /// handle, so the runs up to this segment are merged whenever a merge is due.
    pub fn install_segment_and_merge(
        &self,
        number: u32,
        hash: &SegmentHash,
        bytes: &[u8],
    ) -> Result<(), JournalError> {
        self.install_segment(number, hash, bytes)?;
        let settled = number.saturating_add(1);
        while next_merge_group(&self.sealed_snapshot().index_runs, settled).is_some() {
            self.merge_once(settled)?;
        }
        Ok(())
    }

    /// Merges eight index runs into one if a merge is due. Otherwise, builds a shared filter for eight runs
    /// that cannot be merged yet. Call it repeatedly while it returns `true`. It may run concurrently with
    /// sealing and reading, and is safe to interrupt at any time.
    ///
    /// Segments from `settled` onwards are not merged. A replay from a checkpoint skips the runs that it has
    /// not reached yet, and could not skip a run that spans the checkpoint.
    ///
    /// A corrupt run is rebuilt instead of merged.
    pub fn merge_once(&self, settled: u32) -> Result<bool, JournalError> {
        match self.merge_runs_if_due(settled) {
            Err(error) if error.is_corruption() => {
                // If nothing is left to repair, another thread has already replaced the corrupt run.
                Ok(self.repair_index()? > 0 || self.merge_runs_if_due(settled)?)
            }
            outcome => outcome,
        }
    }

    fn merge_runs_if_due(&self, settled: u32) -> Result<bool, JournalError> {
        let _guard = self.merge_lock.lock();
        let view = self.sealed_snapshot();
        let Some(runs) = next_merge_group(&view.index_runs, settled) else {
            return build_shared_filter(&view.index_runs);
        };
        let (Some(first), Some(last)) = (runs.first(), runs.last()) else { return Ok(false) };
        let segments = *first.segment_range().start()..=*last.segment_range().end();
        let merged = self.files.write_run(&segments, |write| merge(runs, write))?;
        self.publish_snapshot(|sealed| {
            sealed.index_runs.retain(|run| !segments.contains(run.segment_range().start()));
            let index =
                sealed.index_runs.partition_point(|run| run.segment_range().start() < segments.start());
            sealed.index_runs.insert(index, merged);
        });
        for run in runs {
            self.files.remove(run.path())?;
        }
        Ok(true)
    }

    /// Reads the whole index and returns any corruption found. [`Journal::repair_index`] repairs it.
    pub fn verify_index(&self) -> Vec<JournalError> {
        self.sealed_snapshot().index_runs.iter().filter_map(|run| run.verify().err()).collect()
    }

    /// Reads one segment's share of the index, and runs [`Journal::repair_index`] if it is corrupt. Returns the number of
    /// corrupt runs. Calling it for every segment checks the whole index in small steps.
    pub fn scrub_index_share(&self, segment: u32) -> Result<u32, JournalError> {
        let view = self.sealed_snapshot();
        let run = view.index_runs.iter().find(|run| run.segment_range().contains(&segment));
        if run.is_some_and(|run| run.verify_share(segment).is_err()) { self.repair_index() } else { Ok(0) }
    }

    /// Reads the whole index and rebuilds corrupt runs from the segments. Returns the number of corrupt runs.
    /// Each is replaced atomically, so concurrent queries never miss a record.
    pub fn repair_index(&self) -> Result<u32, JournalError> {
        let _guard = self.merge_lock.lock();
        let view = self.sealed_snapshot();
        let mut count = 0;
        for run in &view.index_runs {
            let Err(error) = run.verify() else { continue };
            let mut new_runs = Vec::new();
            for number in run.segment_range().clone() {
                new_runs.push(self.files.write_segment_run(number, self.entries_of_segment(&view, number)?)?);
            }
            // A single-segment run has already overwritten the corrupt file.
            let is_replaced = new_runs.iter().any(|new| new.path() == run.path());
            self.publish_snapshot(|sealed| {
                sealed.index_runs.retain(|other| !Arc::ptr_eq(other, run));
                sealed.index_runs.extend(new_runs);
                sealed.index_runs.sort_by_key(|run| *run.segment_range().start());
            });
            if !is_replaced {
                self.files.remove(run.path())?;
            }
            self.unreported_repairs.lock().push(error);
            count += 1;
        }
        Ok(count)
    }

    /// Returns the index corruption that was repaired since the last call.
    pub fn take_repaired_errors(&self) -> Vec<JournalError> {
        std::mem::take(&mut *self.unreported_repairs.lock())
    }

    /// Builds a run for every segment that has none, as after a failed installation. Returns an error if a run cannot
    /// be written. While a segment has no run, lookups return an error instead of "not found".
    pub fn index_missing_segments(&self) -> Result<(), JournalError> {
        let _guard = self.merge_lock.lock();
        let _sealing_guard = self.seal_lock.lock();
        let view = self.sealed_snapshot();
        let (mut unindexed, mut write_error) = (None, None);
        let mut new_runs = Vec::new();
        let mut runs = view.index_runs.iter().map(|run| run.segment_range()).peekable();
        for number in 0..usize_to_u32(view.segments.len()) {
            while runs.next_if(|run| *run.end() < number).is_some() {}
            if runs.peek().is_some_and(|run| run.contains(&number)) {
                continue;
            }
            match self.entries_of_segment(&view, number) {
                Ok(entries) => match self.files.write_segment_run(number, entries) {
                    Ok(run) => new_runs.push(run),
                    Err(error) => {
                        write_error = Some(error);
                        break;
                    }
                },
                Err(error) => unindexed = Some(error),
            }
        }
        self.publish_snapshot(|sealed| {
            sealed.index_runs.extend(new_runs);
            sealed.index_runs.sort_by_key(|run| *run.segment_range().start());
            sealed.missing_index_error = write_error.clone().or(unindexed);
        });
        write_error.map_or(Ok(()), Err)
    }

    fn entries_of_segment(&self, view: &SealedSnapshot, number: u32) -> Result<SegmentEntries, JournalError> {
        let segment = self.segment_in_snapshot(view, number)?;
        let mut entries = SegmentEntries::for_segment(number);
        for first in (0..usize_to_u32(CHUNK_RECORDS)).step_by(RECORDS_PER_BLOCK) {
            let block = segment.read_block(first / usize_to_u32(RECORDS_PER_BLOCK))?;
            for (position, row) in (first..).zip(0..RECORDS_PER_BLOCK) {
                entries.add_record_keys(position, block.id(row), block.resolved_pending_id(row));
            }
        }
        Ok(entries)
    }

    /// Returns the record with this number.
    pub fn read_record(&self, number: RecordNumber) -> Result<Transfer, JournalError> {
        let (segment, position) = locate_record(number);
        let segment = u32::try_from(segment).map_err(|_| JournalError::NotSealed {
            record_number: number,
            first_unsealed: self.first_unsealed_record(),
        })?;
        self.segment(segment)?.read_record(position)
    }

    /// Returns an account's sealed transfers, in the filter's order and up to its limit. `newest_chunk` is
    /// the last sealed chunk that references the account, or `None` if there is none. A later chunk also works
    /// but is slower. The account is identified by its slot, and `filter.account_id` is ignored.
    pub fn account_transfers(
        &self,
        slot: AccountSlot,
        newest_chunk: Option<u32>,
        filter: &AccountFilter,
    ) -> AccountTransfers<'_> {
        AccountTransfers::new(self, EntriesQuery::over_all_records(slot, newest_chunk, filter))
    }

    /// Like [`Journal::account_transfers`], with the account's balances after each transfer.
    pub fn account_balances(
        &self,
        slot: AccountSlot,
        newest_chunk: Option<u32>,
        filter: &AccountFilter,
    ) -> AccountBalances<'_> {
        self.account_entries(EntriesQuery::over_all_records(slot, newest_chunk, filter))
    }

    /// Like [`Journal::account_balances`], limited to a range of records.
    pub fn account_entries(&self, query: EntriesQuery) -> AccountBalances<'_> {
        AccountBalances::new(self, query)
    }

    /// Returns the number of the first sealed record with a timestamp of at least `timestamp`, or of the
    /// first unsealed record if there is none. Reads one block.
    pub fn record_number_at_timestamp(&self, timestamp: Timestamp) -> Result<RecordNumber, JournalError> {
        self.search_by_timestamp(timestamp).map_err(|(error, _)| error)
    }

    /// Like [`Journal::record_number_at_timestamp`], but returns an empty range at that number. If the section
    /// needed for the search is corrupt, returns that section's range, so a read from its start or up to its
    /// end reports the corruption and misses nothing else.
    pub fn record_range_at_timestamp(&self, timestamp: Timestamp) -> Range<RecordNumber> {
        match self.search_by_timestamp(timestamp) {
            Ok(number) => number..number,
            Err((_, unreadable)) => unreadable,
        }
    }

    fn search_by_timestamp(
        &self,
        timestamp: Timestamp,
    ) -> Result<RecordNumber, (JournalError, Range<RecordNumber>)> {
        let view = self.sealed_snapshot();
        let zone = |index: usize| {
            view.segments.get(index)?.as_ref().ok().map(|segment_meta| &segment_meta.zone_map.timestamps)
        };
        // Timestamps never decrease, so an unreadable segment is bounded by its neighbours' timestamps.
        let count = view.segments.len();
        let begin =
            (0..count).rev().find(|index| zone(*index).is_some_and(|timestamps| timestamps.max < timestamp));
        let begin = begin.map_or(0, |below| below + 1);
        let end = (begin..count).find(|index| zone(*index).is_some()).unwrap_or(count);
        let is_in_readable_segment =
            begin == end || zone(end).is_some_and(|timestamps| timestamps.min < timestamp);
        let number = usize_to_u32(if is_in_readable_segment { end } else { begin });
        if u32_to_usize(number) == count
            || zone(u32_to_usize(number)).is_some_and(|timestamps| timestamps.min >= timestamp)
        {
            return Ok(first_record(number));
        }
        let segment = self.segment_in_snapshot(&view, number).map_err(|error| {
            let end_segment = usize_to_u32(if is_in_readable_segment { end + 1 } else { end });
            (error, first_record(number)..first_record(end_segment))
        })?;
        let record = |position: u32| RecordNumber::new(first_record(number).get() + u64::from(position));
        segment.position_at_timestamp(timestamp).map(record).map_err(|error| {
            let first = segment.block_at_timestamp(timestamp) * usize_to_u32(RECORDS_PER_BLOCK);
            (error, record(first)..record(first + usize_to_u32(RECORDS_PER_BLOCK)))
        })
    }

    /// Returns the sealed transfers below a record number that match the filter, in its order and up to its
    /// limit. Pass the number of the tail's first record, so that no transfer is returned twice while a chunk
    /// is being sealed.
    pub fn query_transfers(&self, filter: &QueryFilter, below: RecordNumber) -> QueryTransfers<'_> {
        self.query_transfers_in_range(filter, RecordNumber::ZERO..below)
    }

    /// Like [`Journal::query_transfers`], limited to a range of records.
    pub fn query_transfers_in_range(
        &self,
        filter: &QueryFilter,
        numbers: Range<RecordNumber>,
    ) -> QueryTransfers<'_> {
        QueryTransfers::new(self, filter, numbers)
    }

    /// Returns every sealed record from `from` onwards, in order. Used for audits, exports and feeds.
    pub fn records_from(&self, from: RecordNumber) -> SealedRecords<'_> {
        SealedRecords::new(self, from)
    }
}
