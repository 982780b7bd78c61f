//! What the lending limits need from this module: the totals of takings loans, and the borrowers with a write-off.

use super::{OperationResult, require};
use crate::home::customer_id_of;
use crate::loan::register::BorrowerKey;
use crate::microfinance::MicrofinanceRegister;
use crate::quantity::{AccountId, AccountSlot};
use crate::status::agreement::AgreementStatus;
use crate::{Book, LoanNumber, ProductNumber};
use fen_loans::control::Role;
use fen_loans::event::EventKind;
use fen_loans::money::Money;
use fen_loans::status::LoanStatus;
use std::collections::BTreeSet;

impl MicrofinanceRegister {
    /// Returns the principal that a customer owes on the takings loans of a product, if any.
    pub(crate) fn takings_principal_owed_by(&self, borrower: BorrowerKey) -> Option<Money> {
        let own = (borrower.customer, AccountSlot::new(0))..=(borrower.customer, AccountSlot::new(u32::MAX));
        let accounts = self
            .takings_slots_by_customer
            .range(own)
            .filter_map(|(_, slot)| self.find_takings_account(*slot));
        let owed: Money = accounts.map(|account| account.principal_on(borrower.product_id)).sum();
        owed.is_positive().then_some(owed)
    }
}

impl Book {
    /// Returns the principal of a product's takings loans, and the number of borrowers that they add to it.
    pub(crate) fn takings_usage(&self, product_id: ProductNumber) -> (Money, u32) {
        let (mut principal, mut customers) = (Money::ZERO, BTreeSet::new());
        // Only a product that has posted takings loans is searched.
        if self
            .loans
            .products
            .get(&product_id)
            .is_none_or(|one| one.third_party_settlements[Role::Principal].is_zero())
        {
            return (principal, 0);
        }
        for (slot, account) in self.microfinance.takings_accounts.iter_with_slots() {
            let (owed, id) =
                (account.principal_on(product_id), self.accounts.get_copy(AccountSlot::new(slot)).id);
            if owed.is_positive() && self.accounts.serves(id) {
                principal += owed;
                customers.insert(customer_id_of(id));
            }
        }
        if self.behaviour().counts_takings_loans_in_limits() {
            customers.retain(|&customer| {
                self.loans
                    .register
                    .principal_owed_by(BorrowerKey { product_id, customer }, &self.accounts)
                    .is_none()
            });
        }
        (principal, u32::try_from(customers.len()).unwrap_or(u32::MAX))
    }

    /// Records that a loan was written off or charged off.
    #[cold]
    pub(super) fn bar_borrower_of(&mut self, loan_id: LoanNumber) {
        let bars = self.behaviour().bars_borrowers_after_write_off();
        if let Some(borrower) = self.borrower_of(loan_id).filter(|_| bars) {
            self.microfinance.barring_write_offs.insert((customer_id_of(borrower), loan_id));
        }
    }

    /// Records the write-offs and charge-offs from before the rule was activated.
    pub(crate) fn bar_borrowers_of_earlier_write_offs(&mut self) {
        let register = &self.loans.register;
        let is_lost = |slot: &_| {
            let record = register.record(*slot);
            let may_be_lost = record.compact_state().is_none() && !record.has_moved_to_other_shard();
            may_be_lost
                && (self.loans.loan_at(*slot, &self.accounts).events.iter())
                    .any(|event| matches!(event.kind, EventKind::WriteOff | EventKind::ChargeOff))
        };
        let ordinary = register.slots().filter(is_lost).map(|slot| register.record(slot).id);
        let takings = self.takings_loans().filter(|loan| loan.lost_principal.is_some()).map(|loan| loan.id);
        for loan_id in ordinary.chain(takings).collect::<Vec<_>>() {
            self.bar_borrower_of(loan_id);
        }
    }

    /// Returns whether the customer of an account still owes a write-off that nobody has overridden.
    pub(crate) fn is_barred_by_write_off(&self, account: AccountId) -> bool {
        let customer = customer_id_of(account);
        let own = (customer, LoanNumber(0))..=(customer, LoanNumber::MAX);
        let mut loans = self
            .microfinance
            .barring_write_offs
            .range(own)
            .filter_map(|(_, id)| self.secured_loan_summary(*id));
        loans.any(|loan| loan.is_lost && (loan.debt + loan.overdue).is_positive())
    }

    pub(super) fn allow_new_loans(&mut self, account: AccountId, loan_id: LoanNumber) -> OperationResult {
        let loan = self.find_securable_loan(account, loan_id)?;
        require(loan.is_lost, AgreementStatus::Loan(LoanStatus::LoanNotWrittenOff))?;
        let was_barred = self.microfinance.barring_write_offs.remove(&(customer_id_of(account), loan_id));
        require(was_barred, AgreementStatus::Exists)
    }
}
