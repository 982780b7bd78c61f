//! Additional checks on a client's transfer after both accounts have accepted it. They apply from behaviour
//! version 5.
//!
//! - A customer's state also applies to their accounts that are not linked to their record, because the user
//!   who set the state may not be able to see them all.
//! - A multi-transfer operation is reversed as a whole: a currency exchange by one linked chain that reverses
//!   all of its legs, and a receivable sale by an operation that returns the part together with its price. A payment
//!   with legs is refunded instead, so that its refunds never exceed it.
//! - Transfers that the ledger posts itself follow from terms and cannot be reversed: a reversal would invalidate
//!   the totals from which the next day-end continues.
//! - From version 6, an attempt to reverse a payment is rejected unless all earlier attempts were rejected.
//!
//! **Limits.** The legs of an exchange must be close together in their chain ([`EXCHANGE_LEG_DISTANCE_MAX`]). Only the
//! debtor's shard knows who holds the parts of a claim, so a sale is detected only if that shard posts
//! something.

use super::{BalanceEffect, PlanningView, SpendingKind, TransferPlan, TransferRejection, TransferRequest};
use crate::account::AccountFlags;
use crate::bank_ids::{Originator, is_bank_generated_id};
use crate::context::PaymentStep;
use crate::customer::CustomerState;
use crate::outcome::TIMESTAMPS_PER_TRANSFER_WITHOUT_FUNDERS;
use crate::payment::clearing::is_clearing;
use crate::payment::mark::Mark;
use crate::payment::reversal::reversed_payment_id;
use crate::quantity::{AccountSlot, TransferId};
use crate::receivables::tables::AssignmentKind;
use crate::status::CreateTransferStatus as Status;
use crate::transfer::{EXCHANGE_CODE, Transfer, TransferFlags, is_cross_shard_day_end_payment};

/// The maximum distance between the legs of a reversed exchange. A chain can contain thousands of transfers.
const EXCHANGE_LEG_DISTANCE_MAX: usize = 64;

impl PlanningView<'_> {
    /// Plans a transfer, given the events of its command and its index among them.
    #[inline(always)]
    pub(crate) fn plan_transfer_in_command(
        &self,
        request: TransferRequest<'_>,
        events: &[Transfer],
        index: usize,
    ) -> Result<TransferPlan, TransferRejection> {
        let plan = self.plan_transfer(request)?;
        self.check_client_transfer(request, &plan, (events, index))?;
        Ok(plan)
    }

    /// Applies the checks of this module to a planned transfer.
    #[inline(always)]
    pub(super) fn check_client_transfer(
        &self,
        request: TransferRequest<'_>,
        plan: &TransferPlan,
        position_in_batch: (&[Transfer], usize),
    ) -> Result<(), TransferRejection> {
        if request.initiator == Originator::Bank || !self.book.behaviour().validates_client_transfers() {
            return Ok(());
        }
        if self.book.account_restrictions.customers.has_restricted_customers()
            && let Some(status) = self.customer_state_rejection(request, plan)
        {
            return request.reject_with(status);
        }
        let Some(payment) = reversed_payment_id(request.transfer) else { return Ok(()) };
        self.check_reversal(request, plan, payment, position_in_batch)
    }

    /// Checks a transfer that reverses `payment`.
    #[cold]
    fn check_reversal(
        &self,
        request: TransferRequest<'_>,
        plan: &TransferPlan,
        payment: TransferId,
        (events, index): (&[Transfer], usize),
    ) -> Result<(), TransferRejection> {
        // Transfers replayed from an export refer to the ids of another ledger.
        let is_known = || !request.has_flags(TransferFlags::IMPORTED) || self.find_record(payment).is_some();
        if (is_bank_generated_id(payment.get()) && is_known())
            || self.reverses_day_end_payment(request, payment)
        {
            return request.reject_with(Status::TakesBackTheBanksOwn);
        }
        if !request.has_flags(TransferFlags::IMPORTED)
            && self.reverses_unposted_payment(request.transfer, payment)
        {
            return request.reject_with(Status::TakesBackNothing);
        }
        if self.is_attempt_out_of_sequence(request, plan, payment) {
            return request.reject_with(Status::TakesBackNothing);
        }
        if self.is_partial_reversal(request, payment, (events, index)) {
            return request.reject_with(Status::TakesBackAPart);
        }
        // The source shard relies on this comparison, even if the payee's account has no restrictions.
        if request.has_flags(TransferFlags::FROM_OTHER_SHARD)
            && self.book.behaviour().verifies_cross_shard_reversals()
            && let Err(status) = self.classify_spending(request)
        {
            return request.reject_with(status);
        }
        // The target shard does not know the payee of a posted reservation, so it relies on this comparison.
        if self.reverses_posted_leg(request.transfer)
            && !matches!(self.classify_spending(request), Ok(SpendingKind::Reversal(_)))
        {
            return request.reject_with(Status::PayeeNotAllowed);
        }
        Ok(())
    }

    /// Returns whether `payment` is a receivable, recourse or remainder that day-end paid across shards. Its id does not
    /// show that the bank made it.
    #[cold]
    fn reverses_day_end_payment(&self, request: TransferRequest<'_>, payment: TransferId) -> bool {
        self.book.behaviour().protects_cross_shard_day_end_payments()
            && !request.has_flags(TransferFlags::IMPORTED)
            && self.find_record(payment).is_some_and(is_cross_shard_day_end_payment)
    }

    /// Returns whether a transfer has the id of a later attempt to reverse a payment, although an earlier attempt has
    /// succeeded or still can. It cannot be an ordinary payment, because a target shard does not know the earlier
    /// attempts and would treat it as the reversal.
    #[cold]
    fn is_attempt_out_of_sequence(
        &self,
        request: TransferRequest<'_>,
        plan: &TransferPlan,
        payment: TransferId,
    ) -> bool {
        let transfer = request.transfer;
        // The legs of an exchange share an attempt number, but a failed chain uses up the id of only one leg.
        let is_local_exchange_leg = || {
            !is_clearing(transfer.credit_account_id) && self.find_record(payment).is_some_and(is_exchange_leg)
        };
        self.book.behaviour().reverses_payments_once()
            && matches!(plan.effect, BalanceEffect::Post | BalanceEffect::Reserve(_))
            // An export omits rejected ids.
            && !request.has_flags(TransferFlags::IMPORTED)
            && !is_clearing(transfer.debit_account_id)
            && !self.follows_rejected_attempts(transfer)
            && !self.replaces_earlier_reservation(request)
            && !is_local_exchange_leg()
    }

    /// Applies a customer's state to their accounts that were not already checked against the customer
    /// record.
    #[cold]
    fn customer_state_rejection(&self, request: TransferRequest<'_>, plan: &TransferPlan) -> Option<Status> {
        let state = |slot: AccountSlot| {
            let account = self.account(slot);
            let is_checked = account.flags.contains(AccountFlags::RESTRICTED);
            if is_checked {
                None
            } else {
                self.book.account_restrictions.customers.restricted_state(account.id)
            }
        };
        let (payer, payee) = (state(plan.debit), state(plan.credit));
        let is_closed = payee == Some(CustomerState::Closed);
        let moves = matches!(plan.effect, BalanceEffect::Post | BalanceEffect::Reserve(_));
        if !moves || (payer.is_none() && !is_closed) {
            return None;
        }
        match self.classify_spending(request) {
            Err(status) => Some(status),
            Ok(SpendingKind::CountedPayment | SpendingKind::Reversal(_)) if is_closed => {
                Some(Status::CustomerIsClosed)
            }
            Ok(SpendingKind::CountedPayment) => Some(Status::CustomerMayNotPay),
            Ok(SpendingKind::Reversal(_) | SpendingKind::Exempt(_)) => None,
        }
    }

    /// Returns whether a transfer reverses only part of a multi-transfer operation.
    #[cold]
    fn is_partial_reversal(
        &self,
        request: TransferRequest<'_>,
        payment: TransferId,
        position_in_batch: (&[Transfer], usize),
    ) -> bool {
        // A reversal replayed from an export was complete when it was first applied.
        if request.has_flags(TransferFlags::IMPORTED) {
            return false;
        }
        let claims = &self.book.receivables;
        if let Some((_, sale)) = claims.find_assignment(payment.get())
            && sale.kind() == Some(AssignmentKind::Sold)
            && self.book.accounts.serves(claims.claim_at(sale.claim_index).debtor)
        {
            let id = request.transfer.id;
            let has_operation = claims.find_assignment(id.get()).is_some();
            return !has_operation
                && !matches!(
                    self.context.cross_shard.payment_steps.get(&id),
                    Some(PaymentStep::TakesBack(_))
                );
        }
        let paid = self.find_record(payment);
        if paid.and_then(Mark::of).is_some() && self.book.behaviour().protects_payments_with_legs() {
            return true;
        }
        let paid = paid.filter(|paid| is_exchange_leg(paid));
        paid.is_some_and(|paid| !self.reverses_all_legs(paid.user_data_128, position_in_batch))
    }

    /// Returns whether an event's linked chain reverses all legs of an exchange. The legs were one chain, so
    /// their timestamps show whether one is missing.
    fn reverses_all_legs(&self, exchange: u128, (events, index): (&[Transfer], usize)) -> bool {
        let is_linked =
            |index: usize| events.get(index).is_some_and(|event| event.flags.contains(TransferFlags::LINKED));
        let before =
            (0..index).rev().take(EXCHANGE_LEG_DISTANCE_MAX).take_while(|before| is_linked(*before)).last();
        let first = before.unwrap_or(index);
        let after =
            (index..events.len()).take(EXCHANGE_LEG_DISTANCE_MAX).take_while(|at| is_linked(*at)).count();
        let chain_events = events.get(first..).unwrap_or_default();
        let count = index.saturating_sub(first).saturating_add(after).saturating_add(1);
        let mut legs: Vec<&Transfer> = chain_events
            .iter()
            .take(count)
            .filter_map(|reversal| self.reversed_leg(reversal, exchange))
            .collect();
        legs.sort_by_key(|leg| leg.timestamp);
        let (Some(first_leg), Some(last_leg)) = (legs.first(), legs.last()) else { return false };
        // A ledger rebuilt from an export has the legs without their links.
        let is_consecutive = |pair: &[&Transfer]| {
            let [one, next] = pair else { return true };
            !one.flags.contains(TransferFlags::LINKED) || self.is_next_in_batch(one, next)
        };
        first_leg.id.get() == exchange
            && !last_leg.flags.contains(TransferFlags::LINKED)
            && legs.iter().any(|leg| leg.ledger != first_leg.ledger)
            && legs.windows(2).all(is_consecutive)
    }

    /// Returns whether the timestamps of two client transfers are those of adjacent events of a batch. The
    /// distance is one before the book's first takings loan and for imported transfers, and otherwise that of
    /// the behaviour version at the time.
    fn is_next_in_batch(&self, one: &Transfer, next: &Transfer) -> bool {
        let distance = next.timestamp.get().saturating_sub(one.timestamp.get());
        distance == 1
            || ([TIMESTAMPS_PER_TRANSFER_WITHOUT_FUNDERS, self.book.timestamps_per_transfer()]
                .contains(&distance)
                && !one.flags.contains(TransferFlags::IMPORTED)
                && self.book.microfinance.had_takings_loans_at(one.timestamp))
    }

    /// Returns the leg of an exchange that a transfer reverses.
    fn reversed_leg(&self, reversal: &Transfer, exchange: u128) -> Option<&Transfer> {
        let leg = self.find_record(TransferId::new(reversal.user_data_128))?;
        let is_mirrored = (leg.debit_account_id, leg.credit_account_id, leg.amount, leg.ledger)
            == (reversal.credit_account_id, reversal.debit_account_id, reversal.amount, reversal.ledger);
        (is_exchange_leg(leg) && leg.user_data_128 == exchange && is_mirrored).then_some(leg)
    }
}

fn is_exchange_leg(paid: &Transfer) -> bool {
    paid.code.get() == EXCHANGE_CODE && paid.user_data_128 != 0
}
