//! Proposes the entries that a standby site receives from the primary.

use crate::proposer::Proposer;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use fen_base::entry_batch::{self, EntryBatchOrigin};
use fen_base::error::ServeError;
use fen_book::Timestamp;
use fen_ledger::FeedPosition;
use fen_raft::{EntryBatch, MachineResponse};
use futures_util::StreamExt as _;
use futures_util::stream;
use tokio::task::coop::unconstrained;

/// The maximum number of proposals in flight.
const PROPOSALS_IN_FLIGHT_MAX: usize = 32;

/// Entries of the followed log for a shard's leader to propose.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct PrimarySiteEntries {
    /// The entries, in the order of the followed log.
    pub entries: Vec<EntryBatch>,
    /// Whether the followed log ends after them.
    pub is_end_of_log: bool,
}

impl PrimarySiteEntries {
    /// Encodes the entries for sending to the leader.
    pub fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        bytes.put_u8(u8::from(self.is_end_of_log));
        for EntryBatch { timestamp, body } in &self.entries {
            bytes.put_u64_le(*timestamp);
            bytes.put_u32_le(u32::try_from(body.len()).expect("an entry is shorter than 4 GiB"));
            bytes.put_slice(body);
        }
        bytes.freeze()
    }

    fn decode(mut bytes: Bytes) -> Option<Self> {
        let is_end_of_log = !bytes.is_empty() && bytes.get_u8() == 1;
        let mut entries = Vec::new();
        while !bytes.is_empty() {
            if bytes.len() < 12 {
                return None;
            }
            let (timestamp, length) = (bytes.get_u64_le(), usize::try_from(bytes.get_u32_le()).ok()?);
            if bytes.len() < length || entry_batch::entry_batch_origin(&bytes) == EntryBatchOrigin::LocalLog {
                return None;
            }
            entries.push(EntryBatch { timestamp, body: bytes.split_to(length) });
        }
        Some(Self { entries, is_end_of_log })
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
    let mut results = stream::iter(proposals).buffered(PROPOSALS_IN_FLIGHT_MAX);
    while let Some(result) = results.next().await {
        result?;
    }
    Ok(())
}

impl Proposer {
    /// Proposes entries of the primary's log. Returns the index of the last such entry that the shard has applied
    /// (0 if it follows no log), and the end position of its change feed.
    pub(crate) async fn propose_primary_site_entries(&self, request: Bytes) -> Result<Bytes, ServeError> {
        let malformed = || ServeError::invalid_input("malformed entries of the followed log");
        let PrimarySiteEntries { mut entries, is_end_of_log } =
            PrimarySiteEntries::decode(request).ok_or_else(malformed)?;
        if is_end_of_log {
            entries.push(EntryBatch { timestamp: self.now(), body: entry_batch::replication_end_entry() });
        }
        let group = self.group();
        propose_in_order(entries, |entry| group.propose(entry)).await?;
        let position = group.read(|machine| {
            let book = machine.shard().book();
            let (records, accounts) = (book.journal_tail().next_number().get(), book.accounts().len() as u64);
            (
                machine.primary_site_applied_index.unwrap_or(0),
                FeedPosition::after(records, accounts, Timestamp::ZERO),
            )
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
    fn primary_site_entries_round_trip_and_invalid_ones_are_rejected() {
        let entry =
            |index| EntryBatch { timestamp: 7 + index, body: entry_batch::to_standby_entry(None, index) };
        let request = PrimarySiteEntries { entries: vec![entry(1), entry(2)], is_end_of_log: true };
        let bytes = request.encode();
        assert_eq!(PrimarySiteEntries::decode(bytes.clone()), Some(request));
        for cut in [2, 14, bytes.len() - 1] {
            assert_eq!(PrimarySiteEntries::decode(bytes.slice(..cut)), None, "truncated at {cut}");
        }
        let own = EntryBatch { timestamp: 7, body: entry_batch::EntryBatchPacker::default().finish() };
        let own = PrimarySiteEntries { entries: vec![own], is_end_of_log: false };
        assert_eq!(PrimarySiteEntries::decode(own.encode()), None);
    }
}
