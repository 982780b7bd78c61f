//! The payload of a shard's log entry: a sequence of commands from one or more clients.
//!
//! Small commands from different clients are batched before consensus, so that they share one write and one
//! round trip. They remain separate commands: a chain that one client left open never links to the next
//! client's event, and each command gets its own response.
//!
//! ```text
//! entry batch:  version u16, commands u16, 4 zeros, log time u64 (see `log_time.rs`), then for each command:
//! command: kind u16, prefix length u16, body length u32, original length u32, 4 zeros, body, zeros up to a multiple of 16
//! ```
//!
//! The original length is zero unless the body is compressed (`entry_batch/compression.rs`). The prefix is the part of
//! such a body that precedes its records, and is stored unchanged. The size limit applies to the uncompressed entry.
//!
//! A standby site appends replicated entries unchanged except for the version number and the 4 zeros, which
//! then hold the low bytes of the entry's index in the primary's log. See `shard/machine/followed.rs`.

mod compression;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use fen_api::records::RECORD_BYTES;
use fen_book::command::kind::PULSE;
use fen_raft::ENTRY_BATCH_BYTES_MAX;
use thiserror::Error;

const ENTRY_BATCH_VERSION: u16 = 1;
/// The version of an entry replicated from the primary site.
const REPLICATED_ENTRY_VERSION: u16 = 2;
/// The version of the entry that marks the end of replication.
const REPLICATION_END_VERSION: u16 = 3;
const HEADER_BYTES: usize = 16;
/// A body with this many bytes besides whole records is taken to start with them, as a cross-shard step starts with its header.
const RECORD_PREFIX_BYTES: u8 = 16;
/// The maximum number of commands in one entry batch.
pub const COMMANDS_PER_ENTRY_MAX: usize = 1_024;
/// The maximum body size of a command that has an entry batch to itself.
pub const BODY_BYTES_MAX: usize = ENTRY_BATCH_BYTES_MAX - 2 * HEADER_BYTES;

/// The reason why an entry batch cannot be decoded.
#[derive(PartialEq, Eq, Debug, Error)]
pub enum EntryBatchError {
    /// The bytes are shorter than the header.
    #[error("entry batch has no header")]
    MissingHeader,
    /// This release cannot read commands from an entry batch of this version.
    #[error("entry batch has version {0}; this release supports up to {REPLICATION_END_VERSION}")]
    UnsupportedVersion(u16),
    /// The bytes end in a command's header.
    #[error("entry batch is truncated in a command header")]
    TruncatedHeader,
    /// The bytes end in a command's body.
    #[error("entry batch is truncated in a command body")]
    TruncatedBody,
    /// Bytes follow the last command.
    #[error("entry batch has trailing bytes after its last command")]
    TrailingBytes,
    /// The decompressed commands would exceed the size limit.
    #[error("entry batch exceeds its size limit")]
    TooLarge,
    /// A command cannot be decompressed.
    #[error("entry batch has a corrupt compressed command")]
    CorruptCompression,
}

/// A command as stored in the log: its kind number and its records.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PackedCommand {
    /// The command kind. A client's command may be wrapped in a slot check, which has a kind of its own. Use
    /// `shard::slot_check::unwrap_command` before comparing this with the kind of a client's command.
    pub kind: u16,
    /// The concatenated records.
    pub body: Bytes,
}

fn padded_len(bytes: usize) -> usize {
    bytes.next_multiple_of(HEADER_BYTES)
}

/// Builds one entry batch from commands, and compresses the large ones.
#[derive(Debug)]
pub struct EntryBatchPacker {
    bytes: BytesMut,
    command_count: u16,
    /// The entry's size without compression.
    uncompressed_size_bytes: usize,
}

impl Default for EntryBatchPacker {
    fn default() -> Self {
        let mut bytes = BytesMut::with_capacity(4_096);
        bytes.put_bytes(0, HEADER_BYTES);
        Self { bytes, command_count: 0, uncompressed_size_bytes: HEADER_BYTES }
    }
}

impl EntryBatchPacker {
    /// Returns whether a command with a body of this size still fits.
    pub fn has_capacity_for(&self, body_bytes: usize) -> bool {
        usize::from(self.command_count) < COMMANDS_PER_ENTRY_MAX
            && self.uncompressed_size_bytes + HEADER_BYTES + padded_len(body_bytes) <= ENTRY_BATCH_BYTES_MAX
    }

    /// Returns whether such a command still fits together with `others` commands that have no body.
    pub fn has_capacity_with_extra(&self, body_bytes: usize, others: u16) -> bool {
        usize::from(self.command_count + others) < COMMANDS_PER_ENTRY_MAX
            && self.has_capacity_for(body_bytes + usize::from(others) * HEADER_BYTES)
    }

    /// Adds a command, which must fit.
    pub fn add_command(&mut self, command: &PackedCommand) {
        assert!(
            self.has_capacity_for(command.body.len()),
            "command exceeds the size limit of the entry batch"
        );
        let encode =
            |bytes: usize| u32::try_from(bytes).expect("an entry batch is shorter than 4 GiB").to_le_bytes();
        let start = self.bytes.len();
        self.bytes.put_u16_le(command.kind);
        self.bytes.put_bytes(0, HEADER_BYTES - 2);
        let has_prefix = command.body.len() % RECORD_BYTES == usize::from(RECORD_PREFIX_BYTES);
        let prefix_bytes = if has_prefix { RECORD_PREFIX_BYTES } else { 0 };
        let (prefix, records) = command.body.split_at(prefix_bytes.into());
        self.bytes.put_slice(prefix);
        if compression::append_compressed(records, &mut self.bytes) {
            self.bytes[start + 2] = prefix_bytes;
            self.bytes[start + 8..start + 12].copy_from_slice(&encode(command.body.len()));
        } else {
            self.bytes.put_slice(records);
        }
        let length = self.bytes.len() - start - HEADER_BYTES;
        self.bytes[start + 4..start + 8].copy_from_slice(&encode(length));
        self.bytes.put_bytes(0, padded_len(length) - length);
        self.uncompressed_size_bytes += HEADER_BYTES + padded_len(command.body.len());
        self.command_count += 1;
    }

    /// Returns the encoded entry batch, without a log time.
    pub fn finish(self) -> Bytes {
        self.finish_with_log_time(0)
    }

    /// Returns the encoded entry batch with a log time.
    pub fn finish_with_log_time(mut self, log_time: u64) -> Bytes {
        self.bytes[8..16].copy_from_slice(&log_time.to_le_bytes());
        self.bytes[0..2].copy_from_slice(&ENTRY_BATCH_VERSION.to_le_bytes());
        self.bytes[2..4].copy_from_slice(&self.command_count.to_le_bytes());
        self.bytes.freeze()
    }
}

/// Returns the log time of an entry batch, or 0 if it has none.
pub fn entry_batch_log_time(entry_batch: &[u8]) -> u64 {
    entry_batch.get(8..HEADER_BYTES).and_then(<[u8]>::first_chunk).map_or(0, |time| u64::from_le_bytes(*time))
}

/// The log in which an entry batch was first written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EntryBatchOrigin {
    /// This log.
    LocalLog,
    /// The primary site's log, at an index with these low 32 bits.
    PrimarySiteLog(u32),
    /// The end of replication. All later entries originate in this log.
    EndOfReplication,
}

/// Converts an entry of the primary's log for the standby's log. An entry that is not an entry batch becomes
/// one without commands.
pub fn to_standby_entry(entry_batch: Option<&[u8]>, index: u64) -> Bytes {
    let mut bytes = BytesMut::from(entry_batch.unwrap_or(&[0; HEADER_BYTES]));
    bytes[..2].copy_from_slice(&REPLICATED_ENTRY_VERSION.to_le_bytes());
    bytes[4..8].copy_from_slice(&index.to_le_bytes()[..4]);
    bytes.freeze()
}

/// Returns the entry that marks the end of replication.
pub fn replication_end_entry() -> Bytes {
    let mut bytes = BytesMut::zeroed(HEADER_BYTES);
    bytes[..2].copy_from_slice(&REPLICATION_END_VERSION.to_le_bytes());
    bytes.freeze()
}

/// Returns the origin of an entry batch.
pub fn entry_batch_origin(entry_batch: &[u8]) -> EntryBatchOrigin {
    match entry_batch.first_chunk::<8>() {
        Some([version @ .., _, _, a, b, c, d]) if *version == REPLICATED_ENTRY_VERSION.to_le_bytes() => {
            EntryBatchOrigin::PrimarySiteLog(u32::from_le_bytes([*a, *b, *c, *d]))
        }
        Some([version @ .., _, _, _, _, _, _]) if *version == REPLICATION_END_VERSION.to_le_bytes() => {
            EntryBatchOrigin::EndOfReplication
        }
        Some(_) | None => EntryBatchOrigin::LocalLog,
    }
}

/// Returns whether an entry batch only advances time.
pub fn only_advances_time(entry_batch: &[u8]) -> bool {
    let pulse = |header: &[u8; HEADER_BYTES]| {
        header.first_chunk() == Some(&PULSE.to_le_bytes()) && header[4..8] == [0; 4]
    };
    entry_batch.len().is_multiple_of(HEADER_BYTES)
        && entry_batch.as_chunks::<HEADER_BYTES>().0.iter().skip(1).all(pulse)
}

/// Decodes the commands of an entry batch.
pub fn unpack_entry_batch(entry_batch: Bytes) -> Result<Vec<PackedCommand>, EntryBatchError> {
    let mut bytes_left = ENTRY_BATCH_BYTES_MAX;
    let decompress = |StoredCommand { kind, body, prefix_bytes, uncompressed_size_bytes }| {
        if uncompressed_size_bytes == 0 {
            return Ok(PackedCommand { kind, body });
        }
        if ![0, usize::from(RECORD_PREFIX_BYTES)].contains(&prefix_bytes) {
            return Err(EntryBatchError::CorruptCompression);
        }
        bytes_left = bytes_left.checked_sub(uncompressed_size_bytes).ok_or(EntryBatchError::TooLarge)?;
        let body = compression::decompress(&body, prefix_bytes, uncompressed_size_bytes);
        Ok(PackedCommand { kind, body: body.ok_or(EntryBatchError::CorruptCompression)?.into() })
    };
    parse_stored_commands(entry_batch)?.into_iter().map(decompress).collect()
}

/// A command as it is in the log.
pub struct StoredCommand {
    /// The number that tells a shard how to decode the body.
    pub kind: u16,
    /// The body, which may be compressed. Its first record never is.
    pub body: Bytes,
    /// The number of bytes before the compressed records.
    prefix_bytes: usize,
    /// The uncompressed size, or zero if the body is not compressed.
    uncompressed_size_bytes: usize,
}

/// Like [`unpack_entry_batch`], without decompressing anything.
pub fn parse_stored_commands(mut entry_batch: Bytes) -> Result<Vec<StoredCommand>, EntryBatchError> {
    if entry_batch.len() < HEADER_BYTES {
        return Err(EntryBatchError::MissingHeader);
    }
    let (version, count) = (entry_batch.get_u16_le(), entry_batch.get_u16_le());
    entry_batch.advance(HEADER_BYTES - 4);
    if ![ENTRY_BATCH_VERSION, REPLICATED_ENTRY_VERSION].contains(&version) {
        return Err(EntryBatchError::UnsupportedVersion(version));
    }
    let mut commands = Vec::with_capacity(usize::from(count).min(COMMANDS_PER_ENTRY_MAX));
    for _command in 0..count {
        if entry_batch.len() < HEADER_BYTES {
            return Err(EntryBatchError::TruncatedHeader);
        }
        let kind = entry_batch.get_u16_le();
        let prefix_bytes = usize::from(entry_batch.get_u16_le());
        let length = usize::try_from(entry_batch.get_u32_le()).unwrap_or(usize::MAX);
        let uncompressed_size_bytes = usize::try_from(entry_batch.get_u32_le()).unwrap_or(usize::MAX);
        entry_batch.advance(4);
        let padded_length = length
            .checked_next_multiple_of(HEADER_BYTES)
            .filter(|padded_length| *padded_length <= entry_batch.len());
        let padded_length = padded_length.ok_or(EntryBatchError::TruncatedBody)?;
        let body = entry_batch.split_to(padded_length).slice(..length);
        commands.push(StoredCommand { kind, body, prefix_bytes, uncompressed_size_bytes });
    }
    if entry_batch.is_empty() { Ok(commands) } else { Err(EntryBatchError::TrailingBytes) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_round_trip_and_reject_wrong_lengths() {
        let mut packer = EntryBatchPacker::default();
        let commands: Vec<PackedCommand> = [0_usize, 1, 16, 128, 300]
            .iter()
            .map(|size| PackedCommand { kind: 7, body: Bytes::from(vec![9; *size]) })
            .collect();
        for command in &commands {
            packer.add_command(command);
        }
        let entry_batch = packer.finish();
        assert_eq!(unpack_entry_batch(entry_batch.clone()).unwrap(), commands);
        for cut in 0..entry_batch.len() {
            assert!(unpack_entry_batch(entry_batch.slice(..cut)).is_err(), "truncated at {cut}");
        }
        let mut extended = BytesMut::from(&entry_batch[..]);
        extended.put_u8(0);
        assert!(unpack_entry_batch(extended.freeze()).is_err());
    }

    #[test]
    fn batch_carries_log_time_and_only_clock_ticks_count_as_idle() {
        let entry_batch = |kinds: &[(u16, usize)], time| {
            let mut packer = EntryBatchPacker::default();
            for (kind, bytes) in kinds {
                packer.add_command(&PackedCommand { kind: *kind, body: Bytes::from(vec![0; *bytes]) });
            }
            packer.finish_with_log_time(time)
        };
        let pulses = entry_batch(&[(PULSE, 0), (PULSE, 0)], 77);
        assert_eq!(
            (entry_batch_log_time(&pulses), unpack_entry_batch(pulses.clone()).unwrap().len()),
            (77, 2)
        );
        assert!(only_advances_time(&pulses) && entry_batch_log_time(&[1; 9]) == 0);
        assert!(!only_advances_time(&entry_batch(&[(PULSE, 0), (PULSE + 1, 0)], 77)));
        assert!(!only_advances_time(&entry_batch(&[(PULSE + 1, 128)], 77)));
    }

    #[test]
    fn replicated_batch_keeps_its_commands_and_origin() {
        let mut packer = EntryBatchPacker::default();
        packer.add_command(&PackedCommand { kind: 7, body: Bytes::from_static(b"abc") });
        let own = packer.finish_with_log_time(77);
        let replicated = to_standby_entry(Some(&own), (5 << 32) + 9);
        assert_eq!(
            (entry_batch_origin(&own), entry_batch_origin(&replicated)),
            (EntryBatchOrigin::LocalLog, EntryBatchOrigin::PrimarySiteLog(9))
        );
        assert_eq!(
            (entry_batch_log_time(&replicated), unpack_entry_batch(replicated.clone())),
            (77, unpack_entry_batch(own))
        );
        assert_eq!(unpack_entry_batch(to_standby_entry(None, 3)).unwrap(), []);
        assert_eq!(
            (entry_batch_origin(&replication_end_entry()), entry_batch_origin(&[])),
            (EntryBatchOrigin::EndOfReplication, EntryBatchOrigin::LocalLog)
        );
    }

    #[test]
    fn compressed_commands_keep_their_content_and_count_with_their_original_size() {
        let command = |bytes: usize| PackedCommand { kind: 7, body: Bytes::from(vec![9; bytes]) };
        let commands = [command(3), command(BODY_BYTES_MAX - 4_096), command(128)];
        let mut packer = EntryBatchPacker::default();
        for command in &commands {
            packer.add_command(command);
        }
        assert!(!packer.has_capacity_for(4_096));
        let entry_batch = packer.finish();
        assert!(entry_batch.len() < 1_024);
        assert_eq!(unpack_entry_batch(to_standby_entry(Some(&entry_batch), 3)).unwrap(), commands);
        // Identical records compress to the same bytes, however many there are.
        let mut oversized = BytesMut::from(&entry_batch[..]);
        oversized[3 * HEADER_BYTES + 11] = 1;
        assert!(unpack_entry_batch(oversized.freeze()).is_err());
    }

    #[test]
    fn a_header_before_the_records_does_not_count_as_their_variation() {
        let packed = |header_bytes: usize| {
            let records = (0..64 * RECORD_BYTES).map(|offset| u8::from(offset % (2 * RECORD_BYTES) == 0));
            let command = PackedCommand {
                kind: 7,
                body: std::iter::repeat_n(0xff, header_bytes).chain(records).collect(),
            };
            let mut packer = EntryBatchPacker::default();
            packer.add_command(&command);
            let entry_batch = packer.finish();
            assert_eq!(unpack_entry_batch(entry_batch.clone()).unwrap(), [command]);
            entry_batch
        };
        assert_eq!(packed(16).len(), packed(0).len() + 16);
        for prefix_bytes in [0, 15, 17, 144, u16::MAX] {
            let mut corrupt = BytesMut::from(&packed(16)[..]);
            corrupt[HEADER_BYTES + 2..][..2].copy_from_slice(&prefix_bytes.to_le_bytes());
            assert_eq!(unpack_entry_batch(corrupt.freeze()), Err(EntryBatchError::CorruptCompression));
        }
    }

    #[test]
    fn largest_command_fits_into_an_empty_entry_batch() {
        let mut packer = EntryBatchPacker::default();
        assert!(packer.has_capacity_for(fen_book::EVENTS_MAX * 128));
        packer
            .add_command(&PackedCommand { kind: 1, body: Bytes::from(vec![0; fen_book::EVENTS_MAX * 128]) });
        assert!(packer.finish().len() <= ENTRY_BATCH_BYTES_MAX);
    }
}
