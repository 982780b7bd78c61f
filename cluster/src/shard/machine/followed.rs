//! A shard of a standby site: its own log holds the entries of the log that it follows, as they were, with their stamps and times.
//!
//! **Invariants.** Each entry that is followed counts once, and in its order: an entry that comes again is passed. While a log is followed
//! nothing else changes the books; the entry that ends it is the last of its kind. All of that is state of the books' checkpoint, so every
//! member sees the same.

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

/// Where in the [`TIME_PAGE`] the last entry is that was followed; 0 where none is.
const FOLLOWED_INDEX_RANGE: Range<usize> = 16..24;
/// Entries on their way to a majority at once.
const IN_FLIGHT_MAX: usize = 32;

/// The latest log time up to where a checkpoint holds the log, 0 where none was known; and where it is in a log that it follows.
pub(super) fn read_times(checkpoint: &Generation) -> io::Result<(u64, Option<u64>)> {
    let mut page = vec![0; PAGE_BYTES];
    if !checkpoint.read(TIME_PAGE, &mut page).map_err(io::Error::other)? {
        return Ok((0, None));
    }
    let index = page[FOLLOWED_INDEX_RANGE].first_chunk().map_or(0, |index| u64::from_le_bytes(*index));
    Ok((log_time_in(&page), Some(index).filter(|index| *index != 0)))
}

/// Has a checkpoint's [`TIME_PAGE`] say that a log is followed behind this entry, or none.
pub(crate) fn set_followed(page: &mut [u8], followed: Option<u64>) {
    page[FOLLOWED_INDEX_RANGE].copy_from_slice(&followed.unwrap_or(0).to_le_bytes());
}

impl ShardMachine {
    /// The shard serves by itself from now on: for books that no log is followed into any more.
    pub(crate) fn stop_following(&mut self) {
        self.followed = None;
    }

    /// The answer to an entry that is not to be applied.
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

/// Time may be asked to pass, for that is how a node finds out whether the shard can commit. Nobody is let in who asks for anything else.
fn reject_commands(entry_batch: &Bytes) -> MachineResponse {
    let mut responses = BytesMut::new();
    for command in entry_batch::unpack(entry_batch.clone()).unwrap_or_default() {
        let response: &[u8] = if command.kind == PULSE { b"" } else { crate::shard::books::WRONG_SHARD };
        entry_batch::add_response(&mut responses, response);
    }
    MachineResponse(responses.freeze())
}

/// What the leader of a shard is to enter of the log that it follows.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct FollowedEntries {
    /// In the order of that log.
    pub(crate) entries: Vec<EntryBatch>,
    /// Whether that is the end of it.
    pub(crate) is_end: bool,
}

impl FollowedEntries {
    /// For the way to the leader.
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

/// Proposes entries in their order, some at once. One that overtook another would be passed by the machine, and so would all behind it.
async fn propose_in_order<T, E>(entries: Vec<EntryBatch>, propose: impl Fn(EntryBatch) -> T) -> Result<(), E>
where
    T: Future<Output = Result<MachineResponse, E>>,
{
    // A task that has done much at once is made to pause by tokio, which then wakes those of its futures that wait in reverse.
    let proposals = entries.into_iter().map(|entry| unconstrained(propose(entry)));
    let mut results = stream::iter(proposals).buffered(IN_FLIGHT_MAX);
    while let Some(result) = results.next().await {
        result?;
    }
    Ok(())
}

impl Proposer {
    /// Enters what is followed. The last entry that the shard has of that log then, or 0 where it follows none, and where its feed ends.
    pub(crate) async fn follow(&self, request: Bytes) -> Result<Bytes, ServeError> {
        let malformed = || ServeError::Rejected("entries of a log that cannot be read".to_owned());
        let FollowedEntries { mut entries, is_end } = FollowedEntries::decode(request).ok_or_else(malformed)?;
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
            sender.send(timestamp).await.expect("the log is there");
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
            assert_eq!(FollowedEntries::decode(bytes.slice(..cut)), None, "cut at {cut}");
        }
        let own = EntryBatch { timestamp: 7, body: entry_batch::Packer::default().finish() };
        let own = FollowedEntries { entries: vec![own], is_end: false };
        assert_eq!(FollowedEntries::decode(own.encode()), None);
    }
}
