//! Finds out which nodes and groups are lost, and which surviving replica has the longest log of each group.
//!
//! A group is lost only if Raft's own rule for elections says that its survivors cannot elect a leader. A group that can,
//! but has not yet, makes the survey wait.

use super::report::RecoveryRequest;
use crate::NodeContext;
use crate::backup::history::{LogPoint, ReplicaCopy, Sources};
use crate::backup::peers::{NodeSurvey, Peers, ReplicaSurvey, log_position};
use crate::backup::{BackupError, rejection_error};
use crate::directory::{Directory, DirectoryBackup};
use fen_api::cluster_status::group_display_name;
use fen_base::clock::ProposalClock as _;
use fen_book::quantity::NANOSECONDS_PER_SECOND;
use fen_raft::GroupId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long the survey waits for elections and for nodes that are starting.
const SETTLING_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// A running group adds to the archive within this many intervals, plus two seconds.
const SILENT_AFTER_INTERVALS: u64 = 2;

/// What survives of a cluster.
pub(super) struct Survey {
    /// The nodes that respond.
    pub(super) nodes: BTreeMap<u64, NodeSurvey>,
    pub(super) lost_nodes: BTreeSet<u64>,
    pub(super) lost_groups: BTreeSet<u32>,
    /// The latest cluster directory.
    pub(super) directory: Arc<Directory>,
    /// If the cluster directory is lost: its whole state, and where its log ends.
    pub(super) rebuilt_directory: Option<(DirectoryBackup, LogPoint)>,
}

impl Survey {
    pub(super) async fn take(
        context: &NodeContext,
        sources: &Arc<Sources>,
        request: &RecoveryRequest,
    ) -> Result<Self, BackupError> {
        let deadline = Instant::now() + SETTLING_TIMEOUT;
        let mut survey = Self {
            nodes: BTreeMap::new(),
            lost_nodes: BTreeSet::new(),
            lost_groups: BTreeSet::new(),
            directory: context.shard_router.directory(),
            rebuilt_directory: None,
        };
        while let Err(obstacle) = survey.refresh(context, sources).await {
            if Instant::now() >= deadline {
                return Err(obstacle);
            }
            sleep(RETRY_INTERVAL).await;
        }
        survey.check_request(context.node_id.0, request)?;
        Ok(survey)
    }

    async fn refresh(&mut self, context: &NodeContext, sources: &Arc<Sources>) -> Result<(), BackupError> {
        let (router, asked) = (&context.shard_router, self.directory.clone());
        let peers = Peers { router, directory: &asked };
        self.nodes = peers.survey_all().await.map_err(rejection_error)?;
        if let Some((node, _)) =
            self.nodes.iter().find(|(id, node)| **id != router.node().0 && node.is_recovering)
        {
            return Err(rejection_error(format!(
                "node {node} is carrying out a recovery: wait until it has finished"
            )));
        }
        (self.lost_groups, self.rebuilt_directory) = (BTreeSet::new(), None);
        self.classify(0)?;
        if self.lost_groups.is_empty() {
            let latest = router.read_latest_directory(Instant::now() + RETRY_INTERVAL * 4).await;
            self.directory = latest.map_err(rejection_error)?;
        } else {
            let replica = self
                .fetch_log(peers, 0)
                .await?
                .ok_or_else(|| rejection_error("no node has joined a cluster"))?;
            let index_min = replica.purged.map_or(0, |purged| purged.index);
            let checkpoint =
                peers.read_directory_checkpoint(replica.node, index_min).await.map_err(rejection_error)?;
            let (checkpoint, sources) =
                (DirectoryBackup::read(&checkpoint).map_err(rejection_error)?, sources.clone());
            let rebuilt =
                context.recovery.run_blocking(move || sources.latest_directory(checkpoint, &replica)).await?;
            self.directory = Arc::new(rebuilt.0.directory().clone());
            self.rebuilt_directory = Some(rebuilt);
        }
        if self.directory.nodes.iter().any(|(node, entry)| asked.nodes.get(node) != Some(entry)) {
            return Err(rejection_error("the cluster's nodes keep changing: retry"));
        }
        let directory = self.directory.clone();
        self.nodes.retain(|node, _| directory.nodes.contains_key(node));
        self.lost_nodes =
            directory.nodes.keys().copied().filter(|node| !self.nodes.contains_key(node)).collect();
        directory.shards_after_recovery().try_for_each(|group| self.classify(group))
    }

    fn replicas(&self, group: u32) -> impl Iterator<Item = (u64, &ReplicaSurvey)> + Clone {
        self.nodes.iter().filter_map(move |(id, node)| Some((*id, node.replicas.get(&group)?)))
    }

    /// Adds a group to the lost ones if it is, or returns why that is not known yet.
    fn classify(&mut self, group: u32) -> Result<(), BackupError> {
        let (replicas, name) = (self.replicas(group), group_display_name(group));
        if replicas.clone().any(|(_, replica)| replica.is_serving) {
            return Ok(());
        }
        let can_be_elected = |(node, candidate): (u64, &ReplicaSurvey)| {
            let has_majority = |voters: &BTreeSet<u64>| {
                let grants = |(other, log): &(u64, &ReplicaSurvey)| {
                    voters.contains(other) && log.last <= candidate.last
                };
                replicas.clone().filter(grants).count() * 2 > voters.len()
            };
            candidate.voter_sets.iter().any(|voters| voters.contains(&node))
                && candidate.voter_sets.iter().all(has_majority)
        };
        if replicas.clone().any(can_be_elected) {
            return Err(rejection_error(format!(
                "{name} has a quorum of replicas but cannot commit: fen cluster status shows why"
            )));
        }
        let holders =
            self.directory.shard_entry(GroupId(group)).map_or(&[][..], |shard| &shard.replica_nodes);
        let has_lost_holder = holders.iter().any(|node| self.lost_nodes.contains(node));
        for (id, node) in &self.nodes {
            if node.unstarted_shards.get(&group).is_some_and(|has_failed| !(*has_failed && has_lost_holder)) {
                return Err(rejection_error(format!(
                    "{name} has not started on node {id}: fen cluster status shows why"
                )));
            }
        }
        drop(replicas);
        self.lost_groups.insert(group);
        Ok(())
    }

    fn check_request(&self, own: u64, request: &RecoveryRequest) -> Result<(), BackupError> {
        let directory = &self.directory;
        if let Some(node) = request.lost_nodes.iter().find(|node| self.nodes.contains_key(node)) {
            return Err(rejection_error(format!("node {node} responds, so it is not lost")));
        }
        if let Some(node) =
            request.lost_nodes.iter().find(|node| !directory.is_current_or_removed_node(**node))
        {
            return Err(rejection_error(format!("there is no node {node}")));
        }
        if self.lost_groups.is_empty() {
            return Ok(());
        }
        if directory.standby.is_some() || directory.site_fence.is_some() {
            return Err(rejection_error(
                "only a primary site can be recovered: create a standby again from a backup",
            ));
        }
        if !directory.is_upgraded() {
            return Err(rejection_error(
                "the cluster has not finished its upgrade: restore it with fen cluster restore",
            ));
        }
        if !directory.nodes.contains_key(&own) || directory.departing_nodes.contains(&own) {
            return Err(rejection_error(format!(
                "node {own} is leaving the cluster or has left it: stop it, and retry"
            )));
        }
        let unnamed = &(&self.lost_nodes - &request.lost_nodes) - &directory.departing_nodes;
        match unnamed.first().filter(|_| request.is_confirmed || !request.lost_nodes.is_empty()) {
            Some(node) => Err(rejection_error(format!(
                "node {node} does not respond, and may have a later replica: start it, or name it with --lost"
            ))),
            None => Ok(()),
        }
    }

    /// Returns the highest term and index of any surviving replica of a group.
    pub(super) fn highest_term_and_index(&self, group: u32) -> (u64, u64) {
        self.replicas(group).fold((0, 0), |(term, index), (_, replica)| {
            (term.max(replica.term), index.max(replica.last.map_or(0, |(_, index)| index)))
        })
    }

    /// Asks again which nodes have the replicas of a group that serves. Changes nothing while none of them does.
    pub(super) async fn locate_again(
        &mut self,
        context: &NodeContext,
        group: u32,
    ) -> Result<(), BackupError> {
        sleep(RETRY_INTERVAL).await;
        let peers = Peers { router: &context.shard_router, directory: &self.directory };
        let mut latest = peers.survey_all().await.map_err(rejection_error)?;
        latest.retain(|id, _| self.nodes.contains_key(id));
        if latest.values().filter_map(|node| node.replicas.get(&group)).any(|replica| replica.is_serving) {
            for (id, node) in &mut self.nodes {
                node.replicas.remove(&group);
                node.replicas
                    .extend(latest.get_mut(id).and_then(|latest| latest.replicas.remove_entry(&group)));
            }
        }
        Ok(())
    }

    /// Fetches the longest log of a lost group, or the committed log of one that serves.
    pub(super) async fn fetch_log(
        &self,
        peers: Peers<'_>,
        group: u32,
    ) -> Result<Option<ReplicaCopy>, BackupError> {
        let index = |position: Option<(u64, u64)>| position.map(|(_, index)| index);
        let (own, is_lost) = (peers.router.node().0, self.lost_groups.contains(&group));
        let Some(most_committed) =
            self.replicas(group).max_by_key(|(node, log)| (index(log.committed), *node == own))
        else {
            return Ok(None);
        };
        let longest =
            self.replicas(group).max_by_key(|(node, log)| (log.last, *node == own)).filter(|_| is_lost);
        let committed = most_committed.1.committed.map(log_position);
        for (node, log) in longest.into_iter().chain([most_committed]) {
            let Some(last) = index(if is_lost { log.last } else { log.committed }) else { continue };
            let entries = peers.read_log(node, group, last).await.map_err(rejection_error)?;
            // A log with a later term can still lack an entry that another replica knows to be committed.
            if node == most_committed.0
                || index(log.purged) >= index(most_committed.1.committed)
                || entries.iter().any(|entry| Some(entry.position) == committed)
            {
                let (purged, committed) =
                    (log.purged.map(log_position), committed.map(|committed| committed.index));
                return Ok(Some(ReplicaCopy { node, purged, committed, entries, checkpoint: None }));
            }
        }
        Ok(None)
    }

    /// Checks that no lost group still adds to the log archive, as it would on nodes that are only cut off from this one.
    pub(super) async fn wait_until_archive_is_silent(
        &self,
        context: &NodeContext,
        sources: &Arc<Sources>,
    ) -> Result<(), BackupError> {
        let Some(archive) = &context.recovery.config.archive else { return Ok(()) };
        let silence = (archive.interval_seconds * SILENT_AFTER_INTERVALS + 2) * NANOSECONDS_PER_SECOND;
        let (clocks, started) = (context.shard_router.clocks(), Instant::now());
        let started_log_time = clocks.log_time().latest().max(clocks.now());
        for &group in &self.lost_groups {
            loop {
                let sources = sources.clone();
                let end =
                    context.recovery.run_blocking(move || sources.archive_end(group)).await?.latest_log_time;
                if end > started_log_time + NANOSECONDS_PER_SECOND {
                    return Err(rejection_error(format!(
                        "{} still writes to the log archive, so its nodes are running: stop them, or reconnect them",
                        group_display_name(group)
                    )));
                }
                if Duration::from_nanos((end + silence).saturating_sub(started_log_time)) <= started.elapsed()
                {
                    break;
                }
                sleep(RETRY_INTERVAL).await;
            }
        }
        Ok(())
    }
}
