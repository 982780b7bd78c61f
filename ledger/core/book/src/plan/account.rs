//! Opening an account: the rules, in checking order.

use super::{AccountPlan, AccountRefused, TransferOrder, refuse};
use crate::account::{Account, AccountFlags};
use crate::bank_ids::Asker;
use crate::behaviour::Behaviour;
use crate::opening::AccountOpening;
use crate::outcome::Outcome;
use crate::plan::View;
use crate::quantity::{AccountSlot, Amount, Stamp};
use crate::status::{CreateAccountStatus as Status, CreateTransferStatus};

/// One event of `create_accounts`, or of `open_accounts` with what that says more, with its stamp.
#[derive(Clone, Copy)]
pub(crate) struct AccountOrder<'a> {
    pub(crate) account: &'a Account,
    pub(crate) opening: Option<&'a AccountOpening>,
    pub(crate) stamp: Stamp,
}

impl View<'_> {
    pub(crate) fn plan_account(&self, order: AccountOrder<'_>) -> Result<AccountPlan, AccountRefused> {
        let account = order.account;
        let no = |status| Err(refuse(status, order.stamp));
        if account.reserved != 0 || order.opening.is_some_and(|opening| opening.reserved != [0; 3]) {
            return no(Status::ReservedField);
        }
        if account.flags.has_unknown() {
            return no(Status::ReservedFlag);
        }
        if account.id.is_zero() {
            return no(Status::IdMustNotBeZero);
        }
        if account.id.is_max() {
            return no(Status::IdMustNotBeIntMax);
        }
        if let Some(slot) = self.slot_of(account.id) {
            let own = if self.book.behaviour() >= Behaviour::FIFTH {
                AccountFlags::OF_THE_BOOK
            } else {
                AccountFlags::HAS_LIMIT
            };
            let exists = account_exists(order, self.account(slot), own);
            let is_same = exists.status == Status::Exists && self.book.behaviour() >= Behaviour::FIFTH;
            let differs = order.opening.filter(|_| is_same);
            let differs = differs.and_then(|opening| self.opening_difference(order, opening, slot));
            return Err(differs.map_or(exists, |status| refuse(status, order.stamp)));
        }
        let both =
            AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS.with(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS);
        if account.flags.contains(both) {
            return no(Status::FlagsAreMutuallyExclusive);
        }
        if let Some(status) = first_empty_or_full_field(account) {
            return no(status);
        }
        let limit = order.opening.map_or(Amount::ZERO, |opening| opening.limit);
        if !limit.is_zero() && !can_have_limit(account) {
            return no(Status::LimitNeedsALimitingFlag);
        }
        if order.opening.is_some_and(AccountOpening::has_two_sides) {
            return no(Status::OpeningBalanceHasTwoSides);
        }
        let mut opened = *account;
        opened.timestamp = order.stamp;
        if account.flags.contains(AccountFlags::IMPORTED) {
            let stamp = account.timestamp;
            if stamp <= self.last_account_stamp() || self.has_transfer_stamp(stamp) {
                return no(Status::ImportedEventTimestampMustNotRegress);
            }
            opened.timestamp = stamp;
        }
        Ok(AccountPlan { account: opened, limit })
    }

    /// What an opening asks for that the account which is there was not opened with: a program would take it for done.
    fn opening_difference(
        &self,
        order: AccountOrder<'_>,
        opening: &AccountOpening,
        slot: AccountSlot,
    ) -> Option<Status> {
        if !opening.limit.is_zero() && self.was_opened_without(opening.limit, slot) {
            return Some(Status::ExistsWithDifferentLimit);
        }
        if !opening.has_balance() {
            return None;
        }
        let transfer = opening.transfer(order.account);
        let (stamp, chain, asker) = (order.stamp, Stamp::ZERO, Asker::Client);
        let asked = TransferOrder { transfer: &transfer, stamp, chain, asker };
        let known = self.record(transfer.id).map(|known| self.transfer_exists(asked, known).status);
        let was_posted = known == Some(CreateTransferStatus::Exists) && !opening.has_two_sides();
        (!was_posted).then_some(Status::ExistsWithDifferentOpeningBalance)
    }
}

fn first_empty_or_full_field(account: &Account) -> Option<Status> {
    let rules = [
        (!account.debits_pending.is_zero(), Status::DebitsPendingMustBeZero),
        (!account.debits_posted.is_zero(), Status::DebitsPostedMustBeZero),
        (!account.credits_pending.is_zero(), Status::CreditsPendingMustBeZero),
        (!account.credits_posted.is_zero(), Status::CreditsPostedMustBeZero),
        (account.ledger.is_zero(), Status::LedgerMustNotBeZero),
        (account.code.is_zero(), Status::CodeMustNotBeZero),
    ];
    rules.into_iter().find_map(|(broken, status)| broken.then_some(status))
}

/// The first field in which a second opening differs from the first, or `exists` with the first one's stamp.
/// `own` are marks of the book, which no client has asked for.
fn account_exists(order: AccountOrder<'_>, existing: &Account, own: AccountFlags) -> AccountRefused {
    let account = order.account;
    let existing_flags = existing.flags.without(own);
    let rules = [
        (account.flags != existing_flags, Status::ExistsWithDifferentFlags),
        (account.user_data_128 != existing.user_data_128, Status::ExistsWithDifferentUserData128),
        (account.user_data_64 != existing.user_data_64, Status::ExistsWithDifferentUserData64),
        (account.user_data_32 != existing.user_data_32, Status::ExistsWithDifferentUserData32),
        (account.ledger != existing.ledger, Status::ExistsWithDifferentLedger),
        (account.code != existing.code, Status::ExistsWithDifferentCode),
    ];
    let differs = rules.into_iter().find_map(|(broken, status)| broken.then_some(status));
    match differs {
        Some(status) => refuse(status, order.stamp),
        None => Outcome { timestamp: existing.timestamp, status: Status::Exists },
    }
}

/// Whether an account's flags give a limit something to bear on.
pub(crate) fn can_have_limit(account: &Account) -> bool {
    let limiting =
        AccountFlags::DEBITS_MUST_NOT_EXCEED_CREDITS.with(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS);
    account.flags.intersects(limiting)
}
