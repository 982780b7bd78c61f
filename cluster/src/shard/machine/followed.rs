//! A shard on a standby site. Its own log holds the entries of the followed log unchanged, with their
//! timestamps and log times.
//!
//! **Invariants.** Each followed entry is applied once and in order; a duplicate is skipped. While a log is
//! followed nothing else changes the ledger, and no followed entry is applied after the one that ends
//! following. This state is part of the checkpoint, so it is the same on every replica.

use super::{ShardMachine, TIME_PAGE, log_time_in};
use crate::entry_batch::{self, Origin};
use crate::error::ServeError;
use crate::shard::kind::PULSE;
use crate::shard::proposer::Proposer;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use fen_book::Timestamp;
use fen_ledger::FeedPosition;
use fen_raft::{EntryBatch, MachineResponse};
use fen_store::checkpoint::{Generation, PAGE_BYTES};
use futures_util::{StreamExt as _, stream};
use std::io;
use std::ops::Range;
use tokio::task::coop::unconstrained;

/// The byte range in the [`TIME_PAGE`] that holds the index of the last followed entry, or 0 for none.
const FOLLOWED_INDEX_RANGE: Range<usize> = 16..24;
/// The maximum number of proposals in flight.
const IN_FLIGHT_MAX: usize = 32;

/// Reads a checkpoint's latest log time (0 if unknown) and its position in the followed log.
pub(super) fn read_times(checkpoint: &Generation) -> io::Result<(u64, Option<u64>)> {
    let mut page = vec![0; PAGE_BYTES];
    if !checkpoint.read(TIME_PAGE, &mut page).map_err(io::Error::other)? {
        return Ok((0, None));
    }
    let index = page[FOLLOWED_INDEX_RANGE].first_chunk().map_or(0, |index| u64::from_le_bytes(*index));
    Ok((log_time_in(&page), Some(index).filter(|index| *index != 0)))
}

/// Sets or clears the last followed entry in a checkpoint's [`TIME_PAGE`].
pub(crate) fn set_followed(page: &mut [u8], followed: Option<u64>) {
    page[FOLLOWED_INDEX_RANGE].copy_from_slice(&followed.unwrap_or(0).to_le_bytes());
}

impl ShardMachine {
    /// Stops following, so that the shard serves clients itself from now on.
    pub(crate) fn stop_following(&mut self) {
        self.followed = None;
    }

    /// Returns the response for an entry that must be skipped, or `None` if it is to be applied.
    pub(super) fn skip_response(&mut self, entry_batch: &Bytes) -> Option<MachineResponse> {
        match (entry_batch::origin(entry_batch), self.followed) {
            (Origin::Own, None) => None,
            (Origin::Followed(end), Some(last)) if (last + 1).to_le_bytes()[..4] == end.to_le_bytes() => {
                self.followed = Some(last + 1);
                None
            }
            (Origin::Followed(_), _) => Some(MachineResponse::default()),
            (Origin::Ends, _) => {
                self.stop_following();
                self.publish();
                Some(MachineResponse::default())
            }
            (Origin::Own, Some(_)) => Some(reject_commands(entry_batch)),
        }
    }
}

/// Rejects every command except a pulse, which a node uses to check that the shard can commit.
fn reject_commands(entry_batch: &Bytes) -> MachineResponse {
    let mut responses = BytesMut::new();
    for command in entry_batch::unpack(entry_batch.clone()).unwrap_or_default() {
        let response: &[u8] = if command.kind == PULSE { b"" } else { crate::shard::books::WRONG_SHARD };
        entry_batch::add_response(&mut responses, response);
    }
    MachineResponse(responses.freeze())
}

/// Entries of the followed log for a shard's leader to propose.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct FollowedEntries {
    /// The entries, in the order of the followed log.
    pub(crate) entries: Vec<EntryBatch>,
    /// Whether the followed log ends after them.
    pub(crate) is_end: bool,
}

impl FollowedEntries {
    /// Encodes the entries for sending to the leader.
    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        bytes.put_u8(u8::from(self.is_end));
        for EntryBatch { timestamp, body } in &self.entries {
            bytes.put_u64_le(*timestamp);
            bytes.put_u32_le(u32::try_from(body.len()).expect("an entry is shorter than 4 GiB"));
            bytes.put_slice(body);
        }
        bytes.freeze()
    }

    fn decode(mut bytes: Bytes) -> Option<Self> {
        let is_end = !bytes.is_empty() && bytes.get_u8() == 1;
        let mut entries = Vec::new();
        while !bytes.is_empty() {
            if bytes.len() < 12 {
                return None;
            }
            let (timestamp, length) = (bytes.get_u64_le(), usize::try_from(bytes.get_u32_le()).ok()?);
            if bytes.len() < length || entry_batch::origin(&bytes) == Origin::Own {
                return None;
            }
            entries.push(EntryBatch { timestamp, body: bytes.split_to(length) });
        }
        Some(Self { entries, is_end })
    }
}

/// Proposes entries in order, with pipelining. The state machine would skip an entry that overtook another,
/// and all entries after it.
async fn propose_in_order<T, E>(entries: Vec<EntryBatch>, propose: impl Fn(EntryBatch) -> T) -> Result<(), E>
where
    T: Future<Output = Result<MachineResponse, E>>,
{
    // Bypass tokio's cooperative scheduling: after it forces a busy task to yield, it wakes the waiting
    // futures in reverse order.
    let proposals = entries.into_iter().map(|entry| unconstrained(propose(entry)));
    let mut results = stream::iter(proposals).buffered(IN_FLIGHT_MAX);
    while let Some(result) = results.next().await {
        result?;
    }
    Ok(())
}

impl Proposer {
    /// Proposes followed entries. Returns the shard's last entry of the followed log (0 if it follows none)
    /// and the end of its feed.
    pub(crate) async fn follow(&self, request: Bytes) -> Result<Bytes, ServeError> {
        let malformed = || ServeError::Rejected("malformed entries of the followed log".to_owned());
        let FollowedEntries { mut entries, is_end } =
            FollowedEntries::decode(request).ok_or_else(malformed)?;
        if is_end {
            entries.push(EntryBatch { timestamp: self.now(), body: entry_batch::followed_ends() });
        }
        let group = self.group();
        propose_in_order(entries, |entry| group.propose(entry)).await?;
        let position = group.read(|machine| {
            let book = machine.shard().book();
            let (records, accounts) = (book.tail().next_number().get(), book.accounts().len() as u64);
            (machine.followed.unwrap_or(0), FeedPosition::behind(records, accounts, Timestamp::ZERO))
        });
        let (position, feed) = position.await?;
        Ok(Bytes::from([&position.to_le_bytes()[..], feed.to_string().as_bytes()].concat()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::convert::Infallible;
    use tokio::sync::mpsc;

    #[tokio::test]
    async fn entries_are_proposed_in_order() {
        let (sender, mut log) = mpsc::channel(10_000);
        let propose = async |timestamp| {
            sender.send(timestamp).await.expect("the receiver is alive");
            Ok::<_, Infallible>(MachineResponse::default())
        };
        let entry = |timestamp| EntryBatch { timestamp, body: Bytes::new() };
        propose_in_order((0..5_000).map(entry).collect(), |entry| propose(entry.timestamp)).await.unwrap();
        for timestamp in 0..5_000 {
            assert_eq!(log.recv().await, Some(timestamp));
        }
    }

    #[test]
    fn followed_entries_round_trip_and_invalid_ones_are_rejected() {
        let entry = |index| EntryBatch { timestamp: 7 + index, body: entry_batch::followed(None, index) };
        let request = FollowedEntries { entries: vec![entry(1), entry(2)], is_end: true };
        let bytes = request.encode();
        assert_eq!(FollowedEntries::decode(bytes.clone()), Some(request));
        for cut in [2, 14, bytes.len() - 1] {
            assert_eq!(FollowedEntries::decode(bytes.slice(..cut)), None, "truncated at {cut}");
        }
        let own = EntryBatch { timestamp: 7, body: entry_batch::Packer::default().finish() };
        let own = FollowedEntries { entries: vec![own], is_end: false };
        assert_eq!(FollowedEntries::decode(own.encode()), None);
    }
}
