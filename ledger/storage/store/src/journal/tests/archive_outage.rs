//! The archive is unavailable for a while, and then returns.

use super::{JOURNAL_DIRECTORY, JournalFixture, build_fixture, check_after_crash, open, segment_file_name};
use crate::disk::{Disk, File, MemoryDisk};
use crate::journal::Journal;
use crate::segment::testing::{TestChunkGenerator, TransferIdOrder};
use fen_book::{Timestamp, TransferId};
use std::io;
use std::path::Path;
use std::sync::{Arc, Barrier};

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
    let ids = [record.id, fixture.chunks[2].0.records[3].id];
    assert!(journal.may_have_archived_ids(&ids));
    assert_eq!(journal.filter_archived_ids(&ids), [record.id]);
    assert!(journal.check_archive_available(&ids).is_err());
    journal.check_archive_available(&ids[1..]).unwrap();
    (0..2).for_each(|number| set_available(&fixture, number, true));
    journal.check_archive_available(&ids).unwrap();
    assert_eq!(journal.find_transfer(record.id).unwrap().map(|found| found.record), Some(record));
    assert_eq!(journal.segment_hashes(), fixture.journal.segment_hashes());
    check_after_crash(&journal, &fixture.chunks, 3);
}

#[test]
fn unavailable_archive_is_distinguished_from_a_lost_segment() {
    let (fixture, directory) = (archived_fixture(), Path::new(JOURNAL_DIRECTORY));
    set_available(&fixture, 0, false);
    assert!(!is_unavailable(&fixture.journal, 0), "the archive lists another segment");
    fixture.journal.check_archive_available(&[fixture.chunks[0].0.records[3].id]).unwrap();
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

/// A disk on which a rename into the archive waits at a barrier twice: when it starts, and before it continues.
struct HangingArchiveDisk {
    disk: MemoryDisk,
    barrier: Barrier,
}

impl Disk for HangingArchiveDisk {
    fn open(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.disk.open(path)
    }

    fn create(&self, path: &Path) -> io::Result<Arc<dyn File>> {
        self.disk.create(path)
    }

    fn create_dir(&self, path: &Path) -> io::Result<()> {
        self.disk.create_dir(path)
    }

    fn list(&self, directory: &Path) -> io::Result<Vec<String>> {
        self.disk.list(directory)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        if to.starts_with(Path::new(JOURNAL_DIRECTORY).join("archive")) {
            self.barrier.wait();
            self.barrier.wait();
        }
        self.disk.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.disk.remove(path)
    }

    fn sync_dir(&self, directory: &Path) -> io::Result<()> {
        self.disk.sync_dir(directory)
    }
}

#[test]
fn sealing_and_new_ids_do_not_depend_on_the_archive() {
    let disk = Arc::new(HangingArchiveDisk { disk: MemoryDisk::new(), barrier: Barrier::new(2) });
    let journal = Journal::open(disk.clone(), Path::new(JOURNAL_DIRECTORY)).unwrap();
    journal.enable_id_ranges();
    let mut generator = TestChunkGenerator::new(3, 20, TransferIdOrder::Sequential, 0);
    let (chunk, account_ids) = generator.generate_chunk();
    journal.seal(&chunk, &account_ids).unwrap();
    let is_sealing_blocked = std::thread::scope(|scope| {
        scope.spawn(|| journal.archive_segment(0, Timestamp::MAX).unwrap());
        disk.barrier.wait();
        let is_locked = journal.seal_lock.try_lock().is_none();
        disk.barrier.wait();
        is_locked
    });
    assert!(!is_sealing_blocked);
    let highest = chunk.records.iter().map(|record| record.id).max().unwrap();
    let new_id = TransferId::new(highest.get() + 1);
    assert!(journal.may_have_archived_ids(&[highest]));
    assert!(!journal.may_have_archived_ids(&[new_id]));
    assert_eq!(journal.filter_archived_ids(&[new_id, highest]), [highest]);
}
