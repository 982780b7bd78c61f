//! Tests with bit rot, missing files and misplaced files.

use super::*;
use proptest::prelude::*;

/// Returns a disk with a log of a few segments, and the names of its segment files.
fn disk_with_sample_log(settled: bool) -> (MemoryDisk, Vec<String>) {
    let disk = MemoryDisk::new();
    let mut opened = open(&disk).unwrap();
    write(&mut opened.wal, 0..30, 3).unwrap();
    if settled {
        opened.wal.commit_and_mark_complete().unwrap();
    }
    disk.simulate_power_loss(0);
    let names = disk.list(Path::new(WAL_DIRECTORY)).unwrap();
    let names = names.into_iter().filter(|name| name.contains(".wal")).collect();
    (disk, names)
}

fn path(name: &str) -> std::path::PathBuf {
    Path::new(WAL_DIRECTORY).join(name)
}

/// Returns the entire content of a file.
fn read_file_bytes(disk: &MemoryDisk, name: &str) -> Vec<u8> {
    let file = disk.open(&path(name)).unwrap();
    let mut bytes = vec![0; usize::try_from(file.size().unwrap()).unwrap()];
    file.read_at(&mut bytes, 0).unwrap();
    bytes
}

/// Every flipped bit is either in unused padding or is detected and reported. Recovery never returns wrong
/// bytes or loses settled data.
#[test]
fn bit_flips_never_change_recovered_entries() {
    let (disk, names) = disk_with_sample_log(true);
    for name in &names {
        let bytes = read_file_bytes(&disk, name);
        let mut detected = 0;
        for offset in (0..bytes.len() as u64).step_by(61) {
            let bit = u8::try_from(offset % 8).unwrap();
            assert!(disk.flip_bit(&path(name), offset, bit));
            match open(&disk) {
                Ok(opened) => {
                    assert_eq!(frames_only(&opened), expected_frames(0..30), "{name} byte {offset}");
                }
                Err(WalError::Corrupt { file, .. }) => {
                    assert_eq!(&file, name);
                    detected += 1;
                }
                Err(WalError::NewerFormat { .. } | WalError::WrongLogId { .. }) if offset < 64 => {
                    detected += 1;
                }
                Err(error) => panic!("{name} byte {offset}: {error}"),
            }
            restore(&disk, name, &bytes);
        }
        assert!(detected > 0, "{name}");
    }
}

/// Restores a file's original content, removing anything that opening the log added.
fn restore(disk: &MemoryDisk, name: &str, bytes: &[u8]) {
    let file = disk.open(&path(name)).unwrap();
    file.write_at(bytes, 0).unwrap();
    file.sync().unwrap();
}

#[test]
fn corrupt_batch_without_completion_marker_is_truncated_and_reported() {
    let (disk, _) = disk_with_sample_log(false);
    let mut opened = open(&disk).unwrap();
    write(&mut opened.wal, 30..31, 1).unwrap();
    let position = opened.wal.append(&sample_entry(31, b"the last word")).unwrap();
    opened.wal.commit().unwrap();
    disk.simulate_power_loss(0);
    assert!(disk.flip_bit(
        &path(&segment::segment_file_name(position.segment)),
        u64::from(position.offset) + 64,
        1
    ));
    let opened = open(&disk).unwrap();
    assert_eq!(frames_only(&opened), expected_frames(0..31));
    assert_eq!(opened.recovery.torn_commit_position.unwrap().offset, position.offset);
}

/// Recovery skips the holes of a real file, and must still find a batch behind them.
#[test]
fn batch_after_unwritten_space_is_found() {
    const SEGMENT_BYTES: u64 = 16 << 20;
    let options = WalOptions { segment_bytes: SEGMENT_BYTES, ..small_segment_options() };
    let destinations = [64 << 10, 256 << 10, (256 << 10) + 4096, 5 << 20, SEGMENT_BYTES - 4096];
    for (destination, lost_batches) in destinations.into_iter().flat_map(|to| [(to, 1), (to, 2)]) {
        let directory = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory.path()).unwrap());
        let mut opened = open_from(&|| disk.clone(), &options, 1).unwrap();
        let mut offsets = Vec::new();
        for index in 0..3 {
            offsets.push(u64::from(opened.wal.append(&sample_entry(index, &[7; 100])).unwrap().offset));
            opened.wal.commit().unwrap();
        }
        drop(opened);
        let file = disk.open(&path("00000000000000000001.wal")).unwrap();
        let mut last_batch = [0; 4096];
        file.read_at(&mut last_batch, offsets[2]).unwrap();
        let first_lost = offsets[3 - lost_batches];
        file.write_at(&vec![0; lost_batches * 4096], first_lost).unwrap();
        file.write_at(&last_batch, destination).unwrap();

        let reopened = open_from(&|| disk.clone(), &options, 1);
        if lost_batches == 1 {
            let torn = reopened.unwrap().recovery.torn_commit_position;
            assert_eq!(torn.map(|position| u64::from(position.offset)), Some(first_lost), "{destination}");
        } else {
            let error = reopened.err().unwrap();
            assert!(
                matches!(error, WalError::Corrupt { offset, .. } if offset == first_lost),
                "{destination}: {error}"
            );
        }
    }
}

/// The batches are of equal size, so that any of them fits in the position of any other.
#[test]
fn misplaced_batch_is_corruption() {
    let disk = MemoryDisk::new();
    let mut opened = open(&disk).unwrap();
    let body = [7; 100];
    let mut offsets = Vec::new();
    for index in 0..4 {
        offsets.push(u64::from(opened.wal.append(&sample_entry(index, &body)).unwrap().offset));
        opened.wal.commit().unwrap();
    }
    opened.wal.commit_and_mark_complete().unwrap();
    disk.simulate_power_loss(0);
    let name = "00000000000000000001.wal";
    let bytes = read_file_bytes(&disk, name);
    for (lost, &to) in offsets.iter().enumerate() {
        for &from in offsets.iter().filter(|from| **from != to) {
            let from = usize::try_from(from).unwrap();
            disk.open(&path(name)).unwrap().write_at(&bytes[from..from + 4096], to).unwrap();
            let error = open(&disk).err().unwrap();
            assert!(matches!(error, WalError::Corrupt { offset, .. } if offset == to), "{lost}: {error}");
            restore(&disk, name, &bytes);
        }
    }
    assert_eq!(open(&disk).unwrap().entry_indexes(), [0, 1, 2, 3]);
}

/// Mixes two logs with the same identity, as after a partial restore from backup. Each segment is valid on
/// its own, but they are inconsistent together.
#[test]
fn segment_from_a_divergent_log_is_corruption() {
    let log = |bodies: &[usize]| {
        let disk = MemoryDisk::new();
        let mut opened = open(&disk).unwrap();
        for (length, index) in bodies.iter().zip(0..) {
            opened.wal.append(&sample_entry(index, &vec![1; *length])).unwrap();
            opened.wal.commit().unwrap();
        }
        assert_eq!(opened.wal.current_segment(), SegmentNumber::new(2));
        disk.simulate_power_loss(0);
        disk
    };
    let (block, two_blocks) = (4096 - 64, 8192 - 64);
    let seven = log(&[block; 8]);
    let four = log(&[two_blocks, two_blocks, two_blocks, block, block]);
    let second = "00000000000000000002.wal";
    restore(&seven, second, &read_file_bytes(&four, second));
    let text = open(&seven).err().unwrap().to_string();
    assert!(
        text.starts_with(&format!("{second} is corrupt at byte 0: the segment does not continue")),
        "{text}"
    );
}

#[test]
fn missing_segment_is_reported() {
    let (disk, names) = disk_with_sample_log(true);
    assert!(names.len() > 2);
    disk.remove(&path(&names[1])).unwrap();
    let error = open(&disk).err().unwrap();
    assert!(error.to_string().starts_with(&format!("{} is missing", names[1])), "{error}");
}

#[test]
fn truncated_segment_is_corruption() {
    let (disk, names) = disk_with_sample_log(true);
    let bytes = read_file_bytes(&disk, &names[0]);
    disk.remove(&path(&names[0])).unwrap();
    for length in [0, 10, 4096, 5000, 20_000] {
        let file = disk.create(&path(&names[0])).unwrap();
        file.write_at(&bytes[..length], 0).unwrap();
        let error = open(&disk).err().unwrap();
        assert!(matches!(&error, WalError::Corrupt { file, .. } if *file == names[0]), "{error}");
        disk.remove(&path(&names[0])).unwrap();
    }
}

#[test]
fn foreign_log_is_rejected() {
    let (disk, _) = disk_with_sample_log(true);
    let other = WalOptions { log_id: 100, ..small_segment_options() };
    let error = open_from(&|| Arc::new(disk.clone()), &other, 1).err().unwrap();
    assert!(matches!(error, WalError::WrongLogId { found: 99, expected: 100, .. }), "{error}");
}

#[test]
fn reading_one_entry_verifies_it() {
    let disk = MemoryDisk::new();
    let mut opened = open(&disk).unwrap();
    let positions = write(&mut opened.wal, 0..5, 1).unwrap();
    let reader = opened.wal.reader();
    let name = "00000000000000000001.wal";
    for (offset, part) in [(0, "header"), (70, "body")] {
        let flip_offset = u64::from(positions[2].offset) + offset;
        assert!(disk.flip_bit(&path(name), flip_offset, 3));
        let text = reader.read(positions[2]).err().unwrap().to_string();
        assert!(text.contains(&format!("{name} is corrupt at byte {}", positions[2].offset)), "{text}");
        assert!(text.contains(part), "{text}");
        assert!(disk.flip_bit(&path(name), flip_offset, 3));
    }
    assert_eq!(reader.read(positions[2]).unwrap().body(), sample_body(2));
    let wrong = FramePosition { body_length: positions[2].body_length + 1, ..positions[2] };
    assert!(reader.read(wrong).is_err());
    let beyond = FramePosition { offset: 1 << 29, ..positions[2] };
    assert!(matches!(reader.read(beyond), Err(WalError::Disk { .. })));
}

/// Returns the offset of the last non-empty block. In a settled log, this is the marker that proves the last
/// batch complete.
fn last_written_block_offset(disk: &MemoryDisk, name: &str) -> usize {
    let bytes = read_file_bytes(disk, name);
    let last = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    last - last % 4096
}

/// Returns whether all entries were recovered. The last batch may be missing only if the corruption destroyed
/// it together with its marker, because no log can distinguish that from a power failure during that commit.
fn is_complete_except_last_batch(opened: &OpenedWal, is_marker_intact: bool) -> bool {
    let seen = frames_only(opened);
    seen == expected_frames(0..30)
        || (!is_marker_intact && (27..30).any(|end| seen == expected_frames(0..end)))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    /// Arbitrary bytes over part of a segment produce an error or the original entries, and never a panic.
    #[test]
    fn garbage_is_never_accepted(
        segment in 0..3_usize,
        offset in 0..30_000_usize,
        garbage in proptest::collection::vec(any::<u8>(), 1..600),
    ) {
        let (disk, names) = disk_with_sample_log(true);
        let file = disk.open(&path(&names[segment.min(names.len() - 1)])).unwrap();
        let marker_offset = last_written_block_offset(&disk, names.last().unwrap());
        file.write_at(&garbage, offset as u64).unwrap();
        if let Ok(opened) = open(&disk) {
            let is_marker_intact = segment + 1 < names.len() || offset + garbage.len() <= marker_offset;
            prop_assert!(is_complete_except_last_batch(&opened, is_marker_intact));
        }
    }

    /// Copies parts of the log itself to wrong offsets.
    #[test]
    fn misdirected_frames_are_rejected(from in 0..480_usize, to in 0..480_usize, blocks in 1..64_usize) {
        let (disk, names) = disk_with_sample_log(true);
        let name = names.last().unwrap();
        let bytes = read_file_bytes(&disk, name);
        let chunk = &bytes[from * 64..(from * 64 + blocks * 64).min(bytes.len())];
        let marker_offset = last_written_block_offset(&disk, name);
        disk.open(&path(name)).unwrap().write_at(chunk, to as u64 * 64).unwrap();
        if let Ok(opened) = open(&disk) {
            prop_assert!(is_complete_except_last_batch(&opened, to * 64 + chunk.len() <= marker_offset));
        }
    }
}
