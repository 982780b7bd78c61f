//! Rejections of changes to the cluster directory.

use super::SHARDS_MAX;
use fen_access::{AccessChangeError, AccessDenial, ProposalAuthorizationError, ProposalError};
use fen_api::ErrorCause;
use fen_base::error::ServeError;
use thiserror::Error;

/// The reason why a change is rejected.
#[derive(Debug, Error)]
pub enum ChangeError {
    #[error("the cluster has not been initialised yet: run fen cluster init")]
    NotInitialised,
    #[error("the cluster is already initialised")]
    AlreadyInitialised,
    #[error("a cluster needs at least one node and 1 to {SHARDS_MAX} shards")]
    InvalidClusterSize,
    #[error("a cluster needs at least one node and an initialised cluster directory")]
    NothingToRestore,
    #[error(transparent)]
    Unauthorised(AccessDenial),
    /// Access control rejected a change to its own state.
    #[error(transparent)]
    AccessChangeRejected(AccessChangeError),
    #[error("ledger_must_not_change")]
    ProductCurrencyChanged,
    #[error("a cluster can store at most {max} products, counting each version")]
    TooManyProducts { max: usize },
    #[error("node: 0 is not a valid node id; ids start at 1")]
    ZeroNodeId,
    #[error("node {node}: the id is taken; a new node needs one that was never used")]
    NodeIdTaken { node: u64 },
    #[error("node {node}: node {other} already uses one of its addresses")]
    JoinAddressTaken { node: u64, other: u64 },
    #[error("node {node}: node {other} already uses one of these addresses")]
    NewAddressTaken { node: u64, other: u64 },
    #[error("node {node}: there is no such node")]
    UnknownNode { node: u64 },
    #[error(
        "node {node} cannot be replaced: it does not exist or is already leaving. If its replacement is lost too, \
         replace that node instead"
    )]
    NodeNotReplaceable { node: u64 },
    #[error("cannot remove node {node}: no such node")]
    UnknownNodeToRemove { node: u64 },
    #[error("cannot remove node {node}: it is the last one in the cluster")]
    CannotRemoveLastNode { node: u64 },
    #[error("node {node} is not being removed, or still has a shard replica")]
    NodeRemovalNotReady { node: u64 },
    #[error("there is no shard {group}")]
    UnknownShard { group: u32 },
    #[error("shard {group}: no other node can host it")]
    NoOtherNodeForShard { group: u32 },
    #[error("node {node}: there is no such node; add it first")]
    UnknownTargetNode { node: u64 },
    #[error("node {node} has no replica of shard {group}")]
    NoReplica { node: u64, group: u32 },
    #[error("node {node} already has a replica of shard {group}")]
    ReplicaExists { node: u64, group: u32 },
    #[error("the balancer's plan is out of date")]
    StaleBalancerPlan,
    #[error("shard {group} is being created: wait until the split completes")]
    SplitInProgress { group: u32 },
    #[error("the next shard is {next}, and a cluster has at most {SHARDS_MAX}")]
    InvalidShardNumber { next: u32 },
    #[error("a shard needs at least one node")]
    NoShardNodes,
    #[error("node {node} is listed more than once: a shard's replicas need distinct nodes")]
    DuplicateShardNode { node: u64 },
    #[error("node {node} is leaving the cluster and cannot host a new shard")]
    DepartingShardNode { node: u64 },
    #[error("shard {parent} does not exist or has too few slots to split")]
    NotSplittable { parent: u32 },
    #[error("no split is creating shard {group}")]
    UnknownSplit { group: u32 },
    #[error("the split was aborted")]
    SplitAborted,
    #[error("the split has taken effect: shard {group} can no longer be cancelled")]
    SplitTooLateToCancel { group: u32 },
    #[error("this site is a standby: it follows the splits of its primary")]
    SplitOnStandby,
    #[error("this site is not following a split that creates shard {group}")]
    SplitUnknownToStandby { group: u32 },
    #[error("only a standby can apply replicated entries")]
    ReplicationOnPrimary,
    #[error("replication has ended: this site is taking over")]
    ReplicationEnded,
    #[error("the standby's replication state has changed since this request was prepared")]
    StaleReplicationState,
    #[error(
        "some shards may have replicated more of the other site's log than the others: the archive must \
         stay available until the replication round completes"
    )]
    ReplicationRoundIncomplete,
    #[error("this site is a standby and needs no fence: stop its nodes instead")]
    FenceOnStandby,
    #[error("this site is not a standby, so it cannot be promoted")]
    PromotionOfPrimary,
    #[error("authentication required: grants are enforced")]
    AnonymousPromotion,
    #[error(transparent)]
    PromotionDenied(AccessDenial),
    #[error(
        "the request id has expired or was already used, so the outcome is unknown: read the current grants, \
         and use a new request id for any retry"
    )]
    UnusableRequestId,
}

impl ChangeError {
    /// Returns the error for the client.
    pub(super) fn to_serve_error(&self) -> ServeError {
        let cause = match self {
            Self::Unauthorised(denial) => return ServeError::from_denial(denial),
            Self::PromotionDenied(denial) => return ServeError::InvalidRequest(denial.into()),
            Self::AccessChangeRejected(AccessChangeError::DecisionNotPermitted(error)) => {
                return if let ProposalAuthorizationError::Denied(denial) = error {
                    ServeError::Forbidden(denial.into())
                } else {
                    ServeError::forbidden(ErrorCause::AccessRule, error)
                };
            }
            Self::UnusableRequestId => return ServeError::unusable_request_id(&self.to_string()),
            Self::AccessChangeRejected(error) => access_change_cause(error),
            Self::AnonymousPromotion => ErrorCause::AccessRule,
            Self::NotInitialised => ErrorCause::NotBootstrapped,
            Self::InvalidClusterSize
            | Self::ZeroNodeId
            | Self::InvalidShardNumber { .. }
            | Self::NoShardNodes
            | Self::DuplicateShardNode { .. } => ErrorCause::InvalidInput,
            Self::TooManyProducts { max } => ErrorCause::LimitExceeded { limit: *max as u64 },
            Self::UnknownNode { node }
            | Self::UnknownNodeToRemove { node }
            | Self::UnknownTargetNode { node } => ErrorCause::UnknownNode { node: *node },
            Self::UnknownShard { group } => ErrorCause::UnknownShard { shard: *group },
            Self::SplitOnStandby => ErrorCause::ReadOnlySite,
            Self::AlreadyInitialised
            | Self::NothingToRestore
            | Self::ProductCurrencyChanged
            | Self::NodeIdTaken { .. }
            | Self::JoinAddressTaken { .. }
            | Self::NewAddressTaken { .. }
            | Self::NodeNotReplaceable { .. }
            | Self::CannotRemoveLastNode { .. }
            | Self::NodeRemovalNotReady { .. }
            | Self::NoOtherNodeForShard { .. }
            | Self::DepartingShardNode { .. }
            | Self::NoReplica { .. }
            | Self::ReplicaExists { .. }
            | Self::StaleBalancerPlan
            | Self::SplitInProgress { .. }
            | Self::NotSplittable { .. }
            | Self::UnknownSplit { .. }
            | Self::SplitAborted
            | Self::SplitTooLateToCancel { .. }
            | Self::SplitUnknownToStandby { .. }
            | Self::ReplicationOnPrimary
            | Self::ReplicationEnded
            | Self::StaleReplicationState
            | Self::ReplicationRoundIncomplete
            | Self::FenceOnStandby
            | Self::PromotionOfPrimary => ErrorCause::Conflict,
        };
        ServeError::invalid(cause, self)
    }
}

fn access_change_cause(error: &AccessChangeError) -> ErrorCause {
    match error {
        AccessChangeError::InvalidProposalChange(error) => match error {
            ProposalError::NotFound(id) => ErrorCause::UnknownProposal { proposal: *id },
            ProposalError::ContentTooLarge { .. } => {
                ErrorCause::LimitExceeded { limit: fen_access::proposal::PROPOSAL_CONTENT_BYTES_MAX as u64 }
            }
            ProposalError::ReasonTooLong => ErrorCause::for_field_path("reason"),
            ProposalError::NotRequester { .. } => ErrorCause::AccessRule,
            ProposalError::TooManyPending
            | ProposalError::NoLongerPending { .. }
            | ProposalError::ReasonCannotBeChanged(_)
            | ProposalError::HashMismatch(_)
            | ProposalError::AlreadyApproved(_) => ErrorCause::Conflict,
        },
        AccessChangeError::ScopeTooLarge { max }
        | AccessChangeError::TooManyGrants { max }
        | AccessChangeError::TooManyPrincipals { max }
        | AccessChangeError::RevocationListsTooLarge { bytes_max: max } => {
            ErrorCause::LimitExceeded { limit: *max as u64 }
        }
        AccessChangeError::InvalidProductId(_)
        | AccessChangeError::SelfAlias(_)
        | AccessChangeError::ScopedAdministrator
        | AccessChangeError::CashCodesWithoutTeller
        | AccessChangeError::GrantToNode(_) => ErrorCause::InvalidInput,
        AccessChangeError::HasAliases(_)
        | AccessChangeError::OfficersMustRemain { .. }
        | AccessChangeError::TooFewOfficersToStartEnforcing { .. } => ErrorCause::Conflict,
        AccessChangeError::DecisionNotPermitted(_)
        | AccessChangeError::SelfApproval { .. }
        | AccessChangeError::ApprovalRequired
        | AccessChangeError::NotAnOfficer(_) => ErrorCause::AccessRule,
    }
}

/// A change that this release cannot read.
#[derive(Debug, Error)]
#[error("cannot decode a cluster directory change: {0}")]
pub(crate) struct UndecodableChange(#[from] serde_json::Error);
