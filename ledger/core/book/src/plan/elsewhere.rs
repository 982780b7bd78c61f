//! What is planned of payments between shards beyond what holds for any transfer: the payee's shard has decided, and the payer's does as it
//! says. See [`clearing`](crate::clearing).

use super::{Effect, Spending, TransferOrder, TransferPlan, TransferRefused};
use crate::plan::View;
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{Transfer, TransferFlags};

impl View<'_> {
    /// Whether a transfer is a step of a payment between shards: only the keeper of a shard's log can say so.
    #[cold]
    pub(super) fn is_between_shards(&self, transfer: &Transfer) -> bool {
        self.book.is_between_shards && !transfer.flags.without(TransferFlags::ELSEWHERE).has_unknown()
    }

    /// Posts a payment that is reserved here, or lets go of it. What the other shard relies on is refused by no state of an account.
    pub(super) fn plan_decision(&self, order: TransferOrder<'_>) -> Result<TransferPlan, TransferRefused> {
        let transfer = order.transfer;
        let Some(pending) = self.book.pendings.unrecorded_with(transfer.id) else {
            return order.no(Status::PendingTransferNotFound);
        };
        let reserved = pending.transfer.amount;
        let known = Transfer { timestamp: order.stamp, ..pending.transfer };
        let (record, effect) = if order.has(TransferFlags::POST_PENDING_TRANSFER) {
            if transfer.amount > reserved {
                return order.no(Status::ExceedsPendingTransferAmount);
            }
            (Transfer { amount: transfer.amount, ..known }, Effect::Settle { reserved })
        } else {
            let flags = TransferFlags::NONE;
            (Transfer { user_data_32: transfer.user_data_32, ..known }, Effect::Release { reserved, flags })
        };
        let (debit, credit) = (pending.debit, pending.credit);
        Ok(TransferPlan { record, debit, credit, chain: order.stamp, effect, spending: Spending::Own })
    }
}
