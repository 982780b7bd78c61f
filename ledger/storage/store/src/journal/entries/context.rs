//! Locates an account's entries: the segments that may match the query, and the chain of opening balances
//! through them.

use super::super::{Journal, JournalError, SealedSnapshot, locate_record};
use super::EntriesQuery;
use crate::segment::{
    RECORDS_PER_BLOCK, Segment, SegmentAccount, SegmentReader, timestamps_overlap, u32_to_usize, usize_to_u32,
};
use fen_book::{Balances, RecordNumber, Timestamp};
use std::ops::Range;
use std::sync::Arc;

/// Number of segments to probe before falling back to the chain.
pub(super) const SEGMENT_PROBES_MAX: u32 = 8;

/// Whether balances are tracked during iteration.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum BalanceTracking {
    Disabled,
    Enabled,
}

/// A segment that has entries for the account, or the error from reading it.
pub(super) type SegmentWithAccount = Result<(SegmentReader, SegmentAccount), JournalError>;

/// The immutable context of an iteration.
pub(super) struct EntryScanContext<'a> {
    journal: &'a Journal,
    snapshot: Arc<SealedSnapshot>,
    pub(super) query: EntriesQuery,
    /// The half-open range of segments that may match the query.
    pub(super) segments: Range<u32>,
    pub(super) balance_tracking: BalanceTracking,
}

/// Returns the segments that may contain the requested timestamps and record numbers.
fn segments_in_range(view: &SealedSnapshot, query: &EntriesQuery) -> Range<u32> {
    let segment_of = |number| u32::try_from(locate_record(number).0).unwrap_or(u32::MAX);
    let newest = query.newest_chunk.map_or(0, |newest| newest.saturating_add(1));
    let last = RecordNumber::new(query.record_range.end.get().saturating_sub(1));
    let above = if query.record_range.is_empty() { 0 } else { segment_of(last).saturating_add(1) };
    let mut end = newest.min(above).min(usize_to_u32(view.segments.len()));
    let mut first = segment_of(query.record_range.start).min(end);
    let (min, max) = (query.filter.timestamp_min, query.filter.timestamp_max);
    for number in (first..end).rev() {
        let Some(Ok(meta)) = view.segments.get(u32_to_usize(number)) else { continue };
        if !max.is_zero() && meta.zone_map.timestamps.min > max {
            end = number;
        } else if meta.zone_map.timestamps.max < min {
            first = number + 1;
            break;
        }
    }
    first..end
}

impl<'a> EntryScanContext<'a> {
    pub(super) fn new(journal: &'a Journal, query: EntriesQuery, balance_tracking: BalanceTracking) -> Self {
        let snapshot = journal.sealed_snapshot();
        let segments = segments_in_range(&snapshot, &query);
        Self { journal, snapshot, query, segments, balance_tracking }
    }

    pub(super) fn probe_segment(
        &self,
        number: u32,
    ) -> Result<Option<(SegmentReader, SegmentAccount)>, JournalError> {
        let segment = self.journal.segment_in_snapshot(&self.snapshot, number)?;
        let account = segment.find_account(self.query.account_slot)?;
        Ok(account.map(|account| (SegmentReader::new(segment), account)))
    }

    /// Returns the starting point in the chain: the newest requested segment that contains the account or
    /// cannot be read.
    pub(super) fn segment_chain_start(&self) -> Option<u32> {
        let newest = self.query.newest_chunk?.min(usize_to_u32(self.snapshot.segments.len()).checked_sub(1)?);
        let last = self.segments.end.checked_sub(1)?;
        if last >= newest {
            return Some(newest);
        }
        let lowest = last.saturating_sub(SEGMENT_PROBES_MAX);
        let contains_account = |number: &u32| !matches!(self.probe_segment(*number), Ok(None));
        if let Some(found) = (lowest..=last).rev().find(contains_account) {
            return Some(found);
        }
        let mut cursor = Some(newest);
        while let Some(number) = cursor.filter(|number| *number > last) {
            cursor = match self.probe_segment(number) {
                Ok(Some((_, account))) => account.previous_segment,
                // Anything missed here is newer than the requested range.
                Ok(None) | Err(_) => number.checked_sub(1),
            };
        }
        cursor
    }

    /// Follows the chain from a segment to the next one that contains the account. Returns the following
    /// segment number and the result, or `None` at the end of the chain.
    pub(super) fn follow_segment_chain(
        &self,
        from: Option<u32>,
        first: u32,
    ) -> Option<(Option<u32>, SegmentWithAccount)> {
        let mut cursor = from;
        while let Some(number) = cursor.filter(|number| *number >= first) {
            match self.probe_segment(number) {
                Ok(Some((reader, account))) => {
                    return Some((account.previous_segment, Ok((reader, account))));
                }
                Ok(None) => cursor = number.checked_sub(1),
                Err(error) => return Some((number.checked_sub(1), Err(error))),
            }
        }
        None
    }

    /// Collects the chain's segments down to `first`.
    pub(super) fn collect_segment_chain(&self, first: u32) -> Vec<Result<u32, JournalError>> {
        let mut numbers = Vec::new();
        let mut cursor = self.segment_chain_start();
        while let Some((next, found)) = self.follow_segment_chain(cursor, first) {
            numbers.push(found.map(|(reader, _)| reader.segment().number()));
            cursor = next;
        }
        numbers
    }

    /// Returns whether a block must be read: it may match the query, or the running balances depend on it.
    pub(super) fn is_block_needed(&self, segment: &Segment, block: u8) -> bool {
        let records = RECORDS_PER_BLOCK as u64;
        let first = segment.first_record_number().get() + u64::from(block) * records;
        let needs_earlier_blocks =
            self.balance_tracking == BalanceTracking::Enabled && !self.query.filter.reversed;
        let (from, min) = if needs_earlier_blocks {
            (RecordNumber::ZERO, Timestamp::ZERO)
        } else {
            (self.query.record_range.start, self.query.filter.timestamp_min)
        };
        let timestamps = segment.block_timestamps(u32::from(block));
        first < self.query.record_range.end.get()
            && first + records > from.get()
            && timestamps
                .is_none_or(|timestamps| timestamps_overlap(timestamps, min, self.query.filter.timestamp_max))
    }

    /// Returns the account's balances after a segment that contains it. These equal its balances before its
    /// next entry.
    pub(super) fn closing_balances(&self, number: u32) -> Option<Balances> {
        let newest = self.query.newest_chunk?.min(usize_to_u32(self.snapshot.segments.len()).checked_sub(1)?);
        for next in (number + 1..=newest).take(u32_to_usize(SEGMENT_PROBES_MAX)) {
            if let Some((_, account)) = self.probe_segment(next).ok()? {
                return Some(account.opening_balances);
            }
        }
        let (mut cursor, mut closing) = (Some(newest), self.query.closing_balances);
        while let Some(next) = cursor.filter(|next| *next > number) {
            cursor = match self.probe_segment(next).ok()? {
                Some((_, account)) => {
                    closing = Some(account.opening_balances);
                    account.previous_segment
                }
                None => next.checked_sub(1),
            };
        }
        closing
    }
}
