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
/// The maximum size of the content, in bytes.
pub const PROPOSAL_CONTENT_BYTES_MAX: usize = 64 << 10;
/// The maximum size of the reason, in bytes.
pub const PROPOSAL_REASON_BYTES_MAX: usize = 500;
/// The time after which a pending proposal expires.
pub const PROPOSAL_LIFETIME_MS: u64 = 3 * 24 * 3_600 * 1_000;

/// Formats the message reporting that a request is awaiting approval as a proposal.
pub fn pending_message(reason: &str, id: u64) -> String {
    format!("{reason}{PENDING_APPROVAL_PHRASE}{id}: fen approve {id}")
}

/// The phrase by which clients of releases 0.2.0 and 0.3.0 recognise such a message.
const PENDING_APPROVAL_PHRASE: &str = "; it waits as proposal ";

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
    Finished {
        /// The proposal's id.
        id: u64,
        /// Its status; see [`Proposal::status_at`].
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
    ReasonFinal(u64),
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
    Waiting,
    /// Approved and ready to execute.
    Released {
        /// The approver.
        by: Principal,
        /// The time of approval.
        at: u64,
    },
    /// Approved and executed. Approving it again has no effect.
    Done {
        /// The approver.
        by: Principal,
        /// The time of approval.
        at: u64,
    },
    /// Approved, but rejected by the ledger.
    Refused {
        /// The approver.
        by: Principal,
        /// The time of approval.
        at: u64,
        /// The ledger's reason for the rejection.
        why: String,
    },
    /// Withdrawn without being executed.
    Withdrawn {
        /// The principal who withdrew it.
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
    /// A human-readable description.
    pub text: String,
    /// The justification and reference, as given by the requester.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// The request to execute, in the gateway's format.
    pub content: String,
    /// The requester.
    pub by: Principal,
    /// The creation time, in milliseconds since 1970.
    pub made_at: u64,
    /// The deadline for approval.
    pub expires_at: u64,
    /// The current state.
    pub state: ProposalState,
}

impl Proposal {
    /// Creates a pending proposal.
    pub fn new(operation: crate::Operation, text: String, content: String, by: Principal, at: u64) -> Self {
        Self {
            id: 0,
            operation: operation.name().to_owned(),
            text,
            reason: String::new(),
            content,
            by,
            made_at: at,
            expires_at: at.saturating_add(PROPOSAL_LIFETIME_MS),
            state: ProposalState::Waiting,
        }
    }

    /// Returns the hash to which an approval is bound: the SHA-256 of the operation and content.
    pub fn approval_hash(&self) -> String {
        let mut hasher = Sha256::new();
        hasher.update(self.operation.as_bytes());
        hasher.update([0]);
        hasher.update(self.content.as_bytes());
        HEXLOWER.encode(&hasher.finalize())
    }

    /// Checks that the request and its reason are small enough to be stored.
    ///
    /// # Errors
    /// Returns an error if either exceeds its limit.
    pub fn check_size(&self) -> Result<(), ProposalError> {
        if self.content.len() > PROPOSAL_CONTENT_BYTES_MAX {
            return Err(ProposalError::ContentTooLarge { bytes: self.content.len() });
        }
        if self.reason.len() > PROPOSAL_REASON_BYTES_MAX {
            return Err(ProposalError::ReasonTooLong);
        }
        Ok(())
    }

    /// Returns the principal who decided the proposal, if any.
    pub fn decided_by(&self) -> Option<&Principal> {
        match &self.state {
            ProposalState::Waiting => None,
            ProposalState::Released { by, .. }
            | ProposalState::Done { by, .. }
            | ProposalState::Refused { by, .. }
            | ProposalState::Withdrawn { by, .. } => Some(by),
        }
    }

    /// Removes the ledger's rejection reason, for viewers who may not see the customer concerned.
    pub fn redact_rejection_reason(&mut self) {
        if let ProposalState::Refused { why: reason, .. } = &mut self.state {
            reason.clear();
        }
    }

    /// Returns the ledger's reason, if it rejected the proposal.
    pub fn rejection_reason(&self) -> Option<&str> {
        match &self.state {
            ProposalState::Refused { why: reason, .. } => Some(reason),
            ProposalState::Waiting
            | ProposalState::Released { .. }
            | ProposalState::Done { .. }
            | ProposalState::Withdrawn { .. } => None,
        }
    }

    /// Returns the status at a point in time, as a single word.
    pub fn status_at(&self, now: u64) -> &'static str {
        match self.state {
            ProposalState::Waiting if now >= self.expires_at => "expired",
            ProposalState::Waiting => "waiting",
            ProposalState::Released { .. } => "released",
            ProposalState::Done { .. } => "done",
            ProposalState::Refused { .. } => "refused",
            ProposalState::Withdrawn { .. } => "withdrawn",
        }
    }
}

/// All retained proposals.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Proposals {
    last: u64,
    list: Vec<Proposal>,
}

impl Proposals {
    /// Iterates over all retained proposals, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Proposal> {
        self.list.iter()
    }

    /// Returns a proposal by id.
    pub fn get(&self, id: u64) -> Option<&Proposal> {
        self.list.iter().find(|proposal| proposal.id == id)
    }

    /// Returns the pending proposal with the same content and requester.
    pub fn find_pending_duplicate(&self, other: &Proposal) -> Option<&Proposal> {
        self.list.iter().rev().find(|proposal| {
            proposal.status_at(other.made_at) == "waiting"
                && proposal.by == other.by
                && proposal.operation == other.operation
                && proposal.content == other.content
        })
    }

    /// Returns the approver of a recent proposal with the same content and requester.
    pub fn approver_of_duplicate(&self, other: &Proposal) -> Option<&Principal> {
        let is_same = |proposal: &&Proposal| {
            proposal.by == other.by
                && proposal.operation == other.operation
                && proposal.content == other.content
        };
        self.list.iter().rev().filter(is_same).find_map(|proposal| match &proposal.state {
            ProposalState::Released { by, .. } | ProposalState::Done { by, .. }
                if other.made_at < proposal.expires_at =>
            {
                Some(by)
            }
            ProposalState::Released { .. }
            | ProposalState::Done { .. }
            | ProposalState::Refused { .. }
            | ProposalState::Waiting
            | ProposalState::Withdrawn { .. } => None,
        })
    }

    /// Adds a proposal, unless an identical one is already pending.
    pub(crate) fn add(&mut self, proposal: Proposal) -> Result<(), ProposalError> {
        if self.find_pending_duplicate(&proposal).is_some() {
            return Ok(());
        }
        proposal.check_size()?;
        let now = proposal.made_at;
        let pending_count = self.list.iter().filter(|other| other.status_at(now) == "waiting").count();
        if pending_count >= PENDING_PROPOSALS_MAX {
            return Err(ProposalError::TooManyPending);
        }
        let finished = self.list.len() - pending_count;
        if finished >= FINISHED_PROPOSALS_MAX
            && let Some(index) = self.list.iter().position(|other| other.status_at(now) != "waiting")
        {
            self.list.remove(index);
        }
        self.last += 1;
        self.list.push(Proposal { id: self.last, state: ProposalState::Waiting, ..proposal });
        Ok(())
    }

    /// Returns a proposal that can still be decided.
    pub(crate) fn find_pending_proposal(&self, id: u64, now: u64) -> Result<&Proposal, ProposalError> {
        let proposal = self.get(id).ok_or(ProposalError::NotFound(id))?;
        match proposal.status_at(now) {
            // A proposal that was approved but not executed, because a node failed, can be approved again.
            "waiting" | "released" => Ok(proposal),
            status => Err(ProposalError::Finished { id, status }),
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
        let is_own = |proposal: &&mut Proposal| proposal.id == id && proposal.by == *by;
        let proposal = self.list.iter_mut().find(is_own);
        let proposal = proposal.ok_or_else(|| ProposalError::NotRequester { id, by: by.clone() })?;
        if proposal.state != ProposalState::Waiting
            || (!proposal.reason.is_empty() && proposal.reason != reason)
        {
            return Err(ProposalError::ReasonFinal(id));
        }
        proposal.reason = reason;
        Ok(())
    }

    pub(crate) fn approve(
        &mut self,
        id: u64,
        hash: &str,
        by: Principal,
        at: u64,
    ) -> Result<(), ProposalError> {
        let proposal = self.list.iter_mut().find(|proposal| proposal.id == id);
        let proposal = proposal.ok_or(ProposalError::NotFound(id))?;
        if proposal.approval_hash() != hash {
            return Err(ProposalError::HashMismatch(id));
        }
        if proposal.state == ProposalState::Waiting {
            proposal.state = ProposalState::Released { by, at };
        }
        Ok(())
    }

    pub(crate) fn withdraw(&mut self, id: u64, by: Principal, at: u64) -> Result<(), ProposalError> {
        let proposal = self.list.iter_mut().find(|proposal| proposal.id == id);
        let proposal = proposal.ok_or(ProposalError::NotFound(id))?;
        if proposal.state != ProposalState::Waiting {
            return Err(ProposalError::AlreadyApproved(id));
        }
        proposal.state = ProposalState::Withdrawn { by, at };
        Ok(())
    }

    /// Returns whether a proposal was approved and executed.
    pub fn is_done(&self, id: u64) -> bool {
        self.get(id).is_some_and(|proposal| matches!(proposal.state, ProposalState::Done { .. }))
    }

    /// Marks an approved proposal as executed, or as rejected by the ledger with the given reason.
    pub(crate) fn finish(&mut self, id: u64, rejected: Option<String>) {
        let proposal = self.list.iter_mut().find(|proposal| proposal.id == id);
        if let Some(proposal) = proposal
            && let ProposalState::Released { by, at } = &proposal.state
        {
            let (by, at) = (by.clone(), *at);
            proposal.state = match rejected {
                Some(reason) => ProposalState::Refused { by, at, why: reason },
                None => ProposalState::Done { by, at },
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
