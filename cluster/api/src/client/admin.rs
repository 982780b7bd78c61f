//! Client calls for operators: the cluster's status, changes to its nodes and shards, backups, verification and
//! archiving.

use super::retry::SLOW_CALL_ATTEMPT_TIMEOUT;
use super::{Client, call};
use crate::error::ClientError;
use crate::findings::{self, Finding, FindingCode};
use crate::services::new_cluster_client;
use crate::wire;
use fen_book::BusinessDate;
use futures_util::future::join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Timeout for verifying the cluster's ledgers. Replicas read their entire history, which takes a few minutes for a few
/// hundred million transfers, regardless of retries.
const VERIFY_TIMEOUT: Duration = Duration::from_hours(2);
/// Size limit of the response that begins a backup. That single message holds the cluster directory (the cluster's
/// metadata), including the registry of payment files.
const BEGIN_BACKUP_REPLY_BYTES_MAX: usize = 1 << 30;

impl Client {
    /// Returns the cluster status as seen by the first member that responds. The reply lists no nodes if none of the
    /// nodes that respond belongs to a cluster.
    pub async fn status(&self) -> Result<wire::StatusReply, ClientError> {
        let mut untried = self.with_node_pool(|nodes| nodes.addresses().len());
        loop {
            let reply =
                call!(self.call_with_retry, new_cluster_client.status(wire::StatusRequest {})).await?;
            if !reply.nodes.is_empty() || untried <= 1 {
                return Ok(reply);
            }
            untried -= 1;
            let (index, _) = self.preferred_node();
            self.with_node_pool(|nodes| nodes.mark_failed_and_prefer_next(index));
        }
    }

    /// Returns whether each Raft group can currently commit, as seen by the first node that responds.
    pub async fn health(&self) -> Result<wire::HealthReply, ClientError> {
        call!(self.call_with_retry, new_cluster_client.health(wire::HealthRequest {})).await
    }

    /// Like [`Self::health`], and also returns the problems listed in the reply's `refusals` and `refused` fields, each
    /// with its stable code.
    pub async fn health_with_findings(&self) -> Result<(wire::HealthReply, Vec<Finding>), ClientError> {
        let call = |channel| async move {
            new_cluster_client(channel)
                .health(wire::HealthRequest {})
                .await
                .map(findings::pair_reply_with_finding_codes)
        };
        let (reply, items): (wire::HealthReply, String) = self.call_with_retry(call).await?;
        let findings = findings::findings_from_health_reply(&reply, &items);
        Ok((reply, findings))
    }

    /// Takes a point-in-time snapshot of all shards, which stays readable for a limited time.
    pub async fn begin_backup(&self) -> Result<wire::BackupReply, ClientError> {
        let call = |channel| async move {
            let mut cluster =
                new_cluster_client(channel).max_decoding_message_size(BEGIN_BACKUP_REPLY_BYTES_MAX);
            cluster.begin_backup(wire::BackupRequest {}).await
        };
        self.call_with_long_timeout(call).await
    }

    /// Reads a chunk of a shard's backup snapshot. The call is rejected if the snapshot has expired; in that case begin
    /// the backup again. The chunks already read remain valid.
    pub async fn read_backup(
        &self,
        request: &wire::BackupChunkRequest,
    ) -> Result<wire::BackupChunk, ClientError> {
        call!(self.call_with_retry, new_cluster_client.read_backup(*request)).await
    }

    /// Reports a completed backup to the first node that responds, which from then on checks that it can be restored.
    pub async fn report_backup(&self, message: wire::BackupCompletedRequest) -> Result<(), ClientError> {
        call!(self.call_with_retry, new_cluster_client.note_backup(message)).await.map(drop)
    }

    /// Sends a JSON request of `fen cluster recover`, and returns its state.
    pub async fn recover_cluster(&self, json: String) -> Result<String, ClientError> {
        let json = &json;
        let call = |channel| async move {
            // The report lists every transfer that is repeated.
            let mut cluster = new_cluster_client(channel).max_decoding_message_size(usize::MAX);
            cluster.recover(wire::RecoverRequest { json: json.clone() }).await
        };
        Ok(self.call_with_retry(call).await?.json)
    }

    /// Initialises the cluster.
    pub async fn init(&self, nodes: Vec<wire::Node>, shards: u32) -> Result<(), ClientError> {
        let message = wire::InitClusterRequest { nodes, shards, ..wire::InitClusterRequest::default() };
        call!(self.call_with_retry, new_cluster_client.init(message)).await.map(drop)
    }

    /// Like [`Self::init`], with a choice of the number of replicas and of the first administrator.
    pub async fn init_with(
        &self,
        message: wire::InitClusterRequest,
    ) -> Result<wire::InitClusterReply, ClientError> {
        call!(self.call_with_retry, new_cluster_client.init(message)).await
    }

    /// Transfers the leadership of a Raft group to the node `to`.
    pub async fn transfer_leader(&self, group: u32, to: u64) -> Result<(), ClientError> {
        let message = wire::TransferLeadershipRequest { group, to };
        call!(self.call_with_retry, new_cluster_client.transfer_leader(message)).await.map(drop)
    }

    /// Adds a node to the cluster.
    pub async fn add_node(&self, node: wire::Node) -> Result<(), ClientError> {
        call!(self.call_with_retry, new_cluster_client.add_node(node)).await.map(drop)
    }

    /// Replaces a lost node with a new one.
    pub async fn replace_node(&self, lost: u64, node: wire::Node) -> Result<(), ClientError> {
        let message = wire::ReplaceNodeRequest { lost, node: Some(node) };
        call!(self.call_with_retry, new_cluster_client.replace_node(message)).await.map(drop)
    }

    /// Moves a running node's replicas to other nodes and permanently removes the node from the cluster.
    pub async fn remove_node(&self, node: u64) -> Result<(), ClientError> {
        let message = wire::RemoveNodeRequest { node };
        call!(self.call_with_retry, new_cluster_client.remove_node(message)).await.map(drop)
    }

    /// Changes a node's addresses.
    pub async fn change_node_addresses(&self, node: wire::Node) -> Result<(), ClientError> {
        call!(self.call_with_retry, new_cluster_client.move_node(node)).await.map(drop)
    }

    /// Moves a Raft group's replica from the node `from` to the node `to`.
    pub async fn move_replica(&self, group: u32, from: u64, to: u64) -> Result<(), ClientError> {
        let message = wire::MoveReplicaRequest { group, from, to };
        call!(self.call_with_retry, new_cluster_client.move_replica(message)).await.map(drop)
    }

    /// Adds a shard on `nodes`; `group` is the next shard number. The new shard takes over half of the customers of the
    /// shard `from` or, if `from` is 0, of the largest shard that has a quorum.
    pub async fn add_shard(&self, group: u32, nodes: Vec<u64>, from: u32) -> Result<(), ClientError> {
        let message = wire::AddShardRequest { group, nodes, from };
        call!(self.call_with_retry, new_cluster_client.add_shard(message)).await.map(drop)
    }

    /// Cancels the shard split that is creating `shard`. The call is rejected once the split has taken effect.
    pub async fn cancel_split(&self, shard: u32) -> Result<(), ClientError> {
        let message = wire::CancelShardSplitRequest { shard };
        call!(self.call_with_retry, new_cluster_client.cancel_split(message)).await.map(drop)
    }

    /// Returns the placement of replicas and leaders, and the moves that would balance it.
    pub async fn rebalance_plan(&self) -> Result<wire::RebalancePlan, ClientError> {
        call!(self.call_with_retry, new_cluster_client.get_rebalance_plan(wire::RebalancePlanRequest {}))
            .await
    }

    /// Runs, pauses or resumes the balancing of replicas and leaders across nodes. [`Client::pending_cluster_changes`]
    /// reports the progress of a run.
    pub async fn rebalance(&self, action: wire::RebalanceAction) -> Result<(), ClientError> {
        let message = wire::RebalanceRequest { action: action.into() };
        call!(self.call_with_retry, new_cluster_client.rebalance(message)).await.map(drop)
    }

    /// Returns the steps that remain until the cluster reaches its desired configuration; empty if there are none.
    pub async fn pending_cluster_changes(&self) -> Result<Vec<String>, ClientError> {
        Ok(call!(self.call_with_retry, new_cluster_client.get_plan(wire::PendingClusterChangesRequest {}))
            .await?
            .steps)
    }

    /// Returns each node's release, and the behaviour and protocol versions that it supports.
    pub async fn node_versions(&self) -> Result<Vec<wire::NodeVersionInfo>, ClientError> {
        Ok(call!(self.call_with_retry, new_cluster_client.releases(wire::NodeVersionsRequest {}))
            .await?
            .nodes)
    }

    /// Raises the cluster's behaviour version (the version of the rules that it applies) to `behaviour` or, if `None`,
    /// to the newest that its nodes support.
    pub async fn upgrade(&self, behaviour: Option<u16>) -> Result<(), ClientError> {
        let message = wire::UpgradeRequest { behaviour: behaviour.map_or(0, u32::from) };
        call!(self.call_with_retry, new_cluster_client.upgrade(message)).await.map(drop)
    }

    /// Makes every replica of every shard recalculate its totals and check every loan. Loans are checked in chunks, and
    /// `on_progress` receives the number of loans in each chunk.
    pub async fn verify(
        &self,
        on_progress: &(dyn Fn(u64) + Sync),
    ) -> Result<wire::VerifyLedgerReply, ClientError> {
        Ok(self.verify_with_findings(on_progress).await?.0)
    }

    /// Like [`Self::verify`], and also returns one note for each loan that needs review, and every discrepancy with its code.
    pub async fn verify_with_findings(
        &self,
        on_progress: &(dyn Fn(u64) + Sync),
    ) -> Result<(wire::VerifyLedgerReply, Vec<String>, Vec<Finding>), ClientError> {
        let call = |channel| async move {
            new_cluster_client(channel)
                .verify(wire::VerifyLedgerRequest {})
                .await
                .map(findings::pair_reply_with_finding_codes)
        };
        let (mut reply, items): (wire::VerifyLedgerReply, String) =
            self.call_with_timeouts(VERIFY_TIMEOUT, SLOW_CALL_ATTEMPT_TIMEOUT, call).await?;
        let loan_checks = reply.members.iter().map(|replica| self.verify_loans(replica, on_progress));
        let found = join_all(loan_checks).await;
        let (mut shard_notes, mut incomplete) = (BTreeMap::new(), Vec::new());
        for (replica, found) in reply.members.iter_mut().zip(found) {
            match found {
                Ok(found) => {
                    replica.faults.extend(found.faults);
                    // The replicas of a shard have the same loans.
                    shard_notes.insert(replica.group, found.notes);
                }
                Err(error) => {
                    let message = format!("not all of its loans were checked: {error}");
                    let finding = Finding::new(FindingCode::ComparisonIncomplete, message);
                    incomplete.push(finding.on_node(replica.node).in_shard(replica.group));
                }
            }
        }
        let mut findings = findings::findings_from_verify_reply(&reply, &items);
        for replica in &mut reply.members {
            let location = (Some(replica.node), Some(replica.group));
            let own = incomplete.iter().filter(|finding| (finding.node, finding.shard) == location);
            replica.faults.extend(own.map(|finding| finding.message.clone()));
        }
        findings.extend(incomplete);
        let mut notes: Vec<String> = shard_notes.into_values().flatten().collect();
        let shards: BTreeSet<u32> = reply.members.iter().map(|replica| replica.group).collect();
        // After another finding, a shard may be down, and the check would wait for it.
        if shards.len() > 1 && findings.is_empty() {
            for (errors, shard_notes) in
                join_all(shards.into_iter().map(|shard| self.verify_references(shard))).await
            {
                reply.faults.extend(errors.iter().map(|finding| finding.message.clone()));
                findings.extend(errors);
                notes.extend(shard_notes);
            }
        }
        Ok((reply, notes, findings))
    }

    /// Checks a shard's references to other shards, one page per call. Returns the findings and the notes.
    async fn verify_references(&self, shard: u32) -> (Vec<Finding>, Vec<String>) {
        let finding = |code, message| Finding::new(code, message).in_shard(shard);
        let (mut findings, mut notes) = (Vec::new(), Vec::new());
        for page in 0.. {
            let message = wire::VerifyReferencesRequest { shard, page };
            let reply = call!(self.call_with_retry, new_cluster_client.verify_references(message)).await;
            let reply = reply.unwrap_or_else(|error| {
                let message =
                    format!("shard {shard}: not all references to other shards were checked: {error}");
                findings.push(finding(FindingCode::ComparisonIncomplete, message));
                wire::VerifyReferencesReply::default()
            });
            findings
                .extend(reply.errors.into_iter().map(|error| finding(FindingCode::ReferenceBroken, error)));
            notes.extend(reply.notes);
            if !reply.has_more {
                break;
            }
        }
        (findings, notes)
    }

    /// Checks all loans of a replica, one chunk per call.
    async fn verify_loans(
        &self,
        replica: &wire::ReplicaVerification,
        on_progress: &(dyn Fn(u64) + Sync),
    ) -> Result<wire::VerifyLoansReply, ClientError> {
        let (mut found, mut first) = (wire::VerifyLoansReply::default(), 0);
        while u64::from(first) < replica.loans {
            let message = wire::VerifyLoansRequest { group: replica.group, node: replica.node, first };
            let reply = call!(self.call_with_retry, new_cluster_client.verify_loans(message)).await?;
            if reply.next <= first {
                return Err(ClientError::invalid_request(
                    "the replica has fewer loans than it first reported",
                ));
            }
            on_progress(u64::from(reply.next - first));
            found.faults.extend(reply.faults);
            found.notes.extend(reply.notes);
            first = reply.next;
        }
        Ok(found)
    }

    /// Makes every replica of every shard move old journal segments (history files) to its archive. Use a long timeout.
    pub async fn archive(
        &self,
        before: BusinessDate,
    ) -> Result<Vec<wire::ReplicaArchiveResult>, ClientError> {
        let message = wire::ArchiveJournalRequest { before: before.get() };
        Ok(call!(self.call_with_long_timeout, new_cluster_client.archive(message)).await?.members)
    }
}
