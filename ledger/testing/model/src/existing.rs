//! Results for a request whose id already exists: `exists`, or the first field that differs.

use fen_book::{
    Account, CreateAccountStatus, CreateTransferStatus, Timestamp, TimestampedStatus, Transfer, TransferFlags,
};

/// Compares a request with the account's current state, so an account that has since been closed has
/// different flags.
pub(crate) fn compare_with_existing_account(
    request: &Account,
    existing: &Account,
    clock: Timestamp,
) -> TimestampedStatus<CreateAccountStatus> {
    let differences = [
        (request.flags != existing.flags, CreateAccountStatus::ExistsWithDifferentFlags),
        (
            request.user_data_128 != existing.user_data_128,
            CreateAccountStatus::ExistsWithDifferentUserData128,
        ),
        (request.user_data_64 != existing.user_data_64, CreateAccountStatus::ExistsWithDifferentUserData64),
        (request.user_data_32 != existing.user_data_32, CreateAccountStatus::ExistsWithDifferentUserData32),
        (request.ledger != existing.ledger, CreateAccountStatus::ExistsWithDifferentLedger),
        (request.code != existing.code, CreateAccountStatus::ExistsWithDifferentCode),
    ];
    match differences.into_iter().find(|(differs, _)| *differs) {
        Some((_, status)) => TimestampedStatus { timestamp: clock, status },
        None => TimestampedStatus { timestamp: existing.timestamp, status: CreateAccountStatus::Exists },
    }
}

/// Compares a request with the transfer as it was accepted. For a post or void, `pending` is the transfer
/// that it resolved and from which empty fields were inherited.
pub(crate) fn compare_with_existing_transfer(
    request: &Transfer,
    existing: &Transfer,
    pending: Option<&Transfer>,
    clock: Timestamp,
) -> TimestampedStatus<CreateTransferStatus> {
    use CreateTransferStatus as Status;
    if request.flags != existing.flags {
        return TimestampedStatus { timestamp: clock, status: Status::ExistsWithDifferentFlags };
    }
    if request.pending_id != existing.pending_id {
        return TimestampedStatus { timestamp: clock, status: Status::ExistsWithDifferentPendingId };
    }
    if request.timeout != existing.timeout {
        return TimestampedStatus { timestamp: clock, status: Status::ExistsWithDifferentTimeout };
    }
    let effective = match pending {
        Some(pending) => inherit_pending_fields(request, pending),
        None => *request,
    };
    let differences = [
        (effective.debit_account_id != existing.debit_account_id, Status::ExistsWithDifferentDebitAccountId),
        (
            effective.credit_account_id != existing.credit_account_id,
            Status::ExistsWithDifferentCreditAccountId,
        ),
        (!amount_matches_existing(&effective, existing), Status::ExistsWithDifferentAmount),
        (effective.user_data_128 != existing.user_data_128, Status::ExistsWithDifferentUserData128),
        (effective.user_data_64 != existing.user_data_64, Status::ExistsWithDifferentUserData64),
        (effective.user_data_32 != existing.user_data_32, Status::ExistsWithDifferentUserData32),
        (effective.ledger != existing.ledger, Status::ExistsWithDifferentLedger),
        (effective.code != existing.code, Status::ExistsWithDifferentCode),
    ];
    match differences.into_iter().find(|(differs, _)| *differs) {
        Some((_, status)) => TimestampedStatus { timestamp: clock, status },
        None => TimestampedStatus { timestamp: existing.timestamp, status: Status::Exists },
    }
}

/// Returns whether the requested amount is consistent with the amount moved. A balancing transfer's amount is
/// an upper bound.
fn amount_matches_existing(request: &Transfer, existing: &Transfer) -> bool {
    if request.flags.intersects(TransferFlags::BALANCING_DEBIT.with(TransferFlags::BALANCING_CREDIT)) {
        request.amount >= existing.amount
    } else {
        request.amount == existing.amount
    }
}

/// Fills the empty fields of a post or void from its pending transfer.
pub(crate) fn inherit_pending_fields(request: &Transfer, pending: &Transfer) -> Transfer {
    let mut effective = *request;
    if request.debit_account_id.is_zero() {
        effective.debit_account_id = pending.debit_account_id;
    }
    if request.credit_account_id.is_zero() {
        effective.credit_account_id = pending.credit_account_id;
    }
    if request.user_data_128 == 0 {
        effective.user_data_128 = pending.user_data_128;
    }
    if request.user_data_64 == 0 {
        effective.user_data_64 = pending.user_data_64;
    }
    if request.user_data_32 == 0 {
        effective.user_data_32 = pending.user_data_32;
    }
    if request.ledger.is_zero() {
        effective.ledger = pending.ledger;
    }
    if request.code.is_zero() {
        effective.code = pending.code;
    }
    let posts_all = request.flags.contains(TransferFlags::POST_PENDING_TRANSFER) && request.amount.is_max();
    let voids_all = request.flags.contains(TransferFlags::VOID_PENDING_TRANSFER) && request.amount.is_zero();
    if posts_all || voids_all {
        effective.amount = pending.amount;
    }
    effective
}
