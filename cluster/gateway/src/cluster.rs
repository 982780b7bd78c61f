//! The `Cluster` gRPC service: cluster status and administration.

use super::{CALL_TIMEOUT_MAX, CallContext, Gateway, to_grpc_status};
use fen_access::Principal;
use fen_access::principal::PrincipalKind;
use fen_api::cluster_status::group_display_name;
use fen_api::node_reports::EventKind;
use fen_api::wire::cluster_server::Cluster;
use fen_api::{ErrorCause, wire};
use fen_base::error::ServeError;
use fen_base::peer_request::ShardQuery;
use fen_net::NodeId;
use fen_node::directory::command_content::CommandContent;
use fen_node::directory::{BalancerChange, DirectoryChange, NodeEntry, SplitChange};
use fen_node::member_check::MemberCheckError;
use fen_raft::GroupId;
use fen_shard::caller::Caller;
use futures_util::future::BoxFuture;
use tonic::{Request, Response, Status};

type RpcReply<T> = Result<Response<T>, Status>;

async_service! {
    impl Cluster for Gateway {
        async fn status(&self, _request: Request<wire::StatusRequest>) -> RpcReply<wire::StatusReply> {
            let membership = self.node_context.shard_router.directory().membership_status();
            Ok(membership.response_with(self.node_context.status()))
        }

        async fn health(&self, _request: Request<wire::HealthRequest>) -> RpcReply<wire::HealthReply> {
            let (reply, findings) = self.node_context.health_with_findings().await;
            Ok(fen_api::findings::response_with_findings(reply, &findings))
        }

        async fn init(&self, request: Request<wire::InitClusterRequest>) -> RpcReply<wire::InitClusterReply> {
            let call = CallContext::from_metadata(request.metadata());
            let administrator = self.initialise(request.into_inner(), &call).await.map_err(to_grpc_status)?;
            let administrator = administrator.map(|principal| principal.to_string()).unwrap_or_default();
            Ok(Response::new(wire::InitClusterReply { administrator }))
        }

        async fn transfer_leader(
            &self,
            request: Request<wire::TransferLeadershipRequest>,
        ) -> RpcReply<wire::TransferLeadershipReply> {
            let call = CallContext::from_metadata(request.metadata());
            let message = request.into_inner();
            let (group, to) = (GroupId(message.group), NodeId(message.to));
            // A transfer to an unresponsive node stops the group until the next election.
            self.node_context.check_member_reachable(to.0, call.deadline).await.map_err(member_check_status)?;
            self.node_context.transfer_leader(group, to, call.deadline).await.map_err(to_grpc_status)?;
            self.record_operator_action(&format!("{}: leadership transfer to node {}", group_display_name(group.0), to.0));
            Ok(Response::new(wire::TransferLeadershipReply {}))
        }

        async fn add_node(&self, request: Request<wire::Node>) -> RpcReply<wire::ClusterChangeReply> {
            let call = CallContext::from_metadata(request.metadata());
            let (node, entry) = node_entry_from_wire(request.into_inner());
            self.change_directory(&DirectoryChange::Join { node, entry }, &call).await
        }

        async fn replace_node(
            &self,
            request: Request<wire::ReplaceNodeRequest>,
        ) -> RpcReply<wire::ClusterChangeReply> {
            let call = CallContext::from_metadata(request.metadata());
            let message = request.into_inner();
            let (node, entry) = node_entry_from_wire(message.node.unwrap_or_default());
            self.change_directory(&DirectoryChange::Replace { lost: message.lost, node, entry }, &call).await
        }

        async fn remove_node(
            &self,
            request: Request<wire::RemoveNodeRequest>,
        ) -> RpcReply<wire::ClusterChangeReply> {
            let call = CallContext::from_metadata(request.metadata());
            let node = request.into_inner().node;
            self.change_directory(&DirectoryChange::Remove { node }, &call).await
        }

        async fn move_node(&self, request: Request<wire::Node>) -> RpcReply<wire::ClusterChangeReply> {
            let call = CallContext::from_metadata(request.metadata());
            let (node, entry) = node_entry_from_wire(request.into_inner());
            self.change_directory(&DirectoryChange::Readdress { node, entry }, &call).await
        }

        async fn move_replica(
            &self,
            request: Request<wire::MoveReplicaRequest>,
        ) -> RpcReply<wire::ClusterChangeReply> {
            let call = CallContext::from_metadata(request.metadata());
            let wire::MoveReplicaRequest { group, from, to } = request.into_inner();
            self.change_directory(&DirectoryChange::Move { group, from, to }, &call).await
        }

        async fn add_shard(&self, request: Request<wire::AddShardRequest>) -> RpcReply<wire::ClusterChangeReply> {
            let call = CallContext::from_metadata(request.metadata());
            let wire::AddShardRequest { group, nodes, from } = request.into_inner();
            self.change_directory(&DirectoryChange::AddShard { group, nodes, from }, &call).await
        }

        async fn cancel_split(
            &self,
            request: Request<wire::CancelShardSplitRequest>,
        ) -> RpcReply<wire::ClusterChangeReply> {
            let call = CallContext::from_metadata(request.metadata());
            let group = request.into_inner().shard;
            self.change_directory(&DirectoryChange::Split { group, change: SplitChange::Cancel }, &call).await
        }

        async fn rebalance(&self, request: Request<wire::RebalanceRequest>) -> RpcReply<wire::ClusterChangeReply> {
            let call = CallContext::from_metadata(request.metadata());
            let change = match request.into_inner().action() {
                wire::RebalanceAction::Run => BalancerChange::Run,
                wire::RebalanceAction::Pause => BalancerChange::Pause,
                wire::RebalanceAction::Resume => BalancerChange::Resume,
                wire::RebalanceAction::Unspecified => {
                    return Err(to_grpc_status(ServeError::invalid_field("action", "must be run, pause or resume")));
                }
            };
            self.change_directory(&DirectoryChange::Balancer(change), &call).await
        }

        async fn get_rebalance_plan(
            &self,
            request: Request<wire::RebalancePlanRequest>,
        ) -> RpcReply<wire::RebalancePlan> {
            let call = CallContext::from_metadata(request.metadata());
            Ok(Response::new(self.node_context.rebalance_plan(call.deadline).await.map_err(to_grpc_status)?))
        }

        async fn get_plan(&self, request: Request<wire::PendingClusterChangesRequest>) -> RpcReply<wire::PendingClusterChanges> {
            let call = CallContext::from_metadata(request.metadata());
            Ok(Response::new(self.node_context.remaining_plan_steps(call.deadline).await.map_err(to_grpc_status)?))
        }

        async fn verify(&self, _request: Request<wire::VerifyLedgerRequest>) -> RpcReply<wire::VerifyLedgerReply> {
            // Auditing a large book is slow, so ignore the caller's usual timeout.
            let call = CallContext::with_timeout(Some(CALL_TIMEOUT_MAX), false);
            let (reply, findings) = Self::verify(self, &call).await.map_err(to_grpc_status)?;
            Ok(fen_api::findings::response_with_findings(reply, &findings))
        }

        async fn verify_loans(
            &self,
            request: Request<wire::VerifyLoansRequest>,
        ) -> RpcReply<wire::VerifyLoansReply> {
            let call = CallContext::from_metadata(request.metadata());
            let reply = Self::verify_loans(self, request.into_inner(), &call).await;
            Ok(Response::new(reply.map_err(to_grpc_status)?))
        }

        async fn verify_references(
            &self,
            request: Request<wire::VerifyReferencesRequest>,
        ) -> RpcReply<wire::VerifyReferencesReply> {
            let call = CallContext::from_metadata(request.metadata()).with_leader_only_reads();
            let reply = Self::verify_references(self, request.into_inner(), &call).await;
            Ok(Response::new(reply.map_err(to_grpc_status)?))
        }

        async fn archive(&self, request: Request<wire::ArchiveJournalRequest>) -> RpcReply<wire::ArchiveJournalReply> {
            // Copying is slow. Work that does not finish within this call continues, and the next call reports
            // it.
            let call = CallContext::with_timeout(Some(CALL_TIMEOUT_MAX), false);
            let query = ShardQuery::Archive(request.into_inner());
            Ok(Response::new(Self::archive_old_segments(self, &query, &call).await))
        }

        async fn archive_to(&self, request: Request<wire::ArchiveJournalToPathRequest>) -> RpcReply<wire::ArchiveJournalReply> {
            let call = CallContext::with_timeout(Some(CALL_TIMEOUT_MAX), false);
            let query = ShardQuery::ArchiveTo(request.into_inner());
            Ok(Response::new(Self::archive_old_segments(self, &query, &call).await))
        }

        async fn releases(&self, _request: Request<wire::NodeVersionsRequest>) -> RpcReply<wire::NodeVersionsReply> {
            Ok(Response::new(wire::NodeVersionsReply { nodes: self.node_context.fetch_node_releases().await }))
        }

        async fn upgrade(&self, request: Request<wire::UpgradeRequest>) -> RpcReply<wire::ClusterChangeReply> {
            let call = CallContext::from_metadata(request.metadata());
            let to = u16::try_from(request.into_inner().behaviour).unwrap_or(u16::MAX);
            self.node_context.activate_behaviour_version((to != 0).then_some(to), call.deadline).await.map_err(to_grpc_status)?;
            self.record_operator_action("behaviour version upgrade activated");
            Ok(Response::new(wire::ClusterChangeReply {}))
        }

        async fn restart(&self, request: Request<wire::RestartRequest>) -> RpcReply<wire::RestartReply> {
            let node = request.into_inner().node;
            if node != self.node_context.node_id.0 {
                return Err(to_grpc_status(ServeError::invalid(ErrorCause::for_field_path("node"), format!(
                    "this is {}, not node {node}",
                    self.node_context.node_id
                ))));
            }
            if let Some(Err(error)) = self.node_context.config_file.get().map(|file| fen_base::config::Config::read(file)) {
                return Err(to_grpc_status(ServeError::conflict(format!(
                    "node {node} was not restarted because its configuration cannot be read; if the \
                     configuration requires a newer release, restart the node manually: {error}"
                ))));
            }
            self.record_operator_action(&format!("node {node} is restarting"));
            self.node_context.restart_requested.notify_one();
            Ok(Response::new(wire::RestartReply {}))
        }

        async fn promote(&self, request: Request<wire::PromoteStandbyRequest>) -> RpcReply<wire::ClusterChangeReply> {
            let call = CallContext::from_metadata(request.metadata());
            let accept_data_loss = fen_api::accepts_data_loss(&request);
            let is_switchover = fen_api::is_switchover(&request);
            Self::promote_standby(self, request.into_inner(), accept_data_loss, is_switchover, &call).await?;
            Ok(Response::new(wire::ClusterChangeReply {}))
        }

        async fn fence(&self, request: Request<wire::FenceSiteRequest>) -> RpcReply<wire::ClusterChangeReply> {
            let call = CallContext::from_metadata(request.metadata());
            Self::fence_site(self, request.into_inner(), &call).await?;
            Ok(Response::new(wire::ClusterChangeReply {}))
        }

        async fn list_lost(&self, request: Request<wire::FailoverLossRequest>) -> RpcReply<wire::FailoverLossPage> {
            let call = CallContext::from_metadata(request.metadata());
            Ok(Response::new(self.list_changes_lost_in_failover(request.into_inner(), &call).await.map_err(to_grpc_status)?))
        }

        async fn access(&self, request: Request<wire::AccessCommandRequest>) -> RpcReply<wire::AccessCommandReply> {
            let call = CallContext::from_metadata(request.metadata());
            let json = request.into_inner().json;
            if let Ok(request) = serde_json::from_slice(json.as_bytes()) {
                let json = Box::pin(self.run_diagnostics(request)).await.map_err(to_grpc_status)?;
                return Ok(Response::new(wire::AccessCommandReply { json }));
            }
            Box::pin(Self::execute_access_command(self, &json, &call)).await
        }

        async fn begin_backup(&self, _request: Request<wire::BackupRequest>) -> RpcReply<wire::BackupReply> {
            // Checkpointing a large book is slow. A retry finds the checkpoints nearly finished.
            let call = CallContext::with_timeout(Some(CALL_TIMEOUT_MAX), false);
            Ok(Response::new(Self::begin_backup(self, &call).await.map_err(to_grpc_status)?))
        }

        async fn read_backup(
            &self,
            request: Request<wire::BackupChunkRequest>,
        ) -> RpcReply<wire::BackupChunk> {
            let call = CallContext::from_metadata(request.metadata());
            Ok(Response::new(
                Self::read_backup_chunk(self, request.into_inner(), &call).await.map_err(to_grpc_status)?,
            ))
        }

        async fn note_backup(
            &self,
            request: Request<wire::BackupCompletedRequest>,
        ) -> RpcReply<wire::BackupCompletedReply> {
            let backup = request.into_inner();
            self.node_context.health_probe.record_backup(backup).await.map_err(to_grpc_status)?;
            if let Some(audit) = self.node_context.access_control.audit().filter(|_| backup.is_checked) {
                audit.complete_backup();
            }
            Ok(Response::new(wire::BackupCompletedReply {}))
        }
    }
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

    fn change_directory<'a>(
        &'a self,
        change: &'a DirectoryChange,
        call: &'a CallContext,
    ) -> BoxFuture<'a, RpcReply<wire::ClusterChangeReply>> {
        Box::pin(async move {
            self.check_involved_nodes_reachable(change, call).await.map_err(member_check_status)?;
            let fitted = Box::pin(self.node_context.fit_to_disk_space(change, call.deadline))
                .await
                .map_err(to_grpc_status)?;
            self.authorise_command(CommandContent::DirectoryChange(change), call)
                .await
                .map_err(to_grpc_status)?;
            self.node_context
                .commit_directory_change(&fitted, call.deadline)
                .await
                .map_err(to_grpc_status)?;
            self.record_operator_action(&change.describe());
            Ok(Response::new(wire::ClusterChangeReply {}))
        })
    }

    /// Rejects a move from a node that never existed, which the cluster directory would accept as the retry of a completed
    /// move. A real retry can name a node that has been removed since.
    async fn check_move_source(&self, node: u64, call: &CallContext) -> Result<(), ServeError> {
        let router = &self.node_context.shard_router;
        let directory = router.directory();
        if !directory.is_initialised()
            || directory.is_current_or_removed_node(node)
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
        let caller = Caller::current();
        let principal = caller.as_ref().and_then(|caller| caller.principal.as_ref());
        let text =
            principal.map_or_else(|| action.to_owned(), |principal| format!("{action} (by {principal})"));
        self.node_context.shard_router.recent_activity().record_event(EventKind::Order, text);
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
            | DirectoryChange::RecordDataDirectoryId { .. }
            | DirectoryChange::PutProduct(_)
            | DirectoryChange::ProductsRegistered { .. }
            | DirectoryChange::RaiseBehaviour { .. }
            | DirectoryChange::ShardBehaviourVersionReached { .. }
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
