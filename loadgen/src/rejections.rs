//! A compact record of a run's results: only rejections are stored, and every other event succeeded.

use crate::error::{LoadError, LoadResult};
use fen_book::agreement::status::AgreementStatus;
use fen_book::loan::status::LoanStatus;
use fen_book::receivables::status::ReceivableStatus;
use fen_ledger::{CreateAccountStatus, CreateTransferStatus, LoanReply, Reply, TimestampedStatus};
use std::collections::BTreeMap;

/// An event's index in its command, and its rejection status.
pub type RejectedEvent = (u32, &'static str);

/// Returns the number of accepted events in a reply, and the rejected events. `exists` is a success: it answers a client's retry.
///
/// # Errors
/// Returns an error if the reply is to a kind of command that no workload sends.
pub fn split_reply(reply: &Reply) -> LoadResult<(u64, Vec<RejectedEvent>)> {
    fn split<S: Copy + PartialEq>(
        outcomes: &[TimestampedStatus<S>],
        successes: &[S],
        name: fn(S) -> &'static str,
    ) -> (u64, Vec<RejectedEvent>) {
        let failures = (0..).zip(outcomes).filter(|(_, outcome)| !successes.contains(&outcome.status));
        let rejected: Vec<_> = failures.map(|(index, outcome)| (index, name(outcome.status))).collect();
        ((outcomes.len() - rejected.len()) as u64, rejected)
    }
    const OPENED: [CreateAccountStatus; 2] = [CreateAccountStatus::Created, CreateAccountStatus::Exists];
    Ok(match reply {
        Reply::Transfers(outcomes) => split(
            outcomes,
            &[CreateTransferStatus::Created, CreateTransferStatus::Exists],
            CreateTransferStatus::name,
        ),
        Reply::Accounts(outcomes) => split(outcomes, &OPENED, CreateAccountStatus::name),
        Reply::Openings(outcomes) => {
            let accounts = outcomes.iter().map(|outcome| TimestampedStatus {
                timestamp: outcome.timestamp,
                status: outcome.status.account,
            });
            split(&accounts.collect::<Vec<_>>(), &OPENED, CreateAccountStatus::name)
        }
        Reply::Loans(LoanReply::Orders(outcomes)) => {
            split(outcomes, &[LoanStatus::Created, LoanStatus::Exists], LoanStatus::name)
        }
        Reply::Agreements(outcomes) => {
            let [created, exists] =
                [ReceivableStatus::Created, ReceivableStatus::Exists].map(AgreementStatus::Receivable);
            split(outcomes, &[AgreementStatus::Created, created, exists], AgreementStatus::name)
        }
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
#[derive(Clone, Default, Debug)]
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
            *counts.entry((*status).to_owned()).or_insert(0) += 1;
        }
        counts
    }

    /// Returns the indices of a batch's rejected events, in ascending order.
    pub fn rejected_indices(&self, batch: u64) -> impl Iterator<Item = u32> + '_ {
        self.rejections.get(&batch).map_or(&[][..], Vec::as_slice).iter().map(|(index, _)| *index)
    }
}
