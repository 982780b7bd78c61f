//! The first index of each term among the committed entries that a log has purged.
//!
//! A leader that is missing an entry committed by a replica has an entry of a later term at that index. Once
//! both have purged their entries, a snapshot would silently overwrite the replica's ledger, so these
//! positions are sent before the snapshot.
//!
//! **Limit.** Only the latest [`TERMS_MAX`] terms are retained.

use crate::codec::{BytesReader, BytesWriter};
use crate::types::LogPosition;
use std::collections::BTreeMap;
use std::io;

/// Maximum number of terms, which must fit in one log marker together with the vote.
const TERMS_MAX: usize = 200;

/// The earliest known committed index of each term.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct TermStartIndexes(BTreeMap<u64, u64>);

impl TermStartIndexes {
    /// Records a committed entry.
    pub(crate) fn record_committed(&mut self, position: LogPosition) {
        let index = self.0.entry(position.term).or_insert(position.index);
        *index = position.index.min(*index);
        if self.0.len() > TERMS_MAX {
            self.0.pop_first();
        }
    }

    /// Returns the term starts, oldest first.
    pub(crate) fn positions(&self) -> impl Iterator<Item = LogPosition> {
        self.0.iter().map(|(term, index)| LogPosition { term: *term, index: *index })
    }

    /// Serializes the term starts at the end of a log marker or message.
    pub(crate) fn write(&self, writer: &mut BytesWriter) {
        writer.count(self.0.len());
        for position in self.positions() {
            writer.u64(position.term).u64(position.index);
        }
    }

    /// Deserializes the term starts. Markers written by earlier releases have none.
    pub(crate) fn read(reader: &mut BytesReader) -> io::Result<Self> {
        let mut starts = Self::default();
        if reader.expect_end().is_ok() {
            return Ok(starts);
        }
        for _term in 0..reader.u32()? {
            starts.record_committed(LogPosition { term: reader.u64()?, index: reader.u64()? });
        }
        Ok(starts)
    }
}

impl Extend<LogPosition> for TermStartIndexes {
    fn extend<I: IntoIterator<Item = LogPosition>>(&mut self, positions: I) {
        positions.into_iter().for_each(|position| self.record_committed(position));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latest_term_start_indexes_fit_in_one_log_record_and_round_trip() {
        let mut starts = TermStartIndexes::default();
        starts.extend((1..=1_000).map(|index| LogPosition { term: index / 4, index }));
        assert_eq!(starts.positions().next(), Some(LogPosition { term: 51, index: 204 }));
        let mut writer = BytesWriter::default();
        starts.write(&mut writer);
        let bytes = writer.finish();
        assert!(
            bytes.len() + 17 <= fen_store::wal::CONTROL_BLOB_BYTES_MAX,
            "must fit in a marker together with a vote"
        );
        assert_eq!(TermStartIndexes::read(&mut BytesReader(bytes.into())).unwrap(), starts);
        assert_eq!(
            TermStartIndexes::read(&mut BytesReader(bytes::Bytes::new())).unwrap(),
            TermStartIndexes::default()
        );
    }
}
