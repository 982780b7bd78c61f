//! Takes a consistent snapshot of all shards; `shard/snapshot.rs` explains why it is consistent. Before it is
//! returned, the shards' parts are cross-checked (`cut.rs`), and an inconsistent snapshot is retaken.

use super::placement::shard_ids;
use super::{CallContext, Gateway, malformed_response};
use fen_api::ErrorCause;
use fen_api::wire::{self, BackupSnapshotStep, backup_piece_request::ChunkSelector};
use fen_base::error::ServeError;
use fen_base::peer_request::{self, PeerRequest, ShardQuery};
use fen_net::NodeId;
use fen_node::backup::PersonalDataRequest;
use fen_node::directory::DirectoryBackup;
use fen_node::router::RoutedResponse;
use fen_raft::GroupId;
use fen_shard::snapshot::balance::{
    ClearingImbalances, ConsistentCutsByShard, describe_imbalances, find_imbalances,
};
use futures_util::future::join_all;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::time::Instant;

/// The maximum number of attempts while leaders or the cluster directory change.
const BACKUP_ATTEMPTS_MAX: u32 = 10;
/// The timeout of one attempt, from pause to resume. Slightly shorter than the time after which a leader
/// resumes on its own.
const BACKUP_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(4);
/// The delay between attempts.
const BACKUP_RETRY_DELAY: Duration = Duration::from_millis(200);

/// Ends the pause of one snapshot on all shards, even if the call is cancelled. Otherwise cross-shard steps would stay
/// paused until each leader's own timeout.
#[must_use]
pub(super) struct ResumeGuard<'a> {
    gateway: &'a Gateway,
    snapshot_id: u64,
    is_resumed: bool,
}

impl ResumeGuard<'_> {
    /// Resumes all shards. Fails unless each of them stayed paused under one leader.
    pub(super) async fn resume(mut self) -> Result<(), ServeError> {
        let result = self.gateway.resume_shards(self.snapshot_id).await;
        self.is_resumed = true;
        result
    }
}

impl Drop for ResumeGuard<'_> {
    fn drop(&mut self) {
        // There may be no runtime while the node stops.
        if !self.is_resumed && Handle::try_current().is_ok() {
            let (gateway, snapshot_id) = (self.gateway.clone(), self.snapshot_id);
            tokio::spawn(async move { drop(gateway.resume_shards(snapshot_id).await) });
        }
    }
}

impl Gateway {
    /// Takes a snapshot that can then be read in chunks.
    pub(super) async fn begin_backup(&self, call: &CallContext) -> Result<wire::BackupReply, ServeError> {
        let directory = self.directory();
        if !directory.is_initialised() {
            return Err(ServeError::not_bootstrapped());
        }
        if directory.standby.is_some() {
            let reason = "this site is a standby: take backups on the primary site";
            return Err(ServeError::invalid(ErrorCause::ReadOnlySite, reason));
        }
        // Fail fast if this node is rejected by its peers.
        self.latest_directory(call).await?;
        let (mut attempts, mut previous_imbalance) = (0, None);
        loop {
            attempts += 1;
            match self.take_checked_snapshot(&mut previous_imbalance, call).await {
                Ok(reply) => return Ok(reply),
                Err(error) if attempts >= BACKUP_ATTEMPTS_MAX || Instant::now() >= call.deadline => {
                    return Err(error);
                }
                Err(error) => tracing::info!(fault = %error, "retrying the backup snapshot"),
            }
            // Let the cross-shard steps that had to wait run first.
            tokio::time::sleep(BACKUP_RETRY_DELAY).await;
        }
    }

    /// Reads a chunk of one shard's snapshot from the replica that holds it.
    pub(super) async fn read_backup_chunk(
        &self,
        request: wire::BackupChunkRequest,
        call: &CallContext,
    ) -> Result<wire::BackupChunk, ServeError> {
        if let Some(ChunkSelector::PersonalData(request)) = &request.what {
            let content = self.read_personal_data(request, call.deadline).await?;
            return Ok(wire::BackupChunk { size: content.len() as u64, content });
        }
        let (node, group) = (NodeId(request.node), GroupId(request.group));
        let query = ShardQuery::BackupPiece(request);
        let response = match self.router().query_replica(node, group, &query, call.deadline).await {
            Err(ServeError::InvalidRequest(reason)) => {
                let message = format!("shard {} on {node}: {reason}", group.0);
                return Err(ServeError::InvalidRequest(reason.with_message(message)));
            }
            response => response?,
        };
        peer_request::decode_message(response)
    }

    async fn read_personal_data(&self, request: &str, deadline: Instant) -> Result<Vec<u8>, ServeError> {
        match serde_json::from_str(request)
            .map_err(|_| ServeError::invalid_field("personal_data", "malformed request"))?
        {
            PersonalDataRequest::Keys(cursor) => {
                serde_json::to_vec(&self.node_context.export_keys(cursor, deadline).await?)
                    .map_err(ServeError::internal)
            }
            PersonalDataRequest::Files(node, request) => {
                Ok(self.node_context.request_node_files(node, &request).await?.into())
            }
        }
    }

    /// Takes a snapshot and checks that its shards reconcile. If it has exactly the same imbalance as the
    /// previous attempt, the ledger itself is unbalanced: the snapshot is then the best available, and is
    /// returned with its findings.
    async fn take_checked_snapshot(
        &self,
        previous_imbalance: &mut Option<ClearingImbalances>,
        call: &CallContext,
    ) -> Result<wire::BackupReply, ServeError> {
        let (reply, mut cuts) = self.take_snapshot(call.deadline).await?;
        let parts = cuts.iter_mut().map(|(group, cut)| (*group, cut)).collect();
        let applied_steps = self.fetch_unacknowledged_steps(parts, call).await?;
        let imbalance = find_imbalances(&cuts, &applied_steps);
        #[cfg(feature = "mutations")]
        if fen_raft::mutations::is_injected(fen_raft::mutations::InjectableBug::InconsistentBackup) {
            return Ok(reply);
        }
        let findings = describe_imbalances(&imbalance);
        if !findings.is_empty() && previous_imbalance.as_ref() != Some(&imbalance) {
            *previous_imbalance = Some(imbalance);
            return Err(ServeError::internal(format!(
                "cross-shard balances do not reconcile: {}",
                findings.join("; ")
            )));
        }
        Ok(wire::BackupReply { is_checked: true, faults: findings, ..reply })
    }

    async fn take_snapshot(
        &self,
        deadline: Instant,
    ) -> Result<(wire::BackupReply, ConsistentCutsByShard), ServeError> {
        let cached_directory = self.directory();
        if !cached_directory.is_initialised() {
            return Err(ServeError::not_bootstrapped());
        }
        let shards = shard_ids(&cached_directory);
        let snapshot = fen_node::identity::random_id();
        let run_step = |step, deadline| self.run_snapshot_step_on_shards(snapshot, step, deadline);
        run_step(BackupSnapshotStep::Prepare, deadline).await?;
        let attempt_deadline = deadline.min(Instant::now() + BACKUP_ATTEMPT_TIMEOUT);
        let pause = self.resume_guard(snapshot);
        let taken = async {
            run_step(BackupSnapshotStep::StandStill, attempt_deadline).await?;
            let before = self.read_leader_directory(attempt_deadline).await?;
            run_step(BackupSnapshotStep::Take, attempt_deadline).await?;
            if self.read_leader_directory(attempt_deadline).await? != before {
                return Err(ServeError::concurrent_change(
                    "the cluster directory or the state of a payment file in it keeps changing: retry",
                ));
            }
            Ok(before)
        };
        let taken = taken.await;
        // Resume the shards regardless of the outcome.
        let resumed = pause.resume().await;
        let (directory, ()) = (taken?, resumed?);
        let stored = DirectoryBackup::read(&directory).map_err(|_| malformed_response())?;
        if !stored.directory().shards.iter().map(|shard| GroupId(shard.group)).eq(shards.iter().copied()) {
            return Err(ServeError::concurrent_change("a shard was added during the snapshot: retry"));
        }
        if let Some(shard_split) = stored.directory().active_split() {
            let shard = shard_split.new_shard.group;
            return Err(ServeError::not_ready(format!(
                "shard {shard} is being created: retry when it is ready"
            )));
        }
        let (mut parts, mut cuts) = (Vec::new(), ConsistentCutsByShard::new());
        for (group, finished) in shards.iter().zip(run_step(BackupSnapshotStep::Finish, deadline).await?) {
            parts.push(wire::BackupShardLocation { group: group.0, node: finished.leader.0 });
            cuts.push((*group, peer_request::decode_message(finished.bytes)?));
        }
        let cluster_id = self.node_context.cluster_id().to_owned();
        let reply =
            wire::BackupReply { cluster_id, picture: snapshot, directory, parts, ..Default::default() };
        Ok((reply, cuts))
    }

    /// Returns the guard for a pause. Create it before any shard is paused.
    pub(super) fn resume_guard(&self, snapshot_id: u64) -> ResumeGuard<'_> {
        ResumeGuard { gateway: self, snapshot_id, is_resumed: false }
    }

    async fn resume_shards(&self, snapshot_id: u64) -> Result<(), ServeError> {
        let deadline = Instant::now() + BACKUP_ATTEMPT_TIMEOUT;
        self.run_snapshot_step_on_shards(snapshot_id, BackupSnapshotStep::GoOn, deadline).await.map(drop)
    }

    /// Runs one snapshot step on all shard leaders concurrently.
    pub(super) async fn run_snapshot_step_on_shards(
        &self,
        snapshot: u64,
        step: BackupSnapshotStep,
        deadline: Instant,
    ) -> Result<Vec<RoutedResponse>, ServeError> {
        let query = PeerRequest::BackupSnapshotStep(wire::BackupSnapshotRequest {
            picture: snapshot,
            r#move: step.into(),
            offset: 0,
        });
        let directory = self.directory();
        let shards = directory.shards.iter().map(|shard| GroupId(shard.group));
        // Every shard gets the request even if another fails, so that none stays paused.
        let requests = shards.map(|shard| self.router().request_from_leader(shard, &query, deadline));
        join_all(requests).await.into_iter().collect()
    }

    /// Reads the cluster directory from its leader.
    async fn read_leader_directory(&self, deadline: Instant) -> Result<Vec<u8>, ServeError> {
        let mut directory = Vec::new();
        loop {
            let request =
                wire::BackupSnapshotRequest { offset: directory.len() as u64, ..Default::default() };
            let chunk: wire::BackupChunk =
                self.read_from_directory(PeerRequest::BackupSnapshotStep(request), deadline).await?;
            directory.extend_from_slice(&chunk.content);
            if chunk.content.is_empty() || directory.len() as u64 >= chunk.size {
                return Ok(directory);
            }
        }
    }
}
