//! Injects a disk failure, torn write, full disk or power loss at every disk call in turn.

use super::*;
use crate::disk::{DiskCallKind, InjectedFault, InjectedFaultEffect};

/// The number of entries that a run acknowledged before it stopped, and the most that it submitted.
#[derive(Default)]
struct WriteProgress {
    committed: u64,
    submitted: u64,
}

/// Runs one session of the log: appends entries in commits of varying size, and occasionally releases all but
/// the newest segments. Returns at the first error.
fn run_session(disk: &MemoryDisk, run: &mut WriteProgress, entries: u64) -> Result<u64, WalError> {
    let mut opened = open(disk)?;
    let first = opened.entry_indexes().first().copied();
    let next = opened.entry_indexes().last().map_or(run.committed, |index| index + 1);
    if let Some(first) = first {
        assert_eq!(
            frames_only(&opened),
            expected_frames(first..next),
            "recovered entries must be intact, ordered and contiguous"
        );
    }
    assert!(
        next >= run.committed,
        "entry {} was acknowledged but is lost: the next index is {next}",
        run.committed - 1
    );
    assert!(next <= run.submitted, "recovered an entry that was never submitted");
    run.committed = next;
    run.submitted = run.submitted.max(next);
    for index in next..next + entries {
        run.submitted = index + 1;
        opened.wal.append(&sample_entry(index, &sample_body(index)))?;
        if index % 3 == 2 || index % 7 == 0 {
            opened.wal.commit()?;
            run.committed = index + 1;
        }
        if index % 10 == 9 {
            opened.wal.commit_and_mark_complete()?;
            run.committed = index + 1;
        }
        if index % 25 == 24 {
            // Released segments may or may not still exist. The last segment always has content.
            let segment = opened.wal.current_segment();
            opened.wal.release_segments(SegmentNumber::new(segment.get() - 1))?;
        }
    }
    Ok(next)
}

/// Returns the number of disk calls in a complete session.
fn calls_per_session() -> u64 {
    let disk = MemoryDisk::new();
    run_session(&disk, &mut WriteProgress::default(), 40).unwrap();
    disk.call_count()
}

#[test]
fn survives_power_failure_at_every_call() {
    for calls_before_fault in 0..calls_per_session() {
        for seed in 0..6 {
            let disk = MemoryDisk::new();
            let mut run = WriteProgress::default();
            disk.inject_fault(InjectedFault {
                call_kind: None,
                calls_before_fault,
                effect: InjectedFaultEffect::Halt,
            });
            assert!(run_session(&disk, &mut run, 40).is_err());
            // Crash again, sometimes during recovery, and then run to completion.
            for attempt in 0..3 {
                disk.simulate_power_loss(seed * 31 + attempt);
                disk.inject_fault(InjectedFault {
                    call_kind: None,
                    calls_before_fault: (calls_before_fault * 7 + seed * 5 + attempt) % 23,
                    effect: InjectedFaultEffect::Halt,
                });
                let _ = run_session(&disk, &mut run, 9);
            }
            disk.simulate_power_loss(seed);
            run_session(&disk, &mut run, 20)
                .unwrap_or_else(|error| panic!("call {calls_before_fault}, seed {seed}: {error}"));
        }
    }
}

#[test]
fn survives_process_kill_at_every_call() {
    for calls_before_fault in 0..calls_per_session() {
        let disk = MemoryDisk::new();
        let mut run = WriteProgress::default();
        disk.inject_fault(InjectedFault {
            call_kind: None,
            calls_before_fault,
            effect: InjectedFaultEffect::Halt,
        });
        assert!(run_session(&disk, &mut run, 40).is_err());
        disk.simulate_process_kill();
        run_session(&disk, &mut run, 5).unwrap();
        // Anything that recovery has read once is durable from then on.
        disk.simulate_power_loss(calls_before_fault);
        run_session(&disk, &mut run, 5).unwrap();
    }
}

/// After a failed sync, the kernel returns data that it has not written. A log that continues from there must
/// not have a gap after a power failure.
#[test]
fn data_from_a_failed_sync_is_rewritten() {
    for calls_before_fault in 0..calls_per_session() {
        let disk = MemoryDisk::new();
        let mut run = WriteProgress::default();
        disk.inject_fault(InjectedFault {
            call_kind: Some(DiskCallKind::Sync),
            calls_before_fault,
            effect: InjectedFaultEffect::Fail,
        });
        let _ = run_session(&disk, &mut run, 40);
        disk.simulate_process_kill();
        run_session(&disk, &mut run, 5).unwrap_or_else(|error| panic!("sync {calls_before_fault}: {error}"));
        disk.simulate_power_loss(calls_before_fault);
        run_session(&disk, &mut run, 5)
            .unwrap_or_else(|error| panic!("sync {calls_before_fault}, then power failure: {error}"));
    }
}

/// Creates a log in one session, then recovers and extends it in a second.
fn run_two_sessions(disk: &MemoryDisk, run: &mut WriteProgress) -> Result<u64, WalError> {
    run_session(disk, run, 40)?;
    run_session(disk, run, 10)
}

#[test]
fn survives_failure_of_every_call() {
    let disk = MemoryDisk::new();
    run_two_sessions(&disk, &mut WriteProgress::default()).unwrap();
    for calls_before_fault in 0..disk.call_count() {
        for effect in [InjectedFaultEffect::Fail, InjectedFaultEffect::TornWrite(calls_before_fault)] {
            let disk = MemoryDisk::new();
            let mut run = WriteProgress::default();
            disk.inject_fault(InjectedFault { call_kind: None, calls_before_fault, effect });
            let _ = run_two_sessions(&disk, &mut run);
            disk.simulate_power_loss(calls_before_fault + 1);
            run_session(&disk, &mut run, 10)
                .unwrap_or_else(|error| panic!("{effect:?} at {calls_before_fault}: {error}"));
        }
    }
}

#[test]
fn failed_commit_poisons_the_log() {
    for call in [DiskCallKind::Write, DiskCallKind::Sync] {
        let disk = MemoryDisk::new();
        let mut opened = open(&disk).unwrap();
        write(&mut opened.wal, 0..3, 1).unwrap();
        opened.wal.append(&sample_entry(3, b"lost")).unwrap();
        disk.inject_fault(InjectedFault {
            call_kind: Some(call),
            calls_before_fault: 0,
            effect: InjectedFaultEffect::Fail,
        });
        assert!(matches!(opened.wal.commit(), Err(WalError::Disk { .. })));
        let poisoned = |result: Result<(), WalError>| {
            let error = result.unwrap_err();
            assert!(error.to_string().contains("the log stopped after an error (writing"), "{error}");
        };
        poisoned(opened.wal.commit());
        poisoned(opened.wal.commit_and_mark_complete());
        poisoned(opened.wal.append(&sample_entry(4, b"")).map(|_| ()));
        poisoned(opened.wal.append_control(&WalControl::RemoveGroup { group: TEST_GROUP }).map(|_| ()));
        poisoned(opened.wal.release_segments(SegmentNumber::FIRST));
    }
}

#[test]
fn full_disk_blocks_writes_until_space_is_freed() {
    let disk = MemoryDisk::new();
    let mut opened = open(&disk).unwrap();
    disk.set_capacity(Some(3 * small_segment_options().segment_bytes));
    let mut index = 0;
    let error = loop {
        match opened.wal.append(&sample_entry(index, &sample_body(index))) {
            Ok(_) => opened.wal.commit().unwrap(),
            Err(error) => break error,
        }
        index += 1;
    };
    assert!(matches!(error, WalError::DiskFull { .. }), "{error}");
    assert!(matches!(
        opened.wal.append(&sample_entry(index, &sample_body(index))),
        Err(WalError::DiskFull { .. })
    ));
    let segment = opened.wal.current_segment();
    opened.wal.release_segments(segment).unwrap();
    write(&mut opened.wal, index..index + 10, 2).unwrap();
    disk.simulate_power_loss(3);
    let opened = open(&disk).unwrap();
    let first = opened.entry_indexes()[0];
    assert_eq!(frames_only(&opened), expected_frames(first..index + 10));
}
