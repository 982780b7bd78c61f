//! Access control requests and responses. The same JSON is used by `fen access`, gRPC and the console.

use crate::access::{AccessCommand, AccessControl, Grant, Scope};
use crate::audit::{AuditEntry, AuditQuery};
use crate::principal::Principal;
use crate::proposal::Proposal;
use crate::role::Role;
use serde::{Deserialize, Serialize};

/// One change that a proposal would make, as text with amounts in major units.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ProposalEffect {
    /// The subject, such as `account 1001` or `overdraft of account 1002`.
    #[serde(rename = "what")]
    pub subject: String,
    /// The subject's value before the proposed change.
    #[serde(rename = "before")]
    pub value_before: String,
    /// The value after the change.
    #[serde(rename = "after")]
    pub value_after: String,
}

/// A proposal as visible to one user, with the changes that it would make if approved now.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ProposalView {
    /// The proposal.
    #[serde(flatten)]
    pub proposal: Proposal,
    /// The changes that the proposal would make.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub effects: Vec<ProposalEffect>,
    /// Whether the caller may approve the proposal.
    #[serde(default)]
    #[serde(rename = "may_release")]
    pub may_approve: bool,
    /// Whether the caller may withdraw the proposal.
    #[serde(default)]
    pub may_withdraw: bool,
    /// Whether the proposal concerns customers that the caller may not see. If so, only its existence is reported.
    #[serde(default)]
    #[serde(rename = "is_hidden")]
    pub are_details_hidden: bool,
}

/// An access control query or command.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum AccessControlRequest {
    /// Grants or revokes a role.
    #[serde(rename = "order")]
    GrantOrRevokeRole(AccessCommand),
    /// Hands access control to the security officers: enforces grants, and ends the role of every administrator.
    #[serde(rename = "close")]
    EnforceGrants,
    /// Revokes the certificates on these lists (X.509 CRL, PEM). Every node rejects them and closes their
    /// connections.
    RevokeCertificates {
        /// The certificate revocation lists, as signed by the CA.
        lists: String,
    },
    /// Returns the certificate revocation lists in effect. The reply is [`AccessReply::RevocationLists`].
    #[serde(rename = "revoked")]
    GetRevocationLists,
    /// Lists all current and past grants. The reply is [`AccessReply::GrantList`].
    #[serde(rename = "list")]
    ListGrants,
    /// Lists pending and past proposals. The reply is [`AccessReply::Proposals`].
    #[serde(rename = "proposals")]
    ListProposals,
    /// Sets the reason on the caller's own proposal, for the approver to read.
    #[serde(rename = "reason")]
    SetProposalReason {
        /// The proposal's id.
        id: u64,
        /// The justification and reference.
        reason: String,
    },
    /// Approves a proposal and executes it.
    #[serde(rename = "release")]
    ApproveProposal {
        /// The proposal's id.
        id: u64,
        /// The hash of the content that was reviewed.
        hash: String,
    },
    /// Withdraws a proposal.
    #[serde(rename = "withdraw")]
    WithdrawProposal {
        /// The proposal's id.
        id: u64,
    },
    /// Queries the audit log of the receiving node. The reply is [`AccessReply::NodeAuditEntries`].
    #[serde(rename = "audit")]
    QueryNodeAuditLog(AuditQuery),
    /// Queries the audit logs of all nodes. The reply is [`AccessReply::ClusterAuditEntries`].
    #[serde(rename = "audit_of_all")]
    QueryAllAuditLogs(AuditQuery),
    /// Looks up the callers who submitted transfers, by decimal id. The reply is [`AccessReply::RecordedCallers`].
    #[serde(rename = "asked_by")]
    LookUpTransferSubmitters(Vec<String>),
    /// Looks up the callers who opened accounts, by decimal id. The reply is [`AccessReply::RecordedCallers`].
    #[serde(rename = "opened_by")]
    LookUpAccountOpeners(Vec<String>),
    /// A customer file request, in the JSON of `fen_customers::CustomerRequest`. The reply is
    /// [`AccessReply::CustomerFileReply`].
    #[serde(rename = "customers")]
    CustomerFileRequest(serde_json::Value),
    /// Creates a link that logs one browser in to the receiving node's console as the caller. The reply is
    /// [`AccessReply::LoginLink`].
    #[serde(rename = "link")]
    CreateLoginLink,
}

/// The response to an access control request.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AccessReply {
    /// The command was executed.
    Done {
        /// A message describing the result.
        text: String,
    },
    /// The grants and the enforcement mode.
    #[serde(rename = "list")]
    GrantList {
        /// The enforcement mode: `open`, `administered` or `closed`.
        mode: String,
        /// The caller's identity, as seen by the cluster.
        #[serde(rename = "you")]
        caller: Option<Principal>,
        /// The grants, in order of creation.
        grants: Vec<Grant>,
    },
    /// Proposals, oldest first.
    Proposals(Vec<ProposalView>),
    /// The certificate revocation lists (X.509 CRL, PEM), or empty if there are none.
    #[serde(rename = "revoked")]
    RevocationLists {
        /// The certificate revocation lists, as signed by their CAs.
        lists: String,
    },
    /// Audit log lines, oldest first.
    #[serde(rename = "audit")]
    NodeAuditEntries(Vec<AuditEntry>),
    /// The audit log lines of all nodes.
    #[serde(rename = "audit_of_all")]
    ClusterAuditEntries {
        /// The audit log lines, oldest first.
        lines: Vec<AuditEntry>,
        /// The nodes that did not respond, each with the reason.
        #[serde(rename = "silent")]
        unresponsive_nodes: Vec<(u64, String)>,
    },
    /// The callers as recorded in history, including any approver. An entry is empty for an anonymous caller,
    /// and absent if not recorded.
    #[serde(rename = "asked_by")]
    RecordedCallers(Vec<Option<String>>),
    /// A customer file response, in the JSON of `fen_customers::CustomerReply`.
    #[serde(rename = "customers")]
    CustomerFileReply(serde_json::Value),
    /// A single-use console login link that is valid for one hour.
    #[serde(rename = "link")]
    LoginLink {
        /// The complete URL.
        url: String,
    },
}

impl AccessCommand {
    /// Returns the principal's roles before and after this grant or revocation.
    pub fn effect_on(&self, access: &AccessControl) -> ProposalEffect {
        let (Self::Grant { principal, .. } | Self::Revoke { principal, .. }) = self;
        let held = access
            .grants()
            .iter()
            .filter(|grant| grant.revoked_at.is_none() && grant.principal == *principal);
        let held: Vec<(Role, &Scope)> = held.map(|grant| (grant.role, &grant.scope)).collect();
        let mut after = held.clone();
        match self {
            Self::Grant { role, scope, .. } => {
                after.retain(|(known, _)| known != role);
                after.push((*role, scope));
            }
            Self::Revoke { role, .. } => after.retain(|(known, _)| role.is_some_and(|role| role != *known)),
        }
        let describe = |roles: &[(Role, &Scope)]| {
            let descriptions: Vec<String> = roles.iter().map(|(role, scope)| scope.describe(*role)).collect();
            if descriptions.is_empty() { "no role".to_owned() } else { descriptions.join("; ") }
        };
        ProposalEffect {
            subject: format!("roles of {principal}"),
            value_before: describe(&held),
            value_after: describe(&after),
        }
    }
}
