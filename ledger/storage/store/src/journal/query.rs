//! Queries that are not specific to one account: transfers that match a filter, and all records in order.
//!
//! A query skips segments and blocks whose zones and columns rule out a match. In the others, it decodes only
//! the filtered columns until a record matches.

use super::entries::is_transfer;
use super::{FoundRecord, Journal, JournalError, SealedSnapshot, locate_record};
use crate::segment::{
    BLOCKS_PER_SEGMENT, RECORDS_PER_BLOCK, RecordBlock, SegmentReader, field, first_record, from_halves,
    high_half, low_half, timestamps_overlap, u32_to_usize, usize_to_u32,
};
use fen_book::{QueryFilter, RecordNumber};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// See [`Journal::query_transfers`]. After an error, iteration continues after the corrupt section.
pub struct QueryTransfers<'a> {
    journal: &'a Journal,
    snapshot: Arc<SealedSnapshot>,
    filter: QueryFilter,
    record_range: Range<RecordNumber>,
    remaining: u32,
    /// The remaining blocks, numbered across all segments.
    remaining_blocks: Range<u64>,
    reader: Option<SegmentReader>,
    buffered_records: VecDeque<FoundRecord>,
}

impl<'a> QueryTransfers<'a> {
    pub(super) fn new(journal: &'a Journal, filter: &QueryFilter, record_range: Range<RecordNumber>) -> Self {
        let snapshot = journal.sealed_snapshot();
        let all = snapshot.segments.len() as u64 * BLOCKS_PER_SEGMENT as u64;
        let records = RECORDS_PER_BLOCK as u64;
        let end = all.min(record_range.end.get().div_ceil(records));
        let remaining_blocks = (record_range.start.get() / records).min(end)..end;
        let filter = *filter;
        Self {
            journal,
            snapshot,
            filter,
            record_range,
            remaining: filter.limit,
            remaining_blocks,
            reader: None,
            buffered_records: VecDeque::new(),
        }
    }

    /// Returns the next block that may match, as its segment and its number within that segment.
    fn next_block(&mut self) -> Option<(u32, u32)> {
        let segment_blocks = BLOCKS_PER_SEGMENT as u64;
        loop {
            let block = if self.filter.reversed {
                self.remaining_blocks.next_back()?
            } else {
                self.remaining_blocks.next()?
            };
            let segment = u32::try_from(block / segment_blocks).ok()?;
            let meta = self.snapshot.segments.get(u32_to_usize(segment)).and_then(|meta| meta.as_ref().ok());
            if meta.is_some_and(|meta| !meta.zone_map.may_match(&self.filter)) {
                self.skip_segment(segment);
                continue;
            }
            return Some((segment, u32::try_from(block % segment_blocks).unwrap_or(0)));
        }
    }

    /// Skips the rest of a segment.
    fn skip_segment(&mut self, segment: u32) {
        let first = u64::from(segment) * BLOCKS_PER_SEGMENT as u64;
        let end = first + BLOCKS_PER_SEGMENT as u64;
        self.remaining_blocks = if self.filter.reversed {
            self.remaining_blocks.start..self.remaining_blocks.end.min(first).max(self.remaining_blocks.start)
        } else {
            self.remaining_blocks.start.max(end.min(self.remaining_blocks.end))..self.remaining_blocks.end
        };
    }

    fn scan_block(&mut self, segment: u32, number: u32) -> Result<(), JournalError> {
        let reader = match self.journal.cached_reader(&mut self.reader, &self.snapshot, segment) {
            Ok(reader) => reader,
            Err(error) => {
                self.skip_segment(segment);
                return Err(error);
            }
        };
        let timestamps = reader.segment().block_timestamps(number);
        let (min, max) = (self.filter.timestamp_min, self.filter.timestamp_max);
        if timestamps.is_some_and(|timestamps| !timestamps_overlap(timestamps, min, max)) {
            return Ok(());
        }
        let block = reader.load_block(number)?;
        if !may_match(&self.filter, block) {
            return Ok(());
        }
        let mut rows: Vec<usize> =
            (0..RECORDS_PER_BLOCK).filter(|row| matches_filter(&self.filter, block, *row)).collect();
        if self.filter.reversed {
            rows.reverse();
        }
        let first = first_record(segment).get() + u64::from(number) * RECORDS_PER_BLOCK as u64;
        for row in rows {
            let record_number = RecordNumber::new(first + row as u64);
            if self.record_range.contains(&record_number) {
                let record = reader.read_record(number, row)?;
                if !record.is_reported_by_other_shard() {
                    self.buffered_records.push_back(FoundRecord { number: record_number, record });
                }
            }
        }
        Ok(())
    }
}

/// Returns the columns that a filter constrains, with their required values.
fn filtered_columns(filter: &QueryFilter) -> impl Iterator<Item = (usize, u64)> {
    let wide_field = [
        (field::USER_DATA_128_COLUMN, low_half(filter.user_data_128)),
        (field::USER_DATA_128_COLUMN + 1, high_half(filter.user_data_128)),
    ];
    let fields = [
        (field::USER_DATA_64_COLUMN, filter.user_data_64),
        (field::USER_DATA_32_COLUMN, u64::from(filter.user_data_32)),
        (field::LEDGER_COLUMN, u64::from(filter.ledger)),
        (field::CODE_COLUMN, u64::from(filter.code)),
    ];
    let has_wide_filter = filter.user_data_128 != 0;
    wide_field
        .into_iter()
        .filter(move |_| has_wide_filter)
        .chain(fields.into_iter().filter(|(_, value)| *value != 0))
}

fn may_match(filter: &QueryFilter, block: &RecordBlock) -> bool {
    filtered_columns(filter).all(|(column, value)| block.may_contain(column, value))
}

fn matches_filter(filter: &QueryFilter, block: &RecordBlock, row: usize) -> bool {
    let timestamp = block.timestamp(row);
    filtered_columns(filter).all(|(column, value)| block.value(column, row) == value)
        && timestamp >= filter.timestamp_min
        && (filter.timestamp_max.is_zero() || timestamp <= filter.timestamp_max)
        && is_transfer(block, row)
}

impl Iterator for QueryTransfers<'_> {
    type Item = Result<FoundRecord, JournalError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.remaining == 0 {
            return None;
        }
        loop {
            if let Some(found) = self.buffered_records.pop_front() {
                self.remaining -= 1;
                return Some(Ok(found));
            }
            let (segment, number) = self.next_block()?;
            if let Err(error) = self.scan_block(segment, number) {
                return Some(Err(error));
            }
        }
    }
}

/// See [`Journal::records_from`]. Iterate in reverse for newest first. After an error, iteration continues with
/// the next block, or with the next segment if the whole segment is unavailable.
pub struct SealedRecords<'a> {
    journal: &'a Journal,
    snapshot: Arc<SealedSnapshot>,
    next_record: u64,
    end_record: u64,
    reader: Option<SegmentReader>,
}

impl<'a> SealedRecords<'a> {
    pub(super) fn new(journal: &'a Journal, from: RecordNumber) -> Self {
        let snapshot = journal.sealed_snapshot();
        let end_record = first_record(usize_to_u32(snapshot.segments.len())).get();
        Self { journal, snapshot, next_record: from.get().min(end_record), end_record, reader: None }
    }

    /// Limits the iteration to records below a number.
    #[must_use]
    pub fn ending_before(mut self, end: RecordNumber) -> Self {
        self.end_record = self.end_record.min(end.get());
        self
    }

    /// Returns the record, or the error with the range of record numbers that it affects.
    fn read(&mut self, number: u64) -> Result<FoundRecord, (JournalError, Range<u64>)> {
        let (segment, position) = locate_record(RecordNumber::new(number));
        let segment = u32::try_from(segment).unwrap_or(u32::MAX);
        let enclosing_range = |records: usize| {
            let length = records as u64;
            let first = number / length * length;
            first..first + length
        };
        let reader = self.journal.cached_reader(&mut self.reader, &self.snapshot, segment);
        let reader =
            reader.map_err(|error| (error, enclosing_range(BLOCKS_PER_SEGMENT * RECORDS_PER_BLOCK)))?;
        let (block, row) = crate::segment::block_and_row(position);
        match reader.read_record(block, row) {
            Ok(record) => Ok(FoundRecord { number: RecordNumber::new(number), record }),
            Err(error) => Err((error, enclosing_range(RECORDS_PER_BLOCK))),
        }
    }
}

impl Journal {
    /// Returns the records with these numbers, in the given order. Adjacent records share one block read.
    pub fn records_at(
        &self,
        numbers: impl IntoIterator<Item = RecordNumber>,
    ) -> impl Iterator<Item = Result<FoundRecord, JournalError>> {
        let mut records = SealedRecords::new(self, RecordNumber::ZERO);
        numbers.into_iter().map(move |number| records.read(number.get()).map_err(|(error, _)| error))
    }

    /// Returns the external references of a segment's transfers (non-zero `user_data_128`), each with its
    /// position. A segment with no references is not read.
    pub fn external_references(&self, number: u32) -> Result<Vec<(u128, u32)>, JournalError> {
        let view = self.sealed_snapshot();
        let meta = self.segment_meta(&view, number)?;
        let zone = &meta.zone_map;
        if zone.field_ranges.as_ref().is_none_or(|fields| fields.user_data_128.max == 0) {
            return Ok(Vec::new());
        }
        let are_all_transfers = u32_to_usize(zone.transfer_count) == BLOCKS_PER_SEGMENT * RECORDS_PER_BLOCK;
        let mut found = Vec::with_capacity(u32_to_usize(zone.transfer_count));
        let mut reader = SegmentReader::new(self.segment_in_snapshot(&view, number)?);
        for block_number in 0..usize_to_u32(BLOCKS_PER_SEGMENT) {
            let block = reader.load_block(block_number)?;
            let (low, high) = (
                block.column_values(field::USER_DATA_128_COLUMN),
                block.column_values(field::USER_DATA_128_COLUMN + 1),
            );
            for row in 0..RECORDS_PER_BLOCK {
                let reference = from_halves(low[row], high[row]);
                if reference != 0 && (are_all_transfers || is_transfer(block, row)) {
                    found.push((
                        reference,
                        block_number * usize_to_u32(RECORDS_PER_BLOCK) + usize_to_u32(row),
                    ));
                }
            }
        }
        Ok(found)
    }
}

impl Iterator for SealedRecords<'_> {
    type Item = Result<FoundRecord, JournalError>;

    fn next(&mut self) -> Option<Self::Item> {
        let number = self.next_record;
        if number == self.end_record {
            return None;
        }
        Some(match self.read(number) {
            Ok(found) => {
                self.next_record += 1;
                Ok(found)
            }
            Err((error, unreadable)) => {
                self.next_record = unreadable.end.min(self.end_record);
                Err(error)
            }
        })
    }
}

impl DoubleEndedIterator for SealedRecords<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.next_record == self.end_record {
            return None;
        }
        Some(match self.read(self.end_record - 1) {
            Ok(found) => {
                self.end_record -= 1;
                Ok(found)
            }
            Err((error, unreadable)) => {
                self.end_record = unreadable.start.max(self.next_record);
                Err(error)
            }
        })
    }
}
