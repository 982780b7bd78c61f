//! The reasons why a change to the access control state is rejected.

use crate::check::AccessDenial;
use crate::principal::Principal;
use crate::proposal::ProposalError;
use thiserror::Error;

/// The reason why a principal may not approve or withdraw a proposal.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ProposalAuthorizationError {
    /// This release has no operation with the name in the proposal.
    #[error("'{0}' is not an operation")]
    UnknownOperation(String),
    /// The principal may not perform the proposed operation.
    #[error(transparent)]
    Denied(#[from] AccessDenial),
}

/// The reason why an [`AccessChange`](crate::AccessChange) is rejected.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum AccessChangeError {
    /// The proposal cannot be added or changed.
    #[error(transparent)]
    InvalidProposalChange(#[from] ProposalError),
    /// The caller may not decide on the proposal.
    #[error(transparent)]
    DecisionNotPermitted(#[from] ProposalAuthorizationError),
    /// The approver and the requester are the same person.
    #[error("proposal {id} was made by {requester}: a different person must approve it")]
    SelfApproval {
        /// The proposal's id.
        id: u64,
        /// The principal who made the proposal.
        requester: Principal,
    },
    /// Grants are enforced, and no approved proposal matches the command.
    #[error("grants are enforced: a second security officer must approve this")]
    ApprovalRequired,
    /// The command would leave too few security officers.
    #[error("at least {min} security officers must remain: grant the role to someone else first")]
    OfficersMustRemain {
        /// The minimum number of security officers.
        min: usize,
    },
    /// There are too few security officers to start enforcing grants.
    #[error(
        "{min} security officers are required, because one approves the other's grants; currently: {count}"
    )]
    TooFewOfficersToStartEnforcing {
        /// The minimum number of security officers.
        min: usize,
        /// The current number of security officers.
        count: usize,
    },
    /// The principal who requested enforcement is not a security officer.
    #[error("{0} is not a security officer: only a security officer can close access")]
    NotAnOfficer(Principal),
    /// The role `administrator` was granted with a scope.
    #[error("an administrator can grant any role, so that role cannot have a scope")]
    ScopedAdministrator,
    /// Cash codes were given for a role to which they do not apply.
    #[error("cash codes apply only to the role teller")]
    CashCodesWithoutTeller,
    /// The grantee is a node.
    #[error("{0}: a node certificate is not a client certificate, and nodes cannot be granted roles")]
    GrantToNode(Principal),
    /// The scope lists too many ledgers and products.
    #[error("a grant may list at most {max} ledgers and products")]
    ScopeTooLarge {
        /// The maximum number of ledgers and products in a scope.
        max: usize,
    },
    /// A product id in the scope is not a number.
    #[error("'{0}' is not a valid product id: it must be a number")]
    InvalidProductId(String),
    /// The cluster cannot store another grant.
    #[error("a cluster can store at most {max} grants, including revoked ones")]
    TooManyGrants {
        /// The maximum number of grants.
        max: usize,
    },
    /// The cluster cannot store another principal.
    #[error("a cluster supports at most {max} principals")]
    TooManyPrincipals {
        /// The maximum number of principals.
        max: usize,
    },
    /// The principal would become an alias of itself.
    #[error("{0}: a principal cannot be an alias of itself")]
    SelfAlias(Principal),
    /// The principal has aliases, so it cannot become one.
    #[error("{0}: cannot become an alias, because other principals are already aliases of it")]
    HasAliases(Principal),
    /// The certificate revocation lists are too large.
    #[error("certificate revocation lists must not exceed {bytes_max} bytes")]
    RevocationListsTooLarge {
        /// The maximum total size of the revocation lists, in bytes.
        bytes_max: usize,
    },
}
