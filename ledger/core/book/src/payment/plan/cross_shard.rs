//! Planning that is specific to cross-shard payments. The payee's shard decides, and the payer's shard
//! applies that decision. See [`clearing`](crate::clearing).

use super::{BalanceEffect, SpendingKind, TransferPlan, TransferRejection, TransferRequest};
use crate::payment::pendings::Pending;
use crate::payment::plan::PlanningView;
use crate::quantity::{AccountSlot, Amount};
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{Transfer, TransferFlags};

impl PlanningView<'_> {
    /// Returns whether a transfer is a step of a cross-shard payment. Only the writer of a shard's log can
    /// mark it as one.
    #[cold]
    pub(super) fn is_cross_shard_step(&self, transfer: &Transfer) -> bool {
        self.context.cross_shard.allows_steps
            && !transfer.flags.without(TransferFlags::CROSS_SHARD).has_unknown()
    }

    /// Posts or voids a payment that is reserved on this shard. The other shard relies on the result, so no
    /// account state can cause a rejection. A post of the largest amount posts the whole reservation.
    #[inline]
    pub(super) fn plan_cross_shard_resolution(
        &self,
        request: TransferRequest<'_>,
    ) -> Result<TransferPlan, TransferRejection> {
        match self.book.pendings.find_in_flight_payment(request.transfer.id) {
            Some(pending) => plan_payment_resolution(request, pending),
            None => request.reject_with(Status::PendingTransferNotFound),
        }
    }

    /// Like [`Self::plan_transfer_in_command`], for a step that reserves or credits a payment between the accounts in these slots.
    #[inline(always)]
    pub(crate) fn plan_payment_step(
        &self,
        request: TransferRequest<'_>,
        slots: [AccountSlot; 2],
        position_in_batch: (&[Transfer], usize),
    ) -> Result<TransferPlan, TransferRejection> {
        self.check_new_id(request)?;
        let plan = self.plan_new_transfer(request, Some(slots))?;
        self.check_client_transfer(request, &plan, position_in_batch)?;
        Ok(plan)
    }
}

/// Plans the post or void of this reserved payment.
#[inline(always)]
pub(crate) fn plan_payment_resolution(
    request: TransferRequest<'_>,
    pending: &Pending,
) -> Result<TransferPlan, TransferRejection> {
    let transfer = request.transfer;
    let reserved = pending.transfer.amount;
    let base_record = Transfer { timestamp: request.timestamp, ..pending.transfer };
    let (record, effect) = if request.has_flags(TransferFlags::POST_PENDING_TRANSFER) {
        let amount = if transfer.amount == Amount::MAX { reserved } else { transfer.amount };
        if amount > reserved {
            return request.reject_with(Status::ExceedsPendingTransferAmount);
        }
        (Transfer { amount, ..base_record }, BalanceEffect::PostReservation { reserved })
    } else {
        let flags = TransferFlags::NONE;
        (
            Transfer { user_data_32: transfer.user_data_32, ..base_record },
            BalanceEffect::Release { reserved, flags },
        )
    };
    let (debit, credit) = (pending.debit, pending.credit);
    Ok(TransferPlan {
        record,
        debit,
        credit,
        chain_start_timestamp: request.timestamp,
        effect,
        spending_kind: SpendingKind::CountedPayment,
    })
}
