//! Groups scanned transfers by stream, so that a stream's queue is looked up once for each group instead of each transfer.
//!
//! **Invariant.** The transfers of a stream keep their order, within a group and from group to group.

use super::streams::{CrossShardStreamKey, StepRequest};
use fen_shard::cross_shard_transfer::pacing::Pacing;
use fen_shard::cross_shard_transfer::table::CrossShardTransfer;

/// The number of groups that can grow at a time. Payees' shards share one if their numbers differ by a multiple of it.
const OPEN_GROUPS: u32 = 256;
/// The initial capacity of a group of batches or bulk transfers.
const BATCH_GROUP_CAPACITY: usize = 128;

/// Transfers for one stream.
pub(super) type StreamGroup = (Pacing, StepRequest);

/// See the module documentation.
#[derive(Default)]
pub(super) struct StreamGroups {
    groups: Vec<StreamGroup>,
    /// The position of the latest group for each payee's shard, modulo [`OPEN_GROUPS`].
    latest_by_shard: Vec<Option<usize>>,
}

impl StreamGroups {
    #[inline]
    pub(super) fn add(&mut self, pacing: Pacing, key: CrossShardStreamKey, transfer: &CrossShardTransfer) {
        let shard = (key.payee_shard.0 % OPEN_GROUPS) as usize;
        if self.latest_by_shard.len() <= shard {
            self.latest_by_shard.resize(shard + 1, None);
        }
        match self.latest_by_shard[shard].map(|position| &mut self.groups[position]) {
            Some((group_pacing, (group_key, transfers))) if (*group_pacing, *group_key) == (pacing, key) => {
                transfers.push(*transfer);
            }
            latest => {
                // A shard whose streams alternate gets many groups, which must stay small.
                let is_large = latest.is_none() && pacing != Pacing::Online;
                let mut transfers = Vec::with_capacity(if is_large { BATCH_GROUP_CAPACITY } else { 1 });
                transfers.push(*transfer);
                self.latest_by_shard[shard] = Some(self.groups.len());
                self.groups.push((pacing, (key, transfers)));
            }
        }
    }

    pub(super) fn finish(self) -> Vec<StreamGroup> {
        self.groups
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fen_book::{Transfer, TransferId};
    use fen_node::directory::Directory;
    use proptest::prelude::*;
    use proptest::sample::select;

    proptest! {
        #[test]
        fn each_stream_keeps_its_transfers_in_order(
            streams in prop::collection::vec((select(&Pacing::ALL[..2]), select(&[2, 3, 2 + OPEN_GROUPS][..])), 0..60),
        ) {
            let (mut groups, mut expected) = (StreamGroups::default(), Vec::new());
            for ((pacing, target), id) in streams.into_iter().zip(1..) {
                let transfer = Transfer { id: TransferId::new(id), ..Transfer::default() };
                let open = CrossShardTransfer::new_reserved(transfer, target);
                let key = CrossShardStreamKey::for_transfer(&open, 1, &Directory::default());
                groups.add(pacing, key, &open);
                expected.push(((pacing as usize, key), open));
            }
            let mut grouped = Vec::new();
            for (pacing, (key, transfers)) in groups.finish() {
                grouped.extend(transfers.into_iter().map(|open| ((pacing as usize, key), open)));
            }
            expected.sort_by_key(|(stream, _)| *stream);
            grouped.sort_by_key(|(stream, _)| *stream);
            prop_assert_eq!(grouped, expected);
        }
    }
}
