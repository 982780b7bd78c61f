//! Small tables that only one node writes and reads, and that it can rebuild: bincode preceded by a checksum
//! and a version.
//!
//! Formats that cluster nodes exchange, or that a later release must read, do not use this, because bincode
//! is not self-describing. If the version differs or any check fails, the result is `None` and the table is
//! rebuilt.

use bincode::config::{Configuration, Fixint, Limit, LittleEndian};
use bincode::{Decode, Encode};

/// Maximum size of a table, so that a corrupt length cannot cause a large allocation.
const TABLE_BYTES_MAX: usize = 16 << 20;

const BINCODE_CONFIG: Configuration<LittleEndian, Fixint, Limit<TABLE_BYTES_MAX>> =
    bincode::config::standard().with_fixed_int_encoding().with_limit::<TABLE_BYTES_MAX>();

/// Encodes a table. The callback computes the checksum over the version and content.
pub fn encode_checksummed<T: Encode>(version: u8, table: &T, sum: impl Fn(&[u8]) -> [u8; 4]) -> Vec<u8> {
    let mut bytes = vec![0, 0, 0, 0, version];
    let content = bincode::encode_to_vec(table, BINCODE_CONFIG)
        .expect("bincode cannot fail to encode a table of plain numbers");
    bytes.extend_from_slice(&content);
    let sum = sum(&bytes[4..]);
    bytes[..4].copy_from_slice(&sum);
    bytes
}

/// Decodes a table written by [`encode_checksummed`], if it is intact and has this version.
pub fn decode_checksummed<T: Decode<()>>(
    version: u8,
    bytes: &[u8],
    sum: impl Fn(&[u8]) -> [u8; 4],
) -> Option<T> {
    let (stored_checksum, body) = bytes.split_first_chunk::<4>()?;
    let (stored_version, content) = body.split_first()?;
    if *stored_checksum != sum(body) || *stored_version != version {
        return None;
    }
    let (table, consumed) = bincode::decode_from_slice(content, BINCODE_CONFIG).ok()?;
    (consumed == content.len()).then_some(table)
}
