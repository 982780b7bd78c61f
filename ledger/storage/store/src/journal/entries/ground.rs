//! Where an account's entries are: the segments that can have what is asked for, and the chain of opening balances through them.

use super::super::{Journal, JournalFault, Sealed, place_of};
use super::EntriesAsked;
use crate::segment::{BLOCK_RECORDS, Reading, Segment, SegmentAccount, narrow, stamps_meet, wide};
use fen_book::{Balances, RecordNumber, Stamp};
use std::ops::Range;
use std::sync::Arc;

/// So many segments are tried before the chain is asked where the account is.
pub(super) const TRIES_MAX: u32 = 8;

/// Whether balances are kept along the walk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Keeping {
    Nothing,
    Balances,
}

/// A segment with entries of the account, or why it could not be read.
pub(super) type Stop = Result<(Reading, SegmentAccount), JournalFault>;

/// What a walk goes over; nothing in it changes on the way.
pub(super) struct Ground<'a> {
    journal: &'a Journal,
    view: Arc<Sealed>,
    pub(super) asked: EntriesAsked,
    /// The segments that can have what is asked for: the first of them, and the one after the last.
    pub(super) segments: Range<u32>,
    pub(super) keeping: Keeping,
}

/// The segments whose records can bear the stamps and numbers asked for.
fn segments_asked(view: &Sealed, asked: &EntriesAsked) -> Range<u32> {
    let segment_of = |number| u32::try_from(place_of(number).0).unwrap_or(u32::MAX);
    let newest = asked.newest_chunk.map_or(0, |newest| newest.saturating_add(1));
    let last = RecordNumber::new(asked.numbers.end.get().saturating_sub(1));
    let above = if asked.numbers.is_empty() { 0 } else { segment_of(last).saturating_add(1) };
    let mut end = newest.min(above).min(narrow(view.segments.len()));
    let mut first = segment_of(asked.numbers.start).min(end);
    let (min, max) = (asked.filter.timestamp_min, asked.filter.timestamp_max);
    for number in (first..end).rev() {
        let Some(Ok(known)) = view.segments.get(wide(number)) else { continue };
        if !max.is_zero() && known.zone.stamps.min > max {
            end = number;
        } else if known.zone.stamps.max < min {
            first = number + 1;
            break;
        }
    }
    first..end
}

impl<'a> Ground<'a> {
    pub(super) fn new(journal: &'a Journal, asked: EntriesAsked, keeping: Keeping) -> Self {
        let view = journal.view();
        let segments = segments_asked(&view, &asked);
        Self { journal, view, asked, segments, keeping }
    }

    pub(super) fn touch(&self, number: u32) -> Result<Option<(Reading, SegmentAccount)>, JournalFault> {
        let segment = self.journal.segment_in(&self.view, number)?;
        let touched = segment.opening_of(self.asked.slot)?;
        Ok(touched.map(|touched| (Reading::new(segment), touched)))
    }

    /// Where the chain is to be taken up: the newest segment asked for that knows the account, or that cannot be
    /// read.
    pub(super) fn land(&self) -> Option<u32> {
        let newest = self.asked.newest_chunk?.min(narrow(self.view.segments.len()).checked_sub(1)?);
        let last = self.segments.end.checked_sub(1)?;
        if last >= newest {
            return Some(newest);
        }
        let lowest = last.saturating_sub(TRIES_MAX);
        let knows = |number: &u32| !matches!(self.touch(*number), Ok(None));
        if let Some(found) = (lowest..=last).rev().find(knows) {
            return Some(found);
        }
        let mut at = Some(newest);
        while let Some(number) = at.filter(|number| *number > last) {
            at = match self.touch(number) {
                Ok(Some((_, account))) => account.previous,
                // What hides here is younger than what is asked for.
                Ok(None) | Err(_) => number.checked_sub(1),
            };
        }
        at
    }

    /// Follows the chain from a segment to the next that knows the account. The segment after it, then what was
    /// found; `None` at the end of the chain.
    pub(super) fn follow(&self, from: Option<u32>, first: u32) -> Option<(Option<u32>, Stop)> {
        let mut at = from;
        while let Some(number) = at.filter(|number| *number >= first) {
            match self.touch(number) {
                Ok(Some((reading, account))) => return Some((account.previous, Ok((reading, account)))),
                Ok(None) => at = number.checked_sub(1),
                Err(fault) => return Some((number.checked_sub(1), Err(fault))),
            }
        }
        None
    }

    /// Gathers the chain's segments down to `first`.
    pub(super) fn gather(&self, first: u32) -> Vec<Result<u32, JournalFault>> {
        let mut numbers = Vec::new();
        let mut at = self.land();
        while let Some((next, found)) = self.follow(at, first) {
            numbers.push(found.map(|(reading, _)| reading.segment().number()));
            at = next;
        }
        numbers
    }

    /// Whether a block may hold what is asked for, or, where balances run through it, whether they must.
    pub(super) fn is_asked(&self, segment: &Segment, block: u8) -> bool {
        let records = u64::from(narrow(BLOCK_RECORDS));
        let first = segment.first().get() + u64::from(block) * records;
        let runs_through = self.keeping == Keeping::Balances && !self.asked.filter.reversed;
        let (from, min) = if runs_through {
            (RecordNumber::ZERO, Stamp::ZERO)
        } else {
            (self.asked.numbers.start, self.asked.filter.timestamp_min)
        };
        let stamps = segment.block_stamps(u32::from(block));
        first < self.asked.numbers.end.get()
            && first + records > from.get()
            && stamps.is_none_or(|stamps| stamps_meet(stamps, min, self.asked.filter.timestamp_max))
    }

    /// What the account had after a segment that knows it: what it had before its first entry behind it.
    pub(super) fn closing_of(&self, number: u32) -> Option<Balances> {
        let newest = self.asked.newest_chunk?.min(narrow(self.view.segments.len()).checked_sub(1)?);
        for next in (number + 1..=newest).take(wide(TRIES_MAX)) {
            if let Some((_, account)) = self.touch(next).ok()? {
                return Some(account.opening);
            }
        }
        let (mut at, mut closing) = (Some(newest), self.asked.closing);
        while let Some(next) = at.filter(|next| *next > number) {
            at = match self.touch(next).ok()? {
                Some((_, account)) => {
                    closing = Some(account.opening);
                    account.previous
                }
                None => next.checked_sub(1),
            };
        }
        closing
    }
}
