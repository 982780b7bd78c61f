//! Applies customer records to the book.

use crate::Book;
use crate::account::AccountFlags;
use crate::customer::{Customer, CustomerRecord, CustomerState};
use crate::home::{Home, customer_id_of, home};
use crate::quantity::{AccountId, AccountSlot};
use crate::status::agreement::AgreementStatus as Status;

impl Book {
    /// Stores the record of the account's customer and flags the account.
    pub(crate) fn set_customer(&mut self, account_id: AccountId, record: &CustomerRecord) -> Status {
        let slot = self.accounts.slot_of(account_id).filter(|_| home(account_id) != Home::Everywhere);
        let Some(slot) = slot else { return Status::AccountNotFound };
        let behaviour = self.behaviour();
        if behaviour.checks_customer_closure()
            && record.state == CustomerState::Closed
            && let Some(status) = self.customer_closure_rejection(account_id, slot)
        {
            return status;
        }
        let since = self.journal_tail.last_transfer_timestamp();
        let customers = &mut self.account_restrictions.customers.by_number;
        let entry = customers.entry(customer_id_of(account_id)).or_insert_with(|| Customer::new(record));
        let is_new = entry.accounts.insert(slot);
        if is_new && behaviour.tracks_customer_record_changes() {
            entry.spending_counted_after.insert(slot, since);
        }
        let is_unchanged = !is_new && entry.record == *record;
        if behaviour.tracks_customer_record_changes() {
            entry.set_record(record);
        } else {
            entry.record = record.clone();
        }
        self.account_restrictions.customers.update_restricted_set(account_id);
        let account = self.accounts.get_mut(slot);
        account.flags = account.flags.with(AccountFlags::RESTRICTED);
        if is_unchanged { Status::Exists } else { Status::Created }
    }

    /// Returns the status that prevents closing a customer, if anything is outstanding on this account or on the
    /// other accounts in the customer's record. An outstanding amount could not be paid in or out after the
    /// closure.
    fn customer_closure_rejection(&self, account_id: AccountId, slot: AccountSlot) -> Option<Status> {
        let entry = self.account_restrictions.customers.owner_of(account_id);
        let is_under_record = entry.is_some_and(|entry| entry.accounts.contains(&slot));
        if is_under_record && entry.is_some_and(|entry| entry.record.state == CustomerState::Closed) {
            return None;
        }
        let others = entry.into_iter().flat_map(|entry| entry.accounts.iter().copied());
        for slot in others.filter(|other| *other != slot).chain([slot]) {
            let account = self.accounts.get(slot);
            if account.debits_posted != account.credits_posted {
                return Some(Status::CustomerHasABalance);
            }
            if !account.debits_pending.is_zero() || !account.credits_pending.is_zero() {
                return Some(Status::CustomerHasAReservation);
            }
            let deposit = self.deposits.index_of_account(slot);
            if deposit.is_some_and(|index| self.deposits.record(index).is_open()) {
                return Some(Status::CustomerHasADeposit);
            }
            let lent = self.customer_debt(
                account_id,
                account.ledger,
                self.behaviour().counts_takings_loans_in_limits(),
            );
            if lent != 0
                || self.microfinance.has_outstanding_takings_loan(slot)
                || self.loans.register.has_unsettled_loan(customer_id_of(account_id))
            {
                return Some(Status::CustomerHasALoan);
            }
            let claims = self.receivables.claims_of(account.id);
            let is_party = |index: u32| {
                let claim = self.receivables.claim_at(index);
                // The copy that a split left behind is never paid. The gateway queries the shard that serves it.
                let is_copy = self.behaviour().collects_bank_debts_on_one_shard()
                    && !self.serves_claims_of(claim.debtor);
                claim.outstanding > 0
                    && !is_copy
                    && (claim.debtor == account.id || self.receivables.amount_held_by(index, account.id) > 0)
            };
            if claims.into_iter().any(is_party) {
                return Some(Status::CustomerHasAReceivable);
            }
        }
        None
    }
}
