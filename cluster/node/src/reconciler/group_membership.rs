//! Moves a Raft group's voters and learners towards the desired ones, one step per round.

use super::{ReconcilerRound, STEP_TIMEOUT, sorted_ids};
use crate::disk_reports::DiskReport;
use bytes::Bytes;
use fen_api::wire;
use fen_base::error::ServeError;
use fen_base::peer_request::{self, MembershipRequest, PeerRequest};
use fen_net::NodeId;
use fen_raft::GroupId;
use fen_shard::membership::{self, MembershipStep, next_membership_step};
use tokio::time::Instant;

impl ReconcilerRound<'_> {
    /// Takes one membership step for a group. Returns `true` if none is left.
    pub(super) async fn reconcile_group_membership(
        &mut self,
        group: GroupId,
        desired: &[u64],
        learners: &[u64],
    ) -> bool {
        let status = match self.read_group_status(group, desired).await {
            Ok(status) => status,
            Err(error) => {
                self.pending_steps.push(format!("{group}: {error}"));
                return false;
            }
        };
        self.leaders_by_group.insert(group.0, status.leader);
        self.voters_by_group.insert(group.0, status.voters.clone());
        let step = if self.must_postpone_growth(group, &status, desired).await {
            let postponed = desired.iter().filter(|node| !status.voters.contains(node));
            let learners: Vec<u64> = learners.iter().chain(postponed).copied().collect();
            next_membership_step(&status, &status.voters, &learners)
        } else {
            next_membership_step(&status, desired, learners)
        };
        if let MembershipStep::WaitForCatchUp { node, .. } = step {
            self.lagging_learners_by_group.insert(group.0, node);
        }
        let Some(description) = step.describe(group) else { return true };
        if let Some(unresponsive) = self.unresponsive_required_voter(group, &step, &status).await {
            let outage = self.balancer_timers.describe_outage(unresponsive);
            self.pending_steps.push(format!("{description}: {outage}"));
            return false;
        }
        let ids = |ids: Vec<u64>| wire::NodeIds { ids };
        let request = match step {
            MembershipStep::Done | MembershipStep::WaitForCatchUp { .. } => None,
            MembershipStep::AddLearner(node) => self.cluster_directory.nodes.get(&node).map(|entry| {
                MembershipRequest::AddLearner(wire::Node {
                    id: node,
                    peer_address: entry.peer_address.clone(),
                    client_address: entry.client_address.clone(),
                })
            }),
            MembershipStep::SetVoters(nodes) => Some(MembershipRequest::SetVoters(ids(nodes))),
            MembershipStep::RemoveLearners(nodes) => Some(MembershipRequest::RemoveLearners(ids(nodes))),
            MembershipStep::TransferLeadership(node) => {
                let Some(node) = self.choose_leader_successor(group, node, desired).await else {
                    let outage = self.balancer_timers.describe_outage(node);
                    self.pending_steps.push(format!("{description}: {outage}"));
                    return false;
                };
                Some(MembershipRequest::TransferLeadership(ids(vec![node])))
            }
        };
        let mut description = description;
        if let Some(request) = request {
            // A change in progress rejects the next one, so the next round retries.
            match self.send_membership_request(group, Some(NodeId(status.leader)), request).await {
                Ok(_done) => {
                    tracing::info!(words = %description, "membership");
                    self.has_advanced = true;
                }
                Err(error) => description = format!("{description} ({error})"),
            }
        }
        self.pending_steps.push(description);
        false
    }

    /// Returns whether a group's new replicas stay learners until a voter that is down returns or is replaced. That
    /// can take indefinitely, so it is not a pending step, for which commands and the balancer would wait.
    async fn must_postpone_growth(
        &self,
        group: GroupId,
        status: &wire::RaftGroupStatus,
        desired: &[u64],
    ) -> bool {
        // A split counts its new shard as fully replicated once no step is left.
        let is_new_shard =
            self.cluster_directory.active_split().is_some_and(|split| split.new_shard.group == group.0);
        if is_new_shard || !membership::growth_raises_quorum(&status.voters, desired) {
            return false;
        }
        let mut down_voter_count = 0;
        // The leader has just responded, even if only through a relay.
        for voter in status.voters.iter().filter(|voter| **voter != status.leader) {
            if self.balancer_timers.is_down(*voter) || !self.can_replicate(*voter, group).await {
                down_voter_count += 1;
            }
        }
        membership::growth_endangers_quorum(&status.voters, desired, down_voter_count)
    }

    /// Returns the replica to which a departing leader hands over: the preferred one, unless only another has
    /// applied the log. A new replica can have every entry and still need seconds to apply them, during which it
    /// would acknowledge nothing. Returns `None` if no candidate responds, because a transfer to an unresponsive node
    /// stops the group until the next election. Nodes whose disk was slow or is nearly full are tried last.
    async fn choose_leader_successor(&self, group: GroupId, preferred: u64, desired: &[u64]) -> Option<u64> {
        let mut candidates = desired.to_vec();
        candidates
            .sort_by_key(|node| (self.balancer_timers.is_last_choice_as_leader(*node), *node != preferred));
        let mut first_responsive = None;
        for node in candidates {
            if self.balancer_timers.is_down(node) || !self.can_replicate(node, group).await {
                continue;
            }
            if group == GroupId::DIRECTORY || self.router.is_caught_up(NodeId(node), group).await {
                return Some(node);
            }
            first_responsive = first_responsive.or(Some(node));
        }
        first_responsive
    }

    /// Returns whether a node responds, its disk is writable and its replica of a group has not failed. It could otherwise
    /// neither vote nor acknowledge entries.
    pub(super) async fn can_replicate(&self, node: u64, group: GroupId) -> bool {
        self.fetch_disk_report(node).await.is_some_and(|disk| disk.can_replicate(group.0))
    }

    async fn fetch_disk_report(&self, node: u64) -> Option<DiskReport> {
        let address = self.cluster_directory.nodes.get(&node).map_or("", |entry| &entry.peer_address);
        self.router.probe_node(NodeId(node), address).await.ok().map(|(_release, disk)| disk)
    }

    /// Returns an unresponsive node for which a change of voters must wait: one that would be promoted, or one without
    /// which the next voters have no quorum. Such a change could be neither committed nor reverted.
    async fn unresponsive_required_voter(
        &self,
        group: GroupId,
        step: &MembershipStep,
        status: &wire::RaftGroupStatus,
    ) -> Option<u64> {
        let MembershipStep::SetVoters(voters) = step else { return None };
        // A node with a full disk replicates until its last log segment is full. A group whose quorum already depends on
        // such nodes risks nothing by a change, and needs one to move to other disks.
        let down_count = status.voters.iter().filter(|voter| self.balancer_timers.is_down(**voter)).count();
        let depends_on_full_disks = down_count * 2 >= status.voters.len();
        let mut unresponsive = Vec::new();
        for node in voters {
            let is_full_disk_allowed = depends_on_full_disks && status.voters.contains(node);
            let can_replicate = self.fetch_disk_report(*node).await.is_some_and(|mut disk| {
                disk.is_full &= !is_full_disk_allowed;
                disk.can_replicate(group.0)
            });
            if !can_replicate {
                unresponsive.push(*node);
            }
        }
        let lacks_quorum = unresponsive.len() * 2 >= voters.len();
        // A node that would be promoted comes first: a current voter may be the lost node that it replaces.
        let promoted = unresponsive.iter().find(|node| !status.voters.contains(node));
        promoted.or_else(|| unresponsive.first().filter(|_| lacks_quorum)).copied()
    }

    /// Returns a group's status. If its voters must change, the status is from a leader that a quorum has confirmed: after a
    /// recovery, a surviving leader of the old log still responds. The confirmation would wake an idle group.
    async fn read_group_status(
        &self,
        group: GroupId,
        desired: &[u64],
    ) -> Result<wire::RaftGroupStatus, ServeError> {
        let response = self.send_membership_request(group, None, MembershipRequest::Status).await?;
        let status: wire::RaftGroupStatus = peer_request::decode_message(response)?;
        if group == GroupId::DIRECTORY || sorted_ids(&status.voters) == sorted_ids(desired) {
            return Ok(status);
        }
        let deadline = Instant::now() + STEP_TIMEOUT;
        let leader = self.router.request_from_leader(group, &PeerRequest::ReadIndex, deadline).await?.leader;
        peer_request::decode_message(
            self.send_membership_request(group, Some(leader), MembershipRequest::Status).await?,
        )
    }

    pub(super) async fn send_membership_request(
        &self,
        group: GroupId,
        leader: Option<NodeId>,
        request: MembershipRequest,
    ) -> Result<Bytes, ServeError> {
        if group == GroupId::DIRECTORY {
            let directory = self.router.directory_group().ok_or(ServeError::NotLeader(None))?;
            return membership::serve_membership_request(&directory, request).await;
        }
        let (request, deadline) = (PeerRequest::Membership(request), Instant::now() + STEP_TIMEOUT);
        Ok(self.router.request_with_leader_hint(leader, group, &request, deadline).await?.bytes)
    }
}
