//! The rules for opening an account, in validation order.

use crate::existing;
use crate::{Model, reject_if};
use fen_book::CreateAccountStatus as Status;
use fen_book::{Account, AccountFlags, AccountId, Timestamp, TimestampedStatus};

impl Model {
    /// Opens the account, or returns the reason for rejecting it.
    pub(crate) fn create_account(
        &mut self,
        request: &Account,
        clock: Timestamp,
    ) -> TimestampedStatus<Status> {
        if let Err(status) = check_well_formed(request) {
            return TimestampedStatus { timestamp: clock, status };
        }
        if let Some(existing) = self.current_account(request.id) {
            return existing::compare_with_existing_account(request, &existing, clock);
        }
        match self.validate_new_account(request, clock) {
            Ok(account) => {
                self.accounts.push(account);
                TimestampedStatus { timestamp: account.timestamp, status: Status::Created }
            }
            Err(status) => TimestampedStatus { timestamp: clock, status },
        }
    }

    /// Returns the account to write, or the first rule that it violates. No account with its id may exist.
    fn validate_new_account(&self, request: &Account, clock: Timestamp) -> Result<Account, Status> {
        self.check_account_fields(request)?;
        self.assign_account_timestamp(request, clock)
    }

    /// Checks the rules that do not depend on the timestamp.
    pub(crate) fn check_account_fields(&self, request: &Account) -> Result<(), Status> {
        assert!(self.account_as_opened(request.id).is_none(), "an account can be opened only once");
        reject_if(
            request.flags.contains(AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS)
                && request.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS),
            Status::FlagsAreMutuallyExclusive,
        )?;
        reject_if(!request.debits_pending.is_zero(), Status::DebitsPendingMustBeZero)?;
        reject_if(!request.debits_posted.is_zero(), Status::DebitsPostedMustBeZero)?;
        reject_if(!request.credits_pending.is_zero(), Status::CreditsPendingMustBeZero)?;
        reject_if(!request.credits_posted.is_zero(), Status::CreditsPostedMustBeZero)?;
        reject_if(request.ledger.is_zero(), Status::LedgerMustNotBeZero)?;
        reject_if(request.code.is_zero(), Status::CodeMustNotBeZero)
    }

    /// Returns the account with its timestamp: the clock's, or its own if it is imported.
    pub(crate) fn assign_account_timestamp(
        &self,
        request: &Account,
        clock: Timestamp,
    ) -> Result<Account, Status> {
        if !request.flags.contains(AccountFlags::IMPORTED) {
            return Ok(Account { timestamp: clock, ..*request });
        }
        reject_if(
            !self.may_import_account_at(request.timestamp),
            Status::ImportedEventTimestampMustNotRegress,
        )?;
        Ok(*request)
    }

    /// An imported account's timestamp must be later than that of every account and must differ from that of
    /// every transfer.
    fn may_import_account_at(&self, timestamp: Timestamp) -> bool {
        self.accounts.iter().all(|account| account.timestamp < timestamp)
            && self.accepted_transfers().all(|transfer| transfer.timestamp != timestamp)
    }

    /// Returns the account as it was opened, with zero balances.
    pub(crate) fn account_as_opened(&self, id: AccountId) -> Option<Account> {
        self.accounts.iter().find(|account| account.id == id).copied()
    }

    /// Returns the account with its balances, and with the `closed` flag if it is closed.
    pub(crate) fn current_account(&self, id: AccountId) -> Option<Account> {
        let opened = self.account_as_opened(id)?;
        let balances = self.balances(id);
        let closed = if self.is_closed(id) { AccountFlags::CLOSED } else { AccountFlags::NONE };
        Some(Account {
            debits_pending: balances.debits_pending,
            debits_posted: balances.debits_posted,
            credits_pending: balances.credits_pending,
            credits_posted: balances.credits_posted,
            flags: opened.flags.with(closed),
            ..opened
        })
    }

    /// Returns the accounts with these ids, with `None` for each that does not exist.
    pub fn lookup_accounts(&self, ids: &[AccountId]) -> Vec<Option<Account>> {
        ids.iter().map(|id| self.current_account(*id)).collect()
    }
}

/// Checks the rules that apply to any request before its id is looked up.
pub(crate) fn check_well_formed(request: &Account) -> Result<(), Status> {
    reject_if(request.reserved != 0, Status::ReservedField)?;
    reject_if(request.flags.has_unknown(), Status::ReservedFlag)?;
    reject_if(request.id.is_zero(), Status::IdMustNotBeZero)?;
    reject_if(request.id.is_max(), Status::IdMustNotBeIntMax)
}
