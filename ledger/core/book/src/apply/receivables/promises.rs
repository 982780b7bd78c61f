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
use crate::plan::{JudgedPayment, View};
use crate::prefetch::Prefetch;
use crate::purpose::register::Standing;
use crate::quantity::{AccountId, AccountSlot, Amount, Stamp};
use crate::receivables::order::Passing;
use crate::receivables::status::ReceivableStatus as Status;
use crate::receivables::tables::Handover;
use crate::status::CreateTransferStatus;

impl Book {
    /// What is held of the money on an account.
    pub(super) fn held_on(&self, slot: AccountSlot) -> u128 {
        self.purposes.get(slot).map_or(0, Standing::held)
    }

    /// Whether anything is agreed with who has an account; under the first rules, promises were free.
    fn judges(&self, slot: AccountSlot) -> bool {
        let account = self.accounts.get(slot);
        let is_agreed = account.flags.contains(AccountFlags::AGREED)
            || self.purposes.customers.restriction(account.id).is_some();
        is_agreed && self.behaviour() >= Behaviour::FIFTH
    }

    /// Why somebody may not promise so much: he could not pay it now.
    pub(super) fn keeps_from_promising(
        &self,
        (slot, payee): (AccountSlot, AccountId),
        amount: Amount,
        (stamp, prefetch): (Stamp, &Prefetch),
    ) -> Option<CreateTransferStatus> {
        if !self.judges(slot) {
            return None;
        }
        let code = self.accounts.slot_of(payee).map(|payee| self.accounts.get(payee).code);
        View { book: self, prefetch, overlay: None }.broken_by(&JudgedPayment {
            payer: (slot, self.accounts.get(slot)),
            payee: (payee, code),
            amount,
            today: self.spending_day(stamp),
            owes_as_before: false,
        })
    }

    /// Counts a promise as a payment: what is due of it later does not count.
    pub(super) fn count_promise(&mut self, promise: (AccountSlot, AccountId), amount: Amount, stamp: Stamp) {
        if self.judges(promise.0) {
            self.count_payment_by_order(promise, amount, stamp);
        }
    }

    /// Why somebody may not hand a part of a claim over.
    pub(super) fn keeps_from_handing_over(
        &self,
        asked: &Passing,
        at_now: (Stamp, &Prefetch),
    ) -> Option<CreateTransferStatus> {
        let slot = self.accounts.slot_of(asked.from).filter(|slot| self.judges(*slot))?;
        if self.deposits.is_dormant(slot) {
            return Some(CreateTransferStatus::DebitAccountIsDormant);
        }
        if !self.purposes.customers.may_pay(asked.from) {
            return Some(CreateTransferStatus::CustomerMayNotPay);
        }
        // An amount that is held is money. What somebody answers for is taken when it is due, whatever he has by then.
        let held = self.held_on(slot);
        if held == u128::MAX || (held > 0 && asked.with_recourse) {
            return Some(CreateTransferStatus::ExceedsHolds);
        }
        let promises = asked.with_recourse;
        promises.then(|| self.keeps_from_promising((slot, asked.to), asked.amount, at_now)).flatten()
    }

    /// Counts what somebody answers for who has passed a part on.
    pub(super) fn count_recourse(&mut self, asked: &Passing, stamp: Stamp) {
        let slot = self.accounts.slot_of(asked.from).filter(|_| asked.with_recourse);
        if let Some(slot) = slot {
            self.count_promise((slot, asked.to), asked.amount, stamp);
        }
    }

    /// Sells a part, unless its holder may not hand it over; what takes a sale back is nobody's payment.
    pub(super) fn sell_unless_kept_back(
        &mut self,
        at: u32,
        asked: &Passing,
        price: Amount,
        (stamp, prefetch): (Stamp, &Prefetch),
    ) -> AgreementStatus {
        let refused = self.keeps_from_handing_over(asked, (stamp, prefetch));
        let takes_back = || self.receivables.sale_taken_back(&Handover::of_sale(at, asked, price)).is_some();
        if let Some(refused) = refused.filter(|_| !takes_back()) {
            return AgreementStatus::Payment(refused);
        }
        let status = self.sell_part(at, asked, price, stamp, prefetch);
        if status == AgreementStatus::Receivable(Status::Created) {
            self.count_recourse(asked, stamp);
        }
        status
    }
}
