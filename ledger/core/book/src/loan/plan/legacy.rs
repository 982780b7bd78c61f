//! The rule of behaviour version 6 for a credit to an account on another shard, which that shard received later.

use super::LoanPlanner;
use crate::account::AccountFlags;
use crate::home::home;
use crate::quantity::{AccountId, AccountSlot};
use fen_loans::control::{Role, control_account};
use fen_loans::product::Product;

impl LoanPlanner<'_> {
    /// Returns the product's clearing account, if a credit to `payee` goes through it because a split has
    /// separated that account from the borrower. The copy that the split left here is outdated, so only its
    /// immutable fields are read.
    pub(super) fn clearing_for_remote_payee(
        &self,
        payee: AccountId,
        borrower: AccountId,
        product: &Product,
    ) -> Option<AccountSlot> {
        let is_separated =
            !self.accounts.serves(payee) && self.accounts.serves(borrower) && home(borrower).slot().is_some();
        let behaviour = self.loans.behaviour;
        if !is_separated
            || !behaviour.refunds_loan_payments_across_shards()
            || behaviour.pays_loans_across_shards()
        {
            return None;
        }
        let account = self.accounts.get(self.accounts.slot_including_unserved(payee)?);
        let accepts_any_credit = account.ledger == product.ledger
            && !account.flags.contains(AccountFlags::CREDITS_MUST_NOT_EXCEED_DEBITS);
        self.accounts
            .slot_of(control_account(product.number(), Role::Clearing))
            .filter(|_| accepts_any_credit)
    }
}
