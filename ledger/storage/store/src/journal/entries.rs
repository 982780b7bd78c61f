//! The entries of one account: from segment to segment along the chain of opening balances, and within one by its blocks.
//!
//! Newest first, the chain is followed as far as it is asked for, and balances are taken back from entry to entry:
//! an opening balance is what the account had after its last entry before. Oldest first, the segments are
//! tried one after the other while they know the account; when [`TRIES_MAX`] in a row do not, the chain is followed
//! to this point and walked backwards. Either way a walk may begin anywhere: what lies between the newest segment
//! and the first that is asked for is not read where the account is in most segments, and only its own segments
//! are where it is in few.
//!
//! As an opening balance says what the account had before its segment, segments can be read beside each other. Where one gave so few
//! entries that a page needs many more, the next ones are read by [`READERS`] threads.
//!
//! **Invariants.** A page costs what it tells, whatever stands before and behind it. A damaged piece is named and
//! hides no more than it must: the walk goes on where the balances are known again.

mod context;
mod visit;

use super::{FoundRecord, Journal, JournalError};
use crate::segment::{BLOCK_RECORDS, narrow};
use fen_book::{AccountFilter, AccountSlot, Balances, RecordNumber};
use context::{WalkContext, Tracking, SegmentHit, PROBES_MAX};
use std::collections::VecDeque;
use std::ops::Range;
use visit::{Entry, Visit, balances_before, post_all};

pub(super) use visit::is_transfer;

/// So many threads read for one page.
const READERS: usize = 4;

/// Fewer segments than these are not worth threads.
const PARALLEL_SEGMENTS_MIN: usize = 8;

/// More are not read ahead of what was told.
const PARALLEL_SEGMENTS_MAX: usize = 64;

/// Where the walk goes next.
enum Route {
    /// Newest first, not begun: from the newest segment asked for.
    Start,
    /// Newest first: along the chain from this segment.
    Chain(Option<u32>),
    /// Oldest first: this segment, after so many in a row that do not know the account.
    Probe(u32, u32),
    /// Oldest first: through these, the next one last.
    Collected(Vec<Result<u32, JournalError>>),
}

/// What an account's entries are asked by.
#[derive(Clone, Debug)]
pub struct EntriesQuery {
    /// The account is known by its slot; the filter's `account_id` is not looked at.
    pub slot: AccountSlot,
    /// The last sealed chunk that touches the account (`None`: no sealed one does); a later one only costs time.
    pub newest_chunk: Option<u32>,
    /// Which of its transfers, in which order, how many.
    pub filter: AccountFilter,
    /// The records to look among.
    pub numbers: Range<RecordNumber>,
    /// What the account had after its last sealed entry, where that is known: should a piece be damaged, the
    /// balances behind it are counted from there.
    pub closing: Option<Balances>,
    /// So many are likely to be taken: history is not read ahead for more.
    pub expected_count: u32,
}

impl EntriesQuery {
    /// Those of all records.
    pub(super) fn all(slot: AccountSlot, newest_chunk: Option<u32>, filter: &AccountFilter) -> Self {
        let numbers = RecordNumber::ZERO..RecordNumber::MAX;
        Self { slot, newest_chunk, filter: *filter, numbers, closing: None, expected_count: filter.limit }
    }
}

struct Walk<'a> {
    context: WalkContext<'a>,
    remaining: u32,
    expected_count: u32,
    route: Route,
    /// The segments that were come to, the next one first, or what is to be told in the place of one.
    visits: VecDeque<Result<Visit, JournalError>>,
    /// Entries that the first of them has told.
    returned: u32,
    /// Entries that the one before it told; before there was one, more than anybody asks for.
    previous_yield: u32,
    /// Newest first, what the account had before the segment that was come to last.
    carried_balances: Option<Balances>,
}

impl<'a> Walk<'a> {
    fn new(journal: &'a Journal, query: EntriesQuery, tracking: Tracking) -> Self {
        let (remaining, expected_count) = (query.filter.limit, query.expected_count);
        let context = WalkContext::new(journal, query, tracking);
        let route =
            if context.query.filter.reversed { Route::Start } else { Route::Probe(context.segments.start, 0) };
        Self { context, remaining, expected_count, route, visits: VecDeque::new(), returned: 0, previous_yield: u32::MAX, carried_balances: None }
    }

    /// The next segment to visit, or a fault in its place.
    fn next_segment(&mut self) -> Option<SegmentHit> {
        loop {
            match &mut self.route {
                Route::Start => self.route = Route::Chain(self.context.chain_start()),
                Route::Chain(segment) => {
                    let from = segment.take();
                    let (next, found) = self.context.follow(from, self.context.segments.start)?;
                    self.route = Route::Chain(next);
                    return Some(found);
                }
                Route::Probe(segment, misses) => {
                    let (number, misses) = (*segment, *misses);
                    if number >= self.context.segments.end {
                        return None;
                    }
                    if misses == PROBES_MAX {
                        self.route = Route::Collected(self.context.collect_chain(number));
                        continue;
                    }
                    let found = self.context.probe(number).transpose();
                    let missed = if found.is_none() { misses + 1 } else { 0 };
                    self.route = Route::Probe(number + 1, missed);
                    if found.is_some() {
                        return found;
                    }
                }
                Route::Collected(numbers) => {
                    let number = match numbers.pop()? {
                        Ok(number) => number,
                        Err(error) => return Some(Err(error)),
                    };
                    let found = self.context.probe(number).transpose();
                    if found.is_some() {
                        return found;
                    }
                }
            }
        }
    }

    /// Comes to the next segment; `false` where there is none.
    fn queue_next_segment(&mut self) -> bool {
        let Some(hit) = self.next_segment() else { return false };
        let visit = match hit {
            Ok((reader, account)) => Ok(Visit::begin(&self.context, reader, account, &mut self.carried_balances)),
            Err(error) => {
                self.carried_balances = None;
                Err(error)
            }
        };
        self.visits.push_back(visit);
        true
    }

    /// Comes to the next segments: as many as the page is likely to need.
    fn queue_needed_segments(&mut self) -> bool {
        let needed = usize::try_from(self.remaining.min(self.expected_count) / self.previous_yield.max(1))
            .unwrap_or(usize::MAX)
            .min(PARALLEL_SEGMENTS_MAX);
        if needed < PARALLEL_SEGMENTS_MIN {
            return self.queue_next_segment();
        }
        while self.visits.len() < needed && self.queue_next_segment() {}
        let (context, visits) = (&self.context, self.visits.make_contiguous());
        let per_thread = visits.len().div_ceil(READERS).max(1);
        std::thread::scope(|scope| {
            for visits in visits.chunks_mut(per_thread) {
                scope.spawn(|| visits.iter_mut().flatten().for_each(|visit| visit.read_ahead(context)));
            }
        });
        !self.visits.is_empty()
    }
}

impl Journal {
    /// What an account had before a sealed record: after its last entry among those with a smaller number. Nothing
    /// where it has none. `newest_chunk` as in [`EntriesAsked`].
    pub fn balances_before(
        &self,
        slot: AccountSlot,
        newest_chunk: Option<u32>,
        number: RecordNumber,
    ) -> Result<Balances, JournalError> {
        let filter = AccountFilter { reversed: true, ..AccountFilter::default() };
        let numbers = RecordNumber::ZERO..number;
        let query = EntriesQuery { slot, newest_chunk, filter, numbers, closing: None, expected_count: 0 };
        let context = WalkContext::new(self, query, Tracking::Balances);
        let Some((_, found)) = context.follow(context.chain_start(), 0) else { return Ok(Balances::default()) };
        let (mut reader, account) = found?;
        let offset = number.get().saturating_sub(reader.segment().first().get());
        let records = u64::from(narrow(BLOCK_RECORDS));
        let (full_blocks, rest) = (offset / records, usize::try_from(offset % records).unwrap_or(0));
        let full_blocks = u16::try_from(full_blocks).unwrap_or(u16::MAX);
        let (mut balances, corrupt_block) = balances_before(&mut reader, &account, full_blocks);
        if let Some((_, error)) = corrupt_block {
            return Err(error);
        }
        if let Some(last) = u8::try_from(full_blocks).ok().filter(|last| account.blocks.contains(*last)) {
            post_all(&mut balances, &mut reader, last, account.reference, rest)?;
        }
        Ok(balances)
    }
}

impl Iterator for Walk<'_> {
    type Item = Result<Entry, JournalError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.remaining == 0 {
            return None;
        }
        loop {
            let Some(visit) = self.visits.front_mut() else {
                if !self.queue_needed_segments() {
                    return None;
                }
                continue;
            };
            let ready = match visit {
                Ok(visit) => match visit.ready.pop_front() {
                    None if visit.read_next_block(&self.context) => continue,
                    ready => ready,
                },
                Err(_) => None,
            };
            if let Some(ready) = ready {
                if ready.is_ok() {
                    self.remaining -= 1;
                    self.expected_count = self.expected_count.saturating_sub(1);
                    self.returned += 1;
                }
                return Some(ready);
            }
            self.previous_yield = std::mem::take(&mut self.returned);
            if let Some(Err(error)) = self.visits.pop_front() {
                return Some(Err(error));
            }
        }
    }
}

/// See [`Journal::account_transfers`]. After a fault it goes on with what lies behind the damaged piece.
pub struct AccountTransfers<'a> {
    walk: Walk<'a>,
}

impl<'a> AccountTransfers<'a> {
    pub(super) fn new(journal: &'a Journal, query: EntriesQuery) -> Self {
        Self { walk: Walk::new(journal, query, Tracking::Nothing) }
    }
}

impl Iterator for AccountTransfers<'_> {
    type Item = Result<FoundRecord, JournalError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.walk.next().map(|entry| entry.map(|entry| entry.found))
    }
}

/// See [`Journal::account_balances`]. After a fault it goes on where the balances are known again.
pub struct AccountBalances<'a> {
    walk: Walk<'a>,
}

impl<'a> AccountBalances<'a> {
    pub(super) fn new(journal: &'a Journal, query: EntriesQuery) -> Self {
        Self { walk: Walk::new(journal, query, Tracking::Balances) }
    }
}

impl Iterator for AccountBalances<'_> {
    type Item = Result<(FoundRecord, Balances), JournalError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.walk.next().map(|entry| entry.map(|entry| (entry.found, entry.balances)))
    }
}
