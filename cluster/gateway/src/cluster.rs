//! The `Cluster` gRPC service: cluster status and administration.

use super::grpc_service::{RpcReply, accept};
use super::{CALL_TIMEOUT_MAX, CallContext, Gateway, current_principal, to_grpc_status};
use fen_access::Operation;
use fen_access::Principal;
use fen_access::principal::PrincipalKind;
use fen_api::cluster_status::group_display_name;
use fen_api::findings::response_with_findings;
use fen_api::node_reports::EventKind;
use fen_api::wire::cluster_server::Cluster;
use fen_api::{ErrorCause, wire};
use fen_base::config::Config;
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_net::NodeId;
use fen_node::backup::recovery::{RecoveryRequest, RecoveryState};
use fen_node::directory::command_content::CommandContent;
use fen_node::directory::{BalancerChange, DirectoryChange, NodeEntry, SplitChange};
use fen_node::member_check::MemberCheckError;
use fen_raft::GroupId;
use tonic::{Request, Response, Status};

#[tonic::async_trait]
impl Cluster for Gateway {
    async fn status(&self, _request: Request<wire::StatusRequest>) -> RpcReply<wire::StatusReply> {
        Ok(Response::new(self.node_context.status()))
    }

    async fn health(&self, _request: Request<wire::HealthRequest>) -> RpcReply<wire::HealthReply> {
        let (reply, findings) = self.node_context.health_with_findings().await;
        Ok(response_with_findings(reply, &findings))
    }

    async fn init(&self, request: Request<wire::InitClusterRequest>) -> RpcReply<wire::InitClusterReply> {
        let (message, call) = accept(request);
        let administrator = self.initialise(message, &call).await.map_err(to_grpc_status)?;
        let administrator = administrator.map_or_default(|principal| principal.to_string());
        Ok(Response::new(wire::InitClusterReply { administrator }))
    }

    async fn transfer_leader(
        &self,
        request: Request<wire::TransferLeadershipRequest>,
    ) -> RpcReply<wire::TransferLeadershipReply> {
        self.check_is_member()?;
        let (wire::TransferLeadershipRequest { group, to }, call) = accept(request);
        // A transfer to an unresponsive node stops the group until the next election.
        self.node_context.check_member_reachable(to, call.deadline).await.map_err(member_check_status)?;
        self.node_context
            .transfer_leader(GroupId(group), NodeId(to), call.deadline)
            .await
            .map_err(to_grpc_status)?;
        self.record_operator_action(&format!(
            "{}: leadership transfer to node {to}",
            group_display_name(group)
        ));
        Ok(Response::new(wire::TransferLeadershipReply {}))
    }

    async fn add_node(&self, request: Request<wire::Node>) -> RpcReply<wire::ClusterChangeReply> {
        let (node, call) = accept(request);
        let (node, entry) = node_entry_from_wire(node);
        self.change_directory(DirectoryChange::Join { node, entry }, &call).await
    }

    async fn replace_node(
        &self,
        request: Request<wire::ReplaceNodeRequest>,
    ) -> RpcReply<wire::ClusterChangeReply> {
        let (wire::ReplaceNodeRequest { lost, node }, call) = accept(request);
        let (node, entry) = node_entry_from_wire(node.unwrap_or_default());
        self.change_directory(DirectoryChange::Replace { lost, node, entry }, &call).await
    }

    async fn remove_node(
        &self,
        request: Request<wire::RemoveNodeRequest>,
    ) -> RpcReply<wire::ClusterChangeReply> {
        let (wire::RemoveNodeRequest { node }, call) = accept(request);
        self.change_directory(DirectoryChange::Remove { node }, &call).await
    }

    async fn move_node(&self, request: Request<wire::Node>) -> RpcReply<wire::ClusterChangeReply> {
        let (node, call) = accept(request);
        let (node, entry) = node_entry_from_wire(node);
        self.change_directory(DirectoryChange::Readdress { node, entry }, &call).await
    }

    async fn move_replica(
        &self,
        request: Request<wire::MoveReplicaRequest>,
    ) -> RpcReply<wire::ClusterChangeReply> {
        let (wire::MoveReplicaRequest { group, from, to }, call) = accept(request);
        self.change_directory(DirectoryChange::Move { group, from, to }, &call).await
    }

    async fn add_shard(&self, request: Request<wire::AddShardRequest>) -> RpcReply<wire::ClusterChangeReply> {
        let (wire::AddShardRequest { group, nodes, from }, call) = accept(request);
        self.check_is_member()?;
        // A retry names a shard that exists already.
        if group >= self.directory().next_shard_number() {
            self.check_split_strands_no_funds(from, &call).await.map_err(to_grpc_status)?;
        }
        self.change_directory(DirectoryChange::AddShard { group, nodes, from }, &call).await
    }

    async fn cancel_split(
        &self,
        request: Request<wire::CancelShardSplitRequest>,
    ) -> RpcReply<wire::ClusterChangeReply> {
        let (wire::CancelShardSplitRequest { shard: group }, call) = accept(request);
        self.change_directory(DirectoryChange::Split { group, change: SplitChange::Cancel }, &call).await
    }

    async fn rebalance(
        &self,
        request: Request<wire::RebalanceRequest>,
    ) -> RpcReply<wire::ClusterChangeReply> {
        let (message, call) = accept(request);
        let change = match message.action() {
            wire::RebalanceAction::Run => BalancerChange::Run,
            wire::RebalanceAction::Pause => BalancerChange::Pause,
            wire::RebalanceAction::Resume => BalancerChange::Resume,
            wire::RebalanceAction::Unspecified => {
                return call
                    .respond(Err(ServeError::invalid_field("action", "must be run, pause or resume")));
            }
        };
        self.change_directory(DirectoryChange::Balancer(change), &call).await
    }

    async fn get_rebalance_plan(
        &self,
        request: Request<wire::RebalancePlanRequest>,
    ) -> RpcReply<wire::RebalancePlan> {
        self.check_is_member()?;
        let (_, call) = accept(request);
        call.respond(self.node_context.rebalance_plan(call.deadline).await)
    }

    async fn get_plan(
        &self,
        request: Request<wire::PendingClusterChangesRequest>,
    ) -> RpcReply<wire::PendingClusterChanges> {
        self.check_is_member()?;
        let (_, call) = accept(request);
        call.respond(self.node_context.remaining_plan_steps(call.deadline).await)
    }

    async fn verify(
        &self,
        _request: Request<wire::VerifyLedgerRequest>,
    ) -> RpcReply<wire::VerifyLedgerReply> {
        let (reply, findings) = self.verify(&slow_call()).await.map_err(to_grpc_status)?;
        Ok(response_with_findings(reply, &findings))
    }

    async fn verify_loans(
        &self,
        request: Request<wire::VerifyLoansRequest>,
    ) -> RpcReply<wire::VerifyLoansReply> {
        let (message, call) = accept(request);
        call.respond(self.verify_loans(message, &call).await)
    }

    async fn verify_references(
        &self,
        request: Request<wire::VerifyReferencesRequest>,
    ) -> RpcReply<wire::VerifyReferencesReply> {
        let (message, call) = accept(request);
        call.respond(self.verify_references(message, &call.with_leader_only_reads()).await)
    }

    async fn archive(
        &self,
        request: Request<wire::ArchiveJournalRequest>,
    ) -> RpcReply<wire::ArchiveJournalReply> {
        self.check_is_member()?;
        let query = ShardQuery::Archive(request.into_inner());
        Ok(Response::new(self.archive_old_segments(&query, &slow_call()).await))
    }

    async fn archive_to(
        &self,
        request: Request<wire::ArchiveJournalToPathRequest>,
    ) -> RpcReply<wire::ArchiveJournalReply> {
        self.check_is_member()?;
        let query = ShardQuery::ArchiveTo(request.into_inner());
        Ok(Response::new(self.archive_old_segments(&query, &slow_call()).await))
    }

    async fn releases(
        &self,
        _request: Request<wire::NodeVersionsRequest>,
    ) -> RpcReply<wire::NodeVersionsReply> {
        Ok(Response::new(wire::NodeVersionsReply { nodes: self.node_context.fetch_node_releases().await }))
    }

    async fn upgrade(&self, request: Request<wire::UpgradeRequest>) -> RpcReply<wire::ClusterChangeReply> {
        self.check_is_member()?;
        let (message, call) = accept(request);
        let to = Some(u16::try_from(message.behaviour).unwrap_or(u16::MAX)).filter(|to| *to != 0);
        self.node_context.activate_behaviour_version(to, call.deadline).await.map_err(to_grpc_status)?;
        self.record_operator_action("behaviour version upgrade activated");
        Ok(Response::new(wire::ClusterChangeReply {}))
    }

    async fn restart(&self, request: Request<wire::RestartRequest>) -> RpcReply<wire::RestartReply> {
        let (message, call) = accept(request);
        call.respond(self.request_restart(message.node).map(|()| wire::RestartReply {}))
    }

    async fn promote(
        &self,
        request: Request<wire::PromoteStandbyRequest>,
    ) -> RpcReply<wire::ClusterChangeReply> {
        self.check_is_member()?;
        let (accept_data_loss, is_switchover) =
            (fen_api::accepts_data_loss(&request), fen_api::is_switchover(&request));
        let (message, call) = accept(request);
        let result = self.promote_standby(message, accept_data_loss, is_switchover, &call).await;
        call.respond(result.map(|()| wire::ClusterChangeReply {}))
    }

    async fn fence(&self, request: Request<wire::FenceSiteRequest>) -> RpcReply<wire::ClusterChangeReply> {
        self.check_is_member()?;
        let (message, call) = accept(request);
        call.respond(self.fence_site(message, &call).await.map(|()| wire::ClusterChangeReply {}))
    }

    async fn list_lost(
        &self,
        request: Request<wire::FailoverLossRequest>,
    ) -> RpcReply<wire::FailoverLossPage> {
        let (message, call) = accept(request);
        call.respond(self.list_changes_lost_in_failover(message, &call).await)
    }

    async fn access(
        &self,
        request: Request<wire::AccessCommandRequest>,
    ) -> RpcReply<wire::AccessCommandReply> {
        let (message, call) = accept(request);
        let reply = match serde_json::from_str(&message.json) {
            Ok(request) => self.run_diagnostics(request).await,
            Err(_not_diagnostics) => {
                self.check_is_member()?;
                self.execute_access_command(&message.json, &call).await
            }
        };
        call.respond(reply.map(|json| wire::AccessCommandReply { json }))
    }

    async fn begin_backup(&self, _request: Request<wire::BackupRequest>) -> RpcReply<wire::BackupReply> {
        let call = slow_call();
        call.respond(self.begin_backup(&call).await)
    }

    async fn read_backup(&self, request: Request<wire::BackupChunkRequest>) -> RpcReply<wire::BackupChunk> {
        let (message, call) = accept(request);
        call.respond(self.read_backup_chunk(message, &call).await)
    }

    async fn note_backup(
        &self,
        request: Request<wire::BackupCompletedRequest>,
    ) -> RpcReply<wire::BackupCompletedReply> {
        let backup = wire::BackupCompletedRequest { trial_restore: None, ..request.into_inner() };
        self.node_context.record_backup(backup).await.map_err(to_grpc_status)?;
        Ok(Response::new(wire::BackupCompletedReply {}))
    }

    async fn recover(&self, request: Request<wire::RecoverRequest>) -> RpcReply<wire::RecoverReply> {
        self.check_is_member()?;
        let (message, call) = accept(request);
        call.respond(self.advance_recovery(&message.json).map(|json| wire::RecoverReply { json }))
    }
}

/// Returns a call that ignores the caller's timeout, for auditing, copying or checkpointing a large book. Work that does
/// not finish within it continues, and the retry reports it.
fn slow_call() -> CallContext {
    CallContext::with_timeout(Some(CALL_TIMEOUT_MAX), false)
}

fn member_check_status(error: MemberCheckError) -> Status {
    match error {
        MemberCheckError::Unresponsive(cause) => fen_api::findings::status_with_finding(
            to_grpc_status(ServeError::invalid(ErrorCause::PeerUnreachable, &cause.message)),
            &cause,
        ),
        MemberCheckError::Other(error) => to_grpc_status(error),
    }
}

fn node_entry_from_wire(node: wire::Node) -> (u64, NodeEntry) {
    (node.id, NodeEntry { peer_address: node.peer_address, client_address: node.client_address })
}

fn node_entry_to_wire(node: u64, entry: &NodeEntry) -> wire::Node {
    let NodeEntry { peer_address, client_address } = entry.clone();
    wire::Node { id: node, peer_address, client_address }
}

impl Gateway {
    /// Initialises the cluster, and returns the administrator that this call has appointed.
    async fn initialise(
        &self,
        request: wire::InitClusterRequest,
        call: &CallContext,
    ) -> Result<Option<Principal>, ServeError> {
        let named = Some(&request.administrator)
            .filter(|name| !name.is_empty())
            .map(|name| name.parse::<Principal>());
        let named = named
            .transpose()
            .map_err(|error| ServeError::invalid_field("administrator", error.to_string()))?;
        if named.as_ref().is_some_and(|principal| principal.kind() == PrincipalKind::Node) {
            return Err(ServeError::invalid_field("administrator", "must be a person or a service"));
        }
        if named.is_some() && self.node_context.health_probe.tls_credentials().is_none() {
            return Err(ServeError::invalid_field(
                "administrator",
                "needs certificates: a plaintext cluster starts open",
            ));
        }
        self.node_context.bootstrap(request, call.deadline).await?;
        let appointed = self.node_context.appoint_first_administrator(named, call.deadline).await?;
        Self::set_audit_subject(|| {
            appointed.as_ref().map_or_else(String::new, |name| format!("{name} becomes administrator"))
        });
        Ok(appointed)
    }

    /// Sends the client to its next node unless this one has joined a cluster. Its empty directory would give wrong answers.
    fn check_is_member(&self) -> Result<(), Status> {
        if self.directory().is_initialised() {
            Ok(())
        } else {
            Err(to_grpc_status(ServeError::not_bootstrapped()))
        }
    }

    fn check_can_restart(&self) -> Result<(), ServeError> {
        let Some(Err(error)) = self.node_context.config_file.get().map(|file| Config::read(file)) else {
            return Ok(());
        };
        Err(ServeError::conflict(format!(
            "node {} was not restarted because its configuration cannot be read; if the \
             configuration requires a newer release, restart the node manually: {error}",
            self.node_context.node_id.0
        )))
    }

    /// Starts a recovery or its plan, or returns its state.
    fn advance_recovery(&self, json: &str) -> Result<String, ServeError> {
        let request: RecoveryRequest = serde_json::from_str(json).map_err(ServeError::invalid_input)?;
        if request.is_confirmed {
            self.check_can_restart()?;
            Self::set_audit_subject(|| format!("a recovery gives up nodes {:?}", request.lost_nodes));
        }
        let mut state = self.node_context.recover(request);
        if let RecoveryState::Finished(report) = &mut state {
            report
                .transfers
                .take_if(|transfers| !transfers.is_empty() && !self.caller_may(Operation::ReadFeed));
        }
        serde_json::to_string(&state).map_err(ServeError::internal)
    }

    fn request_restart(&self, node: u64) -> Result<(), ServeError> {
        if node != self.node_context.node_id.0 {
            let reason = format!("this is {}, not node {node}", self.node_context.node_id);
            return Err(ServeError::invalid(ErrorCause::for_field_path("node"), reason));
        }
        self.check_can_restart()?;
        self.record_operator_action(&format!("node {node} is restarting"));
        self.node_context.restart_requested.notify_one();
        Ok(())
    }

    async fn change_directory(
        &self,
        change: DirectoryChange,
        call: &CallContext,
    ) -> RpcReply<wire::ClusterChangeReply> {
        self.check_is_member()?;
        self.check_involved_nodes_reachable(&change, call).await.map_err(member_check_status)?;
        let (context, deadline) = (&self.node_context, call.deadline);
        let chosen = context.with_healthy_split_parent(&change, deadline).await.map_err(to_grpc_status)?;
        let fitted = context.fit_to_disk_space(&chosen, deadline).await.map_err(to_grpc_status)?;
        self.authorise_command(CommandContent::DirectoryChange(&change), call)
            .await
            .map_err(to_grpc_status)?;
        context.commit_directory_change(&fitted, deadline).await.map_err(to_grpc_status)?;
        self.record_operator_action(&change.describe());
        Ok(Response::new(wire::ClusterChangeReply {}))
    }

    /// Rejects a move from a node that never existed, which the cluster directory would accept as the retry of a completed
    /// move. A real retry can name a node that has been removed since.
    async fn check_move_source(&self, node: u64, call: &CallContext) -> Result<(), ServeError> {
        let router = self.router();
        let directory = router.directory();
        if directory.is_current_or_removed_node(node)
            || router.read_latest_directory(call.deadline).await?.is_current_or_removed_node(node)
        {
            return Ok(());
        }
        Err(ServeError::invalid(
            ErrorCause::UnknownNode { node },
            format!("node {node}: there is no such node"),
        ))
    }

    /// Records an operator's action in the console's event list.
    pub(super) fn record_operator_action(&self, action: &str) {
        let text = current_principal()
            .map_or_else(|| action.to_owned(), |principal| format!("{action} (by {principal})"));
        self.router().recent_activity().record_event(EventKind::Order, text);
    }

    /// Checks that the nodes involved in a change are reachable.
    pub(super) async fn check_involved_nodes_reachable(
        &self,
        change: &DirectoryChange,
        call: &CallContext,
    ) -> Result<(), MemberCheckError> {
        let (context, deadline) = (&self.node_context, call.deadline);
        match change {
            DirectoryChange::Join { node, entry } | DirectoryChange::Replace { node, entry, .. } => {
                context.check_node_count(*node, matches!(change, DirectoryChange::Replace { .. }))?;
                context.check_reachable_and_compatible(&node_entry_to_wire(*node, entry), deadline).await
            }
            DirectoryChange::Remove { node } | DirectoryChange::RemoveWithReplacements { node, .. } => {
                context.check_quorum_after_removal(*node, deadline).await
            }
            DirectoryChange::Readdress { node, entry } => {
                context.check_address_change(&node_entry_to_wire(*node, entry), deadline).await
            }
            DirectoryChange::Move { from, to, .. } => {
                self.check_move_source(*from, call).await?;
                context.check_member_reachable(*to, deadline).await
            }
            DirectoryChange::AddShard { nodes, .. } => {
                for node in nodes {
                    context.check_member_reachable(*node, deadline).await?;
                }
                Ok(())
            }
            DirectoryChange::Balancer(_)
            | DirectoryChange::Split { .. }
            | DirectoryChange::Found { .. }
            | DirectoryChange::FoundAtVersion { .. }
            | DirectoryChange::ParentReleasedSlots { .. }
            | DirectoryChange::NewShardReplicasReady { .. }
            | DirectoryChange::OpenNewShard { .. }
            | DirectoryChange::SplitDone { .. }
            | DirectoryChange::DepartingReplicasRemoved { .. }
            | DirectoryChange::NodeRemovalCompleted { .. }
            | DirectoryChange::Recover { .. }
            | DirectoryChange::RecordDataDirectoryId { .. }
            | DirectoryChange::PutProduct(_)
            | DirectoryChange::ProductsRegistered { .. }
            | DirectoryChange::RaiseBehaviour { .. }
            | DirectoryChange::ShardBehaviourVersionReached { .. }
            | DirectoryChange::UpgradeCompleted { .. }
            | DirectoryChange::ShardGrantsVersionReached { .. }
            | DirectoryChange::CommandFailed { .. }
            | DirectoryChange::WithCaller { .. }
            | DirectoryChange::CloseDay { .. }
            | DirectoryChange::Site(_)
            | DirectoryChange::GrantWithRequestId(_)
            | DirectoryChange::Access(_) => Ok(()),
        }
    }
}
