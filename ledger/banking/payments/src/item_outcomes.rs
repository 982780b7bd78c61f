//! Stores the outcomes of a file's items as 32-byte records, indexed by item position. The second byte of a
//! record is its format version.
//!
//! A record's checksum proves that it is intact and at the right position. A record that fails the check or
//! has another format counts as an item without an outcome. That item is resent under the same id and gets
//! the same result as the first time. The spool may therefore be lost or truncated anywhere, because it can
//! be rebuilt from the file. It is synced up to a position before that position is recorded in the registry.

use crate::outcome::{ItemOutcome, ItemStatus};
use crate::paced_write::BackgroundSyncWriter;
use crate::reason::Reason;
use fen_book::{CreateTransferStatus, Timestamp};
use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use zerocopy::little_endian::{U16, U32, U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes};

/// An outcome as it is stored.
#[derive(FromBytes, IntoBytes, Immutable)]
#[repr(C)]
struct Record {
    status_tag: u8,
    format_version: u8,
    status_number: U16,
    checksum: U32,
    timestamp: U64,
    transferred_amount: U128,
}

/// Size of a record in bytes.
pub const RECORD_BYTES: usize = size_of::<Record>();

/// The format version in each record. Release 0.1.0 wrote the same value.
const RECORD_FORMAT_VERSION: u8 = 0;

/// Number of records per read.
const RECORDS_PER_READ: u64 = 4_096;

const STATUS_TAG_NOT_EXECUTED: u8 = 0;
const STATUS_TAG_TRANSFER: u8 = 1;
const STATUS_TAG_LOAN: u8 = 2;
const STATUS_TAG_REJECTED: u8 = 3;
const STATUS_TAG_SHORTFALL_RETRIED: u8 = 4;
const STATUS_TAG_SHORTFALL_FINAL: u8 = 5;
const STATUS_TAG_FUNDS_RESERVED: u8 = 6;
const STATUS_TAG_NOTHING_DUE: u8 = 7;

/// The file of item outcomes. See the module documentation.
#[derive(Debug)]
pub struct OutcomeFile {
    file: File,
    writer: BackgroundSyncWriter,
    /// The most recently read block, and the position of its first record.
    cached_block: Vec<u8>,
    cached_block_position: u64,
    /// The end of the spool when reading started. A sequential reader needs no disk access beyond this
    /// position, even while outcomes are being written behind it.
    end_position: u64,
}

impl OutcomeFile {
    /// Opens a file's spool, creating an empty one if necessary.
    ///
    /// # Errors
    /// Returns an error if the file cannot be created or opened.
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        let end_position = file.metadata()?.len().div_ceil(RECORD_BYTES as u64);
        let writer = BackgroundSyncWriter::new(file.try_clone()?);
        Ok(Self { file, writer, cached_block: Vec::new(), cached_block_position: 0, end_position })
    }

    /// Returns whether no outcome was stored when reading started.
    pub(crate) fn is_empty(&self) -> bool {
        self.end_position == 0
    }

    /// Returns an item's outcome. Sequential reads are cheap.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read.
    pub fn get(&mut self, position: u64) -> io::Result<ItemOutcome> {
        let offset_in_block = |first: u64| usize::try_from((position - first) * 32).unwrap_or(usize::MAX);
        let is_cached = position >= self.cached_block_position
            && offset_in_block(self.cached_block_position) + RECORD_BYTES <= self.cached_block.len();
        if position >= self.end_position {
            return Ok(ItemOutcome::default());
        }
        if !is_cached {
            self.cached_block_position = position;
            self.cached_block.resize(usize::try_from(RECORDS_PER_READ).unwrap_or(0) * RECORD_BYTES, 0);
            let mut filled = 0;
            while filled < self.cached_block.len() {
                let offset = position * 32 + u64::try_from(filled).unwrap_or(0);
                match self.file.read_at(&mut self.cached_block[filled..], offset)? {
                    0 => break,
                    size => filled += size,
                }
            }
            // A missing record may have been written by the time it is requested, so only complete records
            // are cached.
            self.cached_block.truncate(filled - filled % RECORD_BYTES);
        }
        let start = offset_in_block(self.cached_block_position);
        let record = self.cached_block.get(start..start + RECORD_BYTES);
        Ok(record.and_then(|record| decode(record, position)).unwrap_or_default())
    }

    /// Writes outcomes in ascending order of position. The writes may be in flight until [`Self::sync`].
    ///
    /// # Errors
    /// Returns an error if the file cannot be written.
    pub fn write_outcomes(&mut self, outcomes: &[(u64, ItemOutcome)]) -> io::Result<()> {
        for contiguous in outcomes.chunk_by(|(position, _), (next, _)| position + 1 == *next) {
            let records: Vec<Record> =
                contiguous.iter().map(|(position, outcome)| encode(outcome, *position)).collect();
            self.writer.queue_write(contiguous[0].0 * RECORD_BYTES as u64, records.as_bytes())?;
        }
        Ok(())
    }

    /// Makes all writes durable.
    ///
    /// # Errors
    /// Returns an error if the disk fails.
    pub fn sync(&mut self) -> io::Result<()> {
        self.writer.finish()
    }

    /// Restarts reading, so that all outcomes written in the meantime become visible.
    ///
    /// # Errors
    /// Returns an error if the file's metadata cannot be read.
    pub fn rewind(&mut self) -> io::Result<()> {
        self.cached_block.clear();
        self.end_position = self.file.metadata()?.len().div_ceil(RECORD_BYTES as u64);
        Ok(())
    }
}

fn encode(outcome: &ItemOutcome, position: u64) -> Record {
    let (kind, number) = match outcome.status {
        ItemStatus::Unprocessed => (STATUS_TAG_NOT_EXECUTED, 0),
        ItemStatus::Transfer(status) => (STATUS_TAG_TRANSFER, status.number()),
        ItemStatus::Loan(number) => (STATUS_TAG_LOAN, number),
        ItemStatus::Rejected(reason) => (STATUS_TAG_REJECTED, reason.number()),
        ItemStatus::ShortfallToRetry => (STATUS_TAG_SHORTFALL_RETRIED, 0),
        ItemStatus::PartiallyCollected => (STATUS_TAG_SHORTFALL_FINAL, 0),
        ItemStatus::FundsReserved => (STATUS_TAG_FUNDS_RESERVED, 0),
        ItemStatus::NothingDue => (STATUS_TAG_NOTHING_DUE, 0),
    };
    let mut record = Record {
        status_tag: kind,
        format_version: RECORD_FORMAT_VERSION,
        status_number: number.into(),
        checksum: U32::ZERO,
        timestamp: outcome.timestamp.get().into(),
        transferred_amount: outcome.transferred_amount.into(),
    };
    record.checksum = checksum(record.as_bytes(), position).into();
    record
}

fn decode(bytes: &[u8], position: u64) -> Option<ItemOutcome> {
    let record = Record::read_from_bytes(bytes).ok()?;
    if record.format_version != RECORD_FORMAT_VERSION || record.checksum != checksum(bytes, position) {
        return None;
    }
    let number = record.status_number.get();
    let status = match record.status_tag {
        STATUS_TAG_TRANSFER => ItemStatus::Transfer(CreateTransferStatus::from_number(number)?),
        STATUS_TAG_LOAN => ItemStatus::Loan(number),
        STATUS_TAG_REJECTED => ItemStatus::Rejected(Reason::from_number(number)?),
        STATUS_TAG_SHORTFALL_RETRIED => ItemStatus::ShortfallToRetry,
        STATUS_TAG_SHORTFALL_FINAL => ItemStatus::PartiallyCollected,
        STATUS_TAG_FUNDS_RESERVED => ItemStatus::FundsReserved,
        STATUS_TAG_NOTHING_DUE => ItemStatus::NothingDue,
        _ => ItemStatus::Unprocessed,
    };
    Some(ItemOutcome {
        status,
        timestamp: Timestamp::new(record.timestamp.get()),
        transferred_amount: record.transferred_amount.get(),
    })
}

/// Computes the checksum over the position and the record, excluding the checksum field.
fn checksum(record: &[u8], position: u64) -> u32 {
    let sum = crc32c::crc32c(&position.to_le_bytes());
    crc32c::crc32c_append(crc32c::crc32c_append(sum, &record[..4]), &record[8..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn outcomes_are_read_back_by_position() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("outcomes");
        let mut spool = OutcomeFile::open(&path).unwrap();
        let outcome = |number: u64| ItemOutcome {
            status: ItemStatus::Loan(0),
            timestamp: Timestamp::new(number),
            transferred_amount: u128::from(number) << 70,
        };
        let outcomes: Vec<(u64, ItemOutcome)> =
            [0, 1, 5, 6, 5_000].map(|position| (position, outcome(position))).to_vec();
        spool.write_outcomes(&outcomes).unwrap();
        spool.sync().unwrap();
        let mut reopened = OutcomeFile::open(&path).unwrap();
        for (position, outcome) in outcomes {
            assert_eq!(reopened.get(position).unwrap(), outcome);
        }
        for position in [2, 4, 4_999, 5_001, 90_000] {
            assert_eq!(reopened.get(position).unwrap(), ItemOutcome::default());
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_decode_as_no_outcome(bytes in proptest::collection::vec(any::<u8>(), 0..80), position in 0_u64..3) {
            let dir = tempfile::tempdir().unwrap();
            let path = dir.path().join("outcomes");
            std::fs::write(&path, &bytes).unwrap();
            let mut spool = OutcomeFile::open(&path).unwrap();
            prop_assert_eq!(spool.get(position).unwrap(), ItemOutcome::default());
        }
    }
}
