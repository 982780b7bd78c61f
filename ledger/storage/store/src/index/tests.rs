//! Tests index runs and their merging, with entries generated from a seed.

use super::*;
use crate::disk::{Disk, MemoryDisk};
use crate::segment::testing::{TestChunkGenerator, TransferIdOrder};
use crate::segment::{FileSection, seal};
use std::path::Path;

const KEYS_PER_SEGMENT: u32 = 3_000;

/// Generates a unique id for a position in `segment`.
fn id(segment: u32, position: u32) -> TransferId {
    let number = u128::from(segment) << 32 | u128::from(position);
    TransferId::new((number + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835))
}

fn write_run(disk: &MemoryDisk, name: &str, bytes: &[u8]) -> Arc<JournalIndexRun> {
    let file = disk.create(Path::new(name)).unwrap();
    file.write_at(bytes, 0).unwrap();
    Arc::new(JournalIndexRun::open(file, Path::new(name)).unwrap())
}

fn encode_sample_run(segment: u32) -> Vec<u8> {
    let mut entries = SegmentEntries::for_segment(segment);
    for position in 0..KEYS_PER_SEGMENT {
        // Every third record resolves the pending transfer two positions earlier.
        let pending_id = if position % 3 == 2 { id(segment, position - 2) } else { TransferId::ZERO };
        entries.add_record_keys(position, id(segment, position), pending_id);
    }
    entries.encode()
}

fn segment_run(disk: &MemoryDisk, segment: u32) -> Arc<JournalIndexRun> {
    write_run(disk, &run_name(&(segment..=segment)), &encode_sample_run(segment))
}

fn merge_into_one_run(disk: &MemoryDisk, runs: &[Arc<JournalIndexRun>]) -> Arc<JournalIndexRun> {
    let mut bytes = Vec::new();
    merge(runs, |part| {
        bytes.extend_from_slice(part);
        Ok(())
    })
    .unwrap();
    write_run(disk, &format!("merged-{}", runs[0].segment_range().start()), &bytes)
}

fn find_candidates(runs: &[Arc<JournalIndexRun>], kind: KeyKind, ids: &[TransferId]) -> Vec<(usize, u64)> {
    let mut found = Vec::new();
    for_each_candidate(runs, kind, ids, RecordNumber::MAX, |index, number| found.push((index, number.get())))
        .unwrap();
    found.sort_unstable();
    found
}

fn assert_keys_are_found(runs: &[Arc<JournalIndexRun>], segments: std::ops::Range<u32>) {
    for segment in segments {
        let first = u64::from(segment) << 16;
        let ids: Vec<TransferId> = (0..KEYS_PER_SEGMENT).map(|position| id(segment, position)).collect();
        let all: Vec<(usize, u64)> = (0..KEYS_PER_SEGMENT)
            .map(|at| (crate::segment::u32_to_usize(at), first + u64::from(at)))
            .collect();
        assert_eq!(find_candidates(runs, KeyKind::Id, &ids), all);
        let resolved: Vec<(usize, u64)> = (0..KEYS_PER_SEGMENT)
            .step_by(3)
            .map(|at| (crate::segment::u32_to_usize(at), first + u64::from(at) + 2))
            .collect();
        assert_eq!(find_candidates(runs, KeyKind::PendingId, &ids), resolved);
    }
    let absent: Vec<TransferId> = (0..KEYS_PER_SEGMENT).map(|position| id(77, position)).collect();
    assert!(find_candidates(runs, KeyKind::Id, &absent).len() < 3);
}

#[test]
fn merged_run_matches_its_inputs() {
    let disk = MemoryDisk::new();
    let mut runs: Vec<Arc<JournalIndexRun>> = (0..17).map(|segment| segment_run(&disk, segment)).collect();
    assert_keys_are_found(&runs, 0..17);
    for first in [0usize, 8] {
        let due = next_merge_group(&runs, u32::MAX).unwrap();
        assert_eq!(*due[0].segment_range(), u32::try_from(first).unwrap()..=u32::try_from(first).unwrap());
        let merged = merge_into_one_run(&disk, due);
        runs.retain(|run| {
            run.segment_count() > 1 || !merged.segment_range().contains(run.segment_range().start())
        });
        runs.insert(first / 8, merged);
    }
    assert_eq!(runs.iter().map(|run| run.segment_count()).collect::<Vec<_>>(), [8, 8, 1]);
    assert!(next_merge_group(&runs, u32::MAX).is_none());
    assert_keys_are_found(&runs, 0..17);
    for run in &runs {
        run.verify().unwrap();
    }
}

#[test]
fn shared_filter_does_not_change_results() {
    let disk = MemoryDisk::new();
    let runs: Vec<Arc<JournalIndexRun>> = (0..17).map(|segment| segment_run(&disk, segment)).collect();
    for sharing in [8, 16] {
        assert!(build_shared_filter(&runs).unwrap());
        assert_eq!(runs.iter().filter(|run| run.shared_filter().is_some()).count(), sharing);
        assert_keys_are_found(&runs, 0..17);
    }
    assert!(!build_shared_filter(&runs).unwrap());
    // One run was rebuilt. It gets a new filter, and the others keep theirs.
    let mut repaired = runs.clone();
    repaired[3] = segment_run(&MemoryDisk::new(), 3);
    assert_keys_are_found(&repaired, 0..17);
    assert!(build_shared_filter(&repaired).unwrap());
    assert!(!build_shared_filter(&repaired).unwrap());
    assert_keys_are_found(&repaired, 0..17);
}

#[test]
fn runs_beyond_the_filter_budget_give_the_same_candidates() {
    let disk = MemoryDisk::new();
    let runs: Vec<Arc<JournalIndexRun>> = (0..3).map(|segment| segment_run(&disk, segment)).collect();
    let ids: Vec<TransferId> = (0..4).flat_map(|segment| (0..50).map(move |at| id(segment, at))).collect();
    let expected = find_candidates(&runs, KeyKind::Id, &ids);
    assert_eq!(expected.len(), 150);
    let filters: Vec<_> = runs.iter().map(|run| Arc::downgrade(&run.load_filter().unwrap())).collect();
    let mut found = Vec::new();
    let collect = |index, number: RecordNumber| found.push((index, number.get()));
    candidates_with_filter_budget(
        runs[2].filter_bytes(),
        &runs,
        KeyKind::Id,
        &ids,
        RecordNumber::MAX,
        collect,
    )
    .unwrap();
    found.sort_unstable();
    assert_eq!(found, expected);
    assert_eq!(filters.iter().map(std::sync::Weak::strong_count).collect::<Vec<_>>(), [0, 0, 1]);
}

#[test]
fn system_transfer_ids_do_not_widen_the_id_range_of_a_run() {
    let (disk, bank) = (MemoryDisk::new(), u128::MAX << 64);
    let runs: Vec<Arc<JournalIndexRun>> = (0..8_u32)
        .map(|segment| {
            let (mut entries, number) = (SegmentEntries::for_segment(segment), u128::from(segment));
            entries.add_record_keys(0, TransferId::new(1_000 + number), TransferId::ZERO);
            entries.add_record_keys(1, TransferId::new(bank + number), TransferId::ZERO);
            write_run(&disk, &run_name(&(segment..=segment)), &entries.encode())
        })
        .collect();
    let runs = [merge_into_one_run(&disk, &runs)];
    let calls = disk.call_count();
    assert!(
        find_candidates(&runs, KeyKind::Id, &[1_008, 1 << 100, bank + 8].map(TransferId::new)).is_empty()
    );
    assert_eq!(disk.call_count(), calls, "neither the filter nor a block is read");
    assert_eq!(
        find_candidates(&runs, KeyKind::Id, &[1_007, bank].map(TransferId::new)),
        [(0, 7 << 16), (1, 1)]
    );
}

#[test]
fn run_names_encode_the_segment_range() {
    assert_eq!(parse_run_name(&run_name(&(8..=15))), Some(8..=15));
    for invalid in ["8-15.run", "00000008-00000007.run", "00000008.run", "00000008-00000015.seg", ""] {
        assert_eq!(parse_run_name(invalid), None);
    }
}

#[test]
fn flipped_bit_gives_an_error_and_never_a_wrong_result() {
    let disk = MemoryDisk::new();
    let mut entries = SegmentEntries::for_segment(4);
    (0..KEYS_PER_SEGMENT)
        .for_each(|position| entries.add_record_keys(position, id(4, position), TransferId::ZERO));
    let good = entries.encode();
    let ids: Vec<TransferId> = (0..KEYS_PER_SEGMENT).map(|position| id(4, position)).collect();
    let mut sections = Vec::new();
    for round in 0..200usize {
        let bit = round * 7_919 * 31 % (8 * good.len());
        let mut bytes = good.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        let name = format!("{round}.run");
        let file = disk.create(Path::new(&name)).unwrap();
        file.write_at(&bytes, 0).unwrap();
        let run = match JournalIndexRun::open(file, Path::new(&name)) {
            Ok(run) => Arc::new(run),
            Err(JournalError::Corrupt { section, .. }) => {
                sections.push(section);
                continue;
            }
            Err(other) => panic!("{other}"),
        };
        let mut found = 0;
        match for_each_candidate(&[run], KeyKind::Id, &ids, RecordNumber::MAX, |_, _| found += 1) {
            Ok(()) => assert_eq!(found, KEYS_PER_SEGMENT, "the flipped bit is in the header or in padding"),
            Err(JournalError::Corrupt { section, .. }) => sections.push(section),
            Err(other) => panic!("{other}"),
        }
    }
    assert!(
        sections.contains(&FileSection::BloomFilter)
            && sections.iter().any(|section| matches!(section, FileSection::Block(_)))
    );
}

#[test]
fn forged_sections_never_cause_a_panic() {
    let good = encode_sample_run(4);
    let intact = write_run(&MemoryDisk::new(), "sound.run", &good);
    let to_usize = |at: u64| usize::try_from(at).unwrap();
    let (filter, ends) = (&intact.filter_byte_range, &intact.block_ends);
    let targets = [
        (FileSection::Block(0), 16..to_usize(ends[0])),
        (FileSection::Block(3), to_usize(ends[2])..to_usize(ends[3])),
        (FileSection::BloomFilter, to_usize(filter.start)..to_usize(filter.end)),
        (FileSection::Directory, to_usize(filter.end)..good.len() - run::TRAILER_BYTES),
    ];
    let ids: Vec<TransferId> = (0..KEYS_PER_SEGMENT).step_by(29).map(|position| id(4, position)).collect();
    let mut bank = TestChunkGenerator::new(5, 2, TransferIdOrder::Sequential, 0);
    let mut opened = 0;
    for round in 0..2_000usize {
        let (section, range) = &targets[round % targets.len()];
        let mut body = good[range.start..range.end - 4].to_vec();
        for _ in 0..=bank.next_random() % 3 {
            // The first bytes of a section have the most effect on parsing.
            let offset_limit = if bank.next_random().is_multiple_of(2) { 16 } else { body.len() };
            let at = to_usize(bank.next_random() % u64::try_from(offset_limit).unwrap());
            body[at] = bank.next_random().to_le_bytes()[0];
        }
        seal(*section, 4, 0, &mut body);
        let bytes = [&good[..range.start], &body, &good[range.end..]].concat();
        let file = MemoryDisk::new().create(Path::new("forged.run")).unwrap();
        file.write_at(&bytes, 0).unwrap();
        let Ok(run) = JournalIndexRun::open(file, Path::new("forged.run")) else { continue };
        let runs = [Arc::new(run)];
        for kind in [KeyKind::Id, KeyKind::PendingId] {
            let _ = for_each_candidate(&runs, kind, &ids, RecordNumber::MAX, |_, _| {});
        }
        let _ = runs[0].verify();
        let _ = merge(&runs, |_| Ok(()));
        opened += 1;
    }
    assert!(opened > 1_500, "sections other than the directory are read lazily");
}
