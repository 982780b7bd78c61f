//! The sealed journal: segments and their id index in one directory, written once and asked for years.
//!
//! A chunk is sealed in four steps: encode, write and sync the segment under another name, rename, the same for its
//! index run; only then do readers see it. A crash between any two leaves at most a file to remove or a run to make
//! again, and [`Journal::open`] does so. Questions are asked through `&self` from any thread: they work on an
//! immutable list of segments and runs that sealing and merging replace as a whole.
//!
//! **Invariants.** What was sealed is never rewritten. A fault is never an answer: where a look-up could not see a
//! piece that may hold what it looks for, it says so. A damaged piece is named and hides no other.
//!
//! Limits: up to [`OPEN_SEGMENTS_MAX`] segments are held open (a file handle and about 10 KB each). A segment that is
//! not in the directory is looked for in its folder `archive`, which may be a mount elsewhere.
//!
//! Deliberately absent: the records of the tail (the book has them) and any thread (the caller seals and merges).

mod archive;
mod balance;
mod entries;
mod files;
mod query;
mod roots;
mod sums;
#[cfg(test)]
mod tests;

pub use crate::segment::{JournalError, Section};
pub use archive::ArchiveOutcome;
pub use entries::{AccountBalances, AccountTransfers, EntriesQuery};
pub use query::{QueryTransfers, Records};
pub use sums::PastBalances;

use crate::disk::Disk;
use crate::index::{KeyKind, Run, SegmentEntries, candidates, next_merge_group, merge, share_filter};
use crate::segment::{
    BLOCK_RECORDS, SegmentReader, Segment, SegmentHash, Zone, encode, first_record, narrow, wide,
};
use fen_book::{
    AccountFilter, AccountId, AccountSlot, CHUNK_RECORDS, Chunk, QueryFilter, RecordNumber, Timestamp, Transfer,
    TransferId,
};
use files::{Files, OpenSegments};
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

pub use files::OPEN_SEGMENTS_MAX;

/// A record, and where it stands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FoundRecord {
    /// Its place in the journal.
    pub number: RecordNumber,
    /// The record: a transfer, the mark of a burned id, or an expiry.
    pub record: Transfer,
}

/// A segment as the journal knows it without opening it.
#[derive(Clone, Debug)]
struct SegmentMeta {
    hash: SegmentHash,
    zone: Zone,
}

/// What is sealed at one moment; never changed, only replaced.
#[derive(Clone, Default)]
struct SealedSnapshot {
    /// By number; where there is a fault, why the segment cannot be used.
    segments: Vec<Result<Arc<SegmentMeta>, JournalError>>,
    /// By rising segment, no two of one segment.
    runs: Vec<Arc<Run>>,
    /// Why some segment has no run; while there is one, "not found" cannot be said.
    unindexed: Option<JournalError>,
}

/// See the module's words.
pub struct Journal {
    files: Files,
    open: OpenSegments,
    sealed: RwLock<Arc<SealedSnapshot>>,
    /// Held while a chunk is sealed; chunks come one after another.
    sealing: Mutex<()>,
    /// Held while runs are merged.
    merging: Mutex<()>,
    roots: Mutex<roots::Roots>,
    /// What was damaged in the index and made again, until somebody tells of it.
    repaired: Mutex<Vec<JournalError>>,
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The segment of a record, and its position there.
fn locate_record(number: RecordNumber) -> (u64, u32) {
    let records = u64::from(narrow(CHUNK_RECORDS));
    (number.get() / records, u32::try_from(number.get() % records).unwrap_or(0))
}

impl Journal {
    /// Opens the journal in a directory, which is created where there is none. Left-overs of a crash are removed
    /// and missing index runs made again. A damaged or missing segment does not stop it: see [`Journal::damage`].
    pub fn open(disk: Arc<dyn Disk>, directory: &Path) -> Result<Self, JournalError> {
        let files = Files::open(disk, directory)?;
        let listing = files.clean()?;
        let journal = Self {
            files,
            open: OpenSegments::default(),
            sealed: RwLock::default(),
            sealing: Mutex::default(),
            merging: Mutex::default(),
            roots: Mutex::default(),
            repaired: Mutex::default(),
        };
        let mut sealed = SealedSnapshot { segments: listing.segments(&journal.files), ..SealedSnapshot::default() };
        let mut errors = sealed.segments.iter().filter_map(|segment_meta| segment_meta.as_ref().err());
        if let Some(error) = errors.find(|error| error.is_unsupported_format()) {
            return Err(error.clone());
        }
        for segments in &listing.runs {
            match journal.files.open_run(segments) {
                Ok(run) => sealed.runs.push(run),
                // It would hide the runs that replace it.
                Err(JournalError::Corrupt { file, .. }) => journal.files.remove(&file)?,
                Err(error) => return Err(error),
            }
        }
        journal.publish(|current| *current = sealed);
        journal.index_missing_segments()?;
        Ok(journal)
    }

    fn view(&self) -> Arc<SealedSnapshot> {
        Arc::clone(&self.sealed.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Replaces what readers see.
    fn publish(&self, change: impl FnOnce(&mut SealedSnapshot)) {
        let mut current = self.sealed.write().unwrap_or_else(PoisonError::into_inner);
        let mut next = SealedSnapshot::clone(&current);
        change(&mut next);
        *current = Arc::new(next);
    }

    /// The hash in the name of a segment's file, whatever the file holds.
    pub fn hash_in_file_name(&self, number: u32) -> Option<SegmentHash> {
        self.files.hash_in_file_name(number)
    }

    /// How many chunks are sealed: the number of the next.
    pub fn chunks(&self) -> u32 {
        narrow(self.view().segments.len())
    }

    /// The number of the first record that is not sealed.
    pub fn end(&self) -> RecordNumber {
        first_record(self.chunks())
    }

    /// The hash of every usable segment, by number: the leaves of a proof.
    pub fn segment_hashes(&self) -> Vec<(u32, SegmentHash)> {
        let view = self.view();
        let segment_meta = (0u32..).zip(&view.segments);
        segment_meta.filter_map(|(number, segment_meta)| segment_meta.as_ref().ok().map(|segment_meta| (number, segment_meta.hash))).collect()
    }

    /// The hash of a segment; `None` where it is not sealed or cannot be used.
    pub fn segment_hash(&self, number: u32) -> Option<SegmentHash> {
        let view = self.view();
        view.segments.get(wide(number))?.as_ref().ok().map(|segment_meta| segment_meta.hash)
    }

    /// Why segments, or the index of segments, cannot be used.
    pub fn corruption(&self) -> Vec<JournalError> {
        let view = self.view();
        view.segments
            .iter()
            .filter_map(|segment_meta| segment_meta.as_ref().err().cloned())
            .chain(view.unindexed.clone())
            .collect()
    }

    /// Reads every byte of a segment and compares it with its name.
    pub fn verify_segment(&self, number: u32) -> Result<(), JournalError> {
        let view = self.view();
        let segment_meta = self.segment_meta(&view, number)?;
        self.segment_in(&view, number)?.verify(&segment_meta.hash)
    }

    fn segment_meta<'a>(&self, view: &'a SealedSnapshot, number: u32) -> Result<&'a Arc<SegmentMeta>, JournalError> {
        match view.segments.get(wide(number)) {
            Some(segment_meta) => segment_meta.as_ref().map_err(JournalError::clone),
            None => Err(JournalError::NotSealed { number: first_record(number), end: self.end() }),
        }
    }

    fn segment_in(&self, view: &SealedSnapshot, number: u32) -> Result<Arc<Segment>, JournalError> {
        let segment_meta = self.segment_meta(view, number)?;
        self.open.get(number, || self.files.open_segment(number, &segment_meta.hash))
    }

    /// A sealed segment, opened if it is not.
    pub fn segment(&self, number: u32) -> Result<Arc<Segment>, JournalError> {
        self.segment_in(&self.view(), number)
    }

    /// Seals the next chunk: returns when it is durable, indexed and visible. `account_ids` names the accounts of
    /// `chunk.touches`. Handing over once more what is sealed already changes nothing, but puts back a segment that
    /// was lost.
    pub fn seal(&self, chunk: &Chunk, account_ids: &[AccountId]) -> Result<SegmentHash, JournalError> {
        let bytes = encode(chunk, account_ids);
        let hash = SegmentHash::of(&bytes);
        let sealing = locked(&self.sealing);
        let view = self.view();
        match view.segments.get(wide(chunk.number)) {
            Some(Ok(segment_meta)) if segment_meta.hash == hash => return Ok(hash),
            Some(Ok(_)) => {
                let reason = "another is sealed under its number";
                return Err(JournalError::OutOfOrder { number: chunk.number, reason });
            }
            Some(Err(error)) if !error.is_repairable() => return Err(error.clone()),
            Some(Err(_)) => {
                drop(sealing);
                self.install_segment(chunk.number, &hash, &bytes)?;
                return Ok(hash);
            }
            None => {}
        }
        let segment_meta = self.write_segment(&view, chunk.number, &hash, &bytes)?;
        let mut entries = SegmentEntries::of(chunk.number);
        for (position, record) in (0u32..).zip(&chunk.records) {
            entries.add(position, record.id, record.ended_id());
        }
        let run = self.files.write_segment_run(chunk.number, entries)?;
        self.publish(|sealed| {
            sealed.segments.push(Ok(Arc::new(segment_meta)));
            sealed.runs.push(run);
        });
        Ok(hash)
    }

    fn write_segment(
        &self,
        view: &SealedSnapshot,
        number: u32,
        hash: &SegmentHash,
        bytes: &[u8],
    ) -> Result<SegmentMeta, JournalError> {
        if wide(number) > view.segments.len() {
            return Err(JournalError::OutOfOrder { number, reason: "the one before it is not sealed" });
        }
        self.files.write_segment(number, hash, bytes)?;
        self.open.evict(number);
        let segment = self.files.open_segment(number, hash)?;
        Ok(SegmentMeta { hash: *hash, zone: segment.zone().clone() })
    }

    /// A segment's hash and all its bytes, compared with each other: what another replica needs to put it in place.
    pub fn read_segment(&self, number: u32) -> Result<(SegmentHash, Vec<u8>), JournalError> {
        let view = self.view();
        let segment_meta = self.segment_meta(&view, number)?;
        Ok((segment_meta.hash, self.segment_in(&view, number)?.read_all(&segment_meta.hash)?))
    }

    /// Puts a segment from another replica in place, durable and indexed: the next one, or one that is damaged or
    /// lost here. `hash` is what the replicas agreed on, and the bytes must be its; a segment that is sound and
    /// differs is not replaced.
    pub fn install_segment(&self, number: u32, hash: &SegmentHash, bytes: &[u8]) -> Result<(), JournalError> {
        let reject = |reason| JournalError::OutOfOrder { number, reason };
        if SegmentHash::of(bytes) != *hash {
            return Err(reject("its bytes are not those of its hash"));
        }
        if crate::segment::number_of(bytes) != Some(number) {
            return Err(reject("its bytes are those of another number"));
        }
        {
            let _guard = locked(&self.sealing);
            let view = self.view();
            match view.segments.get(wide(number)) {
                Some(Ok(segment_meta)) if segment_meta.hash != *hash => {
                    return Err(reject("another is sealed under its number"));
                }
                Some(Err(error)) if !error.is_repairable() => return Err(error.clone()),
                Some(Ok(_) | Err(_)) | None => {}
            }
            let segment_meta = self.write_segment(&view, number, hash, bytes).map(Arc::new)?;
            self.publish(|sealed| match sealed.segments.get_mut(wide(number)) {
                Some(entry) => *entry = Ok(segment_meta),
                None => sealed.segments.push(Ok(segment_meta)),
            });
        }
        self.index_missing_segments()
    }

    /// Merges eight index runs into one where that is due, or else gives eight that have to wait a filter in common. Call
    /// it again while it answers true; it may run beside sealing and reading, and being interrupted at any moment does no
    /// harm.
    ///
    /// Segments from `settled` on are left alone: a replay that starts at a checkpoint skips the runs of what it
    /// has not come to, and a run that reached over the checkpoint could not be skipped.
    ///
    /// A damaged run is not merged but made again.
    pub fn merge_once(&self, settled: u32) -> Result<bool, JournalError> {
        match self.merge_due(settled) {
            Err(error) if error.is_corruption() && self.repair_index()? > 0 => Ok(true),
            outcome => outcome,
        }
    }

    fn merge_due(&self, settled: u32) -> Result<bool, JournalError> {
        let _guard = locked(&self.merging);
        let view = self.view();
        let Some(runs) = next_merge_group(&view.runs, settled) else { return share_filter(&view.runs) };
        let (Some(first), Some(last)) = (runs.first(), runs.last()) else { return Ok(false) };
        let segments = *first.segments().start()..=*last.segments().end();
        let merged = self.files.write_run(&segments, |write| merge(runs, write))?;
        self.publish(|sealed| {
            sealed.runs.retain(|run| !segments.contains(run.segments().start()));
            let index = sealed.runs.partition_point(|run| run.segments().start() < segments.start());
            sealed.runs.insert(index, merged);
        });
        for run in runs {
            self.files.remove(run.path())?;
        }
        Ok(true)
    }

    /// Reads all of the index; answers what is damaged. [`Journal::repair_index`] repairs it.
    pub fn verify_index(&self) -> Vec<JournalError> {
        self.view().runs.iter().filter_map(|run| run.verify().err()).collect()
    }

    /// Reads all of the index, and makes again from the segments what is damaged. Answers how many runs were. Each is
    /// replaced at once, so that no question finds less than there is.
    pub fn repair_index(&self) -> Result<u32, JournalError> {
        let _guard = locked(&self.merging);
        let view = self.view();
        let mut count = 0;
        for run in &view.runs {
            let Err(error) = run.verify() else { continue };
            let mut new_runs = Vec::new();
            for number in run.segments().clone() {
                new_runs.push(self.files.write_segment_run(number, self.entries_of_segment(&view, number)?)?);
            }
            // The run of a single segment was written in the place of the damaged one.
            let is_replaced = new_runs.iter().any(|new| new.path() == run.path());
            self.publish(|sealed| {
                sealed.runs.retain(|other| !Arc::ptr_eq(other, run));
                sealed.runs.extend(new_runs);
                sealed.runs.sort_by_key(|run| *run.segments().start());
            });
            if !is_replaced {
                self.files.remove(run.path())?;
            }
            locked(&self.repaired).push(error);
            count += 1;
        }
        Ok(count)
    }

    /// What was damaged in the index and made again since this was asked last.
    pub fn take_repaired(&self) -> Vec<JournalError> {
        std::mem::take(&mut *locked(&self.repaired))
    }

    /// Makes a run for every segment that has none.
    fn index_missing_segments(&self) -> Result<(), JournalError> {
        let _guard = locked(&self.merging);
        let _sealing_guard = locked(&self.sealing);
        let view = self.view();
        let mut unindexed = None;
        let mut new_runs = Vec::new();
        for number in 0..narrow(view.segments.len()) {
            if view.runs.iter().any(|run| run.segments().contains(&number)) {
                continue;
            }
            match self.entries_of_segment(&view, number) {
                Ok(entries) => new_runs.push(self.files.write_segment_run(number, entries)?),
                Err(error) => unindexed = Some(error),
            }
        }
        self.publish(|sealed| {
            sealed.runs.extend(new_runs);
            sealed.runs.sort_by_key(|run| *run.segments().start());
            sealed.unindexed = unindexed;
        });
        Ok(())
    }

    fn entries_of_segment(&self, view: &SealedSnapshot, number: u32) -> Result<SegmentEntries, JournalError> {
        let segment = self.segment_in(view, number)?;
        let mut entries = SegmentEntries::of(number);
        for first in (0..narrow(CHUNK_RECORDS)).step_by(BLOCK_RECORDS) {
            let block = segment.block(first / narrow(BLOCK_RECORDS))?;
            for (position, row) in (first..).zip(0..BLOCK_RECORDS) {
                entries.add(position, block.id(row), block.resolved_pending_id(row));
            }
        }
        Ok(entries)
    }

    /// The record with that number.
    pub fn record(&self, number: RecordNumber) -> Result<Transfer, JournalError> {
        let (segment, position) = locate_record(number);
        let segment =
            u32::try_from(segment).map_err(|_| JournalError::NotSealed { number, end: self.end() })?;
        self.segment(segment)?.record(position)
    }

    /// The transfer with that id, or the mark that the id is burned (`record.is_transfer()` tells).
    pub fn find_transfer(&self, id: TransferId) -> Result<Option<FoundRecord>, JournalError> {
        Ok(self.find_transfers(&[id])?.pop().map(|(_, found)| found))
    }

    /// Those of the ids that are sealed: place in `ids` (rising), and what was found. One call for a whole batch
    /// costs far less than one for each.
    pub fn find_transfers(&self, ids: &[TransferId]) -> Result<Vec<(usize, FoundRecord)>, JournalError> {
        self.find_transfers_before(RecordNumber::MAX, ids)
    }

    /// As [`Journal::find_transfers`], among the records before `below`: while a log is replayed the journal is
    /// ahead of the book, and what the book has not come to yet need not be read.
    pub fn find_transfers_before(
        &self,
        below: RecordNumber,
        ids: &[TransferId],
    ) -> Result<Vec<(usize, FoundRecord)>, JournalError> {
        self.find(KeyKind::Id, ids, below)
    }

    /// The post, void or expiry that ended a pending transfer.
    pub fn resolution(&self, pending_id: TransferId) -> Result<Option<FoundRecord>, JournalError> {
        Ok(self.resolutions(&[pending_id])?.pop().map(|(_, found)| found))
    }

    /// As [`Journal::resolution`], for a batch; answered as by [`Journal::find_transfers`].
    pub fn resolutions(&self, pending_ids: &[TransferId]) -> Result<Vec<(usize, FoundRecord)>, JournalError> {
        self.resolutions_before(RecordNumber::MAX, pending_ids)
    }

    /// As [`Journal::resolutions`], among the records before `below`.
    pub fn resolutions_before(
        &self,
        below: RecordNumber,
        pending_ids: &[TransferId],
    ) -> Result<Vec<(usize, FoundRecord)>, JournalError> {
        self.find(KeyKind::PendingId, pending_ids, below)
    }

    fn find(
        &self,
        kind: KeyKind,
        ids: &[TransferId],
        below: RecordNumber,
    ) -> Result<Vec<(usize, FoundRecord)>, JournalError> {
        let mut view = self.view();
        let mut hits: Vec<(RecordNumber, usize)> = Vec::new();
        let result = candidates(&view.runs, kind, ids, below, |index, number| hits.push((number, index)));
        if let Err(error) = result {
            if !error.is_corruption() || self.repair_index()? == 0 {
                return Err(error);
            }
            view = self.view();
            hits.clear();
            candidates(&view.runs, kind, ids, below, |index, number| hits.push((number, index)))?;
        }
        // By record number, so that neighbours share the reading of their block.
        hits.sort_unstable();
        let mut found = Vec::with_capacity(hits.len());
        let mut reader: Option<SegmentReader> = None;
        for (number, index) in hits {
            let (segment, position) = locate_record(number);
            let segment = u32::try_from(segment).unwrap_or(u32::MAX);
            if reader.as_ref().is_none_or(|reader| reader.segment().number() != segment) {
                reader = None;
            }
            let reader = match &mut reader {
                Some(reader) => reader,
                None => reader.insert(SegmentReader::new(self.segment_in(&view, segment)?)),
            };
            let record = match kind {
                KeyKind::Id => reader.record_with_id(position, ids[index])?,
                KeyKind::PendingId => reader.record_with_pending_id(position, ids[index])?,
            };
            found.extend(record.map(|record| (index, FoundRecord { number, record })));
        }
        found.sort_unstable_by_key(|(index, found)| (*index, found.number));
        match &view.unindexed {
            Some(error) if found.len() < ids.len() => Err(error.clone()),
            Some(_) | None => Ok(found),
        }
    }

    /// The transfers of an account among the sealed ones, in the order and up to the limit of the filter.
    /// `newest_chunk` is the last sealed chunk that touches the account (`None`: no sealed one does); a later one
    /// only costs time. The account is known by its slot; `filter.account_id` is not looked at.
    pub fn account_transfers(
        &self,
        slot: AccountSlot,
        newest_chunk: Option<u32>,
        filter: &AccountFilter,
    ) -> AccountTransfers<'_> {
        AccountTransfers::new(self, EntriesQuery::all(slot, newest_chunk, filter))
    }

    /// As [`Journal::account_transfers`], each with the balances of the account right after it.
    pub fn account_balances(
        &self,
        slot: AccountSlot,
        newest_chunk: Option<u32>,
        filter: &AccountFilter,
    ) -> AccountBalances<'_> {
        self.account_entries(EntriesQuery::all(slot, newest_chunk, filter))
    }

    /// As [`Journal::account_balances`], among some of the records.
    pub fn account_entries(&self, query: EntriesQuery) -> AccountBalances<'_> {
        AccountBalances::new(self, query)
    }

    /// The number of the first sealed record with a stamp at or above the given one; that of the first record not
    /// sealed, where all are below. Costs one block.
    pub fn number_at_timestamp(&self, timestamp: Timestamp) -> Result<RecordNumber, JournalError> {
        self.search_timestamp(timestamp).map_err(|(error, _)| error)
    }

    /// As [`Journal::number_at_stamp`], as a range without records. Where the piece is damaged that would tell, the range
    /// is that piece: a read from its start, or up to its end, meets the damage and misses nothing else.
    pub fn numbers_at_timestamp(&self, timestamp: Timestamp) -> Range<RecordNumber> {
        match self.search_timestamp(timestamp) {
            Ok(number) => number..number,
            Err((_, unreadable)) => unreadable,
        }
    }

    fn search_timestamp(&self, timestamp: Timestamp) -> Result<RecordNumber, (JournalError, Range<RecordNumber>)> {
        let view = self.view();
        let zone = |index: usize| view.segments.get(index)?.as_ref().ok().map(|segment_meta| &segment_meta.zone.timestamps);
        // Stamps never fall along the journal; what cannot be read lies where its neighbours leave it.
        let count = view.segments.len();
        let begin = (0..count).rev().find(|index| zone(*index).is_some_and(|timestamps| timestamps.max < timestamp));
        let begin = begin.map_or(0, |below| below + 1);
        let end = (begin..count).find(|index| zone(*index).is_some()).unwrap_or(count);
        let is_in_readable_segment = begin == end || zone(end).is_some_and(|timestamps| timestamps.min < timestamp);
        let number = narrow(if is_in_readable_segment { end } else { begin });
        if wide(number) == count || zone(wide(number)).is_some_and(|timestamps| timestamps.min >= timestamp) {
            return Ok(first_record(number));
        }
        let segment = self.segment_in(&view, number).map_err(|error| {
            let end_segment = narrow(if is_in_readable_segment { end + 1 } else { end });
            (error, first_record(number)..first_record(end_segment))
        })?;
        let record = |position: u32| RecordNumber::new(first_record(number).get() + u64::from(position));
        segment.position_at_timestamp(timestamp).map(record).map_err(|error| {
            let first = segment.block_at_timestamp(timestamp) * narrow(BLOCK_RECORDS);
            (error, record(first)..record(first + narrow(BLOCK_RECORDS)))
        })
    }

    /// The sealed transfers below a record number that pass the filter, in its order and up to its limit. Give the
    /// number of the first record of the tail, so that none is told twice while a chunk is being sealed.
    pub fn query_transfers(&self, filter: &QueryFilter, below: RecordNumber) -> QueryTransfers<'_> {
        self.query_transfers_among(filter, RecordNumber::ZERO..below)
    }

    /// As [`Journal::query_transfers`], among some of the records.
    pub fn query_transfers_among(
        &self,
        filter: &QueryFilter,
        numbers: Range<RecordNumber>,
    ) -> QueryTransfers<'_> {
        QueryTransfers::new(self, filter, numbers)
    }

    /// Every sealed record from that number on, in order: for audits, exports and feeds.
    pub fn records(&self, from: RecordNumber) -> Records<'_> {
        Records::new(self, from)
    }
}
