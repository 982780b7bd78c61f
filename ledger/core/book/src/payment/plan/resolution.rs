//! Validation rules for posting or voiding a pending transfer, in the order in which they are checked.

use super::{BalanceEffect, SpendingKind, TransferPlan, TransferRejection, TransferRequest};
use crate::account::AccountFlags;
use crate::payment::clearing::is_clearing;
use crate::payment::mark;
use crate::payment::pendings::Pending;
use crate::payment::plan::{PendingState, PlanningView};
use crate::quantity::{Amount, Timestamp};
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{Transfer, TransferFlags};

impl PlanningView<'_> {
    pub(super) fn plan_post_or_void(
        &self,
        request: TransferRequest<'_>,
    ) -> Result<TransferPlan, TransferRejection> {
        if let Some(status) = first_invalid_field(request.transfer) {
            return request.reject_with(status);
        }
        let pending_id = request.transfer.pending_id;
        let reserved = match self.find_reservation_record(pending_id) {
            Some(record) if record.is_money_transfer() => record,
            Some(_) | None => return request.reject_with(Status::PendingTransferNotFound),
        };
        if !reserved.flags.contains(TransferFlags::PENDING) {
            return request.reject_with(Status::PendingTransferNotPending);
        }
        if self.is_payments_account(reserved.credit_account_id, reserved.ledger)
            && !mark::is_release(request.transfer)
        {
            return request.reject_with(Status::CreditAccountIsAControlAccount);
        }
        if let Some(status) = first_mismatch_with_pending(request.transfer, reserved) {
            return request.reject_with(status);
        }
        let amount = resolved_amount(request.transfer, reserved);
        if amount > reserved.amount {
            return request.reject_with(Status::ExceedsPendingTransferAmount);
        }
        if request.has_flags(TransferFlags::VOID_PENDING_TRANSFER) && amount < reserved.amount {
            return request.reject_with(Status::PendingTransferHasDifferentAmount);
        }
        let pending = match self.pending_state(pending_id) {
            PendingState::Open(pending) => pending,
            PendingState::Resolved(record) => return request.reject_with(already_resolved_status(record)),
        };
        if pending.expires_at().is_some_and(|expires_at| expires_at <= request.timestamp) {
            return request.reject_with(Status::PendingTransferExpired);
        }
        let timestamp = self.resolution_timestamp(request)?;
        self.check_accounts_open(request, pending)?;
        let spending_kind = if self.replaces_earlier_reservation(request) {
            SpendingKind::Exempt(Timestamp::ZERO)
        } else {
            SpendingKind::CountedPayment
        };
        Ok(TransferPlan { spending_kind, ..build_resolution_plan(request, pending, amount, timestamp) })
    }

    fn resolution_timestamp(&self, request: TransferRequest<'_>) -> Result<Timestamp, TransferRejection> {
        if !request.has_flags(TransferFlags::IMPORTED) {
            return Ok(request.timestamp);
        }
        let timestamp = request.transfer.timestamp;
        if self.transfer_timestamp_regresses(timestamp) {
            return request.reject_with(Status::ImportedEventTimestampMustNotRegress);
        }
        Ok(timestamp)
    }

    /// Checks that both accounts are open. A closed account accepts only voids and transfers that another
    /// shard relies on.
    fn check_accounts_open(
        &self,
        request: TransferRequest<'_>,
        pending: &Pending,
    ) -> Result<(), TransferRejection> {
        let Transfer { debit_account_id, credit_account_id, .. } = pending.transfer;
        let is_relied_on = is_clearing(debit_account_id)
            || (is_clearing(credit_account_id) && !self.context.cross_shard.has_client_posts);
        if request.has_flags(TransferFlags::VOID_PENDING_TRANSFER) || is_relied_on {
            return Ok(());
        }
        if self.account(pending.debit).flags.contains(AccountFlags::CLOSED) {
            return request.reject_with(Status::DebitAccountAlreadyClosed);
        }
        if self.account(pending.credit).flags.contains(AccountFlags::CLOSED)
            || self.context.cross_shard.posts_to_closed_payees.contains(&request.transfer.id)
        {
            return request.reject_with(Status::CreditAccountAlreadyClosed);
        }
        Ok(())
    }
}

fn first_invalid_field(transfer: &Transfer) -> Option<Status> {
    let flags = transfer.flags;
    let both = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
    let incompatible = TransferFlags::PENDING
        .with(TransferFlags::BALANCING_DEBIT)
        .with(TransferFlags::BALANCING_CREDIT)
        .with(TransferFlags::CLOSING_DEBIT)
        .with(TransferFlags::CLOSING_CREDIT);
    let rules = [
        (flags.contains(both) || flags.intersects(incompatible), Status::FlagsAreMutuallyExclusive),
        (transfer.pending_id.is_zero(), Status::PendingIdMustNotBeZero),
        (transfer.pending_id.is_max(), Status::PendingIdMustNotBeIntMax),
        (transfer.pending_id == transfer.id, Status::PendingIdMustBeDifferent),
        (!transfer.timeout.is_zero(), Status::TimeoutReservedForPendingTransfer),
    ];
    rules.into_iter().find_map(|(is_violated, status)| is_violated.then_some(status))
}

/// Returns the first specified field that differs from the pending transfer.
fn first_mismatch_with_pending(transfer: &Transfer, reserved: &Transfer) -> Option<Status> {
    let debit = transfer.debit_account_id;
    let credit = transfer.credit_account_id;
    let rules = [
        (
            !debit.is_zero() && debit != reserved.debit_account_id,
            Status::PendingTransferHasDifferentDebitAccountId,
        ),
        (
            !credit.is_zero() && credit != reserved.credit_account_id,
            Status::PendingTransferHasDifferentCreditAccountId,
        ),
        (
            !transfer.ledger.is_zero() && transfer.ledger != reserved.ledger,
            Status::PendingTransferHasDifferentLedger,
        ),
        (!transfer.code.is_zero() && transfer.code != reserved.code, Status::PendingTransferHasDifferentCode),
    ];
    rules.into_iter().find_map(|(is_violated, status)| is_violated.then_some(status))
}

/// Returns the amount to resolve. Zero in a void and the maximum in a post both mean the full reserved
/// amount.
pub(super) fn resolved_amount(transfer: &Transfer, reserved: &Transfer) -> Amount {
    let is_full_amount = if transfer.flags.contains(TransferFlags::VOID_PENDING_TRANSFER) {
        transfer.amount.is_zero()
    } else {
        transfer.amount.is_max()
    };
    if is_full_amount { reserved.amount } else { transfer.amount }
}

fn already_resolved_status(record: &Transfer) -> Status {
    if record.flags.contains(TransferFlags::EXPIRY) {
        Status::PendingTransferExpired
    } else if record.flags.contains(TransferFlags::POST_PENDING_TRANSFER) {
        Status::PendingTransferAlreadyPosted
    } else {
        Status::PendingTransferAlreadyVoided
    }
}

fn build_resolution_plan(
    request: TransferRequest<'_>,
    pending: &Pending,
    amount: Amount,
    timestamp: Timestamp,
) -> TransferPlan {
    let transfer = request.transfer;
    let reserved = &pending.transfer;
    let record = Transfer {
        id: transfer.id,
        debit_account_id: reserved.debit_account_id,
        credit_account_id: reserved.credit_account_id,
        amount,
        pending_id: transfer.pending_id,
        user_data_128: if transfer.user_data_128 == 0 {
            reserved.user_data_128
        } else {
            transfer.user_data_128
        },
        user_data_64: if transfer.user_data_64 == 0 { reserved.user_data_64 } else { transfer.user_data_64 },
        user_data_32: if transfer.user_data_32 == 0 { reserved.user_data_32 } else { transfer.user_data_32 },
        timeout: transfer.timeout,
        ledger: reserved.ledger,
        code: reserved.code,
        flags: transfer.flags,
        timestamp,
    };
    let effect = if request.has_flags(TransferFlags::VOID_PENDING_TRANSFER) {
        BalanceEffect::Release { reserved: reserved.amount, flags: reserved.flags }
    } else {
        BalanceEffect::PostReservation { reserved: reserved.amount }
    };
    let (debit, credit) = (pending.debit, pending.credit);
    TransferPlan {
        record,
        debit,
        credit,
        chain_start_timestamp: timestamp,
        effect,
        spending_kind: SpendingKind::CountedPayment,
    }
}
