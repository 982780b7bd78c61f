//! The archive is unavailable for a while, and then returns.

use super::{JOURNAL_DIRECTORY, JournalFixture, build_fixture, check_after_crash, open, segment_file_name};
use crate::disk::Disk as _;
use crate::journal::Journal;
use crate::segment::testing::TransferIdOrder;
use fen_book::Timestamp;
use std::path::Path;

/// Seals three segments and archives the first two.
fn archived_fixture() -> JournalFixture {
    let fixture = build_fixture(3, 20, TransferIdOrder::Sequential);
    for number in 0..2 {
        fixture.journal.archive_segment(number, Timestamp::MAX).unwrap();
    }
    fixture
}

fn set_available(fixture: &JournalFixture, number: u32, is_available: bool) {
    let name = segment_file_name(&fixture.journal, number);
    let (archived, away) = (Path::new(JOURNAL_DIRECTORY).join("archive").join(&name), Path::new(&name));
    let (from, to) = if is_available { (away, archived.as_path()) } else { (archived.as_path(), away) };
    fixture.disk.rename(from, to).unwrap();
}

fn is_unavailable(journal: &Journal, number: u32) -> bool {
    journal.is_archive_unavailable(number, &journal.reopen_segment(number).unwrap_err())
}

#[test]
fn segments_that_were_missing_at_the_start_are_read_once_they_return() {
    let fixture = archived_fixture();
    (0..2).for_each(|number| set_available(&fixture, number, false));
    let (journal, record) = (open(&fixture.disk), fixture.chunks[0].0.records[3]);
    assert!(journal.find_transfer(record.id).is_err());
    (0..2).for_each(|number| set_available(&fixture, number, true));
    assert_eq!(journal.find_transfer(record.id).unwrap().map(|found| found.record), Some(record));
    assert_eq!(journal.segment_hashes(), fixture.journal.segment_hashes());
    check_after_crash(&journal, &fixture.chunks, 3);
}

#[test]
fn unavailable_archive_is_distinguished_from_a_lost_segment() {
    let (fixture, directory) = (archived_fixture(), Path::new(JOURNAL_DIRECTORY));
    set_available(&fixture, 0, false);
    assert!(!is_unavailable(&fixture.journal, 0), "the archive lists another segment");
    set_available(&fixture, 1, false);
    fixture.disk.remove(&directory.join(segment_file_name(&fixture.journal, 2))).unwrap();
    for journal in [&fixture.journal, &open(&fixture.disk)] {
        assert_eq!([0, 1, 2].map(|number| is_unavailable(journal, number)), [true, true, false]);
    }
}

#[test]
fn opening_records_the_segments_that_an_earlier_release_archived() {
    let fixture = archived_fixture();
    fixture.disk.remove(&Path::new(JOURNAL_DIRECTORY).join("last-archived")).unwrap();
    let journal = open(&fixture.disk);
    (0..2).for_each(|number| set_available(&fixture, number, false));
    assert!(is_unavailable(&journal, 1));
}
