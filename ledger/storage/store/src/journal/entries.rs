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

mod ground;
mod visit;

use super::{FoundRecord, Journal, JournalFault};
use crate::segment::{BLOCK_RECORDS, narrow};
use fen_book::{AccountFilter, AccountSlot, Balances, RecordNumber};
use ground::{Ground, Keeping, Stop, TRIES_MAX};
use std::collections::VecDeque;
use std::ops::Range;
use visit::{Entry, Visit, balances_before, post_all};

pub(super) use visit::is_transfer;

/// So many threads read for one page.
const READERS: usize = 4;

/// Fewer segments than these are not worth threads.
const SHARED_MIN: usize = 8;

/// More are not read ahead of what was told.
const SHARED_MAX: usize = 64;

/// Where the walk goes next.
enum Route {
    /// Newest first, not begun: from the newest segment asked for.
    Land,
    /// Newest first: along the chain from this segment.
    Chain(Option<u32>),
    /// Oldest first: this segment, after so many in a row that do not know the account.
    Try(u32, u32),
    /// Oldest first: through these, the next one last.
    Gathered(Vec<Result<u32, JournalFault>>),
}

/// What an account's entries are asked by.
#[derive(Clone, Debug)]
pub struct EntriesAsked {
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
    pub likely: u32,
}

impl EntriesAsked {
    /// Those of all records.
    pub(super) fn all(slot: AccountSlot, newest_chunk: Option<u32>, filter: &AccountFilter) -> Self {
        let numbers = RecordNumber::ZERO..RecordNumber::MAX;
        Self { slot, newest_chunk, filter: *filter, numbers, closing: None, likely: filter.limit }
    }
}

struct Walk<'a> {
    ground: Ground<'a>,
    left: u32,
    likely: u32,
    route: Route,
    /// The segments that were come to, the next one first, or what is to be told in the place of one.
    visits: VecDeque<Result<Visit, JournalFault>>,
    /// Entries that the first of them has told.
    told: u32,
    /// Entries that the one before it told; before there was one, more than anybody asks for.
    pace: u32,
    /// Newest first, what the account had before the segment that was come to last.
    standing: Option<Balances>,
}

impl<'a> Walk<'a> {
    fn new(journal: &'a Journal, asked: EntriesAsked, keeping: Keeping) -> Self {
        let (left, likely) = (asked.filter.limit, asked.likely);
        let ground = Ground::new(journal, asked, keeping);
        let route =
            if ground.asked.filter.reversed { Route::Land } else { Route::Try(ground.segments.start, 0) };
        Self { ground, left, likely, route, visits: VecDeque::new(), told: 0, pace: u32::MAX, standing: None }
    }

    /// The next segment to visit, or a fault in its place.
    fn next_segment(&mut self) -> Option<Stop> {
        loop {
            match &mut self.route {
                Route::Land => self.route = Route::Chain(self.ground.land()),
                Route::Chain(at) => {
                    let from = at.take();
                    let (next, found) = self.ground.follow(from, self.ground.segments.start)?;
                    self.route = Route::Chain(next);
                    return Some(found);
                }
                Route::Try(at, misses) => {
                    let (number, misses) = (*at, *misses);
                    if number >= self.ground.segments.end {
                        return None;
                    }
                    if misses == TRIES_MAX {
                        self.route = Route::Gathered(self.ground.gather(number));
                        continue;
                    }
                    let found = self.ground.touch(number).transpose();
                    let missed = if found.is_none() { misses + 1 } else { 0 };
                    self.route = Route::Try(number + 1, missed);
                    if found.is_some() {
                        return found;
                    }
                }
                Route::Gathered(numbers) => {
                    let number = match numbers.pop()? {
                        Ok(number) => number,
                        Err(fault) => return Some(Err(fault)),
                    };
                    let found = self.ground.touch(number).transpose();
                    if found.is_some() {
                        return found;
                    }
                }
            }
        }
    }

    /// Comes to the next segment; `false` where there is none.
    fn come_on(&mut self) -> bool {
        let Some(stop) = self.next_segment() else { return false };
        let visit = match stop {
            Ok((reading, account)) => Ok(Visit::begin(&self.ground, reading, account, &mut self.standing)),
            Err(fault) => {
                self.standing = None;
                Err(fault)
            }
        };
        self.visits.push_back(visit);
        true
    }

    /// Comes to the next segments: as many as the page is likely to need.
    fn come_to_needed(&mut self) -> bool {
        let needed = usize::try_from(self.left.min(self.likely) / self.pace.max(1))
            .unwrap_or(usize::MAX)
            .min(SHARED_MAX);
        if needed < SHARED_MIN {
            return self.come_on();
        }
        while self.visits.len() < needed && self.come_on() {}
        let (ground, visits) = (&self.ground, self.visits.make_contiguous());
        let share = visits.len().div_ceil(READERS).max(1);
        std::thread::scope(|scope| {
            for visits in visits.chunks_mut(share) {
                scope.spawn(|| visits.iter_mut().flatten().for_each(|visit| visit.read_ahead(ground)));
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
    ) -> Result<Balances, JournalFault> {
        let filter = AccountFilter { reversed: true, ..AccountFilter::default() };
        let numbers = RecordNumber::ZERO..number;
        let asked = EntriesAsked { slot, newest_chunk, filter, numbers, closing: None, likely: 0 };
        let ground = Ground::new(self, asked, Keeping::Balances);
        let Some((_, found)) = ground.follow(ground.land(), 0) else { return Ok(Balances::default()) };
        let (mut reading, account) = found?;
        let past = number.get().saturating_sub(reading.segment().first().get());
        let records = u64::from(narrow(BLOCK_RECORDS));
        let (whole, rest) = (past / records, usize::try_from(past % records).unwrap_or(0));
        let whole = u16::try_from(whole).unwrap_or(u16::MAX);
        let (mut balances, broken) = balances_before(&mut reading, &account, whole);
        if let Some((_, fault)) = broken {
            return Err(fault);
        }
        if let Some(last) = u8::try_from(whole).ok().filter(|last| account.blocks.contains(*last)) {
            post_all(&mut balances, &mut reading, last, account.reference, rest)?;
        }
        Ok(balances)
    }
}

impl Iterator for Walk<'_> {
    type Item = Result<Entry, JournalFault>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.left == 0 {
            return None;
        }
        loop {
            let Some(visit) = self.visits.front_mut() else {
                if !self.come_to_needed() {
                    return None;
                }
                continue;
            };
            let ready = match visit {
                Ok(visit) => match visit.ready.pop_front() {
                    None if visit.read_on(&self.ground) => continue,
                    ready => ready,
                },
                Err(_) => None,
            };
            if let Some(ready) = ready {
                if ready.is_ok() {
                    self.left -= 1;
                    self.likely = self.likely.saturating_sub(1);
                    self.told += 1;
                }
                return Some(ready);
            }
            self.pace = std::mem::take(&mut self.told);
            if let Some(Err(fault)) = self.visits.pop_front() {
                return Some(Err(fault));
            }
        }
    }
}

/// See [`Journal::account_transfers`]. After a fault it goes on with what lies behind the damaged piece.
pub struct AccountTransfers<'a> {
    walk: Walk<'a>,
}

impl<'a> AccountTransfers<'a> {
    pub(super) fn new(journal: &'a Journal, asked: EntriesAsked) -> Self {
        Self { walk: Walk::new(journal, asked, Keeping::Nothing) }
    }
}

impl Iterator for AccountTransfers<'_> {
    type Item = Result<FoundRecord, JournalFault>;

    fn next(&mut self) -> Option<Self::Item> {
        self.walk.next().map(|entry| entry.map(|entry| entry.found))
    }
}

/// See [`Journal::account_balances`]. After a fault it goes on where the balances are known again.
pub struct AccountBalances<'a> {
    walk: Walk<'a>,
}

impl<'a> AccountBalances<'a> {
    pub(super) fn new(journal: &'a Journal, asked: EntriesAsked) -> Self {
        Self { walk: Walk::new(journal, asked, Keeping::Balances) }
    }
}

impl Iterator for AccountBalances<'_> {
    type Item = Result<(FoundRecord, Balances), JournalFault>;

    fn next(&mut self) -> Option<Self::Item> {
        self.walk.next().map(|entry| entry.map(|entry| (entry.found, entry.balances)))
    }
}
