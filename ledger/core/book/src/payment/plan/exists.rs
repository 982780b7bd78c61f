//! Idempotency checks for a transfer id that already exists. The result is `exists` or the first field that
//! differs.

use super::resolution::resolved_amount;
use super::{TransferRejection, TransferRequest, reject};
use crate::outcome::TimestampedStatus;
use crate::payment::clearing::to_submitted_transfer;
use crate::payment::plan::PlanningView;
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{Transfer, TransferFlags};

impl PlanningView<'_> {
    #[cold]
    pub(crate) fn duplicate_transfer_outcome(
        &self,
        request: TransferRequest<'_>,
        existing: &Transfer,
    ) -> TransferRejection {
        if existing.flags.contains(TransferFlags::BURNED) {
            return reject(previous_failure_status(request, existing), request.timestamp);
        }
        let (requested, recorded) =
            (to_submitted_transfer(request.transfer), to_submitted_transfer(existing));
        let pending_id = request.transfer.pending_id;
        let reserved = || {
            self.find_reservation_record(pending_id)
                .expect("a posted or voided pending transfer has a record")
        };
        let mismatch = compare_with_record(&requested, &recorded, reserved);
        match mismatch {
            Some(status) => reject(status, request.timestamp),
            None => TimestampedStatus { timestamp: existing.timestamp, status: Status::Exists },
        }
    }
}

/// Returns the status for an id that was permanently rejected. For a cross-shard payment, that is the other shard's
/// original reason, unless a single book would have burned the id for it and returned `id_already_failed`.
fn previous_failure_status(request: TransferRequest<'_>, tombstone: &Transfer) -> Status {
    if !request.has_flags(TransferFlags::TO_OTHER_SHARD) {
        return Status::IdAlreadyFailed;
    }
    let stored_status = u16::try_from(tombstone.user_data_32).ok().and_then(Status::from_number);
    let is_repeatable = |status: &Status| *status != Status::Created && !status.burns_id();
    stored_status.filter(is_repeatable).unwrap_or(Status::IdAlreadyFailed)
}

fn first_mismatch_status(rules: &[(bool, Status)]) -> Option<Status> {
    rules.iter().find_map(|(is_violated, status)| is_violated.then_some(*status))
}

/// Returns the first field in which a transfer differs from the record with its id. Fields that a post or
/// void omits are taken from that record.
pub fn first_difference(transfer: &Transfer, existing: &Transfer) -> Option<Status> {
    compare_with_record(transfer, existing, || existing)
}

/// Compares a transfer with its record. A post or void inherits omitted fields from its pending transfer,
/// `reserved`.
fn compare_with_record<'a>(
    transfer: &Transfer,
    existing: &Transfer,
    reserved: impl FnOnce() -> &'a Transfer,
) -> Option<Status> {
    let first = [
        (transfer.flags != existing.flags, Status::ExistsWithDifferentFlags),
        (transfer.pending_id != existing.pending_id, Status::ExistsWithDifferentPendingId),
        (transfer.timeout != existing.timeout, Status::ExistsWithDifferentTimeout),
    ];
    let resolution_flags = TransferFlags::POST_PENDING_TRANSFER.with(TransferFlags::VOID_PENDING_TRANSFER);
    first_mismatch_status(&first).or_else(|| {
        if transfer.flags.intersects(resolution_flags) {
            first_mismatch_status(&resolution_field_mismatches(transfer, existing, reserved()))
        } else {
            first_mismatch_status(&field_mismatches(transfer, existing))
        }
    })
}

/// Like [`field_mismatches`], but treats the zero fields of a post or void as inherited from the pending
/// transfer.
fn resolution_field_mismatches(
    transfer: &Transfer,
    existing: &Transfer,
    reserved: &Transfer,
) -> [(bool, Status); 8] {
    let amount = resolved_amount(transfer, reserved);
    let debit = transfer.debit_account_id;
    let credit = transfer.credit_account_id;
    let or_inherited = |specified: u128, inherited: u128| if specified == 0 { inherited } else { specified };
    let data_64 = or_inherited(u128::from(transfer.user_data_64), u128::from(reserved.user_data_64));
    let data_32 = or_inherited(u128::from(transfer.user_data_32), u128::from(reserved.user_data_32));
    [
        (!debit.is_zero() && debit != existing.debit_account_id, Status::ExistsWithDifferentDebitAccountId),
        (
            !credit.is_zero() && credit != existing.credit_account_id,
            Status::ExistsWithDifferentCreditAccountId,
        ),
        (amount != existing.amount, Status::ExistsWithDifferentAmount),
        (
            or_inherited(transfer.user_data_128, reserved.user_data_128) != existing.user_data_128,
            Status::ExistsWithDifferentUserData128,
        ),
        (data_64 != u128::from(existing.user_data_64), Status::ExistsWithDifferentUserData64),
        (data_32 != u128::from(existing.user_data_32), Status::ExistsWithDifferentUserData32),
        (!transfer.ledger.is_zero() && transfer.ledger != existing.ledger, Status::ExistsWithDifferentLedger),
        (!transfer.code.is_zero() && transfer.code != existing.code, Status::ExistsWithDifferentCode),
    ]
}

/// Compares the fields of a transfer. A balancing transfer's amount is an upper bound, so any amount at least
/// as large as the one moved matches.
fn field_mismatches(transfer: &Transfer, existing: &Transfer) -> [(bool, Status); 8] {
    let balancing = TransferFlags::BALANCING_DEBIT.with(TransferFlags::BALANCING_CREDIT);
    let amount_differs = if transfer.flags.intersects(balancing) {
        transfer.amount < existing.amount
    } else {
        transfer.amount != existing.amount
    };
    [
        (transfer.debit_account_id != existing.debit_account_id, Status::ExistsWithDifferentDebitAccountId),
        (
            transfer.credit_account_id != existing.credit_account_id,
            Status::ExistsWithDifferentCreditAccountId,
        ),
        (amount_differs, Status::ExistsWithDifferentAmount),
        (transfer.user_data_128 != existing.user_data_128, Status::ExistsWithDifferentUserData128),
        (transfer.user_data_64 != existing.user_data_64, Status::ExistsWithDifferentUserData64),
        (transfer.user_data_32 != existing.user_data_32, Status::ExistsWithDifferentUserData32),
        (transfer.ledger != existing.ledger, Status::ExistsWithDifferentLedger),
        (transfer.code != existing.code, Status::ExistsWithDifferentCode),
    ]
}
