//! Where terms began among the committed entries that a log has freed.
//!
//! A leader that lacks what a member has committed has an entry of a later term in its place. Once both have freed their entries, a
//! snapshot would take the place of the member's books without anybody noticing: so these places are sent before it.
//!
//! **Limit.** The latest [`TERMS_MAX`] terms are remembered.

use crate::codec::{BytesReader, Ink};
use crate::words::LogPlace;
use std::collections::BTreeMap;
use std::io;

/// They share one mark of the log with the vote.
const TERMS_MAX: usize = 200;

/// For each term the earliest committed entry that is known of it.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct TermStarts(BTreeMap<u64, u64>);

impl TermStarts {
    /// This entry is committed.
    pub(crate) fn note(&mut self, place: LogPlace) {
        let index = self.0.entry(place.term).or_insert(place.index);
        *index = place.index.min(*index);
        if self.0.len() > TERMS_MAX {
            self.0.pop_first();
        }
    }

    /// The oldest first.
    pub(crate) fn places(&self) -> impl Iterator<Item = LogPlace> {
        self.0.iter().map(|(term, index)| LogPlace { term: *term, index: *index })
    }

    /// At the end of a mark of the log, or of a message.
    pub(crate) fn write(&self, ink: &mut Ink) {
        ink.count(self.0.len());
        for place in self.places() {
            ink.u64(place.term).u64(place.index);
        }
    }

    /// An earlier release has written none.
    pub(crate) fn read(reader: &mut BytesReader) -> io::Result<Self> {
        let mut starts = Self::default();
        if reader.end().is_ok() {
            return Ok(starts);
        }
        for _term in 0..reader.u32()? {
            starts.note(LogPlace { term: reader.u64()?, index: reader.u64()? });
        }
        Ok(starts)
    }
}

impl Extend<LogPlace> for TermStarts {
    fn extend<I: IntoIterator<Item = LogPlace>>(&mut self, places: I) {
        places.into_iter().for_each(|place| self.note(place));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_entries_of_the_latest_terms_fit_into_a_mark_and_come_back() {
        let mut starts = TermStarts::default();
        starts.extend((1..=1_000).map(|index| LogPlace { term: index / 4, index }));
        assert_eq!(starts.places().next(), Some(LogPlace { term: 51, index: 204 }));
        let mut ink = Ink::default();
        starts.write(&mut ink);
        let bytes = ink.done();
        assert!(bytes.len() + 17 <= fen_store::wal::KEEP_BYTES_MAX, "beside a vote");
        assert_eq!(TermStarts::read(&mut BytesReader(bytes.into())).unwrap(), starts);
        assert_eq!(TermStarts::read(&mut BytesReader(bytes::Bytes::new())).unwrap(), TermStarts::default());
    }
}
