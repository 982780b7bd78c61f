//! The input of a driver: an endless stream of commands, each a pure function of its number.

use crate::workload::Workload;
use fen_ledger::{AccountId, Body};

/// A source of ledger commands for the load driver. Each command is a pure function of its number.
pub trait CommandStream: Sync {
    /// Returns the command with the given number.
    fn body(&self, batch: u64) -> Body;

    /// Returns the accounts that a client looks up after the command, in scenarios with reads.
    fn accounts_to_look_up(&self, _batch: u64) -> Vec<AccountId> {
        Vec::new()
    }
}

impl CommandStream for Workload {
    fn body(&self, batch: u64) -> Body {
        Body::Transfers(self.batch_transfers(batch))
    }

    fn accounts_to_look_up(&self, batch: u64) -> Vec<AccountId> {
        self.generate_batch(batch).take(100).map(|(_, order)| self.account_id(order.debit_account)).collect()
    }
}
