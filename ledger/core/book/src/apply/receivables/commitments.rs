//! What keeps somebody from promising money by a claim, or from paying with one.
//!
//! Who confirms a claim promises to pay it, and so does who passes a part on with recourse. What is due of a claim is taken whatever is
//! agreed with the debtor by then; therefore the promise is held against all that a payment is, at the moment at which it is given, and
//! counts as one. Parts of claims are what one pays with: who pays nothing hands none over. What takes a sale back is the bank's act.
//!
//! **Limit.** What is agreed with somebody, his own shard knows: who holds a part of a claim on another shard is not judged there.

use crate::account::AccountFlags;
use crate::agreement::status::AgreementStatus;
use crate::behaviour::Behaviour;
use crate::book::Book;
use crate::plan::{PaymentCheck, View};
use crate::prefetch::Prefetch;
use crate::purpose::register::AccountRestrictions;
use crate::quantity::{AccountId, AccountSlot, Amount, Timestamp};
use crate::receivables::order::Passing;
use crate::receivables::status::ReceivableStatus as Status;
use crate::receivables::tables::Assignment;
use crate::status::CreateTransferStatus;

impl Book {
    /// What is held of the money on an account.
    pub(super) fn held_on(&self, slot: AccountSlot) -> u128 {
        self.purposes.get(slot).map_or(0, AccountRestrictions::total_held)
    }

    /// Whether anything is agreed with who has an account; under the first rules, promises were free.
    fn is_restricted(&self, slot: AccountSlot) -> bool {
        let account = self.accounts.get(slot);
        let has_agreements = account.flags.contains(AccountFlags::AGREED)
            || self.purposes.customers.restriction(account.id).is_some();
        has_agreements && self.behaviour() >= Behaviour::FIFTH
    }

    /// Why somebody may not promise so much: he could not pay it now.
    pub(super) fn check_commitment(
        &self,
        (slot, payee): (AccountSlot, AccountId),
        amount: Amount,
        (timestamp, prefetch): (Timestamp, &Prefetch),
    ) -> Option<CreateTransferStatus> {
        if !self.is_restricted(slot) {
            return None;
        }
        let code = self.accounts.slot_of(payee).map(|payee| self.accounts.get(payee).code);
        View { book: self, prefetch, overlay: None }.first_violation(&PaymentCheck {
            payer: (slot, self.accounts.get(slot)),
            payee: (payee, code),
            amount,
            today: self.spending_day(timestamp),
            repays_own_debt: false,
        })
    }

    /// Counts a promise as a payment: what is due of it later does not count.
    pub(super) fn count_commitment(&mut self, commitment: (AccountSlot, AccountId), amount: Amount, timestamp: Timestamp) {
        if self.is_restricted(commitment.0) {
            self.count_operation_payment(commitment, amount, timestamp);
        }
    }

    /// Why somebody may not hand a part of a claim over.
    pub(super) fn check_handover(
        &self,
        request: &Passing,
        context: (Timestamp, &Prefetch),
    ) -> Option<CreateTransferStatus> {
        let slot = self.accounts.slot_of(request.from).filter(|slot| self.is_restricted(*slot))?;
        if self.deposits.is_dormant(slot) {
            return Some(CreateTransferStatus::DebitAccountIsDormant);
        }
        if !self.purposes.customers.may_pay(request.from) {
            return Some(CreateTransferStatus::CustomerMayNotPay);
        }
        // An amount that is held is money. What somebody answers for is taken when it is due, whatever he has by then.
        let held = self.held_on(slot);
        if held == u128::MAX || (held > 0 && request.with_recourse) {
            return Some(CreateTransferStatus::ExceedsHolds);
        }
        let is_commitment = request.with_recourse;
        is_commitment.then(|| self.check_commitment((slot, request.to), request.amount, context)).flatten()
    }

    /// Counts what somebody answers for who has passed a part on.
    pub(super) fn count_recourse(&mut self, request: &Passing, timestamp: Timestamp) {
        let slot = self.accounts.slot_of(request.from).filter(|_| request.with_recourse);
        if let Some(slot) = slot {
            self.count_commitment((slot, request.to), request.amount, timestamp);
        }
    }

    /// Sells a part, unless its holder may not hand it over; what takes a sale back is nobody's payment.
    pub(super) fn sell_if_allowed(
        &mut self,
        claim_index: u32,
        request: &Passing,
        price: Amount,
        (timestamp, prefetch): (Timestamp, &Prefetch),
    ) -> AgreementStatus {
        let rejected = self.check_handover(request, (timestamp, prefetch));
        let is_reversal = || self.receivables.reversed_sale(&Assignment::for_sale(claim_index, request, price)).is_some();
        if let Some(rejected) = rejected.filter(|_| !is_reversal()) {
            return AgreementStatus::Payment(rejected);
        }
        let status = self.sell_part(claim_index, request, price, timestamp, prefetch);
        if status == AgreementStatus::Receivable(Status::Created) {
            self.count_recourse(request, timestamp);
        }
        status
    }
}
