//! The external references in each segment, from which their index is built.
//!
//! A segment bypasses the page cache when it is written. Sealing therefore keeps its references until the indexer takes them.

use super::entries::is_transfer;
use super::{Journal, JournalError};
use crate::segment::{
    BLOCKS_PER_SEGMENT, RECORDS_PER_BLOCK, SegmentHash, SegmentReader, field, from_halves, u32_to_usize,
    usize_to_u32,
};
use fen_book::Transfer;
use parking_lot::Mutex;
use std::collections::VecDeque;

/// The number of segments by which the indexer may lag before it has to read them. Each takes up to 2 MiB.
const RECENT_SEGMENTS_MAX: usize = 4;

/// References, each with its position in the segment.
type SegmentReferences = Vec<(u128, u32)>;

/// Returns the references of records that start at a position.
pub(super) fn references_of(first: u32, records: &[Transfer]) -> impl Iterator<Item = (u128, u32)> {
    let transfers = records.iter().zip(first..).filter(|(record, _)| record.is_money_transfer());
    transfers
        .map(|(record, position)| (record.user_data_128, position))
        .filter(|(reference, _)| *reference != 0)
}

/// The references of the last segments that were sealed.
#[derive(Default)]
pub(super) struct RecentReferences(Mutex<VecDeque<(SegmentHash, SegmentReferences)>>);

impl RecentReferences {
    pub(super) fn keep(&self, segment: SegmentHash, references: SegmentReferences) {
        let mut recent = self.0.lock();
        recent.push_front((segment, references));
        recent.truncate(RECENT_SEGMENTS_MAX);
    }

    fn take(&self, segment: &SegmentHash) -> Option<SegmentReferences> {
        let mut recent = self.0.lock();
        let index = recent.iter().position(|(hash, _)| hash == segment)?;
        recent.remove(index).map(|(_, references)| references)
    }
}

impl Journal {
    /// Returns the external references of a segment's transfers (non-zero `user_data_128`), each with its
    /// position. A segment that has none, or was just sealed, is not read.
    pub fn external_references(&self, number: u32) -> Result<SegmentReferences, JournalError> {
        let view = self.sealed_snapshot();
        let meta = self.segment_meta(&view, number)?;
        if let Some(found) = self.recent_references.take(&meta.hash) {
            return Ok(found);
        }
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
