//! Validation rules for creating an account, in the order in which they are checked.

use crate::account::{Account, AccountFlags};
use crate::account_opening::AccountOpening;
use crate::bank_ids::Originator;
use crate::outcome::TimestampedStatus;
use crate::payment::plan::{
    AccountPlan, AccountRejection, PlanningView, TransferRequest, first_difference, reject,
};
use crate::quantity::{AccountSlot, Amount, Timestamp};
use crate::status::{CreateAccountStatus as Status, CreateTransferStatus};
use crate::transfer::Transfer;

/// One event of `create_accounts`, or of `open_accounts` with its additional fields, together with its
/// timestamp.
#[derive(Clone, Copy)]
pub(crate) struct AccountRequest<'a> {
    pub(crate) account: &'a Account,
    pub(crate) opening: Option<&'a AccountOpening>,
    pub(crate) timestamp: Timestamp,
}

impl PlanningView<'_> {
    pub(crate) fn plan_account(&self, request: AccountRequest<'_>) -> Result<AccountPlan, AccountRejection> {
        let account = request.account;
        let rejected_with = |status| Err(reject(status, request.timestamp));
        if account.reserved != 0 || request.opening.is_some_and(|opening| opening.reserved != [0; 3]) {
            return rejected_with(Status::ReservedField);
        }
        if account.flags.has_unknown() {
            return rejected_with(Status::ReservedFlag);
        }
        if account.id.is_zero() {
            return rejected_with(Status::IdMustNotBeZero);
        }
        if account.id.is_max() {
            return rejected_with(Status::IdMustNotBeIntMax);
        }
        if let Some(slot) = self.slot_of(account.id) {
            if !self.book.behaviour().compares_opening_on_account_retry() {
                return Err(existing_account_rejection(request, self.account(slot), AccountFlags::HAS_LIMIT));
            }
            let exists = existing_account_rejection(request, self.account(slot), AccountFlags::ALL_INTERNAL);
            let difference = request.opening.filter(|_| exists.status == Status::Exists);
            let difference =
                difference.and_then(|opening| self.limit_or_opening_balance_mismatch(request, opening, slot));
            return Err(difference.map_or(exists, |status| reject(status, request.timestamp)));
        }
        let both =
            AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS.with(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS);
        if account.flags.contains(both) {
            return rejected_with(Status::FlagsAreMutuallyExclusive);
        }
        if let Some(status) = first_invalid_field(account) {
            return rejected_with(status);
        }
        let limit = request.opening.map_or(Amount::ZERO, |opening| opening.limit);
        if !limit.is_zero() && !can_have_limit(account) {
            return rejected_with(Status::LimitNeedsALimitingFlag);
        }
        if request.opening.is_some_and(AccountOpening::has_debit_and_credit_balance) {
            return rejected_with(Status::OpeningBalanceHasTwoSides);
        }
        let mut opened = *account;
        opened.timestamp = request.timestamp;
        if account.flags.contains(AccountFlags::IMPORTED) {
            let timestamp = account.timestamp;
            if timestamp <= self.last_account_timestamp() || self.has_transfer_timestamp(timestamp) {
                return rejected_with(Status::ImportedEventTimestampMustNotRegress);
            }
            opened.timestamp = timestamp;
        }
        Ok(AccountPlan { account: opened, limit })
    }

    /// Returns the first limit or opening balance in which a request differs from the existing account.
    /// Otherwise a client would assume that it had been applied.
    fn limit_or_opening_balance_mismatch(
        &self,
        request: AccountRequest<'_>,
        opening: &AccountOpening,
        slot: AccountSlot,
    ) -> Option<Status> {
        if !opening.limit.is_zero() && self.was_not_opened_with_limit(opening.limit, slot) {
            return Some(Status::ExistsWithDifferentLimit);
        }
        if !opening.has_balance() {
            return None;
        }
        let transfer = opening.opening_balance_transfer(request.account);
        let (timestamp, chain_start_timestamp, initiator) =
            (request.timestamp, Timestamp::ZERO, Originator::Client);
        let transfer_request =
            TransferRequest { transfer: &transfer, timestamp, chain_start_timestamp, initiator };
        let existing = self
            .find_record(transfer.id)
            .map(|existing| self.duplicate_transfer_outcome(transfer_request, existing).status);
        let was_posted =
            existing == Some(CreateTransferStatus::Exists) && !opening.has_debit_and_credit_balance();
        (!was_posted).then_some(Status::ExistsWithDifferentOpeningBalance)
    }
}

fn first_invalid_field(account: &Account) -> Option<Status> {
    let rules = [
        (!account.debits_pending.is_zero(), Status::DebitsPendingMustBeZero),
        (!account.debits_posted.is_zero(), Status::DebitsPostedMustBeZero),
        (!account.credits_pending.is_zero(), Status::CreditsPendingMustBeZero),
        (!account.credits_posted.is_zero(), Status::CreditsPostedMustBeZero),
        (account.ledger.is_zero(), Status::LedgerMustNotBeZero),
        (account.code.is_zero(), Status::CodeMustNotBeZero),
    ];
    rules.into_iter().find_map(|(is_violated, status)| is_violated.then_some(status))
}

/// Returns the first field in which a repeated request differs from the existing account, or `exists` with
/// the original timestamp. `internal_flags` are set by the book, never by clients.
fn existing_account_rejection(
    request: AccountRequest<'_>,
    existing: &Account,
    internal_flags: AccountFlags,
) -> AccountRejection {
    let stored = Account { flags: existing.flags.without(internal_flags), ..*existing };
    match first_different_field(request.account, &stored) {
        Some(status) => reject(status, request.timestamp),
        None => TimestampedStatus { timestamp: existing.timestamp, status: Status::Exists },
    }
}

fn first_different_field(account: &Account, existing: &Account) -> Option<Status> {
    let rules = [
        (account.flags != existing.flags, Status::ExistsWithDifferentFlags),
        (account.user_data_128 != existing.user_data_128, Status::ExistsWithDifferentUserData128),
        (account.user_data_64 != existing.user_data_64, Status::ExistsWithDifferentUserData64),
        (account.user_data_32 != existing.user_data_32, Status::ExistsWithDifferentUserData32),
        (account.ledger != existing.ledger, Status::ExistsWithDifferentLedger),
        (account.code != existing.code, Status::ExistsWithDifferentCode),
    ];
    rules.into_iter().find_map(|(is_violated, status)| is_violated.then_some(status))
}

impl AccountOpening {
    /// Returns whether this request has been applied, given the account as a lookup returns it, its limit, and the
    /// transfer with [`Self::transfer_id`]. For an opening whose records are in different books.
    pub fn is_applied(&self, existing: &Account, limit: Amount, transfer: Option<&Transfer>) -> bool {
        let requested = self.opening_balance_transfer(&self.account);
        let is_posted = !self.has_debit_and_credit_balance()
            && transfer.is_some_and(|transfer| first_difference(&requested, transfer).is_none());
        self.account.reserved == 0
            && self.reserved == [0; 3]
            && first_different_field(&self.account, existing).is_none()
            && (self.limit.is_zero() || self.limit == limit)
            && (!self.has_balance() || is_posted)
    }
}

/// Returns whether an account has a balance constraint flag for a limit to apply to.
pub(crate) fn can_have_limit(account: &Account) -> bool {
    let limiting =
        AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS.with(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS);
    account.flags.intersects(limiting)
}
