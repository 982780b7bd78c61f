//! End-to-end tests of the log. `crash` injects disk failures, and `corruption` corrupts its bytes.

mod corruption;
mod crash;

use super::*;
use crate::disk::{Disk, MemoryDisk, RealDisk};
use std::path::Path;
use std::sync::Arc;

const WAL_DIRECTORY: &str = "wal";
const TEST_GROUP: GroupId = GroupId::new(3);

/// Returns options with small segments, so that a few entries fill many of them.
fn small_segment_options() -> WalOptions {
    WalOptions {
        segment_bytes: 32 << 10,
        staging_bytes: 16 << 10,
        spare_segments_min: 1,
        spare_segments_max: 3,
        ..WalOptions::new(99)
    }
}

/// An owned copy of a frame, as recorded by a test.
#[derive(Clone, PartialEq, Eq, Debug)]
enum RecordedFrame {
    Entry { group: u32, index: u64, term: u64, body: Vec<u8> },
    PersistBlob { group: u32, name: u16, body: Vec<u8> },
    Truncate { group: u32, from: u64 },
    Purge { group: u32, up_to: u64, term: u64 },
    RemoveGroup { group: u32 },
}

impl RecordedFrame {
    fn from_recovered(found: &RecoveredFrame<'_>) -> Self {
        match *found {
            RecoveredFrame::Entry(WalEntry { group, index, term, kind, timestamp, body }) => {
                assert_eq!(
                    (u64::from(kind), timestamp.get()),
                    (term % 7, index.get() * 10),
                    "all fields must round-trip"
                );
                assert_eq!(body.as_ptr().addr() % 64, 0, "bodies are aligned");
                Self::Entry { group: group.get(), index: index.get(), term, body: body.to_owned() }
            }
            RecoveredFrame::Control(WalControl::PersistBlob { group, blob_id: name, body }) => {
                Self::PersistBlob { group: group.get(), name, body: body.to_owned() }
            }
            RecoveredFrame::Control(WalControl::Truncate { group, from_index }) => {
                Self::Truncate { group: group.get(), from: from_index.get() }
            }
            RecoveredFrame::Control(WalControl::Purge { group, up_to_index, term }) => {
                Self::Purge { group: group.get(), up_to: up_to_index.get(), term }
            }
            RecoveredFrame::Control(WalControl::RemoveGroup { group }) => {
                Self::RemoveGroup { group: group.get() }
            }
        }
    }
}

/// An opened log with all frames that recovery visited.
struct OpenedWal {
    wal: Wal,
    recovery: WalRecovery,
    frames: Vec<(FramePosition, RecordedFrame)>,
}

impl OpenedWal {
    /// Returns the indexes of the visited entries.
    fn entry_indexes(&self) -> Vec<u64> {
        let index = |(_, frames): &(FramePosition, RecordedFrame)| match frames {
            RecordedFrame::Entry { index, .. } => Some(*index),
            RecordedFrame::PersistBlob { .. }
            | RecordedFrame::Truncate { .. }
            | RecordedFrame::Purge { .. }
            | RecordedFrame::RemoveGroup { .. } => None,
        };
        self.frames.iter().filter_map(index).collect()
    }
}

fn open_from(
    disk: &dyn Fn() -> Arc<dyn Disk>,
    options: &WalOptions,
    from: u64,
) -> Result<OpenedWal, WalError> {
    let mut seen = Vec::new();
    let mut visit = |position, found: RecoveredFrame<'_>| {
        seen.push((position, RecordedFrame::from_recovered(&found)));
        Ok(())
    };
    let from = SegmentNumber::new(from);
    let (wal, recovery) = Wal::open(disk(), Path::new(WAL_DIRECTORY), options, from, &mut visit)?;
    Ok(OpenedWal { wal, recovery, frames: seen })
}

fn open(disk: &MemoryDisk) -> Result<OpenedWal, WalError> {
    open_from(&|| Arc::new(disk.clone()), &small_segment_options(), 1)
}

fn sample_entry(index: u64, body: &[u8]) -> WalEntry<'_> {
    let term = index / 3;
    let kind = u16::try_from(term % 7).unwrap();
    WalEntry {
        group: TEST_GROUP,
        index: LogIndex::new(index),
        term,
        kind,
        timestamp: Timestamp::new(index * 10),
        body,
    }
}

/// Returns the body for an index. Its length depends on the index.
fn sample_body(index: u64) -> Vec<u8> {
    let length = usize::try_from(index * 997 % 5000).unwrap();
    (0..length).map(|offset| u8::try_from((offset as u64 + index) % 251).unwrap()).collect()
}

/// Appends and commits entries, `per_commit` at a time.
fn write(
    wal: &mut Wal,
    indexes: core::ops::Range<u64>,
    per_commit: u64,
) -> Result<Vec<FramePosition>, WalError> {
    let mut positions = Vec::new();
    for index in indexes {
        positions.push(wal.append(&sample_entry(index, &sample_body(index)))?);
        if (index + 1) % per_commit == 0 {
            wal.commit()?;
        }
    }
    wal.commit()?;
    Ok(positions)
}

fn expected_frames(indexes: core::ops::Range<u64>) -> Vec<RecordedFrame> {
    indexes
        .map(|index| RecordedFrame::Entry {
            group: TEST_GROUP.get(),
            index,
            term: index / 3,
            body: sample_body(index),
        })
        .collect()
}

fn frames_only(opened: &OpenedWal) -> Vec<RecordedFrame> {
    opened.frames.iter().map(|(_, seen)| seen.clone()).collect()
}

#[test]
fn committed_entries_are_recovered_in_order() {
    for per_commit in [1, 4, 1000] {
        let disk = MemoryDisk::new();
        let mut first = open(&disk).unwrap();
        assert!(first.recovery.is_new_log && first.frames.is_empty());
        let positions = write(&mut first.wal, 0..60, per_commit).unwrap();
        assert!(first.wal.current_segment() > SegmentNumber::new(3), "several segments are filled");
        drop(first);
        disk.simulate_power_loss(1);

        let second = open(&disk).unwrap();
        assert_eq!(frames_only(&second), expected_frames(0..60));
        assert_eq!(second.frames.iter().map(|(position, _)| *position).collect::<Vec<_>>(), positions);
        assert_eq!(
            (second.recovery.frame_count, second.recovery.torn_commit_position, second.recovery.is_new_log),
            (60, None, false)
        );
    }
}

#[test]
fn log_is_continuous_across_restarts() {
    let disk = MemoryDisk::new();
    for epoch in 0..20 {
        let mut opened = open(&disk).unwrap();
        assert_eq!(frames_only(&opened), expected_frames(0..epoch * 3));
        write(&mut opened.wal, epoch * 3..epoch * 3 + 3, 2).unwrap();
        if epoch % 2 == 0 {
            opened.wal.commit_and_mark_complete().unwrap();
            opened.wal.commit_and_mark_complete().unwrap();
        }
        disk.simulate_power_loss(epoch);
    }
}

#[test]
fn entries_persist_on_a_real_disk() {
    let directory = tempfile::tempdir().unwrap();
    let real = || -> Arc<dyn Disk> { Arc::new(RealDisk::open(directory.path()).unwrap()) };
    let mut opened = open_from(&real, &small_segment_options(), 1).unwrap();
    assert_eq!(opened.wal.spare_pool().replenish().unwrap(), 1);
    let positions = write(&mut opened.wal, 0..50, 5).unwrap();
    let reader = opened.wal.reader();
    for (index, position) in positions.iter().enumerate() {
        let stored = reader.read(*position).unwrap();
        assert_eq!(stored.entry().unwrap().index.get(), index as u64);
        assert_eq!(stored.body(), sample_body(index as u64));
    }
    drop((opened, reader));
    let reopened = open_from(&real, &small_segment_options(), 1).unwrap();
    assert_eq!(frames_only(&reopened), expected_frames(0..50));
}

#[test]
fn staged_entries_are_not_recovered() {
    let disk = MemoryDisk::new();
    let mut opened = open(&disk).unwrap();
    opened.wal.append(&sample_entry(0, b"staged")).unwrap();
    assert!(opened.wal.staged_bytes() > 0);
    disk.simulate_power_loss(0);
    assert!(open(&disk).unwrap().frames.is_empty());
}

#[test]
fn exceeding_limits_is_rejected_without_side_effects() {
    let disk = MemoryDisk::new();
    let mut opened = open(&disk).unwrap();
    let error = opened.wal.append(&sample_entry(0, &vec![0; 40_000])).unwrap_err();
    assert!(matches!(error, WalError::TooLarge { bytes: 40_000, .. }), "{error}");
    let blob =
        WalControl::PersistBlob { group: TEST_GROUP, blob_id: 1, body: &[0; CONTROL_BLOB_BYTES_MAX + 1] };
    assert!(matches!(opened.wal.append_control(&blob).unwrap_err(), WalError::TooLarge { .. }));
    write(&mut opened.wal, 0..3, 1).unwrap();

    let large = WalOptions { segment_bytes: 4 << 20, ..WalOptions::new(1) };
    let other = MemoryDisk::new();
    let mut opened = open_from(&|| Arc::new(other.clone()), &large, 1).unwrap();
    opened.wal.append(&sample_entry(0, &vec![1; BODY_BYTES_MAX])).unwrap();
    let error = opened.wal.append(&sample_entry(0, &vec![1; BODY_BYTES_MAX + 1])).unwrap_err();
    assert_eq!(error.to_string(), "a body of 1114113 bytes exceeds the limit of 1114112: split the batch");

    for segment_bytes in [0, 4096, 100_000, 2 << 30] {
        let options = WalOptions { segment_bytes, ..small_segment_options() };
        let error = open_from(&|| Arc::new(MemoryDisk::new()), &options, 1).err().unwrap();
        assert!(matches!(error, WalError::InvalidOptions { .. }), "{error}");
    }
}

#[test]
fn recycled_segments_do_not_resurrect_old_entries() {
    let disk = MemoryDisk::new();
    let mut opened = open(&disk).unwrap();
    let mut oldest = 0;
    for round in 0..30 {
        let positions = write(&mut opened.wal, round * 10..round * 10 + 10, 3).unwrap();
        let segment = opened.wal.current_segment();
        let reader = opened.wal.reader();
        opened.wal.release_segments(segment).unwrap();
        for (position, index) in positions.iter().zip(round * 10..) {
            let read = reader.read(*position);
            if position.segment < segment {
                assert!(matches!(read, Err(WalError::SegmentReleased { .. })));
                oldest = index + 1;
            } else {
                assert_eq!(read.unwrap().body(), sample_body(index));
            }
        }
        if round % 4 == 3 {
            disk.simulate_power_loss(round);
            opened = open(&disk).unwrap();
            assert_eq!(frames_only(&opened), expected_frames(oldest..round * 10 + 10));
        }
    }
    let files = disk.list(Path::new(WAL_DIRECTORY)).unwrap().len();
    assert!(
        files <= 1 + small_segment_options().spare_segments_max,
        "disk usage must be bounded: {files} files"
    );
}

#[test]
fn opening_from_a_checkpoint_skips_but_retains_older_segments() {
    let disk = MemoryDisk::new();
    let mut opened = open(&disk).unwrap();
    let positions = write(&mut opened.wal, 0..60, 4).unwrap();
    let from = positions[40].segment;
    let first = positions.iter().position(|position| position.segment == from).unwrap() as u64;
    disk.simulate_power_loss(5);
    let opened = open_from(&|| Arc::new(disk.clone()), &small_segment_options(), from.get()).unwrap();
    assert_eq!(frames_only(&opened), expected_frames(first..60));
    assert_eq!(opened.recovery.oldest_segment, from);
    disk.simulate_power_loss(6);
    let mut opened = open(&disk).unwrap();
    assert_eq!(frames_only(&opened), expected_frames(0..60), "the log must still cover an older checkpoint");
    opened.wal.release_segments(from).unwrap();
    disk.simulate_power_loss(6);
    assert_eq!(frames_only(&open(&disk).unwrap()), expected_frames(first..60));
    disk.simulate_power_loss(6);
    let too_far = open_from(&|| Arc::new(disk.clone()), &small_segment_options(), 1000).err().unwrap();
    assert!(matches!(too_far, WalError::Missing { .. }), "{too_far}");
}

#[test]
fn control_records_survive_segment_release() {
    let disk = MemoryDisk::new();
    let mut opened = open(&disk).unwrap();
    let (one, two) = (GroupId::new(1), GroupId::new(2));
    let controls = [
        WalControl::PersistBlob { group: one, blob_id: 0, body: b"first vote" },
        WalControl::PersistBlob { group: one, blob_id: 0, body: b"vote" },
        WalControl::PersistBlob { group: one, blob_id: 1, body: b"committed" },
        WalControl::PersistBlob { group: two, blob_id: 0, body: b"gone" },
        WalControl::Purge { group: one, up_to_index: LogIndex::new(5), term: 2 },
        WalControl::Purge { group: one, up_to_index: LogIndex::new(4), term: 1 },
        WalControl::Truncate { group: one, from_index: LogIndex::new(9) },
        WalControl::RemoveGroup { group: two },
    ];
    for control in &controls {
        opened.wal.append_control(control).unwrap();
    }
    opened.wal.commit().unwrap();
    assert_eq!(opened.wal.latest_control_blob(one, 0), Some(b"vote".as_slice()));
    assert_eq!(opened.wal.latest_control_blob(two, 0), None);
    for round in 0..6 {
        write(&mut opened.wal, round * 20..round * 20 + 20, 3).unwrap();
        let segment = opened.wal.current_segment();
        opened.wal.release_segments(segment).unwrap();
        disk.simulate_power_loss(round);
        opened = open(&disk).unwrap();
        let expected = [
            RecordedFrame::PersistBlob { group: 1, name: 0, body: b"vote".to_vec() },
            RecordedFrame::PersistBlob { group: 1, name: 1, body: b"committed".to_vec() },
            RecordedFrame::Purge { group: 1, up_to: 5, term: 2 },
        ];
        assert_eq!(&frames_only(&opened)[..3], &expected);
        assert_eq!(opened.wal.latest_control_blob(one, 0), Some(b"vote".as_slice()));
    }
}

#[test]
fn index_is_built_during_recovery() {
    let disk = MemoryDisk::new();
    let mut opened = open(&disk).unwrap();
    write(&mut opened.wal, 1..31, 4).unwrap();
    opened
        .wal
        .append_control(&WalControl::Truncate { group: TEST_GROUP, from_index: LogIndex::new(21) })
        .unwrap();
    let replaced = opened.wal.append(&sample_entry(21, b"another")).unwrap();
    opened
        .wal
        .append_control(&WalControl::Purge { group: TEST_GROUP, up_to_index: LogIndex::new(10), term: 3 })
        .unwrap();
    opened.wal.commit().unwrap();
    disk.simulate_power_loss(0);

    let mut index = GroupIndex::new();
    let mut visit = |position, found: RecoveredFrame<'_>| {
        index.apply_recovered_frame(position, &found).map_err(Into::into)
    };
    let shared = Arc::new(disk.clone());
    let from = SegmentNumber::FIRST;
    let (wal, _) =
        Wal::open(shared, Path::new(WAL_DIRECTORY), &small_segment_options(), from, &mut visit).unwrap();
    assert_eq!(index.get(TEST_GROUP, LogIndex::new(10)), None);
    assert_eq!(index.last_entry(TEST_GROUP).unwrap().0, LogIndex::new(21));
    assert_eq!(index.get(TEST_GROUP, LogIndex::new(21)).unwrap().position, replaced);
    let reader = wal.reader();
    for value in 11..21 {
        let location = index.get(TEST_GROUP, LogIndex::new(value)).unwrap();
        assert_eq!(reader.read(location.position).unwrap().body(), sample_body(value));
        assert_eq!(location.term, value / 3);
    }
}

#[test]
fn visitor_can_reject_a_frame() {
    let disk = MemoryDisk::new();
    write(&mut open(&disk).unwrap().wal, 0..3, 1).unwrap();
    disk.simulate_power_loss(0);
    let mut visit = |_, _: RecoveredFrame<'_>| Err("a gap".into());
    let shared = Arc::new(disk.clone());
    let error = Wal::open(
        shared,
        Path::new(WAL_DIRECTORY),
        &small_segment_options(),
        SegmentNumber::FIRST,
        &mut visit,
    )
    .err()
    .unwrap();
    assert_eq!(error.to_string(), "00000000000000000001.wal, frame at byte 4096: a gap");
    disk.simulate_power_loss(0);
    assert_eq!(open(&disk).unwrap().entry_indexes(), [0, 1, 2]);
}
