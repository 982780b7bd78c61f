//! What clients ask a cluster about access, and what they hear: JSON, the same for `fen access`, gRPC and the console.

use crate::access::{AccessCommand, Grant};
use crate::audit::{AuditEntry, AuditQuery};
use crate::principal::Principal;
use crate::proposal::Proposal;
use serde::{Deserialize, Serialize};

/// One thing that a proposal would change, in words and major units.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ProposalEffect {
    /// Such as `account 1001`, or `overdraft of account 1002`.
    pub what: String,
    /// As it stands.
    pub before: String,
    /// As it would be.
    pub after: String,
}

/// A proposal as one person may see it, with what it would change if it were released at once.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ProposalView {
    /// The proposal.
    #[serde(flatten)]
    pub proposal: Proposal,
    /// What it would change.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub effects: Vec<ProposalEffect>,
    /// Whether who asks may release it.
    #[serde(default)]
    pub may_release: bool,
    /// Whether who asks may withdraw it.
    #[serde(default)]
    pub may_withdraw: bool,
    /// Whether it is about customers whom who asks does not see: then only that it is there is told.
    #[serde(default)]
    pub is_hidden: bool,
}

/// A question or a command.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Request {
    /// Gives or takes a role.
    Order(AccessCommand),
    /// Puts grants in force.
    Close,
    /// The certificates on these lists (X.509 CRL, PEM) are revoked: every node refuses them, and closes their connections.
    RevokeCertificates {
        /// As the authority has signed them.
        lists: String,
    },
    /// The lists of revoked certificates that the cluster goes by; answered by [`AccessReply::Revoked`].
    Revoked,
    /// All grants there ever were; answered by [`AccessReply::List`].
    List,
    /// What waits for a second person, or did; answered by [`AccessReply::Proposals`].
    Proposals,
    /// Says why one's own proposal is to be done, for who releases it.
    Reason {
        /// Which.
        id: u64,
        /// Why, and under which reference.
        reason: String,
    },
    /// Lets a proposal be done, and does it.
    Release {
        /// Which.
        id: u64,
        /// Of what was looked at.
        hash: String,
    },
    /// Takes a proposal back.
    Withdraw {
        /// Which.
        id: u64,
    },
    /// Lines of the audit stream of the node that is asked; answered by [`AccessReply::Audit`].
    Audit(AuditQuery),
    /// Lines of the audit streams of all nodes; answered by [`AccessReply::AuditOfAll`].
    AuditOfAll(AuditQuery),
    /// Who asked for transfers, by their ids in decimal; answered by [`AccessReply::AskedBy`].
    AskedBy(Vec<String>),
    /// Who opened accounts, by their ids in decimal; answered by [`AccessReply::AskedBy`].
    OpenedBy(Vec<String>),
    /// About the customer file, in the JSON of `fen_customers::CustomerRequest`; answered by [`AccessReply::Customers`].
    Customers(serde_json::Value),
    /// A link that logs one browser in to the console of the node that is asked, as who asks; answered by [`AccessReply::Link`].
    Link,
}

/// The answer.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AccessReply {
    /// It is done.
    Done {
        /// What became of it, in words.
        text: String,
    },
    /// Grants, and how strictly they are taken.
    List {
        /// `open`, `watched` or `closed`.
        mode: String,
        /// Whom the cluster takes the asker for.
        you: Option<Principal>,
        /// In the order in which they were given.
        grants: Vec<Grant>,
    },
    /// Proposals, oldest first.
    Proposals(Vec<ProposalView>),
    /// Lists of revoked certificates (X.509 CRL, PEM); empty where there are none.
    Revoked {
        /// As their authorities have signed them.
        lists: String,
    },
    /// Lines, oldest first.
    Audit(Vec<AuditEntry>),
    /// Lines of all nodes.
    AuditOfAll {
        /// Oldest first.
        lines: Vec<AuditEntry>,
        /// Nodes that did not tell theirs, each with the reason.
        silent: Vec<(u64, String)>,
    },
    /// In history's words, with the second person where there was one; empty where nobody was named, absent where it was not
    /// recorded.
    AskedBy(Vec<Option<String>>),
    /// In the JSON of `fen_customers::CustomerReply`.
    Customers(serde_json::Value),
    /// Works once, for an hour.
    Link {
        /// The whole address.
        url: String,
    },
}
