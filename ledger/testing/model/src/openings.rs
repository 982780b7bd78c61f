//! Opening an account with a limit, an opening balance or both, and changing limits.

use crate::accounts::check_well_formed;
use crate::existing;
use crate::{Model, reject_if};
use fen_book::CreateAccountStatus as Status;
use fen_book::{
    Account, AccountFlags, AccountId, AccountOpening, Amount, Behaviour, CreateTransferStatus, LimitChange,
    OpeningStatus, SetLimitStatus, Timestamp, TimestampedStatus, Transfer, TransferFlags,
};

impl Model {
    /// Atomically opens the account and posts its opening balance, or returns the reason for rejection. The
    /// transfer gets the timestamp after the account's.
    pub(crate) fn open_account(
        &mut self,
        request: &AccountOpening,
        clock: Timestamp,
    ) -> TimestampedStatus<OpeningStatus> {
        let account_status = |account| OpeningStatus { account, transfer: None };
        let rejected = |status| TimestampedStatus { timestamp: clock, status };
        if request.reserved != [0; 3] {
            return rejected(account_status(Status::ReservedField));
        }
        if let Err(status) = check_well_formed(&request.account) {
            return rejected(account_status(status));
        }
        if let Some(existing) = self.current_account(request.account.id) {
            let outcome = existing::compare_with_existing_account(&request.account, &existing, clock);
            if outcome.status == Status::Exists
                && self.behaviour_version >= Behaviour::V5
                && let Some(status) = self.limit_or_opening_balance_mismatch(request, clock)
            {
                return rejected(account_status(status));
            }
            return TimestampedStatus {
                timestamp: outcome.timestamp,
                status: account_status(outcome.status),
            };
        }
        let opened = match self.validate_opening(request, clock) {
            Ok(account) => account,
            Err(status) => return rejected(account_status(status)),
        };
        let before = self.clone();
        self.accounts.push(opened);
        if !request.limit.is_zero() {
            self.overdraft_limits.insert(opened.id, request.limit);
        }
        if request.has_balance() {
            let outcome = self.create_transfer(&opening_transfer(request, &opened), next_timestamp(clock));
            if outcome.status != CreateTransferStatus::Created {
                *self = before;
                let transfer = Some(outcome.status);
                return rejected(OpeningStatus { account: Status::OpeningBalanceRefused, transfer });
            }
        }
        TimestampedStatus { timestamp: opened.timestamp, status: account_status(Status::Created) }
    }

    /// Returns the first requested value that differs from how the account was opened. The original limit is
    /// unknown once it has been changed.
    fn limit_or_opening_balance_mismatch(
        &self,
        request: &AccountOpening,
        clock: Timestamp,
    ) -> Option<Status> {
        let id = request.account.id;
        let compares_limit = !request.limit.is_zero() && !self.limit_changed_accounts.contains(&id);
        if compares_limit && request.limit != self.account_limit(id) {
            return Some(Status::ExistsWithDifferentLimit);
        }
        if !request.has_balance() {
            return None;
        }
        let retry = self.clone().create_transfer(&opening_transfer(request, &request.account), clock);
        let is_same = retry.status == CreateTransferStatus::Exists && !request.has_debit_and_credit_balance();
        (!is_same).then_some(Status::ExistsWithDifferentOpeningBalance)
    }

    /// Returns the account to write, or the first violated rule.
    fn validate_opening(&self, request: &AccountOpening, clock: Timestamp) -> Result<Account, Status> {
        self.check_account_fields(&request.account)?;
        reject_if(
            !request.limit.is_zero() && !has_balance_constraint(&request.account),
            Status::LimitNeedsALimitingFlag,
        )?;
        reject_if(
            !request.opening_debit.is_zero() && !request.opening_credit.is_zero(),
            Status::OpeningBalanceHasTwoSides,
        )?;
        self.assign_account_timestamp(&request.account, clock)
    }

    /// Changes the limits of accounts. The last change has the timestamp `timestamp`.
    pub(crate) fn set_limits(
        &mut self,
        changes: &[LimitChange],
        timestamp: Timestamp,
    ) -> Vec<TimestampedStatus<SetLimitStatus>> {
        let mut outcomes = Vec::new();
        for (index, change) in changes.iter().enumerate() {
            let timestamp = crate::batch::event_timestamp(changes.len(), index, 1, timestamp);
            let status = match self.may_set_limit(change) {
                Ok(()) => {
                    self.overdraft_limits.insert(change.account_id, change.limit);
                    self.limit_changed_accounts.insert(change.account_id);
                    SetLimitStatus::Set
                }
                Err(status) => status,
            };
            outcomes.push(TimestampedStatus { timestamp, status });
        }
        outcomes
    }

    fn may_set_limit(&self, change: &LimitChange) -> Result<(), SetLimitStatus> {
        reject_if(change.account_id.is_zero(), SetLimitStatus::IdMustNotBeZero)?;
        reject_if(change.account_id.is_max(), SetLimitStatus::IdMustNotBeIntMax)?;
        let account = self.current_account(change.account_id).ok_or(SetLimitStatus::AccountNotFound)?;
        reject_if(!has_balance_constraint(&account), SetLimitStatus::LimitNeedsALimitingFlag)?;
        let (used, covered) = if account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS) {
            (pending_plus_posted(account.debits_pending, account.debits_posted), account.credits_posted)
        } else {
            (pending_plus_posted(account.credits_pending, account.credits_posted), account.debits_posted)
        };
        reject_if(used.saturating_sub(covered) > change.limit, SetLimitStatus::BalanceExceedsLimit)
    }

    /// Returns the amount by which an account may exceed the bound set by its balance flag.
    pub fn account_limit(&self, id: AccountId) -> Amount {
        self.overdraft_limits.get(&id).copied().unwrap_or_default()
    }
}

/// Builds the transfer that posts an opening balance.
fn opening_transfer(request: &AccountOpening, opened: &Account) -> Transfer {
    let debited = !request.opening_debit.is_zero();
    let imported = opened.flags.contains(AccountFlags::IMPORTED);
    Transfer {
        id: request.transfer_id,
        debit_account_id: if debited { opened.id } else { request.contra_account_id },
        credit_account_id: if debited { request.contra_account_id } else { opened.id },
        amount: if debited { request.opening_debit } else { request.opening_credit },
        ledger: opened.ledger,
        code: opened.code,
        flags: if imported { TransferFlags::IMPORTED } else { TransferFlags::NONE },
        timestamp: if imported { next_timestamp(opened.timestamp) } else { Timestamp::ZERO },
        ..Transfer::default()
    }
}

/// Returns whether one side of an account must not exceed the other.
fn has_balance_constraint(account: &Account) -> bool {
    account.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
        || account.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS)
}

fn pending_plus_posted(pending: Amount, posted: Amount) -> Amount {
    pending.checked_add(posted).expect("pending and posted together stay below 2^128")
}

fn next_timestamp(timestamp: Timestamp) -> Timestamp {
    Timestamp::new(timestamp.get() + 1)
}
