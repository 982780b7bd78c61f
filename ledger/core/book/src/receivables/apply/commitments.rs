//! Checks that can block a customer from committing to pay a claim, or from paying with one.
//!
//! Confirming a claim is a commitment to pay it, and so is transferring a part with recourse. The amount due
//! on a claim is collected regardless of the debtor's restrictions at that time. The commitment is therefore
//! subject to all payment checks when it is made, and counts as a payment. Parts of claims are a means of
//! payment, so a customer who may not pay may not transfer them. Reversing a sale is an operation of the
//! bank.
//!
//! **Limitation.** Only a customer's own shard knows their restrictions, so the holder of a part of a claim
//! on another shard is not checked there.

use crate::Book;
use crate::account::AccountFlags;
use crate::context::CommandContext;
use crate::payment::plan::{PaymentToCheck, PlanningView};
use crate::quantity::{AccountId, AccountSlot, Amount, Timestamp};
use crate::receivables::holder::HolderStanding;
use crate::receivables::order::ReceivableAssignment;
use crate::receivables::tables::Assignment;
use crate::restriction::register::AccountRestrictions;
use crate::status::CreateTransferStatus;
use crate::status::agreement::AgreementStatus;
use crate::status::receivable::ReceivableStatus as Status;

impl Book {
    /// Returns the amount on hold on an account.
    pub(super) fn amount_on_hold(&self, slot: AccountSlot) -> u128 {
        self.account_restrictions.get(slot).map_or(0, AccountRestrictions::total_held)
    }

    /// Returns whether the account's holder has any restrictions to check. Earlier behaviour versions did not
    /// check commitments.
    fn must_check_promise_to_pay_restrictions(&self, slot: AccountSlot) -> bool {
        let account = self.accounts.get(slot);
        let has_restrictions = account.flags.contains(AccountFlags::RESTRICTED)
            || self.account_restrictions.customers.restricted_state(account.id).is_some();
        has_restrictions && self.behaviour().checks_receivable_parties()
    }

    /// Returns the reason why the customer may not commit to this amount: they could not pay it now.
    pub(super) fn check_payment_commitment(
        &self,
        slot: AccountSlot,
        payee: AccountId,
        amount: Amount,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> Option<CreateTransferStatus> {
        if !self.must_check_promise_to_pay_restrictions(slot) {
            return None;
        }
        let code = self.accounts.slot_of(payee).map(|payee| self.accounts.get(payee).code);
        PlanningView { book: self, context, planned_chain_changes: None }.first_violated_restriction(
            &PaymentToCheck {
                payer: (slot, self.accounts.get(slot)),
                payee: (payee, code),
                amount,
                today: self.booking_date_of(timestamp),
                repays_own_debt: false,
            },
        )
    }

    /// Counts a commitment as a payment. The amount that later falls due is not counted again.
    pub(super) fn count_commitment_as_spending(
        &mut self,
        slot: AccountSlot,
        payee: AccountId,
        amount: Amount,
        timestamp: Timestamp,
    ) {
        if self.must_check_promise_to_pay_restrictions(slot) {
            self.count_operation_as_spending(slot, payee, amount, timestamp);
        }
    }

    /// Returns the reason why the holder may not transfer a part of a claim.
    pub(super) fn assignment_rejection(
        &self,
        request: &ReceivableAssignment,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> Option<CreateTransferStatus> {
        let slot = self
            .accounts
            .slot_of(request.from)
            .filter(|slot| self.must_check_promise_to_pay_restrictions(*slot))?;
        let standing = HolderStanding {
            is_dormant: self.deposits.is_dormant(slot),
            may_pay: self.account_restrictions.customers.may_pay(request.from),
            held: self.amount_on_hold(slot),
        };
        if let Some(rejection) = standing.rejection(request) {
            return Some(rejection);
        }
        let is_commitment = request.with_recourse;
        is_commitment
            .then(|| self.check_payment_commitment(slot, request.to, request.amount, timestamp, context))
            .flatten()
    }

    /// Counts the recourse liability of a holder who has transferred a part.
    pub(super) fn count_recourse_liability(&mut self, request: &ReceivableAssignment, timestamp: Timestamp) {
        let slot = self.accounts.slot_of(request.from).filter(|_| request.with_recourse);
        if let Some(slot) = slot {
            self.count_commitment_as_spending(slot, request.to, request.amount, timestamp);
        }
    }

    /// Sells a part unless its holder may not transfer it. Reversing a sale does not count as a payment by
    /// anyone.
    pub(super) fn sell_claim_part_if_allowed(
        &mut self,
        claim_index: u32,
        request: &ReceivableAssignment,
        price: Amount,
        timestamp: Timestamp,
        context: &CommandContext<'_>,
    ) -> AgreementStatus {
        let rejected = self.assignment_rejection(request, timestamp, context);
        let is_reversal = || {
            self.receivables
                .find_reversed_sale_payment(&Assignment::for_sale(claim_index, request, price))
                .is_some()
        };
        if let Some(rejected) = rejected.filter(|_| !is_reversal()) {
            return AgreementStatus::Payment(rejected);
        }
        let status = self.sell_claim_part(claim_index, request, price, timestamp, context);
        if status == AgreementStatus::Receivable(Status::Created) {
            self.count_recourse_liability(request, timestamp);
        }
        status
    }
}
