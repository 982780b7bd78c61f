//! Serves requests to the cluster directory when this node is its leader.

use super::ShardRouter;
use crate::directory::{
    DirectoryChange, DirectoryMachine, registry_batch_with_log_time, registry_batch_with_requester,
};
use crate::disk_reports::DiskReport;
use bytes::Bytes;
use fen_api::payment_files::{
    REGISTRY_ENTRIES_PER_PAGE_MAX, encode_payment_file_entry, encode_standing_instruction,
};
use fen_api::{ErrorCause, records, wire};
use fen_base::clock::ProposalClock;
use fen_base::error::ServeError;
use fen_base::peer_request::{MembershipRequest, PeerRequest, decode_response};
use fen_book::BusinessDate;
use fen_book::payment_files::{BatchEntry, BatchOperation, Batches, InstructionFilter};
use fen_net::NodeId;
use fen_raft::{EntryBatch, GroupError, GroupId, ReplicationGroup};
use fen_shard::caller::Caller;
use fen_shard::setting_order::{GROUP_SUBJECT, OrderingToken};
use fen_shard::snapshot::CHUNK_BYTES_MAX;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use prost::Message;
use std::time::Duration;

/// The reason why this node did not serve a request to the cluster directory.
#[derive(derive_more::From)]
pub(super) enum DirectoryRequestError {
    /// An error of the directory's Raft group. It may have the leader's address, which a [`ServeError`] lacks.
    Replication(GroupError),
    /// The request was rejected, before it reached the log or when it was applied.
    Rejected(ServeError),
}

impl From<DirectoryRequestError> for ServeError {
    fn from(error: DirectoryRequestError) -> Self {
        match error {
            DirectoryRequestError::Replication(error) => error.into(),
            DirectoryRequestError::Rejected(error) => error,
        }
    }
}

/// A field that a node appends to its [`wire::NodeVersionInfo`] in a response to a peer. Its tag is far from those of
/// that message, so each of the two decoders skips the other's fields.
#[derive(Clone, PartialEq, Message)]
pub(super) struct AdvertisedAddress {
    /// Empty if the node advertises none or is still starting.
    #[prost(string, tag = "1000")]
    pub(super) client_address: String,
}

impl ShardRouter {
    /// Serves a request to the cluster directory, if this node is its leader.
    pub(super) fn serve_directory_request(
        &self,
        request: PeerRequest,
    ) -> BoxFuture<'_, Result<Bytes, DirectoryRequestError>> {
        self.handle_directory_request(request).boxed()
    }

    fn node_release(&self) -> wire::NodeVersionInfo {
        let versions = self.supported_versions();
        wire::NodeVersionInfo {
            node: self.node.0,
            release: env!("CARGO_PKG_VERSION").to_owned(),
            behaviour: u32::from(versions.behaviour_version_max),
            protocol: u32::from(versions.protocol_version_max),
            fault: String::new(),
            clock: self.peer_clock_monitor.system_time(),
            folder: self.peer_connections.handshake_context().identity().data_dir_id,
            start: self.peer_connections.handshake_context().identity().start_id,
        }
    }

    /// Returns the condition of this node's disk and replicas.
    pub(crate) fn disk_report(&self) -> DiskReport {
        let directory = self.directory_group();
        let pending_write = directory.as_ref().map_or(Duration::ZERO, |group| group.pending_log_write_time());
        let since_transfer = directory.as_ref().and_then(|group| group.time_since_slow_disk_transfer());
        let mut report = DiskReport {
            is_full: directory.as_ref().is_some_and(|group| group.is_disk_full()),
            usage: self.recent_activity.node_context().and_then(|context| context.measured_disk_usage()),
            failed_groups: self.failed_commands.blocked_shards(),
            ..DiskReport::new(pending_write, since_transfer)
        };
        // A running replica that is waiting for old history still votes, and a new replica would need the same history.
        report.failed_groups.retain(|group| self.proposer(GroupId(*group)).is_none());
        if directory.is_some_and(|group| group.status().stop_reason.is_some()) {
            report.failed_groups.push(GroupId::DIRECTORY.0);
        }
        for proposer in self.proposers() {
            let group = proposer.group();
            if group.status().stop_reason.is_some() {
                report.failed_groups.push(group.id().0);
                if !group.has_failed() {
                    report.halted_groups.push(group.id().0);
                }
            }
        }
        report.failed_groups.sort_unstable();
        report
    }

    fn encode_probe_response(&self) -> Bytes {
        let addresses =
            self.recent_activity.node_context().and_then(|context| context.advertised_addresses.clone());
        let address = AdvertisedAddress { client_address: addresses.unwrap_or_default().client_address };
        let parts = [
            self.node_release().encode_to_vec(),
            address.encode_to_vec(),
            self.disk_report().encode_to_vec(),
        ];
        Bytes::from(parts.concat())
    }

    /// Proposes a change, unless it was forwarded and a later one has overtaken it; see `shard/setting_order.rs`. The entry is
    /// built after the wait for its turn, so that its timestamps and checks are current.
    async fn propose_in_setting_order(
        &self,
        group: &ReplicationGroup<DirectoryMachine>,
        subject: u128,
        build_entry: impl FnOnce() -> Result<EntryBatch, ServeError> + Send,
    ) -> Result<Bytes, DirectoryRequestError> {
        let (token, term) = (OrderingToken::current(GroupId::DIRECTORY), group.leader_term());
        let start_proposal = move || build_entry().map(|entry_batch| group.start_proposal(entry_batch, term));
        let admitted =
            self.directory_setting_order.admit_in_turn(token, term, &[subject], start_proposal).await;
        let Some(proposal) = admitted.transpose()? else {
            // The sender retries on either error, and returns the last one to its client.
            let error = match term {
                Some(_) => ServeError::concurrent_change(
                    "other changes of the cluster directory overtook this one: retry it, or send it to the directory's leader",
                ),
                None => ServeError::NotLeader(group.status().leader),
            };
            return Err(error.into());
        };
        Ok(decode_response(proposal.await?.0)?)
    }

    fn check_registry_is_writable(&self) -> Result<(), ServeError> {
        self.read_only_reason()
            .map_or(Ok(()), |reason| Err(ServeError::invalid(ErrorCause::ReadOnlySite, reason)))
    }

    /// Builds the log entry of a payment file command, unless the site has become read-only.
    fn build_registry_entry(&self, command: &[u8]) -> Result<EntryBatch, ServeError> {
        self.check_registry_is_writable()?;
        let (now, log_time) = (self.peer_clock_monitor.now(), self.peer_clock_monitor.next_log_time());
        Ok(match Caller::current().and_then(|caller| caller.logged_identity()) {
            Some(caller) => registry_batch_with_requester(log_time, now, caller.name(), command),
            None => registry_batch_with_log_time(log_time, now, command),
        })
    }

    async fn handle_directory_request(&self, request: PeerRequest) -> Result<Bytes, DirectoryRequestError> {
        let group = self.directory_group().ok_or(GroupError::NotLeader { leader: None })?;
        match request {
            // Keep changes that this release cannot decode out of the log, where they would stop every node.
            PeerRequest::ChangeClusterDirectory(change) => {
                let decoded = DirectoryChange::decode(&change).map_err(ServeError::invalid_input)?;
                let build_entry = move || {
                    let body =
                        decoded.encode_with_leader_time(self.peer_clock_monitor.now()).unwrap_or(change);
                    // A directory change has no timestamp of its own, so the field holds the entry's log time.
                    Ok(EntryBatch { timestamp: self.peer_clock_monitor.next_log_time(), body })
                };
                self.propose_in_setting_order(&group, GROUP_SUBJECT, build_entry).await
            }
            PeerRequest::PaymentFileCommand(command) => {
                self.check_registry_is_writable()?;
                let file_key = BatchOperation::decode(&command).map_err(ServeError::invalid_input)?.key();
                self.propose_in_setting_order(&group, file_key, move || self.build_registry_entry(&command))
                    .await
            }
            PeerRequest::ListPaymentFiles(query) => {
                let listed = group
                    .read(move |machine| query_batch_files(machine.payment_file_registry(), &query))
                    .await?;
                Ok(Bytes::from(listed.encode_to_vec()))
            }
            PeerRequest::ListStandingInstructions(query) => {
                let listed = group
                    .read(move |machine| query_standing_instructions(machine.payment_file_registry(), &query))
                    .await?;
                Ok(Bytes::from(listed.encode_to_vec()))
            }
            PeerRequest::BackupSnapshotStep(snapshot_request) => {
                let snapshot = group.read(|machine| machine.encode_for_backup()).await?;
                let offset =
                    usize::try_from(snapshot_request.offset).unwrap_or(usize::MAX).min(snapshot.len());
                let content = snapshot[offset..snapshot.len().min(offset + CHUNK_BYTES_MAX)].to_vec();
                let chunk = wire::BackupChunk { content, size: snapshot.len() as u64 };
                Ok(Bytes::from(chunk.encode_to_vec()))
            }
            PeerRequest::GetSupportedVersions => Ok(self.encode_probe_response()),
            PeerRequest::GetNodeReport => {
                let reply = self.recent_activity.build_node_report().await;
                let reply = reply
                    .ok_or_else(|| ServeError::invalid(ErrorCause::NotReady, "the node is still starting"))?;
                Ok(Bytes::from(reply.encode_to_vec()))
            }
            PeerRequest::GetReconcilerPlan => {
                // Only the leader has a plan. The read index confirms leadership or identifies the leader.
                group.read_index().await?;
                let directory = self.directory();
                let steps = self.reconciler_plan.lock().pending_reconciler_steps(&directory);
                Ok(Bytes::from(wire::PendingClusterChanges { steps }.encode_to_vec()))
            }
            PeerRequest::RebalancePlan => {
                group.read_index().await?;
                let directory = self.directory();
                let view = self.reconciler_plan.lock().current_balancer_view(&directory);
                // The caller retries until the reconciler has seen the latest change.
                let view = view.ok_or(GroupError::NotLeader { leader: None })?;
                Ok(Bytes::from(view.into_rebalance_plan(directory.balancer.is_automatic).encode_to_vec()))
            }
            PeerRequest::Membership(MembershipRequest::TransferLeadership(to)) => {
                group.read_index().await?;
                let to = to.ids.first().copied().map(NodeId);
                let to = to.filter(|to| group.status().voters.contains(to)).ok_or_else(|| {
                    ServeError::conflict(
                        "the leadership transfer target is not a voter of the cluster directory",
                    )
                })?;
                group.transfer_leadership(to).await?;
                Ok(Bytes::new())
            }
            // Only the leader serves the payment file registry, so the sender need not wait for its entries.
            PeerRequest::ReadIndex => {
                Ok(Bytes::copy_from_slice(&group.urgent_read_index().await?.to_le_bytes()))
            }
            PeerRequest::SubmitCommand(_)
            | PeerRequest::ApplyPrimarySiteEntries(_)
            | PeerRequest::OnBehalfOf(..)
            | PeerRequest::SubmitCrossShardBatch(..)
            | PeerRequest::Console(_)
            | PeerRequest::CustomerRecords(_)
            | PeerRequest::NodeFiles(_)
            | PeerRequest::Recovery(_)
            | PeerRequest::HostsShard
            | PeerRequest::Read(_)
            | PeerRequest::StaleRead(_)
            | PeerRequest::FollowerRead(_)
            | PeerRequest::Membership(
                MembershipRequest::Status
                | MembershipRequest::AddLearner(_)
                | MembershipRequest::SetVoters(_)
                | MembershipRequest::RemoveLearners(_),
            ) => Err(ServeError::invalid_input("the directory is not a shard").into()),
        }
    }
}

/// Lists the registry's files that match a query.
fn query_batch_files(batches: &Batches, query: &wire::PaymentFileQuery) -> wire::PaymentFileList {
    let is_match =
        |entry: &&BatchEntry| query.message_id.is_empty() || query.message_id == entry.file.message_id;
    let limit = usize::try_from(query.limit.min(REGISTRY_ENTRIES_PER_PAGE_MAX)).unwrap_or(0);
    let found = batches.after(records::u128_from_wire(query.after)).filter(is_match).take(limit);
    wire::PaymentFileList { entries: found.map(encode_payment_file_entry).collect(), business_date: None }
}

/// Lists the standing instructions that match a query.
fn query_standing_instructions(
    batches: &Batches,
    query: &wire::StandingInstructionQuery,
) -> wire::StandingInstructionList {
    let instructions = batches.standing_instructions();
    let of_payer =
        query.debit_account_id.map(|id| InstructionFilter::OfPayer(fen_book::AccountId::new(id.into())));
    let selection =
        if query.of_day { InstructionFilter::OfDay } else { of_payer.unwrap_or(InstructionFilter::All) };
    let limit = usize::try_from(query.limit.min(REGISTRY_ENTRIES_PER_PAGE_MAX)).unwrap_or(0);
    let next_on = if query.after.is_empty() { instructions.next_due_date() } else { None };
    wire::StandingInstructionList {
        instructions: instructions
            .after(&query.after, selection)
            .take(limit)
            .map(encode_standing_instruction)
            .collect(),
        begun: instructions.last_started_day().get(),
        next_on: next_on.map(BusinessDate::get),
    }
}
