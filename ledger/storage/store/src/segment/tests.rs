//! Tests that every record and account of a chunk round-trips through its segment, and that corruption is
//! reported.

use super::testing::{TestChunkGenerator, TransferIdOrder, positions_by_slot};
use super::*;
use crate::disk::{Disk, MemoryDisk};
use fen_book::{Amount, Chunk};
use std::collections::BTreeMap;

fn write(bytes: &[u8]) -> Arc<dyn File> {
    let disk = MemoryDisk::new();
    let file = disk.create(Path::new("piece.seg")).unwrap();
    file.write_at(bytes, 0).unwrap();
    file
}

fn open(bytes: &[u8]) -> Result<Segment, JournalError> {
    Segment::open(write(bytes), Path::new("piece.seg"))
}

fn sample_chunk() -> (Chunk, Vec<AccountId>) {
    let mut bank = TestChunkGenerator::new(7, 3_000, TransferIdOrder::Random, 40);
    bank.generate_chunk();
    bank.generate_chunk()
}

#[test]
fn chunk_round_trips() {
    let (chunk, ids) = sample_chunk();
    assert!(!chunk.part_posts.is_empty());
    let bytes = encode(&chunk, &ids);
    assert_eq!(bytes, encode(&chunk, &ids), "encoding is deterministic");
    let segment = open(&bytes).unwrap();
    assert_eq!((segment.number(), segment.first_record_number().get()), (1, 65_536));
    let mut reader = SegmentReader::new(Arc::new(open(&bytes).unwrap()));
    for (position, record) in (0u32..).zip(&chunk.records) {
        let (block, row) = block_and_row(position);
        assert_eq!(reader.read_record(block, row).unwrap(), *record);
        let part = chunk.part_posts.iter().find(|part| part.position == position);
        if let Some(part) = part {
            let released = reader.load_block(block).unwrap().released_amount(row);
            assert_eq!(released, part.pending_amount.checked_sub(record.amount).unwrap());
        } else if position % 1_000 == 0 {
            assert_eq!(segment.read_record(position).unwrap(), *record);
            assert_eq!(reader.load_block(block).unwrap().released_amount(row), Amount::ZERO);
        }
    }
    let hash = SegmentHash::compute(&bytes);
    segment.verify(&hash).unwrap();
    assert_eq!(parse_file_name(&file_name(12, &hash)), Some((12, hash)));
}

#[test]
fn accounts_round_trip() {
    let (chunk, ids) = sample_chunk();
    let segment = open(&encode(&chunk, &ids)).unwrap();
    let positions = positions_by_slot(&chunk);
    for (opening_balance, id) in chunk.touches.iter().zip(&ids) {
        let account = segment.find_account(opening_balance.slot).unwrap().unwrap();
        assert_eq!(
            (account.id, account.slot, account.opening_balances),
            (*id, opening_balance.slot, opening_balance.opening)
        );
        assert_eq!(account.previous_segment, opening_balance.previous.checked_sub(1));
        if opening_balance.slot.get() % 50 == 0 {
            assert_eq!(segment.entry_positions(&account).unwrap(), positions[&opening_balance.slot.get()]);
        }
    }
    assert_eq!(segment.find_account(AccountSlot::new(3_000)).unwrap(), None);
}

#[test]
fn timestamp_maps_to_its_position() {
    let (chunk, ids) = sample_chunk();
    let segment = open(&encode(&chunk, &ids)).unwrap();
    for position in [0usize, 1, 255, 256, 8_188, 8_189, 65_535] {
        let timestamp = chunk.records[position].timestamp;
        assert_eq!(segment.position_at_timestamp(timestamp).unwrap(), usize_to_u32(position));
        let after = segment.position_at_timestamp(Timestamp::new(timestamp.get() + 1)).unwrap();
        assert_eq!(after, usize_to_u32(position + 1));
    }
    assert_eq!(segment.position_at_timestamp(Timestamp::ZERO).unwrap(), 0);
}

/// Reads everything that is readable. Whatever is returned must be correct, even if other sections are
/// corrupt.
fn check_readable_sections(segment: &Segment, chunk: &Chunk) -> BTreeMap<String, u32> {
    let mut errors = BTreeMap::new();
    for position in (0..usize_to_u32(CHUNK_RECORDS)).step_by(RECORDS_PER_BLOCK / 2) {
        match segment.read_record(position) {
            Ok(record) => assert_eq!(record, chunk.records[u32_to_usize(position)]),
            Err(error) => *errors.entry(error.to_string()).or_default() += 1,
        }
    }
    errors
}

#[test]
fn flipped_bit_is_reported_and_affects_one_section() {
    let (chunk, ids) = sample_chunk();
    let good = encode(&chunk, &ids);
    let mut bank = TestChunkGenerator::new(99, 2, TransferIdOrder::Sequential, 0);
    let mut reported = 0;
    for _ in 0..40 {
        let mut bytes = good.clone();
        let bit = usize::try_from(bank.next_random() % u64::try_from(8 * good.len()).unwrap()).unwrap();
        bytes[bit / 8] ^= 1 << (bit % 8);
        assert!(open(&good).unwrap().verify(&SegmentHash::compute(&bytes)).is_err());
        if let Ok(segment) = open(&bytes) {
            let errors = check_readable_sections(&segment, &chunk);
            assert!(errors.len() <= 1, "one bit corrupts at most one section: {errors:?}");
            reported += errors.len();
        }
    }
    assert!(reported > 10, "most bits are in blocks and pages");
}

#[test]
fn forged_sections_are_rejected_without_panic() {
    let (chunk, ids) = sample_chunk();
    let good = encode(&chunk, &ids);
    let directory = open(&good).unwrap().section_directory;
    let mut bank = TestChunkGenerator::new(5, 2, TransferIdOrder::Sequential, 0);
    let block = directory.block_extent(3).unwrap();
    let (head, group) =
        (block.byte_range.start + u64::from(block.head_bytes), u64::from(usize_to_u32(32 * 8 * 2 + 4)));
    assert_eq!(block.byte_range.end - head, 8 * group, "both halves of random ids are stored out of line");
    let account_page = directory.account_page(1).unwrap();
    let opening_balance_page = directory.opening_balance_page(1).unwrap();
    let end = directory.balance_page_ends.last().unwrap();
    let directory_range = u64::from(*end)..u64::try_from(good.len() - directory::TRAILER_BYTES).unwrap();
    let targets = [
        (FileSection::Block(3), block.byte_range.start..head),
        (FileSection::RowGroup(3 * 8 + 1), head + group..head + 2 * group),
        (FileSection::AccountPage(1), account_page),
        (FileSection::OpeningBalancePage(1), opening_balance_page),
        (FileSection::Directory, directory_range),
    ];
    for round in 0..400usize {
        let (section, range) = &targets[round % targets.len()];
        let (start, end) = (usize::try_from(range.start).unwrap(), usize::try_from(range.end).unwrap());
        let mut bytes = good.clone();
        for _ in 0..=bank.next_random() % 3 {
            // The first bytes of a section hold most of its structure.
            let span = if bank.next_random().is_multiple_of(2) { 48 } else { end - start - 4 };
            let offset = start + usize::try_from(bank.next_random() % u64::try_from(span).unwrap()).unwrap();
            bytes[offset] = bank.next_random().to_le_bytes()[0];
        }
        let mut sealed = bytes[start..end - 4].to_vec();
        seal(*section, chunk.number, 0, &mut sealed);
        bytes[start..end].copy_from_slice(&sealed);
        if let Ok(segment) = open(&bytes) {
            for position in [700, 768, 800, 1_023, 65_535] {
                let _ = segment.read_record(position);
            }
            // Check different accounts in each round.
            for opening_balance in chunk.touches.iter().skip(round).step_by(1_999) {
                if let Ok(Some(account)) = segment.find_account(opening_balance.slot) {
                    let _ = segment.entry_positions(&account);
                }
            }
        }
    }
}

#[test]
fn truncated_and_unsupported_files_are_reported() {
    let (chunk, ids) = sample_chunk();
    let good = encode(&chunk, &ids);
    for length in [0, 1, 31, 32, 33, good.len() - 1] {
        let error = open(&good[..length]).unwrap_err().to_string();
        assert!(error.contains("piece.seg: frame at byte"), "{error}");
    }
    let offset = good.len() - directory::TRAILER_BYTES;
    for format in [1, 3] {
        let mut other = good.clone();
        other[offset + 12] = format;
        let checksum = crc32c::crc32c(&other[offset..offset + 16]);
        other[offset + 16..offset + 20].copy_from_slice(&checksum.to_le_bytes());
        let error = open(&other).unwrap_err();
        assert!(matches!(error, JournalError::UnsupportedFormat { supported: 2, .. }), "{error}");
    }
}
