//! What a driver sends: commands without end, each a pure function of its number.

use crate::error::{LoadError, LoadResult};
use crate::workload::Workload;
use fen_ledger::{AccountId, Body, CreateTransferStatus, Reply};

/// The place of an event in its command, and the status that refused it.
pub type RejectedEvent = (u32, &'static str);

/// A stream of commands.
pub trait CommandStream: Sync {
    /// The command of a number.
    fn body(&self, batch: u64) -> Body;

    /// How many events the answer is to; those that were refused are added to `refused`.
    ///
    /// # Errors
    /// Where the answer is one to something else.
    fn check_reply(&self, reply: &Reply, rejected: &mut Vec<RejectedEvent>) -> LoadResult<u64>;

    /// Accounts that a client looks at after the command, where it reads as well.
    fn accounts(&self, _batch: u64) -> Vec<AccountId> {
        Vec::new()
    }
}

/// The refused among outcomes, and how many outcomes there are.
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
        Body::Transfers(self.transfers(batch))
    }

    fn check_reply(&self, reply: &Reply, rejected: &mut Vec<RejectedEvent>) -> LoadResult<u64> {
        let Reply::Transfers(outcomes) = reply else {
            return Err(LoadError::Process("the answer is not one to transfers".to_owned()));
        };
        let created = CreateTransferStatus::Created;
        Ok(collect_rejections(outcomes.iter(), rejected, |outcome| {
            (outcome.status != created).then(|| outcome.status.name())
        }))
    }

    fn accounts(&self, batch: u64) -> Vec<AccountId> {
        self.generate_batch(batch).take(100).map(|(_, order)| self.account_id(order.debit)).collect()
    }
}
