//! Compares the journal with the plain records: every query must return the same as a full scan. `crash`
//! injects disk faults.

mod archive_outage;
mod crash;
mod id_ranges;

use super::*;
use crate::disk::MemoryDisk;
use crate::segment::encode;
use crate::segment::testing::{TestChunkGenerator, TransferIdOrder};
use fen_book::{Account, Amount, Balances, NO_SLOT, Timestamp, TransferFlags, TransferId};

/// A test fixture: a journal and the chunks that were sealed into it.
struct JournalFixture {
    disk: MemoryDisk,
    journal: Journal,
    chunks: Vec<(Chunk, Vec<AccountId>)>,
    chunk_generator: TestChunkGenerator,
}

const JOURNAL_DIRECTORY: &str = "journal";

fn open(disk: &MemoryDisk) -> Journal {
    Journal::open(Arc::new(disk.clone()), Path::new(JOURNAL_DIRECTORY)).unwrap()
}

fn build_fixture(chunks: u32, accounts: u32, ids: TransferIdOrder) -> JournalFixture {
    let disk = MemoryDisk::new();
    let journal = open(&disk);
    let mut chunk_generator = TestChunkGenerator::new(3, accounts, ids, 40);
    let chunks: Vec<_> = (0..chunks).map(|_| chunk_generator.generate_chunk()).collect();
    for (chunk, ids) in &chunks {
        journal.seal(chunk, ids).unwrap();
    }
    JournalFixture { disk, journal, chunks, chunk_generator }
}

impl JournalFixture {
    fn records(&self) -> impl DoubleEndedIterator<Item = (RecordNumber, &Transfer, [AccountSlot; 2])> {
        self.chunks.iter().flat_map(|(chunk, _)| {
            let first = chunk.first_record_number().get();
            (0..CHUNK_RECORDS).map(move |index| {
                let number = RecordNumber::new(first + u64::try_from(index).unwrap());
                (number, &chunk.records[index], chunk.slots[index])
            })
        })
    }

    /// Naively calculates an account's entries with the balances after each.
    fn expected_statement(&self, slot: u32) -> Vec<(FoundRecord, Balances)> {
        let mut account = Account::default();
        let mut reserved = std::collections::BTreeMap::new();
        let mut lines = Vec::new();
        for (number, record, slots) in self.records() {
            if record.flags.contains(TransferFlags::PENDING) {
                reserved.insert(record.id, record.amount);
            }
            let Some(side) = slots.iter().position(|value| value.get() == slot) else { continue };
            let (pending, posted) = if side == 0 {
                (&mut account.debits_pending, &mut account.debits_posted)
            } else {
                (&mut account.credits_pending, &mut account.credits_posted)
            };
            if record.flags.contains(TransferFlags::PENDING) {
                *pending = pending.checked_add(record.amount).unwrap();
            } else if let Some(value) = reserved.get(&record.pending_id) {
                *pending = pending.checked_sub(*value).unwrap();
                if record.flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
                    *posted = posted.checked_add(record.amount).unwrap();
                }
            } else {
                *posted = posted.checked_add(record.amount).unwrap();
            }
            if record.is_money_transfer() {
                lines.push((FoundRecord { number, record: *record }, account.balances()));
            }
        }
        lines
    }

    fn check_account(&self, slot: u32, filter: &AccountFilter) {
        let mut expected = self.expected_statement(slot);
        expected.retain(|(found, _)| {
            let record = &found.record;
            let debited = record.debit_account_id == self.chunk_generator.account(slot).id;
            (if debited { filter.debits } else { filter.credits })
                && (filter.code == 0 || record.code.get() == filter.code)
                && (filter.user_data_64 == 0 || record.user_data_64 == filter.user_data_64)
                && record.timestamp >= filter.timestamp_min
                && (filter.timestamp_max.is_zero() || record.timestamp <= filter.timestamp_max)
        });
        if filter.reversed {
            expected.reverse();
        }
        expected.truncate(usize::try_from(filter.limit).unwrap());
        let slot = AccountSlot::new(slot);
        let newest = Some(self.journal.sealed_chunk_count() - 1);
        let lines: Vec<_> = self.journal.account_balances(slot, newest, filter).map(Result::unwrap).collect();
        assert_eq!(lines, expected, "{filter:?}");
        let found: Vec<FoundRecord> =
            self.journal.account_transfers(slot, newest, filter).map(Result::unwrap).collect();
        assert!(found.iter().eq(expected.iter().map(|(found, _)| found)), "{filter:?}");
    }

    fn record_timestamp(&self, number: usize) -> Timestamp {
        self.chunks[number / CHUNK_RECORDS].0.records[number % CHUNK_RECORDS].timestamp
    }
}

#[test]
fn statements_match_a_full_scan() {
    let fixture = build_fixture(3, 400, TransferIdOrder::Random);
    let all = AccountFilter { debits: true, credits: true, limit: u32::MAX, ..AccountFilter::default() };
    for slot in [0, 7] {
        for reversed in [false, true] {
            let filter = AccountFilter { reversed, ..all };
            fixture.check_account(slot, &filter);
            fixture.check_account(slot, &AccountFilter { limit: 10, ..filter });
            fixture.check_account(slot, &AccountFilter { credits: false, code: 2, ..filter });
            fixture.check_account(slot, &AccountFilter { debits: false, user_data_64: 3, ..filter });
            let (timestamp_min, timestamp_max) =
                (fixture.record_timestamp(50_000), fixture.record_timestamp(150_000));
            fixture.check_account(slot, &AccountFilter { timestamp_min, timestamp_max, ..filter });
            fixture.check_account(slot, &AccountFilter { timestamp_min, limit: 3, ..filter });
            fixture.check_account(slot, &AccountFilter { timestamp_max, limit: 3, ..filter });
        }
    }
    let unknown_account = fixture.journal.account_transfers(AccountSlot::new(4_000), Some(2), &all);
    assert_eq!(unknown_account.count(), 0);
}

#[test]
fn lookups_find_exactly_the_stored_ids_and_resolutions() {
    for ids in [TransferIdOrder::Random, TransferIdOrder::Sequential] {
        let mut fixture = build_fixture(2, 400, ids);
        let mut requested_ids: Vec<TransferId> = Vec::new();
        let mut expected = Vec::new();
        let mut resolutions = Vec::new();
        let sample: Vec<_> =
            fixture.records().step_by(17).map(|(number, record, _)| (number, *record)).collect();
        for (number, record) in sample {
            if !record.id.is_zero() {
                expected.push((requested_ids.len(), FoundRecord { number, record }));
                requested_ids.push(record.id);
            }
            if !record.pending_id.is_zero() {
                resolutions.push((record.pending_id, FoundRecord { number, record }));
            }
            requested_ids.push(TransferId::new(u128::from(fixture.chunk_generator.next_random()) << 32));
        }
        assert_eq!(fixture.journal.find_transfers(&requested_ids).unwrap(), expected);
        assert!(resolutions.len() > 500);
        let pending_ids: Vec<TransferId> = resolutions.iter().map(|(id, _)| *id).collect();
        let found = fixture.journal.find_resolutions(&pending_ids).unwrap();
        assert!(found.iter().map(|(_, found)| found).eq(resolutions.iter().map(|(_, found)| found)));
        let (_, first) = &expected[0];
        assert_eq!(fixture.journal.find_transfer(first.record.id).unwrap().as_ref(), Some(first));
        assert_eq!(fixture.journal.find_resolutions(&[TransferId::new(77)]).unwrap(), Vec::new());
        assert_eq!(fixture.journal.find_transfers(&[]).unwrap(), Vec::new());
    }
}

#[test]
fn queries_match_a_full_scan() {
    let fixture = build_fixture(2, 400, TransferIdOrder::Sequential);
    let all = QueryFilter { limit: u32::MAX, ..QueryFilter::default() };
    let (timestamp_min, timestamp_max) = (fixture.record_timestamp(60_000), fixture.record_timestamp(70_000));
    let filters = [
        QueryFilter { timestamp_min, timestamp_max, ..all },
        QueryFilter { code: 3, user_data_64: 2, ..all },
        QueryFilter { ledger: 156, limit: 300, ..all },
        QueryFilter { ledger: 155, ..all },
        QueryFilter { user_data_128: 1 << 70, ..all },
        QueryFilter { limit: 0, ..all },
    ];
    for filter in filters.iter().flat_map(|filter| [*filter, QueryFilter { reversed: true, ..*filter }]) {
        for below in [RecordNumber::new(131_072), RecordNumber::new(65_700)] {
            let mut expected: Vec<FoundRecord> = fixture
                .records()
                .filter(|(number, record, _)| {
                    *number < below
                        && record.is_money_transfer()
                        && (filter.code == 0 || record.code.get() == filter.code)
                        && (filter.ledger == 0 || record.ledger.get() == filter.ledger)
                        && (filter.user_data_64 == 0 || record.user_data_64 == filter.user_data_64)
                        && (filter.user_data_128 == 0 || record.user_data_128 == filter.user_data_128)
                        && record.timestamp >= filter.timestamp_min
                        && (filter.timestamp_max.is_zero() || record.timestamp <= filter.timestamp_max)
                })
                .map(|(number, record, _)| FoundRecord { number, record: *record })
                .collect();
            if filter.reversed {
                expected.reverse();
            }
            expected.truncate(usize::try_from(filter.limit).unwrap());
            let found: Vec<FoundRecord> =
                fixture.journal.query_transfers(&filter, below).map(Result::unwrap).collect();
            assert!(found == expected, "{filter:?} below {below}");
        }
    }
}

#[test]
fn records_are_iterated_in_order() {
    let fixture = build_fixture(2, 400, TransferIdOrder::Random);
    let from = RecordNumber::new(1_000);
    let mut expected = fixture.records().skip(1_000);
    for found in fixture.journal.records_from(from) {
        let found = found.unwrap();
        let (number, record, _) = expected.next().unwrap();
        assert_eq!((found.number, &found.record), (number, record));
    }
    assert!(expected.next().is_none());
    let backwards = fixture.journal.records_from(from).rev().step_by(777).map(Result::unwrap);
    let expected = fixture.records().rev().take(2 * CHUNK_RECORDS - 1_000).step_by(777);
    assert!(
        backwards
            .map(|found| (found.number, found.record))
            .eq(expected.map(|(index, record, _)| (index, *record)))
    );
    let number = RecordNumber::new(70_000);
    assert_eq!(
        fixture.journal.read_record(number).unwrap(),
        fixture.chunks[1].0.records[70_000 - CHUNK_RECORDS]
    );
    assert!(matches!(
        fixture.journal.read_record(fixture.journal.first_unsealed_record()),
        Err(JournalError::NotSealed { .. })
    ));
}

#[test]
fn sealing_is_idempotent_and_must_be_in_order() {
    let mut fixture = build_fixture(1, 50, TransferIdOrder::Sequential);
    let (chunk, ids) = fixture.chunks[0].clone();
    fixture.journal.seal(&chunk, &ids).unwrap();
    assert_eq!(fixture.journal.sealed_chunk_count(), 1);
    let mut other = chunk.clone();
    other.records[5].amount = Amount::new(1);
    assert!(matches!(
        fixture.journal.seal(&other, &ids),
        Err(JournalError::OutOfOrder { chunk_number: 0, .. })
    ));
    fixture.chunk_generator.generate_chunk();
    let (late, late_ids) = fixture.chunk_generator.generate_chunk();
    assert!(matches!(
        fixture.journal.seal(&late, &late_ids),
        Err(JournalError::OutOfOrder { chunk_number: 2, .. })
    ));
    assert!(late.slots.iter().any(|slots| slots[0] == NO_SLOT));
}

/// Asserts the post-crash invariant: every sealed chunk is present, intact and indexed.
fn check_after_crash(journal: &Journal, chunks: &[(Chunk, Vec<AccountId>)], sealed: u32) {
    assert!(journal.sealed_chunk_count() >= sealed, "sealed chunks must survive");
    assert_eq!(journal.corruption_errors().len(), 0, "{:?}", journal.corruption_errors());
    for (chunk, _) in &chunks[..u32_to_usize(journal.sealed_chunk_count())] {
        journal.verify_segment(chunk.number).unwrap();
        let record = &chunk.records[3];
        assert_eq!(journal.find_transfer(record.id).unwrap().map(|found| found.record), Some(*record));
    }
}

/// Flips a bit at a relative offset (in per mille) in the file with this suffix.
fn flip_bit_in_file(disk: &MemoryDisk, suffix: &str, permille: u64) {
    let names = disk.list(Path::new(JOURNAL_DIRECTORY)).unwrap();
    let name = names.iter().find(|name| name.ends_with(suffix)).unwrap();
    let path = Path::new(JOURNAL_DIRECTORY).join(name);
    let size = disk.open(&path).unwrap().size().unwrap();
    disk.flip_bit(&path, size * permille / 1_000, 3);
}

/// Returns the file names of the index runs.
fn run_files(disk: &MemoryDisk) -> Vec<String> {
    let names = disk.list(Path::new(JOURNAL_DIRECTORY)).unwrap();
    names.into_iter().filter(|name| name.contains(".run")).collect()
}

fn segment_file_name(journal: &Journal, number: u32) -> String {
    crate::segment::file_name(number, &journal.segment_hashes()[u32_to_usize(number)].1)
}

#[test]
fn scrubbing_finds_a_flipped_bit_in_a_written_scrubbed_or_unread_segment() {
    let fixture = build_fixture(1, 40, TransferIdOrder::Sequential);
    let (name, scrubbed) = (segment_file_name(&fixture.journal, 0), open(&fixture.disk));
    scrubbed.scrub_segment(0).unwrap();
    for permille in [1, 500, 999] {
        let unread = open(&fixture.disk);
        unread.segment(0).unwrap();
        let journals = [&fixture.journal, &scrubbed, &unread];
        flip_bit_in_file(&fixture.disk, &name, permille);
        // The second pass shows that the first has not accepted the corrupt bytes as the reference.
        for journal in journals.repeat(2) {
            assert_eq!(journal.scrub_segment(0).unwrap_err().corrupt_segment(), Some(0));
        }
        flip_bit_in_file(&fixture.disk, &name, permille);
        assert!(journals.iter().all(|journal| journal.scrub_segment(0).is_ok()));
    }
}

#[test]
fn corrupt_block_does_not_hide_other_blocks() {
    let fixture = build_fixture(3, 40, TransferIdOrder::Sequential);
    flip_bit_in_file(&fixture.disk, &segment_file_name(&fixture.journal, 1), 400);
    let journal = open(&fixture.disk);
    assert_eq!(journal.corruption_errors().len(), 0, "blocks are checked when they are read");
    assert!(journal.verify_segment(0).is_ok() && journal.verify_segment(1).is_err());
    let all = AccountFilter { debits: true, credits: true, limit: u32::MAX, ..AccountFilter::default() };
    let statement = fixture.expected_statement(5);
    for reversed in [false, true] {
        let filter = AccountFilter { reversed, ..all };
        let results: Vec<_> = journal.account_transfers(AccountSlot::new(5), Some(2), &filter).collect();
        let errors: Vec<_> = results.iter().filter_map(|entry| entry.as_ref().err()).collect();
        assert_eq!(errors.len(), 1);
        assert!(errors[0].to_string().contains("block"), "{}", errors[0]);
        let missing = statement.len() - results.iter().flatten().count();
        assert!(
            (1..=RECORDS_PER_BLOCK).contains(&missing),
            "only one block should be missing, but {missing} entries are"
        );
        let lines = journal.account_balances(AccountSlot::new(5), Some(2), &filter);
        let lines: Vec<_> = lines.flatten().collect();
        assert!(lines.iter().all(|line| statement.contains(line)), "every returned balance is correct");
        assert_eq!(lines.last().unwrap().0.number.get() / 65_536, if reversed { 0 } else { 2 });
    }
    for results in [
        journal.records_from(RecordNumber::ZERO).collect::<Vec<_>>(),
        journal.records_from(RecordNumber::ZERO).rev().collect(),
    ] {
        assert_eq!(results.iter().flatten().count(), 3 * CHUNK_RECORDS - RECORDS_PER_BLOCK);
        assert_eq!(results.len(), 3 * CHUNK_RECORDS - RECORDS_PER_BLOCK + 1);
    }
}

#[test]
fn missing_segment_is_reported_and_others_remain_readable() {
    let fixture = build_fixture(3, 40, TransferIdOrder::Sequential);
    fixture.disk.remove(&Path::new(JOURNAL_DIRECTORY).join(segment_file_name(&fixture.journal, 1))).unwrap();
    let journal = open(&fixture.disk);
    assert!(matches!(journal.corruption_errors()[..], [JournalError::Missing { segment_number: 1, .. }]));
    let statement = fixture.expected_statement(5);
    let filter = AccountFilter { debits: true, credits: true, limit: u32::MAX, ..AccountFilter::default() };
    for reversed in [false, true] {
        let filter = AccountFilter { reversed, ..filter };
        let results: Vec<_> = journal.account_balances(AccountSlot::new(5), Some(2), &filter).collect();
        assert_eq!(results.iter().filter(|entry| entry.is_err()).count(), 1);
        let mut expected: Vec<_> =
            statement.iter().filter(|(found, _)| found.number.get() / 65_536 != 1).copied().collect();
        if reversed {
            expected.reverse();
        }
        assert!(results.into_iter().flatten().eq(expected));
    }
    let lost = fixture.chunks[1].0.records[3].id;
    assert!(
        journal.find_transfer(lost).is_err(),
        "a missing segment must give an error, not an empty result"
    );
    assert!(journal.find_transfer(fixture.chunks[2].0.records[3].id).unwrap().is_some());
}

#[test]
fn index_runs_are_rebuilt_from_segments() {
    let fixture = build_fixture(2, 40, TransferIdOrder::Random);
    let ids: Vec<TransferId> = fixture.records().step_by(53).map(|(_, record, _)| record.id).collect();
    let expected = fixture.journal.find_transfers(&ids).unwrap();
    // A missing run is rebuilt on open.
    fixture.disk.remove(&Path::new(JOURNAL_DIRECTORY).join("00000000-00000000.run")).unwrap();
    assert_eq!(open(&fixture.disk).find_transfers(&ids).unwrap(), expected);
    // So is a run whose directory is corrupt.
    flip_bit_in_file(&fixture.disk, "00000001-00000001.run", 999);
    assert_eq!(open(&fixture.disk).find_transfers(&ids).unwrap(), expected);
    // A run with a corrupt block is rebuilt by a read that needs the block, and also by a repair.
    flip_bit_in_file(&fixture.disk, "00000000-00000000.run", 300);
    let journal = open(&fixture.disk);
    assert_eq!(journal.find_transfers(&ids).unwrap(), expected);
    assert!(matches!(
        journal.take_repaired_errors()[..],
        [JournalError::Corrupt { section: FileSection::Block(_), .. }]
    ));
    assert_eq!((journal.take_repaired_errors().len(), journal.verify_index().len()), (0, 0));
    flip_bit_in_file(&fixture.disk, "00000000-00000000.run", 300);
    let journal = open(&fixture.disk);
    assert!(matches!(
        journal.verify_index()[..],
        [JournalError::Corrupt { section: FileSection::Block(_), .. }]
    ));
    assert_eq!(journal.repair_index().unwrap(), 1);
    assert_eq!(journal.verify_index().len(), 0);
    assert_eq!(journal.find_transfers(&ids).unwrap(), expected);
    assert_eq!(journal.repair_index().unwrap(), 0);
    assert_eq!(open(&fixture.disk).find_transfers(&ids).unwrap(), expected);
}

#[test]
fn index_run_is_repaired_when_its_segment_is_scrubbed() {
    let fixture = build_fixture(2, 40, TransferIdOrder::Random);
    flip_bit_in_file(&fixture.disk, "00000001-00000001.run", 300);
    let repaired_counts = [0, 2, 1, 1].map(|segment| fixture.journal.scrub_index_share(segment).unwrap());
    assert_eq!(repaired_counts, [0, 0, 1, 0]);
}

#[test]
fn lookup_succeeds_if_another_thread_repairs_the_index_first() {
    let fixture = build_fixture(1, 40, TransferIdOrder::Random);
    let ids: Vec<TransferId> = fixture.records().step_by(53).map(|(_, record, _)| record.id).collect();
    let expected = fixture.journal.find_transfers(&ids).unwrap();
    flip_bit_in_file(&fixture.disk, "00000000-00000000.run", 300);
    let journal = open(&fixture.disk);
    let view_before_repair = journal.sealed_snapshot();
    assert_eq!(journal.repair_index().unwrap(), 1);
    let found = journal.find_by_key(view_before_repair, crate::index::KeyKind::Id, &ids, RecordNumber::MAX);
    assert_eq!(found.unwrap(), expected);
}

#[test]
fn merging_changes_no_result() {
    let fixture = build_fixture(9, 40, TransferIdOrder::Random);
    let ids: Vec<TransferId> = fixture.records().step_by(5_003).map(|(_, record, _)| record.id).collect();
    let expected = fixture.journal.find_transfers(&ids).unwrap();
    assert!(fixture.journal.merge_once(7).unwrap(), "runs that cannot be merged yet share a filter");
    assert!(!fixture.journal.merge_once(7).unwrap());
    assert_eq!(
        (run_files(&fixture.disk).len(), fixture.journal.find_transfers(&ids).unwrap()),
        (9, expected.clone())
    );
    while fixture.journal.merge_once(u32::MAX).unwrap() {}
    assert_eq!(run_files(&fixture.disk), ["00000000-00000007.run", "00000008-00000008.run"]);
    // An early block, one in the middle and the filter each belong to the share of one segment.
    let merged = fixture.journal.sealed_snapshot().index_runs[0].clone();
    for (permille, segment) in [(1, 0), (450, 4), (950, 7)] {
        flip_bit_in_file(&fixture.disk, "00000000-00000007.run", permille);
        let corrupt: Vec<u32> = (0..8).filter(|segment| merged.verify_share(*segment).is_err()).collect();
        assert_eq!(corrupt, [segment]);
        flip_bit_in_file(&fixture.disk, "00000000-00000007.run", permille);
    }
    assert_eq!(fixture.journal.find_transfers(&ids).unwrap(), expected);
    assert_eq!(open(&fixture.disk).find_transfers(&ids).unwrap(), expected);
}

#[test]
fn archived_segment_remains_readable() {
    let fixture = build_fixture(2, 40, TransferIdOrder::Sequential);
    let name = segment_file_name(&fixture.journal, 0);
    let directory = Path::new(JOURNAL_DIRECTORY);
    fixture.disk.create_dir(&directory.join("archive")).unwrap();
    fixture.disk.rename(&directory.join(&name), &directory.join("archive").join(&name)).unwrap();
    let journal = open(&fixture.disk);
    assert_eq!(journal.corruption_errors().len(), 0);
    assert_eq!(journal.read_record(RecordNumber::new(9)).unwrap(), fixture.chunks[0].0.records[9]);
    journal.verify_segment(0).unwrap();
}

#[test]
fn lost_segment_is_restored_by_sealing_or_from_a_replica() {
    let fixture = build_fixture(3, 40, TransferIdOrder::Random);
    let other = open(&fixture.disk);
    let (hash, bytes) = other.read_segment(1).unwrap();
    let path = Path::new(JOURNAL_DIRECTORY).join(segment_file_name(&fixture.journal, 1));
    let lost = fixture.chunks[1].0.records[3];
    for from_replica in [false, true] {
        fixture.disk.remove(&path).unwrap();
        fixture.disk.remove(&Path::new(JOURNAL_DIRECTORY).join("00000001-00000001.run")).unwrap();
        let journal = open(&fixture.disk);
        assert!(journal.find_transfer(lost.id).is_err());
        if from_replica {
            let mut corrupted = bytes.clone();
            corrupted[77] ^= 1;
            assert!(journal.install_segment(1, &hash, &corrupted).is_err());
            assert!(journal.install_segment(2, &hash, &bytes).is_err());
            journal.install_segment(1, &hash, &bytes).unwrap();
        } else {
            let (chunk, ids) = &fixture.chunks[1];
            assert_eq!(journal.seal(chunk, ids).unwrap(), hash);
        }
        assert_eq!(journal.find_transfer(lost.id).unwrap().map(|found| found.record), Some(lost));
        check_after_crash(&journal, &fixture.chunks, 3);
        check_after_crash(&open(&fixture.disk), &fixture.chunks, 3);
    }
    // A lagging replica installs the next segment unchanged.
    let disk = MemoryDisk::new();
    let follower = open(&disk);
    assert!(
        follower.install_segment(1, &hash, &bytes).is_err(),
        "a segment cannot be installed before its predecessor"
    );
    let (first_hash, first) = other.read_segment(0).unwrap();
    follower.install_segment(0, &first_hash, &first).unwrap();
    follower.install_segment(1, &hash, &bytes).unwrap();
    check_after_crash(&follower, &fixture.chunks, 2);
}

#[test]
fn installing_many_segments_merges_their_index_runs() {
    let (fixture, disk) = (build_fixture(9, 40, TransferIdOrder::Sequential), MemoryDisk::new());
    let follower = open(&disk);
    for number in 0..9 {
        let (hash, bytes) = fixture.journal.read_segment(number).unwrap();
        follower.install_segment_and_merge(number, &hash, &bytes).unwrap();
    }
    assert_eq!(run_files(&disk), ["00000000-00000007.run", "00000008-00000008.run"]);
    check_after_crash(&follower, &fixture.chunks, 9);
}

#[test]
fn corrupt_block_is_repaired_from_a_replica() {
    let fixture = build_fixture(2, 40, TransferIdOrder::Sequential);
    let (hash, bytes) = fixture.journal.read_segment(1).unwrap();
    flip_bit_in_file(&fixture.disk, &segment_file_name(&fixture.journal, 1), 400);
    let journal = open(&fixture.disk);
    assert!(journal.read_segment(1).is_err(), "a corrupt segment is not served");
    journal.install_segment(1, &hash, &bytes).unwrap();
    check_after_crash(&journal, &fixture.chunks, 2);
    assert_eq!(journal.records_from(RecordNumber::ZERO).map(Result::unwrap).count(), 2 * CHUNK_RECORDS);
}

#[test]
fn full_disk_leaves_no_temp_file_and_sealing_resumes() {
    let fixture = build_fixture(1, 40, TransferIdOrder::Sequential);
    let mut bank = fixture.chunk_generator;
    let (chunk, ids) = bank.generate_chunk();
    fixture.disk.set_capacity(Some(fixture.disk.used_bytes() + 100_000));
    let error = fixture.journal.seal(&chunk, &ids).unwrap_err();
    assert!(error.is_full(), "{error}");
    assert_eq!(fixture.disk.list(Path::new(JOURNAL_DIRECTORY)).unwrap().len(), 2, "one segment and its run");
    fixture.disk.set_capacity(None);
    fixture.journal.seal(&chunk, &ids).unwrap();
    assert_eq!(open(&fixture.disk).sealed_chunk_count(), 2);
}

#[test]
fn newer_segment_format_fails_the_open() {
    let fixture = build_fixture(1, 40, TransferIdOrder::Sequential);
    let (_, mut bytes) = fixture.journal.read_segment(0).unwrap();
    let trailer = bytes.len() - 32;
    bytes[trailer + 12] = 9;
    let sum = crc32c::crc32c(&bytes[trailer..trailer + 16]);
    bytes[trailer + 16..trailer + 20].copy_from_slice(&sum.to_le_bytes());
    let path = Path::new(JOURNAL_DIRECTORY).join(segment_file_name(&fixture.journal, 0));
    fixture.disk.open(&path).unwrap().write_at(&bytes, 0).unwrap();
    let opened = Journal::open(Arc::new(fixture.disk.clone()), Path::new(JOURNAL_DIRECTORY));
    assert!(matches!(opened, Err(JournalError::UnsupportedFormat { found: 9, .. })));
}

#[test]
fn record_roots_are_persisted_rebuilt_and_verified() {
    use fen_proof::TreeHash;
    use zerocopy::IntoBytes as _;
    let fixture = build_fixture(2, 40, TransferIdOrder::Random);
    let leaves =
        |chunk: &Chunk| chunk.records.iter().map(|record| TreeHash::leaf(record.as_bytes())).collect();
    let expected = [0, 1]
        .map(|number: usize| fen_proof::tree::PerfectTree::new(leaves(&fixture.chunks[number].0)).root());
    assert_eq!([0, 1].map(|number| fixture.journal.record_root(number).unwrap()), expected);
    fixture.journal.persist_record_roots().unwrap();
    let reopened = open(&fixture.disk);
    assert_eq!(reopened.verify_record_roots().len(), 0);
    // Reading a cached root does not detect a corrupt block, but verification does.
    flip_bit_in_file(&fixture.disk, &segment_file_name(&fixture.journal, 1), 400);
    let journal = open(&fixture.disk);
    assert_eq!(journal.record_root(1).unwrap(), expected[1]);
    assert!(matches!(journal.verify_record_roots()[..], [JournalError::Corrupt { .. }]));
    flip_bit_in_file(&fixture.disk, &segment_file_name(&fixture.journal, 1), 400);
    // The roots file is rebuilt if it is corrupt or missing.
    flip_bit_in_file(&fixture.disk, "roots", 500);
    assert_eq!(open(&fixture.disk).record_root(0).unwrap(), expected[0]);
    fixture.disk.remove(&Path::new(JOURNAL_DIRECTORY).join("roots")).unwrap();
    let journal = open(&fixture.disk);
    assert_eq!(journal.record_root(1).unwrap(), expected[1]);
    assert!(matches!(journal.record_root(2), Err(JournalError::NotSealed { .. })));
    // A different segment in the same position is valid on its own but does not match the stored root.
    journal.persist_record_roots().unwrap();
    let mut chunk = fixture.chunks[1].0.clone();
    chunk.records[7].amount = Amount::new(chunk.records[7].amount.get() + 1);
    fixture.disk.remove(&Path::new(JOURNAL_DIRECTORY).join(segment_file_name(&fixture.journal, 1))).unwrap();
    let journal = open(&fixture.disk);
    let bytes = encode(&chunk, &fixture.chunks[1].1);
    journal.install_segment(1, &SegmentHash::compute(&bytes), &bytes).unwrap();
    assert_ne!(journal.record_root(1).unwrap(), expected[1]);
    assert!(matches!(
        journal.verify_record_roots()[..],
        [JournalError::HistoryMismatch { segment_number: 1 }]
    ));
}

#[test]
fn only_old_and_intact_segments_are_archived() {
    let fixture = build_fixture(2, 20, TransferIdOrder::Sequential);
    let last = fixture.chunks[0].0.records[CHUNK_RECORDS - 1].timestamp;
    assert_eq!(fixture.journal.archive_segment(0, last).unwrap(), ArchiveOutcome::TooNew);
    let after = Timestamp::new(last.get() + 1);
    assert_eq!(fixture.journal.archive_segment(0, after).unwrap(), ArchiveOutcome::Moved);
    assert_eq!(fixture.journal.archive_segment(1, after).unwrap(), ArchiveOutcome::TooNew);
    flip_bit_in_file(&fixture.disk, &segment_file_name(&fixture.journal, 1), 400);
    let journal = open(&fixture.disk);
    assert!(matches!(journal.archive_segment(1, Timestamp::MAX), Err(JournalError::Corrupt { .. })));
    assert!(
        fixture.disk.list(Path::new(JOURNAL_DIRECTORY)).unwrap().contains(&segment_file_name(&journal, 1))
    );
    // With the archive unavailable, its segments are reported as missing and the rest is still readable.
    fixture
        .disk
        .remove(&Path::new(JOURNAL_DIRECTORY).join("archive").join(segment_file_name(&journal, 0)))
        .unwrap();
    let journal = open(&fixture.disk);
    let [JournalError::Missing { segment_number: 0, .. }] = &journal.corruption_errors()[..] else {
        panic!("expected segment 0 to be missing")
    };
    assert!(journal.corruption_errors()[0].to_string().contains("archive"));
    assert_eq!(
        journal.read_record(RecordNumber::new(CHUNK_RECORDS as u64)).unwrap(),
        fixture.chunks[1].0.records[0]
    );
}
