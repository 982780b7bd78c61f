//! Iterates over one account's entries: across segments along the chain of opening balances, and within a
//! segment by block.
//!
//! Newest first, the iterator follows the chain as far as requested and undoes each entry to get the earlier
//! balances. An opening balance is the account's balance after its previous entry. Oldest first, it probes
//! consecutive segments while they contain the account. After [`SEGMENT_PROBES_MAX`] consecutive misses, it follows
//! the chain down to that point and traverses it in reverse. Either direction can start anywhere. For an
//! account that is in most segments, nothing between the newest segment and the first requested one is read.
//! For an account that is in few, only its own segments are read.
//!
//! Because an opening balance gives the account's balance before its segment, segments can be read in
//! parallel. If one segment yields so few entries that a page needs many more segments, the next ones are
//! read by [`READER_THREADS_PER_PAGE`] threads.
//!
//! **Invariants.** The cost of a page depends on its content, not on the history before or after it. A
//! corrupt section is reported and hides as little as possible: iteration resumes where the balances are
//! known again.

mod context;
mod visit;

use super::{FoundRecord, Journal, JournalError};
use crate::segment::RECORDS_PER_BLOCK;
use context::{BalanceTracking, EntryScanContext, SEGMENT_PROBES_MAX, SegmentWithAccount};
use fen_book::{AccountFilter, AccountSlot, Balances, RecordNumber};
use std::collections::VecDeque;
use std::ops::Range;
use visit::{EntryWithBalances, SegmentEntryCursor, apply_leading_rows, balances_before};

pub(super) use visit::is_transfer;

/// Number of reader threads per page.
const READER_THREADS_PER_PAGE: usize = 4;

/// Minimum number of segments that justifies reading in parallel.
const PARALLEL_SEGMENTS_MIN: usize = 8;

/// Maximum number of segments read ahead.
const PARALLEL_SEGMENTS_MAX: usize = 64;

/// The strategy for finding the next segment.
enum SegmentSearchStrategy {
    /// Newest first, not started yet: begin at the newest requested segment.
    StartAtNewest,
    /// Newest first: follow the chain from this segment.
    FollowBackLinks(Option<u32>),
    /// Oldest first: probe this segment, after the given number of consecutive misses.
    ProbeForward(u32, u32),
    /// Oldest first: visit these segments. The next one is last.
    VisitCollected(Vec<Result<u32, JournalError>>),
}

/// A query for an account's entries.
#[derive(Clone, Debug)]
pub struct EntriesQuery {
    /// The account's slot. The filter's `account_id` is ignored.
    pub account_slot: AccountSlot,
    /// The last sealed chunk that references the account, or `None` if there is none. A later chunk also works
    /// but is slower.
    pub newest_chunk: Option<u32>,
    /// The selection, order and limit of transfers.
    pub filter: AccountFilter,
    /// The range of records to search.
    pub record_range: Range<RecordNumber>,
    /// The account's balances after its last sealed entry, if known. If a section is corrupt, the balances
    /// after it are calculated backwards from these.
    pub closing_balances: Option<Balances>,
    /// The number of entries that the caller is likely to consume. Limits read-ahead.
    pub read_ahead_count: u32,
}

impl EntriesQuery {
    /// Creates a query over all records.
    pub(super) fn over_all_records(
        account_slot: AccountSlot,
        newest_chunk: Option<u32>,
        filter: &AccountFilter,
    ) -> Self {
        let record_range = RecordNumber::ZERO..RecordNumber::MAX;
        Self {
            account_slot,
            newest_chunk,
            filter: *filter,
            record_range,
            closing_balances: None,
            read_ahead_count: filter.limit,
        }
    }
}

struct AccountEntryIter<'a> {
    context: EntryScanContext<'a>,
    remaining: u32,
    read_ahead_count: u32,
    search_strategy: SegmentSearchStrategy,
    /// The segments reached so far, next one first, or the error to return in place of one.
    segment_cursors: VecDeque<Result<SegmentEntryCursor, JournalError>>,
    /// Entries returned from the current segment.
    returned_from_segment: u32,
    /// Entries returned from the previous segment. Initially larger than any request.
    returned_from_previous: u32,
    /// Newest first: the account's balances before the most recently reached segment.
    carried_balances: Option<Balances>,
}

impl<'a> AccountEntryIter<'a> {
    fn new(journal: &'a Journal, query: EntriesQuery, tracking: BalanceTracking) -> Self {
        let (remaining, read_ahead_count) = (query.filter.limit, query.read_ahead_count);
        let context = EntryScanContext::new(journal, query, tracking);
        let search_strategy = if context.query.filter.reversed {
            SegmentSearchStrategy::StartAtNewest
        } else {
            SegmentSearchStrategy::ProbeForward(context.segments.start, 0)
        };
        Self {
            context,
            remaining,
            read_ahead_count,
            search_strategy,
            segment_cursors: VecDeque::new(),
            returned_from_segment: 0,
            returned_from_previous: u32::MAX,
            carried_balances: None,
        }
    }

    /// Returns the next segment to visit, or the error in its place.
    fn next_segment(&mut self) -> Option<SegmentWithAccount> {
        loop {
            match &mut self.search_strategy {
                SegmentSearchStrategy::StartAtNewest => {
                    self.search_strategy =
                        SegmentSearchStrategy::FollowBackLinks(self.context.segment_chain_start());
                }
                SegmentSearchStrategy::FollowBackLinks(segment) => {
                    let from = segment.take();
                    let (next, found) =
                        self.context.follow_segment_chain(from, self.context.segments.start)?;
                    self.search_strategy = SegmentSearchStrategy::FollowBackLinks(next);
                    return Some(found);
                }
                SegmentSearchStrategy::ProbeForward(segment, misses) => {
                    let (number, misses) = (*segment, *misses);
                    if number >= self.context.segments.end {
                        return None;
                    }
                    if misses == SEGMENT_PROBES_MAX {
                        self.search_strategy =
                            SegmentSearchStrategy::VisitCollected(self.context.collect_segment_chain(number));
                        continue;
                    }
                    let found = self.context.probe_segment(number).transpose();
                    let missed = if found.is_none() { misses + 1 } else { 0 };
                    self.search_strategy = SegmentSearchStrategy::ProbeForward(number + 1, missed);
                    if found.is_some() {
                        return found;
                    }
                }
                SegmentSearchStrategy::VisitCollected(numbers) => {
                    let number = match numbers.pop()? {
                        Ok(number) => number,
                        Err(error) => return Some(Err(error)),
                    };
                    let found = self.context.probe_segment(number).transpose();
                    if found.is_some() {
                        return found;
                    }
                }
            }
        }
    }

    /// Queues the next segment. Returns `false` if there is none.
    fn queue_next_segment(&mut self) -> bool {
        let Some(hit) = self.next_segment() else { return false };
        let visit = match hit {
            Ok((reader, account)) => Ok(SegmentEntryCursor::start_segment(
                &self.context,
                reader,
                account,
                &mut self.carried_balances,
            )),
            Err(error) => {
                self.carried_balances = None;
                Err(error)
            }
        };
        self.segment_cursors.push_back(visit);
        true
    }

    /// Queues as many segments as the page is likely to need.
    fn queue_needed_segments(&mut self) -> bool {
        let needed =
            usize::try_from(self.remaining.min(self.read_ahead_count) / self.returned_from_previous.max(1))
                .unwrap_or(usize::MAX)
                .min(PARALLEL_SEGMENTS_MAX);
        if needed < PARALLEL_SEGMENTS_MIN {
            return self.queue_next_segment();
        }
        while self.segment_cursors.len() < needed && self.queue_next_segment() {}
        let (context, visits) = (&self.context, self.segment_cursors.make_contiguous());
        let per_thread = visits.len().div_ceil(READER_THREADS_PER_PAGE).max(1);
        std::thread::scope(|scope| {
            for visits in visits.chunks_mut(per_thread) {
                scope.spawn(|| visits.iter_mut().flatten().for_each(|visit| visit.read_ahead(context)));
            }
        });
        !self.segment_cursors.is_empty()
    }
}

impl Journal {
    /// Returns an account's balances before a sealed record, that is, after its last entry with a smaller
    /// number. Zero if it has no such entry. `newest_chunk` is as in [`EntriesQuery`].
    pub fn balances_before(
        &self,
        account_slot: AccountSlot,
        newest_chunk: Option<u32>,
        number: RecordNumber,
    ) -> Result<Balances, JournalError> {
        let filter = AccountFilter { reversed: true, ..AccountFilter::default() };
        let record_range = RecordNumber::ZERO..number;
        let query = EntriesQuery {
            account_slot,
            newest_chunk,
            filter,
            record_range,
            closing_balances: None,
            read_ahead_count: 0,
        };
        let context = EntryScanContext::new(self, query, BalanceTracking::Enabled);
        let Some((_, found)) = context.follow_segment_chain(context.segment_chain_start(), 0) else {
            return Ok(Balances::default());
        };
        let (mut reader, account) = found?;
        let offset = number.get().saturating_sub(reader.segment().first_record_number().get());
        let records = RECORDS_PER_BLOCK as u64;
        let (full_blocks, rest) = (offset / records, usize::try_from(offset % records).unwrap_or(0));
        let full_blocks = u16::try_from(full_blocks).unwrap_or(u16::MAX);
        let (mut balances, corrupt_block) = balances_before(&mut reader, &account, full_blocks);
        if let Some((_, error)) = corrupt_block {
            return Err(error);
        }
        if let Some(last) = u8::try_from(full_blocks).ok().filter(|last| account.blocks.contains(*last)) {
            apply_leading_rows(&mut balances, &mut reader, last, account.dictionary_index, rest)?;
        }
        Ok(balances)
    }
}

impl Iterator for AccountEntryIter<'_> {
    type Item = Result<EntryWithBalances, JournalError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.remaining == 0 {
            return None;
        }
        loop {
            let Some(visit) = self.segment_cursors.front_mut() else {
                if !self.queue_needed_segments() {
                    return None;
                }
                continue;
            };
            let ready = match visit {
                Ok(visit) => match visit.buffered_entries.pop_front() {
                    None if visit.read_next_block(&self.context) => continue,
                    ready => ready,
                },
                Err(_) => None,
            };
            if let Some(ready) = ready {
                if ready.is_ok() {
                    self.remaining -= 1;
                    self.read_ahead_count = self.read_ahead_count.saturating_sub(1);
                    self.returned_from_segment += 1;
                }
                return Some(ready);
            }
            self.returned_from_previous = std::mem::take(&mut self.returned_from_segment);
            if let Some(Err(error)) = self.segment_cursors.pop_front() {
                return Some(Err(error));
            }
        }
    }
}

/// See [`Journal::account_transfers`]. After an error, iteration continues after the corrupt section.
pub struct AccountTransfers<'a> {
    entry_iter: AccountEntryIter<'a>,
}

impl<'a> AccountTransfers<'a> {
    pub(super) fn new(journal: &'a Journal, query: EntriesQuery) -> Self {
        Self { entry_iter: AccountEntryIter::new(journal, query, BalanceTracking::Disabled) }
    }
}

impl Iterator for AccountTransfers<'_> {
    type Item = Result<FoundRecord, JournalError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.entry_iter.next().map(|entry| entry.map(|entry| entry.record))
    }
}

/// See [`Journal::account_balances`]. After an error, iteration continues where the balances are known again.
pub struct AccountBalances<'a> {
    entry_iter: AccountEntryIter<'a>,
}

impl<'a> AccountBalances<'a> {
    pub(super) fn new(journal: &'a Journal, query: EntriesQuery) -> Self {
        Self { entry_iter: AccountEntryIter::new(journal, query, BalanceTracking::Enabled) }
    }
}

impl Iterator for AccountBalances<'_> {
    type Item = Result<(FoundRecord, Balances), JournalError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.entry_iter.next().map(|entry| entry.map(|entry| (entry.record, entry.balances)))
    }
}
