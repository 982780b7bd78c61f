//! A shard on a standby site. Its own log holds the entries of the followed log, which is the primary site's log of
//! the same shard. They are unchanged, with their timestamps and log times.
//!
//! **Invariants.** Each followed entry is applied once and in order; a duplicate is skipped. While a log is
//! followed nothing else changes the ledger, and no followed entry is applied after the one that ends
//! following. This state is part of the checkpoint, so it is the same on every replica.

use super::ShardMachine;
use crate::checkpoint_tables::{CHECKPOINT_TIME_PAGE, decode_latest_log_time};
use crate::kind::PULSE;
use bytes::{Bytes, BytesMut};
use fen_base::entry_batch::{self, EntryBatchOrigin};
use fen_base::error::ServeError;
use fen_base::peer_request::append_outcome;
use fen_raft::MachineResponse;
use fen_store::checkpoint::{Generation, PAGE_BYTES};
use std::io;
use std::ops::Range;

/// The byte range in the [`CHECKPOINT_TIME_PAGE`] that holds the index of the last followed entry, or 0 for none.
const PRIMARY_INDEX_BYTE_RANGE: Range<usize> = 16..24;

/// The byte range in the [`CHECKPOINT_TIME_PAGE`] that holds the entry of the parent's log at which the shard was copied.
const SPLIT_COPY_INDEX_BYTE_RANGE: Range<usize> = 24..32;

fn read_u64_in_range(page: &[u8], range: Range<usize>) -> u64 {
    page[range].first_chunk().map_or(0, |number| u64::from_le_bytes(*number))
}

/// Reads a checkpoint's latest log time (0 if unknown), its position in the followed log, and the entry at which it was
/// copied.
pub(super) fn read_checkpoint_time_page(checkpoint: &Generation) -> io::Result<(u64, Option<u64>, u64)> {
    let mut page = vec![0; PAGE_BYTES];
    if !checkpoint.read(CHECKPOINT_TIME_PAGE, &mut page).map_err(io::Error::other)? {
        return Ok((0, None, 0));
    }
    Ok((
        decode_latest_log_time(&page),
        last_replicated_primary_index(&page),
        read_u64_in_range(&page, SPLIT_COPY_INDEX_BYTE_RANGE),
    ))
}

/// Returns the last followed entry in a checkpoint's [`CHECKPOINT_TIME_PAGE`].
pub(crate) fn last_replicated_primary_index(page: &[u8]) -> Option<u64> {
    Some(read_u64_in_range(page, PRIMARY_INDEX_BYTE_RANGE)).filter(|index| *index != 0)
}

/// Records in a checkpoint's [`CHECKPOINT_TIME_PAGE`] the entry of the parent's log at which the shard was copied.
pub(crate) fn write_split_copy_index(page: &mut [u8], index: u64) {
    page[SPLIT_COPY_INDEX_BYTE_RANGE].copy_from_slice(&index.to_le_bytes());
}

/// Sets or clears the last followed entry in a checkpoint's [`CHECKPOINT_TIME_PAGE`].
pub fn set_replicated_primary_index(page: &mut [u8], followed: Option<u64>) {
    page[PRIMARY_INDEX_BYTE_RANGE].copy_from_slice(&followed.unwrap_or(0).to_le_bytes());
}

impl ShardMachine {
    /// Returns the entry of its parent's log at which a split copied this shard, or 0 if that is unknown.
    pub fn copied_at(&self) -> u64 {
        self.copied_parent_log_index
    }

    /// Stops following, so that the shard serves clients itself from now on.
    pub fn stop_standby_replication(&mut self) {
        self.primary_site_applied_index = None;
    }

    /// Returns the response for an entry that must be skipped, or `None` if it is to be applied.
    pub(super) fn response_if_entry_skipped(&mut self, entry_batch: &Bytes) -> Option<MachineResponse> {
        match (entry_batch::entry_batch_origin(entry_batch), self.primary_site_applied_index) {
            (EntryBatchOrigin::LocalLog, None) => None,
            (EntryBatchOrigin::PrimarySiteLog(end), Some(last))
                if (last + 1).to_le_bytes()[..4] == end.to_le_bytes() =>
            {
                self.primary_site_applied_index = Some(last + 1);
                None
            }
            (EntryBatchOrigin::PrimarySiteLog(_), _) => Some(MachineResponse::default()),
            (EntryBatchOrigin::EndOfReplication, _) => {
                self.stop_standby_replication();
                self.publish_proposer_hints();
                Some(MachineResponse::default())
            }
            (EntryBatchOrigin::LocalLog, Some(_)) => Some(reject_all_but_clock_ticks(entry_batch)),
        }
    }
}

/// Rejects every command except a pulse, which a node uses to check that the shard can commit.
fn reject_all_but_clock_ticks(entry_batch: &Bytes) -> MachineResponse {
    let mut responses = BytesMut::new();
    for command in entry_batch::unpack_entry_batch(entry_batch.clone()).unwrap_or_default() {
        let outcome = if command.kind == PULSE { Ok(Bytes::new()) } else { Err(ServeError::Busy) };
        append_outcome(&mut responses, &outcome);
    }
    MachineResponse(responses.freeze())
}
