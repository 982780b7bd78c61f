//! Chooses the aggregators through which the credits of a round are sent (`router/credit_aggregation.rs`).
//!
//! The shards are divided into sets, and the leaders of a set's shards take turns as its aggregator. The choice depends only on the
//! cluster directory and the wall clock, so all sources agree without a message. If they disagree, fewer credits are combined.
//!
//! Only leaders that have been responding serve as aggregators or get aggregated credits. A lost node therefore delays a source's rounds
//! only until its first timeout or missed clock probe. Direct requests then find the new leader or wait for the lost shard.

use super::streams::StepRequest;
use fen_book::slots::hash_of;
use fen_net::NodeId;
use fen_node::directory::Directory;
use fen_node::router::credit_aggregation::CreditDestination;
use fen_raft::GroupId;
use std::collections::BTreeMap;

/// Fewer requests for one set are sent directly, because an aggregator would not save any message.
const AGGREGATED_REQUESTS_MIN: usize = 3;
/// Further requests are sent directly, so that the message fits into a frame. After splits, a target can have several streams.
const AGGREGATED_REQUESTS_MAX: usize = 64;
/// The length of an aggregator's turn. Rounds start on multiples of it, or of its half.
const TURN_NS: u64 = 512_000_000;
/// With this many nodes for each voter of the cluster directory, the voters take no turns. They monitor all nodes, so they are
/// the busiest, and every batch waits for the slowest node.
const NODES_PER_SPARED_VOTER_MIN: usize = 3;

/// The requests that are sent through one aggregator.
pub(super) struct AggregatedRequests {
    /// The aggregator, and the shard whose turn it is.
    pub(super) aggregator: (NodeId, GroupId),
    pub(super) requests: Vec<(CreditDestination, StepRequest)>,
}

/// The inputs of the choice.
pub(super) struct AggregatorChoice<'a> {
    pub(super) directory: &'a Directory,
    /// The size limit of a set.
    pub(super) set_shards_max: usize,
    pub(super) wall_clock_ns: u64,
    /// Returns a shard's leader if it has been responding.
    pub(super) responsive_leader: &'a dyn Fn(GroupId) -> Option<NodeId>,
}

impl AggregatorChoice<'_> {
    /// Divides requests into those for each aggregator and those that are sent directly.
    pub(super) fn assign(&self, requests: Vec<StepRequest>) -> (Vec<AggregatedRequests>, Vec<StepRequest>) {
        let (mut by_set, mut direct) = (BTreeMap::<usize, Vec<_>>::new(), Vec::new());
        for request in requests {
            let shard = request.0.payee_shard;
            match self.set_of(shard).zip((self.responsive_leader)(shard)) {
                Some((set, leader)) if by_set.get(&set).map_or(0, Vec::len) < AGGREGATED_REQUESTS_MAX => {
                    by_set.entry(set).or_default().push((CreditDestination { shard, leader }, request));
                }
                Some(_) | None => direct.push(request),
            }
        }
        let mut aggregated = Vec::new();
        for (set, requests) in by_set {
            match self.aggregator_of(set).filter(|_| requests.len() >= AGGREGATED_REQUESTS_MIN) {
                Some(aggregator) => aggregated.push(AggregatedRequests { aggregator, requests }),
                None => direct.extend(requests.into_iter().map(|(_, request)| request)),
            }
        }
        (aggregated, direct)
    }

    fn set_count(&self) -> usize {
        self.directory.shards.len().div_ceil(self.set_shards_max)
    }

    fn set_of(&self, shard: GroupId) -> Option<usize> {
        let position = self.directory.shards.binary_search_by_key(&shard.0, |entry| entry.group).ok()?;
        Some(position % self.set_count())
    }

    /// Returns the responsive leader with the highest rank in the current turn. With such rendezvous hashing, sources that know
    /// different leaders still agree, unless one of them does not know the winner.
    fn aggregator_of(&self, set: usize) -> Option<(NodeId, GroupId)> {
        let voters = &self.directory.directory_voters;
        let spares_voters = self.directory.nodes.len() >= voters.len() * NODES_PER_SPARED_VOTER_MIN;
        let turn = u128::from(self.wall_clock_ns / TURN_NS);
        let rank = |(leader, shard): &(NodeId, GroupId)| {
            (!(spares_voters && voters.contains(&leader.0)), hash_of(turn << 64 | u128::from(shard.0)))
        };
        let members = self.directory.shards.iter().skip(set).step_by(self.set_count());
        let with_leader = |shard| Some(((self.responsive_leader)(shard)?, shard));
        members.filter_map(|entry| with_leader(GroupId(entry.group))).max_by_key(rank)
    }
}

#[cfg(test)]
mod tests {
    use super::super::streams::CrossShardStreamKey;
    use super::*;
    use fen_book::Transfer;
    use fen_shard::cross_shard_transfer::table::CrossShardTransfer;

    /// Each aggregator's shard with its targets, and the targets of direct requests.
    type Assignment = (Vec<(u32, Vec<u32>)>, Vec<u32>);

    /// Assigns one request for each target in a cluster of ten shards, which form two sets. Node `n` leads shard `n`.
    fn assign(targets: &[u32], turn: u64, unresponsive: &[u32], voters: &[u64]) -> Assignment {
        let mut directory = Directory::default();
        for shard in 1..=10 {
            let entry = format!(r#"{{"group": {shard}, "founders": [1], "holders": [1]}}"#);
            directory.shards.push(serde_json::from_str(&entry).unwrap());
            directory.nodes.insert(
                shard,
                serde_json::from_str(r#"{"peer_address": "", "client_address": ""}"#).unwrap(),
            );
        }
        directory.directory_voters = voters.to_vec();
        let request = |target: &u32| {
            let transfer = CrossShardTransfer::new_reserved(Transfer::default(), *target);
            (CrossShardStreamKey::for_transfer(&transfer, 1, &Directory::default()), vec![transfer])
        };
        let choice = AggregatorChoice {
            directory: &directory,
            set_shards_max: 6,
            wall_clock_ns: turn * TURN_NS + TURN_NS / 2,
            responsive_leader: &|shard| (!unresponsive.contains(&shard.0)).then_some(NodeId(shard.0.into())),
        };
        let (aggregated, direct) = choice.assign(targets.iter().map(request).collect());
        let describe = |through: &AggregatedRequests| {
            let (node, shard) = through.aggregator;
            assert_eq!(node.0, u64::from(shard.0));
            (shard.0, through.requests.iter().map(|(destination, _)| destination.shard.0).collect())
        };
        (aggregated.iter().map(describe).collect(), direct.iter().map(|(key, _)| key.payee_shard.0).collect())
    }

    /// Returns the aggregator of the odd shards in each of 1,000 turns.
    fn aggregators(unresponsive: &[u32], voters: &[u64]) -> Vec<u32> {
        (0..1_000).map(|turn| assign(&[3, 5, 7], turn, unresponsive, voters).0[0].0).collect()
    }

    /// Asserts that exactly these shards have turns, in roughly equal shares.
    fn assert_shared_by(turns: &[u32], shards: &[u32]) {
        assert!(turns.iter().all(|shard| shards.contains(shard)));
        for shard in shards {
            let count = turns.iter().filter(|other| *other == shard).count();
            assert!(count * shards.len() > turns.len() * 3 / 4, "shard {shard} has {count} turns");
        }
    }

    #[test]
    fn the_leaders_of_a_set_share_the_turns_and_spare_a_few_voters() {
        assert_shared_by(&aggregators(&[], &[]), &[1, 3, 5, 7, 9]);
        assert_shared_by(&aggregators(&[], &[1, 2, 3]), &[5, 7, 9]);
        assert_shared_by(&aggregators(&[], &[1, 2, 3, 4, 5]), &[1, 3, 5, 7, 9]);
    }

    #[test]
    fn an_unresponsive_leader_loses_its_turns_and_changes_no_others() {
        let (all, without_last) = (aggregators(&[], &[]), aggregators(&[9], &[]));
        assert_shared_by(&without_last, &[1, 3, 5, 7]);
        assert!(all.iter().zip(&without_last).all(|(before, after)| *before == 9 || before == after));
    }

    #[test]
    fn requests_are_direct_if_their_leader_is_unresponsive_or_their_set_has_too_few() {
        let (aggregated, direct) = assign(&[2, 3, 4, 5, 6, 7, 11], 0, &[7], &[]);
        assert_eq!(aggregated.into_iter().map(|(_, targets)| targets).collect::<Vec<_>>(), [[2, 4, 6]]);
        assert_eq!(direct, [7, 11, 3, 5]);
        assert_eq!(assign(&[2; AGGREGATED_REQUESTS_MAX + 1], 0, &[], &[]).1, [2]);
    }
}
