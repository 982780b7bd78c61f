//! Access control requests and responses. The same JSON is used by `fen access`, gRPC and the console.

use crate::access::{AccessCommand, Grant};
use crate::audit::{AuditEntry, AuditQuery};
use crate::principal::Principal;
use crate::proposal::Proposal;
use serde::{Deserialize, Serialize};

/// One change that a proposal would make, as text with amounts in major units.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ProposalEffect {
    /// The subject, such as `account 1001` or `overdraft of account 1002`.
    pub what: String,
    /// The current value.
    pub before: String,
    /// The value after the change.
    pub after: String,
}

/// A proposal as visible to one user, with the changes that it would make if approved now.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ProposalView {
    /// The proposal.
    #[serde(flatten)]
    pub proposal: Proposal,
    /// The changes that it would make.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub effects: Vec<ProposalEffect>,
    /// Whether the caller may approve it.
    #[serde(default)]
    pub may_release: bool,
    /// Whether the caller may withdraw it.
    #[serde(default)]
    pub may_withdraw: bool,
    /// Whether it concerns customers that the caller may not see. If so, only its existence is reported.
    #[serde(default)]
    pub is_hidden: bool,
}

/// An access control query or command.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum AccessControlRequest {
    /// Grants or revokes a role.
    Order(AccessCommand),
    /// Starts enforcing grants.
    Close,
    /// Revokes the certificates on these lists (X.509 CRL, PEM). Every node rejects them and closes their
    /// connections.
    RevokeCertificates {
        /// The lists, as signed by the CA.
        lists: String,
    },
    /// Returns the certificate revocation lists in effect. The reply is [`AccessReply::Revoked`].
    Revoked,
    /// Lists all current and past grants. The reply is [`AccessReply::List`].
    List,
    /// Lists pending and past proposals. The reply is [`AccessReply::Proposals`].
    Proposals,
    /// Sets the reason on the caller's own proposal, for the approver to read.
    Reason {
        /// The proposal's id.
        id: u64,
        /// The justification and reference.
        reason: String,
    },
    /// Approves a proposal and executes it.
    Release {
        /// The proposal's id.
        id: u64,
        /// The hash of the content that was reviewed.
        hash: String,
    },
    /// Withdraws a proposal.
    Withdraw {
        /// The proposal's id.
        id: u64,
    },
    /// Queries the audit log of the receiving node. The reply is [`AccessReply::Audit`].
    Audit(AuditQuery),
    /// Queries the audit logs of all nodes. The reply is [`AccessReply::AuditOfAll`].
    AuditOfAll(AuditQuery),
    /// Looks up the callers who submitted transfers, by decimal id. The reply is [`AccessReply::AskedBy`].
    AskedBy(Vec<String>),
    /// Looks up the callers who opened accounts, by decimal id. The reply is [`AccessReply::AskedBy`].
    OpenedBy(Vec<String>),
    /// A customer file request, in the JSON of `fen_customers::CustomerRequest`. The reply is
    /// [`AccessReply::Customers`].
    Customers(serde_json::Value),
    /// Creates a link that logs one browser in to the receiving node's console as the caller. The reply is
    /// [`AccessReply::Link`].
    Link,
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
    List {
        /// `open`, `watched` or `closed`.
        mode: String,
        /// The caller's identity, as seen by the cluster.
        you: Option<Principal>,
        /// The grants, in order of creation.
        grants: Vec<Grant>,
    },
    /// Proposals, oldest first.
    Proposals(Vec<ProposalView>),
    /// The certificate revocation lists (X.509 CRL, PEM), or empty if there are none.
    Revoked {
        /// The lists, as signed by their CAs.
        lists: String,
    },
    /// Audit log lines, oldest first.
    Audit(Vec<AuditEntry>),
    /// The audit log lines of all nodes.
    AuditOfAll {
        /// The lines, oldest first.
        lines: Vec<AuditEntry>,
        /// The nodes that did not respond, each with the reason.
        silent: Vec<(u64, String)>,
    },
    /// The callers as recorded in history, including any approver. An entry is empty for an anonymous caller,
    /// and absent if not recorded.
    AskedBy(Vec<Option<String>>),
    /// A customer file response, in the JSON of `fen_customers::CustomerReply`.
    Customers(serde_json::Value),
    /// A single-use link that is valid for one hour.
    Link {
        /// The complete URL.
        url: String,
    },
}
