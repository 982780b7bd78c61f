//! Appoints the first administrator of a new cluster, or of one that an earlier release left open. Until then, a cluster
//! with certificates serves no client.

use crate::NodeContext;
use crate::directory::{Directory, DirectoryChange};
use fen_access::principal::PrincipalKind;
use fen_access::{AccessChange, Principal};
use fen_base::clock::ProposalClock as _;
use fen_base::error::ServeError;
use fen_book::Behaviour;
use tokio::time::Instant;

/// The first administrator, unless another is named. It is the certificate `operator` of `fen cluster prepare`.
const DEFAULT_ADMINISTRATOR: &str = "operator";

impl NodeContext {
    /// Returns whether this node has certificates, but its cluster does not enforce grants.
    pub(crate) fn lacks_administrator(&self, directory: &Directory) -> bool {
        self.health_probe.tls_credentials().is_some() && !directory.access_control.are_grants_enforced()
    }

    /// Appoints the first administrator if the cluster lacks one, and returns the name.
    pub async fn appoint_first_administrator(
        &self,
        named: Option<Principal>,
        deadline: Instant,
    ) -> Result<Option<Principal>, ServeError> {
        let router = &self.shard_router;
        if !self.lacks_administrator(&router.directory()) {
            return Ok(None);
        }
        // The appointment needs only the directory, so that the administrator can unblock the rest of an upgrade.
        let is_raised = |directory: &Directory| Behaviour::new(directory.behaviour_version).requires_roles();
        if !router.wait_for_directory(is_raised, deadline).await {
            return Err(ServeError::not_ready("the cluster is upgrading its data: retry"));
        }
        let name = |kind, name: &str| Principal::new(kind, name).map_err(ServeError::invalid_input);
        let principal = named.map_or_else(|| name(PrincipalKind::Service, DEFAULT_ADMINISTRATOR), Ok)?;
        let change = AccessChange::AppointAdministrator {
            principal: principal.clone(),
            by: name(PrincipalKind::Node, &self.node_id.0.to_string())?,
            at: router.clocks().now() / 1_000_000,
        };
        router.submit_directory_change(&DirectoryChange::Access(Box::new(change)), deadline).await?;
        let directory = router.read_latest_directory(deadline).await?;
        let grants = directory.access_control.grants_version();
        let is_on_all_shards = |directory: &Directory| {
            directory.is_upgraded() && directory.shards.iter().all(|shard| shard.grants_version >= grants)
        };
        if !router.wait_for_directory(is_on_all_shards, deadline).await {
            return Err(ServeError::incomplete(
                "roles are enforced, but not every shard has received them yet: retry",
            ));
        }
        Ok(directory.access_control.permission_table().acts_alone(Some(&principal)).then_some(principal))
    }
}
