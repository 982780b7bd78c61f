//! Compares lookups in a journal that lists ascending ids as ranges with a plain map.

use super::*;
use std::collections::BTreeMap;

/// Seals one chunk for each function, which gives the id at each position.
fn seal_with_ids(id_patterns: &[&dyn Fn(u128) -> u128]) -> (MemoryDisk, Journal, BTreeMap<TransferId, u64>) {
    let disk = MemoryDisk::new();
    let journal = open(&disk);
    journal.enable_id_ranges();
    let (mut bank, mut numbers) =
        (TestChunkGenerator::new(3, 50, TransferIdOrder::Sequential, 0), BTreeMap::new());
    for pattern in id_patterns {
        let (mut chunk, account_ids) = bank.generate_chunk();
        for (position, record) in (0..).zip(&mut chunk.records) {
            record.id = TransferId::new(pattern(position));
            assert_eq!(numbers.insert(record.id, numbers.len() as u64), None);
        }
        journal.seal(&chunk, &account_ids).unwrap();
    }
    (disk, journal, numbers)
}

fn assert_lookups_match(journal: &Journal, numbers: &BTreeMap<TransferId, u64>, below: u64) {
    // The first and last id of a block are among these, with their neighbours.
    let sample = numbers.iter().filter(|(_, number)| [0, 1_023, 1_279].contains(&(*number % 1_280)));
    let ids: Vec<TransferId> =
        sample.flat_map(|(id, _)| [id.get() + 1, id.get(), id.get() - 1]).map(TransferId::new).collect();
    let expected = ids.iter().enumerate().filter_map(|(index, id)| Some((index, *numbers.get(id)?)));
    let expected: Vec<(usize, u64)> = expected.filter(|(_, number)| *number < below).collect();
    let found = journal.find_transfers_before(RecordNumber::new(below), &ids).unwrap();
    assert!(found.iter().all(|(index, found)| found.record.id == ids[*index]));
    assert_eq!(found.iter().map(|(index, found)| (*index, found.number.get())).collect::<Vec<_>>(), expected);
}

#[test]
fn id_ranges_do_not_change_lookup_results() {
    let (disk, journal, numbers) = seal_with_ids(&[
        &|position| 3 + position * 4,
        // Ids between those of the first segment.
        &|position| 4 + position * 4,
        // Two clients whose batches arrive in swapped order.
        &|position| (1 << 40) + ((position / 3_000) ^ 1) * 3_000 + position % 3_000,
        // Blocks that span several bit lengths, and whose gaps contain other ranges.
        &|position| (position + 1).pow(5) * 4 + 2,
        &|position| (1 << 100) - position,
        &|position| (position + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835),
        // Two clients whose ids interleave, in alternating blocks.
        &|position| (1 << 110) + position / 512 * 512 + position % 256 * 2 + position / 256 % 2,
        &|position| (1 << 120) + position,
    ]);
    let run_bytes =
        |name: &String| disk.open(&Path::new(JOURNAL_DIRECTORY).join(name)).unwrap().size().unwrap();
    let sizes: Vec<u64> = run_files(&disk).iter().map(run_bytes).collect();
    assert!(sizes[0] < 2_000 && sizes[7] < 2_000 && sizes[2] < sizes[5] / 4, "{sizes:?}");
    // The second pass uses the filters that the absent ids of the first have created.
    for below in [u64::MAX, 2 * CHUNK_RECORDS as u64 + 1_300] {
        assert_lookups_match(&journal, &numbers, below);
    }
    assert!(journal.merge_once(u32::MAX).unwrap());
    assert_lookups_match(&open(&disk), &numbers, u64::MAX);
}

#[test]
fn absent_ids_within_a_range_are_read_from_disk_only_once() {
    let (disk, journal, _) = seal_with_ids(&[&|position| 2 + position * 2]);
    let absent = [TransferId::new(3), TransferId::new(60_001)];
    assert_eq!(journal.find_transfers(&absent).unwrap(), []);
    let calls = disk.call_count();
    assert_eq!(journal.find_transfers(&absent).unwrap(), []);
    assert_eq!(disk.call_count(), calls);
}

/// Releases up to 0.3.0 accept a run whose trailer names format 1, and would miss the ids in its ranges.
#[test]
fn only_runs_with_ranges_require_a_newer_reader() {
    let reader_format = |disk: &MemoryDisk| {
        let file = disk.open(&Path::new(JOURNAL_DIRECTORY).join(&run_files(disk)[0])).unwrap();
        let mut format = [0; 4];
        file.read_at(&mut format, file.size().unwrap() - 20).unwrap();
        u32::from_le_bytes(format)
    };
    assert_eq!(reader_format(&seal_with_ids(&[&|position| 1 + position]).0), 3);
    let (disk, mut bank) =
        (MemoryDisk::new(), TestChunkGenerator::new(3, 50, TransferIdOrder::Sequential, 0));
    let (chunk, account_ids) = bank.generate_chunk();
    open(&disk).seal(&chunk, &account_ids).unwrap();
    assert_eq!(reader_format(&disk), 1);
}
