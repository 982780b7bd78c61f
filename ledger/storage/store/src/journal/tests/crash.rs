//! Injects a fault into each disk call in turn while the journal seals, archives and merges.

use super::*;
use crate::disk::{DiskCallKind, InjectedFault, InjectedFaultEffect};

/// The event that follows the injected fault.
#[derive(PartialEq, Eq, Debug)]
enum AfterFault {
    Continue,
    Kill,
    CutPower,
}

/// Copies the files to a new disk and makes them durable.
fn copy_to_new_disk(disk: &MemoryDisk) -> MemoryDisk {
    let (copy, directory) = (MemoryDisk::new(), Path::new(JOURNAL_DIRECTORY));
    copy.create_dir(directory).unwrap();
    for name in disk.list(directory).unwrap() {
        let path = directory.join(name);
        let file = disk.open(&path).unwrap();
        let mut bytes = vec![0; usize::try_from(file.size().unwrap()).unwrap()];
        file.read_at(&mut bytes, 0).unwrap();
        copy.create(&path).unwrap().write_durable_at(&bytes, 0).unwrap();
    }
    copy.sync_dir(directory).unwrap();
    copy
}

/// Runs an operation on a copy of the disk, once for each disk call that it makes and each way that call can
/// fail. A failed operation must succeed on retry, immediately or after a restart, and must then be durable.
/// `check` receives whether the journal reported success.
fn fail_each_disk_call(
    disk: &MemoryDisk,
    operation: impl Fn(&Journal) -> Result<(), JournalError>,
    check: impl Fn(&MemoryDisk, &Journal, bool),
) {
    let healthy_disk = copy_to_new_disk(disk);
    let journal = open(&healthy_disk);
    let before = healthy_disk.call_count();
    operation(&journal).unwrap();
    for calls_before_fault in 0..healthy_disk.call_count() - before {
        for (effect, next) in [
            (InjectedFaultEffect::Halt, AfterFault::Kill),
            (InjectedFaultEffect::Halt, AfterFault::CutPower),
            (InjectedFaultEffect::Fail, AfterFault::Continue),
            (InjectedFaultEffect::TornWrite(calls_before_fault), AfterFault::CutPower),
        ] {
            println!("call {calls_before_fault}: {effect:?}, then {next:?}");
            let disk = copy_to_new_disk(disk);
            let mut journal = open(&disk);
            disk.inject_fault(InjectedFault { call_kind: None, calls_before_fault, effect });
            let succeeded = operation(&journal).is_ok();
            match next {
                AfterFault::Continue => {}
                AfterFault::Kill => disk.simulate_process_kill(),
                AfterFault::CutPower => disk.simulate_power_loss(calls_before_fault),
            }
            if next != AfterFault::Continue {
                journal = open(&disk);
            }
            check(&disk, &journal, succeeded);
            operation(&journal).unwrap();
            disk.simulate_power_loss(calls_before_fault + 1);
            check(&disk, &open(&disk), true);
        }
    }
}

/// Returns chunks in which few records have an id, so that the index is small.
fn sparse_chunks(count: usize) -> Vec<(Chunk, Vec<AccountId>)> {
    let mut bank = TestChunkGenerator::new(3, 2, TransferIdOrder::Random, 0);
    let mut chunks: Vec<_> = (0..count).map(|_| bank.generate_chunk()).collect();
    for (chunk, _) in &mut chunks {
        for (position, record) in chunk.records.iter_mut().enumerate() {
            if position % 1_000 != 3 {
                record.id = TransferId::ZERO;
            }
        }
    }
    chunks
}

#[test]
fn sealing_loses_nothing() {
    let disk = MemoryDisk::new();
    let chunks = sparse_chunks(2);
    let seal = |journal: &Journal, (chunk, ids): &(Chunk, Vec<AccountId>)| journal.seal(chunk, ids);
    seal(&open(&disk), &chunks[0]).unwrap();
    let hash = SegmentHash::compute(&encode(&chunks[1].0, &chunks[1].1));
    let operation = |journal: &Journal| seal(journal, &chunks[1]).map(|sealed| assert_eq!(sealed, hash));
    fail_each_disk_call(&disk, operation, |_, journal, succeeded| {
        check_after_crash(journal, &chunks, if succeeded { 2 } else { 1 });
    });
}

#[test]
fn failed_installation_hides_no_record() {
    let chunks = sparse_chunks(1);
    let (bytes, id) = (encode(&chunks[0].0, &chunks[0].1), chunks[0].0.records[3].id);
    let hash = SegmentHash::compute(&bytes);
    for kind in [DiskCallKind::Write, DiskCallKind::Sync, DiskCallKind::CreateRenameOrRemove] {
        for calls_before_fault in 0..u64::MAX {
            let (disk, effect) = (MemoryDisk::new(), InjectedFaultEffect::Fail);
            let journal = open(&disk);
            disk.inject_fault(InjectedFault { call_kind: Some(kind), calls_before_fault, effect });
            if journal.install_segment(0, &hash, &bytes).is_ok() {
                break;
            }
            let is_reported_absent = matches!(journal.find_transfer(id), Ok(None));
            assert_eq!(
                is_reported_absent,
                journal.sealed_chunk_count() == 0,
                "{kind:?} {calls_before_fault}"
            );
            journal.index_missing_segments().unwrap();
            check_after_crash(&journal, &chunks, 0);
        }
    }
}

#[test]
fn moving_to_the_archive_loses_nothing() {
    let world = build_fixture(2, 20, TransferIdOrder::Sequential);
    let archive = |journal: &Journal| journal.archive_segment(0, Timestamp::MAX).map(drop);
    fail_each_disk_call(&world.disk, archive, |disk, journal, succeeded| {
        check_after_crash(journal, &world.chunks, 2);
        if succeeded {
            // A power cut may restore the removed file, in which case it is moved again.
            journal.archive_segment(0, Timestamp::MAX).unwrap();
            assert_eq!(journal.archive_segment(0, Timestamp::MAX).unwrap(), ArchiveOutcome::AlreadyArchived);
            let names = |directory: &Path| disk.list(directory).unwrap();
            assert_eq!(names(&Path::new(JOURNAL_DIRECTORY).join("archive")), [segment_file_name(journal, 0)]);
            assert!(!names(Path::new(JOURNAL_DIRECTORY)).contains(&segment_file_name(journal, 0)));
        }
    });
}

#[test]
fn merging_under_disk_faults_changes_no_result() {
    let disk = MemoryDisk::new();
    let journal = open(&disk);
    let mut ids_to_find = Vec::new();
    for (chunk, ids) in sparse_chunks(9) {
        journal.seal(&chunk, &ids).unwrap();
        ids_to_find.extend(chunk.records.iter().map(|record| record.id).filter(|id| !id.is_zero()));
    }
    let expected = journal.find_transfers(&ids_to_find).unwrap();
    assert_eq!(expected.len(), ids_to_find.len());
    let merge = |journal: &Journal| {
        while journal.merge_once(u32::MAX)? {}
        Ok(())
    };
    fail_each_disk_call(&disk, merge, |disk, journal, succeeded| {
        assert_eq!(journal.find_transfers(&ids_to_find).unwrap(), expected);
        if succeeded {
            assert_eq!(run_files(disk), ["00000000-00000007.run", "00000008-00000008.run"]);
        }
    });
}
