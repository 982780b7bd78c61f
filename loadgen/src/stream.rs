//! The input of a driver: an endless stream of commands, each a pure function of its number.

use crate::error::{LoadError, LoadResult};
use crate::workload::Workload;
use fen_ledger::{AccountId, Body, CreateTransferStatus, Reply};

/// An event's index in its command, and its rejection status.
pub type RejectedEvent = (u32, &'static str);

/// A source of ledger commands for the load driver. Each command is a pure function of its number.
pub trait CommandStream: Sync {
    /// Returns the command with the given number.
    fn body(&self, batch: u64) -> Body;

    /// Returns the number of events that the reply covers, and appends the rejected ones to `rejected`.
    ///
    /// # Errors
    /// Returns an error if the reply belongs to a different kind of command.
    fn collect_rejected_events(&self, reply: &Reply, rejected: &mut Vec<RejectedEvent>) -> LoadResult<u64>;

    /// Returns the accounts that a client looks up after the command, in scenarios with reads.
    fn accounts_to_look_up(&self, _batch: u64) -> Vec<AccountId> {
        Vec::new()
    }
}

/// Collects the rejected outcomes and returns the total number of outcomes.
pub(crate) fn collect_rejections<'a, T: 'a>(
    outcomes: impl ExactSizeIterator<Item = &'a T>,
    rejected: &mut Vec<RejectedEvent>,
    status: impl Fn(&T) -> Option<&'static str>,
) -> u64 {
    let count = u64::try_from(outcomes.len()).unwrap_or(u64::MAX);
    rejected.extend((0u32..).zip(outcomes).filter_map(|(index, outcome)| Some((index, status(outcome)?))));
    count
}

impl CommandStream for Workload {
    fn body(&self, batch: u64) -> Body {
        Body::Transfers(self.batch_transfers(batch))
    }

    fn collect_rejected_events(&self, reply: &Reply, rejected: &mut Vec<RejectedEvent>) -> LoadResult<u64> {
        let Reply::Transfers(outcomes) = reply else {
            return Err(LoadError::ChildProcess("unexpected response to a transfer batch".to_owned()));
        };
        let created = CreateTransferStatus::Created;
        Ok(collect_rejections(outcomes.iter(), rejected, |outcome| {
            (outcome.status != created).then(|| outcome.status.name())
        }))
    }

    fn accounts_to_look_up(&self, batch: u64) -> Vec<AccountId> {
        self.generate_batch(batch).take(100).map(|(_, order)| self.account_id(order.debit_account)).collect()
    }
}
