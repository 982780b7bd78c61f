//! Proposals for maker-checker approval. A proposal is bound to the hash of its content, must be approved by
//! a different person, and expires.
//!
//! The content is the request as serialized by the gateway, so it is executed unchanged after approval. The
//! approver supplies the hash of the content that they reviewed. Limits: at most [`PENDING_PROPOSALS_MAX`] pending
//! proposals of [`PROPOSAL_CONTENT_BYTES_MAX`] bytes each. The last [`FINISHED_PROPOSALS_MAX`] finished proposals are retained.

use crate::Principal;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use thiserror::Error;

/// The maximum number of pending proposals.
pub const PENDING_PROPOSALS_MAX: usize = 1_000;
/// The maximum number of finished proposals retained.
pub const FINISHED_PROPOSALS_MAX: usize = 1_000;
/// The maximum size of a proposal's content, in bytes.
pub const PROPOSAL_CONTENT_BYTES_MAX: usize = 64 << 10;
/// The maximum size of the requester's reason for a proposal, in bytes.
pub const PROPOSAL_REASON_BYTES_MAX: usize = 500;
/// The time after which a pending proposal expires.
pub const PROPOSAL_LIFETIME_MS: u64 = 3 * 24 * 3_600 * 1_000;

/// Formats the message reporting that a request is awaiting approval as a proposal.
pub fn pending_message(reason: &str, id: u64) -> String {
    format!("{reason}; it waits as proposal {id}: fen approve {id}")
}

/// The reason why a proposal cannot be added or changed.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ProposalError {
    /// The content exceeds [`PROPOSAL_CONTENT_BYTES_MAX`].
    #[error(
        "the request needs approval, but its {bytes} bytes are too large for a proposal; the maximum is \
         {PROPOSAL_CONTENT_BYTES_MAX}: send less at once"
    )]
    ContentTooLarge {
        /// The size of the content.
        bytes: usize,
    },
    /// The reason exceeds [`PROPOSAL_REASON_BYTES_MAX`].
    #[error("a reason may have at most {PROPOSAL_REASON_BYTES_MAX} bytes")]
    ReasonTooLong,
    /// [`PENDING_PROPOSALS_MAX`] proposals are pending.
    #[error("{PENDING_PROPOSALS_MAX} proposals are already pending: `fen proposals` lists them")]
    TooManyPending,
    /// No retained proposal has this id.
    #[error("proposal {0} does not exist")]
    NotFound(u64),
    /// The proposal can no longer be decided.
    #[error("proposal {id} is {status}: submit the request again")]
    NoLongerPending {
        /// The proposal's id.
        id: u64,
        /// The proposal's effective status, as returned by [`Proposal::status_at`].
        status: &'static str,
    },
    /// The caller has made no proposal with this id.
    #[error("{by} is not the requester of proposal {id}")]
    NotRequester {
        /// The proposal's id.
        id: u64,
        /// The caller.
        by: Principal,
    },
    /// The proposal's reason can no longer be set.
    #[error("proposal {0} already has a reason or has been decided")]
    ReasonCannotBeChanged(u64),
    /// The approver's hash does not match the proposal's content.
    #[error("proposal {0} differs from what was reviewed: review it again")]
    HashMismatch(u64),
    /// The proposal is approved, so it cannot be withdrawn.
    #[error("proposal {0} was already approved")]
    AlreadyApproved(u64),
}

/// The state of a proposal.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProposalState {
    /// Pending until it is decided or expires.
    #[serde(rename = "waiting")]
    Pending,
    /// Approved and ready to execute.
    #[serde(rename = "released")]
    Approved {
        /// The approver.
        by: Principal,
        /// The time of approval.
        at: u64,
    },
    /// Approved and executed. Approving it again has no effect.
    #[serde(rename = "done")]
    Executed {
        /// The approver.
        by: Principal,
        /// The time of approval.
        at: u64,
    },
    /// Approved, but rejected by the ledger.
    #[serde(rename = "refused")]
    RejectedByLedger {
        /// The approver.
        by: Principal,
        /// The time of approval.
        at: u64,
        /// The ledger's reason for the rejection.
        #[serde(rename = "why")]
        reason: String,
    },
    /// Withdrawn without being executed.
    Withdrawn {
        /// The principal who withdrew the proposal.
        by: Principal,
        /// The time of withdrawal.
        at: u64,
    },
}

/// A request awaiting maker-checker approval. See the module documentation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Proposal {
    /// The proposal's id, assigned when it is added.
    #[serde(default)]
    pub id: u64,
    /// The operation's name.
    pub operation: String,
    /// A human-readable description of the proposed request.
    #[serde(rename = "text")]
    pub description: String,
    /// The justification and reference, as given by the requester.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[serde(rename = "reason")]
    pub justification: String,
    /// The request to execute, in the gateway's format.
    #[serde(rename = "content")]
    pub encoded_request: String,
    /// The requester.
    #[serde(rename = "by")]
    pub requester: Principal,
    /// The creation time, in milliseconds since 1970.
    #[serde(rename = "made_at")]
    pub created_at_ms: u64,
    /// The deadline for approval.
    #[serde(rename = "expires_at")]
    pub expires_at_ms: u64,
    /// The proposal's current state.
    pub state: ProposalState,
}

impl Proposal {
    /// Creates a pending proposal.
    pub fn new(
        operation: crate::Operation,
        description: String,
        encoded_request: String,
        requester: Principal,
        at: u64,
    ) -> Self {
        Self {
            id: 0,
            operation: operation.name().to_owned(),
            description,
            justification: String::new(),
            encoded_request,
            requester,
            created_at_ms: at,
            expires_at_ms: at.saturating_add(PROPOSAL_LIFETIME_MS),
            state: ProposalState::Pending,
        }
    }

    /// Returns the hash to which an approval is bound: the SHA-256 of the operation and content.
    pub fn approval_hash(&self) -> String {
        let mut hasher = Sha256::new();
        hasher.update(self.operation.as_bytes());
        hasher.update([0]);
        hasher.update(self.encoded_request.as_bytes());
        HEXLOWER.encode(&hasher.finalize())
    }

    /// Checks that the request and its reason are small enough to be stored.
    ///
    /// # Errors
    /// Returns an error if either exceeds its limit.
    pub fn check_size(&self) -> Result<(), ProposalError> {
        if self.encoded_request.len() > PROPOSAL_CONTENT_BYTES_MAX {
            return Err(ProposalError::ContentTooLarge { bytes: self.encoded_request.len() });
        }
        if self.justification.len() > PROPOSAL_REASON_BYTES_MAX {
            return Err(ProposalError::ReasonTooLong);
        }
        Ok(())
    }

    /// Returns the principal who decided the proposal, if any.
    pub fn decided_by(&self) -> Option<&Principal> {
        match &self.state {
            ProposalState::Pending => None,
            ProposalState::Approved { by, .. }
            | ProposalState::Executed { by, .. }
            | ProposalState::RejectedByLedger { by, .. }
            | ProposalState::Withdrawn { by, .. } => Some(by),
        }
    }

    /// Removes the ledger's rejection reason, for viewers who may not see the customer concerned.
    pub fn redact_rejection_reason(&mut self) {
        if let ProposalState::RejectedByLedger { reason, .. } = &mut self.state {
            reason.clear();
        }
    }

    /// Returns the ledger's reason, if it rejected the proposal.
    pub fn rejection_reason(&self) -> Option<&str> {
        match &self.state {
            ProposalState::RejectedByLedger { reason, .. } => Some(reason),
            ProposalState::Pending
            | ProposalState::Approved { .. }
            | ProposalState::Executed { .. }
            | ProposalState::Withdrawn { .. } => None,
        }
    }

    /// Returns the status at a point in time, as a single word.
    pub fn status_at(&self, now: u64) -> &'static str {
        match self.state {
            ProposalState::Pending if now >= self.expires_at_ms => "expired",
            ProposalState::Pending => "waiting",
            ProposalState::Approved { .. } => "released",
            ProposalState::Executed { .. } => "done",
            ProposalState::RejectedByLedger { .. } => "refused",
            ProposalState::Withdrawn { .. } => "withdrawn",
        }
    }

    /// Returns whether the proposal awaits approval at a point in time, or is approved but unfinished.
    pub fn is_open_at(&self, now: u64) -> bool {
        matches!(self.status_at(now), "waiting" | "released")
    }
}

/// All retained proposals.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Proposals {
    #[serde(rename = "last")]
    last_proposal_id: u64,
    #[serde(rename = "list")]
    retained_proposals: Vec<Proposal>,
}

impl Proposals {
    /// Iterates over all retained proposals, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Proposal> {
        self.retained_proposals.iter()
    }

    /// Returns a proposal by id.
    pub fn get(&self, id: u64) -> Option<&Proposal> {
        self.retained_proposals.iter().find(|proposal| proposal.id == id)
    }

    /// Returns the pending proposal with the same content and requester.
    pub fn find_pending_duplicate(&self, other: &Proposal) -> Option<&Proposal> {
        self.retained_proposals.iter().rev().find(|proposal| {
            proposal.status_at(other.created_at_ms) == "waiting"
                && proposal.requester == other.requester
                && proposal.operation == other.operation
                && proposal.encoded_request == other.encoded_request
        })
    }

    /// Returns the approver of a recent proposal with the same content and requester.
    pub fn approver_of_duplicate(&self, other: &Proposal) -> Option<&Principal> {
        let is_same = |proposal: &&Proposal| {
            proposal.requester == other.requester
                && proposal.operation == other.operation
                && proposal.encoded_request == other.encoded_request
        };
        self.retained_proposals.iter().rev().filter(is_same).find_map(|proposal| match &proposal.state {
            ProposalState::Approved { by, .. } | ProposalState::Executed { by, .. }
                if other.created_at_ms < proposal.expires_at_ms =>
            {
                Some(by)
            }
            ProposalState::Approved { .. }
            | ProposalState::Executed { .. }
            | ProposalState::RejectedByLedger { .. }
            | ProposalState::Pending
            | ProposalState::Withdrawn { .. } => None,
        })
    }

    /// Adds a proposal, unless an identical one is already pending.
    pub(crate) fn add(&mut self, proposal: Proposal) -> Result<(), ProposalError> {
        if self.find_pending_duplicate(&proposal).is_some() {
            return Ok(());
        }
        proposal.check_size()?;
        let now = proposal.created_at_ms;
        let pending_count =
            self.retained_proposals.iter().filter(|other| other.status_at(now) == "waiting").count();
        if pending_count >= PENDING_PROPOSALS_MAX {
            return Err(ProposalError::TooManyPending);
        }
        let finished = self.retained_proposals.len() - pending_count;
        if finished >= FINISHED_PROPOSALS_MAX
            && let Some(index) =
                self.retained_proposals.iter().position(|other| other.status_at(now) != "waiting")
        {
            self.retained_proposals.remove(index);
        }
        self.last_proposal_id += 1;
        self.retained_proposals.push(Proposal {
            id: self.last_proposal_id,
            state: ProposalState::Pending,
            ..proposal
        });
        Ok(())
    }

    /// Returns a proposal that can still be decided.
    pub(crate) fn find_pending_proposal(&self, id: u64, now: u64) -> Result<&Proposal, ProposalError> {
        let proposal = self.get(id).ok_or(ProposalError::NotFound(id))?;
        // A proposal whose execution was interrupted can be approved again.
        if proposal.is_open_at(now) {
            Ok(proposal)
        } else {
            Err(ProposalError::NoLongerPending { id, status: proposal.status_at(now) })
        }
    }

    /// Sets the requester's reason. It can be set only once, so that reviewers see the same text until the
    /// proposal is decided.
    pub(crate) fn set_reason(
        &mut self,
        id: u64,
        by: &Principal,
        reason: String,
    ) -> Result<(), ProposalError> {
        if reason.len() > PROPOSAL_REASON_BYTES_MAX {
            return Err(ProposalError::ReasonTooLong);
        }
        let is_own = |proposal: &&mut Proposal| proposal.id == id && proposal.requester == *by;
        let proposal = self.retained_proposals.iter_mut().find(is_own);
        let proposal = proposal.ok_or_else(|| ProposalError::NotRequester { id, by: by.clone() })?;
        if proposal.state != ProposalState::Pending
            || (!proposal.justification.is_empty() && proposal.justification != reason)
        {
            return Err(ProposalError::ReasonCannotBeChanged(id));
        }
        proposal.justification = reason;
        Ok(())
    }

    pub(crate) fn approve(
        &mut self,
        id: u64,
        hash: &str,
        by: Principal,
        at: u64,
    ) -> Result<(), ProposalError> {
        let proposal = self.retained_proposals.iter_mut().find(|proposal| proposal.id == id);
        let proposal = proposal.ok_or(ProposalError::NotFound(id))?;
        if proposal.approval_hash() != hash {
            return Err(ProposalError::HashMismatch(id));
        }
        if proposal.state == ProposalState::Pending {
            proposal.state = ProposalState::Approved { by, at };
        }
        Ok(())
    }

    pub(crate) fn withdraw(&mut self, id: u64, by: Principal, at: u64) -> Result<(), ProposalError> {
        let proposal = self.retained_proposals.iter_mut().find(|proposal| proposal.id == id);
        let proposal = proposal.ok_or(ProposalError::NotFound(id))?;
        if proposal.state != ProposalState::Pending {
            return Err(ProposalError::AlreadyApproved(id));
        }
        proposal.state = ProposalState::Withdrawn { by, at };
        Ok(())
    }

    /// Returns whether a proposal was approved and executed.
    pub fn is_done(&self, id: u64) -> bool {
        self.get(id).is_some_and(|proposal| matches!(proposal.state, ProposalState::Executed { .. }))
    }

    /// Marks an approved proposal as executed, or as rejected by the ledger with the given reason.
    pub(crate) fn finish(&mut self, id: u64, rejected: Option<String>) {
        let proposal = self.retained_proposals.iter_mut().find(|proposal| proposal.id == id);
        if let Some(proposal) = proposal
            && let ProposalState::Approved { by, at } = &proposal.state
        {
            let (by, at) = (by.clone(), *at);
            proposal.state = match rejected {
                Some(reason) => ProposalState::RejectedByLedger { by, at, reason },
                None => ProposalState::Executed { by, at },
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pending_message_keeps_the_released_format() {
        assert_eq!(pending_message("why", 7), "why; it waits as proposal 7: fen approve 7");
    }
}
