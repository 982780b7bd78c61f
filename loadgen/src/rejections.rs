//! A compact record of a run's results: only rejections are stored, and every other event succeeded.

use crate::error::{LoadError, LoadResult};
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::receivables::status::ReceivableStatus;
use fen_ledger::{CreateAccountStatus, CreateTransferStatus, LoanReply, Reply, TimestampedStatus};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// An event's index in its command, and its rejection status.
pub type RejectedEvent = (u32, Cow<'static, str>);

/// Returns the number of accepted events in a reply, and the rejected events.
///
/// # Errors
/// Returns an error if the reply is to a kind of command that no workload sends.
pub fn split_reply(reply: &Reply) -> LoadResult<(u64, Vec<RejectedEvent>)> {
    fn split<S>(
        outcomes: &[TimestampedStatus<S>],
        rejection: impl Fn(&S) -> Option<&'static str>,
    ) -> (u64, Vec<RejectedEvent>) {
        let events = (0..).zip(outcomes);
        let rejected: Vec<_> =
            events.filter_map(|(index, outcome)| Some((index, rejection(&outcome.status)?.into()))).collect();
        ((outcomes.len() - rejected.len()) as u64, rejected)
    }
    Ok(match reply {
        Reply::Transfers(outcomes) => {
            split(outcomes, |status| (*status != CreateTransferStatus::Created).then(|| status.name()))
        }
        Reply::Accounts(outcomes) => {
            split(outcomes, |status| (*status != CreateAccountStatus::Created).then(|| status.name()))
        }
        // An account exists already if the client retried the command.
        Reply::Openings(outcomes) => split(outcomes, |status| {
            let is_open =
                matches!(status.account, CreateAccountStatus::Created | CreateAccountStatus::Exists);
            (!is_open).then(|| status.account.name())
        }),
        Reply::Loans(LoanReply::Orders(outcomes)) => {
            split(outcomes, |status| (*status != LoanStatus::Created).then(|| status.name()))
        }
        Reply::Agreements(outcomes) => split(outcomes, |status| {
            let is_created = matches!(
                status,
                AgreementStatus::Created | AgreementStatus::Receivable(ReceivableStatus::Created)
            );
            (!is_created).then(|| status.name())
        }),
        Reply::Loans(LoanReply::Product(_) | LoanReply::DayEnd(_))
        | Reply::Receipts(_)
        | Reply::Limits(_)
        | Reply::ChainEnds(_)
        | Reply::Batch(_)
        | Reply::Done => {
            return Err(LoadError::ChildProcess("unexpected response type".to_owned()));
        }
    })
}

/// The index and status of each rejected event of a run, by batch number. All other events succeeded.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct RejectionsByBatch {
    rejections: BTreeMap<u64, Vec<RejectedEvent>>,
}

impl RejectionsByBatch {
    /// Records the rejected events of a batch.
    pub fn record_batch(&mut self, batch: u64, rejected_events: Vec<RejectedEvent>) {
        if !rejected_events.is_empty() {
            self.rejections.insert(batch, rejected_events);
        }
    }

    /// Adds the rejections that another client recorded.
    pub fn merge(&mut self, mut other: Self) {
        self.rejections.append(&mut other.rejections);
    }

    /// Returns the number of rejections for each status.
    pub fn counts_by_status(&self) -> BTreeMap<String, u64> {
        let mut counts = BTreeMap::new();
        for (_, status) in self.rejections.values().flatten() {
            *counts.entry(status.to_string()).or_insert(0) += 1;
        }
        counts
    }

    /// Returns the indices of a batch's rejected events, in ascending order.
    pub fn rejected_indices(&self, batch: u64) -> impl Iterator<Item = u32> + '_ {
        self.rejections.get(&batch).map_or(&[][..], Vec::as_slice).iter().map(|(index, _)| *index)
    }
}
