//! A day-end chunk with the loan ids for the receivables that it may convert into loans. The leader reserves those ids
//! like any new loan's (`node/router/id_claims.rs`), and logs the result with the chunk.
//!
//! ```text
//! body: the day-end command, the ids as entries (id_entries.rs), the size of the entries u32
//! ```
//! A slot check encloses the whole.

use super::id_entries::{self, IdEntry, SingleByteEncoding};
use crate::kind;
use bytes::Bytes;
use fen_base::entry_batch::PackedCommand;

/// Whether a receivable's loan can have the receivable's id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ConversionIdStatus {
    /// The id is taken, or its home shard did not respond.
    Unavailable,
    /// The id's home shard has reserved it.
    Reserved,
}

impl SingleByteEncoding for ConversionIdStatus {
    const ALL: &'static [Self] = &[Self::Unavailable, Self::Reserved];
}

/// The decoded body of a day-end chunk with loan ids.
pub struct DayEndWithLoanIds<'a> {
    /// The encoded loan command.
    pub day_end: &'a [u8],
    /// The loan ids with their statuses.
    pub ids: Vec<IdEntry<ConversionIdStatus>>,
}

impl<'a> DayEndWithLoanIds<'a> {
    /// Returns `None` if the ids are malformed.
    pub(crate) fn decode(encoded: &'a [u8]) -> Option<Self> {
        let (rest, entry_bytes) = encoded.split_last_chunk::<4>()?;
        let entry_bytes = usize::try_from(u32::from_le_bytes(*entry_bytes)).ok()?;
        let (day_end, entries) = rest.split_at(rest.len().checked_sub(entry_bytes)?);
        Some(Self { day_end, ids: id_entries::decode(entries)? })
    }

    /// Encodes the command for a shard's log.
    pub fn encode(&self) -> PackedCommand {
        let entries = id_entries::encode(&self.ids);
        let entry_bytes = u32::try_from(entries.len()).expect("a command's ids take less than 4 GiB");
        let body = [self.day_end, &entries[..], &entry_bytes.to_le_bytes()[..]].concat();
        PackedCommand { kind: kind::DAY_END_WITH_LOAN_IDS, body: Bytes::from(body) }
    }
}
