//! What waits for a second person: bound to the hash of its content, released by another person, expiring.
//!
//! The content is what was asked for, as the gateway writes it, so that it is done as it was once it is released. The person
//! who releases it names the hash of what was looked at. Limits: [`WAITING_MAX`] wait at once, of [`CONTENT_MAX`] bytes each;
//! of those that have ended the last [`ENDED_MAX`] are kept.

use crate::Principal;
use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// Proposals that wait at once.
pub const PENDING_MAX: usize = 1_000;
/// Those that have ended and are kept.
pub const FINISHED_MAX: usize = 1_000;
/// The longest content.
pub const CONTENT_MAX: usize = 64 << 10;
/// The longest reason.
pub const REASON_MAX: usize = 500;
/// How long one waits.
pub const EXPIRES_AFTER_MS: u64 = 3 * 24 * 3_600 * 1_000;

/// How somebody is told that what they asked for waits for a second person.
pub fn pending_message(reason: &str, id: u64) -> String {
    format!("{reason}{PENDING_MARKER}{id}: fen approve {id}")
}

/// Which proposal such words speak of, if they do.
pub fn proposal_id_in(message: &str) -> Option<u64> {
    let (_, rest) = message.split_once(PENDING_MARKER)?;
    rest.split(':').next()?.parse().ok()
}

const PENDING_MARKER: &str = "; it waits as proposal ";

/// What becomes of one.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProposalState {
    /// It waits, until it expires.
    Waiting,
    /// It may be done.
    Released {
        /// Who let it.
        by: Principal,
        /// When.
        at: u64,
    },
    /// It was released, and is done: released again, nothing happens.
    Done {
        /// Who let it.
        by: Principal,
        /// When.
        at: u64,
    },
    /// It was released, and the books refused it.
    Refused {
        /// Who let it.
        by: Principal,
        /// When.
        at: u64,
        /// In the books' words.
        why: String,
    },
    /// It is not to be done.
    Withdrawn {
        /// Who took it back.
        by: Principal,
        /// When.
        at: u64,
    },
}

/// See the module.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Proposal {
    /// Names it; given when it is taken in.
    #[serde(default)]
    pub id: u64,
    /// The operation's name.
    pub operation: String,
    /// What it is, for people.
    pub text: String,
    /// Why, and under which reference, in the words of who asked for it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// What is to be done, as the gateway reads it.
    pub content: String,
    /// Who asked for it.
    pub by: Principal,
    /// When, in milliseconds since 1970.
    pub made_at: u64,
    /// Until when it can be released.
    pub expires_at: u64,
    /// What became of it.
    pub state: ProposalState,
}

impl Proposal {
    /// A new one.
    pub fn new(operation: crate::Operation, text: String, content: String, by: Principal, at: u64) -> Self {
        Self {
            id: 0,
            operation: operation.name().to_owned(),
            text,
            reason: String::new(),
            content,
            by,
            made_at: at,
            expires_at: at.saturating_add(EXPIRES_AFTER_MS),
            state: ProposalState::Waiting,
        }
    }

    /// What a second person binds their word to: the SHA-256 of operation and content.
    pub fn hash(&self) -> String {
        let mut hasher = Sha256::new();
        hasher.update(self.operation.as_bytes());
        hasher.update([0]);
        hasher.update(self.content.as_bytes());
        HEXLOWER.encode(&hasher.finalize())
    }

    /// Who decided about it, if somebody did.
    pub fn decided_by(&self) -> Option<&Principal> {
        match &self.state {
            ProposalState::Waiting => None,
            ProposalState::Released { by, .. }
            | ProposalState::Done { by, .. }
            | ProposalState::Refused { by, .. }
            | ProposalState::Withdrawn { by, .. } => Some(by),
        }
    }

    /// Leaves out what the books said of it: for who may not see whom it is about.
    pub fn hide_reason(&mut self) {
        if let ProposalState::Refused { why: reason, .. } = &mut self.state {
            reason.clear();
        }
    }

    /// Why the books refused it, if they did.
    pub fn rejection(&self) -> Option<&str> {
        match &self.state {
            ProposalState::Refused { why: reason, .. } => Some(reason),
            ProposalState::Waiting
            | ProposalState::Released { .. }
            | ProposalState::Done { .. }
            | ProposalState::Withdrawn { .. } => None,
        }
    }

    /// How it stands at a moment, in one word.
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

/// All that are kept.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Proposals {
    last: u64,
    list: Vec<Proposal>,
}

impl Proposals {
    /// All that are kept, oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Proposal> {
        self.list.iter()
    }

    /// One of them.
    pub fn get(&self, id: u64) -> Option<&Proposal> {
        self.list.iter().find(|proposal| proposal.id == id)
    }

    /// The one that waits with the same content, of the same principal.
    pub fn find_pending_duplicate(&self, other: &Proposal) -> Option<&Proposal> {
        self.list.iter().rev().find(|proposal| {
            proposal.status_at(other.made_at) == "waiting"
                && proposal.by == other.by
                && proposal.operation == other.operation
                && proposal.content == other.content
        })
    }

    /// The second person who has released the same, of the same principal, not long ago.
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

    /// Takes one in. What waits already is not taken twice.
    pub(crate) fn add(&mut self, proposal: Proposal) -> Result<(), String> {
        if self.find_pending_duplicate(&proposal).is_some() {
            return Ok(());
        }
        if proposal.content.len() > CONTENT_MAX {
            return Err(format!(
                "{} bytes are too much to wait for a second person; the most are {CONTENT_MAX}: send less at once",
                proposal.content.len()
            ));
        }
        if proposal.reason.len() > REASON_MAX {
            return Err(format!("a reason has {REASON_MAX} bytes at most"));
        }
        let now = proposal.made_at;
        let pending_count = self.list.iter().filter(|other| other.status_at(now) == "waiting").count();
        if pending_count >= PENDING_MAX {
            return Err(format!("{PENDING_MAX} proposals wait already: `fen proposals` lists them"));
        }
        let finished = self.list.len() - pending_count;
        if finished >= FINISHED_MAX
            && let Some(index) = self.list.iter().position(|other| other.status_at(now) != "waiting")
        {
            self.list.remove(index);
        }
        self.last += 1;
        self.list.push(Proposal { id: self.last, state: ProposalState::Waiting, ..proposal });
        Ok(())
    }

    /// One that can be decided about.
    pub(crate) fn decidable(&self, id: u64, now: u64) -> Result<&Proposal, String> {
        let proposal = self.get(id).ok_or_else(|| format!("there is no proposal {id}"))?;
        match proposal.status_at(now) {
            // One that was released and not done, as a node was lost, is released once more.
            "waiting" | "released" => Ok(proposal),
            finished => Err(format!("proposal {id} is {finished}: ask for it again")),
        }
    }

    /// Its maker says why, once: who looks at it is to see the same words until it is decided.
    pub(crate) fn set_reason(&mut self, id: u64, by: &Principal, reason: String) -> Result<(), String> {
        if reason.len() > REASON_MAX {
            return Err(format!("a reason has {REASON_MAX} bytes at most"));
        }
        let is_own = |proposal: &&mut Proposal| proposal.id == id && proposal.by == *by;
        let proposal = self.list.iter_mut().find(is_own);
        let proposal = proposal.ok_or_else(|| format!("{by} has not made a proposal {id}"))?;
        if proposal.state != ProposalState::Waiting
            || (!proposal.reason.is_empty() && proposal.reason != reason)
        {
            return Err(format!("proposal {id} has its reason, or is decided"));
        }
        proposal.reason = reason;
        Ok(())
    }

    pub(crate) fn approve(&mut self, id: u64, hash: &str, by: Principal, at: u64) -> Result<(), String> {
        let proposal = self.list.iter_mut().find(|proposal| proposal.id == id);
        let proposal = proposal.ok_or_else(|| format!("there is no proposal {id}"))?;
        if proposal.hash() != hash {
            return Err(format!("proposal {id} is not what was looked at: look at it again"));
        }
        if proposal.state == ProposalState::Waiting {
            proposal.state = ProposalState::Released { by, at };
        }
        Ok(())
    }

    pub(crate) fn withdraw(&mut self, id: u64, by: Principal, at: u64) -> Result<(), String> {
        let proposal = self.list.iter_mut().find(|proposal| proposal.id == id);
        let proposal = proposal.ok_or_else(|| format!("there is no proposal {id}"))?;
        if proposal.state != ProposalState::Waiting {
            return Err(format!("proposal {id} was released already"));
        }
        proposal.state = ProposalState::Withdrawn { by, at };
        Ok(())
    }

    /// Whether one was released and is done.
    pub fn is_done(&self, id: u64) -> bool {
        self.get(id).is_some_and(|proposal| matches!(proposal.state, ProposalState::Done { .. }))
    }

    /// One that was released is done, or was refused by the books, with the reason.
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
    fn proposal_id_is_parsed_from_pending_message() {
        let message = pending_message("write_off: it always needs two: a second person has to release it", 7);
        assert_eq!(proposal_id_in(&message), Some(7), "{message}");
        assert_eq!(proposal_id_in("write_off: person/li lacks the role loan_officer"), None);
    }
}
