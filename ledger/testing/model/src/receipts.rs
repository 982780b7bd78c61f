//! Transfers that return the balances of their accounts immediately after posting.

use crate::journal::recompute_balances;
use crate::{Model, batch};
use fen_book::{CreateTransferStatus, Timestamp, Transfer, TransferOutcomeWithBalances};

impl Model {
    /// Posts a batch, and recomputes the balances from the journal up to each transfer.
    pub(crate) fn post_with_receipts(
        &mut self,
        events: &[Transfer],
        timestamp: Timestamp,
    ) -> Vec<TransferOutcomeWithBalances> {
        let mut receipts = Vec::new();
        for (event, outcome) in events.iter().zip(batch::apply_batch(self, events, timestamp)) {
            let mut receipt = TransferOutcomeWithBalances { outcome, debit: None, credit: None };
            if outcome.status == CreateTransferStatus::Created {
                let is_match = |transfer: &Transfer| transfer.id == event.id;
                let index = self.journal.iter().position(|entry| entry.transfer().is_some_and(is_match));
                let prefix = &self.journal[..=index.expect("a created transfer is in the journal")];
                let transfer = self.find_transfer(event.id).expect("a created transfer is in the journal");
                receipt.debit = Some(recompute_balances(transfer.debit_account_id, prefix));
                receipt.credit = Some(recompute_balances(transfer.credit_account_id, prefix));
            }
            receipts.push(receipt);
        }
        receipts
    }
}
