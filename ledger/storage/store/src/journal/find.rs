//! Finds sealed records by id, and the records that resolved pending transfers.

use super::{FoundRecord, Journal, JournalError, SealedSnapshot, locate_record};
use crate::index::{IdRange, IdRangeFilter, KeyKind, candidate_ranges, for_each_candidate};
use crate::segment::{SegmentReader, field, from_halves};
use fen_book::{RecordNumber, TransferId};
use std::sync::Arc;

impl Journal {
    /// Returns the transfer with this id, or its burned id marker. Use `record.is_money_transfer()` to distinguish
    /// them.
    pub fn find_transfer(&self, id: TransferId) -> Result<Option<FoundRecord>, JournalError> {
        Ok(self.find_transfers(&[id])?.pop().map(|(_, found)| found))
    }

    /// Looks up sealed records by id. Returns each hit with its index in `ids`, in ascending order. One call
    /// per batch is much cheaper than one per id.
    pub fn find_transfers(&self, ids: &[TransferId]) -> Result<Vec<(usize, FoundRecord)>, JournalError> {
        self.find_transfers_before(RecordNumber::MAX, ids)
    }

    /// Like [`Journal::find_transfers`], limited to records before `below`. During log replay the journal is
    /// ahead of the book, and records that the book has not reached need not be read.
    pub fn find_transfers_before(
        &self,
        below: RecordNumber,
        ids: &[TransferId],
    ) -> Result<Vec<(usize, FoundRecord)>, JournalError> {
        self.find_by_key(self.sealed_snapshot(), KeyKind::Id, ids, below)
    }

    /// Finds the records that resolved these pending transfers. The result has the same form as that of
    /// [`Journal::find_transfers`].
    pub fn find_resolutions(
        &self,
        pending_ids: &[TransferId],
    ) -> Result<Vec<(usize, FoundRecord)>, JournalError> {
        self.find_resolutions_before(RecordNumber::MAX, pending_ids)
    }

    /// Like [`Journal::find_resolutions`], limited to records before `below`.
    pub fn find_resolutions_before(
        &self,
        below: RecordNumber,
        pending_ids: &[TransferId],
    ) -> Result<Vec<(usize, FoundRecord)>, JournalError> {
        self.find_by_key(self.sealed_snapshot(), KeyKind::PendingId, pending_ids, below)
    }

    /// Searches `view`. If its index is corrupt, repairs the index and searches the current snapshot.
    pub(super) fn find_by_key(
        &self,
        mut view: Arc<SealedSnapshot>,
        kind: KeyKind,
        ids: &[TransferId],
        below: RecordNumber,
    ) -> Result<Vec<(usize, FoundRecord)>, JournalError> {
        if ids.is_empty() {
            return Ok(Vec::new());
        }
        let mut hits: Vec<(RecordNumber, usize)> = Vec::new();
        let result = for_each_candidate(&view.index_runs, kind, ids, below, |index, number| {
            hits.push((number, index));
        });
        if let Err(error) = result {
            if !error.is_corruption() {
                return Err(error);
            }
            // This repairs nothing if another thread has already replaced the corrupt run.
            self.repair_index()?;
            view = self.sealed_snapshot();
            hits.clear();
            for_each_candidate(&view.index_runs, kind, ids, below, |index, number| {
                hits.push((number, index));
            })?;
        }
        if kind == KeyKind::Id {
            self.search_id_ranges(&view, ids, below, &mut hits)?;
        }
        // Sort by record number, so that adjacent records share one block read.
        hits.sort_unstable();
        let mut found = Vec::with_capacity(hits.len());
        let mut reader: Option<SegmentReader> = None;
        for (number, index) in hits {
            let (segment, position) = locate_record(number);
            let segment = u32::try_from(segment).unwrap_or(u32::MAX);
            let reader = self.cached_reader(&mut reader, &view, segment)?;
            let record = match kind {
                KeyKind::Id => reader.record_with_id(position, ids[index])?,
                KeyKind::PendingId => reader.record_with_pending_id(position, ids[index])?,
            };
            found.extend(record.map(|record| (index, FoundRecord { number, record })));
        }
        found.sort_unstable_by_key(|(index, found)| (*index, found.number));
        match &view.missing_index_error {
            Some(error) if found.len() < ids.len() => Err(error.clone()),
            Some(_) | None => Ok(found),
        }
    }

    /// Adds the records of those ids that are in a range of ascending ids, each with its index in `ids`.
    fn search_id_ranges(
        &self,
        view: &SealedSnapshot,
        ids: &[TransferId],
        below: RecordNumber,
        hits: &mut Vec<(RecordNumber, usize)>,
    ) -> Result<(), JournalError> {
        for group in candidate_ranges(&view.index_runs, ids, below).chunk_by(|one, other| one.0 == other.0) {
            let range = group[0].0;
            let filter = self.range_filters.lock().get(range);
            let passes = |id| filter.as_ref().is_none_or(|filter| filter.may_contain(id));
            if !group.iter().any(|(_, index)| passes(ids[*index])) {
                continue;
            }
            let (stored, mut has_absent_id) = (self.read_range_ids(view, range)?, false);
            for (_, index) in group {
                match stored.binary_search(&ids[*index]) {
                    Ok(offset) => {
                        let number = RecordNumber::new(range.first_record_number().get() + offset as u64);
                        hits.extend((number < below).then_some((number, *index)));
                    }
                    Err(_) => has_absent_id = true,
                }
            }
            if has_absent_id && filter.is_none() {
                let filter = IdRangeFilter::from_ids(&stored);
                self.range_filters.lock().insert(*range, filter);
            }
        }
        Ok(())
    }

    fn read_range_ids(
        &self,
        view: &SealedSnapshot,
        range: &IdRange,
    ) -> Result<Vec<TransferId>, JournalError> {
        let mut reader = SegmentReader::new(self.segment_in_snapshot(view, range.segment)?);
        let mut ids = Vec::new();
        for number in range.blocks() {
            let block = reader.load_block(number)?;
            let halves = block
                .column_values(field::ID_COLUMN)
                .into_iter()
                .zip(block.column_values(field::ID_COLUMN + 1));
            ids.extend(halves.map(|(low, high)| TransferId::new(from_halves(low, high))));
        }
        Ok(ids)
    }
}
