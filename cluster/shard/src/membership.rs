//! Group membership: the requests that a group's leader handles, and the next step from the current to the
//! desired membership.
//!
//! A new replica first joins as a learner. Once it has responded and nearly caught up, it becomes a voter.
//! Only then do the old replicas leave, and a departing leader transfers leadership first. A group therefore
//! never has fewer up-to-date replicas than before.
//!
//! A group that is growing keeps its new replicas as learners while their promotion would raise the quorum to all the
//! voters that are running. See [`growth_endangers_quorum`].

use bytes::Bytes;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::MembershipRequest;
use fen_net::NodeId;
use fen_raft::{GroupId, GroupStatus, Peer, ReplicationGroup, StateMachine};
use prost::Message;
use std::collections::BTreeSet;

/// The maximum lag, in entries, at which a replica counts as caught up.
const CAUGHT_UP_LAG_MAX: u64 = 64;

/// Handles a membership request on a group's leader.
pub async fn serve_membership_request<M: StateMachine>(
    group: &ReplicationGroup<M>,
    request: MembershipRequest,
) -> Result<Bytes, ServeError> {
    let status = group.status();
    if !status.is_leader {
        return Err(ServeError::NotLeader(status.leader));
    }
    match request {
        MembershipRequest::Status => {
            if !status.is_membership_committed {
                return Err(ServeError::conflict("a membership change is not committed yet"));
            }
            // A change of several voters takes two entries. A timeout or an election can interrupt it after the first.
            // It ends with the voters of both halves, because the leader may not be among the next voters.
            if status.next_voters.is_some() {
                group.set_voters(status.voters).await?;
                return Err(ServeError::conflict("an interrupted change of voters has just been ended"));
            }
            return Ok(Bytes::from(group_status_to_wire(group.id(), &status).encode_to_vec()));
        }
        MembershipRequest::AddLearner(node) => {
            group.add_learner_nowait(NodeId(node.id), Peer { address: node.peer_address }).await?;
        }
        MembershipRequest::SetVoters(nodes) => {
            group.set_voters(nodes.ids.into_iter().map(NodeId).collect()).await?;
        }
        MembershipRequest::RemoveLearners(nodes) => {
            group.remove_learners(nodes.ids.into_iter().map(NodeId).collect()).await?;
        }
        MembershipRequest::TransferLeadership(to) => {
            let to = to.ids.first().copied().map(NodeId);
            let to = to.filter(|to| status.voters.contains(to)).ok_or_else(|| {
                ServeError::conflict(format!(
                    "cannot transfer leadership: the target is not a voter of {}",
                    group.id()
                ))
            })?;
            group.transfer_leadership(to).await?;
        }
    }
    Ok(Bytes::new())
}

/// Converts a group's status to its wire message.
pub fn group_status_to_wire(id: GroupId, status: &GroupStatus) -> wire::RaftGroupStatus {
    let numbers = |nodes: &BTreeSet<NodeId>| nodes.iter().map(|node| node.0).collect();
    wire::RaftGroupStatus {
        group: id.0,
        leader: status.leader.map_or(0, |leader| leader.0),
        term: status.term,
        last_index: status.last_log_index.unwrap_or(0),
        applied_index: status.last_applied.map_or(0, |position| position.index),
        purged_index: status.last_purged.map_or(0, |position| position.index),
        voters: numbers(&status.voters),
        learners: numbers(&status.learners),
        lags: status
            .lag_entries_by_replica
            .iter()
            .map(|(node, entries)| wire::ReplicationLag {
                node: node.0,
                entries: *entries,
                is_unheard: status.replicas_without_ack.contains(node),
                is_silent: false,
            })
            .collect(),
        wanted: Vec::new(),
        slots: 0,
    }
}

/// The next membership step for a group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum MembershipStep {
    /// The membership is as desired.
    Done,
    /// A node must first be added as a learner.
    AddLearner(u64),
    /// A new replica is still catching up.
    WaitForCatchUp {
        /// The replica's node.
        node: u64,
        /// Its lag in entries, or `None` before it has responded.
        lag_entries: Option<u64>,
    },
    /// These nodes become the voters.
    SetVoters(Vec<u64>),
    /// The leader is to leave, so leadership is transferred to this node.
    TransferLeadership(u64),
    /// These learners are removed.
    RemoveLearners(Vec<u64>),
}

/// Returns the next step towards the desired voters and learners.
pub fn next_membership_step(
    current: &wire::RaftGroupStatus,
    desired: &[u64],
    learners: &[u64],
) -> MembershipStep {
    let desired: BTreeSet<u64> = desired.iter().copied().collect();
    let voters: BTreeSet<u64> = current.voters.iter().copied().collect();
    let is_member = |node: &u64| voters.contains(node) || current.learners.contains(node);
    if desired.is_empty() {
        return MembershipStep::Done;
    }
    if let Some(missing) = desired.iter().chain(learners).find(|node| !is_member(node)) {
        return MembershipStep::AddLearner(*missing);
    }
    for node in desired.difference(&voters) {
        // With a short log, even a replica that never responded has a small lag.
        let lag = current.lags.iter().find(|lag| lag.node == *node && !lag.is_unheard).map(|lag| lag.entries);
        if lag.is_none_or(|entries| entries > CAUGHT_UP_LAG_MAX) {
            return MembershipStep::WaitForCatchUp { node: *node, lag_entries: lag };
        }
    }
    if !desired.is_subset(&voters) {
        return MembershipStep::SetVoters(voters.union(&desired).copied().collect());
    }
    if !desired.contains(&current.leader) {
        let lag = |node: &&u64| {
            current.lags.iter().find(|lag| lag.node == **node).map_or(u64::MAX, |lag| lag.entries)
        };
        return desired
            .iter()
            .min_by_key(lag)
            .map_or(MembershipStep::Done, |node| MembershipStep::TransferLeadership(*node));
    }
    if voters != desired {
        return MembershipStep::SetVoters(desired.into_iter().collect());
    }
    let surplus: Vec<u64> =
        current.learners.iter().copied().filter(|node| !learners.contains(node)).collect();
    if surplus.is_empty() { MembershipStep::Done } else { MembershipStep::RemoveLearners(surplus) }
}

/// Returns whether the desired voters include all current ones and have a larger quorum.
pub fn growth_raises_quorum(voters: &[u64], desired: &[u64]) -> bool {
    quorum_size(desired) > quorum_size(voters) && voters.iter().all(|voter| desired.contains(voter))
}

/// Returns whether growing to the desired voters raises the quorum and, because some current voters are down, leaves
/// no spare voter. With one of three voters down, a fourth tolerates no further failure and is one more node that must
/// not fail. A fourth and a fifth together tolerate one.
pub fn growth_endangers_quorum(voters: &[u64], desired: &[u64], down_voter_count: usize) -> bool {
    growth_raises_quorum(voters, desired)
        && down_voter_count > 0
        && desired.len() <= quorum_size(desired) + down_voter_count
}

fn quorum_size(voters: &[u64]) -> usize {
    voters.len() / 2 + 1
}

impl MembershipStep {
    /// Describes the step for status output. Returns `None` if there is nothing to do.
    pub fn describe(&self, group: GroupId) -> Option<String> {
        let name =
            if group == GroupId::DIRECTORY { "directory".to_owned() } else { format!("shard {}", group.0) };
        Some(match self {
            Self::Done => return None,
            Self::AddLearner(node) => format!("{name}: node {node} is invited"),
            Self::WaitForCatchUp { node, lag_entries: Some(entries) } => {
                format!("{name}: node {node} is {entries} entries behind")
            }
            Self::WaitForCatchUp { node, lag_entries: None } => {
                format!("{name}: node {node} has not responded yet")
            }
            Self::SetVoters(nodes) => format!("{name}: setting the voters to nodes {nodes:?}"),
            Self::RemoveLearners(nodes) => format!("{name}: removing learners {nodes:?}"),
            Self::TransferLeadership(node) => format!("{name}: transferring leadership to node {node}"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Applies steps as a group would until none is left. Returns the voters after each change.
    fn apply_steps_until_stable(current: wire::RaftGroupStatus, desired: &[u64]) -> Vec<Vec<u64>> {
        converge_with_learners(current, desired, &[])
    }

    fn converge_with_learners(
        mut current: wire::RaftGroupStatus,
        desired: &[u64],
        learners: &[u64],
    ) -> Vec<Vec<u64>> {
        let mut voters = Vec::new();
        for _step in 0..20 {
            match next_membership_step(&current, desired, learners) {
                MembershipStep::Done => {
                    assert_eq!(current.learners, learners, "only the desired learners remain");
                    return voters;
                }
                MembershipStep::RemoveLearners(nodes) => {
                    current.learners.retain(|node| !nodes.contains(node));
                }
                MembershipStep::AddLearner(node) => {
                    current.learners.push(node);
                    current.lags.push(wire::ReplicationLag {
                        node,
                        entries: 1,
                        is_unheard: true,
                        is_silent: false,
                    });
                }
                MembershipStep::WaitForCatchUp { node, .. } => {
                    let lag = current.lags.iter_mut().find(|lag| lag.node == node).unwrap();
                    lag.is_unheard = false;
                }
                MembershipStep::SetVoters(nodes) => {
                    assert!(nodes.contains(&current.leader), "a leader never removes itself from the voters");
                    current.learners.extend(&current.voters);
                    current.learners.retain(|node| !nodes.contains(node));
                    current.voters.clone_from(&nodes);
                    voters.push(nodes);
                }
                MembershipStep::TransferLeadership(node) => {
                    assert!(current.voters.contains(&node));
                    current.leader = node;
                }
            }
        }
        panic!("the membership change does not converge: {current:?}");
    }

    #[test]
    fn changes_converge_and_add_voters_before_removing_any() {
        let group = |leader, voters: &[u64]| wire::RaftGroupStatus {
            group: 1,
            leader,
            voters: voters.to_vec(),
            ..wire::RaftGroupStatus::default()
        };
        assert_eq!(apply_steps_until_stable(group(1, &[1]), &[1, 2, 3]), [vec![1, 2, 3]]);
        assert_eq!(
            apply_steps_until_stable(group(2, &[1, 2, 3]), &[2, 3, 4]),
            [vec![1, 2, 3, 4], vec![2, 3, 4]]
        );
        assert_eq!(
            apply_steps_until_stable(group(1, &[1, 2, 3]), &[2, 3, 4]),
            [vec![1, 2, 3, 4], vec![2, 3, 4]]
        );
        assert_eq!(apply_steps_until_stable(group(1, &[1]), &[2]), [vec![1, 2], vec![2]]);
        assert_eq!(apply_steps_until_stable(group(1, &[1, 2, 3]), &[3, 2, 1]), Vec::<Vec<u64>>::new());
        // A learner that is no longer desired is removed; a desired one stays.
        let mut with_surplus = group(1, &[1, 2, 3]);
        with_surplus.learners = vec![5, 6];
        assert_eq!(converge_with_learners(with_surplus, &[1, 2, 3], &[6]), Vec::<Vec<u64>>::new());
        assert_eq!(converge_with_learners(group(1, &[1]), &[1], &[2]), Vec::<Vec<u64>>::new());
        // An interrupted change resumes: first with node 4 already a learner, then with it already a voter.
        let mut interrupted = group(1, &[1, 2, 3]);
        interrupted.learners = vec![4];
        interrupted.lags =
            vec![wire::ReplicationLag { node: 4, entries: 5, is_unheard: false, is_silent: false }];
        assert_eq!(apply_steps_until_stable(interrupted, &[2, 3, 4]), [vec![1, 2, 3, 4], vec![2, 3, 4]]);
        assert_eq!(apply_steps_until_stable(group(4, &[1, 2, 3, 4]), &[2, 3, 4]), [vec![2, 3, 4]]);
    }

    #[test]
    fn growth_endangers_the_quorum_only_if_it_raises_it_and_leaves_no_spare_voter() {
        let three = [1, 2, 3];
        assert!(growth_endangers_quorum(&three, &[1, 2, 3, 4], 1));
        assert!(!growth_endangers_quorum(&three, &[1, 2, 3, 4], 0));
        assert!(!growth_endangers_quorum(&three, &[1, 2, 3, 4, 5], 1), "one voter is spare");
        assert!(!growth_endangers_quorum(&three, &[1, 2, 4], 1), "a replacement");
        assert!(!growth_endangers_quorum(&three, &[1, 2, 4, 5], 1), "a replacement during growth");
        assert!(!growth_endangers_quorum(&[1, 2, 3, 4], &[1, 2, 3, 4, 5], 1), "the quorum stays");
        assert!(!growth_endangers_quorum(&[1], &[1, 2], 0), "the only way to grow from one node");
    }
}
